/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/config/share_check.h - checks a shared address against this machine's interfaces.
 *
 * The daemons start without these checks, because the address may come later, by DHCP.
 * Errors   0 | a negative errno, with a sentence in e
 */
#ifndef CMD_CONFIG_SHARE_CHECK_H
#define CMD_CONFIG_SHARE_CHECK_H

#include "cmd/config/conf.h"

/* For --check. */
int share_check(const struct conf *c, struct err *e);

#endif
