/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What the agent makes of records and checks: the maps, and what edgefwd is told; both are memory. */
#include "tests/unit/agent/agent_fake.h"
#include "tests/unit/lib/scale.h"

/* The state that maps hold for the one backend, or -1. */
static int word_state(void)
{
	const struct own_backend *o = TAILQ_FIRST(&current->agent->backends->own);

	for (size_t i = 1; o && i < sizes.backends; i++)
		if (maps->backend[i] && DP_BE_TOKEN(maps->backend[i]) == o->model.token)
			return (int)DP_BE_STATE(maps->backend[i]);
	return -1;
}

static bool is_word_up(void)
{
	return word_state() == DP_BE_UP;
}

static bool is_word_dead(void)
{
	return word_state() == DP_BE_DEAD || word_state() == -1;
}

static int listen_on(const char *addr, uint16_t port)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_port = htons(port)};
	int one = 1, fd = socket(AF_INET, SOCK_STREAM, 0);

	inet_pton(AF_INET, addr, &sa.sin_addr);
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
	assert_int_equal(listen(fd, 16), 0);
	return fd;
}

static size_t count_sent(uint8_t verb)
{
	size_t n = 0;

	for (size_t i = 0; i < sent_count; i++)
		n += sent[i].kind == FWD_VIP && sent[i].verb == verb;
	return n;
}

static bool is_withdrawn(void)
{
	return count_sent(FWD_VIP_DEL) == 1;
}

/* The agent first tries to count the backend's flows. That fails for maps in memory, and it gives up after a minute. */
static bool is_withdrawn_in_time(void)
{
	now_ms += 1000;
	return is_withdrawn();
}

static bool is_announced(void)
{
	return count_sent(FWD_VIP_ADD) == 1;
}

/* A range split over instances: each is alone with its part, and its slot leads to the part's entry. */
static void test_backend_add_when_it_takes_a_part_then_its_slot_names_the_entry(void **state)
{
	struct model_service s = service("voice", "198.51.100.1", IPPROTO_UDP, 5000, 6999);
	static const struct ip_port_range part[2] = {{5000, 5999}, {6000, 6999}};
	struct model_backend b;
	struct agent_view v;

	node_ready(*state);
	add_service(&s, 0, "");
	b = backend("voice", "10.80.0.1", 65000);
	b.ports = part[0];
	add_backend(&b, -EINVAL, "service voice would map to ports above 65535");
	b.ports = (struct ip_port_range){7000, 7999};
	add_backend(&b, -EINVAL, "ports 7000-7999: service voice has none of them");
	b = backend("voice", "10.80.0.1", 20000);
	b.ports = part[0];
	add_backend(&b, 0, "added");
	b = backend("voice", "10.80.0.1", 30000);
	b.ports = (struct ip_port_range){5500, 6999};
	add_backend(&b, -EINVAL, "serves 5000-5999");
	b.ports = part[1];
	add_backend(&b, 0, "added");
	agent_look(current->agent, &v);
	for (size_t i = 0, found = 0; i < DP_LOCAL_MAX; i++) {
		const struct dp_local *l = &maps->local[i];
		size_t k = l->range_lo[0] == 30000;

		found += l->live;
		if (i + 1 == DP_LOCAL_MAX)
			assert_int_equal(found, 2);
		if (!l->live)
			continue;
		assert_int_equal(l->svc_idx, plan_svc_idx(v.plan, "voice", 4, part[k]));
		assert_int_equal(maps->svc[l->svc_idx].port_lo, part[k].lo);
		assert_int_equal(maps->svc[l->svc_idx].local_slot, 1 + i);
	}
	node_stop(*state);
}

