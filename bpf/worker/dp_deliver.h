/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_deliver.h - a client's packet, bare, to the backend on this machine. */
#ifndef DP_DELIVER_H
#define DP_DELIVER_H

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_frag_table.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_alias.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_conntrack_in.h"
#include "bpf/worker/dp_copy.h"
#include "bpf/worker/dp_frag_worker.h"
#include "bpf/worker/dp_icmp_worker.h"
#include "bpf/worker/dp_outbound_flow.h"
#include "bpf/worker/dp_relay.h"
#include "bpf/worker/dp_search.h"
#include "bpf/worker/dp_outcome.h"
#include "bpf/worker/dp_receipt.h"
#include "bpf/worker/dp_tag.h"

static __always_inline __u32 dp_deliver_reason(const struct dp_work *w, __u32 of_worker)
{
	if (dp_is_icmp(&w->pkt))
		return DP_R_ICMP_DELIVERED;
	if (w->hop.reason)
		return w->hop.reason;
	return dp_frag_reason(&w->pkt, w->path.is_mesh ? of_worker : DP_R_LOCAL_DELIVERED);
}

static __always_inline enum dp_end dp_deliver_bridge(struct __sk_buff *skb, struct dp_work *w,
						     __u32 slot, __u32 ifindex)
{
	__u32 reason = dp_deliver_reason(w, DP_R_DELIVERED_BRIDGE);

	if (dp_container_is_gone(skb, slot))
		return DP_OUT(DP_R_CONTAINER_GONE, TC_ACT_SHOT);
	/* From the public interface there is an Ethernet header already, and the kernel rewrites it. */
	if (w->path.is_mesh && dp_put_eth(skb, w->path.l2, w->pkt.family, 0))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	skb->tc_index = DP_NOTE_SEEN;
	w->route.ifindex = ifindex;
	return DP_OUT(reason, bpf_redirect_neigh(ifindex, 0, 0, 0));
}

/* Is the client the edge itself, by its mesh address? No reverse path filter expects that on an uplink. */
static __always_inline int dp_client_is_mesh(const struct dp_work *w)
{
	struct dp_node *edge = dp_node_get(w->tunnel.edge_idx);

	return edge && dp_addr_same(edge->addr, w->pkt.src);
}

/* Into the interface on which the reverse path filter expects this client. If dp_uplink lacks that
 * interface, the packet stays where it is. */
/* Work: reads path; changes route. */
__noinline enum dp_end dp_deliver_reverse(struct __sk_buff *skb, struct dp_work *w, __u32 reason)
{
	struct dp_uplink *up;
	__u32 ifindex;

	if (!w)
		return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
	ifindex = dp_route_reverse(skb, w, w->path.l2);
	up = bpf_map_lookup_elem(&dp_uplink, &ifindex);
	if (!up || (ifindex == skb->ifindex && !w->path.is_mesh))
		return DP_OUT(reason, TC_ACT_OK);
	if (dp_put_eth(skb, w->path.l2, 4, up->mac))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	/* A tunnel drops the Ethernet header, which otherwise shows that the client is not a direct one. */
	if (DP_NOTE_OF(skb) != DP_NOTE_ARRIVAL)
		skb->tc_index = DP_NOTE_SEEN;
	return DP_OUT(reason, bpf_redirect(ifindex, BPF_F_INGRESS));
}

static __always_inline enum dp_end dp_deliver_host(struct __sk_buff *skb, struct dp_work *w,
						   const struct dp_host *host)
{
	__u32 ifindex = w->pkt.family == 4 ? host->deliver_ifindex4 : host->deliver_ifindex6;
	__u32 reason = dp_deliver_reason(w, DP_R_DELIVERED_HOST);

	if (w->pkt.family == 4 && (host->flags & DP_HOST_REVERSE_PATH))
		return dp_deliver_reverse(skb, w, reason);
	if (!w->path.is_mesh || !ifindex || ifindex == host->mesh_ifindex || dp_client_is_mesh(w))
		return DP_OUT(reason, TC_ACT_OK);
	/* As if it had come in on the uplink: reverse path filters and firewalls expect clients there. */
	if (dp_put_eth(skb, w->path.l2, w->pkt.family, host->uplink_mac))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	return DP_OUT(reason, bpf_redirect(ifindex, BPF_F_INGRESS));
}

/* Returns 0 on success. */
static __always_inline int dp_deliver_rewrite(struct __sk_buff *skb, struct dp_work *w,
					      const struct dp_host *host, const void *addr)
{
	__u32 overhead = w->path.mss_overhead;

	if (dp_is_icmp(&w->pkt) && !w->pkt.frag) { /* it quotes a reply */
		dp_nat_set(w, DP_DESTINATION, addr, w->hop.bport_be, w->hop.cport_be);
		return dp_icmp_nat(skb, w);
	}
	dp_nat_set(w, DP_DESTINATION, addr, w->hop.cport_be, w->hop.bport_be);
	if (dp_nat(skb, w))
		return -1;
	/* Without a tunnel they leave by the uplink, which may take less than a container's own interface. */
	return dp_clamp_syn(skb, &w->pkt,
			    overhead ? dp_padded_mtu(host, dp_node_get(w->tunnel.edge_idx))
				     : host->uplink_mtu,
			    overhead);
}

