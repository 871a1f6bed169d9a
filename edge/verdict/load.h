/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/load.h - estimates a backend's capacity, speed and demand from the first requests of its flows. PURE.
 *
 * Capacity  is the rate of replies while requests queue. That rate does not depend on the backend's share, so shares settle
 * Queue     late replies have taken the place of the prompt ones. Requests without a reply never show a queue by themselves
 * Recovery  after a hold, a measured capacity rises in steps, until a queue returns or the siblings' level is reached
 * Stall     a capacity far below the rate that was served before is withdrawn once, when replies are as fast as before
 * Units     rates are flows per second
 * Source    docs/adr/0031-published-capacity.md
 */
#ifndef EDGE_VERDICT_LOAD_H
#define EDGE_VERDICT_LOAD_H

#include "edge/model/outcomes.h"
#include "edge/model/load.h"

struct verdict_load_sample {
	double seconds, requests, served;
	double abroad;		     /* requests that came through another region's edge */
	double ignored;		     /* requests that need no reply; the estimator sets this */
	struct model_outcomes timed; /* only its reply times are used */
};

/* A ratio of two sums, in which older terms fade. */
struct verdict_mean {
	double count, seconds;
};

/* Starts as zeros, apart from `published` after a restart. */
struct verdict_load {
	struct model_load published;
	double usual_us,
		best_us;    /* the upper quartile of reply times without a queue, and its minimum */
	double timed_count; /* replies that went into it */
	double slowed_us;   /* its value when the backend turned out to be slow, or 0 */
	struct verdict_mean ignored; /* requests that get no reply, scaled to the whole region */
	double poll_s
		[DP_REPLY_BUCKETS]; /* time for which replies of each length count as long polls */
	double backlog; /* requests without a reply, since all replies were last prompt */
	struct verdict_load_sample lag; /* the samples since the replies fell behind the requests */
	double lag_age_s;		/* the sum of the ages of their replies */
	struct verdict_load_sample gap; /* the samples since the last prompt reply */
	double last_rate;		/* of replies, in the previous sample */
	double missed;	   /* prompt replies that would usually have been timed in them */
	bool is_suspected; /* of a queue */
	bool is_hasty;	   /* its replies have become so fast that they may be errors */
	struct verdict_load_sample span; /* seconds of a queue that are too few to judge yet */
	unsigned futile_spans;		 /* in a row, in which the queue told nothing new */
	unsigned signs;			 /* of a queue, in the spans before its first measurement */
	struct verdict_mean capacity, served, prompt, demand;
	double hold_s, wait_s; /* the length of the hold, and the time until the next step */
	double swamped_s;      /* time for which only its siblings have had a queue */
	bool has_risen;
	struct {
		struct model_load published;
		double served, usual_us;
		double timely_count; /* replies in a row that are as fast again */
	} before;		     /* a collapse of the capacity */
	double share[2];	     /* of the last two samples */
	double silent_s,
		busy_s; /* time since the last reply; time for which it still counts as busy */
};

/* Takes the counts of about one second. l->published changes only if the change matters. */
void verdict_load_step(struct verdict_load *l, const struct verdict_load_sample *sample,
		       const struct model_load_context *c);
/* The backend serves clients, but makes them wait. */
bool verdict_load_is_busy(const struct verdict_load *l);

#endif
