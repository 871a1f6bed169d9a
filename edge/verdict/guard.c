/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/guard.h"

#include <sys/param.h>

#define EVIDENCE_MIN 25 /* five standard deviations, squared: a guard makes thousands of tests */
#define EVENTS_MIN 12	/* on each side of a total outage, so many give about that evidence */
#define PACKETS_PER_FLOW 10 /* so that a few short connections are not much traffic */
#define FAILED_RISE 0.05    /* in the share of flows */
#define SLOW_RISE 0.25	    /* in the share of replies */
#define SLOW_SHIFT 2	    /* classes, which is four times as slow */
#define DROPPED_LOSS 0.2    /* of the wanted packets */
#define ADDRESS_LOSS 0.3    /* below the share of one of two equal addresses */
#define COLLAPSE_LOSS 0.75
#define RETRY_TIMES 4	 /* more unserved flows for each lost one are not retries */
#define BURST_TIMES 4	 /* a limit so far above the average rate drops nothing */
#define FLOOD_MARGIN 1.5 /* a flood may grow while it is dropped */

struct comparison {
	const struct guard_facts *facts;
	const double *before, *after;
	bool is_late;  /* the service has been well since the change */
	bool is_onset; /* `after` is the whole service's traffic, and begins with the change */
};

struct finding {
	enum { WELL, UNKNOWN, WORSE } is;
	double before, after, evidence;
};

void verdict_guard_add(struct guard_counts *sum, const struct guard_counts *more, double factor)
{
	for (size_t i = 0; i < GUARD_COUNTS; i++)
		sum->n[i] += factor * more->n[i];
}

static double rate(const double *n, enum guard_count count)
{
	return n[GUARD_SECONDS] > 0 ? n[count] / n[GUARD_SECONDS] : 0;
}

static double rise(const struct comparison *c, enum guard_count count)
{
	return rate(c->after, count) - rate(c->before, count);
}

struct share {
	double part, all;
};

/* The two-proportion z-test. A flow and its outcome may fall into different steps, so the shares are clamped. */
static struct finding compare_shares(struct share before, struct share after, double rise_min)
{
	if (before.all <= 0 || after.all <= 0)
		return (struct finding){.is = UNKNOWN};
	double p = MIN(MAX(before.part / before.all, 0), 1);
	double q = MIN(MAX(after.part / after.all, 0), 1);
	double mean = (p * before.all + q * after.all) / (before.all + after.all);

	if (q - p <= rise_min)
		return (struct finding){.is = WELL};
	return (struct finding){WORSE, 100 * p, 100 * q,
				(q - p) * (q - p) /
					(mean * (1 - mean) * (1 / before.all + 1 / after.all))};
}

static struct finding only_if(bool holds, struct finding f)
{
	return holds || f.is == UNKNOWN ? f : (struct finding){.is = WELL};
}

static struct finding certain(bool is_worse, unsigned int before, unsigned int after)
{
	return (struct finding){is_worse ? WORSE : WELL, before, after, EVIDENCE_MIN};
}

/* A single request may be a port scan. */
bool verdict_guard_is_used(unsigned int ongoing, unsigned int finished)
{
	return ongoing || finished > 1;
}

static struct finding find_removed(const struct comparison *c)
{
	const struct guard_facts *f = c->facts;

	return certain(verdict_guard_is_used(f->ongoing, f->finished), f->ongoing + f->finished, 0);
}

static struct finding find_off_air(const struct comparison *c)
{
	const struct guard_facts *f = c->facts;

	return certain(f->now.announced < MIN(f->before.announced, f->now.vips),
		       f->before.announced, f->now.announced);
}

static struct finding find_backends(const struct comparison *c)
{
	const struct guard_facts *f = c->facts;

	return certain(f->has_new_backends && f->before.announced &&
			       f->now.failing > f->before.failing,
		       f->before.failing, f->now.failing);
}

static struct share dropped(const double *n)
{
	return (struct share){n[GUARD_LIMITED], n[GUARD_LIMITED] + n[GUARD_PASSED]};
}

/* A limit may drop floods, unserved traffic and additional traffic. A ban may drop anything, as long as another client is left. */
static struct finding find_dropped(const struct comparison *c)
{
	const double *whole = c->facts->whole.n;
	double served = whole[GUARD_ANSWERED] > 0 && whole[GUARD_FLOWS] > 0
				? MAX(whole[GUARD_SERVED], 0) / whole[GUARD_FLOWS]
				: 1;
	double before_pps = rate(c->before, GUARD_PASSED), after_pps = rate(c->after, GUARD_PASSED);
	double wanted_pps = MIN(before_pps - rate(c->before, GUARD_FLOOD), before_pps * served);
	double unwanted_pps = before_pps - wanted_pps + rate(c->before, GUARD_LIMITED);
	double excess_pps = rate(c->after, GUARD_LIMITED) - FLOOD_MARGIN * unwanted_pps;
	double loss = wanted_pps * c->before[GUARD_SECONDS] >= 1 ? 1 - after_pps / wanted_pps : 0;
	bool is_deserted = loss >= 1 && c->after[GUARD_FLOWS] <= 0 && !c->facts->has_blind_edge;
	/* Earlier rules may drop packets too, and their clients come and go. */
	bool is_cause =
		c->facts->has_new_limits && !(c->is_late && c->before[GUARD_LIMITED] >= 1) &&
		BURST_TIMES * (after_pps + rate(c->after, GUARD_LIMITED)) >= c->facts->limit_pps;
	/* A packet counts twice as passed if its worker is another edge, but only once as dropped. */
	bool is_too_low = (loss > DROPPED_LOSS && 2 * excess_pps > DROPPED_LOSS * wanted_pps) ||
			  (c->is_onset && loss > COLLAPSE_LOSS);

