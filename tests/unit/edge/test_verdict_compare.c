/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What one port's flows show beside its past and its siblings, and when it asks for a candidate. */
#include "tests/unit/edge/port_player.h"

static void test_the_flows_of_a_failed_sibling_do_not_count_as_added_junk(void **state)
{
	const struct verdict_flows more = {
		.counts = {.asked = 5, .served = 1}, .witnesses = 5, .is_usual = true};

	(void)state;
	begin(UDP);
	for (unsigned ms = 0; ms < 10000; ms += STEP_MS)
		serve(0);
	for (unsigned ms = 0; ms < 4000; ms += STEP_MS)
		verdict_history_add(&history, &more, now_ms += STEP_MS);
	verdict_compare(&port, now_ms);
	assert_false(verdict_falls_short(&port));
	port.sibling.legacy = 1;
	verdict_compare(&port, now_ms);
	assert_true(verdict_falls_short(&port));
}

static void test_flows_that_an_heir_has_served_before_hide_no_partial_loss(void **state)
{
	struct verdict_flows flow = {.counts.asked = 1, .witnesses = 1, .is_usual = true};

	(void)state;
	begin(UDP | FRESH);
	for (unsigned ms = 0; ms < 4000; ms += STEP_MS)
		serve(0);
	for (unsigned i = 1; i < 20; i++) {
		flow.counts.served = (float)(i % 5 == 0);
		verdict_history_add(&history, &flow, now_ms += STEP_MS);
	}
	port.sibling.legacy = 1;
	verdict_compare(&port, now_ms);
	assert_true(verdict_falls_short(&port));
	assert_int_equal(port.share.served, 3);
}

static void test_pinned_clients_of_a_sibling_that_has_restarted_are_no_added_junk(void **state)
{
	const struct verdict_flows more = {.counts.asked = 10, .witnesses = 10, .is_usual = true};

	(void)state;
	for (int is_pinned = 0; is_pinned < 2; is_pinned++) {
		begin(UDP);
		port.is_pinned = is_pinned;
		for (unsigned ms = 0; ms < 10000; ms += STEP_MS)
			serve(0);
		port.sibling.legacy = 1;
		verdict_compare(&port, now_ms);
		port.sibling.legacy = 0;
		for (unsigned ms = 0; ms < 4000; ms += STEP_MS)
			verdict_history_add(&history, &more, now_ms += STEP_MS);
		verdict_compare(&port, now_ms);
		assert_int_equal(port.share.has_more_flows, !is_pinned);
		assert_int_equal(port.share.is_inherited, is_pinned);
	}
}

static void test_a_one_way_port_awaits_no_client_from_a_faulty_sibling(void **state)
{
	const struct verdict_finding blocked = {.fault = FAULT_BLOCKED};

	(void)state;
	for (int is_faulty = 0; is_faulty < 2; is_faulty++) {
		begin(UDP | FRESH);
		verdict_hear_sibling(&port, 0, &(struct model_comparison){.is_faulty = is_faulty},
				     (struct verdict_relation){0});
		for (int i = 0; i < 3; i++)
			verdict_port_exam_end(&port, blocked, now_ms += VERDICT_ROUND_MS);
		assert_int_equal(port.fault, is_faulty ? FAULT_BLOCKED : FAULT_NONE);
	}
}

static void test_a_brief_past_without_long_polls_does_not_shield_a_silent_heir(void **state)
{
	(void)state;
	begin(UDP);
	port.is_pinned = true;
	history.asked_ms = now_ms;
	port.share = (struct verdict_share){.shortfall = VERDICT_SHARE_FELL,
					    .asked = 106,
					    .expected = 0.79f,
					    .evidence = 100,
					    .has_fallen = true,
					    .is_lasting = true,
					    .is_loss = true};
	port.sibling = (struct verdict_sibling){.is_serving = true, .count = 1, .share_count = 1};
	port.sibling.share_sum = port.sibling.share_max = port.sibling.peer_share_max = 0.64f;
	/* The flows may be junk of pinned strangers, of which the sibling gets a part. */
	assert_false(verdict_is_below_siblings(&port));
	port.sibling.has_failed = true;
	port.sibling.legacy = 0.64f;
	assert_true(verdict_is_below_siblings(&port));
}

