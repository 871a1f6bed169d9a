/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/exam.h"

#include <netinet/in.h>
#include <sys/param.h>

#define ACKED_MS 1500u	     /* a kernel that gets requests has acknowledged one within this time */
#define UNREACHABLE_MS 4000u /* the kernel reports an address that it cannot resolve every 3 s */
#define DATAGRAM_BYTES 2304u /* at most, as a socket's queue counts an ordinary datagram */
#define DATAGRAM_MIN_BYTES 512u
#define NOTHING ((struct verdict_finding){0})
#define UNDECIDED ((struct verdict_finding){.is_undecided = true})
#define MEASURED(what) ((struct verdict_finding){.fault = (what)})
#define INFERRED(what) ((struct verdict_finding){.fault = (what), .needs_clients = true})

static bool is_single(const struct verdict_port *p)
{
	return p->range.lo == p->range.hi;
}

static bool is_absent(const struct verdict_port *p, const struct verdict_exam *x)
{
	return x->socket >= VERDICT_SOCKET_NONE && p->past.visibility != VERDICT_HIDDEN;
}

/* Must something listen on the port? An application may ignore a declared port, and may open and close the ports of a range. */
static bool is_expected(const struct verdict_port *p, const struct verdict_exam *x)
{
	return p->is_required ||
	       (is_single(p) && (verdict_port_has_worked(p) || p->sibling.is_serving ||
				 p->sibling.has_failed || p->fault || x->is_backend_deaf));
}

/* The clients have shown no fault. That acquits the port only if they had the occasion. */
static struct verdict_finding unproven(const struct verdict_port *p)
{
	const uint32_t *sign = p->round.sign;
	bool had_occasion = sign[DP_SIGN_OPENED] || (sign[DP_SIGN_REQUEST] && !p->silence.findings);

	return had_occasion && !p->fault ? NOTHING : UNDECIDED;
}

static struct verdict_finding closed(const struct verdict_port *p, const struct verdict_exam *x)
{
	bool is_seen = is_absent(p, x) && p->past.visibility == VERDICT_VISIBLE;

	return (struct verdict_finding){
		.fault = x->socket == VERDICT_SOCKET_ELSEWHERE ? FAULT_WRONG_ADDRESS : FAULT_CLOSED,
		.is_certain = is_absent(p, x),
		.needs_clients = !x->is_answer_due && !is_seen};
}

struct verdict_finding verdict_refusal(const struct verdict_port *p, const struct verdict_exam *x,
				       const struct ip_addr *client)
{
	/* A firewall may refuse strangers in the name of a working application. */
	if (x->socket == VERDICT_SOCKET_FOUND || !is_expected(p, x))
		return NOTHING;
	if (verdict_senders_exist(&p->senders))
		return p->round.has_refused_sender ? closed(p, x) : NOTHING;
	if (is_absent(p, x) || verdict_port_knows(p, client) || !p->past.answered_ms)
		return closed(p, x);
	return UNDECIDED;
}

/* While old flows get replies, only the client of a new flow is a witness. */
static bool has_unserved_witness(const struct verdict_port *p, uint64_t now_ms)
{
	return verdict_port_is_witnessed(p, now_ms) &&
	       (!p->round.sign[DP_SIGN_REPLY] || p->past.is_opener_witness);
}

static bool is_closed(const struct verdict_port *p, const struct verdict_exam *x, uint64_t now_ms)
{
	const uint32_t *sign = p->round.sign;

	if (x->socket == VERDICT_SOCKET_FOUND || sign[DP_SIGN_PROBE_ANSWERED] ||
	    sign[DP_SIGN_ACCEPTED])
		return false;
	/* The clients' refusals include "host unreachable" for the target of a NAT rule. */
	if (!x->is_guest && p->past.visibility != VERDICT_VISIBLE && p->l4_proto == IPPROTO_TCP &&
	    sign[DP_SIGN_PROBE_SENT])
		return sign[DP_SIGN_PROBE_REFUSED];
	if (verdict_senders_exist(&p->senders))
		return sign[DP_SIGN_PROBE_REFUSED] || p->round.has_refused_sender;
	if (is_absent(p, x))
		return (p->past.visibility == VERDICT_VISIBLE &&
			(p->fault || sign[DP_SIGN_OPENED])) ||
		       sign[DP_SIGN_PROBE_REFUSED] || sign[DP_SIGN_REFUSED];
	return sign[DP_SIGN_PROBE_REFUSED] ||
	       (sign[DP_SIGN_REFUSED] && has_unserved_witness(p, now_ms));
}

