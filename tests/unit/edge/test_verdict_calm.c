/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Verdicts and routes together: junk, lulls and long polls fail no backend. */
#include "tests/unit/edge/failover_scene.h"

static void play_calm(const struct scene *s, const char *layout, long seed)
{
	struct stream real = s->is_replaced ? none : s->real;
	struct counts early, late;

	begin(s, layout, seed);
	early = world_run(20, real, s->other);
	late = world_run(35, real, s->other);
	if (early.faults || late.faults || 4 * early.to_spares > early.flows || late.to_spares)
		fail_msg("%s in %s, seed %ld: %u faults; %u and then %u flows went to spare "
			 "backends",
			 s->name, layout, seed, early.faults + late.faults, early.to_spares,
			 late.to_spares);
}

/* A path that loses large packets has this effect until the edges avoid it. */
static void test_a_short_lull_in_which_only_long_polls_arrive_is_no_fault(void **state)
{
	static const struct scene s = {
		"lull", REAL(24, 5), .other = {CLIENTS(12, 5), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		begin(&s, "Nn", seed);
		(void)world_run(30, s.real, s.other);
		world.has_narrow_path = true;
		assert_int_equal(world_run(5, s.real, s.other).faults, 0);
		world.has_narrow_path = false;
		assert_int_equal(world_run(5, s.real, s.other).faults, 0);
	}
}

/* A TCP flow is counted with its request, so the flow that counts beside a SYN may be an earlier one. */
static void test_a_served_client_is_no_witness_for_the_junk_around_it(void **state)
{
	const struct ip_addr client = client_address(1);
	const uint16_t tag = verdict_client_tag(&client);
	const struct verdict_traffic opens = {.tally[DP_TALLY_ASKED] = 1, .clients.asked = tag};
	struct verdict_traffic served = {.tally = {[DP_TALLY_ASKED] = 1, [DP_TALLY_SERVED] = 1},
					 .clients = {.asked = tag, .served = tag}};
	struct verdict_traffic junk = opens;
	struct verdict_history h = {0};
	struct verdict_port p = {.l4_proto = IPPROTO_TCP, .history = &h};
	uint64_t now_ms = 100000;

	(void)state;
	for (int i = 0; i < 100; i++)
		verdict_port_observe(&p, &served, now_ms += 100);
	served.clients.asked = 0;
	for (unsigned i = 1; i <= 100; i++) {
		const struct ip_addr stranger = client_address(2 + i % 8u);

		junk.clients.asked = verdict_client_tag(&stranger);
		verdict_port_observe(&p, i % 20 ? &junk : &opens, now_ms += 100);
		if (i % 20 == 0)
			verdict_port_observe(&p, &served, now_ms += 50);
		assert_false(p.share.is_witnessed);
	}
	assert_true(p.share.has_fallen);
}

/* Junk holds the places of a limit, which then admits few usual clients. They are all served. */
static void test_a_served_client_is_no_witness_for_the_flows_that_a_limit_turns_away(void **state)
{
	const struct ip_addr client = client_address(1);
	const uint16_t tag = verdict_client_tag(&client);
	const struct verdict_traffic served = {
		.tally = {[DP_TALLY_ASKED] = 1, [DP_TALLY_SERVED] = 1},
		.clients = {.asked = tag, .served = tag}};
	const struct verdict_traffic junk = {.tally[DP_TALLY_FAILED] = 1, .was_full = true};
	struct verdict_traffic served_amid_junk = served;
	struct verdict_history h = {0};
	struct verdict_port p = {.l4_proto = IPPROTO_TCP, .history = &h};
	uint64_t now_ms = 100000;

	(void)state;
	verdict_port_admits(&p, &client);
	for (int i = 0; i < 100; i++)
		verdict_port_observe(&p, &served, now_ms += 100);
	/* Only the last client of an observation is known, so two junk flows count as its own. */
	served_amid_junk.tally[DP_TALLY_ASKED] += 2;
	for (int i = 1; i <= 100; i++) {
		const struct verdict_traffic *t = i == 60 ? &served_amid_junk : &served;

		verdict_port_observe(&p, i % 10 ? &junk : t, now_ms += 100);
		assert_false(p.share.is_witnessed);
	}
	assert_true(p.share.has_fallen);
}

/* Junk takes all places of a limit at once, and again when its clients have given up. The limit turns its other flows away. */
static void play_junk_at_a_limit(struct verdict_port *p, int hidden_junk, bool turns_away)
{
	const struct ip_addr client = client_address(1), stranger = client_address(2);
	const uint16_t tag = verdict_client_tag(&client);
	const struct verdict_traffic served = {
		.sign[DP_SIGN_REPLY] = 1,
		.tally = {[DP_TALLY_ASKED] = 1, [DP_TALLY_SERVED] = 1},
		.clients = {.asked = tag, .served = tag}};
	const struct verdict_traffic junk = {.tally[DP_TALLY_ASKED] = 2,
					     .clients.asked = verdict_client_tag(&stranger)};
	const struct verdict_traffic refusal = {.has_turned_away = turns_away};
	struct verdict_traffic onset = served;
	uint64_t now_ms = 100000;

	onset.tally[DP_TALLY_ASKED] = (int16_t)(1 + hidden_junk);
	for (int i = 0; i < 100; i++)
		verdict_port_observe(p, &served, now_ms += 100);
	for (int round = 0; round < 3; round++) {
		verdict_port_observe(p, round ? &served : &onset, now_ms += 500);
		verdict_port_observe(p, &junk, now_ms += 100);
		for (int i = 0; i < 20; i++)
			verdict_port_observe(p, &refusal, now_ms += 100);
	}
}

static void test_one_burst_of_junk_between_two_usual_clients_is_no_loss(void **state)
{
	struct verdict_history h = {0};
	struct verdict_port p = {.l4_proto = IPPROTO_TCP, .history = &h};

	(void)state;
	play_junk_at_a_limit(&p, 3, false);
	assert_true(p.share.has_fallen);
	assert_false(p.share.is_witnessed);
}

static void test_flows_that_a_limit_turns_away_do_not_count_while_junk_holds_it(void **state)
{
	struct verdict_history h = {0};
	struct verdict_port p = {.l4_proto = IPPROTO_TCP, .history = &h};

	(void)state;
	play_junk_at_a_limit(&p, 0, true);
	assert_true(p.share.has_fallen);
	assert_in_range(p.share.asked, 1, 9); /* so many flows have begun since the junk came */
}

static void test_unanswered_flows_fail_no_backend_and_move_few_flows_briefly(void **state)
{
	static const char *const layouts[] = {"n", "nn", "ns", "nnf"};
	static const struct scene scenes[] = {
		{"the only client adds junk", REAL(20, 1), {CLIENTS(80, 1), JUNK}},
		{"one of the clients adds junk", REAL(10, 5), {CLIENTS(100, 1), JUNK}},
		{"one pinned client adds junk",
		 REAL(10, 20),
		 {CLIENTS(100, 1), JUNK},
		 .is_pinned = true},
		{"a flood beside one pinned client",
		 REAL(20, 1),
		 {STRANGERS(200, 150), JUNK},
		 .is_pinned = true},
		{"a forged flood", REAL(20, CROWD), {STRANGERS(400, CROWD), JUNK}},
		{"only strangers", REAL(10, 3), {STRANGERS(20, 20), JUNK}, .is_replaced = true},
		{"long polls begin",
		 REAL(20, 3),
		 {CLIENTS(20, 3), .bytes = BYTES, .delay_ms = 15000}},
		{"replies slow down",
		 REAL(20, 3),
		 {CLIENTS(20, 3), .bytes = BYTES, .delay_ms = 1500},
		 .is_replaced = true},
		{"only long polls", .other = {CLIENTS(20, 3), .bytes = BYTES, .delay_ms = 15000}},
		{"one-way", .other = {CLIENTS(20, 3), JUNK}},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(scenes) * COUNT(layouts); i++)
		for (long seed = 0; seed < seeds(); seed++)
			play_calm(&scenes[i / COUNT(layouts)], layouts[i % COUNT(layouts)], seed);
}

static void test_a_maintenance_page_does_not_replace_a_primary_that_serves_its_clients(void **state)
{
	static const struct scene scenes[] = {
		{"strangers add junk", REAL(20, 8), {STRANGERS(80, 8), JUNK}},
		{"the clients add junk", REAL(20, 8), {CLIENTS(80, 8), JUNK}},
		{"long polls begin",
		 REAL(20, 8),
		 {CLIENTS(60, 8), .bytes = BYTES, .delay_ms = 15000}},
	};

	(void)state;
	for (size_t i = 0; i < 2 * COUNT(scenes); i++)
		for (long seed = 0; seed < seeds(); seed++)
			play_calm(&scenes[i / 2], i % 2 ? "nm" : "nnm", seed);
}

/* The first flows of an idle candidate may all be short requests. */
static void test_a_lucky_candidate_rarely_turns_added_long_polls_into_a_loss(void **state)
{
	static const char *const layouts[] = {"nlf", "nf"};
	const struct stream real = {CLIENTS(20, 1), .bytes = BYTES},
			    polls = {CLIENTS(10, 1), .bytes = BYTES, .delay_ms = 15000},
			    fewer = {CLIENTS(11, 1), .bytes = BYTES},
			    added = {STRANGERS(20, 150), .bytes = BYTES, .delay_ms = 15000};
	const long runs = 100;
	long faulty = 0;

	(void)state;
	for (long i = 0; i < runs; i++) {
		world_begin(layouts[i % 2], false, i / 2);
		(void)world_run(12, real, polls);
		faulty += world_run(20, fewer, added).faults != 0;
	}
	assert_in_range(faulty, 0, runs / 20);
}

static void test_a_primary_whose_replies_take_3_s_keeps_its_clients(void **state)
{
	const struct scene s = {REAL(10, 8), {CLIENTS(10, 8), .bytes = BYTES, .delay_ms = 3000}};
	struct counts c;

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		begin(&s, "ns", seed);
		c = world_run(80, none, s.other);
		assert_in_range(c.to_spares, 0, c.flows / 10);
	}
}

