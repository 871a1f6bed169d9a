/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Answers that wait for flow counts from other nodes.
 *
 * status, service.show, backend.list and backend.show with `count` add {flows (nil = unknown), tcp_flows, udp_flows} to each backend. They count
 * at most `count` backends, and accept counts that are `seconds` old.
 * drain.progress  {is_drained, flows, tcp_flows, udp_flows, flows_text, edges: [{name, why}], unheard: [name]}
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/internal.h"

#define STATUS_TIMEOUT_MS 2000 /* the monitor waits PAGES_ANSWER_S for the whole answer */
#define LIST_TIMEOUT_MS 10000

struct flows_look {
	const struct counted_method *method;
	struct ctl_args args;
	struct ctl_ask *ask;
	struct agent_flows_request request;
};

static void put_count(const struct flow_count *c, struct ctl_out *o)
{
	if (!c || !c->is_known) {
		ctl_key_nil(o, "flows");
		return;
	}
	ctl_key_uint(o, "flows", (uint64_t)c->tcp + c->udp);
	ctl_key_uint(o, "tcp_flows", c->tcp);
	ctl_key_uint(o, "udp_flows", c->udp);
}

/* ---- backends with their counts */

static int by_node_and_token(const void *x, const void *y)
{
	const struct agent_backend_flows *a = x, *b = y;
	int c = node_id_cmp(&a->node, &b->node);

	return c ? c : (a->token > b->token) - (a->token < b->token);
}

static struct agent_backend_flows flows_key(const struct route_view *v, size_t backend_idx)
{
	const struct route_backend *b = &v->backend[backend_idx];

	return (struct agent_backend_flows){.node = v->node[b->node_idx].id,
					    .token = b->backend.token};
}

void ctl_put_flows(const struct ctl_look *l, size_t backend_idx, struct ctl_out *o)
{
	struct agent_backend_flows key = flows_key(l->v.view, backend_idx);
	const struct agent_backend_flows *found;

	if (!l->flows)
		return;
	found = bsearch(&key, l->flows->backend, l->flows->backend_count, sizeof(key),
			by_node_and_token);
	put_count(found ? &found->count : NULL, o);
}

static void add(const struct ctl_look *l, size_t backend_idx, struct flows_look *f)
{
	if (!l->use[backend_idx].is_left_out && f->request.backend_count < f->args.count)
		f->request.backend[f->request.backend_count++] = flows_key(l->v.view, backend_idx);
}

static void select_list(const struct ctl_look *l, struct flows_look *f)
{
	size_t first = 0, count = l->v.view->backend_count;

	if (f->args.has & CTL_BIT(service))
		count = ctl_look_service(l, f->args.service, &first);
	else if (f->args.has & CTL_BIT(name))
		count = ctl_look_service(l, f->args.name, &first);
	for (size_t i = first; i < first + count; i++)
		add(l, l->by_service[i], f);
}

static void select_status(const struct ctl_look *l, struct flows_look *f)
{
	ctl_look_limit(l, &f->args, f->args.count);
	select_list(l, f);
}

static void select_one(const struct ctl_look *l, struct flows_look *f)
{
	size_t idx = ctl_find_backend(l, f->args.spec);

	if (idx != SIZE_MAX)
		add(l, idx, f);
}

static const struct counted_method {
	const char *name;
	void (*select)(const struct ctl_look *l, struct flows_look *f);
	ctl_look_fn *put;
	uint32_t timeout_ms;
} methods[] = {
	{"status", select_status, ctl_status, STATUS_TIMEOUT_MS},
	{"service.show", select_list, ctl_service_show, LIST_TIMEOUT_MS},
	{"backend.list", select_list, ctl_backend_list, LIST_TIMEOUT_MS},
	{"backend.show", select_one, ctl_backend_show, LIST_TIMEOUT_MS},
};

static const struct counted_method *find_method(const char *name)
{
	for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++)
		if (!strcmp(methods[i].name, name))
			return &methods[i];
	return NULL;
}

