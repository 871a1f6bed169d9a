/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/files/reader.h"

#include <ctype.h>
#include <errno.h>
#include <iconv.h>
#include <ini.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define KEPT                                                                                       \
	1 /* around a value that stood in quotes, so that inih keeps its blanks; no text has this byte */
#define GOT "line: got '%.60s', want "
#define LENIENT_LINE_MAX 190 /* the longest line that plain inih passes on whole */
#define INIH_BLANKS " \t\v\f"

struct reader {
	const struct files_sink *sink;
	const char *next, *end;	  /* what is left of the file */
	const char *lone_crs_end; /* no CR before this is part of a CR...LF */
	int line;
	char section[FILES_LINE_MAX + 1];
	char raw[FILES_LINE_MAX + 1];	/* the line as it came, for messages */
	char plain[FILES_LINE_MAX + 8]; /* as inih gets it */
	char flaw[200];			/* what is wrong with this line, or "" */
	bool is_due;			/* inih has a line of which on_key() has not heard */
};

__attribute__((format(printf, 2, 3))) static void fault(struct reader *r, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(r->flaw, sizeof(r->flaw), fmt, ap);
	va_end(ap);
}

static void report(struct reader *r)
{
	files_escape(r->flaw, sizeof(r->flaw));
	r->sink->fault_cb(r->line, r->flaw, r->sink->arg);
}

static void give_item(struct reader *r, const char *key, const char *value)
{
	const struct files_item it = {r->line, r->section, key, value, r->flaw[0] ? r->flaw : NULL};

	r->sink->item_cb(&it, r->sink->arg);
}

/* ---- the file as UTF-8 */

static int load(const char *path, char **ret_bytes, size_t *ret_len, struct err *e)
{
	bool is_stdin = strcmp(path, "-") == 0;
	FILE *f = is_stdin ? stdin : fopen(path, "re");
	char *bytes = f ? malloc(FILES_BYTES_MAX + 1) : NULL;
	size_t len = 0;
	int rc = 0;

	if (!f)
		return err_set(e, -errno, "%s: %s", path, strerror(errno));
	if (!bytes)
		rc = err_set(e, -ENOMEM, "%s: out of memory", path);
	else
		len = fread(bytes, 1, FILES_BYTES_MAX + 1, f);
	if (!rc && ferror(f))
		rc = err_set(e, -errno, "%s: %s", path, strerror(errno));
	else if (!rc && len > FILES_BYTES_MAX)
		rc = err_set(e, -EFBIG, "%s: longer than %u bytes", path, FILES_BYTES_MAX);
	if (!is_stdin)
		fclose(f);
	if (rc) {
		free(bytes);
		return rc;
	}
	*ret_bytes = bytes;
	*ret_len = len;
	return 0;
}

/* What the first bytes say; NULL: UTF-8, or what is as good here. */
static const char *encoding(const char *p, size_t len, size_t *ret_mark)
{
	static const struct {
		const char *mark;
		size_t len;
		const char *name;
	} known[] = {
		{"\xef\xbb\xbf", 3, NULL},	 {"\xff\xfe\0\0", 4, "UTF-32LE"},
		{"\0\0\xfe\xff", 4, "UTF-32BE"}, {"\xff\xfe", 2, "UTF-16LE"},
		{"\xfe\xff", 2, "UTF-16BE"},
	};

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		*ret_mark = known[i].len;
		if (len >= known[i].len && memcmp(p, known[i].mark, known[i].len) == 0)
			return known[i].name;
	}
	*ret_mark = 0;
	if (len < 2 || !p[0] == !p[1])
		return NULL;
	return p[0] ? "UTF-16LE" : "UTF-16BE";
}

