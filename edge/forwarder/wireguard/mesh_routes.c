/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wireguard/mesh_routes.c - routes to other nodes' mesh addresses, for WireGuard that is managed. They come and go with
 * the peer.
 *
 * The kernel deletes these routes when the device goes down. Unreachable routes behind them then keep the mesh's packets off the
 * default route, also while edgefwd is stopped. */
#include "edge/forwarder/wireguard/mesh.h"

#include <linux/rtnetlink.h>
#include <string.h>

#include "edge/base/array.h"
#include "edge/base/log.h"

/* Does somebody else's route lead there, out of another interface? A wide route says nothing of the mesh. */
static bool is_elsewhere(struct keeper *k, int mesh_ifindex, const struct ip_addr *addr)
{
	struct nl_route r;

	return nl_route_get(k->nl, 0, addr, &r) == 0 && r.dst_bits > KEEPER_WIDE_BITS &&
	       r.oif != mesh_ifindex && !nl_route_is_own(&r);
}

/* ifindex 0 means the unreachable route. */
static int set_route(struct keeper *k, struct ip_prefix to, int ifindex, bool is_wanted)
{
	bool is_v4 = ip_is_v4(&to.addr);
	struct nl_route r = {.family = is_v4 ? AF_INET : AF_INET6,
			     .kind = ifindex ? RTN_UNICAST : RTN_UNREACHABLE,
			     .protocol = NL_PROTO_INTERNAL,
			     .dst = to.addr,
			     .dst_bits = (uint8_t)(to.bits - (is_v4 ? 96 : 0)),
			     .oif = ifindex,
			     .metric = KEEPER_METRIC_MESH + !ifindex};

	return is_wanted ? nl_route_add(k->nl, &r) : nl_route_del(k->nl, &r);
}

static void log_failure(const struct ip_addr *addr, int err)
{
	char text[IP_TEXT_MAX];

	keeper_log("warn", "mesh_route_failed", "address=%s text=\"%s\"", ip_text(addr, text),
		   strerror(-err));
}

/* The range also covers nodes whose peer is not set, as at boot. */
void keeper_mesh_close_range(struct keeper *k)
{
	int rc = k->cfg.mesh_range.bits ? set_route(k, k->cfg.mesh_range, 0, true) : 0;

	if (rc < 0 && rc != k->mesh->range_err)
		log_failure(&k->cfg.mesh_range.addr, rc);
	k->mesh->range_err = rc;
}

static void follow(struct keeper *k, const struct ip_addr *addr, bool is_wanted)
{
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);
	const struct ip_prefix to = {*addr, 128}, *range = &k->cfg.mesh_range;
	char text[IP_TEXT_MAX];
	int rc = 0;

	if (is_wanted && is_elsewhere(k, mesh ? mesh->ifindex : 0, addr)) {
		keeper_log("warn", "mesh_route_elsewhere", "address=%s", ip_text(addr, text));
		return;
	}
	if (mesh && mesh->is_up)
		rc = set_route(k, to, mesh->ifindex, is_wanted);
	if (!rc && !(range->bits && ip_in_prefix(addr, range)))
		rc = set_route(k, to, 0, is_wanted);
	if (rc < 0)
		log_failure(addr, rc);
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
	struct ip_addr addr[KEEPER_WG_ADDRS_MAX];
	size_t count = keeper_wg_addrs(msg, addr);

	/* A peer that goes without addresses has lost them to its node's new key. */
	for (size_t i = 0; i < count && !ip_is_zero(&addr[i]); i++) {
		remember(k, &addr[i], msg->verb == FWD_WG_SET);
		follow(k, &addr[i], msg->verb == FWD_WG_SET);
	}
}

void keeper_mesh_gone(struct keeper *k, const struct nl_route *r)
{
	if (r->table == RT_TABLE_MAIN && find(k, &r->dst) < k->mesh->to_count)
		follow(k, &r->dst, true);
}

/* Routes go with a device that goes down; another one has no peers either: edged says all again to a new connection. */
void keeper_mesh_up(struct keeper *k, int ifindex)
{
	bool is_other = k->mesh->ifindex && k->mesh->ifindex != ifindex;

	k->mesh->ifindex = ifindex;
	for (size_t i = 0; i < k->mesh->to_count; i++)
		follow(k, &k->mesh->to[i], true);
	if (is_other && k->mesh->wg)
		keeper_sock_drop(k->sock);
}
