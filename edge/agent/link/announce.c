/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Decides which VIPs and prefixes this edge announces, and sends the changes to edgefwd. A VIP is announced while this edge has a
 * usable route for a service on it, or while flows linger. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/link/link.h"
#include "edge/base/log.h"
#include "edge/route/damping.h"

/* So many counts in a row may fail before flows that were never counted are given up: about a minute, for a worker's restart. */
#define UNKNOWN_COUNTS_MAX 20

/* The route of a VIP, or of a whole vip_prefix. */
struct agent_vip {
	struct ip_prefix to;
	bool is_served;	   /* this edge reaches a backend of a service on it */
	bool is_cut;	   /* another edge may reach a service on it that this edge does not */
	bool is_lingering; /* it is not served, but a withdrawal could only do harm */
	bool has_failure;  /* the backends of a service on it are unhealthy or on unreached nodes */
	struct route_damping damping;
	uint64_t normal_ms; /* since when its offer has been normal; 0 = it is not */
};

static int vip_cmp(const void *x, const void *y)
{
	const struct agent_vip *a = x, *b = y;

	return route_vip_cmp(&a->to.addr, &b->to.addr) ?: a->to.bits - b->to.bits;
}

static const struct agent_vip *find_vip(const struct agent_vip *list, size_t count,
					struct ip_prefix to)
{
	return count ? bsearch(&(struct agent_vip){.to = to}, list, count, sizeof(*list), vip_cmp)
		     : NULL;
}

static const char *vip_text(const struct ip_prefix *to, char text[IP_TEXT_MAX])
{
	return to->bits < 128 ? ip_prefix_text(to, text) : ip_text(&to->addr, text);
}

bool agent_linger_may_hold(const struct route_view *v, const struct route_choice *c)
{
	return (c->why == ROUTE_UNHEALTHY || c->why == ROUTE_DRAINING ||
		c->why == ROUTE_OVERRIDDEN) &&
	       !route_node_of(v, c)->is_cut;
}

static uint32_t svc_idx_of(const struct agent *a, const struct route_entry *en)
{
	const char *name = a->world->view.service[en->service_idx].name;

	return a->maps->plan ? plan_svc_idx(a->maps->plan, name, en->family, en->part) % DP_SVC_MAX
			     : 0;
}

uint32_t agent_linger_svc(const struct agent *a, const struct route_entry *en)
{
	uint32_t idx;

	for (size_t i = 0; !route_usable_rows(en) && i < en->choice_count; i++) {
		if (!agent_linger_may_hold(&a->world->view, &en->choice[i]))
			continue;
		idx = svc_idx_of(a, en);
		return a->link->forwarder.linger[idx].state == LINGER_OVER ? 0 : idx;
	}
	return 0;
}

void agent_linger_counted(struct agent *a, uint32_t svc_idx, bool has_flows, bool is_known)
{
	struct service_linger *l = &a->link->forwarder.linger[svc_idx];

	a->link->forwarder.has_counted |= a->is_ready;
	if (has_flows)
		l->state = LINGER_FLOWS;
	else if (is_known || (l->state == LINGER_UNCOUNTED && ++l->unknowns == UNKNOWN_COUNTS_MAX))
		l->state = LINGER_OVER;
}

/* After a start, only a count can tell whether a VIP that edgefwd still announces may go. */
static bool awaits_first_count(const struct agent *a)
{
	const struct route_plan *r = a->world->routes;

	if (a->link->forwarder.has_counted || !a->cfg.self.is_edge)
		return false;
	for (size_t i = 0; i < r->entry_count; i++)
		if (agent_linger_svc(a, &r->entry[i]))
			return true;
	return false;
}

bool agent_fwd_has_route(const struct agent *a, struct ip_prefix to)
{
	return find_vip(a->link->vip, a->link->vip_count, to);
}

bool agent_fwd_announces(const struct agent *a, const struct ip_addr *vip)
{
	return agent_fwd_has_route(a, (struct ip_prefix){*vip, 128});
}

/* The halves of a longer prefix would look like VIP routes; see edge/forwarder/vip/own.c. */
static bool announces_whole(const struct agent *a, const struct ip_prefix *p)
{
	return a->cfg.announces_prefix && p->bits <= 126;
}

struct ip_prefix agent_fwd_route_for(const struct agent *a, const struct ip_addr *vip)
{
	const struct model_prefixes *own = &a->cfg.self.vips;
	const struct ip_prefix *best = NULL;

