/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/subnets.h"

#include <fnmatch.h>

#include "edge/os/snapshot.h"

static void add(struct subnets *to, const struct subnet *net)
{
	const struct subnet *known = subnets_find(to, &net->prefix.addr);

	if (to->count < SUBNETS_MAX && (!known || known->prefix.bits != net->prefix.bits))
		to->entry[to->count++] = *net;
}

int subnets_read(const char (*pattern)[SUBNETS_PATTERN_MAX], size_t pattern_count,
		 struct subnets *ret_subnets)
{
	struct snapshot s = {};
	int rc = SNAPSHOT_READ(NULL, &s, .addrs = true);

	if (rc < 0)
		return rc;
	*ret_subnets = (struct subnets){};
	for (size_t n = 0; n < s.addr_count; n++) {
		const struct nl_addr *a = &s.addr[n];
		struct subnet net = {ip_prefix_of(&a->peer, a->bits), .ifindex = a->ifindex};
		size_t i = 0;

		if (!a->is_global || !ip_is_unicast(&a->peer) || a->bits >= 128 ||
		    !if_indextoname((unsigned int)a->ifindex, net.ifname))
			continue;
		while (i < pattern_count && fnmatch(pattern[i], net.ifname, 0) != 0)
			i++;
		if (i < pattern_count)
			add(ret_subnets, &net);
	}
	snapshot_done(&s);
	return 0;
}

const struct subnet *subnets_find(const struct subnets *s, const struct ip_addr *addr)
{
	const struct subnet *best = NULL;

	for (const struct subnet *at = s->entry; at < s->entry + s->count; at++)
		if (ip_in_prefix(addr, &at->prefix) &&
		    (!best || at->prefix.bits > best->prefix.bits))
			best = at;
	return best;
}