static int to_utf8(const char *path, char **bytes, size_t *len, struct err *e)
{
	size_t mark, left, room = 2 * *len + 4, size = room;
	const char *name = encoding(*bytes, *len, &mark);
	char *from = *bytes + mark, *text, *to;
	iconv_t cd;
	size_t rc;

	left = *len - mark;
	if (!name) {
		memmove(*bytes, from, left);
		*len = left;
		return 0;
	}
	cd = iconv_open("UTF-8", name);
	if (cd == (iconv_t)-1)
		return err_set(e, -errno, "%s: this system cannot read %s; save the file as UTF-8",
			       path, name);
	text = to = malloc(room);
	if (!text) {
		iconv_close(cd);
		return err_set(e, -ENOMEM, "%s: out of memory", path);
	}
	rc = iconv(cd, &from, &left, &to, &room);
	iconv_close(cd);
	if (rc == (size_t)-1) {
		free(text);
		return err_set(e, -EILSEQ, "%s: invalid %s at byte %zu; save the file as UTF-8",
			       path, name, (size_t)(from - *bytes) + 1);
	}
	free(*bytes);
	*bytes = text;
	*len = size - room;
	return 0;
}

/* ---- characters */

/* Bytes of the character at p, 0: it is none of UTF-8. */
static size_t character(const char *p, const char *end, uint32_t *ret_code)
{
	uint8_t c = (uint8_t)*p;
	size_t n = c < 0x80 ? 1 : c < 0xc2 ? 0 : c < 0xe0 ? 2 : c < 0xf0 ? 3 : c < 0xf5 ? 4 : 0;
	uint32_t code = n == 1 ? c : c & (0xffu >> (n + 1));

	if (!n || (size_t)(end - p) < n)
		return 0;
	for (size_t i = 1; i < n; i++) {
		if (((uint8_t)p[i] & 0xc0) != 0x80)
			return 0;
		code = code << 6 | ((uint8_t)p[i] & 0x3f);
	}
	*ret_code = code;
	return n;
}

void files_escape(char *text, size_t cap)
{
	size_t len = strlen(text);

	for (size_t at = 0; at < len;) {
		uint32_t code = 0;
		size_t n = character(text + at, text + len, &code);
		char shown[5];

		if (n && code >= ' ' && (code < 0x7f || code > 0x9f)) {
			at += n;
			continue;
		}
		if (at + 4 >= cap) {
			len = at;
			break;
		}
		snprintf(shown, sizeof(shown), "\\x%02x", (uint8_t)text[at]);
		len = len + 3 < cap ? len + 3 : cap - 1;
		memmove(text + at + 4, text + at + 1, len - at - 4);
		memcpy(text + at, shown, 4);
		at += 4;
	}
	text[len] = 0;
}

/* Itself, or what is typed in its place; 0: neither is ASCII. */
static char plain_of(uint32_t code)
{
	if (code < 0x80 && code != '\t')
		return (char)code;
	switch (code) {
	case '\t':
	case 0xa0:   /* no-break */
	case 0x202f: /* narrow no-break */
	case 0x3000: /* ideographic */
	case 0xfeff: /* a mark in the middle: files were joined */
		return ' ';
	case 0x2212: /* minus */
		return '-';
	case 0x2018:
	case 0x2019:
	case 0x201a:
	case 0x2039:
	case 0x203a:
		return '\'';
	case 0x201c:
	case 0x201d:
	case 0x201e:
	case 0xab:
	case 0xbb:
		return '"';
	}
	if (code >= 0x2000 && code <= 0x200b)
		return ' ';
	if (code >= 0x2010 && code <= 0x2015)
		return '-';
	return 0;
}

/* ---- a line for inih: without comment, quotes and what only looks like ASCII */

struct line {
	const char *p, *end;
	char *to;
	char quote;	     /* that a value stands in */
	bool is_typographic; /* that quote */
	bool is_value;	     /* an = or : has been */
	bool is_begun; /* of the value, or before it of the line, something else than blanks */
	bool is_section, was_blank, was_bracket, was_quoted;
};

/* Within quotes all but the end of them is kept. */
static void add_quoted(struct line *l, char like, size_t n, uint32_t code)
{
	bool is_end = code == (uint32_t)l->quote || (l->is_typographic && like == l->quote);

	if (is_end && !l->is_typographic && l->end - l->p > 1 && l->p[1] == l->quote) {
		l->p++; /* doubled */
		is_end = false;
	}
	if (is_end) {
		*l->to++ = KEPT;
		l->quote = 0;
		l->was_quoted = true;
		return;
	}
	memcpy(l->to, l->p, n);
	l->to += n;
}

