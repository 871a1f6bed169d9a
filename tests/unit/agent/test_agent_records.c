/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What operators ask of a node, and what becomes of it in records: refused with a reason, or whole, and kept. With a real core and store. */
#include "gossip/core/records/records.h"
#include "tests/unit/agent/agent_fake.h"

#define KIND_OF_NOBODY 5 /* an own record's kind, none of ours */

static void test_open_when_alone_then_makes_one_seed_and_keeps_it(void **state)
{
	struct node *n = *state;
	struct model_seed seed;

	node_start(n, true);
	assert_null(agent_seed(n->agent));
	now_ms += 2500;
	turn_until(has_seed);
	seed = *agent_seed(n->agent);
	node_stop(n);
	node_start(n, true);
	assert_non_null(agent_seed(n->agent));
	assert_memory_equal(&seed, agent_seed(n->agent), sizeof(seed));
	node_stop(n);
}

static void test_service_add_when_wrong_then_refused_with_a_reason(void **state)
{
	struct model_service s;

	node_start(*state, false);
	s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53);
	add_service(&s, 0, "service dns added");
	add_service(&s, -EEXIST, "service dns already exists");
	s = service("other", "198.51.100.1", IPPROTO_UDP, 50, 60);
	add_service(&s, -EEXIST, "vip 198.51.100.1 udp/53 belongs to service dns");
	s = service("other", "198.51.100.1", IPPROTO_TCP, 53, 53);
	add_service(&s, 0, "service other added");
	s = service("Bad_Name", "198.51.100.2", IPPROTO_TCP, 53, 53);
	add_service(&s, -EINVAL, "got 'Bad_Name'");
	s = service("lo", "127.0.0.1", IPPROTO_TCP, 53, 53);
	add_service(&s, -EINVAL, "127.0.0.1");
	s = service("mesh", "10.80.0.1", IPPROTO_TCP, 53, 53);
	add_service(&s, -EINVAL, "mesh address of node a");
	s = service("rev", "198.51.100.2", IPPROTO_TCP, 60, 50);
	add_service(&s, -EINVAL, "tcp/60-50");
	s = service("outside", "203.0.113.1", IPPROTO_TCP, 53, 53);
	add_service(&s, 0, "outside this node's vip_prefix");
	agent_service_rm(current->agent, "nobody", &by_root);
	expect(-ENOENT, "no service nobody");
	agent_service_rm(current->agent, "dns", &by_root);
	expect(0, "service dns removed");
	s = service("again", "198.51.100.1", IPPROTO_UDP, 53, 53);
	add_service(&s, 0, "service again added");
	node_stop(*state);
}

static void test_backend_add_when_wrong_then_refused_with_a_reason(void **state)
{
	struct model_service s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 54);
	struct model_backend b;

	node_start(*state, false);
	b = backend("dns", "10.80.0.1", 5353);
	add_backend(&b, -ENOENT, "no service dns");
	add_service(&s, 0, "");
	b = backend("dns", "127.0.0.1", 5353);
	add_backend(&b, -EINVAL, "loopback");
	b = backend("dns", "fd80::1", 5353);
	add_backend(&b, -EINVAL, "no IPv6 VIP");
	b = backend("dns", "10.80.0.7", 5353);
	add_backend(&b, -EHOSTUNREACH, "eagt-u0");
	b = backend("dns", "10.80.0.1", 65535);
	add_backend(&b, -EINVAL, "above 65535");
	b = backend("dns", "10.80.0.1", 5353);
	b.weight = 0;
	add_backend(&b, -EINVAL, "weight");
	b = backend("dns", "10.80.0.1", 5353);
	add_backend(&b, 0, "backend dns/10.80.0.1:5353 added");
	add_backend(&b, -EEXIST, "already exists");
	agent_backend_edit(current->agent,
			   &(struct agent_backend_edit){.spec = "dns/10.80.0.9:1", .weight = 5},
			   &by_root);
	expect(-ENOENT, "no backend dns/10.80.0.9:1");
	agent_backend_edit(
		current->agent,
		&(struct agent_backend_edit){.spec = "dns/10.80.0.1:5353", .weight = 250},
		&by_root);
	expect(0, "now has weight 250 (was 100)");
	agent_backend_rm(current->agent, "dns/10.80.0.9:1", &by_root);
	expect(-ENOENT, "no backend dns/10.80.0.9:1");
	agent_backend_rm(current->agent, "what", &by_root);
	expect(-EINVAL, "got 'what'");
	agent_backend_rm(current->agent, "b/dns/10.80.0.1:5353", &by_root);
	expect(-ENOENT, "node b has no backend");
	agent_backend_rm(current->agent, "a/dns/10.80.0.1:5353", &by_root);
	expect(0, "removed");
	node_stop(*state);
}

