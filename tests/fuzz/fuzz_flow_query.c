/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Queries for flow counts, their replies, and outcome and traffic reports. What is decoded must fit a direct message, and decode to the same again. */
#include <stdlib.h>
#include <string.h>

#include "edge/model/flow_query.h"
#include "edge/model/outcome_report.h"
#include "edge/model/traffic_report.h"
#include "gossip/transport/loop.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t first[GOSSIP_DIRECT_MAX], second[GOSSIP_DIRECT_MAX];
	struct flow_message m;
	struct outcome_report report;
	struct traffic_report traffic;
	struct mp_reader r;
	int len;

	mp_reader_init(&r, data, size);
	while (!outcome_report_read(&r, &report))
		if (outcome_report_encode(&report, first, sizeof(first)) < 0)
			abort();
	mp_reader_init(&r, data, size);
	while (!traffic_report_read(&r, &traffic))
		if (traffic_report_encode(&traffic, first, sizeof(first)) < 0)
			abort();
	if (flow_message_decode(data, size, &m))
		return 0;
	len = flow_message_encode(&m, first, sizeof(first));
	if (len < 0 || flow_message_decode(first, (size_t)len, &m) ||
	    flow_message_encode(&m, second, sizeof(second)) != len ||
	    memcmp(first, second, (size_t)len) != 0)
		abort();
	return 0;
}
