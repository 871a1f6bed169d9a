/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_arrival.h - arrival probes: UDP path probes that edged receives in the place of the application.
 *
 * The probe is addressed to the backend, so the firewall and the reverse path filter treat it like a client's datagram. The ingress
 * hook assigns it to edged's socket. Until then its checksum is wrong, so a probe that misses the hook reaches no socket.
 */
#ifndef DP_ARRIVAL_H
#define DP_ARRIVAL_H

#include "bpf/abi/dp_arrival_abi.h"
#include "bpf/lib/dp_work.h"

#define DP_LOOPBACK4 0x7f000001

/* Marks an unwrapped path probe for dp_arrival_in(), if it is an arrival probe. */
static __always_inline void dp_arrival_mark(struct __sk_buff *skb, const struct dp_pkt *p)
{
	if (p->l4_proto == IPPROTO_UDP && (p->sport_be & bpf_htons(DP_ARRIVAL_PORT_BIT)))
		skb->tc_index = DP_NOTE_ARRIVAL;
}

/* Gives the marked packet behind l2 bytes to edged's socket. Not 0: the packet stays undeliverable. */
/* Work: none. */
__noinline int dp_arrival_in(struct __sk_buff *skb, __u32 l2)
{
	__u32 udp = l2 + dp_ip_bytes(dp_skb_family(skb));
	__u32 port_at = udp + sizeof(struct udphdr) + offsetof(struct dp_arrival, socket_port_be);
	struct bpf_sock_tuple to = {
		.ipv4 = {.saddr = bpf_htonl(DP_LOOPBACK4), .daddr = bpf_htonl(DP_LOOPBACK4)}};
	__u16 no_checksum = 0;
	struct bpf_sock *sk;
	long err;

	if (bpf_skb_load_bytes(skb, udp, &to.ipv4.sport, sizeof(to.ipv4.sport)) ||
	    bpf_skb_load_bytes(skb, port_at, &to.ipv4.dport, sizeof(to.ipv4.dport)))
		return 1;
	sk = bpf_sk_lookup_udp(skb, &to, sizeof(to.ipv4), BPF_F_CURRENT_NETNS, 0);
	if (!sk)
		return 1;
	err = bpf_sk_assign(skb, sk, 0);
	bpf_sk_release(sk);
	return err || bpf_skb_store_bytes(skb, udp + offsetof(struct udphdr, check), &no_checksum,
					  sizeof(no_checksum), 0);
}

#endif
