/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_invite.h - confines the tunnel of a join token to the join service.
 *
 * A token is a WireGuard peer on the mesh device, and WireGuard lets that peer send only from the token's address. The check
 * depends on the form of that address and on no state of edged, so it also holds while edged is stopped.
 */
#ifndef DP_INVITE_H
#define DP_INVITE_H

#include "bpf/abi/dp_invite_abi.h"
#include "bpf/lib/dp_lookup.h"

/* The gossip port in host order, set before loading. 0: this node cannot create tokens. */
const volatile __u32 dp_invite_port = 0;

struct dp_invite_udp {
	__be16 sport_be, dport_be, udp_bytes_be, csum_be;
	__u8 seal_version, kind;
};

/* Does the packet come from a token's address? The parser provides the addresses even of a packet that it rejects. */
static __always_inline int dp_is_from_token(const struct dp_pkt *p, const struct dp_host *host)
{
	int has_form;

	if (!dp_invite_port || !p->has_addrs)
		return 0;
	if (p->family == 4)
		has_form = DP_INVITE_IS_MESH4(host->mesh_addr4 + 12) &&
			   DP_INVITE_IS_ADDR4(p->src + 12);
	else
		has_form = DP_INVITE_IS_ADDR(p->src) &&
			   dp_word64(p->src) == dp_word64(host->mesh_addr6);
	/* An older release, or a mesh that was configured by hand, may have given such an address to a node. */
	return has_form && !dp_known_get(p->src);
}

static __always_inline int dp_is_join_request(struct __sk_buff *skb, const struct dp_pkt *p,
					      const struct dp_host *host)
{
	struct dp_invite_udp udp;

	if (p->l4_proto != IPPROTO_UDP || p->frag || dp_has_options(p) ||
	    !dp_addr_same(p->dst, p->family == 4 ? host->mesh_addr4 : host->mesh_addr6) ||
	    bpf_skb_load_bytes(skb, p->l4_off, &udp, sizeof(udp)))
		return 0;
	return udp.dport_be == bpf_htons(dp_invite_port) &&
	       udp.udp_bytes_be == bpf_htons(8 + DP_INVITE_BYTES) && udp.kind == DP_INVITE_REQUEST;
}

#endif
