/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The commands that add, change and remove a service. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/share.h"

const struct ip_addr *agent_service_outside(const struct agent *a, const struct model_service *s)
{
	for (size_t i = 0; a->cfg.self.is_edge && i < s->vip_count; i++)
		if (!model_is_placeholder(&s->vip[i]) &&
		    !model_prefixes_have(&a->cfg.self.vips, &s->vip[i]))
			return &s->vip[i];
	return NULL;
}

uint64_t agent_service_created(const struct agent *a)
{
	uint64_t created = 1;

	for (size_t i = 0; i < a->world->view.service_count; i++)
		if (a->world->view.service[i].created >= created)
			created = a->world->view.service[i].created + 1;
	return created;
}

void agent_service_add(struct agent *a, const struct model_service *s,
		       const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q};
	char text[AGENT_TEXT_MAX];

	agent_host_ports_scan(a);
	agent_ops_refresh(a);
	if (agent_change_put(&c, &(struct model_declared){MODEL_KIND_SERVICE, .service = *s})
		    ->was &&
	    !q->is_if_needed)
		agent_changes_fault(&c, SIZE_MAX, -EEXIST, "service %s already exists", s->name);
	snprintf(text, sizeof(text), "service %s added", s->name);
	agent_commit(&c, text);
}

/* Lists the policies, or all fields if an address, a port or an edge has changed. */
static void describe(const struct agent *a, const struct model_declared *was,
		     const struct model_declared *is, char text[AGENT_ANSWER_MAX])
{
	const struct model_service *s = &is->service;
	char policies[MODEL_POLICY_TEXT_MAX];
	struct model_diff d;
	struct model_line l;
	size_t cursor = 0;

	agent_answer_add(text, "service %s has", s->name);
	model_diff_begin(&d, was, is);
	if (model_diff_has(&d, "vip") || model_diff_has(&d, "port") || model_diff_has(&d, "edge"))
		while (model_declared_next(is, &cursor, &l))
			agent_answer_add(text, " %s=%s", l.key, l.value);
	else
		agent_answer_add(text, " %.300s", model_policy_text(s, policies));
	if (s->policy.is_closed && !agent_filters_count(a, s->name, DP_FILTER_ALLOW))
		agent_answer_add(text, "; it is closed, and no filter of its own allows a source");
}

void agent_service_edit(struct agent *a, const struct agent_service_edit *edit,
			const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q};
	char text[AGENT_ANSWER_MAX] = "";
	struct model_declared was, is;
	struct err e;

	agent_host_ports_scan(a);
	agent_ops_refresh(a);
	if (!agent_object_find(a, MODEL_KIND_SERVICE, edit->name, &was)) {
		agent_ops_refuse(q, -ENOENT, "there is no service %s; see edgectl service list",
				 edit->name);
		return;
	}
	is = was;
	if (edit->edit_cb(edit->arg, &is.service, &e)) {
		agent_ops_refuse(q, e.code, "%s", e.text);
	} else if (model_declared_same(&was, &is)) {
		agent_ops_refuse(q, 0, "service %s: nothing to change", edit->name);
	} else {
		describe(a, &was, &is, text);
		agent_change_put(&c, &is);
		agent_commit(&c, text);
	}
}

void agent_service_rm(struct agent *a, const char *name, const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q};
	char text[AGENT_TEXT_MAX];
	size_t left = 0, filters, len;
	struct record r;

	agent_ops_refresh(a);
	if (!agent_fact_find(a, NULL, MODEL_KIND_SERVICE, name) &&
	    !agent_record_get(a, MODEL_KIND_SERVICE, name, &r)) {
		agent_ops_refuse(q, agent_ops_absent(q),
				 "there is no service %s; see edgectl service list", name);
		return;
	}
	for (size_t i = 0; i < a->world->view.backend_count; i++)
		left += !strcmp(a->world->view.backend[i].backend.service, name);
	filters = agent_filters_count(a, name, 0);
	len = (size_t)snprintf(text, sizeof(text), "service %s removed", name);
	if (left)
		len += (size_t)snprintf(text + len, sizeof(text) - len,
					"; edgectl backend list still shows its %zu backend%s",
					left, left == 1 ? "" : "s");
	if (filters)
		snprintf(text + len, sizeof(text) - len, "; its filters (%zu) are kept", filters);
	agent_change(&c, MODEL_KIND_SERVICE, name, NULL);
	agent_commit(&c, text);
}
