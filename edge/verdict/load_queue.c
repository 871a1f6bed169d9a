/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Tells a queue from long polls and ignored requests. load.c measures the capacity while the queue lasts. */
#include "edge/verdict/load_internal.h"

#define LONG_QUEUE 50	   /* requests; at high rates, they wait for less than JITTER_US */
#define STEADY_EXCESS 0.06 /* quick requests beside new long polls raise the mean age by less */
#define POLL_MEMORY_S 120
#define GAP_MIN_S 1.5	   /* without a prompt reply: two samples */
#define GAP_MAX_S 30	   /* then the clients have stopped sending quick requests */
#define LATE_MIN 7	   /* fewer late replies may be long polls that happen to get longer */
#define LATE_GROWING_MIN 3 /* likewise, while the backlog grows */

/* ---- prompt replies, late replies and long polls */

/* A slower reply is late. The first replies may already have waited, so they cannot excuse a long delay. */
static double prompt_max_us(const struct verdict_load *l)
{
	bool is_known = l->timed_count >= TIMED_MAX || l->published.state >= MODEL_LOAD_MEASURED;
	double jitter_us = MIN(JITTER_US, 1e6 * LONG_QUEUE / (1 + rate_of(&l->served)));

	return 2 * (is_known ? l->usual_us : MIN(l->usual_us, PROMPT_US)) + jitter_us;
}

/* The bucket of the fastest replies that mostly took longer than this. */
static size_t bucket_after(double reply_us)
{
	size_t i = 0;

	while (i < DP_REPLY_BUCKETS && TOLERANCE * model_reply_bucket_us(i) <= reply_us)
		i++;
	return i;
}

static double prompt_count(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	return count_before(s, bucket_after(prompt_max_us(l)));
}

/* A queue delays every reply. Replies that take long beside prompt ones are therefore held on purpose, and so are later replies
 * of the same length. */
static void remove_long_polls(struct verdict_load *l, struct verdict_load_sample *s)
{
	bool has_prompt = prompt_count(l, s) > 0;

	for (size_t i = bucket_after(MAX(PROMPT_US, 4 * prompt_max_us(l))); i < DP_REPLY_BUCKETS;
	     i++) {
		bool is_poll = l->poll_s[i] > 0;

		if (has_prompt && !l->is_suspected)
			l->poll_s[i] = s->timed.replies[i] ? POLL_MEMORY_S
							   : MAX(0, l->poll_s[i] - s->seconds);
		if (is_poll)
			s->timed.replies[i] = 0;
	}
}

/* The part of the requests that gets a stopwatch for long enough to time a prompt reply, even if no other request is answered. */
static double timed_part(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	double max_us = l->usual_us <= DP_BRIEF_STOPWATCH_MAX_US ? DP_BRIEF_STOPWATCH_MAX_US
								 : DP_STOPWATCH_MAX_US;
	double least =
		DP_BRIEF_STOPWATCHES / (DP_STOPWATCHES + s->requests / s->seconds * max_us / 1e6);

	return MAX(least, timed_count(s) / MAX(1, MAX(s->requests, s->served)));
}

/* Less than a tenth may only be the requests that were in progress while the rate rose. */
static double ignored_count(const struct verdict_load *l, const struct verdict_load_sample *s,
			    const struct model_load_context *c)
{
	double count = MIN(rate_of(&l->ignored) * c->share * s->seconds, s->requests);

	return 10 * count > s->requests ? count : 0;
}

void verdict_queue_filter(struct verdict_load *l, struct verdict_load_sample *s,
			  const struct model_load_context *c)
{
	s->ignored = ignored_count(l, s, c);
	remove_long_polls(l, s);
}

/* ---- the signs of a queue */

static bool is_clearly_behind(const struct verdict_load_sample *s)
{
	return is_behind(s) && differs(s->served, due_count(s), 0);
}

/* A full backend replies at a steady rate. The rate jumps when the first long polls end. */
static bool has_sped_up(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	return differs(s->served, l->last_rate * s->seconds, 1);
}

/* A queue that grows slowly lowers the usual rate of prompt replies. If a sibling has been full, every late reply therefore counts. */
static double missed_count(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	double usual = timed_part(l, s) * MIN(rate_of(&l->prompt) * s->seconds, s->served);

	return l->published.state == MODEL_LOAD_NONE ? usual : MAX(usual, timed_count(s));
}

/* A few timed replies stand for many others, so their own number must show that the rate has risen. */
static void learn_prompt_rate(struct verdict_load *l, const struct verdict_load_sample *s)
{
	double part = timed_part(l, s), seconds = l->gap.seconds + s->seconds;
	double count = MIN(l->gap.served + s->served, prompt_count(l, s) / part);
	double expected = rate_of(&l->prompt) * seconds;

	if (count < expected || differs(part * count, part * expected, 0)) {
		mean_add(&l->prompt, count, seconds);
		return;
	}
	l->prompt.count = FADING * l->prompt.count + count;
	l->prompt.seconds = FADING * l->prompt.seconds + seconds;
}

