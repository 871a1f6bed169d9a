/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* WireGuard peers across mistakes, removals and restarts. The requests to edgefwd are applied to a device in memory. */
#define FAKE_STATE_DIR
#define FAKE_CONFIGURE configure
#include "edge/agent/agent.h"

static void configure(struct agent_config *c);

#include "edge/route/peers.h"
#include "tests/unit/agent/agent_fake.h"

#define KEYS 16 /* a key is its first byte */

static struct peer_setting device[KEYS];
static struct agent_guest peer_line;
static size_t applied_count;

static struct ip_addr ip(const char *text)
{
	struct ip_addr a = {0};

	if (text)
		assert_int_equal(ip_parse(text, &a), 0);
	return a;
}

static int read_underlay(const char *mesh_device, struct underlay *ret_underlay)
{
	const struct ip_addr gateway = ip("192.0.2.1");

	(void)mesh_device;
	*ret_underlay = (struct underlay){0};
	assert_int_equal(underlay_add(ret_underlay, &gateway, 128, UNDERLAY_GATEWAY), 0);
	underlay_finish(ret_underlay);
	return 0;
}

static int read_host(const struct model_prefixes *vips, struct host_addresses *ret_list)
{
	(void)vips;
	*ret_list = (struct host_addresses){0};
	return 0;
}

static void configure(struct agent_config *c)
{
	c->manage_wireguard = true;
	c->self.wg_pub[0] = KEYS - 1;
	c->read_host = read_host;
	c->read_underlay = read_underlay;
	c->first_peer[0] = peer_line;
	c->first_peer_count = peer_line.wg_pub[0] != 0;
}

/* As in WireGuard, an address that one peer gets is taken from any other. */
static void apply(const struct fwd_msg *msg)
{
	struct peer_setting s = {.key = {msg->wg_pub[0]}};
	struct peer_setting *peer = &device[msg->wg_pub[0]];

	if (msg->verb == FWD_WG_DEL) {
		*peer = (struct peer_setting){0};
		return;
	}
	memcpy(&s.addr[0], msg->addr, sizeof(msg->addr));
	memcpy(&s.addr[1], msg->data, msg->data_bytes);
	if (!msg->data_bytes)
		s.addr[1] = peer->addr[1];
	for (size_t i = 0; i < KEYS; i++)
		for (size_t k = 0; k < 2; k++)
			if (peer_has_addr(&s, &device[i].addr[k]))
				device[i].addr[k] = (struct ip_addr){0};
	*peer = s;
}

static void settle(void)
{
	const struct fwd_msg done = {.kind = FWD_REPLY};

	agent_compute(current->agent);
	now_ms += 3000; /* a new key counts by then */
	agent_compute(current->agent);
	for (; applied_count < sent_count; applied_count++) {
		if (sent[applied_count].kind != FWD_WGPEER)
			continue;
		apply(&sent[applied_count]);
		agent_fwd_reply(&sent[applied_count], &done, current->agent);
	}
}

static struct node_id member(const char *name, const char *addr, enum gossip_state state)
{
	struct gossip_member m = {.region = "r1", .generation = 5, .state = state};
	const uint8_t seed[SEAL_KEY_BYTES] = {(uint8_t)name[0]};
	const struct ip_addr a = ip(addr);
	struct node_key *key;

	assert_int_equal(node_key_from_seed(seed, &key), 0);
	node_key_pub(key, m.pub);
	node_key_free(key);
	node_id_of_pub(m.pub, &m.id);
	snprintf(m.name, sizeof(m.name), "%s", name);
	memcpy(m.addr.ip, a.b, sizeof(m.addr.ip));
	m.addr.port = 7946;
	assert_int_equal(gossip_core_load_member(current->core, &m), 0);
	assert_int_equal(agent_world_renew(current->agent), 0);
	return m.id;
}

/* The record is not stored: after a restart, a test decides in which order the records come back. */
static void publish(const struct node_id *id, uint8_t key, const char *addr, const char *addr2)
{
	struct model_node n = {.region = "r1",
			       .version = "1",
			       .mesh_addr = ip(addr),
			       .mesh_addr2 = ip(addr2),
			       .wg_pub = {key}};
	uint8_t buf[RECORD_VALUE_MAX];
	struct record r = {.kind = MODEL_KIND_NODE,
			   .writer = *id,
			   .key = (const uint8_t *)"node",
			   .key_len = 4,
			   .value = buf};
	struct gossip_member m;
	int len;

	assert_true(gossip_core_member_get(current->core, id, &m));
	snprintf(n.name, sizeof(n.name), "%s", m.name);
	len = model_node_encode(&n, buf, sizeof(buf));
	assert_true(len > 0);
	r.value_len = (size_t)len;
	(void)agent_record_apply(current->agent, &r, NULL);
	settle();
}