/* What the table of records has no room for is refused whole: nothing stays behind, so that it can be tried again. */
static void test_backend_add_when_records_are_full_then_nothing_stays(void **state)
{
	static const uint8_t empty_map = 0x80;
	struct model_service s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53);
	struct model_backend b = backend("dns", "10.80.0.1", 5353);
	int err = 0;

	node_start(*state, false);
	add_service(&s, 0, "");
	for (unsigned i = 0; !err && i < 1u << 20; i++) {
		char key[32];

		snprintf(key, sizeof(key), "fill-%u", i);
		err = gossip_core_put(current->core, now_ms, KIND_OF_NOBODY, key, &empty_map, 1,
				      false);
	}
	assert_int_equal(err, -ENOSPC);
	for (int i = 0; i < 2; i++) {
		add_backend(&b, -ENOSPC, "can't be written");
		assert_int_equal(current->agent->backends->own_count, 0);
	}
	node_stop(*state);
}

static void test_record_when_unreadable_then_former_stays_and_is_shown(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct gossip_event ev = {.kind = GOSSIP_EV_RECORD};
	static const uint8_t poison[] = {0x81, 0xa1, 'x', 0xc1};
	struct agent_view v;

	node_start(*state, false);
	add_service(&s, 0, "");
	ev.record = (struct record){.kind = MODEL_KIND_SERVICE,
				    .seq = 99,
				    .key = (const uint8_t *)"web",
				    .key_len = 3,
				    .value = poison,
				    .value_len = sizeof(poison)};
	assert_int_equal(agent_record_apply(current->agent, &ev.record, NULL), AGENT_SAME);
	agent_look(current->agent, &v);
	assert_int_equal(v.view->service_count, 1);
	assert_int_equal(own_problems()->count, 1);
	assert_non_null(strstr(own_problems()->entry[0].text, "service record"));
	assert_non_null(strstr(own_problems()->entry[0].text, "web"));
	assert_non_null(strstr(own_problems()->entry[0].text, "previous version"));
	for (int i = 0; i < 200; i++) {
		char key[32];

		ev.record.key_len = (size_t)snprintf(key, sizeof(key), "s%d", i);
		ev.record.key = (const uint8_t *)key;
		assert_int_equal(agent_record_apply(current->agent, &ev.record, NULL), AGENT_SAME);
	}
	assert_int_equal(poison_count(current->agent->poison), POISON_HELD_MAX);
	node_stop(*state);
}

static void test_backend_when_restated_then_the_view_shares_its_new_record(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	struct node *n = *state;
	struct agent_view v;
	struct record r;

	node_start(n, true);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	for (int round = 0; round < 2; round++) {
		agent_look(n->agent, &v);
		assert_true(gossip_core_get_record(n->core, &n->agent->self, MODEL_KIND_BACKEND,
						   "web/10.80.0.1:8080", &r));
		assert_ptr_equal(v.view->backend[0].value, r.value);
		gossip_core_set_generation(n->core, agent_now_ms(n->agent), r.generation + 1);
		agent_pump(n->agent);
	}
	node_stop(n);
}

