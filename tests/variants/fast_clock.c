/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Linked with --wrap=clock_getres, this file makes edgefwd report a kernel tick that is 50 times too long. All timeouts of the BPF
 * programs then pass 50 times faster. */
#include <time.h>

#define FASTER 50

int real_getres(clockid_t clock, struct timespec *ret_tick) __asm__("__real_clock_getres");
int wrap_getres(clockid_t clock, struct timespec *ret_tick) __asm__("__wrap_clock_getres");

int wrap_getres(clockid_t clock, struct timespec *ret_tick)
{
	int rc = real_getres(clock, ret_tick);

	if (!rc && clock == CLOCK_MONOTONIC_COARSE)
		ret_tick->tv_nsec *= FASTER;
	return rc;
}
