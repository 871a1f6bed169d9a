/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Filters with an owner or a duration, with restarts, outdated records and absent nodes. */
#include "edge/agent/agent.h"
#include "gossip/crypto/writers.h"

static struct writers writers;

static void configure(struct agent_config *c)
{
	c->writers = &writers;
	c->self.knows_refining = true;
}

#define FAKE_CONFIGURE configure
#include "tests/unit/agent/agent_fake.h"
#include "tests/unit/lib/scale.h"

#define HOUR_S 3600
#define SWEPT_S 31
#define CLOCK_KEY "0000000000000007"

/* The filter on the address 10.0.0.0 + n. */
static struct model_filter ban(uint32_t n, const char *owner, uint64_t seconds)
{
	struct model_filter f = {.verb = DP_FILTER_DENY, .lease.duration_ms = seconds * 1000};
	uint32_t addr_be = htonl(0x0a000000 + n);

	assert_int_equal(ip_parse_prefix("10.0.0.0/32", &f.prefix), 0);
	memcpy(f.prefix.addr.b + 12, &addr_be, sizeof(addr_be));
	snprintf(f.lease.owner, sizeof(f.lease.owner), "%s", owner);
	return f;
}

static void add(struct model_filter f, int status, const char *part)
{
	agent_filter_add(current->agent, &f, &by_root);
	expect(status, part);
}

static void rm(uint32_t n, const char *owner, const char *node, int status, const char *part)
{
	struct model_filter f = ban(n, "", 0);

	agent_filter_rm(current->agent, &(struct agent_filter_choice){"", &f.prefix, owner, node},
			&by_root);
	expect(status, part);
}

static size_t filters_after(unsigned int seconds)
{
	for (unsigned int i = 0; i < seconds; i++) {
		now_ms += 1000;
		agent_leases_tick(current->agent);
		agent_slots_tick(current->agent);
		gossip_core_tick(current->core, now_ms);
		pump();
	}
	return agent_filters_count(current->agent, NULL, 0);
}

/* The verb of the only entry in the maps, or 0. */
static uint32_t verb_in_maps(void)
{
	struct agent_view v;

	agent_look(current->agent, &v);
	assert_in_range(maps->set[MAPW_FILTER].count, 0, 1);
	return maps->set[MAPW_FILTER].count ? maps->set[MAPW_FILTER].value[0] : 0;
}

static size_t records_of(uint8_t kind)
{
	size_t cursor = 0, count = 0;
	struct record r;

	while (gossip_core_next_record(current->core, &cursor, &r))
		count += r.kind == kind;
	return count;
}

static void reboot_node(struct node *n)
{
	node_stop(n);
	now_ms = 5000;
	node_start(n, false);
	assert_int_equal(gossip_core_join(n->core, now_ms, NULL, 0), 0);
}

/* Node n2 writes a record. It is a member that never answers. */
static void receive(uint8_t kind, const char *key, const uint8_t *value, int len)
{
	static uint64_t counter;
	struct node_key *by;

	counter += 100000;
	assert_int_equal(node_key_from_seed((uint8_t[SEAL_KEY_BYTES]){2}, &by), 0);
	offer(by, (struct record){.kind = kind, .generation = kind < 64 ? 5 : 0, .seq = counter},
	      key, value, len);
	node_key_free(by);
}

static void receive_lease(struct model_filter f, struct node_id node, uint64_t slot)
{
	uint8_t buf[RECORD_VALUE_MAX];
	char key[MODEL_KEY_MAX];

	f.lease.node = node;
	f.lease.slot = slot;
	f.lease.clock_id = f.lease.duration_ms ? 7 : 0;
	receive(MODEL_KIND_LEASE, model_filter_key(&f, key), buf,
		model_filter_encode(&f, buf, sizeof(buf)));
}

static void receive_clock(struct node_id node, uint64_t time_s)
{
	uint8_t buf[RECORD_VALUE_MAX];

	receive(MODEL_KIND_CLOCK, CLOCK_KEY, buf,
		model_clock_encode(&(struct model_clock){node, time_s * 1000}, buf, sizeof(buf)));
}

