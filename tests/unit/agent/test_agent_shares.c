/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A node that shares its address: which ports the host keeps, and what reaches the maps. */
#include <sys/param.h>

#define FAKE_CONFIGURE configure
#include "edge/agent/agent.h"

static void configure(struct agent_config *c);

#include "edge/model/share.h"
#include "tests/unit/agent/agent_fake.h"

#define SHARED "203.0.113.10"
#define PLACEHOLDER "192.0.0.8"
#define SSH ((struct model_host_port){IPPROTO_TCP, 22})

static struct host_ports listening;
static bool is_sharing = true;
static int read_err;
static const struct node_id other = {{9}};

static int read_ports(const struct model_share *share, struct host_ports *ret_set)
{
	(void)share;
	*ret_set = listening;
	return read_err;
}

static void configure(struct agent_config *c)
{
	c->read_ports = read_ports;
	c->self.knows_shares = c->self.knows_blocks = true;
	if (!is_sharing)
		return;
	c->self.share = (struct model_share){.addr_count = 1, .wg_port = 51820};
	assert_int_equal(ip_parse(SHARED, &c->self.share.addr[0]), 0);
}

static void pass(uint64_t ms)
{
	now_ms += ms;
	agent_host_ports_tick(current->agent);
	agent_compute(current->agent);
}

static const struct dp_vip *entry_of(const char *text)
{
	struct ip_addr addr;

	assert_int_equal(ip_parse(text, &addr), 0);
	for (size_t i = 0; i < sizeof(maps->vip) / sizeof(maps->vip[0]); i++)
		if (!memcmp(maps->vip[i].addr, addr.b, sizeof(addr.b)))
			return &maps->vip[i];
	fail_msg("%s is not in the maps", text);
	return NULL;
}

static uint32_t word_of(uint8_t l4_proto, uint16_t port)
{
	const struct dp_vip *vip = entry_of(SHARED);
	uint32_t dir = l4_proto == IPPROTO_TCP ? vip->dir_tcp : vip->dir_udp;
	uint32_t page = dir ? maps->portdir[dir * DP_PORTS_PER_PAGE + port / 256] : 0;

	return page ? maps->portpage[page * DP_PORTS_PER_PAGE + port % 256] : 0;
}

static bool is_taken(uint8_t l4_proto, uint16_t port)
{
	return word_of(l4_proto, port);
}

/* A record that no check of this node has seen. */
static void hear_service(const char *name, const char *vip, uint8_t l4_proto, uint16_t lo,
			 uint16_t hi, bool is_forced)
{
	struct model_service s = service(name, vip, l4_proto, lo, hi);
	uint8_t buf[RECORD_VALUE_MAX];

	s.policy.takes_host_ports = is_forced;
	hear(&other, MODEL_KIND_SERVICE, name, buf, model_service_encode(&s, buf, sizeof(buf)));
	agent_compute(current->agent);
}

static bool has_problem(enum problem problem)
{
	struct agent_view v;

	agent_look(current->agent, &v);
	for (size_t i = 0; i < agent_problems(current->agent)->count; i++)
		if (agent_problems(current->agent)->entry[i].id == problem)
			return true;
	return false;
}

static void set_policy(const char *name, const char *policy)
{
	set_policies(current->agent, name, &policy, 1, &by_root);
	expect(0, " has ");
	pass(0);
}

static void begin(struct node *n)
{
	read_err = 0;
	memset(&listening, 0, sizeof(listening));
	node_ready(n);
}

static void test_add_when_the_host_needs_the_port_then_refused(void **state)
{
	struct model_service s = service("ssh", PLACEHOLDER, IPPROTO_TCP, 20, 30);

	begin(*state);
	host_ports_add(&listening, SSH);
	add_service(&s, -EADDRINUSE, "a program on node a listens on port tcp/22");
	s.policy.takes_host_ports = 1;
	add_service(&s, 0, "service ssh added");
	pass(0);
	assert_true(is_taken(IPPROTO_TCP, 22));
	assert_int_equal(entry_of(SHARED)->flags, DP_VIP_SHARED | DP_VIP_UNLISTED);
	s = service("wg", PLACEHOLDER, IPPROTO_UDP, 51000, 52000);
	s.policy.takes_host_ports = 1;
	add_service(&s, -EADDRINUSE, "port udp/51820 is WireGuard's port on node a");
	s = service("direct", SHARED, IPPROTO_UDP, 53, 53);
	add_service(&s, -EINVAL, "is the shared address of node a; use the vip 'shared'");
	s = service("low", PLACEHOLDER, IPPROTO_TCP, 32768, 49151);
	add_service(&s, 0, "service low added");
	s = service("high", PLACEHOLDER, IPPROTO_TCP, 49152, 60000);
	add_service(&s, -ENOSPC, "would leave the sharing hosts 999 of the ports 32768-60999");
	node_stop(*state);
}

