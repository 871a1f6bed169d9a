/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/files/reader.h - a file that people wrote, as sections, keys and values. libinih parses; what stands in front of it makes
 * plain lines of what editors, Windows and word processors save.
 *
 * Text      UTF-8, with or without a mark; UTF-16 and UTF-32 with one, UTF-16 without if it begins with ASCII. Comments may be
 *           in any code page. Lines end with LF, CRLF or CR, the last one need not
 * Comments  begin with # or ; at the start of a line, after a blank, or after the ] of a section
 * Quotes    "..." or '...' around a value keep blanks, # and ; in it; a doubled one within is one. Typographic ones do too
 * Case      sections and keys are given in lower case, keys with _ for -; values as they are
 * Blanks    of any kind around words don't count. Outside of quotes typographic dashes and blanks are given as the plain ones
 * Lenient   a line that breaks these rules is taken as plain inih takes it, and its item says which rule it breaks
 * Limits    FILES_BYTES_MAX, FILES_LINE_MAX (without its comment); all faults are told, the callback goes on
 */
#ifndef CMD_FILES_READER_H
#define CMD_FILES_READER_H

#include <stdbool.h>
#include <stddef.h>

#include "gossip/base/err.h"

#define FILES_BYTES_MAX (16u << 20)
#define FILES_LINE_MAX 1000 /* more than the longest check takes */

struct files_item {
	int line;
	const char *section; /* "" before the first one */
	const char *key;     /* NULL: a section begins */
	const char *value;
	const char *flaw; /* lenient sinks only: the fault that was tolerated, or NULL */
};
struct files_sink {
	void (*item_cb)(const struct files_item *it, void *arg);
	/* "line: got 'X', want Y" */
	void (*fault_cb)(int line, const char *text, void *arg);
	void *arg;
	bool is_lenient;
};
/* 0, whatever faults were told | negative errno: it can't be read, e says why and names it. "-" is standard input. */
int files_read(const char *path, const struct files_sink *sink, struct err *e);
/* Makes a message safe to print, in place: control characters and invalid UTF-8 become \xNN. It is cut at cap bytes. */
void files_escape(char *text, size_t cap);

#endif
