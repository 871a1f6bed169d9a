/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/agent/guard/guard.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/flows/internal.h"
#include "edge/agent/guard/watch.h"
#include "edge/base/log.h"
#include "edge/verdict/takeover.h"

#define STEP_MS 2000
#define STEP_PER_NODE_MS 20 /* a node sends 100 reports a second, so each peer gets two a step */
#define HALF_TICK_MS 500
#define STEPS_MIN (GUARD_ONSET_STEPS + GUARD_STREAK_STEPS - 1)
#define MAJORITY_WAIT_MS 5000 /* for a brief suspicion to end */
#define SURVEY_MS 10000	      /* enough for a walk through the largest flow table */
#define REST_MS 15000	      /* after a revert, until the clients and their flows are back */
#define FAILURE_SHOWN_MS 600000
#define REVERT_FAILED "the revert failed" /* begins the message in the history */
#define REPLACED "replaced by change"	  /* likewise */

struct guard {
	uint32_t id;
	bool is_witness;
	uint64_t began_ms, step_ms, stepped_ms, ended_ms;
	uint64_t writer_lost_ms, orphaned_ms;
	uint64_t ended_order; /* of the newest entry at that time; 0 if another node has ended it */
	struct watch *watches;
	struct survey_query *query; /* for the flows that the change has cut off; NULL once read */
	size_t query_count;
	bool is_asking;	   /* the survey borrows the queries */
	bool is_uncounted; /* a node has not reported all such flows */
	struct guard_progress progress;
	UT_hash_handle hh;
};

static struct guard *find(const struct agent *a, uint32_t id)
{
	struct guard *g;

	HASH_FIND(hh, a->guards->by_id, &id, sizeof(id), g);
	return g;
}

/* Pings keep the nodes of an unheard region in use for a while, but no verdict passes between them and this node. */
static const struct agent_region *unheard_region(const struct agent *a, const struct route_node *n)
{
	for (size_t i = 0; n->is_summary && i < a->regions->count; i++)
		if (a->regions->r[i]->is_unheard && !strcmp(a->regions->r[i]->name, n->node.region))
			return a->regions->r[i];
	return NULL;
}

static bool is_alive(const struct agent *a, const struct route_node *n)
{
	return n->state == GOSSIP_ALIVE && !n->is_removed && !unheard_region(a, n);
}

/* When the node was lost, or 0. A node that this one does not know yet is not lost. */
static uint64_t lost_ms(const struct agent *a, const struct route_node *n)
{
	if (!n || is_alive(a, n))
		return 0;
	return unheard_region(a, n) ? unheard_region(a, n)->unheard_ms : n->state_ms;
}

static struct guard *add(struct agent *a, const struct history_entry *e)
{
	const struct route_node *writer = agent_world_node(a->world, &e->writer);
	struct guard *g = calloc(1, sizeof(*g));

	if (!g)
		return NULL;
	g->id = e->head.id;
	g->began_ms = g->stepped_ms = e->heard_ms;
	g->is_witness =
		e->heard_ms && writer && (is_alive(a, writer) || lost_ms(a, writer) > e->heard_ms);
	g->step_ms = MAX(STEP_MS, STEP_PER_NODE_MS * a->world->view.node_count);
	if (watch_has_old_node(a)) /* it does not hurry its reports */
		g->step_ms = MAX(g->step_ms, agent_report_round_ms(a));
	g->step_ms = roundup(g->step_ms, 1000);
	g->progress.duration_ms = MAX(e->guard_s * UINT64_C(1000), STEPS_MIN * g->step_ms);
	HASH_ADD(hh, a->guards->by_id, id, sizeof(g->id), g);
	return g;
}

/* The guard watches the services that existed before the change. False: no memory. */
static bool add_watches(struct guard *g, const struct history_entry *e, struct watch_context *c)
{
	const struct route_view *v = &c->agent->world->view;
	struct watch **of = calloc(v->service_count + 1, sizeof(struct watch *));
	struct model_service *added = agent_added_services(e);
	bool has_memory = of && added;

	for (const struct history_item *item = e->item; item < e->item + e->count; item++) {
		const struct history_subject subject = history_subject_of(item);

		for (size_t i = 0; has_memory && i < v->service_count; i++) {
			if (subject.service[0] && strcmp(subject.service, v->service[i].name) != 0)
				continue;
			if (!of[i] && (of[i] = watch_new(c, &v->service[i]))) {
				of[i]->next = g->watches;
				g->watches = of[i];
			}
			has_memory = of[i];
			if (has_memory)
				watch_item(of[i], item);
		}
	}
	free(of);
	for (struct watch *w = g->watches; w; w = w->next)
		if (w->has_shrunk)
			watch_heir(w, c->agent, added);
	free(added);
	return has_memory;
}