static void test_record_when_it_names_the_hosts_ports_then_they_stay_the_hosts(void **state)
{
	begin(*state);
	host_ports_add(&listening, SSH); /* no periodic scan has seen it */
	hear_service("ssh", PLACEHOLDER, IPPROTO_TCP, 21, 23, false);
	assert_true(is_taken(IPPROTO_TCP, 21) && !is_taken(IPPROTO_TCP, 22) &&
		    is_taken(IPPROTO_TCP, 23));
	hear_service("wg", PLACEHOLDER, IPPROTO_UDP, 51819, 51820, true);
	assert_true(is_taken(IPPROTO_UDP, 51819) && !is_taken(IPPROTO_UDP, 51820));
	hear_service("direct", SHARED, IPPROTO_UDP, 53, 53, false);
	assert_false(is_taken(IPPROTO_UDP, 53));
	assert_true(entry_of(SHARED)->flags & DP_VIP_SHARED);
	assert_true(has_problem(PROBLEM_VIP_RESERVED));
	node_stop(*state);
}

static void test_relay_when_it_listens_before_the_routes_exist_then_port_is_served(void **state)
{
	struct ip_addr shared;

	begin(*state);
	assert_int_equal(ip_parse(SHARED, &shared), 0);
	agent_host_ports_note_relay(current->agent, &shared, IPPROTO_TCP,
				    (struct ip_port_range){80, 80});
	host_ports_add(&listening, (struct model_host_port){IPPROTO_TCP, 80});
	hear_service("web", PLACEHOLDER, IPPROTO_TCP, 80, 80, false);
	assert_true(is_taken(IPPROTO_TCP, 80));
	node_stop(*state);
}

static void test_restart_when_both_want_a_port_then_its_first_user_keeps_it(void **state)
{
	const struct model_host_port web = {IPPROTO_TCP, 80};
	struct model_service s = service("s", PLACEHOLDER, IPPROTO_TCP, 20, 80);

	begin(*state);
	host_ports_add(&listening, SSH);
	s.policy.takes_host_ports = 1;
	add_service(&s, 0, "added");
	set_policy("s", "host_ports=keep");
	host_ports_add(&listening, web);
	pass(HOST_PORTS_SCAN_MS);
	assert_true(is_taken(IPPROTO_TCP, 80) && !is_taken(IPPROTO_TCP, 22));
	assert_true(has_problem(PROBLEM_HOST_PORT_HIDDEN));
	node_stop(*state);

	/* After a boot, the web server starts before edged and sshd after it. */
	memset(&listening, 0, sizeof(listening));
	host_ports_add(&listening, web);
	node_ready(*state);
	pass(HOST_PORTS_SCAN_MS);
	assert_true(is_taken(IPPROTO_TCP, 80) && !is_taken(IPPROTO_TCP, 22));
	pass(3600000);
	assert_false(is_taken(IPPROTO_TCP, 22));
	set_policy("s", "host_ports=take");
	assert_true(is_taken(IPPROTO_TCP, 22));
	node_stop(*state);
}

static void test_scan_when_a_udp_socket_is_short_lived_then_it_is_not_published(void **state)
{
	const struct model_share *sh;

	begin(*state);
	sh = &current->agent->cfg.self.share;
	host_ports_add(&listening, (struct model_host_port){IPPROTO_UDP, 41641});
	pass(HOST_PORTS_SCAN_MS);
	assert_int_equal(sh->port_count, 0);
	pass(HOST_PORTS_SCAN_MS);
	assert_int_equal(sh->port_count, 1);
	for (uint16_t port = 1; port < 1000; port++)
		host_ports_add(&listening, (struct model_host_port){IPPROTO_TCP, port});
	pass(HOST_PORTS_SCAN_MS);
	assert_int_equal(sh->port_count, MODEL_HOST_PORTS_MAX);
	assert_int_equal(sh->port[MODEL_HOST_PORTS_MAX - 1].port, 41641);
	node_stop(*state);
}

