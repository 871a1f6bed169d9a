/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Path probes on request: do clients' packets reach the ports of this node's backends? */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sodium.h>

#include "edge/agent/backends/path_check.h"

/* A firewall may admit only certain clients, so the latest one is tried beside the VIP. The carrier differs from the VIP if the VIP is
 * an address of this machine, which the kernel refuses as a source. */
static void send_probes(struct own_backend *o, const struct ip_addr *vip, struct trace_flow packet)
{
	struct backends_state *b = o->agent->backends;
	const struct ip_addr *carrier = agent_path_carrier(o->agent, vip);
	const struct ip_addr source[] = {*carrier, agent_path_served(o).addr};

	packet.sport = (uint16_t)(DP_PATH_PROBE_PORT_LO + randombytes_uniform(DP_PATH_PROBE_PORTS));
	for (size_t i = 0; i < 2 && !ip_is_zero(&source[i]); i++) {
		struct trace_flow reset;

		packet.src = source[i];
		/* The caller sees from the counter `sent` whether a probe was delivered. */
		(void)path_prober_send(&b->prober, b->mapw, carrier, o->model.token, &packet);
		if (packet.l4_proto != IPPROTO_TCP)
			continue;
		reset = packet;
		reset.tcp_flags = TH_RST;
		reset.mss = 0;
		reset.seq++;
		(void)path_prober_send(&b->prober, b->mapw, carrier, o->model.token, &reset);
	}
}

/* The backend's port for the first port of a range of its service, or 0 if the range belongs to other backends. */
static uint16_t first_port(const struct model_backend *b, const struct model_service *s,
			   struct ip_port_range range)
{
	if (!b->ports.lo)
		return (uint16_t)(b->port + range.lo - model_service_port_lo(s));
	if (range.hi < b->ports.lo || range.lo > b->ports.hi)
		return 0;
	return (uint16_t)(b->port + (range.lo > b->ports.lo ? range.lo - b->ports.lo : 0));
}

static void probe_backend(struct own_backend *o, bool is_sending, agent_port_probe_cb cb, void *arg)
{
	const union fact_value *v =
		agent_fact_find(o->agent, NULL, MODEL_KIND_SERVICE, o->model.service);
	struct dp_pulse pulse =
		signals_pulse(o->agent->backends->signals, DP_TOKEN_SLOT(o->model.token));
	const struct ip_addr *vip = agent_path_vip(o);
	uint8_t request[CHECK_DATAGRAM_MAX];
	int request_bytes = agent_path_udp_request(o, request);

	for (size_t i = 0; v && vip && i < v->service.port_count; i++) {
		const struct model_port *range = &v->service.port[i];
		bool is_tcp = range->l4_proto == IPPROTO_TCP;
		const struct dp_requests *counts =
			&pulse.requests[is_tcp ? DP_REQUESTS_TCP : DP_REQUESTS_UDP];
		uint16_t port = first_port(&o->model, &v->service, range->ports);
		bool has_request =
			!is_tcp && request_bytes >= 0 && port == ntohs(o->written.watch_port_be);
		struct agent_port_probe p = {
			.key = o->key,
			.addr = o->model.addr,
			.l4_proto = range->l4_proto,
			.port = port,
			.is_range = range->ports.lo != range->ports.hi,
			.pid = containers_pid(o->agent->backends->ties.containers,
					      o->container.veth_ifindex),
			.is_guest = o->way.ifindex != 0,
			.is_answer_due = is_tcp || has_request,
			.sent = counts->probes_sent,
			.answered = counts->probes_answered};

		if (!port)
			continue;
		if (is_sending && (p.is_answer_due || !p.is_guest))
			send_probes(o, vip,
				    (struct trace_flow){
					    .l4_proto = p.l4_proto,
					    .dst = p.addr,
					    .dport = port,
					    .data = has_request ? request : (uint8_t *)&port,
					    .data_bytes = has_request ? (size_t)request_bytes
								      : sizeof(port),
					    .is_undeliverable = !p.is_answer_due,
					    .mss = is_tcp ? PATH_PROBE_MSS : 0,
					    .seq = randombytes_random()});
		cb(&p, arg);
	}
}

void agent_probe_ports(struct agent *a, bool is_sending, agent_port_probe_cb cb, void *arg)
{
	struct own_backend *o;

	if (!a->backends->mapw || !a->backends->signals)
		return;
	TAILQ_FOREACH(o, &a->backends->own, link)
	probe_backend(o, is_sending, cb, arg);
}
