/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A message arrives: who sent it, and which layer takes each of its parts. */
#include <errno.h>

#include "gossip/core/core.h"
#include "gossip/core/membership/mismatch.h"

static void take_cards(struct gossip_core *c, const struct wire_msg *msg,
		       const struct node_id *only)
{
	struct wire_list l = msg->cards;
	struct wire_card card;
	struct node_id id;

	while (wire_next_card(&l, &card)) {
		if (only) {
			c->cfg.signer.id_of(c->cfg.signer.arg, card.pub, &id);
			if (node_id_cmp(&id, only) != 0)
				continue;
		}
		(void)core_offer_card(c, &card, &msg->votes);
	}
}

static void take_news(struct gossip_core *c, struct member *from, const struct wire_msg *msg)
{
	struct wire_list votes = msg->votes, records = msg->records;
	struct wire_vote v;
	struct record r;
	bool is_removed;

	/* Its records are of other regions. */
	if (c->regions && (msg->type == WIRE_REGION || msg->type == WIRE_SUMMARY))
		records.count = 0;
	take_cards(c, msg, NULL);
	while (wire_next_vote(&votes, &v))
		suspect_on_vote(c, from, &v);
	if (c->regions && msg->has_digest && msg->has_regions && !from->has_other_mode)
		region_on_digest(c, from, msg->regions_digest);
	sync_on_digest(c, from, msg);
	is_removed = records.count > 0 && table_is_removed(c, &from->id);
	while (wire_next_record(&records, &r)) {
		/* It may have been away for so long that it holds what was deleted and forgotten since. */
		if (is_removed && record_scope_of(r.kind) == RECORD_SHARED) {
			c->n.refused_records++;
			continue;
		}
		c->cfg.signer.id_of(c->cfg.signer.arg, r.pub, &r.writer);
		/* What is refused is counted there. */
		(void)core_offer_record(c, &r,
					msg->type == WIRE_DELTA ? TABLE_SYNCED : TABLE_HEARD);
	}
}

/* A sender we don't know can only start a challenge; it becomes a member by answering ours. */
static struct member *take_stranger(struct gossip_core *c, enum gossip_via via,
				    const struct gossip_sender *sender,
				    const struct gossip_addr *addr, const struct wire_msg *msg)
{
	struct member *m;

	if (msg->type == WIRE_ACK && msg->has_cookie && suspect_is_awaited(c, msg->cookie)) {
		take_cards(c, msg, &sender->id);
		m = member_get(c, &sender->id);
		if (m)
			member_spread(c, m, NEWS_ALL);
		return m;
	}
	if (via == GOSSIP_STREAM)
		return NULL;
	if (msg->type == WIRE_PROBE && msg->has_cookie)
		suspect_on_probe(c, NULL, addr, msg);
	else
		suspect_challenge(c, addr);
	return NULL;
}

static void dispatch(struct gossip_core *c, struct member *from, const struct gossip_addr *addr,
		     const struct wire_msg *msg)
{
	enum probe_role role;

	if (msg->type < WIRE_PROBE || msg->type > WIRE_SUMMARY)
		return; /* a later version's: its news was taken */
	switch ((enum wire_type)msg->type) {
	case WIRE_PROBE:
		if (msg->flags & WIRE_F_STRANGER)
			from->told = 0;
		if (msg->has_cookie)
			suspect_on_probe(c, from, addr, msg);
		break;
	case WIRE_ACK:
		role = suspect_on_ack(c, from, msg);
		/* Who answers our challenge has just come; whom we join first knows the others. */
		if (role == PROBE_CHALLENGE || (role == PROBE_JOIN && !c->members->is_joined))
			sync_start(c, from);
		if (role == PROBE_JOIN)
			c->members->is_joined = true;
		/* The challenge has the version of this ack, so the member can read it. Its own ack causes no further one. */
		if (role != PROBE_FREE && role != PROBE_CHALLENGE && role != PROBE_JOIN &&
		    version_needs_card(c, from))
			suspect_challenge(c, addr);
		break;
	case WIRE_ASK:
		suspect_on_ask(c, from, msg);
		break;
	case WIRE_NEWS:
		break;
	case WIRE_SYNC:
		sync_on_sync(c, from, msg);
		break;
	case WIRE_DELTA:
		if (sync_on_delta(c, from, msg))
			sync_on_counted(c, from);
		break;
	case WIRE_KEYS:
		shared_on_keys(c, from, msg);
		break;
	case WIRE_REGION:
	case WIRE_SUMMARY:
		if (c->regions)
			region_on_message(c, from, addr, msg);
		break;
	}
}

