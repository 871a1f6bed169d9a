/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/value.h - values as operators type them in commands, files and labels. Pure. See also duration.h.
 *
 * The parsers return 0 or -EINVAL, and write their result only on success.
 */
#ifndef EDGE_BASE_VALUE_H
#define EDGE_BASE_VALUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Accepts yes, true, on, no, false and off, in any case. */
int value_parse_bool(const char *text, bool *ret_is_on);
bool value_is_off(const char *text);

/* A count may end in k, K, M or G, which are powers of 1000. A percentage may end in %. */
enum value_unit { VALUE_PLAIN, VALUE_COUNT, VALUE_PERCENT };
/* Accepts a whole number from 1 to max. */
int value_parse_number(const char *text, enum value_unit unit, uint64_t max, uint64_t *ret_n);

/* For "localhost" and "localhost:REST", returns the same with 127.0.0.1, in buf. Returns any other text, or one that does not fit,
 * unchanged. */
const char *value_expand_localhost(const char *text, char *buf, size_t cap);

#endif
