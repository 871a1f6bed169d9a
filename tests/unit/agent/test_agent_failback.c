/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* After a failback or a drain: which lists of a distant backend's flows let the rows forget it, and what dp_distant then holds. */
#define FAKE_STATE_DIR
#define FAKE_REGIONS
#include "bpf/abi/dp_hash.h"
#include "edge/agent/flows/flows.h"
#include "tests/unit/agent/far_region.h"

#define LISTED (maps->set[MAPW_DISTANT])

static struct far nyc;
static bool has_foreign_sessions;

static void fail_back(struct node *n, uint64_t after_ms)
{
	struct model_backend local = backend("dns", "10.80.0.1", 53);

	nyc = far_region(1);
	has_foreign_sessions = false;
	node_ready(n);
	add_dns();
	tell("nyc", &nyc, 1);
	agent_ops_refresh(current->agent);
	now_ms += after_ms;
	add_backend(&local, 0, "");
	agent_ops_refresh(current->agent);
}

static bool remembers_owners(void)
{
	struct plan_prev prev;

	agent_ops_refresh(current->agent);
	assert_int_equal(plan_prev_digest(current->agent->maps->plan, "dns", 4,
					  (struct ip_port_range){0}, &prev),
			 0);
	return prev.row_count != 0;
}

static bool has_flag(uint32_t flag)
{
	uint32_t idx =
		plan_svc_idx(current->agent->maps->plan, "dns", 4, (struct ip_port_range){0});

	agent_ops_refresh(current->agent);
	return maps->svc[idx].flags & flag;
}

static bool consults_list(void)
{
	return has_flag(DP_SVC_DISTANT);
}

static struct flow_message asked;

static bool has_asked(void)
{
	return direct.count && !flow_message_decode(direct.payload, direct.len, &asked) &&
	       !asked.is_reply;
}

static void await_query(uint64_t after_ms)
{
	direct.count = 0;
	now_ms += after_ms;
	turn_until(has_asked);
}

/* The backend has `flows` flows. The reply has the hashes 1 to `hashes`. */
static void reply(bool is_list, uint32_t flows, uint32_t hashes)
{
	struct flow_message m = {
		.id = asked.id,
		.is_reply = true,
		.is_list = is_list,
		.count_count = 1,
		.count[0] = {.is_known = true, .tcp = has_foreign_sessions, .udp = flows},
		.hash_count = hashes};
	uint8_t buf[GOSSIP_DIRECT_MAX];

	for (uint32_t i = 0; i < hashes; i++)
		m.hash[i] = i + 1;
	direct.count = 0;
	agent_flows_recv(current->agent, &nyc.id[0], &direct.to, buf,
			 (size_t)flow_message_encode(&m, buf, sizeof(buf)));
	fake_clock_turn(&current->uv);
}

static void list(uint32_t flows)
{
	await_query(6000);
	reply(true, flows, flows);
}

static void test_list_when_it_arrives_then_it_replaces_the_rows_owner_until_empty(void **state)
{
	fail_back(*state, PLAN_PREV_MS);
	assert_true(remembers_owners());
	list(3);
	assert_int_equal(asked.scope, FLOW_OF_ASKERS_REGION);
	assert_false(remembers_owners());
	assert_true(consults_list());
	assert_int_equal(LISTED.count, 3);
	assert_int_equal(LISTED.value[0], dp_former_bits(plan_node_num(&nyc.id[0])));
	list(1);
	assert_int_equal(LISTED.count, 1);
	list(0);
	assert_int_equal(LISTED.count, 0);
	assert_false(consults_list());
	node_stop(*state);
}

static void test_list_when_it_is_missing_or_too_long_then_nothing_is_forgotten(void **state)
{
	fail_back(*state, PLAN_PREV_MS);
	await_query(6000);
	reply(false, 0, 0); /* an older release */
	assert_true(remembers_owners());
	await_query(6000);
	reply(true, DP_DISTANT_MAX + 1, 0);
	turn_until(has_asked);
	reply(true, DP_DISTANT_MAX + 1, 0);
	assert_true(remembers_owners());
	list(33); /* the map of this test holds 32 */
	assert_true(remembers_owners());
	list(2);
	assert_false(remembers_owners());
	await_query(6000);
	reply(false, 0, 0);
	assert_true(consults_list());
	assert_int_equal(LISTED.count, 2);
	node_stop(*state);
}

