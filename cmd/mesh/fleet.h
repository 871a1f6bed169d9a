/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/mesh/fleet.h - the fleet tokens of the mesh, which are shared records. cmd/mesh/invites.c answers their join requests.
 *
 * Time  Unix seconds
 */
#ifndef CMD_MESH_FLEET_H
#define CMD_MESH_FLEET_H

#include "cmd/mesh/admission.h"

#define FLEET_TOKEN_S_MAX (366 * 86400)

struct fleet {
	struct agent *agent;
	struct gossip_core *core;
	struct fleet_token {
		struct model_fleet_token record;
		uint64_t asked_s; /* the time of its last join request, or 0 */
	} token[ADMISSION_FLEET_MAX];
	size_t count;
};

/* Reads the tokens from the records again. */
void fleet_load(struct fleet *f);
/* Chooses the inviters of a new token. */
int fleet_choose_inviters(const struct fleet *f, struct mesh_token *t, struct err *e);
/* Publishes a finished token, and deletes those that have expired. */
int fleet_add(struct fleet *f, const struct mesh_token *t, uint64_t now_s, struct err *e);
/* -ENOENT: no fleet token has this id. */
int fleet_remove(struct fleet *f, const char *id, struct err *e);
/* How many of the token's inviters are alive. */
size_t fleet_live_inviters(const struct fleet *f, const struct model_fleet_token *t);

#endif
