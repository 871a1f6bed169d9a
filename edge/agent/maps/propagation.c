/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What changed, for `edgectl events`, and how long changes of health took to reach edges' maps (edge/agent/base/event_log.h).
 *
 * An edge tells at most once a second. Of a mesh of more than SAMPLE edges each tells at once of some changes, by chance,
 * so that SAMPLE of them do for each; of the others it tells at leisure, which says less about the last moments. */
#include <string.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/log.h"

#define SAMPLE 16u
#define TELL_MS 1000 /* between two reports */
#define TELL_LATER_MS 5000
#define TELL_AGE_MS 60000 /* older ones are told no more */
#define SUM_MS 1500	  /* after a change: by then who can tell has told */

static uint64_t now_us(void)
{
	return uv_hrtime() / 1000;
}

/* ---- events */

static const char *state_of(const struct record *r, const struct fact *f)
{
	bool is_gone = r->is_tombstone || !f;

	if (r->kind == MODEL_KIND_OVERRIDE)
		return !is_gone && (f->u->override.is_drained || f->u->override.part)
			       ? "drained"
			       : "no longer drained";
	if (is_gone || f->is_expired)
		return "removed";
	if (r->kind == MODEL_KIND_BACKEND && agent_fact_backend(f).is_draining)
		return "draining";
	return "set";
}

void agent_propagation_fact(struct agent *a, const struct applied *done)
{
	const struct record *r = done->record;

	agent_say(a, r->kind == MODEL_KIND_OVERRIDE ? "drain" : agent_fact_kind_name(r->kind),
		  &r->writer, done->key, "%s",
		  state_of(r, agent_fact_get(a, &r->writer, r->kind, done->key)))
		->tone =
		r->kind == MODEL_KIND_NODE && !r->is_tombstone ? REPORT_ROUTINE : REPORT_NEUTRAL;
}

/* ---- changes of health */

static void follow_own(struct agent *a, const struct applied *done)
{
	const struct record *r = done->record;
	struct own_backend *o =
		node_id_cmp(&r->writer, &a->self) ? NULL : agent_own_find(a, done->key);
	struct report_change *c;

	if (!o || !o->detected_ns || o->published_ns < o->detected_ns)
		return;
	if (done->change != AGENT_CHANGED) {
		o->changed_seq = r->seq;
		(void)report_change_new(a->reports, (uint32_t)r->generation, r->seq,
					o->detected_ns / 1000, o->published_ns / 1000);
	}
	c = report_change_find(a->reports, (uint32_t)r->generation, o->changed_seq);
	if (c)
		c->later_seq = r->seq;
}

void agent_propagation_health(struct agent *a, const struct applied *done)
{
	const struct record *r = done->record;
	const char *key = done->key;
	struct model_health health = agent_health_find(a, &r->writer, key);
	const char *state = route_health_text(health.state);
	struct report_heard *h;
	struct report_event *e;

	if (!a->loop) /* what the store remembers is no news */
		return;
	follow_own(a, done);
	if (done->change == AGENT_CHANGED)
		return;
	h = &a->maps->propagation.heard[a->maps->propagation.heard_count++ % REPORT_HEARD_MAX];
	*h = (struct report_heard){.origin = plan_node_num(&r->writer),
				   .generation = (uint32_t)r->generation,
				   .seq = r->seq,
				   .heard_us = done->heard_us};
	if (health.state == MODEL_HEALTH_PASSING && health.fault)
		state = health.share_pct ? "on trial after a fault" : "in use despite a fault";
	e = agent_say(a, "health", &r->writer, key, "%s: %s", state, health.why);
	if (health.state == MODEL_HEALTH_FAILING)
		e->tone = REPORT_BAD;
	else if (health.state == MODEL_HEALTH_PASSING && !health.fault)
		e->tone = REPORT_GOOD;
	e->origin = h->origin;
	e->generation = h->generation;
	e->record_seq = h->seq;
}

static void update_event(struct agent *a, const struct report_change *c)
{
	struct report_event *e =
		report_event_of(a->reports, plan_node_num(&a->self), c->generation, c->seq);

	if (e)
		report_change_sum(c, &e->sum);
}

