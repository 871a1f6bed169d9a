/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Examinations of a port with long polls, which must neither cause a fault nor hide one. */
#include "tests/unit/edge/port_player.h"

static void test_a_full_sibling_may_hand_over_only_long_polls(void **state)
{
	const struct verdict_exam exam = {ARRIVES};
	const struct verdict_traffic gives_up = {.tally[DP_TALLY_ABANDONED] = 1};
	const struct verdict_traffic full = {
		.tally[DP_TALLY_SERVED] = 1, .clients.served = 1, .was_full = true};
	struct model_comparison told = {0};
	struct verdict_share share;

	(void)state;
	begin(0);
	verdict_port_observe(&port, &full, now_ms);
	verdict_port_describe(&port, 0, now_ms, &told);

	begin_shortfall(0);
	verdict_hear_sibling(&port, 0, &told, (struct verdict_relation){0});
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = port.round.sign[DP_SIGN_ACCEPTED] = 1;
	port.share.since_ms = port.past.requested_ms = now_ms;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);

	share = port.share;
	verdict_port_observe(&port, &gives_up, now_ms);
	port.share = share;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
}

/* The port serves another region's clients. The sibling serves all of its own, and half of its imported flows. */
static float share_of_distant_sibling(bool is_exporting)
{
	const struct verdict_traffic imports = {
		.tally = {[DP_TALLY_ASKED] = 1000, [DP_TALLY_IMPORT_ASKED] = 1000}};
	const struct model_comparison told = {.is_exporting = is_exporting,
					      .shares = model_served_shares_with(0, 0, 1),
					      .import_shares =
						      model_served_shares_with(0, 0, 0.5f)};

	begin(0);
	verdict_port_observe(&port, &imports, now_ms);
	verdict_hear_sibling(&port, 0, &told, (struct verdict_relation){0});
	return port.sibling.share_max;
}

static void test_imported_polls_are_not_compared_with_a_third_regions_clients(void **state)
{
	(void)state;
	assert_float_equal(share_of_distant_sibling(false), 0.5, 0.01);
	assert_float_equal(share_of_distant_sibling(true), 1, 0.01);
}

static enum fault examine_beside(struct model_comparison told, struct verdict_relation relation)
{
	begin_shortfall(0);
	verdict_hear_sibling(&port, 0, &told, relation);
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = port.round.sign[DP_SIGN_ACCEPTED] = 1;
	port.share.since_ms = port.past.requested_ms = now_ms;
	return verdict_examine(&port, &(struct verdict_exam){ARRIVES}, now_ms).fault;
}

static void test_an_older_or_unheard_sibling_with_a_limit_may_hand_over_only_polls(void **state)
{
	const struct model_comparison older = {.serving_ports = 1}, nothing = {0};
	const struct verdict_relation plain = {0}, limited = {.has_limit = true};
	const struct verdict_relation unheard = {.has_limit = true, .is_unheard = true};

	(void)state;
	assert_int_equal(examine_beside(older, plain), FAULT_PARTIAL);
	assert_int_equal(examine_beside(older, limited), FAULT_NONE);
	/* A current release publishes the same between a first reply and its count. */
	assert_int_equal(examine_beside(older, (struct verdict_relation){.has_limit = true,
									 .is_current = true}),
			 FAULT_PARTIAL);
	assert_int_equal(examine_beside(nothing, limited), FAULT_PARTIAL);
	assert_int_equal(examine_beside(nothing, unheard), FAULT_NONE);
}

static void
test_polls_that_a_sibling_has_handed_over_stay_polls_when_it_has_room_again(void **state)
{
	const struct verdict_exam exam = {ARRIVES};
	struct verdict_share share;

	(void)state;
	assert_int_equal(examine_beside((struct model_comparison){.is_selecting = true},
					(struct verdict_relation){0}),
			 FAULT_NONE);
	share = port.share;
	verdict_compare(&port, now_ms);
	port.share = share;
	port.sibling.is_selecting = false;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);

	port.share.since_ms = port.past.requested_ms = ++now_ms;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
}