bool ctl_wants_flows(const char *method, const struct ctl_args *a)
{
	return (a->has & CTL_BIT(count)) && find_method(method);
}

static void flows_look_free(struct flows_look *f)
{
	if (f)
		free(f->request.backend);
	free(f);
}

/* The view may have changed meanwhile. A backend that is new in it has an unknown count. */
static void on_counted(void *arg)
{
	struct flows_look *f = arg;
	const struct ctl_config *cfg = ctl_ask_config(f->ask);
	struct err e = {0};
	struct ctl_look l;

	if (cfg && ctl_look_begin(cfg, &l)) {
		err_set(&e, -ENOMEM, "out of memory");
	} else if (cfg) {
		l.flows = &f->request;
		(void)f->method->put(&l, &f->args, ctl_ask_begin(f->ask), &e); /* e tells */
		ctl_look_end(&l);
	}
	if (e.code)
		ctl_ask_refuse(f->ask, e.code, e.text);
	else
		ctl_ask_end(f->ask);
	flows_look_free(f);
}

static int select_backends(const struct ctl_config *cfg, struct flows_look *f)
{
	struct agent_flows_request *r = &f->request;
	struct ctl_look l;

	if (ctl_look_begin(cfg, &l))
		return -ENOMEM;
	r->backend = calloc(l.v.view->backend_count + 1, sizeof(*r->backend));
	if (r->backend) {
		f->method->select(&l, f);
		qsort(r->backend, r->backend_count, sizeof(*r->backend), by_node_and_token);
	}
	ctl_look_end(&l);
	return r->backend ? 0 : -ENOMEM;
}

int ctl_flows_look(const char *method, const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	const struct ctl_config *cfg = ctl_ask_config(ask);
	struct flows_look *f;

	if (a->verb[0] && strcmp(a->verb, "region") != 0)
		return err_set(e, -EINVAL, "status: verb: got '%s', want region", a->verb);
	f = calloc(1, sizeof(*f));
	if (f) {
		*f = (struct flows_look){.method = find_method(method), .args = *a, .ask = ask};
		f->request.max_age_ms = (uint32_t)a->seconds * 1000;
		f->request.timeout_ms = f->method->timeout_ms;
	}
	if (f && !select_backends(cfg, f) &&
	    !agent_flows_count(cfg->agent, &f->request, on_counted, f))
		return 0;
	flows_look_free(f);
	return err_set(e, -ENOMEM, "out of memory");
}

/* ---- drain.progress */

static void on_progress(const struct agent_drain_progress *p, void *arg)
{
	struct ctl_ask *ask = arg;
	struct ctl_out *o = ctl_ask_begin(ask);

	if (o) {
		ctl_key_bool(o, "is_drained", p->is_drained);
		put_count(&p->flows, o);
		ctl_key_text(o, "flows_text", p->flows_text);
		if (p->view)
			ctl_put_unheard(p->view, o);
		ctl_key_array(o, "edges");
		for (size_t i = 0; i < p->edge_count; i++) {
			ctl_map(o);
			ctl_key_text(o, "name", p->edge[i].name);
			ctl_key_text(o, "why", p->edge[i].why);
			ctl_end(o);
		}
		ctl_end(o);
	}
	ctl_ask_end(ask);
}

int ctl_drain_progress(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	struct agent_drain_request request = {.spec = a->has & CTL_BIT(spec) ? a->spec : NULL,
					      .node = a->name,
					      .is_edge_only = a->edge_only,
					      .asks_edges = a->verb[0]};

	if (!request.spec == !(a->has & CTL_BIT(name)))
		return err_set(e, -EINVAL, "drain progress: want either spec or name");
	if (a->verb[0] && strcmp(a->verb, "edges") != 0)
		return err_set(e, -EINVAL, "drain progress: verb: got '%s', want edges", a->verb);
	return agent_drain_progress(ctl_ask_config(ask)->agent, &request, on_progress, ask, e);
}
