/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The prober on simulated lines, in virtual time. */
#include "tests/unit/edge/prober_lines.h"

static uint32_t until_site(const struct line *l, enum prober_site state, uint32_t limit_ms)
{
	for (uint32_t t = 0; t <= limit_ms; t += TICK_MS, tick())
		if (l->peer.site_state == state)
			return t;
	return NEVER;
}

static void test_pace_when_no_decision_depends_on_it_then_slow(void **state)
{
	static const struct {
		uint32_t peers;
		bool has_traffic, has_choice, is_partner;
		unsigned int pings; /* to one peer in 150 s */
	} row[] = {
		{1, false, true, false, 30},  {1, true, false, false, 300},
		{1, true, true, false, 1000}, {1, false, true, true, 1000},
		{50, false, true, false, 12}, {50, true, true, false, 1000},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		struct line *l = begin(row[i].peers, row[i].has_traffic);

		net.mesh.has_choice = row[i].has_choice;
		l->facts.is_partner = row[i].is_partner;
		memset(l->sent, 0, sizeof(l->sent));
		run(150000);
		assert_int_equal(l->sent[DP_PING_TUNNEL], row[i].pings);
		assert_int_equal(l->sent[DP_PING_BARE] + l->sent[DP_PING_SITE], 0);
	}
}

static void test_cut_when_a_busy_line_fails_then_soon_and_again_after_its_return(void **state)
{
	struct line *l = begin(1, true);

	(void)state;
	for (uint32_t round = 0; round < 3; round++) {
		l->loss_pct = 100;
		run(200);
		assert_true(l->peer.report.is_late);
		assert_in_range(until_cut(l, true, 1000), 250, 400);
		assert_int_equal(until_cut(l, false, 120000), NEVER);
		l->loss_pct = 0;
		assert_in_range(until_cut(l, false, 1000), 100, 300);
		run(1000 + round * TICK_MS);
	}
}

static void test_cut_when_a_handshake_has_held_pings_back_then_soon(void **state)
{
	(void)state;
	for (uint32_t working_ms = 200; working_ms < 30000; working_ms *= 2) {
		struct line *l = begin(1, false);

		l->loss_pct = 100;
		assert_in_range(until_cut(l, true, 6000), 0, 6000);
		l->loss_pct = 0;
		l->handshake_ms = net.now_ms + 5000;
		assert_in_range(until_cut(l, false, 6000), 5000, 5100);
		run(working_ms);
		l->loss_pct = 100;
		l->facts.has_sent = true;
		assert_in_range(until_cut(l, true, 20000), 450, 600);
	}
}

static void test_cut_when_traffic_starts_to_a_failed_idle_peer_then_soon(void **state)
{
	struct line *l = begin(50, false);

	(void)state;
	net.mesh.is_gossip_answered = true;
	l->loss_pct = 100;
	l->facts.has_sent = true;
	assert_in_range(until_cut(l, true, 1000), 450, 500);
}

static void test_cut_when_an_idle_peer_answers_at_any_moment_then_soon(void **state)
{
	(void)state;
	for (uint32_t phase_ms = 0; phase_ms < 15000; phase_ms += TICK_MS) {
		struct line *l = begin(2, true);

		net.mesh.is_gossip_answered = true;
		net.line[1].rtt_ms = 10;
		run(phase_ms);
		l->loss_pct = 100;
		assert_in_range(until_cut(l, true, 10000), 450, 600);
	}
}

static void test_cut_when_the_own_line_fails_then_idle_peers_follow(void **state)
{
	(void)state;
	begin(50, true);
	for (size_t i = 0; i < 50; i++)
		net.line[i].loss_pct = 100;
	run(700);
	for (size_t i = 0; i < 50; i++)
		assert_true(net.line[i].peer.is_cut);
}

static void test_cut_when_the_own_line_returns_then_dead_peers_follow_the_first(void **state)
{
	struct line *gone = begin(20, true) + 19;

	(void)state;
	for (size_t i = 0; i < 20; i++) {
		net.line[i].loss_pct = 100;
		net.line[i].facts.is_up = net.line[i].facts.has_sent = false;
	}
	run(16000);
	for (size_t i = 0; i < 19; i++)
		net.line[i].loss_pct = 0;
	prober_ask(&net.prober, &net.line[0].peer, net.now_ms);
	run(300);
	for (size_t i = 0; i < 19; i++)
		assert_false(net.line[i].peer.is_cut);
	run(3000);
	gone->sent[DP_PING_TUNNEL] = 0;
	run(10000);
	assert_in_range(gone->sent[DP_PING_TUNNEL], 1, 2);
}

