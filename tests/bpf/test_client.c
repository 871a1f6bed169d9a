/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The cache of clients, which recognizes a late reply after its flow has been evicted. */
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bpf/abi/dp_client_abi.h"
#include "edge/forwarder/loader/clients.h"
#include "edge/maps/flow_census.h"
#include "tests/lib/bpf_flows.h"

#define VIP "192.0.2.12"
#define CAPACITY (BF_CLIENT_SETS * DP_YOUNG_WAYS)

static const char *address(uint32_t client)
{
	static char text[32];

	snprintf(text, sizeof(text), "198.18.%u.%u", client / 256, client % 256);
	return text;
}

static bool is_answered_by_vip(struct bf *b, uint32_t client)
{
	struct bf_in in = {.pkt = {.src = "10.0.0.5",
				   .dst = address(client),
				   .sport = 8080,
				   .dport = 40000,
				   .l4_proto = IPPROTO_UDP}};
	struct bf_out out;

	bf_run(b, BF_UP_OUT, &in, &out);
	return !strcmp(out.seen.src, VIP);
}

static void serve_and_forget(struct bf *b, uint32_t first, uint32_t count)
{
	for (uint32_t client = first; client < first + count; client++) {
		struct bf_in in = {
			.pkt = {.src = address(client),
				.dst = VIP,
				.sport = 40000,
				.dport = 80,
				.l4_proto = IPPROTO_UDP,
				.outer_src = "10.99.0.2",
				.outer_dst = "10.99.0.1",
				.gre_key = DP_GRE_KEY(0, DP_TOKEN(BF_SVC_HOST4, BF_USE))}};
		struct bf_out out;

		bf_run(b, BF_MESH_IN, &in, &out);
		assert_true(is_answered_by_vip(b, client));
	}
	bf_flows_clear(b);
}

static uint32_t remembered(struct bf *b, uint32_t first, uint32_t count)
{
	uint32_t found = 0;

	for (uint32_t client = first; client < first + count; client++)
		found += is_answered_by_vip(b, client);
	return found;
}

static void test_clients_when_the_cache_is_full_then_old_ones_go(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	serve_and_forget(b, 0, 4 * CAPACITY);
	assert_int_equal(remembered(b, 0, CAPACITY), 0);
	assert_int_equal(remembered(b, 4 * CAPACITY - 100, 100), 100);
	assert_int_equal(remembered(b, 4 * CAPACITY, 100), 0);
	assert_int_equal(map_fill_clients(bf_map(b, "dp_client")).used, CAPACITY);
}

/* A map with a spin lock needs its type information. */
static int create_like(int fd, uint32_t sets)
{
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info);

	assert_int_equal(bpf_obj_get_info_by_fd(fd, &info, &len), 0);
	int btf_fd = bpf_btf_get_fd_by_id(info.btf_id);
	LIBBPF_OPTS(bpf_map_create_opts, opts, .btf_fd = (uint32_t)btf_fd,
		    .btf_key_type_id = info.btf_key_type_id,
		    .btf_value_type_id = info.btf_value_type_id);
	int created =
		bpf_map_create(info.type, info.name, info.key_size, info.value_size, sets, &opts);

	close(btf_fd);
	return created;
}

static void test_clients_when_copied_from_a_smaller_cache_then_found(void **state)
{
	enum { CLIENTS = 100, SETS = 77 };
	struct bf *b = *state;

	bf_need(b);
	int fd = bf_map(b, "dp_client"), smaller = create_like(fd, SETS);

	serve_and_forget(b, 0, CLIENTS);
	assert_int_equal(dp_clients_copy(fd, smaller, SETS), 0);
	bf_setup(state);
	serve_and_forget(b, CLIENTS, 1);
	assert_int_equal(remembered(b, 0, CLIENTS), 0);
	assert_int_equal(dp_clients_copy(smaller, fd, BF_CLIENT_SETS), 0);
	assert_int_equal(remembered(b, 0, CLIENTS), CLIENTS);
	close(smaller);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_clients_when_the_cache_is_full_then_old_ones_go,
				       bf_setup),
		cmocka_unit_test_setup(test_clients_when_copied_from_a_smaller_cache_then_found,
				       bf_setup),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