/* More datagrams have arrived than the queue now holds. */
static bool has_drained(const struct verdict_port *p, const struct verdict_exam *x)
{
	return is_single(p) && !x->drops && x->queued <= DATAGRAM_BYTES &&
	       p->round.sign[DP_SIGN_REQUEST] > DATAGRAM_BYTES / DATAGRAM_MIN_BYTES;
}

/* A flood can also keep a queue full, so an overflowing one needs a witness, unless it had stalled before. */
static bool is_stalled(const struct verdict_port *p, const struct verdict_exam *x, uint64_t now_ms)
{
	/* Replies to earlier long polls count as served, but the queue then keeps every new connection.
	 * Unfinished handshakes are missing from it too, so a stall ends only if half are missing. */
	uint32_t opened = p->round.sign[DP_SIGN_ACCEPTED];
	uint32_t kept = p->fault == FAULT_STALLED ? (opened + 1) / 2 : opened;
	bool has_accepted = p->round.has_served && x->queued < x->queued_before + kept;
	bool has_read = p->l4_proto == IPPROTO_TCP
				? has_accepted
				: p->round.sign[DP_SIGN_REPLY] || has_drained(p, x);

	if (!x->queued_before || x->queued < x->queued_before || has_read)
		return false;
	if (!p->past.replied_ms && p->round.sign[DP_SIGN_CLOSED])
		return false; /* a one-way service has finished a connection */
	return !x->drops || p->fault == FAULT_STALLED || verdict_port_is_witnessed(p, now_ms) ||
	       (p->silence.findings && p->silence.found == FAULT_STALLED);
}

static enum fault stopped_inbound(const struct verdict_port *p, const struct verdict_exam *x)
{
	if (x->socket != VERDICT_SOCKET_FOUND)
		return FAULT_SILENT;
	/* The kernel limits the rate of ICMP errors, so some rounds see none. */
	return p->round.sign[DP_SIGN_PROBE_REFUSED] || p->round.sign[DP_SIGN_REFUSED] ||
			       p->fault == FAULT_REJECTED
		       ? FAULT_REJECTED
		       : FAULT_BLOCKED;
}

/* Every connection waits briefly in the queue, so one look proves nothing. */
static bool has_backlog(const struct verdict_exam *x)
{
	return x->queued && x->queued_before;
}

static struct verdict_finding examine_tcp(const struct verdict_port *p,
					  const struct verdict_exam *x, uint64_t now_ms)
{
	const uint32_t *sign = p->round.sign;
	bool is_witnessed = p->fault || verdict_port_is_witnessed(p, now_ms);
	/* Recent refusals explain more than drops of only some probes. */
	bool has_drops = x->drops && (x->drops >= sign[DP_SIGN_PROBE_SENT] || x->flood_drops ||
				      now_ms >= p->past.refused_ms + UNREACHABLE_MS);
	/* The kernel drops a half-open socket whose SYN-ACK is rejected, or has no route or next hop. */
	bool is_abandoned = has_drops && !x->flood_drops && !has_backlog(x) &&
			    (is_witnessed ||
			     (sign[DP_SIGN_PROBE_SENT] && x->drops >= sign[DP_SIGN_PROBE_SENT]));

	if ((x->has_arrived || is_abandoned) && !sign[DP_SIGN_ACCEPTED] &&
	    (!sign[DP_SIGN_PROBE_ANSWERED] || (x->is_selective && is_witnessed)))
		return MEASURED(FAULT_REPLY_LOST);
	/* A firewall can pass the SYNs alone. A full queue has the same effect. */
	if (x->is_check_unacknowledged && x->socket == VERDICT_SOCKET_FOUND && !x->queued &&
	    sign[DP_SIGN_PROBE_ANSWERED])
		return MEASURED(FAULT_BLOCKED);
	if (sign[DP_SIGN_ACCEPTED] || sign[DP_SIGN_PROBE_ANSWERED])
		return p->fault && p->fault != FAULT_MUTE && p->fault != FAULT_UNDELIVERED
			       ? NOTHING
			       : unproven(p);
	if (!sign[DP_SIGN_PROBE_SENT] || has_drops || has_backlog(x))
		return NOTHING;
	return MEASURED(stopped_inbound(p, x));
}

