/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Who checks the backends of a headless node: its edged is silent, so nobody there does, and what it said last may be old.
 *
 * Two other live nodes, of its own region first, chosen by a hash that all compute alike, run each check. Their probes
 * go through the data path with the backend's token (bpf/worker/dp_probe.h), so they reach that backend's socket or none. A
 * backend on the node's mesh address is probed at that address. A probe can also fail because the path does not work, so
 * a failure counts only on the mesh address, after a probe has passed, or when another node reports a failure too.
 * Their verdicts are volatile records (kind REPORT_KIND, key "check/NODE/SERVICE/ADDR:PORT", a health value); they end
 * with the node's silence, or with theirs. A backend fails by them when those who have a verdict, two if there are two
 * to ask, all say so. Where nobody can tell, the last known health stands and is shown with its age.
 *
 * A backend without a check gets an implied one, which only reports that its TCP port has closed. */
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/base/log.h"
#include "edge/model/fault.h"

#define JUDGES 2
#define VERDICTS_MAX 4096
#define PREFIX "check/"

struct judged { /* a check that we run for another node */
	struct agent *agent;
	struct peer_probe probe;
	uint32_t slot;
	char key[MODEL_KEY_MAX]; /* the backend's */
	char record[RECORD_KEY_MAX + 1];
	struct check *check;
	bool is_proven; /* a probe has passed, or none is needed for failures to count */
	bool is_said, is_wanted, is_implied;
	bool is_due;		  /* to be said again: somebody has come who didn't hear it */
	struct model_health last; /* unknown: none yet */
	TAILQ_ENTRY(judged) link;
};

struct verdict_id { /* hash key, zeroed before it is filled */
	struct node_id judge;
	char record[RECORD_KEY_MAX + 1];
};
struct verdict {
	struct verdict_id id;
	struct model_health health;
	UT_hash_handle hh;
};

struct judging {
	TAILQ_HEAD(, judged) judged;
	bool is_taken[PEER_PROBE_SLOTS];
	bool is_clear[PEER_PROBE_SLOTS]; /* the data path is known to have no probe in this slot */
	struct verdict *verdicts;
	bool has_new_headless;
};

/* ---- who */

static uint64_t rank_of(const struct route_node *n, const struct route_node *owner)
{
	uint64_t h = 0xcbf29ce484222325ull;

	for (size_t i = 0; i < NODE_ID_BYTES; i++)
		h = (h ^ n->id.b[i] ^ (uint64_t)owner->id.b[i] << 8) * 0x100000001b3ull;
	/* Nodes of other regions come after those of its own. Nodes without a data path come last. */
	return h >> 2 | (uint64_t)(strcmp(n->node.region, owner->node.region) != 0) << 62 |
	       (uint64_t)!n->node.has_forwarder << 63;
}

/* How many of the live nodes are asked to judge before this one? SIZE_MAX: it is not alive, or the owner itself. */
static size_t place_of(const struct route_view *v, const struct route_node *owner,
		       const struct node_id *id, size_t *ret_alive)
{
	uint64_t own = 0;
	size_t before = 0, alive = 0;
	bool is_there = false;

	for (size_t i = 0; i < v->node_count; i++)
		if (!node_id_cmp(&v->node[i].id, id) && v->node[i].state == GOSSIP_ALIVE &&
		    !v->node[i].is_summary) {
			own = rank_of(&v->node[i], owner);
			is_there = true;
		}
	for (size_t i = 0; i < v->node_count; i++) {
		const struct route_node *n = &v->node[i];

		if (n == owner || n->state != GOSSIP_ALIVE || n->is_summary)
			continue;
		alive++;
		before += rank_of(n, owner) < own;
	}
	*ret_alive = alive;
	return is_there ? before : SIZE_MAX;
}

static void record_key(const struct route_node *owner, const char *key,
		       char buf[RECORD_KEY_MAX + 1])
{
	/* Names are unique in a mesh; a backend's key leaves room for one. */
	snprintf(buf, RECORD_KEY_MAX + 1, PREFIX "%.31s/%.89s", owner->node.name, key);
}