static bool has(uint8_t key, const char *addr)
{
	const struct ip_addr a = ip(addr);

	return peer_has_addr(&device[key], &a);
}

static bool is_named(const char *part)
{
	struct agent_view v;

	agent_look(current->agent, &v);
	for (size_t i = 0; i < agent_problems(current->agent)->count; i++)
		if (strstr(agent_problems(current->agent)->entry[i].text, part))
			return true;
	return false;
}

static void restart(struct node *n)
{
	node_stop(n);
	node_ready(n);
	settle();
}

static void begin(struct node *n, uint8_t line_key, const char *line_addr)
{
	memset(device, 0, sizeof(device));
	applied_count = 0;
	peer_line = (struct agent_guest){.wg_pub = {line_key}, .addr = ip(line_addr)};
	node_ready(n);
	settle();
}

static void remove_node(const char *name)
{
	agent_node_rm(current->agent, name, &by_me, &by_root);
	expect(0, "removed");
	settle();
}

static void test_address_when_copied_then_the_first_holder_keeps_it_across_restarts(void **state)
{
	struct node_id b, c;

	begin(*state, 0, NULL);
	b = member("b", "10.80.0.2", GOSSIP_ALIVE);
	c = member("c", "10.80.0.3", GOSSIP_ALIVE);
	publish(&b, 2, "10.80.0.2", "fd80::2");
	publish(&c, 3, "10.80.0.3", "fd80::2");
	assert_true(has(2, "fd80::2") && has(3, "10.80.0.3"));
	assert_true(is_named(
		"mesh address fd80::2 of node c is ignored, because it belongs to node b"));
	restart(*state);
	assert_true(has(2, "10.80.0.2") && has(3, "10.80.0.3"));
	c = member("c", "10.80.0.3", GOSSIP_ALIVE);
	publish(&c, 3, "10.80.0.3", "fd80::2");
	b = member("b", "10.80.0.2", GOSSIP_ALIVE);
	publish(&b, 2, "10.80.0.2", "fd80::2");
	assert_true(has(2, "fd80::2"));
	publish(&c, 3, "10.80.0.3", NULL);
	assert_true(has(2, "fd80::2"));
	assert_false(is_named("is ignored"));
	publish(&b, 2, "10.80.0.2", NULL);
	assert_true(has(2, "10.80.0.2") && !has(2, "fd80::2"));
	node_stop(*state);
}

static void test_key_when_copied_and_corrected_then_both_peers_stay(void **state)
{
	struct node_id b, c;

	begin(*state, 0, NULL);
	b = member("b", "10.80.0.2", GOSSIP_ALIVE);
	c = member("c", "10.80.0.3", GOSSIP_ALIVE);
	publish(&b, 2, "10.80.0.2", NULL);
	publish(&c, 3, "10.80.0.3", NULL);
	publish(&c, 2, "10.80.0.3", NULL);
	assert_true(has(2, "10.80.0.2") && has(3, "10.80.0.3"));
	assert_true(is_named("of node c is ignored, because it belongs to node b"));
	publish(&c, 3, "10.80.0.3", NULL);
	assert_true(has(2, "10.80.0.2") && has(3, "10.80.0.3"));
	assert_false(is_named("is ignored"));
	node_stop(*state);
}

static void test_address_when_it_is_the_gateway_then_ignored_and_named(void **state)
{
	struct node_id b;

	begin(*state, 0, NULL);
	b = member("b", "fd80::2", GOSSIP_ALIVE);
	/* An older version has accepted it. */
	device[2] = (struct peer_setting){.key = {2}, .addr = {ip("fd80::2"), ip("192.0.2.1")}};
	publish(&b, 2, "fd80::2", "192.0.2.1");
	assert_true(has(2, "fd80::2") && !has(2, "192.0.2.1"));
	assert_true(is_named(
		"192.0.2.1 of node b is ignored, because it is a gateway of this machine"));
	node_stop(*state);
}

static void test_removal_when_all_restarts_then_it_holds_until_restored(void **state)
{
	struct node_id b, c;

	begin(*state, 2, "10.80.0.2");
	assert_true(has(2, "10.80.0.2"));
	b = member("b", "10.80.0.2", GOSSIP_DEAD);
	publish(&b, 2, "10.80.0.2", NULL);
	remove_node("b");
	assert_false(peer_has_key(&device[2]));
	/* An older edgefwd sets the `peer` line at each start. */
	device[2] = (struct peer_setting){.key = {2}, .addr = {ip("10.80.0.2")}};
	restart(*state);
	assert_false(peer_has_key(&device[2]));
	/* The machine has emptied its state directory, and is heard through a peer that was set by hand. */
	c = member("c", "10.80.0.3", GOSSIP_ALIVE);
	publish(&c, 2, "10.80.0.3", NULL);
	assert_false(peer_has_key(&device[2]));
	assert_true(is_named("belongs to a removed node"));
	publish(&c, 3, "10.80.0.3", NULL);
	(void)member("b", "10.80.0.2", GOSSIP_DEAD);
	agent_node_restore(current->agent, "b", &by_root);
	expect(0, "restored");
	settle();
	assert_true(has(2, "10.80.0.2"));
	node_stop(*state);
}

