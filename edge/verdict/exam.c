/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The order of an examination, and the findings that TCP and UDP share: a missing socket, a stalled queue and a missing route. */
#include <netinet/in.h>

#include "edge/verdict/exam_internal.h"

#define DATAGRAM_MIN_BYTES 512u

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
	found = p->l4_proto == IPPROTO_TCP ? verdict_tcp_measure(p, x, now_ms)
					   : verdict_udp_measure(p, x, now_ms);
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

/* Does nothing listen where the unserved flows went? */
static bool lacks_listener(const struct verdict_port *p, const struct verdict_exam *x)
{
	bool has_refused = verdict_shortfall_has_refusals(p);
	/* A socket behind a NAT rule seems absent until its first answer, but it refuses nobody. */
	bool may_be_hidden = p->past.visibility == VERDICT_UNTESTED && !has_refused;

	return (is_absent(p, x) && !may_be_hidden) || (!is_single(p) && has_refused);
}

/* The kernel reports an unreachable pod too rarely for its refusals to eject it in time. */
static bool is_unreachable(const struct verdict_port *p)
{
	return p->past.unreachable_ms > p->share.since_ms && !fails_only_strangers(p);
}

/* Names the fault of a proven shortfall that the probes do not explain. */
static enum fault shortfall_cause(const struct verdict_port *p, const struct verdict_exam *x)
{
	bool is_udp = p->l4_proto == IPPROTO_UDP;

	/* A failed trial has too few flows to give the fault another name. */
	if (p->trial_ms && (p->proof.at_ms || (is_udp && !verdict_udp_requests(p, x))))
		return p->fault;
	if (p->share.may_be_lull && x->narrowed_ms > p->share.since_ms)
		return FAULT_NARROW_TUNNEL;
	if (lacks_listener(p, x))
		return is_unreachable(p) ? FAULT_SILENT : FAULT_NONE;
	return is_udp ? verdict_udp_cause(p, x) : verdict_tcp_cause(p, x);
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

	found.is_diverted = found.fault && x->socket == VERDICT_SOCKET_FOUND &&
			    verdict_udp_is_diverted(p, x, now_ms);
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
		found.stop = verdict_udp_stop(p, x);
	found.is_forwarded = verdict_udp_has_forwarded_probe(p, x);
	found.is_shortfall = is_shortfall;
	found.has_received = !found.fault && p->silence.requests &&
			     (x->socket == VERDICT_SOCKET_FOUND || is_check_answered(p, x));
	found.is_prompt = has_empty_queue(p, x);
	return found;
}
