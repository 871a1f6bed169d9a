/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/share.h"

#include <math.h>
#include <sys/param.h>

#define LASTING_MS 2000u /* between the first and the last span of a shortfall */
#define LULL_MS 6000u	 /* likewise, if it may be a lull or a narrow path */
#define LASTING_SPANS 3u
#define BYSTANDER_MS 8000u /* another client that was served delays a fault for so long */
#define YIELDED_FLOWS 4	   /* in one span; twice the usual number */
#define BURST_FACTOR 3	   /* a span with so many times the flows of all others has a burst */
#define BURST_SPANS 2u	   /* that one burst can fall into */
#define PRECEDING_SPANS 6u
#define POLL_RUN_SPANS 5u /* chance rarely fills so many in a row with long polls alone */

#define BELOW 0.7f     /* replaces VERDICT_CLEAN_BELOW if junk or long polls make the share vary */
#define FAR_BELOW 0.4f /* likewise, if no sibling confirms it */
#define PARTIAL_MARGIN 1.4f
#define RISEN 1.5f
#define RISE_EVIDENCE 3
#define RESTORED 0.8f
#define RESTORED_FLOWS 5
#define SHARE_MAX 0.97f /* the best port leaves a flow unserved now and then */
#define SHARE_NEVER 0.94f
#define SHARE_CLEAN 0.9f
#define SHARE_LOW 0.6f
#define OTHERS_SHARE_MAX 0.7f /* of the flows; above it, no client stands out */
/* Late replies are independent of the present requests, so either may come next. */
#define SHARE_SLOW 0.5f
#define DOUBT_EVIDENCE 6   /* two flows, at a port that has served all */
#define PROOF_EVIDENCE 10  /* three */
#define CLEAR_EVIDENCE 40  /* for a share between FAR_BELOW and BELOW */
#define HEIR_EVIDENCE 7.5f /* siblings often fail together */
#define OTHERS_EVIDENCE 4  /* more than one */
#define RETRY_EVIDENCE 2   /* one */
#define LOSS_EVIDENCE 2	   /* two standard deviations in the number of served flows */

/* ---- evidence */

static float tolerated_share(float expected)
{
	return (expected >= SHARE_CLEAN ? VERDICT_CLEAN_BELOW : BELOW) * expected;
}

/* This is the logarithm of the likelihood ratio of two binomial distributions. */
static float divergence(float served, float asked, float expected)
{
	float lost = asked - served;

	return (served > 0 ? served * logf(served / asked / expected) : 0) +
	       (lost > 0 ? lost * logf(lost / asked / (1 - expected)) : 0);
}

float verdict_share_evidence(const struct verdict_share *s, float expected)
{
	expected = MIN(expected, SHARE_MAX);
	return s->served < tolerated_share(expected) * s->asked
		       ? divergence(s->served, s->asked, expected)
		       : 0;
}

bool verdict_share_is_own_loss(const struct verdict_share *s)
{
	return s->is_loss && (!s->is_inherited || s->loss_evidence >= LOSS_EVIDENCE);
}

bool verdict_share_is_proven(const struct verdict_share *s, bool may_be_moderate)
{
	return s->is_lasting && s->is_loss && s->is_witnessed &&
	       (!s->served || s->is_inherited || s->loss_evidence >= LOSS_EVIDENCE) &&
	       (s->served <= FAR_BELOW * s->expected * s->asked ||
		(may_be_moderate && s->is_clear_loss)) &&
	       s->evidence >= (s->is_inherited ? HEIR_EVIDENCE : PROOF_EVIDENCE);
}

/* The newest spans, and everything before them. */
struct window {
	struct verdict_counts counts, before;
	struct verdict_counts newest; /* of LASTING_SPANS spans, whether due or not */
	float waiting;		      /* flows that are not due yet; `counts` leaves them out */
	float unshared;	      /* due flows that are too young to show in the siblings' shares */
	float witnessed;      /* flows that are known to be usual requests */
	float lost_max;	      /* the most of them that one span has left unserved */
	float strangers;      /* flows without a witness */
	bool has_new_witness; /* in the spans of `newest` */
	bool is_ongoing;      /* the newest span is short */
	bool is_mixed;	      /* a flow was served before the last short span */
	float seconds;	      /* of all its spans */
	float onset;	      /* unserved flows of `before` with which the fall may have begun */
	float kept_seconds;   /* each weighted by the share of flows that the port has kept */
	size_t span_count;
	float spans, spans_before;	       /* as a measure of time with traffic */
	unsigned short_spans, witnessed_spans; /* of those that are due */
	uint64_t first_ms, last_short_ms;
	float legacy, growth; /* see verdict_history_judge() */
};