static void test_drain_when_own_then_no_rows_and_undrain_brings_them_back(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	struct agent_view v;

	node_start(*state, true);
	fwd_connect(DP_ABI_VERSION);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	agent_look(current->agent, &v);
	assert_int_equal(v.routes->entry_count, 1);
	assert_int_not_equal(v.routes->entry[0].row_count, 0);
	agent_backend_drain(current->agent, "web/10.80.0.1:8080", true, &by_me, &by_root);
	expect(0, "is draining");
	agent_look(current->agent, &v);
	assert_int_equal(v.routes->entry[0].row_count, 0);
	agent_backend_drain(current->agent, "web/10.80.0.1:8080", true, &by_me, &by_root);
	expect(0, "nothing to change");
	agent_backend_drain(current->agent, "a/web/10.80.0.1:8080", false, &by_me, &by_root);
	expect(0, "no longer drained");
	agent_look(current->agent, &v);
	assert_int_not_equal(v.routes->entry[0].row_count, 0);
	node_stop(*state);
}

static bool has_rows(void)
{
	struct agent_view v;

	agent_look(current->agent, &v);
	return v.routes->entry_count && v.routes->entry[0].row_count;
}

/* The order stands in two records: what the backend says of itself, and who said why. */
static void test_drain_when_taken_back_elsewhere_or_removed_then_nothing_is_left(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);

	node_start(*state, true);
	fwd_connect(DP_ABI_VERSION);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	agent_backend_drain(current->agent, "web/10.80.0.1:8080", true, &by_me, &by_root);
	expect(0, "is draining");
	assert_false(has_rows());
	hear(&current->agent->self, MODEL_KIND_OVERRIDE, "backend/a/web/10.80.0.1:8080", NULL, -1);
	turn_until(has_rows);
	agent_backend_drain(current->agent, "web/10.80.0.1:8080", true, &by_me, &by_root);
	expect(0, "is draining");
	agent_backend_rm(current->agent, "web/10.80.0.1:8080", &by_root);
	expect(0, "removed");
	add_backend(&b, 0, "");
	turn_until(has_rows);
	node_stop(*state);
}

static int last_status;
static void on_second(int status, const char *text, void *arg)
{
	(void)text;
	(void)arg;
	last_status = status;
}

/* Both came before the loop turned. */
static void test_service_add_when_two_at_once_then_the_second_is_refused(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);

	node_ready(*state);
	agent_service_add(current->agent, &s, &by_root);
	agent_service_add(current->agent, &s, &(struct agent_request){.cb = on_second});
	assert_int_equal(last_status, -EEXIST);
	expect(0, "added");
	node_stop(*state);
}

/* Tokens are given out in turn: is one of this slot among those of a whole round? */
static bool is_slot_given(uint32_t slot, uint32_t *ret_token)
{
	uint32_t token;

	for (uint32_t i = 1; i < DP_LOCAL_MAX; i++) {
		assert_int_equal(agent_token_new(current->agent, &token), 0);
		if (DP_TOKEN_SLOT(token) != slot)
			continue;
		*ret_token = token;
		return true;
	}
	return false;
}

static void test_token_when_freed_then_rests_and_counts_on(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	uint32_t first, second = 0;

	node_start(*state, false);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	first = TAILQ_FIRST(&current->agent->backends->own)->model.token;
	agent_backend_rm(current->agent, "web/10.80.0.1:8080", &by_root);
	expect(0, "");
	assert_false(is_slot_given(DP_TOKEN_SLOT(first), &second));
	now_ms += AGENT_TOKEN_REUSE_MS + 1;
	assert_true(is_slot_given(DP_TOKEN_SLOT(first), &second));
	assert_int_equal(DP_TOKEN_USE(second), (DP_TOKEN_USE(first) + 1) & 0x3ff);
	node_stop(*state);
}

static void test_service_add_when_disk_is_full_then_accepted_not_durable(void **state)
{
	struct model_service s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53);
	struct rlimit was, none;
	struct agent_view v;

	node_start(*state, false);
	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &was), 0);
	none = was;
	none.rlim_cur = 0;
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &none), 0);
	add_service(&s, 0, "accepted, not durable");
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &was), 0);
	agent_look(current->agent, &v);
	assert_int_equal(v.view->service_count, 1);
	node_stop(*state);
}

