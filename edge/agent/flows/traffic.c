/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Sums the traffic reports of all nodes. A report's packets are spread over the seconds in which they were counted, so that a rate does not
 * jump with each report. */
#include "edge/agent/flows/traffic.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/flows/internal.h"
#include "edge/agent/regions/regions.h"

#define SECONDS 64 /* of a series; more than the longest delay and the longest window together */
#define DELAY_MAX_S 40
#define WINDOW_MIN_S 10
#define SERIES_MAX 16384 /* all pairs of 64 regions, and as many services as a summary can list */

struct traffic_series {
	struct traffic_key {
		uint8_t kind; /* enum agent_rate_kind */
		char from[MODEL_NAME_MAX], to[MODEL_NAME_MAX];
	} key;
	uint64_t last_s;	/* the second of the last report */
	uint32_t span_ms;	/* of that report */
	float packets[SECONDS]; /* a ring, by second */
	char relay[MODEL_NAME_MAX];
	uint64_t relay_until_ms;
	UT_hash_handle hh;
};

struct traffic_sender {
	struct node_id id;
	uint64_t until_ms; /* when its next report is overdue */
	UT_hash_handle hh;
};

/* Time begins at one ring's length, so that earlier seconds have numbers too. */
static uint64_t ring_ms(uint64_t ms)
{
	return ms + UINT64_C(1000) * SECONDS;
}

/* How long a second must be over until all nodes have reported it. A round begins up to one tick late. */
static uint64_t delay_s(const struct agent *a, uint32_t span_ms)
{
	return MIN(MAX(agent_report_round_ms(a), span_ms) / 1000 + 2, DELAY_MAX_S);
}

/* One report may be lost. */
static uint64_t overdue_ms(const struct agent *a, const struct traffic_report *report)
{
	return agent_now_ms(a) + 2000 * delay_s(a, report->span_ms);
}

/* The seconds from first_s up to, but without, end_s. It is empty while edged starts. */
struct window {
	uint64_t first_s, end_s;
};

static struct window window_of(const struct agent *a, uint32_t span_ms)
{
	uint64_t end_s = ring_ms(agent_now_ms(a)) / 1000 - delay_s(a, span_ms);
	uint64_t length_s = MAX(WINDOW_MIN_S, agent_report_round_ms(a) / 1000);

	return (struct window){MAX(end_s - length_s, ring_ms(a->opened_ms) / 1000 + 1), end_s};
}

/* ---- receiving */

/* NULL: there is no room for a new series. */
static struct traffic_series *series_of(struct agent *a, enum agent_rate_kind kind,
					const char *from, const char *to)
{
	uint64_t now_s = ring_ms(agent_now_ms(a)) / 1000;
	struct agent_traffic *t = &a->flows->traffic;
	struct traffic_key key;
	struct traffic_series *s;

	memset(&key, 0, sizeof(key));
	key.kind = (uint8_t)kind;
	memcpy(key.from, from, strnlen(from, sizeof(key.from) - 1));
	memcpy(key.to, to, strnlen(to, sizeof(key.to) - 1));
	HASH_FIND(hh, t->series, &key, sizeof(key), s);
	if (!s) {
		s = HASH_COUNT(t->series) < SERIES_MAX ? calloc(1, sizeof(*s)) : NULL;
		if (!s)
			return NULL;
		s->key = key;
		HASH_ADD(hh, t->series, key, sizeof(key), s);
	}
	for (uint64_t i = MAX(s->last_s, now_s - SECONDS) + 1; i <= now_s; i++)
		s->packets[i % SECONDS] = 0;
	s->last_s = now_s;
	return s;
}

static void add_packets(const struct agent *a, struct traffic_series *s,
			const struct traffic_report *report)
{
	double per_ms = (double)report->packets / report->span_ms;
	uint64_t end_ms = ring_ms(agent_now_ms(a));
	uint64_t at_ms = end_ms - MIN(report->span_ms, 1000 * (SECONDS - 1));

	while (s && at_ms < end_ms) {
		uint64_t step_ms = MIN(1000 - at_ms % 1000, end_ms - at_ms);

		s->packets[at_ms / 1000 % SECONDS] += (float)(per_ms * (double)step_ms);
		s->span_ms = report->span_ms;
		at_ms += step_ms;
	}
}

static void note_sender(struct agent *a, const struct node_id *id,
			const struct traffic_report *report)
{
	struct traffic_sender *sender;

	HASH_FIND(hh, a->flows->traffic.senders, id, sizeof(*id), sender);
	if (!sender) {
		sender = calloc(1, sizeof(*sender));
		if (!sender)
			return;
		sender->id = *id;
		HASH_ADD(hh, a->flows->traffic.senders, id, sizeof(*id), sender);
	}
	sender->until_ms = overdue_ms(a, report);
}

