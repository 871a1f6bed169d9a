/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Makes edged-poison (tests/net/failover/test_crash_quarantine.sh) out of edged, by --wrap. A service called poison-STEP with a limit of 666
 * packets a second crashes that step. With 667 the step hangs until the process is killed. */
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "edge/agent/view/view.h"
#include "edge/maps/writer.h"

#define CRASH_PPS 666
#define HANG_PPS 667
#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name

WRAP(model_service_decode);
WRAP(agent_vips_judge);
WRAP(route_compute_from);
WRAP(plan_diff);
WRAP(plan_replay);
WRAP(mapw_apply);

/* Of the plan that is about to be written. A change of a service always leads to plan_diff() or plan_replay(). */
static const struct route_view *planned;

static void step(const char *name, const struct model_service *service, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (strcmp(service[i].name, name) != 0)
			continue;
		if (service[i].policy.pps == CRASH_PPS)
			raise(SIGSEGV);
		while (service[i].policy.pps == HANG_PPS)
			pause();
	}
}

int __wrap_model_service_decode(const uint8_t *buf, size_t len, struct model_service *ret_service)
{
	int err = __real_model_service_decode(buf, len, ret_service);

	step("poison-decode", ret_service, !err);
	return err;
}

int __wrap_agent_vips_judge(const struct agent *a, struct world *w)
{
	planned = NULL; /* its world is being replaced */
	step("poison-view", w->service, w->view.service_count);
	return __real_agent_vips_judge(a, w);
}

int __wrap_route_compute_from(const struct route_view *view, const struct route_plan *old,
			      struct route_plan **ret_plan)
{
	step("poison-route", view->service, view->service_count);
	return __real_route_compute_from(view, old, ret_plan);
}

int __wrap_plan_diff(struct plan_state *s, const struct route_view *view,
		     const struct route_plan *routes, const struct node_id *self, uint64_t now_ms,
		     struct plan_list *l, struct err *e)
{
	planned = view;
	step("poison-plan", view->service, view->service_count);
	return __real_plan_diff(s, view, routes, self, now_ms, l, e);
}

int __wrap_plan_replay(struct plan_state *s, const struct route_view *view,
		       const struct route_plan *routes, const struct route_plan *before,
		       const struct node_id *self, uint64_t now_ms, struct plan_list *l,
		       struct err *e)
{
	planned = view;
	step("poison-plan", view->service, view->service_count);
	return __real_plan_replay(s, view, routes, before, self, now_ms, l, e);
}

int __wrap_mapw_apply(const struct mapw_ops *ops, const struct plan_list *l, struct err *e)
{
	if (planned)
		step("poison-map", planned->service, planned->service_count);
	return __real_mapw_apply(ops, l, e);
}
