/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What edgekube makes of Services and EndpointSlices. tests/kubernetes runs the programs with real clusters. */
#include <errno.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/kube/cluster.h"
#include "cmd/rpc/containers.h"
#include "edge/model/ports.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))
#define HTTP "{'port':80,'nodePort':30080}"
#define POD(address, conditions)                                                                   \
	"{'nodeName':'here','addresses':['10.244.0." #address "'],'conditions':{" conditions "}}"
#define SERVED "'conditions':[{'type':'EdgeReady','status':'True'}]"
#define LEAVING "'ready':false,'terminating':true"

static const struct conf_kubernetes conf = {
	.allow = {"shop/*", "*/open"}, .allow_count = 2, .class = "edge", .node = "here"};

/* The text has single quotes in place of double ones. */
__attribute__((format(printf, 1, 2))) static json_t *parse(const char *fmt, ...)
{
	char text[4096];
	json_t *json;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	for (char *quote = text; (quote = strchr(quote, '\''));)
		*quote = '"';
	json = json_loads(text, 0, NULL); /* of two equal keys, the later one counts */
	if (!json)
		fail_msg("not JSON: %s", text);
	return json;
}

static void put(struct kube_cluster *c, enum kube_kind kind, json_t *object)
{
	struct err e;

	assert_int_equal(kube_cluster_put(c, kind, object, false, &e), 0);
	json_decref(object);
}

/* The texts add keys to a Service that is served. */
static struct kube_cluster begin(const char *metadata, const char *spec)
{
	struct kube_cluster c = {.conf = &conf};
	json_t *mesh = parse(
		"{'services':[{'name':'web','vips':['192.0.2.1','2001:db8::1'],'ports':['tcp/80']},"
		"{'name':'open','vips':['192.0.2.2'],'ports':['tcp/80'],'hash':'source'},"
		"{'name':'dns','vips':['192.0.2.3'],'ports':['tcp/53','udp/53']}]}");

	kube_cluster_set_mesh(&c, mesh);
	json_decref(mesh);
	put(&c, KUBE_SERVICES,
	    parse("{'metadata':{'namespace':'shop','name':'web'%s},'spec':{'type':'LoadBalancer',"
		  "'loadBalancerClass':'edge','externalTrafficPolicy':'Local',"
		  "'healthCheckNodePort':31000,'ports':[" HTTP "]%s}}",
		  metadata, spec));
	return c;
}

static void put_slice(struct kube_cluster *c, const char *name, const char *endpoints)
{
	put(c, KUBE_SLICES,
	    parse("{'metadata':{'namespace':'shop','name':'%s','labels':{"
		  "'kubernetes.io/service-name':'web'}},'endpoints':[%s]}",
		  name, endpoints));
}

/* The node's only entry, or one without a service if there is none. */
static struct container_entry reported(struct kube_cluster *c)
{
	const struct ip_addr address[KUBE_FAMILIES] = {
		ip_from_bytes(AF_INET, (const uint8_t[]){10, 0, 0, 5})};
	struct container_report report = {0};
	struct container_entry en = {0};

	kube_cluster_count(c);
	assert_int_equal(kube_cluster_report(c, address, &report), 0);
	assert_in_range(report.count, 0, 1);
	if (report.count)
		en = report.entry[0];
	free(report.entry);
	return en;
}

