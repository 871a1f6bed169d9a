/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* service.show, backend.show, filter.list.
 *
 * service.show   {services: [the one], shared_addresses: shares.h, filters: [its own], backends: [backend]}    services and backends: lists.c
 * backend.show   {backends: [the one]}; without NODE/ one of this node
 * filter.list    {filters: [filter], global_filters}; parameter service: only its own, "*" those of every service
 *   filter       {service (nil = every one), prefix, verb: "deny" | "allow", why, author, owner, node, left_ms}   by service, prefix
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_abi.h"
#include "cmd/control/shares.h"
#include "edge/route/admission.h"

/* ---- filters */

static void put_filter(const struct agent *agent, const struct model_filter *f, struct ctl_out *o)
{
	char prefix[IP_TEXT_MAX], node[MODEL_NAME_MAX];

	ctl_map(o);
	ctl_key_text(o, "service", f->service[0] ? f->service : NULL);
	ctl_key_text(o, "prefix", ip_prefix_text(&f->prefix, prefix));
	ctl_key_text(o, "verb", f->verb == DP_FILTER_DENY ? "deny" : "allow");
	ctl_key_text(o, "why", f->why);
	ctl_key_text(o, "author", f->author);
	ctl_key_text(o, "owner", f->lease.owner[0] ? f->lease.owner : NULL);
	ctl_key_text(o, "node",
		     model_filter_is_lease(f) ? agent_node_name(agent, &f->lease.node, node)
					      : NULL);
	ctl_key_uint_or_nil(o, "left_ms", f->lease.duration_ms,
			    agent_lease_left_ms(agent, &f->lease));
	ctl_end(o);
}

/* service NULL: all of them; "": those of every service. */
static int put_filters(const struct ctl_look *l, const char *service, struct ctl_out *o,
		       struct err *e)
{
	size_t n, global = 0;
	const struct model_filter **list = agent_filters(l->cfg->agent, &n);

	if (!list)
		return err_set(e, -ENOMEM, "out of memory");
	qsort(list, n, sizeof(struct model_filter *), admission_filter_cmp);
	ctl_key_array(o, "filters");
	for (size_t i = 0; i < n; i++) {
		if (!service || !strcmp(list[i]->service, service))
			put_filter(l->cfg->agent, list[i], o);
		else
			global += !list[i]->service[0];
	}
	ctl_end(o);
	ctl_key_uint(o, "global_filters", global);
	free(list);
	return 0;
}

int ctl_filter_list(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		    struct err *e)
{
	const char *service = a->has & CTL_BIT(service) ? a->service : NULL;

	if (service && !strcmp(service, "*"))
		service = "";
	return put_filters(l, service, o, e);
}

/* ---- one service, one backend */

int ctl_service_show(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		     struct err *e)
{
	size_t idx;
	int rc;

	if (!ctl_find_service(l->v.view, a->name, &idx))
		return err_set(e, -ENOENT, "there is no service %s; see edgectl service list",
			       a->name);
	ctl_key_array(o, "services");
	ctl_put_service(l, idx, o);
	ctl_end(o);
	ctl_put_shared_addresses(l->v.view, &l->v.view->service[idx], o);
	rc = put_filters(l, a->name, o, e);
	ctl_put_backends(l, a->name, o);
	return rc;
}

size_t ctl_find_backend(const struct ctl_look *l, const char *spec)
{
	const struct route_view *v = l->v.view;
	const char *slash = strchr(spec, '/');
	bool has_node = slash && strchr(slash + 1, '/');

	for (size_t i = 0; i < v->backend_count; i++) {
		char has[CTL_SPEC_MAX];

		route_backend_spec(v, i, has);
		if (!strcmp(has_node ? has : strchr(has, '/') + 1, spec) &&
		    (has_node || ctl_is_self(l, &v->node[v->backend[i].node_idx].id)))
			return i;
	}
	return SIZE_MAX;
}

void ctl_complete_spec(struct agent *agent, char spec[CTL_SPEC_MAX])
{
	const char *addr = strrchr(spec, '/');
	size_t len = strlen(spec), count = 0;
	struct model_backend b;
	struct agent_view v;

	if (!addr || model_backend_addr_parse(addr + 1, &b) || !b.is_portless)
		return;
	agent_look(agent, &v);
	for (size_t i = 0; i < v.view->backend_count; i++) {
		const struct route_backend *one = &v.view->backend[i];
		char buf[CTL_SPEC_MAX];
		const char *has = route_backend_spec(v.view, i, buf);

		if (addr == strchr(spec, '/') &&
		    !node_id_cmp(&v.view->node[one->node_idx].id, &v.view->self))
			has += strcspn(has, "/") + 1;
		if (!strncmp(has, spec, len) && has[len] == ':' && !count++)
			b.port = one->backend.port;
	}
	if (count == 1)
		snprintf(spec + len, CTL_SPEC_MAX - len, ":%u", b.port);
}

int ctl_backend_show(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		     struct err *e)
{
	size_t idx = ctl_find_backend(l, a->spec);

	if (idx == SIZE_MAX)
		return err_set(e, -ENOENT, "there is no backend %.100s; see edgectl backend list",
			       a->spec);
	ctl_key_array(o, "backends");
	ctl_put_backend(l, idx, o);
	ctl_end(o);
	ctl_put_drains(l, o);
	return 0;
}
