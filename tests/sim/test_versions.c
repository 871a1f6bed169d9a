/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Meshes in which not all speak the same versions of the protocol, and upgrades node by node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "gossip/core/membership/member.h"
#include "gossip/core/membership/protocol_version.h"
#include "tests/sim/sim_cluster.h"

#define NODES 12

static struct version_range speaks[NODES];

static void set_versions(const struct sim_node *n, struct gossip_config *cfg, void *arg)
{
	(void)arg;
	cfg->version = speaks[n->idx];
}

static struct sim *new_regions(uint64_t seed, size_t regions)
{
	return sim_new(&(struct sim_config){.nodes = NODES,
					    .seed = sim_seed(seed),
					    .regions = regions,
					    .loss_pct = 1,
					    .dup_pct = 1,
					    .jitter_pct = 10,
					    .check_every = 97,
					    .config_cb = set_versions});
}

static struct sim *new_mesh(uint64_t seed)
{
	return new_regions(seed, 0);
}

static bool all_speak(struct sim *s, void *arg)
{
	for (size_t i = 0; i < NODES; i++)
		if (s->node[i].core && version_spoken(s->node[i].core) != *(uint8_t *)arg)
			return false;
	return sim_is_converged(s, NULL);
}

static void speak(struct sim *s, uint8_t version, const char *what)
{
	int64_t ms = sim_run_until(s, all_speak, &version, 30000);

	printf("# %s: all speak %u and agree after %lld ms\n", what, version, (long long)ms);
	assert_true(ms >= 0);
}

static uint64_t mismatches(const struct sim *s)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < NODES; i++) {
		struct gossip_counters n = {0};

		if (s->node[i].core)
			gossip_core_counters(s->node[i].core, &n);
		sum += n.version_mismatches;
	}
	return sum;
}

static void restart(struct sim *s, size_t i, uint8_t lo, uint8_t hi)
{
	speaks[i] = (struct version_range){lo, hi};
	sim_crash(s, i);
	sim_run(s, 300);
	sim_start(s, i);
	sim_run(s, 700);
}

static void test_upgrade_when_node_by_node_then_all_talk_all_the_time(void **state)
{
	struct sim *s = new_mesh(1);

	(void)state;
	for (size_t i = 0; i < NODES; i++)
		speaks[i] = (struct version_range){1, i % 2 ? 2 : 1};
	sim_start_all(s, 500);
	speak(s, 1, "half of them new");
	for (size_t i = 0; i < NODES; i += 2)
		restart(s, i, 1, 2);
	speak(s, 2, "all of them new");
	for (size_t i = 0; i < NODES; i++)
		restart(s, i, 2, 3);
	speak(s, 3, "and the next ones");
	assert_int_equal(mismatches(s), 0);
	/* One goes back: others learn it by its card. */
	for (size_t i = 0; i < NODES; i++)
		restart(s, i, 1, 3);
	restart(s, 5, 1, 1);
	speak(s, 1, "one goes back");
	sim_free(s);
}

static size_t known_at(const struct sim *s, size_t who)
{
	size_t n = 0;

	for (size_t i = 0; i < NODES; i++)
		n += i != who && s->node[i].core &&
		     member_get(s->node[i].core, &s->node[who].id) != NULL;
	return n;
}

static bool are_mates(const struct sim *s, size_t a, size_t b)
{
	return a != b && (!s->cfg.regions || s->node[a].region == s->node[b].region);
}

static bool is_well_but(struct sim *s, size_t who)
{
	for (size_t i = 0; i < NODES; i++)
		for (size_t k = 0; i != who && k < NODES; k++) {
			struct gossip_member m;

			if (k != who && are_mates(s, i, k) &&
			    (!gossip_core_member_get(s->node[i].core, &s->node[k].id, &m) ||
			     m.state != GOSSIP_ALIVE))
				return false;
		}
	return true;
}

static size_t named_by(const struct sim *s, size_t who, uint32_t lo)
{
	struct gossip_mismatch x[GOSSIP_MISMATCHES_MAX];
	size_t n = 0;

	for (size_t i = 0; i < NODES; i++) {
		size_t count = i == who ? 0 : gossip_core_mismatches(s->node[i].core, x);

		for (size_t k = 0; k < count; k++)
			n += !node_id_cmp(&x[k].id, &s->node[who].id) && x[k].version_lo == lo;
	}
	return n;
}

/* Who knows it names it, and none has it alive. */
static bool is_out(struct sim *s, size_t who)
{
	struct gossip_mismatch x[GOSSIP_MISMATCHES_MAX];

	for (size_t i = 0; i < NODES; i++) {
		size_t count, k = 0;

		if (!are_mates(s, i, who))
			continue;
		count = gossip_core_mismatches(s->node[i].core, x);
		while (k < count && node_id_cmp(&x[k].id, &s->node[who].id) != 0)
			k++;
		if (k == count || sim_state_of(s, i, who) == GOSSIP_ALIVE)
			return false;
	}
	return true;
}