static void test_service_when_declared_then_a_reason_and_addresses(void **state)
{
	static const struct {
		const char *metadata, *spec, *reason;
		size_t addresses;
	} row[] = {
		{"", "", "Served", 1},
		{"", ",'ipFamilies':['IPv6','IPv4']", "Served", 2},
		{"", ",'loadBalancerIP':'192.0.2.1'", "Served", 1},
		{",'annotations':{'edge.service':'web,open'}", "", "Served", 2},
		{",'annotations':{'edge.example.com/x':'y'}", "", "Served", 1},
		{",'namespace':'lab','name':'open'", ",'sessionAffinity':'ClientIP'", "Served", 1},
		{"", ",'externalTrafficPolicy':'Cluster'", "ClientAddressHidden", 1},
		{"", ",'ports':[" HTTP ",{'port':81,'nodePort':30081}]", "PortNotPublished", 1},
		{",'annotations':{'edge.wieght':'5'}", "", "InvalidAnnotation", 0},
		{",'annotations':{'edge.wieght':'5'}", "},'status':{" SERVED, "InvalidAnnotation",
		 1},
		{",'annotations':{'edge.check':'exec:/bin/true'}", "", "InvalidAnnotation", 0},
		{",'annotations':{'edge.check':'tcp:22'}", "", "InvalidAnnotation", 0},
		{",'annotations':{'edge.port':'22'}", "", "InvalidAnnotation", 0},
		{",'annotations':{'edge.service':'Not A Name'}", "", "InvalidAnnotation", 0},
		{",'namespace':'lab'", "", "NotAllowed", 0},
		{",'namespace':'lab','annotations':{'edge.service':'open,web'}", "", "NotAllowed",
		 0},
		{",'name':'missing'", "", "NoEdgeService", 0},
		{",'annotations':{'edge.service':'missing,web'}", "", "NoEdgeService", 1},
		{",'annotations':{'edge.service':''}", "", "Served", 1},
		{"", ",'loadBalancerSourceRanges':['0.0.0.0/0']", "Served", 1},
		{"", ",'loadBalancerSourceRanges':['10.0.0.0/8']", "SourceRangesNotEnforced", 0},
		{",'annotations':{'service.beta.kubernetes.io/load-balancer-source-ranges':'::/0'}",
		 "", "SourceRangesNotEnforced", 0},
		{"", ",'sessionAffinity':'ClientIP'", "AffinityNotEnforced", 0},
		{"", ",'sessionAffinity':'ClientIP'},'status':{" SERVED, "AffinityNotEnforced", 1},
		{"", ",'ports':[{'port':80,'nodePort':30080,'protocol':'SCTP'}]",
		 "UnsupportedPorts", 0},
		{"", ",'ports':[{'port':80}]", "NoNodePort", 0},
		{",'name':'dns'", ",'ports':[{'port':53,'nodePort':30053}]", "PortMissing", 0},
		{"", ",'loadBalancerIP':'192.0.2.2'", "AddressNotAvailable", 0},
		{",'name':'open'", ",'ipFamilies':['IPv6']", "AddressNotAvailable", 0},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct kube_cluster c = begin(row[i].metadata, row[i].spec);
		const struct kube_status *got = &c.services->wanted.status;

		if (strcmp(got->reason, row[i].reason) != 0 ||
		    got->ingress_count != row[i].addresses || got->is_served != !!row[i].addresses)
			fail_msg("row %zu: got %s (%s) with %zu addresses", i, got->reason,
				 got->message, got->ingress_count);
		kube_cluster_free(&c);
	}
}

#define WEB(vip, port) "{'name':'web','vips':['" vip "'],'ports':['" port "']}"
#define OPEN "{'name':'open','vips':['192.0.2.2'],'ports':['tcp/80']}"

static void test_service_when_its_edge_service_changes_then_backends_stay(void **state)
{
	static const struct {
		const char *metadata, *spec, *mesh, *reason;
		const char *backend_of; /* "" = no backend stays */
		bool is_served;
	} row[] = {
		{",'annotations':{'edge.service':'open'}", ",'sessionAffinity':'ClientIP'", OPEN,
		 "AffinityNotEnforced", "open", true},
		{"", ",'loadBalancerIP':'192.0.2.1'", WEB("192.0.2.9", "tcp/80"),
		 "AddressNotAvailable", "web", true},
		{",'annotations':{'edge.service':'web,open'}", "",
		 WEB("192.0.2.1", "tcp/81") "," OPEN, "PortMissing", "open", true},
		{"", "", "", "NoEdgeService", "web", false},
		{"", "", WEB("2001:db8::1", "tcp/80"), "AddressNotAvailable", "web", false},
		{"", "", WEB("192.0.2.1", "tcp/81"), "PortMissing", "", false},
		{"", ",'sessionAffinity':'ClientIP'", WEB("192.0.2.1", "tcp/80"),
		 "AffinityNotEnforced", "", false},
	};
	const struct ip_addr address[KUBE_FAMILIES] = {
		ip_from_bytes(AF_INET, (const uint8_t[]){10, 0, 0, 5})};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct kube_cluster c = begin(row[i].metadata, row[i].spec);
		const struct kube_status *got = &c.services->wanted.status;
		json_t *mesh = parse("{'services':[%s]}", row[i].mesh);
		struct container_report report = {0};

		put_slice(&c, "a", POD(1, ""));
		kube_cluster_count(&c);
		kube_cluster_set_mesh(&c, mesh);
		assert_int_equal(kube_cluster_report(&c, address, &report), 0);
		if (strcmp(got->reason, row[i].reason) != 0 || got->is_served != row[i].is_served ||
		    report.count != (row[i].backend_of[0] ? 2 : 1))
			fail_msg("row %zu: got %s with %zu entries", i, got->reason, report.count);
		assert_string_equal(report.entry[0].problem, got->message);
		if (row[i].backend_of[0]) {
			assert_string_equal(report.entry[1].service, row[i].backend_of);
			assert_int_equal(report.entry[1].is_kept, !row[i].is_served);
		}
		free(report.entry);
		json_decref(mesh);
		kube_cluster_free(&c);
	}
}