static struct window empty_window(const struct verdict_history *h)
{
	struct window w = {.before = h->past, .spans_before = h->past_spans + (float)h->span_count};

	for (size_t i = 0; i < h->span_count; i++)
		verdict_counts_add(&w.before, &h->span[i].counts, 1);
	return w;
}

static void widen(struct window *w, const struct verdict_span *s, uint64_t now_ms)
{
	struct verdict_counts c = s->counts;
	float kept = 0; /* the part of its flows that the port has not yielded */
	float witnessed;

	verdict_counts_add(&w->before, &c, -1);
	w->spans_before--;
	w->seconds += c.seconds;
	if (now_ms - s->at_ms < VERDICT_DUE_MS)
		c.asked = MIN(c.asked, c.served);
	if (c.asked > 0) {
		kept = s->is_yielding ? MAX(1 - YIELDED_FLOWS / s->counts.asked, 0.5f) : 1;
		w->kept_seconds += c.seconds * (1 - s->yielded);
	}
	c.seconds *= kept;
	verdict_counts_add(&w->counts, &c, 1);
	w->waiting += s->counts.asked - c.asked;
	w->unshared += now_ms - s->at_ms < VERDICT_RECENT_MS ? c.asked : 0;
	w->is_mixed |= c.served && w->last_short_ms;
	w->spans += kept;
	witnessed = fminf(s->usual, c.asked);
	w->witnessed += witnessed;
	w->lost_max = fmaxf(w->lost_max, witnessed - c.served);
	w->strangers += fmaxf(c.asked - s->witnesses, 0);
	w->first_ms = s->at_ms;
	if (w->span_count < LASTING_SPANS) {
		verdict_counts_add(&w->newest, &s->counts, 1);
		w->has_new_witness |= s->usual > 0;
	}
	if (!w->span_count++)
		w->is_ongoing = verdict_counts_are_short(&s->counts);
	if (!verdict_counts_are_short(&c))
		return;
	w->short_spans++;
	w->witnessed_spans += verdict_span_is_witnessed(s);
	w->last_short_ms = w->last_short_ms ?: s->at_ms;
}

/* A fall begins where flows were still served. Otherwise any run of junk would look like one. */
static float preceding_share(const struct verdict_history *h, size_t first)
{
	struct verdict_counts sum = {0};

	if (first < h->span_count && h->span[first].counts.served)
		first++; /* the fall may have begun in it */
	for (size_t i = first; i < MIN(h->span_count, first + PRECEDING_SPANS); i++)
		verdict_counts_add(&sum, &h->span[i].counts, 1);
	/* One reply may lie in the span after its request. */
	return sum.asked > sum.served + 1 ? sum.served / sum.asked : 1;
}

static bool has_outlasted_polls(const struct verdict_history *h, uint64_t since_ms, uint64_t now_ms)
{
	return now_ms >= MAX(since_ms, h->asking_ms) + h->longest_wait_ms + VERDICT_PAUSE_MS;
}

/* Only prompt replies can be expected, unless the application gives hardly any, or its late replies have stopped too. */
static float expected_share(const struct verdict_history *h, const struct window *w,
			    uint64_t now_ms)
{
	const struct verdict_counts *c = &w->before;
	float asked = MAX(c->asked, c->served), prompt = c->served - c->late;
	float with_late, share;

	if (c->served < 0.5f)
		return 0;
	with_late = w->counts.served ? 0 : MIN(c->served / asked, SHARE_SLOW);
	if (10 * prompt < c->served)
		return has_outlasted_polls(h, 0, now_ms) ? with_late : 0;
	/* A short past shows that the port serves, but not how well. */
	share = fminf(prompt / (w->counts.served ? asked + 1 : asked),
		      preceding_share(h, w->span_count));
	return c->late && has_outlasted_polls(h, h->served_ms, now_ms) ? MAX(share, with_late)
								       : share;
}

