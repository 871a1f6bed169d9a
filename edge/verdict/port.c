/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/port.h"

#include <netinet/in.h>
#include <string.h>
#include <sys/param.h>

#include "bpf/abi/dp_hash.h"
#include "edge/verdict/compare.h"

#define SUSPECT_MS 1000u   /* of silence, before the first examination */
#define ACQUITTED_MS 2000u /* between examinations that find nothing: clients can cause few */
#define PAUSE_MS 10000u	   /* without traffic: what follows is a new episode */
/* Shorter than a conviction, so backends that fall silent together do not accuse each other. */
#define SERVING_MS 2000u
#define WITNESS_MS 6000u    /* spans a client's usual timeouts */
#define JUDGED_MS 2000u	    /* after the last new flow, the share has all its evidence */
#define LEAVING_MS 1000u    /* until all edges have heard of an ejection */
#define ICMP_PAUSE_MS 1500u /* a kernel refuses each sender at least once a second */
#define STEADY_ANSWERS 5u
#define DIALOGUE_ANSWERS 32u /* more than the handshake of a one-way flow has */
#define CROWD_CLIENTS 64u    /* a port with so many new clients is public: anybody is a witness */
#define VOTES_MAX 16	     /* so that the sizes of recent requests decide */
#define HURRY_REQUESTS 5u
#define EXACT_REQUESTS 4   /* in one observation, on a kernel with 100 ticks a second */
#define FUTILE_RUN_FLOWS 2 /* all unserved between restarts show a crash loop */
#define SESSION_SAMPLES 32
#define SYNS_PER_ANSWER 1.25f
#define FINDINGS 3u /* in a row make a fault */
/* For a mute application, and while a sibling may name an admitted client. */
#define FINDINGS_WEAK 5u
#define TRIAL_MIN_MS 5000u   /* the wait doubles with each failed trial */
#define TRIAL_MAX_MS 20000u  /* bounds how long a repaired backend stays out */
#define TRIAL_MAX_PCT 99u    /* so that the routes still have a backend that works */
#define TRIAL_STEP_MS 3000u  /* the share of a trial triples so often */
#define TRIAL_SPAN_MS 30000u /* a trial in which no client fails for so long ends the fault */
#define REMEMBERED_MS                                                                              \
	1500u /* of a shortfall join the past, so each false alarm makes the next less likely */
#define ACCEPTED_MS 300000u /* then a lower share that no sibling beats is the usual one */
#define TENTATIVE_MS 40000u /* four times as long whenever the fault returns within that time */

/* ---- clients */

uint16_t verdict_client_tag(const struct ip_addr *client)
{
	dp_word32 words[4];

	memcpy(words, client->b, sizeof(words));
	return ip_is_zero(client) ? 0 : DP_CLIENT_TAG(words);
}

_Static_assert(VERDICT_RECOGNIZED <= 32, "each recognized client has a bit");

/* 0 for a stranger. */
static uint32_t recognized_bit(const struct verdict_port *p, uint16_t tag)
{
	for (size_t i = 0; tag && i < VERDICT_RECOGNIZED; i++)
		if (p->past.recognized[i] == tag)
			return 1u << i;
	return 0;
}

static bool is_recognized(const struct verdict_port *p, uint16_t tag)
{
	return recognized_bit(p, tag) != 0;
}

bool verdict_port_knows(const struct verdict_port *p, const struct ip_addr *client)
{
	return is_recognized(p, verdict_client_tag(client));
}

static void recognize(struct verdict_port *p, uint16_t tag)
{
	if (!tag || is_recognized(p, tag))
		return;
	memmove(p->past.recognized + 1, p->past.recognized,
		(VERDICT_RECOGNIZED - 1) * sizeof(*p->past.recognized));
	p->past.recognized[0] = tag;
	p->past.newcomers += p->past.newcomers < CROWD_CLIENTS;
}

void verdict_port_admits(struct verdict_port *p, const struct ip_addr *client)
{
	struct ip_addr *known = p->past.known;

	if (ip_is_zero(client) || verdict_port_knows(p, client))
		return;
	memmove(known + 1, known, (VERDICT_CLIENTS - 1) * sizeof(*known));
	known[0] = *client;
	recognize(p, verdict_client_tag(client));
}