/* The `peer` line has a key from before a rotation, and this node has never had the removed node's record. */
static void test_removal_when_the_record_names_no_key_then_the_peer_line_ends_too(void **state)
{
	begin(*state, 2, "10.80.0.2");
	(void)member("b", "10.80.0.2", GOSSIP_DEAD);
	remove_node("b");
	assert_false(peer_has_key(&device[2]));
	restart(*state);
	assert_false(peer_has_key(&device[2]));
	node_stop(*state);
}

static void test_removal_when_a_successor_has_the_key_then_it_keeps_its_peer(void **state)
{
	struct node_id b, c;

	begin(*state, 0, NULL);
	b = member("b", "10.80.0.2", GOSSIP_DEAD);
	publish(&b, 2, "10.80.0.2", NULL);
	c = member("c", "10.80.0.2", GOSSIP_ALIVE);
	publish(&c, 2, "10.80.0.2", NULL);
	assert_false(is_named("is ignored"));
	remove_node("b");
	assert_true(has(2, "10.80.0.2"));
	node_stop(*state);
}

/* A new node hears of the removal before it has the record of its seed, which took the removed node's address. */
static void test_removal_when_the_peer_line_names_a_successor_then_its_peer_stays(void **state)
{
	struct node_id b, c;

	begin(*state, 3, "10.80.0.2");
	b = member("b", "10.80.0.2", GOSSIP_DEAD);
	publish(&b, 2, "10.80.0.2", NULL);
	c = member("c", "10.80.0.2", GOSSIP_ALIVE);
	remove_node("b");
	assert_true(has(3, "10.80.0.2"));
	publish(&c, 3, "10.80.0.2", NULL);
	assert_true(has(3, "10.80.0.2"));
	assert_false(peer_has_key(&device[2]));
	node_stop(*state);
}

/* Such an edged never connects to edgefwd, which sets the `peer` lines only while the file is missing. */
static void test_file_when_the_node_has_no_forwarder_then_it_is_not_written(void **state)
{
	struct node *n = *state;
	char path[96];

	peer_line = (struct agent_guest){.wg_pub = {2}, .addr = ip("10.80.0.2")};
	node_start(n, false);
	agent_compute(n->agent);
	agent_set_guests(n->agent, &peer_line, 0);
	node_stop(n);
	snprintf(path, sizeof(path), "%s/" FWD_PEERS_FILE, n->dir);
	assert_int_equal(access(path, F_OK), -1);
}

static void test_guest_when_it_ends_while_edged_is_stopped_then_its_peer_goes(void **state)
{
	const struct agent_guest guest = {.wg_pub = {4}, .addr = ip("fd80::4")};

	begin(*state, 0, NULL);
	agent_set_guests(current->agent, &guest, 1);
	settle();
	assert_true(has(4, "fd80::4"));
	restart(*state);
	assert_false(peer_has_key(&device[4]));
	node_stop(*state);
}

/* The fake's members are not stored, as if edge.db were lost at each restart. */
static void test_peer_when_its_node_is_unknown_then_it_stays_until_others_are_heard(void **state)
{
	struct node_id b, c;

	begin(*state, 0, NULL);
	b = member("b", "10.80.0.2", GOSSIP_ALIVE);
	publish(&b, 2, "10.80.0.2", NULL);
	restart(*state);
	now_ms += 600000;
	settle();
	assert_true(has(2, "10.80.0.2"));
	c = member("c", "10.80.0.3", GOSSIP_ALIVE);
	hear(&c, MODEL_KIND_NODE, "node", NULL, -1);
	settle();
	assert_true(has(2, "10.80.0.2"));
	now_ms += 60000;
	settle();
	assert_false(peer_has_key(&device[2]));
	node_stop(*state);
}

