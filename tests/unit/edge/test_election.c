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
		node[0].is_drained = true;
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
	node[i].is_drained = strchr(letters, 'd');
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_election_by_state),
		cmocka_unit_test(test_election_when_an_edge_fails_then_only_its_vips_move),
		cmocka_unit_test(test_next_term_outranks_dead_and_released_claims),
		cmocka_unit_test(test_records_have_these_bytes),
		cmocka_unit_test(test_node_record_when_it_has_a_segment_then_one_flag_differs),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
