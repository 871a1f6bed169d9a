/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Looks at real sockets, while a firewall drops their large packets. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/lib/bpf_live_prober.h"

#define PORT 8080
#define HEADER_BYTES 200
#define BODY_BYTES 1200

static const struct family {
	int number;
	uint32_t slot;
	const char *addr, *vip;
} families[] = {{4, BF_SVC_HOST4, "10.0.0.5", "192.0.2.12"},
		{6, BF_SVC_HOST6, "2001:db8:1::5", "2001:db8::12"}};
static const struct family *f;
static struct trace_flow connection;
static int listener, client, server;

static void connect_client(void)
{
	struct sockaddr_storage name;
	socklen_t bytes;

	connection = (struct trace_flow){.l4_proto = IPPROTO_TCP, .dport = PORT};
	bf_addr(f->addr, connection.dst.b);
	connection.src = connection.dst;
	bytes = ip_to_sockaddr(&connection.dst, PORT, &name);
	listener = live_app_open(f->number, SOCK_STREAM, PORT);
	client = socket(name.ss_family, SOCK_STREAM, 0);
	/* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): -1 fails the assertion */
	assert_int_equal(connect(client, (struct sockaddr *)&name, bytes), 0);
	assert_int_equal(getsockname(client, (struct sockaddr *)&name, &bytes), 0);
	connection.sport = ntohs(((struct sockaddr_in *)&name)->sin_port);
	server = accept(listener, NULL, NULL);
	assert_int_equal(setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
}

static void disconnect(void)
{
	const struct linger at_once = {1, 0};

	assert_int_equal(setsockopt(server, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)), 0);
	close(server);
	close(client);
	close(listener);
	/* NOLINTNEXTLINE(bugprone-command-processor): a fixed command */
	assert_int_equal(system("nft flush ruleset"), 0);
}

/* The result's count says whether this look has found a socket. */
static struct dp_look look(void)
{
	uint16_t before = bf_pulse(live.b, f->slot).look.count;
	struct dp_look found;
	struct ip_addr vip;

	bf_addr(f->vip, vip.b);
	assert_int_equal(
		path_prober_look(&prober, NULL, &vip, DP_TOKEN(f->slot, BF_USE), &connection), 0);
	found = bf_pulse(live.b, f->slot).look;
	found.count -= before;
	return found;
}

static void transmit(int from, size_t bytes)
{
	static const char data[BODY_BYTES];

	assert_int_equal(write(from, data, bytes), bytes);
}

/* The request acknowledges the header. */
static void exchange_small_packets(void)
{
	char data[HEADER_BYTES];

	transmit(server, HEADER_BYTES);
	assert_int_equal(read(client, data, sizeof(data)), HEADER_BYTES);
	assert_int_equal(look().received, 0);
	transmit(client, 1);
	assert_int_equal(read(server, data, 1), 1);
}

static void test_look_when_a_body_is_dropped_then_the_socket_is_sending(void **state)
{
	/* The sender gets an error from the first hook, but not from the second. */
	static const char *const rules[] = {
		"nft 'table inet t { chain c { type filter hook output priority 0; "
		"meta length gt 1000 drop; }; }'",
		"nft 'table inet t { chain c { type filter hook input priority 0; "
		"meta length gt 1000 drop; }; }'"};

	live_need(*state);
	for (size_t i = 0; i < 4; i++) {
		struct dp_look before, after;

		f = &families[i / 2];
		connect_client();
		/* NOLINTNEXTLINE(bugprone-command-processor): fixed commands */
		assert_int_equal(system(rules[i % 2]), 0);
		exchange_small_packets();
		before = look();
		assert_int_equal(before.count, 1);
		assert_int_equal(before.acked, HEADER_BYTES);
		assert_int_equal(before.received, 1);
		assert_int_equal(before.undelivered, 0);
		transmit(server, BODY_BYTES);
		after = look();
		assert_int_equal(after.undelivered, 1);
		assert_int_equal(after.in_flight, i % 2 ? BODY_BYTES : 0);
		assert_true(after.segment_bytes > BODY_BYTES);
		assert_int_equal(after.acked, HEADER_BYTES);
		assert_true(after.attempts > before.attempts);
		disconnect();
	}
}

static void test_look_when_only_the_listener_matches_then_nothing_is_found(void **state)
{
	live_need(*state);
	for (f = families; f < families + 2; f++) {
		connect_client();
		connection.sport++;
		assert_int_equal(look().count, 0);
		disconnect();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_look_when_a_body_is_dropped_then_the_socket_is_sending,
				       live_setup),
		cmocka_unit_test_setup(
			test_look_when_only_the_listener_matches_then_nothing_is_found, live_setup),
	};
	int failures = cmocka_run_group_tests(tests, live_group_setup, live_group_teardown);

	path_prober_close(&prober);
	return failures;
}
