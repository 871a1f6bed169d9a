/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/os/file.h - reads and writes small files.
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

/* The file appears complete or not at all, and is never written through a link. */
int file_create(const char *path, const void *data, size_t len, struct file_options how);
/* Reads up to cap - 1 bytes with one read(2), which never waits for a pipe, and returns their number. The text always ends with a
 * NUL, and is empty after an error. open_flags: 0 or O_NOFOLLOW. */
ssize_t file_read(const char *path, int open_flags, char *text, size_t cap);
/* Writes to a file that exists, such as a setting under /proc. */
int file_set(const char *path, const char *text, size_t len);
int file_write_all(int fd, const void *bytes, size_t len); /* also leaves the error in errno */

#endif
