/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/internal.h - state that the keeper's files share; nobody else includes it. */
#ifndef EDGE_FORWARDER_INTERNAL_H
#define EDGE_FORWARDER_INTERNAL_H

#include "edge/forwarder/loader/kernel.h"
#include "edge/forwarder/forwarder.h"
#include "edge/os/netlink.h"
#include "edge/ipc/server.h"
#include "edge/forwarder/wireguard/wireguard.h"

#define KEEPER_TROUBLE_MAX 224
#define KEEPER_IFS_MAX 4096 /* interfaces with a role; more are named in the log and left alone */
#define KEEPER_TOLD_MAX                                                                            \
	64 /* interfaces that were told of once; beyond that the first are told of again */
#define KEEPER_DEFAULTS_MAX 64	   /* default routes looked at */
#define KEEPER_GATEWAYS_MAX 16	   /* watched; a host with more is a router of another kind */
#define KEEPER_VIPS_MAX 16384	   /* announce routes */
#define KEEPER_OWN_TABLE 237	   /* routing table: VIPs for what this machine sends */
#define KEEPER_OWN_PRIORITY 32237u /* of its rules: behind an operator's, before the main table */
#define KEEPER_OWN_UNKNOWN UINT32_MAX /* own_round: an earlier run may have left one */

struct keeper_l2;

enum keeper_if_fault {
	KEEPER_IF_WELL,
	KEEPER_IF_UNATTACHED,
	KEEPER_IF_INGRESS_TAKEN, /* by another TC program: now if is_blocked, else recently */
	KEEPER_IF_EGRESS_TAKEN,
};

struct keeper_if {
	int ifindex;
	char name[IFNAMSIZ];
	uint8_t mac[6];
	bool has_mac;
	bool is_arp;
	bool is_up;
	bool has_carrier;
	bool needs_carrier; /* it has had one, or edge.conf has its exact name */
	bool is_extra; /* it has the uplink role only to intercept replies: extra_interfaces.c */
	bool is_guest_bridge; /* it has the bridge role although edge.conf does not list it */
	bool is_seen;	      /* by the dump that is going on */
	uint32_t mtu;
	uint32_t roles;	   /* wanted */
	uint32_t attached; /* in force */
	enum dp_xdp xdp;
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

struct keeper_vip {
	struct ip_addr addr;
	bool is_stale;	 /* edged said so */
	bool is_named;	 /* since SYNC_BEGIN */
	bool is_found;	 /* by keeper_vip_look() */
	uint32_t metric; /* of its route, 0 = it has none */
	uint32_t
		own_round; /* of its route in KEEPER_OWN_TABLE: keeper.own_round of then, 0 = it has none */
};

struct keeper {
	uv_loop_t *uv;
	struct keeper_config cfg;
	struct dp_loader *dp;
	struct nl *nl;
	struct keeper_sock *sock;
	struct keeper_wg *wg;

