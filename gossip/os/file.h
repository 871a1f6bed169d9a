/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/os/file.h - creates a file safely: the file appears complete or not at all, and is never written through a link.
 *
 * Errors    negative errno; -EEXIST: the file exists and FILE_REPLACE is not set
 * Threads   any; blocks
 */
#ifndef GOSSIP_OS_FILE_H
#define GOSSIP_OS_FILE_H

#include <sys/types.h>

enum file_flags {
	FILE_REPLACE = 1, /* only one process at a time may replace a file */
	FILE_CACHE = 2,	  /* do not wait for the disk */
};

struct file_options {
	unsigned int flags;
	mode_t mode; /* 0 = 0600 */
	uid_t owner; /* 0 = the caller */
};

int file_create(const char *path, const void *data, size_t len, struct file_options how);

#endif