/* Until their replies come, such polls look exactly like a loss. */
static void test_long_polls_that_replace_prompt_requests_are_no_fault_once_answered(void **state)
{
	static const char *const layouts[] = {"n", "nn", "ns", "nf", "nnf"};
	const struct scene before = {REAL(20, 12)};
	const struct stream real = {CLIENTS(4, 12), .bytes = BYTES},
			    polls = {CLIENTS(16, 12), .bytes = BYTES, .delay_ms = 8000};

	(void)state;
	for (size_t i = 0; i < COUNT(layouts); i++)
		for (long seed = 0; seed < seeds(); seed++) {
			struct counts c;

			begin(&before, layouts[i], seed);
			(void)world_run(18, real, polls);
			assert_int_equal(world.app->verdict.fault, FAULT_NONE);
			c = world_run(40, real, polls);
			assert_int_equal(c.faults, 0);
			assert_in_range(c.to_spares, 0, c.flows / 10);
		}
}

static void test_a_run_of_long_polls_is_no_fault_while_their_replies_come(void **state)
{
	static const char *const layouts[] = {"n", "nn", "ns"};
	const struct scene s = {REAL(1, 12), {CLIENTS(4, 12), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	for (long i = 0; i < 3 * seeds(); i++) {
		world_begin(layouts[i % 3], false, i);
		(void)world_run(25, s.real, s.other);
		assert_int_equal(world_run(150, s.real, s.other).faults, 0);
	}
}

static void test_earlier_long_polls_do_not_witness_the_junk_that_follows(void **state)
{
	const struct stream real = {CLIENTS(6, 8), .bytes = BYTES},
			    polls = {CLIENTS(3, 8), .bytes = BYTES, .delay_ms = 15000},
			    junk = {STRANGERS(20, 8), JUNK};

	(void)state;
	for (long seed = 0; seed < 16 * seeds(); seed++) {
		world_begin("n", false, seed);
		(void)world_run(8, real, polls);
		(void)world_run((unsigned)seed % 2, none, polls);
		if (world_run(5, none, junk).faults)
			fail_msg("seed %ld: the backend has a fault", seed);
	}
}

static void test_junk_that_has_ended_is_not_compared_with_the_clients_that_follow(void **state)
{
	const struct scene s = {REAL(2, 1), {STRANGERS(20, 8), JUNK}, .is_pinned = true};

	(void)state;
	for (long seed = 0; seed < 8 * seeds(); seed++) {
		begin(&s, "nnsf", seed);
		(void)world_run(5 + (unsigned)seed % 16, none, s.other);
		if (world_run(10, s.real, none).faults)
			fail_msg("seed %ld: a backend has a fault", seed);
	}
}

/* Moves the stream's addresses on until all of them are pinned to the backend. */
static struct stream pinned_to(size_t backend, struct stream s)
{
	for (unsigned i = 0; i < s.clients; i++)
		while (world_pinned_owner(s.first_client + i) != backend) {
			s.first_client++;
			i = 0;
		}
	return s;
}

static void test_pinned_junk_fails_no_backend_while_its_usual_clients_pause(void **state)
{
	const struct scene s = {REAL(20, 8), {STRANGERS(8, 3), JUNK}, .is_pinned = true};
	const struct stream one = {CLIENTS(3, 1), .bytes = BYTES};

	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		begin(&s, "nn", seed);
		assert_int_equal(world_run(50, pinned_to(1, one), pinned_to(0, s.other)).faults, 0);
	}
}

/* After a long pause of the usual clients, the junk of strangers cannot be told from a fault. */
static void test_pinned_junk_that_has_failed_a_backend_does_not_fail_its_heir(void **state)
{
	const struct scene s = {REAL(20, 8), {STRANGERS(20, 3), JUNK}, .is_pinned = true};
	const struct stream one = {CLIENTS(3, 1), .bytes = BYTES};

	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		struct stream real, junk, returning;

		begin(&s, "nnn", seed);
		real = pinned_to(1, one);
		returning = pinned_to(2, one);
		junk = pinned_to(0, s.other);
		for (int second = 0; !world_run(1, real, junk).ejections; second++)
			assert_true(second < 70);
		(void)world_run(10, returning, junk);
		assert_int_equal(world.app[2].verdict.fault, FAULT_NONE);
	}
}

