/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/edge/check_bed.h - one check on a loop, and a server, a thread with a script, that answers it. */
#ifndef TESTS_UNIT_EDGE_CHECK_BED_H
#define TESTS_UNIT_EDGE_CHECK_BED_H

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "edge/health/internal.h"
#include "tests/unit/lib/fake_clock.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))
#define LIMIT_MS 20000 /* of the fake clock */

/* ---- the server */

static struct server {
	int type, fd;
	uint16_t port;
	pthread_t thread;
	const char *say; /* bytes, or one of the words below */
	size_t say_len;
	char asked[2048]; /* the last request */
	size_t asked_len;
	volatile bool is_ended;
	volatile bool is_asked, may_answer, is_reset; /* RESET waits in between */
	volatile bool has_said_all;
} server;

#define ENDLESS "(endless)" /* a body without end */
#define ENDLESS_HEAD "(endless head)"
#define HANG "(hang)"	    /* not a byte */
#define NO_BODY "(no body)" /* yet */
#define RESET "(reset)"	    /* a good answer, and a reset right behind it */
#define CLOSE "(close)"

static void say_endlessly(int fd, const char *head, const char *more)
{
	if (send(fd, head, strlen(head), MSG_NOSIGNAL) < 0)
		return;
	while (send(fd, more, strlen(more), MSG_NOSIGNAL) > 0)
		;
}

/* Closed with the request unread: the kernel sends a reset. */
static void answer_unread(int fd)
{
	static const char ok[] = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

	(void)recv(fd, server.asked, 1, MSG_PEEK);
	server.is_asked = true;
	while (!server.may_answer)
		usleep(1000);
	(void)send(fd, ok, strlen(ok), MSG_NOSIGNAL);
}

static void answer(int fd)
{
	ssize_t n = recv(fd, server.asked, sizeof(server.asked) - 1, 0);
	char rest[256];

	server.asked_len = n > 0 ? (size_t)n : 0;
	server.asked[server.asked_len] = 0;
	if (strcmp(server.say, CLOSE) == 0)
		return;
	if (strcmp(server.say, ENDLESS) == 0)
		say_endlessly(fd, "HTTP/1.1 200 OK\r\n\r\n", "all work and no play ");
	else if (strcmp(server.say, ENDLESS_HEAD) == 0)
		say_endlessly(fd, "HTTP/1.1 200 OK\r\n", "X-Header: and another one of them\r\n");
	else if (strcmp(server.say, NO_BODY) == 0)
		(void)send(fd, "HTTP/1.1 200 OK\r\n\r\n", 19, MSG_NOSIGNAL);
	else if (strcmp(server.say, HANG) != 0)
		(void)send(fd, server.say, server.say_len, MSG_NOSIGNAL);
	server.has_said_all = true;
	if (server.say[0] == '(')
		while (recv(fd, rest, sizeof(rest), 0) > 0)
			;
}

/* DNS: the id of the question and, behind 12 bytes of a header that `say` has, the question itself; then the rest. */
static size_t dns_reply(uint8_t *reply, const char *question, size_t len)
{
	memcpy(reply, server.say, 12);
	memcpy(reply, question, 2);
	memcpy(reply + 12, question + 12, len - 12);
	memcpy(reply + len, server.say + 12, server.say_len - 12);
	return len + server.say_len - 12;
}

static bool is_guessed_first; /* one with another id comes before the answer */

static void answer_dns(void)
{
	struct sockaddr_in from;
	socklen_t from_len = sizeof(from);
	uint8_t reply[2048];
	ssize_t n = recvfrom(server.fd, server.asked, sizeof(server.asked), 0,
			     (struct sockaddr *)&from, &from_len);

	if (n < 12)
		return;
	if (server.say_len < 12)
		memcpy(reply, server.say, server.say_len), n = (ssize_t)server.say_len;
	else
		n = (ssize_t)dns_reply(reply, server.asked, (size_t)n);
	if (is_guessed_first) {
		reply[0] ^= 0x55;
		(void)sendto(server.fd, reply, (size_t)n, 0, (struct sockaddr *)&from, from_len);
		reply[0] ^= 0x55;
	}
	(void)sendto(server.fd, reply, (size_t)n, 0, (struct sockaddr *)&from, from_len);
	server.has_said_all = true;
}

static void answer_dns_tcp(int fd)
{
	uint8_t reply[2048];
	ssize_t n = recv(fd, server.asked, sizeof(server.asked), 0);
	size_t len;

	if (n < 14)
		return;
	len = dns_reply(reply + 2, server.asked + 2, (size_t)n - 2);
	reply[0] = (uint8_t)(len >> 8);
	reply[1] = (uint8_t)len;
	/* In pieces, the first of them half of the length. */
	for (size_t at = 0, step = 1; at < len + 2; at += step, step = 7) {
		size_t left = len + 2 - at;

		(void)send(fd, reply + at, left < step ? left : step, MSG_NOSIGNAL);
	}
}

static bool is_dns;

static void *serve(void *arg)
{
	(void)arg;
	if (server.type == SOCK_DGRAM) {
		while (!server.is_ended)
			answer_dns();
		return NULL;
	}
	while (!server.is_ended) {
		int fd = accept(server.fd, NULL, NULL);

		if (fd < 0)
			break;
		if (!server.is_ended && strcmp(server.say, RESET) == 0)
			answer_unread(fd);
		else if (!server.is_ended)
			is_dns ? answer_dns_tcp(fd) : answer(fd);
		close(fd);
		server.is_reset = server.may_answer;
	}
	return NULL;
}

