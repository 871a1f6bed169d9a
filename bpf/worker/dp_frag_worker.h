/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_frag_worker.h - fragments at the worker, to and from the backend. bpf/lib/dp_frag_table.h has the rules. */
#ifndef DP_FRAG_WORKER_H
#define DP_FRAG_WORKER_H

#include "bpf/lib/dp_frag_table.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_relay.h"

/* Edge -> worker, a fragment in dp_work.pkt, first or later; before the tunnel comes off. DP_GO: dp_work.hop is filled in.
 * A first one has been through the flow table when this is called (dp_work.hop). */
/* Work: reads tunnel; changes frag, frag_key, hop, pkt, wrap. */
__noinline enum dp_step dp_frag_worker_in(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_frag *f = 0;
	struct dp_local *l;
	enum dp_reason reason;

	if (!w)
		return DP_STOP(DP_R_FRAGMENT, TC_ACT_SHOT);
	if (w->pkt.frag == DP_FRAG_FIRST) {
		w->frag = (struct dp_frag){
			.row = w->hop.origin, .slot = w->hop.slot, .node_idx = w->hop.node_idx};
		return dp_frag_put(w, DP_FRAG_WORKER_IN) ? DP_STOP(DP_R_FRAGMENT, TC_ACT_SHOT)
							 : DP_GO;
	}
	reason = dp_frag_follow(w, DP_FRAG_WORKER_IN, &f);
	if (reason || !f)
		return DP_STOP(reason, TC_ACT_SHOT);
	if (f->node_idx)
		return dp_second_frag(w, f->node_idx);
	/* A slot rests for minutes before it is another backend's. */
	l = dp_local_get(f->slot);
	if (!l || !l->live)
		return DP_STOP(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	w->hop.slot = f->slot;
	w->hop.origin = f->row;
	return DP_GO;
}

/* The host counts a dropped packet as a send error, which is evidence against its UDP backends. */
enum dp_frag_drop { DP_FRAG_KEPT, DP_FRAG_DROPPED, DP_FRAG_DROPPED_QUIETLY };

/* A redirect to no device frees the packet without an error. */
static __always_inline int dp_drop_action(enum dp_frag_drop drop)
{
	return drop == DP_FRAG_DROPPED_QUIETLY ? (int)bpf_redirect(0, 0) : TC_ACT_SHOT;
}

/* Backend ->, a first fragment whose way back is in dp_work.back: remember it. Not 0: drop it. */
/* Work: reads back, pkt; changes frag, frag_key. */
__noinline int dp_frag_worker_note(enum dp_frag_drop drop)
{
	struct dp_work *w = dp_work_get();

	if (!w)
		return 1;
	w->frag =
		(struct dp_frag){.slot = w->back.slot, .node_idx = w->back.edge_idx, .drop = drop};
	dp_addr_copy(w->frag.vip, w->back.vip);
	return dp_frag_put(w, DP_FRAG_WORKER_OUT) ? 1 : 0;
}

/* Backend ->, a later fragment in dp_work.pkt: DP_GO with dp_work.back filled in; DP_IS_PASS: not of a reply that we know;
 * or the end. */
/* Work: changes back, frag_key, pkt. */
__noinline enum dp_step dp_frag_worker_out(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_frag *f = 0;
	enum dp_reason reason;

	if (!w)
		return DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT);
	reason = dp_frag_follow(w, DP_FRAG_WORKER_OUT, &f);
	if (reason == DP_R_FRAG_NO_FIRST)
		return DP_IS_PASS;
	if (reason || !f)
		return DP_STOP(reason, TC_ACT_SHOT);
	if (f->drop)
		return DP_STOP(DP_R_REPLY_FRAGMENT, dp_drop_action(f->drop));
	w->back = (struct dp_back){.edge_idx = f->node_idx, .slot = f->slot};
	dp_addr_copy(w->back.vip, f->vip);
	return DP_GO;
}

#endif
