/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/flows/traffic.h - the packet rates of the whole mesh: where clients' packets enter, and where they are served.
 *
 * Each node with traffic reports it to all nodes, at the end of each round of outcome reports. A node without traffic sends nothing, so
 * agent_traffic_gap() says whether a node's silence means zero.
 *
 * Rates     packets per second from clients, over 10 to 20 s that end one round ago. Replies and packets that edges drop are not counted
 * Memory    the names in a struct agent_rate are valid until the loop runs on
 */
#ifndef EDGE_AGENT_FLOWS_TRAFFIC_H
#define EDGE_AGENT_FLOWS_TRAFFIC_H

#include "edge/agent/agent.h"

enum agent_rate_kind {
	AGENT_RATE_SERVICE, /* the backends of the service `to` */
	AGENT_RATE_SERVED,  /* the backends in the region `to` */
	AGENT_RATE_PATH, /* from the edges of the region `from` to the backends in the region `to` */
};

struct agent_rate {
	enum agent_rate_kind kind;
	const char *from, *to;
	double packets_per_s;
	const char *relay; /* of a path: a node that carries a bypass, or "" */
};

/* Why the rates may lack a node's traffic, in ascending order of weight. */
enum agent_gap {
	AGENT_GAP_NONE,
	AGENT_GAP_STARTING, /* this node's edged has only just started */
	AGENT_GAP_UNLISTED, /* this node is not in its region's summary, so other regions do not report to it */
	AGENT_GAP_OLDER,   /* the node runs a release that sends no reports */
	AGENT_GAP_UNHEARD, /* its reports cannot arrive */
};

typedef void (*agent_rate_cb)(const struct agent_rate *rate, void *arg);
/* Calls cb for each rate above zero, and for each path with a relay. */
void agent_traffic_rates(const struct agent *a, agent_rate_cb cb, void *arg);
/* is_path_broken: the caller knows that the path between that node and this one fails. */
enum agent_gap agent_traffic_gap(const struct agent *a, const struct route_node *n,
				 bool is_path_broken);

#endif