static void test_a_hung_backend_with_only_new_pinned_clients_is_ejected(void **state)
{
	const struct scene s = {REAL(20, 8), {STRANGERS(8, 3), .bytes = BYTES}, .is_pinned = true};

	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		struct stream real;

		begin(&s, "Nn", seed);
		real = pinned_to(1, (struct stream){CLIENTS(3, 1), .bytes = BYTES});
		world_set_loss(1);
		assert_int_not_equal(world_run(65, real, pinned_to(0, s.other)).ejections, 0);
	}
}

static void test_junk_that_a_full_sibling_hands_over_is_no_fault(void **state)
{
	const struct scene s = {REAL(12, 1), {STRANGERS(200, 150), JUNK}, .has_chatter = true};

	(void)state;
	for (long seed = 0; seed < 4 * seeds(); seed++) {
		begin(&s, "nnn", seed);
		world.app[0].is_full = true;
		assert_int_equal(world_run(1, s.real, s.other).faults, 0);
		if (world_run(15, none, s.other).faults)
			fail_msg("seed %ld: a backend has a fault", seed);
	}
}

/* The UDP sessions of a failed backend arrive as new flows, and its heir cannot answer them. */
static void test_the_sessions_of_a_failed_backend_do_not_fail_its_heir(void **state)
{
	static const char *const layouts[] = {"Nsf", "Nnf"};
	const struct stream real = {CLIENTS(20, 8), .bytes = BYTES},
			    moved = {CLIENTS(100, 8), JUNK};

	(void)state;
	for (long i = 0; i < 2 * seeds(); i++) {
		world_begin(layouts[i % 2], false, i);
		world.has_sessions = true;
		(void)world_run(20, real, none);
		world_set_loss(1);
		for (int second = 1; !world_run(1, real, none).ejections; second++)
			assert_true(second < 10);
		if (world_run(5, real, moved).faults)
			fail_msg("%s, seed %ld: the heir has a fault", layouts[i % 2], i);
	}
}

