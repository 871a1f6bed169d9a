/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/health.h - decides the health of one of this node's backends. PURE.
 *
 * Every source of facts only reports. The first of these that has a fault decides: the backend's presence, its container's engine,
 * its health check, and the traffic of its ports.
 */
#ifndef EDGE_VERDICT_HEALTH_H
#define EDGE_VERDICT_HEALTH_H

#include "edge/verdict/port.h"

/* The other backends of the same service, family and ports, unless they are drained or their node is down. */
struct verdict_siblings {
	uint32_t count;
	uint32_t usable;  /* healthy, and without a fault */
	uint32_t ejected; /* for a fault of a port */
	bool has_drained; /* which the numbers leave out */
	bool are_unheard; /* edged has just started */
};

struct verdict_facts {
	enum fault absence;	 /* FAULT_NONE, or a fault with MODEL_CAUSE_GONE */
	bool is_check_ambiguous; /* another container at the same address could answer the check */
	enum model_container_health engine;
	bool has_check;
	enum model_health_state checked;
	bool is_check_queued;	/* the check only waits behind clients that are being served */
	bool is_check_examined; /* the check's port is, so it is not known yet where packets stop */
	bool wants_candidate;	/* one of its ports does */
	float flows_per_s;	/* new ones, on all ports */
	uint8_t yield_pct;	/* at present */
	const struct verdict_port *port; /* one with a fault, or NULL */
	/* The remaining facts are needed only with a port in doubt. */
	struct verdict_siblings siblings;
	uint32_t eject_pct; /* the policy, 0 = not set */
	bool is_out;	    /* at present */
};

/* Why a backend with a fault stays in use. */
enum verdict_stay {
	VERDICT_STAY_NOT,
	VERDICT_STAY_LAST,
	VERDICT_STAY_ALIKE, /* no sibling is known to do better */
	VERDICT_STAY_LIMIT, /* the policy `eject` */
	VERDICT_STAY_TRIAL,
};

struct verdict {
	enum model_health_state state;
	enum model_health_cause cause;
	enum fault fault;
	enum verdict_stay stay;
	uint8_t trial_pct; /* of its weight, with VERDICT_STAY_TRIAL */
	uint8_t yield_pct; /* edge/route/yield.h */
};

struct verdict verdict_health(const struct verdict_facts *f, uint64_t now_ms);

#endif
