/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Collects the facts about a backend for verdict_health(), and publishes the verdict in the backend's health record. */
#include <errno.h>
#include <string.h>

#include "edge/agent/backends/ports.h"
#include "edge/base/log.h"
#include "edge/health/own_sockets.h"
#include "edge/model/share.h"

#define SOCKETS_SHARE 100u /* looks at sockets take 1 % of the time at most */
#define HUNG_MS 30000	   /* of requests without any reply */

static bool has_check(const struct own_backend *o)
{
	return o->model.check.kind != MODEL_CHECK_NONE;
}

/* The check runs at once, and the backend counts as failing until the check passes. */
static void recheck(struct own_backend *o)
{
	if (!o->check || !has_check(o))
		return;
	o->checked = (struct check_result){.state = MODEL_HEALTH_FAILING,
					   .why = "it is waiting for its health check"};
	check_signal(o->check, true);
}

/* ---- facts */

static enum fault absence_of(const struct own_backend *o)
{
	/* Ticks of different boots have no order. */
	bool has_restarted = o->model.container_id && watch_pid(o->model.watch) &&
			     o->container.start_ticks != o->model.container_start_ticks;

	if (!o->has_way)
		return FAULT_NO_WAY;
	if (o->container.has_exited)
		return FAULT_CONTAINER_STOPPED;
	return o->is_process_gone && !has_restarted ? FAULT_PROCESS_GONE : FAULT_NONE;
}

/* Also fills in what the health record says about the ports. */
static struct verdict_facts facts_of(struct own_backend *o, struct model_health *h, uint64_t now_ms)
{
	struct verdict_facts f = {.absence = o->absence,
				  .is_check_ambiguous =
					  agent_own_is_host_container(o) ||
					  (o->container.veth_ifindex && !o->model.container_id),
				  .engine = o->engine_health,
				  .has_check = has_check(o),
				  .checked = o->checked.state,
				  .yield_pct = h->comparison.yield_pct,
				  .is_out = o->health.state == MODEL_HEALTH_FAILING};
	const union fact_value *service;
	bool is_doubted = false, is_pending = false;

	f.is_check_queued = agent_load_report(o, &h->load);
	h->fault_port_idx = 0;
	for (size_t i = 0; i < o->port_count; i++) {
		struct verdict_port *r = &o->port[i].record;

		if (agent_port_has_dead_target(o, &o->port[i]) && !r->fault)
			r->fault = FAULT_CLOSED;
		o->port[i].reported = r->fault;
		o->port[i].wanted_candidate = verdict_wants_candidate(r, now_ms);
		o->port[i].trial_pct = verdict_port_trial_pct(r, now_ms);
		f.wants_candidate |= o->port[i].wanted_candidate;
		f.flows_per_s += r->history ? verdict_history_flows_per_s(r->history, now_ms) : 0;
		r->is_unused = o->past.now != MODEL_WAS_USED;
		r->sibling = (struct verdict_sibling){0};
		f.is_check_examined |= o->port[i].is_checked && r->silence.findings;
		/* Replies to older flows end a suspicion, although the check's request has not arrived. */
		f.is_check_examined |= agent_is_check_unacknowledged(o, &o->port[i]);
		is_doubted |= verdict_port_is_doubted(r, now_ms);
		is_pending |= r->share.is_pending;
		/* A measured fault says more than one that rests on clients. */
		if (r->fault && (!f.port || (f.port->trial_ms && !r->trial_ms))) {
			f.port = r;
			h->fault_port_idx = (uint8_t)i;
		}
	}
	agent_siblings_watch_departures(o);
	/* Unserved flows may be those of a failed sibling. */
	if (is_doubted || (is_pending && agent_siblings_have_asked(o))) {
		service = agent_fact_find(o->agent, NULL, MODEL_KIND_SERVICE, o->model.service);
		f.eject_pct = service ? service->service.policy.eject_pct : 0;
		f.siblings = agent_siblings_compare(o);
	}
	h->comparison.is_doubted = is_doubted && (f.siblings.count || f.siblings.has_drained);
	if (agent_siblings_have_asked(o) || (f.port && f.siblings.count))
		agent_siblings_inform(o, &h->comparison);
	else
		h->comparison =
			(struct model_comparison){.is_doubted = h->comparison.is_doubted,
						  .prompt_ports = agent_siblings_lasting_ports(o)};
	return f;
}

/* ---- publishing */