static void test_maps_when_32_other_edges_share_then_each_address_is_there(void **state)
{
	struct model_node n = {.name = "n", .region = "r1", .share.addr_count = 1};
	struct model_service s = service("dns", PLACEHOLDER, IPPROTO_UDP, 53, 53);
	uint8_t buf[RECORD_VALUE_MAX];
	char text[IP_TEXT_MAX];

	begin(*state);
	for (uint8_t key = 2; key < 2 + 32; key++) {
		struct node_id id = add_member(key, "r1");

		snprintf(text, sizeof(text), "10.80.0.%u", key);
		assert_int_equal(ip_parse(text, &n.mesh_addr), 0);
		snprintf(text, sizeof(text), "192.0.2.%u", key);
		assert_int_equal(ip_parse(text, &n.share.addr[0]), 0);
		hear(&id, MODEL_KIND_NODE, "node", buf, model_node_encode(&n, buf, sizeof(buf)));
	}
	add_service(&s, 0, "service dns added");
	pass(0);
	for (uint8_t key = 2; key < 2 + 32; key++) {
		snprintf(text, sizeof(text), "192.0.2.%u", key);
		assert_int_equal(entry_of(text)->flags,
				 DP_VIP_SHARED | DP_VIP_UNLISTED | DP_VIP_REMOTE);
		assert_int_not_equal(entry_of(text)->dir_udp, 0);
	}
	assert_true(is_taken(IPPROTO_UDP, 53));
	node_stop(*state);
}

static void test_force_when_the_node_begins_to_share_later_then_it_keeps_its_port(void **state)
{
	struct model_service s = service("git", PLACEHOLDER, IPPROTO_TCP, 22, 23);

	is_sharing = false;
	begin(*state);
	s.policy.takes_host_ports = 1;
	add_service(&s, 0, "added");
	node_stop(*state);
	is_sharing = true;
	host_ports_add(&listening, SSH);
	for (int start = 0; start < 2; start++) {
		node_ready(*state);
		pass(HOST_PORTS_SCAN_MS);
		assert_true(is_taken(IPPROTO_TCP, 23) && !is_taken(IPPROTO_TCP, 22));
		if (!start)
			node_stop(*state);
	}
	set_policy("git", "host_ports=keep");
	pass(HOST_PORTS_SCAN_MS);
	set_policy("git", "host_ports=take");
	assert_true(is_taken(IPPROTO_TCP, 22));
	node_stop(*state);
}

static void test_scan_when_it_fails_in_part_then_no_port_is_given_up(void **state)
{
	struct model_service s = service("dns", PLACEHOLDER, IPPROTO_UDP, 53, 53);

	begin(*state);
	host_ports_add(&listening, (struct model_host_port){IPPROTO_UDP, 123});
	pass(HOST_PORTS_SCAN_MS);
	read_err = -ENOENT;
	memset(&listening, 0, sizeof(listening));
	host_ports_add(&listening, SSH);
	add_service(&s, -EADDRINUSE, "node a cannot list the ports");
	assert_true(has_problem(PROBLEM_HOST_PORTS_UNKNOWN));
	hear_service("ssh", PLACEHOLDER, IPPROTO_TCP, 22, 23, false);
	hear_service("ntp", PLACEHOLDER, IPPROTO_UDP, 123, 124, false);
	assert_true(is_taken(IPPROTO_TCP, 23) && !is_taken(IPPROTO_TCP, 22));
	assert_true(is_taken(IPPROTO_UDP, 124) && !is_taken(IPPROTO_UDP, 123));
	read_err = 0;
	add_service(&s, 0, "service dns added");
	node_stop(*state);
}

static void hear_backend(const struct node_id *id, const struct model_backend *b)
{
	uint8_t buf[RECORD_VALUE_MAX];

	hear(id, MODEL_KIND_BACKEND, "mail/10.0.0.9:25", buf,
	     model_backend_encode(b, buf, sizeof(buf)));
	pass(0);
}

