/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/monitor/connections.h"

#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>

static int open_fd[CONNECTIONS_MAX]; /* least recently used first */
static size_t open_count;

static bool take_out(int fd)
{
	for (size_t i = 0; i < open_count; i++) {
		if (open_fd[i] != fd)
			continue;
		open_count--;
		memmove(open_fd + i, open_fd + i + 1, (open_count - i) * sizeof(*open_fd));
		return true;
	}
	return false;
}

void connections_add(int fd)
{
	if (open_count == CONNECTIONS_MAX) {
		(void)shutdown(open_fd[0], SHUT_RDWR); /* fails if the client has already gone */
		take_out(open_fd[0]);
	}
	open_fd[open_count++] = fd;
}

void connections_touch(int fd)
{
	if (take_out(fd))
		open_fd[open_count++] = fd;
}

void connections_remove(int fd)
{
	take_out(fd);
}
