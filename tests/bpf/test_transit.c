/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The marks that show where packets stop. tests/net/health/test_transit.sh covers those of the uplink. */
#include "bpf/abi/dp_hash.h"
#include "bpf/abi/dp_transit_abi.h"
#include "tests/bpf/search_cells.h"

static struct dp_transit *fresh_marks(const struct bf *b)
{
	bf_need(b);
	return memset(bf_transit(b), 0, sizeof(struct dp_transit));
}

static void test_ping_when_packets_arrived_then_it_returns_their_lanes_once(void **state)
{
	struct bf *b = *state;
	struct bf_out out;

	FOR_CELLS(c)
	{
		const struct dp_transit *marks = fresh_marks(b);
		uint32_t lanes = DP_LANE_OF_TOKEN(svc_of(c)) | DP_LANE_OF_SIZE(700);
		struct bf_in in = packet(c, c->edge, 0, 0), ping = in;

		in.pkt.payload = 660;
		ping.pkt.src = in.pkt.outer_dst;
		ping.pkt.dst = in.pkt.outer_src;
		ping.pkt.l4_proto = IPPROTO_UDP;
		ping.pkt.dport = DP_PING_PORT;
		ping.pkt.ping_kind = 1;
		ping.pkt.gre_seq = 1;
		ping.pkt.ping_form = DP_PING_TUNNEL;
		ping.pkt.gre_key = DP_GRE_KEY_PING;
		for (int i = 0; i < 3; i++) { /* a new flow, a known flow, and no packet */
			if (i < 2)
				bf_run(b, BF_MESH_IN, &in, &out);
			bf_run(b, BF_MESH_IN, &ping, &out);
			assert_int_equal(~out.seen.gre_seq, i < 2 ? lanes : 0);
		}
		ping.pkt.gre_key = DP_GRE_KEY_PING_BACK;
		ping.pkt.gre_seq = ~lanes;
		bf_run(b, BF_MESH_IN, &ping, &out);
		assert_int_equal(marks->peer[c->edge].tunnel.passed, lanes | DP_LANE_REPORT);
	}
}

static void test_drop_when_the_node_is_at_fault_then_its_service_is_marked(void **state)
{
	static const struct {
		const char *vip;
		uint16_t port;
		uint32_t svc_idx, reason;
	} rows[] = {
		{"192.0.2.16", 80, BF_SVC_NOADDR4, DP_R_NODE_NO_ADDR},
		{"192.0.2.17", 80, BF_SVC_MISFIT4, DP_R_FAMILY_MISMATCH},
		{"192.0.2.16", 81, 0, 0},
		{"192.0.2.12", 80, 0, 0},
	};
	struct bf *b = *state;
	struct bf_out out;

	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		const struct dp_transit *marks = fresh_marks(b);
		struct bf_in in = {.pkt = {.src = BF_CLIENT4,
					   .dst = rows[i].vip,
					   .sport = 40000,
					   .dport = rows[i].port,
					   .l4_proto = IPPROTO_UDP}};

		bf_run(b, BF_PUB_IN, &in, &out);
		assert_int_equal(marks->program[0].tried,
				 rows[i].reason ? DP_BIT_OF(rows[i].svc_idx) : 0);
		assert_int_equal(marks->drop[rows[i].svc_idx].reason, rows[i].reason);
	}
}

#define LANE DP_HANDSHAKE_LANE(BF_SVC_HOST4, BF_NODE_V4)

static const char *client = BF_CLIENT4;

static void client_sends(struct bf *b, uint16_t port, uint8_t flags)
{
	struct bf_in in = packet(&cells[1], BF_NODE_V4, 0, 0);
	struct bf_out out;

	in.pkt.src = client;
	in.pkt.sport = port;
	in.pkt.tcp_flags = flags;
	in.pkt.payload = 0;
	in.pkt.ack = 78;
	bf_run(b, BF_MESH_IN, &in, &out);
}

