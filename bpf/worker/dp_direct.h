/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_direct.h - clients that ask a backend's machine by its own address, not by a VIP. Containers: dp_guest.h.
 *
 * The application can't tell the two apart: both reach it at one address and port. So that an answer comes from the address that was
 * asked, a packet to the machine itself has a reply entry like any flow, with its own address in the place of a VIP. Nothing is
 * rewritten, but where the same port of the same client uses a VIP at that time: then the application sees another client port.
 *
 * Sees      packets to any address of the machine, on uplinks, public interfaces and the mesh device. Also when the backend has been
 *           taken off: its clients are remembered for as long as it rests in its slot
 * Cost      a packet to a port without a backend: a lookup in an array
 */
#ifndef DP_DIRECT_H
#define DP_DIRECT_H

#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_arrival.h"
#include "bpf/worker/dp_client.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_own.h"
#include "bpf/worker/dp_tag.h"
#include "bpf/worker/dp_young.h"

/* The entry of a flow whose client port is shifted: kept fresh with its way back. 0: it counts no more. */
static __always_inline int dp_direct_keep(struct dp_work *w, struct dp_flow_fwd *f,
					  __u32 is_assured)
{
	struct dp_local *l = dp_local_get(f->slot);
	struct dp_flow_rev *r;

	if (!dp_slot_is(l, f->use_count))
		return 0;
	w->hop.slot = f->slot; /* another service of this port may have been noted since */
	w->hop.cport_be = f->cport_be;
	r = dp_rev_of(w, l, f, is_assured);
	if (!r || ((r->state & DP_FLOW_ENDS) && dp_is_syn(&w->pkt)))
		return 0;
	dp_flow_hear(w, f, r);
	return 1;
}

/* A first packet. Not 0: it has another client port from now on. */
static __always_inline int dp_direct_begin(struct dp_work *w, __u32 *mark)
{
	w->hop.is_port_taken = 0;
	if (dp_rev_claim(w))
		return 0; /* all are in use: the answer may go astray, as without this */
	dp_client_unnote(w);
	if (w->hop.cport_be == w->pkt.sport_be)
		return 0;
	dp_fwd_fill(w);
	*mark |= DP_BPORT_SHIFTED;
	return !dp_young_put(&w->fwd_key, DP_YOUNG_FWD, &w->fwd, 1);
}

/* Flows from one port to several addresses of the machine share a way back: none of them needs to be rewritten. */
static __always_inline int dp_direct_is_shared(const struct dp_flow_rev *r, const struct dp_pkt *p)
{
	return (r->state & DP_FLOW_DIRECT) && r->cport_be == p->sport_be;
}

/* A packet to the backend of `l`, by its own address: its way back is entered. Returns 1 if the application must see the
 * client port dp_work.hop.cport_be. */
static __always_inline int dp_direct_note(struct dp_work *w, const struct dp_self *self,
					  struct dp_local *l, __u32 *mark)
{
	struct dp_flow_fwd *f;
	struct dp_flow_rev *r;
	__u32 is_assured = 0, slot = w->hop.slot;

	w->hop.is_direct = 1;
	w->hop.bport_be = w->pkt.dport_be;
	w->tunnel.edge_idx = self->node_idx;
	dp_fwd_key(&w->pkt, &w->fwd_key);
	f = *mark & DP_BPORT_SHIFTED ? dp_fwd_find(&w->fwd_key, &is_assured) : 0;
	if (f && dp_direct_keep(w, f, is_assured))
		return 1;
	/* A connection is entered when it begins. */
	if (w->pkt.l4_proto == IPPROTO_TCP && !dp_is_syn(&w->pkt))
		return 0;
	if (f)
		dp_fwd_drop(&w->fwd_key); /* the same flow's of an earlier time */
	w->hop.slot = slot;
	w->hop.cport_be = w->pkt.sport_be;
	dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
	r = dp_rev_find(&w->rev_key, &is_assured);
	if (r && (dp_rev_is_of(r, &w->pkt) || dp_direct_is_shared(r, &w->pkt)) &&
	    dp_slot_is(dp_local_get(r->slot), r->use_count)) {
		r->seen_s = dp_now_s();
		dp_state_advance(&w->rev_key, r, r->state,
				 (r->state & DP_FLOW_ANSWERED) | DP_FLOW_DIRECT);
		return 0;
	}
	return dp_direct_begin(w, mark);
}

/* Is dp_work.pkt a SYN whose answer would be dropped without a flow (dp_evicted.h)? If so, hop.slot names the backend. */
static __always_inline int dp_direct_is_flooded(struct dp_work *w, __u32 is_guest)
{
	int slot = dp_is_syn(&w->pkt) ? dp_evicted_slot(w, 0, is_guest) : -1;

	w->hop.slot = slot;
	return slot >= 0;
}

