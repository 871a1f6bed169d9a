/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A backend keeps sending on a flow that the worker has given up. No such packet may leave with the backend's address. */
#include "tests/bpf/search_cells.h"
#include "tests/bpf/sweep_steps.h"

#define PORT 40000
#define HOUR_S 3600

static void fail_backend(struct bf *b, const struct cell *c)
{
	set_svc_flags(b, svc_of(c), DP_SVC_FAIL_RESET);
	bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
	pass_time(b, 5);
}

static void test_segment_when_a_fault_has_ended_its_connection_then_dropped(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, PORT);

		fail_backend(b, c);
		expect_back(b, c, &in);
		assert_int_equal(bf_flow_count(b, true, true), 0);
		expect_reply(b, c, PORT, ACK, DP_R_REPLY_ORPHANED);
		pass_time(b, HOUR_S);
		expect_reply(b, c, PORT, FIN_ACK, DP_R_REPLY_ORPHANED);
		/* The client can use the same port again. */
		bf_set_backend(b, svc_of(c), DP_BE_UP, BF_SELF);
		(void)establish(b, c, PORT);
	}
}

static void test_syn_ack_when_its_client_has_gone_elsewhere_then_dropped(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, PORT, SYN);

		expect_here(b, &in, DP_R_DELIVERED_HOST, name_of(c));
		fail_backend(b, c);
		expect_back(b, c, &in);
		expect_reply(b, c, PORT, SYN | ACK, DP_R_REPLY_ORPHANED);
		/* No kernel repeats a SYN-ACK for so long, so this one belongs to a direct client. */
		pass_time(b, HOUR_S);
		expect_reply(b, c, PORT, SYN | ACK, DP_R_PASS_NOT_OURS);
		expect_reply(b, c, PORT, ACK, DP_R_PASS_NOT_OURS);
	}
}

static void test_segment_when_its_connection_was_swept_then_dropped(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct dp_local l = bf_local(svc_of(c));

		(void)establish(b, c, PORT);
		l.use_count++;
		bf_set_local(b, svc_of(c), &l);
		run_step(b, DP_SWEEP_REV, "dp_rev");
		assert_int_equal(bf_flow_count(b, true, true), 0);
		expect_reply(b, c, PORT, FIN_ACK, DP_R_REPLY_ORPHANED);
	}
}

static void test_first_reply_when_its_udp_flow_has_moved_then_from_the_vip(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, PORT, 0);

		expect_here(b, &in, DP_R_DELIVERED_HOST, name_of(c));
		fail_backend(b, c);
		expect_back(b, c, &in);
		expect_reply(b, c, PORT, 0, DP_R_REPLY_ENCAP);
	}
}

static void test_busy_udp_flow_when_its_backend_fails_then_its_next_packet_moves(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, PORT);

		assert_int_equal(bf_flow_count(b, true, false), 1);
		bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
		expect_here(b, &in, DP_R_DELIVERED_HOST, "the first packet of a new flow");
		assert_int_equal(bf_flow_count(b, true, false), 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_segment_when_a_fault_has_ended_its_connection_then_dropped),
		cmocka_unit_test(test_syn_ack_when_its_client_has_gone_elsewhere_then_dropped),
		cmocka_unit_test(test_segment_when_its_connection_was_swept_then_dropped),
		cmocka_unit_test(test_first_reply_when_its_udp_flow_has_moved_then_from_the_vip),
		cmocka_unit_test(
			test_busy_udp_flow_when_its_backend_fails_then_its_next_packet_moves),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
