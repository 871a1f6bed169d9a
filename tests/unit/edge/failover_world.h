/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* One UDP service in virtual time. Random clients follow the real lookup table, and the real verdicts change that table.
 * Every probe passes, so only the clients' flows can show a fault. */
#ifndef TESTS_UNIT_EDGE_FAILOVER_WORLD_H
#define TESTS_UNIT_EDGE_FAILOVER_WORLD_H

#include <ctype.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "edge/route/yield.h"
#include "edge/verdict/exam.h"
#include "edge/verdict/health.h"

#define BACKENDS_MAX 6
#define TICK_MS 50u
#define TICKS_PER_S (1000 / TICK_MS)
#define DELAY_TICKS_MAX 512
#define QUEUED_BYTES 768u /* of one datagram */

struct stream {
	double per_s;
	unsigned first_client, clients;
	unsigned bytes;
	unsigned delay_ms; /* of the reply */
	bool is_ignored;
};

struct app {
	bool is_victim, is_far;
	bool is_page; /* a maintenance page answers every flow at once */
	bool is_full; /* whenever junk comes, which it hands over to the next backend */
	double loss;
	unsigned delay_ms; /* is added to each reply */
	uint64_t thaw_ms;  /* until then it is frozen, and requests wait in its queue */
	unsigned queued;
	bool hides_queue; /* as a proxy does whose upstream server is frozen */
	struct verdict_port port;
	struct verdict_history history;
	struct verdict_traffic traffic; /* of this tick */
	struct {
		uint16_t count, late, client;
	} due[DELAY_TICKS_MAX];
	struct verdict verdict;
	struct model_comparison told;
	uint64_t exam_end_ms;
	bool wanted_candidate;
	uint8_t trial_pct;
};

static struct world {
	struct route_node node[BACKENDS_MAX];
	struct route_backend backend[BACKENDS_MAX];
	struct app app[BACKENDS_MAX];
	struct model_service service;
	struct route_view view;
	struct route_plan *plan;
	uint64_t now_ms;
	uint64_t narrowed_ms; /* when the workers found a narrow tunnel */
	bool has_sessions;    /* the victims' old flows send requests */
	bool has_narrow_path; /* only long polls reach the victims */
	bool has_chatter;     /* old flows get replies, whatever new ones get */
	struct counts {
		unsigned asked, lost; /* of the flows that deserve a reply */
		unsigned flows, to_spares;
		unsigned faults, ejections;
	} counts;
} world;

static void world_route(void)
{
	route_free(world.plan);
	assert_int_equal(route_compute(&world.view, &world.plan), 0);
}

/* A letter for each backend: n is near, l is near and has weight 1, s is a near standby, m is such a standby with a maintenance page,
 * f is in the next region and g in the last. Victims are capitals. */
static void world_begin(const char *layout, bool is_pinned, long seed)
{
	route_free(world.plan);
	world = (struct world){.now_ms = 1000000,
			       .service = {.name = "app",
					   .hash = is_pinned ? DP_HASH_SOURCE : DP_HASH_5TUPLE,
					   .vip_count = 1,
					   .port_count = 1,
					   .port = {{IPPROTO_UDP, {53, 53}, 0}}},
			       .view = {.node = world.node,
					.node_count = strlen(layout),
					.service = &world.service,
					.service_count = 1,
					.backend = world.backend,
					.backend_count = strlen(layout),
					.region = "n"}};
	srand48(seed);
	assert_int_equal(ip_parse("192.0.2.1", world.service.vip), 0);
	for (size_t i = 0; layout[i]; i++) {
		char kind = (char)tolower(layout[i]);
		struct app *a = &world.app[i];

		a->is_victim = kind != layout[i];
		a->is_page = kind == 'm';
		a->is_far = kind == 'f' || kind == 'g';
		a->port = (struct verdict_port){.l4_proto = IPPROTO_UDP,
						.range = {53, 53},
						.is_required = true,
						.is_pinned = is_pinned,
						.history = &a->history};
		world.node[i] = (struct route_node){.id = {{(uint8_t)(i + 1), (uint8_t)seed}},
						    .node = {.has_forwarder = true, .region = "n"},
						    .state = GOSSIP_ALIVE};
		if (a->is_far)
			world.node[i].node.region[0] = kind;
		world.backend[i] = (struct route_backend){
			.node_idx = i,
			.backend = {.service = "app",
				    .addr = world.service.vip[0],
				    .port = 53,
				    .weight = kind == 'l' ? 1 : 100,
				    .intake.is_standby = kind == 's' || a->is_page}};
	}
	world_route();
}

