/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Refuses a service that would take a port which a host needs on its shared address. */
#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/ephemeral_ports.h"
#include "edge/model/share.h"

static int check_node(const struct model_service *s, const struct model_node *n, struct err *e)
{
	const struct model_share *sh = &n->share;
	bool is_used = false;

	for (size_t i = 0; i < s->vip_count; i++)
		is_used |= model_share_addr(n, s, &s->vip[i]) != NULL;
	if (!is_used)
		return 0;
	if (model_service_has_port(s, (struct model_host_port){IPPROTO_UDP, sh->wg_port}))
		return err_set(e, -EADDRINUSE,
			       "port udp/%u is WireGuard's port on node %s: choose other ports",
			       sh->wg_port, n->name);
	if (s->policy.takes_host_ports)
		return 0;
	if (model_share_is_incomplete(sh))
		return err_set(e, -EADDRINUSE,
			       "node %s cannot list the ports on which it listens (see edgectl "
			       "status): correct that, or take the ports with --force",
			       n->name);
	for (size_t i = 0; i < s->port_count; i++) {
		uint16_t port = model_share_first_kept(sh, s, &s->port[i]);

		if (port)
			return err_set(e, -EADDRINUSE,
				       "a program on node %s listens on port %s/%u: stop it, "
				       "choose another port, or take the port from it with --force "
				       "(policy host_ports=take)",
				       n->name, model_proto_text(s->port[i].l4_proto), port);
	}
	return 0;
}

/* The kernel reserves a port for both protocols at once. */
static void mark_ports(const struct model_service *s, bool is_taken[UINT16_MAX + 1])
{
	for (size_t i = 0; model_service_is_shared(s) && i < s->port_count; i++)
		memset(is_taken + s->port[i].ports.lo, true,
		       s->port[i].ports.hi - s->port[i].ports.lo + 1u);
}

static int check_ephemeral(const struct route_view *v, const struct model_service *s, struct err *e)
{
	bool is_taken[UINT16_MAX + 1] = {false};
	unsigned int left = 0;

	mark_ports(s, is_taken);
	if (!memchr(is_taken + EPHEMERAL_LO, true, EPHEMERAL_HI - EPHEMERAL_LO + 1))
		return 0;
	for (size_t i = 0; i < v->service_count; i++)
		if (strcmp(v->service[i].name, s->name) != 0)
			mark_ports(&v->service[i], is_taken);
	for (size_t port = EPHEMERAL_LO; port <= EPHEMERAL_HI; port++)
		left += !is_taken[port];
	if (left >= EPHEMERAL_KEPT)
		return 0;
	return err_set(e, -ENOSPC,
		       "service %s would leave the sharing hosts %u of the ports %d-%d, and their "
		       "own connections need %d: choose fewer ports",
		       s->name, left, EPHEMERAL_LO, EPHEMERAL_HI, EPHEMERAL_KEPT);
}

/* A worker tells the edges apart by their shared addresses. */
static int check_edge(const struct route_view *v, const struct model_service *s, const char *name,
		      struct err *e)
{
	const struct route_node *n, *end = v->node + v->node_count;
	const struct model_share *sh = NULL;

	for (n = v->node; n < end; n++)
		if (!strcmp(n->node.name, name) && n->node.share.addr_count)
			sh = &n->node.share;
	if (!sh)
		return err_set(e, -EINVAL, "edge %s: no node of this name shares an address", name);
	for (n = v->node; n < end; n++) {
		if (route_node_ignores_edges(n))
			return err_set(e, -EPROTONOSUPPORT,
				       "node %s runs an older release, which cannot limit a "
				       "service to some edges: upgrade it first",
				       n->node.name);
		for (size_t i = 0; !model_service_uses_edge(s, n->node.name) && i < sh->addr_count;
		     i++)
			if (ip_is_among(&sh->addr[i], n->node.share.addr, n->node.share.addr_count))
				return err_set(e, -EINVAL,
					       "edges %s and %s share the same address: name both "
					       "or neither",
					       name, n->node.name);
	}
	return 0;
}

int agent_shared_ports_check(const struct agent *a, const struct model_service *s, struct err *e)
{
	const struct route_view *v = &a->world->view;
	int err = 0;

	if (!model_service_is_shared(s))
		return s->edge_count ? err_set(e, -EINVAL,
					       "only a service with the vip shared or shared6 can "
					       "be limited to some edges")
				     : 0;
	for (size_t i = 0; i < s->edge_count && !err; i++)
		err = check_edge(v, s, s->edge[i], e);
	for (size_t i = 0; i < v->node_count && !err; i++)
		err = check_node(s, &v->node[i].node, e);
	return err ? err : check_ephemeral(v, s, e);
}
