/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Durations as operators type them. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "edge/base/duration.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static void test_parse_when_valid_then_exact_and_printed_back(void **state)
{
	static const struct {
		const char *text;
		uint64_t ms;
		const char *printed;
	} row[] = {{"90", 90000, "90s"},
		   {"500ms", 500, "500ms"},
		   {"60s", 60000, "1m"},
		   {"5m", 300000, "5m"},
		   {"1h30m", 5400000, "90m"},
		   {"7d", 604800000, "7d"},
		   {"1d1h1m1s1ms", 90061001, "90061001ms"}};
	char text[DURATION_TEXT_MAX];
	uint64_t ms;

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		assert_int_equal(duration_parse_ms(row[i].text, row[i].ms - 1, &ms), -EINVAL);
		assert_int_equal(duration_parse_ms(row[i].text, row[i].ms, &ms), 0);
		assert_int_equal(ms, row[i].ms);
		assert_string_equal(duration_text(ms, text), row[i].printed);
	}
	assert_int_equal(duration_parse_s("1500ms", 10, &ms), -EINVAL);
	assert_int_equal(duration_parse_s("2000ms", 10, &ms), 0);
	assert_int_equal(ms, 2);
}

static void test_parse_when_malformed_or_too_large_then_refused(void **state)
{
	static const char *const bad[] = {"",
					  "s",
					  "-5",
					  "+5",
					  " 5",
					  "5 s",
					  "5x",
					  "1.5s",
					  "1h30",
					  "30m1h",
					  "1s1s",
					  "0x10",
					  "18446744073709551616ms",
					  "18446744073709552s",
					  "1s18446744073709551615ms"};
	uint64_t ms = 7;

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++)
		if (duration_parse_ms(bad[i], UINT64_MAX, &ms) != -EINVAL || ms != 7)
			fail_msg("'%s' was accepted", bad[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_parse_when_valid_then_exact_and_printed_back),
		cmocka_unit_test(test_parse_when_malformed_or_too_large_then_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
