/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/front.bpf.c - counts what comes by, and lets it pass. edge/forwarder/loader/front.c puts it beside programs of others that stand before
 * ours, and nowhere else. */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <stddef.h>

#include "bpf/abi/dp_abi.h"
#include "bpf/abi/front_abi.h"
#include "bpf/lib/dp_map_types.h"

/* The forwarder's own: edgefwd puts it here. */
DP_HASH_MAP(dp_vipmap, struct dp_addr_key, __u32, 1);

/* enum dp_front_what -> packets. Reader edgefwd. */
DP_PERCPU_ARRAY(dp_front_seen, __u64, DP_FRONT_WHATS);

static __always_inline void count(__u32 what)
{
	__u64 *n = bpf_map_lookup_elem(&dp_front_seen, &what);

	if (n)
		*n += 1;
}

static __always_inline int is_to_vip(struct __sk_buff *skb)
{
	struct dp_addr_key dst __attribute__((aligned(8))) = {};
	long rc;

	if (skb->protocol == bpf_htons(ETH_P_IP)) {
		dst.addr[10] = dst.addr[11] = 0xff;
		rc = bpf_skb_load_bytes_relative(skb, offsetof(struct iphdr, daddr), dst.addr + 12,
						 4, BPF_HDR_START_NET);
	} else {
		rc = bpf_skb_load_bytes_relative(skb, offsetof(struct ipv6hdr, daddr), dst.addr, 16,
						 BPF_HDR_START_NET);
	}
	return !rc && bpf_map_lookup_elem(&dp_vipmap, &dst);
}

SEC("tc")
int dp_front(struct __sk_buff *skb)
{
	count(DP_FRONT_ALL);
	if (skb->protocol == bpf_htons(ETH_P_IP) || skb->protocol == bpf_htons(ETH_P_IPV6)) {
		count(DP_FRONT_IP);
		if (is_to_vip(skb))
			count(DP_FRONT_VIP);
	}
	return TC_ACT_UNSPEC;
}

char LICENSE[] SEC("license") = "Dual BSD/GPL";
