/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Receipts: a node learns that every member of another region holds its shared records, so that tombstones can go.
 *
 *   A -> B   root of A's shared records, and a mark: A's count of arrivals and its highest counter
 *   B        has the same root: keeps the mark beside its own count of arrivals
 *   B        waits until every member of its region is confirmed up to that count (record_shared.c)
 *   B -> A   returns the mark as a receipt
 *
 * A needs the receipt of every node that it knows of B's region, because one node alone may be cut off and know no members.
 * Both sides must know the same regions. A receipt counts only until the next message, so B withdraws it when a member
 * joins or restarts. Nothing is sent while there are too few tombstones to collect. A node of a release without receipts
 * skips the field and sends none: its region then holds collection up.
 */
#include <string.h>

#include "gossip/core/regions/region.h"

#define FLOOR_STUCK_MS 30000 /* a floor that has not risen for so long is held up */

void gossip_core_set_region_gone(struct gossip_core *c, const char *name, bool is_gone)
{
	struct region *r = region_find(c, name);

	core_told(c, &(struct gossip_input){
			     .kind = GOSSIP_IN_SET_REGION_GONE, .number = is_gone, .key = name});
	if (r)
		r->is_gone = is_gone;
}

static bool is_contact(const struct gossip_core *c, const struct region_slot *s)
{
	return s->m && !table_is_removed(c, &s->m->id);
}

static bool has_contact(const struct gossip_core *c, const struct region *r)
{
	for (size_t k = 0; k < REGION_SLOTS; k++)
		if (is_contact(c, &r->slot[k]))
			return true;
	return false;
}

/* A region counts until it is silent and all its nodes are removed. */
static bool counts(const struct gossip_core *c, const struct region *r)
{
	return !r->is_dead || (r->value ? !r->is_gone : has_contact(c, r));
}

static uint64_t hash_regions(const struct gossip_core *c)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < c->regions->count; i++) {
		const struct region *r = c->regions->r[i];
		uint64_t h = 0;

		core_fnv(&h, r->name, sizeof(r->name));
		sum += counts(c, r) ? h : 0;
	}
	return sum;
}

/* ---- giving receipts */

void region_put_receipt(struct gossip_core *c, struct wire_out *o, struct region_slot *s)
{
	struct wire_receipt w = {
		.mark = {c->cfg.boot_nonce, c->records->arrivals, c->records->shared_top}};
	struct shared_held held;

	if (!s || c->records->shared_tombstones <= CORE_TOMBSTONES_MAX ||
	    c->records->own->is_removed || c->records->recall.is_on || c->records->is_unsaved)
		return;
	w.regions = hash_regions(c);
	(void)shared_held_by_members(c, &held); /* a region may have one node */
	if (s->pending.arrival && s->pending.arrival <= held.arrival) {
		s->confirmed = s->pending;
		s->pending.arrival = 0;
	}
	if (s->confirmed.arrival <= held.arrival)
		w.receipt = s->confirmed.mark;
	if (w.receipt.top > held.top)
		w.receipt.top = held.top;
	wire_put_receipt(o, &w);
}

void region_on_receipt(struct gossip_core *c, struct region_slot *s, const struct wire_msg *msg)
{
	const struct wire_receipt *w = &msg->receipt;
	uint8_t root[16];

	s->held = (struct shared_held){0};
	if (!msg->has_receipt || w->regions != hash_regions(c))
		return;
	if (w->receipt.boot_nonce == c->cfg.boot_nonce &&
	    w->receipt.arrival <= c->records->arrivals)
		s->held = (struct shared_held){w->receipt.arrival, w->receipt.top};
	region_shared_root(c, root);
	/* The older mark stays: under constant writes the members would never catch up with the newest. */
	if (!s->pending.arrival && memcmp(root, msg->root, sizeof(root)) == 0)
		s->pending = (struct region_mark){w->mark, c->records->arrivals};
}

/* ---- using them */

static struct shared_held held_by_region(const struct gossip_core *c, const struct region *r)
{
	struct shared_held held = {UINT64_MAX, UINT64_MAX}, nothing = {0};

	for (size_t k = 0; k < REGION_SLOTS; k++) {
		const struct region_slot *s = &r->slot[k];

		if (is_contact(c, s))
			shared_held_lower(&held, region_is_heard(c, s) ? &s->held : &nothing);
	}
	return has_contact(c, r) ? held : nothing;
}

const struct region *region_held_by_others(const struct gossip_core *c,
					   struct shared_held *ret_held)
{
	const struct region *last = NULL;

	*ret_held = (struct shared_held){UINT64_MAX, UINT64_MAX};
	for (size_t i = 1; i < gossip_core_region_count(c); i++) {
		const struct region *r = c->regions->r[i];
		struct shared_held held;

		if (!counts(c, r))
			continue;
		held = held_by_region(c, r);
		if (held.arrival < ret_held->arrival || r->is_dead)
			last = r;
		shared_held_lower(ret_held, &held);
	}
	return last;
}

/* The region with the lowest name writes the floor. */
static bool is_collector(const struct gossip_core *c)
{
	for (size_t i = 1; i < gossip_core_region_count(c); i++)
		if (counts(c, c->regions->r[i]) &&
		    strcmp(c->regions->r[i]->name, c->cfg.region) < 0)
			return false;
	return true;
}

struct shared_elsewhere region_elsewhere(const struct gossip_core *c)
{
	struct shared_elsewhere x = {.has_regions = gossip_core_region_count(c) > 1,
				     .is_collector = is_collector(c)};

	(void)region_held_by_others(c, &x.held);
	return x;
}

/* Only speakers get receipts. The other nodes know no more than which regions are dead. */
bool region_holds_up(const struct gossip_core *c, const struct region *r, uint64_t arrival)
{
	if (r->is_dead)
		return true;
	return c->regions->rank >= 0 && arrival < c->records->arrivals &&
	       (!c->records->floor_rose_ms ||
		c->now_ms >= c->records->floor_rose_ms + FLOOR_STUCK_MS);
}
