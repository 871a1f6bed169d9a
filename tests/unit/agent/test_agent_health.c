/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Signals become health: who may be taken out, who comes back when, whose signals are believed; which ports it has. */
#include "tests/unit/agent/agent_fake.h"

#include "edge/agent/backends/ports.h"

#define PASSING MODEL_HEALTH_PASSING
#define FAILING MODEL_HEALTH_FAILING

static struct own_backend *own(uint16_t port)
{
	char key[MODEL_KEY_MAX];
	struct own_backend *o;

	snprintf(key, sizeof(key), "web/10.80.0.1:%u", port);
	o = agent_own_find(current->agent, key);
	assert_non_null(o);
	return o;
}

static void signal_as(uint16_t port, enum dp_signal_kind kind)
{
	struct dp_signal s = {.slot = DP_TOKEN_SLOT(own(port)->model.token),
			      .use_count = DP_TOKEN_USE(own(port)->model.token),
			      .kind = kind,
			      .l4_proto = IPPROTO_TCP,
			      .port_be = htons(port)};

	agent_traffic_signal(&s, current->agent);
}

static void signal_now(uint16_t port)
{
	signal_as(port, DP_SIGNAL_RESET);
}

static bool is_request_unacknowledged;
__typeof__(check_see) real_see __asm__("__real_check_see"), changed_see __asm__("__wrap_check_see");
void changed_see(const struct check *c, struct check_look *ret_look)
{
	real_see(c, ret_look);
	ret_look->is_unacknowledged |= is_request_unacknowledged;
}

static bool was_health_urgent;
__typeof__(agent_put) real_put __asm__("__real_agent_put"), noted_put __asm__("__wrap_agent_put");
int noted_put(struct agent *a, uint8_t kind, const char *key, const uint8_t *value, int len,
	      bool is_urgent)
{
	if (kind == MODEL_KIND_HEALTH)
		was_health_urgent = is_urgent;
	return real_put(a, kind, key, value, len, is_urgent);
}

static uint16_t awaited_port;
static uint8_t awaited_state, awaited_cause;
static bool is_so(void)
{
	const struct model_health *h = &own(awaited_port)->health;

	return h->state == awaited_state && h->cause == awaited_cause;
}
static void until(uint16_t port, uint8_t state, uint8_t cause)
{
	awaited_port = port;
	awaited_state = state;
	awaited_cause = cause;
	turn_until(is_so);
}

static uint8_t awaited_share;
static bool is_share(void)
{
	return own(awaited_port)->health.share_pct == awaited_share;
}
static bool is_slow(void)
{
	return own(awaited_port)->slow_ms != 0;
}
static void until_share(uint16_t port, uint8_t share_pct)
{
	awaited_port = port;
	awaited_share = share_pct;
	turn_until(is_share);
}

/* A service on TCP 80 with `count` backends from port 8001 on. */
static void begin(struct node *n, unsigned count, enum model_check_kind kind)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);

	node_ready(n);
	add_service(&s, 0, "");
	for (unsigned i = 1; i <= count; i++) {
		struct model_backend b = backend("web", "10.80.0.1", (uint16_t)(8000 + i));

		model_check_default(kind, &b.check);
		b.check.interval_ms = 60000;
		b.check.timeout_ms = 1000;
		b.check.fall = 5;
		add_backend(&b, 0, "");
		until((uint16_t)(8000 + i), PASSING, MODEL_CAUSE_CHECK);
	}
	agent_compute(current->agent);
}

static void test_slow_start_when_backend_returns_then_its_share_rises_in_steps(void **state)
{
	static const char *const slow[] = {"slow_start=40"}, *const off[] = {"slow_start=off"};

	begin(*state, 2, MODEL_CHECK_NONE);
	assert_int_equal(own(8001)->health.share_pct, 0);
	set_policies(current->agent, "web", slow, 1, &by_root);
	expect(0, "");
	signal_now(8001);
	assert_int_equal(own(8001)->health.share_pct, 0);
	agent_ports_clear(own(8001));
	until(8001, PASSING, MODEL_CAUSE_CHECK);
	assert_int_equal(own(8001)->health.share_pct, 10);
	now_ms += 9999;
	until_share(8001, 10);
	now_ms += 1;
	until_share(8001, 25);
	agent_compute(current->agent);
	for (size_t i = 0; i < current->agent->world->view.backend_count; i++)
		assert_int_equal(current->agent->world->backend[i].share_pct,
				 current->agent->world->backend[i].backend.port == 8001 ? 25 : 0);
	/* As after a restart: on from there. */
	own(8001)->slow_ms = 0;
	turn_until(is_slow);
	now_ms += 10000;
	until_share(8001, 50);
	now_ms += 10000;
	until_share(8001, 75);
	assert_true(was_health_urgent);
	set_policies(current->agent, "web", off, 1, &by_root);
	expect(0, "");
	until_share(8001, 0);
	node_stop(*state);
}

