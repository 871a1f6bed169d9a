/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_work.h - the packet under way: what one program's functions tell each other, per CPU.
 *
 * The verifier allows 512 bytes of stack for all frames together, so what is large lives here. Programs of one CPU
 * never interleave (all run with bottom halves off); what an earlier packet left is stale: write before you read.
 * Functions that are verified by themselves (global ones) get it as an argument, and must check it for NULL. Linux 6.1 accepts no
 * argument as a map's key or value, so a function that needs one calls dp_work_get(). The line "Work:" above each global function
 * lists the parts of struct dp_work that it and its callees read and write. tests/lib/check_bpf_work.py keeps these lines true.
 */
#ifndef DP_WORK_H
#define DP_WORK_H

#include "bpf/abi/dp_outbound_abi.h"
#include "bpf/lib/dp_maps.h"
#include "bpf/lib/dp_parse.h"
#include "bpf/lib/dp_result.h"

/* Notes for later hooks of ours, the high byte of skb->tc_index: other programs have flags of their own in the low one. A filter that ends
 * the chain wipes them out. Then a client that uses a container's VIP and its own address from one port, at the same time, may get
 * one's answer from the other; nobody else notices. */
#define DP_NOTE_ARRIVAL 0xeb00u	     /* an arrival probe (dp_arrival.h) */
#define DP_NOTE_PIECE 0xec00u	     /* a clone that is to become a fragment (dp_split.h) */
#define DP_NOTE_DIRECT 0xed00u	     /* came in and is for no VIP */
#define DP_NOTE_SEEN 0xee00u	     /* a VIP's, or to a container and looked at already */
#define DP_NOTE_BACK 0xef00u	     /* from a container: a direct answer, done with */
#define DP_NOTE_REPLY 0xea00U	     /* a reply whose departure is to be marked (dp_transit.h) */
#define DP_NOTE_FINISHED 0xe900U     /* any other reply that is on its way to an uplink */
#define DP_NOTE_HAIRPIN 0xe600U	     /* a request to this edge's shared address (dp_hairpin.h) */
#define DP_NOTE_HAIRPIN_BACK 0xe700U /* its reply */

#define DP_NOTE_OVERSIZED 0xe100u /* a tunnel packet above the path MTU (dp_parts.h) */
#define DP_NOTE_MERGED 0xe200u	  /* the same with merged datagrams, which must be separated */
#define DP_NOTE_DATAGRAM 0xe300u  /* its clone, which is to become the datagram at cb[0] */
#define DP_NOTE_OF(skb) ((skb)->tc_index & 0xff00u)

/* Which backend gets a packet. */
struct dp_choice {
	__u64 backend_word;
	__u32 row; /* absolute */
	__u32 svc_idx;
	__u32 backend_idx;
	__u32 prev_idx; /* the row's previous owner, a backend index, 0 = none; and DP_PREV_MORE */
};

/* Where a search for a flow stands (dp_search.h). */
struct dp_search {
	__u32 formers;
	__u32 cursor;
	__u32 has_skipped;
	__u32 except_idx; /* the node that has just sent the packet back */
	__u32 node_idx;	  /* the candidate */
};

/* Where the hand-over of a new flow stands (dp_handover.h). */
struct dp_offer {
	__u32 progress; /* DP_OFFER_* */
	__u32 start;	/* a hash that spreads flows over the siblings */
	__u32 node_idx;
	__u32 is_found;
};

/* A tunnelled packet, as far as it has been read. */
struct dp_tunnel {
	__u32 from_idx; /* node it came from */
	__u32 edge_idx; /* node by which it entered: the same, except on second chances */
	__u32 key;
	__u32 seq; /* sequence word, 0 = none */
	__u32 inner_off;
	__u32 outer_family; /* 0: XDP took it off already, or the packet was translated */
	__u32 inner_proto_be;
};

/* Where a client's packet goes on this worker. */
struct dp_hop {
	__u32 slot;
	__be16 cport_be; /* client's port as the application sees it */
	__be16 bport_be;
	__u32 node_idx;	     /* not here but there; 0 = here */
	__u32 reason;	     /* counted instead of delivered_*; 0 = that */
	__u32 is_direct;     /* to this machine's own address (dp_direct.h) */
	__u32 is_port_taken; /* 1: the backend has another connection from the client's port */
	__u32 is_restored; /* the reverse entry had been evicted, with its record of the SYN-ACK */
	__u32 origin;	   /* the address that began an outbound flow, 0 = the client began it */
};

