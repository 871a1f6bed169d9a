/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/membership/protocol_version.h - versions of the protocol: which ones a node speaks, and which one its messages are in.
 *
 * Range     each node's card says the lowest and the highest version that it speaks. A build speaks its own and, from 2 on, the one before, so
 *           that a mesh is upgraded node by node
 * Spoken    the lowest of the highest that live members speak: everyone can read what anyone writes. It rises by itself when
 *           the last old node is gone, and falls for one that comes back. An answer has the version of its question, and who knocks where
 *           it is not known tries one version or another. Between regions: the lowest of the highest of our own members and
 *           of the others' speakers that we hear
 * Refused   a node that shares no version with all who live does not become a member, wherever it knocks: half of the mesh would
 *           hear it and half would not. Messages in versions that we don't read are dropped; both are named
 *           (gossip_core_mismatches())
 * Restarted a member may come back with other versions. What it says in a version that not all speak, or that its old card
 *           does not name, counts when its new card was taken
 * New things  ask version_spoken() before a message carries what older readers would misunderstand; what they may skip needs
 *           no version (unknown keys, kinds and fields are kept or skipped)
 * Memory    counts in the core; nothing is allocated
 */
#ifndef GOSSIP_CORE_PROTOCOL_VERSION_H
#define GOSSIP_CORE_PROTOCOL_VERSION_H

#include "gossip/core/membership/member.h"

/* What this build speaks: 1 <= lo <= hi <= WIRE_VERSION_MAX. */
extern const struct version_range version_built;

static inline uint8_t version_spoken(const struct gossip_core *c)
{
	return c->members->version.spoken;
}

/* Begin a message: an answer in the version of what is answered, all else in the one that is spoken. */
void version_begin(const struct gossip_core *c, struct wire_out *o, uint8_t *buf, size_t cap,
		   enum wire_type type);

/* A member from the disk has no versions, so it may be unable to read the spoken one. Anti-entropy then cannot bring its card, and
 * a challenge must ask for it. */
bool version_needs_card(const struct gossip_core *c, const struct member *m);

/* Begin a probe in c->dgram. If the receiver is dead or its versions are unknown, the probe has the version of the message that is
 * being handled. Without such a message, consecutive values of `turn` try each version of this node. */
void version_knock(struct gossip_core *c, struct wire_out *o, const struct member *m,
		   uint64_t turn);

/* `m` counts, or counts no more: around every change of its card and its state. */
void version_count(struct gossip_core *c, const struct member *m);
void version_discount(struct gossip_core *c, const struct member *m);

/* Could all who live speak with the owner of this card? m: as whom it is known, or NULL. */
bool version_allows(const struct gossip_core *c, const struct member *m,
		    const struct wire_card *card);
/* They could not: its owner is named. The older card that we have of it is void, and holds nobody else out. */
void version_refuse_card(struct gossip_core *c, struct member *m, const struct node_id *id,
			 const struct wire_card *card);

/* Is the card that we have of it from the life with this nonce? m may be NULL. */
bool version_is_known(const struct member *m, uint64_t boot_nonce);
/* Does a message of it, in this version, count as a member's? With its card of this life it does; without, if all who live speak
 * the version: then they share it with the sender, whatever else that speaks. */
bool version_is_heard(const struct gossip_core *c, const struct member *m, uint64_t boot_nonce,
		      unsigned int version);
/* A message can't be read, or does not count: its sender is named. */
void version_unread(struct gossip_core *c, const struct gossip_sender *sender,
		    const struct gossip_addr *from, unsigned int version);

#endif