static void on_survey(void *arg)
{
	struct guard *g = arg;

	g->is_asking = false;
}

/* Any worker may have flows on a removed address, but a node removes only its own backends. False: no memory. */
static bool ask_for_cut_flows(struct agent *a, struct guard *g, const struct history_entry *e)
{
	struct survey_config cfg = {.timeout_ms = SURVEY_MS,
				    .is_patient = true,
				    .awaits_recovery = true,
				    .cb = on_survey,
				    .arg = g};
	const struct route_view *v = &a->world->view;
	bool has_shrunk = false, has_lost_backend = false;

	for (const struct watch *w = g->watches; w; w = w->next)
		has_shrunk |= w->has_shrunk;
	for (size_t i = 0; i < e->count; i++)
		has_lost_backend |= e->item[i].kind == MODEL_KIND_BACKEND && !e->item[i].is.len;
	if (!has_shrunk && !has_lost_backend)
		return true;
	g->query = cfg.query = calloc(v->node_count + 1, sizeof(*g->query));
	if (!g->query)
		return false;
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (!node_id_cmp(&n->id, &a->self) || (has_shrunk && route_node_is_up(n)))
			g->query[cfg.query_count++] =
				(struct survey_query){.node = n->id, .message.change_id = g->id};
	g->query_count = cfg.query_count;
	g->is_asking = !agent_survey_start(a, &cfg);
	return g->is_asking;
}

/* Takes the replies that have arrived, so that a silent node delays no revert. */
static void read_cut_flows(struct guard *g)
{
	g->is_uncounted = false;
	for (struct survey_query *q = g->query; q < g->query + g->query_count; q++) {
		struct flow_cut *cut = &q->message.cut;

		for (struct watch *w = g->watches; w && cut->service[0]; w = w->next) {
			if (!strcmp(w->was.name, cut->service)) {
				w->facts.ongoing += cut->ongoing;
				w->facts.finished += cut->finished;
			}
		}
		g->progress.reset += cut->reset;
		g->is_uncounted |= !cut->is_complete;
		*cut = (struct flow_cut){.is_complete = cut->is_complete};
	}
	if (!g->is_asking) {
		free(g->query);
		g->query = NULL;
	}
}

/* Without memory, this node is no judge, and reverts the change as it would after a restart. */
void agent_guard_begin(struct agent *a, const struct problem_list *problems)
{
	const struct history_entry *e = history_find(&a->ops->history, a->ops->written_id);
	struct guard *g = e && e->guard_s && !find(a, e->head.id) ? add(a, e) : NULL;
	struct watch_context c;

	if (!g)
		return;
	c = watch_context(a, problems);
	g->progress.is_judge = add_watches(g, e, &c) && ask_for_cut_flows(a, g, e);
	a->flows->is_guarded = true;
	free(c.edges.edge);
}

/* ---- the end */

static void end(struct agent *a, struct guard *g, enum guard_phase phase, const char *reason)
{
	g->progress.phase = phase;
	snprintf(g->progress.reason, sizeof(g->progress.reason), "%s", reason);
	g->ended_ms = agent_now_ms(a);
	for (const struct watch *w = g->watches; w && phase == GUARD_REVERTED; w = w->next)
		watch_restore_baseline(w, a);
	watch_free(g->watches);
	g->watches = NULL;
}

/* Ends the guard if the history has a verdict. */
static bool follow_history(struct agent *a, struct guard *g)
{
	const struct history *h = agent_change_log(a);
	const struct history_entry *e = history_find(h, g->id), *note;

	if (!e)
		end(a, g, GUARD_UNJUDGED, "it has expired from the history");
	else if ((note = history_note_on(h, e, HISTORY_REVERT)))
		end(a, g, GUARD_REVERTED, note->message);
	else if (history_note_on(h, e, HISTORY_UNDO))
		end(a, g, GUARD_REVERTED, "an operator has undone it");
	else if ((note = history_note_on(h, e, HISTORY_KEPT)))
		end(a, g,
		    strstr(note->message, REVERT_FAILED) ? GUARD_NOT_REVERTED
		    : strstr(note->message, REPLACED)	 ? GUARD_REPLACED
							 : GUARD_KEPT,
		    note->message);
	return g->ended_ms;
}

