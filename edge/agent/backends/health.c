/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Health of this node's backends: what checks find, what packets tell, what is published.
 *
 * A signal takes a backend out at once and starts a probe; the probe's result decides what follows:
 *   it fails    the check has the backend from now on: `rise` good results bring it back
 *   it is good  the signal was wrong: the backend is back at once, and for DISTRUST_MIN_MS, doubled each time, its signals
 *               take it out only together with a probe that fails
 * Kind none has no probe: back after RETURN_MIN_MS, doubled up to RETURN_MAX_MS when it is taken out again within ten times that.
 * Silence is never believed alone: packets that deserve no answer can be sent by anybody.
 * The verdict of path_check.c is laid over a passing check when the health is published.
 * A backend whose process is gone is out until its check says otherwise, or, without one, until the process is back.
 * No check brings back a backend whose address or container is gone: it may have reached another container.
 */
#include <netinet/in.h>
#include <string.h>

#include "edge/agent/backends/backends.h"
#include "edge/base/log.h"

#define DISTRUST_MIN_MS 10000u
#define DISTRUST_MAX_MS 600000u
#define RETURN_MIN_MS 5000u
#define RETURN_MAX_MS 300000u

static void on_watch(enum watch_state state, const char *why, void *arg);

/* ---- publishing */

static void put_health(struct own_backend *o, enum model_health_state state,
		       enum model_health_cause cause, uint64_t detected_ns, bool is_warning,
		       const char *why)
{
	struct agent *a = o->agent;
	bool is_other = o->health.state != state;
	uint8_t buf[RECORD_VALUE_MAX];
	int len, err;

	if (is_other) {
		o->health.changed_unix_ms = agent_unix_ms();
		agent_own_unwritten(o, true); /* dp_local.health_id */
	}
	o->health.state = (uint8_t)state;
	o->health.is_warning = is_warning;
	o->health.share_pct = agent_slow_share(o, is_other);
	o->health.was = agent_previous_use(o);
	o->health.cause = (uint8_t)cause;
	o->detected_ns = detected_ns;
	o->published_ns = uv_hrtime();
	snprintf(o->health.why, sizeof(o->health.why), "%s", why);
	len = model_health_encode(&o->health, buf, sizeof(buf));
	err = agent_put(a, MODEL_KIND_HEALTH, o->key, buf, len, is_other);
	if (err)
		agent_log("error", "health_not_published", "backend=%s error=\"%s\"", o->key,
			  strerror(-err));
	agent_pump(a);
}

/* Why its container's engine keeps it out of use, or NULL. */
static const char *engine_verdict(const struct own_backend *o)
{
	if (o->model.container.health == MODEL_CONTAINER_PAUSED)
		return "its container is paused";
	return o->model.container.health == MODEL_CONTAINER_UNHEALTHY
		       ? "the engine reports its container as unhealthy"
		       : NULL;
}

static void publish(struct own_backend *o, enum model_health_state state,
		    enum model_health_cause cause, uint64_t detected_ns, bool is_warning,
		    const char *why)
{
	const char *silence = agent_path_silence(o);

	if (state == MODEL_HEALTH_FAILING)
		put_health(o, state, cause, detected_ns, is_warning, why);
	else if (engine_verdict(o))
		put_health(o, MODEL_HEALTH_FAILING, MODEL_CAUSE_CHECK, detected_ns, false,
			   engine_verdict(o));
	else if (!silence)
		put_health(o, state, MODEL_CAUSE_CHECK, detected_ns, is_warning, why);
	else
		put_health(o, agent_path_is_out(o) ? MODEL_HEALTH_FAILING : state,
			   MODEL_CAUSE_SILENT, detected_ns, is_warning, silence);
}

/* It is as it was, but for its share. */
static void say_again(struct own_backend *o)
{
	char why[sizeof(o->health.why)];

	memcpy(why, o->health.why, sizeof(why));
	put_health(o, (enum model_health_state)o->health.state,
		   (enum model_health_cause)o->health.cause, o->detected_ns, o->health.is_warning,
		   why);
}

static void set_health(struct own_backend *o, enum model_health_state state,
		       enum model_health_cause cause, uint64_t detected_ns, const char *why)
{
	publish(o, state, cause, detected_ns, false, why);
}

