/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The sweep compares a container's connections with its sockets. A flow without a socket has either ended or passed through NAT. */
#include <linux/filter.h>
#include <netinet/tcp.h>

#include "tests/bpf/guest_sockets.h"
#include "tests/bpf/search_cells.h"
#include "tests/bpf/sweep_steps.h"

enum { SEEN = 3000, HIDDEN }; /* client ports */

static const struct guest {
	uint32_t slot;
	const char *client, *vip, *addr;
} guests[] = {{BF_SVC_BRIDGE4, BF_CLIENT4, "192.0.2.13", "172.17.0.2"},
	      {BF_SVC_BRIDGE6, BF_CLIENT6, "2001:db8::13", "fd17::2"}};
static const struct guest *g;
static struct bf *b;
static int listener, client;
static uint32_t seq; /* of the next request */

static void request(uint16_t port, uint8_t flags)
{
	struct pkt_spec in = {.src = g->client,
			      .dst = g->vip,
			      .sport = port,
			      .dport = 80,
			      .l4_proto = IPPROTO_TCP,
			      .tcp_flags = flags,
			      .seq = seq,
			      .ack = 1};
	struct bf_out out;

	bf_run(b, BF_PUB_IN, &(struct bf_in){.pkt = in}, &out);
	bf_expect_reason(b, DP_R_LOCAL_DELIVERED, g->addr);
}

static void respond(uint16_t port, uint8_t flags)
{
	struct pkt_spec back = {.src = g->addr,
				.dst = g->client,
				.sport = 8080,
				.dport = port,
				.l4_proto = IPPROTO_TCP,
				.tcp_flags = flags};
	struct bf_out out;

	bf_run(b, BF_BR_IN, &(struct bf_in){.pkt = back}, &out);
	bf_expect_reason(b, DP_R_REPLY_LOCAL, g->addr);
}

static void handshake(uint16_t port)
{
	request(port, SYN);
	respond(port, SYN | ACK);
	request(port, ACK);
}

/* Fails if the flow has lost its entry. */
static bool is_open_after(uint16_t port, uint32_t seconds)
{
	struct dp_flow_rev_key key = {
		.cport_be = htons(port), .bport_be = htons(8080), .l4_proto = IPPROTO_TCP};
	struct dp_flow_rev r;

	pass_time(b, seconds);
	run_step(b, DP_SWEEP_REV, "dp_rev");
	bf_addr(g->client, key.client);
	bf_addr(g->addr, key.local);
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_rev"), &key, &r), 0);
	return !(r.state & DP_FLOW_LAPSED);
}

/* With TCP_DEFER_ACCEPT, a connection has only a request socket until its first data, as it has during a handshake. */
static void start(void **state)
{
	b = *state;
	bf_need(b);
	bf_setup(state);
	guest_enter(b, g->slot);
	listener = guest_socket(SOCK_STREAM, g->addr, 8080);
	assert_int_equal(
		setsockopt(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){600}, sizeof(int)), 0);
	assert_int_equal(listen(listener, 1), 0);
}

/* The programs see no packet of this connection. */
static void connect_from(const char *addr)
{
	struct sockaddr_in6 name;
	socklen_t bytes = sizeof(name);

	client = guest_socket(SOCK_STREAM, addr, SEEN);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&name, &bytes), 0);
	assert_int_equal(connect(client, (struct sockaddr *)&name, bytes), 0);
}

static void connect_client(void)
{
	connect_from(g->client);
}

static int accept_client(void)
{
	assert_int_equal(write(client, "x", 1), 1);
	return accept(listener, NULL, NULL);
}

/* A socket with unread data disappears as soon as it is closed. */
static void abort_connection(int server)
{
	assert_int_equal(recv(server, &(char){0}, 1, MSG_PEEK), 1);
	close(server);
	close(client);
}

static void test_socket_when_it_dies_before_any_sweep_then_its_flow_lapses(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		start(state);
		connect_client();
		handshake(SEEN);
		handshake(HIDDEN);
		respond(HIDDEN, ACK);
		abort_connection(accept_client());
		assert_false(is_open_after(SEEN, 10));
		assert_true(is_open_after(HIDDEN, 1000));
		close(listener);
	}
}

