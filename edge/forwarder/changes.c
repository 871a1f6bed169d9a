/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/changes.c - the table of what edgefwd changes on the machine, and how each change is undone. */
#include "edge/forwarder/internal.h"

#include <string.h>

#include "edge/base/log.h"
#include "edge/os/run.h"

static void follow_cgroups(struct keeper *k)
{
	int rc = dp_array_set(k->dp, "dp_exits", 0, &k->want.exits);

	k->host->cgroups_err = rc ?: dp_cgroups_follow(k->dp);
}

static int leave_groups(struct keeper *k)
{
	(void)k;
	return segment_groups_set(NULL, 0);
}

static int remove_mesh_device(struct keeper *k)
{
	struct err e;

	if (!k->cfg.removes_mesh_device || !if_nametoindex(k->cfg.mesh_device))
		return 0;
	return RUN(&e, "ip", "link", "del", "dev", k->cfg.mesh_device);
}

/* The rows run in this order. A row that changes a fact calls keeper_want() again. */
static const struct change {
	const char *name;
	enum keeper_occasion from;	 /* it is applied on this occasion and on the later ones */
	void (*apply)(struct keeper *k); /* NULL: the change is made where the need arises */
	int (*undo)(struct keeper *k);	 /* k has only cfg, nl and facts.seen */
} changes[] = {
	{"XDP modes and offloads", KEEPER_START, keeper_if_follow_xdp, keeper_cards_restore},
	{"detours", KEEPER_START, keeper_detours_apply, keeper_detours_remove},
	{"routes", KEEPER_START, keeper_own_routes, keeper_routes_remove}, /* also the peers' */
	{"mesh range", KEEPER_START, keeper_mesh_close_range, NULL}, /* undone with all routes */
	{"forwarding on lo", KEEPER_START, keeper_lookups_apply, keeper_lookups_remove},
	{"dp_own", KEEPER_START, keeper_own_addrs, NULL}, /* the maps go with the programs */
	{"dp_uplink", KEEPER_START, keeper_uplinks_apply, NULL},
	{"dp_site", KEEPER_START, keeper_site_apply, NULL},
	{"dp_host", KEEPER_START, keeper_host_apply, NULL},
	{"cgroup programs", KEEPER_EVENT, follow_cgroups, NULL}, /* they go with the pins */
	{"UDP GRO", KEEPER_TICK, keeper_udp_gro_tick, NULL},	 /* undone when edgefwd stops */
	{"placeholder neighbours", KEEPER_EVENT, keeper_gw_tick, keeper_gw_remove_placeholders},
	{"raised mcast_resolicit", .undo = keeper_gw_restore_resolicit},
	{"dp_l2", KEEPER_EVENT, keeper_l2_update, NULL},
	{"announce routes", KEEPER_EVENT, keeper_vip_judge, NULL}, /* undone with all routes */
	{"proxy neighbours", KEEPER_EVENT, keeper_segment_update, leave_groups},
	{"routing table of version 0.1", .undo = keeper_old_table_remove},
	{"reserved ports", KEEPER_TICK, keeper_ports_apply, keeper_ports_remove},
	{"WireGuard device", .undo = remove_mesh_device},
};
#define CHANGE_COUNT (sizeof(changes) / sizeof(changes[0]))

void keeper_update(struct keeper *k, enum keeper_occasion occasion)
{
	keeper_host_read(k);
	keeper_want(&k->facts, &k->want);
	for (size_t i = 0; i < CHANGE_COUNT; i++)
		if (changes[i].apply && occasion >= changes[i].from)
			changes[i].apply(k);
}

/* The order keeps private sources off the uplinks. Translated packets must stop before the mesh device loses its program, because
 * the kernel would route them. Requests must stop before the programs that rewrite their replies go. */
static int remove_programs(struct keeper *k, struct err *e)
{
	const struct snapshot *seen = &k->facts.seen;
	struct dp_removal removal;
	struct err why;
	int rc = dp_removal_begin(&removal, k->cfg.pin_dir, e);

	if (rc)
		return rc;
	(void)remove_mesh_device(k); /* its row tries again, and reports a failure */
	if (k->cfg.is_wireguard_managed && if_nametoindex(k->cfg.mesh_device) &&
	    keeper_wg_remove_xlat(k->cfg.mesh_device, &why))
		keeper_log("warn", "prefixes_kept", "text=\"%s\"", why.text);
	for (size_t i = 0; i < seen->link_count; i++)
		if (keeper_roles_of(&k->cfg, seen->link[i].name) &
			    (DP_ROLE_PUBLIC | DP_ROLE_MESH) ||
		    (k->cfg.site_device && !strcmp(seen->link[i].name, k->cfg.site_device)))
			dp_removal_ingress(&removal, seen->link[i].ifindex);
	dp_removal_finish(&removal, seen);
	return 0;
}

int keeper_detach(const struct keeper_config *cfg, struct err *e)
{
	struct keeper k = {.cfg = *cfg};
	int rc = nl_open(&k.nl, e);

	if (rc == 0 && (rc = SNAPSHOT_READ(k.nl, &k.facts.seen, .links = true)))
		err_set(e, rc, "cannot list interfaces: %s", strerror(-rc));
	/* Programs first: it fails while an edgefwd runs, and then nothing is touched. */
	if (rc == 0)
		rc = remove_programs(&k, e);
	for (size_t i = 0; i < CHANGE_COUNT && rc == 0; i++)
		if (changes[i].undo && (rc = changes[i].undo(&k)))
			err_set(e, rc, "cannot remove the %s: %s", changes[i].name, strerror(-rc));
	snapshot_done(&k.facts.seen);
	nl_close(k.nl);
	return rc;
}
