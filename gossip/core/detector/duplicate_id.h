/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/detector/duplicate_id.h - two machines with one key (a cloned disk): the address that answers keeps the id, the other is refused.
 *
 * A new boot nonce from where the member's card says it is: it was restarted. From elsewhere, it has moved or been cloned: what it
 * says is put aside (its probes are answered, marked HELD, with the card we know) and the known address is asked. If that
 * answers, the newcomer stays out; if it keeps silent, the newcomer has moved.
 *
 * A copy that has the original's mesh address looks like a restart, and displaces the original. When the copy falls silent, the
 * original's boot nonce is accepted again. The original then sees the copy's card and restates its records in a higher generation.
 *
 * Who is held, or sees its own card with another boot and address, asks that address itself. If its twin answers, the one that
 * nobody took in yet yields, and between two members (both were taken in, on two sides of a partition) the greater boot nonce
 * does. Who yields says nothing any more but to ask its twin; when that is silent, it joins again.
 */
#ifndef GOSSIP_CORE_DUPLICATE_ID_H
#define GOSSIP_CORE_DUPLICATE_ID_H

#include "gossip/core/membership/member.h"

/* The sealed sender's boot nonce and where it came from. false: not the one we know; its message must be ignored. */
bool twin_admit(struct gossip_core *c, struct member *m, enum gossip_via via,
		const struct gossip_sender *sender, const struct gossip_addr *from,
		const struct wire_msg *msg);
/* Our own id, from another boot. */
int twin_on_self(struct gossip_core *c, enum gossip_via via, const struct gossip_sender *sender,
		 const struct gossip_addr *from, const uint8_t *buf, size_t len);
/* A card with our own id arrived. If it is newer than ours, we have been here before, or there is another machine. */
void twin_on_own_card(struct gossip_core *c, const struct wire_card *card);
/* An ack that says whether the one who sent it took us in. false: it did not, and the message is no more than that. */
bool twin_is_taken(struct gossip_core *c, const struct wire_msg *msg);
void twin_tick(struct gossip_core *c);
uint64_t twin_deadline(const struct gossip_core *c);

#endif