/* Where a reply goes. */
struct dp_back {
	__u8 vip[16];
	__be16 vport_be;
	__be16 cport_be;
	__u32 edge_idx;
	__u32 slot;
	__u32 way; /* DP_FLOW_SENT_DIRECT or DP_FLOW_SENT_BY_EDGE; 0 = as any other reply */
};

enum dp_reply_hook {
	DP_REPLY_UPLINK = 0, /* egress of an uplink: a host socket's */
	DP_REPLY_MESH = 1,   /* egress of the mesh device: a host socket's, routed there */
	DP_REPLY_BRIDGE = 2, /* ingress of a bridge: a container's or VM's */
};

/* Where the packet came in, for the way on. */
struct dp_path {
	__u32 l2;      /* link header in front of it now */
	__u32 is_mesh; /* from the mesh device: count as a worker; else from the public interface */
	__u32 mss_overhead; /* tunnel that replies will go through, 0 = none */
	__u32 hook;	    /* enum dp_reply_hook, on the way out */
	__u32 packets;	    /* that it stands for; making room forgets it */
	__u32 relay_idx;    /* of a packet from the mesh device; 0 = it came directly */
};

/* What dp_nat() writes. */
struct dp_nat {
	__u8 addr[16]; /* the new address, of the packet's family */
	__be16 sport_be;
	__be16 dport_be;
	__u32 is_src; /* which address: 1 source, 0 destination */
};

/* What dp_encap() puts in front. */
struct dp_wrap {
	__u32 node_idx; /* to whom */
	__u32 key;
	__u32 seq; /* 0 = no sequence word */
	__u32 l2;
	__u32 segment_bytes; /* the largest IP packet that will stand on the wire */
};

/* The way to a client (dp_uplink.h). */
struct dp_route {
	struct bpf_fib_lookup fib;
	__u32 ifindex;
	__u32 exceeded_mtu; /* 0 = the packet fits */
	__u32 has_hop;	    /* fib names the next hop */
};

/* A packet that travels in parts (dp_parts.h). */
#define DP_PART_BYTES 1024u /* with its headers, it fits DP_MTU_MIN */
#define DP_PARTS_MAX 9u	    /* enough for a jumbo frame */
#define DP_PARTS_BYTES (DP_PARTS_MAX * DP_PART_BYTES)
struct dp_part {
	__u32 bytes;
	__u8 data[DP_PARTS_BYTES]; /* dp_parts stores only the first DP_PART_BYTES */
};

/* What a hook tells the stage that continues its work. */
struct dp_visit {
	__u64 began_ns; /* from dp_see_begin() */
	__u32 hook;	/* DP_HOOK_* */
	__u32 stage;
};

/* A key of dp_young that this CPU has hashed lately. Unlike the rest of dp_work, it stays valid from one packet to the next. */
#define DP_HASHED_BITS 7 /* twice the requests of one receive poll */
struct dp_hashed {
	__u64 key[5];
	__u64 secret;
	__u64 hash;
};

struct dp_work {
	struct dp_pkt pkt; /* the packet; the inner one once a tunnel has been read */
	struct dp_pkt
		embed; /* the packet inside an ICMP error; offsets are those of the whole frame */
	struct dp_pkt error; /* the ICMP error, while the packet that it quotes is searched for */
	struct dp_tunnel tunnel;
	struct dp_choice choice;
	struct dp_hop hop;
	struct dp_back back;
	struct dp_path path;
	struct dp_nat nat;
	struct dp_wrap wrap;
	struct dp_search search;
	struct dp_route route __attribute__((aligned(8)));
	struct dp_flow_fwd_key affinity_key __attribute__((aligned(8)));
	struct dp_affinity affinity __attribute__((aligned(8)));
	struct dp_flow_fwd_key fwd_key __attribute__((aligned(8)));
	struct dp_flow_fwd fwd __attribute__((aligned(8)));
	struct dp_flow_rev_key rev_key __attribute__((aligned(8)));
	struct dp_flow_rev rev __attribute__((aligned(8)));
	struct dp_frag_key frag_key __attribute__((aligned(8)));
	struct dp_frag frag __attribute__((aligned(8)));
	struct dp_alias alias __attribute__((aligned(8)));
	__u8 bytes[128] __attribute__((aligned(8))); /* headers being built or moved */
	struct dp_sender_key sender;
	struct dp_offer offer;
	struct dp_flow_rev_key count_key __attribute__((aligned(8)));
	struct dp_visit visit;
	struct dp_hashed hashed[2][1 << DP_HASHED_BITS]; /* by enum dp_young_kind */
	struct dp_part part;
};