/* like: the ASCII that is meant, 0 = it is another character. */
static void add_open(struct line *l, char like, size_t n, bool is_typographic)
{
	if (l->is_value && !l->is_begun && (like == '"' || like == '\'')) {
		l->quote = like;
		l->is_typographic = is_typographic;
		*l->to++ = KEPT;
	} else if (like) {
		*l->to++ = like;
	} else {
		memcpy(l->to, l->p, n);
		l->to += n;
	}
	l->was_blank = like == ' ';
	l->was_bracket = l->is_section && like == ']';
	if (!l->is_value && !l->is_section && (like == '=' || like == ':')) {
		l->is_value = true;
		l->is_begun = false;
	} else if (!l->was_blank) {
		l->is_begun = true;
	}
}

/* False: r->flaw says why. What it makes is never longer than the line. */
static bool make_plain(struct reader *r, const char *p, size_t len)
{
	struct line l = {.p = p, .end = p + len, .to = r->plain, .was_blank = true};
	uint32_t code;
	size_t n;

	for (; l.p < l.end; l.p += n) {
		char like;

		if (!l.quote && (l.was_blank || l.was_bracket) && (*l.p == '#' || *l.p == ';'))
			break;
		n = character(l.p, l.end, &code);
		if (!n) {
			fault(r,
			      "line: got byte 0x%02x at column %zu, want UTF-8 (only comments may "
			      "use another encoding)",
			      (uint8_t)*l.p, (size_t)(l.p - p) + 1);
			return false;
		}
		if (!code || (code < ' ' && code != '\t') || code == 0x7f) {
			if (code)
				fault(r, GOT "text without control characters (0x%02x)", r->raw,
				      code);
			else
				fault(r, GOT "text without NUL bytes", r->raw);
			return false;
		}
		like = plain_of(code);
		if (!l.quote && l.was_quoted && like != ' ') {
			fault(r, GOT "nothing after the closing quote (write an inner quote twice)",
			      r->raw);
			return false;
		}
		if (l.to - r->plain >= FILES_LINE_MAX) {
			fault(r, GOT "at most %d bytes", r->raw, FILES_LINE_MAX);
			return false;
		}
		if (l.quote) {
			add_quoted(&l, like, n, code);
			l.was_blank = true; /* behind the quotes a comment may follow at once */
			continue;
		}
		if (!l.is_begun && !l.is_value && code == '[')
			l.is_section = true;
		add_open(&l, like, n, n > 1);
	}
	if (l.quote) {
		fault(r, GOT "a closing %c", r->raw, l.quote);
		return false;
	}
	while (l.to > r->plain && l.to[-1] == ' ')
		l.to--;
	*l.to = 0;
	return true;
}

/* A section's name may contain an IPv6 address in brackets. For plain inih, it ends at the first ]. */
static bool check_section_end(struct reader *r)
{
	const char *end = r->sink->is_lenient ? strchr(r->plain, ']') : strrchr(r->plain, ']');

	if (r->plain[strspn(r->plain, " ")] != '[' || !end || !end[1])
		return true;
	fault(r, GOT "nothing after the ]", r->raw);
	return false;
}

/* Plain inih: every byte of a value counts, only ; begins a comment after one, and text after a section's ] is ignored. */
static bool take_leniently(struct reader *r, size_t len)
{
	char *p = r->plain;

	if (!r->sink->is_lenient || len > LENIENT_LINE_MAX || strlen(r->raw) != len)
		return false;
	snprintf(r->plain, sizeof(r->plain), "%s", r->raw + strspn(r->raw, INIH_BLANKS));
	if (*p == '#' || *p == ';')
		*p = 0;
	for (; *p; p++)
		if ((r->plain[0] == '[' && *p == ']') || (strchr(INIH_BLANKS, *p) && p[1] == ';'))
			p[1] = 0;
	return true;
}

/* inih cuts a section's name at 49 bytes, and at the ] of an IPv6 address: heads are not shown to it. */
static bool take_section(struct reader *r)
{
	char *p = r->plain + strspn(r->plain, " "), *end = strrchr(p, ']'), *to = r->section;

	if (*p != '[' || !end)
		return false;
	for (p++; p < end; p++)
		if (*p != ' ' || (to > r->section && to[-1] != ' '))
			*to++ = (char)tolower((unsigned char)*p);
	while (to > r->section && to[-1] == ' ')
		to--;
	*to = 0;
	give_item(r, NULL, NULL);
	return true;
}

