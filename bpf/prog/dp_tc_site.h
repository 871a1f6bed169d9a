/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_tc_site.h - what arrives on a site's Ethernet: pings, and tunnel packets. A tunnel packet enters the mesh device as if
 * WireGuard had decrypted it. Nothing else is touched, so gossip and the host's own traffic cannot take this path. */
#ifndef DP_TC_SITE_H
#define DP_TC_SITE_H

#include <linux/if_packet.h>

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_work.h"
#include "bpf/prog/dp_ping.h"
#include "bpf/prog/dp_tc_mesh.h"

/* dp_work.pkt is a tunnelled ping. DP_GO: it is this node's own and has proved the path. Otherwise how the program ends.
 * A broadcast proves nothing, so a ping that left as one travels again, to the MAC address that returned it. */
static __always_inline enum dp_step dp_site_ping_in(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_l2 *l2 = dp_array_at(&dp_l2, w->tunnel.from_idx);
	struct dp_node *peer = dp_node_get(w->tunnel.from_idx);
	struct dp_site *site = dp_site_get();
	struct dp_self *self = dp_self_get();
	__u8 macs[2 * ETH_ALEN];
	enum dp_reason rc;
	__u32 seq;

	if (!l2 || !peer || !site || !self || skb->gso_size ||
	    dp_ping_form(skb, &w->pkt) != DP_PING_SITE ||
	    bpf_skb_load_bytes(skb, ETH_ALEN, macs, ETH_ALEN))
		return DP_STOP(DP_R_PING_STRAY, TC_ACT_SHOT);
	__builtin_memcpy(macs + ETH_ALEN, site->mac, ETH_ALEN);
	seq = DP_GRE_SEQ_SITE(self->node_num, peer->node_num);
	if (w->tunnel.seq != (seq | DP_GRE_SEQ_BROADCAST) &&
	    (w->tunnel.seq != seq || skb->pkt_type != PACKET_HOST))
		return DP_STOP(DP_R_PING_STRAY, TC_ACT_SHOT);
	if (w->tunnel.key == DP_GRE_KEY_PING) {
		rc = dp_ping_reflect(skb, w, DP_ETH_BYTES, DP_GRE_KEY_PING_BACK, w->tunnel.seq);
	} else if (!l2->ping_port_be || w->pkt.sport_be != l2->ping_port_be) {
		rc = DP_R_PING_STRAY; /* it would reach another socket than the prober's */
	} else if (w->tunnel.seq != seq) {
		rc = dp_ping_reflect(skb, w, DP_ETH_BYTES, DP_GRE_KEY_PING, seq);
	} else {
		__builtin_memcpy(l2->dst, macs, ETH_ALEN);
		__builtin_memcpy(l2->src, site->mac, ETH_ALEN);
		dp_addr_copy(l2->addr, peer->addr);
		l2->ifindex = site->ifindex;
		l2->heard_ticks = bpf_jiffies64();
		l2->unanswered = 0;
		return DP_GO;
	}
	return rc ? DP_STOP(rc, TC_ACT_SHOT)
		  : DP_STOP(DP_R_PING_ANSWERED,
			    dp_send_frame(skb, DP_ETH_BYTES, macs, site->ifindex));
}

/* The same for any tunnel packet. DP_IS_PASS: it is no ping. */
/* Work: changes bytes, pkt, tunnel. */
__noinline enum dp_step dp_site_ping(struct __sk_buff *skb, struct dp_work *w)
{
	enum dp_reason rc;

	if (!w || dp_tunnel_read(skb))
		return DP_IS_PASS;
	rc = dp_parse_skb(skb, w, w->tunnel.inner_off, w->tunnel.inner_proto_be);
	if (rc)
		return DP_STOP(rc, TC_ACT_SHOT);
	return dp_is_tunnel_ping(skb, w) ? dp_site_ping_in(skb, w) : DP_IS_PASS;
}

/* Ingress of any Ethernet interface. TC_ACT_UNSPEC: the packet is not a site's. */
/* Work: changes bytes, pkt, tunnel. */
__noinline int dp_site_in(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	struct dp_site *site = dp_site_get();
	struct dp_work *w = dp_work_get();
	__u32 *node_idx = 0;
	enum dp_step step;

	if (!host || !site || skb->ifindex != site->ifindex || skb->pkt_type > PACKET_BROADCAST)
		return TC_ACT_UNSPEC;
	if (!w || !dp_skb_is_ip(skb) || dp_parse_skb(skb, w, DP_ETH_BYTES, skb->protocol) ||
	    w->pkt.l4_proto != IPPROTO_GRE || !dp_is_mesh_addr(host, w->pkt.dst) ||
	    !dp_gre_load(skb, w->pkt.l4_off, &w->tunnel))
		return TC_ACT_UNSPEC;
	/* Native XDP has renewed the lease already, unless the packet has a sequence word. */
	if (w->tunnel.seq || !(host->flags & DP_HOST_FABRIC))
		node_idx = dp_known_get(w->pkt.src);
	step = w->tunnel.seq ? dp_site_ping(skb, w) : DP_IS_PASS;
	if (step == DP_GO)
		return (int)bpf_redirect(host->mesh_ifindex, BPF_F_INGRESS);
	if (step != DP_IS_PASS) {
		dp_counter_add(DP_OUT_REASON(dp_end_of(step)), 1);
		return DP_OUT_ACTION(dp_end_of(step));
	}
	if (skb->pkt_type != PACKET_HOST)
		return TC_ACT_UNSPEC;
	if (node_idx)
		dp_site_hear(*node_idx, site->ifindex, (void *)(long)skb->data,
			     (void *)(long)skb->data_end);
	dp_counter_add(DP_R_SITE_IN, 1);
	return (int)bpf_redirect(host->mesh_ifindex, BPF_F_INGRESS);
}

#endif
