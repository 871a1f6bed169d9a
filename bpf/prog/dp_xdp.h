/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_xdp.h - the edge's public interface, first look: drop, answer, or leave a verdict in front of the packet.
 *
 * Never rewrites what goes on to the stack (docs/adr/0001). TC decides about a packet without a verdict.
 * Some kernels and drivers allow no metadata: there XDP drops, answers and sends as
 * ever, but charges and counts nothing that goes on, and TC decides about that by itself (docs/adr/0017).
 */
#ifndef DP_XDP_H
#define DP_XDP_H

#include "bpf/edge/dp_edge.h"
#include "bpf/edge/dp_quick_edge.h"
#include "bpf/edge/dp_segment.h"
#include "bpf/edge/dp_xdp_encap.h"
#include "bpf/edge/dp_xdp_pass.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_see.h"
#include "bpf/lib/dp_work.h"
#include "bpf/prog/dp_xdp_decap.h"

/* The full path. It is a function of its own, so that the fast path does not pay for its stack. */
/* Work: changes bytes, choice, embed, frag, frag_key, pkt. */
__noinline enum dp_end dp_xdp_full(struct xdp_md *ctx)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	struct ethhdr *eth = data;
	struct dp_work *w = dp_work_get();
	__u32 is_dry = !dp_xdp_has_room(ctx);
	enum dp_reason rc;
	enum dp_step out;

	if (!w || (void *)(eth + 1) > end ||
	    (eth->h_proto != bpf_htons(ETH_P_IP) && eth->h_proto != bpf_htons(ETH_P_IPV6)))
		return DP_XDP_TO_HOST;
	if (dp_segment_is_for_tc(data, end))
		return DP_XDP_TO_HOST;
	rc = dp_parse_xdp(ctx, &w->pkt);
	out = dp_edge(ctx, w, rc, DP_BY_XDP, is_dry, 1);
	if (dp_is_end(out))
		return dp_end_of(dp_edge_unserved(ctx, w, out, DP_BY_XDP));
	if (out == DP_IS_PASS)
		return DP_XDP_TO_HOST;
	if (!is_dry)
		dp_stat_add(w->choice.svc_idx, w->choice.backend_idx, 1, w->pkt.l3_bytes);
	if (DP_HAS_ETHERNET) {
		enum dp_step sent = dp_fabric_out(ctx, is_dry);

		if (sent != DP_GO)
			return dp_end_of(sent);
	}
	if (is_dry)
		return DP_OUT(DP_R_LEFT_TO_TC, XDP_PASS);
	if (out == DP_IS_BACKEND && w->pkt.frag) {
		(void)dp_xdp_pass(ctx, out, &w->choice);
		return DP_OUT(DP_R_FRAG_FOLLOWED, XDP_PASS);
	}
	return dp_xdp_pass(ctx, out, &w->choice);
}

static __always_inline enum dp_end dp_xdp_run(struct xdp_md *ctx)
{
	enum dp_step out = DP_HAS_ETHERNET ? dp_quick_fabric(ctx) : DP_GO;

	return out == DP_GO ? dp_xdp_full(ctx) : dp_end_of(out);
}

SEC("xdp")
int dp_xdp(struct xdp_md *ctx)
{
	__u64 began_ns = dp_see_begin();

	return dp_leave_xdp(ctx, DP_HOOK_XDP, began_ns, dp_xdp_run(ctx));
}

/* The mesh interface of a fabric, or a site's interface. */
SEC("xdp")
int dp_xdp_mesh(struct xdp_md *ctx)
{
	__u64 began_ns = dp_see_begin();

	return dp_leave_xdp(ctx, DP_HOOK_XDP_MESH, began_ns, dp_xdp_mesh_run(ctx));
}

#endif
