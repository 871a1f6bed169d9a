/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Join tokens, and the decisions of the join service. */
#include <setjmp.h>
#include <sodium.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/mesh/admission.h"

/* Written by a release without checksums. */
#define OLD_TOKEN                                                                                  \
	"edge-AdQNf3ucEb1lJ_S1dBFGMGYbHcnqGbse6XCmr12PXkhyAAAAAAAAAAAAAP__wAACAf0AAAAAAAAAAAAAAAA" \
	"AAAHKbB8KAOOLZBNjHGkKZmrxpf1m9IR4l8S32tpI2IzgHz7EOkb9AAAAAAAAAP__"                        \
	"AAEAAgADAAAAAHc1lABlZGdl"
#define OLD_FILE                                                                                   \
	"edge invites 1\n"                                                                         \
	"invite CQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQk= fd00::ffff:1:2:3 100 5000\n"          \
	"invite CgoKCgoKCgoKCgoKCgoKCgoKCgoKCgoKCgoKCgoKCgo= fd00::ffff:1:2:4 1 5000\n"            \
	"joining CwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCws= fd00::b 192.0.2.11:51820 1500\n"
#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
#define ADDR(n)                                                                                    \
	{                                                                                          \
		.b = { 0xfd, [15] = (n) }                                                          \
	}
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static const struct admission_node nodes[] = {
	{.id = {{1}}, .name = "up", .wg_pub = {1}, .endpoint = ADDR(1), .endpoint_port = 1},
	{.id = {{2}},
	 .name = "dead",
	 .state = GOSSIP_DEAD,
	 .endpoint = ADDR(2),
	 .endpoint_port = 1},
	{.id = {{3}}, .name = "left", .state = GOSSIP_LEFT},
	{.id = {{4}}, .name = "removed", .state = GOSSIP_DEAD, .is_removed = true},
	{.id = {{5}}, .name = "vanished", .state = GOSSIP_DEAD, .is_ephemeral = true},
	{.id = {{6}}, .name = "far", .state = GOSSIP_ALIVE, .far_region_sum = 77},
	{.id = {{16}}, .name = "far-dead", .state = GOSSIP_DEAD, .far_region_sum = 78},
	{.id = {{17}}, .name = "far-worker", .is_ephemeral = true, .far_region_sum = 79},
	{.id = {{18}},
	 .name = "far-vanished",
	 .state = GOSSIP_DEAD,
	 .is_ephemeral = true,
	 .far_region_sum = 80},
};
static struct admission admission;
static struct admission_mesh mesh;
static struct mesh_answer answer;

static bool node_at(size_t i, struct admission_node *ret_node, void *arg)
{
	(void)arg;
	if (i < COUNT(nodes))
		*ret_node = nodes[i];
	return i < COUNT(nodes);
}

static void read_file(char *text)
{
	FILE *f = fmemopen(text, strlen(text), "r");

	admission = (struct admission){0};
	assert_true(admission_read(&admission, f));
	fclose(f);
}

static void restart(void)
{
	char text[4096] = "";
	FILE *f = fmemopen(text, sizeof(text), "w");

	admission_write(&admission, f);
	fclose(f);
	read_file(text);
}

/* Token 0 has 100 uses, and token 1 has one. */
static int setup(void **state)
{
	char text[] = OLD_FILE;

	(void)state;
	mesh = (struct admission_mesh){
		.cluster = "edge", .addr = ADDR(1), .now_s = 1000, .node_at = node_at};
	read_file(text);
	return 0;
}

/* Through the encoding in both directions. */
static enum mesh_refusal request(size_t token, struct mesh_question q)
{
	uint8_t msg[MESH_DATAGRAM];

	if (!q.endpoint_port) {
		q.endpoint = (struct ip_addr)ADDR(q.wg_pub[0]);
		q.endpoint_port = 51820;
	}
	mesh_question_write(&q, msg);
	assert_int_equal(mesh_question_read(msg, sizeof(msg), &q), 0);
	admission_decide(&admission, &mesh, &admission.token[token], &q, &answer);
	memset(answer.key, 0x55, sizeof(answer.key));
	mesh_answer_write(&answer, msg);
	assert_int_equal(mesh_answer_read(msg, sizeof(msg), &answer), 0);
	assert_int_equal(sodium_is_zero(answer.key, sizeof(answer.key)), answer.refusal != 0);
	return answer.refusal;
}

