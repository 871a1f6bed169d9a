/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wanted/wanted.h - computes the state that the machine should have. Pure. edge/forwarder/changes.c applies it. */
#ifndef EDGE_FORWARDER_WANTED_WANTED_H
#define EDGE_FORWARDER_WANTED_WANTED_H

#include "edge/forwarder/wanted/facts.h"

#define KEEPER_OWN_TABLE 237	   /* routing table: VIPs for what this machine sends */
#define KEEPER_OWN_PRIORITY 32237u /* of its rules: behind an operator's, before the main table */
#define KEEPER_RULES_MAX 256	   /* each costs every packet that the kernel routes a comparison */

/* Arrays of two have IPv4 first. */
struct keeper_wanted {
	struct dp_host host;
	struct dp_site site;
	const char *site_fault; /* why the site interface is not used, or NULL */
	/* One entry too many makes the map report that it is full. */
	struct dp_uplink_entry entry[DP_UPLINKS_MAX + 1];
	size_t entry_count, uplinks, working_uplinks;
	bool lo_forwarding[2]; /* the programs' route lookups need it */
	bool mesh_default[2];  /* a default route through the mesh device */
	bool udp_gro;	       /* on the mesh device */
	const char *vip_gate;  /* why no VIP is announced, or NULL; it may point into the facts */
	bool is_gate_fault;
	struct nl_rule rule[KEEPER_RULES_MAX]; /* in force while a VIP is announced */
	size_t rule_count, rules_over;
};

void keeper_want(const struct keeper_facts *f, struct keeper_wanted *w);
/* The part of keeper_want() that concerns uplinks. */
void keeper_want_uplinks(const struct keeper_facts *f, struct keeper_wanted *w);

#endif
