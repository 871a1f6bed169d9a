/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Publishes the problems that only this node can see, and reads those of other nodes. edge/model/trouble.h has the records. */
#include <errno.h>
#include <string.h>

#include "edge/agent/shell.h"

#define REFRESH_MS 10000 /* a text may contain a count, so a changed text waits this long */

static const char *slot_key(size_t slot, char buf[MODEL_KEY_MAX])
{
	snprintf(buf, MODEL_KEY_MAX, MODEL_TROUBLE_KEY "/%zu", slot);
	return buf;
}

/* A problem keeps its slot, so that a new problem rewrites no other record. Returns true if a slot has changed. */
static bool assign_slots(uint64_t key[PROBLEMS_MAX], const struct problem_list *l,
			 const struct problem_entry *entry[PROBLEMS_MAX])
{
	bool has_slot[PROBLEMS_MAX] = {0}, has_changed = false;
	size_t next = 0;

	for (size_t i = 0; i < l->count; i++) {
		uint64_t wanted = problem_key(&l->entry[i]);

		for (size_t slot = 0; slot < PROBLEMS_MAX && !has_slot[i]; slot++) {
			has_slot[i] = key[slot] == wanted && !entry[slot];
			if (has_slot[i])
				entry[slot] = &l->entry[i];
		}
	}
	for (size_t slot = 0; slot < PROBLEMS_MAX; slot++) {
		if (entry[slot])
			continue;
		while (next < l->count && has_slot[next])
			next++;
		if (next < l->count)
			entry[slot] = &l->entry[next++];
		has_changed |= key[slot] || entry[slot];
		key[slot] = entry[slot] ? problem_key(entry[slot]) : 0;
	}
	return has_changed;
}

/* A length of 0 deletes the record. */
static bool write_record(struct agent *a, const char *key, const uint8_t *value, int len)
{
	int err = len ? agent_put(a, MODEL_KIND_TROUBLE, key, value, len, true)
		      : agent_del(a, MODEL_KIND_TROUBLE, key, true);

	return !err || err == -ENOENT;
}

void agent_trouble_tell(struct agent *a, const struct problem_list *l)
{
	const struct problem_entry *entry[PROBLEMS_MAX] = {0};
	struct agent_status *st = &a->shell->status;
	bool is_done = !a->backends->is_recalling; /* recalled records may bring older problems */
	struct model_trouble t = {0};
	uint8_t buf[RECORD_VALUE_MAX];
	struct gossip_member self;
	char key[MODEL_KEY_MAX];

	if (!gossip_core_member_get(a->core, &a->self, &self) ||
	    (!assign_slots(st->slot_key, l, entry) && agent_now_ms(a) < st->refresh_ms))
		return;
	t.boot_nonce = self.boot_nonce;
	for (uint32_t slot = 0; slot < PROBLEMS_MAX; slot++) {
		int len = 0;

		if (entry[slot]) {
			len = model_problem_encode(entry[slot], t.boot_nonce, buf, sizeof(buf));
			t.slots = slot + 1;
		}
		is_done &= write_record(a, slot_key(slot, key), buf, len);
	}
	for (; t.count < l->count && t.count < MODEL_TROUBLES_MAX; t.count++) {
		const struct problem_entry *e = &l->entry[t.count];

		t.problem[t.count] = e->id;
		/* An older node copies the text into its `problems`, which must have the phrase. */
		problem_add_phrase(e->id, e->text, t.text[t.count], sizeof(t.text[0]));
	}
	t.left_out = (uint32_t)(l->count + l->left_out) - t.count;
	is_done &= write_record(a, MODEL_TROUBLE_KEY, buf,
				t.count ? model_trouble_encode(&t, buf, sizeof(buf)) : 0);
	st->refresh_ms = is_done ? agent_now_ms(a) + REFRESH_MS : 0;
	agent_pump(a);
}

void agent_trouble_of(const struct agent *a, const struct gossip_member *m,
		      struct problem_list *ret_list)
{
	char key[MODEL_KEY_MAX];
	struct model_trouble t;
	struct problem_entry e;
	uint64_t nonce, total;
	struct record r;

	*ret_list = (struct problem_list){0};
	if (!gossip_core_get_record(a->core, &m->id, MODEL_KIND_TROUBLE, MODEL_TROUBLE_KEY, &r) ||
	    model_trouble_decode(r.value, r.value_len, &t) || t.boot_nonce != m->boot_nonce)
		return;
	for (size_t slot = 0; slot < t.slots && slot < PROBLEMS_MAX; slot++)
		if (gossip_core_get_record(a->core, &m->id, MODEL_KIND_TROUBLE, slot_key(slot, key),
					   &r) &&
		    !model_problem_decode(r.value, r.value_len, &e, &nonce) &&
		    nonce == m->boot_nonce)
			problem_insert(ret_list, &e);
	for (size_t i = 0; !t.slots && i < t.count; i++) {
		problem_strip_phrase(t.problem[i], t.text[i]);
		problem_add(ret_list, t.problem[i], NULL, "%s", t.text[i]);
	}
	total = (uint64_t)t.count + t.left_out;
	ret_list->left_out = total > ret_list->count ? total - ret_list->count : 0;
}
