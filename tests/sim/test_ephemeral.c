/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Ephemeral nodes become dormant, are forgotten at different times, and return. The test takes the agent's decisions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "gossip/core/regions/region.h"
#include "tests/sim/sim_cluster.h"

#define NODES 9
#define LIMIT_MS 90000
#define DELETIONS (2 * CORE_TOMBSTONES_MAX)

static bool is_ephemeral[NODES];

static void set_tenure(struct sim *s, size_t at, size_t of, enum gossip_tenure tenure)
{
	gossip_core_set_tenure(s->node[at].core, sim_clock(s, &s->node[at]), &s->node[of].id,
			       tenure);
	sim_pump(s, at);
}

static void update_tenures(struct sim *s)
{
	struct gossip_member m;

	for (size_t at = 0; at < NODES; at++)
		for (size_t of = 0; of < NODES && s->node[at].life == SIM_UP; of++) {
			if (!is_ephemeral[of] ||
			    !gossip_core_member_get(s->node[at].core, &s->node[of].id, &m))
				continue;
			enum gossip_tenure tenure =
				m.state >= GOSSIP_DEAD ? GOSSIP_DORMANT : GOSSIP_EPHEMERAL;

			if (m.tenure != tenure)
				set_tenure(s, at, of, tenure);
		}
}

static void run(struct sim *s, uint64_t ms)
{
	for (uint64_t end_ms = s->now_ms + ms; s->now_ms < end_ms; sim_run(s, 100))
		update_tenures(s);
}

static void converge(struct sim *s)
{
	uint64_t end_ms = s->now_ms + LIMIT_MS;

	do {
		run(s, 100);
		assert_true(s->now_ms < end_ms);
	} while (!(s->cfg.has_regions ? sim_regions_are_one : sim_is_converged)(s, NULL));
}

/* Nodes 0 to 2 are permanent. Node `late` has not started. Every node has a record. */
static struct sim *start(uint64_t seed, bool has_regions, size_t late)
{
	struct sim *s = sim_new(&(struct sim_config){.nodes = NODES,
						     .seed = seed,
						     .has_regions = has_regions,
						     .regions = has_regions ? 3 : 0,
						     .loss_pct = 1});

	for (size_t i = 0; i < NODES; i++) {
		is_ephemeral[i] = i >= 3;
		if (i == late)
			continue;
		sim_start(s, i);
		assert_int_equal(sim_put(s, i, SIM_KIND, "backend", i, false), 0);
	}
	converge(s);
	return s;
}

static void forget_one_by_one(uint64_t seed)
{
	struct sim *s = start(seed, false, 7);

	sim_off(s, 8);
	run(s, 8000);
	assert_int_equal(sim_get(s, 0, 8, SIM_KIND, "backend"), 8);
	sim_start(s, 7);
	converge(s);
	assert_int_equal(sim_get(s, 7, 8, SIM_KIND, "backend"), -1);
	for (size_t at = 0; at < 7; at++) {
		set_tenure(s, at, 8, GOSSIP_FORGOTTEN);
		run(s, 3000);
		assert_true(sim_is_equal(s, NULL));
	}
	for (size_t at = 0; at < 7; at++) {
		assert_int_equal(gossip_core_member_count(s->node[at].core), NODES - 1);
		assert_int_equal(sim_get(s, at, 8, SIM_KIND, "backend"), -1);
	}
	sim_free(s);
}

static void
test_node_when_forgotten_at_different_times_then_digests_agree_and_it_stays_away(void **state)
{
	(void)state;
	sim_seeds(2, forget_one_by_one);
}

