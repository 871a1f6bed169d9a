/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What a node tells the others of its own problems. */
#include "tests/unit/agent/agent_fake.h"

static void second_passes(void)
{
	now_ms += 1000;
	agent_status_tick(current->agent);
}

static bool told(struct model_trouble *ret_trouble)
{
	struct gossip_member self;

	assert_true(gossip_core_member_get(current->core, &current->agent->self, &self));
	return agent_trouble_of(current->agent, &self, ret_trouble);
}

static uint64_t version(void)
{
	struct record r;

	assert_true(gossip_core_get_record(current->core, &current->agent->self, MODEL_KIND_TROUBLE,
					   MODEL_TROUBLE_KEY, &r));
	return r.seq;
}

static void test_trouble_when_it_lasts_then_it_is_told_once_and_taken_back(void **state)
{
	struct model_trouble t;
	uint64_t first;

	node_ready(*state);
	second_passes();
	agent_files_trouble(current->agent, "line 1 is wrong\033[2J");
	second_passes();
	assert_false(told(&t));
	second_passes();
	assert_true(told(&t));
	assert_int_equal(t.count, 1);
	assert_string_equal(t.text[0], "line 1 is wrong?[2J");
	first = version();
	agent_files_trouble(current->agent, "line 2 is wrong\033[2J"); /* a figure is no news */
	second_passes();
	assert_int_equal(version(), first);
	snprintf(current->agent->link->vip_text, AGENT_TEXT_MAX, "a VIP is refused");
	fwd_cfg.down_cb("it is gone", fwd_cfg.arg);
	second_passes();
	second_passes();
	assert_true(told(&t));
	assert_string_equal(t.text[1], "edgefwd is not connected: it is gone");
	assert_int_equal(t.problem[0], PROBLEM_SERVICE_FILE);
	assert_int_equal(t.problem[1], PROBLEM_FORWARDER_DISCONNECTED);
	assert_int_equal(t.left_out, 1);
	agent_files_trouble(current->agent, "");
	current->agent->link->vip_text[0] = 0;
	fwd_connect(DP_ABI_VERSION);
	second_passes();
	assert_false(told(&t));
	node_stop(*state);
}

static void test_trouble_when_of_another_start_then_it_does_not_count(void **state)
{
	struct model_trouble t;
	struct gossip_member self;

	node_ready(*state);
	assert_int_equal(agent_trouble_tell(current->agent, (enum problem[]){PROBLEM_STORE_BROKEN},
					    (const char *[]){"wrong"}, 1),
			 0);
	assert_true(gossip_core_member_get(current->core, &current->agent->self, &self));
	assert_true(agent_trouble_of(current->agent, &self, &t));
	assert_int_equal(t.problem[0], PROBLEM_STORE_BROKEN);
	assert_string_equal(t.text[0], "wrong [the store is broken]"); /* for older nodes */
	self.boot_nonce++;
	assert_false(agent_trouble_of(current->agent, &self, &t));
	node_stop(*state);
	node_ready(*state); /* the store has it, and the problem is over */
	second_passes();
	assert_false(told(&t));
	node_stop(*state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_trouble_when_it_lasts_then_it_is_told_once_and_taken_back, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			test_trouble_when_of_another_start_then_it_does_not_count, setup, teardown),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