static void test_token_when_from_an_older_release_then_read(void **state)
{
	char text[MESH_TOKEN_TEXT];
	struct mesh_token t;

	(void)state;
	assert_int_equal(mesh_token_read(" " OLD_TOKEN "\r\n", &t, NULL), 0);
	assert_string_equal(t.cluster, "edge");
	assert_string_equal(ip_text(&t.guest, text), "fd00::ffff:1:2:3");
	mesh_token_write(&t, text);
	assert_string_equal(text, OLD_TOKEN);
}

static void test_token_when_it_gets_a_checksum_then_layout_and_key_stay(void **state)
{
	uint8_t before[MESH_KEY_BYTES], after[MESH_KEY_BYTES];
	char text[MESH_TOKEN_TEXT];
	struct mesh_token t;

	(void)state;
	assert_int_equal(mesh_token_read(OLD_TOKEN, &t, NULL), 0);
	mesh_key_pub(t.secret, before);
	mesh_token_finish(&t);
	mesh_key_pub(t.secret, after);
	assert_memory_equal(before, after, sizeof(before));
	mesh_token_write(&t, text);
	assert_int_equal(strlen(text), strlen(OLD_TOKEN));
	assert_memory_equal(text, OLD_TOKEN, 90);
}

static void refuses_damage(struct ip_addr inviter)
{
	char good[MESH_TOKEN_TEXT], bad[MESH_TOKEN_TEXT + 1];
	struct mesh_token t;
	struct err e;

	assert_int_equal(mesh_token_read(OLD_TOKEN, &t, NULL), 0);
	t.inviter.addr = inviter;
	mesh_token_finish(&t);
	mesh_token_write(&t, good);
	assert_int_equal(mesh_token_read(good, &t, NULL), 0);
	assert_true(mesh_addr_is_reserved(&t.guest) && ip_is_v4(&t.guest) == ip_is_v4(&inviter));
	for (int at = 0; good[at]; at++) {
		snprintf(bad, sizeof(bad), "%.*s", at, good);
		assert_true(mesh_token_read(bad, &t, &e) < 0);
		snprintf(bad, sizeof(bad), "%.*s%s", at, good, good + at + 1);
		assert_true(mesh_token_read(bad, &t, &e) < 0);
		for (const char *c = BASE64; *c; c++) {
			memcpy(bad, good, sizeof(good));
			bad[at] = *c;
			assert_int_equal(mesh_token_read(bad, &t, &e) == 0, *c == good[at]);
		}
	}
}

static void test_token_when_truncated_or_altered_then_refused(void **state)
{
	(void)state;
	refuses_damage((struct ip_addr)ADDR(1));
	refuses_damage(mesh_addr_of(&MESH_IPV4_RANGE, nodes[0].wg_pub));
}

/* A key that differs from `key` and yields the same IPv4 address. */
static struct mesh_question twin_of(const uint8_t key[MESH_KEY_BYTES])
{
	struct ip_addr taken = mesh_addr_of(&MESH_IPV4_RANGE, key), addr = {0};
	struct mesh_question q = {.name = "twin", .wg_pub = {[31] = 1}};

	while (!ip_equal(&addr, &taken)) {
		sodium_increment(q.wg_pub, sizeof(q.wg_pub));
		addr = mesh_addr_of(&MESH_IPV4_RANGE, q.wg_pub);
		assert_false(mesh_addr_is_reserved(&addr));
	}
	return q;
}

static bool one_node_at(size_t i, struct admission_node *ret_node, void *arg)
{
	*ret_node = *(const struct admission_node *)arg;
	return i == 0;
}

static void test_request_when_its_ipv4_address_is_taken_then_refused(void **state)
{
	const uint8_t own[MESH_KEY_BYTES] = {20};
	struct admission_node other = {.id = {{1}}, .name = "other", .wg_pub = {21}};
	struct mesh_question first = {.name = "first", .wg_pub = {22}};

	(void)state;
	other.addr = mesh_addr_of(&MESH_IPV4_RANGE, other.wg_pub);
	mesh.addr = mesh_addr_of(&MESH_IPV4_RANGE, own);
	mesh.node_at = one_node_at;
	mesh.arg = &other;
	assert_int_equal(request(0, first), MESH_ADMITTED);
	assert_true(ip_is_v4(&answer.addr) && mesh_addr_can_invite(&answer.addr));
	restart();
	assert_int_equal(request(0, twin_of(own)), MESH_KEY_UNFIT);
	assert_int_equal(request(0, twin_of(other.wg_pub)), MESH_KEY_UNFIT);
	assert_int_equal(request(0, twin_of(first.wg_pub)), MESH_KEY_UNFIT);
}

