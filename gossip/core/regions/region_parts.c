/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Nodes of one region that do not reach each other send different summaries, whose versions do not say which is right. Other
 * regions derive their tunnels from the summary, so one that lacks the region's main part would cut that part off for good. */
#include <sys/param.h>

#include "gossip/core/regions/region.h"

static bool read_state(const struct region_slot *s, struct region_word *ret_word)
{
	return s && s->state &&
	       !region_word_decode(rblob_value(s->state), s->state->value_len, ret_word);
}

bool region_has_rival(const struct gossip_core *c, const struct region *r, const struct node_id *id)
{
	struct region_word w;

	for (const struct region_slot *s = r->slot; s < r->slot + REGION_SLOTS; s++)
		if (region_is_heard(c, s) && read_state(s, &w) && !region_word_has_delegate(&w, id))
			return true;
	return false;
}

/* A node that does not poll, or has only just begun to, relies on the views of its region. */
static bool is_present(const struct gossip_core *c, const struct region *r,
		       const struct region_slot *s)
{
	bool is_polling =
		c->regions->rank >= 0 && c->now_ms >= c->regions->begun_ms + REGION_COLD_MS;

	if (!s->m || table_is_removed(c, &s->m->id))
		return false;
	return region_is_heard(c, s) || (!is_polling && !r->is_dead && s == region_counting(r));
}

/* An older release does not count its writers. */
static uint64_t writers_of(const struct region_word *w)
{
	return w->writers ?: w->live;
}

/* A new node regards the members that it was told of as alive, before it has reached them. */
static uint64_t part_size(const struct region_word *w)
{
	return MIN(w->live, writers_of(w));
}

/* Of two equal parts that lack each other's records, the one that already speaks for the region stays. */
static bool yields_to(const struct region_word *w, const struct region_word *rival,
		      bool is_rival_speaker)
{
	if (part_size(w) != part_size(rival))
		return part_size(w) < part_size(rival) && w->writers < writers_of(rival);
	return is_rival_speaker && MAX(w->writers, writers_of(rival)) < 2 * part_size(w);
}

bool region_is_stranded(const struct gossip_core *c, const struct region *r,
			const struct node_id *id)
{
	struct region_word w = {0}, rival; /* a node without a state yields to every delegate */
	struct region *unused;
	const struct region_slot *own = region_slot_of(c, id, &unused);

	if (read_state(own, &w) && !w.writers)
		return false;
	for (const struct region_slot *s = r->slot; s < r->slot + REGION_SLOTS; s++)
		if (s != own && is_present(c, r, s) && read_state(s, &rival) &&
		    !region_word_has_delegate(&rival, id) &&
		    yields_to(&w, &rival, s == region_counting(r)))
			return true;
	return false;
}

bool region_takes_summary_from(const struct gossip_core *c, const struct region *r,
			       const struct node_id *id)
{
	const struct region_slot *speaker = region_counting(r);
	struct region_word w;

	if (read_state(speaker, &w) && is_present(c, r, speaker) && w.live > w.down_count &&
	    region_word_calls_down(&w, id))
		return false;
	return !region_is_stranded(c, r, id);
}
