/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_alias.h - source NAT for clients whose address a backend could not answer. The map dp_alias has the real clients.
 *
 * Backend   No kernel accepts its own address from a wire, and an answer to that address never leaves. Such a client appears as
 *           the VIP, with a port that has no service. The placeholder stands in for a shared address that may be local.
 * Hairpin   A caller of this edge's shared address appears as that address (bpf/prog/dp_hairpin.h). It may get both aliases.
 */
#ifndef DP_ALIAS_H
#define DP_ALIAS_H

#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_conntrack_create.h"

const volatile __u8 dp_placeholder[2][16]
	__attribute__((aligned(8))) = {{DP_PLACEHOLDER4}, {DP_PLACEHOLDER6}};

/* The address under which a backend sees the callers of this VIP that need an alias. */
static __always_inline const void *dp_alias_addr(const void *vip_addr)
{
	struct dp_vip *vip = dp_vip_find(vip_addr);

	if (vip && (dp_is_own_share(vip) || (vip->flags & DP_VIP_AMBIGUOUS)))
		return (const void *)dp_placeholder[!dp_addr_is_v4(vip_addr)];
	return vip_addr;
}

static __always_inline struct dp_alias *dp_alias_find(const struct dp_alias_key *key)
{
	struct dp_alias *open =
		key->l4_proto == IPPROTO_TCP ? bpf_map_lookup_elem(&dp_alias_open, key) : 0;

	return open ?: bpf_map_lookup_elem(&dp_alias, key);
}

/* Keeps the alias in dp_alias_open from the end of the handshake until the client closes. A failure leaves it in the cache. */
static __always_inline void dp_alias_follow(const struct dp_alias_key *key, struct dp_alias *alias,
					    __u32 tcp_flags)
{
	if (tcp_flags & DP_TCP_SYN) {
		alias->is_closed = 0;
	} else if (tcp_flags & (DP_TCP_FIN | DP_TCP_RST)) {
		alias->is_closed = 1;
		bpf_map_update_elem(&dp_alias, key, alias, BPF_ANY);
		bpf_map_delete_elem(&dp_alias_open, key);
	} else if (!alias->is_closed && !bpf_map_lookup_elem(&dp_alias_open, key)) {
		bpf_map_update_elem(&dp_alias_open, key, alias, BPF_ANY);
	}
}

/* The port of the address dp_work.nat.addr that stands for the client dp_work.alias. 0 = none. */
static __always_inline __be16 dp_alias_claim(const struct dp_work *w, __u8 l4_proto,
					     __u32 is_hairpin)
{
	struct dp_alias_key key __attribute__((aligned(8))) = {
		.bport_be = w->hop.bport_be, .l4_proto = l4_proto, .is_hairpin = is_hairpin};
	const struct dp_alias *now = &w->alias;
	struct dp_vip *vip = dp_vip_find(w->nat.addr);
	struct dp_alias *old;
	__be16 free_be = 0;

	if (!vip)
		return 0;
	dp_addr_copy(key.vip, w->nat.addr);
	for (__u32 try = 0; try <= DP_PORT_TRIES; try++) {
		key.cport_be = dp_shift_port(now->port_be, try);
		/* To a port with a service the backend may have questions of its own. */
		if (dp_svc_on_port(vip, l4_proto, key.cport_be) && try < DP_PORT_TRIES)
			continue;
		old = dp_alias_find(&key);
		if (old && old->port_be == now->port_be && old->ifindex == now->ifindex &&
		    dp_addr_same(old->addr, now->addr)) {
			__builtin_memcpy(old->macs, now->macs, sizeof(old->macs));
			if (w->pkt.l4_proto == IPPROTO_TCP)
				dp_alias_follow(&key, old, w->pkt.tcp_flags);
			return key.cport_be;
		}
		/* Another address has it, and may be long done: if there is no other, the last one is taken. */
		if (!free_be && (!old || try == DP_PORT_TRIES))
			free_be = key.cport_be;
	}
	key.cport_be = free_be;
	bpf_map_delete_elem(&dp_alias_open, &key); /* the port may have been another client's */
	return bpf_map_update_elem(&dp_alias, &key, now, BPF_ANY) ? 0 : free_be;
}

/* The packet that has the flow's addresses and ports. For an ICMP error, that is the quoted reply, turned around. */
static __always_inline struct dp_pkt *dp_request_of(struct dp_work *w)
{
	return dp_is_icmp(&w->pkt) && !w->pkt.frag ? &w->embed : &w->pkt;
}