static void test_handshakes_of_pinned_junk_do_not_fail_an_idle_backend(void **state)
{
	const struct scene junk = {.traits = ACCEPTS | STRANGER | ANSWERS_PROBES, .exam = {FOUND}};

	(void)state;
	begin(FRESH);
	port.is_pinned = true;
	verdict_port_admits(&port, &stranger);
	port.past.is_opener_witness = true;
	add_busy_sibling();
	port.sibling.is_serving = port.sibling.has_served = true;
	port.sibling.share_sum = port.sibling.share_max = port.sibling.peer_share_max = 0.43f;
	for (int i = 0; i < 60; i++)
		step(&junk, true);
	/* The junk ends, so the sibling's share recovers. */
	port.sibling.share_sum = port.sibling.share_max = port.sibling.peer_share_max = 0.93f;
	for (int i = 0; i < 12; i++)
		step(&junk, false);
	assert_int_equal(port.fault, FAULT_NONE);
	for (int i = 0; i < 12; i++)
		step(&junk, true);
	assert_int_equal(port.fault, FAULT_MUTE);
}

static void test_failed_connections_of_pinned_clients_need_no_candidate(void **state)
{
	const struct scene hang = {.traits = ACCEPTS | FAILS | ANSWERS_PROBES, .exam = {FOUND}};

	(void)state;
	for (int is_pinned = 0; is_pinned < 2; is_pinned++) {
		begin(FRESH);
		port.is_pinned = is_pinned;
		verdict_port_admits(&port, &client);
		port.sibling.count = 1;
		for (unsigned ms = 0; ms < 6000; ms += STEP_MS)
			step(&hang, true);
		assert_int_equal(port.fault, is_pinned ? FAULT_MUTE : FAULT_NONE);
	}
}

static void test_a_stalled_heir_of_a_two_way_service_does_not_read_in_batches(void **state)
{
	const struct scene stopped = {.traits = UDP, .exam = {ARRIVES, QUEUED}};

	(void)state;
	for (int is_heir = 0; is_heir < 2; is_heir++) {
		begin(UDP | FRESH);
		port.sibling.count = 1;
		port.sibling.has_fault = port.sibling.has_failed = is_heir;
		for (unsigned ms = 0; ms < 6000; ms += STEP_MS)
			step(&stopped, true);
		assert_int_equal(port.fault, is_heir ? FAULT_STALLED : FAULT_NONE);
	}
}

static void test_a_service_may_become_one_way_when_its_replying_backend_goes(void **state)
{
	const struct scene collector = {.traits = UDP, .exam = {ARRIVES}};

	(void)state;
	for (int has_replier = 0; has_replier < 2; has_replier++) {
		begin(UDP | FRESH);
		port.is_pinned = true;
		port.sibling.count = 1;
		port.sibling.legacy = 0.75f;
		verdict_port_admits(&port, &client);
		for (unsigned ms = 0; ms < 8000; ms += STEP_MS)
			step(&collector, true);
		assert_int_equal(port.fault, FAULT_MUTE);
		port.sibling.legacy = 0;
		port.sibling.has_served = has_replier;
		for (unsigned ms = 0; ms < 60000; ms += STEP_MS)
			step(&collector, true);
		assert_int_equal(port.fault, has_replier ? FAULT_MUTE : FAULT_NONE);
	}
}

static void test_one_burst_of_clients_does_not_set_the_expected_rate(void **state)
{
	(void)state;
	begin(UDP | FRESH);
	for (unsigned i = 0; i < 16; i++, now_ms += 1000) {
		struct verdict_flows f = {.counts = {.served = i ? 1 : 6}};

		f.counts.asked = i ? 200 : 6;
		verdict_history_add(&history, &f, now_ms);
	}
	assert_false(verdict_history_judge(&history, 0, 1, now_ms).is_loss);
}

