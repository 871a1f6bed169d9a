/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/problem.h"

#include <stdio.h>
#include <string.h>

#define SEVERITY_WARNING "warning"
#define SEVERITY_CRITICAL "critical"
#define SUFFIX_FORMAT " [%s]"
#define SUFFIX_MAX 64

#define X(name, id, severity, phrase, meaning, fix)                                                \
	_Static_assert(sizeof(id) <= PROBLEM_ID_MAX, "the id fits a record");                      \
	_Static_assert(sizeof(" []" phrase) <= SUFFIX_MAX, "the phrase fits");
PROBLEM_TABLE(X)
#undef X

static const struct problem_info table[] = {
#define X(name, id, severity, phrase, meaning, fix) {id, SEVERITY_##severity, phrase, fix},
	PROBLEM_TABLE(X)
#undef X
};

const struct problem_info *problem_info(enum problem problem)
{
	return &table[problem];
}

enum problem problem_by_id(const char *id)
{
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
		if (!strcmp(table[i].id, id))
			return (enum problem)i;
	return PROBLEM_OTHER;
}

const char *problem_add_phrase(enum problem problem, const char *text, char *buf, size_t cap)
{
	char suffix[SUFFIX_MAX];
	size_t len, suffix_len;

	snprintf(buf, cap, "%s", text);
	if (strstr(buf, table[problem].phrase))
		return buf;
	suffix_len = (size_t)snprintf(suffix, sizeof(suffix), SUFFIX_FORMAT, table[problem].phrase);
	if (suffix_len >= cap)
		return buf;
	len = strnlen(buf, cap - 1 - suffix_len);
	memcpy(buf + len, suffix, suffix_len + 1);
	return buf;
}

void problem_strip_phrase(enum problem problem, char *text)
{
	char suffix[SUFFIX_MAX];
	size_t len = strlen(text);
	size_t suffix_len =
		(size_t)snprintf(suffix, sizeof(suffix), SUFFIX_FORMAT, table[problem].phrase);

	if (len >= suffix_len && !strcmp(text + len - suffix_len, suffix))
		text[len - suffix_len] = 0;
}
