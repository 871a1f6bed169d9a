/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_tc_mesh.h - the TC programs on the mesh device. */
#ifndef DP_TC_MESH_H
#define DP_TC_MESH_H

#include "bpf/edge/dp_frag_edge.h"
#include "bpf/edge/dp_icmp_edge.h"
#include "bpf/edge/dp_ptb.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_see.h"
#include "bpf/lib/dp_split.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"
#include "bpf/prog/dp_detour.h"
#include "bpf/prog/dp_egress.h"
#include "bpf/prog/dp_invite.h"
#include "bpf/prog/dp_mesh_relay.h"
#include "bpf/prog/dp_parts.h"
#include "bpf/prog/dp_ping.h"
#include "bpf/prog/dp_xdp_decap.h"
#include "bpf/prog/dp_xlat_in.h"
#include "bpf/worker/dp_direct.h"
#include "bpf/worker/dp_own.h"
#include "bpf/worker/dp_probe.h"

/* Reads the tunnel of dp_work.pkt into dp_work.tunnel. 0 or the reason to drop. */
/* Work: reads pkt; changes tunnel. */
__noinline enum dp_reason dp_tunnel_read(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	__u32 *node_idx = w ? dp_known_get(w->pkt.src) : 0;

	if (!node_idx)
		return DP_R_GRE_UNKNOWN_PEER;
	if (w->pkt.frag || !dp_gre_load(skb, w->pkt.l4_off, &w->tunnel))
		return DP_R_GRE_BAD;
	w->tunnel.from_idx = *node_idx;
	w->tunnel.edge_idx = *node_idx;
	w->tunnel.outer_family = w->pkt.family;
	return 0;
}

/* Is a worker's reply one that a service of ours could have given? DP_GO, or how the program ends. */
static __always_inline enum dp_step dp_mesh_reply_check(struct __sk_buff *skb, struct dp_work *w)
{
	w->choice.svc_idx = 0;
	if (w->pkt.frag == DP_FRAG_LATER)
		return dp_frag_edge_out();
	if (dp_is_icmp(&w->pkt))
		return w->pkt.frag ? DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT)
				   : dp_icmp_edge_out(skb, w);
	w->choice.svc_idx = dp_svc_at(w->pkt.src, w->pkt.l4_proto, w->pkt.sport_be);
	if (!w->choice.svc_idx &&
	    !dp_port_admits(dp_port_word(w->pkt.src, w->pkt.l4_proto, w->pkt.sport_be),
			    w->tunnel.from_idx))
		return DP_STOP(DP_R_REPLY_NOT_SERVICE, TC_ACT_SHOT);
	return w->pkt.frag ? dp_frag_edge_out() : DP_GO;
}

/* We are the edge: a worker's reply, out to the client. */
/* Work: reads tunnel; changes bytes, choice, embed, frag, frag_key, path, pkt, route, wrap. */
__noinline enum dp_end dp_mesh_to_client(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();
	enum dp_step out;

	if (!w || !host || !host->uplink_ifindex)
		return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
	out = dp_mesh_reply_check(skb, w);
	if (out != DP_GO)
		return dp_end_of(out);
	dp_stat_reply_from(dp_transit_get(), w->tunnel.from_idx, w->tunnel.key, dp_packets(skb));
	if (dp_tunnel_strip(skb, w))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	skb->mark = 0;
	if (dp_caller_find(w->pkt.dst))
		return dp_own_in(skb, dp_out_reason(&w->pkt, DP_R_REPLY_OUT));
	if (dp_enframe(skb, w))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	dp_route_find(skb, w, host, w->pkt.src, w->pkt.sport_be, w->pkt.dst, w->pkt.dport_be,
		      dp_segment_bytes(skb, &w->pkt));
	if (!w->route.exceeded_mtu) {
		if (w->choice.svc_idx)
			dp_transit_redirect(dp_transit_get(), skb, w->choice.svc_idx, w->pkt.dst);
		return DP_OUT(dp_out_reason(&w->pkt, DP_R_REPLY_OUT), dp_route_send(w));
	}
	if (!w->pkt.is_df)
		return dp_split(skb, w, w->route.ifindex, w->route.exceeded_mtu);
	return dp_reply_too_big(skb, w);
}

/* We are the worker: a client's packet from an edge. */
static __always_inline enum dp_end dp_mesh_to_backend(struct dp_work *w)
{
	struct dp_node *from = dp_node_get(w->tunnel.from_idx);
	__u32 family = w->tunnel.outer_family ?: from && dp_addr_is_v4(from->addr) ? 4 : 6;

	/* Replies will take a tunnel like the packet's own or, if that is off already, one to its sender's address. */
	w->path.mss_overhead = dp_ip_bytes(family) + DP_GRE_BYTES;
	return DP_NEXT(DP_STAGE_REQUEST);
}

