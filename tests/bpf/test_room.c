/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Admission to the flow tables and eviction from them, against a model. SEED and SEEDS select the random runs. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_hash.h"
#include "bpf/abi/dp_room_abi.h"
#include "tests/bpf/sweep_steps.h"

enum { FLOWS = 80, ENTRIES = 100, STEPS = 1500, SERVICES = 2 };
/* The timeouts lie between multiples of the leap, so the real time of a run does not matter. */
enum { LEAP_S = 1000, UDP_IDLE_S = 1500, TCP_IDLE_S = 3500 };
enum { SYN = 0x02, RST = 0x04, ACK = 0x10 };
static const enum bf_svc slot_of[SERVICES] = {BF_SVC_HOST4, BF_SVC_TWIN4};
static const char *const vip_of[SERVICES] = {"192.0.2.12", "192.0.2.14"};

struct flow {
	uint16_t port;
	unsigned int service, idle_s;
	bool is_tcp;
};

static struct bf *b;
static const uint32_t zero;
static unsigned int seed;
static struct {
	struct flow flow[ENTRIES];
	unsigned int count, refusals, evictions;
} model;

/* ---- the real tables */

static void put(const char *map, uint32_t at, const void *value)
{
	assert_int_equal(bpf_map_update_elem(bf_map(b, map), &at, value, BPF_ANY), 0);
}

static struct dp_room room(void)
{
	struct dp_room r;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_room"), &zero, &r), 0);
	return r;
}

static void set_move(enum dp_move move)
{
	struct dp_room r = room();

	r.move = move;
	put("dp_room", 0, &r);
}

static uint8_t proto_of(const struct flow *f)
{
	return f->is_tcp ? IPPROTO_TCP : IPPROTO_UDP;
}

static void request(const struct flow *f, uint8_t flags, uint32_t reason)
{
	struct bf_in in = {
		.pkt = {.src = BF_CLIENT4,
			.dst = vip_of[f->service],
			.sport = f->port,
			.dport = 80,
			.l4_proto = proto_of(f),
			.tcp_flags = flags,
			.ack = 1,
			.outer_src = "10.99.0.2",
			.outer_dst = "10.99.0.1",
			.gre_key = DP_GRE_KEY(0, DP_TOKEN(slot_of[f->service], BF_USE))}};
	struct bf_out out;

	bf_run(b, BF_MESH_IN, &in, &out);
	bf_expect_reason(b, reason, "request");
}

static void reply(const struct flow *f, uint8_t flags)
{
	struct bf_in in = {.pkt = {.src = "10.0.0.5",
				   .dst = BF_CLIENT4,
				   .sport = 8080,
				   .dport = f->port,
				   .l4_proto = proto_of(f),
				   .tcp_flags = flags}};
	struct bf_out out;

	bf_run(b, BF_UP_OUT, &in, &out);
	bf_expect_reason(b, DP_R_REPLY_ENCAP, "reply");
	assert_string_equal(out.seen.src, vip_of[f->service]);
}

static void establish(const struct flow *f)
{
	request(f, SYN, DP_R_DELIVERED_HOST);
	reply(f, SYN | ACK);
	request(f, ACK, DP_R_DELIVERED_HOST);
}

static struct dp_flow_rev_key rev_key(const struct flow *f)
{
	struct dp_flow_rev_key k = {
		.cport_be = htons(f->port), .bport_be = htons(8080), .l4_proto = proto_of(f)};

	bf_addr(BF_CLIENT4, k.client);
	return k;
}

static bool is_held(const struct flow *f)
{
	struct dp_flow_rev_key k = rev_key(f);
	struct dp_flow_rev r;

	return !bf_flow_get(b, true, true, &k, &r);
}

static bool age_fwd(void *seconds, const void *key, void *value)
{
	(void)key;
	((struct dp_flow_fwd *)value)->seen_s -= *(uint32_t *)seconds;
	return true;
}

static bool age_rev(void *seconds, const void *key, void *value)
{
	(void)key;
	((struct dp_flow_rev *)value)->seen_s -= *(uint32_t *)seconds;
	return true;
}

