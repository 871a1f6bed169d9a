/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Compares a Service with the edge services that it joins. */
#include <stdlib.h>
#include <string.h>

#include "cmd/kube/service.h"
#include "cmd/rpc/args.h"
#include "edge/model/share.h"
#include "edge/model/ports.h"

struct judging {
	struct kube_verdict result;
	bool is_reachable; /* through one of its edge services */
	const char *joined,
		*missing; /* one of its edge services that exists, and one that does not */
};

json_t *kube_mesh_read(const json_t *service_list)
{
	static const char *const keys[] = {
		"name", "vips", "shared_addresses", "ports", "hash", "is_shadowed", NULL};
	json_t *mesh = json_object(), *service;
	size_t i;

	json_array_foreach(json_object_get(service_list, "services"), i, service)
	{
		json_t *part = json_object();

		for (const char *const *key = keys; *key; key++)
			json_object_set(part, *key, json_object_get(service, *key));
		json_object_set_new(mesh, kube_text(service, "name", NULL), part);
	}
	return mesh;
}

/* Keeps the first reason. */
__attribute__((format(printf, 3, 4))) static void explain(struct kube_status *status,
							  const char *reason, const char *fmt, ...)
{
	va_list ap;

	if (status->reason[0])
		return;
	snprintf(status->reason, sizeof(status->reason), "%s", reason);
	va_start(ap, fmt);
	vsnprintf(status->message, sizeof(status->message), fmt, ap);
	va_end(ap);
}

static int compare_addresses(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct ip_addr));
}

/* Returns 1 if the text is an address of one of the Service's families. */
static size_t add_address(const struct kube_service *s, const char *text,
			  struct kube_status *status)
{
	struct ip_addr addr;

	if (ip_parse(text, &addr) || !s->has_family[!ip_is_v4(&addr)])
		return 0;
	if (status->ingress_count < KUBE_INGRESS_MAX &&
	    !ip_is_among(&addr, status->ingress, status->ingress_count))
		status->ingress[status->ingress_count++] = addr;
	return 1;
}

static bool judge_addresses(const struct kube_service *s, const json_t *service,
			    struct kube_status *status)
{
	size_t found = 0, i;
	const json_t *one;

	json_array_foreach(json_object_get(service, "vips"), i, one) found +=
		add_address(s, kube_text(one, NULL), status);
	json_array_foreach(json_object_get(service, "shared_addresses"), i, one) found +=
		add_address(s,
			    kube_text(one, "behind", NULL)[0] ? kube_text(one, "behind", NULL)
							      : kube_text(one, "address", NULL),
			    status);
	if (!found)
		explain(status, "AddressNotAvailable",
			"service %s has no IPv%d address; change it, or the Service's ipFamilies",
			kube_text(service, "name", NULL), s->has_family[0] ? 4 : 6);
	return found;
}

/* False: the Service cannot serve the ports of the edge service. */
static bool judge_ports(const struct container_entry *en, const json_t *service, struct judging *v)
{
	const struct model_backend b = {
		.is_portless = true, .port_map = en->port_map, .ports = en->settings.ports};
	struct model_service model = {0};
	struct model_ports taken;
	const json_t *one;
	char text[24];
	size_t i;

	json_array_foreach(json_object_get(service, "ports"), i, one)
	{
		if (model.port_count < MODEL_PORTS_MAX &&
		    !ctl_port_parse(kube_text(one, NULL), &model.port[model.port_count]))
			model.port_count++;
	}
	taken = model_backend_ports(&b, &model);
	/* The annotation that limits the ports may be the one that is wrong. */
	if (taken.lacking.l4_proto && !en->is_kept)
		explain(&v->result.status, "PortMissing",
			"service %s has %s, which this Service lacks; add the port, or choose a "
			"part with the annotation edge.ports",
			en->service, model_port_text(&taken.lacking, text));
	else if (!taken.count && !en->is_kept)
		explain(&v->result.status, "PortMissing",
			"annotation edge.ports: service %s has none of these ports", en->service);
	for (const struct model_port *p = taken.port; p < taken.port + taken.count; p++)
		for (size_t k = 0; k < MODEL_PORTS_MAX; k++)
			if (en->port_map.pair[k].from == p->ports.lo &&
			    en->port_map.pair[k].l4_proto == p->l4_proto)
				v->result.published_ports |= 1U << k;
	return en->is_kept || (taken.count && !taken.lacking.l4_proto);
}

