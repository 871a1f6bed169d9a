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
	engine->outcome = report->outcome;
	memcpy(engine->error, report->error, sizeof(engine->error));
	engine->reported_ms = agent_now_ms(a);
	engine->problem_count = 0;
	return engine;
}

void agent_engine_add_problem(struct agent_engine *engine, const char *container, const char *text)
{
	if (engine->problem_count < AGENT_CONTAINER_PROBLEMS_MAX)
		snprintf(engine->problem[engine->problem_count], AGENT_CONTAINER_PROBLEM_BYTES,
			 "container %s: %s", container, text);
	engine->problem_count++;
}

bool agent_engine_declares(const struct agent *a, const struct model_backend *b)
{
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
		if (is_fresh(a, &a->ops->engine[i]) &&
		    a->ops->engine[i].outcome != CONTAINER_ABSENT)
			return false;
	return true;
}

static bool is_silent(const struct agent *a)
{
	for (size_t i = 0; i < AGENT_ENGINES_MAX; i++)
		if (is_fresh(a, &a->ops->engine[i]))
			return false;
	return a->cfg.has_containers && agent_now_ms(a) >= a->opened_ms + AGENT_ENGINE_SILENT_MS;
}

bool agent_container_problem(const struct agent *a, size_t i, enum problem *ret_id,
			     char ret_text[AGENT_CONTAINER_PROBLEM_BYTES])
{
	const struct agent_engine *engine, *end = a->ops->engine + AGENT_ENGINES_MAX;
	size_t left_out = 0;

	if (is_silent(a) && !i--) {
		*ret_id = PROBLEM_DISCOVERY_SILENT;
		snprintf(ret_text, AGENT_CONTAINER_PROBLEM_BYTES,
			 "edgelabels does not report, so new containers are not discovered");
		return true;
	}
	for (engine = a->ops->engine; engine < end; engine++) {
		if (!is_failing(a, engine) || i--)
			continue;
		*ret_id = PROBLEM_ENGINE_UNREACHABLE;
		snprintf(ret_text, AGENT_CONTAINER_PROBLEM_BYTES,
			 "the container engine at %s cannot be listed: %.160s", engine->socket,
			 engine->error);
		return true;
	}
	for (engine = a->ops->engine; engine < end; engine++) {
		size_t count = is_fresh(a, engine) ? engine->problem_count : 0;
		size_t stored =
			count < AGENT_CONTAINER_PROBLEMS_MAX ? count : AGENT_CONTAINER_PROBLEMS_MAX;

		if (i < stored) {
			*ret_id = PROBLEM_CONTAINER_LABEL;
			memcpy(ret_text, engine->problem[i], AGENT_CONTAINER_PROBLEM_BYTES);
			return true;
		}
		i -= stored;
		left_out += count - stored;
	}
	if (i || !left_out)
		return false;
	*ret_id = PROBLEM_CONTAINER_LABEL;
	snprintf(ret_text, AGENT_CONTAINER_PROBLEM_BYTES, "more problems of containers: %zu",
		 left_out);
	return true;
}
