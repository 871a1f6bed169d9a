/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/load_internal.h - what the capacity estimate (load.c) and the queue detection (load_queue.c) share. PURE. */
#ifndef EDGE_VERDICT_LOAD_INTERNAL_H
#define EDGE_VERDICT_LOAD_INTERNAL_H

#include <sys/param.h>

#include "edge/verdict/load.h"

#define EVIDENCE 10		 /* late or missing replies that are too many for chance */
#define JITTER_US 10000		 /* a scheduler causes smaller delays without any queue */
#define TOLERANCE 0.85		 /* two rates with a higher ratio count as equal */
#define TIMED_MAX (8 * EVIDENCE) /* replies that the usual time remembers */
#define PROMPT_US 250000	 /* a longer usual time may have been learned during a queue */
#define FADING 0.97		 /* per sample, so a mean covers about 30 s */

/* Sets s->ignored, and removes the reply times of long polls. */
void verdict_queue_filter(struct verdict_load *l, struct verdict_load_sample *s,
			  const struct model_load_context *c);
/* Takes a filtered sample while no queue is suspected, and sets l->is_suspected. */
void verdict_queue_detect(struct verdict_load *l, const struct verdict_load_sample *s,
			  const struct model_load_context *c);
bool verdict_queue_is_over(const struct verdict_load *l, const struct verdict_load_sample *s);

static inline double rate_of(const struct verdict_mean *m)
{
	return m->seconds > 0 ? m->count / m->seconds : 0;
}

/* Does a Poisson count differ from its expectation by more than this part, and by more than 3.5 standard deviations? */
static inline bool differs(double count, double expected, double part)
{
	double square = (count - expected) * (count - expected);

	return square > 12 * MAX(count, expected) && square > part * part * expected * expected;
}

/* The mean starts again if the rate has clearly changed. */
static inline void mean_add(struct verdict_mean *m, double count, double seconds)
{
	double kept = differs(count, rate_of(m) * seconds, 1 - TOLERANCE) ? 0 : FADING;

	m->count = m->count * kept + count;
	m->seconds = m->seconds * kept + seconds;
}

static inline void sample_add(struct verdict_load_sample *sum, const struct verdict_load_sample *s)
{
	sum->seconds += s->seconds;
	sum->requests += s->requests;
	sum->ignored += s->ignored;
	sum->served += s->served;
	model_outcomes_add(&sum->timed, &s->timed);
}

static inline double count_before(const struct verdict_load_sample *s, size_t bucket)
{
	uint64_t count = 0;

	for (size_t i = 0; i < bucket; i++)
		count += s->timed.replies[i];
	return (double)count;
}

static inline double timed_count(const struct verdict_load_sample *s)
{
	return count_before(s, DP_REPLY_BUCKETS);
}

/* The requests that would get a reply without a queue. */
static inline double due_count(const struct verdict_load_sample *s)
{
	return s->requests - s->ignored;
}

static inline bool is_behind(const struct verdict_load_sample *s)
{
	return s->served < TOLERANCE * due_count(s);
}

static inline bool is_at_capacity(const struct verdict_load *l)
{
	return l->published.state == MODEL_LOAD_MEASURED &&
	       rate_of(&l->served) > TOLERANCE * rate_of(&l->capacity);
}

#endif
