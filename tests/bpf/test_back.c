/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* An answer comes from the address that was asked, whatever happens in between: a random walk over questions, connections, silences,
 * floods and changed edges. One application on one port has five names: two VIPs and three addresses of the machine; or, in a
 * container, one VIP and its own.
 *
 * SEED=n begins at that walk, WALKS=n takes so many. What fails prints its seed.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/bpf_fixture.h"
#include "tests/lib/bpf_flows.h"

#define SYN 0x02
#define SYN_ACK 0x12
#define ACK 0x10
#define FIN_ACK 0x11

#define OWN_PORT 8080
#define SECOND "10.0.0.6"
#define MESH "10.99.0.1"
#define STEPS 120
#define TALKS 64

struct name {
	const char *addr;
	uint16_t port;
	uint32_t svc; /* 0: its own address */
};

/* Where the application is, and which hooks its packets pass. */
static const struct place {
	const char *own;
	struct name names[5];
	uint32_t names_count;
	enum bf_prog in, out;
} host = {"10.0.0.5",
	  {{"192.0.2.12", 80, BF_SVC_HOST4},
	   {"192.0.2.14", 80, BF_SVC_TWIN4},
	   {"10.0.0.5", OWN_PORT, 0},
	   {SECOND, OWN_PORT, 0},
	   {MESH, OWN_PORT, 0}},
	  5,
	  BF_UP_IN,
	  BF_UP_OUT},
  guest = {"172.17.0.2",
	   {{"192.0.2.13", 80, BF_SVC_BRIDGE4}, {"172.17.0.2", OWN_PORT, 0}},
	   2,
	   BF_BR_OUT,
	   BF_BR_IN};
static const char *const clients[] = {"198.51.100.7", "198.51.100.8", "203.0.113.9"};
static const uint16_t ports[] = {53, 123, 1812, 40000, 40001, 40002};

/* One conversation, as client and application know it. */
struct talk {
	uint32_t name, client;
	uint16_t port, app_port;
	uint8_t proto;
	bool is_lost; /* its entries were evicted: the application's word still comes from a VIP */
};

struct walk {
	struct bf *b;
	const struct place *at;
	uint64_t random;
	uint32_t seed, step;
	struct talk talk[TALKS];
	size_t talks;
	char text[160]; /* what is done */
};

static uint32_t dice(struct walk *w, uint32_t sides)
{
	w->random = w->random * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)(w->random >> 33) % sides;
}

static void wrong(const struct walk *w, const char *why, const struct bf_out *out)
{
	fail_msg("SEED=%u step %u, %s: %s; packet from %s:%u to %s:%u", w->seed, w->step, w->text,
		 why, out->seen.src, out->seen.sport, out->seen.dst, out->seen.dport);
}

/* Of every entry in a map; the time when it was used last. */
static bool age_fwd_cb(void *by_s, const void *key, void *value)
{
	(void)key;
	((struct dp_flow_fwd *)value)->seen_s -= *(uint32_t *)by_s;
	return true;
}

static bool age_rev_cb(void *by_s, const void *key, void *value)
{
	(void)key;
	((struct dp_flow_rev *)value)->seen_s -= *(uint32_t *)by_s;
	return true;
}

/* All flows were silent for so long. */
static void age_flows(struct bf *b, uint32_t by_s)
{
	for (int is_assured = 0; is_assured < 2; is_assured++) {
		bf_flow_each(b, is_assured, false, age_fwd_cb, &by_s);
		bf_flow_each(b, is_assured, true, age_rev_cb, &by_s);
	}
}

/* The bridge's hook behind a delivery: it is a VIP's packet, and stays as it is. */
static void pass_bridge(struct walk *w, const struct pkt_spec *sent, const struct bf_out *delivered)
{
	struct bf_in in = {.pkt = *sent};
	struct bf_out out;

	in.pkt.outer_src = in.pkt.outer_dst = NULL;
	in.pkt.gre_key = 0;
	in.pkt.dst = w->at->own;
	in.pkt.sport = delivered->seen.sport;
	in.pkt.dport = delivered->seen.dport;
	bf_run(w->b, w->at->in, &in, &out);
	if (out.seen.sport != delivered->seen.sport)
		wrong(w, "taken for a question to the guest itself", &out);
}

