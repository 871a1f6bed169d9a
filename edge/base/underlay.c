/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/base/underlay.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/array.h"

int underlay_add(struct underlay *u, const struct ip_addr *addr, unsigned int bits,
		 enum underlay_use use)
{
	struct underlay_entry item = {ip_prefix_of(addr, bits), (uint8_t)use};

	if (!ARRAY_GROW(&u->entry, u->count, &u->room))
		return -ENOMEM;
	u->entry[u->count++] = item;
	return 0;
}

/* Longest prefixes first, then by address. */
static int entry_cmp(const void *x, const void *y)
{
	const struct underlay_entry *a = x, *b = y;

	if (a->prefix.bits != b->prefix.bits)
		return b->prefix.bits - a->prefix.bits;
	return memcmp(&a->prefix.addr, &b->prefix.addr, sizeof(a->prefix.addr));
}

static bool has_mesh_address(const struct underlay *u, const struct ip_prefix *subnet)
{
	for (size_t i = 0; i < u->host_count; i++)
		if ((u->entry[i].uses & UNDERLAY_MESH) &&
		    ip_in_prefix(&u->entry[i].prefix.addr, subnet))
			return true;
	return false;
}

void underlay_finish(struct underlay *u)
{
	size_t kept = 0;

	if (u->count)
		qsort(u->entry, u->count, sizeof(*u->entry), entry_cmp);
	for (size_t i = 0; i < u->count; i++) {
		const struct underlay_entry item = u->entry[i];

		if (kept && !entry_cmp(&u->entry[kept - 1], &item)) {
			u->entry[kept - 1].uses |= item.uses;
		} else if (item.prefix.bits == 128) {
			u->entry[kept++] = item;
			u->host_count = kept;
		} else if (!has_mesh_address(u, &item.prefix)) {
			u->entry[kept++] = item;
		}
	}
	u->count = kept;
}

void underlay_done(struct underlay *u)
{
	free(u->entry);
	*u = (struct underlay){0};
}

unsigned int underlay_uses(const struct underlay *u, const struct ip_addr *addr)
{
	const struct underlay_entry key = {.prefix = {*addr, 128}};
	const struct underlay_entry *host =
		u->host_count ? bsearch(&key, u->entry, u->host_count, sizeof(key), entry_cmp)
			      : NULL;
	unsigned int uses = host ? host->uses : 0;

	for (size_t i = u->host_count; i < u->count; i++)
		if (ip_in_prefix(addr, &u->entry[i].prefix))
			uses |= u->entry[i].uses;
	return uses;
}

const char *underlay_use_text(unsigned int uses)
{
	if (uses & UNDERLAY_GATEWAY)
		return "a gateway of this machine";
	if (uses & (UNDERLAY_OWN | UNDERLAY_MESH))
		return "an address of this machine";
	return "in a local subnet of this machine";
}
