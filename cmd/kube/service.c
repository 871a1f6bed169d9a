/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/kube/service.h"

#include <errno.h>
#include <fnmatch.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "gossip/base/hash.h"

#define NAME_BYTES_MAX 63
#define SOURCE_RANGES "service.beta.kubernetes.io/load-balancer-source-ranges"

/* ---- names and values */

static bool is_name(const char *text)
{
	size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-");

	return len && len <= NAME_BYTES_MAX && !text[len];
}

bool kube_key(const char *namespace, const char *name, char ret_key[KUBE_KEY_MAX])
{
	if (!is_name(namespace) || !is_name(name))
		return false;
	snprintf(ret_key, KUBE_KEY_MAX, "%s/%s", namespace, name);
	return true;
}

const char *kube_text(const json_t *object, ...)
{
	const char *key;
	va_list ap;

	va_start(ap, object);
	while ((key = va_arg(ap, const char *)))
		object = json_object_get(object, key);
	va_end(ap);
	return json_string_value(object) ?: "";
}

uint32_t kube_port_id(const json_t *port)
{
	const char *name = kube_text(port, "name", NULL);

	return hash32(name, strlen(name));
}

uint64_t kube_number(const json_t *object, const char *key, double max)
{
	double n = json_number_value(json_object_get(object, key));

	return n >= 0 && n <= max ? (uint64_t)n : 0;
}

/* Keeps the first reason. */
__attribute__((format(printf, 3, 4))) static void refuse(struct kube_service *s, const char *reason,
							 const char *fmt, ...)
{
	va_list ap;

	if (s->reason)
		return;
	s->reason = reason;
	va_start(ap, fmt);
	vsnprintf(s->message, sizeof(s->message), fmt, ap);
	va_end(ap);
	model_clean_text(s->message, strlen(s->message));
}

/* ---- the specification */

static void read_ports(struct kube_service *s, const json_t *ports)
{
	const json_t *port;
	size_t i;

	if (!json_array_size(ports) || json_array_size(ports) > MODEL_PORTS_MAX) {
		refuse(s, "UnsupportedPorts", "ports: got %zu, expected 1 to %d",
		       json_array_size(ports), MODEL_PORTS_MAX);
		return;
	}
	json_array_foreach(ports, i, port)
	{
		const char *protocol = kube_text(port, "protocol", NULL);
		struct model_port_pair *p = &s->ports.pair[i];

		s->port_id[i] = kube_port_id(port);
		p->from = (uint16_t)kube_number(port, "port", UINT16_MAX);
		p->to = (uint16_t)kube_number(port, "nodePort", UINT16_MAX);
		p->l4_proto = strcmp(protocol, "UDP") ? IPPROTO_TCP : IPPROTO_UDP;
		if (protocol[0] && p->l4_proto == IPPROTO_TCP && strcmp(protocol, "TCP") != 0)
			refuse(s, "UnsupportedPorts",
			       "port %u: got the protocol '%.20s', expected TCP or UDP", p->from,
			       protocol);
		if (!p->from || !p->to)
			refuse(s, "NoNodePort",
			       "port %u has no node port; remove allocateLoadBalancerNodePorts: "
			       "false",
			       p->from);
	}
}

/* Many charts set a range that allows every client. */
static bool restricts_sources(const json_t *ranges)
{
	const json_t *range;
	size_t i;

	json_array_foreach(ranges, i, range)
	{
		if (strcmp(kube_text(range, NULL), "0.0.0.0/0") != 0 &&
		    strcmp(kube_text(range, NULL), "::/0") != 0)
			return true;
	}
	return false;
}

