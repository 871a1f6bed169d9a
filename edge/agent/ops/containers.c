/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Makes the backends of one container engine match its report: first what stays, then what goes, then what is new.
 * No write waits for the disk, because the next report restores whatever a crash loses. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/array.h"
#include "edge/base/ephemeral_ports.h"
#include "edge/base/log.h"
#include "edge/health/own_sockets.h"
#include "edge/model/share.h"

#define FAMILIES 2

struct sync {
	struct agent *a;
	struct agent_engine *engine;
	const struct container_entry *
		*kept; /* entries whose containers keep what they have, by name */
	size_t kept_count;
	struct dormant *dormant;
	size_t dormant_count;
	bool is_wanted[DP_LOCAL_MAX];	       /* by the slot of a backend's token */
	const struct container_entry *entries; /* of the report */
	struct agent_containers_result result;
	struct addition *added; /* the entries that need new backends */
	size_t added_count, added_room;
	const char *full_service; /* for which the tables have no room, or NULL */
	struct err full;
};

/* An address of an entry whose service is missing, or has no VIP of that family. */
struct dormant {
	const char *watch, *service;
	size_t family;
	const struct container_entry *entry;
};

struct addition {
	const struct container_entry *entry;
	struct model_declared backend[FAMILIES];
	size_t count;
};

static const struct agent_request by_labels = {.is_automatic = true};

static void refuse(struct sync *s, const struct container_entry *en, const char *why)
{
	agent_engine_add_problem(s->engine, en->container.name, why);
	s->result.refused++;
}

static int put_record(const struct own_backend *o)
{
	uint8_t buf[RECORD_VALUE_MAX];

	return agent_record_put(o->agent, MODEL_KIND_BACKEND, o->key, buf,
				model_backend_encode(&o->model, buf, sizeof(buf)), true);
}

static struct own_backend *holder_of(const struct agent *a, const struct model_backend *b)
{
	char key[MODEL_KEY_MAX];

	return model_backend_key(b, key) ? NULL : agent_own_find(a, key);
}

/* A Service remains the same when its externalTrafficPolicy adds or removes the port in its watch. */
static const char *identity_of(const char *watch)
{
	size_t len = strlen(NODE_PORTS_WATCH);

	return strncmp(watch, NODE_PORTS_WATCH, len) ? watch
						     : watch + len + strcspn(watch + len, ":");
}

/* The labels of a container never change while it runs, so its process identifies them. */
static bool is_same_process(const struct own_backend *o, const struct model_backend *b)
{
	return o->model.container.engine &&
	       !strcmp(identity_of(o->model.watch), identity_of(b->watch));
}

/* A container may need its own connections to become ready. It therefore gets its backends at once, which fail until then. */
static bool is_early(const struct container_entry *en)
{
	return en->settings.is_outbound && en->is_waiting && !en->container.is_stopping;
}

/* Gives a container with the host's network the host's address. Its labels must not publish another program's port. */
static bool place_on_host(const struct agent *a, const struct container_entry *en,
			  struct model_backend *b, const struct model_service *service,
			  struct err *e)
{
	const struct model_node *self = &a->cfg.self;
	bool is_v4 = ip_is_v4(&b->addr), is_new;
	const struct own_backend *o;
	struct err why;
	int err;

	if (!host_main_address(&a->view->host, is_v4, &b->addr))
		b->addr = ip_is_v4(&self->mesh_addr) == is_v4 ? self->mesh_addr : self->mesh_addr2;
	if (ip_is_zero(&b->addr))
		return false;
	agent_backend_name(a, b, service);
	o = holder_of(a, b);
	is_new = !o || !is_same_process(o, b);
	err = own_sockets_check(b, service, is_new ? UINT32_MAX : EPHEMERAL_LO, &why);
	if (!err || (!is_new && err != -EADDRINUSE) || (is_early(en) && err == -ECONNREFUSED))
		return true;
	if (e->code != -EADDRINUSE)
		*e = why;
	return false;
}

