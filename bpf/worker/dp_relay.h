/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_relay.h - a client's packet on its way from one worker to another. The packet is in
 * dp_work.pkt; its tunnel is in dp_work.tunnel and still on. dp_search.h decides where it goes.
 *
 * Marks     none: from an edge. A sequence word says that the packet's row has changed, and names
 *           the previous owner's node, or the receiver if only other former owners are left
 *           SECOND: the sender asks for the flow. SECOND|FINAL: the packet came back, or is handed
 *           over. With both the sequence word names the edge by which the packet entered, and the
 *           token is the first worker's own. dp_abi.h has the other flags
 * Budget    hops a second by service and node, over all CPUs; a flow known to be away needs none
 */
#ifndef DP_RELAY_H
#define DP_RELAY_H

#include "bpf/edge/dp_previous_owner.h"
#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_young.h"

#define DP_HOP_PPS 10000u  /* where the service says nothing */
#define DP_HOP_WINDOWS 10u /* a second: a budget is spent by tenths of it */

/* Node index of a node number, 0 = not known. */
static __always_inline __u32 dp_num_find(__u32 num)
{
	struct dp_self *self = dp_self_get();
	__u32 *node_idx;

	if (!num)
		return 0;
	if (self && self->node_num == num)
		return self->node_idx;
	node_idx = bpf_map_lookup_elem(&dp_num, &num);
	return node_idx ? *node_idx : 0;
}

static __always_inline __u32 dp_second_marks(const struct dp_work *w)
{
	return DP_GRE_KEY_FLAGS(w->tunnel.key) & (DP_GRE_F_SECOND | DP_GRE_F_FINAL);
}

static __always_inline void dp_second_mark(struct dp_work *w, __u32 marks)
{
	w->tunnel.key = DP_GRE_KEY(marks, DP_GRE_KEY_TOKEN(w->tunnel.key));
	w->tunnel.seq = 0;
}

/* Does the worker that asks have no entry of its own for the flow? */
static __always_inline int dp_second_is_search(const struct dp_work *w)
{
	return !!(DP_GRE_KEY_FLAGS(w->tunnel.key) & DP_GRE_F_SEARCH);
}

/* Did the packet enter at this node while its service had no usable backend, or only suspect ones? */
static __always_inline int dp_is_orphan(const struct dp_work *w)
{
	struct dp_self *self = DP_GRE_KEY_TOKEN(w->tunnel.key) == DP_TOKEN_NONE ? dp_self_get() : 0;

	return self && w->tunnel.edge_idx == self->node_idx;
}

/* The edge of a packet that another worker sent. 0; -1: it is unknown, so no reply would find its way; 1: the word names no
 * edge, but nodes to ask. */
static __always_inline int dp_second_edge(struct dp_work *w)
{
	__u32 flags = DP_GRE_KEY_FLAGS(w->tunnel.key), edge_idx;

	if (!(flags & (DP_GRE_F_SECOND | DP_GRE_F_FINAL | DP_GRE_F_TELL)))
		return 0;
	if (flags & DP_GRE_F_TELL)
		return 1;
	edge_idx = dp_num_find(w->tunnel.seq);
	if (!edge_idx)
		return -1;
	w->tunnel.edge_idx = edge_idx;
	if (flags & DP_GRE_F_ASK) /* this node searches, as for a packet from that edge */
		dp_second_mark(w, 0);
	return 0;
}

/* Another node, or NULL. */
static __always_inline struct dp_node *dp_node_other(__u32 node_idx)
{
	struct dp_self *self = dp_self_get();

	return self && node_idx != self->node_idx ? dp_node_get(node_idx) : 0;
}

/* Can a flow begin on that other node? */
static __always_inline int dp_hop_is_open(__u32 node_idx)
{
	return dp_node_is_up(dp_node_other(node_idx));
}

