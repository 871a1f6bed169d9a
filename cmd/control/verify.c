/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* verify, converged, quarantine.list.
 *
 * verify           {is_same, maps: {is_read, text: why not, nodes, backends, services, rows, vips: looked at},
 *                   differences: [sentence], left_out, edges: [{name, is_same, text: sentence}]}   of this region
 * converged        {is_converged, missing: [sentence], nodes: that agree, unheard: [name]} of other regions: their summaries
 * quarantine.list  {records: [{spec, kind, key, writer, generation, seq, why, age_ms, has_former}]}
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "edge/route/majority.h"

#define SENTENCES_MAX 100

struct sentences {
	struct ctl_out *o;
	size_t left_out;
};

static void begin(struct sentences *s, struct ctl_out *o, const char *key)
{
	*s = (struct sentences){.o = o};
	ctl_key_array(o, key);
}

static void say(const char *text, void *arg)
{
	struct sentences *s = arg;

	if (ctl_count(s->o) == SENTENCES_MAX) {
		s->left_out++;
		return;
	}
	ctl_text(s->o, text);
}

__attribute__((format(printf, 2, 3))) static void sayf(struct sentences *s, const char *fmt, ...)
{
	char text[320];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	say(text, s);
}

/* ---- verify */

static size_t put_maps(const struct ctl_look *l, struct ctl_out *o)
{
	struct plan_verified done = {0};
	struct sentences s;
	struct err e = {0};
	int rc;

	begin(&s, o, "differences");
	rc = agent_verify(l->cfg->agent, say, &s, &done, &e);
	ctl_end(o);
	ctl_key_uint(o, "left_out", s.left_out);
	ctl_key_map(o, "maps");
	ctl_key_bool(o, "is_read", !rc);
	ctl_key_text(o, "text", rc ? e.text : "");
	ctl_key_uint(o, "nodes", done.nodes);
	ctl_key_uint(o, "backends", done.backends);
	ctl_key_uint(o, "services", done.services);
	ctl_key_uint(o, "rows", done.rows);
	ctl_key_uint(o, "vips", done.vips);
	ctl_end(o);
	return done.differences;
}

/* The services in the buckets that differ: the right one is among them. */
static bool name_services(const struct ctl_look *l, const uint32_t *ours, const uint32_t *theirs,
			  char *buf, size_t cap)
{
	const struct route_view *v = l->v.view;
	size_t len = 0, named = 0;

	buf[0] = 0;
	if (!memcmp(ours, theirs, PLAN_SUMS * sizeof(*ours)))
		return false;
	for (size_t i = 0; i < v->service_count; i++) {
		unsigned int k = plan_sums_bucket(v->service[i].name);

		if (ours[k] == theirs[k] || len + 1 >= cap)
			continue;
		len += (size_t)snprintf(buf + len, cap - len, "%s%s", named++ ? ", " : "",
					v->service[i].name);
	}
	return true;
}

/* A sentence in buf. False: it is not as it should be. Previous owners are forgotten after a while, so that a node that has just
 * started, or heard of a change at another time, is the same by itself. */
static bool compare(const struct ctl_look *l, const struct agent_tables *ours,
		    const struct gossip_member *m, char *buf, size_t cap)
{
	struct agent_tables theirs;
	char owners[120], prevs[120];
	bool is_owner, is_prev;

	if (!agent_tables_of(l->cfg->agent, &m->id, &theirs)) {
		snprintf(buf, cap, "has not reported its lookup tables");
		return false;
	}
	if (memcmp(theirs.digest, ours->digest, sizeof(theirs.digest)) != 0) {
		snprintf(buf, cap, "has different records, or has not reported since they changed");
		return false;
	}
	if (!theirs.has_sums || !theirs.is_written) {
		snprintf(buf, cap, "its maps are not written");
		return false;
	}
	is_owner = name_services(l, ours->sums.owners, theirs.sums.owners, owners, sizeof(owners));
	is_prev = name_services(l, ours->sums.prevs, theirs.sums.prevs, prevs, sizeof(prevs));
	if (!is_owner && !is_prev) {
		snprintf(buf, cap, "the same tables");
		return true;
	}
	if (!is_owner) {
		snprintf(buf, cap,
			 "the same owners; the previous owners differ, which is normal for up to "
			 "%d minutes after a restart or change: %s",
			 PLAN_PREV_MS / 60000, prevs);
		return true;
	}
	snprintf(buf, cap, "different owners: %s%s%s", owners,
		 is_prev ? "; different previous owners: " : "", prevs);
	return false;
}

