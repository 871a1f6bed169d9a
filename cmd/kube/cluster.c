/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/kube/cluster.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/base/array.h"
#include "edge/model/share.h"

#define SLICE_KEY_MAX 320
#define PODS_PER_WEIGHT 10  /* so many pods have the weight that the Service declares */
#define PROXY_LATE_MS 15000 /* kube-proxy normally serves a ready pod within a second */

enum readiness { PRESENT, SERVING, READY };

struct pod {
	struct ip_addr addr;
	uint8_t readiness;
	/* Only while they are counted. */
	const struct kube_slice *slice;
	struct kube_known *of;
};

struct kube_slice {
	char key[SLICE_KEY_MAX], service[KUBE_KEY_MAX];
	bool is_listed;
	struct kube_placement placement;
	bool are_ports_known;
	uint32_t port_count, port_id[MODEL_PORTS_MAX];
	uint16_t udp_port[MODEL_PORTS_MAX]; /* 0 for another protocol */
	UT_hash_handle hh;
	size_t count;
	struct pod endpoint[]; /* on this node */
};

/* ---- Services */

struct kube_known *kube_cluster_find(const struct kube_cluster *c, const char *key)
{
	struct kube_known *k;

	HASH_FIND_STR(c->services, key, k);
	return k;
}

static void drop_service(struct kube_cluster *c, struct kube_known *k)
{
	if (!k)
		return;
	if (c->unvisited == k)
		c->unvisited = k->hh.next;
	HASH_DEL(c->services, k);
	free(k->service.entry);
	free(k);
	c->has_changed = true;
}

static void judge(struct kube_cluster *c, struct kube_known *k)
{
	/* The status tells a node that has just started what the others have decided. */
	bool was_served = k->wanted.status.is_served || k->service.status.is_served;
	struct kube_verdict wanted =
		kube_service_judge(&k->service, c->mesh, k->placement, was_served);

	if (!kube_status_equal(&wanted.status, &k->wanted.status)) {
		k->write_ms = k->pause_ms = k->event_ms = 0;
		k->is_written = false;
		c->has_changed = true;
	}
	c->has_changed |=
		memcmp(wanted.is_excluded, k->wanted.is_excluded, sizeof(wanted.is_excluded)) != 0;
	c->has_changed |= wanted.published_ports != k->wanted.published_ports;
	k->wanted = wanted;
	c->round_ms = 0;
}

static bool has_same_entries(const struct kube_service *a, const struct kube_service *b)
{
	return a->entry_count == b->entry_count &&
	       !memcmp(a->has_family, b->has_family, sizeof(a->has_family)) &&
	       (!a->entry_count || !memcmp(a->entry, b->entry, a->entry_count * sizeof(*a->entry)));
}

static int put_service(struct kube_cluster *c, const json_t *object, bool is_deleted, struct err *e)
{
	struct kube_service s = {0};
	char key[KUBE_KEY_MAX];
	struct kube_known *k;
	int rc;

	if (!kube_key(kube_text(object, "metadata", "namespace", NULL),
		      kube_text(object, "metadata", "name", NULL), key))
		return err_set(e, -EBADMSG, "its reply has a Service without a valid name");
	k = kube_cluster_find(c, key);
	rc = is_deleted ? -ENOENT : kube_service_read(object, c->conf, &s);
	if (rc == -ENOENT ||
	    (!rc && k &&
	     (strcmp(k->service.uid, s.uid) != 0 || k->service.health_port != s.health_port))) {
		drop_service(c, k);
		k = NULL;
	}
	if (rc)
		return rc == -ENOENT ? 0
				     : err_set(e, rc, "Service %s cannot be read: %s", key,
					       strerror(-rc));
	if (!k) {
		k = HASH_COUNT(c->services) < KUBE_SERVICES_MAX ? calloc(1, sizeof(*k)) : NULL;
		if (!k) {
			free(s.entry);
			return err_set(
				e, -ENOSPC,
				"there is no room for more Services of class %s; the limit is %d",
				c->conf->class, KUBE_SERVICES_MAX);
		}
		memcpy(k->service.key, key, sizeof(key));
		HASH_ADD_STR(c->services, service.key, k);
		c->needs_count = true;
	}
	c->has_changed |= !has_same_entries(&k->service, &s);
	c->needs_count |= memcmp(k->service.port_id, s.port_id, sizeof(s.port_id)) != 0;
	for (size_t i = 0; i < s.entry_count; i++)
		c->needs_mesh |= !json_object_get(c->mesh, s.entry[i].service);
	free(k->service.entry);
	k->service = s;
	k->is_listed = true;
	k->is_written = false;
	judge(c, k);
	return 0;
}

