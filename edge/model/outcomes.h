/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/outcomes.h - what became of a backend's new flows. PURE. */
#ifndef EDGE_MODEL_OUTCOMES_H
#define EDGE_MODEL_OUTCOMES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bpf/abi/dp_abi.h"

struct model_outcomes {
	uint64_t flows, answered, refused;  /* the remaining flows are unanswered */
	uint64_t confirmed;		    /* completed TCP handshakes */
	uint64_t replies[DP_REPLY_BUCKETS]; /* a sample of the reply times */
	/* The part of `answered` that only got a TCP handshake. A late reply lowers it, so a difference can be negative. */
	int64_t unserved;
	int64_t half_open; /* likewise, the part whose client has not completed the handshake */
	uint64_t
		answered_peak; /* of model_outcomes_answered(), for counters that must not decrease */
};

/* What a TCP port has done since the last reading, from enum dp_tally. */
struct model_connections {
	uint32_t accepted, served;
	int32_t abandoned;
	bool is_two_way; /* the application has replied promptly to a request before */
	bool is_hung;
};

/* The state of model_unserved_step() for one port. It starts zeroed. */
struct model_unserved {
	uint64_t since_ms; /* when the counts were last cleared */
	uint32_t waiting;  /* connections since the last served one that do not count as unserved */
	uint32_t presumed; /* connections that count as unserved, but have not been closed yet */
};

/* Adds what the BPF programs have counted between two readings. answered + refused never exceeds flows. */
void model_outcomes_count(struct model_outcomes *sum, const struct dp_outcomes *before,
			  const struct dp_outcomes *now);
/* Returns the change in a port's unserved connections. A request without a reply counts when its connection is closed, because
 * until then it may be a long poll. If the application hangs, all connections since the last served one count at once. */
int32_t model_unserved_step(struct model_unserved *u, const struct model_connections *c,
			    uint64_t now_ms);
/* Adds such changes. Call it after each model_outcomes_count() on a sum that is shown. */
void model_outcomes_count_unserved(struct model_outcomes *sum, int32_t change);
/* The answered flows, without the unserved connections. */
uint64_t model_outcomes_answered(const struct model_outcomes *o);
void model_outcomes_add(struct model_outcomes *sum, const struct model_outcomes *more);
struct model_outcomes model_outcomes_since(const struct model_outcomes *now,
					   const struct model_outcomes *before);
/* The upper bound of a bucket. */
uint32_t model_reply_bucket_us(size_t bucket);
/* The time within which pct percent of the replies came, interpolated inside its bucket. 0: there was no reply. */
uint32_t model_reply_quantile_us(const struct model_outcomes *o, unsigned pct);

#endif
