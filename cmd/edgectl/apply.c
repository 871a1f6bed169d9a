/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* apply, export: what files declare, as a difference to what is there, and the other way round. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"
#include "cmd/files/declared.h"
#include "cmd/rpc/items.h"

struct apply_options {
	struct ectl_texts files;
	bool is_prune, is_dry, is_yes;
};

/* ---- the answer */

static void show_changes(const msgpack_object *r)
{
	static const struct {
		const char *verb;
		char sign;
	} signs[] = {{"add", '+'}, {"set", '~'}, {"rm", '-'}};
	char text[ECTL_TEXT_MAX];

	for (size_t i = 0; i < ectl_count(r, "changes"); i++) {
		const msgpack_object *c = ectl_at(r, "changes", i);
		char sign = '?';

		ectl_text(c, "verb", text);
		for (size_t k = 0; k < sizeof(signs) / sizeof(signs[0]); k++)
			if (!strcmp(signs[k].verb, text))
				sign = signs[k].sign;
		ectl_line("%c %s", sign, ectl_text(c, "what", text));
		ectl_lines(c, "lines", "    ");
		if (ectl_text(c, "warning", text)[0])
			ectl_line("    warning: %s", text);
	}
}

/* As those of the files themselves: FILE:LINE: what. */
static void add_faults(const msgpack_object *r, struct declared *d)
{
	for (size_t i = 0; i < ectl_count(r, "faults"); i++) {
		const msgpack_object *f = ectl_at(r, "faults", i);
		size_t item = ectl_uint(f, "item");

		if (ectl_has(f, "item") && item < d->count)
			declared_fault(d, item, ectl_str(f, "text"));
		else
			ectl_error_line("edgectl: %s", ectl_str(f, "text"));
	}
}

static int refuse(struct err *e, const char *text)
{
	err_set(e, -EPERM, "%s", text);
	return CTL_REFUSED;
}

static int show_faults(const struct declared *d, const char *what, struct err *e)
{
	for (const char *line = d->faults; line && *line;) {
		size_t len = strcspn(line, "\n");

		ectl_error_line("%.*s", (int)len, line);
		line += len + (line[len] != 0);
	}
	if (d->fault_count > DECLARED_FAULTS_MAX)
		fprintf(stderr, "and %zu more errors\n", d->fault_count - DECLARED_FAULTS_MAX);
	err_set(e, -EINVAL, "%s; nothing is changed", what);
	return CTL_REFUSED;
}

/* ---- the request */

static int call(const struct ectl_line *l, struct ctl_client *c, const struct declared *d,
		bool is_look, const char *digest, const msgpack_object **ret_result, struct err *e)
{
	const struct apply_options *o = l->options;
	struct ctl_args a = l->args;
	msgpack_sbuffer items;
	msgpack_packer pk;
	int rc;

	msgpack_sbuffer_init(&items);
	msgpack_packer_init(&pk, &items, msgpack_sbuffer_write);
	msgpack_pack_array(&pk, d->count);
	for (size_t i = 0; i < d->count; i++)
		ctl_declared_pack(&d->thing[i], &items);
	a.items = (struct ctl_value){(const uint8_t *)items.data, items.size};
	a.has |= CTL_BIT(items);
	if (o->is_prune) {
		a.prune = 1;
		a.has |= CTL_BIT(prune);
	}
	if (is_look) {
		snprintf(a.verb, sizeof(a.verb), "look");
		a.has |= CTL_BIT(verb);
	}
	if (digest[0]) {
		snprintf(a.spec, sizeof(a.spec), "%.63s", digest);
		a.has |= CTL_BIT(spec);
	}
	rc = ectl_change(l, c, "apply", &a, ret_result, e);
	msgpack_sbuffer_destroy(&items);
	return rc;
}

/* Without a question apply refuses, so it also asks on a terminal that was opened for this command only. */
static bool is_asking(const struct ectl_line *l)
{
	return ectl_is_typed(l) || ectl_owns_terminal(l);
}

/* Looks, shows, asks where there is somebody to ask, and does it: the very changes that were shown. */
static int apply(const struct ectl_line *l, struct ctl_client *c, struct declared *d,
		 enum ectl_exit *ret_exit, struct err *e)
{
	const struct apply_options *o = l->options;
	bool is_look = !(o->is_yes || l->is_forced) || o->is_dry, is_refused, is_due;
	char digest[ECTL_TEXT_MAX] = "";
	const msgpack_object *result;
	int rc = call(l, c, d, is_look, "", &result, e);

	if (rc)
		return rc;
	is_refused = ectl_count(result, "faults");
	is_due = is_look && !o->is_dry && !is_refused && ectl_count(result, "changes");
	if (l->is_json)
		ectl_print_json(ctl_to_json(result));
	else if (!is_refused)
		show_changes(result);
	if (!l->is_json && !is_refused && !is_due)
		ectl_show_text(result);
	fflush(stdout); /* before what is said on stderr about it */
	if (is_refused)
		add_faults(result, d);
	ectl_text(result, "digest", digest);
	if (is_refused)
		rc = show_faults(d, "the changes were refused", e);
	else if (is_due && !is_asking(l))
		rc = refuse(e, "nothing is changed yet: --yes makes these changes");
	if (rc && l->is_json) { /* the answer is out already, and whole */
		ectl_error_line("edgectl: %s", e->text);
		*ret_exit = ECTL_REFUSED;
		return 0;
	}
	if (rc || !is_due)
		return rc;
	if (!ectl_says_yes("Make these changes?")) {
		puts("nothing is changed");
		*ret_exit = ECTL_REFUSED;
		return 0;
	}
	struct ectl_line again = *l;

