/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/history.h"

#include <math.h>
#include <string.h>
#include <sys/param.h>

#define SPAN_MS 500u
#define SPAN_AGE_MS 30000u
#define AGE_GAPS 16u
#define GAP_MAX_MS 300000u
#define PACE_GAPS 8u  /* fewer do not show that a port is quiet */
#define GAP_GROWTH 4u /* a longer gap is a pause, and counts only as so many mean gaps */
#define GAPS 32u      /* older gaps fade from their mean */
#define PAST_FADE (1 - 1.0f / VERDICT_SPANS)

/* ---- recording */

/* Junk that comes after the last client says nothing about the application. */
static void retire_span(struct verdict_history *h)
{
	const struct verdict_span *s = &h->span[--h->span_count];

	if (!verdict_span_is_witnessed(s) && h->served_ms < s->at_ms)
		return;
	verdict_counts_add(&h->past, &h->past, PAST_FADE - 1);
	verdict_counts_add(&h->past, &s->counts, 1);
	h->past_spans = h->past_spans * PAST_FADE + 1;
}

static void note_times(struct verdict_history *h, const struct verdict_counts *c, uint64_t now_ms)
{
	if (c->asked > 0) {
		if (now_ms - h->asked_ms > VERDICT_PAUSE_MS)
			h->asking_ms = now_ms;
		h->asked_ms = now_ms;
		h->waiting_ms = h->waiting_ms ?: now_ms;
	}
	if (c->late && h->waiting_ms)
		h->longest_wait_ms =
			MAX(h->longest_wait_ms, MIN(now_ms - h->waiting_ms, VERDICT_POLL_MAX_MS));
	if (c->served && c->served >= c->asked)
		h->waiting_ms = 0;
	if (c->served > c->late && c->served - c->late >= c->asked)
		h->prompt_ms = now_ms;
}

static void note_backlog(struct verdict_backlog *b, const struct verdict_counts *c, uint64_t now_ms)
{
	/* After a whole period without a late reply, the older flows will get none. */
	if (now_ms >= b->period_ms + VERDICT_POLL_MAX_MS)
		*b = (struct verdict_backlog){.flows = b->has_late_reply ? b->flows : b->added,
					      .period_ms = now_ms};
	b->flows += c->asked - c->served;
	b->added += c->asked - c->served;
	b->has_late_reply |= c->late > 0;
	/* A late reply without a waiting flow shows that some flows began before the history. */
	if (b->flows < 0)
		b->flows = c->late ? INFINITY : 0;
}

static void note_gap(struct verdict_history *h, uint64_t now_ms)
{
	uint64_t gap_max_ms = MIN(MAX(GAP_GROWTH * h->gap_ms, VERDICT_STALE_MS), GAP_MAX_MS);

	if (!h->served_ms)
		return;
	h->gaps += h->gaps < GAPS;
	h->gap_ms = (h->gap_ms * (h->gaps - 1) + MIN(now_ms - h->served_ms, gap_max_ms)) / h->gaps;
}

/* An older span belongs to the past. A fault must be proved before that, so a quiet port gets time for as many flows as a busy one.
 * The replies to earlier long polls can hide the start of a fault for their whole duration. */
static uint64_t span_age_max_ms(const struct verdict_history *h)
{
	return MAX(SPAN_AGE_MS, AGE_GAPS * h->gap_ms) +
	       (h->longest_wait_ms ? VERDICT_POLL_MAX_MS : 0);
}

