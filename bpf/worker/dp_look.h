/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_look.h - tells edged how far one connection of a backend has got (edge/verdict/delivery.h).
 *
 * edged has no privilege to ask about one socket in a container, and a reply that a firewall drops never reaches the programs.
 */
#ifndef DP_LOOK_H
#define DP_LOOK_H

#include "bpf/worker/dp_outcome.h"
#include "bpf/worker/dp_socket.h"

#define DP_FEW_BYTES(count) ((count) < 0xffff ? (count) : 0xffff)

/* A segment that a firewall has dropped counts as sent, but is not in flight. `delivered` includes the SYN-ACK. */
static __always_inline __u32 dp_undelivered_segments(const struct bpf_tcp_sock *tcp)
{
	__s32 count = (__s32)(tcp->data_segs_out - tcp->total_retrans - tcp->delivered + 1);

	return count > 0 ? DP_FEW_BYTES(count) : tcp->snd_nxt - tcp->snd_una > 1;
}

/* dp_work.pkt has the addresses and ports of a client's packet to that backend. The result goes to dp_pulse.look. */
/* Work: reads pkt. */
__noinline int dp_look_at(struct __sk_buff *skb, __u32 slot)
{
	struct bpf_sock_tuple t __attribute__((aligned(8)));
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_local *l = dp_local_get(slot);
	struct dp_work *w = dp_work_get();
	struct bpf_tcp_sock *tcp;
	struct bpf_sock *sk;
	__u32 bytes;

	if (!w || !l || !pulse || (l->ifindex && !l->netns))
		return 0;
	bytes = dp_socket_name(&t, w->pkt.src, w->pkt.sport_be, l->addr, w->pkt.dport_be);
	sk = bpf_skc_lookup_tcp(skb, &t, bytes, l->ifindex ? l->netns - 1 : BPF_F_CURRENT_NETNS, 0);
	if (!sk)
		return 0;
	tcp = sk->state == BPF_TCP_LISTEN ? 0 : bpf_tcp_sock(sk);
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
	return 0;
}

#endif
