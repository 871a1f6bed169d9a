/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_guest.h - clients that ask a container or VM by its own address, not by a VIP.
 *
 * As dp_direct.h does it for the machine, at the last hooks before the guest: netfilter has put in the guest's address, whoever
 * published its port. What a VIP's client sends comes by here too, and looks the same: client, guest and ports.
 *
 * VIP's     its way back was touched within DP_GUEST_S: this second (dp_rev_keep), but the packet may have waited for the guest's MAC address
 * Direct    another hook of ours has seen it come in and left it alone (DP_NOTE_DIRECT), or the VIP's client has been silent
 * Unseen    what came in by no hook of ours (on a bridge that leads outside), while its client uses the VIP from the same port. And
 *           connections to the second of several guests with backends on one port, before their client has used a VIP from there
 */
#ifndef DP_GUEST_H
#define DP_GUEST_H

#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_client.h"
#include "bpf/worker/dp_direct.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_life.h"

#define DP_GUEST_S 4

/* Not a VIP's: 1 with hop.slot filled in, if a backend is known that may have this address. */
static __always_inline int dp_guest_is_direct(struct dp_work *w, __u32 mark, __u32 is_told)
{
	struct dp_flow_rev *r;
	struct dp_client *c;
	struct dp_local *l;

	dp_rev_key_at(&w->pkt, 0, 1, &w->rev_key);
	r = dp_rev_find(&w->rev_key, 0);
	if (r && !is_told && dp_ago_s(r->seen_s) <= DP_GUEST_S)
		return 0;
	if (r && dp_slot_is(dp_local_get(r->slot), r->use_count)) {
		w->hop.slot = r->slot;
		return 1;
	}
	w->hop.slot = (mark & DP_BPORT_SLOT) - 1;
	l = dp_local_get(w->hop.slot);
	if (l && dp_container_is_target(&w->pkt, l))
		return 1;
	if (w->pkt.l4_proto == IPPROTO_TCP)
		return dp_direct_is_flooded(w, 1);
	c = dp_client_find(&w->rev_key, 0);
	if (c)
		w->hop.slot = c->slot;
	return !!c;
}

/* dp_host_is_asked() for a packet on its way to a guest. */
/* Work: reads pkt; changes hop, rev_key. */
__noinline int dp_guest_is_asked(struct __sk_buff *skb, __u32 mark)
{
	struct dp_work *w = dp_work_get();
	struct dp_local *l;

	if (!w || !dp_guest_is_direct(w, mark, DP_NOTE_OF(skb) == DP_NOTE_DIRECT))
		return 0;
	l = dp_local_get(w->hop.slot);
	return l && l->ifindex && dp_container_is_target(&w->pkt, l);
}

static __always_inline void dp_guest(struct __sk_buff *skb)
{
	__u32 at = DP_NOTE_OF(skb) == DP_NOTE_SEEN ? 0 : dp_direct_port(skb, DP_ETH_BYTES), *mark;

	mark = at ? bpf_map_lookup_elem(&dp_bport, &at) : 0;
	if (mark && (*mark & DP_BPORT_GUEST))
		dp_direct_enter(skb, DP_ETH_BYTES, DP_REPLY_BRIDGE);
}

#endif