/* One that only half of them could hear is let in by none, until the last old one is upgraded. */
static void test_join_when_not_all_could_talk_with_it_then_by_none_and_it_is_named(void **state)
{
	size_t late = NODES - 1;
	struct sim *s = new_mesh(2);
	uint8_t two = 2;

	(void)state;
	for (size_t i = 0; i < NODES; i++)
		speaks[i] = (struct version_range){1, i == 3 ? 1 : 2};
	speaks[late] = (struct version_range){2, 2};
	for (size_t i = 0; i < late; i++)
		sim_start(s, i);
	sim_run(s, 5000);
	sim_start(s, late);
	sim_run(s, 20000);
	assert_int_equal(known_at(s, late), 0);
	assert_true(named_by(s, late, 2) > 0);
	assert_true(is_well_but(s, late));
	restart(s, 3, 1, 2);
	assert_true(sim_run_until(s, all_speak, &two, 60000) >= 0);
	assert_int_equal(known_at(s, late), NODES - 1);
	sim_free(s);
}

static void test_join_when_nobody_speaks_its_version_then_it_harms_nobody(void **state)
{
	size_t late = NODES - 1;
	struct sim *s = new_mesh(3);

	(void)state;
	for (size_t i = 0; i < NODES; i++)
		speaks[i] = (struct version_range){1, 2};
	speaks[late] = (struct version_range){5, 6};
	sim_start_all(s, 500);
	sim_run(s, 30000);
	assert_int_equal(known_at(s, late), 0);
	assert_true(named_by(s, late, 5) > 0);
	assert_true(is_well_but(s, late));
	sim_free(s);
}

/* Of two seeds one is off, and the other one reads one version of the two. */
static void test_join_when_one_seed_is_left_then_it_hears_each_version(void **state)
{
	size_t late = NODES - 1;

	(void)state;
	for (uint64_t seed = 1; seed <= 8; seed++)
		for (size_t off = 0; off < 2; off++)
			for (uint8_t old = 1; old <= 2; old++) {
				struct sim *s = new_mesh(seed);

				for (size_t i = 0; i < NODES; i++)
					speaks[i] = (struct version_range){old, old};
				speaks[late] = (struct version_range){1, 2};
				for (size_t i = 0; i < late; i++)
					if (i != off)
						sim_start(s, i);
				sim_run(s, 5000);
				sim_start(s, late);
				sim_run(s, 15000);
				assert_int_equal(known_at(s, late), NODES - 2);
				sim_free(s);
			}
}

static bool is_one(struct sim *s, void *arg)
{
	return s->cfg.regions ? sim_regions_are_one(s, arg) : sim_is_converged(s, arg);
}

static void must_be_one(struct sim *s, const char *what)
{
	int64_t ms = sim_run_until(s, is_one, NULL, 30000);

	printf("# %s: one mesh after %lld ms\n", what, (long long)ms);
	assert_true(ms >= 0);
}

/* All but one can read some of what it says, and know it as the member that it was. */
static void upgrade_one_too_far(uint64_t seed, size_t regions, struct version_range to)
{
	size_t old = 3, late = NODES - 1;
	struct sim *s = new_regions(seed, regions);

	for (size_t i = 0; i < NODES; i++)
		speaks[i] = (struct version_range){1, i == old ? 1 : 2};
	sim_start_all(s, 500);
	must_be_one(s, "start");
	restart(s, late, to.lo, to.hi);
	sim_run(s, 4000);
	for (unsigned int i = 0; i < 1000; i++) {
		sim_run(s, 10);
		assert_true(is_out(s, late));
		assert_true(is_well_but(s, late));
	}
	restart(s, late, 1, 2);
	must_be_one(s, "it goes back");
	assert_int_equal(named_by(s, late, to.lo), 0);
	restart(s, late, 2, 3);
	restart(s, old, 1, 2);
	must_be_one(s, "the old one is upgraded");
	assert_int_equal(named_by(s, late, 2), 0);
	sim_free(s);
}

/* The operator sees that it went too far, and takes it out. */
static void leave_too_far(uint64_t seed)
{
	size_t old = 3, late = NODES - 1;
	struct sim *s = new_mesh(seed);

	for (size_t i = 0; i < NODES; i++)
		speaks[i] = (struct version_range){1, i == old ? 1 : 2};
	sim_start_all(s, 500);
	must_be_one(s, "start");
	restart(s, late, 2, 3);
	sim_run(s, 4000);
	assert_true(is_out(s, late));
	sim_leave(s, late);
	sim_run(s, 5000);
	for (size_t i = 0; i < late; i++)
		assert_int_equal(sim_state_of(s, i, late), GOSSIP_LEFT);
	sim_free(s);
}

