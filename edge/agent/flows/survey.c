/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Sends queries to other nodes and collects the replies. The sender keeps all state: it repeats a query that is lost or pending. */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/param.h>

#include "edge/agent/flows/internal.h"
#include "gossip/base/hash_table.h"

#define WINDOW 32	 /* open queries of one survey: their replies must not crowd out gossip */
#define READS_WINDOW 128 /* the same for all reads together */
#define RETRY_MS 250	 /* without a reply */
#define TRIES 4		 /* a node that let all of them pass gets only one in later surveys */
#define READ_TRIES 5	 /* of a read, whose user waits for the nodes that have just died */
#define RELAY_TRIES 2	 /* before others are tried; one may be too short for a distant relay */
#define PENDING_MS                                                                                 \
	10 /* after a pending reply, plus a quarter of the time that the survey has taken */

struct survey {
	struct survey_config cfg;
	uint64_t first_id; /* query i has first_id + i */
	uint64_t begun_ms;
	size_t first_open; /* the queries before it are over */
	LIST_ENTRY(survey) link;
};

/* A node that did not reply. Most likely its version does not know the query. */
struct silent_node {
	struct node_id id;
	UT_hash_handle hh;
};

/* ---- silent nodes */

static struct silent_node *find_silent(const struct agent_surveys *all, const struct node_id *id)
{
	struct silent_node *n;

	HASH_FIND(hh, all->silent, id, sizeof(*id), n);
	return n;
}

static void forget_silent(struct agent_surveys *all, struct silent_node *n)
{
	if (!n)
		return;
	HASH_DEL(all->silent, n);
	free(n);
}

static void note_silent(struct agent_surveys *all, const struct node_id *id)
{
	struct silent_node *n = find_silent(all, id) ? NULL : calloc(1, sizeof(*n));

	if (!n)
		return;
	if (HASH_COUNT(all->silent) == GOSSIP_MEMBERS_MAX)
		forget_silent(all, all->silent); /* the oldest */
	n->id = *id;
	HASH_ADD(hh, all->silent, id, sizeof(n->id), n);
}

/* ---- one query */

static void take_reply(struct agent *a, const struct survey *s, struct survey_query *q,
		       const struct flow_message *reply)
{
	uint64_t now_ms = agent_now_ms(a);

	q->tries = 0;
	q->due_ms = now_ms + PENDING_MS + (now_ms - s->begun_ms) / 4;
	q->is_pending = reply->is_pending;
	if (reply->is_pending)
		return;
	if (s->cfg.take) {
		enum survey_step step = s->cfg.take((size_t)(q - s->cfg.query), reply, s->cfg.arg);

		q->due_ms = now_ms + (step == SURVEY_WAIT ? RETRY_MS : 0);
		q->is_over = step == SURVEY_DONE;
		return;
	}
	q->message = *reply;
	q->has_reply = q->is_over = true;
}

static void ask(struct agent *a, const struct survey *s, size_t i)
{
	struct survey_query *q = &s->cfg.query[i];
	uint64_t now_ms = agent_now_ms(a);
	struct flow_message reply;
	struct gossip_addr to;

	q->message.id = s->first_id + i;
	/* So the walk that the first try has started is recent enough for the later ones. */
	q->message.max_age_ms = s->cfg.max_age_ms + (uint32_t)(now_ms - s->begun_ms);
	if (!node_id_cmp(&q->node, &a->self)) {
		agent_flows_reply(a, &a->self, &q->message, &reply);
		take_reply(a, s, q, &reply);
	} else if (!a->loop || !agent_direct_addr(a, &q->node, &to)) {
		q->is_over = !s->cfg.awaits_recovery;
		q->due_ms = now_ms + RETRY_MS;
	} else if (s->cfg.take && q->tries >= READ_TRIES) {
		q->is_over = true;
	} else if (!s->cfg.take && !s->cfg.is_patient &&
		   q->tries >= (find_silent(&a->flows->surveys, &q->node) ? 1 : TRIES)) {
		note_silent(&a->flows->surveys, &q->node);
		q->is_over = true;
	} else {
		q->tries++;
		q->is_pending = false;
		q->due_ms = now_ms + RETRY_MS;
		agent_direct_ask(a, &q->node, &to, &q->message,
				 q->tries > RELAY_TRIES ||
					 find_silent(&a->flows->surveys, &q->node));
	}
}

