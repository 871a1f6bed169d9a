/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Encodes and decodes the entries of the history. */
#include "edge/history/entry.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/model/fields.h"

#define ITEM_FIELDS 9
#define ITEM_BYTES_MAX (2 * (RECORD_VALUE_MAX + MODEL_KEY_MAX) + 64)
#define HEADING_BYTES_MAX 400
#define BODY_BYTES_MAX ((size_t)HISTORY_PARTS_MAX * HISTORY_PART_BYTES)

uint64_t history_version(uint64_t counter, const struct node_id *writer)
{
	return counter << 24 | (uint64_t)(writer->b[0] << 16 | writer->b[1] << 8 | writer->b[2]);
}

/* Names are sent with their NUL, so that a decoded item can point at them. */
static void pack_name(struct model_packer *p, const char *name)
{
	model_pack_bin(p, (const uint8_t *)name, strlen(name) + 1);
}

static int append_item(msgpack_sbuffer *out, const struct history_item *item)
{
	uint8_t buf[ITEM_BYTES_MAX];
	struct model_packer p = {.buf = {.p = buf, .cap = sizeof(buf)}};

	msgpack_packer_init(&p.pk, &p.buf, mp_buf_write);
	msgpack_pack_array(&p.pk, ITEM_FIELDS);
	msgpack_pack_uint8(&p.pk, item->role);
	msgpack_pack_uint8(&p.pk, item->kind);
	pack_name(&p, item->key);
	model_pack_bin(&p, item->was.data ?: buf, item->was.len);
	model_pack_bin(&p, item->is.data ?: buf, item->is.len);
	msgpack_pack_uint64(&p.pk, item->base);
	msgpack_pack_uint64(&p.pk, item->version);
	pack_name(&p, item->field ?: "");
	msgpack_pack_uint32(&p.pk, item->loser_id);
	return msgpack_sbuffer_write(out, (char *)buf, p.buf.len);
}

int history_entry_encode(struct history_entry *e, msgpack_sbuffer *body)
{
	uint8_t heading[HEADING_BYTES_MAX];
	msgpack_sbuffer items = {0};
	struct model_packer p;
	size_t count = 0;
	int err = 0;

	while (!err && count < e->count &&
	       items.size + ITEM_BYTES_MAX + HEADING_BYTES_MAX <= BODY_BYTES_MAX)
		err = append_item(&items, &e->item[count++]);
	e->left_out += (uint32_t)(e->count - count);
	model_pack_begin(&p, heading, sizeof(heading), 12);
	model_pack_key_bool(&p, "f", e->is_forced);
	model_pack_key_bool(&p, "w", e->accepts_moves);
	model_pack_key_uint(&p, "y", e->type);
	model_pack_key_uint(&p, "t", e->unix_ms);
	model_pack_key_free_text(&p, "n", e->node, sizeof(e->node));
	model_pack_key_free_text(&p, "u", e->author, sizeof(e->author));
	model_pack_key_free_text(&p, "m", e->message, sizeof(e->message));
	model_pack_key_uint(&p, "r", e->refers);
	model_pack_key_uint(&p, "g", e->guard_s);
	model_pack_key_uint(&p, "c", e->command_hash);
	model_pack_key_uint(&p, "l", e->left_out);
	model_pack_key_array(&p, "x", count);
	err |= msgpack_sbuffer_write(body, (char *)heading, p.buf.len);
	if (count)
		err |= msgpack_sbuffer_write(body, items.data, items.size);
	msgpack_sbuffer_destroy(&items);
	e->head.part_count = (uint16_t)((body->size - 1) / HISTORY_PART_BYTES + 1);
	return err ? -ENOMEM : 0;
}

static int read_bytes(struct mp_reader *r, void *to)
{
	struct model_bytes *b = to;

	return mp_read_bin(r, RECORD_VALUE_MAX, &b->data, &b->len);
}

