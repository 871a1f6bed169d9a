/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What edgelabels makes of an engine's JSON, and how that reaches edged. tests/net/labels/test_mock_engine.sh runs the programs. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/config/conf.h"
#include "cmd/discovery/parse.h"
#include "cmd/labels/listing.h"
#include "cmd/rpc/containers.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))
#define WEB "'edge.service':'web'"
#define FRONT "'shop_front':{'IPAddress':'172.18.0.2','Gateway':'172.18.0.1'}"
#define BACK "'shop_back':{'IPAddress':'172.19.0.2','Gateway':'172.19.0.1'}"
#define INNER "'inner':{'IPAddress':'172.20.0.2','Gateway':''}"

/* The text has single quotes in place of double ones. */
__attribute__((format(printf, 1, 2))) static json_t *parse(const char *fmt, ...)
{
	char text[4096];
	struct err e;
	json_t *json;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	for (char *quote = text; (quote = strchr(quote, '\''));)
		*quote = '"';
	json = discovery_parse(text, strlen(text), LISTING_PARSED_MAX, &e);
	if (!json)
		fail_msg("%s: %s", text, e.text);
	return json;
}

static int read_json(json_t *item, struct listed *l)
{
	static const char patterns[][MODEL_NAME_MAX] = {"web", "dns", "s*"};
	const struct labels_allowed allowed = {patterns, COUNT(patterns)};
	int rc = listing_read_container(item, &allowed, l);

	json_decref(item);
	return rc;
}

static int read_box(const char *labels, const char *networks, struct listed *l)
{
	return read_json(parse("{'Id':'ab12','Names':['/box'],'State':'running','Labels':{%s},"
			       "'NetworkSettings':{'Networks':{%s}}}",
			       labels, networks),
			 l);
}

/* "SERVICE ADDR:PORT LO-HI WEIGHT CHECK;" for each entry, or the problem. */
static const char *describe(const struct labels *l, char text[1024])
{
	char addr[IP_TEXT_MAX], check[MODEL_CHECK_TEXT_MAX];
	int len = snprintf(text, 1024, "%s", l->entry[0].problem);

	for (const struct container_entry *en = l->entry; en < l->entry + l->count; en++)
		if (en->service[0])
			len += snprintf(text + len, (size_t)(1024 - len), "%s %s %u-%u %u %.3s;",
					en->service, ip_port_text(&en->addr[0], en->port, addr),
					en->settings.ports.lo, en->settings.ports.hi,
					en->settings.weight,
					model_check_text(&en->settings.check, check));
	return text;
}

