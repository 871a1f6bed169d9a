/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/config/conf_keys.h - the table of the keys of edge.conf. conf.c defines it, and conf_load.c applies it to a file. */
#ifndef CMD_CONFIG_CONF_KEYS_H
#define CMD_CONFIG_CONF_KEYS_H

#include <errno.h>

#include "cmd/config/conf.h"

/* KEY_LAST_COUNTS: scripts may append the key to a file in which `mesh join` has set it. */
enum { KEY_REQUIRED = 1, KEY_REPEAT = 2, KEY_LAST_COUNTS = 4 };
#define PARSE_TWICE (-EEXIST) /* this value is in the list already */
#define PARSE_MANY (-E2BIG)   /* the list is full */

/* One key of the file. `at` is where its value is, or its list and `count_at` the list's length. parse returns 0, -EINVAL
 * (value is not `want`), PARSE_TWICE or PARSE_MANY. */
struct key {
	const char *section, *name;
	unsigned flags;
	int (*parse)(struct conf *c, const struct key *k, const char *value);
	size_t at, count_at;
	uint32_t min, max; /* of a number; max of a text's bytes, with the NUL */
	const char *def, *want, *on;
};

#define CONF_KEYS_MAX 128
extern const struct key conf_keys[];
extern const size_t conf_key_count;

#endif
