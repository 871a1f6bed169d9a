/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/delivery.h"

#include <string.h>
#include <sys/param.h>

#define LOOK_MS 200u   /* an application writes a body within this time after its header */
#define STUCK_MS 600u  /* a kernel repeats a segment within this time, unless the client is far */
#define WATCH_MS 1400u /* a connection that is still not stuck is only slow */
#define HOLD_MS 10000u /* after a loss */
#define RARE_MS 750u   /* between new flows */
#define PASSED_BYTES 4096u /* so many acknowledged bytes include a large segment */
/* One in so many further flows is not held. Otherwise junk that provides most samples could hide the served clients. */
#define UNHELD_ONE_IN 5u

enum outcome { UNDECIDED, DELIVERED, REPLY_LOST, REQUEST_LOST };

static enum outcome judge(struct verdict_watch *w, const struct dp_look *look, uint64_t now_ms)
{
	bool awaits_request = look->received < w->request_bytes;

	if (look->acked >= PASSED_BYTES)
		return DELIVERED;
	if (!awaits_request && !look->undelivered) {
		w->first_ms = 0;
		return now_ms < w->began_ms + w->patience_ms ? UNDECIDED : DELIVERED;
	}
	if (!w->first_ms || look->acked != w->first.acked) {
		w->first_ms = now_ms;
		w->first = *look;
	}
	if (now_ms >= w->first_ms + STUCK_MS) {
		if (look->attempts != w->first.attempts)
			return REPLY_LOST;
		if (awaits_request)
			return REQUEST_LOST;
	}
	return now_ms < w->began_ms + WATCH_MS ? UNDECIDED : DELIVERED;
}

static enum outcome follow(struct verdict_watch *w, const struct verdict_samples *s,
			   uint64_t now_ms)
{
	struct dp_look look;

	if (now_ms < w->next_ms)
		return UNDECIDED;
	w->next_ms += LOOK_MS;
	return s->look(s->arg, &w->connection, &look) ? judge(w, &look, now_ms) : DELIVERED;
}

/* NULL: there is no such connection, or no room. */
static struct verdict_watch *begin_watch(struct verdict_delivery *d, const struct verdict_port *p,
					 const struct verdict_connection *c, uint64_t now_ms)
{
	if (!c->port || d->count == VERDICT_WATCHES)
		return NULL;
	d->watch[d->count] = (struct verdict_watch){.connection = *c,
						    .began_ms = now_ms,
						    .served_ms = p->history->served_ms,
						    .next_ms = now_ms + LOOK_MS};
	return &d->watch[d->count++];
}

static void add_flows(struct verdict_traffic *t, const struct verdict_held *h, int sign)
{
	t->tally[DP_TALLY_SERVED] = (int16_t)(t->tally[DP_TALLY_SERVED] + sign * h->served);
	t->tally[DP_TALLY_IMPORT_SERVED] =
		(int16_t)(t->tally[DP_TALLY_IMPORT_SERVED] + sign * h->import_served);
}

static uint32_t prompt_flows(const struct verdict_traffic *t)
{
	return (uint16_t)(t->tally[DP_TALLY_SERVED] - t->tally[DP_TALLY_LATE]);
}

/* Takes the flows for which one sample stands out of *t. */
static struct verdict_held hold_flows(struct verdict_delivery *d, struct verdict_traffic *t,
				      uint32_t flows)
{
	uint32_t served = prompt_flows(t);
	struct verdict_held h;

	d->further_flows += flows - 1;
	flows -= d->further_flows / UNHELD_ONE_IN;
	d->further_flows %= UNHELD_ONE_IN;
	h.served = (uint16_t)flows;
	h.import_served = (uint16_t)((uint16_t)t->tally[DP_TALLY_IMPORT_SERVED] * flows / served);
	add_flows(t, &h, -1);
	return h;
}

