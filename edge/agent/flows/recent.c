/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The recent outcomes of all services and backends of the mesh. Workers and edges send their new outcomes to every node, so a reader never
 * waits for another node, and a service's history outlasts its workers. Only what has traffic costs messages and memory. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/flows/internal.h"
#include "edge/model/outcome_report.h"

#define SLICES 3 /* of a minute; the recent outcomes are the sum of the last so many slices */
#define SLICE_MS (60000 / SLICES)
#define DATAGRAMS_PER_TICK 100
#define MESSAGES_PER_TICK 32 /* each goes to all nodes, and must not crowd out their gossip */
#define MESSAGE_MAX (GOSSIP_DIRECT_MAX - DIRECT_ENVELOPE_BYTES)
#define SERIES_MAX 65536

struct recent_minute {
	uint64_t number;
	struct agent_figures figures;
};

struct recent_series {
	struct recent_key {
		char service[MODEL_NAME_MAX];
		struct node_id node; /* zero, like the token, for a whole service */
		uint32_t token;
	} key;
	bool is_service;
	uint64_t last_slice; /* the number of the slice of the last report */
	struct recent_slice {
		struct model_outcomes of_workers;
		uint64_t dropped;
	} slice[SLICES];
	UT_hash_handle hh;
	struct recent_minute minute[]; /* of a service: a ring of AGENT_HISTORY_MINUTES */
};

struct edge_counts {
	char service[MODEL_NAME_MAX];
	uint64_t flows;
	struct outcome_packets packets;
	UT_hash_handle hh;
};

static struct recent_key key_of(const char *service, const struct node_id *node, uint32_t token)
{
	struct recent_key key = {.token = token};

	memcpy(key.service, service, strnlen(service, sizeof(key.service) - 1));
	if (node)
		key.node = *node;
	return key;
}

static struct recent_series *find(const struct agent *a, struct recent_key key)
{
	struct recent_series *s;

	HASH_FIND(hh, a->flows->recent.series, &key, sizeof(key), s);
	return s;
}

/* The numbers begin at one hour, so that earlier slices and minutes have numbers too. */
static uint64_t current_slice(const struct agent *a)
{
	return agent_now_ms(a) / SLICE_MS + (uint64_t)AGENT_HISTORY_MINUTES * SLICES;
}

static struct agent_figures figures_since(const struct recent_series *s, uint64_t first_slice)
{
	struct model_outcomes sum = {0};
	uint64_t dropped = 0;

	for (uint64_t i = first_slice; s && i <= s->last_slice; i++) {
		model_outcomes_add(&sum, &s->slice[i % SLICES].of_workers);
		dropped += s->slice[i % SLICES].dropped;
	}
	/* A flow may have begun before the first slice and got its outcome in it. */
	return (struct agent_figures){.flows = MAX(sum.flows, sum.answered + sum.refused) + dropped,
				      .dropped = dropped,
				      .answered = model_outcomes_answered(&sum),
				      .refused = sum.refused,
				      .p50_us = model_reply_quantile_us(&sum, 50),
				      .p99_us = model_reply_quantile_us(&sum, 99)};
}

struct agent_figures agent_recent(const struct agent *a, const char *service,
				  const struct node_id *node, uint32_t token)
{
	return figures_since(find(a, key_of(service, node, token)), current_slice(a) + 1 - SLICES);
}

bool agent_history(const struct agent *a, const char *service,
		   struct agent_figures ret_minute[AGENT_HISTORY_MINUTES])
{
	const struct recent_series *s = find(a, key_of(service, NULL, 0));
	uint64_t first = current_slice(a) / SLICES + 1 - AGENT_HISTORY_MINUTES;

	for (size_t i = 0; s && i < AGENT_HISTORY_MINUTES; i++) {
		const struct recent_minute *m = &s->minute[(first + i) % AGENT_HISTORY_MINUTES];

		ret_minute[i] = m->number == first + i ? m->figures : (struct agent_figures){0};
	}
	return s;
}

