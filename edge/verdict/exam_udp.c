/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The part of an examination that is specific to UDP. Without a handshake, only the kernel's counters show how far a flow got. */
#include <netinet/in.h>
#include <sys/param.h>

#include "edge/verdict/exam_internal.h"

uint32_t verdict_udp_requests(const struct verdict_port *p, const struct verdict_exam *x)
{
	/* On the host, every second probe is an arrival probe, which the application does not get. */
	uint32_t probes = p->round.sign[DP_SIGN_PROBE_SENT] / (x->is_guest ? 1 : 2);

	return p->round.sign[DP_SIGN_REQUEST] + (x->is_answer_due ? probes : 0);
}

/* An unseen socket may be in a pod or VM, whose errors this namespace does not count. */
static bool has_send_errors(const struct verdict_port *p, const struct verdict_exam *x)
{
	return x->socket == VERDICT_SOCKET_FOUND && x->send_errors &&
	       2 * x->send_errors >= verdict_udp_requests(p, x);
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
bool verdict_udp_has_forwarded_probe(const struct verdict_port *p, const struct verdict_exam *x)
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
	return verdict_udp_has_forwarded_probe(p, x) ||
	       (verdict_was_forwarded(p) && !x->has_arrived);
}

bool verdict_udp_is_diverted(const struct verdict_port *p, const struct verdict_exam *x,
			     uint64_t now_ms)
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
	float due = ((float)verdict_udp_requests(p, x) - answered) *
		    (p->share.shortfall ? p->share.expected : 1);
	/* The requests may all be long polls, so they overrule only the shared counters of a host. */
	bool is_inconclusive =
		x->is_guest ? due < 2 || p->share.may_have_polls : !verdict_udp_requests(p, x);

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
	if (has_send_errors(p, x) && verdict_udp_requests(p, x) && p->past.answered_ms &&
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

struct verdict_finding verdict_udp_measure(const struct verdict_port *p,
					   const struct verdict_exam *x, uint64_t now_ms)
{
	const uint32_t *sign = p->round.sign;
	uint32_t sent = sign[DP_SIGN_REQUEST] + sign[DP_SIGN_PROBE_SENT];
	bool is_found = x->socket == VERDICT_SOCKET_FOUND;
	bool has_lost_probe = has_probe_vanished(p, x) && !is_forwarded(p, x);
	/* The first probe has the address of a known client. */
	bool is_witnessed = has_unserved_witness(p, now_ms) || has_lost_probe;
	bool can_see_arrival =
		!x->is_guest || (!x->is_answer_due && x->filtered && !x->udp_received);

	if ((x->is_answer_due && sign[DP_SIGN_PROBE_ANSWERED]) ||
	    (is_found && fault_is_refusal(p->fault)) ||
	    (x->has_arrived && p->fault == FAULT_SILENT && !is_forwarded(p, x)))
		return NOTHING;
	if (verdict_udp_is_diverted(p, x, now_ms))
		return INFERRED(FAULT_SILENT);
	if (can_see_arrival && has_lost_probe)
		return MEASURED(stopped_inbound(p, x));
	if (!x->is_guest || !is_found || x->queued || x->drops ||
	    (!is_single(p) && sign[DP_SIGN_REFUSED]))
		return examine_replies(p, x, now_ms);
	/* After a client's lost datagram, lost probes make up for rare requests. */
	if (!verdict_udp_requests(p, x))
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

/* ---- the cause of a shortfall */

static bool has_got_nothing(const struct verdict_exam *x)
{
	return x->socket == VERDICT_SOCKET_FOUND && !x->udp_received && !x->queued;
}

static bool has_own_counters(const struct verdict_exam *x)
{
	return x->is_guest && x->socket == VERDICT_SOCKET_FOUND;
}

/* One datagram can arrive just after an examination has read the counters, so a later examination overrules that one. */
static bool has_got_all(const struct verdict_port *p, const struct verdict_exam *x)
{
	return has_own_counters(x) && !x->filtered && x->udp_received >= verdict_udp_requests(p, x);
}

/* Only an examination with new UDP flows shows where they stop, so an earlier one of this shortfall can stand in. */
enum fault verdict_udp_stop(const struct verdict_port *p, const struct verdict_exam *x)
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
	if (verdict_udp_stop(p, x) == FAULT_BLOCKED)
		return true;
	return x->is_guest ? x->filtered : x->is_selective || verdict_shortfall_has_refusals(p);
}

static enum fault earlier_finding(const struct verdict_port *p)
{
	return p->silence.findings ? p->silence.found : FAULT_NONE;
}

static enum fault cause_of_partial_loss_in_guest(const struct verdict_port *p,
						 const struct verdict_exam *x)
{
	/* A container's counter includes answers to checks, and one reply may still be on its way. */
	bool has_sent_replies = !x->is_answer_due && !x->filtered && x->udp_sent > 1 &&
				unreplied(p, x) == FAULT_REPLY_LOST;

	if (has_lost_answer(p, x) || has_send_errors(p, x) || has_sent_replies)
		return FAULT_REPLY_LOST;
	return x->filtered || has_got_nothing(x) ? FAULT_BLOCKED : FAULT_PARTIAL;
}

static enum fault cause_of_partial_loss_on_host(const struct verdict_port *p,
						const struct verdict_exam *x)
{
	bool has_lost_probe = x->is_selective || has_probe_vanished(p, x);

	if (has_send_errors(p, x))
		return FAULT_REPLY_LOST;
	return has_lost_probe && !(x->is_answer_due && x->has_arrived) ? FAULT_BLOCKED
								       : FAULT_PARTIAL;
}

static enum fault cause_of_total_loss(const struct verdict_port *p, const struct verdict_exam *x)
{
	enum fault earlier = earlier_finding(p);

	if (x->is_selective && !blocks_usual_clients(p, x))
		return FAULT_NONE;
	if (x->is_selective)
		return has_got_all(p, x) ? FAULT_PARTIAL : FAULT_BLOCKED;
	if (earlier && !(earlier == FAULT_BLOCKED && has_got_all(p, x)))
		return earlier;
	if (x->is_guest && has_got_nothing(x))
		return FAULT_BLOCKED;
	/* The application may only have paused, and then its replies are still to come. */
	if (x->queued && !x->queued_before && unreplied(p, x) == FAULT_MUTE)
		return FAULT_NONE;
	return unreplied(p, x);
}

enum fault verdict_udp_cause(const struct verdict_port *p, const struct verdict_exam *x)
{
	if (is_filtering(p, x) && fails_only_strangers(p))
		return FAULT_NONE;
	/* Without requests, this examination's counters show nothing. */
	if (has_own_counters(x) && !verdict_udp_requests(p, x))
		return p->share.served ? FAULT_NONE : verdict_udp_stop(p, x) ?: earlier_finding(p);
	if (!p->share.served)
		return cause_of_total_loss(p, x);
	return x->is_guest ? cause_of_partial_loss_in_guest(p, x)
			   : cause_of_partial_loss_on_host(p, x);
}
