/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reports the conflicts in the history until an operator settles them. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/privacy.h"

/* Two nodes may merge at the same time and choose different values. Only one of their records stays. */
static bool is_in_effect(const struct agent *a, const struct history_item *conflict)
{
	struct model_declared lost_room, room;
	const struct model_declared *lost =
		model_object_decode(conflict->kind, conflict->was, &lost_room);
	const struct model_declared *now =
		agent_object_find(a, conflict->kind, conflict->key, &room);
	struct model_diff d;

	model_diff_begin(&d, lost, now);
	return conflict->kind != MODEL_KIND_BACKEND && !lost == !now &&
	       !model_diff_has(&d, conflict->field);
}

static bool is_open(const struct agent *a, const struct history_item *i)
{
	return i->role == HISTORY_CONFLICT && !i->is_closed && !is_in_effect(a, i);
}

static void add_problem(struct problem_list *l, const struct history_entry *e,
			const struct history_item *i)
{
	const struct history_subject subject = history_subject_of(i);
	char item[PROBLEM_ITEM_MAX], text[HISTORY_TEXT_MAX];

	snprintf(item, sizeof(item), "%08x %.112s %.36s", i->loser_id, i->key, i->field);
	for (size_t k = 0; k < l->count; k++)
		if (l->entry[k].id == PROBLEM_CHANGE_CONFLICT && !strcmp(l->entry[k].item, item))
			return;
	/* The status page shows problems, and the message of a sequel may quote any value. */
	if (e->type == HISTORY_SEQUEL)
		snprintf(text, sizeof(text), "node %s could not carry out the undo %08x", e->node,
			 e->refers);
	else if (e->message[0])
		snprintf(text, sizeof(text), "change %08x is not in effect: %s", i->loser_id,
			 e->message);
	else if (i->field[0] && !model_field_is_public(i->kind, i->field))
		snprintf(text, sizeof(text), "the field '%.36s' of change %08x was discarded",
			 i->field, i->loser_id);
	else
		history_item_text(i, text);
	problem_add(l, PROBLEM_CHANGE_CONFLICT,
		    PROBLEM_OF(.service = subject.service, .item = item),
		    "changes conflict in %s: %s", subject.name, text);
}

void agent_conflict_problems(const struct agent *a, struct problem_list *l)
{
	if (!a->ops->history.has_had_conflicts)
		return;
	HISTORY_EACH (e, &a->ops->history)
		for (size_t i = 0; e->has_conflicts && i < e->count && !l->left_out; i++)
			if (is_open(a, &e->item[i]))
				add_problem(l, e, &e->item[i]);
}

/* The newest entry with an open conflict, other than `except`. 0: there is none. */
static uint32_t find_open(struct agent *a, uint32_t except)
{
	const struct history *h = agent_change_log(a);

	HISTORY_EACH (e, h)
		for (size_t i = 0; e->has_conflicts && e->head.id != except && i < e->count; i++)
			if (is_open(a, &e->item[i]))
				return e->head.id;
	return 0;
}

void agent_resolve(struct agent *a, const struct agent_request *q)
{
	struct agent_changes c = {
		.agent = a, .request = q, .type = HISTORY_RESOLVED, .refers = find_open(a, 0)};
	int err = agent_may_lease(a, &a->self) ? 0 : -EPERM;
	struct agent_request unanswered = *q;
	uint32_t id;

	unanswered.cb = NULL;
	for (size_t n = 0; !err && n < HISTORY_KEPT_ENTRIES && (id = find_open(a, c.refers)); n++)
		err = agent_history_note(a, HISTORY_RESOLVED, id, &unanswered);
	if (err)
		agent_ops_refuse(q, err, "cannot resolve conflicts: %s", agent_record_error(err));
	else if (!c.refers)
		agent_ops_refuse(q, 0, "nothing to change: there is no conflict");
	else
		agent_commit(&c, "the conflicts are resolved, and the values in effect stay");
}