static void one_too_far(uint64_t seed)
{
	leave_too_far(seed);
	upgrade_one_too_far(seed, 0, (struct version_range){2, 3});
	upgrade_one_too_far(seed, 0, (struct version_range){2, 2});
	upgrade_one_too_far(seed, 0, (struct version_range){3, 4});
	upgrade_one_too_far(seed, 2, (struct version_range){2, 3});
}

/* Past the last one that speaks the older: all that it knows of them is out of date, and keeps none of them out. */
static void pass_one_by(uint64_t seed)
{
	size_t last = 3;
	struct sim *s = new_mesh(seed);

	for (size_t i = 0; i < NODES; i++)
		speaks[i] = (struct version_range){1, i == last ? 2 : 1};
	sim_start_all(s, 500);
	must_be_one(s, "start");
	for (size_t i = 0; i < NODES; i++)
		if (i != last)
			restart(s, i, 2, 3);
	must_be_one(s, "all but one leave a version out");
	sim_free(s);
}

static void
test_upgrade_when_all_others_leave_a_version_out_then_one_that_can_talk_with_them_does(void **state)
{
	(void)state;
	sim_seeds(3, pass_one_by);
}

/* One region after the other: all members are there all the time, and a change reaches all regions. */
static void upgrade_regions(uint64_t seed, uint8_t from)
{
	struct sim *s = new_regions(seed, 3);

	for (size_t i = 0; i < NODES; i++)
		speaks[i] = (struct version_range){from > 1 ? from - 1 : 1, from};
	sim_start_all(s, 500);
	must_be_one(s, "start");
	for (size_t i = 0; i < NODES; i++) {
		size_t next = i * 3 % NODES + i * 3 / NODES;

		restart(s, next, from, from + 1);
		assert_int_equal(sim_put(s, next, SIM_KIND, "load", i, false), 0);
		must_be_one(s, "the next node");
		for (unsigned int t = 0; t < 100; t++) {
			sim_run(s, 30);
			assert_true(is_well_but(s, NODES));
		}
	}
	sim_free(s);
}

static void all_regions(uint64_t seed)
{
	upgrade_regions(seed, 1);
	upgrade_regions(seed, 2);
}

static void test_upgrade_when_regions_know_summaries_then_all_talk_all_the_time(void **state)
{
	(void)state;
	sim_seeds(3, all_regions);
}

static void
test_restart_when_not_all_can_talk_with_it_any_more_then_it_is_out_until_they_can(void **state)
{
	(void)state;
	sim_seeds(3, one_too_far);
}

/* The disk does not keep the members' versions, so no restarted node knows that one member is older. That member is no seed. */
static void restart_all_but_one(uint64_t seed)
{
	size_t old = NODES - 1;
	struct sim *s = new_regions(seed, seed % 2 ? 0 : NODES / 2);

	for (size_t i = 0; i < NODES; i++)
		speaks[i] = (struct version_range){1, 1};
	sim_start_all(s, 500);
	must_be_one(s, "start");
	sim_run(s, 20000); /* until no member record is news */
	for (size_t i = 0; i < old; i++)
		sim_crash(s, i);
	sim_run(s, 20); /* their last packets arrive */
	for (size_t i = 0; i < old; i++) {
		speaks[i].hi = 2;
		sim_start(s, i);
	}
	assert_int_equal(sim_put(s, 0, SIM_KIND, "load", 1, false), 0);
	for (unsigned int t = 0; t < 500; t++) {
		sim_run(s, 10);
		assert_true(is_well_but(s, NODES));
	}
	for (size_t i = 0; i < old; i++)
		if (are_mates(s, i, old))
			assert_int_equal(version_spoken(s->node[i].core), 1);
	must_be_one(s, "all but one have restarted");
	sim_free(s);
}

static void
test_restart_when_no_node_remembers_the_old_member_then_all_use_its_version(void **state)
{
	(void)state;
	sim_seeds(4, restart_all_but_one);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_upgrade_when_node_by_node_then_all_talk_all_the_time),
		cmocka_unit_test(
			test_upgrade_when_regions_know_summaries_then_all_talk_all_the_time),
		cmocka_unit_test(
			test_join_when_not_all_could_talk_with_it_then_by_none_and_it_is_named),
		cmocka_unit_test(test_join_when_nobody_speaks_its_version_then_it_harms_nobody),
		cmocka_unit_test(test_join_when_one_seed_is_left_then_it_hears_each_version),
		cmocka_unit_test(
			test_upgrade_when_all_others_leave_a_version_out_then_one_that_can_talk_with_them_does),
		cmocka_unit_test(
			test_restart_when_not_all_can_talk_with_it_any_more_then_it_is_out_until_they_can),
		cmocka_unit_test(
			test_restart_when_no_node_remembers_the_old_member_then_all_use_its_version),
	};

	return cmocka_run_group_tests_name("versions", tests, NULL, NULL);
}
