/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/memory.h - how much memory this process may use. */
#ifndef EDGE_OS_MEMORY_H
#define EDGE_OS_MEMORY_H

#include <stdint.h>

/* The machine's memory, or the lowest limit of the process's cgroup and its ancestors. BPF maps count against that limit.
 * The files under /proc and /sys are looked for below `root`, which is "" outside tests. An unreadable /proc/meminfo means 1 GiB. */
uint64_t memory_usable_bytes(const char *root);

#endif
