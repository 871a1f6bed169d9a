/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/base/sweep.h - slots, which are shared records that need no tombstones, and the sweeps that delete them. Pure.
 *
 * Slot      a numbered record of one node. Other nodes may overwrite it, but lose against a concurrent write of that node.
 * Sweep     one record for each node, which lists the numbers of its slots that are void forever. Every node discards those
 *           slots and refuses them, so a returning node cannot revive one.
 * Layout    docs/design/wire-format.md
 */
#ifndef GOSSIP_BASE_SWEEP_H
#define GOSSIP_BASE_SWEEP_H

#include "gossip/base/record.h"

#define SWEEP_RANGES_MAX 36 /* so many fit into a record */
#define SWEEP_KEY_LEN (2 * NODE_ID_BYTES)
#define SWEEP_SLOT_KEY_LEN (SWEEP_KEY_LEN + 17)

struct sweep {
	struct node_id node;
	struct sweep_range {
		uint64_t first, last;
	} range[SWEEP_RANGES_MAX]; /* ascending and disjoint */
	size_t count;
	bool is_paused; /* the void slots are kept, because some node cannot discard them */
};

const char *sweep_key(const struct node_id *node, char buf[SWEEP_KEY_LEN + 1]);
/* A slot's key begins with the key of its node's sweep. */
const char *sweep_slot_key(const struct node_id *node, uint64_t slot,
			   char buf[SWEEP_SLOT_KEY_LEN + 1]);
/* False: the record is no slot. */
bool sweep_slot_of(const struct record *r, uint64_t *ret_slot);

/* Returns the length, or -EMSGSIZE. */
int sweep_encode(const struct sweep *s, uint8_t *buf, size_t cap);
/* 0 | -EBADMSG */
int sweep_decode(const uint8_t *buf, size_t len, struct sweep *ret_sweep);
/* Is any slot from `first` to `last` void? */
bool sweep_overlaps(const struct sweep *s, uint64_t first, uint64_t last);

#endif
