/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_stages.h - the work that several hooks share. A hook describes its packet in dp_work, and continues here by a tail call.
 *
 * Request   finds or begins the flow of a client's packet, rewrites the destination, and delivers the packet
 * Reply     finds the flow of an outgoing packet, rewrites the source, and sends the packet to its edge or client
 * Caller    chooses a backend for this machine's own packet to a VIP (dp_own_out.h)
 * Probe     unwraps and delivers a path probe (dp_path_probe.h)
 * Direct    tracks a client that reaches a backend without a VIP (dp_direct.h, dp_guest.h)
 */
#ifndef DP_STAGES_H
#define DP_STAGES_H

#include "bpf/prog/dp_detour.h"
#include "bpf/prog/dp_own_out.h"
#include "bpf/worker/dp_guest.h"

/* Sends the packet to the backend in dp_work.hop. Like a router, it fragments or refuses a packet above a guest's MTU. */
static __always_inline enum dp_end dp_request_deliver(struct __sk_buff *skb, struct dp_work *w,
						      __u32 is_egress)
{
	__u32 bytes = w->pkt.l3_bytes;
	__u32 mtu = bytes > DP_GUEST_MTU_MIN ? dp_guest_exceeded_mtu(skb, w->hop.slot, bytes) : 0;
	enum dp_end out;

	if (mtu && w->pkt.is_df)
		return dp_refuse(skb, mtu);
	if (w->path.is_mesh && dp_tunnel_strip(skb, w))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	/* A caller's packet can also come back from a search. */
	if (dp_second_marks(w) ? !!dp_caller_find(w->pkt.src) : is_egress)
		out = dp_own_deliver(skb, w);
	else
		out = dp_deliver(skb, w);
	if (DP_RARE(is_egress))
		out = dp_own_turn(skb, w, out);
	if (mtu && DP_OUT_ACTION(out) == TC_ACT_REDIRECT &&
	    DP_OUT_ACTION(dp_split(skb, w, w->route.ifindex, mtu)) == TC_ACT_SHOT)
		return DP_OUT(DP_R_TOO_BIG, TC_ACT_SHOT);
	return out;
}

/* dp_work.tunnel and dp_work.path say where the packet came from. */
static __always_inline enum dp_end dp_request_stage(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 is_egress = w->visit.hook == DP_HOOK_UP_OUT || w->visit.hook == DP_HOOK_MESH_OUT;
	enum dp_step found;

	w->path.packets = dp_packets(skb);
	found = dp_deliver_where(skb, w);
	if (w->hop.node_idx && !is_egress)
		dp_mark_stray(w);
	if (found == DP_IS_FULL)
		return dp_refuse(skb, 0);
	if (found == DP_IS_ORPHAN)
		return is_egress ? DP_OUT(DP_R_NO_BACKEND, TC_ACT_SHOT)
				 : dp_edge_orphan_end(skb, w);
	return found == DP_GO ? dp_request_deliver(skb, w, is_egress) : dp_end_of(found);
}

/* A guest on the uplink's bridge reaches the public interface, like any neighbour. */
static __always_inline int dp_is_for_uplink(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	__u8 mac[6], differs = 0;

	if (!host || bpf_skb_load_bytes(skb, 0, mac, sizeof(mac)))
		return 0;
	for (int i = 0; i < 6; i++)
		differs |= mac[i] ^ host->uplink_mac[i];
	return !differs;
}

/* A guest's packet to a VIP may answer a probe, or call the shared address. */
static __always_inline enum dp_end dp_guest_calls(struct __sk_buff *skb, struct dp_work *w)
{
	enum dp_step out = dp_probe_answer(skb, w);

	if (out != DP_IS_PASS)
		return dp_end_of(out);
	return DP_OUT(DP_R_PASS_NOT_OURS,
		      dp_is_for_uplink(skb) ? TC_ACT_UNSPEC : dp_hairpin_take(skb, DP_ETH_BYTES));
}

static __always_inline enum dp_end dp_reply_stage(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 hook = w->path.hook;
	enum dp_step alias;
	enum dp_end out;

	out = dp_reply(skb, hook);
	if (DP_OUT_ACTION(out) != TC_ACT_UNSPEC || !dp_vip_find(w->pkt.dst))
		return out;
	/* A backend sees a caller on its own machine under the VIP's address. */
	alias = dp_alias_back(skb, 0);
	if (alias == DP_GO)
		return dp_reply(skb, hook);
	if (alias != DP_IS_PASS)
		return dp_end_of(alias);
	return hook == DP_REPLY_BRIDGE ? dp_guest_calls(skb, w) : DP_NEXT(DP_STAGE_CALLER);
}

static __always_inline enum dp_end dp_caller_stage(struct __sk_buff *skb, struct dp_work *w)
{
	enum dp_step out;

	if (dp_is_hairpin(skb, w->path.hook))
		return dp_hairpin_out(skb, w);
	out = dp_own_out(skb, 0);
	return out == DP_IS_PASS ? dp_reply_pass(w->path.hook) : dp_end_of(out);
}

/* The hook has counted the packet already, and the packet always continues. */
static __always_inline int dp_direct_stage(struct __sk_buff *skb)
{
	struct dp_self *self = dp_self_get();
	struct dp_work *w = dp_work_get();
	__u32 *mark, is_guest;
	struct dp_local *l;

	if (!w || !self || dp_parse_skb(skb, w, w->path.l2, skb->protocol) ||
	    !dp_is_tcp_udp(&w->pkt) || w->pkt.frag == DP_FRAG_LATER)
		return TC_ACT_UNSPEC;
	mark = dp_array_at(&dp_bport, dp_bport_at(w->pkt.l4_proto, w->pkt.dport_be));
	is_guest = w->path.hook == DP_REPLY_BRIDGE;
	if (!mark || !(is_guest ? dp_guest_is_asked(skb, *mark) : dp_host_is_asked(w, *mark)))
		return TC_ACT_UNSPEC;
	l = dp_local_get(w->hop.slot);
	if (l && dp_direct_note(w, self, l, mark)) {
		dp_nat_set(w, DP_DESTINATION, w->pkt.dst, w->hop.cport_be, w->pkt.dport_be);
		(void)dp_nat(skb, w); /* fails for want of memory: the sender tries again */
	}
	if (is_guest)
		skb->tc_index = DP_NOTE_SEEN;
	return TC_ACT_UNSPEC;
}

/* The body of the other stages' programs. It ends as the hook would. */
static __always_inline int dp_stage_run(struct __sk_buff *skb, const enum dp_stage stage)
{
	struct dp_work *w = dp_work_get();
	__u32 mark = skb->mark;
	struct dp_visit visit;
	enum dp_end out;
	int action;

	if (!w)
		return TC_ACT_SHOT;
	visit = w->visit; /* a clone that the stage sends overwrites dp_work */
	if (stage == DP_STAGE_REQUEST)
		out = dp_request_stage(skb, w);
	else if (stage == DP_STAGE_REPLY)
		out = dp_reply_stage(skb, w);
	else if (stage == DP_STAGE_CALLER)
		out = dp_caller_stage(skb, w);
	else
		out = dp_path_probe_in(skb, w->path.l2);
	action = dp_leave_tc(skb, visit.hook, visit.began_ns, out);
	return visit.hook == DP_HOOK_MESH_OUT ? dp_detour_verdict(mark, action) : action;
}

#endif
