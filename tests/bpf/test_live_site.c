/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The site path on real hooks. up0 is the site interface, and the test plays edged and the peers. */
#include <arpa/inet.h>
#include <string.h>
#include <unistd.h>

#include "tests/lib/bpf_live.h"

#define BROADCAST "\xff\xff\xff\xff\xff\xff"
#define PEER_MAC "\2\0\0\0\0\x22"
#define OTHER_MAC "\2\0\0\0\0\x33"
#define PORT 5555
#define LEASE_S 600
#define HZ_MAX 1000ULL

static const struct peer {
	int family;
	const char *self, *addr, *vip;
	uint16_t vip_port, ping_bytes;
	uint32_t idx, seq;
} peers[] = {
	{4, "10.99.0.1", "10.99.0.2", "192.0.2.10", 53, BF_MTU - 60, BF_NODE_V4,
	 DP_GRE_SEQ_SITE(1000U, 2000U)},
	{6, "fd99::1", "fd99::3", "192.0.2.11", 5000, BF_MTU - 100, BF_NODE_V6,
	 DP_GRE_SEQ_SITE(1000U, 3000U)},
};
#define FOR_PEERS(p) for (const struct peer *(p) = peers; (p) < peers + 2; (p)++)

static void put(const char *map, uint32_t idx, const void *value)
{
	assert_int_equal(bpf_map_update_elem(bf_map(live.b, map), &idx, value, BPF_ANY), 0);
}

static void set_lease(const struct peer *p, uint16_t lease_s)
{
	struct dp_node node;

	assert_int_equal(bpf_map_lookup_elem(bf_map(live.b, "dp_node"), &p->idx, &node), 0);
	node.site_lease_s = lease_s;
	put("dp_node", p->idx, &node);
}

static void outlive_lease(const struct peer *p)
{
	struct dp_l2 l2;

	assert_int_equal(bpf_map_lookup_elem(bf_map(live.b, "dp_l2"), &p->idx, &l2), 0);
	l2.heard_ticks -= LEASE_S * HZ_MAX;
	put("dp_l2", p->idx, &l2);
}

/* Returns the prober's socket. The path has a lease, but no ping has proved it. */
static int begin(const struct peer *p)
{
	struct sockaddr_in6 to6 = {.sin6_family = AF_INET6, .sin6_port = htons(DP_PING_PORT)};
	struct sockaddr_in to4 = {.sin_family = AF_INET, .sin_port = htons(DP_PING_PORT)};
	int fd = live_app_open(p->family, SOCK_DGRAM, PORT);
	struct dp_site site = {.ifindex = live.up_if};

	memcpy(site.mac, LIVE_UP_MAC, sizeof(site.mac));
	put("dp_site", 0, &site);
	put("dp_l2", p->idx, &(struct dp_l2){0});
	set_lease(p, LEASE_S);
	bf_addr(p->addr, to6.sin6_addr.s6_addr);
	memcpy(&to4.sin_addr, to6.sin6_addr.s6_addr + 12, 4);
	assert_int_equal(p->family == 4 ? connect(fd, (void *)&to4, sizeof(to4))
					: connect(fd, (void *)&to6, sizeof(to6)),
			 0);
	return fd;
}

static void send_ping(const struct peer *p, int fd)
{
	struct dp_ping padded[BF_MTU / sizeof(struct dp_ping)] = {
		{.magic_be = htonl(DP_PING_MAGIC_BE), .form_be = htonl(DP_PING_SITE)}};

	assert_int_equal(send(fd, padded, p->ping_bytes, 0), p->ping_bytes);
}

static struct pkt_spec ping_from(const struct peer *p, uint32_t key, uint32_t seq_flags)
{
	return (struct pkt_spec){.src = key == DP_GRE_KEY_PING ? p->addr : p->self,
				 .dst = key == DP_GRE_KEY_PING ? p->self : p->addr,
				 .sport = PORT,
				 .dport = DP_PING_PORT,
				 .l4_proto = IPPROTO_UDP,
				 .payload = p->ping_bytes,
				 .ping_kind = 1,
				 .ping_form = DP_PING_SITE,
				 .eth_src = PEER_MAC,
				 .outer_src = p->addr,
				 .outer_dst = p->self,
				 .gre_key = key,
				 .gre_seq = p->seq | seq_flags};
}

