/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Errors and resets of our own on real hooks, about packets whose transport checksum was still to do. */
#include <stdlib.h>

#include "tests/bpf/far_cells.h"
#include "tests/lib/bpf_live.h"

static int live_limits(void **state)
{
	void *b = live.b;

	if (!live.skip && setup(&b))
		return -1;
	return live_setup(state);
}

/* The device has the answer's checksum to do; or the kernel dropped that duty when the packet was cut, as kernels do since
 * "bpf: Fix bpf_skb_change_tail wrt csum partial skbs". A kernel always does the same. */
static void expect_duty(uint32_t partial)
{
	static int is_kept = -1;

	if (is_kept < 0)
		is_kept = partial == 1;
	assert_int_equal(partial, is_kept);
}

/* As they come from a virtual machine: the transport checksum is still to do, and is done behind our back. */
static void test_error_when_checksum_was_still_to_do_then_right(void **state)
{
	live_need(*state);
	live.is_partial = true;
	for (size_t n = 0; n < FARS * 3; n++) {
		const struct far *f = &fars[n % FARS];
		bool is_refusal = n / FARS == 2;
		struct bf_in in = packet(f, protos[n / FARS & 1], is_refusal ? 100 : 1450);
		uint32_t partial = live.partial_seen;
		struct pkt_seen seen;
		struct icmp_seen icmp;
		const char *wrong;

		set_svc_flags(live.b, f->svc, 0);
		set_vip_flags(live.b, f->vip, DP_VIP_REJECT);
		if (is_refusal)
			in.pkt.dport = 9;
		live_send_frame(live.up, &in.pkt, LIVE_UP_MAC);
		live_recv_icmp_error(live.up, &seen, f->vip);
		expect_duty(live.partial_seen - partial);
		wrong = icmp_read(&seen, &icmp);
		if (wrong)
			fail_msg("%s: %s", f->vip, wrong);
		assert_string_equal(seen.src, f->vip);
		assert_string_equal(seen.dst, in.pkt.src);
		assert_int_equal(icmp.rest, is_refusal ? 0 : fits(f));
	}
}

static void test_reset_when_checksum_was_still_to_do_then_right(void **state)
{
	live_need(*state);
	for (size_t n = 0; n < FARS * 4; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in = packet(f, IPPROTO_TCP, n / FARS & 1 ? 100 : 61);
		uint32_t partial = live.partial_seen;
		struct pkt_seen seen;

		set_vip_flags(live.b, f->vip, DP_VIP_REJECT);
		live.is_partial = n / FARS / 2;
		in.pkt.dport = 9;
		in.pkt.tcp_flags = 2;
		live_send_frame(live.up, &in.pkt, LIVE_UP_MAC);
		live_recv_frame(live.up, &seen, f->vip);
		if (live.is_partial)
			expect_duty(live.partial_seen - partial);
		else
			assert_int_equal(live.partial_seen, partial);
		assert_string_equal(seen.src, f->vip);
		assert_int_equal(seen.sport, 9);
		assert_int_equal(seen.dport, 40000);
	}
}

#define L(f) cmocka_unit_test_setup(f, live_limits)
int main(void)
{
	const struct CMUnitTest tests[] = {
		L(test_error_when_checksum_was_still_to_do_then_right),
		L(test_reset_when_checksum_was_still_to_do_then_right),
	};

	return cmocka_run_group_tests(tests, live_group_setup, live_group_teardown);
}