static bool put_edges(const struct ctl_look *l, struct ctl_out *o)
{
	size_t count = gossip_core_member_count(l->cfg->core);
	struct agent_tables ours;
	bool is_same = true;

	agent_tables_self_sums(l->cfg->agent, &ours);
	ctl_key_array(o, "edges");
	for (size_t i = 0; i < count && ours.has_sums; i++) {
		struct gossip_member member;
		char text[300];
		bool is_it;

		gossip_core_member_at(l->cfg->core, i, &member);
		if (member.is_self || member.state != GOSSIP_ALIVE || !member.has_forwarder ||
		    strcmp(member.region, l->v.view->region) != 0)
			continue;
		is_it = compare(l, &ours, &member, text, sizeof(text));
		is_same &= is_it;
		ctl_map(o);
		ctl_key_text(o, "name", member.name);
		ctl_key_bool(o, "is_same", is_it);
		ctl_key_text(o, "text", text);
		ctl_end(o);
	}
	ctl_end(o);
	return is_same;
}

int ctl_verify(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	size_t differences;
	bool is_same;

	(void)a;
	(void)e;
	differences = put_maps(l, o);
	if (l->ret_is_doubtful)
		*l->ret_is_doubtful = differences > 0;
	is_same = put_edges(l, o);
	ctl_key_bool(o, "is_same", is_same && !differences);
	return 0;
}

/* ---- converged */

static void add_missing(const struct ctl_look *l, const struct agent_tables *ours,
			const struct gossip_member *m, struct sentences *s)
{
	struct agent_tables theirs;

	switch (m->state) {
	case GOSSIP_ALIVE:
		break;
	case GOSSIP_HEADLESS:
	case GOSSIP_SUSPECT:
		sayf(s, "node %s is %s", m->name, route_state_text(m->state));
		return;
	case GOSSIP_DEAD:
	case GOSSIP_LEFT:
		return;
	}
	if (!agent_tables_of(l->cfg->agent, &m->id, &theirs))
		sayf(s, "node %s has not reported its records yet", m->name);
	else if (memcmp(theirs.digest, ours->digest, sizeof(theirs.digest)) != 0)
		sayf(s, "node %s has different records, or has not reported since they changed",
		     m->name);
	else if (!theirs.is_written)
		sayf(s, "node %s has not written its maps yet", m->name);
}

static void add_regions(const struct ctl_look *l, struct sentences *s)
{
	struct gossip_region g;

	for (size_t i = 0; i < gossip_core_region_count(l->cfg->core); i++) {
		gossip_core_region_at(l->cfg->core, i, &g);
		if (g.is_own || g.is_dead)
			continue;
		if (!g.has_value)
			sayf(s, "region %s has sent no summary yet", g.name);
		else if (g.is_behind)
			sayf(s, "the summary of region %s is outdated", g.name);
	}
}

void ctl_put_unheard(const struct route_view *v, struct ctl_out *o)
{
	ctl_key_array(o, "unheard");
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (route_node_is_unheard(n))
			ctl_text(o, n->node.name);
	ctl_end(o);
}

int ctl_converged(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		  struct err *e)
{
	size_t count = gossip_core_member_count(l->cfg->core), live = 0, missing;
	struct route_count heard = route_heard_of(l->v.view);
	struct agent_tables ours;
	struct sentences s;

	(void)a;
	(void)e;
	agent_tables_self(l->cfg->agent, &ours);
	begin(&s, o, "missing");
	if (!ours.is_written)
		say("this node has not written its maps yet", &s);
	if (l->v.is_unmet)
		say("no seed has answered yet", &s);
	if (route_is_minority(heard))
		sayf(&s, "this node hears only %zu of %zu nodes, so it may be cut off",
		     heard.reached, heard.known);
	for (size_t i = 0; i < count; i++) {
		struct gossip_member member;

		gossip_core_member_at(l->cfg->core, i, &member);
		live += member.state == GOSSIP_ALIVE;
		if (!member.is_self)
			add_missing(l, &ours, &member, &s);
	}
	add_regions(l, &s);
	missing = ctl_count(o);
	ctl_end(o);
	ctl_key_bool(o, "is_converged", !missing);
	ctl_key_uint(o, "nodes", live);
	ctl_put_unheard(l->v.view, o);
	return 0;
}

/* ---- quarantine */

int ctl_quarantine_list(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
			struct err *e)
{
	struct agent_quarantined q;

	(void)a;
	(void)e;
	ctl_key_array(o, "records");
	for (size_t i = 0; agent_quarantine_at(l->cfg->agent, i, &q); i++) {
		char why[80] = "it can't be read";

		if (q.is_death && q.signal)
			snprintf(why, sizeof(why), "it crashed edged: %s", strsignal(q.signal));
		else if (q.is_death)
			snprintf(why, sizeof(why), "it crashed edged");
		ctl_map(o);
		ctl_key_text(o, "spec", q.spec);
		ctl_key_text(o, "kind", q.kind);
		ctl_key_text(o, "key", q.key);
		ctl_key_text(o, "writer", q.writer);
		ctl_key_uint(o, "generation", q.generation);
		ctl_key_uint(o, "seq", q.seq);
		ctl_key_text(o, "why", why);
		ctl_key_age(o, "age_ms", l->unix_ms, q.unix_s * 1000);
		ctl_key_bool(o, "has_former", q.has_former);
		ctl_end(o);
	}
	ctl_end(o);
	return 0;
}
