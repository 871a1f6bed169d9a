/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Timed drains, with wrong clocks, restarts, outdated records and writers of an earlier release. */
#include "tests/unit/agent/agent_fake.h"

#define KEY "node/a"
#define DAY_S 86400

static uint64_t unix_s(void)
{
	return agent_unix_ms() / 1000;
}

/* The record of another node replaces the one that this node has. */
static void receive(uint8_t kind, const uint8_t *value, int len)
{
	static uint64_t counter;
	struct node_key *by;

	counter += 1000;
	assert_int_equal(node_key_from_seed((uint8_t[SEAL_KEY_BYTES]){2}, &by), 0);
	offer(by, (struct record){.kind = kind, .seq = counter}, KEY, value, len);
	node_key_free(by);
}

static void receive_drain(uint64_t expires_unix_s)
{
	struct model_override o = {.is_drained = true, .expires_unix_s = expires_unix_s};
	uint8_t buf[RECORD_VALUE_MAX];

	receive(MODEL_KIND_OVERRIDE, buf, model_override_encode(&o, buf, sizeof(buf)));
}

static void receive_countdown(uint64_t drain_id, uint64_t left_s)
{
	struct model_countdown c = {drain_id, left_s * 1000};
	uint8_t buf[RECORD_VALUE_MAX];

	receive(MODEL_KIND_COUNTDOWN, buf, model_countdown_encode(&c, buf, sizeof(buf)));
}

static const struct model_countdown *countdown(void)
{
	const union fact_value *v =
		agent_fact_find(current->agent, NULL, MODEL_KIND_COUNTDOWN, KEY);

	return v ? &v->countdown : NULL;
}

static uint64_t version_of(uint8_t kind)
{
	struct record r;

	assert_true(agent_record_get(current->agent, kind, KEY, &r));
	return r.seq;
}

/* Lets the time pass, and asks the view from which routes are computed. */
static bool is_drained_after(unsigned int seconds)
{
	for (unsigned int i = 0; i < seconds; i++) {
		now_ms += 1000;
		agent_drains_tick(current->agent);
	}
	agent_ops_refresh(current->agent);
	return agent_world_node(current->agent->world, &current->agent->self)->is_drained;
}

static void order(bool is_drained, uint64_t seconds)
{
	agent_drain(current->agent, AGENT_DRAIN_NODE, "a", is_drained,
		    &(struct agent_order){.seconds = seconds}, &by_root);
	expect(0, is_drained ? "is draining" : "is no longer drained");
}

static void reboot_node(struct node *n)
{
	node_stop(n);
	now_ms = 5000;
	node_start(n, false);
}

static void test_drain_when_clocks_differ_then_it_lasts_its_duration(void **state)
{
	const uint64_t expiry[] = {unix_s() + 900, unix_s() - DAY_S, unix_s() + DAY_S, 900};

	node_start(*state, false);
	for (size_t i = 0; i < 8; i++) {
		bool is_drain_first = i < 4;
		uint64_t drain_version, countdown_version;

		if (is_drain_first)
			receive_drain(expiry[i % 4]);
		receive_countdown(expiry[i % 4], 900);
		if (!is_drain_first)
			receive_drain(expiry[i % 4]);
		drain_version = version_of(MODEL_KIND_OVERRIDE);
		assert_true(is_drained_after(0));
		assert_true(is_drained_after(100));
		countdown_version = version_of(MODEL_KIND_COUNTDOWN);
		assert_true(is_drained_after(799));
		assert_false(is_drained_after(1));
		assert_int_equal(countdown()->left_ms, 0);
		assert_false(is_drained_after(1000));
		assert_in_range(version_of(MODEL_KIND_COUNTDOWN) - countdown_version, 1, 90);
		assert_int_equal(version_of(MODEL_KIND_OVERRIDE), drain_version);
	}
	node_stop(*state);
}

static void test_drain_when_the_only_node_reboots_then_it_resumes_and_stays_expired(void **state)
{
	node_start(*state, false);
	order(true, 900);
	assert_true(is_drained_after(600));
	reboot_node(*state);
	assert_true(is_drained_after(299));
	assert_false(is_drained_after(13));
	reboot_node(*state);
	assert_false(is_drained_after(0));
	node_stop(*state);
}

static void test_countdown_when_outdated_then_ignored_and_corrected(void **state)
{
	node_start(*state, false);
	receive_countdown(7, 900);
	receive_drain(7);
	receive_countdown(7, 100);
	receive_countdown(7, 800);
	assert_true(is_drained_after(1));
	assert_int_equal(countdown()->left_ms, 99000);
	receive_countdown(6, 0);
	assert_true(is_drained_after(1));
	assert_int_equal(countdown()->drain_id, 6);
	assert_true(is_drained_after(2));
	assert_int_equal(countdown()->drain_id, 7);
	assert_false(is_drained_after(96));
	order(true, 0);
	receive_countdown(7, 0);
	assert_true(is_drained_after(100));
	node_stop(*state);
}

/* The wall clock hardly moves during this test, as if it were set back before each order. */
static void test_drain_when_renewed_with_the_same_expiry_then_it_starts_again(void **state)
{
	node_start(*state, false);
	for (int i = 0; i < 4; i++) {
		order(true, 10);
		assert_true(is_drained_after(9));
	}
	assert_false(is_drained_after(1));
	order(false, 0);
	assert_false(is_drained_after(61));
	assert_null(countdown());
	node_stop(*state);
}

static void test_drain_when_of_an_earlier_release_then_the_wall_clock_counts(void **state)
{
	node_start(*state, false);
	receive_countdown(7, 0);
	receive_drain(unix_s() + DAY_S);
	assert_true(is_drained_after(10));
	receive_drain(unix_s() - 1);
	assert_false(is_drained_after(10));
	assert_int_equal(countdown()->drain_id, 7); /* this node's clock must not affect others */
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_drain_when_clocks_differ_then_it_lasts_its_duration),
		CASE(test_drain_when_the_only_node_reboots_then_it_resumes_and_stays_expired),
		CASE(test_countdown_when_outdated_then_ignored_and_corrected),
		CASE(test_drain_when_renewed_with_the_same_expiry_then_it_starts_again),
		CASE(test_drain_when_of_an_earlier_release_then_the_wall_clock_counts),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