static enum fault examine_pinned_strangers(float sibling_share, bool has_given_up)
{
	begin_shortfall(0);
	history.asked_ms = now_ms;
	port.is_pinned = true;
	port.share = (struct verdict_share){.shortfall = VERDICT_SHARE_NEVER,
					    .asked = 17,
					    .expected = 0.94f,
					    .evidence = 40,
					    .since_ms = now_ms,
					    .is_lasting = true,
					    .is_loss = true};
	port.sibling = (struct verdict_sibling){.is_serving = true, .count = 1, .share_count = 1};
	port.sibling.share_sum = port.sibling.share_max = sibling_share;
	port.sibling.peer_share_max = sibling_share;
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = port.round.sign[DP_SIGN_ACCEPTED] = 1;
	port.past.accepted_ms = port.past.requested_ms = port.past.acked_ms = now_ms;
	port.past.abandoned_ms = has_given_up ? now_ms : 0;
	return verdict_examine(&port, &(struct verdict_exam){ARRIVES}, now_ms).fault;
}

static void test_pinned_strangers_may_send_only_long_polls(void **state)
{
	(void)state;
	assert_int_equal(examine_pinned_strangers(0.79f, false), FAULT_NONE);
	assert_int_equal(examine_pinned_strangers(0.79f, true), FAULT_MUTE);
	/* A sibling that serves all flows promptly shows that the service has no long polls. */
	assert_int_equal(examine_pinned_strangers(1, false), FAULT_MUTE);
}

/* Junk completes handshakes too, so they make no witnesses for a port that has never replied. */
static void test_pinned_junk_is_no_fault_beside_a_sibling_with_junk(void **state)
{
	(void)state;
	assert_int_equal(examine_pinned_strangers(0.64f, true), FAULT_NONE);
	port.past.replied_ms = 0;
	port.share.is_witnessed = true;
	assert_false(verdict_is_below_siblings(&port));
	/* A hung application keeps the connections that its clients have closed. */
	port.past.failures = 4;
	assert_true(verdict_is_below_siblings(&port));
}

static void test_a_full_sibling_must_go_on_serving_beside_a_port_without_a_past(void **state)
{
	(void)state;
	assert_int_equal(examine_pinned_strangers(1, true), FAULT_MUTE);
	port.sibling.is_selecting = true;
	history.asked_ms = port.share.since_ms + 4000;
	assert_false(verdict_is_below_siblings(&port));
	history.asked_ms = port.share.since_ms + 5000;
	assert_true(verdict_is_below_siblings(&port));
}

static void test_a_fault_ends_when_half_of_its_waiting_flows_get_late_replies(void **state)
{
	const struct verdict_traffic two_replies = {.tally[DP_TALLY_SERVED] = 2,
						    .tally[DP_TALLY_LATE] = 2};

	(void)state;
	begin(FRESH);
	port.fault = FAULT_MUTE;
	port.fault_ms = now_ms;
	port.proof = (struct verdict_proof){.at_ms = now_ms, .expected = 0.7f, .waiting = 8};
	verdict_port_observe(&port, &two_replies, now_ms + 4000);
	assert_int_equal(port.fault, FAULT_MUTE);
	verdict_port_observe(&port, &two_replies, now_ms + 5000);
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_late_polls_do_not_prolong_a_failed_trial(void **state)
{
	struct verdict_exam exam = {ARRIVES};

	(void)state;
	begin_shortfall(UDP);
	port.fault = FAULT_PARTIAL;
	port.trial_ms = now_ms;
	port.proof = (struct verdict_proof){
		.at_ms = now_ms, .share = 0.1f, .expected = 0.7f, .is_by_past = true};
	port.share.is_loss = false;
	port.share.is_slow = true;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
	exam.is_busy = true;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
	port.fault = FAULT_BLOCKED; /* load does not explain that */
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);

	/* A mute application serves nothing but those polls. */
	exam.is_busy = false;
	port.fault = FAULT_MUTE;
	port.proof.share = port.share.served = 0;
	port.share.may_have_polls = port.round.has_served = true;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_MUTE);
}

