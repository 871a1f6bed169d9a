/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/duration.h - durations as operators type them, in options, policies and checks. Pure. */
#ifndef EDGE_BASE_DURATION_H
#define EDGE_BASE_DURATION_H

#include <stdint.h>

/* Reads "500ms", "30s", "5m", "2h", "7d", or several of these with falling units ("1h30m"). A number without a unit is in
 * seconds. Returns 0, or -EINVAL for any other text and for more than max_ms. */
int duration_parse_ms(const char *text, uint64_t max_ms, uint64_t *ret_ms);
/* The same, for values that are stored in seconds. A fraction of a second is -EINVAL. */
int duration_parse_s(const char *text, uint32_t max_s, uint64_t *ret_s);

#define DURATION_TEXT_MAX 24
/* Writes the duration in the largest unit that divides it: "90s", "2h". */
const char *duration_text(uint64_t ms, char buf[DURATION_TEXT_MAX]);
/* "850 ms", "3.2 s", "4 min", "2.5 h", "3 d" */
const char *duration_rounded_text(uint64_t ms, char buf[24]);

#endif