/* ---- our own verdicts */

static void unsay(struct judged *j)
{
	if (j->is_said)
		(void)agent_del(j->agent, REPORT_KIND, j->record, true);
	j->is_said = false;
}

static void say(struct judged *j)
{
	uint8_t buf[RECORD_VALUE_MAX];
	int len, err;

	j->is_due = false;
	j->last.changed_unix_ms = agent_unix_ms(); /* else the same again would be no news */
	len = model_health_encode(&j->last, buf, sizeof(buf));
	err = agent_put(j->agent, REPORT_KIND, j->record, buf, len, true);
	j->is_said |= !err;
	if (err)
		agent_log("warn", "verdict_not_told", "backend=%s error=\"%s\"", j->record,
			  strerror(-err));
	agent_pump(j->agent);
}

static void on_check(const struct check_result *r, void *arg)
{
	struct judged *j = arg;

	j->last = (struct model_health){.state = (uint8_t)r->state, .is_exact = true};
	memcpy(j->last.why, r->why, sizeof(j->last.why));
	j->is_proven |= r->state == MODEL_HEALTH_PASSING;
	if (j->is_implied && r->state == MODEL_HEALTH_PASSING) {
		/* An open port does not overrule a fault that the backend's node has found. */
		j->last.state = MODEL_HEALTH_UNKNOWN;
		j->is_due = false;
		unsay(j);
		agent_pump(j->agent);
	} else if (j->is_proven) {
		say(j);
	}
}

void agent_peer_checks_member(struct agent *a, const struct gossip_member *m)
{
	struct judged *j;

	a->view->judging->has_new_headless |= m->state == GOSSIP_HEADLESS;
	TAILQ_FOREACH(j, &a->view->judging->judged, link)
	j->is_due |= j->is_said && m->state == GOSSIP_ALIVE;
}

bool agent_peer_checks_are_due(const struct agent *a)
{
	return a->view->judging->has_new_headless && !agent_is_invalid(a, AGENT_MEMBERS);
}

static void stop(struct agent *a, struct judged *j)
{
	check_stop(j->check);
	if (!a->is_closing)
		unsay(j);
	TAILQ_REMOVE(&a->view->judging->judged, j, link);
	a->view->judging->is_taken[j->slot] = false;
	free(j);
}

static bool has_service_on(const struct route_view *v, const struct ip_addr *vip, uint32_t port)
{
	for (size_t i = 0; i < v->service_count; i++) {
		const struct model_service *s = &v->service[i];
		bool has_vip = false;

		for (size_t k = 0; k < s->vip_count; k++)
			has_vip |= ip_equal(&s->vip[k], vip);
		for (size_t k = 0; has_vip && k < s->port_count; k++)
			if (s->port[k].ports.lo <= port && port <= s->port[k].ports.hi)
				return true;
	}
	return false;
}

/* The port of the implied check, or 0. Applications open the ports of a range on demand. */
static uint16_t implied_port(const struct model_backend *b, const struct model_service *s)
{
	struct model_ports l = model_backend_ports(b, s);

	for (const struct model_port *p = l.port; p < l.port + l.count; p++)
		if (p->l4_proto == IPPROTO_TCP && p->ports.lo == p->ports.hi)
			return p->to;
	return 0;
}

/* Finds a VIP of the backend's service and family, and a port of it without a service. A probe that the data path misses
 * then reaches no backend at all. False: there is none. A backend on the mesh address gets vport 0, unless it is proxied:
 * edgeproxy admits only what the data path delivers. */
