/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_outcome_abi.h - what a worker's programs report about its backends' traffic. dp_abi.h includes this file.
 *
 * Writer    the TC programs (bpf/worker/dp_outcome.h)
 * Counters  all of them wrap, and none is cleared when a slot is reused, so readers take differences
 */
#ifndef DP_OUTCOME_ABI_H
#define DP_OUTCOME_ABI_H

#include <linux/types.h>

#include "bpf/abi/dp_limit_abi.h"

#define DP_RANGES_MAX 16u /* ports or port ranges of one service */

/* Events at one port or range of a backend. */
enum dp_sign {
	DP_SIGN_OPENED,	  /* a SYN, or a flow's first datagram */
	DP_SIGN_ACCEPTED, /* a flow's first answer, or a SYN-ACK after the client's ACK */
	DP_SIGN_REQUEST,  /* a client's data; counted at most once a tick */
	DP_SIGN_REPLY,	  /* the application's data; likewise */
	DP_SIGN_CLOSED,	  /* its FIN or reset without data */
	DP_SIGN_ACKED,	  /* a bare ACK from its kernel; at most once a tick */
	DP_SIGN_REFUSED,
	DP_SIGN_PROBE_SENT,
	DP_SIGN_PROBE_ANSWERED,
	DP_SIGN_PROBE_REFUSED,
	DP_SIGN_GREETED, /* in a timed connection, the application has spoken first */
	DP_SIGNS
};

/* What becomes of the new flows of one port or range. CPUs may lose each other's counts, which hardly changes their ratios. */
enum dp_tally {
	/* A flow's first datagram, each SYN before the SYN-ACK, and a connection's first request. A SYN-ACK takes its SYN back,
	 * because the client may be forged. */
	DP_TALLY_ASKED,
	DP_TALLY_QUIET,	 /* connections in which the backend has sent nothing since the handshake */
	DP_TALLY_SERVED, /* the application's first data */
	DP_TALLY_LATE,	 /* the same, after the flow was silent for a whole second */
	/* UDP flows and completed handshakes that came through another region's edge, and those that were served promptly. */
	DP_TALLY_IMPORT_ASKED,
	DP_TALLY_IMPORT_SERVED,
	DP_TALLY_ACCEPTED, /* a connection's first SYN-ACK */
	/* Either side has closed a connection whose request has no reply. A later reply takes that back. */
	DP_TALLY_ABANDONED,
	/* Of those, the application has reset it at once, or keeps it open although its client has waited and left. */
	DP_TALLY_FAILED,
	DP_TALLY_MISSED, /* the application's first data came after the client had left */
	DP_TALLIES
};
struct dp_tallies {
	__u16 count[DP_TALLIES];
	__u16 asked_client, served_client; /* DP_CLIENT_TAG() of the latest, to within a tick */
};
#define DP_CLIENT_TAG(addr) ((__u16)(dp_addr_hash(addr) >> 16) | 1)

/* The latest of a kind of packets between a client and a backend. */
struct dp_sample {
	__u32 at; /* ticks of the kernel's clock, 0 = there was none */
	__u8 client[16];
	__be16 port_be; /* of the backend */
	__u16 bytes;	/* of the latest IP packet with data */
};
enum dp_sample_kind { DP_SAMPLE_TCP, DP_SAMPLE_UDP, DP_SAMPLE_KINDS };

/* A TCP connection. The ports are those that the application sees. */
struct dp_connection {
	__u32 at; /* as in dp_sample */
	__u8 client[16];
	__be16 cport_be, bport_be;
};
enum dp_way { DP_WAY_REQUEST, DP_WAY_REPLY, DP_WAYS };
#define DP_LARGE_BYTES 1000u /* of data in one TCP segment */
/* A large segment that awaits its acknowledgement (bpf/worker/dp_receipt.h). */
struct dp_receipt {
	__u32 end; /* its sequence number plus its bytes */
	__u32 start_us;
	__u16 tag; /* of its connection and direction, 0 = free */
	__u16 bytes;
};
#define DP_RECEIPTS 8u
/* Such segments that were acknowledged. */
struct dp_passed {
	__u16 count;
	__u16 bytes; /* of the latest */
};

/* The latest connections of one range, to within a tick. */
#define DP_REPLIED_SAMPLES 3u
struct dp_latest {
	struct dp_connection replied[DP_REPLIED_SAMPLES]; /* promptly, for the first time */
	struct dp_connection requested;			  /* the client has sent data */
	__u16 requested_bytes;				  /* in one segment */
	__u16 next;					  /* in `replied` */
	struct dp_passed passed[DP_WAYS];
};
#define DP_FOLLOWED_RANGES 4u /* further ranges share their samples with these */

/* What the socket of one connection has shown (bpf/worker/dp_look.h). */
struct dp_look {
	__u16 count;	     /* of looks that have found a socket */
	__u16 attempts;	     /* to send a segment with data, including failed and repeated ones */
	__u16 acked;	     /* bytes; at most 65,535 */
	__u16 received;	     /* likewise */
	__u16 in_flight;     /* likewise; it lacks a segment that a firewall has dropped */
	__u16 undelivered;   /* segments that may not have reached the client yet */
	__u16 segment_bytes; /* of a full segment */
};

