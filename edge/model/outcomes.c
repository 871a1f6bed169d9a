/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/outcomes.h"

#include <sys/param.h>

#define WAITING_MS 20000U /* a hang is found sooner, so older connections do not belong to it */

void model_outcomes_count(struct model_outcomes *sum, const struct dp_outcomes *before,
			  const struct dp_outcomes *now)
{
	uint32_t answered = now->answered - before->answered;
	uint32_t refused = now->refused - before->refused;
	uint32_t flows = now->flows - before->flows;

	/* A flow may have begun before the first reading, and a UDP flow may be refused repeatedly. */
	sum->flows += flows;
	sum->answered = MIN(sum->answered + answered, sum->flows - sum->refused);
	sum->refused = MIN(sum->refused + refused, sum->flows - sum->answered);
	sum->confirmed += now->confirmed - before->confirmed;
	for (size_t i = 0; i < DP_REPLY_BUCKETS; i++)
		sum->replies[i] += (uint16_t)(now->replies[i] - before->replies[i]);
}

int32_t model_unserved_step(struct model_unserved *u, const struct model_connections *c,
			    uint64_t now_ms)
{
	int32_t change = c->is_two_way ? c->abandoned : 0;

	if (!c->is_hung && now_ms >= u->since_ms + WAITING_MS)
		*u = (struct model_unserved){.since_ms = now_ms};
	u->waiting += c->accepted;
	u->waiting -= c->served && !c->is_hung ? u->waiting : MIN(c->served, u->waiting);
	if (change > 0) {
		uint32_t counted = MIN((uint32_t)change, u->presumed);

		u->presumed -= counted;
		change -= (int32_t)counted;
		u->waiting -= MIN((uint32_t)change, u->waiting);
	}
	if (c->is_hung) {
		change += (int32_t)u->waiting;
		u->presumed += u->waiting;
		u->waiting = 0;
	}
	if (!u->waiting && !u->presumed)
		u->since_ms = now_ms;
	return change;
}

void model_outcomes_count_unserved(struct model_outcomes *sum, int32_t change)
{
	sum->unserved = MIN(MAX(sum->unserved + change, 0), (int64_t)sum->answered);
	sum->answered_peak = MAX(sum->answered_peak, model_outcomes_answered(sum));
}

uint64_t model_outcomes_answered(const struct model_outcomes *o)
{
	return o->answered - MIN(o->answered, (uint64_t)MAX(o->unserved, 0));
}

void model_outcomes_add(struct model_outcomes *sum, const struct model_outcomes *more)
{
	sum->flows += more->flows;
	sum->answered += more->answered;
	sum->refused += more->refused;
	sum->confirmed += more->confirmed;
	sum->unserved += more->unserved;
	sum->half_open += more->half_open;
	for (size_t i = 0; i < DP_REPLY_BUCKETS; i++)
		sum->replies[i] += more->replies[i];
}

struct model_outcomes model_outcomes_since(const struct model_outcomes *now,
					   const struct model_outcomes *before)
{
	struct model_outcomes added = *now;

	added.flows -= before->flows;
	added.answered -= before->answered;
	added.refused -= before->refused;
	added.confirmed -= before->confirmed;
	added.unserved -= before->unserved;
	added.half_open -= before->half_open;
	for (size_t i = 0; i < DP_REPLY_BUCKETS; i++)
		added.replies[i] -= before->replies[i];
	return added;
}

uint32_t model_reply_bucket_us(size_t bucket)
{
	return DP_REPLY_BOUND_US((uint32_t)bucket);
}

uint32_t model_reply_quantile_us(const struct model_outcomes *o, unsigned pct)
{
	uint64_t rank = 0; /* in hundredths of a reply */

	for (size_t i = 0; i < DP_REPLY_BUCKETS; i++)
		rank += o->replies[i] * pct;
	for (size_t i = 0; rank && i < DP_REPLY_BUCKETS; i++) {
		uint32_t low_us = i ? model_reply_bucket_us(i - 1) : 0;
		uint64_t here = o->replies[i] * 100;

		if (rank <= here)
			return low_us +
			       (uint32_t)((model_reply_bucket_us(i) - low_us) * rank / here);
		rank -= here;
	}
	return 0;
}