static void delete_while_away(uint64_t seed)
{
	struct sim *s = start(seed, false, NODES);
	struct gossip_shared shared;
	char key[16];

	assert_int_equal(sim_put(s, 0, SIM_KIND_SHARED, "deleted", 1, true), 0);
	assert_int_equal(sim_put(s, 0, SIM_KIND_SHARED, "kept", 2, true), 0);
	converge(s);
	run(s, 5000);
	sim_partition(s, 8, 1);
	run(s, 10000);
	assert_int_equal(sim_put(s, 8, SIM_KIND_SHARED, "written-away", 3, true), 0);
	assert_int_equal(sim_del(s, 0, SIM_KIND_SHARED, "deleted", true), 0);
	for (int i = 0; i < DELETIONS; i++) {
		snprintf(key, sizeof(key), "k%d", i);
		assert_int_equal(sim_put(s, 0, SIM_KIND_SHARED, key, 1, false), 0);
		assert_int_equal(sim_del(s, 0, SIM_KIND_SHARED, key, false), 0);
	}
	run(s, 40000);
	gossip_core_shared(s->node[0].core, &shared);
	assert_true(shared.tombstones <= CORE_TOMBSTONES_MAX);
	for (size_t at = 0; at < 8; at++)
		set_tenure(s, at, 8, GOSSIP_FORGOTTEN);
	sim_heal(s);
	converge(s);
	for (size_t at = 0; at < NODES; at++) {
		assert_int_equal(sim_get(s, at, 0, SIM_KIND_SHARED, "deleted"), -1);
		assert_int_equal(sim_get(s, at, 0, SIM_KIND_SHARED, "kept"), 2);
		assert_int_equal(sim_get(s, at, 0, SIM_KIND_SHARED, "written-away"), 3);
		assert_int_equal(sim_get(s, at, 8, SIM_KIND, "backend"), 8);
	}
	sim_free(s);
}

static void
test_node_when_it_returns_then_collected_deletions_hold_and_its_writes_arrive(void **state)
{
	(void)state;
	sim_seeds(2, delete_while_away);
}

static void return_without_disk(uint64_t seed)
{
	struct sim *s = start(seed, seed / 2 % 2, NODES);

	if (seed % 2)
		sim_leave(s, 8);
	sim_off(s, 8);
	run(s, 8000);
	sim_wipe(s, 8);
	sim_start(s, 8);
	assert_int_equal(sim_put(s, 8, SIM_KIND, "node", 1, true), 0);
	sim_run(s, 2000); /* an agent updates the tenures only now and then */
	run(s, 20000);
	assert_int_equal(sim_get(s, 8, 8, SIM_KIND, "backend"), 8);
	assert_int_equal(sim_get(s, 2, 8, SIM_KIND, "backend"), 8);
	sim_free(s);
}

static void test_node_when_it_returns_without_its_disk_then_it_recovers_its_records(void **state)
{
	(void)state;
	sim_seeds(4, return_without_disk);
}

static void forget_with_summaries(uint64_t seed)
{
	struct sim *s = start(seed, true, NODES);

	sim_off(s, 5);
	sim_off(s, 8);
	run(s, 10000);
	set_tenure(s, 2, 5, GOSSIP_FORGOTTEN);
	set_tenure(s, 2, 8, GOSSIP_FORGOTTEN);
	assert_int_equal(sim_put(s, 2, SIM_KIND, "backend", 99, true), 0);
	converge(s);
	sim_free(s);
}

static void test_summary_when_nodes_are_forgotten_then_other_regions_take_the_next(void **state)
{
	(void)state;
	sim_seeds(2, forget_with_summaries);
}

static void join_after_a_departure(uint64_t seed)
{
	struct sim *s = start(seed, true, 8);
	struct gossip_member m;

	sim_off(s, 5);
	run(s, 8000);
	set_tenure(s, 2, 5, GOSSIP_FORGOTTEN);
	sim_start(s, 8);
	for (int i = 0; i < 100; i++) {
		run(s, 100);
		assert_false(gossip_core_member_get(s->node[8].core, &s->node[5].id, &m));
	}
	converge(s);
	sim_free(s);
}

static void test_node_when_it_joins_then_other_regions_name_no_forgotten_node(void **state)
{
	(void)state;
	sim_seeds(2, join_after_a_departure);
}

