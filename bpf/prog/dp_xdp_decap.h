/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_xdp_decap.h - removes the tunnel in XDP on a fabric. bpf/edge/dp_xdp_encap.h says which packets qualify. */
#ifndef DP_XDP_DECAP_H
#define DP_XDP_DECAP_H

#include "bpf/edge/dp_xdp_encap.h"
#include "bpf/edge/dp_xdp_pass.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"

/* The interface that has received the frame. Under a bond, XDP sees only the member's index. */
static __always_inline __u32 dp_fabric_ifindex(struct xdp_md *ctx, const struct dp_host *host)
{
	__u32 ifindex = ctx->ingress_ifindex;

	barrier_var(ifindex); /* the verifier refuses one load for both the context and a map */
	if (DP_RARE(host->flags & DP_HOST_BOND)) {
		const struct dp_site *site = dp_site_get();

		return site ? site->ifindex : host->mesh_ifindex;
	}
	return ifindex;
}

/* Is the outer header one that we would have written, for this machine? Then dp_work.tunnel has its GRE header. */
static __always_inline int dp_fabric_outer(struct xdp_md *ctx, struct dp_work *w,
					   const struct dp_host *host, const __u32 family,
					   void *from)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	const struct dp_gre *at = data + DP_ETH_BYTES + dp_ip_bytes(family);
	struct ethhdr *eth = data;
	struct dp_pkt outer;

	if ((void *)(at + 1) > end || eth->h_proto != dp_eth_proto(family) ||
	    !dp_parse_plain(data, end, family, &outer) || outer.l4_proto != IPPROTO_GRE ||
	    dp_ecn_in(eth + 1, family == 4) == DP_ECN_CE ||
	    !dp_addr_same(outer.dst, family == 4 ? host->mesh_addr4 : host->mesh_addr6))
		return 0;
	dp_addr_copy(from, outer.src);
	return at->flags_be == bpf_htons(DP_GRE_FLAG_KEY) &&
	       dp_gre_read(at, outer.l4_off, &w->tunnel);
}

/* 1 with the sender and the GRE header in dp_work.tunnel, and the inner packet in dp_work.pkt; 0: nothing for us, TC decides. */
static __always_inline int dp_fabric_read(struct xdp_md *ctx, struct dp_work *w,
					  const struct dp_host *host)
{
	__u32 frame_bytes = dp_frame_bytes(ctx), *node_idx;
	__u8 from[16] __attribute__((aligned(8)));

	if (!dp_fabric_outer(ctx, w, host, 4, from) && !dp_fabric_outer(ctx, w, host, 6, from))
		return 0;
	node_idx = dp_known_get(from);
	/* A card may hide a frame's VLAN from XDP. TC sees the VLAN, so it gets all frames that are not clearly from that node. */
	if (!node_idx ||
	    (dp_has_site && !dp_site_hear(*node_idx, dp_fabric_ifindex(ctx, host),
					  (void *)(long)ctx->data, (void *)(long)ctx->data_end)))
		return 0;
	w->tunnel.from_idx = *node_idx;
	if (dp_parse((void *)(long)ctx->data, (void *)(long)ctx->data_end, w->tunnel.inner_off,
		     (__be16)w->tunnel.inner_proto_be, &w->pkt))
		return 0;
	return dp_is_tcp_udp(&w->pkt) && !w->pkt.frag &&
	       w->pkt.l3_off + w->pkt.l3_bytes == frame_bytes &&
	       dp_parse_is_whole(&w->pkt, frame_bytes);
}

/* Takes the tunnel off: the Ethernet header moves to the inner packet. -1: no room, as it cannot be. */
static __always_inline int dp_fabric_strip(struct xdp_md *ctx, const struct dp_work *w,
					   struct ethhdr *eth)
{
	void *data, *end;

	eth->h_proto = (__be16)w->tunnel.inner_proto_be;
	if (bpf_xdp_adjust_head(ctx, (int)w->tunnel.inner_off - (int)DP_ETH_BYTES))
		return -1;
	data = (void *)(long)ctx->data;
	end = (void *)(long)ctx->data_end;
	if (data + sizeof(*eth) > end)
		return -1;
	__builtin_memcpy(data, eth, sizeof(*eth));
	return 0;
}

