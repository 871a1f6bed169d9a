/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_detour.h - takes a reply before the kernel resolves its next hop. The program runs on the routes of
 * edge/forwarder/wanted/detours.c, and every other packet continues along its route. */
#ifndef DP_DETOUR_H
#define DP_DETOUR_H

#include "bpf/lib/dp_count.h"
#include "bpf/worker/dp_reply.h"

/* Would dp_reply() send this reply out of the interface that it is routed to? */
static __always_inline int dp_detour_is_needless(struct __sk_buff *skb, const struct dp_host *host,
						 __u32 edge_idx, __u32 slot)
{
	__u32 ifindex = skb->ifindex;
	struct dp_uplink *up = bpf_map_lookup_elem(&dp_uplink, &ifindex);
	struct dp_local *l = dp_local_get(slot);
	struct dp_svc *svc = l ? dp_svc_get(l->svc_idx) : 0;
	struct dp_self *self = dp_self_get();

	if (ifindex != host->uplink_ifindex && (!up || up->is_extra))
		return 0;
	return (self && edge_idx == self->node_idx) || (svc && (svc->flags & DP_SVC_DIRECT));
}

static __always_inline int dp_detour_takes(struct __sk_buff *skb, struct dp_work *w,
					   const struct dp_host *host)
{
	struct dp_path_probe_note *note;
	struct dp_flow_rev *r;
	struct dp_frag *f;

	if (w->pkt.frag == DP_FRAG_LATER) {
		f = dp_frag_find(w, DP_FRAG_WORKER_OUT);
		return f && !dp_detour_is_needless(skb, host, f->node_idx, f->slot);
	}
	if (!dp_is_tcp_udp(&w->pkt) || (w->pkt.tcp_flags & (DP_TCP_SYN | DP_TCP_ACK)) == DP_TCP_SYN)
		return 0;
	dp_rev_key_at(&w->pkt, 1, 0, &w->rev_key);
	r = dp_rev_find(&w->rev_key, 0);
	if (r)
		return !(r->state & DP_FLOW_DIRECT) && !dp_rev_is_stale(r, w->pkt.l4_proto) &&
		       dp_slot_is(dp_local_get(r->slot), r->use_count) &&
		       !dp_detour_is_needless(skb, host, r->edge_idx, r->slot);
	note = bpf_map_lookup_elem(&dp_path_probe, &w->rev_key);
	return note && dp_path_probe_may_answer(&w->pkt) &&
	       dp_ago_s(note->sent_s) <= DP_PATH_PROBE_KEEP_S;
}

SEC("lwt_xmit")
int dp_detour(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();

	if (!w || !host || dp_parse_skb(skb, w, 0, skb->protocol) || !dp_detour_takes(skb, w, host))
		return BPF_OK;
	skb->mark = ~host->gre_mark;
	return (int)bpf_redirect(host->mesh_ifindex, 0);
}

/* The mesh device's verdict on a packet that may come from dp_detour(). Linux before 6.1.53 uses such a packet after it is freed,
 * if the device reports a drop (CVE-2023-53338). */
static __always_inline int dp_detour_verdict(__u32 mark, int action)
{
	struct dp_host *host = dp_host_get();

	if (host && mark == ~host->gre_mark && action != TC_ACT_REDIRECT)
		return dp_tc_verdict(TC_ACT_STOLEN);
	return action;
}

#endif
