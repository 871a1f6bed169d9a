/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The list of all commands, and how a typed word selects one. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"
#include "edge/base/suggest.h"

const struct ectl_command *const ectl_tables[] = {ectl_status_commands,
						  ectl_node_commands,
						  ectl_region_commands,
						  ectl_publish_commands,
						  ectl_service_commands,
						  ectl_backend_commands,
						  ectl_container_commands,
						  ectl_route_commands,
						  ectl_stats_commands,
						  ectl_top_commands,
						  ectl_trace_commands,
						  ectl_hist_commands,
						  ectl_capture_commands,
						  ectl_filter_commands,
						  ectl_verify_commands,
						  ectl_wait_commands,
						  ectl_quarantine_commands,
						  ectl_keys_commands,
						  ectl_plan_commands,
						  ectl_events_commands,
						  ectl_mesh_commands,
						  ectl_doctor_commands,
						  ectl_apply_commands,
						  ectl_export_commands,
						  ectl_clients_commands,
						  ectl_history_commands,
						  ectl_undo_commands,
						  ectl_resolve_commands,
						  NULL};

/* Verbs that people know from other tools. They apply to a noun that has no verb of that name. */
static const struct {
	const char *typed, *verb;
} aliases[] = {{"ls", "list"}, {"remove", "rm"}, {"delete", "rm"}, {"del", "rm"}};

const char *ectl_command_name(const struct ectl_command *c, char buf[ECTL_NAME_MAX])
{
	snprintf(buf, ECTL_NAME_MAX, "%s%s%s", c->noun, c->verb ? " " : "", c->verb ? c->verb : "");
	return buf;
}

const struct ectl_command *ectl_find_noun(const char *noun)
{
	for (const struct ectl_command *const *t = ectl_tables; *t; t++)
		if (!strcmp((*t)->noun, noun))
			return *t;
	return NULL;
}

const struct ectl_command *ectl_find_verb(const struct ectl_command *table, const char *verb)
{
	const struct ectl_command *c = ectl_find_exact(table, verb);

	for (size_t i = 0; !c && i < sizeof(aliases) / sizeof(aliases[0]); i++)
		if (!strcmp(aliases[i].typed, verb))
			c = ectl_find_exact(table, aliases[i].verb);
	return c;
}

/* Appends item i of count to a list of the form "a, b or c". */
static void list_add(char *list, size_t cap, const char *item, size_t i, size_t count)
{
	size_t len = strlen(list);

	snprintf(list + len, cap - len, "%s%s", !i ? "" : i + 1 == count ? " or " : ", ", item);
}

/* Lists the commands that have this verb, for a user who left out the noun. */
static void list_with_verb(const char *verb, char *list, size_t cap)
{
	const struct ectl_command *found[sizeof(ectl_tables) / sizeof(ectl_tables[0])];
	char name[ECTL_NAME_MAX], quoted[ECTL_NAME_MAX + 2];
	size_t count = 0;

	for (const struct ectl_command *const *t = ectl_tables; *t; t++) {
		found[count] = ectl_find_verb(*t, verb);
		count += found[count] != NULL;
	}
	for (size_t i = 0; i < count; i++) {
		snprintf(quoted, sizeof(quoted), "'%s'", ectl_command_name(found[i], name));
		list_add(list, cap, quoted, i, count);
	}
}

int ectl_unknown_noun(const char *noun, struct err *e)
{
	struct suggestion s = {.typed = noun, .typed_len = strlen(noun)};
	char list[144] = "";

	list_with_verb(noun, list, sizeof(list));
	for (const struct ectl_command *const *t = ectl_tables; *t; t++)
		suggestion_offer(&s, (*t)->noun);
	suggestion_offer(&s, "help");
	suggestion_offer(&s, "version");
	if (!list[0] && s.best)
		snprintf(list, sizeof(list), "'%s'", s.best);
	return list[0] ? err_set(e, -EINVAL, "unknown command '%.40s'; did you mean %s?", noun,
				 list)
		       : err_set(e, -EINVAL, "unknown command '%.40s'", noun);
}

int ectl_unknown_verb(const struct ectl_command *table, const char *verb, struct err *e)
{
	struct suggestion s = {.typed = verb, .typed_len = verb ? strlen(verb) : 0};
	char list[112] = "";
	size_t count = 0;

	while (table[count].noun)
		count++;
	for (size_t i = 0; i < count; i++) {
		list_add(list, sizeof(list), table[i].verb, i, count);
		if (verb)
			suggestion_offer(&s, table[i].verb);
	}
	if (!verb)
		return err_set(e, -EINVAL, "'%s' needs a subcommand: %s", table->noun, list);
	if (s.best)
		return err_set(e, -EINVAL, "unknown command '%s %.40s'; did you mean '%s %s'?",
			       table->noun, verb, table->noun, s.best);
	return err_set(e, -EINVAL, "unknown command '%s %.40s'; expected %s", table->noun, verb,
		       list);
}
