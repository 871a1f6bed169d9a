/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/base/mp.h"

#include <errno.h>
#include <string.h>

/* The formats 0xc0 to 0xdf. A number follows their first byte: a length, a count, or the value itself. */
#define FORMAT_FIRST 0xc0
static const struct {
	uint8_t type, number_bytes;
} formats[] = {
	{MP_NIL, 0},   {MP_NONE, 0},  {MP_BOOL, 0},  {MP_BOOL, 0},  /* 0xc0 */
	{MP_BIN, 1},   {MP_BIN, 2},   {MP_BIN, 4},   {MP_EXT, 1},   /* 0xc4 */
	{MP_EXT, 2},   {MP_EXT, 4},   {MP_FLOAT, 4}, {MP_FLOAT, 8}, /* 0xc8 */
	{MP_UINT, 1},  {MP_UINT, 2},  {MP_UINT, 4},  {MP_UINT, 8},  /* 0xcc */
	{MP_INT, 1},   {MP_INT, 2},   {MP_INT, 4},   {MP_INT, 8},   /* 0xd0 */
	{MP_EXT, 1},   {MP_EXT, 1},   {MP_EXT, 1},   {MP_EXT, 1},   /* 0xd4 */
	{MP_EXT, 1},   {MP_STR, 1},   {MP_STR, 2},   {MP_STR, 4},   /* 0xd8 */
	{MP_ARRAY, 2}, {MP_ARRAY, 4}, {MP_MAP, 2},   {MP_MAP, 4},   /* 0xdc */
};

void mp_reader_init(struct mp_reader *r, const uint8_t *buf, size_t len)
{
	r->p = buf;
	r->end = buf + len;
}

bool mp_at_end(const struct mp_reader *r)
{
	return r->p >= r->end;
}

static size_t left(const struct mp_reader *r)
{
	return (size_t)(r->end - r->p);
}

enum mp_type mp_peek(const struct mp_reader *r)
{
	uint8_t b;

	if (mp_at_end(r))
		return MP_NONE;
	b = *r->p;
	if (b <= 0x7f)
		return MP_UINT;
	if (b <= 0x8f)
		return MP_MAP;
	if (b <= 0x9f)
		return MP_ARRAY;
	if (b <= 0xbf)
		return MP_STR;
	if (b >= 0xe0)
		return MP_INT;
	return formats[b - FORMAT_FIRST].type;
}

/* Moves past the head of a value, which must have this type, and returns the head's number. */
static inline int read_number(struct mp_reader *r, enum mp_type type, uint64_t *ret)
{
	size_t bytes = 0;
	uint64_t v = 0;

	if (mp_peek(r) != type)
		return -EBADMSG;
	if (*r->p < FORMAT_FIRST)
		v = *r->p & (type == MP_UINT ? 0x7f : type == MP_STR ? 0x1f : 0x0f);
	else if (*r->p < 0xe0)
		bytes = formats[*r->p - FORMAT_FIRST].number_bytes;
	if (left(r) < 1 + bytes)
		return -EBADMSG;
	for (size_t i = 0; i < bytes; i++)
		v = v << 8 | r->p[1 + i];
	r->p += 1 + bytes;
	*ret = v;
	return 0;
}

int mp_read_nil(struct mp_reader *r)
{
	if (mp_peek(r) != MP_NIL)
		return -EBADMSG;
	r->p++;
	return 0;
}

int mp_read_bool(struct mp_reader *r, bool *ret_value)
{
	if (mp_peek(r) != MP_BOOL)
		return -EBADMSG;
	*ret_value = *r->p++ == 0xc3;
	return 0;
}

int mp_read_uint(struct mp_reader *r, uint64_t max, uint64_t *ret_value)
{
	uint64_t v;

	if (read_number(r, MP_UINT, &v) || v > max)
		return -EBADMSG;
	*ret_value = v;
	return 0;
}

static int read_blob(struct mp_reader *r, enum mp_type type, size_t max, const uint8_t **ret_data,
		     size_t *ret_len)
{
	uint64_t len;

	if (read_number(r, type, &len) || len > left(r) || len > max)
		return -EBADMSG;
	*ret_data = r->p;
	*ret_len = (size_t)len;
	r->p += len;
	return 0;
}

