/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Would more services, or backends, find room in the maps? */
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "edge/plan/internal.h"

struct room_kind {
	enum plan_pool_kind pool;
	enum plan_rest_kind rest;
	const char *what, *key; /* of [forwarder] */
};
static const struct room_kind kinds[] = {
	{POOL_SVC, REST_SVC, "services (one per address family)", "services"},
	{POOL_VIP, REST_VIP, "VIPs", "services"},
	{POOL_DIR, REST_DIR, "VIPs (one per protocol)", "services"},
	{POOL_PAGE, REST_PAGE, "groups of 256 ports", "pages"},
};

/* What rests is free in a second. */
static uint32_t room_of(const struct plan_state *s, const struct room_kind *k)
{
	const struct plan_pool *p = &s->pool[k->pool];
	uint32_t n = p->cap - p->high + (uint32_t)p->count;

	for (size_t i = 0; i < s->rest_count; i++)
		n += s->rest[i].kind == k->rest;
	return n;
}

static int check_room(const struct plan_state *s, const struct room_kind *k, uint32_t room,
		      uint32_t takes, struct err *e)
{
	if (takes <= room)
		return 0;
	return err_set(
		e, -ENOSPC,
		"no room for %s: %u of %u left, %u needed: raise %s in [forwarder] of all edges",
		k->what, room, s->pool[k->pool].cap - 1, takes, k->key);
}

/* By the view: some of its backends may wait for an index that rests. */
int plan_room_backends(const struct plan_state *s, const struct route_view *view, uint32_t count,
		       struct err *e)
{
	static const struct room_kind backends = {POOL_BACKEND, REST_BACKEND, "backends",
						  "backends"};
	uint32_t all = s->pool[POOL_BACKEND].cap - 1;

	return check_room(s, &backends,
			  view->backend_count < all ? all - (uint32_t)view->backend_count : 0,
			  count, e);
}

struct use { /* a VIP, and who wants it */
	const struct ip_addr *vip;
	const struct model_service *svc;
};

static int use_order(const void *a, const void *b)
{
	const struct use *x = a, *y = b;

	return memcmp(x->vip, y->vip, sizeof(*x->vip));
}

/* Of one VIP, for all that want it. */
static uint32_t new_pages(const struct plan_state *s, const struct use *use, size_t count,
			  enum plan_dir which, uint8_t proto)
{
	const struct ip_addr *vip = use->vip;
	bool is_in[256] = {false};
	uint32_t n = 0;

	for (size_t u = 0; u < count; u++) {
		const struct model_service *svc = use[u].svc;

		for (size_t i = 0; i < svc->port_count; i++) {
			const struct ip_port_range *r = &svc->port[i].ports;

			for (uint32_t h = r->lo >> 8;
			     svc->port[i].l4_proto == proto && h <= r->hi >> 8u; h++)
				is_in[h] = true;
		}
	}
	for (uint32_t h = 0; h < 256; h++) {
		struct plan_page_key key = {.which = (uint8_t)which, .high = (uint8_t)h};

		memcpy(key.addr, vip->b, sizeof(key.addr));
		n += is_in[h] && !plan_find_page(s, &key);
	}
	return n;
}

static void add_vip(const struct plan_state *s, const struct use *use, size_t count,
		    uint32_t takes[POOL_COUNT])
{
	static const uint8_t proto[PLAN_DIRS] = {IPPROTO_TCP, IPPROTO_UDP};
	struct plan_vip_ent *ent = plan_find_vip(s, use->vip->b);

	takes[POOL_VIP] += !ent;
	for (enum plan_dir d = 0; d < PLAN_DIRS; d++) {
		uint32_t pages = new_pages(s, use, count, d, proto[d]);

		takes[POOL_PAGE] += pages;
		takes[POOL_DIR] += pages && !(ent && *plan_dir_of(&ent->value, d));
	}
}

static int add_takes(const struct plan_state *s, const struct plan_room_want *want, size_t count,
		     uint32_t takes[POOL_COUNT])
{
	size_t uses = 0, n = 0, to;
	struct use *use;

	for (size_t i = 0; i < count; i++)
		uses += want[i].is->vip_count;
	use = calloc(uses + 1, sizeof(*use));
	if (!use)
		return -ENOMEM;
	for (size_t i = 0; i < count; i++) {
		const struct model_service *svc = want[i].is;

		for (size_t v = 0; v < svc->vip_count; v++)
			use[n++] = (struct use){&svc->vip[v], svc};
		for (uint8_t family = 4; family <= 6; family += 2)
			takes[POOL_SVC] +=
				model_service_has_family(svc, family) &&
				!(want[i].was && model_service_has_family(want[i].was, family));
	}
	/* What several share is taken once. */
	qsort(use, n, sizeof(*use), use_order);
	for (size_t from = 0; from < n; from = to) {
		for (to = from + 1; to < n && !use_order(&use[from], &use[to]); to++)
			;
		add_vip(s, &use[from], to - from, takes);
	}
	free(use);
	return 0;
}

int plan_room_all(const struct plan_state *s, const struct plan_room_want *want, size_t count,
		  struct err *e)
{
	uint32_t takes[POOL_COUNT] = {0};
	int rc = 0;

	if (add_takes(s, want, count, takes))
		return err_set(e, -ENOMEM, "out of memory");
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]) && !rc; i++)
		rc = check_room(s, &kinds[i], room_of(s, &kinds[i]), takes[kinds[i].pool], e);
	return rc;
}

int plan_room(const struct plan_state *s, const struct model_service *svc, struct err *e)
{
	const struct plan_room_want want = {.is = svc};

	return plan_room_all(s, &want, 1, e);
}