static void test_socket_when_it_waits_or_idles_then_its_flow_stays_open(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		start(state);
		connect_client();
		handshake(SEEN);
		assert_true(is_open_after(SEEN, 10));
		int server = accept_client();

		close(listener);
		assert_true(is_open_after(SEEN, 1000));
		abort_connection(server);
	}
}

/* A listener that sends SYN cookies makes the socket only after the handshake. */
static void test_socket_when_it_appears_late_then_the_first_reply_finds_it(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		start(state);
		handshake(SEEN);
		connect_client();
		int server = accept_client();

		respond(SEEN, ACK);
		abort_connection(server);
		assert_false(is_open_after(SEEN, 10));
		close(listener);
	}
}

static void test_socket_when_it_is_bound_to_a_device_then_a_miss_is_ignored(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		start(state);
		assert_int_equal(setsockopt(listener, SOL_SOCKET, SO_BINDTODEVICE, "lo", 3), 0);
		connect_client();
		handshake(SEEN);
		abort_connection(accept_client());
		assert_true(is_open_after(SEEN, 10));
		close(listener);
	}
}

static void test_socket_when_it_has_a_local_callers_alias_then_it_is_found(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		start(state);
		connect_from(g->vip);
		handshake(SEEN);
		assert_true(is_open_after(SEEN, 10));
		abort_connection(accept_client());
		assert_false(is_open_after(SEEN, 10));
		close(listener);
	}
}

static uint32_t places(void)
{
	struct dp_pulse p;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_pulse"), &g->slot, &p), 0);
	return p.limit.open;
}

/* Returns the server's socket of a connection that has a place. */
static int start_limited(void **state)
{
	struct dp_local l = bf_local(g->slot);
	int server;

	start(state);
	l.netns = 1;
	l.max_conns = 5;
	bf_set_local(b, g->slot, &l);
	connect_client();
	handshake(SEEN);
	server = accept_client();
	close(listener);
	assert_int_equal(read(server, &(char){0}, 1), 1);
	assert_int_equal(places(), 1);
	return server;
}

static void set_tcp(int fd, int option, int value)
{
	assert_int_equal(setsockopt(fd, IPPROTO_TCP, option, &value, sizeof(value)), 0);
}

static void test_reset_when_it_is_out_of_sequence_then_the_connection_stays(void **state)
{
	static const struct {
		int32_t ahead;
		uint32_t places;
	} rows[] = {{0, 0}, {-1, 0}, {3000, 0}, {-2, 1}, {100000, 1}, {INT32_MAX, 1}};

	for (g = guests; g < guests + 2; g++)
		for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
			int server = start_limited(state);
			socklen_t bytes = sizeof(seq);

			set_tcp(server, TCP_REPAIR, 1);
			set_tcp(server, TCP_REPAIR_QUEUE, TCP_RECV_QUEUE);
			assert_int_equal(
				getsockopt(server, IPPROTO_TCP, TCP_QUEUE_SEQ, &seq, &bytes), 0);
			seq += (uint32_t)rows[i].ahead;
			request(SEEN, RST);
			assert_int_equal(places(), rows[i].places);
			if (rows[i].places) {
				assert_true(is_open_after(SEEN, 1000));
				respond(SEEN, ACK);
			}
			close(server);
			close(client);
		}
}