/* A record that only rides on probes can miss a node. In a small mesh, sending it to all costs little. */
static void publish_sum(struct agent *a)
{
	a->maps->propagation.tell_due_ms = agent_now_ms(a);
	a->maps->propagation.is_tell_urgent |= a->world->view.node_count <= SAMPLE;
}

static void told(struct agent *a, uint32_t edge, const struct report_told *t)
{
	struct report_change *c = report_change_find(a->reports, t->generation, t->seq);
	uint32_t edges = c ? c->count : 0;

	if (!c || !report_change_told(c, edge, t, now_us()))
		return;
	update_event(a, c);
	if (t->seq != c->seq)
		c->named_seq = t->seq;
	if (c->is_summed && c->count > edges &&
	    edges < SAMPLE) /* the published sum lacks this edge */
		publish_sum(a);
}

static struct report_told told_of(const struct report_heard *h, uint64_t now)
{
	uint64_t wrote = h->written_us - h->heard_us, ago = now - h->written_us;

	return (struct report_told){.origin = h->origin,
				    .generation = h->generation,
				    .seq = h->seq,
				    .wrote_us = wrote < UINT32_MAX ? (uint32_t)wrote : UINT32_MAX,
				    .ago_us = ago < UINT32_MAX ? (uint32_t)ago : UINT32_MAX};
}

static size_t edges_alive(const struct agent *a)
{
	const struct route_view *v = &a->world->view;
	size_t n = 0;

	for (size_t i = 0; i < v->node_count; i++)
		n += v->node[i].node.is_edge && v->node[i].node.has_forwarder &&
		     v->node[i].state == GOSSIP_ALIVE && !v->node[i].is_summary;
	return n;
}

/* Is it for this edge to tell of that change at once? */
static bool is_sampled(const struct agent *a, const struct report_heard *h)
{
	size_t edges = edges_alive(a);
	uint32_t x = plan_node_num(&a->self) ^ (uint32_t)h->seq * 0x9e3779b1u ^ h->origin;

	x = (x ^ x >> 16) * 0x85ebca6bu;
	x = (x ^ x >> 13) * 0xc2b2ae35u;
	x ^= x >> 16;
	return edges <= SAMPLE || x % edges < SAMPLE;
}

static void written(struct agent *a, struct report_heard *h)
{
	struct agent_propagation *p = &a->maps->propagation;
	struct report_told t;
	uint64_t now = now_us(), due;

	if (h->written_us || !h->heard_us)
		return;
	h->written_us = now;
	if (!a->cfg.self.is_edge)
		return;
	if (h->origin == plan_node_num(&a->self)) {
		t = told_of(h, now);
		told(a, h->origin, &t);
		return;
	}
	due = agent_now_ms(a) + (is_sampled(a, h) ? 0 : TELL_LATER_MS);
	if (!p->tell_due_ms || due < p->tell_due_ms)
		p->tell_due_ms = due;
	p->is_tell_urgent |= is_sampled(a, h);
}

void agent_propagation_word(struct agent *a, const struct record *r)
{
	struct agent_propagation *p = &a->maps->propagation;

	for (size_t i = 0; i < REPORT_HEARD_MAX; i++)
		if (p->heard[i].seq == r->seq &&
		    p->heard[i].generation == (uint32_t)r->generation &&
		    p->heard[i].origin == plan_node_num(&r->writer))
			written(a, &p->heard[i]);
}

void agent_propagation_written(struct agent *a)
{
	for (size_t i = 0; i < REPORT_HEARD_MAX; i++)
		written(a, &a->maps->propagation.heard[i]);
}

/* ---- the record */

static void fill_msg(const struct agent *a, struct report_msg *m)
{
	uint64_t now = now_us();

	for (uint32_t i = 0; i < a->maps->propagation.heard_count && i < REPORT_HEARD_MAX; i++) {
		const struct report_heard *h =
			&a->maps->propagation.heard[(a->maps->propagation.heard_count - 1 - i) %
						    REPORT_HEARD_MAX];

		if (h->written_us && m->told_count < REPORT_TOLD_MAX &&
		    h->origin != plan_node_num(&a->self) && a->cfg.self.is_edge &&
		    now - h->written_us < TELL_AGE_MS * 1000ull)
			m->told[m->told_count++] = told_of(h, now);
	}
	for (uint32_t i = 0; i < a->reports->changes && i < REPORT_CHANGES_MAX; i++) {
		const struct report_change *c =
			&a->reports->change[(a->reports->changes - 1 - i) % REPORT_CHANGES_MAX];
		struct report_own *o = &m->own[m->own_count];

		if (m->own_count == REPORT_SUMS_MAX || !c->count ||
		    now - c->said_us > TELL_AGE_MS * 1000ull)
			break;
		if (now - c->said_us < SUM_MS * 1000ull)
			continue;
		*o = (struct report_own){.generation = c->generation, .seq = c->seq};
		report_change_sum(c, &o->sum);
		m->own_count++;
		if (c->named_seq && m->own_count < REPORT_SUMS_MAX) {
			m->own[m->own_count] = *o;
			m->own[m->own_count++].seq = c->named_seq;
		}
	}
}