static uint32_t udp_requests(const struct verdict_port *p, const struct verdict_exam *x)
{
	/* On the host, every second probe is an arrival probe, which the application does not get. */
	uint32_t probes = p->round.sign[DP_SIGN_PROBE_SENT] / (x->is_guest ? 1 : 2);

	return p->round.sign[DP_SIGN_REQUEST] + (x->is_answer_due ? probes : 0);
}

/* An unseen socket may be in a pod or VM, whose errors this namespace does not count. */
static bool has_send_errors(const struct verdict_port *p, const struct verdict_exam *x)
{
	return x->socket == VERDICT_SOCKET_FOUND && x->send_errors &&
	       2 * x->send_errors >= udp_requests(p, x);
}

void verdict_note_send_errors(struct verdict_port *p, int64_t count, uint64_t since_ms,
			      uint64_t now_ms)
{
	const struct verdict_exam x = {.socket = VERDICT_SOCKET_FOUND,
				       .send_errors = (uint64_t)MAX(count, 0)};
	bool is_same_silence = p->silence.since_ms && p->silence.since_ms <= since_ms;

	if (is_same_silence && p->round.sign[DP_SIGN_OPENED] && has_send_errors(p, &x)) {
		p->past.stop = FAULT_REPLY_LOST;
		p->past.stop_ms = now_ms;
	}
}

void verdict_note_guest_datagrams(struct verdict_port *p, uint64_t received, uint64_t sent,
				  uint64_t since_ms, uint64_t now_ms)
{
	bool is_unanswered = p->past.requested_ms > since_ms && p->past.answered_ms < since_ms;

	/* A container that sends more than it receives has other traffic than replies. */
	if (is_unanswered && sent && sent <= received && received <= 2 * sent) {
		p->past.stop = FAULT_REPLY_LOST;
		p->past.stop_ms = now_ms;
	}
}

/* Only "time exceeded" answers an arrival probe: a NAT rule takes the requests past the socket. */
static bool has_forwarded_probe(const struct verdict_port *p, const struct verdict_exam *x)
{
	return !x->is_answer_due && p->round.sign[DP_SIGN_PROBE_ANSWERED];
}

bool verdict_was_forwarded(const struct verdict_port *p)
{
	return p->past.forwarded_ms && p->examine_ms < p->past.forwarded_ms + UNREACHABLE_MS;
}

/* The kernel limits the rate of that error, so an earlier examination explains lost probes. */
static bool is_forwarded(const struct verdict_port *p, const struct verdict_exam *x)
{
	return has_forwarded_probe(p, x) || (verdict_was_forwarded(p) && !x->has_arrived);
}

/* That rule leads to a host that the kernel cannot find. */
static bool is_diverted(const struct verdict_port *p, const struct verdict_exam *x, uint64_t now_ms)
{
	return is_forwarded(p, x) && now_ms < p->past.unreachable_ms + UNREACHABLE_MS;
}

bool verdict_note_unreachable(struct verdict_port *p, uint64_t now_ms)
{
	bool is_first =
		!p->past.unreachable_ms || now_ms >= p->past.unreachable_ms + UNREACHABLE_MS;

	p->past.unreachable_ms = now_ms;
	return is_first && p->l4_proto == IPPROTO_UDP && p->past.visibility == VERDICT_VISIBLE &&
	       !p->fault && !p->silence.findings;
}

/* Why a UDP port that gets requests has no replies. */
static enum fault unreplied(const struct verdict_port *p, const struct verdict_exam *x)
{
	/* The answers to probes have come back, so they are no evidence of a loss. */
	float answered = x->is_answer_due ? (float)p->round.sign[DP_SIGN_PROBE_ANSWERED] : 0;
	float sent = (float)(x->udp_sent + x->send_errors) - answered;
	float due = ((float)udp_requests(p, x) - answered) *
		    (p->share.shortfall ? p->share.expected : 1);
	/* The requests may all be long polls, so they overrule only the shared counters of a host. */
	bool is_inconclusive =
		x->is_guest ? due < 2 || p->share.may_have_polls : !udp_requests(p, x);

