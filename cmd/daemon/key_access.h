/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/daemon/key_access.h - keeps the key files that edge.conf names away from the group that may use edgectl.
 *
 * edged's primary group is by default also the operators' group, so edged must read the cluster key as the file's owner. Older
 * releases wrote that file as root:edge with mode 0640, and their manual recommended the same.
 */
#ifndef CMD_DAEMON_KEY_ACCESS_H
#define CMD_DAEMON_KEY_ACCESS_H

#include "cmd/config/conf.h"

/* If the operators' group or edged's group can read a key file, takes that permission away and logs it. The cluster key then
 * belongs to edged's user. A missing file, or one with another group, is left alone. Needs root. */
int key_access_restrict(const struct conf *c, struct err *e);

#endif
