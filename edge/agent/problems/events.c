/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Writes an event when a problem enters the list, and another when it leaves. */
#include <string.h>

#include "edge/agent/base/context.h"
#include "edge/agent/problems/problems.h"
#include "edge/base/duration.h"
#include "gossip/base/hash.h"

/* A problem continues when its hop changes, or the node or backend that it gives as an example. */
static uint64_t identity_of(struct problem_entry e)
{
	e.hop = PROBLEM_HOP_NONE;
	if (e.id == PROBLEM_CLIENTS_UNSERVED || e.id == PROBLEM_VIP_NOT_ANNOUNCED)
		e.node[0] = e.item[0] = 0;
	return hash_add(hash_add(problem_key(&e), &e.family, sizeof(e.family)), e.reporter,
			strlen(e.reporter));
}

/* A full list leaves out some problems of a listed id, and all of a lower severity. These may continue. */
static bool has_ended(const struct open_problem *p, const struct problem_list *all,
		      const uint64_t *identity)
{
	for (size_t i = 0; i < all->count; i++)
		if (identity[i] == p->identity || (all->left_out && all->entry[i].id == p->id))
			return false;
	return !all->left_out ||
	       (all->count && problem_info(p->id)->severity >=
				      problem_info(all->entry[all->count - 1].id)->severity);
}

static void announce_end(struct agent *a, const struct open_problem *p)
{
	char span[24];

	duration_rounded_text(agent_now_ms(a) - p->since_ms, span);
	agent_say(a, "problem", &a->self, problem_info(p->id)->id, "ended after %s: %s", span,
		  p->text)
		->tone = REPORT_GOOD;
}

static void announce_if_new(struct agent *a, struct open_problems *open,
			    const struct problem_entry *e, uint64_t identity)
{
	const struct problem_info *info = problem_info(e->id);
	struct report_event *event;
	struct open_problem *p;

	for (size_t i = 0; i < open->count; i++)
		if (open->entry[i].identity == identity)
			return;
	if (e->reporter[0])
		event = agent_say(a, "problem", &a->self, info->id, "node %s reports: %s",
				  e->reporter, e->text);
	else
		event = agent_say(a, "problem", &a->self, info->id, "%s", e->text);
	event->tone = info->severity == PROBLEM_CRITICAL ? REPORT_BAD : REPORT_WARN;
	p = &open->entry[open->count++];
	*p = (struct open_problem){.id = e->id, .identity = identity, .since_ms = agent_now_ms(a)};
	memcpy(p->text, event->text, sizeof(p->text));
}

void problems_announce(struct agent *a, struct open_problems *open, const struct problem_list *all)
{
	uint64_t identity[PROBLEMS_MAX] = {0};
	size_t former_count = open->count;

	for (size_t i = 0; i < all->count; i++)
		identity[i] = identity_of(all->entry[i]);
	open->count = 0;
	for (size_t i = 0; i < former_count; i++) {
		if (has_ended(&open->entry[i], all, identity))
			announce_end(a, &open->entry[i]);
		else
			open->entry[open->count++] = open->entry[i];
	}
	for (size_t i = 0; i < all->count && open->count < OPEN_PROBLEMS_MAX; i++)
		announce_if_new(a, open, &all->entry[i], identity[i]);
	if (former_count && !open->count)
		agent_say(a, "problem", &a->self, "", "all problems are resolved")->tone =
			REPORT_GOOD;
}
