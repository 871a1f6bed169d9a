/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/sim/load_world.h - servers with limited workers, Poisson clients and delayed gossip, around the real estimator and routes.
 *
 * Each region learns each record after its own delay, and its edges apply the routes one tick after its workers know them.
 * STORY=1 prints the first backends' records every second.
 */
#ifndef TESTS_SIM_LOAD_WORLD_H
#define TESTS_SIM_LOAD_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "edge/route/load.h"
#include "edge/verdict/load.h"

enum { REGIONS = 4, SERVERS_MAX = 300, WORKERS_MAX = 32, TICKS_PER_S = 4, HISTORY_TICKS = 16 };
enum { TIMEOUT_MS = 2000, NEVER_S = 62, FUTURE_S = 64 };
/* SECOND_CHOICE: a backend without an idle worker hands the flow to a sibling, as in 6LB, or else to an idle backend abroad.
 * LEAST_BUSY: each flow goes to the backend with the fewest busy workers. This is HAProxy's leastconn while nothing queues. */
enum method { WEIGHTS, SECOND_CHOICE, SHARES, METHODS, LEAST_BUSY = METHODS };

#define EXPECT(condition) expect(condition, #condition)

struct stopwatch {
	double start_s, end_s;
	uint64_t *count; /* that includes its reply; NULL if there is no reply */
};

/* Further requests of the first region, which need no worker and are in no result. A length of NEVER_S means no reply. */
struct polls {
	double rate, min_s, max_s;
};

struct server {
	unsigned region, workers;
	double service_s;
	double ignored; /* part of the requests */
	bool is_headless;
	double free_s[WORKERS_MAX];
	struct stopwatch stopwatch[DP_STOPWATCHES];
	unsigned phase, delay_ticks[REGIONS];
	struct verdict_load load;
	struct model_load history[HISTORY_TICKS];
	struct verdict_load_sample sample[FUTURE_S];
};

struct region {
	struct route_view view;
	struct route_backend backend[SERVERS_MAX];
	struct route_plan *plan;
	double share[SERVERS_MAX], bound[SERVERS_MAX]; /* at its edges; their running sum */
};

/* Of the first region's clients and table, apart from others_pct. */
struct result {
	double served_pct, others_pct, away_pct, first_pct;
	double moved_pct;      /* of the table, per second */
	double away_swing_pct; /* between the most and the least that the table sends away */
	unsigned changes, p99_ms;
};

struct world {
	enum method method;
	double rate[REGIONS];
	struct polls polls;
	double queue_max_s; /* a server drops requests that would wait longer */
	bool has_long_tail; /* one request in ten takes ten times as long as the others */
	unsigned tick, count, delay_max_ticks;
	struct model_service service;
	struct route_node node[REGIONS];
	struct server server[SERVERS_MAX];
	struct region region[REGIONS];
	struct tally {
		double sent[2], served[2]; /* in the first region, and in the others */
		double away, first, moved, most_away, most_kept;
		unsigned changes, took[TIMEOUT_MS];
	} tally;
};

static long seed;

static void expect(bool is_true, const char *text)
{
	if (!is_true)
		fail_msg("SEED=%ld: %s", seed, text);
}

/* Replaces the previous world. */
static struct world *world_new(enum method method, uint32_t overflow_pct)
{
	static struct world world;
	struct world *w = &world;