static void
test_prefix_when_several_owners_deny_it_then_it_is_denied_until_the_last_ends(void **state)
{
	struct model_filter allow = ban(1, "", 0);

	allow.verb = DP_FILTER_ALLOW;
	node_ready(*state);
	add(ban(1, "long", HOUR_S), 0, "is denied for every service until the filter expires");
	add(ban(1, "short", 3), 0, "for every service; it is also denied by the timed filter");
	add(ban(1, "lifted", 0), 0, "denied");
	add(allow, 0, "but 10.0.0.1/32 stays denied");
	assert_int_equal(filters_after(2), 4);
	assert_int_equal(filters_after(1), 3);
	rm(1, "short", NULL, 0, "nothing to change: owner short has no such filter on node a");
	rm(1, "lifted", NULL, 0, "(owner long on node a)");
	assert_int_equal(verb_in_maps(), DP_FILTER_DENY);
	assert_int_equal(filters_after(HOUR_S - 4), 2);
	assert_int_equal(filters_after(1), 1);
	assert_int_equal(verb_in_maps(), DP_FILTER_ALLOW);

	add(ban(1, "one", 0), 0, "denied");
	add(ban(1, "two", 0), 0, "denied");
	rm(1, NULL, NULL, 0, "the prefix is denied by");
	assert_int_equal(filters_after(0), 2);
	rm(1, NULL, NULL, 0, "removed 2 filters on 10.0.0.1/32");
	assert_int_equal(verb_in_maps(), 0);
	rm(1, NULL, NULL, -ENOENT, "there is no filter on 10.0.0.1/32");
	node_stop(*state);
}

static void test_lease_when_the_only_node_reboots_then_it_resumes_and_stays_expired(void **state)
{
	node_start(*state, false);
	add(ban(1, "", 300), 0, "denied");
	add(ban(2, "permanent", 0), 0, "denied");
	assert_int_equal(filters_after(200), 2);
	add(ban(1, "", 900), 0, "denied");
	assert_int_equal(filters_after(600), 2);
	reboot_node(*state);
	assert_int_equal(filters_after(299), 2);
	assert_int_equal(filters_after(13), 1); /* the clock's record lagged */
	reboot_node(*state);
	assert_int_equal(filters_after(0), 1);
	assert_int_equal(filters_after(62), 1);
	assert_int_equal(records_of(MODEL_KIND_CLOCK), 1);
	node_stop(*state);
}

static void
test_lease_when_its_node_is_dead_then_it_expires_and_no_old_record_revives_it(void **state)
{
	struct node_id n2;

	node_start(*state, false);
	n2 = add_member(2, "r1");
	receive_lease(ban(1, "jail", 900), n2, 1);
	assert_int_equal(filters_after(0), 0);
	receive_clock(n2, 100);
	assert_int_equal(filters_after(799), 1);
	assert_int_equal(filters_after(1), 0);
	reboot_node(*state);
	assert_int_equal(filters_after(0), 0);
	receive_clock(n2, 100);
	receive_lease(ban(1, "jail", 900), n2, 1);
	assert_int_equal(filters_after(0), 0);
	assert_int_equal(filters_after(1), 0);
	reboot_node(*state);
	assert_int_equal(filters_after(0), 0);
	node_stop(*state);
}

static void test_lease_when_its_node_is_no_service_writer_then_refused_and_ignored(void **state)
{
	struct node_id n2;

	node_start(*state, false);
	n2 = add_member(2, "r1");
	add(ban(1, "jail", 0), 0, "denied");
	writers = (struct writers){.id = {{{9}}}, .count = 1};
	receive_lease(ban(2, "jail", 0), n2, 1);
	rm(1, "jail", NULL, -EPERM, "not in service_writers");
	add(ban(3, "jail", 0), -EPERM, "not in service_writers");
	reboot_node(*state);
	assert_int_equal(filters_after(1), 0);
	writers.id[0] = n2;
	reboot_node(*state);
	assert_int_equal(filters_after(1), 1);
	writers.count = 0;
	node_stop(*state);
}

static void receive_node(bool is_old)
{
	struct model_node n = {
		.name = "n2", .region = "r1", .is_edge = true, .knows_refining = !is_old};
	uint8_t buf[RECORD_VALUE_MAX];

	assert_int_equal(ip_parse("10.80.0.2", &n.mesh_addr), 0);
	receive(MODEL_KIND_NODE, "node", buf, model_node_encode(&n, buf, sizeof(buf)));
}

