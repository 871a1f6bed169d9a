/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/edge/prober_lines.h - a prober and the simulated lines to its peers, in virtual time. */
#ifndef TESTS_UNIT_EDGE_PROBER_LINES_H
#define TESTS_UNIT_EDGE_PROBER_LINES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "edge/prober/prober.h"

#define TICK_MS 50
#define PEERS_MAX 50
#define REPLIES_MAX 1024
#define NEVER UINT32_MAX

struct line {
	struct prober_peer peer;
	struct prober_facts facts;
	uint32_t rtt_ms, loss_pct, site_loss_pct, relay_loss_pct, mtu, relay_mtu;
	uint32_t relay_idx;    /* the only node that reaches both ends, or 0 */
	uint64_t handshake_ms; /* WireGuard holds all packets back until then */
	bool drops_gre, is_old;
	unsigned int sent[DP_PING_BYPASS + 1], lives;
};

static struct {
	struct prober prober;
	struct prober_mesh mesh;
	struct line line[PEERS_MAX];
	struct reply {
		uint64_t at_ms;
		struct line *line;
		uint32_t form;
		struct path_stamp stamp;
		struct path_mtu_ping size;
	} reply[REPLIES_MAX];
	size_t reply_count;
	uint64_t now_ms;
	unsigned int seed;
} net;

static void send_cb(struct prober_peer *p, enum dp_ping_form form, struct path_stamp stamp,
		    void *arg)
{
	struct line *l = (struct line *)p;
	uint32_t loss_pct = form == DP_PING_SITE ? l->site_loss_pct : l->loss_pct;

	(void)arg;
	l->sent[form]++;
	if (form == DP_PING_BYPASS) {
		bool is_tried = p->bypass.relay_idx == l->relay_idx ||
				bypass_is_searching(&p->bypass, net.now_ms);

		loss_pct = l->relay_idx && is_tried ? l->relay_loss_pct : 100;
	}
	if (form != DP_PING_SITE && prober_ping_bytes(&net.prober, p, form) >
					    (form == DP_PING_BYPASS ? l->relay_mtu : l->mtu))
		return;
	if ((uint32_t)rand_r(&net.seed) % 100 < loss_pct ||
	    (form == DP_PING_TUNNEL && (l->drops_gre || l->is_old)))
		return;
	if (form == DP_PING_BARE && !l->is_old)
		form = DP_PING_OFFER;
	assert_true(net.reply_count < REPLIES_MAX);
	net.reply[net.reply_count++] =
		(struct reply){MAX(net.now_ms, l->handshake_ms) + l->rtt_ms, l, form, stamp, {0}};
}

static void size_cb(struct prober_peer *p, struct path_mtu_ping ping, void *arg)
{
	const struct line *l = (struct line *)p;
	size_t at = net.reply_count;

	send_cb(p, DP_PING_SIZE, (struct path_stamp){0}, arg);
	net.reply[at].size = ping;
	if (ping.bytes > (p->bypass.is_used ? l->relay_mtu : l->mtu))
		net.reply_count = at;
}

static void life_cb(struct prober_peer *p, void *arg)
{
	(void)arg;
	((struct line *)p)->lives++;
}

static void tick(void)
{
	size_t kept = 0;

	net.now_ms += TICK_MS;
	for (const struct reply *r = net.reply; r < net.reply + net.reply_count; r++) {
		if (r->at_ms <= net.now_ms && r->form == DP_PING_SIZE)
			path_mtu_answer(&r->line->peer.mtu, r->size);
		else if (r->at_ms <= net.now_ms && r->form == DP_PING_BYPASS)
			prober_bypass_answer(&net.prober, &r->line->peer, r->line->relay_idx,
					     r->stamp, r->at_ms);
		else if (r->at_ms <= net.now_ms)
			prober_answer(&net.prober, &r->line->peer, r->form, r->stamp, r->at_ms);
		else
			net.reply[kept++] = *r;
	}
	net.reply_count = kept;
	prober_begin(&net.prober, &net.mesh);
	for (struct line *l = net.line; l < net.line + net.mesh.peer_count; l++)
		prober_step(&net.prober, &l->peer, &l->facts, net.now_ms);
}

static void run(uint32_t ms)
{
	for (uint32_t t = 0; t < ms; t += TICK_MS)
		tick();
}

/* The time until the peer's is_cut has this value, or NEVER. */
static uint32_t until_cut(const struct line *l, bool is_cut, uint32_t limit_ms)
{
	for (uint32_t t = 0; t <= limit_ms; t += TICK_MS, tick())
		if (l->peer.is_cut == is_cut)
			return t;
	return NEVER;
}

/* A settled LAN. Returns the first line. */
static struct line *begin(uint32_t peer_count, bool has_traffic)
{
	memset(&net, 0, sizeof(net));
	net.prober = (struct prober){.send_cb = send_cb, .size_cb = size_cb, .life_cb = life_cb};
	net.mesh = (struct prober_mesh){.peer_count = peer_count, .has_choice = true};
	for (size_t i = 0; i < peer_count; i++)
		net.line[i] = (struct line){.peer = PROBER_PEER_INIT,
					    .facts = {.is_up = true, .is_watched = true}};
	net.line[0].facts.has_sent = has_traffic;
	run(3000);
	return net.line;
}

#endif
