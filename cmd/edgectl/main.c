/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edgectl - asks edged over its control socket and shows the answer. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/edgectl/edgectl.h"
#include "cmd/config/machine.h"
#include "cmd/rpc/wire.h"
#include "edge/base/version.h"

#define NAGIOS_ANSWER_S 8 /* check_nrpe gives up after 10 s */

static void point_to_help(const struct ectl_line *l)
{
	char name[ECTL_NAME_MAX];

	if (l->table)
		fprintf(stderr, "Run 'edgectl %s --help' for usage.\n",
			l->command ? ectl_command_name(l->command, name) : l->table->noun);
	else
		fputs("Run 'edgectl --help' for a list of commands.\n", stderr);
}

/* The sentence on stderr; with --json an object on stdout too, so that scripts parse one thing. */
static int fail(const struct ectl_line *l, int status, const struct err *e)
{
	bool is_unknown = l->is_nagios || (l->is_check && status != ECTL_USAGE);

	/* Monitors read one line of stdout. */
	if (is_unknown && !l->is_json) {
		ectl_line("unknown: %s", e->text);
		return ECTL_UNREACHABLE;
	}
	ectl_error_line("edgectl: %s", e->text);
	if (l->is_json)
		ectl_print_json(json_pack("{s:{s:i, s:o}}", "error", "code", -e->code, "text",
					  ctl_text_json(e->text)));
	if (status == ECTL_USAGE)
		point_to_help(l);
	return is_unknown ? ECTL_UNREACHABLE : status;
}

/* edged starts neither without a configuration nor on a copy of another node's disk. */
static void explain_absence(const char *socket_path)
{
	static struct conf conf;
	char why[MACHINE_TEXT_MAX];
	struct err e = {0};

	if (!strcmp(socket_path, ECTL_SOCKET_DEFAULT) && access("/etc/edge/edge.conf", F_OK) &&
	    errno == ENOENT)
		ectl_error_line("edgectl: this machine is in no mesh yet: run 'edgectl mesh init' "
				"or 'edgectl mesh join'");
	if (!conf_load("/etc/edge/edge.conf", &conf, &e) && !strcmp(conf.control, socket_path) &&
	    machine_is_copy(&conf, why))
		ectl_error_line("edgectl: %s", why);
}

static int run(const struct ectl_line *l)
{
	enum ectl_exit status = ECTL_OK;
	struct ctl_client *client = NULL;
	struct err e = {0};
	bool is_remote = l->node || l->is_all;
	unsigned int answer_s =
		l->is_nagios ? NAGIOS_ANSWER_S : CTL_ANSWER_S + (is_remote ? CTL_PROGRAM_S : 0);
	int rc = l->command->is_local && !is_remote
			 ? 0
			 : ctl_connect_for(l->socket, answer_s, &client, &e);

	ectl_is_wide = l->is_wide;
	if (rc)
		explain_absence(l->socket);
	else
		rc = (l->command->run ? l->command->run : ectl_ask_once)(l, client, &status, &e);
	ctl_disconnect(client);
	if (rc)
		return fail(l, rc == CTL_REFUSED ? ECTL_REFUSED : ECTL_UNREACHABLE, &e);
	if (fflush(stdout) || ferror(stdout)) {
		fputs("edgectl: cannot write to standard output\n", stderr);
		return ECTL_REFUSED;
	}
	return (int)status;
}

/* `su` and cron leave out where the daemons are. */
static void widen_path(void)
{
	const char *path = getenv("PATH");
	char wide[4096];
	int n = snprintf(wide, sizeof(wide), "%s:/usr/local/sbin:/usr/sbin:/sbin",
			 path && *path ? path : "/usr/bin:/bin");

	if (n > 0 && (size_t)n < sizeof(wide))
		(void)setenv("PATH", wide, 1);
}

int main(int argc, char **argv)
{
	struct ectl_line l;
	struct err e = {0};
	int status = ECTL_OK;

	widen_path();
	if (ectl_parse(argc, argv, &l, &e))
		status = fail(&l, ECTL_USAGE, &e);
	else if (l.is_version)
		printf("edgectl %s\n", edge_version);
	else if (l.is_help)
		ectl_help(&l);
	else
		status = run(&l);
	free(l.options);
	return status;
}