static void on_answer(int status, const char *text, void *arg)
{
	struct agent_guards *all = arg;

	(void)status; /* the history shows the result */
	snprintf(all->answer, sizeof(all->answer), "%s", text);
}

/* A revert that fails is recorded too, so that no other node repeats it. A keep that fails is repeated at the next tick. */
static void conclude(struct agent *a, struct guard *g, enum guard_phase phase, const char *reason)
{
	struct agent_receipt receipt = {0};
	struct agent_request q = {on_answer,	     a->guards,	      &receipt,
				  .author = "guard", .is_root = true, .is_forced = true};
	bool is_harmful = phase == GUARD_REVERTED;
	char name[16];

	snprintf(q.message, sizeof(q.message), "%s", reason);
	if (is_harmful)
		agent_undo(a, g->id, HISTORY_REVERT, &q);
	if (is_harmful && !follow_history(a, g)) {
		phase = GUARD_NOT_REVERTED;
		memcpy(g->progress.failure, a->guards->answer, sizeof(g->progress.failure));
		snprintf(q.message, sizeof(q.message), REVERT_FAILED "; %.180s", reason);
	}
	if (phase != GUARD_REVERTED && agent_history_note(a, HISTORY_KEPT, g->id, &q) &&
	    !is_harmful)
		return;
	if (phase == GUARD_REVERTED && receipt.warning[0]) {
		phase = GUARD_NOT_REVERTED;
		snprintf(g->progress.failure, sizeof(g->progress.failure), "%.199s",
			 receipt.warning);
	}
	end(a, g, phase, reason);
	g->ended_order = agent_change_log(a)->last_order;
	snprintf(name, sizeof(name), "change %08x", g->id);
	const char *verb = phase == GUARD_REVERTED || receipt.warning[0] ? "reverted" : "kept";

	agent_say(a, "change", &a->self, name, "is %s: %s", verb, q.message)->tone =
		is_harmful ? REPORT_BAD : REPORT_GOOD;
	agent_log(is_harmful ? "warn" : "info", "guard", "change=%08x result=%s why=\"%s\"", g->id,
		  verb, q.message);
}

/* ---- while it is open */

static struct takeover_facts count_nodes(const struct agent *a, const struct guard *g)
{
	struct takeover_facts f = {.is_witness = g->is_witness,
				   .due_ms = g->began_ms + g->progress.duration_ms};
	const struct route_view *v = &a->world->view;
	struct gossip_member m;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		f.lost += route_node_votes(n) && (!route_node_is_up(n) || unheard_region(a, n)) &&
			  (!g->is_witness || lost_ms(a, n) >= g->began_ms);
		if (!is_alive(a, n))
			continue;
		f.heard += route_node_votes(n);
		f.rank += node_id_cmp(&n->id, &a->self) < 0 && !watch_is_old(n) &&
			  agent_may_lease(a, &n->id);
		f.is_behind |= gossip_core_member_get(a->core, &n->id, &m) && m.is_behind;
	}
	return f;
}

static void keep(struct agent *a, struct guard *g)
{
	const struct history *h = &a->ops->history;
	const struct history_entry *later = history_overwritten_by(h, history_find(h, g->id));
	char reason[HISTORY_MESSAGE_MAX];
	size_t judged = 0, quiet = 0;

	if (later) {
		snprintf(reason, sizeof(reason), "some or all of its values were " REPLACED " %08x",
			 later->head.id);
		conclude(a, g, GUARD_REPLACED, reason);
		return;
	}
	for (const struct watch *w = g->watches; w; w = w->next) {
		judged += verdict_guard_has_traffic(&w->whole);
		quiet += !verdict_guard_has_traffic(&w->whole);
	}
	/* A revert would not restore these connections, and the next attempt would reset more. */
	if (g->progress.reset)
		snprintf(reason, sizeof(reason),
			 "it has reset %llu established connection%s, which a revert cannot "
			 "restore; drain a backend with --wait before you remove it",
			 (unsigned long long)g->progress.reset, g->progress.reset == 1 ? "" : "s");
	else if (g->is_uncounted)
		snprintf(reason, sizeof(reason),
			 "a node did not report its flows, so the guard cannot tell whether the "
			 "removal has cut off clients");
	else if (!judged)
		snprintf(reason, sizeof(reason),
			 "there was too little traffic before or after it to judge it");
	else if (quiet)
		snprintf(reason, sizeof(reason),
			 "no harm was found, but %zu of %zu services had too little traffic to "
			 "judge",
			 quiet, quiet + judged);
	else
		snprintf(reason, sizeof(reason), "no harm was found");
	conclude(a, g, judged && !g->is_uncounted ? GUARD_KEPT : GUARD_UNJUDGED, reason);
}

