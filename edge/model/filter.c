/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Keys and values of filters, of leases and of their clocks. */
#include <errno.h>
#include <stdio.h>

#include "bpf/abi/dp_abi.h"
#include "edge/model/fields.h"
#include "gossip/base/sweep.h"

#define TIME_MAX_MS (UINT64_C(1) << 60) /* sums of times cannot overflow */

const char *model_filter_key(const struct model_filter *f, char buf[MODEL_KEY_MAX])
{
	char prefix[IP_TEXT_MAX];

	if (model_filter_is_lease(f))
		return sweep_slot_key(&f->lease.node, f->lease.slot, buf);
	snprintf(buf, MODEL_KEY_MAX, "filter/%.31s/%s", f->service[0] ? f->service : "*",
		 ip_prefix_text(&f->prefix, prefix));
	return buf;
}

static int filter_rules(const struct model_filter *f)
{
	if ((f->service[0] && model_name_check(f->service)) ||
	    (f->verb != DP_FILTER_DENY && f->verb != DP_FILTER_ALLOW))
		return -EBADMSG;
	return model_prefix_rules(&f->prefix);
}

int model_filter_encode(const struct model_filter *f, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	if (filter_rules(f))
		return -EBADMSG;
	model_pack_begin(&p, buf, cap, model_filter_is_lease(f) ? 15 : 6);
	model_pack_key_text(&p, "s", f->service);
	model_pack_key_addr(&p, "a", &f->prefix.addr);
	model_pack_key_uint(&p, "l", f->prefix.bits - (ip_is_v4(&f->prefix.addr) ? 96u : 0u));
	model_pack_key_uint(&p, "v", f->verb);
	model_pack_key_free_text(&p, "w", f->why, sizeof(f->why));
	model_pack_key_free_text(&p, "b", f->author, sizeof(f->author));
	if (model_filter_is_lease(f)) {
		model_pack_key_free_text(&p, "lo", f->lease.owner, sizeof(f->lease.owner));
		model_pack_key_uint(&p, "ld", f->lease.duration_ms);
		model_pack_key_uint(&p, "lc", f->lease.clock_id);
		model_pack_key_uint(&p, "ls", f->lease.start_ms);
		model_pack_key_bin(&p, "ln", f->lease.node.b, sizeof(f->lease.node.b));
		model_pack_key_uint(&p, "li", f->lease.id);
		model_pack_key_uint(&p, "lf", f->lease.first_id);
		model_pack_key_uint(&p, "lk", f->lease.slot);
		model_pack_key_bool(&p, "lx", f->lease.is_lifted);
	}
	return model_pack_end(&p);
}

int model_filter_decode(const uint8_t *buf, size_t len, struct model_filter *ret_filter)
{
	struct model_filter f = {0};
	uint8_t bits = 0;
	const struct model_field fields[] = {
		MODEL_TEXT("s", f.service),
		MODEL_ADDR("a", f.prefix.addr, MODEL_REQUIRED),
		MODEL_UINT("l", bits, 128, MODEL_REQUIRED),
		MODEL_UINT("v", f.verb, DP_FILTER_ALLOW, MODEL_REQUIRED),
		MODEL_FREE_TEXT("w", f.why),
		MODEL_FREE_TEXT("b", f.author),
		MODEL_FREE_TEXT("lo", f.lease.owner),
		MODEL_UINT("ld", f.lease.duration_ms, TIME_MAX_MS),
		MODEL_UINT("lc", f.lease.clock_id, UINT64_MAX),
		MODEL_UINT("ls", f.lease.start_ms, TIME_MAX_MS),
		MODEL_BYTES("ln", f.lease.node.b),
		MODEL_UINT("li", f.lease.id, UINT32_MAX),
		MODEL_UINT("lf", f.lease.first_id, UINT32_MAX),
		MODEL_UINT("lk", f.lease.slot, UINT64_MAX),
		MODEL_BOOL("lx", f.lease.is_lifted),
		{0},
	};

	if (model_decode(buf, len, fields) || (ip_is_v4(&f.prefix.addr) && bits > 32))
		return -EBADMSG;
	f.prefix.bits = (uint8_t)(bits + (ip_is_v4(&f.prefix.addr) ? 96 : 0));
	if (filter_rules(&f))
		return -EBADMSG;
	*ret_filter = f;
	return 0;
}

int model_clock_encode(const struct model_clock *c, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 2);
	model_pack_key_bin(&p, "n", c->node.b, sizeof(c->node.b));
	model_pack_key_uint(&p, "t", c->time_ms);
	return model_pack_end(&p);
}

int model_clock_decode(const uint8_t *buf, size_t len, struct model_clock *ret_clock)
{
	struct model_clock c = {0};
	const struct model_field fields[] = {
		MODEL_BYTES("n", c.node.b, MODEL_REQUIRED),
		MODEL_UINT("t", c.time_ms, TIME_MAX_MS, MODEL_REQUIRED),
		{0},
	};

	if (model_decode(buf, len, fields))
		return -EBADMSG;
	*ret_clock = c;
	return 0;
}
