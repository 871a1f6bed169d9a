/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Plays traffic and examinations to one port's record, in virtual time. */
#ifndef TESTS_PORT_PLAYER_H
#define TESTS_PORT_PLAYER_H

#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "edge/verdict/exam.h"

#define STEP_MS 250u
#define BEGIN_MS 100000u
#define POLL_MS 55000u
#define REQUEST_BYTES 60

enum trait {
	UDP = 1 << 0,
	RANGE = 1 << 1,
	OPTIONAL = 1 << 2, /* one of several ports */
	FRESH = 1 << 3,	   /* it has never answered */
	SIBLING = 1 << 4,  /* a sibling serves the client */
	STRANGER = 1 << 5, /* the unanswered requests come from another address */
	GARBAGE = 1 << 6,  /* they have another size */
	ONE_FLOW = 1 << 7,
	ACCEPTS = 1 << 8,
	REFUSES = 1 << 9,
	ANSWERS_PROBES = 1 << 10,
	NO_PROBES = 1 << 11,
	CLOSES = 1 << 12,
	NO_ACKS = 1 << 13,
	SLOW = 1 << 14, /* its replies have taken 90 s */
	GREETS = 1 << 15,
	QUIET = 1 << 16,      /* clients connect and send nothing */
	CHATTER = 1 << 17,    /* old flows get replies */
	LIMITED = 1 << 18,    /* a limit refuses all flows after the first */
	REPEATS = 1 << 19,    /* its kernel repeats each SYN-ACK */
	POLLS = 1 << 20,      /* earlier long polls get their replies */
	HOLDER = 1 << 21,     /* the client goes on using an old flow */
	FULL = 1 << 22,	      /* a limit refuses all flows */
	NO_WAY = 1 << 23,     /* the kernel reports an unreachable host */
	FAILS = 1 << 24,      /* see DP_TALLY_FAILED */
	MISSES = 1 << 25,     /* it replies after its clients have left */
	HANDS_OVER = 1 << 26, /* a sibling takes the flows that the limit keeps away */
};
#define FOUND .socket = VERDICT_SOCKET_FOUND
#define ABSENT .socket = VERDICT_SOCKET_NONE
#define ARRIVES FOUND, .has_arrived = true
#define SELECTIVE_GUEST FOUND, .is_guest = true, .is_selective = true
#define QUEUED .queued_before = 9, .queued = 9

struct scene {
	const char *name;
	enum fault want;
	unsigned traits;
	struct verdict_exam exam;
};

static const struct ip_addr client = {{0x20, 1, 0xd, 0xb8, 1}},
			    stranger = {{0x20, 1, 0xd, 0xb8, 2}};
static struct verdict_port port;
static struct verdict_history history;
static uint64_t now_ms, exam_end_ms;

static void serve(unsigned traits)
{
	struct verdict_traffic t = {
		.asked = client, .served = client, .asked_bytes = REQUEST_BYTES};

	t.sign[DP_SIGN_OPENED] = t.sign[DP_SIGN_ACCEPTED] = 1;
	t.sign[DP_SIGN_REQUEST] = t.sign[DP_SIGN_REPLY] = 1;
	t.sign[DP_SIGN_GREETED] = !!(traits & GREETS);
	t.tally[DP_TALLY_ASKED] = t.tally[DP_TALLY_SERVED] = 1;
	t.tally[DP_TALLY_LATE] = (int16_t) !!(traits & SLOW);
	t.clients.asked = t.clients.served = t.clients.replied = verdict_client_tag(&client);
	now_ms += STEP_MS;
	verdict_port_observe(&port, &t, now_ms);
}

static void begin(unsigned traits)
{
	now_ms = BEGIN_MS;
	exam_end_ms = 0;
	port = (struct verdict_port){.l4_proto = traits & UDP ? IPPROTO_UDP : IPPROTO_TCP,
				     .range = {80, traits & RANGE ? 90 : 80},
				     .is_required = !(traits & (RANGE | OPTIONAL)),
				     .history = &history};
	history = (struct verdict_history){.longest_wait_ms = traits & SLOW ? 90000 : 0};
	if (traits & SIBLING)
		port.sibling = (struct verdict_sibling){.is_serving = true, .client = client};
	for (int i = 0; !(traits & FRESH) && i < 8; i++)
		serve(traits);
}

