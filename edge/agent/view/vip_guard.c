/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Addresses that no VIP may have. The data path takes every packet to a VIP, so a VIP on an address that a node or the mesh depends
 * on would cut the node off, and the correction could not reach it. Commands refuse such a VIP, and the plan leaves it out of the
 * maps, whichever node wrote the record. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/base/log.h"
#include "edge/model/share.h"

/* ---- this machine's addresses */

static bool is_same_list(const struct host_addresses *x, const struct host_addresses *y)
{
	return x->count == y->count &&
	       !memcmp(x->has_default, y->has_default, sizeof(x->has_default)) &&
	       (!x->count || !memcmp(x->entry, y->entry, x->count * sizeof(*x->entry)));
}

/* The first entry from `at` on that is a VIP; the list's count if there is none. */
static size_t next_vip(const struct route_view *view, const struct host_addresses *l, size_t at)
{
	while (at < l->count && !bsearch(&l->entry[at].addr, view->vip, view->vip_count,
					 sizeof(*view->vip), route_vip_cmp))
		at++;
	return at;
}

/* Containers add and remove addresses all day. Only a change that concerns a VIP is worth a new world. */
static bool have_same_vips(const struct route_view *view, const struct host_addresses *x,
			   const struct host_addresses *y)
{
	size_t i = next_vip(view, x, 0), k = next_vip(view, y, 0);

	while (i < x->count && k < y->count && x->entry[i].role == y->entry[k].role &&
	       ip_equal(&x->entry[i].addr, &y->entry[k].addr)) {
		i = next_vip(view, x, i + 1);
		k = next_vip(view, y, k + 1);
	}
	return i == x->count && k == y->count;
}

bool agent_host_has(const struct agent *a, const struct ip_addr *addr)
{
	for (size_t i = 0; i < a->view->host.count; i++)
		if (a->view->host.entry[i].role == HOST_LOCAL &&
		    ip_equal(&a->view->host.entry[i].addr, addr))
			return true;
	return false;
}

/* Puts the primary addresses into this node's record. Returns true if they have changed. */
static bool set_primaries(struct model_node *self, const struct host_addresses *host)
{
	struct ip_addr primary[MODEL_PRIMARIES_MAX] = {0};
	size_t count = 0;

	for (size_t i = 0; i < host->count && count < MODEL_PRIMARIES_MAX; i++) {
		const struct host_address *h = &host->entry[i];

		if (h->role == HOST_PRIMARY && !ip_equal(&h->addr, &self->mesh_addr) &&
		    !ip_equal(&h->addr, &self->mesh_addr2))
			primary[count++] = h->addr;
	}
	if (!memcmp(self->primary, primary, sizeof(primary)))
		return false;
	memcpy(self->primary, primary, sizeof(primary));
	return true;
}

static int read_underlay(struct agent *a)
{
	struct underlay now;
	int err;

	if (!a->cfg.read_underlay || !a->cfg.manage_wireguard)
		return 0;
	err = a->cfg.read_underlay(a->cfg.mesh_device, &now);
	if (err)
		return err;
	if (now.count != a->view->underlay.count ||
	    (now.count &&
	     memcmp(now.entry, a->view->underlay.entry, now.count * sizeof(*now.entry)) != 0))
		agent_invalidate(a, AGENT_PEERS, AGENT_LAZY);
	underlay_done(&a->view->underlay);
	a->view->underlay = now;
	return 0;
}

