/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* One service with backends in three regions, for tests of its lookup table. */
#ifndef TESTS_UNIT_EDGE_ROUTE_TIERS_H
#define TESTS_UNIT_EDGE_ROUTE_TIERS_H

#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "bpf/abi/dp_abi.h"
#include "edge/route/contact.h"

#define PER_TIER 10
#define TIERS 3
#define ALL (PER_TIER * TIERS)

static const char *const regions[TIERS] = {"fra", "ams", "nyc"};

struct world {
	struct route_node node[ALL];
	struct model_service service;
	struct route_backend backend[ALL];
	struct route_view view;
};

/* Ten backends of weight 100 in each of three regions; of region k only usable[k] pass. */
static inline void build(struct world *w, uint8_t spill_pct, const size_t usable[TIERS])
{
	*w = (struct world){0};
	for (size_t i = 0; i < ALL; i++) {
		struct route_node *n = &w->node[i];
		struct route_backend *b = &w->backend[i];

		*n = (struct route_node){.id = {{(uint8_t)(i + 1), 9}},
					 .node = {.has_forwarder = true, .is_worker = true},
					 .state = GOSSIP_ALIVE};
		snprintf(n->node.region, sizeof(n->node.region), "%s", regions[i / PER_TIER]);
		*b = (struct route_backend){.node_idx = i,
					    .health = i % PER_TIER < usable[i / PER_TIER]
							      ? MODEL_HEALTH_PASSING
							      : MODEL_HEALTH_FAILING};
		snprintf(b->backend.service, sizeof(b->backend.service), "dns");
		assert_int_equal(ip_parse("10.0.0.1", &b->backend.addr), 0);
		b->backend.port = 53;
		b->backend.weight = 100;
		b->backend.is_checked = true;
	}
	snprintf(w->service.name, sizeof(w->service.name), "dns");
	assert_int_equal(ip_parse("192.0.2.53", &w->service.vip[0]), 0);
	w->service.vip_count = 1;
	w->service.port[0] = (struct model_port){IPPROTO_UDP, {53, 53}, 0};
	w->service.port_count = 1;
	w->service.policy.spill_pct = spill_pct;
	w->view = (struct route_view){.node = w->node,
				      .node_count = ALL,
				      .service = &w->service,
				      .service_count = 1,
				      .backend = w->backend,
				      .backend_count = ALL,
				      .region = "fra",
				      .order = {"ams", "nyc"},
				      .order_count = 2};
}

/* Rows of each tier, in percent of all, rounded. */
static inline void rows(const struct world *w, unsigned ret_pct[TIERS])
{
	size_t count[TIERS] = {0};
	struct route_plan *p;

	assert_int_equal(route_compute(&w->view, &p), 0);
	assert_int_equal(p->entry_count, 1);
	for (uint32_t r = 0; r < p->entry[0].row_count; r++)
		count[route_row(&p->entry[0], r) / PER_TIER]++;
	for (size_t k = 0; k < TIERS; k++)
		ret_pct[k] = p->entry[0].row_count
				     ? (unsigned)((100 * count[k] + p->entry[0].row_count / 2) /
						  p->entry[0].row_count)
				     : 0;
	route_free(p);
}

static inline void expect_tiers(const struct world *w, const unsigned want[TIERS])
{
	unsigned pct[TIERS];

	rows(w, pct);
	for (size_t k = 0; k < TIERS; k++)
		if (pct[k] + 1 < want[k] || pct[k] > want[k] + 1)
			fail_msg("got %u %u %u, want %u %u %u", pct[0], pct[1], pct[2], want[0],
				 want[1], want[2]);
}

static inline void expect_use(const struct world *w, size_t backend_idx, const char *want)
{
	char text[ROUTE_USE_TEXT_MAX] = "";
	struct route_plan *p;

	assert_int_equal(route_compute(&w->view, &p), 0);
	for (size_t i = 0; i < p->entry->choice_count; i++)
		if (p->entry->choice[i].backend_idx == backend_idx)
			route_use_text(&w->view, p->entry, &p->entry->choice[i], text);
	route_free(p);
	assert_string_equal(text, want);
}

#endif