static void test_a_late_poll_does_not_show_that_replies_pass_again(void **state)
{
	const struct verdict_finding lost = {.fault = FAULT_REPLY_LOST, .needs_clients = true};
	const struct scene polls = {.traits = UDP | POLLS, .exam = {ARRIVES}};

	(void)state;
	begin(UDP);
	verdict_port_convict(&port, lost, now_ms);
	for (unsigned ms = 0; ms < 4000; ms += STEP_MS)
		step(&polls, false);
	assert_int_equal(port.fault, FAULT_REPLY_LOST);
	serve(0);
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_one_long_poll_does_not_vouch_for_a_containers_filtered_strangers(void **state)
{
	const struct verdict_exam filtered = {FOUND, .is_guest = true, .filtered = 6};

	(void)state;
	begin(UDP | SIBLING);
	verdict_port_exam_begin(&port, now_ms);
	port.share = (struct verdict_share){.shortfall = VERDICT_SHARE_FELL};
	port.round.sign[DP_SIGN_REQUEST] = port.round.sign[DP_SIGN_OPENED] = 6;
	port.silence.witness_ms = now_ms - 1500;
	assert_int_equal(verdict_examine(&port, &filtered, now_ms).fault, FAULT_NONE);
	port.silence.witness_ms = now_ms;
	assert_int_equal(verdict_examine(&port, &filtered, now_ms).fault, FAULT_BLOCKED);
}

static void test_a_last_poll_amid_junk_is_not_lost_by_another_applications_errors(void **state)
{
	const struct scene poll = {.traits = UDP | NO_PROBES, .exam = {ARRIVES}};
	const struct scene junk = {.traits = UDP | NO_PROBES | STRANGER,
				   .exam = {ARRIVES, .send_errors = 30}};

	(void)state;
	begin(UDP);
	while (!verdict_port_is_witnessed(&port, now_ms))
		step(&poll, true);
	for (unsigned ms = 0; ms < 8000; ms += STEP_MS) {
		step(&junk, true);
		assert_int_equal(port.fault, FAULT_NONE);
	}
}

static void test_the_first_long_polls_of_a_candidate_are_no_fault(void **state)
{
	const struct scene polls = {.traits = ACCEPTS | ANSWERS_PROBES, .exam = {FOUND}};

	(void)state;
	begin(FRESH);
	port.sibling = (struct verdict_sibling){.is_serving = true,
						.count = 1,
						.share_count = 1,
						.share_sum = 0.7f,
						.share_max = 0.7f};
	serve(0);
	serve(0);
	for (unsigned ms = 0; ms < 8000; ms += STEP_MS) {
		step(&polls, ms % 1000 == 0 && ms < 3000);
		assert_int_equal(port.fault, FAULT_NONE);
	}
}

static void test_late_polls_do_not_hide_that_only_syns_pass(void **state)
{
	const struct scene only_syns = {.traits = ACCEPTS | ANSWERS_PROBES | NO_ACKS | REPEATS,
					.exam = {FOUND}};
	const struct verdict_traffic poll = {.tally[DP_TALLY_ASKED] = 1},
				     reply = {.sign[DP_SIGN_REPLY] = 1,
					      .tally[DP_TALLY_SERVED] = 1,
					      .tally[DP_TALLY_LATE] = 1};

	(void)state;
	begin(0);
	for (unsigned ms = 0; ms < 8000; ms += 2 * STEP_MS) {
		serve(0);
		serve(0);
		verdict_port_observe(&port, &poll, now_ms);
	}
	for (unsigned ms = 0; ms < 8000 && !port.fault; ms += STEP_MS) {
		step(&only_syns, true);
		if (ms % 500 == 0)
			verdict_port_observe(&port, &reply, now_ms);
	}
	assert_int_equal(port.fault, FAULT_BLOCKED);
}

static void test_lucky_siblings_do_not_make_a_run_of_long_polls_a_loss(void **state)
{
	(void)state;
	begin_shortfall(0);
	add_busy_sibling();
	assert_true(verdict_is_below_siblings(&port));
	port.share.has_fallen = true;
	port.share.asked = 12;
	port.share.served = 1;
	port.share.evidence = verdict_share_evidence(&port.share, 0.62f);
	assert_false(verdict_falls_short(&port));
}

static void test_late_polls_do_not_make_a_pods_allow_list_a_partial_loss(void **state)
{
	const struct verdict_exam exam = {.is_answer_due = true, .is_selective = true};

	(void)state;
	begin_shortfall(UDP);
	add_busy_sibling();
	port.share.served = 2;
	port.share.since_ms = now_ms;
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_REQUEST] = 10;
	port.round.sign[DP_SIGN_PROBE_SENT] = 2;
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);
	port.share.is_witnessed = false;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
}

