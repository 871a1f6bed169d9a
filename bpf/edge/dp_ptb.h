/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_ptb.h - errors of our own, in the VIP's name, to the client: too big for the mesh, no service on this port; and to a worker
 * whose reply is too big for the edge's uplink. The
 * packet is in dp_work.pkt and becomes its own answer, which leaves by the interface it came by. In TC alone: XDP leaves to
 * it what is to be refused.
 */
#ifndef DP_PTB_H
#define DP_PTB_H

#include "bpf/edge/dp_icmp_edge.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_error.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_work.h"

/* ---- Too big ---- */

/* Is there nobody to tell that a packet of so many bytes (the largest that will stand on the wire) doesn't fit? */
static __always_inline __u32 dp_is_untold(const struct dp_pkt *p, __u32 bytes)
{
	/* Nobody answers an error with an error, and nobody may refuse IPv6's minimum. */
	return !p->is_df || p->frag || dp_is_icmp(p) || (p->family == 6 && bytes <= DP_IP6_MTU_MIN);
}

#define DP_QUIC_FIXED_BIT 0x40
#define DP_QUIC_LONG_HEADER 0x80
#define DP_DTLS_MAJOR 0xfe
#define DP_STUN_COOKIE 0x2112a442u
#define DP_WIREGUARD_DATA 0x04000000u
#define DP_DNSCRYPT_REPLY 0x7236666eu

/* An oversized datagram is carried in fragments, because most senders would not repeat it. QUIC searches for the path's MTU, and must find
 * a size that needs no fragments. It is known by the VIP's port or the service's policy. Peers may clear its fixed bit (RFC 9287), so
 * other protocols on the same port (RFC 9443) are told from it by their own headers. */
static __always_inline int dp_is_quic(struct __sk_buff *skb, const struct dp_pkt *p,
				      const struct dp_svc *svc, __be16 port_be)
{
	union {
		__u8 byte[8];
		__be32 word_be[2];
	} h;

	if ((!(svc->flags & DP_SVC_QUIC) && port_be != bpf_htons(443)) ||
	    bpf_skb_load_bytes(skb, p->l4_off + sizeof(struct udphdr), &h, sizeof(h)))
		return 0;
	if (h.word_be[0] == bpf_htonl(DP_WIREGUARD_DATA) ||
	    h.word_be[0] == bpf_htonl(DP_DNSCRYPT_REPLY))
		return 0;
	return (h.byte[0] & DP_QUIC_FIXED_BIT) ||
	       !((h.byte[0] & DP_QUIC_LONG_HEADER) || h.byte[1] == DP_DTLS_MAJOR ||
		 h.word_be[1] == bpf_htonl(DP_STUN_COOKIE));
}

#define DP_QUIC_FIRST_BYTES 1328u /* an IPv6 packet with 1,280 bytes of QUIC */

/* The MTU that an ICMP error names. A QUIC sender may not go below the size of its first packets, so those are carried in parts. */
static __always_inline __u32 dp_told_mtu(const struct dp_host *host, __u32 path_mtu, __u32 overhead)
{
	__u32 least = DP_QUIC_FIRST_BYTES + overhead;

	if (!dp_mesh_l2 && path_mtu < least)
		path_mtu = least < host->mesh_mtu ? least : host->mesh_mtu;
	return path_mtu - overhead;
}

/* The bare packet at Ethernet doesn't fit into mtu bytes: tell the client. */
/* Work: reads pkt, wrap; changes bytes. */
__noinline enum dp_end dp_too_big(struct __sk_buff *skb, struct dp_work *w, __u32 mtu)
{
	if (!w || dp_is_untold(&w->pkt, w->wrap.segment_bytes) || !dp_answerable(&w->pkt) ||
	    dp_eth_is_group(skb, DP_BY_TC))
		return DP_OUT(DP_R_TOO_BIG, TC_ACT_SHOT);
	if (!dp_rate_take(DP_RATE_ERROR, DP_RATE_ERROR_MAX))
		return DP_OUT(DP_R_ICMP_LIMITED, TC_ACT_SHOT);
	if (dp_too_big_make(skb, w, mtu))
		return DP_OUT(DP_R_TOO_BIG, TC_ACT_SHOT);
	return DP_OUT(DP_R_TOO_BIG_SENT, dp_send_back(skb));
}

/* ---- A reply that is too big for the uplink ---- */

