/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The state that edgefwd wants on each kind of machine. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "edge/forwarder/wanted/wanted.h"

#define EDGE (DP_ROLE_PUBLIC | DP_ROLE_UPLINK)
#define SITE (DP_ROLE_SITE | DP_ROLE_UPLINK)
#define ROLES(index, bits) .ifindex = (index), .roles = (bits), .attached = (bits)
#define LINK(index, bits, bytes)                                                                   \
	ROLES(index, bits), .mtu = (bytes), .is_up = true, .has_carrier = true
#define MESH LINK(9, DP_ROLE_MESH, 1420)
#define PUBLIC(index) LINK(index, EDGE, 1500)
#define UPLINK(index) LINK(index, DP_ROLE_UPLINK, 1500)
#define VIA4(index, cost) .family = AF_INET, .oif = (index), .metric = (cost)
#define VIA6(index, cost) .family = AF_INET6, .oif = (index), .metric = (cost)
#define SEVERAL (DP_HOST_EDGE | DP_HOST_UPLINKS)
#define NO_EDGE "this node is not an edge"

static const struct row {
	const char *name;
	struct keeper_if ifs[4];
	struct nl_route defaults[3];
	int silent_ifindex, lookups_err;
	bool is_fabric;
	const char *want, *gate;
	uint32_t flags;
} rows[] = {
	/* clang-format off */
	{"an edge", {{MESH}, {PUBLIC(2)}}, {{VIA4(2, 0)}, {VIA6(2, 0)}},
	 .want = "uplink=2 mtu=1500 deliver4=2 gro", .flags = DP_HOST_EDGE},
	{"a worker without IPv6", {{MESH}, {UPLINK(2)}}, {{VIA4(2, 0)}},
	 .want = "uplink=2 mtu=1500 deliver4=2 default6 gro", .gate = NO_EDGE},
	{"a strict worker without a default", {{MESH}, {UPLINK(2), .is_strict = true}},
	 .want = "uplink=2 mtu=1500 deliver4=0 default4 default6 gro", .gate = NO_EDGE},
	{"a strict worker", {{MESH}, {UPLINK(2), .is_strict = true}}, {{VIA4(2, 0)}},
	 .want = "uplink=2 mtu=1500 deliver4=2 default6 gro", .gate = NO_EDGE},
	{"a strict worker with a VPN", {{MESH}, {UPLINK(2), .is_strict = true}, {LINK(3, DP_ROLE_TUNNEL, 1280), .is_extra = true}}, {{VIA4(3, 0)}},
	 .want = "uplink=2 mtu=1500 deliver4=0 default6 lo4 gro map=2 map=3", .gate = NO_EDGE, .flags = DP_HOST_EXTRA_IFS | DP_HOST_REVERSE_PATH},
	{"a narrow uplink", {{MESH}, {LINK(2, EDGE, 1391)}}, {{VIA4(2, 0)}},
	 .want = "uplink=2 mtu=1391 deliver4=2 default6", .flags = DP_HOST_EDGE},
	{"two uplinks", {{MESH}, {LINK(2, EDGE, 1492)}, {PUBLIC(3)}}, {{VIA4(2, 20)}, {VIA4(3, 10)}},
	 .want = "uplink=3 mtu=1492 deliver4=3 default6 lo4 lo6 map=2 map=3", .flags = SEVERAL},
	{"a silent gateway", {{MESH}, {PUBLIC(2)}, {PUBLIC(3)}}, {{VIA4(2, 10)}, {VIA4(3, 20)}}, .silent_ifindex = 2,
	 .want = "uplink=3 mtu=1500 deliver4=3 default6 lo4 lo6 map=2 map=3", .flags = SEVERAL},
	{"one uplink has no carrier", {{MESH}, {ROLES(2, EDGE), .is_up = true}, {PUBLIC(3)}}, {{VIA4(2, 0)}},
	 .want = "uplink=3 mtu=1500 deliver4=3 default6 lo4 lo6 map=3", .flags = SEVERAL},
	{"one of two uplinks is strict", {{MESH}, {PUBLIC(2)}, {PUBLIC(3), .is_strict = true}}, {{VIA4(2, 0)}},
	 .want = "uplink=2 mtu=1500 deliver4=0 default6 lo4 lo6 map=2 map=3", .flags = SEVERAL | DP_HOST_REVERSE_PATH},
	{"read-only sysctls", {{MESH}, {PUBLIC(2)}, {PUBLIC(3), .is_strict = true}}, {{VIA4(2, 0)}}, .lookups_err = -EROFS,
	 .want = "uplink=2 mtu=1500 deliver4=2 default6 lo4 lo6 map=2 map=3", .flags = SEVERAL},
	{"a cloud's second card", {{MESH}, {PUBLIC(2), .is_strict = true}, {UPLINK(3), .is_extra = true}}, {{VIA4(2, 0)}},
	 .want = "uplink=2 mtu=1500 deliver4=0 default6 lo4 gro map=2 map=3",
	 .flags = DP_HOST_EDGE | DP_HOST_EXTRA_IFS | DP_HOST_REVERSE_PATH},
	{"IPv6 prefers another interface", {{MESH}, {PUBLIC(2)}}, {{VIA6(2, 20)}, {VIA6(5, 10)}},
	 .want = "uplink=2 mtu=1500 deliver4=2 default4 lo4 lo6 map=2", .flags = SEVERAL},
	{"a fabric with XDP", {{MESH, .xdp = DP_XDP_NATIVE}, {PUBLIC(2), .xdp = DP_XDP_NATIVE}}, .is_fabric = true,
	 .want = "uplink=2 mtu=1500 deliver4=2 gro",
	 .flags = DP_HOST_EDGE | DP_HOST_FABRIC | DP_HOST_FABRIC_OUT | DP_HOST_FABRIC_REPLY},
	{"a fabric beside a card without XDP", {{MESH, .xdp = DP_XDP_NATIVE}, {PUBLIC(2)}}, .is_fabric = true,
	 .want = "uplink=2 mtu=1500 deliver4=2 gro", .flags = DP_HOST_EDGE | DP_HOST_FABRIC},
	{"a site", {{MESH}, {LINK(2, SITE, 1420)}}, {{VIA4(2, 0)}},
	 .want = "uplink=2 mtu=1420 deliver4=2 default6 gro", .gate = NO_EDGE, .flags = DP_HOST_SITE},
	{"a narrow site", {{MESH}, {LINK(2, SITE, 1419)}}, {{VIA4(2, 0)}},
	 .want = "uplink=2 mtu=1419 deliver4=2 default6 gro", .gate = NO_EDGE},
	{"the mesh device is down", {{ROLES(9, DP_ROLE_MESH)}, {PUBLIC(2)}},
	 .want = "uplink=2 mtu=1500 deliver4=2 gro fault", .gate = "the mesh device is down", .flags = DP_HOST_EDGE},
	{"a blocked interface", {{MESH}, {PUBLIC(2), .is_blocked = true, .trouble = "a filter"}}, {{VIA4(2, 0)}},
	 .want = "uplink=2 mtu=1500 deliver4=2 default6 gro fault", .gate = "a filter", .flags = DP_HOST_EDGE},
	{"no interface", .want = "uplink=0 mtu=0 deliver4=0 gro fault", .gate = "the mesh device is gone"},
	/* clang-format on */
};