/* A usual client waits for its reply, and the port is full. Returns whether a flow that it then hands over counts as unserved. */
static bool counts_handover(struct verdict_traffic earlier, uint64_t delay_ms, bool has_had_polls)
{
	const uint16_t tag = verdict_client_tag(&client);
	const struct verdict_traffic served = {
		.sign[DP_SIGN_REPLY] = 1,
		.tally = {[DP_TALLY_ASKED] = 1, [DP_TALLY_SERVED] = 1},
		.clients = {.asked = tag, .served = tag}};
	const struct verdict_traffic waits = {.tally[DP_TALLY_ASKED] = 1, .clients.asked = tag};
	const struct verdict_traffic full = {.was_full = true};
	struct verdict_history h = {.longest_wait_ms = has_had_polls ? 15000 : 0};
	struct verdict_port p = {.l4_proto = IPPROTO_TCP, .history = &h};
	uint64_t ms = 100000;

	for (int i = 0; i < 20; i++)
		verdict_port_observe(&p, &served, ms += 100);
	verdict_port_observe(&p, &waits, ms += 100);
	verdict_port_observe(&p, &earlier, ms += 2000);
	verdict_port_observe(&p, &full, ms += delay_ms);
	assert_int_equal(p.past.stuck_ms == ms, h.asked_ms == ms);
	return h.asked_ms == ms;
}

static void test_a_handover_counts_as_unserved_only_after_a_client_was_lost(void **state)
{
	const struct verdict_traffic gives_up = {.tally[DP_TALLY_ABANDONED] = 1};

	(void)state;
	assert_false(counts_handover((struct verdict_traffic){.was_full = true}, 100, false));
	assert_true(counts_handover((struct verdict_traffic){.has_turned_away = true}, 100, false));
	assert_true(counts_handover(gives_up, 100, false));
	assert_false(counts_handover(gives_up, 31000, false));
	assert_false(counts_handover(gives_up, 100, true));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_imported_polls_are_not_compared_with_a_third_regions_clients),
		cmocka_unit_test(test_a_handover_counts_as_unserved_only_after_a_client_was_lost),
		cmocka_unit_test(test_a_full_sibling_may_hand_over_only_long_polls),
		cmocka_unit_test(
			test_an_older_or_unheard_sibling_with_a_limit_may_hand_over_only_polls),
		cmocka_unit_test(test_pinned_strangers_may_send_only_long_polls),
		cmocka_unit_test(test_pinned_junk_is_no_fault_beside_a_sibling_with_junk),
		cmocka_unit_test(test_a_fault_ends_when_half_of_its_waiting_flows_get_late_replies),
		cmocka_unit_test(test_late_polls_do_not_prolong_a_failed_trial),
		cmocka_unit_test(test_a_late_poll_does_not_show_that_replies_pass_again),
		cmocka_unit_test(
			test_one_long_poll_does_not_vouch_for_a_containers_filtered_strangers),
		cmocka_unit_test(
			test_a_last_poll_amid_junk_is_not_lost_by_another_applications_errors),
		cmocka_unit_test(
			test_a_full_sibling_must_go_on_serving_beside_a_port_without_a_past),
		cmocka_unit_test(test_the_first_long_polls_of_a_candidate_are_no_fault),
		cmocka_unit_test(test_late_polls_do_not_hide_that_only_syns_pass),
		cmocka_unit_test(test_lucky_siblings_do_not_make_a_run_of_long_polls_a_loss),
		cmocka_unit_test(test_late_polls_do_not_make_a_pods_allow_list_a_partial_loss),
		cmocka_unit_test(
			test_polls_that_a_sibling_has_handed_over_stay_polls_when_it_has_room_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
