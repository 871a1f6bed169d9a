/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Policies of services and filter records: typed, shown, carried. */
#include <errno.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <msgpack.h>

#include "bpf/abi/dp_abi.h"
#include "edge/model/model.h"
#include "gossip/base/mp.h"
#include "tests/unit/lib/generated.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static struct model_service a_service(uint8_t proto_a, uint8_t proto_b)
{
	struct model_service s = {.name = "dns",
				  .vip_count = 1,
				  .port = {{proto_a, {53, 53}}, {proto_b, {53, 53}}},
				  .port_count = proto_b ? 2 : 1,
				  .created = 42};

	assert_int_equal(ip_parse("192.0.2.53", &s.vip[0]), 0);
	return s;
}

static const char *const all[] = {
	"hash=source",	 "pps=200000",	 "source_pps=50",    "prefix4=24",
	"prefix6=56",	 "syn_pps=1000", "hop_pps=77",	     "return=direct",
	"mtu=carry",	 "reject=on",	 "quic=on",	     "closed=on",
	"udp_idle=3600", "tcp_idle=900", "on_failure=reset", "rows=1021",
};

static void test_policy_set_when_all_then_shown_and_carried(void **state)
{
	struct model_service s = a_service(IPPROTO_UDP, IPPROTO_TCP), back;
	char text[MODEL_POLICY_TEXT_MAX], want[MODEL_POLICY_TEXT_MAX] = "";
	size_t at = 0;
	uint8_t buf[RECORD_VALUE_MAX];
	struct err e;
	int len;

	(void)state;
	for (size_t i = 0; i < COUNT(all); i++) {
		assert_int_equal(model_policy_set(&s, all[i], &e), 0);
		at += (size_t)snprintf(want + at, sizeof(want) - at, "%s%s", i ? " " : "", all[i]);
	}
	assert_string_equal(model_policy_text(&s, text), want);
	assert_int_equal(model_policy_check(&s, &e), 0);
	len = model_service_encode(&s, buf, sizeof(buf));
	assert_true(len > 0);
	assert_int_equal(model_service_decode(buf, (size_t)len, &back), 0);
	assert_memory_equal(&back.policy, &s.policy, sizeof(s.policy));
	assert_int_equal(back.hash, DP_HASH_SOURCE);
	assert_true(s.policy.pps == 200000 && s.policy.source_pps == 50 && s.policy.prefix4 == 24 &&
		    s.policy.prefix6 == 56 && s.policy.syn_pps == 1000 && s.policy.hop_pps == 77 &&
		    s.policy.rows == 1021 && s.policy.udp_idle_s == 3600 &&
		    s.policy.tcp_idle_s == 900);
	assert_true(s.policy.is_direct && s.policy.is_carried && s.policy.is_rejecting &&
		    s.policy.is_quic && s.policy.is_closed && s.policy.is_reset_on_failure);
	for (int cut = 0; cut < len; cut++)
		assert_int_equal(model_service_decode(buf, (size_t)cut, &back), -EBADMSG);
}

static void test_policy_set_when_taken_back_then_as_if_never_set(void **state)
{
	static const char *const off[] = {
		"hash=5tuple",	"pps=off",	"source_pps=off",  "prefix4=off",
		"prefix6=off",	"syn_pps=off",	"hop_pps=off",	   "return=edge",
		"mtu=too-big",	"reject=off",	"quic=off",	   "closed=off",
		"udp_idle=off", "tcp_idle=off", "on_failure=keep", "rows=off",
	};
	struct model_service s = a_service(IPPROTO_UDP, 0), plain = s;
	uint8_t a[RECORD_VALUE_MAX], b[RECORD_VALUE_MAX];
	char text[MODEL_POLICY_TEXT_MAX];
	struct err e;
	int len;

	(void)state;
	for (size_t i = 0; i < COUNT(all); i++)
		assert_int_equal(model_policy_set(&s, all[i], &e), 0);
	for (size_t i = 0; i < COUNT(off); i++)
		assert_int_equal(model_policy_set(&s, off[i], &e), 0);
	assert_string_equal(model_policy_text(&s, text), "hash=5tuple");
	len = model_service_encode(&s, a, sizeof(a));
	assert_true(len > 0 && len == model_service_encode(&plain, b, sizeof(b)));
	assert_memory_equal(a, b, (size_t)len);
}

