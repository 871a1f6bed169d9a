/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Queries for flow counts and drains between nodes, and the expiry of a backend's drain. The walk itself is made up. */
#include <sodium.h>

#include "edge/agent/flows/flows.h"
#include "edge/maps/flow_census.h"
#include "edge/model/outcome_report.h"
#include "tests/unit/agent/agent_fake.h"

#define SPEC "web/10.80.0.1:8080"

static unsigned int walks;

uint32_t flow_census_now_s(uint32_t hz)
{
	return hz; /* keeps the linker from taking the real census */
}

/* Each hash below FLOWS occurs twice. Even hashes entered in this node's region. Of every fifth hash, the second flow is assured. */
#define FLOWS 200
static void list_flows(struct census_list *l, uint32_t slot)
{
	uint32_t here = l->region[plan_node_idx(current->agent->maps->plan, &current->agent->self)];

	l->flow = calloc(FLOWS, 2 * sizeof(*l->flow));
	for (uint32_t i = 0; i < 2 * FLOWS; i++)
		l->flow[l->count++] = (struct census_flow){.slot = (uint16_t)slot,
							   .is_assured = i % 10 == 1,
							   .hash = i / 2,
							   .region = i / 2 % 2 ? ~here : here};
}

int flow_census_take(struct flow_census *c)
{
	walks++;
	for (uint32_t i = 0; i < DP_LOCAL_MAX; i++) {
		c->backend[i].tcp = c->backend[i].token ? 4 : 0;
		if (c->backend[i].token && c->list.is_wanted)
			list_flows(&c->list, i);
	}
	return 0;
}

static struct flow_message last_sent(void)
{
	struct flow_message m;

	assert_int_equal(flow_message_decode(direct.payload, direct.len, &m), 0);
	return m;
}

static void receive(const struct node_id *from, const struct flow_message *m)
{
	const struct gossip_addr addr = {.port = 1234};
	uint8_t buf[GOSSIP_DIRECT_MAX];
	int len = flow_message_encode(m, buf, sizeof(buf));

	assert_true(len > 0);
	agent_flows_recv(current->agent, from, &addr, buf, (size_t)len);
}

static struct flow_message query;

static bool has_final_reply(void)
{
	receive(&(struct node_id){{7}}, &query);
	assert_int_equal(direct.to.port, 1234);
	assert_int_equal(last_sent().id, query.id);
	return !last_sent().is_pending;
}

static uint32_t start_with_backend(struct node *n)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);

	node_ready(n);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	agent_ops_refresh(current->agent);
	return agent_own_find(current->agent, SPEC)->model.token;
}

static void test_reply_when_asked_then_walks_once_and_writes_nothing(void **state)
{
	uint32_t token = start_with_backend(*state);
	uint64_t computed_ms = current->agent->schedule.computed_ms;
	uint8_t before[16], after[16];

	gossip_core_digest(current->core, before);
	walks = 0;
	query = (struct flow_message){
		.id = 77, .token = {token, token ^ DP_TOKEN(0, 1)}, .token_count = 2};
	assert_false(has_final_reply());
	turn_until(has_final_reply);
	assert_int_equal(last_sent().count[0].tcp, 4);
	assert_false(last_sent().count[1].is_known);
	now_ms += 900;
	query.max_age_ms = 900;
	assert_true(has_final_reply());
	assert_int_equal(walks, 1);
	gossip_core_digest(current->core, after);
	assert_memory_equal(before, after, sizeof(before));
	assert_int_equal(current->agent->schedule.computed_ms, computed_ms);
	query.max_age_ms = 899;
	assert_false(has_final_reply());
	node_stop(*state); /* with a walk under way */
}

static struct flow_message list_for(enum flow_scope scope, uint32_t first_hash, uint32_t last_hash)
{
	query.scope = (uint8_t)scope;
	query.first_hash = first_hash;
	query.last_hash = last_hash;
	turn_until(has_final_reply);
	receive(&current->agent->self, &query);
	assert_true(last_sent().is_list);
	return last_sent();
}

