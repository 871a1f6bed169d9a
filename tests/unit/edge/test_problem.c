/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The table of problems: its stable phrases, its ids on the wire, and the parts of the manual that it yields. */
#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "edge/model/trouble.h"
#include "gossip/base/record.h"
#include "tests/unit/lib/generated.h"

#define GENERATED_MARK                                                                             \
	"<!-- Generated from edge/model/problem_table.h. To update: UPDATE=1 "                     \
	"build/std/tests/unit/edge/test_problem -->\n\n"

#define NAME(name, ...) PROBLEM_##name,
static const enum problem all[] = {PROBLEM_TABLE(NAME)};

/* Scripts match these in `problems`. Lines may be added, but not changed. */
static const struct {
	const char *id, *phrase;
} released[] = {
	{"no_usable_backend", "has no usable backend"},
	{"no_backend", "has no backend"},
	{"vip_outside_prefix", "is in no edge's vip_prefix"},
	{"vip_not_announced", "is announced by nobody"},
	{"service_shadowed", "is shadowed"},
	{"all_clients_denied", "denies everybody"},
	{"backend_failing", "is failing"},
	{"backend_unreachable", "can't be delivered to"},
	{"backend_unchecked", "is checked by nobody"},
	{"node_headless", "edged is silent there, its forwarder goes on"},
	{"node_dead", "packets go elsewhere"},
	{"node_suspect", "packets go elsewhere"},
	{"node_degraded", "is half dead"},
	{"node_not_forwarding", "its edged answers, its forwarder does not"},
	{"node_partly_reachable", "can't be reached by many that others reach"},
	{"link_one_way", "one-way link"},
	{"link_down", "their tunnel is stuck"},
	{"link_silent", "hears nothing of"},
	{"records_differ", "has other records than this one"},
	{"service_writers_differ", "has another service_writers than this one"},
	{"deletions_pending", "deletions are remembered until"},
	{"region_dead", "nobody there answers, its ways in are not used"},
	{"summary_missing", "has sent no summary"},
	{"summary_outdated", "the summary of region"},
	{"node_cloned", "another machine has this node's key"},
	{"node_removed", "this node was removed from the mesh"},
	{"identity_duplicate", "two machines claim the id, name or number"},
	{"identity_conflict", "two nodes claim one identity"},
	{"name_duplicate", "two nodes are called"},
	{"name_in_other_region", "like this one: rename one"},
	{"number_collision", "has the number of node"},
	{"seeds_silent", "no seed has answered"},
	{"wrong_cluster", "with another cluster key or name"},
	{"protocol_mismatch", "is not let in"},
	{"regions_mode_mismatch", "another [regions] mode than this one"},
	{"forwarder_disconnected", "edgefwd is not connected"},
	{"forwarder_stuck", "edgefwd is stuck"},
	{"forwarder_refused", "edgefwd refused"},
	{"tc_blocked", "past to edgefwd's"},
	{"maps_not_written", "the forwarder's maps are not written"},
	{"no_flow_seed", "no flow seed yet"},
	{"node_isolated", "no other node answers this one"},
	{"edge_stale", "this edge hears too few nodes and may be cut off"},
	{"store_broken", "the store is broken"},
	{"store_slow", "the disk is slow"},
	{"store_replaced", "edge.db was deleted or replaced"},
	{"store_lost", "edge.db was lost"},
	{"record_quarantined", "record written by"},
	{"summary_quarantined", "the summary of region"},
};

static void test_phrase_when_the_text_lacks_it_then_it_is_appended(void **state)
{
	char long_text[400] = "", buf[MODEL_TROUBLE_TEXT_MAX];

	(void)state;
	memset(long_text, 'x', sizeof(long_text) - 1);
	for (size_t i = 0; i < sizeof(released) / sizeof(released[0]); i++) {
		enum problem p = problem_by_id(released[i].id);
		const char *phrase = released[i].phrase;

		assert_non_null(strstr(problem_add_phrase(p, long_text, buf, sizeof(buf)), phrase));
		assert_string_equal(problem_add_phrase(p, phrase, buf, sizeof(buf)), phrase);
		assert_non_null(strstr(problem_add_phrase(p, "text", buf, sizeof(buf)), phrase));
		problem_strip_phrase(p, buf);
		assert_string_equal(buf, "text");
	}
}

