/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Single examinations of a port whose share of served flows has fallen: is it a fault, and at which hop? */
#include "tests/unit/edge/port_player.h"

static void test_a_partial_shortfall_does_not_hide_where_replies_stop(void **state)
{
	const struct verdict_exam no_route = {FOUND, .is_answer_due = true,
					      .route = FAULT_NO_ROUTE};
	const struct verdict_exam sends = {FOUND, .is_guest = true, .udp_received = 3,
					   .udp_sent = 1};
	const struct verdict_exam pod = {ABSENT, .send_errors = 2};
	const struct verdict_exam checked = {SELECTIVE_GUEST, .is_answer_due = true,
					     .udp_received = 9, .udp_sent = 9};
	const struct verdict_share fallen = {.shortfall = VERDICT_SHARE_FELL,
					     .asked = 31,
					     .served = 2,
					     .expected = 0.6f,
					     .evidence = 20,
					     .loss_evidence = 10,
					     .is_lasting = true,
					     .is_loss = true,
					     .is_witnessed = true};

	(void)state;
	/* The send errors of a host are not those of its pods. */
	begin(UDP);
	verdict_port_exam_begin(&port, now_ms);
	port.share = fallen;
	port.past.visibility = VERDICT_HIDDEN;
	port.round.sign[DP_SIGN_REQUEST] = port.round.sign[DP_SIGN_OPENED] = 1;
	assert_int_equal(verdict_examine(&port, &pod, now_ms).fault, FAULT_PARTIAL);

	/* A NAT rule sends the requests to a missing host, and another application has a send error. */
	begin(UDP);
	verdict_port_exam_begin(&port, now_ms);
	port.share = fallen;
	port.past.unreachable_ms = now_ms;
	port.round.sign[DP_SIGN_PROBE_SENT] = port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	assert_int_equal(
		verdict_examine(&port, &(struct verdict_exam){FOUND, .send_errors = 1}, now_ms)
			.fault,
		FAULT_SILENT);

	begin(0);
	verdict_port_exam_begin(&port, now_ms);
	port.share = fallen;
	port.round.sign[DP_SIGN_PROBE_SENT] = 1;
	assert_int_equal(verdict_examine(&port, &no_route, now_ms).fault, FAULT_NO_ROUTE);

	/* The window still has flows from before a firewall began to admit only SYNs. */
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_ACCEPTED] = 1;
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	port.past.repeats = 10;
	assert_int_equal(verdict_examine(&port, &(struct verdict_exam){FOUND}, now_ms).fault,
			 FAULT_BLOCKED);
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_ACCEPTED] = 0;
	port.past.repeats = 0;

	/* One examination misses the half-open socket that the earlier ones have seen. */
	port.silence = (struct verdict_silence){.findings = 2, .found = FAULT_REPLY_LOST};
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	assert_int_equal(
		verdict_examine(&port, &(struct verdict_exam){SELECTIVE_GUEST}, now_ms).fault,
		FAULT_REPLY_LOST);

	/* Strangers that get no handshake do not show a mute application. */
	port.share.served = 0;
	port.round.sign[DP_SIGN_OPENED] = 8;
	assert_int_equal(verdict_examine(&port, &(struct verdict_exam){ARRIVES}, now_ms).fault,
			 FAULT_NONE);

	/* Long polls get no reply within one examination. */
	begin(UDP);
	verdict_port_exam_begin(&port, now_ms);
	port.share = fallen;
	port.share.served = 0;
	port.round.sign[DP_SIGN_REQUEST] = 3;
	assert_int_equal(verdict_examine(&port, &sends, now_ms).fault, FAULT_REPLY_LOST);

	/* The shortfall began with long polls, and now no request reaches the container. */
	port.share = fallen;
	assert_int_equal(
		verdict_examine(&port, &(struct verdict_exam){FOUND, .is_guest = true}, now_ms)
			.fault,
		FAULT_BLOCKED);

	/* Earlier examinations have seen a container lose the answers to its check. */
	port.silence = (struct verdict_silence){.findings = 2, .found = FAULT_REPLY_LOST};
	assert_int_equal(verdict_examine(&port, &checked, now_ms).fault, FAULT_REPLY_LOST);
	port.silence = (struct verdict_silence){0};

	/* Without a request, a container's counters cannot show its allow list. */
	port.share = fallen;
	port.round.sign[DP_SIGN_REQUEST] = 0;
	assert_int_equal(verdict_examine(&port, &sends, now_ms).fault, FAULT_NONE);
}

