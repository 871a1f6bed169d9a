/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Tells a command that a person typed at a shell prompt from one that a script runs.
 *
 * A terminal on the standard streams proves nothing, because a script inherits them. But an interactive shell makes each
 * command the leader of a new foreground process group, whereas the commands of a script stay in the script's group.
 * When in doubt the answer is "not typed": a missed question is harmless next to a script that hangs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "cmd/edgectl/edgectl.h"
#include "gossip/os/file.h"

#define WRAPPERS_MAX                                                                               \
	8 /* sudo takes two processes if it runs the command on a terminal of its own */

struct process {
	long pid, parent, group, session, foreground_group;
	char name[16];
};

/* Returns the number of bytes, which are followed by a NUL; 0 on any failure. */
static size_t read_proc(long pid, const char *file, char *buf, size_t cap)
{
	char path[64];
	ssize_t len;

	snprintf(path, sizeof(path), "/proc/%ld/%s", pid, file);
	len = file_read(path, 0, buf, cap);
	return len < 0 ? 0 : (size_t)len;
}

/* The line is "PID (NAME) STATE PARENT GROUP SESSION TTY FOREGROUND_GROUP ...", see proc(5). */
static bool read_process(long pid, struct process *ret_process)
{
	struct process p = {.pid = pid};
	char line[256], *name, *at;

	(void)read_proc(pid, "stat", line, sizeof(line)); /* an empty line is refused below */
	name = strchr(line, '(');
	at = strrchr(line, ')');
	if (!name || !at || at < name || strlen(at) < strlen(") S "))
		return false;
	snprintf(p.name, sizeof(p.name), "%.*s", (int)(at - name - 1), name + 1);
	p.parent = strtol(at + strlen(") S "), &at, 10);
	p.group = strtol(at, &at, 10);
	p.session = strtol(at, &at, 10);
	(void)strtol(at, &at, 10); /* the terminal's device number */
	p.foreground_group = strtol(at, &at, 10);
	*ret_process = p;
	return true;
}

/* A script can turn on job control too (set -m). Its shell then has a file or a -c command among its arguments. */
static bool has_only_options(long pid)
{
	char args[512];
	size_t len = read_proc(pid, "cmdline", args, sizeof(args));

	for (size_t at = strlen(args) + 1; at < len; at += strlen(args + at) + 1) {
		/* Terminal emulators and editors start bash with a start-up file of their own. */
		if (!strcmp(args + at, "--rcfile") || !strcmp(args + at, "--init-file"))
			at += strlen(args + at) + 1;
		else if (args[at] && args[at] != '-')
			return false;
		if (at >= len)
			break;
	}
	return len > 0;
}

/* Finds the process that the user started: edgectl itself, or the sudo that runs it. */
static bool find_command(struct process *ret_command, struct process *ret_parent)
{
	if (!read_process(getpid(), ret_command))
		return false;
	for (int i = 0; i < WRAPPERS_MAX; i++) {
		if (!read_process(ret_command->parent, ret_parent))
			return false;
		if (strcmp(ret_parent->name, "sudo") != 0 && strcmp(ret_parent->name, "doas") != 0)
			return true;
		*ret_command = *ret_parent;
	}
	return false;
}

static bool is_on_terminal(const struct ectl_line *l)
{
	return !l->is_json && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) &&
	       isatty(STDERR_FILENO);
}

bool ectl_is_typed(const struct ectl_line *l)
{
	struct process command, shell;

	return is_on_terminal(l) && find_command(&command, &shell) &&
	       command.group == command.pid && command.foreground_group == command.group &&
	       shell.session == command.session && has_only_options(shell.pid);
}

bool ectl_owns_terminal(const struct ectl_line *l)
{
	return is_on_terminal(l) && tcgetsid(STDIN_FILENO) == getpid();
}

size_t ectl_terminal_columns(void)
{
	struct winsize size;

	return !ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) && size.ws_col ? size.ws_col : 80;
}

bool ectl_says_yes(const char *question)
{
	char line[16];

	fprintf(stderr, "%s [y/N] ", question);
	return fgets(line, sizeof(line), stdin) && (line[0] == 'y' || line[0] == 'Y');
}
