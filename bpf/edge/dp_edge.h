/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_edge.h - what an edge makes of a packet from a client: the order of the questions, for XDP and TC alike.
 *
 * `by` is a constant in each caller. The trace runs the same code, but it takes nothing from a limit and answers nothing.
 * `is_dry` is for XDP that can leave TC no verdict. TC asks all questions again then, so XDP answers only what ends here and
 * takes nothing from any limit; fragments, whose first one leaves a note for the others, are TC's altogether.
 */
#ifndef DP_EDGE_H
#define DP_EDGE_H

#include "bpf/edge/dp_frag_edge.h"
#include "bpf/edge/dp_gate.h"
#include "bpf/edge/dp_icmp_edge.h"
#include "bpf/edge/dp_ptb.h"
#include "bpf/edge/dp_quic.h"
#include "bpf/edge/dp_select_backend.h"
#include "bpf/edge/dp_share.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"

/* To a VIP with DP_VIP_REJECT, on a port without a service; or to a service with DP_SVC_REJECT.
 * XDP lets as many through as one CPU may answer. */
static __always_inline enum dp_step dp_edge_reject(void *ctx, struct dp_work *w,
						   enum dp_reason reason, const enum dp_caller by)
{
	if (by == DP_BY_TRACE)
		return DP_DROP(by, DP_R_REJECTED);
	if (by == DP_BY_TC)
		return dp_stop(dp_reject_tc(ctx, w, reason));
	if (!dp_rate_take(DP_RATE_REJECT, DP_RATE_ERROR_MAX))
		return DP_DROP(by, DP_R_ICMP_LIMITED);
	return DP_STOP(DP_R_XDP_PASS, XDP_PASS);
}

/* Limits and lists, where the service has some: DP_GO, or the outcome. */
static __always_inline enum dp_step dp_edge_gate(void *ctx, const struct dp_work *w,
						 const struct dp_svc *svc, const enum dp_caller by,
						 __u32 is_dry)
{
	struct dp_ctl *ctl = dp_ctl_get();
	enum dp_step out;

	if (!svc || !ctl)
		return DP_DROP(by, DP_R_NO_SERVICE);
	if (!(svc->flags & DP_SVC_GATE) && !(ctl->flags & DP_CTL_FILTER))
		return DP_GO;
	if (by == DP_BY_TRACE)
		return dp_gate_check(ctx, by, 1);
	out = by == DP_BY_XDP ? dp_gate_xdp(ctx, is_dry) : dp_gate_tc(ctx);
	/* A client that is challenged continues its connection. */
	if (out != DP_GO && DP_OUT_REASON(out) != DP_R_SYN_CHALLENGED &&
	    DP_OUT_REASON(out) != DP_R_SYN_PROVED)
		dp_count_drop(w, by == DP_BY_TC ? dp_packets(ctx) : 1);
	return out;
}

/* To a VIP, but not a packet with ports: ICMP, a later fragment, another protocol. */
static __always_inline enum dp_step dp_edge_odd(void *ctx, struct dp_work *w,
						const enum dp_caller by)
{
	enum dp_reason reason;
	enum dp_step out;

	if (by == DP_BY_TRACE || (!w->pkt.frag && !dp_is_icmp(&w->pkt)))
		return DP_DROP(by, DP_R_PROTO_UNSUPPORTED);
	if (!w->pkt.frag)
		return dp_icmp_edge(ctx, w, by);
	reason = dp_frag_edge_in();
	if (reason)
		return DP_DROP(by, reason);
	out = dp_edge_gate(ctx, w, dp_svc_get(w->choice.svc_idx), by, 0);
	return out == DP_GO ? DP_IS_BACKEND : out;
}

