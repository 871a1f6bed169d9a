/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Sends requests to edgefwd and handles its replies. Also asks for its problems, and for larger maps. */
#include <string.h>

#include "edge/agent/link/link.h"
#include "edge/base/log.h"

#define RETRY_MS 5000	    /* between askings for what edgefwd refused */
#define GROW_RETRY_MS 30000 /* an attempt can take seconds of CPU time */
#define ASK_MS 2000	    /* between askings what is wrong there */

int agent_fwd_ask(struct agent *a, struct fwd_msg *msg)
{
	msg->version = FWD_PROTO_VERSION;
	return fwd_send(a->link->fwd, msg);
}

/* A failed return is kept apart, because only edged knows when the node is back. */
static void keep_problems(struct link_state *link, const struct problem_list *l)
{
	problem_list_clear(&link->fwd_problems);
	problem_list_clear(&link->ephemeral.failure);
	for (size_t i = 0; i < l->count; i++) {
		const struct problem_entry *e = &l->entry[i];

		if (e->id != PROBLEM_NODE_REFUSED && e->id != PROBLEM_RETURN_FAILED)
			problem_insert(&link->fwd_problems, e);
		else if (link->ephemeral.return_ms)
			problem_insert(&link->ephemeral.failure, e);
	}
}

/* edgefwd sends one problem in each reply. */
static void take_problem(struct agent *a, uint8_t index, const struct fwd_msg *reply)
{
	struct fwd_msg next = {.kind = FWD_TROUBLE, .verb = (uint8_t)(index + 1)};
	struct problem_list *l = &a->link->fwd_arriving;
	struct fwd_problem p = reply->problem;

	if (!index)
		problem_list_clear(l);
	if (reply->status || index != l->count) /* two rounds of requests can overlap */
		return;
	p.id[sizeof(p.id) - 1] = p.interface[sizeof(p.interface) - 1] = 0;
	if (reply->data_bytes && reply->data_bytes <= FWD_DATA_MAX)
		problem_add(l, problem_by_id(p.id),
			    PROBLEM_OF(.item = p.interface, .hop = p.hop, .has_no_hop = !p.hop),
			    "%.*s", (int)reply->data_bytes, (const char *)reply->data);
	if (next.verb < p.count) {
		(void)agent_fwd_ask(a,
				    &next); /* if the queue is full, the next round starts again */
		return;
	}
	keep_problems(a->link, l);
}

/* ---- growth */

void agent_fwd_grow(struct agent *a)
{
	struct agent_room *r = &a->maps->room;
	struct fwd_msg msg = {
		.kind = FWD_GROW, .verb = FWD_GROW_LOAD, .data_bytes = sizeof(r->want)};

	memcpy(msg.data, r->want, sizeof(r->want));
	if (r->wants_more && r->step == ROOM_IDLE && agent_now_ms(a) >= r->retry_ms &&
	    !agent_fwd_ask(a, &msg))
		r->step = ROOM_LOADING;
}

static void grow_reply(struct agent *a, uint8_t verb, int status)
{
	struct fwd_msg msg = {.kind = FWD_GROW, .verb = FWD_GROW_SWITCH};
	struct agent_room *r = &a->maps->room;

	if (!status && verb == FWD_GROW_LOAD && !agent_fwd_ask(a, &msg)) {
		r->step = ROOM_SWITCHING;
		return;
	}
	r->step = ROOM_IDLE;
	r->wants_more = false;
	r->err = status;
	r->retry_ms = status ? agent_now_ms(a) + GROW_RETRY_MS : 0;
	agent_invalidate(a, AGENT_PLAN, AGENT_NOW);
}

/* ---- answers */

void agent_fwd_reply(const struct fwd_msg *request, const struct fwd_msg *reply, void *arg)
{
	struct agent *a = arg;
	char ip[IP_TEXT_MAX];
	char text[AGENT_TEXT_MAX];

	if (a->is_closing)
		return;
	if (request->kind == FWD_TRACE) {
		agent_trace_reply(a, request, reply);
		return;
	}
	if (request->kind == FWD_HOLD) {
		a->link->hold_reply_cb(a, request, reply);
		return;
	}
	if (request->kind == FWD_BGP) {
		agent_bgp_reply(a, reply);
		return;
	}
	if (request->kind == FWD_NAT) {
		agent_nat_reply(a, request, reply);
		return;
	}
	if (request->kind == FWD_RETURN)
		return; /* edgefwd reports a failure as a problem */
	if (request->kind == FWD_GROW) {
		grow_reply(a, request->verb, reply->status);
		return;
	}
	if (request->kind == FWD_TROUBLE) {
		take_problem(a, request->verb, reply);
		return;
	}
	if (reply->status == 0) {
		if (request->kind == FWD_VIP && request->verb == FWD_VIP_SYNC_END &&
		    !a->link->forwarder.is_refused)
			a->link->vip_text[0] = 0;
		if (request->kind == FWD_WGPEER)
			agent_peers_answered(a, request, false);
		return;
	}
	snprintf(text, sizeof(text), "edgefwd refused %s %s: %.*s",
		 request->kind == FWD_VIP ? "the VIP" : "the WireGuard peer",
		 ip_text((const struct ip_addr *)(const void *)request->addr, ip),
		 (int)sizeof(reply->text), reply->text);
	if (strcmp(text, a->link->vip_text))
		agent_log("error", "refused", "why=\"%s\"", text);
	memcpy(a->link->vip_text, text, sizeof(a->link->vip_text));
	a->link->refused_vip = (struct ip_addr){0};
	if (request->kind == FWD_WGPEER) {
		agent_peers_answered(a, request, true);
		return;
	}
	memcpy(a->link->refused_vip.b, request->addr, sizeof(request->addr));
	/* Asked again later, with everything: the cause may go away. */
	a->link->forwarder.is_refused = true;
	a->link->forwarder.retry_ms = agent_now_ms(a) + RETRY_MS;
}

void agent_fwd_tick(struct agent *a)
{
	struct fwd_msg msg = {.kind = FWD_TROUBLE};

	if (!a->link->is_fwd_up || agent_now_ms(a) < a->link->forwarder.asked_ms + ASK_MS)
		return;
	a->link->forwarder.asked_ms = agent_now_ms(a);
	(void)agent_fwd_ask(a, &msg); /* a full queue: next time */
	agent_fwd_grow(a);
}