int agent_host_read(struct agent *a)
{
	struct host_addresses now;
	int err;

	if (!a->cfg.read_host)
		return 0;
	err = read_underlay(a);
	if (!err)
		err = a->cfg.read_host(&a->cfg.self.vips, &now);
	if (err && err != -EINTR && err != a->view->host_err)
		agent_log("error", "host_addresses_unreadable", "error=\"%s\"", strerror(-err));
	a->view->host_err = err;
	if (err)
		return err;
	if (is_same_list(&now, &a->view->host)) {
		free(now.entry);
		return 0;
	}
	bool concerns_vips = a->world && !have_same_vips(&a->world->view, &a->view->host, &now);

	free(a->view->host.entry);
	a->view->host = now;
	bool has_other_primaries = set_primaries(&a->cfg.self, &now);

	if (!a->world)
		return 0; /* the start writes the record and builds the world */
	if (concerns_vips) {
		agent_invalidate(a, AGENT_WORLD, AGENT_SOON);
	}
	if (agent_own_addresses_follow(a) || has_other_primaries)
		agent_publish_node(a);
	return 0;
}

/* ---- judging VIPs */

struct vips {
	struct route_vip *vip; /* sorted */
	size_t count;
};

/* The first reason that is found for a VIP stays. */
static void reserve(const struct vips *l, const struct ip_addr *addr, enum route_vip_use use,
		    size_t node_idx)
{
	struct route_vip *v = bsearch(addr, l->vip, l->count, sizeof(*v), route_vip_cmp);

	/* A placeholder is one of the dummy addresses, which a host may have as the source of ICMP errors. */
	if (!v || v->use != ROUTE_VIP_FREE || model_is_placeholder(addr))
		return;
	/* An operator may put a VIP on an interface, for example to answer ARP. */
	if (use == ROUTE_VIP_LOCAL && v->is_listed)
		return;
	v->use = use;
	v->node_idx = node_idx;
}

static bool is_listed(const struct route_view *view, const struct ip_addr *addr)
{
	for (size_t i = 0; i < view->node_count; i++)
		if (model_prefixes_have(&view->node[i].node.vips, addr))
			return true;
	return model_is_placeholder(addr); /* it is no host's address */
}

static bool is_unclaimed(const struct agent *a, const struct route_view *view,
			 const struct ip_addr *addr)
{
	bool has_segment = false;
	char key[IP_TEXT_MAX];
	struct record r;

	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		if (!model_prefixes_have(&n->node.vips, addr))
			continue;
		if (!n->node.has_segment ||
		    (gossip_core_get_record(a->core, &n->id, MODEL_KIND_CLAIM, ip_text(addr, key),
					    &r) &&
		     !r.is_tombstone))
			return false;
		has_segment = true;
	}
	return has_segment && !model_is_placeholder(addr);
}

static struct node_id holder_of(const struct agent *a, const struct route_view *view,
				const struct ip_addr *addr)
{
	struct node_id holder = {0};
	uint32_t term = 0;

	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		uint32_t its = n->node.has_segment ? agent_claim_of(a, &n->id, addr).term : 0;

		if (its > term) {
			term = its;
			holder = n->id;
		}
	}
	return holder;
}

static void judge(const struct agent *a, const struct route_view *view, const struct vips *l)
{
	static const enum route_vip_use use_of[] = {[HOST_PRIMARY] = ROUTE_VIP_LOCAL_PRIMARY,
						    [HOST_GATEWAY] = ROUTE_VIP_GATEWAY,
						    [HOST_LOCAL] = ROUTE_VIP_LOCAL};

	for (size_t i = 0; i < l->count; i++) {
		l->vip[i].is_listed = is_listed(view, &l->vip[i].addr);
		l->vip[i].is_unclaimed = is_unclaimed(a, view, &l->vip[i].addr);
	}
	/* Dead nodes count too: they could not come back otherwise. */
	for (size_t i = 0; i < view->node_count; i++) {
		const struct model_node *n = &view->node[i].node;

		for (size_t k = 0; k < n->share.addr_count; k++)
			reserve(l, &n->share.addr[k], ROUTE_VIP_SHARED, i);
		reserve(l, &n->mesh_addr, ROUTE_VIP_MESH, i);
		reserve(l, &n->mesh_addr2, ROUTE_VIP_MESH, i);
		reserve(l, &n->wg_addr, ROUTE_VIP_ENDPOINT, i);
		for (size_t k = 0; k < MODEL_PRIMARIES_MAX && !ip_is_zero(&n->primary[k]); k++)
			reserve(l, &n->primary[k], ROUTE_VIP_PRIMARY, i);
	}
	for (size_t i = 0; i < a->view->host.count; i++)
		reserve(l, &a->view->host.entry[i].addr, use_of[a->view->host.entry[i].role], 0);
}

