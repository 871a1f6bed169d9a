/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/relays.h - chooses the node that carries the mesh traffic between two nodes without an endpoint. Pure.
 *
 * WireGuard accepts an address only from the peer that it also sends to, so both nodes must use the same relay. Each of them
 * publishes a choice, and the choice of the lower node id counts. bpf/prog/dp_mesh_relay.h forwards the packets.
 */
#ifndef EDGE_ROUTE_RELAYS_H
#define EDGE_ROUTE_RELAYS_H

#include "edge/route/route.h"

/* Its WireGuard is managed, and no other node can open a tunnel to it. */
bool route_has_no_endpoint(const struct model_node *n);

/* The relay that view->self is to publish. `current` stays while it works, and also if no other node works. */
struct node_id route_relay_choose(const struct route_view *view, const struct node_id *current);

/* The relay between two nodes, or NULL if they have a tunnel of their own. The id is zero until a relay is chosen. */
const struct node_id *route_relay_between(const struct route_node *a, const struct route_node *b);

#endif