static void forget(struct verdict_port *p, const struct ip_addr *client)
{
	uint16_t tag = verdict_client_tag(client);

	for (size_t i = 0; i < VERDICT_RECOGNIZED; i++)
		if (p->past.recognized[i] == tag)
			p->past.recognized[i] = 0;
}

bool verdict_port_is_witnessed(const struct verdict_port *p, uint64_t now_ms)
{
	return p->share.is_inherited ||
	       (p->silence.witness_ms && now_ms - p->silence.witness_ms < WITNESS_MS);
}

void verdict_port_note_refusal(struct verdict_port *p, const struct ip_addr *client)
{
	p->round.has_refused_sender |=
		verdict_senders_refuse(&p->senders, verdict_client_tag(client));
}

static void note_senders(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	float requests = t->sign[DP_SIGN_REQUEST], refused = t->sign[DP_SIGN_REFUSED];
	/* The first examination shows whether the socket is visible. */
	bool is_unseen = p->examine_ms && p->past.visibility != VERDICT_VISIBLE;

	if (p->l4_proto != IPPROTO_UDP || p->past.answered_ms || !is_unseen) {
		p->senders = (struct verdict_senders){0};
		return;
	}
	if (requests)
		verdict_senders_count(&p->senders, MIN(refused / requests, 1));
	if (now_ms > p->past.refused_ms + ICMP_PAUSE_MS)
		verdict_senders_admit(&p->senders, verdict_client_tag(&t->asked));
}

/* ---- traffic */

/* One unanswered request, or one burst, is normal at the end of a conversation. */
static bool is_suspect(const struct verdict_silence *s, uint64_t now_ms)
{
	return s->since_ms && s->asked_ms >= s->since_ms + SUSPECT_MS / 2 &&
	       now_ms >= s->since_ms + SUSPECT_MS;
}

static uint64_t size_bit(uint16_t bytes)
{
	return 1ull << bytes % 64;
}

static void note_size(struct verdict_port *p, uint16_t bytes)
{
	uint64_t bit = size_bit(bytes);
	int vote = !p->past.sizes || (p->past.sizes & bit) ? 1 : -1;

	p->silence.size = bit;
	p->silence.usual = MAX(-VOTES_MAX, MIN(p->silence.usual + vote, VOTES_MAX));
}

/* A public port has too many clients to recognize them, so any changing addresses stand for them. */
static bool is_witness(const struct verdict_port *p, uint16_t client, uint16_t previous)
{
	bool is_public = p->silence.was_steady && p->past.newcomers == CROWD_CLIENTS;
	/* A working sibling's client may be outside this port's allow list. */
	bool takes_sibling_clients = !p->past.replied_ms || p->sibling.has_failed;

	return is_recognized(p, client) ||
	       (takes_sibling_clients && client &&
		client == verdict_client_tag(&p->sibling.client)) ||
	       (is_public && previous && client != previous);
}

/* Requests are counted once in each tick of the kernel, so a busy port cannot tell that it has no sessions. */
static void note_sessions(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	bool has_sessions = t->sign[DP_SIGN_REQUEST] > MIN(t->sign[DP_SIGN_OPENED], EXACT_REQUESTS);
	uint32_t asker =
		t->sign[DP_SIGN_OPENED] ? 0 : recognized_bit(p, verdict_client_tag(&t->asked));

	p->past.session_share += ((float)has_sessions - p->past.session_share) / SESSION_SAMPLES;
	if (now_ms < p->silence.since_ms + WITNESS_MS) /* a later repeat may be a keepalive */
		p->silence.repeaters |= p->silence.askers & asker;
	p->silence.askers |= asker;
}

bool verdict_port_ignores_sessions(const struct verdict_port *p)
{
	const struct verdict_silence *s = &p->silence;

	return s->was_steady && p->past.answers == DIALOGUE_ANSWERS && !s->has_replied &&
	       s->usual > 0 && __builtin_popcount(s->repeaters) > 1 &&
	       s->asked_ms >= s->since_ms + 2 * MAX(p->past.longest_silence_ms, SUSPECT_MS);
}

