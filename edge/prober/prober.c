/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/prober/prober.h"

#include <sys/param.h>

#include "bpf/abi/dp_xlat_abi.h"

/* Intervals between the pings of one path. */
#define GAP_MS 20u    /* the shortest */
#define QUICK_MS 140u /* every third tick; with more peers than this, 1 ms for each */
#define RETRY_MS 490u /* a path with traffic, or a silent one that would be used if it worked */
#define BACK_MS 2000u /* after this node's own outage, silent peers get quick pings for so long */
#define IDLE_MS 5000u
#define IDLE_PER_PEER_MS 250u	    /* keeps idle traffic constant in a large mesh */
#define SITE_IDLE_PER_PEER_MS 2000u /* a site ping fills a whole frame */
#define IDLE_PINGS_MAX 4u	    /* in one tick */

/* Intervals between the checks of a path's MTU. A check costs 3 kB. */
#define MTU_LARGE_MS 2000u
#define MTU_TRAFFIC_MS 4000u /* large replies may be lost before this node sees them */
#define MTU_IDLE_MS 600000u
#define MTU_IDLE_PER_PEER_MS 60000u
#define SIZE_PINGS_MAX 16u /* in one tick */

#define OFFER_MS 240u /* two offers fit into DP_XLAT_LEASE_MS */
#define OFFER_MISSES                                                                               \
	8u /* then the peer counts as unable. Its WireGuard counts each offer as an error. */

#define TRAFFIC_MS 2000u /* a peer counts as busy for so long after a packet */
/* Received traffic proves only one direction, so it delays the verdict on unanswered pings but does not prevent it. */
#define HEARD_MS 300u
#define GRACE_QUICK_MS 200u
#define GRACE_IDLE_MS 5000u
/* A peer that was dead or unknown needs so long to open its other tunnels, and to find its own relay to this node. */
#define WAY_BACK_MS 3000u
/* This is enough for a peer whose tunnels still have their keys, and that needs no relay. */
#define REOPEN_MS 1000u
#define AVOIDED_MS 60000u /* a lossy peer may have no traffic only because it is avoided */
#define OUTSIDE_PINGS 12u /* so many lost ones rule out this machine's firewall */
#define SITE_LOSSY 3u	  /* more lost pings, of 64, than in the tunnel */

static bool is_within(uint64_t then_ms, uint64_t span_ms, uint64_t now_ms)
{
	return then_ms && now_ms < then_ms + span_ms;
}

static void note_life(struct prober *pr, struct prober_peer *p, uint64_t now_ms)
{
	p->life_ms = now_ms;
	if (!p->is_asked)
		return;
	p->is_asked = false;
	pr->life_cb(p, pr->arg);
}

/* ---- sending */

uint32_t prober_ping_bytes(const struct prober *pr, const struct prober_peer *p,
			   enum dp_ping_form form)
{
	if (form == DP_PING_SITE)
		return pr->mesh.device_mtu;
	if (form == DP_PING_BYPASS)
		return p->bypass.is_for_size ? DP_MTU_MIN : 0;
	return form == DP_PING_TUNNEL && bypass_avoids_narrow(&p->bypass) ? DP_MTU_MIN : 0;
}

static void ping_tunnel(struct prober *pr, struct prober_peer *p, uint64_t now_ms)
{
	struct path_stamp stamp = path_send(&p->tunnel, now_ms);

	p->lost_outside = p->has_tunnel_answer && p->tunnel.misses > 1 ? p->lost_outside + 1 : 0;
	if (p->has_tunnel_form)
		pr->send_cb(p, DP_PING_TUNNEL, stamp, pr->arg);
	/* A peer that stops answering may have been downgraded. */
	if (!p->has_tunnel_form || p->tunnel.misses % 2 == 0)
		pr->send_cb(p, DP_PING_BARE, stamp, pr->arg);
}

