/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Declared things into the agent, all or nothing: with a real core and store. */
#include "edge/agent/containers.h"
#include "tests/unit/agent/agent_fake.h"
#include "tests/unit/cmd/declared_random.h"

static char faults[2048];

static void on_fault(size_t i, const char *text, void *arg)
{
	size_t len = strlen(faults);

	(void)arg;
	snprintf(faults + len, sizeof(faults) - len, "%d: %s\n", i == SIZE_MAX ? -1 : (int)i, text);
}

/* How many changes; they are made if there is no fault. */
static size_t apply(struct model_declared *want, size_t count, bool is_pruning,
		    const char *const *file)
{
	struct agent_apply p = {.want = want,
				.count = count,
				.is_pruning = is_pruning,
				.file = file,
				.fault_cb = on_fault};
	struct agent_changes c;
	size_t changes;

	faults[0] = 0;
	agent_changes_look(current->agent, &p, &by_root, &c);
	changes = c.count;
	if (changes && !c.fault_count) {
		agent_changes_do(&c, NULL);
		expect(0, "");
	}
	agent_changes_free(&c);
	return changes;
}

static struct model_declared of_service(const char *name, const char *vip, uint16_t port)
{
	struct model_declared d = {.kind = MODEL_KIND_SERVICE};

	d.service = service(name, vip, IPPROTO_UDP, port, port);
	return d;
}

static struct model_declared of_backend(const char *svc, uint16_t port)
{
	struct model_declared d = {.kind = MODEL_KIND_BACKEND};

	d.backend = backend(svc, "10.80.0.1", port);
	return d;
}

static const struct own_backend *own(const char *key)
{
	return agent_own_find(current->agent, key);
}

static const struct model_service *known(const char *name)
{
	const union fact_value *v = agent_fact_find(current->agent, NULL, MODEL_KIND_SERVICE, name);

	return v ? &v->service : NULL;
}

static void test_apply_when_things_change_then_in_place(void **state)
{
	struct model_declared want[3];
	uint32_t token;
	uint64_t created;

	node_ready(*state);
	want[0] = of_backend("dns", 5353); /* before its service: the order says nothing */
	want[1] = of_service("dns", "198.51.100.1", 53);
	want[2] = of_service("web", "198.51.100.2", 80);
	assert_int_equal(apply(want, 3, false, NULL), 3);
	assert_null(strstr(answer.text, "vip_prefix"));
	assert_int_equal(apply(want, 3, false, NULL), 0);
	token = own("dns/10.80.0.1:5353")->model.token;
	created = known("dns")->created;
	assert_true(known("web")->created > created);

	/* Both addresses change sides, and the backend all that it has. */
	want[1] = of_service("dns", "198.51.100.2", 80);
	want[2] = of_service("web", "198.51.100.1", 53);
	want[0].backend.weight = 7;
	assert_int_equal(model_check_parse("tcp:interval=3s", &want[0].backend.check, NULL), 0);
	assert_int_equal(apply(want, 3, false, NULL), 3);
	assert_string_equal(faults, "");
	assert_int_equal(own("dns/10.80.0.1:5353")->model.token, token);
	assert_int_equal(own("dns/10.80.0.1:5353")->model.weight, 7);
	assert_int_equal(known("dns")->created, created);
	assert_int_equal(known("dns")->port[0].ports.lo, 80);
	assert_int_equal(apply(want, 3, false, NULL), 0);

	/* Kept by the store. */
	node_stop(*state);
	node_ready(*state);
	assert_int_equal(apply(want, 3, true, NULL), 0);
	node_stop(*state);
}

static void test_apply_when_a_vip_is_outside_then_says_so(void **state)
{
	struct model_declared want[2];

	node_ready(*state);
	want[0] = of_service("dns", "198.51.100.1", 53);
	want[1] = of_service("odd", "203.0.113.9", 53);
	assert_int_equal(apply(want, 2, false, NULL), 2);
	assert_string_equal(answer.text,
			    "2 changes made; vip 203.0.113.9 of service odd is outside this node's "
			    "vip_prefix, so this node will not announce it");
	node_stop(*state);
}

