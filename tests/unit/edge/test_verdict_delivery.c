/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* One TCP port in virtual time. Its application answers every connection, and a table says what becomes of each reply. */
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "edge/verdict/delivery.h"
#include "edge/verdict/exam.h"

#define TICK_MS 50u
#define CONNECTIONS_MAX 8192
#define USUAL 1 /* the first of eight clients */
#define STRANGER 101
#define LONE 201 /* a single client */
#define REQUEST_BYTES 60
#define FULL_BYTES 1368

enum fate {
	ARRIVES,
	PASSES,	       /* the same, with large segments in both directions */
	TRICKLES,      /* segments are repeated, but the client acknowledges more and more */
	WAITS,	       /* for a client that does not read */
	LOSES_BODY,    /* the header passes */
	LOSES_CRUMBS,  /* the same with many small writes */
	LOSES_LATER,   /* the same, but the body is sent after 0.3 s */
	LOSES_REPLY,   /* no part of it passes the hooks */
	LOSES_REQUEST, /* only the handshake passes */
	IS_POLL,       /* a late reply arrives */
	IS_IGNORED,
};

struct stream {
	enum fate fate;
	unsigned every_ms, first_client;
};

static struct {
	struct verdict_port port;
	struct verdict_history history;
	struct verdict_delivery delivery;
	struct {
		enum fate fate;
		uint64_t began_ms;
	} socket[CONNECTIONS_MAX]; /* by client port */
	uint16_t socket_count;
	uint64_t now_ms, exam_end_ms, narrowed_ms;
	unsigned looks, unserved;
	bool is_request_uncounted;
	bool is_full; /* a limit turns a client away in each tick */
	/* Its client repeats a request in each tick. Port 0: there is no such connection. */
	struct verdict_connection repeating;
} w;

static struct ip_addr address(unsigned client)
{
	return (struct ip_addr){{0xfd, (uint8_t)client}};
}

static bool look(void *arg, const struct verdict_connection *c, struct dp_look *ret_look)
{
	enum fate fate = w.socket[c->client_port].fate;
	uint16_t age_ms = (uint16_t)(w.now_ms - w.socket[c->client_port].began_ms);

	(void)arg;
	w.looks++;
	*ret_look = (struct dp_look){.received = fate == LOSES_REQUEST ? 0 : FULL_BYTES,
				     .segment_bytes = FULL_BYTES};
	if (fate <= PASSES || fate >= LOSES_REQUEST || (fate == LOSES_LATER && age_ms < 300))
		return true;
	ret_look->undelivered = fate == LOSES_CRUMBS ? 12 : 3;
	ret_look->in_flight = fate == LOSES_REPLY ? 0 : 3 * FULL_BYTES;
	ret_look->attempts = fate == WAITS ? 2 : age_ms / 300;
	ret_look->acked = fate == TRICKLES ? age_ms : 200;
	if (w.repeating.port && c->client_port == w.repeating.client_port)
		ret_look->acked = UINT16_MAX; /* The connection is old. */
	return true;
}

static void open_connection(struct stream s, struct verdict_traffic *t,
			    struct verdict_samples *samples)
{
	uint16_t id = w.socket_count++;
	struct verdict_connection c = {
		address(s.first_client + (s.first_client == LONE ? 0 : id % 8)), id, 80};
	uint16_t tag = verdict_client_tag(&c.client);

