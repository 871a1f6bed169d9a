/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_xdp_pass.h - passes a packet from XDP to TC, with XDP's verdict as metadata where the kernel allows that. */
#ifndef DP_XDP_PASS_H
#define DP_XDP_PASS_H

#include "bpf/lib/dp_work.h"

/* Can a verdict stand in front of this packet? A driver without room for one says so by where metadata would begin. */
static __always_inline int dp_xdp_has_room(struct xdp_md *ctx)
{
	const struct dp_host *host = dp_has_meta ? dp_host_get() : 0;

	return host && !(host->flags & DP_HOST_NO_META) &&
	       (void *)(long)ctx->data_meta <= (void *)(long)ctx->data;
}

/* A packet for the host gets no metadata. WireGuard keeps the metadata's length through decryption, and GRO would then compare the
 * bytes in front of each inner packet, find WireGuard's counter there, and merge nothing. */
#define DP_XDP_TO_HOST DP_OUT(DP_R_XDP_PASS, XDP_PASS)

/* Puts a verdict in front of the packet. Returns it with its other fields zeroed, or 0. */
static __always_inline struct dp_verdict *dp_verdict_put(struct xdp_md *ctx,
							 enum dp_verdict_kind kind)
{
	struct dp_verdict *v;

	if (!dp_has_meta || bpf_xdp_adjust_meta(ctx, -(int)sizeof(*v)))
		return 0;
	v = (void *)(long)ctx->data_meta;
	if ((void *)(v + 1) > (void *)(long)ctx->data)
		return 0;
	*v = (struct dp_verdict){DP_VERDICT_MAGIC, DP_VERDICT_VERSION, kind};
	return v;
}

/* kind: DP_IS_ROW or DP_IS_BACKEND. */
static __always_inline enum dp_end dp_xdp_pass(struct xdp_md *ctx, enum dp_step kind,
					       const struct dp_choice *c)
{
	struct dp_verdict *v =
		dp_verdict_put(ctx, kind == DP_IS_ROW ? DP_VERDICT_FORWARD : DP_VERDICT_BACKEND);

	if (v) {
		v->row = kind == DP_IS_BACKEND ? c->backend_idx : c->row;
		v->svc_idx = c->svc_idx;
		v->seq = kind == DP_IS_ROW ? c->prev_idx : 0;
	}
	return DP_OUT(DP_R_FORWARD_CHOSEN, XDP_PASS);
}

#endif