static void test_block_when_its_backend_is_unused_then_its_free_ports_lead_to_it(void **state)
{
	struct model_backend b = backend("mail", "10.0.0.9", 25);
	struct node_id id;
	uint32_t word;

	begin(*state);
	id = add_member(7, "far");
	host_ports_add(&listening, (struct model_host_port){IPPROTO_TCP, 65001});
	hear_service("mail", PLACEHOLDER, IPPROTO_TCP, 25, 25, true);
	hear_service("game", PLACEHOLDER, IPPROTO_UDP, 65000, 65000, false);
	b.is_draining = true;
	hear_backend(&id, &b);
	assert_false(is_taken(IPPROTO_TCP, 65535));
	b.is_outbound = true;
	b.block = model_block(MODEL_BLOCKS - 1);
	hear_backend(&id, &b);
	word = DP_PORT_BLOCK |
	       plan_backend_idx(current->agent->maps->plan, &id, "mail/10.0.0.9:25");
	for (uint16_t port = b.block.lo; port; port++) {
		assert_int_equal(word_of(IPPROTO_TCP, port), port == 65001 ? 0 : word);
		assert_int_equal(word_of(IPPROTO_UDP, port) == word, port != 65000);
	}
	assert_false(has_problem(PROBLEM_SERVICE_SHADOWED));
	b.is_outbound = false;
	hear_backend(&id, &b);
	assert_false(is_taken(IPPROTO_TCP, 65535));
	node_stop(*state);
}

/* The backend is added after the last computation, so no tick has looked for its block yet. */
static void test_block_when_it_is_not_chosen_yet_then_no_lack_is_reported(void **state)
{
	struct own_backend *added = calloc(1, sizeof(*added) + 1); /* with an empty key */
	struct problem_list problems = {0};

	begin(*state);
	hear_service("mail", PLACEHOLDER, IPPROTO_TCP, 25, 25, true);
	assert_non_null(added);
	added->agent = current->agent;
	added->model = backend("mail", "10.0.0.9", 25);
	added->model.is_outbound = true;
	agent_block_problems(added, &problems);
	assert_int_equal(problems.count, 0);
	for (unsigned lo = MODEL_BLOCK_PORTS; lo <= UINT16_MAX; lo += MODEL_RANGE_MAX) {
		char name[16];

		snprintf(name, sizeof(name), "game%u", lo);
		hear_service(name, PLACEHOLDER, IPPROTO_UDP, (uint16_t)lo,
			     (uint16_t)MIN(lo + MODEL_RANGE_MAX - 1, UINT16_MAX), true);
	}
	agent_block_problems(added, &problems);
	assert_int_equal(problems.count, 1);
	assert_int_equal(problems.entry[0].id, PROBLEM_OUTBOUND_UNAVAILABLE);
	problem_list_clear(&problems);
	free(added);
	node_stop(*state);
}

/* Backends get their blocks one in each tick, so a burst of changes can precede them. */
static void test_room_when_a_block_is_not_chosen_yet_then_its_pages_count(void **state)
{
	struct model_declared added = {MODEL_KIND_BACKEND,
				       .backend = backend("mail", "10.0.0.8", 25)};
	struct model_backend waiting = backend("mail", "10.0.0.9", 25);
	const struct plan_change change = {.to = &added};
	struct agent *a;
	struct node_id id;
	struct err e;

	begin(*state);
	a = current->agent;
	id = add_member(7, "far");
	hear_service("mail", "192.0.2.25", IPPROTO_TCP, 25, 25, false);
	hear_backend(&id, &waiting);
	a->maps->room.limit[DP_PAGES] = 16; /* a block has 8 pages, and the service has one */
	agent_room_publish(a);
	added.backend.is_outbound = waiting.is_outbound = true;
	assert_int_equal(agent_room_check(a, &a->self, &change, 1, &e), 0);

	hear_backend(&id, &waiting);
	assert_int_equal(agent_room_check(a, &a->self, &change, 1, &e), -ENOSPC);
	assert_non_null(strstr(e.text, "no room for pages on node a: 17 needed"));
	node_stop(*state);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_block_when_its_backend_is_unused_then_its_free_ports_lead_to_it),
		TEST(test_block_when_it_is_not_chosen_yet_then_no_lack_is_reported),
		TEST(test_add_when_the_host_needs_the_port_then_refused),
		TEST(test_record_when_it_names_the_hosts_ports_then_they_stay_the_hosts),
		TEST(test_relay_when_it_listens_before_the_routes_exist_then_port_is_served),
		TEST(test_restart_when_both_want_a_port_then_its_first_user_keeps_it),
		TEST(test_maps_when_32_other_edges_share_then_each_address_is_there),
		TEST(test_force_when_the_node_begins_to_share_later_then_it_keeps_its_port),
		TEST(test_scan_when_it_fails_in_part_then_no_port_is_given_up),
		TEST(test_scan_when_a_udp_socket_is_short_lived_then_it_is_not_published),
		TEST(test_room_when_a_block_is_not_chosen_yet_then_its_pages_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
