/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Nodes are sockets on addresses of the loopback, which answer pings as a kernel does, or don't. */
#include <arpa/inet.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "bpf/abi/dp_abi.h"
#include "edge/health/tunnels.h"
#include "tests/unit/lib/fake_clock.h"

#define NODES 3
#define TICKS(ms) (((ms) + TUNNEL_PING_MS - 1) / TUNNEL_PING_MS)
#define CUT_TICKS (TUNNEL_MISSES + 1) /* a tick judges the pings of the ticks before it */
#define NEVER 100		      /* ticks */

static const struct node_id self = {{1}};

struct fake {
	uv_loop_t uv;
	struct tunnels *t;
	uint64_t now_ms;
	uint16_t port;
	struct {
		uv_poll_t poll;
		int fd;
		bool is_silent;
	} node[NODES];
	struct tunnel_node is[NODES];
	unsigned int changes[2]; /* to open, to cut */
	bool is_unanswered;	 /* what gossip says */
};

static void answer_pings(struct fake *f, size_t i)
{
	struct sockaddr_in from;
	socklen_t len = sizeof(from);
	struct dp_ping ping;

	while (recvfrom(f->node[i].fd, &ping, sizeof(ping), MSG_DONTWAIT, (struct sockaddr *)&from,
			&len) == sizeof(ping)) {
		ping.kind_be = htonl(1);
		if (!f->node[i].is_silent)
			(void)sendto(f->node[i].fd, &ping, sizeof(ping), 0,
				     (struct sockaddr *)&from, len);
	}
}

static void on_ping(uv_poll_t *h, int status, int events)
{
	(void)status;
	(void)events;
	for (size_t i = 0; i < NODES; i++)
		answer_pings(h->loop->data, i);
}

static void on_change(const struct node_id *id, bool is_cut, void *arg)
{
	struct fake *f = arg;

	assert_int_equal(id ? tunnels_is_cut(f->t, id) : tunnels_are_all_cut(f->t), is_cut);
	f->changes[is_cut]++;
}

static bool is_unanswered(void *arg)
{
	return ((const struct fake *)arg)->is_unanswered;
}

static int setup(void **state)
{
	struct fake *f = calloc(1, sizeof(*f));
	struct tunnels_config cfg = {
		.self = self, .is_unanswered_cb = is_unanswered, .change_cb = on_change, .arg = f};
	char text[32];
	struct err e;

	assert_non_null(f);
	fake_clock_start(NULL);
	assert_int_equal(uv_loop_init(&f->uv), 0);
	f->uv.data = f;
	for (int i = 0; i < NODES; i++) {
		struct sockaddr_in me = {.sin_family = AF_INET, .sin_port = htons(f->port)};
		socklen_t len = sizeof(me);

		snprintf(text, sizeof(text), "127.0.0.%d", 11 + i);
		assert_int_equal(inet_pton(AF_INET, text, &me.sin_addr), 1);
		assert_int_equal(ip_parse(text, &f->is[i].addr), 0);
		f->is[i].id.b[0] = (uint8_t)(9 - i); /* not in order */
		f->node[i].fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
		/* The first takes a free port; on other addresses it is free as well, or nearly always. */
		assert_int_equal(bind(f->node[i].fd, (struct sockaddr *)&me, sizeof(me)), 0);
		assert_int_equal(getsockname(f->node[i].fd, (struct sockaddr *)&me, &len), 0);
		f->port = ntohs(me.sin_port);
		uv_poll_init(&f->uv, &f->node[i].poll, f->node[i].fd);
		uv_poll_start(&f->node[i].poll, UV_READABLE, on_ping);
	}
	cfg.port = f->port;
	assert_int_equal(ip_parse("127.0.0.1", &cfg.from), 0);
	assert_int_equal(tunnels_open(&f->uv, &cfg, &f->t, &e), 0);
	assert_int_equal(tunnels_set(f->t, f->is, NODES), 0);
	*state = f;
	return 0;
}

static int teardown(void **state)
{
	struct fake *f = *state;

	tunnels_close(f->t, NULL, NULL);
	for (int i = 0; i < NODES; i++)
		uv_close((uv_handle_t *)&f->node[i].poll, NULL);
	uv_run(&f->uv, UV_RUN_DEFAULT);
	for (int i = 0; i < NODES; i++)
		close(f->node[i].fd);
	assert_int_equal(uv_loop_close(&f->uv), 0);
	free(f);
	return 0;
}

static void tick(struct fake *f)
{
	f->now_ms += TUNNEL_PING_MS;
	tunnels_tick(f->t, f->now_ms);
	fake_clock_flush_loopback();
	for (size_t i = 0; i < NODES; i++)
		answer_pings(f, i);
	fake_clock_flush_loopback();
}

/* The number of ticks until the first change to `is_cut`, or NEVER. */
static unsigned int ticks_until(struct fake *f, bool is_cut)
{
	unsigned int ticks = 0;

	for (; !f->changes[is_cut] && ticks < NEVER; ticks++)
		tick(f);
	return ticks;
}

