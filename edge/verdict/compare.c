/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/compare.h"

#include <sys/param.h>

#define COMPARISON_MS 8000u	/* lets the candidate pass flows on in turn */
#define SHORTFALL_HOLD_MS 1500u /* so that a shortfall near the threshold does not flicker */
/* The period of comparisons doubles, so a one-way service or lasting junk causes ever fewer. */
#define PERIOD_MIN_MS 60000u
#define PERIOD_MAX_MS (24ul * 3600 * 1000)
#define COMPARISON_MAX_MS 24000u /* while too few flows have come */
/* An idle candidate needs a few flows a second to be compared, and so does the backend itself. */
#define CANDIDATE_FLOWS_PER_S 4
#define YIELD_MIN_PCT 2
#define YIELD_MIN_FLOWS 3	 /* a proof needs so many, and yielding would delay the last one */
#define REGULARS_PAUSE_MS 60000u /* then strangers may be the new clients of the port */
#define FUTILE_FLOWS 50
#define FAILED_FLOWS 4u
/* With a fault, the period is the fault's age. It bounds how long a repaired candidate stays unused. */
#define FAULT_PERIOD_MIN_MS 15000u
#define FAULT_PERIOD_MAX_MS 120000u
#define BETTER_MS 15000u     /* outlasts the dip that a run of junk makes in a sibling's share */
#define LEAD_MS 3000u	     /* a candidate has then got more flows than its first lucky ones */
#define FRESH_SHARE_MS 5000u /* by then, the junk has lowered the published share of a sibling */
#define SIBLING_MARGIN 1.15f
#define SIBLING_SHARE_MIN 0.5f	 /* siblings that serve less get junk, and prove only a silence */
#define SIBLING_SHARE_CLEAN 0.9f /* of the expected share; siblings that serve less may get junk */
#define STANDBY_BELOW 0.6f	 /* of the expected share; more beats a maintenance page */
#define MODERATE_ABOVE 0.4f	 /* of the expected share */
#define SHARE_WITH_JUNK 0.8f
#define SHARE_TYPICAL 0.9f    /* stands for the past of a port that has none */
#define LEGACY_TYPICAL 0.75f  /* of a failed sibling's share; long polls make short samples vary */
#define SUCCESSOR_GROWTH 1.8f /* the last of two backends gets twice its flows */
#define SUCCESSOR_FLOWS 6     /* unserved in a row, which need no usual client */
/* The less the port's own past says, the more evidence the siblings must give. */
#define EVIDENCE_WITH_LOSS 6.0f
#define EVIDENCE_WITHOUT_LOSS 10.0f
#define EVIDENCE_OF_PARTIAL 9.0f /* by the past; a run of long polls here flatters a lone sibling */
#define EVIDENCE_OF_MANY 20.0f	 /* after such a fall, one sibling that serves all flows suffices */
#define STANDBY_LOSS_EVIDENCE 3.0f /* a maintenance page would confirm any chance loss */
#define SURE_LOSS_EVIDENCE 5.0f	   /* such a loss needs no sibling to confirm it */

void verdict_hear_sibling(struct verdict_port *p, size_t port_idx, const struct model_comparison *c,
			  struct verdict_relation relation)
{
	/* Another region has other clients and other junk. Only flows that regions exchange are comparable. */
	bool has_same_flows = relation.is_near || (c->is_exporting && p->history &&
						   verdict_history_is_imported(p->history));
	float share = model_served_share(has_same_flows ? c->shares : c->import_shares, port_idx);
	/* An older release publishes neither its prompt ports nor whether its limit hands over flows. */
	bool is_old = !relation.is_current && c->serving_ports && !c->prompt_ports;
	struct verdict_sibling *s = &p->sibling;