static void test_policy_set_when_a_time_has_a_unit_then_stored_in_seconds(void **state)
{
	struct model_service s = a_service(IPPROTO_UDP, IPPROTO_TCP);

	(void)state;
	assert_int_equal(model_policy_set(&s, "slow_start=30s", NULL), 0);
	assert_int_equal(model_policy_set(&s, "udp_idle=1h", NULL), 0);
	assert_int_equal(model_policy_set(&s, "tcp_idle=7d", NULL), 0);
	assert_int_equal(s.policy.slow_start_s, 30);
	assert_int_equal(s.policy.udp_idle_s, 3600);
	assert_int_equal(s.policy.tcp_idle_s, 604800);
}

static void test_dial_when_set_then_other_regions_keep_theirs(void **state)
{
	static const char *const step[][2] = {
		{"dial=fra:30", "fra:30"},
		{"dial=nyc:0, ams:7,ams:05", "ams:5,fra:30,nyc:0"},
		{"dial=fra:100", "ams:5,nyc:0"},
		{"dial=off", ""},
	};
	struct model_service s = a_service(IPPROTO_UDP, 0), back;
	uint8_t buf[RECORD_VALUE_MAX];
	char text[64];

	(void)state;
	for (size_t i = 0; i < COUNT(step); i++) {
		int len;

		assert_int_equal(model_policy_set(&s, step[i][0], NULL), 0);
		len = model_service_encode(&s, buf, sizeof(buf));
		assert_int_equal(model_service_decode(buf, (size_t)len, &back), 0);
		assert_string_equal(back.dials, step[i][1]);
	}
	for (int i = 0; i < 5; i++) {
		snprintf(text, sizeof(text), "dial=%028d:50", i);
		assert_int_equal(model_policy_set(&s, text, NULL), i < 4 ? 0 : -EINVAL);
	}
	assert_int_equal(strlen(s.dials), MODEL_DIALS_TEXT_MAX - 1);
}

