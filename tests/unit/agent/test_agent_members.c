/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What the agent does about members that it cannot hear. */
#include <sys/param.h>

#include "edge/agent/flows/internal.h"
#include "edge/agent/link/link.h"
#include "gossip/core/membership/member.h"

#define FAKE_CONFIGURE(c) ((c)->self.capabilities = MODEL_KNOWS_FLEET)
#include "tests/unit/agent/agent_fake.h"

static void set_state(struct member *m, enum gossip_state state)
{
	current->core->members->state_count[m->state]--;
	current->core->members->state_count[state]++;
	m->state = state;
	m->since_ms = now_ms;
}

static struct member *add_silent_member(uint8_t key, enum gossip_state state)
{
	struct node_id id = add_member(key, "r1");
	struct member *m = member_get(current->core, &id);

	set_state(m, state);
	return m;
}

static bool is_member_after(uint64_t ms, const struct node_id *id)
{
	now_ms += ms;
	agent_ephemeral_tick(current->agent);
	return member_get(current->core, id);
}

static void hear_node(uint8_t key, const struct node_id *id, uint32_t ephemeral_s)
{
	struct model_node record = {
		.region = "r1", .capabilities = MODEL_KNOWS_FLEET, .ephemeral_s = ephemeral_s};
	uint8_t value[RECORD_VALUE_MAX];

	snprintf(record.name, sizeof(record.name), "n%u", key);
	assert_int_equal(ip_parse("10.80.0.0", &record.mesh_addr), 0);
	record.mesh_addr.b[15] = key;
	hear(id, MODEL_KIND_NODE, "node", value, model_node_encode(&record, value, sizeof(value)));
}

/* A node that has not forgotten an ephemeral node yet can send its member record back, without its other records. */
static void test_member_when_dead_without_records_then_forgotten(void **state)
{
	struct node_id bare, permanent;

	node_start(*state, false);
	bare = add_silent_member(2, GOSSIP_DEAD)->id;
	permanent = add_silent_member(3, GOSSIP_DEAD)->id;
	assert_true(is_member_after(5000, &permanent));
	hear_node(3, &permanent, 0);
	assert_true(is_member_after(5000, &bare));
	assert_false(is_member_after(5000, &bare));
	assert_true(is_member_after(600000, &permanent));
	node_stop(*state);
}

static void test_member_when_this_node_is_cut_off_then_the_wait_begins_at_its_return(void **state)
{
	struct node_id ephemeral, permanent;

	node_start(*state, false);
	ephemeral = add_silent_member(2, GOSSIP_DEAD)->id;
	permanent = add_silent_member(3, GOSSIP_DEAD)->id;
	hear_node(2, &ephemeral, 120);
	hear_node(3, &permanent, 0);
	assert_int_equal(agent_world_renew(current->agent), 0);
	assert_int_equal(current->agent->view->contact, ROUTE_ALONE);
	assert_true(is_member_after(600000, &ephemeral));
	set_state(member_get(current->core, &permanent), GOSSIP_ALIVE);
	assert_int_equal(agent_world_renew(current->agent), 0);
	assert_true(is_member_after(119000, &ephemeral));
	assert_false(is_member_after(1000, &ephemeral));
	node_stop(*state);
}

