/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Changes a service or a backend in place.
 *
 * Only a backend's node writes its record. Another node therefore writes a weight order, which the backend's node copies into that
 * record. Edges never read the order, so those of older releases compute the same tables.
 */
#include <errno.h>
#include <sodium.h>
#include <string.h>

#include "edge/agent/ops/ops.h"

static void on_fault(size_t i, const char *text, void *e)
{
	(void)i;
	err_set(e, -EINVAL, "%s", text);
}

static void describe(const struct model_declared *d, char text[AGENT_TEXT_MAX])
{
	int len = snprintf(text, AGENT_TEXT_MAX, "service %s has", d->service.name);
	struct model_line l;
	size_t cursor = 0;

	while (len < AGENT_TEXT_MAX && model_declared_next(d, &cursor, &l))
		len += snprintf(text + len, (size_t)(AGENT_TEXT_MAX - len), " %s=%s", l.key,
				l.value);
}

int agent_service_try_edit(struct agent *a, const struct agent_service_edit *edit,
			   struct model_declared *d, struct err *e)
{
	struct agent_apply apply = {.want = d, .count = 1, .fault_cb = on_fault, .arg = e};
	const struct model_service *s = agent_service_find(a, edit->name);
	struct agent_changes changes = {0};
	bool is_changed;

	if (!s)
		return err_set(e, -ENOENT, "there is no service %s; see edgectl service list",
			       edit->name);
	e->code = 0;
	d->service = *s;
	if (!edit->edit_cb(edit->arg, &d->service, e) && agent_changes_look(a, &apply, &changes))
		err_set(e, -ENOMEM, "out of memory");
	is_changed = changes.count;
	if (!e->code && is_changed && !edit->is_forced)
		*e = changes.one->warning;
	agent_changes_free(&changes);
	return e->code ? e->code : is_changed;
}

void agent_service_edit(struct agent *a, const struct agent_service_edit *edit, agent_cb cb,
			void *arg)
{
	struct model_declared d = {.kind = MODEL_KIND_SERVICE};
	uint8_t buf[RECORD_VALUE_MAX];
	char text[AGENT_TEXT_MAX];
	struct err e = {0};
	int rc;

	agent_host_ports_scan(a);
	agent_ops_refresh(a);
	rc = agent_service_try_edit(a, edit, &d, &e);
	describe(&d, text);
	if (rc < 0)
		agent_ops_refuse(cb, arg, e.code, "%s", e.text);
	else if (!rc)
		agent_ops_refuse(cb, arg, 0, "service %s: nothing to change", edit->name);
	else
		(void)agent_ops_commit(a, d.kind, edit->name, buf, agent_declared_encode(&d, buf),
				       text, cb, arg);
}

static bool is_beyond_weight(const struct agent_backend_edit *edit)
{
	return edit->intake_cb || edit->check || edit->proxy || edit->is_portless || edit->watch ||
	       edit->sets_outbound;
}

static void order_weight(struct agent *a, const struct agent_named *n,
			 const struct agent_backend_edit *edit, agent_cb cb, void *arg)
{
	const struct route_node *owner = &a->world->node[n->other->node_idx];
	struct model_weight_order order = {1 + randombytes_uniform(UINT32_MAX),
					   n->other->backend.token, edit->weight};
	char key[AGENT_ORDER_KEY_MAX], text[AGENT_TEXT_MAX];
	uint8_t buf[RECORD_VALUE_MAX];

	if (is_beyond_weight(edit) || !owner->node.knows_edges) {
		agent_ops_refuse(cb, arg, -EPERM,
				 "backend %s belongs to node %s%s: make this change there", n->key,
				 n->node,
				 owner->node.knows_edges ? "" : ", which runs an older release");
		return;
	}
	agent_order_key(n->node, n->key, key);
	snprintf(text, sizeof(text), "backend %s/%s gets weight %u (was %u)%s", n->node, n->key,
		 order.weight, n->other->backend.weight,
		 owner->state == GOSSIP_ALIVE ? "" : " when its node is back");
	(void)agent_ops_commit(a, MODEL_KIND_WEIGHT, key, buf,
			       model_weight_order_encode(&order, buf, sizeof(buf)), text, cb, arg);
}

void agent_weight_set(struct model_backend *b, uint16_t weight)
{
	if (b->container.engine && !b->label_weight)
		b->label_weight = b->weight;
	b->weight = weight;
}

