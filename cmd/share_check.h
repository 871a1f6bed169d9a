/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/share_check.h - checks a shared address against this machine's interfaces.
 *
 * The daemons start without these checks, because the address may come later, by DHCP.
 * Errors   0 | a negative errno, with a sentence in e
 */
#ifndef CMD_SHARE_CHECK_H
#define CMD_SHARE_CHECK_H

#include <net/if.h>

#include "cmd/conf.h"

/* The interface that has the address. `setting` begins the error's sentence. */
int share_find_interface(const char *setting, const struct ip_addr *addr, char ret_name[IFNAMSIZ],
			 struct err *e);
/* For --check. */
int share_check(const struct conf *c, struct err *e);

#endif
