/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_segment_abi.h - layer 2 mode: the map dp_segment, and the packets of ARP (RFC 826) and neighbour discovery (RFC 4861).
 *
 * dp_segment is pinned with the flow tables, so the old and the new programs share it during an upgrade. A change of its layout
 * needs a new DP_FLOW_VERSION.
 */
#ifndef DP_SEGMENT_ABI_H
#define DP_SEGMENT_ABI_H

#include <asm/byteorder.h>

#include "bpf/abi/dp_abi.h"

#define DP_SEGMENT_VIPS_MAX 16384u
/* A daemon beats every second. With a heartbeat this old, the node cannot be trusted to release a VIP by itself. */
#define DP_SEGMENT_SILENT_S 3u

/* dp_segment (HASH): VIP -> how this edge treats it on the Ethernet. Writers: edgefwd; TC for the last three fields. */
struct dp_segment_vip {
	__u32 ifindex;	   /* the public interface on the VIP's Ethernet */
	__u8 mac[6];	   /* of that interface */
	__u8 other_mac[6]; /* the last other machine that claimed the VIP */
	__u32 claims;	   /* packets in which another machine claimed the VIP */
	__u32 is_answering;
};
DP_ASSERT_SIZE(struct dp_segment_vip, 24);

enum { DP_ARP_REQUEST = 1, DP_ARP_REPLY = 2 };
struct dp_arp {
	__be16 hardware_be, protocol_be;
	__u8 hardware_bytes, protocol_bytes;
	__be16 operation_be;
	__u8 sender_mac[6], sender[4];
	__u8 target_mac[6], target[4];
};
DP_ASSERT_SIZE(struct dp_arp, 28);
#define DP_ARP_ETHERNET 1

enum { DP_ND_SOLICIT = 135, DP_ND_ADVERT = 136 };
enum { DP_ND_SOURCE_MAC = 1, DP_ND_TARGET_MAC = 2, DP_ND_NONCE = 14 };
enum { DP_ND_SOLICITED = 0x40, DP_ND_OVERRIDE = 0x20 };
#define DP_ND_HOP_LIMIT 255 /* proves that no router has forwarded the packet */
/* An IPv6 header, a solicitation or an advertisement, and one option with a MAC address. */
struct dp_nd {
	__u8 version_class[4];
	__be16 payload_bytes_be;
	__u8 next_header, hop_limit;
	__u8 src[16], dst[16];
	__u8 type, code;
	__u16 csum;
	__u8 flags, reserved[3];
	__u8 target[16];
	__u8 option, option_units, mac[6];
};
DP_ASSERT_SIZE(struct dp_nd, 72);
#define DP_ND_PAYLOAD_BYTES 32u

/* Completes a packet whose addresses, type, flags, target, option and MAC are set. */
static inline __attribute__((always_inline)) void dp_nd_finish(struct dp_nd *nd)
{
	const __u8 *byte = (const __u8 *)nd + __builtin_offsetof(struct dp_nd, src);
	__u32 sum = DP_ND_PAYLOAD_BYTES + 58; /* of the pseudo-header; 58 is ICMPv6 */

	nd->version_class[0] = 0x60;
	nd->version_class[1] = nd->version_class[2] = nd->version_class[3] = 0;
	nd->payload_bytes_be = __cpu_to_be16(DP_ND_PAYLOAD_BYTES);
	nd->next_header = 58;
	nd->hop_limit = DP_ND_HOP_LIMIT;
	nd->code = nd->reserved[0] = nd->reserved[1] = nd->reserved[2] = 0;
	nd->csum = 0;
	nd->option_units = 1;
	for (__u32 i = 0; i < 32 + DP_ND_PAYLOAD_BYTES; i += 2)
		sum += (__u32)byte[i] << 8 | byte[i + 1];
	sum = (sum & 0xffff) + (sum >> 16);
	nd->csum = __cpu_to_be16((__u16) ~(sum + (sum >> 16)));
}

#endif