	again.args.confirmed = 1; /* the warning has been shown */
	again.args.has |= ectl_has(result, "warning") ? CTL_BIT(confirmed) : 0;
	rc = call(&again, c, d, false, digest, &result, e);
	if (rc)
		return rc;
	if (ectl_count(result, "faults")) {
		add_faults(result, d);
		rc = show_faults(d, "the changes were refused", e);
	} else {
		ectl_line("%s", ectl_str(result, "text"));
	}
	return rc;
}

static int run_apply(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		     struct err *e)
{
	const struct apply_options *o = l->options;
	struct declared d = {0};
	int rc = 0;

	for (size_t i = 0; i < o->files.count && !rc; i++)
		rc = declared_read(&d, o->files.text[i], e) ? CTL_REFUSED : 0;
	if (!rc && d.fault_count)
		rc = show_faults(&d, "the files contain errors", e);
	if (!rc)
		rc = apply(l, c, &d, ret_exit, e);
	declared_free(&d);
	return rc;
}

#define OWN(field) ECTL_OWN(struct apply_options, field)

const struct ectl_command ectl_apply_commands[] = {
	{.noun = "apply",
	 .method = "apply",
	 .help = "Change services, filters and this node's backends to match the files.",
	 .details =
		 "Shows the differences and asks for confirmation. A script must pass --yes. "
		 "Either all changes are made or none. See man edge.services for the file format.",
	 .example = "edgectl apply services.edge --dry-run",
	 .positional = {{"FILE", OWN(files), .is_repeatable = true, .max = ECTL_TEXTS_MAX}},
	 .option = {{"prune", NULL, "also remove everything that the files do not declare",
		     OWN(is_prune)},
		    {"dry-run", NULL, "show the differences and change nothing", OWN(is_dry)},
		    {"yes", NULL, "make the changes without asking", OWN(is_yes)},
		    {"force", NULL, "the same as --yes, and override protect=on",
		     ECTL_COMMON(is_forced)},
		    ECTL_MESSAGE,
		    ECTL_GUARD},
	 .options_bytes = sizeof(struct apply_options),
	 .run = run_apply},
	{0},
};

/* ---- export */

static void write_items(FILE *f, const msgpack_object *r, const char *key)
{
	size_t count = ectl_count(r, key);
	struct model_declared *thing = ectl_need(calloc(count + 1, sizeof(*thing)));
	struct err e = {0};

	for (size_t i = 0; i < count; i++) {
		msgpack_sbuffer sb;
		struct mp_reader reader;
		msgpack_packer pk;

		msgpack_sbuffer_init(&sb);
		msgpack_packer_init(&pk, &sb, msgpack_sbuffer_write);
		msgpack_pack_object(&pk, *ectl_at(r, key, i));
		mp_reader_init(&reader, (const uint8_t *)sb.data, sb.size);
		if (ctl_declared_read(&reader, &thing[i], &e)) {
			ectl_error_line("edgectl: export: %s", e.text);
			exit(ECTL_REFUSED);
		}
		msgpack_sbuffer_destroy(&sb);
	}
	declared_write(f, thing, count);
	free(thing);
}

static void show_leftovers(const msgpack_object *r)
{
	char *text = NULL, *at;
	size_t len, count = ectl_count(r, "leftovers");
	FILE *f = ectl_need(open_memstream(&text, &len));

	write_items(f, r, "leftovers");
	fclose(f);
	puts("\n# apply would refuse the following, because their service is removed, is shadowed "
	     "or does not fit:");
	for (char *line = strtok_r(ectl_need(text), "\n", &at); line;
	     line = strtok_r(NULL, "\n", &at))
		printf("# %s\n", line);
	free(text);
	ectl_error_line("edgectl: warning: %zu object%s exported only as a comment, because apply "
			"would refuse %s; see the end of the output",
			count, count == 1 ? " is" : "s are", count == 1 ? "it" : "them");
}

static void show_export(const msgpack_object *r)
{
	unsigned long long left = ectl_uint(r, "from_files");

	if (left)
		printf("# Not listed: %llu of this node's backends, which are declared in "
		       "services.d.\n\n",
		       left);
	write_items(stdout, r, "items");
	if (ectl_count(r, "leftovers"))
		show_leftovers(r);
}

const struct ectl_command ectl_export_commands[] = {
	{.noun = "export",
	 .method = "export",
	 .help = "Print services, filters and this node's backends as a file for apply.",
	 .example = "edgectl export > services.edge",
	 .option = {ECTL_NODE_OPTIONS("print the file of every node, one after the other")},
	 .show = show_export,
	 .run = ectl_ask_nodes},
	{0},
};