/* Its state without the verdict of its path check. */
static enum model_health_state checked_state(const struct own_backend *o)
{
	return o->health.cause == MODEL_CAUSE_SILENT ? MODEL_HEALTH_PASSING
						     : (enum model_health_state)o->health.state;
}

/* Publishes a new verdict of its path check, or a change in whether others can serve. */
static void publish_path(struct own_backend *o)
{
	const char *silence = agent_path_silence(o);
	bool is_same = o->health.cause != MODEL_CAUSE_SILENT;

	if (checked_state(o) != MODEL_HEALTH_PASSING)
		return;
	if (silence)
		is_same = !strcmp(o->health.why, silence) &&
			  agent_path_is_out(o) == (o->health.state == MODEL_HEALTH_FAILING);
	if (!is_same)
		publish(o, MODEL_HEALTH_PASSING, MODEL_CAUSE_CHECK, uv_hrtime(),
			o->health.is_warning, "it answers clients again");
}

/* A silent backend gets no clients, so it cannot learn which addresses its firewall admits. Each
 * of its siblings publishes one client that it has served. */
static void publish_served(struct agent *a)
{
	const struct route_backend *silent[AGENT_SILENT_MAX];
	size_t count = agent_silent_backends(a, silent);
	struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		struct model_client served = {0};

		if (agent_has_sibling_in(o, silent, count))
			served = agent_path_served(o);
		if (ip_is_zero(&served.addr) == ip_is_zero(&o->health.served.addr))
			continue;
		o->health.served = served;
		say_again(o);
		count = agent_silent_backends(a, silent); /* publishing may change the view */
	}
}

/* ---- how many may be out */

/* NULL, or why a signal must not take it out. Of two nodes that decide at the same moment neither knows of the other. */
static const char *eject_refused(const struct own_backend *o)
{
	const struct agent *a = o->agent;
	const struct route_view *v = &a->world->view;
	uint32_t total = 0, usable = 0, ejected = 0, pct = 0;
	const struct route_backend *b;
	const union fact_value *s;
	struct route_walk walk;

	route_walk_begin(&walk, a->world->routes, v, o->model.service);
	while ((b = route_walk_next(&walk))) {
		const struct route_node *n = &v->node[b->node_idx];
		const union fact_value *h;
		char key[MODEL_KEY_MAX];
		uint8_t state;

		if (!agent_is_same_part(&b->backend, &o->model) || !route_node_is_up(n) ||
		    model_backend_key(&b->backend, key))
			continue;
		/* A drained sibling cannot take over. The backend in question always counts. */
		if ((b->backend.is_draining || b->is_overridden) &&
		    (node_id_cmp(&n->id, &v->self) != 0 || strcmp(key, o->key) != 0))
			continue;
		total++;
		/* As it is now: the view may be some milliseconds old. */
		h = agent_fact_find(a, &n->id, MODEL_KIND_HEALTH, key);
		state = h ? h->health.state : MODEL_HEALTH_UNKNOWN;
		if (model_health_is_good(&b->backend.check, (enum model_health_state)state))
			usable++;
		else
			ejected += h && h->health.cause == MODEL_CAUSE_SIGNAL;
	}
	if (usable < 2)
		return "it is the last usable backend";
	s = agent_fact_find(a, NULL, MODEL_KIND_SERVICE, o->model.service);
	if (s)
		pct = s->service.policy.eject_pct;
	if (!pct)
		pct = MODEL_EJECT_PCT;
	return (ejected + 1) * 100 > total * pct
		       ? "passive checks have already ejected too many backends"
		       : NULL;
}

/* ---- checks */

static void distrust(struct own_backend *o)
{
	uint32_t ms = o->distrust_ms ? 2 * o->distrust_ms : DISTRUST_MIN_MS;

	o->distrust_ms = ms < DISTRUST_MAX_MS ? ms : DISTRUST_MAX_MS;
	o->distrust_until_ms = agent_now_ms(o->agent) + o->distrust_ms;
	agent_log("warn", "signal_wrong", "backend=%s why=\"the check passes\" trusted_in_ms=%u",
		  o->key, o->distrust_ms);
}

/* Can whatever answers its check be something other than the backend? */
static bool is_beyond_check(const struct own_backend *o)
{
	return !o->has_way || o->container.has_exited ||
	       (o->watch_text[0] && o->container.veth_ifindex && !o->model.container_id);
}

