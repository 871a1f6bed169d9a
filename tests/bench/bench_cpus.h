/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/bench/bench_cpus.h - new flows per second in the worker's programs, on two CPUs against one. */
#ifndef BENCH_CPUS_H
#define BENCH_CPUS_H

#include <stdint.h>

#include "tests/bench/bench.h"

struct bench_packet {
	struct bench_job job;
	uint8_t frame[256];
	uint32_t bytes;
};

struct bench_flow {
	int feed_fd; /* the program bench_feed */
	struct bench_packet request, reply;
};

/* Prints a table, and returns the number of flows that it sent. Each CPU sends about `flows` in a round.
 * bench_obj must be loaded with bench_has_cpu_jobs, and the worker's programs must be attached. Errors end the process. */
uint64_t bench_cpus(const struct bench_flow *flow, uint32_t flows);

#endif
