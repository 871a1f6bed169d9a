/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/edgectl/edgectl.h"
#include "gossip/os/file.h"

static const char *state_text(const char *state)
{
	static const struct {
		const char *state, *text;
	} row[] = {{"seals", "encrypts"},
		   {"opens", "accepted"},
		   {"coming", "being added"},
		   {"going", "being removed"}};

	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++)
		if (!strcmp(row[i].state, state))
			return row[i].text;
	return state;
}

static void show_keys(const msgpack_object *r)
{
	static const char *const heads[] = {"KEY",	   "ON THIS NODE", ">HELD BY",
					    ">ENCRYPTING", "MISSING ON",   NULL};
	struct ectl_table *t = ectl_table_new(heads);
	char text[ECTL_TEXT_MAX];

	for (size_t i = 0; i < ectl_count(r, "keys"); i++) {
		const msgpack_object *k = ectl_at(r, "keys", i);

		ectl_cell(t, "%s", ectl_str(k, "id"));
		if (ectl_has(k, "left_ms"))
			ectl_cell(t, "removed in %.0f s", (double)ectl_uint(k, "left_ms") / 1000);
		else
			ectl_cell(t, "%s", state_text(ectl_str(k, "state")));
		ectl_cell(t, "%llu of %llu", ectl_uint(k, "holders"), ectl_uint(k, "live"));
		ectl_cell(t, "%llu", ectl_uint(k, "sealers"));
		ectl_cell(t, "%s", ectl_count(k, "without") ? ectl_join(k, "without", text) : "-");
	}
	ectl_table_print(t, "");
	ectl_warn_unheard(r);
}

/* A new file for its owner alone: nobody else may have it open, or be let in by what was there. */
static int write_key(const char *path, const char *key, struct err *e)
{
	char line[80];
	size_t len = (size_t)snprintf(line, sizeof(line), "%.70s\n", key);
	int rc = file_create(path, line, len, (struct file_options){0});

	explicit_bzero(line, sizeof(line));
	if (!rc)
		return 0;
	(void)err_set(e, rc, "%.120s: %s", path, strerror(-rc));
	return CTL_REFUSED;
}

struct export_options {
	const char *file;
};

static int run_export(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		      struct err *e)
{
	const struct export_options *o = l->options;
	char key[ECTL_TEXT_MAX], id[ECTL_TEXT_MAX];
	const msgpack_object *result;
	int rc = ectl_call(c, "keys.export", &l->args, &result, e);

	(void)ret_exit;
	if (rc)
		return rc;
	ectl_text(result, "key", key);
	ectl_text(result, "id", id);
	if (o->file)
		rc = write_key(o->file, key, e);
	if (!rc && l->is_json)
		ectl_print_json(
			o->file ? json_pack("{s:s, s:o}", "id", id, "file", ctl_text_json(o->file))
				: ctl_to_json(result));
	else if (!rc && o->file)
		ectl_line("key %s was written to %s", id, o->file);
	else if (!rc)
		ectl_line("%s", key);
	explicit_bzero(key, sizeof(key));
	return rc;
}

#define FORCE                                                                                      \
	{                                                                                          \
		"force", NULL, "proceed even if some live nodes are not ready",                    \
			ECTL_COMMON(is_forced)                                                     \
	}

const struct ectl_command ectl_keys_commands[] = {
	{.noun = "keys",
	 .verb = "list",
	 .method = "keys.list",
	 .help = "List the cluster keys, and how many live nodes have and use each.",
	 .example = "edgectl keys list",
	 .show = show_keys},
	{.noun = "keys",
	 .verb = "export",
	 .method = "keys.export",
	 .help = "Print the current cluster key, or write it to a new FILE.",
	 .details = "Use it as the key_file of a node that you set up by hand. Requires root.",
	 .example = "edgectl keys export cluster.key",
	 .positional = {{"FILE", ECTL_OWN(struct export_options, file), .is_optional = true}},
	 .options_bytes = sizeof(struct export_options),
	 .run = run_export},
	{.noun = "keys",
	 .verb = "add",
	 .method = "keys.add",
	 .help = "Generate a cluster key. All nodes will accept messages encrypted with it.",
	 .details = "To rotate the key, run keys add, then keys use with the new ID, then keys rm "
		    "with the old ID.",
	 .example = "edgectl keys add",
	 .show = ectl_show_text},
	{.noun = "keys",
	 .verb = "use",
	 .method = "keys.use",
	 .help = "Make all nodes encrypt with key ID.",
	 .details = "Refused until every live node has the key.",
	 .example = "edgectl keys use ID",
	 .positional = {{"ID", ECTL_PARAM(name)}},
	 .option = {FORCE},
	 .check = ectl_pass_force,
	 .show = ectl_show_text},
	{.noun = "keys",
	 .verb = "rm",
	 .method = "keys.rm",
	 .help = "Stop accepting key ID.",
	 .details = "Refused while a live node still encrypts with it.",
	 .example = "edgectl keys rm ID",
	 .positional = {{"ID", ECTL_PARAM(name)}},
	 .option = {FORCE},
	 .check = ectl_pass_force,
	 .show = ectl_show_text},
	{0},
};
