/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What a worker's packets tell of its backends: the pulse, refusals in the ring, and what must not be taken for one. */
#include <netinet/in.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "bpf/abi/dp_transit_abi.h"
#include "edge/maps/cpu_pulses.h"
#include "tests/lib/bpf_fixture.h"
#include "tests/lib/bpf_flows.h"
#include "tests/lib/bpf_icmp.h"

#define FIN 0x01u
#define SYN 0x02u
#define RST 0x04u
#define PSH 0x08u
#define ACK 0x10u

static const struct way {
	enum bf_prog hook;
	int family;
	uint32_t svc;
	const char *vip;
	uint16_t port;
	const char *backend;
	uint16_t bport;
} ways[] = {
	{BF_UP_OUT, 4, BF_SVC_HOST4, "192.0.2.12", 80, "10.0.0.5", 8080},
	{BF_UP_OUT, 6, BF_SVC_HOST6, "2001:db8::12", 80, "2001:db8:1::5", 8080},
	{BF_MESH_OUT, 4, BF_SVC_HOSTRANGE4, "192.0.2.12", 6200, "10.0.0.5", 7200},
	{BF_MESH_OUT, 6, BF_SVC_HOSTRANGE6, "2001:db8::12", 6200, "2001:db8:1::5", 7200},
	{BF_BR_IN, 4, BF_SVC_BRIDGE4, "192.0.2.13", 80, "172.17.0.2", 8080},
	{BF_BR_IN, 6, BF_SVC_BRIDGE6, "2001:db8::13", 80, "fd17::2", 8080},
};
#define WAYS (sizeof(ways) / sizeof(*ways))

static struct dp_signal got[16];
static size_t got_count;

static int on_signal(void *arg, void *data, size_t len)
{
	(void)arg;
	assert_int_equal(len, sizeof(struct dp_signal));
	if (got_count < 16)
		memcpy(&got[got_count], data, len);
	got_count++;
	return 0;
}

/* What the ring holds now, in `got`. */
static size_t signals(struct bf *b)
{
	struct ring_buffer *ring = ring_buffer__new(bf_map(b, "dp_signal"), on_signal, NULL, NULL);

	assert_non_null(ring);
	got_count = 0;
	assert_true(ring_buffer__consume(ring) >= 0);
	ring_buffer__free(ring);
	return got_count;
}

/* Nothing has been asked, and the ring is empty. */
static void forget(struct bf *b)
{
	const struct dp_pulse none = {0};

	(void)signals(b);
	for (size_t i = 0; i < WAYS; i++) {
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_pulse"), &ways[i].svc, &none, 0),
				 0);
	}
}

static const char *client_of(const struct way *w)
{
	return w->family == 4 ? BF_CLIENT4 : BF_CLIENT6;
}

static struct pkt_spec asked(const struct way *w, uint8_t proto)
{
	return (struct pkt_spec){.src = client_of(w),
				 .dst = w->vip,
				 .sport = 40000,
				 .dport = w->port,
				 .l4_proto = proto,
				 .tcp_flags = proto == IPPROTO_TCP ? SYN : 0,
				 .payload = proto == IPPROTO_TCP ? 0 : 20,
				 .outer_src = "10.99.0.2",
				 .outer_dst = "10.99.0.1",
				 .gre_key = DP_GRE_KEY(0, DP_TOKEN(w->svc, BF_USE))};
}

static void send_in(struct bf *b, const struct pkt_spec *p)
{
	struct bf_in in = {.pkt = *p};
	struct bf_out out;

	bf_run(b, BF_MESH_IN, &in, &out);
	assert_int_not_equal(out.retval, 2);
	bf_forget_reasons(b);
}

static void request(struct bf *b, const struct way *w, uint8_t proto)
{
	struct pkt_spec p = asked(w, proto);

	send_in(b, &p);
}

static void reply(struct bf *b, const struct way *w, uint8_t proto, uint8_t flags, uint32_t seq,
		  uint32_t ingress_ifindex)
{
	struct bf_in in = {.pkt = {.src = w->backend,
				   .dst = client_of(w),
				   .sport = w->bport,
				   .dport = 40000,
				   .l4_proto = proto,
				   .tcp_flags = flags,
				   .seq = seq,
				   .payload = flags & PSH ? 1 : 0,
				   .ack = 1},
			   .ingress_ifindex = ingress_ifindex};
	struct bf_out out;

	bf_run(b, w->hook, &in, &out);
	bf_forget_reasons(b);
}

