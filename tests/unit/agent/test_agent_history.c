/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The rules of merges, the bound of the history, and whose entries count. */
#include "tests/unit/agent/mesh_fake.h"

static struct node *const a = &mesh[0], *const b = &mesh[1], *const c = &mesh[2];

static void accepted(void)
{
	if (await_answer())
		fail_msg("refused: %s", answer.text);
}

static void heal(void)
{
	for (int s = 0; s < 16; s++) {
		deliver_all();
		pass_ms(1000);
	}
}

static int open_with_service(void **state)
{
	const struct model_service dns = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53);

	(void)state;
	mesh_open(1);
	agent_service_add(on(a), &dns, &by_root);
	accepted();
	heal();
	return 0;
}

static int close_all(void **state)
{
	(void)state;
	mesh_close();
	return 0;
}

/* `part` NULL: status reports no conflict. */
static void assert_conflict(const char *part)
{
	EACH_NODE (n) {
		struct problem_list l = {0};

		agent_conflict_problems(n->agent, &l);
		if (l.count != !!part || (part && !strstr(l.entry->text, part)))
			fail_msg("%zu conflicts, want '%s': %s", l.count, part ?: "",
				 l.count ? l.entry->text : "");
		free(l.entry);
	}
}

static int edit(const void *word, struct model_service *s, struct err *e)
{
	if (strcmp(word, "tcp") != 0)
		return model_policy_set(s, word, e);
	s->port[0].l4_proto = IPPROTO_TCP;
	return 0;
}

/* An older release keeps the revision, and writes no entry. */
static void edit_as_older_release(struct agent *agent, const char *word)
{
	struct model_service s = *agent_service_find(agent, "dns");
	uint8_t buf[RECORD_VALUE_MAX];

	assert_int_equal(edit(word, &s, NULL), 0);
	assert_int_equal(agent_put(agent, MODEL_KIND_SERVICE, "dns", buf,
				   model_service_encode(&s, buf, sizeof(buf)), true),
			 0);
	on_answer(0, "", NULL);
}

/* Each word is one command on the service: a policy, "tcp", "rm", or "old:" and a policy. */
static void change(struct node *n, const char *words)
{
	char word[32];

	for (int len; sscanf(words, "%31s%n", word, &len) == 1; words += len) {
		if (!strcmp(word, "rm"))
			agent_service_rm(on(n), "dns", &by_root);
		else if (!strncmp(word, "old:", 4))
			edit_as_older_release(on(n), word + 4);
		else
			agent_service_edit(on(n), &(struct agent_service_edit){"dns", edit, word},
					   &by_root);
		accepted();
	}
}

/* The node's next writes win against concurrent ones. */
static void get_ahead(struct node *n)
{
	n->core->records->shared_top += 100;
}

static void drain(struct node *n, bool is_drained)
{
	agent_drain(on(n), AGENT_DRAIN_NODE, "a", is_drained, &by_me, &by_root);
	accepted();
}

static void test_merge_when_two_sides_write_then_the_rules_apply(void **state)
{
	static const struct {
		const char *lost, *other, *policies, *conflict;
	} rows[] = {
		{"pps=1", "hash=source", "hash=source pps=1", NULL},
		{"pps=1", "pps=1", "hash=5tuple pps=1", NULL},
		{"pps=1", "pps=2", "hash=5tuple pps=2", "pps=1 of"},
		{"pps=1 hash=source pps=3", "pps=2", "hash=source pps=2", "pps=3 of"},
		{"pps=1", "pps=2 pps=off", "hash=5tuple", "pps=1 of"},
		{"hash=packet pps=1", "tcp", "hash=5tuple pps=1", "hash=packet of"},
		{"tcp syn_pps=5", "hash=source", "hash=source syn_pps=5", NULL},
		{"pps=1", "rm", "", "the removal stands"},
		{"rm", "pps=2", "hash=5tuple pps=2", "its removal"},
		{"rm", "rm", "", NULL},
		{"pps=1", "old:hash=source", "hash=source pps=1", NULL},
		{"pps=1", "old:pps=2", "hash=5tuple pps=2", "pps=1 of"},
		{"pps=1", "old:pps=2 hash=source", "hash=source pps=2", "pps=1 of"},
		{"", "pps=1 old:pps=off", "hash=5tuple", NULL},
	};
	char text[MODEL_POLICY_TEXT_MAX];

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		print_message("# '%s' against '%s'\n", rows[i].lost, rows[i].other);
		open_with_service(state);
		get_ahead(b);
		change(a, rows[i].lost);
		change(b, rows[i].other);
		heal();
		EACH_NODE (n) {
			const struct model_service *s = agent_service_find(on(n), "dns");

			assert_string_equal(s ? model_policy_text(s, text) : "", rows[i].policies);
		}
		assert_conflict(rows[i].conflict);
		mesh_close();
	}
}

