/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Keeps one record for each port or port range of a backend. Siblings list their ports in the same order. */
#include "edge/agent/backends/ports.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

_Static_assert(MODEL_PORTS_MAX <= DP_RANGES_MAX, "every port of a service has its counters");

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

void agent_exams_drop(struct own_backend *o)
{
	for (size_t i = 0; i < o->port_count; i++) {
		free(o->port[i].exam);
		o->port[i].exam = NULL;
	}
}

void agent_ports_free(struct own_backend *o)
{
	agent_exams_drop(o);
	for (size_t i = 0; i < o->port_count; i++) {
		free(o->port[i].record.history);
		free(o->port[i].delivery);
		free(o->port[i].translations);
	}
	free(o->port);
}

/* Without memory, the backend keeps its previous ports. */
static void set_ports(struct own_backend *o, const struct model_port *want, size_t count,
		      uint16_t check_port)
{
	const struct model_check *check = &o->model.check;
	struct own_port *port = calloc(MAX(count, 1), sizeof(*port)), *checked;

	if (!port)
		return;
	for (size_t i = 0; i < count; i++) {
		struct ip_port_range range = model_port_target(&want[i]);
		struct own_port *old = agent_port_find(o, want[i].l4_proto, range.lo);

		if (old && old->record.range.lo == range.lo && old->record.range.hi == range.hi) {
			port[i] = *old;
			old->exam = NULL;
			old->delivery = NULL;
			old->translations = NULL;
			old->record.history = NULL;
		} else {
			port[i].record = (struct verdict_port){
				.l4_proto = want[i].l4_proto, .range = range, .port = range.lo};
		}
		port[i].record.is_required = count == 1 && range.lo == range.hi;
		port[i].is_checked = false;
	}
	agent_ports_free(o);
	o->port = port;
	o->port_count = count;
	checked = agent_port_find(o, model_check_proto(check), check_port);
	if (checked) {
		checked->is_checked = checked->record.is_required = true;
		checked->record.port = check_port;
	}
}

const struct dp_pulse *agent_own_seen(const struct own_backend *o)
{
	static const struct dp_pulse idle;

	return o->seen ? o->seen : &idle;
}

/* The maps outlive edged, so they still name the last served client. A new backend's slot may hold another's past. */
static void begin_counting(struct own_backend *o)
{
	const struct dp_pulse *live =
		signals_pulse(o->agent->backends->signals, DP_TOKEN_SLOT(o->model.token));

	if (DP_TOKEN_SLOT(o->model.token) >= signals_slot_count(o->agent->backends->signals))
		return; /* its probes would seem lost until dp_pulse has grown */
	if (memcmp(live, agent_own_seen(o), sizeof(*live)) != 0) {
		if (!o->seen && !(o->seen = malloc(sizeof(*o->seen))))
			return;
		*o->seen = *live;
	}
	o->is_counting = true;
	for (size_t i = 0; o->health.state != MODEL_HEALTH_UNKNOWN && i < o->port_count; i++) {
		struct own_port *p = &o->port[i];
		struct ip_addr client = agent_port_sampled(
			o, p, &agent_own_seen(o)->served[agent_port_sample_kind(p)]);

		if (ip_is_zero(&client) && p->record.l4_proto == IPPROTO_TCP)
			client = agent_port_sampled(o, p, &agent_own_seen(o)->accepted);
		verdict_port_admits(&p->record, &client);
	}
}

/* Packets read dp_local while it is rewritten, so a rule that stays keeps its place. */
static void set_rules(const struct own_backend *o, const struct model_ports *want,
		      const struct dp_local *was, struct dp_local *l)
{
	struct dp_port_rule added[MODEL_PORTS_MAX];
	size_t count = 0;

	for (const struct model_port *p = want->port; p < want->port + want->count; p++) {
		struct dp_port_rule rule = {p->ports.lo, p->ports.hi,
					    (uint16_t)(p->to - p->ports.lo), p->l4_proto};
		size_t at = 0;

		if (!o->model.is_portless)
			l->port_shift = rule.shift;
		if (rule.shift == l->port_shift)
			continue;
		l->has_rules = 1;
		while (at < DP_RANGES_MAX && memcmp(&was->rule[at], &rule, sizeof(rule)) != 0)
			at++;
		if (at < DP_RANGES_MAX)
			l->rule[at] = rule;
		else
			added[count++] = rule;
	}
	for (size_t at = 0; count && at < DP_RANGES_MAX; at++)
		if (!l->rule[at].l4_proto)
			l->rule[at] = added[--count];
}

