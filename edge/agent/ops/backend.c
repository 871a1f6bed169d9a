/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Operators' verbs about this node's backends, and drains of any. */
#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/share.h"
#include "edge/route/shares.h"

static int refuse_quic_id(const struct model_backend *b, const struct model_backend *has,
			  const char *node, struct err *e)
{
	char ip[IP_TEXT_MAX];

	return err_set(e, -EEXIST, "quic id %08x is already used by node %s's backend %s:%u",
		       b->quic_id, node, ip_text(&has->addr, ip), has->port);
}

static bool is_other_part(const struct model_backend *a, const struct model_backend *b)
{
	return a->ports.lo && b->ports.lo && a->ports.lo <= b->ports.hi &&
	       b->ports.lo <= a->ports.hi && memcmp(&a->ports, &b->ports, sizeof(a->ports)) != 0;
}

bool agent_backend_has_claim(const struct model_backend *b)
{
	return b->ports.lo || b->quic_id;
}

/* A server that listens on both families may have one id for its two backends. */
int agent_backend_clash(const struct agent *a, const struct model_backend *b,
			const struct model_backend *has, const char *node, struct err *e)
{
	bool is_same_id = b->quic_id && has->quic_id == b->quic_id;

	if ((!is_same_id && !is_other_part(has, b)) || ip_is_v4(&has->addr) != ip_is_v4(&b->addr))
		return 0;
	if (is_other_part(has, b))
		return err_set(e, -EINVAL,
			       "ports %u-%u: a backend of %s serves %u-%u; use the same range, or "
			       "one that does not overlap it",
			       b->ports.lo, b->ports.hi,
			       strcmp(node, a->cfg.self.name) ? node : "this node", has->ports.lo,
			       has->ports.hi);
	return refuse_quic_id(b, has, node, e);
}

int agent_backend_clash_in_mesh(const struct agent *a, const struct model_backend *b, struct err *e)
{
	const struct route_backend *other;
	struct route_walk walk;

	route_walk_begin(&walk, a->world->routes, &a->world->view, b->service);
	while ((other = route_walk_next(&walk))) {
		struct model_backend has = route_backend_model(other);
		int err = agent_backend_clash(a, b, &has, a->world->node[other->node_idx].node.name,
					      e);

		if (err)
			return err;
	}
	return 0;
}

/* Do the ports that it takes exist, and fit above its own? */
static int check_part(const struct model_service *s, const struct model_backend *b, struct err *e)
{
	struct model_ports l = model_backend_ports(b, s);

	if (l.has_overflow)
		return err_set(e, -EINVAL,
			       "port %u: the ports of service %s would map to ports above 65535; "
			       "choose a lower port, or leave the port out",
			       b->port, s->name);
	if (!l.count)
		return err_set(e, -EINVAL, "ports %u-%u: service %s has none of them", b->ports.lo,
			       b->ports.hi, s->name);
	return 0;
}

int agent_backend_fits(const struct model_backend *b, const struct model_service *s, struct err *e)
{
	char ip[IP_TEXT_MAX];

	if (!model_service_has_family(s, ip_is_v4(&b->addr) ? 4 : 6))
		return err_set(
			e, -EINVAL,
			"%s is IPv%d, but service %s has no IPv%d VIP; see edgectl publish --proxy",
			ip_text(&b->addr, ip), ip_is_v4(&b->addr) ? 4 : 6, b->service,
			ip_is_v4(&b->addr) ? 4 : 6);
	return check_part(s, b, e);
}

/* Such a backend can be changed while its container is away: its tie keeps other containers out. */
static bool is_tied_already(const struct agent *a, const struct model_backend *b)
{
	char key[MODEL_KEY_MAX];
	const struct own_backend *o = model_backend_key(b, key) ? NULL : agent_own_find(a, key);

	return o && o->model.container_id && !strcmp(o->model.watch, b->watch);
}

