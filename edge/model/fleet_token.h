/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/fleet_token.h - the public part of a fleet token, which a shared record gives to all nodes. Pure.
 *
 * Layout  {"k": bin 32, "a": address, "x": expiry, "i": bin: the inviters, "n": the issuing node}
 * Errors  -EBADMSG | -EMSGSIZE
 */
#ifndef EDGE_MODEL_FLEET_TOKEN_H
#define EDGE_MODEL_FLEET_TOKEN_H

#include "edge/model/model.h"

#define MODEL_INVITERS_MAX 8 /* a token of 900 characters still fits every launch template */
#define MODEL_INVITER_BYTES 8
/* Tells edged the id of the fleet token that an ephemeral node keeps, because only root can read the token. */
#define MODEL_TOKEN_ID_FILE "/etc/edge/join.id"

struct model_fleet_token {
	uint8_t wg_pub[32];  /* of the token's tunnel */
	struct ip_addr addr; /* its address in the mesh */
	uint64_t expires_unix_s;
	/* The start of each inviter's WireGuard key. The token reaches no node that has changed its key. */
	uint8_t inviter[MODEL_INVITERS_MAX][MODEL_INVITER_BYTES];
	size_t inviter_count;
	char issuer[MODEL_NAME_MAX];
};

int model_fleet_token_encode(const struct model_fleet_token *t, uint8_t *buf,
			     size_t cap); /* the length */
int model_fleet_token_decode(const uint8_t *buf, size_t len, struct model_fleet_token *ret_token);
bool model_fleet_token_lists(const struct model_fleet_token *t, const uint8_t wg_pub[32]);

#endif