static void test_one_finding_ejects_a_port_whose_nat_rule_leads_to_a_missing_host(void **state)
{
	/* A rule without a socket may be a node port, whose other pods still work. */
	const struct verdict_exam with_socket = {FOUND}, node_port = {ABSENT};

	(void)state;
	for (int has_socket = 0; has_socket < 2; has_socket++) {
		const struct verdict_exam *exam = has_socket ? &with_socket : &node_port;
		struct verdict_finding found;

		begin(UDP);
		port.past.visibility = has_socket ? VERDICT_VISIBLE : VERDICT_HIDDEN;
		verdict_note_unreachable(&port, now_ms);
		verdict_port_exam_begin(&port, now_ms);
		port.round.sign[DP_SIGN_PROBE_SENT] = port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
		found = verdict_examine(&port, exam, now_ms);
		assert_int_equal(found.fault, FAULT_SILENT);
		verdict_port_exam_end(&port, found, now_ms);
		assert_int_equal(port.fault, has_socket ? FAULT_SILENT : FAULT_NONE);
	}
}

static void test_a_partial_loss_is_named_in_an_examination_without_a_new_flow(void **state)
{
	const struct verdict_exam exam = {ARRIVES};

	(void)state;
	begin_shortfall(0);
	port.share.since_ms = now_ms - 5000;
	port.past.unaccepted_ms = 0;
	port.round = (struct verdict_round){.sign[DP_SIGN_PROBE_ANSWERED] = 1};
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
	port.past.unaccepted_ms = now_ms - 2000;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
}

static void test_a_lost_reply_does_not_name_the_hop_while_only_a_strangers_syn_arrives(void **state)
{
	const struct verdict_exam exam = {FOUND, .is_selective = true, .admits_no_client = true};

	(void)state;
	begin_shortfall(0);
	history.prompt_ms = now_ms - 1;
	port.past.lost_reply_ms[0] = now_ms;
	port.share.served = 0;
	port.round.sign[DP_SIGN_OPENED] = 9;
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);
}

static void test_a_container_that_has_paused_is_not_called_mute(void **state)
{
	struct verdict_exam exam = {FOUND, .is_guest = true, .udp_received = 2, .udp_sent = 2};

	(void)state;
	begin_shortfall(UDP);
	port.share.served = 0;
	port.round = (struct verdict_round){.sign = {[DP_SIGN_OPENED] = 7, [DP_SIGN_REQUEST] = 7}};
	exam.queued = 4160;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);

	exam.queued_before = exam.queued;
	exam.queued = 832;
	exam.udp_received = exam.udp_sent = 11;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_REPLY_LOST);
	exam.udp_sent = 0;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_MUTE);
}

static void test_a_lost_reply_does_not_name_the_hop_while_no_syn_arrives(void **state)
{
	struct verdict_exam exam = {FOUND};

	(void)state;
	begin_shortfall(0);
	history.prompt_ms = now_ms - 1;
	port.past.lost_reply_ms[0] = now_ms;
	port.round.sign[DP_SIGN_OPENED] = 15;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);
	port.round.sign[DP_SIGN_ACCEPTED] = 15;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_UNDELIVERED);

	/* The SYNs arrive, but the kernel gets no ACK for its SYN-ACKs. */
	port.past.repeats = (uint32_t)port.share.asked;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);
}

static void test_a_queue_explains_ignored_syns_only_if_it_overflows(void **state)
{
	struct verdict_exam exam = {ARRIVES, .queued_before = 1, .queued = 1};

	(void)state;
	begin_shortfall(0);
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = port.round.sign[DP_SIGN_ACCEPTED] = 2;
	port.round.sign[DP_SIGN_OPENED] = 15;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
	exam.drops = 13;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
}

