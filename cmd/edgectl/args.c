/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reads the command line according to the rows of cmd/edgectl/options.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"
#include "edge/base/duration.h"
#include "edge/base/suggest.h"
#include "edge/base/value.h"

static const struct ectl_option global_options[] = {
	{"socket", "PATH", ECTL_COMMON(socket)},
	{"json", ECTL_COMMON(is_json)},
	{"help", ECTL_COMMON(is_help)},
	{"version", ECTL_COMMON(is_version)},
};
#define GLOBAL_COUNT (sizeof(global_options) / sizeof(global_options[0]))

struct reader {
	struct ectl_line *line;
	size_t word_count; /* positional arguments that have a value */
	bool is_path_open; /* the last word was the first half of a path */
	bool is_given[ECTL_OPTIONS_MAX];
	struct err *e;
};

/* ---- one value; label is what the user typed for it, such as "--weight" */

static int read_duration(const struct ectl_option *o, uint64_t max, const char *label,
			 const char *text, uint64_t *ret_n, struct err *e)
{
	uint64_t unit_ms = o->unit == ECTL_SECONDS ? 1000 : 1, ms;
	char least[DURATION_TEXT_MAX], most[DURATION_TEXT_MAX];

	if (o->implied && !strcmp(o->implied, "forever") && !strcmp(text, "forever")) {
		*ret_n = ECTL_FOREVER;
		return 0;
	}
	if (duration_parse_ms(text, max * unit_ms, &ms) || !ms || ms % unit_ms)
		return err_set(e, -EINVAL,
			       "%s: got '%.40s', expected a duration from %s to %s, such as 30s",
			       label, text, duration_text(unit_ms, least),
			       duration_text(max * unit_ms, most));
	*ret_n = ms / unit_ms;
	return 0;
}

static int check_switch(const char *label, const char *text, struct err *e)
{
	if (!strcmp(text, "yes"))
		return 0;
	return err_set(
		e, -EINVAL,
		"%s: got '%.40s', but this option takes no value; leave it out to turn it off",
		label, text);
}

static int set_param(struct reader *r, const struct ectl_option *o, const char *label,
		     const char *text)
{
	struct ctl_args *a = &r->line->args;
	uint64_t n = 0;
	char number[24];
	bool is_on;

	if (o->is_path && (a->has & CTL_ARG_BIT(o->arg)))
		return ctl_args_append(a, o->arg, text, label, r->e);
	if (o->kind == ECTL_SWITCH && (CTL_SETTINGS & CTL_ARG_BIT(o->arg)) &&
	    !value_parse_bool(text, &is_on) && (is_on || o->has_opposite))
		return ctl_args_set(a, is_on ? o->arg : o->arg + 1, "1", label, r->e);
	if (o->has_opposite)
		return err_set(r->e, -EINVAL, "%s: got '%.40s', expected yes or no", label, text);
	if (o->kind == ECTL_SWITCH)
		return check_switch(label, text, r->e) ? -EINVAL
						       : ctl_args_set(a, o->arg, "1", label, r->e);
	if (!o->unit)
		return ctl_args_set(a, o->arg, text, label, r->e);
	if (read_duration(o, ctl_arg_max(o->arg), label, text, &n, r->e))
		return -EINVAL;
	snprintf(number, sizeof(number), "%llu", (unsigned long long)n);
	return ctl_args_set(a, o->arg, number, label, r->e);
}

static int add_text(struct ectl_texts *list, uint64_t max, const char *label, const char *text,
		    struct err *e)
{
	if (list->count == max || list->count == ECTL_TEXTS_MAX)
		return err_set(e, -EINVAL, "%s can be given at most %zu times", label, list->count);
	list->text[list->count++] = text;
	return 0;
}

