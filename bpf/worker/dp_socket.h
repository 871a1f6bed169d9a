/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_socket.h - compares a flow with the kernel's sockets, on the host or in a container.
 *
 * A lookup misses the socket of a VM, of an application behind NAT, and one that is bound to a device. A miss therefore counts only
 * after an earlier lookup has found the socket.
 */
#ifndef DP_SOCKET_H
#define DP_SOCKET_H

#include "bpf/worker/dp_alias.h"
#include "bpf/worker/dp_limit.h"

#define DP_QUEUED_MAX_BYTES 65536u	     /* may wait between this program and the socket */
#define DP_SOCKET_OUT_OF_SEQUENCE (1u << 31) /* a result that is no part of a flow's state */
#define DP_RCV_SHUTDOWN 1

/* Set before loading: the offset of sk_shutdown in the kernel's struct sock, or 0 if the programs cannot read it. */
const volatile __u32 dp_shutdown_offset = 0;

/* Names the socket that would get a packet from `remote` to `local`. Returns the size of the tuple. */
static __always_inline __u32 dp_socket_name(struct bpf_sock_tuple *t, const void *remote,
					    __be16 remote_port_be, const void *local,
					    __be16 local_port_be)
{
	t->ipv6.sport = remote_port_be;
	t->ipv6.dport = local_port_be;
	dp_addr_copy(t->ipv6.saddr, remote);
	dp_addr_copy(t->ipv6.daddr, local);
	if (!dp_addr_is_v4(remote))
		return sizeof(t->ipv6);
	t->ipv4 = (typeof(t->ipv4)){t->ipv6.saddr[3], t->ipv6.daddr[3], remote_port_be,
				    local_port_be};
	return sizeof(t->ipv4);
}

/* dp_socket_state() for TCP, or DP_FLOW_LAPSED for any miss. The request socket of a handshake counts too. */
static __always_inline __u32 dp_socket_of_connection(struct __sk_buff *skb,
						     struct bpf_sock_tuple *t, __u32 bytes,
						     __u64 netns, const __be32 *seq_be)
{
	struct bpf_sock *sk = bpf_skc_lookup_tcp(skb, t, bytes, netns, 0);
	__u32 state, device, found = DP_FLOW_HAD_SOCKET;
	struct bpf_tcp_sock *tcp;
	const __u8 *raw = 0;

	if (!sk)
		return DP_FLOW_LAPSED;
	state = sk->state;
	device = sk->bound_dev_if;
	barrier_var(device); /* the verifier refuses a load that is shared with a UDP socket */
	tcp = seq_be ? bpf_tcp_sock(sk) : 0;
	/* A reset may repeat the number of its sender's FIN. */
	if (tcp && bpf_ntohl(*seq_be) + 1 - tcp->rcv_nxt > DP_QUEUED_MAX_BYTES)
		found |= DP_SOCKET_OUT_OF_SEQUENCE;
	/* close(2) shuts down both directions before it sends the FIN, and then usually shows FIN_WAIT2 as TIME_WAIT. */
	if (dp_shutdown_offset && (state == BPF_TCP_FIN_WAIT1 || state == BPF_TCP_FIN_WAIT2))
		raw = (void *)bpf_skc_to_tcp_sock(sk);
	if (raw ? !(raw[dp_shutdown_offset] & DP_RCV_SHUTDOWN) : state == BPF_TCP_FIN_WAIT2)
		found |= DP_FLOW_READING;
	else if (raw || state == BPF_TCP_CLOSING || state == BPF_TCP_LAST_ACK)
		found |= DP_FLOW_LET_GO;
	bpf_sk_release(sk);
	if (state == BPF_TCP_LISTEN || state == BPF_TCP_TIME_WAIT)
		return DP_FLOW_LAPSED;
	return device ? 0 : found;
}

/* Returns the bits that the flow's socket adds to its state: DP_FLOW_HAD_SOCKET and perhaps DP_FLOW_READING or DP_FLOW_LET_GO,
 * DP_FLOW_LAPSED if the socket is gone, or 0 if that cannot be told. seq_be is the number of a client's reset, or NULL. */
