/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/senders.h - writes the maps of bpf/abi/dp_outbound_abi.h. */
#ifndef EDGE_MAPS_SENDERS_H
#define EDGE_MAPS_SENDERS_H

#include <stdbool.h>
#include <stdint.h>

#include "bpf/abi/dp_outbound_abi.h"
#include "edge/ipc/map_fds.h"

#define SENDER_DIR_MAX 1024

struct sender {
	struct dp_sender_key key;
	struct dp_sender value;
	char cgroup_dir[SENDER_DIR_MAX]; /* "" = none */
	bool was_exhausted;		 /* since the previous write */
};

/* Writes this machine's subnets, to which senders keep their ordinary path. Reading them waits for the kernel's lock on all
 * network configuration. Returns 0 or a negative errno. */
int senders_write_lans(const struct dp_fds *fds);
/* Makes the maps hold these senders, and sets their was_exhausted. Returns the number of entries, or a negative errno. */
int senders_write(const struct dp_fds *fds, struct sender *want, size_t count);
/* Is the guard of outbound.slice attached to the cgroup in this folder, or above it? ret_since_ms: see struct dp_guard. */
bool senders_find_guard(const struct dp_fds *fds, const char *dir, uint64_t *ret_since_ms);

#endif
