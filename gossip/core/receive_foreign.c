/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Messages from other regions. Only meshes with region summaries come here. */
#include "gossip/core/core.h"

static void take_records(struct gossip_core *c, const struct node_id *from,
			 const struct wire_msg *msg)
{
	enum table_source source = msg->type == WIRE_DELTA ? TABLE_SYNCED : TABLE_HEARD;
	bool is_removed = table_is_removed(c, from);
	struct wire_list l = msg->records;
	struct record r;

	while (wire_next_record(&l, &r)) {
		c->cfg.signer.id_of(c->cfg.signer.arg, r.pub, &r.writer);
		if (r.kind == REGION_KIND)
			(void)region_offer_state(c, &r);
		else if (is_removed || record_scope_of(r.kind) != RECORD_SHARED)
			c->n.refused_records++;
		else if (table_offer(c, &r, source, 0) > 0)
			core_on_record(c, &r, source, true);
	}
}

/* Cards of our own region lead to others of it: how else would the first of them meet? */
static void take_cards(struct gossip_core *c, const struct wire_msg *msg)
{
	struct wire_list l = msg->cards;
	struct wire_card card;

	while (wire_next_card(&l, &card)) {
		if (member_is_foreign(c, card.region)) {
			region_offer_card(c, &card);
			continue;
		}
		c->members->version.foreign = region_version(c);
		if (core_offer_card(c, &card, NULL) == CARD_NEW)
			suspect_challenge(c, &card.addr);
	}
}

bool receive_foreign(struct gossip_core *c, enum gossip_via via, const struct gossip_sender *sender,
		     const struct gossip_addr *from, const struct wire_msg *msg)
{
	struct region *r;
	enum region_sender_kind kind = region_on_stranger(c, via, sender, from, msg, &r);

	if (kind == REGION_SENDER_LOCAL || kind == REGION_SENDER_DONE)
		return kind == REGION_SENDER_DONE;
	if (kind == REGION_SENDER_CONTACT)
		take_records(c, &sender->id, msg);
	take_cards(c, msg);
	if (via == GOSSIP_STREAM)
		c->n.streams_in++;
	else
		c->n.dgrams_in++;
	region_on_foreign(c, r, &sender->id, from, msg);
	return true;
}
