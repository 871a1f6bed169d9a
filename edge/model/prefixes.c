/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Lists of prefixes in values: [[address, length], ...], the length of IPv4 counted in its 32 bits. */
#include <errno.h>

#include "edge/model/fields.h"
#include "edge/model/share.h"

#define V4_AT 96u /* the first bit of an IPv4 address among the 128 */

static unsigned int first_bit(const struct ip_addr *addr)
{
	return ip_is_v4(addr) ? V4_AT : 0;
}

bool model_prefixes_have(const struct model_prefixes *l, const struct ip_addr *addr)
{
	/* No edge may announce or hold a placeholder. A sharing edge lists it only for older releases. */
	if (model_is_placeholder(addr))
		return false;
	for (size_t i = 0; i < l->count; i++)
		if (ip_in_prefix(addr, &l->prefix[i]))
			return true;
	return false;
}

int model_prefix_rules(const struct ip_prefix *p)
{
	if (p->bits > 128 || p->bits < first_bit(&p->addr))
		return -EBADMSG;
	for (size_t bit = p->bits; bit < 128; bit++)
		if (p->addr.b[bit / 8] >> (7 - bit % 8) & 1)
			return -EBADMSG;
	return 0;
}

int model_prefixes_rules(const struct model_prefixes *l)
{
	if (l->count > MODEL_PREFIXES_MAX)
		return -EBADMSG;
	for (size_t i = 0; i < l->count; i++)
		if (model_prefix_rules(&l->prefix[i]))
			return -EBADMSG;
	return 0;
}

int model_prefixes_read(struct mp_reader *r, void *to)
{
	struct model_prefixes *ret_list = to;
	struct model_prefixes l = {.is_told = true};
	size_t count, fields;

	if (mp_read_array(r, MODEL_PREFIXES_MAX, &count))
		return -EBADMSG;
	for (l.count = 0; l.count < count; l.count++) {
		struct ip_prefix *p = &l.prefix[l.count];

		if (mp_read_array(r, 2, &fields) || fields != 2 || model_read_addr(r, &p->addr) ||
		    model_read_u8(r, 128 - first_bit(&p->addr), &p->bits))
			return -EBADMSG;
		p->bits = (uint8_t)(p->bits + first_bit(&p->addr));
	}
	*ret_list = l;
	return 0;
}

void model_prefixes_pack(struct model_packer *p, const struct model_prefixes *l)
{
	msgpack_pack_array(&p->pk, l->count);
	for (size_t i = 0; i < l->count; i++) {
		msgpack_pack_array(&p->pk, 2);
		model_pack_addr(p, &l->prefix[i].addr);
		msgpack_pack_uint32(&p->pk, l->prefix[i].bits - first_bit(&l->prefix[i].addr));
	}
}
