/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/process_unit.h"

#include <dirent.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "edge/os/cgroup.h"

#define NAME_ROOM 260

struct search {
	char group[2][NAME_ROOM]; /* what its folder may be called, "" = not so */
	char dir[UNIT_DIR_MAX];
	unsigned slices;
};

static bool ends_with(const char *name, const char *suffix)
{
	size_t len = strlen(name), end = strlen(suffix);

	return len > end && !strcmp(name + len - end, suffix);
}

/* Of the kinds that have processes. */
static bool has_suffix(const char *unit)
{
	static const char *const suffix[] = {".service", ".scope", ".slice",
					     ".socket",	 ".mount", ".swap"};

	for (size_t i = 0; i < sizeof(suffix) / sizeof(suffix[0]); i++)
		if (ends_with(unit, suffix[i]))
			return true;
	return false;
}

/* Adds a name to s->dir. false: no room. */
static bool enter(struct search *s, size_t len, const char *name)
{
	int n = snprintf(s->dir + len, sizeof(s->dir) - len, "/%s", name);

	return n > 0 && (size_t)n < sizeof(s->dir) - len;
}

/* Is it in the slice s->dir, or in one below? s->dir is the unit's then. */
static bool look(struct search *s, unsigned depth)
{
	size_t len = strlen(s->dir);
	struct dirent *d;
	bool is_found = false;
	DIR *dir;

	for (size_t i = 0; i < 2; i++)
		if (s->group[i][0] && enter(s, len, s->group[i]) && !access(s->dir, F_OK))
			return true;
	s->dir[len] = 0;
	if (depth == UNIT_DEPTH_MAX || s->slices++ == UNIT_SLICES_MAX)
		return false;
	dir = opendir(s->dir);
	if (!dir)
		return false;
	while (!is_found && (d = readdir(dir)))
		if (d->d_type == DT_DIR && ends_with(d->d_name, ".slice"))
			is_found = enter(s, len, d->d_name) && look(s, depth + 1);
	closedir(dir);
	if (!is_found)
		s->dir[len] = 0;
	return is_found;
}

bool watch_unit_find(const char *root, const char *unit, char ret_dir[UNIT_DIR_MAX])
{
	const char *suffix = has_suffix(unit) ? "" : ".service";
	struct search s = {0};

	/* memory.service would be a file of the kernel's: it is _memory.service, and _a.service is __a.service. */
	snprintf(s.group[0], NAME_ROOM, "_%s%s", unit, suffix);
	if (unit[0] != '_')
		snprintf(s.group[1], NAME_ROOM, "%s%s", unit, suffix);
	snprintf(s.dir, sizeof(s.dir), "%s", root);
	if (!look(&s, 0))
		return false;
	memcpy(ret_dir, s.dir, sizeof(s.dir));
	return true;
}

/* The part of the path below a mount of cgroup v2, or the whole path. */
static const char *below_mount(const char *path)
{
	char dir[UNIT_DIR_MAX];
	struct statfs fs;

	for (const char *at = path; (at = strchr(at + 1, '/'));) {
		snprintf(dir, sizeof(dir), "%.*s", (int)(at - path), path);
		if (!statfs(dir, &fs) && fs.f_type == CGROUP2_SUPER_MAGIC)
			return at;
	}
	return path;
}

bool watch_group_find(const char *spec, char *ret_name, size_t room, char ret_dir[UNIT_DIR_MAX])
{
	const char *root = cgroup_root();
	const char *arg = spec + strcspn(spec, ":") + 1, *path;

	if (!strncmp(spec, "unit:", 5)) {
		snprintf(ret_name, room, "%s%s", arg, has_suffix(arg) ? "" : ".service");
		if (!watch_unit_find(cgroup_of_node(), arg, ret_dir) && getenv("EDGE_CGROUP"))
			(void)watch_unit_find(root, arg, ret_dir); /* the unit may be stopped */
		return true;
	}
	if (strncmp(spec, "cgroup:/", 8) != 0)
		return false;
	path = below_mount(arg);
	snprintf(ret_name, room, "%.*s", (int)strlen(path) - ends_with(path, "/"), path);
	snprintf(ret_dir, UNIT_DIR_MAX, "%s%s", path == arg ? root : "", arg);
	return true;
}
