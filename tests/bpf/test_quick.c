/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A packet that changes no state takes a short cut, with the same bytes, verdict, mark and counters as any other. */
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "tests/lib/bpf_fixture.h"
#include "tests/lib/bpf_flows.h"

static const struct way {
	enum bf_prog hook; /* that replies pass */
	int family;
	uint32_t svc;
	const char *vip;
	uint16_t port;
	const char *backend;
	uint16_t bport;
} ways[] = {
	{BF_UP_OUT, 4, BF_SVC_HOST4, "192.0.2.12", 80, "10.0.0.5", 8080},
	{BF_UP_OUT, 6, BF_SVC_HOST6, "2001:db8::12", 80, "2001:db8:1::5", 8080},
	{BF_MESH_OUT, 4, BF_SVC_HOSTRANGE4, "192.0.2.12", 6200, "10.0.0.5", 7200},
	{BF_MESH_OUT, 6, BF_SVC_HOSTRANGE6, "2001:db8::12", 6200, "2001:db8:1::5", 7200},
	{BF_BR_IN, 4, BF_SVC_BRIDGE4, "192.0.2.13", 80, "172.17.0.2", 8080},
	{BF_BR_IN, 6, BF_SVC_BRIDGE6, "2001:db8::13", 80, "fd17::2", 8080},
};
#define WAYS (sizeof(ways) / sizeof(*ways))

/* What may differ in an ordinary packet. Merged ones: test_live_gro, for a test run has none of TCP. */
static const struct kind {
	const char *name;
	uint8_t l4_proto, tcp_flags;
	uint16_t payload;
	bool is_df, is_udp_csum_zero;
} kinds[] = {
	{.name = "UDP", .l4_proto = IPPROTO_UDP, .payload = 200, .is_df = true},
	{.name = "UDP, odd", .l4_proto = IPPROTO_UDP, .payload = 33},
	{.name = "UDP, empty", .l4_proto = IPPROTO_UDP},
	{.name = "UDP, no checksum",
	 .l4_proto = IPPROTO_UDP,
	 .payload = 20,
	 .is_udp_csum_zero = true},
	{.name = "TCP", .l4_proto = IPPROTO_TCP, .tcp_flags = 0x18, .payload = 501},
	{.name = "TCP, ack", .l4_proto = IPPROTO_TCP, .tcp_flags = 0x10},
	{.name = "TCP, full", .l4_proto = IPPROTO_TCP, .tcp_flags = 0x10, .payload = 1400},
};
#define KINDS (sizeof(kinds) / sizeof(*kinds))

/* What a run leaves behind besides the packet. */
struct left {
	uint64_t reason[DP_REASON_SLOTS];
	uint64_t svc, backend;
	struct dp_pulse pulse;
};

static struct bf_in request(const struct way *w, const struct kind *k, int outer)
{
	return (struct bf_in){.pkt = {.src = w->family == 4 ? BF_CLIENT4 : BF_CLIENT6,
				      .dst = w->vip,
				      .sport = 40000,
				      .dport = w->port,
				      .l4_proto = k->l4_proto,
				      .tcp_flags = k->tcp_flags,
				      .payload = k->payload,
				      .is_df = k->is_df,
				      .is_udp_csum_zero = k->is_udp_csum_zero,
				      .outer_src = outer == 4 ? "10.99.0.2" : "fd99::3",
				      .outer_dst = outer == 4 ? "10.99.0.1" : "fd99::1",
				      .gre_key = DP_GRE_KEY(0, DP_TOKEN(w->svc, BF_USE))}};
}

static struct bf_in answer(const struct way *w, const struct kind *k)
{
	struct bf_in in = request(w, k, 4);

	in.pkt.dst = in.pkt.src;
	in.pkt.src = w->backend;
	in.pkt.sport = w->bport;
	in.pkt.dport = 40000;
	in.pkt.outer_src = NULL;
	return in;
}

static void read_left(const struct bf *b, const struct way *w, struct left *l)
{
	bf_reasons(b, l->reason);
	l->svc = bf_stat_packets(b, "dp_svc_stat", w->svc);
	l->backend = bf_stat_packets(b, "dp_be_stat", w->svc);
	l->pulse = bf_pulse(b, w->svc);
}

