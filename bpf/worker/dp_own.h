/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_own.h - programs on this machine as clients of VIPs: its addresses, and the way to and from a backend that is here as well.
 * What they send is taken in bpf/prog/dp_own_out.h.
 *
 * Back      a reply whose client is an own address (dp_own) goes into the ingress of the interface that the packet left by:
 *           sockets, conntrack and reverse path filters expect it there
 * Alias     no kernel takes a packet from its own address off a wire, and an answer to one never leaves. So a socket here sees
 *           such a client as the VIP it asked, under a port that the VIP has no service on; dp_alias knows who it is
 */
#ifndef DP_OWN_H
#define DP_OWN_H

#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_deliver.h"

/* This machine's own address, or 0. */
static __always_inline struct dp_own *dp_own_find(const void *addr)
{
	__u32 first = dp_vip_slot(addr);

	for (__u32 i = 0; i < DP_OWN_TRIES; i++) {
		__u32 slot = (first + i) & (DP_OWN_SLOTS - 1);
		struct dp_own *own = bpf_map_lookup_elem(&dp_own, &slot);

		if (!own || dp_addr_is_zero(own->addr))
			return 0;
		if (dp_addr_same(own->addr, addr))
			return own;
	}
	return 0;
}

/* The bare packet behind path.l2 into the ingress of an interface with this link address. */
static __always_inline enum dp_end dp_own_enter(struct __sk_buff *skb, const struct dp_work *w,
						const struct dp_host *host, __u32 ifindex,
						const __u8 *mac, __u32 reason)
{
	struct ethhdr eth = {};

	if (ifindex != host->mesh_ifindex || dp_mesh_l2) {
		eth.h_proto = w->pkt.family == 4 ? bpf_htons(ETH_P_IP) : bpf_htons(ETH_P_IPV6);
		__builtin_memcpy(eth.h_dest, mac, sizeof(eth.h_dest));
		if ((!w->path.l2 && bpf_skb_change_head(skb, DP_ETH_BYTES, 0)) ||
		    bpf_skb_store_bytes(skb, 0, &eth, sizeof(eth), 0))
			return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	}
	return DP_OUT(reason, bpf_redirect(ifindex, BPF_F_INGRESS));
}

/* A reply (dp_work.pkt) to an address of this machine. */
/* Work: reads path, pkt. */
__noinline enum dp_end dp_own_in(struct __sk_buff *skb, __u32 reason)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();
	struct dp_own *own;

	if (!w || !host)
		return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
	own = dp_own_find(w->pkt.dst);
	if (!own)
		return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
	if (own->ifindex)
		return dp_own_enter(skb, w, host, own->ifindex, own->mac, reason);
	return dp_own_enter(skb, w, host, host->uplink_ifindex, host->uplink_mac, reason);
}

/* ---- The backend is here ---- */

/* The port under which the backend of dp_work.hop sees this client, 0 = that can't be noted. */
static __always_inline __be16 dp_alias_claim(const struct dp_work *w, const struct dp_vip *vip)
{
	struct dp_alias_key key = {.bport_be = w->hop.bport_be, .l4_proto = w->pkt.l4_proto};
	struct dp_alias now = {.port_be = w->hop.cport_be}, *old;
	__be16 free_be = 0;

	dp_addr_copy(key.vip, w->pkt.dst);
	dp_addr_copy(now.addr, w->pkt.src);
	for (__u32 try = 0; try <= DP_PORT_TRIES; try++) {
		key.cport_be = dp_shift_port(w->hop.cport_be, try);
		/* To a port with a service the backend may have questions of its own. */
		if (dp_svc_on_port(vip, w->pkt.l4_proto, key.cport_be) && try < DP_PORT_TRIES)
			continue;
		old = bpf_map_lookup_elem(&dp_alias, &key);
		if (old && old->port_be == now.port_be && dp_addr_same(old->addr, now.addr))
			return key.cport_be;
		/* Another address has it, and may be long done: if there is no other, the last one is taken. */
		if (!free_be && (!old || try == DP_PORT_TRIES))
			free_be = key.cport_be;
	}
	key.cport_be = free_be;
	return bpf_map_update_elem(&dp_alias, &key, &now, BPF_ANY) ? 0 : free_be;
}

/* Source and port become the alias. 0, or the reason to drop. */
static __always_inline enum dp_reason dp_alias_put(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_vip *vip = dp_vip_find(w->pkt.dst);

	if (!vip || (dp_is_icmp(&w->pkt) && !w->pkt.frag))
		return DP_R_ICMP_NO_FLOW; /* about a reply that this machine's own socket didn't want */
	dp_addr_copy(w->nat.addr, w->pkt.dst);
	w->nat.sport_be = 0;
	w->nat.dport_be = w->pkt.dport_be;
	w->nat.is_src = 1;
	if (w->pkt.frag != DP_FRAG_LATER) {
		w->nat.sport_be = dp_alias_claim(w, vip);
		if (!w->nat.sport_be)
			return DP_R_FLOW_PORT_CLASH;
	}
	if (dp_nat(skb))
		return DP_R_ENCAP_FAILED;
	dp_addr_copy(w->pkt.src, w->pkt.dst);
	w->pkt.sport_be = w->nat.sport_be;
	w->hop.cport_be = w->nat.sport_be;
	return 0;
}

