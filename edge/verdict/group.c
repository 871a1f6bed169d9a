/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/group.h"

#define LOOK_MS 250u
#define STUCK_LOOKS 12u /* a queue that is read shrinks at least once in so many */
#define STUCK_CONNECTIONS 3u

void verdict_group_note(struct verdict_group *g, struct verdict_queues q, uint64_t now_ms)
{
	g->suspects = g->suspects ? g->suspects & q.waiting : q.waiting;
	if (!g->suspects || q.longest < g->longest || (!q.has_idle && !verdict_group_is_stuck(g))) {
		*g = (struct verdict_group){0};
		return;
	}
	g->longest = q.longest;
	g->looks += g->looks < STUCK_LOOKS;
	g->next_ms = now_ms + LOOK_MS;
}

bool verdict_group_wants_look(const struct verdict_group *g, uint64_t now_ms)
{
	return g->suspects && now_ms >= g->next_ms;
}

bool verdict_group_is_stuck(const struct verdict_group *g)
{
	return g->looks == STUCK_LOOKS && g->longest >= STUCK_CONNECTIONS;
}
