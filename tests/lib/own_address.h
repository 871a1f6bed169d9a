/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/lib/own_address.h - waits until the kernel has activated a new IPv6 address.
 *
 * `ip address add` returns before the address has its local route, also with `nodad`. One work queue adds these routes for all
 * network namespaces, so other tests can delay it.
 */
#ifndef TESTS_LIB_OWN_ADDRESS_H
#define TESTS_LIB_OWN_ADDRESS_H

#include <stdio.h>
#include <unistd.h>

#include "edge/os/netlink.h"

#define OWN_ADDRESS_WAIT_MS 30000

/* Returns 0 when the address has its local route, or prints an error and returns -1. */
static inline int wait_for_own_address(const char *text)
{
	struct ip_addr addr;
	struct nl_route route;

	for (int ms = 0; ms < OWN_ADDRESS_WAIT_MS && !ip_parse(text, &addr); ms++) {
		if (!nl_route_lookup(&addr, 0, &route) && route.kind == RTN_LOCAL)
			return 0;
		usleep(1000);
	}
	fprintf(stderr, "the address %s has no local route\n", text);
	return -1;
}

#endif
