/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The rules of the backends in a change set, and of this node's backends whose service changes. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/settings.h"
#include "edge/base/array.h"
#include "edge/model/share.h"
#include "edge/route/shares.h"

typedef int rule_fn(struct agent *a, const struct model_backend *b, const struct model_service *s,
		    struct err *e);

static int check_fit(struct agent *a, const struct model_backend *b, const struct model_service *s,
		     struct err *e)
{
	(void)a;
	if (!s)
		return err_set(e, -ENOENT, "there is no service %s; add the service first",
			       b->service);
	if ((!b->port && !b->is_portless) || !b->weight || b->weight > MODEL_WEIGHT_MAX)
		return err_set(e, -EINVAL,
			       "backend port %u weight %u: expected a port above 0 and a weight of "
			       "1 to %d",
			       b->port, b->weight, MODEL_WEIGHT_MAX);
	return model_backend_fits(b, s, e);
}

static int check_program(struct agent *a, const struct model_backend *b,
			 const struct model_service *s, struct err *e)
{
	(void)s;
	return check_pool_allows(a->checks, &b->check, e);
}

static int check_proxy(struct agent *a, const struct model_backend *b,
		       const struct model_service *s, struct err *e)
{
	struct model_target target;
	struct route_shares shares;
	struct deliver_way way;
	bool is_shared;

	if (!b->proxy[0] || !s)
		return 0;
	target = model_proxy_target(b, s);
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
	return agent_proxy_check_ports(a, b, s, e);
}

/* A tied backend can be changed while its container is away, because the tie keeps other containers out. */
static int check_way(struct agent *a, const struct model_backend *b, const struct model_service *s,
		     struct err *e)
{
	char key[MODEL_KEY_MAX];
	const struct own_backend *o = model_backend_key(b, key) ? NULL : agent_own_find(a, key);
	bool is_tied = o && o->model.container_id;
	struct deliver_way way = {0};
	int err = deliver_find(&b->addr, a->cfg.bridge, a->cfg.bridge_count, &way, e);

	if ((err && !o) || agent_block_admit(a, b, s, way.ifindex || is_tied, e))
		return e->code;
	if (err || !way.ifindex || (is_tied && !strcmp(o->model.watch, b->watch)))
		return 0;
	return agent_tie_admit(a, b, way.ifindex, e);
}

/* was.backend is NULL for a new backend. */
static bool breaks(struct agent *a, rule_fn *rule, struct agent_binding was,
		   struct agent_binding is, struct err *e)
{
	struct err old;

	return rule(a, is.backend, is.service, e) &&
	       !(was.backend && rule(a, was.backend, was.service, &old) &&
		 !strcmp(old.text, e->text));
}

/* A check can name any port of the relay's target. */
bool agent_backend_needs_root(const struct model_backend *was, const struct model_backend *b)
{
	char one[MODEL_CHECK_TEXT_MAX], two[MODEL_CHECK_TEXT_MAX];

	return b->proxy[0] &&
	       (!was || strcmp(was->proxy, b->proxy) != 0 ||
		was->has_proxy_protocol != b->has_proxy_protocol ||
		memcmp(&was->ports, &b->ports, sizeof(b->ports)) != 0 ||
		model_backend_declares_check(was) != model_backend_declares_check(b) ||
		(model_backend_declares_check(b) && strcmp(model_check_text(&was->check, one),
							   model_check_text(&b->check, two)) != 0));
}

/* ---- claims: a part of the service's ports, or a QUIC id */

struct claims { /* of all backends after the change, ordered by service */
	struct claim {
		struct model_brief backend;
		const char *node;
	} * claim;
	size_t count, room;
};

static bool add_claim(struct claims *l, struct model_brief b, const char *node)
{
	if (!b.ports.lo && !b.quic_id)
		return true;
	if (!ARRAY_GROW(&l->claim, l->count, &l->room))
		return false;
	l->claim[l->count++] = (struct claim){b, node};
	return true;
}

static int compare_claims(const void *a, const void *b)
{
	return strcmp(((const struct claim *)a)->backend.service,
		      ((const struct claim *)b)->backend.service);
}

static bool list_claims(const struct agent_changes *c, struct claims *l)
{
	const struct agent *a = c->agent;
	const struct route_view *v = &a->world->view;
	const char *only = c->count == 1 ? c->one->is->backend.service : NULL;
	char key[MODEL_KEY_MAX];

	for (const struct route_backend *b = v->backend; b < v->backend + v->backend_count; b++) {
		const struct route_node *n = &v->node[b->node_idx];
		bool is_own = !node_id_cmp(&n->id, &a->self);

		if (only ? strcmp(b->backend.service, only) != 0
			 : is_own && agent_change_find(c, MODEL_KIND_BACKEND,
						       route_backend_key(b, key)))
			continue;
		if (!add_claim(l, b->backend, is_own ? a->cfg.self.name : n->node.name))
			return false;
	}
	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++)
		if (one->kind == MODEL_KIND_BACKEND && one->is &&
		    !add_claim(l, model_brief_of(&one->is->backend), a->cfg.self.name))
			return false;
	if (l->claim && !only)
		qsort(l->claim, l->count, sizeof(*l->claim), compare_claims);
	return l->claim;
}