static void test_apply_when_something_is_wrong_then_nothing_changes(void **state)
{
	struct model_declared want[5];

	node_ready(*state);
	want[0] = of_service("dns", "198.51.100.1", 53);
	assert_int_equal(apply(want, 1, false, NULL), 1);
	want[0].service.policy.pps = 5;
	want[1] = of_service("web", "198.51.100.1", 53);
	want[2] = of_backend("nope", 80);
	want[3] = of_backend("dns", 5353);
	want[4] = of_backend("dns", 5353);
	apply(want, 5, false, NULL);
	assert_non_null(strstr(faults, "1: vip 198.51.100.1 udp/53 belongs to service dns\n"));
	assert_non_null(strstr(faults, "2: there is no service nope; add the service first\n"));
	assert_non_null(strstr(faults, "4: is declared twice\n"));
	assert_int_equal(known("dns")->policy.pps, 0);
	assert_null(known("web"));
	assert_null(own("dns/10.80.0.1:5353"));
	/* A service may not lose what its backend here needs. */
	assert_int_equal(apply(&want[3], 1, false, NULL), 1);
	want[0] = of_service("dns", "2001:db8::1", 53);
	apply(want, 1, false, NULL);
	assert_string_equal(faults, "0: 10.80.0.1 is IPv4, but service dns has no IPv4 VIP; see "
				    "edgectl publish --proxy\n");
	/* Nor go under one that stays. */
	apply(&want[3], 1, true, NULL);
	assert_string_equal(faults,
			    "0: its service dns would be removed, because no file declares it\n");
	node_stop(*state);
}

/* The n-th write fails. */
static void refuse(const struct agent_apply *p, size_t changes, unsigned int n)
{
	struct agent_changes c;

	agent_changes_look(current->agent, p, &by_root, &c);
	assert_int_equal(c.count, changes);
	sign_fails = n;
	agent_changes_do(&c, NULL);
	expect(-EIO, "can't be written");
	agent_changes_free(&c);
	assert_int_equal(sign_fails, 0);
}

/* Whichever write it is. */
static void test_apply_when_the_core_refuses_one_then_all_is_taken_back(void **state)
{
	struct model_declared was[2], want[4];

	node_ready(*state);
	was[0] = want[0] = of_service("dns", "198.51.100.1", 53);
	was[1] = want[1] = of_backend("dns", 5353);
	want[0].service.policy.pps = 5;
	want[1].backend.weight = 7;
	want[2] = of_service("web", "198.51.100.2", 80);
	want[3] = of_backend("web", 8080);
	assert_int_equal(apply(was, 2, false, NULL), 2);
	for (unsigned int n = 1; n <= 4; n++) {
		struct agent_apply p = {.want = want, .count = 4, .fault_cb = on_fault};

		refuse(&p, 4, n);
		assert_int_equal(apply(was, 2, true, NULL), 0);
	}
	assert_int_equal(apply(want, 4, true, NULL), 4);
	/* The same of what goes: web's backend, then web. */
	for (unsigned int n = 1; n <= 2; n++) {
		struct agent_apply p = {
			.want = want, .count = 2, .is_pruning = true, .fault_cb = on_fault};

		refuse(&p, 2, n);
		assert_int_equal(apply(want, 4, true, NULL), 0);
	}
	assert_int_equal(apply(NULL, 0, true, NULL), 4);
	assert_null(known("dns"));
	assert_null(own("dns/10.80.0.1:5353"));
	node_stop(*state);
}

static void test_apply_when_no_more_deletions_fit_then_nothing_changes(void **state)
{
	struct model_declared want[3] = {of_service("dns", "198.51.100.1", 53),
					 of_service("web", "198.51.100.2", 80),
					 of_service("new", "198.51.100.3", 70)};
	size_t *tombstones;

	node_ready(*state);
	assert_int_equal(apply(want, 2, true, NULL), 2);
	tombstones = &current->agent->core->records->shared_tombstones;
	*tombstones += CORE_SHARED_TOMBSTONES_MAX - 1;
	apply(&want[2], 1, true, NULL);
	assert_non_null(strstr(faults, "2 removals: the limit is 1"));
	assert_null(known("new"));
	assert_non_null(known("web"));
	*tombstones -= CORE_SHARED_TOMBSTONES_MAX - 1;
	assert_int_equal(apply(&want[2], 1, true, NULL), 3);
	node_stop(*state);
}

