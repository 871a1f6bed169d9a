/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* ECN through the tunnel, for both families inside and outside. The fixture verifies the checksums of all packets. */
#include "tests/bpf/far_cells.h"

#define ECN_CE 3u

static unsigned ecn_of(const uint8_t *ip)
{
	return (ip[0] >> 4 == 4 ? ip[1] : ip[1] >> 4) & 3u;
}

static void expect_copied(struct bf *b, enum bf_prog prog, uint32_t reason)
{
	for (size_t n = 0; n < FARS * 4; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in = packet(f, IPPROTO_TCP, 200);
		struct bf_out out;

		in.pkt.tos = (uint8_t)(0xb8 | n / FARS);
		bf_run(b, prog, &in, &out);
		bf_expect_reason(b, reason, f->vip);
		assert_int_equal(ecn_of(out.frame + 14), n / FARS);
		assert_int_equal(ecn_of(out.frame + 14 + (f->outer == 4 ? 28 : 48)), n / FARS);
		/* DSCP is not copied. */
		assert_int_equal(out.frame[14] & 0x0f, f->outer == 4 ? 5 : 0);
		assert_int_equal(out.frame[15], f->outer == 4 ? n / FARS : n / FARS << 4);
	}
}

static void test_encap_when_in_tc_then_outer_header_has_the_ecn_bits(void **state)
{
	bf_need(*state);
	expect_copied(*state, BF_PUB_IN, DP_R_FORWARDED);
}

static void test_encap_when_in_xdp_then_outer_header_has_the_ecn_bits(void **state)
{
	struct dp_host h = bf_host();
	struct bf *b = *state;

	bf_need(b);
	h.flags |= DP_HOST_FABRIC | DP_HOST_FABRIC_OUT;
	bf_set_host(b, &h);
	for (uint32_t node = BF_NODE_V4; node <= BF_NODE_V6; node++) {
		struct dp_l2 l2 = {.ifindex = 1};

		bf_addr(node == BF_NODE_V4 ? "10.99.0.2" : "fd99::3", l2.addr);
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_l2"), &node, &l2, BPF_ANY), 0);
	}
	expect_copied(b, BF_XDP, DP_R_FABRIC_OUT);
}

/* n: the families, the inner ECN bits, the outer ones, and whether it is a request or a reply. */
static void test_decap_when_outer_header_is_marked_then_an_ecn_packet_is_marked(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (unsigned n = 0; n < 128; n++) {
		unsigned is_v6 = n & 1, inner = n >> 2 & 3, outer = n >> 4 & 3, is_reply = n >> 6;
		const char *client = is_v6 ? BF_CLIENT6 : BF_CLIENT4;
		const char *vip = is_v6 ? "2001:db8::12" : "192.0.2.12";
		uint32_t token = DP_TOKEN(is_v6 ? BF_SVC_HOST6 : BF_SVC_HOST4, BF_USE);
		struct bf_in in = {
			.pkt = {.src = is_reply ? vip : client,
				.dst = is_reply ? client : vip,
				.sport = is_reply ? 80 : 40000,
				.dport = is_reply ? 40000 : 80,
				.l4_proto = IPPROTO_UDP,
				.payload = 100,
				.tos = (uint8_t)inner,
				.outer_tos = (uint8_t)outer,
				.outer_src = n & 2 ? "fd99::3" : "10.99.0.2",
				.outer_dst = n & 2 ? "fd99::1" : "10.99.0.1",
				.gre_key = DP_GRE_KEY(is_reply ? DP_GRE_F_REPLY : 0, token)}};
		struct bf_out out;

		bf_run(b, BF_MESH_IN, &in, &out);
		bf_expect_reason(b, is_reply ? DP_R_REPLY_OUT : DP_R_DELIVERED_HOST, vip);
		assert_int_equal(ecn_of(out.frame + 14), outer == ECN_CE && inner ? ECN_CE : inner);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_encap_when_in_tc_then_outer_header_has_the_ecn_bits,
				       setup),
		cmocka_unit_test_setup(test_encap_when_in_xdp_then_outer_header_has_the_ecn_bits,
				       setup),
		cmocka_unit_test_setup(
			test_decap_when_outer_header_is_marked_then_an_ecn_packet_is_marked, setup),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
