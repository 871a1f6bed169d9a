/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Decides which leases are in force. A lease is a filter with an owner or a duration.
 *
 * docs/design/wire-format.md describes leases and their clocks. A clock's heard_ms is the time at which a lease last used it. */
#include <errno.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/view/view.h"
#include "gossip/crypto/writers.h"

#define LAG_MIN_MS 1000		   /* a clock's record may lag by this time, */
#define LAG_STEPS 64		   /* plus this fraction of a lease's remaining time, */
#define LAG_MAX_MS 30000	   /* up to this time. Each lease is judged as often. */
#define LAG_OTHERS 3		   /* other nodes than the last writer wait so many times as long */
#define LAG_IDLE_MS 600000	   /* without leases: the nodes must not drift apart */
#define KEEP_MS 60000		   /* a removed node's clock stays for so long */
#define RUN_MS (UINT64_C(1) << 40) /* 34 years: each run has such a span of a clock to itself */
#define RUNS_MAX (1u << 19)	   /* of one clock, so that its record can hold the time */

static bool is_lease(const struct fact *f)
{
	return f->blob->id.kind == MODEL_KIND_LEASE;
}

bool agent_fact_is_filter(const struct fact *f)
{
	return f->blob->id.kind == MODEL_KIND_FILTER || (is_lease(f) && !f->is_expired);
}

/* ---- clocks */

static const char *clock_key(uint64_t id, char buf[MODEL_KEY_MAX])
{
	snprintf(buf, MODEL_KEY_MAX, "%016" PRIx64, id);
	return buf;
}

static struct fact *find_clock(const struct agent *a, uint64_t id)
{
	char key[MODEL_KEY_MAX];

	return agent_fact_get(a, NULL, MODEL_KIND_CLOCK, clock_key(id, key));
}

static uint64_t time_of(const struct agent *a, const struct fact *clock)
{
	return agent_now_ms(a) - clock->zero_ms;
}

static int put_clock(struct agent *a, const char *key, struct model_clock c)
{
	uint8_t buf[RECORD_VALUE_MAX];

	return agent_put(a, MODEL_KIND_CLOCK, key, buf, model_clock_encode(&c, buf, sizeof(buf)),
			 true);
}

static bool is_clock_used(const struct agent *a, uint64_t id)
{
	for (const struct fact *f = a->view->facts; f; f = f->hh.next)
		if (is_lease(f) && !f->is_expired && f->u->filter.lease.clock_id == id)
			return true;
	return false;
}

/* Deleting a clock would leave a tombstone, so a run takes over an unused one. Other nodes kept counting while this node was down,
 * so the clock jumps beyond any time that they can have reached. Returns the clock, or NULL if it is new. */
static struct fact *choose_clock(struct agent *a)
{
	for (struct fact *f = a->view->facts; f; f = f->hh.next) {
		if (f->blob->id.kind != MODEL_KIND_CLOCK ||
		    node_id_cmp(&f->u->clock.node, &a->self))
			continue;
		a->view->clock_id = strtoull(f->blob->id.key, NULL, 16);
		if (f != find_clock(a, a->view->clock_id) || time_of(a, f) / RUN_MS >= RUNS_MAX ||
		    is_clock_used(a, a->view->clock_id))
			continue;
		f->zero_ms -= RUN_MS;
		return f;
	}
	randombytes_buf(&a->view->clock_id, sizeof(a->view->clock_id));
	return NULL;
}

/* ---- leases */

bool agent_may_lease(const struct agent *a, const struct node_id *id)
{
	return (!a->cfg.writers || writers_include(a->cfg.writers, id)) && !agent_is_removed(a, id);
}

int agent_lease_begin(struct agent *a, struct model_lease *l)
{
	const struct fact *clock = find_clock(a, a->view->clock_id);
	char key[MODEL_KEY_MAX];

	l->node = a->self;
	l->id = 1 + randombytes_uniform(UINT32_MAX);
	l->first_id = 0;
	if (!agent_may_lease(a, &a->self))
		return -EPERM;
	if (!l->duration_ms)
		return 0;
	if (!clock)
		clock = choose_clock(a);
	l->clock_id = a->view->clock_id;
	l->start_ms = clock ? time_of(a, clock) : 0;
	if (clock && l->start_ms < clock->u->clock.time_ms + LAG_MIN_MS)
		return 0;
	return put_clock(a, clock_key(l->clock_id, key),
			 (struct model_clock){a->self, l->start_ms});
}

