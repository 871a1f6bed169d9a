/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* route_peers_decide(): single rules, and random meshes in which some nodes publish wrong and conflicting records. SEED= in the
 * environment repeats one mesh; SEEDS= sets how many are tried. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "edge/route/peers.h"

#define NODES 8 /* node 0 decides */
#define REMOVED_KEY 99
#define GATEWAY "192.0.2.1"
#define OWN "192.0.2.2"
#define LAN_HOST "192.0.2.77"

static struct peer_claim node[NODES]; /* by number; the decision gets a shuffled copy */
static bool is_heard[NODES];
static struct underlay underlay;
static unsigned int seed, random_state;

static unsigned int below(unsigned int limit)
{
	return (unsigned int)rand_r(&random_state) % limit;
}

static struct ip_addr ip(const char *text)
{
	struct ip_addr a;

	assert_int_equal(ip_parse(text, &a), 0);
	return a;
}

static struct peer_setting right(size_t i)
{
	struct peer_setting s = {.key = {(uint8_t)(i + 1)},
				 .addr = {ip("fd77::"), ip("10.77.0.0")},
				 .endpoint = ip("203.0.113.0"),
				 .port = 51820};

	s.addr[0].b[15] = s.addr[1].b[15] = s.endpoint.b[15] = (uint8_t)(i + 1);
	return s;
}

static void make_underlay(const char *extra_subnet)
{
	const struct ip_addr gateway = ip(GATEWAY), own = ip(OWN), mesh = right(0).addr[1];
	struct ip_prefix extra;

	underlay_done(&underlay);
	assert_int_equal(underlay_add(&underlay, &gateway, 128, UNDERLAY_GATEWAY), 0);
	assert_int_equal(underlay_add(&underlay, &own, 128, UNDERLAY_OWN), 0);
	assert_int_equal(underlay_add(&underlay, &own, 120, UNDERLAY_LAN), 0);
	assert_int_equal(underlay_add(&underlay, &mesh, 128, UNDERLAY_MESH), 0);
	if (extra_subnet) {
		assert_int_equal(ip_parse_prefix(extra_subnet, &extra), 0);
		assert_int_equal(underlay_add(&underlay, &extra.addr, extra.bits, UNDERLAY_LAN), 0);
	}
	underlay_finish(&underlay);
}

static void decide_shuffled(struct peer_claim result[NODES])
{
	static const uint8_t removed[1][PEER_KEY_BYTES] = {{REMOVED_KEY}};
	const struct peer_rules rules = {&underlay, removed, 1};
	struct peer_claim claim[NODES];
	size_t count = 0;

	for (size_t i = 0; i < NODES; i++) {
		size_t at = below((unsigned int)count + 1);

		result[i] = node[i];
		if (!is_heard[i])
			continue;
		if (at < count)
			claim[count] = claim[at];
		claim[at] = node[i];
		count++;
	}
	assert_int_equal(route_peers_decide(claim, count, &rules), 0);
	for (size_t i = 0; i < count; i++)
		result[claim[i].id.b[1]] = claim[i];
}

static bool is_same(const struct peer_setting *a, const struct peer_setting *b)
{
	return !memcmp(a, b, sizeof(*a));
}

static void require(bool is_true, const char *what, size_t i)
{
	if (!is_true)
		fail_msg("SEED=%u: node %zu: %s", seed, i, what);
}

static void check_safe(size_t i)
{
	const struct peer_setting *s = &node[i].granted;
	const struct ip_addr never[] = {ip(GATEWAY), ip(OWN), ip(LAN_HOST), ip("127.0.0.1")};

	require(s->key[0] != REMOVED_KEY, "it has a removed node's key", i);
	for (size_t k = 0; k < sizeof(never) / sizeof(*never); k++)
		require(!peer_has_addr(s, &never[k]), "it has an address of the underlay", i);
	for (size_t k = 0; k < NODES; k++) {
		const struct peer_setting *other = &node[k].granted;

		require(!peer_has_addr(s, &other->endpoint), "it has an endpoint's address", i);
		if (k == i)
			continue;
		require(!peer_has_addr(s, &other->addr[0]) && !peer_has_addr(s, &other->addr[1]),
			"it shares an address", i);
		require(!peer_has_key(s) || s->key[0] != other->key[0], "it shares a key", i);
	}
}

