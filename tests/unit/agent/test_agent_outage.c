/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which changes take a service off the air, and what protect=on does about them. */
#define FAKE_CONFIGURE(c)                                                                          \
	(ip_parse_prefix("2001:db8::/64", &(c)->self.vips.prefix[(c)->self.vips.count++]),         \
	 ip_parse("10.80.0.1", &(c)->self.share.addr[(c)->self.share.addr_count++]),               \
	 (c)->self.knows_shares = true)
#include "tests/unit/agent/agent_fake.h"
#include "edge/model/share.h"

#define NO_BACKEND "no usable backend will be left for dns (IPv4), so all"
#define NO_CLIENT "admit no client to dns (IPv4)"
#define NO_EDGE "no other edge announces vip 198.51.100.1,"

/* Each row starts with the service dns on udp/53-54, and its backend on port 1. add_word() defines the words. */
static const struct row {
	const char *before, *change, *loss;
	bool is_only_warning;
} rows[] = {
	{"", "remove", "has 1 backend; removing it", false},
	{"", "vip:198.51.10.1", "no edge can announce vip 198.51.10.1", false},
	{"", "protect=off vip:198.51.10.1", "no edge can", false},
	{"", "vip:198.51.100.2", NULL, false},
	{"", "vip2:198.51.10.2", NULL, false},
	{"vip2:198.51.100.2", "vip2:198.51.10.2", "no edge can", false},
	{"vip2:198.51.100.2", "vip:198.51.100.2", NULL, false},
	{"", "vip2:2001:db8::1", NULL, false},
	{"", "vip:2001:db8::1 rm:1", "no VIP will be left for dns (IPv4)", false},
	{"", "udp:70", "none of the ports of dns will be left", false},
	{"", "protect=off tcp:53", "none of the ports", false},
	{"", "udp:53", NULL, false},
	{"", "vip:shared", NULL, false},
	{"vip:shared", "edge:node/a", NULL, false},
	{"", "deny:0.0.0.0/1", NULL, false},
	{"deny:0.0.0.0/1", "deny:128.0.0.0/1", NO_CLIENT, false},
	{"deny:0.0.0.0/1", "*deny:128.0.0.0/1", NO_CLIENT, false},
	{"", "deny:::/1 deny:8000::/1", NULL, false},
	{"", "deny:192.0.2.7/32", NULL, false},
	{"allow:192.0.2.7/32", "deny:0.0.0.0/0", "0.0.0.0/0 matches every address", true},
	{"", "allow:192.0.2.7/32 *deny:0.0.0.0/0", NO_CLIENT, false},
	{"", "*allow:192.0.2.7/32 *deny:0.0.0.0/0", NULL, false},
	{"", "closed=on", NO_CLIENT, false},
	{"*allow:192.0.2.0/24", "closed=on", NO_CLIENT, false},
	{"", "closed=on allow:192.0.2.0/24", NULL, false},
	{"closed=on allow:192.0.2.0/24", "lift:192.0.2.0/24", NO_CLIENT, false},
	{"closed=on allow:192.0.2.0/24", "deny:192.0.2.7/32", NULL, false},
	{"closed=on allow:192.0.2.7/32", "*deny:192.0.2.0/24", NO_CLIENT, false},
	{"", "rm:1", NO_BACKEND, false},
	{"", "rm:1 checked:3", NULL, false},
	{"checked:3", "rm:1", NO_BACKEND, false},
	{"checked:3 panic=50", "rm:1", NULL, false},
	{"checked:3 panic=50 rm:1", "panic=off", NO_BACKEND, false},
	{"standby:3", "rm:1", NULL, false},
	{"", "part:1", "some ports", false},
	{"part:3", "rm:3", NULL, false},
	{"part:3", "drain:backend/a/dns/10.80.0.1:3", "some ports", false},
	{"", "drain:backend/a/dns/10.80.0.1:1", NO_BACKEND, false},
	{"", "backends:node/a", NO_BACKEND, false},
	{"", "backends:region/r1", NO_BACKEND, false},
	{"", "edge:node/a", NO_EDGE, false},
	{"", "drain:region/r1", NO_EDGE, false},
	{"", "drain:region/r2", NULL, false},
	{"", "dial=r1:0", NULL, false},
	{"rm:1", "closed=on vip:198.51.10.1", NULL, false},
	{"closed=on", "rm:1", NO_BACKEND, true},
};

