/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/port.h"

#include <math.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/param.h>

#include "bpf/abi/dp_hash.h"
#include "edge/verdict/compare.h"

#define SUSPECT_MS 1000u /* of silence, before the first examination */
#define PAUSE_MS 10000u	 /* without traffic: what follows is a new episode */
/* Shorter than a conviction, so backends that fall silent together do not accuse each other. */
#define SERVING_MS 2000u
#define WITNESS_MS 6000u    /* spans a client's usual timeouts */
#define LEAVING_MS 1000u    /* until all edges have heard of an ejection */
#define ICMP_PAUSE_MS 1500u /* a kernel refuses each sender at least once a second */
#define STEADY_ANSWERS 5u
#define DIALOGUE_ANSWERS 32u /* more than the handshake of a one-way flow has */
#define CROWD_CLIENTS 64u    /* a port with so many new clients is public: anybody is a witness */
#define VISITORS 10u	     /* new clients for each returning one show that few clients return */
/* Waits at a quiet port, in mean gaps between its served flows. */
#define OVERDUE_GAPS 5u	     /* chance rarely leaves so long without a client */
#define PAUSE_GAPS 10u	     /* what follows is a new episode */
#define PACE_FACTOR 3	     /* by which the rate of flows may differ from the usual one */
#define VOTES_MAX 16	     /* so that the sizes of recent requests decide */
#define DELAYED_ACK_MS 250u  /* Linux acknowledges data within 200 ms */
#define REPEAT_MAX_MS 30000u /* a client that has not repeated its request by then has left */
#define HURRY_REQUESTS 5u
#define EXACT_REQUESTS 4 /* in one observation, on a kernel with 100 ticks a second */
#define SESSION_SAMPLES 32
#define SYNS_PER_ANSWER 1.25f

/* ---- clients */

uint16_t verdict_client_tag(const struct ip_addr *client)
{
	dp_word32 words[4];

	memcpy(words, client->b, sizeof(words));
	return ip_is_zero(client) ? 0 : DP_CLIENT_TAG(words);
}

static bool is_recognized(const struct verdict_port *p, uint16_t tag)
{
	return verdict_tags_bit(&p->past.recognized, tag) != 0;
}

bool verdict_port_knows(const struct verdict_port *p, const struct ip_addr *client)
{
	return is_recognized(p, verdict_client_tag(client));
}

bool verdict_port_is_usual_client(const struct verdict_port *p, const struct ip_addr *client)
{
	return p->past.newcomers == CROWD_CLIENTS || verdict_port_knows(p, client);
}

