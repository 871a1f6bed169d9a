/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "tests/lib/bpf_keep.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/lib/bpf_table.h"

#define SETS_MAX 64
#define FDS_MAX 16
#define PIN_PATH_MAX (BF_KEEP_DIR_MAX + 128)

static void path_of(const struct bf_keep *k, const char *name, char ret_path[PIN_PATH_MAX])
{
	snprintf(ret_path, PIN_PATH_MAX, "%s/%s", k->dir, name);
}

/* ---- maps as new */

static int forget_cb(void *arg, void *data, size_t bytes)
{
	(void)arg;
	(void)data;
	(void)bytes;
	return 0;
}

static void empty_ring(int fd)
{
	struct ring_buffer *r = ring_buffer__new(fd, forget_cb, NULL, NULL);

	assert_non_null(r);
	assert_true(ring_buffer__consume(r) >= 0);
	ring_buffer__free(r);
}

static void make_empty(const struct bpf_map *map, int fd)
{
	size_t value = bpf_map__value_size(map),
	       all_cpus = ((value + 7) & ~(size_t)7) * (size_t)libbpf_num_possible_cpus();

	switch (bpf_map__type(map)) {
	case BPF_MAP_TYPE_HASH:
	case BPF_MAP_TYPE_LRU_HASH:
	case BPF_MAP_TYPE_LPM_TRIE:
		bf_table_clear(fd);
		break;
	case BPF_MAP_TYPE_ARRAY:
		bf_array_clear(fd, bpf_map__max_entries(map), value);
		break;
	case BPF_MAP_TYPE_PERCPU_ARRAY:
		bf_array_clear(fd, bpf_map__max_entries(map), all_cpus);
		break;
	case BPF_MAP_TYPE_PROG_ARRAY: /* the stages stay with their hooks */
		break;
	case BPF_MAP_TYPE_RINGBUF:
		empty_ring(fd);
		break;
	default:
		fail_msg("map %s: it can't be made as new", bpf_map__name(map));
	}
}

/* ---- sets */

void bf_keep_adopt(struct bf_keep *k, struct bpf_object *obj)
{
	struct bpf_program *prog;
	struct bpf_map *map;
	char path[PIN_PATH_MAX];

	bpf_object__for_each_map(map, obj)
	{
		if (bpf_map__is_internal(map))
			continue;
		path_of(k, bpf_map__name(map), path);
		int fd = bpf_obj_get(path);

		assert_true(fd >= 0);
		make_empty(map, fd);
		assert_int_equal(bpf_map__reuse_fd(map, fd), 0);
		close(fd);
	}
	bpf_object__for_each_program(prog, obj)
		assert_int_equal(bpf_program__set_autoload(prog, false), 0);
	k->is_adopted = true;
}

void bf_keep_begin(struct bf_keep *k, struct bpf_object *obj, const char *kind)
{
	const char *dir = getenv("BF_KEEP");
	char path[PIN_PATH_MAX];

	*k = (struct bf_keep){.lock_fd = -1};
	for (int i = 0; dir && k->lock_fd < 0; i++) {
		assert_true(i < SETS_MAX);
		snprintf(k->dir, sizeof(k->dir), "%s/%s-%d", dir, kind, i);
		assert_true(mkdir(k->dir, 0700) == 0 || errno == EEXIST);
		k->lock_fd = open(k->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		assert_true(k->lock_fd >= 0);
		if (flock(k->lock_fd, LOCK_EX | LOCK_NB)) {
			close(k->lock_fd);
			k->lock_fd = -1;
		}
	}
	path_of(k, BF_KEEP_DONE, path);
	if (dir && !access(path, F_OK))
		bf_keep_adopt(k, obj);
}

void bf_keep_put(const struct bf_keep *k, struct bpf_object *obj)
{
	struct bpf_program *prog;
	struct bpf_map *map;
	char path[PIN_PATH_MAX];

	if (!k->dir[0] || k->is_adopted)
		return;
	bpf_object__for_each_map(map, obj)
	{
		path_of(k, bpf_map__name(map), path);
		(void)unlink(path); /* of one that ended here */
		if (!bpf_map__is_internal(map))
			assert_int_equal(bpf_obj_pin(bpf_map__fd(map), path), 0);
	}
	bpf_object__for_each_program(prog, obj)
	{
		path_of(k, bpf_program__name(prog), path);
		(void)unlink(path);
		if (bpf_program__autoload(prog))
			assert_int_equal(bpf_obj_pin(bpf_program__fd(prog), path), 0);
	}
	path_of(k, BF_KEEP_DONE, path);
	assert_int_equal(mkdir(path, 0700), 0);
}

int bf_keep_fd(const struct bf_keep *k, const struct bpf_program *prog)
{
	static struct { /* once opened they stay open until the test program ends */
		char path[PIN_PATH_MAX];
		int fd;
	} known[FDS_MAX * SETS_MAX];
	char path[PIN_PATH_MAX];
	size_t i;

	if (!k->is_adopted)
		return bpf_program__fd(prog);
	path_of(k, bpf_program__name(prog), path);
	for (i = 0; known[i].path[0]; i++)
		if (!strcmp(known[i].path, path))
			return known[i].fd;
	assert_true(i + 1 < FDS_MAX * SETS_MAX);
	known[i].fd = bpf_obj_get(path);
	if (known[i].fd == -ENOENT) /* the program was not loaded */
		return -ENOENT;
	assert_true(known[i].fd >= 0);
	memcpy(known[i].path, path, sizeof(path));
	return known[i].fd;
}

void bf_keep_end(struct bf_keep *k)
{
	if (k->lock_fd >= 0)
		close(k->lock_fd);
	k->lock_fd = -1;
}
