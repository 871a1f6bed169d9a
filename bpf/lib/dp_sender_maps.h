/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_sender_maps.h - the maps and lookups that the forwarder shares with bpf/cgroups.bpf.c. */
#ifndef DP_SENDER_MAPS_H
#define DP_SENDER_MAPS_H

#include "bpf/abi/dp_outbound_abi.h"
#include "bpf/lib/dp_map_types.h"

#define DP_CGROUP_LEVELS 10

/* Writer edged. Full: edged's write fails and it says so. */
DP_SPARSE_MAP(dp_sender, struct dp_sender_key, struct dp_sender, DP_SENDERS_MAX);

/* A cgroup or a socket -> its sender. Writers edged, edgefwd and the cgroup programs.
 * Full: the least recently used goes, which clears away removed cgroups and closed sockets. */
DP_LRU_MAP(dp_cgroup, __u64, struct dp_sender_key, DP_SENDERS_MAX);

/* Writer edgefwd. */
DP_ARRAY(dp_exits, struct dp_exits, 1);

static __always_inline int dp_sender_by_id(__u64 id, struct dp_sender_key *ret_key)
{
	struct dp_sender_key *key = bpf_map_lookup_elem(&dp_cgroup, &id);

	if (!key || !bpf_map_lookup_elem(&dp_sender, key))
		return 0;
	*ret_key = *key;
	return 1;
}

/* Does the packet's socket, or with is_current the running process, belong to a sender? */
static __always_inline int dp_sender_by_cgroup(struct __sk_buff *skb, struct dp_sender_key *ret_key,
					       const int is_current)
{
	for (int level = 1; level <= DP_CGROUP_LEVELS; level++) {
		__u64 id = is_current ? bpf_get_current_ancestor_cgroup_id(level)
				      : bpf_skb_ancestor_cgroup_id(skb, level);

		if (!id)
			break;
		if (dp_sender_by_id(id, ret_key))
			return 1;
	}
	return !is_current && dp_sender_by_id(DP_KEY_SOCKET | bpf_get_socket_cookie(skb), ret_key);
}

/* Is the address in one of the machine's subnets, or a private, CGNAT, link-local or multicast address? */
static __always_inline int dp_is_lan(const struct dp_lans *own, const void *addr)
{
	__u64 word[2];
	__u8 first, second;

	__builtin_memcpy(word, __builtin_assume_aligned(addr, 8), sizeof(word));
	for (__u32 i = 0; i < DP_LANS_MAX && i < own->count; i++)
		if ((word[0] & own->lan[i].mask[0]) == own->lan[i].addr[0] &&
		    (word[1] & own->lan[i].mask[1]) == own->lan[i].addr[1])
			return 1;
	if (word[0])
		return *(const __u8 *)addr >= 0xfc;
	first = ((const __u8 *)addr)[12];
	second = ((const __u8 *)addr)[13];
	return first == 10 || first >= 224 || (first == 172 && (second & 0xf0) == 16) ||
	       (first == 192 && second == 168) || (first == 100 && (second & 0xc0) == 64) ||
	       (first == 169 && second == 254);
}

#endif
