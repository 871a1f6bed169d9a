/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The rule that recognises a copied disk. tests/net/join/test_copied_disk.sh covers real interfaces and files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cmd/config/machine.h"

#define KEYS "\nkey aa\nkey bb\n"
#define MACS "mac 02:00:00:00:00:01\nmac 02:00:00:00:00:02\n"
#define IPS "ip 192.0.2.10\nip 2001:db8::10\n"
#define OTHER_MAC "mac 02:00:00:00:00:09\n"
#define OTHER_IP "ip 192.0.2.99\n"

static void test_are_copy_when_only_keys_are_shared_then_true(void **state)
{
	static const struct {
		const char *name, *recorded, *now;
		bool is_copy;
	} rows[] = {
		{"a reboot", KEYS MACS IPS, KEYS MACS IPS, false},
		{"a reboot, no address yet", KEYS MACS IPS, KEYS MACS, false},
		{"new cards", KEYS MACS IPS, KEYS OTHER_MAC IPS, false},
		{"new addresses", KEYS MACS IPS, KEYS MACS OTHER_IP, false},
		{"one card stays", KEYS MACS IPS, KEYS OTHER_MAC "mac 02:00:00:00:00:02\n" OTHER_IP,
		 false},
		{"one address stays", KEYS MACS IPS, KEYS OTHER_MAC OTHER_IP "ip 2001:db8::10\n",
		 false},
		{"no file", "\n", KEYS OTHER_MAC OTHER_IP, false},
		{"a damaged file", KEYS "\x01\xff", KEYS OTHER_MAC OTHER_IP, false},
		{"a copy with its own keys", KEYS MACS IPS, "\nkey cc\n" OTHER_MAC OTHER_IP, false},
		{"a copy", KEYS MACS IPS, KEYS OTHER_MAC OTHER_IP, true},
		{"a copy, no address yet", KEYS MACS IPS, KEYS OTHER_MAC, true},
		{"a copy with one key left", KEYS MACS IPS, "\nkey bb\n" OTHER_MAC OTHER_IP, true},
		{"a copy whose address is a prefix", KEYS MACS IPS, KEYS OTHER_MAC "ip 192.0.2.1\n",
		 true},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct machine_facts recorded, now;

		snprintf(recorded.text, sizeof(recorded.text), "%s", rows[i].recorded);
		snprintf(now.text, sizeof(now.text), "%s", rows[i].now);
		if (machine_facts_are_copy(&recorded, &now) != rows[i].is_copy)
			fail_msg("%s: want is_copy=%d", rows[i].name, rows[i].is_copy);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_are_copy_when_only_keys_are_shared_then_true),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