static bool may_have_polls(const struct window *w)
{
	float prompt = w->before.served - w->before.late;

	return 10 * prompt >= w->before.served && prompt < SHARE_NEVER * w->before.asked;
}

/* A brief past may be one burst, so it predicts only a small multiple of its own flows. */
static float served_at_former_rate(const struct window *w, float seconds)
{
	float past_s = MAX(w->before.seconds, 1);

	return w->before.served * fminf(seconds / past_s, MAX(past_s, 2));
}

/* How many flows the port would have served in the window at its former rate. Pauses lower that rate only for a port that
 * still serves, so that a mute one is found soon even if it has had few clients. */
static float served_before(const struct window *w)
{
	if (w->counts.served)
		return served_at_former_rate(w, w->counts.seconds);
	return w->before.served / MAX(w->spans_before, 1) * w->spans;
}

/* Clients come at random, so this is the logarithm of the likelihood ratio of two Poisson distributions. */
static float loss_evidence(const struct window *w)
{
	float served = w->counts.served, usual = served_at_former_rate(w, w->kept_seconds);

	if (served >= usual)
		return 0;
	return usual - served + (served > 0 ? served * logf(served / usual) : 0);
}

/* Do added flows explain at least a third of the shortfall? */
static bool has_added_flows(const struct window *w)
{
	float scale = w->kept_seconds / MAX(w->before.seconds, 1);
	float added = w->counts.asked - scale * w->before.asked;
	float missing = scale * w->before.served - w->counts.served;

	return 2 * added > missing;
}

/* Do the newest flows fall short too, without faring clearly better than those of the whole window? */
static bool is_still_short(const struct window *w, float expected)
{
	float asked = w->newest.asked, served = w->newest.served - w->newest.late;
	float share = w->counts.served / w->counts.asked;

	if (!w->is_mixed || !w->is_ongoing || served >= tolerated_share(expected) * asked)
		return false;
	return served <= RISEN * share * asked || divergence(served, asked, share) < RISE_EVIDENCE;
}

/* If no more flows go unserved than before, the other clients may only have stopped arriving.
 * A window with served flows can also cover such a lull, if clearly fewer flows have come. */
static bool may_be_lull(const struct window *w)
{
	float scale = w->kept_seconds / MAX(w->before.seconds, 1);
	float prompt = scale * (w->before.served - w->before.late);
	float usual = MAX(scale * (w->before.asked - w->onset), prompt), unserved = usual - prompt;
	float added = w->counts.asked - (w->counts.served - w->counts.late) - unserved;

	if (2 * prompt <= unserved || added >= fminf(3 * sqrtf(unserved), prompt / 2))
		return false;
	return !w->counts.served || w->counts.asked < usual - 3 * sqrtf(usual);
}

/* Junk between two witnesses is taken for their flows. A few missing ones therefore say nothing, and amid strangers neither do
 * those of a single span. */
static bool are_witnesses_short(const struct window *w, float expected)
{
	float witnessed = w->witnessed - fminf(w->lost_max, w->strangers);
	/* Long polls are usual requests too, so a port that has them must serve far fewer. */
	float share_max = expected >= SHARE_CLEAN ? tolerated_share(expected) : FAR_BELOW;

	return w->has_new_witness && w->counts.served < share_max * witnessed &&
	       divergence(w->counts.served, witnessed, SHARE_MAX) >= OTHERS_EVIDENCE;
}

static struct verdict_share describe(const struct window *w, float expected, uint64_t now_ms)
{
	const struct verdict_counts *c = &w->counts;
	bool is_like_lull = may_be_lull(w);
	uint64_t lasting_ms = is_like_lull ? LULL_MS : LASTING_MS;
	unsigned spans_min = may_have_polls(w) ? POLL_RUN_SPANS : 2;
	struct verdict_share s = {
		.asked = c->asked,
		.served = c->served,
		.expected = expected,
		.since_ms = w->first_ms,
		.is_lasting = w->short_spans >= LASTING_SPANS &&
			      (!c->served || is_still_short(w, expected)) &&
			      w->last_short_ms - w->first_ms >= lasting_ms &&
			      now_ms - w->last_short_ms <= VERDICT_PAUSE_MS,
		.may_be_lull = is_like_lull,
		.is_slow = 2 * c->late > c->served,
		.keeps_pace = c->missed && c->served + c->missed >= BELOW * served_before(w),
		.may_have_polls = may_have_polls(w),
		.has_brief_past = (w->before.served < RESTORED_FLOWS),
		.is_witnessed = c->served ? are_witnesses_short(w, expected)
					  : w->witnessed_spans >= MIN(w->short_spans, spans_min)};