	if (x->socket != VERDICT_SOCKET_FOUND || is_forwarded(p, x))
		return FAULT_SILENT;
	if (has_send_errors(p, x) ||
	    (x->is_guest && due > 0 && !p->round.sign[DP_SIGN_REPLY] && 2 * sent >= due))
		return FAULT_REPLY_LOST;
	if (is_inconclusive && p->share.shortfall && p->past.stop_ms > p->share.since_ms &&
	    p->past.stop == FAULT_REPLY_LOST)
		return FAULT_REPLY_LOST;
	return FAULT_MUTE;
}

static bool has_new_witness(const struct verdict_port *p)
{
	return p->fault || p->share.is_inherited ||
	       p->silence.witness_ms + VERDICT_ROUND_MS >= p->examine_ms;
}

/* A host's errors may be another application's, so each finding needs a further client that deserves a reply.
 * In a trial, the share shows whether a new flow has got that reply. */
static bool are_errors_its_own(const struct verdict_port *p, const struct verdict_exam *x)
{
	bool is_retested = p->trial_ms && p->round.sign[DP_SIGN_OPENED] && p->share.expected;

	return x->is_guest || (is_retested ? p->share.shortfall : has_new_witness(p));
}

/* The requests reach a UDP socket, or may do so. */
static struct verdict_finding examine_replies(const struct verdict_port *p,
					      const struct verdict_exam *x, uint64_t now_ms)
{
	enum fault fault = unreplied(p, x);
	/* The flow may be an earlier long poll, or too little to end the fault. */
	bool has_served_in_trial = p->trial_ms && p->round.has_served;
	/* The kernel limits "time exceeded" for each source, which looks like an allow list. */
	bool has_allow_list = x->is_selective && !(p->fault && is_forwarded(p, x));

	if (x->is_answer_due && p->round.sign[DP_SIGN_PROBE_SENT] && !x->drops)
		return MEASURED(fault);
	if (has_allow_list || (p->round.sign[DP_SIGN_REPLY] && !has_served_in_trial) ||
	    (!is_single(p) && p->round.sign[DP_SIGN_REFUSED]))
		return NOTHING;
	if (has_send_errors(p, x) && udp_requests(p, x) && p->past.answered_ms &&
	    verdict_port_is_witnessed(p, now_ms))
		return are_errors_its_own(p, x) ? INFERRED(fault) : UNDECIDED;
	/* The share has no evidence if the clients keep their sockets. */
	if (is_single(p) && !p->share.shortfall && !p->proof.at_ms &&
	    p->round.sign[DP_SIGN_REQUEST] && verdict_port_ignores_sessions(p))
		return INFERRED(fault);
	return unproven(p);
}

/* A container's counters include its other traffic. A one-way service has no other evidence, so only a complete loss counts. */
static bool has_reached_container(const struct verdict_port *p, const struct verdict_exam *x,
				  uint32_t sent)
{
	if (!x->is_answer_due && !p->past.answered_ms)
		return x->udp_received && x->filtered < MAX(sent, p->round.sign[DP_SIGN_OPENED]);
	return 2 * x->udp_received > sent && 2 * x->filtered < sent;
}

static struct verdict_finding examine_udp(const struct verdict_port *p,
					  const struct verdict_exam *x, uint64_t now_ms)
{
	const uint32_t *sign = p->round.sign;
	uint32_t sent = sign[DP_SIGN_REQUEST] + sign[DP_SIGN_PROBE_SENT];
	bool is_found = x->socket == VERDICT_SOCKET_FOUND;
	bool has_lost_probe = sign[DP_SIGN_PROBE_SENT] && !sign[DP_SIGN_PROBE_ANSWERED] &&
			      !x->has_arrived && !is_forwarded(p, x);
	/* The first probe has the address of a known client. */
	bool is_witnessed = has_unserved_witness(p, now_ms) || has_lost_probe;
	bool can_see_arrival =
		!x->is_guest || (!x->is_answer_due && x->filtered && !x->udp_received);

	if ((x->is_answer_due && sign[DP_SIGN_PROBE_ANSWERED]) ||
	    (is_found && fault_is_refusal(p->fault)) ||
	    (x->has_arrived && p->fault == FAULT_SILENT && !is_forwarded(p, x)))
		return NOTHING;
	if (is_diverted(p, x, now_ms))
		return INFERRED(FAULT_SILENT);
	if (can_see_arrival && has_lost_probe)
		return MEASURED(stopped_inbound(p, x));
	if (!x->is_guest || !is_found || x->queued || x->drops ||
	    (!is_single(p) && sign[DP_SIGN_REFUSED]))
		return examine_replies(p, x, now_ms);
	/* After a client's lost datagram, lost probes make up for rare requests. */
	if (!udp_requests(p, x))
		return has_lost_probe && p->silence.findings && p->silence.found == FAULT_BLOCKED &&
				       !p->fault
			       ? INFERRED(FAULT_BLOCKED)
			       : UNDECIDED;
	if (has_reached_container(p, x, sent))
		return p->trial_ms && !p->past.answered_ms && p->fault != FAULT_MUTE
			       ? NOTHING
			       : examine_replies(p, x, now_ms);
	if (x->is_answer_due)
		return MEASURED(stopped_inbound(p, x));
	/* The probes of some clients pass an allow list, and so may an earlier witness's datagram. */
	if (x->has_arrived && !p->sibling.has_failed && (x->is_selective || !has_new_witness(p)))
		return x->is_selective ? NOTHING : UNDECIDED;
	/* An earlier witness may have sent a long poll, which passed an allow list. */
	if (x->filtered && p->past.replied_ms && p->share.shortfall && !p->share.is_witnessed &&
	    !has_new_witness(p))
		return UNDECIDED;
	/* A one-way service knows few of its clients, and an allow list in the container would have counted the datagrams. */
	if (is_witnessed || p->silence.findings || ip_is_zero(&p->past.known[0]) ||
	    (!p->past.answered_ms && !x->filtered))
		return INFERRED(stopped_inbound(p, x));
	return UNDECIDED;
}