static void note_requests(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	struct verdict_silence *s = &p->silence;

	if (!s->since_ms) {
		s->since_ms = now_ms;
		s->was_steady = p->past.answers >= STEADY_ANSWERS &&
				now_ms - p->past.replied_ms < SERVING_MS;
	}
	s->asked_ms = now_ms;
	s->requests++;
	if (p->l4_proto == IPPROTO_UDP)
		note_sessions(p, t, now_ms);
	s->has_new_flows |= t->sign[DP_SIGN_OPENED] != 0;
	s->is_unaccepted |= t->sign[DP_SIGN_OPENED] != 0;
	if (ip_is_zero(&t->asked))
		return;
	if (!verdict_port_knows(p, &t->asked))
		p->past.stranger = t->asked;
	if (ip_is_zero(&p->past.earliest))
		p->past.earliest = t->asked;
	if (t->sign[DP_SIGN_REQUEST])
		note_size(p, t->asked_bytes);
	if (is_witness(p, verdict_client_tag(&t->asked), verdict_client_tag(&s->asker)) &&
	    !(t->sign[DP_SIGN_REPLY] && ip_equal(&t->asked, &t->served))) {
		s->witness = t->asked;
		s->witness_ms = now_ms;
	}
}

/* An application may close a connection without a reply, unless it has replied to such requests before. */
static void note_close(struct verdict_port *p)
{
	if (!p->fault && !p->silence.is_unaccepted && p->silence.usual <= 0)
		verdict_port_clear(p);
}

/* An ejection makes the worker count old UDP flows as new ones. Until they have left, a reply shows only that the port is open. */
static bool are_flows_leaving(const struct verdict_port *p, uint64_t now_ms)
{
	return p->l4_proto == IPPROTO_UDP && p->fault && !fault_is_refusal(p->fault) &&
	       p->sibling.count && now_ms < p->fault_ms + LEAVING_MS;
}

/* Old connections and long polls get replies while a port takes no new flow. An old UDP flow counts if probes cannot tell. */
static bool ends_fault(const struct verdict_port *p, const struct verdict_traffic *t,
		       uint64_t now_ms)
{
	if (are_flows_leaving(p, now_ms) || verdict_group_is_stuck(&p->group))
		return false;
	if (t->tally[DP_TALLY_SERVED])
		return t->tally[DP_TALLY_SERVED] > t->tally[DP_TALLY_LATE];
	return p->l4_proto == IPPROTO_UDP && p->trial_ms;
}

static void note_answers(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	if (now_ms - p->past.answered_ms > PAUSE_MS)
		p->past.answers = p->past.newcomers = 0;
	p->past.answered_ms = now_ms;
	if (t->sign[DP_SIGN_ACCEPTED]) {
		p->past.accepted_ms = now_ms;
		p->silence.is_unaccepted = false;
	}
	if (!t->sign[DP_SIGN_REPLY])
		return;
	p->past.sizes |= p->silence.size;
	p->past.answers += p->past.answers < DIALOGUE_ANSWERS;
	p->past.longest_silence_ms -= p->past.longest_silence_ms > 0;
	if (!p->fault && p->silence.repeaters && !p->silence.has_replied)
		p->past.longest_silence_ms =
			MAX(p->past.longest_silence_ms, now_ms - p->silence.since_ms);
	p->past.replied_ms = now_ms;
	/* A client that the application ignores while it answers others is no witness, until it is served again. */
	if (is_suspect(&p->silence, now_ms) && !ip_is_zero(&t->served) &&
	    !ip_equal(&t->served, &p->silence.witness) && !p->silence.has_replied)
		forget(p, &p->silence.witness);
	p->silence.has_replied = true;
	if (!p->silence.is_unaccepted && !p->proof.at_ms && (!p->fault || ends_fault(p, t, now_ms)))
		verdict_port_clear(p);
}

