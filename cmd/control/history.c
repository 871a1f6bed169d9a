/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The methods of the history of changes. docs/reference/json.md describes their results. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/control/internal.h"
#include "cmd/rpc/change_id.h"
#include "edge/agent/guard/guard.h"
#include "edge/model/privacy.h"

#define MINUTE_MS 60000
#define MARKS_PER_TOPIC 2000 /* objects; twice as many as the status page has services */
#define MARKS_OF_BANS 100
#define MARKS_IN_A_ROW 4 /* objects of one entry and one service */

static void put_value(struct ctl_out *o, const char *key, const char *value)
{
	if (value[0])
		ctl_key_text(o, key, value);
	else
		ctl_key_nil(o, key);
}

static void put_item(struct ctl_out *o, const struct history_item *i)
{
	const struct history_subject subject = history_subject_of(i);
	bool is_conflict = i->role == HISTORY_CONFLICT;
	char text[HISTORY_TEXT_MAX];
	struct model_diff d;

	ctl_map(o);
	ctl_key_text(o, "what", subject.name);
	put_value(o, "service", subject.service);
	ctl_key_text(o, "action", is_conflict ? "conflict" : history_item_action(i));
	ctl_key_text(o, "text", history_item_text(i, text));
	ctl_key_array(o, "fields");
	for (history_item_diff(i, &d); model_diff_next(&d);) {
		if (is_conflict && strcmp(d.name, i->field) != 0)
			continue;
		ctl_map(o);
		ctl_key_text(o, "name", d.name);
		put_value(o, "old", d.was);
		put_value(o, "new", d.is);
		ctl_end(o);
	}
	ctl_end(o);
	ctl_end(o);
}

/* A drain of a node and a filter for all services concern every service. */
static bool is_listed(const struct history_item *i, const char *service)
{
	struct history_subject subject;

	if (i->role != HISTORY_WRITE && i->role != HISTORY_CONFLICT)
		return false;
	if (!service[0])
		return true;
	subject = history_subject_of(i);
	return !subject.service[0] || !strcmp(subject.service, service);
}

static bool has_listed(const struct history_entry *e, const char *service)
{
	for (size_t i = 0; e && i < e->count; i++)
		if (is_listed(&e->item[i], service))
			return true;
	return false;
}

static void begin_entry(struct ctl_out *o, const struct history_entry *e)
{
	static const char *const types[] = {"command", "files", "undo", "revert",
					    "sequel",  "merge", "kept", "resolved"};

	ctl_map(o);
	ctl_key_change(o, "id", e->head.id);
	ctl_key_text(o, "type", e->type <= HISTORY_RESOLVED ? types[e->type] : "other");
	ctl_key_uint(o, "unix_ms", e->unix_ms);
	ctl_key_text(o, "user", e->author);
	ctl_key_text(o, "node", e->node);
	ctl_key_text(o, "message", e->message);
}

static void put_entry(struct ctl_out *o, const struct history *h, const struct history_entry *e,
		      const struct ctl_args *a)
{
	const struct history_entry *undo = history_undone_by(h, e),
				   *awaited = history_awaited(h, e);
	const struct history_entry *sequel =
		history_is_undo(e) ? history_note_on(h, e, HISTORY_SEQUEL) : NULL;
	size_t listed = 0, left_out = e->left_out;

	begin_entry(o, e);
	ctl_key_uint_or_nil(o, "guard_s", e->guard_s, e->guard_s);
	ctl_key_change(o, "refers_to", e->refers);
	ctl_key_change(o, "undone_by", undo ? undo->head.id : 0);
	put_value(o, "waits_for", awaited ? awaited->node : "");
	put_value(o, "failure", sequel && sequel->has_conflicts ? sequel->message : "");
	ctl_key_array(o, "objects");
	for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
		if (!is_listed(i, a->service) || (e->type == HISTORY_SEQUEL && e->has_conflicts))
			continue;
		if (a->limit && ++listed > a->limit)
			left_out++;
		else
			put_item(o, i);
	}
	ctl_end(o);
	ctl_key_uint(o, "left_out", left_out);
	ctl_end(o);
}

/* ---- marks: the writes of the last hour, as far as the status page may show them */

struct marks {
	size_t of_topic[HISTORY_TOPICS], of_bans;
	bool has_more;
};

static void put_marked_item(struct ctl_out *o, const struct history_item *i,
			    const struct history_subject *subject)
{
	struct model_diff d;

	ctl_map(o);
	/* The name of a ban contains a client's address. */
	ctl_key_text(o, "what", i->kind == MODEL_KIND_LEASE ? NULL : subject->name);
	ctl_key_text(o, "service", subject->service);
	ctl_key_text(o, "action", history_item_action(i));
	ctl_key_array(o, "fields");
	for (history_item_diff(i, &d); model_diff_next(&d);) {
		ctl_array(o);
		ctl_text(o, d.name);
		if (model_field_is_public(i->kind, d.name)) {
			ctl_text(o, d.was);
			ctl_text(o, d.is);
		}
		ctl_end(o);
	}
	ctl_end(o);
	ctl_end(o);
}

static void begin_mark(struct ctl_out *o, const struct history_entry *e, uint64_t minutes_ago)
{
	begin_entry(o, e);
	ctl_key_uint(o, "minutes_ago", minutes_ago);
	ctl_key_array(o, "objects");
}

static void put_mark(struct ctl_out *o, const struct history_entry *e, uint64_t minutes_ago,
		     struct marks *m)
{
	struct history_subject subject, last = {0};
	size_t writes = 0, listed = 0, in_a_row = 0;

