/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The forms of a ping, on a mesh over Ethernet. test_live.c has a mesh device without link headers. */
#include "tests/bpf/second_cells.h"

#define ACT_UNSPEC 0xffffffffU

static const struct way {
	const char *self, *peer, *stranger;
	uint32_t peer_idx;
	enum bf_prog in, out;
} ways[] = {
	{"10.99.0.1", "10.99.0.2", "10.99.0.9", BF_NODE_V4, BF_MESH_IN, BF_MESH_OUT},
	{"fd99::1", "fd99::3", "fd99::9", BF_NODE_V6, BF_MESH_IN, BF_MESH_OUT},
	{"10.99.0.1", "10.99.0.2", "10.99.0.9", BF_NODE_V4, BF_ONE_IN, BF_ONE_OUT},
	{"fd99::1", "fd99::3", "fd99::9", BF_NODE_V6, BF_ONE_IN, BF_ONE_OUT},
};
#define FOR_WAYS(y) for (const struct way *(y) = ways; (y) < ways + 4; (y)++)

static struct bf_in request(const char *src, const char *dst, uint8_t form)
{
	return (struct bf_in){.pkt = {.src = src,
				      .dst = dst,
				      .sport = 5555,
				      .dport = DP_PING_PORT,
				      .l4_proto = IPPROTO_UDP,
				      .payload = sizeof(struct dp_ping),
				      .ping_kind = 1,
				      .ping_form = form}};
}

/* A request in the peer's tunnel: the peer's own, or this node's on its way back. */
static struct bf_in tunnelled(const struct way *y, uint32_t key, uint8_t form)
{
	struct bf_in in = key == DP_GRE_KEY_PING ? request(y->peer, y->self, form)
						 : request(y->self, y->peer, form);

	in.pkt.outer_src = y->peer;
	in.pkt.outer_dst = y->self;
	in.pkt.gre_key = key;
	in.pkt.gre_seq = 1;
	return in;
}

static struct bf_out run(struct bf *b, enum bf_prog prog, struct bf_in in, uint32_t reason,
			 uint32_t action)
{
	struct bf_out out;

	bf_run(b, prog, &in, &out);
	bf_expect_reason(b, reason, in.pkt.src);
	assert_int_equal(out.retval, action);
	return out;
}

static void expect_reply(const struct way *y, const struct bf_out *out, const char *src,
			 uint32_t form)
{
	assert_string_equal(out->seen.outer_src, "");
	assert_string_equal(out->seen.src, src);
	assert_string_equal(out->seen.dst, src == y->self ? y->peer : y->self);
	assert_int_equal(out->seen.sport, DP_PING_PORT);
	assert_int_equal(out->seen.dport, 5555);
	assert_int_equal(out->seen.ping_kind, 1);
	assert_int_equal(out->seen.ping_form, form);
}

static void expect_tunnel(const struct way *y, const struct bf_out *out, uint32_t key)
{
	assert_string_equal(out->seen.outer_src, y->self);
	assert_string_equal(out->seen.outer_dst, y->peer);
	assert_int_equal(out->seen.gre_key, key);
	assert_int_not_equal(out->seen.gre_seq, 0);
	assert_int_equal(out->seen.ping_kind, 0);
}

static void test_ping_when_bare_then_a_tunnel_is_offered(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	FOR_WAYS(y)
	{
		struct bf_out out = run(b, y->in, request(y->peer, y->self, DP_PING_BARE),
					DP_R_PING_ANSWERED, ACT_REDIRECT);

		expect_reply(y, &out, y->self, DP_PING_OFFER);
		out = run(b, y->in, request(y->peer, y->self, DP_PING_TUNNEL), DP_R_PING_ANSWERED,
			  ACT_REDIRECT);
		expect_reply(y, &out, y->self, DP_PING_TUNNEL);
		run(b, y->in, request(y->peer, y->self, DP_PING_SITE), DP_R_PING_STRAY, ACT_SHOT);
	}
}