static void test_tunnel_when_one_is_silent_then_cut_until_it_answers(void **state)
{
	struct fake *f = *state;

	assert_int_equal(ticks_until(f, true), NEVER);
	f->node[1].is_silent = true;
	assert_int_equal(ticks_until(f, true), CUT_TICKS);
	assert_true(tunnels_is_cut(f->t, &f->is[1].id));
	assert_false(tunnels_is_cut(f->t, &f->is[0].id));
	f->node[1].is_silent = false;
	/* The first tick sends a ping, and the second one reads its answer. */
	assert_int_equal(ticks_until(f, false), 2 + TICKS(TUNNEL_OPEN_MS));
	assert_false(tunnels_is_cut(f->t, &f->is[1].id));
	assert_int_equal(f->changes[true], 1);
}

static void test_tunnel_when_the_loop_runs_then_cut_on_time(void **state)
{
	struct fake *f = *state;
	const struct node_id *id = &f->is[1].id;

	f->node[1].is_silent = true;
	fake_clock_run(&f->uv, CUT_TICKS * TUNNEL_PING_MS - 1);
	assert_false(tunnels_is_cut(f->t, id));
	fake_clock_run(&f->uv, 1);
	assert_true(tunnels_is_cut(f->t, id));
	assert_int_equal(f->changes[true], 1);
}

/* A node that has not all its peers yet. */
static void test_tunnel_when_it_never_answered_then_cut(void **state)
{
	struct fake *f = *state;

	f->node[2].is_silent = true;
	assert_int_equal(ticks_until(f, true), CUT_TICKS);
	assert_true(tunnels_is_cut(f->t, &f->is[2].id));
}

static void test_tunnels_when_only_gossip_is_answered_then_nobody_is_accused(void **state)
{
	struct fake *f = *state;

	assert_int_equal(ticks_until(f, true), NEVER);
	for (int i = 0; i < NODES; i++)
		f->node[i].is_silent = true;
	assert_int_equal(ticks_until(f, true), NEVER);
}

static void test_tunnels_when_nothing_is_answered_then_all_are_cut(void **state)
{
	struct fake *f = *state;

	assert_int_equal(tunnels_set(f->t, f->is, 2), 0);
	f->is_unanswered = true;
	assert_int_equal(ticks_until(f, true), NEVER);
	for (int i = 0; i < NODES; i++)
		f->node[i].is_silent = true;
	assert_int_equal(ticks_until(f, true), CUT_TICKS);
	for (int i = 0; i < NODES; i++)
		assert_true(tunnels_is_cut(f->t, &f->is[i].id));
	assert_false(tunnels_is_cut(f->t, &self));
	/* Gossip gives the nodes up, one after the other. */
	assert_int_equal(tunnels_set(f->t, f->is + 2, 1), 0);
	assert_int_equal(ticks_until(f, false), NEVER);
	assert_int_equal(tunnels_set(f->t, f->is, 0), 0);
	assert_int_equal(ticks_until(f, false), NEVER);
	f->is_unanswered = false;
	assert_int_equal(ticks_until(f, false), TICKS(TUNNEL_OPEN_MS));
	assert_false(tunnels_is_cut(f->t, &f->is[0].id));
}

static void test_tunnels_when_process_was_frozen_then_nobody_is_accused(void **state)
{
	struct fake *f = *state;

	for (int i = 0; i < 3; i++) {
		assert_int_equal(ticks_until(f, true), NEVER);
		f->now_ms += 2000;
	}
	assert_int_equal(ticks_until(f, true), NEVER);
}

static void test_tunnels_when_others_are_named_then_states_stay(void **state)
{
	struct fake *f = *state;
	struct tunnel_node other[2] = {f->is[1], f->is[0]};

	f->node[1].is_silent = true;
	assert_int_equal(ticks_until(f, true), CUT_TICKS);
	assert_int_equal(tunnels_set(f->t, other, 2), 0);
	assert_true(tunnels_is_cut(f->t, &f->is[1].id));
	assert_false(tunnels_is_cut(f->t, &f->is[2].id));
	/* Another machine under the same id begins anew. */
	other[0].addr = f->is[2].addr;
	assert_int_equal(tunnels_set(f->t, other, 2), 0);
	assert_false(tunnels_is_cut(f->t, &f->is[1].id));
}

static void test_open_when_address_is_not_here_then_says_so(void **state)
{
	struct tunnels_config cfg = {.port = 1};
	struct fake *f = *state;
	struct tunnels *t;
	struct err e;

	assert_int_equal(ip_parse("192.0.2.1", &cfg.from), 0);
	assert_int_equal(tunnels_open(&f->uv, &cfg, &t, &e), -EADDRNOTAVAIL);
	assert_non_null(strstr(e.text, "192.0.2.1"));
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		T(test_tunnel_when_one_is_silent_then_cut_until_it_answers),
		T(test_tunnel_when_the_loop_runs_then_cut_on_time),
		T(test_tunnel_when_it_never_answered_then_cut),
		T(test_tunnels_when_only_gossip_is_answered_then_nobody_is_accused),
		T(test_tunnels_when_nothing_is_answered_then_all_are_cut),
		T(test_tunnels_when_process_was_frozen_then_nobody_is_accused),
		T(test_tunnels_when_others_are_named_then_states_stay),
		T(test_open_when_address_is_not_here_then_says_so),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
