/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Copies the lookup tables of an older ABI into the new maps, where edged adopts them as it does after a restart.
 * The rows keep their previous owners, which cannot be computed from the records. Tables grow by a copy too. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "bpf/abi/dp_client_abi.h"
#include "edge/forwarder/loader/clients.h"

/* Since this ABI, the values of these four maps have only grown at their ends, and zero is valid in each new field. */
#define CARRY_ABI_MIN 4

struct array {
	uint8_t *value; /* NULL: not mapped */
	size_t count, value_bytes;
};

static int array_map(int fd, int protection, struct array *ret_array)
{
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info);
	void *value;

	if (bpf_obj_get_info_by_fd(fd, &info, &len))
		return -errno;
	/* The kernel pads each value of an array to 8 bytes. */
	size_t value_bytes = ((size_t)info.value_size + 7) / 8 * 8;

	value = mmap(NULL, info.max_entries * value_bytes, protection, MAP_SHARED, fd, 0);
	if (value == MAP_FAILED)
		return -errno;
	*ret_array = (struct array){value, info.max_entries, value_bytes};
	return 0;
}

static int copy_mapped(int from_fd, int to_fd)
{
	struct array from = {}, to = {};
	int rc = array_map(from_fd, PROT_READ, &from)
			 ?: array_map(to_fd, PROT_READ | PROT_WRITE, &to);

	if (!rc && (from.count > to.count || from.value_bytes > to.value_bytes))
		rc = -ENOSPC;
	for (size_t i = 0; !rc && to.value && i < from.count; i++)
		memcpy(to.value + i * to.value_bytes, from.value + i * from.value_bytes,
		       from.value_bytes);
	if (from.value)
		munmap(from.value, from.count * from.value_bytes);
	if (to.value)
		munmap(to.value, to.count * to.value_bytes);
	return rc;
}

int dp_carry_over(struct dp_loader *d, struct err *e)
{
	/* Each table refers only to those before it, so an interrupted copy is consistent. */
	const char *const name[] = {"dp_node", "dp_backend", "dp_rows", "dp_svc"};

	if (!d->is_waiting || d->old_abi < CARRY_ABI_MIN || d->old_abi > DP_ABI_VERSION ||
	    d->is_carried_over || dp_edged_beat(d))
		return 0;
	d->is_carried_over = true;
	for (size_t i = 0; i < sizeof(name) / sizeof(*name); i++) {
		int fd = dp_pin_open_old(d, name[i]);
		int rc = fd < 0 ? fd : copy_mapped(fd, dp_map_fd(d, name[i]));

		if (fd >= 0)
			close(fd);
		if (rc)
			return err_set(e, rc, "%s cannot be copied: %s", name[i], strerror(-rc));
	}
	return 0;
}

/* ---- growth */

int dp_grow_open(struct dp_loader *d, const uint32_t size[DP_GROWING])
{
	struct dp_loader next = *d; /* supplies the constants */
	uint32_t allowed[DP_GROWING];
	int rc;

	for (size_t t = 0; t < DP_GROWING; t++)
		allowed[t] = MIN(size[t], d->limit[t]);
	next.client_sets = MAX(d->client_sets, DP_CLIENT_SETS(allowed[DP_CLIENTS]));
	next.young_sets = MAX(d->young_sets, DP_YOUNG_SETS(allowed[DP_FLOWS_NEW]));
	if (next.young_sets > d->young_sets)
		next.young_prev_sets = d->young_sets;
	bpf_object__close(d->grown);
	d->grown = NULL;
	rc = dp_open_programs(&next, d->cfg.kinds, d->cfg.has_share ? "dp_tc_lo_out" : NULL,
			      &d->grown, NULL);
	rc = rc ?: dp_share_maps(d, d->grown, allowed);
	if (!rc && next.young_sets > d->young_sets)
		rc = dp_map_reuse(bpf_object__find_map_by_name(d->grown, "dp_fwd_new"),
				  d->fds.young);
	return rc;
}

int dp_grow_load(struct dp_loader *d)
{
	return bpf_object__load(d->grown);
}

static int copy_entries(const struct bpf_map *from, int to_fd)
{
	int cpus =
		bpf_map__type(from) == BPF_MAP_TYPE_PERCPU_ARRAY ? libbpf_num_possible_cpus() : 1;
	uint32_t count = bpf_map__max_entries(from), cursor;
	void *key = calloc(count, bpf_map__key_size(from));
	void *value = calloc(count, (size_t)cpus * roundup(bpf_map__value_size(from), 8ul));
	int rc = -ENOMEM;

	if (key && value)
		rc = bpf_map_lookup_batch(bpf_map__fd(from), NULL, &cursor, key, value, &count,
					  NULL);
	if (!rc || rc == -ENOENT) /* the end of the map */
		rc = bpf_map_update_batch(to_fd, key, value, &count, NULL);
	free(key);
	free(value);
	return rc;
}

/* The first pass copies and pins a map that has grown. The second one only renames the pin, which needs no memory. */
static int replace_map(struct dp_loader *d, const char *name, int pass)
{
	const struct bpf_map *from = bpf_object__find_map_by_name(d->obj, name);
	const struct bpf_map *to = bpf_object__find_map_by_name(d->grown, name);
	char path[DP_PATH_MAX], next[DP_PATH_MAX + 8];
	int rc = dp_pin_path(d->pin_dir, dp_pin_maps_dir(), name, path), fd = bpf_map__fd(to);

	if (rc || bpf_map__max_entries(from) == bpf_map__max_entries(to))
		return rc;
	snprintf(next, sizeof(next), "%s-next", path);
	if (!pass)
		(void)unlink(next); /* an interrupted growth may have left it */
	if (dp_map_is(to, DP_MAP_FLOWS))
		return pass ? dp_flows_replace_young(d, next) : bpf_obj_pin(fd, next);
	if (pass)
		return rename(next, path) ? -errno : 0;
	if (!strcmp(name, "dp_client"))
		rc = dp_clients_copy(bpf_map__fd(from), fd, bpf_map__max_entries(to));
	else if (bpf_map__map_flags(from) & BPF_F_MMAPABLE)
		rc = copy_mapped(bpf_map__fd(from), fd);
	else
		rc = copy_entries(from, fd);
	return rc ? rc : bpf_obj_pin(fd, next);
}

int dp_grow_switch(struct dp_loader *d)
{
	int rc = dp_stages_install(d, d->grown);

	for (int pass = 0; pass < 2; pass++)
		for (size_t i = 0; !rc && dp_table_map(i); i++)
			rc = replace_map(d, dp_table_map(i), pass);
	if (rc)
		return rc;
	dp_drop_object(d);
	d->obj = d->grown;
	d->client_sets = bpf_map__max_entries(bpf_object__find_map_by_name(d->obj, "dp_client"));
	d->grown = NULL;
	return dp_collect_fds(d, NULL);
}
