/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/prober/resend.h - keeps the datagrams that a search has sent to one peer, and decides which were lost. Pure.
 *
 * A peer that has the flow sends no confirmation, so the pings decide. A datagram has arrived if the pings before and after it are
 * answered. It counts as lost if one of them is lost, if the peer stops being reached, or if traffic changes its relay.
 * Times are monotonic milliseconds. A zeroed queue is empty.
 */
#ifndef EDGE_PROBER_RESEND_H
#define EDGE_PROBER_RESEND_H

#include <stddef.h>

#include "edge/prober/prober.h"

#define RESEND_AGE_MS 5000U /* the client has repeated an older datagram, or has given up */
#define RESEND_BURST 128U   /* in one step; so many small datagrams fit a socket's default buffer */

struct resend_datagram {
	uint64_t id; /* a keyed hash of the flow and the payload */
	struct dp_copy copy;
	const uint8_t *payload;
	size_t bytes;
};

struct resend_queue {
	struct resend_entry *entry; /* by id, oldest first */
	uint64_t searching_until_ms;
	uint64_t unreached_ms; /* since when the peer is not reached; 0 = it is */
};

/* What all queues share. The caller sets every field. */
struct resender {
	size_t free_bytes;
	void (*send_cb)(const struct resend_datagram *d, void *arg);
	void *arg;
};

/* Copies a datagram that has left since the peer's last prober_step(). Returns false if there is no room. */
bool resend_keep(struct resender *r, struct resend_queue *q, const struct prober_peer *peer,
		 const struct resend_datagram *d, uint64_t now_ms);
void resend_returned(struct resender *r, struct resend_queue *q, uint64_t id);
/* Sends the lost datagrams, and frees them and the arrived ones. `is_reached`: the peer is up in the maps. */
void resend_step(struct resender *r, struct resend_queue *q, const struct prober_peer *peer,
		 bool is_reached, uint64_t now_ms);
void resend_clear(struct resender *r, struct resend_queue *q);

#endif