static void test_a_comparison_is_not_prolonged_for_flows_that_reach_no_candidate(void **state)
{
	const struct scene junk = {.traits = UDP | STRANGER, .exam = {ARRIVES}};
	const struct scene scan = {.traits = UDP | STRANGER | REFUSES, .exam = {ABSENT}};

	(void)state;
	for (int is_scan = 0; is_scan < 2; is_scan++) {
		begin(UDP | FRESH | OPTIONAL);
		port.sibling.count = 1;
		for (unsigned ms = 0; ms < 20000; ms += STEP_MS) {
			step(is_scan ? &scan : &junk, true);
			if (ms == 6000)
				assert_true(verdict_wants_candidate(&port, now_ms));
			if (ms == 12000)
				assert_int_equal(verdict_wants_candidate(&port, now_ms), !is_scan);
		}
		assert_false(verdict_wants_candidate(&port, now_ms));
	}
}

static void test_a_scan_of_an_unused_port_moves_no_pinned_client(void **state)
{
	struct verdict_traffic t = {.sign = {[DP_SIGN_OPENED] = 1, [DP_SIGN_REFUSED] = 1},
				    .tally[DP_TALLY_ASKED] = 1};

	(void)state;
	begin(FRESH | OPTIONAL);
	port.is_pinned = true;
	port.sibling.count = 1;
	for (t.clients.asked = 1; t.clients.asked < 40; t.clients.asked++) {
		now_ms += STEP_MS;
		verdict_port_observe(&port, &t, now_ms);
		assert_false(verdict_wants_candidate(&port, now_ms));
	}
}

static void test_a_known_client_amid_a_flood_witnesses_only_its_own_flow(void **state)
{
	(void)state;
	begin(UDP);
	for (uint16_t i = 1; i <= 20; i++) {
		bool is_known = i % 8 == 0;
		struct verdict_traffic t = {.asked = stranger, .asked_bytes = REQUEST_BYTES};

		t.sign[DP_SIGN_OPENED] = t.sign[DP_SIGN_REQUEST] = 50;
		t.tally[DP_TALLY_ASKED] = 50;
		t.tally[DP_TALLY_SERVED] = t.sign[DP_SIGN_REPLY] = is_known;
		t.clients.asked = is_known ? verdict_client_tag(&client) : i;
		now_ms += STEP_MS;
		verdict_port_observe(&port, &t, now_ms);
	}
	assert_true(port.share.has_fallen);
	assert_false(port.share.is_witnessed);
}

static void test_junk_is_compared_with_one_region_only(void **state)
{
	const struct verdict_traffic junk = {.tally[DP_TALLY_ASKED] = 4};

	(void)state;
	begin(UDP);
	port.sibling = (struct verdict_sibling){
		.count = 2, .share_count = 1, .share_sum = 0.2f, .share_max = 0.2f};
	for (unsigned ms = 0; ms < 12000; ms += STEP_MS) {
		serve(0);
		verdict_port_observe(&port, &junk, now_ms);
		if (ms == 5000)
			assert_true(verdict_is_compared(&port, now_ms));
	}
	assert_false(verdict_is_compared(&port, now_ms));
}

static void test_a_reply_in_the_span_after_its_request_delays_no_fault(void **state)
{
	const struct verdict_flows request = {.counts.asked = 1, .witnesses = 1, .is_usual = true},
				   reply = {.counts.served = 1};

	(void)state;
	begin(FRESH);
	for (int i = 0; i < 5; i++, now_ms += 1000)
		serve(0);
	verdict_history_add(&history, &request, now_ms);
	verdict_history_add(&history, &reply, now_ms += 500);
	for (int i = 0; i < 4; i++)
		verdict_history_add(&history, &request, now_ms += 1000);
	verdict_compare(&port, now_ms + 1000);
	assert_true(verdict_falls_short(&port));
}

