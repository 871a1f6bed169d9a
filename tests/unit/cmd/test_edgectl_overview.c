/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What `edgectl status` prints at a terminal, of a made-up mesh. Without a terminal, --brief has 80 columns. */
#include "tests/unit/cmd/edgectl_run.h"

static void run_brief(void)
{
	assert_int_equal(run("status --brief"), 0);
	assert_string_equal(err_out, "");
	for (const char *line = out; *line; line += strcspn(line, "\n") + 1)
		if (strcspn(line, "\n") > 80)
			fail_msg("a line is too long:\n%s", out);
}

static void add_traffic(void)
{
	fake.rate[0] = (struct agent_rate){AGENT_RATE_PATH, "fra", "ams", 9000, ""};
	fake.rate[1] = (struct agent_rate){AGENT_RATE_PATH, "fra", "sin", 3000, "a1"};
	fake.rate[2] = (struct agent_rate){AGENT_RATE_PATH, "ams", "ams", 0.5, ""};
	fake.rate[3] = (struct agent_rate){AGENT_RATE_SERVED, "", "ams", 9000.5, ""};
	fake.rate[4] = (struct agent_rate){AGENT_RATE_SERVICE, "", "dns", 2500000, ""};
}

static void test_brief_when_there_is_traffic_then_each_region_and_service_has_a_line(void **state)
{
	(void)state;
	add_traffic();
	must_start();
	run_brief();
	assert_ptr_equal(strstr(out, "7 problems in mesh lab, seen from a1 (edged 0.1.0)\n"
				     "  ! critical: service dns (IPv6) has no usable backend"),
			 out);
	must_print("`edgectl route show dns`");
	must_print("\nREGION  STATE     NODES  BACKENDS   IN/S  SERVED/S  SENDS TO\n"
		   "ams *   up          1/1       1/1    0.5      9000  -\n"
		   "fra     degraded    0/1       0/1  12.0k         0  ams 75 % +1\n"
		   "sin     degraded    0/2       0/1      0         0  -\n"
		   "(all)               1/4       1/3  12.0k      9000\n"
		   "bypass: fra reaches sin through a1\n");
	must_print("\nSERVICE  ADDRESS        PORTS      BACKENDS  SERVED/S  NEW FLOWS  ANSWERED\n"
		   "dns      192.0.2.53 +1  udp/53 +1       1/3      2.5M          0         -\n"
		   "web      192.0.2.80     tcp/80          0/0         0          0         -\n");
	assert_null(strstr(out, "incomplete"));
	assert_int_equal(run("status --brief --wide"), 2);
}

static void test_brief_when_a_bypass_is_within_a_region_then_it_says_so(void **state)
{
	(void)state;
	fake.rate[0] = (struct agent_rate){AGENT_RATE_PATH, "fra", "fra", 3000, "a1"};
	must_start();
	run_brief();
	must_print("bypass: two nodes of fra reach each other through a1\n");
}

static void test_brief_when_a_region_does_not_report_then_sums_are_marked(void **state)
{
	(void)state;
	add_traffic();
	fake.gap[1] = AGENT_GAP_OLDER;
	fake.gap[2] = AGENT_GAP_UNHEARD;
	fake.node[3].state = GOSSIP_DEAD;
	must_start();
	run_brief();
	must_print("0.5      9000  -\n"
		   "fra     degraded    0/1       0/1  12.0k+         ?  ams 75 % +1\n"
		   "sin     down        0/2       0/1       ?         ?  -\n"
		   "(all)               1/4       1/3  12.0k+     9000+\n");
	must_print(" 2.5M+ ");
	must_print("\nincomplete (+ ?): nodes in sin are unheard\n"
		   "incomplete (+ ?): nodes in fra run an older release\n");
}

static void test_brief_when_nodes_are_drained_or_upgraded_then_says_so(void **state)
{
	(void)state;
	fake.node[1].is_edge_drained = fake.node[3].is_drained = true;
	snprintf(fake.node[1].node.version, sizeof(fake.node[1].node.version), "0.2.0");
	must_start();
	run_brief();
	must_print("\nfra     edge drained  ");
	must_print("\nsin     degraded, 1 drained  ");
	must_print("\n0.2.0        1  f1\n");
}

static void test_brief_when_names_are_long_then_optional_columns_give_way(void **state)
{
	(void)state;
	add_traffic();
	fake_node(3, "s2", "south-east-asia-singapore-west1", GOSSIP_ALIVE);
	snprintf(fake.service[1].name, sizeof(fake.service[1].name), "web-shop-of-the-company");
	must_start();
	run_brief();
	must_print("\nsouth-east-asia-singapore-west1  up ");
	must_print("\nweb-shop-of-the-company  192.0.2.80 ");
	assert_null(strstr(out, "SENDS TO"));
	assert_null(strstr(out, "PORTS"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LIVE(test_brief_when_there_is_traffic_then_each_region_and_service_has_a_line),
		LIVE(test_brief_when_a_bypass_is_within_a_region_then_it_says_so),
		LIVE(test_brief_when_a_region_does_not_report_then_sums_are_marked),
		LIVE(test_brief_when_nodes_are_drained_or_upgraded_then_says_so),
		LIVE(test_brief_when_names_are_long_then_optional_columns_give_way),
	};

	find_program();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
