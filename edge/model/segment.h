/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/segment.h - the records from which the holders of a segment's VIPs are elected. PURE.
 *
 * Layout    docs/design/wire-format.md, record values, kinds 7 and 8
 * Life      a segment record counts only while the node's record has has_segment: a release that does not know the kind restates it
 *           unread
 * Errors    0 | -EBADMSG | -EMSGSIZE
 */
#ifndef EDGE_MODEL_SEGMENT_H
#define EDGE_MODEL_SEGMENT_H

#include "edge/model/model.h"

#define MODEL_SEGMENT_KEY "segment"

/* How well an edge can serve the VIPs of its segment. Lower is better. */
enum model_rank {
	MODEL_RANK_READY,
	MODEL_RANK_CUT,	   /* it reaches no backend of some service, or no gateway */
	MODEL_RANK_BROKEN, /* it cannot receive or forward clients' packets */
};

struct model_segment {
	char name[MODEL_NAME_MAX];
	uint8_t rank;	  /* enum model_rank; a later release may use higher numbers */
	bool is_floating; /* a hook moves the addresses */
	bool is_paused; /* it keeps its VIPs but takes none: a daemon is not ready, or its hook fails */
	bool has_gateway[2]; /* a working default route for IPv4, and for IPv6 */
};

/* An edge's record about one VIP, whose text is the key. The highest term belongs to the edge that took the VIP last. */
struct model_claim {
	uint32_t term; /* 0 = no claim */
	bool is_held;  /* false: the edge has released the VIP */
};

/* The encoders return the length. */
int model_segment_encode(const struct model_segment *s, uint8_t *buf, size_t cap);
int model_segment_decode(const uint8_t *buf, size_t len, struct model_segment *ret_segment);
int model_claim_encode(const struct model_claim *c, uint8_t *buf, size_t cap);
int model_claim_decode(const uint8_t *buf, size_t len, struct model_claim *ret_claim);

#endif