/* An application ignores or closes what it cannot parse, and the size is all that is known of a request. */
static bool is_usual_request(const struct verdict_port *p, const struct verdict_traffic *t)
{
	/* A relay completes handshakes on every port of a range, so the admitted clients may all be scanners. */
	bool may_be_scan = p->range.lo != p->range.hi && !p->past.replied_ms && !p->fault &&
			   !p->sibling.has_failed;

	if (p->l4_proto == IPPROTO_TCP && !may_be_scan &&
	    (!t->sign[DP_SIGN_CLOSED] || !t->sign[DP_SIGN_REQUEST] || t->sign[DP_SIGN_REFUSED] ||
	     p->past.greets))
		return true;
	if (!p->past.sizes)
		return p->l4_proto == IPPROTO_UDP || ip_equal(&t->asked, &p->sibling.client);
	return t->sign[DP_SIGN_REQUEST] && (p->past.sizes & size_bit(t->asked_bytes));
}

/* A client that says nothing expects no reply, unless the application greets or the kernel ignores requests. */
static bool are_quiet_flows_waiting(const struct verdict_port *p)
{
	return p->past.greets || !p->past.replied_ms || p->past.requested_ms > p->past.acked_ms;
}

static void note_failures(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	int failed = t->tally[DP_TALLY_FAILED];

	if (t->tally[DP_TALLY_SERVED] || failed < 0 ||
	    t->sign[DP_SIGN_CLOSED] > failed + t->tally[DP_TALLY_MISSED])
		p->past.failures = 0;
	else
		p->past.failures += (uint32_t)failed;
	if (p->past.failures && (t->has_turned_away || t->was_full))
		p->past.stuck_ms = now_ms;
	if (t->was_full)
		p->past.full_ms = now_ms;
	if (t->tally[DP_TALLY_ABANDONED] > 0)
		p->past.abandoned_ms = now_ms;
}

/* One SYN may still await its answer, and a few in many may be duplicates. */
static void note_ignored_syns(struct verdict_port *p, const struct verdict_traffic *t,
			      uint64_t now_ms)
{
	float ignored = p->past.ignored_syns + (float)t->sign[DP_SIGN_OPENED] -
			SYNS_PER_ANSWER * (float)(uint16_t)t->tally[DP_TALLY_ACCEPTED];

	if (ignored >= 2)
		p->past.unaccepted_ms = now_ms;
	p->past.ignored_syns = ignored >= 2 ? 0 : MAX(ignored, 0);
}

static void note_restarted_flows(struct verdict_port *p, const struct verdict_traffic *t,
				 const struct verdict_counts *c)
{
	if (c->served > (p->fault ? c->late : 0))
		p->restart = (struct verdict_restart){0};
	else if (p->restart.is_unproven && !p->fault && !t->sign[DP_SIGN_REFUSED])
		p->restart.asked += c->asked;
}

static void note_flows(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	bool had_witness = p->past.is_opener_witness;
	const int16_t *tally = t->tally;
	struct verdict_flows f = {
		.counts = {.asked = tally[DP_TALLY_ASKED],
			   .served = (uint16_t)tally[DP_TALLY_SERVED],
			   .late = (uint16_t)tally[DP_TALLY_LATE],
			   .missed = (uint16_t)tally[DP_TALLY_MISSED],
			   .import_asked = (uint16_t)tally[DP_TALLY_IMPORT_ASKED],
			   .import_served = (uint16_t)tally[DP_TALLY_IMPORT_SERVED]},
		.is_usual = is_usual_request(p, t),
		.is_yielding = verdict_wants_candidate(p, now_ms) && !p->share.is_loss && !p->fault,
		.yielded = verdict_yielded_share(p, now_ms),
		.clients = t->clients};

	p->past.greets |= t->sign[DP_SIGN_GREETED] && !tally[DP_TALLY_LATE];
	if (are_quiet_flows_waiting(p))
		f.counts.asked += (float)tally[DP_TALLY_QUIET];
	/* While unserved flows hold the places, a client that a limit refuses is unserved too. */
	if (p->past.stuck_ms == now_ms ||
	    (t->has_turned_away && p->history->waiting_ms && p->past.replied_ms))
		f.counts.asked++;
	/* Only the client of a new flow is a witness here, because older flows go on beside junk. */
	if (t->clients.asked) {
		p->past.is_opener_witness = is_witness(p, t->clients.asked, p->past.opener);
		p->past.opener = t->clients.asked;
	}
	/* Only the last flow's client is known. After a stranger, it does not stand for the flows in between. */
	if (p->past.is_opener_witness && f.counts.asked > 0)
		f.witnesses = had_witness ? f.counts.asked : 1;
	p->past.has_served_promptly |= f.counts.served > f.counts.late;
	note_restarted_flows(p, t, &f.counts);
	p->round.has_served |= f.counts.served || f.counts.missed;
	if (are_flows_leaving(p, now_ms)) {
		f.counts.asked = MAX(f.counts.asked - (f.counts.served - f.counts.late), 0);
		f.counts.served = f.counts.late;
	}
	verdict_history_add(p->history, &f, now_ms);
}

