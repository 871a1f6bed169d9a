/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/rpc/containers.h - the parameter `items` of the method containers.report. Pure.
 *
 * Layout    [socket, outcome, error, [entry...]]; an entry is an array of the fields of struct container_entry. Later releases
 *           may append settings to an entry. A report of edgekube begins with "kubernetes", and its entries with is_terminating.
 */
#ifndef CMD_RPC_CONTAINERS_H
#define CMD_RPC_CONTAINERS_H

#include <msgpack.h>

#include "edge/model/container.h"

#define CTL_CONTAINERS_METHOD "containers.report"

void ctl_containers_pack(const struct container_report *report, msgpack_sbuffer *out);
/* The caller frees ret_report->entry. -EINVAL | -ENOMEM */
int ctl_containers_read(const uint8_t *buf, size_t len, struct container_report *ret_report,
			struct err *e);

#endif