static void recognize(struct verdict_port *p, uint16_t tag)
{
	if (verdict_tags_add(&p->past.recognized, tag))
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

/* Do the unserved flows come about as often as the served ones did? A port with a fault gets only a few of them. */
static bool has_usual_pace(const struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_history *h = p->history;
	float usual_ms = verdict_history_asked_since(h, h->served_ms) * (float)h->gap_ms;
	float taken_ms = (float)(now_ms - h->waiting_ms);

	return usual_ms <= PACE_FACTOR * taken_ms &&
	       (p->fault || taken_ms <= PACE_FACTOR * usual_ms);
}

/* A port whose clients hardly ever return cannot recognize them, so any changing addresses stand for them. At a quiet port,
 * a run of junk is likely, so they do that only once a served flow is overdue, and only at the usual pace. */
static bool are_strangers_usual(const struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_history *h = p->history;
	uint64_t gap_ms = MAX(h->gap_ms, SERVING_MS / OVERDUE_GAPS);

	if (p->past.newcomers == CROWD_CLIENTS && p->silence.was_steady)
		return true;
	if (p->past.newcomers < VISITORS * (p->past.returns + 1) || !h->waiting_ms ||
	    h->waiting_ms > h->served_ms + PAUSE_GAPS * gap_ms)
		return false;
	/* One socket serves old and new UDP flows, and an ejection would move the old ones. */
	if (p->l4_proto == IPPROTO_UDP && p->past.replied_ms > h->waiting_ms + SERVING_MS)
		return false;
	return now_ms >= MAX(h->served_ms + OVERDUE_GAPS * gap_ms, h->waiting_ms + SERVING_MS) &&
	       has_usual_pace(p, now_ms);
}

static bool is_witness(const struct verdict_port *p, uint16_t client, uint16_t previous,
		       uint64_t now_ms)
{
	/* A working sibling's client may be outside this port's allow list. */
	bool takes_sibling_clients = !p->past.replied_ms || p->sibling.has_failed;
	/* A container admits any sender until it answers, and a pinned one may send only junk. */
	bool may_know_strangers = p->is_pinned && !p->past.answered_ms && p->sibling.is_serving;

	return (is_recognized(p, client) && !may_know_strangers) ||
	       (takes_sibling_clients && client &&
		client == verdict_client_tag(&p->sibling.client)) ||
	       (are_strangers_usual(p, now_ms) && previous && client != previous);
}

/* Requests are counted once in each tick of the kernel, so a busy port cannot tell that it has no sessions. */
static void note_sessions(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	bool has_sessions = t->sign[DP_SIGN_REQUEST] > MIN(t->sign[DP_SIGN_OPENED], EXACT_REQUESTS);
	uint32_t asker = t->sign[DP_SIGN_OPENED] ? 0
						 : verdict_tags_bit(&p->past.recognized,
								    verdict_client_tag(&t->asked));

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
	if (is_witness(p, verdict_client_tag(&t->asked), verdict_client_tag(&s->asker), now_ms) &&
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
	uint64_t idle_ms = now_ms - MAX(p->past.answered_ms, p->past.full_ms);

	if (idle_ms > MAX(PAUSE_GAPS * p->history->gap_ms, PAUSE_MS))
		p->past.answers = p->past.served = p->past.newcomers = p->past.returns = 0;
	p->past.served += t->tally[DP_TALLY_SERVED] && p->past.served < DIALOGUE_ANSWERS;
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
		verdict_tags_remove(&p->past.recognized, verdict_client_tag(&p->silence.witness));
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

/* Returns how a change in the number of quiet flows changes the asked ones. The backend's first packet counts its flow as asked,
 * so a flow that has just counted as a quiet one is taken back. */
static int count_quiet_flows(struct verdict_port *p, int change, uint64_t now_ms)
{
	struct verdict_quiet *q = &p->quiet;

	if (now_ms > q->counted_ms + SUSPECT_MS)
		q->flows = 0;
	if (!are_quiet_flows_waiting(p))
		change = MAX(MIN(change, 0), -q->flows);
	if (change > 0)
		q->counted_ms = now_ms;
	q->flows = MAX(q->flows + change, 0);
	return change;
}

uint64_t verdict_port_unacknowledged_ms(const struct verdict_port *p)
{
	bool is_waiting = p->l4_proto == IPPROTO_TCP && p->past.requested_ms > p->past.acked_ms;

	return is_waiting ? p->past.requested_ms - p->past.unacked_ms : 0;
}

static void note_failures(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	int failed = t->tally[DP_TALLY_FAILED];

	if (t->tally[DP_TALLY_SERVED] || failed < 0 ||
	    t->sign[DP_SIGN_CLOSED] > failed + t->tally[DP_TALLY_MISSED])
		p->past.failures = 0;
	else
		p->past.failures += (uint32_t)failed;
	if (t->was_full)
		p->past.full_ms = now_ms;
	if (t->has_turned_away)
		p->past.turned_away_ms = now_ms;
	if (t->tally[DP_TALLY_ABANDONED] > 0)
		p->past.abandoned_ms = now_ms;
}

static void note_loss(uint64_t at_ms[2], uint64_t lost_ms)
{
	if (!lost_ms)
		return;
	at_ms[1] = at_ms[0];
	at_ms[0] = lost_ms;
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

static void note_repeats(struct verdict_port *p, const struct verdict_traffic *t)
{
	/* An observation can fall between a SYN and its first SYN-ACK. */
	int due = MAX(t->sign[DP_SIGN_OPENED], t->tally[DP_TALLY_ACCEPTED]);

	/* After a fall, late replies may belong to earlier long polls. */
	if (t->tally[DP_TALLY_SERVED] > (p->share.has_fallen ? t->tally[DP_TALLY_LATE] : 0))
		p->past.repeats = 0;
	else if (t->sign[DP_SIGN_ACCEPTED] > due)
		p->past.repeats += (uint32_t)(t->sign[DP_SIGN_ACCEPTED] - due);
}

static void note_restarted_flows(struct verdict_port *p, const struct verdict_traffic *t,
				 const struct verdict_counts *c)
{
	if (c->served > (p->fault ? c->late : 0)) {
		p->restart = (struct verdict_restart){0};
	} else if (!t->sign[DP_SIGN_REFUSED]) {
		p->restart.ignored += c->asked;
		p->restart.asked += p->restart.is_unproven && !p->fault ? c->asked : 0;
	}
}

/* Only the client of a new flow is a witness here, because older flows go on beside junk. Only the last flow's client is known.
 * After a stranger it stands for one flow, which a later observation may count. */
static float count_witnesses(struct verdict_port *p, uint16_t opener, float asked, uint64_t now_ms)
{
	struct verdict_past *past = &p->past;
	float count;

	if (opener) {
		past->opener_flows = past->is_opener_witness ? INFINITY : 1;
		past->is_opener_witness = is_witness(p, opener, past->opener, now_ms);
		past->returns += opener != past->opener && is_recognized(p, opener) &&
				 MAX(past->newcomers, past->returns) < CROWD_CLIENTS;
		past->opener = opener;
	}
	if (!past->is_opener_witness || asked <= 0)
		return 0;
	count = MIN(asked, past->opener_flows);
	past->opener_flows -= count;
	return count;
}

/* A firewall that passes only SYNs lets connections take places, but none of them can fail or end. */
static bool are_requests_repeated(const struct verdict_port *p, const struct verdict_traffic *t,
				  uint64_t now_ms)
{
	const struct verdict_past *past = &p->past;
	bool has_replied = t->sign[DP_SIGN_REPLY] || past->replied_ms >= past->requested_ms;
	/* After a repair, the clients can take many seconds to repeat their requests. */
	bool is_outdated = !p->fault && past->requested_ms <= p->last_fault_ms;

	return !has_replied && !is_outdated &&
	       verdict_port_unacknowledged_ms(p) >= DELAYED_ACK_MS &&
	       past->requested_ms >= past->unreplied_ms + DELAYED_ACK_MS &&
	       now_ms < past->requested_ms + REPEAT_MAX_MS;
}

/* Do unserved flows hold the places of the limit? Junk and long polls can also hold them, so a connection must have failed, or the
 * latest one must be that of a witness that waits in vain. The witness counts only while the port loses clients: it refuses
 * them, or they give up although it has had no long polls. */
static bool are_places_stuck(const struct verdict_port *p, const struct verdict_traffic *t,
			     uint64_t now_ms)
{
	const struct verdict_past *past = &p->past;
	const struct verdict_history *h = p->history;
	uint64_t lost_ms = MAX(past->turned_away_ms, h->longest_wait_ms ? 0 : past->abandoned_ms);
	bool is_overdue = past->witness_opened_ms && now_ms >= past->witness_opened_ms + SUSPECT_MS;

	if (past->failures || are_requests_repeated(p, t, now_ms))
		return true;
	return is_overdue && h->waiting_ms && past->replied_ms && lost_ms > h->served_ms &&
	       now_ms < lost_ms + REPEAT_MAX_MS;
}

/* While the places are stuck, a flow that the limit refuses or hands over is unserved too. */
static void count_turned_away(struct verdict_port *p, const struct verdict_traffic *t,
			      struct verdict_flows *f, uint64_t now_ms)
{
	struct verdict_past *past = &p->past;

	if (t->clients.asked)
		past->witness_opened_ms = past->is_opener_witness ? now_ms : 0;
	if (t->clients.served == past->opener)
		past->witness_opened_ms = 0;
	if ((t->has_turned_away || t->was_full) && are_places_stuck(p, t, now_ms)) {
		past->stuck_ms = now_ms;
		f->counts.asked++;
		f->witnesses += (float)(past->witness_opened_ms != 0);
	}
}

static void note_flows(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms)
{
	const int16_t *tally = t->tally;
	float yielded = verdict_yielded_share(p, now_ms);
	struct verdict_flows f = {
		.counts = {.asked = tally[DP_TALLY_ASKED],
			   .served = (uint16_t)tally[DP_TALLY_SERVED],
			   .late = (uint16_t)tally[DP_TALLY_LATE],
			   .missed = (uint16_t)tally[DP_TALLY_MISSED],
			   .import_asked = (uint16_t)tally[DP_TALLY_IMPORT_ASKED],
			   .import_served = (uint16_t)tally[DP_TALLY_IMPORT_SERVED]},
		.is_usual = is_usual_request(p, t),
		.is_yielding = yielded && !p->share.is_loss && !p->fault,
		.has_fault = p->fault != FAULT_NONE,
		.yielded = yielded,
		.clients = t->clients};

	p->past.greets |= t->sign[DP_SIGN_GREETED] && !tally[DP_TALLY_LATE];
	f.counts.asked += (float)count_quiet_flows(p, tally[DP_TALLY_QUIET], now_ms);
	f.witnesses = count_witnesses(p, t->clients.asked, f.counts.asked, now_ms);
	count_turned_away(p, t, &f, now_ms);
	p->past.has_served_promptly |= f.counts.served > f.counts.late;
	p->proof.late += f.counts.late;
	note_restarted_flows(p, t, &f.counts);
	p->round.has_served |= f.counts.served || f.counts.missed;
	if (are_flows_leaving(p, now_ms)) {
		f.counts.asked = MAX(f.counts.asked - (f.counts.served - f.counts.late), 0);
		f.counts.served = f.counts.late;
	}
	verdict_history_add(p->history, &f, now_ms);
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
	if (t->sign[DP_SIGN_REQUEST] && p->past.requested_ms <= p->past.acked_ms)
		p->past.unacked_ms = now_ms;
	if (t->sign[DP_SIGN_REQUEST] && p->past.requested_ms <= p->past.replied_ms)
		p->past.unreplied_ms = now_ms;
	if (t->sign[DP_SIGN_REQUEST])
		p->past.requested_ms = now_ms;
	if (t->sign[DP_SIGN_REFUSED])
		p->past.refused_ms = now_ms;
	if (t->sign[DP_SIGN_PROBE_REFUSED])
		p->past.unreachable_ms = 0;
	/* A blocked port still sends and repeats the replies of its earlier requests. */
	if (t->sign[DP_SIGN_ACKED] || t->sign[DP_SIGN_CLOSED] ||
	    (t->sign[DP_SIGN_REPLY] && p->fault != FAULT_BLOCKED))
		p->past.acked_ms = now_ms;
	note_repeats(p, t);
	if (t->has_unsent_reply)
		p->past.unsent_ms = now_ms;
	note_loss(p->past.lost_request_ms, t->lost_request_ms);
	note_loss(p->past.lost_reply_ms, t->lost_reply_ms);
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
		verdict_port_end_fault_if_over(p, now_ms);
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

/* ---- examinations */

/* Probes need no second client, so one unserved flow starts them at a port that serves promptly. */
static bool is_flow_overdue(const struct verdict_port *p, uint64_t now_ms)
{
	return p->past.has_served_promptly && p->silence.has_new_flows && p->share.is_pending &&
	       now_ms >= p->silence.since_ms + SUSPECT_MS;
}

void verdict_port_suspect(struct verdict_port *p)
{
	if (p->fault || p->silence.findings)
		return;
	p->silence.findings = 1;
	/* Replies to older flows must not end the suspicion. */
	p->silence.is_unaccepted = true;
}

bool verdict_port_was_idle(const struct verdict_port *p, uint64_t now_ms)
{
	uint64_t used_ms = MAX(p->silence.asked_ms, MAX(p->past.requested_ms, p->past.answered_ms));

	return now_ms > used_ms + VERDICT_PAUSE_MS ||
	       (p->history && now_ms < p->history->asking_ms + VERDICT_RECENT_MS);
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
