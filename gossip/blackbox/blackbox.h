/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/blackbox/blackbox.h - the last minutes of what a core was told, in a file of fixed size.
 *
 * The file has two halves, which are used in turn. They hold every input of the core in order, a hash of each packet that it
 * sent, and its digest from time to time. The file is mapped, so its content survives kill -9. tests/sim/replay.c prints a file,
 * and replays it if it still holds the start of the core.
 *
 * Secrets   none of this node's: no keys, what is signed is public. Records stand there as they do in the store. Mode 0600
 * Before    the box of the process before this one is kept as PATH.old
 * Format    structs are stored as they lie in memory (format.h)
 * Threads   the core's
 */
#ifndef GOSSIP_BLACKBOX_BLACKBOX_H
#define GOSSIP_BLACKBOX_BLACKBOX_H

#include "gossip/gossip.h"

#define BLACKBOX_BYTES (8u << 20)
#define BLACKBOX_BYTES_MIN (1u << 20)

struct blackbox;
/* bytes: 0 = BLACKBOX_BYTES. If the file cannot be written, the error is returned with a box in memory; -ENOMEM: there is none. */
int blackbox_open(const char *path, size_t bytes, struct blackbox **ret_box, struct err *e);
/* Before gossip_core_new(): the core signs through the box, and tells it everything. The box outlives the core. */
void blackbox_attach(struct blackbox *b, struct gossip_config *cfg);
/* Moves a box that is in memory to its file. Returns 0 if it is there, or a negative errno. */
int blackbox_save(struct blackbox *b);
/* NULL-safe. The file stays. */
void blackbox_close(struct blackbox *b);

#endif
