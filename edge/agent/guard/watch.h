/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/guard/watch.h - collects the facts about one service of a guarded change, for edge/verdict/guard.h. */
#ifndef EDGE_AGENT_GUARD_WATCH_H
#define EDGE_AGENT_GUARD_WATCH_H

#include "edge/agent/flows/trend.h"
#include "edge/history/entry.h"
#include "edge/route/announcers.h"

struct watch {
	struct model_service was;
	bool has_shrunk;	   /* the change has removed an address or a port */
	unsigned int old_problems; /* a bit for each harmful problem that it had already */
	char heir[MODEL_NAME_MAX]; /* see agent_service_heir() */
	struct guard_counts heir_total;
	struct guard_facts facts;
	struct guard_record whole;
	struct watch_region {
		struct guard_counts total; /* at the last step */
		struct guard_record record;
	} * region; /* in the order of the trend */
	size_t region_count;
	struct watch *next;
};

/* Its release neither guards changes nor reports packets. A summary does not tell. */
bool watch_is_old(const struct route_node *n);
bool watch_has_old_node(const struct agent *a);

/* What all watches of one moment share. */
struct watch_context {
	const struct agent *agent;
	const struct problem_list *problems;
	struct route_announcers edges; /* the caller frees edges.edge */
	bool has_old_edge;
};
struct watch_context watch_context(const struct agent *a, const struct problem_list *problems);

/* The agent's world must not contain the change yet. NULL: no memory. */
struct watch *watch_new(struct watch_context *c, const struct model_service *s);
void watch_free(struct watch *list);
/* Notes a part of the change that affects this service. */
void watch_item(struct watch *w, const struct history_item *item);
/* True: the service is harmed, and `why` has the figures. */
bool watch_step(struct watch *w, struct watch_context *c, double seconds,
		char why[HISTORY_MESSAGE_MAX]);
/* Also watches the service that takes over what this one has lost. */
void watch_heir(struct watch *w, const struct agent *a, const struct model_service *added);
/* Keeps the traffic under a reverted change out of the next guard's baseline. */
void watch_restore_baseline(const struct watch *w, struct agent *a);

#endif
