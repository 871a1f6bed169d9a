/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Real sockets and routes in a network namespace of this process, read as the host's (pid 0) and as a container's (its own pid). */
#include <errno.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "edge/health/listener.h"
#include "tests/lib/own_address.h"

#define PORT 7000
#define NOBODY 65534

static const char *const own[] = {"10.80.0.1", "fd80::1"};
static bool has_netns;

static int setup(void **state)
{
	(void)state;
	has_netns = !unshare(CLONE_NEWNET);
	if (!has_netns) {
		print_message("# skipped: needs root\n");
		return 0;
	}
	return system("ip link set lo up && ip link add u0 up type veth peer name u1 && ip link "
		      "set u1 up && "
		      "ip addr add 10.80.0.1/24 dev u0 && ip addr add fd80::1/64 dev u0 nodad") ||
	       wait_for_own_address("fd80::1");
}

static struct ip_addr ip(const char *text)
{
	struct ip_addr addr;

	assert_int_equal(ip_parse(text, &addr), 0);
	return addr;
}

static struct listener_query query(bool is_container, uint8_t l4_proto, const char *addr)
{
	if (!has_netns)
		skip();
	return (struct listener_query){.pid = is_container ? getpid() : 0,
				       .l4_proto = l4_proto,
				       .addr = ip(addr),
				       .port = PORT};
}

static int open_bound(uint8_t l4_proto, struct ip_addr addr, uint16_t port)
{
	struct sockaddr_storage ss;
	socklen_t len = ip_to_sockaddr(&addr, port, &ss);
	int fd = socket(ss.ss_family, l4_proto == IPPROTO_TCP ? SOCK_STREAM : SOCK_DGRAM, 0);

	assert_true(fd >= 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&ss, len), 0);
	if (l4_proto == IPPROTO_TCP && port == PORT)
		assert_int_equal(listen(fd, 4), 0);
	return fd;
}

static int open_client(const struct listener_query *q)
{
	struct sockaddr_storage ss;
	socklen_t len = ip_to_sockaddr(&q->addr, q->port, &ss);
	int fd = open_bound(q->l4_proto, q->addr, q->probe_port);

	assert_int_equal(connect(fd, (struct sockaddr *)&ss, len), 0);
	return fd;
}

static void send_and_wait(int client, int server)
{
	assert_int_equal(write(client, "x", 1), 1);
	assert_int_equal(poll(&(struct pollfd){server, POLLIN, 0}, 1, 5000), 1);
}

static struct listener inspect(const struct listener_query *q)
{
	struct listener l;

	assert_int_equal(seteuid(NOBODY), 0);
	assert_int_equal(listener_inspect(q, &l), 0);
	assert_int_equal(seteuid(0), 0);
	return l;
}

static void test_inspect_when_bound_then_found_or_elsewhere(void **state)
{
	static const struct {
		const char *bound, *asked, *elsewhere; /* NULL: it is found */
	} rows[] = {
		{"10.80.0.1", "10.80.0.1", NULL},
		{"0.0.0.0", "10.80.0.1", NULL},
		{"::", "10.80.0.1", NULL},
		{"fd80::1", "fd80::1", NULL},
		{"::", "fd80::1", NULL},
		{"0.0.0.0", "fd80::1", "::"},
		{"127.0.0.1", "10.80.0.1", "127.0.0.1"},
		{"::1", "10.80.0.1", "::1"},
		{"::1", "fd80::1", "::1"},
	};

	(void)state;
	for (size_t i = 0; i < 4 * sizeof(rows) / sizeof(rows[0]); i++) {
		const char *elsewhere = rows[i / 4].elsewhere;
		struct listener_query q =
			query(i & 1, i & 2 ? IPPROTO_TCP : IPPROTO_UDP, rows[i / 4].asked);
		int fd = open_bound(q.l4_proto, ip(rows[i / 4].bound), PORT);
		struct listener l = inspect(&q);
		char text[IP_TEXT_MAX];

		assert_int_equal(l.is_found, !elsewhere);
		assert_string_equal(ip_text(&l.elsewhere, text), elsewhere ? elsewhere : "::");
		q.port++;
		assert_false(inspect(&q).is_found);
		q.port--;
		close(fd);
		assert_false(inspect(&q).is_found);
	}
}

static void test_inspect_when_datagram_is_fragmented_then_nothing_counts_as_filtered(void **state)
{
	static const char datagram[4000];

	(void)state;
	for (int i = 0; i < 2; i++) {
		struct listener_query q = query(true, IPPROTO_UDP, own[i]);
		int server = open_bound(IPPROTO_UDP, q.addr, PORT), client;
		struct listener before, after;

		assert_int_equal(system("ip link set lo mtu 1500"), 0);
		client = open_client(&q);
		before = inspect(&q);
		assert_int_equal(write(client, datagram, sizeof(datagram)), sizeof(datagram));
		assert_int_equal(poll(&(struct pollfd){server, POLLIN, 0}, 1, 5000), 1);
		after = inspect(&q);
		assert_true(after.ip_received - before.ip_received >= 3);
		/* The interfaces' own multicasts can count as delivered twice. */
		assert_true(after.ip_received - before.ip_received <=
			    after.ip_delivered - before.ip_delivered);
		close(client);
		close(server);
	}
}

