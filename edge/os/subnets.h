/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/subnets.h - the subnets of some of this machine's interfaces, from their global addresses.
 *
 * Limits    subnets beyond SUBNETS_MAX are left out
 * Blocks    for one netlink dump; needs no privilege
 */
#ifndef EDGE_OS_SUBNETS_H
#define EDGE_OS_SUBNETS_H

#include <net/if.h>

#include "edge/base/ip.h"

#define SUBNETS_MAX 64
#define SUBNETS_PATTERN_MAX 32

struct subnet {
	struct ip_prefix prefix;
	int ifindex;
	char ifname[IF_NAMESIZE];
};
struct subnets {
	struct subnet entry[SUBNETS_MAX];
	size_t count;
};

/* Of the interfaces that match a pattern (fnmatch). 0 or netlink's errno. */
int subnets_read(const char (*pattern)[SUBNETS_PATTERN_MAX], size_t pattern_count,
		 struct subnets *ret_subnets);
/* The smallest subnet that contains the address, or NULL. */
const struct subnet *subnets_find(const struct subnets *s, const struct ip_addr *addr);

#endif