static int read_name(struct mp_reader *r, const char **ret_name)
{
	struct model_bytes b;

	if (read_bytes(r, &b) || !b.len || b.len > MODEL_KEY_MAX || b.data[b.len - 1])
		return -EBADMSG;
	for (size_t i = 0; i + 1 < b.len; i++)
		if (b.data[i] <= ' ' || b.data[i] > '~')
			return -EBADMSG;
	*ret_name = (const char *)b.data;
	return 0;
}

static int read_items(struct mp_reader *r, void *entry)
{
	struct history_entry *e = entry;
	size_t extra;

	if (mp_read_array(r, (size_t)(r->end - r->p) / ITEM_FIELDS, &e->count))
		return -EBADMSG;
	e->item = calloc(e->count ?: 1, sizeof(*e->item));
	if (!e->item)
		return -ENOMEM;
	for (struct history_item *i = e->item; i < e->item + e->count; i++)
		if (mp_read_tuple(r, ITEM_FIELDS, 2 * ITEM_FIELDS, &extra) ||
		    model_read_u8(r, UINT8_MAX, &i->role) ||
		    model_read_u8(r, UINT8_MAX, &i->kind) || read_name(r, &i->key) ||
		    read_bytes(r, &i->was) || read_bytes(r, &i->is) ||
		    mp_read_uint(r, UINT64_MAX, &i->base) ||
		    mp_read_uint(r, UINT64_MAX, &i->version) || read_name(r, &i->field) ||
		    model_read_u32(r, UINT32_MAX, &i->loser_id) || mp_skip_extra(r, extra))
			return -EBADMSG;
	return 0;
}

int history_entry_decode(struct model_bytes body, struct history_entry *e)
{
	const struct model_field fields[] = {
		MODEL_UINT("y", e->type, UINT8_MAX, MODEL_REQUIRED),
		MODEL_UINT("t", e->unix_ms, RECORD_SEQ_MAX),
		MODEL_FREE_TEXT("n", e->node),
		MODEL_FREE_TEXT("u", e->author),
		MODEL_FREE_TEXT("m", e->message),
		MODEL_BOOL("f", e->is_forced),
		MODEL_BOOL("w", e->accepts_moves),
		MODEL_UINT("r", e->refers, UINT32_MAX),
		MODEL_UINT("g", e->guard_s, UINT32_MAX),
		MODEL_UINT("c", e->command_hash, UINT32_MAX),
		MODEL_UINT("l", e->left_out, UINT32_MAX),
		MODEL_OTHER("x", *e, read_items, MODEL_REQUIRED),
		{0},
	};

	return model_decode(body.data, body.len, fields);
}

int history_part_encode(const struct history_part *part, uint8_t buf[RECORD_VALUE_MAX])
{
	struct model_packer p;

	model_pack_begin(&p, buf, RECORD_VALUE_MAX, 6);
	model_pack_key_uint(&p, "i", part->head.id);
	model_pack_key_uint(&p, "t", part->head.topic);
	model_pack_key_uint(&p, "c", part->head.part_count);
	model_pack_key_uint(&p, "o", part->head.order);
	model_pack_key_uint(&p, "p", part->index);
	model_pack_key_bin(&p, "b", part->bytes.data, part->bytes.len);
	return model_pack_end(&p);
}

int history_part_decode(struct model_bytes value, struct history_part *ret_part)
{
	struct history_part p = {0};
	const struct model_field fields[] = {
		MODEL_UINT("i", p.head.id, UINT32_MAX),
		MODEL_UINT("t", p.head.topic, HISTORY_TOPICS - 1),
		MODEL_UINT("c", p.head.part_count, HISTORY_PARTS_MAX),
		MODEL_UINT("o", p.head.order, RECORD_SEQ_MAX),
		MODEL_UINT("p", p.index, HISTORY_PARTS_MAX),
		MODEL_OTHER("b", p.bytes, read_bytes, MODEL_REQUIRED),
		{0},
	};

	if (model_decode(value.data, value.len, fields) || !p.head.id ||
	    p.index >= p.head.part_count || p.bytes.len > HISTORY_PART_BYTES ||
	    (p.index + 1 < p.head.part_count && p.bytes.len != HISTORY_PART_BYTES))
		return -EBADMSG;
	*ret_part = p;
	return 0;
}
