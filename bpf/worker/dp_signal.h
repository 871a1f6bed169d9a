/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_signal.h - tells edged at once when a backend refuses a client.
 *
 * Signals   a refusal goes to the ring dp_signal, one per backend in DP_SIGNAL_NS; the rest is counted
 * Forging   only what the backend or this machine itself says counts: at an egress hook a packet that was made here, not
 *           forwarded; on a bridge or from a node port one that has the backend's address; about a flow of ours
 * Resets    one that answers a SYN to a closed port has the number zero and acknowledges (RFC 9293, 3.10.7.1): no packet
 *           makes a socket that is open answer so
 */
#ifndef DP_SIGNAL_H
#define DP_SIGNAL_H

#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_outcome.h"

/* refusals, struct dp_signal. Writers TC; reader edged. Full: the signal is not written, dp_pulse.lost counts. */
DP_RING(dp_signal, DP_SIGNAL_RING);

/* Counts a refusal of the flow in dp_work.back, and puts it into the ring unless the backend's last one is too recent. */
static __always_inline void dp_signal_send(const struct __sk_buff *skb, const struct dp_work *w,
					   __u32 kind, __u32 l4_proto, __u32 port_be)
{
	__u32 is_forwarded = w->path.hook != DP_REPLY_BRIDGE && skb->ingress_ifindex;
	__u32 slot = w->back.slot;
	struct dp_local *l = dp_local_get(slot);
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_signal *s;
	__u64 now_ns;

	if (!l || !l->live || !pulse)
		return;
	/* The host forwards a pod's refusal, after NAT has given it the backend's address. */
	if (is_forwarded && !(l->is_node_port && dp_addr_same(w->pkt.src, l->addr)))
		return;
	__sync_fetch_and_add(&pulse->outcomes.refused, 1);
	dp_outcome_sign(slot, l4_proto, port_be, DP_SIGN_REFUSED);
	now_ns = bpf_ktime_get_ns();
	/* Two CPUs at once may both send: edged takes two for one. */
	if (now_ns < pulse->due_ns) {
		__sync_fetch_and_add(&pulse->held, 1);
		return;
	}
	s = bpf_ringbuf_reserve(&dp_signal, sizeof(*s), 0);
	if (!s) {
		__sync_fetch_and_add(&pulse->lost, 1);
		return;
	}
	pulse->due_ns = now_ns + DP_SIGNAL_NS;
	s->time_ns = now_ns;
	s->slot = slot;
	s->use_count = l->use_count;
	s->held = pulse->held;
	s->kind = (__u8)kind;
	s->l4_proto = (__u8)l4_proto;
	s->port_be = (__be16)port_be;
	dp_addr_copy(s->client, w->pkt.dst);
	bpf_ringbuf_submit(s, 0);
}

/* A backend's reset (dp_work.pkt) of the flow in dp_work.back, not rewritten yet: does it say that nobody listens? */
/* Work: reads back, path, pkt. */
__noinline int dp_signal_reset(struct __sk_buff *skb, struct dp_work *w)
{
	__be32 seq_be = 1;

	if (!w || !(w->pkt.tcp_flags & DP_TCP_ACK))
		return 0;
	if (bpf_skb_load_bytes(skb, w->pkt.l4_off + offsetof(struct tcphdr, seq), &seq_be,
			       sizeof(seq_be)) ||
	    seq_be)
		return 0;
	dp_signal_send(skb, w, DP_SIGNAL_RESET, IPPROTO_TCP, w->pkt.sport_be);
	return 0;
}

/* enum dp_signal_kind of an ICMP error, 0: none that says that the backend is gone. A filter's refusal is none. */
static __always_inline __u32 dp_signal_icmp_kind(const struct dp_pkt *p)
{
	if (p->family == 4) {
		if (p->icmp_type != 3)
			return 0;
		if (p->icmp_code == 2 || p->icmp_code == 3)
			return DP_SIGNAL_PORT;
		return p->icmp_code <= 1 ? DP_SIGNAL_HOST : 0;
	}
	if (p->icmp_type != 1)
		return 0;
	if (p->icmp_code == 4)
		return DP_SIGNAL_PORT;
	return p->icmp_code == 0 || p->icmp_code == 3 ? DP_SIGNAL_HOST : 0;
}

/* An ICMP error (dp_work.pkt) about a packet that the flow in dp_work.rev_key and dp_work.back delivered. */
/* Work: reads back, embed, path, pkt, rev_key. */
__noinline int dp_signal_icmp(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_local *l;
	__u32 kind;

	if (!w)
		return 0;
	kind = dp_signal_icmp_kind(&w->pkt);
	l = kind ? dp_local_get(w->back.slot) : 0;
	/* Host sockets' flows are found without their address. */
	if (!l || !dp_addr_same(w->embed.dst, l->addr) ||
	    (w->path.hook == DP_REPLY_BRIDGE && !dp_addr_same(w->pkt.src, l->addr)))
		return 0;
	dp_signal_send(skb, w, kind, w->rev_key.l4_proto, w->rev_key.bport_be);
	return 0;
}

#endif
