/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/discovery/report.h - how edgelabels and edgekube talk to edged. */
#ifndef CMD_DISCOVERY_REPORT_H
#define CMD_DISCOVERY_REPORT_H

#include <jansson.h>

#include "cmd/rpc/args.h"
#include "edge/model/container.h"

/* Calls one method, and returns its result as a new reference. NULL: e says why not. */
json_t *discovery_call(const char *control, const char *method, const struct ctl_args *args,
		       struct err *e);
/* The same for the method containers.report. */
json_t *discovery_report(const char *control, const struct container_report *report, struct err *e);
/* The same for the output of ctl_containers_pack(). */
json_t *discovery_report_packed(const char *control, const msgpack_sbuffer *items, struct err *e);
/* Does the text differ from the last one? It is then remembered, so that an error is logged once. */
bool discovery_is_news(char last[CONTAINER_TEXT_MAX], const char *text);

#endif
