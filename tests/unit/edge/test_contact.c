/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What follows from the nodes that a node reaches. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "edge/route/contact.h"

#define COUNT(a) (sizeof(a) / sizeof(*(a)))
#define LOST_MS 1000000ull
#define NODES_MAX 8

static struct route_node nodes[NODES_MAX];
static struct route_view view;

/* One letter for each node: Alive, Headless, Cut, Suspect, Dead or Left. */
static void add_nodes(const char *region, const char *states)
{
	for (; *states; states++) {
		struct route_node *n = &nodes[view.node_count++];

		*n = (struct route_node){.id.b = {(uint8_t)view.node_count},
					 .node.has_forwarder = true,
					 .is_cut = *states == 'C'};
		n->state = *states == 'H'   ? GOSSIP_HEADLESS
			   : *states == 'S' ? GOSSIP_SUSPECT
			   : *states == 'D' ? GOSSIP_DEAD
			   : *states == 'L' ? GOSSIP_LEFT
					    : GOSSIP_ALIVE;
		n->lost_ms = route_node_is_reached(n) ? 0 : LOST_MS;
		snprintf(n->node.region, sizeof(n->node.region), "%s", region);
	}
}

/* The first node is this one. */
static void begin(const char *inside, const char *outside)
{
	view = (struct route_view){.node = nodes, .region = "near", .self.b = {1}};
	add_nodes("near", "A");
	add_nodes("near", inside);
	add_nodes("far", outside);
}

static enum route_contact contact_after(uint64_t ms)
{
	struct route_census census = route_census_of(&view, LOST_MS + ms);

	return route_contact_of(&census);
}

static void test_contact_follows_the_nodes_that_are_reached(void **state)
{
	static const struct {
		const char *name, *inside, *outside;
		enum route_contact at_first, when_gone;
	} rows[] = {
		{"a mesh of one", "", "", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"1 node, others reached", "", "AAD", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"1 node, half of the others reached", "", "AD", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"1 node, few others reached", "", "ADD", ROUTE_CUT_OFF, ROUTE_CUT_OFF},
		{"1 node, none reached", "", "DDD", ROUTE_ALONE, ROUTE_ALONE},
		{"2 nodes, the other dies", "D", "AAD", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"2 nodes, the other is suspect", "S", "A", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"2 nodes, the other has left", "L", "AA", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"2 nodes, none reached", "D", "DD", ROUTE_ALONE, ROUTE_ALONE},
		{"2 nodes, most others silent", "D", "ADS", ROUTE_CUT_OFF, ROUTE_CUT_OFF},
		{"2 nodes, the region is cut off", "A", "DD", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"a mesh of 2, one dies", "D", "", ROUTE_ALONE, ROUTE_ALONE},
		{"a mesh of 2, the tunnel is cut", "C", "", ROUTE_ALONE, ROUTE_ALONE},
		{"a mesh of 2, one is headless", "H", "", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"a mesh of 2, one has left", "L", "", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"3 nodes, one dies", "DA", "AA", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"3 nodes, two die", "DD", "AA", ROUTE_CUT_OFF, ROUTE_IN_TOUCH},
		{"3 nodes, two are suspect", "SS", "AA", ROUTE_CUT_OFF, ROUTE_CUT_OFF},
		{"3 nodes, two tunnels are cut", "CC", "AA", ROUTE_CUT_OFF, ROUTE_CUT_OFF},
		{"a mesh of 3, one dies", "DA", "", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"4 nodes, two die", "DDA", "AA", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"4 nodes, the half that is cut off", "DDA", "DD", ROUTE_CUT_OFF, ROUTE_CUT_OFF},
		{"4 nodes, three die", "DDD", "AA", ROUTE_CUT_OFF, ROUTE_IN_TOUCH},
		{"a mesh of 4, two die", "DDA", "", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
		{"a mesh of 5, three die", "DDDA", "", ROUTE_CUT_OFF, ROUTE_CUT_OFF},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		begin(rows[i].inside, rows[i].outside);
		if (contact_after(299999) != rows[i].at_first ||
		    contact_after(300000) != rows[i].when_gone)
			fail_msg("%s: %d, then %d", rows[i].name, contact_after(299999),
				 contact_after(300000));
	}
}

static void test_entry_is_lost_since_its_last_node_was(void **state)
{
	uint32_t used_node[] = {1, 2, 3};
	struct route_entry e = {.used_node = used_node};

	(void)state;
	begin("CDH", "");
	nodes[1].lost_ms += 7;
	assert_int_equal(route_entry_lost_ms(&view, &e), 0);
	e.used_count = 2;
	assert_int_equal(route_entry_lost_ms(&view, &e), LOST_MS + 7);
	e.used_count = 3;
	assert_int_equal(route_entry_lost_ms(&view, &e), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_contact_follows_the_nodes_that_are_reached),
		cmocka_unit_test(test_entry_is_lost_since_its_last_node_was),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
