/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Asks other nodes before a dead node is removed. They may still hear it, for example from a third region. */
#include <errno.h>
#include <stdlib.h>

#include "edge/agent/flows/internal.h"
#include "edge/route/majority.h"

#define TIMEOUT_MS 2000

struct removal {
	struct agent *agent;
	char id[AGENT_ID_TEXT], author[MODEL_NAME_MAX], reason[AGENT_TEXT_MAX];
	agent_cb cb;
	void *arg;
	size_t query_count;
	struct survey_query query[];
};

static void on_survey(void *arg)
{
	struct removal *r = arg;
	const struct agent_order order = {.author = r->author, .reason = r->reason};
	const struct node_id *witness = NULL;
	char name[MODEL_NAME_MAX];

	for (size_t i = 0; i < r->query_count; i++)
		if (r->query[i].has_reply && r->query[i].message.has_drain)
			witness = &r->query[i].node;
	if (r->agent->is_closing)
		r->cb(-ECANCELED, "this edged is stopping", r->arg);
	else if (witness)
		agent_ops_refuse(r->cb, r->arg, -EBUSY,
				 "the node is still running, because node %s hears it: stop its "
				 "edged first, or drain it instead",
				 agent_node_name(r->agent, witness, name));
	else
		agent_node_rm(r->agent, r->id, &order, r->cb, r->arg);
	free(r);
}

int agent_node_rm_checked(struct agent *a, const char *name, const struct agent_order *order,
			  agent_cb cb, void *arg, struct err *e)
{
	struct survey_config cfg = {.timeout_ms = TIMEOUT_MS, .cb = on_survey};
	struct gossip_member m;

	agent_ops_refresh(a);
	const struct route_view *v = &a->world->view;

	if (agent_find_removable(a, name, &m, e) ||
	    (!m.is_removed && route_may_remove(v, &m.id, false, e)))
		return e->code;
	const struct route_node *target = agent_world_node(a->world, &m.id);

	if (!target || m.state != GOSSIP_DEAD) {
		agent_node_rm(a, name, order, cb, arg);
		return 0;
	}
	struct removal *r = calloc(1, sizeof(*r) + v->node_count * sizeof(*r->query));

	if (!r)
		return err_set(e, -ENOMEM, "out of memory");
	*r = (struct removal){.agent = a, .cb = cb, .arg = arg};
	agent_id_text(&m.id, r->id);
	snprintf(r->author, sizeof(r->author), "%s", order->author);
	snprintf(r->reason, sizeof(r->reason), "%s", order->reason);
	/* With summaries, other regions only repeat what this region says about its own nodes. */
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		if (n->is_summary != target->is_summary)
			continue;
		r->query[r->query_count].node = n->id;
		snprintf(r->query[r->query_count++].message.drain, FLOW_QUERY_DRAIN_MAX,
			 HEARD_PREFIX "%s", r->id);
	}
	cfg.query = r->query;
	cfg.query_count = r->query_count;
	cfg.arg = r;
	if (!agent_survey_start(a, &cfg))
		return 0;
	free(r);
	return err_set(e, -ENOMEM, "out of memory");
}
