/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The program edgectl, changing a made-up mesh: what reaches the daemon, and what is said of it. */
#include <jansson.h>

#include "tests/unit/cmd/edgectl_run.h"

static void test_changes_when_asked_then_reach_the_daemon(void **state)
{
	(void)state;
	must_start();
	fake.text = "accepted, not durable: the store says disk full";
	assert_int_equal(run("service add game --vip 192.0.2.9 --vip=2001:db8::9 --port "
			     "udp/5000-5099 --port tcp/80 "
			     "--policy hash=source"),
			 0);
	assert_string_equal(out, "accepted, not durable: the store says disk full\n");
	assert_string_equal(fake.got_service.name, "game");
	assert_int_equal(fake.got_service.vip_count, 2);
	assert_int_equal(fake.got_service.port_count, 2);
	assert_int_equal(fake.got_service.hash, 1);
	assert_int_equal(run("backend add game [2001:db8::7]:6000 --weight 5 --check tcp:rise=1"),
			 0);
	assert_int_equal(fake.got_backend.weight, 5);
	assert_int_equal(fake.got_backend.check.rise, 1);
	assert_int_equal(run("backend add game 10.0.0.7:6000 --ports 5000-5049"), 0);
	assert_int_equal(fake.got_backend.ports.lo, 5000);
	assert_int_equal(fake.got_backend.ports.hi, 5049);
	assert_int_equal(run("backend add game 10.0.0.7:6000 --quic-id a1b2c3d4"), 0);
	assert_int_equal(fake.got_backend.quic_id, 0xa1b2c3d4);
	assert_int_equal(run("backend add game 10.0.0.7:6000 --unit game.service"), 0);
	assert_string_equal(fake.got_backend.watch, "unit:game.service");
	assert_int_equal(run("service add quic --vip 192.0.2.9 --port udp/443 --policy quic=on "
			     "--policy pps=9"),
			 0);
	assert_true(fake.got_service.policy.is_quic && fake.got_service.policy.pps == 9);
	assert_int_equal(run("service set game pps=5 quic=on --json closed=off"), 0);
	assert_string_equal(fake.got_spec, "game");
	assert_int_equal(fake.got_policies, 3);
	assert_string_equal(fake.got_policy[2], "closed=off");
	assert_int_equal(run("filter add deny 192.0.2.0/24 --service game --why scrapers"), 0);
	assert_int_equal(fake.got_filter.prefix.bits, 120);
	assert_string_equal(fake.got_filter.why, "scrapers");
	assert_true(fake.got_filter.author[0]);
	assert_int_equal(run("filter add deny 192.0.2.7 --for 30d --owner jail"), 0);
	assert_int_equal(fake.got_filter.lease.duration_ms, UINT64_C(30) * 86400 * 1000);
	assert_string_equal(fake.got_filter.lease.owner, "jail");
	assert_int_equal(run("filter flush other"), 0);
	assert_string_equal(fake.got_filter.lease.owner, "other");
	assert_string_equal(fake.got_filter.service, "all");
	assert_int_equal(run("filter rm 2001:db8::/32"), 0);
	assert_int_equal(fake.got_filter.prefix.bits, 32);
	assert_int_equal(run("backend drain f1/game/10.0.0.2:6000 --reason disk"), 0);
	assert_true(fake.got_drain);
	assert_string_equal(fake.got_reason, "disk");
	assert_true(fake.got_author[0]);
	assert_int_equal(run("backend undrain f1/game/10.0.0.2:6000"), 0);
	assert_false(fake.got_drain);
	assert_int_equal(run("node rm f1 --reason scrapped"), 0);
	assert_true(fake.got_drain);
	assert_string_equal(fake.got_reason, "scrapped");
	assert_int_equal(run("node restore f1"), 0);
	assert_false(fake.got_drain);
	assert_int_equal(run("backend set game/10.0.0.2:6000 --weight 250"), 0);
	assert_int_equal(fake.got_weight, 250);
	assert_int_equal(run("backend set game/10.0.0.2:6000"), 2);
	assert_int_equal(run("backend rm game/10.0.0.2:6000"), 0);
	assert_string_equal(fake.got_spec, "game/10.0.0.2:6000");
	assert_int_equal(run("service rm -- game"), 0);
	assert_string_equal(fake.got_spec, "game");
}

/* A file that declares this, and edgectl over it. */
static int apply(const char *text, const char *options)
{
	char path[] = "/tmp/edge-apply-XXXXXX", line[128];
	int fd = mkstemp(path), rc;

	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	close(fd);
	snprintf(line, sizeof(line), "apply %s %s", path, options);
	rc = run(line);
	unlink(path);
	return rc;
}