static void test_chance_and_yielded_flows_rarely_make_added_flows_look_like_a_loss(void **state)
{
	static const struct {
		const char *layout;
		struct stream other;
		unsigned faults_max; /* of 100 runs */
	} rows[] = {
		{"nm", {CLIENTS(6, 8), JUNK}, 10},
		{"nm", {CLIENTS(3, 8), .bytes = BYTES, .delay_ms = 15000}, 2},
		{"nf", {CLIENTS(3, 8), .bytes = BYTES, .delay_ms = 15000}, 1},
		{"nl", {CLIENTS(3, 8), .bytes = BYTES, .delay_ms = 15000}, 2},
	};
	const struct stream real = {CLIENTS(6, 8), .bytes = BYTES};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		unsigned faults = 0;

		for (long seed = 0; seed < 100; seed++) {
			world_begin(rows[i].layout, false, seed);
			(void)world_run(8, real, none);
			faults += world_run(20, real, rows[i].other).faults;
		}
		assert_in_range(faults, 0, rows[i].faults_max);
	}
}

static void test_junk_of_the_usual_clients_rarely_leaves_them_on_a_maintenance_page(void **state)
{
	const struct scene s = {REAL(6, 8), {CLIENTS(6, 8), JUNK}};
	unsigned faults = 0, lasting = 0;

	(void)state;
	for (long i = 0; i < 80; i++) {
		struct counts c;

		begin(&s, i % 2 ? "nm" : "nnm", i / 2);
		if (!world_run(20, s.real, s.other).faults)
			continue;
		faults++;
		(void)world_run(50, s.real, s.other);
		c = world_run(20, s.real, s.other);
		lasting += 2 * c.to_spares > c.flows;
	}
	assert_in_range(faults, 0, 6);
	assert_in_range(lasting, 0, 1);
}