/* Finds the alias for dp_alias_put(), as dp_work.nat.addr and dp_work.hop.cport_be. 0 or -1. */
/* Work: changes alias, embed, hop, nat, pkt. */
__noinline int dp_alias_choose(struct __sk_buff *skb, __u32 is_hairpin)
{
	struct dp_work *w = dp_work_get();
	const struct dp_pkt *p;

	if (!w || !dp_vip_find(w->pkt.dst))
		return -1;
	p = dp_request_of(w);
	__builtin_memset(&w->alias, 0, sizeof(w->alias));
	dp_addr_copy(w->nat.addr, is_hairpin ? w->pkt.dst : dp_alias_addr(w->pkt.dst));
	if (is_hairpin) {
		w->hop.cport_be = p->sport_be;
		w->hop.bport_be = p->dport_be;
		w->alias.ifindex = skb->ingress_ifindex;
		if (bpf_skb_load_bytes(skb, 0, w->alias.macs, sizeof(w->alias.macs)))
			return -1;
	}
	if (w->pkt.frag == DP_FRAG_LATER)
		return 0;
	dp_addr_copy(w->alias.addr, p->src);
	w->alias.port_be = w->hop.cport_be;
	w->hop.cport_be = dp_alias_claim(w, p->l4_proto, is_hairpin);
	return w->hop.cport_be ? 0 : -1;
}

/* Replaces the client's address and port by an alias, in the packet and in dp_work. 0, or the reason to drop. */
/* Work: changes alias, embed, hop, nat, pkt. */
__noinline enum dp_reason dp_alias_put(struct __sk_buff *skb, struct dp_work *w, __u32 is_hairpin)
{
	int rc;

	if (!w || dp_alias_choose(skb, is_hairpin))
		return DP_R_FLOW_PORT_CLASH;
	if (dp_request_of(w) == &w->pkt) {
		rc = dp_nat_and_update(skb, w, DP_SOURCE, w->nat.addr, w->hop.cport_be,
				       w->pkt.dport_be);
	} else {
		dp_embed_turn(&w->embed);
		dp_nat_set(w, DP_SOURCE, w->nat.addr, w->embed.sport_be, w->hop.cport_be);
		rc = dp_icmp_nat(skb, w) || dp_embed_tc(skb, w, 1);
		dp_addr_copy(w->pkt.src, w->nat.addr);
	}
	return rc ? DP_R_ENCAP_FAILED : 0;
}

/* The key of the alias to which a packet goes. What follows a first fragment has no ports, so with is_later the key has the datagram's id. */
static __always_inline void dp_alias_key_of(const struct dp_pkt *p, __u32 is_later,
					    __u32 is_hairpin, struct dp_alias_key *key)
{
	*key = (struct dp_alias_key){.cport_be = is_later ? p->frag_id : p->dport_be,
				     .bport_be = is_later ? p->frag_id >> 16 : p->sport_be,
				     .l4_proto = is_later ? 0 : p->l4_proto,
				     .is_later = is_later,
				     .is_hairpin = is_hairpin};
	dp_addr_copy(key->vip, p->dst);
}

/* An ICMP error about what an alias sent: a closed port, or a router behind a container. DP_GO or the end. */
static __always_inline enum dp_step dp_alias_error(struct __sk_buff *skb, struct dp_work *w)
{
	dp_nat_set(w, DP_DESTINATION, w->alias.addr, w->alias.port_be, w->embed.sport_be);
	if (dp_icmp_nat(skb, w))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	dp_addr_copy(w->pkt.dst, w->nat.addr);
	return DP_GO;
}

/* What leaves (dp_work.pkt) and is for an alias gets its client back: DP_GO, and it looks like any reply; DP_IS_PASS: it isn't; or
 * the end. */
/* Work: changes alias, embed, nat, pkt. */
__noinline enum dp_step dp_alias_back(struct __sk_buff *skb, __u32 is_hairpin)
{
	struct dp_work *w = dp_work_get();
	struct dp_alias_key key __attribute__((aligned(8)));
	__u32 is_error = w && dp_is_icmp(&w->pkt) && !w->pkt.frag;
	struct dp_alias *to;

	if (!w || !dp_vip_find(w->pkt.dst))
		return DP_IS_PASS;
	if (is_error ? dp_embed_tc(skb, w, 1) || !dp_addr_same(w->embed.dst, w->pkt.dst)
		     : !dp_is_tcp_udp(&w->pkt) && w->pkt.frag != DP_FRAG_LATER)
		return DP_IS_PASS;
	dp_alias_key_of(is_error ? &w->embed : &w->pkt, w->pkt.frag == DP_FRAG_LATER, is_hairpin,
			&key);
	to = dp_alias_find(&key);
	if (!to)
		return DP_IS_PASS;
	w->alias = *to;
	if (is_error)
		return dp_alias_error(skb, w);
	dp_alias_key_of(&w->pkt, 1, is_hairpin, &key);
	if (w->pkt.frag == DP_FRAG_FIRST &&
	    bpf_map_update_elem(&dp_alias, &key, &w->alias, BPF_ANY))
		return DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT);
	if (dp_nat_and_update(skb, w, DP_DESTINATION, to->addr, w->pkt.sport_be, to->port_be))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	return DP_GO;
}

#endif
