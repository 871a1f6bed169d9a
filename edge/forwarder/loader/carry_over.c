/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Copies the lookup tables of an older ABI into the new maps, where edged adopts them as it does after a restart.
 * The rows keep their previous owners, which cannot be computed from the records. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Since this ABI, the values of these four maps have only grown at their ends, and zero is valid in each new field. */
#define CARRY_ABI_MIN 4
enum { TABLE_COUNT = 4 };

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

static void array_unmap(const struct array *a)
{
	if (a->value)
		munmap(a->value, a->count * a->value_bytes);
}

static int old_array_map(const struct dp_loader *d, const char *name, struct array *ret_array)
{
	int fd = dp_pin_open_old(d, name), rc;

	if (fd < 0)
		return fd;
	rc = array_map(fd, PROT_READ, ret_array);
	close(fd);
	return rc;
}

static void array_copy(const struct array *to, const struct array *from)
{
	for (size_t i = 0; i < from->count; i++)
		memcpy(to->value + i * to->value_bytes, from->value + i * from->value_bytes,
		       from->value_bytes);
}

int dp_carry_over(struct dp_loader *d, struct err *e)
{
	/* Each table refers only to those before it, so an interrupted copy is consistent. */
	const char *const name[TABLE_COUNT] = {"dp_node", "dp_backend", "dp_rows", "dp_svc"};
	const int fd[TABLE_COUNT] = {d->fds.node, d->fds.backend, d->fds.rows, d->fds.svc};
	struct array from[TABLE_COUNT] = {}, to[TABLE_COUNT] = {};
	int rc = 0;

	if (!d->is_waiting || d->old_abi < CARRY_ABI_MIN || d->old_abi > DP_ABI_VERSION ||
	    d->is_carried_over || dp_edged_beat(d))
		return 0;
	d->is_carried_over = true;
	for (size_t i = 0; i < TABLE_COUNT && !rc; i++) {
		rc = old_array_map(d, name[i], &from[i]);
		if (!rc)
			rc = array_map(fd[i], PROT_READ | PROT_WRITE, &to[i]);
		if (rc)
			err_set(e, rc, "%s cannot be mapped: %s", name[i], strerror(-rc));
		else if (from[i].count > to[i].count || from[i].value_bytes > to[i].value_bytes)
			rc = err_set(e, -ENOSPC, "%s is smaller than the old map", name[i]);
	}
	for (size_t i = 0; i < TABLE_COUNT; i++) {
		if (!rc)
			array_copy(&to[i], &from[i]);
		array_unmap(&from[i]);
		array_unmap(&to[i]);
	}
	return rc;
}
