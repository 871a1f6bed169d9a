/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/pattern.h - the pattern of a check: POSIX extended regular expressions in bounded time and memory.
 *
 * Syntax   as glibc's regcomp(3) with REG_EXTENDED | REG_NEWLINE in the C locale, including \w \W \s \S \b \B \< \> \` \'
 * Limits   fewer than MODEL_CHECK_MATCH_MAX characters; no back-references; one {n,m}, of at most MODEL_CHECK_REPEAT_MAX
 * Cost     matching reads each byte once, allocates nothing and always has a result; docs/adr/0020
 * Threads  re-entrant; one pattern may be used by many threads
 * Source   POSIX.1-2017 XBD 9.4; Thompson's construction
 */
#ifndef EDGE_MODEL_PATTERN_H
#define EDGE_MODEL_PATTERN_H

#include <stdbool.h>
#include <stddef.h>

#include "gossip/base/err.h"

struct pattern;

/* 0 | -EINVAL: bad syntax, or past a limit | -ENOMEM. The caller frees the pattern. */
int pattern_compile(const char *text, struct pattern **ret_pattern, struct err *e);
/* True if any part of the data matches. */
bool pattern_match(const struct pattern *p, const char *data, size_t len);
void pattern_free(struct pattern *p);

#endif
