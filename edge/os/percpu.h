/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/percpu.h - entries of per-CPU BPF arrays whose value is `count` 64-bit counters. Errors are negative errno values. */
#ifndef EDGE_OS_PERCPU_H
#define EDGE_OS_PERCPU_H

#include <errno.h>
#include <stdlib.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#define PERCPU_CPUS_MAX 8192 /* the most that the kernel can be built for */

/* Allocates a zeroed value for each CPU, and returns the number of CPUs. */
static inline int percpu_new(size_t count, uint64_t **ret_value)
{
	int cpus = libbpf_num_possible_cpus();

	if (cpus <= 0 || cpus > PERCPU_CPUS_MAX)
		return cpus < 0 ? cpus : -E2BIG;
	*ret_value = calloc((size_t)cpus * count, sizeof(**ret_value));
	return *ret_value ? cpus : -ENOMEM;
}

/* Sums each counter over all CPUs. Writes nothing after an error. */
static inline int percpu_sum(int fd, uint32_t idx, size_t count, uint64_t *ret_sum)
{
	uint64_t *value = NULL;
	int cpus = percpu_new(count, &value);
	int rc = cpus < 0 ? cpus : bpf_map_lookup_elem(fd, &idx, value);

	for (size_t i = 0; !rc && i < count; i++) {
		ret_sum[i] = 0;
		for (size_t cpu = 0; cpu < (size_t)cpus; cpu++)
			ret_sum[i] += value[cpu * count + i];
	}
	free(value);
	return rc;
}

static inline int percpu_clear(int fd, uint32_t idx, size_t count)
{
	uint64_t *zero = NULL;
	int cpus = percpu_new(count, &zero);
	int rc = cpus < 0 ? cpus : bpf_map_update_elem(fd, &idx, zero, BPF_EXIST);

	free(zero);
	return rc;
}

#endif
