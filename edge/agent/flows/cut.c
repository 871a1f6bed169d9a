/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds this worker's flows that a change has cut off. Their entries outlast the removal of their VIP, port or backend. */
#include <stdlib.h>
#include <string.h>

#include "edge/agent/flows/internal.h"
#include "edge/maps/flow_census.h"
#include "edge/model/share.h"

static bool has_vip(const struct model_service *s, const struct ip_addr *vip)
{
	return ip_is_among(vip, s->vip, s->vip_count);
}

bool agent_service_shrinks(const struct model_service *was, const struct model_service *is)
{
	bool is_lost = is->edge_count && !was->edge_count;

	for (size_t i = 0; i < was->edge_count; i++)
		is_lost |= !model_service_uses_edge(is, was->edge[i]);
	for (size_t i = 0; i < was->vip_count; i++)
		is_lost |= !has_vip(is, &was->vip[i]);
	for (const struct model_port *p = was->port; p < was->port + was->port_count; p++)
		is_lost |= model_service_count_ports(is, p->l4_proto, p->ports) <=
			   (size_t)(p->ports.hi - p->ports.lo);
	return is_lost;
}

static bool adds_service(const struct history_item *item)
{
	return item->kind == MODEL_KIND_SERVICE && !item->was.len;
}

struct model_service *agent_added_services(const struct history_entry *e)
{
	struct model_service *added;
	size_t count = 0;

	for (size_t i = 0; i < e->count; i++)
		count += adds_service(&e->item[i]);
	added = calloc(count + 1, sizeof(*added));
	if (!added)
		return NULL;
	count = 0;
	for (const struct history_item *item = e->item; item < e->item + e->count; item++)
		if (adds_service(item))
			count += !model_service_decode(item->is.data, item->is.len, &added[count]);
	added[count] = (struct model_service){0};
	return added;
}

static bool overlaps(const struct model_service *s, const struct model_service *other)
{
	bool has_address = false;

	for (size_t i = 0; i < other->vip_count; i++)
		has_address |= has_vip(s, &other->vip[i]);
	for (size_t i = 0; has_address && i < other->port_count; i++)
		if (model_service_count_ports(s, other->port[i].l4_proto, other->port[i].ports))
			return true;
	return false;
}

const struct model_service *agent_service_heir(const struct model_service *added,
					       const struct model_service *was)
{
	while (added->name[0] && !overlaps(added, was))
		added++;
	return added;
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

static void count_service(const struct route_view *v, const struct model_service *added,
			  const struct history_item *item, const struct census_use *uses,
			  struct flow_cut *worst)
{
	const struct model_service *heir;
	struct model_service was, is = {0};
	uint32_t ongoing = 0, finished = 0;

	(void)model_service_decode(item->is.data, item->is.len, &is); /* empty if it is removed */
	if (model_service_decode(item->was.data, item->was.len, &was) ||
	    !agent_service_shrinks(&was, &is))
		return;
	heir = agent_service_heir(added, &was);
	for (const struct census_use *u = uses; u; u = u->hh.next) {
		if (!offers(v, &was, &u->target) || offers(v, &is, &u->target) ||
		    offers(v, heir, &u->target))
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
	struct model_service *added = agent_added_services(e);
	struct flow_cut cut = {.is_complete = added};

	for (const struct history_item *item = e->item; item < e->item + e->count; item++) {
		if (added && item->kind == MODEL_KIND_SERVICE &&
		    !verdict_guard_is_used(cut.ongoing, cut.finished))
			count_service(&a->world->view, added, item, uses, &cut);
		if (item->kind == MODEL_KIND_BACKEND && !node_id_cmp(&e->writer, &a->self))
			cut.reset += count_reset(e, item, uses);
	}
	free(added);
	return cut;
}
