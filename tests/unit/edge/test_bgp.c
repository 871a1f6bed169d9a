/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* BGP records, the problems that follow from them, and replies that a real daemon rarely gives. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "edge/os/bgp_query.h"
#include "edge/route/announcers.h"

static struct ip_addr vip_at(unsigned int i)
{
	return (struct ip_addr){{0x20, 1, 0xd, 0xb8, [14] = (uint8_t)(i >> 8), (uint8_t)i}};
}

static void test_runs_when_the_record_is_full_then_the_rest_is_unknown(void **state)
{
	struct model_bgp b = {.missing_count = UINT32_MAX, .first_missing = vip_at(1)}, back;
	struct model_bgp_run at = {0};
	uint8_t buf[RECORD_VALUE_MAX];

	(void)state;
	memset(b.version, 'v', sizeof(b.version) - 1);
	for (size_t i = 0; i < BGP_NAMED_MAX; i++)
		memset(b.daemon.name[i], 'n', sizeof(b.daemon.name[i]) - 1);
	for (unsigned int i = 0; i < 100; i++)
		model_bgp_append(&b, &at,
				 &(struct model_bgp_run){vip_at(10 * i), vip_at(10 * i + 5),
							 (uint8_t)(i + 1), 0});
	int len = model_bgp_encode(&b, buf, sizeof(buf));

	assert_in_range(len, 1, sizeof(buf));
	assert_int_equal(model_bgp_decode(buf, (size_t)len, &back), 0);
	at = (struct model_bgp_run){0};
	for (unsigned int i = 0; i < 1000; i++) {
		struct ip_addr vip = vip_at(i);

		assert_int_equal(model_bgp_result(&back, &at, &vip),
				 i < 580 && i % 10 <= 5 ? i / 10 + 1 : EXPORT_UNKNOWN);
	}
}

static void test_problems_when_one_edge_fails_then_the_other_decides(void **state)
{
	static const struct {
		enum gossip_state state;
		uint8_t result;
		bool is_outside, is_critical;
	} rows[] = {
		{GOSSIP_ALIVE, 48, false, false},
		{GOSSIP_ALIVE, EXPORT_UNKNOWN, false, false},
		{GOSSIP_ALIVE, EXPORT_UNKNOWN, true, true},
		{GOSSIP_ALIVE, EXPORT_WITHDRAWN, false, true},
		{GOSSIP_HEADLESS, EXPORT_UNKNOWN, false, false},
		{GOSSIP_SUSPECT, EXPORT_UNKNOWN, false, false},
		{GOSSIP_DEAD, EXPORT_UNKNOWN, false, true},
	};
	const struct route_vip vip = {.addr = vip_at(1)};
	const struct route_view view = {.vip = &vip, .vip_count = 1};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct route_node node[] = {
			{.state = GOSSIP_ALIVE},
			{.state = rows[i].state, .node.vips.is_told = rows[i].is_outside}};
		struct route_announcer edge[] = {{.node = &node[0], .bgp.missing_count = 1},
						 {.node = &node[1]}};
		struct problem_list l = {0};

		for (size_t k = 0; k < 2; k++)
			model_bgp_append(
				&edge[k].bgp, &(struct model_bgp_run){0},
				&(struct model_bgp_run){vip.addr, vip.addr,
							k ? rows[i].result : EXPORT_MISSING, 0});
		route_announcers_problems(&(struct route_announcers){.edge = edge, .count = 2},
					  &view, &l);
		assert_int_equal(l.count, 1 + rows[i].is_critical);
		assert_int_equal(l.entry[0].id, rows[i].is_critical ? PROBLEM_VIP_NOT_ANNOUNCED
								    : PROBLEM_BGP_NOT_ANNOUNCING);
		problem_list_clear(&l);
	}
}

static void test_result_when_an_edge_is_unheard_then_unknown(void **state)
{
	static const struct {
		struct route_node node;
		uint8_t result;
	} rows[] = {
		{{.state = GOSSIP_DEAD}, EXPORT_UNKNOWN},
		{{.state = GOSSIP_SUSPECT, .is_summary = true}, EXPORT_UNKNOWN},
		{{.state = GOSSIP_DEAD, .is_removed = true}, EXPORT_WITHDRAWN},
		{{.state = GOSSIP_LEFT}, EXPORT_WITHDRAWN},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct route_announcer edge = {.node = &rows[i].node};

		route_announcers_seek(&(struct route_announcers){.edge = &edge, .count = 1},
				      &(struct route_vip){.addr = vip_at(1)});
		assert_int_equal(edge.result, rows[i].result);
	}
}

