/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Records that are not applied: which, and how they are shown. */
#include <errno.h>
#include <string.h>

#include "edge/agent/quarantine/quarantine.h"
#include "edge/base/log.h"

static const char *kind_text(uint8_t kind)
{
	const char *name = kind == AGENT_KIND_SUMMARY ? "summary" : agent_fact_kind_name(kind);

	return name ? name : "unknown";
}

static void add_problem(const struct agent *a, const struct poison_entry *e, struct problem_list *l)
{
	char name[MODEL_NAME_MAX], key[AGENT_KEY_TEXT];

	agent_key_text(e->key, e->key_len, key);
	if (e->kind == AGENT_KIND_SUMMARY)
		problem_add(l, PROBLEM_SUMMARY_QUARANTINED, PROBLEM_OF(.item = key),
			    "the summary of region %s %s; the previous summary, if any, stays in "
			    "effect",
			    key,
			    e->cause == POISON_DEATH ? "crashed edged and is not applied"
						     : "can't be read");
	else
		problem_add(l, PROBLEM_RECORD_QUARANTINED, PROBLEM_OF(.peer = name, .item = key),
			    "a %s record written by %s %s, %s: \"%.100s\"", kind_text(e->kind),
			    agent_node_name(a, &e->writer, name),
			    e->cause == POISON_DEATH ? "crashed edged and is not applied"
						     : "can't be read",
			    e->has_former ? "so its previous version stays in effect"
					  : "so it is ignored",
			    key);
}

void agent_poison_problems(const struct agent *a, struct problem_list *l)
{
	for (size_t i = 0; i < poison_count(a->poison); i++)
		add_problem(a, poison_at(a->poison, i), l);
}

bool agent_poison_core_record(const struct agent *a, const struct poison_entry *e,
			      struct record *ret_record)
{
	char key[RECORD_KEY_MAX + 1];

	snprintf(key, sizeof(key), "%.*s", (int)e->key_len, (const char *)e->key);
	return gossip_core_get_record(a->core,
				      record_scope_of(e->kind) == RECORD_SHARED ? NULL : &e->writer,
				      e->kind, key, ret_record);
}

bool agent_quarantine_at(const struct agent *a, size_t i, struct agent_quarantined *ret_q)
{
	const struct poison_entry *e;
	struct agent_quarantined q = {0};
	char name[MODEL_NAME_MAX];

	if (i >= poison_count(a->poison))
		return false;
	e = poison_at(a->poison, i);
	q.kind = kind_text(e->kind);
	agent_key_text(e->key, e->key_len, q.key);
	snprintf(q.writer, sizeof(q.writer), "%s", agent_node_name(a, &e->writer, name));
	/* Own kinds are one per writer. */
	if (record_scope_of(e->kind) == RECORD_SHARED || e->kind == AGENT_KIND_SUMMARY)
		snprintf(q.spec, sizeof(q.spec), "%s/%s", q.kind, q.key);
	else
		snprintf(q.spec, sizeof(q.spec), "%s/%s/%s", q.kind, name, q.key);
	q.generation = e->generation;
	q.seq = e->seq;
	q.unix_s = e->unix_s;
	q.has_former = e->has_former;
	q.is_death = e->cause == POISON_DEATH;
	q.signal = e->signal;
	*ret_q = q;
	return true;
}

int agent_quarantine_release(struct agent *a, const char *spec, struct err *e)
{
	struct agent_quarantined q;
	struct poison_entry held;
	struct record r;

	for (size_t i = 0; agent_quarantine_at(a, i, &q); i++) {
		if (strcmp(q.spec, spec) != 0)
			continue;
		held = *poison_at(a->poison, i);
		r = poison_record(&held);
		poison_drop(a->poison, &r);
		agent_log("info", "record_released", "record=\"%s\"", q.spec);
		if (held.kind == AGENT_KIND_SUMMARY)
			agent_regions_again(a);
		agent_own_return(a, &r);
		agent_pump(a);
		if (agent_poison_core_record(a, &held, &r) &&
		    agent_record_apply(a, &r, NULL) != AGENT_SAME)
			agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
		return 0;
	}
	return err_set(e, -ENOENT, "%.130s is not in quarantine; see edgectl quarantine list",
		       spec);
}

int agent_poison_open(struct agent *a)
{
	struct err e = {0};
	int err = poison_open(a->cfg.state_dir, &a->poison, &e);

	if (!a->poison)
		return -ENOMEM;
	if (err)
		agent_log("error", "poison_not_durable", "why=\"%s\"", e.text);
	if (a->cfg.state_dir)
		poison_catch(a->poison);
	for (size_t i = 0; i < poison_count(a->poison); i++) {
		const struct record r = poison_record(poison_at(a->poison, i));

		agent_quarantine_log(a, &r, "since before this start");
	}
	return 0;
}
