/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/cmd/ctl_changes.h - the part of the fake agent that takes changes. It records each request in struct fake. */
#ifndef TESTS_UNIT_CMD_CTL_CHANGES_H
#define TESTS_UNIT_CMD_CTL_CHANGES_H

#include "edge/agent/containers.h"
#include "edge/agent/guard/guard.h"
#include "tests/unit/cmd/ctl_mesh.h"

static void fake_answer_pending(int status, const char *text)
{
	agent_cb cb = fake.pending_cb;

	fake.pending_cb = NULL;
	if (cb)
		cb(status, text, fake.pending_arg);
}

static void fake_on_later(uv_timer_t *t)
{
	(void)t;
	fake_answer_pending(fake.status, fake.text);
}

static void fake_verb(const struct agent_request *q)
{
	if (fake.outage && q->on_outage == AGENT_OUTAGE_REFUSE) {
		q->cb(-ENETDOWN, fake.outage, q->arg);
		return;
	}
	if (fake.outage && q->on_outage == AGENT_OUTAGE_WARN && !q->is_forced)
		snprintf(q->receipt->warning, sizeof(q->receipt->warning), "%s", fake.outage);
	fake.verbs++;
	fake.pending_cb = q->cb;
	fake.pending_arg = q->arg;
	if (fake.answer == FAKE_NOW)
		fake_answer_pending(fake.status, fake.text);
	else if (fake.answer == FAKE_LATER)
		uv_timer_start(&fake.later, fake_on_later, 20, 0);
}

void agent_service_add(struct agent *a, const struct model_service *s,
		       const struct agent_request *q)
{
	(void)a;
	fake.got_service = *s;
	fake_verb(q);
}

void agent_service_rm(struct agent *a, const char *name, const struct agent_request *q)
{
	(void)a;
	snprintf(fake.got_spec, sizeof(fake.got_spec), "%s", name);
	fake_verb(q);
}

void agent_backend_add(struct agent *a, const struct model_backend *b,
		       const struct agent_request *q)
{
	(void)a;
	fake.got_backend = *b;
	fake_verb(q);
}

void agent_publish(struct agent *a, const struct agent_publication *p,
		   const struct agent_request *q)
{
	fake.got_service = p->service;
	agent_backend_add(a, p->backend, q);
}

void agent_backend_rm(struct agent *a, const char *spec, const struct agent_request *q)
{
	agent_service_rm(a, spec, q);
}

void agent_backend_edit(struct agent *a, const struct agent_backend_edit *edit,
			const struct agent_request *q)
{
	fake.got_weight = edit->weight;
	agent_service_rm(a, edit->spec, q);
}

void agent_service_edit(struct agent *a, const struct agent_service_edit *edit,
			const struct agent_request *q)
{
	const struct ctl_args *args = edit->arg;

	for (size_t i = 0; i < args->policy.count; i++)
		snprintf(fake.got_policy[i], sizeof(fake.got_policy[i]), "%.79s",
			 args->policy.text[i]);
	fake.got_policies = args->policy.count;
	if (q->may_move_ports || !(args->has & CTL_SERVICE_LISTS))
		agent_service_rm(a, edit->name, q);
	else
		q->cb(-EXDEV, "a port moves", q->arg);
}

void agent_backend_drain(struct agent *a, const char *spec, bool is_drained,
			 const struct agent_order *order, const struct agent_request *q)
{
	fake.got_drain = is_drained;
	fake.got_seconds = order->seconds;
	snprintf(fake.got_author, sizeof(fake.got_author), "%s", order->author);
	snprintf(fake.got_reason, sizeof(fake.got_reason), "%s", order->reason);
	agent_service_rm(a, spec, q);
}

void agent_drain(struct agent *a, enum agent_drain_scope scope, const char *name, bool is_drained,
		 const struct agent_order *order, const struct agent_request *q)
{
	(void)scope;
	agent_backend_drain(a, name, is_drained, order, q);
}

void agent_node_rm(struct agent *a, const char *name, const struct agent_order *order,
		   const struct agent_request *q)
{
	agent_backend_drain(a, name, true, order, q);
}

int agent_node_rm_checked(struct agent *a, const char *name, const struct agent_order *order,
			  const struct agent_request *q, struct err *e)
{
	(void)e;
	agent_node_rm(a, name, order, q);
	return 0;
}

