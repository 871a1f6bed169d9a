/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/flow_query.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "edge/model/fields.h"

static void pack_query(struct model_packer *p, const struct flow_message *m)
{
	model_pack_key_uint(p, "q", m->id);
	model_pack_key_uint(p, "a", m->max_age_ms);
	model_pack_key_text(p, "d", m->drain);
	model_pack_key_array(p, "t", m->token_count);
	for (size_t i = 0; i < m->token_count; i++)
		msgpack_pack_uint32(&p->pk, m->token[i]);
	if (!m->scope)
		return;
	model_pack_key_uint(p, "s", m->scope);
	model_pack_key_uint(p, "e", m->is_assured_only);
	model_pack_key_uint(p, "n", m->has_plain_tcp);
	model_pack_key_uint(p, "f", m->first_hash);
	model_pack_key_uint(p, "l", m->last_hash);
}

static void pack_hashes(struct model_packer *p, const struct flow_message *m)
{
	uint32_t hash_be[FLOW_QUERY_HASHES_MAX] = {0};

	for (size_t i = 0; i < m->hash_count; i++)
		hash_be[i] = htobe32(m->hash[i]);
	model_pack_key_bin(p, "h", (const uint8_t *)hash_be, m->hash_count * sizeof(*hash_be));
}

static void pack_reply(struct model_packer *p, const struct flow_message *m)
{
	model_pack_key_uint(p, "r", m->id);
	model_pack_key_uint(p, "p", m->is_pending);
	model_pack_key_uint(p, "k", m->has_drain);
	if (m->is_list)
		pack_hashes(p, m);
	model_pack_key_array(p, "c", m->count_count);
	for (size_t i = 0; i < m->count_count; i++) {
		if (!m->count[i].is_known) {
			msgpack_pack_nil(&p->pk);
			continue;
		}
		msgpack_pack_array(&p->pk, 2);
		msgpack_pack_uint32(&p->pk, m->count[i].tcp);
		msgpack_pack_uint32(&p->pk, m->count[i].udp);
	}
}

static int encode_cut(const struct flow_message *m, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, m->is_reply ? 8 : 3);
	model_pack_key_uint(&p, m->is_reply ? "r" : "q", m->id);
	model_pack_key_uint(&p, "g", m->change_id);
	if (m->is_reply) {
		model_pack_key_uint(&p, "p", m->is_pending);
		model_pack_key_text(&p, "v", m->cut.service);
		model_pack_key_uint(&p, "o", m->cut.ongoing);
		model_pack_key_uint(&p, "i", m->cut.finished);
		model_pack_key_uint(&p, "x", m->cut.reset);
		model_pack_key_uint(&p, "w", m->cut.is_complete);
	} else {
		model_pack_key_uint(&p, "a", m->max_age_ms);
	}
	return model_pack_end(&p);
}

static int encode_read(const struct flow_message *m, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, m->is_reply ? 8 : 5);
	model_pack_key_uint(&p, m->is_reply ? "r" : "q", m->id);
	model_pack_key_uint(&p, "R", m->read.rights);
	model_pack_key_uint(&p, "I", m->read.piece);
	model_pack_key_bin(&p, "D", m->read.data, m->read.bytes);
	if (m->is_reply) {
		model_pack_key_uint(&p, "p", m->is_pending);
		model_pack_key_uint(&p, "N", m->read.piece_count);
		model_pack_key_uint(&p, "W", m->read.whole_bytes);
		model_pack_key_uint(&p, "E", m->read.error);
	} else {
		model_pack_key_uint(&p, "B", m->read.burst);
	}
	return model_pack_end(&p);
}

int flow_message_encode(const struct flow_message *m, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	if (m->read.rights)
		return encode_read(m, buf, cap);
	if (m->change_id)
		return encode_cut(m, buf, cap);
	model_pack_begin(&p, buf, cap, m->is_reply ? 4u + m->is_list : m->scope ? 9 : 4);
	if (m->is_reply)
		pack_reply(&p, m);
	else
		pack_query(&p, m);
	return model_pack_end(&p);
}

