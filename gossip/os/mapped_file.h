/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/os/mapped_file.h - memory whose content outlives the process in a file, and that stays usable when the disk fails.
 *
 * A store into a shared mapping raises SIGBUS if the file system has failed, if it copies on write and is full, or if the file was
 * truncated. A signal handler then puts anonymous memory in the mapping's place, with all that can still be read from the file.
 *
 * Errors    negative errno
 * Memory    `at` never changes. The struct must not move while it is open.
 * Threads   one for all mapped files of the process; blocks
 */
#ifndef GOSSIP_OS_MAPPED_FILE_H
#define GOSSIP_OS_MAPPED_FILE_H

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>

struct mapped_file {
	void *at;
	size_t bytes;
	volatile sig_atomic_t fd; /* -1: the memory is anonymous */
	LIST_ENTRY(mapped_file) link;
};

/* Maps the file, which is created with mode 0600 or resized. If it cannot be written, the error is returned, and `at` is anonymous
 * memory with the file's content. With a NULL path, the memory is anonymous from the start. `at` is NULL only if memory ran out. */
int mapped_file_open(struct mapped_file *m, const char *path, size_t bytes);
bool mapped_file_is_saved(const struct mapped_file *m);
/* If the memory is anonymous, writes it to the file and maps that. It leaves as much of the disk free as it takes. */
int mapped_file_save(struct mapped_file *m, const char *path);
void mapped_file_close(struct mapped_file *m);

/* For another handler of SIGBUS. True: the fault was in a mapped file and is repaired, so the handler must return. */
bool mapped_file_take_fault(const siginfo_t *info);

#endif