/* The address at which the application gets what is sent to this name. */
static const char *local_of(const struct walk *w, const struct name *n)
{
	return n->svc ? w->at->own : n->addr;
}

/* From the client; the port that the application sees. */
static uint16_t ask(struct walk *w, const struct talk *t, uint8_t tcp_flags, uint32_t ack)
{
	const struct name *n = &w->at->names[t->name];
	struct bf_in in = {.pkt = {.src = clients[t->client],
				   .dst = n->addr,
				   .sport = t->port,
				   .dport = n->port,
				   .l4_proto = t->proto,
				   .tcp_flags = tcp_flags,
				   .ack = ack,
				   .payload = tcp_flags & 3 ? 0 : 20}};
	struct bf_out out;

	if (n->svc) {
		in.pkt.outer_src = "10.99.0.2";
		in.pkt.outer_dst = "10.99.0.1";
		in.pkt.gre_key = DP_GRE_KEY(0, DP_TOKEN(n->svc, BF_USE));
	} else if (w->at == &guest) {
		age_flows(w->b, 5); /* a test run can't say that another hook has seen it */
	}
	bf_run(w->b, n->svc || !strcmp(n->addr, MESH) ? BF_MESH_IN : w->at->in, &in, &out);
	if (strcmp(out.seen.dst, local_of(w, n)) != 0 || out.seen.dport != OWN_PORT)
		wrong(w, "the application didn't get it", &out);
	if (strcmp(out.seen.src, clients[t->client]) != 0)
		wrong(w, "the application sees another client", &out);
	if (n->svc && w->at == &guest)
		pass_bridge(w, &in.pkt, &out);
	return out.seen.sport;
}

static void say(struct walk *w, const struct talk *t, uint8_t tcp_flags, uint32_t seq)
{
	const struct name *n = &w->at->names[t->name];
	struct bf_in in = {.pkt = {.src = local_of(w, n),
				   .dst = clients[t->client],
				   .sport = OWN_PORT,
				   .dport = t->app_port,
				   .l4_proto = t->proto,
				   .tcp_flags = tcp_flags,
				   .seq = seq,
				   .payload = 20}};
	struct bf_out out;

	bf_run(w->b, !strcmp(n->addr, MESH) ? BF_MESH_OUT : w->at->out, &in, &out);
	if (t->is_lost ? !strcmp(out.seen.src, w->at->own) : strcmp(out.seen.src, n->addr) != 0)
		wrong(w, "an answer from an address that was not asked", &out);
	if (!t->is_lost && (out.seen.sport != n->port || out.seen.dport != t->port))
		wrong(w, "an answer with other ports", &out);
}

/* Who the application takes for the same client port: the newest is meant. */
static void supersede(struct walk *w, const struct talk *t)
{
	for (size_t i = 0; i < w->talks; i++) {
		const struct talk *o = &w->talk[i];

		if (o->client == t->client && o->proto == t->proto &&
		    (o->app_port == t->app_port || (o->port == t->port && o->name == t->name)))
			w->talk[i--] = w->talk[--w->talks];
	}
}

static struct talk *pick(struct walk *w, uint8_t proto)
{
	for (uint32_t tries = 0; w->talks && tries < 8; tries++) {
		struct talk *t = &w->talk[dice(w, (uint32_t)w->talks)];

		if (t->proto == proto)
			return t;
	}
	return NULL;
}

static void begin(struct walk *w, uint8_t proto)
{
	struct talk t = {.name = dice(w, w->at->names_count),
			 .client = dice(w, 3),
			 .port = ports[dice(w, 6)],
			 .proto = proto};
	uint32_t isn = 1000 + dice(w, 1u << 30);

	if (w->talks == TALKS)
		return;
	snprintf(w->text, sizeof(w->text), "%s:%u asks %s by %s", clients[t.client], t.port,
		 w->at->names[t.name].addr, proto == IPPROTO_TCP ? "TCP" : "UDP");
	if (proto == IPPROTO_TCP) {
		/* No client opens a connection twice. */
		for (size_t i = 0; i < w->talks; i++)
			if (w->talk[i].proto == proto && w->talk[i].client == t.client &&
			    w->talk[i].port == t.port && w->talk[i].name == t.name)
				return;
		t.app_port = ask(w, &t, SYN, 0);
		supersede(w, &t);
		say(w, &t, SYN_ACK, isn);
		if (ask(w, &t, ACK, isn + 1) != t.app_port)
			fail_msg("SEED=%u step %u: another port behind the handshake", w->seed,
				 w->step);
	} else {
		t.app_port = ask(w, &t, 0, 0);
		supersede(w, &t);
		if (dice(w, 3))
			say(w, &t, 0, 0);
	}
	w->talk[w->talks++] = t;
}

