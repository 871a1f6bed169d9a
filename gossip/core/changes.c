/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What one layer has changed goes to the layers that depend on it. */
#include "gossip/core/core.h"

static void on_return(struct gossip_core *c, struct member *m)
{
	reach_on_return(c, m);
	suspect_clear(m);
}

void core_on_member(struct gossip_core *c, const struct member_change *change)
{
	if (change->evicted) {
		probe_forget(c, change->evicted);
		table_note_member(c, &change->evicted->id);
		free(change->evicted);
	}
	if (!change->m)
		return;
	/* A node that returns without its disk asks for its records at once, so they must not wait for the next tenure. */
	if (change->result == CARD_UPDATED && change->m->state == GOSSIP_ALIVE &&
	    change->m->tenure == GOSSIP_DORMANT)
		(void)member_set_tenure(c, change->m, GOSSIP_EPHEMERAL);
	table_note_member(c, &change->m->id);
	if (change->has_returned)
		on_return(c, change->m);
	else if (change->result == CARD_UPDATED)
		suspect_clear(change->m);
	/* Last, because the event says whether the member is removed. */
	if (change->result == CARD_NEW)
		member_announce(c, change->m);
}

void core_on_heard(struct gossip_core *c, struct member *m)
{
	if (member_heard(c, m))
		on_return(c, m);
}

enum card_result core_offer_card(struct gossip_core *c, const struct wire_card *card,
				 const struct wire_list *votes)
{
	struct member_change change = member_offer_card(c, card, votes);

	if (change.result == CARD_OWN)
		twin_on_own_card(c, card);
	else if (change.result == CARD_FOREIGN)
		region_offer_card(c, card);
	else
		core_on_member(c, &change);
	return change.result;
}

void core_on_record(struct gossip_core *c, const struct record *r, enum table_source source,
		    bool is_foreign)
{
	struct rec *e;

	if (c->regions)
		region_note_record(c, r);
	if (record_scope_of(r->kind) != RECORD_SHARED)
		return;
	e = table_find(c, &r->writer, r->kind, r->key, r->key_len);
	/* First, because a node passes nothing on once its own removal has taken effect. */
	if (c->regions && source != TABLE_LOADED &&
	    (!is_foreign || c->now_ms < c->dissem->relay_until_ms))
		region_pass_on(c, RBLOB_RECORD(e->blob));
	shared_note(c, e, source);
}

int core_offer_record(struct gossip_core *c, const struct record *r, enum table_source source)
{
	int rc = table_offer(c, r, source, 0);

	if (rc > 0)
		core_on_record(c, r, source, false);
	return rc;
}
