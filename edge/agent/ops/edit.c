/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Changes a backend in place.
 *
 * Only a backend's node writes its record. Another node therefore writes a weight order, which the backend's node copies into that
 * record. Edges never read the order, so those of older releases compute the same tables.
 */
#include <errno.h>
#include <sodium.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/container.h"

/* The order that the backend has yet to obey, or NULL. */
static const struct model_weight_order *open_order(const struct agent *a, const char *node,
						   const char *key, const struct model_backend *b)
{
	char order_key[AGENT_ORDER_KEY_MAX];
	const union fact_value *v;

	agent_order_key(node, key, order_key);
	v = agent_fact_find(a, NULL, MODEL_KIND_WEIGHT, order_key);
	return v && v->weight_order.token == b->token && v->weight_order.id != b->weight_order
		       ? &v->weight_order
		       : NULL;
}

struct model_backend agent_named_model(const struct agent *a, const struct agent_named *n)
{
	struct model_backend b = n->own ? n->own->model : route_backend_model(n->other);
	const struct model_weight_order *order = open_order(a, n->node, n->key, &b);

	/* A summary does not say which order a backend has obeyed. */
	if (order && (n->own || !a->world->node[n->other->node_idx].is_summary))
		b.weight = order->weight;
	return b;
}

void agent_change_weight(struct agent_changes *c, const struct agent_named *n, uint16_t weight)
{
	const struct model_backend b = agent_named_model(c->agent, n);
	const struct node_id *owner =
		n->own ? &c->agent->self : &c->agent->world->node[n->other->node_idx].id;
	const struct model_declared d = {
		.kind = MODEL_KIND_WEIGHT,
		.weight_order = {.id = 1 + randombytes_uniform(UINT32_MAX),
				 .token = b.token,
				 .weight = weight,
				 .seen_weight = b.weight,
				 .seen_change = agent_weight_setter(c->agent, owner, n->key)}};
	char key[AGENT_ORDER_KEY_MAX];

	agent_order_key(n->node, n->key, key);
	agent_change(c, d.kind, key, &d);
}

static void order_weight(struct agent *a, const struct agent_named *n,
			 const struct agent_backend_edit *edit, const struct agent_request *q)
{
	const struct route_node *owner = &a->world->node[n->other->node_idx];
	struct agent_changes c = {.agent = a, .request = q};
	char text[AGENT_TEXT_MAX];

	if (edit->edit_cb || !owner->node.knows_edges) {
		agent_ops_refuse(q, -EPERM,
				 "backend %s belongs to node %s%s: make this change there", n->key,
				 n->node,
				 owner->node.knows_edges ? "" : ", which runs an older release");
		return;
	}
	agent_change_weight(&c, n, edit->weight);
	snprintf(text, sizeof(text), "backend %.32s/%.100s gets weight %u (was %u)%s%s", n->node,
		 n->key, edit->weight, n->other->backend.weight,
		 owner->state == GOSSIP_ALIVE ? "" : " when its node is back",
		 route_backend_model(n->other).is_from_file
			 ? " until its node reads services.d again"
			 : "");
	agent_commit(&c, text);
}

void agent_weight_set(struct model_backend *b, uint16_t weight)
{
	if (b->container.engine && !b->label_weight)
		b->label_weight = b->weight;
	b->weight = weight;
}

void agent_weight_orders(struct agent *a)
{
	bool has_written = false;
	struct own_backend *o;

	if (a->ops->are_weights_obeyed)
		return;
	a->ops->are_weights_obeyed = true;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		const struct model_backend was = o->model;
		const struct model_weight_order *open =
			open_order(a, a->cfg.self.name, o->key, &was);

		if (!open)
			continue;
		const struct model_weight_order order = *open;

		agent_weight_set(&o->model, order.weight);
		o->model.weight_order = order.id;
		if (agent_own_save(o)) {
			o->model = was;
			a->ops->are_weights_obeyed = false;
			continue;
		}
		agent_report_unseen_weight(a, o->key, &was, &order);
		has_written = true;
	}
	if (has_written)
		agent_pump(a);
}

int agent_backend_try_edit(const struct own_backend *o, const struct agent_backend_edit *edit,
			   struct model_backend *b, struct err *e)
{
	*b = o->model;
	if (b->container.engine && edit->edit_cb)
		return err_set(e, -EPERM, "backend %.70s comes from %s %s: change its %s", o->key,
			       container_kind(b->container.name), b->container.name,
			       o->tie ? "annotations" : "labels");
	if (edit->weight)
		agent_weight_set(b, edit->weight);
	return edit->edit_cb ? edit->edit_cb(edit->arg, b, e) : 0;
}

void agent_backend_edit(struct agent *a, const struct agent_backend_edit *edit,
			const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q};
	char text[AGENT_TEXT_MAX], what[48] = "changed";
	struct model_backend b;
	struct agent_named n;
	struct err e = {0};

	agent_weight_orders(a); /* an earlier order must not undo this change */
	agent_ops_refresh(a);
	if (agent_backend_find(a, edit->spec, &n, &e) ||
	    (n.own && agent_backend_try_edit(n.own, edit, &b, &e))) {
		agent_ops_refuse(q, e.code, "%s", e.text);
		return;
	}
	if (!n.own) {
		order_weight(a, &n, edit, q);
		return;
	}
	if (edit->weight)
		snprintf(what, sizeof(what), "now has weight %u (was %u)", b.weight,
			 n.own->model.weight);
	if (b.is_from_file)
		snprintf(text, sizeof(text),
			 "backend %s %s; the next reload restores the %s from %s", n.key, what,
			 edit->weight ? "weight" : "settings", agent_own_file(n.own));
	else
		snprintf(text, sizeof(text), "backend %s %s%s", n.key, what,
			 n.own->tie ? " until its pods or its annotation edge.weight change"
			 : b.container.engine ? " until its label edge.weight changes"
					      : "");
	agent_change_put(&c, &(struct model_declared){MODEL_KIND_BACKEND, .backend = b});
	agent_commit(&c, text);
}
