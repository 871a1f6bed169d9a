/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_cgroup.h - the programs that act on an outbound sender before TC can. See docs/adr/0029-outbound.md. */
#ifndef DP_CGROUP_H
#define DP_CGROUP_H

#include "bpf/lib/dp_sender_maps.h"

#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/ipv6.h>

#include <bpf/bpf_core_read.h>
#include <bpf/bpf_endian.h>

#define AF_INET6 10
#define SOL_SOCKET 1
#define SO_MARK 36
#define NAME_BYTES 256
#define LOOPBACK_IFINDEX 1
#define NETDEV_ALIGN 32u
enum { PASS = 1, DROP = 2 }; /* with 0, sendto() would fail with EPERM */

/* The ids of two cgroups: the top of edgefwd's mount, and the cgroup with the programs. Only $EDGE_CGROUP makes them differ. */
const volatile __u64 mount_id, root_id;

DP_ARRAY(dp_ctl, struct dp_ctl, 1);

struct kernfs_node {
	const char *name;
	__u64 id;
} __attribute__((preserve_access_index));

struct cgroup_root {
	int hierarchy_id;
} __attribute__((preserve_access_index));

struct cgroup_subsys_state {
	struct cgroup *cgroup;
	struct cgroup_subsys_state *parent;
} __attribute__((preserve_access_index));

struct cgroup {
	struct cgroup_subsys_state self;
	struct cgroup_root *root;
	struct kernfs_node *kn;
} __attribute__((preserve_access_index));

struct sock_cgroup_data {
	struct cgroup *cgroup;
} __attribute__((preserve_access_index));

struct sock {
	struct sock_cgroup_data sk_cgrp_data;
} __attribute__((preserve_access_index));

struct bpf_sock_addr_kern {
	struct sock *sk;
} __attribute__((preserve_access_index));

struct net_device {
	int ifindex;
} __attribute__((preserve_access_index));

struct sk_buff {
	struct net_device *dev;
} __attribute__((preserve_access_index));

static __always_inline void enter(__u64 id, const char *name, const __u8 is_guest)
{
	struct dp_sender_key key = {.is_guest = is_guest};

	if (bpf_probe_read_kernel_str(
		    key.name, is_guest ? DP_CONTAINER_DIGITS + 1 : sizeof(key.name), name) > 0 &&
	    bpf_map_lookup_elem(&dp_sender, &key))
		bpf_map_update_elem(&dp_cgroup, &id, &key, BPF_ANY);
}

/* Returns the length of the cgroup's name with its slash, or 0 for the kernel's root. */
static __always_inline long name_bytes(struct cgroup *group)
{
	char name[NAME_BYTES];
	long bytes = bpf_probe_read_kernel_str(name, sizeof(name), BPF_CORE_READ(group, kn, name));

	return bytes > 1 ? bytes : 0;
}

static __always_inline int is_slice(struct cgroup *group)
{
	static const char suffix[] = ".slice";
	const char *name = BPF_CORE_READ(group, kn, name);
	__u64 bytes = name_bytes(group);
	char tail[sizeof(suffix)];

	bpf_probe_read_kernel(tail, sizeof(tail), name + bytes - sizeof(tail));
	return bytes > sizeof(tail) && !bpf_strncmp(tail, sizeof(tail), suffix);
}

/* Only slices lie above a unit of this machine. The units of a guest or a user lie below another kind of cgroup. */
static __always_inline int is_own_unit(struct cgroup *group)
{
	for (int i = 0; i < DP_CGROUP_LEVELS && group; i++) {
		group = BPF_CORE_READ(group, self.parent, cgroup);
		__u64 id = BPF_CORE_READ(group, kn, id);

		if (id == mount_id || id == root_id)
			return 1;
		if (!is_slice(group))
			break;
	}
	return 0;
}

