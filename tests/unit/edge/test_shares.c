/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Shared addresses: their part of the node record, and the ports that services get on them. */
#include <errno.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "edge/health/host_ports.h"
#include "edge/model/share.h"
#include "edge/route/shares.h"

#define EDGES 64

static struct ip_addr ip(const char *text)
{
	struct ip_addr a;

	assert_int_equal(model_vip_parse(text, &a), 0);
	return a;
}

static struct route_node edge(uint8_t id, const char *shared, const char *endpoint)
{
	return (struct route_node){
		.id = {{id}},
		.node = {.wg_addr = ip(endpoint),
			 .wg_port = 51820,
			 .share = {.addr = {ip(shared)}, .addr_count = 1, .wg_port = 51820}}};
}

static struct model_service service(const char *vip, uint8_t l4_proto, uint16_t lo, uint16_t hi)
{
	return (struct model_service){.name = "s",
				      .vip = {ip(vip)},
				      .vip_count = 1,
				      .port = {{l4_proto, {lo, hi}}},
				      .port_count = 1};
}

static struct route_claims claims_of(const struct route_view *v)
{
	struct route_shares shares;
	struct route_claims c;

	assert_int_equal(route_claims_compute(v, &c), 0);
	assert_int_equal(route_shares_find(v, &shares), 0);
	assert_int_equal(route_shares_claim(v, &shares, &c), 0);
	free(shares.share);
	return c;
}

/* The service's ranges on one address, such as "1-21 23-30 ". */
static void expect_ports(const struct route_node *n, struct model_service s, const char *want)
{
	struct route_claims c = claims_of(&(struct route_view){
		.node = n, .node_count = 1, .service = &s, .service_count = 1});
	char text[256] = "";

	for (size_t i = 0; i < c.claim_count; i++)
		if (ip_equal(&c.claim[i].vip, &n->node.share.addr[0]))
			snprintf(text + strlen(text), sizeof(text) - strlen(text), "%u-%u ",
				 c.claim[i].ports.lo, c.claim[i].ports.hi);
	route_claims_done(&c);
	assert_string_equal(text, want);
}

static void test_claim_when_the_host_has_ports_then_the_service_gets_the_others(void **state)
{
	struct route_node n = edge(1, "203.0.113.1", "203.0.113.1");
	struct model_service forced = service("shared", IPPROTO_TCP, 20, 30);

	(void)state;
	n.node.share.port[0] = (struct model_host_port){IPPROTO_TCP, 22};
	n.node.share.port[1] = (struct model_host_port){IPPROTO_TCP, 23};
	n.node.share.port[2] = (struct model_host_port){IPPROTO_TCP, 65535};
	n.node.share.port_count = 3;
	expect_ports(&n, forced, "20-21 24-30 ");
	expect_ports(&n, service("shared", IPPROTO_TCP, 22, 23), "");
	expect_ports(&n, service("shared", IPPROTO_TCP, 65000, 65535), "65000-65534 ");
	expect_ports(&n, service("shared", IPPROTO_UDP, 20, 30), "20-30 ");
	expect_ports(&n, service("shared6", IPPROTO_UDP, 20, 30), "");
	expect_ports(&n, service("203.0.113.1", IPPROTO_UDP, 20, 30), "");
	forced.policy.takes_host_ports = 1;
	expect_ports(&n, forced, "20-30 ");
	forced.port[0] = (struct model_port){IPPROTO_UDP, {51000, 52000}, 0};
	expect_ports(&n, forced, "51000-51819 51821-52000 ");
}

