/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/flow_census.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <string.h>

#include "bpf/abi/dp_room_abi.h"

#define REFUSING_S 30
#define SAMPLE_SETS 64 /* the hash spreads flows evenly */

static int sample_young(int fd, uint32_t now_s, struct flow_fill *fill)
{
	struct bpf_map_info info = {};
	struct dp_young set[SAMPLE_SETS];
	uint32_t len = sizeof(info), index[SAMPLE_SETS], count = SAMPLE_SETS, cursor;
	uint64_t waiting = 0;

	if (bpf_obj_get_info_by_fd(fd, &info, &len) ||
	    (bpf_map_lookup_batch(fd, NULL, &cursor, index, set, &count, NULL) && errno != ENOENT))
		return -errno;
	for (uint32_t at = DP_YOUNG_REV; at < count; at += 2)
		for (uint32_t i = 0; i < DP_YOUNG_WAYS; i++) {
			struct dp_flow_rev r;

			memcpy(&r, set[at].way[i].value, sizeof(r));
			waiting += set[at].tag[i] && r.state == DP_FLOW_OPEN &&
				   (int32_t)(now_s - r.seen_s) <= CENSUS_UNASSURED_S;
		}
	fill->flows_new = count ? (uint32_t)(waiting * info.max_entries / count) : 0;
	fill->flows_new_max = (info.max_entries / 2 - 1) * 4; /* the inverse of DP_YOUNG_SETS() */
	return 0;
}

int flow_fill_read(const struct dp_fds *fds, struct flow_fill *ret_fill)
{
	struct dp_host host;
	struct dp_room room;
	uint32_t zero = 0;

	if (bpf_map_lookup_elem(fds->room, &zero, &room) ||
	    bpf_map_lookup_elem(fds->host, &zero, &host))
		return -errno;
	if (!(host.flags >> DP_HOST_HZ_SHIFT))
		return -ENODATA;
	uint32_t now_s = flow_census_now_s(host.flags >> DP_HOST_HZ_SHIFT);
	struct flow_fill fill = {
		.flows = room.held > room.expired ? (uint32_t)(room.held - room.expired) : 0,
		.flows_max = DP_ROOM_FLOWS(room.entries),
		.is_refusing = room.refused && (int32_t)(now_s - room.refused_s) <= REFUSING_S,
		.is_moving = room.move != DP_MOVE_NONE};
	int rc = sample_young(fds->young, now_s, &fill);

	if (!rc)
		*ret_fill = fill;
	return rc;
}