static bool has_saved_all(void)
{
	struct store_status st;

	store_get_status(current->store, &st);
	return !st.queued && st.refused == current->agent->shell->saved_refused;
}

/* The queue is full of deletions of records that have come and gone while the disk was full. */
static void test_changes_when_the_queue_overflows_then_saved_after_the_repair(void **state)
{
	struct model_service old = service("old", "198.51.100.1", IPPROTO_UDP, 53, 53);
	struct model_service new = service("new", "198.51.100.2", IPPROTO_UDP, 53, 53);
	struct rlimit was, none;
	struct agent_view v;
	char key[16];
	int err = 0;

	node_start(*state, false);
	add_service(&old, 0, "");
	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &was), 0);
	none = (struct rlimit){0, was.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &none), 0);
	for (unsigned int i = 0; !err; i++) {
		struct record gone = {.kind = MODEL_KIND_FILTER, .key = (const uint8_t *)key};

		gone.key_len = (size_t)snprintf(key, sizeof(key), "%u", i);
		err = store_delete_record(current->store, &gone, NULL, NULL);
	}
	assert_int_equal(agent_del(current->agent, MODEL_KIND_SERVICE, "old", false), 0);
	add_service(&new, 0, "accepted, not durable");
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &was), 0);
	agent_save_check(current->agent);
	assert_true(current->core->records->is_unsaved);
	turn_until(has_saved_all);
	agent_save_check(current->agent);
	assert_false(current->core->records->is_unsaved);
	node_stop(*state);
	node_start(*state, false);
	agent_compute(current->agent);
	agent_look(current->agent, &v);
	assert_int_equal(v.view->service_count, 1);
	assert_string_equal(v.view->service[0].name, "new");
	node_stop(*state);
}

/* The store has its say after the agent is gone. One write is on its way, so that the generation's waits behind it. */
static void test_close_when_a_generation_is_being_stored_then_it_is_forgotten(void **state)
{
	struct model_service s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53);
	const struct gossip_event ev = {.kind = GOSSIP_EV_GENERATION, .generation = 5000};

	node_start(*state, false);
	agent_service_add(current->agent, &s, &by_root);
	agent_event(&ev, current->agent);
	node_stop(*state);
	expect(-ECANCELED, "stopping");
}

static void test_problem_when_the_database_was_deleted_then_for_a_minute(void **state)
{
	struct model_service s = service("dns", "192.0.2.53", IPPROTO_UDP, 53, 53);
	struct node *n = *state;
	struct agent_view v;
	char path[96];

	node_start(n, false);
	snprintf(path, sizeof(path), "%s/edge.db", n->dir);
	assert_int_equal(unlink(path), 0);
	add_service(&s, 0, "added");
	agent_look(n->agent, &v);
	assert_int_equal(own_problems()->count, 1);
	assert_non_null(strstr(own_problems()->entry[0].text, "edge.db was deleted"));
	now_ms += 61000;
	agent_look(n->agent, &v);
	assert_int_equal(own_problems()->count, 0);
	node_stop(n);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_problem_when_the_database_was_deleted_then_for_a_minute),
		CASE(test_open_when_alone_then_makes_one_seed_and_keeps_it),
		CASE(test_service_add_when_wrong_then_refused_with_a_reason),
		CASE(test_backend_add_when_wrong_then_refused_with_a_reason),
		CASE(test_backend_add_when_records_are_full_then_nothing_stays),
		CASE(test_record_when_unreadable_then_former_stays_and_is_shown),
		CASE(test_backend_when_restated_then_the_view_shares_its_new_record),
		CASE(test_drain_when_own_then_no_rows_and_undrain_brings_them_back),
		CASE(test_drain_when_taken_back_elsewhere_or_removed_then_nothing_is_left),
		CASE(test_service_add_when_two_at_once_then_the_second_is_refused),
		CASE(test_token_when_freed_then_rests_and_counts_on),
		CASE(test_service_add_when_disk_is_full_then_accepted_not_durable),
		CASE(test_changes_when_the_queue_overflows_then_saved_after_the_repair),
		CASE(test_close_when_a_generation_is_being_stored_then_it_is_forgotten),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
