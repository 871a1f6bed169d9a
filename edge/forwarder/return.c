/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Runs `edgectl mesh return` for an ephemeral node. edged can neither read the join token nor create the token's tunnel. */
#include "edge/forwarder/internal.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "edge/os/run.h"

int keeper_return_request(struct keeper *k, struct err *e)
{
	const char *const argv[] = {"edgectl", "mesh", "return", NULL};
	pid_t pid;

	if (!k->cfg.is_ephemeral || k->loop->return_pid)
		return 0;
	/* The command ends by itself, and writes its result to this process's log. */
	pid = run_start(argv[0], argv, environ, (const int[]){-1, STDERR_FILENO, STDERR_FILENO});
	if (pid < 0)
		return err_set(e, pid, "cannot run edgectl mesh return: %s", strerror(-pid));
	k->loop->return_pid = pid;
	return 0;
}

void keeper_return_tick(struct keeper *k)
{
	if (k->loop->return_pid && waitpid(k->loop->return_pid, NULL, WNOHANG))
		k->loop->return_pid = 0;
}
