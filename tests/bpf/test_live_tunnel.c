/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What enters WireGuard: no damaged packet, and none above the path MTU. The test returns parts as if the peer had sent them. */
#include <linux/virtio_net.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "tests/lib/bpf_live.h"

enum { PATH_MTU = 1200, PART_IDX_AT = 10, PART_COUNT_AT = 11, SYN = 2, ACK = 16 };
/* The bits of a case's number. */
enum { INNER6 = 1, OUTER6 = 2, TCP = 4, CASES = 8 };

struct part {
	uint8_t bytes[PKT_MAX];
	size_t len, head_at;
};

static void set_path_mtu(uint16_t mtu)
{
	for (uint32_t idx = BF_NODE_V4; idx <= BF_NODE_V6; idx++) {
		struct dp_node node;

		assert_int_equal(bpf_map_lookup_elem(bf_map(live.b, "dp_node"), &idx, &node), 0);
		node.mtu = mtu;
		assert_int_equal(bpf_map_update_elem(bf_map(live.b, "dp_node"), &idx, &node, 0), 0);
	}
}

static struct pkt_spec request(int n, const char *vip4, const char *vip6, uint16_t port)
{
	return (struct pkt_spec){.src = n & INNER6 ? BF_CLIENT6 : BF_CLIENT4,
				 .dst = n & INNER6 ? vip6 : vip4,
				 .sport = (uint16_t)(40000 + n),
				 .dport = port,
				 .l4_proto = n & TCP ? IPPROTO_TCP : IPPROTO_UDP,
				 .tcp_flags = SYN,
				 .mss = 1460};
}

/* Opens a flow from a peer to the container, and returns a reply of that flow. */
static struct pkt_spec open_flow(int n, struct pkt_seen *ret_request)
{
	struct pkt_spec p = request(n, "192.0.2.13", "2001:db8::13", 80);

	p.outer_src = n & OUTER6 ? "fd99::3" : "10.99.0.2";
	p.outer_dst = n & OUTER6 ? "fd99::1" : "10.99.0.1";
	p.gre_key = DP_GRE_KEY(0, DP_TOKEN(n & INNER6 ? BF_SVC_BRIDGE6 : BF_SVC_BRIDGE4, BF_USE));
	live_send_frame(live.mesh, &p, NULL);
	live_recv_frame(live.ct, ret_request, "request");
	return (struct pkt_spec){.src = n & INNER6 ? "fd17::2" : "172.17.0.2",
				 .dst = p.src,
				 .sport = 8080,
				 .dport = p.sport,
				 .l4_proto = p.l4_proto,
				 .tcp_flags = ACK,
				 .is_df = true};
}

static void expect_only_intact(int fd, struct pkt_spec p)
{
	for (p.payload = 21; p.payload < 1300; p.payload += 611) {
		uint8_t buf[sizeof(struct virtio_net_hdr) + PKT_MAX] = {};
		uint8_t *frame = buf + sizeof(struct virtio_net_hdr);
		size_t len = sizeof(struct virtio_net_hdr) + pkt_build(&p, frame);
		uint64_t before = bf_reason(live.b, DP_R_BAD_CHECKSUM);
		struct pkt_seen seen;

		memcpy(frame, LIVE_UP_MAC, sizeof(LIVE_UP_MAC) - 1);
		for (int i = 0; i < 2; i++) {
			buf[len - 1] ^= 1;
			assert_int_equal(write(fd, buf, len), len);
		}
		live_recv_frame(live.mesh, &seen, "the intact packet");
		assert_int_equal(bf_reason(live.b, DP_R_BAD_CHECKSUM), before + 1);
	}
}