static bool is_for_stream(unsigned int type)
{
	return (type >= WIRE_SYNC && type <= WIRE_KEYS) || type == WIRE_SUMMARY;
}

/* A member may have been restarted with versions that fit no more. */
static bool is_heard(struct gossip_core *c, const struct member *m, enum gossip_via via,
		     const struct gossip_sender *sender, const struct gossip_addr *from,
		     const struct wire_msg *msg)
{
	if (version_is_heard(c, m, sender->boot_nonce, msg->version))
		return true;
	take_cards(c, msg, &sender->id);
	if (version_is_heard(c, m, sender->boot_nonce, msg->version))
		return true;
	version_unread(c, sender, from, msg->version);
	/* Its card will tell. What may be an answer to this question is none to ask again. */
	if (via == GOSSIP_DGRAM && msg->type != WIRE_ACK && !(msg->flags & WIRE_F_STRANGER))
		suspect_challenge(c, from);
	return false;
}

static int recv_message(struct gossip_core *c, enum gossip_via via,
			const struct gossip_sender *sender, const struct gossip_addr *from,
			const uint8_t *buf, size_t len)
{
	struct wire_msg msg;
	struct member *m;
	int err;

	if (c->has_left)
		return 0;
	if (via == GOSSIP_PING && from) {
		suspect_on_life(c, from);
		return 0;
	}
	if (!sender || !from)
		return -EINVAL;
	if (node_id_cmp(&sender->id, &c->self->id) == 0)
		return twin_on_self(c, via, sender, from, buf, len);
	if (c->is_yielded)
		return 0;
	err = wire_decode_as(buf, len, c->cfg.version, &msg);
	if (err == -EPROTONOSUPPORT &&
	    !version_is_known(member_get(c, &sender->id), sender->boot_nonce))
		version_unread(c, sender, from, msg.version);
	if (!err && (via == GOSSIP_STREAM) != is_for_stream(msg.type))
		err = -EBADMSG;
	if (err) {
		c->n.bad_dgrams++;
		return err;
	}
	c->members->version.asked = (uint8_t)msg.version;
	m = member_get(c, &sender->id);
	mismatch_note_mode(c, m, sender, from, &msg);
	if (!m && c->regions && receive_foreign(c, via, sender, from, &msg)) {
		c->n.bytes_in += len;
		return 0;
	}
	if (!m)
		m = take_stranger(c, via, sender, from, &msg);
	if (!m)
		return 0;
	if (!twin_admit(c, m, via, sender, from, &msg))
		return -EEXIST;
	c->n.bytes_in += len;
	if (via == GOSSIP_STREAM)
		c->n.streams_in++;
	else
		c->n.dgrams_in++;
	if (!is_heard(c, m, via, sender, from, &msg))
		return 0;
	core_on_heard(c, m);
	if (msg.type == WIRE_ACK && !twin_is_taken(c, &msg)) {
		(void)suspect_on_ack(c, m, &msg);
		return 0;
	}
	c->members->speaker = m;
	take_news(c, m, &msg);
	dispatch(c, m, from, &msg);
	c->members->speaker = NULL;
	return 0;
}

int gossip_core_recv(struct gossip_core *c, uint64_t now_ms, enum gossip_via via,
		     const struct gossip_sender *sender, const struct gossip_addr *from,
		     const uint8_t *buf, size_t len)
{
	int err;

	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_RECV,
					    .now_ms = now_ms,
					    .number = via,
					    .what = sender,
					    .addr = from,
					    .buf = buf,
					    .len = len});
	c->now_ms = now_ms;
	err = recv_message(c, via, sender, from, buf, len);
	c->members->version.asked = c->members->version.foreign = 0;
	return err;
}