static bool plan_probe(const struct agent *a, const struct route_node *owner,
		       const struct model_backend *b, uint32_t slot, struct peer_probe *ret_probe)
{
	const union fact_value *v = agent_fact_find(a, NULL, MODEL_KIND_SERVICE, b->service);

	*ret_probe = (struct peer_probe){.owner = owner->id,
					 .token = b->token,
					 .port = model_check_port(b, v ? &v->service : NULL)};
	if (b->check.kind == MODEL_CHECK_NONE)
		ret_probe->port = v ? implied_port(b, &v->service) : 0;
	else if (ip_equal(&b->addr, &owner->node.mesh_addr) && !b->proxy[0])
		return true;
	for (size_t i = 0; v && ret_probe->port && i < v->service.vip_count; i++) {
		const struct ip_addr *vip = &v->service.vip[i];

		/* A packet to one of this machine's addresses passes no hook. */
		if (ip_is_v4(vip) != ip_is_v4(&b->addr) || agent_host_has(a, vip))
			continue;
		for (uint32_t port = UINT16_MAX + 1 - PEER_PROBE_SLOTS + slot;
		     port >= PEER_PROBE_SLOTS; port -= PEER_PROBE_SLOTS) {
			if (has_service_on(&a->world->view, vip, port))
				continue;
			ret_probe->vip = *vip;
			ret_probe->vport = (uint16_t)port;
			return true;
		}
	}
	return false;
}

static bool ignore_timeout_cb(void *arg)
{
	(void)arg;
	return true;
}

static void start(struct agent *a, const struct route_node *owner, const struct model_backend *b,
		  const char *key, peer_probe_cb write_cb)
{
	static const struct model_check implied = {.kind = MODEL_CHECK_TCP,
						   .interval_ms = 1000,
						   .timeout_ms = 900,
						   .rise = 2,
						   .fall = 3};
	struct check_of of = {.addr = b->addr, .state = MODEL_HEALTH_UNKNOWN};
	struct judging *g = a->view->judging;
	struct peer_probe probe;
	uint32_t slot = 0;
	struct judged *j;

	while (slot < PEER_PROBE_SLOTS && g->is_taken[slot])
		slot++;
	if (slot == PEER_PROBE_SLOTS || !plan_probe(a, owner, b, slot, &probe) ||
	    (probe.vport && write_cb(a, slot, &probe)))
		return;
	g->is_clear[slot] &= !probe.vport;
	j = calloc(1, sizeof(*j));
	if (!j)
		return;
	j->agent = a;
	j->probe = probe;
	j->slot = slot;
	j->is_wanted = true;
	j->is_proven = !probe.vport;
	snprintf(j->key, sizeof(j->key), "%s", key);
	record_key(owner, key, j->record);
	of.port = probe.port;
	of.is_for_peer = true;
	of.is_half_open = j->is_implied = b->check.kind == MODEL_CHECK_NONE;
	/* The host's firewall may limit the probes. A container that has exited sends no reset. */
	if (j->is_implied && !b->container_id)
		of.is_busy_cb = ignore_timeout_cb;
	of.via_addr = probe.vip;
	of.via_port = probe.vport;
	snprintf(of.name, sizeof(of.name), "%s", key);
	if (check_start(a->checks, &of, j->is_implied ? &implied : &b->check, on_check, j,
			&j->check)) {
		free(j);
		return;
	}
	TAILQ_INSERT_TAIL(&g->judged, j, link);
	g->is_taken[slot] = true;
	agent_log("info", "judging", "backend=%s why=\"its node is headless\"", j->record);
}

static void want(struct agent *a, const struct route_node *owner, const struct model_backend *b,
		 peer_probe_cb write_cb)
{
	char key[MODEL_KEY_MAX];
	struct peer_probe probe;
	struct judged *j;

	/* Programs are run for own backends only: a record of another's must not choose one, and one asks its own machine. */
	if (b->check.kind == MODEL_CHECK_EXEC || (b->proxy[0] && b->check.port) ||
	    ip_is_zero(&owner->node.mesh_addr) || model_backend_key(b, key))
		return;
	TAILQ_FOREACH(j, &a->view->judging->judged, link)
	if (!node_id_cmp(&j->probe.owner, &owner->id) && !strcmp(j->key, key))
		break;
	/* The service's VIPs or ports may have changed. */
	if (j && (!plan_probe(a, owner, b, j->slot, &probe) ||
		  memcmp(&probe, &j->probe, sizeof(probe)) != 0)) {
		stop(a, j);
		j = NULL;
	}
	if (!j) {
		start(a, owner, b, key, write_cb);
		return;
	}
	j->is_wanted = true;
	/* The maps may be new. While edgefwd is away, its pinned maps keep the entry. */
	if (j->probe.vport)
		(void)write_cb(a, j->slot, &j->probe);
}