/* A container that answers a stranger's probe, but no served client, may have banned the client. Its counters tell a ban from a wrong route. */
static enum fault misrouted(const struct verdict_port *p, const struct verdict_exam *x,
			    uint64_t now_ms)
{
	const uint32_t *sign = p->round.sign;
	uint32_t answered = sign[DP_SIGN_PROBE_ANSWERED];

	if (!x->is_guest || !x->is_selective || sign[DP_SIGN_ACCEPTED] || sign[DP_SIGN_REPLY] ||
	    !(p->fault || verdict_port_is_witnessed(p, now_ms)))
		return FAULT_NONE;
	if (x->rp_drops)
		return FAULT_BLOCKED;
	/* Most of the missing replies suffice, because a request may still be in the queue. */
	if (p->l4_proto == IPPROTO_UDP && !x->filtered && answered < sign[DP_SIGN_PROBE_SENT] &&
	    2 * (x->udp_sent + x->send_errors) >
		    sign[DP_SIGN_PROBE_SENT] + sign[DP_SIGN_REQUEST] + answered)
		return FAULT_REPLY_LOST;
	return FAULT_NONE;
}

/* Without the socket, a ban of all clients looks like a missing route to them. */
static bool may_be_misrouted(const struct verdict_port *p, const struct verdict_exam *x,
			     uint64_t now_ms)
{
	return x->socket != VERDICT_SOCKET_FOUND && x->admits_no_client &&
	       !p->round.sign[DP_SIGN_ACCEPTED] &&
	       (p->fault || verdict_port_is_witnessed(p, now_ms));
}

static struct verdict_finding measure(const struct verdict_port *p, const struct verdict_exam *x,
				      uint64_t now_ms)
{
	bool is_two_way = x->is_answer_due || p->past.answered_ms || verdict_has_sibling_replied(p);
	bool may_batch = !is_two_way && (!p->past.has_read_promptly || p->past.has_read_in_batches);
	enum fault route = x->route ? x->route : misrouted(p, x, now_ms);
	struct verdict_finding found;

	if (is_closed(p, x, now_ms)) {
		/* A server that shuts down closes its listener, and then finishes its connections. */
		if (p->l4_proto == IPPROTO_TCP && !p->fault && !p->silence.has_new_flows)
			return NOTHING;
		if (is_expected(p, x))
			return closed(p, x);
		if ((p->silence.was_steady || p->fault) && verdict_is_below_past(p))
			return INFERRED(FAULT_CLOSED);
		return unproven(p);
	}
	if (is_absent(p, x) && !is_expected(p, x))
		return unproven(p);
	/* A one-way service may read in batches, and loses nothing until its queue overflows. */
	if (is_stalled(p, x, now_ms) || verdict_group_is_stuck(&p->group))
		return (struct verdict_finding){.fault = FAULT_STALLED,
						.is_harmless = may_batch && !x->drops};
	if (route && (is_two_way || p->sibling.legacy || p->fault == route) &&
	    !p->round.sign[DP_SIGN_ACCEPTED])
		return MEASURED(route);
	found = p->l4_proto == IPPROTO_TCP ? examine_tcp(p, x, now_ms) : examine_udp(p, x, now_ms);
	if (found.fault || !may_be_misrouted(p, x, now_ms))
		return found;
	return p->trial_ms && !p->round.sign[DP_SIGN_OPENED] ? UNDECIDED : INFERRED(FAULT_SILENT);
}

