/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Two CPUs handle the two directions of a connection at the same moment. With one CPU, the same steps run in turn. */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "tests/bpf/search_cells.h"
#include "tests/bpf/sweep_steps.h"

#define FLOWS 100 /* in a round; so few never fill a set of dp_young */
#define ROUNDS 40
#define FIRST_PORT 3000
#define WAIT_SPINS 100000 /* for the other CPU, which may be busy */
#define JITTER_SPINS 600

static const struct cell *const c = &cells[1];
static struct bf *b;

/* What one CPU does: a packet for each flow. */
static struct side {
	int prog_fd;
	uint8_t frame[FLOWS][sizeof(struct dp_sweep_request)];
	uint32_t bytes, verdict, wrong_verdicts;
	unsigned int seed;
	atomic_uint at;
} side[2] = {{.seed = 1}, {.seed = 2}};

static void *run_side(void *arg)
{
	struct side *s = arg, *other = &side[s == side];

	for (unsigned int i = 0; i < FLOWS; i++) {
		LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = s->frame[i], .data_size_in = s->bytes);

		s->at = i + 1;
		for (int spin = 0; spin < WAIT_SPINS && other->at <= i; spin++)
			;
		for (volatile int spin = rand_r(&s->seed) % JITTER_SPINS; spin > 0; spin--)
			;
		s->wrong_verdicts +=
			bpf_prog_test_run_opts(s->prog_fd, &o) || o.retval != s->verdict;
	}
	return NULL;
}

static void run_alone(struct side *s)
{
	side[0].at = side[1].at = FLOWS;
	run_side(s);
	assert_int_equal(s->wrong_verdicts, 0);
}

static pthread_t start_on(size_t cpu, struct side *s)
{
	pthread_attr_t attributes;
	pthread_t thread;
	cpu_set_t one;

	CPU_ZERO(&one);
	CPU_SET(cpu, &one);
	pthread_attr_init(&attributes);
	pthread_attr_setaffinity_np(&attributes, sizeof(one), &one);
	assert_int_equal(pthread_create(&thread, &attributes, run_side, s), 0);
	pthread_attr_destroy(&attributes);
	return thread;
}

static void run_both(void)
{
	pthread_t thread[2];
	cpu_set_t allowed;

	assert_int_equal(sched_getaffinity(0, sizeof(allowed), &allowed), 0);
	if (CPU_COUNT(&allowed) < 2) {
		run_alone(&side[0]);
		run_alone(&side[1]);
		return;
	}
	side[0].at = side[1].at = 0;
	for (size_t cpu = 0, i = 0; i < 2; cpu++) {
		if (!CPU_ISSET(cpu, &allowed))
			continue;
		thread[i] = start_on(cpu, &side[i]);
		i++;
	}
	pthread_join(thread[0], NULL);
	pthread_join(thread[1], NULL);
	assert_int_equal(side[0].wrong_verdicts + side[1].wrong_verdicts, 0);
}

static struct side *prepare(bool is_reply, uint8_t flags)
{
	struct side *s = &side[is_reply];
	uint8_t frame[PKT_MAX];

	s->prog_fd = bf_program_fd(b, is_reply ? BF_UP_OUT : BF_MESH_IN);
	s->verdict = ACT_REDIRECT;
	s->wrong_verdicts = 0;
	for (uint16_t i = 0; i < FLOWS; i++) {
		struct pkt_spec p =
			(is_reply ? from_backend : from_edge)(c, FIRST_PORT + i, flags).pkt;

		p.payload = flags == ACK;
		p.ack = 1;
		s->bytes = (uint32_t)pkt_build(&p, frame);
		memcpy(s->frame[i], frame, s->bytes);
	}
	return s;
}

static void begin_handshakes(void **state)
{
	struct dp_local l = bf_local(svc_of(c));

	b = begin(state, c);
	l.max_conns = UINT16_MAX;
	bf_set_local(b, svc_of(c), &l);
	run_alone(prepare(false, SYN));
	run_alone(prepare(true, SYN | ACK));
}

