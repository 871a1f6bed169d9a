/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/outbound.h - the ports, the address and the edge from which a backend's own connections leave. Pure.
 *
 * A backend's node chooses a block of ports and writes it into the backend's record. The block applies to all addresses of the service.
 * Services and sharing hosts take precedence, so a block can have gaps (edge/route/port_claims.h).
 * Cost      O(nodes + services + backends) for each call
 */
#ifndef EDGE_ROUTE_OUTBOUND_H
#define EDGE_ROUTE_OUTBOUND_H

#include "edge/route/route.h"

/* The block that this backend of view.self should have; zero if none is free. Moving breaks connections, so a block stays until
 * half of its ports are lost. If two nodes have chosen the same block, the one with the higher id moves. */
struct ip_port_range route_block_choose(const struct route_view *view,
					const struct model_service *s,
					const struct model_backend *b);

enum route_exit_fault {
	ROUTE_EXIT_OK,
	ROUTE_EXIT_NO_FAMILY, /* the service has no VIP of this family */
	ROUTE_EXIT_NO_EDGE,
	ROUTE_EXIT_NO_BLOCK,
	ROUTE_EXIT_UNREACHED,
	ROUTE_EXIT_UNAWARE, /* replies may arrive at an edge that does not know the block */
};
struct route_exit {
	struct ip_addr vip;
	const struct route_node *edge; /* NULL: the packets must be dropped */
	bool is_alone; /* its datagrams may leave from the service's ports, because no sibling competes */
	enum route_exit_fault fault;
	const struct route_node *unaware;
};
/* For new flows of a backend of view.self, in family 4 or 6. s is NULL if the service is unknown. */
struct route_exit route_exit_of(const struct route_view *view, const struct model_service *s,
				const struct model_backend *b, uint8_t family);
/* Describes the fault in e, and returns its code. Returns 0 if there is nothing to correct. */
int route_exit_error(const struct route_exit *x, struct err *e);

/* Does a backend of the entry, on a node that is reached, wait for replies on the service's VIPs? */
bool route_entry_has_block(const struct route_view *view, const struct route_entry *e);

#endif
