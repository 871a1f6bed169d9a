/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/host.h - follows the interfaces, routes and gateways of the machine, and keeps the programs attached. */
#ifndef EDGE_FORWARDER_HOST_HOST_H
#define EDGE_FORWARDER_HOST_HOST_H

#include <limits.h>

#include "edge/forwarder/wanted/wanted.h"
#include "edge/ipc/server.h"

#define KEEPER_TOLD_MAX 64 /* unfit interfaces that are logged only once */
/* Seconds until none of its programs runs, and until none of its entries counts: it noted connections that live elsewhere there, too
 * (DP_IDLE_TCP_S). */
#define KEEPER_OLDER_RUNS_S 10
#define KEEPER_OLDER_LIFE_S 432000

/* The state that all folders share. Each folder's own struct is visible only to that folder and to those above it. */
struct keeper {
	uv_loop_t *uv;
	struct keeper_config cfg;
	struct dp_loader *dp;
	struct nl *nl;
	struct keeper_sock *sock;
	struct keeper_facts facts;
	struct keeper_wanted want;
	struct {
		bool scan;	    /* list the links again */
		bool cards;	    /* choose the XDP modes again */
		bool update;	    /* do not wait for the tick */
		bool addrs, routes; /* these have changed in the kernel */
		bool own_routes;    /* the kernel may have dropped the copies of a default route */
	} due;
	struct keeper_host *host;
	struct keeper_mesh *mesh;
	struct keeper_vips *vip;
	struct keeper_segment *segment; /* NULL = none */
	uv_timer_t segment_timer;
	struct keeper_paths *paths;
	struct keeper_loop *loop;
};

struct keeper_host {
	int told[KEEPER_TOLD_MAX]; /* matched, and no Ethernet */
	size_t told_next;
	int cgroups_err;
	int addrs_err;	      /* of the last reading of the addresses */
	uint32_t older_ticks; /* since our programs replaced those without dp_young */
	bool has_syn_limit;   /* a service has syn_pps */
	bool is_fresh;	      /* no maps of an earlier run */
};

/* interfaces.c */
int keeper_if_scan(struct keeper *k); /* dump all links: attach what is new, forget what is gone */
void keeper_if_event(const struct nl_link *l, struct keeper *k);
void keeper_if_follow_xdp(struct keeper *k); /* follows due.cards */
void keeper_if_verify(struct keeper *k);
/* Our programs in place of another ABI's, everywhere; false: not on all yet. */
bool keeper_if_switch(struct keeper *k);
/* First failure among interfaces that are configured by their exact names. */
int keeper_if_first_failure(struct keeper *k, struct err *e);

/* cards.c */
/* Sets i->card and i->choice, and turns off the offloads that the choice names. */
int keeper_card_prepare(struct keeper *k, struct keeper_if *i, struct err *e);
const char *keeper_xdp_why(const struct keeper_if *i); /* for an interface with an XDP role */
void keeper_cards_report(const struct keeper *k);
int keeper_cards_restore(struct keeper *k);

/* read.c */
void keeper_host_adopt(struct keeper *k);
void keeper_host_read(struct keeper *k);

/* defaults.c */
void keeper_defaults_read(struct keeper *k);

/* extra_interfaces.c */
void keeper_extra_update(struct keeper *k); /* follows due.addrs and due.routes */

/* sysctl.c: /proc/sys/net/DIR/IFNAME/KEY. All return a negative errno on failure. */
int keeper_sysctl_get(const char *dir, const char *ifname, const char *key);
int keeper_sysctl_set(const char *dir, const char *ifname, const char *key, int value);
/* Changes only a setting that is 0. */
int keeper_sysctl_raise(const struct keeper *k, const char *dir, const char *ifname,
			const char *key, int value);
/* Undoes that, unless the operator has since set another value, or this value for all interfaces. */
int keeper_sysctl_restore(const struct keeper *k, const char *dir, const char *ifname,
			  const char *key, int value);
/* The path of the empty file that records a changed setting. */
const char *keeper_marker(const struct keeper *k, const char *dir, const char *ifname,
			  const char *key, char path[PATH_MAX]);

/* gateways.c */
void keeper_gw_retarget(struct keeper *k);
void keeper_gw_tick(struct keeper *k);
void keeper_gw_failed(struct keeper *k, const struct nl_neigh *n);
int keeper_gw_remove_placeholders(struct keeper *k);
int keeper_gw_restore_resolicit(struct keeper *k);

/* front_watch.c */
void keeper_front_look(struct keeper *k, struct keeper_if *i);
void keeper_front_tick(struct keeper *k); /* interfaces where somebody stands before us */

#endif