void kube_cluster_set_mesh(struct kube_cluster *c, const json_t *service_list)
{
	json_t *mesh = kube_mesh_read(service_list);
	bool is_same = json_equal(mesh, c->mesh);

	json_decref(c->mesh);
	c->mesh = mesh;
	c->needs_mesh = false;
	if (is_same)
		return;
	for (struct kube_known *k = c->services; k; k = k->hh.next)
		judge(c, k);
}

/* ---- EndpointSlices */

/* Endpoints on other nodes matter only beside endpoints without a node. */
static bool affects_count(const struct kube_cluster *c, const struct kube_slice *s)
{
	const struct kube_known *k = kube_cluster_find(c, s->service);

	return s->count || (k && (s->placement.has_unplaced || k->placement.has_unplaced));
}

static void drop_slice(struct kube_cluster *c, struct kube_slice *s)
{
	if (!s)
		return;
	HASH_DEL(c->slices, s);
	c->endpoint_count -= s->count;
	c->needs_count |= affects_count(c, s);
	free(s);
}

/* A condition that is absent holds. */
static bool holds(const json_t *endpoint, const char *condition)
{
	return !json_is_false(json_object_get(json_object_get(endpoint, "conditions"), condition));
}

/* kube-proxy uses only the first address. False: the endpoint is on another node, or is a DNS name. */
static bool read_endpoint(const struct kube_cluster *c, const json_t *endpoint,
			  struct pod *ret_endpoint)
{
	bool is_terminating = json_is_true(
		json_object_get(json_object_get(endpoint, "conditions"), "terminating"));

	ret_endpoint->readiness = holds(endpoint, "ready")			 ? READY
				  : is_terminating && holds(endpoint, "serving") ? SERVING
										 : PRESENT;
	return !strcmp(kube_text(endpoint, "nodeName", NULL), c->conf->node) &&
	       !ip_parse(kube_text(json_array_get(json_object_get(endpoint, "addresses"), 0), NULL),
			 &ret_endpoint->addr);
}

static struct kube_placement read_placement(const json_t *endpoints)
{
	struct kube_placement placement = {0};
	const json_t *one;
	size_t i;

	json_array_foreach(endpoints, i, one)
	{
		if (kube_text(one, "nodeName", NULL)[0])
			placement.has_placed = true;
		else if (holds(one, "ready"))
			placement.has_unplaced = true;
	}
	return placement;
}

/* A slice omits each port whose targetPort is a name that its pods do not declare. */
static void read_slice_ports(struct kube_slice *s, const json_t *ports)
{
	s->are_ports_known = ports && json_array_size(ports) <= MODEL_PORTS_MAX;
	for (size_t i = 0; s->are_ports_known && i < json_array_size(ports); i++) {
		const json_t *port = json_array_get(ports, i);

		s->port_id[s->port_count++] = kube_port_id(port);
		if (!strcmp(kube_text(port, "protocol", NULL), "UDP"))
			s->udp_port[i] = (uint16_t)kube_number(port, "port", UINT16_MAX);
	}
}