/* Adds the sample to the gap in the prompt replies, or begins another gap. */
static void follow_gap(struct verdict_load *l, const struct verdict_load_sample *s)
{
	double prompt = prompt_count(l, s);

	if (prompt || (l->gap.seconds > GAP_MAX_S && !is_clearly_behind(&l->gap))) {
		learn_prompt_rate(l, s);
		l->gap = (struct verdict_load_sample){0};
		l->missed = 0;
		for (size_t i = bucket_after(prompt_max_us(l)); i < DP_REPLY_BUCKETS; i++)
			l->gap.timed.replies[i] = s->timed.replies[i];
	} else if (s->served && !has_sped_up(l, s)) {
		sample_add(&l->gap, s);
		l->missed += MIN(missed_count(l, s), EVIDENCE / 2.0);
	} else {
		l->gap.requests = l->gap.ignored = l->gap.served = 0;
		sample_add(&l->gap,
			   &(struct verdict_load_sample){.seconds = s->seconds, .timed = s->timed});
	}
}

static void follow_lag(struct verdict_load *l, const struct verdict_load_sample *s)
{
	l->lag_age_s += (l->lag.served + s->served / 2) * s->seconds;
	sample_add(&l->lag, s);
	if (is_behind(&l->lag) && !has_sped_up(l, s))
		return;
	l->lag = (struct verdict_load_sample){0};
	l->lag_age_s = 0;
}

/* A full backend replies at a steady rate, so the mean age of its replies is half of the lag. New long polls end at a rising
 * rate, which gives a third, with a variance of 1/18 per reply. The mean must exceed that by three standard deviations. */
static bool is_rate_steady(const struct verdict_load *l)
{
	double excess = l->lag.served ? l->lag_age_s / l->lag.served / l->lag.seconds - 1.0 / 3 : 0;

	return excess > STEADY_EXCESS && excess * excess * l->lag.served > 3 * 3 / 18.0;
}

/* Long polls and ignored requests come in addition to the prompt replies. In a queue, late replies take their place.
 * At a known capacity, a short gap suffices. Otherwise two of three signs must agree. */
static bool is_gap_a_queue(const struct verdict_load *l)
{
	bool is_growing = is_clearly_behind(&l->gap) && is_rate_steady(l);
	bool lacks_prompt = l->missed >= EVIDENCE;
	double late_min = is_growing ? LATE_GROWING_MIN : LATE_MIN;

	if (l->published.state != MODEL_LOAD_NONE) /* this backend or a sibling has been full */
		late_min = 2;
	if (is_at_capacity(l) && l->gap.served >= 2 * EVIDENCE &&
	    l->gap.seconds > GAP_MIN_S + l->usual_us / 1e6)
		return true;
	return (timed_count(&l->gap) >= late_min) + is_growing + lacks_prompt >= 2;
}

/* Requests that lack a reply while the others are prompt are ignored. Otherwise they may be waiting. */
static void count_unanswered(struct verdict_load *l, const struct verdict_load_sample *s,
			     const struct model_load_context *c)
{
	double gain = due_count(s) < TOLERANCE * s->served ? 1 - TOLERANCE : 1 - FADING;

	l->backlog = MAX(0, l->backlog + due_count(s) - s->served);
	if (timed_count(&l->gap) || !prompt_count(l, s) || !c->share)
		return;
	l->backlog = 0;
	/* A sample with a small share says little about the region, so it has a small weight. */
	if (!l->ignored.seconds)
		l->ignored.seconds = c->share * s->seconds;
	l->ignored.count += gain * (s->requests - s->served - l->ignored.count);
	l->ignored.seconds += gain * (c->share * s->seconds - l->ignored.seconds);
}

void verdict_queue_detect(struct verdict_load *l, const struct verdict_load_sample *s,
			  const struct model_load_context *c)
{
	follow_lag(l, s);
	follow_gap(l, s);
	l->is_suspected = is_gap_a_queue(l);
	count_unanswered(l, s, c);
	l->last_rate = s->served / s->seconds;
}

/* A known queue lasts until most replies are prompt. A suspicion ends with any of its signs. */
bool verdict_queue_is_over(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	if (l->published.state == MODEL_LOAD_QUEUED)
		return 2 * prompt_count(l, s) > timed_count(s);
	return prompt_count(l, s) || !s->served ||
	       (!l->published.state && l->missed < EVIDENCE && !is_behind(s));
}