static void tell(struct agent *a)
{
	struct agent_propagation *p = &a->maps->propagation;
	struct report_msg m = {0};
	uint8_t buf[REPORT_BYTES_MAX];
	int len, err;

	fill_msg(a, &m);
	len = report_encode(&m, buf, sizeof(buf));
	err = agent_put(a, REPORT_KIND, REPORT_KEY, buf, len, p->is_tell_urgent);
	if (err)
		agent_log("warn", "reach_not_told", "error=\"%s\"", strerror(-err));
	p->told_ms = agent_now_ms(a);
	p->tell_due_ms = 0;
	p->is_tell_urgent = false;
	agent_pump(a);
}

static void say_sum(struct agent *a, struct report_event *of, const struct report_sum *sum)
{
	char slowest[MODEL_NAME_MAX] = "?";
	struct report_event *e;

	for (size_t i = 0; i < a->world->view.node_count; i++)
		if (plan_node_num(&a->world->view.node[i].id) == sum->slowest)
			snprintf(slowest, sizeof(slowest), "%s", a->world->view.node[i].node.name);
	e = agent_say(a, "reach", NULL, of->what,
		      "applied by %u edge%s within %.1f ms (p50), %.1f ms (p99); slowest: %s",
		      sum->edges, sum->edges == 1 ? "" : "s", sum->p50_us / 1000.0,
		      sum->p99_us / 1000.0, slowest);
	memcpy(e->who, of->who, sizeof(e->who));
	e->sum = *sum;
}

void agent_propagation_record(struct agent *a, const struct record *r)
{
	uint32_t from = plan_node_num(&r->writer);
	struct report_msg m;

	if (r->is_tombstone || r->key_len != strlen(REPORT_KEY) ||
	    memcmp(r->key, REPORT_KEY, r->key_len) != 0 || !node_id_cmp(&r->writer, &a->self) ||
	    report_decode(r->value, r->value_len, &m))
		return;
	for (size_t i = 0; i < m.told_count; i++)
		if (m.told[i].origin == plan_node_num(&a->self))
			told(a, from, &m.told[i]);
	for (size_t i = 0; i < m.own_count; i++) {
		struct report_event *e =
			report_event_of(a->reports, from, m.own[i].generation, m.own[i].seq);
		bool is_new = e && !e->sum.edges;

		if (!e)
			continue;
		e->sum = m.own[i].sum;
		if (is_new && e->sum.edges) {
			struct report_event copy = *e; /* the ring may come round to it */

			say_sum(a, &copy, &copy.sum);
		}
	}
}

/* ---- life */

void agent_propagation_tick(struct agent *a)
{
	struct agent_propagation *p = &a->maps->propagation;
	uint64_t now = agent_now_ms(a);

	if (!a->loop || a->is_closing)
		return;
	for (uint32_t i = 0; i < a->reports->changes && i < REPORT_CHANGES_MAX; i++) {
		struct report_change *c = &a->reports->change[i];
		struct report_event *e;
		struct report_sum sum;

		if (c->is_summed || now_us() - c->said_us < SUM_MS * 1000ull)
			continue;
		c->is_summed = true;
		report_change_sum(c, &sum);
		e = report_event_of(a->reports, plan_node_num(&a->self), c->generation, c->seq);
		if (!sum.edges || !e)
			continue;
		struct report_event copy = *e;

		say_sum(a, &copy, &sum);
		publish_sum(a);
	}
	if (p->tell_due_ms && p->tell_due_ms <= now && p->told_ms + TELL_MS <= now)
		tell(a);
}