	return only_if((is_cause && is_too_low) ||
			       (c->facts->has_new_bans && c->is_onset && is_deserted),
		       compare_shares(dropped(c->before), dropped(c->after), 0));
}

static struct share refused(const double *n)
{
	return (struct share){n[GUARD_REFUSED] + n[GUARD_UNROUTED],
			      n[GUARD_FLOWS] + n[GUARD_UNROUTED]};
}

static struct finding find_refused(const struct comparison *c)
{
	return only_if(rise(c, GUARD_REFUSED) + rise(c, GUARD_UNROUTED) >
			       FAILED_RISE * rate(c->before, GUARD_FLOWS),
		       compare_shares(refused(c->before), refused(c->after), FAILED_RISE));
}

static struct share unserved(const double *n)
{
	return (struct share){n[GUARD_FLOWS] - n[GUARD_SERVED], n[GUARD_FLOWS]};
}

/* Floods and one-way flows also raise the share, so unserved flows must have replaced served ones. */
static struct finding find_unserved(const struct comparison *c)
{
	double fewer_served = -rise(c, GUARD_SERVED);
	double more_unserved = rise(c, GUARD_FLOWS) + fewer_served;
	bool is_flood = more_unserved > RETRY_TIMES * fewer_served &&
			fewer_served < COLLAPSE_LOSS * rate(c->before, GUARD_SERVED);

	return only_if(!is_flood && MIN(fewer_served, more_unserved) >
					    FAILED_RISE * rate(c->before, GUARD_FLOWS),
		       compare_shares(unserved(c->before), unserved(c->after), 2 * FAILED_RISE));
}

static struct finding find_slow(const struct comparison *c)
{
	struct finding worst = {.is = WELL};

	for (size_t i = GUARD_SLOW + SLOW_SHIFT; i < GUARD_COUNTS; i++) {
		struct finding f = compare_shares(
			(struct share){c->before[i - SLOW_SHIFT], c->before[GUARD_TIMED]},
			(struct share){c->after[i], c->after[GUARD_TIMED]}, SLOW_RISE);

		if (f.evidence >= worst.evidence)
			worst = f;
	}
	return worst;
}

static struct finding find_vanished(const struct comparison *c)
{
	const struct guard_facts *f = c->facts;
	enum guard_count count = f->has_blind_edge ? GUARD_FLOWS : GUARD_PASSED;
	double before = rate(c->before, count), after = rate(c->after, count);
	double loss = before > 0 ? 1 - after / before : 0;
	bool is_limited = f->has_new_limits && PACKETS_PER_FLOW * before >= f->limit_pps;
	bool is_hidden = f->has_blind_edge &&
			 ((is_limited && loss > COLLAPSE_LOSS) || (f->has_new_bans && loss >= 1));

	if (!c->is_onset || !(is_hidden || (f->has_lost_address && loss > ADDRESS_LOSS)))
		return (struct finding){.is = WELL};
	/* The z-test for two Poisson rates. */
	return (struct finding){WORSE, before, after,
				(before - after) * (before - after) * c->before[GUARD_SECONDS] *
					c->after[GUARD_SECONDS] /
					(c->before[count] + c->after[count])};
}

static struct finding (*const rules[GUARD_HARMS])(const struct comparison *c) = {
	[GUARD_HARM_REMOVED] = find_removed,   [GUARD_HARM_OFF_AIR] = find_off_air,
	[GUARD_HARM_BACKENDS] = find_backends, [GUARD_HARM_DROPPED] = find_dropped,
	[GUARD_HARM_REFUSED] = find_refused,   [GUARD_HARM_UNSERVED] = find_unserved,
	[GUARD_HARM_SLOW] = find_slow,	       [GUARD_HARM_VANISHED] = find_vanished,
};

struct guard_verdict verdict_guard(struct guard_record *r, const struct guard_facts *f,
				   const struct guard_counts *step)
{
	if (++r->steps >= GUARD_ONSET_STEPS)
		verdict_guard_add(&r->after, step, 1);
	for (enum guard_harm harm = GUARD_HARM_REMOVED; harm < GUARD_HARMS; harm++) {
		struct guard_streak *s = &r->streak[harm];
		struct comparison c = {f, r->before.n, step->n, s->is_late,
				       !r->is_region && !s->is_late};
		struct finding found = rules[harm](&c);

		if (found.is == WELL) {
			*s = (struct guard_streak){.is_late = r->steps >= GUARD_ONSET_STEPS};
			continue;
		}
		s->steps += found.is == WORSE;
		verdict_guard_add(&s->sum, step, 1);
		c.after = s->sum.n;
		struct finding all = rules[harm](&c);

		/* A removal does not heal by waiting. The figures are those of the latest step. */
		if (found.is == WORSE && all.evidence >= EVIDENCE_MIN &&
		    (s->steps >= GUARD_STREAK_STEPS || harm == GUARD_HARM_REMOVED))
			return (struct guard_verdict){harm, found.before, found.after};
	}
	return (struct guard_verdict){.harm = GUARD_HARMLESS};
}

static bool is_enough(const double *n)
{
	return MAX(n[GUARD_FLOWS], n[GUARD_PASSED] / PACKETS_PER_FLOW) >= EVENTS_MIN;
}

bool verdict_guard_has_traffic(const struct guard_record *r)
{
	return is_enough(r->before.n) && is_enough(r->after.n);
}