/* Worker: the bare packet and a verdict go to TC, which has the flow table and rewrites. */
/* Work: reads tunnel. */
__noinline enum dp_step dp_fabric_in(struct xdp_md *ctx, struct dp_work *w)
{
	struct dp_verdict *v;
	struct ethhdr eth;

	v = w && dp_xdp_has_room(ctx) ? dp_verdict_put(ctx, DP_VERDICT_TUNNEL) : 0;
	if (!v || (void *)(long)ctx->data + sizeof(eth) > (void *)(long)ctx->data_end)
		return DP_GO;
	v->key = w->tunnel.key;
	v->from_idx = w->tunnel.from_idx;
	__builtin_memcpy(&eth, (void *)(long)ctx->data, sizeof(eth));
	if (dp_fabric_strip(ctx, w, &eth))
		return DP_STOP(DP_R_ENCAP_FAILED, XDP_DROP);
	return DP_STOP(DP_R_FABRIC_IN, XDP_PASS);
}

/* Edge: a worker's reply, straight out of the uplink. DP_GO where that can't be done here: the reply of no service, a
 * machine that doesn't forward on the mesh interface (the kernel tells programs no next hop then), a neighbour unknown. */
/* Work: reads pkt, tunnel. */
__noinline enum dp_step dp_fabric_reply(struct xdp_md *ctx, struct dp_work *w)
{
	struct dp_host *host = dp_host_get();
	struct bpf_fib_lookup fib;
	struct ethhdr eth;
	__u32 svc_idx;

	if (!w || !host || !(host->flags & DP_HOST_FABRIC_REPLY))
		return DP_GO;
	svc_idx = dp_svc_at(w->pkt.src, w->pkt.l4_proto, w->pkt.sport_be);
	if (!svc_idx)
		return DP_GO;
	dp_fib_ask(&fib, &w->pkt, w->pkt.src, w->pkt.sport_be, w->pkt.dst, w->pkt.dport_be,
		   w->pkt.l3_bytes);
	if (!(host->flags & DP_HOST_UPLINKS))
		fib.ifindex = dp_fabric_ifindex(ctx, host); /* lo does not forward */
	if (bpf_fib_lookup(ctx, &fib, sizeof(fib), 0) != BPF_FIB_LKUP_RET_SUCCESS ||
	    !dp_fib_is_usable(host, &fib))
		return DP_GO;
	__builtin_memcpy(eth.h_dest, fib.dmac, sizeof(eth.h_dest));
	__builtin_memcpy(eth.h_source, fib.smac, sizeof(eth.h_source));
	if (dp_fabric_strip(ctx, w, &eth))
		return DP_STOP(DP_R_ENCAP_FAILED, XDP_DROP);
	dp_stat_reply_from(dp_transit_get(), w->tunnel.from_idx, w->tunnel.key, 1);
	dp_transit_leave(svc_idx, w->pkt.dst, (void *)(long)ctx->data, (void *)(long)ctx->data_end);
	if (fib.ifindex == ctx->ingress_ifindex)
		return DP_STOP(DP_R_FABRIC_REPLY, XDP_TX);
	return DP_STOP(DP_R_FABRIC_REPLY, bpf_redirect(fib.ifindex, 0));
}

static __always_inline enum dp_end dp_xdp_mesh_run(struct xdp_md *ctx)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();
	enum dp_step out = DP_GO;

	if (!DP_HAS_ETHERNET || !w || !host || !(host->flags & DP_HOST_FABRIC))
		return DP_OUT(DP_R_XDP_PASS, XDP_PASS);
	if (dp_fabric_read(ctx, w, host)) {
		dp_transit_heard(w->tunnel.from_idx, w->tunnel.key, w->pkt.l3_bytes);
		if (dp_mesh_l2 && !DP_GRE_KEY_FLAGS(w->tunnel.key))
			out = dp_fabric_in(ctx, w);
		else if (DP_GRE_KEY_FLAGS(w->tunnel.key) == DP_GRE_F_REPLY)
			out = dp_fabric_reply(ctx, w);
	}
	return out == DP_GO ? DP_OUT(DP_R_XDP_PASS, XDP_PASS) : dp_end_of(out);
}

/* A packet whose tunnel dp_fabric_in() took off: 1 with dp_work.tunnel filled in. */
static __always_inline int dp_fabric_took(struct __sk_buff *skb, struct dp_work *w,
					  const struct dp_host *host)
{
	struct dp_verdict *v = (void *)(long)skb->data_meta;

	if (!dp_mesh_l2 || !(host->flags & DP_HOST_FABRIC) ||
	    (void *)(v + 1) > (void *)(long)skb->data || v->magic != DP_VERDICT_MAGIC ||
	    v->version != DP_VERDICT_VERSION || v->verdict != DP_VERDICT_TUNNEL)
		return 0;
	w->tunnel =
		(struct dp_tunnel){.from_idx = v->from_idx, .edge_idx = v->from_idx, .key = v->key};
	return 1;
}

#endif