static void test_merge_when_an_equal_value_was_already_replaced_then_conflict(void **state)
{
	(void)state;
	get_ahead(b);
	change(b, "pps=1");
	deliver(b, c, 100);
	change(b, "pps=2");
	pass_ms(1000);
	change(a, "pps=1");
	deliver(c, a, 100);
	pass_ms(1000);
	heal();
	assert_conflict("pps=1 of");
}

static void test_merge_when_the_other_side_has_expired_then_conflict(void **state)
{
	(void)state;
	get_ahead(b);
	for (int i = 0; i < HISTORY_KEPT_ENTRIES / 2 + 5; i++)
		change(b, "pps=1 pps=2");
	pass_ms(5000);
	change(a, "hash=source");
	change(b, "pps=off");
	heal();
	assert_conflict("hash=source of");
}

static void test_merge_when_a_refused_change_wins_then_conflict(void **state)
{
	(void)state;
	drain(a, true);
	heal();
	drain(a, false);
	get_ahead(b);
	on(b);
	sign_fails = 2;
	agent_drain(b->agent, AGENT_DRAIN_NODE, "a", false, &by_me, &by_root);
	assert_int_equal(await_answer(), -EIO);
	heal();
	assert_conflict("its removal");
}

static void test_weight_when_its_backend_is_removed_meanwhile_then_conflict(void **state)
{
	const struct agent_backend_edit order = {"a/dns/10.80.0.1:53", .weight = 7};
	const struct model_backend own = backend("dns", "10.80.0.1", 53);

	(void)state;
	agent_backend_add(on(a), &own, &by_root);
	accepted();
	heal();
	agent_backend_rm(on(a), order.spec, &by_root);
	accepted();
	agent_backend_edit(on(b), &order, &by_root);
	accepted();
	heal();
	assert_conflict("weight=7 of");
}

static void test_crash_when_a_set_is_sent_but_not_stored_then_conflict(void **state)
{
	struct model_declared want[] = {
		{MODEL_KIND_SERVICE,
		 .service = service("web", "198.51.100.2", IPPROTO_TCP, 80, 80)},
		{MODEL_KIND_BACKEND, .backend = backend("web", "10.80.0.1", 80)},
	};

	(void)state;
	on(a);
	freeze_disk(a);
	apply(want, 2, false);
	accepted();
	deliver_all();
	pass_ms(10);
	crash(a);
	heal();
	assert_conflict("before it had stored");
	on(a);
	apply(want, 2, false);
	accepted();
	heal();
	assert_conflict(NULL);
}

static struct model_declared ban(uint32_t number)
{
	struct model_declared d = {MODEL_KIND_FILTER, .filter = {.verb = DP_FILTER_DENY}};
	char text[32];

	snprintf(text, sizeof(text), "2001:db8:%x::/64", number);
	assert_int_equal(ip_parse_prefix(text, &d.filter.prefix), 0);
	return d;
}

static void test_crash_when_a_timed_filter_is_answered_then_it_stays(void **state)
{
	struct model_declared d = ban(1);

	(void)state;
	d.filter.lease.duration_ms = 3600000;
	agent_filter_add(on(a), &d.filter, &by_root);
	accepted();
	freeze_disk(a);
	crash(a);
	heal();
	assert_int_equal(agent_filters_count(b->agent, NULL, 0), 1);
}

static void test_bound_when_bans_and_drains_flood_then_services_stay(void **state)
{
	const uint32_t id = receipt.change_id;
	size_t records = a->core->records->rec_count;
	struct model_declared d = ban(1), allowed = ban(2);
	uint32_t filter_id;

	(void)state;
	allowed.filter.verb = DP_FILTER_ALLOW;
	agent_filter_add(on(a), &allowed.filter, &by_root);
	accepted();
	filter_id = receipt.change_id;
	for (int i = 0; i < HISTORY_KEPT_ENTRIES + 100; i++) {
		snprintf(d.filter.why, sizeof(d.filter.why), "%d", i);
		agent_filter_add(on(a), &d.filter, &by_root);
		accepted();
		drain(a, !(i % 2));
	}
	assert_in_range(a->core->records->rec_count - records, 2 * HISTORY_KEPT_ENTRIES,
			2 * HISTORY_KEPT_ENTRIES + 8);
	freeze_disk(a);
	crash(a);
	agent_undo(on(a), filter_id, HISTORY_UNDO, &by_root);
	accepted();
	agent_undo(on(a), id, HISTORY_UNDO, &by_root);
	accepted();
}