static void test_container_when_labelled_then_entries_or_a_problem(void **state)
{
	static const struct {
		const char *labels, *networks, *want; /* want NULL: it is ignored */
	} rows[] = {
		{"'maintainer':'x','edge':'y','knowledge.service':'z'", FRONT, NULL},
		{"'edge.service':'','edge.junk':'1'", FRONT, NULL},
		{WEB, FRONT, "web 172.18.0.2:0 0-0 100 non;"},
		{WEB ",'edge.port':'8080','edge.weight':'7','edge.check':'tcp','edge.ports':'5-9'",
		 FRONT, "web 172.18.0.2:8080 5-9 7 tcp;"},
		{"'edge.service':'web, dns','edge.port':'80','edge.dns.port':'53',"
		 "'edge.check':'tcp','edge.dns.check':''",
		 FRONT, "web 172.18.0.2:80 0-0 100 tcp;dns 172.18.0.2:53 0-0 100 non;"},
		{WEB ",'x\\u0000':'\\u0000\\\\u0000'", FRONT, "web 172.18.0.2:0"},
		{WEB, INNER "," BACK, "web 172.19.0.2:0"},
		{WEB ",'edge.network':'shop_back'", FRONT "," BACK, "web 172.19.0.2:0"},
		{WEB ",'edge.network':'front','com.docker.compose.project':'shop'", FRONT "," BACK,
		 "web 172.18.0.2:0"},
		{WEB, FRONT "," BACK, "it is on several networks (shop_front, shop_back)"},
		{WEB ",'edge.network':'x'", FRONT,
		 "label edge.network: got 'x', expected one of: shop_"},
		{WEB ",'edge.network':'inner'", FRONT "," INNER,
		 "it has no address with a gateway"},
		{WEB, "'host':{}", "it uses the host's network"},
		{WEB ",'edge.port':'81'", "'host':{}", "web 192.0.0.8:81"},
		{WEB, "", "it has no network: attach it"},
		{WEB ",'edge.standby':'maybe'", FRONT,
		 "label edge.standby: got 'maybe', expected yes or no"},
		{WEB ",'edge.max_conns':'0'", FRONT,
		 "label edge.max_conns: got '0', expected a number"},
		{WEB ",'edge.outbound':'maybe'", FRONT,
		 "label edge.outbound: got 'maybe', expected yes or no"},
		{WEB ",'com.docker.compose.oneoff':'True'", FRONT, NULL},
		{WEB ",'com.docker.compose.oneoff':'False'", FRONT, "web 172.18.0.2:0"},
		{"'edge.port':'80'", FRONT, "the label edge.service is missing"},
		{"'edge.sevice':'web'", FRONT,
		 "unknown label edge.sevice; did you mean edge.service?"},
		{"'egde.service':'web'", FRONT, "unknown label egde.service; did you mean"},
		{"'Edge.service':'web'", FRONT,
		 "unknown label Edge.service; did you mean edge.service?"},
		{WEB ",'edge.web.wieght':'1'", FRONT,
		 "unknown label edge.web.wieght; did you mean edge.web.weight?"},
		{WEB ",'edge.balance':'load'", FRONT,
		 "label edge.balance: labels cannot change a service; use edgectl service set "
		 "SERVICE balance=VALUE"},
		{WEB ",'edge.web.dial':'fra:0'", FRONT,
		 "label edge.web.dial: labels cannot change"},
		{WEB ",'edge.address':'10.0.0.1'", FRONT, "unknown label edge.address; expected"},
		{WEB ",'edge.dns.port':'53'", FRONT, "label edge.dns.port is for a service that"},
		{"'edge.service':'web,mail'", FRONT,
		 "label edge.service: service mail is not allowed"},
		{"'edge.service':'web,'", FRONT,
		 "label edge.service: got 'web,', expected service names"},
		{"'edge.service':'web,web'", FRONT,
		 "label edge.service: got 'web,web', expected each"},
		{"'edge.service':'web\\u0000x'", FRONT, "label edge.service: got 'web?x'"},
		{"'edge.service':'s1,s2,s3,s4,s5,s6,s7,s8,s9'", FRONT,
		 "label edge.service: got 's1,"},
		{"'edge.service':'s2345678901234567890123456789012'", FRONT,
		 "label edge.service: got"},
		{WEB ",'edge.port':'0'", FRONT, "label edge.port: got '0', expected one port"},
		{WEB ",'edge.port':'10.0.0.1:80'", FRONT, "label edge.port: got '10.0.0.1:80'"},
		{WEB ",'edge.port':'80:81,80:82'", FRONT, "label edge.port: got '80:81,80:82'"},
		{WEB ",'edge.port':'80:81,'", FRONT, "label edge.port: got '80:81,'"},
		{WEB ",'edge.port':80", FRONT, "label edge.port: expected text"},
		{WEB ",'edge.ports':'9-5'", FRONT, "label edge.ports: got '9-5'"},
		{WEB ",'edge.weight':'1001'", FRONT, "label edge.weight: got '1001'"},
		{WEB ",'edge.check':'exec:run=true'", FRONT,
		 "label edge.check: got 'exec:run=true'"},
		{WEB ",'edge.check':'tcp:addr=10.0.0.1'", FRONT, "label edge.check: "},
	};
	struct listed l;
	char got[1024];

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		int rc = read_box(rows[i].labels, rows[i].networks, &l);

		if (rc != (rows[i].want ? 0 : -ENOENT))
			fail_msg("%s: got %d", rows[i].labels, rc);
		if (!rows[i].want)
			continue;
		if (strncmp(describe(&l.labels, got), rows[i].want, strlen(rows[i].want)) != 0)
			fail_msg("%s: got \"%s\", want \"%s\"", rows[i].labels, got, rows[i].want);
		assert_int_equal(l.labels.entry[0].is_kept, !!strstr(got, "several networks"));
	}
}

static int read_state(const char *fields, struct listed *l)
{
	return read_json(
		parse("{%s,'Labels':{" WEB "},'NetworkSettings':{'Networks':{" FRONT "}}}", fields),
		l);
}

static void test_container_when_in_a_state_then_name_and_health(void **state)
{
	struct listed l;
	const struct model_container *c = &l.labels.entry[0].container;

	(void)state;
	assert_int_equal(read_state("'Id':'../x','State':'running'", &l), -EBADMSG);
	assert_int_equal(read_state("'Id':'ab'", &l), -EBADMSG);
	assert_int_equal(read_state("'Id':'ab','State':'restarting'", &l), -ENOENT);
	assert_int_equal(read_state("'Id':'ab','State':'stopping','Names':['/a/link','/b']", &l),
			 0);
	assert_true(c->is_stopping && !l.has_health);
	assert_string_equal(c->name, "b");
	assert_int_equal(read_state("'Id':'ab','State':'running','Status':'Up (unhealthy)'", &l),
			 0);
	assert_true(l.has_health && c->health == MODEL_CONTAINER_UNHEALTHY);
	assert_string_equal(c->name, "ab");
	assert_int_equal(
		read_state("'Id':'0123456789abcdef','State':'running','Status':'Up (health: "
			   "starting)',"
			   "'Names':['/"
			   "a123456789b123456789c123456789d123456789e123456789f123456789g123']",
			   &l),
		0);
	assert_int_equal(c->health, MODEL_CONTAINER_STARTING);
	assert_string_equal(c->name,
			    "a123456789b123456789c123456789d123456789e123456789~0123456789ab");
}

