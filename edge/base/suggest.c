/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/base/suggest.h"

#include <stdbool.h>
#include <string.h>
#include <strings.h>

#define WORD_MAX 32 /* no name is longer */
#define LONG_WORD 6 /* from this length on, two edits are close */
#define PREFIX_MIN 3

static size_t least(size_t a, size_t b)
{
	return a < b ? a : b;
}

static bool is_same(const char *a, const char *b)
{
	return !strncasecmp(a, b, 1);
}

/* The optimal string alignment distance. */
static size_t count_edits(const char *a, size_t a_len, const char *b, size_t b_len)
{
	size_t d[WORD_MAX + 1][WORD_MAX + 1] = {{0}};

	for (size_t i = 0; i <= a_len; i++) {
		for (size_t k = 0; k <= b_len; k++) {
			if (!i || !k) {
				d[i][k] = i + k;
				continue;
			}
			d[i][k] = least(least(d[i - 1][k], d[i][k - 1]) + 1,
					d[i - 1][k - 1] + !is_same(&a[i - 1], &b[k - 1]));
			if (i > 1 && k > 1 && is_same(&a[i - 1], &b[k - 2]) &&
			    is_same(&a[i - 2], &b[k - 1]))
				d[i][k] = least(d[i][k], d[i - 2][k - 2] + 1);
		}
	}
	return d[a_len][b_len];
}

void suggestion_offer(struct suggestion *s, const char *name)
{
	size_t len = strlen(name), distance;
	bool is_prefix = s->typed_len >= PREFIX_MIN && !strncasecmp(s->typed, name, s->typed_len);

	if (s->typed_len > WORD_MAX || len > WORD_MAX)
		return;
	distance = count_edits(s->typed, s->typed_len, name, len);
	if (!is_prefix && distance > (s->typed_len >= LONG_WORD ? 2 : 1))
		return;
	if (!s->best || distance < s->distance) {
		s->best = name;
		s->distance = distance;
	}
}