uint64_t agent_lease_left_ms(const struct agent *a, const struct model_lease *l)
{
	const struct fact *clock = find_clock(a, l->clock_id);
	uint64_t end_ms = l->start_ms + l->duration_ms;

	if (!l->duration_ms)
		return UINT64_MAX;
	return clock ? MIN(end_ms - MIN(end_ms, time_of(a, clock)), l->duration_ms) : 0;
}

const struct sweep *agent_sweep_of(const struct agent *a, const struct node_id *node)
{
	static const struct sweep none;
	char key[MODEL_KEY_MAX];
	const union fact_value *v =
		agent_fact_find(a, NULL, RECORD_KIND_SWEEP, sweep_key(node, key));

	return v ? &v->sweep : &none;
}

/* Sweeps came with the same release as knows_refining. */
bool agent_members_know_sweeps(const struct agent *a)
{
	for (const struct fact *f = a->view->facts; f; f = f->hh.next)
		if (f->blob->id.kind == MODEL_KIND_NODE && !f->u->node.knows_refining)
			return false;
	return true;
}

void agent_lease_judge(struct agent *a, struct fact *f)
{
	const struct model_lease *l = &f->u->filter.lease;
	struct fact *clock = find_clock(a, l->clock_id);
	bool is_void = l->is_lifted ||
		       sweep_overlaps(agent_sweep_of(a, &l->node), l->slot, l->slot) ||
		       !agent_may_lease(a, &l->node);
	uint64_t now_ms = agent_now_ms(a), left_ms = is_void ? 0 : agent_lease_left_ms(a, l);
	uint64_t lag_ms = MIN(LAG_MIN_MS + left_ms / LAG_STEPS, LAG_MAX_MS);

	f->due_ms = now_ms + (left_ms ? MIN(left_ms, lag_ms) : LAG_MAX_MS);
	if (f->is_expired != !left_ms) {
		f->is_expired = !left_ms;
		agent_filters_changed(a);
	}
	if (!clock || is_void)
		return;
	clock->heard_ms = now_ms;
	/* Another node's write may have replaced the record of the clock's jump. */
	if (time_of(a, clock) < l->start_ms)
		clock->zero_ms = now_ms - l->start_ms;
	/* A node that starts has only the record, which must therefore show each lease's end. */
	if (clock->u->clock.time_ms >= l->start_ms + l->duration_ms)
		return;
	if (node_id_cmp(&clock->blob->author->id, &a->self))
		lag_ms *= LAG_OTHERS;
	else if (!left_ms)
		lag_ms = 0;
	clock->is_behind |= time_of(a, clock) > clock->u->clock.time_ms + lag_ms;
	if (!left_ms)
		f->due_ms = now_ms + LAG_MIN_MS;
}

void agent_leases_judge(struct agent *a)
{
	for (struct fact *f = a->view->facts; f; f = f->hh.next)
		if (is_lease(f))
			agent_lease_judge(a, f);
}

/* A clock's record is always somewhat out of date, so the latest time is the most exact. */
void agent_clock_changed(struct agent *a, struct fact *clock)
{
	uint64_t told_ms = clock->u->clock.time_ms, own_ms = time_of(a, clock);
	bool is_new = !clock->heard_ms;

	clock->heard_ms = agent_now_ms(a);
	if (is_new || told_ms > own_ms)
		clock->zero_ms = clock->heard_ms - told_ms;
	if (is_new || told_ms >= own_ms + LAG_MIN_MS || own_ms >= told_ms + LAG_MIN_MS)
		agent_leases_judge(a);
}

/* Errors are ignored. A later tick repeats a deletion, and a node that is not in service_writers only counts for itself. */
void agent_leases_tick(struct agent *a)
{
	uint64_t now_ms = agent_now_ms(a);

	for (struct fact *f = a->view->facts; f; f = f->hh.next)
		if (is_lease(f) && now_ms >= f->due_ms)
			agent_lease_judge(a, f);
	for (struct fact *f = a->view->facts; f; f = f->hh.next) {
		const struct record_id *id = &f->blob->id;

		if (id->kind != MODEL_KIND_CLOCK)
			continue;
		if (now_ms >= f->heard_ms + KEEP_MS && agent_is_removed(a, &f->u->clock.node)) {
			(void)agent_del(a, id->kind, id->key, false);
		} else if (f->is_behind || time_of(a, f) > f->u->clock.time_ms + LAG_IDLE_MS) {
			f->is_behind = false;
			(void)put_clock(a, id->key,
					(struct model_clock){f->u->clock.node, time_of(a, f)});
		}
	}
	agent_pump(a);
}
