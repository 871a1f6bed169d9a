/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What the agent does about members that it cannot hear. */
#include "edge/agent/flows/internal.h"
#include "edge/agent/link/link.h"
#include "gossip/core/membership/member.h"

#define FAKE_CONFIGURE(c) ((c)->self.capabilities = MODEL_KNOWS_FLEET)
#include "tests/unit/agent/agent_fake.h"

static struct member *add_silent_member(uint8_t key, enum gossip_state state)
{
	struct node_id id = add_member(key, "r1");
	struct member *m = member_get(current->core, &id);

	current->core->members->state_count[m->state]--;
	current->core->members->state_count[state]++;
	m->state = state;
	m->since_ms = now_ms;
	return m;
}

static bool is_member_after(uint64_t ms, const struct node_id *id)
{
	now_ms += ms;
	agent_ephemeral_tick(current->agent);
	return member_get(current->core, id);
}

/* A node that has not forgotten an ephemeral node yet can send its member record back, without its other records. */
static void test_member_when_dead_without_records_then_forgotten(void **state)
{
	struct model_node record = {.name = "n3", .region = "r1"};
	uint8_t value[RECORD_VALUE_MAX];
	struct node_id bare, permanent;

	node_start(*state, false);
	bare = add_silent_member(2, GOSSIP_DEAD)->id;
	permanent = add_silent_member(3, GOSSIP_DEAD)->id;
	assert_true(is_member_after(5000, &permanent));
	record.capabilities = MODEL_KNOWS_FLEET;
	assert_int_equal(ip_parse("10.80.0.3", &record.mesh_addr), 0);
	hear(&permanent, MODEL_KIND_NODE, "node", value,
	     model_node_encode(&record, value, sizeof(value)));
	assert_true(is_member_after(5000, &bare));
	assert_false(is_member_after(5000, &bare));
	assert_true(is_member_after(600000, &permanent));
	node_stop(*state);
}

/* With summaries, gossip finds no helper in a region of two nodes, while traffic passes a relay in another region. */
static void test_query_when_a_headless_node_has_a_bypass_then_it_is_sent(void **state)
{
	struct probed path = {0};
	struct gossip_addr to;
	struct member *m;

	node_start(*state, false);
	m = add_silent_member(2, GOSSIP_HEADLESS);
	assert_int_equal(agent_world_renew(current->agent), 0);
	assert_false(agent_direct_addr(current->agent, &m->id, &to));
	snprintf(path.relay_name, sizeof(path.relay_name), "relay");
	HASH_ADD_KEYPTR(hh, current->agent->view->probed, m->card.addr.ip, sizeof(to.ip), &path);
	assert_true(agent_direct_addr(current->agent, &m->id, &to));
	HASH_DEL(current->agent->view->probed, &path);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_member_when_dead_without_records_then_forgotten),
		CASE(test_query_when_a_headless_node_has_a_bypass_then_it_is_sent),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