/* Does a client send dp_work.pkt to this machine's backend with that entry of dp_bport? If so, hop.slot names the backend.
 * A packet from a VIP is a local caller's (dp_own.h). */
/* Work: reads pkt; changes hop. */
__noinline int dp_host_is_asked(struct dp_work *w, __u32 mark)
{
	struct dp_local *l;

	if (!w)
		return 0;
	w->hop.slot = (mark & DP_BPORT_SLOT) - 1;
	l = dp_local_get(w->hop.slot);
	if (l && !l->ifindex && (dp_addr_same(w->pkt.dst, l->addr) || dp_own_find(w->pkt.dst)))
		return !dp_vip_find(w->pkt.src);
	return dp_direct_is_flooded(w, 0);
}

/* Ends the program, which lets the packet pass. `hook` is the one that will see the replies. */
static __always_inline void dp_direct_enter(struct __sk_buff *skb, __u32 l2,
					    enum dp_reply_hook hook)
{
	struct dp_work *w = dp_work_get();

	if (w)
		w->path = (struct dp_path){.l2 = l2, .hook = hook};
	(void)dp_stage_enter(skb, 0, 0, DP_STAGE_DIRECT);
}

/* The destination port as an index of dp_bport, 0 = none. Without options and extension headers: what has them is left alone. */
static __always_inline __u32 dp_direct_port(struct __sk_buff *skb, const __u32 l2)
{
	void *data = (void *)(long)skb->data, *end = (void *)(long)skb->data_end;
	struct iphdr *ip4 = data + l2;
	struct ipv6hdr *ip6 = data + l2;
	__be16 *ports;
	__u32 l4_proto;

	if ((void *)(ip4 + 1) + 4 > end || (l2 && dp_eth_is_ours(data)))
		return 0;
	if (skb->protocol == bpf_htons(ETH_P_IP)) {
		ports = (void *)(ip4 + 1);
		l4_proto =
			ip4->ihl == 5 && !(ip4->frag_off & bpf_htons(0x1fff)) ? ip4->protocol : 0;
	} else if (skb->protocol == bpf_htons(ETH_P_IPV6) && (void *)(ip6 + 1) + 4 <= end) {
		ports = (void *)(ip6 + 1);
		l4_proto = ip6->nexthdr;
	} else {
		return 0;
	}
	return l4_proto == IPPROTO_TCP || l4_proto == IPPROTO_UDP ? dp_bport_at(l4_proto, ports[1])
								  : 0;
}

/* The last step of an ingress program for a packet that passes, because it may end in a tail call.
 * A guest's hook, later on the packet's way, can tell by tc_index that it is no VIP's. */
static __always_inline void dp_direct(struct __sk_buff *skb, const __u32 l2)
{
	__u32 at = dp_direct_port(skb, l2), *mark;

	if (DP_NOTE_OF(skb) == DP_NOTE_ARRIVAL) {
		(void)dp_arrival_in(skb, l2);
		return;
	}
	if (dp_tag_verify(skb))
		return;
	skb->tc_index = DP_NOTE_DIRECT;
	mark = at ? bpf_map_lookup_elem(&dp_bport, &at) : 0;
	if (mark && (*mark & DP_BPORT_SLOT))
		dp_direct_enter(skb, l2, DP_REPLY_UPLINK);
}

/* dp_leave_tc() for an ingress program, which then tracks the packets that it has passed to the host. */
static __always_inline int dp_leave_ingress(struct __sk_buff *skb, __u32 hook, __u64 began_ns,
					    enum dp_end out)
{
	const __u32 passed = hook == DP_HOOK_MESH_IN ? DP_R_MESH_PASS : DP_R_PASS_NOT_OURS;
	int action = dp_leave_tc(skb, hook, began_ns, out);

	if (out == DP_OUT(passed, TC_ACT_UNSPEC) && dp_skb_is_ip(skb))
		dp_direct(skb, hook == DP_HOOK_MESH_IN ? dp_mesh_l2 : DP_ETH_BYTES);
	return action;
}

/* An answer from the machine's own address (dp_work.back): its client's own port again. How the program ends. */
/* Work: reads back, pkt; changes nat. */
__noinline enum dp_end dp_direct_back(struct __sk_buff *skb, struct dp_work *w)
{
	if (!w || w->back.cport_be == w->pkt.dport_be)
		return DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
	dp_nat_set(w, DP_SOURCE, w->pkt.src, w->pkt.sport_be, w->back.cport_be);
	if (dp_nat(skb, w))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	skb->tc_index = DP_NOTE_BACK; /* behind a guest's port comes the bridge */
	return DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
}

#endif
