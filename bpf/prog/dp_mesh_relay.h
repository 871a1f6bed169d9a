/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_mesh_relay.h - forwards mesh packets between two nodes that have no endpoint (edge/route/relays.h).
 *
 * The packet goes from one tunnel into the other unchanged, so the host needs no IP forwarding. It cannot loop, because only a node
 * with an endpoint relays, and such a node has its own tunnel to every other node.
 */
#ifndef DP_MESH_RELAY_H
#define DP_MESH_RELAY_H

#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_work.h"

static __always_inline int dp_is_relay_of(const __u32 *from_idx, const __u32 *to_idx)
{
	struct dp_self *self = dp_self_get();

	return self && from_idx && to_idx && !dp_node_has(self->node_idx, DP_NODE_NO_ENDPOINT) &&
	       dp_node_has(*to_idx, DP_NODE_NO_ENDPOINT) &&
	       dp_node_has(*from_idx, DP_NODE_NO_ENDPOINT);
}

/* dp_work.pkt came through the mesh device, and is not for this node's mesh address. */
/* Work: reads pkt. */
__noinline enum dp_end dp_mesh_relay(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();

	if (!host || !w || !dp_is_relay_of(dp_known_get(w->pkt.src), dp_known_get(w->pkt.dst)))
		return DP_OUT(DP_R_MESH_PASS, TC_ACT_UNSPEC);
	return DP_OUT(DP_R_MESH_RELAYED, dp_send_marked(skb, host));
}

#endif