	for (const struct ip_prefix *p = own->prefix; p < own->prefix + own->count; p++)
		if (announces_whole(a, p) && ip_in_prefix(vip, p) &&
		    (!best || p->bits > best->bits))
			best = p;
	return best ? *best : (struct ip_prefix){*vip, 128};
}

uint64_t agent_fwd_announced_ms(const struct agent *a, const struct model_service *s)
{
	uint64_t latest_ms = 0;

	for (size_t i = 0; a->cfg.self.is_edge && i < s->vip_count; i++) {
		const struct agent_vip *v = find_vip(a->link->candidate, a->link->candidate_count,
						     agent_fwd_route_for(a, &s->vip[i]));
		uint64_t since_ms = v && v->normal_ms ? v->normal_ms : UINT64_MAX;

		if (since_ms > latest_ms && model_prefixes_have(&a->cfg.self.vips, &s->vip[i]))
			latest_ms = since_ms;
	}
	return latest_ms;
}

static bool is_lingering(const struct agent *a, const struct route_entry *en,
			 const struct ip_addr *vip)
{
	uint32_t idx = agent_linger_svc(a, en);

	if (!idx)
		return false;
	return a->link->forwarder.linger[idx].state == LINGER_FLOWS || agent_fwd_announces(a, vip);
}

/* Does this edge wait for unreached nodes, which have the entry's table or its last flows? */
static bool is_waiting(const struct agent *a, const struct route_entry *en)
{
	const struct route_view *v = &a->world->view;

	if (en->row_count)
		return route_entry_lost_ms(v, en) != 0;
	return a->link->forwarder.linger[svc_idx_of(a, en)].state == LINGER_FLOWS &&
	       route_entry_has_node(v, en, route_node_is_silent);
}

static bool is_unhealthy(const struct route_entry *en)
{
	for (size_t i = 0; !route_usable_rows(en) && i < en->choice_count; i++)
		if (en->choice[i].why == ROUTE_UNHEALTHY)
			return true;
	return false;
}

/* Services that share a VIP become one entry. Returns how many are left. */
static size_t merge_vips(struct agent_vip *vip, size_t count)
{
	size_t kept = 0;

	qsort(vip, count, sizeof(*vip), vip_cmp);
	for (size_t i = 0; i < count; i++) {
		if (i + 1 < count && !vip_cmp(&vip[i], &vip[i + 1])) {
			vip[i + 1].is_served |= vip[i].is_served;
			vip[i + 1].is_cut |= vip[i].is_cut;
			vip[i + 1].is_lingering |= vip[i].is_lingering;
			vip[i + 1].has_failure |= vip[i].has_failure;
		} else {
			vip[kept++] = vip[i];
		}
	}
	return kept;
}

static void announce_next_tick(struct agent *a)
{
	if (!a->link->forwarder.retry_ms)
		a->link->forwarder.retry_ms = agent_now_ms(a) + 1;
}

/* Judges one VIP of a service, and adds the result to the prefixes that contain it. A prefix carries other services too, so any
 * reachable backend is enough for it. */
static struct agent_vip judge_vip(const struct agent *a, const struct route_entry *en,
				  const struct ip_addr *addr, struct agent_vip *prefix,
				  size_t prefix_count)
{
	const struct route_view *view = &a->world->view;
	bool waits = is_waiting(a, en);
	struct agent_vip v = {.to = {*addr, 128}, .has_failure = waits || is_unhealthy(en)};
	bool yields = waits && route_has_better_edge(view, en, addr, &a->view->trust);
	bool reaches = en->row_count && (!waits || en->is_fallback);
	bool is_in_maps = !a->maps->plan || plan_vip_is_served(a->maps->plan, addr);

	v.is_served = reaches && is_in_maps && !yields;
	v.is_cut = !v.is_served && (route_usable_rows(en) || a->view->contact == ROUTE_ALONE);
	/* No edge of another site can take over a VIP of this Ethernet. */
	v.is_lingering = (en->is_fallback && a->cfg.segment.name[0]) || is_lingering(a, en, addr) ||
			 (!v.is_served && route_entry_has_block(view, en)) || (waits && !yields);
	for (struct agent_vip *p = prefix; p < prefix + prefix_count; p++) {
		if (!ip_in_prefix(addr, &p->to))
			continue;
		p->is_served |= reaches && is_in_maps;
		p->has_failure |= v.has_failure;
		p->is_cut |= yields;
		p->is_lingering = true;
	}
	return v;
}