static void test_backend_when_it_falls_then_word_vip_and_record_follow(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	struct model_health h;
	struct dp_local *local;
	struct record r;
	int fd = listen_on("10.80.0.1", 8080);

	node_ready(*state);
	assert_int_equal(count_sent(FWD_VIP_ADD), 0);
	assert_int_equal(count_sent(FWD_VIP_SYNC_END), 1);
	add_service(&s, 0, "");
	model_check_default(MODEL_CHECK_TCP, &b.check);
	b.check.interval_ms = 100;
	b.check.timeout_ms = 50;
	b.check.rise = b.check.fall = 1;
	add_backend(&b, 0, "");
	turn_until(is_word_up);
	turn_until(is_announced);
	assert_true(gossip_core_get_record(current->core, &current->agent->self, MODEL_KIND_BACKEND,
					   "web/10.80.0.1:8080", &r));
	local = &maps->local[DP_TOKEN_SLOT(
		TAILQ_FIRST(&current->agent->backends->own)->model.token)];
	assert_int_equal(local->live, 1);
	assert_int_equal(local->range_lo[0], 8080);
	assert_int_equal(local->ifindex, 0);
	assert_int_not_equal(local->svc_idx, 0);
	assert_int_not_equal(maps->svc[local->svc_idx].table, 0);
	close(fd);
	turn_until(is_word_dead);
	turn_until(is_withdrawn_in_time);
	assert_int_equal(count_sent(FWD_VIP_STALE), 1);
	h = agent_health_find(current->agent, &current->agent->self, "web/10.80.0.1:8080");
	assert_int_equal(h.state, MODEL_HEALTH_FAILING);
	node_stop(*state);
}

static bool is_announced_again(void)
{
	return count_sent(FWD_VIP_SYNC_END) == 1 && is_ready();
}

static void test_open_when_maps_are_filled_then_writes_nothing(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_service range = service("game", "198.51.100.2", IPPROTO_UDP, 5000, 5999);
	struct model_backend b = backend("web", "10.80.0.1", 8080),
			     g = backend("game", "10.81.0.7", 7000);
	struct fake_maps *before = malloc(sizeof(*before));
	struct agent_view v;

	node_ready(*state);
	add_service(&s, 0, "");
	add_service(&range, 0, "");
	add_backend(&b, 0, "");
	add_backend(&g, 0, "");
	turn_until(is_word_up);
	agent_look(current->agent, &v);
	/* What rested is cleared first, so that the maps are at rest. */
	now_ms += 5000;
	agent_compute(current->agent);
	node_stop(*state);
	memcpy(before, maps, sizeof(*maps));
	maps->writes = 0;
	sent_count = 0;

	node_start(*state, true);
	assert_true(current->agent->cfg.self.has_forwarder);
	fwd_connect(DP_ABI_VERSION);
	turn_until(is_announced_again);
	assert_int_equal(count_sent(FWD_VIP_ADD), 2);
	assert_int_equal(maps->writes, 0);
	assert_memory_equal(before, maps, offsetof(struct fake_maps, writes));
	free(before);
	node_stop(*state);
}

static void test_open_when_rebooted_then_waits_for_its_maps_or_a_refusal(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);

	node_ready(*state);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	turn_until(is_word_up);
	node_stop(*state);
	memset(maps, 0, sizeof(*maps));
	node_start(*state, true);
	agent_compute(current->agent);
	fwd_connect(DP_ABI_VERSION);
	assert_true(agent_awaits_maps(current->agent));
	agent_compute(current->agent);
	assert_false(agent_awaits_maps(current->agent));
	assert_true(is_word_up());
	node_stop(*state);
	node_start(*state, true);
	fwd_cfg.down_cb("cannot connect", fwd_cfg.arg);
	assert_false(agent_awaits_maps(current->agent));
	node_stop(*state);
}

/* edge.db was lost: the maps stay as they are until others have shown this node's records, but for who falls. */
static void test_health_when_own_records_are_awaited_then_the_dead_get_no_packets(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	struct model_health h = {.state = MODEL_HEALTH_FAILING};
	uint8_t buf[RECORD_VALUE_MAX];
	int len = model_health_encode(&h, buf, sizeof(buf));

	node_ready(*state);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	turn_until(is_word_up);
	node_stop(*state);
	node_start(*state, true);
	current->agent->backends->is_recalling = true;
	fwd_connect(DP_ABI_VERSION);
	agent_compute(current->agent);
	assert_null(current->agent->maps->plan);
	assert_true(is_word_up());
	hear(&current->agent->self, MODEL_KIND_HEALTH, "web/10.80.0.1:8080", buf, len);
	assert_null(current->agent->maps->plan);
	assert_true(is_word_dead());
	node_stop(*state);
}