static void test_reply_when_a_list_is_wanted_then_has_the_scope_and_range(void **state)
{
	uint32_t token = start_with_backend(*state);
	struct flow_message m;

	query = (struct flow_message){.id = 1,
				      .token = {token ^ DP_TOKEN(0, 1), token},
				      .token_count = 2,
				      .max_age_ms = 60000};
	turn_until(has_final_reply);
	assert_false(last_sent().is_list);
	now_ms += 1000;
	m = list_for(FLOW_OF_ASKERS_REGION, 0, UINT32_MAX);
	assert_false(m.count[0].is_known);
	assert_int_equal(m.count[1].udp, FLOWS / 2);
	assert_int_equal(m.hash_count, FLOWS / 2);
	assert_int_equal(m.hash[FLOWS / 2 - 1], FLOWS - 2);
	m = list_for(FLOW_OF_ALL_REGIONS, 0, UINT32_MAX);
	assert_int_equal(m.count[1].udp, FLOWS);
	assert_int_equal(m.hash_count, 0);
	m = list_for(FLOW_OF_ALL_REGIONS, 7, 9);
	assert_int_equal(m.hash_count, 3);
	assert_memory_equal(m.hash, ((uint32_t[]){7, 8, 9}), 3 * sizeof(uint32_t));
	assert_int_equal(list_for(FLOW_OF_ALL_REGIONS, 0, 4).count[1].tcp, 0);
	assert_int_equal(list_for(FLOW_OF_ALL_REGIONS, 0, 5).count[1].tcp, 1);
	query.is_assured_only = true;
	m = list_for(FLOW_OF_ALL_REGIONS, 1, 14);
	assert_int_equal(m.hash_count, 2);
	assert_memory_equal(m.hash, ((uint32_t[]){5, 10}), 2 * sizeof(uint32_t));
	node_stop(*state);
}

static void test_reply_when_the_list_is_the_largest_then_it_fits(void **state)
{
	struct flow_message m = {.id = UINT64_MAX,
				 .is_reply = true,
				 .is_list = true,
				 .count_count = FLOW_QUERY_TOKENS_MAX,
				 .hash_count = FLOW_QUERY_HASHES_MAX};
	uint8_t buf[RECORD_VALUE_MAX];

	(void)state;
	for (size_t i = 0; i < FLOW_QUERY_HASHES_MAX; i++) {
		m.count[i % FLOW_QUERY_TOKENS_MAX].is_known = true;
		m.count[i % FLOW_QUERY_TOKENS_MAX].udp++;
	}
	assert_true(flow_message_encode(&m, buf, sizeof(buf)) > 0);
}

static void test_reply_when_a_drain_is_named_then_confirms_it_only_once_written(void **state)
{
	start_with_backend(*state);
	query = (struct flow_message){.id = 1, .drain = "node/a"};
	turn_until(has_final_reply);
	assert_false(last_sent().has_drain);
	assert_int_equal(last_sent().count[0].tcp, 4);
	agent_drain(current->agent, AGENT_DRAIN_NODE, "a", true, &by_me, &by_root);
	pump();
	assert_true(has_final_reply());
	assert_false(last_sent().has_drain);
	expect(0, "is draining");
	agent_ops_refresh(current->agent);
	assert_true(has_final_reply());
	assert_true(last_sent().has_drain);
	node_stop(*state);
}

static bool is_counted;
static size_t sent_before;

static void on_counted(void *arg)
{
	(void)arg;
	is_counted = true;
}

static bool has_sent_or_ended(void)
{
	return is_counted || direct.count > sent_before;
}

/* Lets the clock run until the next query or the end of the count. */
static void go_on(uint64_t ms)
{
	sent_before = direct.count;
	now_ms += ms;
	turn_until(has_sent_or_ended);
}

static void count(struct agent_backend_flows *list, size_t n)
{
	struct agent_flows_request r = {.backend = list, .backend_count = n, .timeout_ms = 10000};

	is_counted = false;
	direct.count = 0;
	assert_int_equal(agent_flows_count(current->agent, &r, on_counted, NULL), 0);
	go_on(0);
}

static struct node_id start_with_peer(struct node *n)
{
	struct node_id id;

	node_start(n, false);
	id = add_member(2, "r1");
	assert_int_equal(agent_world_renew(current->agent), 0);
	return id;
}