static const char patterns[][KEEPER_PATTERN_MAX] = {"pub*", "br*"};
static struct keeper_wanted w;

static void compute(struct row r)
{
	struct keeper_config cfg = {.public_if.text = patterns, .is_fabric = r.is_fabric};
	struct keeper_facts f = {.cfg = &cfg,
				 .ifs = r.ifs,
				 .gw = {{.ifindex = r.silent_ifindex, .is_silent = true}},
				 .gw_count = 1,
				 .lookups_err = r.lookups_err};

	for (; r.ifs[f.if_count].ifindex; f.if_count++) {
		if (r.ifs[f.if_count].roles & DP_ROLE_PUBLIC)
			cfg.public_if.count = 1;
		if (r.ifs[f.if_count].roles & DP_ROLE_SITE)
			cfg.site_device = "site0";
	}
	for (; r.defaults[f.default_count].oif; f.default_count++)
		f.defaults[f.default_count] = r.defaults[f.default_count];
	keeper_want(&f, &w);
	if (strcmp(w.vip_gate ? w.vip_gate : "", r.gate ? r.gate : "") != 0)
		fail_msg("%s: the gate is '%s'", r.name, w.vip_gate ? w.vip_gate : "");
}

static void test_want_for_each_kind_of_machine(void **state)
{
	(void)state;
	for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(rows[0]); r++) {
		char got[200];

		compute(*r);
		snprintf(got, sizeof(got), "uplink=%u mtu=%u deliver4=%u%s%s%s%s%s%s",
			 w.host.uplink_ifindex, w.host.uplink_mtu, w.host.deliver_ifindex4,
			 w.mesh_default[0] ? " default4" : "", w.mesh_default[1] ? " default6" : "",
			 w.lo_forwarding[0] ? " lo4" : "", w.lo_forwarding[1] ? " lo6" : "",
			 w.udp_gro ? " gro" : "", w.is_gate_fault ? " fault" : "");
		for (size_t i = 0; i < w.entry_count; i++)
			snprintf(got + strlen(got), sizeof(got) - strlen(got), " map=%u",
				 w.entry[i].ifindex);
		if (strcmp(got, r->want) != 0 ||
		    w.host.flags != (r->flags | (w.udp_gro ? 0 : DP_HOST_UNMERGED)))
			fail_msg("%s: got '%s' and flags %#x", r->name, got, w.host.flags);
	}
}

