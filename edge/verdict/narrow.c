/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/narrow.h"

#include <math.h>
#include <sys/param.h>

#define OPTION_BYTES 16u /* full segments differ by their TCP options */
#define RECENT_MS 2000u
#define LASTING_MS 2000u    /* between the first and the last loss of a proof */
#define UNDISPUTED_MS 6000u /* after a brief outage, a repeated segment passes within this time */
#define RUN_PAUSE_MS 60000u /* outlasts the wait for a trial */
#define UNSAMPLED_MS 500u   /* a burst of flows may go on for so long after its last sample */
#define FULL_MS 4000u	    /* a queue of slow clients moves within this time */
#define PROOF_EVIDENCE 10
#define STRANGERS_MAX 2u /* in a proof, because junk can be deaf */
#define STRAY_MIN 0.08f	 /* a proof then takes four losses */
#define STRAY_MAX 0.7f	 /* and 29 */
#define STRAY_RISE 8	 /* samples */
#define STRAY_FALL 32

static bool covers(uint16_t passed_bytes, uint16_t lost_bytes)
{
	return passed_bytes + OPTION_BYTES >= lost_bytes;
}

static void count_stray(struct verdict_narrowing *n)
{
	n->stray_share += (1 - n->stray_share) / STRAY_RISE;
}

static bool is_burst(const struct verdict_run *r)
{
	return !r->is_undisputed && r->last.sent_ms < r->first.sent_ms + LASTING_MS;
}

static bool is_beyond_chance(const struct verdict_narrowing *n)
{
	float chance = fminf(fmaxf(n->stray_share, STRAY_MIN), STRAY_MAX);
	uint32_t count = n->run.count + n->run.stranger_count;

	return n->run.fills_limit ||
	       ((float)count * -logf(chance) >= PROOF_EVIDENCE && !is_burst(&n->run));
}

static bool is_proof(const struct verdict_narrowing *n, const struct verdict_history *h)
{
	const struct verdict_run *r = &n->run;
	bool has_other_clients =
		verdict_history_other_served_ms(h, r->last.client) > r->first.sent_ms;

	return is_beyond_chance(n) && (r->has_several_clients || !has_other_clients);
}

bool verdict_narrow_pass(struct verdict_narrowing *n, uint16_t bytes, uint64_t now_ms)
{
	bool was_narrow;

	if (covers(bytes, n->passed_bytes) || now_ms > n->passed_ms + RECENT_MS) {
		n->passed_ms = now_ms;
		n->passed_bytes = bytes;
	}
	n->passed_bytes_max = MAX(n->passed_bytes_max, bytes);
	if (!covers(bytes, n->run.bytes))
		return false;
	was_narrow = is_beyond_chance(n);
	for (uint32_t i = 0; !was_narrow && i < n->run.count; i++)
		count_stray(n);
	for (size_t i = 0; !was_narrow && i < VERDICT_TAGS && n->losers.tag[i]; i++)
		(void)verdict_tags_add(&n->strays, n->losers.tag[i]);
	n->losers = (struct verdict_tags){0};
	n->stray_share -= n->stray_share / STRAY_FALL;
	n->run = (struct verdict_run){0};
	return was_narrow;
}

/* Once some clients are known to have narrow lines, a slightly earlier segment suffices. */
bool verdict_narrow_has_passed(const struct verdict_narrowing *n, uint64_t since_ms)
{
	return since_ms < n->passed_ms + (n->stray_share > STRAY_MIN ? RECENT_MS : 0);
}

bool verdict_narrow_excuse(struct verdict_narrowing *n, const struct verdict_loss *loss)
{
	(void)verdict_tags_add(&n->losers, loss->client);
	if (!covers(n->passed_bytes, loss->bytes) || !verdict_narrow_has_passed(n, loss->sent_ms))
		return false;
	count_stray(n);
	return true;
}

bool verdict_narrow_lose(struct verdict_narrowing *n, const struct verdict_loss *loss,
			 const struct verdict_history *h)
{
	struct verdict_run *r = &n->run;

	if (r->count && loss->sent_ms > r->last.sent_ms + RUN_PAUSE_MS)
		*r = (struct verdict_run){0};
	if ((loss->is_stranger && r->stranger_count == STRANGERS_MAX) ||
	    !verdict_tags_add(&r->connections, loss->connection))
		return false;
	if (loss->is_stranger) {
		r->stranger_count++;
		return is_proof(n, h);
	}
	if (!r->count++) {
		r->first = *loss;
		r->bytes = loss->bytes;
	}
	r->last = *loss;
	r->bytes = MIN(r->bytes, loss->bytes);
	r->has_several_clients |= loss->client != r->first.client;
	return is_proof(n, h);
}

bool verdict_narrow_outlast(struct verdict_narrowing *n, const struct verdict_history *h)
{
	struct verdict_run *r = &n->run;
	uint64_t due_ms = r->first.sent_ms + UNDISPUTED_MS;

	if (!r->has_several_clients || !is_burst(r) || h->served_ms < due_ms ||
	    h->served_ms > due_ms + UNDISPUTED_MS)
		return false;
	r->is_undisputed = true;
	return is_proof(n, h);
}

bool verdict_narrow_turn_away(struct verdict_narrowing *n, const struct verdict_history *h,
			      uint64_t now_ms)
{
	struct verdict_run *r = &n->run;

	/* A single connection may have lost its client. */
	if (r->count < 2 || h->served_ms > r->last.sent_ms + UNSAMPLED_MS ||
	    now_ms < r->first.sent_ms + FULL_MS ||
	    (!r->fills_limit && now_ms > r->last.sent_ms + RUN_PAUSE_MS))
		return false;
	r->fills_limit = true;
	return is_proof(n, h);
}
