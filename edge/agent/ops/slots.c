/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Chooses the slots of new leases, and sweeps those of ended ones (gossip/base/sweep.h). */
#include <stdlib.h>
#include <sys/param.h>

#include "edge/agent/ops/ops.h"

#define SWEEP_MS 30000	   /* also the time that a node has to learn its slots after a start */
#define RUN_SHIFT 20	   /* a run's slots begin at its generation, shifted by so many bits */
#define RANGE_SLOTS_MIN 16 /* fewer ended slots are not worth one of a sweep's ranges */

struct slot {
	struct node_id node;
	uint64_t number;
	bool is_used;
};

static uint64_t last_void(const struct sweep *s)
{
	return s->count ? s->range[s->count - 1].last : 0;
}

/* Takes the lowest ended slot. A node that has just started may hold outdated records, so it takes none of an earlier run. */
uint64_t agent_slot_choose(struct agent *a, uint64_t above)
{
	const struct sweep *s = agent_sweep_of(a, &a->self);
	bool knows_all = agent_is_synced(a) && !gossip_core_is_recalling(a->core);
	uint64_t base, last, lowest = UINT64_MAX;
	struct gossip_member self = {0};

	(void)gossip_core_member_get(a->core, &a->self, &self); /* it is always a member */
	base = self.generation << RUN_SHIFT;
	last = MAX(MAX(base, above), last_void(s));
	for (const struct fact *f = a->view->facts; f; f = f->hh.next) {
		uint64_t slot;

		if (f->blob->id.kind != MODEL_KIND_LEASE ||
		    node_id_cmp(&f->u->filter.lease.node, &a->self))
			continue;
		slot = f->u->filter.lease.slot;
		last = MAX(last, slot);
		if (f->is_expired && slot < lowest && slot > above && (knows_all || slot > base) &&
		    !sweep_overlaps(s, slot, slot))
			lowest = slot;
	}
	return MIN(lowest, last + 1);
}

/* A node of an older release would keep swept slots, and its records would never agree with those of the others. */
static bool all_know_sweeps(const struct agent *a)
{
	for (size_t i = 0; a->regions && i < a->regions->count; i++) {
		const struct agent_region *r = a->regions->r[i];

		if (r->summary && !r->summary->knows_sweeps && !r->is_gone)
			return false;
	}
	return agent_members_know_sweeps(a);
}

/* Voids the gaps between the used slots. No used slot is void, so each old range lies within one gap and stays void. */
static struct sweep extend(const struct sweep *old, const struct slot *slot, size_t count)
{
	size_t room = SWEEP_RANGES_MAX - old->count, ended = 0;
	struct sweep s = {0};
	uint64_t first = 0;

	for (size_t i = 0; i <= count && s.count < SWEEP_RANGES_MAX; i++) {
		uint64_t end =
			i < count ? slot[i].number : MAX(slot[i - 1].number, last_void(old)) + 1;

		if (i < count && !slot[i].is_used) {
			ended++;
			continue;
		}
		if (first < end && sweep_overlaps(old, first, end - 1)) {
			s.range[s.count++] = (struct sweep_range){first, end - 1};
		} else if (room && ended >= (first ? RANGE_SLOTS_MIN : 1)) {
			s.range[s.count++] = (struct sweep_range){first, end - 1};
			room--;
		}
		first = end + 1;
		ended = 0;
	}
	return s;
}

/* Gossip does not write an unchanged value. After an error, the next sweep tries again. */
static void sweep_node(struct agent *a, const struct slot *slot, size_t count, bool is_paused)
{
	const struct sweep *old = agent_sweep_of(a, &slot->node);
	bool will_reuse = is_paused && !node_id_cmp(&slot->node, &a->self);
	struct sweep s = will_reuse ? *old : extend(old, slot, count);
	uint8_t buf[RECORD_VALUE_MAX];
	char key[MODEL_KEY_MAX];

	s.node = slot->node;
	s.is_paused = is_paused;
	if (s.count)
		(void)agent_put(a, RECORD_KIND_SWEEP, sweep_key(&s.node, key), buf,
				sweep_encode(&s, buf, sizeof(buf)), true);
}

static int cmp_slot(const void *x, const void *y)
{
	const struct slot *a = x, *b = y;
	int c = node_id_cmp(&a->node, &b->node);

	return c ? c : (a->number > b->number) - (a->number < b->number);
}

/* Only its node knows that a slot is not being reused, so others sweep it only after that node's removal. */
static void sweep_all(struct agent *a, bool includes_own)
{
	struct slot *slot = calloc(HASH_COUNT(a->view->facts) + 1, sizeof(*slot));
	bool is_paused = !all_know_sweeps(a);
	size_t count = 0;

	if (!slot)
		return;
	for (const struct fact *f = a->view->facts; f; f = f->hh.next)
		if (f->blob->id.kind == MODEL_KIND_LEASE)
			slot[count++] = (struct slot){f->u->filter.lease.node,
						      f->u->filter.lease.slot, !f->is_expired};
		else if (f->blob->id.kind == RECORD_KIND_SWEEP) /* it may have to be paused */
			slot[count++] =
				(struct slot){f->u->sweep.node, last_void(&f->u->sweep), false};
	qsort(slot, count, sizeof(*slot), cmp_slot);
	for (size_t i = 0, end = 0; i < count; i = end) {
		while (end < count && !node_id_cmp(&slot[end].node, &slot[i].node))
			end++;
		if (node_id_cmp(&slot[i].node, &a->self) ? agent_is_removed(a, &slot[i].node)
							 : includes_own)
			sweep_node(a, slot + i, end - i, is_paused);
	}
	free(slot);
	agent_pump(a);
}

void agent_slots_tick(struct agent *a)
{
	/* Before the first tick, a removal comes from the store and may be outdated. */
	bool has_removed_node = a->ops->has_removed_node;

	a->ops->has_removed_node = false;
	if (a->ops->sweep_ms && !gossip_core_is_recalling(a->core)) {
		bool is_due = agent_now_ms(a) >= a->ops->sweep_ms;

		if (is_due || has_removed_node)
			sweep_all(a, is_due);
		if (!is_due)
			return;
	}
	a->ops->sweep_ms = agent_now_ms(a) + SWEEP_MS;
}