	assert_true(id < CONNECTIONS_MAX);
	/* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): a failed assertion ends the case */
	w.socket[id].fate = s.fate;
	w.socket[id].began_ms = w.now_ms;
	t->sign[DP_SIGN_OPENED] = t->sign[DP_SIGN_ACCEPTED] = t->sign[DP_SIGN_REQUEST] += 1;
	if (s.fate != LOSES_REQUEST)
		t->sign[DP_SIGN_ACKED]++;
	t->tally[DP_TALLY_ASKED] = t->tally[DP_TALLY_ACCEPTED] += 1;
	if (w.is_request_uncounted)
		t->tally[DP_TALLY_ASKED] = 0;
	t->asked = c.client;
	t->clients.asked = tag;
	samples->requested = c;
	samples->requested_bytes = s.fate == LOSES_REQUEST ? FULL_BYTES : REQUEST_BYTES;
	for (size_t way = 0; way < DP_WAYS && s.fate == PASSES; way++)
		samples->passed_bytes[way] = FULL_BYTES;
	if (s.fate == LOSES_REPLY || s.fate == LOSES_REQUEST || s.fate == IS_IGNORED)
		return;
	t->sign[DP_SIGN_REPLY]++;
	t->tally[DP_TALLY_SERVED]++;
	t->served = c.client;
	t->clients.served = t->clients.replied = tag;
	if (s.fate == IS_POLL)
		t->tally[DP_TALLY_LATE]++;
	else
		samples->replied[samples->replied_count++] = c;
}

static void examine(void)
{
	const struct verdict_exam exam = {.socket = VERDICT_SOCKET_FOUND, .is_answer_due = true};

	if (w.exam_end_ms == w.now_ms) {
		verdict_port_exam_end(&w.port, verdict_examine(&w.port, &exam, w.now_ms), w.now_ms);
		w.exam_end_ms = 0;
	}
	if (!w.exam_end_ms && verdict_port_wants_exam(&w.port, w.now_ms)) {
		verdict_port_exam_begin(&w.port, w.now_ms);
		w.exam_end_ms = w.now_ms + VERDICT_ROUND_MS;
	}
}

/* Returns the number of ticks in which the port had a fault. */
static unsigned play(unsigned duration_ms, struct stream first, struct stream second)
{
	unsigned faulty = 0;

	for (unsigned ms = 0; ms < duration_ms; ms += TICK_MS) {
		struct verdict_samples samples = {
			.narrowed_ms = w.narrowed_ms, .pause_ms = 125, .look = look};
		struct verdict_traffic t = {.asked_bytes = REQUEST_BYTES, .was_full = w.is_full};
		const struct stream streams[] = {first, second};

		w.now_ms += TICK_MS;
		for (unsigned i = 0; i < 2; i++) {
			const struct stream s = streams[(ms / TICK_MS + i) % 2]; /* in turns */

			if (s.every_ms && ms % s.every_ms == 0)
				open_connection(s, &t, &samples);
		}
		if (w.repeating.port) {
			t.sign[DP_SIGN_REQUEST]++;
			t.asked = w.repeating.client;
			samples.requested = w.repeating;
		}
		t.sign[DP_SIGN_PROBE_SENT] = t.sign[DP_SIGN_PROBE_ANSWERED] = w.exam_end_ms != 0;
		w.unserved += verdict_delivery_step(&w.delivery, &w.port, &samples, &t, w.now_ms);
		verdict_port_observe(&w.port, &t, w.now_ms);
		examine();
		faulty += w.port.fault != FAULT_NONE;
	}
	return faulty;
}

static unsigned play_clients(unsigned duration_ms, enum fate fate, unsigned every_ms)
{
	return play(duration_ms, (struct stream){fate, every_ms, USUAL}, (struct stream){0});
}

static void begin(unsigned every_ms)
{
	w = (typeof(w)){.now_ms = 1000000,
			.port = {.l4_proto = IPPROTO_TCP,
				 .range = {80, 80},
				 .is_required = true,
				 .history = &w.history}};
	assert_int_equal(play_clients(10000, ARRIVES, every_ms), 0);
}

static const unsigned pauses_ms[] = {50, 250, 1000};
#define PAUSES (sizeof(pauses_ms) / sizeof(*pauses_ms))

static void test_each_loss_gets_its_name_within_eight_seconds_and_ends_with_the_repair(void **state)
{
	static const struct {
		enum fate fate;
		enum fault want;
	} cases[] = {{LOSES_BODY, FAULT_UNDELIVERED},
		     {LOSES_REPLY, FAULT_UNDELIVERED},
		     {LOSES_REQUEST, FAULT_BLOCKED},
		     {IS_IGNORED, FAULT_MUTE}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++)
		for (size_t k = 0; k < PAUSES; k++) {
			begin(pauses_ms[k]);
			play_clients(8000, cases[i].fate, pauses_ms[k]);
			assert_int_equal(w.port.fault, cases[i].want);
			assert_int_equal(play_clients(20000, cases[i].fate, pauses_ms[k]),
					 20000 / TICK_MS);
			play_clients(8000, cases[i].fate == LOSES_REQUEST ? PASSES : ARRIVES,
				     pauses_ms[k]);
			assert_int_equal(w.port.fault, FAULT_NONE);
		}
}

