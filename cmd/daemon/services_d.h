/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/daemon/services_d.h - files that declare this node's own backends (services.d): read at start and on reload.
 *
 * DIR/NAME.conf, by name, in the format of cmd/files/declared.h, backends alone. What a file declares is made so, in place; what no
 * file declares any more goes, if it came from one. A file that is wrong changes nothing: what it declared stays, and while there
 * is one nothing goes. It is named in the log and among the agent's problems, and tried again every SERVICES_D_RETRY_MS, for its
 * service may still come from other nodes. No directory: no files.
 */
#ifndef CMD_DAEMON_SERVICES_D_H
#define CMD_DAEMON_SERVICES_D_H

#include "edge/agent/agent.h"

#define SERVICES_D_RETRY_MS 1000

struct services_d;
int services_d_open(uv_loop_t *uv, const char *dir, struct agent *agent,
		    struct services_d **ret_files, struct err *e);
void services_d_reload(struct services_d *s);
/* Before the agent is closed. NULL is allowed. Its memory goes with the loop's next turn. */
void services_d_close(struct services_d *s);
/* Could they be read? What they need of the mesh is not looked at.
 * -EINVAL: a file has an error | -EACCES: none has, but this user may not read all of them. */
int services_d_check(const char *dir, struct err *e);

#endif
