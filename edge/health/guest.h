/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/guest.h - whether a container or VM (a guest) still has its address. Needs no privilege.
 *
 * The neighbour entry gives the guest's MAC address, and the bridge's FDB gives its port. The first row that applies decides:
 *
 *   the port is deleted, down or without carrier                  gone at the second look
 *   the network namespace behind a veth port lists the address    present
 *   that namespace has stopped listing it                         gone at the second look
 *   ARP or neighbour discovery fails, and it cannot be a VM       gone at the fourth look
 *
 * The neighbour entry alone is late and ambiguous. It stays valid for up to a minute, and only a privileged process can expire it.
 * It also fails for a paused VM, and for a guest whose firewall drops ICMPv6.
 *
 * Traffic   a SYN to port 0, where no application can listen, makes the kernel resolve a guest that is missing or not located yet
 * Blocks    on the kernel's RTNL lock and on /proc: call it outside the event loop
 * Threads   re-entrant; no globals
 */
#ifndef EDGE_HEALTH_GUEST_H
#define EDGE_HEALTH_GUEST_H

#include <sys/types.h>

#include "edge/health/local_route.h"

#define GUEST_LOOK_MS 1000 /* the least time between two looks; a shorter outage goes unnoticed */

enum guest_fault { GUEST_PRESENT, GUEST_NO_LINK, GUEST_NO_ADDRESS, GUEST_NO_ANSWER };

/* What one look passes on to the next. All zero: nothing is known. */
struct guest_state {
	enum guest_fault gone;
	uint32_t port_ifindex; /* 0 = not known */
	bool was_listed;       /* the guest's network namespace has listed the address */
	uint32_t miss_count;   /* consecutive looks that found a fault */
	uint64_t missed_ms;    /* the first of them, CLOCK_MONOTONIC */
};

struct guest {
	struct ip_addr addr; /* first, for route_vip_cmp() */
	struct deliver_way way;
	struct guest_state state;
	pid_t pid; /* containers_pid() of its port */
};

/* Updates each guest's state. A guest keeps its state if the kernel cannot be asked about it. */
void guests_look(struct guest *guest, size_t count);
const char *guest_fault_text(enum guest_fault fault);

#endif
