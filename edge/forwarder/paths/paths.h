/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/paths/paths.h - tells the programs and the kernel through which interfaces and next hops packets leave. */
#ifndef EDGE_FORWARDER_PATHS_PATHS_H
#define EDGE_FORWARDER_PATHS_PATHS_H

#include "edge/forwarder/host/host.h"

struct keeper_paths {
	int uplinks_err;	/* logged already */
	size_t working_uplinks; /* logged already */
	struct keeper_l2 *l2;
	const char *site_fault;	 /* why the site interface is not used, or NULL */
	int mesh_default_err[2]; /* logged already */
};

/* host.c */
void keeper_host_adopt(struct keeper *k);
void keeper_host_update(struct keeper *k); /* routes, uplink, dp_host */

/* site.c */
void keeper_site_update(struct keeper *k, struct dp_host *h); /* dp_site and DP_HOST_SITE */

/* neighbours.c: a fabric's neighbours; without one nothing. Reads the neighbour table each time: for ticks and
 * settled events. */
int keeper_l2_open(struct keeper *k);
void keeper_l2_close(struct keeper *k);
void keeper_l2_update(struct keeper *k);

/* uplinks.c */
/* For deliveries to host sockets, and for replies that have no route of their own. NULL = none. */
const struct keeper_if *keeper_uplink_main(struct keeper *k);
/* Writes dp_uplink, adds to h->flags and lowers h->uplink_mtu. */
void keeper_uplinks_update(struct keeper *k, struct dp_host *h);

#endif
