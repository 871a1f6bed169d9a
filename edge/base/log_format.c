/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/base/log_format.h"

#include <stdio.h>
#include <string.h>

#define FORMAT_MAX 512
#define CONVERSIONS "diouxXeEfFgGaAcspm%"
#define END_BYTES 2 /* a closing quote and the NUL */

struct line {
	char *text;
	size_t len;
	bool is_in_quotes, is_full;
};

static void append(struct line *l, const char *bytes, size_t count)
{
	l->is_full |= l->len + count + END_BYTES > LOG_LINE_MAX;
	if (l->is_full)
		return;
	memcpy(l->text + l->len, bytes, count);
	l->len += count;
}

static void append_quote(struct line *l)
{
	append(l, "\"", 1);
	if (!l->is_full)
		l->is_in_quotes = !l->is_in_quotes;
}

/* C1 controls, line separators, and the marks that reverse the direction of text. */
static bool is_unicode_control(uint32_t c)
{
	return c < 0xa0 || (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

size_t log_printable_bytes(const char *s, size_t len, bool (*is_hidden)(uint32_t code))
{
	static const uint32_t lowest[] = {0, 0, 0x80, 0x800, 0x10000};
	uint32_t c = (unsigned char)s[0];
	size_t count = c >= 0xf0 ? 4 : c >= 0xe0 ? 3 : 2;

	if (c < 0x80)
		return c >= ' ' && c != 0x7f;
	if (c < 0xc0 || c > 0xf4 || count > len)
		return 0;
	c &= 0x7fu >> count;
	for (size_t i = 1; i < count; i++) {
		if ((s[i] & 0xc0) != 0x80)
			return 0;
		c = c << 6 | (s[i] & 0x3f);
	}
	if (c < lowest[count] || c > 0x10ffff || (c >= 0xd800 && c <= 0xdfff))
		return 0;
	return is_hidden(c) ? 0 : count;
}

/* Appends the character at s, or its first byte as \xNN. Returns the number of bytes consumed. */
static size_t append_character(struct line *l, const char *s, size_t len)
{
	size_t count = log_printable_bytes(s, len, is_unicode_control);
	char hex[sizeof("\\xNN")];

	if (count) {
		append(l, s, count);
		return count;
	}
	snprintf(hex, sizeof(hex), "\\x%02x", (unsigned char)s[0]);
	append(l, hex, strlen(hex));
	return 1;
}

/* Text of the format string, and numbers. */
static void append_trusted(struct line *l, const char *s, size_t len)
{
	for (size_t i = 0; i < len;) {
		if (s[i] == '"') {
			append_quote(l);
			i++;
		} else {
			i += append_character(l, s + i, len - i);
		}
	}
}

static bool needs_quotes(const char *s, size_t len)
{
	for (size_t i = 0, count; i < len; i += count) {
		count = log_printable_bytes(s + i, len - i, is_unicode_control);
		if (!count || strchr(" \"\\", s[i]))
			return true;
	}
	return false;
}

static void append_value(struct line *l, const char *s, size_t len, bool is_whole_field)
{
	bool adds_quotes = is_whole_field && !l->is_in_quotes && needs_quotes(s, len);

	if (adds_quotes)
		append_quote(l);
	for (size_t i = 0; i < len;) {
		if (s[i] == '"' || s[i] == '\\') {
			append(l, (const char[]){'\\', s[i]}, 2);
			i++;
		} else if (s[i] == ' ' && !l->is_in_quotes) {
			append(l, "\\x20", 4);
			i++;
		} else {
			i += append_character(l, s + i, len - i);
		}
	}
	if (adds_quotes)
		append_quote(l);
}

/* How many bytes the first `count` bytes of fmt produce, at most `max`. The C library thus locates each argument in the formatted
 * text, and this file does not need to know the types of the arguments. */
static size_t formatted_bytes(const char *fmt, size_t count, va_list ap, size_t max)
{
	char prefix[FORMAT_MAX];
	va_list copy;
	int len;

	if (count >= sizeof(prefix))
		return max;
	memcpy(prefix, fmt, count);
	prefix[count] = 0;
	va_copy(copy, ap);
	len = vsnprintf(NULL, 0, prefix, copy);
	va_end(copy);
	return len < 0 || (size_t)len > max ? max : (size_t)len;
}

void log_format(char ret_line[LOG_LINE_MAX], const char *fmt, va_list ap)
{
	struct line l = {.text = ret_line};
	char raw[LOG_LINE_MAX] = "";
	size_t raw_len, done = 0;
	const char *end;
	va_list copy;

	va_copy(copy, ap);
	(void)vsnprintf(raw, sizeof(raw), fmt, copy); /* truncated if too long */
	va_end(copy);
	raw_len = formatted_bytes(fmt, strlen(fmt), ap, sizeof(raw) - 1);
	for (const char *at = strchr(fmt, '%'); at; at = strchr(end, '%')) {
		size_t from, to;

		end = at + 1 + strcspn(at + 1, CONVERSIONS);
		if (!*end++)
			break;
		if (end[-1] != 's' && end[-1] != 'c')
			continue;
		from = formatted_bytes(fmt, (size_t)(at - fmt), ap, raw_len);
		to = formatted_bytes(fmt, (size_t)(end - fmt), ap, raw_len);
		append_trusted(&l, raw + done, from - done);
		append_value(&l, raw + from, to - from,
			     at > fmt && at[-1] == '=' && (!*end || *end == ' '));
		done = to;
	}
	append_trusted(&l, raw + done, raw_len - done);
	if (l.is_in_quotes)
		ret_line[l.len++] = '"';
	ret_line[l.len] = 0;
}

const char *log_printable(const char *text, char ret_line[LOG_LINE_MAX])
{
	struct line l = {.text = ret_line};
	size_t len = strlen(text);

	for (size_t i = 0; i < len;)
		i += append_character(&l, text + i, len - i);
	ret_line[l.len] = 0;
	return ret_line;
}
