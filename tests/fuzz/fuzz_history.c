/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Records of the history, and what reads their entries. Each record is a key byte, a flags byte and one MessagePack value. */
#include <stdlib.h>
#include <string.h>

#include "edge/history/log.h"
#include "edge/history/merge.h"
#include "gossip/base/mp.h"

#define STEPS_MAX 64
enum { OTHER_WRITER = 1, UNTRUSTED = 2, TOMBSTONE = 4 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void describe(const struct history_item *item, void *arg)
{
	char text[HISTORY_TEXT_MAX];

	(void)arg;
	if (!history_subject_of(item).name[0] || strpbrk(history_item_text(item, text), "\n\033"))
		abort();
}

static bool is_valid(const struct model_declared *d, void *arg)
{
	(void)arg;
	return !model_policy_check(&d->service, NULL);
}

static int compare_steps(const void *x, const void *y)
{
	const struct history_step *a = x, *b = y;

	return (a->item->version > b->item->version) - (a->item->version < b->item->version);
}

/* A merge ends, whatever graph the versions form. */
static void merge_into(const struct history *h, const struct history_item *current)
{
	struct history_step step[STEPS_MAX];
	struct model_declared value;
	struct history_merge m = {.step = step,
				  .version = current->version,
				  .value = model_object_decode(current->kind, current->is, &value),
				  .is_valid_cb = is_valid,
				  .item_cb = describe};
	const struct history_step *lost;
	bool is_complete;

	HISTORY_EACH (e, h)
		for (const struct history_item *i = e->item; i < e->item + e->count; i++)
			if (m.count < STEPS_MAX && history_is_same_object(i, current))
				step[m.count++] = (struct history_step){.entry = e, .item = i};
	qsort(step, m.count, sizeof(*step), compare_steps);
	history_merge_begin(&m);
	for (size_t taken = 0; (lost = history_merge_next(&m, &is_complete)); taken++) {
		if (taken == m.count)
			abort();
		history_merge_take(&m, lost, is_complete);
	}
}

static void read_entry(const struct history *h, const struct history_entry *e)
{
	const struct history_entry *last;

	if (history_find(h, e->head.id) != e || history_undone_by(h, e) == e ||
	    history_awaited(h, e) == e)
		abort();
	for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
		describe(i, NULL);
		if (i->role == HISTORY_WRITE && !history_last_write(h, i, NULL, &e->writer, &last))
			abort();
		merge_into(h, i);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct history h = {0};
	struct mp_reader in;

	for (mp_reader_init(&in, data, size); in.end - in.p > 2;) {
		const uint8_t flags = in.p[1];
		struct record r = {.key = in.p,
				   .key_len = 1,
				   .value = in.p + 2,
				   .writer = {{flags & OTHER_WRITER}},
				   .is_tombstone = flags & TOMBSTONE};

		in.p = r.value;
		if (mp_skip(&in))
			in.p = in.end;
		r.value_len = (size_t)(in.p - r.value);
		history_take(&h, &r, !(flags & UNTRUSTED), 1);
	}
	HISTORY_EACH (e, &h)
		read_entry(&h, e);
	/* The counts return to zero when all records are deleted. */
	for (int key = 0; key <= UINT8_MAX; key++)
		history_take(&h,
			     &(struct record){.key = &(uint8_t){(uint8_t)key},
					      .key_len = 1,
					      .is_tombstone = true},
			     true, 1);
	for (int topic = 0; topic < HISTORY_TOPICS; topic++)
		if (h.used[topic].entries || h.used[topic].parts || h.expired_parts || h.by_id)
			abort();
	history_free(&h);
	return 0;
}
