/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/outbound.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "edge/base/ephemeral_ports.h"
#include "edge/model/share.h"

#define FIRST_BLOCK 10 /* servers and firewalls give many lower ports a meaning */

/* ---- the block */

static void count_lost(uint32_t lost[MODEL_BLOCKS], uint32_t lo, uint32_t hi)
{
	for (uint32_t n = lo / MODEL_BLOCK_PORTS; n <= hi / MODEL_BLOCK_PORTS; n++)
		lost[n] +=
			MIN(hi + 1, (n + 1) * MODEL_BLOCK_PORTS) - MAX(lo, n * MODEL_BLOCK_PORTS);
}

static bool have_common_vip(const struct model_service *a, const struct model_service *b)
{
	for (size_t i = 0; b && i < a->vip_count; i++)
		if (ip_is_among(&a->vip[i], b->vip, b->vip_count))
			return true;
	return false;
}

static void count_listeners(const struct route_view *view, const struct model_service *s,
			    uint32_t lost[MODEL_BLOCKS])
{
	for (size_t i = 0; i < view->service_count; i++) {
		const struct model_service *other = &view->service[i];

		for (size_t k = 0; k < other->port_count && have_common_vip(s, other); k++)
			count_lost(lost, other->port[k].ports.lo, other->port[k].ports.hi);
	}
	if (!model_service_is_shared(s))
		return;
	count_lost(lost, EPHEMERAL_LO, EPHEMERAL_HI);
	for (size_t i = 0; i < view->node_count; i++) {
		const struct model_share *sh = &view->node[i].node.share;

		lost[sh->wg_port / MODEL_BLOCK_PORTS]++;
		for (size_t k = 0; k < sh->port_count; k++)
			lost[sh->port[k].port / MODEL_BLOCK_PORTS]++;
	}
}

struct ip_port_range route_block_choose(const struct route_view *view,
					const struct model_service *s,
					const struct model_backend *b)
{
	uint32_t lost[MODEL_BLOCKS] = {0}, best = 0;

	count_listeners(view, s, lost);
	for (size_t i = 0; i < view->backend_count; i++) {
		const struct route_backend *other = &view->backend[i];
		uint16_t lo = other->backend.block.lo;

		if (!lo ||
		    (lo == b->block.lo && route_owner_cmp(view, other, &view->self, b->token) >= 0))
			continue;
		if (have_common_vip(s, route_service_named(view, other->backend.service)))
			lost[lo / MODEL_BLOCK_PORTS] = MODEL_BLOCK_PORTS;
	}
	lost[0] = lost[DP_PATH_PROBE_PORT_LO / MODEL_BLOCK_PORTS] = MODEL_BLOCK_PORTS / 2;
	if (lost[b->block.lo / MODEL_BLOCK_PORTS] < lost[0])
		return b->block;
	for (uint32_t n = MODEL_BLOCKS - 1; n >= FIRST_BLOCK; n--)
		if (lost[n] < lost[best])
			best = n;
	return model_block(best);
}

bool route_entry_has_block(const struct route_view *view, const struct route_entry *e)
{
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++)
		if (view->backend[c->backend_idx].backend.block.lo &&
		    route_node_is_reached(route_node_of(view, c)))
			return true;
	return false;
}

/* ---- the address and the edge */

/* The address on which this node receives the packets for a VIP of the service, or NULL. */
static const struct ip_addr *address_at(const struct route_node *n, const struct model_service *s,
					const struct ip_addr *vip)
{
	if (model_is_placeholder(vip))
		return model_share_addr(&n->node, s, vip);
	if (!n->node.is_edge || (n->node.vips.is_told && !model_prefixes_have(&n->node.vips, vip)))
		return NULL;
	return vip;
}

/* Each property outweighs all later ones. A provider lets only the holder send from a floating address. */
static unsigned int merit(const struct route_view *view, const struct route_node *n,
			  const struct route_vip *vip)
{
	return 32u * !route_node_is_gone(n) + 16u * route_node_is_reached(n) +
	       8u * !node_id_cmp(&n->id, &vip->holder) + 4u * !n->is_edge_drained +
	       2u * route_is_near(view, n) + !node_id_cmp(&n->id, &view->self);
}

