/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What a worker keeps: the connections of a failing backend, the ports of closed connections, and
 * the clients of a service with hash=source. */
#include "tests/bpf/search_cells.h"

static void test_flow_when_backend_fails_then_only_connections_stay(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, 40000);
		struct bf_in asked = from_worker(c, &in, c->prev, SEARCH);

		bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
		pass_time(b, 5);
		if (c->proto == IPPROTO_TCP) {
			expect_here(b, &asked, DP_R_DELIVERED_HOST, name_of(c));
			set_svc_flags(b, svc_of(c), DP_SVC_FAIL_RESET);
		}
		expect_back(b, c, &in);
	}
}

static void test_flow_when_policy_is_reset_then_failing_backend_adopts_nothing(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, 40000);

		set_workers(b, c, 0, 0, 0);
		set_svc_flags(b, svc_of(c), DP_SVC_FAIL_RESET);
		bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
		pass_time(b, 5);
		expect_shot(b, &in, DP_R_NO_BACKEND, name_of(c));
	}
}

static void set_health_id(struct bf *b, const struct cell *c, uint32_t health_id)
{
	struct dp_local l = bf_local(svc_of(c));
	struct dp_pulse pulse = {0};
	uint32_t slot = svc_of(c);

	l.health_id = health_id;
	bf_set_local(b, slot, &l);
	if (!health_id)
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_pulse"), &slot, &pulse, 0), 0);
}

static void test_flow_when_backend_has_recovered_then_old_udp_entries_claim_nothing(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, 40000);
		struct bf_in asked = from_worker(c, &in, c->prev, SEARCH);

		set_health_id(b, c, 1);
		pass_time(b, 5);
		expect_here(b, &asked, DP_R_DELIVERED_HOST, "the first id, as after an upgrade");
		set_health_id(b, c, 2);
		pass_time(b, 5);
		if (c->proto == IPPROTO_TCP)
			expect_here(b, &asked, DP_R_DELIVERED_HOST, name_of(c));
		else
			expect_back(b, c, &in);
		(void)establish(b, c, 40001);
		asked.pkt.sport = 40001;
		expect_here(b, &asked, DP_R_DELIVERED_HOST, "a flow that began afterwards");
		set_health_id(b, c, 0);
	}
}

static void close_connection(struct bf *b, const struct cell *c, uint16_t sport)
{
	struct bf_in in = from_edge(c, sport, FIN_ACK);

	reply(b, c, sport, FIN_ACK);
	expect_here(b, &in, DP_R_DELIVERED_HOST, "the client's FIN");
	reply(b, c, sport, ACK);
}

static void test_flow_when_connection_closes_then_it_leaves_the_assured_tables(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);

		(void)establish(b, c, 40000);
		(void)establish(b, c, 40001);
		close_connection(b, c, 40000);
		for (int is_reply = 0; is_reply < 2; is_reply++) {
			assert_int_equal(bf_flow_count(b, true, is_reply), 1);
			assert_int_equal(bf_flow_count(b, false, is_reply), 1);
		}
	}
}

static void test_flow_when_server_is_in_time_wait_then_second_vip_gets_another_port(void **state)
{
	const struct cell *c = &cells[1];

	for (uint32_t waited_s = 59; waited_s < 200; waited_s += 70) {
		struct bf *b = begin(state, c);
		struct bf_in twin = from_edge(c, 40000, SYN);
		struct bf_out out;

		(void)establish(b, c, 40000);
		close_connection(b, c, 40000);
		pass_time(b, waited_s);
		twin.pkt.dst = "192.0.2.14";
		twin.pkt.gre_key = DP_GRE_KEY(0, DP_TOKEN(BF_SVC_TWIN4, BF_USE));
		bf_run(b, BF_MESH_IN, &twin, &out);
		bf_expect_reason(b, DP_R_DELIVERED_HOST, "the second VIP");
		assert_int_equal(out.seen.sport == 40000, waited_s > 120);
	}
}

/* ---- hash=source ---- */

#define OTHER_SLOT 40u
#define OTHER_PORT 9090u

/* The service hashes by source, and has a second backend on this node. */
static struct bf *begin_source(void **state, const struct cell *c)
{
	struct bf *b = begin(state, c);
	struct dp_local other = bf_local(svc_of(c));
	uint32_t idx = svc_of(c);
	struct dp_svc svc;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_svc"), &idx, &svc), 0);
	svc.hash = DP_HASH_SOURCE;
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_svc"), &idx, &svc, BPF_ANY), 0);
	other.port_shift = (uint16_t)(OTHER_PORT - svc.port_lo);
	other.backend_idx = 0;
	bf_set_local(b, OTHER_SLOT, &other);
	return b;
}

