/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Checks a page of the manual that is generated from a table. Include cmocka.h first. */
#ifndef TESTS_UNIT_LIB_GENERATED_H
#define TESTS_UNIT_LIB_GENERATED_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The page must end with the mark and the output of put(). UPDATE=1 rewrites that part. */
static inline void assert_generated(const char *path, const char *mark, void (*put)(FILE *))
{
	static char want[65536], page[sizeof(want)];
	FILE *f = fmemopen(want, sizeof(want), "w");
	const char *part;
	size_t len;

	assert_non_null(f);
	fputs(mark, f);
	put(f);
	assert_int_equal(fclose(f), 0);
	f = fopen(path, "re");
	assert_non_null(f);
	len = fread(page, 1, sizeof(page) - 1, f);
	assert_int_equal(fclose(f), 0);
	assert_in_range(len, 1, sizeof(page) - 2);
	page[len] = 0;
	part = strstr(page, mark);
	assert_non_null(part);
	if (getenv("UPDATE")) {
		f = fopen(path, "we");
		assert_non_null(f);
		fprintf(f, "%.*s%s", (int)(part - page), page, want);
		assert_int_equal(fclose(f), 0);
	} else if (strcmp(part, want) != 0) {
		fail_msg("%s differs from the table: run this test with UPDATE=1", path);
	}
}

#endif