	s->is_selecting |=
		c->is_selecting || (relation.has_limit && (is_old || relation.is_unheard));
	s->has_fault |= c->is_faulty;
	s->has_failed |= c->is_faulty && (c->prompt_ports >> port_idx & 1);
	/* A port that has never replied has no other measure, so any sibling that has just left gives it one. */
	if (c->is_faulty || (relation.is_unused && !p->past.replied_ms))
		s->legacy = MAX(s->legacy, model_served_share(c->shares, port_idx));
	else if (relation.is_unused)
		s->left_share = MAX(s->left_share, model_served_share(c->shares, port_idx));
	if (c->is_faulty || relation.is_unused)
		return;
	s->is_serving |= c->serving_ports >> port_idx & 1;
	s->has_serving_peer |= relation.is_near && !relation.is_standby && !relation.is_light &&
			       (c->serving_ports >> port_idx & 1);
	s->has_served |= c->prompt_ports >> port_idx & 1;
	s->count++;
	s->share_count += share >= 0;
	s->share_sum += MAX(share, 0);
	s->share_max = MAX(share, s->share_max);
	s->has_standby |= relation.is_standby;
	if (!relation.is_standby)
		s->peer_share_max = MAX(share, s->peer_share_max);
}

bool verdict_has_sibling_replied(const struct verdict_port *p)
{
	return p->sibling.is_serving || p->sibling.has_served || p->sibling.has_failed;
}

/* The best sibling may be lucky, and the mean may include siblings with the same fault. */
static float sibling_share(const struct verdict_port *p)
{
	const struct verdict_sibling *s = &p->sibling;

	if (p->share.is_loss && p->share.is_witnessed && p->share.evidence >= EVIDENCE_OF_MANY &&
	    s->peer_share_max >= SIBLING_SHARE_CLEAN)
		return 1;
	return (s->share_max + s->share_sum / (float)MAX(s->share_count, 1)) / 2;
}

static bool has_better_sibling(const struct verdict_port *p)
{
	return sibling_share(p) > SIBLING_MARGIN * p->proof.share ||
	       (!p->proof.share && p->sibling.is_serving);
}

static bool has_untried_sibling(const struct verdict_port *p)
{
	return p->sibling.count > p->sibling.share_count;
}

/* An application may ignore a declared port, and scanners still try it. */
static bool may_be_unused(const struct verdict_port *p)
{
	return !p->is_required && p->share.shortfall == VERDICT_SHARE_NEVER &&
	       verdict_shortfall_has_refusals(p);
}

/* A port's few regular clients keep coming when it fails, so their absence explains why it serves no flow.
 * The clients of a failed sibling are no strangers. */
static bool have_regulars_paused(const struct verdict_port *p)
{
	return p->share.has_fallen && !p->sibling.legacy &&
	       2 * p->past.newcomers < p->past.served &&
	       p->history->asked_ms < p->history->served_ms + REGULARS_PAUSE_MS;
}

static bool is_comparable(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;

	/* A backend that has taken over from a failed one may have no past of its own. */
	if (p->fault || (p->sibling.has_failed && !(p->is_pinned && s->has_fallen)))
		return true;
	/* Unless the usual clients fail, additional flows are junk or outside an allow list. A full sibling may get none of them. */
	if (s->has_fallen && (s->served || p->sibling.is_selecting) && !s->is_witnessed &&
	    (!s->is_loss || s->has_more_flows || s->evidence < EVIDENCE_WITHOUT_LOSS))
		return false;
	/* Pinned clients send their junk to one backend alone, which lowers its share but not the number of flows that it serves. */
	if (p->is_pinned && !s->is_witnessed)
		return s->is_loss && !s->has_one_client && !s->served && !may_be_unused(p) &&
		       s->evidence >= EVIDENCE_WITHOUT_LOSS && !have_regulars_paused(p);
	return !p->is_pinned || s->is_loss;
}

/* Otherwise the unserved flows may be junk or long polls, and a standby proves nothing by answering them. */
static bool has_lost_clients(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;

	if (p->fault || s->is_inherited)
		return true;
	if (s->shortfall == VERDICT_SHARE_LOW)
		return s->is_witnessed && !p->past.was_diluted && !p->history->longest_wait_ms;
	return s->is_loss && s->served < STANDBY_BELOW * s->expected * s->asked &&
	       (!s->has_more_flows || s->evidence >= EVIDENCE_WITHOUT_LOSS);
}

