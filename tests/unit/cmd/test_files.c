/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Files as people save them, and what they declare. */
#include <errno.h>
#include <iconv.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "cmd/files/declared.h"
#include "cmd/files/reader.h"
#include "tests/unit/cmd/declared_random.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static char path[64];

static int setup(void **state)
{
	int fd;

	(void)state;
	snprintf(path, sizeof(path), "/tmp/edge-files-XXXXXX");
	fd = mkstemp(path);
	return fd < 0 ? -1 : close(fd);
}

static int teardown(void **state)
{
	(void)state;
	return unlink(path);
}

static void save(const char *text, size_t len)
{
	FILE *f = fopen(path, "w");

	assert_int_equal(fwrite(text, 1, len, f), len);
	fclose(f);
}

/* ---- the reader: "[section]", "key=value", "LINE!fault", one a line */

static char seen[4096];

static void on_item(const struct files_item *it, void *arg)
{
	size_t len = strlen(seen);

	(void)arg;
	if (it->key)
		snprintf(seen + len, sizeof(seen) - len, "%s=%s\n", it->key, it->value);
	else
		snprintf(seen + len, sizeof(seen) - len, "[%s]\n", it->section);
}

static void on_fault(int line, const char *text, void *arg)
{
	size_t len = strlen(seen);

	(void)arg;
	snprintf(seen + len, sizeof(seen) - len, "%d!%s\n", line, text);
}

static const char *read_bytes(const char *text, size_t len)
{
	const struct files_sink sink = {.item_cb = on_item, .fault_cb = on_fault};
	struct err e = {0};

	save(text, len);
	seen[0] = 0;
	if (files_read(path, &sink, &e))
		snprintf(seen, sizeof(seen), "%s", e.text + strlen(path));
	return seen;
}

#define PLAIN                                                                                      \
	"[service dns]\nvip = 192.0.2.53\nport = udp/53\n\n[backend dns 10.0.0.5:5353]\nweight = " \
	"100\n"
#define SEEN "[service dns]\nvip=192.0.2.53\nport=udp/53\n[backend dns 10.0.0.5:5353]\nweight=100\n"

/* Lines of PLAIN end otherwise. */
static void with_ends(const char *end, char buf[512])
{
	size_t len = 0;

	for (const char *p = PLAIN; *p; p++) {
		const char one[2] = {*p};

		len += (size_t)snprintf(buf + len, 512 - len, "%s", *p == '\n' ? end : one);
	}
}

static void test_read_when_saved_in_another_way_then_the_same(void **state)
{
	static const char *const same[] = {
		PLAIN,
		"\xef\xbb\xbf" PLAIN,
		PLAIN "\x1a",
		/* no last end of line, letter case, blanks, tabs */
		"[SERVICE  dns]\nVIP=192.0.2.53\n\tPort\t=\tudp/53\t\n  [ Backend dns "
		"10.0.0.5:5353 ]  \nWeight=100",
		/* comments, in Windows-1252 too */
		"# f\xfcr dns\n[service dns] ; a\nvip = 192.0.2.53 # caf\xe9\nport = udp/53\t;b\n"
		"  ;c\n[backend dns 10.0.0.5:5353]\nweight = 100 # = 1\n",
		/* quotes, plain and typographic */
		"[service dns]\nvip = \"192.0.2.53\"\nport = 'udp/53' # x\n[backend dns "
		"10.0.0.5:5353]\n"
		"weight = \u201c100\u201d\n",
		/* no-break blanks, a mark in the middle */
		"[service\u00a0dns]\nvip\u00a0=\u00a0192.0.2.53\u00a0\nport = "
		"udp/53\n\ufeff[backend dns\u202f10.0.0.5:5353]\nweight = 100\n",
		/* : for = */
		"[service dns]\nvip: 192.0.2.53\nport: udp/53\n[backend dns "
		"10.0.0.5:5353]\nweight: 100\n",
	};
	static const char *const end[] = {"\r\n", "\r", "\r\r\n", "\n\n"};
	char buf[512];

	(void)state;
	for (size_t i = 0; i < COUNT(same); i++)
		assert_string_equal(read_bytes(same[i], strlen(same[i])), SEEN);
	for (size_t i = 0; i < COUNT(end); i++) {
		with_ends(end[i], buf);
		assert_string_equal(read_bytes(buf, strlen(buf)), SEEN);
	}
}

