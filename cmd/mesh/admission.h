/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/mesh/admission.h - the open tokens of a node, the machines that are joining through it, and the decision on a join request.
 * No I/O and no clock: cmd/mesh/invites.c supplies both.
 *
 * Time      Unix seconds
 * File      one line for each token and each joining machine; it contains no secret. Readers ignore additional fields.
 */
#ifndef CMD_MESH_ADMISSION_H
#define CMD_MESH_ADMISSION_H

#include <stdio.h>

#include "cmd/mesh/token.h"
#include "edge/agent/agent.h"

#define INVITES_MAX 16
#define ADMISSION_FLEET_MAX (2 * INVITES_MAX) /* both sides of a partition may create the maximum */
#define ADMISSION_JOINING_MAX (AGENT_GUESTS_MAX - INVITES_MAX - ADMISSION_FLEET_MAX)
#define ADMISSION_JOINING_S 900 /* the time that an admitted machine has to start its daemons */
#define ADMISSION_SPENT_S                                                                          \
	15 /* a used-up token keeps its tunnel, because the response may be lost */

struct admission_token {
	uint8_t wg_pub[MESH_KEY_BYTES];
	struct ip_addr addr;
	uint32_t left; /* uses */
	uint64_t expires_s;
	struct ip_addr endpoint; /* of the new machine, if this node opens the tunnel */
	uint16_t endpoint_port;
	bool is_fleet; /* `left` is not counted down, and the file does not list it */
};
/* A machine that was admitted and whose node record has not arrived yet. */
struct admission_joining {
	struct agent_guest peer;
	uint64_t until_s;
	char name[MODEL_NAME_MAX]; /* "" = unknown */
	uint8_t request_sum[16];   /* of the token and the request; identifies a retransmission */
	uint32_t region_sum;	   /* from the request; the file does not keep it */
};
struct admission {
	struct admission_token token[INVITES_MAX];
	size_t token_count;
	struct admission_joining joining[ADMISSION_JOINING_MAX];
	size_t joining_count;
};

/* A node of the mesh. Unknown fields are zero. */
struct admission_node {
	struct node_id id;
	char name[MODEL_NAME_MAX];
	enum gossip_state state;
	bool is_removed, is_ephemeral;
	uint8_t wg_pub[MESH_KEY_BYTES];
	struct ip_addr addr, endpoint; /* in the mesh, and WireGuard's */
	uint16_t endpoint_port;
	uint32_t far_region_sum; /* hash32() of its region, if only a summary lists the node */
};
struct admission_mesh {
	const char *cluster;
	struct ip_addr addr; /* of this node */
	uint64_t now_s;
	/* Returns false past the last node. A node may appear more than once. */
	bool (*node_at)(size_t i, struct admission_node *ret_node, void *arg);
	void *arg;
	bool has_summaries;
	uint32_t region_sum; /* hash32() of this node's region */
};

/* Drops expired tokens, and joining machines that have timed out or become nodes. Returns true if it dropped any. */
bool admission_expire(struct admission *a, const struct admission_mesh *m);
/* The unexpired token with this address, or NULL. WireGuard lets no other peer send from that address. */
struct admission_token *admission_token_at(struct admission *a, const struct ip_addr *from,
					   uint64_t now_s);
/* Fills the response except for the cluster key. Returns true if the machine is now joining; a refusal and a
 * retransmission change nothing. */
bool admission_decide(struct admission *a, const struct admission_mesh *m,
		      struct admission_token *t, const struct mesh_question *q,
		      struct mesh_answer *ret_answer);

void admission_write(const struct admission *a, FILE *f);
/* Adds the file's entries to an empty `a`. Returns false at the first bad line; earlier entries stay. */
bool admission_read(struct admission *a, FILE *f);

#endif
