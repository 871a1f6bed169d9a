/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Moves the backends with follows_host, and the relay's targets on this machine, to the machine's new address.
 * The address is part of a backend's key, so a move adds one backend and removes the other. */
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/log.h"

#define RETRY_MS 10000 /* after a failed move */

static void on_step(int status, const char *text, void *arg)
{
	(void)arg;
	if (status)
		agent_log("warn", "backend_moved", "error=\"%s\"", text);
}

static void copy_drain(struct agent_changes *c, const struct own_backend *old, const char *key)
{
	struct agent *a = c->agent;
	char order_key[AGENT_ORDER_KEY_MAX];
	struct model_override was = {0};
	struct agent_order order = {.author = was.author, .reason = was.reason};

	agent_order_key(a->cfg.self.name, old->key, order_key);
	if (agent_override_stands(a, order_key)) {
		const struct fact *f = agent_fact_get(a, NULL, MODEL_KIND_OVERRIDE, order_key);

		was = f->u->override;
		if (was.expires_unix_s)
			order.seconds = (uint32_t)(agent_drain_left_ms(a, f) / 1000 + 1);
	}
	agent_order_key(a->cfg.self.name, key, order_key);
	if (was.is_drained && agent_may_lease(a, &a->self))
		agent_change_drain(c, order_key, &order);
}

/* The lost address may go to another machine, which must not get the relay's clients. */
static void move_targets(struct agent *a, const struct ip_addr *from, const struct ip_addr *to)
{
	char was[IP_TEXT_MAX], now[IP_TEXT_MAX];
	size_t len = strlen(model_backend_addr_text(from, 0, was));
	struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own_awake, awake)
	{
		struct model_backend b = o->model;

		if (strncmp(b.proxy, was, len) != 0 || b.proxy[len] != ':' || b.is_from_file ||
		    ip_equal(&b.addr, to) || agent_host_has(a, from) ||
		    snprintf(b.proxy, sizeof(b.proxy), "%s%s", model_backend_addr_text(to, 0, now),
			     o->model.proxy + len) >= (int)sizeof(b.proxy))
			continue;
		agent_log("info", "backend_moved", "backend=%s proxy=%s", o->key, b.proxy);
		agent_own_change(o, &b);
		on_step(agent_own_save(o), "the new target cannot be stored", NULL);
	}
}

static void follow_main_address(struct agent *a, bool is_v6)
{
	struct ip_addr *addr = &a->ops->main_addr[is_v6], was = *addr;

	if (a->view->host.has_default[is_v6] && !agent_host_has(a, &was) &&
	    host_main_address(&a->view->host, !is_v6, addr))
		move_targets(a, &was, addr);
}

/* Returns true if the list of backends may have changed. */
static bool move(struct agent *a, const struct own_backend *old)
{
	static const struct agent_request q = {
		.cb = on_step, .is_root = true, .is_automatic = true};
	const struct model_service *s = agent_service_find(a, old->model.service);
	struct model_declared d = {.kind = MODEL_KIND_BACKEND, .backend = old->model};
	char from[MODEL_KEY_MAX], to[MODEL_KEY_MAX], order_key[AGENT_ORDER_KEY_MAX];
	struct agent_changes c = {.agent = a, .request = &q};
	struct model_backend *b = &d.backend;
	const union fact_value *drain;
	struct deliver_way way;

	if (!s || !host_main_address(&a->view->host, ip_is_v4(&b->addr), &b->addr) ||
	    ip_equal(&b->addr, &old->model.addr) || deliver_find(&b->addr, NULL, 0, &way, NULL))
		return false;
	agent_backend_name(a, b, s);
	move_targets(a, &old->model.addr, &b->addr); /* for a change while edged was stopped */
	agent_ops_refresh(a);
	snprintf(from, sizeof(from), "%s", old->key);
	agent_order_key(a->cfg.self.name, old->key, order_key);
	drain = agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, order_key);
	b->is_draining |= drain && !drain->override.expires_unix_s;
	if (!agent_own_find(a, model_object_key(&d, to)))
		agent_change_put(&c, &d);
	copy_drain(&c, old, to);
	agent_change(&c, d.kind, from, NULL);
	if (agent_commit(&c, ""))
		a->ops->follow_after_ms = agent_now_ms(a) + RETRY_MS;
	else
		agent_log("info", "backend_moved", "from=%s to=%s", from, to);
	return true;
}

void agent_backends_follow_host(struct agent *a)
{
	const struct own_backend *o;

	follow_main_address(a, false);
	follow_main_address(a, true);
	if (agent_now_ms(a) < a->ops->follow_after_ms)
		return;
	TAILQ_FOREACH(o, &a->backends->own_awake, awake)
	{
		if (o->model.follows_host && !o->has_way && move(a, o))
			return; /* the next tick continues */
	}
}