static int read_tokens(struct mp_reader *r, void *to)
{
	struct flow_message *m = to;
	int rc = mp_read_array(r, FLOW_QUERY_TOKENS_MAX, &m->token_count);

	for (size_t i = 0; !rc && i < m->token_count; i++)
		rc = model_read_u32(r, UINT32_MAX, &m->token[i]);
	return rc;
}

static int read_count(struct mp_reader *r, struct flow_count *c)
{
	size_t fields;

	if (mp_peek(r) == MP_NIL)
		return mp_read_nil(r);
	if (mp_read_array(r, 2, &fields) || fields != 2 || model_read_u32(r, UINT32_MAX, &c->tcp) ||
	    model_read_u32(r, UINT32_MAX, &c->udp))
		return -EBADMSG;
	c->is_known = true;
	return 0;
}

static int read_counts(struct mp_reader *r, void *to)
{
	struct flow_message *m = to;
	int rc = mp_read_array(r, FLOW_QUERY_TOKENS_MAX, &m->count_count);

	for (size_t i = 0; !rc && i < m->count_count; i++)
		rc = read_count(r, &m->count[i]);
	return rc;
}

static int read_hashes(struct mp_reader *r, void *to)
{
	struct flow_message *m = to;
	const uint8_t *data;
	size_t len;

	if (mp_read_bin(r, sizeof(m->hash), &data, &len) || len % sizeof(*m->hash))
		return -EBADMSG;
	memcpy(m->hash, data, len);
	m->hash_count = len / sizeof(*m->hash);
	for (size_t i = 0; i < m->hash_count; i++)
		m->hash[i] = be32toh(m->hash[i]);
	return 0;
}

static int read_data(struct mp_reader *r, void *to)
{
	struct flow_read *read = to;
	const uint8_t *data;

	if (mp_read_bin(r, sizeof(read->data), &data, &read->bytes))
		return -EBADMSG;
	memcpy(read->data, data, read->bytes);
	return 0;
}

int flow_message_decode(const uint8_t *buf, size_t len, struct flow_message *ret_message)
{
	struct flow_message m = {0};
	bool is_query = false;
	const struct model_field fields[] = {
		MODEL_UINT("q", m.id, UINT64_MAX, .seen = &is_query),
		MODEL_UINT("r", m.id, UINT64_MAX, .seen = &m.is_reply),
		MODEL_UINT("a", m.max_age_ms, UINT32_MAX),
		MODEL_TEXT("d", m.drain),
		MODEL_OTHER("t", m, read_tokens),
		MODEL_UINT("s", m.scope, FLOW_OF_ALL_REGIONS),
		MODEL_UINT("e", m.is_assured_only, 1),
		MODEL_UINT("n", m.has_plain_tcp, 1),
		MODEL_UINT("f", m.first_hash, UINT32_MAX),
		MODEL_UINT("l", m.last_hash, UINT32_MAX),
		MODEL_UINT("p", m.is_pending, 1),
		MODEL_UINT("k", m.has_drain, 1),
		MODEL_OTHER("h", m, read_hashes, .seen = &m.is_list),
		MODEL_OTHER("c", m, read_counts),
		MODEL_UINT("g", m.change_id, UINT32_MAX),
		MODEL_TEXT("v", m.cut.service),
		MODEL_UINT("o", m.cut.ongoing, UINT32_MAX),
		MODEL_UINT("i", m.cut.finished, UINT32_MAX),
		MODEL_UINT("x", m.cut.reset, UINT32_MAX),
		MODEL_UINT("w", m.cut.is_complete, 1),
		MODEL_UINT("R", m.read.rights, FLOW_ROOT),
		MODEL_UINT("I", m.read.piece, FLOW_PIECES_MAX),
		MODEL_UINT("B", m.read.burst, FLOW_BURST_MAX),
		MODEL_UINT("N", m.read.piece_count, FLOW_PIECES_MAX),
		MODEL_UINT("W", m.read.whole_bytes, FLOW_READ_BYTES_MAX),
		MODEL_UINT("E", m.read.error, 4095),
		MODEL_OTHER("D", m.read, read_data),
		{0},
	};

	if (model_decode(buf, len, fields) || is_query == m.is_reply)
		return -EBADMSG;
	*ret_message = m;
	return 0;
}
