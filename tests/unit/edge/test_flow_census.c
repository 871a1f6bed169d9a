/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which entries of a real flow table count as open flows, with real sockets on loopback. */
#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "edge/maps/flow_census.h"
#include "edge/os/socket_probe.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))
#define HZ 250
#define SLOT 5
#define USE 9
#define ENTRIES 20000 /* more than a batch, and than a walk looks up sockets for */
#define SETS 600

static struct flow_census *census;
static struct census_backend *backend;

static int setup(void **state)
{
	(void)state;
	census = calloc(1, sizeof(*census));
	census->rev_fd = bpf_map_create(BPF_MAP_TYPE_HASH, "t_rev", sizeof(struct dp_flow_rev_key),
					sizeof(struct dp_flow_rev), ENTRIES + 1, NULL);
	census->young_fd = bpf_map_create(BPF_MAP_TYPE_ARRAY, "t_young", 4, sizeof(struct dp_young),
					  SETS, NULL);
	census->host.flags = HZ << DP_HOST_HZ_SHIFT;
	backend = &census->backend[SLOT];
	backend->token = DP_TOKEN(SLOT, USE);
	return ip_parse("127.0.0.1", &backend->addr);
}

static int teardown(void **state)
{
	(void)state;
	close(census->rev_fd);
	close(census->young_fd);
	free(census);
	return 0;
}

static void need_maps(void)
{
	if (census->rev_fd >= 0)
		return;
	print_message("# skipped: the kernel does not let us create BPF maps (needs CAP_BPF)\n");
	skip();
}

static struct dp_flow_rev_key key_of(uint8_t l4_proto, __be16 cport_be, __be16 bport_be)
{
	struct dp_flow_rev_key k = {
		.cport_be = cport_be, .bport_be = bport_be, .l4_proto = l4_proto};

	memcpy(k.client, backend->addr.b, sizeof(k.client));
	return k;
}

static struct dp_flow_rev entry_of(uint32_t state, uint32_t silent_s)
{
	return (struct dp_flow_rev){.seen_s = flow_census_now_s(HZ) - silent_s,
				    .slot = SLOT,
				    .use_count = USE,
				    .state = state};
}

static void put_assured(struct dp_flow_rev_key k, struct dp_flow_rev r)
{
	assert_int_equal(bpf_map_update_elem(census->rev_fd, &k, &r, BPF_ANY), 0);
}

/* tag 0 frees the way. */
static void put_young(uint32_t at, uint32_t tag, struct dp_flow_rev_key k, struct dp_flow_rev r)
{
	struct dp_young set = {.tag[3] = tag};

	memcpy(set.way[3].key, &k, sizeof(k));
	memcpy(set.way[3].value, &r, sizeof(r));
	assert_int_equal(bpf_map_update_elem(census->young_fd, &at, &set, BPF_ANY), 0);
}

static uint32_t take(void)
{
	backend->tcp = backend->udp = 0;
	assert_int_equal(flow_census_take(census), 0);
	return backend->tcp + backend->udp;
}

static void test_take_when_an_entry_is_in_this_state_then_it_counts_or_not(void **state)
{
	enum { TCP = IPPROTO_TCP, UDP = IPPROTO_UDP };
	static const struct {
		const char *name;
		uint8_t l4_proto;
		bool is_assured;
		uint32_t state, silent_s, idle_s, counts;
	} rows[] = {
		{"TCP, idle for a day", TCP, true, 0, 86400, 0, 1},
		{"TCP, beyond five days", TCP, true, 0, 432100, 0, 0},
		{"TCP, beyond tcp_idle", TCP, true, 0, 200, 100, 0},
		{"TCP, half closed", TCP, true, DP_FLOW_FIN_IN, 500, 0, 1},
		{"TCP, half closed for too long", TCP, true, DP_FLOW_FIN_OUT, 700, 0, 0},
		{"TCP, closed", TCP, true, DP_FLOW_CLOSING, 0, 0, 0},
		{"TCP, to the machine's own address", TCP, true, DP_FLOW_DIRECT, 0, 0, 0},
		{"TCP, handshake", TCP, false, 0, 0, 0, 1},
		{"TCP, abandoned handshake", TCP, false, 0, 10, 0, 0},
		{"UDP, conversation", UDP, true, DP_FLOW_ANSWERED, 20, 0, 1},
		{"UDP, silent conversation", UDP, true, DP_FLOW_ANSWERED, 40, 0, 0},
		{"UDP, within a long udp_idle", UDP, true, DP_FLOW_ANSWERED, 500, 600, 1},
		{"UDP, one way", UDP, false, 0, 20, 0, 1},
		{"UDP, one way, beyond a short udp_idle", UDP, false, 0, 20, 10, 0},
		{"UDP, one reply", UDP, false, DP_FLOW_ANSWERED, 0, 0, 1},
		{"UDP, one reply long ago", UDP, false, DP_FLOW_ANSWERED, 10, 600, 0},
	};

	(void)state;
	need_maps();
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct dp_flow_rev_key k = key_of(rows[i].l4_proto, 1, 2);
		struct dp_flow_rev r = entry_of(rows[i].state, rows[i].silent_s);

		backend->tcp_idle_s = backend->udp_idle_s = rows[i].idle_s;
		put_young(SETS - 1, !rows[i].is_assured, k, r);
		if (rows[i].is_assured)
			put_assured(k, r);
		if (take() != rows[i].counts ||
		    backend->udp != (rows[i].l4_proto == UDP ? rows[i].counts : 0))
			fail_msg("%s: got %u TCP, %u UDP", rows[i].name, backend->tcp,
				 backend->udp);
		(void)bpf_map_delete_elem(census->rev_fd, &k);
	}
}

