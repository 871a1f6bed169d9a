/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Keeps one record for each port or port range of a backend. Siblings list their ports in the same order. */
#include "edge/agent/backends/ports.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

_Static_assert(MODEL_PORTS_MAX <= DP_RANGES_MAX, "every port of a service has its counters");

static uint8_t check_proto(const struct model_check *c)
{
	switch ((enum model_check_kind)c->kind) {
	case MODEL_CHECK_TCP:
	case MODEL_CHECK_HTTP:
	case MODEL_CHECK_HTTPS:
		return IPPROTO_TCP;
	case MODEL_CHECK_UDP:
		return IPPROTO_UDP;
	case MODEL_CHECK_DNS:
		return c->is_dns_tcp ? IPPROTO_TCP : IPPROTO_UDP;
	case MODEL_CHECK_EXEC:
	case MODEL_CHECK_NONE:
	case MODEL_CHECK_KINDS:
		return 0;
	}
	return 0;
}

static int compare_ports(const void *x, const void *y)
{
	const struct model_port *a = x, *b = y;

	return a->l4_proto != b->l4_proto ? a->l4_proto - b->l4_proto : a->ports.lo - b->ports.lo;
}

/* The service's ports as the backend sees them, with TCP first. */
static size_t list_ports(const struct model_backend *b, const struct model_service *s,
			 struct model_port ret_port[MODEL_PORTS_MAX])
{
	struct ip_port_range part = b->ports;
	size_t count = 0;

	if (!part.lo)
		part = (struct ip_port_range){model_service_port_lo(s), UINT16_MAX};
	for (size_t i = 0; i < s->port_count; i++) {
		int lo = MAX(s->port[i].ports.lo, part.lo) - part.lo + b->port;
		int hi = MIN(s->port[i].ports.hi, part.hi) - part.lo + b->port;

		if (lo <= hi)
			ret_port[count++] = (struct model_port){s->port[i].l4_proto,
								{(uint16_t)lo, (uint16_t)hi}};
	}
	qsort(ret_port, count, sizeof(*ret_port), compare_ports);
	return count;
}

struct own_port *agent_port_find(const struct own_backend *o, uint8_t l4_proto, uint16_t port)
{
	for (size_t i = 0; i < o->port_count; i++) {
		const struct verdict_port *r = &o->port[i].record;

		if (r->l4_proto == l4_proto && r->range.lo <= port && port <= r->range.hi)
			return &o->port[i];
	}
	return NULL;
}

enum dp_sample_kind agent_port_sample_kind(const struct own_port *p)
{
	return p->record.l4_proto == IPPROTO_TCP ? DP_SAMPLE_TCP : DP_SAMPLE_UDP;
}

struct ip_addr agent_port_sampled(const struct own_backend *o, const struct own_port *p,
				  const struct dp_sample *s)
{
	struct ip_addr client;

	memcpy(client.b, s->client, sizeof(client.b));
	if (agent_port_find(o, p->record.l4_proto, ntohs(s->port_be)) != p ||
	    !ip_is_unicast(&client) || ip_is_v4(&client) != ip_is_v4(&o->model.addr))
		return (struct ip_addr){0};
	return client;
}

/* Without memory, the backend keeps its previous ports. */
static void set_ports(struct own_backend *o, const struct model_port *want, size_t count)
{
	const struct model_check *check = &o->model.check;
	struct own_port *port = calloc(MAX(count, 1), sizeof(*port)), *checked;
	uint16_t check_port = check->port ? check->port : o->model.port;

	if (!port)
		return;
	for (size_t i = 0; i < count; i++) {
		struct ip_port_range range = want[i].ports;
		const struct own_port *old = agent_port_find(o, want[i].l4_proto, range.lo);

		if (old && old->record.range.lo == range.lo && old->record.range.hi == range.hi)
			port[i] = *old;
		else
			port[i].record = (struct verdict_port){
				.l4_proto = want[i].l4_proto, .range = range, .port = range.lo};
		port[i].record.is_required = count == 1 && range.lo == range.hi;
		port[i].is_checked = false;
	}
	free(o->port);
	o->port = port;
	o->port_count = count;
	checked = agent_port_find(o, check_proto(check), check_port);
	if (checked) {
		checked->is_checked = checked->record.is_required = true;
		checked->record.port = check_port;
	}
}

/* The maps outlive edged, so they still name the last served client. A new backend's slot may hold another's past. */
static void begin_counting(struct own_backend *o)
{
	o->seen = *signals_pulse(o->agent->backends->signals, DP_TOKEN_SLOT(o->model.token));
	o->is_counting = true;
	for (size_t i = 0; o->health.state != MODEL_HEALTH_UNKNOWN && i < o->port_count; i++) {
		struct own_port *p = &o->port[i];
		struct ip_addr client =
			agent_port_sampled(o, p, &o->seen.served[agent_port_sample_kind(p)]);

		if (ip_is_zero(&client) && p->record.l4_proto == IPPROTO_TCP)
			client = agent_port_sampled(o, p, &o->seen.accepted);
		verdict_port_admits(&p->record, &client);
	}
}

void agent_ports_update(struct own_backend *o, struct dp_local *l)
{
	const union fact_value *v =
		agent_fact_find(o->agent, NULL, MODEL_KIND_SERVICE, o->model.service);
	const struct verdict_finding stored = {.fault = o->health.fault, .needs_clients = true};
	struct model_port want[MODEL_PORTS_MAX];
	bool is_first = !o->port;

	set_ports(o, want, v ? list_ports(&o->model, &v->service, want) : 0);
	if (is_first && fault_is_of_port(stored.fault) && o->health.fault_port_idx < o->port_count)
		verdict_port_convict(&o->port[o->health.fault_port_idx].record, stored,
				     agent_now_ms(o->agent));
	if (!o->is_counting && o->agent->backends->signals)
		begin_counting(o);
	l->range_count = (uint8_t)o->port_count;
	for (size_t i = 0; i < o->port_count; i++) {
		if (o->port[i].record.l4_proto == IPPROTO_TCP)
			l->tcp_ranges++;
		l->range_lo[i] = o->port[i].record.range.lo;
		l->range_hi[i] = o->port[i].record.range.hi;
	}
}

void agent_ports_clear(struct own_backend *o)
{
	for (size_t i = 0; i < o->port_count; i++)
		verdict_port_clear(&o->port[i].record);
}