/* True: a service is harmed. */
static bool step(struct agent *a, struct guard *g, const struct problem_list *problems,
		 char why[HISTORY_MESSAGE_MAX])
{
	double seconds = (double)(agent_now_ms(a) - g->stepped_ms) / 1000;
	struct watch_context c = watch_context(a, problems);
	struct guard_counts sum = {0};
	bool is_harmed = false;

	if (g->query)
		read_cut_flows(g);
	for (struct watch *w = g->watches; w && !is_harmed; w = w->next) {
		w->facts.has_lost_address = w->has_shrunk && g->is_uncounted;
		is_harmed = watch_step(w, &c, seconds, why);
		verdict_guard_add(&sum, &w->whole.after, 1);
	}
	if (is_harmed && g->progress.reset)
		snprintf(why + strlen(why), HISTORY_MESSAGE_MAX - strlen(why),
			 "; established connections reset: %llu",
			 (unsigned long long)g->progress.reset);
	free(c.edges.edge);
	g->stepped_ms = agent_now_ms(a);
	g->progress.flows = (uint64_t)sum.n[GUARD_FLOWS];
	g->progress.served = MIN((uint64_t)MAX(sum.n[GUARD_SERVED], 0), g->progress.flows);
	g->progress.passed = (uint64_t)sum.n[GUARD_PASSED];
	g->progress.limited = (uint64_t)sum.n[GUARD_LIMITED];
	return is_harmed;
}

/* A harm that begins just before the end gets the steps that it needs. */
static bool is_in_doubt(const struct guard *g)
{
	for (const struct watch *w = g->watches; w; w = w->next)
		for (size_t harm = GUARD_HARM_OFF_AIR; harm <= GUARD_HARM_REFUSED; harm++)
			if (w->whole.streak[harm].steps)
				return g->progress.elapsed_ms <
				       g->progress.duration_ms + GUARD_STREAK_STEPS * g->step_ms;
	return false;
}

/* On another node, the same command may mean other backends, drains or leases. */
static bool is_same_command(const struct agent *a, const struct history_entry *e,
			    uint32_t command_hash)
{
	if (!command_hash || e->command_hash != command_hash)
		return false;
	for (size_t i = 0; i < e->count; i++)
		if (e->item[i].kind != MODEL_KIND_SERVICE && e->item[i].kind != MODEL_KIND_FILTER)
			return !node_id_cmp(&e->writer, &a->self);
	return true;
}

static const struct history_entry *recent_revert(const struct agent *a, uint32_t command_hash)
{
	HISTORY_EACH (e, &a->ops->history) {
		const struct history_entry *guarded;

		if (e->type != HISTORY_REVERT || !e->heard_ms ||
		    agent_now_ms(a) >= e->heard_ms + REST_MS)
			continue;
		guarded = history_find(&a->ops->history, e->refers);
		if (guarded && is_same_command(a, guarded, command_hash))
			return e;
	}
	return NULL;
}

static void judge(struct agent *a, struct guard *g, const struct problem_list *problems)
{
	const struct takeover_facts f = count_nodes(a, g);
	uint64_t now_ms = agent_now_ms(a);
	const struct history_entry *revert =
		recent_revert(a, history_find(&a->ops->history, g->id)->command_hash);
	char why[HISTORY_MESSAGE_MAX];

	/* An earlier run of the command has been reverted, so this one is no longer whole. */
	if (revert)
		memcpy(why, revert->message, sizeof(why));
	if (revert ||
	    (now_ms + HALF_TICK_MS >= g->stepped_ms + g->step_ms && step(a, g, problems, why)))
		conclude(a, g, GUARD_REVERTED, why);
	else if (g->query || is_in_doubt(g))
		return;
	else if (now_ms >= f.due_ms && verdict_may_keep(&f))
		keep(a, g);
	else if (now_ms >= f.due_ms + MAJORITY_WAIT_MS)
		conclude(a, g, GUARD_REVERTED,
			 "its node lost contact with half of the mesh or more");
}

