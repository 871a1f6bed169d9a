/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Tombstones of shared records between regions that know only summaries of each other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "gossip/core/regions/region.h"
#include "tests/sim/sim_cluster.h"

#define REGIONS 3
#define KEYS 300 /* more than one floor collects */
#define LIMIT_MS 90000

static struct sim *start(size_t nodes, uint64_t seed)
{
	struct sim *s = sim_new(&(struct sim_config){.nodes = nodes,
						     .seed = sim_seed(seed),
						     .has_regions = true,
						     .regions = REGIONS,
						     .loss_pct = 2,
						     .dup_pct = 1});

	sim_start_all(s, 500);
	assert_true(sim_run_until(s, sim_regions_are_one, NULL, LIMIT_MS) >= 0);
	return s;
}

static void write_keys(struct sim *s, size_t writer, unsigned int first, bool is_deletion)
{
	char key[16];

	for (unsigned int k = first; k < first + KEYS; k++) {
		snprintf(key, sizeof(key), "s%u", k);
		assert_int_equal(is_deletion ? sim_del(s, writer, SIM_KIND_SHARED, key, false)
					     : sim_put(s, writer, SIM_KIND_SHARED, key, 1, false),
				 0);
	}
}

static bool all_hold(struct sim *s, void *arg)
{
	char key[16];

	for (size_t i = 0; i < s->cfg.nodes; i++)
		for (unsigned int k = 0; s->node[i].life == SIM_UP && k < KEYS; k++) {
			snprintf(key, sizeof(key), "s%u", k);
			if (sim_get(s, i, 0, SIM_KIND_SHARED, key) != *(const int64_t *)arg)
				return false;
		}
	return true;
}

static void put_everywhere(struct sim *s)
{
	write_keys(s, 1, 0, false);
	assert_true(sim_run_until(s, all_hold, &(int64_t){1}, LIMIT_MS) >= 0);
}

static struct gossip_shared shared_at(struct sim *s, size_t i)
{
	struct gossip_shared shared;

	gossip_core_shared(s->node[i].core, &shared);
	return shared;
}

static bool is_collected(struct sim *s, void *arg)
{
	(void)arg;
	for (size_t i = 0; i < s->cfg.nodes; i++)
		if (s->node[i].life == SIM_UP &&
		    (shared_at(s, i).tombstones > CORE_TOMBSTONES_MAX || !shared_at(s, i).floor))
			return false;
	return true;
}

static void expect_collected(struct sim *s)
{
	int64_t ms = sim_run_until(s, is_collected, NULL, LIMIT_MS);

	printf("# collected after %lld ms\n", (long long)ms);
	assert_true(ms >= 0);
	sim_run(s, 10000);
	assert_true(all_hold(s, &(int64_t){-1}));
}

static void expect_kept(struct sim *s)
{
	sim_run(s, LIMIT_MS);
	for (size_t i = 0; i < s->cfg.nodes; i++)
		if (s->node[i].life == SIM_UP)
			assert_int_equal(shared_at(s, i).tombstones, KEYS);
}

static void test_delete_when_more_than_the_limit_then_room_never_runs_out(void **state)
{
	struct sim *s = start(REGIONS, 1); /* one node in each */

	(void)state;
	for (unsigned int first = 0; first < CORE_SHARED_TOMBSTONES_MAX + KEYS; first += KEYS) {
		write_keys(s, first / KEYS % REGIONS, first, false);
		write_keys(s, first / KEYS % REGIONS, first, true);
		assert_true(sim_run_until(s, is_collected, NULL, LIMIT_MS) >= 0);
	}
	expect_collected(s);
	sim_free(s);
}

static void test_delete_when_writes_never_stop_then_collected(void **state)
{
	struct sim *s = start(5 * REGIONS, 2);

	(void)state;
	put_everywhere(s);
	write_keys(s, 2, 0, true);
	for (uint64_t k = 0; !is_collected(s, NULL); k++) {
		assert_true(k < LIMIT_MS / 500);
		assert_int_equal(sim_put(s, k % s->cfg.nodes, SIM_KIND_SHARED, "busy", k, true), 0);
		sim_run(s, 500);
	}
	expect_collected(s);
	sim_free(s);
}

/* The highest id of the last region: no other region knows that this node exists. */
static size_t unknown_elsewhere(const struct sim *s)
{
	size_t high = REGIONS - 1;

	for (size_t i = high; i < s->cfg.nodes; i += REGIONS)
		if (node_id_cmp(&s->node[i].id, &s->node[high].id) > 0)
			high = i;
	return high;
}

static void run_member_away(uint64_t seed)
{
	struct sim *s = start(7 * REGIONS, seed);
	size_t away = unknown_elsewhere(s);

	put_everywhere(s);
	sim_off(s, away);
	write_keys(s, 1, 0, true);
	expect_kept(s);
	sim_start(s, away);
	assert_int_equal(sim_get(s, away, 0, SIM_KIND_SHARED, "s0"), 1); /* from its disk */
	expect_collected(s);
	sim_free(s);
}

static void test_delete_when_a_member_elsewhere_is_away_then_nothing_comes_back(void **state)
{
	(void)state;
	sim_seeds(3, run_member_away);
}

static void switch_region(struct sim *s, size_t region, void (*how)(struct sim *s, size_t i))
{
	for (size_t i = region; i < s->cfg.nodes; i += REGIONS)
		how(s, i);
}

static void test_delete_when_a_region_is_away_then_kept_over_restarts(void **state)
{
	struct sim *s = start(3 * REGIONS, 4);
	char name[GOSSIP_NAME_MAX];

	(void)state;
	put_everywhere(s);
	switch_region(s, 2, sim_off);
	write_keys(s, 1, 0, true);
	expect_kept(s);
	assert_true(shared_at(s, 0).is_waiting);
	assert_string_equal(shared_at(s, 0).region, sim_region_of(s, &s->node[2], name));
	switch_region(s, 0, sim_off);
	switch_region(s, 1, sim_off);
	switch_region(s, 0, sim_start);
	switch_region(s, 1, sim_start);
	expect_kept(s);
	switch_region(s, 2, sim_start);
	expect_collected(s);
	sim_free(s);
}

static void test_delete_when_any_region_is_gone_then_the_others_collect(void **state)
{
	(void)state;
	for (size_t gone = 0; gone < REGIONS; gone++) {
		struct sim *s = start(3 * REGIONS, 5);
		char name[GOSSIP_NAME_MAX];

		put_everywhere(s);
		switch_region(s, gone, sim_off);
		write_keys(s, (gone + 1) % REGIONS, 0, true);
		expect_kept(s);
		for (size_t i = 0; i < s->cfg.nodes; i++)
			if (s->node[i].life == SIM_UP)
				gossip_core_set_region_gone(s->node[i].core,
							    sim_region_of(s, &s->node[gone], name),
							    true);
		expect_collected(s);
		sim_free(s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_delete_when_more_than_the_limit_then_room_never_runs_out),
		cmocka_unit_test(test_delete_when_writes_never_stop_then_collected),
		cmocka_unit_test(
			test_delete_when_a_member_elsewhere_is_away_then_nothing_comes_back),
		cmocka_unit_test(test_delete_when_a_region_is_away_then_kept_over_restarts),
		cmocka_unit_test(test_delete_when_any_region_is_gone_then_the_others_collect),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