/* To a port of an outbound block. Only the worker knows whether the packet is a reply. */
static __always_inline enum dp_step dp_edge_block(void *ctx, struct dp_work *w,
						  const enum dp_caller by)
{
	const struct dp_pkt *p = &w->pkt;
	enum dp_step out;

	if (dp_pick_block(w->choice.svc_idx, &w->choice) ||
	    (p->tcp_flags & (DP_TCP_SYN | DP_TCP_ACK)) == DP_TCP_SYN)
		return DP_DROP(by, DP_R_OUTBOUND_NO_FLOW);
	out = dp_edge_gate(ctx, w, dp_svc_get(0), by, 0);
	if (out != DP_GO)
		return out;
	return p->frag && dp_frag_edge_note() ? DP_DROP(by, DP_R_FRAGMENT) : DP_IS_BACKEND;
}

static __always_inline int dp_xdp_can_send(void)
{
	struct dp_host *host = DP_HAS_ETHERNET ? dp_host_get() : 0;

	return host && (host->flags & DP_HOST_FABRIC_OUT);
}

/* DP_IS_PASS, DP_IS_ROW or DP_IS_BACKEND with dp_work.choice filled in, or how the program ends. parse_rc is what the parser said:
 * a malformed packet is dropped only if it is for a VIP. is_public: the packet is not this machine's own. */
static __always_inline enum dp_step dp_edge(void *ctx, struct dp_work *w, enum dp_reason parse_rc,
					    const enum dp_caller by, __u32 is_dry,
					    const int is_public)
{
	const struct dp_pkt *p = &w->pkt;
	struct dp_self *self;
	struct dp_vip *vip;
	struct dp_svc *svc;
	enum dp_reason reason;
	enum dp_step out;

	w->choice = (struct dp_choice){};
	if (!p->has_addrs)
		return DP_IS_PASS;
	vip = dp_vip_find(p->dst);
	if (!vip)
		return DP_IS_PASS;
	if (is_public && (vip->flags & DP_VIP_SHARED) &&
	    ((vip->flags & DP_VIP_REMOTE) || dp_share_is_delivered(ctx, by != DP_BY_TC) ||
	     !dp_share_has_service(ctx, w, vip, by != DP_BY_TC)))
		return DP_IS_PASS;
	if (parse_rc)
		return DP_DROP(by, parse_rc);
	self = dp_self_get();
	if (!self || !self->ready)
		return DP_DROP(by, DP_R_NOT_READY);
	if (is_dry && p->frag)
		return DP_STOP(DP_R_LEFT_TO_TC, XDP_PASS);
	if (!dp_is_tcp_udp(p) || p->frag == DP_FRAG_LATER)
		return dp_edge_odd(ctx, w, by);
	w->choice.svc_idx = dp_svc_on_port(vip, p->l4_proto, p->dport_be);
	if (!w->choice.svc_idx) {
		if (!(vip->flags & DP_VIP_REJECT))
			return DP_DROP(by, DP_R_NO_SERVICE);
		return dp_edge_reject(ctx, w, DP_R_NO_SERVICE, by);
	}
	if (DP_RARE(w->choice.svc_idx & DP_PORT_BLOCK))
		return dp_edge_block(ctx, w, by);
	svc = dp_svc_get(w->choice.svc_idx);
	out = dp_edge_gate(ctx, w, svc, by, is_dry);
	if (!svc || out != DP_GO)
		return out;
	/* TC will choose. XDP needs a choice only to send the packet itself, or to drop it for a service without backends. */
	if (by == DP_BY_XDP && is_dry && svc->table && !(svc->flags & DP_SVC_REJECT) &&
	    !dp_xdp_can_send())
		return DP_STOP(DP_R_LEFT_TO_TC, XDP_PASS);
	if ((svc->flags & DP_SVC_QUIC) &&
	    (by == DP_BY_TC ? dp_quic_tc(ctx, w) : dp_quic_xdp(ctx, w)) == DP_IS_BACKEND)
		return DP_IS_BACKEND;
	reason = dp_pick(p, svc, self, &w->choice);
	if (reason)
		return DP_DROP(by, reason);
	if (by != DP_BY_TRACE && DP_RARE(svc->flags & DP_SVC_LEFT))
		dp_follow_lists(w);
	/* What follows a first fragment has no ports. */
	if (p->frag == DP_FRAG_FIRST && dp_frag_edge_note())
		return DP_DROP(by, DP_R_FRAGMENT);
	return w->choice.backend_idx ? DP_IS_ROW : DP_IS_BACKEND;
}

