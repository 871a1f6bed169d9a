/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Regions lose each other, while both ends reach a third. `make sim-cuts` runs the cases of a single cut with more nodes. */
#include <assert.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "gossip/core/connectivity/reach_text.h"
#include "tests/sim/sim_cluster.h"

#define SMALL 13  /* nodes; the limits on times apply up to this size */
#define PINGED 12 /* a node has traffic with so many of the following nodes */

enum cut { BOTH_WAYS, ONE_WAY, FLAPPING };
enum { WEST, EAST, THIRD, FOURTH, FIFTH };

struct trial {
	struct sim *s;
	bool has_prober;
	size_t region;	   /* a cut separates this region ... */
	unsigned int lost; /* ... from these, as bits */
	unsigned int deaf; /* the regions that receive nothing from others, as bits */
	unsigned int accusations;
	size_t victim;
};

static uint64_t setting(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);

	return text ? strtoull(text, NULL, 10) : otherwise;
}

static void count_accusation(struct sim *s, struct sim_node *n, const struct gossip_event *ev,
			     void *arg)
{
	struct trial *t = arg;

	(void)n;
	if (ev->kind == GOSSIP_EV_MEMBER && ev->member.state != GOSSIP_ALIVE)
		t->accusations += !t->victim || node_id_cmp(&ev->member.id, &s->node[t->victim].id);
	t->accusations += ev->kind == GOSSIP_EV_REGION && ev->region->is_dead;
}

static bool agree(struct sim *s, void *arg)
{
	return s->cfg.regions ? sim_regions_are_one(s, arg) : sim_is_equal(s, arg);
}

static void report_paths(struct trial *t, bool is_silent)
{
	struct sim *s = t->s;

	for (size_t i = 0; t->has_prober && i < s->cfg.nodes; i++)
		for (size_t n = 1; s->node[i].core && n <= PINGED; n++) {
			size_t k = (i + n) % s->cfg.nodes;
			bool is_down = !s->node[k].core || !sim_link_is_up(s, i, k) ||
				       !sim_link_is_up(s, k, i);

			sim_set_path(s, i, k,
				     (struct gossip_path){
					     .timeout_ms =
						     40 + (uint32_t)sim_link_delay(s, i, k) * 5 / 2,
					     .is_busy = true,
					     .is_late = is_down && !is_silent,
					     .is_silent = is_down && is_silent});
		}
}

/* The second in which the probers notice a change. */
static void notice(struct trial *t)
{
	sim_run(t->s, 200);
	report_paths(t, false);
	sim_run(t->s, 500);
	report_paths(t, true);
	sim_run(t->s, 300);
}

static void set_cut(struct trial *t, enum cut cut, bool is_cut)
{
	struct sim *s = t->s;

	for (size_t i = 0; i < s->cfg.nodes; i++)
		for (size_t k = 0; k < s->cfg.nodes; k++)
			if (s->node[i].region == t->region && (t->lost >> s->node[k].region & 1)) {
				sim_cut(s, i, k, is_cut);
				sim_cut(s, k, i, is_cut && cut != ONE_WAY);
			}
	notice(t);
}

/* The seed also selects whether the last region has a single node, whether the mesh is idle, and the round trips of three regions. */
static void begin(struct trial *t, uint64_t seed, size_t regions, bool has_summaries)
{
	static const uint16_t rtt_ms[][3] = {{20, 150, 150}, {90, 20, 100}, {150, 150, 20}};
	struct sim *s =
		sim_new(&(struct sim_config){.nodes = setting("NODES", SMALL),
					     .seed = seed,
					     .loss_pct = 1,
					     .jitter_pct = 10,
					     .has_regions = true,
					     .regions = has_summaries ? regions : 0,
					     .triangle_ms = regions == 3 ? rtt_ms[seed % 3] : NULL,
					     .can_rest = true,
					     .has_fair_timers = true,
					     .has_no_disk = true});

	assert(regions > THIRD);
	*t = (struct trial){.s = s, .has_prober = seed % 4 < 2, .region = WEST, .lost = 1 << EAST};
	for (size_t i = 0; i < s->cfg.nodes; i++)
		s->node[i].region = i % (regions - (i >= regions && seed % 2 == 0));
	sim_start_all(s, 10 * s->cfg.nodes);
	sim_run(s, 20000);
	assert_true(sim_run_until(s, has_summaries ? agree : sim_is_converged, NULL, 60000) >= 0);
	notice(t);
	s->event_cb = count_accusation;
	s->arg = t;
}

