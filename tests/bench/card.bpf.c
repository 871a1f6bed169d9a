/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/bench/card.bpf.c - corrects for the differences between a veth device and a network card. */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/pkt_cls.h>

#include <bpf/bpf_helpers.h>

#include "tests/bench/card.h"

char LICENSE[] SEC("license") = "Dual BSD/GPL";

/* A card delivers a frame with headroom, a verified checksum and a flow hash. */
SEC("tc")
int card_receive(struct __sk_buff *skb)
{
	struct {
		struct iphdr ip;
		__u32 ports;
	} head;

	if (skb->mark != CARD_MARK ||
	    bpf_skb_adjust_room(skb, -CARD_HEADROOM_BYTES, BPF_ADJ_ROOM_MAC, 0) ||
	    bpf_skb_load_bytes(skb, ETH_HLEN, &head, sizeof(head)))
		return TC_ACT_OK;
	bpf_csum_level(skb, BPF_CSUM_LEVEL_INC);
	bpf_set_hash(skb, (head.ip.saddr ^ head.ports) * 0x9e3779b1u >> 8);
	return TC_ACT_OK;
}

/* A veth device copies each frame for XDP. This program shows the cost of that copy. */
SEC("xdp")
int card_empty_xdp(struct xdp_md *ctx)
{
	return XDP_PASS;
}