static void world_set_loss(double loss)
{
	for (struct app *a = world.app; a < world.app + BACKENDS_MAX; a++)
		a->loss = a->is_victim ? loss : 0;
}

static struct ip_addr client_address(unsigned client)
{
	return (struct ip_addr){{0xfd, (uint8_t)(client >> 8), (uint8_t)client}};
}

static size_t world_pinned_owner(unsigned client)
{
	return route_row(world.plan->entry, 97u * client % world.plan->entry->row_count);
}

static void open_flow(const struct stream *s)
{
	const struct route_entry *e = world.plan->entry;
	uint16_t client = (uint16_t)(s->first_client + (unsigned)lrand48() % s->clients);
	size_t owner = world.app->port.is_pinned ? world_pinned_owner(client)
						 : route_row(e, (size_t)lrand48() % e->row_count);
	size_t idx = owner + (world.app[owner].is_full && s->is_ignored);
	struct app *a = &world.app[idx];
	uint64_t read_ms = MAX(world.now_ms, a->thaw_ms);
	uint64_t reply_ms = read_ms + (a->is_page ? 0 : s->delay_ms) + a->delay_ms;
	size_t tick = reply_ms / TICK_MS % DELAY_TICKS_MAX;
	struct verdict_traffic *t = &a->traffic;
	bool is_lost = drand48() < a->loss;

	if (world.has_narrow_path && a->is_victim && !s->delay_ms)
		return;
	world.app[owner].traffic.was_full = idx != owner;
	t->sign[DP_SIGN_OPENED] = t->sign[DP_SIGN_REQUEST] = 1;
	if (a->is_far)
		t->tally[DP_TALLY_IMPORT_ASKED]++;
	if (lrand48() % ++t->tally[DP_TALLY_ASKED] == 0) { /* it is the tick's last flow */
		t->asked = client_address(client);
		t->asked_bytes = (uint16_t)s->bytes;
		t->clients.asked = verdict_client_tag(&t->asked);
	}
	world.counts.flows++;
	world.counts.to_spares += a->is_far || world.backend[idx].backend.intake.is_standby;
	world.counts.asked += !s->is_ignored;
	world.counts.lost += !s->is_ignored && (is_lost || read_ms > world.now_ms + 1000);
	a->queued = world.now_ms < a->thaw_ms && !a->hides_queue ? a->queued + 1 : 0;
	if ((s->is_ignored && !a->is_page) || is_lost)
		return;
	if (reply_ms / 1000 - world.now_ms / 1000 > 1)
		a->due[tick].late++;
	if (lrand48() % ++a->due[tick].count == 0)
		a->due[tick].client = client;
}

static void send_replies(struct app *a)
{
	size_t tick = world.now_ms / TICK_MS % DELAY_TICKS_MAX;
	struct verdict_traffic *t = &a->traffic;

	t->tally[DP_TALLY_SERVED] = (int16_t)a->due[tick].count;
	t->tally[DP_TALLY_LATE] = (int16_t)a->due[tick].late;
	t->tally[DP_TALLY_IMPORT_SERVED] =
		(int16_t)(a->is_far * (a->due[tick].count - a->due[tick].late));
	t->sign[DP_SIGN_ACCEPTED] = a->due[tick].count != 0;
	t->sign[DP_SIGN_REPLY] =
		a->due[tick].count || (world.has_chatter && a->port.past.replied_ms);
	if (t->sign[DP_SIGN_REPLY])
		t->served = client_address(a->due[tick].client ?: 1);
	t->clients.replied = verdict_client_tag(&t->served);
	t->clients.served = a->due[tick].count ? t->clients.replied : 0;
	memset(&a->due[tick], 0, sizeof(a->due[tick]));
}

static void examine(struct app *a)
{
	unsigned queued = world.now_ms < a->thaw_ms ? a->queued : 0;
	const struct verdict_exam passed = {.socket = VERDICT_SOCKET_FOUND,
					    .has_arrived = true,
					    .queued = queued * QUEUED_BYTES,
					    .queued_before = queued * QUEUED_BYTES,
					    .narrowed_ms = world.narrowed_ms};

	if (a->exam_end_ms == world.now_ms)
		verdict_port_exam_end(&a->port, verdict_examine(&a->port, &passed, world.now_ms),
				      world.now_ms);
	if (a->exam_end_ms <= world.now_ms && verdict_port_wants_exam(&a->port, world.now_ms)) {
		verdict_port_exam_begin(&a->port, world.now_ms);
		a->exam_end_ms = world.now_ms + VERDICT_ROUND_MS;
	}
}

