/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Plays traffic and examinations to a port's record, in virtual time. Faults are found in time, and clients cannot feign them. */
#include "tests/unit/edge/port_player.h"

static const struct scene scenes[] = {
	{"exited", FAULT_CLOSED, REFUSES, {ABSENT}},
	{"exited, in a VM", FAULT_CLOSED, UDP | REFUSES | NO_PROBES, {.is_guest = true}},
	{"exited, with a range", FAULT_CLOSED, RANGE | REFUSES, {ABSENT}},
	{"never started",
	 FAULT_CLOSED,
	 OPTIONAL | FRESH | REFUSES,
	 {ABSENT, .is_backend_deaf = true}},
	{"lacks its sibling's port", FAULT_CLOSED, OPTIONAL | FRESH | REFUSES | SIBLING, {ABSENT}},
	{"on loopback", FAULT_WRONG_ADDRESS, FRESH | REFUSES, {.socket = VERDICT_SOCKET_ELSEWHERE}},
	{"stopped, TCP", FAULT_STALLED, ACCEPTS | ANSWERS_PROBES, {FOUND, QUEUED}},
	{"stopped, UDP", FAULT_STALLED, UDP, {ARRIVES, QUEUED, .drops = 3}},
	{"hangs after accept", FAULT_MUTE, ACCEPTS | ANSWERS_PROBES, {FOUND}},
	{"stops greeting", FAULT_MUTE, ACCEPTS | ANSWERS_PROBES | GREETS | QUIET, {FOUND}},
	{"has no descriptor left",
	 FAULT_STALLED,
	 ACCEPTS | ANSWERS_PROBES | CHATTER,
	 {FOUND, QUEUED}},
	{"has no descriptor left for a new client",
	 FAULT_STALLED,
	 ACCEPTS | ANSWERS_PROBES | CHATTER | STRANGER,
	 {FOUND, QUEUED}},
	{"answers only old connections", FAULT_MUTE, ACCEPTS | ANSWERS_PROBES | CHATTER, {FOUND}},
	{"hangs behind a limit", FAULT_MUTE, ACCEPTS | ANSWERS_PROBES | LIMITED, {FOUND}},
	{"hangs with its only place taken", FAULT_MUTE, ANSWERS_PROBES | FULL | FAILS, {FOUND}},
	{"hangs and hands over", FAULT_MUTE, ANSWERS_PROBES | FULL | FAILS | HANDS_OVER, {FOUND}},
	{"replies too late", FAULT_MUTE, ACCEPTS | ANSWERS_PROBES | FAILS | MISSES, {FOUND}},
	{"hangs from the start", FAULT_MUTE, FRESH | ACCEPTS | ANSWERS_PROBES | FAILS, {FOUND}},
	{"resets from the start",
	 FAULT_MUTE,
	 FRESH | ACCEPTS | ANSWERS_PROBES | FAILS | CLOSES,
	 {FOUND}},
	{"closes without a reply", FAULT_MUTE, ACCEPTS | CLOSES | ANSWERS_PROBES, {FOUND}},
	{"closes on its sibling's client",
	 FAULT_MUTE,
	 FRESH | ACCEPTS | CLOSES | ANSWERS_PROBES | SIBLING,
	 {FOUND}},
	{"reads and ignores", FAULT_MUTE, UDP, {ARRIVES}},
	{"ignores what its sibling answers", FAULT_MUTE, UDP | FRESH | SIBLING, {ARRIVES}},
	{"likewise, in a pod", FAULT_SILENT, UDP | FRESH | SIBLING | NO_PROBES, {ABSENT}},
	{"only SYNs pass", FAULT_BLOCKED, ACCEPTS | ANSWERS_PROBES | NO_ACKS, {FOUND}},
	{"only SYNs pass to a server that greets",
	 FAULT_BLOCKED,
	 ACCEPTS | ANSWERS_PROBES | GREETS | QUIET | REPEATS,
	 {FOUND}},
	{"dropped while long polls end", FAULT_BLOCKED, UDP | POLLS, {FOUND}},
	{"dropped in a container while long polls end",
	 FAULT_BLOCKED,
	 UDP | NO_PROBES | POLLS,
	 {FOUND, .is_guest = true}},
	{"has no descriptor left while long polls end",
	 FAULT_STALLED,
	 ACCEPTS | ANSWERS_PROBES | POLLS,
	 {FOUND, .queued_before = 9, .queued = 12}},
	{"dropped, TCP", FAULT_BLOCKED, 0, {FOUND}},
	{"dropped in the middle of handshakes", FAULT_BLOCKED, REPEATS, {FOUND}},
	{"dropped while a local check connects", FAULT_BLOCKED, 0, {FOUND, .queued = 1}},
	{"dropped behind a full limit", FAULT_BLOCKED, FULL, {FOUND}},
	{"dropped from the start, UDP", FAULT_BLOCKED, UDP | FRESH, {FOUND}},
	{"dropped in a container", FAULT_BLOCKED, UDP | NO_PROBES, {FOUND, .is_guest = true}},
	{"rp_filter", FAULT_BLOCKED, ANSWERS_PROBES, {SELECTIVE_GUEST, .rp_drops = 1}},
	{"rejected", FAULT_REJECTED, REFUSES, {FOUND}},
	{"rejected beside a stray drop", FAULT_REJECTED, REFUSES, {FOUND, .drops = 1}},
	{"a NAT rule leads nowhere", FAULT_SILENT, UDP | ANSWERS_PROBES, {FOUND}},
	{"likewise, one-way", FAULT_SILENT, UDP | FRESH | ANSWERS_PROBES | NO_WAY, {FOUND}},
	{"a VM has moved", FAULT_SILENT, UDP | NO_PROBES, {.is_guest = true}},
	{"no route", FAULT_NO_ROUTE, ANSWERS_PROBES, {FOUND, .route = FAULT_NO_ROUTE, .drops = 3}},
	{"VPN", FAULT_BYPASS, UDP | NO_PROBES, {FOUND, .route = FAULT_BYPASS}},
	{"SYN-ACKs are dropped", FAULT_REPLY_LOST, 0, {ARRIVES, .drops = 1}},
	{"SYN-ACKs are rejected", FAULT_REPLY_LOST, 0, {FOUND, .drops = 1}},
	{"a rule prohibits all SYN-ACKs", FAULT_REPLY_LOST, STRANGER, {FOUND, .drops = 3}},
	{"a split route", FAULT_REPLY_LOST, ANSWERS_PROBES, {ARRIVES, .is_selective = true}},
	{"a split route in a pod",
	 FAULT_SILENT,
	 ANSWERS_PROBES,
	 {.is_selective = true, .admits_no_client = true}},
	{"a split route in a pod with a UDP check",
	 FAULT_SILENT,
	 UDP | ANSWERS_PROBES,
	 {.is_selective = true, .admits_no_client = true}},
	{"one of a container's ports is dropped",
	 FAULT_BLOCKED,
	 UDP | NO_PROBES,
	 {FOUND, .is_guest = true, .filtered = 3, .udp_received = 9}},
	{"a container's route loses replies while a request is queued",
	 FAULT_REPLY_LOST,
	 UDP | ONE_FLOW,
	 {SELECTIVE_GUEST, .udp_sent = 4}},
	{"datagrams are dropped", FAULT_REPLY_LOST, UDP | ONE_FLOW, {ARRIVES, .send_errors = 3}},

	{"scan of an unused port", FAULT_NONE, OPTIONAL | FRESH | REFUSES, {ABSENT}},
	{"scan of a range", FAULT_NONE, RANGE | REFUSES | STRANGER, {ABSENT}},
	{"scan of a range by a client", FAULT_NONE, UDP | RANGE | REFUSES, {ARRIVES}},
	{"a call in a range has ended", FAULT_NONE, UDP | RANGE | REFUSES | ONE_FLOW, {ABSENT}},
	{"allow list", FAULT_NONE, STRANGER | REFUSES | ANSWERS_PROBES, {FOUND}},
	{"allow list in a container",
	 FAULT_NONE,
	 UDP | STRANGER | NO_PROBES,
	 {FOUND, .is_guest = true}},
	{"allow list in a VM",
	 FAULT_NONE,
	 UDP | STRANGER | REFUSES | NO_PROBES,
	 {.is_guest = true}},
	{"a banned client", FAULT_NONE, UDP | SIBLING, {ARRIVES, .is_selective = true}},
	{"banned in a container", FAULT_NONE, ANSWERS_PROBES, {SELECTIVE_GUEST, .filtered = 1}},
	{"banned in a pod that admits others", FAULT_NONE, ANSWERS_PROBES, {.is_selective = true}},
	{"SYN flood", FAULT_NONE, 0, {FOUND, .drops = 99, .flood_drops = 99}},
	{"UDP flood", FAULT_NONE, UDP | STRANGER | SIBLING, {ARRIVES, QUEUED, .drops = 99}},
	{"junk beside an old flow", FAULT_NONE, UDP | STRANGER | CHATTER | HOLDER, {ARRIVES}},
	{"a container's allow list beside an old flow",
	 FAULT_NONE,
	 UDP | NO_PROBES | STRANGER | CHATTER | HOLDER,
	 {FOUND, .is_guest = true, .filtered = 3}},
	{"a VM refuses strangers beside an old flow",
	 FAULT_NONE,
	 UDP | NO_PROBES | STRANGER | REFUSES | CHATTER | HOLDER,
	 {.is_guest = true}},
	{"junk behind a limit", FAULT_NONE, ACCEPTS | ANSWERS_PROBES | LIMITED | STRANGER, {FOUND}},
	{"idle connections fill a limit", FAULT_NONE, ANSWERS_PROBES | FULL, {FOUND}},
	{"long polls fill a limit",
	 FAULT_NONE,
	 ACCEPTS | ANSWERS_PROBES | LIMITED | HANDS_OVER,
	 {FOUND}},
	{"overloaded",
	 FAULT_NONE,
	 ACCEPTS | ANSWERS_PROBES | FAILS | MISSES,
	 {FOUND, .queued_before = 9, .queued = 8}},
	{"one-way TCP, long connections", FAULT_NONE, FRESH | ACCEPTS | ANSWERS_PROBES, {FOUND}},
	{"a client's garbage", FAULT_NONE, UDP | GARBAGE | SIBLING, {ARRIVES}},
	{"closes after garbage", FAULT_NONE, ACCEPTS | CLOSES | ANSWERS_PROBES | GARBAGE, {FOUND}},
	{"closes on strangers", FAULT_NONE, ACCEPTS | CLOSES | ANSWERS_PROBES | STRANGER, {FOUND}},
	{"one-way TCP", FAULT_NONE, FRESH | ACCEPTS | CLOSES | ANSWERS_PROBES, {FOUND}},
	{"one-way TCP, busy",
	 FAULT_NONE,
	 FRESH | ACCEPTS | CLOSES | ANSWERS_PROBES,
	 {FOUND, QUEUED}},
	{"an upload", FAULT_NONE, ONE_FLOW | ANSWERS_PROBES | SIBLING, {FOUND}},
	{"one-way", FAULT_NONE, UDP | FRESH, {ARRIVES, .route = FAULT_NO_ROUTE, .send_errors = 9}},
	{"one-way behind a NAT rule", FAULT_NONE, UDP | FRESH | ANSWERS_PROBES, {FOUND}},
	{"one-way in a container",
	 FAULT_NONE,
	 UDP | FRESH | NO_PROBES,
	 {FOUND, .is_guest = true, .udp_received = 1}},
	{"a graceful shutdown", FAULT_NONE, ONE_FLOW | REFUSES, {ABSENT}},
	{"a slow application", FAULT_NONE, ACCEPTS | ANSWERS_PROBES | SLOW, {FOUND}},
	{"idle connections", FAULT_NONE, ACCEPTS | ANSWERS_PROBES | QUIET, {FOUND}},
	{"probes get lost", FAULT_NONE, NO_PROBES, {FOUND}},
};