static void test_clients_soon_return_from_a_maintenance_page_although_junk_goes_on(void **state)
{
	const struct scene s = {REAL(6, 8), {STRANGERS(20, 20), JUNK}};
	const long runs = 5 * seeds();
	long seconds = 0;

	(void)state;
	for (long seed = 0; seed < runs; seed++) {
		begin(&s, "nm", seed);
		/* The primary cannot tell this from a hang that only new clients meet. */
		(void)world_run(20, none, s.other);
		for (int i = 0; i < 300 && world.app->verdict.fault; i++, seconds++)
			(void)world_run(1, s.real, s.other);
		assert_int_equal(world_run(30, s.real, s.other).faults, 0);
	}
	assert_in_range(seconds / runs, 0, 45);
}

static void test_clients_that_return_amid_junk_fail_no_backend(void **state)
{
	const struct scene s = {REAL(20, 8), {STRANGERS(20, 8), JUNK}};

	(void)state;
	for (long seed = 0; seed < 4 * seeds(); seed++) {
		begin(&s, "nf", seed);
		(void)world_run(20, none, s.other);
		if (world_run(8, s.real, s.other).faults)
			fail_msg("seed %ld: a backend has a fault", seed);
	}
}

static void test_junk_that_outnumbers_the_clients_keeps_no_primary_out(void **state)
{
	const struct scene s = {REAL(2, 8), {STRANGERS(20, 8), JUNK}};

	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		begin(&s, seed % 2 ? "nm" : "nnm", seed);
		(void)world_run(20, none, s.other);
		(void)world_run(50, s.real, s.other);
		if (world.app[0].verdict.fault || world.app[1].verdict.fault)
			fail_msg("seed %ld: a primary has not returned", seed);
	}
}

