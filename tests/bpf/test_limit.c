/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Connection limits and the hand-over of new flows. SEED selects the random run. */
#include <stdlib.h>

#include "bpf/abi/dp_flow_open.h"
#include "tests/bpf/search_cells.h"
#include "tests/bpf/sweep_steps.h"
#include "tests/lib/bpf_table.h"

static struct bf *b;

static void set_limits(const struct cell *c, uint32_t all, uint32_t client)
{
	struct dp_local l = bf_local(svc_of(c));

	l.max_conns = all;
	l.max_client_conns = client;
	bf_set_local(b, svc_of(c), &l);
}

/* The first node is c->prev in this region, and the second is c->edge in another. */
static void set_siblings(const struct cell *c, uint16_t slots, uint16_t nodes, uint16_t export_pct)
{
	uint32_t idx = svc_of(c);
	struct dp_workers w = {.siblings = {.slot_count = slots,
					    .node_count = nodes,
					    .near_count = nodes > 0,
					    .export_pct = export_pct,
					    .slot = {(uint16_t)idx},
					    .node_idx = {(uint16_t)c->prev, (uint16_t)c->edge}}};

	bf_put_many(b, "dp_workers", &idx, &w, 1);
}

static void start(void **state, const struct cell *c, uint32_t all, uint32_t client)
{
	b = begin(state, c);
	bf_put_many(b, "dp_pulse", &(uint32_t){svc_of(c)}, &(struct dp_pulse){0}, 1);
	set_limits(c, all, client);
	set_siblings(c, 1, 0, 100);
}

static uint32_t places(const struct cell *c)
{
	struct dp_pulse p;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_pulse"), &(uint32_t){svc_of(c)}, &p), 0);
	return p.limit.open;
}

static void sweep(void)
{
	run_step(b, DP_SWEEP_REV, "dp_rev");
	run_step(b, DP_SWEEP_PLACES, "dp_places");
}

static void expect_refused(const struct cell *c, const struct bf_in *in)
{
	struct bf_out out;

	bf_run(b, BF_MESH_IN, in, &out);
	bf_expect_reason(b, DP_R_OVER_LIMIT, name_of(c));
	assert_int_equal(out.retval, ACT_REDIRECT);
	assert_string_equal(out.seen.outer_dst, addr_of(c->edge));
	assert_int_equal(out.seen.gre_key, DP_GRE_KEY(DP_GRE_F_REPLY, 0));
	assert_string_equal(out.seen.src, in->pkt.dst);
	assert_string_equal(out.seen.dst, in->pkt.src);
}

static void client_sends(const struct cell *c, uint16_t port, uint8_t flags, bool is_served)
{
	struct bf_in in = from_edge(c, port, flags);

	in.pkt.ack = 1;
	if (is_served)
		expect_here(b, &in, DP_R_DELIVERED_HOST, name_of(c));
	else
		expect_refused(c, &in);
}

static void half_open(const struct cell *c, uint16_t port)
{
	client_sends(c, port, SYN, true);
	reply(b, c, port, SYN | ACK);
}

static void open_flow(const struct cell *c, uint16_t port)
{
	half_open(c, port);
	client_sends(c, port, ACK, true);
}

static struct bf_in handed(const struct cell *c, uint32_t from, uint32_t marks, uint32_t progress)
{
	struct bf_in in = packet(c, from, marks, NUM(c->edge));

	in.pkt.tcp_flags = SYN;
	in.pkt.gre_key = DP_GRE_KEY(marks, DP_OFFER_TOKEN(progress));
	return in;
}

static void expect_offer(const struct cell *c, struct bf_in in, uint32_t to, uint32_t progress)
{
	expect_hop(b, BF_MESH_IN, &in, DP_R_HANDED_OVER, to, DP_GRE_OFFER, c->edge,
		   DP_OFFER_TOKEN(progress));
}

