/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/config/floating_hook.h - checks [edge] floating_hook and its user on this machine. */
#ifndef CMD_CONFIG_FLOATING_HOOK_H
#define CMD_CONFIG_FLOATING_HOOK_H

#include <sys/types.h>

#include "gossip/base/err.h"

#define FLOATING_USER "edge-hook"

struct floating_hook {
	const char *key; /* "floating_hook" or "--floating-hook", for the error's text */
	const char *path, *user;
	const char *edge_user, *edge_group; /* which can read keys or use the control socket */
};
/* Refuses a program that others may write, and a user that has root's or edge's rights. */
int floating_hook_check(const struct floating_hook *h, uid_t *ret_uid, gid_t *ret_gid,
			struct err *e);

#endif
