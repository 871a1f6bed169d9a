/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Runs the edgectl commands that edged needs but has no privileges for. edged chooses none of their arguments. */
#include "edge/forwarder/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "edge/os/run.h"

static bool is_running(pid_t *pid)
{
	if (*pid && waitpid(*pid, NULL, WNOHANG))
		*pid = 0;
	return *pid;
}

/* Each command ends by itself, and writes its errors to this process's log. */
static int start(pid_t *ret_pid, const char *const *argv, int output_fd, struct err *e)
{
	char path[PATH_MAX];
	pid_t pid = run_start(run_find_own(argv[0], path, sizeof(path)), argv, environ,
			      (const int[]){-1, output_fd, STDERR_FILENO});

	if (pid < 0)
		return err_set(e, pid, "cannot run %s: %s", argv[0], strerror(-pid));
	*ret_pid = pid;
	return 0;
}

int keeper_return_request(struct keeper *k, struct err *e)
{
	const char *const argv[] = {"edgectl", "mesh", "return", NULL};

	if (!k->cfg.is_ephemeral || is_running(&k->loop->return_pid))
		return 0;
	return start(&k->loop->return_pid, argv, STDERR_FILENO, e);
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
	return start(&k->loop->doctor_pid, argv, fd, e);
}

void keeper_commands_tick(struct keeper *k)
{
	(void)is_running(&k->loop->return_pid);
	(void)is_running(&k->loop->doctor_pid);
}
