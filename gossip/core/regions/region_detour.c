/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A delegate that gets no answer from a region polls third regions for it. They reply only if that region answers them directly,
 * so a dead region cannot stay alive by hearsay. */
#include <sys/param.h>

#include "gossip/core/connectivity/reach.h"
#include "gossip/core/dissemination/dissem.h"
#include "gossip/core/regions/region.h"

/* Twice this is less than the silence that makes a region dead, so a detour does not delay that verdict. */
#define FRESH_MS 1500
#define ASK_MS 200
#define ASK_ALL_MS 600 /* without a reply for so long, every third region is asked */
#define ASK_DEAD_MS 5000
#define CUT_MS 4000
#define CUT_DETOURS 3	  /* so many brief cuts in a row are one path that flaps */
#define CUT_COLD_MS 10000 /* the first tunnel may need a second handshake */

bool region_is_detoured(const struct gossip_core *c, const struct region *r)
{
	return r->vouched_ms > r->answered_ms &&
	       c->now_ms < r->vouched_ms + MAX(FRESH_MS, c->cfg.suspicion_min_ms);
}

static void begin(struct gossip_core *c, struct wire_out *o, const struct wire_region *x,
		  unsigned int flags)
{
	region_open_message(c, o, WIRE_REGION);
	wire_put_flags(o, flags);
	wire_list_begin(o, WIRE_K_REGIONS);
	(void)wire_add_region(o, x); /* an empty datagram has room */
	wire_list_end(o);
}

void region_ask_around(struct gossip_core *c, struct region *r)
{
	const struct regions *rs = c->regions;
	uint64_t silent_ms = c->now_ms - MAX(r->answered_ms ?: r->since_ms, rs->begun_ms);
	struct gossip_addr to[GOSSIP_REGIONS_MAX];
	struct wire_region x = {0};
	struct wire_out o;
	size_t n = 0;

	if (silent_ms < FRESH_MS ||
	    c->now_ms < r->detour_ask_ms + (r->is_dead ? ASK_DEAD_MS : ASK_MS))
		return;
	r->detour_ask_ms = c->now_ms;
	if (region_is_detoured(c, r) &&
	    silent_ms > (r->answered_ms > rs->begun_ms ? CUT_MS : CUT_COLD_MS))
		r->cut_until_ms = c->now_ms + REACH_CUT_HOLD_MS;
	for (size_t i = 1; i < rs->count; i++) {
		const struct region_slot *s = region_pick(c, rs->r[i], (size_t)rs->rank);

		if (s && rs->r[i] != r &&
		    (c->now_ms >= r->vouched_ms + ASK_ALL_MS || member_is_at(s->m, &r->bridge)))
			to[n++] = s->m->card.addr;
	}
	memcpy(x.name, r->name, sizeof(x.name));
	begin(c, &o, &x, WIRE_F_DETOUR);
	if (n > 0)
		region_send(c, &o, to, n);
}

void region_on_detour(struct gossip_core *c, const struct region_slot *from,
		      const struct wire_msg *msg)
{
	struct wire_list l = msg->regions;
	struct wire_region x;
	struct wire_out o;
	struct region *r;

	if (!from || !wire_next_region(&l, &x) || !(r = region_find(c, x.name)))
		return;
	if ((msg->flags & WIRE_F_REPLY) && r->detour_ask_ms > r->answered_ms) {
		if (c->now_ms >= r->vouched_ms + REACH_CUT_HOLD_MS)
			r->detours = 0;
		if (r->vouched_ms <= r->answered_ms && ++r->detours >= CUT_DETOURS)
			r->cut_until_ms = c->now_ms + REACH_CUT_HOLD_MS;
		r->vouched_ms = c->now_ms;
		r->bridge = from->m->card.addr;
		r->bridge_counts = x.speaker;
		region_on_entry(c, &x, &from->m->id, &r->bridge);
	}
	if ((msg->flags & WIRE_F_REPLY) || c->now_ms >= r->answered_ms + FRESH_MS ||
	    !region_counting(r))
		return;
	c->dissem->relay_until_ms = c->now_ms + DISSEM_RELAY_MS;
	x = region_describe(c, r);
	begin(c, &o, &x, WIRE_F_DETOUR | WIRE_F_REPLY);
	region_put_word(&o, region_counting(r));
	region_send(c, &o, &from->m->card.addr, 1);
}

/* A node that has just started may lack the state of its own region. It then believes the other side. */
static bool says_cut(const struct gossip_core *c, const struct region *r, const struct region *from)
{
	const struct region_slot *s = region_counting(r);
	const struct rblob *state = s ? s->state : NULL;
	struct member *low[REGION_SPEAKERS];
	struct region_word w;

	if (r == c->regions->r[0] && region_lowest(c, low)) {
		const struct rec *own = region_word_of(c, &low[0]->id, REGION_KEY_STATE);

		if (!own)
			return true;
		state = own->blob;
	}
	if (r->is_dead || !state || region_word_decode(rblob_value(state), state->value_len, &w))
		return false;
	for (size_t i = 0; i < w.cut_count; i++)
		if (ntohl(w.cut_be[i]) == from->hash)
			return true;
	return false;
}

/* Both sides must say so, because one delegate's own tunnels may be at fault. */
uint64_t region_cuts(const struct gossip_core *c, const struct region *r)
{
	uint64_t mask = 0;

	for (size_t i = 0; i < c->regions->count; i++) {
		const struct region *other = c->regions->r[i];

		if (other != r && says_cut(c, r, other) && says_cut(c, other, r))
			mask |= UINT64_C(1) << i;
	}
	return mask;
}
