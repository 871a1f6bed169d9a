/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/segment.h"

#include <errno.h>

#include "edge/model/fields.h"

#define SEGMENT_FLOATING 1u
#define SEGMENT_PAUSED 2u
#define SEGMENT_GATEWAY4 4u
#define SEGMENT_GATEWAY6 8u
#define CLAIM_HELD 1u

int model_segment_encode(const struct model_segment *s, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	if (model_name_check(s->name))
		return -EBADMSG;
	model_pack_begin(&p, buf, cap, 3);
	model_pack_key_text(&p, "n", s->name);
	model_pack_key_uint(&p, "r", s->rank);
	model_pack_key_uint(&p, "f",
			    (s->is_floating ? SEGMENT_FLOATING : 0) |
				    (s->is_paused ? SEGMENT_PAUSED : 0) |
				    (s->has_gateway[0] ? SEGMENT_GATEWAY4 : 0) |
				    (s->has_gateway[1] ? SEGMENT_GATEWAY6 : 0));
	return model_pack_end(&p);
}

int model_segment_decode(const uint8_t *buf, size_t len, struct model_segment *ret_segment)
{
	struct model_segment s = {0};
	uint32_t flags = 0;
	const struct model_field fields[] = {
		MODEL_TEXT("n", s.name, MODEL_REQUIRED),
		MODEL_UINT("r", s.rank, UINT8_MAX),
		MODEL_UINT("f", flags, UINT32_MAX),
		{0},
	};

	if (model_decode(buf, len, fields) || model_name_check(s.name))
		return -EBADMSG;
	s.is_floating = flags & SEGMENT_FLOATING;
	s.is_paused = flags & SEGMENT_PAUSED;
	s.has_gateway[0] = flags & SEGMENT_GATEWAY4;
	s.has_gateway[1] = flags & SEGMENT_GATEWAY6;
	*ret_segment = s;
	return 0;
}

int model_claim_encode(const struct model_claim *c, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	if (!c->term)
		return -EBADMSG;
	model_pack_begin(&p, buf, cap, 2);
	model_pack_key_uint(&p, "t", c->term);
	model_pack_key_uint(&p, "f", c->is_held ? CLAIM_HELD : 0);
	return model_pack_end(&p);
}

int model_claim_decode(const uint8_t *buf, size_t len, struct model_claim *ret_claim)
{
	uint32_t term = 0, flags = 0;
	const struct model_field fields[] = {
		MODEL_UINT("t", term, UINT32_MAX, MODEL_REQUIRED),
		MODEL_UINT("f", flags, UINT32_MAX),
		{0},
	};

	if (model_decode(buf, len, fields) || !term)
		return -EBADMSG;
	*ret_claim = (struct model_claim){.term = term, .is_held = flags & CLAIM_HELD};
	return 0;
}
