/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A backend keeps sending on a flow that the worker has given up. No such packet may leave with the backend's address. */
#include <netinet/ip_icmp.h>

#include "tests/bpf/search_cells.h"
#include "tests/bpf/sweep_steps.h"
#include "tests/lib/bpf_icmp.h"

#define PORT 40000
#define HOUR_S 3600

static void fail_backend(struct bf *b, const struct cell *c)
{
	set_svc_flags(b, svc_of(c), DP_SVC_FAIL_RESET);
	bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
	pass_time(b, 5);
}

static void test_segment_when_a_fault_has_ended_its_connection_then_dropped(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, PORT);

		fail_backend(b, c);
		expect_back(b, c, &in);
		assert_int_equal(bf_flow_count(b, true, true), 0);
		expect_reply(b, c, PORT, ACK, DP_R_REPLY_ORPHANED);
		pass_time(b, HOUR_S);
		expect_reply(b, c, PORT, FIN_ACK, DP_R_REPLY_ORPHANED);
		/* The client can use the same port again. */
		bf_set_backend(b, svc_of(c), DP_BE_UP, BF_SELF);
		(void)establish(b, c, PORT);
	}
}

static void test_syn_ack_when_its_client_has_gone_elsewhere_then_dropped(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, PORT, SYN);

		expect_here(b, &in, DP_R_DELIVERED_HOST, name_of(c));
		fail_backend(b, c);
		expect_back(b, c, &in);
		expect_reply(b, c, PORT, SYN | ACK, DP_R_REPLY_ORPHANED);
		/* No kernel repeats a SYN-ACK for so long, so this one belongs to a direct client. */
		pass_time(b, HOUR_S);
		expect_reply(b, c, PORT, SYN | ACK, DP_R_PASS_NOT_OURS);
		expect_reply(b, c, PORT, ACK, DP_R_PASS_NOT_OURS);
	}
}

static void test_segment_when_its_connection_was_swept_then_dropped(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct dp_local l = bf_local(svc_of(c));

		(void)establish(b, c, PORT);
		l.use_count++;
		bf_set_local(b, svc_of(c), &l);
		run_step(b, DP_SWEEP_REV, "dp_rev");
		assert_int_equal(bf_flow_count(b, true, true), 0);
		expect_reply(b, c, PORT, FIN_ACK, DP_R_REPLY_ORPHANED);
	}
}

static void test_first_reply_when_its_udp_flow_has_moved_then_from_the_vip(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, PORT, 0);

		expect_here(b, &in, DP_R_DELIVERED_HOST, name_of(c));
		fail_backend(b, c);
		expect_back(b, c, &in);
		expect_reply(b, c, PORT, 0, DP_R_REPLY_ENCAP);
	}
}

static void test_busy_udp_flow_when_its_backend_fails_then_its_next_packet_moves(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, PORT);

		assert_int_equal(bf_flow_count(b, true, false), 1);
		bf_set_backend(b, svc_of(c), DP_BE_DEAD, BF_SELF);
		expect_here(b, &in, DP_R_DELIVERED_HOST, "the first packet of a new flow");
		assert_int_equal(bf_flow_count(b, true, false), 0);
	}
}

static void expect_fragments_dropped(struct bf *b, struct bf_in in, uint32_t reason)
{
	struct bf_out out;

	in.pkt.payload = 1400;
	in.pkt.frag_mtu = 1280;
	bf_run(b, BF_UP_OUT, &in, &out);
	bf_expect_reason(b, reason, "the first fragment");
	in.pkt.frag_no = 1;
	bf_run(b, BF_UP_OUT, &in, &out);
	bf_expect_reason(b, DP_R_REPLY_FRAGMENT, "the second fragment");
	assert_int_equal(out.retval, reason == DP_R_PROBE_ANSWER ? ACT_REDIRECT : ACT_SHOT);
}

/* Makes the programs expect the answer to a UDP probe. */
static struct dp_flow_rev_key note_probe(struct bf *b)
{
	struct dp_flow_rev_key key = {.cport_be = htons(DP_PATH_PROBE_PORT_LO),
				      .bport_be = htons(8080),
				      .l4_proto = IPPROTO_UDP};
	struct bf_in in = from_edge(cells, PORT, 0);
	struct dp_flow_fwd f;

	expect_here(b, &in, DP_R_DELIVERED_HOST, "a flow that shows the programs' clock");
	assert_int_equal(entry(b, &in, &f), 0);
	const uint32_t note[] = {f.slot, f.seen_s + HOUR_S};

	bf_addr(BF_CLIENT4, key.client);
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_path_probe"), &key, note, BPF_ANY), 0);
	return key;
}

static void test_fragments_when_they_answer_a_probe_then_dropped(void **state)
{
	struct bf *b = begin(state, cells);
	struct dp_flow_rev_key key = note_probe(b);

	expect_fragments_dropped(b, from_backend(cells, DP_PATH_PROBE_PORT_LO, 0),
				 DP_R_PROBE_ANSWER);
	assert_int_equal(bpf_map_delete_elem(bf_map(b, "dp_path_probe"), &key), 0);
}

