/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_share.h - divides the packets to a shared address (DP_VIP_SHARED) between the services and the host.
 *
 * Services   TCP and UDP to a service's port, the later fragments of such a datagram, and ICMP errors that quote a service's reply
 * Host       everything else, including what the parser does not understand
 */
#ifndef DP_SHARE_H
#define DP_SHARE_H

#include "bpf/lib/dp_frag_table.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_work.h"

/* Has dp_deliver.h injected this frame? A backend may listen on the shared address and on the service's own port, and its packets
 * must not be balanced a second time. */
static __always_inline int dp_share_is_delivered(void *ctx, const int is_xdp)
{
	struct xdp_md *xdp = ctx;
	struct __sk_buff *skb = ctx;
	struct ethhdr *eth = (void *)(long)(is_xdp ? xdp->data : skb->data);
	void *end = (void *)(long)(is_xdp ? xdp->data_end : skb->data_end);

	return (void *)(eth + 1) <= end && dp_eth_is_ours(eth);
}

/* Does the fragment in dp_work.pkt, which shows no service's port, follow a first fragment that went to a service? */
/* Work: reads pkt; changes frag_key. */
__noinline int dp_share_follows(void)
{
	struct dp_work *w = dp_work_get();

	if (!w)
		return 0;
	if (w->pkt.frag != DP_FRAG_FIRST)
		return !!dp_frag_find(w, DP_FRAG_EDGE_IN);
	dp_frag_forget(w, DP_FRAG_EDGE_IN);
	return 0;
}

/* For dp_work.pkt, which goes to a shared address. `is_xdp` is a constant in each caller. */
static __always_inline int dp_share_has_service(void *ctx, struct dp_work *w,
						const struct dp_vip *vip, const int is_xdp)
{
	const struct dp_pkt *p = &w->pkt;

	if (dp_svc_on_port(vip, p->l4_proto, p->dport_be))
		return 1;
	if (p->frag)
		return dp_share_follows();
	return dp_is_icmp(p) && !(is_xdp ? dp_embed_xdp(ctx, w) : dp_embed_tc(ctx, w, 1)) &&
	       dp_addr_same(w->embed.dst, p->dst) &&
	       dp_svc_on_port(vip, w->embed.l4_proto, w->embed.dport_be);
}

#endif
