/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Each case is a process of its own, for what is tested may end it. */
#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "cmd/daemon/watchdog.h"
#include "tests/unit/lib/fake_clock.h"

#define LIMIT_MS 300
#define LOOK_MS (LIMIT_MS / 10)

static _Atomic uint64_t next_look_ms;

/* The watchdog's thread sleeps by the fake clock. Until its time has come, each call is a spurious wakeup. */
int wrap_timedwait(pthread_cond_t *cond, pthread_mutex_t *lock,
		   const struct timespec *until) __asm__("__wrap_pthread_cond_timedwait");

int wrap_timedwait(pthread_cond_t *cond, pthread_mutex_t *lock, const struct timespec *until)
{
	(void)cond;
	next_look_ms = (uint64_t)until->tv_sec * 1000 + (uint64_t)until->tv_nsec / 1000000;
	if (fake_clock_ms() >= next_look_ms)
		return ETIMEDOUT;
	pthread_mutex_unlock(lock);
	usleep(200);
	pthread_mutex_lock(lock);
	return 0;
}

static bool is_looking(void)
{
	return fake_clock_ms() >= next_look_ms;
}

/* Time passes while the loop does not run. The thread then looks once. */
static void stand_still(uint64_t ms)
{
	fake_clock_jump(ms);
	while (is_looking())
		usleep(200);
}

/* The first look sees the last beat. The process survives the limit after that look, and ends at the next one. */
static void stall(uv_loop_t *uv)
{
	fake_clock_run(uv, 0);
	for (int i = 0; i < 1 + LIMIT_MS / LOOK_MS; i++)
		stand_still(LOOK_MS);
	fputs("still alive\n", stderr);
	stand_still(LOOK_MS);
}

static void run_on(uv_loop_t *uv)
{
	for (int i = 0; i < 2 * LIMIT_MS; i++)
		fake_clock_run(uv, 1);
}

/* The manager's socket holds ten datagrams, and the watchdog drops those that do not fit. */
static void run_briefly(uv_loop_t *uv)
{
	fake_clock_run(uv, LOOK_MS);
}

static void freeze(uv_loop_t *uv)
{
	run_on(uv);
	stand_still(100ull * LIMIT_MS);
	run_on(uv);
}

static void on_work(uv_timer_t *t)
{
	(void)t;
}

static int child_main(void (*live)(uv_loop_t *))
{
	static const struct rlimit none;
	static struct watchdog *dog;
	static uv_timer_t work; /* keeps the loop alive, which the watchdog's timer does not */
	static uv_loop_t uv;
	struct err e;

	setrlimit(RLIMIT_CORE, &none);
	fake_clock_start(is_looking);
	if (uv_loop_init(&uv) || watchdog_start(&uv, "edged", LIMIT_MS, &dog, &e))
		return 1;
	watchdog_ready(dog);
	uv_timer_init(&uv, &work);
	uv_timer_start(&work, on_work, LIMIT_MS, LIMIT_MS);
	live(&uv);
	watchdog_stop(dog);
	uv_close((uv_handle_t *)&work, NULL);
	uv_run(&uv, UV_RUN_DEFAULT);
	return uv_loop_close(&uv) ? 2 : 0;
}

/* Its wait status; what it said goes to said[]. */
static char said[512];

static pid_t start(void (*live)(uv_loop_t *), int *ret_fd)
{
	int fd[2];
	pid_t pid;

	assert_int_equal(pipe(fd), 0);
	pid = fork();
	assert_true(pid >= 0);
	if (pid == 0) {
		dup2(fd[1], STDERR_FILENO);
		close(fd[0]);
		close(fd[1]);
		_exit(child_main(live));
	}
	close(fd[1]);
	*ret_fd = fd[0];
	return pid;
}

static int finish(pid_t pid, int fd)
{
	size_t len = 0;
	ssize_t n;
	int status;

	while (len < sizeof(said) - 1 && (n = read(fd, said + len, sizeof(said) - 1 - len)) > 0)
		len += (size_t)n;
	said[len] = 0;
	close(fd);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	return status;
}

static void test_watchdog_when_loop_stalls_then_process_says_so_and_ends(void **state)
{
	int fd, status;
	pid_t pid;

	(void)state;
	pid = start(stall, &fd);
	status = finish(pid, fd);
	assert_true(WIFSIGNALED(status));
	assert_int_equal(WTERMSIG(status), SIGABRT);
	assert_non_null(strstr(
		said,
		"still alive\nerror edged stalled text=\"the event loop stands still for 330 ms"));
}

static void test_watchdog_when_loop_runs_then_nothing_happens(void **state)
{
	int fd, status;
	pid_t pid;

	(void)state;
	pid = start(run_on, &fd);
	status = finish(pid, fd);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), 0);
	assert_string_equal(said, "");
}

/* Stopped as a whole for longer than the limit: that is no stall. */
static void test_watchdog_when_process_was_frozen_then_nothing_happens(void **state)
{
	int fd, status;
	pid_t pid;

	(void)state;
	pid = start(freeze, &fd);
	status = finish(pid, fd);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), 0);
}

/* The manager's socket, which the environment names from now on. */
static int open_manager(void)
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	struct timeval patience = {.tv_sec = 20};
	int s = socket(AF_UNIX, SOCK_DGRAM, 0);
	char name[64];

	snprintf(name, sizeof(name), "@edge-watchdog-%d", (int)getpid());
	memcpy(a.sun_path + 1, name + 1, strlen(name) - 1);
	assert_int_equal(bind(s, (struct sockaddr *)&a,
			      (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(name))),
			 0);
	assert_int_equal(setsockopt(s, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)), 0);
	setenv("NOTIFY_SOCKET", name, 1);
	return s;
}

static void test_watchdog_when_start_fails_then_manager_hears_why(void **state)
{
	int s = open_manager();
	char text[64] = "";

	(void)state;
	watchdog_failed("wg0 does not exist\nREADY=1");
	unsetenv("NOTIFY_SOCKET");
	assert_true(TEMP_FAILURE_RETRY(recv(s, text, sizeof(text) - 1, 0)) > 0);
	assert_string_equal(text, "STATUS=failed: wg0 does not exist\\x0aREADY=1");
	close(s);
	watchdog_failed("nobody asked");
}

static void test_watchdog_when_a_manager_asked_then_it_hears(void **state)
{
	char text[64] = "";
	bool is_ready = false, is_alive = false, is_over = false;
	int s = open_manager(), fd, status;
	pid_t pid;

	(void)state;
	pid = start(run_briefly, &fd);
	unsetenv("NOTIFY_SOCKET");
	while (!is_over) {
		ssize_t n = TEMP_FAILURE_RETRY(recv(s, text, sizeof(text) - 1, 0));

		assert_true(n > 0);
		text[n] = 0;
		is_ready |= !strcmp(text, "READY=1");
		is_alive |= !strcmp(text, "WATCHDOG=1");
		is_over = !strcmp(text, "STOPPING=1");
	}
	status = finish(pid, fd);
	close(s);
	assert_true(is_ready && is_alive);
	assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_watchdog_when_loop_stalls_then_process_says_so_and_ends),
		cmocka_unit_test(test_watchdog_when_loop_runs_then_nothing_happens),
		cmocka_unit_test(test_watchdog_when_process_was_frozen_then_nothing_happens),
		cmocka_unit_test(test_watchdog_when_start_fails_then_manager_hears_why),
		cmocka_unit_test(test_watchdog_when_a_manager_asked_then_it_hears),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