static void test_lease_when_an_edge_is_older_then_the_answer_names_it(void **state)
{
	node_start(*state, false);
	(void)add_member(2, "r1");
	receive_node(true);
	agent_ops_refresh(current->agent);
	add(ban(1, "jail", 0), 0, "no effect at an edge of an older release, such as n2");
	node_stop(*state);
}

static void test_apply_when_it_prunes_then_leases_stay(void **state)
{
	struct agent_changes c;

	node_start(*state, false);
	add(ban(1, "jail", 0), 0, "denied");
	add(ban(1, "", 60), 0, "denied");
	add(ban(1, "", 0), 0, "denied");
	agent_changes_look(current->agent, &(struct agent_apply){.is_pruning = true}, &by_root, &c);
	agent_changes_do(&c, NULL);
	expect(0, "1 change made");
	agent_changes_free(&c);
	assert_int_equal(filters_after(0), 2);
	node_stop(*state);
}

static struct model_filter only_filter(void)
{
	size_t count;
	const struct model_filter **list = agent_filters(current->agent, &count);
	struct model_filter f;

	assert_int_equal(count, 1);
	f = *list[0];
	free(list);
	return f;
}

static void test_lease_when_the_limit_is_reached_then_only_renewals_are_accepted(void **state)
{
	const struct node_id other = {{2}};

	node_start(*state, false);
	add(ban(0, "jail", 10), 0, "denied");
	for (uint32_t n = 1; n < DP_FILTER_MAX; n++) {
		struct model_filter f = ban(n, "jail", 0);
		uint8_t buf[RECORD_VALUE_MAX];
		char key[MODEL_KEY_MAX];
		struct record r = {.kind = MODEL_KIND_LEASE,
				   .writer = other,
				   .key = (uint8_t *)key,
				   .value = buf};

		f.lease.node = other;
		f.lease.slot = n;
		r.key_len = strlen(model_filter_key(&f, key));
		r.value_len = (size_t)model_filter_encode(&f, buf, sizeof(buf));
		(void)agent_record_apply(current->agent, &r, NULL);
	}
	add(ban(0, "other", 10), -ENOSPC, "the limit of 65536 filters is reached");
	add(ban(0, "jail", 1), 0, "denied");
	assert_int_equal(filters_after(1), DP_FILTER_MAX - 1);
	add(ban(0, "other", 10), 0, "denied");
	node_stop(*state);
}

static size_t unanswered;

static void on_done(int status, const char *text, void *arg)
{
	(void)text;
	(void)arg;
	assert_int_equal(status, 0);
	unanswered--;
}

static bool are_all_answered(void)
{
	return !unanswered;
}

static int sign_nothing(void *arg, const uint8_t *msg, size_t len, uint8_t sig[NODE_SIG_BYTES])
{
	(void)arg;
	(void)msg;
	(void)len;
	memset(sig, 0, NODE_SIG_BYTES);
	return 0;
}

static int count_row(const struct record *r, void *arg)
{
	(void)r;
	++*(size_t *)arg;
	return 0;
}

/* Of 100 bans in each round, 80 expire, ten are lifted early, and ten permanent ones are flushed. */
static void end_bans_with_a_node_off(uint32_t count)
{
	(void)add_member(2, "r1");
	signer.sign = sign_nothing; /* signatures would take most of the time */
	for (uint32_t n = 0; n < count; n++) {
		struct model_filter f = n % 10 ? ban(n, "jail", 2) : ban(n, "permanent", 0);

		unanswered += n % 10 == 1 ? 2 : 1;
		agent_filter_add(current->agent, &f, &(struct agent_request){.cb = on_done});
		if (n % 10 == 1)
			agent_filter_rm(current->agent,
					&(struct agent_filter_choice){"", &f.prefix, "jail", NULL},
					&(struct agent_request){.cb = on_done});
		if (n % 100 < 99)
			continue;
		agent_filter_rm(current->agent, &(struct agent_filter_choice){.owner = "permanent"},
				&by_root);
		expect(0, "removed 10 filters");
		turn_until(are_all_answered);
		assert_int_equal(filters_after(1), 80);
		assert_int_equal(filters_after(1), 0);
	}
}

