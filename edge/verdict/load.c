/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/load.h"

#include <sys/param.h>

#define EVIDENCE 10	/* late or missing replies that are too many for chance */
#define JITTER_US 10000 /* a scheduler causes smaller delays without any queue */
#define TOLERANCE 0.85	/* two rates with a higher ratio count as equal */
#define SPAN_MAX_S 3
#define FUTILE_SPANS 4 /* then the backend is slow rather than queued */
#define LONG_QUEUE 50  /* requests; at high rates, they wait for less than JITTER_US */
#define POLL_MEMORY_S 120
#define GAP_MIN_S 1.5	  /* without a prompt reply: two samples */
#define GAP_MAX_S 30	  /* then the clients have stopped sending quick requests */
#define LATE_MIN 7	  /* fewer late replies may be long polls that happen to get longer */
#define LATE_ALIKE_MIN 3  /* likewise, if they took about the same time */
#define HEADROOM 1.5	  /* the largest step up, and the assumed capacity over the served rate */
#define CAREFUL_STEP 1.08 /* near the measured capacity */
#define STEP_S 5
#define HOLD_MIN_S 30
#define HOLD_MAX_S 960
#define TIMED_MAX (8 * EVIDENCE) /* replies that the usual time remembers */
#define PROMPT_US 250000	 /* a longer usual time may have been learned during a queue */
#define SIGNS 4 /* confirm a mild queue; a span gives one, or two if many replies are missing */
#define HASTY_FACTOR 8
#define FADING 0.97 /* per sample, so a mean covers about 30 s */

static uint32_t to_fpm(double rate)
{
	return (uint32_t)MIN(60 * rate, UINT32_MAX);
}

static double rate_of(const struct verdict_mean *m)
{
	return m->seconds > 0 ? m->count / m->seconds : 0;
}

/* Does a Poisson count differ from its expectation by more than this part, and by more than 3.5 standard deviations? */
static bool differs(double count, double expected, double part)
{
	double square = (count - expected) * (count - expected);

	return square > 12 * MAX(count, expected) && square > part * part * expected * expected;
}

/* The mean starts again if the rate has clearly changed. */
static void mean_add(struct verdict_mean *m, double count, double seconds)
{
	double kept = differs(count, rate_of(m) * seconds, 1 - TOLERANCE) ? 0 : FADING;

	m->count = m->count * kept + count;
	m->seconds = m->seconds * kept + seconds;
}

static void sample_add(struct verdict_load_sample *sum, const struct verdict_load_sample *s)
{
	sum->seconds += s->seconds;
	sum->requests += s->requests;
	sum->ignored += s->ignored;
	sum->served += s->served;
	model_outcomes_add(&sum->timed, &s->timed);
}

static double count_before(const struct verdict_load_sample *s, size_t bucket)
{
	uint64_t count = 0;

	for (size_t i = 0; i < bucket; i++)
		count += s->timed.replies[i];
	return (double)count;
}

static double timed_count(const struct verdict_load_sample *s)
{
	return count_before(s, DP_REPLY_BUCKETS);
}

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
	double count = MIN(l->ignored_rate * c->share * s->seconds, s->requests);

	return 10 * count > s->requests ? count : 0;
}

/* The requests that would get a reply without a queue. */
static double due_count(const struct verdict_load_sample *s)
{
	return s->requests - s->ignored;
}

static bool is_behind(const struct verdict_load_sample *s)
{
	return s->served < TOLERANCE * due_count(s);
}

static bool is_clearly_behind(const struct verdict_load_sample *s)
{
	return is_behind(s) && differs(s->served, due_count(s), 0);
}

/* ---- without a queue */

static bool is_at_capacity(const struct verdict_load *l)
{
	return l->published.state == MODEL_LOAD_MEASURED &&
	       rate_of(&l->served) > TOLERANCE * rate_of(&l->capacity);
}

