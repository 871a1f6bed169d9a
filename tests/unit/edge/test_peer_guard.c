/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What edgefwd refuses to do to the WireGuard device, whatever edged asks for. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "edge/forwarder/wireguard/wireguard.h"

#define NOW_S 1000
#define OWN_KEY 9
/* Key 2 is in use, key 3 has been silent for long. Key 5 was last heard before the clock stepped back. */
#define SHOWN                                                                                      \
	"private\tCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQk=\t51820\toff\n"                      \
	"AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=\t(none)\t[2001:db8::2]:1\t10.9.0.2/32\t990"  \
	"\t0\t0\t24\n"                                                                             \
	"AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM=\t(none)\t203.0.113.3:1\t10.9.0.3/32\t100"    \
	"\t0\t0\t24\n"                                                                             \
	"BQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQU=\t(none)\t203.0.113.5:1\t10.9.0.5/32\t9000"   \
	"\t0\t0\t24\n"

static const struct row {
	const char *addr, *addr2, *endpoint;
	uint8_t key;
	bool is_takeover;
	const char *refusal; /* NULL = accepted */
} rows[] = {
	{"fd00::4", "10.9.0.4", "203.0.113.4", 4, false, NULL},
	{"192.0.2.1", NULL, NULL, 4, true, "is a gateway"},
	{"fd00::4", "192.0.2.1", NULL, 4, true, "is a gateway"},
	{"192.0.2.2", NULL, NULL, 4, true, "an address of this machine"},
	{"10.9.0.1", NULL, NULL, 4, true, "an address of this machine"},
	{"fd00::4", "192.0.2.77", NULL, 4, true, "in a local subnet"},
	{"fd00::4", "224.0.0.1", NULL, 4, true, "not a unicast"},
	{"203.0.113.3", NULL, NULL, 4, true, "is the endpoint of peer AwMD"},
	{"10.9.0.4", "2001:db8::2", NULL, 4, true, "is the endpoint of peer AgIC"},
	{"fd00::4", "203.0.113.4", "203.0.113.4", 4, true, "is a mesh address"},
	{"fd00::4", NULL, "10.9.0.3", 4, true, "is a mesh address"},
	{"fd00::4", NULL, "10.9.0.1", 4, true, "is a mesh address"},
	{"fd00::4", NULL, NULL, OWN_KEY, true, "this machine's own"},
	{"10.9.0.2", NULL, NULL, 4, false, "which is in use"},
	{"10.9.0.2", NULL, NULL, 4, true, NULL},
	{"10.9.0.2", NULL, NULL, 2, false, NULL},
	{"10.9.0.3", NULL, NULL, 4, false, NULL},
	{"10.9.0.5", NULL, NULL, 4, false, NULL},
};

static void put(uint8_t to[16], const char *text)
{
	struct ip_addr a = {0};

	if (text)
		assert_int_equal(ip_parse(text, &a), 0);
	memcpy(to, a.b, sizeof(a.b));
}

static void add(struct underlay *u, const char *text, unsigned int bits, enum underlay_use use)
{
	struct ip_addr a;

	put(a.b, text);
	assert_int_equal(underlay_add(u, &a, bits, use), 0);
}

static void test_keeper_wg_args_when_a_request_is_harmful_then_refuses(void **state)
{
	struct keeper_wg_facts facts = {.device = "wg0", .shown = SHOWN, .unix_s = NOW_S};

	(void)state;
	add(&facts.underlay, "192.0.2.1", 128, UNDERLAY_GATEWAY);
	add(&facts.underlay, "192.0.2.2", 128, UNDERLAY_OWN);
	add(&facts.underlay, "192.0.2.2", 120, UNDERLAY_LAN);
	add(&facts.underlay, "10.9.0.1", 128, UNDERLAY_MESH);
	underlay_finish(&facts.underlay);
	for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(*r); r++) {
		struct fwd_msg m = {.kind = FWD_WGPEER,
				    .verb = FWD_WG_SET,
				    .is_takeover = r->is_takeover,
				    .endpoint_port = 1,
				    .data_bytes = r->addr2 ? 16 : 0};
		struct keeper_wg_args args;
		struct err e = {0};
		int rc;

		memset(m.wg_pub, r->key, sizeof(m.wg_pub));
		put(m.addr, r->addr);
		put(m.data, r->addr2);
		put(m.endpoint, r->endpoint);
		rc = keeper_wg_args(&facts, &m, &args, &e);
		if (r->refusal ? !rc || args.argv[0] || !strstr(e.text, r->refusal)
			       : rc || !args.argv[0])
			fail_msg("row %td: got %d '%s'", r - rows, rc, e.text);
	}
	underlay_done(&facts.underlay);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_keeper_wg_args_when_a_request_is_harmful_then_refuses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