/* The error that `from` makes of the packet that the backend got. */
static void refuse(struct bf *b, const struct way *w, enum bf_prog hook, const char *from,
		   uint8_t proto, uint8_t type, uint8_t code, uint32_t ingress_ifindex)
{
	struct pkt_spec quote = {.src = client_of(w),
				 .dst = w->backend,
				 .sport = 40000,
				 .dport = w->bport,
				 .l4_proto = proto,
				 .payload = 20};
	struct icmp_spec i = {.type = type, .code = code, .quote = &quote};
	struct bf_in in = {.pkt = {.src = from, .dst = client_of(w)},
			   .ingress_ifindex = ingress_ifindex};
	uint8_t msg[PKT_MAX];
	struct bf_out out;

	icmp_fill(&in.pkt, &i, msg);
	bf_run(b, hook, &in, &out);
	bf_forget_reasons(b);
}

static void port_unreachable(struct bf *b, const struct way *w, uint8_t proto)
{
	refuse(b, w, w->hook, w->backend, proto, w->family == 4 ? 3 : 1, w->family == 4 ? 3 : 4, 0);
}

static void expect_one(struct bf *b, const struct way *w, uint8_t kind, uint8_t proto)
{
	if (signals(b) != 1)
		fail_msg("%s: %zu signals, want 1", w->vip, got_count);
	assert_int_equal(got[0].slot, w->svc);
	assert_int_equal(got[0].use_count, BF_USE);
	assert_int_equal(got[0].kind, kind);
	assert_int_equal(got[0].l4_proto, proto);
	assert_int_equal(ntohs(got[0].port_be), w->bport);
	assert_true(got[0].time_ns > 0);
	assert_true(bf_pulse(b, w->svc).outcomes.refused > got[0].held);
}

/* ---- pulse */

static void test_outcomes_when_packets_repeat_then_a_flow_counts_once(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS * 2; i++) {
		const struct way *w = &ways[i / 2];
		uint8_t proto = i & 1 ? IPPROTO_TCP : IPPROTO_UDP;
		unsigned timed = 0;
		struct dp_pulse p;

		forget(b);
		request(b, w, proto);
		request(b, w, proto);
		assert_int_equal(bf_pulse(b, w->svc).outcomes.answered, 0);
		reply(b, w, proto, SYN | ACK, 77, 0);
		reply(b, w, proto, SYN | ACK, 77, 0);
		p = bf_pulse(b, w->svc);
		assert_int_equal(p.outcomes.flows, 1);
		assert_int_equal(p.outcomes.answered, 1);
		assert_int_equal(p.signs[0][DP_SIGN_ACCEPTED], 1);
		/* A SYN-ACK comes from the kernel, and not from the application. */
		for (size_t k = 0; k < DP_REPLY_BUCKETS; k++)
			timed += p.outcomes.replies[k];
		assert_int_equal(timed, proto == IPPROTO_UDP);
		assert_int_equal(p.signs[0][DP_SIGN_REPLY] != 0, proto == IPPROTO_UDP);
		assert_int_equal(signals(b), 0);
	}
}

static void test_outcomes_when_the_handshake_completes_then_confirmed(void **state)
{
	struct pkt_spec p = asked(ways, IPPROTO_TCP);
	struct bf *b = *state;

	bf_need(b);
	forget(b);
	send_in(b, &p);
	reply(b, ways, IPPROTO_TCP, SYN | ACK, 77, 0);
	p.tcp_flags = ACK;
	p.ack = 78;
	send_in(b, &p);
	assert_int_equal(bf_pulse(b, ways->svc).signs[0][DP_SIGN_REQUEST], 0);
	p.payload = 1;
	send_in(b, &p);
	assert_int_equal(bf_pulse(b, ways->svc).signs[0][DP_SIGN_REQUEST], 1);
	assert_int_equal(bf_pulse(b, ways->svc).outcomes.confirmed, 1);
	/* A close without data serves no client. */
	reply(b, ways, IPPROTO_TCP, FIN | ACK, 78, 0);
	assert_int_equal(bf_pulse(b, ways->svc).signs[0][DP_SIGN_CLOSED], 1);
	assert_int_equal(bf_pulse(b, ways->svc).signs[0][DP_SIGN_REPLY], 0);
	assert_int_equal(bf_pulse(b, ways->svc).served[DP_SAMPLE_TCP].at, 0);
}

