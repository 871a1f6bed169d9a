/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/mesh/invites.h - edged's side of `edgectl mesh join`: creates tokens, answers join requests, and keeps a WireGuard peer for
 * each token and each joining machine. cmd/mesh/admission.h makes the decisions.
 *
 * Stored    STATE_DIR/invites, so tokens stay valid across restarts
 * Threads   the loop's thread
 */
#ifndef CMD_MESH_INVITES_H
#define CMD_MESH_INVITES_H

#include <uv.h>

#include "cmd/mesh/fleet.h"
#include "gossip/crypto/keyring.h"
#include "gossip/transport/loop.h"

#define INVITE_USES_MAX 1000

struct invites_config {
	const char *state_dir, *cluster;
	struct ip_addr addr; /* this node's, in the mesh */
	uint16_t port;
	uint8_t wg_pub[MESH_KEY_BYTES];
	bool is_managed; /* else nobody can be invited */
	bool has_summaries;
	struct agent *agent;
	struct gossip_core *core;
	struct keyring *keyring;
	struct gossip_loop *loop;
};
struct invites;
int invites_open(uv_loop_t *uv, const struct invites_config *cfg, struct invites **ret_invites,
		 struct err *e);
/* The answer to a guest goes back the same way. */
int invites_recv(struct invites *v, const struct gossip_addr *from, const uint8_t *msg, size_t len);
void invites_event(struct invites *v, const struct gossip_event *ev); /* v may be NULL */
/* Has a token admitted the machine with this mesh address, whose records have not arrived yet? */
bool invites_is_joining(const struct invites *v, const struct gossip_addr *from);
void invites_close(struct invites *v); /* harmless if there is none; its timer ends with the loop */
void invites_free(struct invites *v);  /* when that has ended */

struct invite_request {
	uint32_t uses; /* 0 makes a fleet token */
	uint64_t seconds;
	struct endpoint callee; /* if it has a port, this node opens the tunnel to that endpoint */
};
struct invite_look {
	char id[INVITE_ID_TEXT];
	uint32_t left; /* uses */
	uint64_t left_s;
	const char *issuer;
	size_t inviters, live_inviters; /* of a fleet token; otherwise 0 */
};
int invites_add(struct invites *v, const struct invite_request *q, char ret_token[MESH_TOKEN_TEXT],
		struct invite_look *ret_look, struct err *e);
/* *ret_look describes the token that was revoked. */
int invites_rm(struct invites *v, const char *id, struct invite_look *ret_look, struct err *e);
/* This node's WireGuard has another key: tokens that name the old one are void; how many there were. */
size_t invites_new_key(struct invites *v, const uint8_t wg_pub[MESH_KEY_BYTES]);
/* This node's tokens, and then the fleet tokens. One that has expired has left_s 0. */
bool invites_at(const struct invites *v, size_t i, struct invite_look *ret_look);

#endif
