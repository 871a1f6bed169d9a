/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Other regions by their summaries: what becomes of them in the view, the routes and the maps; who is believed; what a
 * restart remembers; and this region's own. */
#define FAKE_STATE_DIR
#define FAKE_REGIONS
#include "edge/agent/flows/flows.h"
#include "edge/agent/link/peers.h"
#include "edge/agent/segment/segment.h"
#include "tests/unit/agent/far_region.h"

static void tell_region(const char *name, bool is_dead, const struct node_id *down)
{
	struct gossip_region g = {.is_dead = is_dead, .down_count = down ? 1 : 0};
	struct gossip_event ev = {.kind = GOSSIP_EV_REGION, .region = &g};

	snprintf(g.name, sizeof(g.name), "%s", name);
	if (down)
		memcpy(g.down[0], down->b, sizeof(g.down[0]));
	agent_event(&ev, current->agent);
}

/* How many backends the routes of dns use. */
static size_t used(void)
{
	struct agent_view v;

	agent_look(current->agent, &v);
	return v.routes->entry_count && route_usable_rows(v.routes->entry)
		       ? v.routes->entry[0].used_count
		       : 0;
}

static uint8_t map_state(const struct node_id *id)
{
	for (size_t i = 0; i < 64; i++)
		if (maps->node[i].node_num == plan_node_num(id))
			return (uint8_t)maps->node[i].state;
	return 255;
}

static void test_summary_when_it_comes_then_its_ways_are_routes_until_the_next_one(void **state)
{
	struct far f = far_region(3);
	char name[MODEL_NAME_MAX];

	node_ready(*state);
	add_dns();
	assert_int_equal(used(), 0);
	tell("nyc", &f, 1);
	assert_int_equal(used(), 3);
	assert_int_equal(map_state(&f.id[2]), DP_NODE_UP);
	assert_string_equal(agent_node_name(current->agent, &f.id[1], name), "nyc-1");
	f.health[1] = MODEL_HEALTH_FAILING;
	tell("nyc", &f, 2);
	assert_int_equal(used(), 2);
	f.count = 1;
	tell("nyc", &f, 3);
	assert_int_equal(used(), 1);
	assert_null(agent_world_node(current->agent->world, &f.id[2]));
	tell("nyc", &f, 2); /* older */
	assert_int_equal(used(), 1);
	node_stop(*state);
}

static void test_return_when_only_another_region_is_reached_then_it_is_requested(void **state)
{
	struct model_node record = {.name = "n2", .region = "r1", .mesh_addr = v4("10.80.0.2")};
	struct far f = far_region(1);
	uint8_t value[RECORD_VALUE_MAX];
	struct node_id unheard;
	struct agent *a;

	node_ready(*state);
	a = current->agent;
	a->cfg.self.ephemeral_s = 120;
	add_dns();
	tell("nyc", &f, 1);
	assert_int_equal(agent_world_renew(a), 0);
	for (size_t i = 0; i < a->world->view.node_count; i++)
		if (!node_id_cmp(&a->world->node[i].id, &a->self))
			a->world->node[i].node.ephemeral_s = 120;
	agent_ephemeral_tick(a);
	assert_int_equal(a->link->ephemeral.return_ms, 0); /* its region has no permanent node */
	unheard = add_member(2, "r1");
	hear(&unheard, MODEL_KIND_NODE, "node", value,
	     model_node_encode(&record, value, sizeof(value)));
	assert_int_equal(agent_world_renew(a), 0);
	for (size_t i = 0; i < a->world->view.node_count; i++)
		a->world->node[i].is_cut = !a->world->node[i].is_summary;
	agent_ephemeral_tick(a);
	assert_int_not_equal(a->link->ephemeral.return_ms, 0);
	node_stop(*state);
}

static size_t count_metric_changes(void)
{
	size_t count = 0;

	for (size_t i = 0; i < sent_count; i++)
		count += sent[i].kind == FWD_VIP && sent[i].host_bits;
	return count;
}

