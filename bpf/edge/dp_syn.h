/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_syn.h - SYN floods: while one lasts, a source must prove that it gets our packets before its SYN is let in.
 *
 * XDP       answers the SYN with an ACK of a keyed number, not the client's. A TCP that did send the SYN answers with
 *           a reset of exactly that sequence number (RFC 9293, 3.10.7.3) and sends its SYN again; the source address
 *           is proved now. A spoofed source never sees the number. Nothing is kept until then
 * TC        alone can't answer: SYNs beyond the rate are dropped
 * State     on when a service gets more than syn_pps SYNs a second; off when those of sources not proved have been under
 *           half of that for DP_SYN_HOLD_S
 * Why so    docs/adr/0006
 */
#ifndef DP_SYN_H
#define DP_SYN_H

#include "bpf/edge/dp_meter.h"
#include "bpf/lib/dp_error.h"
#include "bpf/lib/dp_work.h"

#define DP_SYN_HOLD_S 10
#define DP_SYN_PROVED_S                                                                            \
	300 /* a proof is good for so long; it is not renewed, for a SYN proves nothing */
#define DP_SYN_MINUTE_SHIFT 6	   /* a cookie is good for one to two times 64 seconds */
#define DP_SYN_TAG 0x736b6f6f63ull /* keeps cookies apart from the flow hashes of the same key */
#define DP_SYN_FRAME_BYTES 60u	   /* the least that Ethernet carries */

/* What a client that has dp_work.pkt's addresses and ports must send back. The upper half is good for a sequence number. */
static __noinline __u64 dp_syn_cookie(struct dp_work *w, __u32 minute)
{
	const dp_word32 *s = (const void *)w->pkt.src, *d = (const void *)w->pkt.dst;
	struct dp_self *self = dp_self_get();
	struct dp_sip sip;

	if (!self)
		return 0;
	dp_sip_init(&sip, self->seed);
	dp_sip_word(&sip, DP_SYN_TAG);
	dp_sip_word(&sip, dp_word64(s));
	dp_sip_word(&sip, dp_word64(s + 2));
	dp_sip_word(&sip, dp_word64(d));
	dp_sip_word(&sip, dp_word64(d + 2));
	dp_sip_word(&sip, (__u64)w->pkt.dport_be << 48 | (__u64)w->pkt.sport_be << 32 | minute);
	return dp_sip_final(&sip);
}

static __always_inline int dp_syn_is_proved(const struct dp_pkt *p)
{
	__u64 *until = bpf_map_lookup_elem(&dp_proved, p->src);

	return until && *until > bpf_jiffies64();
}

/* Counts a SYN of a service. Not 0: it is under a flood. */
static __always_inline int dp_syn_is_flood(struct dp_gate *g, __u32 syn_pps, __u32 is_dry)
{
	__u64 now = dp_meter_now(), cost = dp_meter_cost(syn_pps), until = g->syn_until;
	__u32 is_on = until > now;

	if (is_on)
		cost *= 2; /* to half of the rate */
	if (dp_meter_take(&g->syn_due, now, cost, 0, is_dry))
		return is_on;
	/* Every CPU comes here with every SYN of a flood: write once a second. */
	if (!is_dry && until < now + (DP_SYN_HOLD_S - 1) * dp_meter_second())
		*(volatile __u64 *)&g->syn_until = now + DP_SYN_HOLD_S * dp_meter_second();
	return 1;
}

static __always_inline void dp_syn_swap_eth(struct ethhdr *eth)
{
	__u8 mac[ETH_ALEN];

	__builtin_memcpy(mac, eth->h_dest, ETH_ALEN);
	__builtin_memcpy(eth->h_dest, eth->h_source, ETH_ALEN);
	__builtin_memcpy(eth->h_source, mac, ETH_ALEN);
}

/* The whole TCP header of the answer, but its checksum. */
static __always_inline void dp_syn_fill_tcp(struct tcphdr *tcp, __u64 cookie)
{
	__be16 port_be = tcp->source;

	tcp->source = tcp->dest;
	tcp->dest = port_be;
	tcp->seq = (__be32)(cookie >> 32);
	tcp->ack_seq = (__be32)cookie;
	((__u8 *)tcp)[12] = sizeof(*tcp) / 4 << 4;
	((__u8 *)tcp)[13] = DP_TCP_ACK; /* without SYN: connection tracking lets it through */
	tcp->window = 0;
	tcp->check = 0;
	tcp->urg_ptr = 0;
}

/* The one number that would make it a real answer. */
static __always_inline int dp_syn_is_right(const struct tcphdr *tcp, __u64 cookie)
{
	return (__be32)cookie == bpf_htonl(bpf_ntohl(tcp->seq) + 1);
}

