/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wireguard/mesh_device.h - the WireGuard device of the mesh, made where a boot left none: key, port, addresses, first peers
 * and their routes. Existing settings are repeated, and only addresses of an earlier configuration are removed. It runs ip and wg, as root. */
#ifndef EDGE_FORWARDER_WIREGUARD_MESH_DEVICE_H
#define EDGE_FORWARDER_WIREGUARD_MESH_DEVICE_H

#include <stdint.h>

#include "edge/base/ip.h"
#include "gossip/base/err.h"

#define MESH_DEVICE "edge0" /* as `mesh init` and `mesh join` name it */
#define MESH_PEERS_MAX 16

struct mesh_peer { /* one that the others can be heard of through */
	uint8_t wg_pub[32];
	struct ip_addr endpoint, addr;
	uint16_t endpoint_port;
	uint8_t pad[6]; /* compared as bytes */
};
struct mesh_device {
	const char *name, *key_file; /* as wg genkey writes it */
	struct ip_addr endpoint;     /* zero = none */
	uint16_t port;		     /* 0 = the device keeps its port, or picks one */
	uint32_t mtu;		     /* 0 = left to mesh_mtu_follow() */
	struct ip_addr addr[2];
	size_t addr_count;
	const struct mesh_peer *peer;
	size_t peer_count;
};
int mesh_device_make(const struct mesh_device *d, struct err *e);
/* Adds the addresses that an existing device has lost. The kernel removes IPv6 addresses from a device that goes down. */
int mesh_device_restore_addresses(const struct mesh_device *d, struct err *e);
/* Has a sysctl switched IPv6 off on a device that needs it? The kernel has then removed its address and routes. */
bool mesh_device_lacks_ipv6(const struct mesh_device *d);
/* Switches IPv6 on for this interface alone. */
int mesh_device_allow_ipv6(const char *name, struct err *e);
/* Gives the device the private key in this file. */
int mesh_device_set_key(const char *name, const char *key_file, struct err *e);
/* wireguard-go where the kernel has no WireGuard. */
int mesh_device_link(const char *name, struct err *e);

/* ---- mesh_mtu.c: fits the device's MTU to the network below it */

#define MESH_MTU_MIN 1280u /* below this, the kernel removes IPv6 from an interface */
#define MESH_MTU_MAX 9000u
/* Bytes that WireGuard adds to a packet. */
#define MESH_MTU_OVERHEAD4 60u
#define MESH_MTU_OVERHEAD6 80u

/* The MTU of an interface, or 0 if it does not exist. */
uint32_t mesh_mtu_of(const char *interface);
/* The smallest MTU of the endpoint's interface, the default route and the routes to the first peers, or 0 if there is none. */
uint32_t mesh_mtu_below(const struct mesh_device *d);
/* Adapts the device's MTU if it equals *automatic, and leaves any other value, which was set by hand. *automatic starts as
 * MESH_MTU_USUAL, and belongs to this function from then on. Returns 0 or a negative errno. */
int mesh_mtu_follow(const struct mesh_device *d, uint32_t *automatic);
int mesh_mtu_set(const char *interface, uint32_t mtu);

#endif