static void test_inspect_when_handshake_proceeds_then_half_open_and_queued(void **state)
{
	(void)state;
	for (int i = 0; i < 8; i++) {
		struct listener_query q = query(i & 1, IPPROTO_TCP, own[i / 4]);
		int server = open_bound(IPPROTO_TCP, i & 2 ? ip("::") : q.addr, PORT), client;

		/* The connection stays half open until the client sends data. */
		assert_int_equal(
			setsockopt(server, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){60}, sizeof(int)),
			0);
		q.probe_source = q.addr;
		q.probe_port = (uint16_t)(8000 + i);
		assert_false(inspect(&q).has_half_open);
		client = open_client(&q);
		assert_true(inspect(&q).has_half_open);
		assert_int_equal(inspect(&q).queued, 0);
		send_and_wait(client, server);
		assert_false(inspect(&q).has_half_open);
		assert_int_equal(inspect(&q).queued, 1);
		close(server);
		close(client);
	}
}

static void test_inspect_when_datagrams_overflow_then_counted(void **state)
{
	(void)state;
	for (int i = 0; i < 4; i++) {
		struct listener_query q = query(i & 1, IPPROTO_UDP, own[i / 2]);
		int server = open_bound(IPPROTO_UDP, q.addr, PORT), client = open_client(&q);
		struct listener before = inspect(&q), after;
		char byte;

		assert_int_equal(setsockopt(server, SOL_SOCKET, SO_RCVBUF, &(int){1}, sizeof(int)),
				 0);
		for (int n = 0; n < 20; n++)
			send_and_wait(client, server);
		assert_int_equal(read(server, &byte, 1), 1);
		after = inspect(&q);
		assert_true(after.queued && after.drops && !before.queued && !before.drops);
		assert_int_equal(after.udp_sent - before.udp_sent, 20);
		assert_int_equal(after.udp_received - before.udp_received, after.drops + 1);
		close(server);
		close(client);
	}
}

static void test_inspect_when_list_needs_many_reads_then_each_is_found(void **state)
{
	struct listener_query q = query(true, IPPROTO_UDP, own[0]);
	int fd[50];

	(void)state;
	for (int i = 0; i < 50; i++)
		fd[i] = open_bound(IPPROTO_UDP, q.addr, (uint16_t)(PORT + i));
	for (int i = 0; i <= 50; i++, q.port++)
		assert_int_equal(inspect(&q).is_found, i < 50);
	for (int i = 0; i < 50; i++)
		close(fd[i]);
}

static void test_inspect_when_process_is_gone_then_unknown(void **state)
{
	struct listener_query q = query(true, IPPROTO_TCP, own[0]);

	(void)state;
	q.pid = INT32_MAX;
	assert_int_equal(listener_inspect(&q, &(struct listener){0}), -ENODATA);
	assert_int_equal(listener_reply_route(&q, &q.addr, &(uint32_t){0}), -ENODATA);
}

static void test_reply_route_when_routes_change_then_follows(void **state)
{
	static const struct {
		const char *command;
		int err[2]; /* host, container */
	} steps[] = {
		{"true", {-ENETUNREACH, -ENETUNREACH}},
		{"$IP route add default via $GATEWAY", {0, 0}},
		{"$IP route add blackhole $CLIENT", {-ENETUNREACH, -ENETUNREACH}},
		{"$IP route replace unreachable $CLIENT", {-ENETUNREACH, -ENETUNREACH}},
		{"$IP route replace prohibit $CLIENT", {-ENETUNREACH, -ENETUNREACH}},
		{"$IP route del $CLIENT && $IP route add blackhole ${CLIENT}1", {0, 0}},
		{"$IP rule add pref 9 ipproto udp sport 7000 blackhole", {-ENETUNREACH, 0}},
		{"$IP rule del pref 9 && $IP rule add sport 7001 blackhole", {0, 0}},
		{"$IP neigh add $GATEWAY dev u0 nud failed", {-EHOSTUNREACH, 0}},
	};

	(void)state;
	for (int is_v6 = 0; is_v6 < 2; is_v6++) {
		const char *text = is_v6 ? "2001:db8::7" : "198.51.100.7";
		struct ip_addr client = ip(text);

		setenv("IP", is_v6 ? "ip -6" : "ip -4", 1);
		setenv("GATEWAY", is_v6 ? "fd80::2" : "10.80.0.2", 1);
		setenv("CLIENT", text, 1);
		for (size_t i = 0; i < 2 * sizeof(steps) / sizeof(steps[0]); i++) {
			struct listener_query q = query(i % 2, IPPROTO_UDP, own[is_v6]);
			uint32_t ifindex = 0;
			int err;

			if (!q.pid)
				assert_int_equal(system(steps[i / 2].command), 0);
			err = listener_reply_route(&q, &client, &ifindex);
			if (err != steps[i / 2].err[i % 2])
				fail_msg("%s, %s, pid %d: %d", steps[i / 2].command, text, q.pid,
					 err);
			assert_int_equal(ifindex, err || q.pid ? 0 : if_nametoindex("u0"));
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_inspect_when_datagram_is_fragmented_then_nothing_counts_as_filtered),
		cmocka_unit_test(test_inspect_when_bound_then_found_or_elsewhere),
		cmocka_unit_test(test_inspect_when_handshake_proceeds_then_half_open_and_queued),
		cmocka_unit_test(test_inspect_when_datagrams_overflow_then_counted),
		cmocka_unit_test(test_inspect_when_list_needs_many_reads_then_each_is_found),
		cmocka_unit_test(test_inspect_when_process_is_gone_then_unknown),
		cmocka_unit_test(test_reply_route_when_routes_change_then_follows),
	};

	return cmocka_run_group_tests(tests, setup, NULL);
}
