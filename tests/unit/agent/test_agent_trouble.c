/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What a node tells the others of its own problems. */
#include "tests/unit/agent/agent_fake.h"

static void second_passes(void)
{
	now_ms += 1000;
	agent_status_tick(current->agent);
}

static struct problem_list told;

/* Reads the records as another node would. */
static size_t read_told(uint64_t nonce_offset)
{
	struct gossip_member self;

	assert_true(gossip_core_member_get(current->core, &current->agent->self, &self));
	self.boot_nonce += nonce_offset;
	problem_list_clear(&told);
	agent_trouble_of(current->agent, &self, &told);
	return told.count;
}

static struct record record_of(const char *key)
{
	struct record r;

	assert_true(gossip_core_get_record(current->core, &current->agent->self, MODEL_KIND_TROUBLE,
					   key, &r));
	return r;
}

static size_t problem_events(const char *part)
{
	const struct report_event *e;
	uint64_t cursor = 0;
	size_t count = 0;

	while ((e = report_event_next(current->agent->reports, &cursor)))
		count += !strcmp(e->kind, "problem") && strstr(e->text, part);
	return count;
}

static void edgefwd_replies(uint8_t index, struct fwd_problem problem, const char *text)
{
	struct fwd_msg request = {.kind = FWD_TROUBLE, .verb = index};
	struct fwd_msg reply = {.kind = FWD_REPLY, .problem = problem};

	reply.data_bytes = (uint16_t)snprintf((char *)reply.data, sizeof(reply.data), "%s", text);
	fwd_cfg.reply_cb(&request, &reply, fwd_cfg.arg);
}

static void test_trouble_when_it_lasts_then_it_is_told_once_and_taken_back(void **state)
{
	uint64_t first;
	size_t events;

	node_ready(*state);
	second_passes();
	agent_files_trouble(current->agent, "line 1 is wrong\033[2J");
	second_passes();
	assert_int_equal(read_told(0), 0);
	second_passes();
	assert_int_equal(read_told(0), 1);
	assert_string_equal(told.entry[0].text, "line 1 is wrong?[2J");
	first = record_of("trouble/0").seq;
	events = problem_events("");
	now_ms += 10000;
	second_passes();
	agent_files_trouble(current->agent, "another text");
	second_passes();
	assert_int_equal(record_of("trouble/0").seq, first);
	now_ms += 10000;
	second_passes();
	assert_int_equal(read_told(0), 1);
	assert_string_equal(told.entry[0].text, "another text");
	assert_int_equal(problem_events(""), events);
	agent_files_trouble(current->agent, "");
	second_passes();
	assert_int_equal(read_told(0), 0);
	node_stop(*state);
}

static void test_trouble_when_there_are_many_then_all_are_told_worst_first(void **state)
{
	struct model_trouble t;
	struct record r;
	uint64_t first;
	size_t events;

	node_ready(*state);
	agent_files_trouble(current->agent, "wrong");
	second_passes();
	second_passes();
	first = record_of("trouble/0").seq;
	events = problem_events("");
	edgefwd_replies(0, (struct fwd_problem){"attach_failed", "br0", PROBLEM_HOP_WAY_BACK, 3},
			"br0");
	edgefwd_replies(1, (struct fwd_problem){"uplink_down", "eth1", PROBLEM_HOP_EDGE, 3},
			"eth1");
	edgefwd_replies(2, (struct fwd_problem){"uplink_down", "eth2", PROBLEM_HOP_EDGE, 3},
			"eth2");
	second_passes();
	second_passes();
	assert_int_equal(read_told(0), 4);
	assert_int_equal(told.entry[0].id, PROBLEM_ATTACH_FAILED);
	assert_int_equal(told.entry[0].hop, PROBLEM_HOP_WAY_BACK);
	assert_string_equal(told.entry[3].item, "eth2");
	assert_int_equal(record_of("trouble/0").seq, first);
	/* An older release reads only this record. */
	r = record_of(MODEL_TROUBLE_KEY);
	assert_int_equal(model_trouble_decode(r.value, r.value_len, &t), 0);
	assert_int_equal(t.problem[0], PROBLEM_ATTACH_FAILED);
	assert_int_equal(t.left_out, 2);
	/* A subject that differs only in a digit gets its own event. */
	edgefwd_replies(0, (struct fwd_problem){"uplink_down", "eth3", PROBLEM_HOP_EDGE, 1},
			"eth3");
	second_passes();
	assert_int_equal(problem_events(""), events + 7);
	assert_int_equal(problem_events(": eth"), 2); /* the ends */
	edgefwd_replies(0, (struct fwd_problem){0}, "from an older edgefwd");
	second_passes();
	second_passes();
	assert_int_equal(read_told(0), 2);
	assert_string_equal(told.entry[1].text, "from an older edgefwd");
	node_stop(*state);
}