static void leap(uint32_t seconds)
{
	bf_flow_each(b, true, false, age_fwd, &seconds);
	bf_flow_each(b, true, true, age_rev, &seconds);
	for (unsigned int i = 0; i < model.count; i++)
		model.flow[i].idle_s += seconds;
}

static void sweep(void)
{
	run_step(b, DP_SWEEP_REV, "dp_rev");
	run_step(b, DP_SWEEP_FWD, "dp_fwd");
	run_step(b, DP_SWEEP_END, NULL);
}

static void begin(void **state, enum dp_hash_policy hash)
{
	b = *state;
	bf_need(b);
	bf_setup(state);
	memset(&model, 0, sizeof(model));
	put("dp_room", 0, &(struct dp_room){.entries = DP_ROOM_ENTRIES(FLOWS)});
	put("dp_beat", 0, &(struct dp_beat){.edgefwd_s = UINT32_MAX});
	for (unsigned int i = 0; i < SERVICES; i++) {
		struct dp_svc svc;

		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_svc"), &slot_of[i], &svc), 0);
		svc.svc_id = i + 1;
		svc.hash = (uint8_t)hash;
		svc.udp_idle_s = UDP_IDLE_S;
		svc.tcp_idle_s = TCP_IDLE_S;
		put("dp_svc", slot_of[i], &svc);
	}
	sweep(); /* empties the accounts */
}

/* ---- the model */

static unsigned int pick(unsigned int count)
{
	return (unsigned int)rand_r(&seed) % count;
}

static unsigned int setting(const char *name, unsigned int usual)
{
	const char *text = getenv(name);

	return text ? (unsigned int)strtoul(text, NULL, 10) : usual;
}

static bool is_expired(const struct flow *f)
{
	return f->idle_s > (f->is_tcp ? TCP_IDLE_S : UDP_IDLE_S);
}

static void model_open(struct flow f)
{
	unsigned int own = 0;

	for (unsigned int i = 0; i < model.count; i++)
		own += model.flow[i].service == f.service && model.flow[i].is_tcp == f.is_tcp;
	bool has_room = own < 4 * (ENTRIES - model.count);

	if (has_room || !f.is_tcp)
		establish(&f);
	else
		request(&f, SYN, DP_R_FLOW_TABLE_FULL);
	assert_int_equal(is_held(&f), has_room);
	if (has_room)
		model.flow[model.count++] = f;
	else
		model.refusals++;
}

static void model_sweep(void)
{
	unsigned int expired = 0, before = model.count;

	sweep();
	int held = room().held;

	for (unsigned int i = model.count; i-- > 0;) {
		struct flow *f = &model.flow[i];
		int crowded = f->is_tcp ? FLOWS * 3 / 4 : FLOWS / 2;

		if (is_held(f)) {
			assert_true(!is_expired(f) || held <= crowded);
			expired += is_expired(f);
			continue;
		}
		assert_true(is_expired(f));
		assert_true((int)before > crowded && held >= FLOWS / 2);
		*f = model.flow[--model.count];
		model.evictions++;
	}
	assert_int_equal(room().expired, expired);
	assert_int_equal(bf_flow_count(b, true, false), model.count);
	assert_int_equal(bf_flow_count(b, true, true), model.count);
}

static void model_step(unsigned int step)
{
	/* Each service and protocol in turn opens most of the flows. */
	unsigned int dice = pick(100), kind = pick(4) ? step / 200 % 4 : pick(4);
	struct flow *f = &model.flow[model.count ? pick(model.count) : 0];

	if (step % 100 == 99) {
		leap(LEAP_S);
	} else if (dice < 75 || !model.count) {
		model_open((struct flow){
			.port = (uint16_t)(10000 + step), .service = kind / 2, .is_tcp = kind % 2});
	} else if (dice < 78) {
		model_sweep();
	} else if (dice < 82 && f->is_tcp) {
		reply(f, RST | ACK);
		*f = model.flow[--model.count];
	} else {
		reply(f, ACK); /* an expired flow serves a late reply too */
		if (f->is_tcp)
			request(f, ACK, DP_R_DELIVERED_HOST);
		f->idle_s = 0;
	}
	assert_int_equal(room().held, model.count);
	assert_int_equal(room().refused, model.refusals);
}