static void test_flow_when_unconfirmed_then_it_has_no_place(void **state)
{
	FOR_CELLS(c)
	{
		start(state, c, 1, 0);
		for (uint16_t port = 2000; port < 2010; port++)
			half_open(c, port);
		if (c->proto == IPPROTO_TCP)
			reply(b, c, 2000, ACK); /* a challenge ACK */
		assert_int_equal(places(c), 0);
		open_flow(c, 3000);
		client_sends(c, 2001, ACK, false);
		client_sends(c, 3001, SYN, false);
		assert_int_equal(places(c), 1);
	}
}

static void test_handover_when_all_decline_then_refused(void **state)
{
	FOR_CELLS(c)
	{
		struct bf_in next = from_edge(c, 40000, ACK);
		struct bf_in last = handed(c, c->edge, DP_GRE_DECLINED, 2 | DP_OFFER_EXPORTED);

		start(state, c, 1, 0);
		open_flow(c, 3000);
		set_siblings(c, 1, 2, 100);
		expect_offer(c, from_edge(c, 40000, SYN), c->prev, 1);
		expect_asked(b, c, &next, c->prev);
		expect_offer(c, handed(c, c->prev, DP_GRE_DECLINED, 1), c->edge,
			     2 | DP_OFFER_EXPORTED);
		expect_refused(c, &last);
		expect_refused(c, &last); /* without a note */
		expect_offer(c, handed(c, c->edge, DP_GRE_DECLINED, 2 | DP_OFFER_RESERVED), c->prev,
			     1 | DP_OFFER_INSISTENT);
		set_budget(b, 1000000);
		client_sends(c, 3001, SYN, false);
	}
}

static void test_source_when_its_backend_fills_then_only_assured_clients_stay(void **state)
{
	FOR_UDP(c)
	{
		uint32_t idx = svc_of(c);
		struct dp_svc svc;

		start(state, c, 1, 0);
		open_flow(c, 3000); /* holds the place, but binds no client yet */
		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_svc"), &idx, &svc), 0);
		svc.hash = DP_HASH_SOURCE;
		bf_put_many(b, "dp_svc", &idx, &svc, 1);
		set_siblings(c, 1, 1, 100);
		set_limits(c, 2, 0);
		half_open(c, 3001);
		set_limits(c, 1, 0);
		expect_offer(c, from_edge(c, 3001, 0), c->prev, 1);
		set_limits(c, 2, 0);
		open_flow(c, 3002);
		client_sends(c, 3003, 0, false);
	}
}

static void test_handover_when_overflow_is_25_then_every_fourth_flow_leaves(void **state)
{
	const struct cell *c = &cells[1];
	struct bf_in back = handed(c, c->prev, DP_GRE_DECLINED, 1);

	start(state, c, 1, 0);
	open_flow(c, 3000);
	set_siblings(c, 1, 2, 25);
	for (int i = 1; i <= 12; i++) {
		expect_offer(c, from_edge(c, 40000, SYN), c->prev, 1);
		if (i % 4)
			expect_refused(c, &back);
		else
			expect_offer(c, back, c->edge, 2 | DP_OFFER_EXPORTED);
	}
}

static void expect_declined(const struct cell *c, uint32_t progress)
{
	struct bf_in in = handed(c, c->prev, DP_GRE_OFFER, 1);

	expect_hop(b, BF_MESH_IN, &in, DP_R_PASSED_BACK, c->prev, DP_GRE_DECLINED, c->edge,
		   DP_OFFER_TOKEN(progress));
}

static void test_offer_when_drained_reserved_or_full_then_declined(void **state)
{
	FOR_TCP(c)
	{
		struct bf_in insistent = handed(c, c->prev, DP_GRE_OFFER, 1 | DP_OFFER_INSISTENT);

		start(state, c, 1, 0);
		set_siblings(c, 0, 2, 100);
		expect_declined(c, 1);
		set_siblings(c, 1, 2, 100);
		half_open(c, 3000);
		expect_declined(c, 1 | DP_OFFER_RESERVED);
		insistent.pkt.sport = 3001;
		expect_here(b, &insistent, DP_R_DELIVERED_HOST, "the second round");
		client_sends(c, 3000, ACK, true);
		expect_declined(c, 1);
	}
}

