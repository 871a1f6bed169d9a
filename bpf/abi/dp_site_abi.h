/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_site_abi.h - the path over a site's trusted Ethernet, beside WireGuard (docs/design/datapath.md). */
#ifndef DP_SITE_ABI_H
#define DP_SITE_ABI_H

#include "bpf/abi/dp_abi.h"

/* ---- dp_site (ARRAY[1]): this node's site interface. Writer edgefwd. */
struct dp_site {
	__u32 ifindex; /* 0 = none */
	__u8 mac[6];
	__u8 pad[2];
};
DP_ASSERT_SIZE(struct dp_site, 12);

/* ---- dp_site_path (ARRAY): node index -> the path to that node. Writer: TC, for each hello reply. */
struct dp_site_path {
	struct dp_l2 l2;
	__u64 heard_ticks; /* jiffies at the last sign of life on this path */
	__u32 heard_ms;	   /* the same in CLOCK_MONOTONIC_COARSE */
	__u16 pad;
	__u8 seq;    /* of the last reply */
	__u8 streak; /* replies in a row, up to DP_SITE_STREAK */
};
DP_ASSERT_SIZE(struct dp_site_path, 48);

/* edgefwd broadcasts a hello that is padded to the mesh MTU. Each node that knows the sender replies from TC, with the same size. */
#define DP_SITE_ETHERTYPE 0x88b5u   /* IEEE 802 local experimental */
#define DP_SITE_REQUEST 0x65645330u /* "edS0" */
#define DP_SITE_REPLY 0x65645331u   /* "edS1" */
#define DP_SITE_HELLO_MS 100u
#define DP_SITE_STREAK 3u /* keeps a lossy Ethernet out of use */
#define DP_SITE_LIFE_MS 700u
struct dp_site_hello {
	__be32 kind_be;
	__be32 seq_be;
	__be32 node_num_be; /* the sender's, as in struct dp_node; it keeps two meshes on one Ethernet apart */
	__u32 pad;
	__u8 addr[16]; /* the sender's mesh address */
};
DP_ASSERT_SIZE(struct dp_site_hello, 32);

#endif
