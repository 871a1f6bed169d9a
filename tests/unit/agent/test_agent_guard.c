/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* When a guard ends, and which repeated commands follow it. */
#include "edge/agent/guard/guard.h"
#include "gossip/core/membership/member.h"
#include "tests/unit/agent/mesh_fake.h"
#include "tests/unit/agent/far_region.h"

#define GUARD_S 10
#define COMMAND 77

static struct node *const a = &mesh[0], *const b = &mesh[1];

/* Each second has 100 flows. */
static void pass_s(int seconds, uint64_t refused)
{
	const struct outcome_report r = {
		"dns", 1, .added = {.flows = 100, .answered = 100 - refused, .refused = refused}};

	while (seconds--) {
		agent_trend_add(on(a), &a->agent->self, &r);
		pass_ms(1000);
		deliver_all();
	}
}

static int open_with_traffic(void **state)
{
	const struct model_service dns = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 54);

	(void)state;
	mesh_open(1);
	agent_service_add(on(a), &dns, &by_root);
	assert_int_equal(await_answer(), 0);
	pass_s(16, 0);
	return 0;
}

static int close_all(void **state)
{
	(void)state;
	mesh_close();
	return 0;
}

static int edit_last_port(const void *port, struct model_service *s, struct err *e)
{
	(void)e;
	s->port[0].ports.hi = *(const uint16_t *)port;
	return 0;
}

static const struct guard_progress *set_last_port(uint16_t port, uint32_t guard_s)
{
	struct agent_request q = by_root;

	q.guard_s = guard_s;
	q.command_hash = COMMAND;
	agent_service_edit(on(a), &(struct agent_service_edit){"dns", edit_last_port, &port}, &q);
	assert_int_equal(await_answer(), 0);
	return agent_guard_progress(a->agent, receipt.change_id);
}

static const struct guard_progress *harm_in_last_step(void)
{
	const struct guard_progress *p = set_last_port(55, GUARD_S);

	pass_s(GUARD_S - 2, 0);
	pass_s(3, 100);
	assert_int_equal(p->phase, GUARD_WATCHING);
	return p;
}

static void test_guard_when_late_harm_lasts_then_reverts_after_its_time(void **state)
{
	const struct guard_progress *p = harm_in_last_step();

	(void)state;
	pass_s(3, 100);
	assert_int_equal(p->phase, GUARD_REVERTED);
}

static void test_guard_when_late_harm_ends_then_keeps(void **state)
{
	const struct guard_progress *p = harm_in_last_step();

	(void)state;
	pass_s(1, 100);
	pass_s(2, 0);
	assert_int_equal(p->phase, GUARD_KEPT);
}

static void test_guard_when_traffic_stops_after_late_harm_then_ends(void **state)
{
	const struct guard_progress *p = harm_in_last_step();

	(void)state;
	for (int i = 0; i < 5; i++)
		pass_ms(1000);
	assert_int_equal(p->phase, GUARD_KEPT);
}

/* This mesh delivers no queries. */
static void test_guard_when_a_node_reports_no_flows_then_a_removal_is_unjudged(void **state)
{
	const struct guard_progress *p = set_last_port(53, GUARD_S);

	(void)state;
	pass_s(GUARD_S + 2, 0);
	assert_int_equal(p->phase, GUARD_UNJUDGED);
}

static void set_state_of_peers(enum gossip_state state)
{
	EACH_NODE (n)
		if (n != a)
			member_get(a->core, &n->agent->self)->state = state;
}

static void test_guard_when_a_suspect_node_recovers_then_asks_for_its_flows(void **state)
{
	(void)state;
	set_last_port(53, GUARD_S);
	set_state_of_peers(GOSSIP_SUSPECT);
	pass_ms(1000);
	set_state_of_peers(GOSSIP_ALIVE);
	direct.count = 0;
	pass_ms(1000);
	assert_int_equal(direct.count, NODES - 1);
}

static void test_repeat_when_the_change_is_replaced_or_kept_then_is_new(void **state)
{
	(void)state;
	set_last_port(55, GUARD_S);
	deliver_all();
	assert_int_equal(agent_guard_of_command(on(b), COMMAND), receipt.change_id);
	assert_int_equal(agent_guard_of_command(on(b), COMMAND + 1), 0);
	set_last_port(56, 0);
	assert_int_equal(agent_guard_of_command(on(a), COMMAND), 0);
	set_last_port(57, GUARD_S);
	pass_s(GUARD_S, 0);
	assert_int_equal(agent_guard_of_command(on(b), COMMAND), 0);
}

static void test_repeat_when_the_change_is_a_drain_then_only_its_node_follows(void **state)
{
	struct agent_request q = by_root;

	(void)state;
	q.guard_s = GUARD_S;
	q.command_hash = COMMAND;
	agent_drain(on(a), AGENT_DRAIN_NODE, a->agent->cfg.self.name, true, &by_me, &q);
	assert_int_equal(await_answer(), 0);
	deliver_all();
	assert_int_equal(agent_guard_of_command(on(a), COMMAND), receipt.change_id);
	assert_int_equal(agent_guard_of_command(on(b), COMMAND), 0);
}

static int edit_limit(const void *pps, struct model_service *s, struct err *e)
{
	(void)e;
	s->policy.pps = *(const uint32_t *)pps;
	return 0;
}

static const struct guard_progress *set_limit(uint32_t pps, uint32_t guard_s)
{
	struct agent_request q = by_root;

	q.guard_s = guard_s;
	agent_service_edit(on(a), &(struct agent_service_edit){"dns", edit_limit, &pps}, &q);
	assert_int_equal(await_answer(), 0);
	return agent_guard_progress(a->agent, receipt.change_id);
}