static int put_slice(struct kube_cluster *c, const json_t *object, bool is_deleted, struct err *e)
{
	const json_t *metadata = json_object_get(object, "metadata"),
		     *endpoints = json_object_get(object, "endpoints"), *one;
	const char *namespace = kube_text(metadata, "namespace", NULL),
		   *name = kube_text(metadata, "name", NULL);
	char key[SLICE_KEY_MAX], service[KUBE_KEY_MAX];
	struct pod ignored;
	struct kube_slice *s;
	size_t count = 0, i;

	if (!name[0] || snprintf(key, sizeof(key), "%s/%s", namespace, name) >= SLICE_KEY_MAX ||
	    (endpoints && !json_is_array(endpoints) && !json_is_null(endpoints)))
		return err_set(e, -EBADMSG, "its reply has a malformed EndpointSlice '%.60s'",
			       name);
	HASH_FIND_STR(c->slices, key, s);
	drop_slice(c, s);
	json_array_foreach(endpoints, i, one) count += read_endpoint(c, one, &ignored);
	if (is_deleted || !json_array_size(endpoints) ||
	    !kube_key(namespace, kube_text(metadata, "labels", "kubernetes.io/service-name", NULL),
		      service))
		return 0;
	if (HASH_COUNT(c->slices) >= KUBE_SLICES_MAX)
		return err_set(e, -ENOSPC,
			       "there is no room for more EndpointSlices; the limit is %d",
			       KUBE_SLICES_MAX);
	s = c->endpoint_count + count <= KUBE_ENDPOINTS_MAX
		    ? calloc(1, sizeof(*s) + (count + 1) * sizeof(*s->endpoint))
		    : NULL;
	if (!s)
		return err_set(e, -ENOSPC,
			       "there is no room for more endpoints on this node; the limit is %d",
			       KUBE_ENDPOINTS_MAX);
	memcpy(s->key, key, sizeof(key));
	memcpy(s->service, service, sizeof(service));
	s->is_listed = true;
	s->placement = read_placement(endpoints);
	read_slice_ports(s, json_object_get(object, "ports"));
	json_array_foreach(endpoints, i, one) s->count +=
		read_endpoint(c, one, &s->endpoint[s->count]);
	HASH_ADD_STR(c->slices, key, s);
	c->endpoint_count += count;
	c->needs_count |= affects_count(c, s);
	return 0;
}

/* ---- both */

int kube_cluster_put(struct kube_cluster *c, enum kube_kind kind, const json_t *object,
		     bool is_deleted, struct err *e)
{
	return (kind == KUBE_SERVICES ? put_service : put_slice)(c, object, is_deleted, e);
}

void kube_cluster_begin_list(struct kube_cluster *c, enum kube_kind kind)
{
	for (struct kube_known *k = c->services; k && kind == KUBE_SERVICES; k = k->hh.next)
		k->is_listed = false;
	for (struct kube_slice *s = c->slices; s && kind == KUBE_SLICES; s = s->hh.next)
		s->is_listed = false;
}

void kube_cluster_end_list(struct kube_cluster *c, enum kube_kind kind)
{
	struct kube_known *k, *next_service;
	struct kube_slice *s, *next_slice;

	HASH_ITER(hh, c->services, k, next_service)
	{
		if (kind == KUBE_SERVICES && !k->is_listed)
			drop_service(c, k);
	}
	HASH_ITER(hh, c->slices, s, next_slice)
	{
		if (kind == KUBE_SLICES && !s->is_listed)
			drop_slice(c, s);
	}
}

void kube_cluster_free(struct kube_cluster *c)
{
	for (enum kube_kind kind = 0; kind < KUBE_KINDS; kind++) {
		kube_cluster_begin_list(c, kind);
		kube_cluster_end_list(c, kind);
	}
	json_decref(c->mesh);
}

/* ---- counting */

/* One pod can be in several slices. Its best state then comes first. */
static int compare_endpoints(const void *x, const void *y)
{
	const struct pod *a = x, *b = y;

	return strcmp(a->of->service.key, b->of->service.key) ?: memcmp(&a->addr, &b->addr, sizeof(a->addr)) ?: b->readiness - a->readiness;
}

/* Records which of the Service's ports the slice of a ready pod has. */
static void add_ports(struct kube_pods *p, const struct kube_slice *s,
		      const struct kube_service *service)
{
	if (!s->are_ports_known)
		p->ports = UINT32_MAX;
	for (size_t i = 0; i < s->port_count; i++) {
		for (size_t k = 0; k < MODEL_PORTS_MAX; k++) {
			if (s->port_id[i] != service->port_id[k])
				continue;
			p->ports |= 1U << k;
			p->list.udp_port[k] = s->udp_port[i];
		}
	}
}

static void add_pod(struct kube_pods *p, const struct pod *pod)
{
	p->all++;
	p->ready += pod->readiness == READY;
	p->serving += pod->readiness == SERVING;
	if (p->all > CONTAINER_PODS_MAX)
		return;
	p->list.addr[p->list.count] = pod->addr;
	p->list.is_ready[p->list.count++] = pod->readiness == READY;
}