static void go_on(struct walk *w, uint8_t proto)
{
	struct talk *t = pick(w, proto);

	if (!t)
		return;
	snprintf(w->text, sizeof(w->text), "%s to %s:%u by %s", w->at->names[t->name].addr,
		 clients[t->client], t->port, proto == IPPROTO_TCP ? "TCP" : "UDP");
	say(w, t, proto == IPPROTO_TCP ? ACK : 0, 5000);
	if (t->is_lost || proto != IPPROTO_TCP)
		return;
	if (ask(w, t, ACK, 5020) != t->app_port)
		fail_msg("SEED=%u step %u, %s: the application sees another port", w->seed, w->step,
			 w->text);
	if (dice(w, 4) == 0) {
		(void)ask(w, t, FIN_ACK, 5020);
		say(w, t, FIN_ACK, 5020);
		*t = w->talk[--w->talks];
	}
}

/* UDP for less than a day in all. */
static void silence(struct walk *w)
{
	uint32_t s = 1 + dice(w, dice(w, 2) ? 100 : 500);

	snprintf(w->text, sizeof(w->text), "%u s of silence", s);
	age_flows(w->b, s);
}

/* A flood of others takes the place of an answered question's entries. */
static void evict(struct walk *w)
{
	struct talk *t = pick(w, IPPROTO_UDP);
	struct dp_flow_rev_key key = {.bport_be = htons(OWN_PORT), .l4_proto = IPPROTO_UDP};
	struct dp_flow_fwd_key fwd = {.l4_proto = IPPROTO_UDP};

	if (!t || !w->at->names[t->name].svc || t->is_lost)
		return;
	snprintf(w->text, sizeof(w->text), "eviction of %s:%u", clients[t->client], t->port);
	say(w, t, 0, 0);
	bf_addr(clients[t->client], key.client);
	if (w->at == &guest)
		bf_addr(guest.own, key.local);
	key.cport_be = htons(t->app_port);
	if (bf_flow_del(w->b, false, true, &key))
		return; /* assured: no flood comes there */
	bf_addr(clients[t->client], fwd.client);
	bf_addr(w->at->names[t->name].addr, fwd.vip);
	fwd.cport_be = htons(t->port);
	fwd.vport_be = htons(w->at->names[t->name].port);
	(void)bf_flow_del(w->b, false, false, &fwd);
	t->is_lost = true;
}

/* What the application's host begins by itself stays its own. */
static void own(struct walk *w)
{
	uint32_t c = dice(w, 3);
	struct bf_in in = {.pkt = {.src = w->at->own,
				   .dst = clients[c],
				   .sport = OWN_PORT,
				   .dport = (uint16_t)(dice(w, 2) ? 162 : 514),
				   .l4_proto = dice(w, 2) ? IPPROTO_UDP : IPPROTO_TCP,
				   .tcp_flags = SYN,
				   .payload = 20}};
	struct bf_out out;

	snprintf(w->text, sizeof(w->text), "a question of its own to %s", clients[c]);
	bf_run(w->b, w->at->out, &in, &out);
	if (strcmp(out.seen.src, w->at->own) != 0)
		wrong(w, "the host's own question in a VIP's name", &out);
}