static void clear_pulse(const struct bf *b, const struct way *w)
{
	const struct dp_pulse none = {0};

	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_pulse"), &w->svc, &none, BPF_ANY), 0);
}

struct touch {
	bool is_reply;
	uint32_t back_s, seen_s;
};

static bool touch_cb(void *arg, const void *key, void *value)
{
	struct touch *t = arg;
	uint32_t *at = t->is_reply ? &((struct dp_flow_rev *)value)->seen_s
				   : &((struct dp_flow_fwd *)value)->seen_s;

	(void)key;
	*at -= t->back_s;
	t->seen_s = *at;
	return t->back_s != 0;
}

/* When the one flow that there is was last touched, by the forward or the reply entry. `back_s` seconds are taken off. */
static uint32_t seen_s(const struct bf *b, bool is_reply, uint32_t back_s)
{
	struct touch t = {.is_reply = is_reply, .back_s = back_s};

	bf_flow_each(b, true, is_reply, touch_cb, &t);
	if (!t.seen_s)
		bf_flow_each(b, false, is_reply, touch_cb, &t);
	assert_int_not_equal(t.seen_s, 0);
	return t.seen_s;
}

static void expect_same(const struct bf_out *a, const struct bf_out *b, const char *where)
{
	if (a->retval != b->retval || a->mark != b->mark || a->len != b->len ||
	    memcmp(a->frame, b->frame, a->len) != 0)
		fail_msg("%s: another packet", where);
}

static void both_ways(struct bf *b, const struct way *w, enum bf_prog prog, const struct bf_in *in,
		      const char *where)
{
	const bool is_reply = prog != BF_MESH_IN;
	struct left before, at_long, at_quick;
	struct bf_out by_long, by_quick;
	uint32_t touched;

	touched = seen_s(b, is_reply, 1);
	clear_pulse(b, w);
	read_left(b, w, &before);
	bf_run(b, prog, in, &by_long);
	read_left(b, w, &at_long);
	assert_int_equal(at_long.svc - before.svc, is_reply ? 0 : 1);
	if (seen_s(b, is_reply, 0) == touched)
		fail_msg("%s: a flow that was silent for a second was not refreshed", where);
	do { /* a second may end meanwhile, and its first packet goes the long way */
		touched = seen_s(b, is_reply, 0);
		clear_pulse(b, w);
		read_left(b, w, &before);
		bf_run(b, prog, in, &by_quick);
		read_left(b, w, &at_quick);
	} while (seen_s(b, is_reply, 0) != touched);
	expect_same(&by_quick, &by_long, where);
	for (uint32_t i = 0; i < DP_REASON_SLOTS; i++)
		if (at_quick.reason[i] - before.reason[i] > 1 ||
		    (at_quick.reason[i] != before.reason[i] && at_long.reason[i] == 0))
			fail_msg("%s: reason %u", where, i);
	assert_int_equal(at_quick.svc - before.svc, is_reply ? 0 : 1);
	assert_int_equal(at_quick.backend - before.backend, at_quick.svc - before.svc);
	assert_int_equal(at_quick.pulse.signs[0][is_reply ? DP_SIGN_REPLY : DP_SIGN_REQUEST],
			 in->pkt.l4_proto == IPPROTO_UDP || in->pkt.payload);
	assert_memory_equal(at_quick.pulse.signs, at_long.pulse.signs, sizeof(at_long.pulse.signs));
}

/* A flow that goes on behind an answer: in the tables of the assured. */
static void assure(struct bf *b, const struct way *w, const struct kind *k, int outer)
{
	struct bf_in in = request(w, k, outer), back = answer(w, k);
	struct bf_out out;

	bf_run(b, BF_MESH_IN, &in, &out);
	bf_run(b, w->hook, &back, &out);
	bf_run(b, BF_MESH_IN, &in, &out);
	clear_pulse(b, w);
}

