/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Patterns of checks mean what regcomp(3) of this system says, and cost little whatever they are. */
#include <errno.h>
#include <regex.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "edge/model/pattern.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))
#define BODY 16384	/* what a check looks at, at most */
#define CPU_MS_MAX 2000 /* with sanitizers; 20 without */

/* Both refuse the pattern, or both find it in the data, or neither. */
static void compare(const char *text, const char *data, size_t len)
{
	regmatch_t part = {.rm_so = 0, .rm_eo = (regoff_t)len};
	struct pattern *p = NULL;
	struct err e = {0};
	regex_t re;
	int rc = regcomp(&re, text, REG_EXTENDED | REG_NEWLINE);
	int expected = rc ? -1 : !regexec(&re, data, 1, &part, REG_STARTEND);
	int got = pattern_compile(text, &p, &e) ? -1 : pattern_match(p, data, len);

	if (!rc)
		regfree(&re);
	pattern_free(p);
	if (got != expected)
		fail_msg("'%s' on %zu bytes '%s': got %d (%s), want %d", text, len, data, got,
			 e.text, expected);
}

static void test_pattern_when_ordinary_then_as_regcomp(void **state)
{
	static const char *const patterns[] = {
		"ok",
		"^ok$",
		"^ok",
		"ok$",
		"OK|up|ready",
		"^(OK|UP)( |$)",
		"\"status\": *\"(ok|up)\"",
		"\"status\":\"[a-z]+\"",
		"status[\"' ]*[:=]",
		"^HTTP/1\\.[01] (200|204)",
		"a{2}b",
		"[0-9]{1,3}% free",
		"^[^#]*ready",
		"[[:digit:]]+ connections",
		"^[[:space:]]*$",
		".*",
		"^.+$",
		"\\{.*\\}",
		"<title>[^<]+</title>",
		"v[0-9]+(\\.[0-9]+)*",
		"\\bok\\b",
		"\\<up\\>",
		"\\w+@\\w+",
		"\\S+\\s\\S+",
		"\\$[0-9]",
		"(^|,)up(,|$)",
		"()",
		"a||b",
		"(|up)$",
		"[]a]",
		"[^]a]",
		"[a-]",
		"[\\n]",
		"\\d",
		"a)",
		"x*",
		"(a+b?)*c",
		"^\\+PONG",
		"NOERROR|REFUSED",
		"([a-z]+ ){2,}up",
		"(",
		"[",
		"*a",
		"a{",
		"a{2,1}",
		"[b-a]",
		"[[:foo:]]",
		"^*",
		"+",
		"a|*b",
		"ok{,}",
		"a{1\\,2}b",
		"a{}",
		"a{\\}",
		"([a-z]+ ?){1,32}more",
		"^([a-z]+ ?){3}more",
		"^(\\w+\\s*){32}",
		"^(a|^|\\>){3}b",
		"^((a|b){2})+ ",
	};
	static const char *const data[] = {
		"",
		"ok",
		"ok\n",
		"not ok\nup",
		"{\"status\": \"ok\"}",
		"{\"status\":\"up\",\"n\":12}",
		"HTTP/1.1 200 OK\r\nServer: a.b-1.20.3\r\n\r\n<title>ready</title>",
		"aab 97% free",
		"# ready\n12 connections, up, $5",
		"\n \t\n",
		"me@example is up",
		"+PONG\r\n",
		"a)d\\]n",
		"ok\r\nall services are running as they should be and more ok\r\n",
	};

	(void)state;
	for (size_t i = 0; i < COUNT(patterns); i++)
		for (size_t k = 0; k < COUNT(data); k++)
			compare(patterns[i], data[k], strlen(data[k]));
}