static void test_apply_when_a_file_declares_then_it_is_the_files(void **state)
{
	static const char *const file[] = {"/etc/edge/services.d/dns.conf",
					   "/etc/edge/services.d/dns.conf"};
	struct model_declared want[3];

	node_ready(*state);
	want[0] = of_backend("dns", 5353);
	apply(want, 1, true, file);
	assert_string_equal(faults, "0: there is no service dns; add the service first\n");
	want[2] = of_service("dns", "198.51.100.1", 53);
	assert_int_equal(apply(&want[2], 1, false, NULL), 1);
	apply(&want[2], 1, true, file);
	assert_int_equal(apply(want, 1, true, file), 1);
	want[1] = of_backend("dns", 5400);
	assert_int_equal(apply(&want[1], 1, false, NULL), 1); /* by an operator */
	assert_int_equal(apply(want, 1, true, file), 0);

	agent_backend_rm(current->agent, "dns/10.80.0.1:5353", &by_root);
	expect(-EPERM, "comes from /etc/edge/services.d/dns.conf: remove it there and reload");
	want[0].backend.weight = 5;
	apply(want, 1, false, NULL);
	assert_string_equal(faults, "0: comes from /etc/edge/services.d/dns.conf: change it there "
				    "and reload edged\n");
	/* Others' files don't take it away, its own do: also after a restart. */
	assert_int_equal(apply(&want[2], 1, true, NULL), 1);
	assert_non_null(own("dns/10.80.0.1:5353"));
	node_stop(*state);
	node_ready(*state);
	assert_true(own("dns/10.80.0.1:5353")->model.is_from_file);
	assert_int_equal(apply(want, 0, true, file), 1);
	assert_null(own("dns/10.80.0.1:5353"));
	/* What an operator added is a file's from now on. */
	assert_int_equal(apply(&want[1], 1, false, NULL), 1);
	assert_int_equal(apply(&want[1], 1, true, file), 1);
	assert_true(own("dns/10.80.0.1:5400")->model.is_from_file);
	node_stop(*state);
}

/* From any state to any other, and there is nothing to do then. SEED=n repeats one. */
static void test_apply_when_at_random_then_the_second_time_nothing(void **state)
{
	const char *seed_text = getenv("SEED");
	uint64_t first = seed_text ? strtoull(seed_text, NULL, 10) : 1;

	node_ready(*state);
	for (uint64_t seed = first; seed < first + 40; seed++) {
		struct model_declared want[RANDOM_MAX];
		size_t count = declared_random(seed, want), left;

		apply(want, count, true, NULL);
		left = faults[0] ? 0 : apply(want, count, true, NULL);
		if (faults[0] || left)
			fail_msg("SEED=%llu: %zu changes the second time, %s",
				 (unsigned long long)seed, left, faults);
	}
	node_stop(*state);
}

static struct container_entry node_port(const char *name, const char *joins, uint16_t port)
{
	struct container_entry en = {.settings = model_backend_default(),
				     .port_map.pair = {{80, port, IPPROTO_TCP}}};

	snprintf(en.container.name, sizeof(en.container.name), "%s", name);
	snprintf(en.watch, sizeof(en.watch), NODE_PORTS_WATCH "0:00000001:%s", name);
	snprintf(en.service, sizeof(en.service), "%s", joins);
	assert_int_equal(ip_parse("10.80.0.1", &en.addr[0]), 0);
	return en;
}

static void test_report_when_pods_are_gone_then_only_entries_with_backends_linger(void **state)
{
	const struct model_service web = service("web", "192.0.2.1", IPPROTO_TCP, 80, 80);
	struct container_entry entry[] = {node_port("shop/refused", "missing", 30001),
					  node_port("shop/elsewhere", "web", 30002),
					  node_port("shop/leaving", "web", 30003)};
	const struct container_report report = {
		.socket = "kubernetes", .is_kubernetes = true, .entry = entry, .count = 3};
	struct agent_containers_result result;
	struct node *n = *state;
	struct err e;

	node_ready(n);
	n->agent->cfg.has_kubernetes = true;
	add_service(&web, 0, "");
	entry[1].has_no_pods = entry[1].container.is_stopping = true;
	assert_int_equal(agent_containers_report(n->agent, &report, &result, &e), 0);
	assert_false(result.is_lingering[2]);

	entry[2].has_no_pods = entry[2].container.is_stopping = true;
	assert_int_equal(agent_containers_report(n->agent, &report, &result, &e), 0);
	assert_int_equal(result.refused, 1);
	assert_false(result.is_lingering[0] || result.is_lingering[1]);
	assert_true(result.is_lingering[2]);
	node_stop(n);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
		TEST(test_apply_when_things_change_then_in_place),
		TEST(test_apply_when_a_vip_is_outside_then_says_so),
		TEST(test_apply_when_something_is_wrong_then_nothing_changes),
		TEST(test_apply_when_the_core_refuses_one_then_all_is_taken_back),
		TEST(test_apply_when_no_more_deletions_fit_then_nothing_changes),
		TEST(test_apply_when_a_file_declares_then_it_is_the_files),
		TEST(test_apply_when_at_random_then_the_second_time_nothing),
		TEST(test_report_when_pods_are_gone_then_only_entries_with_backends_linger),
#undef TEST
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
