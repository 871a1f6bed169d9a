/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/fault.h - why a backend does not serve its clients. PURE. */
#ifndef EDGE_MODEL_FAULT_H
#define EDGE_MODEL_FAULT_H

#include "edge/model/model.h"
#include "edge/model/problem.h"

/* Health checks and the traffic judge repeated stalls by the same times. */
#define FAULT_RELAPSE_MS 15000u	  /* from the end of a stall until the next one is found */
#define FAULT_UNSTALLED_MS 10000u /* without a stall, before repeated ones count as over */

/* Health records carry these numbers, so a new fault goes last. */
enum fault {
	FAULT_NONE,
	FAULT_NO_WAY,
	FAULT_CONTAINER_STOPPED,
	FAULT_PROCESS_GONE,
	FAULT_PAUSED,
	FAULT_UNHEALTHY,
	FAULT_CHECK,
	/* The remaining faults are found in the traffic of one port. */
	FAULT_CLOSED,
	FAULT_WRONG_ADDRESS,
	FAULT_STALLED,
	FAULT_MUTE,
	FAULT_BLOCKED,
	FAULT_REJECTED,
	FAULT_SILENT,
	FAULT_NO_ROUTE,
	FAULT_BYPASS,
	FAULT_REPLY_LOST,
	FAULT_TARGET,
	FAULT_PARTIAL,
	FAULT_NODE_PORT,
	FAULT_UNDELIVERED,
	FAULT_NARROW_TUNNEL,
	FAULTS
};

struct fault_info {
	enum model_health_cause cause; /* the coarser kind that release 0.1 knows */
	enum problem_hop hop;
	const char *
		text; /* NULL: the check or the watch has the text. A port's name follows the text of its fault. */
	const char *fix; /* as in problem_table.h; NULL: that of the table */
};

/* An unknown number counts as FAULT_NONE. */
const struct fault_info *fault_info(unsigned fault);
bool fault_is_of_port(unsigned fault);
bool fault_is_refusal(unsigned fault);

#endif