/* One decision, checked for what must always hold. */
static void decide(void)
{
	struct peer_claim first[NODES], second[NODES];

	decide_shuffled(first);
	decide_shuffled(second);
	for (size_t i = 0; i < NODES; i++) {
		const struct peer_claim *c = &first[i];
		bool is_refused = false;

		require(is_same(&c->granted, &second[i].granted), "the order matters", i);
		for (size_t part = 0; part < PEER_PARTS; part++)
			is_refused |= c->refusal[part].reason != PEER_NOT_REFUSED;
		require(!is_heard[i] || is_refused || is_same(&c->granted, &c->wanted),
			"a refusal has no reason", i);
		node[i] = *c;
		node[i].held = i ? c->granted : (struct peer_setting){0};
		node[i].is_new &= !is_heard[i];
	}
	for (size_t i = 1; i < NODES; i++)
		check_safe(i);
}

/* Nodes 0 to count - 1 are heard with their right records. */
static void start(size_t count)
{
	make_underlay(NULL);
	for (size_t i = 0; i < NODES; i++) {
		node[i] = (struct peer_claim){.id = {{(uint8_t)below(256), (uint8_t)i}},
					      .kind = i ? PEER_NODE : PEER_SELF,
					      .is_new = true,
					      .wanted = right(i)};
		snprintf(node[i].name, sizeof(node[i].name), "n%zu", i);
		is_heard[i] = i < count;
	}
	decide();
}

static bool has_right(size_t i)
{
	const struct peer_setting s = right(i);

	return is_same(&node[i].granted, &s);
}

static struct ip_addr wrong_address(void)
{
	static const char *const text[] = {GATEWAY,	OWN,	     LAN_HOST,
					   "127.0.0.1", "10.99.0.1", "10.99.0.2"};
	const struct peer_setting other = right(below(NODES));
	unsigned int kind = below(4);

	return kind < 2 ? other.addr[kind] : kind == 2 ? other.endpoint : ip(text[below(6)]);
}

static void make_mistake(struct peer_setting *s)
{
	unsigned int part = below(PEER_PARTS);

	if (part == PEER_KEY)
		s->key[0] = (uint8_t)(below(4) ? 1 + below(NODES + 1) : REMOVED_KEY);
	else if (part == PEER_ENDPOINT)
		s->endpoint = wrong_address();
	else
		s->addr[part == PEER_ADDR2] = wrong_address();
}

/* Nodes below `innocent` are there first and make no mistakes. The others appear at any time. */
static void run_mesh(void)
{
	size_t innocent = 2 + below(NODES - 3);

	start(innocent);
	for (int step = 0; step < 60; step++) {
		size_t i = 1 + below(NODES - 1);

		/* A newcomer with the first address of a node that is down is its successor. */
		if (is_heard[i] && !below(3))
			node[i].is_down = !node[i].is_down;
		else if (i >= innocent && below(4))
			make_mistake(&node[i].wanted);
		else
			node[i].wanted = right(i);
		for (size_t k = 1; !is_heard[i] && k < innocent; k++)
			node[k].is_down &=
				!ip_equal(&node[k].wanted.addr[0], &node[i].wanted.addr[0]);
		is_heard[i] = true;
		if (!below(3) && !node[i].is_new)
			continue; /* several records arrive before the next decision */
		decide();
		for (size_t k = 1; k < innocent; k++)
			require(has_right(k), "the first holder was displaced", k);
	}
	for (size_t i = 1; i < NODES; i++) {
		node[i].wanted = right(i);
		is_heard[i] = true;
	}
	decide();
	for (size_t i = 1; i < NODES; i++)
		require(has_right(i), "something is left of a corrected mistake", i);
}

