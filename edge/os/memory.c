/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/memory.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "gossip/os/file.h"

/* memory.high is included, because the kernel throttles a cgroup above it and cannot reclaim a map. */
static const struct limit_file {
	const char *marker; /* precedes the cgroup's path in /proc/self/cgroup */
	const char *mount, *name;
} limit_files[] = {
	{"\n0::", "/sys/fs/cgroup", "memory.max"},
	{"\n0::", "/sys/fs/cgroup", "memory.high"},
	{":memory:", "/sys/fs/cgroup/memory", "memory.limit_in_bytes"},
};

/* Returns the number that follows `prefix` at the start of the file, or 0. */
static uint64_t read_number(const char *path, const char *prefix)
{
	size_t len = strlen(prefix);
	char text[64];

	if (file_read(path, 0, text, sizeof(text)) < 0 || strncmp(text, prefix, len) != 0)
		return 0;
	return strtoull(text + len, NULL, 10);
}

/* A container may see only its own cgroup, at the mount point, so missing folders are skipped. */
static uint64_t lowest_limit(const char *root, const struct limit_file *file, const char *cgroups)
{
	const char *group = strstr(cgroups, file->marker);
	uint64_t lowest = UINT64_MAX;
	char path[PATH_MAX];

	if (!group)
		return lowest;
	group += strlen(file->marker);
	for (int len = (int)strcspn(group, "\n"); len >= 0; len--) {
		if (group[len] && group[len] != '/' && group[len] != '\n')
			continue;
		snprintf(path, sizeof(path), "%s%s%.*s/%s", root, file->mount, len, group,
			 file->name);
		lowest = MIN(lowest, read_number(path, "") ?: UINT64_MAX);
	}
	return lowest;
}

uint64_t memory_usable_bytes(const char *root)
{
	char path[PATH_MAX], cgroups[8192] = "\n";
	uint64_t bytes;

	/* In a system container, /proc/meminfo shows the container's share and sysinfo() does not. */
	snprintf(path, sizeof(path), "%s/proc/meminfo", root);
	bytes = read_number(path, "MemTotal:") << 10 ?: 1u << 30;
	snprintf(path, sizeof(path), "%s/proc/self/cgroup", root);
	(void)file_read(path, 0, cgroups + 1, sizeof(cgroups) - 1); /* no file, no limit */
	for (size_t i = 0; i < sizeof(limit_files) / sizeof(*limit_files); i++) {
		uint64_t limit = lowest_limit(root, &limit_files[i], cgroups);

		bytes = MIN(bytes, limit);
	}
	return bytes;
}