static void test_take_when_a_new_flow_could_be_taken_for_one_then_it_is_listed(void **state)
{
	static const struct {
		uint8_t l4_proto, hash;
		bool is_assured;
		uint32_t state, silent_s, listed;
	} rows[] = {
		{IPPROTO_UDP, DP_HASH_5TUPLE, true, DP_FLOW_ANSWERED, DP_IDLE_UDP_S - 10, 1},
		{IPPROTO_UDP, DP_HASH_5TUPLE, true, DP_FLOW_ANSWERED, DP_IDLE_UDP_S + 10, 0},
		{IPPROTO_UDP, DP_HASH_SOURCE, false, DP_FLOW_ANSWERED, DP_IDLE_UDP_NEW_S - 10, 1},
		{IPPROTO_UDP, DP_HASH_5TUPLE, false, DP_FLOW_ANSWERED, DP_IDLE_UDP_NEW_S + 10, 0},
		{IPPROTO_TCP, DP_HASH_5TUPLE, true, 0, 1000, 0},
		{IPPROTO_TCP, DP_HASH_SOURCE, true, 0, 1000, 1},
		{IPPROTO_TCP, DP_HASH_SOURCE, true, DP_FLOW_CLOSING, 0, 0},
	};
	struct census_list *l = &census->list;
	struct ip_addr vip;

	(void)state;
	need_maps();
	assert_int_equal(ip_parse("192.0.2.1", &vip), 0);
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct dp_flow_rev_key k = key_of(rows[i].l4_proto, 1, 2);
		struct dp_flow_rev r = entry_of(rows[i].state, rows[i].silent_s);

		*l = (struct census_list){.is_wanted = true, .seed = {5, 6}, .region[2] = 0x71};
		memcpy(r.vip, vip.b, sizeof(r.vip));
		r.edge_idx = 2;
		r.cport_be = 3; /* the client's own port and the VIP's differ from the key's */
		r.vport_be = 4;
		put_young(SETS - 1, !rows[i].is_assured, k, r);
		if (rows[i].is_assured)
			put_assured(k, r);
		backend->is_by_source = rows[i].hash == DP_HASH_SOURCE;
		take();
		assert_int_equal(l->count, rows[i].listed);
		if (l->count) {
			assert_int_equal(l->flow->region, 0x71);
			assert_int_equal(l->flow->is_assured, rows[i].is_assured);
			assert_int_equal(l->flow->hash,
					 (uint32_t)dp_flow_hash(l->seed, rows[i].hash, 4, k.client,
								vip.b, 3, 4, rows[i].l4_proto));
		}
		free(l->flow);
		if (rows[i].l4_proto == IPPROTO_TCP && !rows[i].state) {
			*l = (struct census_list){.is_wanted = true, .has_plain_tcp = true};
			take();
			assert_int_equal(l->count, 1);
			assert_int_equal(l->flow->is_plain_tcp, !backend->is_by_source);
			free(l->flow);
		}
		(void)bpf_map_delete_elem(census->rev_fd, &k);
	}
}

static void test_take_when_entries_are_not_this_backends_then_none_counts(void **state)
{
	struct dp_flow_rev former = entry_of(0, 0), beyond = former;

	(void)state;
	need_maps();
	former.use_count = USE - 1;
	beyond.slot = DP_LOCAL_MAX;
	put_assured(key_of(IPPROTO_TCP, 1, 2), former);
	put_assured(key_of(IPPROTO_TCP, 2, 2), beyond);
	put_young(DP_YOUNG_FWD, 1, key_of(IPPROTO_UDP, 1, 2), entry_of(0, 0));
	assert_int_equal(take(), 0);
	census->host.flags = 0;
	assert_int_equal(flow_census_take(census), -ENODATA);
}

