/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Decides which leases are in force, and deletes the others. A lease is a filter with an owner or a duration.
 *
 * A lease is a per-node record, so its deletion waits for no other node. It is a shared record only where a per-node record cannot
 * serve: in a mesh with summaries, and to lift another node's lease. docs/design/wire-format.md describes the clocks.
 * heard_ms is the time at which a lease ended, or at which a lease last used a clock. */
#include <errno.h>
#include <inttypes.h>
#include <sodium.h>
#include <sys/param.h>

#include "edge/agent/view/view.h"
#include "gossip/crypto/writers.h"

#define LAG_MIN_MS 1000	   /* a clock's record may lag by this time, */
#define LAG_STEPS 64	   /* plus this fraction of a lease's remaining time, */
#define LAG_MAX_MS 30000   /* up to this time. Each lease is judged as often. */
#define LAG_OTHERS 3	   /* other nodes than the last writer wait so many times as long */
#define LAG_IDLE_MS 600000 /* without leases: the nodes must not drift apart */
#define KEEP_MS 60000	   /* an unused shared record stays until it has surely spread */
#define TOMBSTONES_MAX 256 /* above this count, only operators delete shared records */

static bool is_lease(const struct fact *f)
{
	return f->blob->id.kind == MODEL_KIND_LEASE || f->blob->id.kind == MODEL_KIND_SHARED_LEASE;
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

/* ---- leases */

static bool may_lease(const struct agent *a, const struct node_id *id)
{
	return (!a->cfg.writers || writers_include(a->cfg.writers, id)) && !agent_is_removed(a, id);
}

int agent_lease_begin(struct agent *a, struct model_lease *l)
{
	const struct fact *clock = find_clock(a, a->view->clock_id);
	char key[MODEL_KEY_MAX];

	l->node = a->self;
	l->id = randombytes_random();
	if (!may_lease(a, &a->self))
		return -EPERM;
	if (!l->duration_ms)
		return 0;
	if (!clock)
		randombytes_buf(&a->view->clock_id, sizeof(a->view->clock_id));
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

static bool is_lifted(const struct agent *a, const struct fact *f)
{
	const struct model_lease *l = &f->u->filter.lease;
	char buf[MODEL_KEY_MAX];
	const char *key = l->slot ? model_filter_key(&f->u->filter, buf) : f->blob->id.key;
	const struct fact *s =
		l->is_lifted ? f : agent_fact_get(a, NULL, MODEL_KIND_SHARED_LEASE, key);

	return s && s->u->filter.lease.is_lifted && s->u->filter.lease.id == l->id;
}

/* The other record that f may lift, or NULL. */
static struct fact *find_target(const struct agent *a, const struct fact *f)
{
	const struct model_lease *l = &f->u->filter.lease;
	uint8_t kind = l->slot ? MODEL_KIND_SHARED_LEASE : MODEL_KIND_LEASE;
	char key[MODEL_KEY_MAX];
	struct fact *target =
		agent_fact_get(a, &l->node, kind, model_filter_record_key(&f->u->filter, key));

	return target == f ? NULL : target;
}

static void judge(struct agent *a, struct fact *f)
{
	const struct model_lease *l = &f->u->filter.lease;
	struct fact *clock = find_clock(a, l->clock_id);
	bool is_void = is_lifted(a, f) || !may_lease(a, &l->node);
	uint64_t now_ms = agent_now_ms(a), left_ms = is_void ? 0 : agent_lease_left_ms(a, l);
	uint64_t lag_ms = MIN(LAG_MIN_MS + left_ms / LAG_STEPS, LAG_MAX_MS);

	f->due_ms = now_ms + (left_ms ? MIN(left_ms, lag_ms) : LAG_MAX_MS);
	if (f->is_expired != !left_ms) {
		f->is_expired = !left_ms;
		f->heard_ms = now_ms;
		agent_filters_changed(a);
	}
	if (!clock || is_void)
		return;
	clock->heard_ms = now_ms;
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

void agent_lease_changed(struct agent *a, struct fact *f)
{
	struct fact *target = find_target(a, f);

	judge(a, f);
	if (target)
		judge(a, target);
}

/* A clock's record is always somewhat out of date, so the latest time is the most exact. */
void agent_clock_changed(struct agent *a, struct fact *clock)
{
	uint64_t told_ms = clock->u->clock.time_ms, own_ms = time_of(a, clock);
	bool is_new = !clock->heard_ms;

	clock->heard_ms = agent_now_ms(a);
	if (is_new || told_ms > own_ms)
		clock->zero_ms = clock->heard_ms - told_ms;
	if (!is_new && told_ms < own_ms + LAG_MIN_MS && own_ms < told_ms + LAG_MIN_MS)
		return;
	for (struct fact *f = a->view->facts; f; f = f->hh.next)
		if (is_lease(f))
			judge(a, f);
}

/* Would the deletion of this record bring a lease back? */
static bool is_lifting(const struct agent *a, const struct fact *f)
{
	const struct fact *target =
		is_lease(f) && f->u->filter.lease.is_lifted ? find_target(a, f) : NULL;

	return target && target->u->filter.lease.id == f->u->filter.lease.id;
}

/* Only the node that made a record knows that it is no longer needed, so others delete it only after that node's removal. */
static bool is_garbage(const struct agent *a, const struct fact *f)
{
	uint8_t kind = f->blob->id.kind;
	const struct node_id *node =
		kind == MODEL_KIND_CLOCK ? &f->u->clock.node : &f->u->filter.lease.node;

	if (kind == MODEL_KIND_CLOCK ? f == find_clock(a, a->view->clock_id) : !f->is_expired)
		return false;
	if (gossip_core_is_recalling(a->core))
		return false;
	if (kind == MODEL_KIND_LEASE)
		return !node_id_cmp(node, &a->self);
	return agent_now_ms(a) > f->heard_ms + KEEP_MS &&
	       (!node_id_cmp(node, &a->self) || agent_is_removed(a, node));
}

/* Errors are ignored. A later tick repeats a deletion, and a node that is not in service_writers only counts for itself. */
void agent_leases_tick(struct agent *a)
{
	uint64_t now_ms = agent_now_ms(a);
	struct gossip_shared shared;

	for (struct fact *f = a->view->facts; f; f = f->hh.next)
		if (is_lease(f) && now_ms >= f->due_ms)
			judge(a, f);
	gossip_core_shared(a->core, &shared);
	for (struct fact *f = a->view->facts; f; f = f->hh.next) {
		const struct record_id *id = &f->blob->id;
		bool is_clock = id->kind == MODEL_KIND_CLOCK;

		if ((is_clock || is_lease(f)) && is_garbage(a, f)) {
			if (id->kind == MODEL_KIND_LEASE)
				(void)agent_del(a, id->kind, id->key, false);
			else if (shared.tombstones < TOMBSTONES_MAX && !is_lifting(a, f))
				shared.tombstones += !agent_del(a, id->kind, id->key, false);
		} else if (is_clock &&
			   (f->is_behind || time_of(a, f) > f->u->clock.time_ms + LAG_IDLE_MS)) {
			f->is_behind = false;
			(void)put_clock(a, id->key,
					(struct model_clock){f->u->clock.node, time_of(a, f)});
		}
	}
	agent_pump(a);
}
