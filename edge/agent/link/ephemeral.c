/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Forgets ephemeral nodes that stay down, and brings this node back if it is ephemeral and was cut off. docs/design/gossip.md
 * describes the rules. */
#include <sodium.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/link/peers.h"
#include "edge/base/log.h"

/* A member's records arrive within this time, unless the other nodes have forgotten it. */
#define CONFIRM_MS 15000
#define RETURN_MS                                                                                  \
	10000 /* without a permanent node, before the first attempt and between attempts */

static bool is_down(const struct gossip_member *m)
{
	return m->state == GOSSIP_DEAD || m->state == GOSSIP_LEFT;
}

static const struct model_node *node_record(const struct agent *a, const struct node_id *id)
{
	const union fact_value *v = agent_fact_find(a, id, MODEL_KIND_NODE, "node");

	return v ? &v->node : NULL;
}

/* Returns 0 for a permanent member. A member that is down and has no node record is forgotten too. Either it vanished before
 * that record had arrived, or this node had forgotten it, and a slower node has sent its member record back. */
static uint32_t ephemeral_s_of(const struct agent *a, const struct gossip_member *m)
{
	const struct model_node *n = node_record(a, &m->id);
	const struct peer_holder *h;
	char key[AGENT_ID_TEXT];
	struct record removal;

	if (n || m->is_self)
		return (n ?: &a->cfg.self)->ephemeral_s;
	if (!is_down(m))
		return 0;
	agent_id_text(&m->id, key);
	HASH_FIND(hh, a->link->peers->holders, &m->id, sizeof(m->id), h);
	return h || gossip_core_get_latest(a->core, RECORD_KIND_REMOVAL, key, &removal)
		       ? 0
		       : CONFIRM_MS / 1000;
}

struct census {
	bool has_old_node; /* it keeps every member in its digests, and would send them back */
	bool has_ephemeral;
	bool is_met; /* another member has been heard in this run */
};

static struct census take_census(const struct agent *a)
{
	struct census c = {0};
	struct gossip_member m;

	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		gossip_core_member_at(a->core, i, &m);
		const struct model_node *n = node_record(a, &m.id);

		c.has_old_node |= n && !is_down(&m) && !(n->capabilities & MODEL_KNOWS_FLEET);
		c.has_ephemeral |= m.tenure != GOSSIP_PERMANENT || ephemeral_s_of(a, &m);
		c.is_met |= !m.is_self && m.heard_ms;
	}
	return c;
}

static bool has_successor(const struct agent *a, const struct gossip_member *gone)
{
	struct gossip_member m;

	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		gossip_core_member_at(a->core, i, &m);
		if (m.state == GOSSIP_ALIVE && !strcmp(m.name, gone->name))
			return true;
	}
	return false;
}

static enum gossip_tenure tenure_of(const struct agent *a, const struct gossip_member *m,
				    const struct census *c)
{
	uint64_t now_ms = agent_now_ms(a), met_ms = a->link->ephemeral.met_ms;
	uint64_t missed_ms = MAX(m->since_ms, a->link->ephemeral.cut_off_ms);
	uint32_t ephemeral_s = ephemeral_s_of(a, m);

	if (!ephemeral_s || m->is_removed)
		return GOSSIP_PERMANENT;
	if (m->is_self || c->has_old_node)
		return GOSSIP_EPHEMERAL;
	/* A node that was offline may remember a member of which no other node sends the member record. */
	if (!is_down(m))
		return !m->version.lo && !m->heard_ms && !m->data_heard_ms && met_ms &&
				       now_ms >= met_ms + CONFIRM_MS
			       ? GOSSIP_FORGOTTEN
			       : GOSSIP_EPHEMERAL;
	return now_ms >= missed_ms + 1000ull * ephemeral_s || has_successor(a, m) ? GOSSIP_FORGOTTEN
										  : GOSSIP_DORMANT;
}

