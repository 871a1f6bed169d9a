/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The count of large TCP segments that the other side has acknowledged. */
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "tests/lib/bpf_fixture.h"

#define BODY_BYTES 1200
#define SEQ 0xffffff00u /* the end of the segment wraps */
#define CLIENT_PORT 40000

static const struct place {
	enum bf_prog hook;
	uint32_t slot;
	const char *client, *vip, *backend;
} places[] = {
	{BF_UP_OUT, BF_SVC_HOST4, BF_CLIENT4, "192.0.2.12", "10.0.0.5"},
	{BF_BR_IN, BF_SVC_BRIDGE6, BF_CLIENT6, "2001:db8::13", "fd17::2"},
};
static const struct place *at;
static struct bf *b;

static void transmit(enum dp_way way, struct bf_in in)
{
	struct pkt_spec *p = &in.pkt;
	struct bf_out out;

	p->l4_proto = IPPROTO_TCP;
	p->tcp_flags = p->tcp_flags ?: TH_ACK;
	if (way == DP_WAY_REQUEST) {
		p->src = at->client;
		p->dst = at->vip;
		p->sport = CLIENT_PORT;
		p->dport = 80;
		p->outer_src = "10.99.0.2";
		p->outer_dst = "10.99.0.1";
		p->gre_key = DP_GRE_KEY(0, DP_TOKEN(at->slot, BF_USE));
	} else {
		p->src = at->backend;
		p->dst = at->client;
		p->sport = 8080;
		p->dport = CLIENT_PORT;
	}
	bf_run(b, way == DP_WAY_REQUEST ? BF_MESH_IN : at->hook, &in, &out);
	bf_forget_reasons(b);
}

static void send_data(enum dp_way way, uint16_t bytes, uint32_t gso_size)
{
	transmit(way, (struct bf_in){.pkt = {.seq = SEQ, .payload = bytes}, .gso_size = gso_size});
}

/* Acknowledges so many bytes that went this way, and returns the port's count. */
static struct dp_passed acknowledge(enum dp_way way, uint32_t bytes)
{
	transmit(!way, (struct bf_in){.pkt.ack = SEQ + bytes});
	return bf_pulse(b, at->slot).latest[0].passed[way];
}

static void for_each_connection(void **state, void (*check)(enum dp_way way))
{
	b = *state;
	bf_need(b);
	for (at = places; at < places + sizeof(places) / sizeof(*places); at++)
		for (enum dp_way way = 0; way < DP_WAYS; way++) {
			bf_setup(state);
			bf_put_many(b, "dp_pulse", &at->slot, &(struct dp_pulse){0}, 1);
			transmit(DP_WAY_REQUEST, (struct bf_in){.pkt.tcp_flags = TH_SYN});
			transmit(DP_WAY_REPLY,
				 (struct bf_in){.pkt = {.tcp_flags = TH_SYN | TH_ACK, .ack = 1}});
			transmit(DP_WAY_REQUEST, (struct bf_in){.pkt = {.seq = 1, .ack = 1}});
			check(way);
		}
}

static void check_large_segment(enum dp_way way)
{
	send_data(way, BODY_BYTES, 0);
	assert_int_equal(acknowledge(way, BODY_BYTES - 1).count, 0);
	assert_int_equal(acknowledge(way, 1u << 30).count, 0);
	assert_int_equal(acknowledge(!way, BODY_BYTES).count, 0);
	assert_int_equal(acknowledge(way, BODY_BYTES).bytes, BODY_BYTES);
	assert_int_equal(acknowledge(way, BODY_BYTES).count, 1);
}

static void test_receipt_when_a_large_segment_is_acknowledged_then_it_counts_once(void **state)
{
	for_each_connection(state, check_large_segment);
}

static void check_dialogue(enum dp_way way)
{
	send_data(way, BODY_BYTES, 0);
	assert_int_equal(acknowledge(way, BODY_BYTES).count, 1);
	send_data(!way, BODY_BYTES, 0);
	assert_int_equal(acknowledge(!way, BODY_BYTES).count, 1);
}

static void test_receipt_when_a_large_answer_follows_at_once_then_both_count(void **state)
{
	for_each_connection(state, check_dialogue);
}

static void check_small_segments(enum dp_way way)
{
	send_data(way, DP_LARGE_BYTES - 1, 0);
	send_data(way, BODY_BYTES, BODY_BYTES / 2);
	assert_int_equal(acknowledge(way, BODY_BYTES).count, 0);
}

static void test_receipt_when_the_segments_on_the_wire_are_small_then_none(void **state)
{
	for_each_connection(state, check_small_segments);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_receipt_when_a_large_segment_is_acknowledged_then_it_counts_once),
		cmocka_unit_test(test_receipt_when_a_large_answer_follows_at_once_then_both_count),
		cmocka_unit_test(test_receipt_when_the_segments_on_the_wire_are_small_then_none),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
