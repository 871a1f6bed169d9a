/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Sends SYN probes to a real listener, which repeats its SYN-ACKs because no reset follows. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "tests/lib/bpf_live_prober.h"

#define PORT 8080
#define PAUSE_US 50000
#define PAUSES_MAX 200

static void send_syn(uint16_t sport)
{
	struct trace_flow f = {
		.l4_proto = IPPROTO_TCP, .sport = sport, .dport = PORT, .tcp_flags = TH_SYN};
	struct ip_addr vip;

	bf_addr(BF_CLIENT4, f.src.b);
	bf_addr("10.0.0.5", f.dst.b);
	bf_addr("192.0.2.12", vip.b);
	assert_int_equal(path_prober_send(&prober, NULL, &vip, DP_TOKEN(BF_SVC_HOST4, BF_USE), &f),
			 0);
}

static unsigned count_answers(void)
{
	struct dp_pulse pulse = bf_pulse(live.b, BF_SVC_HOST4);
	unsigned count = 0;

	for (size_t i = 0; i < DP_RANGES_MAX; i++)
		count += pulse.signs[i][DP_SIGN_PROBE_ANSWERED];
	return count;
}

/* Changes the time at which the probe with this source port was sent. */
static void shift_probe(uint16_t sport, int seconds)
{
	int fd = bf_map(live.b, "dp_path_probe");
	struct dp_flow_rev_key key;
	struct {
		uint32_t slot, sent_s;
	} note;

	assert_int_equal(bpf_map_get_next_key(fd, NULL, &key), 0);
	key.cport_be = htons(sport);
	assert_int_equal(bpf_map_lookup_elem(fd, &key, &note), 0);
	note.sent_s += (uint32_t)seconds;
	assert_int_equal(bpf_map_update_elem(fd, &key, &note, BPF_EXIST), 0);
}

static void test_the_repeated_answer_to_an_old_probe_is_not_counted(void **state)
{
	const uint16_t old = DP_PATH_PROBE_PORT_LO, recent = DP_PATH_PROBE_PORT_LO + 2;
	int listener;

	live_need(*state);
	listener = live_app_open(4, SOCK_STREAM, PORT);
	send_syn(old);
	shift_probe(old, -2);
	usleep(4 * PAUSE_US); /* The kernel then repeats the old answer first. */
	send_syn(recent);
	shift_probe(recent, 1);
	for (int i = 0; i < PAUSES_MAX && count_answers() < 3; i++)
		usleep(PAUSE_US);
	usleep(8 * PAUSE_US);
	assert_int_equal(count_answers(), 3);
	close(listener);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_the_repeated_answer_to_an_old_probe_is_not_counted,
				       live_setup),
	};
	int failures = cmocka_run_group_tests(tests, live_group_setup, live_group_teardown);

	path_prober_close(&prober);
	return failures;
}
