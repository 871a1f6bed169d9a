/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_one.h - a machine with one interface: public, uplink, and the mesh of a fabric at once.
 *
 * What is for the mesh address, and tunnels, goes the mesh's way; all else is a client's. Each half is the program that
 * a machine with two interfaces has.
 */
#ifndef DP_ONE_H
#define DP_ONE_H

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_see.h"
#include "bpf/lib/dp_work.h"
#include "bpf/prog/dp_egress.h"
#include "bpf/prog/dp_ping.h"
#include "bpf/prog/dp_tc_mesh.h"
#include "bpf/prog/dp_tc_public.h"
#include "bpf/prog/dp_xdp.h"
#include "bpf/prog/dp_xdp_decap.h"

static __always_inline enum dp_end dp_xdp_one_run(struct xdp_md *ctx)
{
	enum dp_step quick = DP_HAS_ETHERNET ? dp_quick_fabric(ctx) : DP_GO;
	enum dp_end out;

	if (quick != DP_GO)
		return dp_end_of(quick);
	out = dp_xdp_mesh_run(ctx);
	return DP_OUT_REASON(out) == DP_R_XDP_PASS ? dp_xdp_full(ctx) : out;
}

SEC("xdp")
int dp_xdp_one(struct xdp_md *ctx)
{
	__u64 began_ns = dp_see_begin();

	return dp_leave_xdp(ctx, DP_HOOK_XDP, began_ns, dp_xdp_one_run(ctx));
}

/* Work: changes bytes, choice, embed, frag, frag_key, hop, nat, part, path, pkt, route, tunnel, wrap. */
__noinline enum dp_end dp_one_mesh_in(struct __sk_buff *skb)
{
	return dp_mesh_in_run(skb);
}

SEC("tc")
int dp_tc_one_in(struct __sk_buff *skb)
{
	__u64 began_ns = dp_see_begin();
	enum dp_end out = dp_one_mesh_in(skb);

	if (DP_OUT_REASON(out) == DP_R_MESH_PASS)
		out = dp_pub_in_run(skb);
	return dp_leave_ingress(skb, DP_HOOK_PUB_IN, began_ns, out);
}

/* GRE from the mesh address that we did not make is somebody's who was masqueraded to it; other GRE is the host's own. */
static __always_inline enum dp_end dp_one_out_run(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();
	enum dp_step ping;

	if (host && host->gre_mark && skb->mark == host->gre_mark)
		return DP_OUT(DP_R_MESH_OUT_MARKED, TC_ACT_UNSPEC);
	if (!w || !host || !dp_skb_is_ip(skb) || dp_parse_skb(skb, w, DP_ETH_BYTES, skb->protocol))
		return DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
	if (w->pkt.l4_proto == IPPROTO_GRE && dp_is_mesh_addr(host, w->pkt.src))
		return DP_OUT(DP_R_GRE_UNMARKED, TC_ACT_SHOT);
	ping = dp_ping_out(skb);
	return ping == DP_GO ? dp_egress(skb, w, DP_ETH_BYTES, DP_REPLY_UPLINK) : dp_end_of(ping);
}

SEC("tc")
int dp_tc_one_out(struct __sk_buff *skb)
{
	__u64 began_ns = dp_see_begin();

	if (dp_reply_departs(skb))
		return dp_leave_tc(skb, DP_HOOK_UP_OUT, began_ns, dp_reply_pass(DP_REPLY_UPLINK));
	return dp_leave_tc(skb, DP_HOOK_UP_OUT, began_ns, dp_one_out_run(skb));
}

#endif
