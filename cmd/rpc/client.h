/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/rpc/client.h - the clients' end of the control socket. Blocking; one call at a time. */
#ifndef CMD_RPC_CLIENT_H
#define CMD_RPC_CLIENT_H

#include <msgpack.h>

#include "cmd/rpc/args.h"
#include "gossip/base/err.h"

#define CTL_ANSWER_S 30 /* no answer for so long: -ETIMEDOUT */
struct ctl_client;
int ctl_connect(const char *path, struct ctl_client **ret_client,
		struct err *e); /* e names the socket and the cause */
/* The same for callers with less patience. */
int ctl_connect_for(const char *path, unsigned int answer_s, struct ctl_client **ret_client,
		    struct err *e);
/* Takes over a connected socket. Such a client cannot reconnect, so after a timeout its next call first waits for the late reply. */
int ctl_adopt(int fd, unsigned int answer_s, struct ctl_client **ret_client, struct err *e);
void ctl_disconnect(struct ctl_client *c);
/* params: a packed map. 0: ret_result (which may be NULL) is the result, until the next call or ctl_disconnect().
 * Its non-empty strings end with a NUL. CTL_REFUSED: the daemon said no, e has its errno (negative) and sentence. Negative: no talking. */
#define CTL_REFUSED 1
int ctl_call(struct ctl_client *c, const char *method, const msgpack_sbuffer *params,
	     const msgpack_object **ret_result, struct err *e);
/* Calls a method with those of the arguments that it takes. As ctl_call(). An older edged ignores `limit`. */
int ectl_call(struct ctl_client *c, const char *method, const struct ctl_args *a,
	      const msgpack_object **ret_result, struct err *e);

/* Reads a reply that came another way. As ctl_call(). The result points into buf, which is changed, as is the byte after it. */
int ctl_reply_open(uint8_t *buf, size_t len, uint64_t id, const char *sender,
		   msgpack_unpacked *ret_result, struct err *e);

/* Keeps the last result valid during further calls, until this function is called again. */
void ctl_keep_result(struct ctl_client *c);

#endif
