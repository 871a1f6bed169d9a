/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* One edge's view and tables, with one service and a backend on each node. */
#ifndef TESTS_PLAN_EDGE_H
#define TESTS_PLAN_EDGE_H

#include <errno.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "bpf/abi/dp_hash.h"
#include "edge/plan/plan.h"

#define N 12
#define ROWS_MAX 1021

static const struct plan_sizes sizes = {
	.svcs = 4, .backends = 64, .nodes = 64, .rows = 20000, .pages = 8, .dirs = 8, .vips = 8};

struct edge { /* one edge's view and maps */
	struct route_node node[N];
	struct route_backend backend[N];
	bool has[N];
	struct model_service service;
	bool is_removed; /* the service, but not its backends */
	struct plan_state *s;
	struct dp_row mem[20000];
	struct dp_svc svc;
	uint64_t now_ms, back_ms;
	unsigned int shuffle; /* order in which plan and route see things */
	size_t last_ops;
	/* by name: 1 + number of the backend, 0 = none */
	uint32_t rows, owner[ROWS_MAX], prev[ROWS_MAX];
	uint32_t rows_was, owner_was[ROWS_MAX], prev_was[ROWS_MAX];
};

static inline void edge_init(struct edge *g, size_t n, unsigned int shuffle)
{
	memset(g, 0, sizeof(*g));
	g->shuffle = shuffle;
	g->now_ms = 1000000;
	g->service = (struct model_service){.name = "dns",
					    .vip_count = 1,
					    .port = {{IPPROTO_UDP, {53, 53}, 0}},
					    .port_count = 1};
	assert_int_equal(ip_parse("192.0.2.1", &g->service.vip[0]), 0);
	for (uint8_t i = 0; i < N; i++) {
		struct route_node *node = &g->node[i];
		struct route_backend *b = &g->backend[i];

		*node = (struct route_node){.id = {{(uint8_t)(1 + i * 19), 3, i}},
					    .state = GOSSIP_ALIVE,
					    .node = {.has_forwarder = true, .region = "fra"}};
		assert_int_equal(ip_parse("10.9.0.1", &node->node.mesh_addr), 0);
		node->node.mesh_addr.b[15] = (uint8_t)(i + 1);
		*b = (struct route_backend){
			.node_idx = i,
			.backend = {.service = "dns", .port = 53, .weight = 100, .token = i + 1u},
			.health = MODEL_HEALTH_PASSING};
		b->backend.is_checked = true;
		assert_int_equal(ip_parse("10.0.0.1", &b->backend.addr), 0);
		g->has[i] = i < n;
	}
	assert_int_equal(plan_state_new(&sizes, &g->s), 0);
}

/* 1 + number of the backend that has an index; 0 = none has. */
static inline void who_is_who(const struct edge *g, uint32_t who[64])
{
	memset(who, 0, 64 * sizeof(*who));
	for (uint32_t i = 0; i < N; i++) {
		char key[MODEL_KEY_MAX];

		route_backend_key(&g->backend[i], key);
		who[plan_backend_idx(g->s, &g->node[g->backend[i].node_idx].id, key)] = 1 + i;
	}
	who[0] = 0;
}

static inline void see(const struct edge *g, struct route_backend *backend,
		       struct route_view *ret_view)
{
	*ret_view = (struct route_view){.node = g->node,
					.node_count = N,
					.service = &g->service,
					.service_count = !g->is_removed,
					.backend = backend,
					.back_ms = g->back_ms,
					.region = "fra"};
	for (size_t i = 0; i < N; i++)
		if (g->has[(i * 5 + g->shuffle) % N])
			backend[ret_view->backend_count++] = g->backend[(i * 5 + g->shuffle) % N];
}

