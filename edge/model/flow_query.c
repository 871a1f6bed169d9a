/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/flow_query.h"

#include <errno.h>

#include "edge/model/fields.h"

static void pack_query(struct model_packer *p, const struct flow_message *m)
{
	model_pack_key_uint(p, "q", m->id);
	model_pack_key_uint(p, "a", m->max_age_ms);
	model_pack_text(p, "d");
	model_pack_text(p, m->drain);
	model_pack_text(p, "t");
	msgpack_pack_array(&p->pk, m->token_count);
	for (size_t i = 0; i < m->token_count; i++)
		msgpack_pack_uint32(&p->pk, m->token[i]);
}

static void pack_reply(struct model_packer *p, const struct flow_message *m)
{
	model_pack_key_uint(p, "r", m->id);
	model_pack_key_uint(p, "p", m->is_pending);
	model_pack_key_uint(p, "k", m->has_drain);
	model_pack_text(p, "c");
	msgpack_pack_array(&p->pk, m->count_count);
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

int flow_message_encode(const struct flow_message *m, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 4);
	if (m->is_reply)
		pack_reply(&p, m);
	else
		pack_query(&p, m);
	return model_pack_end(&p);
}

static int read_tokens(struct mp_reader *r, struct flow_message *m)
{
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

static int read_counts(struct mp_reader *r, struct flow_message *m)
{
	int rc = mp_read_array(r, FLOW_QUERY_TOKENS_MAX, &m->count_count);

	for (size_t i = 0; !rc && i < m->count_count; i++)
		rc = read_count(r, &m->count[i]);
	return rc;
}

static int read_flag(struct mp_reader *r, bool *ret_flag)
{
	uint64_t n;
	int rc = mp_read_uint(r, 1, &n);

	if (!rc)
		*ret_flag = n;
	return rc;
}

int flow_message_decode(const uint8_t *buf, size_t len, struct flow_message *ret_message)
{
	struct flow_message m = {0};
	struct model_map map;
	struct mp_reader r;
	int rc, ids = 0;

	mp_reader_init(&r, buf, len);
	if (model_map_open(&map, &r))
		return -EBADMSG;
	while ((rc = model_map_next(&map)) > 0) {
		if (model_map_is(&map, "q") || model_map_is(&map, "r")) {
			m.is_reply = model_map_is(&map, "r");
			ids++;
			rc = mp_read_uint(&r, UINT64_MAX, &m.id);
		} else if (model_map_is(&map, "a")) {
			rc = model_read_u32(&r, UINT32_MAX, &m.max_age_ms);
		} else if (model_map_is(&map, "d")) {
			rc = mp_read_text(&r, m.drain, sizeof(m.drain));
		} else if (model_map_is(&map, "t")) {
			rc = read_tokens(&r, &m);
		} else if (model_map_is(&map, "p")) {
			rc = read_flag(&r, &m.is_pending);
		} else if (model_map_is(&map, "k")) {
			rc = read_flag(&r, &m.has_drain);
		} else if (model_map_is(&map, "c")) {
			rc = read_counts(&r, &m);
		} else {
			rc = mp_skip(&r);
		}
		if (rc)
			return -EBADMSG;
	}
	if (rc || !mp_at_end(&r) || ids != 1)
		return -EBADMSG;
	*ret_message = m;
	return 0;
}