/* The usual time rises slowly, and hardly at all at full capacity, so that a growing queue does not become usual. */
static void learn_reply_time(struct verdict_load *l, const struct verdict_load_sample *s,
			     const struct model_load_context *c)
{
	double reply_us = model_reply_quantile_us(&s->timed, 75);
	double count = MIN(timed_count(s), EVIDENCE), gain;

	l->timed_count = MIN(l->timed_count + count, TIMED_MAX);
	gain = count / l->timed_count;
	if (!l->usual_us)
		l->usual_us = l->best_us = l->published.reply_us ? l->published.reply_us : reply_us;
	l->is_hasty = reply_us * HASTY_FACTOR < MIN(l->best_us, c->median_us);
	if (l->is_hasty)
		gain /= 64;
	else if (l->timed_count <= 4 * EVIDENCE && 2 * reply_us < l->usual_us)
		gain = MAX(gain, count / EVIDENCE / 2); /* the very first replies were outliers */
	else if (reply_us > MAX(l->usual_us, 3 * l->best_us) && is_at_capacity(l))
		gain = 0;
	l->usual_us += gain * MIN(reply_us - l->usual_us, l->usual_us / 4);
	l->best_us = l->timed_count < 4 * EVIDENCE ? l->usual_us : MIN(l->best_us, l->usual_us);
}

/* A full backend replies at a steady rate. The rate jumps when the first long polls end. */
static bool has_sped_up(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	return differs(s->served, l->last_rate * s->seconds, 1);
}

/* Adds the sample to the gap in the prompt replies, or begins another gap. In a queue, no reply is much faster than earlier ones. */
static void follow_gap(struct verdict_load *l, const struct verdict_load_sample *s)
{
	double prompt = prompt_count(l, s), part = timed_part(l, s);
	bool is_faster = timed_count(s) && 2 * model_reply_quantile_us(&s->timed, 1) <
						   model_reply_quantile_us(&l->gap.timed, 90);

	if (prompt || ((is_faster || l->gap.seconds > GAP_MAX_S) && !is_clearly_behind(&l->gap))) {
		mean_add(&l->prompt, MIN(l->gap.served + s->served, prompt / part),
			 l->gap.seconds + s->seconds);
		l->gap = (struct verdict_load_sample){0};
		l->missed = 0;
		for (size_t i = bucket_after(prompt_max_us(l)); i < DP_REPLY_BUCKETS; i++)
			l->gap.timed.replies[i] = s->timed.replies[i];
	} else if (s->served && !has_sped_up(l, s)) {
		sample_add(&l->gap, s);
		l->missed += MIN(part * MIN(rate_of(&l->prompt) * s->seconds, s->served),
				 EVIDENCE / 2.0);
	} else {
		l->gap.requests = l->gap.ignored = l->gap.served = 0;
		sample_add(&l->gap,
			   &(struct verdict_load_sample){.seconds = s->seconds, .timed = s->timed});
	}
	l->last_rate = s->served / s->seconds;
}

/* A queue makes all requests wait about equally long. Two late replies suffice if a sibling has been full. */
static bool has_many_late(const struct verdict_load *l)
{
	const struct model_outcomes *timed = &l->gap.timed;
	bool are_alike =
		model_reply_quantile_us(timed, 90) < 2 * model_reply_quantile_us(timed, 10);
	double needed = are_alike ? LATE_ALIKE_MIN : LATE_MIN;

	return timed_count(&l->gap) >= (l->published.state == MODEL_LOAD_NONE ? needed : 2);
}

/* Long polls and ignored requests come in addition to the prompt replies. In a queue, late replies take their place.
 * At a known capacity, a short gap suffices. Otherwise two of three signs must agree. */
static bool is_gap_a_queue(const struct verdict_load *l)
{
	bool is_growing = is_clearly_behind(&l->gap);
	bool lacks_prompt =
		l->missed >= (is_growing && timed_count(&l->gap) ? EVIDENCE / 2 : EVIDENCE);

	if (is_at_capacity(l) && l->gap.served >= 2 * EVIDENCE &&
	    l->gap.seconds > GAP_MIN_S + l->usual_us / 1e6)
		return true;
	return has_many_late(l) + is_growing + lacks_prompt >= 2;
}

static bool is_late(const struct verdict_load *l)
{
	return l->missed && timed_count(&l->gap);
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
	l->ignored_rate +=
		gain * ((s->requests - s->served) / s->seconds / c->share - l->ignored_rate);
}

