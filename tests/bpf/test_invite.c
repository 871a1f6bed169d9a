/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The tunnel of a join token carries join requests and nothing else. */
#include <linux/pkt_cls.h>
#include <netinet/in.h>

#include "bpf/abi/dp_invite_abi.h"
#include "tests/lib/bpf_fixture.h"

#define TOKEN "fd99::ffff:1:2:3"
#define SELF "fd99::1"

static const uint8_t request[DP_INVITE_BYTES + 1] = {1, DP_INVITE_REQUEST};
static const uint8_t gossip[DP_INVITE_BYTES] = {1, 0}, key_ring[DP_INVITE_BYTES] = {1, 1};

static struct pkt_spec join_request(void)
{
	return (struct pkt_spec){.src = TOKEN,
				 .dst = SELF,
				 .sport = 40000,
				 .dport = BF_INVITE_PORT,
				 .l4_proto = IPPROTO_UDP,
				 .payload = DP_INVITE_BYTES,
				 .data = request};
}

static void expect(struct bf *b, const struct pkt_spec *pkt, uint32_t reason, const char *name)
{
	struct bf_in in = {.pkt = *pkt, .is_unread = true};
	struct bf_out out;

	bf_run(b, BF_MESH_IN, &in, &out);
	bf_expect_reason(b, reason, name);
	assert_int_equal((int)out.retval, reason == DP_R_JOIN_ONLY ? TC_ACT_SHOT : TC_ACT_UNSPEC);
}

static void test_token_when_it_sends_anything_but_a_request_then_dropped(void **state)
{
	static const char *const name[] = {"TCP",	    "ICMPv6",		"another port",
					   "another host",  "gossip",		"key ring",
					   "one byte more", "extension header", "a fragment",
					   "many headers",  "truncated header", "data-path ping"};
	struct pkt_spec p[sizeof(name) / sizeof(name[0])], good = join_request();
	struct bf *b = *state;

	bf_need(b);
	expect(b, &good, DP_R_MESH_PASS, "a join request");
	for (size_t i = 0; i < sizeof(p) / sizeof(p[0]); i++)
		p[i] = good;
	p[0].l4_proto = IPPROTO_TCP;
	p[1].l4_proto = IPPROTO_ICMPV6;
	p[2].dport = 53;
	p[3].dst = "fd99::3";
	p[4].data = gossip;
	p[5].data = key_ring;
	p[6].payload++;
	p[7].dest_options = 1;
	p[8].is_first_frag = true;
	p[9].dest_options = 12;
	p[10].cut = DP_INVITE_BYTES + 4;
	p[11].dport = DP_PING_PORT;
	p[11].payload = DP_PING_BYTES;
	p[11].data = NULL;
	p[11].ping_kind = 1;
	for (size_t i = 0; i < sizeof(p) / sizeof(p[0]); i++)
		expect(b, &p[i], DP_R_JOIN_ONLY, name[i]);
}

static void test_source_when_it_is_no_token_then_not_confined(void **state)
{
	struct pkt_spec ssh = {.dst = SELF, .sport = 5, .dport = 22, .l4_proto = IPPROTO_TCP};
	uint32_t node_idx = BF_NODE_V6;
	struct dp_addr_key key;
	struct bf *b = *state;

	bf_need(b);
	ssh.src = "fd99::fffe:1:2:3";
	expect(b, &ssh, DP_R_MESH_PASS, "a joining node");
	ssh.src = "fd98::ffff:1:2:3";
	expect(b, &ssh, DP_R_MESH_PASS, "another /64");
	ssh.src = TOKEN;
	bf_addr(TOKEN, key.addr);
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_known"), &key, &node_idx, BPF_ANY), 0);
	expect(b, &ssh, DP_R_MESH_PASS, "a node with a reserved address");
	assert_int_equal(bpf_map_delete_elem(bf_map(b, "dp_known"), &key), 0);
}

static void test_token_when_the_mesh_has_no_ipv6_then_confined_too(void **state)
{
	static const char *const name[] = {
		"TCP",	  "ICMP",	   "another port", "another host",
		"gossip", "one byte more", "a fragment",   "truncated header"};
	struct pkt_spec p[sizeof(name) / sizeof(name[0])], good = join_request();
	struct dp_host host = bf_host();
	struct bf *b = *state;

	bf_need(b);
	good.src = "198.19.255.7";
	good.dst = "198.19.3.4";
	for (size_t i = 0; i < sizeof(p) / sizeof(p[0]); i++)
		p[i] = good;
	p[0].l4_proto = IPPROTO_TCP;
	p[1].l4_proto = IPPROTO_ICMP;
	p[2].dport = 53;
	p[3].dst = "198.19.3.5";
	p[4].data = gossip;
	p[5].payload++;
	p[6].is_first_frag = true;
	p[7].cut = DP_INVITE_BYTES + 4;
	expect(b, &p[0], DP_R_MESH_PASS, "a mesh in another range");
	bf_addr(good.dst, host.mesh_addr4);
	bf_set_host(b, &host);
	expect(b, &good, DP_R_MESH_PASS, "a join request");
	for (size_t i = 0; i < sizeof(p) / sizeof(p[0]); i++)
		expect(b, &p[i], DP_R_JOIN_ONLY, name[i]);
	p[0].src = "198.19.254.7";
	expect(b, &p[0], DP_R_MESH_PASS, "a joining node");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_token_when_it_sends_anything_but_a_request_then_dropped,
				       bf_setup),
		cmocka_unit_test_setup(test_source_when_it_is_no_token_then_not_confined, bf_setup),
		cmocka_unit_test_setup(test_token_when_the_mesh_has_no_ipv6_then_confined_too,
				       bf_setup),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
