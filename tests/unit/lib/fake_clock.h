/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/lib/fake_clock.h - a monotonic clock that moves only when the test moves it.
 *
 * This header replaces clock_gettime() for the whole program, including libuv's timers, so one file of a program may include it.
 * The wall clock and the CPU clocks stay real. The monotonic clock is real until the first fake_clock_start().
 *
 * Use fake_clock_turn() in place of uv_run(UV_RUN_ONCE), which would wait for ever for a timer. When the loop has nothing to do,
 * the clock jumps to the next timer. While the test's `is_busy` function says that a real thread or process still has work to do,
 * the clock stands still and the loop waits for that work. No timeout can then expire because the machine is slow.
 */
#ifndef TESTS_UNIT_LIB_FAKE_CLOCK_H
#define TESTS_UNIT_LIB_FAKE_CLOCK_H

#include <arpa/inet.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

/* After so many turns at one time, the loop spins or the real work hangs. A turn waits for 1 ms, so this is a minute or more. */
#define FAKE_CLOCK_TURNS_MAX 60000

static struct {
	_Atomic uint64_t now_ms; /* 0: the clock is real */
	bool (*is_busy)(void);
	unsigned int turns; /* since the clock last moved */
	int echo_fd;	    /* a loopback socket that is connected to itself */
} fake_clock;

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
	uint64_t now_ms = fake_clock.now_ms;

	if (!now_ms || (clock_id != CLOCK_MONOTONIC && clock_id != CLOCK_MONOTONIC_COARSE &&
			clock_id != CLOCK_MONOTONIC_RAW))
		return (int)syscall(SYS_clock_gettime, clock_id, tp);
	tp->tv_sec = (time_t)(now_ms / 1000);
	tp->tv_nsec = (long)(now_ms % 1000) * 1000000;
	return 0;
}

/* This ends the program, because a failed assertion would jump out of libuv and leave its loop unusable. */
static inline void fake_clock_require(bool is_true, const char *what)
{
	if (is_true)
		return;
	fprintf(stderr, "error: fake clock: %s\n", what);
	abort();
}

static inline uint64_t fake_clock_ms(void)
{
	return fake_clock.now_ms;
}

/* Stops the clock. A later call only replaces `is_busy`, which is NULL if the test has no other thread or process. */
static inline void fake_clock_start(bool (*is_busy)(void))
{
	struct sockaddr_in self = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	socklen_t len = sizeof(self);
	int fd;

	fake_clock.is_busy = is_busy;
	fake_clock.turns = 0;
	if (fake_clock.now_ms)
		return;
	fake_clock.now_ms = (uv_hrtime() / 1000000000 + 1) * 1000;
	fake_clock.echo_fd = fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	fake_clock_require(fd >= 0 && !bind(fd, (struct sockaddr *)&self, len) &&
				   !getsockname(fd, (struct sockaddr *)&self, &len) &&
				   !connect(fd, (struct sockaddr *)&self, len),
			   "cannot open a loopback socket");
}

/* Time passes and no loop runs, as if the process was frozen. */
static inline void fake_clock_jump(uint64_t ms)
{
	fake_clock.now_ms += ms;
	fake_clock.turns = 0;
}

/* A busy kernel may deliver local packets after send() has returned. One more datagram queues behind them. */
static inline void fake_clock_flush_loopback(void)
{
	struct pollfd echo = {.fd = fake_clock.echo_fd, .events = POLLIN};
	char byte = 0;

	fake_clock_require(send(echo.fd, &byte, 1, 0) == 1, "cannot send on the loopback");
	while (recv(echo.fd, &byte, 1, MSG_DONTWAIT) != 1)
		fake_clock_require(poll(&echo, 1, 60000) != 0, "the loopback delivers nothing");
}

/* Would the loop do nothing if it ran now? */
static inline bool fake_clock_is_idle(uv_loop_t *uv)
{
	struct pollfd events = {.fd = uv_backend_fd(uv), .events = POLLIN};

	fake_clock_flush_loopback();
	uv_update_time(uv);
	return (uv_backend_timeout(uv) != 0 || !uv_loop_alive(uv)) && poll(&events, 1, 0) == 0;
}

/* One turn of the loop. If the loop is idle and `is_busy` is false, the clock first jumps to the next timer or by `most_ms`. */
static inline void fake_clock_step(uv_loop_t *uv, bool is_busy, uint64_t most_ms)
{
	struct pollfd events = {.fd = uv_backend_fd(uv), .events = POLLIN};

	fake_clock_require(++fake_clock.turns < FAKE_CLOCK_TURNS_MAX,
			   "the loop spins, or the event that the test waits for does not come");
	if (fake_clock_is_idle(uv)) {
		int next_ms = uv_backend_timeout(uv);

		if (is_busy)
			(void)poll(&events, 1, 1);
		else
			fake_clock_jump(next_ms > 0 && (uint64_t)next_ms < most_ms
						? (uint64_t)next_ms
						: most_ms);
	}
	uv_run(uv, UV_RUN_NOWAIT);
}

static inline bool fake_clock_is_busy(void)
{
	return fake_clock.is_busy && fake_clock.is_busy();
}

/* One turn of the loop, for use in `while (!condition)`. */
static inline void fake_clock_turn(uv_loop_t *uv)
{
	fake_clock_step(uv, fake_clock_is_busy(), 1000);
}

/* One turn of the loop in which no time passes, for an event that must come without a timer. */
static inline void fake_clock_turn_still(uv_loop_t *uv)
{
	fake_clock_step(uv, true, 0);
}

/* Runs the loop for exactly `ms`, and then until it has done all that is due. */
static inline void fake_clock_run(uv_loop_t *uv, uint64_t ms)
{
	uint64_t end_ms = fake_clock.now_ms + ms;

	while (fake_clock.now_ms < end_ms)
		fake_clock_step(uv, fake_clock_is_busy(), end_ms - fake_clock.now_ms);
	while (fake_clock_is_busy() || !fake_clock_is_idle(uv))
		fake_clock_turn_still(uv);
}

#endif
