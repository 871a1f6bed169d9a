/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/peers.h - which WireGuard key, mesh addresses and endpoint each peer gets, whatever the node records claim. Pure.
 *
 * Guarantees  No key or mesh address is granted twice. No granted address is one of this machine's, a gateway, or a granted endpoint.
 *             No address in a local subnet is granted, except a first address that its node holds already.
 * Holders     A node keeps what it holds for as long as it claims it, also while it is down. There are three exceptions:
 *             - A successor takes over from a node that is down. It is live, and either has the same name, or is new and has the
 *               same first address.
 *             - A node takes over from the guest that it was.
 *             - A second address yields to an endpoint that its claimant has on an interface.
 * Refusals    A node whose new key or first address is refused keeps the one that it holds, so that its correction can be heard.
 * Order       The result does not depend on the order of the claims.
 * Cost        O(n log n) for n claims
 */
#ifndef EDGE_ROUTE_PEERS_H
#define EDGE_ROUTE_PEERS_H

#include "edge/base/underlay.h"
#include "edge/model/model.h"
#include "gossip/base/record.h"

#define PEER_KEY_BYTES 32

struct peer_setting { /* a field that is zero is absent; comparable as bytes */
	uint8_t key[PEER_KEY_BYTES];
	struct ip_addr addr[2];
	struct ip_addr endpoint;
	uint16_t port;
};

enum peer_part { PEER_KEY, PEER_ADDR, PEER_ADDR2, PEER_ENDPOINT, PEER_PARTS };

enum peer_reason {
	PEER_NOT_REFUSED,
	PEER_HELD,	  /* it is the key or a mesh address of `holder` */
	PEER_IS_ENDPOINT, /* it is the endpoint of `holder` */
	PEER_IN_UNDERLAY, /* `uses` says how */
	PEER_NOT_UNICAST,
	PEER_REMOVED, /* it is the key of a removed node */
};
struct peer_refusal {
	enum peer_reason reason;
	const struct peer_claim *holder;
	unsigned int uses; /* enum underlay_use */
};

enum peer_kind {
	PEER_SELF,
	PEER_NODE,
	PEER_GUEST, /* has no node record: a token, a machine that is joining, or a `peer` line */
};

struct peer_claim {
	struct node_id id; /* unique within a kind */
	enum peer_kind kind;
	char name[MODEL_NAME_MAX];
	bool is_down;		/* dead, or has left */
	bool is_new;		/* no earlier decision has seen it */
	bool is_endpoint_local; /* its machine has the endpoint's address on an interface */
	struct peer_setting wanted;
	struct peer_setting held; /* `granted` of the previous decision */
	/* Results */
	struct peer_setting granted;
	struct peer_refusal refusal[PEER_PARTS];
};

struct peer_rules {
	const struct underlay *underlay;
	const uint8_t (*removed_key)[PEER_KEY_BYTES];
	size_t removed_count;
};

/* Sorts the claims by kind, liveness and id, and fills in their results. -ENOMEM: the results are not valid. */
int route_peers_decide(struct peer_claim *claim, size_t count, const struct peer_rules *rules);

bool peer_has_key(const struct peer_setting *s);
bool peer_has_addr(const struct peer_setting *s, const struct ip_addr *addr);
/* Only a setting with a key and a first address makes a WireGuard peer. */
bool peer_is_complete(const struct peer_setting *s);

#endif