static void test_cut_when_a_dead_peer_returns_then_it_gets_time_for_its_other_tunnels(void **state)
{
	(void)state;
	for (int was_alone = 0; was_alone < 2; was_alone++) {
		struct line *l = begin(2, true);

		l[0].loss_pct = 100;
		l[1].loss_pct = was_alone ? 100 : 0;
		l->facts.is_dead = true;
		run(10000);
		l[0].loss_pct = l[1].loss_pct = 0;
		l->facts.is_dead = false;
		assert_in_range(until_cut(l, false, 2000), was_alone ? 0 : 950,
				was_alone ? 400 : 1100);
	}
}

static void test_tried_when_a_peer_joins_then_after_its_verdict_and_a_pause(void **state)
{
	(void)state;
	for (int is_blocked = 0; is_blocked < 2; is_blocked++) {
		struct line *l = begin(2, true) + 1;

		l->peer = (struct prober_peer)PROBER_PEER_INIT;
		l->loss_pct = is_blocked ? 100 : 0;
		run(2900);
		assert_false(l->peer.is_tried);
		run(200);
		assert_true(l->peer.is_tried);
		assert_int_equal(l->peer.is_cut, is_blocked);
	}
}

static void test_cut_when_the_line_is_lossy_then_never(void **state)
{
	struct line *l = begin(1, true);

	(void)state;
	for (l->loss_pct = 10; l->loss_pct <= 60; l->loss_pct += 10)
		assert_int_equal(until_cut(l, true, 600000), NEVER);
	assert_in_range(l->peer.report.loss_pct, 45, 75);
	l->loss_pct = 100;
	assert_in_range(until_cut(l, true, 5000), 700, 1800);
}

static uint32_t until_lossy(const struct line *l, bool is_lossy, uint32_t limit_ms)
{
	for (uint32_t t = 0; t <= limit_ms; t += TICK_MS, tick())
		if (l->peer.is_lossy == is_lossy)
			return t;
	return NEVER;
}

static void test_lossy_when_the_loss_is_heavy_then_soon_and_until_it_ends(void **state)
{
	(void)state;
	for (unsigned int seed = 0; seed < 40; seed++) {
		struct line *l = begin(1, true);

		net.seed = seed;
		net.mesh.has_choice = seed % 2;
		l->loss_pct = 51; /* 30 % in each direction */
		assert_in_range(until_lossy(l, true, 20000), 500, 7000);
		l->facts.has_sent = false;
		assert_int_equal(until_lossy(l, false, 30000), NEVER);
		l->loss_pct = 0;
		assert_in_range(until_lossy(l, false, 20000), 3000, 5500);
	}
}

static void test_lossy_when_the_loss_is_light_or_the_line_pauses_then_never(void **state)
{
	struct line *l = begin(1, true);

	(void)state;
	for (uint32_t pause_ms = 100; pause_ms < 3000; pause_ms += 100) {
		l->loss_pct = 100;
		assert_int_equal(until_lossy(l, true, pause_ms), NEVER);
		l->loss_pct = 0;
		assert_int_equal(until_lossy(l, true, 3000), NEVER);
	}
	l->loss_pct = 2;
	assert_int_equal(until_lossy(l, true, 3600000), NEVER);
}

static void test_cut_when_a_queue_fills_then_never_and_the_timeout_follows(void **state)
{
	struct line *l = begin(1, true);

	(void)state;
	for (l->rtt_ms = 0; l->rtt_ms < 2500; l->rtt_ms += 100)
		assert_int_equal(until_cut(l, true, 100), NEVER);
	l->facts.has_sent = false;
	assert_int_equal(until_cut(l, true, 60000), NEVER);
	assert_in_range(l->peer.report.timeout_ms, 2500, 3500);
	l->rtt_ms = 0;
	run(60000);
	assert_in_range(l->peer.report.timeout_ms, 40, 50);
}

