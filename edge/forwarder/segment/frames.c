/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The frames that edgefwd sends in layer 2 mode. */
#include "edge/forwarder/segment/segment.h"

#include <errno.h>
#include <net/ethernet.h>
#include <netpacket/packet.h>
#include <string.h>

static const uint8_t broadcast[6] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff};

static int send_frame(int fd, const struct dp_segment_vip *at, const uint8_t to[6],
		      uint16_t eth_proto, const void *payload, size_t bytes)
{
	struct sockaddr_ll link = {.sll_family = AF_PACKET,
				   .sll_protocol = htons(eth_proto),
				   .sll_ifindex = (int)at->ifindex,
				   .sll_halen = 6};

	memcpy(link.sll_addr, to, 6);
	return sendto(fd, payload, bytes, MSG_DONTWAIT, (struct sockaddr *)&link, sizeof(link)) < 0
		       ? -errno
		       : 0;
}

static struct dp_arp arp_request(const struct ip_addr *vip, const struct dp_segment_vip *at)
{
	struct dp_arp arp = {.hardware_be = htons(DP_ARP_ETHERNET),
			     .protocol_be = htons(ETHERTYPE_IP),
			     .hardware_bytes = 6,
			     .protocol_bytes = 4,
			     .operation_be = htons(DP_ARP_REQUEST)};

	memcpy(arp.sender_mac, at->mac, 6);
	memcpy(arp.target, vip->b + 12, 4);
	return arp;
}

/* To the multicast group in nd->dst (RFC 2464, 7). */
static int send_nd(int fd, const struct ip_addr *vip, const struct dp_segment_vip *at,
		   struct dp_nd *nd)
{
	uint8_t to[6] = {0x33, 0x33};

	memcpy(to + 2, nd->dst + 12, 4);
	memcpy(nd->target, vip->b, sizeof(nd->target));
	memcpy(nd->mac, at->mac, 6);
	dp_nd_finish(nd);
	return send_frame(fd, at, to, ETHERTYPE_IPV6, nd, sizeof(*nd));
}

int segment_announce(int fd, const struct ip_addr *vip, const struct dp_segment_vip *at)
{
	struct dp_nd nd = {.dst = {0xff, 2, [15] = 1},
			   .type = DP_ND_ADVERT,
			   .flags = DP_ND_OVERRIDE,
			   .option = DP_ND_TARGET_MAC};
	struct dp_arp arp = arp_request(vip, at);
	int rc;

	if (!ip_is_v4(vip)) {
		memcpy(nd.src, vip->b, sizeof(nd.src));
		return send_nd(fd, vip, at, &nd);
	}
	/* Some devices accept a gratuitous ARP only as a request, and others only as a reply (RFC 5227, 3). */
	memcpy(arp.sender, arp.target, 4);
	rc = send_frame(fd, at, broadcast, ETHERTYPE_ARP, &arp, sizeof(arp));
	arp.operation_be = htons(DP_ARP_REPLY);
	memcpy(arp.target_mac, at->mac, 6);
	return rc ? rc : send_frame(fd, at, broadcast, ETHERTYPE_ARP, &arp, sizeof(arp));
}

int segment_probe(int fd, const struct ip_addr *vip, const struct dp_segment_vip *at, bool is_dad)
{
	const uint8_t *mac = at->mac;
	/* From the link-local address that belongs to the MAC (RFC 4291, appendix A), to the solicited-node group. */
	struct dp_nd nd = {.src = {0xfe, 0x80, [8] = (uint8_t)(mac[0] ^ 2), mac[1], mac[2], 0xff,
				   0xfe, mac[3], mac[4], mac[5]},
			   .dst = {0xff, 2, [11] = 1, 0xff, vip->b[13], vip->b[14], vip->b[15]},
			   .type = DP_ND_SOLICIT,
			   .option = is_dad ? DP_ND_NONCE : DP_ND_SOURCE_MAC};
	struct dp_arp arp =
		arp_request(vip, at); /* without a sender address, it changes no cache */

	if (is_dad)
		memset(nd.src, 0, sizeof(nd.src));
	return ip_is_v4(vip) ? send_frame(fd, at, broadcast, ETHERTYPE_ARP, &arp, sizeof(arp))
			     : send_nd(fd, vip, at, &nd);
}