static void expect_ping(const struct peer *p, uint32_t key, const char *mac, uint32_t seq_flags)
{
	struct pkt_seen s;

	live_recv_frame(live.up, &s, "a ping");
	assert_memory_equal(s.eth_dst, mac, 6);
	assert_string_equal(s.outer_dst, p->addr);
	assert_int_equal(s.gre_key, key);
	assert_int_equal(s.gre_seq, p->seq | seq_flags);
	assert_int_equal(s.payload, p->ping_bytes);
}

/* A client's packet leaves for this MAC address, or with NULL by the mesh device. */
static void expect_path(const struct peer *p, const char *mac)
{
	struct pkt_spec query = {.src = BF_CLIENT4,
				 .dst = p->vip,
				 .sport = 40000,
				 .dport = p->vip_port,
				 .l4_proto = IPPROTO_UDP};
	struct pkt_seen s;

	live_send_frame(live.up, &query, LIVE_UP_MAC);
	live_recv_frame(mac ? live.up : live.mesh, &s, mac ? "the site" : "the mesh");
	assert_string_equal(s.dst, p->vip);
	if (mac)
		assert_memory_equal(s.eth_dst, mac, 6);
}

static void expect_counted(const struct pkt_spec *frame, const char *dst_mac, uint32_t reason)
{
	uint64_t before = bf_reason(live.b, reason);

	live_send_frame(dst_mac ? live.up : live.mesh, frame, dst_mac);
	assert_int_equal(bf_reason(live.b, reason), before + 1);
}

static void discover(const struct peer *p, int fd, const char *mac)
{
	struct pkt_spec back = ping_from(p, DP_GRE_KEY_PING_BACK, DP_GRE_SEQ_BROADCAST);
	struct dp_ping got;

	back.eth_src = mac;
	send_ping(p, fd);
	expect_ping(p, DP_GRE_KEY_PING, BROADCAST, DP_GRE_SEQ_BROADCAST);
	live_send_frame(live.up, &back, LIVE_UP_MAC);
	expect_ping(p, DP_GRE_KEY_PING, mac, 0);
	expect_path(p, NULL);
	assert_int_equal(recv(fd, &got, sizeof(got), MSG_DONTWAIT), -1);
	back.gre_seq = p->seq;
	live_send_frame(live.up, &back, LIVE_UP_MAC);
	assert_int_equal(recv(fd, &got, sizeof(got), MSG_TRUNC), p->ping_bytes);
	assert_int_equal(ntohl(got.kind_be), 1);
	assert_int_equal(ntohl(got.form_be), DP_PING_SITE);
	expect_path(p, mac);
}

static void test_site_when_the_mac_is_silent_then_a_broadcast_finds_the_new_one(void **state)
{
	live_need(*state);
	FOR_PEERS(p)
	{
		int fd = begin(p);

		discover(p, fd, PEER_MAC);
		for (int i = 0; i < 3; i++) {
			send_ping(p, fd);
			expect_ping(p, DP_GRE_KEY_PING, PEER_MAC, 0);
		}
		outlive_lease(p);
		discover(p, fd, OTHER_MAC);
		close(fd);
	}
}

