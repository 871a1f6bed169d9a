/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Faults that the served share cannot show: crash loops, one stuck listener, lost packets of guests, and UDP clients that keep their sockets. */
#include "tests/unit/edge/port_player.h"

static void run(const struct scene *s, unsigned duration_ms, bool has_requests)
{
	for (unsigned ms = 0; ms < duration_ms; ms += STEP_MS)
		step(s, has_requests);
}

/* ---- crash loops */

static const struct scene listening[] = {
	{.traits = ACCEPTS | ANSWERS_PROBES | CHATTER, .exam = {FOUND}},
	{.traits = UDP, .exam = {ARRIVES}},
};

static void crash_and_listen(const struct scene *s)
{
	const struct scene closed = {.traits = (s->traits & UDP) | REFUSES, .exam = {ABSENT}};

	step(&closed, true);
	verdict_port_convict(&port, (struct verdict_finding){.fault = FAULT_CLOSED}, now_ms);
	run(s, 4000, false);
}

static void test_an_application_that_crashes_again_without_serving_stays_out(void **state)
{
	(void)state;
	for (const struct scene *s = listening; s < listening + 2; s++) {
		begin(s->traits);
		crash_and_listen(s);
		assert_int_equal(port.fault, FAULT_NONE);
		run(s, 1000, true);
		for (int i = 0; i < 20; i++) {
			crash_and_listen(s);
			assert_int_equal(port.fault, FAULT_MUTE);
			assert_int_equal(verdict_port_trial_pct(&port, now_ms), 0);
		}
		run(s, 20000, false);
		assert_int_not_equal(verdict_port_trial_pct(&port, now_ms), 0);
		serve(0);
		assert_int_equal(port.fault, FAULT_NONE);
	}
}

/* A sibling of the last release does not say whether it has served promptly, and a faulty one is not asked. */
static void test_a_crash_loop_without_a_past_stays_out_if_a_sibling_has_replied(void **state)
{
	const struct verdict_sibling siblings[] = {
		{.count = 1, .is_serving = true}, {.count = 1, .has_failed = true}, {.count = 1}};

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		begin(listening->traits | FRESH);
		port.sibling = siblings[i];
		crash_and_listen(listening);
		run(listening, 1000, true);
		crash_and_listen(listening);
		assert_int_equal(port.fault, i < 2 ? FAULT_MUTE : FAULT_NONE);
	}
}

static void test_an_application_that_has_served_or_had_no_client_returns_at_once(void **state)
{
	(void)state;
	for (const struct scene *s = listening; s < listening + 2; s++) {
		begin(s->traits);
		for (int i = 0; i < 6; i++) {
			crash_and_listen(s);
			assert_int_equal(port.fault, FAULT_NONE);
			if (i % 2) {
				serve(0);
				run(s, 1000, true);
			}
		}
	}
}

/* ---- listeners that share a port */

static void serve_and_look(struct model_queues q)
{
	serve(0);
	verdict_port_note_queues(&port, q, now_ms);
}