const struct model_outcomes *agent_own_outcomes(const struct agent *a, const struct node_id *node,
						uint32_t token)
{
	const struct own_backend *o =
		node_id_cmp(node, &a->self) ? NULL : agent_own_at(a, DP_TOKEN_SLOT(token));

	return o && o->outcomes && o->model.token == token ? &o->outcomes->all : NULL;
}

struct dp_limit_stat agent_own_limit(const struct agent *a, uint32_t token)
{
	return agent_own_seen(agent_own_at(a, DP_TOKEN_SLOT(token)))->limit;
}

/* ---- receiving */

/* Adds the report to its backend, or to its service if `node` is NULL. Without room, that series has no figures. */
static void add(struct agent *a, const struct outcome_report *report, const struct node_id *node)
{
	struct recent_key key = key_of(report->service, node, node ? report->token : 0);
	struct recent_series *s = find(a, key);
	uint64_t now = current_slice(a), minute = now / SLICES;

	if (!s) {
		if (node && HASH_COUNT(a->flows->recent.series) >= SERIES_MAX)
			return;
		s = calloc(1, sizeof(*s) + (node ? 0 : AGENT_HISTORY_MINUTES * sizeof(*s->minute)));
		if (!s)
			return;
		s->key = key;
		s->is_service = !node;
		HASH_ADD(hh, a->flows->recent.series, key, sizeof(key), s);
	}
	for (uint64_t i = MAX(s->last_slice, now - SLICES) + 1; i <= now; i++)
		s->slice[i % SLICES] = (struct recent_slice){0};
	s->last_slice = now;
	if (report->token == DP_TOKEN_NONE)
		s->slice[now % SLICES].dropped += report->added.flows;
	else
		model_outcomes_add(&s->slice[now % SLICES].of_workers, &report->added);
	if (s->is_service)
		s->minute[minute % AGENT_HISTORY_MINUTES] =
			(struct recent_minute){minute, figures_since(s, minute * SLICES)};
}

void agent_recent_recv(struct agent *a, const struct node_id *sender, const uint8_t *payload,
		       size_t len)
{
	struct outcome_report report;
	struct mp_reader r, rest;

	if (agent_is_removed(a, sender))
		return;
	mp_reader_init(&r, payload, len);
	for (rest = r; !outcome_report_read(&r, &report); rest = r) {
		if (!agent_fact_find(a, NULL, MODEL_KIND_SERVICE, report.service))
			continue;
		agent_trend_add(a, sender, &report);
		if (!memcmp(&report.added, &(struct model_outcomes){0}, sizeof(report.added)))
			continue; /* only established flows had traffic */
		add(a, &report, NULL);
		if (report.token != DP_TOKEN_NONE)
			add(a, &report, sender);
	}
	agent_traffic_recv(a, sender, &rest);
}

static void forget_oldest_dropped(struct agent_recent *r)
{
	struct edge_counts *d = r->dropped;

	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the head has no predecessor */
	HASH_DEL(r->dropped, d);
	free(d);
}

void agent_recent_expire(struct agent *a)
{
	struct recent_series *s, *next;
	uint64_t now = current_slice(a);

	while (a->is_closing && a->flows->recent.dropped)
		forget_oldest_dropped(&a->flows->recent);
	if (a->is_closing)
		agent_traffic_count_close(a);
	a->flows->recent.expired_slice = now;
	agent_traffic_expire(a);
	agent_trend_expire(a);
	HASH_ITER(hh, a->flows->recent.series, s, next)
	{
		uint64_t minutes = s->is_service ? AGENT_HISTORY_MINUTES : 1;

		if (!a->is_closing && now - s->last_slice < minutes * SLICES)
			continue;
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the head has no predecessor */
		HASH_DEL(a->flows->recent.series, s);
		free(s);
	}
}

/* ---- sending */

static struct edge_counts *counts_of(struct agent *a, const char *service)
{
	struct edge_counts *d;

	HASH_FIND_STR(a->flows->recent.dropped, service, d);
	if (!d) {
		d = calloc(1, sizeof(*d));
		if (!d)
			return NULL;
		snprintf(d->service, sizeof(d->service), "%s", service);
		HASH_ADD_STR(a->flows->recent.dropped, service, d);
	}
	return d;
}