	/* A few earlier long polls must not make a new burst of junk look lasting. */
	s.is_lasting &= s.is_witnessed || w->legacy || 3 * w->unshared <= 2 * c->asked;
	s.evidence = verdict_share_evidence(&s, expected);
	return s;
}

/* An application that has stopped taking requests may still end its earlier long polls, but only those that were waiting, and only
 * at the rate at which they came. A slowed one serves as many flows as before, and most of any that it has gained. */
static bool has_old_polls(const struct verdict_history *h, const struct window *w)
{
	const struct verdict_counts *c = &w->counts, *before = &w->before;
	const struct verdict_span *previous = h->span + w->span_count, *first = previous - 1;
	float halfway = (1 + before->late / MAX(before->served, 1)) / 2;
	float waited = before->asked - (before->served - before->late);
	float polls = waited / MAX(before->seconds, 1) * w->seconds;
	float due = fmaxf(served_before(w), RESTORED * c->asked);

	if (!may_have_polls(w) || c->late > first->backlog ||
	    c->served >= MAX(halfway, RESTORED) * due)
		return false;
	if (c->served > c->late)
		return c->late <= polls + 2 * sqrtf(polls);
	/* Unless a prompt reply precedes the window, these may be the first replies of a slowed application. */
	return w->span_count < h->span_count && previous->counts.served > previous->counts.late;
}

/* If more flows come than chance explains, the additional ones may be junk. Only the former number is then expected to be served,
 * unless they come from a failed sibling. */
static struct verdict_share describe_fall(const struct verdict_history *h, const struct window *w,
					  uint64_t now_ms)
{
	float expected = expected_share(h, w, now_ms);
	float beside_junk = MAX(served_before(w) / w->counts.asked, w->legacy);
	float usual = w->before.asked / MAX(w->before.seconds, 1) * w->counts.seconds;
	/* The usual number is an estimate too, and a short past makes it less certain. */
	float variance = usual * (1 + fminf(usual / MAX(w->before.asked, 1), 1));
	bool is_plain_loss =
		w->counts.asked < usual + 2 * sqrtf(variance) && loss_evidence(w) >= LOSS_EVIDENCE;
	struct verdict_share s = describe(
		w, beside_junk < RESTORED * expected && !is_plain_loss ? beside_junk : expected,
		now_ms);

	s.has_more_flows = s.expected < expected;
	s.is_loss = s.evidence >= DOUBT_EVIDENCE;
	if (!s.is_loss)
		s = describe(w, expected, now_ms);
	s.loss_evidence = loss_evidence(w);
	s.may_have_junk = has_added_flows(w);
	s.is_clear_loss = s.evidence >= CLEAR_EVIDENCE && expected >= SHARE_CLEAN &&
			  !w->counts.late && s.served < BELOW * fminf(served_before(w), s.asked);
	/* A share that was low already stays low, so that the siblings can judge it. */
	if (s.evidence >= DOUBT_EVIDENCE &&
	    (expected >= BELOW * SHARE_LOW || !s.served || s.is_witnessed))
		s.shortfall = VERDICT_SHARE_FELL;
	return s;
}

static struct verdict_share judge_window(const struct verdict_history *h, struct window w,
					 uint64_t now_ms)
{
	const struct verdict_span *previous = h->span + w.span_count;

	if (w.span_count < h->span_count && previous->counts.served)
		w.onset = MAX(previous->counts.asked - previous->counts.served, 0);
	if (has_old_polls(h, &w)) {
		w.counts.served -= w.counts.late;
		w.counts.late = 0;
	}
	w.before.seconds /= w.growth;
	w.spans_before /= w.growth;
	return describe_fall(h, &w, now_ms);
}