void verdict_history_add(struct verdict_history *h, const struct verdict_flows *f, uint64_t now_ms)
{
	struct verdict_span *s = h->span;

	while (h->span_count && now_ms - s[h->span_count - 1].at_ms > span_age_max_ms(h))
		retire_span(h);
	if (f->clients.asked || f->clients.served || f->clients.replied)
		h->sample[h->next_sample++ % VERDICT_SAMPLES] =
			(struct verdict_sample){now_ms, f->clients};
	if (!f->counts.asked && !f->counts.served && !f->counts.missed && !f->counts.import_asked)
		return;
	if (!h->span_count || now_ms - s->at_ms >= SPAN_MS) {
		float seconds =
			(float)MIN(s->at_ms ? now_ms - s->at_ms : SPAN_MS, VERDICT_PAUSE_MS) / 1000;

		if (h->span_count == VERDICT_SPANS)
			retire_span(h);
		memmove(s + 1, s, h->span_count++ * sizeof(*s));
		*s = (struct verdict_span){
			.at_ms = now_ms, .counts.seconds = seconds, .backlog = h->backlog.flows};
	}
	verdict_counts_add(&s->counts, &f->counts, 1);
	s->witnesses += f->witnesses;
	s->usual += f->is_usual ? f->witnesses : 0;
	s->yielded = MAX(s->yielded, f->yielded);
	s->is_yielding |= f->is_yielding;
	note_backlog(&h->backlog, &f->counts, now_ms);
	note_times(h, &f->counts, now_ms);
	if (!f->clients.served)
		return;
	if (f->clients.served != h->served_client)
		h->other_served_ms = h->served_ms;
	if (!f->has_fault)
		note_gap(h, now_ms);
	h->served_client = f->clients.served;
	h->served_ms = now_ms;
}

void verdict_history_restart(struct verdict_history *h, uint64_t since_ms)
{
	while (h->span_count && h->span[h->span_count - 1].at_ms < since_ms)
		retire_span(h);
	h->span_count = 0;
	h->span->at_ms = 0; /* the time out of use is no pause of the clients */
}

void verdict_history_retract(struct verdict_history *h, uint64_t since_ms)
{
	/* An empty span keeps its time out of the next one. */
	for (struct verdict_span *s = h->span; s < h->span + h->span_count; s++)
		if (s->at_ms >= since_ms && !verdict_counts_are_short(&s->counts))
			*s = (struct verdict_span){.at_ms = s->at_ms, .backlog = s->backlog};
}

uint64_t verdict_history_other_served_ms(const struct verdict_history *h, uint16_t client)
{
	return client == h->served_client ? h->other_served_ms : h->served_ms;
}

uint64_t verdict_history_paced_ms(const struct verdict_history *h, uint64_t ms)
{
	return h && h->gaps >= PACE_GAPS ? MAX(ms, ms * h->gap_ms / VERDICT_PAUSE_MS) : ms;
}

/* ---- for siblings */

/* A port in doubt is judged by its worst recent stretch, so its siblings report theirs. */
float verdict_history_recent(const struct verdict_history *h, bool is_import, uint64_t now_ms)
{
	float asked = 0, served = 0, worst = 1;

	for (size_t i = 0; i < h->span_count && now_ms - h->span[i].at_ms < VERDICT_STALE_MS; i++) {
		const struct verdict_counts *c = &h->span[i].counts;
		uint64_t age_ms = now_ms - h->span[i].at_ms;

		if (!asked && age_ms > VERDICT_RECENT_MS)
			break;
		asked += is_import ? c->import_asked : c->asked;
		served += is_import ? c->import_served : c->served - c->late;
		if (asked > 0 && age_ms >= VERDICT_DUE_MS)
			worst = MIN(worst, served / asked);
	}
	return asked < 2 ? -1 : MIN(worst, MIN(served, asked) / (asked + 1));
}

float verdict_history_usual(const struct verdict_history *h)
{
	return (h->past.served - h->past.late) / MAX(MAX(h->past.asked, h->past.served), 1);
}

float verdict_history_legacy(const struct verdict_history *h, uint64_t now_ms)
{
	struct verdict_history before = *h;

	verdict_history_restart(&before, h->prompt_ms + 1);
	return now_ms < h->prompt_ms + VERDICT_HEIR_MS ? verdict_history_usual(&before) : 0;
}

bool verdict_history_is_imported(const struct verdict_history *h)
{
	struct verdict_counts sum = {0};

	for (size_t i = 0; i < h->span_count; i++)
		verdict_counts_add(&sum, &h->span[i].counts, 1);
	return 2 * sum.import_asked > sum.asked;
}

float verdict_history_asked_since(const struct verdict_history *h, uint64_t since_ms)
{
	float asked = 0;

	for (size_t i = 0; i < h->span_count && h->span[i].at_ms > since_ms; i++)
		asked += h->span[i].counts.asked;
	return MAX(asked, 0);
}

float verdict_history_flows_per_s(const struct verdict_history *h, uint64_t now_ms)
{
	return verdict_history_asked_since(h, now_ms - MIN(now_ms, VERDICT_RECENT_MS)) * 1000 /
	       VERDICT_RECENT_MS;
}
