/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/cpu_pulses.h - adds up the CPUs' counts of a backend (dp_cpu_pulse in bpf/abi/dp_outcome_abi.h). */
#ifndef EDGE_MAPS_CPU_PULSES_H
#define EDGE_MAPS_CPU_PULSES_H

#include <stdint.h>

#include "bpf/abi/dp_abi.h"

struct cpu_pulses {
	const struct dp_cpu_pulse *entry;
	uint32_t count;
	struct dp_cpu_pulse *seen; /* the last reading of each entry */
	struct dp_pulse **former;  /* by slot: its counts in entries that it has lost, or NULL */
};

/* Returns 0 or a negative errno. The caller keeps fd. */
int cpu_pulses_open(int fd, struct cpu_pulses *ret_pulses);
/* Completes *sum, which is a copy of the slot's entry in dp_pulse. A count that was read once stays in the sum. */
void cpu_pulses_add(struct cpu_pulses *p, uint32_t slot, struct dp_pulse *sum);
void cpu_pulses_close(const struct cpu_pulses *p);

#endif