/* Node ports are named after the lowest one that the service uses, and keep that name when their Service's ports change. */
static void name_node_ports(const struct agent *a, struct model_backend *b,
			    const struct model_service *service)
{
	struct model_ports l = model_backend_ports(b, service);
	const struct own_backend *o;

	b->port = l.count ? l.port[0].to : b->port_map.pair[0].to;
	o = holder_of(a, b);
	if (o && is_same_process(o, b))
		return;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		if (is_same_process(o, b) && ip_equal(&o->model.addr, &b->addr) &&
		    !strcmp(o->model.service, b->service))
			b->port = o->model.port;
	}
}

static struct model_backend unnamed_backend(const struct sync *s, const struct container_entry *en,
					    size_t family)
{
	struct model_backend b = en->settings;

	b.addr = en->addr[family];
	b.port = en->port;
	b.is_portless = !en->port;
	b.port_map = en->port_map;
	b.container = en->container;
	b.container.engine = s->engine->id;
	if (is_early(en))
		b.container.health = MODEL_CONTAINER_UNHEALTHY;
	memcpy(b.service, en->service, sizeof(b.service));
	memcpy(b.watch, en->watch, sizeof(en->watch));
	return b;
}

/* One backend for each family in which the container has an address and the service has a VIP. e says why one is missing. */
static size_t backends_of(const struct sync *s, const struct container_entry *en,
			  const struct model_service *service, struct model_backend ret[FAMILIES],
			  struct err *e)
{
	size_t count = 0;

	for (size_t i = 0; i < FAMILIES; i++) {
		struct model_backend *b = &ret[count];

		if (!ip_is_unicast(&en->addr[i]) || agent_is_dormant(service, &en->addr[i]))
			continue;
		*b = unnamed_backend(s, en, i);
		if (s->engine->is_kubernetes)
			name_node_ports(s->a, b, service);
		else
			agent_backend_name(s->a, b, service);
		count += !model_is_placeholder(&b->addr) || place_on_host(s->a, en, b, service, e);
	}
	return count;
}

/* ---- what stays */

/* Each stop signal drains a backend once, so that an operator can undrain a container that has survived it. */
static void update(struct sync *s, struct own_backend *o, const struct container_entry *en)
{
	const struct model_container *now = &en->container;
	struct model_container *c = &o->model.container;
	const struct model_backend before = o->model;
	uint8_t stop_count = o->stop_count;

	s->is_wanted[DP_TOKEN_SLOT(o->model.token)] = true;
	o->model.is_draining |= now->is_stopping &&
				(!c->is_stopping || (stop_count && stop_count != en->stop_count));
	o->stop_count = en->stop_count;
	c->is_stopping = now->is_stopping;
	c->engine = s->engine->id;
	if (now->health != MODEL_CONTAINER_STARTING && !is_early(en))
		c->health = now->health;
	snprintf(c->name, sizeof(c->name), "%s", now->name);
	/* Earlier releases stored a container without edge.port as a backend with a port. */
	o->model.is_portless |= !en->port && !strcmp(en->service, o->model.service);
	if (o->model.is_draining == before.is_draining &&
	    o->model.is_portless == before.is_portless &&
	    c->is_stopping == before.container.is_stopping &&
	    c->engine == before.container.engine && c->health == before.container.health &&
	    !strcmp(c->name, before.container.name))
		return;
	if (put_record(o)) { /* the next report tries again */
		o->model = before;
		o->stop_count = stop_count;
		s->result.refused++;
		return;
	}
	agent_own_unwritten(o);
	if (o->model.is_draining && !before.is_draining)
		agent_log("info", "container_stopping", "container=\"%s\" backend=%s", c->name,
			  o->key);
	if (c->health != before.container.health)
		agent_health_update(o, uv_hrtime());
}