/* If none of many flows has reached a candidate, their clients stay with this backend, and only other clients would move.
 * Added junk is no reason to wait for a second candidate. */
static bool needs_more_flows(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;

	if (s->has_fallen && s->is_loss && s->asked < FUTILE_FLOWS &&
	    verdict_share_evidence(s, sibling_share(p)))
		return true;
	return has_untried_sibling(p) && !may_be_unused(p) &&
	       p->sibling.share_max < SIBLING_SHARE_MIN &&
	       (p->sibling.share_count ? has_lost_clients(p) : s->asked < FUTILE_FLOWS);
}

static uint64_t fault_period_ms(const struct verdict_port *p)
{
	uint64_t began_ms = p->comparison.began_ms,
		 age_ms = began_ms - MIN(began_ms, p->proof.at_ms);

	return MIN(MAX(age_ms, FAULT_PERIOD_MIN_MS), FAULT_PERIOD_MAX_MS);
}

static bool is_comparison_due(const struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_comparison *c = &p->comparison;
	const struct verdict_share *s = &p->share;

	if (p->fault)
		return p->proof.at_ms && now_ms >= c->began_ms + fault_period_ms(p);
	/* Neither the flows of a failed sibling nor a new fall wait for the period of an earlier shortfall. */
	if (p->sibling.has_failed && p->history->asking_ms > c->began_ms)
		return true;
	return now_ms >= c->next_ms ||
	       (s->shortfall == VERDICT_SHARE_FELL && s->since_ms > c->began_ms &&
		p->past.replied_ms > c->began_ms &&
		(s->is_loss || now_ms > c->shortfall_ms + COMPARISON_MS));
}

static void begin_comparison(struct verdict_comparison *c, uint64_t now_ms)
{
	uint64_t period_ms = now_ms < c->next_ms ? 0 : 2 * (c->next_ms - c->began_ms);

	c->began_ms = now_ms;
	c->is_yielding = false;
	c->end_ms = now_ms + COMPARISON_MS;
	c->next_ms = now_ms + MIN(MAX(period_ms, PERIOD_MIN_MS), PERIOD_MAX_MS);
}

/* A port that only its siblings have convicted has to do as well as they do now. */
static float retry_share(const struct verdict_port *p)
{
	if (!p->proof.at_ms)
		return p->past.has_served_promptly || p->fault == FAULT_MUTE ? 1 : 0;
	return p->proof.is_by_past || !p->sibling.share_count ? p->proof.expected
							      : sibling_share(p);
}

/* The flows of a sibling that has left hide a partial loss, because they look like added junk. Drains are frequent and say
 * nothing against the port, so only a proof replaces the judgement `own`. */
static struct verdict_share judge_successor(const struct verdict_port *p, struct verdict_share own,
					    uint64_t now_ms)
{
	struct verdict_share s;

	if (own.has_fallen) {
		s = verdict_history_judge(p->history, 0, SUCCESSOR_GROWTH, now_ms);
		/* The sibling's clients are strangers here, but they do not vanish together with it. */
		s.is_witnessed |= !s.served && !s.has_more_flows && s.asked >= SUCCESSOR_FLOWS;
	} else if (own.shortfall && own.is_witnessed) {
		s = verdict_history_inherit(p->history, p->sibling.left_share, now_ms);
	} else {
		return own;
	}
	return verdict_share_is_proven(&s, false) ? s : own;
}

/* Pinned clients stay with their new backend, even if their former one returns at once. */
static float recall_legacy(struct verdict_port *p, uint64_t now_ms)
{
	struct verdict_comparison *c = &p->comparison;

	if (!p->sibling.legacy)
		return p->is_pinned && now_ms < c->legacy_until_ms ? c->legacy : 0;
	if (now_ms >= c->legacy_until_ms + VERDICT_HEIR_MS)
		c->legacy_until_ms = now_ms + VERDICT_HEIR_MS;
	c->legacy = p->sibling.legacy;
	return c->legacy;
}

