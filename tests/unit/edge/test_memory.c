/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The memory that a process may use, from copies of the kernel's files. */
#include <ftw.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "edge/os/memory.h"

#define UNIT "/system.slice/edgefwd.service"
#define V2 "/sys/fs/cgroup"
#define V1 "/sys/fs/cgroup/memory"
#define MIB_300 "314572800\n"

static void put(const char *root, const char *name, const char *text)
{
	char path[PATH_MAX];
	FILE *f;

	snprintf(path, sizeof(path), "%s%s", root, name);
	for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = 0;
		(void)mkdir(path, 0700); /* it may exist */
	}
	f = fopen(path, "w");
	assert_non_null(f);
	assert_true(fputs(text, f) >= 0 && !fclose(f));
}

static int remove_cb(const char *path, const struct stat *st, int kind, struct FTW *at)
{
	(void)st, (void)kind, (void)at;
	return remove(path);
}

static void test_the_lowest_limit_above_the_process_counts(void **state)
{
	static const struct {
		const char *name, *cgroups, *file, *text;
		uint64_t mib;
	} rows[] = {
		{"no limit", "0::" UNIT "\n", V2 UNIT "/memory.max", "max\n", 4096},
		{"MemoryMax", "0::" UNIT "\n", V2 UNIT "/memory.max", MIB_300, 300},
		{"MemoryHigh", "0::" UNIT "\n", V2 UNIT "/memory.high", MIB_300, 300},
		{"the slice", "0::" UNIT "\n", V2 "/system.slice/memory.max", MIB_300, 300},
		{"another slice", "0::" UNIT "\n", V2 "/system/memory.max", MIB_300, 4096},
		{"above the machine", "0::" UNIT "\n", V2 UNIT "/memory.max", "9999999999\n", 4096},
		{"a cgroup namespace", "0::/\n", V2 "/memory.max", MIB_300, 300},
		{"version 1", "4:memory:" UNIT "\n0::/\n", V1 UNIT "/memory.limit_in_bytes",
		 MIB_300, 300},
		{"a container with version 1", "4:memory:/docker/0a\n1:cpu:/\n",
		 V1 "/memory.limit_in_bytes", MIB_300, 300},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		char root[] = "/tmp/edge-memory-XXXXXX";
		uint64_t mib;

		assert_non_null(mkdtemp(root));
		put(root, "/proc/meminfo", "MemTotal:        4194304 kB\nMemFree: 1 kB\n");
		put(root, "/proc/self/cgroup", rows[i].cgroups);
		put(root, rows[i].file, rows[i].text);
		mib = memory_usable_bytes(root) >> 20;
		assert_int_equal(nftw(root, remove_cb, 8, FTW_DEPTH | FTW_PHYS), 0);
		if (mib != rows[i].mib)
			fail_msg("%s: %lu MiB, want %lu", rows[i].name, mib, rows[i].mib);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_lowest_limit_above_the_process_counts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
