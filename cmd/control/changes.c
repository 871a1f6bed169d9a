/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Methods that change something. Each result is {text: what was done, or a warning like "accepted, not durable"}. */
#include <errno.h>
#include <string.h>

#include "cmd/control/internal.h"

int ctl_service_add(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		    struct err *e)
{
	struct model_service s;
	int rc = ctl_args_service(a, &s, e);

	if (!rc)
		agent_service_add(agent, &s, q);
	return rc;
}

static int edit_service(const void *args, struct model_service *s, struct err *e)
{
	return ctl_args_service_set(args, s, e);
}

int ctl_service_set(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		    struct err *e)
{
	int rc = ctl_args_service_set(a, NULL, e);

	if (!rc)
		agent_service_edit(agent, &(struct agent_service_edit){a->name, edit_service, a},
				   q);
	return rc;
}

int ctl_filter_add(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		   struct err *e)
{
	struct model_filter f;
	int rc = ctl_args_filter(a, &f, e);

	if (!rc)
		agent_filter_add(agent, &f, q);
	return rc;
}

int ctl_filter_rm(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		  struct err *e)
{
	struct model_filter f;
	const struct agent_filter_choice choice = {
		.service = a->has & (CTL_BIT(service) | CTL_BIT(prefix)) ? f.service : NULL,
		.prefix = a->has & CTL_BIT(prefix) ? &f.prefix : NULL,
		.owner = a->has & CTL_BIT(owner) ? a->owner : NULL,
		.node = a->has & CTL_BIT(node) ? a->node : NULL};
	int rc = ctl_args_filter(a, &f, e);

	if (!rc)
		agent_filter_rm(agent, &choice, q);
	return rc;
}

int ctl_service_rm(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		   struct err *e)
{
	(void)e;
	agent_service_rm(agent, a->name, q);
	return 0;
}

int ctl_backend_add(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		    struct err *e)
{
	struct model_backend b;
	int rc = ctl_args_backend(a, &b, e);

	if (!rc)
		agent_backend_add(agent, &b, q);
	return rc;
}

int ctl_backend_rm(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		   struct err *e)
{
	(void)e;
	agent_backend_rm(agent, a->spec, q);
	return 0;
}

static int edit_backend(const void *args, struct model_backend *b, struct err *e)
{
	return ctl_args_backend_edit(args, b, e);
}

static struct agent_backend_edit backend_edit_of(const struct ctl_args *a)
{
	bool has_more = a->has & CTL_SETTINGS & ~CTL_BIT(weight);

	return (struct agent_backend_edit){a->spec, (uint16_t)a->weight,
					   has_more ? edit_backend : NULL, a};
}

int ctl_backend_set(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		    struct err *e)
{
	struct agent_backend_edit edit = backend_edit_of(a);

	if (ctl_args_backend_set(a, e))
		return -EINVAL;
	agent_backend_edit(agent, &edit, q);
	return 0;
}

/* `backend` has the parameters of backend.add, once for each backend of `p`. */
static int publish(struct agent *agent, struct agent_publication p, const struct ctl_args *a,
		   struct ctl_args *backend, const struct agent_request *q, struct err *e)
{
	struct ctl_args edit = *a;

	edit.add_ports = a->ports;
	edit.ports.count = edit.vips.count = 0;
	p.service_edit = (struct agent_service_edit){a->name, edit_service, &edit};
	if (ctl_args_service(a, &p.service, e))
		return e->code;
	for (size_t i = 0; i < p.backend_count; i++) {
		memcpy(backend[i].service, a->name, sizeof(a->name));
		if (ctl_args_backend(&backend[i], &p.backend[i], e))
			return e->code;
		backend[i].has &= ~CTL_BIT(follow_host); /* an existing backend keeps its choice */
		backend[i].follow_host = 0;
		p.backend_edit[i] = backend_edit_of(&backend[i]);
	}
	agent_publish(agent, &p, q);
	return 0;
}