static void test_prefix_when_its_only_backend_flaps_then_its_route_is_damped(void **state)
{
	struct far f = far_region(1);

	node_ready(*state);
	current->agent->cfg.announces_prefix = true;
	add_dns();
	for (uint64_t i = 0; i < 12; i++) {
		f.health[0] = i % 2 ? MODEL_HEALTH_FAILING : MODEL_HEALTH_PASSING;
		tell("nyc", &f, i + 1);
		assert_int_equal(used(), !(i % 2));
		if (!i)
			sent_count = 0;
	}
	assert_int_equal(count_metric_changes(), 5);
	node_stop(*state);
}

static bool has_asked_bgp(void)
{
	return sent_count && sent[sent_count - 1].kind == FWD_BGP;
}

/* A filter may export only the /24. A search for it finds the /23 too. */
static void test_prefix_when_two_contain_a_vip_then_bgp_is_asked_for_the_longer(void **state)
{
	struct model_prefixes *own;
	struct ip_prefix asked;

	node_ready(*state);
	add_dns();
	assert_int_equal(used(), 0);
	own = &current->agent->cfg.self.vips;
	own->prefix[own->count++] = own->prefix[0];
	own->prefix[0].bits--;
	current->agent->cfg.announces_prefix = true;
	current->agent->cfg.bgp = AGENT_BGP_AUTO;
	while (!has_asked_bgp())
		agent_bgp_tick(current->agent);
	memcpy(&asked, sent[sent_count - 1].data, sizeof(asked));
	assert_int_equal(asked.bits, 96 + 24);
	node_stop(*state);
}

static void
test_region_when_nodes_or_all_of_it_fall_then_words_first_and_routes_follow(void **state)
{
	struct far f = far_region(3);

	node_ready(*state);
	add_dns();
	tell("nyc", &f, 1);
	assert_int_equal(used(), 3);
	tell_region("nyc", false, &f.id[1]);
	assert_int_equal(map_state(&f.id[1]), DP_NODE_SUSPECT); /* nothing was computed yet */
	assert_int_equal(map_state(&f.id[0]), DP_NODE_UP);
	assert_int_equal(used(), 2);
	tell_region("nyc", true, NULL);
	assert_int_equal(map_state(&f.id[0]), DP_NODE_SUSPECT);
	assert_int_equal(used(), 0);
	tell_region("nyc", false, NULL);
	assert_int_equal(used(), 3);
	assert_int_equal(map_state(&f.id[1]), DP_NODE_UP);
	node_stop(*state);
}

static void
test_summary_when_two_name_a_node_then_members_and_lower_names_are_believed(void **state)
{
	struct far f = far_region(2);
	struct gossip_member m = {.generation = 5, .state = GOSSIP_ALIVE};

	node_ready(*state);
	add_dns();
	tell("zzz", &f, 1);
	assert_int_equal(used(), 2);
	assert_string_equal(agent_world_node(current->agent->world, &f.id[0])->node.region, "zzz");
	f.count = 1;
	tell("nyc", &f, 1);
	assert_int_equal(used(), 1); /* that of nyc, which is the nearer one */
	assert_string_equal(agent_world_node(current->agent->world, &f.id[0])->node.region, "nyc");
	assert_string_equal(agent_world_node(current->agent->world, &f.id[1])->node.region, "zzz");
	/* It is one of this region now, and has said nothing of backends. */
	id_of_key(60, &m.id, m.pub);
	snprintf(m.name, sizeof(m.name), "near");
	snprintf(m.region, sizeof(m.region), "r1");
	memcpy(m.addr.ip, v4("10.80.0.9").b, sizeof(m.addr.ip));
	m.addr.port = 7946;
	assert_int_equal(gossip_core_load_member(current->core, &m), 0);
	pump();
	agent_invalidate(current->agent, AGENT_ROUTES, AGENT_NOW);
	assert_int_equal(used(), 1);
	assert_false(agent_world_node(current->agent->world, &f.id[0])->is_summary);
	node_stop(*state);
}

/* Asked of edgefwd last, by mesh address. */
static const struct fwd_msg *peer_asked(const char *mesh_addr)
{
	struct ip_addr a = v4(mesh_addr);

	for (size_t i = sent_count; i > 0; i--)
		if (sent[i - 1].kind == FWD_WGPEER && !memcmp(sent[i - 1].addr, a.b, sizeof(a.b)))
			return &sent[i - 1];
	return NULL;
}