static void test_ids_when_sent_then_each_arrives_with_the_longest_texts(void **state)
{
	struct model_trouble t = {.boot_nonce = UINT64_MAX, .count = 2, .left_out = UINT32_MAX},
			     got;
	uint8_t buf[RECORD_VALUE_MAX];

	(void)state;
	memset(t.text[0], 'x', MODEL_TROUBLE_TEXT_MAX - 1);
	memset(t.text[1], 'y', MODEL_TROUBLE_TEXT_MAX - 1);
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		int len;

		t.problem[0] = t.problem[1] = all[i];
		len = model_trouble_encode(&t, buf, sizeof(buf));
		assert_true(len > 0);
		assert_int_equal(model_trouble_decode(buf, (size_t)len, &got), 0);
		assert_int_equal(got.problem[1], all[i]);
	}
}

static void test_id_when_missing_or_unknown_then_the_text_still_arrives(void **state)
{
	static const char *const record[] = {"\x82\241b\x01\241t\x91\241x",
					     "\x83\241b\x01\241i\x91\243new\241t\x91\241x"};
	struct model_trouble t;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(
			model_trouble_decode((const uint8_t *)record[i], strlen(record[i]), &t), 0);
		assert_int_equal(t.problem[0], PROBLEM_OTHER);
		assert_string_equal(t.text[0], "x");
	}
}

static void test_entry_when_every_subject_is_longest_then_it_arrives(void **state)
{
	struct problem_list l = {0};
	uint8_t buf[RECORD_VALUE_MAX];
	char x[PROBLEM_TEXT_MAX] = "";
	struct problem_entry got;
	uint64_t nonce;
	int len;

	(void)state;
	memset(x, 'x', sizeof(x) - 1);
	problem_add(&l, PROBLEM_SHARE_UNSUPPORTED,
		    PROBLEM_OF(.service = x, .node = x, .peer = x, .item = x, .vip = {{0x20}},
			       .hop = PROBLEM_HOP_WAY_BACK),
		    "%s", x);
	len = model_problem_encode(l.entry, UINT64_MAX, buf, sizeof(buf));
	assert_true(len > 0);
	assert_int_equal(model_problem_decode(buf, (size_t)len, &got, &nonce), 0);
	assert_int_equal(got.hop, PROBLEM_HOP_WAY_BACK);
	assert_int_equal(problem_key(&got), problem_key(l.entry));
	problem_list_clear(&l);
}

static void test_list_when_full_then_the_most_frequent_warning_is_dropped(void **state)
{
	struct problem_list l = {0};

	(void)state;
	for (int i = 0; i < PROBLEMS_MAX; i++)
		problem_add(&l, PROBLEM_CONTAINER_LABEL, NULL, "%d", i);
	problem_add(&l, PROBLEM_STORE_SLOW, NULL, "slow");
	problem_add(&l, PROBLEM_NODE_DEAD, NULL, "dead");
	assert_int_equal(l.count, PROBLEMS_MAX);
	assert_int_equal(l.left_out, 2);
	assert_string_equal(l.entry[0].text, "dead");
	assert_string_equal(l.entry[1].text, "0");
	assert_string_equal(l.entry[PROBLEMS_MAX - 1].text, "slow");
	for (int i = 1; i < PROBLEMS_MAX; i++)
		problem_add(&l, PROBLEM_NO_BACKEND, NULL, "%d", i);
	problem_add(&l, PROBLEM_STORE_SLOW, NULL, "slow");
	assert_int_equal(l.entry[PROBLEMS_MAX - 1].id, PROBLEM_NO_BACKEND);
	problem_list_clear(&l);
}

static void test_list_when_a_problem_is_repeated_then_it_appears_once(void **state)
{
	struct problem_list l = {0};

	(void)state;
	problem_add(&l, PROBLEM_SERVICE_FULL, PROBLEM_OF(.service = "web"), "full");
	problem_add(&l, PROBLEM_SERVICE_FULL, PROBLEM_OF(.service = "dns"), "full");
	problem_add(&l, PROBLEM_SERVICE_FULL, PROBLEM_OF(.service = "web"), "full");
	assert_int_equal(l.count, 2);
	problem_list_clear(&l);
}

static void test_fix_when_shown_then_it_has_names_and_no_placeholder(void **state)
{
	static const char *const placeholder[] = {"{", "}", "SERVICE", "NODE", "NAME", "ADDRESS"};
	struct problem_entry e = {.service = "web", .node = "fra-1"};
	char fix[PROBLEM_FIX_MAX];

	(void)state;
	for (e.id = 0; e.id < PROBLEM_COUNT; e.id++) {
		assert_true(strlen(problem_fix(&e, fix)) > 0);
		for (size_t i = 0; i < sizeof(placeholder) / sizeof(placeholder[0]); i++)
			assert_null(strstr(fix, placeholder[i]));
	}
	e.id = PROBLEM_VIP_RESERVED;
	assert_null(strstr(problem_fix(&e, fix), "node rm"));
	snprintf(e.peer, sizeof(e.peer), "fra-2");
	assert_non_null(strstr(problem_fix(&e, fix),
			       ". If fra-2 is lost, run `edgectl mesh invite "
			       "--replace fra-2`, or `edgectl node rm fra-2`"));
}

