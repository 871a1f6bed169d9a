/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_socket.h - compares a flow with the kernel's sockets, on the host or in a container.
 *
 * A lookup misses the socket of a VM, of an application behind NAT, and one that is bound to a device. A miss therefore counts only
 * after an earlier lookup has found the socket.
 */
#ifndef DP_SOCKET_H
#define DP_SOCKET_H

#include "bpf/worker/dp_limit.h"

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

/* dp_socket_state() for TCP. The request socket of a handshake counts too. `missing` is the result if there is no socket. */
static __always_inline __u32 dp_socket_of_connection(struct __sk_buff *skb,
						     struct bpf_sock_tuple *t, __u32 bytes,
						     __u64 netns, __u32 missing)
{
	struct bpf_sock *sk = bpf_skc_lookup_tcp(skb, t, bytes, netns, 0);
	__u32 state, device;

	if (!sk)
		return missing;
	state = sk->state;
	device = sk->bound_dev_if;
	barrier_var(device); /* the verifier refuses a load that is shared with a UDP socket */
	bpf_sk_release(sk);
	if (state == BPF_TCP_LISTEN || state == BPF_TCP_TIME_WAIT)
		return missing;
	return device ? 0 : DP_FLOW_HAD_SOCKET;
}

/* Returns DP_FLOW_HAD_SOCKET if the flow has a socket, DP_FLOW_LAPSED if the socket is gone, or 0 if that cannot be told. */
/* Work: none. */
__noinline __u32 dp_socket_state(struct __sk_buff *skb, const struct dp_flow_rev_key *key,
				 const struct dp_flow_rev *r)
{
	struct dp_local *l = r ? dp_local_get(r->slot) : 0;
	struct bpf_sock_tuple t __attribute__((aligned(8)));
	struct bpf_sock *sk;
	__u32 missing, bytes, device;
	__u64 netns;

	if (!key || !l || (l->ifindex && !l->netns))
		return 0;
	missing = r->state & DP_FLOW_HAD_SOCKET ? DP_FLOW_LAPSED : 0;
	netns = l->ifindex ? l->netns - 1 : BPF_F_CURRENT_NETNS;
	bytes = dp_socket_name(&t, key->client, key->cport_be,
			       dp_addr_is_zero(key->local) ? l->addr : key->local, key->bport_be);
	if (key->l4_proto == IPPROTO_TCP)
		return dp_socket_of_connection(skb, &t, bytes, netns, missing);
	sk = bpf_sk_lookup_udp(skb, &t, bytes, netns, 0);
	if (!sk)
		return missing;
	device = sk->bound_dev_if;
	bpf_sk_release(sk);
	return device ? 0 : DP_FLOW_HAD_SOCKET;
}

/* Looks for the socket of the new connection dp_work.rev_key, which may be gone before the first sweep. Returns DP_FLOW_HAD_SOCKET
 * or 0. */
static __always_inline __u32 dp_socket_first_look(struct __sk_buff *skb, const struct dp_work *w,
						  const struct dp_flow_rev *r)
{
	if (r->state & (DP_FLOW_HAD_SOCKET | DP_FLOW_DIRECT | DP_FLOW_CLOSING))
		return 0;
	return dp_socket_state(skb, &w->rev_key, r) & DP_FLOW_HAD_SOCKET;
}

#endif