int mp_read_str(struct mp_reader *r, size_t max, const char **ret_text, size_t *ret_len)
{
	const uint8_t *data;

	if (read_blob(r, MP_STR, max, &data, ret_len))
		return -EBADMSG;
	*ret_text = (const char *)data;
	return 0;
}

int mp_read_bin(struct mp_reader *r, size_t max, const uint8_t **ret_data, size_t *ret_len)
{
	return read_blob(r, MP_BIN, max, ret_data, ret_len);
}

int mp_read_bytes(struct mp_reader *r, uint8_t *ret_data, size_t len)
{
	const uint8_t *data;
	size_t got;

	if (mp_read_bin(r, len, &data, &got) || got != len)
		return -EBADMSG;
	memcpy(ret_data, data, len);
	return 0;
}

int mp_read_text(struct mp_reader *r, char *ret_text, size_t cap)
{
	const char *text;
	size_t len;

	if (mp_read_str(r, cap - 1, &text, &len) || memchr(text, 0, len))
		return -EBADMSG;
	memcpy(ret_text, text, len);
	ret_text[len] = 0;
	return 0;
}

int mp_read_array(struct mp_reader *r, size_t max, size_t *ret_count)
{
	uint64_t n;

	/* Each element takes a byte at least. */
	if (read_number(r, MP_ARRAY, &n) || n > max || n > left(r))
		return -EBADMSG;
	*ret_count = (size_t)n;
	return 0;
}

int mp_read_map(struct mp_reader *r, size_t max, size_t *ret_pairs)
{
	uint64_t n;

	if (read_number(r, MP_MAP, &n) || n > max || n > left(r) / 2)
		return -EBADMSG;
	*ret_pairs = (size_t)n;
	return 0;
}

int mp_read_head(const uint8_t *p, size_t len, struct mp_head *ret)
{
	struct mp_head h = {0};
	struct mp_reader r;
	enum mp_type type;
	uint64_t n;

	if (!len)
		return 0;
	mp_reader_init(&r, p, len);
	type = mp_peek(&r);
	if (type == MP_NONE)
		return -EBADMSG;
	if (read_number(&r, type, &n))
		return 0;
	h.bytes = len - left(&r);
	h.is_nest = type == MP_ARRAY || type == MP_MAP;
	if (h.is_nest)
		h.values = type == MP_MAP ? 2 * n : n;
	else if (type == MP_STR || type == MP_BIN)
		h.body = n;
	else if (type == MP_EXT) /* a fixext's number is its type; otherwise the type follows */
		h.body = p[0] >= 0xd4 ? 1ull << (p[0] - 0xd4) : n + 1;
	*ret = h;
	return 1;
}

int mp_skip(struct mp_reader *r)
{
	/* Values still to come on each open level; no recursion, so depth costs nothing. */
	uint64_t todo[MP_DEPTH_MAX + 1] = {1};
	struct mp_head h;
	size_t depth = 0;

	for (;;) {
		while (todo[depth] == 0) {
			if (depth == 0)
				return 0;
			depth--;
		}
		todo[depth]--;
		if (mp_read_head(r->p, left(r), &h) != 1 || h.bytes + h.body > left(r))
			return -EBADMSG;
		r->p += h.bytes + h.body;
		if (h.is_nest) {
			if (depth == MP_DEPTH_MAX)
				return -EBADMSG;
			todo[++depth] = h.values;
		}
	}
}

int mp_read_tuple(struct mp_reader *r, size_t min, size_t max, size_t *ret_extra)
{
	size_t n;

	if (mp_read_array(r, max, &n) || n < min)
		return -EBADMSG;
	*ret_extra = n - min;
	return 0;
}

int mp_skip_extra(struct mp_reader *r, size_t extra)
{
	while (extra-- > 0)
		if (mp_skip(r))
			return -EBADMSG;
	return 0;
}

int mp_check(const uint8_t *buf, size_t len)
{
	struct mp_reader r;

	mp_reader_init(&r, buf, len);
	if (mp_skip(&r) || !mp_at_end(&r))
		return -EBADMSG;
	return 0;
}

int mp_buf_write(void *mp_buf, const char *data, size_t len)
{
	struct mp_buf *b = mp_buf;

	if (len > b->cap - b->len) {
		b->is_full = true;
		return -1;
	}
	memcpy(b->p + b->len, data, len);
	b->len += len;
	return 0;
}