/* Fails on any finding other than the cut. */
static size_t cuts_at(struct sim *s, size_t i)
{
	char text[REACH_TEXT_MAX];
	struct gossip_region g;
	struct reach_look l;
	size_t ends = 0;

	assert_int_equal(reach_look_begin(s->node[i].core, &l), 0);
	for (size_t k = 0; k < l.found_count; k++)
		assert_string_equal(reach_finding_text(&l, &l.found[k], text),
				    "region california cannot reach virginia, although another "
				    "region reaches both");
	reach_look_end(&l);
	for (size_t r = 0; r < s->cfg.regions; r++) {
		assert_true(sim_region_at(s, i, r, &g));
		assert_false(r == THIRD && g.cut_from);
		ends += g.cut_from != 0;
	}
	return l.found_count + ends / 2;
}

static unsigned int seconds_until_all_report(struct sim *s, size_t cuts)
{
	for (unsigned int seconds = 0;; seconds++) {
		bool is_all = true;

		for (size_t i = 0; i < s->cfg.nodes; i += s->cfg.nodes / SMALL)
			is_all &= !s->node[i].core || cuts_at(s, i) == cuts;
		if (is_all)
			return seconds;
		assert_in_range(seconds, 0, s->cfg.nodes > SMALL ? 300 : 25);
		sim_run(s, 1000);
	}
}

static bool all_miss_victim(struct sim *s, void *arg)
{
	const struct trial *t = arg;
	size_t home = s->node[t->victim].region;
	struct gossip_region g;

	for (size_t i = 0; i < s->cfg.nodes; i++) {
		if (s->cfg.regions && s->node[i].region != home) {
			if (!sim_region_at(s, i, home, &g) || !g.down_count)
				return false;
		} else if (i != t->victim && sim_state_of(s, i, t->victim) < GOSSIP_SUSPECT) {
			return false;
		}
	}
	return true;
}

static bool all_have_record(struct sim *s, void *arg)
{
	const size_t *writer = arg;

	for (size_t i = 0; !s->cfg.regions && i < s->cfg.nodes; i++)
		if (sim_get(s, i, *writer, SIM_KIND, "own") < 0)
			return false;
	return !s->cfg.regions || agree(s, NULL);
}

static bool all_have_shared(struct sim *s, void *arg)
{
	(void)arg;
	for (size_t i = 0; i < s->cfg.nodes; i++)
		if (sim_get(s, i, 0, SIM_KIND_SHARED, "shared") < 0)
			return false;
	return true;
}

static void expect_within(struct sim *s, const char *what, bool (*is_true)(struct sim *, void *),
			  void *arg, uint64_t limit_ms)
{
	int64_t ms = sim_run_until(s, is_true, arg, 60000);

	printf("; %s %lld ms", what, (long long)ms);
	assert_in_range(ms, 0, s->cfg.nodes > SMALL ? 60000 : limit_ms);
}

