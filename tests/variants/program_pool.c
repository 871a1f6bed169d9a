/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A library that the lab preloads into edgefwd, so that the kernel need not verify the same programs for every test.
 *
 * An edgefwd that starts without maps gets the programs of a finished lab, with their maps emptied. The executable, the constants,
 * the sizes of the maps and the choice of programs must be the same. Restarts, upgrades and growth load new programs as usual.
 *
 * LAB_POOL is this lab's folder on a bpffs, with one folder for each set of programs and maps. lab_remove() in tests/lab/lab.sh
 * moves the sets to the folder "free" beside it.
 */
#include <bpf/bpf.h>
#include <dlfcn.h>
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/lib/bpf_keep.h"

#define MAPS_MAX 128
#define DIGEST_BYTES crypto_generichash_BYTES_MIN
#define KIND_CHARS (2 * DIGEST_BYTES + 1)
#define LIBBPF(function) ((typeof(&(function)))dlsym(RTLD_NEXT, #function))

static struct bf_keep set;
static const struct bpf_object *adopter; /* the object that uses the programs of `set` */

__attribute__((constructor)) static void spare_child_processes(void)
{
	unsetenv("LD_PRELOAD");
}

static bool can_use_pool(const struct bpf_object *obj)
{
	struct bpf_map *map;

	bpf_object__for_each_map(map, obj)
	{
		bool has_variables =
			bpf_map__is_internal(map) && !strstr(bpf_map__name(map), ".rodata");

		if (has_variables || bpf_map__fd(map) >= 0)
			return false;
	}
	return !strcmp(bpf_object__name(obj), "dp");
}

static void hash_number(crypto_generichash_state *hash, int64_t number)
{
	crypto_generichash_update(hash, (const void *)&number, sizeof(number));
}

/* Two objects of one kind give the same programs and maps when they are loaded. */
static bool find_kind(const struct bpf_object *obj, char ret_kind[KIND_CHARS])
{
	crypto_generichash_state hash;
	uint8_t digest[DIGEST_BYTES];
	struct bpf_program *prog;
	struct bpf_map *map;
	struct stat exe;

	if (stat("/proc/self/exe", &exe) || sodium_init() < 0)
		return false;
	crypto_generichash_init(&hash, NULL, 0, sizeof(digest));
	hash_number(&hash, (int64_t)exe.st_ino);
	hash_number(&hash, exe.st_mtime);
	bpf_object__for_each_program(prog, obj) hash_number(&hash, bpf_program__autoload(prog));
	bpf_object__for_each_map(map, obj)
	{
		size_t bytes = 0;
		const void *constants = bpf_map__initial_value(map, &bytes);

		hash_number(&hash, bpf_map__max_entries(map));
		if (constants)
			crypto_generichash_update(&hash, constants, bytes);
	}
	crypto_generichash_final(&hash, digest, sizeof(digest));
	sodium_bin2hex(ret_kind, KIND_CHARS, digest, sizeof(digest));
	return true;
}

static int open_pin(const char *dir, const char *name)
{
	char path[PATH_MAX];

	return snprintf(path, sizeof(path), "%s/%s", dir, name) < PATH_MAX ? bpf_obj_get(path)
									   : -ENAMETOOLONG;
}

/* Closes the descriptor. Leaves `info` unchanged if the descriptor is an error. */
static void inspect(int fd, void *info, uint32_t bytes)
{
	if (fd < 0)
		return;
	(void)bpf_obj_get_info_by_fd(fd, info, &bytes);
	close(fd);
}

static bool link_uses(uint32_t link_id, const uint32_t *map_ids, size_t count)
{
	uint32_t used[MAPS_MAX] = {};
	struct bpf_prog_info prog = {.nr_map_ids = MAPS_MAX, .map_ids = (uintptr_t)used};
	struct bpf_link_info link = {};

	inspect(bpf_link_get_fd_by_id(link_id), &link, sizeof(link));
	inspect(bpf_prog_get_fd_by_id(link.prog_id), &prog, sizeof(prog));
	for (size_t u = 0; u < MAPS_MAX && used[u]; u++)
		for (size_t i = 0; i < count; i++)
			if (used[u] == map_ids[i])
				return true;
	return false;
}

/* The kernel detaches a lab's programs some time after the lab has ended. Until then they can write to the maps. */
static bool is_attached(const struct bpf_object *obj, const char *dir)
{
	uint32_t map_ids[MAPS_MAX];
	struct bpf_map *map;
	size_t count = 0;

	bpf_object__for_each_map(map, obj)
	{
		struct bpf_map_info info = {};

		if (count == MAPS_MAX)
			return true;
		inspect(open_pin(dir, bpf_map__name(map)), &info, sizeof(info));
		map_ids[count++] = info.id;
	}
	for (uint32_t link_id = 0; !bpf_link_get_next_id(link_id, &link_id);)
		if (link_uses(link_id, map_ids, count))
			return true;
	return false;
}

/* If several processes want one set, only one rename() succeeds. */
static bool take_free_set(const struct bpf_object *obj, const char *pool, const char *kind)
{
	char pattern[PATH_MAX];
	bool is_taken = false;
	glob_t found = {};

	snprintf(pattern, sizeof(pattern), "%s/../free/%s-*/" BF_KEEP_DONE, pool, kind);
	(void)glob(pattern, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc && !is_taken; i++) {
		char *dir = found.gl_pathv[i];

		*strrchr(dir, '/') = '\0';
		is_taken = !is_attached(obj, dir) && !rename(dir, set.dir);
	}
	globfree(&found);
	return is_taken;
}

int bpf_object__load(struct bpf_object *obj)
{
	const char *pool = getenv("LAB_POOL");
	char kind[KIND_CHARS];

	if (!pool || set.dir[0] || !can_use_pool(obj) || !find_kind(obj, kind))
		return LIBBPF(bpf_object__load)(obj);
	snprintf(set.dir, sizeof(set.dir), "%s/%s-%08x", pool, kind, randombytes_random());
	if (take_free_set(obj, pool, kind)) {
		bf_keep_adopt(&set, obj);
		adopter = obj;
	}
	int rc = LIBBPF(bpf_object__load)(obj);

	if (!rc && !adopter && !mkdir(set.dir, 0700))
		bf_keep_put(&set, obj);
	return rc;
}

int bpf_program__fd(const struct bpf_program *prog)
{
	if (adopter && prog &&
	    prog == bpf_object__find_program_by_name(adopter, bpf_program__name(prog)))
		return bf_keep_fd(&set, prog);
	return LIBBPF(bpf_program__fd)(prog);
}

void bpf_object__close(struct bpf_object *obj)
{
	if (obj == adopter)
		adopter = NULL;
	LIBBPF(bpf_object__close)(obj);
}
