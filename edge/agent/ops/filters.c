/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Collects the filters of all services. */
#include <stdlib.h>

#include "edge/agent/agent.h"

const struct model_filter **agent_filters(const struct agent *a, size_t *ret_count)
{
	const struct model_filter **filter;
	const void *cursor = NULL;
	size_t count = 0;

	while (agent_filter_next(a, &cursor))
		count++;
	filter = calloc(count + 1, sizeof(struct model_filter *));
	cursor = NULL;
	for (size_t i = 0; filter && i < count; i++)
		filter[i] = agent_filter_next(a, &cursor);
	*ret_count = count;
	return filter;
}