static void test_slow_clients_are_no_fault(void **state)
{
	(void)state;
	for (enum fate fate = TRICKLES; fate <= WAITS; fate++)
		for (size_t k = 0; k < PAUSES; k++) {
			begin(pauses_ms[k]);
			assert_int_equal(play_clients(30000, fate, pauses_ms[k]), 0);
			assert_int_equal(w.unserved, 0);
		}
}

static void test_strangers_that_take_no_reply_become_no_usual_clients(void **state)
{
	(void)state;
	for (size_t k = 0; k < PAUSES; k++) {
		const struct stream real = {ARRIVES, pauses_ms[k], USUAL};

		begin(pauses_ms[k]);
		assert_int_equal(play(20000, real, (struct stream){LOSES_BODY, TICK_MS, STRANGER}),
				 0);
		for (unsigned i = 0; i < 8; i++) {
			const struct ip_addr stranger = address(STRANGER + i);

			assert_false(verdict_port_knows(&w.port, &stranger));
		}
		assert_in_range(w.unserved, 350, 400);
		assert_int_equal(play(20000, real, (struct stream){0}), 0);
	}
}

static void test_a_repeated_reply_beside_a_long_poll_makes_no_usual_client(void **state)
{
	const struct ip_addr poller = address(USUAL), stranger = address(STRANGER);
	const struct verdict_samples none = {.pause_ms = 125, .look = look};
	struct verdict_traffic t = {.sign[DP_SIGN_REPLY] = 2,
				    .tally = {[DP_TALLY_SERVED] = 1, [DP_TALLY_LATE] = 1},
				    .served = stranger,
				    .clients.served = verdict_client_tag(&poller)};

	(void)state;
	begin(1000);
	play(3000, (struct stream){ARRIVES, 1000, USUAL},
	     (struct stream){LOSES_BODY, TICK_MS, STRANGER});
	(void)verdict_delivery_step(&w.delivery, &w.port, &none, &t, w.now_ms);
	verdict_port_observe(&w.port, &t, w.now_ms);
	assert_false(verdict_port_knows(&w.port, &stranger));
}

/* Their replies counted as served until the first sample showed a loss. */
static void test_such_strangers_do_not_raise_the_past_of_a_port(void **state)
{
	const struct stream real = {ARRIVES, 500, USUAL};
	float served = 0;

	(void)state;
	begin(500);
	play(3000, real, (struct stream){LOSES_BODY, TICK_MS, STRANGER});
	for (size_t i = 0; i < w.history.span_count; i++)
		served += w.history.span[i].counts.served;
	assert_in_range(served, 20, 26);
}

/* A connection limit may leave a port only one connection to sample. */
static void test_one_lost_reply_names_a_silence_but_not_a_later_one(void **state)
{
	(void)state;
	for (int is_later = 0; is_later < 2; is_later++) {
		begin(250);
		play_clients(500, IS_IGNORED, 250);
		play_clients(250, LOSES_REPLY, 250);
		play_clients(is_later ? 3000 : 0, ARRIVES, 250);
		play_clients(8000, IS_IGNORED, 250);
		assert_int_equal(w.port.fault, is_later ? FAULT_MUTE : FAULT_UNDELIVERED);
	}
}

static void test_neither_long_polls_nor_a_late_body_end_the_fault(void **state)
{
	const struct stream lost = {LOSES_LATER, 250, USUAL}, polls = {IS_POLL, 500, USUAL};

	(void)state;
	begin(250);
	play_clients(8000, LOSES_BODY, 250);
	assert_int_equal(play(20000, lost, polls), 20000 / TICK_MS);
}