/* Work: none. */
__noinline __u32 dp_socket_state(struct __sk_buff *skb, const struct dp_flow_rev_key *key,
				 const struct dp_flow_rev *r, const __be32 *seq_be)
{
	struct dp_local *l = r ? dp_local_get(r->slot) : 0;
	struct bpf_sock_tuple t __attribute__((aligned(8)));
	__u32 found = DP_FLOW_LAPSED, bytes;
	struct bpf_sock *sk;

	if (!key || !l || (l->ifindex && !l->netns))
		return 0;
	const __u64 netns = l->ifindex ? l->netns - 1 : BPF_F_CURRENT_NETNS;
	const void *local = dp_addr_is_zero(key->local) ? l->addr : key->local;

	bytes = dp_socket_name(&t, key->client, key->cport_be, local, key->bport_be);
	if (key->l4_proto == IPPROTO_TCP) {
		found = dp_socket_of_connection(skb, &t, bytes, netns, seq_be);
	} else if ((sk = bpf_sk_lookup_udp(skb, &t, bytes, netns, 0))) {
		found = sk->bound_dev_if ? 0 : DP_FLOW_HAD_SOCKET;
		bpf_sk_release(sk);
	}
	/* A caller on this machine appears under an alias. */
	if (found == DP_FLOW_LAPSED && key->l4_proto == IPPROTO_TCP && !key->pad[0]) {
		bytes = dp_socket_name(&t, dp_alias_addr(r->vip), key->cport_be, local,
				       key->bport_be);
		found = dp_socket_of_connection(skb, &t, bytes, netns, seq_be);
	}
	return r->state & DP_FLOW_HAD_SOCKET ? found : found & ~DP_FLOW_LAPSED;
}

/* Looks for the socket of the new connection dp_work.rev_key, which may be gone before the first sweep. Returns DP_FLOW_HAD_SOCKET
 * or 0. */
static __always_inline __u32 dp_socket_first_look(struct __sk_buff *skb, const struct dp_work *w,
						  const struct dp_flow_rev *r)
{
	if (r->state & (DP_FLOW_HAD_SOCKET | DP_FLOW_DIRECT | DP_FLOW_CLOSING))
		return 0;
	return dp_socket_state(skb, &w->rev_key, r, 0) & DP_FLOW_HAD_SOCKET;
}

/* Does the backend in hop.slot have another connection from the address and port of the SYN dp_work.pkt? The flow table cannot
 * tell, because it lacks the direct connections that are idle or older than the backend's first flow. */
/* Work: reads pkt; changes hop, rev_key. */
__noinline int dp_socket_is_foreign(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_local *l = w ? dp_local_get(w->hop.slot) : 0;
	struct bpf_sock_tuple t __attribute__((aligned(8)));
	struct dp_flow_rev *r;
	struct bpf_sock *sk;
	__u32 bytes, state;

	if (!l || (l->ifindex && !l->netns))
		return 0;
	w->hop.cport_be = w->pkt.sport_be;
	w->hop.bport_be = dp_backend_port(&w->pkt, l);
	bytes = dp_socket_name(&t, w->pkt.src, w->hop.cport_be, l->addr, w->hop.bport_be);
	sk = bpf_skc_lookup_tcp(skb, &t, bytes, l->ifindex ? l->netns - 1 : BPF_F_CURRENT_NETNS, 0);
	if (!sk)
		return 0;
	state = sk->state;
	bpf_sk_release(sk);
	if (state != BPF_TCP_ESTABLISHED)
		return 0;
	dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
	r = dp_rev_find(&w->rev_key, 0);
	return !r || !dp_rev_is_of(r, &w->pkt);
}

/* Records whether a limited application still has its socket after its FIN. */
static __always_inline void dp_socket_note_reading(struct __sk_buff *skb, const struct dp_work *w,
						   struct dp_flow_rev *r)
{
	__u32 found =
		dp_has_limit(dp_local_get(r->slot)) ? dp_socket_state(skb, &w->rev_key, r, 0) : 0;

	if ((found ^ r->state) & DP_FLOW_READING)
		dp_state_change(r, found & DP_FLOW_READING, ~found & DP_FLOW_READING);
}

/* Asks the socket about a client's packet that resets the connection, or follows the backend's FIN. Returns 1 for a reset that the
 * backend's kernel will ignore. If the kernel takes it after all, the sweep misses the socket. */
static __always_inline int dp_socket_ignores(struct __sk_buff *skb, const struct dp_work *w,
					     struct dp_flow_rev *r)
{
	__be32 seq_be;

	if (!(r->state & DP_FLOW_HAD_SOCKET))
		return 0;
	if (w->pkt.tcp_flags & DP_TCP_RST)
		return !bpf_skb_load_bytes(skb, w->pkt.l4_off + offsetof(struct tcphdr, seq),
					   &seq_be, sizeof(seq_be)) &&
		       (dp_socket_state(skb, &w->rev_key, r, &seq_be) & DP_SOCKET_OUT_OF_SEQUENCE);
	if ((r->state & DP_FLOW_FIN_OUT) && !(w->pkt.tcp_flags & DP_TCP_FIN))
		dp_socket_note_reading(skb, w, r);
	return 0;
}

#endif
