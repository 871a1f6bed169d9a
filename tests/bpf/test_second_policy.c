/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Flows that live elsewhere: their service's policies count for as long as they are known to be there, and all their fragments follow. */
#include "tests/bpf/search_cells.h"

static void change_svc(struct bf *b, uint32_t svc_idx, uint32_t udp_idle_s, uint32_t flags,
		       uint8_t hash)
{
	struct dp_svc svc;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_svc"), &svc_idx, &svc), 0);
	svc.udp_idle_s = udp_idle_s;
	svc.flags = flags;
	svc.hash = hash;
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_svc"), &svc_idx, &svc, BPF_ANY), 0);
}

/* A phone that registers every ten minutes, where the service says an hour. */
static void test_away_when_its_service_waits_longer_then_still_there(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	FOR_CELLS(c)
	{
		struct bf_in in = packet(c, c->edge, 0, NUM(c->prev)), bare = in;
		struct dp_flow_fwd f;

		if (c->proto != IPPROTO_UDP)
			continue;
		bare.pkt.gre_seq = 0;
		change_svc(b, svc_of(c), 3600, 0, DP_HASH_5TUPLE);
		bf_flows_clear(b);
		expect_passed_on(b, c, &in);
		assert_int_equal(entry(b, &in, &f), 0);
		f.seen_s -= 600;
		put_entry(b, &in, &f);
		expect_passed_on(b, c, &bare);
		bf_setup(state);
	}
}

/* Each packet is judged by its own service, whatever the one before it belonged to. */
static void test_away_when_its_node_is_suspect_then_its_own_service_decides(void **state)
{
	const struct cell *c = cells;
	struct bf_in in = packet(c, c->edge, 0, NUM(c->prev)), bare = in, other = in;
	struct bf *b = *state;
	struct bf_out out;

	bf_need(b);
	bare.pkt.gre_seq = other.pkt.gre_seq = 0;
	other.pkt.dst = "192.0.2.14";
	other.pkt.gre_key = DP_GRE_KEY(0, DP_TOKEN(BF_SVC_TWIN4, BF_USE));
	change_svc(b, svc_of(c), 0, DP_SVC_UDP_STAY, DP_HASH_5TUPLE);
	expect_passed_on(b, c, &in);
	bf_set_node_state(b, c->prev, DP_NODE_SUSPECT);
	set_workers(b, c, c->prev, 0, 0);
	bf_run(b, BF_MESH_IN, &other, &out);
	bf_expect_reason(b, DP_R_DELIVERED_HOST, "a new flow of another service");
	expect_passed_on(b, c, &bare);
}

/* Such packets belong to nobody: each that misses goes to an owner for good. */
static void test_miss_when_each_packet_stands_alone_then_none_is_looked_for(void **state)
{
	const struct cell *c = cells;
	struct bf_in in = packet(c, c->edge, 0, 0);
	struct bf *b = *state;

	bf_need(b);
	change_svc(b, svc_of(c), 0, 0, DP_HASH_PACKET);
	set_svc(b, svc_of(c), 0, 0);
	set_rows(b, svc_of(c), BF_SVC_RANGE4, 0);
	in.pkt.gre_key = DP_GRE_KEY(0, 0x123456);
	for (int i = 0; i < 3; i++)
		expect_hop(b, BF_MESH_IN, &in, DP_R_PASSED_ON, c->prev, FINAL, c->edge,
			   DP_TOKEN(BF_SVC_RANGE4, BF_USE));
}

static void test_fragments_when_the_flow_has_moved_twice_then_they_follow(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (int family = 4; family <= 6; family += 2) {
		const struct cell c = {family, IPPROTO_UDP, BF_NODE_V4, BF_NODE_V6};
		struct bf_in in = packet(&c, c.edge, 0, NUM(c.prev));
		struct bf_out out;

		expect_passed_on(b, &c, &in); /* noted: it is there */
		in = packet(&c, c.edge, SECOND, NUM(c.edge));
		in.pkt.payload = 2000;
		in.pkt.frag_mtu = 1280;
		in.pkt.frag_id = 79;
		for (uint8_t no = 0; no < 2; no++) {
			in.pkt.frag_no = no;
			bf_run(b, BF_MESH_IN, &in, &out);
			bf_expect_reason(b, DP_R_PASSED_ON, no ? "later" : "first");
			assert_string_equal(out.seen.outer_dst, addr_of(c.prev));
			assert_int_equal(out.seen.gre_key,
					 DP_GRE_KEY(FINAL, DP_TOKEN(svc_of(&c), BF_USE)));
		}
	}
}

int main(void)
{
#define T(f) cmocka_unit_test_setup(f, setup)
	const struct CMUnitTest tests[] = {
		T(test_away_when_its_service_waits_longer_then_still_there),
		T(test_away_when_its_node_is_suspect_then_its_own_service_decides),
		T(test_miss_when_each_packet_stands_alone_then_none_is_looked_for),
		T(test_fragments_when_the_flow_has_moved_twice_then_they_follow),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
