/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/ipc/request.h - the decoder for what edgefwd receives on its socket. Pure. */
#ifndef EDGE_IPC_REQUEST_H
#define EDGE_IPC_REQUEST_H

#include <stddef.h>

#include "edge/ipc/protocol.h"

/* Copies one packet into ret_msg, whose text is then terminated, printable ASCII without quotes, and safe to log.
 * -EPROTONOSUPPORT: the packet has another size or version. -EMSGSIZE: data_bytes exceeds the data field; ret_msg is filled, so
 * that the request can be answered. */
int fwd_request_read(const void *buf, size_t len, struct fwd_msg *ret_msg);

#endif