/* The siblings' shares are still those from before the junk. */
static void test_earlier_long_polls_do_not_make_new_junk_a_lasting_loss(void **state)
{
	const struct scene poll = {.traits = UDP | STRANGER, .exam = {ARRIVES}};
	struct verdict_traffic junk = {.tally[DP_TALLY_ASKED] = 3};

	(void)state;
	begin(UDP);
	for (unsigned ms = 0; ms < 6000; ms += STEP_MS)
		step(&poll, ms % 3000 == 1000);
	add_busy_sibling();
	for (junk.clients.asked = 1; junk.clients.asked <= 8; junk.clients.asked++) {
		now_ms += STEP_MS;
		verdict_port_observe(&port, &junk, now_ms);
		assert_false(verdict_falls_short(&port));
	}
}

static void test_replies_to_old_flows_do_not_make_their_clients_regular_ones(void **state)
{
	const struct verdict_traffic chatter = {.sign[DP_SIGN_REPLY] = 1};
	struct verdict_traffic lost = {.sign[DP_SIGN_OPENED] = 1, .tally[DP_TALLY_ASKED] = 1};

	(void)state;
	for (int is_regular = 0; is_regular < 2; is_regular++) {
		begin(FRESH);
		port.is_pinned = true;
		for (int i = 0; i < 12; i++) {
			if (is_regular || i < 2)
				serve(0);
			else
				verdict_port_observe(&port, &chatter, now_ms += STEP_MS);
		}
		add_busy_sibling();
		port.sibling.is_serving = true;
		for (lost.clients.asked = 1; lost.clients.asked <= 6; lost.clients.asked++)
			verdict_port_observe(&port, &lost, now_ms += 1000);
		assert_int_equal(verdict_is_below_siblings(&port), !is_regular);
	}
}

/* The siblings' shares recover when the junk ends, while this port may get no further flow. */
static void test_a_shortfall_ends_with_its_flows_although_the_port_yields(void **state)
{
	const struct verdict_flows lost = {.counts.asked = 4, .yielded = 0.5f};

	(void)state;
	begin(UDP);
	for (int i = 0; i < 6; i++)
		verdict_history_add(&history, &lost, now_ms += 1000);
	assert_true(verdict_history_judge(&history, 0, 1, now_ms + 2000).is_lasting);
	assert_false(verdict_history_judge(&history, 0, 1, now_ms + 5000).is_lasting);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_one_way_port_awaits_no_client_from_a_faulty_sibling),
		cmocka_unit_test(
			test_pinned_clients_of_a_sibling_that_has_restarted_are_no_added_junk),
		cmocka_unit_test(test_the_flows_of_a_failed_sibling_do_not_count_as_added_junk),
		cmocka_unit_test(
			test_a_brief_past_without_long_polls_does_not_shield_a_silent_heir),
		cmocka_unit_test(test_flows_that_an_heir_has_served_before_hide_no_partial_loss),
		cmocka_unit_test(test_handshakes_of_pinned_junk_do_not_fail_an_idle_backend),
		cmocka_unit_test(test_failed_connections_of_pinned_clients_need_no_candidate),
		cmocka_unit_test(test_a_stalled_heir_of_a_two_way_service_does_not_read_in_batches),
		cmocka_unit_test(test_a_service_may_become_one_way_when_its_replying_backend_goes),
		cmocka_unit_test(test_one_burst_of_clients_does_not_set_the_expected_rate),
		cmocka_unit_test(
			test_a_comparison_is_not_prolonged_for_flows_that_reach_no_candidate),
		cmocka_unit_test(test_a_scan_of_an_unused_port_moves_no_pinned_client),
		cmocka_unit_test(test_a_known_client_amid_a_flood_witnesses_only_its_own_flow),
		cmocka_unit_test(test_junk_is_compared_with_one_region_only),
		cmocka_unit_test(test_replies_to_old_flows_do_not_make_their_clients_regular_ones),
		cmocka_unit_test(test_a_shortfall_ends_with_its_flows_although_the_port_yields),
		cmocka_unit_test(test_a_reply_in_the_span_after_its_request_delays_no_fault),
		cmocka_unit_test(test_earlier_long_polls_do_not_make_new_junk_a_lasting_loss),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