static void test_summary_when_wireguard_is_managed_then_its_nodes_become_peers(void **state)
{
	struct far f = far_region(2);
	uint8_t key[32];

	node_ready(*state);
	current->agent->cfg.manage_wireguard = true;
	add_dns();
	tell("nyc", &f, 1);
	assert_int_equal(used(), 2);
	memset(key, 2, sizeof(key));
	assert_non_null(peer_asked("10.90.110.2"));
	assert_int_equal(peer_asked("10.90.110.2")->verb, FWD_WG_SET);
	assert_memory_equal(peer_asked("10.90.110.2")->wg_pub, key, sizeof(key));
	assert_int_equal(peer_asked("10.90.110.2")->endpoint_port, 51820);
	f.count = 1;
	tell("nyc", &f, 2);
	assert_int_equal(used(), 1);
	assert_int_equal(peer_asked("10.90.110.2")->verb, FWD_WG_DEL);
	assert_int_equal(peer_asked("10.90.110.1")->verb, FWD_WG_SET);
	node_stop(*state);
}

static void test_peer_when_its_node_has_a_new_key_then_it_moves_after_a_while(void **state)
{
	struct far f = far_region(1);
	const struct fwd_msg *old;

	node_ready(*state);
	current->agent->cfg.manage_wireguard = true;
	add_dns();
	tell("nyc", &f, 1);
	assert_int_equal(used(), 1);
	assert_int_equal(peer_asked("10.90.110.1")->wg_pub[0], 1);
	f.key = 9;
	tell("nyc", &f, 2);
	assert_int_equal(used(), 1);
	assert_int_equal(peer_asked("10.90.110.1")->wg_pub[0], 1);
	now_ms += 2900; /* until here the node itself has the old one */
	agent_peers_write(current->agent);
	assert_int_equal(peer_asked("10.90.110.1")->wg_pub[0], 1);
	now_ms += 100;
	agent_peers_write(current->agent);
	assert_int_equal(peer_asked("10.90.110.1")->wg_pub[0], 9);
	assert_int_equal(peer_asked("10.90.110.1")->verb, FWD_WG_SET);
	/* The old key goes behind it, and leaves the addresses' routes alone. */
	old = &sent[sent_count - 1];
	assert_int_equal(old->verb, FWD_WG_DEL);
	assert_int_equal(old->wg_pub[0], 1);
	assert_true(ip_is_zero((const struct ip_addr *)(const void *)old->addr));
	/* Taken back in time: nothing moves. */
	f.key = 8;
	tell("nyc", &f, 3);
	assert_int_equal(used(), 1);
	f.key = 9;
	tell("nyc", &f, 4);
	assert_int_equal(used(), 1);
	now_ms += 3000;
	agent_peers_write(current->agent);
	assert_int_equal(peer_asked("10.90.110.1")->wg_pub[0], 9);
	node_stop(*state);
}

static void test_peer_when_its_move_falls_due_during_a_decision_then_it_is_not_lost(void **state)
{
	struct far f = far_region(1);

	node_ready(*state);
	current->agent->cfg.manage_wireguard = true;
	add_dns();
	tell("nyc", &f, 1);
	assert_int_equal(used(), 1);
	for (uint8_t early_ms = 1; early_ms <= 10; early_ms++) {
		uv_timer_t *timer = &current->agent->link->peers->move_timer;

		f.key = 10 + early_ms;
		tell("nyc", &f, 1 + early_ms);
		assert_int_equal(used(), 1);
		uv_timer_stop(timer); /* it fires early */
		now_ms += 3000 - early_ms;
		reading_ms = 1;
		agent_peers_write(current->agent);
		reading_ms = 0;
		now_ms += early_ms;
		if (uv_is_active((uv_handle_t *)timer))
			agent_peers_write(current->agent);
		assert_int_equal(peer_asked("10.90.110.1")->wg_pub[0], f.key);
	}
	node_stop(*state);
}