static void ping_site(struct prober *pr, struct prober_peer *p, uint64_t now_ms)
{
	struct path_stamp stamp = path_send(&p->site, now_ms);

	if (pr->mesh.has_site)
		pr->send_cb(p, DP_PING_SITE, stamp, pr->arg);
}

static void ping_bypass(struct prober *pr, struct prober_peer *p, uint64_t now_ms)
{
	pr->send_cb(p, DP_PING_BYPASS, path_send(&p->bypass.path, now_ms), pr->arg);
}

static bool is_due(struct prober *pr, const struct path *path, uint32_t interval_ms,
		   uint64_t now_ms)
{
	if (path_is_in_doubt(path, now_ms))
		interval_ms = GAP_MS;
	return !is_within(path->sent_ms, interval_ms, now_ms) &&
	       (interval_ms < IDLE_MS || pr->idle_pings++ < IDLE_PINGS_MAX);
}

void prober_ask(struct prober *pr, struct prober_peer *p, uint64_t now_ms)
{
	p->is_asked = true;
	if (!is_within(p->tunnel.sent_ms, GAP_MS, now_ms))
		ping_tunnel(pr, p, now_ms);
	if (p->site_state == PROBER_SITE_USED && !is_within(p->site.sent_ms, GAP_MS, now_ms))
		ping_site(pr, p, now_ms);
	if (p->bypass.is_used && !is_within(p->bypass.path.sent_ms, GAP_MS, now_ms))
		ping_bypass(pr, p, now_ms);
}

void prober_bypass_answer(struct prober *pr, struct prober_peer *p, uint32_t relay_idx,
			  struct path_stamp stamp, uint64_t now_ms)
{
	pr->answered_ms = now_ms;
	if (bypass_answer(&p->bypass, relay_idx, stamp, now_ms))
		note_life(pr, p, now_ms);
}

void prober_answer(struct prober *pr, struct prober_peer *p, uint32_t form, struct path_stamp stamp,
		   uint64_t now_ms)
{
	if (form >=
	    DP_PING_XLAT) /* older programs on this node have sent an offer as a bare ping */
		return;
	pr->answered_ms = now_ms;
	if (form == DP_PING_SITE) {
		if (path_answer(&p->site, stamp, now_ms) && p->site_state == PROBER_SITE_USED)
			note_life(pr, p, now_ms);
		return;
	}
	/* A bare ping may pass where traffic does not. */
	if (form == DP_PING_OFFER && p->has_tunnel_form)
		return;
	if (form != DP_PING_TUNNEL)
		p->has_tunnel_form = form == DP_PING_OFFER;
	p->has_tunnel_answer = form == DP_PING_TUNNEL;
	if (!p->has_tunnel_form)
		p->mtu = (struct path_mtu){0};
	if (path_answer(&p->tunnel, stamp, now_ms))
		note_life(pr, p, now_ms);
}

/* ---- one tick */

/* Do quick pings have to show whether a loss has begun or ended? An idle line that stays lossy gets few of them. */
static bool is_loss_in_doubt(const struct prober_peer *p, uint64_t now_ms)
{
	if (p->tunnel.is_silent)
		return false;
	if (p->is_lossy)
		return is_within(p->traffic_ms, AVOIDED_MS, now_ms) ||
		       !path_has_lost(&p->tunnel, 4);
	return is_within(p->traffic_ms, TRAFFIC_MS, now_ms) && path_has_lost(&p->tunnel, 16);
}

/* Has any peer answered since this path's answer became overdue? That shows that the fault is not on this node. */
static bool is_own_line_proven(const struct prober *pr, const struct path *path)
{
	return pr->answered_ms > path->asked_ms + path_timeout_ms(path);
}

/* The edges send flows to this node as soon as they reach it. By then it must reach the nodes that have served them meanwhile. */
static bool may_be_back(const struct prober *pr, const struct prober_peer *p, uint64_t now_ms)
{
	return p->tunnel.is_silent && is_own_line_proven(pr, &p->tunnel) &&
	       is_within(p->alone_ms, BACK_MS, now_ms);
}

