/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/dissemination/dissem.h - spreading: urgent news to everyone at once, the rest on whatever packet goes out anyway.
 *
 * The news comes from the lists of membership and records (gossip/core/context/news.h).
 */
#ifndef GOSSIP_CORE_DISSEM_H
#define GOSSIP_CORE_DISSEM_H

#include "gossip/core/records/record_table.h"

/* Urgent news may take so many bytes a second (all destinations, sealed), and so many at once; beyond that it waits, newer in
 * the place of older, and packs. What else is sent has a rhythm of its own: probes and their answers. */
#define CORE_URGENT_BYTES_S 4000000
#define CORE_URGENT_BURST_BYTES 1000000

#define DISSEM_RELAY_MS 5000 /* how long WIRE_F_DETOUR lasts */

struct dissem {
	int64_t urgent_bytes; /* may still be spent; below 0: overdrawn by one packet */
	uint64_t urgent_ms;   /* when it was filled last */
	size_t death_next;    /* in the ring: whose death is told again next */
	uint64_t sync_next_ms;
	uint64_t
		relay_until_ms; /* until then, some node needs this one to pass on news across a cut */
	uint64_t regions_digest; /* part of our digest; the regions layer keeps it current */
};

/* Fill what is left of a datagram to `dest` (NULL: many, or unknown) with what it should hear. */
void dissem_fill(struct gossip_core *c, struct wire_out *o, struct member *dest);
/* Turn urgent news into packets, as far as its bytes allow. */
void dissem_flush(struct gossip_core *c);
/* When urgent news that waits may go on; UINT64_MAX: none waits. */
uint64_t dissem_deadline(const struct gossip_core *c);
/* false: the member is alive or has left, so there is nothing to say. */
bool dissem_vote_on(const struct member *m, struct wire_vote *ret_vote);
/* Our opinion of one member, now, to everyone and to itself. */
void dissem_vote(struct gossip_core *c, const struct member *m, enum gossip_state state);
/* Makes a member refute votes that may not reach it. */
void dissem_warn(struct gossip_core *c, const struct member *m);
/* Finish and queue a datagram. */
void dissem_send(struct gossip_core *c, struct wire_out *o, const struct gossip_addr *to,
		 size_t to_count);

#endif
