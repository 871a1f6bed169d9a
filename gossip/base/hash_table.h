/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/base/hash_table.h - an addition to uthash. */
#ifndef GOSSIP_BASE_HASH_TABLE_H
#define GOSSIP_BASE_HASH_TABLE_H

#include <uthash.h>

/* Empties a table whose handle is called hh, and passes each entry to free_entry(). */
#define HASH_FREE_ALL(head, free_entry)                                                            \
	do {                                                                                       \
		__typeof__(head) entry_ = (head);                                                  \
		HASH_CLEAR(hh, head);                                                              \
		for (void *next_; entry_; entry_ = next_) {                                        \
			next_ = entry_->hh.next;                                                   \
			(free_entry)(entry_);                                                      \
		}                                                                                  \
	} while (0)

#endif