static void read_spec(struct kube_service *s, const json_t *spec, const json_t *annotations)
{
	const char *ip = kube_text(spec, "loadBalancerIP", NULL);
	const json_t *families = json_object_get(spec, "ipFamilies"), *family;
	size_t i;

	if (restricts_sources(json_object_get(spec, "loadBalancerSourceRanges")) ||
	    kube_text(annotations, SOURCE_RANGES, NULL)[0])
		refuse(s, "SourceRangesNotEnforced",
		       "edge does not enforce loadBalancerSourceRanges; remove them, and use a "
		       "NetworkPolicy or the filters of the edge service");
	read_ports(s, json_object_get(spec, "ports"));
	if (ip[0] && ip_parse(ip, &s->wanted_ip))
		refuse(s, "AddressNotAvailable",
		       "loadBalancerIP: got '%.50s', expected an IP address", ip);
	json_array_foreach(families, i, family)
		s->has_family[!strcmp(kube_text(family, NULL), "IPv6")] = true;
	s->has_family[0] |= !json_array_size(families);
	s->wants_affinity = !strcmp(kube_text(spec, "sessionAffinity", NULL), "ClientIP");
	if (!strcmp(kube_text(spec, "externalTrafficPolicy", NULL), "Local"))
		s->health_port = (uint16_t)kube_number(spec, "healthCheckNodePort", UINT16_MAX);
}

/* ---- annotations, which have the names and values of container labels */

static int read_labels(struct kube_service *s, json_t *labels, struct labels *ret_labels)
{
	static const char any[][MODEL_NAME_MAX] = {"*"};
	struct err e = {.text = "annotation edge.service: got '', expected a service name"};
	int rc = labels_read(labels, &(struct labels_allowed){any, 1}, ret_labels, &e);
	const char *word = strstr(e.text, "label ");

	if (rc && word)
		refuse(s, "InvalidAnnotation", "%.*sannotation%s", (int)(word - e.text), e.text,
		       word + strlen("label"));
	else if (rc)
		refuse(s, "InvalidAnnotation", "%s", e.text);
	for (size_t i = 0; !rc && i < ret_labels->count; i++) {
		const struct container_entry *en = &ret_labels->entry[i];

		if (en->port || en->port_map.pair[0].from || ret_labels->network[i] ||
		    en->settings.is_outbound || en->settings.check.port) {
			refuse(s, "InvalidAnnotation",
			       "edge.port, edge.network, edge.outbound and the port of edge.check "
			       "cannot be set for a Service; remove the annotation");
			rc = -EINVAL;
		}
	}
	return rc;
}

static bool is_allowed(const struct conf_kubernetes *conf, const char *namespace,
		       const char *service)
{
	char pair[KUBE_KEY_MAX];

	snprintf(pair, sizeof(pair), "%s/%s", namespace, service);
	for (size_t i = 0; i < conf->allow_count; i++)
		if (!fnmatch(conf->allow[i], pair, FNM_PATHNAME))
			return true;
	return false;
}

/* Annotations with a slash belong to other programs, even if their domain begins with "edge.". */
static json_t *own_annotations(json_t *annotations, json_t *services)
{
	json_t *own = json_copy(services), *value;
	const char *key;

	json_object_foreach(annotations, key, value)
	{
		if (!strchr(key, '/') && !json_object_get(services, key))
			json_object_set(own, key, value);
	}
	return own;
}

static void complete_entry(const struct kube_service *s, const char *namespace, const char *name,
			   struct container_entry *en)
{
	snprintf(en->container.name, sizeof(en->container.name), "%.63s", s->key);
	snprintf(en->watch, sizeof(en->watch), NODE_PORTS_WATCH "%u:%08x:%.*s/%.*s", s->health_port,
		 hash32(s->uid, strlen(s->uid)), NODE_PORTS_NAMESPACE_MAX, namespace,
		 NODE_PORTS_NAME_MAX, name);
	en->port_map = s->ports;
}