static int check_proxy(const struct agent *a, const struct model_backend *b,
		       const struct model_service *s, struct err *e)
{
	struct model_target target = model_proxy_target(b, s);
	struct model_ports l = model_backend_ports(b, s);
	struct route_shares shares;
	char text[24];
	struct deliver_way way;
	bool is_shared;

	if (!b->proxy[0] || (b->has_proxy_protocol && l.port->l4_proto != IPPROTO_TCP))
		return err_set(e, -EINVAL,
			       "the PROXY protocol needs a proxied backend with a TCP port");
	if (deliver_find(&b->addr, NULL, 0, &way, e) || way.ifindex)
		return err_set(e, -EINVAL,
			       "edgeproxy listens on the backend's address, which must be one of "
			       "this host; give the application's address as the proxy");
	if (route_shares_find(&a->world->view, &shares))
		return err_set(e, -ENOMEM, "out of memory");
	is_shared = model_service_is_shared(s) && route_share_find(&shares, &target.addr);
	free(shares.share);
	if (ip_equal(&target.addr, &b->addr) || deliver_is_link_local(&target.addr) || is_shared ||
	    ip_is_among(&target.addr, s->vip, s->vip_count))
		return err_set(e, -EINVAL,
			       "proxy %s: the target cannot be the backend's address, its VIP or a "
			       "link-local address",
			       b->proxy);
	if (b->is_outbound && !ip_is_loopback(&target.addr) && !agent_host_has(a, &target.addr))
		return err_set(e, -EINVAL,
			       "proxy %s: another host cannot send from the VIP; omit --outbound",
			       b->proxy);
	for (size_t i = 0; i < l.count; i++)
		if (!target.port[i])
			return err_set(e, -EINVAL,
				       "proxy %s: it lists no port for %s of service %s", b->proxy,
				       model_port_text(&l.port[i], text), s->name);
	return agent_proxy_check_ports(a, b, s, e);
}

int agent_backend_check(struct agent *a, const struct model_backend *b,
			const struct model_service *s, struct err *e)
{
	struct deliver_way way;
	int err;

	if (!s)
		return err_set(e, -ENOENT, "there is no service %s; add the service first",
			       b->service);
	if ((!b->port && !b->is_portless) || !b->weight || b->weight > MODEL_WEIGHT_MAX)
		return err_set(e, -EINVAL,
			       "backend port %u weight %u: expected a port above 0 and a weight of "
			       "1 to %d",
			       b->port, b->weight, MODEL_WEIGHT_MAX);
	err = agent_backend_fits(b, s, e);
	if (!err)
		err = check_pool_allows(a->checks, &b->check, e);
	if (!err && (b->proxy[0] || b->has_proxy_protocol))
		err = check_proxy(a, b, s, e);
	if (!err)
		err = deliver_find(&b->addr, a->cfg.bridge, a->cfg.bridge_count, &way, e);
	if (!err)
		err = agent_block_admit(a, b, s, way.ifindex, e);
	if (err || !way.ifindex || is_tied_already(a, b))
		return err;
	return agent_tie_admit(a, b, way.ifindex, e);
}

static int refuse_full(const struct agent *a, int err, struct err *e)
{
	return err_set(e, err,
		       "this node has no room for another backend: it has %u, and those "
		       "removed in the last ten minutes also count",
		       (unsigned)a->backends->own_count);
}

int agent_backend_check_new(struct agent *a, struct model_backend *b, const struct model_service *s,
			    struct err *e)
{
	char key[MODEL_KEY_MAX];

	agent_backend_name(a, b, s);
	if (model_backend_key(b, key))
		return err_set(e, -EINVAL, "%s: not a valid backend", b->service);
	if (s && agent_own_find(a, key))
		return err_set(e, -EEXIST, "backend %s already exists on this node", key);
	if (agent_backend_check(a, b, s, e) || agent_backend_clash_in_mesh(a, b, e) ||
	    agent_relay_port_check(a, (struct agent_binding){b, s}, e) ||
	    watch_complete(b->watch, e))
		return e->code;
	return agent_tokens_suffice(a, 1) ? 0 : refuse_full(a, -ENOSPC, e);
}

int agent_backend_commit(struct own_backend *o, const char *text, agent_cb cb, void *arg)
{
	uint8_t buf[RECORD_VALUE_MAX];
	int len = model_backend_encode(&o->model, buf, sizeof(buf));

	return agent_ops_commit(o->agent, MODEL_KIND_BACKEND, o->key, buf, len, text, cb, arg);
}

int agent_backend_begin(struct agent *a, const struct model_backend *b,
			struct own_backend **ret_own, struct err *e)
{
	static const struct model_health unknown;
	struct model_backend copy = *b;
	int err;

	copy.is_draining = false;
	copy.block = model_block(0);
	err = agent_token_new(a, &copy.token);
	if (err)
		return refuse_full(a, err, e);
	err = agent_own_add(a, &copy, &unknown, ret_own);
	if (err)
		return err_set(e, err, "backend can't be added: %s", strerror(-err));
	agent_past_is_new(*ret_own);
	agent_proxy_open_ports(*ret_own);
	if (a->maps->plan)
		agent_local_write(*ret_own, a->maps->plan); /* before any edge knows the token */
	return 0;
}

