/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/kernel_version.h - whether a kernel may have the fault CVE-2023-53338, which no probe can find safely.
 * A distribution may have corrected an older kernel, so the answer justifies only a warning. */
#ifndef EDGE_OS_KERNEL_VERSION_H
#define EDGE_OS_KERNEL_VERSION_H

#include <stdbool.h>
#include <string.h>
#include <sys/utsname.h>

#define KERNEL_OLDEST "6.1.53"

static inline bool kernel_is_too_old(const struct utsname *u)
{
	/* Debian 12 calls all of its kernels 6.1.0, and names the real version elsewhere. */
	const char *real = strncmp(u->release, "6.1.0-", 6) ? NULL : strstr(u->version, "6.1.");

	return strverscmp(real ? real : u->release, KERNEL_OLDEST) < 0;
}

#endif