static void test_read_when_utf16_or_32_then_the_same(void **state)
{
	static const struct {
		const char *name, *mark;
		size_t mark_len;
	} row[] = {
		{"UTF-16LE", "\xff\xfe", 2},
		{"UTF-16BE", "\xfe\xff", 2},
		{"UTF-16LE", "", 0},
		{"UTF-16BE", "", 0},
		{"UTF-32LE", "\xff\xfe\0\0", 4},
		{"UTF-32BE", "\0\0\xfe\xff", 4},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		char text[] = "# \u00fc\n" PLAIN, out[1024], *from = text,
		     *to = out + row[i].mark_len;
		size_t left = strlen(text), room = sizeof(out) - row[i].mark_len;
		iconv_t cd = iconv_open(row[i].name, "UTF-8");

		assert_true(cd != (iconv_t)-1);
		memcpy(out, row[i].mark, row[i].mark_len);
		assert_int_equal(iconv(cd, &from, &left, &to, &room), 0);
		iconv_close(cd);
		assert_string_equal(read_bytes(out, (size_t)(to - out)), SEEN);
	}
	assert_string_equal(read_bytes("\xff\xfe"
				       "a\0b",
				       5),
			    ": invalid UTF-16LE at byte 5; save the file as UTF-8");
}

static void test_read_when_quoted_then_kept_as_it_is(void **state)
{
	static const struct {
		const char *text, *want;
	} row[] = {
		{"a = \" b # c ; d \" # e\n", "a= b # c ; d \n"},
		{"a = \"say \"\"x\"\"\"\n", "a=say \"x\"\n"},
		{"a = 'it''s'\n", "a=it's\n"},
		{"a = \"\"\n", "a=\n"},
		{"a = \"x \u2013 y\"\n", "a=x \u2013 y\n"},
		{"a = x \u2013 y\n", "a=x - y\n"},
		{"a = x=\"y\"\n", "a=x=\"y\"\n"},
		{"a = x#y;z\n", "a=x#y;z\n"},
		{"a-b = 1\n", "a_b=1\n"},
		/* characters whose low byte is that of a quote, a blank, a = */
		{"a = \u0122\u0120\u013d\u0122\n", "a=\u0122\u0120\u013d\u0122\n"},
		{"[a [fd00::1]:53]\n", "[a [fd00::1]:53]\n"},
		{"[a [fd00::1]:53]; b]\n[c]#d\ne = [f];g\n", "[a [fd00::1]:53]\n[c]\ne=[f];g\n"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++)
		assert_string_equal(read_bytes(row[i].text, strlen(row[i].text)), row[i].want);
}

static void test_read_when_lines_are_wrong_then_each_is_told(void **state)
{
	static const char text[] =
		"[a\nb\nc = 1\nd = \"x\ne = 'x' y\nf = \xfc\ng = \x07\n[h] i\n= 1\nj = 2\n";
	static char longest[FILES_LINE_MAX + 64];

	(void)state;
	assert_string_equal(read_bytes(text, sizeof(text) - 1),
			    "1!line: got '[a', want [section] or KEY = VALUE\n"
			    "2!line: got 'b', want [section] or KEY = VALUE\n"
			    "c=1\n"
			    "4!line: got 'd = \"x', want a closing \"\n"
			    "5!line: got 'e = 'x' y', want nothing after the closing quote (write "
			    "an inner quote twice)\n"
			    "6!line: got byte 0xfc at column 5, want UTF-8 (only comments may use "
			    "another encoding)\n"
			    "7!line: got 'g = \\x07', want text without control characters (0x07)\n"
			    "8!line: got '[h] i', want nothing after the ]\n"
			    "=1\n"
			    "j=2\n");
	memset(longest, 'x', sizeof(longest));
	memcpy(longest, "a =", 3);
	read_bytes(longest, FILES_LINE_MAX);
	assert_int_equal(strlen(seen), FILES_LINE_MAX); /* less " =", with "=" and the end */
	read_bytes(longest, sizeof(longest));
	assert_non_null(strstr(seen, "', want at most 1000 bytes"));
}

static void test_read_when_too_large_then_refused(void **state)
{
	char *text = malloc(FILES_BYTES_MAX + 1);

	(void)state;
	memset(text, '\n', FILES_BYTES_MAX + 1);
	assert_string_equal(read_bytes(text, FILES_BYTES_MAX), "");
	assert_string_equal(read_bytes(text, FILES_BYTES_MAX + 1), ": longer than 16777216 bytes");
	free(text);
}

static void test_read_when_lines_end_with_cr_then_linear_time(void **state)
{
	static char text[400000];
	clock_t begin = clock();

	(void)state;
	memset(text, '\r', sizeof(text));
	text[sizeof(text) - 1] = 'x';
	assert_string_equal(read_bytes(text, sizeof(text)),
			    "400000!line: got 'x', want [section] or KEY = VALUE\n");
	assert_true(clock() - begin < 3 * CLOCKS_PER_SEC);
}

static void test_escape_when_bytes_are_unprintable_then_hex(void **state)
{
	static const struct {
		const char *text, *want;
		size_t cap;
	} row[] = {
		{"a\033[2J\n", "a\\x1b[2J\\x0a", 32},
		{"\xc2\x9b \x7f \xfc \u00fc", "\\xc2\\x9b \\x7f \\xfc \u00fc", 32},
		{"\033abcd", "\\x1ba", 6},
		{"ab\033", "ab", 6},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		char text[32];

		snprintf(text, sizeof(text), "%s", row[i].text);
		files_escape(text, row[i].cap);
		assert_string_equal(text, row[i].want);
	}
}

/* ---- what files declare */

static void read_declared(const char *text, struct declared *ret)
{
	struct err e = {0};

	save(text, strlen(text));
	*ret = (struct declared){0};
	if (declared_read(ret, path, &e))
		fail_msg("%s", e.text);
}

static void test_declared_when_good_then_the_models(void **state)
{
	static const char text[] =
		"[service dns]\nvip = 192.0.2.53, 2001:db8::53\nport = udp/53\nport = tcp/53-59\n"
		"pps = 1000\nreject = on\n"
		"[backend dns [fd00::5]:5353]\ncheck = dns:name=a.example\nweight = 20\n"
		"quic-id = 0badcafe\nunit = named.service\nports = 53\n"
		"[filter dns]\ndeny = 203.0.113.0/24 198.51.100.7\nwhy = \"too many\"\n"
		"[filter]\nallow = 2001:db8::/32\n"
		"why = \"caf\xe2\x80\x8d\xe2\x80\x8c\xc3\xa9\xe2\x80\x8e\"\n"; /* two joiners and a mark */
	struct declared d;
	char buf[MODEL_CHECK_TEXT_MAX];

	(void)state;
	read_declared(text, &d);
	assert_null(d.faults);
	assert_int_equal(d.count, 5);
	assert_int_equal(d.thing[0].service.vip_count, 2);
	assert_int_equal(d.thing[0].service.port_count, 2);
	assert_int_equal(d.thing[0].service.policy.pps, 1000);
	assert_true(d.thing[0].service.policy.is_rejecting);
	assert_string_equal(model_declared_name(&d.thing[1], buf), "backend dns [fd00::5]:5353");
	assert_string_equal(model_check_text(&d.thing[1].backend.check, buf), "dns:name=a.example");
	assert_int_equal(d.thing[1].backend.weight, 20);
	assert_int_equal(d.thing[1].backend.quic_id, 0x0badcafe);
	assert_int_equal(d.thing[1].backend.ports.hi, 53);
	assert_string_equal(d.thing[1].backend.watch, "unit:named.service");
	assert_string_equal(model_declared_name(&d.thing[3], buf), "filter dns 198.51.100.7/32");
	assert_string_equal(d.thing[2].filter.why, "too many");
	assert_string_equal(d.thing[3].filter.why, "too many");
	assert_string_equal(d.thing[4].filter.why, "caf\xc3\xa9???"); /* as its record says it */
	assert_int_equal(d.at[3].line, 14);
	declared_free(&d);
}

static void test_declared_when_wrong_then_all_faults_with_their_lines(void **state)
{
	static const char text[] =
		"x = 1\n"
		"[service Dns_1]\n"
		"[service web]\nvip = 1.2.3\nport = http\ncolour = red\npps = 0\npps = 5\n"
		"[service a]\nport = tcp/80\n"
		"[service b]\nvip = 192.0.2.1\nport = tcp/80\nhash = packet\n"
		"[backend web 127.0.0.1:80]\n"
		"[backend web fd00::1:80]\n"
		"[backend web 10.0.0.1:80]\nweight = 0\ncheck = ping\nunit = a\npid = 5\n"
		"[filter web]\ndeny = 10.0.0.1/8\nblock = 1\n"
		"[server]\nport = 1\n"
		"[filter]\ndeny = 10.0.0.1\ndeny = 10.0.0.1/32\n";
	static const char *const want[] = {
		":1: x: got '1', want a [section] before the first key\n",
		":2: service: got 'dns_1', want a name of 1 to 31 characters",
		":4: vip: got '1.2.3', want shared, shared6, or an address other than loopback\n",
		":5: port: got 'http', want udp/PORT, tcp/PORT or a range",
		":6: key: got 'colour', want vip, port, edge or a policy such as ",
		":7: policy pps: got '0', want 1 to 1000000000 packets per second, or off\n",
		":8: pps: got '5', want this key only once\n",
		":9: the service has no VIP; ",
		":11: policy hash=packet: ",
		(":15: backend: got '127.0.0.1:80', want an address that other hosts can reach; "
		 "give loopback as the key proxy\n"),
		":16: backend: got 'fd00::1:80', want ADDRESS:PORT, or [ADDRESS]:PORT for IPv6; ",
		":18: weight: got '0', want a number from 1 to 1000\n",
		":19: check: got 'ping', want none, tcp, udp, http, https, dns or exec\n",
		":21: pid: got '5', want only one of watch, pid, pidfile, unit and cgroup\n",
		":23: deny: got '10.0.0.1/8', want an address, or a prefix",
		":24: key: got 'block', want deny, allow or why\n",
		":25: section: got 'server', want [service NAME], [backend SERVICE ADDRESS:PORT]",
		":29: filter * 10.0.0.1/32: already declared at ",
	};
	struct declared d;
	const char *at;

	(void)state;
	read_declared(text, &d);
	assert_int_equal(d.fault_count, COUNT(want));
	at = d.faults;
	for (size_t i = 0; i < COUNT(want); i++) {
		const char *next = strstr(at, want[i]);

		if (!next || memchr(at, '\n', (size_t)(next - at)))
			fail_msg("want '%s' next in\n%s", want[i], at);
		at = next ? strchr(next, '\n') + 1 : at;
	}
	assert_string_equal(at, "");
	declared_free(&d);
}

/* What is written is read as it was: SEED=n repeats one. */
static void test_declared_when_written_then_read_as_the_same(void **state)
{
	const char *seed_text = getenv("SEED");
	uint64_t first = seed_text ? strtoull(seed_text, NULL, 10) : 1;

	(void)state;
	for (uint64_t seed = first; seed < first + (seed_text ? 1 : 300); seed++) {
		struct model_declared thing[RANDOM_MAX];
		size_t count = declared_random(seed, thing);
		struct declared d = {0};
		struct err e = {0};
		FILE *f = fopen(path, "w");

		declared_write(f, thing, count);
		fclose(f);
		if (declared_read(&d, path, &e) || d.faults || d.count != count)
			fail_msg("SEED=%llu: %s%s", (unsigned long long)seed, e.text,
				 d.faults ? d.faults : "");
		for (size_t i = 0; i < count; i++)
			if (!model_declared_same(&thing[i], &d.thing[i]))
				fail_msg("SEED=%llu: thing %zu is another one",
					 (unsigned long long)seed, i);
		declared_free(&d);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_read_when_saved_in_another_way_then_the_same),
		cmocka_unit_test(test_read_when_utf16_or_32_then_the_same),
		cmocka_unit_test(test_read_when_quoted_then_kept_as_it_is),
		cmocka_unit_test(test_read_when_lines_are_wrong_then_each_is_told),
		cmocka_unit_test(test_read_when_too_large_then_refused),
		cmocka_unit_test(test_read_when_lines_end_with_cr_then_linear_time),
		cmocka_unit_test(test_escape_when_bytes_are_unprintable_then_hex),
		cmocka_unit_test(test_declared_when_good_then_the_models),
		cmocka_unit_test(test_declared_when_wrong_then_all_faults_with_their_lines),
		cmocka_unit_test(test_declared_when_written_then_read_as_the_same),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