static void test_cut_when_traffic_arrives_then_later_but_a_one_way_line_is_found(void **state)
{
	struct line *l = begin(1, true);

	(void)state;
	net.mesh.has_choice = false;
	l->facts.has_heard = true;
	l->loss_pct = 100;
	prober_ask(&net.prober, &l->peer, net.now_ms + TICK_MS);
	assert_in_range(until_cut(l, true, 10000), 5000, 6000);
	assert_int_equal(l->lives, 1);
	prober_ask(&net.prober, &l->peer, net.now_ms);
	run(1000);
	assert_int_equal(l->lives, 1);
}

static void test_cut_when_this_process_was_frozen_then_no_peer_is_accused(void **state)
{
	struct line *l = begin(1, true);

	(void)state;
	l->loss_pct = 100;
	run(150);
	net.now_ms += 30000;
	l->loss_pct = 0;
	assert_int_equal(until_cut(l, true, 5000), NEVER);
}

static void test_cut_when_only_pings_are_filtered_here_then_reported_but_not_cut(void **state)
{
	struct line *l = begin(2, true);

	(void)state;
	net.mesh.is_gossip_answered = true;
	l[0].loss_pct = l[1].loss_pct = 100;
	for (int ms = 0; ms < 20000; ms += TICK_MS) {
		run(TICK_MS);
		assert_false(l->peer.is_cut);
		l[0].peer.lost_outside = l[1].peer.lost_outside = 0;
	}
	assert_true(l->peer.report.is_silent);
	l[1].loss_pct = 0;
	assert_in_range(until_cut(l, true, 20000), 0, 600);
}

static void test_cut_when_all_pings_are_lost_outside_then_despite_gossip(void **state)
{
	struct line *l = begin(2, true);

	(void)state;
	net.mesh.is_gossip_answered = true;
	l[0].loss_pct = l[1].loss_pct = 100;
	assert_in_range(until_cut(l, true, 20000), 1000, 1500);
}

static void test_form_when_only_bare_pings_pass_then_cut_unless_the_peer_is_old(void **state)
{
	struct line *l = begin(1, true);

	(void)state;
	net.mesh.is_gossip_answered = true;
	l->is_old = true;
	assert_int_equal(until_cut(l, true, 20000), NEVER);
	l->is_old = false;
	l->drops_gre = true;
	assert_in_range(until_cut(l, true, 20000), 450, 800);
	assert_int_equal(until_cut(l, false, 20000), NEVER);
}

static void test_answer_when_repeated_or_never_asked_for_then_ignored(void **state)
{
	struct path p = {0};
	struct path_stamp stamp = path_send(&p, 65530);

	(void)state;
	assert_false(path_answer(&p, (struct path_stamp){.seq = 2}, 65540));
	assert_true(path_answer(&p, stamp, 65549));
	assert_false(path_answer(&p, stamp, 66000));
	assert_int_equal(path_timeout_ms(&p), 65);
}

static void test_site_when_silent_or_lossy_then_unused_until_it_works(void **state)
{
	struct line *l = begin(1, true);

	(void)state;
	net.mesh.has_site = true;
	assert_in_range(until_site(l, PROBER_SITE_USED, 1000), 150, 250);
	assert_int_equal(l->peer.site_lease_s, 1);
	l->site_loss_pct = 100;
	assert_in_range(until_site(l, PROBER_SITE_SILENT, 1000), 450, 600);
	assert_int_equal(l->peer.site_lease_s, 0);
	l->site_loss_pct = 19;
	assert_in_range(until_site(l, PROBER_SITE_LOSSY, 10000), 0, 5000);
	assert_int_equal(until_site(l, PROBER_SITE_USED, 600000), NEVER);
	l->site_loss_pct = 0;
	assert_in_range(until_site(l, PROBER_SITE_USED, 60000), 0, 10000);
	l->loss_pct = 100;
	assert_int_equal(until_cut(l, true, 20000), NEVER);
}

static void test_site_when_the_tunnel_is_silent_then_used_even_if_idle_or_lossy(void **state)
{
	struct line *l = begin(50, false);

	(void)state;
	net.mesh.has_site = true;
	run(3000);
	assert_int_equal(l->peer.site_lease_s, 6);
	l->loss_pct = 100;
	run(30000);
	assert_int_equal(l->peer.site_lease_s, 101);
	l->facts.has_sent = true;
	l->site_loss_pct = 10;
	assert_int_equal(until_cut(l, true, 60000), NEVER);
	l->loss_pct = 0;
	assert_in_range(until_site(l, PROBER_SITE_LOSSY, 10000), 0, 10000);
}