static void test_assured_when_random_traffic_then_as_the_model(void **state)
{
	for (unsigned int run = 0; run < setting("SEEDS", 3); run++) {
		seed = setting("SEED", 1) + run;
		print_message("SEED=%u\n", seed);
		begin(state, DP_HASH_5TUPLE);
		for (unsigned int step = 0; step < STEPS; step++)
			model_step(step);
		assert_true(model.refusals > 0 && model.evictions > 0);
	}
}

/* Fills the set of a new flow with random entries, and checks which of them the flow replaces. */
static void check_young_eviction(const struct flow *f, uint32_t now_s)
{
	enum { EXPIRED, FINISHED, WAITING };
	struct dp_flow_rev_key key __attribute__((aligned(8))) = rev_key(f);
	uint32_t tag, at = dp_young_place(dp_young_digest(BF_MARK, &key), DP_YOUNG_REV,
					  BF_YOUNG_SETS, &tag);
	struct dp_young set = {.used = (uint8_t)pick(256), .hand = (uint8_t)pick(256)};
	unsigned int rank[DP_YOUNG_WAYS], count[3] = {}, replaced = 0;

	for (unsigned int i = 0; i < DP_YOUNG_WAYS; i++) {
		struct dp_flow_rev r = {.seen_s = now_s};

		rank[i] = pick(16) ? FINISHED + pick(2) : EXPIRED;
		count[rank[i]]++;
		if (rank[i] == EXPIRED)
			r.seen_s -= LEAP_S;
		else if (rank[i] == FINISHED)
			r.state = pick(2) ? DP_FLOW_ANSWERED : DP_FLOW_CLOSING;
		set.tag[i] = 2; /* real tags are odd */
		memcpy(set.way[i].value, &r, sizeof(r));
	}
	put("dp_young", at, &set);
	request(f, SYN, DP_R_DELIVERED_HOST);
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_young"), &at, &set), 0);
	for (unsigned int i = 0; i < DP_YOUNG_WAYS; i++) {
		if (set.tag[i] != tag)
			continue;
		replaced++;
		if (count[EXPIRED])
			assert_int_equal(rank[i], EXPIRED);
		else if (count[WAITING] <= DP_YOUNG_WAYS / 2)
			assert_int_equal(rank[i], FINISHED);
	}
	assert_int_equal(replaced, 1);
}

static uint32_t clock_s(const struct flow *established)
{
	struct dp_flow_rev_key key = rev_key(established);
	struct dp_flow_rev r;

	reply(established, ACK);
	assert_int_equal(bf_flow_get(b, true, true, &key, &r), 0);
	return r.seen_s;
}

static void test_young_when_a_set_is_full_then_the_least_valuable_goes(void **state)
{
	const struct flow first = {.port = 9000};

	begin(state, DP_HASH_5TUPLE);
	seed = setting("SEED", 1);
	establish(&first);
	for (uint16_t port = 10000; port < 10500; port++)
		check_young_eviction(&(struct flow){.port = port, .is_tcp = pick(2)},
				     clock_s(&first));
}

static void test_young_when_a_service_is_flooded_then_others_keep_their_requests(void **state)
{
	const uint16_t requests = 20, flood_end = 10000 + BF_YOUNG_SETS * DP_YOUNG_WAYS;

	begin(state, DP_HASH_5TUPLE);
	for (uint16_t port = 1; port <= requests; port++)
		request(&(struct flow){.port = port}, 0, DP_R_DELIVERED_HOST);
	for (uint16_t port = 10000; port < flood_end; port++)
		request(&(struct flow){.port = port, .service = 1}, 0, DP_R_DELIVERED_HOST);
	for (uint16_t port = 1; port <= requests; port++)
		reply(&(struct flow){.port = port}, 0);
}