static void walk_all(void **state, const struct place *at)
{
	const char *seed = getenv("SEED"), *count = getenv("WALKS");
	uint32_t first = seed ? (uint32_t)strtoul(seed, NULL, 10) : 1;
	uint32_t walks = count ? (uint32_t)strtoul(count, NULL, 10) : 200;
	struct walk w = {.b = *state, .at = at};

	bf_need(w.b);
	for (w.seed = first; w.seed < first + walks; w.seed++) {
		bf_setup(state);
		bf_set_own(w.b, SECOND);
		bf_set_own(w.b, MESH);
		w.talks = 0;
		w.random = w.seed * 0x9e3779b97f4a7c15u + 1;
		for (w.step = 0; w.step < STEPS; w.step++) {
			uint8_t proto = dice(&w, 2) ? IPPROTO_TCP : IPPROTO_UDP;

			switch (dice(&w, 8)) {
			case 0:
				silence(&w);
				break;
			case 1:
				evict(&w);
				break;
			case 2:
				own(&w);
				break;
			case 3:
			case 4:
			case 5:
				begin(&w, proto);
				break;
			default:
				go_on(&w, proto);
			}
		}
	}
}

static void test_answer_when_anything_happens_then_from_who_was_asked(void **state)
{
	walk_all(state, &host);
}

static void test_answer_when_from_a_container_then_from_who_was_asked(void **state)
{
	walk_all(state, &guest);
}

static void test_question_when_no_vip_has_its_port_then_the_port_stays(void **state)
{
	struct walk w = {.b = *state, .at = &host, .text = "the machine's addresses from one port"};

	bf_need(w.b);
	bf_set_own(w.b, SECOND);
	bf_set_own(w.b, MESH);
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		struct talk t = {.port = 40001, .proto = is_tcp ? IPPROTO_TCP : IPPROTO_UDP};

		(void)ask(&w, &t, SYN, 0);
		t.port = 40000;
		for (t.name = 2; t.name < host.names_count; t.name++)
			assert_int_equal(ask(&w, &t, SYN, 0), t.port);
	}
}

static void test_connection_when_an_earlier_one_was_shifted_then_keeps_its_port(void **state)
{
	struct walk w = {.b = *state, .at = &host, .text = "the same ports again"};
	struct talk vip = {.port = 40000, .proto = IPPROTO_TCP}, first = vip, second = vip;

	bf_need(w.b);
	bf_set_own(w.b, SECOND);
	first.name = 2;
	second.name = 3;
	(void)ask(&w, &vip, SYN, 0);
	assert_int_not_equal(ask(&w, &first, SYN, 0), 40000);
	(void)ask(&w, &first, FIN_ACK, 1);
	age_flows(w.b, 100);
	assert_int_equal(ask(&w, &second, SYN, 0), 40000);
	assert_int_equal(ask(&w, &first, SYN, 0), 40000);
	assert_int_equal(ask(&w, &first, ACK, 1), 40000);
}

/* A resolver that asks one name of a server from all its ports, then the other: the first one's questions have their answers. */
static void test_answers_when_every_port_was_used_then_a_finished_one_gives_way(void **state)
{
	struct walk w = {.b = *state, .at = &host, .text = "another name from the same ports"};
	uint32_t port = 40000;

	bf_need(w.b);
	for (uint32_t i = 0; i < 3; i++) {
		bool is_answered = i != 1;
		struct bf_in in = {
			.pkt = {.src = clients[0],
				.dst = host.names[1].addr,
				.sport = (uint16_t)port,
				.dport = 80,
				.l4_proto = IPPROTO_UDP,
				.outer_src = "10.99.0.2",
				.outer_dst = "10.99.0.1",
				.gre_key = DP_GRE_KEY(0, DP_TOKEN(host.names[1].svc, BF_USE))}};
		struct bf_out out;

		bf_setup(state);
		/* Its own port, and those that a second flow would be given. */
		for (uint32_t try = 0; try < 5; try++) {
			struct talk t = {.proto = IPPROTO_UDP};

			t.port = (uint16_t)(try ? 1024 + (port * 31 + try * 7919) % 64512 : port);
			t.app_port = ask(&w, &t, 0, 0);
			if (is_answered)
				say(&w, &t, 0, 0);
		}
		bf_forget_reasons(w.b);
		bf_run(w.b, BF_MESH_IN, &in, &out);
		bf_expect_reason(w.b, is_answered ? DP_R_DELIVERED_HOST : DP_R_FLOW_PORT_CLASH,
				 "the other name");
	}
}