/* Even with udp_suspect=stay, a datagram does not wait for a distant node whose list lacks its flow. */
static __always_inline int dp_hop_is_futile(const struct dp_work *w, const struct dp_node *node)
{
	struct dp_svc *svc = dp_node_is_up(node) ? 0 : dp_svc_get(w->choice.svc_idx);

	return svc && (svc->flags & DP_SVC_LISTED) && (node->flags & DP_NODE_ABROAD) &&
	       w->pkt.l4_proto == IPPROTO_UDP && !dp_former_has(dp_listers(w), node->node_num);
}

/* Can this packet's flow be on that other node? */
static __always_inline int dp_hop_fits(const struct dp_work *w, const struct dp_node *node)
{
	/* A new connection does not wait for a suspect node. */
	if (w->pkt.l4_proto == IPPROTO_TCP && !dp_is_midstream(&w->pkt))
		return dp_node_is_up(node);
	return dp_node_may_have(w, node);
}

/* Does the node have a bit among the service's workers? */
/* Work: none. */
__noinline int dp_is_worker(__u32 svc_idx, __u32 node_idx)
{
	struct dp_workers *workers = dp_workers_get(svc_idx);
	__u64 at = node_idx / 64 % (DP_NODE_MAX / 64);

	return workers &&
	       (workers->bit[at] | workers->bit[at + DP_NODE_MAX / 64]) >> node_idx % 64 & 1;
}

/* An edge that names itself as the previous owner has returned, even if this node's edged does not know that yet. */
static __always_inline int dp_edge_names_itself(const struct dp_work *w, __u32 node_idx,
						const struct dp_node *node)
{
	return node_idx == w->tunnel.from_idx && w->tunnel.seq == node->node_num &&
	       !dp_second_marks(w);
}

/* An edge names a datagram's previous owner only while it reaches that node. A packet from a suspect edge shows that this node's
 * view is outdated. Does that overrule this node's suspicion? */
/* Work: reads choice, pkt, tunnel. */
__noinline int dp_edge_vouches(__u32 node_num)
{
	struct dp_work *w = dp_work_get();
	struct dp_workers *workers = w ? dp_workers_get(w->choice.svc_idx) : 0;
	struct dp_node *edge;

	if (!workers || dp_second_marks(w) || w->tunnel.seq != node_num)
		return 0;
	edge = dp_node_other(w->tunnel.from_idx);
	if (edge && dp_edge_names_itself(w, w->tunnel.from_idx, edge))
		return 1;
	return (workers->flags & DP_WORKERS_TRUST_EDGE) &&
	       (w->pkt.l4_proto == IPPROTO_UDP || (edge && !dp_node_is_up(edge)));
}

/* Is that node the packet's edge, which offers the row's former owners to a worker that has been cut off? Such a worker may get
 * packets before it hears that the edge is alive, and its own tables never had those owners. */
/* Work: reads choice, tunnel. */
__noinline int dp_edge_offers_formers(__u32 node_idx)
{
	struct dp_work *w = dp_work_get();
	struct dp_workers *workers = w ? dp_workers_get(w->choice.svc_idx) : 0;

	return workers && (workers->flags & DP_WORKERS_TRUST_EDGE) &&
	       node_idx == w->tunnel.from_idx && dp_second_is_search(w) && !dp_second_marks(w);
}

/* Is that node worth asking for this packet's flow? edged gives a suspect node up by clearing its bit. */
static __always_inline int dp_hop_may_have(const struct dp_work *w, __u32 node_idx)
{
	struct dp_node *node = dp_node_other(node_idx);

	if (node && dp_edge_offers_formers(node_idx))
		return 1;
	return node && !dp_hop_is_futile(w, node) &&
	       (dp_hop_fits(w, node) || dp_edge_vouches(node->node_num)) &&
	       (dp_node_is_up(node) || dp_edge_names_itself(w, node_idx, node) ||
		dp_is_worker(w->choice.svc_idx, node_idx));
}