void agent_backend_add(struct agent *a, const struct model_backend *b, agent_cb cb, void *arg)
{
	struct model_backend copy = *b;
	char text[AGENT_TEXT_MAX];
	struct own_backend *o;
	struct ip_addr main_addr;
	struct err e = {0};
	const union fact_value *v;

	/* No application depends on the address that the relay listens on. */
	if (b->proxy[0] && host_main_address(&a->view->host, ip_is_v4(&b->addr), &main_addr))
		copy.follows_host |= ip_equal(&b->addr, &main_addr);
	agent_ops_refresh(a); /* first: facts may go with it */
	v = agent_fact_find(a, NULL, MODEL_KIND_SERVICE, b->service);
	if (agent_backend_check_new(a, &copy, v ? &v->service : NULL, &e) ||
	    agent_room_for_backend(a, &a->self, &copy, &e) ||
	    agent_backend_begin(a, &copy, &o, &e)) {
		agent_ops_refuse(cb, arg, e.code, "%s", e.text);
		return;
	}
	snprintf(text, sizeof(text), "backend %s added%s%s", o->key,
		 a->cfg.fwd_socket ? "" : "; this node has no forwarder: it gets no packets",
		 watch_is_there(copy.watch) ? ""
					    : "; not watched yet: there is no such control group");
	agent_ports_note((struct agent_binding){&copy, agent_service_find(a, b->service)}, text);
	if (agent_backend_commit(o, text, cb, arg))
		agent_own_remove(a, o);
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
	struct route_walk walk;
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
	route_walk_begin(&walk, a->world->routes, view, b.service);
	while ((has = route_walk_next(&walk)))
		if (has->backend.port == b.port && ip_equal(&has->backend.addr, &b.addr) &&
		    !strcmp(view->node[has->node_idx].node.name, n.node))
			break;
	ret_named->other = has;
	if (has)
		return 0;
	return err_set(e, -ENOENT, "node %s has no backend %s; see edgectl backend list", n.node,
		       n.key);
}

void agent_backend_rm(struct agent *a, const char *spec, agent_cb cb, void *arg)
{
	char text[AGENT_TEXT_MAX];
	struct agent_named n;
	struct err e = {0};
	int err;

	agent_ops_refresh(a);
	if (!agent_backend_find(a, spec, &n, &e) && !n.own)
		err_set(&e, -EPERM, "backend %s belongs to node %s: remove it there, or drain it",
			n.key, n.node);
	else if (!e.code && n.own->model.is_from_file)
		err_set(&e, -EPERM, "backend %s comes from %s: remove it there and reload edged",
			n.key, agent_own_file(n.own));
	else if (!e.code && agent_engine_declares(a, &n.own->model))
		err_set(&e, -EPERM,
			"backend %.80s comes from container %s: stop or drain the container", n.key,
			n.own->model.container.name);
	if (e.code) {
		agent_ops_refuse(cb, arg, e.code, "%s", e.text);
		return;
	}
	snprintf(text, sizeof(text), "backend %s removed", n.key);
	if (agent_ops_commit(a, MODEL_KIND_BACKEND, n.key, NULL, 0, text, cb, arg))
		return;
	agent_ops_refresh(a); /* tables first: as long as they name it, packets come */
	n.own = agent_own_find(a, n.key);
	if (n.own)
		agent_own_remove(a, n.own);
	err = agent_backend_forget(a, n.key);
	if (err)
		agent_ops_note(a, arg, "its drain could not be cleared", err);
	agent_pump(a);
}

static int del_override(struct agent *a, const char *key)
{
	int err = agent_del(a, MODEL_KIND_OVERRIDE, key, true);

	return agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, key) && err != -ENOENT ? err : 0;
}

void agent_order_key(const char *node, const char *key, char buf[AGENT_ORDER_KEY_MAX])
{
	snprintf(buf, AGENT_ORDER_KEY_MAX, "backend/%s/%s", node, key);
}

int agent_backend_forget(struct agent *a, const char *key)
{
	char override[AGENT_ORDER_KEY_MAX];

	agent_order_key(a->cfg.self.name, key, override);
	/* That there is none is no failure. */
	(void)agent_del(a, MODEL_KIND_HEALTH, key, false);
	if (agent_fact_find(a, NULL, MODEL_KIND_WEIGHT,
			    override)) /* if it stays, its token is void */
		(void)agent_del(a, MODEL_KIND_WEIGHT, override, false);
	return del_override(a, override);
}

