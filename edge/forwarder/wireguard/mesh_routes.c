/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wireguard/mesh_routes.c - routes to other nodes' mesh addresses, for WireGuard that is managed. They come and go with
 * the peer. */
#include "edge/forwarder/wireguard/mesh.h"

#include <linux/rtnetlink.h>
#include <string.h>

#include "edge/base/array.h"
#include "edge/base/log.h"

/* Does somebody else's route lead there, out of another interface? A wide route says nothing of the mesh. */
static bool is_elsewhere(struct keeper *k, const struct keeper_if *mesh, const struct ip_addr *addr)
{
	struct nl_route r;

	return nl_route_get(k->nl, 0, addr, &r) == 0 && r.dst_bits > KEEPER_WIDE_BITS &&
	       r.oif != mesh->ifindex && !nl_route_is_own(&r);
}

static void follow(struct keeper *k, const struct keeper_if *mesh, const struct ip_addr *addr,
		   bool is_wanted)
{
	struct nl_route r = {.family = ip_is_v4(addr) ? AF_INET : AF_INET6,
			     .kind = RTN_UNICAST,
			     .protocol = NL_PROTO_INTERNAL,
			     .dst = *addr,
			     .dst_bits = ip_is_v4(addr) ? 32 : 128,
			     .oif = mesh->ifindex,
			     .metric = KEEPER_METRIC_MESH};
	char text[IP_TEXT_MAX];
	int rc;

	if (is_wanted && is_elsewhere(k, mesh, addr)) {
		keeper_log("warn", "mesh_route_elsewhere", "address=%s", ip_text(addr, text));
		return;
	}
	rc = is_wanted ? nl_route_add(k->nl, &r) : nl_route_del(k->nl, &r);
	if (rc < 0)
		keeper_log("warn", "mesh_route_failed", "address=%s text=\"%s\"",
			   ip_text(addr, text), strerror(-rc));
}

/* ---- which there are */

static size_t find(const struct keeper *k, const struct ip_addr *addr)
{
	size_t i = 0;

	while (i < k->mesh->to_count && !ip_equal(&k->mesh->to[i], addr))
		i++;
	return i;
}

static void remember(struct keeper *k, const struct ip_addr *addr, bool is_wanted)
{
	size_t i = find(k, addr);

	if (!is_wanted && i < k->mesh->to_count)
		k->mesh->to[i] = k->mesh->to[--k->mesh->to_count];
	if (!is_wanted || i < k->mesh->to_count)
		return;
	if (!ARRAY_GROW(&k->mesh->to, k->mesh->to_count, &k->mesh->to_room))
		return; /* its route is set, and not again */
	k->mesh->to[k->mesh->to_count++] = *addr;
}

void keeper_mesh_route(struct keeper *k, const struct fwd_msg *msg)
{
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);
	struct ip_addr addr[KEEPER_WG_ADDRS_MAX];
	size_t count = keeper_wg_addrs(msg, addr);

	/* A peer that goes without addresses has lost them to its node's new key. */
	for (size_t i = 0; i < count && !ip_is_zero(&addr[i]); i++) {
		remember(k, &addr[i], msg->verb == FWD_WG_SET);
		if (mesh)
			follow(k, mesh, &addr[i], msg->verb == FWD_WG_SET);
	}
}

void keeper_mesh_gone(struct keeper *k, const struct nl_route *r)
{
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);

	if (mesh && mesh->is_up && r->table == RT_TABLE_MAIN &&
	    find(k, &r->dst) < k->mesh->to_count)
		follow(k, mesh, &r->dst, true);
}

/* Routes go with a device that goes down; another one has no peers either: edged says all again to a new connection. */
void keeper_mesh_up(struct keeper *k, int ifindex)
{
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);
	bool is_other = k->mesh->ifindex && k->mesh->ifindex != ifindex;

	k->mesh->ifindex = ifindex;
	for (size_t i = 0; mesh && i < k->mesh->to_count; i++)
		follow(k, mesh, &k->mesh->to[i], true);
	if (is_other && k->mesh->wg)
		keeper_sock_drop(k->sock);
}
