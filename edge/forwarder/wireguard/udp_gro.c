/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wireguard/udp_gro.c - lets the mesh device merge the datagrams of a flow, so that the BPF programs and the network stack handle
 * them as one packet (docs/design/datapath.md). */
#include "edge/base/log.h"
#include "edge/forwarder/wireguard/mesh.h"
#include "edge/os/run.h"

static void set(struct keeper *k, bool is_on)
{
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);
	const char *state = is_on ? "on" : "off";
	struct err e;
	int rc;

	if (!k->cfg.owns_mesh_device || !mesh ||
	    (k->mesh->merging.ifindex == mesh->ifindex && k->mesh->merging.is_on == is_on))
		return;
	rc = RUN(&e, "ethtool", "-K", mesh->name, "rx-udp-gro-forwarding", state);
	if (!rc)
		keeper_log("info", "udp_gro", "if=%s state=%s", mesh->name, state);
	else if (!k->mesh->merging.has_failed)
		keeper_log("warn", "udp_gro_failed",
			   "if=%s text=\"cannot turn rx-udp-gro-forwarding %s: %s\"", mesh->name,
			   state, e.text);
	/* A device that was merging loses replies until it stops, so the next tick tries that again. */
	if (rc && !is_on && k->mesh->merging.is_set)
		k->mesh->merging.has_failed = true;
	else
		k->mesh->merging = (struct keeper_merging){
			.ifindex = mesh->ifindex, .is_on = is_on, .is_set = is_on && !rc};
}

void keeper_udp_gro_tick(struct keeper *k)
{
	/* The programs of another ABI may not handle merged datagrams. Without an uplink, there is nothing to decide. */
	if (!dp_old_abi(k->dp) && k->facts.written.uplink_mtu)
		set(k, k->want.udp_gro);
}

/* The next edgefwd may be an older one, and until then no daemon follows the uplink's MTU. */
void keeper_udp_gro_close(struct keeper *k)
{
	if (k->mesh->merging.is_set)
		set(k, false);
}