/* The inner packet takes the place of the outer one in dp_work.pkt. */
static __always_inline enum dp_end dp_mesh_inner(struct __sk_buff *skb, struct dp_work *w,
						 int is_restored)
{
	enum dp_reason rc = is_restored ? 0 : dp_tunnel_read(skb);

	if (!rc)
		rc = dp_parse_skb(skb, w, w->tunnel.inner_off, w->tunnel.inner_proto_be);
	if (!rc && !is_restored && dp_ecn_mark(skb, dp_mesh_l2, w->tunnel.inner_off))
		rc = DP_R_ENCAP_FAILED;
	if (rc)
		return DP_OUT(rc, TC_ACT_SHOT);
	if (!dp_is_tcp_udp(&w->pkt) && !dp_is_icmp(&w->pkt) && w->pkt.frag != DP_FRAG_LATER)
		return DP_OUT(DP_R_PROTO_UNSUPPORTED, TC_ACT_SHOT);
	if (dp_is_tunnel_ping(skb, w))
		return dp_ping_in(skb, w);
	dp_transit_heard(w->tunnel.from_idx, w->tunnel.key, dp_segment_bytes(skb, &w->pkt));
	if (dp_is_probe(w)) /* an answer names no port */
		return w->tunnel.seq == DP_PROBE_WORD(0) ? dp_probe_answered(skb, w)
							 : dp_probe_deliver(skb, w);
	if (DP_GRE_KEY_FLAGS(w->tunnel.key) & DP_GRE_F_REPLY)
		return dp_mesh_to_client(skb);
	return dp_mesh_to_backend(w);
}

static __always_inline enum dp_end dp_mesh_in_run(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();
	enum dp_step out = skb->protocol == bpf_htons(ETH_P_IPV6) ? dp_xlat_in(skb, w) : DP_IS_PASS;
	__u32 form, is_restored = out == DP_GO;
	enum dp_reason rc;

	if (dp_is_end(out))
		return dp_end_of(out);
	if (!host || !w)
		return DP_OUT(DP_R_MESH_PASS, TC_ACT_UNSPEC);
	w->path.l2 = dp_mesh_l2;
	w->path.is_mesh = 1;
	w->path.relay_idx = 0;
	if (is_restored)
		return dp_mesh_inner(skb, w, 1);
	if (!dp_skb_is_ip(skb))
		return DP_OUT(DP_R_MESH_PASS, TC_ACT_UNSPEC);
	rc = dp_parse_skb(skb, w, dp_mesh_l2, skb->protocol);
	if (dp_is_from_token(&w->pkt, host) && (rc || !dp_is_join_request(skb, &w->pkt, host)))
		return DP_OUT(DP_R_JOIN_ONLY, TC_ACT_SHOT);
	if (rc)
		return DP_OUT(DP_R_MESH_PASS, TC_ACT_UNSPEC);
	if (dp_fabric_took(skb, w, host))
		return dp_mesh_to_backend(w);
	if (!dp_is_mesh_addr(host, w->pkt.dst))
		return dp_mesh_l2 ? DP_OUT(DP_R_MESH_PASS, TC_ACT_UNSPEC) : dp_mesh_relay(skb);
	form = dp_ping_form(skb, &w->pkt);
	if (form != DP_PING_NONE)
		return dp_ping_answer(skb, w, form);
	if (w->pkt.l4_proto != IPPROTO_GRE)
		return DP_OUT(DP_R_MESH_PASS, TC_ACT_UNSPEC);
	out = dp_mesh_l2 ? DP_GO : dp_bypass_in(skb);
	if (out == DP_GO && !dp_mesh_l2)
		out = dp_parts_join(skb);
	return out == DP_GO ? dp_mesh_inner(skb, w, 0) : dp_end_of(out);
}

SEC("tc")
int dp_tc_mesh_in(struct __sk_buff *skb)
{
	__u64 began_ns = dp_see_begin();

	return dp_leave_ingress(skb, DP_HOOK_MESH_IN, began_ns, dp_mesh_in_run(skb));
}

/* The index of the node that a tunnel packet goes to, or 0. */
/* Work: none. */
__noinline __u32 dp_tunnel_to(struct __sk_buff *skb)
{
	__u32 addr[4] = {}, *node_idx;

	/* Both IP headers end with the destination. */
	bpf_skb_load_bytes(skb, dp_outer_bytes(skb) - sizeof(addr), addr, sizeof(addr));
	if (skb->protocol == bpf_htons(ETH_P_IP))
		dp_addr_map4(addr, addr[3]);
	else if (*(__u8 *)addr == DP_XLAT_BYTE)
		return dp_xlat_node(dp_word64(addr));
	node_idx = dp_known_get(addr);
	return node_idx ? *node_idx : 0;
}

/* Parses a translated packet, or the packet inside GRE, into dp_work.pkt. Returns its token, or -1. */
static __always_inline int dp_tunnel_parse(struct __sk_buff *skb, struct dp_work *w)
{
	int token = dp_xlat_token(skb);
	struct dp_tunnel t;

	if (token >= 0)
		return dp_parse_skb(skb, w, 0, skb->protocol) ? -1 : token;
	if (!dp_gre_load(skb, dp_outer_bytes(skb), &t) ||
	    dp_parse_skb(skb, w, t.inner_off, t.inner_proto_be))
		return -1;
	return (int)DP_GRE_KEY_TOKEN(t.key);
}