static void set_load_flag(struct bf *b, uint32_t svc_idx, bool is_on)
{
	struct dp_svc svc;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_svc"), &svc_idx, &svc), 0);
	svc.flags = is_on ? svc.flags | DP_SVC_LOAD : svc.flags & ~DP_SVC_LOAD;
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_svc"), &svc_idx, &svc, 0), 0);
}

/* Every stopwatch has waited for a second. The clients differ only in their addresses. */
static void test_stopwatches_when_balanced_by_load_then_long_polls_lose_some(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (unsigned is_on = 0; is_on < 2; is_on++) {
		unsigned lost = 0;

		set_load_flag(b, ways->svc, is_on);
		for (unsigned i = 0; i < DP_STOPWATCHES; i++) {
			struct pkt_spec p = asked(ways, IPPROTO_UDP);
			struct dp_stopwatch poll = {.tag = 2};
			struct dp_pulse held = {0};
			struct timespec now;
			char client[32];

			clock_gettime(CLOCK_MONOTONIC, &now);
			poll.start_us = (uint32_t)((now.tv_sec - 1) * 1000000 + now.tv_nsec / 1000);
			for (unsigned k = 0; k < DP_STOPWATCHES; k++)
				held.stopwatch[k] = poll;
			assert_int_equal(
				bpf_map_update_elem(bf_map(b, "dp_pulse"), &ways->svc, &held, 0),
				0);
			snprintf(client, sizeof(client), "203.0.113.%u", 64 + 64 * is_on + i);
			p.src = client;
			send_in(b, &p);
			for (unsigned k = 0; k < DP_STOPWATCHES; k++)
				lost += bf_pulse(b, ways->svc).stopwatch[k].tag != poll.tag;
		}
		assert_int_equal(lost, is_on ? DP_BRIEF_STOPWATCHES : 0);
	}
	set_load_flag(b, ways->svc, false);
}

static void test_requests_when_balanced_by_load_then_only_the_first_counts(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < 4 * WAYS; i++) {
		const struct way *w = &ways[i / 4];
		uint8_t proto = i & 1 ? IPPROTO_UDP : IPPROTO_TCP;
		struct pkt_spec p = asked(w, proto);
		bool is_on = !(i & 2);

		forget(b);
		set_load_flag(b, w->svc, is_on);
		send_in(b, &p);
		if (proto == IPPROTO_TCP) {
			reply(b, w, proto, SYN | ACK, 77, 0);
			p.tcp_flags = ACK;
			p.ack = 78;
			send_in(b, &p);
			assert_int_equal(bf_pulse(b, w->svc).requests.taken, 0);
			reply(b, w, proto, ACK, 78, 0);
			assert_int_equal(bf_pulse(b, w->svc).requests.taken, is_on);
		}
		assert_int_equal(bf_pulse(b, w->svc).requests.served, 0);
		reply(b, w, proto, ACK | PSH, 78, 0);
		reply(b, w, proto, ACK | PSH, 79, 0);
		assert_int_equal(bf_pulse(b, w->svc).requests.taken, is_on);
		assert_int_equal(bf_pulse(b, w->svc).requests.served, is_on);
	}
}

static void expect_tallies(struct bf *b, const struct way *w, const char *after,
			   struct dp_tallies want)
{
	struct dp_tallies is = bf_pulse(b, w->svc).tallies[0];

	for (size_t i = 0; i <= DP_TALLY_SERVED; i++)
		if (is.count[i] != want.count[i])
			fail_msg("%s, after %s: tally %zu is %u, want %u", w->vip, after, i,
				 is.count[i], want.count[i]);
}
#define TALLIES(asked, quiet, served) ((struct dp_tallies){.count = {asked, quiet, served}})