/* Ten times as many questions as the table holds, to two names in turn; each is answered behind some later ones. */
static void test_answers_when_the_table_is_full_then_waiting_questions_stay(void **state)
{
	enum { WAITING = DP_YOUNG_WAYS, QUESTIONS = 5 * BF_YOUNG_SETS * DP_YOUNG_WAYS };
	struct walk w = {.b = *state, .at = &host, .text = "an answer behind later questions"};

	bf_need(w.b);
	bf_setup(state);
	for (w.step = 0; w.step < QUESTIONS; w.step++) {
		struct talk *t = &w.talk[w.step % WAITING];

		if (w.step >= WAITING)
			say(&w, t, 0, 0);
		*t = (struct talk){.name = w.step % 2,
				   .port = (uint16_t)(1024 + w.step),
				   .proto = IPPROTO_UDP};
		t->app_port = ask(&w, t, 0, 0);
	}
	assert_int_equal(bf_flow_count(w.b, false, true), BF_YOUNG_SETS / 2 * DP_YOUNG_WAYS);
}

/* A port asks again at once, and only the reply entry of its first question was evicted; its key is free, or the other name's. */
static void test_answers_when_a_port_asks_again_then_its_way_back_is_made_anew(void **state)
{
	struct walk w = {.b = *state, .at = &host, .text = "the second question of a port"};

	bf_need(w.b);
	for (uint16_t other_port = 40000; other_port <= 40001; other_port++) {
		struct talk t = {.port = 40000, .proto = IPPROTO_UDP};
		struct talk other = {.name = 1, .port = other_port, .proto = IPPROTO_UDP};
		struct dp_flow_rev_key key = {.cport_be = htons(t.port),
					      .bport_be = htons(OWN_PORT),
					      .l4_proto = IPPROTO_UDP};

		bf_setup(state);
		t.app_port = ask(&w, &t, 0, 0);
		say(&w, &t, 0, 0);
		bf_addr(clients[0], key.client);
		assert_int_equal(bf_flow_del(w.b, false, true, &key), 0);
		other.app_port = ask(&w, &other, 0, 0);
		t.app_port = ask(&w, &t, 0, 0);
		say(&w, &t, 0, 0);
		say(&w, &other, 0, 0);
	}
}

/* ---- Who is believed to be real? */

static void test_tcp_when_client_repeats_the_number_then_assured(void **state)
{
	static const struct {
		const char *name;
		uint32_t ack;
		size_t assured;
	} rows[] = {{"the right one", 70001, 1},
		    {"the SYN-ACK's own", 70000, 0},
		    {"a guess", 12345, 0},
		    {"none", 0, 0}};
	struct walk w = {.b = *state, .at = &host};

	bf_need(w.b);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct talk t = {.port = 40000, .proto = IPPROTO_TCP};

		bf_setup(state);
		snprintf(w.text, sizeof(w.text), "%s", rows[i].name);
		t.app_port = ask(&w, &t, SYN, 0);
		say(&w, &t, SYN_ACK, 70000);
		(void)ask(&w, &t, ACK, rows[i].ack);
		if (bf_flow_count(w.b, true, false) != rows[i].assured ||
		    bf_flow_count(w.b, true, true) != rows[i].assured)
			fail_msg("%s: assured or not, wrongly", rows[i].name);
	}
}

int main(void)
{
#define T(f) cmocka_unit_test_setup(f, bf_setup)
	const struct CMUnitTest tests[] = {
		T(test_tcp_when_client_repeats_the_number_then_assured),
		T(test_answers_when_every_port_was_used_then_a_finished_one_gives_way),
		T(test_answers_when_the_table_is_full_then_waiting_questions_stay),
		T(test_answers_when_a_port_asks_again_then_its_way_back_is_made_anew),
		T(test_question_when_no_vip_has_its_port_then_the_port_stays),
		T(test_connection_when_an_earlier_one_was_shifted_then_keeps_its_port),
		T(test_answer_when_anything_happens_then_from_who_was_asked),
		T(test_answer_when_from_a_container_then_from_who_was_asked),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