static void put_why(const struct own_backend *o, const struct verdict_facts *f,
		    struct model_health *h)
{
	const char *text = fault_info(h->fault)->text;

	if (f->port && fault_is_of_port(h->fault) && h->cause != MODEL_CAUSE_CHECK) {
		snprintf(h->why, sizeof(h->why), "%s %s/%u", text,
			 model_proto_text(f->port->l4_proto), f->port->port);
		return;
	}
	if (h->fault == FAULT_PROCESS_GONE)
		text = o->watch_text;
	else if (h->fault == FAULT_UNHEALTHY && model_is_node_port(&o->model.port_map))
		text = "its node has no ready pod";
	else if (h->fault == FAULT_NO_WAY && o->proxy_error)
		text = "edgeproxy is not running, or cannot open its ports";
	else if (!text || fault_is_of_port(h->fault))
		text = has_check(o) ? o->checked.why : "not checked";
	snprintf(h->why, sizeof(h->why), "%s", text);
}

static const char *path_proto(const struct own_backend *o, const struct model_health *h)
{
	if (fault_info(h->fault)->cause != MODEL_CAUSE_SILENT || h->fault_port_idx >= o->port_count)
		return NULL;
	return model_proto_text(o->port[h->fault_port_idx].record.l4_proto);
}

static void log_change(const struct own_backend *o, const struct model_health *h,
		       enum verdict_stay stay)
{
	const char *blocked = path_proto(o, h), *was_blocked = path_proto(o, &o->health);
	bool goes_out = h->state == MODEL_HEALTH_FAILING && o->health.state != h->state;

	if (blocked && !was_blocked)
		agent_log("warn", "backend_path_blocked", "backend=%s proto=%s", o->key, blocked);
	if (was_blocked && !h->fault)
		agent_log("info", "backend_path_open", "backend=%s proto=%s", o->key, was_blocked);
	if (goes_out && h->cause == MODEL_CAUSE_GONE)
		agent_log("warn", "backend_gone", "backend=%s why=\"%s\"", o->key, h->why);
	else if (goes_out && h->cause != MODEL_CAUSE_CHECK)
		agent_log("warn", "backend_ejected", "backend=%s why=\"%s\"", o->key, h->why);
	if (h->fault != o->health.fault &&
	    (stay == VERDICT_STAY_LAST || stay == VERDICT_STAY_LIMIT))
		agent_log("warn", "eject_refused", "backend=%s signal=\"%s\" why=\"%s\"", o->key,
			  h->why,
			  stay == VERDICT_STAY_LAST
				  ? "it is the last usable backend"
				  : "passive checks have already ejected too many backends");
	if (o->health.cause == MODEL_CAUSE_SIGNAL && !h->fault && has_check(o))
		agent_log("warn", "signal_wrong", "backend=%s why=\"the check passes\"", o->key);
}

static bool is_same(const struct model_health *a, const struct model_health *b)
{
	return a->state == b->state && a->cause == b->cause && a->fault == b->fault &&
	       a->fault_port_idx == b->fault_port_idx && a->is_warning == b->is_warning &&
	       a->share_pct == b->share_pct && a->was == b->was &&
	       model_comparison_equal(&a->comparison, &b->comparison);
}

static void publish(struct own_backend *o, bool is_urgent)
{
	uint8_t buf[RECORD_VALUE_MAX];
	int len = model_health_encode(&o->health, buf, sizeof(buf));
	int err = agent_put(o->agent, MODEL_KIND_HEALTH, o->key, buf, len, is_urgent);

	if (err)
		agent_log("error", "health_not_published", "backend=%s error=\"%s\"", o->key,
			  strerror(-err));
	agent_pump(o->agent);
}

/* Is the hop of this fault a guess, unless the socket can be seen? UDP has no handshake that shows how far a lost flow got. */
static bool needs_socket(enum fault fault, const struct verdict_port *p)
{
	return fault == FAULT_SILENT || fault == FAULT_BLOCKED ||
	       (fault == FAULT_PARTIAL && p && p->l4_proto == IPPROTO_UDP);
}