/* ---- surveys */

static size_t window_of(const struct agent *a, const struct survey *s)
{
	size_t reads = a->flows->reads.asking;

	return s->cfg.take && reads ? MIN(WINDOW, howmany(READS_WINDOW, reads)) : WINDOW;
}

/* Sends what is due. Returns when to come back, or 0 if the survey is over. */
static uint64_t advance(struct agent *a, struct survey *s)
{
	uint64_t now_ms = agent_now_ms(a), due_ms = s->begun_ms + s->cfg.timeout_ms;
	size_t open = 0, waiting = 0, window = window_of(a, s);

	if (now_ms >= due_ms)
		return 0;
	for (size_t i = s->first_open; i < s->cfg.query_count && open < window; i++) {
		const struct survey_query *q = &s->cfg.query[i];

		if (!q->is_over && q->due_ms <= now_ms)
			ask(a, s, i);
		if (q->is_over) {
			s->first_open += i == s->first_open;
			continue;
		}
		/* A read can take seconds on each node, so the next nodes begin meanwhile. */
		if (s->cfg.take && q->is_pending)
			waiting++;
		else
			open++;
		if (q->due_ms < due_ms)
			due_ms = q->due_ms;
	}
	return open || waiting ? due_ms : 0;
}

static void finish(struct survey *s)
{
	LIST_REMOVE(s, link);
	s->cfg.cb(s->cfg.arg);
	free(s);
}

static void on_timer(uv_timer_t *t)
{
	struct agent *a = t->data;
	uint64_t first_ms = UINT64_MAX, now_ms;
	struct survey *next;

	for (struct survey *s = LIST_FIRST(&a->flows->surveys.open); s; s = next) {
		uint64_t due_ms = advance(a, s);

		next = LIST_NEXT(s, link);
		if (!due_ms)
			finish(s);
		else if (due_ms < first_ms)
			first_ms = due_ms;
	}
	now_ms = agent_now_ms(a);
	/* The timer is active if a callback has started another survey. */
	if (first_ms != UINT64_MAX && !uv_is_active((uv_handle_t *)t))
		uv_timer_start(t, on_timer, first_ms > now_ms ? first_ms - now_ms : 1, 0);
}

int agent_survey_start(struct agent *a, const struct survey_config *cfg)
{
	struct agent_surveys *all = &a->flows->surveys;
	struct survey *s = calloc(1, sizeof(*s));

	if (!s)
		return -ENOMEM;
	if (!all->timer.data)
		agent_timer_open(a, &all->timer);
	s->cfg = *cfg;
	s->begun_ms = agent_now_ms(a);
	randombytes_buf(&s->first_id, sizeof(s->first_id));
	LIST_INSERT_HEAD(&all->open, s, link);
	uv_timer_start(&all->timer, on_timer, 0, 0);
	return 0;
}

void agent_survey_reply(struct agent *a, const struct node_id *sender,
			const struct flow_message *reply)
{
	struct survey *s;

	forget_silent(&a->flows->surveys, find_silent(&a->flows->surveys, sender));
	LIST_FOREACH(s, &a->flows->surveys.open, link)
	{
		uint64_t i = reply->id - s->first_id;

		if (i >= s->cfg.query_count || s->cfg.query[i].is_over ||
		    node_id_cmp(&s->cfg.query[i].node, sender))
			continue;
		take_reply(a, s, &s->cfg.query[i], reply);
		uv_timer_start(&a->flows->surveys.timer, on_timer, 0, 0);
	}
}

void agent_surveys_close(struct agent *a)
{
	struct agent_surveys *all = &a->flows->surveys;
	struct survey *next;

	for (struct survey *s = LIST_FIRST(&all->open); s; s = next) {
		next = LIST_NEXT(s, link);
		finish(s);
	}
	HASH_FREE_ALL(all->silent, free);
	agent_timer_close(&all->timer);
}