/* Times one flow, from its request to the application's first data. */
struct dp_stopwatch {
	__u32 tag; /* of the client's address and port, 0 = free */
	__u32 start_us;
};
#define DP_STOPWATCHES 8u
#define DP_STOPWATCH_MAX_US 10000000u /* then a flow without a reply loses its stopwatch */
/* With DP_SVC_LOAD, the first stopwatches are lost sooner, so that long polls cannot occupy them all. */
#define DP_BRIEF_STOPWATCHES 4u
#define DP_BRIEF_STOPWATCH_MAX_US 250000u
#define DP_STAMPS 8u
/* A bucket holds the reply times up to its bound: 16, 24, 32, 48 us and so on, up to 12.6 s. */
#define DP_REPLY_BUCKETS 40u
#define DP_REPLY_BOUND_US(bucket) ((16u + 8u * ((bucket)&1u)) << ((bucket) / 2u))

struct dp_outcomes {
	__u32 flows;
	__u32 answered;
	__u32 refused;	 /* packets, so a UDP flow can count more than once */
	__u32 confirmed; /* TCP handshakes that the client completed */
	__u16 replies[DP_REPLY_BUCKETS];
};

/* The first request of each flow, with DP_SVC_LOAD. A kernel completes handshakes however busy its application is. */
struct dp_requests {
	__u32 taken;  /* the backend has acknowledged, reset or served it */
	__u32 abroad; /* those of them that came through another region's edge */
	__u32 served; /* the application has sent data */
};
enum dp_request_stage {
	DP_REQUEST_DONE,
	DP_REQUEST_AWAITED,
	DP_REQUEST_TAKEN,
	DP_REQUEST_ABANDONED,
	DP_REQUEST_LEFT,  /* the client has waited, and then sent its FIN */
	DP_REQUEST_MISSED /* the reply came after that, and is not acknowledged */
};

/* dp_pulse (ARRAY, mmapable): token slot -> the traffic of its backend. Its size is a multiple of a cache line. */
struct dp_pulse {
	/* The ticks in which packets were last counted, by a hash of the port. */
	__u16 request_stamp[DP_STAMPS];
	__u16 reply_stamp[DP_STAMPS];
	__u16 ack_stamp[DP_STAMPS];
	__u64 due_ns;	 /* no signal before that */
	__u32 held;	 /* signals that came too soon after the last one */
	__u32 lost;	 /* that found no room in the ring */
	__u32 health_id; /* dp_local.health_id as the programs saw it last, 0 = they never did */
	__u32 health_s;	 /* when they saw it change, on the clock of flow entries; 0 = never */
	__u32 timed_at;	 /* the tick in which a new flow was last offered a stopwatch */
	__u32 cpus;	 /* DP_CPU_BIT() of each CPU that may have further counts in dp_cpu_pulse */
	struct dp_stopwatch stopwatch[DP_STOPWATCHES];
	struct dp_outcomes outcomes;
	struct dp_sample asked[DP_SAMPLE_KINDS];
	struct dp_sample served[DP_SAMPLE_KINDS];
	struct dp_sample accepted;	     /* got a SYN-ACK, as a forged address also does */
	__u8 signs[DP_RANGES_MAX][DP_SIGNS]; /* in the order of dp_local.range_lo */
	struct dp_requests requests;
	struct dp_limit_stat limit;
	__s32 reserved, reserved_before; /* handshakes in reserved_s, and a second earlier */
	__u32 reserved_s;
	struct dp_tallies tallies[DP_RANGES_MAX]; /* in the same order as the signs */
	/* No CPU has a share of the remaining members. */
	struct dp_latest latest[DP_FOLLOWED_RANGES];
	struct dp_look look;
	__u16 receipt_stamp[DP_RECEIPTS]; /* the tick of the latest offer */
	__u16 pad[9];
	struct dp_receipt receipt[DP_RECEIPTS];
};

/* dp_cpu_pulse (ARRAY, mmapable): one CPU's share of a backend's outcomes, signs, requests and tallies. Readers add the shares to
 * dp_pulse. A backend whose entry is taken by another counts in dp_pulse itself. */
#define DP_CPU_PULSES 64u /* entries of each CPU */
#define DP_CPU_PULSE_AT(cpu, slot) ((cpu)*DP_CPU_PULSES + (slot) % DP_CPU_PULSES)
#define DP_CPU_BIT(cpu) (1u << (cpu) % 32)
struct dp_cpu_pulse {
	__u32 slot; /* 0 while the entry is cleared for another backend, because this one is not live */
	__u32 clearings;
	__u32 pad[14];
	/* The ticks in which this CPU last named a client in dp_pulse.tallies. */
	__u16 asked_stamp[DP_RANGES_MAX], served_stamp[DP_RANGES_MAX];
	struct dp_pulse counts;
};

/* dp_signal (RINGBUF of struct dp_signal): a backend of this worker refused a client's packet. */
#define DP_SIGNAL_RING (1u << 16)
#define DP_SIGNAL_NS 20000000ull /* at most one per backend and so many nanoseconds */
enum dp_signal_kind {
	DP_SIGNAL_PORT = 1,  /* ICMP: nobody has that port */
	DP_SIGNAL_HOST = 2,  /* ICMP: no way to it */
	DP_SIGNAL_RESET = 3, /* a SYN was answered with a reset */
};
struct dp_signal {
	__u64 time_ns; /* CLOCK_MONOTONIC */
	__u32 slot;
	__u32 use_count;
	__u32 held; /* dp_pulse.held so far */
	__u8 kind;  /* enum dp_signal_kind */
	__u8 l4_proto;
	__be16 port_be; /* of the backend */
	__u8 client[16];
};

#endif
