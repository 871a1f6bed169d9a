/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Compiles a pattern into the automaton of pattern_internal.h, by recursive descent. */
#include "edge/model/pattern.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <wctype.h>

#include "edge/model/pattern_internal.h"

#define NO_BYTE (-1)
#define NO_NUMBER (-1)
#define REPEAT_SIGNS "*+?{"

struct parser {
	const char *in;
	struct pattern *out;
	unsigned depth; /* open groups; the length of the text bounds it */
	bool has_count;
	struct err *e;
};

static int fail(struct parser *p, const char *why)
{
	return err_set(p->e, -EINVAL, "%s", why);
}

static bool is_one_of(char c, const char *list)
{
	return c && strchr(list, c);
}

static struct pattern_state *insert(struct pattern *out, int at, enum pattern_op op, int jump)
{
	struct pattern_state *s = &out->state[at];

	assert(out->state_count < PATTERN_STATES_MAX);
	memmove(s + 1, s, (size_t)(out->state_count++ - at) * sizeof(*s));
	*s = (struct pattern_state){.op = op, .jump = jump};
	return s;
}

static struct pattern_state *append(struct pattern *out, enum pattern_op op, int jump)
{
	return insert(out, out->state_count, op, jump);
}

/* ---- sets of bytes */

static void add_range(struct pattern_state *s, int from, int to)
{
	for (int c = from; c <= to; c++)
		s->set[c / 8] |= (uint8_t)(1u << c % 8);
}

static void add_class(struct pattern_state *s, wctype_t class)
{
	for (int c = 0; c < 0x80; c++)
		if (iswctype((wint_t)c, class))
			add_range(s, c, c);
}

static void invert(struct pattern_state *s)
{
	for (size_t i = 0; i < sizeof(s->set); i++)
		s->set[i] ^= 0xff;
}

/* Reads c, [.c.] or [=c=] into ret_byte. Adds a [:class:] to the set and returns NO_BYTE for it. */
static int parse_element(struct parser *p, struct pattern_state *s, int *ret_byte)
{
	char kind = p->in[1], end[3] = {kind, ']', 0}, name[MODEL_CHECK_MATCH_MAX];
	const char *stop;

	if (p->in[0] != '[' || !is_one_of(kind, ":.=")) {
		*ret_byte = (uint8_t)*p->in++;
		return 0;
	}
	stop = strstr(p->in + 2, end);
	if (!stop)
		return fail(p, "unmatched [");
	snprintf(name, sizeof(name), "%.*s", (int)(stop - p->in - 2), p->in + 2);
	p->in = stop + 2;
	if (kind != ':') {
		if (strlen(name) != 1)
			return fail(p, "[. .] and [= =] must contain one character");
		*ret_byte = (uint8_t)name[0];
		return 0;
	}
	if (!wctype(name))
		return fail(p, "unknown character class");
	add_class(s, wctype(name));
	*ret_byte = NO_BYTE;
	return 0;
}

/* What follows a [ */
static int parse_bracket(struct parser *p, struct pattern_state *s)
{
	bool is_inverted = *p->in == '^';

	p->in += is_inverted;
	do {
		int from = NO_BYTE, to = NO_BYTE;

		if (!*p->in)
			return fail(p, "unmatched [");
		if (parse_element(p, s, &from))
			return -EINVAL;
		if (from == NO_BYTE)
			continue;
		add_range(s, from, from);
		if (p->in[0] != '-' || p->in[1] == ']' || !p->in[1])
			continue;
		p->in++;
		if (parse_element(p, s, &to))
			return -EINVAL;
		if (to < from || (p->in[0] == '-' && p->in[1] != ']'))
			return fail(p, "invalid range in [ ]");
		add_range(s, from, to);
	} while (*p->in != ']');
	p->in++;
	if (is_inverted) {
		add_range(s, '\n', '\n');
		invert(s);
	}
	return 0;
}

/* What follows a backslash, unless it is an anchor. */
static int parse_escape(struct parser *p, struct pattern_state *s)
{
	char c = *p->in;

	if (!c)
		return fail(p, "backslash at the end");
	if (c >= '1' && c <= '9')
		return fail(p, "back-references are not supported");
	p->in++;
	if (c == 'w' || c == 'W') {
		add_class(s, wctype("alnum"));
		add_range(s, '_', '_');
	} else if (c == 's' || c == 'S') {
		add_class(s, wctype("space"));
	} else {
		add_range(s, (uint8_t)c, (uint8_t)c);
	}
	if (c == 'W' || c == 'S')
		invert(s);
	return 0;
}

/* ---- repetition of the states from `at` to the end */

static void make_optional(struct pattern *out, int at)
{
	insert(out, at, PATTERN_FORK, out->state_count + 1 - at);
}

static void make_loop(struct pattern *out, int at)
{
	append(out, PATTERN_FORK, at - out->state_count);
}

static int parse_number(struct parser *p)
{
	int n = NO_NUMBER;

	for (; *p->in >= '0' && *p->in <= '9' && n <= MODEL_CHECK_REPEAT_MAX; p->in++)
		n = (n == NO_NUMBER ? 0 : 10 * n) + (*p->in - '0');
	return n;
}

