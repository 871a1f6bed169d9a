/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A mesh device that merges the datagrams of a flow (rx-udp-gro-forwarding). Each receiver must still get each datagram by itself. */
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/lib/bpf_flows.h"
#include "tests/lib/bpf_live.h"

enum { DATAGRAMS = 6, FAMILY_PAIRS = 4, BYTES = 1000 };

/* A shorter datagram ends a merged packet, so the kernel does not wait for more. */
static uint16_t bytes_of(int n)
{
	return n == DATAGRAMS - 1 ? BYTES / 2 : BYTES;
}

static struct pkt_spec request(int pair, uint32_t svc4, const char *vip4, const char *vip6)
{
	bool is_v6 = pair & 1, is_outer6 = pair & 2;

	return (struct pkt_spec){.src = is_v6 ? BF_CLIENT6 : BF_CLIENT4,
				 .dst = is_v6 ? vip6 : vip4,
				 .sport = 40000,
				 .dport = 80,
				 .l4_proto = IPPROTO_UDP,
				 .is_df = !is_v6,
				 .outer_src = is_outer6 ? "fd99::3" : "10.99.0.2",
				 .outer_dst = is_outer6 ? "fd99::1" : "10.99.0.1",
				 .gre_key = DP_GRE_KEY(0, DP_TOKEN(svc4 + is_v6, BF_USE))};
}

static struct pkt_spec reply(int pair)
{
	struct pkt_spec p = request(pair, 0, "192.0.2.10", "2001:db8::10");
	const char *client = p.src;

	p.src = p.dst;
	p.dst = client;
	p.dport = p.sport;
	p.sport = 53;
	p.gre_key = DP_GRE_KEY(DP_GRE_F_REPLY, 0);
	return p;
}

/* Returns the reason's counter before the datagrams. */
static uint64_t send_all(const struct live *l, struct pkt_spec *p, uint32_t reason)
{
	uint64_t before = bf_reason(l->b, reason);

	for (int n = 0; n < DATAGRAMS; n++) {
		p->payload = bytes_of(n);
		live_send_frame(l->mesh, p, NULL);
	}
	return before;
}

static void expect_all(int fd, const char *dst)
{
	for (int n = 0; n < DATAGRAMS; n++) {
		struct pkt_seen seen;

		live_recv_frame(fd, &seen, dst);
		assert_string_equal(seen.dst, dst);
		assert_int_equal(seen.payload, bytes_of(n));
	}
}

static void expect_merged(const struct live *l, uint32_t reason, uint64_t before)
{
	assert_in_range(bf_reason(l->b, reason) - before, 1, DATAGRAMS - 1);
}

static void test_container_gets_each_datagram(void **state)
{
	struct live *l = *state;

	live_need(l);
	for (int pair = 0; pair < FAMILY_PAIRS; pair++) {
		struct pkt_spec p = request(pair, BF_SVC_BRIDGE4, "192.0.2.13", "2001:db8::13");
		uint64_t before = send_all(l, &p, DP_R_DELIVERED_BRIDGE);

		expect_all(l->ct, pair & 1 ? "fd17::2" : "172.17.0.2");
		expect_merged(l, DP_R_DELIVERED_BRIDGE, before);
	}
	assert_int_equal(bf_stat_packets(l->b, "dp_be_stat", BF_SVC_BRIDGE4), 2 * DATAGRAMS);
}

static void test_host_socket_gets_each_datagram(void **state)
{
	struct live *l = *state;

	live_need(l);
	for (int pair = 0; pair < FAMILY_PAIRS; pair++) {
		struct pkt_spec p = request(pair, BF_SVC_HOST4, "192.0.2.12", "2001:db8::12");
		int fd = live_app_open(pair & 1 ? 6 : 4, SOCK_DGRAM, 8080);
		uint64_t before = send_all(l, &p, DP_R_DELIVERED_HOST);
		uint8_t got[DATAGRAMS * BYTES];

		for (int n = 0; n < DATAGRAMS; n++)
			assert_int_equal(TEMP_FAILURE_RETRY(recv(fd, got, sizeof(got), 0)),
					 bytes_of(n));
		expect_merged(l, DP_R_DELIVERED_HOST, before);
		close(fd);
	}
}

static void test_client_gets_each_reply(void **state)
{
	struct live *l = *state;

	live_need(l);
	for (int pair = 0; pair < FAMILY_PAIRS; pair++) {
		struct pkt_spec p = reply(pair);
		uint64_t before = send_all(l, &p, DP_R_REPLY_OUT);

		expect_all(l->up, p.dst);
		expect_merged(l, DP_R_REPLY_OUT, before);
	}
}