static struct verdict_share judge_share(const struct verdict_port *p, float legacy, uint64_t now_ms)
{
	struct verdict_share s, heir;

	if (p->fault)
		return verdict_history_retry(p->history, retry_share(p), &p->proof, now_ms);
	heir = verdict_history_inherit(p->history, legacy, now_ms);
	s = verdict_history_judge(p->history, legacy, 1, now_ms);
	s.is_inherited = legacy && s.has_fallen && s.is_loss && s.is_witnessed;
	/* `heir` covers all flows since a pause, so those that were served at first can hide a later fall. */
	if (heir.shortfall && !(s.has_fallen && verdict_share_is_proven(&s, false)))
		return heir;
	return p->sibling.left_share ? judge_successor(p, s, now_ms) : s;
}

static bool do_siblings_get_junk(const struct verdict_port *p)
{
	return p->sibling.share_count && p->sibling.share_max < SIBLING_SHARE_MIN;
}

/* A peer that serves the same flows promptly shows that they are neither junk nor long polls.
 * Any sibling, also a standby, shows that their requests arrive and their clients acknowledge replies. */
static float confirming_share(const struct verdict_port *p)
{
	bool is_on_path = p->fault == FAULT_UNDELIVERED || p->fault == FAULT_BLOCKED;

	return is_on_path ? p->sibling.share_max : p->sibling.peer_share_max;
}

void verdict_compare(struct verdict_port *p, uint64_t now_ms)
{
	struct verdict_comparison *c = &p->comparison;

	p->share = judge_share(p, recall_legacy(p, now_ms), now_ms);
	if (p->sibling.is_selecting)
		c->selected_ms = now_ms;
	p->past.was_diluted |= p->share.has_fallen && !p->share.is_loss;
	if (p->fault && has_better_sibling(p))
		c->better_until_ms = now_ms + BETTER_MS;
	if (p->fault && !has_untried_sibling(p) && now_ms >= c->better_until_ms) {
		c->alike_ms = now_ms;
		c->alike_count = p->sibling.count;
	}
	if (confirming_share(p) >= LEGACY_TYPICAL * p->proof.expected) {
		p->proof.is_tentative = false;
		p->proof.waiting = 0;
	}
	if (!verdict_share_evidence(&p->share, sibling_share(p)))
		c->level_ms = now_ms;
	if (!p->share.shortfall)
		return;
	if (p->sibling.count && (!p->sibling.is_serving || do_siblings_get_junk(p)))
		c->idle_ms = now_ms;
	if (is_comparison_due(p, now_ms))
		begin_comparison(c, now_ms);
	else if (now_ms < c->end_ms && needs_more_flows(p))
		c->end_ms = MIN(MAX(c->end_ms, now_ms + COMPARISON_MS / 2),
				c->began_ms + COMPARISON_MAX_MS);
	c->shortfall_ms = now_ms;
	if (!verdict_wants_candidate(p, now_ms))
		c->yield_pct = verdict_yield_pct(verdict_history_flows_per_s(p->history, now_ms));
	if (p->fault || p->share.asked >= YIELD_MIN_FLOWS)
		c->is_yielding |=
			is_comparable(p) && (has_lost_clients(p) || !p->sibling.has_standby);
	/* Pinned clients that have gone to the candidate cannot show that the shortfall lasts. */
	p->share.is_lasting |=
		p->is_pinned && c->is_yielding && now_ms >= c->began_ms + SHORTFALL_HOLD_MS;
}

bool verdict_is_compared(const struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_comparison *c = &p->comparison;

	return now_ms < c->end_ms && (p->fault || now_ms < c->shortfall_ms + SHORTFALL_HOLD_MS);
}

