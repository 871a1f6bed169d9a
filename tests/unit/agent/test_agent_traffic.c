/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The packet rates of the whole mesh, from made-up reports, and when they are incomplete. tests/net/monitoring/test_regions.sh tests the counting. */
#define FAKE_STATE_DIR
#define FAKE_REGIONS
#include "edge/agent/flows/internal.h"
#include "edge/agent/flows/traffic.h"
#include "edge/agent/regions/regions.h"
#include "edge/maps/stats.h"
#include "tests/unit/agent/far_region.h"

static struct far nyc;

/* The counters of one service with one local backend. */
static struct counters {
	uint64_t entered, from_mesh, orphans;
	uint64_t reason[DP_REASON_COUNT];
} counters;
static size_t backend_reads;

int __wrap_stats_reasons(const struct dp_fds *fds, struct stats_reason *ret_reason);
int __wrap_stats_reasons(const struct dp_fds *fds, struct stats_reason *ret_reason)
{
	(void)fds;
	memset(ret_reason, 0, DP_REASON_COUNT * sizeof(*ret_reason));
	for (size_t i = 0; i < DP_REASON_COUNT; i++)
		ret_reason[i].packets = counters.reason[i];
	return 0;
}

int __wrap_stats_backend(const struct dp_fds *fds, uint32_t idx, struct dp_stat *ret_stat);
int __wrap_stats_backend(const struct dp_fds *fds, uint32_t idx, struct dp_stat *ret_stat)
{
	(void)fds;
	backend_reads += idx != 0;
	*ret_stat = (struct dp_stat){.packets = idx ? counters.entered + counters.from_mesh
						    : counters.orphans};
	return 0;
}

int __wrap_stats_svc(const struct dp_fds *fds, uint32_t idx, struct dp_service_stat *ret_stat);
int __wrap_stats_svc(const struct dp_fds *fds, uint32_t idx, struct dp_service_stat *ret_stat)
{
	(void)fds, (void)idx;
	*ret_stat = (struct dp_service_stat){.packets = counters.entered + counters.from_mesh +
							counters.orphans,
					     .mesh_packets = counters.from_mesh};
	return 0;
}

static void start(struct node *n)
{
	node_ready(n);
	add_dns();
	nyc = far_region(2);
	tell("nyc", &nyc, 1);
	assert_int_equal(agent_world_renew(current->agent), 0);
}

/* The message begins with an outcome report, like those of a worker. */
static void report(const struct node_id *from, struct traffic_report r)
{
	const struct outcome_report outcomes = {"dns", 7, .added.flows = 1};
	uint8_t buf[GOSSIP_DIRECT_MAX];
	int first = outcome_report_encode(&outcomes, buf, sizeof(buf));
	int len = traffic_report_encode(&r, buf + first, sizeof(buf) - (size_t)first);

	assert_true(len > 0);
	assert_int_equal(flow_message_decode(buf + first, (size_t)len, &(struct flow_message){0}),
			 -EBADMSG);
	agent_flows_recv(current->agent, from, &(struct gossip_addr){0}, buf,
			 (size_t)first + (size_t)len);
}

static void take_rate(const struct agent_rate *rate, void *arg)
{
	char *text = arg;

	snprintf(text + strlen(text), 256 - strlen(text), "%s>%s %.0f%s; ", rate->from, rate->to,
		 rate->packets_per_s, rate->relay);
}

static const char *rates(void)
{
	static char text[256];

	text[0] = 0;
	agent_traffic_rates(current->agent, take_rate, text);
	return text;
}

static void test_rates_when_reports_arrive_then_are_steady_sums_that_end(void **state)
{
	start(*state);
	for (int ms = 500; ms <= 90000; ms += 500) {
		now_ms += 500;
		if (ms % 2000 == 0) {
			report(&nyc.id[0],
			       (struct traffic_report){TRAFFIC_SERVED, "dns", "", 200, 2000});
			report(&nyc.id[0],
			       (struct traffic_report){TRAFFIC_SENT, "r1", "", 60, 2000});
		}
		if (ms % 2000 == 500)
			report(&nyc.id[1],
			       (struct traffic_report){TRAFFIC_SERVED, "dns", "", 40, 2000});
		if (ms >= 16000)
			assert_string_equal(rates(), ">dns 120; >nyc 120; nyc>r1 30; ");
	}
	now_ms += 14000;
	assert_string_equal(rates(), "");
	now_ms += 60000;
	agent_traffic_expire(current->agent);
	assert_null(current->agent->flows->traffic.series);
	assert_null(current->agent->flows->traffic.senders);
	node_stop(*state);
}

/* What this node reports when its counters have grown so much. */
static const char *count_more(struct counters added)
{
	unsigned int served = 0, entered = 0;
	uint8_t buf[GOSSIP_DIRECT_MAX];
	struct traffic_report one;
	static char text[64];
	struct mp_reader r;

	counters.entered += added.entered;
	counters.from_mesh += added.from_mesh;
	counters.orphans += added.orphans;
	for (size_t i = 0; i < DP_REASON_COUNT; i++)
		counters.reason[i] += added.reason[i];
	agent_traffic_count(current->agent, true);
	mp_reader_init(&r, buf, agent_traffic_fill(current->agent, buf, sizeof(buf)));
	while (!traffic_report_read(&r, &one))
		*(one.kind == TRAFFIC_SERVED ? &served : &entered) += (unsigned int)one.packets;
	snprintf(text, sizeof(text), "%u entered, %u served", entered, served);
	return text;
}

