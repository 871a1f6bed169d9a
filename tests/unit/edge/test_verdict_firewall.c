/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Examinations of a port behind a firewall: is the firewall an allow list or a fault? */
#include "tests/unit/edge/port_player.h"

static void test_one_briefly_queued_connection_does_not_disprove_an_allow_list(void **state)
{
	struct verdict_exam exam = {ARRIVES, .queued = 1};

	(void)state;
	begin_shortfall(0);
	port.share.is_witnessed = false;
	port.sibling.share_max = port.sibling.share_sum = port.sibling.peer_share_max = 0.9f;
	port.past.unaccepted_ms = now_ms;
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
	exam.queued_before = 2;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
}

static void test_old_replies_do_not_hide_the_retest_of_a_port_that_gets_only_syns(void **state)
{
	const struct scene s = {.traits = ACCEPTS | ANSWERS_PROBES | NO_ACKS, .exam = {FOUND}};
	const struct verdict_traffic flow = {.sign = {[DP_SIGN_OPENED] = 1,
						      [DP_SIGN_ACCEPTED] = 1,
						      [DP_SIGN_REQUEST] = 1,
						      [DP_SIGN_REPLY] = 1},
					     .tally = {[DP_TALLY_QUIET] = 1}};

	(void)state;
	begin(s.traits);
	for (unsigned ms = 0; ms < 15000; ms += STEP_MS)
		step(&s, !port.fault);
	assert_int_equal(port.fault, FAULT_BLOCKED);
	assert_true(verdict_port_trial_pct(&port, now_ms) > 1);
	verdict_port_observe(&port, &flow, now_ms);
	assert_int_equal(verdict_port_trial_pct(&port, now_ms), 1);
}

static void test_a_first_syn_ack_is_no_repeat_although_its_syn_was_observed_earlier(void **state)
{
	const struct verdict_traffic syn = {.sign[DP_SIGN_OPENED] = 1};
	const struct verdict_traffic first = {.sign[DP_SIGN_ACCEPTED] = 1,
					      .tally[DP_TALLY_ACCEPTED] = 1};
	const struct verdict_traffic repeated = {.sign[DP_SIGN_ACCEPTED] = 1};

	(void)state;
	begin(0);
	verdict_port_observe(&port, &syn, now_ms);
	verdict_port_observe(&port, &first, now_ms);
	assert_int_equal(port.past.repeats, 0);
	verdict_port_observe(&port, &repeated, now_ms);
	assert_int_equal(port.past.repeats, 1);
}

static void test_an_allow_list_counts_although_its_strangers_came_between_examinations(void **state)
{
	const struct verdict_traffic syn = {.sign[DP_SIGN_OPENED] = 1};
	const struct verdict_exam exam = {ARRIVES};
	struct verdict_share share;

	(void)state;
	for (int ignored = 0; ignored < 4; ignored++) {
		begin_shortfall(0);
		share = port.share;
		share.since_ms = now_ms++;
		port.past.ignored_syns = 0;
		for (int i = 0; i < ignored; i++)
			verdict_port_observe(&port, &syn, now_ms);
		verdict_port_exam_begin(&port, now_ms);
		port.share = share;
		port.share.is_witnessed = false;
		port.sibling.share_max = port.sibling.peer_share_max = port.sibling.share_sum = 1;
		port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_ACCEPTED] = 2;
		port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
		assert_int_equal(verdict_examine(&port, &exam, now_ms).fault,
				 ignored < 2 ? FAULT_PARTIAL : FAULT_NONE);
	}
}

static void test_an_allow_list_that_admits_half_is_no_fault_of_the_application(void **state)
{
	const struct verdict_exam exam = {ARRIVES};

	(void)state;
	begin_shortfall(0);
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_ACCEPTED] = 15;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
	port.round.sign[DP_SIGN_ACCEPTED] = 8;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
}

static void test_the_first_admitted_client_is_not_blamed_for_dropped_strangers(void **state)
{
	const struct scene dropped = {.traits = STRANGER | ANSWERS_PROBES, .exam = {ARRIVES}};

	(void)state;
	begin(SIBLING);
	add_busy_sibling();
	for (unsigned ms = 0; ms < 10000; ms += STEP_MS)
		step(&dropped, true);
	assert_true(verdict_falls_short(&port));
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_ACCEPTED] = 1;
	port.past.accepted_ms = now_ms;
	assert_int_equal(verdict_examine(&port, &dropped.exam, now_ms).fault, FAULT_NONE);
}

static void test_a_container_is_not_blamed_when_its_filtered_strangers_leave(void **state)
{
	const struct scene filtered = {.traits = UDP | NO_PROBES | STRANGER | CHATTER,
				       .exam = {FOUND, .is_guest = true, .filtered = 3}};
	const struct verdict_exam old_flows = {FOUND, .is_guest = true, .udp_received = 2};

	(void)state;
	begin(UDP | SIBLING);
	add_busy_sibling();
	for (unsigned ms = 0; ms < 10000; ms += STEP_MS)
		step(&filtered, true);
	assert_true(verdict_falls_short(&port));
	assert_int_equal(port.fault, FAULT_NONE);
	verdict_port_exam_begin(&port, now_ms);
	port.round.sign[DP_SIGN_REQUEST] = port.round.sign[DP_SIGN_REPLY] = 2;
	assert_int_equal(verdict_examine(&port, &old_flows, now_ms).fault, FAULT_NONE);
}

