/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Backends in containers: one whose veth device is gone gets no packets, and one with several addresses may reply from any. */
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>

#include "tests/lib/bpf_fixture.h"

#define NO_SUCH_IFINDEX 0x7ffffff0u
#define CLIENT_PORT 40000
#define CONTAINER 7u

static const struct family {
	uint32_t svc;
	const char *client, *vip, *backend;
	const char *second;    /* another address of the backend's container */
	const char *neighbour; /* an address of another container that has several */
} families[] = {
	{BF_SVC_BRIDGE4, BF_CLIENT4, "192.0.2.13", "172.17.0.2", "172.18.0.2", "172.18.0.3"},
	{BF_SVC_BRIDGE6, BF_CLIENT6, "2001:db8::13", "fd17::2", "fd18::2", "fd18::3"},
};
#define FAMILIES (sizeof(families) / sizeof(*families))

static void set_veth(struct bf *b, uint32_t slot, uint32_t ifindex)
{
	struct dp_local l;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_local"), &slot, &l), 0);
	l.veth = ifindex;
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_local"), &slot, &l, BPF_ANY), 0);
}

static void set_owner(struct bf *b, const char *text, uint32_t container)
{
	uint8_t addr[16];

	bf_addr(text, addr);
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_multihomed"), addr, &container, BPF_ANY),
			 0);
}

/* Returns the client port that the application sees. */
static uint16_t request(struct bf *b, enum bf_prog hook, const struct family *f, uint8_t proto,
			uint32_t reason)
{
	struct bf_in in = {.pkt = {.src = f->client,
				   .dst = f->vip,
				   .sport = CLIENT_PORT,
				   .dport = 80,
				   .l4_proto = proto,
				   .payload = 20,
				   .outer_src = hook == BF_MESH_IN ? "10.99.0.2" : NULL,
				   .outer_dst = "10.99.0.1",
				   .gre_key = DP_GRE_KEY(0, DP_TOKEN(f->svc, BF_USE))}};
	struct bf_out out;

	bf_run(b, hook, &in, &out);
	bf_expect_reason(b, reason, f->vip);
	return out.seen.sport;
}

static void reply(struct bf *b, const struct family *f, const char *from, uint16_t to_port,
		  uint8_t proto, uint32_t reason)
{
	struct bf_in in = {.pkt = {.src = from,
				   .dst = f->client,
				   .sport = 8080,
				   .dport = to_port,
				   .l4_proto = proto,
				   .payload = 20}};
	struct bf_out out;

	bf_run(b, BF_BR_IN, &in, &out);
	bf_expect_reason(b, reason, from);
	assert_string_equal(out.seen.src, reason == DP_R_REPLY_ENCAP ? f->vip : from);
	assert_int_equal(out.seen.dport, CLIENT_PORT);
}

static void test_request_when_veth_is_gone_then_dropped(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < 2 * FAMILIES; i++) {
		const struct family *f = &families[i / 2];
		uint8_t proto = i % 2 ? IPPROTO_TCP : IPPROTO_UDP;

		set_veth(b, f->svc, NO_SUCH_IFINDEX);
		request(b, BF_MESH_IN, f, proto, DP_R_CONTAINER_GONE);
		set_veth(b, f->svc, if_nametoindex("lo"));
		request(b, BF_MESH_IN, f, proto, DP_R_DELIVERED_BRIDGE);
		request(b, BF_PUB_IN, f, proto, DP_R_LOCAL_DELIVERED);
		set_veth(b, f->svc, NO_SUCH_IFINDEX);
		request(b, BF_PUB_IN, f, proto, DP_R_CONTAINER_GONE);
		request(b, BF_MESH_IN, f, proto, DP_R_CONTAINER_GONE);
		set_veth(b, f->svc, 0);
		request(b, BF_MESH_IN, f, proto, DP_R_DELIVERED_BRIDGE);
	}
}

static void test_reply_when_from_second_address_then_vip_for_udp_only(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (const struct family *f = families; f < families + FAMILIES; f++) {
		set_owner(b, f->backend, CONTAINER);
		set_owner(b, f->second, CONTAINER);
		set_owner(b, f->neighbour, CONTAINER + 1);
		request(b, BF_MESH_IN, f, IPPROTO_UDP, DP_R_DELIVERED_BRIDGE);
		reply(b, f, f->second, CLIENT_PORT, IPPROTO_UDP, DP_R_REPLY_ENCAP);
		reply(b, f, f->backend, CLIENT_PORT, IPPROTO_UDP, DP_R_REPLY_ENCAP);
		reply(b, f, f->neighbour, CLIENT_PORT, IPPROTO_UDP, DP_R_PASS_NOT_OURS);
		request(b, BF_MESH_IN, f, IPPROTO_TCP, DP_R_DELIVERED_BRIDGE);
		reply(b, f, f->second, CLIENT_PORT, IPPROTO_TCP, DP_R_PASS_NOT_OURS);
		reply(b, f, f->backend, CLIENT_PORT, IPPROTO_TCP, DP_R_REPLY_ENCAP);
	}
	bf_table_clear(bf_map(b, "dp_multihomed"));
}

static void test_reply_when_container_has_gained_an_address_then_still_vip(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (const struct family *f = families; f < families + FAMILIES; f++) {
		request(b, BF_MESH_IN, f, IPPROTO_UDP, DP_R_DELIVERED_BRIDGE);
		set_owner(b, f->backend, CONTAINER);
		set_owner(b, f->second, CONTAINER);
		reply(b, f, f->backend, CLIENT_PORT, IPPROTO_UDP, DP_R_REPLY_ENCAP);
	}
	bf_table_clear(bf_map(b, "dp_multihomed"));
}

/* One client port asks two VIPs whose backends are two addresses of one container. Both replies come from one address. */
static void test_reply_when_both_addresses_are_backends_then_each_its_vip(void **state)
{
	const struct family *f = &families[0];
	struct family twin = {BF_SVC_TWIN4, f->client, "192.0.2.14", f->second, NULL, NULL};
	struct dp_local local = bf_local(twin.svc);
	struct bf *b = *state;
	uint16_t port, twin_port;

	bf_need(b);
	bf_addr(f->second, local.addr);
	local.ifindex = BF_BRIDGE_IF;
	bf_set_local(b, twin.svc, &local);
	set_owner(b, f->backend, CONTAINER);
	set_owner(b, f->second, CONTAINER);
	port = request(b, BF_MESH_IN, f, IPPROTO_UDP, DP_R_DELIVERED_BRIDGE);
	twin_port = request(b, BF_MESH_IN, &twin, IPPROTO_UDP, DP_R_DELIVERED_BRIDGE);
	assert_int_not_equal(port, twin_port);
	reply(b, f, f->second, port, IPPROTO_UDP, DP_R_REPLY_ENCAP);
	reply(b, &twin, f->second, twin_port, IPPROTO_UDP, DP_R_REPLY_ENCAP);
	bf_table_clear(bf_map(b, "dp_multihomed"));
}

int main(void)
{
#define T(f) cmocka_unit_test_setup(f, bf_setup)
	const struct CMUnitTest tests[] = {
		T(test_request_when_veth_is_gone_then_dropped),
		T(test_reply_when_from_second_address_then_vip_for_udp_only),
		T(test_reply_when_container_has_gained_an_address_then_still_vip),
		T(test_reply_when_both_addresses_are_backends_then_each_its_vip),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
