/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/flow_query.h"

#include <errno.h>

#include "edge/model/fields.h"

static void pack_query(struct model_packer *p, const struct flow_message *m)
{
	model_pack_key_uint(p, "q", m->id);
	model_pack_key_uint(p, "a", m->max_age_ms);
	model_pack_key_text(p, "d", m->drain);
	model_pack_key_array(p, "t", m->token_count);
	for (size_t i = 0; i < m->token_count; i++)
		msgpack_pack_uint32(&p->pk, m->token[i]);
}

/* A bit for each backend that is at least so vacant. */
static uint64_t vacancy_bits(const struct flow_message *m, enum flow_vacancy least)
{
	uint64_t bits = 0;

	for (size_t i = 0; i < m->count_count; i++)
		bits |= (uint64_t)(m->count[i].vacancy >= least) << i;
	return bits;
}

static void pack_reply(struct model_packer *p, const struct flow_message *m)
{
	model_pack_key_uint(p, "r", m->id);
	model_pack_key_uint(p, "p", m->is_pending);
	model_pack_key_uint(p, "k", m->has_drain);
	model_pack_key_uint(p, "v", vacancy_bits(m, FLOW_VACANT));
	model_pack_key_uint(p, "w", vacancy_bits(m, FLOW_VACANT_FOR_ASKER));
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

int flow_message_encode(const struct flow_message *m, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, m->is_reply ? 6 : 4);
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

int flow_message_decode(const uint8_t *buf, size_t len, struct flow_message *ret_message)
{
	struct flow_message m = {0};
	uint64_t vacant = 0, vacant_for_asker = 0;
	bool is_query = false;
	const struct model_field fields[] = {
		MODEL_UINT("q", m.id, UINT64_MAX, .seen = &is_query),
		MODEL_UINT("r", m.id, UINT64_MAX, .seen = &m.is_reply),
		MODEL_UINT("a", m.max_age_ms, UINT32_MAX),
		MODEL_TEXT("d", m.drain),
		MODEL_OTHER("t", m, read_tokens),
		MODEL_UINT("p", m.is_pending, 1),
		MODEL_UINT("k", m.has_drain, 1),
		MODEL_UINT("v", vacant, UINT64_MAX),
		MODEL_UINT("w", vacant_for_asker, UINT64_MAX),
		MODEL_OTHER("c", m, read_counts),
		{0},
	};

	if (model_decode(buf, len, fields) || is_query == m.is_reply)
		return -EBADMSG;
	for (size_t i = 0; i < m.count_count; i++) {
		struct flow_count *c = &m.count[i];

		if (c->is_known && (vacant_for_asker >> i & 1))
			c->vacancy = (vacant >> i & 1) && !c->tcp && !c->udp
					     ? FLOW_VACANT
					     : FLOW_VACANT_FOR_ASKER;
	}
	*ret_message = m;
	return 0;
}
