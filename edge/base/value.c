/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/base/value.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool value_is_off(const char *text)
{
	return !strcasecmp(text, "no") || !strcasecmp(text, "false") || !strcasecmp(text, "off");
}

int value_parse_bool(const char *text, bool *ret_is_on)
{
	bool is_on =
		!strcasecmp(text, "yes") || !strcasecmp(text, "true") || !strcasecmp(text, "on");

	if (!is_on && !value_is_off(text))
		return -EINVAL;
	*ret_is_on = is_on;
	return 0;
}

/* Returns 0 if the unit has no such suffix. */
static uint64_t factor_of(const char *suffix, enum value_unit unit)
{
	if (!suffix[0] || (unit == VALUE_PERCENT && !strcmp(suffix, "%")))
		return 1;
	if (unit != VALUE_COUNT)
		return 0;
	if (!strcasecmp(suffix, "k"))
		return 1000;
	if (!strcmp(suffix, "M"))
		return 1000000;
	return strcmp(suffix, "G") ? 0 : 1000000000;
}

int value_parse_number(const char *text, enum value_unit unit, uint64_t max, uint64_t *ret_n)
{
	uint64_t factor = factor_of(text + strspn(text, "0123456789"), unit);
	uint64_t n = strtoull(text, NULL, 10); /* UINT64_MAX after an overflow */

	if (!factor || !n || n == UINT64_MAX || n > max / factor)
		return -EINVAL;
	*ret_n = n * factor;
	return 0;
}

const char *value_expand_localhost(const char *text, char *buf, size_t cap)
{
	size_t len = strlen("localhost");

	if (strcspn(text, ":") != len || strncasecmp(text, "localhost", len) != 0)
		return text;
	return (size_t)snprintf(buf, cap, "127.0.0.1%s", text + len) < cap ? buf : text;
}