static uint32_t set_of(const struct flow *f, enum dp_young_kind kind)
{
	struct dp_flow_fwd_key fwd = {
		.cport_be = htons(f->port), .vport_be = htons(80), .l4_proto = proto_of(f)};
	struct dp_flow_rev_key rev = rev_key(f);
	const void *key = kind == DP_YOUNG_FWD ? (void *)&fwd : &rev;
	uint32_t tag;

	bf_addr(BF_CLIENT4, fwd.client);
	bf_addr(vip_of[f->service], fwd.vip);
	return dp_young_place(dp_young_digest(BF_MARK, key), kind, BF_YOUNG_SETS, &tag);
}

/* One flow more than a set holds sends twice, in strict rotation. */
static void check_rotation(void **state, enum dp_young_kind kind, bool is_answered)
{
	enum { RIVALS = DP_YOUNG_WAYS + 1 };
	struct flow rival[RIVALS] = {{.port = 10000}};

	begin(state, DP_HASH_5TUPLE);
	for (unsigned int i = 1; i < RIVALS; i++) {
		rival[i].port = rival[i - 1].port + 1;
		while (set_of(&rival[i], kind) != set_of(&rival[0], kind))
			rival[i].port++;
	}
	for (unsigned int i = 0; i < 2 * RIVALS; i++) {
		request(&rival[i % RIVALS], 0, DP_R_DELIVERED_HOST);
		if (is_answered)
			reply(&rival[i % RIVALS], 0);
	}
	assert_int_equal(room().held, is_answered ? RIVALS : 0);
}

static void test_young_when_flows_rotate_in_a_set_then_answered_ones_are_assured(void **state)
{
	check_rotation(state, DP_YOUNG_REV, false);
	check_rotation(state, DP_YOUNG_REV, true);
	check_rotation(state, DP_YOUNG_FWD, false);
	check_rotation(state, DP_YOUNG_FWD, true);
}

/* Most flows lose both entries at first. The others become assured, which makes room. */
static void test_young_when_flows_rotate_in_an_overfull_table_then_all_are_assured(void **state)
{
	enum {
		CAPACITY = BF_YOUNG_SETS / 2 * DP_YOUNG_WAYS,
		RIVALS = CAPACITY * 3 / 2,
		ROUNDS = 8
	};

	begin(state, DP_HASH_5TUPLE);
	put("dp_room", 0, &(struct dp_room){.entries = BF_FLOWS_MAX});
	for (unsigned int i = 0; i < ROUNDS * RIVALS; i++) {
		const struct flow f = {.port = (uint16_t)(10000 + i % RIVALS)};

		request(&f, 0, DP_R_DELIVERED_HOST);
		reply(&f, 0);
	}
	assert_int_equal(room().held, RIVALS);
}

/* ---- single cases */

static void test_syn_when_full_and_edgefwd_is_stopped_then_served(void **state)
{
	struct flow f = {.is_tcp = true};

	begin(state, DP_HASH_5TUPLE);
	for (f.port = 10000; f.port < 10000 + FLOWS; f.port++)
		establish(&f);
	request(&f, SYN, DP_R_FLOW_TABLE_FULL);
	put("dp_beat", 0, &(struct dp_beat){.edgefwd_s = (uint64_t)-5}); /* before the boot */
	for (; f.port < 10000 + 2 * FLOWS; f.port++) {
		establish(&f);
		reply(&f, ACK);
	}
	for (f.port = 10000; f.port < 10000 + FLOWS; f.port++)
		assert_true(is_held(&f));
	assert_true(room().held < ENTRIES);
}

static void test_connection_when_its_client_has_vanished_then_expired(void **state)
{
	const struct flow idle = {.port = 10000, .is_tcp = true},
			  gone = {.port = 10001, .is_tcp = true};

	begin(state, DP_HASH_5TUPLE);
	establish(&idle);
	establish(&gone);
	leap(100);
	reply(&gone, ACK);
	sweep();
	assert_int_equal(room().expired, 0);
	leap(LEAP_S);
	sweep();
	assert_int_equal(room().expired, 1);
}

