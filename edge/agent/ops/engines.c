/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The state of each container engine, and the problems that follow from it. */
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "gossip/base/hash.h"

static bool is_fresh(const struct agent *a, const struct agent_engine *engine)
{
	return engine->id && agent_now_ms(a) < engine->reported_ms + AGENT_ENGINE_SILENT_MS;
}

struct agent_engine *agent_engine_note(struct agent *a, const struct container_report *report)
{
	uint32_t id = (uint32_t)hash_add(HASH_INIT, report->socket, strlen(report->socket)) | 1;
	struct agent_engine *engine = NULL;

	for (size_t i = 0; i < AGENT_ENGINES_MAX; i++) {
		struct agent_engine *at = &a->ops->engine[i];

		if (at->id == id || (!engine && !is_fresh(a, at)))
			engine = at;
	}
	if (!engine)
		return NULL;
	engine->id = id;
	memcpy(engine->socket, report->socket, sizeof(engine->socket));
	engine->is_kubernetes = report->is_kubernetes;
	engine->outcome = report->outcome;
	memcpy(engine->error, report->error, sizeof(engine->error));
	engine->reported_ms = agent_now_ms(a);
	problem_list_clear(&engine->problems);
	return engine;
}

void agent_engine_add_problem(struct agent_engine *engine, const char *container, const char *text)
{
	if (engine->is_kubernetes)
		problem_add(&engine->problems, PROBLEM_KUBERNETES_REFUSED,
			    PROBLEM_OF(.item = container), "Kubernetes Service %s: %s", container,
			    text);
	else
		problem_add(&engine->problems, PROBLEM_CONTAINER_LABEL,
			    PROBLEM_OF(.item = container), "container %s: %s", container, text);
}

bool agent_is_dormant(const struct model_service *s, const struct ip_addr *addr)
{
	return !s || !model_service_has_family(s, ip_is_v4(addr) ? 4 : 6);
}

bool agent_engine_declares(const struct agent *a, const struct model_backend *b)
{
	if (agent_is_dormant(agent_service_find(a, b->service), &b->addr))
		return false;
	for (size_t i = 0; i < AGENT_ENGINES_MAX; i++) {
		const struct agent_engine *engine = &a->ops->engine[i];

		if (engine->id == b->container.engine && is_fresh(a, engine))
			return engine->outcome == CONTAINER_LISTED;
	}
	return false;
}

/* An engine that is not installed is no problem, as long as another one is. */
static bool is_failing(const struct agent *a, const struct agent_engine *engine)
{
	const struct own_backend *o;

	if (!is_fresh(a, engine) || engine->outcome != CONTAINER_ABSENT)
		return is_fresh(a, engine) && engine->outcome == CONTAINER_FAILED;
	TAILQ_FOREACH(o, &a->backends->own, link)
	if (o->model.container.engine == engine->id)
		return true;
	for (size_t i = 0; i < AGENT_ENGINES_MAX; i++)
		if (is_fresh(a, &a->ops->engine[i]) && !a->ops->engine[i].is_kubernetes &&
		    a->ops->engine[i].outcome != CONTAINER_ABSENT)
			return false;
	return true;
}

static bool is_silent(const struct agent *a, bool is_kubernetes)
{
	for (size_t i = 0; i < AGENT_ENGINES_MAX; i++)
		if (is_fresh(a, &a->ops->engine[i]) &&
		    a->ops->engine[i].is_kubernetes == is_kubernetes)
			return false;
	return agent_now_ms(a) >= a->opened_ms + AGENT_ENGINE_SILENT_MS;
}

void agent_container_problems(const struct agent *a, struct problem_list *l)
{
	if (a->cfg.has_containers && is_silent(a, false))
		problem_add(l, PROBLEM_DISCOVERY_SILENT, NULL,
			    "edgelabels does not report, so new containers are not discovered");
	if (a->cfg.has_kubernetes && is_silent(a, true))
		problem_add(l, PROBLEM_KUBERNETES_UNKNOWN, NULL,
			    "edgekube does not report, so the backends do not follow the pods");
	for (size_t i = 0; i < AGENT_ENGINES_MAX; i++) {
		const struct agent_engine *engine = &a->ops->engine[i];

		if (is_failing(a, engine) && engine->is_kubernetes)
			problem_add(l, PROBLEM_KUBERNETES_UNKNOWN, NULL,
				    "edgekube cannot follow the API server: %.160s", engine->error);
		else if (is_failing(a, engine))
			problem_add(l, PROBLEM_ENGINE_UNREACHABLE,
				    PROBLEM_OF(.item = engine->socket),
				    "the container engine at %s cannot be listed: %.160s",
				    engine->socket, engine->error);
		if (is_fresh(a, engine))
			problem_list_merge(l, &engine->problems);
	}
}