static void play(const struct scene *s, unsigned request_ms)
{
	begin(s->traits);
	for (unsigned ms = 0; ms < 90000; ms += STEP_MS) {
		step(s, ms % request_ms == 0);
		if (port.fault != s->want && (port.fault || ms > 8000))
			fail_msg("%s, a request every %u ms: fault %d after %u ms, want %d",
				 s->name, request_ms, port.fault, ms, s->want);
	}
	serve(0);
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_each_scene_gets_its_fault_within_8_s_and_keeps_it(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(scenes) / sizeof(*scenes); i++) {
		play(&scenes[i], STEP_MS);
		play(&scenes[i], 1000);
		play(&scenes[i], 2000);
	}
}

static void test_one_client_suffices_for_a_fault_that_probes_can_find(void **state)
{
	(void)state;
	play(&(struct scene){"stopped", FAULT_STALLED, ACCEPTS | ANSWERS_PROBES, {FOUND, QUEUED}},
	     60000);
	play(&(struct scene){"dropped", FAULT_BLOCKED, UDP, {FOUND}}, 60000);
}

static void test_the_search_for_the_hop_of_a_failed_check_ends_soon_without_new_flows(void **state)
{
	const struct scene mute = {.traits = ACCEPTS | ANSWERS_PROBES, .exam = {FOUND}};
	const struct scene old_flow = {.traits = mute.traits | ONE_FLOW, .exam = {FOUND}};

	(void)state;
	for (int has_requests = 0; has_requests < 2; has_requests++) {
		begin(mute.traits);
		for (int i = 0; i < 4; i++)
			step(&mute, true);
		port.silence.findings = 1; /* the check fails */
		for (unsigned ms = 0; ms < 3000; ms += STEP_MS) {
			assert_true(port.silence.findings || ms > 1500);
			step(&old_flow, has_requests);
		}
		assert_int_equal(port.silence.findings, 0);
	}
}