	for (unsigned r = 0; r < REGIONS; r++)
		route_free(w->region[r].plan);
	memset(w, 0, sizeof(*w));
	srand48(seed);
	w->method = method;
	w->delay_max_ticks = 2;
	w->queue_max_s = 5;
	/* Flows follow the weights, so the smallest table saves time. */
	w->service = (struct model_service){.name = "web", .vip_count = 1, .policy.rows = 251};
	assert_int_equal(ip_parse("198.51.100.1", &w->service.vip[0]), 0);
	w->service.policy.is_by_load = method == SHARES;
	w->service.policy.overflow_pct = method == SHARES ? overflow_pct : 0;
	for (uint8_t r = 0; r < (uint8_t)REGIONS; r++) {
		w->node[r] = (struct route_node){
			.id.b = {r},
			.state = GOSSIP_ALIVE,
			.node = {.region = {(char)('a' + r)}, .has_forwarder = true}};
		w->region[r].view = (struct route_view){.node = w->node,
							.node_count = REGIONS,
							.service = &w->service,
							.service_count = 1,
							.backend = w->region[r].backend,
							.region = {(char)('a' + r)}};
	}
	return w;
}

static void add_servers(struct world *w, unsigned count, struct server s)
{
	for (; count--; w->count++) {
		s.phase = (unsigned)lrand48() % TICKS_PER_S;
		for (unsigned r = 0; r < REGIONS; r++) {
			s.delay_ticks[r] = (unsigned)lrand48() % (w->delay_max_ticks + 1);
			w->region[r].backend[w->count] =
				(struct route_backend){.node_idx = s.region,
						       .backend = {.service = "web",
								   .addr = w->service.vip[0],
								   .port = (uint16_t)(w->count + 1),
								   .weight = 100}};
		}
		w->server[w->count] = s;
	}
}

/* ---- flows */

static struct verdict_load_sample *sample_at(struct server *s, double time_s)
{
	return &s->sample[((unsigned)(time_s * TICKS_PER_S) + s->phase) / TICKS_PER_S % FUTURE_S];
}

static double *next_worker(struct server *s)
{
	double *first = s->free_s;

	for (unsigned i = 1; i < s->workers; i++)
		if (s->free_s[i] < *first)
			first = &s->free_s[i];
	return first;
}

/* Counts and times a reply as bpf/worker/dp_outcome.h does. A stopwatch is lost only when another flow takes it. */
static void count_reply(struct server *s, double now_s, double took_s)
{
	unsigned idx = (unsigned)lrand48() % DP_STOPWATCHES;
	struct stopwatch *watch = &s->stopwatch[idx];
	double max_us =
		idx < DP_BRIEF_STOPWATCHES ? DP_BRIEF_STOPWATCH_MAX_US : DP_STOPWATCH_MAX_US;
	size_t bucket = 0;

	sample_at(s, now_s + took_s)->served += took_s < NEVER_S;
	if (now_s < MIN(watch->end_s, watch->start_s + max_us / 1e6))
		return;
	if (now_s < watch->end_s && watch->count)
		--*watch->count;
	*watch = (struct stopwatch){.start_s = now_s, .end_s = now_s + took_s};
	if (took_s >= NEVER_S)
		return;
	while (bucket < DP_REPLY_BUCKETS - 1 && DP_REPLY_BOUND_US(bucket) < took_s * 1e6)
		bucket++;
	watch->count = &sample_at(s, watch->end_s)->timed.replies[bucket];
	++*watch->count;
}

/* Returns the reply time. A server also works for clients that have given up. */
static double serve(const struct world *w, struct server *s, double now_s)
{
	double *worker = next_worker(s);
	double work_s = s->service_s * (0.5 + drand48()), took_s = NEVER_S;

	if (w->has_long_tail)
		work_s *= (drand48() < 0.1 ? 10 : 1) / 1.9;
	if (*worker - now_s < w->queue_max_s && drand48() >= s->ignored) {
		*worker = MAX(*worker, now_s) + work_s;
		took_s = *worker - now_s;
	}
	count_reply(s, now_s, took_s);
	return took_s;
}

static struct server *pick(struct world *w, unsigned region)
{
	unsigned low = 0, high = w->count - 1;
	double point = drand48();

	while (low < high) {
		if (w->region[region].bound[(low + high) / 2] > point)
			high = (low + high) / 2;
		else
			low = (low + high) / 2 + 1;
	}
	return &w->server[low];
}