static void test_policy_set_when_bad_then_says_what(void **state)
{
	static const struct {
		const char *text, *want;
	} row[] = {
		{"pps", "policy: got 'pps', expected KEY=VALUE, such as hash=source"},
		{"on_failure=cut", "policy on_failure: got 'cut', want keep or reset"},
		{"", "policy: got '', expected KEY=VALUE, such as hash=source"},
		{"=5", "policy: got '=5', expected KEY=VALUE"},
		{"sticky=on", "unknown policy 'sticky'; edgectl service set --help lists"},
		{"slowstart=5", "unknown policy 'slowstart'; did you mean 'slow_start'?"},
		{"source-pps=5", "unknown policy 'source-pps'; did you mean 'source_pps'?"},
		{"slow_start=61m",
		 "policy slow_start: got '61m', want a duration from 1s to 1h, or off"},
		{"udp_idle=1500ms", "policy udp_idle: got '1500ms'"},
		{"udp_idle=0s", "policy udp_idle: got '0s'"},
		{"dial=", "policy dial: got '', want REGION:PERCENT"},
		{"dial=30", "policy dial: got '30', want REGION:PERCENT"},
		{"dial=ams:101", "policy dial: got 'ams:101', want REGION:PERCENT"},
		{"dial=ams:1000", "policy dial: got 'ams:1000', want REGION:PERCENT"},
		{"dial=ams:-1", "policy dial: got 'ams:-1', want REGION:PERCENT"},
		{"dial=Ams:1", "policy dial: got 'Ams:1', want REGION:PERCENT"},
		{"dial=ams:5,fra", "policy dial: got 'ams:5,fra', want REGION:PERCENT"},
		{"pps=5m", "policy pps: got '5m'"},
		{"hash=maglev", "policy hash: got 'maglev', want 5tuple, source or packet"},
		{"hash=off", "policy hash: got 'off'"},
		{"pps=", "policy pps: got '', want 1 to 1000000000 packets per second, or off"},
		{"pps=0", "policy pps: got '0'"},
		{"pps=-1", "policy pps: got '-1'"},
		{"pps= 1", "policy pps: got ' 1'"},
		{"pps=1x", "policy pps: got '1x'"},
		{"pps=1000000001", "policy pps: got '1000000001'"},
		{"pps=99999999999999999999", "policy pps: got '99999999999999999999'"},
		{"prefix4=33",
		 "policy prefix4: got '33', want a prefix length from 1 to 32, or off"},
		{"prefix6=129",
		 "policy prefix6: got '129', want a prefix length from 1 to 128, or off"},
		{"rows=1", "policy rows: got '1', want 251, 1021, 4099, 16381, 65537, or off"},
		{"rows=1000", "policy rows: got '1000'"},
		{"quic=maybe", "policy quic: got 'maybe', want on or off"},
		{"return=back", "policy return: got 'back', want edge or direct"},
		{"mtu=1400", "policy mtu: got '1400', want too-big or carry"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct model_service s = a_service(IPPROTO_UDP, 0), was = s;
		struct err e = {0};

		if (model_policy_set(&s, row[i].text, &e) != -EINVAL)
			fail_msg("%s: taken", row[i].text);
		if (strncmp(e.text, row[i].want, strlen(row[i].want)) != 0)
			fail_msg("%s: '%s'", row[i].text, e.text);
		assert_memory_equal(&s, &was, sizeof(s));
	}
}

static void test_policy_check_when_it_fits_no_port_then_einval(void **state)
{
	static const struct {
		const char *text;
		uint8_t proto_a, proto_b;
		bool is_ok;
	} row[] = {
		{"hash=packet", IPPROTO_UDP, 0, true},
		{"hash=packet", IPPROTO_TCP, 0, false},
		{"hash=packet", IPPROTO_UDP, IPPROTO_TCP, false},
		{"hash=source", IPPROTO_TCP, 0, true},
		{"quic=on", IPPROTO_UDP, IPPROTO_TCP, true},
		{"quic=on", IPPROTO_TCP, 0, false},
		{"syn_pps=5", IPPROTO_UDP, IPPROTO_TCP, true},
		{"syn_pps=5", IPPROTO_UDP, 0, false},
		{"on_failure=reset", IPPROTO_UDP, IPPROTO_TCP, true},
		{"on_failure=reset", IPPROTO_UDP, 0, false},
		{"reset_after=1m", IPPROTO_TCP, 0, true},
		{"reset_after=1m", IPPROTO_UDP, 0, false},
		{"prefix4=24", IPPROTO_UDP, 0, false},
		{"prefix6=48", IPPROTO_UDP, 0, false},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct model_service s = a_service(row[i].proto_a, row[i].proto_b);
		struct err e = {0};

		assert_int_equal(model_policy_set(&s, row[i].text, &e), 0);
		if (model_policy_check(&s, &e) != (row[i].is_ok ? 0 : -EINVAL))
			fail_msg("row %zu, %s: '%s'", i, row[i].text, e.text);
		if (!row[i].is_ok)
			assert_true(strncmp(e.text, "policy ", 7) == 0);
	}
}

/* A service record with one policy; unknown ones of a later version are skipped, odd values refused whole. */
static void test_service_decode_when_policy_is_odd_then_by_rule(void **state)
{
	static const struct {
		const char *name;
		uint64_t value;
		int rc;
	} row[] = {
		{"pps", 1000, 0},
		{"pps", MODEL_PPS_MAX, 0},
		{"pps", MODEL_PPS_MAX + 1ull, -EBADMSG},
		{"pps", 1ull << 32, -EBADMSG},
		{"prefix4", 33, -EBADMSG},
		{"prefix6", 200, -EBADMSG},
		{"rows", 1, -EBADMSG},
		{"rows", 65537, 0},
		{"quic", 2, -EBADMSG},
		{"return", 2, -EBADMSG},
		{"hash", 77, 0}, /* not said here: unknown */
		{"warp", 77, 0},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct model_service s = a_service(IPPROTO_UDP, 0), back;
		uint8_t buf[RECORD_VALUE_MAX];
		int len = model_service_encode(&s, buf, sizeof(buf));
		msgpack_sbuffer sb;
		msgpack_packer pk;

		assert_true(len > 0 && buf[0] == 0x85);
		buf[0] = 0x86; /* one pair more */
		msgpack_sbuffer_init(&sb);
		msgpack_packer_init(&pk, &sb, msgpack_sbuffer_write);
		msgpack_pack_str(&pk, 1);
		msgpack_pack_str_body(&pk, "o", 1);
		msgpack_pack_map(&pk, 1);
		msgpack_pack_str(&pk, strlen(row[i].name));
		msgpack_pack_str_body(&pk, row[i].name, strlen(row[i].name));
		msgpack_pack_uint64(&pk, row[i].value);
		memcpy(buf + len, sb.data, sb.size);
		if (model_service_decode(buf, (size_t)len + sb.size, &back) != row[i].rc)
			fail_msg("%s %llu", row[i].name, (unsigned long long)row[i].value);
		msgpack_sbuffer_destroy(&sb);
	}
}

static struct model_filter a_filter(const char *service, const char *prefix)
{
	struct model_filter f = {.verb = DP_FILTER_DENY, .why = "scraper", .author = "ann"};

	snprintf(f.service, sizeof(f.service), "%s", service);
	if (ip_parse_prefix(prefix, &f.prefix))
		fail_msg("bad prefix %s", prefix);
	return f;
}

static void test_filter_when_carried_then_the_same(void **state)
{
	static const struct {
		const char *service, *prefix, *key;
	} row[] = {
		{"dns", "192.0.2.0/24", "filter/dns/192.0.2.0/24"},
		{"", "192.0.2.1/32", "filter/*/192.0.2.1/32"},
		{"", "0.0.0.0/0", "filter/*/0.0.0.0/0"},
		{"dns", "::/0", "filter/dns/::/0"},
		{"dns", "2001:db8::/32", "filter/dns/2001:db8::/32"},
		{"dns", "2001:db8::1/128", "filter/dns/2001:db8::1/128"},
	};
	char key[MODEL_KEY_MAX];

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct model_filter f = a_filter(row[i].service, row[i].prefix), back;
		uint8_t buf[RECORD_VALUE_MAX];
		int len = model_filter_encode(&f, buf, sizeof(buf));

		assert_true(len > 0);
		assert_int_equal(model_filter_decode(buf, (size_t)len, &back), 0);
		assert_memory_equal(&f, &back, sizeof(f));
		assert_string_equal(model_filter_key(&f, key), row[i].key);
		for (int cut = 0; cut < len; cut++)
			assert_int_equal(model_filter_decode(buf, (size_t)cut, &back), -EBADMSG);
	}
}

