/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Makes this node's traffic reports from the packet counters of all services and backends.
 *
 * An edge counts a packet for the backend that it chooses, and a worker counts one from another node for the backend that gets it.
 * The counters of other nodes' backends therefore say where this edge sends. Those of the local backends also have the packets from
 * other nodes, which the service's `mesh_packets` counts. The rest entered here, and these counts need two corrections:
 *
 *   - They have packets that went on to the node of their flow.
 *   - They lack orphans, such as the flows of a drained backend, which the edge counts for backend 0.
 *
 * The exit reasons of the programs give the size of each correction, but only for all services together. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/flows/internal.h"
#include "edge/maps/stats.h"

#define READS_PER_TICK 256 /* each is a system call, so a long walk takes several ticks */
#define WALK_TICKS_MAX 16
#define OF_SERVICE (1u << 31)
#define OF_MESH (1u << 30)

/* The last reading of a counter. The sizes of the maps bound their number. */
struct traffic_counter {
	uint32_t key; /* an index of the maps, alone or with OF_SERVICE or OF_MESH */
	uint64_t packets;
	UT_hash_handle hh;
};

struct service_packets {
	uint64_t from_mesh, entered, orphans;
};

struct traffic_due {
	char key[1 + MODEL_NAME_MAX]; /* the report's kind and name */
	struct traffic_report report;
	uint64_t entered,
		orphans; /* of a service with a local backend; the report lacks them until the walk ends */
	UT_hash_handle hh;
};

/* NULL: no memory, so this round lacks the report. */
static struct traffic_due *due_of(struct agent_traffic *t, enum traffic_kind kind, const char *name)
{
	char key[1 + MODEL_NAME_MAX] = {(char)kind};
	struct traffic_due *d;

	memcpy(key + 1, name, strnlen(name, MODEL_NAME_MAX - 1));
	HASH_FIND(hh, t->due, key, sizeof(key), d);
	if (!d) {
		d = calloc(1, sizeof(*d));
		if (!d)
			return NULL;
		memcpy(d->key, key, sizeof(key));
		d->report.kind = kind;
		memcpy(d->report.name, key + 1, sizeof(d->report.name));
		HASH_ADD(hh, t->due, key, sizeof(key), d);
	}
	return d;
}

static void add_sent(struct agent_traffic *t, const char *region, uint64_t packets)
{
	struct traffic_due *d = packets ? due_of(t, TRAFFIC_SENT, region) : NULL;

	if (d)
		d->report.packets += packets;
}

static void add_served(struct agent_traffic *t, const char *service, struct service_packets p)
{
	struct traffic_due *d =
		p.from_mesh || p.entered || p.orphans ? due_of(t, TRAFFIC_SERVED, service) : NULL;

	if (!d)
		return;
	d->report.packets += p.from_mesh;
	d->entered += p.entered;
	d->orphans += p.orphans;
	t->entered += p.entered;
	t->own_orphans += p.orphans;
}

/* What is left of `now` without `before`. A counter that was cleared has nothing new. */
static uint64_t since(uint64_t now, uint64_t before)
{
	return now - MIN(now, before);
}

/* The maps outlive edged, so at most `first_max` packets of a counter's first reading are new. */
static uint64_t new_packets(struct agent_traffic *t, uint32_t key, uint64_t packets,
			    uint64_t first_max)
{
	struct traffic_counter *c;
	uint64_t added;

	HASH_FIND(hh, t->counters, &key, sizeof(key), c);
	if (!c) {
		c = calloc(1, sizeof(*c));
		if (!c)
			return 0;
		*c = (struct traffic_counter){.key = key, .packets = since(packets, first_max)};
		HASH_ADD(hh, t->counters, key, sizeof(key), c);
	}
	added = since(packets, c->packets);
	c->packets = packets;
	return added;
}

static uint64_t read_backend(struct agent *a, uint32_t idx, uint64_t first_max)
{
	struct dp_stat stat;

	if (stats_backend(&a->maps->fds, idx, &stat) || !stat.packets)
		return 0;
	return new_packets(&a->flows->traffic, idx, stat.packets, first_max);
}

static struct service_packets read_service(struct agent *a, const char *name,
					   const struct route_entry *e)
{
	uint32_t idx = plan_svc_idx(a->maps->plan, name, e->family, e->part);
	struct agent_traffic *t = &a->flows->traffic;
	struct service_packets p = {0};
	struct dp_service_stat stat;

	if (!idx || stats_svc(&a->maps->fds, idx, &stat))
		return p;
	p.from_mesh = new_packets(t, OF_MESH | idx, stat.mesh_packets, 0);
	p.entered = since(new_packets(t, OF_SERVICE | idx, stat.packets, 0), p.from_mesh);
	return p;
}

/* The service's packets that none of its backends has counted are orphans. */
static void count_entry(struct agent *a, const struct route_entry *e)
{
	const struct route_view *v = &a->world->view;
	const char *service = v->service[e->service_idx].name;
	struct service_packets p = read_service(a, service, e);
	uint64_t rest = p.entered + p.from_mesh, served = 0;
	struct agent_traffic *t = &a->flows->traffic;
	bool has_local = false;

	/* The backends of an idle service have nothing new, but the first walk must note their counts. */
	if (!rest && t->walk > 1)
		return;
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++) {
		const struct route_node *n = route_node_of(v, c);
		bool is_local = !node_id_cmp(&n->id, &a->self);
		char key[MODEL_KEY_MAX];
		uint64_t packets;
		uint32_t idx;

		if (c->why == ROUTE_OTHER_FAMILY)
			continue;
		idx = plan_backend_idx(a->maps->plan, &n->id,
				       route_backend_key(&v->backend[c->backend_idx], key));
		packets = idx ? read_backend(a, idx, rest) : 0;
		rest = since(rest, packets);
		has_local |= is_local;
		if (is_local)
			served += packets;
		else
			add_sent(t, n->node.region, packets);
	}
	if (!has_local)
		return;
	/* The backends are read after the service, so they may have counted later packets. */
	p.entered = MIN(p.entered, since(served, p.from_mesh));
	p.orphans = MIN(rest, since(t->orphans, t->own_orphans));
	add_served(t, service, p);
}