static struct route_exit exit_at(const struct route_view *view, const struct model_service *s,
				 const struct ip_addr *addr)
{
	const struct route_vip vip = route_vip_of(view, addr);
	struct route_exit x = {.vip = *addr};

	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		const struct ip_addr *at = address_at(n, s, addr);

		if (!at || vip.use != ROUTE_VIP_FREE)
			continue;
		if (!n->node.knows_blocks) {
			x.unaware = n->state == GOSSIP_LEFT ? x.unaware : n;
		} else if (!x.edge || merit(view, n, &vip) > merit(view, x.edge, &vip)) {
			x.edge = n;
			x.vip = *at;
		}
	}
	/* A reply to a shared address arrives only at the edge that sent the request. */
	if (x.unaware && (!x.edge || !model_is_placeholder(addr)))
		x.fault = ROUTE_EXIT_UNAWARE;
	else if (!x.edge)
		x.fault = ROUTE_EXIT_NO_EDGE;
	else if (!route_node_is_reached(x.edge))
		x.fault = ROUTE_EXIT_UNREACHED;
	return x;
}

/* ---- the service's port */

static bool is_usable(const struct route_view *view, const struct route_backend *b)
{
	const struct route_node *n = &view->node[b->node_idx];

	return route_node_is_up(n) && !n->is_drained && !b->backend.is_draining &&
	       !b->is_overridden && route_backend_is_good(b);
}

/* The edges of another region use that region's standby before a backend of this one. */
static bool stands_by_for_self(const struct route_view *view, const struct route_backend *b)
{
	const char *region = view->node[b->node_idx].node.region;

	if (!b->backend.intake.is_standby)
		return false;
	for (size_t i = 0; i < view->node_count && strcmp(region, view->region) != 0; i++)
		if (view->node[i].node.is_edge && !strcmp(view->node[i].node.region, region))
			return false;
	return true;
}

/* A sibling takes the service's port away if it sends from that port too, or if the edges may give it the replies. A worker
 * finds the flow of a reply among its own backends, but not among those of other nodes. A standby yields even to a failing
 * backend, because a server often registers its port before it passes its check. */
static bool is_alone(const struct route_view *view, const struct model_backend *b)
{
	bool has_idle_sender = false, is_self_usable = true;

	for (const struct route_backend *o = view->backend; o < view->backend + view->backend_count;
	     o++) {
		if (strcmp(o->backend.service, b->service) != 0 ||
		    ip_is_v4(&o->backend.addr) != ip_is_v4(&b->addr) ||
		    o->backend.ports.lo != b->ports.lo)
			continue;
		if (!route_owner_cmp(view, o, &view->self, b->token))
			is_self_usable = is_usable(view, o);
		else if (!b->intake.is_standby && stands_by_for_self(view, o))
			continue;
		else if (!is_usable(view, o))
			has_idle_sender |= o->backend.is_outbound;
		else if (o->backend.is_outbound ||
			 node_id_cmp(&view->node[o->node_idx].id, &view->self))
			return false;
	}
	return is_self_usable || !has_idle_sender;
}

struct route_exit route_exit_of(const struct route_view *view, const struct model_service *s,
				const struct model_backend *b, uint8_t family)
{
	struct route_exit x = {.fault = ROUTE_EXIT_NO_FAMILY};

	for (size_t i = 0; s && i < s->vip_count && !x.edge && !x.unaware; i++)
		if (ip_is_v4(&s->vip[i]) == (family == 4))
			x = exit_at(view, s, &s->vip[i]);
	if (x.edge && !b->block.lo)
		return (struct route_exit){.vip = x.vip, .fault = ROUTE_EXIT_NO_BLOCK};
	x.is_alone = ip_is_v4(&b->addr) == (family == 4) && is_alone(view, b);
	return x;
}

int route_exit_error(const struct route_exit *x, struct err *e)
{
	char vip[IP_TEXT_MAX];

	model_vip_text(&x->vip, vip);
	switch (x->fault) {
	case ROUTE_EXIT_NO_EDGE:
		return err_set(e, -ENETUNREACH, "no edge offers the vip %s", vip);
	case ROUTE_EXIT_NO_BLOCK:
		return err_set(e, -ENOSPC, "%s has no free block of %u ports for outbound traffic",
			       vip, MODEL_BLOCK_PORTS);
	case ROUTE_EXIT_UNREACHED:
		return err_set(e, -ENETUNREACH, "no edge of %s is reachable", vip);
	case ROUTE_EXIT_UNAWARE:
		return err_set(
			e, -EPROTONOSUPPORT,
			"edge %s would drop replies to outbound traffic from %s, because it %s",
			x->unaware->node.name, vip,
			x->unaware->is_summary ? "knows only a summary of this region"
					       : "runs an older release");
	case ROUTE_EXIT_OK:
	case ROUTE_EXIT_NO_FAMILY:
		break;
	}
	return 0;
}