/* What follows the brace of {n}, {n,}, {n,m}, {,m} or {,}. */
static int parse_count(struct parser *p, int at)
{
	struct pattern *out = p->out;
	int min = parse_number(p), max = min;

	p->in += p->in[0] == '\\' && p->in[1] == ','; /* glibc accepts an escaped comma */
	if (*p->in == ',') {
		p->in++;
		min = min == NO_NUMBER ? 0 : min;
		max = parse_number(p);
	}
	if (min > MODEL_CHECK_REPEAT_MAX || max > MODEL_CHECK_REPEAT_MAX)
		return err_set(p->e, -EINVAL, "a count in { } is above %d", MODEL_CHECK_REPEAT_MAX);
	if (*p->in != '}' || min == NO_NUMBER || (max != NO_NUMBER && max < min))
		return fail(p, "invalid count in { }");
	if (p->has_count)
		return fail(p, "more than one { }");
	p->in++;
	p->has_count = true;
	out->is_count_open = max == NO_NUMBER;
	out->count_min = (unsigned)min;
	out->count_max = (unsigned)(out->is_count_open ? min : max);
	insert(out, at, PATTERN_COUNT, out->state_count + 2 - at);
	append(out, PATTERN_COUNT_END, at - out->state_count);
	return 0;
}

static int parse_repeats(struct parser *p, int at)
{
	while (is_one_of(*p->in, REPEAT_SIGNS)) {
		char sign = *p->in++;

		if (sign == '{' && parse_count(p, at))
			return -EINVAL;
		if (sign == '+' || sign == '*')
			make_loop(p->out, at);
		if (sign == '?' || sign == '*')
			make_optional(p->out, at);
	}
	return 0;
}

/* ---- expressions */

static bool parse_anchor(struct parser *p)
{
	static const char *const anchors[] = {"^", "$", "\\`", "\\'", "\\b", "\\B", "\\<", "\\>"};

	for (size_t i = 0; i < sizeof(anchors) / sizeof(anchors[0]); i++) {
		if (strncmp(p->in, anchors[i], strlen(anchors[i])) != 0)
			continue;
		p->in += strlen(anchors[i]);
		append(p->out, PATTERN_ANCHOR, 0)->anchor = (enum pattern_anchor)i;
		return true;
	}
	return false;
}

static int parse_byte(struct parser *p)
{
	struct pattern_state *s = append(p->out, PATTERN_BYTE, 0);
	uint8_t c = (uint8_t)*p->in++;

	if (c == '[')
		return parse_bracket(p, s);
	if (c == '\\')
		return parse_escape(p, s);
	if (c == '.') { /* neither NUL nor a newline */
		add_range(s, 1, '\n' - 1);
		add_range(s, '\n' + 1, UINT8_MAX);
	} else {
		add_range(s, c, c);
	}
	return 0;
}

static int parse_alternatives(struct parser *p);

static int parse_group(struct parser *p)
{
	p->in++;
	p->depth++;
	if (parse_alternatives(p))
		return -EINVAL;
	if (*p->in != ')')
		return fail(p, "unmatched (");
	p->in++;
	p->depth--;
	return 0;
}

/* A ) that closes no group is an ordinary character. An anchor cannot be repeated. */
static int parse_sequence(struct parser *p)
{
	while (*p->in && *p->in != '|' && (*p->in != ')' || !p->depth)) {
		int at = p->out->state_count;

		if (is_one_of(*p->in, REPEAT_SIGNS))
			return err_set(p->e, -EINVAL, "nothing to repeat before %c", *p->in);
		if (parse_anchor(p))
			continue;
		if ((*p->in == '(' ? parse_group(p) : parse_byte(p)) || parse_repeats(p, at))
			return -EINVAL;
	}
	return 0;
}

static int parse_alternatives(struct parser *p)
{
	struct pattern *out = p->out;
	int at = out->state_count, rc = parse_sequence(p);

	while (!rc && *p->in == '|') {
		int end_of_left;

		p->in++;
		append(out, PATTERN_JUMP, 0);
		make_optional(out, at);
		end_of_left = out->state_count - 1;
		rc = parse_sequence(p);
		out->state[end_of_left].jump = out->state_count - end_of_left;
	}
	return rc;
}

int pattern_compile(const char *text, struct pattern **ret_pattern, struct err *e)
{
	struct parser p = {.in = text, .e = e};

	if (strlen(text) >= MODEL_CHECK_MATCH_MAX)
		return err_set(e, -EINVAL, "longer than %d characters", MODEL_CHECK_MATCH_MAX - 1);
	p.out = calloc(1, sizeof(*p.out));
	if (!p.out)
		return err_set(e, -ENOMEM, "out of memory");
	if (parse_alternatives(&p)) {
		free(p.out);
		return -EINVAL;
	}
	append(p.out, PATTERN_MATCH, 0);
	*ret_pattern = p.out;
	return 0;
}

void pattern_free(struct pattern *p)
{
	free(p);
}
