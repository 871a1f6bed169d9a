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
	const char *text = word;

	if (strchr(text, '='))
		return model_policy_set(s, text, e);
	if (*text == '+' || *text == '-')
		s->port_count = *text == '+' ? 2 : 1;
	if (*text == '+') {
		uint16_t port = (uint16_t)strtoul(text, NULL, 10);

		s->port[1] = (struct model_port){IPPROTO_UDP, .ports = {port, port}};
	}
	if (!strcmp(text, "tcp"))
		s->port[0].l4_proto = IPPROTO_TCP;
	return strpbrk(text, ".:") ? ip_parse(text, s->vip) : 0;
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

/* One command on the service: a policy, a VIP, "tcp", "+PORT" for a second port, "-" for none, "rm", "add", or "old:" and a policy.
 * A leading "!" is --force. */
static void command(struct node *n, const char *word)
{
	const struct model_service dns = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53);
	struct agent_request q = by_root;

	q.is_forced = q.may_move_ports = *word == '!';
	word += q.is_forced;
	if (!strcmp(word, "rm"))
		agent_service_rm(on(n), "dns", &q);
	else if (!strcmp(word, "add"))
		agent_service_add(on(n), &dns, &q);
	else if (!strncmp(word, "old:", 4))
		edit_as_older_release(on(n), word + 4);
	else
		agent_service_edit(on(n), &(struct agent_service_edit){"dns", edit, word}, &q);
}

/* Returns the id of the first change. */
static uint32_t change(struct node *n, const char *words)
{
	uint32_t id = 0;
	char word[64];

	for (int len; sscanf(words, "%63s%n", word, &len) == 1; words += len) {
		command(n, word);
		accepted();
		id = id ?: receipt.change_id;
	}
	return id;
}

static void undo(struct node *n, uint32_t id, int status, const char *part)
{
	agent_undo(on(n), id, HISTORY_UNDO, &by_root);
	expect(status, part);
}