/* With rare clients, a partial loss begins like a silence. The last backend keeps its flows, so the next ones tell which it is. */
static bool may_be_partial(const struct verdict_port *p, uint64_t now_ms)
{
	return p->fault == FAULT_MUTE && !p->proof.share && !p->sibling.count &&
	       now_ms < p->proof.at_ms + TRIAL_MIN_MS;
}

/* A full or lossy application serves a flow now and then, which must not take the clients back from a working sibling. */
static bool serves_again(const struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_share *s = &p->share;

	if (p->proof.share)
		return s->is_restored;
	if (p->sibling.is_serving && p->sibling.share_count && !p->proof.is_weak)
		return s->served >= 2 && !s->shortfall;
	return s->served > (may_be_partial(p, now_ms) ? 1.0f : 0.0f);
}

static void end_fault_if_over(struct verdict_port *p, uint64_t now_ms)
{
	bool is_accepted = p->proof.share && now_ms > p->proof.at_ms + ACCEPTED_MS &&
			   !verdict_has_alternative(p, now_ms);
	uint64_t end_ms =
		MIN(p->trial_ms + TRIAL_SPAN_MS, p->proof.is_tentative ? p->expiry_ms : UINT64_MAX);

	if (is_accepted)
		*p->history = (struct verdict_history){0};
	if (is_accepted || (p->trial_ms && now_ms > end_ms) ||
	    (p->proof.at_ms && serves_again(p, now_ms))) {
		verdict_port_clear(p);
		p->restart.asked = 0;
	}
}

void verdict_port_observe(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	for (size_t i = 0; i < DP_SIGNS; i++) {
		/* A kernel repeats its SYN-ACKs although no packet reaches it, so only first ones count. */
		bool is_syn_ack = i == DP_SIGN_ACCEPTED && p->l4_proto == IPPROTO_TCP;

		p->round.sign[i] += is_syn_ack ? (uint16_t)t->tally[DP_TALLY_ACCEPTED] : t->sign[i];
	}
	/* A client whose places are held by stuck connections sends the backend nothing. */
	if (t->sign[DP_SIGN_OPENED] || t->sign[DP_SIGN_REQUEST] ||
	    (t->has_turned_away && p->past.replied_ms))
		note_requests(p, t, now_ms);
	if (t->sign[DP_SIGN_REQUEST])
		p->past.requested_ms = now_ms;
	if (t->sign[DP_SIGN_REFUSED])
		p->past.refused_ms = now_ms;
	/* A blocked port still sends and repeats the replies of its earlier requests. */
	if (t->sign[DP_SIGN_ACKED] || t->sign[DP_SIGN_CLOSED] ||
	    (t->sign[DP_SIGN_REPLY] && p->fault != FAULT_BLOCKED))
		p->past.acked_ms = now_ms;
	/* After a fall, late replies may belong to earlier long polls. */
	if (t->tally[DP_TALLY_SERVED] > (p->share.has_fallen ? t->tally[DP_TALLY_LATE] : 0))
		p->past.repeats = 0;
	else if (t->sign[DP_SIGN_ACCEPTED] > t->sign[DP_SIGN_OPENED])
		p->past.repeats += t->sign[DP_SIGN_ACCEPTED] - t->sign[DP_SIGN_OPENED];
	note_failures(p, t, now_ms);
	note_ignored_syns(p, t, now_ms);
	note_flows(p, t, now_ms);
	if (!ip_is_zero(&t->asked))
		p->silence.asker = t->asked;
	if (t->sign[DP_SIGN_ACCEPTED] || t->sign[DP_SIGN_REPLY])
		note_answers(p, t, now_ms);
	if (t->sign[DP_SIGN_CLOSED] && !t->sign[DP_SIGN_REFUSED])
		note_close(p);
	note_senders(p, t, now_ms);
	verdict_port_admits(p, &t->served);
	/* Of flows that come together, the address is the first one's and the tags are the last one's. */
	recognize(p, t->clients.served);
	if (t->served_port && !p->is_required)
		p->port = t->served_port;
	verdict_compare(p, now_ms);
	if (p->fault)
		end_fault_if_over(p, now_ms);
	else if (p->silence.since_ms && now_ms > p->silence.asked_ms + PAUSE_MS)
		verdict_port_clear(p);
}

