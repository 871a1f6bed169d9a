/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/core.h - the top of the gossip core. The public interface is gossip/gossip.h.
 *
 * The core is a stack of layers, one in each folder. A layer calls only those below it in this list (`make check-layers`):
 *
 *   this folder      life cycle and time (core.c), messages (receive*.c), changes between layers (changes.c), queries (query.c)
 *   regions/         other regions, by summaries
 *   detector/        probes, votes and suspicion; two machines with one key
 *   connectivity/    the quality of the paths to other nodes, and the reports about it
 *   dissemination/   spreading news; anti-entropy
 *   records/         versions in force, what this node writes, removals, collecting tombstones
 *   membership/      cards, states, protocol versions
 *   context/         what all layers share, and the queues of packets, events and news
 *   wire/            the format of messages
 *
 * A layer reports what it has changed by its return value, and changes.c tells the layers that depend on the change.
 */
#ifndef GOSSIP_CORE_CORE_H
#define GOSSIP_CORE_CORE_H

#include "gossip/core/connectivity/reach.h"
#include "gossip/core/context/queue.h"
#include "gossip/core/detector/duplicate_id.h"
#include "gossip/core/detector/failure_detector.h"
#include "gossip/core/dissemination/sync.h"
#include "gossip/core/membership/protocol_version.h"
#include "gossip/core/regions/region.h"

#define CORE_FROZEN_MS 100 /* a tick this late means that we did not run */

/* changes.c */

void core_on_member(struct gossip_core *c, const struct member_change *change);
/* A control message came from this member. */
void core_on_heard(struct gossip_core *c, struct member *m);
/* member_offer_card(), and all that follows from it. */
enum card_result core_offer_card(struct gossip_core *c, const struct wire_card *card,
				 const struct wire_list *votes);
/* The record has come into force. is_foreign: another region sent it. */
void core_on_record(struct gossip_core *c, const struct record *r, enum table_source source,
		    bool is_foreign);
/* table_offer() for a record from this region or from the store, and all that follows from it. */
int core_offer_record(struct gossip_core *c, const struct record *r, enum table_source source);

/* receive_foreign.c: a message of a node that is not a member. false: the node may be of this region. */
bool receive_foreign(struct gossip_core *c, enum gossip_via via, const struct gossip_sender *sender,
		     const struct gossip_addr *from, const struct wire_msg *msg);

#endif
