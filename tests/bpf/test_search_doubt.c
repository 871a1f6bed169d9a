/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A worker whose own entry may be outdated asks another worker for the flow. */
#include "tests/bpf/search_cells.h"

static void test_answer_when_asker_has_an_entry_then_note_hands_nothing_over(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->edge));
		struct bf_in doubt = from_worker(c, &in, c->prev, SECOND);

		expect_asked(b, c, &in, c->edge);
		doubt.pkt.gre_key |= DP_TOKEN_NONE;
		expect_hop(b, BF_MESH_IN, &doubt, DP_R_PASSED_BACK, c->prev, FINAL, c->edge,
			   DP_TOKEN_NONE);
	}
}

static void test_doubt_when_the_asked_node_knows_ages_then_it_gets_the_flows_age(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->prev));
		struct bf_out out;

		for (int knows = 0; knows < 2; knows++) {
			uint32_t token;

			bf_set_node(b, c->prev, addr_of(c->prev), knows ? DP_NODE_KNOWS_AGES : 0,
				    DP_NODE_UP);
			establish(b, c, ++in.pkt.sport);
			pass_time(b, 20);
			bf_run(b, BF_MESH_IN, &in, &out);
			bf_expect_reason(b, DP_R_PASSED_ON, name_of(c));
			token = DP_GRE_KEY_TOKEN(out.seen.gre_key);
			assert_int_equal(DP_TOKEN_SLOT(token), DP_LOCAL_MAX - 1);
			/* A second may have begun meanwhile. */
			assert_in_range(DP_TOKEN_USE(token), knows ? 20 : 0x3ff,
					knows ? 21 : 0x3ff);
		}
	}
}

/* The flow began on the asker, lived here during one outage, and returned to the asker during another. */
static void test_doubt_when_both_have_the_flow_then_the_later_one_keeps_it(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);

		for (uint32_t asker_s = 5; asker_s <= 20; asker_s += 15) {
			struct bf_in in = establish(b, c, (uint16_t)(40000 + asker_s));
			struct bf_in doubt = from_worker(c, &in, c->prev, SECOND);

			pass_time(b, 20);
			doubt.pkt.gre_key = DP_GRE_KEY(SECOND, DP_TOKEN_AGE(asker_s));
			if (asker_s == 20) {
				expect_here(b, &doubt, DP_R_DELIVERED_HOST, name_of(c));
				continue;
			}
			expect_hop(b, BF_MESH_IN, &doubt, DP_R_PASSED_BACK, c->prev, FINAL, c->edge,
				   DP_TOKEN_AGE(asker_s));
			/* A datagram that follows at once has no age. */
			doubt.pkt.gre_key |= DP_TOKEN_NONE;
			expect_hop(b, BF_MESH_IN, &doubt, DP_R_PASSED_BACK, c->prev, FINAL, c->edge,
				   DP_TOKEN_NONE);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_answer_when_asker_has_an_entry_then_note_hands_nothing_over),
		cmocka_unit_test(
			test_doubt_when_the_asked_node_knows_ages_then_it_gets_the_flows_age),
		cmocka_unit_test(test_doubt_when_both_have_the_flow_then_the_later_one_keeps_it),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