static void race(uint8_t client_flags, uint8_t backend_flags)
{
	prepare(false, client_flags);
	prepare(true, backend_flags);
	run_both();
}

static bool check_state(void *arg, const void *key, void *value)
{
	const struct dp_flow_rev *r = value;
	uint32_t bits = *(uint32_t *)arg;
	struct dp_place place;

	assert_int_equal(r->state & bits, bits);
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_places"), key, &place), -ENOENT);
	return false;
}

/* Every flow has these bits in its state, and no place. */
static void expect_ended(uint32_t bits)
{
	assert_true(bf_flow_count(b, true, true) + bf_flow_count(b, false, true) >= FLOWS);
	bf_flow_each(b, true, true, check_state, &bits);
	bf_flow_each(b, false, true, check_state, &bits);
}

static void test_fins_when_they_cross_then_the_connection_is_closed(void **state)
{
	for (int round = 0; round < ROUNDS; round++) {
		begin_handshakes(state);
		run_alone(prepare(false, ACK));
		race(FIN_ACK, FIN_ACK);
		expect_ended(DP_FLOW_ENDING);
	}
}

static void test_reset_when_it_crosses_data_then_the_connection_is_not_open(void **state)
{
	for (int round = 0; round < ROUNDS; round++) {
		begin_handshakes(state);
		run_alone(prepare(false, ACK));
		race(RST, ACK);
		expect_ended(DP_FLOW_LAPSED);
	}
}

static void test_fin_when_its_flow_is_becoming_assured_then_it_is_kept(void **state)
{
	for (int round = 0; round < ROUNDS; round++) {
		begin_handshakes(state);
		race(ACK, FIN_ACK);
		expect_ended(DP_FLOW_FIN_OUT);
	}
}

static void set_move(enum dp_move move)
{
	struct dp_room room = {.entries = BF_FLOWS_MAX, .move = move};

	bf_put_many(b, "dp_room", &(uint32_t){0}, &room, 1);
}

static void prepare_copies(struct side *s)
{
	struct dp_sweep_request request = {.step = DP_COPY_REV, .count = 1};
	struct dp_flow_rev_key key = {.bport_be = htons(8080), .l4_proto = IPPROTO_TCP};

	s->prog_fd = bf_keep_fd(&b->keep, b->skel->progs.dp_sweep);
	s->verdict = 0;
	s->bytes = offsetof(struct dp_sweep_request, key[1]);
	bf_addr(BF_CLIENT4, key.client);
	for (uint16_t i = 0; i < FLOWS; i++) {
		key.cport_be = htons(FIRST_PORT + i);
		memcpy(request.key, &key, sizeof(key));
		memcpy(s->frame[i], &request, s->bytes);
	}
}

static void test_fin_when_its_table_is_growing_then_it_is_kept(void **state)
{
	for (int round = 0; round < ROUNDS; round++) {
		begin_handshakes(state);
		set_move(DP_MOVE_SHARED);
		run_alone(prepare(false, ACK));
		set_move(DP_MOVE_COPYING);
		prepare_copies(&side[0]);
		prepare(true, FIN_ACK);
		run_both();
		set_move(DP_MOVE_NONE);
		bf_table_clear(bf_map(b, "dp_fwd_prev"));
		bf_table_clear(bf_map(b, "dp_rev_prev"));
		expect_ended(DP_FLOW_FIN_OUT);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_fins_when_they_cross_then_the_connection_is_closed),
		cmocka_unit_test(test_reset_when_it_crosses_data_then_the_connection_is_not_open),
		cmocka_unit_test(test_fin_when_its_flow_is_becoming_assured_then_it_is_kept),
		cmocka_unit_test(test_fin_when_its_table_is_growing_then_it_is_kept),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
