/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/monitor/sandbox.h - the system call filter of edgemon.
 *
 * edgemon runs as the same user as edged, so file permissions alone would let it read the keys and use both daemons' sockets.
 * Inside the sandbox it can accept connections and use the descriptors that it already has. It cannot open a file, create a
 * socket, start a program, or signal or inspect another process. Such calls fail with EPERM.
 */
#ifndef CMD_MONITOR_SANDBOX_H
#define CMD_MONITOR_SANDBOX_H

#include <stdbool.h>

#include "gossip/base/err.h"

/* Cannot be undone. The process must have one thread. may_connect also allows connections to Unix sockets. */
int monitor_sandbox_enter(bool may_connect, struct err *e);

#endif