/* The new node knows no departure, and its summary has lower sums than the one that the other regions hold. */
static void replace_a_region(uint64_t seed)
{
	struct sim *s = start(seed, true, 8);

	sim_off(s, 2);
	sim_off(s, 5);
	run(s, 15000);
	is_ephemeral[2] = true;
	sim_start(s, 8);
	assert_int_equal(sim_put(s, 8, SIM_KIND, "backend", 99, true), 0);
	converge(s);
	sim_free(s);
}

static void test_summary_when_a_region_has_only_new_nodes_then_other_regions_take_it(void **state)
{
	(void)state;
	sim_seeds(2, replace_a_region);
}

/* The real tunnels to a region end with its summary, so the wrong one must not count even for a moment. */
static void keeps_summary_of(struct sim *s, size_t author, uint64_t ms)
{
	const struct region *own = s->node[author].core->regions->r[0];

	for (uint64_t end_ms = s->now_ms + ms; s->now_ms < end_ms; run(s, 100))
		assert_memory_equal(region_find(s->node[0].core, own->name)->version.hash,
				    own->version.hash, sizeof(own->version.hash));
}

static void isolate_in_region(struct sim *s, size_t node)
{
	for (size_t other = node % 3; other < NODES; other += 3) {
		sim_cut(s, node, other, other != node);
		sim_cut(s, other, node, other != node);
	}
}

static void join_without_tunnels(uint64_t seed)
{
	struct sim *s = start(seed, true, 8);

	run(s, 3000);
	is_ephemeral[2] = true; /* as a member without records is */
	isolate_in_region(s, 8);
	sim_start(s, 8);
	keeps_summary_of(s, 2, 40000);
	sim_free(s);
}

static void test_summary_when_a_new_node_misses_its_region_then_the_regions_own_stays(void **state)
{
	(void)state;
	sim_seeds(2, join_without_tunnels);
}

/* The new node has the later generation, and therefore the higher version. */
static void join_beside_one_node(uint64_t seed)
{
	struct sim *s = start(seed, true, 8);

	sim_off(s, 5);
	run(s, 10000);
	set_tenure(s, 2, 5, GOSSIP_FORGOTTEN);
	converge(s);
	isolate_in_region(s, 8);
	sim_start(s, 8);
	assert_int_equal(sim_put(s, 8, SIM_KIND, "backend", 8, true), 0);
	keeps_summary_of(s, 2, 30000);
	assert_memory_equal(&region_find(s->node[0].core, s->node[2].core->cfg.region)->counts,
			    &s->node[2].id, NODE_ID_BYTES);
	sim_heal(s);
	converge(s);
	sim_free(s);
}

static void test_summary_when_a_stranded_node_is_younger_then_the_regions_own_stays(void **state)
{
	(void)state;
	sim_seeds(4, join_beside_one_node);
}

/* A removal raises the version of every summary, and the stranded node has it first. */
static void remove_while_stranded(uint64_t seed)
{
	struct sim *s = start(seed, true, 8);

	run(s, 3000);
	isolate_in_region(s, 8);
	sim_start(s, 8);
	run(s, 10000);
	assert_int_equal(
		sim_put(s, 8, RECORD_KIND_REMOVAL, "0123456789abcdef0123456789abcdef", 1, true), 0);
	assert_int_equal(sim_put(s, 8, SIM_KIND, "backend", 8, true), 0);
	keeps_summary_of(s, 2, 20000);
	sim_free(s);
}

static void test_summary_when_a_stranded_node_has_a_removal_then_the_regions_own_stays(void **state)
{
	(void)state;
	sim_seeds(4, remove_while_stranded);
}

static void restart_while_isolated(uint64_t seed)
{
	struct sim *s = start(seed, true, NODES);

	is_ephemeral[5] = is_ephemeral[8] = false;
	isolate_in_region(s, 8);
	run(s, 20000);
	sim_off(s, 8);
	sim_start(s, 8);
	run(s, 10000);
	assert_int_equal(sim_put(s, 2, SIM_KIND, "backend", 99, true), 0);
	run(s, 5000);
	keeps_summary_of(s, 2, 5000);
	sim_heal(s);
	converge(s);
	sim_free(s);
}