void agent_recent_dropped(struct agent *a, const char *service, uint32_t flows)
{
	struct edge_counts *d = counts_of(a, service);

	if (d)
		d->flows = MIN(d->flows + flows, UINT32_MAX);
}

void agent_recent_packets(struct agent *a, const char *service, const struct outcome_packets *added)
{
	struct edge_counts *d = counts_of(a, service);

	if (!d)
		return;
	d->packets.passed += added->passed;
	d->packets.limited += added->limited;
	d->packets.flood += added->flood;
}

static size_t fill_with_dropped(struct agent_recent *r, uint8_t buf[MESSAGE_MAX])
{
	size_t used = 0;

	for (; r->dropped_due && r->dropped; r->dropped_due--) {
		struct outcome_report report = {.token = DP_TOKEN_NONE};
		int len;

		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): HASH_DEL has moved the head on */
		report.added.flows = r->dropped->flows;
		report.packets = r->dropped->packets;
		memcpy(report.service, r->dropped->service, sizeof(report.service));
		len = outcome_report_encode(&report, buf + used, MESSAGE_MAX - used);
		if (len < 0)
			break;
		used += (size_t)len;
		forget_oldest_dropped(r);
	}
	return used;
}

/* Continues the round until the message is full. Returns the length, which is 0 when the round is over. */
static size_t fill_message(struct agent *a, uint8_t buf[MESSAGE_MAX])
{
	size_t used = fill_with_dropped(&a->flows->recent, buf);

	for (uint32_t *slot = &a->flows->recent.next_slot; *slot < DP_LOCAL_MAX; ++*slot) {
		struct own_backend *o = agent_own_at(a, *slot);
		struct own_outcomes *n = o ? o->outcomes : NULL;
		struct outcome_report report = {0};
		int len;

		if (!n || !memcmp(&n->all, &n->reported, sizeof(n->all)))
			continue;
		memcpy(report.service, o->model.service, sizeof(report.service));
		report.token = o->model.token;
		report.added = model_outcomes_since(&n->all, &n->reported);
		len = outcome_report_encode(&report, buf + used, MESSAGE_MAX - used);
		if (len < 0)
			break;
		used += (size_t)len;
		n->reported = n->all;
	}
	/* The traffic reports come last, because an older release stops reading at the first of them. */
	if (a->flows->recent.next_slot == DP_LOCAL_MAX)
		used += agent_traffic_fill(a, buf + used, MESSAGE_MAX - used);
	return used;
}

static void send_to_all(struct agent *a, const uint8_t *buf, size_t len)
{
	const struct route_view *v = &a->world->view;
	struct gossip_addr to;

	agent_recent_recv(a, &a->self, buf, len);
	for (size_t i = 0; a->loop && i < v->node_count; i++) {
		if (!node_id_cmp(&v->node[i].id, &a->self) ||
		    !agent_direct_addr(a, &v->node[i].id, &to))
			continue;
		agent_direct_send(a, &v->node[i].id, &to, buf, len);
		a->flows->recent.datagrams++;
	}
}

void agent_recent_tick(struct agent *a)
{
	struct agent_recent *r = &a->flows->recent;
	uint64_t pause_ms = a->flows->is_guarded ? 0 : agent_report_round_ms(a);
	bool is_new_round =
		r->next_slot == DP_LOCAL_MAX && agent_now_ms(a) - r->round_ms >= pause_ms;
	uint8_t buf[MESSAGE_MAX];

	if (r->expired_slice != current_slice(a))
		agent_recent_expire(a);
	if (is_new_round) {
		r->next_slot = 0;
		r->dropped_due = HASH_COUNT(r->dropped);
		r->round_ms = agent_now_ms(a);
	}
	agent_traffic_count(a, is_new_round);
	r->datagrams -= MIN(r->datagrams, DATAGRAMS_PER_TICK);
	for (int i = 0; i < MESSAGES_PER_TICK && r->datagrams < DATAGRAMS_PER_TICK; i++) {
		size_t len = fill_message(a, buf);

		if (!len)
			break;
		send_to_all(a, buf, len);
	}
}