/* A server that listens on both families may have one QUIC id for its two backends. */
static int check_claim(const struct agent *a, const struct model_brief *b,
		       const struct claim *other, struct err *e)
{
	const struct model_brief *has = &other->backend;
	bool is_own = other->node == a->cfg.self.name;
	bool overlaps = b->ports.lo && has->ports.lo && b->ports.lo <= has->ports.hi &&
			has->ports.lo <= b->ports.hi &&
			memcmp(&b->ports, &has->ports, sizeof(b->ports)) != 0;
	char ip[IP_TEXT_MAX];

	if ((!overlaps && (!b->quic_id || has->quic_id != b->quic_id)) ||
	    ip_is_v4(&has->addr) != ip_is_v4(&b->addr) ||
	    (is_own && has->port == b->port && ip_equal(&has->addr, &b->addr)))
		return 0;
	if (overlaps)
		return err_set(e, -EINVAL,
			       "ports %u-%u: a backend of %s serves %u-%u; use the same range, or "
			       "one that does not overlap it",
			       b->ports.lo, b->ports.hi, is_own ? "this node" : other->node,
			       has->ports.lo, has->ports.hi);
	return err_set(e, -EEXIST, "quic id %08x is already used by node %s's backend %s:%u",
		       b->quic_id, other->node, ip_text(&has->addr, ip), has->port);
}

static int check_claims(const struct agent_changes *c, struct claims *l,
			const struct agent_change_one *one, struct err *e)
{
	struct model_brief b = model_brief_of(&one->is->backend);
	size_t at, end;

	if (one->was && one->was->backend.quic_id == b.quic_id)
		b.quic_id = 0;
	if (one->was && !memcmp(&one->was->backend.ports, &b.ports, sizeof(b.ports)))
		b.ports.lo = 0;
	if (!b.ports.lo && !b.quic_id)
		return 0;
	if (!l->claim && !list_claims(c, l))
		return err_set(e, -ENOMEM, "out of memory");
	ARRAY_LOWER_BOUND(at, l->count, strcmp(l->claim[at].backend.service, b.service) < 0);
	ARRAY_LOWER_BOUND(end, l->count, strcmp(l->claim[end].backend.service, b.service) <= 0);
	for (; at < end; at++)
		if (check_claim(c->agent, &b, &l->claim[at], e))
			return e->code;
	return 0;
}

/* ---- the set */

static int check_backend(const struct agent_changes *c, struct claims *claims,
			 struct agent_change_one *one, struct err *e)
{
	static rule_fn *const rules[] = {check_fit, check_program, check_proxy, check_way};
	struct model_backend *b = &one->is->backend;
	struct agent *a = c->agent;
	struct agent_binding is = {b, agent_service_after(c, b->service)};
	struct agent_binding was = {one->was ? &one->was->backend : NULL,
				    agent_service_find(a, b->service)};

	if (!c->request->is_root && agent_backend_needs_root(was.backend, b))
		return err_set(e, -EACCES, "only root can add or change a proxied backend");
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
		if (!(c->is_former_state && !b->proxy[0] && rules[i] == check_fit) &&
		    breaks(a, rules[i], was, is, e))
			return e->code;
	if (check_claims(c, claims, one, e))
		return e->code;
	if ((!was.backend || strcmp(was.backend->watch, b->watch) != 0) &&
	    watch_complete(b->watch, e))
		return e->code;
	if (!was.backend && is.service)
		(void)agent_relay_port_check(a, is, &one->warning);
	else if (was.service && is.service)
		(void)agent_move_check(c, agent_world_node(a->world, &a->self), was, is,
				       &one->warning);
	return 0;
}

/* Only its own node knows whether the address, the process and the program of a backend are there. */
static int check_remote(const struct agent_changes *c, struct agent_change_one *one, struct err *e)
{
	const struct model_backend *b = &one->is->backend;
	struct agent_binding is = {b, agent_service_after(c, b->service)};
	struct agent_binding was = {one->was ? &one->was->backend : NULL,
				    agent_service_find(c->agent, b->service)};

	if (was.backend && was.service && is.service)
		(void)agent_move_check(c, agent_changes_remote(c), was, is, &one->warning);
	return !c->is_former_state && breaks(c->agent, check_fit, was, is, e) ? e->code : 0;
}

/* Checks the backends that stay, against the new VIPs and ports of their services. */
static void check_dependants(struct agent_changes *c)
{
	const struct own_backend *o;
	struct err e;

	TAILQ_FOREACH(o, &c->agent->backends->own, link)
	{
		const struct model_backend *b = &o->model;
		struct agent_change_one *s = agent_change_find(c, MODEL_KIND_SERVICE, b->service);

		if (!s || !s->is_rebound || agent_change_find(c, MODEL_KIND_BACKEND, o->key) ||
		    model_backend_fits(b, &s->was->service, NULL))
			continue;
		const struct agent_binding was = {b, &s->was->service}, is = {b, &s->is->service};

		/* A container's backend is dormant without a VIP of its family. */
		if (b->container.engine &&
		    !model_service_has_family(is.service, ip_is_v4(&b->addr) ? 4 : 6))
			continue;
		if ((!c->is_former_state && model_backend_fits(b, is.service, &e)) ||
		    breaks(c->agent, check_proxy, was, is, &e)) {
			agent_changes_fault(c, s->want, e.code, "%s", e.text);
			s->is_rebound = false; /* one fault for each service is enough */
		}
	}
}

void agent_check_backends(struct agent_changes *c)
{
	struct claims claims = {0};
	bool has_dependants = false;
	struct err e;

	for (struct agent_change_one *one = c->one; one < c->one + c->count; one++) {
		has_dependants |= one->is_rebound;
		if (one->is &&
		    ((one->kind == MODEL_KIND_BACKEND && check_backend(c, &claims, one, &e)) ||
		     (one->kind == AGENT_KIND_REMOTE_BACKEND && check_remote(c, one, &e))))
			agent_changes_fault(c, one->want, e.code, "%s", e.text);
	}
	free(claims.claim);
	if (has_dependants)
		check_dependants(c);
}
