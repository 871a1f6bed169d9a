/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Endpoints whose DNS name has several addresses. The test answers the lookups, and decides at which address the peer responds. */
#define FAKE_STATE_DIR
#define FAKE_CONFIGURE configure
#include <netdb.h>

#include "edge/agent/agent.h"

static void configure(struct agent_config *c);

#include "edge/agent/link/peers.h"
#include "edge/os/udp_connect.h"
#include "gossip/core/membership/member.h"
#include "tests/unit/agent/agent_fake.h"

#define NAME "vps.test"
#define A "198.51.100.1"
#define B "198.51.100.2"
#define C "198.51.100.3"
#define D "198.51.100.4"
#define SIX "2001:db8::1"
#define UNROUTED "2001:db8::99"
#define SEARCH_S 60 /* enough to try five addresses */

static struct ip_addr ip(const char *text)
{
	struct ip_addr a = {0};

	assert_int_equal(ip_parse(text, &a), 0);
	return a;
}

/* ---- the name server and the routes */

static struct {
	struct ip_addr addr[8];
	size_t count, rotation;
} zone;

struct answer {
	struct addrinfo info;
	struct sockaddr_storage addr;
};

/* The order rotates with each lookup. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's are reserved */
int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints,
		struct addrinfo **ret_list)
{
	struct answer *list;

	(void)port;
	(void)hints;
	if (strcmp(name, NAME) != 0 || !zone.count)
		return EAI_AGAIN;
	list = calloc(zone.count, sizeof(*list));
	if (!list)
		return EAI_MEMORY;
	zone.rotation++;
	for (size_t i = 0; i < zone.count; i++) {
		ip_to_sockaddr(&zone.addr[(i + zone.rotation) % zone.count], 0, &list[i].addr);
		list[i].info.ai_addr = (struct sockaddr *)&list[i].addr;
		list[i].info.ai_next = i + 1 < zone.count ? &list[i + 1].info : NULL;
	}
	*ret_list = &list->info;
	return 0;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): as above */
void freeaddrinfo(struct addrinfo *list)
{
	free(list);
}

/* NOLINTNEXTLINE(bugprone-reserved-identifier): the linker chooses this name */
int __wrap_udp_source_towards(const struct ip_addr *to, struct ip_addr *ret_addr);
/* NOLINTNEXTLINE(bugprone-reserved-identifier): as above */
int __wrap_udp_source_towards(const struct ip_addr *to, struct ip_addr *ret_addr)
{
	*ret_addr = *to;
	return to->b[15] == 0x99 ? -ENETUNREACH : 0;
}

#define SET_ZONE(...) set_zone((const char *const[]){__VA_ARGS__, NULL})
static void set_zone(const char *const *addr)
{
	for (zone.count = 0; addr[zone.count]; zone.count++)
		zone.addr[zone.count] = ip(addr[zone.count]);
}

/* ---- this node and its peer */

static bool has_own_name;
static struct node_id peer;
static struct ip_addr endpoint; /* of the peer, as last requested from edgefwd */
static size_t moves;		/* of that endpoint */

static int read_host(const struct model_prefixes *vips, struct host_addresses *ret_list)
{
	(void)vips;
	*ret_list = (struct host_addresses){0};
	return 0;
}

static void configure(struct agent_config *c)
{
	c->manage_wireguard = true;
	c->self.wg_pub[0] = 1;
	c->read_host = read_host;
	if (has_own_name) {
		snprintf(c->self.wg_name, sizeof(c->self.wg_name), NAME);
		c->self.wg_port = 51820;
	}
}

static void await_lookup(struct resolver *r)
{
	for (; r->job; sched_yield())
		resolver_poll(r, "", now_ms, 0);
}

static void read_requests(void)
{
	for (size_t i = 0; i < sent_count; i++) {
		if (sent[i].kind != FWD_WGPEER || !sent[i].endpoint_port)
			continue;
		moves += memcmp(&endpoint, sent[i].endpoint, sizeof(endpoint)) != 0;
		memcpy(&endpoint, sent[i].endpoint, sizeof(endpoint));
	}
	sent_count = 0;
}

/* The peer responds whenever its endpoint is `working`. */
static void run(unsigned int seconds, const char *working)
{
	const struct ip_addr good = ip(working);
	struct agent *a = current->agent;

	while (seconds--) {
		read_requests();
		now_ms += 1000;
		member_get(current->core, &peer)->heard_ms =
			ip_equal(&endpoint, &good) ? now_ms : 0;
		agent_peers_tick(a);
		for (struct peer_holder *h = a->link->peers->holders; h; h = h->hh.next)
			await_lookup(&h->search.of_record);
	}
}

