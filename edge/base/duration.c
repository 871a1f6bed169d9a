/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/base/duration.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"

static const struct unit {
	const char *name;
	uint64_t ms;
} units[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};
#define UNIT_COUNT (sizeof(units) / sizeof(units[0]))

/* Returns the index of the unit among those from `first` on, or UNIT_COUNT. */
static size_t find_unit(const char *name, size_t len, size_t first)
{
	size_t i = first;

	while (i < UNIT_COUNT &&
	       (strlen(units[i].name) != len || memcmp(units[i].name, name, len) != 0))
		i++;
	return i;
}

int duration_parse_ms(const char *text, uint64_t max_ms, uint64_t *ret_ms)
{
	const char *p = text;
	uint64_t sum_ms = 0;
	size_t first = 0;

	do {
		size_t digits = strspn(p, DIGITS), letters = strcspn(p + digits, DIGITS);
		size_t unit = p == text && !letters ? find_unit("s", 1, 0)
						    : find_unit(p + digits, letters, first);
		uint64_t n;

		errno = 0;
		n = strtoull(p, NULL, 10);
		if (!digits || errno || unit == UNIT_COUNT ||
		    n > (max_ms - sum_ms) / units[unit].ms)
			return -EINVAL;
		sum_ms += n * units[unit].ms;
		first = unit + 1;
		p += digits + letters;
	} while (*p);
	*ret_ms = sum_ms;
	return 0;
}

int duration_parse_s(const char *text, uint32_t max_s, uint64_t *ret_s)
{
	uint64_t ms;

	if (duration_parse_ms(text, (uint64_t)max_s * 1000, &ms) || ms % 1000)
		return -EINVAL;
	*ret_s = ms / 1000;
	return 0;
}

const char *duration_text(uint64_t ms, char buf[DURATION_TEXT_MAX])
{
	const struct unit *u = units;

	while (ms % u->ms)
		u++;
	snprintf(buf, DURATION_TEXT_MAX, "%llu%s", (unsigned long long)(ms / u->ms), u->name);
	return buf;
}

const char *duration_rounded_text(uint64_t ms, char buf[24])
{
	static const struct {
		uint64_t below_ms, unit_ms;
		const char *unit;
	} step[] = {
		{60 * 1000, 1000, "s"},
		{3600 * 1000, 60 * 1000, "min"},
		{2 * 24 * 3600 * 1000, 3600 * 1000, "h"},
		{UINT64_MAX, 24 * 3600 * 1000, "d"},
	};
	size_t i = 0;

	if (ms < 1000) {
		snprintf(buf, 24, "%u ms", (unsigned)ms);
		return buf;
	}
	while (ms >= step[i].below_ms && i < 3)
		i++;
	/* One decimal where it tells something. */
	if (ms / step[i].unit_ms < 10)
		snprintf(buf, 24, "%u.%u %s", (unsigned)(ms / step[i].unit_ms),
			 (unsigned)(ms % step[i].unit_ms * 10 / step[i].unit_ms), step[i].unit);
	else
		snprintf(buf, 24, "%llu %s", (unsigned long long)(ms / step[i].unit_ms),
			 step[i].unit);
	return buf;
}
