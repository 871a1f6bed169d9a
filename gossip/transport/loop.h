/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/transport/loop.h - the gossip core under libuv: datagrams, streams, data-path pings, one timer.
 *
 * Datagrams ride on our own non-blocking fd under uv_poll (recvmmsg/sendmmsg, IP_RECVERR, error queue drained): libuv
 * 1.44's own UDP handles are unfit (libuv #4447). The timer only marks; the core ticks in uv_check, after sockets are
 * drained, so that a thawed process accuses nobody. No protocol decision is made here.
 *
 * Order     feed -> drain packets -> drain events (event_cb) -> arm the timer
 * Events    event_cb gets a copy: it may call into the core (put, del, ...), gossip_loop_pump() (which then only notes
 *           that there is more to do) and gossip_loop_close()
 * Streams   TCP on the same address and port: frames of 4-byte big-endian length and a sealed message; one
 *           connection per peer and direction, idle ones closed after 10 s, at most LOOP_STREAMS_MAX, half of them in
 *           each direction. A peer that can't take a message, or finish one, within that time is cut off. What does
 *           not open with our key ends its connection; when too many come in, those that have not yet shown a sealed
 *           message go first, the longest silent first.
 * Pings     the caller's prober makes and reads them; they have a socket of their own on the mesh address
 * Device    the datagram sockets and the listener accept packets only from the mesh device and from lo (device.c). The
 *           device is followed by its name, so it may be deleted and created again
 * Errors    local send errors (EPERM too) and ICMP errors go to gossip_core_send_failed() as negative errno; a socket
 *           that is full for the moment is no error: up to LOOP_OUT_MAX datagrams wait for it
 * Limits    all buffers are made at open, but for streams: <= 64 KiB for each that comes in, <= LOOP_STREAM_BYTES_MAX
 *           for each that goes out. One call of the event loop reads at most LOOP_DRAIN_MAX datagrams, and no
 *           more of the streams once it has LOOP_STREAM_TURN_BYTES.
 * Signals   SIGPIPE is ignored from gossip_loop_open() on: libuv would let a peer that resets its connection end us
 * Threads   the loop's thread
 */
#ifndef GOSSIP_TRANSPORT_LOOP_H
#define GOSSIP_TRANSPORT_LOOP_H

#include <uv.h>

#include "gossip/gossip.h"
#include "gossip/crypto/seal.h"

#define LOOP_STREAMS_MAX 64
/* Messages waiting per connection; then the oldest is dropped. */
#define LOOP_STREAM_QUEUE_MAX (GOSSIP_BURST_MAX + 64)
#define LOOP_STREAM_BYTES_MAX (30u << 20)	 /* the same in bytes */
#define LOOP_STREAM_TURN_BYTES GOSSIP_STREAM_MAX /* its records take some 30 ms to verify */
#define LOOP_STREAM_IDLE_MS 10000
#define LOOP_STREAM_CONNECT_MS 5000 /* SYN and two more; the kernel would try for minutes */
#define LOOP_OUT_MAX 256    /* a whole fan-out (GOSSIP_FANOUT_MAX) that found the socket full */
#define LOOP_DRAIN_MAX 2048 /* more than a receive buffer of the default size can hold */
/* Or until so many signatures are verified: that takes so long that the core holds itself for frozen, and accuses nobody. */
#define LOOP_DRAIN_RECORDS 2048

struct gossip_loop;

struct gossip_loop_config {
	struct gossip_addr bind;  /* own mesh address and port */
	const char *device;	  /* name of the mesh device; NULL or lo: all interfaces */
	uint32_t stream_idle_ms;  /* 0 = LOOP_STREAM_IDLE_MS */
	struct gossip_core *core; /* borrowed; outlives the loop */
	struct seal *seal;	  /* borrowed */
	void (*event_cb)(const struct gossip_event *ev, void *arg);
	void *arg;
	/* A datagram that says that it is not sealed (gossip/crypto/keyring.h); negative: it counts as unsealed. May be NULL. */
	int (*clear_cb)(const struct gossip_addr *from, const uint8_t *msg, size_t len, void *arg);
	void *clear_arg;
	/* The payload of another node's gossip_loop_send_direct(); gets `arg`. May be NULL. */
	void (*direct_cb)(const struct node_id *sender, const struct gossip_addr *from,
			  const uint8_t *payload, size_t len, void *arg);
	/* The core asks for a sign of life (GOSSIP_PING). This must not call into the core. Gets `arg`. May be NULL. */
	void (*ping_cb)(const struct gossip_addr *to, void *arg);
	/* The start of a datagram to the ping socket. Returns true if it has called into the core. Gets `arg`. May be NULL. */
	bool (*ping_reply_cb)(const struct gossip_addr *from, const uint8_t *msg, size_t len,
			      void *arg);
};

