/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/monitor/metrics.h - what edged says, in Prometheus' text format. PURE.
 *
 * Names     docs/reference/metrics.md lists them (a test compares)
 * Limits    sums of the whole mesh are complete; of single services, backends and regions there are at most METRICS_SERVICES,
 *           METRICS_BACKENDS (of this node's region) and METRICS_REGIONS, and edge_metrics_left_out says how many more there are
 * Source    Prometheus' exposition formats, text format 0.0.4
 */
#ifndef CMD_MONITOR_METRICS_H
#define CMD_MONITOR_METRICS_H

#include <jansson.h>

#define METRICS_BACKENDS 256
#define METRICS_SERVICES METRICS_BACKENDS /* edged applies one limit to both */
#define METRICS_REGIONS 64

/* status, stats: results of these methods; what is missing in them is left out. The text is the caller's to free. -ENOMEM */
int metrics_text(const json_t *status, const json_t *stats, char **ret_text, size_t *ret_len);

#endif
