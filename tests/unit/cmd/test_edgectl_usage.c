/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The words of the program edgectl: which ones it refuses and how, its help, what the shell completes. */
#include <jansson.h>

#include "tests/unit/cmd/edgectl_run.h"

#define ONE_PORT                                                                                   \
	"--proxy: port 8080 fits only one unmapped port; give only the address, and map each "     \
	"port like tcp/80:8080"

static void test_usage_when_wrong_then_exit_2_and_what_was_wanted(void **state)
{
	static const struct {
		const char *line, *want;
	} row[] = {
		{"", "no command was given"},
		{"nonsense", "unknown command 'nonsense'"},
		{"stauts", "unknown command 'stauts'; did you mean 'status'?"},
		{"services list", "unknown command 'services'; did you mean 'service'?"},
		{"drain f1", "unknown command 'drain'; did you mean 'node drain', 'region drain', "
			     "'backend drain' or 'container drain'?"},
		{"help nonsense", "unknown command 'nonsense'"},
		{"node", "'node' needs a subcommand: list, show, drain, undrain, rm or restore"},
		{"region", "'region' needs a subcommand: drain or undrain"},
		{"backend frob", "unknown command 'backend frob'; expected add, list, show, rm, "
				 "set, drain or undrain"},
		{"backend dran", "unknown command 'backend dran'; did you mean 'backend drain'?"},
		{"status now", "unexpected argument 'now'"},
		{"--wide status",
		 "unknown option '--wide'; a command's options go after the command"},
		{"status --frob", "unknown option '--frob'"},
		{"status --jsno", "unknown option '--jsno'; did you mean '--json'?"},
		{"backend add dns 10.0.0.1:53 --wieght=5",
		 "unknown option '--wieght'; did you mean '--weight'?"},
		{"-x status", "unknown option '-x'; options begin with --"},
		{"status --socket", "--socket needs a value: --socket PATH"},
		{"status --socket=", "--socket must not be empty"},
		{"backend set dns/10.0.0.1:53",
		 "an option such as --check, --service-ports or --weight is required"},
		{"backend set dns/10.0.0.1:53 --outbound --no-outbound",
		 "only one of --outbound and --no-outbound can be given"},
		{"backend set dns/10.0.0.1:53 --standby --no-standby",
		 "only one of --standby and --no-standby can be given"},
		{"backend add dns/10.0.0.1:53 --max-conns 10000001",
		 "backend add: --max-conns: got '10000001', expected a number from 1 to 10000000, "
		 "or off"},
		{"publish web tcp/80 --max-client-conns 1G",
		 "--max-client-conns: got '1G', expected a number from 1 to 10000000, or off"},
		{"backend set dns/10.0.0.1:53 --outbound=maybe",
		 "--outbound: got 'maybe', expected yes or no"},
		{"backend set dns/10.0.0.1:53 --outbound=True --outbound=off",
		 "only one of --outbound and --no-outbound can be given"},
		{"publish web tcp/80 --proxy localhost --unit a/b",
		 "--unit: got 'a/b', expected the name of a systemd unit"},
		{"publish web tcp/80 tcp/443 --proxy localhost:8080", ONE_PORT},
		{"publish web tcp/80:81 --proxy [::1]:8080", ONE_PORT},
		{"publish web udp/80-89 --proxy 127.0.0.1:8080", ONE_PORT},
		{"publish web tcp/80 --proxy 127.0.0.1:0",
		 "--proxy: got '127.0.0.1:0', expected an IP address such as 127.0.0.1 or "
		 "127.0.0.1:8080"},
		{"wait", "--converged is required"},
		{"mesh init", "--region is required"},
		{"mesh init --region a --region b -h", "--region can be given only once"},
		{"mesh init --region a --cluster x --cluster y -h",
		 "--cluster can be given only once"},
		{"filter add deny 192.0.2.1 --why a --why b", "--why can be given only once"},
		{"mesh invite --uses 0", "--uses: got '0', expected a number from 1 to 1000000000"},
		{"mesh invite --for 25h",
		 "--for: got 25 h, expected at most 1d, or 366d with --fleet"},
		{"wait --converged --timeout 1500ms",
		 "--timeout: got '1500ms', expected a duration from 1s to 1d, such as 30s"},
		{"service rm", "the argument NAME is missing"},
		{"service add dns", "--vip is required"},
		{"service add dns --vip 1.2.3.4", "--port is required"},
		{"service add dns --vip 1.2.3 --port udp/53",
		 "service add: --vip: got '1.2.3', expected an IPv4 or IPv6 address, shared or "
		 "shared6"},
		{"service add dns --vip 1.2.3.4 --port 53",
		 "service add: --port: got '53', expected udp/PORT, tcp/PORT, or a range of up to "
		 "16384 ports such as udp/5000-5999, or a mapping such as tcp/80:8080"},
		{"service add dns --vip 1.2.3.4 --port udp/53 --policy sticky",
		 "service add: policy: got 'sticky', expected KEY=VALUE, such as hash=source"},
		{"service set dns hsah=source",
		 "service set: unknown policy 'hsah'; did you mean 'hash'?"},
		{"service add dns --vip 1.2.3.4 --port udp/53 --policy hash=x",
		 "service add: policy hash: got 'x', want 5tuple, source or packet"},
		{"service set dns", "an option or the argument KEY=VALUE is missing"},
		{"service set dns pps=x", "service set: policy pps: got 'x', want 1 to 1000000000 "
					  "packets per second, or off"},
		{"service rm dns --wide", "unknown option '--wide'"},
		{"filter add deny 192.0.2.1 --for 0",
		 "--for: got '0', expected a duration from 1s to 3650d, such as 30s"},
		{"filter add deny 192.0.2.1 --for 3651d",
		 "--for: got '3651d', expected a duration from 1s to 3650d, such as 30s"},
		{"filter add deny 192.0.2.1 --owner=",
		 "filter add: owner: got '', expected a name in printable ASCII without spaces"},
		{"filter flush caf\xc3\xa9", "filter flush: owner: got 'caf\xc3\xa9', expected a "
					     "name in printable ASCII without spaces"},
		{"filter rm 192.0.2.1 --node a", "filter rm: --node needs --owner"},
		{"filter add deny 192.0.2.1 --for 1h --if-needed",
		 "--if-needed cannot be used with --for or --owner"},
		{"filter add deny", "the argument PREFIX is missing"},
		{"filter add 192.0.2.0/24 deny",
		 "filter add: action: got '192.0.2.0/24', expected deny or allow"},
		{"backend add dns 10.0.0.1:53 --quic-id 7",
		 "backend add: --quic-id: got '7', expected 8 hex digits (0-9, a-f) that are not "
		 "all zero"},
		{"backend add dns", "BACKEND: got 'dns', expected SERVICE ADDR:PORT"},
		{"backend add dns 10.0.0.1:53 --pid x", "--pid: got 'x', expected a process id"},
		{"backend add dns 10.0.0.1:53 --pid 1 --unit a",
		 "only one of --pid, --pidfile, --unit and --cgroup can be given"},
		{"backend add dns 10.0.0.1:53 --pidfile x",
		 "--pidfile: got 'x', expected an absolute path in printable ASCII without spaces"},
		{"backend add dns 10.0.0.1:53 --ports 5-4",
		 "backend add: --ports: got '5-4', expected one range such as 5000-5999"},
		{"backend add dns 10.0.0.1:53 --weight 0",
		 "--weight: got '0', expected a number from 1 to 1000"},
		{"backend add dns 10.0.0.1:53 --weight 1001",
		 "--weight: got '1001', expected a number from 1 to 1000"},
		{"backend add dns 10.0.0.1:53 --weight 5x",
		 "--weight: got '5x', expected a number from 1 to 1000"},
		{"backend add dns 10.0.0.1:53 --weight 5 --weight 6",
		 "--weight can be given only once"},
		{"backend add dns 10.0.0.1:53 --check tcp:rise=0",
		 "backend add: check: rise: got '0', want 1 to 20"},
		{"mesh join x --region fra --public eth0 --vip-prefix 198.51.100.53/24",
		 "--vip-prefix: got '198.51.100.53/24', expected ADDRESS/LENGTH with no host bits "
		 "set, such as 198.51.100.0/24"},
		{"mesh init --region fra --public eth0 --vip-prefix 127.0.0.0/8",
		 "--vip-prefix: got '127.0.0.0/8', expected a range that is neither loopback nor "
		 "multicast"},
		{"mesh join x --region fra --public eth0 --public eth0",
		 "--public: got 'eth0' twice"},
		{"mesh join x --region fra --uplink eth0/1",
		 "--uplink: got 'eth0/1', expected one interface name or pattern"},
		{"mesh init --region fra --public eth0 --segment lan",
		 "--segment requires --vip-prefix PREFIX"},
		{"mesh init --region fra --vip-prefix 2000::/3 --announce prefix",
		 "--announce prefix requires prefixes of at least /8, or /16 for IPv6"},
		{"mesh init --region fra --vip-prefix 198.51.100.0/24 --announce vips --segment "
		 "lan",
		 "--vip-prefix requires --public INTERFACE, because only an edge announces VIPs"},
		{"mesh init --region fra --segment LAN",
		 "--segment: got 'LAN', expected 1 to 31 lower-case letters, digits and inner "
		 "hyphens"},
		{"mesh init --region fra --floating-hook /bin/true",
		 "--floating-hook requires --segment NAME"},
		{"mesh init --region fra --vip-prefix 198.51.100.0/24",
		 "--vip-prefix requires --public INTERFACE, because only an edge announces VIPs"},
		{"backend add dns fd00::1:80 --weight 5",
		 "backend add: address: got 'fd00::1:80', expected ADDRESS:PORT, or [ADDRESS]:PORT "
		 "for IPv6; the port is optional"},
	};
	char want[512];

	(void)state;
	must_start();
	for (size_t i = 0; i < COUNT(row); i++) {
		int rc = run(row[i].line);

		snprintf(want, sizeof(want), "edgectl: %s\nRun 'edgectl ", row[i].want);
		if (rc != 2 || strncmp(err_out, want, strlen(want)) || out[0])
			fail_msg("edgectl %s: exit %d\n%s%s", row[i].line, rc, out, err_out);
	}
	assert_int_equal(fake.verbs, 0);
}