static void test_a_stuck_listener_is_a_fault_until_its_queue_shrinks(void **state)
{
	(void)state;
	begin(0);
	for (uint32_t i = 1; i <= 12; i++) {
		assert_int_equal(port.fault, FAULT_NONE);
		serve_and_look((struct model_queues){2 | i % 2, i, true, 4});
	}
	serve(0);
	run(listening, 5000, false);
	verdict_port_pass_check(&port, false, now_ms); /* another listener has answered it */
	assert_int_equal(port.fault, FAULT_STALLED);
	verdict_port_note_queues(&port, (struct model_queues){.has_idle = true}, now_ms);
	run(listening, 2000, false);
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_a_brief_queue_at_the_working_listener_hides_no_stuck_one(void **state)
{
	(void)state;
	begin(0);
	for (uint32_t i = 1; i <= 18; i++)
		serve_and_look((struct model_queues){i % 8 ? 2 : 3, i, i % 8 != 0, 2});
	assert_int_equal(port.fault, FAULT_STALLED);
}

static void test_busy_listeners_are_not_stuck(void **state)
{
	(void)state;
	for (int kind = 0; kind < 5; kind++) {
		begin(0);
		for (uint32_t i = 0; i < 100; i++) {
			const struct model_queues kinds[] = {
				{3, 9 + i, false, 4},	   /* all are overloaded */
				{1u << i % 3, 9, true, 4}, /* they take turns */
				{1, 9 + i % 8, true, 4},   /* one reads in batches */
				{1, 2, true, 4},	   /* its queue stays short */
				{1, 9 + i, i % 2 == 0, 4}, /* the others are often busy too */
			};

			serve_and_look(kinds[kind]);
			assert_int_equal(port.fault, FAULT_NONE);
		}
	}
}

static void test_a_passing_check_ends_a_silence_but_no_partial_loss(void **state)
{
	const struct verdict_finding proven = {
		.fault = FAULT_PARTIAL, .needs_clients = true, .is_shortfall = true};

	(void)state;
	for (int served = 0; served <= 4; served += 4) {
		begin(0);
		port.share = (struct verdict_share){VERDICT_SHARE_FELL, .asked = 20,
						    .served = (float)served, .expected = 1};
		verdict_port_convict(&port, proven, now_ms);
		verdict_port_pass_check(&port, false, now_ms);
		assert_int_equal(port.fault, served ? FAULT_PARTIAL : FAULT_NONE);
	}
}

/* ---- UDP sessions */

/* The clients take turns, and each step has one request. */
static void converse(unsigned duration_ms, unsigned clients, bool has_replies)
{
	for (unsigned i = 0; i < duration_ms / STEP_MS; i++) {
		struct verdict_traffic t = {.asked = client, .asked_bytes = REQUEST_BYTES};

		t.asked.b[5] = (uint8_t)(i % clients);
		t.sign[DP_SIGN_REQUEST] = 1;
		t.sign[DP_SIGN_REPLY] = has_replies;
		if (has_replies)
			t.served = t.asked;
		verdict_port_observe(&port, &t, now_ms);
		step(&listening[1], false);
	}
}

static void test_clients_that_keep_their_sockets_show_a_mute_application(void **state)
{
	(void)state;
	begin(UDP);
	converse(10000, 4, true);
	converse(8500, 4, false);
	assert_int_equal(port.fault, FAULT_MUTE);
	converse(STEP_MS, 4, true);
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_sessions_that_expect_no_reply_are_no_fault(void **state)
{
	(void)state;
	begin(UDP); /* one client uploads */
	converse(10000, 4, true);
	converse(20000, 1, false);
	assert_int_equal(port.fault, FAULT_NONE);

	begin(UDP); /* only handshakes have got replies */
	converse(3000, 2, true);
	converse(20000, 2, false);
	assert_int_equal(port.fault, FAULT_NONE);

	begin(UDP); /* many clients send rare keepalives */
	converse(10000, 30, true);
	converse(30000, 30, false);
	assert_int_equal(port.fault, FAULT_NONE);

	begin(UDP); /* replies have paused before */
	converse(10000, 4, true);
	converse(5000, 4, false);
	converse(1000, 4, true);
	converse(12000, 4, false);
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_an_earlier_pause_of_replies_is_forgotten(void **state)
{
	(void)state;
	begin(UDP);
	converse(10000, 4, true);
	converse(5000, 4, false);
	converse(1200000, 4, true);
	converse(8500, 4, false);
	assert_int_equal(port.fault, FAULT_MUTE);
}

static void test_a_pod_that_the_host_cannot_reach_is_not_closed(void **state)
{
	const struct verdict_exam exam = {ABSENT, .is_answer_due = true};

	(void)state;
	begin(0);
	verdict_port_exam_begin(&port, now_ms);
	port.past.visibility = VERDICT_UNTESTED;
	port.fault = FAULT_SILENT;
	port.round.sign[DP_SIGN_PROBE_SENT] = 6;
	port.round.sign[DP_SIGN_REFUSED] = 30;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_SILENT);
	port.round.sign[DP_SIGN_PROBE_REFUSED] = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_CLOSED);
}

static void test_a_round_of_long_polls_does_not_hide_that_a_container_loses_replies(void **state)
{
	const struct verdict_exam exam = {FOUND, .is_guest = true, .udp_received = 3,
					  .udp_sent = 1};

	(void)state;
	begin(UDP);
	verdict_port_exam_begin(&port, now_ms);
	port.share = (struct verdict_share){
		.shortfall = VERDICT_SHARE_FELL, .expected = 0.7f, .may_have_polls = true};
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_REQUEST] = 3;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).stop, FAULT_MUTE);
	port.past.stop = FAULT_REPLY_LOST;
	port.past.stop_ms = now_ms;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).stop, FAULT_REPLY_LOST);
}

