/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/object.c - access to the maps and programs of the loaded object. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

const struct dp_node *dp_nodes(struct dp_loader *d, uint32_t *ret_count)
{
	const struct bpf_map *map = bpf_object__find_map_by_name(d->obj, "dp_node");

	if (!d->nodes && map) {
		uint32_t count = bpf_map__max_entries(map);
		const void *at = mmap(NULL, count * sizeof(*d->nodes), PROT_READ, MAP_SHARED,
				      bpf_map__fd(map), 0);

		if (at != MAP_FAILED) {
			d->nodes = at;
			d->node_count = count;
		}
	}
	*ret_count = d->node_count;
	return d->nodes;
}

int dp_map_fd(const struct dp_loader *d, const char *name)
{
	return bpf_object__find_map_fd_by_name(d->obj, name);
}

int dp_map_reuse(struct bpf_map *map, int fd)
{
	const char *name = bpf_map__name(map);

	if (!dp_map_is(map, DP_MAP_RENAMED))
		return bpf_map__reuse_fd(map, fd);
	int named = bpf_map_create(BPF_MAP_TYPE_ARRAY, name, 4, 4, 1, NULL), rc;

	if (named < 0)
		return named;
	rc = bpf_map__reuse_fd(map, named);
	close(named);
	return !rc && dup3(fd, bpf_map__fd(map), O_CLOEXEC) < 0 ? -errno : rc;
}

int dp_array_set(struct dp_loader *d, const char *map, uint32_t index, const void *value)
{
	return bpf_map_update_elem(dp_map_fd(d, map), &index, value, BPF_ANY);
}

int dp_array_get(struct dp_loader *d, const char *map, uint32_t index, void *ret_value)
{
	return bpf_map_lookup_elem(dp_map_fd(d, map), &index, ret_value);
}

int dp_set_uplinks(struct dp_loader *d, const struct dp_uplink_entry *want, size_t count)
{
	int fd = dp_map_fd(d, "dp_uplink"), rc = 0;
	uint32_t old[DP_UPLINKS_MAX];
	size_t n = 0;

	while (n < DP_UPLINKS_MAX && bpf_map_get_next_key(fd, n ? &old[n - 1] : NULL, &old[n]) == 0)
		n++;
	while (rc == 0 && n-- > 0) {
		size_t i = 0;

		while (i < count && want[i].ifindex != old[n])
			i++;
		if (i == count)
			rc = bpf_map_delete_elem(fd, &old[n]);
	}
	for (size_t i = 0; i < count && rc == 0; i++)
		rc = bpf_map_update_elem(fd, &want[i].ifindex, &want[i].value, BPF_ANY);
	return rc;
}

void dp_each_local(struct dp_loader *d, void (*cb)(const struct dp_local *l, void *arg), void *arg)
{
	for (uint32_t slot = 0; slot < DP_LOCAL_MAX; slot++)
		if (d->locals[slot].live)
			cb(&d->locals[slot], arg);
}

void dp_beat(struct dp_loader *d, uint64_t now_s)
{
	__atomic_store_n(&d->beat->edgefwd_s, now_s, __ATOMIC_RELAXED);
}

uint64_t dp_edged_beat(const struct dp_loader *d)
{
	return __atomic_load_n(&d->beat->edged_s, __ATOMIC_RELAXED);
}

const struct dp_fds *dp_fds(const struct dp_loader *d)
{
	return &d->fds;
}

int dp_prog_fd(const struct dp_loader *d, const char *name)
{
	const struct bpf_program *prog = bpf_object__find_program_by_name(d->obj, name);

	return prog ? bpf_program__fd(prog) : -ENOENT;
}

uint32_t dp_prog_id(int fd)
{
	struct bpf_prog_info info = {};
	uint32_t len = sizeof(info);

	return bpf_obj_get_info_by_fd(fd, &info, &len) == 0 ? info.id : 0;
}