static void test_a_few_small_replies_do_not_end_the_fault(void **state)
{
	const struct stream lost = {LOSES_BODY, 250, USUAL}, small = {ARRIVES, 1000, USUAL};

	(void)state;
	begin(250);
	play_clients(12000, LOSES_BODY, 250);
	assert_int_equal(play(20000, lost, small), 20000 / TICK_MS);
}

static void test_a_standby_that_delivers_its_replies_confirms_the_fault(void **state)
{
	(void)state;
	begin(250);
	play_clients(8000, LOSES_BODY, 250);
	w.port.proof.is_tentative = true;
	w.port.sibling = (struct verdict_sibling){.is_serving = true,
						  .has_standby = true,
						  .count = 1,
						  .share_count = 1,
						  .share_sum = 0.9f,
						  .share_max = 0.9f};
	assert_int_equal(play_clients(60000, LOSES_BODY, 250), 60000 / TICK_MS);
}

static const struct loss {
	enum fate fate;
	enum fault want;
} large_losses[] = {{LOSES_BODY, FAULT_UNDELIVERED},
		    {LOSES_REPLY, FAULT_UNDELIVERED},
		    {LOSES_REQUEST, FAULT_BLOCKED}};

static void test_a_loss_of_few_large_segments_lasts_until_one_passes(void **state)
{
	(void)state;
	for (const struct loss *l = large_losses; l < large_losses + 3; l++)
		for (unsigned every_ms = 100; every_ms <= 300; every_ms += 200) {
			const struct stream small = {ARRIVES, every_ms, USUAL};
			const struct stream lost = {l->fate, 950, USUAL};

			begin(every_ms);
			play(8000, small, lost);
			assert_int_equal(w.port.fault, l->want);
			assert_int_equal(play(60000, small, lost), 60000 / TICK_MS);
			assert_int_equal(play(10000, small, (struct stream){0}), 10000 / TICK_MS);
			assert_int_equal(play_clients(1000, PASSES, 1000), 0);
		}
}

static void test_a_burst_of_losses_is_a_fault_unless_a_large_segment_passes_soon(void **state)
{
	const struct stream small = {ARRIVES, 250, USUAL}, lost = {LOSES_BODY, 200, USUAL};

	(void)state;
	for (int is_over = 0; is_over < 2; is_over++) {
		begin(250);
		assert_int_equal(play(1900, small, lost), 0);
		assert_int_equal(play_clients(3000, ARRIVES, 250), 0);
		play_clients(3000, is_over ? PASSES : ARRIVES, 250);
		assert_int_equal(w.port.fault, is_over ? FAULT_NONE : FAULT_UNDELIVERED);
	}
}

static void test_losses_of_strangers_count_beside_those_of_two_usual_clients(void **state)
{
	const struct stream small = {ARRIVES, 250, USUAL};

	(void)state;
	begin(250);
	assert_int_equal(play(1500, (struct stream){LOSES_BODY, 1500, USUAL}, (struct stream){0}),
			 0);
	assert_int_equal(play(5000, small, (struct stream){LOSES_BODY, 950, STRANGER}), 0);
	play(1500, small, (struct stream){LOSES_BODY, 1500, USUAL});
	assert_int_equal(w.port.fault, FAULT_UNDELIVERED);
}

/* The served share may count these flows only when their clients close. */
static void test_four_lost_requests_suffice_without_the_served_share(void **state)
{
	(void)state;
	begin(1000);
	w.is_request_uncounted = true;
	play_clients(4000, LOSES_REQUEST, 1000);
	assert_int_equal(w.port.fault, FAULT_BLOCKED);
}

static void test_such_a_fault_ends_if_its_trial_loses_nothing(void **state)
{
	(void)state;
	begin(250);
	play(8000, (struct stream){ARRIVES, 250, USUAL}, (struct stream){LOSES_BODY, 950, USUAL});
	assert_in_range(play_clients(60000, ARRIVES, 250), 30000 / TICK_MS, 50000 / TICK_MS);
}

