/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* When the prober sends traffic through a relay. */
#include "tests/unit/edge/prober_lines.h"

static void test_bypass_when_a_tunnel_fails_then_the_peer_stays_reached(void **state)
{
	(void)state;
	for (uint32_t rtt_ms = 0; rtt_ms <= 300; rtt_ms += 75) {
		struct line *l = begin(2, true);

		l->facts.may_bypass = true;
		l->relay_idx = 7;
		l->rtt_ms = rtt_ms;
		run(3000);
		l->sent[DP_PING_BYPASS] = 0;
		run(30000);
		assert_int_equal(l->sent[DP_PING_BYPASS], 0);
		/* A tunnel that flaps does not get the traffic back. */
		for (int flap = 0; flap < 5; flap++) {
			l->loss_pct = 100;
			assert_int_equal(until_cut(l, true, 1500), NEVER);
			l->loss_pct = 0;
			run(BYPASS_STABLE_MS - 1000);
			assert_true(l->peer.bypass.is_used && l->peer.bypass.is_admitted);
		}
		run(2500);
		assert_false(l->peer.bypass.is_used);
		l->facts.may_bypass = false;
		run(120000);
		assert_true(l->peer.bypass.is_admitted);
		l->facts.may_bypass = true;
		run(60000);
		assert_false(l->peer.bypass.is_admitted);
	}
}

static void test_bypass_when_the_peer_was_dead_then_it_gets_time_for_its_way_back(void **state)
{
	(void)state;
	for (int was_dead = 0; was_dead < 2; was_dead++) {
		struct line *l = begin(2, true);

		l->loss_pct = 100;
		l->facts.is_dead = was_dead;
		run(10000);
		l->facts.is_dead = false;
		l->facts.may_bypass = true;
		l->relay_idx = 7;
		run(1000);
		assert_true(l->peer.bypass.is_used);
		assert_int_equal(l->peer.is_cut, was_dead);
		run(2100);
		assert_false(l->peer.is_cut);
	}
}

static void test_bypass_when_a_tunnel_is_lossy_then_only_through_a_clean_relay(void **state)
{
	(void)state;
	for (uint32_t rtt_ms = 0; rtt_ms <= 150; rtt_ms += 75) {
		struct line *l = begin(2, true);

		l->facts.may_bypass = true;
		l->relay_idx = 7;
		l->rtt_ms = rtt_ms;
		run(3000);
		l->loss_pct = l->relay_loss_pct = 40;
		run(10000);
		l->sent[DP_PING_BYPASS] = 0;
		run(20000);
		assert_true(l->peer.is_lossy);
		assert_in_range(l->sent[DP_PING_BYPASS], 20, 140);
		l->relay_loss_pct = 0;
		run(6000);
		for (int second = 0; second < 60; second++) {
			assert_true(l->peer.bypass.is_used && l->peer.bypass.is_admitted);
			assert_false(l->peer.is_lossy);
			run(1000);
		}
		l->relay_loss_pct = 40;
		run(8000);
		assert_true(l->peer.is_lossy);
		l->relay_loss_pct = 0;
		run(6000);
		assert_true(l->peer.bypass.is_used);
		l->loss_pct = 0;
		run(BYPASS_STABLE_MS + 6000);
		assert_false(l->peer.bypass.is_wanted);
	}
}

static void test_bypass_when_a_tunnel_is_narrow_then_only_through_a_wide_relay(void **state)
{
	struct line *l = begin(2, true);

	(void)state;
	net.mesh.device_mtu = 1420;
	l->facts.may_bypass = l->facts.is_mapped = true;
	l->relay_idx = 7;
	l->mtu = l->relay_mtu = 600;
	assert_int_equal(until_cut(l, true, 30000), NEVER);
	assert_true(l->peer.is_narrow && !l->peer.bypass.is_used);
	assert_in_range(l->sent[DP_PING_BYPASS], 20, 60);
	l->loss_pct = 100; /* a narrow relay is better than none */
	run(3000);
	assert_true(l->peer.bypass.is_used);
	l->loss_pct = 0;
	run(2 * BYPASS_STABLE_MS);
	l->relay_mtu = 1420;
	run(3000);
	for (int second = 0; second < 60; second++) {
		assert_true(l->peer.bypass.is_used && l->peer.bypass.is_admitted);
		assert_false(l->peer.is_narrow || l->peer.report.is_silent);
		run(1000);
	}
	l->relay_idx = 0;
	run(10000);
	assert_true(l->peer.is_narrow && !l->peer.is_cut);
	l->relay_idx = 8;
	run(3000);
	assert_true(l->peer.bypass.is_used);
	l->mtu = 1420;
	run(BYPASS_STABLE_MS + 2000);
	assert_false(l->peer.bypass.is_wanted || l->peer.is_narrow);
}