/* ---- the share of served flows */

static bool is_check_answered(const struct verdict_port *p, const struct verdict_exam *x)
{
	return p->l4_proto == IPPROTO_UDP && x->is_answer_due &&
	       p->round.sign[DP_SIGN_PROBE_ANSWERED] && !x->is_selective;
}

static bool has_proven_shortfall(const struct verdict_port *p, const struct verdict_exam *x)
{
	const struct verdict_share *s = &p->share;
	bool has_queue = (s->is_slow && s->served) || x->queued || x->drops;
	bool is_own_loss = verdict_share_is_own_loss(s) || p->proof.share;
	/* Unanswered requests make a port without a past look busy, and pinned clients never overflow from it. */
	bool may_be_overloaded = has_queue || (x->is_busy && !(p->is_pinned && s->is_inherited));
	bool retests_firewall = p->fault == FAULT_BLOCKED && p->trial_ms;

	/* Ejecting a backend that serves as many clients as it can would overload its siblings in turn. */
	if (s->keeps_pace && !p->fault && (x->is_busy || x->queued))
		return false;
	if (!retests_firewall && (s->served || (s->may_have_polls && p->round.has_served)) &&
	    (is_own_loss ? x->is_busy && has_queue : may_be_overloaded))
		return false;
	return verdict_is_below_siblings(p) ||
	       (verdict_is_below_past(p) && (s->served || !is_check_answered(p, x)));
}

/* A kernel that gets only the SYNs repeats its SYN-ACKs, and acknowledges no request. */
static bool are_requests_ignored(const struct verdict_port *p)
{
	return 3 * (float)p->past.repeats >= p->share.asked - p->share.served ||
	       verdict_port_unacknowledged_ms(p) > ACKED_MS;
}

static bool has_probe_vanished(const struct verdict_port *p, const struct verdict_exam *x)
{
	const uint32_t *sign = p->round.sign;

	return sign[DP_SIGN_PROBE_SENT] && !sign[DP_SIGN_PROBE_ANSWERED] && !x->has_arrived;
}

static bool has_got_nothing(const struct verdict_exam *x)
{
	return x->socket == VERDICT_SOCKET_FOUND && !x->udp_received && !x->queued;
}

static enum fault partial_cause(const struct verdict_port *p, const struct verdict_exam *x)
{
	const uint32_t *sign = p->round.sign;
	bool has_lost_probe = x->is_selective || has_probe_vanished(p, x);
	bool has_lost_reply = (x->has_arrived && !sign[DP_SIGN_PROBE_ANSWERED]) ||
			      (p->silence.findings && p->silence.found == FAULT_REPLY_LOST);
	/* Rare clients can all come between examinations. */
	bool has_accepted_most =
		5 * sign[DP_SIGN_ACCEPTED] > 4 * sign[DP_SIGN_OPENED] ||
		(!sign[DP_SIGN_OPENED] && p->past.unaccepted_ms < p->share.since_ms);

	if ((p->l4_proto == IPPROTO_TCP || x->is_guest) && has_lost_reply)
		return FAULT_REPLY_LOST;
	/* A queue explains ignored SYNs only if it overflows. */
	if (p->l4_proto == IPPROTO_TCP && x->queued &&
	    (x->drops || !sign[DP_SIGN_OPENED] || has_accepted_most))
		return FAULT_PARTIAL;
	if (p->l4_proto == IPPROTO_TCP && (has_lost_probe || are_requests_ignored(p)))
		return FAULT_BLOCKED;
	/* If a known client's probe passes while other SYNs do not, the firewall has an allow list. */
	if (p->l4_proto == IPPROTO_TCP)
		return has_accepted_most ? FAULT_PARTIAL : FAULT_NONE;
	/* A container's counter includes answers to checks, and one reply may still be on its way. */
	if (has_send_errors(p, x) || (x->is_guest && !x->is_answer_due && !x->filtered &&
				      x->udp_sent > 1 && unreplied(p, x) == FAULT_REPLY_LOST))
		return FAULT_REPLY_LOST;
	if (x->is_guest)
		return x->filtered || has_got_nothing(x) ? FAULT_BLOCKED : FAULT_PARTIAL;
	return has_lost_probe && !(x->is_answer_due && x->has_arrived) ? FAULT_BLOCKED
								       : FAULT_PARTIAL;
}

