/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which results are out of date, and when the next computation runs. */
#include "edge/agent/base/context.h"

static void on_timer(uv_timer_t *t)
{
	struct agent *a = t->data;

	a->schedule.compute_cb(a);
}

static void schedule(struct agent *a, uint64_t min_delay_ms)
{
	struct agent_schedule *s = &a->schedule;
	uint64_t now = uv_now(a->uv), rest_ms = s->compute_us / 1000;
	uint64_t since_ms = agent_now_ms(a) - s->computed_ms;
	/* A burst of changes shares a computation, even if they are urgent: computing takes at most half of the time. */
	uint64_t delay = since_ms + min_delay_ms < rest_ms ? rest_ms - since_ms : min_delay_ms;

	if (a->is_closing || (agent_is_scheduled(a) && s->due_ms <= now + delay))
		return;
	s->due_ms = now + delay;
	uv_timer_start(&s->timer, on_timer, delay, 0);
}

void agent_invalidate(struct agent *a, unsigned int results, enum agent_when when)
{
	a->schedule.invalid |= when == AGENT_LAZY ? results : results | AGENT_ROUTES;
	if (when == AGENT_SOON || when == AGENT_NOW)
		schedule(a, when == AGENT_SOON ? AGENT_COALESCE_MS : 0);
}

bool agent_is_invalid(const struct agent *a, unsigned int results)
{
	return a->schedule.invalid & results;
}

void agent_validate(struct agent *a, unsigned int results)
{
	a->schedule.invalid &= ~results;
	if (results & AGENT_ROUTES)
		uv_timer_stop(&a->schedule.timer);
}

bool agent_is_scheduled(const struct agent *a)
{
	return uv_is_active((const uv_handle_t *)&a->schedule.timer);
}

void agent_computed(struct agent *a, uint64_t start_ns)
{
	struct agent_schedule *s = &a->schedule;

	s->computed_ms = agent_now_ms(a);
	s->compute_us = (uint32_t)((uv_hrtime() - start_ns) / 1000);
	if (s->compute_us > s->compute_us_max)
		s->compute_us_max = s->compute_us;
}