/* Returns the end of the kernel's path that lies below the mount, or NULL. A cgroup namespace hides the rest from edged. */
static __always_inline const char *visible_path(struct cgroup *group, const char *path)
{
	int is_visible = 0;

	for (int i = 0; i < DP_CGROUP_LEVELS && group; i++) {
		group = BPF_CORE_READ(group, self.parent, cgroup);
		if (BPF_CORE_READ(group, kn, id) == mount_id)
			is_visible = 1;
		if (is_visible)
			path += name_bytes(group);
	}
	return is_visible ? path : 0;
}

/* Enters the new cgroup of a restarted unit or container into dp_cgroup, before any process runs in it. */
SEC("raw_tp/cgroup_mkdir")
int dp_cgroup_made(struct bpf_raw_tracepoint_args *ctx)
{
	struct cgroup *group = (void *)ctx->args[0];
	const char *path = visible_path(group, (const char *)ctx->args[1]);
	const char *name = BPF_CORE_READ(group, kn, name);
	__u64 id = BPF_CORE_READ(group, kn, id);
	char head[sizeof("docker-")] = {};

	/* Each hierarchy of cgroup v1 has ids of its own. */
	if (!path || BPF_CORE_READ(group, root, hierarchy_id))
		return 0;
	enter(id, path, 0);
	/* A user can give any name to a cgroup in a delegated tree. */
	if ((__u32)bpf_get_current_uid_gid())
		return 0;
	bpf_probe_read_kernel_str(head, sizeof(head), name);
	if (is_own_unit(group))
		enter(id, head[0] == '_' ? name + 1 : name, 0); /* systemd escapes some names */
	/* The engines use ID, docker-ID.scope and libpod-ID.scope. */
	enter(id, head[sizeof(head) - 2] == '-' ? name + sizeof(head) - 1 : name, 1);
	return 0;
}

static __always_inline int pass_only_lan(struct __sk_buff *skb)
{
	struct dp_ctl *ctl = dp_array_at(&dp_ctl, 0);
	__be32 dst[4] __attribute__((aligned(8))) = {0, 0, bpf_htonl(0xffff)};

	if (skb->protocol == bpf_htons(ETH_P_IP))
		bpf_skb_load_bytes(skb, offsetof(struct iphdr, daddr), &dst[3], sizeof(dst[3]));
	else
		bpf_skb_load_bytes(skb, offsetof(struct ipv6hdr, daddr), dst, sizeof(dst));
	return ctl && dp_is_lan(&ctl->lans, dst) ? PASS : DROP;
}

static __always_inline int is_listed(const __u32 *list, const __u32 max, __u32 ifindex)
{
	for (__u32 i = 0; i < max && list[i]; i++)
		if (list[i] == ifindex)
			return 1;
	return 0;
}

/* A veth's private data (netdev_priv()) begins with its peer. The result for another kind of device is arbitrary. */
static __always_inline struct net_device *veth_peer(const struct net_device *dev)
{
	__u32 size = bpf_core_type_size(struct net_device);
	__u32 offset = (size + NETDEV_ALIGN - 1) & ~(NETDEV_ALIGN - 1);
	void *peer = 0;

	bpf_probe_read_kernel(&peer, sizeof(peer), (const char *)dev + offset);
	return peer;
}

/* Does a container's packet enter a veth pair whose other end has a TC program? The bridge's program is not enough, because
 * br_netfilter removes the socket from the packet. No helper returns a veth's peer. */
/* Work: none. */
__noinline int dp_reaches_guest_port(struct __sk_buff *skb)
{
	struct dp_exits *exits = dp_array_at(&dp_exits, 0);
	struct net_device *dev = BPF_CORE_READ((struct sk_buff *)skb, dev);
	struct net_device *peer = veth_peer(dev);

	return exits && veth_peer(peer) == dev &&
	       is_listed(exits->guest_port, DP_GUEST_PORTS_MAX, BPF_CORE_READ(peer, ifindex));
}