static void test_a_scanner_whom_a_relay_accepts_is_no_witness_of_an_idle_range(void **state)
{
	const struct scene scan = {.traits = RANGE | FRESH | STRANGER | ACCEPTS | CLOSES | QUIET |
					     ANSWERS_PROBES | SIBLING,
				   .exam = {FOUND}};

	(void)state;
	begin(scan.traits);
	verdict_port_admits(&port, &stranger);
	for (unsigned ms = 0; ms < 20000; ms += STEP_MS) {
		step(&scan, true);
		assert_int_equal(port.fault, FAULT_NONE);
	}
}

static void test_trials_come_ever_later_and_an_unused_one_ends_the_fault(void **state)
{
	static const unsigned wait_ms[] = {5000, 10000, 20000, 20000};
	const struct scene mute = {.traits = UDP, .exam = {ARRIVES}};

	(void)state;
	begin(mute.traits);
	for (size_t i = 0; i < 4; i++) {
		for (int k = 0; k < 40 && port.trial_ms <= now_ms; k++)
			step(&mute, true);
		assert_int_equal(port.trial_ms - now_ms, wait_ms[i]);
		while (now_ms < port.trial_ms)
			step(&mute, false);
	}
	for (unsigned ms = 0; ms <= 30000; ms += STEP_MS) {
		assert_int_equal(port.fault, FAULT_MUTE);
		step(&mute, false);
	}
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_a_trial_grows_until_a_client_comes_and_shrinks_while_it_waits(void **state)
{
	static const unsigned pct[] = {2, 6, 18, 54, 99, 99};
	const struct scene mute = {.traits = UDP, .exam = {ARRIVES}};

	(void)state;
	begin(mute.traits);
	for (int k = 0; k < 40 && !port.fault; k++)
		step(&mute, true);
	assert_int_equal(verdict_port_trial_pct(&port, now_ms), 0);
	for (size_t i = 0; i < 6; i++) {
		while (now_ms < port.trial_ms + 3000 * i)
			step(&mute, false);
		assert_int_equal(verdict_port_trial_pct(&port, now_ms), pct[i]);
	}
	step(&mute, true);
	assert_int_equal(verdict_port_trial_pct(&port, now_ms), 1);
}

static void test_flows_that_failed_before_a_trial_do_not_count_against_it(void **state)
{
	const struct scene mute = {.traits = UDP | SIBLING, .exam = {ARRIVES}};
	const struct verdict_traffic lost = {.tally[DP_TALLY_ASKED] = 20};

	(void)state;
	begin(mute.traits);
	add_busy_sibling();
	for (int k = 0; k < 40 && !port.fault; k++)
		step(&mute, true);
	verdict_port_observe(&port, &lost, now_ms);
	now_ms = port.trial_ms;
	verdict_port_observe(&port, &(struct verdict_traffic){0}, now_ms);
	assert_int_equal(port.fault, FAULT_MUTE);
	serve(0);
	serve(0);
	assert_int_equal(port.fault, FAULT_NONE);
}

/* A sibling of an older release says that it serves, but not which share. */
static void test_new_clients_fail_a_trial_beside_a_serving_sibling_without_a_share(void **state)
{
	const struct scene mute = {.traits = UDP | SIBLING, .exam = {ARRIVES}};
	const struct scene retest = {.traits = UDP | STRANGER, .exam = {ARRIVES}};

	(void)state;
	begin(mute.traits);
	for (int k = 0; k < 40 && !port.fault; k++)
		step(&mute, true);
	while (now_ms < port.trial_ms)
		step(&mute, false);
	for (unsigned ms = 0; ms < 4000; ms += STEP_MS)
		step(&retest, true);
	assert_int_equal(port.fault, FAULT_MUTE);
	assert_int_equal(verdict_port_trial_pct(&port, now_ms), 0);
}

static void test_a_refusal_counts_at_once_unless_a_firewall_may_have_sent_it(void **state)
{
	const struct verdict_exam absent = {ABSENT}, found = {FOUND}, unknown = {0};

	(void)state;
	begin(OPTIONAL);
	assert_int_equal(verdict_refusal(&port, &absent, &stranger).fault, FAULT_CLOSED);
	assert_int_equal(verdict_refusal(&port, &found, &client).fault, FAULT_NONE);
	assert_int_equal(verdict_refusal(&port, &unknown, &client).fault, FAULT_CLOSED);
	assert_true(verdict_refusal(&port, &unknown, &stranger).is_undecided);
	port.past.visibility = VERDICT_HIDDEN;
	assert_true(verdict_refusal(&port, &absent, &stranger).is_undecided);
	begin(OPTIONAL | FRESH);
	assert_int_equal(verdict_refusal(&port, &absent, &client).fault, FAULT_NONE);
}

static void test_a_missing_socket_confirms_the_first_refusal(void **state)
{
	const struct verdict_exam absent = {ABSENT}, unknown = {0};

	(void)state;
	for (unsigned traits = 0; traits <= UDP; traits++) {
		begin(traits);
		verdict_port_convict(&port, verdict_refusal(&port, &unknown, &client), now_ms);
		assert_false(port.is_confirmed);
		verdict_port_convict(&port, verdict_refusal(&port, &absent, &client), now_ms);
		assert_true(port.is_confirmed);
	}
}

static void
test_only_changing_strangers_are_witnesses_and_only_at_a_port_with_many_clients(void **state)
{
	const struct scene blocked = {.traits = UDP | STRANGER};
	const struct verdict_traffic other = {.sign[DP_SIGN_OPENED] = 1, .asked = {{0xfc}}};

	(void)state;
	for (unsigned clients = 20; clients <= 200; clients += 180) {
		begin(UDP);
		for (unsigned i = 0; i < 1000; i++)
			verdict_port_admits(&port,
					    &(struct ip_addr){{0xfd, (uint8_t)(i % clients)}});
		step(&blocked, true);
		step(&blocked, true);
		assert_false(verdict_port_is_witnessed(&port, now_ms));
		verdict_port_observe(&port, &other, now_ms);
		assert_int_equal(verdict_port_is_witnessed(&port, now_ms), clients == 200);
	}
}

static void test_a_client_that_is_ignored_while_others_are_served_is_no_witness(void **state)
{
	const struct scene ignored = {.traits = UDP | STRANGER, .exam = {ARRIVES}};

	(void)state;
	begin(UDP);
	verdict_port_admits(&port, &stranger);
	for (int i = 0; i < 100; i++) {
		step(&ignored, true);
		if (i == 8) {
			exam_end_ms = 0;
			serve(0);
			assert_false(verdict_port_is_serving(&port, now_ms));
		}
		assert_int_equal(port.fault, FAULT_NONE);
	}
}

static void test_both_sampled_clients_of_a_burst_become_known(void **state)
{
	const struct verdict_traffic burst = {.served = client,
					      .clients.served = verdict_client_tag(&stranger)};

	(void)state;
	begin(UDP | FRESH);
	verdict_port_observe(&port, &burst, now_ms);
	assert_true(verdict_port_knows(&port, &client));
	assert_true(verdict_port_knows(&port, &stranger));
}

static void test_a_collector_stalls_only_when_it_drops(void **state)
{
	static const struct scene phases[] = {
		{"first batch", FAULT_NONE, UDP, {ARRIVES, QUEUED}},
		{"reads", FAULT_NONE, UDP, {ARRIVES}},
		{"a flood", FAULT_NONE, UDP, {ARRIVES, QUEUED, .drops = 99}},
		{"collects", FAULT_NONE, UDP, {ARRIVES, QUEUED}},
		{"overflows", FAULT_STALLED, UDP, {ARRIVES, QUEUED, .drops = 1}},
	};

	(void)state;
	begin(UDP | FRESH);
	for (size_t i = 0; i < sizeof(phases) / sizeof(*phases); i++) {
		for (unsigned ms = 0; ms < 8000; ms += STEP_MS)
			step(&phases[i], true);
		assert_int_equal(port.fault, phases[i].want);
	}
}

static void test_a_collector_that_has_read_promptly_stalls_without_a_drop(void **state)
{
	const struct scene reads = {.traits = UDP, .exam = {ARRIVES, .queued_before = 832}},
			   stalls = {.traits = UDP, .exam = {ARRIVES, QUEUED}};

	(void)state;
	begin(UDP | FRESH);
	for (unsigned ms = 0; ms < 16000; ms += STEP_MS)
		step(ms < 8000 ? &reads : &stalls, true);
	assert_int_equal(port.fault, FAULT_STALLED);
}

static void test_a_busy_collector_is_prompt_although_its_newest_datagram_waits(void **state)
{
	const struct verdict_exam exam = {ARRIVES, .queued = 832};

	(void)state;
	begin(UDP | FRESH);
	port.round.sign[DP_SIGN_REQUEST] = 1;
	assert_false(verdict_examine(&port, &exam, now_ms).is_prompt);
	port.round.sign[DP_SIGN_REQUEST] = 7;
	assert_true(verdict_examine(&port, &exam, now_ms).is_prompt);
}

static void test_a_one_way_port_that_has_worked_fails_over_and_returns(void **state)
{
	const struct scene reads = {.traits = UDP | NO_PROBES,
				    .exam = {FOUND, .is_guest = true, .udp_received = 3}};
	const struct scene faults[] = {
		{"blocked", FAULT_BLOCKED, UDP | NO_PROBES, {FOUND, .is_guest = true}},
		{"blocked beside another port",
		 FAULT_BLOCKED,
		 UDP | NO_PROBES,
		 {FOUND, .is_guest = true, .filtered = 3, .udp_received = 3}},
		{"closed", FAULT_CLOSED, UDP | NO_PROBES | REFUSES, {ABSENT, .is_guest = true}}};

	(void)state;
	for (size_t i = 0; i < sizeof(faults) / sizeof(*faults); i++) {
		begin(UDP | FRESH | OPTIONAL);
		verdict_port_admits(&port, &client);
		for (unsigned ms = 0; ms < 16000; ms += STEP_MS)
			step(ms < 8000 ? &reads : &faults[i], true);
		assert_int_equal(port.fault, faults[i].want);
		assert_true(verdict_has_alternative(&port, now_ms));
		for (unsigned ms = 0; ms < 2000; ms += STEP_MS)
			step(&reads, true);
		assert_int_equal(port.fault, FAULT_NONE);
	}
}

static void test_a_one_way_port_that_closes_fails_although_it_had_a_queue(void **state)
{
	const struct scene busy = {.traits = UDP, .exam = {ARRIVES, .queued = 832}};
	const struct scene closed = {.traits = UDP | REFUSES, .exam = {ABSENT}};

	(void)state;
	begin(UDP | FRESH | OPTIONAL);
	for (unsigned ms = 0; ms < 8000; ms += STEP_MS)
		step(ms < 4000 ? &busy : &closed, true);
	assert_int_equal(port.fault, FAULT_CLOSED);
}

static void test_a_blocked_one_way_container_is_found_although_datagrams_are_rare(void **state)
{
	const struct scene blocked = {.traits = UDP | NO_PROBES, .exam = {FOUND, .is_guest = true}};
	struct scene unknown = blocked;

	(void)state;
	begin(UDP | FRESH);
	for (unsigned ms = 0; ms < 13000; ms += STEP_MS)
		step(&blocked, ms % 2000 == 0);
	assert_int_equal(port.fault, FAULT_BLOCKED);

	/* The first lost datagram of a known client makes those of the other clients count. */
	begin(UDP | FRESH);
	verdict_port_admits(&port, &client);
	unknown.traits |= STRANGER;
	for (unsigned ms = 0; ms < 12000; ms += STEP_MS)
		step(ms ? &unknown : &blocked, ms == 0 || ms == 750 || ms == 5000 || ms >= 7000);
	assert_int_equal(port.fault, FAULT_BLOCKED);

	/* Without a known client, only the container's own filter counts as an allow list. */
	for (unknown.exam.filtered = 0; unknown.exam.filtered < 2; unknown.exam.filtered++) {
		begin(UDP | FRESH);
		verdict_port_admits(&port, &client);
		for (unsigned ms = 0; ms < 8000; ms += STEP_MS)
			step(&unknown, ms % 1000 == 0);
		assert_int_equal(port.fault, unknown.exam.filtered ? FAULT_NONE : FAULT_BLOCKED);
	}
}

static void test_probes_tell_a_blocked_one_way_container_from_an_allow_list(void **state)
{
	struct verdict_exam exam = {FOUND, .is_guest = true, .filtered = 2};

	(void)state;
	begin(UDP | FRESH);
	verdict_port_admits(&port, &client);
	verdict_port_exam_begin(&port, now_ms);
	port.round.sign[DP_SIGN_PROBE_SENT] = 2;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);
	exam.has_arrived = true;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);

	/* Only strangers have come since the finding that started the probes. */
	port.round.sign[DP_SIGN_REQUEST] = port.silence.findings = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);

	/* A sibling's client is outside the allow list. It matters once that sibling has failed. */
	exam.is_selective = true;
	port.silence.witness_ms = now_ms;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
	port.sibling.has_failed = true;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);

	/* The firewall has banned the known clients, but admits a new one. */
	exam.has_arrived = exam.is_selective = false;
	exam.udp_received = port.round.sign[DP_SIGN_REQUEST] = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
}