/* Since the last call. A reason counts merged packets as one, so it is a lower bound. */
static struct traffic_exits new_exits(struct agent *a)
{
	struct traffic_exits before = a->flows->traffic.exits, now;
	struct stats_reason reason[DP_REASON_COUNT];

	if (stats_reasons(&a->maps->fds, reason))
		return (struct traffic_exits){0};
	now = (struct traffic_exits){.from_here = reason[DP_R_LOCAL_DELIVERED].packets,
				     .passed_on = reason[DP_R_PASSED_ON].packets +
						  reason[DP_R_POINTED].packets};
	a->flows->traffic.exits = now;
	return (struct traffic_exits){since(now.from_here, before.from_here),
				      since(now.passed_on, before.passed_on)};
}

static uint64_t scale(uint64_t packets, uint64_t part, uint64_t whole)
{
	return whole ? (uint64_t)((double)packets * (double)part / (double)whole + 0.5) : 0;
}

/* A packet that entered here and went on is reported for this region, where the search for its flow begins. */
static void correct_local(struct agent *a)
{
	struct agent_traffic *t = &a->flows->traffic;
	struct traffic_exits exits = new_exits(a);
	uint64_t found = MIN(since(exits.from_here, t->entered), t->own_orphans);
	uint64_t gone = MIN(since(t->entered, exits.from_here), exits.passed_on);

	for (struct traffic_due *d = t->due; d; d = d->hh.next)
		if (d->report.kind == TRAFFIC_SERVED)
			d->report.packets += scale(d->entered, t->entered - gone, t->entered) +
					     scale(d->orphans, found, t->own_orphans);
	/* `mesh_packets` includes this machine's own clients, so only the reason shows that they entered here. */
	add_sent(t, a->cfg.self.region, MAX(t->entered + t->orphans, exits.from_here));
}

static void add_bypasses(struct agent *a)
{
	for (const struct probed *p = a->view->probed; p; p = p->hh.next) {
		struct traffic_due *d =
			p->relay_name[0] ? due_of(&a->flows->traffic, TRAFFIC_BYPASS, p->region)
					 : NULL;

		if (d)
			memcpy(d->report.relay, p->relay_name, sizeof(d->report.relay));
	}
}

static void end_walk(struct agent *a)
{
	struct agent_traffic *t = &a->flows->traffic;

	if (t->due || t->orphans || t->walk == 1)
		correct_local(a);
	add_bypasses(a);
	t->span_ms = (uint32_t)MAX(MIN(agent_now_ms(a) - t->ended_ms, UINT32_MAX), 1);
	t->ended_ms = agent_now_ms(a);
	t->is_walking = false;
}

static void begin_walk(struct agent *a)
{
	struct agent_traffic *t = &a->flows->traffic;

	if (!t->walk++)
		t->ended_ms = agent_now_ms(a);
	t->is_walking = true;
	t->next_entry = t->entered = t->own_orphans = 0;
	t->orphans = read_backend(a, 0, t->walk > 1 ? UINT64_MAX : 0);
}

void agent_traffic_count(struct agent *a, bool is_new_round)
{
	const struct route_view *v = &a->world->view;
	const struct route_plan *r = a->world->routes;
	struct agent_traffic *t = &a->flows->traffic;
	size_t most =
		MAX(READS_PER_TICK, 2 * (v->backend_count + v->service_count) / WALK_TICKS_MAX);

	if (!a->maps->mapw || !a->maps->plan || !r)
		return;
	if (is_new_round && !t->is_walking && !t->due)
		begin_walk(a);
	for (size_t reads = 0; t->is_walking && reads < most && t->next_entry < r->entry_count;) {
		reads += 1 + r->entry[t->next_entry].choice_count;
		count_entry(a, &r->entry[t->next_entry++]);
	}
	if (t->is_walking && t->next_entry >= r->entry_count)
		end_walk(a);
}

static void forget_oldest_due(struct agent_traffic *t)
{
	struct traffic_due *d = t->due;

	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the head has no predecessor */
	HASH_DEL(t->due, d);
	free(d);
}

size_t agent_traffic_fill(struct agent *a, uint8_t *buf, size_t cap)
{
	struct agent_traffic *t = &a->flows->traffic;
	size_t used = 0;

	while (!t->is_walking && t->due) {
		int len;

		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): HASH_DEL has moved the head on */
		t->due->report.span_ms = t->span_ms;
		len = traffic_report_encode(&t->due->report, buf + used, cap - used);
		if (len < 0)
			break;
		used += (size_t)len;
		forget_oldest_due(t);
	}
	return used;
}

void agent_traffic_count_close(struct agent *a)
{
	struct agent_traffic *t = &a->flows->traffic;
	struct traffic_counter *c, *next;

	while (t->due)
		forget_oldest_due(t);
	HASH_ITER(hh, t->counters, c, next)
	{
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the head has no predecessor */
		HASH_DEL(t->counters, c);
		free(c);
	}
}
