/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The sweep compares a container's connections with its sockets. A flow without a socket has either ended or passed through NAT. */
#include "tests/bpf/guest_sockets.h"
#include "tests/bpf/search_cells.h"
#include "tests/bpf/sweep_steps.h"
#include "tests/lib/bpf_table.h"

enum { SEEN = 3000, MISSED, LATER }; /* client ports */

static const struct guest {
	uint32_t slot;
	const char *client, *vip, *addr;
} guests[] = {{BF_SVC_BRIDGE4, BF_CLIENT4, "192.0.2.13", "172.17.0.2"},
	      {BF_SVC_BRIDGE6, BF_CLIENT6, "2001:db8::13", "fd17::2"}};
static const struct guest *g;
static struct bf *b;
static int listener;

static void exchange(uint16_t port, uint8_t flags)
{
	struct pkt_spec in = {.src = g->client,
			      .dst = g->vip,
			      .sport = port,
			      .dport = 80,
			      .l4_proto = IPPROTO_TCP,
			      .tcp_flags = flags,
			      .ack = 1};
	struct pkt_spec back = {.src = g->addr,
				.dst = g->client,
				.sport = 8080,
				.dport = port,
				.l4_proto = IPPROTO_TCP,
				.tcp_flags = flags | ACK};
	struct bf_out out;

	bf_run(b, BF_PUB_IN, &(struct bf_in){.pkt = in}, &out);
	bf_expect_reason(b, DP_R_LOCAL_DELIVERED, g->addr);
	bf_run(b, BF_BR_IN, &(struct bf_in){.pkt = back}, &out);
	bf_expect_reason(b, DP_R_REPLY_LOCAL, g->addr);
}

static void open_flow(uint16_t port)
{
	exchange(port, SYN);
	exchange(port, ACK);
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

static void start(void **state)
{
	b = *state;
	bf_need(b);
	bf_setup(state);
	bf_table_clear(bf_map(b, "dp_alias"));
	guest_enter(b, g->slot);
	listener = guest_socket(SOCK_STREAM, g->addr, 8080);
	assert_int_equal(listen(listener, 1), 0);
}

/* The sockets stay open until the process ends. */
static void show_socket(void)
{
	struct sockaddr_in6 name;
	socklen_t bytes = sizeof(name);

	assert_int_equal(getsockname(listener, (struct sockaddr *)&name, &bytes), 0);
	assert_int_equal(connect(guest_socket(SOCK_STREAM, g->client, SEEN),
				 (struct sockaddr *)&name, bytes),
			 0);
	assert_true(accept(listener, NULL, NULL) >= 0);
	open_flow(SEEN);
	assert_true(is_open_after(SEEN, 10));
}

static void test_miss_when_its_port_has_shown_a_socket_then_it_counts(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		start(state);
		open_flow(MISSED);
		assert_true(is_open_after(MISSED, 1000));
		show_socket();
		assert_false(is_open_after(MISSED, 10));
		assert_true(is_open_after(SEEN, 1000));
	}
}

static void test_miss_when_the_connection_lives_then_it_stays_and_no_other_counts(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		struct dp_room room;

		start(state);
		show_socket();
		open_flow(MISSED);
		/* A crowded table loses every flow that has expired. */
		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_room"), &(uint32_t){0}, &room),
				 0);
		bf_put_many(b, "dp_room", &(uint32_t){0}, &(struct dp_room){.held = 2}, 1);
		assert_false(is_open_after(MISSED, 86400));
		bf_put_many(b, "dp_room", &(uint32_t){0}, &room, 1);
		exchange(MISSED, ACK);
		assert_true(is_open_after(MISSED, 10));
		open_flow(LATER);
		for (int i = 0; i < 2; i++)
			assert_true(is_open_after(LATER, 10));
	}
}

static void test_miss_when_the_listener_is_bound_to_a_device_then_it_is_ignored(void **state)
{
	for (g = guests; g < guests + 2; g++) {
		start(state);
		show_socket();
		assert_int_equal(setsockopt(listener, SOL_SOCKET, SO_BINDTODEVICE, "lo", 3), 0);
		open_flow(MISSED);
		assert_true(is_open_after(MISSED, 10));
		close(listener); /* no lookup finds a listener on another device either */
		assert_true(is_open_after(MISSED, 10));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_miss_when_its_port_has_shown_a_socket_then_it_counts),
		cmocka_unit_test(
			test_miss_when_the_connection_lives_then_it_stays_and_no_other_counts),
		cmocka_unit_test(
			test_miss_when_the_listener_is_bound_to_a_device_then_it_is_ignored),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