static void test_a_probe_stands_for_a_known_client_beside_a_containers_other_traffic(void **state)
{
	struct verdict_exam exam = {FOUND, .is_guest = true, .filtered = 2, .udp_received = 5};

	(void)state;
	begin(UDP | FRESH);
	verdict_port_admits(&port, &client);
	verdict_port_exam_begin(&port, now_ms);
	port.round.sign[DP_SIGN_REQUEST] = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
	port.round.sign[DP_SIGN_PROBE_SENT] = 1;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_BLOCKED);
	exam.has_arrived = true;
	assert_int_equal(verdict_examine(&port, &exam, now_ms).fault, FAULT_NONE);
}

static void
test_a_blocked_port_that_has_inherited_the_clients_gives_way_to_an_idle_one(void **state)
{
	const struct scene blocked = {.traits = UDP | NO_PROBES, .exam = {FOUND, .is_guest = true}};

	(void)state;
	for (int has_inherited = 0; has_inherited < 2; has_inherited++) {
		begin(UDP | FRESH);
		port.sibling = (struct verdict_sibling){.has_failed = has_inherited, .count = 1};
		for (unsigned ms = 0; ms < 8000; ms += STEP_MS)
			step(&blocked, true);
		assert_int_equal(port.fault, FAULT_BLOCKED);
		assert_int_equal(verdict_has_alternative(&port, now_ms), has_inherited);
	}
}

