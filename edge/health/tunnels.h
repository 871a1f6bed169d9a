/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/tunnels.h - which nodes this one can't reach, whoever else can: a datagram to each, which its kernel answers.
 *
 * Asks      data-path pings (struct dp_ping) to the nodes named, each TUNNEL_PING_MS, later where there are many
 * Cut       TUNNEL_MISSES pings in a row without an answer, while another node answers. Open again after TUNNEL_OPEN_MS of answers
 * All cut   nobody answers pings, and nobody answers gossip: every node is cut then, asked or not. Pings alone don't say so: a
 *           firewall that drops only these must not take an edge out
 * Frozen    a process that didn't run has asked nothing, so it accuses nobody; answers that wait are read before anyone is judged
 * Threads   the loop's thread. Close is asynchronous
 */
#ifndef EDGE_HEALTH_TUNNELS_H
#define EDGE_HEALTH_TUNNELS_H

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

#include "edge/base/ip.h"
#include "gossip/base/err.h"
#include "gossip/base/record.h"
#include "gossip/base/timer_factor.h"

#define TUNNEL_PING_MS 150
#define TUNNEL_MISSES (4 * FAILURE_TIMER_FACTOR)
#define TUNNEL_OPEN_MS 1000
#define TUNNEL_LOST_MS 10000

struct tunnel_node {
	struct node_id id;
	struct ip_addr addr; /* its mesh address */
};
struct tunnels_config {
	struct ip_addr from; /* own mesh address; what leaves by another one is nobody's answer */
	uint16_t port;	     /* DP_PING_PORT; tests have their own */
	struct node_id self; /* is never cut */
	bool (*is_unanswered_cb)(void *arg); /* does gossip get no answers either? */
	/* id is NULL for all tunnels at once. */
	void (*change_cb)(const struct node_id *id, bool is_cut, void *arg);
	void *arg;
};
struct tunnels;
int tunnels_open(uv_loop_t *uv, const struct tunnels_config *cfg, struct tunnels **ret_tunnels,
		 struct err *e);
/* These from now on; who was among them before keeps its state. -ENOMEM: those of before. */
int tunnels_set(struct tunnels *t, const struct tunnel_node *node, size_t count);
/* Reads the answers, judges the tunnels and sends the next pings. The module's timer calls this with the loop's time. */
void tunnels_tick(struct tunnels *t, uint64_t now_ms);
bool tunnels_is_cut(const struct tunnels *t, const struct node_id *id);
/* For how long a tunnel that is cut has been silent, or 0. */
uint64_t tunnels_cut_ms(const struct tunnels *t, const struct node_id *id);
bool tunnels_are_all_cut(const struct tunnels *t);
void tunnels_close(struct tunnels *t, void (*cb)(void *arg), void *arg);

#endif
