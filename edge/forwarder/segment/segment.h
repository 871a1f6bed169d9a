/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/segment/segment.h - edgefwd's part of layer 2 mode and of floating addresses. edged elects; these files act on the result.
 * For edge/forwarder/ alone. */
#ifndef EDGE_FORWARDER_SEGMENT_SEGMENT_H
#define EDGE_FORWARDER_SEGMENT_SEGMENT_H

#include "bpf/abi/dp_segment_abi.h"
#include "edge/forwarder/vip/vip.h"

/* ---- segment.c. Without a segment, opening removes what an earlier run left, and the other functions do nothing. */
int keeper_segment_open(struct keeper *k, struct err *e);
/* A FWD_HOLD request: 0 done, 1 answered later, or a negative errno. */
int keeper_segment_request(struct keeper *k, const struct fwd_msg *msg, uint64_t peer,
			   struct err *e);
void keeper_segment_peer_gone(struct keeper *k);
void keeper_segment_link(struct keeper *k, int ifindex); /* an interface has changed */
/* After keeper_vip_judge(): repairs the map, and tells edged of problems. */
void keeper_segment_update(struct keeper *k);
void keeper_segment_timer(uv_timer_t *t); /* of keeper.segment_timer */
void keeper_segment_close(struct keeper *k);

/* ---- frames.c: fd is a packet socket. 0 or a negative errno. */
/* Tells the Ethernet that the VIP is at this interface's MAC. */
int segment_announce(int fd, const struct ip_addr *vip, const struct dp_segment_vip *at);
/* Asks who has the VIP. The BPF program counts each answer as a claim. */
int segment_probe(int fd, const struct ip_addr *vip, const struct dp_segment_vip *at);

/* ---- listen.c: fd is a packet socket for one test. */
/* Listens on the interface, and asks other machines for an answer. A failure counts as a lost frame. */
void segment_solicit(struct keeper *k, int fd, const struct keeper_if *i);
bool segment_has_received(int fd);

/* ---- groups.c */
struct segment_group {
	int ifindex;
	uint32_t low_bits; /* the last 24 bits of an IPv6 VIP */
};
struct segment_group segment_group_of(const struct ip_addr *vip, int ifindex);
/* Joins these solicited-node groups, and leaves the others that edgefwd has joined. Sorts the list. 0 or a negative errno. */
int segment_groups_set(struct segment_group *want, size_t count);

/* ---- floating_hook.c */
#define KEEPER_HOOKS_MAX 8 /* runs at a time */
struct keeper_hook {
	pid_t pid; /* 0 = this entry is free */
	int output_fd;
	struct ip_addr addr;
	uint64_t peer, until_ms;
	uint32_t seq;
	bool is_late, has_line_ended;
	char line[80]; /* the last one that it wrote */
};
/* Starts the hook and answers the request when it ends. -EBUSY: it is running for this address, or for too many others. */
int keeper_hook_start(struct keeper *k, struct keeper_hook hook[KEEPER_HOOKS_MAX],
		      const struct fwd_msg *msg, uint64_t peer, struct err *e);
bool keeper_hooks_poll(struct keeper *k,
		       struct keeper_hook hook[KEEPER_HOOKS_MAX]); /* true: some still run */
void keeper_hooks_kill(struct keeper_hook hook[KEEPER_HOOKS_MAX]);

#endif