static float recent_share(const struct verdict_port *p, bool is_import, uint64_t now_ms)
{
	return p->history ? verdict_history_recent(p->history, is_import, now_ms) : -1;
}

bool verdict_port_is_serving(const struct verdict_port *p, uint64_t now_ms)
{
	return p->past.replied_ms && now_ms - p->past.replied_ms < SERVING_MS && !p->fault &&
	       !is_suspect(&p->silence, now_ms) && !p->share.has_fallen;
}

void verdict_port_describe(const struct verdict_port *p, size_t port_idx, uint64_t now_ms,
			   struct model_comparison *c)
{
	float share = recent_share(p, false, now_ms);
	float import_share = recent_share(p, true, now_ms);

	if (p->fault)
		share = import_share = now_ms < p->fault_ms + VERDICT_HEIR_MS ? p->legacy : 0;
	else if (p->is_unused && p->history)
		share = verdict_history_legacy(p->history, now_ms) * (1 - p->past.session_share);
	c->is_selecting |= p->history && p->past.full_ms &&
			   now_ms < MIN(p->past.full_ms, p->history->served_ms) + PAUSE_MS;
	c->serving_ports |= (uint16_t)(verdict_port_is_serving(p, now_ms) << port_idx);
	c->prompt_ports |= (uint16_t)(p->past.has_served_promptly << port_idx);
	/* The siblings of a one-way service are always in doubt, and its pauses are not worth a record each. */
	if (share < 0 && !p->past.replied_ms && p->silence.since_ms)
		return;
	c->shares = model_served_shares_with(c->shares, port_idx, share);
	c->import_shares = model_served_shares_with(c->import_shares, port_idx, import_share);
}

bool verdict_port_is_doubted(const struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_silence *s = &p->silence;

	return p->fault || s->findings || verdict_is_compared(p, now_ms) ||
	       p->share.shortfall == VERDICT_SHARE_FELL ||
	       (!p->past.replied_ms && s->has_new_flows && is_suspect(s, now_ms));
}

bool verdict_port_hurries_check(struct verdict_port *p)
{
	struct verdict_silence *s = &p->silence;

	if (s->is_check_hurried || !s->was_steady || s->has_replied || s->requests < HURRY_REQUESTS)
		return false;
	s->is_check_hurried = true;
	return true;
}

/* The share grows until a client comes, however rare or pinned the clients are. It shrinks while that client waits, so that
 * a failed trial costs about one flow. */
uint8_t verdict_port_trial_pct(const struct verdict_port *p, uint64_t now_ms)
{
	unsigned pct = VERDICT_TRIAL_PCT;

	if (!p->trial_ms || now_ms < p->trial_ms)
		return 0;
	if (p->history && p->history->asked_ms > p->history->prompt_ms &&
	    p->history->asked_ms >= MAX(p->trial_ms, now_ms - TRIAL_STEP_MS))
		return 1;
	for (uint64_t ms = p->trial_ms + TRIAL_STEP_MS; ms <= now_ms && pct < 100;
	     ms += TRIAL_STEP_MS)
		pct *= 3;
	return (uint8_t)MIN(pct, TRIAL_MAX_PCT);
}

/* ---- examinations */

/* Probes need no second client, so one unserved flow starts them at a port that serves promptly. */
static bool is_flow_overdue(const struct verdict_port *p, uint64_t now_ms)
{
	return p->past.has_served_promptly && p->silence.has_new_flows && p->share.is_pending &&
	       now_ms >= p->silence.since_ms + SUSPECT_MS;
}