/* A backend with few rows has all of its hashes in a few narrow ranges. */
static void test_list_when_a_range_does_not_fit_then_it_is_split_again(void **state)
{
	fail_back(*state, PLAN_PREV_MS);
	await_query(6000);
	for (uint32_t first = 1; first <= 3; first++) {
		reply(true, 128, 0);
		turn_until(has_asked);
		assert_int_equal(asked.first_hash, UINT32_MAX - (UINT32_MAX >> first));
		assert_int_equal(asked.last_hash, UINT32_MAX);
		asked.id--; /* the lower half is empty */
		reply(true, 0, 0);
		asked.id++;
	}
	reply(true, 5, 5);
	assert_false(remembers_owners());
	assert_int_equal(LISTED.count, 5);
	node_stop(*state);
}

static bool has_listed(void)
{
	return LISTED.count;
}

static void test_list_when_a_range_is_unanswered_then_the_owner_stays(void **state)
{
	fail_back(*state, PLAN_PREV_MS);
	await_query(6000);
	reply(true, 128, 0);
	turn_until(has_asked);
	reply(true, 5, 5);
	now_ms += 6000;
	turn_until(has_listed);
	assert_int_equal(LISTED.count, 5);
	assert_true(remembers_owners());
	node_stop(*state);
}

static void test_list_when_single_queries_fill_it_then_the_assured_flows_suffice(void **state)
{
	fail_back(*state, PLAN_PREV_MS);
	await_query(6000);
	assert_false(asked.is_assured_only);
	reply(true, 10 * DP_DISTANT_MAX, 0);
	turn_until(has_asked);
	assert_true(asked.is_assured_only);
	reply(true, 128, 0);
	turn_until(has_asked);
	assert_true(asked.is_assured_only);
	reply(true, 5, 5);
	asked.id--;
	reply(true, 0, 0);
	assert_false(remembers_owners());
	assert_int_equal(LISTED.count, 5);
	node_stop(*state);
}

static void test_list_when_sessions_may_arrive_then_the_owner_stays_for_30_s(void **state)
{
	fail_back(*state, 0);
	has_foreign_sessions = true;
	assert_false(has_flag(DP_SVC_LISTED));
	for (int i = 0; i < 4; i++) {
		list(1);
		assert_true(has_flag(DP_SVC_LISTED));
		assert_true(remembers_owners());
	}
	await_query(7000);
	reply(true, 1, 1);
	assert_false(remembers_owners());
	node_stop(*state);
}

static void test_list_when_the_edge_has_just_announced_then_it_is_renewed_often(void **state)
{
	fail_back(*state, 0);
	await_query(1000);
	reply(true, 1, 1);
	assert_int_equal(asked.scope, FLOW_OF_ALL_REGIONS);
	assert_false(remembers_owners());
	has_foreign_sessions = true;
	for (uint32_t flows = 2; flows < 10; flows++) {
		await_query(550);
		reply(true, flows, flows);
		assert_int_equal(LISTED.count, flows);
	}
	node_stop(*state);
}

/* The table has only ever had the local backend. */
static void serve_locally(struct node *n)
{
	struct model_backend local = backend("dns", "10.80.0.1", 53);

	nyc = far_region(1);
	has_foreign_sessions = true;
	node_ready(n);
	add_dns();
	add_backend(&local, 0, "");
	tell("nyc", &nyc, 1);
	assert_false(remembers_owners());
	now_ms += PLAN_PREV_MS;
}

static void drain_region(const char *name, bool is_drained)
{
	answer.is_in = false;
	agent_drain(current->agent, AGENT_DRAIN_REGION, name, is_drained,
		    &(struct agent_order){.author = "root", .reason = ""}, &by_root);
	expect(0, "");
	agent_ops_refresh(current->agent);
}

