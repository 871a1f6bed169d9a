/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/narrow.h - decides whether the large segments of a TCP port are lost on its own path, in one direction. PURE.
 *
 * The served share cannot tell that, because few flows may have large segments, and some clients lose them on their own lines.
 * The port's path is narrow if several connections in a row lose theirs, and no segment of that size is acknowledged meanwhile.
 *
 * Memory    a record is ready when it is zero
 */
#ifndef EDGE_VERDICT_NARROW_H
#define EDGE_VERDICT_NARROW_H

#include "edge/verdict/history.h"
#include "edge/verdict/tags.h"

struct verdict_loss {
	uint64_t sent_ms;
	uint16_t bytes;		     /* of the segment */
	uint16_t client, connection; /* tags */
	bool is_stranger;
};

struct verdict_narrowing {
	uint64_t passed_ms; /* when a large segment was last acknowledged */
	uint16_t passed_bytes, passed_bytes_max;
	float stray_share;	    /* of recent large segments were lost while others passed */
	struct verdict_tags strays; /* the clients that have lost them */
	struct verdict_tags losers; /* the clients that have lost one since the last pass */
	struct verdict_run {
		struct verdict_loss first, last;
		struct verdict_tags connections;
		uint32_t count, stranger_count; /* the other members concern only usual clients */
		uint16_t bytes;			/* the smallest that was lost */
		bool has_several_clients;
		bool is_undisputed; /* for some seconds, only small segments have passed */
		bool fills_limit;   /* its connections keep further ones from the backend */
	} run;			    /* of losses */
};

/* A large segment has been acknowledged. Returns whether that ends a run which had enough losses for a proof. */
bool verdict_narrow_pass(struct verdict_narrowing *n, uint16_t bytes, uint64_t now_ms);
bool verdict_narrow_has_passed(const struct verdict_narrowing *n, uint64_t since_ms);
/* Returns whether the client's own line explains the loss, because other segments of its size have passed. */
bool verdict_narrow_excuse(struct verdict_narrowing *n, const struct verdict_loss *loss);
/* Adds a loss to the run. Returns whether it is a new one, and the run proves a narrow path. */
bool verdict_narrow_lose(struct verdict_narrowing *n, const struct verdict_loss *loss,
			 const struct verdict_history *h);
/* Returns true once if a burst of losses proves a narrow path, because only small segments have passed since. */
bool verdict_narrow_outlast(struct verdict_narrowing *n, const struct verdict_history *h);
/* A connection limit has just kept a client away. Returns whether the run explains that, and so proves a narrow path. */
bool verdict_narrow_turn_away(struct verdict_narrowing *n, const struct verdict_history *h,
			      uint64_t now_ms);

#endif