static int set_value(struct reader *r, const struct ectl_option *o, const char *label,
		     const char *text)
{
	void *field;

	if (o->place == ECTL_IN_PARAMS)
		return set_param(r, o, label, text);
	field = (char *)(o->place == ECTL_IN_OWN ? r->line->options : r->line) + o->offset;
	switch (o->kind) {
	case ECTL_SWITCH:
		/* Nagios would take the exit code of the error below for a critical problem. */
		r->line->is_nagios |= field == &r->line->is_nagios;
		if (check_switch(label, text, r->e))
			return -EINVAL;
		*(bool *)field = true;
		break;
	case ECTL_TEXT:
		if (!text[0])
			return err_set(r->e, -EINVAL, "%s must not be empty", label);
		*(const char **)field = text;
		break;
	case ECTL_TEXTS:
		return add_text(field, o->max, label, text, r->e);
	case ECTL_NUMBER:
		return o->unit ? read_duration(o, o->max, label, text, field, r->e)
			       : ctl_number_parse(text, o->max, label, field, r->e);
	}
	return 0;
}

/* ---- words */

static void choose(struct ectl_line *l, const struct ectl_command *c)
{
	l->command = c;
	if (c->options_bytes)
		l->options = ectl_need(calloc(1, c->options_bytes));
}

static int read_noun(struct reader *r, const char *word)
{
	struct ectl_line *l = r->line;

	if (!strcmp(word, "help")) {
		l->is_help = true;
	} else if (!strcmp(word, "version")) {
		l->is_version = true;
	} else if (l->is_help && !strcmp(word, "all")) {
		l->is_help_all = true;
	} else {
		l->table = ectl_find_noun(word);
		if (!l->table)
			return ectl_unknown_noun(word, r->e);
		if (!l->table->verb)
			choose(l, l->table);
	}
	return 0;
}

static int read_verb(struct reader *r, const char *word)
{
	const struct ectl_command *c = ectl_find_verb(r->line->table, word);

	if (c)
		choose(r->line, c);
	else if (!strcmp(word, "help"))
		r->line->is_help = true;
	else
		return ectl_unknown_verb(r->line->table, word, r->e);
	return 0;
}

static int read_word(struct reader *r, const char *word)
{
	const struct ectl_command *c = r->line->command;
	const struct ectl_option *o;

	if (!r->line->table)
		return read_noun(r, word);
	if (!c)
		return read_verb(r, word);
	if (r->is_path_open || (r->word_count && c->positional[r->word_count - 1].is_repeatable))
		r->word_count--;
	if (r->word_count == ECTL_WORDS_MAX || !c->positional[r->word_count].name)
		return err_set(r->e, -EINVAL, "unexpected argument '%.40s'", word);
	o = &c->positional[r->word_count++];
	r->is_path_open = o->is_path && !r->is_path_open && !strchr(word, ':');
	return set_value(r, o, o->name, word);
}

/* ---- options */

static const struct ectl_option *find_option(const struct ectl_option *rows, size_t count,
					     struct suggestion *typed)
{
	for (size_t i = 0; i < count && rows[i].name; i++) {
		if (strlen(rows[i].name) == typed->typed_len &&
		    !memcmp(rows[i].name, typed->typed, typed->typed_len))
			return &rows[i];
		suggestion_offer(typed, rows[i].name);
	}
	return NULL;
}

static int unknown_option(const struct reader *r, const char *label, const char *similar)
{
	if (similar)
		return err_set(r->e, -EINVAL, "unknown option '%s'; did you mean '--%s'?", label,
			       similar);
	return err_set(r->e, -EINVAL, "unknown option '%s'%s", label,
		       r->line->command ? "" : "; a command's options go after the command");
}

static int note_given(struct reader *r, const struct ectl_option *o, const char *label)
{
	bool *is_given = &r->is_given[o - r->line->command->option];

	if (*is_given && o->value && !o->is_repeatable)
		return err_set(r->e, -EINVAL, "%s can be given only once", label);
	*is_given = true;
	return 0;
}

