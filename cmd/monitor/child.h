/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/monitor/child.h - edged's end of the monitor: a child process that serves figures and the status page over HTTP.
 *
 * Process   edgemon, from the directory that this program is in: its standard input is a read-only connection to edged.
 *           It ends with edged; when it ends by itself it is started again, after a pause that grows to MONITOR_PAUSE_MS_MAX
 * Errors    are logged, once for each cause: a node without monitor is a node all the same
 */
#ifndef CMD_MONITOR_CHILD_H
#define CMD_MONITOR_CHILD_H

#include <uv.h>

#define MONITOR_PAUSE_MS 1000
#define MONITOR_PAUSE_MS_MAX 60000

struct monitor;
/* Returns a new read-only connection to edged, or a negative errno. Called for each start of the process. */
typedef int (*monitor_connect_cb)(void *arg);
/* listen: ADDRESS:PORT, copied. NULL: out of memory. */
struct monitor *monitor_start(uv_loop_t *uv, const char *listen, monitor_connect_cb connect_cb,
			      void *arg);
/* Ends the process; frees `m` when the event loop has run on. NULL is fine. */
void monitor_stop(struct monitor *m);

#endif