static void test_a_containers_replies_between_examinations_name_the_hop(void **state)
{
	static const struct {
		const char *name;
		uint64_t received, sent, ago_ms;
		enum fault want;
	} rows[] = {
		{"a lost reply and a long poll", 2, 1, 1000, FAULT_REPLY_LOST},
		{"no reply", 2, 0, 1000, FAULT_MUTE},
		{"too few replies", 9, 1, 1000, FAULT_MUTE},
		{"other traffic", 2, 9, 1000, FAULT_MUTE},
		{"replies from before the silence", 2, 1, 9000, FAULT_MUTE},
	};
	const struct scene silent = {.traits = UDP | NO_PROBES | STRANGER,
				     .exam = {FOUND, .is_guest = true, .udp_received = 3}};
	const struct verdict_exam idle = {FOUND, .is_guest = true};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		begin(UDP);
		run(&silent, 5000, true);
		add_busy_sibling();
		verdict_note_guest_datagrams(&port, rows[i].received, rows[i].sent,
					     now_ms - rows[i].ago_ms, now_ms);
		verdict_port_exam_begin(&port, now_ms);
		if (verdict_examine(&port, &idle, now_ms).fault != rows[i].want)
			fail_msg("%s", rows[i].name);
	}
}

static void test_a_connection_that_was_briefly_quiet_counts_as_one_flow(void **state)
{
	const struct verdict_traffic old_flow = {
		.sign = {[DP_SIGN_REQUEST] = 1, [DP_SIGN_REPLY] = 1}};
	const struct verdict_traffic handshake = {
		.sign = {[DP_SIGN_OPENED] = 1, [DP_SIGN_ACCEPTED] = 1},
		.tally = {[DP_TALLY_QUIET] = 1, [DP_TALLY_ACCEPTED] = 1}};
	const struct verdict_traffic served = {
		.sign = {[DP_SIGN_REQUEST] = 1, [DP_SIGN_REPLY] = 1, [DP_SIGN_ACKED] = 1},
		.tally = {[DP_TALLY_QUIET] = -1, [DP_TALLY_ASKED] = 1, [DP_TALLY_SERVED] = 1}};
	const struct verdict_finding partial = {
		.fault = FAULT_BLOCKED, .needs_clients = true, .is_shortfall = true};

	(void)state;
	begin(0);
	port.share = (struct verdict_share){
		.shortfall = VERDICT_SHARE_FELL, .asked = 8, .served = 2, .expected = 1};
	verdict_port_convict(&port, partial, now_ms);
	for (int i = 0; i < 10; i++) {
		verdict_port_observe(&port, &old_flow, now_ms += STEP_MS);
		verdict_port_observe(&port, &handshake, now_ms += STEP_MS);
		verdict_port_observe(&port, &served, now_ms += STEP_MS);
	}
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_one_unreachable_host_convicts_a_nat_rule_at_any_moment(void **state)
{
	const struct scene working = {.traits = UDP, .exam = {ARRIVES}},
			   reported = {.traits = UDP | ANSWERS_PROBES | NO_WAY, .exam = {ARRIVES}},
			   stale = {.traits = UDP | ANSWERS_PROBES, .exam = {ARRIVES}};

	(void)state;
	for (unsigned working_ms = 2000; working_ms < 6000; working_ms += STEP_MS) {
		begin(UDP | FRESH);
		port.past.visibility = VERDICT_VISIBLE;
		run(&working, working_ms, true);
		assert_int_equal(port.fault, FAULT_NONE);
		step(&reported, true);
		run(&stale, 3 * VERDICT_ROUND_MS, true);
		assert_int_equal(port.fault, FAULT_SILENT);
	}
}

static void test_a_container_that_gets_a_later_request_is_not_blocked(void **state)
{
	const struct scene silent = {.traits = UDP | NO_PROBES | STRANGER,
				     .exam = {FOUND, .is_guest = true, .udp_received = 3}};
	const struct verdict_exam replying = {FOUND, .is_guest = true, .udp_received = 1,
					      .udp_sent = 1};

	(void)state;
	begin(UDP);
	run(&silent, 5000, true);
	add_busy_sibling();
	port.silence.findings = 1;
	port.silence.found = FAULT_BLOCKED;
	verdict_port_exam_begin(&port, now_ms);
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_REQUEST] = 1;
	assert_int_equal(verdict_examine(&port, &replying, now_ms).fault, FAULT_REPLY_LOST);
}