/* This machine's own packet, bare, to the backend here that dp_work.hop names. */
/* Work: reads embed, tunnel; changes hop, nat, path, pkt, route. */
__noinline enum dp_end dp_own_deliver(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();
	struct dp_local *l;
	enum dp_end out;

	if (!w || !host)
		return DP_OUT(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	l = dp_local_get(w->hop.slot);
	if (!l)
		return DP_OUT(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	if (!l->ifindex) {
		enum dp_reason reason = dp_alias_put(skb, w);

		if (reason)
			return DP_OUT(reason, TC_ACT_SHOT);
	}
	w->path.is_mesh = 1; /* whatever it was, it is to be brought to where packets come in */
	w->path.mss_overhead = 0;
	if (!w->pkt.frag && !w->hop.reason)
		w->hop.reason = DP_R_LOCAL_DELIVERED;
	out = dp_deliver(skb);
	if (DP_OUT_ACTION(out) != TC_ACT_OK)
		return out;
	return dp_own_enter(skb, w, host, host->mesh_ifindex, host->uplink_mac, DP_OUT_REASON(out));
}

/* The alias to which dp_work.pkt goes, or 0. */
static __always_inline struct dp_alias *dp_alias_of(const struct dp_work *w)
{
	struct dp_alias_key key = {.l4_proto = w->pkt.l4_proto};

	dp_addr_copy(key.vip, w->pkt.dst);
	if (w->pkt.frag == DP_FRAG_LATER) {
		key.cport_be = (__be16)w->pkt.frag_id;
		key.bport_be = (__be16)(w->pkt.frag_id >> 16);
		key.l4_proto = 0;
		key.is_later = 1;
	} else {
		key.cport_be = w->pkt.dport_be;
		key.bport_be = w->pkt.sport_be;
	}
	return bpf_map_lookup_elem(&dp_alias, &key);
}

/* What follows a first fragment has no ports: it goes by the datagram's id. */
static __always_inline int dp_alias_note(const struct dp_work *w, const struct dp_alias *to)
{
	struct dp_alias_key key = {.cport_be = (__be16)w->pkt.frag_id,
				   .bport_be = (__be16)(w->pkt.frag_id >> 16),
				   .is_later = 1};
	struct dp_alias copy = *to;

	dp_addr_copy(key.vip, w->pkt.dst);
	return bpf_map_update_elem(&dp_alias, &key, &copy, BPF_ANY) ? -1 : 0;
}

/* An ICMP error about what an alias sent: a closed port, or a router behind a container. DP_GO, DP_IS_PASS or the end. */
static __always_inline enum dp_step dp_alias_error(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_alias_key key = {};
	struct dp_alias *to;

	if (dp_embed_tc(skb, 0) || !dp_addr_same(w->embed.src, w->pkt.dst))
		return DP_IS_PASS;
	dp_addr_copy(key.vip, w->embed.src);
	key.cport_be = w->embed.sport_be;
	key.bport_be = w->embed.dport_be;
	key.l4_proto = w->embed.l4_proto;
	to = bpf_map_lookup_elem(&dp_alias, &key);
	if (!to)
		return DP_IS_PASS;
	dp_embed_turn(&w->embed);
	dp_addr_copy(w->nat.addr, to->addr);
	w->nat.sport_be = to->port_be;
	w->nat.dport_be = w->embed.sport_be;
	w->nat.is_src = 0;
	if (dp_icmp_nat(skb))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	dp_addr_copy(w->pkt.dst, w->nat.addr);
	return DP_GO;
}

/* What leaves (dp_work.pkt) and is for an alias gets its client back: DP_GO, and it looks like any reply; DP_IS_PASS: it isn't; or
 * the end. */
/* Work: changes embed, nat, pkt. */
__noinline enum dp_step dp_alias_back(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_alias *to;

	if (!w || !dp_vip_find(w->pkt.dst))
		return DP_IS_PASS;
	if (dp_is_icmp(&w->pkt) && !w->pkt.frag)
		return dp_alias_error(skb, w);
	if (!dp_is_tcp_udp(&w->pkt) && w->pkt.frag != DP_FRAG_LATER)
		return DP_IS_PASS;
	to = dp_alias_of(w);
	if (!to)
		return DP_IS_PASS;
	if (w->pkt.frag == DP_FRAG_FIRST && dp_alias_note(w, to))
		return DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT);
	dp_addr_copy(w->nat.addr, to->addr);
	w->nat.sport_be = w->pkt.sport_be;
	w->nat.dport_be = to->port_be;
	w->nat.is_src = 0;
	if (dp_nat(skb))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	dp_addr_copy(w->pkt.dst, w->nat.addr);
	w->pkt.dport_be = w->nat.dport_be;
	return DP_GO;
}

#endif
