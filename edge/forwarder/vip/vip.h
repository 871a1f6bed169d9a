/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/vip.h - the routes and reserved ports of VIPs. */
#ifndef EDGE_FORWARDER_VIP_VIP_H
#define EDGE_FORWARDER_VIP_VIP_H

#include "edge/forwarder/host/host.h"

#define KEEPER_VIPS_MAX 16384	      /* announce routes */
#define KEEPER_OWN_UNKNOWN UINT32_MAX /* own_round: an earlier run may have left one */

/* Of the routes for the halves of a prefix: any other route of the same length wins. */
#define KEEPER_METRIC_HALF (KEEPER_METRIC_MESH - 1)

struct keeper_vip {
	struct ip_addr addr;
	uint8_t host_bits;  /* 0, or it is a whole prefix */
	bool is_stale;	    /* edged said so */
	bool is_named;	    /* since SYNC_BEGIN */
	bool is_found;	    /* by keeper_vip_look() */
	uint32_t metric;    /* of its route, 0 = it has none */
	uint32_t own_round; /* of its routes in own.c, 0 = it has none */
	uint32_t own_hop;   /* of a prefix: a hash of their next hop */
};

struct keeper_vips {
	struct keeper_vip *entry;
	size_t count;
	char gate[KEEPER_TROUBLE_MAX]; /* why no VIP has a route now, "" = each has one */
	bool is_edged_silent, is_syncing;
	int ports_err; /* logged already */
	/* own.c: the defaults that VIPs' own routes are copied from, IPv4 and IPv6, and which copy is in force. */
	struct nl_route own_default[2];
	uint32_t own_round[2]; /* 0 = there is none */
	uint32_t own_rounds;
	int own_err;	   /* logged already */
	uint32_t guard_id; /* of the program on those routes, 0 = none is loaded */
	int guard_fd;
};

/* leftover_routes.c */
/* Gives NL_PROTO_INTERNAL to each route that has NL_PROTO_ANNOUNCE and announces nothing. Failures are logged. */
void keeper_routes_migrate(struct nl *nl);
int keeper_routes_remove(struct keeper *k); /* routes of both protocols */
/* Removes the table in which version 0.1 kept the routes of own.c, and its rules. */
int keeper_old_table_remove(struct keeper *k);

/* own.c: this machine as a client of VIPs */
void keeper_own_follow(struct keeper *k, struct keeper_vip *v); /* after its metric has changed */
void keeper_own_routes(struct keeper *k);
void keeper_own_addrs(struct keeper *k);
void keeper_own_close(struct keeper *k);

/* service_ports.c */
typedef void (*keeper_port_cb)(uint16_t port, void *arg);
/* -ENOENT: the address is no VIP. */
int keeper_vip_read(const struct dp_fds *fds, const struct ip_addr *addr, struct dp_vip *ret_vip);
/* Calls cb for each TCP port that has a service, and then for each such UDP port. */
int keeper_vip_each_port(const struct dp_fds *fds, const struct dp_vip *vip, keeper_port_cb cb,
			 void *arg);

/* reserved_ports.c */
void keeper_ports_apply(struct keeper *k);
int keeper_ports_remove(struct keeper *k);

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
