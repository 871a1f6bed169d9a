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

/* One letter for each node: Alive, Headless, Cut, Suspect, Dead, Removed or Left. */
static void add_nodes(const char *region, const char *states)
{
	for (; *states; states++) {
		struct route_node *n = &nodes[view.node_count++];

		*n = (struct route_node){.id.b = {(uint8_t)view.node_count},
					 .node.has_forwarder = true,
					 .is_cut = *states == 'C',
					 .is_removed = *states == 'R'};
		n->state = *states == 'H'	   ? GOSSIP_HEADLESS
			   : *states == 'S'	   ? GOSSIP_SUSPECT
			   : strchr("DR", *states) ? GOSSIP_DEAD
			   : *states == 'L'	   ? GOSSIP_LEFT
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
		{"a mesh of 2, one was removed", "R", "", ROUTE_IN_TOUCH, ROUTE_IN_TOUCH},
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

static void test_edge_is_stale_only_if_others_may_know_more(void **state)
{
	static const struct {
		const char *name, *inside, *outside;
		size_t edges; /* so many of the first nodes */
		bool is_stale;
	} rows[] = {
		{"workers vanish", "ADDDD", "", 2, false},
		{"the only edge loses all workers", "DD", "", 1, false},
		{"edges vanish, and other regions answer", "DD", "AA", 5, false},
		{"a region's only node loses a large region", "", "ADDD", 5, false},
		{"a region loses all others", "A", "DDD", 5, false},
		{"the edge reaches no node", "", "DD", 3, true},
		{"the smaller side of a region", "DDDA", "", 2, true},
		{"the smaller side of the mesh", "DD", "ADD", 6, true},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct route_census census;

		begin(rows[i].inside, rows[i].outside);
		for (size_t k = 0; k < rows[i].edges; k++)
			nodes[k].node.is_edge = true;
		census = route_census_of(&view, LOST_MS);
		if (route_is_stale(&census) != rows[i].is_stale)
			fail_msg("%s", rows[i].name);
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

static struct model_service service;
static struct route_backend backends[NODES_MAX];

/* One service with a backend on each node whose index is a digit of `at`. */
static struct route_plan *routes_with(const char *at)
{
	struct route_plan *routes;

	service = (struct model_service){.name = "s", .vip_count = 1};
	assert_int_equal(ip_parse("192.0.2.1", &service.vip[0]), 0);
	view.service = &service;
	view.service_count = 1;
	view.backend = backends;
	for (view.backend_count = 0; *at; at++)
		backends[view.backend_count++] = (struct route_backend){
			.node_idx = (size_t)(*at - '0'),
			.backend = {.service = "s", .addr = service.vip[0], .port = 7},
			.health = MODEL_HEALTH_PASSING};
	assert_int_equal(route_compute(&view, &routes), 0);
	return routes;
}

/* One letter for each second from LOST_MS on: '.' nothing happens, 'c' clients arrive, or a digit: that node returns. */
static struct route_trust trust_after(const char *seconds)
{
	struct route_trust trust = {0};

	for (uint64_t now_ms = LOST_MS; *seconds; seconds++, now_ms += 1000) {
		struct route_census census;

		if (*seconds != '.' && *seconds != 'c') {
			nodes[*seconds - '0'].state = GOSSIP_ALIVE;
			nodes[*seconds - '0'].state_ms = now_ms;
			if (!nodes[*seconds - '0'].is_cut)
				nodes[*seconds - '0'].lost_ms = 0;
		}
		census = route_census_of(&view, now_ms);
		route_trust_update(&trust, &census, now_ms);
		route_trust_clients(&trust, *seconds == 'c', now_ms);
	}
	return trust;
}

#define TEN ".........."

static void test_node_is_given_up_only_for_another_backend_and_in_time(void **state)
{
	static const struct {
		const char *name, *inside, *outside, *backends, *seconds;
		uint16_t after_s;
		bool gives_up; /* node 1 */
	} rows[] = {
		{"reached", "AA", "", "01", TEN TEN, 0, false},
		{"dead for 9 s", "DA", "", "01", TEN, 0, false},
		{"dead for 10 s", "DA", "", "01", TEN ".", 0, true},
		{"cut for 10 s", "CA", "", "01", TEN ".", 0, true},
		{"a short policy", "DA", "", "01", "...", 2, true},
		{"a long policy", "DA", "", "01", TEN TEN, 60, false},
		{"the only backend", "DA", "", "1", TEN TEN, 0, false},
		{"the other backend is cut", "DCAA", "", "12", TEN TEN, 0, false},
		{"the other backend is far", "D", "A", "12", TEN ".", 0, true},
		{"alone, a client retransmits", "D", "", "01", "cc.c..c....", 0, true},
		{"alone, clients for 9 s", "D", "", "01", "cccccccccc", 0, false},
		{"alone, clients, a short policy", "D", "", "01", "ccc", 2, true},
		{"alone, rare clients", "D", "", "01", ".c" TEN TEN "c" TEN, 0, true},
		{"cable out", "D", "", "01", "c" TEN TEN, 2, false},
		{"cable back", "D", "", "01", TEN TEN "ccccccccc", 2, false},
		{"cable back, no peer", "D", "", "01", TEN TEN "cccccccccc", 2, true},
		{"one peer is back", "DD", "", "01", "cccccccccccc2.........", 2, false},
		{"only one peer came back", "DD", "", "01", TEN "2" TEN, 0, true},
		{"the site's line is out", "DA", "D", "01", TEN TEN, 0, false},
		{"half of the mesh", "DDA", "", "01", TEN TEN, 0, false},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct route_plan *routes;
		struct route_trust trust;

		begin(rows[i].inside, rows[i].outside);
		trust = trust_after(rows[i].seconds);
		routes = routes_with(rows[i].backends);
		service.policy.reset_after_s = rows[i].after_s;
		if (route_gives_up(&view, routes->entry, &nodes[1], &trust) != rows[i].gives_up)
			fail_msg("%s", rows[i].name);
		route_free(routes);
	}
}

static void test_last_resort_has_the_nodes_that_were_lost_last(void **state)
{
	static const struct {
		const char *name, *inside, *outside, *used;
		uint64_t earlier_ms; /* by which node 1 was lost */
		bool is_usable;
	} rows[] = {
		{"a far backend is usable", "S", "A", "2", 0, true},
		{"lost together", "DS", "", "12", 5000, false},
		{"the nearer tier", "D", "D", "1", 0, false},
		{"the nearer tier was lost long ago", "D", "D", "2", 60000, false},
		{"one has left", "LD", "", "2", 0, false},
		{"both have left", "LL", "", "", 0, false},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		char used[NODES_MAX] = "";
		struct route_plan *routes;
		struct route_entry *e;

		begin(rows[i].inside, rows[i].outside);
		nodes[1].lost_ms -= rows[i].earlier_ms;
		routes = routes_with("12");
		e = routes->entry;
		for (size_t k = 0; k < e->used_count; k++)
			used[k] = (char)('0' + e->used_node[k]);
		if (strcmp(used, rows[i].used) != 0 ||
		    (route_usable_rows(e) > 0) != rows[i].is_usable)
			fail_msg("%s: uses '%s'", rows[i].name, used);
		assert_int_equal(e->choice[0].why, ROUTE_NODE_DOWN);
		route_free(routes);
	}
}

/* Node 1 has the backend, and node 2 may be another edge. */
static void test_vip_is_left_only_to_a_better_edge(void **state)
{
	static const struct {
		const char *name, *inside, *seconds;
		uint64_t earlier_ms; /* by which node 2 was lost */
		bool is_edge, is_better;
	} rows[] = {
		{"the only edge", "CA", TEN, 0, false, false},
		{"the only edge, alone", "DD", TEN, 0, false, false},
		{"a cut tunnel", "CA", "...", 0, true, true},
		{"the worker may be down for all", "CA", "..", 0, true, false},
		{"the worker has just returned", "CA", TEN "1.", 0, true, false},
		{"the worker is down for all", "DA", TEN, 0, true, false},
		{"the other edge has left", "CL", TEN, 0, true, false},
		{"the other edge is dead", "CDAA", TEN, 0, true, false},
		{"alone", "DD", ".", 0, true, true},
		{"alone, the other edge died long ago", "DD", TEN, 60000, true, false},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct route_plan *routes;
		struct route_trust trust;

		begin(rows[i].inside, "");
		nodes[0].node.is_edge = true;
		nodes[2].node.is_edge = rows[i].is_edge;
		nodes[2].lost_ms -= rows[i].earlier_ms;
		trust = trust_after(rows[i].seconds);
		routes = routes_with("1");
		if (route_has_better_edge(&view, routes->entry, service.vip, &trust) !=
		    rows[i].is_better)
			fail_msg("%s", rows[i].name);
		route_free(routes);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_contact_follows_the_nodes_that_are_reached),
		cmocka_unit_test(test_edge_is_stale_only_if_others_may_know_more),
		cmocka_unit_test(test_entry_is_lost_since_its_last_node_was),
		cmocka_unit_test(test_node_is_given_up_only_for_another_backend_and_in_time),
		cmocka_unit_test(test_last_resort_has_the_nodes_that_were_lost_last),
		cmocka_unit_test(test_vip_is_left_only_to_a_better_edge),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