static void test_ports_when_ranges_run_out_then_the_nearest_grows(void **state)
{
	struct keeper_ports p = {};

	(void)state;
	keeper_ports_add(&p, 65535, 65535);
	keeper_ports_add(&p, 65000, 65535);
	keeper_ports_add(&p, 64999, 64999);
	assert_int_equal(p.count, 1);
	assert_memory_equal(p.range[0], ((uint16_t[]){64999, 65534}), 4);
	for (uint16_t port = 100; p.count < KEEPER_PORT_RANGES_MAX; port += 100)
		keeper_ports_add(&p, port, port);
	keeper_ports_add(&p, 180, 185);
	assert_int_equal(p.count, KEEPER_PORT_RANGES_MAX);
	assert_memory_equal(p.range[1], ((uint16_t[]){100, 100}), 4);
	assert_memory_equal(p.range[2], ((uint16_t[]){180, 200}), 4);
}

static void test_want_when_inner_interfaces_abound_then_listed_bridges_come_first(void **state)
{
	struct keeper_config cfg = {.mesh_device = "edge0", .bridge = {patterns + 1, 1}};
	static struct keeper_if ifs[KEEPER_INNER_MAX + 3] = {
		{ROLES(2, DP_ROLE_BRIDGE), .name = "docker0", .is_guest_bridge = true},
		{ROLES(3, DP_ROLE_BRIDGE), .name = "veth0"},
		{ROLES(4, DP_ROLE_BRIDGE), .name = "br0"},
		{PUBLIC(5)}};

	(void)state;
	for (int i = 4; i < KEEPER_INNER_MAX + 3; i++)
		ifs[i] = (struct keeper_if){.ifindex = i + 2, .is_extra = true};
	keeper_want(
		&(struct keeper_facts){.cfg = &cfg, .ifs = ifs, .if_count = KEEPER_INNER_MAX + 3},
		&w);
	assert_memory_equal(w.inner, ((int[]){4, 2, 6}), 3 * sizeof(int));
	assert_int_equal(w.inner_count, KEEPER_INNER_MAX);
	assert_int_equal(w.inner_over, 1);
}

static void test_detours_when_a_family_is_ordinary_then_it_gets_no_rule(void **state)
{
	const struct {
		uint8_t kind, protocol;
		bool is_one_address, uses_rules, lacks_default, gets_rules;
	} cases[] = {
		{.kind = RTN_UNICAST, .protocol = RTPROT_KERNEL},
		{.kind = RTN_UNICAST, .protocol = RTPROT_BOOT, .is_one_address = true},
		{.kind = RTN_UNICAST, .protocol = RTPROT_BOOT, .gets_rules = true},
		{.kind = RTN_UNICAST, .protocol = RTPROT_STATIC, .gets_rules = true},
		{.kind = RTN_BLACKHOLE, .protocol = NL_PROTO_ANNOUNCE},
		{.kind = RTN_UNREACHABLE, .protocol = NL_PROTO_INTERNAL},
		{.kind = RTN_BLACKHOLE, .gets_rules = true},
		{.kind = RTN_UNICAST, .uses_rules = true, .gets_rules = true},
		{.kind = RTN_UNICAST, .lacks_default = true, .gets_rules = true},
	};
	struct keeper_if ifs[] = {{MESH}, {UPLINK(2), .is_arp = true}};
	struct keeper_facts f = {.cfg = &(struct keeper_config){}, .ifs = ifs, .if_count = 2};

	(void)state;
	for (size_t n = 0; n < 2 * sizeof(cases) / sizeof(cases[0]); n++) {
		size_t i = n / 2, is_v6 = n % 2;
		uint8_t family = is_v6 ? AF_INET6 : AF_INET;
		struct nl_rule rule = {.family = family, .table = RT_TABLE_MAIN, .priority = 32766};
		struct nl_route route = {family, cases[i].kind, cases[i].protocol, RT_TABLE_MAIN,
					 .oif = 2};
		struct keeper_routing in = {
			.seen = {
				.rule = &rule, .rule_count = 1, .route = &route, .route_count = 1}};
		struct snapshot out = {};

		if (cases[i].is_one_address)
			route.dst_bits = is_v6 ? 128 : 32;
		w = (struct keeper_wanted){};
		w.mesh_default[is_v6] = cases[i].lacks_default;
		in.uses_rules[is_v6] = cases[i].uses_rules;
		keeper_ports_add(&in.ports[0], 53, 53);
		keeper_ports_add(&in.ports[1], 53, 53);
		keeper_want_detours(&f, &w, &in, &out);
		assert_int_equal(out.rule_count > 0, cases[i].gets_rules);
		for (size_t r = 0; r < out.rule_count; r++)
			assert_int_equal(out.rule[r].family, family);
		snapshot_done(&out);
	}
}