#define GOSSIP_LOOP_WINDOW_MS 10000
struct gossip_loop_counters {
	uint64_t unsealed;	/* messages that did not open: the sum of the next four */
	uint64_t other_key;	/* sealed with a key that we lack, or for another cluster */
	uint64_t other_version; /* of the seal */
	uint64_t malformed;	/* noise, too long, or changed on its way */
	uint64_t clear_refused; /* what says that it is not sealed, and clear_cb refused */
	uint64_t replayed;
	uint64_t send_errors;  /* destinations not sent to, ICMP errors included */
	uint64_t stream_drops; /* waiting stream messages dropped: full, or failed */
	uint64_t lag_ms_max;   /* longest time between two ticks over the deadline */
	/* Of the last whole GOSSIP_LOOP_WINDOW_MS: the same; plaintext bytes a second. 0 until one has gone by. */
	uint64_t lag_ms, bytes_in_s, bytes_out_s;
};

/* bind.port 0: any that is free for both UDP and TCP; gossip_loop_addr() tells. After a failure the event loop must
 * run once more if uv_loop_close() is to return 0. */
int gossip_loop_open(uv_loop_t *uv, const struct gossip_loop_config *cfg,
		     struct gossip_loop **ret_loop, struct err *e);
/* After any direct call into the core (put, del, join): sends what it queued, reports what happened, arms the timer. */
void gossip_loop_pump(struct gossip_loop *l);
/* From the beginning, if it is called before the event loop runs: nothing sealed goes in or out, and no time passes for the
 * core; clear datagrams do, and events are told. */
void gossip_loop_hold(struct gossip_loop *l, bool is_held);
/* One datagram as it is. What fails is lost. */
void gossip_loop_send_clear(struct gossip_loop *l, const struct gossip_addr *to, const uint8_t *buf,
			    size_t len);
/* The same from the ping socket. -EPERM: a firewall has refused it. */
int gossip_loop_send_ping(struct gossip_loop *l, const struct gossip_addr *to, const uint8_t *buf,
			  size_t len);
/* One sealed datagram for the application of one node, which need not be a member. The core does not see it: it is not relayed,
 * stored or repeated. A build without direct messages ignores it. */
#define GOSSIP_DIRECT_MAX 1024
void gossip_loop_send_direct(struct gossip_loop *l, const struct gossip_addr *to,
			     const uint8_t *payload, size_t len);
/* The clock that the core is told. l may be NULL: it runs before a loop is open. */
uint64_t gossip_loop_now_ms(const struct gossip_loop *l);
void gossip_loop_addr(const struct gossip_loop *l, struct gossip_addr *ret_addr);
void gossip_loop_counters(const struct gossip_loop *l, struct gossip_loop_counters *ret_counters);
/* Who sends datagrams again and again that are sealed with a key that we lack, or for another cluster. Until it is silent for half
 * a minute, or one opens. Of more than GOSSIP_STRANGERS_MAX the latest. */
#define GOSSIP_STRANGERS_MAX 16
struct gossip_stranger {
	struct gossip_addr addr;
	uint64_t heard_ms;
	uint64_t count; /* datagrams */
};
size_t gossip_loop_strangers(const struct gossip_loop *l,
			     struct gossip_stranger ret[GOSSIP_STRANGERS_MAX]);
/* Asynchronous: `cb` (may be NULL) runs when every handle is closed and `l` is freed. The core and the seal are not
 * called from here on. */
void gossip_loop_close(struct gossip_loop *l, void (*cb)(void *arg), void *arg);

#endif