static void harm_until_the_end(const struct guard_progress *p)
{
	for (int i = 0; i < 2 * GUARD_S && p->phase == GUARD_WATCHING; i++)
		pass_s(1, 100);
	assert_int_equal(p->phase, GUARD_REVERTED);
}

static void test_repeat_when_another_field_has_changed_then_follows(void **state)
{
	uint32_t id;

	(void)state;
	set_last_port(55, GUARD_S);
	id = receipt.change_id;
	set_limit(9000, 0);
	assert_int_equal(agent_guard_of_command(on(a), COMMAND), id);
}

static void test_repeat_when_just_reverted_then_is_refused_for_15_s(void **state)
{
	(void)state;
	harm_until_the_end(set_last_port(55, GUARD_S));
	pass_s(13, 0);
	assert_int_equal(agent_guard_admit(on(b), COMMAND, NULL), -EAGAIN);
	assert_int_equal(agent_guard_admit(on(b), COMMAND + 1, NULL), 0);
	pass_s(3, 0);
	assert_int_equal(agent_guard_admit(on(b), COMMAND, NULL), 0);
}

static void test_repeat_when_its_first_run_is_reverted_then_is_reverted_too(void **state)
{
	const struct guard_progress *first = set_last_port(55, GUARD_S), *second;

	(void)state;
	pass_s(5, 100);
	set_last_port(56, 0);
	second = set_last_port(55, GUARD_S);
	harm_until_the_end(first);
	pass_s(1, 0);
	assert_int_equal(second->phase, GUARD_REVERTED);
}

static void test_guard_when_harmful_changes_follow_each_other_then_reverts_all(void **state)
{
	(void)state;
	for (uint32_t pps = 1; pps <= 8; pps++) {
		const struct guard_progress *p = set_limit(pps, GUARD_S);

		harm_until_the_end(p);
		if (!strstr(p->reason, "from 0 % to 100 %"))
			fail_msg("change %u: %s", pps, p->reason);
	}
}

static void test_guard_when_its_value_is_replaced_then_it_confirms_nothing(void **state)
{
	const struct guard_progress *p = set_limit(5000, GUARD_S);
	const uint32_t id = receipt.change_id;

	(void)state;
	set_limit(6000, 0);
	pass_s(GUARD_S + 2, 0);
	assert_non_null(strstr(p->reason, "replaced"));
	assert_int_equal(p->phase, GUARD_REPLACED);
	assert_int_equal(agent_guard_progress(on(b), id)->phase, p->phase);
}

static void test_guard_when_its_value_returns_by_an_undo_then_keeps(void **state)
{
	const struct guard_progress *p = set_limit(5000, GUARD_S);

	(void)state;
	set_limit(6000, 0);
	agent_undo(on(a), 0, HISTORY_UNDO, &by_root);
	assert_int_equal(await_answer(), 0);
	pass_s(GUARD_S + 2, 0);
	assert_int_equal(p->phase, GUARD_KEPT);
}

static void hear_guarded_entry(const struct node_id *writer, uint32_t id)
{
	struct history_entry e = {.head = {.id = id, .order = agent_unix_ms()}, .guard_s = 600};
	uint8_t value[RECORD_VALUE_MAX];
	msgpack_sbuffer body = {0};

	assert_int_equal(history_entry_encode(&e, &body), 0);
	const struct history_part part = {e.head, 0, {(uint8_t *)body.data, body.size}};

	hear(writer, MODEL_KIND_HISTORY, "0123456789abcdef", value,
	     history_part_encode(&part, value));
	msgpack_sbuffer_destroy(&body);
}

/* Pings keep such a region in use, but no edged there can confirm a change. */
static void test_guard_when_the_writers_region_is_unheard_then_reverts(void **state)
{
	const struct far nyc = far_region(1);

	(void)state;
	a->has_regions = true;
	freeze_disk(a);
	crash(a);
	tell("nyc", &nyc, 1);
	pass_s(2, 0);
	on(a);
	hear_guarded_entry(nyc.id, 7);
	pass_s(12, 0);
	assert_int_equal(agent_guard_progress(on(a), 7)->phase, GUARD_WATCHING);
	a->agent->regions->r[0]->is_unheard = true;
	a->agent->regions->r[0]->unheard_ms = now_ms;
	for (int s = 0; s < 12; s++) { /* a whole tick would notice that this mesh has no pings */
		now_ms += 1000;
		agent_guards_tick(a->agent, &(struct problem_list){0});
	}
	assert_int_equal(agent_guard_progress(a->agent, 7)->phase, GUARD_REVERTED);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, open_with_traffic, close_all)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_guard_when_late_harm_lasts_then_reverts_after_its_time),
		CASE(test_guard_when_its_value_is_replaced_then_it_confirms_nothing),
		CASE(test_guard_when_its_value_returns_by_an_undo_then_keeps),
		CASE(test_guard_when_the_writers_region_is_unheard_then_reverts),
		CASE(test_guard_when_late_harm_ends_then_keeps),
		CASE(test_guard_when_traffic_stops_after_late_harm_then_ends),
		CASE(test_guard_when_a_node_reports_no_flows_then_a_removal_is_unjudged),
		CASE(test_guard_when_a_suspect_node_recovers_then_asks_for_its_flows),
		CASE(test_repeat_when_the_change_is_replaced_or_kept_then_is_new),
		CASE(test_repeat_when_another_field_has_changed_then_follows),
		CASE(test_repeat_when_just_reverted_then_is_refused_for_15_s),
		CASE(test_repeat_when_its_first_run_is_reverted_then_is_reverted_too),
		CASE(test_guard_when_harmful_changes_follow_each_other_then_reverts_all),
		CASE(test_repeat_when_the_change_is_a_drain_then_only_its_node_follows),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
