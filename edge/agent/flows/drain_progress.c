/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* How far a drain has come: which edges do not apply it yet, and how many flows the drained backends still have. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/flows/internal.h"
#include "edge/route/majority.h"

#define TIMEOUT_MS 10000 /* enough for a walk through the largest flow table */

struct progress {
	struct agent *agent;
	char drain[FLOW_QUERY_DRAIN_MAX], node[MODEL_NAME_MAX];
	bool asks_edges, is_of_node, is_edge_only;
	struct route_count heard;
	agent_drain_cb cb;
	void *arg;
	struct agent_drain_edge *edge; /* room for one for each query */
	size_t query_count;
	struct survey_query query[];
};

/* To a node that is cut off itself, all others look dead. */
static bool is_gone(const struct progress *p, const struct route_node *n)
{
	return n->state == GOSSIP_LEFT || route_node_has_vanished(n) ||
	       (route_node_is_unheard(n) && p->heard.reached > 1 && !route_is_minority(p->heard));
}

static bool is_drained_node(const struct progress *p, const struct route_node *n)
{
	return !strcmp(n->node.name, p->node);
}

static bool is_asked_edge(const struct progress *p, const struct route_node *n)
{
	if (p->is_edge_only && !is_drained_node(p, n))
		return false;
	return p->asks_edges && n->node.is_edge && n->node.has_forwarder && !is_gone(p, n);
}

static const char *why_no_reply(const struct route_node *n)
{
	if (n->state == GOSSIP_HEADLESS)
		return "is headless";
	if (n->state == GOSSIP_DEAD)
		return "is dead, or cut off from this node";
	return n->state == GOSSIP_SUSPECT ? "is suspect"
					  : "does not reply (older version, or not reachable from "
					    "here: try the command on another node)";
}

/* A node whose version has no queries still gossips the digest of the records that its maps follow. */
static bool has_same_tables(const struct agent *a, const struct route_node *n)
{
	struct agent_tables ours, theirs;

	agent_tables_self(a, &ours);
	return n->state == GOSSIP_ALIVE && agent_tables_of(a, &n->id, &theirs) &&
	       theirs.is_written && !memcmp(ours.digest, theirs.digest, sizeof(ours.digest));
}

/* NULL: the edge applies the drain. */
static const char *why_edge_lags(const struct progress *p, const struct route_node *n,
				 const struct survey_query *q)
{
	if (!q->has_reply)
		return has_same_tables(p->agent, n) ? NULL : why_no_reply(n);
	if (q->message.has_drain)
		return NULL;
	return p->is_of_node && is_drained_node(p, n)
		       ? "still announces routes; if that lasts, see edgectl status"
		       : "has not applied the drain yet";
}

/* Adds the flows of a drained node. Returns why they were not counted, or NULL. */
static const char *add_flows(const struct route_node *n, const struct survey_query *q,
			     struct flow_count *sum)
{
	const struct flow_count *c = &q->message.count[0];

	if (!route_node_counts(n))
		return n->is_removed ? "was removed" : "has left";
	if (!q->has_reply || q->message.count_count != 1 || !c->is_known) {
		sum->is_known = false;
		return q->has_reply ? "cannot read its flow table" : why_no_reply(n);
	}
	sum->tcp += c->tcp;
	sum->udp += c->udp;
	return NULL;
}

static void on_survey(void *arg)
{
	struct progress *p = arg;
	struct agent *a = p->agent;
	char text[AGENT_TEXT_MAX] = "";
	struct agent_drain_progress out = {.is_drained = agent_drain_is_in_view(a, p->drain),
					   .flows.is_known = true,
					   .flows_text = text,
					   .edge = p->edge,
					   .view = &a->world->view};
	const char *why_uncounted = NULL;
	bool is_node_known = false;

	for (size_t i = 0; i < p->query_count; i++) {
		const struct survey_query *q = &p->query[i];
		const struct route_node *n = agent_world_node(a->world, &q->node);
		const char *why = n && is_asked_edge(p, n) ? why_edge_lags(p, n, q) : NULL;

		if (why) {
			memcpy(p->edge[out.edge_count].name, n->node.name, MODEL_NAME_MAX);
			p->edge[out.edge_count++].why = why;
		}
		/* A machine that was replaced shares its name with its successor. */
		if (n && is_drained_node(p, n)) {
			if (!p->is_edge_only || n->node.is_edge)
				why = add_flows(n, q, &out.flows);
			if (!is_node_known || (route_node_counts(n) && (why || out.flows.is_known)))
				why_uncounted = why;
			is_node_known = true;
		}
	}
	if (!is_node_known) {
		out.flows.is_known = false;
		why_uncounted = "is unknown on this node: run the command in its region";
	}
	if (why_uncounted)
		snprintf(text, sizeof(text), "node %s %s", p->node, why_uncounted);
	p->cb(&out, p->arg);
	free(p->edge);
	free(p);
}

static int name_drain(const struct agent *a, const struct agent_drain_request *request,
		      struct progress *p, struct err *e)
{
	char key[MODEL_KEY_MAX];

	if (!request->spec) {
		snprintf(p->node, sizeof(p->node), "%s", request->node);
		p->is_of_node = true;
		p->is_edge_only = request->is_edge_only;
		snprintf(p->drain, sizeof(p->drain), "%s/%s", p->is_edge_only ? "edge" : "node",
			 p->node);
		return 0;
	}
	if (agent_backend_spec(a, request->spec, p->node, key, e))
		return -EINVAL;
	snprintf(p->drain, sizeof(p->drain), "backend/%s/%s", p->node, key);
	return 0;
}

static bool is_asked(const struct progress *p, const struct route_node *n)
{
	return is_drained_node(p, n) || is_asked_edge(p, n);
}

int agent_drain_progress(struct agent *a, const struct agent_drain_request *request,
			 agent_drain_cb cb, void *arg, struct err *e)
{
	struct progress head = {
		.agent = a, .asks_edges = request->asks_edges, .cb = cb, .arg = arg};
	struct survey_config cfg = {.timeout_ms = TIMEOUT_MS, .cb = on_survey};
	const struct route_view *v;
	struct progress *p;

	if (name_drain(a, request, &head, e))
		return -EINVAL;
	agent_ops_refresh(a);
	v = &a->world->view;
	head.heard = route_heard_of(v);
	for (size_t i = 0; i < v->node_count; i++)
		cfg.query_count += is_asked(&head, &v->node[i]);
	head.edge = calloc(cfg.query_count + 1, sizeof(*head.edge));
	p = calloc(1, sizeof(*p) + cfg.query_count * sizeof(*p->query));
	if (p && head.edge) {
		*p = head;
		for (size_t i = 0; i < v->node_count; i++) {
			if (!is_asked(p, &v->node[i]))
				continue;
			p->query[p->query_count].node = v->node[i].id;
			memcpy(p->query[p->query_count++].message.drain, p->drain,
			       sizeof(p->drain));
		}
		cfg.query = p->query;
		cfg.arg = p;
		if (!agent_survey_start(a, &cfg))
			return 0;
	}
	free(head.edge);
	free(p);
	return err_set(e, -ENOMEM, "out of memory");
}
