/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/udp_gro.c - lets the mesh device merge the datagrams of a flow, so that the BPF programs and the network stack handle
 * them as one packet (docs/design/datapath.md). */
#include "edge/base/log.h"
#include "edge/forwarder/internal.h"
#include "edge/forwarder/mesh_device.h"
#include "edge/os/run.h"

#define TUNNEL_BYTES_MIN 28u /* IPv4 and GRE */

/* An edge cannot fragment a merged packet, or turn it into an ICMP error. Workers mark the replies that exceed their mesh MTU, so every
 * smaller reply must fit this node's uplinks. */
static bool may_merge(const struct dp_host *h)
{
	uint32_t mesh_mtu = h->mesh_mtu > MESH_MTU_USUAL ? h->mesh_mtu : MESH_MTU_USUAL;

	return !(h->flags & DP_HOST_EDGE) || h->uplink_mtu + TUNNEL_BYTES_MIN >= mesh_mtu;
}

void keeper_udp_gro_follow(struct keeper *k, const struct dp_host *h)
{
	const struct keeper_if *mesh = keeper_if_mesh(k);
	bool is_on = may_merge(h);
	const char *state = is_on ? "on" : "off";
	struct err e;

	if (!k->cfg.owns_mesh_device || !mesh ||
	    (k->merging.ifindex == mesh->ifindex && k->merging.is_on == is_on))
		return;
	k->merging.ifindex = mesh->ifindex;
	k->merging.is_on = is_on;
	if (RUN(&e, "ethtool", "-K", mesh->name, "rx-udp-gro-forwarding", state))
		keeper_log("warn", "udp_gro_failed",
			   "if=%s text=\"cannot turn rx-udp-gro-forwarding %s: %s\"", mesh->name,
			   state, e.text);
	else
		keeper_log("info", "udp_gro", "if=%s state=%s uplink_mtu=%u", mesh->name, state,
			   h->uplink_mtu);
}