bool verdict_wants_candidate(const struct verdict_port *p, uint64_t now_ms)
{
	return verdict_is_compared(p, now_ms) && p->comparison.is_yielding && !p->share.is_slow;
}

uint8_t verdict_yield_pct(float flows_per_s)
{
	float pct = 100 * CANDIDATE_FLOWS_PER_S / MAX(flows_per_s, 1);

	return (uint8_t)MIN(MAX(pct, YIELD_MIN_PCT), VERDICT_YIELD_MAX_PCT);
}

/* A tier does not yield while another of its backends serves enough flows. */
float verdict_yielded_share(const struct verdict_port *p, uint64_t now_ms)
{
	if (!verdict_wants_candidate(p, now_ms) || !p->sibling.count || p->sibling.has_serving_peer)
		return 0;
	return (float)p->comparison.yield_pct / 100;
}

/* Where no backend has ever replied, only the way in which connections end tells a fault from a one-way service.
 * The same holds if pinned clients cannot reach a candidate, because their failed connections keep them here. */
static bool fails_every_flow(const struct verdict_port *p)
{
	bool is_candidate_unreached = p->is_pinned && !p->sibling.share_count &&
				      p->history->asked_ms >= p->comparison.began_ms + LEAD_MS;

	return p->past.failures >= FAILED_FLOWS && p->is_required &&
	       (is_candidate_unreached || (!p->sibling.has_served && !has_untried_sibling(p)));
}

/* Siblings cannot confirm a loss that they share, so one that is beyond chance needs no confirmation. */
static bool counts_moderate_loss(const struct verdict_port *p)
{
	return !p->sibling.count ||
	       (p->sibling.share_count && p->share.loss_evidence >= SURE_LOSS_EVIDENCE);
}

/* A sibling falls idle when its pinned client moves here, for example after a change of weights. */
static bool has_taken_client(const struct verdict_port *p)
{
	return p->is_pinned && !p->past.replied_ms && p->sibling.has_served && p->past.opener &&
	       p->past.opener == verdict_client_tag(&p->sibling.client);
}

/* A port that has never replied knows its clients only from their handshakes, which junk completes too. But a working
 * application closes those connections. */
static bool may_have_only_strangers(const struct verdict_port *p)
{
	bool has_vouched_client = p->past.replied_ms || p->sibling.legacy || has_taken_client(p) ||
				  p->past.failures >= FAILED_FLOWS;

	return p->is_pinned && (!p->share.is_witnessed || !has_vouched_client);
}

bool verdict_may_get_other_flows(const struct verdict_port *p)
{
	uint64_t selected_ms = p->comparison.selected_ms;

	if (p->sibling.is_selecting || (selected_ms && selected_ms >= p->share.since_ms))
		return true;
	return may_have_only_strangers(p) && p->sibling.share_max < SIBLING_SHARE_CLEAN;
}

/* Pinned junk reaches no sibling, so it must have gone on while the siblings served. */
static bool may_be_past_junk(const struct verdict_port *p)
{
	return may_have_only_strangers(p) && p->history->asked_ms <= p->comparison.idle_ms;
}

bool verdict_is_below_past(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;
	/* A port without a past or a witness relies on siblings that serve, but cannot be compared. */
	bool has_example =
		(p->sibling.is_serving || has_taken_client(p)) && !p->sibling.share_count;

	if (!s->shortfall || p->fault)
		return s->shortfall && (s->is_witnessed || has_example || fails_every_flow(p));
	if (s->shortfall == VERDICT_SHARE_NEVER && !has_example)
		return s->is_lasting && fails_every_flow(p);
	if (s->shortfall == VERDICT_SHARE_NEVER && may_be_past_junk(p))
		return false;
	if (s->has_brief_past && !s->is_inherited && p->sibling.is_serving && !has_example)
		return false;
	return verdict_share_is_proven(s, counts_moderate_loss(p));
}

static bool counts_standby(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;
	bool may_be_chance = s->has_fallen && s->served && !s->is_inherited &&
			     s->loss_evidence < STANDBY_LOSS_EVIDENCE;

	return has_lost_clients(p) && !may_be_chance;
}

