/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The block, the address and the edge of a backend's outbound traffic. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "edge/model/share.h"
#include "edge/route/outbound.h"
#include "edge/route/port_claims.h"

#define VIP "198.51.100.1"
#define TOP 64512

enum { FAR, SELF, NEAR, NODES };
static struct route_node node[NODES];
static struct model_service service[2];
static struct route_backend backend[MODEL_BLOCKS];
static struct route_vip vip;
static struct route_view view;
static struct model_backend own;

static struct ip_addr ip(const char *text)
{
	struct ip_addr a;

	assert_int_equal(model_vip_parse(text, &a), 0);
	return a;
}

static void begin(const char *address)
{
	for (uint8_t i = 0; i < (uint8_t)NODES; i++)
		node[i] = (struct route_node){
			.id = {{(uint8_t)(1 + i)}},
			.state = GOSSIP_ALIVE,
			.node = {
				.name = {(char)('a' + i)},
				.region = {i == FAR ? 'x' : 'y'},
				.is_edge = i != SELF,
				.has_forwarder = true,
				.knows_blocks = true,
				.vips = {.prefix = {{ip(VIP), 128}}, .count = 1, .is_told = true}}};
	for (uint16_t i = 0; i < 2; i++)
		service[i] = (struct model_service){
			.name = {(char)('s' + i)},
			.vip = {ip(address)},
			.vip_count = 1,
			.port = {{IPPROTO_TCP, {(uint16_t)(25 + i), (uint16_t)(25 + i)}, 0}},
			.port_count = 1};
	vip = (struct route_vip){.addr = ip(address)};
	view = (struct route_view){.node = node,
				   .node_count = NODES,
				   .service = service,
				   .service_count = 2,
				   .backend = backend,
				   .vip = &vip,
				   .vip_count = 1,
				   .region = "y",
				   .self = node[SELF].id};
	own = (struct model_backend){.service = "s",
				     .addr = ip("10.0.0.1"),
				     .token = 1,
				     .block = model_block(MODEL_BLOCKS - 1)};
}

static void add(size_t node_idx, char name, uint16_t lo)
{
	backend[view.backend_count++] =
		(struct route_backend){.node_idx = node_idx,
				       .backend = {.service = {name},
						   .addr = own.addr,
						   .token = 1,
						   .block = model_block(lo / MODEL_BLOCK_PORTS)}};
}

static uint16_t choice(void)
{
	return route_block_choose(&view, service, &own).lo;
}

static struct route_exit exit4(void)
{
	return route_exit_of(&view, service, &own, 4);
}

static void test_choose_when_blocks_run_out_then_none_is_given_twice(void **state)
{
	(void)state;
	for (int is_shared = 0; is_shared < 2; is_shared++) {
		begin(is_shared ? "shared" : VIP);
		own.block = model_block(0);
		for (uint16_t lo; (lo = choice()) && view.backend_count < MODEL_BLOCKS;
		     add(NEAR, 't', lo))
			assert_true(!is_shared || lo < 32768 || lo > 60999);
		assert_int_equal(view.backend_count, is_shared ? 26 : 53);
		service[1].vip[0] = ip("198.51.100.2");
		assert_int_equal(choice(), TOP);
	}
}

static void test_choose_when_ports_are_taken_then_only_a_new_block_avoids_them(void **state)
{
	(void)state;
	begin("shared");
	service[1].port[0].ports = (struct ip_port_range){TOP, TOP + 510};
	node[FAR].node.share = (struct model_share){
		.port = {{IPPROTO_TCP, TOP - 1}}, .port_count = 1, .wg_port = TOP - 1025};
	assert_int_equal(choice(), TOP);
	service[1].port[0].ports.hi++;
	assert_int_equal(choice(), TOP - 3 * MODEL_BLOCK_PORTS);
}

static void
test_choose_when_two_nodes_have_one_block_then_the_loser_of_the_claims_moves(void **state)
{
	(void)state;
	for (size_t rival = FAR; rival <= NEAR; rival += NEAR) {
		struct route_claims c;

		begin(VIP);
		add(SELF, 's', TOP);
		add(rival, 't', TOP);
		assert_int_equal(choice(), rival == FAR ? TOP - MODEL_BLOCK_PORTS : TOP);
		assert_int_equal(route_claims_compute(&view, &c), 0);
		assert_int_equal(c.claim_count, 4);
		assert_ptr_equal(c.claim[3].owner, &backend[rival == FAR]);
		assert_false(c.shadowed[0] || c.shadowed[1]);
		route_claims_done(&c);
	}
}