static void test_clients_with_narrow_lines_are_no_fault_while_large_replies_pass(void **state)
{
	(void)state;
	for (size_t k = 0; k < PAUSES; k++) {
		const struct stream good = {PASSES, pauses_ms[k] + TICK_MS, USUAL};
		struct stream bad = {PASSES, pauses_ms[k], STRANGER};

		begin(pauses_ms[k]);
		play(20000, good, bad);
		bad.fate = LOSES_BODY;
		assert_int_equal(play(60000, good, bad), 0);
		play_clients(8000, LOSES_BODY, pauses_ms[k]);
		assert_int_equal(w.port.fault, FAULT_UNDELIVERED);
	}
}

static void test_a_run_of_clients_with_known_narrow_lines_is_no_fault(void **state)
{
	const struct stream good = {PASSES, 1000, USUAL}, narrow = {LOSES_BODY, 1000, STRANGER};
	unsigned faulty = 0;

	(void)state;
	begin(1000);
	play(8000, (struct stream){ARRIVES, 1000, STRANGER}, (struct stream){0});
	for (int i = 0; i < 24; i++) {
		faulty += play(1000, narrow, (struct stream){0});
		faulty += play(2000, good, (struct stream){0});
	}
	faulty += play(8000, narrow, (struct stream){0});
	assert_int_equal(faulty + play(3000, good, (struct stream){0}), 0);
}

static void test_lost_segments_that_hold_all_places_are_a_fault_until_one_passes(void **state)
{
	(void)state;
	for (const struct loss *l = large_losses; l < large_losses + 3; l++)
		for (unsigned lost = 0; lost <= 3; lost++) {
			begin(250);
			play_clients(lost * 250, l->fate, 250);
			w.is_full = true;
			play_clients(5000, ARRIVES, 0);
			assert_int_equal(w.port.fault, lost > 1 ? l->want : FAULT_NONE);
			assert_int_equal(play_clients(120000, ARRIVES, 0),
					 lost > 1 ? 120000 / TICK_MS : 0);
			w.is_full = false;
			assert_int_equal(play_clients(1000, PASSES, 1000), 0);
		}
}

static void test_the_socket_tells_why_old_connections_get_no_ack(void **state)
{
	(void)state;
	for (int is_reply_lost = 0; is_reply_lost < 2; is_reply_lost++) {
		begin(250);
		w.port.sibling = (struct verdict_sibling){.is_serving = true,
							  .has_serving_peer = true,
							  .count = 1,
							  .share_count = 1,
							  .share_sum = 1,
							  .share_max = 1,
							  .peer_share_max = 1};
		w.is_full = true;
		w.repeating = (struct verdict_connection){address(USUAL), 0, 80};
		w.socket[0].fate = is_reply_lost ? LOSES_REPLY : LOSES_REQUEST;
		play_clients(8000, ARRIVES, 0);
		assert_int_equal(w.port.fault, is_reply_lost ? FAULT_UNDELIVERED : FAULT_BLOCKED);
	}
}

static void test_lost_replies_do_not_explain_a_limit_that_later_flows_have_reached(void **state)
{
	(void)state;
	begin(250);
	play_clients(500, LOSES_BODY, 250);
	play_clients(2000, ARRIVES, 250);
	w.is_full = true;
	assert_int_equal(play_clients(10000, ARRIVES, 0), 0);
}

static void test_one_client_that_loses_large_replies_counts_only_if_it_is_alone(void **state)
{
	const struct stream lost = {LOSES_BODY, 950, LONE};

	(void)state;
	for (int is_alone = 0; is_alone < 2; is_alone++) {
		begin(100);
		play(5000, (struct stream){ARRIVES, 100, LONE}, (struct stream){0});
		play(20000, (struct stream){ARRIVES, 100, is_alone ? LONE : USUAL}, lost);
		assert_int_equal(w.port.fault, is_alone ? FAULT_UNDELIVERED : FAULT_NONE);
	}
}