static void on_check(const struct check_result *r, void *arg)
{
	struct own_backend *o = arg;
	bool is_good = r->state == MODEL_HEALTH_PASSING;

	/* The first word of a check of kind none is for what was never known. */
	if (o->model.check.kind == MODEL_CHECK_NONE && o->gone_text[0])
		return;
	if (is_good && is_beyond_check(o)) {
		agent_health_presence(o);
		return;
	}
	if (r->is_first && o->is_doubted) {
		if (is_good && o->health.cause == MODEL_CAUSE_SIGNAL)
			distrust(o);
		else if (!is_good)
			o->distrust_ms = 0;
	}
	o->is_doubted = false;
	if (r->is_first && is_good && o->health.state == MODEL_HEALTH_PASSING &&
	    r->is_warning == o->health.is_warning)
		return; /* well, as it was */
	/* That it is gone says more than that it doesn't answer: panic never uses it. Until its check has passed. */
	if (!is_good && o->gone_text[0] && o->health.cause == MODEL_CAUSE_GONE)
		set_health(o, MODEL_HEALTH_FAILING, MODEL_CAUSE_GONE, uv_hrtime(), o->gone_text);
	else
		publish(o, r->state, MODEL_CAUSE_CHECK, uv_hrtime(), r->is_warning, r->why);
}

void agent_check_start(struct own_backend *o)
{
	const struct model_backend *b = &o->model;
	struct check_of of = {.addr = b->addr,
			      .port = b->port,
			      .state = checked_state(o),
			      .is_warning = o->health.is_warning};
	int err = b->watch[0] ? watch_open(o->agent->uv, b->watch, on_watch, o, &o->watch) : 0;

	/* Before the check, so that one of kind none is not heard first. */
	if (err) {
		o->watch = NULL;
		agent_log("error", "watch_not_started", "backend=%s watch=%s error=\"%s\"", o->key,
			  b->watch, strerror(-err));
	}
	snprintf(of.name, sizeof(of.name), "%s", o->key);
	err = check_start(o->agent->checks, &of, &b->check, on_check, o, &o->check);
	if (err) {
		o->check = NULL;
		agent_log("error", "check_not_started", "backend=%s error=\"%s\"", o->key,
			  strerror(-err));
	}
	/* It may be back since edged ended, and fail for another reason: the first result says which. */
	if (o->check && o->health.state == MODEL_HEALTH_FAILING &&
	    o->health.cause == MODEL_CAUSE_GONE)
		check_signal(o->check, true);
}

static bool has_check(const struct own_backend *o)
{
	return o->check && o->model.check.kind != MODEL_CHECK_NONE;
}

void agent_health_container(struct own_backend *o)
{
	if (o->gone_text[0])
		return;
	if (engine_verdict(o))
		set_health(o, MODEL_HEALTH_FAILING, MODEL_CAUSE_CHECK, uv_hrtime(),
			   engine_verdict(o));
	else if (has_check(o))
		check_signal(o->check, true);
	else if (o->health.state == MODEL_HEALTH_FAILING)
		set_health(o, MODEL_HEALTH_PASSING, MODEL_CAUSE_CHECK, uv_hrtime(),
			   "the engine reports its container as running");
}

/* ---- signals */

static void doubt(struct own_backend *o, bool is_out)
{
	if (!has_check(o))
		return;
	o->is_doubted = true;
	check_signal(o->check, is_out);
}

static void take_out(struct own_backend *o, const char *why, uint64_t detected_ns)
{
	uint64_t now = agent_now_ms(o->agent);

	agent_log("warn", "backend_ejected", "backend=%s why=\"%s\"", o->key, why);
	if (!has_check(o)) {
		uint64_t since = now - o->return_ms;

		o->backoff_ms = o->return_ms && since < 10ull * o->backoff_ms ? 2 * o->backoff_ms
									      : RETURN_MIN_MS;
		if (o->backoff_ms > RETURN_MAX_MS)
			o->backoff_ms = RETURN_MAX_MS;
		o->return_ms = now + o->backoff_ms;
	}
	set_health(o, MODEL_HEALTH_FAILING, MODEL_CAUSE_SIGNAL, detected_ns, why);
	doubt(o, true);
}