/* The last word keeps a command from running if the switch is wrongly accepted. */
static void test_switch_when_given_a_value_then_only_yes_is_accepted(void **state)
{
	static const char *const line[] = {
		"mesh leave --yes",	  "mesh init --no-start", "keys use a --force",
		"backend rm a/b --force", "apply f --yes",	  "apply f --prune",
		"apply f --dry-run",	  "status --check",	  "status --wide",
		"events --follow",	  "wait --converged",	  "status --json"};
	static const char *const refused[] = {"no", "false", "0", "", "force"};
	char text[128], want[128];

	(void)state;
	must_be_built();
	for (size_t i = 0; i < COUNT(line); i++) {
		for (size_t k = 0; k < COUNT(refused); k++) {
			snprintf(text, sizeof(text), "%s=%s --help", line[i], refused[k]);
			snprintf(want, sizeof(want),
				 "edgectl: %s: got '%s', but this option takes no value",
				 strstr(line[i], "--"), refused[k]);
			if (run(text) != 2 || !strstr(err_out, want))
				fail_msg("edgectl %s:\n%s%s", text, out, err_out);
		}
		snprintf(text, sizeof(text), "%s=yes --help", line[i]);
		assert_int_equal(run(text), 0);
	}
}

/* Cut within a character, or of a terminal with another encoding. */
static void test_json_when_text_is_no_utf8_then_still_an_object(void **state)
{
	json_error_t e;
	json_t *j;

	(void)state;
	must_start();
	assert_int_equal(run("--json service add \xfc"), 2);
	j = json_loads(out, 0, &e);
	if (!j)
		fail_msg("%s: %s%s", e.text, out, err_out);
	assert_non_null(json_string_value(json_object_get(json_object_get(j, "error"), "text")));
	json_decref(j);
}