static void test_tallies_when_a_flow_advances_then_each_step_counts_once(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < 2 * WAYS; i++) {
		const struct way *w = &ways[i / 2];
		struct pkt_spec p = asked(w, IPPROTO_TCP);
		bool greets = i & 1;

		bf_setup(state);
		forget(b);
		send_in(b, &p);
		send_in(b, &p);
		expect_tallies(b, w, "two SYNs", TALLIES(2, 0, 0));
		reply(b, w, IPPROTO_TCP, SYN | ACK, 77, 0);
		send_in(b, &p);
		expect_tallies(b, w, "a SYN-ACK and a third SYN", TALLIES(1, 0, 0));
		p.tcp_flags = ACK;
		p.ack = 78;
		p.payload = !greets;
		send_in(b, &p);
		expect_tallies(b, w, "the handshake", TALLIES(1, 1, 0));
		reply(b, w, IPPROTO_TCP, SYN | ACK, 77, 0);
		expect_tallies(b, w, "a repeated SYN-ACK", TALLIES(1, 1, 0));
		assert_int_equal(bf_pulse(b, w->svc).signs[0][DP_SIGN_ACCEPTED], 2);
		for (int k = 0; k < 2; k++)
			reply(b, w, IPPROTO_TCP, ACK | PSH, 78, 0);
		expect_tallies(b, w, "two replies", TALLIES(2, 0, 1));
		assert_int_equal(bf_pulse(b, w->svc).signs[0][DP_SIGN_GREETED], greets);
		for (int k = 0; k < 2; k++) {
			request(b, w, IPPROTO_UDP);
			reply(b, w, IPPROTO_UDP, 0, 0, 0);
		}
		expect_tallies(b, w, "a UDP flow", TALLIES(3, 0, 2));
	}
}

static bool age_by_2_s(void *arg, const void *key, void *value)
{
	(void)arg;
	(void)key;
	((struct dp_flow_rev *)value)->seen_s -= 2;
	return true;
}

static void test_tallies_when_a_request_ends_without_a_reply_then_abandoned(void **state)
{
	static const struct {
		/* The client's request, wait, FIN, ACK and RST; the backend's ACK, FIN, RST and data. */
		const char *steps;
		uint16_t abandoned, failed, missed, served;
	} rows[] = {
		{"qA", 0, 0, 0, 0},	   /* a long poll */
		{"qAwfAA", 1, 1, 0, 0},	   /* the client gives up */
		{"qAF", 1, 0, 0, 0},	   /* the application closes */
		{"qR", 1, 1, 0, 0},	   /* it closes without reading */
		{"qfAwD", 0, 0, 0, 1},	   /* a half-close */
		{"qDfAF", 0, 0, 0, 1},	   /* a served request */
		{"fAF", 0, 0, 0, 0},	   /* a port scanner */
		{"qAwfAF", 1, 0, 0, 0},	   /* a one-way service */
		{"qAfR", 1, 0, 0, 0},	   /* one that closes with a reset */
		{"qAwR", 1, 0, 0, 0},	   /* an idle timeout */
		{"qAwfADDFr", 1, 1, 1, 0}, /* the reply comes too late */
		{"qAwfADFaa", 0, 1, 1, 1}, /* a late half-close */
	};
	static const uint8_t flags[] = {
		['q'] = ACK, ['a'] = ACK,	['f'] = FIN | ACK, ['r'] = RST,
		['A'] = ACK, ['F'] = FIN | ACK, ['R'] = RST,	   ['D'] = ACK | PSH};
	struct dp_tallies is;
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS * sizeof(rows) / sizeof(*rows); i++) {
		const struct way *w = &ways[i % WAYS];
		struct pkt_spec p = asked(w, IPPROTO_TCP);

		bf_setup(state);
		forget(b);
		send_in(b, &p);
		reply(b, w, IPPROTO_TCP, SYN | ACK, 77, 0);
		p.tcp_flags = ACK;
		p.ack = 78;
		send_in(b, &p);
		for (const char *step = rows[i / WAYS].steps; *step; step++) {
			p.tcp_flags = flags[(size_t)*step];
			p.payload = *step == 'q';
			if (*step == 'w')
				bf_flow_each(b, true, true, age_by_2_s, NULL);
			else if (*step >= 'a')
				send_in(b, &p);
			else
				reply(b, w, IPPROTO_TCP, flags[(size_t)*step], 78, 0);
		}
		assert_int_equal(bf_pulse(b, w->svc).tallies[0].count[DP_TALLY_ACCEPTED], 1);
		is = bf_pulse(b, w->svc).tallies[0];
		if (is.count[DP_TALLY_ABANDONED] != rows[i / WAYS].abandoned ||
		    is.count[DP_TALLY_FAILED] != rows[i / WAYS].failed ||
		    is.count[DP_TALLY_MISSED] != rows[i / WAYS].missed ||
		    is.count[DP_TALLY_SERVED] != rows[i / WAYS].served)
			fail_msg("%s: wrong count after %s", w->vip, rows[i / WAYS].steps);
	}
}