static void test_packet_when_damaged_then_dropped(void **state)
{
	live_need(*state);
	for (int n = 0; n < CASES; n++) {
		struct pkt_spec p = n & OUTER6 ? request(n, "192.0.2.11", "2001:db8::11", 5000)
					       : request(n, "192.0.2.10", "2001:db8::10", 53);
		struct pkt_seen seen;

		expect_only_intact(live.up, p);
		p.ip_options = p.dest_options = 1; /* the fast path leaves it alone */
		expect_only_intact(live.up, p);
		expect_only_intact(live.ct, open_flow(n, &seen));
		p.is_udp_csum_zero = !(n & INNER6);
		live_send_frame(live.up, &p, LIVE_UP_MAC);
		live_recv_frame(live.mesh, &seen, "no checksum");
	}
}

static void test_mss_then_fits_the_path_with_padding(void **state)
{
	struct pkt_seen seen;

	live_need(*state);
	open_flow(TCP | INNER6 | OUTER6, &seen);
	assert_int_equal(seen.mss, 1408 - 48 - 60);
	set_path_mtu(PATH_MTU);
	for (int i = 0; i < 2; i++) { /* a repeated SYN takes the full path */
		open_flow(TCP, &seen);
		assert_int_equal(seen.mss, PATH_MTU - 28 - 40);
	}
}

/* Reads the next GRE packet, and swaps its addresses. */
static void take_part(struct part *p)
{
	size_t addr_bytes;
	uint8_t src[16];
	bool is_v4;

	do {
		assert_int_equal(poll(&(struct pollfd){live.mesh, POLLIN, 0}, 1, 5000), 1);
		p->len = (size_t)read(live.mesh, p->bytes, sizeof(p->bytes));
		is_v4 = p->bytes[0] >> 4 == 4;
	} while (p->bytes[is_v4 ? 9 : 6] != IPPROTO_GRE);
	assert_in_range(p->len, 1, DP_MTU_MIN);
	p->head_at = is_v4 ? 20 : 40;
	addr_bytes = is_v4 ? 4 : 16;
	memcpy(src, p->bytes + p->head_at - 2 * addr_bytes, addr_bytes);
	memcpy(p->bytes + p->head_at - 2 * addr_bytes, p->bytes + p->head_at - addr_bytes,
	       addr_bytes);
	memcpy(p->bytes + p->head_at - addr_bytes, src, addr_bytes);
}

static void give_part(const struct part *p)
{
	assert_int_equal(write(live.mesh, p->bytes, p->len), p->len);
}

static void test_parts_when_reordered_or_repeated_then_joined_once(void **state)
{
	live_need(*state);
	set_path_mtu(PATH_MTU);
	for (int n = 0; n < 2 * CASES; n++) {
		struct pkt_seen seen;
		struct pkt_spec p = open_flow(n, &seen);
		struct part part[2];

		live.is_partial = n >= CASES;
		p.payload = (uint16_t)(1150 + 19 * n);
		live_send_frame(live.ct, &p, LIVE_UP_MAC);
		take_part(&part[0]);
		take_part(&part[1]);
		for (int i = 0; i < 4; i++)
			give_part(&part[(i / 2 + n / 3) % 2]);
		live_recv_frame(live.up, &seen, "the joined reply");
		assert_int_equal(seen.payload, p.payload);
		assert_false(seen.is_frag);
		part[0].bytes[part[0].head_at + PART_IDX_AT] = 2;
		part[1].bytes[part[1].head_at + PART_COUNT_AT] = 10;
		give_part(&part[0]);
		give_part(&part[1]);
	}
	assert_int_equal(bf_reason(live.b, DP_R_REPLY_OUT), 2 * CASES);
	assert_int_equal(bf_reason(live.b, DP_R_GRE_BAD), 4 * CASES);
}

/* ---- Translated packets. tests/model covers their format. */

/* The prefixes of this node and of node 2, without their last byte of zeros. */
#define OWN "ed0a:6300:1"
#define PEER "ed0a:6300:2"

static struct dp_transit_peer *admit_peers(void **state)
{
	struct dp_transit *t;

	live_need(*state);
	t = memset(bf_transit(live.b), 0, sizeof(*t));
	t->node_by_tag[DP_XLAT_SLOT(0x0a630002U)] = BF_NODE_V4;
	t->node_by_tag[DP_XLAT_SLOT(3U)] = BF_NODE_V6;
	return t->peer;
}

