/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_quick_edge.h - XDP's fast path on a fabric or inside a site. It keeps an ordinary packet in registers. */
#ifndef DP_QUICK_EDGE_H
#define DP_QUICK_EDGE_H

#include "bpf/abi/dp_owners_abi.h"
#include "bpf/edge/dp_edge.h"
#include "bpf/edge/dp_gate.h"
#include "bpf/edge/dp_select_backend.h"
#include "bpf/edge/dp_share.h"
#include "bpf/edge/dp_xdp_encap.h"
#include "bpf/edge/dp_xdp_pass.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"

/* Is this an ordinary packet: TCP or UDP, without IP options or extension headers? If so, fills *p. */
static __always_inline int dp_quick_parse(struct xdp_md *ctx, const __u32 family, struct dp_pkt *p)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;

	return dp_parse_plain(data, end, family, p) &&
	       !DP_RARE(!dp_is_tcp_udp(p) || dp_parse_l4(data, end, p));
}

/* The backend that the packet's connection id names, or 0. The packet is parsed again, because a copy of the caller's struct dp_pkt
 * would keep all of its fields in memory for every packet. */
static __always_inline __u32 dp_quick_quic(struct xdp_md *ctx, const __u32 family, __u32 svc_idx)
{
	struct dp_work *w = dp_work_get();

	if (!w || !dp_quick_parse(ctx, family, &w->pkt))
		return 0;
	w->choice.svc_idx = svc_idx;
	return dp_quic_xdp(ctx, w) == DP_IS_BACKEND ? w->choice.backend_idx : 0;
}

/* Writer edged; reader XDP. */
DP_MMAP_ARRAY(dp_owners, struct dp_owners, DP_OWNERS_ENTRIES(1 << 20));

static __always_inline __u32 dp_plain_owner(__u32 row)
{
	const volatile struct dp_owners *owners = dp_array_at(&dp_owners, row / DP_OWNERS_ROWS);

	return owners ? owners->of[row % DP_OWNERS_ROWS] : 0;
}

/* The owner of the flow's row, if that backend is up and the row remembers no other. Otherwise 0. */
static __always_inline __u32 dp_quick_owner(const struct dp_pkt *p, const struct dp_svc *svc,
					    const struct dp_self *self, struct dp_choice *c)
{
	__u32 hash = dp_packet_hash(p, svc, self), rows, row, owner;
	__u64 table = *(volatile __u64 *)&svc->table;
	struct dp_row *r;

	rows = dp_class_rows(DP_TABLE_CLASS(table));
	if (DP_RARE(!(table & DP_TABLE_VALID) || !rows))
		return 0;
	c->row = row = DP_TABLE_OFFSET(table) + dp_row_pick(hash, rows);
	owner = dp_plain_owner(row);
	if (!DP_RARE(!owner))
		return owner;
	r = dp_row_get(row);
	if (DP_RARE(!r || *(volatile __u32 *)&r->prev))
		return 0;
	if (DP_RARE(r->formers) && dp_is_ambiguous(p, svc))
		return 0;
	return *(volatile __u32 *)&r->owner;
}

/* DP_IS_ROW or DP_IS_BACKEND with *c and *ret_node filled in, DP_IS_PASS: for no VIP; or DP_GO. Takes nothing from any limit. */
static __always_inline enum dp_step dp_quick_choose(struct xdp_md *ctx, const struct dp_pkt *p,
						    struct dp_choice *c, struct dp_node **ret_node)
{
	struct dp_vip *vip = dp_vip_find(p->dst);
	struct dp_self *self;
	struct dp_ctl *ctl;
	struct dp_svc *svc;
	enum dp_step kind;
	__u32 backend_idx = 0;