static void stand_by(struct agent *a, struct guard *g)
{
	const struct history_entry *e = history_find(&a->ops->history, g->id);
	const struct route_node *writer = agent_world_node(a->world, &e->writer);
	struct takeover_facts f = count_nodes(a, g);
	char why[HISTORY_MESSAGE_MAX];

	g->writer_lost_ms = lost_ms(a, writer) ? g->writer_lost_ms ?: lost_ms(a, writer) : 0;
	f.writer_lost_ms = g->writer_lost_ms;
	f.is_writer = !node_id_cmp(&e->writer, &a->self);
	f.is_behind |= a->backends->is_recalling;
	if ((!f.is_writer && !agent_may_lease(a, &a->self)) ||
	    !verdict_takeover(&g->orphaned_ms, &f, agent_now_ms(a)))
		return;
	snprintf(why, sizeof(why), "node %s %s before it could confirm the change", e->node,
		 f.is_writer ? "restarted" : "was lost");
	conclude(a, g, GUARD_REVERTED, why);
}

static void forget(struct agent *a, struct guard *g)
{
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the head has no predecessor */
	HASH_DEL(a->guards->by_id, g);
	watch_free(g->watches);
	free(g->query);
	free(g);
}

static void add_new(struct agent *a)
{
	if (!a->ops->has_new_guard)
		return;
	a->ops->has_new_guard = false;
	HISTORY_EACH (e, &a->ops->history)
		if (e->guard_s && !find(a, e->head.id) && !add(a, e))
			a->ops->has_new_guard = true; /* the next tick tries again */
}

void agent_guards_tick(struct agent *a, const struct problem_list *problems)
{
	const struct history *h = &a->ops->history;
	struct guard *g, *next;

	add_new(a);
	a->flows->is_guarded = false;
	HASH_ITER(hh, a->guards->by_id, g, next)
	{
		if (g->ended_ms && g->query) {
			read_cut_flows(g);
		} else if (g->ended_ms && !history_find(h, g->id)) {
			forget(a, g);
		} else if (!g->ended_ms && !follow_history(a, g)) {
			a->flows->is_guarded |= !g->writer_lost_ms;
			g->progress.elapsed_ms = agent_now_ms(a) - g->began_ms;
			if (g->progress.is_judge)
				judge(a, g, problems);
			else
				stand_by(a, g);
		}
	}
}

const struct guard_progress *agent_guard_progress(struct agent *a, uint32_t id)
{
	const struct guard *g = find(a, id);

	return g ? &g->progress : NULL;
}

/* An operator or another guard has changed one of the objects since the guard ended. */
static bool is_taken_over(const struct history *h, const struct guard *g)
{
	const struct history_entry *guarded = history_find(h, g->id);

	for (const struct history_entry *e = history_next(h, NULL);
	     guarded && e && e->head.order > g->ended_order; e = history_next(h, e))
		for (size_t i = 0; e->type <= HISTORY_REVERT && i < e->count; i++)
			for (size_t k = 0; k < guarded->count; k++)
				if (history_is_same_object(&e->item[i], &guarded->item[k]))
					return true;
	return false;
}

int agent_guard_admit(struct agent *a, uint32_t command_hash, struct err *e)
{
	const struct history_entry *revert;

	agent_pump(a);
	revert = recent_revert(a, command_hash);
	if (!revert)
		return 0;
	return err_set(e, -EAGAIN,
		       "this command was reverted as change %08x, and can be repeated in %d s: %s",
		       revert->refers,
		       (int)((revert->heard_ms + REST_MS - agent_now_ms(a) + 999) / 1000),
		       revert->message);
}

uint32_t agent_guard_of_command(struct agent *a, uint32_t command_hash)
{
	const struct history *h = agent_change_log(a);

	add_new(a);
	for (struct guard *g = a->guards->by_id; g; g = g->hh.next) {
		if (g->ended_ms || follow_history(a, g))
			continue;
		const struct history_entry *e = history_find(h, g->id);

		if (is_same_command(a, e, command_hash) && !history_overwritten_by(h, e))
			return g->id;
	}
	return 0;
}

/* Problems are public, and the cause of the failure may quote a private field. */
void agent_guard_problems(const struct agent *a, struct problem_list *l)
{
	char id[9];

	for (const struct guard *g = a->guards->by_id; g; g = g->hh.next) {
		if (g->progress.phase != GUARD_NOT_REVERTED || !g->ended_order ||
		    agent_now_ms(a) - g->ended_ms > FAILURE_SHOWN_MS ||
		    is_taken_over(&a->ops->history, g))
			continue;
		snprintf(id, sizeof(id), "%08x", g->id);
		problem_add(l, PROBLEM_REVERT_FAILED, PROBLEM_OF(.item = id),
			    "change %s could not be reverted: %s", id, g->progress.reason);
	}
}

void agent_guards_free(struct agent *a)
{
	while (a->guards->by_id)
		forget(a, a->guards->by_id);
}
