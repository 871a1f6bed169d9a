/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/prober/path_mtu.h - finds the largest tunnel packet that reaches a peer and returns. Pure.
 *
 * A check is one ping of the known size, and one of the next size. An unexpected result starts a search. Each round of a search is a
 * trial and then a smaller control. Only a control that returns counts against the trial, so an outage proves nothing.
 * Times are monotonic milliseconds. A zeroed struct has not been measured.
 */
#ifndef EDGE_PROBER_PATH_MTU_H
#define EDGE_PROBER_PATH_MTU_H

#include <stdbool.h>
#include <stdint.h>

struct path_mtu_ping {
	uint16_t bytes, is_control;
};

struct path_mtu {
	uint32_t bytes; /* the result, 0 = none */
	uint32_t device_bytes;
	uint64_t sent_ms; /* 0 = a check is due */
	bool is_checking;
	/* During a search, `low` passes and `goal` is the largest size to try. Otherwise `goal` is 0. */
	uint32_t low, goal, step;
	uint32_t controls;   /* that have returned since a trial did */
	uint32_t unanswered; /* rounds since any ping returned */
};

struct path_mtu_facts {
	uint32_t device_bytes; /* the mesh device's MTU */
	uint32_t interval_ms;  /* between checks */
	uint32_t timeout_ms;
};

/* One tick. Returns the number of pings to send, in this order. */
unsigned int path_mtu_step(struct path_mtu *m, const struct path_mtu_facts *facts, uint64_t now_ms,
			   struct path_mtu_ping ret_ping[2]);
void path_mtu_answer(struct path_mtu *m, struct path_mtu_ping ping);

#endif