static int read_entries(struct kube_service *s, const json_t *metadata,
			const struct conf_kubernetes *conf)
{
	const char *namespace = kube_text(metadata, "namespace", NULL),
		   *name = kube_text(metadata, "name", NULL);
	json_t *annotations = json_object_get(metadata, "annotations");
	const char *named = kube_text(annotations, "edge.service", NULL);
	json_t *services = json_pack("{s:s}", "edge.service", named[0] ? named : name);
	json_t *own = own_annotations(annotations, services);
	static struct labels bare, full;
	bool has_settings;
	int rc;

	if (!named[0] && strlen(name) >= MODEL_NAME_MAX)
		refuse(s, "InvalidAnnotation",
		       "the Service's name is too long for an edge service; set the annotation "
		       "edge.service");
	rc = own ? read_labels(s, services, &bare) : -ENOMEM;
	for (size_t i = 0; !rc && i < bare.count; i++)
		if (!is_allowed(conf, namespace, bare.entry[i].service))
			refuse(s, "NotAllowed",
			       "namespace %s may not join service %s; the mesh's operator must "
			       "allow %s/%s",
			       namespace, bare.entry[i].service, namespace, bare.entry[i].service);
	if (!rc && !s->reason) {
		has_settings = !read_labels(s, own, &full);
		s->entry = calloc(bare.count ?: 1, sizeof(*s->entry));
		rc = s->entry ? 0 : -ENOMEM;
		for (; s->entry && s->entry_count < bare.count; s->entry_count++) {
			struct container_entry *en = &s->entry[s->entry_count];

			*en = (has_settings ? &full : &bare)->entry[s->entry_count];
			en->is_kept = !has_settings;
			complete_entry(s, namespace, name, en);
		}
	}
	json_decref(own);
	json_decref(services);
	return rc == -ENOMEM ? rc : 0;
}

/* ---- the status */

static void read_status(const json_t *status, struct kube_status *ret_status)
{
	const json_t *one;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(status, "loadBalancer"), "ingress"), i,
			   one)
	{
		/* An API server before 1.30 drops ipMode. */
		if (ret_status->ingress_count < KUBE_INGRESS_MAX &&
		    strcmp(kube_text(one, "ipMode", NULL), "VIP") != 0 &&
		    !ip_parse(kube_text(one, "ip", NULL),
			      &ret_status->ingress[ret_status->ingress_count]))
			ret_status->ingress_count++;
		else
			ret_status->has_other_ingress = true;
	}
	json_array_foreach(json_object_get(status, "conditions"), i, one)
	{
		if (strcmp(kube_text(one, "type", NULL), KUBE_CONDITION) != 0)
			continue;
		ret_status->is_served = !strcmp(kube_text(one, "status", NULL), "True");
		snprintf(ret_status->reason, sizeof(ret_status->reason), "%s",
			 kube_text(one, "reason", NULL));
		snprintf(ret_status->message, sizeof(ret_status->message), "%s",
			 kube_text(one, "message", NULL));
	}
}

int kube_service_read(const json_t *object, const struct conf_kubernetes *conf,
		      struct kube_service *ret_service)
{
	const json_t *metadata = json_object_get(object, "metadata"),
		     *spec = json_object_get(object, "spec");
	const char *class = kube_text(spec, "loadBalancerClass", NULL);
	struct kube_service s = {0};
	int rc = 0;

	if (!json_is_object(spec) || !kube_key(kube_text(metadata, "namespace", NULL),
					       kube_text(metadata, "name", NULL), s.key))
		return -EBADMSG;
	read_status(json_object_get(object, "status"), &s.status);
	s.has_left = !class[0] && s.status.reason[0];
	if (!s.has_left && (strcmp(kube_text(spec, "type", NULL), "LoadBalancer") != 0 ||
			    strcmp(class, conf->class) != 0))
		return -ENOENT;
	snprintf(s.uid, sizeof(s.uid), "%s", kube_text(metadata, "uid", NULL));
	snprintf(s.version, sizeof(s.version), "%s", kube_text(metadata, "resourceVersion", NULL));
	if (!s.has_left) {
		read_spec(&s, spec, json_object_get(metadata, "annotations"));
		rc = read_entries(&s, metadata, conf);
	}
	if (!rc)
		*ret_service = s;
	return rc;
}
