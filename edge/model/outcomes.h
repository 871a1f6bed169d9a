/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/outcomes.h - what became of a backend's new flows. PURE. */
#ifndef EDGE_MODEL_OUTCOMES_H
#define EDGE_MODEL_OUTCOMES_H

#include <stddef.h>
#include <stdint.h>

#include "bpf/abi/dp_abi.h"

struct model_outcomes {
	uint64_t flows, answered, refused;  /* the remaining flows are unanswered */
	uint64_t confirmed;		    /* completed TCP handshakes */
	uint64_t replies[DP_REPLY_BUCKETS]; /* a sample of the reply times */
};

/* Adds what the BPF programs have counted between two readings. answered + refused never exceeds flows. */
void model_outcomes_count(struct model_outcomes *sum, const struct dp_outcomes *before,
			  const struct dp_outcomes *now);
void model_outcomes_add(struct model_outcomes *sum, const struct model_outcomes *more);
struct model_outcomes model_outcomes_since(const struct model_outcomes *now,
					   const struct model_outcomes *before);
/* The upper bound of a bucket. */
uint32_t model_reply_bucket_us(size_t bucket);
/* The time within which pct percent of the replies came, interpolated inside its bucket. 0: there was no reply. */
uint32_t model_reply_quantile_us(const struct model_outcomes *o, unsigned pct);

#endif
