/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A machine's own address as a VIP: the services get their ports, and the host keeps everything else. */
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/bpf_fixture.h"
#include "tests/lib/bpf_icmp.h"

#define OWN (DP_VIP_SHARED | DP_VIP_UNLISTED)
#define REMOTE (OWN | DP_VIP_REMOTE)

/* The service on `far` has port 53 and a backend on node 2. The one on `near` has port 80 and a backend here. */
static const char *const far[] = {"192.0.2.10", "2001:db8::10"};
static const char *const near[] = {"192.0.2.12", "2001:db8::12"};
static const char *const client[] = {BF_CLIENT4, BF_CLIENT6};
static const char *const own[] = {"10.0.0.5", "2001:db8:1::5"};
static const uint8_t protos[] = {IPPROTO_UDP, IPPROTO_TCP};

static void share(struct bf *b, const char *const addr[2], uint32_t flags)
{
	for (size_t i = 0; i < 2; i++) {
		struct dp_vip vip;
		uint8_t key[16];
		uint32_t idx;

		bf_addr(addr[i], key);
		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_vipmap"), key, &idx), 0);
		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_vip"), &idx, &vip), 0);
		vip.flags = flags;
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_vip"), &idx, &vip, BPF_ANY), 0);
	}
}

static struct bf_in packet(const char *src, uint16_t sport, const char *dst, uint16_t dport,
			   uint8_t proto)
{
	return (struct bf_in){.pkt = {.src = src,
				      .dst = dst,
				      .sport = sport,
				      .dport = dport,
				      .l4_proto = proto,
				      .payload = 100}};
}

static struct bf_in tunnelled(struct bf_in in, uint32_t slot)
{
	in.pkt.outer_src = "10.99.0.2";
	in.pkt.outer_dst = "10.99.0.1";
	in.pkt.gre_key = DP_GRE_KEY(0, DP_TOKEN(slot, BF_USE));
	return in;
}

static struct bf_out out;

static void expect(struct bf *b, enum bf_prog prog, struct bf_in in, uint32_t reason)
{
	bf_run(b, prog, &in, &out);
	bf_expect_reason(b, reason, in.pkt.dst);
}

static void expect_host(struct bf *b, struct bf_in in)
{
	expect(b, BF_XDP, in, DP_R_XDP_PASS);
	expect(b, BF_PUB_IN, in, DP_R_PASS_NOT_OURS);
}

static void expect_service(struct bf *b, struct bf_in in)
{
	expect(b, BF_XDP, in, DP_R_FORWARD_CHOSEN);
	expect(b, BF_PUB_IN, in, DP_R_FORWARDED);
}

static void test_share_when_a_port_has_no_service_then_the_host_gets_it(void **state)
{
	struct dp_self self = bf_self();
	struct bf *b = *state;

	bf_need(b);
	share(b, far, OWN | DP_VIP_REJECT);
	for (size_t i = 0; i < 4; i++) {
		struct bf_in in = packet(client[i & 1], 40000, far[i & 1], 22, protos[i / 2]);

		expect_service(b, packet(client[i & 1], 40000, far[i & 1], 53, protos[i / 2]));
		expect_host(b, in);
		expect_host(b, packet(client[i & 1], 53, far[i & 1], 40000, protos[i / 2]));
		expect_host(b, packet(client[i & 1], 0, far[i & 1], 0, IPPROTO_ESP));
		in.pkt.dest_options = i & 1 ? 7 : 0; /* more than the parser reads */
		in.is_unread = true;
		expect_host(b, in);
	}
	self.ready = 0;
	bf_set_self(b, &self);
	expect_host(b, packet(client[0], 40000, far[0], 22, IPPROTO_TCP));
	expect(b, BF_PUB_IN, packet(client[0], 40000, far[0], 53, IPPROTO_TCP), DP_R_NOT_READY);
}

static void test_share_when_icmp_comes_then_the_quoted_port_decides(void **state)
{
	static uint8_t msg[PKT_MAX];
	struct bf *b = *state;

	bf_need(b);
	share(b, far, OWN);
	for (size_t v6 = 0; v6 < 2; v6++) {
		struct pkt_spec quote = packet(far[v6], 51820, client[v6], 53, IPPROTO_UDP).pkt;
		const struct icmp_spec too_big = {v6 ? 2 : 3, v6 ? 0 : 4, 1280, .quote = &quote};
		struct bf_in in = {.pkt = {.src = client[v6], .dst = far[v6]}};

		icmp_fill(&in.pkt, &too_big, msg);
		expect_host(b, in);
		quote.sport = 53;
		icmp_fill(&in.pkt, &too_big, msg);
		expect_service(b, in);
		icmp_fill(&in.pkt, &(struct icmp_spec){.type = v6 ? 128 : 8, .payload = 16}, msg);
		expect_host(b, in);
		icmp_fill(&in.pkt, &(struct icmp_spec){.type = v6 ? 129 : 0, .payload = 16}, msg);
		expect_host(b, in);
	}
}

static void test_share_when_a_fragment_has_no_port_then_it_follows_the_first(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	share(b, far, OWN);
	for (size_t v6 = 0; v6 < 2; v6++) {
		struct bf_in first = packet(client[v6], 40000, far[v6], 53, IPPROTO_UDP), later;

		first.pkt.payload = 2000;
		first.pkt.frag_mtu = 1280;
		first.pkt.frag_id = 7;
		later = first;
		later.pkt.frag_no = 1;
		expect_host(b, later);
		expect(b, BF_PUB_IN, first, DP_R_FORWARDED);
		expect(b, BF_PUB_IN, later, DP_R_FRAG_FOLLOWED);
		first.pkt.dport = 51820; /* the same id again, for the host */
		expect_host(b, first);
		expect_host(b, later);
	}
}