static void
test_summary_when_an_isolated_node_restarts_then_the_regions_changes_arrive(void **state)
{
	(void)state;
	sim_seeds(4, restart_while_isolated);
}

static void lose_the_region(uint64_t seed)
{
	struct sim *s = start(seed, true, NODES);

	isolate_in_region(s, 8);
	run(s, 20000);
	set_tenure(s, 8, 5, GOSSIP_FORGOTTEN);
	keeps_summary_of(s, 2, 20000);
	sim_free(s);
}

static void test_summary_when_a_lone_ephemeral_node_forgets_then_the_regions_own_stays(void **state)
{
	(void)state;
	sim_seeds(2, lose_the_region);
}

static void outlive_the_permanent_node(uint64_t seed)
{
	struct sim *s = start(seed, true, NODES);

	sim_off(s, 2);
	run(s, 10000);
	sim_off(s, 5);
	run(s, 10000);
	set_tenure(s, 8, 5, GOSSIP_FORGOTTEN);
	assert_int_equal(sim_put(s, 8, SIM_KIND, "backend", 99, true), 0);
	run(s, 15000);
	keeps_summary_of(s, 8, 1000);
	sim_free(s);
}

static void test_summary_when_only_ephemeral_nodes_live_then_other_regions_take_it(void **state)
{
	(void)state;
	sim_seeds(2, outlive_the_permanent_node);
}

/* The deaf node calls its neighbour down, and the neighbour does the same. */
static void deafen_a_delegate(uint64_t seed)
{
	struct sim *s = start(seed, true, 8);
	size_t deaf = node_id_cmp(&s->node[2].id, &s->node[5].id) < 0 ? 2 : 5;
	struct gossip_region seen;

	for (size_t other = 0; other < NODES; other++)
		sim_cut(s, other, deaf, other != deaf);
	run(s, 10000);
	assert_true(sim_region_at(s, 0, 2, &seen));
	assert_int_equal(seen.down_count, 1);
	assert_memory_equal(seen.down[0], s->node[deaf].id.b, sizeof(seen.down[0]));
	sim_free(s);
}

static void test_region_when_its_lowest_node_only_sends_then_its_neighbour_counts(void **state)
{
	(void)state;
	sim_seeds(2, deafen_a_delegate);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_node_when_it_returns_without_its_disk_then_it_recovers_its_records),
		cmocka_unit_test(test_node_when_it_joins_then_other_regions_name_no_forgotten_node),
		cmocka_unit_test(
			test_node_when_forgotten_at_different_times_then_digests_agree_and_it_stays_away),
		cmocka_unit_test(
			test_node_when_it_returns_then_collected_deletions_hold_and_its_writes_arrive),
		cmocka_unit_test(
			test_summary_when_nodes_are_forgotten_then_other_regions_take_the_next),
		cmocka_unit_test(
			test_summary_when_a_region_has_only_new_nodes_then_other_regions_take_it),
		cmocka_unit_test(
			test_summary_when_a_new_node_misses_its_region_then_the_regions_own_stays),
		cmocka_unit_test(
			test_summary_when_a_lone_ephemeral_node_forgets_then_the_regions_own_stays),
		cmocka_unit_test(
			test_summary_when_only_ephemeral_nodes_live_then_other_regions_take_it),
		cmocka_unit_test(
			test_region_when_its_lowest_node_only_sends_then_its_neighbour_counts),
		cmocka_unit_test(
			test_summary_when_a_stranded_node_is_younger_then_the_regions_own_stays),
		cmocka_unit_test(
			test_summary_when_a_stranded_node_has_a_removal_then_the_regions_own_stays),
		cmocka_unit_test(
			test_summary_when_an_isolated_node_restarts_then_the_regions_changes_arrive),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