/* If the backend has really lost capacity, the queue returns and the second measurement stands. */
static void undo_stall(struct verdict_load *l, const struct verdict_load_sample *s)
{
	struct model_load *p = &l->published;
	double reply_us = model_reply_quantile_us(&s->timed, 75);
	bool is_timely = reply_us < HEADROOM * l->before.usual_us + JITTER_US;

	if (p->state < MODEL_LOAD_MEASURED ||
	    p->capacity_fpm >= to_fpm(TOLERANCE * l->before.served)) {
		l->before.published = *p;
		l->before.served += (s->served / s->seconds - l->before.served) / EVIDENCE;
		l->before.usual_us = l->usual_us;
		return;
	}
	l->before.timely_count = is_timely ? l->before.timely_count + timed_count(s) : 0;
	if (l->before.timely_count < EVIDENCE / 2.0)
		return;
	p->state = l->before.published.state;
	p->capacity_fpm = l->before.published.capacity_fpm;
	l->capacity = (struct verdict_mean){p->capacity_fpm / 60.0, 1};
	l->usual_us = l->before.usual_us;
	l->wait_s = l->hold_s;
	l->before.served = l->before.timely_count = l->slowed_us = 0;
}

/* A single measurement may stem from a stall, so it is tested early if a full region or far stronger siblings need the room. */
static bool is_room_needed(const struct verdict_load *l, const struct model_load_context *c)
{
	double capacity_fpm = l->published.capacity_fpm;
	bool is_idle = to_fpm(4 * rate_of(&l->demand) * c->share) < capacity_fpm;

	if (l->hold_s > HOLD_MIN_S)
		return false;
	if (l->swamped_s > 3 * STEP_S)
		return 2 * capacity_fpm < c->level_fpm;
	return is_idle && c->excess_fpm * c->share > TOLERANCE * capacity_fpm;
}

/* Only more flows can show that a backend has recovered. */
static void raise_capacity(struct verdict_load *l, const struct verdict_load_sample *s,
			   const struct model_load_context *c)
{
	struct model_load *p = &l->published;
	double served = rate_of(&l->served), measured = rate_of(&l->capacity);
	bool has_recovered = l->usual_us < l->slowed_us / 2;
	bool is_needed = is_room_needed(l, c);
	bool is_near = !has_recovered && !is_needed && 3 * served > measured &&
		       served < HEADROOM * measured;

	/* Requests that still wait a little confirm the measurement. */
	if (is_near && model_reply_quantile_us(&s->timed, 10) > l->best_us + JITTER_US)
		l->wait_s = MAX(l->wait_s, 2 * STEP_S);
	l->wait_s -= s->seconds / (is_near && l->usual_us * TOLERANCE > l->best_us ? 8 : 1);
	if (has_recovered || is_needed)
		l->wait_s = MIN(l->wait_s, is_needed ? 2 : STEP_S);
	if (l->wait_s > 0)
		return;
	l->wait_s = STEP_S + (is_near ? MAX(STEP_S, 10 * EVIDENCE / served) : 0);
	l->has_risen = true;
	if (p->capacity_fpm >= TOLERANCE * c->level_fpm &&
	    p->capacity_fpm >= to_fpm(HEADROOM * served))
		p->state = MODEL_LOAD_ASSUMED;
	else
		p->capacity_fpm =
			to_fpm(p->capacity_fpm / 60.0 * (is_near ? CAREFUL_STEP : HEADROOM)) + 1;
}

static void assume_capacity(struct verdict_load *l, const struct model_load_context *c)
{
	struct model_load *p = &l->published;
	uint32_t assumed_fpm = to_fpm(HEADROOM * rate_of(&l->served));
	double expected = p->capacity_fpm / 60.0 / HEADROOM * l->served.seconds;

	l->hold_s *= FADING;
	p->state = c->has_measured ? MODEL_LOAD_ASSUMED : MODEL_LOAD_NONE;
	if (!c->has_measured)
		p->capacity_fpm = 0;
	else if (!l->is_hasty && !is_late(l) &&
		 l->served.count > CAREFUL_STEP * expected + 2 * EVIDENCE)
		p->capacity_fpm = assumed_fpm;
}

/* A backend counts as slow against most of its siblings, or against its own past. One sibling that fails quickly causes neither. */
static void publish_speed(struct verdict_load *l, const struct model_load_context *c)
{
	struct model_load *p = &l->published;
	double normal_us = MIN(c->median_us, MAX(l->best_us, c->fastest_us));
	double own_us = l->usual_us + JITTER_US, told_us = (double)p->reply_us + JITTER_US;
	double pct = MAX(1, 100 * (normal_us + JITTER_US) / own_us);

	if (l->timed_count < 4 * EVIDENCE)
		return;
	if (!p->reply_us || own_us > 1.4 * told_us || told_us > 1.4 * own_us)
		p->reply_us = (uint32_t)l->usual_us;
	if (!normal_us || pct > 75)
		p->speed_pct = 0;
	else if (p->speed_pct ? pct > 1.5 * p->speed_pct || 1.5 * pct < p->speed_pct : pct < 45)
		p->speed_pct = (uint8_t)pct;
}

