/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_gate.h - lists and limits of a service, judged at the edge. The packet is in dp_work.pkt, its service in
 * dp_work.choice.svc_idx. DP_GO: let in; else how the program ends.
 *
 * Order     lists, SYN flood, the source's rate, the service's rate: what is refused earlier costs the later ones nothing
 * Lists     dp_filter: of every service (the operator's), then the service's own; within one list the longest prefix
 *           wins. A deny of the first can't be overruled by a service; an allow there only makes a hole in a wider
 *           deny, it opens no closed service
 * Rates     dp_meter.h, for all CPUs together; a CPU takes a service's packets in small lots
 */
#ifndef DP_GATE_H
#define DP_GATE_H

#include "bpf/edge/dp_meter.h"
#include "bpf/edge/dp_syn.h"
#include "bpf/lib/dp_work.h"

/* The longest prefix of this list that matches the source: enum dp_filter_verb, 0 = none. */
static __always_inline __u32 dp_filter_ask(const struct dp_pkt *p, __u32 svc_id)
{
	struct dp_filter_key key __attribute__((aligned(8)));
	__u32 *verb;

	key.prefix_bits = 32 + 128;
	key.svc_id = svc_id;
	dp_addr_copy(key.addr, p->src);
	verb = bpf_map_lookup_elem(&dp_filter, &key);
	return verb ? *verb : 0;
}

static __always_inline int dp_gate_is_denied(const struct dp_pkt *p, const struct dp_svc *svc)
{
	struct dp_ctl *ctl = dp_ctl_get();
	__u32 verb = 0;

	if (ctl && (ctl->flags & DP_CTL_FILTER) && dp_filter_ask(p, 0) == DP_FILTER_DENY)
		return 1;
	if (!(svc->flags & DP_SVC_GATE))
		return 0;
	if (svc->flags & DP_SVC_FILTER)
		verb = dp_filter_ask(p, svc->svc_id);
	if (svc->flags & DP_SVC_CLOSED)
		return verb != DP_FILTER_ALLOW;
	return verb == DP_FILTER_DENY;
}

/* A CPU takes a 4096th of a second's packets beyond what it needs now, at most so many: 64 CPUs that hold a lot each
 * are 1.6 % of a second. */
#define DP_LOT_SHIFT 12
#define DP_LOT_MAX 32u

static __always_inline int dp_gate_service(__u32 svc_idx, struct dp_gate *g, __u32 pps,
					   __u32 packets, __u32 is_dry)
{
	struct dp_lot *lot = bpf_map_lookup_elem(&dp_lot, &svc_idx);
	__u32 left, more = pps >> DP_LOT_SHIFT;
	__u64 now = dp_meter_now();

	if (!lot)
		return 0;
	left = now - lot->taken < dp_meter_second() ? lot->left : 0;
	if (left < packets) {
		if (more > DP_LOT_MAX)
			more = DP_LOT_MAX;
		if (!dp_meter_take(&g->due, now, dp_meter_cost(pps) * (packets + more), 0, is_dry))
			return 0;
		lot->taken = is_dry ? lot->taken : now;
		left += packets + more;
	}
	if (!is_dry)
		lot->left = left - packets;
	return 1;
}

/* Keeps the first `bits` of a 16-byte address. */
static __always_inline void dp_addr_mask(__u8 *addr, __u32 bits)
{
	dp_word32 *word = (void *)addr;

	for (__u32 i = 0; i < 4; i++) {
		__u32 keep = bits > 32 ? 32 : bits;

		word[i] &= keep ? bpf_htonl(0xffffffffu << (32 - keep)) : 0;
		bits -= keep;
	}
}

static __always_inline int dp_gate_source(const struct dp_pkt *p, __u32 svc_idx,
					  const struct dp_svc *svc, __u32 packets, __u32 is_dry)
{
	struct dp_source_key key __attribute__((aligned(8)));
	__u64 *due, now = dp_meter_now();
	/* Without a policy, a source is one IPv4 address, or the IPv6 prefix of a household. */
	__u32 bits = p->family == 4 ? 96 + (svc->prefix4 ?: 32) : svc->prefix6 ?: 64;

	dp_addr_copy(key.addr, p->src);
	dp_addr_mask(key.addr, bits);
	key.svc_idx = svc_idx;
	key.pad = 0;
	due = bpf_map_lookup_elem(&dp_source, &key);
	if (!due) {
		if (is_dry)
			return 1;
		/* If it fails, another CPU was first, or there is no memory: then nothing is known of it. */
		(void)bpf_map_update_elem(&dp_source, &key, &now, BPF_NOEXIST);
		due = bpf_map_lookup_elem(&dp_source, &key);
		if (!due)
			return 1;
	}
	return dp_meter_take(due, now, dp_meter_cost(svc->source_pps) * packets, 0, is_dry);
}

/* The rates of a packet that stands for so many: 0, or the reason. */
static __always_inline enum dp_reason dp_gate_rates(const struct dp_pkt *p, __u32 svc_idx,
						    const struct dp_svc *svc, struct dp_gate *g,
						    __u32 packets, __u32 is_dry)
{
	if (svc->source_pps && !dp_gate_source(p, svc_idx, svc, packets, is_dry))
		return DP_R_RATE_SOURCE;
	if (svc->pps && !dp_gate_service(svc_idx, g, svc->pps, packets, is_dry))
		return DP_R_RATE_SERVICE;
	return 0;
}

/* An edge keeps no flows, so every datagram may be the first of one. */
static __always_inline int dp_may_begin_flow(const struct dp_pkt *p)
{
	if (p->frag == DP_FRAG_LATER)
		return 0;
	return p->l4_proto == IPPROTO_UDP || (p->l4_proto == IPPROTO_TCP && dp_syn_is_syn(p));
}

/* Counts a dropped packet for its service. `limited` is its number of segments, or 0 if it had no backend. */
static __always_inline void dp_count_drop(const struct dp_work *w, __u32 limited)
{
	struct dp_service_stat *s = dp_array_at(&dp_svc_stat, w->choice.svc_idx);

	if (s)
		s->drops += DP_DROPS(limited, dp_may_begin_flow(&w->pkt));
}

/* Is this packet refused when no backend takes it? Only if it begins a flow: a connection that is
 * established may still live on a backend that fails or drains, and must not be reset. */
static __always_inline int dp_is_refused(const struct dp_pkt *p, const struct dp_svc *svc)
{
	return (svc->flags & DP_SVC_REJECT) && dp_may_begin_flow(p);
}

/* With is_dry, nothing is taken from the rates: TC will ask again, or this is a trace. A trace answers nothing. */
static __always_inline enum dp_step dp_gate_check(void *ctx, const enum dp_caller by, __u32 is_dry)
{
	struct dp_work *w = dp_work_get();
	__u32 svc_idx = w ? w->choice.svc_idx : 0;
	struct dp_gate *g = bpf_map_lookup_elem(&dp_gate, &svc_idx);
	struct dp_svc *svc = dp_svc_get(svc_idx);
	enum dp_reason reason;

	if (!w || !svc || !g)
		return DP_GO;
	if (dp_gate_is_denied(&w->pkt, svc))
		return DP_DROP(by, DP_R_DENIED);
	if (!(svc->flags & DP_SVC_GATE))
		return DP_GO;
	if (svc->syn_pps && w->pkt.l4_proto == IPPROTO_TCP) {
		enum dp_step out = by == DP_BY_XDP ? dp_syn_xdp(ctx, w, g, svc) : DP_GO;

		if (out != DP_GO)
			return out;
		if (by == DP_BY_TC && dp_syn_tc(&w->pkt, g, svc))
			return DP_DROP(by, DP_R_SYN_LIMITED);
		if (by == DP_BY_TRACE && dp_syn_is_asked(&w->pkt, g, svc, 1))
			return DP_DROP(by, DP_R_SYN_CHALLENGED);
	}
	reason = dp_gate_rates(&w->pkt, svc_idx, svc, g, by == DP_BY_TC ? dp_packets(ctx) : 1,
			       is_dry);
	return reason ? DP_DROP(by, reason) : DP_GO;
}

/* Work: reads choice, pkt. */
__noinline enum dp_step dp_gate_xdp(struct xdp_md *ctx, __u32 is_dry)
{
	return dp_gate_check(ctx, DP_BY_XDP, is_dry);
}

/* Work: reads choice, pkt. */
__noinline enum dp_step dp_gate_tc(struct __sk_buff *skb)
{
	return dp_gate_check(skb, DP_BY_TC, 0);
}

/* What dp_gate_xdp() was only asked is taken after all: 0, or the reason. */
static __always_inline enum dp_reason dp_gate_take(struct dp_work *w)
{
	__u32 svc_idx = w->choice.svc_idx;
	struct dp_gate *g = bpf_map_lookup_elem(&dp_gate, &svc_idx);
	struct dp_svc *svc = dp_svc_get(svc_idx);

	if (!svc || !g || !(svc->flags & DP_SVC_GATE))
		return 0;
	return dp_gate_rates(&w->pkt, svc_idx, svc, g, 1, 0);
}

#endif