static void test_member_when_the_only_permanent_node_is_alone_then_forgotten(void **state)
{
	struct node_id ephemeral;

	node_start(*state, false);
	ephemeral = add_silent_member(2, GOSSIP_DEAD)->id;
	hear_node(2, &ephemeral, 120);
	assert_int_equal(agent_world_renew(current->agent), 0);
	assert_false(is_member_after(120000, &ephemeral));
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

/* Each node's key, its index in the maps, and the last byte of its address. */
enum { TARGET = 2, RELAY, SPARE, STOPPED, DISTANT, PEERS_END };
static struct probed peer[PEERS_END];
static struct survey_query query;

static void add_peer(uint8_t key, const char *region, enum gossip_state state)
{
	const struct member *m = add_silent_member(key, state);
	struct probed *p = &peer[key];

	*p = (struct probed){
		.id = m->id, .node_idx = key, .facts.may_bypass = state == GOSSIP_ALIVE};
	snprintf(p->region, sizeof(p->region), "%s", region);
	memcpy(p->addr.b, m->card.addr.ip, sizeof(p->addr.b));
	HASH_ADD(hh, current->agent->view->probed, addr, sizeof(p->addr), p);
}

static void on_surveyed(void *arg)
{
	(void)arg;
}

static void start_bypassed_survey(struct node *n, enum gossip_state relay_state)
{
	const struct survey_config survey = {
		.query = &query, .query_count = 1, .timeout_ms = 60000, .cb = on_surveyed};

	node_start(n, false);
	add_peer(TARGET, "nyc", GOSSIP_ALIVE);
	add_peer(RELAY, "fra", relay_state);
	add_peer(SPARE, "fra", GOSSIP_ALIVE);
	add_peer(STOPPED, "fra", GOSSIP_HEADLESS);
	add_peer(DISTANT, "syd", GOSSIP_ALIVE);
	assert_int_equal(agent_world_renew(n->agent), 0);
	bypass_adopt(&peer[TARGET].record.bypass, RELAY);
	agent_bypass_write(n->agent, &peer[TARGET]);
	query = (struct survey_query){.node = peer[TARGET].id};
	assert_int_equal(agent_survey_start(n->agent, &survey), 0);
}

/* Only the survey's timer runs, so the prober leaves the peers as they are. */
static void expect_next_attempt(unsigned int receivers)
{
	uv_timer_t *timer = &current->agent->flows->surveys.timer;

	memset(&direct, 0, sizeof(direct));
	now_ms = MAX(now_ms, query.due_ms);
	timer->timer_cb(timer);
	for (unsigned int i = 0; i < PEERS_END; i++)
		assert_int_equal(direct.count_to[i], receivers >> i & 1);
}

static void reply_through(uint8_t relay)
{
	const struct flow_message reply = {
		.id = query.message.id, .is_reply = true, .is_pending = true};
	uint8_t buf[GOSSIP_DIRECT_MAX] = {0xc1, 2};
	int len = flow_message_encode(&reply, buf + DIRECT_ENVELOPE_BYTES,
				      sizeof(buf) - DIRECT_ENVELOPE_BYTES);

	memcpy(buf + 2, query.node.b, sizeof(query.node.b));
	agent_flows_recv(current->agent, &peer[relay].id, &(struct gossip_addr){0}, buf,
			 DIRECT_ENVELOPE_BYTES + (size_t)len);
}

static void expect_report_through(uint8_t relay)
{
	struct gossip_addr to;

	direct.count = 0;
	assert_true(agent_direct_addr(current->agent, &query.node, &to));
	agent_direct_send(current->agent, &query.node, &to, (const uint8_t *)"report", 6);
	assert_int_equal(direct.count, 1);
	assert_int_equal(direct.to.ip[15], relay);
}

static void test_query_when_the_relay_is_headless_then_the_quickest_node_takes_over(void **state)
{
	start_bypassed_survey(*state, GOSSIP_HEADLESS);
	expect_next_attempt(1 << TARGET | 1 << SPARE | 1 << DISTANT);
	reply_through(SPARE);
	reply_through(DISTANT);
	expect_next_attempt(1 << SPARE);
	expect_report_through(SPARE);
	HASH_CLEAR(hh, current->agent->view->probed);
	node_stop(*state);
}

static void test_query_when_a_live_relay_brings_no_reply_then_others_are_tried(void **state)
{
	const uint8_t relay[] = {RELAY, SPARE, RELAY};

	start_bypassed_survey(*state, GOSSIP_ALIVE);
	for (size_t i = 0; i < sizeof(relay); i++) {
		reply_through(relay[i]);
		expect_report_through(RELAY);
		expect_next_attempt(1u << relay[i]);
		expect_next_attempt(1u << relay[i]);
		expect_next_attempt(1 << TARGET | 1 << RELAY | 1 << SPARE | 1 << DISTANT);
	}
	HASH_CLEAR(hh, current->agent->view->probed);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_member_when_dead_without_records_then_forgotten),
		CASE(test_member_when_this_node_is_cut_off_then_the_wait_begins_at_its_return),
		CASE(test_member_when_the_only_permanent_node_is_alone_then_forgotten),
		CASE(test_query_when_a_headless_node_has_a_bypass_then_it_is_sent),
		CASE(test_query_when_the_relay_is_headless_then_the_quickest_node_takes_over),
		CASE(test_query_when_a_live_relay_brings_no_reply_then_others_are_tried),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