static bool has_own_counters(const struct verdict_port *p, const struct verdict_exam *x)
{
	return p->l4_proto == IPPROTO_UDP && x->is_guest && x->socket == VERDICT_SOCKET_FOUND;
}

/* One datagram can arrive just after an examination has read the counters, so a later examination overrules that one. */
static bool has_got_all(const struct verdict_port *p, const struct verdict_exam *x)
{
	return has_own_counters(p, x) && !x->filtered && x->udp_received >= udp_requests(p, x);
}

/* Only an examination with new UDP flows shows where they stop, so an earlier one of this shortfall can stand in. */
static enum fault udp_stop(const struct verdict_port *p, const struct verdict_exam *x)
{
	if (!p->round.sign[DP_SIGN_OPENED])
		return p->past.stop_ms > p->share.since_ms ? p->past.stop : FAULT_NONE;
	if (!x->is_guest)
		return x->is_selective && unreplied(p, x) == FAULT_MUTE ? FAULT_BLOCKED
									: unreplied(p, x);
	if (x->filtered)
		return FAULT_BLOCKED;
	return x->udp_received ? unreplied(p, x) : FAULT_NONE;
}

/* Has a firewall turned away some of the unserved flows? */
static bool is_filtering(const struct verdict_port *p, const struct verdict_exam *x)
{
	if (p->l4_proto == IPPROTO_TCP)
		return p->past.unaccepted_ms > p->share.since_ms && !x->is_selective &&
		       !has_backlog(x) && !p->silence.findings;
	if (udp_stop(p, x) == FAULT_BLOCKED)
		return true;
	return x->is_guest ? x->filtered : x->is_selective || verdict_shortfall_has_refusals(p);
}

/* A single connection may have lost its client, so it suffices only if no flow has been served since it began. */
static bool explain_shortfall(const struct verdict_port *p, const uint64_t lost_ms[2])
{
	return lost_ms[1] > p->share.since_ms || (lost_ms[0] && lost_ms[0] > p->history->prompt_ms);
}

/* The usual clients and those of a failed sibling belong on every allow list. A single one may be banned. */
static bool blocks_usual_clients(const struct verdict_port *p, const struct verdict_exam *x)
{
	const struct verdict_share *s = &p->share;

	return s->is_inherited || (x->admits_no_client && s->is_witnessed && !s->has_one_client);
}

/* Names the fault of a proven shortfall that the probes do not explain. FAULT_NONE: the clients are turned away on purpose, or it is too early to tell. */
static enum fault shortfall_cause(const struct verdict_port *p, const struct verdict_exam *x)
{
	bool has_refused = verdict_shortfall_has_refusals(p);
	/* A socket behind a NAT rule seems absent until its first answer, but it refuses nobody. */
	bool may_be_hidden = p->past.visibility == VERDICT_UNTESTED && !has_refused;
	/* The kernel reports an unreachable pod too rarely for its refusals to eject it in time. */
	bool is_unreachable = p->past.unreachable_ms > p->share.since_ms &&
			      (p->share.is_witnessed || !p->past.replied_ms);
	bool has_accepted_none = p->round.sign[DP_SIGN_OPENED] && !p->round.sign[DP_SIGN_ACCEPTED];
	enum fault earlier = p->silence.findings ? p->silence.found : FAULT_NONE;

