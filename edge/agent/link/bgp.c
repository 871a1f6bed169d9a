/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Asks edgefwd which VIPs this edge's BGP daemon exports, and publishes the answer. */
#include <stdlib.h>
#include <string.h>

#include "edge/agent/link/link.h"

#define ROUND_TICKS 2
#define ROUND_VIPS 60 /* unchanged VIPs that a round checks again */
#define GRACE_MS 3500 /* for a new route, or a restart of the daemon */

struct bgp_vip {
	struct ip_addr addr; /* first, for route_vip_cmp() */
	uint8_t result;	     /* enum model_export */
	bool is_wanted;
	uint8_t due;	    /* in so many rounds it is checked */
	uint64_t absent_ms; /* since when it is wanted but not exported, or 0 */
};

static bool has_lasted(const struct agent *a, bool is_so, uint64_t *since_ms)
{
	*since_ms = is_so ? *since_ms ?: agent_now_ms(a) : 0;
	return is_so && agent_now_ms(a) - *since_ms >= GRACE_MS;
}

/* A daemon that has never handled a VIP may serve another purpose, beside static routes. */
static bool is_responsible(const struct agent *a)
{
	const struct agent_bgp *s = &a->link->bgp;

	return s->daemon.state != BGP_UNKNOWN &&
	       (s->is_used || (a->cfg.bgp == AGENT_BGP_NAMED && s->daemon.state < BGP_BIRD));
}

bool agent_bgp_may_export(const struct agent *a)
{
	const struct agent_bgp *s = &a->link->bgp;

	for (size_t i = 0; s->is_used && s->daemon.count[BGP_UP] && i < s->count; i++)
		if (s->vip[i].result == EXPORT_UNKNOWN ||
		    s->vip[i].result == agent_fwd_route_for(a, &s->vip[i].addr).bits)
			return true;
	return false;
}

static void publish(struct agent *a)
{
	struct agent_bgp *s = &a->link->bgp;
	struct model_bgp b = {.daemon = s->daemon, .is_used = s->is_used};
	struct model_bgp_run at = {0}, run = {0};
	uint8_t buf[RECORD_VALUE_MAX];

	memcpy(b.version, a->cfg.self.version, sizeof(b.version));
	b.has_lost_session = has_lasted(a, s->is_used && s->daemon.count[BGP_DOWN], &s->down_ms);
	for (size_t i = 0; is_responsible(a) && i < s->count; i++) {
		const struct bgp_vip *v = &s->vip[i];

		if (v->result == EXPORT_MISSING && !b.missing_count++)
			b.first_missing = v->addr;
		if (v->result != run.result || ip_is_v4(&v->addr) != ip_is_v4(&run.first)) {
			model_bgp_append(&b, &at, &run);
			run = (struct model_bgp_run){.first = v->addr, .result = v->result};
		}
		run.last = v->addr;
	}
	model_bgp_append(&b, &at, &run);
	/* An unchanged record causes no gossip. After a failure, the next round tries again. */
	if (s->is_used || is_responsible(a) || s->daemon.name[0][0])
		(void)agent_put(a, MODEL_KIND_TROUBLE, MODEL_BGP_KEY, buf,
				model_bgp_encode(&b, buf, sizeof(buf)), false);
	else if (gossip_core_get_record(a->core, &a->self, MODEL_KIND_TROUBLE, MODEL_BGP_KEY,
					&(struct record){0}))
		(void)agent_del(a, MODEL_KIND_TROUBLE, MODEL_BGP_KEY, false);
	else
		return;
	agent_pump(a);
}

