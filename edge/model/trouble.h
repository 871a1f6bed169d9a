/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/trouble.h - what a node says is wrong with itself, so that `status` names it on every node. PURE.
 *
 * Layout    docs/design/wire-format.md, record values, kind 6
 * Records   each problem has the record "trouble/SLOT". The record "trouble" counts the slots, and repeats the two worst
 *           problems for older releases
 * Life      the record counts for the start of edged that wrote it: a build that doesn't know the kind restates it unread
 * Errors    0 | -EBADMSG | -EMSGSIZE
 */
#ifndef EDGE_MODEL_TROUBLE_H
#define EDGE_MODEL_TROUBLE_H

#include "bpf/abi/dp_abi.h"
#include "edge/model/model.h"
#include "edge/model/problem.h"

#define MODEL_TROUBLE_KEY "trouble"
#define MODEL_TROUBLE_TEXT_MAX 240 /* with the NUL */
#define MODEL_TROUBLES_MAX 2	   /* three don't fit a record */

struct model_trouble {
	uint64_t boot_nonce;
	char text[MODEL_TROUBLES_MAX][MODEL_TROUBLE_TEXT_MAX]; /* the worst ones */
	enum problem
		problem[MODEL_TROUBLES_MAX]; /* PROBLEM_OTHER if the id is missing or unknown */
	uint32_t count, left_out;
	uint32_t slots; /* every slot in use is below this number; 0 from an older release */
};
int model_trouble_encode(const struct model_trouble *t, uint8_t *buf, size_t cap); /* the length */
int model_trouble_decode(const uint8_t *buf, size_t len, struct model_trouble *ret_trouble);

int model_problem_encode(const struct problem_entry *e, uint64_t boot_nonce, uint8_t *buf,
			 size_t cap); /* the length */
int model_problem_decode(const uint8_t *buf, size_t len, struct problem_entry *ret_entry,
			 uint64_t *ret_boot_nonce);

/* The record "limits" of the same kind: the node's dp_host.limit. */
#define MODEL_LIMITS_KEY "limits"
int model_limits_encode(const uint32_t limit[DP_TABLES], uint8_t *buf, size_t cap); /* the length */
int model_limits_decode(const uint8_t *buf, size_t len, uint32_t limit[DP_TABLES]);

#endif
