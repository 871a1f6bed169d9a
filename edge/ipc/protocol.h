/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/ipc/protocol.h - what crosses between edged and edgefwd: fixed-size structs over SOCK_SEQPACKET, nothing more.
 *
 * edged connects, sends FWD_HELLO; edgefwd checks SO_PEERCRED (root or the configured user), answers FWD_WELCOME with
 * DP_FD_COUNT fds (SCM_RIGHTS) in the order of DP_MAPS, or FWD_REFUSED. Then edged sends requests, each answered by
 * one FWD_REPLY with the request's seq. edgefwd keeps no state of a peer beyond its socket; one peer at a time, a new
 * one replaces the old. Byte order is the machine's: both run on it.
 */
#ifndef EDGE_IPC_PROTOCOL_H
#define EDGE_IPC_PROTOCOL_H

#include <stdint.h>

#define FWD_PROTO_VERSION 2
#define FWD_DATA_MAX 256
/* In the state directory. Once edged has written this file, edgefwd leaves the `peer` lines to edged, which knows of removals. */
#define FWD_PEERS_FILE "peers"

enum fwd_kind {
	FWD_HELLO = 1,
	FWD_WELCOME,
	FWD_REFUSED,
	FWD_VIP,
	FWD_WGPEER,
	FWD_REPLY,
	FWD_TRACE, /* data: an Ethernet frame; its reply has data: struct dp_trace */
	FWD_TROUBLE, /* verb: the index of a problem, worst first. The reply has `problem`, and any text as data */
	FWD_HOLD, /* layer 2 mode and floating addresses. An older edgefwd answers -EINVAL */
	FWD_GROW,
	FWD_MAPS, /* carries the fds again, before the reply to FWD_GROW_SWITCH */
	FWD_BGP, /* data: some struct ip_prefix. The reply has a struct bgp_answer, or no data if it is unknown */
	FWD_RETURN, /* of an ephemeral node that is cut off: runs `edgectl mesh return`, and does not wait */
	/* The only request of a connection, without FWD_HELLO. The connection becomes the output of `edgectl --json doctor`, or gets an
	 * FWD_REPLY with an error. */
	FWD_DOCTOR,
	FWD_NAT, /* data: a TCP connection's struct socket_name. The reply has its name after NAT, or no data if that is unknown */
};
enum fwd_grow_verb {
	FWD_GROW_LOAD =
		1, /* data: the sizes, by enum dp_table. Answered when the larger maps exist */
	FWD_GROW_SWITCH, /* edged writes no table until the answer, or until its next connection */
};
enum fwd_vip_verb {
	FWD_VIP_ADD = 1,
	FWD_VIP_STALE,
	FWD_VIP_DEL,
	FWD_VIP_SYNC_BEGIN,
	FWD_VIP_SYNC_END
};
enum fwd_hold_verb {
	FWD_HOLD_ANSWER = 1,	/* answer for the VIP, and announce it */
	FWD_HOLD_STAND_BY,	/* check that another edge answers for the VIP */
	FWD_HOLD_FORGET,	/* do neither */
	FWD_HOLD_FORGET_OTHERS, /* the VIPs that this connection has not named */
	FWD_HOLD_ANNOUNCE,	/* all VIPs that this edge answers for */
	/* The first on a connection is answered at once, and the next ones when the answer has changed:
	 * 0 | -ENETDOWN this edge cannot forward | -ENOLINK one of its interfaces has no carrier | -EADDRINUSE another machine answers too |
	 * -EHOSTUNREACH the holder does not answer | -ENETUNREACH the gateway does not answer */
	FWD_HOLD_WATCH,
	FWD_HOLD_RUN_HOOK, /* answered when the hook has ended; -EBUSY: it was not started */
	/* Answered when the segment's interface receives a frame. Suspends announcements until FWD_HOLD_ANNOUNCE, which also ends the wait. */
	FWD_HOLD_LISTEN,
	FWD_HOLD_FILL_IN, /* answer for the VIP only while no other machine does */
	/* May this edge claim the address? 0 | -EINPROGRESS | -EADDRINUSE | -EXDEV it belongs to an Ethernet that is not public.
	 * When the answer changes, edgefwd answers FWD_HOLD_WATCH. */
	FWD_HOLD_PROBE,
};
enum fwd_wg_verb { FWD_WG_SET = 1, FWD_WG_DEL };

struct fwd_problem { /* all zero from an older edgefwd, which sends only the worst text */
	char id[32]; /* of edge/model/problem_table.h */
	char interface[16];
	uint8_t hop;   /* enum problem_hop */
	uint8_t count; /* of all problems */
};

struct fwd_msg {
	uint16_t kind;	  /* enum fwd_kind */
	uint16_t version; /* FWD_PROTO_VERSION */
	uint32_t seq;
	uint32_t abi;	     /* HELLO: what edged was built with; WELCOME: what is loaded */
	int32_t status;	     /* REPLY, REFUSED: 0 or negative errno */
	uint8_t verb;	     /* VIP, WGPEER */
	uint8_t is_takeover; /* WGPEER: the peer may take addresses from a peer that is in use */
	uint8_t reaches_all; /* FWD_HOLD_ANNOUNCE: edged reaches all edges of its segment */
	uint8_t host_bits;   /* VIP: 0, or the route is for a whole vip_prefix */
	uint8_t addr
		[16]; /* VIP; WGPEER: its first mesh address, data has the others, 16 bytes each */
	uint8_t wg_pub[32];   /* WGPEER */
	uint8_t endpoint[16]; /* WGPEER; zero = keep */
	uint16_t endpoint_port;
	uint8_t pad2[2];
	union {
		char text[120]; /* REPLY, REFUSED: why; WELCOME, HELLO: build */
		struct fwd_problem problem;
	};
	uint16_t data_bytes;
	uint8_t pad3[2];
	uint8_t data[FWD_DATA_MAX];
};
_Static_assert(sizeof(struct fwd_msg) == 468, "struct fwd_msg has changed size");

#endif
