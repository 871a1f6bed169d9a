/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/ops/engines.h - what edgelabels last reported about each container engine. For edge/agent/ alone. */
#ifndef EDGE_AGENT_OPS_ENGINES_H
#define EDGE_AGENT_OPS_ENGINES_H

#include "edge/agent/containers.h"

struct agent_engine {
	uint32_t id; /* model_container.engine; 0 = unused */
	char socket[CONTAINER_SOCKET_MAX];
	bool is_kubernetes;
	uint8_t outcome; /* enum container_outcome */
	char error[CONTAINER_TEXT_MAX];
	uint64_t reported_ms;
	struct problem_list problems; /* of its containers */
};

/* ---- engines.c */
/* Notes the outcome of a report, and forgets the engine's problems. NULL: there are too many engines. */
struct agent_engine *agent_engine_note(struct agent *a, const struct container_report *report);
void agent_engine_add_problem(struct agent_engine *engine, const char *container, const char *text);
void agent_container_problems(const struct agent *a, struct problem_list *l);
/* A backend at this address gets no traffic, because its service is NULL or has no VIP of that family. */
bool agent_is_dormant(const struct model_service *s, const struct ip_addr *addr);
/* Would the next report restore this backend? */
bool agent_engine_declares(const struct agent *a, const struct model_backend *b);

/* ---- containers.c: every second. Removes the backends of containers if discovery has been switched off. */
void agent_containers_tick(struct agent *a);

#endif
