/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_icmp_edge.h - ICMP to VIPs and about flows. The packet is in dp_work.pkt.
 *
 * Echo      answered by the edge itself, within a limit; no backend hears of it
 * Errors    one about a reply (from a router, or from the client) goes where the reply came from; one about a client's
 *           packet (from a backend, its machine, a router behind it) goes out to the client in the VIP's name.
 *           dp_work.embed is the quoted packet, always as the client sees it: source client, destination service
 * MTU       a too-big's figure stands as it is: it speaks of the bare packet, and our tunnel carries what exceeds it
 */
#ifndef DP_ICMP_EDGE_H
#define DP_ICMP_EDGE_H

#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_error.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_work.h"

static __always_inline int dp_icmp_is_echo(const struct dp_pkt *p)
{
	return p->icmp_type == (p->family == 4 ? DP_ICMP4_ECHO : DP_ICMP6_ECHO) && !p->icmp_code;
}

/* Neighbours asking for each other: the host's own business, also where a VIP is on the link. */
static __always_inline int dp_icmp_is_neighbour(const struct dp_pkt *p)
{
	return p->family == 6 && (p->icmp_type == DP_ICMP6_NS || p->icmp_type == DP_ICMP6_NA);
}

/* May this source be answered? Not one that stands for nobody or for many. */
static __always_inline int dp_answerable(const struct dp_pkt *p)
{
	__u8 first = p->src[12];

	if (p->family == 4)
		return first && first != 127 && first < 224;
	return p->src[0] != 0xff && !dp_addr_is_zero(p->src);
}

/* The owner of the flow that dp_work.embed is of: 0 with dp_work.choice filled in, or the reason to drop. */
/* Work: reads embed, pkt; changes choice. */
__noinline enum dp_reason dp_icmp_pick(struct dp_work *w)
{
	struct dp_self *self = dp_self_get();
	struct dp_svc *svc;

	if (!w || !self || !dp_addr_same(w->embed.dst, w->pkt.dst))
		return DP_R_ICMP_UNKNOWN;
	w->choice.svc_idx = dp_port_word(w->embed.dst, w->embed.l4_proto, w->embed.dport_be);
	if (w->choice.svc_idx & DP_PORT_BLOCK)
		return dp_pick_block(w->choice.svc_idx, &w->choice);
	svc = w->choice.svc_idx ? dp_svc_get(w->choice.svc_idx) : 0;
	if (!svc)
		return DP_R_ICMP_UNKNOWN;
	return dp_pick(&w->embed, svc, self, &w->choice);
}

/* Sets the first byte of a word that its checksum follows: IPv4's TTL, or ICMP's type. Returns 0 on success. */
static __always_inline int dp_echo_put(void *ctx, const enum dp_caller by, __u32 off, __u8 value)
{
	__u16 word[2], old;

	if (dp_load_by(ctx, by, off, word, sizeof(word)))
		return -1;
	old = word[0];
	*(__u8 *)word = value;
	word[1] = dp_csum_apply(word[1], dp_csum_word(old, word[0]));
	return (int)dp_store_by(ctx, by, off, word, sizeof(word));
}

/* Swapping the addresses leaves the checksums as they are; the type changes, and the TTL. */
static __always_inline int dp_echo_rewrite(void *ctx, struct dp_work *w, const enum dp_caller by)
{
	const struct dp_pkt *p = &w->pkt;
	__u8 hops = DP_ANSWER_TTL;

	if (dp_swap_addrs(ctx, w, by, p->l3_off, p->family))
		return -1;
	if (p->family == 4)
		return dp_echo_put(ctx, by, p->l3_off + offsetof(struct iphdr, ttl), hops) ||
		       dp_echo_put(ctx, by, p->l4_off, DP_ICMP4_ECHO_REPLY);
	return dp_store_by(ctx, by, p->l3_off + offsetof(struct ipv6hdr, hop_limit), &hops, 1) ||
	       dp_echo_put(ctx, by, p->l4_off, DP_ICMP6_ECHO_REPLY);
}

/* Sent to our link address, or to everybody's? */
static __always_inline int dp_eth_is_group(void *ctx, const enum dp_caller by)
{
	__u8 first;

	return dp_load_by(ctx, by, 0, &first, 1) || (first & 1);
}

static __always_inline enum dp_step dp_echo(void *ctx, struct dp_work *w, const enum dp_caller by)
{
	if (dp_has_options(&w->pkt) || !dp_answerable(&w->pkt) || dp_eth_is_group(ctx, by))
		return DP_DROP(by, DP_R_ICMP_UNKNOWN);
	if (!dp_rate_take(DP_RATE_ECHO, DP_RATE_ECHO_MAX))
		return DP_DROP(by, DP_R_ICMP_LIMITED);
	if (dp_echo_rewrite(ctx, w, by) || dp_swap_bytes(ctx, w, by, 0, ETH_ALEN))
		return DP_DROP(by, DP_R_ENCAP_FAILED);
	return DP_STOP(DP_R_ECHO_ANSWERED, by == DP_BY_TC ? dp_send_back(ctx) : XDP_TX);
}

/* Client's side -> edge, to a VIP: DP_IS_ROW or DP_IS_BACKEND with dp_work.choice filled in, DP_IS_PASS, or the end. */
static __always_inline enum dp_step dp_icmp_edge(void *ctx, struct dp_work *w,
						 const enum dp_caller by)
{
	enum dp_reason reason = DP_R_ICMP_UNKNOWN;

	if (dp_icmp_is_echo(&w->pkt))
		return dp_echo(ctx, w, by);
	if (dp_icmp_is_neighbour(&w->pkt))
		return DP_IS_PASS;
	if (!(by == DP_BY_TC ? dp_embed_tc(ctx, w, 1) : dp_embed_xdp(ctx, w)))
		reason = dp_icmp_pick(w);
	if (reason)
		return DP_DROP(by, reason);
	return w->choice.svc_idx ? DP_IS_ROW : DP_IS_BACKEND;
}

/* The tunnel is still on. DP_GO: it is about a service of ours and in that VIP's name, send it out. */
/* Work: reads pkt, tunnel; changes embed. */
__noinline enum dp_step dp_icmp_edge_out(struct __sk_buff *skb, struct dp_work *w)
{
	if (!w || dp_embed_tc(skb, w, 0) || !dp_addr_same(w->embed.src, w->pkt.dst) ||
	    !dp_addr_same(w->embed.dst, w->pkt.src))
		return DP_STOP(DP_R_ICMP_UNKNOWN, TC_ACT_SHOT);
	if (!dp_port_admits(dp_port_word(w->embed.dst, w->embed.l4_proto, w->embed.dport_be),
			    w->tunnel.from_idx))
		return DP_STOP(DP_R_REPLY_NOT_SERVICE, TC_ACT_SHOT);
	return DP_GO;
}

#endif