	struct keeper_if *ifs;
	size_t if_count, if_room;
	int told[KEEPER_TOLD_MAX]; /* matched, and no Ethernet */
	size_t told_next;
	uint32_t filled_ticks; /* beside another ABI: our maps are ready since so many */
	bool is_switch_stuck;  /* said so */
	uint32_t
		older_ticks; /* since our programs run, where there are maps of an edgefwd without dp_young */
	struct nl_route defaults[KEEPER_DEFAULTS_MAX];
	size_t default_count;
	struct ip_addr far_address[2];	   /* IPv4 and IPv6: only a default route leads there */
	struct keeper_ifindexes addressed; /* interfaces with a global address */
	char bypass[KEEPER_TROUBLE_MAX];   /* which replies no program sees, "" = none */
	struct keeper_gw gw[KEEPER_GATEWAYS_MAX];
	size_t gw_count;
	struct keeper_vip *vips;
	size_t vip_count;
	/* Why no VIP has a route now, empty = each has. */
	char vip_gate[KEEPER_TROUBLE_MAX];
	bool is_edged_silent;
	/* own.c: the defaults that VIPs' own routes are copied from, IPv4 and IPv6, and which copy is in force. */
	struct nl_route own_default[2];
	uint32_t own_round[2]; /* 0 = there is none */
	uint32_t own_rounds;
	int own_err, own_rules_err; /* logged already */
	size_t own_over;
	bool has_own_rules;
	bool is_own_dirty;	/* addresses of this machine have changed */
	int uplinks_err;	/* logged already */
	size_t working_uplinks; /* logged already */
	struct keeper_l2 *l2;
	struct keeper_segment *segment; /* NULL = none */
	const char *site_fault;		/* why the site interface is not used, or NULL */
	/* mesh_routes.c: where WireGuard peers' routes lead. */
	struct ip_addr *mesh_to;
	size_t mesh_to_count, mesh_to_room;
	int mesh_ifindex; /* of the device that has the peers, 0 = not seen yet */
	uint32_t gone_ticks;
	int ports_err; /* of reserved_ports_update(); logged already */
	bool is_scan_due;
	bool is_syncing;
	struct keeper_merging {
		int ifindex;
		bool is_on;  /* as last asked for */
		bool is_set; /* the device does merge */
		bool has_failed;
	} merging;
	bool is_fresh; /* no maps of an earlier run */

	struct dp_host host;	      /* as it stands in the map */
	int mesh_default_err[2];      /* logged already */
	struct ip_addr mesh_found[2]; /* addresses of the mesh device, IPv4 and IPv6; zero = none */
	bool is_host_dirty, is_routes_dirty;
	bool is_rules_dirty, is_vip_route_gone; /* a rule or a route of ours was deleted */
	uint64_t repaired_ms; /* when announce routes were last restored without waiting */

