/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The program edgectl over a made-up mesh: flow counts, and drains with --wait and --seconds. */
#include "tests/unit/cmd/edgectl_run.h"

#define DRAIN "backend drain f1/dns/10.0.0.2:5300 --force "

static const struct agent_drain_edge lagging = {"f1", "is headless"};

static struct agent_drain_progress progress(uint32_t tcp, size_t edge_count)
{
	return (struct agent_drain_progress){.is_drained = true,
					     .flows = {.tcp = tcp, .is_known = true},
					     .flows_text = "",
					     .edge = &lagging,
					     .edge_count = edge_count};
}

static void must_complain(const char *part)
{
	if (!strstr(err_out, part))
		fail_msg("no \"%s\" in:\n%s", part, err_out);
}

static void test_lists_when_they_show_flows_then_count_and_tell_unknown_from_zero(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(run("backend list"), 0);
	assert_int_equal(fake.got_flows.backend_count, 0);
	assert_int_equal(run("backend list --wide"), 0);
	assert_int_equal(fake.got_flows.max_age_ms, 0);
	must_print("100        0  ");
	must_print("100        8  ");
	must_print("100  unknown  ");
	assert_int_equal(run("--json backend list"), 0);
	must_print("\"flows\": 8,\n      \"tcp_flows\": 7,\n      \"udp_flows\": 1");
	must_print("\"flows\": null");
	assert_int_equal(run("backend show f1/dns/10.0.0.2:5300"), 0);
	assert_int_equal(fake.got_flows.backend_count, 1);
	must_print("flows     0\n");
	assert_int_equal(run("backend show f1/dns/10.0.0.9:5300"), 1);
}

/* A count of 0 from before the last edge applied the drain proves nothing. */
static void test_wait_when_a_flow_arrives_late_then_waits_for_it_too(void **state)
{
	(void)state;
	fake.progress[0] = progress(0, 1);
	fake.progress[1] = progress(0, 0);
	fake.progress[2] = progress(1, 0);
	fake.progress[3] = progress(0, 0);
	fake.progress_count = 4;
	must_start();
	assert_int_equal(run(DRAIN "--wait --seconds 600"), 0);
	must_print("no flow is left");
	assert_int_equal(fake.got_seconds, 600);
	assert_int_equal(fake.progress_asked, 4);
	assert_true(fake.got_edges[1]);
	assert_false(fake.got_edges[2]);
}

static void test_wait_when_something_is_left_then_fails_and_names_it(void **state)
{
	(void)state;
	fake.progress[0] = progress(2, 1);
	fake.progress_count = 1;
	must_start();
	assert_int_equal(run("node drain f1 --force --wait=1ms"), 1);
	must_complain("open flows: 2 (2 TCP, 0 UDP)");
	must_complain("edge f1 may still send new flows: it is headless");
	fake.progress[0] = progress(0, 0);
	fake.progress[0].flows.is_known = false;
	assert_int_equal(run(DRAIN "--json --wait=1ms"), 1);
	must_print("\"is_done\": false");
	must_print("\"flows\": null");
	fake.progress[0] = progress(0, 0);
	fake.progress[0].is_drained = false;
	assert_int_equal(run(DRAIN "--wait"), 1);
	must_complain("the drain is no longer in effect");
}

/* The region sin has the nodes s1 and s2. Each takes two requests when it is empty. */
static void test_wait_when_a_region_is_drained_then_waits_for_each_of_its_nodes(void **state)
{
	(void)state;
	fake.progress[0] = fake.progress[1] = progress(0, 0);
	fake.progress[2] = progress(2, 0);
	fake.progress_count = 3;
	must_start();
	assert_int_equal(run("region drain sin --force --wait=1ms"), 1);
	must_complain("open flows on s2: 2 (2 TCP, 0 UDP)");
	fake.progress_asked = 0;
	assert_int_equal(run("region drain sin --force --wait=1ms --json"), 1);
	must_print("\"node\": \"s2\"");
	fake.progress_asked = 0;
	fake.progress_count = 1;
	assert_int_equal(run("region drain sin --force --wait"), 0);
	must_print("no flow is left");
	assert_int_equal(fake.progress_asked, 4);
	fake.verbs = 0;
	assert_int_equal(run("region drain nyc --force --wait"), 1);
	must_complain("does not know the nodes of region nyc");
	assert_int_equal(fake.verbs, 0);
}

static void test_drain_when_no_edge_would_be_left_then_warns(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(run("node drain a1 --edge-only"), 0);
	assert_string_equal(err_out, "");
	fake.outage = "no edge";
	assert_int_equal(run("region drain ams --edge-only"), 0);
	assert_string_equal(err_out, "edgectl: warning: no edge\n");
}

static void test_wait_when_the_duration_is_bad_then_nothing_is_drained(void **state)
{
	static const char *const bad[] = {"",	  "0",	  "-5",	   "5x",
					  "1.5s", "soon", "1001h", "99999999999999999999"};
	char line[128];

	(void)state;
	must_start();
	for (size_t i = 0; i < COUNT(bad); i++) {
		snprintf(line, sizeof(line), DRAIN "--wait=%s", bad[i]);
		assert_int_equal(run(line), 2);
		must_complain("expected a duration");
	}
	assert_int_equal(fake.verbs, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LIVE(test_lists_when_they_show_flows_then_count_and_tell_unknown_from_zero),
		LIVE(test_wait_when_a_flow_arrives_late_then_waits_for_it_too),
		LIVE(test_wait_when_something_is_left_then_fails_and_names_it),
		LIVE(test_wait_when_a_region_is_drained_then_waits_for_each_of_its_nodes),
		LIVE(test_drain_when_no_edge_would_be_left_then_warns),
		LIVE(test_wait_when_the_duration_is_bad_then_nothing_is_drained),
	};

	find_program();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