static void update_placements(struct kube_cluster *c)
{
	for (struct kube_known *k = c->services; k; k = k->hh.next) {
		k->had_unplaced = k->placement.has_unplaced;
		k->placement = (struct kube_placement){0};
	}
	for (const struct kube_slice *s = c->slices; s; s = s->hh.next) {
		struct kube_known *of = kube_cluster_find(c, s->service);

		if (!of)
			continue;
		of->placement.has_placed |= s->placement.has_placed;
		of->placement.has_unplaced |= s->placement.has_unplaced;
	}
	for (struct kube_known *k = c->services; k; k = k->hh.next)
		if (k->had_unplaced || k->placement.has_unplaced)
			judge(c, k);
}

/* Without memory, the counts stay as they are, and `needs_count` stays set. */
void kube_cluster_count(struct kube_cluster *c)
{
	struct pod *all = c->needs_count ? calloc(c->endpoint_count + 1, sizeof(*all)) : NULL;
	size_t count = 0;

	if (!all)
		return;
	for (const struct kube_slice *s = c->slices; s; s = s->hh.next) {
		struct kube_known *of = s->count ? kube_cluster_find(c, s->service) : NULL;

		for (size_t i = 0; of && i < s->count; i++)
			all[count++] =
				(struct pod){s->endpoint[i].addr, s->endpoint[i].readiness, s, of};
	}
	qsort(all, count, sizeof(*all), compare_endpoints);
	for (struct kube_known *k = c->services; k; k = k->hh.next)
		for (struct kube_pods *p = k->pods; p < k->pods + KUBE_FAMILIES; p++)
			*p = (struct kube_pods){.is_confirmed = p->is_confirmed,
						.ready_ms = p->ready_ms,
						.asked_ms = p->asked_ms};
	for (const struct pod *at = all; at < all + count; at++) {
		struct kube_pods *p = &at->of->pods[!ip_is_v4(&at->addr)];

		if (at->readiness == READY)
			add_ports(p, at->slice, &at->of->service);
		if (at > all && at[-1].of == at->of && ip_equal(&at[-1].addr, &at->addr))
			continue;
		at->of->is_vacant = false;
		add_pod(p, at);
	}
	for (struct kube_known *k = c->services; k; k = k->hh.next)
		for (struct kube_pods *p = k->pods; p < k->pods + KUBE_FAMILIES; p++)
			if (!p->ready)
				*p = (struct kube_pods){.all = p->all, .serving = p->serving};
	free(all);
	update_placements(c);
	c->needs_count = false;
	c->has_changed = true;
}

static bool has_pods(const struct kube_known *k)
{
	return k->pods[0].all || k->pods[1].all;
}

void kube_cluster_vacate(struct kube_cluster *c, const json_t *lingering)
{
	for (struct kube_known *k = c->services; k; k = k->hh.next) {
		if (k->is_vacant || has_pods(k))
			continue;
		k->is_vacant = !k->service.entry_count ||
			       !json_object_get(lingering, k->service.entry->container.name);
		c->has_changed |= k->is_vacant;
	}
}

/* ---- the report */

struct listing {
	struct container_report *report;
	size_t room;
};

/* NULL: no memory. */
static struct container_entry *add_entry(struct listing *l, const struct kube_known *k)
{
	struct container_report *r = l->report;
	struct container_entry *en;

	if (!ARRAY_GROW(&r->entry, r->count, &l->room))
		return NULL;
	en = &r->entry[r->count++];
	*en = (struct container_entry){.settings = model_backend_default()};
	snprintf(en->container.name, sizeof(en->container.name), "%.63s", k->service.key);
	return en;
}

static void fill_entry(struct container_entry *en, const struct kube_pods *p)
{
	uint32_t weight = howmany(en->settings.weight * (p->ready ?: p->serving ?: 1), PODS_PER_WEIGHT);

	en->settings.weight = (uint16_t)MIN(weight, MODEL_WEIGHT_MAX);
	en->settings.intake.is_terminating = !p->ready && p->serving;
	en->container.is_stopping = !p->ready;
	en->has_no_pods = !p->all;
	en->is_waiting = !p->is_confirmed;
}

/* With the policy Cluster, the datagrams also go to the pods of other nodes. */
static bool lists_udp_pods(const struct kube_service *s, const struct kube_pods *p)
{
	for (size_t i = 0; i < MODEL_PORTS_MAX; i++)
		if (p->list.udp_port[i])
			return s->health_port && p->list.count == p->all;
	return false;
}

