/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/senders.h - tells a closed one-way port from a firewall that rejects strangers. PURE.
 *
 * Both send the same ICMP error, and a pod or VM has no visible socket. A port that never replies has no served clients either.
 * The port therefore counts as closed only if it refuses the kind of sender that it has admitted before.
 *
 * Units     a sender is a DP_CLIENT_TAG(), and 0 means none
 * Memory    a record is ready when it is zero
 */
#ifndef EDGE_VERDICT_SENDERS_H
#define EDGE_VERDICT_SENDERS_H

#include "edge/verdict/tags.h"

struct verdict_senders {
	struct verdict_tags admitted;
	uint16_t last_refused;
	float refused_share; /* of recent datagrams */
	float known_share;   /* of recent admitted datagrams had a sender that was in the list */
};

static inline bool verdict_senders_exist(const struct verdict_senders *s)
{
	return s->admitted.tag[0] != 0;
}
/* Records a datagram that was not refused. */
void verdict_senders_admit(struct verdict_senders *s, uint16_t sender);
/* Records which share of the datagrams of one observation was refused. */
void verdict_senders_count(struct verdict_senders *s, float refused_share);
/* Records the sender of a refused datagram, and returns whether that refusal shows a closed port. */
bool verdict_senders_refuse(struct verdict_senders *s, uint16_t sender);

#endif
