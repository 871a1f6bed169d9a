/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/trouble.h"

#include <errno.h>

#include "edge/model/fields.h"

_Static_assert(PROBLEM_NAME_MAX == MODEL_NAME_MAX, "a subject holds a name");

int model_trouble_encode(const struct model_trouble *t, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	if (!t->count || t->count > MODEL_TROUBLES_MAX)
		return -EBADMSG;
	model_pack_begin(&p, buf, cap, 5);
	model_pack_key_uint(&p, "b", t->boot_nonce);
	model_pack_key_array(&p, "i", t->count);
	for (size_t i = 0; i < t->count; i++)
		model_pack_text(&p, problem_info(t->problem[i])->id);
	model_pack_key_uint(&p, "m", t->left_out);
	model_pack_key_uint(&p, "n", t->slots);
	model_pack_key_array(&p, "t", t->count);
	for (size_t i = 0; i < t->count; i++)
		model_pack_free_text(&p, t->text[i], sizeof(t->text[i]));
	return model_pack_end(&p);
}

static int read_texts(struct mp_reader *r, void *to)
{
	struct model_trouble *t = to;
	size_t count;
	int rc = mp_read_array(r, MODEL_TROUBLES_MAX, &count);

	for (; !rc && t->count < count; t->count++)
		rc = model_read_free_text(r, t->text[t->count], sizeof(t->text[0]));
	return rc;
}

static int read_ids(struct mp_reader *r, void *to)
{
	struct model_trouble *t = to;
	char id[PROBLEM_ID_MAX];
	size_t count;
	int rc = mp_read_array(r, MODEL_TROUBLES_MAX, &count);

	for (size_t i = 0; !rc && i < count; i++) {
		rc = model_read_free_text(r, id, sizeof(id));
		if (!rc)
			t->problem[i] = problem_by_id(id);
	}
	return rc;
}

int model_trouble_decode(const uint8_t *buf, size_t len, struct model_trouble *ret_trouble)
{
	struct model_trouble t = {0};
	const struct model_field fields[] = {
		MODEL_UINT("b", t.boot_nonce, UINT64_MAX, MODEL_REQUIRED),
		MODEL_OTHER("i", t, read_ids),
		MODEL_UINT("m", t.left_out, UINT32_MAX),
		MODEL_UINT("n", t.slots, UINT32_MAX),
		MODEL_OTHER("t", t, read_texts),
		{0},
	};

	if (model_decode(buf, len, fields) || !t.count)
		return -EBADMSG;
	for (size_t i = t.count; i < MODEL_TROUBLES_MAX; i++)
		t.problem[i] = PROBLEM_OTHER;
	*ret_trouble = t;
	return 0;
}

int model_problem_encode(const struct problem_entry *e, uint64_t boot_nonce, uint8_t *buf,
			 size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 9);
	model_pack_key_uint(&p, "b", boot_nonce);
	model_pack_key_uint(&p, "h", e->hop);
	model_pack_key_text(&p, "i", problem_info(e->id)->id);
	model_pack_key_free_text(&p, "n", e->node, sizeof(e->node));
	model_pack_key_free_text(&p, "o", e->item, sizeof(e->item));
	model_pack_key_free_text(&p, "p", e->peer, sizeof(e->peer));
	model_pack_key_free_text(&p, "s", e->service, sizeof(e->service));
	model_pack_key_free_text(&p, "t", e->text, MODEL_TROUBLE_TEXT_MAX);
	model_pack_key_addr(&p, "v", &e->vip);
	return model_pack_end(&p);
}

int model_problem_decode(const uint8_t *buf, size_t len, struct problem_entry *ret_entry,
			 uint64_t *ret_boot_nonce)
{
	struct problem_entry e = {0};
	char id[PROBLEM_ID_MAX] = "";
	const struct model_field fields[] = {
		MODEL_UINT("b", *ret_boot_nonce, UINT64_MAX, MODEL_REQUIRED),
		MODEL_UINT("h", e.hop, UINT8_MAX),
		MODEL_FREE_TEXT("i", id),
		MODEL_FREE_TEXT("n", e.node),
		MODEL_FREE_TEXT("o", e.item),
		MODEL_FREE_TEXT("p", e.peer),
		MODEL_FREE_TEXT("s", e.service),
		MODEL_FREE_TEXT("t", e.text, MODEL_REQUIRED),
		MODEL_ADDR("v", e.vip),
		{0},
	};

	if (model_decode(buf, len, fields))
		return -EBADMSG;
	e.id = problem_by_id(id);
	if (!problem_hop_name(e.hop))
		e.hop = PROBLEM_HOP_NONE;
	*ret_entry = e;
	return 0;
}

static const char *const limit_key[DP_TABLES] = {"b", "n", "p", "r", "s", "v"};

int model_limits_encode(const uint32_t limit[DP_TABLES], uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, DP_TABLES);
	for (size_t t = 0; t < DP_TABLES; t++)
		model_pack_key_uint(&p, limit_key[t], limit[t]);
	return model_pack_end(&p);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): model_decode() writes through the fields */
int model_limits_decode(const uint8_t *buf, size_t len, uint32_t limit[DP_TABLES])
{
	struct model_field fields[DP_TABLES + 1] = {0};

	for (size_t t = 0; t < DP_TABLES; t++)
		fields[t] = (struct model_field)MODEL_UINT(limit_key[t], limit[t], UINT32_MAX);
	return model_decode(buf, len, fields);
}
