/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/table_cache.h"
#include "gossip/base/hash.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static uint64_t key_of(const struct route_entry *e)
{
	uint64_t h = hash_add(HASH_INIT, &e->row_count, sizeof(e->row_count));

	/* The names are hashes already: one step for each will do. */
	for (size_t i = 0; i < e->used_count; i++)
		h = hash_end(h ^ e->name[i]) + e->weight[i];
	return h;
}

static int table_order(const void *pa, const void *pb)
{
	const struct route_table *a = pa, *b = pb;

	return a->key < b->key ? -1 : a->key > b->key;
}

int route_tables_begin(const struct route_plan *old, struct route_tables *ret_tables)
{
	struct route_tables t = {0};

	t.table = calloc(old ? old->entry_count + 1 : 1, sizeof(*t.table));
	if (!t.table)
		return -ENOMEM;
	for (size_t i = 0; old && i < old->entry_count; i++)
		if (old->entry[i].row_count)
			t.table[t.count++] =
				(struct route_table){key_of(&old->entry[i]), &old->entry[i]};
	if (t.count)
		qsort(t.table, t.count, sizeof(*t.table), table_order);
	*ret_tables = t;
	return 0;
}

void route_tables_done(struct route_tables *t)
{
	free(t->table);
	*t = (struct route_tables){0};
}

bool route_table_copy(const struct route_entry *old, struct route_entry *e)
{
	if (old->row_count != e->row_count || old->used_count != e->used_count ||
	    old->is_refined != e->is_refined ||
	    memcmp(old->name, e->name, e->used_count * sizeof(*e->name)) != 0 ||
	    memcmp(old->weight, e->weight, e->used_count * sizeof(*e->weight)) != 0)
		return false;
	memcpy(e->row, old->row, e->row_count * route_row_bytes(e));
	return true;
}

bool route_tables_copy(struct route_tables *t, struct route_entry *e)
{
	const struct route_table want = {.key = t->count ? key_of(e) : 0}, *hit;

	hit = t->count ? bsearch(&want, t->table, t->count, sizeof(want), table_order) : NULL;
	return hit && route_table_copy(hit->entry, e);
}
