/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/containers.h - backends that come from the labels of containers, or from Kubernetes Services.
 *
 * A report is the whole set of one engine, and changes only that engine's backends. Each entry succeeds or fails alone.
 * A backend belongs to one process: a container that has restarted, or has taken over an address, gets a new backend.
 * Threads   the loop's thread
 */
#ifndef EDGE_AGENT_CONTAINERS_H
#define EDGE_AGENT_CONTAINERS_H

#include "edge/agent/agent.h"
#include "edge/model/container.h"
#include "edge/model/problem.h"

#define AGENT_ENGINES_MAX 5				 /* those of edgelabels, and Kubernetes */
#define AGENT_ENGINE_SILENT_MS (6 * CONTAINER_REPORT_MS) /* a report is forgotten after this time */

struct agent_containers_result {
	size_t refused; /* the entries that a later report may add, if their service or bridge has appeared by then */
	const struct problem_list *problems; /* valid until the loop runs again */
	/* By the entry: it has no pods, but may still have a backend. Later reports must repeat it. */
	bool is_lingering[CONTAINER_ENTRIES_MAX];
};

/* -EPERM: discovery is off in the configuration | -ENOSPC: too many engines | -ENOMEM */
int agent_containers_report(struct agent *a, const struct container_report *report,
			    struct agent_containers_result *ret_result, struct err *e);

#endif
