/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Methods that change something. Each result is {text: what was done, or a warning like "accepted, not durable"}. */
#include <errno.h>
#include <string.h>

#include "cmd/control/internal.h"

int ctl_service_add(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		    struct err *e)
{
	struct model_service s;
	int rc = ctl_args_service(a, &s, e);

	if (!rc)
		agent_service_add(agent, &s, d->cb, d->arg);
	return rc;
}

static int edit_service(const void *args, struct model_service *s, struct err *e)
{
	return ctl_args_service_set(args, s, e);
}

int ctl_service_set(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		    struct err *e)
{
	const char *policy[MODEL_POLICIES_MAX];
	struct agent_service_edit edit = {a->name, edit_service, a, !strcmp(a->verb, "force")};
	int rc = ctl_args_service_set(a, NULL, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < a->policy.count; i++)
		policy[i] = a->policy.text[i];
	if (a->has & CTL_SERVICE_LISTS)
		agent_service_edit(agent, &edit, d->cb, d->arg);
	else
		agent_service_set(agent, a->name, policy, a->policy.count, d->cb, d->arg);
	return 0;
}

int ctl_filter_add(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		   struct err *e)
{
	struct model_filter f;
	int rc = ctl_args_filter(a, &f, e);

	if (!rc)
		agent_filter_add(agent, &f, d->cb, d->arg);
	return rc;
}

int ctl_filter_rm(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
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
		agent_filter_rm(agent, &choice, d->cb, d->arg);
	return rc;
}

int ctl_service_rm(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		   struct err *e)
{
	(void)e;
	agent_service_rm(agent, a->name, d->cb, d->arg);
	return 0;
}

int ctl_backend_add(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		    struct err *e)
{
	struct model_backend b;
	int rc = ctl_args_backend(a, &b, e);

	if (!rc)
		agent_backend_add(agent, &b, d->cb, d->arg);
	return rc;
}

int ctl_backend_rm(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		   struct err *e)
{
	(void)e;
	agent_backend_rm(agent, a->spec, d->cb, d->arg);
	return 0;
}

static struct agent_backend_edit backend_edit_of(const struct ctl_args *a,
						 const struct model_check *check)
{
	return (struct agent_backend_edit){.spec = a->spec,
					   .weight = (uint16_t)a->weight,
					   .check = a->has & CTL_BIT(check) ? check : NULL,
					   .is_portless = a->service_ports,
					   .watch = a->watched[0] ? a->watched : NULL,
					   .sets_outbound = a->outbound || a->no_outbound,
					   .is_outbound = a->outbound,
					   .intake_cb =
						   a->has & CTL_INTAKE ? ctl_args_intake : NULL,
					   .intake_arg = a,
					   .proxy = a->has & CTL_BIT(proxy) ? a->proxy : NULL,
					   .has_proxy_protocol = a->proxy_protocol,
					   .is_root = a->is_root,
					   .is_forced = !strcmp(a->verb, "force")};
}

int ctl_backend_set(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		    struct err *e)
{
	struct model_check check = {0};
	struct agent_backend_edit edit = backend_edit_of(a, &check);

	if (ctl_args_backend_set(a, &check, e))
		return -EINVAL;
	agent_backend_edit(agent, &edit, d->cb, d->arg);
	return 0;
}

int ctl_publish_check(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		      struct err *e)
{
	struct ctl_args added = *a; /* as service.set and backend.add take them */
	struct agent_publication p = {
		.service_edit = {a->name, edit_service, &added, !strcmp(a->verb, "force")}};

	added.add_ports = a->ports;
	added.ports.count = added.vips.count = 0;
	memcpy(added.service, a->name, sizeof(added.service));
	p.backend_edit = backend_edit_of(a, &p.backend.check);
	if (ctl_args_service(a, &p.service, e) || ctl_args_backend(&added, &p.backend, e) ||
	    agent_publication_check(agent, &p, e))
		return e->code;
	d->cb(0, "the service and the backend would be accepted", d->arg);
	return 0;
}

static int backend_drain(struct agent *agent, bool is_drained, const struct ctl_args *a,
			 const struct ctl_done *d, struct err *e)
{
	struct agent_order order = {
		.author = a->author, .reason = a->reason, .seconds = a->seconds};

	(void)e;
	agent_backend_drain(agent, a->spec, is_drained, &order, d->cb, d->arg);
	return 0;
}

static int drain(struct agent *agent, enum agent_drain_scope scope, bool is_drained,
		 const struct ctl_args *a, const struct ctl_done *d, struct err *e)
{
	struct agent_order order = {
		.author = a->author, .reason = a->reason, .seconds = a->seconds};

	if (a->edge_only && a->backends_only)
		return err_set(e, -EINVAL, "--edge-only cannot be used with --backends-only");
	if (a->edge_only || a->backends_only)
		order.part = a->edge_only ? MODEL_DRAIN_EDGE : MODEL_DRAIN_BACKENDS;
	agent_drain(agent, scope, a->name, is_drained, &order, d->cb, d->arg);
	return 0;
}

int ctl_backend_drain(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		      struct err *e)
{
	return backend_drain(agent, true, a, d, e);
}

int ctl_backend_undrain(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
			struct err *e)
{
	return backend_drain(agent, false, a, d, e);
}

int ctl_node_drain(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		   struct err *e)
{
	return drain(agent, AGENT_DRAIN_NODE, true, a, d, e);
}

int ctl_node_undrain(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		     struct err *e)
{
	return drain(agent, AGENT_DRAIN_NODE, false, a, d, e);
}

int ctl_region_drain(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		     struct err *e)
{
	return drain(agent, AGENT_DRAIN_REGION, true, a, d, e);
}

int ctl_region_undrain(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		       struct err *e)
{
	return drain(agent, AGENT_DRAIN_REGION, false, a, d, e);
}

int ctl_node_rm(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		struct err *e)
{
	struct agent_order order = {.author = a->author, .reason = a->reason};

	if (strcmp(a->verb, "force") != 0)
		return agent_node_rm_checked(agent, a->name, &order, d->cb, d->arg, e);
	agent_node_rm(agent, a->name, &order, d->cb, d->arg);
	return 0;
}

int ctl_node_restore(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		     struct err *e)
{
	(void)e;
	agent_node_restore(agent, a->name, d->cb, d->arg);
	return 0;
}

int ctl_node_replace(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
		     struct err *e)
{
	(void)e;
	agent_node_replace(agent, !strcmp(a->verb, "force"), d->cb, d->arg);
	return 0;
}

int ctl_quarantine_release(struct agent *agent, const struct ctl_args *a, const struct ctl_done *d,
			   struct err *e)
{
	int rc = agent_quarantine_release(agent, a->spec, e);

	if (!rc)
		d->cb(0, "released from quarantine and applied again", d->arg);
	return rc;
}
