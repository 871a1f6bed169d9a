/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/cpu_pulses.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>

int cpu_pulses_open(int fd, struct cpu_pulses *ret_pulses)
{
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info);
	const struct dp_cpu_pulse *entry;

	if (bpf_obj_get_info_by_fd(fd, &info, &len))
		return -errno;
	entry = mmap(NULL, info.max_entries * sizeof(*entry), PROT_READ, MAP_SHARED, fd, 0);
	if (entry == MAP_FAILED)
		return -errno;
	struct cpu_pulses p = {entry, info.max_entries, calloc(info.max_entries, sizeof(*entry)),
			       calloc(DP_LOCAL_MAX, sizeof(struct dp_pulse *))};

	if (!p.seen || !p.former) {
		cpu_pulses_close(&p);
		return -ENOMEM;
	}
	*ret_pulses = p;
	return 0;
}

/* Each sum wraps like its counter. */
static void add(struct dp_pulse *restrict sum, const struct dp_pulse *restrict share)
{
	sum->outcomes.flows += share->outcomes.flows;
	sum->outcomes.answered += share->outcomes.answered;
	sum->outcomes.confirmed += share->outcomes.confirmed;
	sum->requests.taken += share->requests.taken;
	sum->requests.abroad += share->requests.abroad;
	sum->requests.served += share->requests.served;
	for (uint32_t range = 0; range < DP_RANGES_MAX; range++) {
		for (uint32_t i = 0; i < DP_SIGNS; i++)
			sum->signs[range][i] += share->signs[range][i];
		for (uint32_t i = 0; i < DP_TALLIES; i++)
			sum->tallies[range].count[i] += share->tallies[range].count[i];
	}
}

/* Updates seen[at] if the slot has that entry. */
static void read_entry(struct cpu_pulses *p, uint32_t at, uint32_t slot)
{
	struct dp_cpu_pulse now, *seen = &p->seen[at];
	struct dp_pulse **former = &p->former[seen->slot % DP_LOCAL_MAX];

	if (__atomic_load_n(&p->entry[at].slot, __ATOMIC_ACQUIRE) != slot)
		return;
	now = p->entry[at];
	__sync_synchronize();
	if (p->entry[at].slot != slot)
		return;
	if (seen->slot && seen->clearings != now.clearings) {
		if (!*former && !(*former = calloc(1, sizeof(**former))))
			return; /* the next reading tries again */
		add(*former, &seen->counts);
	}
	*seen = now;
}

void cpu_pulses_add(struct cpu_pulses *p, uint32_t slot, struct dp_pulse *sum)
{
	for (uint32_t cpu = 0; cpu < p->count / DP_CPU_PULSES; cpu++) {
		uint32_t at = DP_CPU_PULSE_AT(cpu, slot);

		if (!(sum->cpus & DP_CPU_BIT(cpu)))
			continue;
		read_entry(p, at, slot);
		if (p->seen[at].slot == slot)
			add(sum, &p->seen[at].counts);
	}
	if (p->former[slot % DP_LOCAL_MAX])
		add(sum, p->former[slot % DP_LOCAL_MAX]);
}

void cpu_pulses_close(const struct cpu_pulses *p)
{
	for (uint32_t slot = 0; p->former && slot < DP_LOCAL_MAX; slot++)
		free(p->former[slot]);
	free(p->former);
	free(p->seen);
	if (p->entry)
		munmap((void *)p->entry, p->count * sizeof(*p->entry));
}
