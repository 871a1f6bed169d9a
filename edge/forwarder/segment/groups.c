/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Solicited-node groups. Network cards and snooping switches deliver a neighbour solicitation only to members of its group.
 *
 * A socket's membership would end with edgefwd. The kernel also joins the group of each proxy neighbour entry, and keeps that without
 * any process. A group depends only on the last 24 bits of an address, so the entries use the discard prefix 100::/64 (RFC 6666)
 * instead of the VIP: with the sysctl proxy_ndp, the kernel would otherwise answer for the VIP on every edge.
 */
#include "edge/forwarder/segment/segment.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <stdlib.h>
#include <string.h>

#include "edge/os/netlink_request.h"

#define STRAYS_MAX 256 /* left after one dump; the next dump finds the others */

struct listing {
	const struct segment_group *want;
	bool *is_joined;
	size_t count;
	struct segment_group stray[STRAYS_MAX];
	size_t stray_count;
};

struct segment_group segment_group_of(const struct ip_addr *vip, int ifindex)
{
	return (struct segment_group){ifindex,
				      (uint32_t)(vip->b[13] << 16 | vip->b[14] << 8 | vip->b[15])};
}

static int group_cmp(const void *x, const void *y)
{
	return memcmp(x, y, sizeof(struct segment_group));
}

static int change(uint16_t type, int flags, const struct segment_group *g)
{
	const struct ndmsg head = {.ndm_family = AF_INET6,
				   .ndm_ifindex = g->ifindex,
				   .ndm_state = NUD_PERMANENT,
				   .ndm_flags = NTF_PROXY};
	const struct ip_addr addr = {.b = {1, [13] = (uint8_t)(g->low_bits >> 16),
					   (uint8_t)(g->low_bits >> 8), (uint8_t)g->low_bits}};
	struct nlmsghdr *request = NETLINK_REQUEST(type, flags, &head);

	netlink_put_ip(request, NDA_DST, &addr);
	mnl_attr_put_u8(request, NDA_PROTOCOL, NL_PROTO_INTERNAL);
	return netlink_ask(NULL, request, NULL, NULL);
}

static int entry_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ndmsg *head = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*head));
	const uint8_t *protocol = netlink_payload(a.of[NDA_PROTOCOL], 1);
	struct ip_addr addr = netlink_ip(a.of[NDA_DST], 0);
	struct segment_group g = segment_group_of(&addr, head->ndm_ifindex);
	struct listing *l = arg;
	const struct segment_group *wanted;

	if (!protocol || *protocol != NL_PROTO_INTERNAL)
		return MNL_CB_OK;
	wanted = l->count ? bsearch(&g, l->want, l->count, sizeof(g), group_cmp) : NULL;
	if (wanted)
		l->is_joined[wanted - l->want] = true;
	else if (l->stray_count < STRAYS_MAX)
		l->stray[l->stray_count++] = g;
	return MNL_CB_OK;
}

static size_t sort_unique(struct segment_group *g, size_t count)
{
	size_t kept = 0;

	if (count)
		qsort(g, count, sizeof(*g), group_cmp);
	for (size_t i = 0; i < count; i++)
		if (!kept || group_cmp(&g[kept - 1], &g[i]) != 0)
			g[kept++] = g[i];
	return kept;
}

int segment_groups_set(struct segment_group *want, size_t count)
{
	const struct ndmsg proxies = {.ndm_family = AF_INET6, .ndm_flags = NTF_PROXY};
	struct listing l = {.want = want,
			    .count = sort_unique(want, count),
			    .is_joined = calloc(count + 1, sizeof(bool))};
	int rc = l.is_joined ? 0 : -ENOMEM;

	for (l.stray_count = STRAYS_MAX; !rc && l.stray_count == STRAYS_MAX;) {
		l.stray_count = 0;
		rc = netlink_ask(NULL, NETLINK_REQUEST(RTM_GETNEIGH, NLM_F_DUMP, &proxies),
				 entry_cb, &l);
		for (size_t i = 0; !rc && i < l.stray_count; i++)
			rc = change(RTM_DELNEIGH, 0, &l.stray[i]);
	}
	for (size_t i = 0; !rc && i < l.count; i++)
		if (!l.is_joined[i])
			rc = change(RTM_NEWNEIGH, NLM_F_CREATE, &want[i]);
	free(l.is_joined);
	return rc;
}
