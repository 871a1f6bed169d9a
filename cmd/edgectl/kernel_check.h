/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/kernel_check.h - finds what the running kernel lacks for edge. It needs no configuration, and changes nothing.
 *
 * It reads the kernel's options where the system publishes them. As root, it also loads small BPF programs.
 * A version number causes at most a warning, because distributions add features and fixes to old kernels.
 */
#ifndef CMD_EDGECTL_KERNEL_CHECK_H
#define CMD_EDGECTL_KERNEL_CHECK_H

#include <stdbool.h>

#define KERNEL_FINDING_MAX 200

struct kernel_finding {
	bool is_fatal; /* no node can run; otherwise some feature or assurance is missing */
	char text[KERNEL_FINDING_MAX];
	const char *advice;
};
typedef void (*kernel_finding_cb)(const struct kernel_finding *f, void *arg);

/* Reports each finding. Returns true if the BPF programs were tried and no finding is fatal. */
bool kernel_check(kernel_finding_cb cb, void *arg);

#endif
