/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* history, undo and resolve. */
#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cmd/edgectl/edgectl.h"
#include "cmd/rpc/change_id.h"

#define RECENT_CHANGES 50 /* among which an undo looks for its own entries */
#define SEQUEL_POLLS 100  /* of 100 ms; another node gives up on an undo after 5 s */

static const char *value_of(const msgpack_object *field, const char *key)
{
	return ectl_has(field, key) ? ectl_str(field, key) : "(default)";
}

static void show_object(const msgpack_object *o)
{
	const char *action = ectl_str(o, "action");

	if (!strcmp(action, "conflict")) {
		ectl_line("    conflict in %s: %s", ectl_str(o, "what"), ectl_str(o, "text"));
		return;
	}
	ectl_line("    %s %s", action, ectl_str(o, "what"));
	for (size_t i = 0; i < ectl_count(o, "fields"); i++) {
		const msgpack_object *f = ectl_at(o, "fields", i);

		if (!strcmp(action, "changed"))
			ectl_line("        %s: %s -> %s", ectl_str(f, "name"), value_of(f, "old"),
				  value_of(f, "new"));
		else
			ectl_line("        %s: %s", ectl_str(f, "name"),
				  value_of(f, strcmp(action, "added") ? "old" : "new"));
	}
}

static void show_relation(const msgpack_object *c)
{
	static const char *const phrases[][2] = {
		{"undo", "undoes"},
		{"revert", "the guard reverts"},
		{"sequel", "follows the undo"},
		{"merge", "merges concurrent changes, among them"},
		{"kept", "the guard keeps"},
		{"resolved", "accepts the conflicts of"},
	};

	for (size_t i = 0; i < sizeof(phrases) / sizeof(phrases[0]); i++)
		if (!strcmp(ectl_str(c, "type"), phrases[i][0]))
			ectl_line("    %s %s", phrases[i][1], ectl_str(c, "refers_to"));
	if (ectl_has(c, "guard_s"))
		ectl_line("    guarded for %llu s", ectl_uint(c, "guard_s"));
	if (ectl_has(c, "undone_by"))
		ectl_line("    undone by %s", ectl_str(c, "undone_by"));
	if (ectl_has(c, "waits_for"))
		ectl_line("    node %s has yet to restore its backends", ectl_str(c, "waits_for"));
}

static void show_change(const msgpack_object *c)
{
	time_t unix_s = (time_t)(ectl_uint(c, "unix_ms") / 1000);
	char when[48] = "?";
	struct tm tm;

	if (localtime_r(&unix_s, &tm))
		strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S %Z", &tm);
	ectl_line("%s  %s  %s on %s", ectl_str(c, "id"), when, ectl_str(c, "user"),
		  ectl_str(c, "node"));
	show_relation(c);
	if (ectl_str(c, "message")[0])
		ectl_line("    message: %s", ectl_str(c, "message"));
	for (size_t i = 0; i < ectl_count(c, "objects"); i++)
		show_object(ectl_at(c, "objects", i));
	if (ectl_uint(c, "left_out"))
		ectl_line("    and %llu more objects", ectl_uint(c, "left_out"));
}

/* The newest change comes last, where the terminal shows it. */
static void show_history(const msgpack_object *r)
{
	if (!ectl_count(r, "changes"))
		puts("no changes");
	for (size_t i = ectl_count(r, "changes"); i--;)
		show_change(ectl_at(r, "changes", i));
}

/* Waits until another node has restored its backends, and returns the entry of the undo. */
static int await_sequel(struct ctl_client *c, const char *id, const msgpack_object **ret_entry,
			struct err *e)
{
	struct ctl_args a = {0};
	const msgpack_object *result;

	if (ctl_args_set(&a, CTL_A_change, id, "ID", e))
		return CTL_REFUSED;
	for (int polls = 0;; polls++) {
		int rc = ectl_call(c, "change.list", &a, &result, e);

		if (rc)
			return rc;
		*ret_entry = ectl_at(result, "changes", 0);
		if (!ectl_has(*ret_entry, "waits_for") || polls == SEQUEL_POLLS)
			return 0;
		usleep(100000);
	}
}