/* Unlike a container's labels, a Service and its pods change while the backend lives. `service` is NULL for a dormant backend. */
static void update_node_ports(struct sync *s, struct own_backend *o,
			      const struct container_entry *en,
			      const struct model_backend *declared,
			      const struct model_service *service)
{
	const struct model_backend before = o->model;
	bool is_kept = en->is_kept || !service;
	struct model_backend b = is_kept ? before : *declared;
	uint8_t was[RECORD_VALUE_MAX], is[RECORD_VALUE_MAX];
	/* kube-proxy does not serve the pods of a waiting entry yet, so only bad news about them applies. */
	const struct model_backend *pods =
		en->is_waiting && !en->container.is_stopping ? &before : declared;
	int len;

	o->no_pods_ms = en->has_no_pods ? o->no_pods_ms ?: agent_now_ms(s->a) : 0;
	o->is_vacant &= en->has_no_pods;
	if (o->is_vacant)
		return;
	s->result.is_lingering[en - s->entries] = en->has_no_pods;
	s->is_wanted[DP_TOKEN_SLOT(before.token)] = true;
	agent_pods_set(o, &en->pods);
	b.port_map = declared->port_map;
	memcpy(b.watch, declared->watch, sizeof(b.watch));
	b.container.is_stopping = pods->container.is_stopping;
	b.intake.is_terminating = pods->intake.is_terminating;
	/* Without a serving pod, kube-proxy also drops open UDP flows. Only a failure moves them. */
	b.container.health = b.container.is_stopping && !b.intake.is_terminating
				     ? MODEL_CONTAINER_UNHEALTHY
				     : MODEL_CONTAINER_HEALTHY;
	b.is_draining = b.container.is_stopping == before.container.is_stopping
				? before.is_draining
				: b.container.is_stopping;
	if (before.label_weight == declared->weight && !is_kept)
		agent_weight_set(&b, before.weight);
	b.token = before.token;
	b.weight_order = before.weight_order;
	if (service)
		model_backend_inherit_check(&b, service);
	len = model_backend_encode(&b, is, sizeof(is));
	if (len > 0 && len == model_backend_encode(&before, was, sizeof(was)) &&
	    !memcmp(was, is, (size_t)len))
		return;
	agent_own_change(o, &b);
	if (put_record(o)) { /* the next report tries again */
		agent_own_change(o, &before);
		s->result.refused++;
	} else if (b.container.health != before.container.health) {
		agent_health_update(o, uv_hrtime());
	}
}

static int compare_entries(const void *x, const void *y)
{
	return strcmp((*(const struct container_entry *const *)x)->container.name,
		      (*(const struct container_entry *const *)y)->container.name);
}

static int compare_name(const void *name, const void *entry)
{
	return strcmp(name, (*(const struct container_entry *const *)entry)->container.name);
}

static void match_entry(struct sync *s, const struct container_entry *en)
{
	const struct model_service *service = agent_service_find(s->a, en->service);
	struct model_backend b[FAMILIES];
	size_t count = service ? backends_of(s, en, service, b, &(struct err){0}) : 0;

	for (size_t i = 0; i < count; i++) {
		struct own_backend *o = holder_of(s->a, &b[i]);

		if (!o || !is_same_process(o, &b[i]))
			continue;
		if (s->engine->is_kubernetes)
			update_node_ports(s, o, en, &b[i], service);
		else
			update(s, o, en);
	}
	for (size_t i = 0; i < FAMILIES; i++)
		if (ip_is_unicast(&en->addr[i]) && agent_is_dormant(service, &en->addr[i]))
			s->dormant[s->dormant_count++] =
				(struct dormant){en->watch, en->service, i, en};
	if (en->is_kept && !s->engine->is_kubernetes)
		s->kept[s->kept_count++] = en;
}

static void match_kept(struct sync *s)
{
	struct own_backend *o;

	qsort(s->kept, s->kept_count, sizeof(struct container_entry *), compare_entries);
	TAILQ_FOREACH(o, &s->a->backends->own, link)
	{
		const struct container_entry **en =
			bsearch(o->model.container.name, s->kept, s->kept_count,
				sizeof(struct container_entry *), compare_name);

		if (en && o->model.container.engine == s->engine->id)
			update(s, o, *en);
	}
}

