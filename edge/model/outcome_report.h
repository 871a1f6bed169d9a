/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/outcome_report.h - what a worker tells other nodes about the new outcomes of one backend. Pure.
 *
 * Layout    docs/design/wire-format.md, "Outcome reports"; unknown keys are skipped
 * Errors    the length or 0 | -EBADMSG | -EMSGSIZE
 */
#ifndef EDGE_MODEL_OUTCOME_REPORT_H
#define EDGE_MODEL_OUTCOME_REPORT_H

#include "edge/model/model.h"
#include "edge/model/outcomes.h"
#include "gossip/base/mp.h"

struct outcome_report {
	char service[MODEL_NAME_MAX];
	uint32_t token; /* DP_TOKEN_NONE: the sender is an edge that has dropped these flows */
	struct model_outcomes added; /* since the previous report; `confirmed` is not sent */
	struct outcome_packets {
		uint64_t passed, limited;
		uint64_t flood; /* the part of `passed` that is far above the usual rate */
	} packets;		/* of an edge */
};

int outcome_report_encode(const struct outcome_report *report, uint8_t *buf, size_t cap);
/* Reads the next report of a message. */
int outcome_report_read(struct mp_reader *r, struct outcome_report *ret_report);

#endif