static void test_connection_when_a_window_update_is_unanswered_then_kept(void **state)
{
	const struct flow f = {.port = 10000, .is_tcp = true};

	begin(state, DP_HASH_5TUPLE);
	establish(&f);
	leap(5);
	reply(&f, ACK);
	leap(LEAP_S);
	sweep();
	assert_int_equal(room().expired, 0);
}

static void test_udp_when_its_reverse_entry_was_evicted_then_still_assured(void **state)
{
	const struct flow f = {.port = 10000};
	struct dp_flow_rev_key key = rev_key(&f);

	begin(state, DP_HASH_5TUPLE);
	request(&f, 0, DP_R_DELIVERED_HOST);
	reply(&f, 0);
	assert_int_equal(bf_flow_del(b, false, true, &key), 0);
	request(&f, 0, DP_R_DELIVERED_HOST);
	assert_true(is_held(&f));
}

static void test_sweep_when_notes_and_affinities_are_over_then_they_go(void **state)
{
	const struct flow f = {.port = 10000, .is_tcp = true};
	struct dp_flow_fwd_key key = {.vport_be = htons(80), .l4_proto = IPPROTO_UDP};
	struct dp_local other = bf_local(BF_SVC_HOST4);

	begin(state, DP_HASH_SOURCE);
	establish(&f);
	bf_addr(vip_of[0], key.vip);
	struct dp_flow_note note = {.away_idx = BF_NODE_V4, .seen_s = clock_s(&f)};

	assert_int_equal(bf_flow_put(b, true, false, &key, &note, BPF_ANY), 0);
	for (size_t want = 3; want >= 2; want--) {
		leap(LEAP_S);
		sweep();
		assert_int_equal(bf_flow_count(b, true, false), want);
	}
	other.use_count++;
	bf_set_local(b, BF_SVC_HOST4, &other);
	sweep();
	assert_int_equal(bf_flow_count(b, true, false) + bf_flow_count(b, true, true), 0);
}

static void test_move_when_tables_are_replaced_then_flows_serve_in_every_phase(void **state)
{
	const struct flow stays = {.port = 10000, .is_tcp = true},
			  ends = {.port = 10001, .is_tcp = true};

	begin(state, DP_HASH_5TUPLE);
	set_move(DP_MOVE_SHARED);
	establish(&stays);
	establish(&ends);
	assert_int_equal(bf_table_count(bf_map(b, "dp_fwd_prev")), 2);
	assert_int_equal(bf_table_count(bf_map(b, "dp_rev_prev")), 2);
	set_move(DP_MOVE_COPYING);
	reply(&stays, ACK);
	run_step(b, DP_COPY_FWD, "dp_fwd_prev");
	reply(&ends, RST | ACK);
	run_step(b, DP_COPY_REV, "dp_rev_prev");
	set_move(DP_MOVE_NONE);
	reply(&stays, ACK);
	assert_true(is_held(&stays) && !is_held(&ends));
	assert_int_equal(room().held, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_assured_when_random_traffic_then_as_the_model),
		cmocka_unit_test(test_young_when_a_set_is_full_then_the_least_valuable_goes),
		cmocka_unit_test(
			test_young_when_a_service_is_flooded_then_others_keep_their_requests),
		cmocka_unit_test(
			test_young_when_flows_rotate_in_a_set_then_answered_ones_are_assured),
		cmocka_unit_test(
			test_young_when_flows_rotate_in_an_overfull_table_then_all_are_assured),
		cmocka_unit_test(test_syn_when_full_and_edgefwd_is_stopped_then_served),
		cmocka_unit_test(test_connection_when_its_client_has_vanished_then_expired),
		cmocka_unit_test(test_connection_when_a_window_update_is_unanswered_then_kept),
		cmocka_unit_test(test_udp_when_its_reverse_entry_was_evicted_then_still_assured),
		cmocka_unit_test(test_sweep_when_notes_and_affinities_are_over_then_they_go),
		cmocka_unit_test(
			test_move_when_tables_are_replaced_then_flows_serve_in_every_phase),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