/* Has a handshake been marked as tried since the last call? */
static bool take_handshake_try(struct bf *b)
{
	static struct dp_transit marks;
	uint32_t zero = 0, tried = 0;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_transit"), &zero, &marks), 0);
	for (size_t i = 0; i < DP_MASKS; i++)
		tried |= marks.handshake[i].tried;
	memset(marks.handshake, 0, sizeof(marks.handshake));
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_transit"), &zero, &marks, 0), 0);
	return tried != 0;
}

static void test_handshake_when_a_known_client_repeats_its_syn_then_tried_again(void **state)
{
	struct bf_in syn_ack = {.pkt = {.src = ways[4].backend,
					.dst = "203.0.113.201",
					.sport = ways[4].bport,
					.dport = 40000,
					.l4_proto = IPPROTO_TCP,
					.tcp_flags = SYN | ACK,
					.seq = 77}};
	struct pkt_spec other = asked(&ways[4], IPPROTO_TCP);
	struct bf_out out;
	struct bf *b = *state;

	test_outcomes_when_the_handshake_completes_then_confirmed(state);
	(void)take_handshake_try(b);
	for (int i = 0; i < 2; i++)
		request(b, &ways[4], IPPROTO_TCP);
	assert_false(take_handshake_try(b));
	for (int i = 0; i < 2; i++) {
		reply(b, &ways[4], IPPROTO_TCP, SYN | ACK, 77, 0);
		assert_int_equal(take_handshake_try(b), i == 0);
	}
	request(b, &ways[4], IPPROTO_TCP);
	assert_true(take_handshake_try(b));
	/* Another client's handshake shows that the fault is this client's own. */
	other.src = syn_ack.pkt.dst;
	send_in(b, &other);
	bf_run(b, ways[4].hook, &syn_ack, &out);
	other.tcp_flags = ACK;
	other.ack = 78;
	send_in(b, &other);
	request(b, &ways[4], IPPROTO_TCP);
	assert_false(take_handshake_try(b));
}

static void test_signs_when_there_are_several_ports_then_each_has_its_own(void **state)
{
	static const uint16_t range_lo[] = {7201, 7200, 7000, 7300, 7100, 7000};
	static const uint16_t range_hi[] = {7299, 7200, 7199, 7399, 7299, 7099};
	const struct way *w = &ways[2];
	struct dp_local l = bf_local(w->svc);
	struct bf *b = *state;

	bf_need(b);
	forget(b);
	l.tcp_ranges = 3;
	l.range_count = 6;
	memcpy(l.range_lo, range_lo, sizeof(range_lo));
	memcpy(l.range_hi, range_hi, sizeof(range_hi));
	bf_set_local(b, w->svc, &l);
	request(b, w, IPPROTO_TCP);
	request(b, w, IPPROTO_UDP);
	for (size_t i = 0; i < DP_RANGES_MAX; i++)
		assert_int_equal(bf_pulse(b, w->svc).signs[i][DP_SIGN_OPENED], i == 1 || i == 4);
}

/* ---- resets */

static void test_reset_when_it_answers_a_syn_then_signal(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS; i++) {
		forget(b);
		request(b, &ways[i], IPPROTO_TCP);
		reply(b, &ways[i], IPPROTO_TCP, RST | ACK, 0, 0);
		expect_one(b, &ways[i], DP_SIGNAL_RESET, IPPROTO_TCP);
	}
}

static void test_reset_when_not_of_a_closed_port_then_none(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS; i++) {
		const struct way *w = &ways[i];

		forget(b);
		request(b, w, IPPROTO_TCP);
		/* What a stray ACK gets; what a connection's end looks like; a FIN. */
		reply(b, w, IPPROTO_TCP, RST, 0, 0);
		reply(b, w, IPPROTO_TCP, RST | ACK, 4711, 0);
		reply(b, w, IPPROTO_TCP, FIN | ACK, 0, 0);
		assert_int_equal(signals(b), 0);
		/* Forwarded by this machine; a bridge's own hook matches the address instead. */
		forget(b);
		reply(b, w, IPPROTO_TCP, RST | ACK, 0, 1);
		assert_int_equal(signals(b), w->hook == BF_BR_IN);
	}
}

