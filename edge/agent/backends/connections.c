/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Gathers the facts for edge/verdict/delivery.h: the sampled connections of a TCP port, and the state of their sockets. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/backends/ports.h"

#define SAMPLE_PAUSE_MS 125u
#define SAMPLE_COST_MS 2u   /* with many busy backends, the pause is so long times their number */
#define NAT_TEST_PAUSES 16u /* a port without NAT is tested once in so many pauses */

struct followed {
	const struct own_backend *backend;
	const struct own_port *port;
};

static bool look(void *arg, const struct verdict_connection *c, struct dp_look *ret_look)
{
	const struct followed *f = arg;
	const struct own_backend *o = f->backend;
	const struct socket_name name = agent_nat_socket(o, f->port, c);
	struct backends_state *b = o->agent->backends;
	const struct ip_addr *vip = agent_path_vip(o);
	uint32_t slot = DP_TOKEN_SLOT(o->model.token);
	uint16_t count = signals_pulse(b->signals, slot)->look.count;
	const struct trace_flow packet = {.l4_proto = IPPROTO_TCP,
					  .src = name.remote,
					  .dst = name.local,
					  .sport = name.remote_port,
					  .dport = name.local_port,
					  .tcp_flags = TH_ACK};

	if (!b->looks_left)
		return false;
	b->looks_left--;
	if (!vip || path_prober_look(&b->prober, b->mapw, agent_path_carrier(o->agent, vip),
				     o->model.token, &packet))
		return false;
	*ret_look = signals_pulse(b->signals, slot)->look;
	return ret_look->count != count;
}

static struct verdict_connection sampled(const struct own_backend *o, const struct own_port *p,
					 const struct dp_connection *before,
					 const struct dp_connection *now)
{
	struct verdict_connection c = {.client_port = ntohs(now->cport_be),
				       .port = ntohs(now->bport_be)};

	if (now->at == before->at || agent_port_find(o, IPPROTO_TCP, c.port) != p)
		return (struct verdict_connection){0};
	memcpy(c.client.b, now->client, sizeof(c.client.b));
	return c;
}

uint32_t agent_connections_follow(struct own_backend *o, struct own_port *p,
				  const struct dp_pulse *now, struct verdict_traffic *t,
				  uint64_t now_ms)
{
	size_t at = (size_t)(p - o->port) % DP_FOLLOWED_RANGES;
	const struct dp_latest *before = &o->seen->latest[at], *latest = &now->latest[at];
	struct verdict_samples samples = {
		.requested = sampled(o, p, &before->requested, &latest->requested),
		.requested_bytes = latest->requested_bytes,
		.narrowed_ms = o->agent->view->narrowed_ms,
		.pause_ms = MAX(SAMPLE_PAUSE_MS, SAMPLE_COST_MS * o->agent->backends->awake_count),
		.look = look,
		.arg = &(struct followed){o, p}};
	uint32_t lost;

	if (p->record.l4_proto != IPPROTO_TCP)
		return 0;
	for (size_t i = 0; i < DP_REPLIED_SAMPLES; i++) {
		struct verdict_connection c =
			sampled(o, p, &before->replied[i], &latest->replied[i]);

		if (c.port)
			samples.replied[samples.replied_count++] = c;
	}
	agent_nat_test(o, p, samples.replied_count ? samples.replied : &samples.requested,
		       NAT_TEST_PAUSES * samples.pause_ms);
	if (p->record.past.visibility == VERDICT_HIDDEN && !p->translations)
		return 0;
	for (size_t way = 0; way < DP_WAYS; way++)
		if (latest->passed[way].count != before->passed[way].count)
			samples.passed_bytes[way] = latest->passed[way].bytes;
	if (!p->delivery && !(p->delivery = calloc(1, sizeof(*p->delivery))))
		return 0;
	lost = verdict_delivery_step(p->delivery, &p->record, &samples, t, now_ms);
	for (size_t i = 0; i < p->delivery->count; i++)
		if (p->delivery->watch[i].began_ms == now_ms)
			agent_nat_ask(o, p, &p->delivery->watch[i].connection);
	return lost;
}
