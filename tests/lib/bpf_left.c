/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "tests/lib/bpf_left.h"

#include <linux/bpf.h>
#include <linux/btf.h>
#include <stdlib.h>
#include <string.h>

#include <bpf/btf.h>

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#include "bpf/dp.skel.h"
#pragma GCC diagnostic pop

#define SVCS 64u /* bpf_fixture.c sizes the maps so */

struct choice { /* struct dp_choice of bpf/lib/dp_work.h */
	uint64_t backend_word;
	uint32_t row, svc_idx, backend_idx, prev_idx;
};

static uint64_t svc_packets(const struct bf *b)
{
	uint64_t one[SVCS], sum = 0;

	bf_sums(b, "dp_svc_stat", sizeof(struct dp_service_stat), SVCS, one);
	for (uint32_t i = 0; i < SVCS; i++)
		sum += one[i];
	return sum;
}

/* Where in struct dp_work the choice stands: only the programs are compiled with it. */
static size_t choice_offset(const struct bf *b)
{
	const struct btf *btf = bpf_object__btf(b->skel->obj);
	int id = btf__find_by_name_kind(btf, "dp_work", BTF_KIND_STRUCT);
	const struct btf_type *t = id > 0 ? btf__type_by_id(btf, (uint32_t)id) : NULL;

	for (uint16_t i = 0; t && i < btf_vlen(t); i++)
		if (!strcmp(btf__name_by_offset(btf, btf_members(t)[i].name_off), "choice"))
			return btf_members(t)[i].offset / 8;
	fail_msg("struct dp_work has no choice");
	return 0;
}

/* The per-CPU scratch of the programs: cleared before TC runs, so that the one that is set then is of this packet. */
static struct choice work_choice(const struct bf *b, bool is_clear)
{
	size_t bytes = (bpf_map__value_size(b->skel->maps.dp_work) + 7u) & ~7ul,
	       cpus = (size_t)libbpf_num_possible_cpus(), at = choice_offset(b);
	uint8_t *work = calloc(cpus, bytes);
	struct choice found = {};
	uint32_t zero = 0;

	assert_non_null(work);
	if (is_clear) {
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_work"), &zero, work, BPF_ANY),
				 0);
	} else {
		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_work"), &zero, work), 0);
		for (size_t i = 0; i < cpus && !found.svc_idx; i++)
			memcpy(&found, work + i * bytes + at, sizeof(found));
	}
	free(work);
	return found;
}

/* Counters are sums over CPUs, so any CPU's may be moved, below zero too. */
static void recount(struct bf *b, uint32_t reason, uint64_t by)
{
	uint64_t *n = calloc((size_t)libbpf_num_possible_cpus(), sizeof(*n));

	assert_non_null(n);
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_reason"), &reason, n), 0);
	n[0] += by;
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_reason"), &reason, n, BPF_ANY), 0);
	free(n);
}

void bf_left_begin(const struct bf *b, struct bf_left *ret_left)
{
	ret_left->svc_packets = svc_packets(b);
	bf_reasons(b, ret_left->reason);
}

static uint32_t tc_reason(const struct bf *b, const struct bf_left *before)
{
	uint64_t now[DP_REASON_SLOTS];

	bf_reasons(b, now);
	for (uint32_t i = 0; i < DP_REASON_COUNT; i++)
		if (now[i] != before->reason[i])
			return i;
	fail_msg("TC counted nothing");
	return 0;
}

void bf_left_end(struct bf *b, enum bf_prog xdp, const struct bf_in *in,
		 const struct bf_left *before, struct bf_out *out)
{
	struct dp_verdict v = {.magic = DP_VERDICT_MAGIC, .version = DP_VERDICT_VERSION};
	uint64_t counted;
	struct choice c;
	struct bf_out tc;
	uint32_t reason;

	if (bf_reason(b, DP_R_LEFT_TO_TC) == before->reason[DP_R_LEFT_TO_TC])
		return;
	assert_int_equal(out->retval, XDP_PASS);
	assert_int_equal(out->meta_len, 0);
	recount(b, DP_R_LEFT_TO_TC, (uint64_t)-1);
	(void)work_choice(b, true);
	bf_run(b, xdp == BF_XDP_ONE ? BF_ONE_IN : BF_PUB_IN, in, &tc);
	reason = tc_reason(b, before);
	counted = svc_packets(b) - before->svc_packets;
	if (!counted) {
		out->retval = XDP_DROP;
		return;
	}
	/* Chosen: what TC then made of it is not for XDP to say. */
	assert_int_equal(counted, 1);
	recount(b, reason, (uint64_t)-1);
	recount(b, reason == DP_R_FRAG_FOLLOWED ? reason : DP_R_FORWARD_CHOSEN, 1);
	c = work_choice(b, false);
	v.verdict = c.row ? DP_VERDICT_FORWARD : DP_VERDICT_BACKEND;
	v.row = c.row ? c.row : c.backend_idx;
	v.svc_idx = c.svc_idx;
	v.seq = c.row ? c.prev_idx : 0;
	memcpy(out->meta, &v, sizeof(v));
	out->meta_len = sizeof(v);
}