/* Fills `vip` with all that this edge could announce, sorted and without doubles. Returns how many there are. */
static size_t list_candidates(struct agent *a, struct agent_vip *vip)
{
	const struct model_prefixes *own = &a->cfg.self.vips;
	const struct route_plan *r = a->world->routes;
	size_t prefixes = 0, n;

	for (size_t i = 0; i < own->count; i++)
		if (announces_whole(a, &own->prefix[i]))
			vip[prefixes++].to = own->prefix[i];
	n = prefixes;
	for (size_t i = 0; a->cfg.self.is_edge && i < r->entry_count; i++) {
		const struct route_entry *en = &r->entry[i];
		const struct model_service *s = &a->world->view.service[en->service_idx];

		/* For a cut tunnel, the answer of route_has_better_edge() depends on the time. */
		if (route_usable_rows(en) && is_waiting(a, en))
			announce_next_tick(a);
		if (route_usable_rows(en))
			a->link->forwarder.linger[svc_idx_of(a, en)] =
				(struct service_linger){LINGER_UNCOUNTED, 0};
		for (size_t k = 0; k < s->vip_count; k++)
			if ((ip_is_v4(&s->vip[k]) ? 4 : 6) == en->family &&
			    model_prefixes_have(own, &s->vip[k]) &&
			    route_vip_of(&a->world->view, &s->vip[k]).use == ROUTE_VIP_FREE)
				vip[n++] = judge_vip(a, en, &s->vip[k], vip, prefixes);
	}
	/* A better edge matters only for a prefix of which this edge serves nothing. */
	for (size_t i = 0; i < prefixes; i++) {
		vip[i].is_cut &= !vip[i].is_served;
		vip[i].is_lingering &= !vip[i].is_cut;
	}
	return merge_vips(vip, n);
}

bool agent_fwd_is_leaving(struct agent *a)
{
	enum route_offer limit = agent_drain_limit(a);

	for (size_t i = 0; i < a->link->vip_count; i++)
		if (a->link->vip[i].damping.offer > limit)
			return true;
	if (limit == OFFER_NONE && agent_bgp_may_export(a))
		return true;
	/* A stopped edgefwd leaves its routes in place. */
	return limit != OFFER_NORMAL && a->cfg.self.is_edge && a->cfg.fwd_socket &&
	       !a->link->is_fwd_up;
}

static void choose_offer(struct agent *a, struct agent_vip *v, enum route_offer limit)
{
	const struct agent_vip *old = find_vip(a->link->candidate, a->link->candidate_count, v->to);
	enum route_offer wanted = v->is_served || v->is_lingering ? OFFER_LAST_RESORT : OFFER_NONE;
	enum offer_cause cause =
		v->has_failure || a->view->is_stale ? OFFER_BY_FAILURE : OFFER_BY_ORDER;
	bool is_drained = limit != OFFER_NORMAL;
	char text[IP_TEXT_MAX];

	if (v->is_served && !v->is_cut && !a->view->is_stale)
		wanted = OFFER_NORMAL;
	/* Without a history, a route changes at once. A segment's election has its own delays. */
	if (old && !a->cfg.segment.name[0] && (!is_drained || v->to.bits < 128))
		v->damping = old->damping;
	route_damp(&v->damping, MIN(wanted, limit), is_drained ? OFFER_BY_DRAIN : cause,
		   agent_now_ms(a));
	if (v->damping.offer == OFFER_NORMAL)
		v->normal_ms = old && old->normal_ms ? old->normal_ms : agent_now_ms(a);
	if (old && old->damping.failures < DAMPING_FAILURES &&
	    v->damping.failures == DAMPING_FAILURES)
		agent_log("warn", "vip_damped", "address=%s", vip_text(&v->to, text));
	if (v->damping.offer != v->damping.wanted)
		announce_next_tick(a);
}

static int update_candidates(struct agent *a)
{
	size_t count = a->world->routes->entry_count * MODEL_VIPS_MAX + MODEL_PREFIXES_MAX;
	struct agent_vip *vip = calloc(count, sizeof(*vip));
	enum route_offer limit = a->link->drain.limit;

	if (!vip)
		return -ENOMEM;
	if (agent_now_ms(a) < a->link->drain.delayed_until_ms) {
		limit = a->link->drain.delayed_limit;
		announce_next_tick(a);
	}
	count = list_candidates(a, vip);
	for (size_t i = 0; i < count; i++)
		choose_offer(a, &vip[i], limit);
	free(a->link->candidate);
	a->link->candidate = realloc(vip, (count + 1) * sizeof(*vip)) ?: vip;
	a->link->candidate_count = count;
	return 0;
}

