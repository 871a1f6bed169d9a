/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The course of a port's fault: the findings that begin it, its trials, and its end. */
#include "edge/verdict/port.h"

#include <netinet/in.h>
#include <sys/param.h>

#include "edge/verdict/compare.h"

#define FUTILE_RUN_FLOWS 2 /* all unserved between restarts show a crash loop */
#define JUDGED_MS 2000u	   /* after the last new flow, the share has all its evidence */
#define ACQUITTED_MS 2000u /* between examinations that find nothing: clients can cause few */
#define FINDINGS 3u	   /* in a row make a fault */
/* For a mute application, and while a sibling may name an admitted client. One with a fault has had that time. */
#define FINDINGS_WEAK 5u
#define TRIAL_MIN_MS 5000u   /* the wait doubles with each failed trial */
#define TRIAL_MAX_MS 20000u  /* bounds how long a repaired backend stays out */
#define TRIAL_MAX_PCT 99u    /* so that the routes still have a backend that works */
#define TRIAL_STEP_MS 3000u  /* the share of a trial triples so often */
#define TRIAL_SPAN_MS 30000u /* a trial in which no client fails for so long ends the fault */
/* So much of a shortfall joins the past. Each false alarm then makes the next less likely. */
#define REMEMBERED_MS 1500u
#define ACCEPTED_MS 300000u /* then a lower share that no sibling beats is the usual one */
#define TENTATIVE_MS 40000u /* four times as long whenever the fault returns within that time */
#define RELAPSE_SHARE 0.4f  /* of its flows are assumed to be served between stalls */

/* The share grows until a client comes, however rare or pinned the clients are. It shrinks while that client waits, so that
 * a failed trial costs about one flow. */
uint8_t verdict_port_trial_pct(const struct verdict_port *p, uint64_t now_ms)
{
	unsigned pct = VERDICT_TRIAL_PCT;

	if (!p->trial_ms || now_ms < p->trial_ms)
		return 0;
	if (p->history && p->history->asked_ms > p->history->prompt_ms &&
	    p->history->asked_ms >= MAX(p->trial_ms, now_ms - TRIAL_STEP_MS))
		return 100 - MODEL_YIELD_WAITING_PCT;
	for (uint64_t ms = p->trial_ms + TRIAL_STEP_MS; ms <= now_ms && pct < 100;
	     ms += TRIAL_STEP_MS)
		pct *= 3;
	return (uint8_t)MIN(pct, TRIAL_MAX_PCT);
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

	if (p->proof.is_narrow ||
	    (p->proof.stalled_ms && now_ms < p->proof.stalled_ms + FAULT_UNSTALLED_MS))
		return false;
	/* Small replies arrive although the large ones are still lost. */
	if (p->proof.share || p->fault == FAULT_UNDELIVERED)
		return s->is_restored;
	if (p->sibling.is_serving && p->sibling.share_count && !p->proof.is_weak)
		return s->served >= 2 && !s->shortfall;
	return s->served > (may_be_partial(p, now_ms) ? 1.0f : 0.0f);
}

/* The only backends that have replied are gone, and no connection has failed. */
static bool has_become_one_way(const struct verdict_port *p, uint64_t now_ms)
{
	return p->fault == FAULT_MUTE && !p->past.replied_ms && !p->past.failures &&
	       !verdict_has_sibling_replied(p) && now_ms > p->fault_ms + TENTATIVE_MS;
}

/* Is the lower share the usual one now? The port's past would then only cause the same fault again. */
static bool is_past_outdated(const struct verdict_port *p, uint64_t now_ms)
{
	if (p->proof.waiting && 2 * p->proof.late >= p->proof.waiting)
		return true;
	if (p->proof.at_ms && has_become_one_way(p, now_ms))
		return true;
	return p->proof.share && now_ms > p->proof.at_ms + ACCEPTED_MS &&
	       !verdict_has_alternative(p, now_ms);
}

static void restart_share(struct verdict_port *p, uint64_t since_ms)
{
	if (p->history)
		verdict_history_restart(p->history, since_ms);
	p->share = (struct verdict_share){0};
	p->comparison.shortfall_ms = 0;
}

