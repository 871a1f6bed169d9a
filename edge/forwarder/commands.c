/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Runs the edgectl commands that edged needs but has no privileges for. edged chooses none of their arguments. */
#include "edge/forwarder/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "edge/base/clock.h"
#include "edge/base/log.h"
#include "edge/os/run.h"

#define ERROR_PREFIX "edgectl: "
#define EXIT_REFUSED 1	      /* of `edgectl mesh return` */
#define RETURN_ENDED_MS 15000 /* edged asks at least every 10 s while the node is cut off */

static bool is_running(pid_t *pid)
{
	if (*pid && waitpid(*pid, NULL, WNOHANG))
		*pid = 0;
	return *pid;
}

/* Each command ends by itself. */
static int start(pid_t *ret_pid, const char *const *argv, int output_fd, int error_fd,
		 struct err *e)
{
	char path[PATH_MAX];
	pid_t pid = run_start(run_find_own(argv[0], path, sizeof(path)), argv, environ,
			      (const int[]){-1, output_fd, error_fd});

	if (pid < 0)
		return err_set(e, pid, "cannot run %s: %s", argv[0], strerror(-pid));
	*ret_pid = pid;
	return 0;
}

static void note_failure(struct keeper_return *r, bool is_refused, const char *why)
{
	if (strcmp(why, r->why) != 0)
		keeper_log("warn", "return_failed", "why=\"%s\"", why);
	r->is_refused = is_refused;
	snprintf(r->why, sizeof(r->why), "%s", why);
}

/* The programs that edgectl runs write to the same file, so its own error is the last line with its prefix. */
static const char *read_error(int fd, char *buf, size_t cap)
{
	off_t size = lseek(fd, 0, SEEK_END), room = (off_t)cap - 1;
	ssize_t len = pread(fd, buf, cap - 1, size > room ? size - room : 0);
	const char *error = NULL;
	char *rest;

	buf[len > 0 ? len : 0] = 0;
	for (char *line = strtok_r(buf, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
		if (!strncmp(line, ERROR_PREFIX, strlen(ERROR_PREFIX)))
			error = line + strlen(ERROR_PREFIX);
	return error;
}

static void collect_return(struct keeper_return *r)
{
	char output[1024];
	int status = -1;

	if (!r->pid || !waitpid(r->pid, &status, WNOHANG))
		return;
	if (status) {
		const char *error = read_error(r->output_fd, output, sizeof(output));

		note_failure(r, error && WIFEXITED(status) && WEXITSTATUS(status) == EXIT_REFUSED,
			     error ?: "'edgectl mesh return' has ended without a message");
	} else {
		keeper_log("info", "returned", "why=\"the mesh has admitted this node again\"");
		r->why[0] = 0;
	}
	close(r->output_fd);
	r->pid = 0;
}

int keeper_return_request(struct keeper *k, struct err *e)
{
	const char *const argv[] = {"edgectl", "mesh", "return", NULL};
	struct keeper_return *r = &k->loop->returning;
	int rc;

	collect_return(r);
	r->asked_ms = clock_ms(CLOCK_MONOTONIC);
	if (!k->cfg.is_ephemeral || r->pid)
		return 0;
	r->output_fd = memfd_create("return", MFD_CLOEXEC);
	if (r->output_fd < 0)
		return err_set(e, -errno, "cannot run edgectl: %s", strerror(errno));
	rc = start(&r->pid, argv, -1, r->output_fd, e);
	if (rc) {
		close(r->output_fd);
		note_failure(r, false, e->text);
	}
	return rc;
}

int keeper_doctor_request(int fd, struct err *e, void *arg)
{
	struct keeper *k = arg;
	const char *const argv[] = {"edgectl", "--json", "--socket",	   k->cfg.control_path,
				    "doctor",  "--",	 k->cfg.conf_path, NULL};

	if (!k->cfg.conf_path)
		return err_set(e, -EINVAL, "edgefwd has no configuration file");
	if (is_running(&k->loop->doctor_pid))
		return err_set(e, -EBUSY, "doctor is already running");
	if (fcntl(fd, F_SETFL, 0)) /* the command expects a blocking output */
		return err_set(e, -errno, "cannot run doctor: %s", strerror(errno));
	return start(&k->loop->doctor_pid, argv, fd, STDERR_FILENO, e);
}

void keeper_commands_tick(struct keeper *k)
{
	struct keeper_return *r = &k->loop->returning;

	collect_return(r);
	if (clock_ms(CLOCK_MONOTONIC) > r->asked_ms + RETURN_ENDED_MS)
		r->why[0] = 0;
	(void)is_running(&k->loop->doctor_pid);
}
