/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/paths/paths.h - tells the programs and the kernel through which interfaces and next hops packets leave. */
#ifndef EDGE_FORWARDER_PATHS_PATHS_H
#define EDGE_FORWARDER_PATHS_PATHS_H

#include "edge/forwarder/host/host.h"

struct keeper_l2 {
	uint32_t count; /* nodes; 0: no fabric */
	struct dp_l2 *is;
	struct keeper_hop *hop;
	struct snapshot seen; /* during an update: the neighbours, sorted by address */
	uint32_t next;	      /* where the last call ran out of questions */
	uint32_t known;	      /* logged */
};

struct keeper_paths {
	int uplinks_err;	/* logged already */
	size_t working_uplinks; /* logged already */
	struct keeper_l2 l2;
	const char *site_fault; /* why the site interface is not used, or NULL */
	int detours_err;	/* logged already */
	bool mesh_default[2];	/* logged already */
	bool uses_rules[2];	/* see struct keeper_routing; it is never cleared */
	int icmp_fd[2];		/* of lost_replies.c */
};

/* lost_replies.c */
void keeper_lost_replies_open(struct keeper *k);
void keeper_lost_replies_read(struct keeper *k); /* a loss sets uses_rules and due.update */
void keeper_lost_replies_close(struct keeper *k);

/* detours.c */
void keeper_detours_apply(struct keeper *k);
int keeper_detours_remove(struct keeper *k); /* only the rules */

/* host.c */
void keeper_lookups_apply(struct keeper *k);
int keeper_lookups_remove(struct keeper *k);
void keeper_uplinks_apply(struct keeper *k);
void keeper_site_apply(struct keeper *k);
void keeper_host_apply(struct keeper *k);

/* neighbours.c: a fabric's neighbours; without one nothing. Reads the neighbour table each time: for ticks and
 * settled events. */
int keeper_l2_open(struct keeper *k);
void keeper_l2_close(struct keeper *k);
void keeper_l2_update(struct keeper *k);

#endif
