/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "tests/bench/bench_cpus.h"

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <bpf/bpf.h>

#include "tests/bench/world.h"

#define CPUS 2u
#define ROUNDS 7
#define BATCH 256u /* requests that precede their replies */
/* The CPUs share 65,536 client addresses, but no flow. A flow is replaced in the table long before its number returns. */
#define FLOWS_PER_CPU (1u << 21)

/* Elapsed time includes making the packets, which hides some contention. Time inside the programs excludes that work, but does
 * not show whether the threads ran at the same time. */
enum timing { INSIDE, ELAPSED, TIMINGS };

struct sender {
	const struct bench_flow *flow;
	uint32_t cpu, first_flow, batches;
	uint64_t sent, inside_ns;
	pthread_t thread;
};

static double now_s(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void send_batch(struct sender *s, const struct bench_packet *packet, int jobs_fd)
{
	LIBBPF_OPTS(bpf_test_run_opts, opts, .data_in = packet->frame,
		    .data_size_in = packet->bytes, .repeat = BATCH);
	struct bench_job job = packet->job;
	uint32_t key = BENCH_CPU_JOB(s->cpu);

	job.flow_mask = CPUS * FLOWS_PER_CPU - 1;
	job.at = s->first_flow + (uint32_t)(s->sent % FLOWS_PER_CPU);
	if (bpf_map_update_elem(jobs_fd, &key, &job, BPF_ANY) ||
	    bpf_prog_test_run_opts(s->flow->feed_fd, &opts) ||
	    bpf_map_lookup_elem(jobs_fd, &key, &job))
		bench_die("a batch of packets");
	s->inside_ns += job.ns;
}

static void *send_flows(void *sender)
{
	int jobs_fd = bench_map_fd("bench_job");
	struct sender *s = sender;
	cpu_set_t cpus;

	CPU_ZERO(&cpus);
	CPU_SET(s->cpu, &cpus);
	if (sched_setaffinity(0, sizeof(cpus), &cpus))
		bench_die("sched_setaffinity");
	s->inside_ns = 0;
	for (uint32_t i = 0; i < s->batches; i++) {
		send_batch(s, &s->flow->request, jobs_fd);
		send_batch(s, &s->flow->reply, jobs_fd);
		s->sent += BATCH;
	}
	return NULL;
}

static void run_senders(struct sender *senders, uint32_t count, double ret_per_s[TIMINGS])
{
	double flows = (double)senders->batches * BATCH, start_s = now_s();

	for (uint32_t i = 0; i < count; i++) {
		errno = pthread_create(&senders[i].thread, NULL, send_flows, &senders[i]);
		if (errno)
			bench_die("pthread_create");
	}
	ret_per_s[INSIDE] = 0;
	for (uint32_t i = 0; i < count; i++) {
		pthread_join(senders[i].thread, NULL);
		ret_per_s[INSIDE] += flows * 1e9 / (double)senders[i].inside_ns;
	}
	ret_per_s[ELAPSED] = flows * count / (now_s() - start_s);
}

/* Takes the first CPUs that this process may use, so `taskset` can choose them. */
static bool choose_cpus(struct sender senders[CPUS])
{
	uint32_t found = 0;
	cpu_set_t allowed;

	if (sched_getaffinity(0, sizeof(allowed), &allowed))
		bench_die("sched_getaffinity");
	for (uint32_t cpu = 0; cpu < BENCH_CPUS_MAX && found < CPUS; cpu++)
		if (CPU_ISSET(cpu, &allowed))
			senders[found++].cpu = cpu;
	return found == CPUS;
}

static void print_row(const char *name, enum timing timing, double per_s[ROUNDS][CPUS][TIMINGS])
{
	double one[ROUNDS], two[ROUNDS], ratio[ROUNDS];

	for (int i = 0; i < ROUNDS; i++) {
		one[i] = per_s[i][0][timing];
		two[i] = per_s[i][1][timing];
		ratio[i] = two[i] / one[i];
	}
	bench_sort(one, ROUNDS);
	bench_sort(two, ROUNDS);
	bench_sort(ratio, ROUNDS);
	printf("| %s | %.0f | %.0f | %.2f (%.2f to %.2f) |\n", name, one[ROUNDS / 2],
	       two[ROUNDS / 2], ratio[ROUNDS / 2], ratio[0], ratio[ROUNDS - 1]);
}

uint64_t bench_cpus(const struct bench_flow *flow, uint32_t flows)
{
	double per_s[ROUNDS][CPUS][TIMINGS];
	struct sender senders[CPUS];

	for (uint32_t i = 0; i < CPUS; i++)
		senders[i] = (struct sender){
			.flow = flow, .first_flow = i * FLOWS_PER_CPU, .batches = flows / BATCH};
	if (!choose_cpus(senders)) {
		puts("Skipped: this process may use only one CPU.");
		return 0;
	}
	run_senders(senders, CPUS, per_s[0][0]); /* fills the tables */
	for (uint32_t i = 0; i < ROUNDS; i++) {
		run_senders(&senders[i % CPUS], 1, per_s[i][0]);
		run_senders(senders, CPUS, per_s[i][1]);
	}
	printf("| new flows per second | one CPU | CPUs %u and %u | ratio (lowest to highest) "
	       "|\n|---|---|---|---|\n",
	       senders[0].cpu, senders[1].cpu);
	print_row("by the time inside the programs", INSIDE, per_s);
	print_row("by elapsed time", ELAPSED, per_s);
	return senders[0].sent + senders[1].sent;
}