static void test_other_worker_gets_each_datagram_of_its_flow(void **state)
{
	struct live *l = *state;

	live_need(l);
	for (int i = 0; i < 2 * FAMILY_PAIRS; i++) {
		struct pkt_spec p = request(i / 2, BF_SVC_BRIDGE4, "192.0.2.13", "2001:db8::13");
		struct dp_flow_fwd_key key = {.cport_be = htons(p.sport),
					      .vport_be = htons(p.dport),
					      .l4_proto = IPPROTO_UDP};
		struct dp_flow_fwd away = {.away_idx = i & 1 ? BF_NODE_V4 : BF_NODE_V6,
					   .seen_s = UINT32_MAX / 2};
		uint64_t before;

		bf_addr(p.src, key.client);
		bf_addr(p.dst, key.vip);
		assert_int_equal(bf_flow_put(l->b, false, false, &key, &away, BPF_ANY), 0);
		before = send_all(l, &p, DP_R_PASSED_ON);
		expect_all(l->mesh, p.dst);
		expect_merged(l, DP_R_PASSED_ON, before);
	}
}

static void test_each_ping_gets_a_reply(void **state)
{
	struct live *l = *state;

	live_need(l);
	for (int is_v6 = 0; is_v6 < 2; is_v6++) {
		struct pkt_spec p = {.src = is_v6 ? "fd99::3" : "10.99.0.2",
				     .dst = is_v6 ? "fd99::1" : "10.99.0.1",
				     .sport = 5555,
				     .dport = DP_PING_PORT,
				     .l4_proto = IPPROTO_UDP,
				     .is_df = !is_v6,
				     .ping_kind = 1,
				     .ping_form = DP_PING_BARE};
		uint64_t before = send_all(l, &p, DP_R_PING_ANSWERED);

		for (int n = 0; n < DATAGRAMS; n++) {
			struct pkt_seen seen;

			live_recv_frame(l->mesh, &seen, p.src);
			assert_string_equal(seen.dst, p.src);
			assert_int_equal(seen.ping_kind, 1);
			assert_int_equal(seen.ping_form, DP_PING_OFFER);
		}
		expect_merged(l, DP_R_PING_ANSWERED, before);
	}
}

/* The worker marks the datagrams that exceed the mesh MTU, and no others. */
static void test_worker_marks_large_replies(void **state)
{
	const size_t fits = BF_PADDED_MTU - 28 - 28; /* the tunnel, IPv4 and UDP */
	struct live *l = *state;
	int fd;

	live_need(l);
	fd = live_app_open(4, SOCK_DGRAM, 8080);
	for (size_t bytes = fits; bytes <= fits + 1; bytes++) {
		struct pkt_spec p = request(0, BF_SVC_HOST4, "192.0.2.12", "");
		struct pkt_seen seen;

		send_all(l, &p, DP_R_DELIVERED_HOST);
		for (int n = 0; n < DATAGRAMS; n++) {
			live_app_echo(fd, 4, bytes_of(n), bytes);
			live_recv_frame(l->mesh, &seen, "the reply");
			assert_int_equal(seen.payload, bytes);
			assert_int_equal(seen.gre_seq, bytes > fits ? DP_GRE_SEQ_UNMERGED : 0);
		}
	}
	close(fd);
}

static void test_backend_learns_that_marked_replies_exceed_the_uplink(void **state)
{
	struct live *l = *state;
	struct pkt_spec p = reply(0);
	struct dp_host host;
	struct pkt_seen seen;
	uint32_t zero = 0;

	live_need(l);
	assert_int_equal(bpf_map_lookup_elem(bf_map(l->b, "dp_host"), &zero, &host), 0);
	host.uplink_mtu = BYTES;
	bf_set_host(l->b, &host);
	p.gre_seq = DP_GRE_SEQ_UNMERGED;
	send_all(l, &p, DP_R_REPLY_TOO_BIG);
	live_recv_icmp_error(l->mesh, &seen, "the error");
	assert_string_equal(seen.outer_dst, p.outer_src);
	assert_int_equal(seen.body[6] << 8 | seen.body[7], BYTES);
	live_recv_frame(l->up, &seen, "the short datagram");
	assert_int_equal(seen.payload, bytes_of(DATAGRAMS - 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_container_gets_each_datagram, live_setup),
		cmocka_unit_test_setup(test_host_socket_gets_each_datagram, live_setup),
		cmocka_unit_test_setup(test_client_gets_each_reply, live_setup),
		cmocka_unit_test_setup(test_other_worker_gets_each_datagram_of_its_flow,
				       live_setup),
		cmocka_unit_test_setup(test_each_ping_gets_a_reply, live_setup),
		cmocka_unit_test_setup(test_worker_marks_large_replies, live_setup),
		cmocka_unit_test_setup(test_backend_learns_that_marked_replies_exceed_the_uplink,
				       live_setup),
	};

	return cmocka_run_group_tests(tests, live_group_setup_gro, live_group_teardown);
}
