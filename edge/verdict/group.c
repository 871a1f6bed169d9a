/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/group.h"

/* The pauses between looks. */
#define SUSPECT_MS 250u
#define SHARED_MS 1500u
#define LONE_MS 30000u /* the application may get further sockets */

#define STUCK_LOOKS 12u /* a queue that is read shrinks at least once in so many */
#define STUCK_CONNECTIONS 3u
/* A look without an idle socket takes back so many looks. Even a prompt listener has a queue now and then. */
#define BUSY_LOOKS 2u

void verdict_group_note(struct verdict_group *g, struct model_queues q, uint64_t now_ms)
{
	bool is_busy = !q.has_idle && !verdict_group_is_stuck(g);

	g->suspects = g->suspects ? g->suspects & q.waiting : q.waiting;
	if (!g->suspects || q.longest < g->longest || (is_busy && g->looks <= BUSY_LOOKS)) {
		*g = (struct verdict_group){.next_ms = now_ms +
						       (q.socket_count == 1 ? LONE_MS : SHARED_MS)};
		return;
	}
	g->longest = q.longest;
	if (is_busy)
		g->looks -= BUSY_LOOKS;
	else
		g->looks += g->looks < STUCK_LOOKS;
	g->next_ms = now_ms + (verdict_group_is_stuck(g) ? SHARED_MS : SUSPECT_MS);
}

bool verdict_group_is_stuck(const struct verdict_group *g)
{
	return g->looks == STUCK_LOOKS && g->longest >= STUCK_CONNECTIONS;
}