static void test_request_when_it_conflicts_then_refused_and_no_use_is_taken(void **state)
{
	static const struct {
		struct mesh_question q;
		enum mesh_refusal want;
		const char *other;
	} rows[] = {
		{{.name = "new", .cluster = "edge"}, MESH_ADMITTED, ""},
		{{.name = ""}, MESH_ADMITTED, ""}, /* an older edgectl */
		{{.name = "new", .cluster = "e"}, MESH_OTHER_CLUSTER, ""},
		{{.name = "up"}, MESH_NAME_TAKEN, "up"},
		{{.name = "dead"}, MESH_NAME_OF_DOWN_NODE, "dead"},
		{{.name = "left"}, MESH_NAME_OF_DOWN_NODE, "left"},
		{{.name = "left", .id = {{3}}}, MESH_ADMITTED, ""},
		{{.name = "up", .id = {{3}}}, MESH_NAME_TAKEN, "up"},
		{{.name = "removed"}, MESH_ADMITTED, ""},
		{{.name = "new", .id = {{4}}}, MESH_ADMITTED, ""},
		{{.name = "new", .id = {{1}}}, MESH_ID_RUNNING, "up"},
		{{.wg_pub = {1}}, MESH_KEY_UNFIT, "up"},
		{{.endpoint = ADDR(1), .endpoint_port = 1}, MESH_ADMITTED, ""},
		{{.endpoint = ADDR(1), .endpoint_port = 1, .is_endpoint_explicit = true},
		 MESH_ENDPOINT_TAKEN,
		 "up"},
		{{.endpoint = ADDR(2), .endpoint_port = 1, .is_endpoint_explicit = true},
		 MESH_ADMITTED,
		 ""},
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		struct mesh_question q = rows[i].q;

		setup(state);
		q.wg_pub[0] = q.wg_pub[0] ? q.wg_pub[0] : 20;
		if (request(0, q) != rows[i].want)
			fail_msg("row %zu: got %d, want %d", i, answer.refusal, rows[i].want);
		assert_string_equal(answer.other, rows[i].other);
		assert_int_equal(admission.token[0].left, rows[i].want ? 100 : 99);
		assert_int_equal(admission.joining_count, rows[i].want ? 1 : 2);
	}
}

static void test_name_when_another_machine_is_joining_with_it_then_refused(void **state)
{
	struct mesh_question q = {
		.wg_pub = {20}, .name = "new", .endpoint = ADDR(20), .endpoint_port = 1};

	(void)state;
	assert_int_equal(request(0, q), MESH_ADMITTED);
	restart();
	assert_int_equal(request(0, (struct mesh_question){.wg_pub = {21}, .name = "new"}),
			 MESH_NAME_JOINING);
	q.wg_pub[0]++; /* the first machine tries again with a new key */
	assert_int_equal(request(0, q), MESH_ADMITTED);
}

static void test_token_when_used_up_then_only_a_retransmission_gets_the_key(void **state)
{
	struct mesh_question first = {.wg_pub = {20}, .nonce = {1}}, other = {.wg_pub = {21}};
	struct ip_addr addr = admission.token[1].addr;

	(void)state;
	assert_int_equal(request(1, first), MESH_ADMITTED);
	assert_int_equal(request(0, other), MESH_ADMITTED);
	restart();
	assert_int_equal(request(1, first), MESH_ADMITTED);
	assert_int_equal(request(1, other), MESH_USED_UP);
	assert_int_equal(request(1, (struct mesh_question){.wg_pub = {20}}), MESH_USED_UP);
	assert_int_equal(request(0, first), MESH_KEY_UNFIT);
	assert_non_null(admission_token_at(&admission, &addr, 1000 + ADMISSION_SPENT_S - 1));
	assert_null(admission_token_at(&admission, &addr, 1000 + ADMISSION_SPENT_S));
}

static void test_joining_when_full_then_busy_until_one_becomes_a_node(void **state)
{
	struct mesh_question q = {.wg_pub = {20}};

	(void)state;
	for (; admission.joining_count < ADMISSION_JOINING_MAX; q.wg_pub[0]++)
		assert_int_equal(request(0, q), MESH_ADMITTED);
	assert_int_equal(request(0, q), MESH_BUSY);
	assert_false(admission_expire(&admission, &mesh));
	memcpy(admission.joining[5].peer.wg_pub, nodes[0].wg_pub, MESH_KEY_BYTES);
	assert_true(admission_expire(&admission, &mesh));
	assert_int_equal(request(0, q), MESH_ADMITTED);
	mesh.now_s = 5000;
	assert_true(admission_expire(&admission, &mesh));
	assert_int_equal(admission.token_count + admission.joining_count, 0);
}

