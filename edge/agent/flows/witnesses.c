/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Asks other nodes before a dead node is removed. They may still hear it, for example from a third region.
 * Their answers also prove that this node is not cut off: after a cut, some nodes are declared dead while most still seem alive. */
#include <errno.h>
#include <stdlib.h>

#include "edge/agent/flows/internal.h"
#include "edge/route/majority.h"

#define TIMEOUT_MS 5000 /* enough to ask 1,000 distant nodes */

struct removal {
	struct agent *agent;
	struct node_id node;
	bool is_summary;
	char id[AGENT_ID_TEXT], author[MODEL_NAME_MAX], reason[AGENT_TEXT_MAX];
	struct agent_request request;
	size_t query_count;
	struct survey_query query[];
};

static int judge_answers(const struct removal *r, struct err *e)
{
	const struct world *w = r->agent->world;
	struct route_removal removal = {.node = r->node};

	for (const struct survey_query *q = r->query; q < r->query + r->query_count; q++) {
		const struct route_node *n = agent_world_node(w, &q->node);

		if (!n || !route_node_counts(n))
			continue;
		/* With summaries, other regions only repeat what a region says about its own nodes. */
		if (q->has_reply && q->message.has_drain && n->is_summary == r->is_summary)
			return err_set(e, -EBUSY,
				       "the node is still running, because node %s hears it: stop "
				       "its edged first, or drain it instead",
				       n->node.name);
		removal.unanswered += route_node_votes(n) && !q->has_reply &&
				      n->state == GOSSIP_ALIVE && !n->is_cut;
	}
	return route_may_remove(&w->view, removal, e);
}

static void on_survey(void *arg)
{
	struct removal *r = arg;
	const struct agent_order order = {.author = r->author, .reason = r->reason};
	struct err e = {0};

	if (r->agent->is_closing)
		agent_ops_refuse(&r->request, -ECANCELED, "this edged is stopping");
	else if (judge_answers(r, &e))
		agent_ops_refuse(&r->request, e.code, "%s", e.text);
	else
		agent_node_rm(r->agent, r->id, &order, &r->request);
	free(r);
}

int agent_node_rm_checked(struct agent *a, const char *name, const struct agent_order *order,
			  const struct agent_request *q, struct err *e)
{
	struct survey_config cfg = {.timeout_ms = TIMEOUT_MS, .is_patient = true, .cb = on_survey};
	struct gossip_member m;

	agent_ops_refresh(a);
	const struct route_view *v = &a->world->view;

	if (agent_find_removable(a, name, &m, e) ||
	    (!m.is_removed && route_may_remove(v, (struct route_removal){.node = m.id}, e)))
		return e->code;
	const struct route_node *target = agent_world_node(a->world, &m.id);

	if (!target || m.is_removed || m.state != GOSSIP_DEAD) {
		agent_node_rm(a, name, order, q);
		return 0;
	}
	struct removal *r = calloc(1, sizeof(*r) + v->node_count * sizeof(*r->query));

	if (!r)
		return err_set(e, -ENOMEM, "out of memory");
	*r = (struct removal){
		.agent = a, .node = m.id, .is_summary = target->is_summary, .request = *q};
	agent_id_text(&m.id, r->id);
	snprintf(r->author, sizeof(r->author), "%s", order->author);
	snprintf(r->reason, sizeof(r->reason), "%s", order->reason);
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		if (!n->node.knows_shares) /* queries came with the same release */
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