static void test_count_when_replies_are_lost_or_pending_then_asks_again(void **state)
{
	struct agent_backend_flows list[FLOW_QUERY_TOKENS_MAX + 1];
	struct node_id peer = start_with_peer(*state);
	struct flow_message reply = {.is_reply = true, .count_count = 1, .count[0] = {3, 2, true}};

	for (uint32_t i = 0; i <= FLOW_QUERY_TOKENS_MAX; i++)
		list[i] = (struct agent_backend_flows){.node = peer, .token = i + 1};
	count(list, FLOW_QUERY_TOKENS_MAX + 1);
	assert_int_equal(direct.count, 2);
	assert_int_equal(last_sent().token[0], FLOW_QUERY_TOKENS_MAX + 1);
	reply.id = last_sent().id;
	receive(&peer, &reply);
	go_on(250);
	assert_int_equal(last_sent().token_count, FLOW_QUERY_TOKENS_MAX);
	assert_int_equal(last_sent().max_age_ms, 250);
	reply = (struct flow_message){.id = last_sent().id, .is_reply = true, .is_pending = true};
	receive(&peer, &reply);
	go_on(100);
	reply.is_pending = false;
	reply.count_count = FLOW_QUERY_TOKENS_MAX;
	receive(&(struct node_id){{7}}, &reply);	   /* not the node that was asked */
	for (size_t i = 0; i < FLOW_QUERY_TOKENS_MAX; i++) /* the largest reply */
		reply.count[i] = (struct flow_count){UINT32_MAX, UINT32_MAX, true};
	receive(&peer, &reply);
	go_on(0);
	assert_true(is_counted);
	assert_int_equal(list[0].count.tcp, UINT32_MAX);
	assert_int_equal(list[FLOW_QUERY_TOKENS_MAX].count.udp, 2);
	node_stop(*state);
}

/* The query comes in an envelope of this leg, which names `far`. Returns how many messages that caused. */
static size_t receive_enveloped(uint8_t leg, const struct node_id *far)
{
	uint8_t buf[GOSSIP_DIRECT_MAX] = {0xc1, leg};
	int len = flow_message_encode(&query, buf + 18, sizeof(buf) - 18);

	memcpy(buf + 2, far->b, sizeof(far->b));
	direct.count = 0;
	agent_flows_recv(current->agent, &(struct node_id){{7}},
			 &(struct gossip_addr){.port = 1234}, buf, 18 + (size_t)len);
	return direct.count;
}

static void test_relay_when_a_query_has_an_envelope_then_it_takes_one_further_leg(void **state)
{
	struct node_id peer = start_with_peer(*state);

	query = (struct flow_message){.id = 5};
	assert_int_equal(receive_enveloped(1, &peer), 1);
	assert_int_not_equal(direct.to.port, 1234);
	assert_memory_equal(direct.payload, ((uint8_t[]){0xc1, 2, 7}), 3);
	assert_int_equal(receive_enveloped(2, &peer), 1);
	assert_int_equal(direct.to.port, 1234);
	assert_int_equal(direct.payload[1], 1);
	assert_memory_equal(direct.payload + 2, peer.b, sizeof(peer.b));
	assert_int_equal(receive_enveloped(1, &(struct node_id){{8}}), 0);
	assert_int_equal(receive_enveloped(3, &peer), 0);
	node_stop(*state);
}

static void test_count_when_a_node_never_replies_then_unknown_and_soon_given_up(void **state)
{
	struct agent_backend_flows one = {.node = start_with_peer(*state), .token = 1};

	for (size_t tries = 4; tries; tries /= 4) {
		one.count.is_known = true;
		count(&one, 1);
		while (!is_counted)
			go_on(250);
		assert_int_equal(direct.count, tries);
		assert_false(one.count.is_known);
	}
	count(&one, 1);
	node_stop(*state);
	assert_true(is_counted);
}

static bool is_own_flag_clear(void)
{
	return !agent_own_find(current->agent, SPEC)->model.is_draining;
}

static bool stands_in(uint64_t seconds)
{
	now_ms += seconds * 1000;
	agent_drains_tick(current->agent);
	return agent_override_stands(current->agent, "backend/a/" SPEC);
}

static void drain(uint64_t seconds, const char *part)
{
	agent_backend_drain(current->agent, SPEC, true, &(struct agent_order){.seconds = seconds},
			    &by_root);
	expect(0, part);
}

static void test_drain_when_repeated_then_the_last_expiry_counts(void **state)
{
	start_with_backend(*state);
	drain(0, "is draining");
	drain(600, "is draining until the drain expires");
	turn_until(is_own_flag_clear);
	assert_true(stands_in(0));
	assert_false(stands_in(600));
	drain(0, "is draining");
	assert_true(stands_in(600));
	drain(0, "nothing to change");
	node_stop(*state);
}

static void report(const struct node_id *from, struct outcome_report r, int missing_bytes)
{
	uint8_t buf[GOSSIP_DIRECT_MAX];
	int len = outcome_report_encode(&r, buf, sizeof(buf));

	assert_true(len > 0);
	agent_flows_recv(current->agent, from, &(struct gossip_addr){0}, buf,
			 (size_t)(len - missing_bytes));
}