/* The port may have been repaired while it was out of use, so its trial must not inherit the earlier failures. */
static bool begins_trial_after_pause(const struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_history *h = p->history;

	if (!p->trial_ms || now_ms < p->trial_ms || !p->sibling.count || !h || !h->span_count)
		return false;
	return h->span->at_ms < p->trial_ms && h->asked_ms + VERDICT_PAUSE_MS < p->trial_ms;
}

void verdict_port_end_fault_if_over(struct verdict_port *p, uint64_t now_ms)
{
	bool is_accepted = is_past_outdated(p, now_ms);
	uint64_t end_ms = MIN(p->trial_ms + verdict_history_paced_ms(p->history, TRIAL_SPAN_MS),
			      p->proof.is_tentative ? p->expiry_ms : UINT64_MAX);

	p->last_fault = p->fault;
	p->last_fault_ms = now_ms;
	if (is_accepted)
		*p->history = (struct verdict_history){0};
	if (is_accepted || (p->trial_ms && now_ms > end_ms) ||
	    (p->proof.at_ms && serves_again(p, now_ms))) {
		verdict_port_clear(p);
		p->restart.asked = p->restart.ignored = 0;
	} else if (begins_trial_after_pause(p, now_ms)) {
		restart_share(p, 0);
	}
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
	uint64_t tentative_ms = verdict_history_paced_ms(p->history, TENTATIVE_MS);
	bool has_returned = p->fault_ms && now_ms - p->expiry_ms < tentative_ms;
	const struct verdict_share s = p->share;

	restart_share(p, s.shortfall ? s.since_ms + REMEMBERED_MS : p->silence.since_ms ?: now_ms);
	p->expiry_ms = now_ms + (has_returned ? 4 * (p->expiry_ms - p->fault_ms) : tentative_ms);
	p->fault_ms = now_ms;
	if (s.shortfall == VERDICT_SHARE_FELL)
		p->legacy = s.expected;
	else
		p->legacy = p->history ? verdict_history_usual(p->history) : 0;
	/* Its UDP sessions will reach the heir as new flows, which deserve no answer there. */
	p->legacy *= 1 - p->past.session_share;
	/* The flows of pinned strangers may deserve none either, because no sibling has had them. */
	if (p->is_pinned && s.shortfall && !s.is_witnessed)
		p->legacy = 0;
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
		uint32_t max_ms = (uint32_t)verdict_history_paced_ms(
			p->history, p->proof.is_weak ? TRIAL_MIN_MS : TRIAL_MAX_MS);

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

void verdict_port_convict_narrow(struct verdict_port *p, enum fault fault, uint64_t now_ms)
{
	if (p->fault && (p->fault != fault || !p->proof.at_ms))
		return;
	p->proof = (struct verdict_proof){
		.at_ms = p->proof.at_ms ?: now_ms,
		.expected =
			p->fault ? p->proof.expected : verdict_history_legacy(p->history, now_ms),
		.is_by_past = true,
		.is_narrow = true};
	convict_at_once(p, (struct verdict_finding){.fault = fault, .needs_clients = true}, now_ms);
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
	bool is_two_way = p->past.has_served_promptly || verdict_has_sibling_replied(p);
	/* The only backend keeps its clients, so the next one shows whether the restart has helped. */
	bool awaits_client = is_two_way && p->restart.ignored >= FUTILE_RUN_FLOWS &&
			     !p->sibling.count && now_ms < p->history->asked_ms + JUDGED_MS;

	if ((is_two_way && p->restart.asked >= FUTILE_RUN_FLOWS) ||
	    (awaits_client && p->history->asked_ms > p->past.refused_ms))
		convict_at_once(p, mute, now_ms);
	else if (!awaits_client)
		verdict_port_clear(p);
	p->restart.is_unproven = true;
}

void verdict_port_pass_check(struct verdict_port *p, bool is_handshake, uint64_t now_ms)
{
	/* A port that fails only some of its clients passes a check by chance. */
	if (p->proof.share || verdict_group_is_stuck(&p->group))
		return;
	if (is_handshake)
		verdict_port_restart(p, now_ms);
	else
		verdict_port_clear(p);
}

/* Does this finding make or change the fault? Counters of a whole namespace can mislead one examination. */
static bool is_convincing(const struct verdict_port *p, struct verdict_finding found)
{
	const struct verdict_silence *s = &p->silence;
	bool is_weak =
		found.fault == FAULT_MUTE ||
		(ip_is_zero(&p->past.known[0]) && !p->past.unreachable_ms && !p->sibling.has_fault);

	if (found.fault == p->fault || (fault_is_refusal(found.fault) && !found.needs_clients))
		return true;
	if (!p->fault && (found.is_shortfall || found.is_diverted || s->findings == FINDINGS_WEAK))
		return true;
	if (s->findings < 2 || found.fault != s->found)
		return false;
	return p->fault || (!is_weak && s->findings >= FINDINGS);
}

/* A stall looks like a mute application behind a proxy, and like a silent one if its socket is invisible. */
static bool may_be_stall(enum fault fault)
{
	return fault == FAULT_STALLED || fault == FAULT_MUTE || fault == FAULT_SILENT;
}

/* Has the application served clients after its last stall, only to stall again? */
static bool is_relapse(const struct verdict_port *p, struct verdict_finding found, uint64_t now_ms)
{
	bool had_stalled =
		may_be_stall(p->last_fault) && now_ms < p->last_fault_ms + FAULT_RELAPSE_MS;
	bool is_shown_by_clients =
		may_be_stall(found.fault) && found.needs_clients && p->share.is_witnessed;

	return !p->fault && had_stalled && p->history->served_ms > p->fault_ms &&
	       !verdict_group_is_stuck(&p->group) &&
	       (found.fault == FAULT_STALLED || is_shown_by_clients);
}

/* Repeated stalls are a partial loss: neither a drained queue nor one served flow shows that they are over. */
static void convict_by_exam(struct verdict_port *p, struct verdict_finding found, uint64_t now_ms)
{
	if (is_relapse(p, found, now_ms)) {
		float expected = MAX(p->legacy, verdict_history_usual(p->history));

		p->proof = (struct verdict_proof){.at_ms = now_ms,
						  .stalled_ms = now_ms,
						  .share = RELAPSE_SHARE * expected,
						  .expected = expected,
						  .is_by_past = true};
	}
	if (p->proof.stalled_ms) {
		p->proof.stalled_ms = now_ms;
		found.needs_clients |= may_be_stall(found.fault);
	}
	verdict_port_convict(p, found, now_ms);
}

/* No client may come to a port that is idle or fails its check, so waiting for one would only delay the result. */
static bool is_suspected_without_clients(const struct verdict_port *p, uint64_t now_ms)
{
	return p->silence.findings && !p->silence.found &&
	       p->past.acked_ms >= p->past.requested_ms && p->history &&
	       now_ms >= p->history->asked_ms + JUDGED_MS;
}

/* Once a firewall has dropped a one-way service's datagrams, only requests and probes together tell a fault from an allow list. */
static bool was_tested(const struct verdict_port *p)
{
	const uint32_t *sign = p->round.sign;
	bool has_requests = sign[DP_SIGN_REQUEST] || sign[DP_SIGN_OPENED];

	if (!p->past.answered_ms && p->past.stop == FAULT_BLOCKED)
		return has_requests && sign[DP_SIGN_PROBE_SENT];
	return has_requests || sign[DP_SIGN_PROBE_SENT];
}

/* Must the next examination go on where an undecided one has ended? */
static bool is_still_open(const struct verdict_port *p, uint64_t now_ms)
{
	/* A fault that examinations had measured is over when they no longer find it. */
	if (p->fault)
		return p->trial_ms != 0;
	if (is_suspected_without_clients(p, now_ms))
		return false;
	return verdict_port_is_witnessed(p, now_ms) || (p->silence.since_ms && !was_tested(p));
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
	if (found.is_forwarded)
		p->past.forwarded_ms = now_ms;
	p->past.has_received |= found.has_received;
	p->past.has_read_promptly |= found.has_received && found.is_prompt;
	p->past.has_read_in_batches |= found.is_harmless;
	if (found.fault) {
		s->findings += s->findings < FINDINGS_WEAK;
		if (!found.is_harmless && is_convincing(p, found))
			convict_by_exam(p, found, now_ms);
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
