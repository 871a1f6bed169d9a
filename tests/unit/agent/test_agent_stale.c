/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* When an edge takes what it knows for old, by whom it hears. */
#include "tests/unit/agent/agent_fake.h"

#define LONG_MS (6 * 60 * 1000)

static struct route_node nodes[6];
static size_t count;

static void add(const char *region, enum gossip_state state)
{
	struct route_node *n = &nodes[count++];
	struct gossip_member m = {.state = state, .addr.port = 7946, .generation = 1};

	*n = (struct route_node){.state = state};
	memset(m.pub, (int)count, sizeof(m.pub));
	node_id_of_pub(m.pub, &m.id);
	m.addr.ip[10] = m.addr.ip[11] = 0xff;
	m.addr.ip[12] = 10;
	m.addr.ip[15] = (uint8_t)(100 + count);
	snprintf(m.name, sizeof(m.name), "n%zu", count);
	snprintf(m.region, sizeof(m.region), "%s", region);
	n->id = m.id;
	snprintf(n->node.region, sizeof(n->node.region), "%s", region);
	assert_int_equal(gossip_core_load_member(current->core, &m), 0);
}

/* `ms` after they were found so, by the core's clock; twice, so that what is so for 30 s has had them. */
static bool is_stale_after(uint64_t ms)
{
	struct agent *a = current->agent;
	struct gossip_member first;

	a->world->view.node = nodes;
	a->world->view.node_count = count;
	assert_true(gossip_core_member_get(current->core, &nodes[0].id, &first));
	(void)agent_stale_tick(a, first.since_ms + ms);
	(void)agent_stale_tick(a, first.since_ms + ms + 31000);
	return a->view->is_stale;
}

static void begin(struct node *n)
{
	node_start(n, false);
	count = 0;
}

static void end(struct node *n)
{
	n->agent->world->view.node = n->agent->world->node;
	n->agent->world->view.node_count = 0;
	node_stop(n);
}

/* Others by their state: A alive, S suspect, D dead, L left. */
static void add_all(const char *region, const char *states)
{
	for (; *states; states++)
		add(region, *states == 'A'   ? GOSSIP_ALIVE
			    : *states == 'S' ? GOSSIP_SUSPECT
			    : *states == 'L' ? GOSSIP_LEFT
					     : GOSSIP_DEAD);
}

struct row {
	const char *name, *inside, *outside;
	bool is_stale, is_stale_long; /* after 30 s; when the dead are gone */
};

static void test_stale_by_whom_the_edge_hears(void **state)
{
	static const struct row rows[] = {
		{"1 node, others heard", "", "AAD", false, false},
		{"1 node, half of the others heard", "", "AD", false, false},
		{"1 node, cut off", "", "DDD", true, true},
		{"2 nodes, the other dies", "D", "AAD", false, false},
		{"2 nodes, the other is suspect", "S", "A", false, false},
		{"2 nodes, the other has left", "L", "AA", false, false},
		{"2 nodes, alone and cut off", "D", "DD", true, true},
		{"2 nodes, alone, most others silent", "D", "ADS", true, true},
		{"2 nodes, the region is cut off", "A", "DD", false, false},
		{"2 nodes are the mesh, alone", "D", "", true, true},
		{"3 nodes, one dies", "DA", "AA", false, false},
		{"3 nodes, two die", "DD", "AA", true, false},
		{"3 nodes, two are suspect", "SS", "AA", true, true},
		{"3 nodes are the mesh, one dies", "DA", "", false, false},
		{"4 nodes, two die", "DDA", "AA", false, false},
		{"4 nodes, the half that is cut off", "DDA", "DD", true, true},
		{"4 nodes, three die", "DDD", "AA", true, false},
		{"4 nodes are the mesh, two die", "DDA", "", false, false},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		const struct row *r = &rows[i];
		bool is_stale, is_stale_long;

		assert_int_equal(setup(state), 0);
		begin(*state);
		add_all(current->agent->cfg.self.region, r->inside);
		add_all("far", r->outside);
		is_stale = is_stale_after(0);
		is_stale_long = is_stale_after(LONG_MS);
		if (is_stale != r->is_stale || is_stale_long != r->is_stale_long)
			fail_msg("%s: stale %d, then %d", r->name, is_stale, is_stale_long);
		end(*state);
		assert_int_equal(teardown(state), 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_stale_by_whom_the_edge_hears),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