static void test_site_when_the_peer_sends_traffic_then_the_lease_is_renewed(void **state)
{
	live_need(*state);
	FOR_PEERS(p)
	{
		struct pkt_spec request = ping_from(p, DP_GRE_KEY_PING, 0);
		struct pkt_spec reply = {.src = p->vip,
					 .dst = BF_CLIENT4,
					 .sport = 1,
					 .dport = 40000,
					 .l4_proto = IPPROTO_UDP,
					 .eth_src = OTHER_MAC,
					 .outer_src = p->addr,
					 .outer_dst = p->self,
					 .gre_key = DP_GRE_KEY(DP_GRE_F_REPLY, 1)};
		int fd = begin(p);

		discover(p, fd, PEER_MAC);
		outlive_lease(p);
		live_send_frame(live.up, &request, LIVE_UP_MAC);
		expect_ping(p, DP_GRE_KEY_PING_BACK, PEER_MAC, 0);
		expect_counted(&reply, LIVE_UP_MAC, DP_R_SITE_IN);
		expect_counted(&reply, NULL, DP_R_REPLY_NOT_SERVICE);
		expect_path(p, NULL);
		reply.eth_src = PEER_MAC;
		expect_counted(&reply, LIVE_UP_MAC, DP_R_SITE_IN);
		expect_path(p, PEER_MAC);
		set_lease(p, 0);
		expect_counted(&reply, LIVE_UP_MAC, DP_R_SITE_IN);
		expect_path(p, NULL);
		close(fd);
	}
}

static void test_site_when_a_request_is_of_another_path_or_mesh_then_unanswered(void **state)
{
	live_need(*state);
	FOR_PEERS(p)
	{
		struct pkt_spec request = ping_from(p, DP_GRE_KEY_PING, DP_GRE_SEQ_BROADCAST);
		struct dp_self self = bf_self();

		close(begin(p));
		live_send_frame(live.up, &request, BROADCAST);
		expect_ping(p, DP_GRE_KEY_PING_BACK, PEER_MAC, DP_GRE_SEQ_BROADCAST);
		expect_counted(&request, NULL, DP_R_PING_STRAY);
		bf_set_self(live.b, &(struct dp_self){.node_num = self.node_num});
		expect_counted(&request, BROADCAST, DP_R_NOT_READY);
		bf_set_self(live.b, &self);
		request.gre_seq = DP_GRE_SEQ_SITE(1000U, 9000U) | DP_GRE_SEQ_BROADCAST;
		expect_counted(&request, BROADCAST, DP_R_PING_STRAY);
	}
}

static void test_site_when_a_returned_ping_is_not_ours_then_dropped(void **state)
{
	live_need(*state);
	FOR_PEERS(p)
	{
		struct pkt_spec back = ping_from(p, DP_GRE_KEY_PING_BACK, 0),
				wrong[] = {back, back, back};
		int fd = begin(p);

		send_ping(p, fd);
		expect_ping(p, DP_GRE_KEY_PING, BROADCAST, DP_GRE_SEQ_BROADCAST);
		wrong[0].sport = PORT + 1;
		wrong[1].ping_form = DP_PING_TUNNEL;
		wrong[2].gre_seq = DP_GRE_SEQ_SITE(1000U, 9000U);
		for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++)
			expect_counted(&wrong[i], LIVE_UP_MAC, DP_R_PING_STRAY);
		expect_counted(&back, BROADCAST, DP_R_PING_STRAY);
		expect_path(p, NULL);
		live_send_frame(live.up, &back, LIVE_UP_MAC);
		expect_path(p, PEER_MAC);
		close(fd);
	}
}

int main(void)
{
#define T(f) cmocka_unit_test_setup(f, live_setup)
	const struct CMUnitTest tests[] = {
		T(test_site_when_the_mac_is_silent_then_a_broadcast_finds_the_new_one),
		T(test_site_when_the_peer_sends_traffic_then_the_lease_is_renewed),
		T(test_site_when_a_request_is_of_another_path_or_mesh_then_unanswered),
		T(test_site_when_a_returned_ping_is_not_ours_then_dropped),
	};

	bf_has_site = true;
	bf_only = 1U << BF_PUB_IN | 1U << BF_UP_OUT | 1U << BF_MESH_IN | 1U << BF_MESH_OUT |
		  1U << BF_BR_IN;
	return cmocka_run_group_tests(tests, live_group_setup, live_group_teardown);
}
