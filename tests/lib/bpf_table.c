/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "tests/lib/bpf_table.h"

#include <bpf/bpf.h>
#include <linux/bpf.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>

#include <cmocka.h>

#define MAPPED_ENTRIES_MIN 512 /* for fewer entries, a mapping costs more than it saves */

static size_t key_bytes(int fd, bool reads_values)
{
	struct bpf_map_info info = {0};
	uint32_t len = sizeof(info);

	assert_int_equal(bpf_obj_get_info_by_fd(fd, &info, &len), 0);
	assert_true(info.key_size <= BF_TABLE_BYTES);
	assert_true(!reads_values || info.value_size <= BF_TABLE_BYTES);
	return info.key_size;
}

struct mapping {
	uint8_t *base;
	size_t bytes, value_bytes, stride;
};

/* The kernel copies a batch entry by entry, so many entries are written faster through a mapping, if the map allows one. */
static bool map_for_writing(int fd, uint32_t count, struct mapping *ret)
{
	struct bpf_map_info info = {0};
	uint32_t len = sizeof(info);

	if (count < MAPPED_ENTRIES_MIN || bpf_obj_get_info_by_fd(fd, &info, &len) ||
	    !(info.map_flags & BPF_F_MMAPABLE))
		return false;
	ret->value_bytes = info.value_size;
	ret->stride = roundup(ret->value_bytes, sizeof(uint64_t));
	ret->bytes = ret->stride * info.max_entries;
	ret->base = mmap(NULL, ret->bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	return ret->base != MAP_FAILED;
}

int bf_table_put_many(int fd, const uint32_t *keys, const void *values, uint32_t count)
{
	const uint8_t *value = values;
	struct mapping m;

	if (!map_for_writing(fd, count, &m))
		return bpf_map_update_batch(fd, keys, values, &count, NULL);
	for (uint32_t i = 0; i < count; i++, value += m.value_bytes) {
		if (keys[i] * m.stride >= m.bytes)
			fail_msg("the array has no index %u", keys[i]);
		memcpy(m.base + keys[i] * m.stride, value, m.value_bytes);
	}
	return munmap(m.base, m.bytes);
}

void bf_array_clear(int fd, uint32_t entries, size_t value_bytes)
{
	struct mapping m;

	if (map_for_writing(fd, entries, &m)) {
		assert_true(entries * m.stride <= m.bytes);
		memset(m.base, 0, entries * m.stride);
		assert_int_equal(munmap(m.base, m.bytes), 0);
		return;
	}

	uint32_t *keys = malloc(entries * sizeof(*keys)), count = entries;
	void *zero = calloc(entries, value_bytes);

	assert_true(keys && zero);
	for (uint32_t i = 0; i < entries; i++)
		keys[i] = i;
	assert_int_equal(bpf_map_update_batch(fd, keys, zero, &count, NULL), 0);
	free(keys);
	free(zero);
}

void bf_table_clear(int fd)
{
	uint8_t key[BF_TABLE_BYTES], next[BF_TABLE_BYTES];
	struct bpf_map_info info = {0};
	uint32_t len = sizeof(info);
	size_t bytes = key_bytes(fd, false);

	assert_int_equal(bpf_obj_get_info_by_fd(fd, &info, &len), 0);
	if (info.type == BPF_MAP_TYPE_ARRAY) {
		bf_array_clear(fd, info.max_entries, info.value_size);
		return;
	}

	/* Asking for the first key each time would search the same empty buckets again. */
	while (!bpf_map_get_next_key(fd, NULL, next))
		for (bool has_next = true; has_next;) {
			memcpy(key, next, bytes);
			has_next = !bpf_map_get_next_key(fd, key, next);
			assert_int_equal(bpf_map_delete_elem(fd, key), 0);
		}
}

void bf_table_each(int fd, bool (*cb)(void *arg, const void *key, void *value), void *arg)
{
	uint8_t key[BF_TABLE_BYTES], next[BF_TABLE_BYTES], value[BF_TABLE_BYTES];
	size_t bytes = key_bytes(fd, true);

	/* What is written stands first in its bucket: the next one has to be known before. */
	for (bool has = !bpf_map_get_next_key(fd, NULL, next); has;) {
		memcpy(key, next, bytes);
		has = !bpf_map_get_next_key(fd, key, next);
		assert_int_equal(bpf_map_lookup_elem(fd, key, value), 0);
		if (cb(arg, key, value))
			assert_int_equal(bpf_map_update_elem(fd, key, value, BPF_EXIST), 0);
	}
}

static bool count_cb(void *arg, const void *key, void *value)
{
	(void)key;
	(void)value;
	++*(size_t *)arg;
	return false;
}

size_t bf_table_count(int fd)
{
	size_t count = 0;

	bf_table_each(fd, count_cb, &count);
	return count;
}
