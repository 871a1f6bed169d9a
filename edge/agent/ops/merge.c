/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Restores the changes that a concurrent write has replaced (edge/history/merge.h), and reports those that conflict. */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/array.h"
#include "edge/history/merge.h"

#define REST_MS 100	  /* between two searches */
#define AUTHOR_MS 3000	  /* the author of a lost change merges it; other nodes wait for so long, */
#define PER_MEMBER_MS 200 /* and for a random part of this time for each member */
#define MISSING_MS 10000  /* an entry that has not arrived by then may never come */

struct search {
	struct agent *agent;
	struct agent_changes set;
	uint8_t topic;	 /* of the lost changes in the set */
	bool is_waiting; /* a lost change is left for later */
};

static const struct agent_request by_edged = {.author = "edged", .is_root = true};

static bool is_valid(const struct model_declared *service, void *arg)
{
	struct search *s = arg;
	struct agent_changes c = {.agent = s->agent, .request = &by_edged, .type = HISTORY_MERGE};
	int err;

	if (agent_is_invalid(s->agent, AGENT_ROUTES)) {
		s->agent->is_writing = true; /* no event may change the history during the search */
		agent_compute(s->agent);
		s->agent->is_writing = false;
	}
	agent_change_put(&c, service);
	err = agent_changes_check(&c);
	agent_changes_free(&c);
	return !err;
}

static void add_note(const struct history_item *item, void *arg)
{
	agent_change_note(&((struct search *)arg)->set, item);
}

static bool is_due(const struct search *s, const struct history_entry *lost, bool is_complete)
{
	const struct ops_state *ops = s->agent->ops;
	uint64_t waited_ms = ops->lost_since_ms ? agent_now_ms(s->agent) - ops->lost_since_ms : 0;
	uint64_t wait_ms = is_complete ? 0 : MISSING_MS;

	if (node_id_cmp(&lost->writer, &s->agent->self))
		wait_ms += AUTHOR_MS + ops->merge_delay_ms;
	return waited_ms >= wait_ms && (!s->set.refers || s->topic == lost->head.topic);
}

static void merge_object(struct search *s, struct history_step *step, size_t count)
{
	struct history_merge m = {.step = step,
				  .count = count,
				  .is_valid_cb = is_valid,
				  .item_cb = add_note,
				  .arg = s};
	const struct history_item *item = step->item;
	const struct history_step *lost;
	struct model_declared value;
	bool is_complete;
	struct record r;

	if (!gossip_core_get_latest(s->agent->core, item->kind, item->key, &r) ||
	    poison_is_held(s->agent->poison, &r))
		return;
	m.version = history_version(r.seq, &r.writer);
	m.value =
		model_object_decode(item->kind, (struct model_bytes){r.value, r.value_len}, &value);
	history_merge_begin(&m);
	while ((lost = history_merge_next(&m, &is_complete)) &&
	       is_due(s, lost->entry, is_complete)) {
		s->set.refers = lost->entry->head.id;
		s->topic = lost->entry->head.topic;
		history_merge_take(&m, lost, is_complete);
	}
	s->is_waiting |= lost != NULL;
	if (m.is_changed)
		agent_change_put(&s->set, m.value);
}

static int compare_steps(const void *x, const void *y)
{
	const struct history_item *a = ((const struct history_step *)x)->item;
	const struct history_item *b = ((const struct history_step *)y)->item;
	int c = a->kind != b->kind ? a->kind - b->kind : strcmp(a->key, b->key);

	return c ?: (a->version > b->version) - (a->version < b->version);
}

/* Returns the steps by object and version. Without memory, there are none. */
static size_t list_steps(const struct history *h, struct history_step **ret_step)
{
	size_t count = 0, room = 0;

	HISTORY_EACH (e, h) {
		for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
			if (!e->is_trusted || i->role == HISTORY_CONFLICT ||
			    i->role > HISTORY_REWRITE || !agent_kind_merges(i->kind))
				continue;
			if (!ARRAY_GROW(ret_step, count, &room))
				return 0;
			(*ret_step)[count++] = (struct history_step){.entry = e, .item = i};
		}
	}
	if (count)
		qsort(*ret_step, count, sizeof(**ret_step), compare_steps);
	return count;
}

static void search(uv_timer_t *t)
{
	struct agent *a = t->data;
	struct search s = {a, .set = {.agent = a, .request = &by_edged, .type = HISTORY_MERGE}};
	struct history_step *step = NULL;
	size_t count = 0;

	a->ops->searched_ms = uv_now(a->uv);
	s.is_waiting = gossip_core_is_recalling(a->core);
	if (!s.is_waiting && agent_may_lease(a, &a->self))
		count = list_steps(agent_change_log(a), &step);
	/* The next search takes the objects for which one entry has no room. */
	for (size_t i = 0, end = 0; i < count && s.set.note_count < HISTORY_PARTS_MAX / 8;
	     i = end) {
		while (end < count && history_is_same_object(step[end].item, step[i].item))
			end++;
		merge_object(&s, step + i, end - i);
	}
	free(step);
	if (s.set.note_count) {			    /* is_valid() has checked each service */
		(void)agent_changes_do(&s.set, ""); /* the next search repeats a failed merge */
		s.is_waiting = true;
	}
	agent_changes_free(&s.set);
	if (!s.is_waiting || !count) {
		a->ops->lost_since_ms = 0;
	} else if (!a->ops->lost_since_ms) {
		a->ops->lost_since_ms = agent_now_ms(a);
		a->ops->merge_delay_ms = randombytes_uniform(
			PER_MEMBER_MS * (uint32_t)gossip_core_member_count(a->core));
	}
	if (s.is_waiting)
		agent_merge_soon(a);
}

void agent_merge_soon(struct agent *a)
{
	uint64_t due_ms = a->ops->searched_ms + REST_MS, now_ms = uv_now(a->uv);

	if (!a->is_closing && !uv_is_active((uv_handle_t *)&a->ops->merge_timer))
		uv_timer_start(&a->ops->merge_timer, search, due_ms > now_ms ? due_ms - now_ms : 0,
			       0);
}