static void test_token_when_it_has_a_name_then_read_only_if_intact(void **state)
{
	char text[MESH_TOKEN_TEXT];
	struct mesh_token t, read;

	(void)state;
	assert_int_equal(mesh_token_read(OLD_TOKEN, &t, NULL), 0);
	memset(t.inviter.endpoint_name, 'a', ENDPOINT_NAME_MAX - 1);
	t.inviter.endpoint_name[50] = '.';
	t.is_reverse = true;
	mesh_token_finish(&t);
	mesh_token_write(&t, text);
	assert_int_equal(mesh_token_read(text, &read, NULL), 0);
	assert_string_equal(read.inviter.endpoint_name, t.inviter.endpoint_name);
	assert_true(read.is_reverse);
	for (size_t i = 0; text[i]; i++) {
		char was = text[i];

		for (size_t k = 0; k < sizeof(BASE64); k++) { /* the NUL truncates it */
			text[i] = BASE64[k];
			assert_int_equal(!mesh_token_read(text, &read, NULL), text[i] == was);
		}
		text[i] = was;
	}
}

static void test_token_when_for_a_fleet_then_all_inviters_are_read_and_summed(void **state)
{
	char text[MESH_TOKEN_TEXT];
	struct mesh_token t, read;

	(void)state;
	assert_int_equal(mesh_token_read(OLD_TOKEN, &t, NULL), 0);
	memset(t.inviter.endpoint_name, 'a', ENDPOINT_NAME_MAX - 1);
	t.inviter.endpoint_name[50] = '.';
	for (t.is_fleet = true; t.other_count < COUNT(t.other); t.other_count++) {
		t.other[t.other_count] = t.inviter;
		t.other[t.other_count].addr.b[15] = (uint8_t)(100 + t.other_count);
	}
	mesh_token_finish(&t);
	mesh_token_write(&t, text);
	assert_int_equal(mesh_token_read(text, &read, NULL), 0);
	assert_int_equal(read.other_count, MODEL_INVITERS_MAX - 1);
	assert_memory_equal(read.other, t.other, sizeof(t.other));
	assert_true(mesh_token_names(&read, &(struct ip_addr)ADDR(106)));
	assert_false(mesh_token_names(&read, &(struct ip_addr)ADDR(107)));
	for (size_t i = 0; text[i]; i++) {
		char was = text[i];

		text[i] = was == 'A' ? 'B' : 'A';
		assert_true(mesh_token_read(text, &read, NULL) < 0);
		text[i] = 0;
		assert_true(mesh_token_read(text, &read, NULL) < 0);
		text[i] = was;
	}
}

static void test_return_when_asked_then_only_the_own_address_in_the_mesh(void **state)
{
	struct mesh_question q = {.wg_pub = {20}, .id = {{9}}, .former_addr = ADDR(77)};
	uint32_t left = admission.token[0].left;

	(void)state;
	assert_int_equal(request(0, q), MESH_ADMITTED);
	assert_true(ip_equal(&answer.addr, &q.former_addr));
	q.is_behind_nat = true; /* another attempt replaces the first */
	assert_int_equal(request(0, q), MESH_ADMITTED);
	assert_int_equal(admission.token[0].left, left);
	q.wg_pub[0]++;
	assert_int_equal(request(0, q), MESH_KEY_UNFIT);
	q.former_addr.b[3] = 1;
	assert_int_equal(request(0, q), MESH_OTHER_CLUSTER);
	q = (struct mesh_question){.wg_pub = {30}, .id = {{4}}, .former_addr = ADDR(78)};
	assert_int_equal(request(0, q), MESH_REMOVED);
}

static void test_name_when_an_ephemeral_node_has_vanished_then_free(void **state)
{
	(void)state;
	assert_int_equal(request(0, (struct mesh_question){.wg_pub = {20}, .name = "vanished"}),
			 MESH_ADMITTED);
}

static void test_return_when_the_successor_is_down_then_refused(void **state)
{
	struct mesh_question q = {
		.wg_pub = {20}, .id = {{9}}, .name = "vanished", .former_addr = ADDR(77)};

	(void)state;
	assert_int_equal(request(0, q), MESH_NAME_OF_DOWN_NODE);
	q.id.b[0] = 5; /* the successor itself */
	assert_int_equal(request(0, q), MESH_ADMITTED);
}