	for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
		bool is_ban = i->kind == MODEL_KIND_LEASE;
		size_t *used = is_ban ? &m->of_bans : &m->of_topic[e->head.topic];

		if (i->role != HISTORY_WRITE)
			continue;
		writes++;
		if (*used >= (is_ban ? MARKS_OF_BANS : MARKS_PER_TOPIC)) {
			m->has_more = true;
			continue;
		}
		subject = history_subject_of(i);
		in_a_row = !strcmp(subject.service, last.service) ? in_a_row + 1 : 1;
		last = subject;
		if (in_a_row > MARKS_IN_A_ROW)
			continue;
		if (!listed++)
			begin_mark(o, e, minutes_ago);
		put_marked_item(o, i, &subject);
		++*used;
	}
	if (!listed)
		return;
	ctl_end(o);
	ctl_key_uint(o, "left_out", e->left_out + writes - listed);
	ctl_end(o);
}

static int list_marks(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		      struct err *e)
{
	const struct history *h = agent_change_log(l->cfg->agent);
	/* The minutes of the graphs follow the loop's clock. */
	uint64_t minute_end_unix_ms = l->unix_ms + MINUTE_MS - 1 - l->now_ms % MINUTE_MS;
	struct marks m = {0};

	if (strcmp(a->verb, "marks") != 0 || a->has != CTL_BIT(verb))
		return err_set(e, -EINVAL, "verb: got '%s', expected marks and no other parameter",
			       a->verb);
	ctl_key_array(o, "changes");
	HISTORY_EACH (entry, h) {
		uint64_t minutes_ago =
			(minute_end_unix_ms - MIN(entry->unix_ms, l->unix_ms)) / MINUTE_MS;

		if (minutes_ago < AGENT_HISTORY_MINUTES)
			put_mark(o, entry, minutes_ago, &m);
	}
	ctl_end(o);
	ctl_key_bool(o, "has_more", m.has_more);
	return 0;
}

/* ---- the methods */

/* Finds the order of the entry that has first created the service, or 0 if that entry has expired. False: the name is unknown. */
static bool find_beginning(const struct ctl_look *l, const char *service, uint64_t *ret_order)
{
	bool is_known = false;

	for (size_t i = 0; i < l->v.view->service_count; i++)
		is_known |= !strcmp(l->v.view->service[i].name, service);
	HISTORY_EACH (e, agent_change_log(l->cfg->agent)) {
		for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
			if (strcmp(history_subject_of(i).service, service) != 0)
				continue;
			is_known = true;
			*ret_order = i->kind == MODEL_KIND_SERVICE && i->role == HISTORY_WRITE &&
						     !i->was.len
					     ? e->head.order
					     : 0;
			break;
		}
	}
	return is_known;
}

int ctl_change_list(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		    struct err *e)
{
	const struct history *h = agent_change_log(l->cfg->agent);
	uint64_t beginning = 0;
	size_t count = 0;
	uint32_t id = 0;

	if (a->has & CTL_BIT(verb))
		return list_marks(l, a, o, e);
	if (ctl_change_id(a, &id, e))
		return e->code;
	if (id && !history_find(h, id))
		return err_set(e, -ENOENT, "there is no change %08x; see edgectl history", id);
	if (a->service[0] && !find_beginning(l, a->service, &beginning))
		return err_set(e, -ENOENT,
			       "there is no service %s, and the history has no change of it",
			       a->service);
	ctl_key_array(o, "changes");
	HISTORY_EACH (entry, h) {
		const struct history_entry *about =
			entry->count ? entry : history_find(h, entry->refers);

		if (id ? entry->head.id != id
		       : entry->head.order < beginning || ((entry->count || a->service[0]) &&
							   !has_listed(about, a->service)))
			continue;
		if (++count > a->count && a->count)
			break;
		put_entry(o, h, entry, a);
	}
	ctl_end(o);
	ctl_key_bool(o, "has_more", a->count && count > a->count);
	return 0;
}

int ctl_change_guard(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		     struct err *e)
{
	static const char *const states[] = {"watching", "kept",	 "unjudged",
					     "reverted", "not_reverted", "replaced"};
	const struct guard_progress *p;
	uint32_t id = 0;

	if (ctl_change_id(a, &id, e))
		return e->code;
	p = agent_guard_progress(l->cfg->agent, id);
	if (!p)
		return err_set(e, -ENOENT, "change %08x has no guard; see edgectl history", id);
	ctl_key_change(o, "change", id);
	ctl_key_text(o, "state", states[p->phase]);
	put_value(o, "reason", p->reason);
	put_value(o, "failure", p->failure);
	ctl_key_uint(o, "elapsed_ms", p->elapsed_ms);
	ctl_key_uint(o, "duration_ms", p->duration_ms);
	if (!p->is_judge)
		return 0;
	ctl_key_uint(o, "flows", p->flows);
	ctl_key_uint(o, "answered", p->served);
	ctl_key_uint(o, "passed", p->passed);
	ctl_key_uint(o, "dropped", p->limited);
	ctl_key_uint(o, "reset", p->reset);
	return 0;
}

int ctl_change_undo(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		    struct err *e)
{
	uint32_t id = 0;

	if (ctl_change_id(a, &id, e))
		return e->code;
	agent_undo(agent, id, HISTORY_UNDO, q);
	return 0;
}

int ctl_change_resolve(struct agent *agent, const struct ctl_args *a, const struct agent_request *q,
		       struct err *e)
{
	(void)a;
	(void)e;
	agent_resolve(agent, q);
	return 0;
}