/* On the root cgroup: keeps the host's senders off the interfaces that have no TC program yet. */
SEC("cgroup_skb/egress")
int dp_guard_exits(struct __sk_buff *skb)
{
	struct dp_exits *exits = dp_array_at(&dp_exits, 0);
	__u32 ifindex = skb->ifindex;
	struct dp_sender_key key;

	if (!exits || ifindex == LOOPBACK_IFINDEX ||
	    is_listed(exits->ifindex, DP_EXITS_MAX, ifindex))
		return PASS;
	return dp_sender_by_cgroup(skb, &key, 0) && !key.is_guest ? pass_only_lan(skb) : PASS;
}

/* On outbound.slice: keeps a container off the internet until TC knows its backend and sees its packets. */
SEC("cgroup_skb/egress")
int dp_guard_slice(struct __sk_buff *skb)
{
	struct dp_ctl *ctl = dp_array_at(&dp_ctl, 0);
	struct dp_sender *s;
	struct dp_sender_key key;

	if (skb->ifindex == LOOPBACK_IFINDEX || pass_only_lan(skb) == PASS)
		return PASS;
	if (!ctl || !(ctl->flags & DP_CTL_OUTBOUND) || !dp_sender_by_cgroup(skb, &key, 0))
		return DROP;
	key.is_v6 = skb->protocol == bpf_htons(ETH_P_IPV6);
	s = bpf_map_lookup_elem(&dp_sender, &key);
	return s && s->slot && (!key.is_guest || dp_reaches_guest_port(skb)) ? PASS : DROP;
}

/* The mark selects a default route into the mesh, which other programs do not get. */
static __always_inline int needs_mark(const struct bpf_sock *sk, struct dp_sender_key *key)
{
	struct dp_exits *exits = dp_array_at(&dp_exits, 0);
	struct dp_sender *s;

	if (!exits || !exits->lacks_default6 || key->is_guest || sk->mark)
		return 0;
	key->is_v6 = 1;
	s = bpf_map_lookup_elem(&dp_sender, key);
	return s && !s->is_refused;
}

/* On the root cgroup. */
SEC("cgroup/sock_create")
int dp_socket_made(struct bpf_sock *sk)
{
	struct dp_sender_key key;

	if (sk->family == AF_INET6 && dp_sender_by_cgroup(0, &key, 1) && needs_mark(sk, &key))
		sk->mark = DP_SENDER_MARK;
	return PASS;
}

/* A socket stays in the cgroup that created it, such as that of a socket unit. It becomes the sender's when a process of the
 * sender names a destination for it. */
static __always_inline int take_over(struct bpf_sock_addr *ctx)
{
	struct sock *sk = BPF_CORE_READ((struct bpf_sock_addr_kern *)ctx, sk);
	struct dp_sender_key key, known;
	__u64 id;

	if (BPF_CORE_READ(sk, sk_cgrp_data.cgroup, kn, id) == bpf_get_current_cgroup_id() ||
	    !dp_sender_by_cgroup(0, &key, 1))
		return PASS;
	id = DP_KEY_SOCKET | bpf_get_socket_cookie(ctx);
	if (!dp_sender_by_id(id, &known))
		bpf_map_update_elem(&dp_cgroup, &id, &key, BPF_ANY);
	if (ctx->family == AF_INET6 && needs_mark(ctx->sk, &key))
		bpf_setsockopt(ctx, SOL_SOCKET, SO_MARK, &(int){DP_SENDER_MARK}, sizeof(int));
	return PASS;
}

/* On the root cgroup. Each hook needs a program of its own. */
#define TAKE_OVER_AT(hook)                                                                         \
	SEC("cgroup/" #hook) int dp_##hook(struct bpf_sock_addr *ctx)                              \
	{                                                                                          \
		return take_over(ctx);                                                             \
	}
TAKE_OVER_AT(connect4)
TAKE_OVER_AT(connect6)
TAKE_OVER_AT(sendmsg4)
TAKE_OVER_AT(sendmsg6)

#endif
