/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/prober/path.h - measures one path to a peer with pings: its delay, its loss, and whether it is silent. Pure.
 *
 * Times are monotonic milliseconds. A zeroed struct is a path that counts as working and has not been measured.
 */
#ifndef EDGE_PROBER_PATH_H
#define EDGE_PROBER_PATH_H

#include <stdbool.h>
#include <stdint.h>

#define PATH_RTTS 8

/* A ping carries its stamp, and the answer returns it. Even a very late answer therefore measures the path. */
struct path_stamp {
	uint16_t seq, sent_ms;
};

struct path {
	uint64_t sent_ms;  /* of the last ping, 0 = none */
	uint64_t asked_ms; /* of the first ping since the last answer */
	uint32_t misses;   /* pings since the last answer */
	uint32_t answers;  /* since the path last fell silent */
	uint64_t losses;   /* a bit for each of the last 64 pings, without those of an outage */
	uint16_t seq, answered_seq;
	uint16_t fresh_seq;	    /* of the first ping that was sent after a silence had ended */
	uint16_t rtt_ms[PATH_RTTS]; /* the last round trips, rounded up; 0 = none */
	bool is_silent;
	bool awaits_fresh; /* the ping with fresh_seq has no answer yet, nor has a later one */
};

struct path_stamp path_send(struct path *p, uint64_t now_ms);
/* Returns false for a repeated answer, and for one that a later answer has overtaken. */
bool path_answer(struct path *p, struct path_stamp stamp, uint64_t now_ms);
/* Updates is_silent. grace_ms is added to the time for which pings may stay unanswered. */
void path_judge(struct path *p, uint32_t grace_ms, uint64_t now_ms);

uint32_t path_timeout_ms(const struct path *p);
unsigned int path_lost(const struct path *p);		      /* of the last 64 pings */
bool path_has_lost(const struct path *p, unsigned int pings); /* any of the last 1 to 64 pings */
bool path_is_lossy(const struct path *p, bool was_lossy);
/* An answer is overdue, but the path does not count as silent yet. */
bool path_is_late(const struct path *p, uint64_t now_ms);
/* The path is late, or has just begun to answer. It needs a ping in every tick until that is settled. */
bool path_is_in_doubt(const struct path *p, uint64_t now_ms);

#endif