static void test_known_flow_when_quick_then_the_same(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS * KINDS * 4; i++) {
		const struct way *w = &ways[i / 4 / KINDS];
		const struct kind *k = &kinds[i / 4 % KINDS];
		int outer = i & 1 ? 6 : 4;
		struct bf_in in = request(w, k, outer);
		char where[96];

		/* Where there is no checksum, nobody asks for the card's sum. */
		if ((i & 2 && (!bf_can_complete(b) || k->is_udp_csum_zero)) ||
		    (w->family == 6 && k->is_udp_csum_zero))
			continue;
		snprintf(where, sizeof(where), "%s %s from an edge of IPv%d%s", w->vip, k->name,
			 outer, i & 2 ? ", summed up" : "");
		bf_setup(state);
		b->is_complete = i & 2;
		assure(b, w, k, outer);
		both_ways(b, w, BF_MESH_IN, &in, where);
		b->is_complete = false;
	}
}

struct begun {
	struct bf_out out;
	struct left left;
	struct dp_flow_fwd fwd;
	struct dp_flow_rev rev;
	size_t count;
};

static bool fwd_cb(void *arg, const void *key, void *value)
{
	struct begun *x = arg;

	(void)key;
	memcpy(&x->fwd, value, sizeof(x->fwd));
	x->fwd.seen_s = 0;
	x->count++;
	return false;
}

static bool rev_cb(void *arg, const void *key, void *value)
{
	struct begun *x = arg;

	(void)key;
	memcpy(&x->rev, value, sizeof(x->rev));
	x->rev.seen_s = 0;
	x->count++;
	return false;
}

static void first(struct bf *b, const struct way *w, const struct bf_in *in, struct begun *ret)
{
	memset(ret, 0, sizeof(*ret));
	bf_setup((void **)&b);
	clear_pulse(b, w);
	bf_run(b, BF_MESH_IN, in, &ret->out);
	read_left(b, w, &ret->left);
	/* Times differ between runs. */
	memset(&ret->left.pulse, 0, offsetof(struct dp_pulse, outcomes));
	for (size_t i = 0; i < DP_SAMPLE_KINDS; i++)
		ret->left.pulse.asked[i].at = !!ret->left.pulse.asked[i].at;
	ret->left.pulse.latest[0].requested.at = !!ret->left.pulse.latest[0].requested.at;
	for (size_t i = 0; i < DP_RECEIPTS; i++)
		ret->left.pulse.receipt[i].start_us = ret->left.pulse.receipt_stamp[i] = 0;
	bf_flow_each(b, false, false, fwd_cb, ret);
	bf_flow_each(b, false, true, rev_cb, ret);
}

/* With a word that names a node which nobody knows, a flow's first packet goes the long way. */
static void test_first_packet_when_quick_then_the_same(void **state)
{
	static const struct kind more[] = {
		{.name = "SYN", .l4_proto = IPPROTO_TCP, .tcp_flags = 0x02},
		{.name = "SYN, ECN", .l4_proto = IPPROTO_TCP, .tcp_flags = 0xc2},
		{.name = "SYN, ACK", .l4_proto = IPPROTO_TCP, .tcp_flags = 0x12},
	};
	const size_t all = KINDS + sizeof(more) / sizeof(*more);
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS * all * 2; i++) {
		const struct way *w = &ways[i / 2 / all];
		size_t at = i / 2 % all;
		const struct kind *k = at < KINDS ? &kinds[at] : &more[at - KINDS];
		int outer = i & 1 ? 6 : 4;
		struct bf_in in = request(w, k, outer);
		struct begun by_long, by_quick;
		char where[96];

		if (w->family == 6 && k->is_udp_csum_zero)
			continue;
		snprintf(where, sizeof(where), "%s %s from an edge of IPv%d", w->vip, k->name,
			 outer);
		in.pkt.mss = k->tcp_flags & 2 ? 1460 : 0;
		in.pkt.gre_seq = 77777;
		first(b, w, &in, &by_long);
		in.pkt.gre_seq = 0;
		first(b, w, &in, &by_quick);
		expect_same(&by_quick.out, &by_long.out, where);
		if (by_quick.count != 2 ||
		    memcmp(&by_quick.left, &by_long.left, sizeof(by_long.left)) != 0 ||
		    memcmp(&by_quick.fwd, &by_long.fwd, sizeof(by_long.fwd)) != 0 ||
		    memcmp(&by_quick.rev, &by_long.rev, sizeof(by_long.rev)) != 0)
			fail_msg("%s: other entries or counters", where);
	}
}