static void hold_replies(struct verdict_delivery *d, const struct verdict_port *p,
			 const struct verdict_samples *s, struct verdict_traffic *t,
			 uint64_t now_ms)
{
	uint32_t served = prompt_flows(t);

	if (!served && t->tally[DP_TALLY_LATE]) {
		/* The latest reply may be a lost one that the kernel has repeated. */
		if (verdict_client_tag(&t->served) != t->clients.served)
			t->served = (struct ip_addr){0};
		return;
	}
	/* A client counts as served only when its sample does. A port that never replies has no samples. */
	if (served || t->sign[DP_SIGN_REPLY] || p->past.replied_ms)
		t->served = (struct ip_addr){0};
	t->clients.served = 0;
	for (uint32_t left = MIN(s->replied_count, served); left; left--) {
		struct verdict_watch *w = begin_watch(d, p, &s->replied[left - 1], now_ms);

		if (!w)
			break;
		w->held = hold_flows(d, t, served / left);
		/* One served flow can end a fault, and the large part of a reply may follow a greeting. */
		w->patience_ms = p->fault ? STUCK_MS : 0;
		served -= served / left;
	}
}

static bool is_request_replied(const struct verdict_samples *s)
{
	for (uint32_t i = 0; i < s->replied_count; i++)
		if (!memcmp(&s->replied[i], &s->requested, sizeof(s->requested)))
			return true;
	return false;
}

/* These connections hold no flows. The first request after a SYN most likely belongs to a new one. */
static void watch_request(struct verdict_delivery *d, const struct verdict_port *p,
			  const struct verdict_samples *s, uint64_t now_ms)
{
	struct verdict_watch *w;

	if (!d->has_opened || is_request_replied(s) || (p->fault && !p->proof.at_ms) ||
	    d->count >= VERDICT_WATCHES / 2 || now_ms < d->requested_ms + s->pause_ms)
		return;
	w = begin_watch(d, p, &s->requested, now_ms);
	if (w) {
		d->requested_ms = now_ms;
		d->has_opened = false;
		w->request_bytes = s->requested_bytes;
	}
}

/* A firewall has dropped the reply before it left, so its size is unknown and the client is not at fault. */
static bool is_unsent(const struct dp_look *look)
{
	return look->undelivered && look->in_flight <= 1;
}

/* A kernel puts its ACK on the reply that it tries to send. If that is dropped, the requests of old connections seem not to arrive. */
static void explain_missing_ack(struct verdict_delivery *d, const struct verdict_port *p,
				const struct verdict_samples *s, struct verdict_traffic *t,
				uint64_t now_ms)
{
	struct dp_look look;

	if (!s->requested.port || !verdict_port_unacknowledged_ms(p) ||
	    now_ms < d->unacked_ms + s->pause_ms)
		return;
	d->unacked_ms = now_ms;
	t->has_unsent_reply = s->look(s->arg, &s->requested, &look) && is_unsent(&look);
}

/* Losses may have begun so long before a sample shows one. */
static uint32_t unseen_ms(const struct verdict_samples *s)
{
	return WATCH_MS + 4 * s->pause_ms;
}

static void take_snapshot(struct verdict_delivery *d, const struct verdict_port *p,
			  const struct verdict_samples *s, uint64_t now_ms)
{
	if (now_ms < d->recognized_ms + unseen_ms(s) / (VERDICT_SNAPSHOTS - 1))
		return;
	memmove(d->recognized, d->recognized + 1, sizeof(d->recognized) - sizeof(*d->recognized));
	d->recognized[VERDICT_SNAPSHOTS - 1] = p->past.recognized;
	d->recognized_ms = now_ms;
}

static void take_samples(struct verdict_delivery *d, const struct verdict_port *p,
			 const struct verdict_samples *s, struct verdict_traffic *t,
			 uint64_t now_ms)
{
	/* The flows of a trial must not count before they are delivered. */
	if (p->fault == FAULT_UNDELIVERED ||
	    (p->fault && d->lost_ms && p->fault_ms < d->lost_ms + HOLD_MS))
		d->hold_until_ms = now_ms + HOLD_MS;
	/* A port with rare clients has no evidence to spare, and an idle one may be a candidate. */
	if (now_ms > p->history->asked_ms + RARE_MS)
		d->hold_until_ms = MAX(d->hold_until_ms, now_ms + unseen_ms(s));
	if (now_ms < d->hold_until_ms)
		hold_replies(d, p, s, t, now_ms);
	else if (now_ms >= d->replied_ms + s->pause_ms && begin_watch(d, p, s->replied, now_ms))
		d->replied_ms = now_ms;
	d->has_opened |= t->sign[DP_SIGN_OPENED] != 0;
	watch_request(d, p, s, now_ms);
	explain_missing_ack(d, p, s, t, now_ms);
}