/* Returns 'd' if the backend's packet goes directly to the client, and 'e' if it goes through the edge. */
static char way_of_reply(struct bf *b, uint16_t port, uint8_t flags)
{
	struct bf_in in = {.pkt = {.src = "10.0.0.5",
				   .dst = client,
				   .sport = 8080,
				   .dport = port,
				   .l4_proto = IPPROTO_TCP,
				   .tcp_flags = flags,
				   .seq = 77}};
	struct bf_out out;

	bf_run(b, BF_UP_OUT, &in, &out);
	assert_string_equal(out.seen.src, "192.0.2.12");
	return out.seen.outer_src[0] ? 'e' : 'd';
}

static void test_return_when_direct_then_handshakes_show_which_way_works(void **state)
{
	static const struct {
		const char *syn_acks; /* their ways */
		char reply;
		uint8_t response;
		struct dp_return_ways ways;
		struct dp_return_marks marks;
		struct dp_lanes handshake;
	} rows[] = {
		{"d", 'd', ACK, {0, 0}, {1, 1, 0}, {0, 1}},
		{"ded", 'e', ACK, {0, 0}, {1, 0, 0}, {1, 0}},
		{"de", 'd', RST, {0, 0}, {1, 0, 0}, {0, 0}},
		{"de", 'd', SYN, {0, 0}, {1, 0, 0}, {0, 0}},
		{"e", 'd', ACK, {1, 0}, {0, 0, 1}, {0, 1}},
		{"e", 'd', RST, {1, 0}, {0, 0, 0}, {0, 1}},
		{"ede", 'e', ACK, {1, 1}, {0, 0, 0}, {1, 0}},
		{"d", 'e', ACK, {0, 1}, {1, 1, 0}, {0, 1}},
	};
	const uint32_t bit = DP_BIT_OF(LANE), mask = DP_MASK_OF(LANE);
	struct bf *b = *state;

	bf_need(b);
	set_svc_flags(b, BF_SVC_HOST4, DP_SVC_DIRECT);
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		struct dp_transit *t = fresh_marks(b);
		uint16_t port = (uint16_t)(41000 + i);

		t->return_ways[mask].syn_acks_by_edge = bit * rows[i].ways.syn_acks_by_edge;
		t->return_ways[mask].replies_by_edge = bit * rows[i].ways.replies_by_edge;
		client_sends(b, port, SYN);
		for (const char *way = rows[i].syn_acks; *way; way++)
			assert_int_equal(way_of_reply(b, port, SYN | ACK), *way);
		client_sends(b, port, rows[i].response);
		assert_int_equal(way_of_reply(b, port, ACK), rows[i].reply);
		assert_int_equal(t->return_marks[mask].sent_direct,
				 bit * rows[i].marks.sent_direct);
		assert_int_equal(t->return_marks[mask].passed_direct,
				 bit * rows[i].marks.passed_direct);
		assert_int_equal(t->return_marks[mask].passed_by_edge,
				 bit * rows[i].marks.passed_by_edge);
		assert_int_equal(t->handshake[mask].tried, bit * rows[i].handshake.tried);
		assert_int_equal(t->handshake[mask].passed, bit * rows[i].handshake.passed);
	}
}

static void test_handshake_when_its_client_is_evicted_then_the_lane_still_waits(void **state)
{
	struct bf *b = *state;
	struct dp_transit *t;

	bf_need(b);
	t = fresh_marks(b);
	client_sends(b, 42000, SYN);
	way_of_reply(b, 42000, SYN | ACK);
	assert_int_equal(t->handshake[DP_MASK_OF(LANE)].tried, 0);
	client_sends(b, 42000, ACK);
	for (uint16_t port = 42001; port < 42004; port++) {
		memset(t->proved, 0xff, sizeof(t->proved)); /* clients of other services */
		t->handshake[DP_MASK_OF(LANE)].tried = 0;
		client_sends(b, port, SYN);
		way_of_reply(b, port, SYN | ACK);
		assert_int_equal(t->handshake[DP_MASK_OF(LANE)].tried, DP_BIT_OF(LANE));
	}
}

static uint32_t place_of(const char *text)
{
	uint32_t addr[4];

	bf_addr(text, (uint8_t *)addr);
	return dp_addr_hash(addr) >> (32 - DP_TRANSIT_CLIENT_BITS);
}

/* Another address with the place of BF_CLIENT4 in the tables of known clients. */
static const char *rival(void)
{
	static char text[PKT_TEXT];

	for (uint16_t i = 1; i == 1 || place_of(text) != place_of(BF_CLIENT4); i++)
		snprintf(text, sizeof(text), "198.18.%d.%d", i / 256, i % 256);
	return text;
}

