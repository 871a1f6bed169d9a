/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/config/mesh_check.h - checks of the [mesh] section against the machine, for `wireguard = managed`. Other configurations pass.
 *
 * conf_load() does not make them, because a node that can run with such a mistake must keep starting.
 * Errors   0 | -EINVAL, with a sentence in e
 */
#ifndef CMD_CONFIG_MESH_CHECK_H
#define CMD_CONFIG_MESH_CHECK_H

#include "cmd/config/conf.h"

/* For a daemon's start. A wrong second address is taken out of c, and ret_warning says why; otherwise its text is empty. A wrong
 * first address is an error if edgefwd would put it on the device. */
int mesh_check_start(struct conf *c, struct err *ret_warning, struct err *e);

/* For --check: both addresses, the endpoint, the `peer` lines, and the public key if the private key is readable. */
int mesh_check_all(const struct conf *c, struct err *e);

#endif