/* ---- ICMP */

static void test_icmp_when_port_unreachable_then_signal(void **state)
{
	static const uint8_t protos[] = {IPPROTO_UDP, IPPROTO_TCP};
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS * 2; i++) {
		const struct way *w = &ways[i / 2];
		uint8_t proto = protos[i & 1];

		forget(b);
		request(b, w, proto);
		port_unreachable(b, w, proto);
		expect_one(b, w, DP_SIGNAL_PORT, proto);
	}
}

static void test_refusal_when_forwarded_from_a_node_port_then_signal(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (const struct way *w = ways; w->hook != BF_BR_IN; w++) {
		uint8_t type = w->family == 4 ? 3 : 1, code = w->family == 4 ? 3 : 4;
		const char *stranger = w->family == 4 ? "172.17.0.3" : "fd17::3";
		struct dp_local l = bf_local(w->svc);

		l.is_node_port = 1;
		bf_set_local(b, w->svc, &l);
		forget(b);
		request(b, w, IPPROTO_TCP);
		reply(b, w, IPPROTO_TCP, RST | ACK, 0, 1);
		expect_one(b, w, DP_SIGNAL_RESET, IPPROTO_TCP);
		forget(b);
		request(b, w, IPPROTO_UDP);
		refuse(b, w, w->hook, stranger, IPPROTO_UDP, type, code, 1);
		assert_int_equal(signals(b), 0);
		refuse(b, w, w->hook, w->backend, IPPROTO_UDP, type, code, 1);
		expect_one(b, w, DP_SIGNAL_PORT, IPPROTO_UDP);
	}
}

/* The machine itself has no way to its container. */
static void test_icmp_when_the_host_has_no_way_then_signal(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS; i++) {
		const struct way *w = &ways[i];
		bool is_v4 = w->family == 4;

		forget(b);
		request(b, w, IPPROTO_UDP);
		refuse(b, w, BF_UP_OUT, is_v4 ? "10.0.0.1" : "2001:db8:1::1", IPPROTO_UDP,
		       is_v4 ? 3 : 1, is_v4 ? 1 : 3, 0);
		expect_one(b, w, DP_SIGNAL_HOST, IPPROTO_UDP);
		bf_setup(state);
	}
}

static void test_icmp_when_anybody_could_have_made_it_then_none(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS; i++) {
		const struct way *w = &ways[i];
		uint8_t type = w->family == 4 ? 3 : 1, code = w->family == 4 ? 3 : 4;
		const char *neighbour = w->family == 4 ? "172.17.0.3" : "fd17::3";
		struct way stranger = *w;

		/* About no flow of ours. */
		forget(b);
		port_unreachable(b, w, IPPROTO_UDP);
		assert_int_equal(signals(b), 0);
		request(b, w, IPPROTO_UDP);
		/* By another container on the bridge; forwarded, from wherever. */
		if (w->hook == BF_BR_IN)
			refuse(b, w, w->hook, neighbour, IPPROTO_UDP, type, code, 0);
		else
			refuse(b, w, w->hook, w->backend, IPPROTO_UDP, type, code, 1);
		assert_int_equal(signals(b), 0);
		/* A filter's refusal, a redirect, too big; another client's flow. */
		refuse(b, w, w->hook, w->backend, IPPROTO_UDP, type, w->family == 4 ? 13 : 1, 0);
		refuse(b, w, w->hook, w->backend, IPPROTO_UDP, w->family == 4 ? 11 : 3, 0, 0);
		stranger.bport++;
		refuse(b, &stranger, w->hook, w->backend, IPPROTO_UDP, type, code, 0);
		/* Another address behind the same ports. */
		stranger = *w;
		stranger.backend = neighbour;
		refuse(b, &stranger, w->hook, neighbour, IPPROTO_UDP, type, code, 0);
		assert_int_equal(signals(b), 0);
		/* From outside, to the VIP, about a packet that the client sent: no worker's hook. */
		port_unreachable(b, w, IPPROTO_UDP);
		expect_one(b, w, DP_SIGNAL_PORT, IPPROTO_UDP);
	}
}

