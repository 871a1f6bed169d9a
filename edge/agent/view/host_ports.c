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
			if (model_share_addr(&a->cfg.self.share, &s->vip[k]) &&
			    model_service_has_port(s, port))
				return s;
	}
	return NULL;
}

struct kept {
	struct model_host_port port; /* first, for model_host_port_cmp() */
	uint64_t seen_ms;
};

static size_t keep_former(const struct agent *a, const struct host_ports *now, struct kept *ret)
{
	const struct model_share *sh = &a->cfg.self.share;
	uint64_t now_ms = agent_now_ms(a);
	size_t count = 0;

	for (size_t i = 0; i < sh->port_count; i++) {
		uint64_t seen_ms = a->view->host_ports.seen_ms[i];

		if (host_ports_have(now, sh->port[i]))
			ret[count++] = (struct kept){sh->port[i], now_ms};
		else if (now_ms < seen_ms + HOST_PORTS_LINGER_MS && service_on(a, sh->port[i]))
			ret[count++] = (struct kept){sh->port[i], seen_ms};
	}
	return count;
}

/* A resolver's socket for one query looks like a server's, until it is gone at the next scan. */
static bool may_be_client(const struct agent *a, struct model_host_port port)
{
	return a->world && port.l4_proto == IPPROTO_UDP && port.port >= EPHEMERAL_LO &&
	       !host_ports_have(&a->view->host_ports.listening, port);
}

static size_t keep_new(struct agent *a, const struct host_ports *now, struct kept *kept,
		       size_t count)
{
	struct host_ports_state *st = &a->view->host_ports;
	const struct model_share *sh = &a->cfg.self.share;

	st->hidden_by[0] = 0;
	for (struct model_host_port p = {0}; host_ports_next(now, &p);) {
		const struct model_service *s;

		if ((p.l4_proto == IPPROTO_UDP && p.port == sh->wg_port) || may_be_client(a, p) ||
		    bsearch(&p, sh->port, sh->port_count, sizeof(p), model_host_port_cmp))
			continue;
		s = service_on(a, p);
		if (!s && count < MODEL_HOST_PORTS_MAX)
			kept[count++] = (struct kept){p, agent_now_ms(a)};
		if (s && !s->policy.takes_host_ports && !st->hidden_by[0]) {
			st->hidden = p;
			memcpy(st->hidden_by, s->name, sizeof(st->hidden_by));
		}
	}
	return count;
}

/* Returns true if the record has changed. */
static bool scan(struct agent *a, bool is_periodic)
{
	struct host_ports_state *st = &a->view->host_ports;
	struct model_share *sh = &a->cfg.self.share, was = *sh;
	struct kept kept[MODEL_HOST_PORTS_MAX];
	struct host_ports now;
	size_t count;

	if (!sh->addr_count || !a->cfg.read_ports)
		return false;
	st->err = a->cfg.read_ports(sh, &now);
	if (st->err)
		return false;
	count = keep_new(a, &now, kept, keep_former(a, &now, kept));
	qsort(kept, count, sizeof(*kept), model_host_port_cmp);
	memset(sh->port, 0, sizeof(sh->port));
	for (sh->port_count = 0; sh->port_count < count; sh->port_count++) {
		sh->port[sh->port_count] = kept[sh->port_count].port;
		st->seen_ms[sh->port_count] = kept[sh->port_count].seen_ms;
	}
	if (is_periodic)
		st->listening = now;
	return memcmp(was.port, sh->port, sizeof(was.port)) != 0;
}

void agent_host_ports_open(struct agent *a, const struct model_node *stored)
{
	struct model_share *sh = &a->cfg.self.share;

	if (!stored || memcmp(stored->share.addr, sh->addr, sizeof(sh->addr)) != 0) {
		/* There is no world yet, so the host gets all ports on which it listens. */
		(void)scan(a, true); /* the caller writes the record */
		return;
	}
	memcpy(sh->port, stored->share.port, sizeof(sh->port));
	sh->port_count = stored->share.port_count;
	for (size_t i = 0; i < sh->port_count; i++)
		a->view->host_ports.seen_ms[i] = agent_now_ms(a);
}

void agent_host_ports_scan(struct agent *a)
{
	if (scan(a, false))
		agent_publish_node(a);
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
