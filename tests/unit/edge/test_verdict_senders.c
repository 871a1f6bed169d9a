/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A one-way port without a visible socket, as in a pod or VM, refuses some of its senders. */
#include "tests/unit/edge/port_player.h"

#define STRANGERS 60000u /* the number of the first sender that the port has never admitted */

static const struct scene pod = {.traits = UDP | NO_PROBES, .exam = {ABSENT}};

/* Plays one datagram as the agent does. */
static void send_from(unsigned sender, bool is_refused)
{
	struct verdict_traffic t = {.asked = client, .asked_bytes = REQUEST_BYTES};
	struct verdict_finding found = {0};

	t.asked.b[5] = (uint8_t)(sender >> 8);
	t.asked.b[6] = (uint8_t)sender;
	t.sign[DP_SIGN_OPENED] = t.sign[DP_SIGN_REQUEST] = 1;
	t.sign[DP_SIGN_REFUSED] = is_refused;
	verdict_port_observe(&port, &t, now_ms);
	if (is_refused) {
		verdict_port_note_refusal(&port, &t.asked);
		found = verdict_refusal(&port, &pod.exam, &t.asked);
	}
	if (found.fault)
		verdict_port_convict(&port, found, now_ms);
	step(&pod, false);
}

static void begin_with_senders(unsigned count)
{
	begin(UDP | FRESH);
	for (unsigned i = 0; count && i < 200; i++)
		send_from(i % count, false);
}

static void test_only_refusals_of_the_usual_senders_close_the_port(void **state)
{
	static const struct {
		const char *name;
		unsigned admitted;	 /* senders before the first refusal */
		unsigned first, refused; /* the senders that are then refused in turn */
		unsigned passing;	 /* admitted datagrams after each refusal */
		enum fault want;
	} rows[] = {
		{"closed from the start", 0, STRANGERS, 1, 0, FAULT_CLOSED},
		{"its only sender is refused", 1, 0, 1, 0, FAULT_CLOSED},
		{"its few senders are refused", 8, 0, 8, 0, FAULT_CLOSED},
		{"a public port refuses everybody", 200, STRANGERS, 200, 0, FAULT_CLOSED},
		{"strangers beside few senders", 8, STRANGERS, 200, 1, FAULT_NONE},
		{"strangers during a pause", 8, STRANGERS, 200, 0, FAULT_NONE},
		{"one stranger at a public port", 200, STRANGERS, 1, 0, FAULT_NONE},
		{"some strangers at a public port", 200, STRANGERS, 200, 3, FAULT_NONE},
	};

	(void)state;
	for (size_t r = 0; r < sizeof(rows) / sizeof(*rows); r++) {
		begin_with_senders(rows[r].admitted);
		for (unsigned i = 0; i < 16 && !port.fault; i++) {
			send_from(rows[r].first + i % rows[r].refused, true);
			for (unsigned j = 0; j < rows[r].passing; j++)
				send_from(j, false);
		}
		if (port.fault != rows[r].want)
			fail_msg("%s: fault %d, expected %d", rows[r].name, port.fault,
				 rows[r].want);
	}
}

static void test_a_stranger_is_not_admitted_while_the_kernel_limits_its_errors(void **state)
{
	(void)state;
	begin_with_senders(8);
	for (unsigned ms = 0; ms < 30000; ms += STEP_MS) {
		send_from(STRANGERS, ms % 1000 == 0);
		assert_int_equal(port.fault, FAULT_NONE);
	}
}

static void test_strangers_do_not_keep_a_repaired_port_out(void **state)
{
	(void)state;
	begin_with_senders(8);
	send_from(0, true);
	assert_int_equal(port.fault, FAULT_CLOSED);
	for (unsigned ms = 0; ms < 60000; ms += STEP_MS)
		send_from(STRANGERS, true);
	assert_int_equal(port.fault, FAULT_NONE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_only_refusals_of_the_usual_senders_close_the_port),
		cmocka_unit_test(
			test_a_stranger_is_not_admitted_while_the_kernel_limits_its_errors),
		cmocka_unit_test(test_strangers_do_not_keep_a_repaired_port_out),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
