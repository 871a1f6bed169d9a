/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reads what the BPF programs report about this node's backends, and passes it to the records of their ports. */
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_hash.h"
#include "edge/agent/backends/ports.h"
#include "edge/base/log.h"

#define REFUSING_MS 30000      /* service_full lasts so long after the last refusal */
#define INSPECTIONS_PER_TICK 4 /* each takes 0.3 ms, or 4 ms for TCP in a container */
#define LOOKS_PER_TICK 200     /* at the sockets of connections; each is one system call */
#define IDLE_ROUND_MS 2500u    /* so that two looks at each socket take well under 10 s */
#define IDLE_CPU_MS 10u	       /* a second; with very many backends, a round takes longer */
#define IDLE_LATE_CPU_MS 2u    /* likewise, once a round is too slow to be ahead of the clients */

static void read_tallies(const struct dp_tallies *before, const struct dp_tallies *now,
			 struct verdict_traffic *t)
{
	for (size_t i = 0; i < DP_TALLIES; i++)
		t->tally[i] = (int16_t)(now->count[i] - before->count[i]);
	if (t->sign[DP_SIGN_OPENED])
		t->clients.asked = now->asked_client;
	if (t->tally[DP_TALLY_SERVED])
		t->clients.served = now->served_client;
}

/* Returns the number of flows whose replies were not delivered. */
static uint32_t observe_port(struct own_backend *o, size_t idx, const struct dp_pulse *now,
			     uint64_t now_ms)
{
	struct own_port *p = &o->port[idx];
	enum dp_sample_kind kind = agent_port_sample_kind(p);
	struct verdict_traffic t = {.asked_bytes = now->asked[kind].bytes};
	const struct dp_sample *served = &now->served[kind],
			       *served_before = &o->seen->served[kind];
	uint32_t undelivered;

	if (!p->record.history && !(p->record.history = calloc(1, sizeof(*p->record.history))))
		return 0;
	for (size_t i = 0; i < DP_SIGNS; i++)
		t.sign[i] = now->signs[idx][i] - o->seen->signs[idx][i];
	read_tallies(&o->seen->tallies[idx], &now->tallies[idx], &t);
	t.has_turned_away = now->limit.refused != o->seen->limit.refused ||
			    now->limit.client_refused != o->seen->limit.client_refused;
	t.was_full = now->limit.full != o->seen->limit.full;
	if (now->asked[kind].at != o->seen->asked[kind].at)
		t.asked = agent_port_sampled(o, p, &now->asked[kind]);
	/* A TCP client counts as served when it gets data, unless the application never sends any. */
	if (kind == DP_SAMPLE_TCP && !p->record.past.replied_ms && !t.sign[DP_SIGN_REPLY]) {
		served = &now->accepted;
		served_before = &o->seen->accepted;
	}
	if (served->at != served_before->at)
		t.served = agent_port_sampled(o, p, served);
	if (!ip_is_zero(&t.served))
		t.served_port = ntohs(served->port_be);
	if (!ip_is_zero(&t.served) && t.sign[DP_SIGN_REPLY])
		t.clients.replied = DP_CLIENT_TAG(served->client);
	if (t.sign[DP_SIGN_REPLY] || t.sign[DP_SIGN_CLOSED])
		o->unanswered_ms = 0;
	else if (t.sign[DP_SIGN_REQUEST] && !o->unanswered_ms)
		o->unanswered_ms = now_ms;
	undelivered = agent_connections_follow(o, p, now, &t, now_ms);
	verdict_port_observe(&p->record, &t, now_ms);
	return undelivered;
}

/* The kernel completes handshakes for an application that hangs. Returns the change in the number of such connections. */
static int32_t count_unserved(struct own_port *p, const struct dp_tallies *before,
			      const struct dp_tallies *now, uint64_t now_ms)
{
	const struct model_connections c = {
		.accepted = (uint16_t)(now->count[DP_TALLY_ACCEPTED] -
				       before->count[DP_TALLY_ACCEPTED]),
		.served = (uint16_t)(now->count[DP_TALLY_SERVED] - before->count[DP_TALLY_SERVED]),
		.abandoned = (int16_t)(now->count[DP_TALLY_ABANDONED] -
				       before->count[DP_TALLY_ABANDONED]),
		.is_two_way = p->record.past.has_served_promptly,
		.is_hung = p->record.fault == FAULT_STALLED || p->record.fault == FAULT_MUTE};

	return model_unserved_step(&p->unserved, &c, now_ms);
}