/* May this packet, or the one that this ICMP error quotes, belong to a flow on a backend that fails or drains? */
static __always_inline int dp_edge_is_orphan(const struct dp_work *w)
{
	struct dp_workers *workers = dp_workers_get(w->choice.svc_idx);
	struct dp_svc *svc = dp_svc_get(w->choice.svc_idx);

	if (!svc || !workers || w->pkt.frag || svc->hash == DP_HASH_PACKET)
		return 0;
	return dp_is_midstream(&w->pkt) || dp_is_icmp(&w->pkt) ||
	       ((workers->flags & DP_WORKERS_DRAINED) && dp_is_ambiguous(&w->pkt, svc));
}

/* The owner in dp_work.choice is suspect. Is the packet an orphan, whose flow is first sought on the reachable nodes? */
/* Work: reads choice, pkt. */
__noinline int dp_edge_searches_first(struct dp_work *w)
{
	struct dp_workers *workers = w ? dp_workers_get(w->choice.svc_idx) : 0;

	return workers && (workers->flags & DP_WORKERS_SEARCH_FIRST) && dp_edge_is_orphan(w);
}

/* For a packet from a public interface: `out` of dp_edge(), unless that found no usable backend.
 * Then the packet may be refused, or TC looks for its flow: DP_IS_ORPHAN.
 * This machine's own packets do not come here, because the network's next edge may serve them. */
static __always_inline enum dp_step dp_edge_unserved(void *ctx, struct dp_work *w, enum dp_step out,
						     const enum dp_caller by)
{
	struct dp_svc *svc;

	if (DP_OUT_REASON(out) != DP_R_NO_BACKEND)
		return out;
	svc = dp_svc_get(w->choice.svc_idx);
	if (by != DP_BY_TRACE && dp_edge_is_orphan(w))
		return by != DP_BY_TC ? DP_STOP(DP_R_LEFT_TO_TC, XDP_PASS) : DP_IS_ORPHAN;
	if (by != DP_BY_TRACE)
		dp_count_drop(w, 0);
	if (!svc || !dp_is_refused(&w->pkt, svc))
		return out;
	return dp_edge_reject(ctx, w, DP_R_NO_BACKEND, by);
}

/* No worker has the flow of an orphan that entered here. Its client gets a reset if the packet is
 * in mid-stream, and a refusal if the service has reject=on. How the program ends. */
/* Work: reads choice, tunnel; changes bytes, embed, path, pkt, route. */
__noinline enum dp_end dp_edge_orphan_end(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_host *host = dp_host_get();
	struct dp_svc *svc = w ? dp_svc_get(w->choice.svc_idx) : 0;
	enum dp_end out;

	if (svc)
		dp_count_drop(w, 0);
	if (!host || !svc || !(dp_is_midstream(&w->pkt) || dp_is_refused(&w->pkt, svc)))
		return DP_OUT(DP_R_NO_BACKEND, TC_ACT_SHOT);
	if (!w->path.is_mesh)
		return dp_reject_tc(skb, w, DP_R_NO_BACKEND);
	if (dp_tunnel_strip(skb, w) || dp_enframe(skb, w))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	out = dp_reject_tc(skb, w, DP_R_NO_BACKEND);
	if (DP_OUT_REASON(out) != DP_R_REJECTED)
		return out;
	/* The packet came back through the mesh, but the client is behind an uplink. */
	dp_route_find(skb, w, host, w->pkt.dst, w->pkt.dport_be, w->pkt.src, w->pkt.sport_be,
		      skb->len - DP_ETH_BYTES);
	return DP_OUT(DP_R_REJECTED, dp_route_send(w));
}

#endif