static void test_an_heir_must_admit_the_clients_of_its_failed_sibling(void **state)
{
	const struct scene selective = {.traits = ANSWERS_PROBES, .exam = {SELECTIVE_GUEST}};

	(void)state;
	for (int is_heir = 0; is_heir < 2; is_heir++) {
		begin(FRESH);
		port.sibling =
			(struct verdict_sibling){.has_failed = is_heir, .legacy = (float)is_heir};
		for (unsigned ms = 0; ms < 4000; ms += STEP_MS)
			step(&selective, true);
		assert_int_equal(port.fault, is_heir ? FAULT_BLOCKED : FAULT_NONE);
	}
}

static void test_an_exited_container_stays_closed_while_it_gets_no_request(void **state)
{
	const struct scene exited = {.traits = UDP | NO_PROBES | REFUSES,
				     .exam = {.is_guest = true}};

	(void)state;
	begin(UDP);
	verdict_port_convict(&port, verdict_refusal(&port, &exited.exam, &client), now_ms);
	for (unsigned ms = 0; ms < 20000; ms += STEP_MS) {
		step(&exited, ms == 0);
		assert_int_equal(port.fault, FAULT_CLOSED);
	}
}

static void test_a_stored_fault_ends_when_probes_pass(void **state)
{
	const struct verdict_finding stored = {.fault = FAULT_BLOCKED, .needs_clients = true};
	const struct scene open = {.traits = ANSWERS_PROBES, .exam = {FOUND}};

	(void)state;
	begin(FRESH);
	verdict_port_convict(&port, stored, now_ms);
	for (unsigned ms = 0; ms <= VERDICT_ROUND_MS; ms += STEP_MS)
		step(&open, false);
	assert_int_equal(port.fault, FAULT_NONE);
}