static void run_cut(uint64_t seed, bool has_summaries, enum cut cut)
{
	static const char *const name[] = {"both ways", "one way", "flapping"};
	struct trial t;
	uint64_t end_ms;
	struct sim *s;

	begin(&t, seed, 3, has_summaries);
	s = t.s;
	end_ms = s->now_ms + setting("CUT_S", 30) * 1000;
	for (bool is_cut = true; cut == FLAPPING && s->now_ms < end_ms; is_cut = !is_cut) {
		set_cut(&t, cut, is_cut);
		sim_run(s, sim_below(&s->rng, 5000));
		assert_in_range(cuts_at(s, THIRD), 0, 1);
	}
	set_cut(&t, cut, true);
	assert_int_equal(t.accusations, 0);
	printf("# %s: reported after %u s", name[cut], 1 + seconds_until_all_report(s, 1));
	sim_run(s, 10000 + (end_ms > s->now_ms ? end_ms - s->now_ms : 0));
	printf("; %u accusations", t.accusations);
	s->cfg.loss_pct = 0; /* the times below do not include repairs */
	for (size_t writer = WEST; writer <= EAST; writer++) {
		assert_int_equal(sim_put(s, writer, SIM_KIND, "own", 1, true), 0);
		expect_within(s, "record", all_have_record, &writer, 1500);
	}
	assert_int_equal(sim_put(s, WEST, SIM_KIND_SHARED, "shared", 1, true), 0);
	expect_within(s, "shared", all_have_shared, NULL, 1500);
	assert_int_equal(seconds_until_all_report(s, 1), 0);
	t.victim = EAST;
	sim_off(s, t.victim);
	sim_run(s, 200);
	report_paths(&t, false);
	expect_within(s, "failure", all_miss_victim, &t, 5000);
	set_cut(&t, cut, false);
	printf("; cleared after %u s\n", 1 + seconds_until_all_report(s, 0));
	assert_int_equal(t.accusations, 0);
	sim_free(s);
}

static void run_flat(uint64_t seed)
{
	for (enum cut cut = BOTH_WAYS; cut <= FLAPPING; cut++)
		run_cut(seed, false, cut);
}

static void run_summaries(uint64_t seed)
{
	for (enum cut cut = BOTH_WAYS; cut <= FLAPPING; cut++)
		run_cut(seed, true, cut);
}

static void test_cut_when_the_mesh_is_flat_then_only_the_path_is_blamed(void **state)
{
	(void)state;
	sim_seeds(6, run_flat);
}

static void test_cut_when_regions_use_summaries_then_only_the_path_is_blamed(void **state)
{
	(void)state;
	sim_seeds(6, run_summaries);
}

/* In the first case, only one region reaches both ends. In the second, the nearest third region is cut off too, and the others are
 * eight times as far as the target. */
static void run_several(uint64_t seed)
{
	static const struct {
		size_t region;
		unsigned int lost;
	} row[] = {{WEST, 1 << EAST | 1 << THIRD | 1 << FOURTH}, {EAST, 1 << WEST | 1 << THIRD}};

	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		struct trial t;

		begin(&t, seed, FIFTH + 1, false);
		t.region = row[i].region;
		t.lost = row[i].lost;
		set_cut(&t, seed % 3 ? BOTH_WAYS : ONE_WAY, true);
		sim_run(t.s, 10000);
		assert_int_equal(t.accusations, 0);
		sim_free(t.s);
	}
}

static void test_cuts_when_several_meet_then_the_remaining_way_is_found(void **state)
{
	(void)state;
	sim_seeds(4, run_several);
}

/* The third region vouches for a region only while its own polls are answered. */
static void run_single_nodes(uint64_t seed)
{
	struct trial t = {.region = WEST, .lost = 1 << EAST};

	t.s = sim_new(&(struct sim_config){
		.nodes = 3, .seed = seed, .has_regions = true, .regions = 3, .can_rest = true});
	sim_start_all(t.s, 100);
	assert_true(sim_run_until(t.s, agree, NULL, 60000) >= 0);
	t.s->event_cb = count_accusation;
	t.s->arg = &t;
	t.s->cfg.loss_pct = 2;
	set_cut(&t, BOTH_WAYS, true);
	sim_run(t.s, 600000);
	assert_int_equal(t.accusations, 0);
	sim_free(t.s);
}

static void test_summaries_when_polls_of_single_nodes_are_lost_then_no_region_dies(void **state)
{
	(void)state;
	sim_seeds(2, run_single_nodes);
}

static void run_brief_cuts(uint64_t seed)
{
	struct trial t;

	begin(&t, seed, 3, true);
	for (unsigned int step = 0; step < 20; step++) {
		set_cut(&t, BOTH_WAYS, step % 2 == 0);
		sim_run(t.s, 1000);
		if (step < 3 || step >= 12)
			assert_int_equal(cuts_at(t.s, THIRD), step >= 12);
	}
	(void)seconds_until_all_report(t.s, 0);
	sim_free(t.s);
}

