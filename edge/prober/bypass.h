/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/prober/bypass.h - decides when traffic to a peer goes through a third node, the relay. Pure.
 *
 * While the tunnel is late, pings go to the peer through other nodes. The first node through which one returns is the relay.
 * It is therefore known when the tunnel counts as broken, and no flow has to move. Each direction has its own relay.
 * A lossy tunnel is bypassed too, but only through a relay that has lost no ping for some seconds.
 * A narrow tunnel is bypassed through a relay that returns large pings. Its own pings are then large too, until they return.
 * Times are monotonic milliseconds. A zeroed struct has no relay.
 */
#ifndef EDGE_PROBER_BYPASS_H
#define EDGE_PROBER_BYPASS_H

#include "edge/prober/path.h"

#define BYPASS_STABLE_MS 10000u /* traffic returns to a tunnel that has worked for so long */

struct bypass {
	struct path path;     /* through the relay */
	uint64_t failing_ms;  /* when the tunnel was last failing */
	uint64_t admitted_ms; /* when the peer last had a reason to use a relay */
	uint32_t relay_idx;   /* in the maps; 0 = none works */
	uint32_t answers;     /* through that relay */
	bool is_used;
	bool is_for_loss; /* the tunnel is lossy */
	bool is_for_size; /* the tunnel is narrow */
	bool is_wanted;	  /* it needs pings */
	bool is_admitted; /* the peer's packets may come through a relay */
};

struct bypass_facts {
	bool may_begin; /* the peer's edged runs, and can find a way back */
	bool is_needed; /* the tunnel has had traffic lately */
	bool is_narrow; /* the way in use cannot carry DP_MTU_MIN */
};

void bypass_step(struct bypass *b, const struct path *tunnel, struct bypass_facts facts,
		 uint64_t now_ms);
/* Does traffic avoid a tunnel that may still pass small packets? */
bool bypass_avoids_narrow(const struct bypass *b);
/* The value of `bypass` in struct dp_transit_peer, which the next edged adopts. */
uint16_t bypass_entry(const struct bypass *b);
void bypass_adopt(struct bypass *b, uint16_t entry);
/* Should the next ping also try other relays? */
bool bypass_is_searching(const struct bypass *b, uint64_t now_ms);
/* Returns false if the answer is not needed, or a quicker relay has brought it already. */
bool bypass_answer(struct bypass *b, uint32_t relay_idx, struct path_stamp stamp, uint64_t now_ms);

#endif
