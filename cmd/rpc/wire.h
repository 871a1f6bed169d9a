/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/rpc/wire.h - messages on the control socket: where one ends, what a request says, packing a reply. PURE.
 *
 * MessagePack-RPC: request [0, id, method, params], reply [1, id, error, result]; error is nil, or {code, text}.
 * Limits    CTL_REQUEST_MAX, CTL_REPLY_MAX bytes
 * Memory    ret_request points into the buffer; struct ctl_out owns its buffer until ctl_out_done()
 */
#ifndef CMD_RPC_WIRE_H
#define CMD_RPC_WIRE_H

#include <msgpack.h>
#include <stdbool.h>

#include "cmd/rpc/args.h"
#include "gossip/base/mp.h"

#define CTL_REQUEST_MAX                                                                            \
	(16 << 20) /* 65,536 prefixes with their reasons, some ten thousand other things */
#define CTL_REPLY_MAX (64u << 20)
#define CTL_PROGRAM_S 320 /* the methods doctor and clients may take so long */

/* Finds where the first value of a growing buffer ends; remembers how far it came, so that bytes are looked at once. */
struct ctl_scan {
	uint64_t todo[MP_DEPTH_MAX + 1]; /* values still to come on each level */
	size_t depth, at;
	bool is_begun;
};
/* 1: complete, its length is s->at. 0: more is needed. -EBADMSG malformed | -EMSGSIZE longer than max. `buf` must hold all
 * bytes from the start of the value on. */
int ctl_scan(struct ctl_scan *s, const uint8_t *buf, size_t len, size_t max);

struct ctl_request {
	uint64_t id;
	char method[CTL_METHOD_MAX];
	const uint8_t *params; /* one well-formed value, in the buffer */
	size_t params_len;
};
/* 0 | -EBADMSG; ret_request->id is set as far as it could be read, else 0. */
int ctl_request_read(const uint8_t *buf, size_t len, struct ctl_request *ret_request);

/* Appends a request, whose parameters are packed already. 0 | -ENOMEM */
int ctl_request_pack(msgpack_sbuffer *out, uint64_t id, const char *method, const void *params,
		     size_t params_len);

/* A reply under way. Each value goes into the innermost open map or array, which counts its values. */
struct ctl_out {
	msgpack_sbuffer sb;
	msgpack_packer pk;
	bool is_full; /* over CTL_REPLY_MAX, or out of memory: useless */
	size_t depth;
	struct ctl_level {
		size_t at;
		uint32_t values; /* a map's keys count too */
		bool is_map;
	} level[MP_DEPTH_MAX + 1]; /* level[0] is outside of all maps and arrays */
};
void ctl_out_init(struct ctl_out *o);
void ctl_out_done(struct ctl_out *o);
/* Begin [1, id, nil, ...; one value must follow. ctl_out_error makes the whole reply, whatever was packed before. */
void ctl_out_result(struct ctl_out *o, uint64_t id);
void ctl_out_error(struct ctl_out *o, uint64_t id, int err, const char *text);
void ctl_map(struct ctl_out *o);
void ctl_array(struct ctl_out *o);
void ctl_end(struct ctl_out *o);
uint32_t ctl_count(const struct ctl_out *o); /* elements or pairs so far */
/* The caller packs exactly one value with the returned packer. */
msgpack_packer *ctl_value(struct ctl_out *o);
/* One value that is packed already. */
void ctl_packed(struct ctl_out *o, const char *value, size_t bytes);
void ctl_text(struct ctl_out *o, const char *text); /* a key or a value; NULL packs nil */
/* One more pair of a map. */
void ctl_key_map(struct ctl_out *o, const char *key);
void ctl_key_array(struct ctl_out *o, const char *key);
void ctl_key_text(struct ctl_out *o, const char *key, const char *text);
void ctl_key_uint(struct ctl_out *o, const char *key, uint64_t value);
void ctl_key_uint_or_nil(struct ctl_out *o, const char *key, bool is_known, uint64_t value);
void ctl_key_bool(struct ctl_out *o, const char *key, bool value);
void ctl_key_nil(struct ctl_out *o, const char *key);
/* How long ago `then_ms` was: nil when it is 0 (never). */
void ctl_key_age(struct ctl_out *o, const char *key, uint64_t now_ms, uint64_t then_ms);

#endif