static bool card_has_forwarder(void)
{
	struct gossip_member m;

	assert_true(gossip_core_member_get(current->core, &current->agent->self, &m));
	return m.has_forwarder;
}

static void test_card_when_maps_must_wait_then_only_filled_ones_are_a_forwarder(void **state)
{
	node_ready(*state);
	for (int is_filled = 1; is_filled >= 0; is_filled--) {
		node_stop(*state);
		if (!is_filled)
			memset(maps, 0, sizeof(*maps));
		node_start(*state, true);
		current->agent->backends->is_recalling = true;
		current->agent->cfg.self.has_forwarder = false; /* lost with the store */
		fwd_connect(DP_ABI_VERSION);
		agent_compute(current->agent);
		assert_false(agent_awaits_maps(current->agent));
		assert_int_equal(card_has_forwarder(), is_filled);
		assert_int_equal(current->agent->cfg.self.has_forwarder, is_filled);
		turn_until(is_ready);
		assert_true(card_has_forwarder());
		assert_true(current->agent->cfg.self.has_forwarder);
	}
	node_stop(*state);
}

static void test_card_when_edgefwd_is_away_then_only_pinned_maps_are_a_forwarder(void **state)
{
	node_start(*state, true);
	fwd_cfg.down_cb("cannot connect", fwd_cfg.arg);
	assert_false(card_has_forwarder());
	node_stop(*state);
	node_ready(*state);
	node_stop(*state);
	node_start(*state, true);
	fwd_cfg.down_cb("cannot connect", fwd_cfg.arg);
	assert_true(card_has_forwarder());
	node_stop(*state);
}

static void test_card_when_a_new_node_has_no_seed_yet_then_it_is_a_forwarder(void **state)
{
	node_start(*state, true);
	fwd_connect(DP_ABI_VERSION);
	agent_compute(current->agent);
	assert_false(is_ready());
	assert_true(card_has_forwarder());
	node_stop(*state);
}

static void test_close_when_there_is_no_seed_yet_then_the_worker_can_serve(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	size_t live = 0;

	node_start(*state, true);
	fwd_connect(DP_ABI_VERSION);
	add_service(&s, 0, "");
	add_backend(&b, 0, "added");
	agent_compute(current->agent);
	assert_false(is_ready());
	node_stop(*state);
	for (size_t i = 0; i < DP_LOCAL_MAX; i++)
		live += maps->local[i].live;
	assert_int_equal(live, 1);
	assert_int_not_equal(maps->self.node_idx, 0);
	assert_int_equal(maps->self.ready, 0);
	assert_false(is_announced());
}

static bool has_said_tables(void)
{
	struct agent_tables ours, said;

	agent_tables_self(current->agent, &ours);
	return agent_tables_of(current->agent, &current->agent->self, &said) && said.is_written &&
	       !memcmp(said.digest, ours.digest, sizeof(ours.digest));
}

static void say_tables_a_second_later(void)
{
	now_ms += 1000;
	agent_tables_tick(current->agent);
	while (current->agent->uv->active_reqs.count)
		fake_clock_turn(current->agent->uv);
}

static void test_tables_when_a_computation_is_due_then_they_still_count_as_written(void **state)
{
	node_ready(*state);
	uv_timer_stop(&current->agent->shell->tick_timer);
	uv_timer_stop(&current->agent->shell->health_timer);
	say_tables_a_second_later(); /* sums that were under way are through */
	agent_compute(current->agent);
	say_tables_a_second_later();
	assert_true(has_said_tables());
	agent_invalidate(current->agent, AGENT_ROUTES, AGENT_SOON);
	say_tables_a_second_later();
	assert_true(has_said_tables());
	node_stop(*state);
}