static void test_bound_when_a_change_is_oversized_then_done_without_undo(void **state)
{
	const uint32_t count = 4500;
	struct model_declared *want = calloc(count, sizeof(*want));

	(void)state;
	for (uint32_t i = 0; i < count; i++) {
		want[i] = ban(i);
		memset(want[i].filter.why, 'x', sizeof(want[i].filter.why) - 1);
	}
	on(a);
	apply(want, count, false);
	free(want);
	expect(0, "cannot be undone");
	assert_int_equal(agent_filters_count(a->agent, NULL, 0), count);
	agent_undo(a->agent, 0, HISTORY_UNDO, &by_root);
	expect(-E2BIG, "too large");
}

/* Node c still believes that it may write. */
static void test_entry_when_its_node_is_no_writer_then_it_changes_nothing(void **state)
{
	const struct model_backend own = backend("dns", "10.80.0.1", 53);
	static struct writers writers = {.count = 2, .guarded = 1 << (MODEL_KIND_SERVICE - 64)};

	(void)state;
	writers.id[0] = a->agent->self;
	writers.id[1] = b->agent->self;
	a->writers = &writers;
	freeze_disk(a);
	crash(a);
	agent_backend_add(on(a), &own, &by_root);
	accepted();
	deliver(a, c, 100);
	agent_undo(on(c), 0, HISTORY_UNDO, &by_root);
	accepted();
	get_ahead(a);
	change(a, "hash=source");
	change(c, "pps=1");
	deliver(c, a, 100);
	for (int s = 0; s < 16; s++)
		pass_ms(1000);
	assert_int_equal(agent_service_find(on(a), "dns")->policy.pps, 0);
	assert_int_equal(a->agent->backends->own_count, 1);
	agent_undo(a->agent, receipt.change_id, HISTORY_UNDO, &by_root);
	expect(-EPERM, "not in service_writers");
}

static void renew_and_remove(const char *owner)
{
	struct model_filter f = {
		.verb = DP_FILTER_DENY, .prefix.bits = 128, .lease.duration_ms = 3600000};
	const struct agent_filter_choice choice = {"", .prefix = &f.prefix};

	snprintf(f.lease.owner, sizeof(f.lease.owner), "%s", owner);
	assert_int_equal(ip_parse("203.0.113.7", &f.prefix.addr), 0);
	agent_filter_add(on(a), &f, &by_root);
	accepted();
	heal();
	agent_filter_rm(on(b), &choice, &by_root);
	accepted();
	agent_filter_add(on(a), &f, &by_root);
	accepted();
	heal();
	assert_int_equal(agent_filters_count(b->agent, NULL, 0), 1);
	assert_conflict("removal");

	/* The same commands do not conflict when one follows the other. */
	agent_filter_rm(on(b), &choice, &by_root);
	accepted();
	heal();
	assert_conflict(NULL);
	agent_filter_add(on(a), &f, &by_root);
	accepted();
	heal();
	assert_conflict(NULL);
}

static void test_timed_filter_when_renewed_and_removed_at_once_then_conflict(void **state)
{
	(void)state;
	renew_and_remove("");
}

/* The renewal of such a ban is not in the history. */
static void test_owned_ban_when_renewed_and_removed_at_once_then_conflict(void **state)
{
	(void)state;
	renew_and_remove("fail2ban");
}

#define MESH_TEST(f) cmocka_unit_test_setup_teardown(f, open_with_service, close_all)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_merge_when_two_sides_write_then_the_rules_apply),
		MESH_TEST(test_merge_when_an_equal_value_was_already_replaced_then_conflict),
		MESH_TEST(test_merge_when_the_other_side_has_expired_then_conflict),
		MESH_TEST(test_merge_when_a_refused_change_wins_then_conflict),
		MESH_TEST(test_weight_when_its_backend_is_removed_meanwhile_then_conflict),
		MESH_TEST(test_crash_when_a_set_is_sent_but_not_stored_then_conflict),
		MESH_TEST(test_crash_when_a_timed_filter_is_answered_then_it_stays),
		MESH_TEST(test_timed_filter_when_renewed_and_removed_at_once_then_conflict),
		MESH_TEST(test_owned_ban_when_renewed_and_removed_at_once_then_conflict),
		MESH_TEST(test_bound_when_bans_and_drains_flood_then_services_stay),
		MESH_TEST(test_bound_when_a_change_is_oversized_then_done_without_undo),
		MESH_TEST(test_entry_when_its_node_is_no_writer_then_it_changes_nothing),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
