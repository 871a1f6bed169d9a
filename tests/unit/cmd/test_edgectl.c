/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The program edgectl, looking at a made-up mesh: what it prints of it, for people and as JSON. */
#include <jansson.h>

#include "tests/unit/cmd/edgectl_run.h"

static void test_status_when_asked_then_problems_come_first_and_ages_show(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(run("status"), 0);
	assert_string_equal(err_out, "");
	must_print(
		"mesh lab, seen from node a1 (ams), edged 0.1.0, protocol 1\n"
		"4 nodes: 1 alive, 1 headless, 1 suspect, 1 dead; records differ; 2 services; 3 "
		"backends\n"
		"\nPROBLEMS\n  ! service dns (IPv6) has no usable backend (0 configured) (hop: ");
	must_print("service: dns)\n    Run `edgectl route show dns`");
	must_print("\n ams\n  a1 *  alive     3.2 s  -");
	must_print("\n fra\n  f1    headless  3.2 s  200 ms ago  1.5 ms  edge+worker  "
		   "10.0.0.2:7946  differ for 1.5 s");
	must_print("dns      192.0.2.53, 2001:db8::53  udp/53, tcp/53-59  5tuple     1/3  sin 0/1, "
		   "fra 0/1, ams 1/1");
	must_print("a1/dns/10.0.0.1:5300  ams     passing  1.0 min ago     100  ");
	must_print(
		"forwarder: connected, maps written\nroutes: computed 500 ms ago in 120 us (worst "
		"300 us)");
	must_print("event loop: delay up to 0 ms in the last 10 s (worst 0 ms); gossip: 0 B/s in, "
		   "0 B/s "
		   "out");
	fake.lacks_meta = true;
	assert_int_equal(run("status"), 0);
	must_print("forwarder: connected, maps written, no XDP metadata (TC classifies packets "
		   "instead)\n");
	assert_true(strstr(out, "PROBLEMS") < strstr(out, "NODE "));
}

static void test_status_when_a_node_is_removed_then_it_is_not_counted(void **state)
{
	(void)state;
	fake.member[2].is_removed = true;
	must_start();
	assert_int_equal(run("status"), 0);
	must_print("\n3 nodes: 1 alive, 1 headless, 1 suspect; ");
	must_print("dead, removed");
}

static void set_version(size_t node, const char *version)
{
	snprintf(fake.node[node].node.version, sizeof(fake.node[node].node.version), "%s", version);
}

static void test_status_when_versions_agree_then_only_wide_tables_show_them(void **state)
{
	(void)state;
	fake.fwd_version = "0.1.0";
	set_version(1, ""); /* unknown, which is no difference */
	set_version(2, "0.0.9");
	fake.member[2].is_removed = true;
	must_start();
	assert_int_equal(run("status"), 0);
	assert_null(strstr(out, "VERSION"));
	assert_null(strstr(out, "runs edgefwd"));
	assert_int_equal(run("status --wide"), 0);
	must_print("VERSION\n");
	assert_int_equal(run("node list"), 0);
	must_print("  0.1.0\n");
}

static void test_status_when_versions_differ_then_lists_the_nodes_of_each(void **state)
{
	(void)state;
	fake.fwd_version = "0.2.0";
	set_version(2, "0.2.0~1480.g1a2b3c4");
	set_version(3, "");
	must_start();
	assert_int_equal(run("status"), 0);
	must_print("\nthis node runs edgefwd 0.2.0 and edged 0.1.0\n");
	must_print("\nVERSION              COUNT  NODES\n"
		   "unknown                  1  s2\n"
		   "0.1.0                    2  a1, f1\n"
		   "0.2.0~1480.g1a2b3c4      1  s1\n\n");
}

static void test_status_check_when_asked_then_one_line_and_a_code(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(run("status --check"), 1);
	assert_string_equal(err_out, "");
	must_print("problems: service dns (IPv6) has no usable backend (0 configured) (hop: ");
	assert_ptr_equal(strchr(out, '\n'), out + strlen(out) - 1);
	assert_int_equal(run("status --check --json"), 1);
	must_print("\"is_well\": false");
	assert_int_equal(run("status --check --socket /nowhere"), 3);
	assert_string_equal(
		out,
		"unknown: can't reach edged at /nowhere: no such socket (is edged running?)\n");
	assert_string_equal(err_out, "");
	assert_int_equal(run("node list --check"), 2);
}

