/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* This edge's part in its segment: it publishes how well it can serve, runs the election, and tells edgefwd the result. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_segment_abi.h"
#include "edge/agent/segment/segment.h"
#include "gossip/base/hash.h"
#include "gossip/base/hash_table.h"

/* A tunnel must be silent for so long before VIPs move. With 20 % loss, tunnels count as cut several times a minute. */
#define CUT_MS 3000
/* Two edges that disagree about a third must not outbid each other at the speed of the network. */
#define RECLAIM_MS 500

static int ask(struct agent *a, enum fwd_hold_verb verb, const struct ip_addr *vip)
{
	struct fwd_msg msg = {.kind = FWD_HOLD,
			      .verb = (uint8_t)verb,
			      .reaches_all = !a->segment->facts.misses_rival};

	if (vip)
		memcpy(msg.addr, vip->b, sizeof(msg.addr));
	return agent_fwd_ask(a, &msg);
}

static struct held_vip *find(const struct segment_state *s, const void *addr)
{
	struct held_vip *v;

	HASH_FIND(hh, s->vips, addr, sizeof(v->addr), v);
	return v;
}

/* ---- the connection */

static void on_reply(struct agent *a, const struct fwd_msg *request, const struct fwd_msg *reply)
{
	struct segment_state *s = a->segment;
	struct held_vip *v = find(s, request->addr);

	if (request->verb == FWD_HOLD_RUN_HOOK) {
		if (v)
			agent_floating_done(a, v, reply);
	} else if (request->verb == FWD_HOLD_WATCH) {
		/* An edgefwd that refuses the request would refuse it again at once. */
		s->is_watching = reply->status == -EINVAL;
		s->has_watched = true;
		err_set(&s->forwarder, reply->status, "%.*s", (int)sizeof(reply->text),
			reply->text);
		for (v = s->vips; v; v = v->hh.next)
			if (v->told == FWD_HOLD_PROBE)
				v->told = 0;
	} else if (request->verb == FWD_HOLD_PROBE) {
		if (!v)
			return;
		err_set(&v->probe, reply->status, "%.*s", (int)sizeof(reply->text), reply->text);
		/* An edgefwd that cannot probe must not keep the VIP out of service. */
		v->is_ours |= reply->status != -EINPROGRESS && reply->status != -EADDRINUSE &&
			      reply->status != -EXDEV;
	} else if (request->verb == FWD_HOLD_LISTEN) {
		/* An edgefwd that cannot run the test must not prevent a takeover. */
		s->is_listening = false;
		s->facts.received_ms = agent_now_ms(a);
	} else if (reply->status) {
		err_set(&s->refusal, reply->status, "%.*s", (int)sizeof(reply->text), reply->text);
	} else {
		return;
	}
	agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
}

static void watch_forwarder(struct agent *a)
{
	struct segment_state *s = a->segment;

	if (s->connection != a->link->connections) {
		s->connection = a->link->connections;
		s->is_watching = s->has_watched = s->is_listed = s->is_listening = false;
		s->refusal = (struct err){0};
		for (struct held_vip *v = s->vips; v; v = v->hh.next) {
			v->told = 0;
			v->hook.is_running = false;
			v->hook.members = 0;
		}
	}
	if (a->link->is_fwd_up && !s->is_watching)
		s->is_watching = !ask(a, FWD_HOLD_WATCH, NULL);
}

/* ---- this edge's record */

/* Does this edge reach no backend of some service, although other nodes do? No edge reaches a node that is down. */
static bool misses_service(const struct agent *a)
{
	const struct route_view *view = &a->world->view;
	const struct route_plan *r = a->world->routes;

	for (const struct route_entry *en = r->entry; en < r->entry + r->entry_count; en++) {
		const struct model_service *s = &view->service[en->service_idx];
		bool is_any_up = false;

		if (!route_entry_lost_ms(view, en))
			continue;
		for (size_t i = 0; i < en->used_count; i++)
			is_any_up |= route_node_is_up(&view->node[en->used_node[i]]);
		for (size_t k = 0; is_any_up && k < s->vip_count; k++)
			if (model_prefixes_have(&a->cfg.self.vips, &s->vip[k]))
				return true;
	}
	return false;
}

/* The time for which a worker was down does not count, because the edges notice its return at different moments. */
static bool is_cut_off(struct agent *a)
{
	struct segment_state *s = a->segment;
	/* Without gossip, the other edges would learn this rank only when the fault is over. */
	bool is_unheard = a->view->contact == ROUTE_ALONE &&
			  gossip_core_unanswered_ms(a->core, agent_now_ms(a)) > CUT_MS / 2;

	if (is_unheard || !misses_service(a))
		s->missed_ms = 0;
	else if (!s->missed_ms)
		s->missed_ms = agent_now_ms(a);
	return s->missed_ms && agent_now_ms(a) >= s->missed_ms + CUT_MS;
}

