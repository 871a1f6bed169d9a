/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The sweep compares a container's connections with its sockets. A flow without a socket has either ended or passed through NAT. */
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

static void request(uint16_t port, uint8_t flags)
{
	struct pkt_spec in = {.src = g->client,
			      .dst = g->vip,
			      .sport = port,
			      .dport = 80,
			      .l4_proto = IPPROTO_TCP,
			      .tcp_flags = flags,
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
static void connect_client(void)
{
	struct sockaddr_in6 name;
	socklen_t bytes = sizeof(name);

	client = guest_socket(SOCK_STREAM, g->client, SEEN);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&name, &bytes), 0);
	assert_int_equal(connect(client, (struct sockaddr *)&name, bytes), 0);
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_socket_when_it_dies_before_any_sweep_then_its_flow_lapses),
		cmocka_unit_test(test_socket_when_it_waits_or_idles_then_its_flow_stays_open),
		cmocka_unit_test(test_socket_when_it_appears_late_then_the_first_reply_finds_it),
		cmocka_unit_test(test_socket_when_it_is_bound_to_a_device_then_a_miss_is_ignored),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
