/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/sysctl.h - writes the kernel's network settings.
 *
 * Container engines make /proc/sys read-only, and refuse mounts on it. EDGE_SYSCTL_NET names a writable mount of /proc/sys/net.
 */
#ifndef EDGE_OS_SYSCTL_H
#define EDGE_OS_SYSCTL_H

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gossip/os/file.h"

static inline const char *sysctl_net_dir(void)
{
	return getenv("EDGE_SYSCTL_NET") ?: "/proc/sys/net";
}

/* `name` is a path such as "ipv4/conf/lo/forwarding". Returns 0 or a negative errno. */
static inline int sysctl_net_set(const char *name, const char *text)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", sysctl_net_dir(), name);
	return file_set(path, text, strlen(text));
}

#endif