/* The edges of a drained region keep routes for the clients that a router still attracts. */
static void test_problems_when_an_edge_is_drained_then_only_its_routes_matter(void **state)
{
	const struct route_node node = {.state = GOSSIP_ALIVE, .is_edge_drained = true};
	struct route_announcer edge = {
		.node = &node,
		.bgp = {.missing_count = 1, .has_lost_session = true, .daemon.count[BGP_DOWN] = 1}};
	struct problem_list l = {0};

	(void)state;
	route_announcers_problems(&(struct route_announcers){.edge = &edge, .count = 1},
				  &(struct route_view){0}, &l);
	assert_int_equal(l.count, 1);
	assert_int_equal(l.entry[0].id, PROBLEM_BGP_NOT_ANNOUNCING);
	problem_list_clear(&l);
}

struct mock {
	int fd;
	const char *protocols;
};

static void *play_bird(void *arg)
{
	const struct mock *m = arg;
	const char *reply[] = {"0001 BIRD 2.0.12 ready.\n", "0016 Access restricted\n",
			       m->protocols, NULL};
	int fd = accept(m->fd, NULL, NULL);
	char command[256];

	for (const char **r = reply; *r; r++)
		if (send(fd, *r, strlen(*r), MSG_NOSIGNAL) < 0 ||
		    read(fd, command, sizeof(command)) <= 0)
			break;
	close(fd);
	return NULL;
}

static struct bgp_daemon query_mock(const char *protocols)
{
	struct mock m = {socket(AF_UNIX, SOCK_STREAM, 0), protocols};
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	struct bgp_query q = {.path = at.sun_path};
	char dir[] = "/tmp/edge-bgp-XXXXXX";
	pthread_t thread;

	assert_non_null(mkdtemp(dir));
	snprintf(at.sun_path, sizeof(at.sun_path), "%s/ctl", dir);
	assert_false(bind(m.fd, (struct sockaddr *)&at, sizeof(at)) || listen(m.fd, 1));
	assert_int_equal(pthread_create(&thread, NULL, play_bird, &m), 0);
	bgp_query_run(&q);
	pthread_join(thread, NULL);
	assert_false(close(m.fd) || unlink(at.sun_path) || rmdir(dir));
	return q.answer.daemon;
}

static void test_query_when_replies_are_unusual_then_they_are_classified(void **state)
{
	static char endless[70000];
	struct bgp_daemon d = query_mock("1002-a BGP --- up 2026-01-01 10:00:00 Established\n"
					 " disabled BGP --- down 10:00:00\n"
					 " range BGP --- start 10:00:00 Passive\n"
					 " quo'te BGP --- up 10:00:00 Established\n"
					 " a-name-that-is-longer-than-a-record-allows BGP --- down "
					 "10:00:00 Error: No listening socket\n"
					 "0000 \n");

	(void)state;
	assert_memory_equal(d.count, "\1\1\2", 3);
	assert_string_equal(d.name[0], "a-name-that-is-longer-than-");
	d = query_mock("1002-BGP OSPF master4 up 10:00:00 Running\n0000 \n");
	assert_memory_equal(&d, &(struct bgp_daemon){.state = BGP_BIRD}, sizeof(d));
	assert_int_equal(query_mock(NULL).state, BGP_STOPPED);
	assert_int_equal(query_mock(memset(endless, 'x', sizeof(endless) - 1)).state, BGP_UNKNOWN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_runs_when_the_record_is_full_then_the_rest_is_unknown),
		cmocka_unit_test(test_result_when_an_edge_is_unheard_then_unknown),
		cmocka_unit_test(test_problems_when_one_edge_fails_then_the_other_decides),
		cmocka_unit_test(test_problems_when_an_edge_is_drained_then_only_its_routes_matter),
		cmocka_unit_test(test_query_when_replies_are_unusual_then_they_are_classified),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
