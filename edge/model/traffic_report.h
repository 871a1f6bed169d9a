/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/traffic_report.h - what a node tells other nodes about the packets that it has received from clients. Pure.
 *
 * Layout    docs/design/wire-format.md, "Outcome reports"; unknown keys are skipped
 * Errors    the length or 0 | -EBADMSG | -EMSGSIZE
 */
#ifndef EDGE_MODEL_TRAFFIC_REPORT_H
#define EDGE_MODEL_TRAFFIC_REPORT_H

#include "edge/model/model.h"
#include "gossip/base/mp.h"

/* These numbers are sent to other nodes, which skip unknown ones. */
enum traffic_kind {
	TRAFFIC_SERVED, /* the sender's backends of the service `name` got the packets */
	TRAFFIC_SENT,	/* the packets entered at the sender, for backends in the region `name` */
	TRAFFIC_BYPASS, /* the sender reaches a node of the region `name` through `relay` */
};

struct traffic_report {
	uint32_t kind; /* enum traffic_kind */
	char name[MODEL_NAME_MAX];
	char relay[MODEL_NAME_MAX];
	uint64_t packets;
	uint32_t span_ms; /* the time in which they were counted; never 0 */
};

int traffic_report_encode(const struct traffic_report *report, uint8_t *buf, size_t cap);
/* Reads the next report of a message. */
int traffic_report_read(struct mp_reader *r, struct traffic_report *ret_report);

#endif