static void test_commands_when_json_then_the_result_as_it_is(void **state)
{
	static const struct {
		const char *line, *key;
		size_t count;
	} row[] = {
		{"--json status", "nodes", 4},
		{"status --json", "problems", 7},
		{"node list --json", "nodes", 4},
		{"service --json list", "services", 2},
		{"backend list --json", "backends", 3},
		{"backend list web --json", "backends", 0},
		{"route show dns --json", "families", 2},
		{"stats --json", "reasons", 0},
	};

	(void)state;
	must_start();
	for (size_t i = 0; i < COUNT(row); i++) {
		json_error_t why;
		json_t *j;

		assert_int_equal(run(row[i].line), 0);
		j = json_loads(out, 0, &why);
		if (!j || json_array_size(json_object_get(j, row[i].key)) != row[i].count)
			fail_msg("%s: %s %s", row[i].line, j ? "wrong" : why.text, out);
		json_decref(j);
	}
	assert_int_equal(run("service add x --vip 192.0.2.7 --port udp/1 --json"), 0);
	must_print("{\n  \"text\": \"done\",\n  \"changed\": false\n}\n");
}

static void test_lists_when_asked_then_tables(void **state)
{
	(void)state;
	fake.has_maps = true;
	must_start();
	assert_int_equal(run("node list"), 0);
	must_print("  NODE  STATE     FOR    LAST SEEN");
	assert_int_equal(run("node show a1"), 0);
	must_print("reported by this node about f1: does not hear it, for 5.0 s\n");
	must_print("  TO REGION  ROUND TRIP  LOSS\n  fra           < 60 ms  1 to 5 %\n");
	must_print("reported 2.0 s ago\n");
	assert_int_equal(run("node show f1"), 0);
	must_print("problem: node f1 (fra) is degraded: it stalls part of the time\n");
	must_print("reported about this node by a1: does not hear it, for 5.0 s\n");
	assert_int_equal(run("node show s2"), 0);
	must_print("this node has not reported its connectivity yet\n");
	assert_int_equal(run("service list"), 0);
	must_print("web      192.0.2.80");
	assert_int_equal(run("backend list dns"), 0);
	must_print("f1/dns/10.0.0.2:5300  fra     failing  1.0 min ago     100");
	assert_int_equal(run("backend list web"), 0);
	must_print("no backends\n");
	assert_int_equal(run("route show dns"), 0);
	must_print("service dns  udp/53, tcp/53-59  for clients of region ams\n"
		   "IPv4  192.0.2.53  251 rows  table ");
	must_print("  previous table abcdef01 (30 rows)\n");
	must_print("   0  a1/dns/10.0.0.1:5300  ams     passing     100  100.0 %");
	assert_int_equal(run("stats"), 0);
	must_print("reason       99  drop  what it means\n");
	must_print("s1/dns/10.0.0.3:5300        8    800\n");
	must_print("unsealed ");
}

static void test_tables_when_text_is_hostile_then_harmless(void **state)
{
	(void)state;
	memcpy(fake.health[1].why, "\x1b[2J\xc2\x9b\xff \xe2\x82\xac\n", 13);
	must_start();
	assert_int_equal(run("backend list"), 0);
	must_print("?[2J??? \xe2\x82\xac?\n");
	assert_int_equal(run("backend list --json"), 0);
	json_t *j = json_loads(out, 0, NULL);
	assert_non_null(j);
	json_decref(j);
}

static void test_verify_when_maps_differ_then_names_it_and_exit_1(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(run("verify"), 1);
	must_print("maps: DIFFERENT from what edged computed\n  dp_backend 3: other\n");
}

static void test_wait_when_time_is_up_then_names_who_is_missing_and_exit_1(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(run("wait --converged --timeout 1"), 1);
	must_print("node f1 is headless\n");
}

static void test_events_when_asked_then_lines_with_what_became_of_them(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(run("events"), 0);
	must_print("member   fra-1        fra-2 dead, was suspect\n");
	must_print("dns/10.0.0.1:53 failing: ?[31mport unreachable  [reached 2 edges: p50 1.5 ms, "
		   "p99 2.5 ms");
	assert_int_equal(run("events --after 1"), 0);
	assert_null(strstr(out, "member"));
	assert_int_equal(run("events --count 1 --json"), 0);
	assert_null(strstr(out, "member"));
	must_print("\"p99_us\": 2500");
	assert_int_equal(run("events --after 2"), 0);
	must_print("no events\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LIVE(test_status_when_asked_then_problems_come_first_and_ages_show),
		LIVE(test_status_when_a_node_is_removed_then_it_is_not_counted),
		LIVE(test_status_when_versions_agree_then_only_wide_tables_show_them),
		LIVE(test_status_when_versions_differ_then_lists_the_nodes_of_each),
		LIVE(test_status_check_when_asked_then_one_line_and_a_code),
		LIVE(test_commands_when_json_then_the_result_as_it_is),
		LIVE(test_lists_when_asked_then_tables),
		LIVE(test_tables_when_text_is_hostile_then_harmless),
		LIVE(test_verify_when_maps_differ_then_names_it_and_exit_1),
		LIVE(test_wait_when_time_is_up_then_names_who_is_missing_and_exit_1),
		LIVE(test_events_when_asked_then_lines_with_what_became_of_them),
	};

	find_program();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