static int compare_dormant(const void *x, const void *y)
{
	const struct dormant *a = x, *b = y;

	if (a->family != b->family)
		return a->family < b->family ? -1 : 1;
	return strcmp(identity_of(a->watch), identity_of(b->watch))
		       ?: strcmp(a->service, b->service);
}

/* Backends outlive their service, so that an undo finds their connections open. Their names depend on the service, so they are
 * found by their process. */
static void match_dormant(struct sync *s)
{
	struct own_backend *o;

	qsort(s->dormant, s->dormant_count, sizeof(*s->dormant), compare_dormant);
	TAILQ_FOREACH(o, &s->a->backends->own, link)
	{
		const struct dormant key = {o->model.watch, o->model.service,
					    !ip_is_v4(&o->model.addr), NULL};
		const struct dormant *d =
			bsearch(&key, s->dormant, s->dormant_count, sizeof(key), compare_dormant);
		struct model_backend b;

		if (!d || o->model.container.engine != s->engine->id)
			continue;
		b = unnamed_backend(s, d->entry, d->family);
		if (!model_is_placeholder(&b.addr) && !ip_equal(&b.addr, &o->model.addr))
			continue;
		if (s->engine->is_kubernetes)
			update_node_ports(s, o, d->entry, &b, NULL);
		else
			update(s, o, d->entry);
	}
}

/* ---- what goes */

static struct kept_weight *find_weight(struct ops_state *ops, const struct model_backend *b)
{
	for (struct kept_weight *w = ops->kept_weight; w < ops->kept_weight + KEPT_WEIGHTS_MAX; w++)
		if (!strcmp(w->container, b->container.name) && !strcmp(w->service, b->service) &&
		    w->is_v4 == ip_is_v4(&b->addr))
			return w;
	return NULL;
}

static void keep_weight(struct ops_state *ops, const struct model_backend *b)
{
	struct kept_weight *w = find_weight(ops, b);

	if (!w && !b->label_weight)
		return;
	if (!w)
		w = &ops->kept_weight[ops->kept_weight_count++ % KEPT_WEIGHTS_MAX];
	*w = (struct kept_weight){
		.weight = b->weight, .label_weight = b->label_weight, .is_v4 = ip_is_v4(&b->addr)};
	memcpy(w->container, b->container.name, sizeof(w->container));
	memcpy(w->service, b->service, sizeof(w->service));
}

static bool is_switched_on(const struct agent *a, bool is_kubernetes)
{
	return is_kubernetes ? a->cfg.has_kubernetes : a->cfg.has_containers;
}

/* engine 0 stands for all engines whose discovery is switched off. Returns false if the backends could not be removed. */
static bool remove_unwanted(struct agent *a, uint32_t engine, const bool is_wanted[DP_LOCAL_MAX])
{
	struct agent_changes c = {.agent = a, .request = &by_labels};
	const struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		uint32_t slot = DP_TOKEN_SLOT(o->model.token), its = o->model.container.engine;

		if (!its || (engine ? its != engine || is_wanted[slot]
				    : is_switched_on(a, model_is_node_port(&o->model.port_map))))
			continue;
		agent_log("info", "container_removed", "container=\"%s\" backend=%s",
			  o->model.container.name, o->key);
		keep_weight(a->ops, &o->model);
		agent_change(&c, MODEL_KIND_BACKEND, o->key, NULL);
	}
	return c.count ? !agent_commit(&c, "") : !c.fault_count;
}

/* ---- what is new */

static bool is_running(const char watch[MODEL_WATCH_MAX])
{
	char now[MODEL_WATCH_MAX];

	snprintf(now, sizeof(now), "pid:%ld", strtol(watch + strlen("pid:"), NULL, 10));
	return !watch_complete(now, NULL) && !strcmp(now, watch);
}