/* 0 -> the packet under way. Writers and readers: all programs, on their own CPU. */
DP_PERCPU_ARRAY(dp_work, struct dp_work, 1);

static __always_inline struct dp_work *dp_work_get(void)
{
	return dp_array_at(&dp_work, 0);
}

static __always_inline struct dp_host *dp_host_get(void)
{
	return dp_array_at(&dp_host, 0);
}

static __always_inline struct dp_self *dp_self_get(void)
{
	return dp_array_at(&dp_self, 0);
}

static __always_inline struct dp_ctl *dp_ctl_get(void)
{
	return dp_array_at(&dp_ctl, 0);
}

static __always_inline struct dp_svc *dp_svc_get(__u32 svc_idx)
{
	return bpf_map_lookup_elem(&dp_svc, &svc_idx);
}

/* Reads a backend's word once. 0: there is no such backend. */
static __always_inline __u64 dp_backend_word(__u32 backend_idx)
{
	volatile __u64 *word = bpf_map_lookup_elem(&dp_backend, &backend_idx);

	return word ? *word : 0;
}

static __always_inline struct dp_row *dp_row_get(__u32 row)
{
	return bpf_map_lookup_elem(&dp_rows, &row);
}

static __always_inline struct dp_node *dp_node_get(__u32 node_idx)
{
	return node_idx ? bpf_map_lookup_elem(&dp_node, &node_idx) : 0;
}

static __always_inline int dp_node_is_up(const struct dp_node *node)
{
	return node && *(const volatile __u32 *)&node->state == DP_NODE_UP;
}

static __always_inline int dp_node_has(__u32 node_idx, __u32 flag)
{
	struct dp_node *node = dp_node_get(node_idx);

	return node && (node->flags & flag);
}

/* Stores only once until edged clears the mark, so that all CPUs keep the entry in their caches. */
static __always_inline void dp_mark(__u8 *mark)
{
	if (DP_RARE(!*(volatile __u8 *)mark))
		*mark = 1;
}

static __always_inline void dp_mark_heard(__u32 node_idx)
{
	struct dp_node *node = dp_node_get(node_idx);

	if (node)
		dp_mark(&node->has_heard);
}

static __always_inline struct dp_workers *dp_workers_get(__u32 svc_idx)
{
	return bpf_map_lookup_elem(&dp_workers, &svc_idx);
}

/* Is this a TCP packet that cannot begin a connection? */
static __always_inline int dp_is_midstream(const struct dp_pkt *p)
{
	return p->l4_proto == IPPROTO_TCP && !(p->tcp_flags & DP_TCP_SYN);
}

static __always_inline struct dp_local *dp_local_get(__u32 slot)
{
	return bpf_map_lookup_elem(&dp_local, &slot);
}

static __always_inline __u32 dp_bport_at(__u32 l4_proto, __be16 port_be)
{
	return (l4_proto == IPPROTO_TCP ? DP_BPORTS / 2 : 0) + bpf_ntohs(port_be);
}

static __always_inline int dp_bport_is(__u32 l4_proto, __be16 port_be)
{
	__u32 at = dp_bport_at(l4_proto, port_be), *mark = bpf_map_lookup_elem(&dp_bport, &at);

	return mark && (*mark & DP_BPORT_SLOT);
}

/* Does the kernel let XDP leave metadata in front of a packet? Set before loading. */
const volatile __u32 dp_has_meta = 1;

/* Are the TC programs attached by tcx? Set before loading. */
const volatile __u32 dp_has_tcx = 1;

/* Ticks of the kernel's clock a second; set before loading. */
const volatile __u32 dp_hz = 250;