void agent_health_signal(struct own_backend *o, const char *what, uint64_t detected_ns)
{
	bool is_trusted = agent_now_ms(o->agent) >= o->distrust_until_ms;
	char why[sizeof(o->health.why)];
	const char *refused;

	if (o->health.state == MODEL_HEALTH_FAILING || o->is_doubted)
		return;
	refused = is_trusted ? eject_refused(o) : NULL;
	if (refused) {
		if (o->refused_ms + DISTRUST_MIN_MS < agent_now_ms(o->agent)) {
			o->refused_ms = agent_now_ms(o->agent);
			agent_log("warn", "eject_refused", "backend=%s signal=\"%s\" why=\"%s\"",
				  o->key, what, refused);
		}
		if (o->check)
			check_kick(o->check);
		return;
	}
	if (!is_trusted) {
		doubt(o, false);
		return;
	}
	snprintf(why, sizeof(why), "%s, seen in its packets", what);
	take_out(o, why, detected_ns);
}

static void on_signal(const struct dp_signal *s, void *arg)
{
	struct agent *a = arg;
	struct own_backend *o = a->is_closing ? NULL : agent_own_at(a, s->slot);

	if (o && DP_TOKEN_USE(o->model.token) == s->use_count)
		agent_health_signal(o, signal_kind_text(s->kind), s->time_ns);
}

/* ---- gone, and back */

static void gone(struct own_backend *o, const char *why)
{
	/* A check may have brought it back while its process was gone. */
	if (o->gone_text[0] && (o->health.cause == MODEL_CAUSE_GONE || !is_beyond_check(o)))
		return;
	snprintf(o->gone_text, sizeof(o->gone_text), "%s", why);
	if (o->health.state == MODEL_HEALTH_FAILING) {
		if (o->health.cause != MODEL_CAUSE_GONE)
			set_health(o, MODEL_HEALTH_FAILING, MODEL_CAUSE_GONE, uv_hrtime(), why);
		return;
	}
	agent_log("warn", "backend_gone", "backend=%s why=\"%s\"", o->key, why);
	set_health(o, MODEL_HEALTH_FAILING, MODEL_CAUSE_GONE, uv_hrtime(), why);
	doubt(o, true);
}

static void back(struct own_backend *o)
{
	if (!o->gone_text[0])
		return;
	o->gone_text[0] = 0;
	if (has_check(o))
		check_signal(o->check, true);
	else if (o->health.state == MODEL_HEALTH_FAILING)
		set_health(o, MODEL_HEALTH_PASSING, MODEL_CAUSE_CHECK, uv_hrtime(),
			   "not checked: it is present again");
}

void agent_health_presence(struct own_backend *o)
{
	if (!o->has_way)
		gone(o, NO_WAY);
	else if (o->container.has_exited)
		gone(o, "its container has stopped");
	else if (o->watch_text[0] && !agent_tie_has_restarted(o))
		gone(o, o->watch_text);
	else
		back(o);
}

/* It was gone when edged ended, and not for want of a way: until it is seen it still is. */
static bool is_still_gone(const struct own_backend *o)
{
	return o->health.state == MODEL_HEALTH_FAILING && o->health.cause == MODEL_CAUSE_GONE &&
	       strcmp(o->health.why, NO_WAY) != 0;
}

static void on_watch(enum watch_state state, const char *why, void *arg)
{
	struct own_backend *o = arg;

	if (state == WATCH_UNKNOWN) {
		agent_log("warn", "watch_waits", "backend=%s watch=%s why=\"%s\"", o->key,
			  o->model.watch, why);
		if (is_still_gone(o))
			snprintf(o->watch_text, sizeof(o->watch_text), "%s", o->health.why);
	} else {
		snprintf(o->watch_text, sizeof(o->watch_text), "%s",
			 state == WATCH_GONE ? why : "");
	}
	agent_health_presence(o);
}

void agent_process_unwatch(struct own_backend *o)
{
	watch_close(o->watch);
	o->watch = NULL;
}

/* ---- which port says most about a backend */