/* A client's error comes in through the tunnel and goes to the backend: it says nothing about it. */
static void test_icmp_when_from_the_client_then_none(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS; i++) {
		const struct way *w = &ways[i];
		struct pkt_spec quote = {.src = w->vip,
					 .dst = client_of(w),
					 .sport = w->port,
					 .dport = 40000,
					 .l4_proto = IPPROTO_UDP,
					 .payload = 20};
		struct icmp_spec icmp = {.type = w->family == 4 ? 3 : 1,
					 .code = w->family == 4 ? 3 : 4,
					 .quote = &quote};
		struct bf_in in = {.pkt = {.src = client_of(w), .dst = w->vip}};
		uint8_t msg[PKT_MAX];
		struct bf_out out;

		forget(b);
		request(b, w, IPPROTO_UDP);
		icmp_fill(&in.pkt, &icmp, msg);
		in.pkt.outer_src = "10.99.0.2";
		in.pkt.outer_dst = "10.99.0.1";
		in.pkt.gre_key = DP_GRE_KEY(0, DP_TOKEN(w->svc, BF_USE));
		bf_run(b, BF_MESH_IN, &in, &out);
		bf_expect_reason(b, DP_R_ICMP_DELIVERED, w->vip);
		assert_int_equal(signals(b), 0);
	}
}

/* ---- the counts of each CPU */

/* Begins a UDP flow on each of two CPUs, if there are two. Returns the number of flows. */
static uint32_t request_on_cpus(struct bf *b, const struct way *w)
{
	static uint16_t port = 50000;
	struct pkt_spec p = asked(w, IPPROTO_UDP);
	cpu_set_t allowed, one;
	uint32_t count = 0;

	assert_int_equal(sched_getaffinity(0, sizeof(allowed), &allowed), 0);
	for (size_t cpu = 0; cpu < CPU_SETSIZE && count < 2; cpu++) {
		if (!CPU_ISSET(cpu, &allowed))
			continue;
		CPU_ZERO(&one);
		CPU_SET(cpu, &one);
		assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
		p.sport = port++;
		send_in(b, &p);
		count++;
	}
	assert_int_equal(sched_setaffinity(0, sizeof(allowed), &allowed), 0);
	return count;
}

static void expect_flows(struct bf *b, struct cpu_pulses *cpus, uint32_t slot, uint32_t all,
			 uint32_t shared)
{
	struct dp_pulse p;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_pulse"), &slot, &p), 0);
	assert_int_equal(p.outcomes.flows, shared);
	cpu_pulses_add(cpus, slot, &p);
	assert_int_equal(p.outcomes.flows, all);
	assert_int_equal(p.signs[0][DP_SIGN_OPENED], all);
	assert_int_equal(p.tallies[0].count[DP_TALLY_ASKED], all);
}

static void test_counts_when_two_backends_want_one_entry_then_both_are_exact(void **state)
{
	struct bf *b = *state;
	struct way other = ways[0];
	struct dp_local l = bf_local(other.svc);
	struct cpu_pulses cpus;
	uint32_t n;

	bf_need(b);
	forget(b);
	assert_int_equal(cpu_pulses_open(bf_map(b, "dp_cpu_pulse"), &cpus), 0);
	other.svc += DP_CPU_PULSES;
	bf_set_local(b, other.svc, &l);
	n = request_on_cpus(b, ways);
	request_on_cpus(b, &other);
	expect_flows(b, &cpus, ways->svc, n, 0);
	expect_flows(b, &cpus, other.svc, n, n);
	l.live = 0;
	bf_set_local(b, ways->svc, &l);
	request_on_cpus(b, &other);
	expect_flows(b, &cpus, other.svc, 2 * n, n);
	expect_flows(b, &cpus, ways->svc, n, 0);
	cpu_pulses_close(&cpus);
	bf_set_local(b, other.svc, &l);
}

/* ---- limits */

