/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What no service takes, where the VIP refuses it: the client is told or reset, and floods are not answered one by one. */
#include <arpa/inet.h>
#include <stdlib.h>

#include "tests/bpf/far_cells.h"

static void test_udp_when_refused_then_client_is_told(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 4; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in =
			packet(f, IPPROTO_UDP, (uint32_t[]){60, 100, 1400, 1500}[n / FARS]);
		struct bf_out out;

		in.pkt.dport = 9;
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_NO_SERVICE, "no such policy");
		set_vip_flags(b, f->vip, DP_VIP_REJECT);
		bf_run(b, BF_XDP, &in, &out);
		bf_expect_reason(b, DP_R_XDP_PASS, "XDP leaves it to TC");
		assert_int_equal(out.retval, XDP_PASSES);
		assert_int_equal(out.meta_len, 0);
		expect_error(b, &in, DP_R_REJECTED, f->family == 4 ? 3 : 1, f->family == 4 ? 3 : 4,
			     0, f->vip);
		in.pkt.dport = f->port;
		if (n / FARS < 2) {
			bf_run(b, BF_PUB_IN, &in, &out);
			bf_expect_reason(b, DP_R_FORWARDED, "its service is served");
		}
		setup(state);
	}
}

static uint32_t tcp_word(const struct bf_out *out, size_t at)
{
	uint32_t word;

	memcpy(&word, out->seen.body + at, sizeof(word));
	return ntohl(word);
}

static void test_tcp_when_refused_then_reset(void **state)
{
	static const struct {
		uint8_t flags;
		uint16_t payload;
		uint32_t seq, ack; /* of the reset */
		uint8_t wanted;
	} rows[] = {
		{0x02, 0, 0, 1001, 0x14},   {0x02, 7, 0, 1008, 0x14}, {0x10, 0, 777, 0, 0x04},
		{0x18, 1400, 777, 0, 0x04}, {0x12, 0, 777, 0, 0x04},  {0x01, 3, 0, 1004, 0x14},
	};
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 6; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in = packet(f, IPPROTO_TCP, 100);
		size_t r = n / FARS;
		struct bf_out out;

		set_vip_flags(b, f->vip, DP_VIP_REJECT);
		in.pkt.dport = 9;
		in.pkt.tcp_flags = rows[r].flags;
		in.pkt.payload = rows[r].payload;
		in.pkt.seq = 1000;
		in.pkt.ack = 777;
		in.pkt.mss = r & 1 ? 1460 : 0;
		bf_run(b, BF_XDP, &in, &out);
		bf_expect_reason(b, DP_R_XDP_PASS, "XDP leaves it to TC");
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_REJECTED, f->vip);
		assert_int_equal(out.retval, ACT_REDIRECT);
		assert_string_equal(out.seen.src, f->vip);
		assert_string_equal(out.seen.dst, in.pkt.src);
		assert_int_equal(out.seen.sport, 9);
		assert_int_equal(out.seen.dport, 40000);
		assert_int_equal(out.seen.payload, 0);
		assert_int_equal(out.seen.trailer, 0);
		assert_int_equal(out.seen.body_bytes, 20);
		assert_int_equal(tcp_word(&out, 4), rows[r].seq);
		assert_int_equal(tcp_word(&out, 8), rows[r].ack);
		assert_int_equal(out.seen.body[13], rows[r].wanted);
		in.pkt.tcp_flags |= 4;
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_NO_SERVICE, "a reset is not answered");
		assert_int_equal(out.retval, ACT_SHOT);
	}
}

static void expect_dropped(struct bf *b, const struct bf_in *in, const char *where)
{
	struct bf_out out;

	bf_run(b, BF_XDP, in, &out);
	bf_expect_reason(b, DP_R_NO_BACKEND, where);
	assert_int_equal(out.retval, XDP_DROPS);
	bf_run(b, BF_PUB_IN, in, &out);
	bf_expect_reason(b, DP_R_NO_BACKEND, where);
	assert_int_equal(out.retval, ACT_SHOT);
}

static void test_service_when_it_has_no_backend_then_only_new_flows_are_refused(void **state)
{
	static const uint8_t not_syn[] = {0x10, 0x18, 0x11, 0x01, 0x12, 0x04, 0x06};
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS; n++) {
		const struct far *f = &fars[n];
		struct bf_in udp = packet(f, IPPROTO_UDP, 100), tcp = packet(f, IPPROTO_TCP, 100);
		struct bf_out out;

		tcp.pkt.tcp_flags = 0x02;
		bf_set_backend(b, f->svc, DP_BE_DEAD, BF_NODE_V4);
		set_vip_flags(b, f->vip, DP_VIP_REJECT);
		expect_dropped(b, &udp, "a datagram during a failover");
		expect_dropped(b, &tcp, "a SYN during a failover");
		set_svc_flags(b, f->svc, DP_SVC_REJECT);
		bf_run(b, BF_XDP, &udp, &out);
		bf_expect_reason(b, DP_R_XDP_PASS, "XDP leaves a datagram to TC");
		expect_error(b, &udp, DP_R_REJECTED, f->family == 4 ? 3 : 1, f->family == 4 ? 3 : 4,
			     0, f->vip);
		bf_run(b, BF_XDP, &tcp, &out);
		bf_expect_reason(b, DP_R_XDP_PASS, "XDP leaves a SYN to TC");
		bf_run(b, BF_PUB_IN, &tcp, &out);
		bf_expect_reason(b, DP_R_REJECTED, f->vip);
		assert_int_equal(out.seen.body[13], 0x14);
		expect_limited(b, BF_XDP, &tcp, BF_RATE_REJECT, XDP_DROPS);
		expect_limited(b, BF_PUB_IN, &tcp, BF_RATE_ERROR, ACT_SHOT);
		bf_set_rate(b, BF_RATE_REJECT, 0);
		bf_set_rate(b, BF_RATE_ERROR, 0);
		for (size_t i = 0; i < sizeof(not_syn); i++) {
			tcp.pkt.tcp_flags = not_syn[i];
			expect_dropped(b, &tcp, "a segment that begins no connection");
		}
	}
}

static void test_refusal_when_flooded_then_limited(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	set_vip_flags(b, fars[0].vip, DP_VIP_REJECT);
	for (int i = 0; i < 2; i++) {
		struct bf_in in = packet(&fars[0], protos[i], 60);

		in.pkt.dport = 9;
		expect_limited(b, BF_XDP, &in, BF_RATE_REJECT, XDP_DROPS);
		expect_limited(b, BF_PUB_IN, &in, BF_RATE_ERROR, ACT_SHOT);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_udp_when_refused_then_client_is_told),
		T(test_tcp_when_refused_then_reset),
		T(test_service_when_it_has_no_backend_then_only_new_flows_are_refused),
		T(test_refusal_when_flooded_then_limited),
	};

	return cmocka_run_group_tests(tests, bare_setup, bf_group_teardown);
}
