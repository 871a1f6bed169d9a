/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* export: the services, filters and own backends, as the items of apply (cmd/rpc/items.h). */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "cmd/rpc/items.h"
#include "edge/route/port_claims.h"

static void put_item(struct ctl_out *o, const struct model_declared *d)
{
	msgpack_sbuffer sb;

	msgpack_sbuffer_init(&sb);
	ctl_declared_pack(d, &sb);
	ctl_packed(o, sb.data, sb.size);
	msgpack_sbuffer_destroy(&sb);
}

static int cmp_filter(const void *a, const void *b)
{
	const struct model_filter *x = *(const struct model_filter *const *)a,
				  *y = *(const struct model_filter *const *)b;
	int c = strcmp(x->service, y->service);
	char one[MODEL_KEY_MAX], two[MODEL_KEY_MAX];

	if (!c)
		c = strcmp(x->why, y->why);
	return c ? c : strcmp(model_filter_key(x, one), model_filter_key(y, two));
}

static int cmp_service(const void *name, const void *service)
{
	return strcmp(name, ((const struct model_service *)service)->name);
}

/* Backends and filters outlive their service, and another node may change it so that a backend no longer fits.
 * After a partition, a service may have lost its ports to another one. */
static bool is_in_use(const struct route_view *v, const struct route_claims *claims,
		      const struct model_declared *d)
{
	const char *name = d->kind == MODEL_KIND_FILTER ? d->filter.service : d->backend.service;
	const struct model_service *s =
		bsearch(name, v->service, v->service_count, sizeof(*s), cmp_service);

	if (s && claims->shadowed[s - v->service])
		return false;
	if (d->kind == MODEL_KIND_FILTER)
		return s || !name[0];
	return s && !model_backend_fits(&d->backend, s, NULL);
}

/* Puts either the backends that are in use, or the others. Returns how many come from services.d. */
static size_t put_backends(const struct ctl_look *l, const struct route_claims *claims,
			   bool are_in_use, struct ctl_out *o)
{
	const struct route_view *v = l->v.view;
	struct model_declared d = {.kind = MODEL_KIND_BACKEND};
	size_t from_files = 0;

	for (size_t i = 0; i < v->backend_count; i++) {
		const struct route_backend *b = &v->backend[l->by_service[i]];

		if (!ctl_is_self(l, &v->node[b->node_idx].id))
			continue;
		d.backend = route_backend_model(b);
		from_files += d.backend.is_from_file;
		if (!d.backend.is_from_file && !d.backend.container.engine &&
		    is_in_use(v, claims, &d) == are_in_use)
			put_item(o, &d);
	}
	return from_files;
}

int ctl_export(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	const struct route_view *v = l->v.view;
	size_t count, from_files = 0;
	const struct model_filter **filter = agent_filters(l->cfg->agent, &count);
	struct route_claims claims;

	(void)a;
	if (!filter || route_claims_compute(v, &claims)) {
		free(filter);
		return err_set(e, -ENOMEM, "out of memory");
	}
	qsort(filter, count, sizeof(struct model_filter *), cmp_filter);
	for (int list = 0; list < 2; list++) {
		bool are_in_use = !list;

		ctl_key_array(o, are_in_use ? "items" : "leftovers");
		for (size_t i = 0; i < v->service_count; i++)
			if (!claims.shadowed[i] == are_in_use)
				put_item(o, &(struct model_declared){MODEL_KIND_SERVICE,
								     .service = v->service[i]});
		from_files = put_backends(l, &claims, are_in_use, o);
		for (size_t i = 0; i < count; i++) {
			const struct model_declared d = {MODEL_KIND_FILTER, .filter = *filter[i]};

			if (!model_filter_is_lease(filter[i]) &&
			    is_in_use(v, &claims, &d) == are_in_use)
				put_item(o, &d);
		}
		ctl_end(o);
	}
	ctl_key_uint(o, "from_files", from_files);
	route_claims_done(&claims);
	free(filter);
	return 0;
}