static void test_summary_when_a_number_is_taken_then_left_out_and_named(void **state)
{
	struct far f = far_region(2);
	struct agent_view v;

	node_ready(*state);
	add_dns();
	memcpy(f.id[1].b, current->agent->self.b, 4);
	tell("nyc", &f, 1);
	assert_int_equal(used(), 1);
	agent_look(current->agent, &v);
	size_t found = 0;

	for (size_t i = 0; i < agent_problems(current->agent)->count; i++)
		found += strstr(agent_problems(current->agent)->entry[i].text,
				"node nyc-1 (nyc) has the number of node a (r1)") != NULL;
	assert_int_equal(found, 1);
	node_stop(*state);
}

static void test_summary_when_it_ended_the_process_then_held_until_it_is_let_out(void **state)
{
	struct far f = far_region(2);
	struct gossip_summary s = {.region = "nyc"};
	struct agent_quarantined q;
	struct err e = {0};
	uint8_t *value;

	node_ready(*state);
	add_dns();
	tell("nyc", &f, 1);
	f.count = 1;
	value = value_of("nyc", &f, &s);
	/* As a life before this one left it. */
	poison_hold(current->agent->poison,
		    &(struct record){.kind = AGENT_KIND_SUMMARY,
				     .key = (const uint8_t *)"nyc",
				     .key_len = 3,
				     .value = s.version.hash,
				     .value_len = sizeof(s.version.hash)},
		    POISON_DEATH, NULL, 0);
	free(value);
	tell("nyc", &f, 2);
	assert_int_equal(used(), 2);
	assert_true(agent_quarantine_at(current->agent, 0, &q));
	assert_true(q.is_death);
	assert_int_equal(agent_quarantine_release(current->agent, "summary/nyc", &e), 0);
	assert_int_equal(used(), 1);
	node_stop(*state);
}

static void test_open_when_summaries_are_on_disk_then_routes_before_anyone_is_heard(void **state)
{
	struct far f = far_region(3);
	struct node *n = *state;

	node_ready(n);
	add_dns();
	tell("nyc", &f, 1);
	assert_int_equal(used(), 3);
	node_stop(n);
	node_start(n, true);
	assert_int_equal(used(), 3);
	node_stop(n);
}

static void test_summary_when_it_cant_be_read_then_held_and_the_former_stays(void **state)
{
	static const uint8_t bad[] = {0x82, 0xa1, 'n', 0xdd, 4, 0, 0, 0};
	struct gossip_summary s = {.region = "nyc",
				   .version = {.lives = 100, .marks = 9},
				   .value = bad,
				   .len = sizeof(bad)};
	struct far f = far_region(2);
	struct agent_quarantined q;
	uint8_t hash[16];

	node_ready(*state);
	add_dns();
	tell("nyc", &f, 1);
	node_key_signer(current->key).hash(NULL, bad, sizeof(bad), hash);
	memcpy(s.version.hash, hash, sizeof(s.version.hash));
	assert_int_equal(gossip_core_load_summary(current->core, &s), 0);
	pump();
	assert_int_equal(used(), 2);
	assert_true(agent_quarantine_at(current->agent, 0, &q));
	assert_string_equal(q.spec, "summary/nyc");
	f.count = 1;
	tell("nyc", &f, 10);
	assert_int_equal(used(), 1);
	assert_false(agent_quarantine_at(current->agent, 0, &q));
	node_stop(*state);
}

static struct gossip_region own;

static bool is_said(void)
{
	pump();
	gossip_core_region_at(current->core, 0, &own);
	return own.has_value;
}

static void test_own_when_records_are_there_then_a_summary_of_them_is_put(void **state)
{
	struct summary *s;

	node_ready(*state);
	turn_until(is_said);
	assert_true(own.is_own);
	assert_int_equal(summary_decode(own.value, own.len, &s), 0);
	assert_int_equal(s->node_count, 1);
	assert_string_equal(s->node[0].node.name, "a");
	assert_int_equal(node_id_cmp(&s->node[0].id, &current->agent->self), 0);
	summary_free(s);
	node_stop(*state);
}

