/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The relay between two nodes without an endpoint. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "edge/route/relays.h"

static struct route_node node(uint8_t id, const char *region, uint16_t wg_port)
{
	struct route_node n = {.id = {{id}},
			       .state = GOSSIP_ALIVE,
			       .node = {.wg_pub = {id},
					.wg_port = wg_port,
					.has_forwarder = true,
					.knows_shares = true}};

	memcpy(n.node.region, region, strlen(region));
	return n;
}

static uint8_t choose(const struct route_node *n, size_t count, uint8_t current)
{
	const struct route_view v = {
		.node = n, .node_count = count, .region = "home", .self = {{1}}};

	return route_relay_choose(&v, &(struct node_id){{current}}).b[0];
}

static void test_choose_when_the_relay_fails_then_another_and_no_way_back(void **state)
{
	struct route_node n[] = {node(1, "home", 0), node(2, "home", 0), node(3, "far", 1),
				 node(4, "far", 1), node(5, "home", 1)};

	(void)state;
	assert_int_equal(choose(n, 2, 0), 0);
	assert_int_equal(choose(n, 4, 0), 3);
	assert_int_equal(choose(n, 5, 0), 5);
	assert_int_equal(choose(n, 5, 4), 4);
	n[4].state = GOSSIP_HEADLESS;
	assert_int_equal(choose(n, 5, 5), 5);
	n[4].state = GOSSIP_SUSPECT;
	assert_int_equal(choose(n, 5, 5), 3);
	n[2].is_cut = true;
	assert_int_equal(choose(n, 5, 3), 4);
	n[3].node.knows_shares = false;
	assert_int_equal(choose(n, 5, 3), 3);
}

static void test_between_when_the_choices_differ_then_both_use_the_lower_nodes(void **state)
{
	struct route_node a = node(1, "home", 0), b = node(2, "home", 0), edge = node(3, "far", 1);

	(void)state;
	a.node.relay.b[0] = 3;
	b.node.relay.b[0] = 4;
	assert_int_equal(route_relay_between(&a, &b)->b[0], 3);
	assert_int_equal(route_relay_between(&b, &a)->b[0], 3);
	assert_null(route_relay_between(&a, &edge));
	b.node.wg_pub[0] = 0; /* its WireGuard is configured by hand */
	assert_null(route_relay_between(&a, &b));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_choose_when_the_relay_fails_then_another_and_no_way_back),
		cmocka_unit_test(
			test_between_when_the_choices_differ_then_both_use_the_lower_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