static void test_drain_when_it_deserts_another_region_then_its_flows_are_listed(void **state)
{
	serve_locally(*state);
	assert_false(plan_distant_is_due(current->agent->maps->plan, UINT64_MAX));
	drain_region("nyc", true);
	for (uint32_t flows = 0; flows < 3; flows++) {
		await_query(550);
		assert_int_equal(asked.scope, FLOW_OF_ALL_REGIONS);
		reply(true, flows, flows);
		assert_int_equal(LISTED.count, flows);
		assert_int_equal(consults_list(), flows > 0);
		assert_false(remembers_owners());
	}
	await_query(30000);
	reply(true, 0, 0);
	assert_false(consults_list());
	assert_false(plan_distant_is_due(current->agent->maps->plan, UINT64_MAX));
	node_stop(*state);
}

/* A full backend in nyc may hand flows back at any time. */
static void test_dial_when_a_backend_has_a_limit_then_empty_local_lists_are_renewed(void **state)
{
	static const uint32_t none[DP_SVC_MAX];
	struct model_backend limited = backend("dns", "10.80.0.1", 54);
	const char *policy[] = {"dial=r1:30"};
	struct agent *a;

	serve_locally(*state);
	a = current->agent;
	limited.intake.max_conns = 2;
	add_backend(&limited, 0, "");
	answer.is_in = false;
	set_policies(a, "dns", policy, 1, &by_root);
	expect(0, "");
	for (int round = 0; round < 20; round++) {
		assert_true(has_flag(DP_SVC_LEFT));
		now_ms += 5000;
		assert_true(plan_distant_ask(a->maps->plan, &a->world->view,
					     a->world->routes->entry, now_ms, 0)
				    .nodes);
		(void)plan_distant_answer(a->maps->plan, none, none);
		agent_invalidate(a, AGENT_ROUTES, AGENT_SOON);
	}
	node_stop(*state);
}

static bool attracts_clients_after(uint64_t wait_ms)
{
	struct agent *a = current->agent;

	now_ms += wait_ms;
	agent_fwd_retry(a);
	return agent_fwd_announced_ms(a, a->world->view.service) != UINT64_MAX;
}

static void test_drain_when_it_shifts_clients_then_the_route_waits_for_the_lists(void **state)
{
	serve_locally(*state);
	drain_region("r1", true);
	assert_true(attracts_clients_after(1400));
	assert_true(agent_fwd_is_leaving(current->agent));
	assert_false(attracts_clients_after(200));
	drain_region("r1", false);
	assert_false(attracts_clients_after(1400));
	assert_true(attracts_clients_after(200));
	/* Without another edge, no client can shift. */
	drain_region("nyc", true);
	drain_region("r1", true);
	assert_false(attracts_clients_after(0));
	node_stop(*state);
}

static void test_drain_when_no_service_uses_lists_then_the_route_changes_at_once(void **state)
{
	const char *policy[] = {"hash=packet"};

	serve_locally(*state);
	answer.is_in = false;
	set_policies(current->agent, "dns", policy, 1, &by_root);
	expect(0, "");
	drain_region("r1", true);
	assert_false(attracts_clients_after(0));
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_list_when_it_arrives_then_it_replaces_the_rows_owner_until_empty),
		CASE(test_list_when_it_is_missing_or_too_long_then_nothing_is_forgotten),
		CASE(test_list_when_a_range_does_not_fit_then_it_is_split_again),
		CASE(test_list_when_a_range_is_unanswered_then_the_owner_stays),
		CASE(test_list_when_single_queries_fill_it_then_the_assured_flows_suffice),
		CASE(test_list_when_sessions_may_arrive_then_the_owner_stays_for_30_s),
		CASE(test_list_when_the_edge_has_just_announced_then_it_is_renewed_often),
		CASE(test_drain_when_it_deserts_another_region_then_its_flows_are_listed),
		CASE(test_dial_when_a_backend_has_a_limit_then_empty_local_lists_are_renewed),
		CASE(test_drain_when_it_shifts_clients_then_the_route_waits_for_the_lists),
		CASE(test_drain_when_no_service_uses_lists_then_the_route_changes_at_once),
	};

	return cmocka_run_group_tests_name("agent_failback", tests, setup_net, NULL);
}