static void test_write_when_a_map_refuses_then_tried_again(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	struct agent_view v;

	node_ready(*state);
	maps->fail = -E2BIG;
	add_service(&s, 0, "");
	agent_look(current->agent, &v);
	assert_int_equal(maps->fail, 0);
	assert_true(own_problems()->count >= 1);
	assert_non_null(strstr(own_problems()->entry[0].text, "maps are not written"));
	add_backend(&b, 0, "");
	turn_until(is_word_up);
	agent_look(current->agent, &v);
	assert_int_equal(own_problems()->count, 0);
	node_stop(*state);
}

static void test_look_when_edgefwd_is_stuck_then_named(void **state)
{
	node_ready(*state);
	assert_int_equal(own_problems()->count, 0);
	the_beat_s = 1; /* a second after the machine started */
	assert_int_equal(own_problems()->count, 1);
	assert_non_null(strstr(own_problems()->entry[0].text, "edgefwd is stuck"));
	the_beat_s = 0;
	node_stop(*state);
}

static void test_up_when_abi_differs_then_nothing_is_written(void **state)
{
	struct agent_view v;

	node_start(*state, true);
	now_ms += 3000;
	turn_until(has_seed);
	fwd_connect(DP_ABI_VERSION + 1);
	agent_look(current->agent, &v);
	assert_false(v.is_ready);
	assert_int_equal(maps->writes, 0);
	assert_non_null(strstr(own_problems()->entry[0].text, "layout"));
	node_stop(*state);
}

/* As long as a table names it, packets come: its slot must know them. */
static void test_backend_rm_when_it_serves_then_tables_before_its_slot(void **state)
{
	struct model_service s = service("web", "198.51.100.1", IPPROTO_TCP, 80, 80);
	struct model_backend b = backend("web", "10.80.0.1", 8080);
	uint32_t token, idx;

	node_ready(*state);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	agent_compute(current->agent);
	token = TAILQ_FIRST(&current->agent->backends->own)->model.token;
	idx = plan_backend_idx(current->agent->maps->plan, &current->agent->self,
			       "web/10.80.0.1:8080");
	assert_int_equal(DP_BE_STATE(maps->backend[idx]), DP_BE_UP);
	assert_int_equal(maps->local[DP_TOKEN_SLOT(token)].live, 1);
	agent_backend_rm(current->agent, "web/10.80.0.1:8080", &by_root);
	assert_int_equal(maps->local[DP_TOKEN_SLOT(token)].live, 0);
	assert_int_not_equal(DP_BE_STATE(maps->backend[idx]), DP_BE_UP);
	expect(0, "removed");
	node_stop(*state);
}

static void test_refused_vip_when_the_list_ends_then_still_a_problem(void **state)
{
	struct fwd_msg ask = {.kind = FWD_VIP, .verb = FWD_VIP_ADD};
	struct fwd_msg no = {.status = -EPERM, .text = "it is in no configured vip_prefix"};
	struct fwd_msg yes = {0};

	node_ready(*state);
	fwd_cfg.reply_cb(&ask, &no, fwd_cfg.arg);
	ask.verb = FWD_VIP_SYNC_END;
	fwd_cfg.reply_cb(&ask, &yes, fwd_cfg.arg);
	assert_non_null(strstr(current->agent->link->vip_text, "no configured vip_prefix"));
	node_stop(*state);
}

static unsigned int compute_cpu_ms(void)
{
	uint64_t begun_ms = agent_thread_cpu_ms();

	agent_compute(current->agent);
	return (unsigned int)(agent_thread_cpu_ms() - begun_ms);
}