/* False: the backend is idle. */
static bool observe(struct own_backend *o, uint64_t now_ms)
{
	const struct dp_pulse *live =
		signals_pulse(o->agent->backends->signals, DP_TOKEN_SLOT(o->model.token));
	const struct dp_pulse *seen = agent_own_seen(o);
	bool is_busy = live->outcomes.confirmed != seen->outcomes.confirmed ||
		       memcmp(&live->limit, &seen->limit, sizeof(live->limit)) != 0 ||
		       memcmp(live->signs, seen->signs, o->port_count * DP_SIGNS) != 0;
	struct dp_pulse now;
	int32_t unserved = 0;
	int64_t accepted = 0;

	if (!is_busy && !agent_ports_are_suspect(o))
		return false;
	if (!o->seen && !(o->seen = calloc(1, sizeof(*o->seen))))
		return false;
	now = *live;
	for (size_t i = 0; i < o->port_count; i++) {
		unserved += (int32_t)observe_port(o, i, &now, now_ms);
		accepted += (uint16_t)(now.tallies[i].count[DP_TALLY_ACCEPTED] -
				       o->seen->tallies[i].count[DP_TALLY_ACCEPTED]);
		unserved +=
			count_unserved(&o->port[i], &o->seen->tallies[i], &now.tallies[i], now_ms);
	}
	if (o->outcomes || (o->outcomes = calloc(1, sizeof(*o->outcomes)))) {
		model_outcomes_count(&o->outcomes->all, &o->seen->outcomes, &now.outcomes);
		model_outcomes_count_unserved(&o->outcomes->all, unserved);
		o->outcomes->all.half_open +=
			accepted - (now.outcomes.confirmed - o->seen->outcomes.confirmed);
	}
	if (now.limit.refused != o->seen->limit.refused)
		o->refusing_until_ms = now_ms + REFUSING_MS;
	*o->seen = now;
	return true;
}

void agent_traffic_signal(const struct dp_signal *s, void *arg)
{
	struct agent *a = arg;
	struct own_backend *o = a->is_closing ? NULL : agent_own_at(a, s->slot);
	struct own_port *p = o ? agent_port_find(o, s->l4_proto, ntohs(s->port_be)) : NULL;
	struct ip_addr client;

	if (!p || DP_TOKEN_USE(o->model.token) != s->use_count ||
	    p->record.port != ntohs(s->port_be))
		return;
	if (o->health.state == MODEL_HEALTH_FAILING) {
		/* The refusal is still counted, and would otherwise make the port look closed. */
		if (s->kind == DP_SIGNAL_HOST)
			(void)verdict_note_unreachable(&p->record, agent_now_ms(a));
		return;
	}
	memcpy(client.b, s->client, sizeof(client.b));
	if (o->is_counting)
		(void)observe(o, agent_now_ms(a)); /* earlier answers must not clear the fault */
	if (s->kind == DP_SIGNAL_HOST)
		agent_exam_unreachable(o, p);
	/* An unreachable pod is no closed port, and the probes of TCP find it. */
	if (s->kind == DP_SIGNAL_HOST && s->l4_proto == IPPROTO_TCP &&
	    model_is_node_port(&o->model.port_map))
		return;
	verdict_port_note_refusal(&p->record, &client);
	agent_own_wake(o);
	agent_exam_refusal(o, p, &client);
	if (p->record.fault)
		agent_health_update(o, s->time_ns);
}

static void take_arrivals(struct agent *a)
{
	uint32_t token;
	uint16_t port;

	while (path_prober_next_arrival(&a->backends->prober, &token, &port)) {
		struct own_backend *o = agent_own_at(a, DP_TOKEN_SLOT(token));
		struct own_port *p = o ? agent_port_find(o, IPPROTO_UDP, port) : NULL;

		if (p && p->exam)
			p->exam->has_arrived = true;
	}
}