static void follow_view(struct agent *a)
{
	const struct route_view *view = &a->world->view;
	struct bgp_vip *list = calloc(view->vip_count + 1, sizeof(*list)), *v = list;
	struct agent_bgp *s = &a->link->bgp;

	if (!list)
		return;
	for (size_t i = 0; i < view->vip_count; i++) {
		const struct ip_addr *addr = &view->vip[i].addr;
		const struct bgp_vip *old =
			s->count ? bsearch(addr, s->vip, s->count, sizeof(*old), route_vip_cmp)
				 : NULL;

		if (!model_prefixes_have(&a->cfg.self.vips, addr))
			continue;
		/* A change is checked twice, because the daemon may follow a moment later. */
		*v = (struct bgp_vip){
			*addr, .is_wanted = agent_fwd_has_route(a, agent_fwd_route_for(a, addr)),
			.due = 2};
		if (old && old->is_wanted == v->is_wanted)
			*v = *old;
		if (!v->due && (i / ROUND_VIPS + s->ticks / ROUND_TICKS) %
					       (view->vip_count / ROUND_VIPS + 1) ==
				       0)
			v->due = 1;
		v++;
	}
	free(s->vip);
	s->vip = list;
	s->count = (size_t)(v - list);
}

/* Asks for the due VIPs from s->next on. */
static void ask(struct agent *a)
{
	struct agent_bgp *s = &a->link->bgp;
	struct fwd_msg msg = {.kind = FWD_BGP};

	for (size_t i = s->next, n = 0; i < s->count && n < BGP_ASKED_MAX; i++)
		if (s->vip[i].due) {
			struct ip_prefix p = agent_fwd_route_for(a, &s->vip[i].addr);

			memcpy(msg.data + msg.data_bytes, &p, sizeof(p));
			msg.data_bytes = (uint16_t)(++n * sizeof(p));
		}
	s->asking = agent_fwd_ask(a, &msg) ? 0 : a->link->connections;
}

static void judge(const struct agent *a, struct bgp_vip *v, uint8_t bits)
{
	v->result = bits ?: v->is_wanted ? EXPORT_UNKNOWN : EXPORT_WITHDRAWN;
	if (has_lasted(a, v->result == EXPORT_UNKNOWN, &v->absent_ms))
		v->result = EXPORT_MISSING;
	if (v->due && v->result != EXPORT_UNKNOWN)
		v->due--;
}

void agent_bgp_reply(struct agent *a, const struct fwd_msg *reply)
{
	struct agent_bgp *s = &a->link->bgp;
	struct bgp_answer answer = {0};

	if (reply->data_bytes == sizeof(answer))
		memcpy(&answer, reply->data, sizeof(answer));
	bool has_sessions = answer.daemon.name[0][0];
	bool has_changed = memcmp(&s->daemon, &answer.daemon, sizeof(s->daemon)) != 0;

	s->asking = 0;
	s->is_used |= answer.has_route || (has_sessions && a->cfg.bgp == AGENT_BGP_NAMED);
	/* Without sessions, one answer holds for all VIPs. */
	for (size_t n = 0; s->next < s->count; s->next++) {
		struct bgp_vip *v = &s->vip[s->next];

		if (s->daemon.state == BGP_UNKNOWN)
			v->absent_ms = 0;
		if (v->due && n == BGP_ASKED_MAX)
			break;
		if (v->due || !has_sessions)
			judge(a, v, has_sessions ? answer.bits[n++] : 0);
	}
	s->daemon = answer.daemon;
	for (size_t i = 0; has_changed && i < s->count; i++)
		s->vip[i].due = 2;
	if (s->next < s->count)
		ask(a);
	else
		publish(a);
}

void agent_bgp_tick(struct agent *a)
{
	struct agent_bgp *s = &a->link->bgp;
	struct model_bgp stored;
	struct record r;

	if (!s->ticks && a->cfg.bgp &&
	    gossip_core_get_record(a->core, &a->self, MODEL_KIND_TROUBLE, MODEL_BGP_KEY, &r))
		s->is_used = !model_bgp_decode(r.value, r.value_len, &stored) && stored.is_used;
	if (s->ticks++ % ROUND_TICKS)
		return;
	if (!a->cfg.bgp || !a->link->is_fwd_up) {
		s->daemon = (struct bgp_daemon){.state = BGP_UNKNOWN};
		publish(a);
	} else if (s->asking != a->link->connections) {
		follow_view(a);
		s->next = 0;
		ask(a);
	}
}