int agent_vips_judge(const struct agent *a, struct world *w)
{
	struct vips l = {0};
	size_t count = 0;

	for (size_t i = 0; i < w->view.service_count; i++)
		count += w->service[i].vip_count;
	l.vip = calloc(count + 1, sizeof(*l.vip));
	if (!l.vip)
		return -ENOMEM;
	count = 0;
	for (size_t i = 0; i < w->view.service_count; i++)
		for (size_t k = 0; k < w->service[i].vip_count; k++)
			l.vip[count++].addr = w->service[i].vip[k];
	qsort(l.vip, count, sizeof(*l.vip), route_vip_cmp);
	for (size_t i = 0; i < count; i++)
		if (!l.count || route_vip_cmp(&l.vip[l.count - 1], &l.vip[i]) != 0)
			l.vip[l.count++] = l.vip[i];
	judge(a, &w->view, &l);
	for (size_t i = 0; w->has_outbound && i < l.count; i++)
		l.vip[i].holder = holder_of(a, &w->view, &l.vip[i].addr);
	w->view.vip = w->vip = l.vip;
	w->view.vip_count = l.count;
	return 0;
}

const char *agent_vip_use_text(const struct agent *a, const struct route_vip *v,
			       char buf[AGENT_VIP_USE_MAX])
{
	const char *what = "", *node = a->cfg.self.name, *more = "";

	switch (v->use) {
	case ROUTE_VIP_FREE:
		break;
	case ROUTE_VIP_SHARED:
		what = "the shared address";
		more = ip_is_v4(&v->addr) ? "; use the vip 'shared'" : "; use the vip 'shared6'";
		break;
	case ROUTE_VIP_MESH:
		what = "the mesh address";
		break;
	case ROUTE_VIP_ENDPOINT:
		what = "the WireGuard endpoint";
		break;
	case ROUTE_VIP_PRIMARY:
	case ROUTE_VIP_LOCAL_PRIMARY:
		what = "a primary address";
		break;
	case ROUTE_VIP_GATEWAY:
		what = "a gateway";
		break;
	case ROUTE_VIP_LOCAL:
		what = "an address";
		more = " and outside every vip_prefix";
		break;
	}
	if (!route_vip_is_local(v))
		node = a->world->view.node[v->node_idx].node.name;
	snprintf(buf, AGENT_VIP_USE_MAX, "%s of node %s%s", what, node, more);
	return buf;
}

int agent_vip_check(const struct agent *a, const struct ip_addr *addr, struct err *e)
{
	struct route_vip v = {.addr = *addr};
	char ip[IP_TEXT_MAX], use[AGENT_VIP_USE_MAX];

	judge(a, &a->world->view, &(struct vips){&v, 1});
	if (v.use == ROUTE_VIP_FREE)
		return 0;
	return err_set(e, -EINVAL, "vip %s is %s", ip_text(addr, ip),
		       agent_vip_use_text(a, &v, use));
}

struct model_claim agent_claim_of(const struct agent *a, const struct node_id *id,
				  const struct ip_addr *vip)
{
	struct model_claim claim = {0};
	char key[IP_TEXT_MAX];
	struct record r;

	if (gossip_core_get_record(a->core, id, MODEL_KIND_CLAIM, ip_text(vip, key), &r))
		(void)model_claim_decode(r.value, r.value_len, &claim);
	return claim;
}

struct route_exit agent_outbound_exit(const struct agent *a, const struct model_backend *b,
				      uint8_t family)
{
	return route_exit_of(&a->world->view, agent_service_find(a, b->service), b, family);
}