/* The first start with summaries holds the records of other regions until it joins. */
static void test_own_when_put_before_the_join_then_later_ones_replace_it(void **state)
{
	struct node_key *far;

	node_start(*state, false);
	assert_int_equal(node_key_from_seed((uint8_t[SEAL_KEY_BYTES]){60}, &far), 0);
	offer(far, (struct record){.kind = 50, .generation = 5, .seq = 1}, "k", (uint8_t[]){0x80},
	      1);
	node_key_free(far);
	assert_int_equal(gossip_core_put_summary(current->core, now_ms, (uint8_t[]){1}, 1), 0);
	assert_int_equal(gossip_core_join(current->core, now_ms, NULL, 0), 0);
	pump();
	assert_int_equal(gossip_core_put_summary(current->core, now_ms, (uint8_t[]){1, 2}, 2), 0);
	gossip_core_region_at(current->core, 0, &own);
	assert_int_equal(own.len, 2);
	node_stop(*state);
}

static bool is_gone(const char *region)
{
	agent_regions_tick(current->agent);
	return region_find(current->core, region)->is_gone;
}

static void test_region_when_dead_and_no_node_is_left_then_deletions_do_not_wait(void **state)
{
	struct far two = far_region(2), one = far_region(1);

	node_start(*state, false);
	tell("fra", &two, 1);
	tell_region("fra", true, NULL);
	assert_false(is_gone("fra"));
	agent_node_rm(current->agent, "fra-1", &by_me, &by_root);
	expect(0, "removed");
	assert_false(is_gone("fra"));
	tell("nyc", &one, 1); /* the other node has moved there */
	assert_true(is_gone("fra"));
	agent_node_restore(current->agent, "fra-1", &by_root);
	expect(0, "");
	assert_false(is_gone("fra"));
	node_stop(*state);
}

static void on_progress(const struct agent_drain_progress *p, void *arg)
{
	char text[64];

	snprintf(text, sizeof(text), "%zu edges lag, flows %s", p->edge_count,
		 p->flows.is_known ? "known" : "unknown");
	on_answer(0, text, arg);
}

static bool is_answered_in_time(void)
{
	now_ms += 250;
	return is_answered();
}

static void expect_progress(struct agent_drain_request request, const char *text)
{
	assert_int_equal(agent_drain_progress(current->agent, &request, on_progress, NULL, NULL),
			 0);
	turn_until(is_answered_in_time);
	expect(0, text);
}

static void test_vip_when_its_only_region_is_unheard_then_no_edge_is_blamed(void **state)
{
	struct far f = far_region(1);
	struct probed peer = {0};
	struct agent *a;

	node_ready(*state);
	a = current->agent;
	add_dns();
	tell("nyc", &f, 1);
	agent_segment_put(a, &(struct model_segment){.name = "lan"});
	pump();
	assert_int_equal(used(), 1);
	for (size_t i = 0; i < a->world->view.node_count; i++)
		a->world->node[i].node.has_segment = !a->world->node[i].is_summary;
	HASH_ADD(hh, a->view->probed, addr, sizeof(peer.addr), &peer);
	for (int row = 0; row < 3; row++) {
		struct problem_list l = {0};

		peer.is_region_unheard = row > 0;
		snprintf(peer.region, sizeof(peer.region), "%s", row == 2 ? "sin" : "nyc");
		agent_segment_problems(a, false, &l);
		assert_int_equal(l.count, row != 1);
		problem_list_clear(&l);
	}
	HASH_DEL(a->view->probed, &peer);
	node_stop(*state);
}

static void test_drain_when_an_edge_of_a_live_region_is_down_then_it_is_not_awaited(void **state)
{
	struct far f = far_region(3);
	const struct agent_drain_request request = {.node = "a", .asks_edges = true};

	node_ready(*state);
	tell("nyc", &f, 1);
	agent_drain(current->agent, AGENT_DRAIN_NODE, "a", true, &by_me, &by_root);
	expect(0, "");
	expect_progress(request, "3 edges lag");
	tell_region("nyc", false, &f.id[1]);
	expect_progress(request, "2 edges lag");
	node_stop(*state);
}

