/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Filters with an owner or a duration, with restarts, outdated records and absent nodes. */
#include "edge/agent/agent.h"
#include "gossip/crypto/writers.h"

static struct writers writers;
static bool has_summaries;

static void configure(struct agent_config *c)
{
	c->writers = &writers;
	c->self.knows_refining = true;
	c->has_regions = has_summaries;
}

#define FAKE_CONFIGURE configure
#include "tests/unit/agent/agent_fake.h"

#define HOUR_S 3600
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
	agent_filter_add(current->agent, &f, on_answer, NULL);
	expect(status, part);
}

static void rm(uint32_t n, const char *owner, const char *node, int status, const char *part)
{
	struct model_filter f = ban(n, "", 0);

	agent_filter_rm(current->agent, &(struct agent_filter_choice){"", &f.prefix, owner, node},
			on_answer, NULL);
	expect(status, part);
}

static size_t filters_after(unsigned int seconds)
{
	for (unsigned int i = 0; i < seconds; i++) {
		now_ms += 1000;
		agent_leases_tick(current->agent);
		agent_filters_tick(current->agent);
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

static void receive_lease(struct model_filter f, struct node_id node, uint32_t id)
{
	uint8_t buf[RECORD_VALUE_MAX];
	char key[MODEL_KEY_MAX];

	f.lease.node = node;
	f.lease.id = id;
	f.lease.clock_id = f.lease.duration_ms ? 7 : 0;
	if (f.lease.is_lifted && f.lease.slot)
		snprintf(key, sizeof(key), "lease/%016x", id); /* a slot of n2 */
	else
		model_filter_record_key(&f, key);
	receive(f.lease.slot ? MODEL_KIND_SHARED_LEASE : MODEL_KIND_LEASE, key, buf,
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

static void test_lease_when_lifted_on_another_node_then_only_a_new_one_is_in_force(void **state)
{
	struct model_filter lifted = ban(2, "jail", 0);
	const struct model_filter **list;
	struct node_id n2;
	size_t count;

	node_start(*state, false);
	n2 = add_member(2, "r1");
	receive_lease(ban(1, "jail", 0), n2, 1);
	add(ban(1, "jail", 0), 0, "(owner jail on node n2)");
	rm(1, "jail", NULL, 0, "(owner jail on node n2)");
	rm(1, "jail", "n2", 0, "removed");
	assert_int_equal(filters_after(HOUR_S), 0);
	reboot_node(*state);
	receive_lease(ban(1, "jail", 0), n2, 1);
	assert_int_equal(filters_after(0), 0);
	receive_lease(ban(1, "jail", 0), n2, 2);
	assert_int_equal(filters_after(0), 1);
	receive_lease(ban(3, "forged", 0), current->agent->self, 1);
	assert_int_equal(filters_after(0), 1);

	add(lifted, 0, "denied");
	list = agent_filters(current->agent, &count);
	lifted = *list[count - 1];
	free(list);
	lifted.lease.is_lifted = true;
	receive_lease(lifted, current->agent->self, lifted.lease.id);
	assert_int_equal(filters_after(0), 1);
	assert_int_equal(filters_after(62), 1);
	assert_int_equal(records_of(MODEL_KIND_LEASE), 3); /* those of n2 */
	assert_int_equal(records_of(MODEL_KIND_SHARED_LEASE), 0);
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
	add(ban(3, "jail", 0), -EPERM, "not in service_writers");
	reboot_node(*state);
	assert_int_equal(filters_after(1), 0);
	writers.id[0] = n2;
	reboot_node(*state);
	assert_int_equal(filters_after(1), 1);
	writers.count = 0;
	node_stop(*state);
}

static void test_lease_when_an_edge_is_older_then_the_answer_names_it(void **state)
{
	struct model_node old = {.name = "n2", .region = "r1", .is_edge = true};
	uint8_t buf[RECORD_VALUE_MAX];

	node_start(*state, false);
	(void)add_member(2, "r1");
	assert_int_equal(ip_parse("10.80.0.2", &old.mesh_addr), 0);
	receive(MODEL_KIND_NODE, "node", buf, model_node_encode(&old, buf, sizeof(buf)));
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
	assert_int_equal(
		agent_changes_look(current->agent, &(struct agent_apply){.is_pruning = true}, &c),
		0);
	agent_changes_do(current->agent, &c, on_answer, NULL);
	expect(0, "1 change made");
	agent_changes_free(&c);
	assert_int_equal(filters_after(0), 2);
	node_stop(*state);
}

/* Returns when the node has stopped waiting for the records of others. */
static void start_with_summaries(struct node *n)
{
	has_summaries = true;
	node_start(n, false);
	has_summaries = false;
	(void)filters_after(5);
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

static void receive_lift(struct model_filter f)
{
	f.lease.is_lifted = true;
	receive_lease(f, f.lease.node, f.lease.id);
}

static void test_slot_when_reused_then_a_late_lift_ends_no_other_lease(void **state)
{
	struct model_filter first;

	start_with_summaries(*state);
	(void)add_member(2, "r1");
	add(ban(1, "jail", 0), 0, "denied");
	first = only_filter();
	rm(1, "jail", NULL, 0, "removed");
	add(ban(2, "jail", 0), 0, "denied");
	add(ban(2, "jail", 0), 0, "denied");
	assert_int_equal(records_of(MODEL_KIND_SHARED_LEASE), 1);
	receive_lift(first);
	receive_lift(only_filter());
	assert_int_equal(filters_after(0), 0);
	node_stop(*state);
	start_with_summaries(*state);
	for (int i = 0; i < 63; i++)
		assert_int_equal(filters_after(1), 0);
	assert_int_equal(records_of(MODEL_KIND_SHARED_LEASE), 2); /* the lifts of n2 */
	node_stop(*state);
}

static void test_lease_when_regions_have_summaries_then_it_is_shared(void **state)
{
	start_with_summaries(*state);
	add(ban(1, "jail", 10), 0, "denied");
	add(ban(2, "jail", 0), 0, "denied");
	assert_int_equal(records_of(MODEL_KIND_SHARED_LEASE), 2);
	assert_int_equal(filters_after(10), 1);
	rm(2, "jail", NULL, 0, "removed");
	assert_int_equal(filters_after(0), 0);
	assert_int_equal(filters_after(62), 0);
	assert_int_equal(records_of(MODEL_KIND_SHARED_LEASE), 0);
	node_stop(*state);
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
		agent_filter_add(current->agent, &f, on_done, NULL);
		if (n % 10 == 1)
			agent_filter_rm(current->agent,
					&(struct agent_filter_choice){"", &f.prefix, "jail", NULL},
					on_done, NULL);
		if (n % 100 < 99)
			continue;
		agent_filter_rm(current->agent, &(struct agent_filter_choice){.owner = "permanent"},
				on_answer, NULL);
		expect(0, "removed 10 filters");
		turn_until(are_all_answered);
		assert_int_equal(filters_after(1), 80);
		assert_int_equal(filters_after(1), 0);
	}
}

static void test_bans_when_100000_end_with_a_node_off_then_nothing_is_left(void **state)
{
	struct gossip_shared shared;
	size_t rows = 0;

	node_start(*state, false);
	end_bans_with_a_node_off(100000);
	assert_int_equal(filters_after(2), 0);
	gossip_core_shared(current->core, &shared);
	assert_int_equal(shared.tombstones, 0);
	assert_int_equal(records_of(MODEL_KIND_LEASE), 0);
	assert_in_range(current->core->records->rec_count, 1, CORE_TOMBSTONES_MAX + 8);
	add(ban(0, "", 0), 0, "denied"); /* the answer waits for the store */
	assert_int_equal(store_load_records(current->store, count_row, &rows), 0);
	assert_in_range(rows, 1, CORE_TOMBSTONES_MAX + 8);
	node_stop(*state);
}

static void test_bans_when_regions_have_summaries_then_ended_ones_do_not_pile_up(void **state)
{
	struct gossip_shared shared;

	start_with_summaries(*state);
	end_bans_with_a_node_off(10000);
	assert_int_equal(filters_after(62), 0);
	assert_int_equal(records_of(MODEL_KIND_SHARED_LEASE), 0);
	gossip_core_shared(current->core, &shared);
	assert_in_range(shared.tombstones, 1, 100);
	node_stop(*state);
}

static size_t shared_tombstones(void)
{
	struct gossip_shared shared;

	gossip_core_shared(current->core, &shared);
	return shared.tombstones;
}

static void test_lifts_when_their_leases_are_deleted_then_nothing_is_left(void **state)
{
	struct node_id n2;

	node_start(*state, false);
	n2 = add_member(2, "r1");
	for (uint32_t n = 1; n <= 300; n++)
		receive_lease(ban(n, "jail", 0), n2, n);
	agent_filter_rm(current->agent,
			&(struct agent_filter_choice){.owner = "jail", .node = "n2"}, on_answer,
			NULL);
	expect(0, "removed 300 filters");
	assert_int_equal(filters_after(0), 0);
	for (uint32_t n = 1; n <= 300; n++) {
		struct model_filter f = ban(n, "jail", 0);
		char key[MODEL_KEY_MAX];

		f.lease.node = n2;
		receive(MODEL_KIND_LEASE, model_filter_key(&f, key), NULL, 0);
	}
	assert_int_equal(filters_after(3), 0);
	assert_int_equal(records_of(MODEL_KIND_LEASE) + records_of(MODEL_KIND_SHARED_LEASE), 0);
	assert_int_equal(shared_tombstones(), 0);
	node_stop(*state);
}

static void test_lift_when_its_node_is_no_service_writer_then_refused_and_ignored(void **state)
{
	struct node_id n2;

	node_start(*state, false);
	n2 = add_member(2, "r1");
	add(ban(1, "jail", 0), 0, "denied");
	writers = (struct writers){.id = {current->agent->self}, .count = 1};
	receive_lift(only_filter());
	assert_int_equal(filters_after(1), 1);
	writers.id[0] = n2;
	receive_lease(ban(2, "jail", 0), n2, 1);
	rm(2, "jail", "n2", -EPERM, "not in service_writers");
	writers.count = 0;
	node_stop(*state);
}

/* Each run bans at once after its start, and lifts a ban of n2. */
static void test_slots_when_the_node_restarts_often_then_records_do_not_pile_up(void **state)
{
	for (uint32_t run = 1; run <= 8; run++) {
		struct model_filter other = ban(100 + run, "jail", 0);

		has_summaries = true;
		node_start(*state, false);
		has_summaries = false;
		other.lease.slot = 7;
		receive_lease(other, add_member(2, "r1"), run);
		add(ban(run, "jail", 10), 0, "denied");
		rm(100 + run, "jail", "n2", 0, "removed");
		assert_int_equal(filters_after(9), 1);
		assert_int_equal(records_of(MODEL_KIND_LEASE), 0);
		assert_int_equal(filters_after(1), 0);
		assert_int_equal(filters_after(run % 2 * 130), 0);
		assert_int_equal(records_of(MODEL_KIND_SHARED_LEASE) + shared_tombstones(), 3);
		assert_int_equal(records_of(MODEL_KIND_CLOCK), 1);
		node_stop(*state);
	}
}

static void test_lease_when_it_moves_to_a_slot_then_an_earlier_lift_ends_it(void **state)
{
	struct model_filter before;

	node_start(*state, false);
	add(ban(1, "jail", 0), 0, "denied");
	before = only_filter();
	node_stop(*state);
	start_with_summaries(*state);
	(void)add_member(2, "r1");
	assert_int_not_equal(only_filter().lease.slot, 0);
	receive_lift(before);
	assert_int_equal(filters_after(0), 0);
	node_stop(*state);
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

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_prefix_when_several_owners_deny_it_then_it_is_denied_until_the_last_ends),
		CASE(test_lease_when_the_only_node_reboots_then_it_resumes_and_stays_expired),
		CASE(test_lease_when_its_node_is_dead_then_it_expires_and_no_old_record_revives_it),
		CASE(test_lease_when_lifted_on_another_node_then_only_a_new_one_is_in_force),
		CASE(test_lease_when_its_node_is_no_service_writer_then_refused_and_ignored),
		CASE(test_lease_when_an_edge_is_older_then_the_answer_names_it),
		CASE(test_apply_when_it_prunes_then_leases_stay),
		CASE(test_lease_when_regions_have_summaries_then_it_is_shared),
		CASE(test_lease_when_the_limit_is_reached_then_only_renewals_are_accepted),
		CASE(test_bans_when_100000_end_with_a_node_off_then_nothing_is_left),
		CASE(test_bans_when_regions_have_summaries_then_ended_ones_do_not_pile_up),
		CASE(test_slot_when_reused_then_a_late_lift_ends_no_other_lease),
		CASE(test_lifts_when_their_leases_are_deleted_then_nothing_is_left),
		CASE(test_lift_when_its_node_is_no_service_writer_then_refused_and_ignored),
		CASE(test_slots_when_the_node_restarts_often_then_records_do_not_pile_up),
		CASE(test_lease_when_it_moves_to_a_slot_then_an_earlier_lift_ends_it),
		CASE(test_clock_when_a_lease_still_uses_it_then_the_next_run_takes_another),
		CASE(test_clock_when_its_jump_is_lost_then_the_lease_ends_in_time),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