	if (p->trial_ms && (p->proof.at_ms || (p->l4_proto == IPPROTO_UDP && !udp_requests(p, x))))
		return p->fault;
	if (p->share.may_be_lull && x->narrowed_ms > p->share.since_ms)
		return FAULT_NARROW_TUNNEL;
	if ((is_absent(p, x) && !may_be_hidden) || (!is_single(p) && has_refused))
		return is_unreachable ? FAULT_SILENT : FAULT_NONE;
	if (is_filtering(p, x) && !p->share.is_witnessed && p->past.replied_ms)
		return FAULT_NONE;
	if (has_own_counters(p, x) && !udp_requests(p, x))
		return p->share.served ? FAULT_NONE : udp_stop(p, x) ?: earlier;
	if (p->past.unsent_ms > p->share.since_ms)
		return FAULT_UNDELIVERED;
	/* Whatever stops all SYNs or requests also stops the acknowledgments of the last replies. */
	if (explain_shortfall(p, p->past.lost_reply_ms) && !are_requests_ignored(p) &&
	    !(has_accepted_none && has_probe_vanished(p, x)))
		return FAULT_UNDELIVERED;
	if (explain_shortfall(p, p->past.lost_request_ms))
		return FAULT_BLOCKED;
	if (p->share.served)
		return partial_cause(p, x);
	if (x->is_selective && !blocks_usual_clients(p, x))
		return FAULT_NONE;
	if (x->is_selective)
		return has_got_all(p, x) ? FAULT_PARTIAL : FAULT_BLOCKED;
	if (p->l4_proto == IPPROTO_UDP && earlier &&
	    !(earlier == FAULT_BLOCKED && has_got_all(p, x)))
		return earlier;
	if (p->l4_proto == IPPROTO_UDP)
		return x->is_guest && has_got_nothing(x) ? FAULT_BLOCKED : unreplied(p, x);
	if (MAX(p->past.accepted_ms, p->past.stuck_ms) < p->share.since_ms || has_accepted_none)
		return FAULT_NONE;
	/* No flow has been served, so even a single request without an ACK counts. */
	if (are_requests_ignored(p) || p->past.requested_ms > p->past.acked_ms + ACKED_MS)
		return FAULT_BLOCKED;
	return FAULT_MUTE;
}

/* If the siblings may have all the short requests, only a client that gives up shows a fault. */
static bool may_get_only_polls(const struct verdict_port *p, enum fault cause)
{
	return (cause == FAULT_MUTE || cause == FAULT_PARTIAL) && verdict_may_get_other_flows(p) &&
	       p->l4_proto == IPPROTO_TCP && !p->fault &&
	       p->past.requested_ms >= p->share.since_ms &&
	       p->past.abandoned_ms < p->share.since_ms;
}

/* On a busy machine, even a prompt reader often has one datagram waiting. */
static bool has_empty_queue(const struct verdict_port *p, const struct verdict_exam *x)
{
	if (p->l4_proto == IPPROTO_TCP)
		return !x->queued && !x->queued_before;
	return (!x->queued || has_drained(p, x)) && x->queued_before <= DATAGRAM_BYTES;
}

struct verdict_finding verdict_examine(const struct verdict_port *p, const struct verdict_exam *x,
				       uint64_t now_ms)
{
	struct verdict_finding found = measure(p, x, now_ms);
	bool is_shortfall = has_proven_shortfall(p, x) ||
			    (found.fault == FAULT_STALLED && verdict_serves_no_connection(p));
	bool is_partial = p->proof.share || (is_shortfall && p->share.served);
	bool is_by_kernel;

	found.is_diverted =
		found.fault && x->socket == VERDICT_SOCKET_FOUND && is_diverted(p, x, now_ms);
	is_by_kernel = found.is_certain || found.is_diverted ||
		       (x->route && found.fault == x->route) ||
		       (p->proof.stalled_ms && found.fault == FAULT_STALLED);
	/* Where only some packets are lost, a probe passes or fails by chance. */
	if (is_partial && !is_by_kernel && !fault_is_refusal(p->fault))
		found = UNDECIDED;
	/* Probes cannot end a fault that they did not find. */
	if (!found.fault && !(fault_is_refusal(p->fault) && x->socket == VERDICT_SOCKET_FOUND)) {
		enum fault cause = is_shortfall ? shortfall_cause(p, x) : FAULT_NONE;

		if (cause && !may_get_only_polls(p, cause))
			found = INFERRED(cause);
		found.is_undecided |= p->proof.at_ms && p->trial_ms;
	}
	if (p->l4_proto == IPPROTO_UDP && x->socket == VERDICT_SOCKET_FOUND &&
	    p->round.sign[DP_SIGN_OPENED])
		found.stop = udp_stop(p, x);
	found.is_forwarded = has_forwarded_probe(p, x);
	found.is_shortfall = is_shortfall;
	found.has_received = !found.fault && p->silence.requests &&
			     (x->socket == VERDICT_SOCKET_FOUND || is_check_answered(p, x));
	found.is_prompt = has_empty_queue(p, x);
	return found;
}
