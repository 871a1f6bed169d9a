/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The election of a VIP's holder, and its records. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <cmocka.h>

#include "edge/route/election.h"

#define EDGES 3
#define VIPS 3000
#define NONE (-1)

static struct route_node node[EDGES];
static struct election_edge edge[EDGES];

static struct ip_addr vip_of(unsigned int n)
{
	return (struct ip_addr){.b = {[10] = 0xff, 0xff, 10, 0, (uint8_t)(n >> 8), (uint8_t)n}};
}

static int index_of(const struct election_edge *e)
{
	return e ? (int)(e->node - node) : NONE;
}

static void reset(bool is_floating)
{
	for (int i = 0; i < EDGES; i++) {
		node[i] = (struct route_node){.id.b = {(uint8_t)(i + 1)},
					      .node = {.has_forwarder = true, .vips.count = 1}};
		assert_int_equal(ip_parse_prefix("10.0.0.0/16", &node[i].node.vips.prefix[0]), 0);
		edge[i] = (struct election_edge){&node[i], .segment.is_floating = is_floating};
	}
}

static int winner(unsigned int n)
{
	struct ip_addr vip = vip_of(n);

	return index_of(election_run(&vip, edge, EDGES).winner);
}

/* A VIP for which the hash prefers edge 0 to edge 1, and edge 1 to edge 2. */
static struct ip_addr ordered_vip(void)
{
	for (unsigned int n = 0;; n++) {
		reset(false);
		if (winner(n) != 0)
			continue;
		node[0].is_edge_drained = true;
		if (winner(n) == 1)
			return vip_of(n);
	}
}

static void describe(int i, const char *letters)
{
	for (const char *c = letters; *c; c++) {
		switch (*c) {
		case 'h':
			node[i].state = GOSSIP_HEADLESS;
			break;
		case 's':
			node[i].state = GOSSIP_SUSPECT;
			break;
		case 'x':
			node[i].state = GOSSIP_DEAD;
			break;
		case 'l':
			node[i].state = GOSSIP_LEFT;
			break;
		default:
			if (*c >= '1' && *c <= '9')
				edge[i].claim = (struct model_claim){(uint32_t)(*c - '0'), true};
		}
	}
	edge[i].claim.is_held &= !strchr(letters, 'r');
	edge[i].is_outdated = strchr(letters, 'o');
	edge[i].segment.is_paused = strchr(letters, 'p');
	edge[i].segment.rank = strchr(letters, 'b')   ? MODEL_RANK_BROKEN
			       : strchr(letters, 'c') ? MODEL_RANK_CUT
						      : MODEL_RANK_READY;
	node[i].is_edge_drained = strchr(letters, 'd');
	node[i].node.has_forwarder = !strchr(letters, 'e');
	node[i].node.vips.count = !strchr(letters, 'v');
}

