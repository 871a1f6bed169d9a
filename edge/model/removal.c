/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/removal.h"

#include <errno.h>
#include <string.h>

#include "edge/model/fields.h"

int model_removal_encode(const struct model_removal *removal, const char *author,
			 const char *reason, uint8_t *buf, size_t cap)
{
	static const uint8_t no_key[sizeof(removal->wg_pub)];
	bool has_key = memcmp(removal->wg_pub, no_key, sizeof(no_key)) != 0;
	bool has_addr = !ip_is_zero(&removal->mesh_addr);
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 2u + has_key + has_addr);
	model_pack_key_text(&p, "a", author ? author : "");
	model_pack_key_text(&p, "r", reason ? reason : "");
	if (has_key)
		model_pack_key_bin(&p, "k", removal->wg_pub, sizeof(removal->wg_pub));
	if (has_addr)
		model_pack_key_bin(&p, "m", removal->mesh_addr.b, sizeof(removal->mesh_addr.b));
	return model_pack_end(&p);
}

int model_removal_decode(const uint8_t *buf, size_t len, struct model_removal *ret_removal)
{
	struct model_removal removal = {0};
	const struct model_field fields[] = {
		MODEL_BYTES("k", removal.wg_pub),
		MODEL_BYTES("m", removal.mesh_addr.b),
		{0},
	};

	if (model_decode(buf, len, fields))
		return -EBADMSG;
	*ret_removal = removal;
	return 0;
}
