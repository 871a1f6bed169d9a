/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/discovery/parse.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* Estimates what jansson allocates for a document, which can be 80 times its length. */
static size_t parsed_bytes(const char *text, size_t len)
{
	static const uint8_t cost[256] = {['{'] = 224, ['['] = 128, [':'] = 80, [','] = 96};
	bool is_string = false;
	size_t bytes = len;

	for (size_t i = 0; i < len; i++) {
		bytes += is_string ? 0 : cost[(uint8_t)text[i]];
		is_string ^= text[i] == '"';
		i += text[i] == '\\';
	}
	return bytes;
}

json_t *discovery_parse(char *text, size_t len, size_t parsed_max, struct err *e)
{
	char *end = text + len;
	json_error_t error;
	json_t *all;

	if (parsed_bytes(text, len) > parsed_max) {
		err_set(e, -EMSGSIZE, "its reply needs more than %zu MiB of memory",
			parsed_max >> 20);
		return NULL;
	}
	for (char *at = text; end - at >= 6 && (at = memchr(at, '\\', (size_t)(end - at - 5)));
	     at += 2)
		if (!memcmp(at, "\\u0000", 6))
			at[5] = '1';
	/* Podman sends limits that do not fit a signed integer. */
	all = json_loadb(text, len, JSON_DECODE_INT_AS_REAL, &error);
	if (!all)
		err_set(e, -EBADMSG, "its reply is not JSON: %.120s", error.text);
	return all;
}
