/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/run.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "edge/base/clock.h"

/* Until the program closes its output: it ends then. */
static int read_all(int fd, int limit_s, char *out, size_t cap)
{
	int64_t end = (int64_t)clock_ms(CLOCK_MONOTONIC) + limit_s * 1000L;
	char nowhere[256];
	size_t len = 0;

	for (;;) {
		struct pollfd p = {.fd = fd, .events = POLLIN};
		int64_t left = end - (int64_t)clock_ms(CLOCK_MONOTONIC);
		ssize_t got;

		if (left <= 0 || poll(&p, 1, (int)left) == 0)
			return -ETIMEDOUT;
		if (out && len + 1 == cap)
			return -E2BIG;
		got = out ? read(fd, out + len, cap - 1 - len) : read(fd, nowhere, sizeof(nowhere));
		if (got < 0 && errno != EINTR)
			return -errno;
		if (got == 0)
			break;
		len += got > 0 ? (size_t)got : 0;
	}
	if (out)
		out[len] = 0;
	return 0;
}

/* A pipe, because AppArmor's profile for wg lets it open /dev/stdin only if that is no file. */
static int input_fd(const char *text)
{
	size_t len = text ? strlen(text) : 0;
	int end[2];
	bool is_written;

	if (len > PIPE_BUF)
		return -E2BIG;
	if (pipe2(end, O_CLOEXEC))
		return -errno;
	is_written = !len || write(end[1], text, len) == (ssize_t)len;
	close(end[1]);
	if (is_written)
		return end[0];
	close(end[0]);
	return -EIO;
}

pid_t run_start(const char *path, const char *const *argv, char *const *env, const int fd[3])
{
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	sigset_t signals;
	pid_t pid = 0;
	int rc = 0;

	posix_spawnattr_init(&attr);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attr, &signals);
	sigaddset(&signals, SIGPIPE);
	sigaddset(&signals, SIGCHLD);
	posix_spawnattr_setsigdefault(&attr, &signals);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
						(env ? POSIX_SPAWN_SETPGROUP : 0));
	posix_spawn_file_actions_init(&files);
	for (int i = 0; i < 3 && !rc; i++)
		if (fd[i] < 0)
			rc = posix_spawn_file_actions_addopen(&files, i, "/dev/null", O_RDWR, 0);
		else if (fd[i] != i)
			rc = posix_spawn_file_actions_adddup2(&files, fd[i], i);
	if (!rc && env)
		rc = posix_spawn_file_actions_addclosefrom_np(&files, 3);
	if (!rc)
		rc = posix_spawnp(&pid, path, &files, &attr, (char *const *)argv,
				  env ? env : environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attr);
	return rc ? -rc : pid;
}

static int run(int limit_s, const char *const *argv, const char *input, int error_fd, char *out,
	       size_t cap, struct err *e)
{
	int end[2], in = input_fd(input), status = 0, rc;
	pid_t pid;

	if (in < 0 || pipe2(end, O_CLOEXEC)) {
		rc = in < 0 ? in : -errno;
		if (in >= 0)
			close(in);
		return err_set(e, rc, "cannot run %s: %s", argv[0], strerror(-rc));
	}
	pid = run_start(argv[0], argv, NULL, (int[]){in, end[1], error_fd});
	close(end[1]);
	close(in);
	if (pid < 0) {
		close(end[0]);
		return err_set(e, pid, "cannot run %s: %s", argv[0], strerror(-pid));
	}
	rc = read_all(end[0], limit_s, out, cap);
	close(end[0]);
	if (rc)
		(void)kill(pid, SIGKILL); /* it may have ended just now */
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	if (rc == -ETIMEDOUT)
		return err_set(e, rc, "%s did not finish within %d s", argv[0], limit_s);
	if (rc || status)
		return err_set(e, rc ? rc : -EIO, "%s %s %s: exit %d signal %d", argv[0],
			       argv[1] ? argv[1] : "", argv[1] && argv[2] ? argv[2] : "",
			       WEXITSTATUS(status), WTERMSIG(status));
	return 0;
}

int run_program(const char *const *argv, const char *input, char *out, size_t cap, struct err *e)
{
	return run_program_within(RUN_S_MAX, argv, input, out, cap, e);
}

int run_program_within(int limit_s, const char *const *argv, const char *input, char *out,
		       size_t cap, struct err *e)
{
	return run(limit_s, argv, input, STDERR_FILENO, out, cap, e);
}

int run_quietly(int limit_s, const char *const *argv, char *out, size_t cap)
{
	return run(limit_s, argv, NULL, -1, out, cap, NULL);
}

/* Without root, edged may be unable to enter a parent of its working directory, such as /root. */
static void make_relative(char *path)
{
	char cwd[PATH_MAX];
	size_t len = getcwd(cwd, sizeof(cwd)) ? strlen(cwd) : 0;

	if (len < 2 || strncmp(path, cwd, len) != 0 || path[len] != '/')
		return;
	path[0] = '.';
	memmove(path + 1, path + len, strlen(path + len) + 1);
}

const char *run_find_own(const char *name, char *path, size_t cap)
{
	static const char *const folders[] = {"", "../bin/", "../sbin/"};
	char self[PATH_MAX] = "";
	char *slash =
		readlink("/proc/self/exe", self, sizeof(self) - 1) > 0 ? strrchr(self, '/') : NULL;

	for (size_t i = 0; slash && i < sizeof(folders) / sizeof(folders[0]); i++) {
		snprintf(path, cap, "%.*s/%s%s", (int)(slash - self), self, folders[i], name);
		if (access(path, X_OK))
			make_relative(path);
		if (!access(path, X_OK))
			return path;
	}
	snprintf(path, cap, "%s", name);
	return path;
}