void agent_node_replace(struct agent *a, bool is_forced, const struct agent_request *q)
{
	(void)is_forced;
	agent_node_restore(a, "self", q);
}

int agent_endpoint_set(struct agent *a, const struct route_node *n, const struct endpoint *to,
		       struct err *e)
{
	(void)a;
	(void)to;
	return err_set(e, -ENOENT, "no tunnel to %s", n->node.name);
}

void agent_node_restore(struct agent *a, const char *name, const struct agent_request *q)
{
	agent_backend_drain(a, name, false, &(struct agent_order){.author = "", .reason = ""}, q);
}

void agent_container_drain(struct agent *a, const char *name, const struct agent_order *order,
			   const struct agent_request *q)
{
	fake.got_drain = order;
	agent_service_rm(a, name, q);
}

int agent_guard_admit(struct agent *a, uint32_t command_hash, struct err *e)
{
	(void)a;
	(void)command_hash;
	(void)e;
	return 0;
}

uint32_t agent_guard_of_command(struct agent *a, uint32_t command_hash)
{
	(void)a;
	(void)command_hash;
	return 0;
}

const struct guard_progress *agent_guard_progress(struct agent *a, uint32_t id)
{
	(void)a;
	(void)id;
	return NULL;
}

const struct history *agent_change_log(struct agent *a)
{
	static const struct history empty;

	(void)a;
	return &empty;
}

void agent_undo(struct agent *a, uint32_t id, enum history_type type, const struct agent_request *q)
{
	(void)a;
	(void)type;
	snprintf(fake.got_spec, sizeof(fake.got_spec), "%08x", id);
	fake_verb(q);
}

void agent_resolve(struct agent *a, const struct agent_request *q)
{
	(void)a;
	fake_verb(q);
}

void agent_filter_add(struct agent *a, const struct model_filter *f, const struct agent_request *q)
{
	(void)a;
	fake.got_filter = *f;
	fake_verb(q);
}

void agent_filter_rm(struct agent *a, const struct agent_filter_choice *c,
		     const struct agent_request *q)
{
	(void)a;
	memset(&fake.got_filter, 0, sizeof(fake.got_filter));
	if (c->prefix)
		fake.got_filter.prefix = *c->prefix;
	snprintf(fake.got_filter.service, MODEL_NAME_MAX, "%s", c->service ? c->service : "all");
	snprintf(fake.got_filter.lease.owner, MODEL_OWNER_MAX, "%s", c->owner ? c->owner : "");
	fake_verb(q);
}

/* Does the made-up mesh have the very same? Of backends: this node's one. */
static bool fake_has(const struct model_declared *d)
{
	struct model_declared was = {.kind = d->kind};

	if (d->kind == MODEL_KIND_BACKEND)
		was.backend = route_backend_model(&fake.backend[2]);
	else if (d->kind == MODEL_KIND_FILTER)
		was.filter = fake.filter[0];
	else
		was.service = fake.service[!strcmp(d->service.name, "web")];
	return model_declared_same(d, &was);
}

/* A service named bad is refused. */
void agent_changes_look(struct agent *a, const struct agent_apply *p, const struct agent_request *q,
			struct agent_changes *ret_changes)
{
	struct agent_changes c = {.one = calloc(p->count + 1, sizeof(*c.one)), .request = q};

	(void)a;
	snprintf(fake.got_author, sizeof(fake.got_author), "%s", q->author);
	fake.got_prune = p->is_pruning;
	for (size_t i = 0; i < p->count; i++) {
		struct model_declared *d = &p->want[i];

		if (d->kind == MODEL_KIND_SERVICE && !strcmp(d->service.name, "bad")) {
			c.fault_count++;
			p->fault_cb(i, "is bad", p->arg);
		} else if (!fake_has(d)) {
			c.one[c.count++] = (struct agent_change_one){.is = d, .want = i};
		}
	}
	*ret_changes = c;
}

int agent_changes_do(struct agent_changes *c, const char *text)
{
	(void)text;
	fake_verb(c->request);
	return 0;
}

void agent_changes_free(struct agent_changes *c)
{
	free(c->one);
	*c = (struct agent_changes){0};
}

int agent_containers_report(struct agent *a, const struct container_report *report,
			    struct agent_containers_result *ret_result, struct err *e)
{
	(void)a;
	(void)e;
	*ret_result = (struct agent_containers_result){.refused = report->count};
	return 0;
}

#endif
