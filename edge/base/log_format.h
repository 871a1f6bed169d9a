/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/log_format.h - formats the fields of a log line and escapes their values. PURE.
 *
 * The format string is trusted and holds the structure: keys, spaces and quotes. The arguments of %s and %c are not trusted:
 *
 *   "why=\"%s\""   a quote becomes \" and a backslash becomes \\
 *   "file=%s"      the same, and the value gets quotes if it contains a space or needs an escape
 *   "at=%s:%u"     the same, but the value is only a part of the field, so a space becomes \x20
 *
 * Control characters and bytes that are not UTF-8 become \xNN everywhere. An argument therefore cannot hold fields of its own.
 * Limits    the result is truncated to the buffer, never inside an escape or a character, and an open quote is closed
 */
#ifndef EDGE_BASE_LOG_FORMAT_H
#define EDGE_BASE_LOG_FORMAT_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOG_LINE_MAX 2048

__attribute__((format(printf, 2, 0))) void log_format(char ret_line[LOG_LINE_MAX], const char *fmt,
						      va_list ap);
/* For a message without fields: only control characters and bytes that are not UTF-8 are escaped. Returns ret_line. */
const char *log_printable(const char *text, char ret_line[LOG_LINE_MAX]);
/* The length of the printable UTF-8 character at s (RFC 3629), or 0 if there is none. is_hidden judges the codes beyond ASCII. */
size_t log_printable_bytes(const char *s, size_t len, bool (*is_hidden)(uint32_t code));

#endif
