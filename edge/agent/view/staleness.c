/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Whether what this edge announces can be believed: whom does it hear? */
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/base/log.h"

#define STALE_MS 30000 /* too few are heard for this long */
/* Dead for so long, by the word of those outside too: it is gone, whether or not somebody says `node rm`. */
#define GONE_MS (5u * 60 * 1000)

/* Who left is not known any more; the dead are. */
struct heard {
	size_t known, heard;
};

static bool is_outside(const struct agent *a, const struct route_node *n)
{
	return strcmp(n->node.region, a->cfg.self.region) != 0;
}

static struct heard outside(const struct agent *a)
{
	const struct route_view *v = &a->world->view;
	struct heard h = {0};

	for (size_t i = 0; i < v->node_count; i++) {
		const struct route_node *n = &v->node[i];

		if (n->state == GOSSIP_LEFT || !is_outside(a, n))
			continue;
		h.known++;
		h.heard += n->state == GOSSIP_ALIVE;
	}
	return h;
}

/* This edge is then not cut off, and a node of its own region that stays dead is really gone. */
static bool is_half_of(const struct heard *h)
{
	return h->known && 2 * h->heard >= h->known;
}

static bool is_gone(const struct agent *a, const struct route_node *n, uint64_t now_ms)
{
	struct gossip_member m;

	return n->state == GOSSIP_DEAD && gossip_core_member_get(a->core, &n->id, &m) &&
	       now_ms >= m.since_ms + GONE_MS;
}

/* This node hears itself. */
static struct heard inside(const struct agent *a, bool may_be_gone, uint64_t now_ms)
{
	const struct route_view *v = &a->world->view;
	struct heard h = {.known = 1, .heard = 1};

	for (size_t i = 0; i < v->node_count; i++) {
		const struct route_node *n = &v->node[i];

		if (!node_id_cmp(&n->id, &a->self) || n->state == GOSSIP_LEFT || is_outside(a, n) ||
		    (may_be_gone && is_gone(a, n, now_ms)))
			continue;
		h.known++;
		h.heard += n->state == GOSSIP_ALIVE;
	}
	return h;
}

/* The region decides by its greater part. Of two equal parts the one that other regions hear is not cut off; so is a region's only
 * node. Without other regions half is enough, but nobody is alone and sure of it. */
static bool hears_enough(const struct heard *in, const struct heard *out)
{
	if (in->known == 1 && !out->known)
		return true;
	if (!out->known)
		return in->heard > 1 && is_half_of(in);
	if (in->known == 1 || 2 * in->heard == in->known)
		return is_half_of(out);
	return is_half_of(in);
}

bool agent_stale_tick(struct agent *a, uint64_t now_ms)
{
	struct heard out = outside(a);
	struct heard in = inside(a, is_half_of(&out), now_ms);
	bool is_stale;

	if (hears_enough(&in, &out))
		a->view->isolated_since_ms = 0;
	else if (!a->view->isolated_since_ms)
		a->view->isolated_since_ms = now_ms;
	is_stale = a->view->isolated_since_ms && now_ms >= a->view->isolated_since_ms + STALE_MS;
	if (is_stale == a->view->is_stale)
		return false;
	a->view->is_stale = is_stale;
	agent_log(is_stale ? "warn" : "info", is_stale ? "stale" : "current",
		  "known=%zu heard=%zu outside_known=%zu outside_heard=%zu", in.known, in.heard,
		  out.known, out.heard);
	return true;
}