/* The backend's port 7000 stands for the service's lowest port. */
static uint32_t add_own_backend(struct node *n)
{
	const struct model_backend own = backend("dns", "10.80.0.1", 7000);

	agent_backend_add(on(n), &own, &by_root);
	accepted();
	return receipt.change_id;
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
		{"closed=on", "rm add", "hash=5tuple", "closed=on of"},
		{"rm add", "closed=on", "hash=5tuple closed=on", "closed=(default) of"},
		{"rm add pps=1", "pps=2 pps=off", "hash=5tuple", "pps=1 of"},
		{"rm add pps=1", "rm add", "hash=5tuple", "pps=1 of"},
		{"dial=r1:5", "dial=r1:6", "hash=5tuple dial=r1:6", "dial.r1=5 of"},
		{"closed=on", "protect=on", "hash=5tuple protect=on", "closed=on of"},
		{"203.0.113.1", "protect=on", "hash=5tuple protect=on", "vip=203.0.113.1 of"},
		{"198.51.100.2 +54", "protect=on", "hash=5tuple protect=on", NULL},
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

/* The author merges at once, perhaps before it has heard of the other side's backend. */
static void test_merge_when_a_protected_service_seems_idle_then_conflict(void **state)
{
	(void)state;
	start_forwarders();
	get_ahead(b);
	change(a, "closed=on");
	change(b, "protect=on");
	deliver(b, a, 100);
	add_own_backend(b);
	pass_ms(1000);
	heal();
	assert_false(agent_service_find(on(b), "dns")->policy.is_closed);
	assert_conflict("closed=on of");
}

static void
test_ports_when_they_change_beside_a_backend_then_only_a_surprise_conflicts(void **state)
{
	static const struct {
		const char *before, *other, *after, *conflict;
	} rows[] = {
		{"", "+50", "", "udp/53 goes to port 7003 instead of 7000"},
		{"", "+54 +50", "", "udp/53 goes to port 7003 instead of 7000"},
		{"", "2001:db8::1 +54", "", "no longer fits"},
		{"", "+54", "", NULL},
		{"", "+50 -", "", NULL},
		{"", "", "!+50", NULL},
		{"+50", "pps=1", "", NULL},
		{"protect=on +50", "pps=1", "", NULL},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		print_message("# '%s' against '%s'\n", rows[i].before, rows[i].other);
		open_with_service(state);
		get_ahead(b);
		change(a, rows[i].before);
		add_own_backend(a);
		change(b, rows[i].other);
		heal();
		change(b, rows[i].after);
		heal();
		assert_conflict(rows[i].conflict);
		agent_resolve(on(c), &by_root);
		accepted();
		heal();
		assert_conflict(NULL);
		mesh_close();
	}
}

static void test_ports_when_a_merge_moves_them_then_protect_refuses(void **state)
{
	(void)state;
	change(a, "protect=on");
	heal();
	get_ahead(b);
	change(a, "+50");
	add_own_backend(b);
	change(b, "pps=1");
	heal();
	assert_int_equal(agent_service_find(on(b), "dns")->port_count, 1);
	assert_conflict("port=udp/53 udp/50 of");
}

static void test_ports_when_a_file_moves_them_then_only_protect_refuses(void **state)
{
	struct model_declared d = {MODEL_KIND_SERVICE,
				   .service = *agent_service_find(on(a), "dns")};

	(void)state;
	add_own_backend(a);
	edit("+50", &d.service, NULL);
	apply(&d, 1, false);
	accepted();
	change(a, "protect=on");
	edit("+49", &d.service, NULL);
	edit("dial=elsewhere:5", &d.service, NULL);
	apply(&d, 1, false);
	expect(-EPERM, "protect=on refuses this change without --force: udp/53 goes to port 7004");
	heal();
	assert_conflict(NULL);
}

static void test_ports_when_services_d_moves_them_then_protect_refuses(void **state)
{
	struct model_declared d = {MODEL_KIND_BACKEND, .backend = backend("dns", "10.80.0.1", 53)};
	const struct agent_apply files = {&d, 1, .file = (const char *[]){"dns.edge"}};
	const struct agent_request q = {.is_root = true, .is_forced = true};
	struct agent_changes set;

	(void)state;
	change(a, "+50 protect=on");
	agent_changes_look(a->agent, &files, &q, &set);
	assert_int_equal(agent_changes_do(&set, NULL), 0);
	agent_changes_free(&set);
	d.backend.ports = (struct ip_port_range){53, 53};
	agent_changes_look(on(a), &files, &q, &set);
	assert_non_null(strstr(set.fault.text, "protect=on refuses"));
	agent_changes_free(&set);
}

static void test_ports_when_an_undo_moves_them_then_it_needs_force(void **state)
{
	const uint32_t removal = (change(a, "+50"), change(a, "-"));
	struct agent_request forced = by_root;
	uint32_t move;

	(void)state;
	add_own_backend(a);
	heal();
	undo(b, removal, -EXDEV, "udp/53 goes to port 7003 instead of 7000");
	forced.is_forced = true;
	agent_undo(on(b), removal, HISTORY_UNDO, &forced);
	expect(0, "udp/53 goes to port 7003 instead of 7000");
	move = receipt.change_id;
	change(b, "protect=on");
	undo(b, move, 0, "is undone"); /* the backend gets its own ports back */
	heal();
	assert_conflict(NULL);
}

static void test_ports_when_a_revert_moves_them_then_conflict(void **state)
{
	const uint32_t removal = (change(a, "+50"), change(a, "-"));

	(void)state;
	heal();
	add_own_backend(b);
	heal();
	agent_undo(on(a), removal, HISTORY_REVERT, &by_root);
	accepted();
	heal();
	assert_conflict("udp/53 goes to port 7003 instead of 7000");
}

static void test_undo_when_the_backends_node_would_refuse_then_nothing_changes(void **state)
{
	struct model_declared want[] = {
		{MODEL_KIND_SERVICE,
		 .service = service("web", "198.51.100.2", IPPROTO_TCP, 80, 80)},
		{MODEL_KIND_BACKEND, .backend = backend("dns", "10.80.0.1", 53)},
	};
	uint32_t id;

	(void)state;
	start_forwarders();
	change(a, "protect=on");
	apply(want, 2, false);
	accepted();
	id = receipt.change_id;
	heal();
	undo(b, id, -EPERM, "no usable backend will be left");
	assert_non_null(agent_service_find(on(b), "web"));
	add_own_backend(c);
	heal();
	undo(b, id, 0, "is undone");
	heal();
	assert_int_equal(a->agent->backends->own_count, 0);
}

static void test_undo_when_a_later_change_has_set_the_same_value_then_refused(void **state)
{
	const uint32_t first = change(a, "pps=5 pps=6 pps=5"), removal = change(a, "rm add rm");
	char later[16];

	(void)state;
	snprintf(later, sizeof(later), "%08x", receipt.change_id);
	undo(a, removal, -EBUSY, later);
	for (int i = 0; i < 3; i++)
		undo(a, 0, 0, "is undone");
	undo(a, first, -EBUSY, "was set again, in its field pps");
	for (int i = 0; i < 3; i++)
		undo(a, 0, 0, "is undone");
	assert_int_equal(agent_service_find(on(a), "dns")->policy.pps, 0);
}

static uint32_t set_weight(struct node *n, uint16_t weight)
{
	agent_backend_edit(on(n),
			   &(struct agent_backend_edit){"a/dns/10.80.0.1:7000", .weight = weight},
			   &by_root);
	accepted();
	heal();
	return receipt.change_id;
}

static void test_undo_when_another_node_has_set_the_same_weight_then_refused(void **state)
{
	uint32_t own, ordered;

	(void)state;
	add_own_backend(a);
	own = set_weight(a, 7);
	set_weight(b, 8);
	ordered = set_weight(b, 7);
	undo(a, own, -EBUSY, "was set again");
	set_weight(a, 9);
	set_weight(a, 7);
	undo(b, ordered, -EBUSY, "was set again");
}

static void test_undo_when_its_value_has_won_a_conflict_then_accepted(void **state)
{
	uint32_t winner;

	(void)state;
	get_ahead(b);
	winner = change(b, "pps=2");
	pass_ms(1000);
	change(a, "pps=1");
	heal();
	undo(c, winner, 0, "is undone");
}

static void test_undo_when_a_guard_reverts_then_a_later_drain_stays(void **state)
{
	struct model_declared room;
	uint32_t first;

	(void)state;
	drain(a, true);
	first = receipt.change_id;
	drain(a, false);
	drain(a, true);
	agent_undo(on(a), first, HISTORY_REVERT, &by_root);
	accepted();
	assert_non_null(agent_object_find(on(a), MODEL_KIND_OVERRIDE, "node/a", &room));
}

static void test_undo_when_services_d_is_newer_then_it_takes_the_command(void **state)
{
	struct model_declared d = {MODEL_KIND_BACKEND, .backend = backend("dns", "10.80.0.1", 53)};
	const struct agent_apply files = {&d, 1, .file = (const char *[]){"dns.edge"}};
	struct agent_changes set;

	(void)state;
	change(a, "pps=1");
	agent_changes_look(a->agent, &files, &by_root, &set);
	assert_int_equal(agent_changes_do(&set, NULL), 0);
	agent_changes_free(&set);
	accepted();
	undo(a, 0, 0, "is undone");
	assert_int_equal(agent_service_find(on(a), "dns")->policy.pps, 0);
}

static uint32_t apply_dial(struct node *n, const char *dial)
{
	struct model_declared d = {MODEL_KIND_SERVICE,
				   .service = *agent_service_find(on(n), "dns")};

	assert_int_equal(model_policy_set(&d.service, dial, NULL), 0);
	apply(&d, 1, false);
	accepted();
	return receipt.change_id;
}

#define LONG_REGION "region-with-a-very-long-name-0"

static void test_dial_when_the_list_has_no_room_then_merge_and_undo_say_so(void **state)
{
	uint32_t id;

	(void)state;
	apply_dial(a, "dial=" LONG_REGION "1:50");
	apply_dial(a, "dial=" LONG_REGION "2:50");
	heal();
	get_ahead(b);
	apply_dial(a, "dial=" LONG_REGION "3:50");
	apply_dial(b, "dial=" LONG_REGION "4:50");
	heal();
	assert_conflict("dial." LONG_REGION "3=50 of");
	id = apply_dial(b, "dial=" LONG_REGION "1:100");
	apply_dial(b, "dial=" LONG_REGION "5:50");
	undo(b, id, -EBUSY, "no room");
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

static void test_undrain_when_refused_then_the_backend_keeps_draining(void **state)
{
	const char *key = "dns/10.80.0.1:7000";

	(void)state;
	add_own_backend(a);
	agent_backend_drain(on(a), key, true, &by_me, &by_root);
	accepted();
	on(a);
	sign_fails = 2;
	agent_backend_drain(a->agent, key, false, &by_me, &by_root);
	assert_int_equal(await_answer(), -EIO);
	heal();
	assert_true(agent_own_find(a->agent, key)->model.is_draining);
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

static uint32_t deny(const char *prefix, uint64_t duration_ms, const char *message)
{
	struct model_filter f = {.verb = DP_FILTER_DENY, .lease.duration_ms = duration_ms};
	struct agent_request q = by_root;

	snprintf(q.message, sizeof(q.message), "%s", message);
	assert_int_equal(ip_parse_prefix(prefix, &f.prefix), 0);
	agent_filter_add(on(a), &f, &q);
	accepted();
	return receipt.change_id;
}

static void test_bound_when_bans_flood_then_other_filters_stay(void **state)
{
	const uint32_t id[] = {deny("198.19.0.0/16", 600000, ""), deny("198.18.1.1/32", 0, ""),
			       deny("198.18.1.2/32", 600000, "by hand")};

	(void)state;
	for (int i = 0; i < HISTORY_KEPT_ENTRIES + 10; i++)
		deny("100.64.0.1/32", 600000, "");
	for (size_t i = 0; i < sizeof(id) / sizeof(*id); i++)
		undo(a, id[i], 0, "is undone");
}

static void test_undo_when_a_ban_was_given_again_then_refused(void **state)
{
	const uint32_t first = deny("100.64.0.1/32", 600000, "");

	(void)state;
	deny("100.64.0.1/32", 600000, "again");
	deny("100.64.0.2/32", 600000, "");
	undo(a, first, -EBUSY, "was set again");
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
		cmocka_unit_test(
			test_ports_when_they_change_beside_a_backend_then_only_a_surprise_conflicts),
		MESH_TEST(test_merge_when_a_protected_service_seems_idle_then_conflict),
		MESH_TEST(test_ports_when_a_merge_moves_them_then_protect_refuses),
		MESH_TEST(test_ports_when_a_file_moves_them_then_only_protect_refuses),
		MESH_TEST(test_ports_when_services_d_moves_them_then_protect_refuses),
		MESH_TEST(test_ports_when_an_undo_moves_them_then_it_needs_force),
		MESH_TEST(test_ports_when_a_revert_moves_them_then_conflict),
		MESH_TEST(test_undo_when_the_backends_node_would_refuse_then_nothing_changes),
		MESH_TEST(test_undo_when_a_later_change_has_set_the_same_value_then_refused),
		MESH_TEST(test_undo_when_another_node_has_set_the_same_weight_then_refused),
		MESH_TEST(test_undo_when_its_value_has_won_a_conflict_then_accepted),
		MESH_TEST(test_undo_when_a_guard_reverts_then_a_later_drain_stays),
		MESH_TEST(test_undo_when_a_ban_was_given_again_then_refused),
		MESH_TEST(test_undo_when_services_d_is_newer_then_it_takes_the_command),
		MESH_TEST(test_dial_when_the_list_has_no_room_then_merge_and_undo_say_so),
		MESH_TEST(test_bound_when_bans_flood_then_other_filters_stay),
		MESH_TEST(test_merge_when_an_equal_value_was_already_replaced_then_conflict),
		MESH_TEST(test_merge_when_the_other_side_has_expired_then_conflict),
		MESH_TEST(test_merge_when_a_refused_change_wins_then_conflict),
		MESH_TEST(test_undrain_when_refused_then_the_backend_keeps_draining),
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
