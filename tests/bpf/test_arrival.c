/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Arrival probes on real hooks: they meet the firewall like a client's datagram, and the application never receives one. */
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "edge/health/netns.h"
#include "tests/lib/bpf_live_prober.h"

#define PORT 8080
#define WAIT_MS 5000

static int app[2]; /* IPv4, IPv6 */
static uint8_t client;

static void set_rules(const char *nat, const char *filter)
{
	char line[512];

	snprintf(line, sizeof(line),
		 "nft 'flush ruleset; table inet t { chain n { type nat hook prerouting priority "
		 "-100; %s; }; "
		 "chain f { type filter hook input priority 0; %s; }; }'",
		 nat, filter);
	assert_int_equal(system(line), 0);
}

static uint32_t token_of(int is_v6)
{
	return DP_TOKEN(is_v6 ? BF_SVC_HOST6 : BF_SVC_HOST4, BF_USE);
}

enum kind { ARRIVAL, UNDELIVERABLE, ORDINARY };

/* Each probe has a new client, because connection tracking remembers NAT decisions. */
static void send_probe(int is_v6, enum kind kind, uint16_t port)
{
	struct trace_flow f = {.l4_proto = IPPROTO_UDP,
			       .sport = DP_PATH_PROBE_PORT_LO | DP_ARRIVAL_PORT_BIT,
			       .dport = port,
			       .data = (const uint8_t *)"x",
			       .data_bytes = kind == ORDINARY,
			       .is_undeliverable = kind == UNDELIVERABLE};
	struct ip_addr vip;

	bf_addr(is_v6 ? BF_CLIENT6 : BF_CLIENT4, f.src.b);
	f.src.b[15] = ++client;
	bf_addr(is_v6 ? "2001:db8:1::5" : "10.0.0.5", f.dst.b);
	bf_addr(is_v6 ? "2001:db8::12" : "192.0.2.12", vip.b);
	assert_int_equal((kind == ARRIVAL ? path_prober_send_arrival : path_prober_send)(
				 &prober, NULL, &vip, token_of(is_v6), &f),
			 0);
}

/* Sends a probe, which must be the next one to arrive. */
static void expect_arrival(int is_v6, uint16_t port)
{
	uint32_t token;
	uint16_t got;

	send_probe(is_v6, ARRIVAL, port);
	assert_int_equal(poll(&(struct pollfd){prober.arrival_fd, POLLIN, 0}, 1, WAIT_MS), 1);
	assert_true(path_prober_next_arrival(&prober, &token, &got));
	assert_int_equal(token, token_of(is_v6));
	assert_int_equal(got, port);
	assert_false(path_prober_next_arrival(&prober, &token, &got));
}

/* The application's first datagram must be this ordinary probe. */
static void expect_undisturbed(int is_v6)
{
	char buf[64];

	send_probe(is_v6, ORDINARY, PORT);
	assert_int_equal(recv(app[is_v6], buf, sizeof(buf), 0), 1);
}

static void expect_only_prober_receives(void)
{
	for (int is_v6 = 0; is_v6 < 2; is_v6++) {
		send_probe(is_v6, UNDELIVERABLE, PORT);
		expect_arrival(is_v6, PORT);
		expect_undisturbed(is_v6);
	}
}

static void test_arrival_when_admitted_then_only_the_prober_receives(void **state)
{
	live_need(*state);
	expect_only_prober_receives();
	set_rules("udp dport 8081 redirect to 8080",
		  "policy drop; iifname up0 ct state new udp dport 8080 accept");
	expect_only_prober_receives();
	for (int is_v6 = 0; is_v6 < 2; is_v6++) {
		send_probe(is_v6, UNDELIVERABLE, PORT + 1);
		expect_arrival(is_v6, PORT + 1);
		expect_undisturbed(is_v6);
	}
}