/* ---- with a queue */

static void begin_queue(struct verdict_load *l)
{
	if (l->hold_s < HOLD_MIN_S / 2.0)
		l->hold_s = HOLD_MIN_S;
	else if (l->has_risen)
		l->hold_s = MIN(4 * l->hold_s, HOLD_MAX_S);
	l->has_risen = false;
	if (l->published.state != MODEL_LOAD_MEASURED && l->timed_count < TIMED_MAX)
		l->usual_us = l->best_us = MIN(l->usual_us, PROMPT_US);
	l->slowed_us = l->usual_us > l->slowed_us / 2 ? l->slowed_us : 0;
	l->capacity = (struct verdict_mean){0};
	l->published.state = MODEL_LOAD_QUEUED;
}

static void end_queue(struct verdict_load *l)
{
	l->is_suspected = false;
	l->gap = (struct verdict_load_sample){0};
	l->missed = l->futile_spans = l->signs = 0;
	if (l->published.state != MODEL_LOAD_QUEUED)
		return;
	l->published.state = MODEL_LOAD_MEASURED;
	l->backlog = l->published.queue_s = 0;
	l->published.capacity_fpm = to_fpm(rate_of(&l->capacity));
	l->wait_s = l->hold_s;
}

/* A backend that is slow without a queue serves just what it gets, so that rate is not its capacity. */
static bool is_saturated(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	double due = due_count(s), full = rate_of(&l->capacity) * s->seconds;

	return differs(s->served, due, 0) || MAX(s->served, due) > TOLERANCE * full ||
	       (due < TOLERANCE * s->served && HEADROOM * s->served > full);
}

static uint8_t queue_s(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	double waited_s = (model_reply_quantile_us(&s->timed, 50) - l->usual_us) / 1e6;

	if (!timed_count(s) && s->served) /* all stopwatches wait in the queue */
		waited_s = l->backlog * s->seconds / s->served;
	return (uint8_t)MAX(0, MIN(waited_s, MODEL_QUEUE_MAX_S));
}

/* A known queue lasts until most replies are prompt. A suspicion ends with any of its signs. */
static bool is_queue_over(const struct verdict_load *l, const struct verdict_load_sample *s)
{
	if (l->published.state == MODEL_LOAD_QUEUED)
		return 2 * prompt_count(l, s) > timed_count(s);
	return prompt_count(l, s) || !s->served || has_sped_up(l, s) ||
	       (!l->published.state && l->missed < EVIDENCE && !is_behind(s));
}

static void judge_span(struct verdict_load *l, const struct verdict_load_sample *s)
{
	struct model_load *p = &l->published;
	bool is_first = p->state != MODEL_LOAD_QUEUED, is_growing = is_behind(s);
	bool is_mild = 2 * s->served * (1 + l->usual_us / 1e6) >= due_count(s);
	bool is_draining = due_count(s) < TOLERANCE * s->served;

	if (is_queue_over(l, s)) {
		end_queue(l);
		return;
	}
	/* The queue of a pause or a burst may drain by itself. */
	if (is_first && is_draining)
		return;
	/* A few slow requests, or a rising rate of a slow service, look like a mild queue for a moment. */
	l->signs += is_growing && due_count(s) > s->served + EVIDENCE ? 2u : 1u;
	if (p->state < MODEL_LOAD_MEASURED && is_mild && l->signs < SIGNS)
		return;
	if (is_first)
		begin_queue(l);
	if (is_first || is_saturated(l, s)) {
		l->futile_spans = 0;
		p->queue_s = MAX(p->queue_s, queue_s(l, s));
		mean_add(&l->capacity, MAX(s->served, 1), s->seconds);
		if (is_first ||
		    differs(l->capacity.count, p->capacity_fpm / 60.0 * l->capacity.seconds, 0.1))
			p->capacity_fpm = to_fpm(rate_of(&l->capacity));
	} else if (++l->futile_spans < FUTILE_SPANS) {
		p->capacity_fpm =
			(uint32_t)(TOLERANCE * p->capacity_fpm); /* a queue would now drain */
	} else {
		l->slowed_us = l->usual_us =
			MAX(l->usual_us, model_reply_quantile_us(&s->timed, 75));
		end_queue(l);
	}
}

