/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Commands keep what a newer version wrote into a record: the agent with a real core and store. */
#include "tests/unit/agent/agent_fake.h"

/* MessagePack: "new": [1, 2], a pair that no version knows. */
#define UNKNOWN "\243new\222\1\2"
#define DNS_HEAD "\241n\243dns\241v\221\304\4\306\63\144\1\241p\221\223\21\65\65\241c\1"
#define BACKEND_KEY "dns/10.80.0.1:5353"

static struct record record_of(uint8_t kind, const char *key)
{
	struct record r;

	assert_true(gossip_core_get_record(
		current->core, kind == MODEL_KIND_BACKEND ? &current->agent->self : NULL, kind, key,
		&r));
	return r;
}

static size_t count_in(uint8_t kind, const char *key, const char *bytes)
{
	struct record r = record_of(kind, key);
	size_t count = 0, len = strlen(bytes);

	for (size_t i = 0; i + len <= r.value_len; i++)
		count += !memcmp(r.value + i, bytes, len);
	return count;
}

static void put(uint8_t kind, const char *key, const void *value, size_t len)
{
	assert_int_equal(gossip_core_put(current->core, now_ms, kind, key, value, len, true), 0);
	pump();
}

/* Adds a pair to the record's last map, which begins behind the bytes `before` ("": the outer map). */
static void add_pair(uint8_t kind, const char *key, const char *before, const char *pair)
{
	struct record r = record_of(kind, key);
	uint8_t value[RECORD_VALUE_MAX + 1], *map;

	memcpy(value, r.value, r.value_len);
	map = memmem(value, r.value_len, before, strlen(before));
	assert_non_null(map);
	map[strlen(before)]++;
	memcpy(value + r.value_len, pair, strlen(pair) + 1);
	put(kind, key, value, r.value_len + strlen(pair));
}

static void set_policy(const char *policy, int status, const char *part)
{
	set_policies(current->agent, "dns", &policy, 1, &by_root);
	expect(status, part);
}

static char fault[AGENT_TEXT_MAX];

static void on_fault(size_t i, const char *text, void *arg)
{
	(void)i;
	(void)arg;
	snprintf(fault, sizeof(fault), "%s", text);
}

static void apply(struct model_declared *want, size_t count, bool is_pruning, int status)
{
	struct agent_apply p = {
		.want = want, .count = count, .is_pruning = is_pruning, .fault_cb = on_fault};
	struct agent_changes c;

	fault[0] = 0;
	agent_changes_look(current->agent, &p, &by_root, &c);
	assert_true(c.count > 0);
	if (!c.fault_count) {
		agent_changes_do(&c, NULL);
		expect(status, "");
	}
	agent_changes_free(&c);
}

static const struct model_service *dns(void)
{
	const union fact_value *v;

	pump();
	v = agent_fact_find(current->agent, NULL, MODEL_KIND_SERVICE, "dns");
	assert_non_null(v);
	return &v->service;
}

static struct model_declared declared_dns(void)
{
	return (struct model_declared){.kind = MODEL_KIND_SERVICE,
				       .service =
					       service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53)};
}

static void test_service_when_set_or_applied_then_unknown_fields_stay(void **state)
{
	static const char newer[] = "\206" DNS_HEAD UNKNOWN "\241o\202\243pps\5" UNKNOWN;
	struct model_declared d = declared_dns();

	node_ready(*state);
	put(MODEL_KIND_SERVICE, "dns", newer, sizeof(newer) - 1);
	set_policy("pps=off", 0, "");
	assert_int_equal(dns()->policy.pps, 0);
	assert_int_equal(count_in(MODEL_KIND_SERVICE, "dns", "\241o\201" UNKNOWN), 1);
	set_policy("reject=on", 0, "");
	assert_true(dns()->policy.is_rejecting);
	assert_int_equal(count_in(MODEL_KIND_SERVICE, "dns", UNKNOWN), 2);
	d.service.policy.pps = 9;
	apply(&d, 1, false, 0);
	assert_true(dns()->policy.pps == 9 && !dns()->policy.is_rejecting);
	assert_int_equal(count_in(MODEL_KIND_SERVICE, "dns", UNKNOWN), 2);

	agent_service_rm(current->agent, "dns", &by_root);
	expect(0, "removed");
	add_service(&d.service, 0, "added");
	assert_int_equal(count_in(MODEL_KIND_SERVICE, "dns", UNKNOWN), 0);
	node_stop(*state);
}

static void test_service_when_value_is_unknown_then_changes_are_refused(void **state)
{
	static const char newer[] = "\205" DNS_HEAD "\241o\201\243mtu\7";
	struct model_declared d = declared_dns();

	node_ready(*state);
	/* First without a former version in force, then with one. */
	put(MODEL_KIND_SERVICE, "dns", newer, sizeof(newer) - 1);
	add_service(&d.service, -EPROTONOSUPPORT, "remove it and add it again");
	agent_service_rm(current->agent, "dns", &by_root);
	expect(0, "removed");
	add_service(&d.service, 0, "added");
	pump();
	put(MODEL_KIND_SERVICE, "dns", newer, sizeof(newer) - 1);
	set_policy("pps=5", -EPROTONOSUPPORT, "change the service on a newer node");
	d.service.policy.pps = 9;
	apply(&d, 1, false, 0);
	assert_non_null(strstr(fault, "change the service on a newer node"));
	assert_int_equal(count_in(MODEL_KIND_SERVICE, "dns", "\243mtu\7"), 1);
	node_stop(*state);
}

