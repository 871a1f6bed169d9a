/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/traffic_report.h"

#include <errno.h>

#include "edge/model/fields.h"

/* The keys differ from those of all other direct messages, so that no reader mistakes a report for one of them. */
int traffic_report_encode(const struct traffic_report *report, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 4);
	model_pack_key_uint(&p, "tk", report->kind);
	model_pack_key_text(&p, "tn", report->name);
	model_pack_key_uint(&p, "tt", report->span_ms);
	if (report->kind == TRAFFIC_BYPASS)
		model_pack_key_text(&p, "tr", report->relay);
	else
		model_pack_key_uint(&p, "tp", report->packets);
	return model_pack_end(&p);
}

int traffic_report_read(struct mp_reader *r, struct traffic_report *ret_report)
{
	struct traffic_report report = {0};
	const struct model_field fields[] = {
		MODEL_UINT("tk", report.kind, UINT32_MAX, MODEL_REQUIRED),
		MODEL_TEXT("tn", report.name, MODEL_REQUIRED),
		MODEL_UINT("tt", report.span_ms, UINT32_MAX, MODEL_REQUIRED),
		MODEL_UINT("tp", report.packets, UINT64_MAX),
		MODEL_TEXT("tr", report.relay),
		{0},
	};

	if (model_read_fields(r, fields) || model_name_check(report.name) || !report.span_ms)
		return -EBADMSG;
	if (report.kind == TRAFFIC_BYPASS && model_name_check(report.relay))
		return -EBADMSG;
	*ret_report = report;
	return 0;
}