static void test_bypass_when_edged_restarts_then_it_stays_until_the_repair(void **state)
{
	static const struct {
		uint32_t loss_pct, mtu, relay_mtu;
	} row[] = {{100, 1420, 1420}, {100, 1420, 600}, {40, 1420, 1420}, {0, 600, 1420}};

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++)
		for (uint32_t rtt_ms = 0; rtt_ms <= 150; rtt_ms += 75) {
			struct line *l = begin(2, true);
			uint16_t entry;

			net.mesh.device_mtu = 1420;
			l->facts.may_bypass = l->facts.is_mapped = true;
			l->relay_idx = 7;
			l->rtt_ms = rtt_ms;
			l->loss_pct = row[i].loss_pct;
			l->mtu = row[i].mtu;
			l->relay_mtu = row[i].relay_mtu;
			run(30000);
			entry = bypass_entry(&l->peer.bypass);
			l->peer = (struct prober_peer)PROBER_PEER_INIT;
			bypass_adopt(&l->peer.bypass, entry);
			for (uint32_t t = 0; t < 60000; t += TICK_MS, tick())
				if (!l->peer.bypass.is_used || !l->peer.bypass.is_admitted)
					fail_msg("row %zu: the bypass ends after %u ms", i, t);
			l->loss_pct = 0;
			l->mtu = 1420;
			run(2 * BYPASS_STABLE_MS);
			assert_false(l->peer.bypass.is_used);
		}
}

static void test_bypass_when_its_relay_fails_then_another_or_cut(void **state)
{
	struct line *l = begin(2, true);

	(void)state;
	l->relay_idx = 7;
	l->loss_pct = 100;
	run(3000);
	assert_true(l->peer.is_cut); /* the peer's edged is not alive */
	l->facts.may_bypass = true;
	assert_in_range(until_cut(l, false, 3000), 0, 600);
	run(1000);
	l->relay_idx = 8;
	assert_int_equal(until_cut(l, true, 3000), NEVER);
	assert_int_equal(l->peer.bypass.relay_idx, 8);
	l->relay_idx = 0;
	assert_in_range(until_cut(l, true, 3000), 0, 900);
}

/* With summaries, a worker of a mesh with one edge has no other reason to ping that edge. */
static void
test_bypass_when_an_unwatched_peer_sends_through_a_relay_then_it_is_admitted(void **state)
{
	struct line *l = begin(2, false);

	(void)state;
	net.mesh.has_choice = l->facts.is_watched = false;
	l->facts.may_bypass = l->facts.has_heard = true;
	l->relay_idx = 7;
	l->loss_pct = 100;
	run(1000);
	assert_true(l->peer.bypass.is_admitted && l->peer.bypass.is_used);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_bypass_when_the_peer_was_dead_then_it_gets_time_for_its_way_back),
		cmocka_unit_test(test_bypass_when_a_tunnel_fails_then_the_peer_stays_reached),
		cmocka_unit_test(
			test_bypass_when_a_tunnel_is_lossy_then_only_through_a_clean_relay),
		cmocka_unit_test(
			test_bypass_when_a_tunnel_is_narrow_then_only_through_a_wide_relay),
		cmocka_unit_test(test_bypass_when_edged_restarts_then_it_stays_until_the_repair),
		cmocka_unit_test(test_bypass_when_its_relay_fails_then_another_or_cut),
		cmocka_unit_test(
			test_bypass_when_an_unwatched_peer_sends_through_a_relay_then_it_is_admitted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
