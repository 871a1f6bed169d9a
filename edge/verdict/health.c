/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/health.h"

#include <sys/param.h>

#include "edge/verdict/compare.h"

#define SIGNAL_LAG_MS 1000u /* refusals are counted later than they are signalled */

static struct verdict failing(enum fault fault)
{
	return (struct verdict){
		.state = MODEL_HEALTH_FAILING, .cause = fault_info(fault)->cause, .fault = fault};
}

/* "Host unreachable" ejects a port as any refusal does, but those requests have not reached the application's machine. */
static enum fault named_fault(const struct verdict_port *p)
{
	bool is_unreachable = p->past.unreachable_ms && p->past.visibility != VERDICT_VISIBLE &&
			      p->past.refused_ms < p->past.unreachable_ms + SIGNAL_LAG_MS;

	return p->fault == FAULT_CLOSED && is_unreachable ? FAULT_SILENT : p->fault;
}

/* Could the siblings have the same fault without knowing it, or could clients have feigned it? */
static bool needs_comparison(const struct verdict_port *p)
{
	if (fault_is_refusal(p->fault) && (p->is_required || p->range.lo == p->range.hi))
		return false;
	return p->trial_ms || (!p->is_required && !p->past.answered_ms);
}

static bool is_within_limit(const struct verdict_facts *f, uint32_t default_pct)
{
	const struct verdict_siblings *s = &f->siblings;

	return (s->ejected + 1) * 100 <= (s->count + 1) * (f->eject_pct ?: default_pct);
}

static uint8_t yield_pct(const struct verdict_facts *f)
{
	if (!f->wants_candidate || !f->siblings.count || !is_within_limit(f, 100))
		return 0;
	/* The backend's own rate falls while it yields, so the first value stands. */
	return f->yield_pct ? MIN(f->yield_pct, VERDICT_YIELD_MAX_PCT)
			    : verdict_yield_pct(f->flows_per_s);
}

static enum verdict_stay stay_of(const struct verdict_facts *f, uint64_t now_ms)
{
	const struct verdict_siblings *s = &f->siblings;
	const struct verdict_port *p = f->port;
	bool is_on_trial = verdict_port_trial_pct(p, now_ms) != 0;
	/* An ejected port gets no flows, so its examinations may have found nothing before its trial. */
	bool is_examined = p->is_confirmed || p->silence.found || is_on_trial;

	if (!s->usable && !(f->is_out && s->are_unheard))
		return VERDICT_STAY_LAST;
	if (!f->is_out && needs_comparison(p) && !verdict_has_alternative(p, now_ms))
		return VERDICT_STAY_ALIKE;
	if (!f->is_out && !is_within_limit(f, is_examined ? 100 : MODEL_EJECT_PCT))
		return VERDICT_STAY_LIMIT;
	return is_on_trial ? VERDICT_STAY_TRIAL : VERDICT_STAY_NOT;
}

struct verdict verdict_health(const struct verdict_facts *f, uint64_t now_ms)
{
	enum model_health_state checked = f->has_check ? f->checked : MODEL_HEALTH_PASSING;
	/* A passing check shows that another process has taken over from the watched one. */
	bool is_replaced = f->absence == FAULT_PROCESS_GONE && f->has_check &&
			   checked == MODEL_HEALTH_PASSING && !f->is_check_ambiguous;
	struct verdict v = {.state = MODEL_HEALTH_PASSING, .cause = MODEL_CAUSE_SILENT};

	if (f->absence && !is_replaced)
		return failing(f->absence);
	if (f->engine == MODEL_CONTAINER_PAUSED)
		return failing(FAULT_PAUSED);
	if (f->engine == MODEL_CONTAINER_UNHEALTHY)
		return failing(FAULT_UNHEALTHY);
	/* Ejecting a busy backend would overload its siblings in turn. */
	if (checked == MODEL_HEALTH_FAILING && f->is_check_queued && !f->is_out)
		checked = MODEL_HEALTH_PASSING;
	if (checked == MODEL_HEALTH_FAILING && (f->port || !f->is_check_examined))
		return (struct verdict){.state = checked,
					.fault = f->port ? named_fault(f->port) : FAULT_CHECK};
	if (checked == MODEL_HEALTH_UNKNOWN || !f->port)
		return (struct verdict){.state = checked, .yield_pct = yield_pct(f)};
	v.fault = named_fault(f->port);
	v.stay = stay_of(f, now_ms);
	v.trial_pct = v.stay == VERDICT_STAY_TRIAL ? verdict_port_trial_pct(f->port, now_ms) : 0;
	/* A small weight alone would still give it all flows of a tier that has no other backend. */
	v.yield_pct = v.trial_pct ? 100 - v.trial_pct : yield_pct(f);
	return v.stay ? v : failing(v.fault);
}