/* Shows the objects of an undo, and those of its sequel. */
static int show_restored(struct ctl_client *c, const char *id, struct err *e)
{
	const struct ctl_args newest = {.has = CTL_BIT(count), .count = RECENT_CHANGES};
	const msgpack_object *r;
	int rc = ectl_call(c, "change.list", &newest, &r, e);

	for (size_t i = rc ? 0 : ectl_count(r, "changes"); i--;) {
		const msgpack_object *x = ectl_at(r, "changes", i);
		bool is_sequel = !strcmp(ectl_str(x, "type"), "sequel");

		if (strcmp(ectl_str(x, is_sequel ? "refers_to" : "id"), id) != 0)
			continue;
		for (size_t k = 0; k < ectl_count(x, "objects"); k++)
			show_object(ectl_at(x, "objects", k));
	}
	return rc;
}

/* The node of the backends has refused its part of the undo, so the other part must not stay either. */
static int take_back(const struct ectl_line *l, struct ctl_client *c, const msgpack_object *undo,
		     struct err *e)
{
	struct ctl_args a = {.has = CTL_BIT(change)};
	struct ectl_line forced = *l;
	const msgpack_object *result;
	char why[ECTL_TEXT_MAX];

	forced.is_forced = true;
	snprintf(a.change, sizeof(a.change), "%s", ectl_str(undo, "id"));
	ectl_text(undo, "failure", why);
	if (ectl_change(&forced, c, "change.undo", &a, &result, e))
		ectl_error_line("edgectl: the undo %s stays partly in effect: %s", a.change,
				e->text);
	else
		ectl_error_line("edgectl: the undo %s is taken back, so nothing is changed",
				a.change);
	err_set(e, -EBUSY, "the backends were not restored: %s", why);
	return CTL_REFUSED;
}

static int run_undo(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		    struct err *e)
{
	const msgpack_object *result, *entry = NULL;
	int rc = ectl_change_confirmed(l, c, &result, e);

	if (rc == CTL_REFUSED && e->code == -EXDEV)
		ectl_error_line("edgectl: a backend's port would move; --force makes the change");
	if (rc)
		return rc;
	if (!l->args.guard) /* a guard has already kept it */
		ctl_keep_result(c);
	if (ectl_has(result, "change"))
		rc = await_sequel(c, ectl_str(result, "change"), &entry, e);
	if (rc)
		return rc;
	if (ectl_has(entry, "failure"))
		return take_back(l, c, entry, e);
	if (ectl_has(entry, "waits_for"))
		ectl_error_line("edgectl: warning: node %s does not answer; it will restore its "
				"backends when it is back",
				ectl_str(entry, "waits_for"));
	ectl_answer(l, result, ret_exit);
	return l->is_json || !entry ? 0 : show_restored(c, ectl_str(result, "change"), e);
}

static int check_id(struct ectl_line *l, struct err *e)
{
	uint32_t id;

	return ctl_change_id(&l->args, &id, e);
}

const struct ectl_command ectl_history_commands[] = {
	{.noun = "history",
	 .method = "change.list",
	 .help = "Show the changes that operators have made on any node, with the newest last.",
	 .example = "edgectl history dns --count 5",
	 .positional = {{"SERVICE", ECTL_PARAM(service), .is_optional = true}},
	 .option = {{"count", "N", "show only the newest N changes", ECTL_PARAM(count)},
		    {"id", "ID", "show only this change", ECTL_PARAM(change)}},
	 .check = check_id,
	 .show = show_history},
	{0},
};

const struct ectl_command ectl_undo_commands[] = {
	{.noun = "undo",
	 .method = "change.undo",
	 .help = "Revert one change of the history.",
	 .details = "Without ID, the command reverts the newest command of any operator that is "
		    "neither undone nor an undo. "
		    "It is refused if it would replace the value of a later change. "
		    "It needs --force to move a backend's port, or to remove a service that has "
		    "later backends.",
	 .example = "edgectl undo 3fa41c07",
	 .positional = {{"ID", ECTL_PARAM(change), .is_optional = true}},
	 .option = {ECTL_CHANGE_OPTIONS},
	 .check = check_id,
	 .run = run_undo,
	 .show = ectl_show_text},
	{0},
};

const struct ectl_command ectl_resolve_commands[] = {
	{.noun = "resolve",
	 .method = "change.resolve",
	 .help = "Accept the values in effect for all conflicts that status reports.",
	 .example = "edgectl resolve",
	 .option = {ECTL_MESSAGE},
	 .show = ectl_show_text},
	{0},
};
