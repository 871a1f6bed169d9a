/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_copy.h - gives edged a copy of each datagram that a search sends to another region or gets back from there.
 * The same holds in all regions for the datagrams of this node's own flows, when they visit another node after a silence.
 * If that path fails, edged resends the missing datagrams (edge/prober/resend.h) through dp_path_probe_in(). */
#ifndef DP_COPY_H
#define DP_COPY_H

#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_relay.h"

/* Writers TC; reader edged, in each tick. Full: the datagram continues without a copy. */
DP_RING(dp_copies, 512 << 10);

/* Does an exchange with that node get copies? `key` is the GRE key of the question or of the answer. */
static __always_inline int dp_copy_is_due(const struct dp_node *node, __u32 key)
{
	return node && ((node->flags & DP_NODE_ABROAD) ||
			dp_key_is_doubt(key & ~DP_GRE_KEY(DP_GRE_F_FINAL, 0)));
}

/* Does dp_work.wrap ask such a node, which has not listed this flow? udp_suspect=stay would repeat a question to a suspect node. */
static __always_inline int dp_copy_is_asking(const struct dp_work *w)
{
	struct dp_node *node = dp_node_get(w->wrap.node_idx);

	if (!dp_copy_is_due(node, w->wrap.key) ||
	    (DP_GRE_KEY_FLAGS(w->wrap.key) & (DP_GRE_F_FINAL | DP_GRE_F_TELL)))
		return 0;
	if (w->pkt.frag == DP_FRAG_LATER) /* it shows neither its service nor its flow */
		return dp_node_is_up(node);
	return (dp_node_is_up(node) || !dp_flow_stays(w)) &&
	       !dp_former_has(dp_listers(w), node->node_num);
}

/* `step` says where the packet goes. A distant edge's client depends on other regions anyway, so it gets no copy. */
/* Work: reads choice, part, tunnel, wrap; changes pkt. */
__noinline int dp_copy_datagram(struct __sk_buff *skb, enum dp_step step)
{
	struct dp_work *w = dp_work_get();

	if (!w || w->pkt.l4_proto == IPPROTO_TCP || dp_node_has(w->tunnel.edge_idx, DP_NODE_ABROAD))
		return 0;
	struct dp_copy *c = (void *)w->part.data;
	const __u32 room = sizeof(w->part.data) - sizeof(*c);
	__u32 at = w->pkt.frag ? w->pkt.l3_off : w->pkt.l4_off + sizeof(struct udphdr);
	__u32 bytes = w->pkt.l3_off + w->pkt.l3_bytes - at;
	int is_back = dp_copy_is_due(dp_node_get(w->tunnel.from_idx), w->tunnel.key) &&
		      (dp_second_marks(w) & DP_GRE_F_FINAL);

	*c = (struct dp_copy){.from_idx = is_back ? w->tunnel.from_idx : 0,
			      .token = DP_GRE_KEY_TOKEN(w->wrap.key),
			      .edge_num = w->wrap.seq,
			      .segment_bytes = skb->gso_size,
			      .frag_head4 = w->pkt.frag ? w->pkt.frag_head4 : 0,
			      .is_unmarked = !w->tunnel.seq && !dp_second_marks(w)};
	dp_fwd_key(&w->pkt, &c->flow);
	if (step == DP_IS_HOP && dp_copy_is_asking(w))
		c->to_idx = w->wrap.node_idx;
	if (!(c->from_idx | c->to_idx) || bytes > room ||
	    (!w->pkt.frag && !dp_csum_is_verified(skb) && dp_csum_is_wrong(skb, &w->pkt)) ||
	    (bytes && bpf_skb_load_bytes(skb, at, c + 1, dp_within(bytes, room))))
		return 0;
	return (int)bpf_ringbuf_output(&dp_copies, c, dp_within(sizeof(*c) + bytes, DP_PARTS_BYTES),
				       BPF_RB_NO_WAKEUP);
}

#endif
