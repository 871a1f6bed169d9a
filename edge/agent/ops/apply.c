/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Declared services, backends and filters against those that are there: what comes, changes and goes is found, each thing is checked
 * in the state that all of it leads to. apply_do.c does it. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/array.h"

struct wanted {
	char name[MODEL_DECLARED_NAME_MAX];
	const struct model_declared *is;
	UT_hash_handle hh;
};

struct placed {
	const struct model_backend *is;
	const char *node; /* NULL: this one */
};

struct vip_use {
	struct ip_addr vip; /* first, for route_vip_cmp() */
	const struct model_service *service;
};

/* How things will be. */
struct after {
	struct agent *a;
	const struct agent_apply *p;
	struct agent_changes *c;
	struct wanted *wanted, *by_name;
	const struct model_service **service; /* by name */
	size_t service_count;
	struct vip_use *use; /* of these, by VIP */
	size_t use_count;
	/* This node's, and those of others that have a claim; by service, those with a claim first. */
	struct placed *backend;
	struct model_backend *claimant; /* room for those of other nodes */
	size_t backend_count, filter_count;
};

__attribute__((format(printf, 3, 4))) static void fault(struct after *f, size_t i, const char *fmt,
							...)
{
	char text[AGENT_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	f->c->fault_count++;
	f->p->fault_cb(i, text, f->p->arg);
}

static const struct model_declared *find_wanted(const struct after *f,
						const struct model_declared *d)
{
	char name[MODEL_DECLARED_NAME_MAX];
	struct wanted *w;

	model_declared_name(d, name);
	HASH_FIND_STR(f->by_name, name, w);
	return w ? w->is : NULL;
}

/* ---- what is there */

static struct model_declared of_fact(const struct fact *f)
{
	struct model_declared d;

	memset(&d, 0, sizeof(d));
	d.kind = f->blob->id.kind;
	if (d.kind == MODEL_KIND_SERVICE)
		d.service = f->u->service;
	else
		d.filter = f->u->filter;
	return d;
}

static struct model_declared of_own(const struct own_backend *o)
{
	struct model_declared d;

	memset(&d, 0, sizeof(d));
	d.kind = MODEL_KIND_BACKEND;
	d.backend = o->model;
	return d;
}

/* False: there is none of its name. */
static bool find_present(const struct agent *a, const struct model_declared *d,
			 struct model_declared *ret_was, struct own_backend **ret_own)
{
	const union fact_value *v = NULL;
	char key[MODEL_KEY_MAX];
	struct model_declared was;

	memset(&was, 0, sizeof(was));
	was.kind = d->kind;
	*ret_own = NULL;
	if (d->kind == MODEL_KIND_BACKEND) {
		if (!model_backend_key(&d->backend, key))
			*ret_own = agent_own_find(a, key);
		if (!*ret_own)
			return false;
		was = of_own(*ret_own);
	} else if (d->kind == MODEL_KIND_SERVICE) {
		v = agent_fact_find(a, NULL, d->kind, d->service.name);
		if (!v)
			return false;
		was.service = v->service;
	} else {
		v = agent_fact_find(a, NULL, d->kind, model_filter_key(&d->filter, key));
		if (!v)
			return false;
		was.filter = v->filter;
	}
	*ret_was = was;
	return true;
}

/* ---- the difference */

/* Copies what is there now. On failure agent_changes_free() frees what was allocated. */
static int keep_was(const struct agent *a, const struct model_declared *was,
		    struct agent_change_one *one)
{
	uint8_t buf[RECORD_VALUE_MAX], merged[RECORD_VALUE_MAX];
	int len = agent_declared_encode(was, buf), merged_len;
	char key[MODEL_KEY_MAX];

	if (len < 0)
		return len;
	merged_len =
		agent_record_merge(a, was->kind, agent_declared_key(was, key), buf, len, merged);
	one->was_len = (size_t)(merged_len < 0 ? len : merged_len);
	one->was_value = malloc(one->was_len);
	one->was = malloc(sizeof(*was));
	if (!one->was || !one->was_value)
		return -ENOMEM;
	memcpy(one->was_value, merged_len < 0 ? buf : merged, one->was_len);
	*one->was = *was;
	return 0;
}

static int add_change(struct after *f, enum agent_change_verb verb, const struct model_declared *is,
		      const struct model_declared *was, size_t want)
{
	struct agent_changes *c = f->c;
	struct agent_change_one *one;

	if (!ARRAY_GROW(&c->one, c->count, &c->room))
		return -ENOMEM;
	one = &c->one[c->count];
	*one = (struct agent_change_one){.verb = verb, .is = is, .want = want};
	c->count++;
	return was ? keep_was(f->a, was, one) : 0;
}

/* "pid:N" is said to be what it was when N is still that process. */
static bool is_same(const struct model_declared *is, const struct model_declared *was)
{
	struct model_declared copy = *is;

	if (is->kind == MODEL_KIND_BACKEND && watch_complete(copy.backend.watch, NULL))
		return false;
	return model_declared_same(&copy, was);
}

static int compare(struct after *f, size_t i)
{
	const struct model_declared *is = &f->p->want[i];
	struct own_backend *own;
	struct model_declared was;

	if (!find_present(f->a, is, &was, &own))
		return add_change(f, AGENT_CHANGE_ADD, is, NULL, i);
	if (own && own->model.container.engine) {
		fault(f, i, "already exists, and comes from container %s",
		      own->model.container.name);
		return 0;
	}
	if (own && own->model.is_from_file && f->p->file) {
		free(own->file);
		own->file = strdup(f->p->file[i]);
	}
	if (is_same(is, &was) && (!own || !f->p->file || own->model.is_from_file))
		return 0;
	if (own && own->model.is_from_file && !f->p->file) {
		fault(f, i, "comes from %s: change it there and reload edged", agent_own_file(own));
		return 0;
	}
	return add_change(f, AGENT_CHANGE_SET, is, &was, i);
}

/* An operator's files, services.d and container labels each prune only their own backends. */
static bool is_prunable(const struct after *f, const struct model_backend *b)
{
	return f->p->is_pruning && !b->container.engine && b->is_from_file == !!f->p->file;
}

static int prune(struct after *f)
{
	const struct own_backend *o;
	struct model_declared was;
	int err = 0;

	if (!f->p->is_pruning)
		return 0;
	TAILQ_FOREACH(o, &f->a->backends->own, link)
	{
		was = of_own(o);
		if (!err && is_prunable(f, &o->model) && !find_wanted(f, &was))
			err = add_change(f, AGENT_CHANGE_RM, NULL, &was, SIZE_MAX);
	}
	for (const struct fact *x = f->a->view->facts; x && !err && !f->p->file; x = x->hh.next) {
		if (x->blob->id.kind != MODEL_KIND_SERVICE && x->blob->id.kind != MODEL_KIND_FILTER)
			continue;
		was = of_fact(x);
		if (!find_wanted(f, &was))
			err = add_change(f, AGENT_CHANGE_RM, NULL, &was, SIZE_MAX);
	}
	return err;
}

/* ---- how it will be */

static int cmp_service(const void *x, const void *y)
{
	return strcmp((*(const struct model_service *const *)x)->name,
		      (*(const struct model_service *const *)y)->name);
}

static int cmp_name(const void *name, const void *y)
{
	return strcmp(name, (*(const struct model_service *const *)y)->name);
}

static const struct model_service *service_after(const struct after *f, const char *name)
{
	const struct model_service **s = bsearch(name, f->service, f->service_count,
						 sizeof(struct model_service *), cmp_name);

	return s ? *s : NULL;
}

static int cmp_placed(const void *x, const void *y)
{
	const struct placed *a = x, *b = y;
	int c = strcmp(a->is->service, b->is->service);

	return c ? c : (int)agent_backend_has_claim(b->is) - (int)agent_backend_has_claim(a->is);
}

/* The first backend of this service or, with is_behind, of a later one. */
static const struct placed *backend_bound(const struct after *f, const char *service,
					  bool is_behind)
{
	size_t lo;

	ARRAY_LOWER_BOUND(lo, f->backend_count,
			  strcmp(f->backend[lo].is->service, service) < (int)is_behind);
	return &f->backend[lo];
}

static int list_vips(struct after *f)
{
	f->use = calloc(f->service_count * MODEL_VIPS_MAX + 1, sizeof(*f->use));
	if (!f->use)
		return -ENOMEM;
	for (size_t i = 0; i < f->service_count; i++)
		for (size_t k = 0; k < f->service[i]->vip_count && k < MODEL_VIPS_MAX; k++)
			f->use[f->use_count++] =
				(struct vip_use){f->service[i]->vip[k], f->service[i]};
	qsort(f->use, f->use_count, sizeof(*f->use), route_vip_cmp);
	return 0;
}

/* What stays as it is, and then what is wanted. */
static int look_ahead(struct after *f)
{
	const struct route_view *v = &f->a->world->view;
	const struct own_backend *o;
	size_t services = 0;

	for (const struct fact *x = f->a->view->facts; x; x = x->hh.next)
		services += x->blob->id.kind == MODEL_KIND_SERVICE;
	f->service = calloc(services + f->p->count + 1, sizeof(struct model_service *));
	f->backend = calloc(f->a->backends->own_count + f->p->count + v->backend_count + 1,
			    sizeof(*f->backend));
	f->claimant = malloc((v->backend_count + 1) * sizeof(*f->claimant));
	if (!f->service || !f->backend || !f->claimant)
		return -ENOMEM;
	for (const struct fact *x = f->a->view->facts; x; x = x->hh.next) {
		struct model_declared d;

		f->filter_count += agent_fact_is_filter(x) && model_filter_is_lease(&x->u->filter);
		if (x->blob->id.kind != MODEL_KIND_SERVICE && x->blob->id.kind != MODEL_KIND_FILTER)
			continue;
		d = of_fact(x);
		if (find_wanted(f, &d) || (f->p->is_pruning && !f->p->file))
			continue;
		if (d.kind == MODEL_KIND_SERVICE)
			f->service[f->service_count++] = &x->u->service;
		else
			f->filter_count++;
	}
	TAILQ_FOREACH(o, &f->a->backends->own, link)
	{
		struct model_declared d = of_own(o);

		if (!find_wanted(f, &d) && !is_prunable(f, &o->model))
			f->backend[f->backend_count++].is = &o->model;
	}
	for (size_t i = 0; i < f->p->count; i++) {
		const struct model_declared *d = &f->p->want[i];

		if (d->kind == MODEL_KIND_SERVICE)
			f->service[f->service_count++] = &d->service;
		else if (d->kind == MODEL_KIND_BACKEND)
			f->backend[f->backend_count++].is = &d->backend;
		else
			f->filter_count++;
	}
	for (size_t i = 0, kept = 0; i < v->backend_count; i++) {
		const struct route_backend *b = &v->backend[i];
		const struct route_node *n = &v->node[b->node_idx];

		if ((!b->backend.ports.lo && !b->backend.quic_id) ||
		    !node_id_cmp(&n->id, &f->a->self))
			continue;
		f->claimant[kept] = route_backend_model(b);
		f->backend[f->backend_count++] =
			(struct placed){&f->claimant[kept++], n->node.name};
	}
	qsort(f->service, f->service_count, sizeof(struct model_service *), cmp_service);
	qsort(f->backend, f->backend_count, sizeof(*f->backend), cmp_placed);
	return list_vips(f);
}

/* ---- checks: in that state */

/* Beside the other services on one of its VIPs. */
static int check_vip(const struct after *f, const struct model_service *s,
		     const struct ip_addr *vip, struct err *e)
{
	const struct vip_use *u = bsearch(vip, f->use, f->use_count, sizeof(*u), route_vip_cmp);
	int err = 0;

	while (u && u > f->use && !route_vip_cmp(u - 1, vip))
		u--;
	for (; u && u < f->use + f->use_count && !route_vip_cmp(u, vip) && !err; u++)
		if (u->service != s)
			err = agent_service_clash(s, u->service, e);
	return err;
}

static void check_service(struct after *f, const struct agent_change_one *c)
{
	const struct model_service *s = &c->is->service;
	const struct placed *b = backend_bound(f, s->name, false),
			    *end = backend_bound(f, s->name, true);
	struct err e = {0};
	int err = agent_service_check(f->a, s, &e);

	for (size_t i = 0; i < s->vip_count && !err; i++)
		err = check_vip(f, s, &s->vip[i], &e);
	/* Those that are wanted are looked at themselves. */
	for (; b < end && !err && c->was; b++) {
		/* A container's backend goes with the last VIP of its family. */
		if (b->is->container.engine &&
		    !model_service_has_family(s, ip_is_v4(&b->is->addr) ? 4 : 6))
			continue;
		if (!b->node && agent_backend_fits(b->is, &c->was->service, NULL) == 0)
			err = agent_backend_fits(b->is, s, &e);
		if (!err && !b->node && b->is->proxy[0])
			err = agent_proxy_check_ports(f->a, b->is, s, &e);
	}
	if (err)
		fault(f, c->want, "%s", e.text);
}

static void check_backend(struct after *f, const struct agent_change_one *c)
{
	const struct model_backend *b = &c->is->backend;
	const struct placed *has = backend_bound(f, b->service, false);
	const struct placed *end =
		agent_backend_has_claim(b) ? backend_bound(f, b->service, true) : has;
	char watch[MODEL_WATCH_MAX];
	struct err e = {0};
	int err = agent_backend_check(f->a, b, service_after(f, b->service), &e);

	if (b->proxy[0] && !f->p->may_proxy && !f->p->file)
		err = err_set(&e, -EACCES, "only root can add or change a proxied backend");
	for (; has < end && !err && agent_backend_has_claim(has->is); has++)
		if (has->is != b)
			err = agent_backend_clash(f->a, b, has->is,
						  has->node ? has->node : f->a->cfg.self.name, &e);
	memcpy(watch, b->watch, sizeof(watch));
	if (err || watch_complete(watch, &e))
		fault(f, c->want, "%s", e.text);
}

static void check_room(struct after *f)
{
	struct plan_change *want = calloc(f->c->count + 1, sizeof(*want));
	size_t count = 0, backends = 0, removals = 0;
	struct gossip_shared shared;
	struct err e = {0};

	for (size_t i = 0; want && i < f->c->count; i++) {
		const struct agent_change_one *c = &f->c->one[i];

		want[count] = (struct plan_change){c->is ? c->is : c->was, !c->is};
		count += want[count].to->kind != MODEL_KIND_FILTER;
		backends += c->is && !c->was && c->is->kind == MODEL_KIND_BACKEND;
		removals += !c->is && c->was->kind != MODEL_KIND_BACKEND;
	}
	if (!want)
		fault(f, SIZE_MAX, "out of memory");
	else if (!f->c->fault_count && agent_room_check(f->a, &f->a->self, want, count, &e))
		fault(f, SIZE_MAX, "%s", e.text);
	if (!agent_tokens_suffice(f->a, backends))
		fault(f, SIZE_MAX,
		      "this node has %zu backends, and those removed in the last ten minutes also "
		      "count toward its limit: no room for %zu more",
		      f->a->backends->own_count, backends);
	gossip_core_shared(f->a->core, &shared);
	if (removals > shared.room)
		fault(f, SIZE_MAX,
		      "%zu removals: the limit is %zu until all nodes have seen the earlier ones; "
		      "see edgectl status",
		      removals, shared.room);
	if (f->filter_count > DP_FILTER_MAX)
		fault(f, SIZE_MAX, "%zu filters: the limit is %u", f->filter_count, DP_FILTER_MAX);
	free(want);
}

/* A backend that stays, of a service that goes because no file has it. */
static void check_pruned(struct after *f)
{
	for (size_t i = 0; i < f->p->count; i++) {
		const struct model_declared *d = &f->p->want[i];
		struct own_backend *own;
		struct model_declared was;

		if (d->kind == MODEL_KIND_BACKEND && find_present(f->a, d, &was, &own) &&
		    is_same(d, &was) && !service_after(f, d->backend.service))
			fault(f, i, "its service %s would be removed, because no file declares it",
			      d->backend.service);
	}
}

const char *agent_declared_key(const struct model_declared *d, char key[MODEL_KEY_MAX])
{
	if (d->kind == MODEL_KIND_FILTER)
		return model_filter_key(&d->filter, key);
	if (d->kind == MODEL_KIND_SERVICE)
		snprintf(key, MODEL_KEY_MAX, "%s", d->service.name);
	else
		(void)model_backend_key(&d->backend, key); /* checked: it has one */
	return key;
}

int agent_declared_encode(const struct model_declared *d, uint8_t buf[RECORD_VALUE_MAX])
{
	switch (d->kind) {
	case MODEL_KIND_SERVICE:
		return model_service_encode(&d->service, buf, RECORD_VALUE_MAX);
	case MODEL_KIND_BACKEND:
		return model_backend_encode(&d->backend, buf, RECORD_VALUE_MAX);
	}
	return model_filter_encode(&d->filter, buf, RECORD_VALUE_MAX);
}

/* Can its record be written, with what this version does not know of the current one? */
static void check_record(struct after *f, const struct agent_change_one *c)
{
	uint8_t buf[RECORD_VALUE_MAX], merged[RECORD_VALUE_MAX];
	char key[MODEL_KEY_MAX];
	int len = agent_record_merge(f->a, c->is->kind, agent_declared_key(c->is, key), buf,
				     agent_declared_encode(c->is, buf), merged);

	if (len < 0)
		fault(f, c->want, "%s",
		      len == -EPROTONOSUPPORT ? agent_record_error(len)
					      : "is too long for a record");
}

/* Warns of the first backend whose ports move. A backend that changes too has its own warning. */
static void find_move(const struct after *f, struct agent_change_one *c)
{
	const struct world *w = f->a->world;
	bool is_service = c->is->kind == MODEL_KIND_SERVICE;
	const char *name = is_service ? c->is->service.name : c->is->backend.service;
	struct agent_binding was = {&c->was->backend, agent_service_find(f->a, name)};
	struct agent_binding is = {&c->is->backend, service_after(f, name)};
	const struct route_backend *b;
	struct route_walk walk;

	if (!is_service && was.service && is.service)
		(void)agent_ports_check(f->a->cfg.self.name, was, is, &c->warning);
	route_walk_begin(&walk, w->routes, &w->view, name);
	while (is_service && !c->warning.code && (b = route_walk_next(&walk))) {
		const struct model_declared d = {.kind = MODEL_KIND_BACKEND,
						 .backend = route_backend_model(b)};
		const struct model_declared *wanted = find_wanted(f, &d);
		const struct route_node *n = &w->node[b->node_idx];

		if (!node_id_cmp(&n->id, &f->a->self) &&
		    (wanted ? !is_same(wanted, &d) : is_prunable(f, &d.backend)))
			continue;
		was.backend = is.backend = &d.backend;
		(void)agent_ports_check(n->node.name, was, is, &c->warning);
	}
}

/* These are no faults, because the same files may remove or change the relay. */
static void find_relay(struct after *f, struct agent_change_one *c)
{
	const struct model_backend *b = &c->is->backend;

	if (c->is->kind == MODEL_KIND_SERVICE)
		(void)agent_old_relays_check(f->a, &c->is->service, &c->warning);
	else if (c->is->kind == MODEL_KIND_BACKEND)
		(void)agent_relay_port_check(
			f->a, (struct agent_binding){b, service_after(f, b->service)}, &c->warning);
}

static void check(struct after *f)
{
	char name[MODEL_NAME_MAX];

	for (size_t i = 0; i < f->c->count; i++) {
		const struct agent_change_one *c = &f->c->one[i];
		size_t faults = f->c->fault_count;

		if (!c->is)
			continue;
		if (f->p->file && c->is->kind != MODEL_KIND_BACKEND) {
			fault(f, c->want, "these files may declare only backends of this node");
		} else if (c->is->kind == MODEL_KIND_SERVICE) {
			check_service(f, c);
		} else if (c->is->kind == MODEL_KIND_BACKEND) {
			check_backend(f, c);
		} else {
			memcpy(name, c->is->filter.service, sizeof(name));
			if (name[0] && !service_after(f, name))
				fault(f, c->want, "there is no service %s", name);
		}
		if (f->c->fault_count == faults)
			check_record(f, c);
		if (!f->c->fault_count && c->was && c->is->kind != MODEL_KIND_FILTER)
			find_move(f, &f->c->one[i]);
		if (!f->c->fault_count && !c->was)
			find_relay(f, &f->c->one[i]);
		/* This is no fault, because a file may be applied before all regions have joined. */
		if (c->is->kind == MODEL_KIND_SERVICE && !c->warning.code)
			(void)agent_dials_check(f->a, &c->is->service, &f->c->one[i].warning);
	}
	if (f->p->is_pruning && !f->p->file)
		check_pruned(f);
	check_room(f);
}

static void index_wanted(struct after *f, size_t i)
{
	struct model_declared *d = &f->p->want[i], service = {.kind = MODEL_KIND_SERVICE};
	const struct model_declared *wanted;

	if (d->kind == MODEL_KIND_BACKEND) {
		memcpy(service.service.name, d->backend.service, MODEL_NAME_MAX);
		wanted = find_wanted(f, &service);
		if (d->backend.follows_host && f->p->file)
			fault(f, i, "follow_host does not work in services.d: use edgectl apply");
		/* Without a main address, the check reports the declared one. */
		if (d->backend.follows_host && !agent_host_has(f->a, &d->backend.addr))
			(void)host_main_address(&f->a->view->host, ip_is_v4(&d->backend.addr),
						&d->backend.addr);
		agent_backend_name(f->a, &d->backend,
				   wanted ? &wanted->service
					  : agent_service_find(f->a, d->backend.service));
	}
	f->wanted[i].is = d;
	model_declared_name(d, f->wanted[i].name);
	if (find_wanted(f, d))
		fault(f, i, "is declared twice");
	else
		HASH_ADD_STR(f->by_name, name, &f->wanted[i]);
}

int agent_changes_look(struct agent *a, const struct agent_apply *apply,
		       struct agent_changes *ret_changes)
{
	struct after f = {.a = a, .p = apply, .c = ret_changes};
	int err = 0;

	*ret_changes = (struct agent_changes){.apply = apply};
	agent_ops_refresh(a);
	f.wanted = calloc(apply->count + 1, sizeof(*f.wanted));
	if (!f.wanted)
		return -ENOMEM;
	for (size_t i = 0; i < apply->count; i++)
		if (apply->want[i].kind != MODEL_KIND_BACKEND)
			index_wanted(&f, i);
	for (size_t i = 0; i < apply->count; i++)
		if (apply->want[i].kind == MODEL_KIND_BACKEND)
			index_wanted(&f, i);
	for (size_t i = 0; i < apply->count && !err; i++)
		err = compare(&f, i);
	if (!err)
		err = prune(&f);
	if (!err && ret_changes->count)
		err = look_ahead(&f);
	if (!err && ret_changes->count)
		check(&f);
	HASH_CLEAR(hh, f.by_name);
	free(f.wanted);
	free(f.service);
	free(f.use);
	free(f.backend);
	free(f.claimant);
	if (err)
		agent_changes_free(ret_changes);
	return err;
}

void agent_changes_free(struct agent_changes *c)
{
	for (size_t i = 0; i < c->count; i++) {
		free(c->one[i].was);
		free(c->one[i].was_value);
	}
	free(c->one);
	*c = (struct agent_changes){0};
}