/* The shortfall began just before the last served flow. */
static void test_replies_that_a_container_has_sent_are_not_blamed_on_its_application(void **state)
{
	struct verdict_exam exam = {
		.socket = VERDICT_SOCKET_FOUND, .is_guest = true, .udp_received = 6};

	(void)state;
	begin_shortfall(UDP);
	port.round = (struct verdict_round){.sign = {[DP_SIGN_OPENED] = 6, [DP_SIGN_REQUEST] = 6}};
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_PARTIAL);
	exam.udp_sent = 6;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_REPLY_LOST);

	/* The long polls among the requests cause no send error yet. */
	exam.udp_sent = 0;
	exam.send_errors = 2;
	port.share.expected = 0.6f;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).stop, FAULT_REPLY_LOST);
}

static void test_a_port_without_a_past_names_its_missing_route_after_a_takeover(void **state)
{
	const struct verdict_exam no_route = {FOUND, .is_guest = true, .route = FAULT_NO_ROUTE};

	(void)state;
	begin(UDP);
	port.past = (struct verdict_past){0};
	verdict_port_exam_begin(&port, now_ms);
	assert_int_equal(verdict_examine(&port, &no_route, now_ms).fault, FAULT_NONE);
	port.sibling.legacy = 0.9f;
	assert_int_equal(verdict_examine(&port, &no_route, now_ms).fault, FAULT_NO_ROUTE);
}

static void test_an_earlier_examination_names_the_hop_of_a_container_without_requests(void **state)
{
	const struct scene lost = {
		.traits = UDP | NO_PROBES | STRANGER,
		.exam = {FOUND, .is_guest = true, .udp_received = 3, .udp_sent = 3}};
	const struct verdict_exam idle = {FOUND, .is_guest = true};
	const struct verdict_exam one_poll = {FOUND, .is_guest = true, .udp_received = 1};

	(void)state;
	begin(UDP);
	for (unsigned ms = 0; ms < 5000; ms += STEP_MS)
		step(&lost, true);
	assert_int_equal(port.fault, FAULT_NONE);
	add_busy_sibling();
	verdict_port_exam_begin(&port, now_ms);
	assert_int_equal(verdict_examine(&port, &idle, now_ms).fault, FAULT_REPLY_LOST);
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_REQUEST] = 1;
	assert_int_equal(verdict_examine(&port, &one_poll, now_ms).fault, FAULT_REPLY_LOST);
}

static void test_rare_requests_that_miss_a_container_are_named_between_them(void **state)
{
	const struct verdict_exam nothing = {FOUND, .is_guest = true};

	(void)state;
	begin_shortfall(UDP);
	port.share.served = 0;
	port.silence.witness_ms = now_ms;
	port.round = (struct verdict_round){.sign = {[DP_SIGN_OPENED] = 1, [DP_SIGN_REQUEST] = 1}};
	port.share.is_lasting = false;
	verdict_port_exam_end(&port, verdict_examine(&port, &nothing, now_ms), now_ms);
	assert_int_equal(port.fault, FAULT_NONE);

	port.share.is_lasting = true;
	verdict_port_exam_begin(&port, now_ms);
	assert_int_equal(verdict_examine(&port, &nothing, now_ms).fault, FAULT_BLOCKED);
}

static void test_a_container_that_gets_no_request_is_not_mute_beside_a_late_reply(void **state)
{
	(void)state;
	for (unsigned received = 0; received < 2; received++) {
		const struct verdict_exam x = {FOUND, .is_guest = true, .udp_received = received,
					       .udp_sent = 1};
		uint32_t *sign = port.round.sign;

		begin_shortfall(UDP);
		port.share.served = 0;
		sign[DP_SIGN_PROBE_SENT] = 0;
		sign[DP_SIGN_OPENED] = sign[DP_SIGN_REQUEST] = sign[DP_SIGN_REPLY] = 1;
		assert_int_equal(verdict_examine(&port, &x, now_ms).fault,
				 received ? FAULT_MUTE : FAULT_BLOCKED);
	}
}

