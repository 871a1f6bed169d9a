/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Services come and go: what an operator gives is checked against all that is known. */
#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/share.h"

static bool ports_overlap(const struct model_port *a, const struct model_port *b)
{
	return a->l4_proto == b->l4_proto && a->ports.lo <= b->ports.hi &&
	       b->ports.lo <= a->ports.hi;
}

static bool have_common_edge(const struct model_service *a, const struct model_service *b)
{
	for (size_t i = 0; i < a->edge_count; i++)
		if (model_service_uses_edge(b, a->edge[i]))
			return true;
	return !a->edge_count;
}

int agent_service_clash(const struct model_service *s, const struct model_service *other,
			struct err *e)
{
	char ip[IP_TEXT_MAX], port[32];

	for (size_t v = 0; v < s->vip_count; v++) {
		if (!ip_is_among(&s->vip[v], other->vip, other->vip_count) ||
		    (model_is_placeholder(&s->vip[v]) && !have_common_edge(s, other)))
			continue;
		for (size_t i = 0; i < s->port_count; i++)
			for (size_t k = 0; k < other->port_count; k++)
				if (ports_overlap(&s->port[i], &other->port[k]))
					return err_set(e, -EEXIST,
						       "vip %s %s belongs to service %s",
						       model_vip_text(&s->vip[v], ip),
						       model_port_text(&other->port[k], port),
						       other->name);
	}
	return 0;
}

static int check_vips(const struct agent *a, const struct model_service *s, struct err *e)
{
	char ip[IP_TEXT_MAX];

	if (s->vip_count == 0 || s->vip_count > MODEL_VIPS_MAX)
		return err_set(e, -EINVAL, "service %s: got %zu VIPs, want 1 to %d", s->name,
			       s->vip_count, MODEL_VIPS_MAX);
	for (size_t i = 0; i < s->vip_count; i++) {
		model_vip_text(&s->vip[i], ip);
		if (!ip_is_unicast(&s->vip[i]))
			return err_set(e, -EINVAL,
				       "vip %s: expected a unicast address other than loopback",
				       ip);
		if (ip_is_among(&s->vip[i], s->vip, i))
			return err_set(e, -EINVAL, "vip %s is given twice", ip);
		if (agent_vip_check(a, &s->vip[i], e))
			return -EINVAL;
	}
	return 0;
}

static int check_ports(const struct model_service *s, struct err *e)
{
	char one[32], two[32];

	if (s->port_count == 0 || s->port_count > MODEL_PORTS_MAX)
		return err_set(e, -EINVAL, "service %s: got %zu ports, want 1 to %d", s->name,
			       s->port_count, MODEL_PORTS_MAX);
	for (size_t i = 0; i < s->port_count; i++) {
		const struct model_port *p = &s->port[i];

		if (!p->ports.lo || p->ports.lo > p->ports.hi ||
		    p->ports.hi - p->ports.lo >= MODEL_RANGE_MAX)
			return err_set(
				e, -EINVAL,
				"port %s: expected 1 to 65535, and at most %d ports in a range",
				model_port_text(p, one), MODEL_RANGE_MAX);
		for (size_t k = 0; k < i; k++)
			if (ports_overlap(p, &s->port[k]))
				return err_set(e, -EINVAL, "ports %s and %s overlap",
					       model_port_text(p, one),
					       model_port_text(&s->port[k], two));
	}
	return 0;
}

int agent_service_check(const struct agent *a, const struct model_service *s, struct err *e)
{
	int err;

	if (model_name_check(s->name))
		return err_set(e, -EINVAL,
			       "service name: got '%s', want lower case letters, digits and '-'",
			       s->name);
	err = check_vips(a, s, e);
	if (!err)
		err = check_ports(s, e);
	if (!err)
		err = agent_shared_ports_check(a, s, e);
	return err ? err : model_policy_check(s, e);
}

int agent_service_check_new(const struct agent *a, const struct model_service *s, struct err *e)
{
	const struct route_view *view = &a->world->view;
	int err = agent_service_check(a, s, e);

	for (size_t i = 0; !err && i < view->service_count; i++) {
		if (!strcmp(view->service[i].name, s->name))
			err = err_set(e, -EEXIST, "service %s already exists", s->name);
		else
			err = agent_service_clash(s, &view->service[i], e);
	}
	return err;
}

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

void agent_service_add(struct agent *a, const struct model_service *s, agent_cb cb, void *arg)
{
	const struct ip_addr *odd;
	struct model_service copy = *s;
	uint8_t buf[RECORD_VALUE_MAX];
	char text[AGENT_TEXT_MAX], ip[IP_TEXT_MAX];
	struct err e = {0};

	agent_host_ports_scan(a);
	agent_ops_refresh(a);
	if (agent_service_check_new(a, s, &e) || agent_dials_check(a, s, &e) ||
	    agent_room_for_service(a, s, &e)) {
		agent_ops_refuse(cb, arg, e.code, "%s", e.text);
		return;
	}
	copy.created = agent_service_created(a);
	odd = agent_service_outside(a, s);
	snprintf(text, sizeof(text), "service %s added", s->name);
	if (agent_old_relays_check(a, s, &e))
		snprintf(text, sizeof(text), "service %s added; warning: %.180s", s->name, e.text);
	if (odd)
		snprintf(text + strlen(text), sizeof(text) - strlen(text),
			 "; vip %s is outside this node's vip_prefix, so this node "
			 "will not announce it",
			 ip_text(odd, ip));
	(void)agent_ops_commit(a, MODEL_KIND_SERVICE, s->name, buf,
			       model_service_encode(&copy, buf, sizeof(buf)), text, cb, arg);
}

void agent_service_rm(struct agent *a, const char *name, agent_cb cb, void *arg)
{
	char text[AGENT_TEXT_MAX];
	size_t left = 0, filters, len;
	struct record r;

	agent_ops_refresh(a);
	if (!agent_fact_find(a, NULL, MODEL_KIND_SERVICE, name) &&
	    !agent_record_get(a, MODEL_KIND_SERVICE, name, &r)) {
		agent_ops_refuse(cb, arg, -ENOENT,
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
	(void)agent_ops_commit(a, MODEL_KIND_SERVICE, name, NULL, 0, text, cb, arg);
}
