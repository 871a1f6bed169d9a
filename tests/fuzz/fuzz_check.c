/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Health checks and their patterns. The input is a text, a NUL and a reply. The text is tried in both roles.
 * A check must survive being printed and parsed. A short pattern that regcomp(3) accepts must be accepted and mean the same. */
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "edge/model/check_spec.h"
#include "edge/model/pattern.h"

/* glibc's cost is exponential in the pattern, and quadratic in the reply. */
#define COMPARED_TEXT_MAX 24
#define COMPARED_SIGNS_MAX 3
#define COMPARED_REPLY_MAX 64

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_check(const char *text)
{
	char first[MODEL_CHECK_TEXT_MAX], second[MODEL_CHECK_TEXT_MAX];
	struct model_check check;
	struct err e = {0};

	if (model_check_parse(text, &check, &e)) {
		if (!e.text[0])
			abort();
		return;
	}
	if (model_check_parse(model_check_text(&check, first), &check, &e) ||
	    strcmp(model_check_text(&check, second), first) != 0)
		abort();
}

static bool is_comparable(const char *text)
{
	const char *brace = strchr(text, '{');
	size_t signs = 0;

	for (const char *p = text; *p; p++)
		signs += strchr("*+?{", *p) != NULL;
	/* After a brace, the rule for records overlooks back-references and escaped digits. */
	for (const char *p = brace; p && *p; p++)
		if (p[0] == '\\' && p[1] >= '0' && p[1] <= '9')
			return false;
	/* glibc forgets anchors in the copies that it makes of a repeated group. */
	if (strchr(text, '(') && strpbrk(text, "+{") && strpbrk(text, "^$\\"))
		return false;
	return strlen(text) <= COMPARED_TEXT_MAX && signs <= COMPARED_SIGNS_MAX &&
	       model_check_match_is_good(text);
}

static void try_pattern(const char *text, const char *reply, size_t len)
{
	regmatch_t part = {.rm_eo = (regoff_t)len};
	struct pattern *pattern = NULL;
	bool is_found =
		!pattern_compile(text, &pattern, NULL) && pattern_match(pattern, reply, len);
	regex_t re;

	if (len <= COMPARED_REPLY_MAX && is_comparable(text) &&
	    !regcomp(&re, text, REG_EXTENDED | REG_NEWLINE)) {
		if (!pattern || is_found != !regexec(&re, reply, 1, &part, REG_STARTEND))
			abort();
		regfree(&re);
	}
	pattern_free(pattern);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = calloc(1, size + 1);
	size_t reply_at;

	if (!text)
		abort();
	memcpy(text, data, size);
	reply_at = strlen(text) < size ? strlen(text) + 1 : size;
	try_check(text);
	try_pattern(text, text + reply_at, size - reply_at);
	free(text);
	return 0;
}
