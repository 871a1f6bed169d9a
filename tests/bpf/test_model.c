/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The programs against the reference model: random worlds, random and mutated frames, the same maps for both. Any difference
 * in action, reason, verdict, mark or bytes fails, and is printed with the seed that makes it again.
 *
 * Environment  SEEDS: worlds (a thousand frames each; 100), SEED: the first one's (1)
 */
#include "tests/model/rig.h"

#define WORLDS 100

static struct model_world world, before;
static struct rig rig;
static struct model_answer want;
static uint64_t seen[MODEL_HOOKS][DP_REASON_COUNT], translated[MODEL_HOOKS], unknown;
static uint64_t outbound[DP_REASON_COUNT];

/* ---- The comparison ---- */

static bool is_sum(const struct model_answer *a, size_t at)
{
	for (size_t i = 0; i < a->sums; i++)
		if (at == a->sum_at[i] || at == a->sum_at[i] + 1)
			return true;
	return false;
}

/* Checksums of 0 and of 0xffff are one. */
static bool is_same_sum(const uint8_t *x, const uint8_t *y)
{
	uint32_t a = model_get16(x), b = model_get16(y);

	return a == b || (a % 0xffff == 0 && b % 0xffff == 0);
}

static bool is_same_frame(const struct rig_result *got)
{
	if (got->len != want.len)
		return false;
	for (size_t i = want.same_from; i < want.len; i++)
		if (got->frame[i] != want.frame[i] && !is_sum(&want, i))
			return false;
	for (size_t i = 0; i < want.sums; i++)
		if (!is_same_sum(got->frame + want.sum_at[i], want.frame + want.sum_at[i]))
			return false;
	return true;
}

static const char *difference(enum model_hook hook, const struct rig_result *got)
{
	bool is_drop = want.action == (hook == MODEL_XDP ? 1 : 2);

	/* How many answers there were in this window the model does not know. */
	if ((want.reason == DP_R_ECHO_ANSWERED && got->reason == DP_R_ICMP_LIMITED) ||
	    (want.reason == DP_R_PING_ANSWERED && got->reason == DP_R_PING_LIMITED))
		return NULL;
	if (got->reason != want.reason)
		return "reason";
	if (got->action != want.action)
		return "action";
	if (is_drop)
		return NULL;
	if (hook == MODEL_XDP && !world.has_meta && got->has_verdict)
		return "verdict";
	if (hook == MODEL_XDP && world.has_meta && want.action == 2 &&
	    (got->has_verdict != !!want.verdict || got->verdict.verdict != want.verdict ||
	     got->verdict.row != want.verdict_row || got->verdict.svc_idx != want.svc_idx))
		return "verdict";
	if (hook != MODEL_XDP && got->mark != want.mark)
		return "mark";
	return is_same_frame(got) ? NULL : "frame";
}

static void explain(uint64_t seed, int no, enum model_hook hook, const char *what,
		    const uint8_t *frame, size_t len, const struct rig_result *got)
{
	print_message("SEED=%llu frame %d at %s: they differ in %s\n", (unsigned long long)seed, no,
		      rig_hooks[hook].name, what);
	print_message("model:   %s, action %d, verdict %u row %u service %u, mark %x\n",
		      rig_reason_name(want.reason), want.action, want.verdict, want.verdict_row,
		      want.svc_idx, want.mark);
	rig_print_frame("frame", frame, len);
	rig_print_frame("model's", want.frame, want.len);
	rig_print_result("program", got);
}

static void one_world(const struct bf *b, uint64_t seed)
{
	uint64_t rnd = seed;
	struct dp_host host = bf_host();
	struct dp_self self = bf_self();

	world_make(&world, &host, &self, &rnd);
	world.has_meta = b->has_meta;
	rig_put_world(&rig, &world);
	for (int i = 0; i < RIG_FRAMES; i++) {
		const char *what;
		struct rig_result got;
		struct rig_input in;

		rig_next(&rig, 1, &world, &rnd, &in);
		before = world;
		model_run(&world, in.hook, in.frame, in.len, in.mark, &want);
		if (want.is_unknown || !rig_run(&rig, &in, &got)) {
			world = before;
			unknown++;
			continue;
		}
		if (want.has_random_id) { /* the packet ends the frame, and is 20 bytes shorter now */
			world = before;
			world.random_id = model_get16(got.frame + got.len - (in.len - 14 - 20) + 4);
			model_run(&world, in.hook, in.frame, in.len, in.mark, &want);
		}
		translated[in.hook] += want.is_translated;
		outbound[want.reason] += want.is_outbound;
		seen[in.hook][want.reason]++;
		what = difference(in.hook, &got);
		if (!what)
			continue;
		explain(seed, i, in.hook, what, in.frame, in.len, &got);
		fail();
	}
}

static void check_outbound_coverage(uint64_t worlds)
{
	static const uint32_t reasons[] = {
		DP_R_REPLY_ENCAP,      DP_R_REPLY_LOCAL,      DP_R_DELIVERED_BRIDGE,
		DP_R_LOCAL_DELIVERED,  DP_R_ICMP_BACK,	      DP_R_ICMP_DELIVERED,
		DP_R_OUTBOUND_NO_EDGE, DP_R_OUTBOUND_NO_PORT, DP_R_OUTBOUND_NO_FLOW};

	for (size_t i = 0; i < sizeof(reasons) / sizeof(*reasons); i++) {
		print_message("# outbound %-18s %llu\n", rig_reason_name(reasons[i]),
			      (unsigned long long)outbound[reasons[i]]);
		assert_true(outbound[reasons[i]] || worlds < WORLDS);
	}
}

static void test_programs_when_compared_with_the_model_then_same(void **state)
{
	struct bf *b = *state;
	uint64_t first = rig_env("SEED", 1), worlds = rig_env("SEEDS", WORLDS);

	bf_need(b);
	rig_init(&rig, b);
	print_message("SEED=%llu SEEDS=%llu\n", (unsigned long long)first,
		      (unsigned long long)worlds);
	for (uint64_t i = 0; i < worlds; i++)
		one_world(b, first + i);
	for (uint32_t hook = 0; hook < MODEL_HOOKS; hook++)
		for (uint32_t r = 0; r < DP_REASON_COUNT; r++)
			if (seen[hook][r])
				print_message("# %-8s %-18s %llu\n", rig_hooks[hook].name,
					      rig_reason_name(r),
					      (unsigned long long)seen[hook][r]);
	for (uint32_t hook = MODEL_PUB_IN; hook < MODEL_HOOKS; hook++) {
		print_message("# %-8s translated: %llu\n", rig_hooks[hook].name,
			      (unsigned long long)translated[hook]);
		assert_true(translated[hook] || worlds < WORLDS);
	}
	check_outbound_coverage(worlds);
	print_message("# left out: %llu\n", (unsigned long long)unknown);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_programs_when_compared_with_the_model_then_same,
				       bf_setup),
	};

	/* The model has no clock, so no fragment or search may expire, even on a slow machine. */
	bf_faster = 0.001;
	for (uint32_t hook = 0; hook < MODEL_HOOKS; hook++)
		bf_only |= 1u << rig_hooks[hook].prog;
	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
