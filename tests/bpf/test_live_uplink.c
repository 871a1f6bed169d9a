/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What the edge does at its uplink, on real hooks: priority tags, fragments for a small MTU, and
 * the kernel's routing decision. */
#include <linux/if_link.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_uplink_abi.h"
#include "tests/lib/bpf_icmp.h"
#include "tests/lib/bpf_join.h"
#include "tests/lib/bpf_live.h"

#define NARROW 1300u
#define IP4_BYTES 20u

static void change_host(struct live *l, uint32_t uplink_mtu, uint32_t flags)
{
	struct dp_host h;
	uint32_t zero = 0;

	assert_int_equal(bpf_map_lookup_elem(bf_map(l->b, "dp_host"), &zero, &h), 0);
	h.uplink_mtu = uplink_mtu;
	h.flags |= flags;
	bf_set_host(l->b, &h);
}

static struct pkt_spec worker_reply(int family, uint16_t payload)
{
	return (struct pkt_spec){.src = family == 4 ? "192.0.2.10" : "2001:db8::10",
				 .dst = family == 4 ? BF_CLIENT4 : BF_CLIENT6,
				 .sport = 53,
				 .dport = 40000,
				 .l4_proto = IPPROTO_UDP,
				 .payload = payload,
				 .frag_id = payload,
				 .outer_src = "10.99.0.2",
				 .outer_dst = "10.99.0.1",
				 .gre_key = DP_GRE_KEY(DP_GRE_F_REPLY, 0)};
}

/* Sends a client's request to the container, and returns the container's reply. */
static struct pkt_spec container_reply(struct live *l, int family, uint16_t payload)
{
	struct pkt_spec p = {.src = family == 4 ? BF_CLIENT4 : BF_CLIENT6,
			     .dst = family == 4 ? "192.0.2.13" : "2001:db8::13",
			     .sport = 40000,
			     .dport = 80,
			     .l4_proto = IPPROTO_UDP};
	struct pkt_seen s;

	live_send_frame(l->up, &p, LIVE_UP_MAC);
	live_recv_frame(l->ct, &s, "request");
	return (struct pkt_spec){.src = family == 4 ? "172.17.0.2" : "fd17::2",
				 .dst = p.src,
				 .sport = 8080,
				 .dport = 40000,
				 .l4_proto = IPPROTO_UDP,
				 .payload = payload};
}

/* The fragments at the uplink fit the MTU, and make up this datagram with a valid checksum. */
static void expect_fragments(struct live *l, unsigned count, uint32_t mtu, const char *vip,
			     size_t payload)
{
	static struct pkt_join join;
	const char *wrong = NULL;
	struct pkt_seen s;

	memset(&join, 0, sizeof(join));
	for (unsigned i = 0; i < count && !wrong; i++) {
		live_recv_frame(l->up, &s, "fragment");
		assert_memory_equal(s.eth_dst, LIVE_GW_MAC, 6);
		assert_in_range(IP4_BYTES + s.body_bytes, IP4_BYTES + 1, mtu);
		assert_int_equal(s.trailer, 0);
		wrong = pkt_join_add(&join, &s);
	}
	if (!wrong)
		wrong = pkt_join_end(&join, &s);
	if (wrong)
		fail_msg("%zu bytes: %s", payload, wrong);
	assert_string_equal(s.src, vip);
	assert_int_equal(s.payload, payload);
}

static void expect_too_big(int fd, int family, const char *to, uint32_t mtu)
{
	struct icmp_seen icmp;
	struct pkt_seen s;

	live_recv_icmp_error(fd, &s, to);
	assert_null(icmp_read(&s, &icmp));
	assert_string_equal(s.dst, to);
	assert_int_equal(icmp.type, family == 4 ? 3 : 2);
	assert_int_equal(icmp.rest, mtu);
}

static void test_request_when_tag_has_only_a_priority_then_served_without_it(void **state)
{
	static const uint32_t modes[] = {0, XDP_FLAGS_DRV_MODE, XDP_FLAGS_SKB_MODE};
	struct live *l = *state;

	live_need(l);
	for (size_t i = 0; i < 6; i++) {
		uint32_t mode = modes[i / 2];
		struct pkt_spec p = {.src = i & 1 ? BF_CLIENT6 : BF_CLIENT4,
				     .dst = i & 1 ? "2001:db8::10" : "192.0.2.10",
				     .sport = 40000,
				     .dport = 53,
				     .l4_proto = IPPROTO_UDP,
				     .payload = 99,
				     .is_vlan = true,
				     .is_priority_only = true};
		int fd = bf_program_fd(l->b, BF_XDP);
		struct pkt_seen s;

		if (mode)
			assert_int_equal(bpf_xdp_attach((int)l->up_if, fd, mode, NULL), 0);
		live_send_frame(l->up, &p, LIVE_UP_MAC);
		if (mode)
			bpf_xdp_detach((int)l->up_if, mode, NULL);
		live_recv_frame(l->mesh, &s, p.dst);
		assert_string_equal(s.outer_dst, "10.99.0.2");
		assert_string_equal(s.dst, p.dst);
		assert_int_equal(s.payload, 99);
	}
}

