/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <assert.h>
#include <errno.h>
#include <string.h>

#include "cmd/rpc/wire.h"

/* ---- where a message ends */

int ctl_scan(struct ctl_scan *s, const uint8_t *buf, size_t len, size_t max)
{
	struct mp_head h;
	int rc;

	if (!s->is_begun) {
		memset(s, 0, sizeof(*s));
		s->todo[0] = 1;
		s->is_begun = true;
	}
	for (;;) {
		while (s->todo[s->depth] == 0) {
			if (s->depth == 0)
				return 1;
			s->depth--;
		}
		rc = mp_read_head(buf + s->at, len - s->at, &h);
		if (rc < 0)
			return rc;
		/* What is claimed must fit: a value takes a byte at least. */
		if (rc == 0)
			return len >= max ? -EMSGSIZE : 0;
		if (h.body > max || h.values > max || s->at + h.bytes + h.body > max)
			return -EMSGSIZE;
		if (len - s->at < h.bytes + h.body)
			return 0;
		s->todo[s->depth]--;
		s->at += h.bytes + (size_t)h.body;
		if (h.is_nest) {
			if (s->depth == MP_DEPTH_MAX)
				return -EBADMSG;
			s->todo[++s->depth] = h.values;
		}
	}
}

/* ---- requests */

int ctl_request_read(const uint8_t *buf, size_t len, struct ctl_request *ret_request)
{
	struct ctl_request q = {0};
	struct mp_reader r;
	uint64_t kind;
	size_t count;

	ret_request->id = 0;
	mp_reader_init(&r, buf, len);
	if (mp_read_array(&r, 4, &count) || count != 4 || mp_read_uint(&r, 0, &kind) ||
	    mp_read_uint(&r, UINT32_MAX, &q.id))
		return -EBADMSG;
	ret_request->id = q.id;
	if (mp_read_text(&r, q.method, sizeof(q.method)))
		return -EBADMSG;
	q.params = r.p;
	if (mp_skip(&r) || !mp_at_end(&r))
		return -EBADMSG;
	q.params_len = (size_t)(r.p - q.params);
	*ret_request = q;
	return 0;
}

/* ---- replies */

static int write_bounded(void *arg, const char *data, size_t len)
{
	struct ctl_out *o = arg;

	if (o->is_full || len > CTL_REPLY_MAX - o->sb.size ||
	    msgpack_sbuffer_write(&o->sb, data, len)) {
		o->is_full = true;
		return -1;
	}
	return 0;
}

void ctl_out_init(struct ctl_out *o)
{
	*o = (struct ctl_out){0};
	msgpack_packer_init(&o->pk, o, write_bounded);
}

void ctl_out_done(struct ctl_out *o)
{
	msgpack_sbuffer_destroy(&o->sb);
}

void ctl_out_result(struct ctl_out *o, uint64_t id)
{
	msgpack_pack_array(&o->pk, 4);
	msgpack_pack_uint64(&o->pk, 1);
	msgpack_pack_uint64(&o->pk, id);
	msgpack_pack_nil(&o->pk);
}

void ctl_out_error(struct ctl_out *o, uint64_t id, int err, const char *text)
{
	msgpack_sbuffer_clear(&o->sb);
	o->is_full = false;
	o->depth = 0;
	msgpack_pack_array(&o->pk, 4);
	msgpack_pack_uint64(&o->pk, 1);
	msgpack_pack_uint64(&o->pk, id);
	ctl_map(o);
	ctl_key_uint(o, "code", (uint64_t)(err < 0 ? -err : err));
	ctl_key_text(o, "text", text);
	ctl_end(o);
	msgpack_pack_nil(&o->pk);
}

msgpack_packer *ctl_value(struct ctl_out *o)
{
	o->level[o->depth].values++;
	return &o->pk;
}

void ctl_packed(struct ctl_out *o, const char *value, size_t bytes)
{
	o->level[o->depth].values++;
	(void)write_bounded(o, value, bytes); /* failure stays in is_full */
}

/* The head has room for a count of 32 bits, which ctl_end() fills in. */
static void open_level(struct ctl_out *o, bool is_map)
{
	const struct ctl_level level = {.at = o->sb.size, .is_map = is_map};
	const uint8_t head[5] = {is_map ? 0xdf : 0xdd};

	assert(o->depth < MP_DEPTH_MAX);
	ctl_packed(o, (const char *)head, sizeof(head));
	o->level[++o->depth] = level;
}

void ctl_map(struct ctl_out *o)
{
	open_level(o, true);
}

void ctl_array(struct ctl_out *o)
{
	open_level(o, false);
}

uint32_t ctl_count(const struct ctl_out *o)
{
	const struct ctl_level *level = &o->level[o->depth];

	return level->is_map ? level->values / 2 : level->values;
}

void ctl_end(struct ctl_out *o)
{
	uint32_t count_be = htobe32(ctl_count(o));

	assert(o->depth > 0);
	if (!o->is_full)
		memcpy(o->sb.data + o->level[o->depth].at + 1, &count_be, sizeof(count_be));
	o->depth--;
}

void ctl_text(struct ctl_out *o, const char *text)
{
	if (text)
		msgpack_pack_str_with_body(ctl_value(o), text, strlen(text));
	else
		msgpack_pack_nil(ctl_value(o));
}

void ctl_key_map(struct ctl_out *o, const char *key)
{
	ctl_text(o, key);
	ctl_map(o);
}

void ctl_key_array(struct ctl_out *o, const char *key)
{
	ctl_text(o, key);
	ctl_array(o);
}

void ctl_key_text(struct ctl_out *o, const char *key, const char *text)
{
	ctl_text(o, key);
	ctl_text(o, text);
}

void ctl_key_uint(struct ctl_out *o, const char *key, uint64_t value)
{
	ctl_text(o, key);
	msgpack_pack_uint64(ctl_value(o), value);
}

void ctl_key_uint_or_nil(struct ctl_out *o, const char *key, bool is_known, uint64_t value)
{
	if (is_known)
		ctl_key_uint(o, key, value);
	else
		ctl_key_nil(o, key);
}

void ctl_key_bool(struct ctl_out *o, const char *key, bool value)
{
	ctl_text(o, key);
	if (value)
		msgpack_pack_true(ctl_value(o));
	else
		msgpack_pack_false(ctl_value(o));
}

void ctl_key_nil(struct ctl_out *o, const char *key)
{
	ctl_key_text(o, key, NULL);
}

void ctl_key_age(struct ctl_out *o, const char *key, uint64_t now_ms, uint64_t then_ms)
{
	ctl_key_uint_or_nil(o, key, then_ms, now_ms > then_ms ? now_ms - then_ms : 0);
}

int ctl_request_pack(msgpack_sbuffer *out, uint64_t id, const char *method, const void *params,
		     size_t params_len)
{
	msgpack_packer pk;

	msgpack_packer_init(&pk, out, msgpack_sbuffer_write);
	if (msgpack_pack_array(&pk, 4) || msgpack_pack_uint64(&pk, 0) ||
	    msgpack_pack_uint64(&pk, id) ||
	    msgpack_pack_str_with_body(&pk, method, strlen(method)) ||
	    msgpack_sbuffer_write(out, params, params_len))
		return -ENOMEM;
	return 0;
}
