/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/takeover.h"

#include <sys/param.h>

#define TURN_MS 3000 /* to refute a suspicion, and for the previous node's revert to spread */
#define TURNS_MAX 20
#define CATCH_UP_MS 30000 /* anti-entropy delivers a missed verdict within this time */

bool verdict_may_keep(const struct takeover_facts *f)
{
	return f->heard > f->lost;
}

static bool is_orphan(const struct takeover_facts *f)
{
	if (f->is_writer)
		return true;
	if (!f->writer_lost_ms)
		return false;
	/* A writer that was alive at the end may have kept the change just before a cut. */
	if (f->is_witness)
		return f->heard >= f->lost && f->writer_lost_ms < f->due_ms;
	return f->heard > f->lost;
}

bool verdict_takeover(uint64_t *since_ms, const struct takeover_facts *f, uint64_t now_ms)
{
	uint64_t wait_ms = TURN_MS * (1 + (f->is_writer ? 0 : MIN(f->rank, TURNS_MAX)));

	if (f->is_behind || !(f->is_witness || f->is_writer) ||
	    (f->is_witness && *since_ms > f->due_ms + TURN_MS))
		wait_ms += CATCH_UP_MS;
	*since_ms = is_orphan(f) ? *since_ms ?: now_ms : 0;
	return *since_ms && now_ms - *since_ms >= wait_ms;
}
