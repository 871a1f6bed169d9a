/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Path probes on request: do clients' packets reach the ports of this node's backends? */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sodium.h>

#include "edge/agent/backends/ports.h"

/* A firewall may admit only certain clients, so the latest one is tried beside the VIP. The carrier differs from the VIP if the VIP is
 * an address of this machine, which the kernel refuses as a source. */
static void send_probes(struct own_backend *o, const struct own_port *port,
			const struct ip_addr *vip, struct trace_flow packet)
{
	struct backends_state *b = o->agent->backends;
	const struct ip_addr *carrier = agent_path_carrier(o->agent, vip);
	const struct ip_addr source[] = {*carrier, port->record.past.known[0]};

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

static void probe_backend(struct own_backend *o, bool is_sending, agent_port_probe_cb cb, void *arg)
{
	const struct dp_pulse *pulse =
		signals_pulse(o->agent->backends->signals, DP_TOKEN_SLOT(o->model.token));
	const struct ip_addr *vip = agent_path_vip(o);
	uint8_t request[CHECK_DATAGRAM_MAX];

	for (size_t i = 0; vip && i < o->port_count; i++) {
		const struct verdict_port *r = &o->port[i].record;
		int request_bytes = agent_path_udp_request(o, &o->port[i], request);
		bool is_tcp = r->l4_proto == IPPROTO_TCP, has_request = request_bytes >= 0;
		uint16_t port = r->is_required ? r->port : r->range.lo;
		struct agent_port_probe p = {
			.key = o->key,
			.addr = o->model.addr,
			.l4_proto = r->l4_proto,
			.port = port,
			.range = r->range,
			.pid = containers_pid(o->agent->backends->ties.containers,
					      o->container.veth_ifindex),
			.is_guest = o->way.ifindex != 0,
			.is_answer_due = is_tcp || has_request,
			.sent = pulse->signs[i][DP_SIGN_PROBE_SENT],
			.answered = pulse->signs[i][DP_SIGN_PROBE_ANSWERED]};

		if (is_sending && (p.is_answer_due || !p.is_guest))
			send_probes(o, &o->port[i], vip,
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