static void test_exit_when_edges_differ_then_the_best_one_sends(void **state)
{
	(void)state;
	begin(VIP);
	assert_ptr_equal(exit4().edge, &node[NEAR]);
	vip.holder = node[FAR].id;
	assert_ptr_equal(exit4().edge, &node[FAR]);
	node[FAR].is_cut = true;
	assert_ptr_equal(exit4().edge, &node[NEAR]);
	node[NEAR].state = GOSSIP_DEAD;
	assert_ptr_equal(exit4().edge, &node[FAR]);
	assert_int_equal(exit4().fault, ROUTE_EXIT_UNREACHED);
	assert_null(route_exit_of(&view, service, &own, 6).edge);
	own.block = model_block(0);
	assert_null(exit4().edge);
	assert_int_equal(exit4().fault, ROUTE_EXIT_NO_BLOCK);
	vip.use = ROUTE_VIP_GATEWAY;
	assert_int_equal(exit4().fault, ROUTE_EXIT_NO_EDGE);
}

static void test_exit_when_an_edge_knows_no_blocks_then_only_its_addresses_fail(void **state)
{
	struct route_exit x;
	struct err e;

	(void)state;
	begin(VIP);
	node[FAR].node.knows_blocks = false;
	node[FAR].is_summary = true;
	x = exit4();
	assert_int_equal(route_exit_error(&x, &e), -EPROTONOSUPPORT);
	assert_non_null(strstr(e.text, "knows only a summary"));
	node[FAR].node.vips.count = 0;
	assert_int_equal(exit4().fault, ROUTE_EXIT_OK);
	service[0].vip[0] = ip("shared");
	node[FAR].node.share = (struct model_share){.addr = {ip("203.0.113.1")}, .addr_count = 1};
	assert_int_equal(exit4().fault, ROUTE_EXIT_UNAWARE);
	node[NEAR].node.share = (struct model_share){.addr = {ip("203.0.113.2")}, .addr_count = 1};
	x = exit4();
	assert_int_equal(x.fault, ROUTE_EXIT_OK);
	assert_true(ip_equal(&x.vip, node[NEAR].node.share.addr));
}

static void test_exit_when_a_sibling_has_the_same_ports_then_not_alone(void **state)
{
	(void)state;
	begin(VIP);
	add(SELF, 's', TOP);
	add(FAR, 't', 0);
	assert_true(exit4().is_alone);
	add(FAR, 's', 0);
	assert_false(exit4().is_alone);
	own.ports = (struct ip_port_range){25, 25};
	assert_true(exit4().is_alone);
}

/* Letters: o outbound, s standby, d draining, f failing. */
static void describe(struct route_backend *b, const char *letters)
{
	b->backend.is_outbound = strchr(letters, 'o');
	b->backend.intake.is_standby = strchr(letters, 's');
	b->backend.is_draining = strchr(letters, 'd');
	b->backend.is_checked = true;
	b->health = strchr(letters, 'f') ? MODEL_HEALTH_FAILING : MODEL_HEALTH_PASSING;
}

static void test_exit_when_a_sibling_neither_sends_nor_gets_replies_then_alone(void **state)
{
	static const struct {
		const char *own, *sibling;
		size_t node_idx;
		bool is_alone;
	} row[] = {
		{"o", "", SELF, true},	  {"o", "o", SELF, false},   {"o", "", NEAR, false},
		{"o", "s", NEAR, true},	  {"o", "os", NEAR, true},   {"of", "os", NEAR, true},
		{"o", "s", FAR, false},	  {"o", "d", NEAR, true},    {"o", "f", NEAR, true},
		{"o", "od", NEAR, true},  {"of", "of", NEAR, false}, {"os", "o", NEAR, false},
		{"os", "of", NEAR, true}, {"os", "os", NEAR, false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(*row); i++) {
		begin(VIP);
		add(SELF, 's', TOP);
		add(row[i].node_idx, 's', 0);
		backend[1].backend.token++;
		describe(&backend[0], row[i].own);
		describe(&backend[1], row[i].sibling);
		own.intake = backend[0].backend.intake;
		if (exit4().is_alone != row[i].is_alone)
			fail_msg("'%s' beside '%s' on node %zu", row[i].own, row[i].sibling,
				 row[i].node_idx);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_choose_when_blocks_run_out_then_none_is_given_twice),
		cmocka_unit_test(
			test_choose_when_ports_are_taken_then_only_a_new_block_avoids_them),
		cmocka_unit_test(
			test_choose_when_two_nodes_have_one_block_then_the_loser_of_the_claims_moves),
		cmocka_unit_test(test_exit_when_edges_differ_then_the_best_one_sends),
		cmocka_unit_test(
			test_exit_when_an_edge_knows_no_blocks_then_only_its_addresses_fail),
		cmocka_unit_test(test_exit_when_a_sibling_has_the_same_ports_then_not_alone),
		cmocka_unit_test(
			test_exit_when_a_sibling_neither_sends_nor_gets_replies_then_alone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