static struct agent_figures recent(void)
{
	return agent_recent(current->agent, "web", NULL, 0);
}

static void tick(uint64_t ms)
{
	now_ms += ms;
	direct.count = 0;
	agent_recent_tick(current->agent);
}

static void test_recent_when_time_passes_then_lasts_a_minute_and_history_an_hour(void **state)
{
	const struct outcome_report fast = {
		"web", 1, .added = {.flows = 90, .answered = 90, .replies[1] = 90}};
	const struct outcome_report slow = {"web", 1,
					    .added = {.flows = 10, .refused = 3, .replies[9] = 5}};
	const struct node_id one = {{7}}, two = {{8}};
	struct agent_figures minute[AGENT_HISTORY_MINUTES];

	start_with_backend(*state);
	report(&one, fast, 1);
	assert_false(agent_history(current->agent, "web", minute));
	report(&one, (struct outcome_report){"unknown", 1, .added = {.flows = 1}}, 0);
	assert_null(current->agent->flows->recent.series);
	report(&one, fast, 0);
	report(&two, slow, 0);
	tick(40000);
	assert_int_equal(recent().flows, 100);
	assert_in_range(recent().p50_us, model_reply_bucket_us(0), model_reply_bucket_us(1));
	assert_in_range(recent().p99_us, model_reply_bucket_us(8), model_reply_bucket_us(9));
	assert_int_equal(agent_recent(current->agent, "web", &two, 1).flows, 10);
	tick(20000);
	assert_int_equal(recent().flows, 0);
	tick(58 * UINT64_C(60000));
	report(&two, slow, 0);
	assert_true(agent_history(current->agent, "web", minute));
	for (size_t i = 0; i < AGENT_HISTORY_MINUTES; i++)
		assert_int_equal(minute[i].flows, i == 0 ? 100 : i == 59 ? 10 : 0);
	tick(60000);
	assert_true(agent_history(current->agent, "web", minute));
	assert_int_equal(minute[59].flows, 0);
	tick(59 * UINT64_C(60000));
	assert_null(current->agent->flows->recent.series);
	node_stop(*state);
}

static void test_recent_when_backends_have_traffic_then_reports_it_once_and_paced(void **state)
{
	struct own_backend *o;
	struct flow_message m;

	start_with_backend(*state);
	for (uint16_t port = 1; port < 200; port++) {
		struct model_backend b = backend("web", "10.80.0.1", port);

		add_backend(&b, 0, "");
	}
	for (uint8_t i = 0; i < 50; i++)
		add_member((uint8_t)(i + 2), "r1");
	assert_int_equal(agent_world_renew(current->agent), 0);
	tick(20000);
	assert_int_equal(direct.count, 0);
	TAILQ_FOREACH(o, &current->agent->backends->own, link)
	{
		if (!o->outcomes)
			o->outcomes = calloc(1, sizeof(*o->outcomes));
		o->outcomes->all.flows += 2;
	}
	tick(20000);
	assert_int_equal(direct.count, 100);
	assert_in_range(recent().flows, 2, 398);
	/* A release that knows only flow counts ignores the message. */
	assert_int_equal(flow_message_decode(direct.payload, direct.len, &m), -EBADMSG);
	for (int i = 0; i < 20; i++)
		tick(1000);
	assert_int_equal(recent().flows, 400);
	tick(20000);
	assert_int_equal(direct.count, 0);
	node_stop(*state);
}

static void test_recent_when_edges_drop_flows_then_only_the_service_counts_them(void **state)
{
	const struct node_id other = {{7}};

	start_with_backend(*state);
	tick(1000);
	report(&other, (struct outcome_report){"web", 1, .added = {.flows = 5, .answered = 5}}, 0);
	report(&other, (struct outcome_report){"web", DP_TOKEN_NONE, .added = {.flows = 15}}, 0);
	agent_recent_dropped(current->agent, "web", 50);
	agent_recent_dropped(current->agent, "web", 30);
	tick(5000);
	tick(5000);
	assert_int_equal(recent().flows, 100);
	assert_int_equal(recent().dropped, 95);
	assert_int_equal(agent_recent(current->agent, "web", &other, 1).flows, 5);
	agent_recent_dropped(current->agent, "web", 1); /* closing frees it */
	node_stop(*state);
}