static int refuse_held(const struct own_backend *o, struct err *e)
{
	return err_set(e, -EEXIST, "backend %.90s already exists, and comes from %s%s", o->key,
		       o->model.container.engine ? "container " : "",
		       o->model.container.engine ? o->model.container.name
		       : o->model.is_from_file	 ? "a file in services.d"
						 : "edgectl");
}

static int plan_backend(const struct agent *a, struct addition *x, struct model_backend b,
			struct err *e)
{
	const struct own_backend *o = holder_of(a, &b);
	const struct kept_weight *kept;
	uint8_t buf[RECORD_VALUE_MAX];

	if ((o && is_same_process(o, &b)) ||
	    (!model_is_node_port(&b.port_map) && !is_running(b.watch)))
		return 0;
	if (o)
		return refuse_held(o, e);
	kept = find_weight(a->ops, &b);
	if (kept && kept->label_weight == b.weight)
		agent_weight_set(&b, kept->weight);
	if (model_backend_encode(&b, buf, sizeof(buf)) == -EMSGSIZE)
		return err_set(e, -EMSGSIZE, "label edge.check: the check is too long");
	x->backend[x->count++] = (struct model_declared){MODEL_KIND_BACKEND, .backend = b};
	return 0;
}

static int commit_additions(struct agent *a, const struct addition *first, size_t count,
			    struct err *e)
{
	struct agent_changes c = {.agent = a, .request = &by_labels};

	agent_ops_refresh(a);
	for (const struct addition *x = first; x < first + count; x++)
		for (size_t i = 0; i < x->count; i++)
			if (agent_change_put(&c, &x->backend[i])->was)
				refuse_held(holder_of(a, &x->backend[i].backend), e);
	if (!e->code && (agent_command_check(&c) || agent_changes_do(&c, "")))
		*e = c.fault;
	for (size_t i = 0; !e->code && i < c.count; i++)
		agent_log("info", "container_added", "container=\"%s\" backend=%s",
			  c.one[i].is->backend.container.name, c.one[i].key);
	agent_changes_free(&c);
	return e->code;
}

/* Each change set costs a computation of routes, so containers share one. A refused set is halved until its fault is found. */
static void add_all(struct sync *s)
{
	for (size_t at = 0, count = s->added_count; at < s->added_count;) {
		const struct container_entry *en = s->added[at].entry;
		struct err e = {0};

		count = MIN(count, s->added_count - at);
		if (s->full_service && !strcmp(s->full_service, en->service)) {
			refuse(s, en, s->full.text);
			at++;
		} else if (!commit_additions(s->a, s->added + at, count, &e)) {
			at += count;
			count *= 2;
		} else if (count > 1) {
			count /= 2;
		} else {
			s->full_service = e.code == -ENOSPC ? en->service : NULL;
			s->full = e;
			refuse(s, en, e.text);
			at++;
		}
	}
}

/* The backend serves all the same, because the service may have lost the port while the container ran. */
static void check_port_map(struct sync *s, const struct model_backend *b,
			   const struct model_service *service)
{
	struct model_ports l = model_backend_ports(b, service);
	char text[CONTAINER_TEXT_MAX];

	for (size_t i = 0; i < MODEL_PORTS_MAX && b->port_map.pair[i].from; i++) {
		size_t at = 0;

		while (at < l.count && l.port[at].ports.lo != b->port_map.pair[i].from)
			at++;
		if (at < l.count)
			continue;
		snprintf(text, sizeof(text),
			 "label edge.port: no port or range of service %s begins at %u", b->service,
			 b->port_map.pair[i].from);
		agent_engine_add_problem(s->engine, b->container.name, text);
	}
}