static void send_translated(const char *src, const char *dst)
{
	live_send_frame(live.mesh,
			&(struct pkt_spec){.src = src, .dst = dst, .l4_proto = IPPROTO_UDP}, NULL);
}

static bool is_translated(int n)
{
	struct pkt_spec p = request(n, "192.0.2.10", "2001:db8::10", 53);
	struct pkt_seen seen;

	live_send_frame(live.up, &p, LIVE_UP_MAC);
	live_recv_frame(live.mesh, &seen, "the request");
	return !strncmp(seen.dst, PEER, strlen(PEER));
}

static void test_offer_when_agreed_then_translated_until_the_lease_ends(void **state)
{
	struct dp_transit_peer *peer = &admit_peers(state)[BF_NODE_V4];
	int waits = 0;

	send_translated(PEER "00::", OWN "00:2::");
	assert_true(peer->has_offered);
	assert_false(is_translated(TCP));
	send_translated(PEER "00::", OWN "00:e::");
	assert_true(peer->xlat_until_ticks);
	peer->xlat_until_ticks = UINT64_MAX; /* a busy machine could miss the lease */
	assert_true(is_translated(TCP));
	assert_false(is_translated(0));
	send_translated(PEER "00::", OWN "00:6::");
	assert_false(peer->is_tcp_only);
	while (is_translated(0)) {
		assert_true(waits++ <= 10);
		usleep(DP_XLAT_LEASE_MS * 100);
	}
}

static void test_translated_when_damaged_or_oversized_then_as_with_gre(void **state)
{
	struct dp_transit_peer *peer = admit_peers(state);

	peer[BF_NODE_V4].xlat_until_ticks = peer[BF_NODE_V6].xlat_until_ticks = UINT64_MAX;
	assert_true(is_translated(0) && is_translated(INNER6));
	test_packet_when_damaged_then_dropped(state);
	assert_int_equal(peer[BF_NODE_V4].tunnel.passed, peer[BF_NODE_V4].tunnel.tried);
	test_parts_when_reordered_or_repeated_then_joined_once(state);
}

static void test_translated_when_for_another_node_then_relayed_only_without_endpoints(void **state)
{
	struct pkt_seen seen;

	admit_peers(state);
	for (uint32_t idx = BF_NODE_V4; idx <= BF_NODE_V6; idx++) {
		struct dp_node node;

		send_translated(PEER "00::", "ed00:0:300::");
		assert_int_equal(bpf_map_lookup_elem(bf_map(live.b, "dp_node"), &idx, &node), 0);
		node.flags |= DP_NODE_NO_ENDPOINT;
		assert_int_equal(bpf_map_update_elem(bf_map(live.b, "dp_node"), &idx, &node, 0), 0);
	}
	assert_int_equal(bf_reason(live.b, DP_R_TRANSLATED_BAD), 2);
	send_translated(PEER "00::", "ed00:0:300::");
	live_recv_frame(live.mesh, &seen, "the relayed packet");
	assert_string_equal(seen.dst, "ed00:0:300::");
}

/* ---- A bypass. The fixture plays all three nodes: take_part() returns each packet as if its receiver had sent it. */

enum { RELAY = BF_NODE_NO_ADDR, RELAY_HOST = 9 };

static struct dp_transit_peer *allow_bypass(void **state)
{
	struct dp_transit_peer *peer = admit_peers(state);
	struct dp_ctl ctl;
	uint32_t zero = 0;

	assert_int_equal(bpf_map_lookup_elem(bf_map(live.b, "dp_ctl"), &zero, &ctl), 0);
	ctl.flags |= DP_CTL_BYPASS;
	assert_int_equal(bpf_map_update_elem(bf_map(live.b, "dp_ctl"), &zero, &ctl, 0), 0);
	return peer;
}

