/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/mesh/fleet.h"

#include <errno.h>
#include <string.h>

void fleet_load(struct fleet *f)
{
	size_t cursor = 0;
	struct record r;

	f->count = 0;
	while (f->count < ADMISSION_FLEET_MAX && gossip_core_next_record(f->core, &cursor, &r)) {
		struct fleet_token *t = &f->token[f->count];

		t->asked_s = 0;
		f->count += r.kind == MODEL_KIND_FLEET_TOKEN &&
			    !model_fleet_token_decode(r.value, r.value_len, &t->record) &&
			    mesh_addr_is_reserved(&t->record.addr);
	}
}

/* ---- inviters */

/* A summary does not say whether a node supports fleet tokens, so only members can invite. */
static bool can_invite(const struct route_node *n)
{
	return n->state == GOSSIP_ALIVE && !n->is_removed && !n->node.ephemeral_s &&
	       (n->node.capabilities & MODEL_KNOWS_FLEET) && n->node.wg_port &&
	       ip_is_unicast(&n->node.wg_addr) && mesh_addr_can_invite(&n->node.mesh_addr);
}

/* Lower is better. The regions take turns. Within a turn, public endpoints and edges come first. */
static size_t rank_of(const struct route_node *n, const struct route_node *const *chosen,
		      size_t count)
{
	size_t rank = 2 * (size_t)ip_is_private(&n->node.wg_addr) + !n->node.is_edge;

	for (size_t i = 0; i < count; i++) {
		if (chosen[i] == n)
			return SIZE_MAX;
		rank += strcmp(chosen[i]->node.region, n->node.region) ? 0 : 4;
	}
	return can_invite(n) ? rank : SIZE_MAX;
}

static struct mesh_inviter inviter_of(const struct fleet *f, const struct route_node *n)
{
	struct mesh_inviter i = {.endpoint = n->node.wg_addr,
				 .endpoint_port = n->node.wg_port,
				 .addr = n->node.mesh_addr};
	struct gossip_member m = {0};

	(void)gossip_core_member_get(f->core, &n->id, &m); /* it is a member */
	i.port = m.addr.port;
	memcpy(i.wg_pub, n->node.wg_pub, sizeof(i.wg_pub));
	memcpy(i.endpoint_name, n->node.wg_name, sizeof(i.endpoint_name));
	return i;
}

int fleet_choose_inviters(const struct fleet *f, struct mesh_token *t, struct err *e)
{
	const struct route_node *chosen[MODEL_INVITERS_MAX];
	struct agent_view look;
	size_t count = 0;

	agent_look(f->agent, &look);
	for (; count < MODEL_INVITERS_MAX; count++) {
		size_t best = SIZE_MAX;

		for (size_t i = 0; i < look.view->node_count; i++) {
			size_t rank = rank_of(&look.view->node[i], chosen, count);

			if (rank < best) {
				best = rank;
				chosen[count] = &look.view->node[i];
			}
		}
		if (best == SIZE_MAX)
			break;
		*(count ? &t->other[count - 1] : &t->inviter) = inviter_of(f, chosen[count]);
	}
	if (!count)
		return err_set(
			e, -EOPNOTSUPP,
			"no node can admit machines with a fleet token: that needs a running "
			"node of version 0.2 that has an endpoint and is not ephemeral");
	t->is_fleet = true;
	t->other_count = count - 1;
	return 0;
}

size_t fleet_live_inviters(const struct fleet *f, const struct model_fleet_token *t)
{
	struct agent_view look;
	size_t count = 0;

	agent_look(f->agent, &look);
	for (size_t i = 0; i < look.view->node_count; i++) {
		const struct route_node *n = &look.view->node[i];

		count += n->state == GOSSIP_ALIVE && model_fleet_token_lists(t, n->node.wg_pub);
	}
	return count;
}

/* ---- changes */

int fleet_remove(struct fleet *f, const char *id, struct err *e)
{
	struct record r;

	if (strlen(id) != INVITE_ID_TEXT - 1 ||
	    !gossip_core_get_record(f->core, NULL, MODEL_KIND_FLEET_TOKEN, id, &r))
		return -ENOENT;
	return agent_shared_write(f->agent, MODEL_KIND_FLEET_TOKEN, id, (struct model_bytes){0}, e);
}

int fleet_add(struct fleet *f, const struct mesh_token *t, uint64_t now_s, struct err *e)
{
	struct model_fleet_token record = {.addr = t->guest,
					   .expires_unix_s = t->expires_s,
					   .inviter_count = t->other_count + 1};
	uint8_t value[RECORD_VALUE_MAX];
	char id[INVITE_ID_TEXT];
	size_t valid = 0;
	int len;

	for (size_t i = 0; i < f->count; i++) {
		invite_id(f->token[i].record.wg_pub, id);
		if (f->token[i].record.expires_unix_s > now_s)
			valid++;
		else
			(void)fleet_remove(f, id, e); /* otherwise with the next token */
	}
	if (valid >= INVITES_MAX)
		return err_set(e, -ENOSPC,
			       "the mesh already has %d fleet tokens: list them with 'edgectl mesh "
			       "tokens' and revoke one",
			       INVITES_MAX);
	mesh_key_pub(t->secret, record.wg_pub);
	for (size_t i = 0; i < record.inviter_count; i++)
		memcpy(record.inviter[i], (i ? &t->other[i - 1] : &t->inviter)->wg_pub,
		       MODEL_INVITER_BYTES);
	memcpy(record.issuer, agent_self(f->agent)->name, sizeof(record.issuer));
	invite_id(record.wg_pub, id);
	len = model_fleet_token_encode(&record, value, sizeof(value)); /* it always fits */
	return agent_shared_write(f->agent, MODEL_KIND_FLEET_TOKEN, id,
				  (struct model_bytes){value, (size_t)len}, e);
}
