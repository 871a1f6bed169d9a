/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Replaces flow tables of version 2, or of too small a size. They are pinned as the previous tables until sweep.c has copied them. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Pins a map under a second name, unless the map is absent or the name is taken. */
static int pin_also(const struct dp_loader *d, const char *dir, const char *map, const char *name)
{
	char from[DP_PATH_MAX], to[DP_PATH_MAX];

	if (dp_pin_path(d->pin_dir, dir, map, from) ||
	    dp_pin_path(d->pin_dir, dp_pin_flows_dir(), name, to))
		return -ENAMETOOLONG;
	return link(from, to) && errno != ENOENT && errno != EEXIST ? -errno : 0;
}

void dp_flows_unpin(const struct dp_loader *d, const char *map)
{
	char path[DP_PATH_MAX];

	if (dp_pin_path(d->pin_dir, dp_pin_flows_dir(), map, path) == 0)
		(void)unlink(path); /* it may be absent */
}

/* Returns zeros if there is no such pin. */
static struct bpf_map_info pinned_in(const struct dp_loader *d, const char *dir, const char *map)
{
	char path[DP_PATH_MAX];
	int fd = dp_pin_path(d->pin_dir, dir, map, path) ? -1 : bpf_obj_get(path);

	return dp_map_inspect(fd);
}

static struct bpf_map_info pinned(const struct dp_loader *d, const char *map)
{
	return pinned_in(d, dp_pin_flows_dir(), map);
}

int dp_flows_prepare(struct dp_loader *d, struct err *e)
{
	static const char *const unchanged[] = {"dp_young", "dp_segment", "dp_bport", "dp_fwd_new",
						"dp_rev_new"};
	static const char *const replaced[] = {"dp_room", "dp_account", "dp_places", "dp_rev",
					       "dp_fwd"};
	struct bpf_map_info now = pinned(d, "dp_fwd");
	uint32_t entries = DP_ROOM_ENTRIES(d->cfg.sizes.flows);
	const char *from = now.id && now.max_entries < entries ? dp_pin_flows_dir() : "flows-v2";
	int rc = 0;

	/* dp_fwd is the last in each step, so the next start completes an interrupted one. */
	if (!pinned(d, "dp_fwd_prev").id) {
		dp_flows_unpin(d, "dp_rev_prev");
		for (size_t i = 0; i < sizeof(unchanged) / sizeof(*unchanged) && !rc; i++)
			rc = pin_also(d, from, unchanged[i], unchanged[i]);
		if (!rc)
			rc = pin_also(d, from, "dp_rev", "dp_rev_prev");
		if (!rc)
			rc = pin_also(d, from, "dp_fwd", "dp_fwd_prev");
		if (rc)
			return err_set(e, rc, "%s/%s: cannot take over the flow tables: %s",
				       d->pin_dir, from, strerror(-rc));
	}
	uint32_t prev_id = pinned(d, "dp_fwd_prev").id;

	for (size_t i = 0; i < sizeof(replaced) / sizeof(*replaced) && prev_id == now.id; i++)
		dp_flows_unpin(d, replaced[i]);
	/* The programs are loaded with these as constants. */
	d->has_prev = prev_id != 0;
	d->client_sets = pinned_in(d, dp_pin_maps_dir(), "dp_client").max_entries ?: d->client_sets;
	d->has_older = pinned(d, "dp_rev_new").id != 0;
	d->young_sets = pinned(d, "dp_young").max_entries ?: d->young_sets;
	if (pinned(d, "dp_fwd_new").type == BPF_MAP_TYPE_ARRAY)
		d->young_prev_sets = pinned(d, "dp_fwd_new").max_entries;
	if (d->has_older) /* growth needs the place of dp_fwd_new */
		d->limit[DP_FLOWS_NEW] = DP_YOUNG_FLOWS(d->young_sets);
	return 0;
}

int dp_flows_replace_young(struct dp_loader *d, const char *next)
{
	char path[DP_PATH_MAX];
	int rc = dp_pin_path(d->pin_dir, dp_pin_flows_dir(), "dp_young", path);

	dp_flows_unpin(d, "dp_fwd_new");
	d->room->young_prev_sets = d->young_sets;
	__atomic_store_n(&d->room->young_move, DP_MOVE_SHARED, __ATOMIC_RELEASE);
	rc = rc ?: pin_also(d, dp_pin_flows_dir(), "dp_young", "dp_fwd_new");
	if (rc || rename(next, path))
		return rc ?: -errno;
	d->young_prev_sets = d->young_sets;
	d->young_sets = pinned(d, "dp_young").max_entries;
	return 0;
}

int dp_flows_open(struct dp_loader *d, struct err *e)
{
	void *at = mmap(NULL, sizeof(*d->room), PROT_READ | PROT_WRITE, MAP_SHARED, d->fds.room, 0);

	if (at == MAP_FAILED)
		return err_set(e, -errno, "dp_room: cannot map: %s", strerror(errno));
	d->room = at;
	d->room->entries = bpf_map__max_entries(bpf_object__find_map_by_name(d->obj, "dp_fwd"));
	if (!d->has_prev)
		d->room->move = DP_MOVE_NONE;
	else if (d->room->move == DP_MOVE_NONE)
		d->room->move = DP_MOVE_SHARED;
	return 0;
}