/* The share that a working backend would serve of the port's flows, if none is junk. */
static float typical_share(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;
	float own = s->has_fallen && !s->has_more_flows ? s->expected : SHARE_TYPICAL;

	/* A brief past may have had fewer long polls than the clients of a failed sibling send. */
	return p->sibling.legacy ? MIN(own, LEGACY_TYPICAL * p->sibling.legacy) : own;
}

/* Added long polls lower the share moderately, and a candidate's first flows may all be short requests. */
static bool may_have_lucky_sibling(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;

	return s->may_have_polls && !s->is_witnessed &&
	       s->served > MODERATE_ABOVE * s->expected * s->asked &&
	       p->history->asked_ms < p->comparison.level_ms + LEAD_MS;
}

/* Junk that fills a sibling's places is handed over to a port without a past, before it lowers the sibling's share. */
static bool may_have_stale_sibling(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;

	return p->sibling.is_selecting && !s->has_fallen && !s->is_witnessed &&
	       p->history->asked_ms < s->since_ms + FRESH_SHARE_MS;
}

bool verdict_is_below_siblings(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;
	float best = counts_standby(p) ? p->sibling.share_max : p->sibling.peer_share_max;
	/* A standby that does not count must not raise the share of the other siblings either. */
	float share = best < p->sibling.share_max ? MIN(best, sibling_share(p)) : sibling_share(p);
	bool is_diluted = share < SIBLING_SHARE_MIN;
	bool may_be_junk = may_have_only_strangers(p) || (s->served && !s->is_loss);
	/* A sibling with few flows understates its share. */
	float clean_share = typical_share(p) * MIN(SIBLING_SHARE_CLEAN, s->asked / (s->asked + 4));
	float evidence;

	if (!s->shortfall || !is_comparable(p) ||
	    (is_diluted && (s->served || p->fault || !p->sibling.is_serving)))
		return false;
	evidence = verdict_share_evidence(s, share);
	if (p->fault)
		return evidence > 0;
	if (s->has_fallen && s->served && s->evidence < EVIDENCE_OF_PARTIAL &&
	    (p->sibling.share_count < 2 || p->sibling.has_standby))
		return false;
	if (may_have_lucky_sibling(p) || may_have_stale_sibling(p) || may_be_past_junk(p))
		return false;
	if (best <= (may_be_junk ? clean_share : 0))
		return false;
	return s->is_lasting &&
	       evidence >= (s->is_loss && !is_diluted ? EVIDENCE_WITH_LOSS : EVIDENCE_WITHOUT_LOSS);
}

bool verdict_is_tentative(const struct verdict_port *p)
{
	const struct verdict_share *s = &p->share;
	bool may_be_chance = s->loss_evidence < SURE_LOSS_EVIDENCE;
	bool has_junk = s->expected < SHARE_WITH_JUNK ||
			(s->served && s->may_have_junk && !s->is_inherited);

	if (!p->sibling.has_standby)
		return s->served && may_be_chance;
	/* A standby cannot confirm the fault later, so there must be a sign of junk. */
	return has_junk && (may_be_chance || (!s->served && !s->is_witnessed));
}

bool verdict_has_alternative(const struct verdict_port *p, uint64_t now_ms)
{
	const struct verdict_comparison *c = &p->comparison;
	bool were_alike = c->alike_ms && p->sibling.count <= c->alike_count &&
			  now_ms < c->alike_ms + fault_period_ms(p) + COMPARISON_MS;

	if (has_better_sibling(p) || now_ms < c->better_until_ms)
		return true;
	/* The siblings of a one-way service never serve, so it suffices that they have no fault. */
	if (!p->past.answered_ms && !p->proof.at_ms && !p->sibling.has_failed)
		return verdict_port_has_worked(p) || p->past.unreachable_ms;
	return has_untried_sibling(p) && !were_alike;
}