static void server_start(int type, const char *say, size_t say_len)
{
	struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x7f000002)};
	socklen_t len = sizeof(in);

	memset(&server, 0, sizeof(server));
	server.type = type;
	server.say = say;
	server.say_len = say_len;
	server.fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(server.fd, (struct sockaddr *)&in, sizeof(in)), 0);
	if (type == SOCK_STREAM)
		assert_int_equal(listen(server.fd, 16), 0);
	assert_int_equal(getsockname(server.fd, (struct sockaddr *)&in, &len), 0);
	server.port = ntohs(in.sin_port);
	assert_int_equal(pthread_create(&server.thread, NULL, serve, NULL), 0);
}

static void server_stop(void)
{
	struct sockaddr_in in = {.sin_family = AF_INET,
				 .sin_port = htons(server.port),
				 .sin_addr.s_addr = htonl(0x7f000002)};
	int fd = socket(AF_INET, server.type | SOCK_CLOEXEC, 0);

	server.is_ended = true;
	(void)connect(fd, (struct sockaddr *)&in, sizeof(in));
	(void)send(fd, "end", 3, MSG_NOSIGNAL);
	pthread_join(server.thread, NULL);
	close(fd);
	close(server.fd);
}

/* ---- the check */

static struct bed {
	uv_loop_t uv;
	uv_timer_t limit;
	bool is_limit_over, is_closed;
	struct check_pool *pool;
	struct check *check;
	unsigned calls;
	struct check_result last;
	char dir[64];
	bool (*may_time_out)(void); /* NULL: never */
} bed;

/* The clock stands still during a probe, so a probe times out only when the test wants that. */
static bool is_probing(void)
{
	return bed.pool->running[0] + bed.pool->running[1] > 0 &&
	       !(bed.may_time_out && bed.may_time_out());
}

static bool has_server_said_all(void)
{
	return server.has_said_all;
}

static void on_limit(uv_timer_t *t)
{
	(void)t;
	bed.is_limit_over = true;
}

static int setup(void **state)
{
	struct check_pool_config cfg = {.program_dir = bed.dir};

	(void)state;
	memset(&bed, 0, sizeof(bed));
	snprintf(bed.dir, sizeof(bed.dir), "/tmp/edge-check-XXXXXX");
	assert_non_null(mkdtemp(bed.dir));
	fake_clock_start(is_probing);
	uv_loop_init(&bed.uv);
	uv_timer_init(&bed.uv, &bed.limit);
	uv_timer_start(&bed.limit, on_limit, LIMIT_MS, 0);
	return check_pool_open(&bed.uv, &cfg, &bed.pool);
}

static void on_pool_closed(void *arg)
{
	*(bool *)arg = true;
}

static int teardown(void **state)
{
	char command[100];

	(void)state;
	check_stop(bed.check);
	check_pool_close(bed.pool, on_pool_closed, &bed.is_closed);
	uv_close((uv_handle_t *)&bed.limit, NULL);
	uv_run(&bed.uv, UV_RUN_DEFAULT);
	snprintf(command, sizeof(command), "rm -rf %s", bed.dir);
	return !bed.is_closed || system(command) || uv_loop_close(&bed.uv);
}

static void on_result(const struct check_result *r, void *arg)
{
	(void)arg;
	bed.calls++;
	bed.last = *r;
	uv_stop(&bed.uv);
}

static void start(const char *text, uint16_t port, enum model_health_state state)
{
	struct check_of of = {.port = port, .name = "web/127.0.0.2:80", .state = state};
	struct model_check spec;
	struct err e;

	if (model_check_parse(text, &spec, &e))
		fail_msg("%s: %s", text, e.text);
	assert_int_equal(ip_parse("127.0.0.2", &of.addr), 0);
	assert_int_equal(check_start(bed.pool, &of, &spec, on_result, NULL, &bed.check), 0);
}

/* The first result from unknown, and all of its text. */
static void expect(const char *text, uint16_t port, enum model_health_state state, bool is_warning,
		   const char *why)
{
	struct check_look look;
	unsigned int timeout_ms = 0;

	if (strncmp(why, "timed out after ", 16) == 0)
		timeout_ms = (unsigned int)strtoul(why + 16, NULL, 10);
	if (timeout_ms && !bed.may_time_out)
		bed.may_time_out = has_server_said_all;
	start(text, port, MODEL_HEALTH_UNKNOWN);
	while (!bed.calls && !bed.is_limit_over)
		fake_clock_turn(&bed.uv);
	check_see(bed.check, &look);
	if (!bed.calls || bed.last.state != state || bed.last.is_warning != is_warning ||
	    strncmp(look.output, why, strlen(why)) != 0)
		fail_msg("%s: state %d, '%s', want %d, '%s'", text, bed.last.state, look.output,
			 state, why);
	assert_true(look.unix_ms && look.streak == 1 && !look.is_under_way && look.next_ms);
	/* After its timeout, a probe looks for an answer for one more millisecond. */
	assert_int_equal(look.took_us, timeout_ms ? (timeout_ms + 1) * 1000 : 0);
}

#define PATIENT ",interval=60s,timeout=15s"

#endif