static void note_lost_reply(struct verdict_delivery *d, struct verdict_port *p,
			    const struct verdict_samples *s, uint64_t now_ms)
{
	if (now_ms >= d->hold_until_ms && !p->fault) {
		p->past.recognized = d->recognized[0];
		verdict_history_retract(p->history, now_ms - unseen_ms(s));
	}
	d->lost_ms = now_ms;
	d->hold_until_ms = now_ms + HOLD_MS;
}

/* ---- large segments */

static const enum fault narrow_fault[DP_WAYS] = {
	[DP_WAY_REQUEST] = FAULT_BLOCKED, [DP_WAY_REPLY] = FAULT_UNDELIVERED};

static void note_passed(struct verdict_delivery *d, struct verdict_port *p,
			const struct verdict_samples *s, uint64_t now_ms)
{
	for (enum dp_way way = 0; way < DP_WAYS; way++)
		if (s->passed_bytes[way] &&
		    verdict_narrow_pass(&d->narrowing[way], s->passed_bytes[way], now_ms) &&
		    p->fault == narrow_fault[way] && p->proof.at_ms && !p->proof.share)
			verdict_port_clear(p);
}

/* A run can become a proof without a further loss. */
static void review_runs(struct verdict_delivery *d, struct verdict_port *p, bool is_full,
			uint64_t now_ms)
{
	for (enum dp_way way = 0; way < DP_WAYS; way++) {
		struct verdict_narrowing *n = &d->narrowing[way];

		if ((verdict_narrow_outlast(n, p->history) && !p->fault) ||
		    (is_full && verdict_narrow_turn_away(n, p->history, now_ms)))
			verdict_port_convict_narrow(p, narrow_fault[way], now_ms);
	}
}

/* The tunnel explains the latest lost replies, and its new MTU or its bypass ends them. */
static void blame_tunnel(struct verdict_delivery *d, struct verdict_port *p, uint64_t now_ms)
{
	if (p->fault == FAULT_UNDELIVERED && now_ms < p->fault_ms + HOLD_MS)
		verdict_port_clear(p);
	else if (!p->fault && p->share.shortfall && d->lost_ms > p->share.since_ms)
		verdict_history_restart(p->history, p->share.since_ms);
	if (!p->fault)
		d->narrowing[DP_WAY_REPLY].run = (struct verdict_run){0};
}

static bool is_dropped_here(const struct verdict_watch *w, enum dp_way way)
{
	return way == DP_WAY_REPLY && is_unsent(&w->first);
}

/* Estimates the largest segment in flight. One write fills every segment but the last, so it fills them to half on average. */
static uint16_t flight_segment_bytes(const struct dp_look *look)
{
	uint16_t mean = look->in_flight / MAX(look->undelivered, 1);

	return 2 * mean >= look->segment_bytes ? look->in_flight : mean;
}

static struct verdict_loss loss_of(const struct verdict_delivery *d, const struct verdict_watch *w,
				   enum dp_way way)
{
	uint16_t client = verdict_client_tag(&w->connection.client);
	uint16_t bytes = is_dropped_here(w, way) ? d->narrowing[way].passed_bytes_max ?: UINT16_MAX
						 : flight_segment_bytes(&w->first);

	return (struct verdict_loss){.sent_ms = w->began_ms,
				     .bytes = way == DP_WAY_REQUEST
						      ? w->request_bytes
						      : MIN(bytes, w->first.segment_bytes),
				     .client = client,
				     .connection = client ^ w->connection.client_port};
}

/* Otherwise the served share judges lost replies. That leaves time to find a narrow tunnel. */
static bool are_small_replies_passing(const struct verdict_watch *w,
				      const struct verdict_narrowing *n)
{
	return w->served_ms > n->run.first.sent_ms + WATCH_MS + STUCK_MS;
}