/* Exchanges what the health records carry. */
static struct verdict_siblings hear_siblings(size_t idx)
{
	struct app *a = &world.app[idx];
	struct verdict_siblings s = {0};
	bool is_asked = false;

	a->port.sibling = (struct verdict_sibling){0};
	a->told = (struct model_comparison){
		.is_doubted = verdict_port_is_doubted(&a->port, world.now_ms)};
	for (size_t i = 0; i < world.view.backend_count; i++)
		is_asked |= i != idx && world.app[i].told.is_doubted;
	for (size_t i = 0; i < world.view.backend_count; i++) {
		const struct model_comparison *c = &world.app[i].told;
		struct verdict_relation relation = {
			.is_near = !strcmp(world.node[i].node.region, world.node[idx].node.region),
			.is_standby = world.backend[i].backend.intake.is_standby,
			.is_light = route_needs_yield(world.backend[idx].backend.weight,
						      world.backend[i].backend.weight,
						      VERDICT_YIELD_MAX_PCT),
			.is_unused = world.app[i].port.is_unused};

		if (i == idx || !(a->told.is_doubted || is_asked))
			continue;
		s.count++;
		s.usable += !c->is_faulty && !relation.is_unused;
		s.ejected += world.backend[i].health == MODEL_HEALTH_FAILING;
		verdict_hear_sibling(&a->port, 0, c, relation);
		if (!ip_is_zero(&c->client))
			a->port.sibling.client = c->client;
	}
	if (is_asked || a->port.fault) {
		verdict_port_describe(&a->port, 0, world.now_ms, &a->told);
		a->told.client = a->port.past.known[0];
		a->told.is_exporting =
			!a->is_far && route_is_exporting(world.plan, &world.view, "app");
	}
	return s;
}

static void publish(size_t idx)
{
	struct app *a = &world.app[idx];
	struct route_backend *b = &world.backend[idx];
	struct verdict_facts f = {
		.absence = a->port.is_unused ? FAULT_NO_WAY : FAULT_NONE,
		.port = a->port.fault ? &a->port : NULL,
		.siblings = hear_siblings(idx),
		.wants_candidate = verdict_wants_candidate(&a->port, world.now_ms),
		.flows_per_s = verdict_history_flows_per_s(&a->history, world.now_ms),
		.yield_pct = b->yield_pct,
		.is_out = b->health == MODEL_HEALTH_FAILING};
	struct verdict was = a->verdict, v = verdict_health(&f, world.now_ms);

	world.counts.faults += v.fault && !was.fault;
	world.counts.ejections += v.state == MODEL_HEALTH_FAILING && !f.is_out;
	a->verdict = v;
	a->wanted_candidate = f.wants_candidate;
	a->trial_pct = verdict_port_trial_pct(&a->port, world.now_ms);
	a->told.is_faulty = fault_is_of_port(v.fault);
	b->health = v.state;
	b->yield_pct = v.yield_pct;
	b->share_pct = v.trial_pct;
	if (v.state == was.state && v.stay == was.stay && v.yield_pct == was.yield_pct)
		return;
	world_route();
	if (getenv("STORY"))
		print_message("%lu ms: backend %zu: state %d, fault %d, stay %d, yields %u %%\n",
			      world.now_ms, idx, v.state, v.fault, v.stay, v.yield_pct);
}

/* Returns the counts of this time alone. */
static struct counts world_run(unsigned seconds, struct stream first, struct stream second)
{
	const struct stream streams[] = {first, second};

	world.counts = (struct counts){0};
	for (unsigned tick = 0; tick < seconds * TICKS_PER_S; tick++) {
		world.now_ms += TICK_MS;
		for (size_t i = 0; i < 2; i++)
			for (int n = (int)(streams[i].per_s * TICK_MS / 1000 + drand48()); n > 0;
			     n--)
				open_flow(&streams[i]);
		for (size_t i = 0; i < world.view.backend_count; i++) {
			struct app *a = &world.app[i];

			if (world.has_sessions && a->is_victim)
				a->traffic.sign[DP_SIGN_REQUEST]++;
			send_replies(a);
			verdict_port_observe(&a->port, &a->traffic, world.now_ms);
			a->traffic = (struct verdict_traffic){0};
			examine(a);
			if ((tick + 7 * i) % TICKS_PER_S == 0 ||
			    a->port.fault != a->verdict.fault ||
			    verdict_port_trial_pct(&a->port, world.now_ms) != a->trial_pct ||
			    verdict_wants_candidate(&a->port, world.now_ms) != a->wanted_candidate)
				publish(i);
		}
	}
	return world.counts;
}

#endif