static void test_bypass_then_one_hop_and_only_from_a_doubted_peer(void **state)
{
	struct dp_transit_peer *peer = allow_bypass(state);
	size_t refused = 0;

	set_path_mtu(PATH_MTU);
	for (int n = 0; n < 2 * CASES; n++) {
		uint32_t edge_idx = n & OUTER6 ? BF_NODE_V6 : BF_NODE_V4;
		size_t count = n < CASES ? 1 : 2, source_end = n & OUTER6 ? 23 : 15;
		struct pkt_seen seen;
		struct pkt_spec p = open_flow(n, &seen);
		struct part part[2];

		bf_set_node(live.b, RELAY, n & OUTER6 ? "fd99::9" : "10.99.0.9", 0, DP_NODE_UP);
		peer[edge_idx].bypass = RELAY;
		p.payload = count == 1 ? 100 : 1300;
		live_send_frame(live.ct, &p, LIVE_UP_MAC);
		for (size_t i = 0; i < count; i++) {
			take_part(&part[i]);
			assert_int_equal(part[i].bytes[source_end], RELAY_HOST);
		}
		for (size_t i = 0; i < count; i++) {
			give_part(&part[i]);
			take_part(&part[i]);
			assert_int_equal(part[i].bytes[source_end], edge_idx);
		}
		for (size_t i = 0; i < 2 * count; i++) {
			peer[RELAY].bypass = i < count ? 0 : DP_BYPASS_ADMITTED;
			give_part(&part[i % count]);
		}
		refused += count;
		live_recv_frame(live.up, &seen, "the relayed reply");
		assert_int_equal(seen.payload, p.payload);
		assert_int_equal(bf_reason(live.b, DP_R_GRE_UNKNOWN_PEER), refused);
		assert_int_equal(bf_reason(live.b, DP_R_REPLY_OUT), n + 1);
	}
}

/* A bypass would name this node as the sender. */
static void test_bypass_when_the_packet_is_between_nodes_behind_nat_then_unchanged(void **state)
{
	struct dp_transit_peer *peer = allow_bypass(state);

	for (int n = 0; n < CASES; n++) {
		uint32_t edge_idx = n & OUTER6 ? BF_NODE_V6 : BF_NODE_V4;
		struct pkt_seen seen;
		struct pkt_spec p = open_flow(n, &seen);
		struct part in, out;

		bf_set_node(live.b, RELAY, n & OUTER6 ? "fd99::9" : "10.99.0.9",
			    DP_NODE_NO_ENDPOINT, DP_NODE_UP);
		bf_set_node(live.b, edge_idx, n & OUTER6 ? "fd99::3" : "10.99.0.2",
			    DP_NODE_NO_ENDPOINT, DP_NODE_UP);
		peer[RELAY].bypass = (uint16_t)edge_idx;
		live_send_frame(live.ct, &p, LIVE_UP_MAC);
		take_part(&in);
		in.bytes[in.head_at - 1] = RELAY_HOST;
		give_part(&in);
		take_part(&out);
		assert_memory_equal(out.bytes + in.head_at, in.bytes + in.head_at,
				    in.len - in.head_at);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_packet_when_damaged_then_dropped, live_setup),
		cmocka_unit_test_setup(test_mss_then_fits_the_path_with_padding, live_setup),
		cmocka_unit_test_setup(test_parts_when_reordered_or_repeated_then_joined_once,
				       live_setup),
		cmocka_unit_test_setup(test_offer_when_agreed_then_translated_until_the_lease_ends,
				       live_setup),
		cmocka_unit_test_setup(test_translated_when_damaged_or_oversized_then_as_with_gre,
				       live_setup),
		cmocka_unit_test_setup(
			test_translated_when_for_another_node_then_relayed_only_without_endpoints,
			live_setup),
		cmocka_unit_test_setup(test_bypass_then_one_hop_and_only_from_a_doubted_peer,
				       live_setup),
		cmocka_unit_test_setup(
			test_bypass_when_the_packet_is_between_nodes_behind_nat_then_unchanged,
			live_setup),
	};

	return cmocka_run_group_tests(tests, live_group_setup, live_group_teardown);
}