static void test_an_earlier_examination_names_the_hop_of_a_host_without_requests(void **state)
{
	const struct scene lost = {.traits = UDP | NO_PROBES | STRANGER,
				   .exam = {ARRIVES, .send_errors = 3}};
	const struct verdict_exam idle = {ARRIVES};

	(void)state;
	begin(UDP);
	for (unsigned ms = 0; ms < 5000; ms += STEP_MS)
		step(&lost, true);
	assert_int_equal(port.fault, FAULT_NONE);
	add_busy_sibling();
	verdict_port_exam_begin(&port, now_ms);
	assert_int_equal(verdict_examine(&port, &idle, now_ms).fault, FAULT_REPLY_LOST);

	/* The errors may have been another application's, so one request overrules them. */
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_REQUEST] = 1;
	assert_int_equal(verdict_examine(&port, &idle, now_ms).fault, FAULT_MUTE);
}

static void test_send_errors_between_examinations_name_the_hop(void **state)
{
	static const struct {
		const char *name;
		uint32_t flows;
		int errors;
		uint64_t ago_ms;
		enum fault want;
	} rows[] = {
		{"a lost reply", 1, 1, 1000, FAULT_REPLY_LOST},
		{"no error", 1, 0, 1000, FAULT_MUTE},
		{"only answers to probes", 1, -1, 1000, FAULT_MUTE},
		{"too few errors", 3, 1, 1000, FAULT_MUTE},
		{"errors without a flow", 0, 1, 1000, FAULT_MUTE},
		{"errors from before the silence", 1, 1, 9000, FAULT_MUTE},
	};
	const struct scene silent = {.traits = UDP | NO_PROBES | STRANGER, .exam = {ARRIVES}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		begin(UDP);
		for (unsigned ms = 0; ms < 5000; ms += STEP_MS)
			step(&silent, true);
		add_busy_sibling();
		port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_REQUEST] = rows[i].flows;
		verdict_note_send_errors(&port, rows[i].errors, now_ms - rows[i].ago_ms, now_ms);
		verdict_port_exam_begin(&port, now_ms);
		if (verdict_examine(&port, &silent.exam, now_ms).fault != rows[i].want)
			fail_msg("%s", rows[i].name);
	}
}

static void test_the_rate_limit_of_icmp_errors_does_not_acquit_a_nat_rule(void **state)
{
	const struct scene stale = {.traits = UDP | ANSWERS_PROBES | NO_WAY, .exam = {FOUND}},
			   limited = {.traits = UDP | ANSWERS_PROBES,
				      .exam = {FOUND, .is_selective = true}};

	(void)state;
	begin(UDP | FRESH);
	for (unsigned ms = 0; ms < 6000; ms += STEP_MS)
		step(&stale, true);
	for (unsigned ms = 0; ms < 10000; ms += STEP_MS) {
		assert_int_equal(port.fault, FAULT_SILENT);
		step(&limited, false);
	}
}

static void test_an_heir_behind_such_a_rule_is_left_although_its_probes_are_lost(void **state)
{
	const struct scene forwarded = {.traits = UDP | ANSWERS_PROBES, .exam = {FOUND}},
			   limited = {.traits = UDP | NO_WAY, .exam = {FOUND}};

	(void)state;
	begin(UDP | FRESH);
	port.sibling.count = 1;
	for (unsigned ms = 0; ms < 2500; ms += STEP_MS)
		step(&forwarded, true);
	assert_int_equal(port.fault, FAULT_NONE);
	port.past.has_received = false;
	for (unsigned ms = 0; ms < 2500; ms += STEP_MS)
		step(&limited, true);
	assert_int_equal(port.fault, FAULT_SILENT);
	assert_true(verdict_has_alternative(&port, now_ms));
}

static void test_the_answer_to_a_probe_is_no_lost_reply(void **state)
{
	struct verdict_exam exam = {FOUND, .is_guest = true, .is_answer_due = true,
				    .udp_received = 2, .udp_sent = 1};

	(void)state;
	begin_shortfall(UDP);
	port.share.served = 0;
	add_busy_sibling();
	port.round = (struct verdict_round){.sign[DP_SIGN_PROBE_SENT] = 1,
					    .sign[DP_SIGN_PROBE_ANSWERED] = 1};
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_MUTE);
	port.round.sign[DP_SIGN_REQUEST] = 1;
	exam.udp_sent = 2;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_REPLY_LOST);
}