/* has_news: the check has a new text, which is published even if the verdict stands. */
static void update(struct own_backend *o, uint64_t detected_ns, bool has_news)
{
	uint64_t now_ms = agent_now_ms(o->agent);
	struct model_health h = o->health, before = o->health;
	struct verdict_facts f = facts_of(o, &h, now_ms);
	struct verdict v = verdict_health(&f, now_ms);
	bool is_flip = v.state != before.state;

	agent_own_wake(o);
	/* A stored fault stands until the ports are known. */
	if (!o->port && fault_is_of_port(before.fault) && before.cause != MODEL_CAUSE_CHECK &&
	    !v.fault)
		return;
	h.state = (uint8_t)v.state;
	h.cause = (uint8_t)v.cause;
	if (o->model.proxy[0] && fault_is_refusal(v.fault))
		v.fault = FAULT_TARGET;
	if (model_is_node_port(&o->model.port_map) && needs_socket(v.fault, f.port))
		v.fault = FAULT_NODE_PORT;
	h.fault = (uint8_t)v.fault;
	h.comparison.is_faulty = v.cause == MODEL_CAUSE_SIGNAL || v.cause == MODEL_CAUSE_SILENT;
	h.comparison.yield_pct = v.yield_pct;
	h.is_warning = v.state == MODEL_HEALTH_PASSING && o->checked.is_warning;
	if (has_news || !is_same(&h, &before)) {
		put_why(o, &f, &h);
		log_change(o, &h, v.stay);
	}
	o->health = h;
	o->health.share_pct = agent_slow_share(o, is_flip);
	if (o->is_on_trial != (v.stay == VERDICT_STAY_TRIAL))
		agent_own_unwritten(o);
	o->is_on_trial = v.stay == VERDICT_STAY_TRIAL;
	if (o->is_on_trial)
		o->health.share_pct = v.trial_pct;
	o->health.was = agent_previous_use(o);
	if (is_flip) {
		o->health.changed_unix_ms = agent_unix_ms();
		o->detected_ns = detected_ns;
		o->published_ns = uv_hrtime();
		agent_own_unwritten(o); /* dp_local.health_id */
	}
	/* One failed check confirms an ejection, and the check then decides when the backend returns. */
	if (o->check && is_flip && v.cause == MODEL_CAUSE_SIGNAL)
		check_signal(o->check, true);
	else if (o->check && v.stay && v.fault != before.fault)
		check_kick(o->check);
	if (has_news || !is_same(&o->health, &before) ||
	    memcmp(&h.load, &before.load, sizeof(h.load)) != 0)
		publish(o, is_flip || h.load.state > before.load.state || h.fault != before.fault ||
				   o->health.share_pct != before.share_pct ||
				   !model_comparison_equal(&h.comparison, &before.comparison));
}

void agent_health_update(struct own_backend *o, uint64_t detected_ns)
{
	enum fault absence = absence_of(o);

	/* What the check and the traffic showed concerned the backend as it was before. */
	if (absence != o->absence || o->model.container.health != o->engine_health) {
		if (o->absence && !absence)
			agent_ports_restart(o);
		else
			agent_ports_clear(o);
		o->absence = absence;
		o->engine_health = o->model.container.health;
		recheck(o);
	}
	update(o, detected_ns, false);
}

/* ---- the check and the watch */

static void on_check(const struct check_result *r, void *arg)
{
	struct own_backend *o = arg;

	if (r->state == MODEL_HEALTH_PASSING && o->checked.state == MODEL_HEALTH_FAILING)
		for (size_t i = 0; i < o->port_count; i++)
			verdict_port_pass_check(&o->port[i].record,
						o->model.check.kind == MODEL_CHECK_TCP,
						agent_now_ms(o->agent));
	if (r->state == MODEL_HEALTH_FAILING && o->is_counting)
		agent_exam_check_failed(o);
	o->checked = *r;
	if (!has_check(o)) { /* kind none reports only once */
		check_stop(o->check);
		o->check = NULL;
	}
	update(o, uv_hrtime(), r->state == MODEL_HEALTH_FAILING || !r->is_first);
}

static void on_watch(enum watch_state state, const char *why, void *arg)
{
	struct own_backend *o = arg;

	if (state == WATCH_UNKNOWN) {
		agent_log("warn", "watch_waits", "backend=%s watch=%s why=\"%s\"", o->key,
			  o->model.watch, why);
		return;
	}
	o->is_process_gone = state == WATCH_GONE;
	snprintf(o->watch_text, sizeof(o->watch_text), "%.63s", o->is_process_gone ? why : "");
	agent_own_unwritten(o);
	agent_health_update(o, uv_hrtime());
}