static void put_row(FILE *f, enum problem problem, const char *meaning)
{
	const struct problem_info *p = problem_info(problem);
	bool is_name = false;

	fprintf(f, "| `%s` | %s | %s | ", p->id, problem_severity_name(problem), meaning);
	for (const char *c = p->fix; *c; c++) {
		if (*c == '{' || *c == '}')
			is_name = *c == '{';
		else
			fputc(is_name ? toupper(*c) : *c, f);
	}
	fputs(" |\n", f);
}

#define ROW(name, id, severity, hop, phrase, meaning, fix) put_row(f, PROBLEM_##name, meaning);

static void put_heading(FILE *f, const char *title)
{
	fprintf(f, "\n## %s\n\n| Id | Severity | Meaning | Fix |\n|---|---|---|---|\n", title);
}

static void put_problems(FILE *f)
{
	fputs("`edgectl status` and the status page list current problems, worst first, and print "
	      "a fix below "
	      "each. `edgectl events` shows when each problem began and ended.\n\n"
	      "In scripts, match the `id` in `problem_list` of `edgectl --json status`. Ids are "
	      "stable, but texts can change.\n"
	      "The severity is `critical` if traffic is probably lost or a node is out of service, "
	      "and `warning` otherwise.\n"
	      "The `hop` is where packets stop: `edge`, `tunnel`, `worker`, `application` or "
	      "`way_back`. It is `node_port` if a Kubernetes node port stays silent, because edge "
	      "cannot look into the network plugin or the pods. "
	      "`services` lists up to 100 services that use that place.\n\n"
	      "A problem of one node that lasts for a second also appears on the other nodes, with "
	      "the same id, as `node NAME (REGION) reports: ...`.\n"
	      "Apply the fix on that node. With `mode = summaries`, only its own region sees the "
	      "report.\n",
	      f);
	put_heading(f, "Services and backends");
	PROBLEMS_OF_SERVICES(ROW)
	put_heading(f, "Nodes and regions");
	PROBLEMS_OF_NODES(ROW)
	put_heading(f, "Identity and membership");
	PROBLEMS_OF_MEMBERSHIP(ROW)
	put_heading(f, "One node");
	PROBLEMS_OF_ONE_NODE(ROW)
	PROBLEMS_OF_THE_LIST(ROW)
}

static void put_phrases(FILE *f)
{
	fputs("Scripts should match the `id` in `problem_list`. This table is only for scripts "
	      "that "
	      "search the strings of `problems`.\n"
	      "Each such string contains its problem's fixed phrase, appended in brackets if "
	      "necessary. Another node's problem has `says:` in place of `reports:`.\n\n"
	      "| id | phrase |\n|---|---|\n",
	      f);
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		const struct problem_info *p = problem_info(all[i]);

		if (p->phrase[0])
			fprintf(f, "| `%s` | %s |\n", p->id, p->phrase);
	}
}

static void test_page_when_generated_then_it_equals_the_manual(void **state)
{
	(void)state;
	assert_generated("docs/reference/problems.md", GENERATED_MARK, put_problems);
}

static void test_phrases_when_generated_then_they_equal_the_manual(void **state)
{
	(void)state;
	assert_generated("docs/reference/json.md", GENERATED_MARK, put_phrases);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_phrase_when_the_text_lacks_it_then_it_is_appended),
		cmocka_unit_test(test_ids_when_sent_then_each_arrives_with_the_longest_texts),
		cmocka_unit_test(test_id_when_missing_or_unknown_then_the_text_still_arrives),
		cmocka_unit_test(test_entry_when_every_subject_is_longest_then_it_arrives),
		cmocka_unit_test(test_list_when_full_then_the_most_frequent_warning_is_dropped),
		cmocka_unit_test(test_list_when_a_problem_is_repeated_then_it_appears_once),
		cmocka_unit_test(test_fix_when_shown_then_it_has_names_and_no_placeholder),
		cmocka_unit_test(test_page_when_generated_then_it_equals_the_manual),
		cmocka_unit_test(test_phrases_when_generated_then_they_equal_the_manual),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