bool verdict_port_wants_exam(const struct verdict_port *p, uint64_t now_ms)
{
	if (verdict_falls_short(p))
		return true;
	return now_ms >= p->examine_ms &&
	       (p->fault || p->silence.findings || verdict_serves_no_connection(p) ||
		(p->silence.requests &&
		 (is_suspect(&p->silence, now_ms) || is_flow_overdue(p, now_ms))));
}

void verdict_port_exam_begin(struct verdict_port *p, uint64_t now_ms)
{
	p->round = (struct verdict_round){0};
	p->examine_ms = now_ms + VERDICT_ROUND_MS;
}

static void restart_share(struct verdict_port *p, uint64_t since_ms)
{
	if (p->history)
		verdict_history_restart(p->history, since_ms);
	p->share = (struct verdict_share){0};
	p->comparison.shortfall_ms = 0;
}

void verdict_port_clear(struct verdict_port *p)
{
	if (p->fault)
		restart_share(p, 0);
	/* The fault may have ended without a reply, so the next comparison must not wait. */
	if (p->proof.at_ms)
		p->comparison = (struct verdict_comparison){0};
	p->silence = (struct verdict_silence){0};
	p->proof = (struct verdict_proof){0};
	p->comparison.alike_ms = p->comparison.better_until_ms = 0;
	p->fault = FAULT_NONE;
	p->is_confirmed = false;
	p->trial_ms = p->trial_wait_ms = 0;
}

static void begin_fault(struct verdict_port *p, uint64_t now_ms)
{
	bool has_returned = p->fault_ms && now_ms - p->expiry_ms < TENTATIVE_MS;
	const struct verdict_share s = p->share;

	restart_share(p, s.shortfall ? s.since_ms + REMEMBERED_MS : p->silence.since_ms ?: now_ms);
	p->expiry_ms = now_ms + (has_returned ? 4 * (p->expiry_ms - p->fault_ms) : TENTATIVE_MS);
	p->fault_ms = now_ms;
	if (s.shortfall == VERDICT_SHARE_FELL)
		p->legacy = s.expected;
	else
		p->legacy = p->history ? verdict_history_usual(p->history) : 0;
	/* Its UDP sessions will reach the heir as new flows, which deserve no answer there. */
	p->legacy *= 1 - p->past.session_share;
}

void verdict_port_convict(struct verdict_port *p, struct verdict_finding found, uint64_t now_ms)
{
	const struct verdict_share *s = &p->share;
	bool may_be_slow =
		!s->may_have_polls && (found.fault == FAULT_MUTE || found.fault == FAULT_PARTIAL);

	if (found.is_shortfall && !p->proof.at_ms && (!p->fault || found.needs_clients))
		p->proof =
			(struct verdict_proof){.at_ms = now_ms,
					       .share = s->served / s->asked,
					       .expected = s->expected,
					       .is_by_past = verdict_is_below_past(p),
					       .is_tentative = verdict_is_tentative(p),
					       .is_weak = !s->served && p->sibling.has_standby &&
							  !p->sibling.peer_share_max,
					       .waiting = may_be_slow ? s->asked - s->served : 0};
	else if (found.is_shortfall && may_be_partial(p, now_ms))
		p->proof.share = s->served / (s->asked + p->proof.waiting);
	if (found.is_shortfall && s->is_witnessed)
		p->proof.is_weak = false;
	if (!p->fault)
		begin_fault(p, now_ms);
	else if (found.is_shortfall)
		restart_share(p, 0);
	p->fault = found.fault;
	p->is_confirmed =
		found.is_certain || (!found.needs_clients && p->silence.findings >= FINDINGS);
	if (!found.needs_clients) {
		p->trial_ms = 0;
	} else if (now_ms >= p->trial_ms) {
		uint32_t max_ms = p->proof.is_weak ? TRIAL_MIN_MS : TRIAL_MAX_MS;

		p->trial_wait_ms = MIN(MAX(2 * p->trial_wait_ms, TRIAL_MIN_MS), max_ms);
		p->trial_ms = now_ms + p->trial_wait_ms;
	}
}

/* For a fault that needs no examination. The default limit on ejections does not apply to it. */
static void convict_at_once(struct verdict_port *p, struct verdict_finding found, uint64_t now_ms)
{
	verdict_port_convict(p, found, now_ms);
	p->silence.found = found.fault;
}