static void add_entry(struct sync *s, const struct container_entry *en)
{
	const struct model_service *service = agent_service_find(s->a, en->service);
	struct model_backend b[FAMILIES];
	struct addition x = {.entry = en};
	struct err e = {0};
	size_t count;

	if (s->engine->is_kubernetes && (en->is_kept || en->container.is_stopping))
		return;
	if (!service) {
		err_set(&e, -ENOENT, "label edge.service: there is no service %s yet", en->service);
		refuse(s, en, e.text);
		return;
	}
	count = backends_of(s, en, service, b, &e);
	if (e.code == -ECONNREFUSED && en->is_waiting)
		return;
	if (e.code == -ECONNREFUSED && count)
		e.code = 0; /* it listens in one family */
	if (!count && !e.code)
		err_set(&e, -EINVAL,
			"it does not listen on an IPv%d address, and service %s has only such VIPs",
			model_service_has_family(service, 4) ? 4 : 6, en->service);
	for (size_t i = 0; i < count && (!en->is_waiting || is_early(en)); i++)
		(void)plan_backend(s->a, &x, b[i], &e); /* e keeps a failure */
	if (x.count && !ARRAY_GROW(&s->added, s->added_count, &s->added_room))
		err_set(&e, -ENOMEM, "out of memory");
	else if (x.count)
		s->added[s->added_count++] = x;
	if (e.code)
		refuse(s, en, e.text);
	else if (!s->engine->is_kubernetes)
		check_port_map(s, &b[0], service);
}

/* ---- reports */

static void apply_listing(struct sync *s, const struct container_report *report)
{
	agent_ops_refresh(s->a);
	for (size_t i = 0; i < report->count; i++)
		match_entry(s, &report->entry[i]);
	match_kept(s);
	match_dormant(s);
	s->result.refused += !remove_unwanted(s->a, s->engine->id, s->is_wanted);
	for (size_t i = 0; i < report->count; i++) {
		const struct container_entry *en = &report->entry[i];

		if (en->problem[0])
			agent_engine_add_problem(s->engine, en->container.name, en->problem);
		if (en->service[0])
			add_entry(s, en);
	}
	add_all(s);
	agent_ops_refresh(s->a); /* a drain takes effect now, not after the coalescing delay */
}

static void postpone_listing(struct sync *s, const struct container_report *report)
{
	s->result.refused = 1;
	for (size_t i = 0; i < report->count; i++)
		s->result.is_lingering[i] = report->entry[i].has_no_pods;
}

int agent_containers_report(struct agent *a, const struct container_report *report,
			    struct agent_containers_result *ret_result, struct err *e)
{
	struct sync s = {.a = a, .entries = report->entry};

	if (!is_switched_on(a, report->is_kubernetes))
		return err_set(e, -EPERM, "edged was started without [%s] allow: restart edged",
			       report->is_kubernetes ? "kubernetes" : "containers");
	s.engine = agent_engine_note(a, report);
	if (!s.engine)
		return err_set(e, -ENOSPC, "more than %d container engines", AGENT_ENGINES_MAX);
	s.kept = calloc(report->count + 1, sizeof(struct container_entry *));
	s.dormant = calloc(FAMILIES * report->count + 1, sizeof(*s.dormant));
	if (!s.kept || !s.dormant) {
		free(s.kept);
		free(s.dormant);
		return err_set(e, -ENOMEM, "out of memory");
	}
	/* A node that has lost its database would give out the tokens of its lost backends again. */
	if (report->outcome == CONTAINER_LISTED && agent_awaits_own(a))
		postpone_listing(&s, report);
	else if (report->outcome == CONTAINER_LISTED)
		apply_listing(&s, report);
	if (report->is_kubernetes)
		agent_node_ports_reported(a, report->outcome == CONTAINER_LISTED);
	s.result.problems = &s.engine->problems;
	free(s.kept);
	free(s.dormant);
	free(s.added);
	*ret_result = s.result;
	return 0;
}

void agent_containers_tick(struct agent *a)
{
	if (!a->ops->has_no_containers && a->loop)
		a->ops->has_no_containers =
			remove_unwanted(a, 0, NULL) && !a->backends->is_recalling;
}