/* Delivers a reply to an outbound flow, which says nothing about the backend's health. */
static __always_inline enum dp_end dp_deliver_origin(struct __sk_buff *skb, struct dp_work *w,
						     const struct dp_local *l,
						     const struct dp_host *host)
{
	struct bpf_fib_lookup *fib = &w->route.fib;

	if (!dp_origin_get(w) || dp_deliver_rewrite(skb, w, host, w->nat.addr))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	dp_tag_for(skb, l);
	if (!l->ifindex)
		return dp_deliver_host(skb, w, host);
	/* A container's other address may be on another bridge. A failed lookup leaves the index as it is. */
	dp_fib_ask(fib, &w->pkt, w->pkt.src, 0, w->nat.addr, 0, 1);
	fib->ifindex = l->ifindex;
	if (!dp_addr_same(w->nat.addr, l->addr))
		bpf_fib_lookup(skb, fib, sizeof(*fib), 0);
	return dp_deliver_bridge(skb, w, w->hop.slot, fib->ifindex);
}

/* Rewrites VIP:port to the backend's (dp_work.hop) and sends the packet there. Offsets in dp_work.pkt are those of now. */
/* Work: reads path, tunnel; changes alias, embed, hop, nat, pkt, route. */
__noinline enum dp_end dp_deliver(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_host *host = dp_host_get();
	struct dp_local *l = w ? dp_local_get(w->hop.slot) : 0;

	if (!l || !host)
		return DP_OUT(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	if (DP_RARE(w->hop.origin))
		return dp_deliver_origin(skb, w, l, host);
	if (!dp_local_is_family(l, w->pkt.family))
		return DP_OUT(DP_R_FAMILY_MISMATCH, TC_ACT_SHOT);
	if (dp_addr_same(dp_request_of(w)->src, l->addr) && dp_alias_put(skb, w, 0))
		return DP_OUT(DP_R_FLOW_PORT_CLASH, TC_ACT_SHOT);
	if (dp_deliver_rewrite(skb, w, host, l->addr))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	if (w->pkt.frag != DP_FRAG_LATER) {
		dp_outcome_request(skb, &w->pkt, w->hop.slot, w->hop.cport_be, w->hop.bport_be);
		dp_receipt_follow(skb, &w->pkt, w->hop.slot, w->hop.cport_be, w->hop.bport_be,
				  DP_WAY_REQUEST);
	}
	if (w->path.is_mesh)
		dp_stat_add_mesh(l->svc_idx, l->backend_idx, w->path.packets,
				 skb->len - w->path.l2);
	dp_tag_for(skb, l);
	return l->ifindex ? dp_deliver_bridge(skb, w, w->hop.slot, l->ifindex)
			  : dp_deliver_host(skb, w, host);
}

/* This node has chosen one of its own backends (dp_work.choice). The packet continues like one from another edge. */
static __always_inline enum dp_end dp_serve_here(struct dp_work *w)
{
	w->tunnel = (struct dp_tunnel){.from_idx = DP_BE_NODE(w->choice.backend_word),
				       .edge_idx = DP_BE_NODE(w->choice.backend_word),
				       .key = DP_GRE_KEY(0, DP_BE_TOKEN(w->choice.backend_word)),
				       .seq = dp_second_seq(w)};
	return DP_NEXT(DP_STAGE_REQUEST);
}

/* Marks this node when a client's packet from outside belongs to a flow that is sought elsewhere. */
static __always_inline void dp_mark_stray(const struct dp_work *w)
{
	struct dp_self *self = dp_self_get();

	if (self && !dp_second_marks(w))
		dp_mark_heard(self->node_idx);
}

/* Which backend here gets dp_work.pkt? DP_GO with dp_work.hop filled in; DP_IS_ORPHAN or DP_IS_FULL: none does; or how the program
 * ends, also on the way to another node. */
static __always_inline enum dp_step dp_deliver_where(struct __sk_buff *skb, struct dp_work *w)
{
	enum dp_step out;
	int rc;

	w->hop = (struct dp_hop){};
	rc = dp_second_edge(w);
	if (rc < 0 || (rc && dp_search_told()))
		return DP_STOP(DP_R_REPLY_NO_EDGE, TC_ACT_SHOT);
	out = dp_has_outbound() ? dp_outbound_in(skb, w) : DP_IS_PASS;
	if (out != DP_IS_PASS)
		return out == DP_GO && w->pkt.frag ? dp_frag_worker_in() : out;
	if (w->pkt.frag != DP_FRAG_LATER && dp_is_icmp(&w->pkt)) {
		out = w->pkt.frag ? DP_STOP(DP_R_FRAGMENT, TC_ACT_SHOT) : dp_icmp_worker_in(skb);
	} else {
		out = w->pkt.frag == DP_FRAG_LATER ? dp_frag_worker_in() : dp_flow_in(skb);
		if (DP_RARE(out == DP_IS_HOP || dp_second_marks(w)))
			(void)dp_copy_datagram(skb, out);
		if ((out == DP_GO || out == DP_IS_HOP) && w->pkt.frag == DP_FRAG_FIRST) {
			enum dp_step noted = dp_frag_worker_in();

			out = noted == DP_GO ? out : noted;
		}
	}
	return out == DP_IS_HOP ? dp_stop(dp_second_send(skb, w)) : out;
}

#endif