static void publish(const char *addr)
{
	const struct model_node n = {.name = "n2",
				     .region = "r1",
				     .mesh_addr = ip("10.80.0.2"),
				     .wg_pub = {2},
				     .wg_name = NAME,
				     .wg_addr = ip(addr),
				     .wg_port = 51820};
	uint8_t buf[RECORD_VALUE_MAX];

	hear(&peer, MODEL_KIND_NODE, "node", buf, model_node_encode(&n, buf, sizeof(buf)));
	agent_compute(current->agent);
}

static void begin(struct node *n, const char *recorded)
{
	node_ready(n);
	peer = add_member(2, "r1");
	assert_int_equal(agent_world_renew(current->agent), 0);
	publish(recorded);
}

static void assert_address(const struct ip_addr *addr, const char *want)
{
	char text[IP_TEXT_MAX];

	assert_string_equal(ip_text(addr, text), want);
}

static void test_resolve_all_when_the_order_rotates_then_the_list_is_the_same(void **state)
{
	static const char *const want[] = {A, SIX, B, C};
	struct resolved found;

	(void)state;
	SET_ZONE(C, SIX, "127.0.0.1", A, UNROUTED, B, A);
	for (size_t round = 0; round < zone.count; round++) {
		assert_int_equal(resolve_all(NAME, &found, NULL), 0);
		assert_int_equal(found.count, 4);
		for (size_t i = 0; i < found.count; i++)
			assert_address(&found.addr[i], want[i]);
	}
	SET_ZONE("127.0.0.1", UNROUTED);
	assert_int_equal(resolve_all(NAME, &found, NULL), -EHOSTUNREACH);
	assert_int_equal(resolve_all("other.test", &found, NULL), -ENOENT);
}

static void test_search_when_one_address_after_another_works_then_each_is_found(void **state)
{
	static const char *const working[] = {D, B, SIX, C, A, SIX};

	SET_ZONE(A, B, C, D, SIX);
	begin(*state, A);
	for (size_t i = 0; i < sizeof(working) / sizeof(working[0]); i++) {
		moves = 0;
		run(SEARCH_S, working[i]);
		assert_address(&endpoint, working[i]);
		assert_true(moves <= zone.count);
	}
	node_stop(*state);
}

static void test_record_when_it_names_another_address_then_the_working_one_stays(void **state)
{
	SET_ZONE(A, B, C);
	begin(*state, A);
	run(SEARCH_S, B);
	moves = 0;
	publish(C);
	run(2 * SEARCH_S, B);
	node_stop(*state);
	begin(*state, C);
	run(2 * SEARCH_S, B);
	zone.count = 0;
	publish(A);
	run(2 * SEARCH_S, B);
	assert_address(&endpoint, B);
	assert_int_equal(moves, 0);
	node_stop(*state);
}

static void test_record_when_the_name_loses_the_old_address_then_it_is_followed(void **state)
{
	SET_ZONE(A, B);
	begin(*state, A);
	run(2, A);
	publish(B);
	run(2, A);
	assert_address(&endpoint, A);
	SET_ZONE(B);
	run(SEARCH_S + 2, A);
	assert_address(&endpoint, B);
	node_stop(*state);
}

static const struct ip_addr *published_after_lookup(void)
{
	struct agent *a = current->agent;

	now_ms += 60000;
	agent_own_addresses_tick(a);
	await_lookup(&a->view->own.resolver);
	agent_own_addresses_tick(a);
	return &a->cfg.self.wg_addr;
}

static void test_own_record_when_the_name_gains_addresses_then_it_keeps_its_own(void **state)
{
	SET_ZONE(B);
	has_own_name = true;
	node_ready(*state);
	has_own_name = false;
	assert_address(published_after_lookup(), B);
	SET_ZONE(A, B, C, SIX);
	for (size_t i = 0; i < zone.count; i++)
		assert_address(published_after_lookup(), B);
	SET_ZONE(SIX, C);
	assert_address(published_after_lookup(), C);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_resolve_all_when_the_order_rotates_then_the_list_is_the_same),
		CASE(test_search_when_one_address_after_another_works_then_each_is_found),
		CASE(test_record_when_it_names_another_address_then_the_working_one_stays),
		CASE(test_record_when_the_name_loses_the_old_address_then_it_is_followed),
		CASE(test_own_record_when_the_name_gains_addresses_then_it_keeps_its_own),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