static void test_count_when_packets_take_any_path_then_each_counts_once(void **state)
{
	static const struct {
		struct counters added;
		const char *report;
	} rows[] = {
		{{0}, "0 entered, 0 served"},
		/* Flows start here after a search. */
		{{.from_mesh = 100, .reason = {[DP_R_PASSED_ON] = 100, [DP_R_ADOPTED] = 100}},
		 "0 entered, 100 served"},
		/* The packets from other nodes arrive merged, ten at a time. */
		{{.entered = 10,
		  .from_mesh = 100,
		  .reason = {[DP_R_LOCAL_DELIVERED] = 10, [DP_R_DELIVERED_HOST] = 10}},
		 "10 entered, 110 served"},
		{{.entered = 100, .reason = {[DP_R_LOCAL_DELIVERED] = 70, [DP_R_POINTED] = 30}},
		 "100 entered, 70 served"},
		{{.orphans = 50, .reason = {[DP_R_LOCAL_DELIVERED] = 20}}, "50 entered, 20 served"},
		/* The client runs on this machine. */
		{{.from_mesh = 5, .reason = {[DP_R_LOCAL_DELIVERED] = 5}}, "5 entered, 5 served"},
	};
	struct model_backend b = backend("dns", "10.80.0.1", 5353);

	node_ready(*state);
	add_dns();
	add_backend(&b, 0, "");
	agent_look(current->agent, &(struct agent_view){0});
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
		assert_string_equal(count_more(rows[i].added), rows[i].report);

	/* An idle service costs no reading of its backends, and its next packets still count. */
	backend_reads = 0;
	for (int round = 0; round < 3; round++)
		assert_string_equal(count_more(rows[0].added), rows[0].report);
	assert_int_equal(backend_reads, 0);
	assert_string_equal(count_more(rows[2].added), rows[2].report);
	node_stop(*state);
}

static void test_rates_when_a_report_is_wrong_then_it_leaves_nothing(void **state)
{
	const struct traffic_report wrong[] = {{TRAFFIC_SENT, "<b>", "", 1, 1000},
					       {TRAFFIC_SENT, "r1", "", 1, 0},
					       {TRAFFIC_BYPASS, "r1", "", 0, 1000},
					       {77, "r1", "", 1, 1000}};

	start(*state);
	for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++)
		report(&nyc.id[0], wrong[i]);
	report(&(struct node_id){{7}}, (struct traffic_report){TRAFFIC_SENT, "r1", "", 1, 1000});
	assert_null(current->agent->flows->traffic.series);
	node_stop(*state);
}

static void test_bypass_when_it_is_not_repeated_then_it_ends(void **state)
{
	start(*state);
	report(&nyc.id[0], (struct traffic_report){TRAFFIC_BYPASS, "sin", "fra-1", 0, 2000});
	now_ms += 5000;
	assert_string_equal(rates(), "nyc>sin 0fra-1; ");
	now_ms += 5000;
	assert_string_equal(rates(), "");
	node_stop(*state);
}

static void test_gap_when_a_node_is_silent_then_says_whether_that_means_zero(void **state)
{
	struct route_node far, near;
	struct agent *a;

	start(*state);
	a = current->agent;
	far = near = *agent_world_node(a->world, &nyc.id[0]);
	near.is_summary = false;
	assert_int_equal(agent_traffic_gap(a, &far, false), AGENT_GAP_OLDER);
	assert_int_equal(agent_traffic_gap(a, &near, false), AGENT_GAP_OLDER);
	a->regions->r[0]->summary->knows_sweeps = true;
	near.node.capabilities = MODEL_KNOWS_HISTORY;
	a->opened_ms = now_ms;
	assert_int_equal(agent_traffic_gap(a, &far, false), AGENT_GAP_STARTING);
	now_ms += 10000;
	assert_int_equal(agent_traffic_gap(a, &far, false), AGENT_GAP_NONE);
	assert_int_equal(agent_traffic_gap(a, &near, false), AGENT_GAP_NONE);
	assert_int_equal(agent_traffic_gap(a, &far, true), AGENT_GAP_UNHEARD);

	a->cfg.self.is_edge = false;
	for (uint8_t i = 0; i < SUMMARY_LOWEST; i++)
		add_member((uint8_t)(i + 2), "r1");
	assert_int_equal(agent_traffic_gap(a, &far, false), AGENT_GAP_UNLISTED);
	report(&far.id, (struct traffic_report){TRAFFIC_SENT, "r1", "", 1, 2000});
	assert_int_equal(agent_traffic_gap(a, &far, true), AGENT_GAP_NONE);
	far.is_lossy = true;
	assert_int_equal(agent_traffic_gap(a, &far, false), AGENT_GAP_UNHEARD);
	near.state = GOSSIP_HEADLESS;
	assert_int_equal(agent_traffic_gap(a, &near, false), AGENT_GAP_UNHEARD);
	near.state = GOSSIP_LEFT;
	assert_int_equal(agent_traffic_gap(a, &near, false), AGENT_GAP_NONE);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_rates_when_reports_arrive_then_are_steady_sums_that_end),
		CASE(test_count_when_packets_take_any_path_then_each_counts_once),
		CASE(test_rates_when_a_report_is_wrong_then_it_leaves_nothing),
		CASE(test_bypass_when_it_is_not_repeated_then_it_ends),
		CASE(test_gap_when_a_node_is_silent_then_says_whether_that_means_zero),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
