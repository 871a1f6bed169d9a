/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A node that has started anew, and perhaps without its records. */
#include "tests/unit/agent/agent_fake.h"

#define KEY "web/10.80.0.1:8080"

static void shown(uint8_t kind, uint64_t seq, const uint8_t *value, int len)
{
	offer(current->key, (struct record){.kind = kind, .generation = 900, .seq = seq}, KEY,
	      value, len);
}

static void show_backend(uint64_t seq, uint16_t weight)
{
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	uint8_t buf[RECORD_VALUE_MAX];

	b.token = DP_TOKEN(7, 1);
	b.weight = weight;
	shown(MODEL_KIND_BACKEND, seq, buf, model_backend_encode(&b, buf, sizeof(buf)));
}

static void
test_recall_when_a_backend_is_shown_then_it_is_checked_until_one_knows_better(void **state)
{
	struct model_health h = {.state = MODEL_HEALTH_PASSING};
	uint8_t buf[RECORD_VALUE_MAX];
	struct node *n = *state;
	struct record r;

	n->has_lost_records = true;
	node_start(n, true);
	show_backend(1, 70);
	assert_null(agent_own_find(n->agent, KEY));
	shown(MODEL_KIND_HEALTH, 2, buf, model_health_encode(&h, buf, sizeof(buf)));
	assert_int_equal(agent_own_find(n->agent, KEY)->health.state, MODEL_HEALTH_PASSING);
	assert_non_null(agent_own_find(n->agent, KEY)->check);
	show_backend(3, 30);
	assert_int_equal(agent_own_find(n->agent, KEY)->model.weight, 30);
	assert_int_equal(agent_own_find(n->agent, KEY)->model.token, DP_TOKEN(7, 1));
	shown(MODEL_KIND_BACKEND, 4, NULL, 0);
	assert_int_equal(n->agent->backends->own_count, 0);
	assert_false(gossip_core_get_record(n->core, &n->agent->self, MODEL_KIND_HEALTH, KEY, &r));
	assert_true(gossip_core_is_recalling(n->core));
	node_stop(n);
}

static void pour(const struct node_id *writer, unsigned int count)
{
	while (count--)
		hear(writer, 62, "other", (const uint8_t *)"\x80", 1);
}

static void test_write_when_lost_records_pour_in_then_the_maps_wait_for_their_end(void **state)
{
	struct node_id other;
	struct agent *a;

	node_start(*state, true);
	a = current->agent;
	other = add_member(9, "r1");
	now_ms += 3000;
	turn_until(has_seed);
	a->cfg.has_lost_records = true; /* its own are back already */
	for (int i = 0; i < 10; i++) {
		pour(&other, 1000);
		if (!i)
			fwd_connect(DP_ABI_VERSION);
		now_ms += 4000;
		agent_compute(a);
		assert_false(maps->self.ready);
	}
	pour(&other, 999);
	now_ms += 1000;
	agent_compute(a);
	assert_true(maps->self.ready);
	pour(&other, 1000);
	assert_false(agent_awaits_own(a));
	node_stop(*state);
}

static void test_write_when_the_store_has_lost_the_proxy_tag_then_the_maps_keep_it(void **state)
{
	const uint32_t tag = 0x7a67;

	node_start(*state, true);
	maps->self.proxy_tag = tag;
	now_ms += 3000;
	turn_until(has_seed);
	fwd_connect(DP_ABI_VERSION);
	agent_compute(current->agent);
	assert_true(maps->self.ready);
	assert_int_equal(maps->self.proxy_tag, tag);
	node_stop(*state);
	node_start(*state, true);
	assert_int_equal(current->agent->backends->proxy_tag, tag);
	node_stop(*state);
}

static void test_tables_when_said_before_a_restart_then_they_do_not_count(void **state)
{
	const uint8_t key_seed[SEAL_KEY_BYTES] = {9};
	struct agent_tables t = {.is_written = true};
	uint8_t value[RECORD_VALUE_MAX];
	int len = agent_tables_encode(&t, value, sizeof(value));
	struct node_key *key;
	struct node_id other;

	node_ready(*state);
	other = add_member(9, "r1"); /* of generation 5 */
	assert_int_equal(node_key_from_seed(key_seed, &key), 0);
	for (uint64_t generation = 4; generation <= 5; generation++) {
		offer(key,
		      (struct record){
			      .kind = AGENT_KIND_TABLES, .generation = generation, .seq = 1},
		      "tables", value, len);
		assert_int_equal(agent_tables_of(current->agent, &other, &t), generation == 5);
	}
	node_key_free(key);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_recall_when_a_backend_is_shown_then_it_is_checked_until_one_knows_better),
		CASE(test_write_when_lost_records_pour_in_then_the_maps_wait_for_their_end),
		CASE(test_write_when_the_store_has_lost_the_proxy_tag_then_the_maps_keep_it),
		CASE(test_tables_when_said_before_a_restart_then_they_do_not_count),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