static void test_region_when_it_has_nodes_elsewhere_then_refused(void **state)
{
	static const struct {
		struct mesh_question q;
		const char *other; /* "" = admitted */
	} rows[] = {
		{{.region_sum = 77}, "far"},
		{{.region_sum = 78}, "far-dead"},
		{{.region_sum = 78, .name = "far-dead", .is_replacing = true}, ""},
		{{.region_sum = 78, .id = {{16}}}, ""},
		{{.region_sum = 79}, "far-worker"},
		{{.region_sum = 80}, ""},
		{{.region_sum = 81}, ""},
	};

	for (size_t i = 0; i < 2 * COUNT(rows); i++) {
		struct mesh_question q = rows[i / 2].q;
		const char *other = rows[i / 2].other;

		setup(state);
		mesh.has_summaries = true;
		admission.token[0].is_fleet = i % 2;
		q.wg_pub[0] = 20;
		assert_int_equal(request(0, q), other[0] ? MESH_OTHER_REGION : MESH_ADMITTED);
		if (other[0])
			assert_string_equal(answer.other, other);
	}
}

static void test_region_when_its_first_node_is_joining_then_refused(void **state)
{
	struct mesh_question one = {.wg_pub = {20}, .name = "one", .region_sum = 81};
	struct mesh_question two = {.wg_pub = {21}, .name = "two", .region_sum = 81};

	(void)state;
	mesh.has_summaries = true;
	assert_int_equal(request(0, one), MESH_ADMITTED);
	assert_int_equal(request(1, two), MESH_OTHER_REGION);
	assert_string_equal(answer.other, "one");
	mesh.region_sum = 81;
	assert_int_equal(request(1, two), MESH_ADMITTED); /* the token still has its one use */
}

static void test_replace_when_the_node_runs_then_refused(void **state)
{
	struct mesh_question q = {.wg_pub = {20}, .name = "up", .is_replacing = true};

	(void)state;
	assert_int_equal(request(0, q), MESH_NAME_TAKEN);
	memcpy(q.name, "dead", sizeof("dead"));
	assert_int_equal(request(0, q), MESH_ADMITTED);
}

static void test_token_when_reverse_then_its_endpoint_survives_a_restart(void **state)
{
	(void)state;
	admission.token[1].endpoint = (struct ip_addr)ADDR(7);
	admission.token[1].endpoint_port = 9;
	restart();
	assert_int_equal(admission.token[0].endpoint_port, 0);
	assert_int_equal(admission.token[1].endpoint_port, 9);
	assert_int_equal(admission.token[1].endpoint.b[15], 7);
}

static void test_endpoint_when_mistyped_then_not_taken_for_a_name(void **state)
{
	static const char *const bad[] = {"",	      "non",	 "192.0.2",   "192.0.2.256",
					  "0.0.0.0",  "a..test", "-a.test",   "a b.test",
					  "a.test:0", "a.test:", "[::1",      ".",
					  "a.test..", "none.",	 "192.0.2.1."};
	struct endpoint p;

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++)
		assert_int_not_equal(endpoint_parse(bad[i], 1, &p), 0);
	assert_int_not_equal(endpoint_parse("a.test", 0, &p), 0);
	assert_int_equal(endpoint_parse("a.test:7", 1, &p), 0);
	assert_string_equal(p.name, "a.test");
	assert_int_equal(p.port, 7);
	assert_int_equal(endpoint_parse("b.test.:8", 1, &p), 0);
	assert_string_equal(p.name, "b.test");
	assert_int_equal(p.port, 8);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup(name, setup)
	const struct CMUnitTest tests[] = {
		T(test_token_when_from_an_older_release_then_read),
		T(test_token_when_it_gets_a_checksum_then_layout_and_key_stay),
		T(test_token_when_truncated_or_altered_then_refused),
		T(test_request_when_it_conflicts_then_refused_and_no_use_is_taken),
		T(test_request_when_its_ipv4_address_is_taken_then_refused),
		T(test_name_when_another_machine_is_joining_with_it_then_refused),
		T(test_token_when_used_up_then_only_a_retransmission_gets_the_key),
		T(test_token_when_it_has_a_name_then_read_only_if_intact),
		T(test_token_when_for_a_fleet_then_all_inviters_are_read_and_summed),
		T(test_return_when_asked_then_only_the_own_address_in_the_mesh),
		T(test_name_when_an_ephemeral_node_has_vanished_then_free),
		T(test_return_when_the_successor_is_down_then_refused),
		T(test_region_when_it_has_nodes_elsewhere_then_refused),
		T(test_region_when_its_first_node_is_joining_then_refused),
		T(test_replace_when_the_node_runs_then_refused),
		T(test_token_when_reverse_then_its_endpoint_survives_a_restart),
		T(test_endpoint_when_mistyped_then_not_taken_for_a_name),
		T(test_joining_when_full_then_busy_until_one_becomes_a_node),
	};

	return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
