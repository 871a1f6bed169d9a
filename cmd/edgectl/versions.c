/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The table in `edgectl status` that shows how far an upgrade has come. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"

struct node_version {
	char version[ECTL_TEXT_MAX]; /* empty for a node that is known only from a summary */
	char name[ECTL_TEXT_MAX];
};

static int by_version_and_name(const void *x, const void *y)
{
	const struct node_version *a = x, *b = y;
	int order = strcmp(a->version, b->version);

	return order ? order : strcmp(a->name, b->name);
}

/* Includes nodes that are down, because they return with their version. Returns the count. */
static size_t collect(const msgpack_object *r, struct node_version *ret_nodes)
{
	size_t count = 0;

	for (size_t i = 0; i < ectl_count(r, "nodes"); i++) {
		const msgpack_object *n = ectl_at(r, "nodes", i);

		if (ectl_bool(n, "is_removed"))
			continue;
		ectl_text(n, "version", ret_nodes[count].version);
		ectl_text(n, "name", ret_nodes[count].name);
		count++;
	}
	qsort(ret_nodes, count, sizeof(*ret_nodes), by_version_and_name);
	return count;
}

static bool known_versions_differ(const struct node_version *sorted, size_t count)
{
	for (size_t i = 1; i < count; i++)
		if (sorted[i - 1].version[0] &&
		    strcmp(sorted[i - 1].version, sorted[i].version) != 0)
			return true;
	return false;
}

/* Adds the row of the first node's version. Returns the number of nodes that have this version. */
static size_t put_version(struct ectl_table *t, const struct node_version *sorted, size_t count)
{
	char names[ECTL_TEXT_MAX] = "";
	size_t same = 0, len = 0;

	for (; same < count && strcmp(sorted[same].version, sorted[0].version) == 0; same++)
		if (len < sizeof(names))
			len += (size_t)snprintf(names + len, sizeof(names) - len, "%s%s",
						same ? ", " : "", sorted[same].name);
	if (len >= sizeof(names))
		memcpy(names + sizeof(names) - sizeof("..."), "...", sizeof("..."));
	ectl_cell(t, "%s", sorted[0].version[0] ? sorted[0].version : "unknown");
	ectl_cell(t, "%zu", same);
	ectl_cell(t, "%s", names);
	return same;
}

void ectl_show_versions(const msgpack_object *r)
{
	static const char *const heads[] = {"VERSION", ">COUNT", "~NODES", NULL};
	struct node_version *nodes = ectl_need(calloc(ectl_count(r, "nodes") + 1, sizeof(*nodes)));
	size_t count = collect(r, nodes);

	if (known_versions_differ(nodes, count)) {
		struct ectl_table *t = ectl_table_new(heads);

		for (size_t i = 0; i < count;)
			i += put_version(t, nodes + i, count - i);
		ectl_table_print(t, "");
		putchar('\n');
	}
	free(nodes);
}