/* A packet of these programs enters WireGuard. The peer's kernel takes all its checksums for verified, and would merge a damaged
 * segment into a packet with a new checksum. So whatever came from another machine is verified here, unless the card or GRO has. */
/* Work: changes bytes, part, pkt. */
__noinline enum dp_end dp_tunnel_out(struct __sk_buff *skb, struct dp_work *w)
{
	const enum dp_end sent = DP_OUT(DP_R_MESH_OUT_MARKED, TC_ACT_UNSPEC);
	__u32 is_big = DP_NOTE_OF(skb) >= DP_NOTE_OVERSIZED && DP_NOTE_OF(skb) <= DP_NOTE_DATAGRAM;
	__u32 is_verified = dp_csum_is_verified(skb);
	struct dp_host *host;
	struct dp_node *node;
	int token;

	if (is_verified && !is_big)
		return sent;
	token = dp_tunnel_parse(skb, w);
	if (!w || token < 0)
		return sent;
	if (!is_verified && dp_csum_is_wrong(skb, &w->pkt)) {
		struct dp_transit_peer *marks = dp_transit_peer(dp_tunnel_to(skb));
		__u32 bytes = w->pkt.l3_bytes;

		if (!w->pkt.l3_off && !(dp_xlat_bits(dp_word64(w->pkt.dst)) & DP_XLAT_IPV6))
			bytes -= DP_XLAT_GROWTH;
		if (marks) /* the tunnel has not lost this packet */
			marks->tunnel.passed |=
				DP_LANE_OF_TOKEN((__u32)token) | DP_LANE_OF_SIZE(bytes);
		return DP_OUT(DP_R_BAD_CHECKSUM, TC_ACT_SHOT);
	}
	host = dp_host_get();
	node = is_big ? dp_node_get(dp_tunnel_to(skb)) : 0;
	if (host && node && dp_parts_fit(skb, w, host, node))
		return DP_OUT(DP_R_TOO_BIG, TC_ACT_SHOT);
	return sent;
}

/* A packet between two nodes behind NAT passes here too. A bypass would name this node as its sender. */
/* Work: none. */
__noinline int dp_tunnel_is_own(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	__u32 addr[4] = {}, is_v4 = skb->protocol == bpf_htons(ETH_P_IP);

	bpf_skb_load_bytes(skb,
			   is_v4 ? offsetof(struct iphdr, saddr) : offsetof(struct ipv6hdr, saddr),
			   addr, sizeof(addr));
	if (is_v4)
		dp_addr_map4(addr, addr[0]);
	return host && dp_is_mesh_addr(host, addr);
}

/* The last step of a marked packet, so that its parts and clones take the relay too. */
static __always_inline enum dp_end dp_tunnel_leave(struct __sk_buff *skb, struct dp_work *w)
{
	enum dp_end end = dp_tunnel_out(skb, w);
	struct dp_ctl *ctl = dp_ctl_get();
	__u32 node_idx, relay_idx;

	if (!ctl || !(ctl->flags & DP_CTL_BYPASS) || dp_xlat_token(skb) >= 0)
		return end;
	node_idx = dp_tunnel_to(skb);
	relay_idx = dp_bypass_relay(node_idx);
	return relay_idx && dp_tunnel_is_own(skb) && dp_bypass_out(skb, node_idx, relay_idx, 0)
		       ? DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT)
		       : end;
}

static __always_inline enum dp_end dp_mesh_out_run(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();
	enum dp_step ping;
	int is_mesh;

	if (host && host->gre_mark && skb->mark == host->gre_mark)
		return dp_mesh_l2 ? DP_OUT(DP_R_MESH_OUT_MARKED, TC_ACT_UNSPEC)
				  : dp_tunnel_leave(skb, w);
	if (dp_xlat_token(skb) >= 0)
		return DP_OUT(DP_R_GRE_UNMARKED, TC_ACT_SHOT);
	if (!w || !dp_skb_is_ip(skb) || dp_parse_skb(skb, w, dp_mesh_l2, skb->protocol))
		return DP_OUT(DP_R_MESH_PASS, TC_ACT_UNSPEC);
	/* This program also runs on the machine's other tunnels. A test run has the index of lo. */
	is_mesh =
		!host || skb->ifindex == host->mesh_ifindex || skb->ifindex == DP_LOOPBACK_IFINDEX;
	if (is_mesh && w->pkt.l4_proto == IPPROTO_GRE)
		return DP_OUT(DP_R_GRE_UNMARKED, TC_ACT_SHOT);
	ping = is_mesh ? dp_ping_out(skb) : DP_GO;
	return ping == DP_GO ? dp_egress(skb, w, dp_mesh_l2, DP_REPLY_MESH) : dp_end_of(ping);
}

SEC("tc")
int dp_tc_mesh_out(struct __sk_buff *skb)
{
	__u64 began_ns = dp_see_begin();
	__u32 mark = skb->mark;
	int action = dp_leave_tc(skb, DP_HOOK_MESH_OUT, began_ns, dp_mesh_out_run(skb));

	return dp_detour_verdict(mark, action);
}

#endif