static void step_tunnel(struct prober *pr, struct prober_peer *p, const struct prober_facts *facts,
			uint64_t now_ms)
{
	uint32_t interval_ms = MAX(IDLE_MS, pr->mesh.peer_count * IDLE_PER_PEER_MS);
	bool is_quick = p->report.is_busy || facts->is_partner;
	bool has_traffic = is_within(p->traffic_ms, TRAFFIC_MS, now_ms);
	uint32_t grace_ms = is_quick ? GRACE_QUICK_MS : GRACE_IDLE_MS;
	struct path *path = &p->tunnel;

	path_judge(path, is_within(p->heard_ms, HEARD_MS, now_ms) ? grace_ms : 0, now_ms);
	if (!is_quick && !has_traffic && !facts->is_watched && !path->misses && !path->is_silent &&
	    !p->is_lossy && !p->bypass.is_used)
		return;
	/* The verdict needs an answer from another peer, so all of them are pinged. */
	if (path_is_late(path, now_ms) && path->misses > 1 && !is_own_line_proven(pr, path))
		pr->unsure_ms = now_ms;
	if (path->is_silent && !path->answers && !is_own_line_proven(pr, path))
		p->alone_ms = now_ms;
	is_quick |= may_be_back(pr, p, now_ms);
	pr->quick_count += is_quick;
	if (facts->has_copies && !path->is_silent)
		interval_ms = GAP_MS;
	else if (is_quick || is_within(pr->unsure_ms, QUICK_MS, now_ms) ||
		 is_loss_in_doubt(p, now_ms))
		interval_ms = pr->quick_ms;
	else if (has_traffic || p->bypass.is_used || (path->is_silent && facts->is_up))
		interval_ms = RETRY_MS;
	if (is_due(pr, path, interval_ms, now_ms))
		ping_tunnel(pr, p, now_ms);
}

static void step_site(struct prober *pr, struct prober_peer *p, uint64_t now_ms)
{
	uint32_t interval_ms = MAX(IDLE_MS, pr->mesh.peer_count * SITE_IDLE_PER_PEER_MS);
	unsigned int lost = path_lost(&p->site), tunnel_lost = path_lost(&p->tunnel);
	bool has_traffic = is_within(p->traffic_ms, TRAFFIC_MS, now_ms);
	struct path *path = &p->site;
	uint32_t lease_ms;

	path_judge(path, 0, now_ms);
	p->is_site_lossy =
		!p->tunnel.is_silent && lost >= tunnel_lost + (p->is_site_lossy ? 1 : SITE_LOSSY);
	if (!path->is_silent)
		p->site_state = p->is_site_lossy ? PROBER_SITE_LOSSY : PROBER_SITE_USED;
	else if (p->site_state != PROBER_SITE_NONE)
		p->site_state = PROBER_SITE_SILENT;
	if (!path->is_silent && (has_traffic || (lost > tunnel_lost && !p->is_site_lossy)))
		interval_ms = pr->quick_ms;
	else if (has_traffic || p->site_state == PROBER_SITE_LOSSY)
		interval_ms = RETRY_MS;
	/* If edged stops, a failed path loses traffic for one lease. A long lease is therefore given only for want of a tunnel. */
	lease_ms = p->tunnel.is_silent ? interval_ms : MIN(interval_ms, IDLE_MS);
	p->site_lease_s = p->site_state == PROBER_SITE_USED ? (uint16_t)(lease_ms / 1000 + 1) : 0;
	if (is_due(pr, path, interval_ms, now_ms))
		ping_site(pr, p, now_ms);
}

