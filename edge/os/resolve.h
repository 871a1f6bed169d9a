/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/resolve.h - looks up the DNS name of an endpoint. edgefwd never does. */
#ifndef EDGE_OS_RESOLVE_H
#define EDGE_OS_RESOLVE_H

#include "edge/base/endpoint.h"
#include "gossip/base/err.h"

/* Blocks. Returns the first address of each family to which this machine has a route, IPv4 first; the second may be zero.
 * After a failure, ret_addr is unchanged. */
int resolve_name(const char *name, struct ip_addr ret_addr[2], struct err *e);

/* A lookup in the background. Its thread is detached, so a silent name server delays neither libuv's pool nor the exit. */
struct resolver {
	struct resolve_job *job;
	uint64_t started_ms;
	struct ip_addr addr[2]; /* the last successful result */
	bool has_failed;	/* the last lookup */
};
/* Collects a result, and starts a lookup if the last one began at least every_ms ago. */
void resolver_poll(struct resolver *r, const char *name, uint64_t now_ms, uint64_t every_ms);
void resolver_reset(struct resolver *r);

#endif