static struct line *begin_mtu(uint32_t device_mtu, uint32_t mtu, bool has_traffic)
{
	struct line *l = begin(1, has_traffic);

	net.mesh.device_mtu = device_mtu;
	l->facts.is_mapped = true;
	l->facts.has_large = has_traffic;
	l->mtu = mtu;
	run(5000);
	return l;
}

static void test_mtu_when_the_path_changes_then_it_follows(void **state)
{
	(void)state;
	for (uint32_t mtu = DP_MTU_MIN; mtu < 8920; mtu += mtu < 1420 ? 7 : 501)
		for (uint32_t rtt_ms = 0; rtt_ms <= 200; rtt_ms += 200) {
			uint32_t top = mtu < 1420 ? 1420 : 8920;
			struct line *l = begin_mtu(top, top, true);

			assert_int_equal(l->peer.mtu.bytes, top);
			l->rtt_ms = rtt_ms;
			l->mtu = mtu;
			run(8000);
			assert_int_equal(l->peer.mtu.bytes, mtu / 16 * 16);
			l->mtu = top;
			run(3000);
			assert_int_equal(l->peer.mtu.bytes, top);
		}
}

/* Without has_large, the large packets are replies that are lost before this node sees them. */
static void test_mtu_when_it_shrinks_under_any_traffic_then_known_in_time(void **state)
{
	static const uint32_t mtus[] = {1232, DP_MTU_MIN, DP_MTU_MIN - DP_MTU_STEP, 512, 128};

	(void)state;
	for (size_t i = 0; i < sizeof(mtus) / sizeof(*mtus); i++)
		for (uint32_t phase_ms = 0; phase_ms < 4000; phase_ms += 250) {
			struct line *l = begin_mtu(1420, 1420, true);

			l->facts.has_large = false;
			l->rtt_ms = 200;
			run(phase_ms);
			l->mtu = mtus[i];
			run(9000);
			assert_int_equal(l->peer.mtu.bytes, mtus[i]);
			assert_int_equal(l->peer.is_narrow, mtus[i] < DP_MTU_MIN);
		}
}

static void test_narrow_when_the_avoided_line_is_repaired_then_it_ends(void **state)
{
	struct line *l = begin_mtu(1420, 1040, true);

	(void)state;
	l->facts.has_sent = false;
	for (uint32_t t = 0; t < 700000; t += TICK_MS, tick())
		assert_true(l->peer.is_narrow);
	l->mtu = 1420;
	run(5000);
	assert_false(l->peer.is_narrow);
}

static void test_mtu_when_the_line_is_lossy_or_out_then_it_stays(void **state)
{
	(void)state;
	for (uint32_t mtu = 1360; mtu <= 1420; mtu += 60)
		for (uint32_t loss_pct = 10; loss_pct <= 100; loss_pct += 10) {
			struct line *l = begin_mtu(1420, mtu, true);

			l->rtt_ms = loss_pct % 30 * 10;
			for (uint32_t t = 0; t < 3600000; t += TICK_MS, tick()) {
				l->loss_pct = t % 17000 < 12000 ? loss_pct : 0;
				assert_int_equal(l->peer.mtu.bytes, mtu);
			}
			l->loss_pct = 30;
			l->mtu = 1216;
			run(15000);
			assert_int_equal(l->peer.mtu.bytes, 1216);
		}
}

static void test_mtu_when_idle_then_few_pings_and_none_to_an_old_peer(void **state)
{
	struct line *l = begin_mtu(1420, 1420, false);

	(void)state;
	run(3600000);
	assert_int_equal(l->sent[DP_PING_SIZE], 7);
	net.mesh.device_mtu = 1380;
	tick();
	assert_int_equal(l->peer.mtu.bytes, 1380);
	l->is_old = true;
	run(3600000);
	assert_int_equal(l->peer.mtu.bytes, 0);
	assert_int_equal(l->sent[DP_PING_SIZE], 8);
}

