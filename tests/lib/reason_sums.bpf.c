/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Sums the reason counters of all CPUs for bf_reasons(). Tests read them after each packet, and a batch lookup would take
 * much longer than the packet. */
#include <linux/bpf.h>

#include <bpf/bpf_helpers.h>

#include "bpf/abi/dp_reasons.h"

/* The fixture replaces this map with dp_reason. */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, DP_REASON_SLOTS);
	__type(key, __u32);
	__type(value, __u64);
} counters SEC(".maps");

__u32 cpu_count;
__u64 sums[DP_REASON_SLOTS];

static long add_cpu(__u32 cpu, void *unused)
{
	for (__u32 reason = 0; reason < DP_REASON_SLOTS; reason++) {
		__u32 key = reason;
		const __u64 *count = bpf_map_lookup_percpu_elem(&counters, &key, cpu);

		if (!count)
			return 1;
		sums[reason] += *count;
	}
	return 0;
}

/* Adds the counters to `sums`, and returns the number of CPUs that it has visited. */
SEC("syscall")
int add_all(void *ctx)
{
	return (int)bpf_loop(cpu_count, add_cpu, NULL, 0);
}

char LICENSE[] SEC("license") = "Dual BSD/GPL";