/* This is the best case for a hand-over, because it sees idle workers, which a node cannot. */
static struct server *hand_over(struct world *w, struct server *first, double now_s)
{
	struct server *second = first, *abroad = pick(w, !first->region);

	if (*next_worker(first) <= now_s)
		return first;
	while (second == first)
		second = pick(w, first->region);
	if (abroad->region != first->region && *next_worker(second) > now_s &&
	    *next_worker(abroad) <= now_s)
		return abroad;
	return second;
}

static unsigned busy_workers(const struct server *s, double now_s)
{
	unsigned count = 0;

	for (unsigned i = 0; i < s->workers; i++)
		count += s->free_s[i] > now_s;
	return count;
}

/* The process does no work for so long, while its kernel still accepts requests. */
static void stall(const struct world *w, struct server *s, double seconds)
{
	for (unsigned i = 0; i < s->workers; i++)
		s->free_s[i] = MAX(s->free_s[i], (double)w->tick / TICKS_PER_S) + seconds;
}

static void send_flow(struct world *w, unsigned region, double now_s)
{
	struct server *s = pick(w, region);
	unsigned took_ms;

	if (w->method == SECOND_CHOICE)
		s = hand_over(w, s, now_s);
	for (unsigned i = 0; w->method == LEAST_BUSY && i < w->count; i++)
		if (busy_workers(&w->server[i], now_s) < busy_workers(s, now_s))
			s = &w->server[i];
	sample_at(s, now_s)->requests++;
	sample_at(s, now_s)->abroad += s->region != region;
	took_ms = (unsigned)(1000 * serve(w, s, now_s));
	w->tally.sent[region != 0]++;
	w->tally.served[region != 0] += took_ms < TIMEOUT_MS;
	if (region)
		return;
	w->tally.away += s->region != 0;
	w->tally.first += s == w->server;
	w->tally.took[MIN(took_ms, TIMEOUT_MS - 1)]++;
}

static void send_poll(struct world *w, double now_s)
{
	struct server *s = pick(w, 0);
	double held_s = w->polls.min_s + (w->polls.max_s - w->polls.min_s) * drand48();

	sample_at(s, now_s)->requests++;
	sample_at(s, now_s)->abroad += s->region != 0;
	count_reply(s, now_s, MAX(held_s, *next_worker(s) - now_s));
}

static void send_flows(struct world *w, double now_s, double slot_s)
{
	for (unsigned r = 0; r < REGIONS; r++)
		if (w->rate[r] && drand48() < w->rate[r] * slot_s)
			send_flow(w, r, now_s);
	if (w->polls.rate && drand48() < w->polls.rate * slot_s)
		send_poll(w, now_s);
}

/* ---- control */

static void learn_records(struct world *w, unsigned r)
{
	struct region *g = &w->region[r];
	bool is_changed = g->view.backend_count != w->count;

	g->view.backend_count = w->count;
	for (unsigned i = 0; i < w->count; i++) {
		const struct server *s = &w->server[i];
		const struct model_load *l =
			&s->history[(w->tick - 1 - s->delay_ticks[r]) % HISTORY_TICKS];

		is_changed |= memcmp(l, &g->backend[i].load, sizeof(*l)) != 0;
		g->backend[i].load = *l;
	}
	if (!is_changed)
		return;
	route_free(g->plan);
	assert_int_equal(route_compute(&g->view, &g->plan), 0);
}

static void apply_routes(struct world *w, struct region *g)
{
	const struct route_entry *e = g->plan->entry;
	double weight[SERVERS_MAX] = {0}, sum = 0, moved = 0, away = 0, bound = 0;

	for (size_t i = 0; i < e->used_count; i++)
		sum += weight[e->used[i]] = e->weight[i];
	for (unsigned i = 0; i < w->count; i++) {
		moved += MAX(0, g->share[i] - weight[i] / sum);
		g->share[i] = weight[i] / sum;
		g->bound[i] = bound += g->share[i];
		away += w->server[i].region ? g->share[i] : 0;
	}
	if (g != w->region)
		return;
	w->tally.changes += moved > 0;
	w->tally.moved += moved;
	w->tally.most_away = MAX(w->tally.most_away, away);
	w->tally.most_kept = MAX(w->tally.most_kept, 1 - away);
}