static void test_trouble_when_an_older_release_wrote_it_then_it_is_read(void **state)
{
	struct problem_entry e = {.id = PROBLEM_STORE_BROKEN, .text = "wrong"};
	uint8_t buf[RECORD_VALUE_MAX];
	struct model_trouble t;
	struct record r;

	node_ready(*state);
	agent_trouble_tell(current->agent, &(struct problem_list){&e, 1, 3});
	r = record_of(MODEL_TROUBLE_KEY);
	assert_int_equal(model_trouble_decode(r.value, r.value_len, &t), 0);
	assert_string_equal(t.text[0], "wrong [the store is broken]");
	t.slots = 0;
	assert_int_equal(agent_put(current->agent, MODEL_KIND_TROUBLE, MODEL_TROUBLE_KEY, buf,
				   model_trouble_encode(&t, buf, sizeof(buf)), true),
			 0);
	assert_int_equal(read_told(0), 1);
	assert_string_equal(told.entry[0].text, "wrong");
	assert_int_equal(told.left_out, 3);
	node_stop(*state);
}

static void test_trouble_when_of_another_start_then_it_does_not_count(void **state)
{
	struct problem_entry e = {.id = PROBLEM_STORE_BROKEN, .text = "wrong"};
	struct record r;

	node_ready(*state);
	agent_trouble_tell(current->agent, &(struct problem_list){&e, 1, 0});
	assert_int_equal(read_told(0), 1);
	assert_int_equal(read_told(1), 0);
	node_stop(*state);
	node_ready(*state); /* the store has it, and the problem is over */
	second_passes();
	assert_int_equal(read_told(0), 0);
	assert_false(gossip_core_get_record(current->core, &current->agent->self,
					    MODEL_KIND_TROUBLE, "trouble/0", &r));
	node_stop(*state);
}

static void test_events_when_one_of_two_problems_ends_then_not_all_are_resolved(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);

	node_ready(*state);
	add_service(&s, 0, "");
	agent_compute(current->agent);
	agent_files_trouble(current->agent, "wrong");
	second_passes();
	agent_files_trouble(current->agent, "");
	second_passes();
	assert_int_equal(problem_events("web (IPv4) has no backend"), 1);
	assert_int_equal(problem_events("ended after 1.0 s: wrong"), 1);
	assert_int_equal(problem_events("all problems are resolved"), 0);
	agent_service_rm(current->agent, "web", &by_root);
	expect(0, "");
	agent_compute(current->agent);
	second_passes();
	second_passes();
	assert_int_equal(problem_events("ended after 2.0 s: service web (IPv4) has no backend"), 1);
	assert_int_equal(problem_events("all problems are resolved"), 1);
	node_stop(*state);
}

static void test_events_when_summaries_are_awaited_then_no_backend_is_missed_yet(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct node *n = *state;

	n->has_regions = true;
	node_ready(n);
	n->agent->cfg.has_seeds = true;
	n->agent->opened_ms = now_ms;
	add_service(&s, 0, "");
	agent_compute(n->agent);
	for (int second = 1; second <= 6; second++) {
		second_passes();
		assert_int_equal(problem_events("web (IPv4) has no backend"), second == 6);
	}
	node_stop(n);
}

static void test_events_when_the_mesh_is_met_late_then_its_records_are_awaited(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct node *n = *state;

	n->has_regions = true;
	node_ready(n);
	n->agent->cfg.has_seeds = true;
	for (int second = 0; second < 16; second++)
		second_passes();
	n->agent->met_ms = now_ms;
	s.policy.is_closed = true;
	add_service(&s, 0, "");
	agent_compute(n->agent);
	for (int second = 1; second <= 6; second++) {
		second_passes();
		assert_int_equal(problem_events("web (IPv4) has no backend"), second == 6);
		assert_int_equal(problem_events("web rejects all clients"), second == 6);
	}
	node_stop(n);
}

static void test_events_when_a_problem_changes_or_is_hidden_then_it_does_not_end(void **state)
{
	struct problem_entry e = {.id = PROBLEM_BACKEND_FAILING, .item = "a", .text = "first"};
	struct problem_list list = {&e, 1, 0};
	static struct open_problems open;

	node_ready(*state);
	problems_announce(current->agent, &open, &list);
	e.hop = PROBLEM_HOP_WORKER;
	problems_announce(current->agent, &open, &list);
	list.left_out = 1;
	e = (struct problem_entry){.id = PROBLEM_BACKEND_FAILING, .item = "b"};
	problems_announce(current->agent, &open, &list);
	e = (struct problem_entry){.id = PROBLEM_NO_BACKEND};
	problems_announce(current->agent, &open, &list);
	assert_int_equal(problem_events("first"), 1);
	list.left_out = 0;
	problems_announce(current->agent, &open, &list);
	assert_int_equal(problem_events("ended after 0 ms: first"), 1);
	node_stop(*state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_events_when_one_of_two_problems_ends_then_not_all_are_resolved, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			test_events_when_a_problem_changes_or_is_hidden_then_it_does_not_end, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			test_trouble_when_it_lasts_then_it_is_told_once_and_taken_back, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			test_trouble_when_there_are_many_then_all_are_told_worst_first, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			test_trouble_when_an_older_release_wrote_it_then_it_is_read, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			test_trouble_when_of_another_start_then_it_does_not_count, setup, teardown),
		cmocka_unit_test_setup_teardown(
			test_events_when_summaries_are_awaited_then_no_backend_is_missed_yet, setup,
			teardown),
		cmocka_unit_test_setup_teardown(
			test_events_when_the_mesh_is_met_late_then_its_records_are_awaited, setup,
			teardown),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
