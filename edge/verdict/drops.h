/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/drops.h - decides whether a changed limit or filter drops most of the traffic that a service served. Pure.
 *
 * A limit that drops a flood still passes as much as the service usually serves, and a wrong limit passes much less.
 * Times are monotonic milliseconds, and never 0. A zeroed struct is a service without a history.
 */
#ifndef EDGE_VERDICT_DROPS_H
#define EDGE_VERDICT_DROPS_H

#include <stdbool.h>
#include <stdint.h>

#define DROPS_IDLE_MS 60000	 /* without packets for so long, a service has no traffic to lose */
#define DROPS_ACCEPTED_MS 600000 /* after this time, the change counts as deliberate */
#define DROPS_RATE_CLASSES 32

/* About one second of a service on one edge. */
struct drops_sample {
	double passed_pps, dropped_pps;
	double answered_share; /* of the flows that reached workers lately; 0 = one-way or unknown */
	bool has_new_rules;    /* a limit or filter has changed since the previous sample */
};

struct drops_rates {
	double passed_pps;  /* moving average of the samples in which packets passed */
	double dropped_pps; /* moving average */
	double peak_pps;    /* of all arriving packets; it decays */
};

struct drops_record {
	/* Samples by passed rate. Class 0 is idle, and class n begins at 2^(n-1) packets a second. */
	uint16_t history[DROPS_RATE_CLASSES];
	struct drops_rates recent, before_change;
	double served_pps; /* before the change, without floods */
	uint64_t passed_ms, changed_ms,
		loss_ms; /* the last of each; changed_ms 0 = no change is watched */
	uint32_t losses; /* samples that lost most of served_pps */
};

/* Adds the sample. True: the loss is a problem now. */
bool verdict_drops(struct drops_record *r, const struct drops_sample *s, uint64_t now_ms);
/* A rate far above the median is a flood, which hides only the usual traffic. Returns the rate without it. */
double verdict_without_flood(const struct drops_record *r, double pps);

#endif