static void test_service_when_of_another_class_or_type_then_ignored(void **state)
{
	static const char *const row[] = {",'loadBalancerClass':'example.com/edge'",
					  ",'loadBalancerClass':null", ",'type':'NodePort'"};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct kube_cluster c = begin("", row[i]);

		assert_null(c.services);
		kube_cluster_free(&c);
	}
}

static void test_pods_when_in_two_slices_then_weight_and_state(void **state)
{
	static const struct {
		const char *first, *second;
		unsigned weight; /* 0: no backend */
		bool is_stopping, is_terminating;
	} row[] = {
		{POD(1, ""), POD(2, "'ready':true") "," POD(3, ""), 30, false, false},
		{POD(1, ""), POD(1, "'ready':false"), 10, false, false},
		{POD(1, ""), POD(2, LEAVING), 10, false, false},
		{POD(1, LEAVING), POD(2, LEAVING), 20, true, true},
		{POD(1, LEAVING ",'serving':false"), POD(2, "'ready':false"), 10, true, false},
		{"{'nodeName':'there','addresses':['10.244.1.1']}", "", 0, false, false},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct kube_cluster c = begin("", "");
		struct container_entry en;

		kube_cluster_vacate(&c, NULL);
		put_slice(&c, "a", row[i].first);
		put_slice(&c, "b", row[i].second);
		en = reported(&c);
		if (en.settings.weight != row[i].weight ||
		    en.container.is_stopping != row[i].is_stopping ||
		    en.settings.intake.is_terminating != row[i].is_terminating)
			fail_msg("row %zu: got the weight %u", i, en.settings.weight);
		kube_cluster_free(&c);
	}
}

#define ELSEWHERE "{'nodeName':'there','addresses':['10.244.1.1']}"
#define NOWHERE(conditions) "{'addresses':['10.9.0.1'],'conditions':{" conditions "}}"

static void test_endpoints_when_they_have_no_node_then_the_status_says_so(void **state)
{
	static const struct {
		const char *slice, *endpoints, *reason;
		bool is_served;
	} step[] = {
		{"a", NOWHERE("'ready':false"), "Served", true},
		{"a", NOWHERE(""), "NoNodeName", false},
		{"b", ELSEWHERE, "NoNodeName", true},
		{"b", "", "NoNodeName", false},
		{"a", NOWHERE("") "," POD(1, ""), "NoNodeName", true},
		{"a", ELSEWHERE, "Served", true},
	};
	struct kube_cluster c = begin("", "");
	const struct kube_status *got = &c.services->wanted.status;

	(void)state;
	for (size_t i = 0; i < COUNT(step); i++) {
		put_slice(&c, step[i].slice, step[i].endpoints);
		/* An existing backend keeps its connections. */
		assert_string_equal(reported(&c).service, "web");
		if (strcmp(got->reason, step[i].reason) != 0 || got->is_served != step[i].is_served)
			fail_msg("step %zu: got %s, is_served=%d", i, got->reason, got->is_served);
	}
	put_slice(&c, "a", ELSEWHERE);
	assert_false(c.needs_count);
	kube_cluster_free(&c);
}

