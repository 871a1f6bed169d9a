/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/subnets.h"

#include <fnmatch.h>

#include "edge/os/netlink.h"

struct reading {
	const char (*pattern)[SUBNETS_PATTERN_MAX];
	size_t pattern_count;
	struct subnets found;
};

static bool is_wanted(const struct reading *r, const struct subnet *s)
{
	const struct subnet *known = subnets_find(&r->found, &s->prefix.addr);

	if (known && known->prefix.bits == s->prefix.bits)
		return false;
	for (size_t i = 0; i < r->pattern_count; i++)
		if (fnmatch(r->pattern[i], s->ifname, 0) == 0)
			return true;
	return false;
}

static void address_cb(const struct nl_addr *a, void *arg)
{
	struct subnet s = {.prefix = ip_prefix_of(&a->peer, a->bits), .ifindex = a->ifindex};
	struct reading *r = arg;

	if (!a->is_global || !ip_is_unicast(&a->peer) || a->bits >= 128 ||
	    !if_indextoname((unsigned int)a->ifindex, s.ifname))
		return;
	if (r->found.count < SUBNETS_MAX && is_wanted(r, &s))
		r->found.entry[r->found.count++] = s;
}

int subnets_read(const char (*pattern)[SUBNETS_PATTERN_MAX], size_t pattern_count,
		 struct subnets *ret_subnets)
{
	struct reading r = {.pattern = pattern, .pattern_count = pattern_count};
	int rc = nl_dump_addrs(NULL, 0, &(struct nl_cbs){.addr_cb = address_cb, .arg = &r});

	if (rc < 0)
		return rc;
	*ret_subnets = r.found;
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