/* The port of the backend that takes a new flow whose token names the second backend. */
static uint16_t taker(struct bf *b, const struct cell *c, uint16_t sport)
{
	struct bf_in in = from_edge(c, sport, SYN);
	struct bf_out out;

	in.pkt.gre_key = DP_GRE_KEY(0, DP_TOKEN(OTHER_SLOT, BF_USE));
	bf_run(b, BF_MESH_IN, &in, &out);
	bf_expect_reason(b, DP_R_DELIVERED_HOST, name_of(c));
	return out.seen.dport;
}

static void test_affinity_when_connections_are_open_then_client_stays_until_the_last(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin_source(state, c);

		(void)establish(b, c, 40000);
		(void)establish(b, c, 40001);
		pass_time(b, 86400);
		assert_int_equal(taker(b, c, 50000), 8080);
		close_connection(b, c, 40000);
		assert_int_equal(taker(b, c, 50001), 8080);
		reply(b, c, 40001, RST);
		assert_int_equal(taker(b, c, 50002), OTHER_PORT);
	}
}

static void test_affinity_when_udp_flows_expire_then_client_is_free(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin_source(state, c);

		(void)establish(b, c, 40000);
		pass_time(b, 250);
		reply(b, c, 40000, 0);
		pass_time(b, 250);
		assert_int_equal(taker(b, c, 50000), 8080);
		pass_time(b, 60);
		assert_int_equal(taker(b, c, 50001), OTHER_PORT);
	}
}

static void test_affinity_when_backend_fails_then_new_flows_go_elsewhere(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin_source(state, c);

		(void)establish(b, c, 40000);
		bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
		assert_int_equal(taker(b, c, 50000), OTHER_PORT);
	}
}

static void test_affinity_when_worker_returns_then_it_asks_the_edge_that_it_suspects(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in in = from_edge(c, 40000, SYN);

		in.pkt.gre_seq = NUM(c->edge);
		bf_set_node_state(b, c->edge, DP_NODE_SUSPECT);
		set_workers(b, c, c->edge, 0, DP_WORKERS_TRUST_EDGE);
		expect_asked(b, c, &in, c->edge);
	}
}

static void test_affinity_when_worker_returns_then_it_asks_the_owner_that_is_named(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in in = from_edge(c, 40000, SYN);

		in.pkt.gre_seq = NUM(c->prev);
		bf_set_node_state(b, c->edge, DP_NODE_SUSPECT);
		bf_set_node_state(b, c->prev, DP_NODE_SUSPECT);
		set_workers(b, c, c->prev, 0, DP_WORKERS_TRUST_EDGE);
		expect_asked(b, c, &in, c->prev);
	}
}

static void test_affinity_when_client_is_silent_then_previous_owner_is_asked_first(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in soon = from_edge(c, 50000, SYN), late = from_edge(c, 50001, SYN);
		struct bf_in back = from_worker(c, &late, c->prev, FINAL);

		soon.pkt.gre_seq = late.pkt.gre_seq = NUM(c->prev);
		(void)establish(b, c, 40000);
		expect_here(b, &soon, DP_R_DELIVERED_HOST, "the client is active");
		pass_time(b, 10);
		expect_asked(b, c, &late, c->prev);
		expect_here(b, &back, DP_R_DELIVERED_HOST, "the client has no flow there");
	}
}

static void test_affinity_when_backend_is_on_trial_then_it_binds_no_client(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin_source(state, c);
		struct dp_local l = bf_local(svc_of(c));

		l.releases_clients = 1;
		bf_set_local(b, svc_of(c), &l);
		(void)establish(b, c, 40000);
		assert_int_equal(taker(b, c, 50000), OTHER_PORT);
	}
}

static void test_affinity_when_connections_end_during_a_failure_then_client_is_free(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin_source(state, c);

		set_health_id(b, c, 1);
		(void)establish(b, c, 40000);
		bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
		close_connection(b, c, 40000);
		pass_time(b, 5);
		bf_set_backend(b, svc_of(c), DP_BE_UP, BF_SELF);
		set_health_id(b, c, 2);
		assert_int_equal(taker(b, c, 50000), OTHER_PORT);
		set_health_id(b, c, 0);
	}
}

static void test_flow_when_syn_is_repeated_then_it_leaves_a_failing_backend(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in syn = from_edge(c, 40000, SYN);

		expect_here(b, &syn, DP_R_DELIVERED_HOST, "unanswered");
		bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
		assert_int_equal(taker(b, c, 40000), OTHER_PORT);
	}
}

static void test_affinity_when_another_worker_asks_then_known_client_is_taken(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in in = from_edge(c, 50000, SYN);
		struct bf_in asked = from_worker(c, &in, c->prev, SEARCH);

		expect_back(b, c, &in);
		(void)establish(b, c, 40000);
		expect_here(b, &asked, DP_R_DELIVERED_HOST, name_of(c));
	}
}