/* The reply came through the mesh, and the error goes to its worker. */
/* Work: reads path, pkt, route, tunnel; changes bytes, wrap. */
__noinline enum dp_end dp_reply_too_big(struct __sk_buff *skb, struct dp_work *w)
{
	const enum dp_end dropped = DP_OUT(DP_R_REPLY_TOO_BIG, TC_ACT_SHOT);

	if (!w || dp_reply_error_make(skb, w))
		return dropped;
	dp_wrap_set(w, w->tunnel.from_idx, DP_GRE_KEY(0, 0), 0, DP_ETH_BYTES,
		    skb->len - DP_ETH_BYTES);
	if (dp_encap(skb, w, DP_BARE))
		return dropped;
	return DP_OUT(DP_R_REPLY_TOO_BIG, dp_send_wrapped(skb, w));
}

/* ---- No service ---- */

/* The reset that answers `old`, which was followed by `payload` bytes (RFC 9293, 3.10.7.1). */
static __always_inline void dp_reset_fill(struct tcphdr *tcp, const struct tcphdr *old,
					  __u32 payload)
{
	__builtin_memset(tcp, 0, sizeof(*tcp));
	tcp->source = old->dest;
	tcp->dest = old->source;
	tcp->doff = sizeof(*tcp) / 4;
	tcp->rst = 1;
	if (old->ack) {
		tcp->seq = old->ack_seq;
		return;
	}
	tcp->ack = 1;
	tcp->ack_seq = bpf_htonl(bpf_ntohl(old->seq) + payload + old->syn + old->fin);
}

/* Makes the segment the reset that answers it. 0, or negative: it can't be answered, and may be half done. */
/* Work: reads pkt; changes bytes. */
__noinline int dp_reset_make(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 head, payload;
	struct tcphdr old, reset;
	int is_partial;
	__u64 sum;

	if (!w || w->pkt.frag || (w->pkt.tcp_flags & DP_TCP_RST))
		return -1;
	head = w->pkt.l4_off - w->pkt.l3_off;
	if (dp_has_options(&w->pkt) || w->pkt.l3_bytes < head + w->pkt.l4_bytes ||
	    bpf_skb_load_bytes(skb, w->pkt.l4_off, &old, sizeof(old)))
		return -1;
	payload = w->pkt.l3_bytes - head - w->pkt.l4_bytes;
	is_partial = dp_trim(skb, &w->pkt, w->pkt.l4_off + sizeof(old));
	if (is_partial < 0)
		return -1;
	dp_reset_fill(&reset, &old, payload);
	/* A checksum that is still to be done begins as the pseudo header's sum. */
	sum = dp_pseudo_sum(&w->pkt, IPPROTO_TCP, sizeof(reset));
	reset.check = is_partial ? dp_csum_fold(sum) : dp_tcp_check(&reset, sum);
	if (dp_store(skb, w->pkt.l4_off, &reset, sizeof(reset)))
		return -1;
	return -dp_answer_put(skb, w, IPPROTO_TCP, sizeof(reset));
}

static __always_inline int dp_refusal_make(struct __sk_buff *skb, struct dp_work *w)
{
	if (w->pkt.l4_proto == IPPROTO_TCP)
		return dp_reset_make(skb, w);
	if (w->pkt.family == 4)
		return dp_error_make(skb, w, DP_ICMP4_UNREACH << 8 | DP_ICMP4_NO_PORT, 0);
	return dp_error_make(skb, w, DP_ICMP6_UNREACH << 8 | DP_ICMP6_NO_PORT, 0);
}

/* `reason`: how a packet that cannot be answered is counted. */
/* Work: reads pkt; changes bytes. */
__noinline enum dp_end dp_reject_tc(struct __sk_buff *skb, struct dp_work *w, __u32 reason)
{
	if (!w || !dp_answerable(&w->pkt) || dp_eth_is_group(skb, DP_BY_TC))
		return DP_OUT(reason, TC_ACT_SHOT);
	if (!dp_rate_take(DP_RATE_ERROR, DP_RATE_ERROR_MAX))
		return DP_OUT(DP_R_ICMP_LIMITED, TC_ACT_SHOT);
	if (dp_refusal_make(skb, w))
		return DP_OUT(reason, TC_ACT_SHOT);
	return DP_OUT(DP_R_REJECTED, dp_send_back(skb));
}

#endif