int ctl_publish(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		struct err *e)
{
	struct ctl_args backend[AGENT_PUBLISHED_MAX];
	struct agent_publication p = {0};
	struct mp_reader r;

	mp_reader_init(&r, a->items.bytes, a->items.len);
	if (mp_read_array(&r, AGENT_PUBLISHED_MAX, &p.backend_count))
		return err_set(e, -EINVAL, "publish: items: expected a list of at most %d backends",
			       AGENT_PUBLISHED_MAX);
	for (size_t i = 0; i < p.backend_count; i++) {
		const uint8_t *params = r.p;

		(void)mp_skip(&r); /* the whole list has been skipped before */
		if (ctl_args_read(params, (size_t)(r.p - params), ctl_signature_find("backend.add"),
				  &backend[i], e))
			return e->code;
		if ((backend[i].has & CTL_PROXY) && !a->is_root)
			return err_set(e, -EACCES, "only root can add or change a proxied backend");
	}
	return publish(agent, p, a, backend, q, e);
}

int ctl_publish_check(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		      struct err *e)
{
	struct ctl_args backend = *a;

	backend.has &= ~CTL_BIT(ports); /* they are the service's */
	backend.ports.count = 0;
	return publish(agent, (struct agent_publication){.backend_count = 1, .is_dry_run = true}, a,
		       &backend, q, e);
}

int ctl_container_drain(struct agent *agent, const struct ctl_args *a,
			const struct agent_request *q, struct err *e)
{
	(void)e;
	agent_container_drain(agent, a->name,
			      &(struct agent_order){.author = a->author, .reason = a->reason}, q);
	return 0;
}

int ctl_container_undrain(struct agent *agent, const struct ctl_args *a,
			  const struct agent_request *q, struct err *e)
{
	(void)e;
	agent_container_drain(agent, a->name, NULL, q);
	return 0;
}

static int backend_drain(struct agent *agent, bool is_drained, const struct ctl_args *a,
			 const struct agent_request *q, struct err *e)
{
	struct agent_order order = {
		.author = a->author, .reason = a->reason, .seconds = a->seconds};

	(void)e;
	agent_backend_drain(agent, a->spec, is_drained, &order, q);
	return 0;
}

static int drain(struct agent *agent, enum agent_drain_scope scope, bool is_drained,
		 const struct ctl_args *a, const struct agent_request *q, struct err *e)
{
	struct agent_order order = {
		.author = a->author, .reason = a->reason, .seconds = a->seconds};

	if (a->edge_only && a->backends_only)
		return err_set(e, -EINVAL, "--edge-only cannot be used with --backends-only");
	if (a->edge_only || a->backends_only)
		order.part = a->edge_only ? MODEL_DRAIN_EDGE : MODEL_DRAIN_BACKENDS;
	agent_drain(agent, scope, a->name, is_drained, &order, q);
	return 0;
}

int ctl_backend_drain(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		      struct err *e)
{
	return backend_drain(agent, true, a, q, e);
}

int ctl_backend_undrain(struct agent *agent, const struct ctl_args *a,
			const struct agent_request *q, struct err *e)
{
	return backend_drain(agent, false, a, q, e);
}

int ctl_node_drain(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		   struct err *e)
{
	return drain(agent, AGENT_DRAIN_NODE, true, a, q, e);
}

int ctl_node_undrain(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		     struct err *e)
{
	return drain(agent, AGENT_DRAIN_NODE, false, a, q, e);
}

int ctl_region_drain(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		     struct err *e)
{
	return drain(agent, AGENT_DRAIN_REGION, true, a, q, e);
}

int ctl_region_undrain(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		       struct err *e)
{
	return drain(agent, AGENT_DRAIN_REGION, false, a, q, e);
}

int ctl_node_rm(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		struct err *e)
{
	struct agent_order order = {.author = a->author, .reason = a->reason};

	if (strcmp(a->verb, "force") != 0)
		return agent_node_rm_checked(agent, a->name, &order, q, e);
	agent_node_rm(agent, a->name, &order, q);
	return 0;
}

int ctl_node_restore(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		     struct err *e)
{
	(void)e;
	agent_node_restore(agent, a->name, q);
	return 0;
}

int ctl_node_replace(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		     struct err *e)
{
	(void)e;
	agent_node_replace(agent, !strcmp(a->verb, "force"), q);
	return 0;
}

int ctl_quarantine_release(struct agent *agent, const struct ctl_args *a,
			   const struct agent_request *q, struct err *e)
{
	int rc = agent_quarantine_release(agent, a->spec, e);

	q->receipt->has_changed = !rc;
	if (!rc)
		q->cb(0, "released from quarantine and applied again", q->arg);
	return rc;
}