static void test_claim_when_64_edges_share_then_the_service_is_on_each(void **state)
{
	struct model_service s = service("shared", IPPROTO_UDP, 53, 53);
	static struct route_node n[EDGES];
	struct route_claims c;
	char text[IP_TEXT_MAX];

	(void)state;
	for (uint8_t i = 0; i < EDGES; i++) {
		snprintf(text, sizeof(text), "203.0.113.%d", EDGES - i);
		n[i] = edge(i + 1, text, text);
	}
	c = claims_of(&(struct route_view){
		.node = n, .node_count = EDGES, .service = &s, .service_count = 1});
	assert_int_equal(c.claim_count, 1 + EDGES);
	assert_true(model_is_placeholder(&c.claim[0].vip));
	for (size_t i = 0; i < EDGES; i++)
		assert_true(ip_equal(&c.claim[EDGES - i].vip, &n[i].node.share.addr[0]));
	route_claims_done(&c);
}

static void test_find_when_an_address_may_be_another_hosts_then_ambiguous(void **state)
{
	struct route_node n[] = {
		edge(1, "10.0.0.1", "198.51.100.1"), edge(2, "10.0.0.1", "198.51.100.2"),
		edge(3, "10.0.0.2", "10.0.0.2"),     edge(4, "10.0.0.3", "198.51.100.4"),
		edge(5, "10.0.0.4", "198.51.100.5"), edge(6, "10.0.0.4", "198.51.100.6"),
		edge(7, "203.0.113.1", "10.0.0.7"),  edge(8, "203.0.113.2", "203.0.113.2")};
	const struct route_share want[] = {{ip("10.0.0.1"), &n[1].node, false, false, false},
					   {ip("10.0.0.2"), &n[2].node, true, false, false},
					   {ip("10.0.0.3"), &n[3].node, true, true, false},
					   {ip("10.0.0.4"), NULL, true, true, false},
					   {ip("198.51.100.1"), &n[0].node, true, true, false},
					   {ip("198.51.100.2"), &n[1].node, true, false, true},
					   {ip("198.51.100.4"), &n[3].node, true, true, false},
					   {ip("198.51.100.5"), &n[4].node, true, true, false},
					   {ip("198.51.100.6"), &n[5].node, true, true, false},
					   {ip("203.0.113.1"), &n[6].node, true, false, false},
					   {ip("203.0.113.2"), &n[7].node, true, true, false}};
	struct route_shares got;

	(void)state;
	n[0].node.mesh_addr = ip("203.0.113.2");
	assert_int_equal(
		route_shares_find(&(struct route_view){.node = n, .node_count = 8, .self = {{2}}},
				  &got),
		0);
	assert_int_equal(got.count, 11);
	for (size_t i = 0; i < got.count; i++) {
		assert_true(ip_equal(&got.share[i].addr, &want[i].addr));
		assert_ptr_equal(got.share[i].host, want[i].host);
		assert_int_equal(got.share[i].is_remote, want[i].is_remote);
		assert_int_equal(got.share[i].is_ambiguous, want[i].is_ambiguous);
		assert_int_equal(got.share[i].is_own_nat, want[i].is_own_nat);
	}
	free(got.share);
}

static void test_record_when_all_lists_are_full_then_it_fits_and_reads_back(void **state)
{
	struct model_node n = edge(1, "203.0.113.1", "2001:db8::1").node, back;
	uint8_t buf[RECORD_VALUE_MAX];
	int len;

	(void)state;
	memset(n.name, 'n', sizeof(n.name) - 1);
	memset(n.region, 'r', sizeof(n.region) - 1);
	memset(n.version, 'v', sizeof(n.version) - 1);
	memset(n.wg_pub, 1, sizeof(n.wg_pub));
	n.mesh_addr = ip("fd00::1");
	n.mesh_addr2 = ip("10.0.0.1");
	n.knows_shares = n.knows_refining = n.vips.is_told = true;
	n.share.addr[n.share.addr_count++] = ip("2001:db8::1");
	for (size_t i = 0; i < MODEL_PRIMARIES_MAX; i++)
		n.primary[i] = ip("2001:db8::1");
	while (n.vips.count < MODEL_SHARE_PREFIXES_MAX + MODEL_SHARE_ADDRS_MAX)
		n.vips.prefix[n.vips.count++] = (struct ip_prefix){ip("2001:db8::1"), 128};
	for (uint16_t i = 0; i < MODEL_HOST_PORTS_MAX; i++)
		n.share.port[n.share.port_count++] = (struct model_host_port){IPPROTO_TCP, 300 + i};
	len = model_node_encode(&n, buf, sizeof(buf));
	assert_true(len > 0);
	assert_int_equal(model_node_decode(buf, (size_t)len, &back), 0);
	assert_memory_equal(&back.share, &n.share, sizeof(n.share));
	assert_true(back.knows_shares);
	assert_true(back.knows_refining);
	for (int cut = 0; cut < len; cut++)
		assert_int_equal(model_node_decode(buf, (size_t)cut, &back), -EBADMSG);
	n.share.port[1] = n.share.port[0];
	assert_int_equal(model_node_encode(&n, buf, sizeof(buf)), -EBADMSG);
}

