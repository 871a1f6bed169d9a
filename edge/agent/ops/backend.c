/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The commands that add and remove this node's backends. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/container.h"

int agent_backend_begin(struct agent *a, const struct model_backend *b,
			struct own_backend **ret_own)
{
	static const struct model_health unknown;
	struct model_backend copy = *b;
	int err;

	copy.block = model_block(0);
	err = agent_token_new(a, &copy.token) ?: agent_own_add(a, &copy, &unknown, ret_own);
	if (err)
		return err;
	agent_past_is_new(*ret_own);
	agent_proxy_open_ports(*ret_own);
	if (a->maps->plan)
		agent_local_write(*ret_own, a->maps->plan); /* before any edge knows the token */
	return 0;
}

void agent_backend_complete(const struct agent *a, struct model_backend *b,
			    const struct model_service *s)
{
	struct ip_addr main_addr;

	/* No application depends on the address that the relay listens on. */
	if (b->proxy[0] && host_main_address(&a->view->host, ip_is_v4(&b->addr), &main_addr))
		b->follows_host |= ip_equal(&b->addr, &main_addr);
	b->is_draining = false;
	agent_backend_name(a, b, s);
}

void agent_backend_add(struct agent *a, const struct model_backend *b,
		       const struct agent_request *q)
{
	struct model_declared d = {.kind = MODEL_KIND_BACKEND, .backend = *b};
	struct agent_changes c = {.agent = a, .request = q};
	const struct agent_change_one *one;
	const struct model_service *s;
	char text[AGENT_TEXT_MAX];

	agent_ops_refresh(a);
	s = agent_service_find(a, b->service);
	agent_backend_complete(a, &d.backend, s);
	one = agent_change_put(&c, &d);
	if (one->was && !q->is_if_needed)
		agent_changes_fault(&c, SIZE_MAX, -EEXIST, "backend %s already exists on this node",
				    one->key);
	snprintf(text, sizeof(text), "backend %.100s added%s%s", one->key,
		 a->cfg.fwd_socket ? "" : "; this node has no forwarder: it gets no packets",
		 watch_is_there(b->watch) ? ""
					  : "; not watched yet: there is no such control group");
	if (s)
		agent_ports_note((struct agent_binding){&d.backend, s}, text);
	agent_commit(&c, text);
}

int agent_backend_spec(const struct agent *a, const char *spec, char ret_node[MODEL_NAME_MAX],
		       char ret_key[MODEL_KEY_MAX], struct err *e)
{
	const char *slash = strchr(spec, '/');
	bool has_node = slash && strchr(slash + 1, '/');
	struct model_backend b = {0};

	/* Written as keys are, whatever way the operator wrote the address. */
	if (model_backend_key_parse(has_node ? slash + 1 : spec, &b) ||
	    model_backend_key(&b, ret_key))
		return err_set(e, -EINVAL, "backend: got '%.100s', want [NODE/]SERVICE/ADDR:PORT",
			       spec);
	if (has_node)
		snprintf(ret_node, MODEL_NAME_MAX, "%.*s", (int)(slash - spec), spec);
	else
		snprintf(ret_node, MODEL_NAME_MAX, "%s", a->cfg.self.name);
	return 0;
}

int agent_backend_find(struct agent *a, const char *spec, struct agent_named *ret_named,
		       struct err *e)
{
	const struct route_view *view = &a->world->view;
	const struct route_backend *has;
	struct agent_named n = {0};
	struct model_backend b = {0};

	if (agent_backend_spec(a, spec, n.node, n.key, e))
		return -EINVAL;
	(void)model_backend_key_parse(n.key, &b); /* it has just been made from one */
	*ret_named = n;
	if (!strcmp(n.node, a->cfg.self.name)) {
		n.own = agent_own_find(a, n.key);
		*ret_named = n;
		return n.own ? 0
			     : err_set(e, -ENOENT,
				       "this node has no backend %s; see edgectl backend list",
				       n.key);
	}
	/* The routes leave out the backends of a removed service, so this searches the view. */
	for (has = view->backend; has < view->backend + view->backend_count; has++) {
		if (has->backend.port != b.port || !ip_equal(&has->backend.addr, &b.addr) ||
		    strcmp(has->backend.service, b.service) != 0 ||
		    strcmp(view->node[has->node_idx].node.name, n.node) != 0)
			continue;
		ret_named->other = has;
		return 0;
	}
	return err_set(e, -ENOENT, "node %s has no backend %s; see edgectl backend list", n.node,
		       n.key);
}

void agent_backend_rm(struct agent *a, const char *spec, const struct agent_request *q)
{
	char text[AGENT_TEXT_MAX];
	struct agent_named n;
	struct err e = {0};
	struct agent_changes c = {.agent = a, .request = q};

	agent_ops_refresh(a);
	if (!agent_backend_find(a, spec, &n, &e) && !n.own)
		err_set(&e, -EPERM, "backend %s belongs to node %s: remove it there, or drain it",
			n.key, n.node);
	else if (!e.code && n.own->model.is_from_file)
		err_set(&e, -EPERM, "backend %s comes from %s: remove it there and reload edged",
			n.key, agent_own_file(n.own));
	else if (!e.code && agent_engine_declares(a, &n.own->model))
		err_set(&e, -EPERM, "backend %.80s comes from %s %s: %s", n.key,
			container_kind(n.own->model.container.name), n.own->model.container.name,
			n.own->tie ? "delete the Service, or drain the backend"
				   : "stop or drain the container");
	if (e.code) {
		agent_ops_refuse(q, e.code == -ENOENT ? agent_ops_absent(q) : e.code, "%s", e.text);
		return;
	}
	snprintf(text, sizeof(text), "backend %s removed", n.key);
	agent_change(&c, MODEL_KIND_BACKEND, n.key, NULL);
	agent_commit(&c, text);
}

void agent_order_key(const char *node, const char *key, char buf[AGENT_ORDER_KEY_MAX])
{
	snprintf(buf, AGENT_ORDER_KEY_MAX, AGENT_ORDER_PREFIX "%s/%s", node, key);
}
