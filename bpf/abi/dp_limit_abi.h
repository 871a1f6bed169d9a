/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_limit_abi.h - connection limits, and the hand-over of a new flow. */
#ifndef DP_LIMIT_ABI_H
#define DP_LIMIT_ABI_H

#include <linux/types.h>

/* Part of dp_pulse. All but `open` count new flows. */
struct dp_limit_stat {
	__u32 open;    /* a copy of the backend's count in dp_places */
	__u32 full;    /* they were meant for this backend, which had no room */
	__u32 refused; /* no backend had room; any local backend of the service may count them */
	__u32 client_refused; /* their client was at its limit */
};

/* Part of dp_workers: who may take a new flow from a full backend. */
#define DP_SIBLING_SLOTS 256u
#define DP_SIBLING_NODES 126u
struct dp_siblings {
	__u16 slot_count, node_count;
	__u16 near_count; /* the first nodes, which are in this region */
	__u16 export_pct; /* of new flows may go to the other nodes; 0 = the service has no limits */
	__s32 credit_pct; /* the programs add export_pct for a new flow, and take 100 for an export */
	__u16 slot[DP_SIBLING_SLOTS];
	__u16 node_idx[DP_SIBLING_NODES];
};

/* The GRE flags of an offer and of its return. Older workers have no limits, and read an offer as SECOND | FINAL. */
#define DP_GRE_OFFER (DP_GRE_F_SECOND | DP_GRE_F_FINAL | DP_GRE_F_SEARCH)
#define DP_GRE_DECLINED (DP_GRE_F_FINAL | DP_GRE_F_SEARCH)
/* Their token holds the progress of the hand-over. It names the last slot, so an older worker chooses a backend itself. */
#define DP_OFFER_TOKEN(progress) DP_TOKEN(DP_LOCAL_MAX - 1, progress)
#define DP_OFFER_ASKED 0x7fu	  /* the number of nodes that were asked in this round */
#define DP_OFFER_EXPORTED 0x80u	  /* the flow has been counted against export_pct */
#define DP_OFFER_RESERVED 0x100u  /* a backend lacked room only because of handshakes */
#define DP_OFFER_INSISTENT 0x200u /* the second round, in which handshakes do not count */
/* The client is at its limit on a backend, so it gets no place that another client's handshake has reserved.
 * To an older worker, this is the second round. */
#define DP_OFFER_ONE_ROUND (DP_OFFER_RESERVED | DP_OFFER_INSISTENT)
#define DP_OFFER_ROUND(progress) ((progress)&DP_OFFER_ONE_ROUND)

/* dp_places (HASH) is pinned with the flow tables. A flow's place is stored under the flow's reverse key. A count has a key with
 * protocol 0, in which `local` begins with the token. A client's count also has the client's prefix, and 1 as its port. */
struct dp_place {
	__u32 token;
	union {
		__u32 has_client; /* a place: it is part of its client's count */
		__s32 count;	  /* negative while the sweep deletes the entry */
	};
};

#endif