static void test_take_when_uses_are_wanted_then_counts_recent_clients(void **state)
{
	enum { TCP = IPPROTO_TCP, UDP = IPPROTO_UDP, RESET = DP_FLOW_CLOSING | DP_FLOW_LAPSED };
	static const struct {
		const char *name;
		uint8_t l4_proto;
		bool is_assured, is_removed;
		uint16_t proof;
		uint32_t state, silent_s, connections, ongoing, finished;
	} rows[] = {
		{"idle", TCP, true, .silent_s = 900, .connections = 1, .ongoing = 1},
		{"idle, without its backend", TCP, true, true, .silent_s = 900, .connections = 1},
		{"given up", TCP, .is_removed = true, .state = DP_FLOW_CLOSING | DP_FLOW_ORPHAN,
		 .connections = 1, .ongoing = 1},
		{"closed", TCP, .state = DP_FLOW_ENDING, .finished = 1},
		{"closed by a reset", TCP, .state = RESET, .finished = 1},
		{"closed long ago", TCP, .state = DP_FLOW_ENDING, .silent_s = 20},
		{"forged SYN", TCP, .proof = 0x1234},
		{"SYN scan", TCP, .state = RESET, .proof = 0x1234},
		{"one way", UDP, .ongoing = 1},
		{"one reply", UDP, .state = DP_FLOW_ANSWERED, .finished = 1},
		{"conversation", UDP, true, .state = DP_FLOW_ANSWERED, .ongoing = 1},
		{"silent conversation", UDP, true, .state = DP_FLOW_ANSWERED, .silent_s = 20},
	};

	(void)state;
	need_maps();
	census->uses.is_wanted = true;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct dp_flow_rev_key k = key_of(rows[i].l4_proto, 1, 2);
		struct dp_flow_rev r = entry_of(rows[i].state, rows[i].silent_s);
		struct census_use u = {0};

		r.proof = rows[i].proof;
		backend->token = rows[i].is_removed ? 0 : DP_TOKEN(SLOT, USE);
		put_young(SETS - 1, !rows[i].is_assured, k, r);
		if (rows[i].is_assured)
			put_assured(k, r);
		take();
		if (census->uses.by_target)
			u = *census->uses.by_target;
		if (u.connections != rows[i].connections || u.ongoing != rows[i].ongoing ||
		    u.finished != rows[i].finished)
			fail_msg("%s: %u connections, %u ongoing, %u finished", rows[i].name,
				 u.connections, u.ongoing, u.finished);
		HASH_FREE_ALL(census->uses.by_target, free);
		(void)bpf_map_delete_elem(census->rev_fd, &k); /* only an assured flow is there */
	}
}

/* A connection on loopback, and its silent entry. Returns the listener. */
static int connect_pair(int *ret_client, int *ret_server)
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct sockaddr_in from = {0};
	socklen_t len = sizeof(at);
	int listener = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(bind(listener, (struct sockaddr *)&at, len), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &len), 0);
	*ret_client = socket(AF_INET, SOCK_STREAM, 0);
	assert_int_equal(connect(*ret_client, (struct sockaddr *)&at, len), 0);
	*ret_server = accept(listener, (struct sockaddr *)&from, &len);
	put_assured(key_of(IPPROTO_TCP, from.sin_port, at.sin_port), entry_of(0, 100));
	return listener;
}

static void test_take_when_sockets_are_gone_then_their_entries_do_not_count(void **state)
{
	struct socket_probe probe;
	int client, server, listener, tries = 500;

	(void)state;
	need_maps();
	socket_probe_open(&probe, false);
	assert_non_null(probe.diag);
	socket_probe_close(&probe);
	listener = connect_pair(&client, &server);
	for (uint16_t port = 1; port <= ENTRIES; port++)
		put_assured(key_of(IPPROTO_TCP, htons(port), htons(1)),
			    entry_of(DP_FLOW_HAD_SOCKET, 100));
	assert_int_equal(take(), ENTRIES + 1); /* a container's sockets cannot be looked up */
	backend->is_on_host = backend->is_drained = true;
	assert_int_equal(take(), 1);
	assert_int_equal(shutdown(server, SHUT_WR), 0);
	assert_int_equal(take(), 1); /* the application still reads */
	close(server);
	while (take() && --tries) /* until the client's kernel has acknowledged the FIN */
		(void)poll(NULL, 0, 10);
	assert_int_equal(take(), 0);
	close(client);
	close(listener);
}

static void test_take_when_a_caller_appears_as_the_vip_then_its_socket_is_found(void **state)
{
	struct dp_flow_rev r = entry_of(DP_FLOW_HAD_SOCKET, 100);
	int client, server, listener;
	struct dp_flow_rev_key k;

	(void)state;
	need_maps();
	listener = connect_pair(&client, &server);
	assert_int_equal(bpf_map_get_next_key(census->rev_fd, NULL, &k), 0);
	assert_int_equal(bpf_map_delete_elem(census->rev_fd, &k), 0);
	memcpy(r.vip, k.client, sizeof(r.vip));
	k.client[15]++;
	put_assured(k, r);
	backend->is_on_host = true;
	assert_int_equal(take(), 1);
	r.vip[15] += 2;
	put_assured(k, r);
	assert_int_equal(take(), 0);
	close(server);
	close(client);
	close(listener);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_take_when_an_entry_is_in_this_state_then_it_counts_or_not),
		CASE(test_take_when_a_new_flow_could_be_taken_for_one_then_it_is_listed),
		CASE(test_take_when_uses_are_wanted_then_counts_recent_clients),
		CASE(test_take_when_entries_are_not_this_backends_then_none_counts),
		CASE(test_take_when_a_caller_appears_as_the_vip_then_its_socket_is_found),
		CASE(test_take_when_sockets_are_gone_then_their_entries_do_not_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