static void step_bypass(struct prober *pr, struct prober_peer *p, const struct prober_facts *facts,
			uint64_t now_ms)
{
	struct bypass *b = &p->bypass;
	bool was_used = b->is_used, is_busy = is_within(p->traffic_ms, TRAFFIC_MS, now_ms);
	uint32_t interval_ms = is_busy && b->relay_idx ? pr->quick_ms : RETRY_MS;
	struct bypass_facts known = {.may_begin = facts->may_bypass,
				     .is_narrow = p->is_narrow,
				     .is_needed = is_within(p->traffic_ms, AVOIDED_MS, now_ms)};

	bypass_step(b, &p->tunnel, known, now_ms);
	if (b->is_used != was_used)
		p->mtu.sent_ms = 0;
	/* This node's own line may be the lossy one, so the search for a better way must stay cheap. */
	if ((b->is_for_loss || b->is_for_size) && !b->is_used && !p->tunnel.is_silent &&
	    is_within(b->path.sent_ms, interval_ms, now_ms))
		return;
	if ((!b->relay_idx && !p->tunnel.is_silent) || (b->is_used && facts->has_copies))
		interval_ms = GAP_MS;
	if (b->is_wanted && (b->is_used || p->site_state != PROBER_SITE_USED) &&
	    is_due(pr, &b->path, interval_ms, now_ms))
		ping_bypass(pr, p, now_ms);
}

static void step_mtu(struct prober *pr, struct prober_peer *p, const struct prober_facts *facts,
		     uint64_t now_ms)
{
	const struct path *way = p->bypass.is_used ? &p->bypass.path : &p->tunnel;
	struct path_mtu_facts path = {
		.device_bytes = pr->mesh.device_mtu,
		.interval_ms = MAX(MTU_IDLE_MS, pr->mesh.peer_count * MTU_IDLE_PER_PEER_MS),
		.timeout_ms = path_timeout_ms(way)};
	struct path_mtu_ping ping[2];
	unsigned int count;

	if (way->is_silent)
		p->mtu.sent_ms = 0; /* the peer may return on another line */
	if (!facts->is_mapped || !(p->has_tunnel_answer || p->bypass.is_used) || way->is_silent ||
	    path.device_bytes < DP_MTU_MIN || pr->size_pings >= SIZE_PINGS_MAX)
		return;
	if (!p->mtu.bytes || is_within(p->traffic_ms, TRAFFIC_MS, now_ms))
		path.interval_ms = facts->has_large ? MTU_LARGE_MS : MTU_TRAFFIC_MS;
	else if (p->is_narrow) /* it may be idle only because it is avoided */
		path.interval_ms = MTU_TRAFFIC_MS;
	count = path_mtu_step(&p->mtu, &path, now_ms, ping);
	for (unsigned int i = 0; i < count; i++, pr->size_pings++)
		pr->size_cb(p, ping[i], pr->arg);
}

/* Both nodes send offers while they have traffic. A node agrees while it hears the other's, which proves that direction. */
static void step_offer(struct prober *pr, struct prober_peer *p, const struct prober_facts *facts,
		       uint64_t now_ms)
{
	bool is_agreed;

	p->may_lack_prefix = false;
	if (facts->has_offered) {
		p->offer_heard_ms = now_ms;
		p->offer_misses = 0;
	}
	if (!facts->may_translate || p->bypass.is_used || p->site_state == PROBER_SITE_USED ||
	    !is_within(p->traffic_ms, TRAFFIC_MS, now_ms))
		return;
	is_agreed = is_within(p->offer_heard_ms, DP_XLAT_LEASE_MS, now_ms);
	if (is_agreed == p->has_agreed &&
	    is_within(p->offer_sent_ms, p->offer_misses < OFFER_MISSES ? OFFER_MS : IDLE_MS,
		      now_ms))
		return;
	p->has_agreed = is_agreed;
	p->offer_sent_ms = now_ms;
	p->offer_misses++;
	/* The intervals double, because a peer may never make offers. */
	p->may_lack_prefix = p->offer_misses >= OFFER_MISSES &&
			     powerof2(p->offer_misses - OFFER_MISSES) && p->has_tunnel_form &&
			     !p->tunnel.is_silent;
	pr->send_cb(p, is_agreed ? DP_PING_XLAT_AGREED : DP_PING_XLAT, (struct path_stamp){0},
		    pr->arg);
}

