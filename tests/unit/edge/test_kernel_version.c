/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/kernel_version.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void test_is_too_old_when_below_the_oldest_stable_release(void **state)
{
	static const struct {
		struct utsname name;
		bool is_old;
	} cases[] = {
		{{.release = "5.15.0-119-generic"}, true},
		{{.release = "6.1.9"}, true},
		{{.release = "6.1.53"}, false},
		{{.release = "6.1.112-124.190.amzn2023.x86_64"}, false},
		{{.release = "6.12.0"}, false},
		{{.release = "6.1.0-12-amd64", .version = "#1 SMP Debian 6.1.52-1"}, true},
		{{.release = "6.1.0-26-amd64", .version = "#1 SMP Debian 6.1.112-1"}, false},
		{{.release = "6.1.0-rpi7-rpi-v8", .version = "#1 SMP Debian 1:6.1.63-1+rpt1"},
		 false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		if (kernel_is_too_old(&cases[i].name) != cases[i].is_old)
			fail_msg("%s", cases[i].name.release);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_is_too_old_when_below_the_oldest_stable_release),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
