/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* containers.report  {refused: the number of entries that should be reported again soon, problems: {container or Service: text}}
 *
 * The method is not logged as a write, because it is repeated every few seconds. The agent logs what it changes.
 */
#include "edge/agent/containers.h"

#include <stdlib.h>

#include "cmd/control/internal.h"
#include "cmd/rpc/containers.h"

int ctl_containers_report(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	struct container_report report;
	const struct problem_list *problems;
	size_t refused = 0;
	struct ctl_out *o;
	int rc = ctl_containers_read(a->items.bytes, a->items.len, &report, e);

	if (rc)
		return rc;
	rc = agent_containers_report(ctl_ask_config(ask)->agent, &report, &refused, &problems, e);
	free(report.entry);
	if (rc)
		return rc;
	o = ctl_ask_begin(ask);
	ctl_key_uint(o, "refused", refused);
	ctl_key_map(o, "problems");
	for (size_t i = 0; i < problems->count; i++)
		ctl_key_text(o, problems->entry[i].item, problems->entry[i].text);
	ctl_end(o);
	ctl_ask_end(ask);
	return 0;
}
