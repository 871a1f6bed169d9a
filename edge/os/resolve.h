/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/resolve.h - looks up the DNS name of an endpoint. edgefwd never does. */
#ifndef EDGE_OS_RESOLVE_H
#define EDGE_OS_RESOLVE_H

#include "edge/base/endpoint.h"
#include "gossip/base/err.h"

#define RESOLVE_FAMILY_MAX 8 /* further addresses of one family are left out */
#define RESOLVE_ADDRS_MAX (2 * RESOLVE_FAMILY_MAX)

/* The order does not depend on the name server's: the families alternate, IPv4 first, and each family ascends. */
struct resolved {
	size_t count;
	struct ip_addr addr[RESOLVE_ADDRS_MAX];
};

/* Blocks. Returns the name's unicast addresses to which this machine has a route, each once and at least one.
 * Errors: -ENOENT, the lookup failed; -EHOSTUNREACH, no address is usable. *ret_found is then unchanged. */
int resolve_all(const char *name, struct resolved *ret_found, struct err *e);

/* A lookup in the background. Its thread is detached, so a silent name server delays neither libuv's pool nor the exit. */
struct resolver {
	struct resolve_job *job;
	uint64_t started_ms;
	struct resolved found; /* the last successful result */
	bool has_failed;       /* the last lookup */
};
/* Collects a result, and starts a lookup if the last one began at least every_ms ago. */
void resolver_poll(struct resolver *r, const char *name, uint64_t now_ms, uint64_t every_ms);
void resolver_reset(struct resolver *r);

#endif
