/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/monitor/view.h - what the status page shows, from what edged says: /status.json. PURE.
 *
 * view  {cluster, self, region, version, problems, problem_list, store, forwarder, loop, nodes, regions, overview, services, backends,
 *        more: {nodes, services, backends: that are left out}, reach, stats: {now_ms, is_forwarding, text, reasons, services, backends}}
 * Fields are those of docs/reference/json.md, *Control socket*; those that are nil, false, 0 or "" are left out, and so are those that the
 * page does not show; `flows` is left out only if it is unknown. What needs a look comes first, so that it is not what a limit leaves out.
 */
#ifndef CMD_MONITOR_VIEW_H
#define CMD_MONITOR_VIEW_H

#include <jansson.h>

#define VIEW_NODES 2000
#define VIEW_SERVICES 1000
#define VIEW_BACKENDS 2000

/* New reference; NULL = out of memory. */
json_t *view_make(const json_t *status, const json_t *stats, const json_t *reach);

#endif
