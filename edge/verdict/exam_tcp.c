/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The part of an examination that is specific to TCP. */
#include <sys/param.h>

#include "edge/verdict/exam_internal.h"

#define ACKED_MS 1500u /* a kernel that gets requests has acknowledged one within this time */

/* Every connection waits briefly in the queue, so one look proves nothing. */
static bool has_backlog(const struct verdict_exam *x)
{
	return x->queued && x->queued_before;
}

struct verdict_finding verdict_tcp_measure(const struct verdict_port *p,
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

/* ---- the cause of a shortfall */

/* A kernel that gets only the SYNs repeats its SYN-ACKs, and acknowledges no request. */
static bool are_requests_ignored(const struct verdict_port *p)
{
	return 3 * (float)p->past.repeats >= p->share.asked - p->share.served ||
	       verdict_port_unacknowledged_ms(p) > ACKED_MS;
}

/* A single connection may have lost its client, so it suffices only if no flow has been served since it began. */
static bool explain_shortfall(const struct verdict_port *p, const uint64_t lost_ms[2])
{
	return lost_ms[1] > p->share.since_ms || (lost_ms[0] && lost_ms[0] > p->history->prompt_ms);
}

static bool has_accepted_none(const struct verdict_port *p)
{
	return p->round.sign[DP_SIGN_OPENED] && !p->round.sign[DP_SIGN_ACCEPTED];
}

/* Has a firewall turned away some of the unserved flows? */
static bool is_filtering(const struct verdict_port *p, const struct verdict_exam *x)
{
	return p->past.unaccepted_ms > p->share.since_ms && !x->is_selective && !has_backlog(x) &&
	       !p->silence.findings;
}

/* What the sockets of sampled connections show (delivery.h). */
static enum fault cause_by_samples(const struct verdict_port *p, const struct verdict_exam *x)
{
	bool has_lost_probe = has_probe_vanished(p, x) || (x->is_selective && !x->has_arrived);
	/* Whatever stops all SYNs or requests also stops the acknowledgments of the last replies. */
	bool is_stopped_inbound =
		are_requests_ignored(p) || (has_accepted_none(p) && has_lost_probe);

	if (p->past.unsent_ms > p->share.since_ms ||
	    (explain_shortfall(p, p->past.lost_reply_ms) && !is_stopped_inbound))
		return FAULT_UNDELIVERED;
	return explain_shortfall(p, p->past.lost_request_ms) ? FAULT_BLOCKED : FAULT_NONE;
}

static enum fault cause_of_partial_loss(const struct verdict_port *p, const struct verdict_exam *x)
{
	const uint32_t *sign = p->round.sign;
	/* Rare clients can all come between examinations. */
	bool has_accepted_most =
		5 * sign[DP_SIGN_ACCEPTED] > 4 * sign[DP_SIGN_OPENED] ||
		(!sign[DP_SIGN_OPENED] && p->past.unaccepted_ms < p->share.since_ms);

	if (has_lost_answer(p, x))
		return FAULT_REPLY_LOST;
	/* A queue explains ignored SYNs only if it overflows. */
	if (x->queued && (x->drops || !sign[DP_SIGN_OPENED] || has_accepted_most))
		return FAULT_PARTIAL;
	if (x->is_selective || has_probe_vanished(p, x) || are_requests_ignored(p))
		return FAULT_BLOCKED;
	/* If a known client's probe passes while other SYNs do not, the firewall has an allow list. */
	return has_accepted_most ? FAULT_PARTIAL : FAULT_NONE;
}

static enum fault cause_of_total_loss(const struct verdict_port *p, const struct verdict_exam *x)
{
	if (x->is_selective)
		return blocks_usual_clients(p, x) ? FAULT_BLOCKED : FAULT_NONE;
	if (MAX(p->past.accepted_ms, p->past.stuck_ms) < p->share.since_ms || has_accepted_none(p))
		return FAULT_NONE;
	/* No flow has been served, so even a single request without an ACK counts. */
	if (are_requests_ignored(p) || p->past.requested_ms > p->past.acked_ms + ACKED_MS)
		return FAULT_BLOCKED;
	return FAULT_MUTE;
}

enum fault verdict_tcp_cause(const struct verdict_port *p, const struct verdict_exam *x)
{
	enum fault cause;

	if (is_filtering(p, x) && fails_only_strangers(p))
		return FAULT_NONE;
	cause = cause_by_samples(p, x);
	if (cause)
		return cause;
	return p->share.served ? cause_of_partial_loss(p, x) : cause_of_total_loss(p, x);
}
