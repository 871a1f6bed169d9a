/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/prober/path.h"

#include "gossip/base/timer_factor.h"

#define TIMEOUT_MIN_MS (40u * FAILURE_TIMER_FACTOR)
#define TIMEOUT_FIRST_MS 400u /* a handshake and a round trip to another continent */
#define RTT_MAX_MS 4000	      /* a longer delay is an outage, not a queue */
#define TRIES_MIN 8u
#define TRY_MS (45u * FAILURE_TIMER_FACTOR)
#define OPEN_ANSWERS 3u /* end a silence */
#define LOSSY_PINGS 10u /* of 64 */
#define LOSSY_BURSTS 5	/* fewer bursts are pauses of the line or of a machine */
#define CLEAN_PINGS 32u /* in a row; at 30 % loss, their chance is 1 in 90,000 */

struct path_stamp path_send(struct path *p, uint64_t now_ms)
{
	if (!p->misses++)
		p->asked_ms = now_ms;
	p->sent_ms = now_ms;
	return (struct path_stamp){.seq = ++p->seq, .sent_ms = (uint16_t)now_ms};
}

/* WireGuard holds pings back during a handshake, and then sends them all. They can end a silence, but they overstate the delay.
 * Until a fresh ping is answered, each round trip therefore replaces all earlier ones. */
static void note_answer(struct path *p, uint16_t seq, uint16_t rtt_ms)
{
	if (!p->answers) {
		p->fresh_seq = (uint16_t)(p->seq + 1);
		p->awaits_fresh = true;
	}
	for (unsigned int i = 0; p->awaits_fresh && i < PATH_RTTS; i++)
		p->rtt_ms[i] = rtt_ms;
	p->rtt_ms[p->answers++ % PATH_RTTS] = rtt_ms;
	p->answered_seq = seq;
	p->awaits_fresh &= (int16_t)(seq - p->fresh_seq) < 0;
}

bool path_answer(struct path *p, struct path_stamp stamp, uint64_t now_ms)
{
	uint16_t gap = (uint16_t)(stamp.seq - p->answered_seq);
	uint16_t rtt_ms = (uint16_t)(now_ms - stamp.sent_ms);

	if (!gap || gap > (uint16_t)(p->seq - p->answered_seq))
		return false;
	for (; p->answers && gap; gap--)
		p->losses = p->losses << 1 | (gap > 1);
	note_answer(p, stamp.seq, rtt_ms < RTT_MAX_MS ? rtt_ms + 1 : RTT_MAX_MS);
	p->misses = 0;
	if (p->answers >= OPEN_ANSWERS)
		p->is_silent = false;
	return true;
}

/* The longest recent round trip follows a filling queue at once, which an average does not. */
uint32_t path_timeout_ms(const struct path *p)
{
	uint32_t longest_ms = 0;

	for (unsigned int i = 0; i < PATH_RTTS; i++)
		if (p->rtt_ms[i] > longest_ms)
			longest_ms = p->rtt_ms[i];
	return TIMEOUT_MIN_MS + (longest_ms ? longest_ms + longest_ms / 4 : TIMEOUT_FIRST_MS);
}

unsigned int path_lost(const struct path *p)
{
	return (unsigned int)__builtin_popcountll(p->losses);
}

bool path_has_lost(const struct path *p, unsigned int pings)
{
	return p->losses << (64 - pings);
}

bool path_is_lossy(const struct path *p, bool was_lossy)
{
	int bursts = __builtin_popcountll(p->losses & ~(p->losses << 1));

	return path_has_lost(p, CLEAN_PINGS) &&
	       (was_lossy || (path_lost(p) >= LOSSY_PINGS && bursts >= LOSSY_BURSTS));
}

/* Up to 60 % of random loss, all tries fail less than once in a million times. A process that was frozen has not made its tries,
 * so it accuses no peer. */
void path_judge(struct path *p, uint32_t grace_ms, uint64_t now_ms)
{
	uint32_t tries = TRIES_MIN + path_lost(p) / 2;
	uint32_t limit_ms = 2 * path_timeout_ms(p) + tries * TRY_MS + grace_ms;

	if (p->misses < tries || now_ms < p->asked_ms + limit_ms)
		return;
	p->is_silent = true;
	p->answers = 0;
}

bool path_is_late(const struct path *p, uint64_t now_ms)
{
	return !p->is_silent && p->misses && now_ms >= p->asked_ms + path_timeout_ms(p);
}

bool path_is_in_doubt(const struct path *p, uint64_t now_ms)
{
	return path_is_late(p, now_ms) ||
	       (p->answers && (p->awaits_fresh || p->answers < OPEN_ANSWERS + PATH_RTTS));
}
