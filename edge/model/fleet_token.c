/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/fleet_token.h"

#include <errno.h>
#include <string.h>

#include "edge/model/fields.h"

int model_fleet_token_encode(const struct model_fleet_token *t, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 5);
	model_pack_key_bin(&p, "k", t->wg_pub, sizeof(t->wg_pub));
	model_pack_key_addr(&p, "a", &t->addr);
	model_pack_key_uint(&p, "x", t->expires_unix_s);
	model_pack_key_bin(&p, "i", (const uint8_t *)t->inviter,
			   t->inviter_count * MODEL_INVITER_BYTES);
	model_pack_key_text(&p, "n", t->issuer);
	return model_pack_end(&p);
}

static int read_inviters(struct mp_reader *r, void *to)
{
	struct model_fleet_token *t = to;
	const uint8_t *bytes;
	size_t len;

	if (mp_read_bin(r, sizeof(t->inviter), &bytes, &len) || !len || len % MODEL_INVITER_BYTES)
		return -EBADMSG;
	memcpy(t->inviter, bytes, len);
	t->inviter_count = len / MODEL_INVITER_BYTES;
	return 0;
}

int model_fleet_token_decode(const uint8_t *buf, size_t len, struct model_fleet_token *ret_token)
{
	struct model_fleet_token t = {0};
	const struct model_field fields[] = {
		MODEL_BYTES("k", t.wg_pub, MODEL_REQUIRED),
		MODEL_ADDR("a", t.addr, MODEL_REQUIRED),
		MODEL_UINT("x", t.expires_unix_s, UINT64_MAX, MODEL_REQUIRED),
		MODEL_OTHER("i", t, read_inviters, MODEL_REQUIRED),
		MODEL_TEXT("n", t.issuer, MODEL_REQUIRED),
		{0},
	};

	if (model_decode(buf, len, fields) || model_name_check(t.issuer))
		return -EBADMSG;
	*ret_token = t;
	return 0;
}

bool model_fleet_token_lists(const struct model_fleet_token *t, const uint8_t wg_pub[32])
{
	for (size_t i = 0; i < t->inviter_count; i++)
		if (!memcmp(t->inviter[i], wg_pub, MODEL_INVITER_BYTES))
			return true;
	return false;
}