void agent_backend_order_changed(struct agent *a, const char *override)
{
	const union fact_value *v = agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, override);
	char ours[AGENT_ORDER_KEY_MAX];
	struct own_backend *o;

	if (v && !v->override.expires_unix_s)
		return;
	agent_order_key(a->cfg.self.name, "", ours);
	o = strncmp(override, ours, strlen(ours)) ? NULL
						  : agent_own_find(a, override + strlen(ours));
	if (o && o->model.is_draining)
		o->is_order_gone = a->ops->has_order_gone = true;
}

void agent_backend_orders(struct agent *a)
{
	uint8_t buf[RECORD_VALUE_MAX];
	struct own_backend *o;
	int len;

	if (!a->ops->has_order_gone)
		return;
	a->ops->has_order_gone = false;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		if (!o->is_order_gone)
			continue;
		o->model.is_draining = false;
		len = model_backend_encode(&o->model, buf, sizeof(buf));
		if (agent_record_put(a, MODEL_KIND_BACKEND, o->key, buf, len, true))
			o->model.is_draining = a->ops->has_order_gone =
				true; /* the next call tries again */
		else
			o->is_order_gone = false;
	}
	agent_pump(a);
}

static void put_override(struct agent *a, const char *key, const struct agent_order *order,
			 const char *text, agent_cb cb, void *arg)
{
	uint8_t buf[RECORD_VALUE_MAX];

	(void)agent_ops_commit(a, MODEL_KIND_OVERRIDE, key, buf,
			       agent_drain_begin(a, key, order, buf), text, cb, arg);
}

/* The backend's own record has the drain. The override beside it only says who ordered it and why, so a node that may not
 * write shared records can still drain its backends. */
static void drain_own(struct own_backend *o, const char *override, const struct agent_order *order,
		      const char *text, agent_cb cb, void *arg)
{
	struct agent *a = o->agent;
	uint8_t buf[RECORD_VALUE_MAX];
	int err, len = agent_drain_begin(a, override, order, buf);

	o->model.is_draining = true;
	if (agent_backend_commit(o, text, cb, arg)) {
		o->model.is_draining = false;
		return;
	}
	err = agent_record_put(a, MODEL_KIND_OVERRIDE, override, buf, len, true);
	if (err)
		agent_ops_note(a, arg, "author and reason are not recorded", err);
	agent_pump(a);
}

/* An override that stands keeps the backend out by itself, so it goes first. */
static void undrain_own(struct own_backend *o, const char *override, const char *text, agent_cb cb,
			void *arg)
{
	struct agent *a = o->agent;
	int err = del_override(a, override);

	if (err && agent_override_stands(a, override)) {
		agent_ops_refuse(cb, arg, err, "backend %s stays drained: %s", o->key,
				 agent_ops_del_error(err));
		return;
	}
	o->model.is_draining = false;
	if (agent_backend_commit(o, text, cb, arg))
		o->model.is_draining = true;
	agent_pump(a);
}

void agent_backend_drain(struct agent *a, const char *spec, bool is_drained,
			 const struct agent_order *order, agent_cb cb, void *arg)
{
	char override[AGENT_ORDER_KEY_MAX], text[AGENT_TEXT_MAX];
	bool is_timed = is_drained && order->seconds;
	const union fact_value *before = NULL;
	struct agent_named n;
	struct err e = {0};

	agent_ops_refresh(a);
	if (!agent_backend_find(a, spec, &n, &e) || e.code == -ENOENT) {
		agent_order_key(n.node, n.key, override);
		before = agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, override);
	}
	/* An order may outlive its backend, or concern one that a summary doesn't name: it can be taken back or renewed. */
	if (e.code && (!before || (is_drained && !a->regions))) {
		agent_ops_refuse(cb, arg, e.code, "%s", e.text);
		return;
	}
	snprintf(text, sizeof(text), "backend %s/%s %s%s", n.node, n.key,
		 is_drained ? "is draining" : "is no longer drained",
		 is_timed ? " until the drain expires" : "");
	/* Only an override can expire, so a drain with an expiry is an override alone. */
	if (n.own && !n.own->model.is_draining && is_drained && !is_timed)
		drain_own(n.own, override, order, text, cb, arg);
	else if (n.own && n.own->model.is_draining && !is_drained)
		undrain_own(n.own, override, text, cb, arg);
	else if (!is_drained && before)
		(void)agent_ops_commit(a, MODEL_KIND_OVERRIDE, override, NULL, 0, text, cb, arg);
	else if (is_timed || (is_drained && (before ? before->override.expires_unix_s : !n.own)))
		put_override(a, override, order, text, cb, arg);
	else
		agent_ops_refuse(cb, arg, 0, "backend %s/%s: nothing to change", n.node, n.key);
}
