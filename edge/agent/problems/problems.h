/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/problems/problems.h - finds the problems of the mesh, and turns changes of the list into events.
 *
 * edge/agent/status.c keeps the one list that status, events, metrics and the status page show.
 */
#ifndef EDGE_AGENT_PROBLEMS_PROBLEMS_H
#define EDGE_AGENT_PROBLEMS_PROBLEMS_H

#include "edge/agent/agent.h"

struct mesh_facts {
	struct agent *agent; /* is only read, through agent.h */
	const struct gossip_core *core;
	const struct route_view *view;
	const struct route_plan *routes;
	const struct agent_health_brief *health; /* by backend */
	const uint8_t *writers_sum;		 /* NULL = unknown */
	uint64_t now_ms, unix_ms;
	/* These decode records, so they are called only where needed. */
	bool (*health_cb)(struct agent *a, size_t backend_idx, struct model_health *ret_health);
	void (*trouble_cb)(const struct agent *a, const struct gossip_member *m,
			   struct problem_list *ret_list);
};

/* ---- mesh.c */
/* The problems that are costly to find. The caller keeps them until the view changes. */
struct view_problems {
	struct problem_list services, backends, filters;
};
/* Replaces `services` and `backends`. O(services + backends). */
void problems_of_routes(const struct mesh_facts *f, struct view_problems *found);
/* Replaces `filters`. O(records + filters log filters). */
void problems_of_filters(const struct mesh_facts *f, struct view_problems *found);
void problems_of_view_clear(struct view_problems *found);
/* Replaces *all with the problems of the view, of this node and of the other members. O(members). */
void problems_of_mesh(const struct mesh_facts *f, const struct view_problems *found,
		      const struct problem_list *local, struct problem_list *all);

/* ---- events.c */
/* A full list hides problems, which stay open. Beyond this number, new problems get no event. */
#define OPEN_PROBLEMS_MAX (4 * PROBLEMS_MAX)
/* The problems that have an event for their start, but none for their end. */
struct open_problems {
	size_t count;
	struct open_problem {
		enum problem id;
		uint64_t identity, since_ms;
		char text[REPORT_TEXT_MAX];
	} entry[OPEN_PROBLEMS_MAX];
};
void problems_announce(struct agent *a, struct open_problems *open, const struct problem_list *all);

/* ---- tokens.c */
void problems_of_tokens(const struct agent *a, struct problem_list *l); /* reads all records */
/* The fleet token that this ephemeral node keeps for its return. It reads a file. */
void problems_of_own_token(const struct agent *a, struct problem_list *l);

#endif