static bool is_forwarder_stuck(const struct agent *a)
{
	uint64_t beat_s = a->maps->mapw ? mapw_edgefwd_beat(a->maps->mapw) : 0;

	return beat_s && uv_hrtime() / 1000000000 >= beat_s + DP_SEGMENT_SILENT_S;
}

static struct model_segment standing(struct agent *a)
{
	struct segment_state *s = a->segment;
	struct model_segment now = a->cfg.segment;
	bool is_gateway_silent = s->forwarder.code == -ENETUNREACH && !now.is_floating;

	if (!is_gateway_silent && !now.is_floating)
		memcpy(now.has_gateway, a->view->host.has_default, sizeof(now.has_gateway));
	s->lacks_gateway = agent_segment_lacks_gateway(a, &now);
	if (is_cut_off(a) || is_gateway_silent || s->lacks_gateway)
		now.rank = MODEL_RANK_CUT;
	now.is_paused = !s->has_heard_mesh || !a->link->is_fwd_up || !s->has_watched ||
			!a->link->forwarder.is_vip_synced || is_forwarder_stuck(a);
	if (s->forwarder.code == -ENETDOWN || s->forwarder.code == -ENOLINK ||
	    s->forwarder.code == -EINVAL || s->refusal.code)
		now.rank = MODEL_RANK_BROKEN;
	return now;
}

static void update_trust(struct agent *a)
{
	const struct route_view *v = &a->world->view;
	struct segment_state *s = a->segment;
	struct election_facts *f = &s->facts;
	size_t known = 0;

	*f = (struct election_facts){.is_floating = a->cfg.segment.is_floating,
				     .is_alone = a->view->contact == ROUTE_ALONE,
				     .received_ms = f->received_ms};
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		bool is_rival = agent_segment_has_rival(a, n);

		if (n->state == GOSSIP_LEFT)
			continue;
		known++;
		f->has_rival |= is_rival;
		f->misses_rival |= is_rival && !route_node_is_reached(n);
		if (n->lost_ms > f->lost_ms)
			f->lost_ms = n->lost_ms;
	}
	s->is_minority = f->misses_rival && known > 2 && a->view->contact != ROUTE_IN_TOUCH;
	s->trust = election_trust_of(&s->memory, f, agent_now_ms(a));
	if (!s->is_listening && (s->trust == ELECTION_LISTENING || s->trust == ELECTION_DEAF)) {
		s->is_listening = !ask(a, FWD_HOLD_LISTEN, NULL);
		s->announced = 0;
	}
}

/* ---- VIPs */

/* What edgefwd has no room for is sent again by the next pass. Returns true if edgefwd has it. */
static bool tell(struct agent *a, struct held_vip *v, enum fwd_hold_verb verb)
{
	if (v->told != verb && !ask(a, verb, &v->addr))
		v->told = (uint8_t)verb;
	return v->told == verb;
}

static bool layer2_step(struct agent *a, struct held_vip *v, const struct election *result,
			bool is_holder, bool is_wanted)
{
	enum fwd_hold_verb answer = a->segment->is_minority ? FWD_HOLD_FILL_IN : FWD_HOLD_ANSWER;
	struct model_claim claim;
	char ip[IP_TEXT_MAX];

	v->is_ours |= result->next_term > 1;
	if (is_wanted && !v->is_ours)
		return tell(a, v, FWD_HOLD_PROBE);
	v->probe.code = 0;
	if (!is_wanted) {
		if (!tell(a, v, result->holder && !is_holder ? FWD_HOLD_STAND_BY : FWD_HOLD_FORGET))
			return false;
		claim = agent_claim_of(a, &a->self, &v->addr);
		if (claim.is_held)
			agent_claim_put(a, &v->addr, (struct model_claim){.term = claim.term});
		return true;
	}
	if (is_holder || agent_now_ms(a) < v->claimed_ms + RECLAIM_MS)
		return tell(a, v, answer);
	v->told = 0; /* another edge may have announced the VIP meanwhile */
	if (!tell(a, v, answer))
		return false;
	v->claimed_ms = agent_now_ms(a);
	agent_claim_put(a, &v->addr, (struct model_claim){result->next_term, true});
	agent_say(a, "vip", &a->self, ip_text(&v->addr, ip), "this node answers for it%s",
		  answer == FWD_HOLD_FILL_IN ? ", unless another machine does" : "");
	return true;
}

static struct held_vip *find_or_add(struct segment_state *s, const struct ip_addr *addr)
{
	struct held_vip *v = find(s, addr);

	if (!v && (v = calloc(1, sizeof(*v)))) {
		v->addr = *addr;
		HASH_ADD(hh, s->vips, addr, sizeof(v->addr), v);
	}
	return v;
}

static bool is_self(const struct agent *a, const struct election_edge *e)
{
	return e && !node_id_cmp(&e->node->id, &a->self);
}