/* The store reports its own failures. */
static void forget(struct agent *a, const struct node_id *id)
{
	struct peer_holder *h;

	HASH_FIND(hh, a->link->peers->holders, id, sizeof(*id), h);
	if (h)
		h->is_loaded = false;
	gossip_core_set_tenure(a->core, agent_now_ms(a), id, GOSSIP_FORGOTTEN);
	agent_pump(a);
	(void)store_delete_member(a->store, id);
	(void)store_delete_origin(a->store, id);
	agent_invalidate(a, AGENT_WORLD | AGENT_MEMBERS | AGENT_PEERS, AGENT_SOON);
}

static void update_members(struct agent *a, const struct census *c)
{
	struct gossip_member m;

	for (size_t i = gossip_core_member_count(a->core); i-- > 0;) {
		gossip_core_member_at(a->core, i, &m);
		enum gossip_tenure tenure = tenure_of(a, &m, c);

		if (tenure == m.tenure)
			continue;
		if (tenure != GOSSIP_FORGOTTEN) {
			gossip_core_set_tenure(a->core, agent_now_ms(a), &m.id, tenure);
			agent_invalidate(a, AGENT_MEMBERS, AGENT_SOON);
			continue;
		}
		agent_say(a, "member", &a->self, m.name, "forgotten, was %s",
			  route_state_text(m.state));
		agent_log("info", "forgotten", "node=%s region=%s", m.name, m.region);
		forget(a, &m.id);
	}
}

/* A node that was offline may send the records of a forgotten node. Those of a new node arrive again, with its member record. */
static bool drop_orphan(struct agent *a)
{
	struct gossip_member m;

	for (const struct fact *f = a->view->facts; f; f = f->hh.next)
		if (f->blob->id.kind == MODEL_KIND_NODE && f->u->node.ephemeral_s &&
		    !gossip_core_member_get(a->core, &f->blob->id.writer, &m)) {
			const struct node_id id = f->blob->id.writer;

			forget(a, &id);
			return true;
		}
	return false;
}

static bool has_permanent_member(const struct route_view *v)
{
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (!n->node.ephemeral_s && !n->is_summary && !n->is_removed)
			return true;
	return false;
}

/* With summaries, a node of another region cannot bring this node back into its own region. */
static bool reaches_permanent_node(const struct agent *a)
{
	const struct route_view *v = &a->world->view;
	bool needs_member = has_permanent_member(v);
	struct gossip_member m;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (!n->node.ephemeral_s && route_node_is_reached(n) &&
		    !(needs_member && n->is_summary) &&
		    (!gossip_core_member_get(a->core, &n->id, &m) || m.heard_ms || m.data_heard_ms))
			return true;
	return false;
}

static void ask_to_return(struct agent *a)
{
	uint64_t now_ms = agent_now_ms(a), *due_ms = &a->link->ephemeral.return_ms;

	if (!a->cfg.self.ephemeral_s || !a->link->is_fwd_up || reaches_permanent_node(a)) {
		*due_ms = 0;
		problem_list_clear(&a->link->ephemeral.failure);
		return;
	}
	if (*due_ms && now_ms < *due_ms)
		return;
	if (*due_ms) /* if the queue is full, the next attempt follows */
		(void)agent_fwd_ask(a, &(struct fwd_msg){.kind = FWD_RETURN});
	*due_ms = now_ms + RETURN_MS / 2 + randombytes_uniform(RETURN_MS / 2);
}

void agent_ephemeral_update(struct agent *a)
{
	struct agent_ephemeral *s = &a->link->ephemeral;
	struct census c;

	if (!s->is_due)
		return;
	s->is_due = false;
	c = take_census(a);
	if (c.is_met && !s->met_ms)
		s->met_ms = agent_now_ms(a);
	if (a->view->contact == ROUTE_ALONE) /* its own line has probably failed */
		s->cut_off_ms = agent_now_ms(a);
	if (c.has_ephemeral)
		update_members(a, &c);
	agent_pump(a);
}

void agent_ephemeral_tick(struct agent *a)
{
	a->link->ephemeral.is_due = true;
	agent_ephemeral_update(a);
	if (a->record_ms != a->link->ephemeral.searched_ms && !drop_orphan(a))
		a->link->ephemeral.searched_ms = a->record_ms;
	ask_to_return(a);
}