static void test_filter_when_a_rule_is_broken_then_ebadmsg(void **state)
{
	uint8_t buf[RECORD_VALUE_MAX];
	struct model_filter f;

	(void)state;
	f = a_filter("dns", "192.0.2.0/24");
	f.verb = 0;
	assert_int_equal(model_filter_encode(&f, buf, sizeof(buf)), -EBADMSG);
	f = a_filter("dns", "192.0.2.0/24");
	f.verb = 3;
	assert_int_equal(model_filter_encode(&f, buf, sizeof(buf)), -EBADMSG);
	f = a_filter("dns", "192.0.2.0/24");
	f.prefix.addr.b[15] = 1;
	assert_int_equal(model_filter_encode(&f, buf, sizeof(buf)), -EBADMSG);
	f = a_filter("dns", "192.0.2.0/24");
	f.prefix.bits = 90;
	assert_int_equal(model_filter_encode(&f, buf, sizeof(buf)), -EBADMSG);
	f = a_filter("dns", "2001:db8::/32");
	f.prefix.bits = 129;
	assert_int_equal(model_filter_encode(&f, buf, sizeof(buf)), -EBADMSG);
	f = a_filter("", "2001:db8::/32");
	f.service[0] = 'N';
	assert_int_equal(model_filter_encode(&f, buf, sizeof(buf)), -EBADMSG);
	f = a_filter("dns", "2001:db8::/32");
	assert_int_equal(model_filter_encode(&f, buf, 10), -EMSGSIZE);
}

enum section { CHOICE, FAILURES, ACCESS, FLOWS };

#define ROW(name, field, values, by_default, l4_proto, flags, help, section, effect)               \
	{name, POLICY_FORM(values), by_default, effect, section},
static const struct {
	const char *name, *form, *by_default, *effect;
	enum section section;
} table[] = {POLICY_TABLE(ROW)};

static void put_section(FILE *f, enum section section, const char *heading)
{
	fprintf(f, "%s\n| policy | default | effect |\n|---|---|---|\n", heading);
	for (size_t i = 0; i < COUNT(table); i++) {
		if (table[i].section != section)
			continue;
		fprintf(f, "| `%s=", table[i].name);
		for (const char *c = table[i].form; *c; c++) {
			if (*c == '|')
				fputs("`, `", f);
			else
				fputc(*c, f);
		}
		fprintf(f, "` | %s | %s |\n", table[i].by_default, table[i].effect);
	}
}

