/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Segment records and claims. They are read from the gossip core when needed; one that cannot be decoded counts as absent. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/segment/segment.h"
#include "edge/base/log.h"

#define OUTDATED_MS 30000 /* headless for so long; edgefwd then marks its routes as stale, too */
#define SWEEP_MAX 256	  /* claims deleted at a time */

static int edge_cmp(const void *x, const void *y)
{
	const struct election_edge *a = x, *b = y;

	return strcmp(a->segment.name, b->segment.name);
}

static bool read_edge(const struct agent *a, const struct route_node *n, struct election_edge *e)
{
	struct gossip_member m;
	struct record r;

	if (!n->node.has_segment ||
	    !gossip_core_get_record(a->core, &n->id, MODEL_KIND_SEGMENT, MODEL_SEGMENT_KEY, &r) ||
	    model_segment_decode(r.value, r.value_len, &e->segment))
		return false;
	e->node = n;
	e->is_outdated = n->state == GOSSIP_HEADLESS &&
			 gossip_core_member_get(a->core, &n->id, &m) &&
			 agent_now_ms(a) >= m.since_ms + OUTDATED_MS;
	return true;
}

bool agent_segment_has_rival(const struct agent *a, const struct route_node *n)
{
	struct election_edge e;

	return node_id_cmp(&n->id, &a->self) && read_edge(a, n, &e) &&
	       !strcmp(e.segment.name, a->cfg.segment.name);
}

bool agent_segment_lacks_gateway(const struct agent *a, const struct model_segment *own)
{
	const struct route_view *v = &a->world->view;
	bool is_missing[2] = {false, false};
	struct election_edge e;

	for (const struct route_vip *vip = v->vip; vip < v->vip + v->vip_count; vip++) {
		size_t family = !ip_is_v4(&vip->addr);

		is_missing[family] |=
			!own->has_gateway[family] && agent_vip_is_within(vip, &a->cfg.self);
	}
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (route_node_is_up(n) && agent_segment_has_rival(a, n) && read_edge(a, n, &e) &&
		    ((is_missing[0] && e.segment.has_gateway[0]) ||
		     (is_missing[1] && e.segment.has_gateway[1])))
			return true;
	return false;
}

const struct route_node *agent_segment_partner(const struct agent *a)
{
	const struct route_node *self = agent_world_node(a->world, &a->self);
	const struct route_view *v = &a->world->view;

	for (size_t i = 1; self && a->cfg.segment.name[0] && i < v->node_count; i++) {
		const struct route_node *n =
			&v->node[((size_t)(self - v->node) + i) % v->node_count];

		if (route_node_is_up(n) && agent_segment_has_rival(a, n))
			return n;
	}
	return NULL;
}

int agent_segment_edges(const struct agent *a, struct segment_edges *ret_edges)
{
	const struct route_view *v = &a->world->view;
	struct segment_edges all = {0};
	size_t room = 1;

	for (size_t i = 0; i < v->node_count; i++)
		room += v->node[i].node.has_segment;
	all.edge = calloc(room, sizeof(*all.edge));
	if (!all.edge)
		return -ENOMEM;
	for (size_t i = 0; i < v->node_count; i++)
		all.count += read_edge(a, &v->node[i], &all.edge[all.count]);
	qsort(all.edge, all.count, sizeof(*all.edge), edge_cmp);
	*ret_edges = all;
	return 0;
}

struct segment_edges agent_segment_named(const struct segment_edges *all, const char *name)
{
	struct segment_edges found = {0};

	for (size_t i = 0; i < all->count; i++)
		if (!strcmp(all->edge[i].segment.name, name) && !found.count++)
			found.edge = &all->edge[i];
	return found;
}

struct election agent_segment_elect(const struct agent *a, const struct segment_edges *segment,
				    const struct ip_addr *vip)
{
	for (size_t i = 0; i < segment->count; i++)
		segment->edge[i].claim = agent_claim_of(a, &segment->edge[i].node->id, vip);
	return election_run(vip, segment->edge, segment->count);
}

bool agent_vip_is_within(const struct route_vip *vip, const struct model_node *node)
{
	return vip->use == ROUTE_VIP_FREE && model_prefixes_have(&node->vips, &vip->addr);
}

static void log_failure(const char *key, int err)
{
	if (err && err != -ENOENT)
		agent_log("error", "claim_not_published", "key=%s error=\"%s\"", key,
			  strerror(-err));
}

void agent_claim_put(struct agent *a, const struct ip_addr *vip, struct model_claim claim)
{
	uint8_t buf[RECORD_VALUE_MAX];
	char key[IP_TEXT_MAX];

	ip_text(vip, key);
	log_failure(key, claim.term ? agent_put(a, MODEL_KIND_CLAIM, key, buf,
						model_claim_encode(&claim, buf, sizeof(buf)), true)
				    : agent_del(a, MODEL_KIND_CLAIM, key, true));
}

void agent_segment_put(struct agent *a, const struct model_segment *segment)
{
	uint8_t buf[RECORD_VALUE_MAX];

	log_failure(MODEL_SEGMENT_KEY,
		    segment->name[0]
			    ? agent_put(a, MODEL_KIND_SEGMENT, MODEL_SEGMENT_KEY, buf,
					model_segment_encode(segment, buf, sizeof(buf)), true)
			    : agent_del(a, MODEL_KIND_SEGMENT, MODEL_SEGMENT_KEY, false));
}

static bool is_own_vip(const struct agent *a, const struct ip_addr *addr)
{
	const struct route_view *v = &a->world->view;
	const struct route_vip *vip =
		bsearch(addr, v->vip, v->vip_count, sizeof(*vip), route_vip_cmp);

	return vip && agent_vip_is_within(vip, &a->cfg.self);
}

void agent_claims_sweep(struct agent *a)
{
	struct ip_addr gone[SWEEP_MAX];
	size_t cursor = 0, count = 0;
	char key[MODEL_KEY_MAX];
	struct record r;

	while (count < SWEEP_MAX && gossip_core_next_record(a->core, &cursor, &r))
		if (r.kind == MODEL_KIND_CLAIM && !node_id_cmp(&r.writer, &a->self) &&
		    agent_record_key(&r, key) && !ip_parse(key, &gone[count]) &&
		    !is_own_vip(a, &gone[count]))
			count++;
	a->segment->is_swept = count < SWEEP_MAX;
	while (count)
		agent_claim_put(a, &gone[--count], (struct model_claim){0});
}