static void test_election_by_state(void **state)
{
	/* A digit is the term of a claim, which r has released. h headless, o outdated, s suspect, x dead, l left, d drained, p paused,
	 * c cut, b broken, e empty maps, v another vip_prefix. */
	static const struct {
		const char *name, *edge[EDGES];
		bool is_floating;
		int holder, winner;
	} rows[] = {
		{"the hash decides", {"", "", ""}, false, NONE, 0},
		{"a returning edge takes its VIP back", {"1", "2", ""}, false, 1, 0},
		{"suspect", {"1s", "", ""}, false, NONE, 1},
		{"dead and left", {"1x", "l", ""}, false, NONE, 2},
		{"drained", {"1d", "", ""}, false, 0, 1},
		{"all drained", {"1d", "d", "d"}, false, 0, NONE},
		{"empty maps after a boot", {"1e", "", ""}, false, NONE, 1},
		{"another prefix", {"v", "", ""}, false, NONE, 1},
		{"a headless holder stays", {"1h", "", ""}, false, 0, 0},
		{"a headless standby takes nothing", {"1x", "h", ""}, false, NONE, 2},
		{"a headless edge has given way", {"1h", "2", ""}, false, 1, 1},
		{"also if its successor has released", {"1h", "2rd", ""}, false, NONE, 2},
		{"an outdated holder gives way", {"1ho", "", ""}, false, 0, 1},
		{"but not to a broken edge", {"1ho", "b", "x"}, false, 0, 0},
		{"a starting holder stays", {"1p", "", ""}, false, 0, 0},
		{"a starting standby waits", {"p", "1", ""}, false, 1, 1},
		{"rank before hash", {"1b", "c", ""}, false, 0, 2},
		{"the best of bad ranks", {"1b", "c", "b"}, false, 0, 1},
		{"equal terms after a partition", {"", "3", "3"}, false, 1, 0},
		{"floating: it does not move back", {"1", "", "2"}, true, 2, 2},
		{"floating: a suspect holder stays", {"", "", "1s"}, true, 2, 2},
		{"floating: a suspect standby waits", {"s", "", "1x"}, true, NONE, 1},
		{"floating: an outdated holder stays", {"", "", "1ho"}, true, 2, 2},
		{"floating: drained", {"", "", "1d"}, true, 2, 0},
		{"floating: broken", {"", "", "1b"}, true, 2, 0},
	};
	const struct ip_addr vip = ordered_vip();

	(void)state;
	for (size_t r = 0; r < sizeof(rows) / sizeof(rows[0]); r++) {
		reset(rows[r].is_floating);
		for (int i = 0; i < EDGES; i++)
			describe(i, rows[r].edge[i]);
		/* In every rotation, and mirrored: all six orders. */
		for (int order = 0; order < 2 * EDGES; order++) {
			struct election_edge mixed[EDGES];
			struct election got;

			for (int i = 0; i < EDGES; i++)
				mixed[i] = edge[(order + (order < EDGES ? i : EDGES - i)) % EDGES];
			got = election_run(&vip, mixed, EDGES);
			if (index_of(got.holder) != rows[r].holder ||
			    index_of(got.winner) != rows[r].winner)
				fail_msg("%s: holder %d, winner %d", rows[r].name,
					 index_of(got.holder), index_of(got.winner));
		}
	}
}

static void test_election_when_an_edge_fails_then_only_its_vips_move(void **state)
{
	size_t count[EDGES] = {0};

	(void)state;
	for (unsigned int n = 0; n < VIPS; n++) {
		int before;

		reset(false);
		before = winner(n);
		assert_in_range(before, 0, EDGES - 1);
		count[before]++;
		node[1].state = GOSSIP_DEAD;
		assert_int_equal(winner(n) == before, before != 1);
	}
	for (int i = 0; i < EDGES; i++)
		assert_in_range(count[i], VIPS / EDGES * 9 / 10, VIPS / EDGES * 11 / 10);
}

static void test_any_edge_may_take_a_released_vip_if_all_are_cut_off(void **state)
{
	static const struct {
		const char *edge[EDGES];
		bool may_take[EDGES];
	} rows[] = {
		{{"1rc", "c", "c"}, {true, true, true}},
		{{"1rc", "cd", "b"}, {true, false, false}},
		{{"1rc", "c", ""}, {false, false, true}},
		{{"1c", "c", "c"}, {true, false, false}},
		{{"c", "c", "c"}, {true, false, false}},
		{{"1r", "", ""}, {true, false, false}},
	};
	const struct ip_addr vip = ordered_vip();

	(void)state;
	for (size_t r = 0; r < sizeof(rows) / sizeof(rows[0]); r++) {
		struct election result;

		reset(false);
		for (int i = 0; i < EDGES; i++)
			describe(i, rows[r].edge[i]);
		result = election_run(&vip, edge, EDGES);
		for (int i = 0; i < EDGES; i++)
			if (election_may_take(&result, &vip, &edge[i]) != rows[r].may_take[i])
				fail_msg("row %zu, edge %d", r, i);
	}
}

