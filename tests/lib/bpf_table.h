/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/lib/bpf_table.h - all entries of a hash table or a trie of the programs, of whatever size. */
#ifndef BPF_TABLE_H
#define BPF_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BF_TABLE_BYTES 256 /* the most that a key or a value may have */

size_t bf_table_count(int fd);
/* Returns 0, or a negative number with errno set. */
int bf_table_put_many(int fd, const uint32_t *keys, const void *values, uint32_t count);
void bf_table_clear(int fd);
void bf_array_clear(int fd, uint32_t entries, size_t value_bytes);
/* Calls cb with each entry; what it has changed is written back if it returns true. */
void bf_table_each(int fd, bool (*cb)(void *arg, const void *key, void *value), void *arg);

#endif
