/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* containers.report  {refused: the number of entries that edgelabels should report again soon}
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
	size_t refused = 0;
	struct ctl_out *o;
	int rc = ctl_containers_read(a->items.bytes, a->items.len, &report, e);

	if (rc)
		return rc;
	rc = agent_containers_report(ctl_ask_config(ask)->agent, &report, &refused, e);
	free(report.entry);
	if (rc)
		return rc;
	o = ctl_ask_begin(ask);
	ctl_key_uint(o, "refused", refused);
	ctl_ask_end(ask);
	return 0;
}