static void test_check_when_another_node_holds_it_then_refuses(void **state)
{
	struct model_node self = {.mesh_addr = ip("10.80.0.1"), .wg_pub = {1}};
	struct node *n = *state;
	char path[96];
	struct node_id b;
	struct err e;

	begin(n, 0, NULL);
	b = member("b", "10.80.0.2", GOSSIP_ALIVE);
	publish(&b, 2, "10.80.0.2", "fd80::2");
	node_stop(n);
	assert_int_equal(agent_peers_check(n->dir, &self, &e), 0);
	self.mesh_addr2 = ip("fd80::2");
	assert_int_equal(agent_peers_check(n->dir, &self, &e), -EEXIST);
	assert_non_null(strstr(e.text, "fd80::2 belongs to"));
	self = (struct model_node){.wg_pub = {2}};
	assert_int_equal(agent_peers_check(n->dir, &self, &e), -EEXIST);
	/* A file that was cut off counts for nothing, and edged starts with it. */
	snprintf(path, sizeof(path), "%s/" FWD_PEERS_FILE, n->dir);
	assert_int_equal(truncate(path, 130), 0);
	assert_int_equal(agent_peers_check(n->dir, &self, &e), 0);
	node_ready(n);
	settle();
	assert_true(has(2, "10.80.0.2"));
	node_stop(n);
}

/* The key that the last request has given this address to, 0 = none. */
static uint8_t last_key_of(const char *addr)
{
	const struct ip_addr a = ip(addr);
	uint8_t key = 0;

	for (size_t i = 0; i < sent_count; i++)
		if (sent[i].kind == FWD_WGPEER && sent[i].verb == FWD_WG_SET &&
		    !memcmp(sent[i].addr, a.b, sizeof(a.b)))
			key = sent[i].wg_pub[0];
	return key;
}

/* The record of a node whose choice of relay is `relay`. `endpoint` NULL: it has none. */
static void publish_reach(const struct node_id *id, uint8_t key, const char *endpoint,
			  const struct node_id *relay)
{
	struct model_node n = {.region = "r1",
			       .wg_pub = {key},
			       .wg_addr = ip(endpoint),
			       .wg_port = endpoint ? 51820 : 0,
			       .relay = *relay,
			       .has_forwarder = true,
			       .knows_shares = true};
	uint8_t buf[RECORD_VALUE_MAX];
	struct gossip_member m;

	assert_true(gossip_core_member_get(current->core, id, &m));
	snprintf(n.name, sizeof(n.name), "%s", m.name);
	memcpy(n.mesh_addr.b, m.addr.ip, sizeof(n.mesh_addr.b));
	hear(id, MODEL_KIND_NODE, "node", buf, model_node_encode(&n, buf, sizeof(buf)));
	settle();
}

static void test_relay_when_neither_has_an_endpoint_then_its_peer_has_the_address(void **state)
{
	const struct node_id none = {0};
	struct node_id edge, worker;

	begin(*state, 0, NULL);
	edge = add_member(2, "r1");
	worker = member("w", "10.80.0.3", GOSSIP_DEAD);
	publish_reach(&edge, 2, "198.51.100.2", &none);
	assert_memory_equal(&current->agent->cfg.self.relay, &edge, sizeof(edge));
	publish_reach(&worker, 3, NULL, &edge);
	assert_int_equal(last_key_of("10.80.0.3"), 2);
	publish_reach(&edge, 4, "198.51.100.2", &none); /* the relay has a new key */
	assert_int_equal(last_key_of("10.80.0.3"), 4);
	publish_reach(&worker, 3, "198.51.100.3", &none);
	assert_int_equal(last_key_of("10.80.0.3"), 3);
	publish_reach(&worker, 3, NULL, &edge);
	assert_int_equal(last_key_of("10.80.0.3"), 4);
	remove_node("w");
	assert_int_equal(last_key_of("10.80.0.3"), 3);
	assert_false(has(3, "10.80.0.3") || has(4, "10.80.0.3"));
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_address_when_copied_then_the_first_holder_keeps_it_across_restarts),
		CASE(test_key_when_copied_and_corrected_then_both_peers_stay),
		CASE(test_address_when_it_is_the_gateway_then_ignored_and_named),
		CASE(test_removal_when_all_restarts_then_it_holds_until_restored),
		CASE(test_removal_when_the_record_names_no_key_then_the_peer_line_ends_too),
		CASE(test_removal_when_a_successor_has_the_key_then_it_keeps_its_peer),
		CASE(test_removal_when_the_peer_line_names_a_successor_then_its_peer_stays),
		CASE(test_file_when_the_node_has_no_forwarder_then_it_is_not_written),
		CASE(test_guest_when_it_ends_while_edged_is_stopped_then_its_peer_goes),
		CASE(test_peer_when_its_node_is_unknown_then_it_stays_until_others_are_heard),
		CASE(test_relay_when_neither_has_an_endpoint_then_its_peer_has_the_address),
		CASE(test_check_when_another_node_holds_it_then_refuses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