/* ---- one client */

static uint16_t busiest_client(const struct verdict_history *h, uint64_t since_ms)
{
	const struct verdict_sample *end = h->sample + VERDICT_SAMPLES;
	unsigned most = 0;
	uint16_t client = 0;

	for (const struct verdict_sample *a = h->sample; a < end; a++) {
		unsigned count = 0;

		for (const struct verdict_sample *b = a; a->clients.asked && b < end; b++)
			count += b->at_ms >= since_ms && b->clients.asked == a->clients.asked;
		if (count > most) {
			most = count;
			client = a->clients.asked;
		}
	}
	return client;
}

/* Where one client opens most flows and there are other clients, the flows of those others must show the shortfall too. */
static void discount_one_client(const struct verdict_history *h, struct verdict_share *s)
{
	uint16_t busiest = busiest_client(h, s->since_ms);
	uint64_t other_served_ms = verdict_history_other_served_ms(h, busiest);
	bool has_bystander = other_served_ms && other_served_ms + BYSTANDER_MS > h->asked_ms;
	struct verdict_share others = {0};
	float asked = 0, served = 0, scale;

	for (size_t i = 0; i < VERDICT_SAMPLES; i++) {
		const struct verdict_clients *c = &h->sample[i].clients;

		if (h->sample[i].at_ms < s->since_ms)
			continue;
		asked += (float)(c->asked != 0);
		served += (float)(c->served != 0);
		others.asked += (float)(c->asked && c->asked != busiest);
		others.served += (float)(c->served && c->served != busiest);
		has_bystander |= c->replied && c->replied != busiest;
	}
	s->has_one_client = !others.asked;
	/* The samples of served flows are scaled to those of all flows. */
	scale = s->served / MAX(served, 1) * asked / s->asked;
	others.served *= scale;
	if (others.served && others.served >= tolerated_share(s->expected) * others.asked &&
	    others.asked < OTHERS_SHARE_MAX * asked)
		s->shortfall = VERDICT_SHARE_USUAL;
	if (!has_bystander || 2 * others.asked >= asked)
		return;
	if (verdict_share_evidence(&others, others.served ? s->expected : 1) < OTHERS_EVIDENCE)
		s->is_loss = s->is_witnessed = false;
}

/* ---- judging */

static bool is_pending(const struct verdict_history *h, uint64_t now_ms)
{
	for (size_t i = 0; i < h->span_count && now_ms - h->span[i].at_ms < VERDICT_STALE_MS; i++)
		if (verdict_counts_are_short(&h->span[i].counts))
			return true;
	return false;
}

/* Is there evidence that the newest flows are served again? */
static bool is_restored(const struct window *w, float expected)
{
	return w->spans >= 2 && w->counts.served >= RESTORED_FLOWS &&
	       w->counts.served >= RESTORED * expected * (w->counts.asked + w->waiting);
}

/* `wider` begins earlier. The spans in which a port fell silent have served flows too, which must not make the fault a partial one. */
static bool explains_more(const struct verdict_share *wider, const struct verdict_share *s)
{
	if (wider->is_loss != s->is_loss)
		return wider->is_loss;
	return wider->evidence >= (wider->served && !s->served ? PARTIAL_MARGIN : 1) * s->evidence;
}

/* One burst is one event. Its unserved flows would look like added junk, and weaken the evidence of all flows around it.
 * A burst of real clients keeps its usual part of long polls, or the later flows would seem to fall short of it. */
static void level_burst(struct verdict_history *h)
{
	size_t peak = 0;
	float most = 1, most_prompt = 1;

	for (size_t i = 0; i < h->span_count; i++)
		if (h->span[i].counts.asked > h->span[peak].counts.asked)
			peak = i;
	for (size_t i = 0; i < h->span_count; i++) {
		const struct verdict_counts *c = &h->span[i].counts;

		if (i + BURST_SPANS <= peak || i >= peak + BURST_SPANS) {
			most = MAX(most, c->asked);
			most_prompt = MAX(most_prompt, c->served - c->late);
		}
	}
	if (peak < BURST_SPANS || h->span[peak].counts.asked <= BURST_FACTOR * most)
		return;
	for (size_t i = 0; i < h->span_count; i++) {
		struct verdict_counts *c = &h->span[i].counts;
		float usual = most * MAX((c->served - c->late) / most_prompt, 1);

		c->asked = MIN(c->asked, MAX(usual, c->served));
	}
}

