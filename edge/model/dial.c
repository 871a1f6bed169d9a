/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/dial.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/value.h"

bool model_dial_next(const char **list, struct model_dial *ret_dial)
{
	struct model_dial d;
	char digits[4];
	const char *end;
	int len;

	if (sscanf(*list, "%31[^:]:%3[0-9]%n", d.region, digits, &len) != 2)
		return false;
	end = *list + len + ((*list)[len] == '%');
	if (model_name_check(d.region) || strtoul(digits, NULL, 10) > 100 || (*end && *end != ','))
		return false;
	d.pct = (uint8_t)strtoul(digits, NULL, 10);
	*list = end + strspn(end, ", ");
	*ret_dial = d;
	return true;
}

uint8_t model_dial_pct(const struct model_service *s, const char *region)
{
	struct model_dial d;

	for (const char *at = s->dials; *at && model_dial_next(&at, &d);)
		if (!strcmp(d.region, region))
			return d.pct;
	return 100;
}

/* Finds the dial of the lowest region above `after`, unless *best is lower. Of two dials for one region, the later wins. */
static void find_next(const char *list, const char *after, struct model_dial *best)
{
	struct model_dial d;

	while (model_dial_next(&list, &d))
		if (strcmp(d.region, after) > 0 &&
		    (!best->region[0] || strcmp(d.region, best->region) <= 0))
			*best = d;
}

int model_dials_set(struct model_service *s, const char *list)
{
	char merged[MODEL_DIALS_TEXT_MAX] = "";
	struct model_dial last = {0}, d;
	const char *at = list;
	size_t len = 0;

	if (value_is_off(list)) {
		memset(s->dials, 0, sizeof(s->dials));
		return 0;
	}
	do {
		if (!model_dial_next(&at, &d))
			return -EINVAL;
	} while (*at);
	do {
		d = (struct model_dial){.pct = 100};
		find_next(s->dials, last.region, &d);
		find_next(list, last.region, &d);
		if (d.pct < 100)
			len += (size_t)snprintf(merged + len, sizeof(merged) - len, "%s%s:%u",
						len ? "," : "", d.region, d.pct);
		if (len >= sizeof(merged))
			return -E2BIG;
		last = d;
	} while (d.region[0]);
	memcpy(s->dials, merged, sizeof(merged));
	return 0;
}