static void test_reply_when_quick_then_the_same(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS * KINDS * 2; i++) {
		const struct way *w = &ways[i / 2 / KINDS];
		const struct kind *k = &kinds[i / 2 % KINDS];
		int outer = i & 1 ? 6 : 4;
		struct bf_in back = answer(w, k);
		char where[96];

		if (w->family == 6 && k->is_udp_csum_zero)
			continue;
		snprintf(where, sizeof(where), "%s %s to an edge of IPv%d", w->vip, k->name, outer);
		bf_setup(state);
		assure(b, w, k, outer);
		both_ways(b, w, w->hook, &back, where);
	}
}

/* A client's packet towards a backend elsewhere. Rows that remember a previous owner make it go the long way; a dead one adds
 * no word to the packet. */
static void remember(const struct bf *b, uint32_t svc, uint32_t prev)
{
	for (uint32_t i = 0; i < 251; i++) {
		uint32_t at = bf_row_of(svc) + i;
		struct dp_row row;

		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_rows"), &at, &row), 0);
		row.prev = prev;
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_rows"), &at, &row, BPF_ANY), 0);
	}
}

static const struct way remote[] = {
	{BF_PUB_IN, 4, BF_SVC_EXACT4, "192.0.2.10", 53, NULL, 0},
	{BF_PUB_IN, 6, BF_SVC_EXACT6, "2001:db8::10", 53, NULL, 0},
	{BF_PUB_IN, 4, BF_SVC_RANGE4, "192.0.2.11", 5123, NULL, 0},
	{BF_PUB_IN, 6, BF_SVC_RANGE6, "2001:db8::11", 5123, NULL, 0},
};
#define REMOTE (sizeof(remote) / sizeof(*remote))
#define NOBODY 60u /* a backend index that is not in use */

static void test_client_when_quick_then_the_same(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < REMOTE * KINDS * 4; i++) {
		const struct way *w = &remote[i / 4 / KINDS];
		const struct kind *k = &kinds[i / 4 % KINDS];
		struct bf_in in = request(w, k, 4);
		struct bf_out by_long, by_quick;
		char where[96];

		if (w->family == 6 && k->is_udp_csum_zero)
			continue;
		snprintf(where, sizeof(where), "%s %s%s%s", w->vip, k->name,
			 i & 1 ? ", padded" : "", i & 2 ? ", summed up" : "");
		in.pkt.outer_src = NULL;
		in.pkt.padding = i & 1 ? 6 : 0;
		in.pkt.payload = k->payload > 1000 ? 1000 : k->payload;
		/* Where padding is cut off, the kernel forgets the card's sum. */
		if (i & 2 && (i & 1 || !bf_can_complete(b) || k->is_udp_csum_zero))
			continue;
		bf_setup(state);
		b->is_complete = i & 2;
		remember(b, w->svc, NOBODY);
		bf_run(b, BF_PUB_IN, &in, &by_long);
		bf_expect_reason(b, DP_R_FORWARDED, where);
		remember(b, w->svc, 0);
		bf_run(b, BF_PUB_IN, &in, &by_quick);
		b->is_complete = false;
		bf_expect_reason(b, DP_R_FORWARDED, where);
		expect_same(&by_quick, &by_long, where);
		assert_int_equal(by_quick.mark, BF_MARK);
		assert_int_equal(bf_stat_packets(b, "dp_svc_stat", w->svc), 2);
		assert_int_equal(bf_stat_packets(b, "dp_be_stat", w->svc), 2);
	}
}

