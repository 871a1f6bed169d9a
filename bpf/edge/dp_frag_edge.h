/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_frag_edge.h - fragments at the edge, from and to the client. bpf/lib/dp_frag_table.h has the rules. */
#ifndef DP_FRAG_EDGE_H
#define DP_FRAG_EDGE_H

#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_frag_table.h"
#include "bpf/lib/dp_work.h"

/* Client -> edge, a first fragment whose backend is in dp_work.choice: remember it. Not 0: it can't be served. The backend
 * is recorded, not the row: the row may be another service's before the last fragment is here. */
/* Work: reads choice, pkt; changes frag, frag_key. */
__noinline int dp_frag_edge_note(void)
{
	struct dp_work *w = dp_work_get();

	if (!w)
		return 1;
	w->frag = (struct dp_frag){.row = w->choice.backend_idx, .svc_idx = w->choice.svc_idx};
	return dp_frag_put(w, DP_FRAG_EDGE_IN) ? 1 : 0;
}

/* Client -> edge, a later fragment: 0 with dp_work.choice filled in, or the reason to drop it. */
/* Work: changes choice, frag_key, pkt. */
__noinline enum dp_reason dp_frag_edge_in(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_frag *f = 0;
	enum dp_reason reason;

	/* A first one that comes here is neither TCP nor UDP. */
	if (!w || w->pkt.frag != DP_FRAG_LATER)
		return DP_R_FRAGMENT;
	reason = dp_frag_follow(w, DP_FRAG_EDGE_IN, &f);
	if (reason || !f)
		return reason;
	w->choice = (struct dp_choice){.svc_idx = f->svc_idx};
	/* Where its first fragment went. */
	if (!f->svc_idx)
		return dp_pick_block(f->row, &w->choice);
	return dp_choose_again(f->row, &w->choice) ? 0 : DP_R_NO_BACKEND;
}

/* Worker -> edge -> client, a fragment in dp_work.pkt; a first one is of a service of ours. DP_GO: send it out. Two workers
 * may use one id towards one client at once; the later datagram then takes the place of the earlier one. */
/* Work: reads tunnel; changes frag, frag_key, pkt. */
__noinline enum dp_step dp_frag_edge_out(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_frag *f = 0;
	enum dp_reason reason;

	if (!w)
		return DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT);
	if (w->pkt.frag == DP_FRAG_FIRST) {
		if (!dp_is_tcp_udp(&w->pkt))
			return DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT);
		w->frag = (struct dp_frag){.node_idx = w->tunnel.from_idx};
		return dp_frag_put(w, DP_FRAG_EDGE_OUT) ? DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT)
							: DP_GO;
	}
	reason = dp_frag_follow(w, DP_FRAG_EDGE_OUT, &f);
	if (reason || !f)
		return DP_STOP(reason, TC_ACT_SHOT);
	if (f->node_idx != w->tunnel.from_idx)
		return DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT);
	return DP_GO;
}

#endif
