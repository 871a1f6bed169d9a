/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/cgroup.h - where the hierarchy of cgroup v2 is mounted. */
#ifndef EDGE_OS_CGROUP_H
#define EDGE_OS_CGROUP_H

#include <stdlib.h>
#include <unistd.h>

static inline const char *cgroup_root(void)
{
	return access("/sys/fs/cgroup/unified", F_OK) ? "/sys/fs/cgroup" : "/sys/fs/cgroup/unified";
}

/* The cgroup to which edgefwd attaches its programs. */
static inline const char *cgroup_of_node(void)
{
	return getenv("EDGE_CGROUP") ?: cgroup_root();
}

#endif