static void test_offer_then_needs_traffic_and_agrees_only_while_the_peer_is_heard(void **state)
{
	struct line *l = begin(1, false);

	(void)state;
	l->facts.may_translate = true;
	run(10000);
	assert_int_equal(l->sent[DP_PING_XLAT], 0);
	l->facts.has_sent = true;
	run(10000);
	assert_int_equal(l->sent[DP_PING_XLAT], 9); /* a silent peer gets few */
	assert_int_equal(l->sent[DP_PING_XLAT_AGREED], 0);
	assert_true(l->peer.has_tunnel_form); /* although this line echoes the offers */
	l->facts.has_offered = true;
	tick();
	assert_int_equal(l->sent[DP_PING_XLAT_AGREED], 1);
	run(10000);
	assert_int_equal(l->sent[DP_PING_XLAT_AGREED], 41);
	l->facts.has_offered = false;
	run(600);
	assert_int_equal(l->sent[DP_PING_XLAT], 10);
	l->facts.may_translate = false;
	run(10000);
	assert_int_equal(l->sent[DP_PING_XLAT], 10);
}

static int count_prefix_checks(const struct line *l, int ticks)
{
	int count = 0;

	while (ticks--) {
		tick();
		count += l->peer.may_lack_prefix;
	}
	return count;
}

static void test_offer_when_unanswered_then_the_prefix_is_checked_less_and_less(void **state)
{
	struct line *l = begin(1, false);

	(void)state;
	l->facts.may_translate = l->facts.has_sent = l->facts.has_offered = true;
	assert_int_equal(count_prefix_checks(l, 1000), 0);
	l->facts.has_offered = false;
	assert_int_equal(count_prefix_checks(l, 60), 1);
	assert_int_equal(count_prefix_checks(l, 10000), 7);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_cut_when_all_pings_are_lost_outside_then_despite_gossip),
		cmocka_unit_test(
			test_offer_when_unanswered_then_the_prefix_is_checked_less_and_less),
		cmocka_unit_test(
			test_offer_then_needs_traffic_and_agrees_only_while_the_peer_is_heard),
		cmocka_unit_test(test_mtu_when_the_path_changes_then_it_follows),
		cmocka_unit_test(test_mtu_when_it_shrinks_under_any_traffic_then_known_in_time),
		cmocka_unit_test(test_narrow_when_the_avoided_line_is_repaired_then_it_ends),
		cmocka_unit_test(test_mtu_when_the_line_is_lossy_or_out_then_it_stays),
		cmocka_unit_test(test_mtu_when_idle_then_few_pings_and_none_to_an_old_peer),
		cmocka_unit_test(test_pace_when_no_decision_depends_on_it_then_slow),
		cmocka_unit_test(
			test_cut_when_a_busy_line_fails_then_soon_and_again_after_its_return),
		cmocka_unit_test(test_cut_when_a_handshake_has_held_pings_back_then_soon),
		cmocka_unit_test(test_cut_when_traffic_starts_to_a_failed_idle_peer_then_soon),
		cmocka_unit_test(test_cut_when_an_idle_peer_answers_at_any_moment_then_soon),
		cmocka_unit_test(test_cut_when_the_own_line_fails_then_idle_peers_follow),
		cmocka_unit_test(
			test_cut_when_the_own_line_returns_then_dead_peers_follow_the_first),
		cmocka_unit_test(
			test_cut_when_a_dead_peer_returns_then_it_gets_time_for_its_other_tunnels),
		cmocka_unit_test(test_tried_when_a_peer_joins_then_after_its_verdict_and_a_pause),
		cmocka_unit_test(test_cut_when_the_line_is_lossy_then_never),
		cmocka_unit_test(test_lossy_when_the_loss_is_heavy_then_soon_and_until_it_ends),
		cmocka_unit_test(test_lossy_when_the_loss_is_light_or_the_line_pauses_then_never),
		cmocka_unit_test(test_cut_when_a_queue_fills_then_never_and_the_timeout_follows),
		cmocka_unit_test(
			test_cut_when_traffic_arrives_then_later_but_a_one_way_line_is_found),
		cmocka_unit_test(test_cut_when_this_process_was_frozen_then_no_peer_is_accused),
		cmocka_unit_test(
			test_cut_when_only_pings_are_filtered_here_then_reported_but_not_cut),
		cmocka_unit_test(
			test_form_when_only_bare_pings_pass_then_cut_unless_the_peer_is_old),
		cmocka_unit_test(test_answer_when_repeated_or_never_asked_for_then_ignored),
		cmocka_unit_test(test_site_when_silent_or_lossy_then_unused_until_it_works),
		cmocka_unit_test(
			test_site_when_the_tunnel_is_silent_then_used_even_if_idle_or_lossy),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