/* No large segment could ever pass and clear this port. */
static void test_lost_small_writes_do_not_add_up_to_a_large_segment(void **state)
{
	(void)state;
	begin(100);
	assert_int_equal(play(60000, (struct stream){ARRIVES, 100, USUAL},
			      (struct stream){LOSES_CRUMBS, 1950, USUAL}),
			 0);
}

/* The edge avoids the narrow tunnel, so no further flow comes. */
static void test_replies_that_a_narrow_tunnel_has_lost_are_no_fault(void **state)
{
	(void)state;
	for (unsigned lost_ms = 2750; lost_ms <= 8000; lost_ms += 750) {
		begin(250);
		play_clients(lost_ms, LOSES_BODY, 250);
		w.narrowed_ms = w.now_ms + 1;
		assert_int_equal(play_clients(10000, ARRIVES, 0), 0);
		play_clients(8000, LOSES_BODY, 250);
		assert_int_equal(w.port.fault, FAULT_UNDELIVERED);
	}
}

static void test_old_connections_do_not_take_the_samples_of_requests(void **state)
{
	struct verdict_samples old = {.requested = {address(USUAL), 0, 80},
				      .requested_bytes = REQUEST_BYTES,
				      .look = look};

	(void)state;
	begin(250);
	play_clients(1000, IS_IGNORED, 250);
	assert_true(w.port.share.is_pending);
	assert_int_equal(w.delivery.count, 0);
	verdict_delivery_step(&w.delivery, &w.port, &old, &(struct verdict_traffic){0}, w.now_ms);
	assert_int_equal(w.delivery.count, 0);
}

static void test_a_healthy_port_costs_eight_looks_a_second_at_most(void **state)
{
	(void)state;
	begin(TICK_MS);
	w.looks = 0;
	play_clients(10000, ARRIVES, TICK_MS);
	assert_in_range(w.looks, 40, 80);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_each_loss_gets_its_name_within_eight_seconds_and_ends_with_the_repair),
		cmocka_unit_test(test_slow_clients_are_no_fault),
		cmocka_unit_test(test_strangers_that_take_no_reply_become_no_usual_clients),
		cmocka_unit_test(test_a_repeated_reply_beside_a_long_poll_makes_no_usual_client),
		cmocka_unit_test(test_such_strangers_do_not_raise_the_past_of_a_port),
		cmocka_unit_test(test_one_lost_reply_names_a_silence_but_not_a_later_one),
		cmocka_unit_test(test_neither_long_polls_nor_a_late_body_end_the_fault),
		cmocka_unit_test(test_a_few_small_replies_do_not_end_the_fault),
		cmocka_unit_test(test_a_standby_that_delivers_its_replies_confirms_the_fault),
		cmocka_unit_test(test_a_loss_of_few_large_segments_lasts_until_one_passes),
		cmocka_unit_test(
			test_a_burst_of_losses_is_a_fault_unless_a_large_segment_passes_soon),
		cmocka_unit_test(test_losses_of_strangers_count_beside_those_of_two_usual_clients),
		cmocka_unit_test(test_four_lost_requests_suffice_without_the_served_share),
		cmocka_unit_test(test_such_a_fault_ends_if_its_trial_loses_nothing),
		cmocka_unit_test(
			test_clients_with_narrow_lines_are_no_fault_while_large_replies_pass),
		cmocka_unit_test(
			test_one_client_that_loses_large_replies_counts_only_if_it_is_alone),
		cmocka_unit_test(test_a_run_of_clients_with_known_narrow_lines_is_no_fault),
		cmocka_unit_test(
			test_lost_segments_that_hold_all_places_are_a_fault_until_one_passes),
		cmocka_unit_test(
			test_lost_replies_do_not_explain_a_limit_that_later_flows_have_reached),
		cmocka_unit_test(test_the_socket_tells_why_old_connections_get_no_ack),
		cmocka_unit_test(test_lost_small_writes_do_not_add_up_to_a_large_segment),
		cmocka_unit_test(test_replies_that_a_narrow_tunnel_has_lost_are_no_fault),
		cmocka_unit_test(test_old_connections_do_not_take_the_samples_of_requests),
		cmocka_unit_test(test_a_healthy_port_costs_eight_looks_a_second_at_most),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