bool verdict_port_wants_queues(const struct verdict_port *p, uint64_t now_ms)
{
	return p->l4_proto == IPPROTO_TCP && p->past.visibility == VERDICT_VISIBLE &&
	       (p->share.is_pending || p->group.suspects) && now_ms >= p->group.next_ms;
}

void verdict_port_note_queues(struct verdict_port *p, struct model_queues q, uint64_t now_ms)
{
	verdict_group_note(&p->group, q, now_ms);
	if (!verdict_group_is_stuck(&p->group) || (p->fault && !p->proof.share))
		return;
	/* The queue shows when this fault ends, so a partial loss needs no further trials. */
	verdict_port_clear(p);
	convict_at_once(p, (struct verdict_finding){.fault = FAULT_STALLED}, now_ms);
}

void verdict_port_restart(struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_finding mute = {.fault = FAULT_MUTE, .needs_clients = true};
	bool is_two_way = p->past.has_served_promptly || p->sibling.has_served;

	if (is_two_way && p->restart.asked >= FUTILE_RUN_FLOWS)
		convict_at_once(p, mute, now_ms);
	else
		verdict_port_clear(p);
	p->restart.is_unproven = true;
}

/* Does this finding make or change the fault? Counters of a whole namespace can mislead one examination. */
static bool is_convincing(const struct verdict_port *p, struct verdict_finding found)
{
	const struct verdict_silence *s = &p->silence;
	bool is_weak = found.fault == FAULT_MUTE ||
		       (ip_is_zero(&p->past.known[0]) && !p->past.unreachable_ms);

	if (found.fault == p->fault || (fault_is_refusal(found.fault) && !found.needs_clients))
		return true;
	if (!p->fault && (found.is_shortfall || s->findings == FINDINGS_WEAK))
		return true;
	if (s->findings < 2 || found.fault != s->found)
		return false;
	return p->fault || (!is_weak && s->findings >= FINDINGS);
}

/* A failed check keeps new clients away, so waiting for them would only delay its report. */
static bool has_only_check_failed(const struct verdict_port *p, uint64_t now_ms)
{
	return p->silence.findings && !p->silence.found &&
	       p->past.acked_ms >= p->past.requested_ms && p->history &&
	       now_ms >= p->history->asked_ms + JUDGED_MS;
}

/* Must the next examination go on where an undecided one has ended? */
static bool is_still_open(const struct verdict_port *p, uint64_t now_ms)
{
	const uint32_t *sign = p->round.sign;

	/* A fault that examinations had measured is over when they no longer find it. */
	if (p->fault)
		return p->trial_ms != 0;
	if (has_only_check_failed(p, now_ms))
		return false;
	return verdict_port_is_witnessed(p, now_ms) ||
	       (p->silence.since_ms && !sign[DP_SIGN_REQUEST] && !sign[DP_SIGN_OPENED] &&
		!sign[DP_SIGN_PROBE_SENT]);
}

void verdict_port_exam_end(struct verdict_port *p, struct verdict_finding found, uint64_t now_ms)
{
	struct verdict_silence *s = &p->silence;

	/* Just after a repair, the probes pass but no client has been answered yet. */
	if (p->is_confirmed && found.needs_clients && found.fault != p->fault)
		found = (struct verdict_finding){0};
	if (found.stop) {
		p->past.stop = found.stop;
		p->past.stop_ms = now_ms;
	}
	p->past.has_received |= found.has_received;
	p->past.has_read_promptly |= found.has_received && found.is_prompt;
	p->past.has_read_in_batches |= found.is_harmless;
	if (found.fault) {
		s->findings += s->findings < FINDINGS_WEAK;
		if (!found.is_harmless && is_convincing(p, found))
			verdict_port_convict(p, found, now_ms);
		s->found = found.fault;
		return;
	}
	if (found.is_undecided && is_still_open(p, now_ms))
		return;
	if (p->fault == FAULT_CLOSED || p->fault == FAULT_STALLED)
		verdict_port_restart(p, now_ms);
	else if (p->fault)
		verdict_port_clear(p);
	s->requests = s->findings = 0;
	s->is_unaccepted = false;
	p->examine_ms = now_ms + ACQUITTED_MS;
}