static void test_arrival_when_delivered_on_the_mesh_device_then_rp_filter_decides(void **state)
{
	struct dp_host h = bf_host();

	live_need(*state);
	h.mesh_ifindex = if_nametoindex("mesh0");
	h.deliver_ifindex4 = h.deliver_ifindex6 = 0;
	bf_set_host(live.b, &h);
	send_probe(0, ARRIVAL, PORT);
	expect_arrival(1, PORT);
	assert_int_equal(system("sysctl -qw net.ipv4.conf.mesh0.rp_filter=2"), 0);
	expect_only_prober_receives();
}

static void test_arrival_when_dropped_then_none(void **state)
{
	live_need(*state);
	set_rules("accept", "udp dport 8080 drop");
	for (int is_v6 = 0; is_v6 < 2; is_v6++) {
		send_probe(is_v6, ARRIVAL, PORT);
		expect_arrival(is_v6, PORT + 1);
	}
}

static void test_arrival_when_port_is_published_then_time_exceeded(void **state)
{
	uint64_t errors = 0, forwarded = 0;
	const struct netns_counter list[] = {{"IcmpOutTimeExcds", &errors},
					     {"Icmp6OutTimeExcds", &errors},
					     {"IpForwDatagrams", &forwarded},
					     {"Ip6OutForwDatagrams", &forwarded},
					     {0}};

	live_need(*state);
	assert_int_equal(system("sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1"),
			 0);
	set_rules("udp dport 8080 dnat ip to 172.17.0.2; udp dport 8080 dnat ip6 to fd17::2",
		  "accept");
	for (int is_v6 = 0; is_v6 < 2; is_v6++) {
		send_probe(is_v6, ARRIVAL, PORT);
		expect_arrival(is_v6, PORT + 1);
	}
	assert_true(netns_add_counters(0, "snmp", list) && netns_add_counters(0, "snmp6", list));
	assert_int_equal(errors, 2);
	assert_int_equal(forwarded, 0);
}

static void test_arrival_when_a_nat_rule_is_new_then_a_known_client_meets_it(void **state)
{
	live_need(*state);
	for (int is_v6 = 0; is_v6 < 2; is_v6++) {
		set_rules("udp dport 9 redirect to 10", "accept");
		expect_arrival(is_v6, PORT);
		set_rules("udp dport 8080 redirect to 10", "udp dport 10 drop");
		path_prober_tick(&prober, prober.next_sport_ms);
		client--;
		send_probe(is_v6, ARRIVAL, PORT);
		expect_arrival(is_v6, PORT + 1);
	}
}

static void test_arrival_when_secret_is_wrong_then_ignored(void **state)
{
	live_need(*state);
	expect_arrival(0, PORT);
	prober.arrival.secret_be ^= 1;
	send_probe(0, ARRIVAL, PORT + 1);
	prober.arrival.secret_be ^= 1;
	expect_only_prober_receives();
}

static int setup(void **state)
{
	if (live.skip)
		return 0;
	app[0] = live_app_open(4, SOCK_DGRAM, PORT);
	app[1] = live_app_open(6, SOCK_DGRAM, PORT);
	return live_setup(state);
}

static int teardown(void **state)
{
	(void)state;
	if (live.skip)
		return 0;
	path_prober_close(&prober);
	close(app[0]);
	close(app[1]);
	return system("nft flush ruleset");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_arrival_when_admitted_then_only_the_prober_receives),
		TEST(test_arrival_when_delivered_on_the_mesh_device_then_rp_filter_decides),
		TEST(test_arrival_when_dropped_then_none),
		TEST(test_arrival_when_port_is_published_then_time_exceeded),
		TEST(test_arrival_when_a_nat_rule_is_new_then_a_known_client_meets_it),
		TEST(test_arrival_when_secret_is_wrong_then_ignored),
	};
	cpu_set_t one;

	/* Packets stay in order on one processor. */
	CPU_ZERO(&one);
	CPU_SET((size_t)sched_getcpu(), &one);
	if (sched_setaffinity(0, sizeof(one), &one))
		return 1;
	return cmocka_run_group_tests(tests, live_group_setup, live_group_teardown);
}
