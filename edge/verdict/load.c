/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/load.h"

#include <sys/param.h>

#include "edge/verdict/load_internal.h"

#define SPAN_MAX_S 3
#define FUTILE_SPANS 4	  /* then the backend is slow rather than queued */
#define HEADROOM 1.5	  /* the largest step up, and the assumed capacity over the served rate */
#define CAREFUL_STEP 1.08 /* near the measured capacity */
#define STEP_S 5
#define HOLD_MIN_S 30
#define HOLD_MAX_S 960
#define SIGNS 4 /* confirm a mild queue; a span gives one, or two if many replies are missing */
#define HASTY_FACTOR 8

static uint32_t to_fpm(double rate)
{
	return (uint32_t)MIN(60 * rate, UINT32_MAX);
}

/* ---- without a queue */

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

static bool is_late(const struct verdict_load *l)
{
	return l->missed && timed_count(&l->gap);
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

static void judge_span(struct verdict_load *l, const struct verdict_load_sample *s)
{
	struct model_load *p = &l->published;
	bool is_first = p->state != MODEL_LOAD_QUEUED, is_growing = is_behind(s);
	bool is_mild = 2 * s->served * (1 + l->usual_us / 1e6) >= due_count(s);
	bool is_draining = due_count(s) < TOLERANCE * s->served;

	if (verdict_queue_is_over(l, s)) {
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

/* Without late replies, a sudden excess of unanswered requests does not raise the demand. */
static double wanted_count(const struct verdict_load *l, const struct verdict_load_sample *s,
			   const struct model_load_context *c)
{
	bool may_be_queued = l->is_suspected || (is_late(l) && timed_count(&l->gap) > 1);

	if (may_be_queued || !differs(s->served, due_count(s), 0))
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
	verdict_queue_filter(l, s, c);
	if (timed_count(s) && !l->is_suspected)
		learn_reply_time(l, s, c);
	if (l->is_suspected) {
		watch_queue(l, s);
	} else {
		verdict_queue_detect(l, s, c);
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