static void test_help_when_asked_then_exit_0_without_a_daemon(void **state)
{
	static const char *const line[] = {
		"--help",
		"-h",
		"status --help",
		"node list --help",
		"service add --help",
		"service list --help",
		"service rm --help",
		"backend add --help",
		"backend list --help",
		"backend rm --help",
		"backend set --help",
		"backend drain --help",
		"backend undrain --help",
		"route show --help",
		"stats --help",
	};

	(void)state;
	must_be_built();
	for (size_t i = 0; i < COUNT(line); i++) {
		assert_int_equal(run(line[i]), 0);
		must_print("usage: edgectl ");
		assert_null(strstr(out, "(null)"));
	}
	assert_int_equal(run("--version"), 0);
	must_print("edgectl ");
	assert_int_equal(run("backend add --help"), 0);
	must_print("--weight N  ");
}

static void test_connect_when_no_daemon_then_exit_3_names_the_socket(void **state)
{
	char want[256];

	(void)state;
	must_be_built();
	assert_int_equal(run("status"), 3);
	snprintf(want, sizeof(want),
		 "edgectl: can't reach edged at %s: no such socket (is edged running?)\n",
		 fake.path);
	assert_string_equal(err_out, want);
	assert_int_equal(run("--socket /nowhere/x status --json"), 3);
	must_print("\"error\"");
	assert_non_null(strstr(err_out, "/nowhere/x"));
}