static inline void begin_shortfall(unsigned traits)
{
	begin(traits);
	verdict_port_exam_begin(&port, now_ms);
	port.share = (struct verdict_share){.shortfall = VERDICT_SHARE_FELL,
					    .asked = 30,
					    .served = 3,
					    .expected = 0.7f,
					    .evidence = 20,
					    .loss_evidence = 10,
					    .is_lasting = true,
					    .is_loss = true,
					    .is_witnessed = true};
	port.round.sign[DP_SIGN_PROBE_SENT] = 1;
}

static inline void begin_exam(void)
{
	verdict_port_exam_begin(&port, now_ms);
	exam_end_ms = now_ms + VERDICT_ROUND_MS;
}

static inline void add_busy_sibling(void)
{
	port.sibling.count = port.sibling.share_count = 1;
	port.sibling.share_sum = port.sibling.share_max = port.sibling.peer_share_max = 0.9f;
}

static void step(const struct scene *s, bool has_request)
{
	struct verdict_traffic t = {.asked_bytes = REQUEST_BYTES + !!(s->traits & GARBAGE)};
	bool has_probe = exam_end_ms && !(s->traits & NO_PROBES);
	struct verdict_exam exam = s->exam;
	/* The connection that fails has taken the last place before. */
	bool is_full = (s->traits & FULL) && (!(s->traits & FAILS) || port.past.failures);

	t.has_turned_away =
		has_request && (is_full || ((s->traits & LIMITED) && history.waiting_ms));
	if (has_request && !t.has_turned_away) {
		t.tally[s->traits & (QUIET | NO_ACKS) ? DP_TALLY_QUIET : DP_TALLY_ASKED] =
			(int16_t) !(s->traits & ONE_FLOW);
		t.asked = s->traits & STRANGER ? stranger : client;
		t.sign[DP_SIGN_OPENED] = !(s->traits & ONE_FLOW);
		t.clients.asked = t.sign[DP_SIGN_OPENED] ? verdict_client_tag(&t.asked) : 0;
		t.sign[DP_SIGN_REQUEST] =
			(s->traits & (UDP | ACCEPTS | ONE_FLOW)) && !(s->traits & QUIET);
		t.tally[DP_TALLY_ACCEPTED] = t.sign[DP_SIGN_ACCEPTED] = !!(s->traits & ACCEPTS);
		t.sign[DP_SIGN_CLOSED] = !!(s->traits & CLOSES);
		t.sign[DP_SIGN_ACKED] = (s->traits & ACCEPTS) && !(s->traits & (NO_ACKS | QUIET));
		t.sign[DP_SIGN_REFUSED] = !!(s->traits & REFUSES);
	}
	if (has_request && (s->traits & FAILS))
		t.tally[DP_TALLY_FAILED] = (int16_t)!t.has_turned_away;
	t.tally[DP_TALLY_MISSED] = (int16_t) !!(s->traits & MISSES);
	t.was_full = t.has_turned_away;
	t.has_turned_away &= !(s->traits & HANDS_OVER);
	if (has_request && (s->traits & NO_WAY) && verdict_note_unreachable(&port, now_ms))
		begin_exam();
	if (has_request && (s->traits & REPEATS))
		t.sign[DP_SIGN_ACCEPTED]++;
	t.sign[DP_SIGN_REPLY] = !!(s->traits & (CHATTER | MISSES));
	if (has_request && (s->traits & HOLDER))
		t.asked = client;
	if (port.fault && (s->traits & POLLS) && now_ms < BEGIN_MS + POLL_MS) {
		t.tally[DP_TALLY_SERVED] = t.tally[DP_TALLY_LATE] = t.sign[DP_SIGN_REPLY] = 1;
		t.sign[DP_SIGN_ACCEPTED] |= !!(s->traits & UDP);
	}
	t.sign[DP_SIGN_PROBE_SENT] = has_probe;
	t.sign[DP_SIGN_PROBE_REFUSED] = has_probe && (s->traits & REFUSES);
	t.sign[DP_SIGN_PROBE_ANSWERED] = has_probe && (s->traits & ANSWERS_PROBES);
	now_ms += STEP_MS;
	verdict_port_observe(&port, &t, now_ms);
	if (t.sign[DP_SIGN_REFUSED])
		verdict_port_note_refusal(&port, &t.asked);
	exam.is_answer_due = !(s->traits & UDP);
	if (exam_end_ms == now_ms) {
		verdict_port_exam_end(&port, verdict_examine(&port, &exam, now_ms), now_ms);
		exam_end_ms = 0;
	}
	if (!exam_end_ms && verdict_port_wants_exam(&port, now_ms))
		begin_exam();
}

#endif