static void test_fin_when_the_application_still_reads_then_it_keeps_a_place(void **state)
{
	static const struct {
		bool is_reading, is_client_silent;
		int linger_s; /* above 60 s, a closed socket stays in FIN_WAIT2 */
	} rows[] = {{true, true, 60},
		    {true, false, 60},
		    {false, true, 60},
		    {false, false, 60},
		    {false, true, 120}};

	for (g = guests; g < guests + 2; g++)
		for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
			int server = start_limited(state);

			set_tcp(server, TCP_LINGER2, rows[i].linger_s);
			assert_int_equal(
				rows[i].is_reading ? shutdown(server, SHUT_WR) : close(server), 0);
			assert_int_equal(read(client, &(char){0}, 1), 0);
			set_tcp(client, TCP_QUICKACK, 1);
			respond(SEEN, TH_FIN | ACK);
			pass_time(b, 2);
			if (rows[i].is_client_silent)
				run_step(b, DP_SWEEP_REV, "dp_rev");
			else
				request(SEEN, ACK);
			assert_int_equal(places(), rows[i].is_reading);
			if (rows[i].is_reading)
				close(server);
			pass_time(b, 2);
			run_step(b, DP_SWEEP_PLACES, "dp_places");
			assert_int_equal(places(), 0);
			close(client);
		}
}

/* The server's socket stays in FIN_WAIT1, because the client drops all packets. */
static void test_fin_when_it_is_unacknowledged_then_only_close_returns_the_place(void **state)
{
	enum { BY_FIN, BY_CLIENT, BY_SWEEP };
	const struct sock_fprog drop = {1, &(struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0)};

	for (g = guests; g < guests + 2; g++)
		for (int noticed = BY_FIN; noticed <= BY_SWEEP; noticed++) {
			int server = start_limited(state);

			assert_int_equal(setsockopt(client, SOL_SOCKET, SO_ATTACH_FILTER, &drop,
						    sizeof(drop)),
					 0);
			if (noticed != BY_FIN) {
				assert_int_equal(shutdown(server, SHUT_WR), 0);
				respond(SEEN, TH_FIN | ACK);
				assert_int_equal(places(), 1);
				request(SEEN, ACK);
				run_step(b, DP_SWEEP_PLACES, "dp_places");
				assert_int_equal(places(), 1);
			}
			close(server);
			if (noticed == BY_FIN)
				respond(SEEN, TH_FIN | ACK);
			else if (noticed == BY_CLIENT)
				request(SEEN, ACK);
			else
				run_step(b, DP_SWEEP_PLACES, "dp_places");
			assert_int_equal(places(), 0);
			close(client);
		}
}

/* Returns the client port that the application sees for a SYN through the VIP. */
static uint16_t port_of_syn(uint16_t port)
{
	struct pkt_spec in = {.src = g->client,
			      .dst = g->vip,
			      .sport = port,
			      .dport = 80,
			      .l4_proto = IPPROTO_TCP,
			      .tcp_flags = SYN};
	struct bf_out out;

	bf_run(b, BF_PUB_IN, &(struct bf_in){.pkt = in}, &out);
	bf_expect_reason(b, DP_R_LOCAL_DELIVERED, g->addr);
	return out.seen.sport;
}

/* A direct connection has no entry if it is older than the backend or has been idle. */
static void test_syn_when_a_direct_connection_has_its_port_then_it_gets_another(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		start(state);
		connect_client();
		int server = accept_client();
		uint16_t port = port_of_syn(SEEN);

		assert_int_not_equal(port, SEEN);
		assert_int_equal(port_of_syn(SEEN), port);
		assert_int_equal(port_of_syn(HIDDEN), HIDDEN);
		close(listener);
		abort_connection(server);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_socket_when_it_dies_before_any_sweep_then_its_flow_lapses),
		cmocka_unit_test(test_socket_when_it_waits_or_idles_then_its_flow_stays_open),
		cmocka_unit_test(test_socket_when_it_appears_late_then_the_first_reply_finds_it),
		cmocka_unit_test(test_socket_when_it_is_bound_to_a_device_then_a_miss_is_ignored),
		cmocka_unit_test(test_socket_when_it_has_a_local_callers_alias_then_it_is_found),
		cmocka_unit_test(test_reset_when_it_is_out_of_sequence_then_the_connection_stays),
		cmocka_unit_test(test_fin_when_the_application_still_reads_then_it_keeps_a_place),
		cmocka_unit_test(
			test_fin_when_it_is_unacknowledged_then_only_close_returns_the_place),
		cmocka_unit_test(
			test_syn_when_a_direct_connection_has_its_port_then_it_gets_another),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