static void test_next_term_outranks_dead_and_released_claims(void **state)
{
	struct ip_addr vip = vip_of(1);

	(void)state;
	reset(false);
	assert_int_equal(election_run(&vip, edge, EDGES).next_term, 1);
	describe(0, "2");
	describe(1, "7rx");
	assert_int_equal(election_run(&vip, edge, EDGES).next_term, 8);
	edge[1].claim.term = UINT32_MAX;
	assert_int_equal(election_run(&vip, edge, EDGES).next_term, UINT32_MAX);
}

static void test_records_have_these_bytes(void **state)
{
	static const uint8_t segment[] = "\x83\xa1n\xa3lan\xa1r\x01\xa1"
					 "f\x02";
	static const uint8_t claim[] = "\x82\xa1t\x05\xa1"
				       "f\x01";
	struct model_segment s;
	struct model_claim c;
	uint8_t buf[32];

	(void)state;
	assert_int_equal(model_segment_decode(segment, sizeof(segment) - 1, &s), 0);
	assert_string_equal(s.name, "lan");
	assert_true(s.rank == MODEL_RANK_CUT && s.is_paused && !s.is_floating);
	assert_int_equal(model_segment_encode(&s, buf, sizeof(buf)), sizeof(segment) - 1);
	assert_memory_equal(buf, segment, sizeof(segment) - 1);
	assert_int_equal(model_claim_decode(claim, sizeof(claim) - 1, &c), 0);
	assert_true(c.term == 5 && c.is_held);
	assert_int_equal(model_claim_encode(&c, buf, sizeof(buf)), sizeof(claim) - 1);
	assert_memory_equal(buf, claim, sizeof(claim) - 1);

	assert_int_equal(model_segment_decode((const uint8_t *)"\x81\xa1n\xa1!", 5, &s), -EBADMSG);
	assert_int_equal(model_segment_decode(segment, sizeof(segment) - 2, &s), -EBADMSG);
	assert_int_equal(model_claim_decode((const uint8_t *)"\x81\xa1t\x00", 4, &c), -EBADMSG);
	assert_int_equal(model_claim_decode(claim, sizeof(claim), &c), -EBADMSG);
}

/* The node record gains no key and no byte, so an older release reads it as before. */
static void test_node_record_when_it_has_a_segment_then_one_flag_differs(void **state)
{
	struct model_node n = {.name = "a", .region = "b", .is_edge = true}, read;
	uint8_t without[RECORD_VALUE_MAX], with[RECORD_VALUE_MAX];
	int len, differences = 0;

	(void)state;
	n.mesh_addr = vip_of(1);
	len = model_node_encode(&n, without, sizeof(without));
	n.has_segment = true;
	assert_int_equal(model_node_encode(&n, with, sizeof(with)), len);
	for (int i = 0; i < len; i++)
		differences += with[i] != without[i];
	assert_int_equal(differences, 1);
	assert_int_equal(model_node_decode(with, (size_t)len, &read), 0);
	assert_true(read.has_segment && read.is_edge);
}

/* From at_ms on, these facts hold. Letters: f floating addresses,
 * r it misses its rival, a it is alone, o it is the only edge, z it was frozen until now. */
struct moment {
	uint64_t at_ms;
	const char *letters;
	uint64_t lost_ms, received_ms;
	enum election_trust want;
};