static void test_compute_when_100_services_then_within_the_budget(void **state)
{
	const unsigned int services = SCALED(100);
	unsigned int cpu_ms;
	struct agent_view v;

	node_ready(*state);
	for (unsigned i = 0; i < services; i++) {
		char name[16], vip[32];
		struct model_service s;

		snprintf(name, sizeof(name), "s%u", i);
		snprintf(vip, sizeof(vip), "198.51.100.%u", i + 1);
		s = service(name, vip, IPPROTO_TCP, 80, 80);
		add_service(&s, 0, "");
		for (unsigned k = 0; k < 10; k++) {
			struct model_backend b = backend(name, "10.80.0.1", (uint16_t)(8000 + k));

			add_backend(&b, 0, "");
		}
	}
	cpu_ms = compute_cpu_ms();
	agent_look(current->agent, &v);
	assert_int_equal(v.view->backend_count, 10 * services);
	print_message("%u services: %u ms of CPU, nothing changed\n", services, cpu_ms);
	agent_backend_drain(current->agent, "s7/10.80.0.1:8003", true, &by_me, &by_root);
	expect(0, "");
	cpu_ms = compute_cpu_ms();
	print_message("one backend drained: %u ms of CPU\n", cpu_ms);
	assert_true(cpu_ms < 500);
	node_stop(*state);
}

static bool is_peer_sent(uint8_t verb, uint8_t key_byte)
{
	return sent_count && sent[sent_count - 1].kind == FWD_WGPEER &&
	       sent[sent_count - 1].verb == verb && sent[sent_count - 1].wg_pub[0] == key_byte;
}

static bool is_sent(uint8_t verb, uint8_t key_byte)
{
	for (size_t i = 0; i < sent_count; i++)
		if (sent[i].kind == FWD_WGPEER && sent[i].verb == verb &&
		    sent[i].wg_pub[0] == key_byte)
			return true;
	return false;
}

/* What the other node says of itself. */
static void other_says(const struct node_id *id, uint8_t key_byte)
{
	struct model_node n = {.name = "b", .region = "r1", .version = "1", .has_forwarder = true};
	uint8_t buf[RECORD_VALUE_MAX];
	struct record r = {.kind = MODEL_KIND_NODE,
			   .writer = *id,
			   .key = (const uint8_t *)"node",
			   .key_len = 4,
			   .value = buf};
	int len;

	assert_int_equal(ip_parse("10.80.0.2", &n.mesh_addr), 0);
	n.wg_pub[0] = key_byte;
	len = model_node_encode(&n, buf, sizeof(buf));
	assert_true(len > 0);
	r.value_len = (size_t)len;
	assert_int_equal(agent_record_apply(current->agent, &r, NULL), AGENT_CHANGED);
	agent_compute(current->agent);
}

/* Membership knows the other node; it has no record yet. */
static struct gossip_member other_is(enum gossip_state state)
{
	static const uint8_t seed[SEAL_KEY_BYTES] = {42};
	struct gossip_member m = {.name = "b", .region = "r1", .generation = 5, .state = state};
	struct node_key *key;

	assert_int_equal(node_key_from_seed(seed, &key), 0);
	node_key_pub(key, m.pub);
	node_key_free(key);
	node_id_of_pub(m.pub, &m.id);
	assert_int_equal(inet_pton(AF_INET6, "::ffff:10.80.0.2", m.addr.ip), 1);
	m.addr.port = 7946;
	assert_int_equal(gossip_core_load_member(current->core, &m), 0);
	assert_int_equal(agent_world_renew(current->agent), 0);
	return m;
}

static void test_view_when_only_the_record_names_a_forwarder_then_it_has_none(void **state)
{
	struct gossip_member m;
	struct route_node n;

	node_ready(*state);
	m = other_is(GOSSIP_ALIVE);
	other_says(&m.id, 1);
	agent_fill_node(current->agent, &m, &n);
	assert_false(n.node.has_forwarder);
	m.has_forwarder = true;
	agent_fill_node(current->agent, &m, &n);
	assert_true(n.node.has_forwarder);
	node_stop(*state);
}

/* The node now has this address. Are translated packets with the prefix of 10.80.0.2 accepted? */
static bool is_admitted_after(const struct node_id *id, const char *name, const char *addr)
{
	struct model_node n = {.region = "r1", .is_worker = true, .has_forwarder = true};
	uint8_t value[512];

	snprintf(n.name, sizeof(n.name), "%s", name);
	assert_int_equal(ip_parse(addr, &n.mesh_addr), 0);
	hear(id, MODEL_KIND_NODE, "node", value, model_node_encode(&n, value, sizeof(value)));
	agent_compute(current->agent);
	agent_probing_tick(current->agent, true);
	return mapw_transit(NULL)->node_by_tag[DP_XLAT_SLOT(0x0a500002U)];
}

