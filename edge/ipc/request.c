/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/ipc/request.h"

#include <errno.h>
#include <string.h>

int fwd_request_read(const void *buf, size_t len, struct fwd_msg *ret_msg)
{
	struct fwd_msg msg;

	if (len != sizeof(msg))
		return -EPROTONOSUPPORT;
	memcpy(&msg, buf, sizeof(msg));
	if (msg.version != FWD_PROTO_VERSION)
		return -EPROTONOSUPPORT;
	msg.text[sizeof(msg.text) - 1] = '\0';
	for (char *c = msg.text; *c; c++)
		if ((unsigned char)*c < ' ' || (unsigned char)*c > '~' || *c == '"' || *c == '\\')
			*c = '?';
	*ret_msg = msg;
	return msg.data_bytes > sizeof(msg.data) ? -EMSGSIZE : 0;
}