static void test_share_when_it_is_another_machines_then_only_own_packets_are_taken(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t v6 = 0; v6 < 2; v6++) {
		bf_set_own(b, own[v6]);
		share(b, far, REMOTE);
		expect_host(b, packet(client[v6], 40000, far[v6], 53, IPPROTO_UDP));
		expect(b, BF_UP_OUT, packet(own[v6], 40000, far[v6], 53, IPPROTO_UDP),
		       DP_R_FORWARDED);
		expect(b, BF_UP_OUT, packet(own[v6], 40000, far[v6], 51820, IPPROTO_UDP),
		       DP_R_PASS_NOT_OURS);
		/* A suspicion leaves the packet to the network only if that leads to another edge. */
		bf_set_node_state(b, BF_NODE_V4, DP_NODE_SUSPECT);
		expect(b, BF_UP_OUT, packet(own[v6], 40000, far[v6], 53, IPPROTO_UDP),
		       DP_R_PASS_NOT_OURS);
		share(b, far, REMOTE | DP_VIP_ONLY_HERE);
		expect(b, BF_UP_OUT, packet(own[v6], 40000, far[v6], 53, IPPROTO_UDP),
		       DP_R_FORWARDED);
		bf_set_node_state(b, BF_NODE_V4, DP_NODE_UP);
		share(b, far, REMOTE | DP_VIP_AMBIGUOUS);
		expect(b, BF_UP_OUT, packet(own[v6], 40000, far[v6], 53, IPPROTO_UDP),
		       DP_R_PASS_NOT_OURS);
	}
}

static void test_share_when_the_host_is_a_client_then_only_service_ports_are_refused(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	share(b, far, REMOTE);
	for (size_t v6 = 0; v6 < 2; v6++) {
		uint32_t slot = v6 ? BF_SVC_HOST6 : BF_SVC_HOST4;

		expect(b, BF_MESH_IN,
		       tunnelled(packet(far[v6], 40000, near[v6], 80, IPPROTO_UDP), slot),
		       DP_R_DELIVERED_HOST);
		expect(b, BF_UP_OUT, packet(own[v6], 8080, far[v6], 40000, IPPROTO_UDP),
		       DP_R_REPLY_ENCAP);
		expect(b, BF_MESH_IN,
		       tunnelled(packet(far[v6], 53, near[v6], 80, IPPROTO_UDP), slot),
		       DP_R_SOURCE_IS_VIP);
	}
}

static void test_share_when_the_backend_has_the_same_address_and_port_then_it_answers(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	share(b, near, OWN);
	for (size_t v6 = 0; v6 < 2; v6++) {
		uint32_t slot = v6 ? BF_SVC_HOST6 : BF_SVC_HOST4;
		struct bf_in reply = packet(near[v6], 80, client[v6], 40000, IPPROTO_UDP);
		struct dp_local l = bf_local(slot);

		bf_addr(near[v6], l.addr);
		l.port_shift = 0;
		bf_set_local(b, slot, &l);
		expect(b, BF_MESH_IN,
		       tunnelled(packet(client[v6], 40000, near[v6], 80, IPPROTO_UDP), slot),
		       DP_R_DELIVERED_HOST);
		expect(b, BF_UP_OUT, reply, DP_R_REPLY_ENCAP);
		reply.ingress_ifindex =
			BF_MESH_IF; /* another worker's reply, on its way to the client */
		expect(b, BF_UP_OUT, reply, DP_R_PASS_NOT_OURS);
	}
}

static void test_share_when_its_edge_is_suspect_then_replies_go_to_no_other(void **state)
{
	const uint32_t other = BF_NODE_V6;
	struct bf *b = *state;

	bf_need(b);
	for (uint32_t row = 0; row < DP_MEET_ROWS; row++)
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_meet"), &row, &other, BPF_ANY),
				 0);
	expect(b, BF_MESH_IN,
	       tunnelled(packet(client[0], 40000, near[0], 80, IPPROTO_UDP), BF_SVC_HOST4),
	       DP_R_DELIVERED_HOST);
	bf_set_node_state(b, BF_NODE_V4, DP_NODE_SUSPECT);
	expect(b, BF_UP_OUT, packet(own[0], 8080, client[0], 40000, IPPROTO_UDP), DP_R_REPLY_ENCAP);
	assert_string_equal(out.seen.outer_dst, "fd99::3");
	share(b, near, REMOTE);
	expect(b, BF_UP_OUT, packet(own[0], 8080, client[0], 40000, IPPROTO_UDP), DP_R_REPLY_ENCAP);
	assert_string_equal(out.seen.outer_dst, "10.99.0.2");
}

#define TEST(f) cmocka_unit_test_setup(f, bf_setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_share_when_a_port_has_no_service_then_the_host_gets_it),
		TEST(test_share_when_icmp_comes_then_the_quoted_port_decides),
		TEST(test_share_when_a_fragment_has_no_port_then_it_follows_the_first),
		TEST(test_share_when_it_is_another_machines_then_only_own_packets_are_taken),
		TEST(test_share_when_the_host_is_a_client_then_only_service_ports_are_refused),
		TEST(test_share_when_the_backend_has_the_same_address_and_port_then_it_answers),
		TEST(test_share_when_its_edge_is_suspect_then_replies_go_to_no_other),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