static void add_report(struct agent *a, const char *region, const struct traffic_report *report)
{
	struct traffic_series *s;

	if (report->kind == TRAFFIC_SERVED) {
		if (agent_fact_find(a, NULL, MODEL_KIND_SERVICE, report->name))
			add_packets(a, series_of(a, AGENT_RATE_SERVICE, "", report->name), report);
		add_packets(a, series_of(a, AGENT_RATE_SERVED, "", region), report);
	} else if (report->kind == TRAFFIC_SENT) {
		add_packets(a, series_of(a, AGENT_RATE_PATH, region, report->name), report);
	} else if (report->kind == TRAFFIC_BYPASS) {
		s = series_of(a, AGENT_RATE_PATH, region, report->name);
		if (!s)
			return;
		memcpy(s->relay, report->relay, sizeof(s->relay));
		s->relay_until_ms = overdue_ms(a, report);
	}
}

void agent_traffic_recv(struct agent *a, const struct node_id *sender, struct mp_reader *r)
{
	const struct route_node *n = agent_world_node(a->world, sender);
	struct traffic_report report;

	while (n && !traffic_report_read(r, &report)) {
		note_sender(a, sender, &report);
		add_report(a, n->node.region, &report);
	}
}

void agent_traffic_expire(struct agent *a)
{
	struct agent_traffic *t = &a->flows->traffic;
	struct traffic_sender *sender, *next_sender;
	struct traffic_series *s, *next;

	HASH_ITER(hh, t->series, s, next)
	{
		if (!a->is_closing && ring_ms(agent_now_ms(a)) / 1000 - s->last_s < SECONDS)
			continue;
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the head has no predecessor */
		HASH_DEL(t->series, s);
		free(s);
	}
	HASH_ITER(hh, t->senders, sender, next_sender)
	{
		if (!a->is_closing && agent_now_ms(a) < sender->until_ms)
			continue;
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the head has no predecessor */
		HASH_DEL(t->senders, sender);
		free(sender);
	}
}

/* ---- reading */

static double rate_of(const struct agent *a, const struct traffic_series *s)
{
	struct window w = window_of(a, s->span_ms);
	double packets = 0;

	for (uint64_t i = w.first_s; i < w.end_s && i <= s->last_s; i++)
		packets += s->packets[i % SECONDS];
	return w.first_s < w.end_s ? packets / (double)(w.end_s - w.first_s) : 0;
}

void agent_traffic_rates(const struct agent *a, agent_rate_cb cb, void *arg)
{
	for (const struct traffic_series *s = a->flows->traffic.series; s; s = s->hh.next) {
		const struct agent_rate rate = {
			.kind = s->key.kind,
			.from = s->key.from,
			.to = s->key.to,
			.packets_per_s = rate_of(a, s),
			.relay = agent_now_ms(a) < s->relay_until_ms ? s->relay : ""};

		if (rate.packets_per_s > 0 || rate.relay[0])
			cb(&rate, arg);
	}
}

/* The reports came in the same release as the history and the sweeps. A summary says only whether all of its nodes have that release. */
static bool may_be_older(const struct agent *a, const struct route_node *n)
{
	if (!n->is_summary)
		return !(n->node.capabilities & MODEL_KNOWS_HISTORY);
	for (size_t i = 0; i < a->regions->count; i++) {
		const struct agent_region *r = a->regions->r[i];

		if (!strcmp(r->name, n->node.region))
			return !r->summary || !r->summary->knows_sweeps;
	}
	return true;
}

/* By the rules of edge/model/region_summary.h. In a larger region, this node is not assumed to have one of the lowest ids. */
static bool is_in_own_summary(const struct agent *a)
{
	return (a->cfg.self.is_edge && a->cfg.self.has_forwarder) ||
	       !TAILQ_EMPTY(&a->backends->own) ||
	       gossip_core_member_count(a->core) <= SUMMARY_LOWEST;
}

static bool is_reporting(const struct agent *a, const struct node_id *id)
{
	const struct traffic_sender *sender;

	HASH_FIND(hh, a->flows->traffic.senders, id, sizeof(*id), sender);
	return sender && agent_now_ms(a) < sender->until_ms;
}

static enum agent_gap gap_of_silence(const struct agent *a, const struct route_node *n,
				     bool is_path_broken)
{
	if (may_be_older(a, n))
		return AGENT_GAP_OLDER;
	if (is_path_broken || n->is_cut || agent_bypass_relay(a, &n->node.mesh_addr)[0])
		return AGENT_GAP_UNHEARD;
	return n->is_summary && !is_in_own_summary(a) ? AGENT_GAP_UNLISTED : AGENT_GAP_NONE;
}

enum agent_gap agent_traffic_gap(const struct agent *a, const struct route_node *n,
				 bool is_path_broken)
{
	struct window w = window_of(a, 0);
	enum agent_gap gap = AGENT_GAP_NONE;

	if (n->is_removed || route_node_is_gone(n) || !(n->node.is_edge || n->node.is_worker))
		return AGENT_GAP_NONE;
	/* Lost reports are not repeated. */
	if (n->state != GOSSIP_ALIVE ||
	    (n->is_lossy && !agent_bypass_relay(a, &n->node.mesh_addr)[0]))
		return AGENT_GAP_UNHEARD;
	if (node_id_cmp(&n->id, &a->self) && !is_reporting(a, &n->id))
		gap = gap_of_silence(a, n, is_path_broken);
	return gap == AGENT_GAP_NONE && w.first_s >= w.end_s ? AGENT_GAP_STARTING : gap;
}