/* ---- inih */

/* The next line of the file; false at its end. CR CR LF is one end of a line: a file that was converted twice. */
static bool next_line(struct reader *r, const char **ret_line, size_t *ret_len)
{
	const char *p = r->next, *q = r->lone_crs_end;

	if (p == r->end)
		return false;
	while (p < r->end && *p != '\n' && *p != '\r')
		p++;
	*ret_line = r->next;
	*ret_len = (size_t)(p - r->next);
	if (q < p)
		q = p;
	while (q < r->end && *q == '\r')
		q++;
	r->lone_crs_end = q;
	r->next = q < r->end && *q == '\n' ? q + 1 : p < r->end ? p + 1 : p;
	r->line++;
	r->flaw[0] = 0;
	snprintf(r->raw, sizeof(r->raw), "%.*s",
		 (int)(*ret_len < FILES_LINE_MAX ? *ret_len : FILES_LINE_MAX), *ret_line);
	return true;
}

static void check_heard(struct reader *r)
{
	if (r->is_due && !r->flaw[0])
		fault(r, GOT "[section] or KEY = VALUE", r->raw);
	if (r->is_due)
		report(r);
	r->is_due = false;
}

/* Lines of which inih has nothing to say are not shown to it; its handler isn't told their numbers in Debian's build. */
static char *give_line(char *buf, int cap, void *arg)
{
	struct reader *r = arg;
	const char *line;
	size_t len;

	check_heard(r);
	while (next_line(r, &line, &len)) {
		if (!(make_plain(r, line, len) && check_section_end(r)) &&
		    !take_leniently(r, len)) {
			report(r);
			continue;
		}
		if (!r->plain[0] || take_section(r))
			continue;
		len = strlen(r->plain);
		if (len + 2 > (size_t)cap) {
			fault(r, GOT "at most %d bytes", r->raw, cap - 2);
			report(r);
			continue;
		}
		memcpy(buf, r->plain, len);
		memcpy(buf + len, "\n", 2);
		r->is_due = true;
		return buf;
	}
	return NULL;
}

static int on_key(void *arg, const char *section, const char *name, const char *value)
{
	char key[FILES_LINE_MAX + 8], text[FILES_LINE_MAX + 8];
	struct reader *r = arg;
	bool is_quoted = value[0] == KEPT && !r->flaw[0];
	size_t len;

	(void)section;
	r->is_due = false;
	snprintf(key, sizeof(key), "%s", name);
	for (char *p = key; *p; p++)
		*p = (char)(*p == '-' ? '_' : tolower((unsigned char)*p));
	snprintf(text, sizeof(text), "%s", is_quoted ? value + 1 : value);
	len = strlen(text);
	if (is_quoted && len)
		text[len - 1] = 0;
	give_item(r, key, text);
	return 1;
}

int files_read(const char *path, const struct files_sink *sink, struct err *e)
{
	struct reader *r = calloc(1, sizeof(*r));
	char *bytes = NULL;
	size_t len = 0;
	int rc;

	if (!r)
		return err_set(e, -ENOMEM, "%s: out of memory", path);
	rc = load(path, &bytes, &len, e);
	if (!rc)
		rc = to_utf8(path, &bytes, &len, e);
	if (rc)
		goto out;
	if (len && bytes[len - 1] == 0x1a)
		len--; /* what DOS ended files with */
	r->sink = sink;
	r->next = r->lone_crs_end = bytes;
	r->end = bytes + len;
	/* An indented line is a line like any other; comments are gone when inih gets it. */
	ini_allow_multiline = false;
	ini_stop_on_first_error = false;
	ini_allow_inline_comments = false;
	ini_max_line = FILES_LINE_MAX + 16;
	(void)ini_parse_stream(give_line, r, on_key, r); /* check_heard() knows more of faults */
	check_heard(r);
out:
	if (rc && e)
		files_escape(e->text, sizeof(e->text));
	free(bytes);
	free(r);
	return rc;
}