static void test_service_when_unknown_fields_fill_the_record_then_refused(void **state)
{
	static const char head[] = "\205" DNS_HEAD "\243new\305";
	const size_t rest = RECORD_VALUE_MAX - sizeof(head) - 1;
	uint8_t full[RECORD_VALUE_MAX] = {0};

	node_ready(*state);
	memcpy(full, head, sizeof(head));
	full[sizeof(head) - 1] = (uint8_t)(rest >> 8);
	full[sizeof(head)] = (uint8_t)rest;
	put(MODEL_KIND_SERVICE, "dns", full, sizeof(full));
	set_policy("pps=5", -EMSGSIZE, "too long");
	assert_int_equal(record_of(MODEL_KIND_SERVICE, "dns").value_len, sizeof(full));
	node_stop(*state);
}

static void test_backend_when_changed_then_unknown_fields_and_check_stay(void **state)
{
	static const char newer_check[] = "\241x\201\241k\77";
	struct model_declared svc = declared_dns();
	struct model_declared d = {.kind = MODEL_KIND_BACKEND,
				   .backend = backend("dns", "10.80.0.1", 5353)};

	node_ready(*state);
	add_service(&svc.service, 0, "");
	assert_int_equal(model_check_parse("tcp", &d.backend.check, NULL), 0);
	add_backend(&d.backend, 0, "");
	add_pair(MODEL_KIND_BACKEND, BACKEND_KEY, "\302\241c", newer_check);
	add_pair(MODEL_KIND_BACKEND, BACKEND_KEY, "", UNKNOWN);
	agent_backend_edit(current->agent,
			   &(struct agent_backend_edit){.spec = BACKEND_KEY, .weight = 7},
			   &by_root);
	expect(0, "weight 7");
	assert_int_equal(count_in(MODEL_KIND_BACKEND, BACKEND_KEY, "\241w\7"), 1);
	d.backend.check.rise = 5;
	apply(&d, 1, false, 0);
	assert_int_equal(count_in(MODEL_KIND_BACKEND, BACKEND_KEY, "\241r\5"), 1);
	assert_int_equal(count_in(MODEL_KIND_BACKEND, BACKEND_KEY, newer_check), 1);

	assert_int_equal(model_check_parse("udp", &d.backend.check, NULL), 0);
	apply(&d, 1, false, 0);
	assert_int_equal(count_in(MODEL_KIND_BACKEND, BACKEND_KEY, newer_check), 0);
	assert_int_equal(count_in(MODEL_KIND_BACKEND, BACKEND_KEY, UNKNOWN), 1);
	node_stop(*state);
}

static void test_filter_and_drain_when_repeated_then_unknown_fields_stay(void **state)
{
	struct model_filter f = {.verb = DP_FILTER_DENY};
	struct agent_order order = {.reason = "first"};
	char key[MODEL_KEY_MAX];

	node_ready(*state);
	assert_int_equal(ip_parse_prefix("192.0.2.0/24", &f.prefix), 0);
	model_filter_key(&f, key);
	agent_filter_add(current->agent, &f, &by_root);
	expect(0, "denied");
	add_pair(MODEL_KIND_FILTER, key, "", UNKNOWN);
	f.verb = DP_FILTER_ALLOW;
	agent_filter_add(current->agent, &f, &by_root);
	expect(0, "allowed");
	assert_int_equal(count_in(MODEL_KIND_FILTER, key, "\241v\2"), 1);
	assert_int_equal(count_in(MODEL_KIND_FILTER, key, UNKNOWN), 1);

	agent_drain(current->agent, AGENT_DRAIN_REGION, "r1", true, &order, &by_root);
	expect(0, "is draining");
	add_pair(MODEL_KIND_OVERRIDE, "region/r1", "", UNKNOWN);
	order.reason = "second";
	agent_drain(current->agent, AGENT_DRAIN_REGION, "r1", true, &order, &by_root);
	expect(0, "is draining");
	assert_int_equal(count_in(MODEL_KIND_OVERRIDE, "region/r1", "second"), 1);
	assert_int_equal(count_in(MODEL_KIND_OVERRIDE, "region/r1", UNKNOWN), 1);
	node_stop(*state);
}

static void test_apply_when_rolled_back_then_unknown_fields_return(void **state)
{
	struct model_service web = service("web", "198.51.100.2", IPPROTO_TCP, 80, 80);
	struct model_declared d = declared_dns();

	node_ready(*state);
	add_service(&d.service, 0, "");
	add_service(&web, 0, "");
	add_pair(MODEL_KIND_SERVICE, "dns", "", UNKNOWN);
	add_pair(MODEL_KIND_SERVICE, "web", "", UNKNOWN);
	sign_fails = 2; /* the first removal succeeds */
	apply(NULL, 0, true, -EIO);
	assert_int_equal(count_in(MODEL_KIND_SERVICE, "dns", UNKNOWN), 1);
	assert_int_equal(count_in(MODEL_KIND_SERVICE, "web", UNKNOWN), 1);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_service_when_set_or_applied_then_unknown_fields_stay),
		CASE(test_service_when_value_is_unknown_then_changes_are_refused),
		CASE(test_service_when_unknown_fields_fill_the_record_then_refused),
		CASE(test_backend_when_changed_then_unknown_fields_and_check_stay),
		CASE(test_filter_and_drain_when_repeated_then_unknown_fields_stay),
		CASE(test_apply_when_rolled_back_then_unknown_fields_return),
	};

	return cmocka_run_group_tests_name("agent_rewrite", tests, setup_net, NULL);
}