static size_t shared_tombstones(void)
{
	struct gossip_shared shared;

	gossip_core_shared(current->core, &shared);
	return shared.tombstones;
}

static size_t slots_after_sweep(size_t filters)
{
	assert_int_equal(filters_after(SWEPT_S), filters);
	assert_int_equal(shared_tombstones(), 0);
	return records_of(MODEL_KIND_LEASE);
}

static void flush(const char *owner, const char *node)
{
	agent_filter_rm(current->agent, &(struct agent_filter_choice){.owner = owner, .node = node},
			&by_root);
	expect(0, "removed");
}

static void test_bans_when_100000_end_with_a_node_off_then_nothing_is_left(void **state)
{
	size_t rows = 0;

	node_start(*state, false);
	end_bans_with_a_node_off(SCALED(100000));
	assert_int_equal(slots_after_sweep(0), 0);
	assert_int_equal(records_of(MODEL_KIND_CLOCK) + records_of(RECORD_KIND_SWEEP), 2);
	assert_in_range(current->core->records->rec_count, 1, 8);
	add(ban(0, "", 0), 0, "denied"); /* the answer waits for the store */
	assert_int_equal(store_load_records(current->store, count_row, &rows), 0);
	assert_in_range(rows, 1, 8);
	node_stop(*state);
}

static void test_bans_when_regions_have_summaries_then_nothing_is_left_either(void **state)
{
	((struct node *)*state)->has_regions = true;
	test_bans_when_100000_end_with_a_node_off_then_nothing_is_left(state);
}

static void test_lease_when_the_mode_changes_while_its_node_is_down_then_it_stays(void **state)
{
	struct node_id n2;

	node_start(*state, false);
	n2 = add_member(2, "r2");
	receive_clock(n2, 0);
	receive_lease(ban(1, "jail", HOUR_S), n2, 1);
	for (int i = 0; i < 2; i++) {
		current->has_regions = !current->has_regions;
		reboot_node(*state);
		assert_int_equal(filters_after(0), 1);
		assert_int_equal(slots_after_sweep(1), 1);
	}
	node_stop(*state);
}

static void test_lease_when_lifted_on_another_node_then_only_a_new_one_is_in_force(void **state)
{
	struct model_filter own;
	struct node_id n2;

	node_start(*state, false);
	n2 = add_member(2, "r1");
	receive_lease(ban(1, "jail", 0), n2, 1);
	add(ban(1, "jail", 0), 0, "(owner jail on node n2)");
	rm(1, "jail", NULL, 0, "(owner jail on node n2)");
	rm(1, "jail", "n2", 0, "removed");
	reboot_node(*state);
	assert_int_equal(slots_after_sweep(0), 1);

	add(ban(2, "jail", 0), 0, "denied");
	own = only_filter();
	own.lease.is_lifted = true;
	receive_lease(own, own.lease.node, own.lease.slot);
	assert_int_equal(filters_after(0), 0);
	receive_lease(ban(1, "jail", 0), n2, 1);
	assert_int_equal(slots_after_sweep(1), 1);
	node_stop(*state);
}

static void test_node_when_removed_then_its_leases_go_and_those_it_lifted_stay_ended(void **state)
{
	struct model_filter f = ban(1, "jail", 0);
	char key[AGENT_ID_TEXT];
	struct node_id n2, n3;

	node_start(*state, false);
	n3 = add_member(3, "r1");
	n2 = add_member(2, "r1");
	receive_lease(ban(2, "jail", 0), n2, 1);
	receive_lease(f, n3, 1);
	f.lease.is_lifted = true;
	receive_lease(f, n3, 1);
	agent_id_text(&n2, key);
	assert_int_equal(
		agent_put(current->agent, RECORD_KIND_REMOVAL, key, (uint8_t[]){0x80}, 1, true), 0);
	pump();
	reboot_node(*state);
	assert_int_equal(slots_after_sweep(0), 1);
	node_stop(*state);
}

