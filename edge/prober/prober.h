/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/prober/prober.h - the record of a peer's reachability. It decides when the peer is pinged and whether it is reached. Pure.
 *
 * Every 50 ms, the caller runs prober_begin() and then prober_step() for each peer. It passes each reply to prober_answer().
 * Times are monotonic milliseconds, and never 0. The caller owns all memory. docs/design/failure-handling.md has the rules.
 */
#ifndef EDGE_PROBER_PROBER_H
#define EDGE_PROBER_PROBER_H

#include "bpf/abi/dp_abi.h"
#include "edge/prober/bypass.h"
#include "edge/prober/path.h"
#include "edge/prober/path_mtu.h"
#include "gossip/gossip.h"

enum prober_site {
	PROBER_SITE_NONE, /* the site path has not worked yet */
	PROBER_SITE_USED,
	PROBER_SITE_SILENT,
	PROBER_SITE_LOSSY,
};

/* A record starts as PROBER_PEER_INIT. */
struct prober_peer {
	struct path tunnel, site;
	struct bypass bypass;
	struct path_mtu
		mtu; /* of the tunnel. The caller passes the replies to path_mtu_answer(). */
	uint64_t traffic_ms; /* when client traffic last went in either direction */
	uint64_t heard_ms;   /* when client traffic last came from the peer */
	uint64_t alone_ms;   /* when it was last silent together with all other peers */
	uint64_t dead_ms;    /* when it last counted as dead */
	uint64_t first_ms;   /* of the first step */
	uint64_t life_ms;    /* the last sign of life, 0 = none */
	uint64_t offer_sent_ms, offer_heard_ms; /* of translated packets (bpf/abi/dp_xlat_abi.h) */
	uint32_t offer_misses;			/* offers sent since one was heard */
	bool has_agreed;			/* in the last offer that was sent */
	bool has_tunnel_form;	/* it answers pings that are encapsulated like traffic */
	bool has_tunnel_answer; /* it has done so, which shows that its maps have this node */
	bool is_asked;		/* gossip waits for a sign of life */
	bool is_site_lossy;
	/* Tunnelled pings in a row. The caller clears it when this machine's firewall refuses one, or its programs see one return. */
	uint32_t lost_outside;

	/* The results of the last step. */
	bool is_tried; /* its pings have a verdict, and it has had time to reach the other nodes */
	bool is_cut;
	bool is_lossy;	      /* traffic takes the tunnel, which loses many packets */
	bool is_narrow;	      /* traffic takes the tunnel, whose MTU is below DP_MTU_MIN */
	bool may_lack_prefix; /* pings pass and offers do not: check the peer's allowed IPs now */
	enum prober_site site_state;
	uint16_t site_lease_s; /* for struct dp_node */
	struct gossip_path report;
};
#define PROBER_PEER_INIT                                                                           \
	{                                                                                          \
		.site.is_silent = true                                                             \
	}

/* What the caller knows about the mesh. */
struct prober_mesh {
	uint32_t peer_count;
	uint32_t device_mtu; /* 0 = not known */
	bool has_choice;     /* traffic could go to another backend's node or another edge */
	bool has_site;
	bool is_gossip_answered;
};

/* What the caller knows about one peer. */
struct prober_facts {
	bool has_sent, has_heard; /* client traffic since the last step */
	bool has_large;		  /* some of it may exceed DP_MTU_MIN */
	bool has_copies;	  /* datagrams wait for the verdict of its pings (resend.h) */
	bool is_mapped;		  /* the maps have it */
	bool is_up, is_dead;	  /* by its membership */
	bool may_bypass;	  /* its edged is alive */
	bool is_watched;	  /* it is pinged even without traffic */
	bool is_partner;	  /* VIPs move if it fails, even without traffic */
	bool may_translate;	  /* this node accepts its translated packets */
	bool has_offered;	  /* since the last step */
};

/* The caller sets the callbacks, and zeroes the rest. */
struct prober {
	void (*send_cb)(struct prober_peer *p, enum dp_ping_form form, struct path_stamp stamp,
			void *arg);
	void (*size_cb)(struct prober_peer *p, struct path_mtu_ping ping, void *arg);
	void (*life_cb)(struct prober_peer *p, void *arg); /* the answer to prober_ask() */
	void *arg;

	struct prober_mesh mesh;
	uint64_t answered_ms; /* the last reply of any peer */
	uint64_t unsure_ms;   /* when this node last had a reason to doubt its own line */
	uint32_t quick_ms;    /* the interval of quick pings */
	uint32_t quick_count, idle_pings, size_pings; /* in this tick */
};

/* The size to which the caller pads a ping of send_cb in its tunnel; 0 = no padding. */
uint32_t prober_ping_bytes(const struct prober *pr, const struct prober_peer *p,
			   enum dp_ping_form form);
void prober_begin(struct prober *pr, const struct prober_mesh *mesh);
void prober_step(struct prober *pr, struct prober_peer *p, const struct prober_facts *facts,
		 uint64_t now_ms);
/* form: as it came from the network. */
void prober_answer(struct prober *pr, struct prober_peer *p, uint32_t form, struct path_stamp stamp,
		   uint64_t now_ms);
/* A ping of the form DP_PING_BYPASS has returned through this relay. */
void prober_bypass_answer(struct prober *pr, struct prober_peer *p, uint32_t relay_idx,
			  struct path_stamp stamp, uint64_t now_ms);
/* Pings the peer now. Its next sign of life calls life_cb once. */
void prober_ask(struct prober *pr, struct prober_peer *p, uint64_t now_ms);

#endif
