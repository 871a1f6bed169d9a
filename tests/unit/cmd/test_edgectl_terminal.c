/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The program edgectl at a terminal: whom it asks for confirmation, and which bytes it sends there. */
#include <poll.h>
#include <pty.h>

#include "tests/unit/cmd/edgectl_run.h"

#define SILENCE_MAX_MS 60000
#define DENY_ALL "filter add deny 0.0.0.0/0"
#define OUTAGE "dns will stop"
#define EDGECTL "\"$EDGECTL\" "

/* Reads from the terminal until the text has appeared. If there is a question on the way, types the reply. Returns whether
 * there was one. */
static bool read_until(int terminal, const char *text, const char *reply)
{
	struct pollfd p = {.fd = terminal, .events = POLLIN};
	bool is_asked = false;
	size_t len = 0;

	out[0] = 0;
	while (!strstr(out, text)) {
		ssize_t n = poll(&p, 1, SILENCE_MAX_MS) == 1
				    ? read(terminal, out + len, OUT_MAX - 1 - len)
				    : 0;

		if (n <= 0)
			fail_msg("no \"%s\" in:\n%s", text, out);
		len += (size_t)n;
		out[len] = 0;
		if (!is_asked && strstr(out, "[y/N]")) {
			is_asked = true;
			assert_true(dprintf(terminal, "%s\n", reply) > 0);
		}
	}
	return is_asked;
}

/* Runs bash on a new terminal: with -c and the command if there is one, otherwise with a prompt. */
static pid_t start_shell(const char *command, int *ret_terminal)
{
	pid_t pid = forkpty(ret_terminal, NULL, NULL, NULL);

	assert_true(pid >= 0);
	if (pid)
		return pid;
	setenv("EDGE_SOCKET", fake.path, 1);
	setenv("EDGECTL", program, 1);
	setenv("TERM", "dumb", 1);
	setenv("HISTFILE", "", 1);
	execlp("bash", "bash", "--norc", command ? "-c" : "-i", command, NULL);
	_exit(127);
}

static void end_shell(pid_t pid, int terminal)
{
	close(terminal); /* the shell gets SIGHUP */
	assert_int_equal(waitpid(pid, NULL, 0), pid);
}

/* Types the line at a prompt. Returns whether a question was asked; `out` ends with "exit=CODE". */
static bool type(const char *line, const char *reply)
{
	int terminal;
	pid_t pid = start_shell(NULL, &terminal);
	bool is_asked;

	assert_true(dprintf(terminal, "%s; echo exit=$? fin''ished\n", line) > 0);
	is_asked = read_until(terminal, "finished", reply);
	end_shell(pid, terminal);
	return is_asked;
}

static const char *const asking[] = {"backend drain dns 10.0.0.1:5300",
				     "backend rm dns 10.0.0.1:5300",
				     "node drain a1",
				     "region drain ams",
				     DENY_ALL,
				     "service rm dns",
				     "service set dns --add-port udp/1",
				     "apply <(printf '[filter]\\ndeny = 192.0.2.7\\n')"};

static void test_question_when_typed_at_a_prompt_then_the_reply_decides(void **state)
{
	char line[256];

	(void)state;
	must_start();
	for (size_t i = 0; i < COUNT(asking); i++) {
		fake.verbs = 0;
		fake.outage = i + 2 < COUNT(asking) ? OUTAGE
						    : NULL; /* the last two have other questions */
		snprintf(line, sizeof(line), EDGECTL "%s", asking[i]);
		if (!type(line, ""))
			fail_msg("no question in:\n%s", out);
		must_print("exit=1");
		assert_int_equal(fake.verbs, 0);
		assert_true(type(line, "y"));
		must_print("exit=0");
		assert_int_equal(fake.verbs, 1);
		assert_null(strstr(strstr(out, "[y/N]"), OUTAGE));
		snprintf(line, sizeof(line), EDGECTL "%s --force", asking[i]);
		assert_false(type(line, "n"));
		must_print("exit=0");
		assert_int_equal(fake.verbs, 2);
	}
	assert_false(type(EDGECTL "service rm web", "n")); /* it has no backends */
	must_print("exit=0");
}

