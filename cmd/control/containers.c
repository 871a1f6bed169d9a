/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* containers.report  {refused: the number of entries that should be reported again soon, problems: {container or Service: text},
 *                     lingering: {Service without pods that may still have a backend: true}}
 *
 * The method is not logged as a write, because it is repeated every few seconds. The agent logs what it changes.
 */
#include "edge/agent/containers.h"

#include <stdlib.h>

#include "cmd/control/internal.h"
#include "cmd/rpc/containers.h"

static void put_result(const struct container_report *report,
		       const struct agent_containers_result *result, struct ctl_out *o)
{
	const struct problem_list *problems = result->problems;

	ctl_key_uint(o, "refused", result->refused);
	ctl_key_map(o, "problems");
	for (size_t i = 0; i < problems->count; i++)
		ctl_key_text(o, problems->entry[i].item, problems->entry[i].text);
	ctl_end(o);
	ctl_key_map(o, "lingering");
	for (size_t i = 0; i < report->count; i++)
		if (result->is_lingering[i])
			ctl_key_bool(o, report->entry[i].container.name, true);
	ctl_end(o);
}

int ctl_containers_report(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	struct agent_containers_result result;
	struct container_report report;
	int rc = ctl_containers_read(a->items.bytes, a->items.len, &report, e);

	if (rc)
		return rc;
	rc = agent_containers_report(ctl_ask_config(ask)->agent, &report, &result, e);
	if (!rc) {
		put_result(&report, &result, ctl_ask_begin(ask));
		ctl_ask_end(ask);
	}
	free(report.entry);
	return rc;
}
