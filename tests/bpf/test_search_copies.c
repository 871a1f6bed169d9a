/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Searches in another region: which packets are copied for edged, and which wait for a suspect node. */
#include <bpf/libbpf.h>

#include "tests/bpf/search_cells.h"

static const char payload[] = "a request";

static int record_cb(void *arg, void *record, size_t len)
{
	assert_int_equal(len, sizeof(struct dp_copy) + sizeof(payload));
	assert_string_equal((char *)record + sizeof(struct dp_copy), payload);
	memcpy(arg, record, sizeof(struct dp_copy));
	return 0;
}

/* Runs a packet, and returns its copy. The result is zero if there is none. */
static struct dp_copy copy_of(struct bf *b, struct bf_in in, uint32_t reason)
{
	struct dp_copy copy = {0};
	struct ring_buffer *ring = ring_buffer__new(bf_map(b, "dp_copies"), record_cb, &copy, NULL);
	struct bf_out out;

	assert_non_null(ring);
	in.pkt.data = payload;
	in.pkt.payload = sizeof(payload);
	bf_run(b, BF_MESH_IN, &in, &out);
	bf_expect_reason(b, reason, "the packet itself");
	assert_in_range(ring_buffer__consume(ring), 0, 1);
	ring_buffer__free(ring);
	return copy;
}

static void move_abroad(struct bf *b, uint32_t node_idx)
{
	bf_set_node(b, node_idx, addr_of(node_idx), DP_NODE_ABROAD, DP_NODE_UP);
}

static void test_copy_when_a_distant_owner_is_asked_then_both_ways_are_recorded(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->prev));
		struct dp_copy copy, expected = {.flow = fwd_key(&in.pkt),
						 .to_idx = c->prev,
						 .token = token_of(c),
						 .edge_num = NUM(c->edge)};

		move_abroad(b, c->prev);
		copy = copy_of(b, in, DP_R_PASSED_ON);
		assert_memory_equal(&copy, &expected, sizeof(copy));
		copy = copy_of(b, from_worker(c, &in, c->prev, FINAL), DP_R_ADOPTED);
		assert_int_equal(copy.from_idx, c->prev);
		assert_int_equal(copy.to_idx, 0);
	}
}

static void test_copy_when_the_owner_is_near_or_has_the_flow_then_there_is_none(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->prev));

		assert_int_equal(copy_of(b, in, DP_R_PASSED_ON).to_idx, 0);
		move_abroad(b, c->prev);
		assert_int_equal(copy_of(b, in, DP_R_PASSED_ON).to_idx,
				 c->proto == IPPROTO_UDP ? c->prev : 0);
		list_distant(b, c, &in, BITS(c->prev));
		assert_int_equal(copy_of(b, in, DP_R_PASSED_ON).to_idx, 0);
		list_distant(b, c, &in, BITS(BF_SELF));
		assert_int_equal(copy_of(b, in, DP_R_PASSED_ON).to_idx,
				 c->proto == IPPROTO_UDP ? c->prev : 0);
		move_abroad(b, c->edge);
		assert_int_equal(copy_of(b, in, DP_R_PASSED_ON).to_idx, 0);
	}
}

static void
test_copy_when_a_silent_flow_visits_a_near_owner_then_both_ways_are_recorded(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->prev));
		struct bf_in back = from_worker(c, &in, c->prev, FINAL);

		establish(b, c, in.pkt.sport);
		assert_int_equal(copy_of(b, in, DP_R_DELIVERED_HOST).to_idx, 0);
		pass_time(b, 3);
		assert_int_equal(copy_of(b, in, DP_R_PASSED_ON).to_idx, c->prev);
		back.pkt.gre_key |= DP_TOKEN_NONE;
		assert_int_equal(copy_of(b, back, DP_R_DELIVERED_HOST).from_idx, c->prev);
	}
}

/* edged would resend the copy at once, and the programs would copy it again. */
static void test_copy_when_the_flow_stays_on_a_suspect_node_then_there_is_none(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);

		move_abroad(b, c->prev);
		bf_set_node_state(b, c->prev, DP_NODE_SUSPECT);
		set_svc_flags(b, svc_of(c), DP_SVC_UDP_STAY);
		assert_int_equal(
			copy_of(b, packet(c, c->edge, 0, NUM(c->prev)), DP_R_PASSED_ON).to_idx, 0);
	}
}

static void test_stay_when_the_suspect_has_listed_its_flows_then_only_those_wait(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->prev));

		move_abroad(b, c->prev);
		bf_set_node_state(b, c->prev, DP_NODE_SUSPECT);
		list_distant(b, c, &in, BITS(c->prev));
		set_svc_flags(b, svc_of(c), DP_SVC_UDP_STAY | DP_SVC_DISTANT | DP_SVC_LISTED);
		expect_asked(b, c, &in, c->prev);
		in.pkt.sport++;
		expect_here(b, &in, DP_R_DELIVERED_HOST, "an unlisted flow");
	}
}

static void test_list_when_its_row_is_abroad_then_only_the_lister_is_asked(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = suspect_table(b, c, 0);

		move_abroad(b, c->edge);
		expect_forwarded(b, c, &in);
		for (int i = 0; i < 2; i++) {
			uint32_t lister = i ? c->edge : c->prev;

			in.pkt.sport++;
			list_distant(b, c, &in, BITS(lister));
			set_svc_flags(b, svc_of(c), DP_SVC_DISTANT | DP_SVC_LEFT);
			set_budget(b, 1000000); /* it is spent */
			expect_hop(b, BF_PUB_IN, &in, DP_R_PASSED_ON, lister, SEARCH, BF_SELF,
				   DP_TOKEN_NONE);
		}
		in.pkt.sport++;
		expect_forwarded(b, c, &in);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_list_when_its_row_is_abroad_then_only_the_lister_is_asked),
		cmocka_unit_test(
			test_copy_when_a_distant_owner_is_asked_then_both_ways_are_recorded),
		cmocka_unit_test(
			test_copy_when_the_owner_is_near_or_has_the_flow_then_there_is_none),
		cmocka_unit_test(
			test_copy_when_a_silent_flow_visits_a_near_owner_then_both_ways_are_recorded),
		cmocka_unit_test(
			test_copy_when_the_flow_stays_on_a_suspect_node_then_there_is_none),
		cmocka_unit_test(
			test_stay_when_the_suspect_has_listed_its_flows_then_only_those_wait),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