void agent_weight_orders(struct agent *a)
{
	char key[AGENT_ORDER_KEY_MAX];
	bool has_written = false;
	struct own_backend *o;

	if (a->ops->are_weights_obeyed)
		return;
	a->ops->are_weights_obeyed = true;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		const struct model_backend was = o->model;
		const union fact_value *v;

		agent_order_key(a->cfg.self.name, o->key, key);
		v = agent_fact_find(a, NULL, MODEL_KIND_WEIGHT, key);
		if (!v || v->weight_order.token != was.token ||
		    v->weight_order.id == was.weight_order)
			continue;
		agent_weight_set(&o->model, v->weight_order.weight);
		o->model.weight_order = v->weight_order.id;
		if (agent_own_save(o)) {
			o->model = was;
			a->ops->are_weights_obeyed = false;
		}
		has_written = true;
	}
	if (has_written)
		agent_pump(a);
}

int agent_backend_try_edit(const struct own_backend *o, const struct agent_backend_edit *edit,
			   const struct model_service *s, struct model_backend *b, struct err *e)
{
	struct agent *a = o->agent;

	*b = o->model;
	if (b->container.engine && is_beyond_weight(edit))
		return err_set(e, -EPERM,
			       "backend %.70s comes from container %s: change its labels", o->key,
			       b->container.name);
	/* A check can name any port of the target. */
	if (b->proxy[0] && edit->check && !edit->is_root)
		return err_set(e, -EACCES, "only root can change the check of a proxied backend");
	if (edit->check && check_pool_allows(a->checks, edit->check, e))
		return e->code;
	if (edit->check)
		b->check = *edit->check;
	if (edit->weight)
		agent_weight_set(b, edit->weight);
	b->is_portless |= edit->is_portless;
	if (edit->watch)
		snprintf(b->watch, sizeof(b->watch), "%s", edit->watch);
	if (edit->sets_outbound)
		b->is_outbound = edit->is_outbound;
	if ((edit->watch && watch_complete(b->watch, e)) ||
	    ((edit->watch || edit->sets_outbound) &&
	     agent_block_admit(a, b, s, o->way.ifindex || b->container_id, e)))
		return e->code;
	if (edit->intake_cb && edit->intake_cb(edit->intake_arg, &b->intake, e))
		return e->code;
	if (edit->proxy) {
		b->has_proxy_protocol = edit->has_proxy_protocol;
		if (model_proxy_set(b, edit->proxy, e) || agent_backend_check(a, b, s, e))
			return e->code;
	}
	if (!s || edit->is_forced)
		return 0;
	return agent_ports_check(a->cfg.self.name, (struct agent_binding){&o->model, s},
				 (struct agent_binding){b, s}, e);
}

void agent_backend_edit(struct agent *a, const struct agent_backend_edit *edit, agent_cb cb,
			void *arg)
{
	char text[AGENT_TEXT_MAX], what[48] = "changed";
	struct model_backend was, b;
	struct agent_named n;
	struct err e = {0};

	agent_weight_orders(a); /* an earlier order must not undo this change */
	agent_ops_refresh(a);
	if (agent_backend_find(a, edit->spec, &n, &e)) {
		agent_ops_refuse(cb, arg, e.code, "%s", e.text);
		return;
	}
	b = n.own ? n.own->model : route_backend_model(n.other);
	b.weight = edit->weight ?: b.weight; /* uneven weights need a larger lookup table */
	if (agent_room_for_backend(a, n.own ? &a->self : &a->world->node[n.other->node_idx].id, &b,
				   &e)) {
		agent_ops_refuse(cb, arg, e.code, "%s", e.text);
		return;
	}
	if (!n.own) {
		order_weight(a, &n, edit, cb, arg);
		return;
	}
	was = n.own->model;
	if (agent_backend_try_edit(n.own, edit, agent_service_find(a, was.service), &b, &e)) {
		agent_ops_refuse(cb, arg, e.code, "%s", e.text);
		return;
	}
	if (edit->weight)
		snprintf(what, sizeof(what), "now has weight %u (was %u)", b.weight, was.weight);
	if (b.is_from_file)
		snprintf(text, sizeof(text),
			 "backend %s %s; the next reload restores the %s from %s", n.key, what,
			 edit->weight ? "weight" : "settings", agent_own_file(n.own));
	else
		snprintf(text, sizeof(text), "backend %s %s%s", n.key, what,
			 b.container.engine ? " until its label edge.weight changes" : "");
	agent_own_change(n.own, &b);
	if (agent_backend_commit(n.own, text, cb, arg))
		agent_own_change(n.own, &was);
}
