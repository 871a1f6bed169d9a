/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The last step of `mesh join --replace`. */
#include "cmd/edgectl/mesh.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define RECORDS_S 60 /* until the mesh's records have arrived */
#define QUIET_S 3    /* until the wait is explained */

static size_t count_backends(struct ctl_client *c, const char *name, struct err *e)
{
	const msgpack_object *r;
	size_t count = 0;

	if (ectl_call(c, "backend.list", &(struct ctl_args){0}, &r, e))
		return 0;
	for (size_t i = 0; i < ectl_count(r, "backends"); i++)
		count += !strcmp(ectl_str(ectl_at(r, "backends", i), "node"), name);
	return count;
}

int mesh_replace(struct ctl_client *c, const char *name, bool is_forced, struct err *e)
{
	const struct ctl_args a = {.has = is_forced ? CTL_BIT(verb) : 0, .verb = "force"};
	size_t before, after;
	const msgpack_object *r;

	for (int i = 0;; i++) {
		before = count_backends(c, name, e);
		int rc = ectl_call(c, "node.replace", &a, &r, e);

		if (!rc)
			break;
		if (i == QUIET_S)
			fprintf(stderr,
				"Waiting, because %s. If a firewall blocks port %d, press Ctrl-C, "
				"open the port, and run 'edgectl mesh replace'.\n",
				e->text, MESH_PORT);
		if (i == RECORDS_S || (e->code != -EAGAIN && e->code != -EBUSY)) {
			fputs("This machine has joined, but the old node is still in the mesh. To "
			      "try again, run 'edgectl mesh replace'.\n",
			      stderr);
			return rc;
		}
		sleep(1);
	}
	after = count_backends(c, name, e);
	fprintf(stderr, "This machine has replaced %s.\n", name);
	if (before)
		fprintf(stderr, "It has %zu of that node's %zu backends.\n", after, before);
	if (after < before)
		fputs("Labelled containers add theirs when they start. For the others, see "
		      "'journalctl -u edged -g backend_not_inherited'.\n",
		      stderr);
	return 0;
}
