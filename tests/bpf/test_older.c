/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* An upgrade from an edgefwd that kept unassured flows in dp_fwd_new and dp_rev_new (bpf/worker/dp_young.h): what it began goes on, and while its
 * programs are there, they find what ours begin. */
#include <netinet/in.h>
#include <string.h>

#include "tests/lib/bpf_flows.h"

static const struct flow {
	const char *name;
	uint8_t l4_proto, first, answer; /* and TCP's flags */
} flows[] = {
	{"UDP", IPPROTO_UDP, 0, 0},
	{"TCP", IPPROTO_TCP, 0x02, 0x12},
};
#define FLOWS (sizeof(flows) / sizeof(flows[0]))

static struct bf_in question(const struct flow *f, enum bf_svc svc)
{
	return (struct bf_in){.pkt = {.src = BF_CLIENT4,
				      .dst = svc == BF_SVC_TWIN4 ? "192.0.2.14" : "192.0.2.12",
				      .sport = 40000,
				      .dport = 80,
				      .l4_proto = f->l4_proto,
				      .tcp_flags = f->first,
				      .outer_src = "10.99.0.2",
				      .outer_dst = "10.99.0.1",
				      .gre_key = DP_GRE_KEY(0, DP_TOKEN(svc, BF_USE))}};
}

static void ask(struct bf *b, const struct bf_in *in, struct bf_out *ret_out)
{
	bf_run(b, BF_MESH_IN, in, ret_out);
	bf_expect_reason(b, DP_R_DELIVERED_HOST, "question");
}

/* The backend answers who has that port; the client hears `vip`. */
static void answer(struct bf *b, const struct flow *f, uint16_t port, const char *vip)
{
	struct bf_in in = {.pkt = {.src = "10.0.0.5",
				   .dst = BF_CLIENT4,
				   .sport = 8080,
				   .dport = port,
				   .l4_proto = f->l4_proto,
				   .tcp_flags = f->answer}};
	struct bf_out out;

	bf_run(b, BF_UP_OUT, &in, &out);
	bf_expect_reason(b, DP_R_REPLY_ENCAP, f->name);
	assert_string_equal(out.seen.src, vip);
	assert_int_equal(out.seen.dport, 40000);
}

static int older(const struct bf *b, bool is_reply)
{
	return bf_map(b, is_reply ? "dp_rev_new" : "dp_fwd_new");
}

static size_t older_count(const struct bf *b)
{
	return bf_table_count(bf_map(b, "dp_fwd_new")) + bf_table_count(bf_map(b, "dp_rev_new"));
}

struct move {
	const struct bf *b;
	bool is_reply;
};

static bool move_cb(void *arg, const void *key, void *value)
{
	const struct move *m = arg;

	assert_int_equal(bpf_map_update_elem(older(m->b, m->is_reply), key, value, BPF_ANY), 0);
	return false;
}

/* As an older edgefwd would have left it. */
static void make_older(const struct bf *b)
{
	for (int is_reply = 0; is_reply < 2; is_reply++)
		bf_flow_each(b, false, is_reply, move_cb,
			     &(struct move){.b = b, .is_reply = is_reply});
	bf_flows_clear(b);
	assert_int_equal(older_count(b), 2);
}

static void setup_flags(struct bf *b, uint32_t flags)
{
	struct dp_host host = bf_host();

	host.flags = flags;
	bf_set_host(b, &host);
}

static int setup_with(void **state, uint32_t flags)
{
	struct bf *b = *state;

	for (int is_reply = 0; !b->load_rc && is_reply < 2; is_reply++)
		bf_table_clear(older(b, is_reply));
	bf_setup(state);
	if (!b->load_rc)
		setup_flags(b, flags);
	return 0;
}

static int setup(void **state)
{
	return setup_with(state, DP_HOST_YOUNG);
}

static void test_flow_when_an_older_edgefwd_began_it_then_goes_on(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < FLOWS; i++) {
		struct bf_in in = question(&flows[i], BF_SVC_HOST4);
		struct bf_out out;

		setup(state);
		ask(b, &in, &out);
		make_older(b);
		answer(b, &flows[i], 40000, "192.0.2.12");
		/* The client proves itself, or asks again: then it is a flow like any other. */
		in.pkt.tcp_flags = flows[i].first ? 0x10 : 0;
		in.pkt.ack = 1;
		ask(b, &in, &out);
		assert_int_equal(older_count(b), 0);
		assert_int_equal(bf_flow_count(b, true, false) + bf_flow_count(b, true, true), 2);
		answer(b, &flows[i], 40000, "192.0.2.12");
		assert_int_equal(bf_flow_count(b, false, false) + bf_flow_count(b, false, true), 0);
	}
}

/* Two VIPs of one backend, and a client that uses one port for both. */
static void test_flow_when_an_older_one_has_its_reply_key_then_another_port(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < FLOWS; i++) {
		struct bf_in in = question(&flows[i], BF_SVC_HOST4),
			     other = question(&flows[i], BF_SVC_TWIN4);
		struct bf_out out;

		setup(state);
		ask(b, &in, &out);
		make_older(b);
		ask(b, &other, &out);
		assert_int_not_equal(out.seen.sport, 40000);
		answer(b, &flows[i], out.seen.sport, "192.0.2.14");
		answer(b, &flows[i], 40000, "192.0.2.12");
	}
}

static void test_flow_when_older_programs_still_run_then_they_find_it(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < FLOWS; i++) {
		struct bf_in in = question(&flows[i], BF_SVC_HOST4),
			     other = question(&flows[i], BF_SVC_TWIN4);
		struct bf_out out;

		setup_with(state, 0);
		ask(b, &in, &out);
		assert_int_equal(older_count(b), 2);
		assert_int_equal(bf_flow_count(b, false, false) + bf_flow_count(b, false, true), 0);
		answer(b, &flows[i], 40000, "192.0.2.12");
		/* Back, and again: what our programs had is in the way of a new flow as well. */
		setup(state);
		ask(b, &in, &out);
		setup_flags(b, 0);
		ask(b, &other, &out);
		assert_int_not_equal(out.seen.sport, 40000);
		answer(b, &flows[i], out.seen.sport, "192.0.2.14");
		answer(b, &flows[i], 40000, "192.0.2.12");
	}
}

static void test_flow_when_a_day_has_passed_then_older_ones_count_no_more(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < FLOWS; i++) {
		struct bf_in in = question(&flows[i], BF_SVC_HOST4),
			     other = question(&flows[i], BF_SVC_TWIN4);
		struct bf_out out;

		setup(state);
		ask(b, &in, &out);
		make_older(b);
		setup_flags(b, DP_HOST_YOUNG | DP_HOST_NOT_OLDER);
		ask(b, &other, &out);
		assert_int_equal(out.seen.sport, 40000);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_flow_when_an_older_edgefwd_began_it_then_goes_on,
				       setup),
		cmocka_unit_test_setup(
			test_flow_when_an_older_one_has_its_reply_key_then_another_port, setup),
		cmocka_unit_test_setup(test_flow_when_older_programs_still_run_then_they_find_it,
				       setup),
		cmocka_unit_test_setup(
			test_flow_when_a_day_has_passed_then_older_ones_count_no_more, setup),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