static void test_drain_when_only_edges_are_drained_then_only_their_routes_count(void **state)
{
	const struct agent_order order = {.part = MODEL_DRAIN_EDGE};

	node_ready(*state);
	add_member(2, "r1");
	assert_int_equal(agent_world_renew(current->agent), 0);
	agent_drain(current->agent, AGENT_DRAIN_NODE, "n2", true, &order, &by_root);
	expect(-ENOENT, "node n2 has no edge to drain");
	current->agent->world->node[0].node.knows_refining = true;
	current->agent->world->node[1].node.knows_refining = true;
	agent_drain(current->agent, AGENT_DRAIN_REGION, "r1", true, &order, &by_root);
	expect(0, "");
	expect_progress((struct agent_drain_request){NULL, "n2", true, true}, "flows known");
	expect_progress((struct agent_drain_request){NULL, "a", true, true}, "0 edges lag");
	fwd_cfg.down_cb("stopped", fwd_cfg.arg);
	expect_progress((struct agent_drain_request){NULL, "a", true, true}, "1 edges lag");
	node_stop(*state);
}

/* After a cut, some nodes are declared dead while the others still seem alive. */
static void test_node_rm_when_live_nodes_do_not_answer_then_refused(void **state)
{
	struct far fra = far_region(2), nyc = {.id = {fra.id[1]}, .count = 1};
	struct flow_message m;
	uint8_t buf[GOSSIP_DIRECT_MAX];
	struct err e = {0};

	node_ready(*state);
	fra.count = 1;
	tell("fra", &fra, 1);
	tell("nyc", &nyc, 1);
	tell_region("nyc", true, NULL);
	for (int round = 0; round < 3; round++) { /* fra-0 is silent, hears nyc-0, or does not */
		direct.count = 0;
		assert_int_equal(
			agent_node_rm_checked(current->agent, "nyc-0", &by_me, &by_root, &e), 0);
		while (!direct.count)
			fake_clock_turn(&current->uv);
		assert_int_equal(flow_message_decode(direct.payload, direct.len, &m), 0);
		m = (struct flow_message){.id = m.id, .is_reply = true, .has_drain = round == 1};
		if (round)
			agent_flows_recv(current->agent, &fra.id[0], &direct.to, buf,
					 (size_t)flow_message_encode(&m, buf, sizeof(buf)));
		turn_until(is_answered_in_time);
		expect(round < 2 ? -EBUSY : 0,
		       (const char *[]){"only 1 of 3 nodes", "fra-0 hears it", "removed"}[round]);
	}
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_summary_when_it_comes_then_its_ways_are_routes_until_the_next_one),
		CASE(test_return_when_only_another_region_is_reached_then_it_is_requested),
		CASE(test_prefix_when_its_only_backend_flaps_then_its_route_is_damped),
		CASE(test_prefix_when_two_contain_a_vip_then_bgp_is_asked_for_the_longer),
		CASE(test_region_when_nodes_or_all_of_it_fall_then_words_first_and_routes_follow),
		CASE(test_summary_when_two_name_a_node_then_members_and_lower_names_are_believed),
		CASE(test_summary_when_wireguard_is_managed_then_its_nodes_become_peers),
		CASE(test_peer_when_its_node_has_a_new_key_then_it_moves_after_a_while),
		CASE(test_peer_when_its_move_falls_due_during_a_decision_then_it_is_not_lost),
		CASE(test_summary_when_a_number_is_taken_then_left_out_and_named),
		CASE(test_summary_when_it_ended_the_process_then_held_until_it_is_let_out),
		CASE(test_open_when_summaries_are_on_disk_then_routes_before_anyone_is_heard),
		CASE(test_summary_when_it_cant_be_read_then_held_and_the_former_stays),
		CASE(test_region_when_dead_and_no_node_is_left_then_deletions_do_not_wait),
		CASE(test_vip_when_its_only_region_is_unheard_then_no_edge_is_blamed),
		CASE(test_drain_when_an_edge_of_a_live_region_is_down_then_it_is_not_awaited),
		CASE(test_drain_when_only_edges_are_drained_then_only_their_routes_count),
		CASE(test_node_rm_when_live_nodes_do_not_answer_then_refused),
		CASE(test_own_when_records_are_there_then_a_summary_of_them_is_put),
		CASE(test_own_when_put_before_the_join_then_later_ones_replace_it),
	};

	return cmocka_run_group_tests_name("agent_regions", tests, setup_net, NULL);
}
