/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/edge/quic_ids.h - computes the QUIC ids of all backends of a view. */
#ifndef TESTS_UNIT_EDGE_QUIC_IDS_H
#define TESTS_UNIT_EDGE_QUIC_IDS_H

#include <errno.h>
#include <stdlib.h>

#include "edge/route/quic_id.h"

static inline int quic_ids(const struct route_view *view, uint32_t *ret_id)
{
	size_t *idx = calloc(view->backend_count + 1, sizeof(*idx));
	int rc;

	for (size_t i = 0; idx && i < view->backend_count; i++)
		idx[i] = i;
	rc = idx ? quic_ids_of(view, idx, view->backend_count, ret_id) : -ENOMEM;
	free(idx);
	return rc;
}

#endif
