/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/prober/bypass.h"

#include "bpf/abi/dp_transit_abi.h"

#define FAILING_MISSES 3u
#define BROKEN_MISSES 8u
#define FAILING_MS 100u	  /* beyond the timeout; the next answers make up for a single lost ping */
#define CLEAN_ANSWERS 32u /* in a row show that a relay is better than a lossy tunnel */
#define ADMITTED_MS (6 * (uint64_t)BYPASS_STABLE_MS) /* the peer may return later than this node */
#define ENTRY_FOR_SIZE 0x4000U			     /* the BPF programs ignore this flag */
_Static_assert(DP_BYPASS_RELAY(ENTRY_FOR_SIZE) == 0, "the flag is no part of an index");

static bool is_failing(const struct path *path, uint64_t now_ms)
{
	return path->is_silent || (path->misses >= FAILING_MISSES &&
				   now_ms >= path->asked_ms + path_timeout_ms(path) + FAILING_MS);
}

/* Any relay is better than a tunnel that fails. The way through a relay may include the line that loses a tunnel's packets. */
static bool is_relay_worse(const struct bypass *b, bool tunnel_fails, uint64_t now_ms)
{
	if (b->path.is_silent || tunnel_fails)
		return b->path.is_silent;
	return is_failing(&b->path, now_ms) ||
	       (b->is_used ? path_is_lossy(&b->path, false) : path_lost(&b->path) != 0);
}

void bypass_step(struct bypass *b, const struct path *tunnel, struct bypass_facts facts,
		 uint64_t now_ms)
{
	bool fails = is_failing(tunnel, now_ms), is_doubted;
	/* An answer through the relay shows that neither end has paused, so no further wait is needed. */
	bool is_broken =
		tunnel->is_silent || (fails && tunnel->misses >= BROKEN_MISSES + path_lost(tunnel));

	b->is_for_loss = facts.is_needed && path_is_lossy(tunnel, b->is_for_loss);
	if (!b->is_used) {
		b->is_for_size = facts.is_needed && facts.is_narrow && !fails;
		is_broken |= b->is_for_size;
	}
	is_doubted = fails || is_broken || b->is_for_loss;
	/* A relay that an earlier edged has left in the maps stays until the tunnel has been measured. */
	if (is_doubted || (b->is_used && !tunnel->answers))
		b->failing_ms = now_ms;
	path_judge(&b->path, 0, now_ms);
	if (is_relay_worse(b, fails, now_ms))
		b->relay_idx = 0;
	b->is_used =
		b->relay_idx && (is_broken || (b->is_for_loss && b->answers >= CLEAN_ANSWERS) ||
				 (b->is_used && now_ms < b->failing_ms + BYPASS_STABLE_MS));
	b->is_wanted = b->is_used || (is_doubted && facts.may_begin);
	/* A peer whose edged is stopped cannot leave its relay. */
	if (is_doubted || (b->is_admitted && (!facts.may_begin || !b->admitted_ms)))
		b->admitted_ms = now_ms;
	b->is_admitted = b->admitted_ms && now_ms < b->admitted_ms + ADMITTED_MS;
	if (b->is_wanted)
		return;
	b->relay_idx = 0;
	b->path = (struct path){.seq = b->path.seq, .answered_seq = b->path.seq};
}

bool bypass_avoids_narrow(const struct bypass *b)
{
	return b->is_used && b->is_for_size;
}

uint16_t bypass_entry(const struct bypass *b)
{
	return (uint16_t)((b->is_used ? b->relay_idx : 0) |
			  (b->is_admitted ? DP_BYPASS_ADMITTED : 0) |
			  (bypass_avoids_narrow(b) ? ENTRY_FOR_SIZE : 0));
}

void bypass_adopt(struct bypass *b, uint16_t entry)
{
	b->relay_idx = DP_BYPASS_RELAY(entry);
	b->is_used = b->relay_idx;
	b->is_admitted = entry & DP_BYPASS_ADMITTED;
	b->is_for_size = entry & ENTRY_FOR_SIZE;
}

bool bypass_is_searching(const struct bypass *b, uint64_t now_ms)
{
	return !b->relay_idx || is_failing(&b->path, now_ms);
}

bool bypass_answer(struct bypass *b, uint32_t relay_idx, struct path_stamp stamp, uint64_t now_ms)
{
	if ((relay_idx != b->relay_idx && !bypass_is_searching(b, now_ms)) ||
	    !path_answer(&b->path, stamp, now_ms))
		return false;
	/* A search passes many nodes that do not reach the peer. Those pings are no losses of the new relay. */
	if (relay_idx != b->relay_idx)
		b->path.losses = b->answers = 0;
	b->answers++;
	b->relay_idx = relay_idx;
	b->path.is_silent = false;
	return true;
}
