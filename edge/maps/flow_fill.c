/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/flow_census.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "bpf/abi/dp_client_abi.h"
#include "bpf/abi/dp_room_abi.h"

#define REFUSING_S 30
#define SAMPLE_SETS 64 /* the hash spreads flows evenly */
#define SAMPLE_BUCKETS 256u

struct map_fill map_fill_sample(int fd)
{
	uint8_t key[2 * SAMPLE_BUCKETS][48], value[2 * SAMPLE_BUCKETS][96];
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info), count = 2 * SAMPLE_BUCKETS, buckets = SAMPLE_BUCKETS, cursor;

	if (bpf_obj_get_info_by_fd(fd, &info, &len) || info.key_size > sizeof(*key) ||
	    info.value_size > sizeof(*value))
		return (struct map_fill){};
	/* The kernel rounds the number of buckets up to a power of two, and the cursor is a bucket's index. */
	while (buckets < info.max_entries)
		buckets *= 2;
	cursor = buckets - SAMPLE_BUCKETS;
	if (bpf_map_lookup_batch(fd, &cursor, &cursor, key, value, &count, NULL) && errno != ENOENT)
		return (struct map_fill){};
	return (struct map_fill){MIN(count * (buckets / SAMPLE_BUCKETS), info.max_entries),
				 info.max_entries};
}

struct map_fill map_fill_clients(int fd)
{
	struct bpf_map_info info = {};
	struct dp_client_set set[SAMPLE_BUCKETS / DP_YOUNG_WAYS];
	uint32_t index[SAMPLE_BUCKETS / DP_YOUNG_WAYS], count = SAMPLE_BUCKETS / DP_YOUNG_WAYS;
	uint32_t len = sizeof(info), cursor;
	uint64_t used = 0;

	if (bpf_obj_get_info_by_fd(fd, &info, &len) || info.value_size != sizeof(*set) ||
	    (bpf_map_lookup_batch(fd, NULL, &cursor, index, set, &count, NULL) &&
	     errno != ENOENT) ||
	    !count)
		return (struct map_fill){};
	for (uint32_t at = 0; at < count; at++)
		for (uint32_t i = 0; i < DP_YOUNG_WAYS; i++)
			used += set[at].tag[i] != 0;
	return (struct map_fill){(uint32_t)(used * info.max_entries / count),
				 info.max_entries * DP_YOUNG_WAYS};
}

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
			waiting += set[at].tag[i] &&
				   (r.state & ~(uint32_t)DP_FLOW_SENT_BOTH) == DP_FLOW_OPEN &&
				   (int32_t)(now_s - r.seen_s) <= DP_OPEN_UNASSURED_S;
		}
	fill->flows_new.used = count ? (uint32_t)(waiting * info.max_entries / count) : 0;
	fill->flows_new.size = DP_YOUNG_FLOWS(info.max_entries);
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
		.refused = room.refused,
		.is_young_moving = room.young_move != DP_MOVE_NONE,
		.is_refusing = room.refused && (int32_t)(now_s - room.refused_s) <= REFUSING_S,
		.is_moving = room.move != DP_MOVE_NONE};
	int rc = sample_young(fds->young, now_s, &fill);

	if (!rc)
		*ret_fill = fill;
	return rc;
}