	if (DP_RARE(!vip))
		return DP_IS_PASS;
	c->svc_idx = dp_svc_on_port(vip, p->l4_proto, p->dport_be);
	if (DP_RARE(vip->flags & DP_VIP_SHARED) &&
	    (!c->svc_idx || (vip->flags & DP_VIP_REMOTE) || dp_share_is_delivered(ctx, 1)))
		return DP_IS_PASS;
	if (DP_RARE(!c->svc_idx))
		return DP_GO;
	ctl = dp_ctl_get();
	if (!ctl || (DP_RARE(ctl->flags & DP_CTL_FILTER) && dp_filter_ask(p, 0) == DP_FILTER_DENY))
		return DP_GO;
	self = dp_self_get();
	if (DP_RARE(!self || !self->ready))
		return DP_GO;
	if (DP_RARE(c->svc_idx & DP_PORT_BLOCK)) {
		*ret_node = dp_backend_node(c->svc_idx & ~DP_PORT_BLOCK, c);
		c->svc_idx = 0;
		return *ret_node && !(p->tcp_flags & (DP_TCP_SYN | DP_TCP_RST)) ? DP_IS_BACKEND
										: DP_GO;
	}
	svc = dp_svc_get(c->svc_idx);
	/* hash=packet draws lots: who goes on to the full path would draw again. */
	if (DP_RARE(!svc || (svc->flags & (DP_SVC_GATE | DP_SVC_DISTANT)) ||
		    svc->hash == DP_HASH_PACKET))
		return DP_GO;
	if (DP_RARE(svc->flags & DP_SVC_QUIC))
		backend_idx = dp_quick_quic(ctx, p->family, c->svc_idx);
	kind = backend_idx ? DP_IS_BACKEND : DP_IS_ROW;
	if (!backend_idx)
		backend_idx = dp_quick_owner(p, svc, self, c);
	*ret_node = dp_backend_node(backend_idx, c);
	return DP_RARE(!*ret_node || ((*ret_node)->flags & DP_NODE_LOSSY)) ? DP_GO : kind;
}

/* Encapsulates the packet and sends it to l2. */
static __always_inline enum dp_step dp_quick_send(struct xdp_md *ctx, const struct dp_host *host,
						  const struct dp_pkt *p, const struct dp_choice *c,
						  const struct dp_l2 *l2, const __u32 outer_family)
{
	if (DP_RARE(outer_family == 4 ? !((const dp_word32 *)host->mesh_addr4)[3]
				      : !dp_overhead(host, l2->addr, 0)))
		return DP_GO;
	if (dp_fabric_make_room(ctx, host, p, dp_ip_bytes(outer_family) + DP_GRE_BYTES))
		return DP_GO;
	dp_stat_add(c->svc_idx, c->backend_idx, 1, p->l3_bytes);
	dp_transit_sent(DP_BE_NODE(c->backend_word), DP_BE_TOKEN(c->backend_word), p->l3_bytes);
	return dp_fabric_send(ctx, host, l2, outer_family, p,
			      DP_GRE_KEY(0, DP_BE_TOKEN(c->backend_word)), 0);
}

static __always_inline enum dp_step
dp_quick_fabric_as(struct xdp_md *ctx, const struct dp_host *host, const __u32 family)
{
	struct dp_choice c = {};
	struct dp_pkt p = {};
	struct dp_node *node;
	struct dp_l2 *l2;
	enum dp_step out;

	if (DP_RARE(!dp_quick_parse(ctx, family, &p) ||
		    !dp_parse_is_whole(&p, dp_frame_bytes(ctx)) || dp_syn_is_narrow(host, &p)))
		return DP_GO;
	out = dp_quick_choose(ctx, &p, &c, &node);
	if (DP_RARE(out == DP_GO))
		return out;
	if (DP_RARE(out == DP_IS_PASS))
		return dp_stop(DP_XDP_TO_HOST);
	l2 = dp_l2_of(DP_BE_NODE(c.backend_word), node);
	if (DP_RARE(!l2)) { /* the backend is on this node, or behind WireGuard */
		if (!dp_xdp_has_room(ctx))
			return DP_STOP(DP_R_LEFT_TO_TC, XDP_PASS);
		dp_stat_add(c.svc_idx, c.backend_idx, 1, p.l3_bytes);
		return dp_stop(dp_xdp_pass(ctx, out, &c));
	}
	dp_mark(&node->has_sent);
	return dp_addr_is_v4(l2->addr) ? dp_quick_send(ctx, host, &p, &c, l2, 4)
				       : dp_quick_send(ctx, host, &p, &c, l2, 6);
}

/* XDP on a public interface: how the program ends, or DP_GO. It is inlined, because the kernel's return thunks make a call expensive. */
static __always_inline enum dp_step dp_quick_fabric(struct xdp_md *ctx)
{
	struct dp_host *host = dp_host_get();
	const __be16 *proto_be = (void *)(long)ctx->data + offsetof(struct ethhdr, h_proto);

	if (DP_RARE(!host || !(host->flags & DP_HOST_FABRIC_OUT) ||
		    (void *)(proto_be + 1) > (void *)(long)ctx->data_end))
		return DP_GO;
	if (*proto_be == bpf_htons(ETH_P_IP))
		return dp_quick_fabric_as(ctx, host, 4);
	if (*proto_be == bpf_htons(ETH_P_IPV6))
		return dp_quick_fabric_as(ctx, host, 6);
	return DP_GO;
}

#endif