static void must_offer(const char *shell, const char *line, const char *want)
{
	char command[1024], got[1024] = "";
	FILE *f;

	snprintf(command, sizeof(command), "PATH=%.*s:$PATH EDGE_SOCKET=%s %s '%s'",
		 (int)(strrchr(program, '/') - program), program, fake.path, shell, line);
	f = popen(command, "r");
	assert_non_null(fgets(got, sizeof(got), f));
	assert_int_equal(pclose(f), 0);
	got[strcspn(got, "\n")] = 0;
	if (strcmp(got, want))
		fail_msg("%s\n%s\n got: %s\nwant: %s", shell, line, got, want);
}

static void test_completion_when_line_is_begun_then_offers_what_fits(void **state)
{
	static const struct {
		const char *line, *want;
	} row[] = {
		{"edgectl st", "status stats"},
		{"edgectl backend u", "undrain"},
		{"edgectl ap", "apply"},
		{"edgectl he", "help"},
		{"edgectl help backend dr", "drain"},
		{"edgectl backend add d", "dns"},
		{"edgectl region drain --w", "--wait"},
		{"edgectl region drain --wait --force f", "fra"},
		{"edgectl wait --converged --t", "--timeout"},
		{"edgectl apply --d", "--dry-run"},
		{"edgectl --json service ", "add set show list rm --json --socket --help"},
		{"edgectl service list --", "--wide --json --socket --help"},
		{"edgectl service set dns clo", "closed=on closed=off"},
		{"edgectl service set dns pps=5 quic=", "on off"},
		{"edgectl service set dns sp", "spill="},
		{"edgectl filter add ",
		 "deny allow --service --why --for --owner --if-needed --force "
		 "--message --guard --json --socket --help"},
		{"edgectl filter add deny 192.0.2.0/24 --se", "--service"},
		{"edgectl filter rm 192.0.2.0/24 --service d", "dns"},
		{"edgectl route show d", "dns"},
		{"edgectl node drain f", "f1"},
		{"edgectl region drain f", "fra"},
		{"edgectl backend drain f1/dns/10.0.0.2:5", "5300"},
		{"edgectl backend drain f1/dns/10.0.0.2:5300 --r", "--reason"},
		{"edgectl backend add dns 10.0.0.2:5300 --check h", "http https"},
		{"edgectl service add x --policy hash=s", "source"},
		{"edgectl service add x --vip ", "shared shared6"},
		{"edgectl service add x --port ", ""},
	};

	(void)state;
	must_start();
	for (size_t i = 0; i < COUNT(row); i++) {
		must_offer("bash -c '. packaging/edgectl.completion; COMP_LINE=$0 COMP_POINT=999; "
			   "_edgectl; echo \"${COMPREPLY[*]}\"'",
			   row[i].line, row[i].want);
		must_offer("tests/lib/complete.zsh", row[i].line, row[i].want);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LIVE(test_usage_when_wrong_then_exit_2_and_what_was_wanted),
		LIVE(test_switch_when_given_a_value_then_only_yes_is_accepted),
		LIVE(test_json_when_text_is_no_utf8_then_still_an_object),
		LIVE(test_help_when_asked_then_exit_0_without_a_daemon),
		LIVE(test_connect_when_no_daemon_then_exit_3_names_the_socket),
		LIVE(test_completion_when_line_is_begun_then_offers_what_fits),
	};

	find_program();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