/* Seconds since boot, or so (jiffies begin five minutes before it): no clock is read. */
static __always_inline __u32 dp_now_s(void)
{
	return (__u32)(bpf_jiffies64() / (dp_hz ? dp_hz : 250));
}

/* Reads from the packet of an XDP or TC program. Returns 0 on success. */
static __always_inline long dp_load_by(void *ctx, const enum dp_caller by, __u32 off, void *to,
				       __u32 bytes)
{
	return by == DP_BY_TC ? bpf_skb_load_bytes(ctx, off, to, bytes)
			      : bpf_xdp_load_bytes(ctx, off, to, bytes);
}

/* Writes to it. skb->csum does not cover the Ethernet header. */
static __always_inline long dp_store_by(void *ctx, const enum dp_caller by, __u32 off, void *from,
					__u32 bytes)
{
	if (by != DP_BY_TC)
		return bpf_xdp_store_bytes(ctx, off, from, bytes);
	return bpf_skb_store_bytes(ctx, off, from, bytes, off ? BPF_F_RECOMPUTE_CSUM : 0);
}

/* How many packets of the wire it stands for. A virtual card hands over super-packets without saying that. */
static __always_inline __u32 dp_packets(const struct __sk_buff *skb)
{
	__u32 segment_bytes = skb->gso_size, count = skb->gso_segs;

	if (!count && segment_bytes)
		count = skb->len / segment_bytes; /* headers are smaller than a segment */
	return count ? count : 1;
}

/* A tag with VLAN id 0 carries only a priority, and the frame belongs to the interface itself. */
#define DP_VLAN_ID 0x0fffu

static __always_inline int dp_skb_is_ip(const struct __sk_buff *skb)
{
	return (!skb->vlan_present || !(skb->vlan_tci & DP_VLAN_ID)) &&
	       (skb->protocol == bpf_htons(ETH_P_IP) || skb->protocol == bpf_htons(ETH_P_IPV6));
}

static __always_inline __u32 dp_skb_family(const struct __sk_buff *skb)
{
	return skb->protocol == bpf_htons(ETH_P_IP) ? 4 : 6;
}

/* For programs of TC: parses into dp_work.pkt. Headers of ours may lie in the non-linear part; pull them in only then
 * (pulling copies, and most of what passes on egress isn't ours). 0 or the reason, as dp_parse(). */
#define DP_PULL_BYTES 256u
/* Work: changes pkt. */
__noinline enum dp_reason dp_parse_skb(struct __sk_buff *skb, struct dp_work *w, __u32 l3_off,
				       __u32 eth_proto_be)
{
	__u32 linear = skb->data_end - skb->data;
	enum dp_reason rc;

	if (!w)
		return DP_R_BAD_PACKET;
	/* Else the compiler keeps the low half of data on the stack, which the verifier refuses. */
	asm volatile("" : "+r"(linear) : : "memory");
	rc = dp_parse((void *)(long)skb->data, (void *)(long)skb->data_end, l3_off,
		      (__be16)eth_proto_be, &w->pkt);
	if (rc && linear < skb->len && linear < DP_PULL_BYTES) {
		if (bpf_skb_pull_data(skb, skb->len < DP_PULL_BYTES ? skb->len : DP_PULL_BYTES))
			return rc;
		rc = dp_parse((void *)(long)skb->data, (void *)(long)skb->data_end, l3_off,
			      (__be16)eth_proto_be, &w->pkt);
	}
	if (!rc && !skb->gso_size && !dp_parse_is_whole(&w->pkt, skb->len))
		rc = DP_R_BAD_PACKET;
	return rc;
}

/* The same for XDP, into *p. Verified by itself: the paths through the parser times those behind it are more than the verifier of
 * Linux 6.1 walks. */
/* Work: none. */
__noinline enum dp_reason dp_parse_xdp(struct xdp_md *ctx, struct dp_pkt *p)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	struct ethhdr *eth = data;
	enum dp_reason rc;

	if (!p || (void *)(eth + 1) > end)
		return DP_R_BAD_PACKET;
	rc = dp_parse(data, end, sizeof(*eth), eth->h_proto, p);
	if (!rc && !dp_parse_is_whole(p, (__u32)(end - data)))
		rc = DP_R_BAD_PACKET;
	return rc;
}

#endif