struct check_of agent_check_of(const struct own_backend *o)
{
	const struct model_backend *b = &o->model;
	const struct model_service *s = agent_service_find(o->agent, b->service);
	uint8_t l4_proto = model_check_proto(&b->check);
	uint16_t port = model_check_port(b, s);
	struct check_of of = {.addr = b->addr,
			      .port = port,
			      .state = o->checked.state,
			      .is_warning = o->checked.is_warning};
	struct model_target target;
	struct model_ports l;

	if (!b->proxy[0] || !s)
		return of;
	l = model_backend_ports(b, s);
	target = model_proxy_target(b, s);
	of.addr = target.addr;
	if (b->check.port)
		return of;
	of.port = 0; /* the check must not reach a port that is not listed */
	for (size_t i = 0; i < l.count; i++)
		if (l.port[i].to == port && (!of.port || l.port[i].l4_proto == l4_proto))
			of.port = target.port[i];
	of.has_proxy_protocol = b->has_proxy_protocol && l4_proto == IPPROTO_TCP;
	return of;
}

void agent_ports_update(struct own_backend *o, const struct dp_local *was, struct dp_local *l)
{
	const struct model_service *s = agent_service_find(o->agent, o->model.service);
	const struct verdict_finding stored = {.fault = o->health.fault, .needs_clients = true};
	struct model_ports want = s ? model_backend_ports(&o->model, s) : (struct model_ports){0};
	uint16_t check_port = model_check_port(&o->model, s);
	struct check_of of = agent_check_of(o);
	bool is_first = !o->port;

	set_ports(o, want.port, want.count, check_port);
	set_rules(o, &want, was, l);
	o->has_check_moved = of.port != o->check_port || !ip_equal(&of.addr, &o->check_addr);
	o->agent->backends->is_proxy_due |= o->model.proxy[0] != 0;
	if (is_first && fault_is_of_port(stored.fault) && o->health.fault_port_idx < o->port_count)
		verdict_port_convict(&o->port[o->health.fault_port_idx].record, stored,
				     agent_now_ms(o->agent));
	if (!o->is_counting && o->agent->backends->signals)
		begin_counting(o);
	o->agent->backends->slot[DP_TOKEN_SLOT(o->model.token)].sign_bytes =
		(uint16_t)(o->port_count * DP_SIGNS);
	l->range_count = (uint8_t)o->port_count;
	for (size_t i = 0; i < o->port_count; i++) {
		if (o->port[i].record.l4_proto == IPPROTO_TCP)
			l->tcp_ranges++;
		o->port[i].record.is_pinned =
			s && (s->hash == DP_HASH_SOURCE || s->policy.is_local);
		l->range_lo[i] = o->port[i].record.range.lo;
		l->range_hi[i] = o->port[i].record.range.hi;
	}
}

bool agent_ports_are_suspect(const struct own_backend *o)
{
	for (size_t i = 0; i < o->port_count; i++) {
		const struct verdict_port *r = &o->port[i].record;

		if (r->silence.since_ms || r->fault || r->silence.findings || r->share.is_pending ||
		    r->group.suspects || o->port[i].exam ||
		    (o->port[i].delivery && o->port[i].delivery->count))
			return true;
	}
	return false;
}

void agent_ports_clear(struct own_backend *o)
{
	for (size_t i = 0; i < o->port_count; i++)
		verdict_port_clear(&o->port[i].record);
}

void agent_ports_restart(struct own_backend *o)
{
	for (size_t i = 0; i < o->port_count; i++)
		verdict_port_restart(&o->port[i].record, agent_now_ms(o->agent));
}