static void test_prefixes_when_they_cover_a_placeholder_then_it_is_not_announced(void **state)
{
	struct model_prefixes l = {.count = 1};
	const struct ip_addr placeholder = ip("shared"), beside = ip("192.0.0.9");

	(void)state;
	assert_int_equal(ip_parse_prefix("192.0.0.0/24", &l.prefix[0]), 0);
	assert_true(model_prefixes_have(&l, &beside));
	assert_false(model_prefixes_have(&l, &placeholder));
}

static void test_ports_read_when_sockets_are_bound_then_those_that_accept_the_address(void **state)
{
	static const struct {
		const char *bound;
		int type, is_v6_only;
		bool is_connected, is_listed;
	} cases[] = {{"127.7.7.7", SOCK_STREAM, 0, false, true},
		     {"127.7.7.7", SOCK_DGRAM, 0, false, true},
		     {"127.7.7.7", SOCK_DGRAM, 0, true, false},
		     {"127.7.7.8", SOCK_DGRAM, 0, false, false},
		     {"::", SOCK_DGRAM, 0, false, true},
		     {"::", SOCK_DGRAM, 1, false, false}};
	const struct model_share share = {.addr = {ip("127.7.7.7")}, .addr_count = 1};
	static struct host_ports set;

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct sockaddr_in6 sa = {.sin6_family = AF_INET6};
		struct ip_addr bound = ip(cases[i].bound);
		int fd = socket(AF_INET6, cases[i].type, 0);
		bool is_tcp = cases[i].type == SOCK_STREAM;
		socklen_t len = sizeof(sa);

		memcpy(&sa.sin6_addr, bound.b, sizeof(bound.b));
		assert_int_equal(setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &cases[i].is_v6_only,
					    sizeof(int)),
				 0);
		assert_int_equal(bind(fd, (struct sockaddr *)&sa, len), 0);
		assert_int_equal(getsockname(fd, (struct sockaddr *)&sa, &len), 0);
		assert_int_equal(is_tcp ? listen(fd, 1) : 0, 0);
		assert_int_equal(
			cases[i].is_connected ? connect(fd, (struct sockaddr *)&sa, len) : 0, 0);
		assert_int_equal(host_ports_read(&share, &set), 0);
		assert_int_equal(
			host_ports_have(&set,
					(struct model_host_port){is_tcp ? IPPROTO_TCP : IPPROTO_UDP,
								 ntohs(sa.sin6_port)}),
			cases[i].is_listed);
		close(fd);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_claim_when_the_host_has_ports_then_the_service_gets_the_others),
		cmocka_unit_test(
			test_prefixes_when_they_cover_a_placeholder_then_it_is_not_announced),
		cmocka_unit_test(test_claim_when_64_edges_share_then_the_service_is_on_each),
		cmocka_unit_test(test_find_when_an_address_may_be_another_hosts_then_ambiguous),
		cmocka_unit_test(test_record_when_all_lists_are_full_then_it_fits_and_reads_back),
		cmocka_unit_test(
			test_ports_read_when_sockets_are_bound_then_those_that_accept_the_address),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