static void test_recent_when_connections_prove_unserved_then_the_share_follows(void **state)
{
	const struct node_id other = {{7}};

	start_with_backend(*state);
	report(&other, (struct outcome_report){"web", 1, .added = {.flows = 10, .answered = 10}},
	       0);
	report(&other, (struct outcome_report){"web", 1, .added = {.unserved = 8}}, 0);
	assert_int_equal(recent().answered, 2);
	report(&other, (struct outcome_report){"web", 1, .added = {.unserved = -3}}, 0);
	assert_int_equal(recent().answered, 5);
	report(&other, (struct outcome_report){"web", 1, .added = {.unserved = 100}}, 0);
	assert_int_equal(recent().answered, 0);
	assert_int_equal(recent().flows, 10);
	node_stop(*state);
}

static void test_trend_when_reports_arrive_then_has_their_rates(void **state)
{
	const struct outcome_report of_worker = {
		"web", 1, .added = {.flows = 10, .answered = 9, .half_open = 2}};
	const struct trend *t;
	struct guard_counts c;
	struct agent *a;

	start_with_backend(*state);
	a = current->agent;
	tick(2000);
	for (int i = 0; i < 10; i++) {
		agent_recent_packets(a, "web", &(struct outcome_packets){.passed = 201});
		tick(2000);
		report(&a->self, of_worker, 0);
		t = agent_trend(a, "web");
	}
	c = agent_trend_baseline(a, t->region);
	assert_in_range(c.n[GUARD_PASSED] / c.n[GUARD_SECONDS], 99, 102);
	assert_int_equal(t->region->total.n[GUARD_SERVED], 70);
	tick(80000);
	assert_null(agent_trend(a, "web"));
	node_stop(*state);
}

/* ---- reads */

static uint8_t noise[FLOW_READ_BYTES_MAX + 1]; /* it does not compress */
static size_t served_bytes, served_count;
static int read_status;

static void serve_noise(const struct agent_read_job *job, void *arg)
{
	(void)arg;
	served_count++;
	if (served_bytes)
		agent_read_answer(current->agent, job->number, noise, served_bytes);
}

static void on_read(const struct agent_read_reply *reply, size_t count, void *arg)
{
	(void)arg;
	is_counted = true;
	read_status = reply[count - 1].status;
	if (read_status)
		return;
	assert_int_equal(reply[count - 1].bytes, served_bytes);
	assert_memory_equal(reply[count - 1].data, noise, served_bytes);
}

static void begin_read(size_t bytes)
{
	const struct agent_read_request request = {
		.data = "?", .bytes = 1, .rights = FLOW_ROOT, .timeout_ms = 600000};
	struct err e;

	randombytes_buf(noise, bytes);
	served_bytes = bytes;
	served_count = 0;
	is_counted = false;
	agent_read_set_server(current->agent, serve_noise, NULL);
	assert_int_equal(agent_read(current->agent, &request, on_read, NULL, &e), 0);
	go_on(0);
}

/* This node also plays the peer: it gets the query back, and each piece of its reply arrives unless it is lost. */
static void echo_burst(const struct node_id *peer, const struct flow_message *asked,
		       uint32_t loss_pct)
{
	struct flow_message one = *asked, reply;

	one.read.burst = 1;
	for (uint32_t i = 0; i < asked->read.burst; i++, one.read.piece++) {
		receive(peer, &one);
		reply = last_sent();
		if (i && !reply.read.piece_count)
			break;
		if (rand() % 100 >= (int)loss_pct) /* NOLINT(cert-msc30-c,cert-msc50-cpp): seeded */
			receive(peer, &reply);
	}
}

static int read_through(const struct node_id *peer, size_t bytes, uint32_t loss_pct)
{
	begin_read(bytes);
	while (!is_counted) {
		const struct flow_message asked = last_sent();

		echo_burst(peer, &asked, loss_pct);
		go_on(250);
	}
	return read_status;
}

static void test_read_when_pieces_are_lost_then_the_reply_is_whole(void **state)
{
	struct node_id peer = start_with_peer(*state);

	srand(1); /* NOLINT(cert-msc32-c,cert-msc51-cpp): the losses must repeat */
	assert_int_equal(read_through(&peer, 1, 0), 0);
	assert_int_equal(read_through(&peer, 100000, 30), 0);
	assert_int_equal(served_count, 2); /* once for each node */
	assert_int_equal(read_through(&peer, FLOW_READ_BYTES_MAX + 1, 0), -EMSGSIZE);
	node_stop(*state);
}