static void test_an_answer_to_another_address_does_not_overrule_the_clients(void **state)
{
	struct verdict_exam exam = {SELECTIVE_GUEST, .is_answer_due = true};

	(void)state;
	begin_shortfall(UDP);
	port.share.served = 0;
	port.round.sign[DP_SIGN_PROBE_ANSWERED] = 1;
	assert_true(verdict_examine(&port, &exam, now_ms).is_shortfall);
	exam.is_selective = false;
	assert_false(verdict_examine(&port, &exam, now_ms).is_shortfall);
}

static void test_the_heir_of_pinned_clients_is_overloaded_only_with_a_queue(void **state)
{
	struct verdict_exam exam = {ARRIVES, .is_busy = true};

	(void)state;
	begin_shortfall(UDP);
	port.is_pinned = port.share.is_inherited = true;
	port.share.loss_evidence = 0;
	assert_true(verdict_examine(&port, &exam, now_ms).is_shortfall);
	exam.drops = 5;
	assert_false(verdict_examine(&port, &exam, now_ms).is_shortfall);
	exam.is_busy = false;
	assert_false(verdict_examine(&port, &exam, now_ms).is_shortfall);
}

static void test_a_busy_heir_that_serves_fewer_flows_than_before_is_not_overloaded(void **state)
{
	struct verdict_exam exam = {ARRIVES, .is_busy = true};

	(void)state;
	begin_shortfall(UDP);
	port.share.is_inherited = true;
	port.share.loss_evidence = 0;
	assert_false(verdict_examine(&port, &exam, now_ms).is_shortfall);
	port.share.loss_evidence = 2.5f;
	assert_true(verdict_examine(&port, &exam, now_ms).is_shortfall);
	exam.queued = 100000;
	assert_false(verdict_examine(&port, &exam, now_ms).is_shortfall);
}

static void test_one_waiting_datagram_of_many_is_no_stalled_queue(void **state)
{
	struct verdict_exam exam = {ARRIVES, .queued_before = 832, .queued = 832,
				    .send_errors = 16};

	(void)state;
	begin_shortfall(UDP);
	port.share.served = 0;
	port.round.sign[DP_SIGN_REQUEST] = 16;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_REPLY_LOST);
	exam.queued += 16 * 832;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_STALLED);
}

static void test_only_an_unserved_flow_fails_a_trial_amid_a_hosts_send_errors(void **state)
{
	const struct scene errors = {.traits = UDP, .exam = {ARRIVES, .send_errors = 5}};
	const struct verdict_traffic reply = {.sign = {[DP_SIGN_ACCEPTED] = 1, [DP_SIGN_REPLY] = 1},
					      .tally[DP_TALLY_SERVED] = 1};

	(void)state;
	/* The request comes in each of an examination's three steps. */
	for (unsigned i = 0; i < 6; i++) {
		bool is_repaired = i >= 3;

		begin(UDP | SIBLING);
		add_busy_sibling();
		for (unsigned ms = 0; ms < 5000; ms += STEP_MS)
			step(&errors, true);
		assert_int_equal(port.fault, FAULT_REPLY_LOST);
		while (now_ms < port.trial_ms + i % 3 * STEP_MS)
			step(&errors, false);
		step(&errors, true);
		if (is_repaired)
			verdict_port_observe(&port, &reply, now_ms);
		for (unsigned ms = 0; ms < 1750; ms += STEP_MS)
			step(&errors, false);
		assert_int_equal(verdict_port_trial_pct(&port, now_ms) != 0, is_repaired);
		serve(0);
		assert_int_equal(port.fault, is_repaired ? FAULT_NONE : FAULT_REPLY_LOST);
	}
}

/* The application greets even the clients that have left its queue, so its share shows no loss. */
static void test_a_stalled_queue_prolongs_the_fault_of_repeated_stalls(void **state)
{
	const struct scene stall = {.traits = GREETS | QUIET | ACCEPTS | ANSWERS_PROBES,
				    .exam = {FOUND, QUEUED}};

	(void)state;
	begin(GREETS);
	for (int round = 0; round < 6; round++) {
		for (unsigned ms = 0; ms < 5000; ms += STEP_MS)
			step(&stall, true);
		assert_int_equal(port.fault, FAULT_STALLED);
		verdict_port_observe(&port, &(struct verdict_traffic){.tally[DP_TALLY_SERVED] = 30},
				     now_ms);
		exam_end_ms = 0;
		for (int i = 0; i < 8; i++)
			serve(GREETS);
		assert_int_equal(port.fault, round ? FAULT_STALLED : FAULT_NONE);
	}
}

