/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/trouble.h"

#include <errno.h>

#include "edge/model/fields.h"

int model_trouble_encode(const struct model_trouble *t, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	if (!t->count || t->count > MODEL_TROUBLES_MAX)
		return -EBADMSG;
	model_pack_begin(&p, buf, cap, 4);
	model_pack_key_uint(&p, "b", t->boot_nonce);
	model_pack_key_array(&p, "i", t->count);
	for (size_t i = 0; i < t->count; i++)
		model_pack_text(&p, problem_info(t->problem[i])->id);
	model_pack_key_uint(&p, "m", t->left_out);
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