/* One more hop for this service to that node: 1 = there is one left. */
static __always_inline int dp_hop_take(__u32 svc_idx, __u32 node_idx)
{
	__u32 at = (svc_idx * 0x9e3779b1u ^ node_idx * 0x85ebca6bu) >> (32 - DP_HOPS_BITS);
	struct dp_rate *h = bpf_map_lookup_elem(&dp_hops, &at);
	struct dp_svc *svc = dp_svc_get(svc_idx);
	__u32 span = dp_hz / DP_HOP_WINDOWS, max;
	__u64 window = bpf_jiffies64() / (span ? span : 1);

	if (!h || !svc)
		return 0;
	max = (svc->hop_pps ? svc->hop_pps : DP_HOP_PPS) / DP_HOP_WINDOWS;
	/* Two CPUs may both begin a window: then it is a little longer. */
	if (h->window < window) {
		h->window = window;
		h->used = 0;
	}
	return __sync_fetch_and_add(&h->used, 1) < (max ? max : 1);
}

/* DP_IS_HOP: to that node, with these marks and this sequence word, counted so. */
static __always_inline enum dp_step dp_hop_with(struct dp_work *w, __u32 node_idx, __u32 marks,
						__u32 seq, __u32 reason)
{
	w->wrap.node_idx = node_idx;
	w->wrap.key = DP_GRE_KEY(marks, DP_GRE_KEY_TOKEN(w->tunnel.key));
	w->wrap.seq = seq;
	w->hop.node_idx = node_idx;
	w->hop.reason = reason;
	return DP_IS_HOP;
}

/* The same with the edge by which it entered. Or the end. */
static __always_inline enum dp_step dp_hop_to(struct dp_work *w, __u32 node_idx, __u32 marks,
					      __u32 reason)
{
	struct dp_node *edge = dp_node_get(w->tunnel.edge_idx);

	if (!edge || !edge->node_num)
		return DP_STOP(DP_R_REPLY_NO_EDGE, TC_ACT_SHOT);
	return dp_hop_with(w, node_idx, marks, edge->node_num, reason);
}

/* Has the key a DP_TOKEN_AGE()? Its flags must show that it belongs to dp_hop_doubt(). */
static __always_inline int dp_key_has_age(__u32 key)
{
	return DP_TOKEN_SLOT(key) == DP_LOCAL_MAX - 1 && DP_TOKEN_USE(key) <= DP_TOKEN_AGE_MAX_S;
}

/* Is this the key of a question from dp_hop_doubt()? */
static __always_inline int dp_key_is_doubt(__u32 key)
{
	return DP_GRE_KEY_FLAGS(key) == DP_GRE_F_SECOND &&
	       (DP_GRE_KEY_TOKEN(key) == DP_TOKEN_NONE || dp_key_has_age(key));
}

/* Asks for a flow of which this worker has an entry too. The packet needs no backend's token to come back. */
static __always_inline enum dp_step dp_hop_doubt(struct dp_work *w, __u32 node_idx)
{
	if (!dp_key_has_age(w->tunnel.key) || !dp_node_has(node_idx, DP_NODE_KNOWS_AGES))
		w->tunnel.key |= DP_TOKEN_NONE;
	return dp_hop_to(w, node_idx, DP_GRE_F_SECOND, DP_R_PASSED_ON);
}

static __always_inline int dp_second_is_doubt(const struct dp_work *w)
{
	return dp_key_is_doubt(w->tunnel.key);
}

static __always_inline enum dp_step dp_hop_back(struct dp_work *w)
{
	return dp_hop_to(w, w->tunnel.from_idx, DP_GRE_F_SECOND | DP_GRE_F_FINAL, DP_R_PASSED_BACK);
}

/* The flow dp_work.fwd_key is there: its next packets go straight on. If it can't be noted, each of them asks anew. */
static __always_inline void dp_second_note(struct dp_work *w, __u32 node_idx, __u32 seen_s)
{
	w->fwd = (struct dp_flow_fwd){
		.edge_idx = w->tunnel.edge_idx, .seen_s = seen_s, .away_idx = node_idx};
	(void)dp_young_put(&w->fwd_key, DP_YOUNG_FWD, &w->fwd, 1);
}