static void test_offer_when_its_client_is_at_the_limit_then_no_second_round(void **state)
{
	FOR_TCP(c)
	{
		struct bf_in back = handed(c, c->edge, DP_GRE_DECLINED, 2 | DP_OFFER_ONE_ROUND);

		start(state, c, 1, 0);
		set_siblings(c, 1, 2, 100);
		half_open(c, 3000);
		expect_refused(c, &back);
		client_sends(c, 3000, ACK, true);
		set_limits(c, 0, 1);
		sweep();
		expect_declined(c, 1 | DP_OFFER_ONE_ROUND);
	}
}

static void test_client_when_at_its_limit_then_only_its_prefix_is_refused(void **state)
{
	FOR_CELLS(c)
	{
		struct bf_in in = from_edge(c, 3001, SYN);

		start(state, c, 5, 0);
		open_flow(c, 3000);
		set_limits(c, 0, 1);
		sweep();
		in.pkt.src = c->family == 4 ? BF_CLIENT4 : BF_CLIENT6 ":1:2";
		expect_refused(c, &in);
		in.pkt.src = c->family == 4 ? "203.0.113.250" : "2001:db8:c:1::1";
		expect_here(b, &in, DP_R_DELIVERED_HOST, "another client");
	}
}

static void test_udp_when_silent_then_its_place_returns(void **state)
{
	FOR_UDP(c)
	{
		start(state, c, 1, 0);
		open_flow(c, 3000);
		for (int i = 0; i < 2; i++) {
			client_sends(c, 3001, 0, false);
			pass_time(b, DP_OPEN_UDP_S * 2 / 3);
			sweep();
		}
		open_flow(c, 3001);
		/* The silent flow still belongs to this backend, so it counts above the limit. */
		client_sends(c, 3000, 0, true);
		assert_int_equal(places(c), 2);
		client_sends(c, 3002, 0, false);
	}
}

static void test_reset_when_a_reply_crosses_it_then_only_the_client_regains_the_place(void **state)
{
	FOR_TCP(c)
	{
		struct bf_in data = from_backend(c, 3000, ACK);
		struct bf_out out;

		data.pkt.payload = 1;
		start(state, c, 1, 0);
		open_flow(c, 3000);
		client_sends(c, 3000, RST, true);
		bf_run(b, BF_UP_OUT, &data, &out);
		bf_expect_reason(b, DP_R_REPLY_ENCAP, name_of(c));
		sweep();
		assert_int_equal(places(c), 0);
		client_sends(c, 3000, ACK, true);
		assert_int_equal(places(c), 1);
	}
}

/* These flows have no socket that the sweep could see, like those of a VM. */
static void test_backend_when_it_gives_up_retransmitting_then_its_place_returns(void **state)
{
	FOR_TCP(c)
	{
		start(state, c, 2, 0);
		open_flow(c, 3000);
		open_flow(c, 3001);
		pass_time(b, 20);
		reply(b, c, 3000, ACK);
		pass_time(b, 100);
		sweep();
		assert_int_equal(places(c), 2);
		pass_time(b, 40);
		sweep();
		assert_int_equal(places(c), 1);
		reply(b, c, 3000, ACK);
		client_sends(c, 3000, ACK, true);
		assert_int_equal(places(c), 2);
	}
}

static void test_connection_when_never_assured_and_silent_then_its_place_returns(void **state)
{
	FOR_TCP(c)
	{
		struct dp_room usual, full;
		uint32_t zero = 0;

		start(state, c, 1, 0);
		half_open(c, 3000);
		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_room"), &zero, &usual), 0);
		full = usual;
		full.held = (int32_t)full.entries;
		bf_put_many(b, "dp_room", &zero, &full, 1);
		client_sends(c, 3000, ACK, true);
		bf_put_many(b, "dp_room", &zero, &usual, 1);
		assert_int_equal(bf_table_count(bf_map(b, "dp_rev")), 0);
		sweep();
		assert_int_equal(places(c), 1);
		pass_time(b, DP_OPEN_UNASSURED_S + 2);
		sweep();
		assert_int_equal(places(c), 0);
	}
}