	uv_poll_t nl_poll;
	uv_timer_t
		tick; /* every second: heartbeat, gateways, sysctls; every fifth: are the programs still there */
	uv_timer_t settle; /* soon after an event: host facts, once for a burst */
	uv_timer_t segment_timer;
	uint64_t tick_count;
	int handles; /* open */
	void (*close_cb)(void *arg);
	void *close_arg;
};

/* Seconds until none of its programs runs, and until none of its entries counts: it noted connections that live elsewhere there, too
 * (DP_IDLE_TCP_S). */
#define KEEPER_OLDER_RUNS_S 10
#define KEEPER_OLDER_LIFE_S 432000

/* interfaces.c */
uint32_t keeper_roles_of(const struct keeper_config *cfg, const char *name);
/* DP_KIND() of all roles that keeper_roles_of() may name, now or when an interface comes. */
uint32_t keeper_kinds(const struct keeper_config *cfg);
struct keeper_if *keeper_if_find(struct keeper *k, int ifindex);
struct keeper_if *keeper_if_mesh(struct keeper *k);
int keeper_if_scan(struct keeper *k); /* dump all links: attach what is new, forget what is gone */
void keeper_if_event(const struct nl_link *l, struct keeper *k);
void keeper_if_follow_xdp(struct keeper *k); /* generic XDP comes and goes with syn_pps */
void keeper_if_verify(struct keeper *k);
/* Our programs in place of another ABI's, everywhere; false: not on all yet. */
bool keeper_if_switch(struct keeper *k);
/* First failure among interfaces that are configured by their exact names. */
int keeper_if_first_failure(struct keeper *k, struct err *e);

/* host.c */
void keeper_host_adopt(struct keeper *k);
void keeper_host_update(struct keeper *k); /* routes, uplink, dp_host */

/* defaults.c */
void keeper_defaults_read(struct keeper *k);
/* The best one that is not ours, else ours; NULL = none. */
const struct nl_route *keeper_default(struct keeper *k, uint8_t family);

/* leftover_routes.c */
/* Gives NL_PROTO_INTERNAL to each route that has NL_PROTO_ANNOUNCE and announces nothing. Failures are logged. */
void keeper_routes_migrate(struct nl *nl);
int keeper_routes_remove(struct nl *nl); /* routes of both protocols, and rules */

/* own.c: this machine as a client of VIPs */
void keeper_own_follow(struct keeper *k, struct keeper_vip *v); /* after its metric has changed */
void keeper_own_routes(struct keeper *k,
		       bool is_due); /* is_due: the default routes were read anew */
void keeper_own_rules(struct keeper *k);
void keeper_own_addrs(struct keeper *k);
int keeper_own_remove(struct nl *nl); /* all rules */
/* A machine's first rule has the kernel take its own addresses out of the main table, and for a moment it finds none of them: at the
 * start, rather than with the first VIP. */
void keeper_own_split(struct nl *nl);

/* udp_gro.c */
void keeper_udp_gro_tick(struct keeper *k);
void keeper_udp_gro_close(struct keeper *k);

/* mesh_routes.c: after a WireGuard peer was set or removed. */
void keeper_mesh_route(struct keeper *k, const struct fwd_msg *msg);
void keeper_mesh_gone(struct keeper *k, const struct nl_route *r); /* one of ours, by whomever */
void keeper_mesh_up(struct keeper *k, int ifindex); /* the device has come, or is up again */

/* site.c */
const struct keeper_if *keeper_if_site(const struct keeper *k);
void keeper_site_update(struct keeper *k, struct dp_host *h); /* dp_site and DP_HOST_SITE */

/* neighbours.c: a fabric's neighbours; without one nothing. Reads the neighbour table each time: for ticks and
 * settled events. */
int keeper_l2_open(struct keeper *k);
void keeper_l2_close(struct keeper *k);
void keeper_l2_update(struct keeper *k);

/* uplinks.c */
/* Is it configured as an uplink, and up? NULL is not. */
bool keeper_is_uplink(const struct keeper_if *i);
/* For deliveries to host sockets, and for replies that have no route of their own. NULL = none. */
const struct keeper_if *keeper_uplink_main(struct keeper *k);
/* Writes dp_uplink, adds to h->flags and lowers h->uplink_mtu. */
void keeper_uplinks_update(struct keeper *k, struct dp_host *h);

/* extra_interfaces.c */
bool keeper_extra_wants(const struct keeper *k, const struct nl_link *l); /* l has no role */
void keeper_extra_update(struct keeper *k); /* follows is_own_dirty and is_routes_dirty */
void keeper_extra_check(struct keeper *k);  /* sets k->bypass */

/* trouble.c: answers FWD_TROUBLE. */
void keeper_problem(const struct keeper *k, size_t index, struct fwd_msg *reply);

/* sysctl.c: /proc/sys/net/DIR/IFNAME/KEY. Both return a negative errno on failure. */
int keeper_sysctl_get(const char *dir, const char *ifname, const char *key);
int keeper_sysctl_set(const char *dir, const char *ifname, const char *key, int value);

/* gateways.c */
void keeper_gw_retarget(struct keeper *k);
void keeper_gw_tick(struct keeper *k);
bool keeper_gw_is_silent(const struct keeper *k, const struct nl_route *r);
void keeper_gw_failed(struct keeper *k, const struct nl_neigh *n);
void keeper_gw_remove_placeholders(struct nl *nl, const struct nl_link *l);

/* front_watch.c */
void keeper_front_look(struct keeper *k, struct keeper_if *i);
void keeper_front_tick(struct keeper *k); /* interfaces where somebody stands before us */

/* vip_routes.c */
int keeper_vip_adopt(struct keeper *k);
bool keeper_vip_is_allowed(const struct keeper *k, const struct ip_addr *addr); /* by vip_prefix */
int keeper_vip_request(struct keeper *k, const struct fwd_msg *msg, struct err *e);
void keeper_vip_peer_gone(struct keeper *k);
/* Can this host forward, and does edged live? Sets and removes routes by the answer. */
void keeper_vip_judge(struct keeper *k);
/* A route of ours has gone. True: a VIP's; if it wasn't us, the next keeper_vip_judge() sets it again. */
bool keeper_vip_gone(struct keeper *k, const struct nl_route *r);
void keeper_vip_look(struct keeper *k); /* which are still there? */
/* What an earlier run announced, and this one can't serve, goes. */
void keeper_vip_give_up(struct keeper *k);

#endif