static void test_prefix_when_unmanaged_or_shared_then_refused(void **state)
{
	struct node_id first, second;

	node_ready(*state);
	first = add_member(2, "r1");
	second = add_member(3, "r1");
	assert_false(is_admitted_after(&first, "n2", "10.80.0.2"));
	current->agent->maps->probing.may_translate = true;
	assert_true(is_admitted_after(&second, "n3", "fd00::a50:3"));
	assert_false(is_admitted_after(&second, "n3", "fd00::a50:2"));
	node_stop(*state);
}

static void test_peers_when_a_guest_has_no_record_yet_then_it_stays_until_removed(void **state)
{
	struct agent_guest guest = {.wg_pub = {1}};

	node_ready(*state);
	assert_int_equal(ip_parse("10.80.0.2", &guest.addr), 0);
	current->agent->cfg.manage_wireguard = true;
	agent_set_guests(current->agent, &guest, 1);
	assert_true(is_peer_sent(FWD_WG_SET, 1));
	(void)other_is(GOSSIP_DEAD);
	agent_compute(current->agent);
	assert_false(is_sent(FWD_WG_DEL, 1));
	agent_node_rm(current->agent, "b", &(struct agent_order){0}, &by_root);
	expect(0, "removed");
	agent_compute(current->agent);
	assert_true(is_sent(FWD_WG_DEL, 1));
	node_stop(*state);
}

static void test_peers_when_managed_then_set_replaced_and_deleted(void **state)
{
	struct agent_guest guest = {.wg_pub = {1}};
	struct gossip_member m;
	size_t before;

	node_ready(*state);
	assert_int_equal(ip_parse("10.80.0.2", &guest.addr), 0);
	current->agent->cfg.manage_wireguard = true;
	m = other_is(GOSSIP_ALIVE);
	other_says(&m.id, 1);
	assert_true(is_peer_sent(FWD_WG_SET, 1));
	before = sent_count;
	agent_compute(current->agent);
	assert_int_equal(sent_count, before);
	other_says(&m.id, 2); /* it takes the new key up in 3 s; then the old one goes */
	assert_int_equal(sent_count, before);
	now_ms += 3000;
	agent_compute(current->agent);
	assert_int_equal(sent_count, before + 2);
	assert_int_equal(sent[before].verb, FWD_WG_SET);
	assert_int_equal(sent[before].wg_pub[0], 2);
	assert_true(is_peer_sent(FWD_WG_DEL, 1));
	/* It was invited by its first key not long ago: that is no peer of its own any more. */
	agent_set_guests(current->agent, &guest, 1);
	assert_int_equal(sent_count, before + 2);
	agent_set_guests(current->agent, &guest, 0);
	assert_int_equal(sent_count, before + 2);
	/* It is removed while edgefwd is away. */
	fwd_cfg.down_cb("gone", fwd_cfg.arg);
	other_says(&m.id, 0);
	assert_int_equal(sent_count, before + 2);
	fwd_connect(DP_ABI_VERSION);
	agent_compute(current->agent);
	assert_true(is_sent(FWD_WG_DEL, 2));
	node_stop(*state);
}

static void test_relays_when_regions_differ_in_size_then_each_is_tried_at_once(void **state)
{
	enum { PEERS = 100, SMALL_REGIONS = 3 };
	struct gossip_addr addr = {0};
	struct probed *p = NULL;
	const struct probed *relay[AGENT_RELAYS_MAX];

	node_start(*state, true);
	for (uint32_t i = 1; i <= PEERS; i++) {
		addr.ip[0] = (uint8_t)i;
		agent_ping(current->agent, &addr);
		p = agent_probed(current->agent, addr.ip);
		p->node_idx = i;
		snprintf(p->region, sizeof(p->region), "far%u", i <= SMALL_REGIONS ? i : i % 2 + 8);
	}
	for (int round = 0; round < 20; round++) {
		size_t count = agent_bypass_candidates(current->agent, p, RELAY_FOR_TRAFFIC, relay);
		size_t small = 0;

		for (size_t i = 0; i < count; i++)
			small += relay[i]->node_idx <= SMALL_REGIONS;
		assert_int_equal(small, SMALL_REGIONS);
		assert_int_equal(count, SMALL_REGIONS + 2);
	}
	node_stop(*state);
}

