/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which datagrams of a search count as lost, and the bounds of their queue. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "edge/prober/resend.h"

#define ROOM_BYTES 100000

struct scene {
	struct resender resender;
	struct resend_queue queue;
	struct prober_peer peer;
	uint64_t now_ms, last_id;
	unsigned int sent;
	bool is_reached;
};

static void send_cb(const struct resend_datagram *d, void *arg)
{
	struct scene *s = arg;

	assert_int_equal(d->bytes, sizeof(d->id));
	assert_memory_equal(d->payload, &d->id, d->bytes);
	assert_true(d->id >= s->last_id);
	s->last_id = d->id;
	s->sent++;
}

static void begin(struct scene *s)
{
	/* The pings' numbers wrap during each story. */
	*s = (struct scene){
		.resender = {ROOM_BYTES, send_cb, s},
		.peer.tunnel = {.seq = UINT16_MAX, .answered_seq = UINT16_MAX, .answers = 1},
		.now_ms = 1,
		.is_reached = true};
}

static bool keep(struct scene *s, uint64_t id, bool is_unmarked)
{
	struct resend_datagram d = {.id = id,
				    .copy.is_unmarked = is_unmarked,
				    .payload = (uint8_t *)&id,
				    .bytes = sizeof(id)};

	return resend_keep(&s->resender, &s->queue, &s->peer, &d, s->now_ms);
}

/* d, u: a marked or unmarked datagram leaves; r: it returns; +, -: a ping is answered or lost;
 * x: the peer is cut off; 0 to 9: the relay; z: a long pause */
static void play(struct scene *s, char event)
{
	struct path *path = s->peer.bypass.is_used ? &s->peer.bypass.path : &s->peer.tunnel;

	s->now_ms += event == 'z' ? RESEND_AGE_MS : 10;
	s->is_reached &= event != 'x';
	if (event == 'd' || event == 'u')
		assert_true(keep(s, 1, event == 'u'));
	if (event == 'r')
		resend_returned(&s->resender, &s->queue, 1);
	if (event == '+')
		assert_true(path_answer(path, path_send(path, s->now_ms), s->now_ms));
	if (event == '-')
		(void)path_send(path, s->now_ms);
	if (event >= '0' && event <= '9') {
		s->peer.bypass.relay_idx = (uint32_t)(event - '0');
		s->peer.bypass.is_used = event != '0';
	}
	resend_step(&s->resender, &s->queue, &s->peer, s->is_reached, s->now_ms);
}

static void test_resend_when_the_path_fails_then_only_missing_datagrams_are_sent(void **state)
{
	static const struct {
		const char *name, *story;
		unsigned int sent;
	} rows[] = {
		{"a cut", "d--x", 1},
		{"the cut ends with its verdict", "--dxr", 0},
		{"the edge notices the cut later", "--xd", 1},
		{"the edge notices the repair first", "--xzd", 0},
		{"a bypass", "d--3+", 1},
		{"another relay", "3+d--4", 1},
		{"a brief outage", "d--++", 1},
		{"the end of a brief outage", "--d+", 1},
		{"a ping overtakes the copy", "--+d+", 1},
		{"an earlier outage", "--+++d+x", 0},
		{"the row has lost its marks", "du--x", 2},
		{"a handed-over flow", "drzu--x", 0},
		{"the datagram has returned", "dr--x", 0},
		{"one of three has returned", "dddr--x", 2},
		{"the peer has the flow", "d+--x", 0},
		{"the same through a relay", "3+d+--x", 0},
		{"the tunnel is repaired", "3+d0r", 0},
		{"the relay fails first", "3+d--0", 1},
		{"a way that has never answered", "3-d+", 1},
		{"pings are filtered", "d--zx", 0},
	};
	struct scene s;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		begin(&s);
		for (const char *event = rows[i].story; *event; event++)
			play(&s, *event);
		s.now_ms += 1000;
		play(&s, ' ');
		if (s.sent != rows[i].sent)
			fail_msg("%s: %u sent, expected %u", rows[i].name, s.sent, rows[i].sent);
		assert_int_equal(s.resender.free_bytes, ROOM_BYTES);
	}
}

static void test_resend_when_flooded_then_memory_and_bursts_are_bounded(void **state)
{
	struct scene s;
	uint64_t kept = 0;

	(void)state;
	begin(&s);
	while (keep(&s, kept, false))
		assert_true(++kept < ROOM_BYTES / sizeof(struct resend_datagram));
	s.now_ms += 1000;
	for (unsigned int steps = 1; steps <= 3; steps++) {
		play(&s, 'x');
		assert_int_equal(s.sent, steps * RESEND_BURST);
	}
	resend_clear(&s.resender, &s.queue);
	assert_int_equal(s.resender.free_bytes, ROOM_BYTES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_resend_when_the_path_fails_then_only_missing_datagrams_are_sent),
		cmocka_unit_test(test_resend_when_flooded_then_memory_and_bursts_are_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
