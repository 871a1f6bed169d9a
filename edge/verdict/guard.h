/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/guard.h - decides whether a change has harmed a service. Pure.
 *
 * Traffic rises and falls by itself, so the rules ask for evidence that clients still come and fail. Only if a change can hide such
 * clients does a fall count alone. docs/how-to/guard.md lists the rules.
 */
#ifndef EDGE_VERDICT_GUARD_H
#define EDGE_VERDICT_GUARD_H

#include <stdbool.h>
#include <stddef.h>

#define GUARD_STREAK_STEPS 3 /* harm must last so long, because a handover may lose a few flows */
#define GUARD_ONSET_STEPS 2  /* the first step may still contain traffic from before the change */
#define GUARD_SLOW_CLASSES 8
#define GUARD_SLOW_US(class) (24576u << (class)) /* a busy machine causes shorter delays */

enum guard_count {
	GUARD_SECONDS,
	GUARD_FLOWS,	/* new flows at workers */
	GUARD_ANSWERED, /* those with any answer, which a forged SYN gets too */
	GUARD_SERVED,
	GUARD_REFUSED,
	GUARD_UNROUTED, /* new flows for which an edge had no backend */
	GUARD_PASSED,	/* packets at edges */
	GUARD_FLOOD,	/* those far above the usual rate */
	GUARD_LIMITED,	/* packets that a limit or filter dropped */
	GUARD_TIMED,	/* replies */
	GUARD_SLOW,	/* plus a class: those slower than GUARD_SLOW_US() */
	GUARD_COUNTS = GUARD_SLOW + GUARD_SLOW_CLASSES
};
struct guard_counts {
	double n[GUARD_COUNTS];
};
void verdict_guard_add(struct guard_counts *sum, const struct guard_counts *more, double factor);

/* What the records say about a service. */
struct guard_state {
	unsigned int vips;
	unsigned int announced; /* VIPs that have an announcing edge and a usable backend */
	unsigned int failing;	/* backends */
};

struct guard_facts {
	struct guard_counts whole; /* of all regions, before the change */
	struct guard_state before, now;
	unsigned int ongoing, finished; /* flows on the addresses and ports that it has removed */
	double limit_pps;      /* the lowest new limit; 0 if a new rule drops at any rate */
	bool has_new_backends; /* the change has added or altered a backend, or its ports */
	bool has_new_limits;   /* or filters, other than bans */
	bool has_new_bans;     /* of single clients */
	bool has_lost_address; /* or port, and some node cannot tell whether it had clients */
	bool has_blind_edge;   /* its release counts no drops */
};

enum guard_harm {
	GUARD_HARMLESS,
	GUARD_HARM_REMOVED,  /* the figures are flows */
	GUARD_HARM_OFF_AIR,  /* guard_state.announced */
	GUARD_HARM_BACKENDS, /* guard_state.failing */
	GUARD_HARM_DROPPED,  /* percent of the packets */
	GUARD_HARM_REFUSED,  /* percent of the flows */
	GUARD_HARM_UNSERVED, /* likewise */
	GUARD_HARM_SLOW,     /* percent of the replies */
	GUARD_HARM_VANISHED, /* packets, or else flows, a second */
	GUARD_HARMS
};
struct guard_verdict {
	enum guard_harm harm;
	double before, after;
};

/* A service's traffic in one region, or in all. The caller sets the first two members, and zeroes the others. */
struct guard_record {
	struct guard_counts before;
	bool is_region;
	struct guard_counts after;
	unsigned int steps;
	struct guard_streak {
		struct guard_counts sum;
		unsigned int steps; /* that were worse than before */
		bool is_late;	    /* the service has been well since the onset */
	} streak[GUARD_HARMS];
};

/* Adds the counts of one step, in which every node has reported. */
struct guard_verdict verdict_guard(struct guard_record *r, const struct guard_facts *f,
				   const struct guard_counts *step);
/* Do these flows show that an address or port has clients? */
bool verdict_guard_is_used(unsigned int ongoing, unsigned int finished);
/* Was there enough traffic, before and after the change, to notice an outage? */
bool verdict_guard_has_traffic(const struct guard_record *r);

#endif
