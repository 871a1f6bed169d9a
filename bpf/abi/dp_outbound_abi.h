/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_outbound_abi.h - the senders whose own traffic leaves from a VIP. See docs/adr/0029-outbound.md. */
#ifndef DP_OUTBOUND_ABI_H
#define DP_OUTBOUND_ABI_H

#include "bpf/abi/dp_abi.h"

#define DP_BLOCK_PORTS 1024u
#define DP_SENDERS_MAX 4096u /* entries of dp_sender */
#define DP_SENDER_RANKS 8u
#define DP_CONTAINER_DIGITS 12
#define DP_SENDER_MARK                                                                             \
	238u /* of a sender's IPv6 sockets on a machine without an IPv6 default route */
#define DP_EXITS_MAX 255u
#define DP_GUEST_PORTS_MAX 1024u

struct dp_exits {
	__u32 lacks_default6;
	__u32 ifindex
		[DP_EXITS_MAX]; /* the interfaces that translate outbound packets; 0 ends the list */
	__u32 guest_port[DP_GUEST_PORTS_MAX]; /* the same for the packets of guests */
};
DP_ASSERT_SIZE(struct dp_exits, 5120);

/* The name is a cgroup's path, a unit or a container's short id, padded with zeros. A guest may have an address instead. */
struct dp_sender_key {
	char name[136];
	__u8 addr[16];
	__u8 is_guest;
	__u8 is_v6;
	__u8 rank; /* counts the sender's backends. The first one supplies the block */
	__u8 pad[5];
} __attribute__((aligned(8)));
DP_ASSERT_SIZE(struct dp_sender_key, 160);

/* A key of dp_cgroup is a cgroup's id, unless it has one of these bits. */
#define DP_KEY_SOCKET (1ull << 63) /* with the cookie of a socket that a sender has taken over */
#define DP_KEY_GUARD (1ull << 62)  /* with the id of a cgroup that has dp_guard_slice */

/* The value of a key with DP_KEY_GUARD. edgefwd writes it for edged. */
struct dp_guard {
	__u64 since_ms; /* CLOCK_BOOTTIME of the attachment; 0 = unknown */
	__u8 pad[152];
};
DP_ASSERT_SIZE(struct dp_guard, sizeof(struct dp_sender_key));

struct dp_sender {
	__u8 vip[16];
	__u32 edge_idx; /* 0 = new flows are dropped */
	__u16 slot;
	__u16 block_lo;
	__u8 is_refused;   /* the service has no VIP of this family */
	__u8 is_alone;	   /* datagrams from the backend's ports leave from the service's */
	__u8 is_kept;	   /* the entry outlives its backend, because the container may restart */
	__u8 is_exhausted; /* TC found no free port. edged clears this mark */
};
DP_ASSERT_SIZE(struct dp_sender, 28);

#endif
