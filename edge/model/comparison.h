/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/comparison.h - what sibling backends tell each other while one of them is in doubt. PURE.
 *
 * Health records and region summaries carry it. Ports are numbered in the order of dp_local.range_lo.
 */
#ifndef EDGE_MODEL_COMPARISON_H
#define EDGE_MODEL_COMPARISON_H

#include "edge/base/ip.h"

/* A backend on trial asks for this while one of its new flows waits for a reply. */
#define MODEL_YIELD_WAITING_PCT 99

struct model_comparison {
	bool is_doubted;   /* its flows go unserved, so its siblings fill in the last group */
	bool is_faulty;	   /* its traffic shows a fault */
	uint8_t yield_pct; /* of its new flows are to go to the next candidate: edge/route/yield.h */

	bool is_selecting;	/* it serves some new flows, and its limit hands over the others */
	bool is_exporting;	/* its region sends a part of its clients' flows to other regions */
	uint16_t serving_ports; /* a bit for each port that answers clients */
	uint16_t prompt_ports;	/* likewise, if it has ever served one promptly */
	uint16_t port_offset;	/* that `client` asked for, from the backend's lowest port */
	struct ip_addr client;	/* that it has served; zero = none */
	/* Four bits for each port: the served share of all new flows, and of those from other regions' edges.
	 * A port with a new fault has its former share here. */
	uint64_t shares, import_shares;
};

/* A share is between 0 and 1, or negative if it is unknown. */
float model_served_share(uint64_t shares, size_t port_idx);
/* Returns the changed shares. It ignores a small change, which is not worth a new record. */
uint64_t model_served_shares_with(uint64_t shares, size_t port_idx, float share);
bool model_comparison_equal(const struct model_comparison *a, const struct model_comparison *b);

/* The keys are part of the caller's map. */
struct model_packer;
unsigned model_comparison_key_count(const struct model_comparison *c);
void model_comparison_pack(struct model_packer *p, const struct model_comparison *c);
#define MODEL_COMPARISON_FIELDS(c)                                                                 \
	MODEL_ADDR("a", (c).client), MODEL_UINT("o", (c).port_offset, UINT16_MAX),                 \
		MODEL_BOOL("d", (c).is_doubted), MODEL_UINT("v", (c).serving_ports, UINT16_MAX),   \
		MODEL_BOOL("x", (c).is_faulty), MODEL_UINT("y", (c).yield_pct, 99),                \
		MODEL_UINT("r", (c).prompt_ports, UINT16_MAX), MODEL_BOOL("l", (c).is_selecting),  \
		MODEL_BOOL("ex", (c).is_exporting), MODEL_UINT("h", (c).shares, UINT64_MAX),       \
		MODEL_UINT("m", (c).import_shares, UINT64_MAX)

#endif
