/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Answers that wait for flow counts from other nodes.
 *
 * status, service.show, backend.list and backend.show with `count` add {flows (nil = unknown), tcp_flows, udp_flows} to each backend. They count
 * at most `count` backends, and accept counts that are `seconds` old.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/internal.h"

#define STATUS_TIMEOUT_MS 2000 /* the monitor waits PAGES_ANSWER_S for the whole answer */
#define LIST_TIMEOUT_MS 10000

struct flows_look {
	ctl_counted_fn *put;
	struct ctl_args args;
	struct ctl_ask *ask;
	struct agent_flows_request request;
};

static void add(const struct ctl_look *l, size_t backend_idx, struct flows_look *f)
{
	if (!l->use[backend_idx].is_left_out && f->request.backend_count < f->args.count)
		f->request.backend[f->request.backend_count++] =
			ctl_flows_key(l->v.view, backend_idx);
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

static void select_one(const struct ctl_look *l, struct flows_look *f)
{
	size_t idx = ctl_find_backend(l, f->args.spec);

	if (idx != SIZE_MAX)
		add(l, idx, f);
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
		(void)f->put(&l, &f->args, ctl_ask_begin(f->ask), &e); /* e tells */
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
		if (f->put == ctl_status)
			ctl_look_limit(&l, &f->args, f->args.count);
		if (f->args.has & CTL_BIT(spec))
			select_one(&l, f);
		else
			select_list(&l, f);
		qsort(r->backend, r->backend_count, sizeof(*r->backend), ctl_flows_cmp);
	}
	ctl_look_end(&l);
	return r->backend ? 0 : -ENOMEM;
}

int ctl_flows_look(ctl_counted_fn *put, const struct ctl_args *a, struct ctl_ask *ask,
		   struct err *e)
{
	const struct ctl_config *cfg = ctl_ask_config(ask);
	struct flows_look *f;

	if (a->verb[0] && strcmp(a->verb, "region") != 0)
		return err_set(e, -EINVAL, "status: verb: got '%s', want region", a->verb);
	f = calloc(1, sizeof(*f));
	if (f) {
		*f = (struct flows_look){.put = put, .args = *a, .ask = ask};
		f->request.max_age_ms = (uint32_t)a->seconds * 1000;
		f->request.timeout_ms = put == ctl_status ? STATUS_TIMEOUT_MS : LIST_TIMEOUT_MS;
	}
	if (f && !select_backends(cfg, f) &&
	    !agent_flows_count(cfg->agent, &f->request, on_counted, f))
		return 0;
	flows_look_free(f);
	return err_set(e, -ENOMEM, "out of memory");
}