static void test_slow_replies_are_not_taken_for_earlier_long_polls(void **state)
{
	const struct scene s = {REAL(20, 3), {CLIENTS(20, 3), .bytes = BYTES, .delay_ms = 1500}};

	(void)state;
	for (long seed = 0; seed < 4 * seeds(); seed++) {
		begin(&s, "nnf", seed);
		assert_int_equal(world_run(15, none, s.other).faults, 0);
	}
}

static void test_a_slow_primary_that_gets_fewer_clients_is_no_fault(void **state)
{
	const struct scene s = {REAL(5, 1), {CLIENTS(2, 1), .bytes = BYTES, .delay_ms = 1700}};
	unsigned faults = 0;

	(void)state;
	for (long seed = 0; seed < 100; seed++) {
		begin(&s, "ns", seed);
		(void)world_run(5, none, s.other); /* the first delays look like a hang */
		faults += world_run(55, none, s.other).faults;
	}
	assert_int_equal(faults, 0);
}

static void test_pinned_long_polls_fail_no_backend_whose_clients_have_left(void **state)
{
	struct verdict_history h = {.asked_ms = 1};
	struct verdict_port p = {.is_pinned = true,
				 .history = &h,
				 .share = {VERDICT_SHARE_FELL, .asked = 50, .expected = 0.2f,
					   .evidence = 11, .is_lasting = true, .is_loss = true,
					   .has_more_flows = true, .has_fallen = true}};

	(void)state;
	p.sibling.share_max = p.sibling.share_sum = 0.5f;
	assert_false(verdict_is_below_siblings(&p));
	p.sibling.share_max = p.sibling.share_sum = 0.9f;
	assert_true(verdict_is_below_siblings(&p));
}

static void test_pinned_junk_that_ended_before_a_sibling_served_fails_no_new_port(void **state)
{
	struct verdict_history h = {.asked_ms = 1000};
	struct verdict_port p = {.is_pinned = true,
				 .history = &h,
				 .comparison.idle_ms = 2000,
				 .sibling = {.count = 1, .is_serving = true},
				 .share = {VERDICT_SHARE_NEVER, .asked = 300, .expected = 0.94f,
					   .evidence = 800, .is_lasting = true, .is_loss = true,
					   .is_witnessed = true}};

	(void)state;
	assert_false(verdict_is_below_past(&p));
	h.asked_ms = 3000;
	assert_true(verdict_is_below_past(&p));
}

static void test_a_flood_that_replaces_rare_new_clients_rarely_fails_their_backend(void **state)
{
	const struct stream rare = {CLIENTS(1, CROWD), .bytes = BYTES},
			    junk = {STRANGERS(6, CROWD), JUNK};
	const long runs = 40;
	long faulty = 0;

	(void)state;
	for (long seed = 0; seed < runs; seed++) {
		world_begin("n", false, seed);
		(void)world_run(25, rare, none);
		faulty += world_run(20, none, junk).faults != 0;
	}
	assert_in_range(faulty, 0, runs / 8);
}

