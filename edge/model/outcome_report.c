/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/outcome_report.h"

#include <errno.h>

#include "edge/model/fields.h"

int outcome_report_encode(const struct outcome_report *report, uint8_t *buf, size_t cap)
{
	size_t buckets = DP_REPLY_BUCKETS;
	struct model_packer p;

	while (buckets && !report->added.replies[buckets - 1])
		buckets--;
	model_pack_begin(&p, buf, cap, report->token == DP_TOKEN_NONE ? 10 : 8);
	model_pack_key_text(&p, "s", report->service);
	model_pack_key_uint(&p, "b", report->token);
	model_pack_key_uint(&p, "f", report->added.flows);
	model_pack_key_uint(&p, "y", report->added.answered);
	model_pack_key_uint(&p, "n", report->added.refused);
	model_pack_key_uint(&p, "u", (uint32_t)report->added.unserved);
	if (report->token == DP_TOKEN_NONE) {
		model_pack_key_uint(&p, "p", report->packets.passed);
		model_pack_key_uint(&p, "l", report->packets.limited);
		model_pack_key_uint(&p, "x", report->packets.flood);
	} else {
		model_pack_key_uint(&p, "o", (uint32_t)report->added.half_open);
	}
	model_pack_key_array(&p, "h", buckets);
	for (size_t i = 0; i < buckets; i++)
		msgpack_pack_uint64(&p.pk, report->added.replies[i]);
	return model_pack_end(&p);
}

static int read_replies(struct mp_reader *r, void *to)
{
	struct model_outcomes *added = to;
	size_t count;
	int rc = mp_read_array(r, DP_REPLY_BUCKETS, &count);

	for (size_t i = 0; !rc && i < count; i++)
		rc = mp_read_uint(r, UINT32_MAX, &added->replies[i]);
	return rc;
}

int outcome_report_read(struct mp_reader *r, struct outcome_report *ret_report)
{
	struct outcome_report report = {0};
	uint32_t unserved = 0, half_open = 0; /* in two's complement */
	const struct model_field fields[] = {
		MODEL_TEXT("s", report.service, MODEL_REQUIRED),
		MODEL_UINT("b", report.token, UINT32_MAX, MODEL_REQUIRED),
		MODEL_UINT("f", report.added.flows, UINT32_MAX),
		MODEL_UINT("y", report.added.answered, UINT32_MAX),
		MODEL_UINT("n", report.added.refused, UINT32_MAX),
		MODEL_UINT("u", unserved, UINT32_MAX),
		MODEL_UINT("o", half_open, UINT32_MAX),
		MODEL_UINT("p", report.packets.passed, UINT64_MAX),
		MODEL_UINT("l", report.packets.limited, UINT64_MAX),
		MODEL_UINT("x", report.packets.flood, UINT64_MAX),
		MODEL_OTHER("h", report.added, read_replies),
		{0},
	};

	if (model_read_fields(r, fields))
		return -EBADMSG;
	report.added.unserved = (int32_t)unserved;
	report.added.half_open = (int32_t)half_open;
	*ret_report = report;
	return 0;
}
