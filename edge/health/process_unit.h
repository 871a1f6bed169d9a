/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/process_unit.h - which control group is a systemd unit's?
 *
 * A unit's group stands in its slice: system.slice for most, system-foo.slice below it for foo@bar, wherever Slice= says for
 * others; slices stand in each other. So slices are looked through, and nothing else: what users and containers make below
 * units of their own is not looked at, whatever it is called.
 * Needs     no privilege and no bus; a folder that looks like the unified hierarchy
 * Limits    UNIT_SLICES_MAX slices, UNIT_DEPTH_MAX of them in each other; what stands beyond is not found
 * Threads   re-entrant
 * Source    systemd.slice(5), systemd.unit(5); cg_escape() of systemd for names that the kernel has taken
 */
#ifndef EDGE_HEALTH_PROCESS_UNIT_H
#define EDGE_HEALTH_PROCESS_UNIT_H

#include <stdbool.h>
#include <stddef.h>

#define CGROUP_ROOT "/sys/fs/cgroup"
#define UNIT_DIR_MAX 1024
#define UNIT_SLICES_MAX 4096
#define UNIT_DEPTH_MAX 16

/* `unit` is what systemctl takes: without a suffix it is a service. ret_dir: the group's folder. false: there is none now. */
bool watch_unit_find(const char *root, const char *unit, char ret_dir[UNIT_DIR_MAX]);
/* For a watch of a unit or a cgroup: the unit's full name or the cgroup's path, and its folder if that is known. False for other watches. */
bool watch_group_find(const char *spec, char *ret_name, size_t room, char ret_dir[UNIT_DIR_MAX]);

#endif