static const struct story {
	const char *name;
	struct moment moment[6];
} stories[] = {
	{"a survivor, or an edge that boots alone",
	 {{100, "ra", 100, 0, ELECTION_LISTENING},
	  {102, "ra", 100, 102, ELECTION_SURE},
	  {90000, "ra", 100, 102, ELECTION_SURE}}},
	{"only a worker is lost", {{100, "", 100, 0, ELECTION_SURE}}},
	{"deaf, before it misses the workers",
	 {{100, "r", 100, 50, ELECTION_LISTENING},
	  {300, "r", 100, 50, ELECTION_DEAF},
	  {900000, "ra", 5000, 50, ELECTION_DEAF}}},
	{"deaf after its rival died",
	 {{100, "r", 100, 101, ELECTION_SURE}, {9000, "ra", 9000, 101, ELECTION_LISTENING}}},
	{"one probe is lost",
	 {{100, "ra", 100, 0, ELECTION_LISTENING},
	  {600, "ra", 100, 600, ELECTION_RETURNING},
	  {1600, "ra", 100, 600, ELECTION_SURE}}},
	{"the port opens after 30 s, and all peers answer",
	 {{100, "ra", 100, 0, ELECTION_LISTENING},
	  {30000, "ra", 100, 30000, ELECTION_RETURNING},
	  {33000, "", 0, 30000, ELECTION_SURE}}},
	{"a floating address also waits for the claims",
	 {{100, "fra", 100, 0, ELECTION_LISTENING},
	  {33000, "f", 0, 30000, ELECTION_RETURNING},
	  {35000, "f", 0, 30000, ELECTION_SURE}}},
	{"it returns, and hears only some peers",
	 {{100, "ra", 100, 0, ELECTION_LISTENING},
	  {30000, "ra", 100, 30000, ELECTION_RETURNING},
	  {31000, "", 100, 30000, ELECTION_RETURNING},
	  {39999, "", 100, 30000, ELECTION_RETURNING},
	  {40000, "", 100, 30000, ELECTION_SURE}}},
	{"it returns, and its peers are dead",
	 {{100, "ra", 100, 0, ELECTION_LISTENING},
	  {30000, "ra", 100, 30000, ELECTION_RETURNING},
	  {40000, "ra", 100, 30000, ELECTION_SURE}}},
	{"a mute edge is heard again",
	 {{100, "ra", 100, 101, ELECTION_SURE},
	  {30000, "r", 100, 101, ELECTION_RETURNING},
	  {32000, "r", 100, 101, ELECTION_SURE}}},
	{"it resumes with its old view",
	 {{100, "", 0, 0, ELECTION_SURE},
	  {60000, "z", 0, 0, ELECTION_RETURNING},
	  {62000, "", 0, 0, ELECTION_SURE}}},
	{"it resumes and suspects all peers",
	 {{100, "", 0, 0, ELECTION_SURE},
	  {60000, "zra", 60000, 0, ELECTION_DEAF},
	  {60002, "ra", 60000, 60002, ELECTION_RETURNING},
	  {70000, "ra", 60000, 60002, ELECTION_SURE}}},
	{"the only edge loses its worker",
	 {{100, "oa", 100, 0, ELECTION_SURE},
	  {9000, "o", 0, 0, ELECTION_SURE},
	  {60000, "oz", 0, 0, ELECTION_SURE}}},
};

static void play(const struct story *s)
{
	struct election_memory memory = {0};
	struct election_facts facts = {0};

	for (const struct moment *m = s->moment; m->at_ms; m++) {
		while (!strchr(m->letters, 'z') && memory.judged_ms + 1000 < m->at_ms)
			(void)election_trust_of(&memory, &facts, memory.judged_ms + 1000);
		facts = (struct election_facts){.is_floating = strchr(m->letters, 'f'),
						.has_rival = !strchr(m->letters, 'o'),
						.misses_rival = strchr(m->letters, 'r'),
						.is_alone = strchr(m->letters, 'a'),
						.lost_ms = m->lost_ms,
						.received_ms = m->received_ms};
		enum election_trust got = election_trust_of(&memory, &facts, m->at_ms);

		if (got != m->want)
			fail_msg("%s: at %d ms: got %d, want %d", s->name, (int)m->at_ms, got,
				 m->want);
	}
}

static void test_trust_by_history(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(stories) / sizeof(stories[0]); i++)
		play(&stories[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_election_by_state),
		cmocka_unit_test(test_trust_by_history),
		cmocka_unit_test(test_election_when_an_edge_fails_then_only_its_vips_move),
		cmocka_unit_test(test_any_edge_may_take_a_released_vip_if_all_are_cut_off),
		cmocka_unit_test(test_next_term_outranks_dead_and_released_claims),
		cmocka_unit_test(test_records_have_these_bytes),
		cmocka_unit_test(test_node_record_when_it_has_a_segment_then_one_flag_differs),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
