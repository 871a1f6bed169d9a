/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/mesh_device.h - the WireGuard device of the mesh, made where a boot left none: key, port, addresses, first peers
 * and their routes. Existing settings are repeated, and only addresses of an earlier configuration are removed. It runs ip and wg, as root. */
#ifndef EDGE_FORWARDER_MESH_DEVICE_H
#define EDGE_FORWARDER_MESH_DEVICE_H

#include <stdint.h>

#include "edge/base/ip.h"
#include "gossip/base/err.h"

#define MESH_PEERS_MAX 16
#define MESH_MTU "1420"

struct mesh_peer { /* one that the others can be heard of through */
	uint8_t wg_pub[32];
	struct ip_addr endpoint, addr;
	uint16_t endpoint_port;
	uint8_t pad[6]; /* compared as bytes */
};
struct mesh_device {
	const char *name, *key_file; /* as wg genkey writes it */
	uint16_t port;
	struct ip_addr addr[2];
	size_t addr_count;
	const struct mesh_peer *peer;
	size_t peer_count;
};
int mesh_device_make(const struct mesh_device *d, struct err *e);
/* wireguard-go where the kernel has no WireGuard. */
int mesh_device_link(const char *name, struct err *e);

#endif