static void judge_entry(const struct kube_service *s, const struct container_entry *en,
			const json_t *mesh, struct judging *v)
{
	const json_t *service = json_object_get(mesh, en->service);

	if (!service) {
		v->missing = en->service;
		return;
	}
	v->joined = v->joined ?: en->service;
	if (s->wants_affinity && strcmp(kube_text(service, "hash", NULL), "source") != 0)
		explain(&v->result.status, "AffinityNotEnforced",
			"sessionAffinity ClientIP needs the policy hash=source on service %s",
			en->service);
	if (!judge_ports(en, service, v))
		v->result.is_excluded[en - s->entry] = true;
	else if (json_is_true(json_object_get(service, "is_shadowed")))
		explain(&v->result.status, "AddressNotAvailable",
			"an older service has the address and port of service %s", en->service);
	else
		v->is_reachable |= judge_addresses(s, service, &v->result.status);
}

static void explain_missing(struct judging *v)
{
	if (v->missing)
		explain(&v->result.status, "NoEdgeService",
			"the mesh has no service %s; its operator creates it with edgectl service "
			"add",
			v->missing);
}

static void explain_unplaced(struct judging *v)
{
	explain(&v->result.status, "NoNodeName",
		"endpoints without a nodeName get no traffic; set it in the Service's "
		"EndpointSlices");
}

/* The Service is served, but perhaps not as its owner expects. */
static void warn(const struct kube_service *s, struct kube_placement placement, struct judging *v)
{
	explain_missing(v);
	if (s->reason)
		explain(&v->result.status, s->reason,
			"the backends keep their settings, and no new ones are added: %.130s",
			s->message);
	if (!s->health_port)
		explain(&v->result.status, "ClientAddressHidden",
			"the pods do not see the clients' addresses, and the Service stops 15 s "
			"after edgekube; "
			"set externalTrafficPolicy: Local");
	if (placement.has_unplaced)
		explain_unplaced(v);
	for (size_t i = 0; i < MODEL_PORTS_MAX && s->ports.pair[i].from; i++)
		if (!(v->result.published_ports & 1U << i))
			explain(&v->result.status, "PortNotPublished",
				"%s/%u is not published, because service %s lacks it%s",
				model_proto_text((uint8_t)s->ports.pair[i].l4_proto),
				s->ports.pair[i].from, v->joined,
				s->entry->settings.ports.lo ? " or edge.ports excludes it" : "");
	explain(&v->result.status, "Served", "the pods are backends of service %s%s", v->joined,
		s->entry_count > 1 ? " and of the others in edge.service" : "");
}

struct kube_verdict kube_service_judge(const struct kube_service *s, const json_t *mesh,
				       struct kube_placement placement, bool was_served)
{
	struct judging v = {0};
	struct kube_status *status = &v.result.status;
	char text[IP_TEXT_MAX];

	if (s->has_left)
		return v.result;
	/* A wrong annotation adds no backend, so only a Service that has some can be served. */
	if (!s->entry_count || (s->reason && !was_served))
		explain(status, s->reason, "%s", s->message);
	for (size_t i = 0; i < s->entry_count; i++)
		judge_entry(s, &s->entry[i], mesh, &v);
	if (!v.joined)
		explain_missing(&v);
	if (!ip_is_zero(&s->wanted_ip) &&
	    !ip_is_among(&s->wanted_ip, status->ingress, status->ingress_count))
		explain(status, "AddressNotAvailable",
			"loadBalancerIP %s is not an address of the edge service",
			ip_text(&s->wanted_ip, text));
	if (placement.has_unplaced && !placement.has_placed) {
		explain_unplaced(&v);
		v.is_reachable = false;
	}
	v.result.is_problem = status->reason[0] || s->reason;
	status->is_served = !status->reason[0] || (was_served && v.is_reachable);
	/* Backends that no client can reach may stay, so that an undo finds their connections open. */
	for (size_t i = 0; i < s->entry_count; i++)
		v.result.is_excluded[i] |= !status->is_served && v.is_reachable;
	if (status->is_served)
		warn(s, placement, &v);
	else
		status->ingress_count = 0;
	qsort(status->ingress, status->ingress_count, sizeof(struct ip_addr), compare_addresses);
	return v.result;
}

bool kube_status_equal(const struct kube_status *a, const struct kube_status *b)
{
	return a->is_served == b->is_served && a->has_other_ingress == b->has_other_ingress &&
	       !strcmp(a->reason, b->reason) && !strcmp(a->message, b->message) &&
	       a->ingress_count == b->ingress_count &&
	       !memcmp(a->ingress, b->ingress, a->ingress_count * sizeof(*a->ingress));
}
