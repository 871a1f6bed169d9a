/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/drops.h"

#include <sys/param.h>

#define ONSET_MS 30000	 /* a later loss is not attributed to the change */
#define LOSSES_MIN 3	 /* fewer may be a burst */
#define LOSS_GAP_MS 5000 /* clients may pause so long between their attempts */
#define AVERAGED 4	 /* samples in a moving average */
#define HISTORY_MIN 8	 /* samples with traffic that make a rate usual */
#define FLOOD_TIMES 8	 /* the lower bound of the usual rate's class */
#define RETRY_TIMES 20	 /* the former peak: more packets are not the retries of former clients */

static void add_to_history(struct drops_record *r, double passed_pps)
{
	unsigned int rank = passed_pps > 0;

	while (rank < DROPS_RATE_CLASSES - 1 && passed_pps >= 1u << rank)
		rank++;
	if (++r->history[rank] < UINT16_MAX)
		return;
	for (unsigned int i = 0; i < DROPS_RATE_CLASSES; i++)
		r->history[i] /= 2;
}

static void learn(struct drops_record *r, const struct drops_sample *s, uint64_t now_ms)
{
	struct drops_rates *recent = &r->recent;

	add_to_history(r, s->passed_pps);
	recent->dropped_pps += (s->dropped_pps - recent->dropped_pps) / AVERAGED;
	if (s->passed_pps <= 0)
		return;
	if (!r->passed_ms || now_ms - r->passed_ms > DROPS_IDLE_MS)
		recent->passed_pps = recent->peak_pps = s->passed_pps;
	recent->passed_pps += (s->passed_pps - recent->passed_pps) / AVERAGED;
	recent->peak_pps =
		MAX(s->passed_pps + s->dropped_pps, recent->peak_pps - recent->peak_pps / AVERAGED);
	r->passed_ms = now_ms;
}

double verdict_without_flood(const struct drops_record *r, double pps)
{
	uint32_t busy = 0, rank = 1;
	double usual_pps;

	for (unsigned int i = 1; i < DROPS_RATE_CLASSES; i++)
		busy += r->history[i];
	if (busy < HISTORY_MIN)
		return pps;
	for (uint32_t below = r->history[1]; 2 * below < busy;)
		below += r->history[++rank];
	usual_pps = 1u << (rank - 1);
	if (pps <= FLOOD_TIMES * usual_pps)
		return pps;
	return r->history[0] > busy ? 0 : usual_pps;
}

static void watch_change(struct drops_record *r, uint64_t now_ms)
{
	r->changed_ms = r->passed_ms && now_ms - r->passed_ms <= DROPS_IDLE_MS ? now_ms : 0;
	r->before_change = r->recent;
	r->served_pps = verdict_without_flood(r, r->recent.passed_pps);
	r->losses = 0;
}

static bool is_losing(const struct drops_record *r, uint64_t now_ms)
{
	return r->losses && now_ms - r->loss_ms <= LOSS_GAP_MS;
}

/* Compares the sample with the time before the change. */
static void compare(struct drops_record *r, const struct drops_sample *s, uint64_t now_ms)
{
	const struct drops_rates *before = &r->before_change;
	double new_drops_pps = s->dropped_pps - before->dropped_pps;
	bool is_confirmed = r->losses >= LOSSES_MIN;

	if (!is_confirmed && s->answered_share > 0)
		r->served_pps = MIN(r->served_pps, before->passed_pps * s->answered_share);
	if (2 * s->passed_pps >= r->served_pps) {
		if (!is_confirmed || !is_losing(r, now_ms))
			r->losses = 0;
	} else if (new_drops_pps > s->passed_pps &&
		   new_drops_pps <= RETRY_TIMES * before->peak_pps) {
		r->losses = is_confirmed || is_losing(r, now_ms) ? r->losses + 1 : 1;
		r->loss_ms = now_ms;
	}
}

bool verdict_drops(struct drops_record *r, const struct drops_sample *s, uint64_t now_ms)
{
	if (r->losses >= LOSSES_MIN && now_ms - r->changed_ms > DROPS_ACCEPTED_MS)
		*r = (struct drops_record){0};
	if (s->has_new_rules && !is_losing(r, now_ms))
		watch_change(r, now_ms);
	if (r->losses >= LOSSES_MIN || (r->changed_ms && now_ms - r->changed_ms <= ONSET_MS))
		compare(r, s, now_ms);
	if (is_losing(r, now_ms))
		return r->losses >= LOSSES_MIN;
	learn(r, s, now_ms);
	return false;
}