static void test_ping_when_tunnelled_then_it_goes_there_and_back_without_marks(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	FOR_WAYS(y)
	{
		struct bf_out out = run(b, y->out, request(y->self, y->peer, DP_PING_TUNNEL),
					DP_R_PING_SENT, ACT_REDIRECT);

		expect_tunnel(y, &out, DP_GRE_KEY_PING);
		assert_int_equal(out.mark, BF_MARK);
		out = run(b, y->in, tunnelled(y, DP_GRE_KEY_PING, DP_PING_TUNNEL),
			  DP_R_PING_ANSWERED, ACT_REDIRECT);
		expect_tunnel(y, &out, DP_GRE_KEY_PING_BACK);
		assert_int_equal(out.mark, BF_MARK);
		out = run(b, y->in, tunnelled(y, DP_GRE_KEY_PING_BACK, DP_PING_TUNNEL),
			  DP_R_PING_RETURNED, ACT_OK);
		expect_reply(y, &out, y->peer, DP_PING_TUNNEL);
		assert_int_equal(bf_take_marks(b, y->peer_idx), 0);
	}
}

static void test_ping_when_it_needs_or_has_no_tunnel_then_it_leaves_bare(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	FOR_WAYS(y)
	{
		uint32_t passed = y->out == BF_MESH_OUT ? DP_R_MESH_PASS : DP_R_PASS_NOT_OURS;
		struct bf_in reply = request(y->self, y->peer, DP_PING_TUNNEL);

		reply.pkt.ping_kind = 2;
		run(b, y->out, reply, passed, ACT_UNSPEC);
		run(b, y->out, request(y->self, y->peer, DP_PING_BARE), passed, ACT_UNSPEC);
		run(b, y->out, request(y->self, y->stranger, DP_PING_TUNNEL), passed, ACT_UNSPEC);
		run(b, y->out, request(y->stranger, y->peer, DP_PING_TUNNEL), passed, ACT_UNSPEC);
	}
}

static void test_ping_when_addresses_are_wrong_then_dropped(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	FOR_WAYS(y)
	{
		struct bf_in in = tunnelled(y, DP_GRE_KEY_PING, DP_PING_TUNNEL);

		in.pkt.outer_src = y->stranger;
		run(b, y->in, in, DP_R_GRE_UNKNOWN_PEER, ACT_SHOT);
		in = tunnelled(y, DP_GRE_KEY_PING_BACK, DP_PING_TUNNEL);
		in.pkt.dst = y->stranger;
		run(b, y->in, in, DP_R_PING_STRAY, ACT_SHOT);
		in.pkt.dst = y->peer;
		in.pkt.src = y->stranger;
		run(b, y->in, in, DP_R_PING_STRAY, ACT_SHOT);
	}
}

static void test_ping_when_maps_are_empty_then_unanswered(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	FOR_WAYS(y)
	{
		struct bf_in pings[] = {request(y->peer, y->self, 0),
					request(y->peer, y->self, DP_PING_BARE),
					tunnelled(y, DP_GRE_KEY_PING, DP_PING_TUNNEL)};
		struct dp_self no_seed = {.node_num = NUM(BF_SELF), .node_idx = BF_SELF};

		pings[0].pkt.payload = DP_PING_BYTES;
		for (size_t i = 0; i < sizeof(pings) / sizeof(*pings); i++) {
			bf_set_self(b, &(struct dp_self){0});
			run(b, y->in, pings[i], DP_R_NOT_READY, ACT_SHOT);
			bf_set_self(b, &no_seed);
			run(b, y->in, pings[i], DP_R_PING_ANSWERED, ACT_REDIRECT);
		}
	}
}

int main(void)
{
#define T(f) cmocka_unit_test_setup(f, bf_setup)
	const struct CMUnitTest tests[] = {
		T(test_ping_when_bare_then_a_tunnel_is_offered),
		T(test_ping_when_tunnelled_then_it_goes_there_and_back_without_marks),
		T(test_ping_when_it_needs_or_has_no_tunnel_then_it_leaves_bare),
		T(test_ping_when_addresses_are_wrong_then_dropped),
		T(test_ping_when_maps_are_empty_then_unanswered),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