static void test_an_unfinished_handshake_and_a_late_reply_end_no_stall(void **state)
{
	struct verdict_exam x = {FOUND, .queued_before = 88, .queued = 94};

	(void)state;
	begin(0);
	verdict_port_exam_begin(&port, now_ms);
	port.fault = FAULT_STALLED;
	port.round.has_served = true;
	port.round.sign[DP_SIGN_OPENED] = port.round.sign[DP_SIGN_ACCEPTED] = 7;
	assert_int_equal(verdict_examine(&port, &x, now_ms).fault, FAULT_STALLED);
	x.queued = 90;
	assert_int_equal(verdict_examine(&port, &x, now_ms).fault, FAULT_NONE);
}

/* The firewall also rejects the acknowledgments of old connections, so the kernel repeats their last replies. */
static void test_a_failed_check_is_explained_although_old_flows_get_replies(void **state)
{
	const struct scene s = {.traits = REFUSES | CHATTER, .exam = {FOUND}};

	(void)state;
	begin(0);
	verdict_port_suspect(&port);
	for (int i = 0; i < 10; i++)
		step(&s, false);
	assert_int_equal(port.fault, FAULT_REJECTED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_lost_reply_does_not_name_the_hop_while_only_a_strangers_syn_arrives),
		cmocka_unit_test(test_a_container_that_has_paused_is_not_called_mute),
		cmocka_unit_test(test_a_failed_check_is_explained_although_old_flows_get_replies),
		cmocka_unit_test(test_a_partial_shortfall_does_not_hide_where_replies_stop),
		cmocka_unit_test(
			test_one_finding_ejects_a_port_whose_nat_rule_leads_to_a_missing_host),
		cmocka_unit_test(test_a_partial_loss_is_named_in_an_examination_without_a_new_flow),
		cmocka_unit_test(test_a_lost_reply_does_not_name_the_hop_while_no_syn_arrives),
		cmocka_unit_test(test_a_queue_explains_ignored_syns_only_if_it_overflows),
		cmocka_unit_test(
			test_replies_that_a_container_has_sent_are_not_blamed_on_its_application),
		cmocka_unit_test(
			test_a_port_without_a_past_names_its_missing_route_after_a_takeover),
		cmocka_unit_test(
			test_an_earlier_examination_names_the_hop_of_a_container_without_requests),
		cmocka_unit_test(
			test_an_earlier_examination_names_the_hop_of_a_host_without_requests),
		cmocka_unit_test(test_rare_requests_that_miss_a_container_are_named_between_them),
		cmocka_unit_test(
			test_a_container_that_gets_no_request_is_not_mute_beside_a_late_reply),
		cmocka_unit_test(test_send_errors_between_examinations_name_the_hop),
		cmocka_unit_test(test_the_rate_limit_of_icmp_errors_does_not_acquit_a_nat_rule),
		cmocka_unit_test(
			test_an_heir_behind_such_a_rule_is_left_although_its_probes_are_lost),
		cmocka_unit_test(test_the_answer_to_a_probe_is_no_lost_reply),
		cmocka_unit_test(test_an_answer_to_another_address_does_not_overrule_the_clients),
		cmocka_unit_test(test_the_heir_of_pinned_clients_is_overloaded_only_with_a_queue),
		cmocka_unit_test(
			test_a_busy_heir_that_serves_fewer_flows_than_before_is_not_overloaded),
		cmocka_unit_test(test_one_waiting_datagram_of_many_is_no_stalled_queue),
		cmocka_unit_test(test_only_an_unserved_flow_fails_a_trial_amid_a_hosts_send_errors),
		cmocka_unit_test(test_a_stalled_queue_prolongs_the_fault_of_repeated_stalls),
		cmocka_unit_test(test_an_unfinished_handshake_and_a_late_reply_end_no_stall),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
