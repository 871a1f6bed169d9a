/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/lib/bpf_keep.h - loaded programs that outlive a test program, for the next one. On an emulated machine loading them
 * takes longer than most tests.
 *
 * BF_KEEP=DIR, a directory on a bpffs that its maker removes: each set of programs and maps has a directory of its own there, and
 * one user at a time. Without it every test program loads its own.
 */
#ifndef BPF_KEEP_H
#define BPF_KEEP_H

#include <bpf/libbpf.h>
#include <stdbool.h>

#define BF_KEEP_DIR_MAX 512
#define BF_KEEP_DONE "done" /* a directory that says that all pins beside it are there */

struct bf_keep {
	char dir[BF_KEEP_DIR_MAX]; /* "": nothing is kept */
	int lock_fd;
	bool is_adopted; /* the object has the maps, empty as new ones, and its programs are not to be loaded */
};

/* kind: what an object of the same kind has in common. Before the object is loaded. */
void bf_keep_begin(struct bf_keep *k, struct bpf_object *obj, const char *kind);
/* Instead of bf_keep_begin(), for a caller that has chosen the complete set in k->dir. */
void bf_keep_adopt(struct bf_keep *k, struct bpf_object *obj);
/* After that: what is new stays for the next one. */
void bf_keep_put(const struct bf_keep *k, struct bpf_object *obj);
int bf_keep_fd(const struct bf_keep *k, const struct bpf_program *prog);
void bf_keep_end(struct bf_keep *k);

#endif
