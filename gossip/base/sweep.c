/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/base/sweep.h"

#include <errno.h>
#include <msgpack.h>
#include <string.h>

#include "gossip/base/mp.h"

static const char hex[] = "0123456789abcdef";

static const char *put_hex(const uint8_t *bytes, size_t len, char *text)
{
	for (size_t i = 0; i < len; i++) {
		text[2 * i] = hex[bytes[i] >> 4];
		text[2 * i + 1] = hex[bytes[i] & 15];
	}
	text[2 * len] = 0;
	return text;
}

const char *sweep_key(const struct node_id *node, char buf[SWEEP_KEY_LEN + 1])
{
	return put_hex(node->b, sizeof(node->b), buf);
}

const char *sweep_slot_key(const struct node_id *node, uint64_t slot,
			   char buf[SWEEP_SLOT_KEY_LEN + 1])
{
	uint8_t slot_be[8];

	record_put_be(slot_be, slot, sizeof(slot_be));
	sweep_key(node, buf);
	buf[SWEEP_KEY_LEN] = '/';
	put_hex(slot_be, sizeof(slot_be), buf + SWEEP_KEY_LEN + 1);
	return buf;
}

bool sweep_slot_of(const struct record *r, uint64_t *ret_slot)
{
	uint64_t slot = 0;

	if (r->kind != RECORD_KIND_SLOT || r->is_tombstone || r->key_len != SWEEP_SLOT_KEY_LEN)
		return false;
	for (size_t i = SWEEP_KEY_LEN + 1; i < r->key_len; i++) {
		const char *digit = memchr(hex, r->key[i], 16);

		if (!digit)
			return false;
		slot = slot << 4 | (uint64_t)(digit - hex);
	}
	*ret_slot = slot;
	return true;
}

int sweep_encode(const struct sweep *s, uint8_t *buf, size_t cap)
{
	struct mp_buf b = {.p = buf, .cap = cap};
	msgpack_packer pk;

	msgpack_packer_init(&pk, &b, mp_buf_write);
	msgpack_pack_map(&pk, 3);
	msgpack_pack_str_with_body(&pk, "n", 1);
	msgpack_pack_bin_with_body(&pk, s->node.b, sizeof(s->node.b));
	msgpack_pack_str_with_body(&pk, "p", 1);
	(s->is_paused ? msgpack_pack_true : msgpack_pack_false)(&pk);
	msgpack_pack_str_with_body(&pk, "r", 1);
	msgpack_pack_array(&pk, 2 * s->count);
	for (size_t i = 0; i < s->count; i++) {
		msgpack_pack_uint64(&pk, s->range[i].first);
		msgpack_pack_uint64(&pk, s->range[i].last);
	}
	return b.is_full ? -EMSGSIZE : (int)b.len;
}

static int read_ranges(struct mp_reader *m, struct sweep *s)
{
	size_t bounds;

	if (mp_read_array(m, 2 * SWEEP_RANGES_MAX, &bounds) || bounds % 2)
		return -EBADMSG;
	for (s->count = 0; s->count < bounds / 2; s->count++) {
		struct sweep_range *r = &s->range[s->count];

		if (mp_read_uint(m, UINT64_MAX, &r->first) ||
		    mp_read_uint(m, UINT64_MAX, &r->last) || r->first > r->last ||
		    (s->count && r->first <= r[-1].last))
			return -EBADMSG;
	}
	return 0;
}

int sweep_decode(const uint8_t *buf, size_t len, struct sweep *ret_sweep)
{
	struct sweep s = {0};
	struct mp_reader m;
	size_t pairs;
	int err;

	mp_reader_init(&m, buf, len);
	err = mp_read_map(&m, 16, &pairs);
	while (!err && pairs-- > 0) {
		char key[17];

		if (mp_read_text(&m, key, sizeof(key)))
			return -EBADMSG;
		if (!strcmp(key, "n"))
			err = mp_read_bytes(&m, s.node.b, sizeof(s.node.b));
		else if (!strcmp(key, "p"))
			err = mp_read_bool(&m, &s.is_paused);
		else
			err = strcmp(key, "r") ? mp_skip(&m) : read_ranges(&m, &s);
	}
	if (!err)
		*ret_sweep = s;
	return err;
}

bool sweep_overlaps(const struct sweep *s, uint64_t first, uint64_t last)
{
	for (size_t i = 0; i < s->count; i++)
		if (s->range[i].first <= last && first <= s->range[i].last)
			return true;
	return false;
}
