/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/underlay.h - the addresses that a machine uses outside the mesh, and must never route into it. Pure.
 *
 * host_underlay_read() in edge/health/host_addresses.h fills the structure from the kernel.
 * Cost   a look-up is a binary search of the single addresses and a walk through the subnets
 */
#ifndef EDGE_BASE_UNDERLAY_H
#define EDGE_BASE_UNDERLAY_H

#include "edge/base/ip.h"

/* The tunnel of a join token. Its route leads into the mesh, so it is no local subnet. */
#define UNDERLAY_JOIN_DEVICE "edge-join"

enum underlay_use {
	UNDERLAY_GATEWAY = 1, /* the next hop of a route that does not use the mesh device */
	UNDERLAY_OWN = 2,     /* on an interface other than the mesh device */
	UNDERLAY_MESH = 4,    /* on the mesh device */
	UNDERLAY_LAN = 8, /* directly reachable through an interface other than the mesh device */
};

struct underlay_entry {
	struct ip_prefix prefix;
	uint8_t uses; /* enum underlay_use, as a mask */
};

struct underlay { /* all zero is an empty one; entries are comparable as bytes */
	struct underlay_entry *entry;
	size_t count, room;
	size_t host_count; /* the first so many entries are single addresses, in order */
};

/* Reads this machine's underlay. The caller frees the result with underlay_done(). */
typedef int (*underlay_read_fn)(const char *mesh_device, struct underlay *ret_underlay);

/* Adds the prefix of `bits` (of 128) around addr. -ENOMEM. */
int underlay_add(struct underlay *u, const struct ip_addr *addr, unsigned int bits,
		 enum underlay_use use);
/* Call it once, after the last addition. It drops each subnet that contains an address of the mesh device, because an operator may
 * number the mesh inside a larger LAN prefix. */
void underlay_finish(struct underlay *u);
void underlay_done(struct underlay *u);

/* Returns a mask of enum underlay_use; 0 = the machine has no use for the address. */
unsigned int underlay_uses(const struct underlay *u, const struct ip_addr *addr);
/* The most important use in a mask, as a phrase such as "a gateway of this machine". */
const char *underlay_use_text(unsigned int uses);

#endif
