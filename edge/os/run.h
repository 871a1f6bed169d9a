/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/run.h - another program, from start to end: no shell, standard error is ours.
 *
 * Errors    -EIO it failed: its exit code is in e | -ETIMEDOUT it was killed after 5 s | -E2BIG it said more than fits | what
 *           starting it gave
 * Threads   any; blocks
 */
#ifndef EDGE_IPC_RUN_H
#define EDGE_IPC_RUN_H

#include <sys/types.h>

#include "gossip/base/err.h"

#define RUN_S_MAX 5 /* wg and ip talk to the kernel: over this they hang */

/* argv ends with NULL. input: what it reads, at most 4,096 bytes, NULL = nothing. out: what it says, with a NUL; NULL: ours too. */
int run_program(const char *const *argv, const char *input, char *out, size_t cap, struct err *e);
/* The same with another time limit. */
int run_program_within(int limit_s, const char *const *argv, const char *input, char *out,
		       size_t cap, struct err *e);
/* For a program that may well fail. Its standard error is discarded. */
int run_quietly(int limit_s, const char *const *argv, char *out, size_t cap);
#define RUN(e, ...) run_program((const char *const[]){__VA_ARGS__, NULL}, NULL, NULL, 0, e)

/* Starts a program and does not wait: its pid, or a negative errno. fd: its standard input, output and error, -1 = /dev/null.
 * With env, the program has that environment, its own process group and no other descriptor. */
pid_t run_start(const char *path, const char *const *argv, char *const *env, const int fd[3]);

/* The path of another of edge's programs: beside this one, or in the neighbouring bin or sbin. If it is in none of these, the bare
 * name, for a search in PATH. Returns `path`. */
const char *run_find_own(const char *name, char *path, size_t cap);

#endif
