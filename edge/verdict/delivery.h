/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/delivery.h - follows a sample of a TCP port's connections, to see whether their data get through. PURE.
 *
 * A path that loses only large packets passes handshakes, probes and the start of a reply. The socket shows the loss, because
 * its kernel sends again and again while the client acknowledges nothing more.
 *
 * After such a loss or a pause, the promptly served flows of each observation are held back until their sample has been delivered.
 * The flows of a lost sample never count as served, so the served share judges them like any other unserved flows.
 * The port also forgets what it has learnt just before the first loss. Otherwise junk would become its past and its usual clients.
 * The loss of a large segment is also judged by itself (narrow.h).
 *
 * Memory    a record is ready when it is zero
 */
#ifndef EDGE_VERDICT_DELIVERY_H
#define EDGE_VERDICT_DELIVERY_H

#include "edge/verdict/narrow.h"
#include "edge/verdict/port.h"

#define VERDICT_WATCHES 64 /* for the samples of a second */
#define VERDICT_SNAPSHOTS 3

struct verdict_connection {
	struct ip_addr client;
	uint16_t client_port, port; /* as the application sees them; port 0 = no connection */
};

struct verdict_delivery {
	struct verdict_watch {
		struct verdict_connection connection;
		uint64_t began_ms, next_ms;
		uint64_t served_ms;	/* when the port had last served a flow by then */
		uint64_t first_ms;	/* when `first` was seen; 0 = never */
		struct dp_look first;	/* since the client last acknowledged data */
		uint32_t patience_ms;	/* for so long, an idle socket proves nothing */
		uint16_t request_bytes; /* that the client is known to have sent */
		struct verdict_held {
			uint16_t served, import_served;
		} held;
	} watch[VERDICT_WATCHES];
	size_t count;
	uint64_t replied_ms, requested_ms; /* when the latest watch of each kind began */
	bool has_opened;		   /* a connection, since the latest watch of a request */
	uint64_t unacked_ms;		   /* of the latest look at a request without an ACK */
	uint64_t lost_ms;		   /* when a reply was last lost */
	uint64_t narrowed_ms;		   /* the latest of verdict_samples */
	uint64_t hold_until_ms;
	uint32_t further_flows; /* that were served beside a sample */
	/* The clients that the port has recognized, at intervals; oldest first. */
	struct verdict_tags recognized[VERDICT_SNAPSHOTS];
	uint64_t recognized_ms;
	struct verdict_narrowing narrowing[DP_WAYS];
};

/* The latest connections of an observation, and the way to their sockets. */
struct verdict_samples {
	struct verdict_connection replied[DP_REPLIED_SAMPLES]; /* promptly, for the first time */
	uint32_t replied_count;
	struct verdict_connection requested; /* its client has sent data */
	uint16_t requested_bytes;
	uint16_t passed_bytes[DP_WAYS]; /* of a large segment that was acknowledged; 0 = none */
	uint64_t narrowed_ms;		/* when the path MTU of a tunnel last fell */
	uint32_t pause_ms;		/* between the samples of a healthy port */
	/* False: the socket is gone or cannot be seen. */
	bool (*look)(void *arg, const struct verdict_connection *c, struct dp_look *ret_look);
	void *arg;
};

/* Corrects the served flows in *t, and notes the losses there. Call this before each observation while `count` is not 0.
 * Returns the number of flows that have turned out to be unserved. */
uint32_t verdict_delivery_step(struct verdict_delivery *d, struct verdict_port *p,
			       const struct verdict_samples *s, struct verdict_traffic *t,
			       uint64_t now_ms);

#endif
