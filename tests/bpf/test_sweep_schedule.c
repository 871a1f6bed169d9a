/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* When edgefwd begins to sweep a quiet node. */
#define dp_has_senders fake_has_senders
/* NOLINTNEXTLINE(bugprone-suspicious-include): the function above is replaced */
#include "edge/forwarder/loader/sweep.c"

#include "tests/lib/bpf_fixture.h"

static struct dp_local locals[DP_LOCAL_MAX];

bool fake_has_senders(const struct dp_loader *d)
{
	(void)d;
	return false;
}

static void test_node_when_quiet_then_swept_only_with_a_guest_and_a_flow(void **state)
{
	(void)state;
	for (uint8_t bits = 0; bits < 8; bits++) {
		struct dp_room room = {.entries = 65536, .held = bits & 1};
		struct dp_loader d = {
			.room = &room, .beat = &(struct dp_beat){0}, .locals = locals};

		locals[0] = (struct dp_local){.live = !!(bits & 2), .ifindex = bits & 4u};
		locals[1].live = 1; /* on the host */
		for (int second = 0; second < 20; second++)
			dp_sweep_tick(&d, true);
		assert_int_equal(d.sweep.is_running, bits == 7);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_node_when_quiet_then_swept_only_with_a_guest_and_a_flow),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