static void test_errors_about_a_probe_are_dropped_but_a_lost_host_is_no_refusal(void **state)
{
	const struct pkt_spec probe = {.src = BF_CLIENT4,
				       .dst = "10.0.0.5",
				       .sport = DP_PATH_PROBE_PORT_LO,
				       .dport = 8080,
				       .l4_proto = IPPROTO_UDP};
	struct bf *b = begin(state, cells);
	struct dp_flow_rev_key key = note_probe(b);

	for (int is_port = 0; is_port < 2; is_port++) {
		struct icmp_spec error = {.type = ICMP_DEST_UNREACH,
					  .code = is_port ? ICMP_PORT_UNREACH : ICMP_HOST_UNREACH,
					  .quote = &probe};
		struct bf_in in = {.pkt = {.src = probe.dst, .dst = probe.src}};
		uint8_t msg[PKT_MAX];
		struct bf_out out;

		icmp_fill(&in.pkt, &error, msg);
		bf_run(b, BF_UP_OUT, &in, &out);
		bf_expect_reason(b, DP_R_PROBE_ANSWER, "an error");
		assert_int_equal(out.retval, ACT_REDIRECT); /* a drop would be a send error */
		assert_int_equal(bf_pulse(b, svc_of(cells)).signs[0][DP_SIGN_PROBE_REFUSED],
				 is_port);
	}
	assert_int_equal(bpf_map_delete_elem(bf_map(b, "dp_path_probe"), &key), 0);
}

static void test_fragments_when_their_first_is_orphaned_then_dropped(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, PORT);

		fail_backend(b, c);
		expect_back(b, c, &in);
		expect_fragments_dropped(b, from_backend(c, PORT, ACK), DP_R_REPLY_ORPHANED);
	}
}

/* All these backends have port 8080, so dp_bport names only one of them. */
static const struct target {
	const char *client, *vip, *backend, *neighbour;
	enum bf_prog in, out;
} targets[] = {
	{BF_CLIENT4, "192.0.2.12", "10.0.0.5", "10.0.0.6", BF_UP_IN, BF_UP_OUT},
	{BF_CLIENT6, "2001:db8::12", "2001:db8:1::5", "2001:db8:1::6", BF_UP_IN, BF_UP_OUT},
	{BF_CLIENT4, "192.0.2.13", "172.17.0.2", "172.17.0.3", BF_BR_OUT, BF_BR_IN},
	{BF_CLIENT6, "2001:db8::13", "fd17::2", "fd17::3", BF_BR_OUT, BF_BR_IN},
};
#define TARGETS (sizeof(targets) / sizeof(*targets))

static void send_syn(struct bf *b, const struct target *t, uint16_t port, bool is_direct)
{
	struct bf_in in = {.pkt = {.src = t->client,
				   .dst = is_direct ? t->backend : t->vip,
				   .sport = port,
				   .dport = is_direct ? 8080 : 80,
				   .l4_proto = IPPROTO_TCP,
				   .tcp_flags = SYN}};
	struct bf_out out;

	bf_run(b, is_direct ? t->in : BF_PUB_IN, &in, &out);
}

static void expect_answer(struct bf *b, struct target t, uint16_t port, uint8_t tcp_flags,
			  uint32_t reason)
{
	struct bf_in in = from_backend(&cells[1], port, tcp_flags);
	struct bf_out out;

	in.pkt.src = t.backend;
	in.pkt.dst = t.client;
	bf_forget_reasons(b);
	bf_run(b, t.out, &in, &out);
	bf_expect_reason(b, reason, t.backend);
}

/* Evicts the handshake of PORT. */
static struct bf *flood(void **state, const struct target *t)
{
	struct bf *b = begin(state, cells);

	send_syn(b, t, PORT, false);
	expect_answer(b, *t, PORT + 1, SYN | ACK, DP_R_PASS_NOT_OURS);
	for (uint32_t port = 1; port <= 2 * BF_YOUNG_SETS * DP_YOUNG_WAYS; port++)
		send_syn(b, t, (uint16_t)port, false);
	return b;
}

static void test_syn_ack_when_a_flood_has_evicted_its_flow_then_only_direct_ones_pass(void **state)
{
	for (const struct target *t = targets; t < targets + TARGETS; t++) {
		struct target neighbour = *t, routed = *t;
		struct bf *b = flood(state, t);

		expect_answer(b, *t, PORT, SYN | ACK, DP_R_REPLY_ORPHANED);
		expect_answer(b, *t, PORT + 1, ACK, DP_R_PASS_NOT_OURS);
		neighbour.backend = t->neighbour;
		expect_answer(b, neighbour, PORT + 1, SYN | ACK, DP_R_PASS_NOT_OURS);
		send_syn(b, &targets[t == targets], PORT + 2, false); /* changes dp_bport */
		send_syn(b, t, PORT + 1, true);
		expect_answer(b, *t, PORT + 1, SYN | ACK, DP_R_PASS_NOT_OURS);
		routed.out = BF_UP_OUT;
		expect_answer(b, routed, PORT + 1, SYN | ACK, DP_R_PASS_NOT_OURS);
		send_syn(b, t, PORT, false);
		expect_answer(b, *t, PORT, SYN | ACK, DP_R_REPLY_LOCAL);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_fragments_when_they_answer_a_probe_then_dropped),
		cmocka_unit_test(
			test_errors_about_a_probe_are_dropped_but_a_lost_host_is_no_refusal),
		cmocka_unit_test(test_fragments_when_their_first_is_orphaned_then_dropped),
		cmocka_unit_test(
			test_syn_ack_when_a_flood_has_evicted_its_flow_then_only_direct_ones_pass),
		cmocka_unit_test(test_segment_when_a_fault_has_ended_its_connection_then_dropped),
		cmocka_unit_test(test_syn_ack_when_its_client_has_gone_elsewhere_then_dropped),
		cmocka_unit_test(test_segment_when_its_connection_was_swept_then_dropped),
		cmocka_unit_test(test_first_reply_when_its_udp_flow_has_moved_then_from_the_vip),
		cmocka_unit_test(
			test_busy_udp_flow_when_its_backend_fails_then_its_next_packet_moves),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