static void test_apply_when_files_differ_then_shown_and_made_with_yes(void **state)
{
	char text[4096];
	size_t len;

	(void)state;
	snprintf(fake.filter[0].why, sizeof(fake.filter[0].why), "too \"many\" # of them");
	assert_int_equal(ip_parse_prefix("203.0.113.0/24", &fake.filter[0].prefix), 0);
	fake.filter[0].verb = 1;
	fake.filter[1] = (struct model_filter){.why = "a ban", .lease = {"jail", 7200000}};
	fake.filter_count = 2;
	must_start();
	assert_int_equal(run("filter list"), 0);
	must_print("jail   fra-1  2.0 h\n");
	/* What is exported is what there is, except for leases. */
	assert_int_equal(run("export"), 0);
	assert_null(strstr(out, "a ban"));
	must_print("[service dns]\nvip = 192.0.2.53\nvip = 2001:db8::53\nport = udp/53\n"
		   "port = tcp/53-59\n\n[service web]\n");
	must_print("[backend dns 10.0.0.1:5300]\nweight = 100\ncheck = tcp\n");
	must_print("[filter]\nwhy = \"too \"\"many\"\" # of them\"\ndeny = 203.0.113.0/24\n");
	len = (size_t)snprintf(text, sizeof(text), "%s", out);
	assert_int_equal(apply(text, ""), 0);
	must_print("nothing to do\n");
	assert_int_equal(fake.verbs, 0);

	snprintf(text + len, sizeof(text) - len, "[service new]\nvip = 192.0.2.9\nport = udp/9\n");
	assert_int_equal(apply(text, ""), 1);
	must_print("+ service new\n    + vip = 192.0.2.9\n    + port = udp/9\n");
	assert_non_null(strstr(err_out, "nothing is changed yet: --yes makes these changes"));
	assert_int_equal(apply(text, "--dry-run --yes"), 0);
	must_print("nothing is changed yet\n");
	assert_int_equal(fake.verbs, 0);
	assert_int_equal(apply(text, "--yes --prune"), 0);
	must_print("+ service new\n");
	must_print("done\n");
	assert_int_equal(fake.verbs, 1);
	assert_true(fake.got_prune);
	assert_non_null(strstr(fake.got_author, "uid "));
}

static void test_apply_when_files_are_wrong_then_all_faults_and_exit_1(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(apply("[service a]\nvip = x\nport = y\n", "--yes"), 1);
	assert_non_null(strstr(err_out, ":2: vip: got 'x', want shared, shared6, or an address"));
	assert_non_null(strstr(err_out, ":3: port: got 'y', want udp/PORT"));
	/* What the mesh says of them has its line too. */
	assert_int_equal(apply("\n[service bad]\nvip = 192.0.2.1\nport = udp/1\n", "--yes"), 1);
	assert_non_null(strstr(err_out, ":2: service bad: is bad\n"));
	assert_non_null(strstr(err_out, "edgectl: the changes were refused; nothing is changed\n"));
	assert_int_equal(fake.verbs, 0);
	assert_int_equal(run("apply /nowhere/x.conf"), 1);
	assert_non_null(strstr(err_out, "/nowhere/x.conf: No such file or directory"));
	assert_int_equal(run("apply"), 2);
}

static void test_quarantine_when_asked_then_lists_and_releases(void **state)
{
	(void)state;
	must_start();
	assert_int_equal(run("quarantine list"), 0);
	must_print("service/bad  fra-1   -      it crashed edged: Segmentation fault  previous "
		   "version");
	assert_int_equal(run("quarantine release service/bad"), 0);
	must_print("released from quarantine and applied again\n");
	assert_int_equal(run("quarantine release service/good"), 1);
	assert_non_null(strstr(err_out, "nothing of that name is in quarantine: service/good"));
}

static void test_changes_when_refused_then_exit_1_and_the_sentence(void **state)
{
	json_t *j;

	(void)state;
	must_start();
	fake.status = -ENOENT;
	fake.text = "there is no service x";
	assert_int_equal(run("service rm x"), 1);
	assert_string_equal(out, "");
	assert_string_equal(err_out, "edgectl: there is no service x\n");
	assert_int_equal(run("service rm x --json"), 1);
	j = json_loads(out, 0, NULL);
	assert_int_equal(json_integer_value(json_object_get(json_object_get(j, "error"), "code")),
			 ENOENT);
	json_decref(j);
	assert_int_equal(run("route show nothing"), 1);
	assert_string_equal(err_out,
			    "edgectl: there is no service nothing; see edgectl service list\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LIVE(test_changes_when_asked_then_reach_the_daemon),
		LIVE(test_changes_when_refused_then_exit_1_and_the_sentence),
		LIVE(test_apply_when_files_differ_then_shown_and_made_with_yes),
		LIVE(test_apply_when_files_are_wrong_then_all_faults_and_exit_1),
		LIVE(test_quarantine_when_asked_then_lists_and_releases),
	};

	find_program();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