/* A peer that was dead must reach the nodes that have served its flows meanwhile, or it would take those flows back.
 * If this node was the absent one, the peer has kept its other tunnels. */
static bool is_returning(const struct prober_peer *p, uint64_t now_ms)
{
	if (p->tunnel.is_silent)
		return is_within(p->dead_ms, WAY_BACK_MS, now_ms);
	return is_within(p->dead_ms, REOPEN_MS, now_ms) && !is_within(p->alone_ms, BACK_MS, now_ms);
}

/* If no peer answers any ping while gossip works, a firewall on this machine may drop the pings. Traffic bypasses that firewall. */
static bool is_cut(const struct prober *pr, const struct prober_peer *p, uint64_t now_ms)
{
	if (p->site_state == PROBER_SITE_USED)
		return false;
	if (!p->tunnel.is_silent || p->bypass.is_used)
		return p->is_cut && is_returning(p, now_ms);
	return p->is_cut || !pr->mesh.is_gossip_answered || p->lost_outside >= OUTSIDE_PINGS ||
	       (!p->tunnel.answers && is_own_line_proven(pr, &p->tunnel));
}

static bool is_tried(const struct prober_peer *p, uint64_t now_ms)
{
	bool has_verdict = p->tunnel.answers || p->tunnel.is_silent || p->bypass.is_used ||
			   p->site_state == PROBER_SITE_USED;

	return has_verdict && !is_within(p->first_ms, WAY_BACK_MS, now_ms);
}

static void report(struct prober_peer *p, uint64_t now_ms)
{
	/* Gossip's probes pass a narrow tunnel, although its pings do not. */
	const struct path *path = bypass_avoids_narrow(&p->bypass) ? &p->bypass.path : &p->tunnel;
	uint32_t timeout_ms = path->rtt_ms[0] ? path_timeout_ms(path) : 0;
	struct gossip_path *r = &p->report;

	r->is_silent = path->is_silent;
	r->is_late = path_is_late(path, now_ms);
	r->loss_pct = (uint8_t)(path_lost(path) * 100 / 64);
	/* Gossip records each change in its black box, so jitter is left out. */
	if (timeout_ms > r->timeout_ms || timeout_ms < r->timeout_ms * 3u / 4)
		r->timeout_ms = timeout_ms;
}

void prober_begin(struct prober *pr, const struct prober_mesh *mesh)
{
	pr->mesh = *mesh;
	pr->quick_ms = MAX(QUICK_MS, pr->quick_count);
	pr->quick_count = pr->idle_pings = pr->size_pings = 0;
}

void prober_step(struct prober *pr, struct prober_peer *p, const struct prober_facts *facts,
		 uint64_t now_ms)
{
	p->first_ms = p->first_ms ?: now_ms;
	if (facts->has_sent || facts->has_heard)
		p->traffic_ms = now_ms;
	if (facts->has_heard)
		p->heard_ms = now_ms;
	if (facts->is_dead)
		p->dead_ms = now_ms;
	p->report.is_busy = pr->mesh.has_choice && is_within(p->traffic_ms, TRAFFIC_MS, now_ms);
	step_tunnel(pr, p, facts, now_ms);
	step_bypass(pr, p, facts, now_ms);
	step_mtu(pr, p, facts, now_ms);
	step_offer(pr, p, facts, now_ms);
	if (pr->mesh.has_site || p->site_state != PROBER_SITE_NONE)
		step_site(pr, p, now_ms);
	p->is_tried |= is_tried(p, now_ms);
	p->is_cut = is_cut(pr, p, now_ms);
	p->is_lossy = p->site_state != PROBER_SITE_USED && !p->tunnel.is_silent &&
		      !p->bypass.is_used && path_is_lossy(&p->tunnel, p->is_lossy);
	p->is_narrow =
		p->site_state != PROBER_SITE_USED && p->mtu.bytes && p->mtu.bytes < DP_MTU_MIN;
	report(p, now_ms);
	if (facts->has_heard && !p->tunnel.is_silent)
		note_life(pr, p, now_ms);
}
