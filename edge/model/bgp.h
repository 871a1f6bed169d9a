/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/bgp.h - an edge's BGP sessions and exported routes: the record "bgp" of MODEL_KIND_TROUBLE. PURE.
 *
 * Runs      one record describes thousands of VIPs, as runs of consecutive VIPs with the same result
 * Life      an older release restates the record unread, so it counts only beside a node record of the same version
 * Errors    0 | -EBADMSG | -EMSGSIZE
 */
#ifndef EDGE_MODEL_BGP_H
#define EDGE_MODEL_BGP_H

#include "edge/base/bgp.h"
#include "edge/model/model.h"

#define MODEL_BGP_KEY "bgp"

/* A result from EXPORT_ANNOUNCED to 128 is the length of the exported route. */
enum model_export {
	EXPORT_UNKNOWN,
	EXPORT_WITHDRAWN, /* on purpose */
	EXPORT_MISSING,
	EXPORT_ANNOUNCED,
};

struct model_bgp {
	char version[EDGE_VERSION_BYTES];
	struct bgp_daemon daemon;
	bool is_used; /* the daemon has been seen to handle VIPs, perhaps before a reboot */
	bool has_lost_session; /* for some seconds */
	uint32_t missing_count;
	struct ip_addr first_missing;
	size_t runs_bytes;
	uint8_t runs[340];
};

/* A run, and the position after it. Starts zeroed. */
struct model_bgp_run {
	struct ip_addr first, last;
	uint8_t result;
	size_t end;
};

/* Appends a run after the one in `at`. A run without room is left out, so its VIPs are unknown. */
void model_bgp_append(struct model_bgp *b, struct model_bgp_run *at,
		      const struct model_bgp_run *run);
/* The result for a VIP. Calls with the same `at` must have ascending VIPs. */
uint8_t model_bgp_result(const struct model_bgp *b, struct model_bgp_run *at,
			 const struct ip_addr *vip);
int model_bgp_encode(const struct model_bgp *b, uint8_t *buf, size_t cap); /* the length */
int model_bgp_decode(const uint8_t *buf, size_t len, struct model_bgp *ret_bgp);

#endif