static void test_pods_when_kube_proxy_keeps_refusing_then_a_problem(void **state)
{
	const struct ip_addr address[KUBE_FAMILIES] = {
		ip_from_bytes(AF_INET, (const uint8_t[]){10, 0, 0, 5})};
	struct kube_cluster c = begin("", "");
	struct container_report report = {0};

	(void)state;
	put_slice(&c, "a", POD(1, ""));
	assert_string_equal(reported(&c).problem, "");
	c.services->pods[0].ready_ms = 1000;
	c.services->pods[0].asked_ms = 20000;
	assert_int_equal(kube_cluster_report(&c, address, &report), 0);
	assert_non_null(strstr(report.entry[0].problem, "kube-proxy does not serve"));
	free(report.entry);
	kube_cluster_free(&c);
}

static void test_pods_when_they_lack_a_published_port_then_a_problem(void **state)
{
	static const struct {
		const char *ports, *pod;
		bool is_problem;
	} row[] = {
		{"[{'name':'http'}]", POD(1, ""), false},
		{"[{'name':'metrics'}]", POD(1, ""), true},
		{"null", POD(1, ""), true},
		{"null", POD(1, LEAVING), false},
	};
	const struct ip_addr address[KUBE_FAMILIES] = {
		ip_from_bytes(AF_INET, (const uint8_t[]){10, 0, 0, 5})};

	(void)state;
	for (size_t i = 0; i < COUNT(row); i++) {
		struct kube_cluster c =
			begin("", ",'ports':[{'name':'metrics','port':81,'nodePort':30081},"
				  "{'name':'http','port':80,'nodePort':30080}]");
		struct container_report report = {0};

		put(&c, KUBE_SLICES,
		    parse("{'metadata':{'namespace':'shop','name':'a','labels':{"
			  "'kubernetes.io/service-name':'web'}},'ports':%s,'endpoints':[%s]}",
			  row[i].ports, row[i].pod));
		kube_cluster_count(&c);
		assert_int_equal(kube_cluster_report(&c, address, &report), 0);
		assert_int_equal(report.count, 1 + row[i].is_problem);
		if (row[i].is_problem)
			assert_non_null(strstr(report.entry[0].problem, "targetPort of tcp/80"));
		free(report.entry);
		kube_cluster_free(&c);
	}
}

static void test_pods_when_the_last_leaves_then_reported_until_vacant(void **state)
{
	json_t *both = parse("{'shop/web':true,'shop/dns':true}");
	json_t *other = parse("{'shop/dns':true}");
	struct kube_cluster c = begin("", "");

	(void)state;
	assert_true(reported(&c).has_no_pods); /* edgekube may have restarted */
	kube_cluster_vacate(&c, NULL);
	put_slice(&c, "a", POD(1, ""));
	assert_false(reported(&c).has_no_pods);
	put_slice(&c, "a", "");
	assert_true(reported(&c).has_no_pods && reported(&c).container.is_stopping);
	kube_cluster_vacate(&c, both);
	assert_true(reported(&c).has_no_pods);
	kube_cluster_vacate(&c, other);
	assert_string_equal(reported(&c).service, "");
	json_decref(both);
	json_decref(other);
	kube_cluster_free(&c);
}

static void test_list_when_it_ends_then_what_it_lacks_is_gone(void **state)
{
	struct kube_cluster c = begin("", "");

	(void)state;
	put_slice(&c, "a", POD(1, ""));
	put_slice(&c, "b", POD(2, ""));
	kube_cluster_begin_list(&c, KUBE_SLICES);
	put_slice(&c, "a", POD(1, ""));
	assert_int_equal(reported(&c).settings.weight, 20);
	kube_cluster_end_list(&c, KUBE_SLICES);
	assert_int_equal(reported(&c).settings.weight, 10);
	kube_cluster_free(&c);
}

