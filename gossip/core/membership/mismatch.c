/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/membership/mismatch.h"

#include <string.h>

#define MISMATCH_LIFE_MS 30000 /* since it was heard last */

static size_t mismatch_of(const struct gossip_core *c, const struct node_id *id)
{
	size_t i = 0;

	while (i < c->members->mismatch_count && node_id_cmp(&c->members->mismatch[i].id, id) != 0)
		i++;
	return i;
}

static void forget(struct gossip_core *c, const struct node_id *id)
{
	size_t i = mismatch_of(c, id);

	if (i < c->members->mismatch_count && !c->members->mismatch[i].is_kept_out)
		memmove(c->members->mismatch + i, c->members->mismatch + i + 1,
			(--c->members->mismatch_count - i) * sizeof(c->members->mismatch[0]));
}

void mismatch_let_in(struct gossip_core *c, const struct node_id *id)
{
	size_t i = mismatch_of(c, id);

	if (i < c->members->mismatch_count)
		c->members->mismatch[i].is_kept_out = false;
	forget(c, id);
}

void mismatch_add(struct gossip_core *c, const struct gossip_mismatch *x)
{
	size_t i = mismatch_of(c, &x->id);
	struct gossip_mismatch said = *x;

	/* Its card says more than a message that can't be read. */
	if (!x->is_kept_out && i < c->members->mismatch_count &&
	    c->members->mismatch[i].is_kept_out &&
	    c->now_ms < c->members->mismatch[i].heard_ms + MISMATCH_LIFE_MS) {
		said = c->members->mismatch[i];
		said.heard_ms = x->heard_ms;
	}
	if (i == c->members->mismatch_count && i < GOSSIP_MISMATCHES_MAX)
		c->members->mismatch_count++;
	if (i == GOSSIP_MISMATCHES_MAX)
		i--;
	memmove(c->members->mismatch + 1, c->members->mismatch,
		i * sizeof(c->members->mismatch[0]));
	c->members->mismatch[0] = said;
}

void mismatch_note_mode(struct gossip_core *c, struct member *from,
			const struct gossip_sender *sender, const struct gossip_addr *addr,
			const struct wire_msg *msg)
{
	struct gossip_mismatch x = {.id = sender->id, .addr = *addr, .heard_ms = c->now_ms};
	bool has = msg->has_regions, is_other;

	if (msg->type == WIRE_REGION || msg->type == WIRE_SUMMARY)
		has = true;
	else if ((msg->type != WIRE_PROBE && msg->type != WIRE_ACK) || !msg->has_digest)
		return;
	is_other = has != c->cfg.has_regions;
	if (from)
		from->has_other_mode = is_other;
	if (!is_other) {
		forget(c, &sender->id);
		return;
	}
	c->n.mode_mismatches++;
	mismatch_add(c, &x);
}

size_t gossip_core_mismatches(const struct gossip_core *c,
			      struct gossip_mismatch ret[GOSSIP_MISMATCHES_MAX])
{
	size_t n = 0;

	while (n < c->members->mismatch_count &&
	       c->now_ms < c->members->mismatch[n].heard_ms + MISMATCH_LIFE_MS)
		n++;
	memcpy(ret, c->members->mismatch, n * sizeof(ret[0]));
	return n;
}
