/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"
#include "edge/base/array.h"
#include "edge/base/log_format.h"

#define CELL_MAX 1024 /* bytes; longer ones are cut */
#define CUT "..."
#define CUT_MIN 12 /* columns that a text is left */
#define NONE ((size_t)-1)

size_t ectl_table_room;

struct cell {
	char *text;
	size_t width;
	bool is_group;
};
struct ectl_table {
	const char *const *heads;
	size_t columns, width[ECTL_COLUMNS_MAX];
	bool is_left_out[ECTL_COLUMNS_MAX];
	struct cell *cell;
	size_t count, cap;
};

void *ectl_need(void *p)
{
	if (!p) {
		fputs("edgectl: out of memory\n", stderr);
		exit(ECTL_REFUSED);
	}
	return p;
}

static bool is_control(uint32_t code)
{
	return code < 0xa0;
}

/* Bytes of the character at p, or 0 if it is malformed or a control. */
static size_t char_bytes(const char *p)
{
	return log_printable_bytes(p, strnlen(p, 4), is_control);
}

/* What a terminal would obey becomes '?'. Returns the number of characters. */
static size_t make_harmless(char *text)
{
	char *p = text;
	size_t width = 0;

	while (*p) {
		size_t n = char_bytes(p);

		if (n == 0) {
			*p = '?';
			n = 1;
		}
		p += n;
		width++;
	}
	return width;
}

static const char *title(const char *head)
{
	return head + strspn(head, ">~?");
}

static bool has_mark(const struct ectl_table *t, size_t column, char mark)
{
	const char *head = t->heads[column];

	return memchr(head, mark, (size_t)(title(head) - head));
}

struct ectl_table *ectl_table_new(const char *const *heads)
{
	struct ectl_table *t = ectl_need(calloc(1, sizeof(*t)));

	t->heads = heads;
	for (; heads[t->columns]; t->columns++)
		t->width[t->columns] = strlen(title(heads[t->columns]));
	return t;
}

static struct cell *add(struct ectl_table *t)
{
	if (!ARRAY_GROW(&t->cell, t->count, &t->cap))
		ectl_need(NULL);
	t->cell[t->count] = (struct cell){0};
	return &t->cell[t->count++];
}

void ectl_cell(struct ectl_table *t, const char *fmt, ...)
{
	struct cell *c = add(t);
	char text[CELL_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	c->width = make_harmless(text);
	c->text = ectl_need(strdup(text[0] ? text : "-"));
	if (!c->width)
		c->width = 1;
}

void ectl_group(struct ectl_table *t, const char *title)
{
	struct cell *c = add(t);

	c->is_group = true;
	c->text = ectl_need(strdup(title));
	c->width = make_harmless(c->text);
}

/* Bytes of so many characters of a harmless text. */
static int bytes_of(const char *text, size_t width)
{
	const char *p = text;

	while (width-- && *p)
		p += char_bytes(p);
	return (int)(p - text);
}

/* `blanks` are owed from earlier cells. They are printed only before a text, so that no line ends with any. */
static void put(const struct ectl_table *t, size_t column, const char *text, size_t width,
		size_t *blanks)
{
	bool is_right = has_mark(t, column, '>'), is_cut = width > t->width[column];
	size_t gap = is_cut ? 0 : t->width[column] - width;

	if (t->is_left_out[column])
		return;
	if (!strcmp(text, " ")) {
		*blanks += t->width[column] + 2;
		return;
	}
	printf("%*s", (int)(*blanks + (is_right ? gap : 0)), "");
	if (is_cut)
		printf("%.*s" CUT, bytes_of(text, t->width[column] - strlen(CUT)), text);
	else
		fputs(text, stdout);
	*blanks = (is_right ? 0 : gap) + 2;
}

/* Optional columns give way first, from the right, and then the widest of those that may be cut. */
static void fit(struct ectl_table *t, size_t indent)
{
	for (;;) {
		size_t total = indent, widest = NONE, optional = NONE;

		for (size_t k = 0; k < t->columns; k++) {
			if (t->is_left_out[k])
				continue;
			total += t->width[k] + (k ? 2 : 0);
			if (has_mark(t, k, '?'))
				optional = k;
			if (has_mark(t, k, '~') && t->width[k] > CUT_MIN &&
			    (widest == NONE || t->width[k] > t->width[widest]))
				widest = k;
		}
		if (!ectl_table_room || total <= ectl_table_room)
			return;
		if (optional != NONE)
			t->is_left_out[optional] = true;
		else if (widest != NONE)
			t->width[widest]--;
		else
			return;
	}
}

void ectl_table_print(struct ectl_table *t, const char *indent)
{
	size_t column = 0, blanks = 0;

	for (size_t k = 0; k < t->columns; k++)
		t->is_left_out[k] = has_mark(t, k, '?');
	for (size_t i = 0; i < t->count; i++) {
		if (t->cell[i].is_group)
			continue;
		if (t->cell[i].text[strspn(t->cell[i].text, "- ")])
			t->is_left_out[column] = false;
		if (t->cell[i].width > t->width[column])
			t->width[column] = t->cell[i].width;
		column = column + 1 < t->columns ? column + 1 : 0;
	}
	fit(t, strlen(indent));
	fputs(indent, stdout);
	for (size_t k = 0; k < t->columns; k++)
		put(t, k, title(t->heads[k]), strlen(title(t->heads[k])), &blanks);
	putchar('\n');
	column = 0;
	for (size_t i = 0; i < t->count; i++) {
		const struct cell *c = &t->cell[i];

		if (c->is_group) {
			printf("%.*s%s\n", (int)(strlen(indent) / 2), indent, c->text);
			continue;
		}
		if (column == 0) {
			fputs(indent, stdout);
			blanks = 0;
		}
		put(t, column, c->text, c->width, &blanks);
		column = column + 1 < t->columns ? column + 1 : 0;
		if (column == 0)
			putchar('\n');
	}
	for (size_t i = 0; i < t->count; i++)
		free(t->cell[i].text);
	free(t->cell);
	free(t);
}

static void print_line(FILE *f, const char *fmt, va_list ap) __attribute__((format(printf, 2, 0)));
static void print_line(FILE *f, const char *fmt, va_list ap)
{
	char text[CELL_MAX];

	vsnprintf(text, sizeof(text), fmt, ap);
	(void)make_harmless(text);
	fprintf(f, "%s\n", text);
}

void ectl_line(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	print_line(stdout, fmt, ap);
	va_end(ap);
}

/* The bytes up to the next blank that is outside backquotes. */
static size_t word_bytes(const char *text)
{
	size_t len = 0;

	for (; text[len] && text[len] != ' '; len++) {
		const char *closing = text[len] == '`' ? strchr(text + len + 1, '`') : NULL;

		if (closing)
			len = (size_t)(closing - text);
	}
	return len;
}

void ectl_paragraph(const char *lead, const char *fmt, ...)
{
	size_t indent = strlen(lead), column = indent;
	char text[CELL_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	(void)make_harmless(text);
	fputs(lead, stdout);
	for (const char *word = text; *word; word += strspn(word, " ")) {
		size_t len = word_bytes(word);

		if (column > indent && ectl_table_room && column + 1 + len > ectl_table_room) {
			printf("\n%*s", (int)indent, "");
			column = indent;
		}
		column += (size_t)printf("%s%.*s", column > indent ? " " : "", (int)len, word);
		word += len;
	}
	putchar('\n');
}

void ectl_error_line(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	print_line(stderr, fmt, ap);
	va_end(ap);
}

const char *ectl_plural(uint64_t count)
{
	return count == 1 ? "" : "s";
}