static void watch_queue(struct verdict_load *l, const struct verdict_load_sample *s)
{
	sample_add(&l->span, s);
	if (l->span.requests + l->span.served < 2 * EVIDENCE && l->span.seconds < SPAN_MAX_S)
		return;
	if (l->published.state < MODEL_LOAD_MEASURED && l->span.seconds < l->usual_us / 1e6)
		return;
	judge_span(l, &l->span);
	l->span = (struct verdict_load_sample){0};
}

/* ---- every second */

/* Without a queue, a sudden excess of unanswered requests does not raise the demand. */
static double wanted_count(const struct verdict_load *l, const struct verdict_load_sample *s,
			   const struct model_load_context *c)
{
	if (l->is_suspected || !differs(s->served, due_count(s), 0))
		return due_count(s);
	return MIN(due_count(s), MAX(s->served, rate_of(&l->demand) * c->share * s->seconds));
}

/* While the tables change anyway, a small correction of the demand costs nothing. */
static void publish_demand(struct verdict_load *l, const struct verdict_load_sample *s,
			   const struct model_load_context *c, bool is_changing)
{
	struct model_load *p = &l->published;
	double wanted = wanted_count(l, s, c);
	double imported = MIN(s->abroad * wanted / MAX(s->requests, 1),
			      2 * c->excess_fpm / 60 * c->share * s->seconds);
	double least = MIN(c->share, MIN(l->share[0], l->share[1]));

	/* Just after a change, the edges may still use another share. */
	if (least > TOLERANCE * MAX(c->share, MAX(l->share[0], l->share[1])))
		mean_add(&l->demand, MAX(0, wanted - imported), c->share * s->seconds);
	l->share[1] = l->share[0] ? l->share[0] : c->share;
	l->share[0] = c->share;
	if (!c->has_overflow || !p->state)
		p->demand_fpm = 0;
	else if (is_changing ||
		 differs(l->demand.count, p->demand_fpm / 60.0 * l->demand.seconds, 0.04))
		p->demand_fpm = to_fpm(rate_of(&l->demand));
}

void verdict_load_step(struct verdict_load *l, const struct verdict_load_sample *sample,
		       const struct model_load_context *c)
{
	struct verdict_load_sample without_polls = *sample, *s = &without_polls;
	struct model_load *p = &l->published;
	bool was_queued = p->state == MODEL_LOAD_QUEUED;

	if (p->state >= MODEL_LOAD_MEASURED && !l->hold_s) { /* edged has restarted */
		l->capacity = (struct verdict_mean){p->capacity_fpm / 60.0, 1};
		l->wait_s = l->hold_s = HOLD_MIN_S;
		p->state = MODEL_LOAD_MEASURED;
		p->queue_s = 0;
	}
	mean_add(&l->served, s->served, s->seconds);
	/* In an overloaded service, first replies that are far slower than a sibling's have waited. */
	if (c->has_measured && l->timed_count < TIMED_MAX && !l->slowed_us &&
	    l->usual_us > 4.0 * MAX(2 * PROMPT_US, c->fastest_us)) {
		l->usual_us = l->best_us = MAX(PROMPT_US, c->fastest_us);
		l->missed = EVIDENCE;
	}
	s->ignored = ignored_count(l, s, c);
	remove_long_polls(l, s);
	if (timed_count(s) && !l->is_suspected)
		learn_reply_time(l, s, c);
	if (l->is_suspected) {
		watch_queue(l, s);
	} else {
		follow_gap(l, s);
		l->is_suspected = is_gap_a_queue(l);
		count_unanswered(l, s, c);
		if (l->usual_us)
			publish_speed(l, c);
	}
	if (!l->is_suspected && !l->is_hasty)
		undo_stall(l, s);
	if (!l->is_suspected && p->state < MODEL_LOAD_MEASURED)
		assume_capacity(l, c);
	else if (!l->is_suspected && !l->is_hasty)
		raise_capacity(l, s, c);
	publish_demand(l, s, c, was_queued != (p->state == MODEL_LOAD_QUEUED));
	l->swamped_s = c->is_swamped && !l->is_suspected ? l->swamped_s + s->seconds : 0;
	l->silent_s = s->served ? 0 : l->silent_s + s->seconds;
	l->busy_s = l->is_suspected || is_late(l) || is_behind(&l->gap) ? STEP_S
									: l->busy_s - s->seconds;
}

bool verdict_load_is_busy(const struct verdict_load *l)
{
	return l->busy_s > 0 && l->silent_s < SPAN_MAX_S && l->usual_us;
}