/* Returns whether the loss is the client's own. */
static bool judge_large_loss(struct verdict_delivery *d, struct verdict_port *p,
			     const struct verdict_watch *w, enum dp_way way, uint64_t now_ms)
{
	struct verdict_loss loss = loss_of(d, w, way);
	struct verdict_narrowing *n = &d->narrowing[way];

	if (loss.bytes < DP_LARGE_BYTES)
		return false;
	if (!is_dropped_here(w, way) && verdict_narrow_excuse(n, &loss))
		return true;
	loss.is_stranger =
		!is_dropped_here(w, way) && !verdict_port_is_usual_client(p, &w->connection.client);
	if (verdict_narrow_lose(n, &loss, p->history) &&
	    (way == DP_WAY_REQUEST || are_small_replies_passing(w, n)))
		verdict_port_convict_narrow(p, narrow_fault[way], now_ms);
	return !p->fault && !loss.is_stranger && !is_dropped_here(w, way) &&
	       verdict_tags_bit(&n->strays, loss.client);
}

/* ---- one step */

/* The held flows of the watches that have ended. */
struct ended {
	struct verdict_held delivered;
	uint16_t client; /* the tag of a delivered sample */
	uint32_t lost;
};

static void release(struct verdict_watch *w, struct verdict_port *p, struct ended *e)
{
	if (!w->held.served)
		return;
	e->delivered.served += w->held.served;
	e->delivered.import_served += w->held.import_served;
	e->client = verdict_client_tag(&w->connection.client);
	verdict_port_admits(p, &w->connection.client);
	w->held = (struct verdict_held){0};
}

static struct ended follow_watches(struct verdict_delivery *d, struct verdict_port *p,
				   const struct verdict_samples *s, struct verdict_traffic *t,
				   uint64_t now_ms)
{
	struct ended e = {0};
	size_t kept = 0;

	for (struct verdict_watch *w = d->watch; w < d->watch + d->count; w++) {
		enum outcome outcome =
			w->began_ms < d->narrowed_ms ? DELIVERED : follow(w, s, now_ms);

		/* The path works, so a loss of this sample would be the client's own. */
		if (verdict_narrow_has_passed(&d->narrowing[DP_WAY_REPLY], w->began_ms))
			release(w, p, &e);
		if (outcome == DELIVERED)
			verdict_tags_remove(&d->narrowing[DP_WAY_REPLY].strays,
					    verdict_client_tag(&w->connection.client));
		if (outcome == UNDECIDED) {
			d->watch[kept++] = *w;
		} else if (outcome == REQUEST_LOST) {
			(void)judge_large_loss(d, p, w, DP_WAY_REQUEST, now_ms);
			t->lost_request_ms = w->began_ms;
		} else if (outcome == DELIVERED ||
			   judge_large_loss(d, p, w, DP_WAY_REPLY, now_ms)) {
			release(w, p, &e);
		} else {
			t->lost_reply_ms = w->began_ms;
			e.lost += w->held.served;
			note_lost_reply(d, p, s, now_ms);
		}
	}
	d->count = kept;
	return e;
}

uint32_t verdict_delivery_step(struct verdict_delivery *d, struct verdict_port *p,
			       const struct verdict_samples *s, struct verdict_traffic *t,
			       uint64_t now_ms)
{
	struct ended e;

	if (s->narrowed_ms != d->narrowed_ms)
		blame_tunnel(d, p, now_ms);
	d->narrowed_ms = s->narrowed_ms;
	note_passed(d, p, s, now_ms);
	/* The watches come before the samples, so that a loss holds the flows of this observation too. */
	e = follow_watches(d, p, s, t, now_ms);
	review_runs(d, p, t->was_full || t->has_turned_away, now_ms);
	take_snapshot(d, p, s, now_ms);
	take_samples(d, p, s, t, now_ms);
	add_flows(t, &e.delivered, 1);
	t->clients.served = e.client ?: t->clients.served;
	return e.lost;
}