/* Worker without the flow, and without a backend that could take it: to the owner by this worker's own tables, for good.
 * An orphan goes there even if the owner is suspect. DP_IS_HOP, DP_IS_ORPHAN, or the end. */
/* Work: reads fwd_key, pkt; changes choice, fwd, hop, tunnel, wrap. */
__noinline enum dp_step dp_second_miss(__u32 is_orphan)
{
	const enum dp_step dropped =
		is_orphan ? DP_IS_ORPHAN : DP_STOP(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	struct dp_work *w = dp_work_get();
	struct dp_self *self = dp_self_get();
	struct dp_svc *svc;
	__u32 node_idx;

	if (!w || !self || !w->choice.svc_idx)
		return dropped;
	svc = dp_svc_get(w->choice.svc_idx);
	if (!svc || dp_pick(&w->pkt, svc, self, &w->choice))
		return dropped;
	node_idx = DP_BE_NODE(w->choice.backend_word);
	if (node_idx == self->node_idx ||
	    (!is_orphan &&
	     (!dp_hop_is_open(node_idx) || !dp_hop_take(w->choice.svc_idx, node_idx))))
		return dropped;
	/* hash=packet has no flows. After a search, a note could let two workers without backends pass a packet back and forth. */
	if (svc->hash != DP_HASH_PACKET && (is_orphan || !dp_second_marks(w)))
		dp_second_note(w, node_idx, dp_now_s());
	w->tunnel.key = DP_GRE_KEY(0, DP_BE_TOKEN(w->choice.backend_word));
	return dp_hop_to(w, node_idx, DP_GRE_F_SECOND | DP_GRE_F_FINAL, DP_R_PASSED_ON);
}

/* A later fragment, whose first one went to that node. DP_IS_HOP, or the end. A declined offer returns to its sender, so its
 * fragments may too. DP_FRAG_FOLLOWERS_MAX ends any circle. */
static __always_inline enum dp_step dp_second_frag(struct dp_work *w, __u32 node_idx)
{
	/* From an edge, or back from a candidate while the first fragment is at the next one. */
	if (dp_second_marks(w) != DP_GRE_F_SECOND)
		return dp_hop_to(w, node_idx, DP_GRE_F_SECOND, DP_R_PASSED_ON);
	/* Back, or on to where the flow has moved since. */
	return dp_hop_to(w, node_idx, DP_GRE_F_SECOND | DP_GRE_F_FINAL,
			 node_idx == w->tunnel.from_idx ? DP_R_PASSED_BACK : DP_R_PASSED_ON);
}

/* Is the next tunnel of the last one's family? */
static __always_inline int dp_hop_is_alike(const struct dp_work *w)
{
	struct dp_node *node = dp_node_get(w->wrap.node_idx);

	return node && w->tunnel.outer_family == (dp_addr_is_v4(node->addr) ? 4 : 6);
}

/* The hop itself: out of one tunnel (or from the public interface) into the next. How the program ends. */
/* Work: reads hop, path, tunnel; changes bytes, embed, pkt, wrap. */
__noinline enum dp_end dp_second_send(struct __sk_buff *skb, struct dp_work *w)
{
	enum dp_reason rc;

	if (!w)
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	w->wrap.l2 = w->path.l2;
	w->wrap.segment_bytes = dp_segment_bytes(skb, &w->pkt);
	if (!w->path.is_mesh && dp_unpad(skb, &w->pkt))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	if (dp_hop_is_alike(w))
		rc = dp_encap(skb, w, DP_WRAPPED);
	else if (dp_tunnel_strip(skb, w))
		rc = DP_R_ENCAP_FAILED;
	else
		rc = dp_encap(skb, w, w->tunnel.outer_family ? DP_STRIPPED : DP_BARE);
	if (rc)
		return DP_OUT(rc, TC_ACT_SHOT);
	return DP_OUT(w->hop.reason, dp_send_wrapped(skb, w));
}

#endif
