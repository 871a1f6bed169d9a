/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wireguard/mesh.h - the mesh device's routes and offloads while edgefwd runs. */
#ifndef EDGE_FORWARDER_WIREGUARD_MESH_H
#define EDGE_FORWARDER_WIREGUARD_MESH_H

#include "edge/forwarder/host/host.h"
#include "edge/forwarder/wireguard/wireguard.h"

struct keeper_mesh {
	struct keeper_wg *wg; /* NULL: the operator sets the peers */
	struct ip_addr *to;   /* the destinations of the peers' routes */
	size_t to_count, to_room;
	int ifindex; /* of the device that has the peers, 0 = not seen yet */
	int range_err;
	struct keeper_merging {
		int ifindex;
		bool is_on;  /* as last asked for */
		bool is_set; /* the device does merge */
		bool has_failed;
	} merging;
};

/* udp_gro.c */
void keeper_udp_gro_tick(struct keeper *k);
void keeper_udp_gro_close(struct keeper *k);

/* mesh_routes.c: after a WireGuard peer was set or removed. */
void keeper_mesh_route(struct keeper *k, const struct fwd_msg *msg);
void keeper_mesh_gone(struct keeper *k, const struct nl_route *r); /* one of ours, by whomever */
void keeper_mesh_up(struct keeper *k, int ifindex); /* the device has come, or is up again */
void keeper_mesh_close_range(struct keeper *k);	    /* adds the unreachable route of mesh_range */

#endif