/* The kernel's late events about the test's new interfaces wake all backends for a second. */
static bool do_all_rest(void)
{
	return TAILQ_EMPTY(&current->agent->backends->own_awake);
}
static bool does_second_rest(void)
{
	return !own(8002)->is_awake;
}

static void test_tick_when_backends_are_idle_then_only_a_faulty_one_stays_awake(void **state)
{
	begin(*state, 2, MODEL_CHECK_NONE);
	fake_clock_run(&current->uv, 2000);
	turn_until(do_all_rest);
	signal_now(8001);
	fake_clock_run(&current->uv, 2000);
	turn_until(does_second_rest);
	assert_true(own(8001)->is_awake);
	node_stop(*state);
}

static void test_signal_when_share_is_reached_then_the_rest_stays(void **state)
{
	static const char *const half[] = {"eject=50"}, *const unset[] = {"eject=off"};

	begin(*state, 4, MODEL_CHECK_NONE);
	set_policies(current->agent, "web", half, 1, &by_root);
	expect(0, "");
	signal_now(8001);
	assert_int_equal(own(8001)->health.state, FAILING);
	assert_int_equal(own(8001)->health.cause, MODEL_CAUSE_SIGNAL);
	assert_non_null(strstr(own(8001)->health.why, "nothing listens on tcp/8001"));
	signal_now(8002);
	assert_int_equal(own(8002)->health.state, FAILING);
	signal_now(8003); /* three of four are more than half */
	assert_int_equal(own(8003)->health.state, PASSING);
	/* The default limit does not apply to closed sockets. */
	set_policies(current->agent, "web", unset, 1, &by_root);
	expect(0, "");
	signal_now(8003);
	assert_int_equal(own(8003)->health.state, FAILING);
	signal_now(8004); /* whatever the share: the last one stays */
	assert_int_equal(own(8004)->health.state, PASSING);
	node_stop(*state);
}

static void test_signal_when_an_ejected_host_stays_unreachable_then_it_is_not_closed(void **state)
{
	struct own_backend *o;

	begin(*state, 2, MODEL_CHECK_NONE);
	o = own(8001);
	signal_as(8001, DP_SIGNAL_HOST);
	assert_int_equal(o->health.state, FAILING);
	assert_int_equal(o->health.fault, FAULT_SILENT);
	now_ms += 3000; /* the kernel gives up on further packets */
	signal_as(8001, DP_SIGNAL_HOST);
	o->port->record.past.refused_ms = now_ms;
	agent_health_update(o, uv_hrtime());
	assert_int_equal(o->health.fault, FAULT_SILENT);
	node_stop(*state);
}

static void drain(uint16_t port)
{
	agent_backend_drain(current->agent, own(port)->key, true, &by_me, &by_root);
	expect(0, "");
	agent_compute(current->agent);
}

static void test_signal_when_backend_is_drained_then_one_usable_sibling_suffices(void **state)
{
	begin(*state, 3, MODEL_CHECK_NONE);
	drain(8001);
	drain(8002);
	signal_now(8001);
	assert_int_equal(own(8001)->health.state, FAILING);
	signal_now(8003);
	assert_int_equal(own(8003)->health.state, PASSING);
	drain(8003);
	signal_now(8002); /* no backend could take its flows */
	assert_int_equal(own(8002)->health.state, PASSING);
	node_stop(*state);
}

static void test_fault_when_edged_restarts_then_out_until_a_trial_with_a_small_share(void **state)
{
	begin(*state, 2, MODEL_CHECK_NONE);
	signal_now(8001);
	node_stop(*state);
	node_ready(*state);
	fake_clock_run(&current->uv, 2000);
	assert_int_equal(own(8001)->health.state, FAILING);
	now_ms += 5000;
	until(8001, PASSING, MODEL_CAUSE_SILENT);
	assert_int_equal(own(8001)->health.share_pct, VERDICT_TRIAL_PCT);
	agent_ports_clear(own(8001));
	until_share(8001, 0);
	node_stop(*state);
}