static void test_affinity_when_client_is_active_then_a_search_says_so(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in in = from_edge(c, 50000, 0), late = from_edge(c, 50001, 0);
		struct bf_in back = from_worker(c, &in, c->prev, FINAL);

		in.pkt.gre_seq = late.pkt.gre_seq = NUM(c->prev);
		back.pkt.gre_key = DP_GRE_KEY(FINAL, DP_TOKEN_CLIENT_ACTIVE);
		(void)establish(b, c, 40000);
		for (int datagram = 0; datagram < 2; datagram++)
			expect_hop(b, BF_MESH_IN, &in, DP_R_PASSED_ON, c->prev, SEARCH, c->edge,
				   DP_TOKEN_CLIENT_ACTIVE);
		expect_here(b, &back, DP_R_DELIVERED_HOST, "the flow is not there");
		pass_time(b, 10);
		expect_asked(b, c, &late, c->prev);
	}
}

static void test_affinity_when_client_has_moved_to_the_asker_then_it_stays_there(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in in = from_edge(c, 50000, 0);
		struct bf_in asked = from_worker(c, &in, c->prev, SEARCH);

		asked.pkt.gre_key = DP_GRE_KEY(SEARCH, DP_TOKEN_CLIENT_ACTIVE);
		(void)establish(b, c, 40000);
		expect_here(b, &asked, DP_R_DELIVERED_HOST, "the client is active here too");
		pass_time(b, 10);
		asked.pkt.sport = 50001;
		expect_hop(b, BF_MESH_IN, &asked, DP_R_PASSED_BACK, c->prev, FINAL, c->edge,
			   DP_TOKEN_CLIENT_ACTIVE);
		asked.pkt.sport = 40000;
		expect_here(b, &asked, DP_R_DELIVERED_HOST, "an old flow stays");
	}
}

static void test_affinity_when_the_edge_is_unreachable_then_new_flows_are_sent_back(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in in = from_edge(c, 50000, SYN);

		(void)establish(b, c, 40000);
		bf_set_node_state(b, c->edge, DP_NODE_SUSPECT);
		set_formers(b, c, 0, 0);
		expect_back(b, c, &in);
	}
}

static void test_affinity_when_flow_is_relayed_then_new_ones_follow_it(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin_source(state, c);
		struct bf_in in = from_edge(c, 40000, SYN), next = from_edge(c, 50000, SYN);
		struct bf_in back = from_worker(c, &next, c->prev, FINAL);

		in.pkt.gre_seq = NUM(c->prev);
		expect_asked(b, c, &in, c->prev);
		pass_time(b, 1);
		in = from_edge(c, 40000, ACK);
		expect_asked(b, c, &in, c->prev);
		/* The row has forgotten its past, so the edge names no node. */
		expect_asked(b, c, &next, c->prev);
		expect_here(b, &back, DP_R_ADOPTED, "the client has no flow there any more");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_flow_when_backend_fails_then_only_connections_stay),
		cmocka_unit_test(
			test_flow_when_policy_is_reset_then_failing_backend_adopts_nothing),
		cmocka_unit_test(
			test_flow_when_connection_closes_then_it_leaves_the_assured_tables),
		cmocka_unit_test(
			test_flow_when_server_is_in_time_wait_then_second_vip_gets_another_port),
		cmocka_unit_test(
			test_affinity_when_connections_are_open_then_client_stays_until_the_last),
		cmocka_unit_test(
			test_flow_when_backend_has_recovered_then_old_udp_entries_claim_nothing),
		cmocka_unit_test(
			test_affinity_when_connections_end_during_a_failure_then_client_is_free),
		cmocka_unit_test(test_flow_when_syn_is_repeated_then_it_leaves_a_failing_backend),
		cmocka_unit_test(test_affinity_when_udp_flows_expire_then_client_is_free),
		cmocka_unit_test(test_affinity_when_backend_fails_then_new_flows_go_elsewhere),
		cmocka_unit_test(
			test_affinity_when_worker_returns_then_it_asks_the_edge_that_it_suspects),
		cmocka_unit_test(
			test_affinity_when_worker_returns_then_it_asks_the_owner_that_is_named),
		cmocka_unit_test(
			test_affinity_when_client_is_silent_then_previous_owner_is_asked_first),
		cmocka_unit_test(test_affinity_when_backend_is_on_trial_then_it_binds_no_client),
		cmocka_unit_test(test_affinity_when_another_worker_asks_then_known_client_is_taken),
		cmocka_unit_test(test_affinity_when_client_is_active_then_a_search_says_so),
		cmocka_unit_test(
			test_affinity_when_client_has_moved_to_the_asker_then_it_stays_there),
		cmocka_unit_test(
			test_affinity_when_the_edge_is_unreachable_then_new_flows_are_sent_back),
		cmocka_unit_test(test_affinity_when_flow_is_relayed_then_new_ones_follow_it),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