static bool wants(const struct agent *a, const struct segment_edges *segment,
		  const struct ip_addr *vip, const struct election *result)
{
	const struct segment_state *s = a->segment;

	/* An edge that has lost the mesh elects itself, so it also has to be able to serve. */
	if (!agent_fwd_announces(a, vip) || s->forwarder.code == -ENETDOWN)
		return false;
	/* The winner may still distrust its view, so the holder answers until the winner's claim arrives. */
	if (!a->cfg.segment.is_floating && is_self(a, result->holder))
		return true;
	for (const struct election_edge *e = segment->edge; e < segment->edge + segment->count; e++)
		if (is_self(a, e))
			return s->trust == ELECTION_SURE && election_may_take(result, vip, e);
	return false;
}

/* Returns true if edgefwd has been told of every VIP. */
static bool step_vips(struct agent *a, const struct segment_edges *segment)
{
	const struct route_view *view = &a->world->view;
	bool is_complete = true;

	for (const struct route_vip *vip = view->vip; vip < view->vip + view->vip_count; vip++) {
		struct election result;
		struct held_vip *v;
		bool is_wanted;

		if (!agent_vip_is_within(vip, &a->cfg.self))
			continue;
		v = find_or_add(a->segment, &vip->addr);
		if (!v) {
			is_complete = false;
			continue;
		}
		v->pass = a->segment->pass;
		result = agent_segment_elect(a, segment, &vip->addr);
		is_wanted = wants(a, segment, &vip->addr, &result);
		if (a->cfg.segment.is_floating)
			agent_floating_step(a, v, &result, is_self(a, result.holder), is_wanted);
		else
			is_complete &=
				layer2_step(a, v, &result, is_self(a, result.holder), is_wanted);
	}
	return is_complete;
}

static void drop_removed(struct agent *a)
{
	struct segment_state *s = a->segment;
	struct held_vip *v, *next;

	HASH_ITER(hh, s->vips, v, next)
	{
		if (v->pass == s->pass || !tell(a, v, FWD_HOLD_FORGET))
			continue;
		/* NOLINTNEXTLINE(clang-analyzer-*): the table goes with its last entry */
		HASH_DEL(s->vips, v);
		free(v);
		s->is_swept = false;
	}
}

static uint64_t members_hash(const struct agent *a)
{
	const struct route_view *v = &a->world->view;
	uint64_t h = HASH_INIT;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (route_node_is_up(n) ||
		    (n->state == GOSSIP_SUSPECT && a->cfg.segment.is_floating))
			h = hash_add(hash_add(h, n->id.b, sizeof(n->id.b)), &n->is_edge_drained, 1);
	return h;
}

static void run_election(struct agent *a)
{
	struct segment_state *s = a->segment;
	struct segment_edges all, own;

	if (agent_segment_edges(a, &all))
		return; /* the tick tries again */
	own = agent_segment_named(&all, a->cfg.segment.name);
	s->members = members_hash(a);
	s->pass++;
	if (step_vips(a, &own) && !s->is_listed)
		s->is_listed = !ask(a, FWD_HOLD_FORGET_OTHERS, NULL);
	drop_removed(a);
	/* After a partition the winner may be the same, while the router remembers the other side's. */
	if (s->trust == ELECTION_SURE && s->announced != s->members + s->facts.misses_rival &&
	    !ask(a, FWD_HOLD_ANNOUNCE, NULL))
		s->announced = s->members + s->facts.misses_rival;
	free(all.edge);
}

void agent_segment_update(struct agent *a)
{
	const struct route_node *self = agent_world_node(a->world, &a->self);
	struct model_segment now;

	/* A node that leaves goes on answering until another edge announces the VIP. */
	if (!a->cfg.segment.name[0] || a->is_closing || !self || self->state == GOSSIP_LEFT)
		return;
	watch_forwarder(a);
	now = standing(a);
	bool can_act = !now.is_paused;

	if (can_act)
		update_trust(a);
	now.is_paused |=
		agent_now_ms(a) < a->segment->give_way_ms || a->segment->trust >= ELECTION_DEAF;
	agent_segment_put(a, &now);
	if (can_act)
		run_election(a);
	agent_pump(a);
}

void agent_segment_tick(struct agent *a)
{
	struct segment_state *s = a->segment;

	if (!a->cfg.self.is_edge)
		return;
	s->has_heard_mesh = s->has_heard_mesh || agent_is_synced(a);
	if (s->has_heard_mesh && !s->is_swept) {
		agent_claims_sweep(a);
		agent_pump(a);
	}
	if (!a->cfg.segment.name[0])
		agent_on_link_tick(a);
	else if (!agent_is_scheduled(a))
		agent_segment_update(a);
}

void agent_segment_open(struct agent *a)
{
	struct model_segment paused = a->cfg.segment;

	paused.is_paused = true;
	agent_segment_put(a, &paused);
	a->link->hold_reply_cb = on_reply;
}

void agent_segment_free(struct agent *a)
{
	HASH_FREE_ALL(a->segment->vips, free);
}
