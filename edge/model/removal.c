/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/removal.h"

#include <errno.h>
#include <msgpack.h>
#include <string.h>

#include "gossip/base/mp.h"

#define PAIRS_MAX 32
#define NAME_BYTES_MAX 32

int model_removal_encode(const struct model_removal *removal, const char *author,
			 const char *reason, uint8_t *buf, size_t cap)
{
	static const uint8_t no_key[sizeof(removal->wg_pub)];
	bool has_key = memcmp(removal->wg_pub, no_key, sizeof(no_key)) != 0;
	bool has_addr = !ip_is_zero(&removal->mesh_addr);
	const char *text[] = {author ? author : "", reason ? reason : ""};
	struct mp_buf b = {.p = buf, .cap = cap};
	msgpack_packer pk;

	msgpack_packer_init(&pk, &b, mp_buf_write);
	msgpack_pack_map(&pk, 2u + has_key + has_addr);
	for (size_t i = 0; i < 2; i++) {
		msgpack_pack_str_with_body(&pk, i ? "r" : "a", 1);
		msgpack_pack_str_with_body(&pk, text[i], strlen(text[i]));
	}
	if (has_key) {
		msgpack_pack_str_with_body(&pk, "k", 1);
		msgpack_pack_bin_with_body(&pk, removal->wg_pub, sizeof(removal->wg_pub));
	}
	if (has_addr) {
		msgpack_pack_str_with_body(&pk, "m", 1);
		msgpack_pack_bin_with_body(&pk, &removal->mesh_addr, sizeof(removal->mesh_addr));
	}
	return b.is_full ? -EMSGSIZE : (int)b.len;
}

int model_removal_decode(const uint8_t *buf, size_t len, struct model_removal *ret_removal)
{
	struct model_removal removal = {0};
	struct mp_reader r;
	size_t pairs, name_len;
	const char *name;

	mp_reader_init(&r, buf, len);
	if (mp_read_map(&r, PAIRS_MAX, &pairs))
		return -EBADMSG;
	while (pairs--) {
		int rc = mp_read_str(&r, NAME_BYTES_MAX, &name, &name_len);

		if (!rc && name_len == 1 && *name == 'k')
			rc = mp_read_bytes(&r, removal.wg_pub, sizeof(removal.wg_pub));
		else if (!rc && name_len == 1 && *name == 'm')
			rc = mp_read_bytes(&r, removal.mesh_addr.b, sizeof(removal.mesh_addr.b));
		else if (!rc)
			rc = mp_skip(&r);
		if (rc)
			return -EBADMSG;
	}
	if (!mp_at_end(&r))
		return -EBADMSG;
	*ret_removal = removal;
	return 0;
}