static int listening(uint16_t port)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_port = htons(port)};
	int one = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	inet_pton(AF_INET, "10.80.0.1", &sa.sin_addr);
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
	assert_int_equal(listen(fd, 16), 0);
	return fd;
}

static void test_signal_when_the_socket_exists_then_not_believed(void **state)
{
	int one = listening(8001);

	begin(*state, 2, MODEL_CHECK_NONE);
	signal_now(8001);
	assert_int_equal(own(8001)->health.state, PASSING);
	close(one);
	now_ms = own(8001)->port->next_refusal_ms;
	signal_now(8001);
	assert_int_equal(own(8001)->health.state, FAILING);
	node_stop(*state);
}

static void test_signal_when_the_check_agrees_then_the_check_has_it(void **state)
{
	int one = listening(8001), two = listening(8002);

	begin(*state, 2, MODEL_CHECK_TCP);
	close(one);
	signal_now(8001);
	assert_int_equal(own(8001)->health.cause, MODEL_CAUSE_SIGNAL);
	until(8001, FAILING, MODEL_CAUSE_CHECK);
	assert_string_equal(own(8001)->health.why, "connection refused");
	close(two);
	node_stop(*state);
}

static void test_check_when_its_request_does_not_arrive_then_no_application_is_blamed(void **state)
{
	int fd = listening(8001);
	struct own_backend *o;

	begin(*state, 1, MODEL_CHECK_TCP);
	o = own(8001);
	o->checked.state = MODEL_HEALTH_FAILING;
	agent_health_update(o, uv_hrtime());
	assert_int_equal(o->health.fault, FAULT_CHECK);
	is_request_unacknowledged = true;
	agent_health_update(o, uv_hrtime());
	is_request_unacknowledged = false;
	assert_int_equal(o->health.state, FAILING);
	assert_int_equal(o->health.fault, FAULT_NONE);
	close(fd);
	node_stop(*state);
}

/* ---- what a backend stands on */

static bool is_found(void)
{
	if (!own(8001)->has_way)
		assert_int_equal(own(8001)->health.state, FAILING);
	return own(8001)->has_way;
}

/* The kernel was asked at a bad moment, and no change will be told: the check reaches the backend all the while. */
static void test_way_when_it_was_missed_then_failing_until_it_is_found(void **state)
{
	int one = listening(8001);

	begin(*state, 1, MODEL_CHECK_TCP);
	own(8001)->has_way = false;
	agent_health_update(own(8001), 0);
	assert_int_equal(own(8001)->health.state, FAILING);
	turn_until(is_found);
	until(8001, PASSING, MODEL_CAUSE_CHECK);
	close(one);
	node_stop(*state);
}

static uint64_t lock_wait_ms;
__typeof__(agent_host_read) real_read __asm__("__real_agent_host_read"), delayed_read
	__asm__("__wrap_agent_host_read");
int delayed_read(struct agent *a)
{
	if (lock_wait_ms)
		fake_clock_jump(lock_wait_ms);
	return real_read(a);
}

static void test_way_when_a_look_waits_for_the_kernel_then_the_next_is_not_delayed(void **state)
{
	struct agent_ways *ways;

	begin(*state, 1, MODEL_CHECK_NONE);
	ways = &current->agent->backends->ways;
	lock_wait_ms = 5000;
	for (int look = 0; look < 2; look++) {
		ways->is_look_due = true;
		fake_clock_jump(1000);
		uv_update_time(current->agent->uv);
		agent_ways_look(current->agent);
		assert_false(ways->is_look_due);
	}
	lock_wait_ms = 0;
	node_stop(*state);
}

static void put_group(struct node *n, const char *events)
{
	char path[128];
	FILE *f;

	snprintf(path, sizeof(path), "%s/cgroup.events", n->dir);
	if (!events) {
		assert_int_equal(unlink(path), 0);
		return;
	}
	f = fopen(path, "w");
	assert_non_null(f);
	fprintf(f, "%s\n", events);
	fclose(f);
}