static void test_ports_when_one_number_has_two_protocols_then_each_has_its_node_port(void **state)
{
	const struct model_service dns = {
		.port = {{IPPROTO_TCP, {53, 53}, 0}, {IPPROTO_UDP, {53, 53}, 0}}, .port_count = 2};
	struct kube_cluster c = begin(",'annotations':{'edge.service':'dns'}",
				      ",'ports':[{'port':53,'nodePort':30001,'protocol':'UDP'},{'"
				      "port':53,'nodePort':30002}]");
	struct model_backend b = {
		.service = "dns", .port = 30001, .weight = 1, .is_portless = true};
	uint8_t record[1024];
	struct model_ports got;
	int len;

	(void)state;
	put_slice(&c, "a", POD(1, ""));
	b.addr = reported(&c).addr[0];
	b.port_map = reported(&c).port_map;
	len = model_backend_encode(&b, record, sizeof(record));
	assert_true(len > 0);
	assert_int_equal(model_backend_decode(record, (size_t)len, &b), 0);
	got = model_backend_ports(&b, &dns);
	assert_int_equal(got.count, 2);
	assert_int_equal(got.port[0].to, 30002);
	assert_int_equal(got.port[1].to, 30001);
	kube_cluster_free(&c);
}

/* What edged reads for a Service with so many pods. The first pod is not ready. */
static struct container_pods sent_pods(const char *policy, int count)
{
	struct container_entry en;
	struct container_report report = {.is_kubernetes = true, .entry = &en, .count = 1};
	struct kube_cluster c;
	msgpack_sbuffer packed = {0};
	char spec[256];

	snprintf(spec, sizeof(spec),
		 ",'externalTrafficPolicy':'%s','ports':[{'name':'t','port':53,'nodePort':30002},"
		 "{'name':'u','port':53,'nodePort':30001,'protocol':'UDP'}]",
		 policy);
	c = begin(",'name':'dns'", spec);
	for (int i = 1; i <= count; i++)
		put(&c, KUBE_SLICES,
		    parse("{'metadata':{'namespace':'shop','name':'s%d','labels':{"
			  "'kubernetes.io/service-name':'dns'}},'endpoints':[{'nodeName':'here',"
			  "'addresses':['10.244.0.%d'],'conditions':{'ready':%s}}],'ports':["
			  "{'name':'u','port':5353,'protocol':'UDP'},{'name':'t','port':8053}]}",
			  i, i, i > 1 ? "true" : "false"));
	en = reported(&c);
	ctl_containers_pack(&report, &packed);
	assert_int_equal(ctl_containers_read((uint8_t *)packed.data, packed.size, &report, NULL),
			 0);
	en = report.entry[0];
	free(report.entry);
	msgpack_sbuffer_destroy(&packed);
	kube_cluster_free(&c);
	return en.pods;
}

static void test_pods_when_they_get_all_datagrams_then_edged_learns_their_sockets(void **state)
{
	const struct container_pods pods = sent_pods("Local", 2);
	char text[IP_TEXT_MAX];

	(void)state;
	assert_int_equal(pods.count, 2);
	assert_string_equal(ip_text(&pods.addr[1], text), "10.244.0.2");
	assert_false(pods.is_ready[0]);
	assert_true(pods.is_ready[1]);
	assert_int_equal(pods.udp_port[0], 0);
	assert_int_equal(pods.udp_port[1], 5353);
	assert_int_equal(sent_pods("Local", CONTAINER_PODS_MAX).count, CONTAINER_PODS_MAX);
	assert_int_equal(sent_pods("Local", CONTAINER_PODS_MAX + 1).count, 0);
	assert_int_equal(sent_pods("Cluster", 2).count, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_service_when_declared_then_a_reason_and_addresses),
		cmocka_unit_test(test_service_when_its_edge_service_changes_then_backends_stay),
		cmocka_unit_test(test_service_when_of_another_class_or_type_then_ignored),
		cmocka_unit_test(test_pods_when_in_two_slices_then_weight_and_state),
		cmocka_unit_test(test_endpoints_when_they_have_no_node_then_the_status_says_so),
		cmocka_unit_test(test_pods_when_kube_proxy_keeps_refusing_then_a_problem),
		cmocka_unit_test(test_pods_when_they_lack_a_published_port_then_a_problem),
		cmocka_unit_test(test_pods_when_the_last_leaves_then_reported_until_vacant),
		cmocka_unit_test(
			test_pods_when_they_get_all_datagrams_then_edged_learns_their_sockets),
		cmocka_unit_test(test_list_when_it_ends_then_what_it_lacks_is_gone),
		cmocka_unit_test(
			test_ports_when_one_number_has_two_protocols_then_each_has_its_node_port),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