static void test_sweep_when_leases_remain_between_ended_ones_then_they_stay(void **state)
{
	const uint32_t kept = SWEEP_RANGES_MAX + 2, gap = 16;

	node_start(*state, false);
	for (uint32_t n = 1; n <= kept * (gap + 1); n++) {
		struct model_filter f = ban(n, n % (gap + 1) ? "short" : "long", 0);

		unanswered++;
		agent_filter_add(current->agent, &f, &(struct agent_request){.cb = on_done});
	}
	turn_until(are_all_answered);
	flush("short", NULL);
	assert_int_equal(slots_after_sweep(kept), kept + 2 * gap);
	add(ban(0, "long", 0), 0, "denied");
	reboot_node(*state);
	assert_int_equal(slots_after_sweep(kept + 1), kept + 2 * gap);
	flush("long", NULL);
	assert_int_equal(slots_after_sweep(0), 0);
	node_stop(*state);
}

static void test_sweep_when_a_node_is_downgraded_then_paused_and_nothing_revives(void **state)
{
	struct model_filter swept;

	node_start(*state, false);
	(void)add_member(2, "r1");
	add(ban(1, "jail", 0), 0, "denied");
	swept = only_filter();
	flush("jail", NULL);
	assert_int_equal(slots_after_sweep(0), 0);
	receive_node(true);
	assert_int_equal(slots_after_sweep(0), 0);
	receive_lease(swept, swept.lease.node, swept.lease.slot);
	reboot_node(*state);
	assert_int_equal(filters_after(0), 0);
	for (uint32_t n = 2; n < 5; n++) {
		add(ban(n, "jail", 2), 0, "denied");
		assert_int_equal(filters_after(1), 1);
		assert_int_equal(slots_after_sweep(0), 2);
	}
	receive_node(false);
	assert_int_equal(slots_after_sweep(0), 0);
	node_stop(*state);
}

static void test_sweep_when_another_region_has_an_older_node_then_it_waits(void **state)
{
	((struct node *)*state)->has_regions = true;
	node_start(*state, false);
	add(ban(1, "jail", 1), 0, "denied");
	for (unsigned int is_new = 0; is_new < 2; is_new++) {
		struct gossip_summary s = {.region = "r2", .version.lives = 1 + is_new};
		uint8_t hash[16], *value;

		assert_int_equal(summary_encode(&(struct summary_from){.knows_sweeps = is_new}, 100,
						&value, &s.len),
				 0);
		signer.hash(NULL, value, s.len, hash);
		memcpy(s.version.hash, hash, sizeof(s.version.hash));
		s.value = value;
		assert_int_equal(gossip_core_load_summary(current->core, &s), 0);
		free(value);
		assert_int_equal(slots_after_sweep(0), !is_new);
	}
	node_stop(*state);
}

static void test_slots_when_the_node_restarts_often_then_records_do_not_pile_up(void **state)
{
	for (uint32_t run = 1; run <= 8; run++) {
		node_start(*state, false);
		add(ban(run, "jail", 10), 0, "denied");
		assert_int_equal(filters_after(9), 1);
		assert_int_equal(filters_after(1), 0);
		if (run % 2)
			assert_int_equal(slots_after_sweep(0), 0);
		assert_int_equal(records_of(MODEL_KIND_CLOCK), 1);
		node_stop(*state);
	}
}

static void test_clock_when_a_lease_still_uses_it_then_the_next_run_takes_another(void **state)
{
	node_start(*state, false);
	add(ban(1, "jail", 100), 0, "denied");
	reboot_node(*state);
	add(ban(2, "jail", 10), 0, "denied");
	assert_int_equal(filters_after(9), 2);
	assert_int_equal(filters_after(90), 1);
	assert_int_equal(filters_after(1), 0);
	node_stop(*state);
}

static void test_clock_when_its_jump_is_lost_then_the_lease_ends_in_time(void **state)
{
	struct model_filter f = ban(1, "jail", 10);
	struct node_id n2;

	node_start(*state, false);
	n2 = add_member(2, "r1");
	receive_clock(n2, 100);
	f.lease.start_ms = UINT64_C(1) << 40;
	receive_lease(f, n2, 1);
	assert_int_equal(filters_after(9), 1);
	assert_int_equal(filters_after(1), 0);
	node_stop(*state);
}

