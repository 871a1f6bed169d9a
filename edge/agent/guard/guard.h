/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/guard/guard.h - ends each guarded change with an entry in the history, which keeps or reverts it.
 *
 * The writing node judges the change. All other nodes only watch that node.
 */
#ifndef EDGE_AGENT_GUARD_GUARD_H
#define EDGE_AGENT_GUARD_GUARD_H

#include "edge/agent/agent.h"

struct agent_guards {
	struct guard *by_id;		  /* one for each guarded entry of the history */
	char answer[HISTORY_MESSAGE_MAX]; /* to the last request */
};

enum guard_phase {
	GUARD_WATCHING,
	GUARD_KEPT,
	GUARD_UNJUDGED,
	GUARD_REVERTED,
	GUARD_NOT_REVERTED,
	GUARD_REPLACED
};
struct guard_progress {
	enum guard_phase phase;
	uint64_t elapsed_ms, duration_ms;
	bool is_judge; /* this edged has written the change; other nodes have no counts */
	uint64_t flows, served, passed, limited; /* since the change, of all its services */
	uint64_t reset; /* connections of the backends that it has removed */
	char reason[HISTORY_MESSAGE_MAX];
	char failure[HISTORY_MESSAGE_MAX]; /* of the revert */
};
/* NULL: the history has no such guarded change. */
const struct guard_progress *agent_guard_progress(struct agent *a, uint32_t id);
/* -EAGAIN: a guard has just reverted this command, so the traffic is no baseline for it yet. */
int agent_guard_admit(struct agent *a, uint32_t command_hash, struct err *e);
/* The change that this command has made, if it is still guarded and in effect. Otherwise 0. */
uint32_t agent_guard_of_command(struct agent *a, uint32_t command_hash);

/* Starts the guard of the entry that this node has just written. Call it before the routes follow that change. */
void agent_guard_begin(struct agent *a, const struct problem_list *problems);
void agent_guards_tick(struct agent *a, const struct problem_list *problems); /* every second */
void agent_guard_problems(const struct agent *a, struct problem_list *l);
void agent_guards_free(struct agent *a);

#endif