static void test_handshake_when_a_stranger_has_the_awaited_place_then_it_is_ignored(void **state)
{
	struct bf *b = *state;
	struct dp_lanes *marks = &fresh_marks(b)->handshake[DP_MASK_OF(LANE)];

	client_sends(b, 43000, SYN);
	way_of_reply(b, 43000, SYN | ACK);
	client_sends(b, 43000, ACK);
	client_sends(b, 43001, SYN);
	way_of_reply(b, 43001, SYN | ACK);
	assert_int_equal(marks->tried, DP_BIT_OF(LANE));
	marks->tried = 0;
	client = rival();
	client_sends(b, 43002, SYN);
	way_of_reply(b, 43002, SYN | ACK);
	client = BF_CLIENT4;
	assert_int_equal(marks->tried, 0);
}

static void
test_handshake_when_a_known_client_waits_then_repeated_syns_of_others_count(void **state)
{
	struct bf *b = *state;
	struct dp_lanes *marks = &fresh_marks(b)->handshake[DP_MASK_OF(LANE)];

	for (uint16_t is_waiting = 0; is_waiting < 2; is_waiting++) {
		uint16_t port = 43100 + is_waiting;

		client_sends(b, port, SYN);
		way_of_reply(b, port, SYN | ACK);
		if (!is_waiting)
			client_sends(b, port, ACK);
		marks->tried = 0;
		client = rival();
		client_sends(b, port, SYN);
		way_of_reply(b, port, SYN | ACK);
		client_sends(b, port, SYN);
		client = BF_CLIENT4;
		assert_int_equal(marks->tried, is_waiting ? DP_BIT_OF(LANE) : 0);
	}
}

/* Returns the marks that a worker's reply sets in a new tick, when this edge forwards it. */
static uint32_t tried_by_reply(struct bf *b, const char *to)
{
	struct bf_in in = packet(&cells[1], BF_NODE_V4, DP_GRE_F_REPLY, 0);
	struct dp_transit *t = bf_transit(b);
	struct bf_out out;

	in.pkt.src = in.pkt.dst;
	in.pkt.sport = in.pkt.dport;
	in.pkt.dst = to;
	t->uplink[0] = (struct dp_lanes){0};
	bf_run(b, BF_MESH_IN, &in, &out);
	assert_int_equal(out.retval, ACT_REDIRECT);
	return t->uplink[0].tried;
}

static void test_uplink_when_the_only_client_is_evicted_then_its_replies_still_count(void **state)
{
	struct bf *b = *state;
	struct dp_transit *t = fresh_marks(b);

	set_svc_flags(b, BF_SVC_HOST4, DP_SVC_DIRECT);
	client_sends(b, 44000, SYN);
	assert_int_equal(way_of_reply(b, 44000, SYN | ACK), 'd');
	assert_int_equal(tried_by_reply(b, BF_CLIENT4), DP_BIT_OF(BF_SVC_HOST4));
	memset(t->routed, 0xff, sizeof(t->routed)); /* clients of other services */
	assert_int_equal(tried_by_reply(b, BF_CLIENT4), DP_BIT_OF(BF_SVC_HOST4));
	assert_int_equal(tried_by_reply(b, rival()), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(
			test_handshake_when_a_known_client_waits_then_repeated_syns_of_others_count,
			bf_setup),
		cmocka_unit_test_setup(
			test_ping_when_packets_arrived_then_it_returns_their_lanes_once, setup),
		cmocka_unit_test_setup(
			test_drop_when_the_node_is_at_fault_then_its_service_is_marked, setup),
		cmocka_unit_test_setup(test_return_when_direct_then_handshakes_show_which_way_works,
				       setup),
		cmocka_unit_test_setup(
			test_handshake_when_its_client_is_evicted_then_the_lane_still_waits, setup),
		cmocka_unit_test_setup(
			test_handshake_when_a_stranger_has_the_awaited_place_then_it_is_ignored,
			setup),
		cmocka_unit_test_setup(
			test_uplink_when_the_only_client_is_evicted_then_its_replies_still_count,
			setup),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