static struct verdict_share judge_spans(const struct verdict_history *h, float legacy, float growth,
					uint64_t now_ms)
{
	struct verdict_share best = {0}, s;
	struct window w = empty_window(h);

	w.legacy = legacy;
	w.growth = growth;
	for (size_t i = 0; i < h->span_count; i++) {
		widen(&w, &h->span[i], now_ms);
		if (is_restored(&w, 1) && !verdict_counts_are_short(&w.counts))
			break;
		if (w.short_spans < 2 || !verdict_counts_are_short(&h->span[i].counts) ||
		    (w.counts.served > w.counts.late &&
		     w.counts.served == h->span[i].counts.served))
			continue;
		s = judge_window(h, w, now_ms);
		if (explains_more(&s, &best))
			best = s;
	}
	if (!best.shortfall && w.short_spans >= 2 && !is_restored(&w, 1)) {
		bool has_served = w.counts.served || h->past.served;

		best = describe(&w, has_served ? SHARE_LOW : SHARE_NEVER, now_ms);
		best.is_loss = !has_served;
		if (best.evidence >= DOUBT_EVIDENCE)
			best.shortfall = has_served ? VERDICT_SHARE_LOW : VERDICT_SHARE_NEVER;
	}
	best.has_fallen = best.shortfall == VERDICT_SHARE_FELL;
	if (best.shortfall)
		discount_one_client(h, &best);
	best.is_pending = true;
	return best;
}

struct verdict_share verdict_history_judge(const struct verdict_history *h, float legacy,
					   float growth, uint64_t now_ms)
{
	struct verdict_history levelled;

	if (!is_pending(h, now_ms))
		return (struct verdict_share){0};
	levelled = *h;
	level_burst(&levelled);
	return judge_spans(&levelled, legacy, growth, now_ms);
}

struct verdict_share verdict_history_inherit(const struct verdict_history *h, float expected,
					     uint64_t now_ms)
{
	struct window w = empty_window(h);
	struct verdict_share s;
	bool is_steady;

	if (!expected || now_ms > h->asking_ms + VERDICT_HEIR_MS)
		return (struct verdict_share){0};
	for (size_t i = 0; i < h->span_count && h->span[i].at_ms >= h->asking_ms; i++)
		widen(&w, &h->span[i], now_ms);
	s = describe(&w, expected, now_ms);
	/* The long polls of the sibling's clients may all come at once. */
	is_steady = s.is_lasting && s.evidence >= PROOF_EVIDENCE;
	if (s.evidence < DOUBT_EVIDENCE || (s.served && expected < RESTORED && !is_steady))
		return (struct verdict_share){0};
	s.shortfall = VERDICT_SHARE_FELL;
	s.is_inherited = s.is_pending = s.is_loss = s.is_witnessed = true;
	s.is_lasting = w.short_spans >= LASTING_SPANS && w.is_ongoing;
	return s;
}

struct verdict_share verdict_history_retry(const struct verdict_history *h, float expected,
					   const struct verdict_proof *proof, uint64_t now_ms)
{
	struct window w = empty_window(h);
	struct verdict_share s;

	for (size_t i = 0; i < h->span_count; i++)
		widen(&w, &h->span[i], now_ms);
	if ((proof->expected > SHARE_SLOW || may_have_polls(&w)) &&
	    now_ms < (proof->at_ms ?: now_ms) + VERDICT_POLL_MAX_MS)
		w.counts.served -= w.counts.late;
	s = describe(&w, expected, now_ms);
	s.is_witnessed |= !s.served && w.witnessed_spans;
	/* The more flows the faulty port served, the longer its lucky runs are. */
	s.is_restored = is_restored(&w, expected) &&
			(!proof->share || divergence(s.served, MAX(s.served, s.asked),
						     proof->share) >= PROOF_EVIDENCE);
	if (s.evidence >= RETRY_EVIDENCE)
		s.shortfall = VERDICT_SHARE_FELL;
	return s;
}