static bool lacks_word(const struct reader *r)
{
	const struct ectl_option *next = &r->line->command->positional[r->word_count];

	return r->word_count < ECTL_WORDS_MAX && next->name && !next->is_optional;
}

/* In "--wait 5m" the second word is the option's value, unless the command still needs it as an argument. */
static bool takes_next(const struct reader *r, const struct ectl_option *o, const char *next)
{
	uint64_t ms;

	if (!o->implied)
		return o->value;
	return next && !lacks_word(r) && !duration_parse_ms(next, UINT64_MAX, &ms);
}

/* Reads --name, --name=VALUE or --name VALUE. argv ends with NULL. ret_used: how many arguments that took. */
static int read_option(struct reader *r, char **argv, int *ret_used)
{
	const struct ectl_command *c = r->line->command;
	struct suggestion name = {.typed = argv[0] + 2, .typed_len = strcspn(argv[0] + 2, "=")};
	const struct ectl_option *own = c ? find_option(c->option, ECTL_OPTIONS_MAX, &name) : NULL;
	const struct ectl_option *o = own ? own : find_option(global_options, GLOBAL_COUNT, &name);
	const char *rest = name.typed + name.typed_len, *value = NULL;
	char label[44];

	snprintf(label, sizeof(label), "--%.*s", (int)name.typed_len, name.typed);
	if (!o)
		return unknown_option(r, label, name.best);
	if (own && note_given(r, own, label))
		return -EINVAL;
	if (*rest)
		value = rest + 1;
	else if (!takes_next(r, o, argv[1]))
		value = o->implied ? o->implied : "yes";
	if (!value && !argv[1])
		return err_set(r->e, -EINVAL, "%s needs a value: %s %s", label, label, o->value);
	*ret_used = value ? 1 : 2;
	return set_value(r, o, label, value ? value : argv[1]);
}

/* ---- the whole line */

static int check_whole(struct reader *r)
{
	struct ectl_line *l = r->line;
	const struct ectl_command *c = l->command;

	if (l->is_help || l->is_version)
		return 0;
	if (!c)
		return l->table ? ectl_unknown_verb(l->table, NULL, r->e)
				: err_set(r->e, -EINVAL, "no command was given");
	if (lacks_word(r))
		return err_set(r->e, -EINVAL, "the argument %s is missing",
			       c->positional[r->word_count].name);
	for (size_t i = 0; i < ECTL_OPTIONS_MAX; i++)
		if (c->option[i].is_required && !r->is_given[i])
			return err_set(r->e, -EINVAL, "--%s is required", c->option[i].name);
	if (l->node && l->is_all)
		return err_set(r->e, -EINVAL, "--node and --all cannot be combined");
	return c->check ? c->check(l, r->e) : 0;
}

int ectl_parse(int argc, char **argv, struct ectl_line *line, struct err *e)
{
	const char *env = getenv("EDGE_SOCKET");
	struct reader r = {.line = line, .e = e};
	bool is_words_only = false;
	int used, rc = 0;

	*line = (struct ectl_line){.socket = env && env[0] ? env : ECTL_SOCKET_DEFAULT};
	/* Known early, so that any error can be told as the caller wants it. */
	for (int i = 1; i < argc; i++)
		if (!strcmp(argv[i], "--json") || !strcmp(argv[i], "--json=yes"))
			line->is_json = true;
	for (int i = 1; i < argc && !rc; i += used) {
		used = 1;
		if (is_words_only || argv[i][0] != '-' || !argv[i][1])
			rc = read_word(&r, argv[i]);
		else if (!strcmp(argv[i], "--"))
			is_words_only = true;
		else if (!strcmp(argv[i], "-h"))
			line->is_help = true;
		else if (argv[i][1] == '-')
			rc = read_option(&r, argv + i, &used);
		else
			rc = err_set(e, -EINVAL, "unknown option '%.40s'; options begin with --",
				     argv[i]);
	}
	return rc ? rc : check_whole(&r);
}
