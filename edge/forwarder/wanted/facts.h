/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wanted/facts.h - what edgefwd knows about its machine, and questions about that. Pure. */
#ifndef EDGE_FORWARDER_WANTED_FACTS_H
#define EDGE_FORWARDER_WANTED_FACTS_H

#include "edge/forwarder/wanted/xdp.h"
#include "edge/os/snapshot.h"

#define KEEPER_TROUBLE_MAX 224
#define KEEPER_DEFAULTS_MAX 64	  /* default routes looked at */
#define KEEPER_GATEWAYS_MAX 16	  /* watched; a host with more is a router of another kind */
#define KEEPER_PORT_RANGES_MAX 16 /* each needs routing rules */

enum keeper_if_fault {
	KEEPER_IF_WELL,
	KEEPER_IF_UNATTACHED,
	KEEPER_IF_INGRESS_TAKEN, /* by another TC program: now if is_blocked, else recently */
	KEEPER_IF_EGRESS_TAKEN,
};

struct keeper_if {
	int ifindex;
	int master; /* its bridge or bond, 0 = none */
	char name[IFNAMSIZ];
	uint8_t mac[6];
	bool has_mac;
	bool is_arp;
	bool is_up;
	bool has_carrier;
	bool is_strict;	    /* an uplink with strict reverse path filtering, which only IPv4 has */
	bool needs_carrier; /* it has had one, or edge.conf has its exact name */
	bool is_extra;	    /* it has its role only to intercept replies: extra_interfaces.c */
	bool is_guest_bridge; /* it has the bridge role although edge.conf does not list it */
	bool is_seen;	      /* by the dump that is going on */
	uint32_t mtu;
	uint32_t roles;	   /* wanted */
	uint32_t attached; /* in force */
	struct card card;  /* only with a role that has XDP */
	struct keeper_xdp_choice choice;
	uint32_t stuck_offloads; /* a bit for each offload that stays on, as logged */
	enum dp_xdp xdp;
	int xdp_refusal;   /* the errno with which the driver refused native XDP */
	bool is_xdp_taken; /* another's XDP program was there when we came */
	int failed;	   /* last attach error that was logged, 0 = none */
	/* Of others before our TC programs: front_watch.c. */
	char front[DP_WHO_MAX]; /* who, as logged; "" = nobody */
	enum keeper_if_fault fault;
	char trouble[KEEPER_TROUBLE_MAX]; /* describes the fault */
	bool is_blocked;		  /* packets don't reach our programs */
	unsigned moves;			  /* ours were put first so often lately */
	uint64_t moved_ms;
};

struct keeper_gw {
	int ifindex;
	struct ip_addr addr;
	uint64_t unresolved_ms; /* uv_now when it began to be unresolved, 0 = it isn't */
	uint64_t probed_ms;
	uint8_t family; /* of its route */
	uint32_t metric;
	bool is_silent;
	bool is_placeholder;
	bool is_wanted;
};

/* In ascending order; an index may be repeated. */
struct keeper_ifindexes {
	int *at;
	size_t count, room;
};

/* A set of ports. If there are too many ranges, the nearest ones are joined. */
struct keeper_ports {
	uint16_t range[KEEPER_PORT_RANGES_MAX][2];
	size_t count;
};

struct keeper_routed_vip {
	struct ip_addr addr;
	bool is_shared;
};

/* The input of keeper_want_detours(). Arrays of two have IPv4 first. */
struct keeper_routing {
	/* All rules, and the routes of their tables. A route also is_down if its gateway does not respond. */
	struct snapshot seen;
	struct keeper_ports ports[2];	     /* of the backends that are sockets of this host */
	struct keeper_ports shared_ports[2]; /* of the services on shared addresses */
	struct keeper_routed_vip *vip;
	size_t vip_count, vip_room;
	uint32_t prog_id; /* of dp_detour */
	bool has_senders;
	bool has_node_ports[2];
	bool uses_rules[2]; /* a program has added a rule, or a reply was lost without detours */
};

struct keeper_facts {
	const struct keeper_config *cfg;
	struct keeper_if *ifs; /* those that have a role */
	size_t if_count, if_room;
	struct snapshot seen;		   /* the addresses; at removal, the links instead */
	struct keeper_ifindexes addressed; /* interfaces with a global address */
	struct nl_route defaults[KEEPER_DEFAULTS_MAX];
	size_t default_count;
	struct keeper_gw gw[KEEPER_GATEWAYS_MAX];
	size_t gw_count;
	bool has_dead_end;	/* a detour replaces an IPv4 route or rule that rejects packets */
	int lookups_err;	/* forwarding could not be enabled on lo */
	uint32_t loader_flags;	/* DP_HOST_* flags about the kernel and the flow tables */
	struct dp_host written; /* as it stands in the map */
};

bool keeper_matches(const struct keeper_patterns *p, const char *name);
bool keeper_is_named(const struct keeper_patterns *p, const char *name);
uint32_t keeper_roles_of(const struct keeper_config *cfg, const char *name);
struct dp_config keeper_loader_config(const struct keeper_config *cfg);
struct keeper_if *keeper_if_find(const struct keeper_facts *f, int ifindex);
struct keeper_if *keeper_if_mesh(const struct keeper_facts *f);
const struct keeper_if *keeper_if_site(const struct keeper_facts *f);
/* Is it configured as an uplink, and up? NULL is not. */
bool keeper_is_uplink(const struct keeper_if *i);
/* The best one; NULL = none. */
const struct nl_route *keeper_default(const struct keeper_facts *f, uint8_t family);
bool keeper_has_default(const struct keeper_facts *f, int ifindex);
bool keeper_has_ifindex(const struct keeper_ifindexes *set, int ifindex);
/* Does the interface have a default route or a global address? */
bool keeper_is_routed(const struct keeper_facts *f, int ifindex);
/* The first global address of this family on the interface, or zero. */
struct ip_addr keeper_address_of(const struct keeper_facts *f, int ifindex, uint8_t family);
/* Returns gw_count if the gateway is not watched. */
size_t keeper_gw_index(const struct keeper_facts *f, int ifindex, const struct ip_addr *addr);

#endif
