/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_look.h - tells edged how far one connection of a backend has got (edge/verdict/delivery.h).
 *
 * edged has no privilege to ask about one socket in a container, and a reply that a firewall drops never reaches the programs.
 */
#ifndef DP_LOOK_H
#define DP_LOOK_H

#include "bpf/worker/dp_outcome.h"
#include "bpf/worker/dp_socket.h"

#define DP_LOOK_NAMESPACES 1024 /* the kernel gives each new namespace the lowest free id */
#define DP_FEW_BYTES(count) ((count) < 0xffff ? (count) : 0xffff)

/* A segment that a firewall has dropped counts as sent, but is not in flight. `delivered` includes the SYN-ACK. */
static __always_inline __u32 dp_undelivered_segments(const struct bpf_tcp_sock *tcp)
{
	__s32 count = (__s32)(tcp->data_segs_out - tcp->total_retrans - tcp->delivered + 1);

	return count > 0 ? DP_FEW_BYTES(count) : tcp->snd_nxt - tcp->snd_una > 1;
}

/* Returns 1 if the network namespace has the connection. */
/* Work: reads pkt. */
__noinline int dp_look_in(struct __sk_buff *skb, __u32 slot, int netns)
{
	struct bpf_sock_tuple t __attribute__((aligned(8)));
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_work *w = dp_work_get();
	struct bpf_tcp_sock *tcp;
	struct bpf_sock *sk;
	__u32 bytes, state;

	if (!w || !pulse)
		return 0;
	bytes = dp_socket_name(&t, w->pkt.src, w->pkt.sport_be, w->pkt.dst, w->pkt.dport_be);
	sk = bpf_skc_lookup_tcp(skb, &t, bytes, netns, 0);
	if (!sk)
		return 0;
	state = sk->state;
	tcp = state == BPF_TCP_LISTEN ? 0 : bpf_tcp_sock(sk);
	if (tcp) {
		pulse->look.attempts = (__u16)tcp->data_segs_out;
		pulse->look.acked = DP_FEW_BYTES(tcp->bytes_acked);
		pulse->look.received = DP_FEW_BYTES(tcp->bytes_received);
		pulse->look.in_flight = DP_FEW_BYTES(tcp->snd_nxt - tcp->snd_una);
		pulse->look.segment_bytes = DP_FEW_BYTES(tcp->mss_cache);
		pulse->look.undelivered = dp_undelivered_segments(tcp);
		pulse->look.count++;
	}
	bpf_sk_release(sk);
	return state != BPF_TCP_LISTEN;
}

struct dp_look_walk {
	struct __sk_buff *skb;
	__u32 slot;
};

static long dp_look_step(__u32 netns, void *arg)
{
	const struct dp_look_walk *walk = arg;
	long is_found = dp_look_in(walk->skb, walk->slot, (int)netns);

	barrier_var(is_found); /* the verifier does not know that the function returns 0 or 1 */
	return is_found & 1;
}

/* dp_work.pkt has the addresses and ports of a client's packet to that backend, after any NAT. The result goes to dp_pulse.look.
 * NAT can lead into any container, and edged may be unable to see which one has the address. */
static __always_inline void dp_look_at(struct __sk_buff *skb, const struct dp_work *w,
				       const struct dp_local *l, __u32 slot)
{
	struct dp_look_walk walk = {skb, slot};

	if (l->ifindex && !l->netns)
		return;
	if (!dp_look_in(skb, slot, l->ifindex ? l->netns - 1 : BPF_F_CURRENT_NETNS) &&
	    !dp_addr_same(w->pkt.dst, l->addr))
		bpf_loop(DP_LOOK_NAMESPACES, dp_look_step, &walk, 0);
}

#endif
