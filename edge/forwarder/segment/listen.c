/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Tests whether an interface receives. Only the kernel's description of a frame is read, never its content. */
#include "edge/forwarder/segment/segment.h"

#include <linux/if_ether.h>
#include <netinet/icmp6.h>
#include <netpacket/packet.h>
#include <string.h>
#include <unistd.h>

#define NEIGHBOURS_MAX 16 /* that are probed in addition to the gateways */
#define FRAMES_MAX 256	  /* that are read at a time */

static void ping_all_nodes(uint32_t ifindex)
{
	struct sockaddr_in6 to = {.sin6_family = AF_INET6,
				  .sin6_addr.s6_addr = {0xff, 2, [15] = 1},
				  .sin6_scope_id = ifindex};
	struct icmp6_hdr echo = {.icmp6_type = ICMP6_ECHO_REQUEST};
	int fd = socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMPV6);

	if (fd < 0)
		return;
	(void)sendto(fd, &echo, sizeof(echo), MSG_DONTWAIT, (struct sockaddr *)&to, sizeof(to));
	close(fd);
}

void segment_solicit(struct keeper *k, int fd, const struct keeper_if *i)
{
	struct sockaddr_ll link = {.sll_family = AF_PACKET,
				   .sll_protocol = htons(ETH_P_ALL),
				   .sll_ifindex = i->ifindex};
	struct dp_segment_vip from = {.ifindex = (uint32_t)i->ifindex};
	struct snapshot s = {};

	memcpy(from.mac, i->mac, sizeof(from.mac));
	if (bind(fd, (struct sockaddr *)&link, sizeof(link)))
		return;
	for (size_t n = 0; n < k->facts.gw_count; n++)
		if (k->facts.gw[n].ifindex == i->ifindex)
			(void)segment_probe(fd, &k->facts.gw[n].addr, &from, false);
	(void)SNAPSHOT_READ(k->nl, &s, .neighs_of = i->ifindex);
	for (size_t n = 0, count = 0; n < s.neigh_count; n++)
		if (ip_is_unicast(&s.neigh[n].addr) && count++ < NEIGHBOURS_MAX)
			(void)segment_probe(fd, &s.neigh[n].addr, &from, false);
	snapshot_done(&s);
	ping_all_nodes(from.ifindex);
}

/* Other protocols prove nothing: a switch sends STP and LLDP also on a port that it blocks. */
bool segment_has_received(int fd)
{
	for (int n = 0; n < FRAMES_MAX; n++) {
		struct sockaddr_ll from = {};
		socklen_t bytes = sizeof(from);

		if (recvfrom(fd, NULL, 0, MSG_DONTWAIT, (struct sockaddr *)&from, &bytes) < 0)
			break;
		uint16_t protocol = ntohs(from.sll_protocol);

		if (from.sll_pkttype < PACKET_OTHERHOST &&
		    (protocol == ETH_P_ARP || protocol == ETH_P_IP || protocol == ETH_P_IPV6))
			return true;
	}
	return false;
}