/* A node that hears of another's failing verdict needs no proof of its own that the backend can be reached. */
static bool has_failing_verdict(const struct judging *g, const struct judged *j)
{
	for (const struct verdict *d = g->verdicts; d; d = d->hh.next)
		if (d->health.state == MODEL_HEALTH_FAILING && !strcmp(d->id.record, j->record))
			return true;
	return false;
}

static bool has_sibling(const struct agent *a, const struct route_backend *b)
{
	const struct route_backend *other;
	struct route_walk walk;

	route_walk_begin(&walk, a->world->routes, &a->world->view, b->backend.service);
	while ((other = route_walk_next(&walk)))
		if (other != b && ip_is_v4(&other->backend.addr) == ip_is_v4(&b->backend.addr))
			return true;
	return false;
}

static void want_all(struct agent *a, bool is_checked, peer_probe_cb write_cb)
{
	const struct route_view *v = &a->world->view;
	bool has_headless = false;

	for (size_t i = 0; i < v->node_count; i++)
		has_headless |= v->node[i].state == GOSSIP_HEADLESS;
	for (size_t i = 0; has_headless && i < v->backend_count; i++) {
		const struct route_backend *b = &v->backend[i];
		const struct route_node *owner = &v->node[b->node_idx];
		size_t alive;

		if (owner->state == GOSSIP_HEADLESS && b->backend.is_checked == is_checked &&
		    (is_checked || has_sibling(a, b)) &&
		    place_of(v, owner, &a->self, &alive) < JUDGES) {
			struct model_backend model = route_backend_model(b);

			want(a, owner, &model, write_cb);
		}
	}
}

void agent_peer_checks_tick(struct agent *a, peer_probe_cb write_cb)
{
	struct judging *g = a->view->judging;
	struct judged *j, *next;

	g->has_new_headless &= agent_is_invalid(a, AGENT_MEMBERS);
	TAILQ_FOREACH(j, &g->judged, link)
	j->is_wanted = false;
	want_all(a, true, write_cb); /* first, in case the slots run out */
	want_all(a, false, write_cb);
	for (j = TAILQ_FIRST(&g->judged); j; j = next) {
		next = TAILQ_NEXT(j, link);
		if (!j->is_wanted)
			stop(a, j);
		else if (j->is_due || (!j->is_said && j->last.state && has_failing_verdict(g, j)))
			say(j);
	}
	/* This also frees the slots that an earlier edged left behind. */
	for (uint32_t slot = 0; slot < PEER_PROBE_SLOTS; slot++)
		if (!g->is_taken[slot] && !g->is_clear[slot])
			g->is_clear[slot] = !write_cb(a, slot, NULL);
}

/* ---- verdicts of all */

static bool make_id(const struct record *r, struct verdict_id *ret_id)
{
	memset(ret_id, 0, sizeof(*ret_id));
	if (r->key_len <= strlen(PREFIX) || r->key_len > RECORD_KEY_MAX ||
	    memcmp(r->key, PREFIX, strlen(PREFIX)) != 0)
		return false;
	ret_id->judge = r->writer;
	memcpy(ret_id->record, r->key, r->key_len);
	return true;
}