static void test_pattern_when_any_then_as_regcomp(void **state)
{
	static const char *const part[] = {
		"a",
		"b",
		"a",
		"b",
		"c",
		"-",
		"_",
		" ",
		"0",
		".",
		"*",
		"+",
		"?",
		"|",
		"(",
		")",
		"(",
		")",
		"^",
		"$",
		"[ab]",
		"[^a]",
		"[a-c]",
		"[]a]",
		"[^]a]",
		"[a-]",
		"[-a]",
		"[[:alpha:]]",
		"[[:space:]_]",
		"[^[:digit:]]",
		"[\\n]",
		"[[.a.]-c]",
		"[[=b=]]",
		"[a-b-c]",
		"[c-a]",
		"\\w",
		"\\W",
		"\\s",
		"\\S",
		"\\b",
		"\\B",
		"\\<",
		"\\>",
		"\\`",
		"\\'",
		"\\.",
		"\\n",
		"\\d",
		"\\(",
		"{2}",
		"{1,3}",
		"{,2}",
		"{0}",
		"{2,}",
		"{0,1}",
		"{,}",
		"{3,4}",
		"]",
		"}",
		"/",
		":",
		"#",
	};
	static const char byte[] = "aaabbbcc\n\n _-0.\0\x80\xe9()*nd\\]\r";
	const char *given = getenv("SEED");
	unsigned seed = given ? (unsigned)atoi(given) : (unsigned)time(NULL);

	(void)state;
	print_message("SEED=%u\n", seed);
	srand(seed);
	for (size_t i = 0; i < 20000; i++) {
		char text[96] = "", data[12] = "";
		size_t parts = 1 + (size_t)rand() % 8, len = (size_t)rand() % 11, at = 0;

		while (parts--) {
			const char *next = part[(size_t)rand() % COUNT(part)];

			if (*next != '{' || !strchr(text, '{'))
				at += (size_t)snprintf(text + at, sizeof(text) - at, "%s", next);
		}
		for (size_t k = 0; k < len; k++)
			data[k] = byte[(size_t)rand() % (sizeof(byte) - 1)];
		compare(text, data, len);
	}
}

static double cpu_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &ts);
	return (double)ts.tv_sec * 1e3 + (double)ts.tv_nsec / 1e6;
}

static void test_pattern_when_wicked_then_cheap(void **state)
{
	static const struct {
		const char *text;
		int expected;
	} row[] = {
		{"a++++++++++++++++++++++++++++++++++++++++++++++++++++++++++++++++++++++++", 1},
		{"(((((((((((((((((((((((a+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+x", 0},
		{"((((((((((((((((((((a|b)*)*)*)*)*)*)*)*)*)*)*)*)*)*)*)*)*)*)*)*)x", 0},
		{"a+b", 0}, /* from each of its bytes to the end */
		{"(a*a*)*(a*a*)*(a*a*)*(a*a*)*x", 0},
		{"(a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?){32}x", 0},
		{"(a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?a?){32}$", 1},
		{"(a*************************************************************b*){32}x", 0},
		{"([a-z]+ ?){1,32}more", 0},
	};
	char *body = malloc(BODY);

	(void)state;
	assert_non_null(body);
	memset(body, 'a', BODY);
	for (size_t i = 0; i < COUNT(row); i++) {
		double begin = cpu_ms();
		struct pattern *p;
		struct err e;

		assert_int_equal(pattern_compile(row[i].text, &p, &e), 0);
		assert_int_equal(pattern_match(p, body, BODY), row[i].expected);
		pattern_free(p);
		if (cpu_ms() - begin > CPU_MS_MAX)
			fail_msg("'%s' took %.0f ms", row[i].text, cpu_ms() - begin);
	}
	free(body);
}

static void test_pattern_when_counted_then_exact_at_each_bound(void **state)
{
	char text[32], data[2 * 34 + 1] = "";

	(void)state;
	for (size_t n = 0; n <= 33; n++) {
		for (unsigned min = 0; min <= 32; min += 8) {
			snprintf(text, sizeof(text), "^(ab){%u,}$", min);
			compare(text, data, 2 * n);
			for (unsigned max = min; max <= 32; max += 4) {
				snprintf(text, sizeof(text), "^(ab){%u,%u}$", min, max);
				compare(text, data, 2 * n);
			}
		}
		memcpy(data + 2 * n, "ab", 2);
	}
}

static void test_pattern_when_past_a_limit_then_refused(void **state)
{
	static const char *const text[] = {"a{33}", "a{1,99999999999}", "a{2}b{2}", "(a)\\1"};
	struct pattern *p;

	(void)state;
	for (size_t i = 0; i < COUNT(text); i++)
		assert_int_equal(pattern_compile(text[i], &p, NULL), -EINVAL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_pattern_when_ordinary_then_as_regcomp),
		cmocka_unit_test(test_pattern_when_any_then_as_regcomp),
		cmocka_unit_test(test_pattern_when_wicked_then_cheap),
		cmocka_unit_test(test_pattern_when_counted_then_exact_at_each_bound),
		cmocka_unit_test(test_pattern_when_past_a_limit_then_refused),
	};

	return cmocka_run_group_tests_name("pattern", tests, NULL, NULL);
}