static void test_signals_when_many_then_one_and_a_count(void **state)
{
	struct bf *b = *state;
	const struct way *w = &ways[0];
	struct dp_pulse p;

	bf_need(b);
	forget(b);
	request(b, w, IPPROTO_UDP);
	for (int i = 0; i < 5; i++)
		port_unreachable(b, w, IPPROTO_UDP);
	p = bf_pulse(b, w->svc);
	/* On a machine that stood still between two of them there may be more. */
	assert_int_equal(signals(b) + p.held, 5);
	assert_true(got_count >= 1 && got_count < 5);
	assert_int_equal(p.lost, 0);
	assert_true(p.due_ns > got[0].time_ns);
	p.due_ns = 0;
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_pulse"), &w->svc, &p, 0), 0);
	port_unreachable(b, w, IPPROTO_UDP);
	expect_one(b, w, DP_SIGNAL_PORT, IPPROTO_UDP);
	assert_int_equal(got[0].held, p.held);
}

static void test_signals_when_the_ring_is_full_then_counted(void **state)
{
	struct bf *b = *state;
	const struct way *w = &ways[0];
	struct dp_pulse p = {0};

	bf_need(b);
	forget(b);
	request(b, w, IPPROTO_UDP);
	for (unsigned i = 0; i < DP_SIGNAL_RING / sizeof(struct dp_signal) && !p.lost; i++) {
		p = bf_pulse(b, w->svc);
		p.due_ns = 0;
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_pulse"), &w->svc, &p, 0), 0);
		port_unreachable(b, w, IPPROTO_UDP);
	}
	assert_true(bf_pulse(b, w->svc).lost >= 1);
	assert_true(signals(b) > 1000); /* and empties it */
}

/* A backend that was taken off rests in its slot: what its last packets tell is nobody's business. */
static void test_signals_when_the_slot_rests_then_none(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t i = 0; i < WAYS; i++) {
		const struct way *w = &ways[i];
		struct dp_local l = bf_local(w->svc);

		forget(b);
		request(b, w, IPPROTO_TCP);
		l.live = 0;
		bf_set_local(b, w->svc, &l);
		reply(b, w, IPPROTO_TCP, RST | ACK, 0, 0);
		assert_int_equal(signals(b), 0);
		bf_setup(state);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_outcomes_when_packets_repeat_then_a_flow_counts_once,
				       bf_setup),
		cmocka_unit_test_setup(test_outcomes_when_the_handshake_completes_then_confirmed,
				       bf_setup),
		cmocka_unit_test_setup(
			test_signs_when_there_are_several_ports_then_each_has_its_own, bf_setup),
		cmocka_unit_test_setup(
			test_handshake_when_a_known_client_repeats_its_syn_then_tried_again,
			bf_setup),
		cmocka_unit_test_setup(
			test_requests_when_balanced_by_load_then_only_the_first_counts, bf_setup),
		cmocka_unit_test_setup(
			test_stopwatches_when_balanced_by_load_then_long_polls_lose_some, bf_setup),
		cmocka_unit_test_setup(test_tallies_when_a_flow_advances_then_each_step_counts_once,
				       bf_setup),
		cmocka_unit_test_setup(
			test_tallies_when_a_request_ends_without_a_reply_then_abandoned, bf_setup),
		cmocka_unit_test_setup(test_reset_when_it_answers_a_syn_then_signal, bf_setup),
		cmocka_unit_test_setup(test_reset_when_not_of_a_closed_port_then_none, bf_setup),
		cmocka_unit_test_setup(test_icmp_when_port_unreachable_then_signal, bf_setup),
		cmocka_unit_test_setup(test_refusal_when_forwarded_from_a_node_port_then_signal,
				       bf_setup),
		cmocka_unit_test_setup(test_icmp_when_the_host_has_no_way_then_signal, bf_setup),
		cmocka_unit_test_setup(test_icmp_when_anybody_could_have_made_it_then_none,
				       bf_setup),
		cmocka_unit_test_setup(test_icmp_when_from_the_client_then_none, bf_setup),
		cmocka_unit_test_setup(
			test_counts_when_two_backends_want_one_entry_then_both_are_exact, bf_setup),
		cmocka_unit_test_setup(test_signals_when_many_then_one_and_a_count, bf_setup),
		cmocka_unit_test_setup(test_signals_when_the_ring_is_full_then_counted, bf_setup),
		cmocka_unit_test_setup(test_signals_when_the_slot_rests_then_none, bf_setup),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