/* Returns the number of examinations under way. */
static uint32_t backend_tick(struct own_backend *o, uint64_t now_ms)
{
	uint32_t exam_count = 0;
	bool is_changed = false;

	if (!o->is_counting || !observe(o, now_ms) || !o->is_live)
		return 0;
	for (size_t i = 0; i < o->port_count; i++) {
		struct own_port *p = &o->port[i];

		agent_exam_tick(o, p, now_ms);
		exam_count += p->exam != NULL;
		/* The check failed because of the path, so its result is out of date. */
		if (p->is_checked && p->reported && !p->record.fault && o->check &&
		    o->checked.state == MODEL_HEALTH_FAILING &&
		    fault_info(p->reported)->hop != PROBLEM_HOP_APPLICATION) {
			agent_exam_check_failed(o);
			check_signal(o->check, true);
		}
		is_changed |= p->record.fault != p->reported ||
			      verdict_port_trial_pct(&p->record, now_ms) != p->trial_pct ||
			      verdict_wants_candidate(&p->record, now_ms) != p->wanted_candidate;
		if (verdict_port_hurries_check(&p->record))
			agent_check_hurry(o);
	}
	if (is_changed)
		agent_health_update(o, uv_hrtime());
	return exam_count;
}

/* Reads only the slots and the pulses, because visiting thousands of backends costs too many cache misses. */
static void wake_busy(struct backends_state *b)
{
	for (uint32_t i = 0; b->signals && i < b->slot_end; i++) {
		const struct dp_pulse *pulse = signals_pulse(b->signals, i);
		struct token_slot *s = &b->slot[i];
		uint32_t hash, word;

		if (!s->own)
			continue;
		hash = pulse->outcomes.confirmed + pulse->limit.client_refused + pulse->limit.full;
		for (size_t at = 0; at < s->sign_bytes; at += sizeof(word)) {
			memcpy(&word, (const uint8_t *)pulse->signs + at, sizeof(word));
			hash = (hash ^ hash >> 16) * 0x9e3779b1u + word;
		}
		if (hash != s->pulse_hash)
			agent_own_wake(s->own);
		s->pulse_hash = hash;
	}
}

void agent_traffic_tick(struct agent *a)
{
	uint64_t now_ms = agent_now_ms(a);
	struct own_backends *awake = &a->backends->own_awake;
	struct own_backend *o, *first_waiting = NULL;
	uint32_t exam_count = 0, awake_count = 0;

	take_arrivals(a);
	path_prober_tick(&a->backends->prober, now_ms);
	wake_busy(a->backends);
	a->backends->inspections_left = INSPECTIONS_PER_TICK;
	a->backends->looks_left = LOOKS_PER_TICK;
	TAILQ_FOREACH(o, awake, awake)
	{
		if (!a->backends->inspections_left && !first_waiting)
			first_waiting = o;
		exam_count += backend_tick(o, now_ms);
		awake_count++;
	}
	a->backends->awake_count = awake_count;
	a->backends->exam_count = exam_count;
	/* Backends take turns, so that known faults cannot use up the inspections of every tick. */
	while (first_waiting && (o = TAILQ_FIRST(awake)) != first_waiting) {
		TAILQ_REMOVE(awake, o, awake);
		TAILQ_INSERT_TAIL(awake, o, awake);
	}
}

void agent_idle_look(struct agent *a)
{
	uint64_t now_ms = agent_now_ms(a), end_ms = agent_thread_cpu_ms();
	struct backends_state *b = a->backends;

	if (b->idle_slot >= b->slot_end && now_ms >= b->idle_next_ms) {
		b->idle_slot = 0;
		b->idle_next_ms = now_ms + IDLE_ROUND_MS;
	}
	end_ms += now_ms < b->idle_next_ms + IDLE_ROUND_MS ? IDLE_CPU_MS : IDLE_LATE_CPU_MS;
	while (b->idle_slot < b->slot_end) {
		struct own_backend *o = b->slot[b->idle_slot++].own;

		/* The application of a drained backend is expected to stop. */
		if (!o || !o->is_counting || !o->is_live || o->past.now != MODEL_WAS_USED)
			continue;
		for (struct own_port *p = o->port; p < o->port + o->port_count; p++) {
			agent_exam_idle(o, p, now_ms);
			if (p->record.fault)
				agent_own_wake(o);
		}
		if (agent_thread_cpu_ms() >= end_ms)
			return;
	}
}

void agent_health_maps(struct agent *a, struct mapw *mapw, const struct dp_fds *fds)
{
	struct err e = {0};

	a->backends->mapw = mapw;
	if (signals_open(a->uv, fds, agent_traffic_signal, a, &a->backends->signals, &e)) {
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
	{
		o->is_counting = false;
		agent_load_forget(o);
		agent_exams_drop(o);
	}
	path_prober_close(&a->backends->prober);
	if (a->backends->signals)
		signals_close(a->backends->signals, agent_handle_closed, a);
	a->backends->signals = NULL;
	a->backends->mapw = NULL;
}
