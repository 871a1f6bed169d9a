/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/queues.h - one look at the accept queues of the listeners that share a port. PURE. */
#ifndef EDGE_MODEL_QUEUES_H
#define EDGE_MODEL_QUEUES_H

#include <stdbool.h>
#include <stdint.h>

struct model_queues {
	uint64_t waiting; /* a bit for each socket that has a queue */
	uint32_t longest;
	bool has_idle;
	uint32_t socket_count;
};

#endif
