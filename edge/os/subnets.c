/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/subnets.h"

#include <fnmatch.h>

#include "edge/os/netlink_request.h"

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

static int address_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*ifa));
	struct subnet s = {.prefix.addr = netlink_ip(a.of[IFA_ADDRESS], 0),
			   .ifindex = (int)ifa->ifa_index};
	struct reading *r = arg;

	s.prefix.bits = (uint8_t)(ifa->ifa_prefixlen + (ifa->ifa_family == AF_INET ? 96 : 0));
	if (ifa->ifa_scope != RT_SCOPE_UNIVERSE || !ip_is_unicast(&s.prefix.addr) ||
	    s.prefix.bits >= 128 || !if_indextoname(ifa->ifa_index, s.ifname))
		return MNL_CB_OK;
	for (unsigned int bit = s.prefix.bits; bit < 128; bit++)
		s.prefix.addr.b[bit / 8] &= (uint8_t) ~(0x80u >> bit % 8);
	if (r->found.count < SUBNETS_MAX && is_wanted(r, &s))
		r->found.entry[r->found.count++] = s;
	return MNL_CB_OK;
}

int subnets_read(const char (*pattern)[SUBNETS_PATTERN_MAX], size_t pattern_count,
		 struct subnets *ret_subnets)
{
	struct reading r = {.pattern = pattern, .pattern_count = pattern_count};
	const struct ifaddrmsg all = {0};
	int rc = netlink_ask(NULL, NETLINK_REQUEST(RTM_GETADDR, NLM_F_DUMP, &all), address_cb, &r);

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
