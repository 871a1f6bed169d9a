/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Policies of a service, and the list of drains. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/dial.h"

int agent_dials_check(const struct agent *a, const struct model_service *s, struct err *e)
{
	const struct model_service *was = agent_service_find(a, s->name);
	const struct route_view *v = &a->world->view;
	struct model_dial d;

	for (const char *at = s->dials; model_dial_next(&at, &d);) {
		bool is_known = was && d.pct == model_dial_pct(was, d.region);

		for (size_t i = 0; i < v->node_count; i++)
			is_known |= !strcmp(v->node[i].node.region, d.region);
		if (!is_known)
			return err_set(
				e, -ENOENT,
				"policy dial: no node is in region %s; see edgectl node list",
				d.region);
	}
	return 0;
}

void agent_service_set(struct agent *a, const char *name, const char *const *policy, size_t count,
		       agent_cb cb, void *arg)
{
	const union fact_value *v;
	char text[AGENT_TEXT_MAX], policies[MODEL_POLICY_TEXT_MAX];
	uint8_t buf[RECORD_VALUE_MAX];
	struct model_service s;
	struct err e = {0};
	int err = 0;

	agent_ops_refresh(a); /* a change made just now, whose answer is not out yet, is kept */
	v = agent_fact_find(a, NULL, MODEL_KIND_SERVICE, name);
	if (!v) {
		agent_ops_refuse(cb, arg, -ENOENT,
				 "there is no service %s; see edgectl service list", name);
		return;
	}
	s = v->service;
	for (size_t i = 0; i < count && !err; i++)
		err = model_policy_set(&s, policy[i], &e);
	if (!err && a->world)
		err = agent_dials_check(a, &s, &e);
	if (!err)
		err = model_policy_check(&s, &e) ?: agent_room_for_service(a, &s, &e);
	if (err) {
		agent_ops_refuse(cb, arg, err, "%s", e.text);
		return;
	}
	if (!memcmp(&s.policy, &v->service.policy, sizeof(s.policy)) && s.hash == v->service.hash &&
	    !strcmp(s.dials, v->service.dials)) {
		agent_ops_refuse(cb, arg, 0, "service %s: nothing to change", name);
		return;
	}
	model_policy_text(&s, policies);
	if (s.policy.is_closed && !agent_filters_count(a, name, DP_FILTER_ALLOW))
		snprintf(text, sizeof(text),
			 "service %s has %.120s; it is closed, and no filter of its own allows a "
			 "source",
			 name, policies);
	else
		snprintf(text, sizeof(text), "service %s has %.190s", name, policies);
	(void)agent_ops_commit(a, MODEL_KIND_SERVICE, name, buf,
			       model_service_encode(&s, buf, sizeof(buf)), text, cb, arg);
}

const struct model_override *agent_override_next(const struct agent *a, const void **cursor,
						 const char **ret_key, uint64_t *ret_left_ms)
{
	const struct fact *f = *cursor ? ((const struct fact *)*cursor)->hh.next : a->view->facts;

	while (f && f->blob->id.kind != MODEL_KIND_OVERRIDE)
		f = f->hh.next;
	if (!f)
		return NULL;
	*cursor = f;
	*ret_key = f->blob->id.key;
	*ret_left_ms = agent_drain_left_ms(a, f);
	return &f->u->override;
}