static void test_read_when_peer_is_older_or_silent_then_says_which(void **state)
{
	struct node_id peer = start_with_peer(*state);

	begin_read(1);
	receive(&peer, &(struct flow_message){.id = last_sent().id, .is_reply = true});
	go_on(0);
	assert_int_equal(read_status, -ENOSYS);
	begin_read(1);
	for (int i = 0; i < 5; i++)
		go_on(250);
	assert_int_equal(read_status, -ETIMEDOUT);
	node_stop(*state);
}

static void test_read_when_one_node_asks_too_much_then_others_are_served(void **state)
{
	struct flow_message m = {.read = {.rights = FLOW_READER, .burst = 1, .bytes = 1}};

	node_ready(*state);
	served_bytes = served_count = 0;
	agent_read_set_server(current->agent, serve_noise, NULL);
	for (m.id = 1; m.id <= 100; m.id++)
		receive(&(struct node_id){{7}}, &m);
	assert_true(last_sent().is_pending);
	assert_int_equal(served_count, 8);
	receive(&(struct node_id){{8}}, &m);
	assert_int_equal(served_count, 9);
	node_stop(*state);
}

static void test_read_when_many_nodes_ask_then_only_sent_replies_give_way(void **state)
{
	struct flow_message m = {.id = 1, .read = {.rights = FLOW_READER, .burst = 1, .bytes = 1}};
	const struct node_id slow = {{200}};

	node_ready(*state);
	agent_read_set_server(current->agent, serve_noise, NULL);
	served_bytes = 2000;
	randombytes_buf(noise, served_bytes);
	receive(&slow, &m);
	served_bytes = 1;
	for (uint8_t i = 10; i < 110; i++) {
		receive(&(struct node_id){{i}}, &m);
		assert_int_equal(last_sent().read.piece_count, 1);
	}
	m.read.bytes = 0;
	m.read.piece = 1;
	receive(&slow, &m);
	assert_int_equal(last_sent().read.bytes, FLOW_PIECE_BYTES);
	node_stop(*state);
}

static void test_read_when_the_reply_is_discarded_then_it_starts_again(void **state)
{
	struct node_id peer = start_with_peer(*state);
	struct flow_message asked;

	begin_read(100000);
	asked = last_sent();
	echo_burst(&peer, &asked, 0);
	now_ms += 5000;
	agent_read_expire(current->agent);
	for (go_on(250); !is_counted; go_on(250)) {
		asked = last_sent();
		echo_burst(&peer, &asked, 0);
	}
	assert_int_equal(read_status, 0);
	assert_int_equal(served_count, 4); /* twice for each node */
	node_stop(*state);
}

static void test_read_when_the_peer_stays_busy_then_says_so(void **state)
{
	struct node_id peer = start_with_peer(*state);

	begin_read(1);
	receive(&peer,
		&(struct flow_message){.id = last_sent().id, .is_reply = true, .is_pending = true});
	go_on(600000);
	assert_int_equal(read_status, -EBUSY);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_reply_when_a_list_is_wanted_then_has_the_scope_and_range),
		cmocka_unit_test(test_reply_when_the_list_is_the_largest_then_it_fits),
		CASE(test_reply_when_asked_then_walks_once_and_writes_nothing),
		CASE(test_reply_when_a_drain_is_named_then_confirms_it_only_once_written),
		CASE(test_count_when_replies_are_lost_or_pending_then_asks_again),
		CASE(test_count_when_a_node_never_replies_then_unknown_and_soon_given_up),
		CASE(test_read_when_pieces_are_lost_then_the_reply_is_whole),
		CASE(test_read_when_peer_is_older_or_silent_then_says_which),
		CASE(test_read_when_many_nodes_ask_then_only_sent_replies_give_way),
		CASE(test_read_when_the_reply_is_discarded_then_it_starts_again),
		CASE(test_read_when_the_peer_stays_busy_then_says_so),
		CASE(test_read_when_one_node_asks_too_much_then_others_are_served),
		CASE(test_relay_when_a_query_has_an_envelope_then_it_takes_one_further_leg),
		CASE(test_trend_when_reports_arrive_then_has_their_rates),
		CASE(test_recent_when_connections_prove_unserved_then_the_share_follows),
		CASE(test_recent_when_edges_drop_flows_then_only_the_service_counts_them),
		CASE(test_recent_when_time_passes_then_lasts_a_minute_and_history_an_hour),
		CASE(test_recent_when_backends_have_traffic_then_reports_it_once_and_paced),
		CASE(test_drain_when_repeated_then_the_last_expiry_counts),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