static void test_a_sudden_silence_hurries_the_check_once(void **state)
{
	const struct scene silence = {.traits = UDP | STRANGER, .exam = {ARRIVES}};

	(void)state;
	for (int is_fresh = 0; is_fresh < 2; is_fresh++) {
		begin(is_fresh ? UDP | FRESH : UDP);
		for (int i = 1; i < 100; i++) {
			step(&silence, true);
			assert_int_equal(verdict_port_hurries_check(&port), i == 5 && !is_fresh);
		}
	}
}

static void test_old_udp_flows_that_an_ejection_restarts_end_no_fault(void **state)
{
	static const struct scene faults[] = {
		{"a NAT rule takes new flows",
		 FAULT_SILENT,
		 UDP | ANSWERS_PROBES | CHATTER,
		 {FOUND}},
		{"a firewall drops new flows", FAULT_BLOCKED, UDP | CHATTER, {FOUND}},
		{"ignores new flows", FAULT_MUTE, UDP | CHATTER, {ARRIVES}},
	};

	(void)state;
	for (size_t i = 0; i < 2 * sizeof(faults) / sizeof(*faults); i++) {
		struct scene s = faults[i / 2];

		begin(s.traits);
		port.sibling.count = 1;
		for (int k = 0; k < 40 && !port.fault; k++)
			step(&s, i % 2 || k % 8 == 0);
		assert_int_equal(port.fault, s.want);
		serve(0);
		serve(0);
		s.traits &= ~(unsigned)CHATTER;
		for (unsigned ms = 0; ms < 6000; ms += STEP_MS) {
			if (port.fault != s.want)
				fail_msg("%s: fault %d after %u ms", s.name, port.fault, ms);
			step(&s, false);
		}
		serve(0);
		assert_int_equal(port.fault, FAULT_NONE);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_scene_gets_its_fault_within_8_s_and_keeps_it),
		cmocka_unit_test(
			test_new_clients_fail_a_trial_beside_a_serving_sibling_without_a_share),
		cmocka_unit_test(test_one_client_suffices_for_a_fault_that_probes_can_find),
		cmocka_unit_test(
			test_the_search_for_the_hop_of_a_failed_check_ends_soon_without_new_flows),
		cmocka_unit_test(
			test_a_scanner_whom_a_relay_accepts_is_no_witness_of_an_idle_range),
		cmocka_unit_test(test_trials_come_ever_later_and_an_unused_one_ends_the_fault),
		cmocka_unit_test(
			test_a_trial_grows_until_a_client_comes_and_shrinks_while_it_waits),
		cmocka_unit_test(test_flows_that_failed_before_a_trial_do_not_count_against_it),
		cmocka_unit_test(test_a_refusal_counts_at_once_unless_a_firewall_may_have_sent_it),
		cmocka_unit_test(
			test_only_changing_strangers_are_witnesses_and_only_at_a_port_with_many_clients),
		cmocka_unit_test(
			test_a_client_that_is_ignored_while_others_are_served_is_no_witness),
		cmocka_unit_test(test_a_missing_socket_confirms_the_first_refusal),
		cmocka_unit_test(test_both_sampled_clients_of_a_burst_become_known),
		cmocka_unit_test(test_a_collector_stalls_only_when_it_drops),
		cmocka_unit_test(test_a_collector_that_has_read_promptly_stalls_without_a_drop),
		cmocka_unit_test(
			test_a_busy_collector_is_prompt_although_its_newest_datagram_waits),
		cmocka_unit_test(test_a_one_way_port_that_has_worked_fails_over_and_returns),
		cmocka_unit_test(test_probes_tell_a_blocked_one_way_container_from_an_allow_list),
		cmocka_unit_test(
			test_a_probe_stands_for_a_known_client_beside_a_containers_other_traffic),
		cmocka_unit_test(test_a_one_way_port_that_closes_fails_although_it_had_a_queue),
		cmocka_unit_test(
			test_a_blocked_one_way_container_is_found_although_datagrams_are_rare),
		cmocka_unit_test(
			test_a_blocked_port_that_has_inherited_the_clients_gives_way_to_an_idle_one),
		cmocka_unit_test(test_an_heir_must_admit_the_clients_of_its_failed_sibling),
		cmocka_unit_test(test_an_exited_container_stays_closed_while_it_gets_no_request),
		cmocka_unit_test(test_a_stored_fault_ends_when_probes_pass),
		cmocka_unit_test(test_a_sudden_silence_hurries_the_check_once),
		cmocka_unit_test(test_old_udp_flows_that_an_ejection_restarts_end_no_fault),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
