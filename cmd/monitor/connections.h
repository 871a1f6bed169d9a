/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/monitor/connections.h - limits the open HTTP connections, so that slow clients cannot lock out a new one.
 *
 * When a connection arrives and CONNECTIONS_MAX are open, the connection that has gone longest without a complete request is shut
 * down. The HTTP library then closes it.
 * Threads   one
 */
#ifndef CMD_MONITOR_CONNECTIONS_H
#define CMD_MONITOR_CONNECTIONS_H

#define CONNECTIONS_MAX 64u

void connections_add(int fd);
/* A complete request has arrived on this connection. */
void connections_touch(int fd);
void connections_remove(int fd);

#endif
