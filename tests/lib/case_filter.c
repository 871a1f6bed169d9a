/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* T=pattern selects the cases of every cmocka program. The pattern is a shell pattern for the whole name of a case.
 * tests/tests.mk links each program with --wrap, so cmocka_run_group_tests() arrives here and a main needs no code for it. */
#include <fnmatch.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

__typeof__(_cmocka_run_group_tests) real_run __asm__("__real__cmocka_run_group_tests");
__typeof__(_cmocka_run_group_tests) wrap_run __asm__("__wrap__cmocka_run_group_tests");

int wrap_run(const char *group, const struct CMUnitTest *const tests, const size_t count,
	     CMFixtureFunction setup, CMFixtureFunction teardown)
{
	const char *pattern = getenv("T");
	struct CMUnitTest *chosen;
	size_t chosen_count = 0;
	int failed = 0;

	if (!pattern || !pattern[0])
		return real_run(group, tests, count, setup, teardown);
	chosen = calloc(count, sizeof(*chosen));
	if (!chosen)
		abort();
	for (size_t i = 0; i < count; i++)
		if (fnmatch(pattern, tests[i].name, 0) == 0)
			chosen[chosen_count++] = tests[i];
	/* cmocka's own filter would run the group's setup, which may load BPF programs, even for no case. */
	if (chosen_count)
		failed = real_run(group, chosen, chosen_count, setup, teardown);
	else
		printf("1..0 # no case matches T=%s\n", pattern);
	free(chosen);
	return failed;
}