/* Compute, diff, apply; what the rows say by name. */
static inline void step(struct edge *g, uint64_t after_ms)
{
	struct route_backend backend[N];
	struct plan_list l = {0};
	struct route_plan *routes;
	struct route_view view;
	uint32_t who[64];
	struct err e;

	g->now_ms += after_ms;
	see(g, backend, &view);
	assert_int_equal(route_compute(&view, &routes), 0);
	if (plan_diff(g->s, &view, routes, &g->node[0].id, g->now_ms, &l, &e))
		fail_msg("%s", e.text);
	g->last_ops = l.op_count;
	for (size_t i = 0; i < l.op_count; i++) {
		if (l.op[i].kind == PLAN_ROWS)
			memcpy(g->mem + l.op[i].idx, l.op[i].arg.rows,
			       l.op[i].count * sizeof(struct dp_row));
		if (l.op[i].kind == PLAN_SVC)
			g->svc = l.op[i].arg.svc;
	}
	plan_list_clear(&l);
	route_free(routes);
	g->rows_was = g->rows;
	memcpy(g->owner_was, g->owner, sizeof(g->owner));
	memcpy(g->prev_was, g->prev, sizeof(g->prev));
	g->rows = g->is_removed ? 0 : g->svc.rows;
	assert_true(g->rows <= ROWS_MAX);
	who_is_who(g, who);
	for (uint32_t i = 0; i < g->rows; i++) {
		const struct dp_row *row = &g->mem[DP_TABLE_OFFSET(g->svc.table) + i];

		if (row->owner >= 64 || row->prev >= 64) {
			fail_msg("row %u names an unknown backend", i);
			return;
		}
		g->owner[i] = who[row->owner];
		g->prev[i] = who[row->prev];
		assert_int_not_equal(g->owner[i], 0);
		assert_true(!row->prev || g->prev[i]);
		assert_int_not_equal(g->owner[i], g->prev[i]);
	}
}

static inline uint32_t moved(const struct edge *g)
{
	uint32_t n = 0;

	assert_int_equal(g->rows, g->rows_was);
	for (uint32_t i = 0; i < g->rows; i++)
		n += g->owner[i] != g->owner_was[i];
	return n;
}

static inline uint32_t remembered(const struct edge *g)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < g->rows; i++)
		n += g->prev[i] != 0;
	return n;
}

/* Each row that moved names its owner until now, and no other row anything. */
static inline void check_all_named(const struct edge *g)
{
	for (uint32_t i = 0; i < g->rows; i++)
		assert_int_equal(g->prev[i], g->owner[i] == g->owner_was[i] ? 0 : g->owner_was[i]);
}

static inline void settle(struct edge *g)
{
	step(g, PLAN_PREV_MS + 1000);
	step(g, PLAN_REST_MS);
	assert_int_equal(remembered(g), 0);
}

static inline void restart(struct edge *g)
{
	static struct dp_node node[64];
	static uint64_t backend[64];
	static struct dp_svc svc[4];
	static uint32_t dir[8 * 256], page[8 * 256], slot[DP_VIP_SLOTS];
	static struct dp_vip vip[8];
	struct plan_image image = {.sizes = sizes,
				   .node = node,
				   .backend = backend,
				   .svc = svc,
				   .row = g->mem,
				   .portdir = dir,
				   .portpage = page,
				   .vip = vip,
				   .vipslot = slot};
	struct route_backend seen[N];
	struct route_view view;

	memset(node, 0, sizeof(node));
	memset(backend, 0, sizeof(backend));
	memset(svc, 0, sizeof(svc));
	see(g, seen, &view);
	for (size_t i = 0; i < N; i++) {
		uint32_t node_idx = plan_node_idx(g->s, &g->node[i].id), idx;
		char key[MODEL_KEY_MAX];

		node[node_idx] = (struct dp_node){.state = DP_NODE_UP,
						  .node_num = plan_node_num(&g->node[i].id)};
		memcpy(node[node_idx].addr, g->node[i].node.mesh_addr.b, 16);
		route_backend_key(&g->backend[i], key);
		idx = plan_backend_idx(g->s, &g->node[i].id, key);
		if (idx)
			backend[idx] = DP_BE_WORD(DP_BE_UP, node_idx, g->backend[i].backend.token);
	}
	svc[plan_svc_idx(g->s, "dns", 4, (struct ip_port_range){0})] = g->svc;
	plan_state_free(g->s);
	assert_int_equal(plan_state_new(&sizes, &g->s), 0);
	assert_int_equal(plan_adopt(g->s, &image, &view, g->now_ms), 0);
}

#endif