static void test_quic_when_its_client_migrates_then_no_limit_refuses_it(void **state)
{
	static const uint8_t initial[200] = {0xc0}, short_header[200] = {0x40};

	FOR_UDP(c)
	{
		struct bf_in in = from_edge(c, 3001, 0);

		start(state, c, 1, 1);
		open_flow(c, 3000);
		in.pkt.data = short_header;
		expect_refused(c, &in);
		set_svc_flags(b, svc_of(c), DP_SVC_QUIC);
		in.pkt.data = initial;
		expect_refused(c, &in);
		in.pkt.data = short_header;
		expect_here(b, &in, DP_R_DELIVERED_HOST, "the new path");
		reply(b, c, 3001, 0);
		expect_here(b, &in, DP_R_DELIVERED_HOST, "its second packet");
	}
}

/* ---- against a model */

enum { PORTS = 12, STEPS = 3000 };
enum phase { CLOSED, HALF_OPEN, OPEN };

static void end_flow(const struct cell *c, uint16_t port, int how)
{
	if (how == 0)
		client_sends(c, port, FIN_ACK, true);
	if (how == 1)
		client_sends(c, port, RST, true);
	else
		reply(b, c, port, how == 2 ? RST : FIN_ACK);
}

static void test_places_when_random_events_then_as_the_model(void **state)
{
	const char *text = getenv("SEED");
	unsigned int seed = text ? (unsigned int)strtoul(text, NULL, 10) : 1, limit = 3, open = 0;
	const struct cell *c = &cells[1];
	enum phase phase[PORTS] = {CLOSED};

	print_message("SEED=%u\n", seed);
	start(state, c, limit, 0);
	for (int step = 0; step < STEPS; step++) {
		int i = rand_r(&seed) % PORTS, event = rand_r(&seed) % 100;
		bool has_room = !limit || open < limit;
		uint16_t port = (uint16_t)(3000 + i);

		if (event < 3) {
			limit = (unsigned int)rand_r(&seed) % 6;
			set_limits(c, event == 0 ? 0 : limit, event == 1 ? 0 : limit);
			sweep();
		} else if (event == 3) {
			pass_time(b, DP_IDLE_TCP_S + 1);
			sweep();
			memset(phase, 0, sizeof(phase));
			open = 0;
		} else if (phase[i] == OPEN) {
			end_flow(c, port, event % 4);
			phase[i] = CLOSED;
			open--;
		} else if (!has_room) {
			client_sends(c, port, phase[i] == CLOSED ? SYN : ACK, false);
		} else if (phase[i]++ == CLOSED) {
			half_open(c, port);
		} else {
			client_sends(c, port, ACK, true);
			open++;
		}
		assert_int_equal(places(c), limit ? open : 0);
	}
	set_limits(c, 0, 0);
	sweep();
	sweep();
	assert_int_equal(bf_table_count(bf_map(b, "dp_places")), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_flow_when_unconfirmed_then_it_has_no_place),
		cmocka_unit_test(test_source_when_its_backend_fills_then_only_assured_clients_stay),
		cmocka_unit_test(test_handover_when_all_decline_then_refused),
		cmocka_unit_test(test_handover_when_overflow_is_25_then_every_fourth_flow_leaves),
		cmocka_unit_test(test_offer_when_drained_reserved_or_full_then_declined),
		cmocka_unit_test(test_offer_when_its_client_is_at_the_limit_then_no_second_round),
		cmocka_unit_test(test_client_when_at_its_limit_then_only_its_prefix_is_refused),
		cmocka_unit_test(test_udp_when_silent_then_its_place_returns),
		cmocka_unit_test(
			test_reset_when_a_reply_crosses_it_then_only_the_client_regains_the_place),
		cmocka_unit_test(
			test_backend_when_it_gives_up_retransmitting_then_its_place_returns),
		cmocka_unit_test(
			test_connection_when_never_assured_and_silent_then_its_place_returns),
		cmocka_unit_test(test_quic_when_its_client_migrates_then_no_limit_refuses_it),
		cmocka_unit_test(test_places_when_random_events_then_as_the_model),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
