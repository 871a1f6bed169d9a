/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/segment/segment.h - edgefwd's part of layer 2 mode and of floating addresses. edged elects; these files act on the result.
 * For edge/forwarder/ alone. */
#ifndef EDGE_FORWARDER_SEGMENT_SEGMENT_H
#define EDGE_FORWARDER_SEGMENT_SEGMENT_H

#include "bpf/abi/dp_segment_abi.h"
#include "edge/forwarder/vip/vip.h"
#include "edge/os/subnets.h"
#include "gossip/base/hash_table.h"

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
/* Asks who has the VIP. The BPF program counts each answer as a claim. is_dad: IPv6 asks without a source address (RFC 4862). */
int segment_probe(int fd, const struct ip_addr *vip, const struct dp_segment_vip *at, bool is_dad);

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

/* ---- the state of this folder */
#define SEGMENT_ANOMALIES_MAX                                                                      \
	3 /* probes in a row that make a problem, or show that an address is free */
struct segment_vip {
	struct ip_addr addr;
	bool is_holder;		     /* edged wants this edge to answer */
	bool fills_in;		     /* but only while no other machine answers */
	bool has_ceded;		     /* it fills in, and another machine may be answering */
	bool is_tentative;	     /* edged waits to hear that no other machine has the address */
	bool is_stranger;	     /* entry.other_mac belongs to no edge of the segment */
	bool is_named;		     /* by the edged that is connected */
	struct dp_segment_vip entry; /* as last read or written */
	size_t round;		     /* index into announce_gap_ms */
	uint64_t announce_ms, probe_ms; /* when the next one is due */
	uint64_t probed_ms;		/* 0 = no probe awaits its result */
	unsigned int anomalies; /* a holder heard another machine, or another edge heard none */
	struct err verdict;	/* the answer to FWD_HOLD_PROBE */
	UT_hash_handle hh;
};

struct keeper_segment {
	int map_fd, packet_fd;
	struct segment_vip *vips;
	struct subnets subnets;
	uint64_t groups_ms; /* when the groups are next compared */
	int groups_err;	    /* logged already */
	struct err trouble; /* code 0 = none */
	bool is_trouble_told;
	uint64_t watch_peer; /* of a FWD_HOLD_WATCH that waits, 0 = none */
	uint32_t watch_seq;
	uint64_t listen_peer; /* of a FWD_HOLD_LISTEN that waits, 0 = none */
	uint32_t listen_seq;
	int listen_fd;
	bool reaches_all; /* edged reaches all edges of the segment */
	bool is_muted;	  /* no announcement is sent */
	struct keeper_hook hook[KEEPER_HOOKS_MAX];
};

/* ---- interfaces.c */
/* The public interface whose subnet has the VIP (NULL: no VIP), else that of the default route, else any. */
const struct keeper_if *segment_interface_of(struct keeper *k, const struct ip_addr *vip);
/* An interface may lose its addresses with its carrier. It keeps its subnets here, or its VIPs would move to another Ethernet. */
void segment_read_subnets(struct keeper *k);
/* An interface without carrier that some VIP needs, or NULL. */
const struct keeper_if *segment_dark_interface(struct keeper *k);
/* After an outage, the mesh on the same Ethernet works several seconds before the kernel finds the gateway again. */
bool segment_has_silent_gateway(struct keeper *k);
/* The kernel sends half of its probes to the placeholder, so it would find a gateway that returns several seconds late. */
void segment_seek_gateways(struct keeper *k);
bool segment_is_gateway(struct keeper *k, const uint8_t mac[6]);
/* Is the VIP on the subnet of an Ethernet that is not public? *e then says so. */
bool segment_is_elsewhere(struct keeper *k, const struct segment_vip *v, struct err *e);
/* If no subnet has the VIP: another public interface on which its clients may be. Otherwise NULL. */
const struct keeper_if *segment_other_candidate(struct keeper *k, const struct segment_vip *v);

/* ---- vips.c: after a change, the caller starts the timer. */
/* Makes the map's entry what it should be. A VIP that the BPF program has given up stays so until a running edged says otherwise. */
int segment_vip_update(struct keeper *k, struct segment_vip *v);
struct segment_vip *segment_vip_find(const struct keeper_segment *s, const struct ip_addr *addr);
void segment_vip_drop(struct keeper_segment *s, struct segment_vip *v);
void segment_drop_unnamed(struct keeper_segment *s);
/* Returns when something is next due. A frame that cannot be sent counts as lost. */
uint64_t segment_send_due(struct keeper *k, bool is_probing, size_t *budget);
void segment_announce_all(struct keeper *k);
/* On success, *e is the VIP's verdict. */
int segment_vip_name(struct keeper *k, const struct ip_addr *addr, enum fwd_hold_verb verb,
		     struct err *e);
void segment_conflict(const struct segment_vip *v, struct err *e); /* names the other machine */
int segment_adopt(struct keeper_segment *s);

#endif