static bool has_ingress(const struct kube_status *status, size_t family)
{
	for (size_t i = 0; i < status->ingress_count; i++)
		if (!ip_is_v4(&status->ingress[i]) == family)
			return true;
	return false;
}

static int add_problem(struct listing *l, const struct kube_known *k, const char *text)
{
	struct container_entry *en = add_entry(l, k);

	if (en)
		snprintf(en->problem, sizeof(en->problem), "%s", text);
	return en ? 0 : -ENOMEM;
}

bool kube_proxy_is_late(const struct kube_pods *p)
{
	return p->ready && !p->is_confirmed && p->asked_ms > p->ready_ms + PROXY_LATE_MS;
}

/* kube-proxy drops the packets for such a port. With the policy Cluster, another node may serve it. */
static int add_missing_port(struct listing *l, const struct kube_known *k)
{
	uint32_t missing = k->wanted.published_ports & ~(k->pods[0].ports | k->pods[1].ports);
	const struct model_port_pair *port;
	char text[CONTAINER_TEXT_MAX];

	if (!missing || !k->service.health_port || (!k->pods[0].ready && !k->pods[1].ready))
		return 0;
	port = &k->service.ports.pair[__builtin_ctz(missing)];
	snprintf(text, sizeof(text),
		 "no ready pod on this node has the targetPort of %s/%u; check the names of the "
		 "containers' ports",
		 model_proto_text((uint8_t)port->l4_proto), port->from);
	return add_problem(l, k, text);
}

static int add_backends(struct listing *l, const struct kube_known *k, size_t family,
			const struct ip_addr *address)
{
	for (size_t i = 0; i < k->service.entry_count; i++) {
		struct container_entry *en;

		if (k->wanted.is_excluded[i])
			continue;
		en = add_entry(l, k);
		if (!en)
			return -ENOMEM;
		*en = k->service.entry[i];
		en->addr[family] = *address;
		en->is_kept |= !has_ingress(&k->wanted.status, family);
		fill_entry(en, &k->pods[family]);
		if (lists_udp_pods(&k->service, &k->pods[family]))
			en->pods = k->pods[family].list;
	}
	return 0;
}

static int add_service(struct listing *l, const struct kube_known *k,
		       const struct ip_addr address[KUBE_FAMILIES])
{
	if (has_pods(k) && k->wanted.is_problem && add_problem(l, k, k->wanted.status.message))
		return -ENOMEM;
	if (add_missing_port(l, k))
		return -ENOMEM;
	if ((kube_proxy_is_late(&k->pods[0]) || kube_proxy_is_late(&k->pods[1])) &&
	    add_problem(l, k,
			"kube-proxy does not serve its ready pods; check kube-proxy, its "
			"nodePortAddresses, and [kubernetes] address"))
		return -ENOMEM;
	for (size_t family = 0; family < KUBE_FAMILIES; family++) {
		bool has_address = !ip_is_zero(&address[family]);

		if (!k->service.has_family[family])
			continue;
		if (!has_address && k->pods[family].all && has_ingress(&k->wanted.status, family))
			return add_problem(l, k,
					   "this node has no address of the Service's family; set "
					   "[kubernetes] address");
		if (has_address && add_backends(l, k, family, &address[family]))
			return -ENOMEM;
	}
	return 0;
}

int kube_cluster_report(const struct kube_cluster *c, const struct ip_addr address[KUBE_FAMILIES],
			struct container_report *ret_report)
{
	const size_t most_of_service = 4 + KUBE_FAMILIES * LABELS_SERVICES_MAX;
	struct listing l = {ret_report, 0};
	int rc = 0;

	for (const struct kube_known *k = c->services; k && !rc; k = k->hh.next) {
		if (k->service.has_left || !has_pods(k))
			continue;
		if (ret_report->count + most_of_service >= CONTAINER_ENTRIES_MAX)
			return add_problem(&l, k,
					   "this node has pods of more Services than it can serve");
		rc = add_service(&l, k, address);
	}
	/* A pod that leaves its Service keeps its connections. These entries get the remaining room. */
	for (const struct kube_known *k = c->services; k && !rc; k = k->hh.next)
		if (!has_pods(k) && !k->is_vacant &&
		    ret_report->count + most_of_service < CONTAINER_ENTRIES_MAX)
			rc = add_service(&l, k, address);
	return rc;
}
