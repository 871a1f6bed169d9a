/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The program edgectl: its help, and the spellings that people know from other tools. */
#include "edge/base/version.h"
#include "tests/unit/cmd/edgectl_run.h"

#define COMMANDS_MAX 128
#define NAME_MAX_BYTES 40

/* Returns the number of lines. */
static size_t must_fit_80_columns(void)
{
	size_t lines = 0;

	for (const char *p = out; *p; p += strcspn(p, "\n") + 1, lines++)
		if (strcspn(p, "\n") > 80)
			fail_msg("too long: %.*s", (int)strcspn(p, "\n"), p);
	return lines;
}

/* "status", "node list", ...: the lowercase words of each usage line. */
static size_t list_commands(char name[COMMANDS_MAX][NAME_MAX_BYTES])
{
	size_t count = 0;

	assert_int_equal(run("help all"), 0);
	must_fit_80_columns();
	for (const char *p = out; (p = strstr(p, "\n  edgectl ")); count++) {
		char noun[16] = "", verb[16] = "";

		p += strlen("\n  edgectl ");
		assert_true(count < COMMANDS_MAX &&
			    sscanf(p, "%15[a-z]%*[ ]%15[a-z]", noun, verb) > 0);
		snprintf(name[count], NAME_MAX_BYTES, "%s%s%s", noun, verb[0] ? " " : "", verb);
	}
	assert_true(count >= 50);
	return count;
}

static void test_help_when_no_command_is_named_then_one_screen_with_every_noun(void **state)
{
	char name[COMMANDS_MAX][NAME_MAX_BYTES];
	size_t count;

	(void)state;
	must_be_built();
	count = list_commands(name);
	assert_int_equal(run("help"), 0);
	assert_true(must_fit_80_columns() < 24);
	for (size_t i = 0; i < count; i++) {
		name[i][strcspn(name[i], " ")] = 0;
		must_print(name[i]);
	}
	assert_int_equal(run("backend --help"), 0);
	must_print("edgectl backend drain BACKEND");
	must_print("Examples:\n  edgectl backend add ");
	assert_null(strstr(out, "edgectl node"));
	assert_int_equal(run("backend help"), 0);
	must_print("usage: edgectl backend COMMAND");
}

/* With --help the options and their values are parsed, but the command does not run. */
static void test_help_when_a_command_is_named_then_has_an_example_that_parses(void **state)
{
	char name[COMMANDS_MAX][NAME_MAX_BYTES], line[256];
	size_t count;

	(void)state;
	must_be_built();
	count = list_commands(name);
	for (size_t i = 0; i < count; i++) {
		const char *example;

		snprintf(line, sizeof(line), "help %.39s", name[i]);
		assert_int_equal(run(line), 0);
		must_fit_80_columns();
		assert_null(strstr(out, "(null)"));
		snprintf(line, sizeof(line), "Example:\n  edgectl %.39s", name[i]);
		must_print(line);
		example = strstr(out, line) + strlen("Example:\n  edgectl ");
		snprintf(line, sizeof(line), "--help %.*s", (int)strcspn(example, ">|<\n"),
			 example);
		if (run(line))
			fail_msg("edgectl %s: %s", line, err_out);
	}
}

static void test_help_when_it_lists_policies_then_all_of_them(void **state)
{
	const char *name;
	char want[64];

	(void)state;
	must_be_built();
	assert_int_equal(run("service set --help"), 0);
	for (size_t i = 0; (name = model_policy_name(i)); i++) {
		snprintf(want, sizeof(want), "\n  %s=", name);
		must_print(want);
	}
}

static void test_words_when_known_from_other_tools_then_work(void **state)
{
	char version[sizeof("edgectl \n") + EDGE_VERSION_BYTES];

	(void)state;
	must_start();
	assert_int_equal(run("version"), 0);
	snprintf(version, sizeof(version), "edgectl %s\n", edge_version);
	assert_string_equal(out, version);
	assert_int_equal(run("service ls"), 0);
	must_print("SERVICE");
	assert_int_equal(run("service delete web"), 0);
	assert_int_equal(fake.verbs, 1);
	assert_int_equal(run("node drain f1 --seconds 1h30m"), 0);
	assert_int_equal(fake.got_seconds, 5400);
	fake.progress[0] = (struct agent_drain_progress){.is_drained = true, .flows_text = ""};
	fake.progress_count = 1;
	assert_int_equal(run("backend drain dns 10.0.0.1:5300 --wait 2ms"), 1);
	assert_non_null(strstr(err_out, "timed out (--wait=2ms)"));
	fake.progress[0].flows.is_known = true;
	assert_int_equal(run("node drain --wait 10"), 0);
	assert_string_equal(fake.got_spec, "10");
}

static void test_backend_when_named_in_any_form_then_every_command_takes_it(void **state)
{
	static const char *const verb[] = {"rm", "drain", "undrain", "set --weight 5"};
	static const char *const form[][2] = {{"dns 10.0.0.1:5300", "dns/10.0.0.1:5300"},
					      {"dns/10.0.0.1:5300", "dns/10.0.0.1:5300"},
					      {"a1/dns/10.0.0.1:5300", "a1/dns/10.0.0.1:5300"}};
	char line[128];

	(void)state;
	must_start();
	for (size_t k = 0; k < COUNT(form); k++) {
		fake.got_backend = (struct model_backend){0};
		snprintf(line, sizeof(line), "backend add %s", form[k][0]);
		assert_int_equal(run(line), 0);
		assert_string_equal(fake.got_backend.service, "dns");
		assert_int_equal(fake.got_backend.port, 5300);
		snprintf(line, sizeof(line), "backend show %s", form[k][0]);
		assert_int_equal(run(line), 0);
		must_print("a1/dns/10.0.0.1:5300");
		for (size_t i = 0; i < COUNT(verb); i++) {
			fake.got_spec[0] = 0;
			snprintf(line, sizeof(line), "backend %s %s", verb[i], form[k][0]);
			assert_int_equal(run(line), 0);
			assert_string_equal(fake.got_spec, form[k][1]);
		}
	}
	fake.verbs = 0;
	assert_int_equal(run("backend add dns 10.0.0.1 5301"), 2);
	assert_non_null(strstr(err_out, "unexpected argument '5301'"));
	assert_int_equal(run("backend rm dns/10.0.0.1:5300 dns/10.0.0.1:5301"), 2);
	assert_int_equal(run("backend add f1/dns/10.0.0.2:5301"), 1);
	assert_non_null(strstr(err_out, "run this command on f1, not on a1"));
	assert_int_equal(fake.verbs, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LIVE(test_help_when_no_command_is_named_then_one_screen_with_every_noun),
		LIVE(test_help_when_a_command_is_named_then_has_an_example_that_parses),
		LIVE(test_help_when_it_lists_policies_then_all_of_them),
		LIVE(test_words_when_known_from_other_tools_then_work),
		LIVE(test_backend_when_named_in_any_form_then_every_command_takes_it),
	};

	find_program();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
