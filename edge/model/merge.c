/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/merge.h"

#include <errno.h>
#include <string.h>

#include "edge/model/fields.h"

/* In a check, this key names the kind. The other keys of its map have a meaning only for that kind. */
#define KIND_KEY "k"

/* One value in three versions. */
struct versions {
	struct model_bytes stored;
	struct model_bytes known; /* what this version understands of `stored` */
	struct model_bytes next;
};

struct pairs {
	size_t count;
	struct pair {
		struct model_map_key key;
		struct model_bytes value;
	} pair[MODEL_MAP_PAIRS_MAX];
};

static bool is_same(struct model_bytes a, struct model_bytes b)
{
	if (!a.data || !b.data)
		return a.data == b.data;
	return a.len == b.len && memcmp(a.data, b.data, a.len) == 0;
}

/* An absent value counts as an empty map. False: the value is not a map with text keys. */
static bool read_pairs(struct model_bytes value, struct pairs *ret_pairs)
{
	struct mp_reader r;
	struct model_map m;
	int rc;

	ret_pairs->count = 0;
	if (!value.data)
		return true;
	mp_reader_init(&r, value.data, value.len);
	if (model_map_open(&m, &r))
		return false;
	while ((rc = model_map_next(&m)) > 0) {
		const uint8_t *start = r.p;

		if (mp_skip(&r))
			return false;
		ret_pairs->pair[ret_pairs->count++] =
			(struct pair){m.key[m.next - 1], {start, (size_t)(r.p - start)}};
	}
	return rc == 0;
}

static struct model_bytes find(const struct pairs *pairs, struct model_map_key key)
{
	for (size_t i = 0; i < pairs->count; i++) {
		const struct pair *p = &pairs->pair[i];

		if (p->key.len == key.len && memcmp(p->key.text, key.text, key.len) == 0)
			return p->value;
	}
	return (struct model_bytes){0};
}

static void append(struct mp_buf *out, struct model_bytes bytes)
{
	if (bytes.data)
		(void)mp_buf_write(out, (const char *)bytes.data, bytes.len); /* sets is_full */
}

/* Appends the merged value, or nothing if the merged value is absent. */
/* NOLINTNEXTLINE(misc-no-recursion): it descends only into maps that this version encoded, three levels at most */
static void merge_value(struct versions v, struct mp_buf *out)
{
	static const struct model_map_key kind_key = {KIND_KEY, sizeof(KIND_KEY) - 1};
	uint8_t body_data[RECORD_VALUE_MAX], value_data[RECORD_VALUE_MAX];
	struct mp_buf body = {.p = body_data, .cap = sizeof(body_data)};
	struct pairs stored, known, next;
	size_t count = 0;
	msgpack_packer pk;

	if (is_same(v.known, v.next) && (v.stored.data || !v.next.data)) {
		append(out, v.stored);
		return;
	}
	if (!read_pairs(v.stored, &stored) || !read_pairs(v.known, &known) ||
	    !read_pairs(v.next, &next) || !is_same(find(&known, kind_key), find(&next, kind_key))) {
		append(out, v.next);
		return;
	}
	msgpack_packer_init(&pk, &body, mp_buf_write);
	for (size_t i = 0; i < next.count + stored.count; i++) {
		struct model_map_key key =
			i < next.count ? next.pair[i].key : stored.pair[i - next.count].key;
		struct versions field = {find(&stored, key), find(&known, key), find(&next, key)};
		struct mp_buf value = {.p = value_data, .cap = sizeof(value_data)};

		if (i >= next.count && field.next.data)
			continue; /* merged among the keys of `next` */
		merge_value(field, &value);
		out->is_full |= value.is_full;
		if (!value.len)
			continue;
		msgpack_pack_str_with_body(&pk, key.text, key.len);
		append(&body, (struct model_bytes){value.p, value.len});
		count++;
	}
	out->is_full |= body.is_full || count > MODEL_MAP_PAIRS_MAX;
	if (!count && !v.next.data)
		return;
	msgpack_packer_init(&pk, out, mp_buf_write);
	msgpack_pack_map(&pk, count);
	append(out, (struct model_bytes){body.p, body.len});
}

/* Decodes the value and encodes it again into buf. Absent if this version cannot decode it. */
static struct model_bytes known_part(uint8_t kind, struct model_bytes value,
				     uint8_t buf[RECORD_VALUE_MAX])
{
	union {
		struct model_service service;
		struct model_backend backend;
		struct model_filter filter;
		struct model_override override;
	} u;
	int len = -EBADMSG;

	if (kind == MODEL_KIND_SERVICE && !model_service_decode(value.data, value.len, &u.service))
		len = model_service_encode(&u.service, buf, RECORD_VALUE_MAX);
	if (kind == MODEL_KIND_BACKEND && !model_backend_decode(value.data, value.len, &u.backend))
		len = model_backend_encode(&u.backend, buf, RECORD_VALUE_MAX);
	if (kind == MODEL_KIND_FILTER && !model_filter_decode(value.data, value.len, &u.filter))
		len = model_filter_encode(&u.filter, buf, RECORD_VALUE_MAX);
	if (kind == MODEL_KIND_OVERRIDE &&
	    !model_override_decode(value.data, value.len, &u.override))
		len = model_override_encode(&u.override, buf, RECORD_VALUE_MAX);
	return len < 0 ? (struct model_bytes){0} : (struct model_bytes){buf, (size_t)len};
}

int model_merge(uint8_t kind, struct model_bytes stored, struct model_bytes next,
		uint8_t ret_value[RECORD_VALUE_MAX])
{
	struct mp_buf out = {.p = ret_value, .cap = RECORD_VALUE_MAX};
	struct versions v = {.stored = stored, .next = next};
	uint8_t buf[RECORD_VALUE_MAX];

	if (next.len > RECORD_VALUE_MAX)
		return -EMSGSIZE;
	if (stored.data) {
		v.known = known_part(kind, stored, buf);
		/* A command states every known field of a filter or a drain, but not of a service. */
		if (!v.known.data && kind == MODEL_KIND_SERVICE)
			return -EPROTONOSUPPORT;
		merge_value(v, &out);
		if (out.is_full)
			return -EMSGSIZE;
		/* What is kept must not change what this version reads. */
		if (is_same(known_part(kind, (struct model_bytes){out.p, out.len}, buf), next))
			return (int)out.len;
	}
	memcpy(ret_value, next.data, next.len);
	return (int)next.len;
}
