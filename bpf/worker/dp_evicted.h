/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_evicted.h - the listeners whose handshakes a flood has evicted. Their kernels keep repeating the SYN-ACKs.
 *
 * A direct client's SYN to such a listener gets a flow, so a SYN-ACK without a flow belongs to an evicted one.
 * Each listener has one entry in dp_client, whose other keys are all of UDP.
 */
#ifndef DP_EVICTED_H
#define DP_EVICTED_H

#include "bpf/lib/dp_lookup.h"
#include "bpf/worker/dp_client.h"

static __always_inline void dp_evicted_key(struct dp_flow_rev_key *key, const void *addr,
					   __be16 port_be)
{
	*key = (struct dp_flow_rev_key){.bport_be = port_be, .l4_proto = IPPROTO_TCP};
	dp_addr_copy(key->local, addr);
}

/* Work: none. */
__noinline int dp_evicted_note(__u32 slot, __u32 port_be)
{
	struct dp_flow_rev_key key __attribute__((aligned(8)));
	struct dp_local *l = dp_local_get(slot);
	__u32 now_s = dp_now_s();
	struct dp_client *c;

	if (!l)
		return 0;
	dp_evicted_key(&key, l->addr, port_be);
	c = dp_client_find(&key, 1);
	if (c && c->seen_s != now_s) {
		c->slot = slot;
		c->use_count = l->use_count;
		c->seen_s = now_s;
	}
	return 0;
}

/* Returns the slot of such a listener if dp_work.pkt goes to it or, with is_reply, comes from it. Otherwise returns -1. */
/* Work: reads pkt. */
__noinline int dp_evicted_slot(struct dp_work *w, __u32 is_reply, __u32 is_guest)
{
	struct dp_flow_rev_key key __attribute__((aligned(8)));
	struct dp_client *c;
	struct dp_local *l;

	/* A local caller has the address of a VIP, and its flow has another key. */
	if (!w || dp_vip_find(is_reply ? w->pkt.dst : w->pkt.src))
		return -1;
	dp_evicted_key(&key, is_reply ? w->pkt.src : w->pkt.dst,
		       is_reply ? w->pkt.sport_be : w->pkt.dport_be);
	c = dp_client_find(&key, 0);
	if (!c || dp_ago_s(c->seen_s) > DP_IDLE_TCP_CLOSING_S)
		return -1;
	l = dp_local_get(c->slot);
	return dp_slot_is(l, c->use_count) && !l->ifindex == !is_guest ? (int)c->slot : -1;
}

#endif