static void test_node_when_removed_and_soon_restored_then_its_leases_end_for_good(void **state)
{
	char key[AGENT_ID_TEXT];
	struct node_id n3;

	node_start(*state, false);
	(void)add_member(2, "r1");
	receive_node(true);
	n3 = add_member(3, "r1");
	receive_lease(ban(1, "jail", 0), n3, 1);
	assert_int_equal(filters_after(1), 1);
	agent_id_text(&n3, key);
	assert_int_equal(
		agent_put(current->agent, RECORD_KIND_REMOVAL, key, (uint8_t[]){0x80}, 1, true), 0);
	pump();
	assert_int_equal(filters_after(0), 0);
	assert_int_equal(filters_after(1), 0);
	assert_int_equal(agent_del(current->agent, RECORD_KIND_REMOVAL, key, true), 0);
	assert_int_equal(filters_after(SWEPT_S), 0);
	node_stop(*state);
}

static void test_clock_when_its_last_writer_loses_its_right_then_leases_end_in_time(void **state)
{
	struct node_id n3;

	node_start(*state, false);
	(void)add_member(2, "r1");
	n3 = add_member(3, "r1");
	receive_clock(n3, 100);
	receive_lease(ban(1, "jail", 90), n3, 1);
	receive_lease(ban(2, "jail", 200), n3, 2);
	/* Only the clock is guarded, because n2 has also signed the leases for n3. */
	writers = (struct writers){.id = {current->agent->self, n3},
				   .count = 2,
				   .guarded = UINT64_C(1) << (MODEL_KIND_CLOCK - 64)};
	current->writers = &writers;
	reboot_node(*state);
	assert_int_equal(records_of(MODEL_KIND_CLOCK), 0);
	assert_int_equal(filters_after(0), 1);
	assert_int_equal(filters_after(99), 1);
	assert_int_equal(records_of(MODEL_KIND_CLOCK), 1);
	assert_int_equal(filters_after(1), 0);
	node_stop(*state);
	writers.count = 0;
}

static void test_unban_when_the_database_is_lost_then_it_does_not_report_success(void **state)
{
	((struct node *)*state)->has_lost_records = true;
	node_start(*state, false);
	rm(1, "jail", NULL, -EAGAIN, "has not received its filters");
	node_stop(*state);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_prefix_when_several_owners_deny_it_then_it_is_denied_until_the_last_ends),
		CASE(test_lease_when_the_only_node_reboots_then_it_resumes_and_stays_expired),
		CASE(test_lease_when_its_node_is_dead_then_it_expires_and_no_old_record_revives_it),
		CASE(test_lease_when_its_node_is_no_service_writer_then_refused_and_ignored),
		CASE(test_lease_when_an_edge_is_older_then_the_answer_names_it),
		CASE(test_apply_when_it_prunes_then_leases_stay),
		CASE(test_lease_when_the_limit_is_reached_then_only_renewals_are_accepted),
		CASE(test_bans_when_100000_end_with_a_node_off_then_nothing_is_left),
		CASE(test_bans_when_regions_have_summaries_then_nothing_is_left_either),
		CASE(test_lease_when_the_mode_changes_while_its_node_is_down_then_it_stays),
		CASE(test_lease_when_lifted_on_another_node_then_only_a_new_one_is_in_force),
		CASE(test_node_when_removed_then_its_leases_go_and_those_it_lifted_stay_ended),
		CASE(test_sweep_when_leases_remain_between_ended_ones_then_they_stay),
		CASE(test_sweep_when_a_node_is_downgraded_then_paused_and_nothing_revives),
		CASE(test_sweep_when_another_region_has_an_older_node_then_it_waits),
		CASE(test_slots_when_the_node_restarts_often_then_records_do_not_pile_up),
		CASE(test_clock_when_a_lease_still_uses_it_then_the_next_run_takes_another),
		CASE(test_clock_when_its_jump_is_lost_then_the_lease_ends_in_time),
		CASE(test_node_when_removed_and_soon_restored_then_its_leases_end_for_good),
		CASE(test_unban_when_the_database_is_lost_then_it_does_not_report_success),
		CASE(test_clock_when_its_last_writer_loses_its_right_then_leases_end_in_time),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