static uint8_t check_proto(const struct model_check *c)
{
	switch ((enum model_check_kind)c->kind) {
	case MODEL_CHECK_TCP:
	case MODEL_CHECK_HTTP:
	case MODEL_CHECK_HTTPS:
		return IPPROTO_TCP;
	case MODEL_CHECK_UDP:
		return IPPROTO_UDP;
	case MODEL_CHECK_DNS:
		return c->is_dns_tcp ? IPPROTO_TCP : IPPROTO_UDP;
	case MODEL_CHECK_EXEC:
	case MODEL_CHECK_NONE:
	case MODEL_CHECK_KINDS:
		return 0;
	}
	return 0;
}

void agent_local_watched_port(const struct own_backend *o, struct dp_local *l)
{
	const struct model_backend *b = &o->model;
	const union fact_value *v = agent_fact_find(o->agent, NULL, MODEL_KIND_SERVICE, b->service);
	uint8_t proto = check_proto(&b->check), only_proto = 0;
	uint16_t checked = b->check.port ? b->check.port : b->port, lo;
	uint32_t ports = 0;

	if (!v)
		return;
	lo = b->ports.lo ? b->ports.lo : model_service_port_lo(&v->service);
	for (size_t i = 0; i < v->service.port_count; i++) {
		struct model_port p = v->service.port[i];
		int shift = (int)b->port - (int)lo;

		if (b->ports.lo && p.ports.lo < b->ports.lo)
			p.ports.lo = b->ports.lo;
		if (b->ports.lo && p.ports.hi > b->ports.hi)
			p.ports.hi = b->ports.hi;
		if (p.ports.lo > p.ports.hi)
			continue;
		ports += p.ports.hi - p.ports.lo + 1u;
		only_proto = p.l4_proto;
		if (p.l4_proto == proto && checked >= p.ports.lo + shift &&
		    checked <= p.ports.hi + shift) {
			l->watch_proto = proto;
			l->watch_port_be = htons(checked);
			return;
		}
	}
	if (ports != 1)
		return;
	l->watch_proto = only_proto;
	l->watch_port_be = htons(b->port);
}

/* ---- the maps */

void agent_health_tick(struct agent *a)
{
	uint64_t now = agent_now_ms(a);
	bool is_second = a->backends->health_ticks++ % (1000 / SIGNAL_TICK_MS) == 0;
	struct own_backend *o;

	agent_ties_tick(a);
	agent_ways_look(a);
	agent_guests_look(a);
	if (is_second) {
		agent_ways_retry(a);
		publish_served(a);
	}
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		struct dp_pulse pulse;

		if (!o->has_way) /* since the start */
			agent_health_presence(o);
		if (o->return_ms && o->health.cause == MODEL_CAUSE_SIGNAL && !has_check(o) &&
		    o->return_ms <= now && !o->gone_text[0]) {
			o->return_ms = now;
			set_health(o, MODEL_HEALTH_PASSING, MODEL_CAUSE_CHECK, uv_hrtime(),
				   "not checked: it gets traffic again as a test");
		}
		if ((o->health.share_pct && agent_slow_share(o, false) != o->health.share_pct) ||
		    (is_second && agent_previous_use(o) != o->health.was))
			say_again(o);
		if (!a->backends->signals)
			continue;
		pulse = signals_pulse(a->backends->signals, DP_TOKEN_SLOT(o->model.token));
		agent_path_tick(o, &pulse);
		publish_path(o);
		if (silence_look(&o->silence, &pulse) && has_check(o) &&
		    o->health.state == MODEL_HEALTH_PASSING && !o->is_doubted) {
			agent_log("info", "backend_silent", "backend=%s", o->key);
			doubt(o, false);
		}
	}
}

void agent_health_maps(struct agent *a, struct mapw *mapw, const struct dp_fds *fds)
{
	struct err e = {0};

	a->backends->mapw = mapw;
	if (signals_open(a->uv, fds, on_signal, a, &a->backends->signals, &e)) {
		a->backends->signals = NULL;
		agent_log("error", "signals_unavailable", "error=\"%s\"", e.text);
		return;
	}
	a->open_handles++;
}

void agent_health_no_maps(struct agent *a)
{
	struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own, link)
	agent_path_no_maps(o);
	path_prober_close(&a->backends->prober);
	if (a->backends->signals)
		signals_close(a->backends->signals, agent_handle_closed, a);
	a->backends->signals = NULL;
	a->backends->mapw = NULL;
}