static void test_watch_when_group_was_never_seen_then_only_what_was_known_counts(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8001);
	struct node *n = *state;

	node_ready(n);
	add_service(&s, 0, "");
	snprintf(b.watch, sizeof(b.watch), "cgroup:%s", n->dir);
	add_backend(&b, 0, "not watched yet");
	until(8001, PASSING, MODEL_CAUSE_CHECK);
	put_group(n, "populated 0");
	until(8001, FAILING, MODEL_CAUSE_GONE);
	/* The next edged has seen nothing, and knows what this one found. */
	node_stop(n);
	put_group(n, NULL);
	node_start(n, true);
	fake_clock_run(&current->uv, 2000);
	assert_int_equal(own(8001)->health.state, FAILING);
	put_group(n, "populated 1");
	until(8001, PASSING, MODEL_CAUSE_CHECK);
	node_stop(n);
}

/* Its check fails too, and would have panic use it. */
static void test_watch_when_the_check_fails_as_well_then_still_gone(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8001);
	struct node *n = *state;
	int one = listening(8001);

	node_ready(n);
	add_service(&s, 0, "");
	assert_int_equal(model_check_parse("tcp:interval=200ms,fall=1", &b.check, NULL), 0);
	snprintf(b.watch, sizeof(b.watch), "cgroup:%s", n->dir);
	put_group(n, "populated 1");
	add_backend(&b, 0, "");
	until(8001, PASSING, MODEL_CAUSE_CHECK);
	close(one);
	until(8001, FAILING, MODEL_CAUSE_CHECK);
	put_group(n, "populated 0");
	until(8001, FAILING, MODEL_CAUSE_GONE);
	check_signal(own(8001)->check, true); /* the next result is told */
	fake_clock_run(&current->uv, 2000);
	assert_int_equal(own(8001)->health.cause, MODEL_CAUSE_GONE);
	put_group(n, "populated 1");
	until(8001, FAILING, MODEL_CAUSE_CHECK);
	node_stop(n);
}

/* ---- the port that must be open */

static void watched(const char *name, const char *check, uint8_t proto, uint16_t port)
{
	struct own_backend o = {.agent = current->agent};
	struct verdict_port got = {0};
	struct dp_local l = {0};

	o.model = backend(name, "10.80.0.1", 7000);
	assert_int_equal(model_check_parse(check, &o.model.check, NULL), 0);
	agent_ports_update(&o, &(struct dp_local){0}, &l);
	for (size_t i = 0; i < o.port_count; i++)
		if (o.port[i].record.is_required)
			got = o.port[i].record;
	free(o.port);
	if (got.l4_proto != proto || got.port != port)
		fail_msg("%s with %s: %u/%u, want %u/%u", name, check, got.l4_proto, got.port,
			 proto, port);
}