static void test_unacknowledged_connections_that_hold_all_places_are_blocked(void **state)
{
	const struct scene stuck = {.traits = ONE_FLOW | ANSWERS_PROBES, .exam = {ARRIVES}};
	const struct verdict_traffic refusal = {.has_turned_away = true, .was_full = true};

	(void)state;
	begin(0);
	add_busy_sibling();
	for (unsigned ms = 0; ms < 8000 && !port.fault; ms += STEP_MS) {
		verdict_port_observe(&port, &refusal, now_ms);
		step(&stuck, true);
	}
	assert_int_equal(port.fault, FAULT_BLOCKED);
	/* Its clients have left, so the backend may only be full. */
	for (unsigned ms = 0; ms < 90000; ms += STEP_MS) {
		verdict_port_observe(&port, &refusal, now_ms);
		step(&stuck, false);
	}
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_a_repaired_port_that_is_full_of_working_connections_recovers(void **state)
{
	const struct scene stuck = {.traits = ONE_FLOW | ANSWERS_PROBES, .exam = {ARRIVES}};
	const struct verdict_traffic full = {.was_full = true};
	/* A prompt reply carries the acknowledgment of its request. It may be observed a tick later. */
	const struct verdict_traffic dialogue[] = {
		{.sign = {[DP_SIGN_REQUEST] = 1, [DP_SIGN_REPLY] = 1}, .was_full = true},
		{.sign[DP_SIGN_REQUEST] = 1, .was_full = true},
		{.sign[DP_SIGN_REPLY] = 1, .was_full = true}};

	(void)state;
	begin(0);
	add_busy_sibling();
	for (unsigned ms = 0; ms < 8000 && !port.fault; ms += STEP_MS) {
		verdict_port_observe(&port, &full, now_ms);
		step(&stuck, true);
	}
	assert_int_equal(port.fault, FAULT_BLOCKED);
	for (unsigned ms = 0; ms < 70000; ms += STEP_MS) {
		verdict_port_observe(&port, &dialogue[ms / STEP_MS % 3], now_ms);
		step(&stuck, false);
	}
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_a_full_port_is_not_blamed_for_requests_from_before_its_repair(void **state)
{
	const struct scene blocked = {.traits = ONE_FLOW};
	const struct scene repaired = {.traits = ANSWERS_PROBES, .exam = {ARRIVES}};
	const struct verdict_traffic full = {.was_full = true};

	(void)state;
	begin(0);
	add_busy_sibling();
	for (unsigned ms = 0; ms < 8000; ms += STEP_MS) {
		verdict_port_observe(&port, &full, now_ms);
		step(&blocked, true);
	}
	assert_true(port.is_confirmed);
	for (unsigned ms = 0; ms < 20000; ms += STEP_MS) {
		verdict_port_observe(&port, &full, now_ms);
		step(&repaired, false);
		if (ms > 2 * VERDICT_ROUND_MS)
			assert_int_equal(port.fault, FAULT_NONE);
	}
}

static void test_a_kernel_that_has_stopped_acknowledging_explains_a_partial_loss(void **state)
{
	const struct verdict_exam passed = {ARRIVES};

	(void)state;
	for (int has_lost_replies = 0; has_lost_replies < 2; has_lost_replies++) {
		begin_shortfall(0);
		port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
		port.past.lost_reply_ms[1] = has_lost_replies ? now_ms : 0;
		port.past.unacked_ms = now_ms + 1;
		port.past.requested_ms = now_ms += 2000;
		assert_int_equal(verdict_examine(&port, &passed, now_ms).fault, FAULT_BLOCKED);
	}
}

static void test_a_new_port_that_cannot_be_reached_is_silent_if_a_sibling_serves(void **state)
{
	const struct scene silent = {.traits = UDP | FRESH | NO_PROBES, .exam = {ABSENT}};

	(void)state;
	for (int is_unreachable = 0; is_unreachable < 2; is_unreachable++) {
		begin(silent.traits);
		run(&silent, 5000, true);
		add_busy_sibling();
		port.past.refused_ms = now_ms;
		if (is_unreachable)
			verdict_note_unreachable(&port, now_ms);
		verdict_port_exam_begin(&port, now_ms);
		assert_int_equal(verdict_examine(&port, &silent.exam, now_ms).fault,
				 is_unreachable ? FAULT_SILENT : FAULT_NONE);
	}
}

static void
test_junk_that_an_idle_container_receives_from_a_pinned_stranger_is_no_fault(void **state)
{
	const struct scene s = {.traits = UDP | FRESH | NO_PROBES | SIBLING | STRANGER,
				.exam = {FOUND, .is_guest = true, .udp_received = 3}};

	(void)state;
	begin(s.traits);
	port.is_pinned = true;
	verdict_port_admits(&port, &stranger);
	run(&s, 10000, true);
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_a_mute_application_that_restarts_and_stays_mute_keeps_its_fault(void **state)
{
	const struct scene mute = {.traits = ACCEPTS | ANSWERS_PROBES, .exam = {FOUND}};
	const struct scene closed = {.traits = REFUSES, .exam = {ABSENT}};

	(void)state;
	begin(mute.traits);
	run(&mute, 6000, true);
	assert_int_equal(port.fault, FAULT_MUTE);
	run(&closed, 2000, true);
	assert_int_equal(port.fault, FAULT_CLOSED);
	/* An examination may find the new socket before the next client does. */
	for (unsigned ms = 0; ms < 5000; ms += STEP_MS) {
		step(&mute, ms > 2 * VERDICT_ROUND_MS);
		assert_int_not_equal(port.fault, FAULT_NONE);
	}
	serve(0);
	serve(0);
	assert_int_equal(port.fault, FAULT_NONE);
}

/* The container's other port gets datagrams throughout. */
static void examine_one_way_port(uint32_t requests, uint32_t probes, bool do_probes_pass)
{
	const struct verdict_exam x = {FOUND, .is_guest = true, .udp_received = 2,
				       .has_arrived = probes && do_probes_pass,
				       .filtered = requests + (do_probes_pass ? 0 : probes)};

	verdict_port_exam_begin(&port, now_ms);
	port.round.sign[DP_SIGN_REQUEST] = port.round.sign[DP_SIGN_OPENED] = requests;
	port.round.sign[DP_SIGN_PROBE_SENT] = probes;
	now_ms += VERDICT_ROUND_MS;
	verdict_port_exam_end(&port, verdict_examine(&port, &x, now_ms), now_ms);
}

static void test_rare_datagrams_do_not_delay_the_fault_of_a_blocked_one_way_port(void **state)
{
	(void)state;
	for (int has_allow_list = 0; has_allow_list < 2; has_allow_list++) {
		begin(UDP | FRESH);
		verdict_port_admits(&port, &client);
		port.silence.since_ms = now_ms;
		examine_one_way_port(1, 0, has_allow_list);
		assert_int_equal(port.examine_ms, now_ms);
		examine_one_way_port(0, 1, has_allow_list);
		assert_int_equal(port.examine_ms, now_ms);
		examine_one_way_port(1, 1, has_allow_list);
		assert_int_equal(port.examine_ms > now_ms, has_allow_list);
		examine_one_way_port(0, 1, has_allow_list);
		examine_one_way_port(0, 1, has_allow_list);
		assert_int_equal(port.fault, has_allow_list ? FAULT_NONE : FAULT_BLOCKED);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_repaired_port_that_is_full_of_working_connections_recovers),
		cmocka_unit_test(
			test_a_full_port_is_not_blamed_for_requests_from_before_its_repair),
		cmocka_unit_test(
			test_a_mute_application_that_restarts_and_stays_mute_keeps_its_fault),
		cmocka_unit_test(
			test_junk_that_an_idle_container_receives_from_a_pinned_stranger_is_no_fault),
		cmocka_unit_test(
			test_a_round_of_long_polls_does_not_hide_that_a_container_loses_replies),
		cmocka_unit_test(test_a_containers_replies_between_examinations_name_the_hop),
		cmocka_unit_test(test_a_connection_that_was_briefly_quiet_counts_as_one_flow),
		cmocka_unit_test(test_one_unreachable_host_convicts_a_nat_rule_at_any_moment),
		cmocka_unit_test(test_unacknowledged_connections_that_hold_all_places_are_blocked),
		cmocka_unit_test(
			test_a_kernel_that_has_stopped_acknowledging_explains_a_partial_loss),
		cmocka_unit_test(test_a_container_that_gets_a_later_request_is_not_blocked),
		cmocka_unit_test(
			test_a_new_port_that_cannot_be_reached_is_silent_if_a_sibling_serves),
		cmocka_unit_test(test_a_pod_that_the_host_cannot_reach_is_not_closed),
		cmocka_unit_test(test_an_application_that_crashes_again_without_serving_stays_out),
		cmocka_unit_test(
			test_an_application_that_has_served_or_had_no_client_returns_at_once),
		cmocka_unit_test(
			test_a_crash_loop_without_a_past_stays_out_if_a_sibling_has_replied),
		cmocka_unit_test(test_a_stuck_listener_is_a_fault_until_its_queue_shrinks),
		cmocka_unit_test(test_a_passing_check_ends_a_silence_but_no_partial_loss),
		cmocka_unit_test(
			test_rare_datagrams_do_not_delay_the_fault_of_a_blocked_one_way_port),
		cmocka_unit_test(test_a_brief_queue_at_the_working_listener_hides_no_stuck_one),
		cmocka_unit_test(test_busy_listeners_are_not_stuck),
		cmocka_unit_test(test_clients_that_keep_their_sockets_show_a_mute_application),
		cmocka_unit_test(test_sessions_that_expect_no_reply_are_no_fault),
		cmocka_unit_test(test_an_earlier_pause_of_replies_is_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
