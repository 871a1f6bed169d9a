/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A value cannot end its log field, add a field or a line, or send a control sequence to a terminal. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "edge/base/log.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

__attribute__((format(printf, 1, 2))) static const char *format(const char *fmt, ...)
{
	static char line[LOG_LINE_MAX];
	va_list ap;

	va_start(ap, fmt);
	log_format(line, fmt, ap);
	va_end(ap);
	return line;
}

static void test_format_when_value_is_quoted_then_it_stays_inside(void **state)
{
	static const char *const row[][2] = {
		{"plain text", "why=\"plain text\""},
		{"", "why=\"\""},
		{"no\" state=passing x=\"", "why=\"no\\\" state=passing x=\\\"\""},
		{"ends in \\", "why=\"ends in \\\\\""},
		{"\033[2J\r\n\t\177", "why=\"\\x1b[2J\\x0d\\x0a\\x09\\x7f\""},
		{"Z\xc3\xbcrich \xe2\x82\xac \xf0\x9f\x8c\x8d",
		 "why=\"Z\xc3\xbcrich \xe2\x82\xac \xf0\x9f\x8c\x8d\""},
		{"\xc2\x9b \x9b", "why=\"\\xc2\\x9b \\x9b\""},
		{"\xc0\xa2 \xed\xa0\x80", "why=\"\\xc0\\xa2 \\xed\\xa0\\x80\""},
		{"\xe2\x80\xa8", "why=\"\\xe2\\x80\\xa8\""},
		{"\xe2\x82", "why=\"\\xe2\\x82\""},
		{"%s%n", "why=\"%s%n\""},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++)
		assert_string_equal(format("why=\"%s\"", row[i][0]), row[i][1]);
}

static void test_format_when_value_is_not_quoted_then_it_adds_no_field(void **state)
{
	(void)state;
	assert_string_equal(format("if=%s up=%d", "eth0", 1), "if=eth0 up=1");
	assert_string_equal(format("if=%s up=%d", "a up=0", 1), "if=\"a up=0\" up=1");
	assert_string_equal(format("if=%s", "a\"\n"), "if=\"a\\\"\\x0a\"");
	assert_string_equal(format("at=%s:%u", "a b", 53u), "at=a\\x20b:53");
	assert_string_equal(
		format("a=%llu%% b=%.1f c=\"%.*s\" d=%c", 1ull << 40, 0.5, 2, "x\"y", 0),
		"a=1099511627776% b=0.5 c=\"x\\\"\" d=\"\\x00\"");
}

/* Reads a quoted value as a log parser would. Returns the text after the closing quote. */
static const char *unquote(const char *s, char *value)
{
	assert_int_equal(*s++, '"');
	while (*s != '"') {
		assert_true((unsigned char)*s >= ' ' && *s != 0x7f);
		if (s[0] == '\\' && s[1] == 'x') {
			*value++ = (char)strtol((const char[]){s[2], s[3], 0}, NULL, 16);
			s += 4;
		} else {
			s += *s == '\\';
			*value++ = *s++;
		}
	}
	*value = 0;
	return s + 1;
}

static void test_format_when_value_is_random_then_a_parser_recovers_it(void **state)
{
	unsigned int seed = 1;

	(void)state;
	for (int round = 0; round < 4000; round++) {
		size_t len = (size_t)rand_r(&seed) % (round % 8 ? 64 : 2 * LOG_LINE_MAX);
		char value[2 * LOG_LINE_MAX], parsed[LOG_LINE_MAX];
		const char *line, *rest;

		for (size_t i = 0; i < len; i++)
			value[i] = (char)(round % 3 ? 1 + rand_r(&seed) % 255
						    : "\"\\ a"[rand_r(&seed) % 4]);
		value[len] = 0;
		line = format("why=\"%s\" n=%d", value, 7);
		rest = unquote(line + strlen("why="), parsed);
		if (strlen(line) < LOG_LINE_MAX - 8) {
			assert_string_equal(parsed, value);
			assert_string_equal(rest, " n=7");
		} else { /* truncated */
			assert_memory_equal(parsed, value, strlen(parsed));
			assert_memory_equal(rest, " n=7", strlen(rest));
		}
	}
}

static void test_log_when_any_module_writes_then_values_are_escaped(void **state)
{
	int file = memfd_create("log", 0), saved = dup(STDERR_FILENO);
	char text[512] = "";

	(void)state;
	dup2(file, STDERR_FILENO);
	agent_log("info", "e", "v=\"%s\"", "\"\n");
	keeper_log("info", "e", "v=\"%s\"", "\"\n");
	ctl_log("info", "e", "v=\"%s\"", "\"\n");
	edged_log("info", "e", "v=\"%s\"", "\"\n");
	monitor_log("info", "e", "v=\"%s\"", "\"\n");
	log_startup_error("edged", "got \"\033[2J\"");
	dup2(saved, STDERR_FILENO);
	assert_true(pread(file, text, sizeof(text) - 1, 0) > 0);
	close(file);
	close(saved);
	assert_string_equal(text, "info agent e v=\"\\\"\\x0a\"\n"
				  "info edgefwd e v=\"\\\"\\x0a\"\n"
				  "info ctl e v=\"\\\"\\x0a\"\n"
				  "info edged e v=\"\\\"\\x0a\"\n"
				  "info monitor e v=\"\\\"\\x0a\"\n"
				  "edged: got \"\\x1b[2J\"\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_format_when_value_is_quoted_then_it_stays_inside),
		cmocka_unit_test(test_format_when_value_is_not_quoted_then_it_adds_no_field),
		cmocka_unit_test(test_format_when_value_is_random_then_a_parser_recovers_it),
		cmocka_unit_test(test_log_when_any_module_writes_then_values_are_escaped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