void agent_host_containers_look(struct agent *a)
{
	uint64_t began_ms = agent_thread_cpu_ms();
	const struct model_service *s;
	struct own_backend *o;
	struct err e;
	int err;

	TAILQ_FOREACH(o, &a->backends->own_awake, awake)
	{
		if (!agent_own_is_host_container(o))
			continue;
		s = agent_service_find(a, o->model.service);
		err = s ? own_sockets_check(&o->model, s, 0, &e) : -ENOENT;
		if (err == -EADDRINUSE && !o->is_process_gone)
			on_watch(WATCH_GONE, e.text, o);
		else if (!err && o->is_process_gone && !watch_pid_has_exited(o->model.watch))
			on_watch(WATCH_ALIVE, "", o);
	}
	a->backends->sockets_next_ms =
		agent_now_ms(a) + SOCKETS_SHARE * (agent_thread_cpu_ms() - began_ms);
}

void agent_check_hurry(struct own_backend *o)
{
	if (!o->check || !has_check(o) || o->health.state != MODEL_HEALTH_PASSING)
		return;
	agent_log("info", "backend_silent", "backend=%s", o->key);
	check_signal(o->check, false);
}

/* An application that hangs also fills up, and its check must then fail. */
static bool is_full(void *arg)
{
	const struct own_backend *o = arg;

	return o->model.intake.max_conns &&
	       agent_own_seen(o)->limit.open >= o->model.intake.max_conns &&
	       (!o->unanswered_ms || agent_now_ms(o->agent) < o->unanswered_ms + HUNG_MS);
}

void agent_check_start(struct own_backend *o)
{
	const struct model_backend *b = &o->model;
	struct check_of of = agent_check_of(o);
	int err = 0;

	if (model_is_node_port(&b->port_map))
		err = agent_node_ports_tie(o, on_watch);
	else if (b->watch[0])
		err = watch_open(o->agent->uv, b->watch, on_watch, o, &o->watch);
	/* Before the check, so that one of kind none is not heard first. */
	if (err) {
		o->watch = NULL;
		agent_log("error", "watch_not_started", "backend=%s watch=%s error=\"%s\"", o->key,
			  b->watch, strerror(-err));
	}
	of.is_busy_cb = is_full;
	o->check_addr = of.addr;
	o->check_port = of.port;
	o->has_check_moved = false;
	snprintf(of.name, sizeof(of.name), "%s", o->key);
	err = check_start(o->agent->checks, &of, &b->check, on_check, o, &o->check);
	if (err) {
		o->check = NULL;
		agent_log("error", "check_not_started", "backend=%s error=\"%s\"", o->key,
			  strerror(-err));
	}
	o->absence = absence_of(o);
	if (o->health.cause == MODEL_CAUSE_GONE)
		recheck(o);
}

void agent_check_stop(struct own_backend *o)
{
	watch_close(o->watch);
	o->watch = NULL;
	check_stop(o->check);
	o->check = NULL;
}

/* Release 0.1 stored only the cause. */
static enum fault stored_fault(const struct own_backend *o, const struct model_health *h)
{
	if (h->fault || h->cause == MODEL_CAUSE_CHECK)
		return h->fault;
	if (h->cause == MODEL_CAUSE_GONE)
		return o->model.watch[0] ? FAULT_PROCESS_GONE : FAULT_NO_WAY;
	return h->cause == MODEL_CAUSE_SIGNAL ? FAULT_CLOSED : FAULT_SILENT;
}

void agent_health_restore(struct own_backend *o, const struct model_health *h)
{
	bool is_check_passing = h->cause == MODEL_CAUSE_SILENT || h->cause == MODEL_CAUSE_SIGNAL;

	o->health = *h;
	agent_past_restore(o);
	o->health.fault = (uint8_t)stored_fault(o, h);
	o->engine_health = o->model.container.health;
	o->checked.state = is_check_passing ? MODEL_HEALTH_PASSING : h->state;
	o->checked.is_warning = h->is_warning;
	snprintf(o->checked.why, sizeof(o->checked.why), "%s",
		 is_check_passing ? "its health check passes" : h->why);
	/* What was gone when edged stopped remains gone until it is seen. */
	if (o->health.fault == FAULT_NO_WAY)
		o->guest.gone = GUEST_NO_ANSWER;
	if (o->health.fault == FAULT_NO_WAY && o->model.proxy[0])
		o->proxy_error = -ENOTCONN;
	o->is_process_gone = o->health.fault == FAULT_PROCESS_GONE && o->model.watch[0];
	snprintf(o->watch_text, sizeof(o->watch_text), "%s", h->why);
}
