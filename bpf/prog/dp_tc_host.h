/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_tc_host.h - the TC programs on a worker's uplinks and bridges. */
#ifndef DP_TC_HOST_H
#define DP_TC_HOST_H

#include <linux/if_packet.h>

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_see.h"
#include "bpf/lib/dp_work.h"
#include "bpf/prog/dp_egress.h"
#include "bpf/prog/dp_tc_site.h"
#include "bpf/worker/dp_direct.h"
#include "bpf/worker/dp_guest.h"

/* Not through dp_leave_tc(): all that this machine gets comes by here, its tunnels too, and none of it is a VIP's. */
SEC("tc")
int dp_tc_up_in(struct __sk_buff *skb)
{
	int verdict = dp_has_site ? dp_site_in(skb) : TC_ACT_UNSPEC;

	if (dp_has_share && verdict == TC_ACT_UNSPEC && skb->pkt_type == PACKET_HOST &&
	    !dp_share_is_delivered(skb, 0))
		verdict = dp_hairpin_take(skb, DP_ETH_BYTES);
	if (verdict != TC_ACT_UNSPEC)
		return verdict;
	if (dp_skb_is_ip(skb))
		dp_direct(skb, DP_ETH_BYTES);
	return TC_ACT_UNSPEC;
}

/* The same on a VPN or another tunnel. */
SEC("tc")
int dp_tc_tun_in(struct __sk_buff *skb)
{
	int verdict;

	if (!dp_skb_is_ip(skb) || DP_NOTE_OF(skb) == DP_NOTE_SEEN)
		return TC_ACT_UNSPEC;
	verdict = DP_NOTE_OF(skb) == DP_NOTE_ARRIVAL ? TC_ACT_UNSPEC : dp_hairpin_take(skb, 0);
	if (verdict == TC_ACT_UNSPEC)
		dp_direct(skb, 0);
	return verdict;
}

SEC("tc")
int dp_tc_lo_out(struct __sk_buff *skb)
{
	return dp_hairpin_take(skb, DP_ETH_BYTES);
}

static __always_inline enum dp_end dp_eth_out_run(struct __sk_buff *skb, __u32 hook)
{
	struct dp_work *w = dp_work_get();

	if (!w || !dp_skb_is_ip(skb) || dp_parse_skb(skb, w, DP_ETH_BYTES, skb->protocol))
		return DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
	return dp_egress(skb, w, DP_ETH_BYTES, hook);
}

SEC("tc")
int dp_tc_up_out(struct __sk_buff *skb)
{
	__u64 began_ns = dp_see_begin();

	if (dp_reply_departs(skb))
		return dp_leave_tc(skb, DP_HOOK_UP_OUT, began_ns, dp_reply_pass(DP_REPLY_UPLINK));
	return dp_leave_tc(skb, DP_HOOK_UP_OUT, began_ns, dp_eth_out_run(skb, DP_REPLY_UPLINK));
}

/* Counts nothing, as dp_tc_up_in(). */
SEC("tc")
int dp_tc_br_out(struct __sk_buff *skb)
{
	if (DP_NOTE_OF(skb) == DP_NOTE_PIECE)
		return DP_OUT_ACTION(dp_split_piece(skb));
	if (dp_skb_is_ip(skb))
		dp_guest(skb);
	return TC_ACT_UNSPEC;
}

SEC("tc")
int dp_tc_br_in(struct __sk_buff *skb)
{
	__u64 began_ns = dp_see_begin();

	/* dp_deliver_reverse() may deliver on a bridge. */
	if (DP_NOTE_OF(skb) == DP_NOTE_ARRIVAL)
		(void)dp_arrival_in(skb, DP_ETH_BYTES);
	(void)dp_tag_verify(skb);
	if (DP_NOTE_OF(skb) == DP_NOTE_BACK)
		return dp_leave_tc(skb, DP_HOOK_BR_IN, began_ns,
				   DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC));
	skb->tc_index = DP_NOTE_DIRECT; /* to a guest beside it, unless a VIP's hook says else */
	return dp_leave_tc(skb, DP_HOOK_BR_IN, began_ns, dp_eth_out_run(skb, DP_REPLY_BRIDGE));
}

#endif
