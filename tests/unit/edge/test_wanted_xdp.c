/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The XDP mode that edgefwd chooses for each kind of node and card. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "edge/forwarder/wanted/xdp.h"

#define ANYCAST .vip_prefix_count = 1
#define SHARED .share_count = 1
#define LAN ANYCAST, .segment = "lan"
#define PUBLIC(bits) .roles = DP_ROLE_PUBLIC | DP_ROLE_UPLINK, .traits = (bits)
#define IGB (CARD_RESETS | CARD_HIDES_TAGS)
#define VIRTIO CARD_LOSES_OFFLOADS
#define JUMBO (VIRTIO | CARD_OVERSIZED)
#define E1000 (CARD_UNKNOWN | CARD_HIDES_TAGS)
#define SYN .has_syn_limit = true
#define VLAN .has_public_vlan = true

static const struct row {
	struct keeper_config cfg;
	struct keeper_xdp_facts facts;
	enum keeper_xdp_cause cause;
	const char *want;
} rows[] = {
	/* clang-format off */
	{{ANYCAST}, {PUBLIC(VIRTIO)}, KEEPER_XDP_DEFAULT, " native"},
	{{ANYCAST}, {PUBLIC(IGB)}, KEEPER_XDP_DEFAULT, " native interrupts"},
	{{ANYCAST}, {PUBLIC(IGB), .is_native = true}, KEEPER_XDP_DEFAULT, " native"},
	{{ANYCAST}, {PUBLIC(E1000), SYN}, KEEPER_XDP_DEFAULT, " native generic"},
	{{ANYCAST, SHARED}, {PUBLIC(VIRTIO)}, KEEPER_XDP_DEFAULT, " native"},
	{{LAN, .site_device = "eth1"}, {PUBLIC(VIRTIO)}, KEEPER_XDP_DEFAULT, " native"},
	{{SHARED, .is_fabric = true}, {.roles = DP_ROLE_MESH, .traits = VIRTIO, SYN}, KEEPER_XDP_DEFAULT, " native"},
	{{ANYCAST}, {.roles = DP_ROLE_MESH}, KEEPER_XDP_NO_ROLE, ""},
	{{ANYCAST}, {.roles = DP_ROLE_UPLINK, .traits = IGB}, KEEPER_XDP_NO_ROLE, ""},

	{{SHARED}, {PUBLIC(0)}, KEEPER_XDP_CHEAP, " native"},
	{{SHARED}, {PUBLIC(VIRTIO)}, KEEPER_XDP_OFFLOADS, ""},
	{{SHARED}, {PUBLIC(VIRTIO), .is_native = true}, KEEPER_XDP_OFFLOADS, ""},
	{{SHARED}, {PUBLIC(VIRTIO), SYN}, KEEPER_XDP_SYN_LIMIT, " native generic"},
	{{LAN}, {PUBLIC(IGB), VLAN}, KEEPER_XDP_RESETS, ""},
	{{LAN}, {PUBLIC(IGB), SYN}, KEEPER_XDP_RESETS, " generic"},
	{{LAN}, {PUBLIC(IGB), .is_native = true}, KEEPER_XDP_KEPT, " native"},
	{{LAN}, {PUBLIC(E1000)}, KEEPER_XDP_UNKNOWN, ""},

	{{ANYCAST}, {PUBLIC(JUMBO), .is_native = true}, KEEPER_XDP_MTU, ""},
	{{SHARED}, {PUBLIC(JUMBO), SYN}, KEEPER_XDP_MTU, " generic"},
	{{ANYCAST}, {PUBLIC(CARD_BOND | CARD_EMPTY)}, KEEPER_XDP_EMPTY_BOND, ""},
	{{ANYCAST}, {PUBLIC(IGB), VLAN}, KEEPER_XDP_VLAN, " rxvlan"},
	{{ANYCAST}, {PUBLIC(E1000), VLAN, SYN}, KEEPER_XDP_VLAN, " generic"},
	{{ANYCAST}, {PUBLIC(VIRTIO), VLAN}, KEEPER_XDP_DEFAULT, " native"},

	{{SHARED, .xdp = DP_XDP_NATIVE}, {PUBLIC(IGB), SYN}, KEEPER_XDP_CONFIGURED, " native required interrupts"},
	{{.xdp = DP_XDP_NATIVE}, {PUBLIC(JUMBO)}, KEEPER_XDP_MTU, ""},
	{{.xdp = DP_XDP_NATIVE}, {.roles = DP_ROLE_SITE}, KEEPER_XDP_CONFIGURED, " native"},
	{{.xdp = DP_XDP_GENERIC}, {PUBLIC(JUMBO)}, KEEPER_XDP_CONFIGURED, " generic required"},
	{{.xdp = DP_XDP_GENERIC}, {.roles = DP_ROLE_SITE}, KEEPER_XDP_CONFIGURED, ""},
	{{.xdp = DP_XDP_OFF}, {PUBLIC(IGB), SYN, .is_native = true}, KEEPER_XDP_CONFIGURED, " required interrupts"},
	/* clang-format on */
};

static void test_want_xdp_for_each_node_and_card(void **state)
{
	(void)state;
	for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(rows[0]); r++) {
		struct keeper_xdp_choice c = keeper_want_xdp(&r->cfg, &r->facts);
		char got[80];

		snprintf(got, sizeof(got), "%s%s%s%s%s", c.plan.native ? " native" : "",
			 c.plan.generic ? " generic" : "", c.plan.is_required ? " required" : "",
			 c.interrupts_link ? " interrupts" : "", c.stops_rxvlan ? " rxvlan" : "");
		if (strcmp(got, r->want) != 0 || c.cause != r->cause)
			fail_msg("row %td: got '%s' with cause %d", r - rows, got, c.cause);
		assert_int_equal(c.stops_lro, !!(r->facts.roles & DP_ROLE_PUBLIC));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_want_xdp_for_each_node_and_card)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
