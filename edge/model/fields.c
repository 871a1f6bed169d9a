/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/fields.h"

#include <errno.h>
#include <string.h>

#include "edge/base/log_format.h"

int model_map_open(struct model_map *m, struct mp_reader *r)
{
	m->r = r;
	m->next = 0;
	return mp_read_map(r, MODEL_MAP_PAIRS_MAX, &m->pair_count);
}

int model_map_next(struct model_map *m)
{
	struct model_map_key *k = &m->key[m->next];

	if (m->next == m->pair_count)
		return 0;
	if (mp_read_str(m->r, SIZE_MAX, &k->text, &k->len))
		return -EBADMSG;
	for (size_t i = 0; i < m->next; i++)
		if (m->key[i].len == k->len && memcmp(m->key[i].text, k->text, k->len) == 0)
			return -EBADMSG;
	m->next++;
	return 1;
}

static bool model_map_is(const struct model_map *m, const char *key)
{
	const struct model_map_key *k = &m->key[m->next - 1];

	return k->len == strlen(key) && memcmp(k->text, key, k->len) == 0;
}

int model_read_u32(struct mp_reader *r, uint64_t max, uint32_t *ret_value)
{
	uint64_t v;

	if (mp_read_uint(r, max, &v))
		return -EBADMSG;
	*ret_value = (uint32_t)v;
	return 0;
}

int model_read_u16(struct mp_reader *r, uint64_t max, uint16_t *ret_value)
{
	uint64_t v;

	if (mp_read_uint(r, max, &v))
		return -EBADMSG;
	*ret_value = (uint16_t)v;
	return 0;
}

int model_read_u8(struct mp_reader *r, uint64_t max, uint8_t *ret_value)
{
	uint64_t v;

	if (mp_read_uint(r, max, &v))
		return -EBADMSG;
	*ret_value = (uint8_t)v;
	return 0;
}

int model_read_addr(struct mp_reader *r, struct ip_addr *ret_addr)
{
	struct ip_addr a = {{[10] = 0xff, [11] = 0xff}};
	const uint8_t *data;
	size_t len;

	if (mp_read_bin(r, sizeof(a.b), &data, &len))
		return -EBADMSG;
	if (len == 4) {
		memcpy(a.b + 12, data, 4);
	} else if (len == sizeof(a.b)) {
		memcpy(a.b, data, len);
		if (ip_is_v4(&a))
			return -EBADMSG; /* one address, one form */
	} else {
		return -EBADMSG;
	}
	*ret_addr = a;
	return 0;
}

/* What reorders or hides text on a terminal is no text: controls, marks, embeddings, isolates. */
static bool is_hidden(uint32_t c)
{
	return c < 0xa0 || (c >= 0x200b && c <= 0x200f) || (c >= 0x2028 && c <= 0x202e) ||
	       (c >= 0x2066 && c <= 0x2069) || c == 0xfeff;
}

int model_read_free_text(struct mp_reader *r, char *ret_text, size_t cap)
{
	const char *text;
	size_t len, n;

	if (mp_read_str(r, cap - 1, &text, &len))
		return -EBADMSG;
	for (size_t i = 0; i < len; i += n) {
		n = log_printable_bytes(text + i, len - i, is_hidden);
		if (n == 0)
			return -EBADMSG;
	}
	memcpy(ret_text, text, len);
	ret_text[len] = 0;
	return 0;
}

static int read_uint(struct mp_reader *r, const struct model_field *f)
{
	switch (f->size) {
	case sizeof(uint8_t):
		return model_read_u8(r, f->max, f->to);
	case sizeof(uint16_t):
		return model_read_u16(r, f->max, f->to);
	case sizeof(uint32_t):
		return model_read_u32(r, f->max, f->to);
	}
	return mp_read_uint(r, f->max, f->to);
}

static int read_field(struct mp_reader *r, const struct model_field *f)
{
	switch (f->type) {
	case FIELD_UINT:
		return read_uint(r, f);
	case FIELD_BOOL:
		return mp_read_bool(r, f->to);
	case FIELD_TEXT:
		return mp_read_text(r, f->to, f->size);
	case FIELD_FREE_TEXT:
		return model_read_free_text(r, f->to, f->size);
	case FIELD_BYTES:
		return mp_read_bytes(r, f->to, f->size);
	case FIELD_ADDR:
		return model_read_addr(r, f->to);
	case FIELD_OTHER:
		break;
	}
	return f->read(r, f->to);
}