static void test_reply_when_too_big_without_df_then_fragmented(void **state)
{
	static const struct {
		uint32_t mtu;
		uint16_t payload;
		unsigned fragments;
	} cases[] = {{NARROW, 1273, 2}, {NARROW, 1472, 2}, {1299, 1272, 2},
		     {576, 3000, 6},	{NARROW, 2552, 2}, {NARROW, 2553, 3}};
	struct live *l = *state;

	live_need(l);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct pkt_spec p = worker_reply(4, cases[i].payload);
		uint64_t before = bf_reason(l->b, DP_R_REPLY_SPLIT);

		change_host(l, cases[i].mtu, 0);
		live_send_frame(l->mesh, &p, NULL);
		expect_fragments(l, cases[i].fragments, cases[i].mtu, p.src, p.payload);
		assert_int_equal(bf_reason(l->b, DP_R_REPLY_SPLIT) - before, cases[i].fragments);
	}
}

static void test_fragments_when_too_big_then_fragmented_again(void **state)
{
	struct pkt_spec p = worker_reply(4, 3500);
	struct live *l = *state;

	live_need(l);
	change_host(l, NARROW, 0);
	p.frag_mtu = 1500;
	for (; p.frag_no < pkt_fragments(&p); p.frag_no++)
		live_send_frame(l->mesh, &p, NULL);
	expect_fragments(l, 5, NARROW, p.src, p.payload);
}

static void test_ipv6_fragment_when_too_big_then_worker_is_told(void **state)
{
	struct pkt_spec p = worker_reply(6, 2000);
	struct live *l = *state;

	live_need(l);
	change_host(l, NARROW, 0);
	p.frag_mtu = 1500;
	live_send_frame(l->mesh, &p, NULL);
	expect_too_big(l->mesh, 6, p.src, NARROW);
}

static void test_container_when_reply_is_too_big_then_fragmented_or_told(void **state)
{
	struct live *l = *state;

	live_need(l);
	change_host(l, NARROW, 0);
	for (int i = 0; i < 6; i++) {
		int family = i / 2 == 2 ? 6 : 4;
		struct pkt_spec p = container_reply(l, family, 1401);

		p.is_df = i / 2;
		l->is_partial = i & 1;
		live_send_frame(l->ct, &p, LIVE_CT_MAC);
		l->is_partial = false;
		if (p.is_df)
			expect_too_big(l->ct, family, p.src, NARROW);
		else
			expect_fragments(l, 2, NARROW, "192.0.2.13", p.payload);
	}
}

/* ---- several uplinks: the container's TAP device stands in for the second one */

static void set_second(struct live *l, const struct dp_uplink *up)
{
	uint32_t ifindex = if_nametoindex("ct0");
	int fd = bf_map(l->b, "dp_uplink");

	assert_int_equal(up ? bpf_map_update_elem(fd, &ifindex, up, BPF_ANY)
			    : bpf_map_delete_elem(fd, &ifindex),
			 0);
}

static void expect_replies_on(struct live *l, int fd, const char *why)
{
	for (int family = 4; family <= 6; family += 2) {
		struct pkt_spec p = worker_reply(family, 77);
		struct pkt_seen s;

		live_send_frame(l->mesh, &p, NULL);
		live_recv_frame(fd, &s, why);
		assert_memory_equal(s.eth_dst, fd == l->ct ? LIVE_CT_MAC : LIVE_GW_MAC, 6);
		assert_string_equal(s.src, p.src);
	}
}

static void test_reply_when_uplinks_are_several_then_kernel_chooses(void **state)
{
	struct dp_uplink first = {}, second = {};
	struct live *l = *state;

	live_need(l);
	assert_int_equal(
		system("sysctl -qw net.ipv4.conf.lo.forwarding=1 net.ipv6.conf.lo.forwarding=1 && "
		       "ip route add default via 172.17.0.2 mtu lock 1290 table 9 && "
		       "ip -6 route add default via fd17::2 mtu lock 1290 table 9"),
		0);
	change_host(l, 1500, DP_HOST_UPLINKS);
	bf_addr("2001:db8:1::1", first.gateway6);
	assert_int_equal(bpf_map_update_elem(bf_map(l->b, "dp_uplink"), &l->up_if, &first, BPF_ANY),
			 0);
	set_second(l, &second);
	expect_replies_on(l, l->up, "the main table");
	assert_int_equal(system("ip rule add from 192.0.2.10 table 9 && "
				"ip -6 rule add from 2001:db8::10 table 9"),
			 0);
	expect_replies_on(l, l->ct, "a rule for the VIP");
	for (int family = 4; family <= 6; family += 2) {
		struct pkt_spec p = worker_reply(family, 1300);

		p.is_df = true;
		live_send_frame(l->mesh, &p, NULL);
		expect_too_big(l->mesh, family, p.src, 1290);
	}
	bf_addr("172.17.0.2", second.silent[0]);
	bf_addr("fd17::2", second.silent[1]);
	set_second(l, &second);
	expect_replies_on(l, l->up, "a silent gateway");
	set_second(l, &(struct dp_uplink){.is_extra = 1});
	expect_replies_on(l, l->up, "an extra interface");
	set_second(l, NULL);
	expect_replies_on(l, l->up, "no carrier");
}

int main(void)
{
#define T(f) cmocka_unit_test_setup(f, live_setup)
	const struct CMUnitTest tests[] = {
		T(test_request_when_tag_has_only_a_priority_then_served_without_it),
		T(test_reply_when_too_big_without_df_then_fragmented),
		T(test_fragments_when_too_big_then_fragmented_again),
		T(test_ipv6_fragment_when_too_big_then_worker_is_told),
		T(test_container_when_reply_is_too_big_then_fragmented_or_told),
		T(test_reply_when_uplinks_are_several_then_kernel_chooses),
	};

	return cmocka_run_group_tests(tests, live_group_setup, live_group_teardown);
}
