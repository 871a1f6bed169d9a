/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* No operation answers as if all were done when the core has refused one of its writes. */
#include <arpa/inet.h>

#include "gossip/core/records/record_table.h"
#include "tests/unit/agent/agent_fake.h"

#define BACKEND "web/10.80.0.1:80"
#define OVERRIDE "backend/a/" BACKEND
#define NO_ROOM "too many deletions have not yet been confirmed"
#define UNKNOWN_KIND 100 /* shared, and of no meaning to the agent */

static void start_with_backend(struct node *n)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 80);

	node_start(n, false);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
}

static void drain(bool is_drained, int status, const char *part)
{
	agent_backend_drain(current->agent, BACKEND, is_drained, &by_me, &by_root);
	expect(status, part);
}

static bool is_draining(void)
{
	return agent_own_find(current->agent, BACKEND)->model.is_draining;
}

static bool has_override(const char *key)
{
	return agent_fact_find(current->agent, NULL, MODEL_KIND_OVERRIDE, key);
}

static void use_up_deletions(void)
{
	char key[16];

	for (unsigned int i = 0; i < CORE_SHARED_TOMBSTONES_MAX; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		assert_int_equal(gossip_core_put(current->core, now_ms, UNKNOWN_KIND, key,
						 (const uint8_t *)"\x80", 1, false),
				 0);
		assert_int_equal(gossip_core_del(current->core, now_ms, UNKNOWN_KIND, key, false),
				 0);
	}
	pump();
}

static void test_ops_when_deletions_have_run_out_then_each_says_so(void **state)
{
	uint8_t buf[RECORD_VALUE_MAX];
	int len = model_override_encode(&(struct model_override){.is_drained = true}, buf,
					sizeof(buf));
	struct gossip_member dead = {.name = "b", .region = "r1", .pub = {7}, .state = GOSSIP_DEAD};

	start_with_backend(*state);
	node_id_of_pub(dead.pub, &dead.id);
	assert_int_equal(gossip_core_load_member(current->core, &dead), 0);
	assert_int_equal(gossip_core_put(current->core, now_ms, MODEL_KIND_OVERRIDE, "node/b", buf,
					 (size_t)len, true),
			 0);
	drain(true, 0, "is draining");
	agent_drain(current->agent, AGENT_DRAIN_NODE, "a", true, &by_me, &by_root);
	expect(0, "is draining");
	use_up_deletions();
	drain(false, -ENOSPC, NO_ROOM);
	assert_true(is_draining());
	assert_true(has_override(OVERRIDE));
	agent_drain(current->agent, AGENT_DRAIN_NODE, "a", false, &by_me, &by_root);
	expect(-ENOSPC, NO_ROOM);
	agent_service_rm(current->agent, "web", &by_root);
	expect(-ENOSPC, NO_ROOM);
	agent_backend_rm(current->agent, BACKEND, &by_root);
	expect(0, "removed; its drain could not be cleared: " NO_ROOM);
	agent_node_rm(current->agent, "b", &by_me, &by_root);
	expect(0, "its drains could not be cleared: " NO_ROOM);
	agent_node_restore(current->agent, "b", &by_root);
	expect(-ENOSPC, NO_ROOM);
	node_stop(*state);
}

static void test_drain_when_one_of_its_two_writes_fails_then_the_answer_is_true(void **state)
{
	start_with_backend(*state);
	sign_fails = 1;
	drain(true, -EIO, "can't be written");
	assert_false(is_draining());
	assert_false(has_override(OVERRIDE));
	sign_fails = 2;
	drain(true, 0, "is draining; author and reason are not recorded");
	assert_true(is_draining());
	drain(false, 0, "no longer drained");
	drain(true, 0, "is draining");
	sign_fails = 1;
	drain(false, -EIO, "can't be written");
	assert_true(is_draining());
	sign_fails = 2;
	drain(false, -EIO, "can't be written");
	drain(false, 0, "");
	assert_false(is_draining());
	assert_false(has_override(OVERRIDE));
	node_stop(*state);
}

static void test_key_tell_when_the_write_fails_then_the_next_call_writes(void **state)
{
	const uint8_t key[32] = {9};
	struct model_node told;
	uint32_t switch_ms;
	struct record r;

	node_start(*state, false);
	sign_fails = 1;
	assert_int_equal(agent_key_tell(current->agent, key, &switch_ms), -EIO);
	assert_int_equal(agent_key_tell(current->agent, key, &switch_ms), 0);
	assert_true(gossip_core_get_record(current->core, &current->agent->self, MODEL_KIND_NODE,
					   "node", &r));
	assert_int_equal(model_node_decode(r.value, r.value_len, &told), 0);
	assert_memory_equal(told.wg_pub, key, sizeof(key));
	node_stop(*state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_key_tell_when_the_write_fails_then_the_next_call_writes, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			test_ops_when_deletions_have_run_out_then_each_says_so, setup, teardown),
		cmocka_unit_test_setup_teardown(
			test_drain_when_one_of_its_two_writes_fails_then_the_answer_is_true, setup,
			teardown),
	};

	return cmocka_run_group_tests_name("agent_refused_writes", tests, setup_net, NULL);
}