static void test_summaries_when_brief_cuts_repeat_then_the_path_is_reported(void **state)
{
	(void)state;
	sim_seeds(6, run_brief_cuts);
}

static void count_among_hearing(struct sim *s, struct sim_node *n, const struct gossip_event *ev,
				void *arg)
{
	const struct trial *t = arg;

	if (ev->kind != GOSSIP_EV_MEMBER || (t->deaf >> n->region & 1))
		return;
	for (size_t r = WEST; r <= FIFTH; r++)
		if (!(t->deaf >> r & 1) && !strcmp(ev->member.region, sim_region_name(r)))
			count_accusation(s, n, ev, arg);
}

/* Deaf regions vote against all others. Then only their paths to third regions return. */
static void run_deaf(uint64_t seed, size_t regions, unsigned int deaf)
{
	struct trial t;
	struct sim *s;

	begin(&t, seed, regions, false);
	s = t.s;
	s->event_cb = count_among_hearing;
	t.deaf = deaf;
	for (size_t i = 0; i < s->cfg.nodes; i++)
		for (size_t k = 0; k < s->cfg.nodes; k++)
			sim_cut(s, i, k,
				s->node[i].region != s->node[k].region &&
					(deaf >> s->node[k].region & 1));
	notice(&t);
	sim_run(s, 20000);
	sim_heal(s);
	set_cut(&t, BOTH_WAYS, true);
	assert_true(sim_run_until(s, sim_is_converged, NULL, 30000) >= 0);
	assert_int_equal(t.accusations, 0);
	sim_free(s);
}

static void run_one_deaf(uint64_t seed)
{
	run_deaf(seed, THIRD + 1, 1 << WEST);
}

static void run_two_deaf(uint64_t seed)
{
	run_deaf(seed, FIFTH + 1, 1 << WEST | 1 << FOURTH);
}

static void test_votes_when_a_deaf_region_casts_them_then_direct_contact_wins(void **state)
{
	(void)state;
	sim_seeds(6, run_one_deaf);
}

static void test_votes_when_two_deaf_regions_agree_then_direct_contact_wins(void **state)
{
	(void)state;
	sim_seeds(4, run_two_deaf);
}

/* With so many members, each is examined only every four seconds. */
static void test_report_when_tunnels_were_silent_briefly_then_none_is_listed(void **state)
{
	struct sim *s = sim_new(&(struct sim_config){.nodes = 100, .seed = 1, .can_rest = true});

	(void)state;
	sim_start_all(s, 0);
	assert_true(sim_run_until(s, sim_is_converged, NULL, 30000) >= 0);
	sim_run(s, 5000);
	for (unsigned int step = 0; step < 10; step++) {
		for (size_t k = 1; k < s->cfg.nodes; k++)
			sim_set_path(s, 0, k, (struct gossip_path){.is_silent = step < 2});
		sim_run(s, 600);
		assert_int_equal(s->node[0].core->reach->said.peer_count, 0);
	}
	sim_free(s);
}

static void
test_report_when_a_cut_flaps_in_a_larger_mesh_then_no_single_link_is_blamed(void **state)
{
	(void)state;
	assert_int_equal(setenv("NODES", "100", 1), 0);
	run_cut(1, false, FLAPPING);
	assert_int_equal(unsetenv("NODES"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_cut_when_the_mesh_is_flat_then_only_the_path_is_blamed),
		cmocka_unit_test(test_cut_when_regions_use_summaries_then_only_the_path_is_blamed),
		cmocka_unit_test(test_cuts_when_several_meet_then_the_remaining_way_is_found),
		cmocka_unit_test(
			test_summaries_when_polls_of_single_nodes_are_lost_then_no_region_dies),
		cmocka_unit_test(test_summaries_when_brief_cuts_repeat_then_the_path_is_reported),
		cmocka_unit_test(test_votes_when_a_deaf_region_casts_them_then_direct_contact_wins),
		cmocka_unit_test(test_votes_when_two_deaf_regions_agree_then_direct_contact_wins),
		cmocka_unit_test(test_report_when_tunnels_were_silent_briefly_then_none_is_listed),
		cmocka_unit_test(
			test_report_when_a_cut_flaps_in_a_larger_mesh_then_no_single_link_is_blamed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