static void test_detours_when_pods_are_behind_a_kill_switch_then_they_get_a_rule(void **state)
{
	const struct {
		uint8_t dst_bits;
		bool has_node_ports;
		size_t rules;
	} cases[] = {{1, true, 1}, {1, false, 0}, {26, true, 0}};
	struct keeper_if ifs[] = {{MESH}, {UPLINK(2), .is_arp = true}};
	struct keeper_facts f = {.cfg = &(struct keeper_config){}, .ifs = ifs, .if_count = 2};

	(void)state;
	for (size_t n = 0; n < 2 * sizeof(cases) / sizeof(cases[0]); n++) {
		size_t i = n / 2, is_v6 = n % 2, rules = 0;
		uint8_t family = is_v6 ? AF_INET6 : AF_INET;
		struct nl_rule rule = {.family = family, .table = RT_TABLE_MAIN, .priority = 32766};
		struct nl_route route = {family, RTN_BLACKHOLE, RTPROT_BOOT, RT_TABLE_MAIN,
					 .dst_bits = cases[i].dst_bits};
		struct keeper_routing in = {
			.seen = {
				.rule = &rule, .rule_count = 1, .route = &route, .route_count = 1}};
		struct snapshot out = {};

		w = (struct keeper_wanted){};
		in.has_node_ports[is_v6] = cases[i].has_node_ports;
		keeper_ports_add(&in.ports[is_v6], 30080, 30080);
		keeper_want_detours(&f, &w, &in, &out);
		for (const struct nl_rule *r = out.rule; r < out.rule + out.rule_count; r++)
			rules += !r->iif[0] && r->sport[0] <= 8080 && r->sport[1] >= 8080 &&
				 r->priority < rule.priority;
		assert_int_equal(rules, cases[i].rules);
		snapshot_done(&out);
	}
}

static void test_want_when_a_driver_lacks_a_feature_then_tc_does_that_work(void **state)
{
	const uint32_t sends = DP_HOST_FABRIC_OUT | DP_HOST_FABRIC_REPLY;
	const struct {
		uint32_t site_traits, public_traits, interfaces, flags;
	} cases[] = {
		{0, 0, 2, sends},
		{CARD_NO_REDIRECT, 0, 2, 0},
		{0, CARD_NO_REDIRECT, 2, 0},
		{CARD_NO_REDIRECT, 0, 1, sends},
		{0, CARD_LOSES_META, 2, sends | DP_HOST_NO_META},
		{CARD_BOND, 0, 2, sends | DP_HOST_BOND},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct keeper_if ifs[] = {{LINK(2, SITE | EDGE, 1500), .xdp = DP_XDP_NATIVE},
					  {PUBLIC(3), .xdp = DP_XDP_NATIVE}};
		struct keeper_facts f = {.cfg = &(struct keeper_config){.site_device = "site0"},
					 .ifs = ifs,
					 .if_count = cases[i].interfaces};

		ifs[0].card.traits = cases[i].site_traits;
		ifs[1].card.traits = cases[i].public_traits;
		keeper_want(&f, &w);
		assert_int_equal(w.host.flags & (sends | DP_HOST_NO_META | DP_HOST_BOND),
				 cases[i].flags);
	}
}

static void test_want_when_maps_are_adopted_then_their_mark_stays(void **state)
{
	struct keeper_facts f = {
		.cfg = &(struct keeper_config){},
		.loader_flags = DP_HOST_YOUNG,
		.written = {.gre_mark = 7, .flags = DP_HOST_ALL_PORTS | DP_HOST_EDGE}};

	(void)state;
	keeper_want(&f, &w);
	assert_int_equal(w.host.gre_mark, 7);
	assert_int_equal(w.host.flags, DP_HOST_ALL_PORTS | DP_HOST_YOUNG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_ports_when_ranges_run_out_then_the_nearest_grows),
		cmocka_unit_test(test_want_for_each_kind_of_machine),
		cmocka_unit_test(
			test_want_when_inner_interfaces_abound_then_listed_bridges_come_first),
		cmocka_unit_test(test_detours_when_a_family_is_ordinary_then_it_gets_no_rule),
		cmocka_unit_test(
			test_detours_when_pods_are_behind_a_kill_switch_then_they_get_a_rule),
		cmocka_unit_test(test_want_when_a_driver_lacks_a_feature_then_tc_does_that_work),
		cmocka_unit_test(test_want_when_maps_are_adopted_then_their_mark_stays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