static void put_policies(FILE *f)
{
	put_section(f, CHOICE, "## Choosing a backend\n");
	put_section(f, FAILURES, "\n## Failures\n");
	fputs("\n"
	      "With `panic=P`, failing backends also receive traffic when less than P percent "
	      "of the backends pass their checks. The failing backends' share grows from "
	      "almost\n"
	      "nothing just below P to their full weight when no backend passes. The passing "
	      "percentage is calculated by weight over all regions, and excludes drained "
	      "backends\n"
	      "and nodes that are down. A backend whose process or address is gone is never "
	      "used. Without `panic`, the VIP of a service with no passing backend is "
	      "withdrawn.\n",
	      f);
	put_section(f, ACCESS,
		    "\n## Rate limits and access\n\n"
		    "Each edge node enforces rate limits independently. IPv4, IPv6 and each port "
		    "sub-range (`backend add --ports`) have separate limits. See the "
		    "[examples](../how-to/rate-limits-and-filters.md).\n");
	put_section(f, FLOWS, "\n## Flows and packets\n");
}

static void test_page_when_generated_then_it_equals_the_manual(void **state)
{
	(void)state;
	assert_generated("docs/reference/policies.md",
			 "<!-- Generated from edge/model/policy_table.h. To update: UPDATE=1 "
			 "build/std/tests/unit/edge/test_model_policy -->\n\n",
			 put_policies);
}

/* Sets a policy to its longest value, other than the default. */
static void set_longest(struct model_service *s, size_t row)
{
	char values[128], text[160], *rest = values;
	const char *value;

	snprintf(values, sizeof(values), "%s|1000000000|604800|65537|3600|128|100|32|ams:30|http",
		 table[row].form);
	while ((value = strsep(&rest, "|"))) {
		struct model_service was = *s;

		snprintf(text, sizeof(text), "%s=%s", table[row].name, value);
		if (!model_policy_set(s, text, NULL) &&
		    (s->hash != was.hash || s->dials[0] != was.dials[0] ||
		     s->check[0] != was.check[0] ||
		     memcmp(&s->policy, &was.policy, sizeof(was.policy)) != 0))
			return;
	}
	fail_msg("no value for %s", table[row].name);
}

static void test_service_when_largest_with_every_policy_then_it_fits_a_record(void **state)
{
	struct model_service s = {.created = UINT64_MAX}, back;
	char text[MODEL_POLICY_TEXT_MAX];
	uint8_t buf[RECORD_VALUE_MAX];
	int len;

	(void)state;
	memset(s.name, 'a', sizeof(s.name) - 1);
	for (uint8_t i = 1; i <= MODEL_VIPS_MAX; i++)
		s.vip[s.vip_count++] = (struct ip_addr){{0x20, 0x01, 0x0d, 0xb8, [15] = i}};
	for (uint16_t port = 1000; port < 1000 + MODEL_PORTS_MAX; port++)
		s.port[s.port_count++] = (struct model_port){IPPROTO_TCP, {port, port}, 0};
	assert_int_equal(COUNT(table), MODEL_POLICIES_MAX);
	for (size_t i = 0; i < COUNT(table); i++)
		set_longest(&s, i);
	assert_true(strlen(model_policy_text(&s, text)) < sizeof(text) - 1);
	len = model_service_encode(&s, buf, sizeof(buf));
	assert_true(len > 0);
	assert_int_equal(model_service_decode(buf, (size_t)len, &back), 0);
	assert_memory_equal(&back.policy, &s.policy, sizeof(s.policy));
	assert_int_equal(back.policy.reset_after_s, 3600);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_policy_set_when_all_then_shown_and_carried),
		cmocka_unit_test(test_policy_set_when_taken_back_then_as_if_never_set),
		cmocka_unit_test(test_policy_set_when_a_time_has_a_unit_then_stored_in_seconds),
		cmocka_unit_test(test_dial_when_set_then_other_regions_keep_theirs),
		cmocka_unit_test(test_policy_set_when_bad_then_says_what),
		cmocka_unit_test(test_policy_check_when_it_fits_no_port_then_einval),
		cmocka_unit_test(test_service_decode_when_policy_is_odd_then_by_rule),
		cmocka_unit_test(test_filter_when_carried_then_the_same),
		cmocka_unit_test(test_filter_when_a_rule_is_broken_then_ebadmsg),
		cmocka_unit_test(test_page_when_generated_then_it_equals_the_manual),
		cmocka_unit_test(test_service_when_largest_with_every_policy_then_it_fits_a_record),
	};

	return cmocka_run_group_tests_name("model_policy", tests, NULL, NULL);
}
