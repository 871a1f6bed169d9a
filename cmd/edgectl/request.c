/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Requests that several commands make, and how their results are printed. */
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/edgectl/edgectl.h"

/* JSON escapes only the ASCII control characters, but a terminal also obeys U+0080 to U+009F. */
static size_t json_flags(void)
{
	return JSON_PRESERVE_ORDER | (isatty(STDOUT_FILENO) ? JSON_ENSURE_ASCII : 0);
}

void ectl_print_json_line(const json_t *j)
{
	(void)json_dumpf(j, stdout, JSON_COMPACT | json_flags()); /* main.c checks the stream */
	putchar('\n');
}

static char change_id[ECTL_TEXT_MAX]; /* of the change that this command has made */
enum ectl_effect ectl_effect;

void ectl_print_json(json_t *j)
{
	if (change_id[0])
		json_object_set_new(j, "change", ectl_need(ctl_text_json(change_id)));
	if (ectl_effect)
		json_object_set_new(j, "changed", json_boolean(ectl_effect == ECTL_CHANGED));
	if (ectl_guard_result)
		(void)json_object_set(j, "guard", ectl_guard_result); /* the exit code tells too */
	if (!j || json_dumpf(j, stdout, JSON_INDENT(2) | json_flags())) {
		fputs("edgectl: out of memory\n", stderr);
		exit(ECTL_REFUSED);
	}
	putchar('\n');
	json_decref(j);
}

void ectl_answer(const struct ectl_line *l, const msgpack_object *result, enum ectl_exit *ret_exit)
{
	if (l->is_json)
		ectl_print_json(ctl_to_json(result));
	else
		l->command->show(result);
	if (l->command->judge)
		*ret_exit = l->command->judge(result);
}

/* The author is the person behind sudo, if there is one. */
static void fill_author(struct ctl_args *a)
{
	const char *sudo = getenv("SUDO_USER");
	const struct passwd *pw = getpwuid(getuid());

	snprintf(a->author, sizeof(a->author), "%s",
		 sudo && sudo[0] ? sudo
		 : pw		 ? pw->pw_name
				 : "");
	if (!a->author[0])
		snprintf(a->author, sizeof(a->author), "uid %u", (unsigned)getuid());
	a->has |= CTL_BIT(author);
}

/* During an upgrade, edged may be too old for a parameter. It then has no history and no policy protect. */
static uint64_t refused_parameter(const struct err *e)
{
	if (strstr(e->text, "takes no parameter 'author'"))
		return CTL_BIT(author);
	return strstr(e->text, "takes no parameter 'force'") ? CTL_BIT(force) : 0;
}

int ectl_change(const struct ectl_line *l, struct ctl_client *c, const char *method,
		const struct ctl_args *args, const msgpack_object **ret_result, struct err *e)
{
	struct ctl_args a = *args;
	int rc;

	fill_author(&a);
	a.force = 1;
	a.has |= l->is_forced ? CTL_BIT(force) : 0;
	while ((rc = ectl_call(c, method, &a, ret_result, e)) == CTL_REFUSED &&
	       (a.has & refused_parameter(e)))
		a.has &= ~refused_parameter(e);
	if (rc == CTL_REFUSED && strstr(e->text, "takes no parameter"))
		snprintf(e->text + strlen(e->text), sizeof(e->text) - strlen(e->text),
			 "; this edged may be older than edgectl");
	if (!rc)
		ectl_text(*ret_result, "change", change_id);
	if (!rc && ectl_has(*ret_result, "changed") && ectl_effect != ECTL_CHANGED)
		ectl_effect = ectl_bool(*ret_result, "changed") ? ECTL_CHANGED : ECTL_UNCHANGED;
	if (!rc && ectl_has(*ret_result, "warning"))
		ectl_error_line("edgectl: warning: %s", ectl_str(*ret_result, "warning"));
	if (!rc && a.guard && ectl_has(*ret_result, "change"))
		rc = ectl_guard(l, c, ectl_str(*ret_result, "change"), e);
	else if (!rc && a.guard && strcmp(a.verb, "look") != 0 &&
		 !ectl_count(*ret_result, "faults"))
		ectl_error_line("edgectl: warning: nothing was changed, so nothing is guarded");
	return rc;
}

int ectl_ask_once(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		  struct err *e)
{
	const msgpack_object *result;
	const char *method = l->command->method;
	int rc = ctl_signature_find(method)->takes & CTL_BIT(author)
			 ? ectl_change(l, c, method, &l->args, &result, e)
			 : ectl_call(c, method, &l->args, &result, e);

	if (rc)
		return rc;
	ectl_answer(l, result, ret_exit);
	return 0;
}

int ectl_brief_status(struct ctl_client *c, const msgpack_object **ret_result, struct err *e)
{
	return ectl_call(c, "status", &(struct ctl_args){.has = CTL_BIT(limit), .limit = 1},
			 ret_result, e);
}

const struct ectl_command *ectl_find_exact(const struct ectl_command *table, const char *verb)
{
	for (const struct ectl_command *c = table; c->noun; c++)
		if (c->verb && !strcmp(c->verb, verb))
			return c;
	return NULL;
}