int model_read_fields(struct mp_reader *r, const struct model_field *fields)
{
	const struct model_field *f;
	struct model_map m;
	size_t missing = 0; /* no key comes twice, so counting is enough */
	int rc;

	for (f = fields; f->key; f++)
		missing += f->is_required;
	if (model_map_open(&m, r))
		return -EBADMSG;
	while ((rc = model_map_next(&m)) > 0) {
		for (f = fields; f->key && !model_map_is(&m, f->key);)
			f++;
		rc = f->key ? read_field(r, f) : mp_skip(r);
		if (rc)
			return rc == -ENOMEM ? rc : -EBADMSG;
		missing -= f->is_required;
		if (f->seen)
			*f->seen = true;
	}
	return rc || missing ? -EBADMSG : 0;
}

int model_decode(const uint8_t *buf, size_t len, const struct model_field *fields)
{
	struct mp_reader r;
	int rc;

	mp_reader_init(&r, buf, len);
	rc = model_read_fields(&r, fields);
	return rc || mp_at_end(&r) ? rc : -EBADMSG;
}

void model_pack_begin(struct model_packer *p, uint8_t *buf, size_t cap, size_t pairs)
{
	p->buf = (struct mp_buf){.p = buf, .cap = cap};
	msgpack_packer_init(&p->pk, &p->buf, mp_buf_write);
	msgpack_pack_map(&p->pk, pairs);
}

int model_pack_end(const struct model_packer *p)
{
	if (p->buf.is_full || p->buf.len > RECORD_VALUE_MAX)
		return -EMSGSIZE;
	return (int)p->buf.len;
}

void model_pack_text(struct model_packer *p, const char *text)
{
	msgpack_pack_str_with_body(&p->pk, text, strlen(text));
}

/* U+200C and U+200D occur in emoji and in Persian text, which stay readable without them. Older nodes refuse a record that has one. */
#define JOINER_BYTES 3
static bool starts_with_joiner(const char *text, size_t len)
{
	return len >= JOINER_BYTES &&
	       (!memcmp(text, "\u200c", JOINER_BYTES) || !memcmp(text, "\u200d", JOINER_BYTES));
}

void model_clean_text(char *text, size_t len)
{
	size_t kept = 0, n;

	for (size_t i = 0; i < len; i += n) {
		n = log_printable_bytes(text + i, len - i, is_hidden);
		if (n) {
			memmove(text + kept, text + i, n);
			kept += n;
		} else if (starts_with_joiner(text + i, len - i)) {
			n = JOINER_BYTES;
		} else {
			text[kept++] = '?';
			n = 1;
		}
	}
	memset(text + kept, 0, len - kept);
}

void model_pack_free_text(struct model_packer *p, const char *text, size_t cap)
{
	size_t len = strnlen(text, cap - 1);
	char out[256];

	if (len >= sizeof(out))
		len = sizeof(out) - 1;
	memcpy(out, text, len);
	model_clean_text(out, len);
	msgpack_pack_str_with_body(&p->pk, out, strnlen(out, len));
}

void model_pack_bin(struct model_packer *p, const uint8_t *data, size_t len)
{
	msgpack_pack_bin_with_body(&p->pk, data, len);
}

void model_pack_addr(struct model_packer *p, const struct ip_addr *a)
{
	if (ip_is_v4(a))
		model_pack_bin(p, a->b + 12, 4);
	else
		model_pack_bin(p, a->b, sizeof(a->b));
}

void model_pack_key_uint(struct model_packer *p, const char *key, uint64_t value)
{
	model_pack_text(p, key);
	msgpack_pack_uint64(&p->pk, value);
}

void model_pack_key_text(struct model_packer *p, const char *key, const char *text)
{
	model_pack_text(p, key);
	model_pack_text(p, text);
}

void model_pack_key_free_text(struct model_packer *p, const char *key, const char *text, size_t cap)
{
	model_pack_text(p, key);
	model_pack_free_text(p, text, cap);
}

void model_pack_key_bin(struct model_packer *p, const char *key, const uint8_t *data, size_t len)
{
	model_pack_text(p, key);
	model_pack_bin(p, data, len);
}

void model_pack_key_addr(struct model_packer *p, const char *key, const struct ip_addr *a)
{
	model_pack_text(p, key);
	model_pack_addr(p, a);
}

void model_pack_key_bool(struct model_packer *p, const char *key, bool value)
{
	model_pack_text(p, key);
	(value ? msgpack_pack_true : msgpack_pack_false)(&p->pk);
}

void model_pack_key_array(struct model_packer *p, const char *key, size_t count)
{
	model_pack_text(p, key);
	msgpack_pack_array(&p->pk, count);
}