static void test_slow_junk_fails_no_quiet_udp_port_that_answers_its_old_flows(void **state)
{
	const struct stream rare = {CLIENTS(1, CROWD), .bytes = BYTES},
			    junk = {STRANGERS(2, CROWD), JUNK};

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		world_begin("n", false, seed);
		(void)world_run(25, rare, none);
		world.has_chatter = true;
		assert_int_equal(world_run(20, none, junk).faults, 0);
	}
}

static void test_a_handshake_does_not_vouch_for_the_long_polls_of_a_pinned_client(void **state)
{
	struct verdict_port p = {.is_pinned = true, .share.is_witnessed = true};

	(void)state;
	assert_true(verdict_may_get_other_flows(&p));
	p.past.replied_ms = 1;
	assert_false(verdict_may_get_other_flows(&p));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_slow_junk_fails_no_quiet_udp_port_that_answers_its_old_flows),
		cmocka_unit_test(
			test_a_flood_that_replaces_rare_new_clients_rarely_fails_their_backend),
		cmocka_unit_test(
			test_a_handshake_does_not_vouch_for_the_long_polls_of_a_pinned_client),
		cmocka_unit_test(
			test_pinned_junk_that_ended_before_a_sibling_served_fails_no_new_port),
		cmocka_unit_test(test_a_short_lull_in_which_only_long_polls_arrive_is_no_fault),
		cmocka_unit_test(test_a_served_client_is_no_witness_for_the_junk_around_it),
		cmocka_unit_test(
			test_a_served_client_is_no_witness_for_the_flows_that_a_limit_turns_away),
		cmocka_unit_test(test_unanswered_flows_fail_no_backend_and_move_few_flows_briefly),
		cmocka_unit_test(
			test_a_maintenance_page_does_not_replace_a_primary_that_serves_its_clients),
		cmocka_unit_test(test_a_lucky_candidate_rarely_turns_added_long_polls_into_a_loss),
		cmocka_unit_test(test_a_primary_whose_replies_take_3_s_keeps_its_clients),
		cmocka_unit_test(
			test_long_polls_that_replace_prompt_requests_are_no_fault_once_answered),
		cmocka_unit_test(test_a_run_of_long_polls_is_no_fault_while_their_replies_come),
		cmocka_unit_test(test_earlier_long_polls_do_not_witness_the_junk_that_follows),
		cmocka_unit_test(
			test_junk_that_has_ended_is_not_compared_with_the_clients_that_follow),
		cmocka_unit_test(test_junk_that_a_full_sibling_hands_over_is_no_fault),
		cmocka_unit_test(test_the_sessions_of_a_failed_backend_do_not_fail_its_heir),
		cmocka_unit_test(
			test_chance_and_yielded_flows_rarely_make_added_flows_look_like_a_loss),
		cmocka_unit_test(
			test_junk_of_the_usual_clients_rarely_leaves_them_on_a_maintenance_page),
		cmocka_unit_test(
			test_clients_soon_return_from_a_maintenance_page_although_junk_goes_on),
		cmocka_unit_test(test_clients_that_return_amid_junk_fail_no_backend),
		cmocka_unit_test(test_junk_that_outnumbers_the_clients_keeps_no_primary_out),
		cmocka_unit_test(test_slow_replies_are_not_taken_for_earlier_long_polls),
		cmocka_unit_test(test_a_slow_primary_that_gets_fewer_clients_is_no_fault),
		cmocka_unit_test(test_pinned_long_polls_fail_no_backend_whose_clients_have_left),
		cmocka_unit_test(test_pinned_junk_fails_no_backend_while_its_usual_clients_pause),
		cmocka_unit_test(test_a_hung_backend_with_only_new_pinned_clients_is_ejected),
		cmocka_unit_test(test_one_burst_of_junk_between_two_usual_clients_is_no_loss),
		cmocka_unit_test(
			test_flows_that_a_limit_turns_away_do_not_count_while_junk_holds_it),
		cmocka_unit_test(test_pinned_junk_that_has_failed_a_backend_does_not_fail_its_heir),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