static void measure(size_t idx, const struct model_load_context *c, void *arg)
{
	struct world *w = arg;
	struct server *s = &w->server[idx];
	const struct model_load *p = &s->load.published;

	if ((w->tick + 1 + s->phase) % TICKS_PER_S == 0) {
		struct verdict_load_sample *sample = sample_at(s, (double)w->tick / TICKS_PER_S);

		sample->seconds = 1;
		if (!s->is_headless)
			verdict_load_step(&s->load, sample, c);
		if (idx < 4 && getenv("STORY"))
			printf("%u s, backend %zu: served %.0f of %.0f, share %.3f, state %u, "
			       "capacity %u, demand %u, usually %.0f ms\n",
			       w->tick / TICKS_PER_S, idx, sample->served, sample->requests,
			       c->share, p->state, p->capacity_fpm / 60, p->demand_fpm / 60,
			       s->load.usual_us / 1000);
		memset(sample, 0, sizeof(*sample));
	}
	s->history[w->tick % HISTORY_TICKS] = *p;
}

static void run(struct world *w, unsigned seconds)
{
	unsigned slots = 16; /* per tick; each has a small chance of a flow in each region */

	for (unsigned r = 0; r < REGIONS; r++)
		slots = MAX(slots, (unsigned)(8 * MAX(w->rate[r], w->polls.rate) / TICKS_PER_S));
	for (unsigned end = w->tick + seconds * TICKS_PER_S; w->tick < end; w->tick++) {
		for (unsigned r = 0; r < REGIONS; r++) {
			if (!w->tick)
				learn_records(w, r);
			apply_routes(w, &w->region[r]);
			learn_records(w, r);
		}
		for (unsigned i = 0; i < slots; i++)
			send_flows(w, (w->tick + (double)i / slots) / TICKS_PER_S,
				   1.0 / slots / TICKS_PER_S);
		for (unsigned r = 0; r < REGIONS && w->method == SHARES; r++)
			route_load_visit(&w->region[r].view, w->region[r].plan->entry, measure, w);
	}
}

/* Lets the world settle, then measures it and prints the result. */
static struct result run_after(struct world *w, unsigned settle_s, unsigned seconds)
{
	static const char *const names[] = {"fixed weights", "second choice", "published shares",
					    "least busy"};
	struct tally *t = &w->tally;
	struct result r;

	run(w, settle_s);
	memset(t, 0, sizeof(*t));
	run(w, seconds);
	r = (struct result){.served_pct = 100 * t->served[0] / t->sent[0],
			    .others_pct = t->sent[1] ? 100 * t->served[1] / t->sent[1] : 100,
			    .away_pct = 100 * t->away / t->sent[0],
			    .first_pct = 100 * t->first / t->sent[0],
			    .moved_pct = 100 * t->moved / seconds,
			    .away_swing_pct = 100 * (t->most_away + t->most_kept - 1),
			    .changes = t->changes};
	for (unsigned count = t->took[0]; count < 0.99 * t->sent[0];)
		count += t->took[++r.p99_ms];
	print_message("%s: served %.1f %% (elsewhere %.1f), p99 %u ms, away %.1f %% (swing %.0f), "
		      "first backend %.1f %%, %u changes, %.2f %%/s moved\n",
		      names[w->method], r.served_pct, r.others_pct, r.p99_ms, r.away_pct,
		      r.away_swing_pct, r.first_pct, r.changes, r.moved_pct);
	return r;
}

#endif