static void test_bypass_when_its_peer_leaves_then_the_maps_forget_it(void **state)
{
	const struct gossip_addr addr = {.ip = {1}};
	struct probed *p, returned = {.node_idx = 5};

	node_start(*state, true);
	fwd_connect(DP_ABI_VERSION);
	agent_ping(current->agent, &addr);
	p = agent_probed(current->agent, addr.ip);
	p->node_idx = returned.node_idx;
	bypass_adopt(&p->record.bypass, 7);
	agent_bypass_write(current->agent, p);
	agent_bypass_adopt(current->agent, &returned);
	assert_true(returned.record.bypass.is_used);
	agent_probing_update(current->agent, NULL);
	agent_bypass_adopt(current->agent, &returned);
	assert_false(returned.record.bypass.is_used);
	node_stop(*state);
}

static void test_lans_when_only_routes_change_then_they_are_not_read_again(void **state)
{
	struct model_service s = service("mail", "198.51.100.1", IPPROTO_TCP, 25, 25);
	struct model_backend b = backend("mail", "10.80.0.1", 25);

	node_ready(*state);
	add_service(&s, 0, "");
	add_backend(&b, 0, "");
	TAILQ_FIRST(&current->agent->backends->own)->model.is_outbound = true;
	current->agent->maps->has_no_senders = false;
	lans_written = 0;
	agent_outbound_write(current->agent);
	agent_outbound_write(current->agent);
	assert_int_equal(lans_written, 1);
	agent_maps_tick(current->agent);
	assert_int_equal(lans_written, 2);
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_bypass_when_its_peer_leaves_then_the_maps_forget_it),
		CASE(test_prefix_when_unmanaged_or_shared_then_refused),
		CASE(test_backend_add_when_it_takes_a_part_then_its_slot_names_the_entry),
		CASE(test_backend_when_it_falls_then_word_vip_and_record_follow),
		CASE(test_open_when_maps_are_filled_then_writes_nothing),
		CASE(test_open_when_rebooted_then_waits_for_its_maps_or_a_refusal),
		CASE(test_health_when_own_records_are_awaited_then_the_dead_get_no_packets),
		CASE(test_card_when_maps_must_wait_then_only_filled_ones_are_a_forwarder),
		CASE(test_card_when_edgefwd_is_away_then_only_pinned_maps_are_a_forwarder),
		CASE(test_card_when_a_new_node_has_no_seed_yet_then_it_is_a_forwarder),
		CASE(test_close_when_there_is_no_seed_yet_then_the_worker_can_serve),
		CASE(test_tables_when_a_computation_is_due_then_they_still_count_as_written),
		CASE(test_write_when_a_map_refuses_then_tried_again),
		CASE(test_look_when_edgefwd_is_stuck_then_named),
		CASE(test_up_when_abi_differs_then_nothing_is_written),
		CASE(test_backend_rm_when_it_serves_then_tables_before_its_slot),
		CASE(test_refused_vip_when_the_list_ends_then_still_a_problem),
		CASE(test_peers_when_managed_then_set_replaced_and_deleted),
		CASE(test_view_when_only_the_record_names_a_forwarder_then_it_has_none),
		CASE(test_peers_when_a_guest_has_no_record_yet_then_it_stays_until_removed),
		CASE(test_relays_when_regions_differ_in_size_then_each_is_tried_at_once),
		CASE(test_lans_when_only_routes_change_then_they_are_not_read_again),
		CASE(test_compute_when_100_services_then_within_the_budget),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
