/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/removal.h - the value of a removal record (RECORD_KIND_REMOVAL). Pure.
 *
 * Layout  {"a": author, "r": reason, "k": bin 32: WireGuard key, "m": bin 16: first mesh address}
 *         "k" and "m" are optional. With them, the machine stays out when it comes back under a new node id.
 */
#ifndef EDGE_MODEL_REMOVAL_H
#define EDGE_MODEL_REMOVAL_H

#include "edge/base/ip.h"

struct model_removal { /* a field that is zero is absent */
	uint8_t wg_pub[32];
	struct ip_addr mesh_addr;
};

/* author and reason may be NULL. Returns the length, or -EMSGSIZE. */
int model_removal_encode(const struct model_removal *removal, const char *author,
			 const char *reason, uint8_t *buf, size_t cap);
/* Unknown keys are skipped. -EBADMSG. */
int model_removal_decode(const uint8_t *buf, size_t len, struct model_removal *ret_removal);

#endif