static void test_watch_when_ports_and_checks_vary_then_the_one_that_says_most(void **state)
{
	struct model_service single = service("single", "198.51.100.1", IPPROTO_UDP, 53, 53),
			     range = service("range", "198.51.100.2", IPPROTO_TCP, 5000, 5099),
			     both = service("both", "198.51.100.3", IPPROTO_UDP, 53, 53);

	node_ready(*state);
	both.port[1] = (struct model_port){IPPROTO_TCP, {53, 53}, 0};
	both.port_count = 2;
	add_service(&single, 0, "");
	add_service(&range, 0, "");
	add_service(&both, 0, "");
	watched("single", "none", IPPROTO_UDP, 7000);
	watched("single", "udp", IPPROTO_UDP, 7000);
	watched("single", "tcp:port=9000", IPPROTO_UDP, 7000); /* its health page elsewhere */
	watched("range", "none", 0, 0);
	watched("range", "tcp", IPPROTO_TCP, 7000);
	watched("range", "tcp:port=7042", IPPROTO_TCP, 7042);
	watched("range", "tcp:port=7100", 0, 0); /* none of its ports */
	watched("range", "udp", 0, 0);
	watched("both", "none", 0, 0);
	watched("both", "udp", IPPROTO_UDP, 7000);
	watched("both", "tcp", IPPROTO_TCP, 7000);
	watched("nowhere", "tcp", 0, 0);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

const struct dp_pulse *idle_pulse(struct signals *s, uint32_t slot) __asm__("__wrap_signals_pulse");
const struct dp_pulse *idle_pulse(struct signals *s, uint32_t slot)
{
	static const struct dp_pulse idle;

	(void)s;
	(void)slot;
	return &idle;
}

static void test_tick_when_inspections_are_scarce_then_backends_take_turns(void **state)
{
	begin(*state, 8, MODEL_CHECK_NONE);
	for (int tick = 0; tick < 2; tick++) {
		for (uint16_t port = 8001; port <= 8008; port++) {
			struct own_backend *o = own(port);

			o->is_counting = o->is_live = true;
			o->port->record.fault = o->port->reported = FAULT_BLOCKED;
			o->port->record.examine_ms = 0;
			agent_exams_drop(o);
			agent_own_wake(o);
		}
		agent_traffic_tick(current->agent);
	}
	for (uint16_t port = 8001; port <= 8008; port++)
		assert_int_not_equal(own(port)->port->exam_sport, 0);
	node_stop(*state);
}

static void test_exam_when_an_heir_has_served_nobody_then_the_siblings_client_is_first(void **state)
{
	struct own_port *p;

	begin(*state, 1, MODEL_CHECK_NONE);
	p = own(8001)->port;
	p->record.fault = FAULT_BLOCKED;
	p->record.sibling.has_failed = true;
	assert_int_equal(ip_parse("203.0.113.7", &p->record.sibling.client), 0);
	verdict_port_admits(&p->record, agent_path_vip(own(8001)));
	current->agent->backends->inspections_left = 1;
	agent_exam_tick(own(8001), p, now_ms);
	assert_true(ip_equal(p->exam->source, &p->record.sibling.client));
	node_stop(*state);
}

static struct verdict_exam examined;
__typeof__(verdict_examine) real_examine __asm__("__real_verdict_examine"), noted_examine
	__asm__("__wrap_verdict_examine");
struct verdict_finding noted_examine(const struct verdict_port *p, const struct verdict_exam *x,
				     uint64_t at_ms)
{
	examined = *x;
	return real_examine(p, x, at_ms);
}

static void test_exam_when_the_port_opens_between_probes_then_it_blames_no_firewall(void **state)
{
	struct ip_addr client;
	struct own_port *p;

	begin(*state, 1, MODEL_CHECK_NONE);
	p = own(8001)->port;
	assert_int_equal(ip_parse("203.0.113.7", &client), 0);
	verdict_port_admits(&p->record, &client);
	for (int is_banned = 0; is_banned < 2; is_banned++) {
		const enum dp_sign results[] = {DP_SIGN_PROBE_REFUSED, DP_SIGN_PROBE_ANSWERED,
						is_banned ? DP_SIGN_PROBE_REFUSED
							  : DP_SIGN_PROBE_ANSWERED};

		p->record.fault = FAULT_CLOSED;
		p->record.examine_ms = 0;
		current->agent->backends->inspections_left = 1;
		for (size_t i = 0; i < 3; i++) {
			agent_exam_tick(own(8001), p, now_ms);
			p->record.round.sign[results[i]]++;
		}
		examined.is_selective = examined.admits_no_client = !is_banned;
		agent_exam_tick(own(8001), p, now_ms + VERDICT_ROUND_MS);
		assert_int_equal(examined.is_selective, is_banned);
		assert_int_equal(examined.admits_no_client, is_banned);
	}
	node_stop(*state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_watch_when_the_check_fails_as_well_then_still_gone),
		CASE(test_tick_when_backends_are_idle_then_only_a_faulty_one_stays_awake),
		CASE(test_signal_when_share_is_reached_then_the_rest_stays),
		CASE(test_check_when_its_request_does_not_arrive_then_no_application_is_blamed),
		CASE(test_signal_when_an_ejected_host_stays_unreachable_then_it_is_not_closed),
		CASE(test_signal_when_backend_is_drained_then_one_usable_sibling_suffices),
		CASE(test_slow_start_when_backend_returns_then_its_share_rises_in_steps),
		CASE(test_fault_when_edged_restarts_then_out_until_a_trial_with_a_small_share),
		CASE(test_signal_when_the_socket_exists_then_not_believed),
		CASE(test_signal_when_the_check_agrees_then_the_check_has_it),
		CASE(test_way_when_it_was_missed_then_failing_until_it_is_found),
		CASE(test_way_when_a_look_waits_for_the_kernel_then_the_next_is_not_delayed),
		CASE(test_exam_when_the_port_opens_between_probes_then_it_blames_no_firewall),
		CASE(test_watch_when_group_was_never_seen_then_only_what_was_known_counts),
		CASE(test_watch_when_ports_and_checks_vary_then_the_one_that_says_most),
		CASE(test_tick_when_inspections_are_scarce_then_backends_take_turns),
		CASE(test_exam_when_an_heir_has_served_nobody_then_the_siblings_client_is_first),
	};

	return cmocka_run_group_tests_name("agent_health", tests, setup_net, NULL);
}