static void test_a_host_is_not_blamed_when_its_allow_list_goes_after_the_strangers(void **state)
{
	const struct scene dropped = {.traits = UDP | NO_PROBES | STRANGER,
				      .exam = {ARRIVES, .is_selective = true}};
	const struct verdict_exam open = {ARRIVES};

	(void)state;
	begin(UDP | SIBLING);
	add_busy_sibling();
	for (unsigned ms = 0; ms < 10000; ms += STEP_MS)
		step(&dropped, true);
	assert_true(verdict_falls_short(&port));
	assert_int_equal(port.fault, FAULT_NONE);
	verdict_port_exam_begin(&port, now_ms);
	assert_int_equal(verdict_examine(&port, &open, now_ms).fault, FAULT_NONE);

	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_REQUEST] = 1;
	assert_int_equal(verdict_examine(&port, &open, now_ms).fault, FAULT_MUTE);
}

static void test_a_firewall_that_blocks_several_usual_clients_is_no_allow_list(void **state)
{
	const struct verdict_exam exam = {FOUND, .is_answer_due = true, .is_selective = true,
					  .admits_no_client = true};

	(void)state;
	for (int has_one_client = 0; has_one_client < 2; has_one_client++) {
		begin_shortfall(0);
		port.share.served = 0;
		port.share.has_one_client = has_one_client;
		port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
		assert_int_equal(verdict_examine(&port, &exam, now_ms).fault,
				 has_one_client ? FAULT_NONE : FAULT_BLOCKED);
	}
}

static void test_a_container_that_gets_all_probes_has_no_firewall(void **state)
{
	struct verdict_exam exam = {SELECTIVE_GUEST, .is_answer_due = true,
				    .admits_no_client = true, .udp_received = 4, .udp_sent = 1};

	(void)state;
	begin_shortfall(UDP);
	port.share.served = 0;
	port.round = (struct verdict_round){.sign[DP_SIGN_PROBE_SENT] = 4,
					    .sign[DP_SIGN_PROBE_ANSWERED] = 1};
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
	exam.udp_received = 3;
	exam.filtered = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);
}

static void test_an_allow_list_explains_the_shortfall_after_its_strangers_have_left(void **state)
{
	const struct verdict_exam exam = {ARRIVES};

	(void)state;
	begin_shortfall(0);
	add_busy_sibling();
	port.share.is_witnessed = false;
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	port.round.sign[DP_SIGN_OPENED] = 13;
	port.round.sign[DP_SIGN_ACCEPTED] = 7;
	verdict_port_exam_end(&port, verdict_examine(&port, &exam, now_ms), now_ms);
	port.round.sign[DP_SIGN_OPENED] = 7;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
}

static void
test_a_check_without_acknowledgements_shows_a_firewall_unless_the_queue_is_full(void **state)
{
	struct verdict_exam exam = {ARRIVES, .is_answer_due = true,
				    .is_check_unacknowledged = true};

	(void)state;
	begin(0);
	verdict_port_exam_begin(&port, now_ms);
	port.round.sign[DP_SIGN_PROBE_SENT] = port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);
	exam.queued = 9;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
	exam = (struct verdict_exam){.is_answer_due = true, .is_check_unacknowledged = true};
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_one_briefly_queued_connection_does_not_disprove_an_allow_list),
		cmocka_unit_test(
			test_old_replies_do_not_hide_the_retest_of_a_port_that_gets_only_syns),
		cmocka_unit_test(
			test_an_allow_list_counts_although_its_strangers_came_between_examinations),
		cmocka_unit_test(
			test_an_allow_list_that_admits_half_is_no_fault_of_the_application),
		cmocka_unit_test(
			test_the_first_admitted_client_is_not_blamed_for_dropped_strangers),
		cmocka_unit_test(test_a_container_is_not_blamed_when_its_filtered_strangers_leave),
		cmocka_unit_test(
			test_a_host_is_not_blamed_when_its_allow_list_goes_after_the_strangers),
		cmocka_unit_test(
			test_a_firewall_that_blocks_several_usual_clients_is_no_allow_list),
		cmocka_unit_test(
			test_a_first_syn_ack_is_no_repeat_although_its_syn_was_observed_earlier),
		cmocka_unit_test(test_a_container_that_gets_all_probes_has_no_firewall),
		cmocka_unit_test(
			test_an_allow_list_explains_the_shortfall_after_its_strangers_have_left),
		cmocka_unit_test(
			test_a_check_without_acknowledgements_shows_a_firewall_unless_the_queue_is_full),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