static void test_details_when_signal_is_spelled_then_its_number(void **state)
{
	const struct {
		const char *text;
		int signal;
	} rows[] = {{"", SIGTERM},
		    {"3", SIGQUIT},
		    {"QUIT", SIGQUIT},
		    {"sigusr1", SIGUSR1},
		    {"SIGWINCH", SIGWINCH},
		    {"SIGRTMIN+3", SIGRTMIN + 3},
		    {"RTMAX-1", SIGRTMAX - 1},
		    {"9999999999999999999999", SIGTERM}};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		json_t *json = parse("{'State':{'Pid':7},'Config':{'StopSignal':'%s'},"
				     "'Limit':18446744073709551615}",
				     rows[i].text);

		assert_int_equal(listing_read_details(json).stop_signal, rows[i].signal);
		assert_int_equal(listing_read_details(json).pid, 7);
		json_decref(json);
	}
}

static int send_report(struct labels *l, const char *watch, struct container_report *ret_report)
{
	struct container_report report = {.socket = "/s", .entry = l->entry, .count = l->count};
	msgpack_sbuffer sb;
	int rc;

	snprintf(l->entry[0].watch, sizeof(l->entry[0].watch), "%s", watch);
	msgpack_sbuffer_init(&sb);
	ctl_containers_pack(&report, &sb);
	rc = ctl_containers_read((const uint8_t *)sb.data, sb.size, ret_report, NULL);
	msgpack_sbuffer_destroy(&sb);
	return rc;
}

static void test_report_when_it_names_a_program_or_file_then_edged_refuses(void **state)
{
	struct container_report got;
	struct listed l;

	(void)state;
	assert_int_equal(read_box(WEB ",'edge.weight':'7','edge.standby':'yes','edge.max_conns':'"
				      "90','edge.web.max_client_conns':'3'",
				  FRONT, &l),
			 0);
	assert_int_equal(send_report(&l.labels, "pid:5:77", &got), 0);
	assert_int_equal(got.entry[0].settings.weight, 7);
	assert_true(got.entry[0].settings.intake.is_standby);
	assert_int_equal(got.entry[0].settings.intake.max_conns, 90);
	assert_int_equal(got.entry[0].settings.intake.max_client_conns, 3);
	free(got.entry);
	assert_int_equal(send_report(&l.labels, "pidfile:/etc/shadow", &got), -EINVAL);
	assert_int_equal(
		model_check_parse("exec:run=true", &l.labels.entry[0].settings.check, NULL), 0);
	assert_int_equal(send_report(&l.labels, "pid:5:77", &got), -EINVAL);
}

static void test_record_when_of_a_container_then_decodes_to_it(void **state)
{
	struct model_backend got, b = {.service = "web",
				       .port = 80,
				       .weight = 1,
				       .container = {"box", 7, MODEL_CONTAINER_PAUSED, true}};
	uint8_t buf[RECORD_VALUE_MAX];
	int len;

	(void)state;
	assert_int_equal(ip_parse("172.18.0.2", &b.addr), 0);
	len = model_backend_encode(&b, buf, sizeof(buf));
	assert_true(len > 0);
	assert_int_equal(model_backend_decode(buf, (size_t)len, &got), 0);
	assert_string_equal(got.container.name, "box");
	assert_true(got.container.engine == 7 && got.container.is_stopping);
	assert_int_equal(got.container.health, MODEL_CONTAINER_PAUSED);
}

static void test_allow_when_not_names_or_patterns_then_invalid(void **state)
{
	static const char *const bad[] = {"", ",", "Web", "web;dns", "web\n[node]", "a/b", "-*"};

	(void)state;
	assert_true(conf_allow_is_valid("web,dns shop-* *"));
	for (size_t i = 0; i < COUNT(bad); i++)
		if (conf_allow_is_valid(bad[i]))
			fail_msg("'%s' is accepted", bad[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_container_when_labelled_then_entries_or_a_problem),
		cmocka_unit_test(test_container_when_in_a_state_then_name_and_health),
		cmocka_unit_test(test_details_when_signal_is_spelled_then_its_number),
		cmocka_unit_test(test_report_when_it_names_a_program_or_file_then_edged_refuses),
		cmocka_unit_test(test_record_when_of_a_container_then_decodes_to_it),
		cmocka_unit_test(test_allow_when_not_names_or_patterns_then_invalid),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
