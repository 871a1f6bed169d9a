/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/process_watch.h - is the process, or the control group, that a backend stands on still there?
 *
 * Specs     "pid:N" or "pid:N:START" (START: field 22 of /proc/N/stat, so that a number used again is another process);
 *           "pidfile:/PATH", read again until it names a living process; "cgroup:/PATH" of the unified hierarchy, below
 *           /sys/fs/cgroup or wherever PATH/cgroup.events is; "unit:NAME" is that of a systemd unit, in whatever slice
 * Tells     once soon after the start, then on every change, from the loop. A death is heard by pidfd, or by cgroup.events
 *           turning to "populated 0"; what comes back is looked for every WATCH_LOOK_MS
 *           A control group that was never seen, or a file that can't be read, says nothing: WATCH_UNKNOWN, which only
 *           ever comes first
 * Errors    what can't be looked at for lack of descriptors or memory is no death: looked at again later
 * Threads   the loop's thread. watch_close is asynchronous: nothing is told after it returns, memory goes later
 */
#ifndef EDGE_HEALTH_PROCESS_WATCH_H
#define EDGE_HEALTH_PROCESS_WATCH_H

#include <stdbool.h>

#include <uv.h>

#include "gossip/base/err.h"

#define WATCH_SPEC_MAX 128
#define WATCH_LOOK_MS 200

struct watch;
enum watch_state { WATCH_UNKNOWN, WATCH_ALIVE, WATCH_GONE };
/* why: "process 4711 has ended", valid during the call */
typedef void (*watch_cb)(enum watch_state state, const char *why, void *arg);

/* Is it a spec? -EINVAL with e set. */
int watch_check(const char *spec, struct err *e);
/* "pid:N" gets its START; the others stay. -ESRCH: there is no such process. */
int watch_complete(char spec[WATCH_SPEC_MAX], struct err *e);
/* When the process began, in ticks since boot; 0 = can't be told. */
unsigned long long watch_process_start(long pid);
/* Of a spec "pid:N" or "pid:N:START": N, and whether the process with that START is gone. For other specs, 0 and false. */
long watch_pid(const char *spec);
bool watch_pid_has_exited(const char *spec);
/* false: nobody has made such a control group now; a name may be misspelt. */
bool watch_is_there(const char *spec);
int watch_open(uv_loop_t *uv, const char *spec, watch_cb cb, void *arg, struct watch **ret_watch);
void watch_close(struct watch *w);

#endif