static void test_question_when_a_script_runs_at_a_terminal_then_none(void **state)
{
	static const char *const form[][2] = {
		{"bash -c '" EDGECTL, "; exit $?'"},
		{"bash -c 'set -m; " EDGECTL, "; exit $?'"},
		{"sh <(echo '" EDGECTL, "; exit $?')"},
		{"(set -o pipefail; " EDGECTL, " | cat)"},
		{"result=$(" EDGECTL, ")"},
		{EDGECTL, " --json"},
		{EDGECTL, " >/dev/null"},
		{EDGECTL, " & wait $!"},
	};
	char line[256];

	(void)state;
	fake.outage = OUTAGE;
	must_start();
	for (size_t i = 0; i + 2 < COUNT(asking); i++) { /* the last two refuse scripts */
		for (size_t k = 0; k < COUNT(form); k++) {
			fake.verbs = 0;
			snprintf(line, sizeof(line), "%s%s%s", form[k][0], asking[i], form[k][1]);
			if (type(line, "n") || fake.verbs != 1)
				fail_msg("%s", out);
			must_print("exit=0");
		}
	}
	assert_false(type("echo -e '[filter]\\ndeny = 192.0.2.7' | bash -c '" EDGECTL
			  "apply /dev/fd/3 3<&0 </dev/tty; exit $?'",
			  "y"));
	must_print("--yes makes these changes");
	must_print("exit=1");
}

/* As with `ssh -t HOST edgectl ...`, which a script may well run. */
static void test_question_when_the_terminal_is_for_one_command_then_only_apply_asks(void **state)
{
	int terminal;
	pid_t pid;

	(void)state;
	fake.outage = OUTAGE;
	must_start();
	pid = start_shell("exec " EDGECTL DENY_ALL, &terminal);
	assert_false(read_until(terminal, "done", "n"));
	must_print("warning: " OUTAGE);
	end_shell(pid, terminal);
	pid = start_shell("exec " EDGECTL "apply <(printf '[filter]\\ndeny = 192.0.2.7\\n')",
			  &terminal);
	assert_true(read_until(terminal, "done", "y"));
	end_shell(pid, terminal);
	assert_int_equal(fake.verbs, 2);
}

/* timeout(1) under the name sudo stands in for it: a process that runs the command as its child. */
static void test_question_when_run_through_sudo_then_the_caller_of_sudo_decides(void **state)
{
	char sudo[sizeof(fake.path) + 8], line[512];

	(void)state;
	fake.outage = OUTAGE;
	must_start();
	snprintf(sudo, sizeof(sudo), "%s.d", fake.path);
	snprintf(line, sizeof(line),
		 "mkdir %s; ln -s $(type -P timeout) %s/sudo; %s/sudo --foreground 60 " EDGECTL
			 DENY_ALL,
		 sudo, sudo, sudo);
	assert_true(type(line, "n"));
	snprintf(line, sizeof(line),
		 "bash -c '%s/sudo --foreground 60 " EDGECTL DENY_ALL "; rm -r %s'", sudo, sudo);
	assert_false(type(line, "n"));
	assert_int_equal(fake.verbs, 1);
}

static void test_output_when_a_text_has_control_characters_then_none_is_printed(void **state)
{
	static const char *const line[] = {
		"$'\\e[2J'",
		"status --$'\\e[2J'",
		"service add $'\\xc2\\x9b2J' --vip 192.0.2.9 --port udp/9",
		"--json service set dns $'\\xc2\\x9b2J'=1",
		"--socket $'/nowhere/\\e[2J' status",
		"apply $'/nowhere/\\e[2J'",
		"apply <(printf '[backend dns 10.0.0.1:1]\\nweight = \\e[2J\\n')",
		"backend list --wide",
		"--json backend list",
		"status"};
	char text[256];

	(void)state;
	snprintf(fake.health[1].why, sizeof(fake.health[1].why),
		 "\033[2J \xc2\x9b"
		 "2J");
	must_start();
	for (size_t i = 0; i < COUNT(line); i++) {
		snprintf(text, sizeof(text), EDGECTL "%s", line[i]);
		assert_false(type(text, "n"));
		if (strchr(out, '\033') || strchr(out, '\x9b'))
			fail_msg("edgectl %s", line[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LIVE(test_question_when_typed_at_a_prompt_then_the_reply_decides),
		LIVE(test_question_when_a_script_runs_at_a_terminal_then_none),
		LIVE(test_question_when_the_terminal_is_for_one_command_then_only_apply_asks),
		LIVE(test_question_when_run_through_sudo_then_the_caller_of_sudo_decides),
		LIVE(test_output_when_a_text_has_control_characters_then_none_is_printed),
	};

	find_program();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
