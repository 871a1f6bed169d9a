/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What a process can still do inside edgemon's sandbox. Each action runs in a child, once outside the sandbox and once inside. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "cmd/monitor/sandbox.h"

#define SANDBOX_FAILED 255

static char key_path[] = "/tmp/edge-sandbox-XXXXXX";
static int key_fd;
static pid_t parent;

static long open_key(void)
{
	return open(key_path, O_RDONLY);
}

static long create_unix_socket(void)
{
	return socket(AF_UNIX, SOCK_STREAM, 0);
}

static long create_inet_socket(void)
{
	return socket(AF_INET, SOCK_DGRAM, 0);
}

static long signal_parent(void)
{
	return kill(parent, 0);
}

static long signal_parent_thread(void)
{
	return tgkill(parent, parent, 0);
}

static long direct_signals_at_parent(void)
{
	return fcntl(key_fd, F_SETOWN, parent);
}

static long read_process_memory(void)
{
	char byte;
	const struct iovec to = {&byte, 1}, from = {key_path, 1};

	return process_vm_readv(getpid(), &to, 1, &from, 1, 0);
}

static long start_program(void)
{
	return execl("/bin/true", "true", NULL);
}

static long write_open_file(void)
{
	return write(key_fd, "x", 1);
}

enum place { OUTSIDE, INSIDE, INSIDE_WITH_CONNECT };

/* 0, or the action's errno. */
static int run(long (*action)(void), enum place place)
{
	struct err e = {0};
	pid_t pid = fork();
	int status;

	if (pid == 0) {
		if (place != OUTSIDE && monitor_sandbox_enter(place == INSIDE_WITH_CONNECT, &e))
			_exit(SANDBOX_FAILED);
		syscall(SYS_exit_group, action() < 0 ? errno : 0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

static void test_sandbox_when_entered_then_only_open_descriptors_work(void **state)
{
	static const struct {
		const char *name;
		long (*action)(void);
		int result[3]; /* by enum place */
	} row[] = {
		{"open a key file", open_key, {0, EPERM, EPERM}},
		{"create a Unix socket", create_unix_socket, {0, EPERM, 0}},
		{"create a network socket", create_inet_socket, {0, EPERM, EPERM}},
		{"signal the parent", signal_parent, {0, EPERM, EPERM}},
		{"signal the parent's thread", signal_parent_thread, {0, EPERM, EPERM}},
		{"F_SETOWN", direct_signals_at_parent, {0, EPERM, EPERM}},
		{"process_vm_readv", read_process_memory, {0, EPERM, EPERM}},
		{"start a program", start_program, {0, EPERM, EPERM}},
		{"write to an open file", write_open_file, {0, 0, 0}},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		for (enum place place = OUTSIDE; place <= INSIDE_WITH_CONNECT; place++) {
			int got = run(row[i].action, place);

			if (got != row[i].result[place])
				fail_msg("%s, place %d: got %d, want %d", row[i].name, place, got,
					 row[i].result[place]);
		}
	}
}

static int setup(void **state)
{
	(void)state;
	parent = getpid();
	key_fd = mkstemp(key_path);
	return key_fd < 0;
}

static int teardown(void **state)
{
	(void)state;
	return close(key_fd) || unlink(key_path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sandbox_when_entered_then_only_open_descriptors_work),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
