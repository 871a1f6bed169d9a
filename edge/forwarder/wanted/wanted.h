/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wanted/wanted.h - computes the state that the machine should have. Pure. edge/forwarder/changes.c applies it. */
#ifndef EDGE_FORWARDER_WANTED_WANTED_H
#define EDGE_FORWARDER_WANTED_WANTED_H

#include "bpf/abi/dp_outbound_abi.h"
#include "edge/forwarder/wanted/facts.h"

#define KEEPER_INNER_MAX 1024

/* Arrays of two have IPv4 first. */
struct keeper_wanted {
	struct dp_exits exits;
	struct dp_host host;
	struct dp_site site;
	const char *site_fault; /* why the site interface is not used, or NULL */
	/* One entry too many makes the map report that it is full. */
	struct dp_uplink_entry entry[DP_UPLINKS_MAX + 1];
	size_t entry_count, uplinks, working_uplinks;
	bool lo_forwarding[2]; /* the programs' route lookups need it */
	bool mesh_default[2];  /* the only way to most clients is the mesh device */
	bool udp_gro;	       /* on the mesh device */
	const char *vip_gate;  /* why no VIP is announced, or NULL; it may point into the facts */
	bool is_gate_fault;
	int inner
		[KEEPER_INNER_MAX]; /* the interfaces whose packets may be routed to an announced VIP */
	size_t inner_count, inner_over;
};

void keeper_want(const struct keeper_facts *f, struct keeper_wanted *w);
/* The part of keeper_want() that concerns uplinks. */
void keeper_want_uplinks(const struct keeper_facts *f, struct keeper_wanted *w);

/* detours.c */
#define KEEPER_DETOUR_TABLE(table) (238000000u + (table))
/* Adds a range. Without room, the nearest range grows to include it. */
void keeper_ports_add(struct keeper_ports *p, uint16_t lo, uint16_t hi);
/* Is it another program's rule that may apply to replies, and whose selectors edgefwd can copy? */
bool keeper_rule_is_plain(const struct nl_rule *r);
/* The route with the same table, prefix and metric, or NULL. */
struct nl_route *keeper_route_find(const struct snapshot *s, const struct nl_route *r);
/* Appends the wanted rules and routes to `out`. Returns the new keeper_facts.has_dead_end. */
bool keeper_want_detours(const struct keeper_facts *f, const struct keeper_wanted *w,
			 const struct keeper_routing *in, struct snapshot *out);

#endif