static void test_decide_when_records_are_wrong_then_nobody_is_harmed(void **state)
{
	const char *one = getenv("SEED"), *count = getenv("SEEDS");
	unsigned int first = one ? (unsigned int)strtoul(one, NULL, 10) : 1;
	unsigned int end = first + (one ? 1 : count ? (unsigned int)strtoul(count, NULL, 10) : 500);

	(void)state;
	for (seed = first; seed < end; seed++) {
		random_state = seed;
		run_mesh();
	}
}

static void test_decide_when_key_or_first_address_is_refused_then_the_old_stays(void **state)
{
	(void)state;
	start(3);
	node[2].wanted.key[0] = right(1).key[0];
	node[2].wanted.addr[0] = ip(GATEWAY);
	decide();
	assert_true(has_right(1) && has_right(2));
	assert_int_equal(node[2].refusal[PEER_KEY].reason, PEER_HELD);
	assert_int_equal(node[2].refusal[PEER_ADDR].reason, PEER_IN_UNDERLAY);
}

static void test_decide_when_a_holder_is_down_then_only_a_successor_takes_over(void **state)
{
	static const struct {
		const char *name;
		bool is_holder_down, is_new, is_taken;
	} row[] = {
		{"n2", true, true, true},   {"n1", true, false, true},	{"n2", true, false, false},
		{"n2", false, true, false}, {"n1", false, true, false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(*row); i++) {
		start(2);
		node[1].is_down = row[i].is_holder_down;
		node[2].is_new = row[i].is_new;
		node[2].wanted.addr[0] = right(1).addr[0];
		snprintf(node[2].name, sizeof(node[2].name), "%s", row[i].name);
		is_heard[2] = true;
		decide();
		decide();
		assert_int_equal(peer_is_complete(&node[2].granted), row[i].is_taken);
		assert_int_equal(peer_is_complete(&node[1].granted), !row[i].is_taken);
	}
}

static void test_decide_when_a_second_address_is_a_real_endpoint_then_it_yields(void **state)
{
	(void)state;
	start(2);
	node[1].wanted.addr[1] = right(2).endpoint;
	decide();
	assert_true(is_same(&node[1].granted, &node[1].wanted));
	is_heard[2] = node[2].is_endpoint_local = true;
	decide();
	assert_true(has_right(2));
	assert_int_equal(node[1].refusal[PEER_ADDR2].reason, PEER_IS_ENDPOINT);
}

static void test_decide_when_a_guest_holds_a_key_then_only_its_node_gets_it(void **state)
{
	(void)state;
	start(1);
	node[1].kind = PEER_GUEST;
	is_heard[1] = true;
	decide();
	node[2].wanted.key[0] = right(1).key[0];
	is_heard[2] = true;
	decide();
	assert_true(has_right(1));
	node[3].wanted = right(1);
	is_heard[3] = true;
	decide();
	assert_true(is_same(&node[3].granted, &node[3].wanted));
	assert_false(peer_has_key(&node[1].granted));
}

static void test_decide_when_a_subnet_overlaps_the_mesh_then_working_peers_stay(void **state)
{
	(void)state;
	start(2);
	make_underlay("10.0.0.0/8"); /* it contains this node's own mesh address */
	is_heard[2] = true;
	decide();
	assert_true(has_right(1) && has_right(2));
	make_underlay("fd77::/120");
	is_heard[3] = true;
	decide();
	assert_true(has_right(1) && has_right(2));
	assert_int_equal(node[3].refusal[PEER_ADDR].reason, PEER_IN_UNDERLAY);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_decide_when_records_are_wrong_then_nobody_is_harmed),
		cmocka_unit_test(
			test_decide_when_key_or_first_address_is_refused_then_the_old_stays),
		cmocka_unit_test(
			test_decide_when_a_holder_is_down_then_only_a_successor_takes_over),
		cmocka_unit_test(
			test_decide_when_a_second_address_is_a_real_endpoint_then_it_yields),
		cmocka_unit_test(test_decide_when_a_guest_holds_a_key_then_only_its_node_gets_it),
		cmocka_unit_test(
			test_decide_when_a_subnet_overlaps_the_mesh_then_working_peers_stay),
	};
	int failed;

	failed = cmocka_run_group_tests(tests, NULL, NULL);
	underlay_done(&underlay);
	return failed;
}
