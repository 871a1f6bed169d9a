/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds this worker's flows that a change has cut off. Their entries outlast the removal of their VIP, port or backend. */
#include <string.h>
#include <sys/param.h>

#include "edge/agent/flows/internal.h"
#include "edge/maps/flow_census.h"
#include "edge/model/share.h"

static bool has_vip(const struct model_service *s, const struct ip_addr *vip)
{
	return ip_is_among(vip, s->vip, s->vip_count);
}

static int ports_within(const struct model_service *s, const struct model_port *p)
{
	int count = 0;

	for (const struct model_port *q = s->port; q < s->port + s->port_count; q++)
		if (q->l4_proto == p->l4_proto)
			count += MAX(0, 1 + MIN(p->ports.hi, q->ports.hi) -
						MAX(p->ports.lo, q->ports.lo));
	return count;
}

bool agent_service_shrinks(const struct model_service *was, const struct model_service *is)
{
	bool is_lost = is->edge_count && !was->edge_count;

	for (size_t i = 0; i < was->edge_count; i++)
		is_lost |= !model_service_uses_edge(is, was->edge[i]);
	for (size_t i = 0; i < was->vip_count; i++)
		is_lost |= !has_vip(is, &was->vip[i]);
	for (const struct model_port *p = was->port; p < was->port + was->port_count; p++)
		is_lost |= ports_within(is, p) <= p->ports.hi - p->ports.lo;
	return is_lost;
}

struct model_service agent_service_heir(const struct history_entry *e,
					const struct model_service *was)
{
	for (const struct history_item *item = e->item; item < e->item + e->count; item++) {
		bool has_address = false, has_port = false;
		struct model_service added;

		if (item->kind != MODEL_KIND_SERVICE || item->was.len ||
		    model_service_decode(item->is.data, item->is.len, &added))
			continue;
		for (size_t i = 0; i < was->vip_count; i++)
			has_address |= has_vip(&added, &was->vip[i]);
		for (size_t i = 0; i < was->port_count; i++)
			has_port |= ports_within(&added, &was->port[i]) > 0;
		if (has_address && has_port)
			return added;
	}
	return (struct model_service){0};
}

static bool offers(const struct route_view *v, const struct model_service *s,
		   const struct census_target *t)
{
	const struct ip_addr *placeholder = model_share_placeholder(&t->vip);

	if (!model_service_has_port(s, (struct model_host_port){t->l4_proto, t->port}))
		return false;
	for (size_t i = 0; has_vip(s, placeholder) && i < v->node_count; i++) {
		const struct ip_addr *shared = model_share_addr(&v->node[i].node, s, placeholder);

		if (shared && ip_equal(shared, &t->vip))
			return true;
	}
	return has_vip(s, &t->vip);
}

static void count_service(const struct route_view *v, const struct history_entry *e,
			  const struct history_item *item, const struct census_use *uses,
			  struct flow_cut *worst)
{
	struct model_service was, heir, is = {0};
	uint32_t ongoing = 0, finished = 0;

	(void)model_service_decode(item->is.data, item->is.len, &is); /* empty if it is removed */
	if (model_service_decode(item->was.data, item->was.len, &was) ||
	    !agent_service_shrinks(&was, &is))
		return;
	heir = agent_service_heir(e, &was);
	for (const struct census_use *u = uses; u; u = u->hh.next) {
		if (!offers(v, &was, &u->target) || offers(v, &is, &u->target) ||
		    offers(v, &heir, &u->target))
			continue;
		ongoing += u->ongoing;
		if (was.hash == DP_HASH_PACKET) /* a stream then looks like a single request */
			ongoing += u->finished;
		else
			finished += u->finished;
	}
	if (!ongoing && !finished)
		return;
	memcpy(worst->service, was.name, sizeof(worst->service));
	worst->ongoing = ongoing;
	worst->finished = finished;
}

/* The connections survive if the change gives their application to the service's heir. */
static bool is_added_again(const struct history_entry *e, const struct model_backend *was)
{
	struct model_backend b;

	for (const struct history_item *item = e->item; item < e->item + e->count; item++)
		if (item->kind == MODEL_KIND_BACKEND && !item->was.len &&
		    !model_backend_decode(item->is.data, item->is.len, &b) && b.port == was->port &&
		    ip_equal(&b.addr, &was->addr))
			return !was->proxy[0];
	return false;
}

static uint32_t count_reset(const struct history_entry *e, const struct history_item *item,
			    const struct census_use *uses)
{
	struct model_backend was;
	uint32_t count = 0;

	if (item->is.len || model_backend_decode(item->was.data, item->was.len, &was))
		return 0;
	for (const struct census_use *u = uses; u; u = u->hh.next)
		if (u->target.token == was.token)
			count += u->connections;
	return count && !is_added_again(e, &was) ? count : 0;
}

struct flow_cut agent_cut_count(const struct agent *a, const struct history_entry *e,
				const struct census_use *uses)
{
	struct flow_cut cut = {0};

	for (const struct history_item *item = e->item; item < e->item + e->count; item++) {
		if (item->kind == MODEL_KIND_SERVICE &&
		    !verdict_guard_is_used(cut.ongoing, cut.finished))
			count_service(&a->world->view, e, item, uses, &cut);
		if (item->kind == MODEL_KIND_BACKEND && !node_id_cmp(&e->writer, &a->self))
			cut.reset += count_reset(e, item, uses);
	}
	return cut;
}