static int send_vip(struct agent *a, enum fwd_vip_verb verb, const struct ip_prefix *vip)
{
	struct fwd_msg msg = {.kind = FWD_VIP, .verb = (uint8_t)verb};
	char text[IP_TEXT_MAX];

	if (vip) {
		memcpy(msg.addr, vip->addr.b, sizeof(msg.addr));
		msg.host_bits = (uint8_t)(128 - vip->bits);
		if (!a->link->forwarder.is_vip_begun) /* a whole list is one line */
			agent_log("info", "vip", "address=%s verb=%s", vip_text(vip, text),
				  verb == FWD_VIP_DEL	? "withdraw"
				  : verb == FWD_VIP_ADD ? "announce"
							: "announce_stale");
	}
	return agent_fwd_ask(a, &msg);
}

/* What is announced and what should be are both sorted: one pass tells what is new and what is gone. Stops when
 * edgefwd's queue is full; a->link->vip is what was said so far. */
static int send_changes(struct agent *a, const struct agent_vip *vip, size_t count)
{
	struct agent_vip *said = calloc(a->link->vip_count + count + 1, sizeof(*said));
	size_t i = 0, k = 0, n = 0;
	int err = 0;

	if (!said)
		return -ENOMEM;
	while (i < a->link->vip_count || k < count) {
		if (k < count && vip[k].damping.offer == OFFER_NONE) {
			k++;
			continue;
		}
		int c = i == a->link->vip_count ? 1
			: k == count		? -1
						: vip_cmp(&a->link->vip[i], &vip[k]);

		if (c < 0)
			err = send_vip(a, FWD_VIP_DEL, &a->link->vip[i].to);
		else if (c > 0 || a->link->vip[i].damping.offer != vip[k].damping.offer)
			err = send_vip(a,
				       vip[k].damping.offer == OFFER_NORMAL ? FWD_VIP_ADD
									    : FWD_VIP_STALE,
				       &vip[k].to);
		if (err)
			break;
		if (c >= 0)
			said[n++] = vip[k++];
		if (c <= 0)
			i++;
	}
	while (i < a->link->vip_count)
		said[n++] = a->link->vip[i++];
	free(a->link->vip);
	a->link->vip = said;
	a->link->vip_count = n;
	return err;
}

/* The first list on a connection stands between BEGIN and END: what it doesn't name is withdrawn. */
static int send_vips(struct agent *a, const struct agent_vip *vip, size_t count)
{
	struct agent_forwarder *f = &a->link->forwarder;
	int err = 0;

	if (!f->is_vip_synced && !f->is_vip_begun) {
		err = send_vip(a, FWD_VIP_SYNC_BEGIN, NULL);
		if (err)
			return err;
		f->is_vip_begun = true;
		a->link->vip_count = 0;
	}
	err = send_changes(a, vip, count);
	if (!err && f->is_vip_begun && !awaits_first_count(a)) {
		err = send_vip(a, FWD_VIP_SYNC_END, NULL);
		agent_log("info", "vips", "announced=%zu", a->link->vip_count);
		f->is_vip_begun = err != 0;
		f->is_vip_synced = err == 0;
	}
	return err;
}

void agent_fwd_announce(struct agent *a)
{
	/* Until the mesh is heard out what edgefwd announces stays as it is: after an upgrade to another ABI that is all. */
	if (!a->link->is_fwd_up || !a->is_ready || agent_is_invalid(a, AGENT_OWNERS))
		return;
	/* Out of memory or room: what is announced stays so, the tick goes on from there. */
	if (update_candidates(a) || send_vips(a, a->link->candidate, a->link->candidate_count))
		announce_next_tick(a);
}

void agent_fwd_retry(struct agent *a)
{
	struct agent_forwarder *f = &a->link->forwarder;

	if (!f->retry_ms || f->retry_ms > agent_now_ms(a) || !a->is_ready)
		return;
	f->retry_ms = 0;
	if (f->is_refused)
		agent_fwd_forget(a);
	agent_fwd_announce(a);
}

void agent_fwd_forget(struct agent *a)
{
	struct agent_forwarder *f = &a->link->forwarder;

	f->is_vip_synced = f->is_vip_begun = f->is_refused = false;
}
