/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_previous_owner.h - how an edge tells a worker that a row has changed its owner. docs/design/flows.md lists the marks. */
#ifndef DP_PREVIOUS_OWNER_H
#define DP_PREVIOUS_OWNER_H

#include "bpf/lib/dp_encap.h"
#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_work.h"

static __always_inline int dp_flow_stays(const struct dp_work *w)
{
	struct dp_svc *svc = dp_svc_get(w->choice.svc_idx);

	return w->pkt.l4_proto == IPPROTO_TCP || (svc && (svc->flags & DP_SVC_UDP_STAY));
}

/* May a flow of dp_work.choice.svc_idx be looked for there? A suspect node may be well, and a connection that is moved away
 * from it is lost for certain; a datagram that is lost there is asked again elsewhere. */
static __always_inline int dp_node_may_have(const struct dp_work *w, const struct dp_node *node)
{
	__u32 state = *(const volatile __u32 *)&node->state;

	return state < DP_NODE_SUSPECT ? state == DP_NODE_UP : dp_flow_stays(w);
}

/* A search would send the first datagram of every new flow through the lossy tunnel. */
static __always_inline int dp_node_is_avoided(const struct dp_work *w, const struct dp_node *node)
{
	return (node->flags & DP_NODE_LOSSY) && !dp_flow_stays(w);
}

/* The number of the previous owner's node, 0 = it is not worth asking. A backend that is dead has
 * lost its UDP flows, and a search finds its connections. One on the owner's own node is found in
 * the same flow table. */
static __always_inline __u32 dp_second_prev(const struct dp_work *w, __u32 prev_idx)
{
	__u64 word = prev_idx ? dp_backend_word(prev_idx) : 0;
	struct dp_node *node;

	if (DP_BE_STATE(word) != DP_BE_UP || DP_BE_NODE(word) == DP_BE_NODE(w->choice.backend_word))
		return 0;
	node = dp_node_get(DP_BE_NODE(word));
	if (node && dp_node_is_avoided(w, node) && !dp_owner_is_lossy(&w->choice))
		return 0;
	return node && dp_node_may_have(w, node) ? node->node_num : 0;
}

/* Edge: the sequence word that goes with dp_work.choice, 0 = none. */
static __always_inline __u32 dp_second_seq(const struct dp_work *w)
{
	__u32 seq = dp_second_prev(w, w->choice.prev_idx & ~DP_PREV_MORE);
	struct dp_node *owner;

	if (seq || !(w->choice.prev_idx & DP_PREV_MORE))
		return seq;
	owner = dp_node_get(DP_BE_NODE(w->choice.backend_word));
	return owner ? owner->node_num : 0;
}

/* Edge: the GRE key that goes with dp_work.choice. Only the edge knows the former owners for certain. A worker has other tables if it
 * is in another region or has local=prefer, and a busy one skips the tables that last only briefly. */
static __always_inline __u32 dp_second_key(const struct dp_work *w)
{
	return DP_GRE_KEY(w->choice.prev_idx & DP_PREV_MORE ? DP_GRE_F_SEARCH : 0,
			  DP_BE_TOKEN(w->choice.backend_word));
}

/* Edge: fills dp_work.wrap for dp_work.choice. */
static __always_inline void dp_wrap_choice(const struct __sk_buff *skb, struct dp_work *w, __u32 l2)
{
	w->wrap.node_idx = DP_BE_NODE(w->choice.backend_word);
	w->wrap.key = dp_second_key(w);
	w->wrap.seq = dp_second_seq(w);
	w->wrap.l2 = l2;
	w->wrap.segment_bytes = dp_segment_bytes(skb, &w->pkt);
}

#endif