/* A worker's reply, at the edge. A sequence word means nothing there. */
static void test_reply_to_client_when_quick_then_the_same(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < REMOTE * KINDS * 2; i++) {
		const struct way *w = &remote[i / 2 / KINDS];
		const struct kind *k = &kinds[i / 2 % KINDS];
		struct bf_in in = request(w, k, i & 1 ? 6 : 4);
		struct bf_out by_long, by_quick;
		char where[96];

		if (w->family == 6 && k->is_udp_csum_zero)
			continue;
		snprintf(where, sizeof(where), "%s %s over IPv%d", w->vip, k->name, i & 1 ? 6 : 4);
		in.pkt.dst = in.pkt.src;
		in.pkt.src = w->vip;
		in.pkt.sport = w->port;
		in.pkt.dport = 40000;
		in.pkt.gre_key = DP_GRE_KEY(DP_GRE_F_REPLY, 0);
		in.mark = 99;
		in.pkt.gre_seq = 7;
		bf_run(b, BF_MESH_IN, &in, &by_long);
		bf_expect_reason(b, DP_R_REPLY_OUT, where);
		in.pkt.gre_seq = 0;
		bf_run(b, BF_MESH_IN, &in, &by_quick);
		bf_expect_reason(b, DP_R_REPLY_OUT, where);
		expect_same(&by_quick, &by_long, where);
		assert_int_equal(by_quick.mark, 0);
	}
}

/* Half of the rows are ours: who draws twice keeps a quarter of the packets. */
static void test_packets_that_stand_alone_when_a_backend_is_here_then_it_has_its_share(void **state)
{
	const uint32_t svc_idx = BF_SVC_HOST4, runs = 2000;
	struct bf_in in = {.pkt = {.src = BF_CLIENT4,
				   .dst = "192.0.2.12",
				   .sport = 40000,
				   .dport = 80,
				   .l4_proto = IPPROTO_UDP,
				   .payload = 20}};
	struct bf *b = *state;
	struct dp_svc svc;
	struct bf_out out;

	bf_need(b);
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_svc"), &svc_idx, &svc), 0);
	svc.hash = DP_HASH_PACKET;
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_svc"), &svc_idx, &svc, BPF_ANY), 0);
	for (uint32_t i = 0; i < 251; i++) {
		struct dp_row row = {.owner = i & 1 ? BF_SVC_HOST4 : BF_SVC_EXACT4};
		uint32_t at = bf_row_of(svc_idx) + i;

		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_rows"), &at, &row, 0), 0);
	}
	bf_forget_reasons(b);
	for (uint32_t i = 0; i < runs; i++)
		bf_run(b, BF_PUB_IN, &in, &out);
	/* Ten standard deviations on either side. */
	assert_in_range(bf_reason(b, DP_R_FORWARDED), runs / 2 - 224, runs / 2 + 224);
}

/* The kernel copies a packet that somebody else holds (a sniffer) before a program that writes into it by itself, and loses what XDP
 * has put in front of it: the tunnel's key, on a fabric. Such a program begins with a look at skb->cloned. */
static void test_programs_when_on_a_fabric_then_no_copy_before_they_run(void **state)
{
	static const enum bf_prog progs[] = {BF_MESH_IN, BF_ONE_IN};
	struct bpf_insn first[4];
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < sizeof(progs) / sizeof(progs[0]); i++) {
		struct bpf_prog_info info = {.xlated_prog_insns = (uintptr_t)first,
					     .xlated_prog_len = sizeof(first)};
		uint32_t len = sizeof(info);

		assert_int_equal(bpf_obj_get_info_by_fd(bf_program_fd(b, progs[i]), &info, &len),
				 0);
		assert_true(info.xlated_prog_insns != 0);
		assert_false(first[0].code == (BPF_LDX | BPF_MEM | BPF_B) &&
			     first[0].dst_reg == BPF_REG_6 && first[0].src_reg == BPF_REG_1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_known_flow_when_quick_then_the_same, bf_setup),
		cmocka_unit_test_setup(test_first_packet_when_quick_then_the_same, bf_setup),
		cmocka_unit_test_setup(test_reply_when_quick_then_the_same, bf_setup),
		cmocka_unit_test_setup(test_client_when_quick_then_the_same, bf_setup),
		cmocka_unit_test_setup(test_reply_to_client_when_quick_then_the_same, bf_setup),
		cmocka_unit_test_setup(
			test_packets_that_stand_alone_when_a_backend_is_here_then_it_has_its_share,
			bf_setup),
		cmocka_unit_test_setup(test_programs_when_on_a_fabric_then_no_copy_before_they_run,
				       bf_setup),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