static void add_word(struct agent_changes *c, struct model_service *s, char *arg)
{
	const char *verb = strchr(arg, '=') ? "policy" : strsep(&arg, ":");
	struct model_declared d = {0};
	char key[MODEL_KEY_MAX];

	if (!strcmp(verb, "policy")) {
		assert_int_equal(model_policy_set(s, arg, NULL), 0);
	} else if (!arg) {
		agent_change(c, MODEL_KIND_SERVICE, "dns", NULL);
	} else if (strstr("vip vip2", verb)) {
		s->vip_count = verb[3] ? 2 : 1;
		assert_int_equal(model_vip_parse(arg, &s->vip[s->vip_count - 1]), 0);
	} else if (strstr("udp tcp", verb)) {
		uint16_t port = (uint16_t)strtoul(arg, NULL, 10);

		s->port[0] = (struct model_port){*verb == 'u' ? IPPROTO_UDP : IPPROTO_TCP,
						 .ports = {port, port}};
	} else if (strstr("drain edge backends", verb)) {
		agent_change_drain(c, arg,
				   &(struct agent_order){.part = *verb == 'd' ? MODEL_DRAIN_ALL
								 : *verb == 'e'
									 ? MODEL_DRAIN_EDGE
									 : MODEL_DRAIN_BACKENDS});
	} else if (strstr("*deny *allow lift", verb)) {
		d.kind = MODEL_KIND_FILTER;
		d.filter = (struct model_filter){.verb = strstr(verb, "deny") ? DP_FILTER_DENY
									      : DP_FILTER_ALLOW};
		snprintf(d.filter.service, MODEL_NAME_MAX, "%s", *verb == '*' ? "" : "dns");
		assert_int_equal(ip_parse_prefix(arg, &d.filter.prefix), 0);
	} else {
		d.kind = MODEL_KIND_BACKEND;
		d.backend = backend("dns", "10.80.0.1", (uint16_t)(*arg - '0'));
		d.backend.intake.is_standby = !strcmp(verb, "standby");
		if (!strcmp(verb, "part"))
			d.backend.ports = (struct ip_port_range){54, 54};
		if (!strcmp(verb, "checked"))
			model_check_default(MODEL_CHECK_TCP, &d.backend.check);
	}
	if (d.kind)
		agent_change(c, d.kind, model_object_key(&d, key),
			     strstr("rm lift", verb) ? NULL : &d);
}

static struct agent_changes set_of(const char *words, const struct agent_request *q)
{
	struct agent_changes c = {.agent = current->agent, .request = q};
	struct model_declared was, is;
	char copy[128], *rest = copy;

	agent_ops_refresh(c.agent);
	is = *agent_object_find(c.agent, MODEL_KIND_SERVICE, "dns", &was);
	snprintf(copy, sizeof(copy), "%s", words);
	while (rest && *rest)
		add_word(&c, &is.service, strsep(&rest, " "));
	if (!model_declared_same(&was, &is))
		agent_change_put(&c, &is);
	return c;
}

static void force(const char *words)
{
	struct agent_request q = by_root;
	struct agent_changes c = set_of(words, &q);

	q.is_forced = q.may_move_ports = true;
	agent_commit(&c, "");
	expect(0, "");
	assert_string_equal(receipt.warning, "");
}

static void check(const struct row *r, enum agent_on_outage on_outage, int code)
{
	const struct agent_request q = {.on_outage = on_outage, .may_move_ports = true};
	struct agent_changes c = set_of(r->change, &q);
	const char *text = agent_command_check(&c) ? c.fault.text : c.outage.text;
	bool is_told = r->loss && (code || on_outage != AGENT_OUTAGE_ACCEPT);

	if (c.fault.code != (r->loss ? code : 0) || (is_told ? !strstr(text, r->loss) : *text))
		fail_msg("'%s', then '%s': %d '%s'", r->before, r->change, c.fault.code, text);
	agent_changes_free(&c);
}

static void test_change_when_it_stops_a_service_then_warned_or_refused(void **state)
{
	const struct model_service s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 54);

	for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(*rows); r++) {
		setup(state);
		node_ready(*state);
		add_service(&s, 0, "added");
		force("add:1");
		force(r->before);
		check(r, AGENT_OUTAGE_WARN, 0);
		check(r, AGENT_OUTAGE_REFUSE, -ENETDOWN);
		check(r, AGENT_OUTAGE_ACCEPT, 0);
		force("protect=on");
		check(r, AGENT_OUTAGE_ACCEPT, r->is_only_warning ? 0 : -EPERM);
		force(r->change);
		node_stop(*state);
		teardown(state);
	}
}

static void test_protect_when_a_node_is_older_then_the_answer_names_it(void **state)
{
	struct model_service s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 54);
	struct model_node old = {
		.name = "n2", .region = "r1", .version = "0.2.0", .is_worker = true};
	uint8_t value[RECORD_VALUE_MAX];
	struct node_id id;

	node_ready(*state);
	id = add_member(2, "r1");
	assert_int_equal(ip_parse("10.80.0.2", &old.mesh_addr), 0);
	hear(&id, MODEL_KIND_NODE, "node", value, model_node_encode(&old, value, sizeof(value)));
	s.policy.is_protected = true;
	add_service(&s, 0, "such as n2, does not obey protect=on");
	node_stop(*state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_change_when_it_stops_a_service_then_warned_or_refused),
		cmocka_unit_test_setup_teardown(
			test_protect_when_a_node_is_older_then_the_answer_names_it, setup,
			teardown),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
