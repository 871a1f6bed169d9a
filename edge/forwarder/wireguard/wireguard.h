/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wireguard/wireguard.h - WireGuard peers of one device, by the wg tool (docs/adr/0004): no shell, one at a time.
 *
 * Whose    a peer that edgefwd made has a keepalive of KEEPER_WG_MARK seconds. Others are the operator's: they are given their
 *          node's mesh addresses and prefix and are else left alone, removed neither, and no address that they have is taken from them.
 * Refuses  an address that this machine needs outside the mesh or that is a peer's endpoint, an endpoint inside the mesh, the
 *          device's own key, and an address of a peer that is in use unless the request is a takeover. edged decides the same
 *          (edge/route/peers.h); these checks hold when it is wrong.
 * Limits   KEEPER_WG_QUEUE_MAX requests wait, then -ENOBUFS; a run that takes over 5 s is killed (-ETIMEDOUT)
 * Threads  the loop's thread
 */
#ifndef EDGE_FORWARDER_WIREGUARD_WIREGUARD_H
#define EDGE_FORWARDER_WIREGUARD_WIREGUARD_H

#include <uv.h>

#include "edge/base/underlay.h"
#include "edge/ipc/protocol.h"
#include "gossip/base/err.h"

#define KEEPER_WG_QUEUE_MAX 512 /* a mesh restating all its peers */
#define KEEPER_WG_ARGS_MAX 12
#define KEEPER_WG_MARK "24"
#define KEEPER_WG_ADDRS_MAX 8 /* mesh addresses of one node */

/* status 0 or negative errno; text says why. peer, msg: as given to keeper_wg_request. */
typedef void (*keeper_wg_cb)(uint64_t peer, const struct fwd_msg *msg, int status, const char *text,
			     void *arg);

struct keeper_wg;
/* read_underlay runs on one of libuv's threads, before each request that sets a peer. */
int keeper_wg_open(uv_loop_t *uv, const char *device, underlay_read_fn read_underlay,
		   keeper_wg_cb cb, void *arg, struct keeper_wg **ret_wg);
/* 0: cb will be called, later. Else the request is refused, e says why. */
int keeper_wg_request(struct keeper_wg *w, uint64_t peer, const struct fwd_msg *msg, struct err *e);
/* Waiting requests are dropped without a callback. */
void keeper_wg_close(struct keeper_wg *w, void (*cb)(void *arg), void *arg);

/* The mesh addresses of a request; how many. */
size_t keeper_wg_addrs(const struct fwd_msg *msg, struct ip_addr ret_addr[KEEPER_WG_ADDRS_MAX]);

/* The prefix of the translated packets of the node that has this first mesh address. Returns buf. */
const char *keeper_wg_xlat_prefix(const struct ip_addr *addr, char buf[IP_TEXT_MAX]);

/* Takes those prefixes from all peers of the device. Blocks. */
int keeper_wg_remove_xlat(const char *device, struct err *e);

struct keeper_wg_facts {
	const char *device;
	const char *shown; /* the output of `wg show DEVICE dump` */
	struct underlay underlay;
	uint64_t unix_s;
};
/* The command line of one request, for tests: NULL-terminated, pointing into ret_args; empty: there is nothing to do. */
struct keeper_wg_args {
	char key[48];
	char allowed[6144];
	char endpoint[64];
	const char *argv[KEEPER_WG_ARGS_MAX];
};
int keeper_wg_args(const struct keeper_wg_facts *facts, const struct fwd_msg *msg,
		   struct keeper_wg_args *ret_args, struct err *e);

#endif