bool agent_peer_checks_record(struct agent *a, const struct record *r)
{
	struct judging *g = a->view->judging;
	struct verdict_id id;
	struct model_health h;
	struct verdict *d;

	if (!make_id(r, &id))
		return false;
	HASH_FIND(hh, g->verdicts, &id, sizeof(id), d);
	if (r->is_tombstone) {
		if (d) {
			HASH_DEL(g->verdicts, d);
			free(d);
		}
		return d != NULL;
	}
	if (model_health_decode(r->value, r->value_len, &h))
		return false;
	if (!d) {
		d = HASH_COUNT(g->verdicts) < VERDICTS_MAX ? calloc(1, sizeof(*d)) : NULL;
		if (!d)
			return false;
		d->id = id;
		HASH_ADD(hh, g->verdicts, id, sizeof(d->id), d);
	}
	if (d->health.state != h.state)
		agent_say(a, "verdict", &r->writer, id.record + strlen(PREFIX), "%s: %s",
			  h.state == MODEL_HEALTH_PASSING ? "passing" : "failing", h.why)
			->tone = h.state == MODEL_HEALTH_PASSING ? REPORT_GOOD : REPORT_BAD;
	d->health = h;
	return true;
}

/* May a passing verdict overrule what the backend's own node said last? Older versions probe the node's mesh address,
 * where another socket may answer. A check also says nothing about a watched process, the engine's verdict or
 * a fault that was found while the check passed. */
static bool may_pass(const struct model_health *own, const struct model_health *verdict)
{
	return own->state == MODEL_HEALTH_PASSING ||
	       (verdict->is_exact && own->cause != MODEL_CAUSE_GONE &&
		own->cause != MODEL_CAUSE_SILENT && own->fault != FAULT_UNHEALTHY &&
		own->fault != FAULT_PAUSED);
}

void agent_peer_checks_apply(const struct agent *a, const struct route_node *node,
			     size_t node_count, const struct route_node *owner, const char *key,
			     struct model_health *health)
{
	size_t failing = 0, passing = 0, alive = 0, needed;
	const struct model_health *last[MODEL_HEALTH_FAILING + 1] = {NULL};
	struct verdict_id id;

	if (owner->state != GOSSIP_HEADLESS)
		return;
	/* Its node cannot end a comparison that was under way. */
	if (!health->comparison.is_faulty)
		health->comparison = (struct model_comparison){0};
	memset(&id, 0, sizeof(id));
	record_key(owner, key, id.record);
	for (size_t i = 0; i < node_count; i++) {
		struct verdict *d;

		if (node[i].state != GOSSIP_ALIVE || &node[i] == owner || node[i].is_summary)
			continue;
		alive++;
		id.judge = node[i].id;
		HASH_FIND(hh, a->view->judging->verdicts, &id, sizeof(id), d);
		if (!d ||
		    (d->health.state == MODEL_HEALTH_PASSING && !may_pass(health, &d->health)))
			continue;
		last[d->health.state] = &d->health;
		passing += d->health.state == MODEL_HEALTH_PASSING;
		failing += d->health.state == MODEL_HEALTH_FAILING;
	}
	needed = alive < JUDGES ? alive : JUDGES;
	if (failing && !passing && failing >= needed)
		*health = *last[MODEL_HEALTH_FAILING];
	else if (passing && !failing && passing >= needed)
		*health = *last[MODEL_HEALTH_PASSING];
	health->cause =
		passing + failing >= needed && needed ? MODEL_CAUSE_OTHERS : MODEL_CAUSE_STALE;
}

/* ---- life */

int agent_peer_checks_open(struct agent *a)
{
	a->view->judging = calloc(1, sizeof(*a->view->judging));
	if (!a->view->judging)
		return -ENOMEM;
	TAILQ_INIT(&a->view->judging->judged);
	return 0;
}

void agent_peer_checks_close(struct agent *a)
{
	struct verdict *d, *next;
	struct judged *j;

	if (!a->view->judging)
		return;
	while ((j = TAILQ_FIRST(&a->view->judging->judged)))
		stop(a, j);
	d = a->view->judging->verdicts;
	HASH_CLEAR(hh, a->view->judging->verdicts);
	for (; d; d = next) {
		next = d->hh.next;
		free(d);
	}
	free(a->view->judging);
	a->view->judging = NULL;
}
