/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The table of backend settings, and the values that settings and policies accept. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cmd/rpc/args.h"
#include "cmd/rpc/containers.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static void must_have(const struct model_backend *b, const struct model_setting *s,
		      const char *want)
{
	char text[MODEL_CHECK_TEXT_MAX];

	assert_string_equal(model_setting_text(b, s, text) ? text : "", want);
}

static void test_setting_when_typed_then_canonical_or_refused(void **state)
{
	static const char *const rows[][3] = {
		{"standby", "TRUE", "yes"},
		{"outbound", "On", "yes"},
		{"follow_host", "false", ""},
		{"standby", "1"},
		{"standby", ""},
		{"weight", "1k", "1000"},
		{"weight", "2k"},
		{"weight", "40%"},
		{"weight", "off"},
		{"max_conns", "10M", "10000000"},
		{"max_conns", "No", ""},
		{"max_conns", "11M"},
		{"max_conns", "5m"},
		{"max_conns", "k"},
		{"max_conns", "-1"},
		{"max_conns", "18446744073709552k"},
		{"proxy", "localhost:80,90-99", "127.0.0.1:80,90-99"},
		{"proxy", "localhost1:80"},
		{"proxy", "localhost"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		const struct model_setting *s = model_setting_find(rows[i][0]);
		struct model_backend b = model_backend_default();

		if (!ctl_setting_parse(&b, s, rows[i][1], NULL) != !!rows[i][2])
			fail_msg("%s = %s", s->key, rows[i][1]);
		if (rows[i][2])
			must_have(&b, s, rows[i][2]);
	}
}

static void test_policy_when_typed_then_canonical_or_refused(void **state)
{
	static const char *const rows[][2] = {
		{"pps=1G", " pps=1000000000"},
		{"pps=2G"},
		{"pps=40%"},
		{"pps=False", ""},
		{"spill=40%", " spill=40"},
		{"spill=101%"},
		{"prefix4=24%"},
		{"reject=true", " reject=on"},
		{"reject=NO", ""},
		{"return=yes"},
		{"dial=fra:0%,ams:40%", " dial=ams:40,fra:0"},
		{"dial=ams:40%%"},
	};
	char text[MODEL_POLICY_TEXT_MAX];

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct model_service s = {0};

		assert_int_equal(model_policy_set(&s, rows[i][0], NULL), rows[i][1] ? 0 : -EINVAL);
		assert_string_equal(model_policy_text(&s, text) + strlen("hash=5tuple"),
				    rows[i][1] ?: "");
	}
}

static void test_backend_when_on_localhost_then_proxy_is_suggested(void **state)
{
	const struct ctl_args a = {.service = "web", .addr = "localhost:80"};
	struct model_backend b;
	struct err e;

	(void)state;
	assert_int_equal(ctl_args_backend(&a, &b, &e), -EINVAL);
	assert_non_null(strstr(e.text, "for loopback, use publish --proxy"));
}

/* Returns the settings that edged reads. */
static struct model_backend report(const struct model_backend *b, msgpack_sbuffer *out)
{
	struct container_entry en = {.container.name = "box", .settings = *b};
	struct container_report r = {.entry = &en, .count = 1};

	msgpack_sbuffer_clear(out);
	ctl_containers_pack(&r, out);
	assert_int_equal(ctl_containers_read((uint8_t *)out->data, out->size, &r, NULL), 0);
	en = r.entry[0];
	free(r.entry);
	return en.settings;
}

static void test_each_setting_when_copied_stored_or_sent_then_kept(void **state)
{
	static const char *const example[] = {
		[SETTING_LIMIT] = "7",		[SETTING_SWITCH] = "yes",
		[SETTING_FLAG] = "yes",		[SETTING_RANGE] = "5-9",
		[SETTING_WEIGHT] = "300",	[SETTING_CHECK] = "tcp",
		[SETTING_QUIC_ID] = "00b2c3d4", [SETTING_WATCH] = "unit:a",
		[SETTING_TARGET] = "[::1]:81"};
	const struct ctl_args base = {.has = CTL_BIT(proxy),
				      .service = "web",
				      .addr = "10.0.0.1:80",
				      .proxy = "[::1]:80"};
	char want[MODEL_CHECK_TEXT_MAX];
	uint8_t buf[RECORD_VALUE_MAX];
	msgpack_sbuffer out = {0};

	(void)state;
	for (const struct model_setting *s = model_settings; s->key; s++) {
		struct model_backend b, got;
		struct ctl_args a = {0};
		int len;

		assert_int_equal(ctl_args_backend(&base, &b, NULL), 0);
		got = b;
		assert_int_equal(ctl_setting_parse(&b, s, example[s->kind], NULL), 0);
		assert_true(model_setting_text(&b, s, want));
		model_setting_copy(&got, &b, s->key);
		must_have(&got, s, want);

		len = model_backend_encode(&b, buf, sizeof(buf));
		assert_true(len > 0);
		assert_int_equal(model_backend_decode(buf, (size_t)len, &got), 0);
		must_have(&got, s, want);

		got = report(&b, &out);
		must_have(&got, s, s->is_label ? want : "");

		got = model_backend_default();
		ctl_args_put_settings(&a, &b);
		assert_false(a.has & ~ctl_signature_find("backend.add")->takes);
		assert_int_equal(ctl_args_backend_edit(&a, &got, NULL), 0);
		must_have(&got, s, s->is_in_files ? want : "");
	}
	msgpack_sbuffer_destroy(&out);
}

static void test_report_when_packed_then_ends_as_older_releases_expect(void **state)
{
	const struct model_backend b = {.is_outbound = true, .intake = {9, 3}};
	msgpack_sbuffer out = {0};

	(void)state;
	report(&b, &out);
	assert_memory_equal(out.data + out.size - 8, "none\xc3\xc2\x09\x03", 8);
	msgpack_sbuffer_destroy(&out);
}

static void test_edit_when_applied_then_whole_or_not_at_all(void **state)
{
	struct ctl_args a = {.has = CTL_BIT(no_outbound) | CTL_BIT(service_ports) | CTL_BIT(proxy) |
				    CTL_BIT(max_conns),
			     .proxy = "[::1]:80",
			     .max_conns = "x"};
	struct model_backend b = {.weight = 7, .is_outbound = true, .has_proxy_protocol = true};

	(void)state;
	assert_int_equal(ctl_args_backend_edit(&a, &b, NULL), -EINVAL);
	assert_true(b.is_outbound);
	a.max_conns[0] = '5';
	assert_int_equal(ctl_args_backend_edit(&a, &b, NULL), 0);
	assert_true(b.weight == 7 && b.is_portless && b.intake.max_conns == 5);
	assert_false(b.is_outbound || b.has_proxy_protocol);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_setting_when_typed_then_canonical_or_refused),
		cmocka_unit_test(test_policy_when_typed_then_canonical_or_refused),
		cmocka_unit_test(test_backend_when_on_localhost_then_proxy_is_suggested),
		cmocka_unit_test(test_each_setting_when_copied_stored_or_sent_then_kept),
		cmocka_unit_test(test_report_when_packed_then_ends_as_older_releases_expect),
		cmocka_unit_test(test_edit_when_applied_then_whole_or_not_at_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
