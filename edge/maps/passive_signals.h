/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/passive_signals.h - what the worker's packets tell of its backends: the ring of refusals, and the pulse of each slot.
 *
 * Reads the maps dp_signal and dp_pulse (bpf/abi/dp_outcome_abi.h).
 * Refusals  signal_cb is called for each from the loop, SIGNAL_BATCH_MAX at a turn; what an earlier process left in the
 *           ring is dropped at the start
 * Threads   the loop's thread. Close is asynchronous
 */
#ifndef EDGE_MAPS_PASSIVE_SIGNALS_H
#define EDGE_MAPS_PASSIVE_SIGNALS_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "edge/ipc/map_fds.h"
#include "gossip/base/err.h"

#define SIGNAL_BATCH_MAX 256
#define SIGNAL_TICK_MS 50

typedef void (*signal_cb)(const struct dp_signal *s, void *arg);
struct signals;
int signals_open(uv_loop_t *uv, const struct dp_fds *fds, signal_cb cb, void *arg,
		 struct signals **ret_signals, struct err *e);
uint32_t signals_slot_count(const struct signals *s); /* the size of dp_pulse, which grows */
/* Valid until the next call, and the programs may keep writing to it. A slot beyond the map has no traffic. */
const struct dp_pulse *signals_pulse(struct signals *s, uint32_t slot);
void signals_close(struct signals *s, void (*cb)(void *arg), void *arg);

#endif
