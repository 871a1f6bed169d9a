/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/agent/view/host_ports.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/base/ephemeral_ports.h"
#include "edge/model/share.h"

/* A service of the current world that wants this port of a shared address, or NULL. */
static const struct model_service *service_on(const struct agent *a, struct model_host_port port)
{
	for (size_t i = 0; a->world && i < a->world->view.service_count; i++) {
		const struct model_service *s = &a->world->service[i];

		for (size_t k = 0; k < s->vip_count; k++)
			if (model_share_addr(&a->cfg.self, s, &s->vip[k]) &&
			    model_service_has_port(s, port))
				return s;
	}
	return NULL;
}

/* Does the world have all services of the mesh? */
static bool is_settled(const struct agent *a)
{
	bool has_heard = false;

	if (!a->world || agent_is_invalid(a, AGENT_WORLD))
		return false;
	if (!a->cfg.has_seeds)
		return true;
	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		struct gossip_member m;

		gossip_core_member_at(a->core, i, &m);
		if (m.is_behind)
			return false;
		has_heard |= !m.is_self && m.state == GOSSIP_ALIVE && m.heard_ms;
	}
	return has_heard && agent_seed(a) && agent_now_ms(a) >= a->opened_ms + HOST_PORTS_SETTLE_MS;
}

static void keep(struct model_share *to, struct model_host_port port)
{
	if (to->port_count < MODEL_HOST_PORTS_MAX)
		to->port[to->port_count++] = port;
}

static void keep_former(const struct agent *a, const struct host_ports *now, struct model_share *to)
{
	const struct model_share *sh = &a->cfg.self.share;
	bool knows_services = is_settled(a);

	for (size_t i = model_share_is_incomplete(sh); i < sh->port_count; i++) {
		struct model_host_port p = {sh->port[i].l4_proto & MODEL_PORT_PROTO,
					    sh->port[i].port};
		const struct model_service *s = service_on(a, p);
		bool is_forced = s && s->policy.takes_host_ports;
		bool is_firm =
			(sh->port[i].l4_proto & MODEL_PORT_FIRM) && (is_forced || !knows_services);

		if (is_firm)
			keep(to, sh->port[i]);
		else if (host_ports_have(now, p) || a->view->host_ports.err || (s && !is_forced))
			keep(to, p);
	}
}

/* A resolver's socket for one query looks like a server's, until it is gone at the next scan. */
static bool may_be_client(const struct agent *a, struct model_host_port port)
{
	return a->world && port.l4_proto == IPPROTO_UDP && port.port >= EPHEMERAL_LO &&
	       !host_ports_have(&a->view->host_ports.listening, port);
}

static void keep_new(struct agent *a, const struct host_ports *now, struct model_share *to)
{
	struct host_ports_state *st = &a->view->host_ports;
	const struct model_share *sh = &a->cfg.self.share;

	st->hidden_by[0] = 0;
	for (struct model_host_port p = {0}; host_ports_next(now, &p);) {
		const struct model_service *s;

		if ((p.l4_proto == IPPROTO_UDP && p.port == sh->wg_port) || may_be_client(a, p) ||
		    bsearch(&p, sh->port, sh->port_count, sizeof(p), model_host_port_cmp))
			continue;
		/* The relay can listen before the world has its service, and after the service is gone. */
		if (host_ports_have(&st->relayed[0], p) || host_ports_have(&st->relayed[1], p))
			continue;
		s = service_on(a, p);
		if (!s)
			keep(to, (struct model_host_port){
					 p.l4_proto | (a->world ? 0 : MODEL_PORT_FIRM), p.port});
		if (s && !s->policy.takes_host_ports && !st->hidden_by[0]) {
			st->hidden = p;
			memcpy(st->hidden_by, s->name, sizeof(st->hidden_by));
		}
	}
}

/* Returns true if the record has changed. */
static bool scan(struct agent *a, bool is_periodic)
{
	struct host_ports_state *st = &a->view->host_ports;
	struct model_share *sh = &a->cfg.self.share, next = *sh;
	struct host_ports now;

	if (!sh->addr_count || !a->cfg.read_ports)
		return false;
	st->err = a->cfg.read_ports(sh, &now);
	memset(next.port, 0, sizeof(next.port));
	next.port_count = 0;
	if (st->err && (sh->port_count < MODEL_HOST_PORTS_MAX || model_share_is_incomplete(sh)))
		keep(&next, MODEL_PORTS_UNKNOWN);
	keep_former(a, &now, &next);
	keep_new(a, &now, &next);
	qsort(next.port, next.port_count, sizeof(*next.port), model_host_port_cmp);
	if (is_periodic) {
		st->listening = now;
		st->relayed[1] = st->relayed[0];
		st->relayed[0] = (struct host_ports){0};
	}
	if (!memcmp(next.port, sh->port, sizeof(next.port)))
		return false;
	*sh = next;
	return true;
}

void agent_host_ports_open(struct agent *a, const struct model_node *stored)
{
	struct model_share *sh = &a->cfg.self.share;

	if (!stored) {
		/* There is no world yet, so the host gets all ports on which it listens. */
		(void)scan(a, true); /* the caller writes the record */
		return;
	}
	memcpy(sh->port, stored->share.port, sizeof(sh->port));
	sh->port_count = stored->share.port_count;
}

void agent_host_ports_scan(struct agent *a)
{
	if (scan(a, false))
		agent_publish_node(a);
}

void agent_host_ports_note_relay(struct agent *a, const struct ip_addr *addr, uint8_t l4_proto,
				 struct ip_port_range ports)
{
	struct host_ports_state *st = &a->view->host_ports;

	if (!ip_is_among(addr, a->cfg.self.share.addr, a->cfg.self.share.addr_count))
		return;
	for (uint32_t port = ports.lo; port <= ports.hi; port++)
		host_ports_add(&st->relayed[0], (struct model_host_port){l4_proto, (uint16_t)port});
	if (host_ports_have(&st->relayed[0], st->hidden)) /* after a start, a scan may come first */
		st->hidden_by[0] = 0;
}

void agent_host_ports_tick(struct agent *a)
{
	struct host_ports_state *st = &a->view->host_ports;

	if (agent_now_ms(a) < st->scanned_ms + HOST_PORTS_SCAN_MS)
		return;
	st->scanned_ms = agent_now_ms(a);
	if (scan(a, true))
		agent_publish_node(a);
}
