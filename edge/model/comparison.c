/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/comparison.h"

#include <math.h>

#include "edge/model/fields.h"

/* The code 0 means unknown, and the codes 1 to 15 are the shares 0 to 1. */
#define SHARE_BITS 4
#define SHARE_MASK 15ull
#define SHARE_STEPS 14
#define SHARE_CHANGE 0.1f

float model_served_share(uint64_t shares, size_t port_idx)
{
	return ((float)(shares >> SHARE_BITS * port_idx & SHARE_MASK) - 1) / SHARE_STEPS;
}

uint64_t model_served_shares_with(uint64_t shares, size_t port_idx, float share)
{
	uint64_t code = share < 0 ? 0 : 1 + (uint64_t)(share * SHARE_STEPS);
	float before = model_served_share(shares, port_idx);

	if (share > 0 && before > 0 && fabsf(share - before) < SHARE_CHANGE)
		return shares;
	return (shares & ~(SHARE_MASK << SHARE_BITS * port_idx)) | code << SHARE_BITS * port_idx;
}

bool model_comparison_equal(const struct model_comparison *a, const struct model_comparison *b)
{
	return a->is_doubted == b->is_doubted && a->is_faulty == b->is_faulty &&
	       a->yield_pct == b->yield_pct && a->serving_ports == b->serving_ports &&
	       a->prompt_ports == b->prompt_ports && ip_equal(&a->client, &b->client) &&
	       a->shares == b->shares && a->import_shares == b->import_shares &&
	       a->is_selecting == b->is_selecting && a->is_exporting == b->is_exporting;
}

unsigned model_comparison_key_count(const struct model_comparison *c)
{
	return 2u * !ip_is_zero(&c->client) + c->is_doubted + (c->serving_ports != 0) +
	       (c->prompt_ports != 0) + c->is_faulty + (c->yield_pct != 0) + (c->shares != 0) +
	       (c->import_shares != 0) + c->is_selecting + c->is_exporting;
}

void model_comparison_pack(struct model_packer *p, const struct model_comparison *c)
{
	if (!ip_is_zero(&c->client)) {
		model_pack_key_addr(p, "a", &c->client);
		model_pack_key_uint(p, "o", c->port_offset);
	}
	if (c->is_doubted)
		model_pack_key_bool(p, "d", true);
	if (c->serving_ports)
		model_pack_key_uint(p, "v", c->serving_ports);
	if (c->prompt_ports)
		model_pack_key_uint(p, "r", c->prompt_ports);
	if (c->is_faulty)
		model_pack_key_bool(p, "x", true);
	if (c->is_selecting)
		model_pack_key_bool(p, "l", true);
	if (c->is_exporting)
		model_pack_key_bool(p, "ex", true);
	if (c->yield_pct)
		model_pack_key_uint(p, "y", c->yield_pct);
	if (c->shares)
		model_pack_key_uint(p, "h", c->shares);
	if (c->import_shares)
		model_pack_key_uint(p, "m", c->import_shares);
}