static __always_inline int dp_syn_rewrite(struct xdp_md *ctx, const struct dp_pkt *p,
					  const __u32 family, __u64 cookie)
{
	struct ethhdr *eth = (void *)(long)ctx->data;
	struct tcphdr *tcp = (void *)(eth + 1) + dp_ip_bytes(family);

	if ((void *)(tcp + 1) > (void *)(long)ctx->data_end || dp_syn_is_right(tcp, cookie))
		return -1;
	dp_syn_swap_eth(eth);
	dp_answer_fill(eth + 1, p, family, IPPROTO_TCP, sizeof(*tcp));
	dp_syn_fill_tcp(tcp, cookie);
	tcp->check = dp_tcp_check(tcp, dp_pseudo_sum(p, IPPROTO_TCP, sizeof(*tcp)));
	return 0;
}

/* Makes the SYN the answer to itself. Headers with options are not answered. 0, or negative: drop it. */
static __always_inline int dp_syn_answer(struct xdp_md *ctx, struct dp_work *w)
{
	__u64 cookie = dp_syn_cookie(w, dp_now_s() >> DP_SYN_MINUTE_SHIFT);
	__u32 bytes = ctx->data_end - ctx->data, want = w->pkt.l4_off + sizeof(struct tcphdr);

	if (w->pkt.frag || dp_has_options(&w->pkt))
		return -1;
	if (w->pkt.family == 4 ? dp_syn_rewrite(ctx, &w->pkt, 4, cookie)
			       : dp_syn_rewrite(ctx, &w->pkt, 6, cookie))
		return -1;
	if (want < DP_SYN_FRAME_BYTES)
		want = DP_SYN_FRAME_BYTES;
	if (bytes <= want)
		return 0;
	return bpf_xdp_adjust_tail(ctx, (int)want - (int)bytes) ? -1 : 0;
}

/* A reset: is it the proof? */
static __always_inline enum dp_step dp_syn_reset(struct xdp_md *ctx, struct dp_work *w)
{
	__u32 minute = dp_now_s() >> DP_SYN_MINUTE_SHIFT;
	__u64 until;
	__be32 seq_be;

	if (w->pkt.frag || bpf_xdp_load_bytes(ctx, w->pkt.l4_off + offsetof(struct tcphdr, seq),
					      &seq_be, sizeof(seq_be)))
		return DP_GO;
	if (seq_be != (__be32)dp_syn_cookie(w, minute) &&
	    seq_be != (__be32)dp_syn_cookie(w, minute - 1))
		return DP_GO;
	until = bpf_jiffies64() + DP_SYN_PROVED_S * (dp_hz ? dp_hz : 250);
	(void)bpf_map_update_elem(&dp_proved, w->pkt.src, &until, BPF_ANY);
	return DP_STOP(DP_R_SYN_PROVED, XDP_DROP);
}

static __always_inline int dp_syn_is_syn(const struct dp_pkt *p)
{
	return (p->tcp_flags & (DP_TCP_SYN | DP_TCP_ACK | DP_TCP_RST)) == DP_TCP_SYN;
}

/* Is a SYN of this service to be challenged in XDP? Not 0: yes. is_dry: it isn't counted. */
static __always_inline int dp_syn_is_asked(const struct dp_pkt *p, struct dp_gate *g,
					   const struct dp_svc *svc, __u32 is_dry)
{
	if (!dp_syn_is_syn(p))
		return 0;
	if (g->syn_until > dp_meter_now() && dp_syn_is_proved(p))
		return 0;
	return dp_syn_is_flood(g, svc->syn_pps, is_dry);
}

/* A TCP packet of a service with syn_pps, which is in dp_work. DP_GO: let in; else how the program ends. */
static __always_inline enum dp_step dp_syn_xdp(struct xdp_md *ctx, struct dp_work *w,
					       struct dp_gate *g, const struct dp_svc *svc)
{
	if ((w->pkt.tcp_flags & (DP_TCP_SYN | DP_TCP_RST)) == DP_TCP_RST)
		return dp_syn_reset(ctx, w);
	if (!dp_syn_is_asked(&w->pkt, g, svc, 0))
		return DP_GO;
	if (dp_syn_answer(ctx, w))
		return DP_STOP(DP_R_SYN_LIMITED, XDP_DROP);
	return DP_STOP(DP_R_SYN_CHALLENGED, XDP_TX);
}

/* The same without an answer: 0, or the reason. XDP may have let it in already, and can't say so without metadata. Its word
 * is behind this one by no more than that packet's way, so with some to spare none of those is refused, even when a flood has begun
 * meanwhile. Fragments it leaves to us: they get nothing of what is spared, and while it challenges only those of proved sources
 * get in. */
static __always_inline enum dp_reason dp_syn_tc(const struct dp_pkt *p, struct dp_gate *g,
						const struct dp_svc *svc)
{
	__u64 now = dp_meter_now(), spare = p->frag ? 0 : dp_meter_second() / 8;
	__u32 is_flood = g->syn_until > now;

	if (!dp_syn_is_syn(p))
		return 0;
	if (is_flood && dp_syn_is_proved(p))
		return 0;
	if (!(is_flood && p->frag) &&
	    dp_meter_take(&g->syn_tc_due, now, dp_meter_cost(svc->syn_pps), spare, 0))
		return 0;
	return !is_flood && dp_syn_is_proved(p) ? 0 : DP_R_SYN_LIMITED;
}

#endif
