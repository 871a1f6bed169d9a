/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_socket.h - compares a flow with the kernel's sockets, on the host or in a container.
 *
 * A lookup misses the socket of a VM, of an application behind NAT, and one that is bound to a device. A miss therefore counts only
 * after an earlier lookup has found the socket.
 */
#ifndef DP_SOCKET_H
#define DP_SOCKET_H

#include "bpf/worker/dp_state.h"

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

/* Returns DP_FLOW_HAD_SOCKET if the flow has a socket, DP_FLOW_LAPSED if the socket is gone, or 0 if that cannot be told. */
/* Work: none. */
__noinline __u32 dp_socket_state(struct __sk_buff *skb, const struct dp_flow_rev_key *key,
				 const struct dp_flow_rev *r)
{
	struct dp_local *l = r ? dp_local_get(r->slot) : 0;
	struct bpf_sock_tuple t __attribute__((aligned(8)));
	struct bpf_sock *sk;
	__u32 state, bytes;
	__u64 netns;

	if (!key || !l || (l->ifindex && !l->netns))
		return 0;
	state = r->state & DP_FLOW_HAD_SOCKET ? DP_FLOW_LAPSED : 0;
	netns = l->ifindex ? l->netns - 1 : BPF_F_CURRENT_NETNS;
	bytes = dp_socket_name(&t, key->client, key->cport_be,
			       dp_addr_is_zero(key->local) ? l->addr : key->local, key->bport_be);
	/* A connection that has ended yields its listener, or nothing. */
	sk = key->l4_proto == IPPROTO_TCP ? bpf_sk_lookup_tcp(skb, &t, bytes, netns, 0)
					  : bpf_sk_lookup_udp(skb, &t, bytes, netns, 0);
	if (!sk)
		return state;
	if (sk->state != BPF_TCP_LISTEN)
		state = sk->bound_dev_if ? 0 : DP_FLOW_HAD_SOCKET;
	bpf_sk_release(sk);
	return state;
}

#endif
