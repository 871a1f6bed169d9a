/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What doesn't fit into the mesh: told to the client, carried, or dropped; segment sizes lowered so that TCP never gets there.
 * The mesh is bare of link headers here, as WireGuard is, except where a test says otherwise. */
#include <stdlib.h>

#include "tests/bpf/far_cells.h"

static void set_mtu(struct bf *b, uint16_t mtu)
{
	struct dp_host h = bf_host();

	h.mesh_mtu = mtu;
	bf_set_host(b, &h);
}

static void expect_too_big(struct bf *b, const struct bf_in *in, int family, uint32_t mtu,
			   const char *where)
{
	expect_error(b, in, DP_R_TOO_BIG_SENT, family == 4 ? 3 : 2, family == 4 ? 4 : 0, mtu,
		     where);
}

static void test_packet_when_too_big_then_client_is_told(void **state)
{
	static const uint32_t over[] = {1, 2, 3, 80};
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 2 * 4; n++) {
		const struct far *f = &fars[n % FARS];
		uint8_t proto = protos[n / FARS % 2];
		struct bf_in in = packet(f, proto, fits(f));
		struct bf_out out;

		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_FORWARDED, "just fits");
		if (f->outer == 4)
			assert_true(out.seen.outer_df);
		in = packet(f, proto, fits(f) + over[n / FARS / 2]);
		expect_too_big(b, &in, f->family, fits(f), f->vip);
	}
}

static void test_packet_when_too_big_with_options_then_quoted_with_them(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 2 * 8; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in = packet(f, protos[n / FARS % 2], 1440);

		in.pkt.ip_options = (uint8_t)(n / FARS / 2 + 1);
		in.pkt.dest_options = (uint8_t)(n / FARS / 2 / 2 + 1);
		if (n % 3)
			in.pkt.mss = 1460;
		in.pkt.mss_nops = (uint8_t)(n % 3);
		expect_too_big(b, &in, f->family, fits(f), f->vip);
		if (n % 32 == 31)
			setup(state);
	}
}

static void test_packet_when_it_may_exceed_then_carried(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 2 * 2; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in = packet(f, protos[n / FARS % 2], 1500);
		bool is_flag = n / FARS / 2;
		struct bf_out out;

		if (!is_flag && f->family == 6)
			continue; /* no router may cut those */
		setup(state);
		in.pkt.is_df = is_flag;
		set_svc_flags(b, f->svc, is_flag ? DP_SVC_CARRY : 0);
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_FORWARDED, f->vip);
		assert_false(out.seen.outer_df);
		assert_int_equal(out.len, 14 + 1500 + (f->outer == 4 ? 28 : 48));
		assert_string_equal(out.seen.src, in.pkt.src);
	}
}

/* DTLS with a large certificate, RADIUS, a log line: nobody sends them again in pieces. */
static void test_datagram_when_too_big_and_no_quic_then_carried(void **state)
{
	static uint8_t dtls[PKT_MAX] = {22, 0xfe, 0xfd};
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 3; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in = packet(f, IPPROTO_UDP, 1500);
		struct bf_out out;
		struct dp_svc svc;

		setup(state);
		if (n / FARS) /* on the port of a QUIC service, too */
			in.pkt.data = dtls;
		if (n / FARS != 1) {
			assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_svc"), &f->svc, &svc),
					 0);
			svc.flags = 0;
			assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_svc"), &f->svc, &svc, 0),
					 0);
		}
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_FORWARDED, f->vip);
		assert_false(out.seen.outer_df);
		assert_int_equal(out.len, 14 + 1500 + (f->outer == 4 ? 28 : 48));
	}
}

/* A row that has changed hands costs a sequence word; the client isn't told of those 4 bytes. */
static void test_packet_when_only_the_sequence_word_exceeds_then_carried(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS; n++) {
		const struct far *f = &fars[n];
		struct bf_in in = packet(f, IPPROTO_UDP, fits(f));
		struct bf_out out;

		for (uint32_t i = 0; i < 251; i++) {
			uint32_t row = bf_row_of(f->svc) + i;
			struct dp_row r = {.owner = f->svc, .prev = fars[n ^ 2].svc};

			assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_rows"), &row, &r, 0), 0);
		}
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_FORWARDED, f->vip);
		assert_int_equal(out.seen.gre_flags, 0x3000);
		assert_int_equal(out.len, 14 + BF_MTU + 4);
		assert_false(out.seen.outer_df);
		in = packet(f, IPPROTO_UDP, fits(f) + 1);
		expect_too_big(b, &in, f->family, fits(f), f->vip);
	}
}

static void test_icmp_error_when_too_big_then_carried(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS; n++) {
		const struct far *f = &fars[n];
		struct pkt_spec quote = packet(f, IPPROTO_UDP, 1400).pkt;
		struct bf_in in = {.pkt = {.src = f->family == 4 ? "203.0.113.9" : "2001:db8:f::9",
					   .dst = f->vip,
					   .is_df = true}};
		struct icmp_spec i = {.type = f->family == 4 ? 3 : 1, .code = 1, .quote = &quote};
		uint8_t msg[PKT_MAX];
		struct bf_out out;

		quote.dst = quote.src;
		quote.src = f->vip;
		quote.dport = quote.sport;
		quote.sport = f->port;
		icmp_fill(&in.pkt, &i, msg);
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_FORWARDED, f->vip);
	}
}

/* A mesh so narrow that IPv6's minimum doesn't fit: that is carried, and nobody is asked for less. */
static void test_ipv6_when_mesh_is_narrow_then_its_minimum_is_carried(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS; n++) {
		const struct far *f = &fars[n];
		struct bf_in in = packet(f, IPPROTO_UDP, 1280);
		struct bf_out out;

		setup(state);
		set_mtu(b, 1300);
		if (f->family == 6) {
			bf_run(b, BF_PUB_IN, &in, &out);
			bf_expect_reason(b, DP_R_FORWARDED, f->vip);
			in = packet(f, IPPROTO_UDP, 1281);
		}
		expect_too_big(b, &in, f->family,
			       f->family == 4 ? f->outer == 4 ? 1272 : 1252 : 1280, f->vip);
	}
}

static void test_packet_when_too_big_and_source_is_nobody_then_dropped(void **state)
{
	static const char *const sources[][2] = {{"127.0.0.1", "::"}, {"239.1.1.1", "ff02::1"}};
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 2; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in = packet(f, IPPROTO_UDP, 1500);
		struct bf_out out;

		in.pkt.src = sources[n / FARS][f->family == 6];
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_TOO_BIG, in.pkt.src);
		assert_int_equal(out.retval, ACT_SHOT);
	}
}

static void test_packet_when_many_are_too_big_then_limited(void **state)
{
	struct bf *b = *state;
	struct bf_in in = packet(&fars[0], IPPROTO_UDP, 1500);

	bf_need(b);
	expect_limited(b, BF_PUB_IN, &in, BF_RATE_ERROR, ACT_SHOT);
}

/* ---- replies ---- */

static const struct near {
	enum bf_prog hook;
	int family;
	uint32_t svc;
	const char *vip;
	uint16_t port;
	const char *backend;
	uint16_t bport;
} nears[] = {
	{BF_UP_OUT, 4, BF_SVC_HOST4, "192.0.2.12", 80, "10.0.0.5", 8080},
	{BF_UP_OUT, 6, BF_SVC_HOST6, "2001:db8::12", 80, "2001:db8:1::5", 8080},
	{BF_MESH_OUT, 4, BF_SVC_HOSTRANGE4, "192.0.2.12", 6299, "10.0.0.5", 7299},
	{BF_MESH_OUT, 6, BF_SVC_HOSTRANGE6, "2001:db8::12", 6001, "2001:db8:1::5", 7001},
	{BF_BR_IN, 4, BF_SVC_BRIDGE4, "192.0.2.13", 80, "172.17.0.2", 8080},
	{BF_BR_IN, 6, BF_SVC_BRIDGE6, "2001:db8::13", 80, "fd17::2", 8080},
};
#define NEARS (sizeof(nears) / sizeof(*nears))

static struct bf_in request(const struct near *t, uint8_t proto, int outer)
{
	struct bf_in in = {.pkt = {.src = t->family == 4 ? BF_CLIENT4 : BF_CLIENT6,
				   .dst = t->vip,
				   .sport = 40000,
				   .dport = t->port,
				   .l4_proto = proto}};

	if (outer) {
		in.pkt.outer_src = outer == 4 ? "10.99.0.2" : "fd99::3";
		in.pkt.outer_dst = outer == 4 ? "10.99.0.1" : "fd99::1";
		in.pkt.gre_key = DP_GRE_KEY(0, DP_TOKEN(t->svc, BF_USE));
	}
	return in;
}

static struct bf_in answer(const struct near *t, uint8_t proto)
{
	return (struct bf_in){.pkt = {.src = t->backend,
				      .dst = t->family == 4 ? BF_CLIENT4 : BF_CLIENT6,
				      .sport = t->bport,
				      .dport = 40000,
				      .l4_proto = proto}};
}

/* What is QUIC? The first bytes of a datagram for a service with quic=on. */
static const struct {
	uint8_t head[8];
	bool is_quic;
} datagrams[] = {
	{{0x40, 7}, true},			       /* short header */
	{{0x15, 7}, true},			       /* the same without the fixed bit */
	{{0xc0, 0, 0, 0, 1}, true},		       /* long header */
	{{22, 0xfe, 0xfd}, false},		       /* DTLS */
	{{0, 1, 0, 0, 0x21, 0x12, 0xa4, 0x42}, false}, /* STUN */
	{{4, 0, 0, 0, 9}, false},		       /* WireGuard */
	{{'r', '6', 'f', 'n'}, false},		       /* DNSCrypt */
	{{0x80, 96}, false},			       /* RTP */
};
#define DATAGRAMS (sizeof(datagrams) / sizeof(*datagrams))

static void test_datagram_when_too_big_then_only_quic_is_refused(void **state)
{
	static uint8_t data[PKT_MAX];
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * DATAGRAMS; n++) {
		struct bf_in in = packet(&fars[n % FARS], IPPROTO_UDP, 1500);
		struct bf_out out;

		memcpy(data, datagrams[n / FARS].head, sizeof(datagrams[0].head));
		in.pkt.data = data;
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b,
				 datagrams[n / FARS].is_quic ? DP_R_TOO_BIG_SENT : DP_R_FORWARDED,
				 in.pkt.dst);
	}
}

/* What is not refused is carried in WireGuard. This mesh is an Ethernet, where that counts as too_big. */
static void test_reply_when_quic_is_too_big_then_backend_is_told(void **state)
{
	static uint8_t data[PKT_MAX];
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < NEARS * DATAGRAMS * 2; n++) {
		const struct near *t = &nears[n % NEARS];
		bool is_carried = n / NEARS / DATAGRAMS;
		bool is_told = datagrams[n / NEARS % DATAGRAMS].is_quic && !is_carried;
		struct bf_in in = request(t, IPPROTO_UDP, 4);
		struct icmp_seen seen;
		struct bf_out out;

		setup(state);
		set_svc_flags(b, t->svc, is_carried ? DP_SVC_CARRY : 0);
		bf_run(b, BF_MESH_IN, &in, &out);
		in = answer(t, IPPROTO_UDP);
		memcpy(data, datagrams[n / NEARS % DATAGRAMS].head, sizeof(datagrams[0].head));
		in.pkt.data = data;
		in.pkt.is_df = true;
		in.pkt.payload = (uint16_t)(BF_MTU - 28 - (t->family == 4 ? 28 : 48));
		bf_forget_reasons(b);
		bf_run(b, t->hook, &in, &out);
		bf_expect_reason(b, DP_R_REPLY_ENCAP, "just fits");
		in.pkt.payload++;
		bf_run(b, t->hook, &in, &out);
		bf_expect_reason(b, is_told ? DP_R_REPLY_TOO_BIG : DP_R_TOO_BIG, t->vip);
		if (!is_told)
			continue;
		assert_string_equal(out.seen.dst, t->backend);
		assert_null(icmp_read(&out.seen, &seen));
		assert_int_equal(seen.rest, BF_MTU - 28);
		assert_null(icmp_quotes(&seen, &in.pkt));
	}
}

/* On a mesh over Ethernet nothing larger can cross, so the reply is dropped there. */
static void test_reply_when_too_big_on_ethernet_then_dropped(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < NEARS * 2; n++) {
		const struct near *t = &nears[n % NEARS];
		int outer = n / NEARS ? 6 : 4;
		uint16_t room =
			(uint16_t)(BF_MTU - (outer == 4 ? 28 : 48) - (t->family == 4 ? 28 : 48));
		struct bf_in in = request(t, IPPROTO_UDP, outer);
		struct bf_out out;

		bf_run(b, BF_MESH_IN, &in, &out);
		bf_forget_reasons(b);
		in = answer(t, IPPROTO_UDP);
		in.pkt.payload = room;
		bf_run(b, t->hook, &in, &out);
		bf_expect_reason(b, DP_R_REPLY_ENCAP, "just fits");
		in.pkt.payload++;
		bf_run(b, t->hook, &in, &out);
		bf_expect_reason(b, DP_R_TOO_BIG, t->vip);
	}
}

/* Nor can what a client sent, whatever the policy: it is told, where that may be. */
static void test_packet_when_too_big_on_ethernet_then_told_or_dropped(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 2; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in in = packet(f, IPPROTO_UDP, fits(f) + 1);
		struct bf_out out;

		set_svc_flags(b, f->svc, n / FARS ? DP_SVC_CARRY : 0);
		expect_too_big(b, &in, f->family, fits(f), f->vip);
		if (f->family == 6)
			continue;
		in.pkt.is_df = false;
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_TOO_BIG, f->vip);
		assert_int_equal(out.retval, ACT_SHOT);
	}
}

/* SYN and SYN-ACK, every pair of families, to a host socket and to a container, through a tunnel and without. */
static void test_mss_when_through_a_tunnel_then_fits(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < NEARS * 3; n++) {
		const struct near *t = &nears[n % NEARS];
		int outer = (int[]){4, 6, 0}[n / NEARS];
		uint16_t most =
			(uint16_t)(BF_MTU - (outer == 4 ? 28 : 48) - (t->family == 4 ? 40 : 60));
		struct bf_in syn = request(t, IPPROTO_TCP, outer), ack = answer(t, IPPROTO_TCP);
		struct bf_out out;

		for (uint16_t mss = (uint16_t)(most - 5); mss <= most + 1; mss++) {
			/* What the client sends may have a sequence word in front of it, of 4 bytes. */
			uint16_t in_most = (uint16_t)(most - 4);
			uint16_t wanted_syn = mss > most && outer ? most : mss;
			uint16_t wanted_ack = mss > in_most && outer ? in_most : mss;

			setup(state);
			syn.pkt.mss = ack.pkt.mss = mss;
			syn.pkt.tcp_flags = 0x02;
			ack.pkt.tcp_flags = 0x12;
			bf_run(b, outer ? BF_MESH_IN : BF_PUB_IN, &syn, &out);
			bf_forget_reasons(b);
			assert_string_equal(out.seen.dst, t->backend);
			assert_int_equal(out.seen.mss, wanted_syn);
			bf_run(b, t->hook, &ack, &out);
			bf_expect_reason(b, outer ? DP_R_REPLY_ENCAP : DP_R_REPLY_LOCAL, t->vip);
			assert_int_equal(out.seen.mss, wanted_ack);
		}
	}
}

/* Behind a smaller uplink: what a container sends has to fit that, too. */
static void test_mss_when_uplink_is_smaller_then_fits(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < NEARS * 2; n++) {
		const struct near *t = &nears[n % NEARS];
		struct bf_in syn = request(t, IPPROTO_TCP, 0);
		uint32_t mtu = n < NEARS ? 1400 : 1500;
		struct dp_host host = bf_host();
		struct bf_out out;

		setup(state);
		host.uplink_mtu = mtu;
		bf_set_host(b, &host);
		syn.pkt.mss = 1440;
		syn.pkt.tcp_flags = 0x02;
		bf_run(b, BF_PUB_IN, &syn, &out);
		assert_string_equal(out.seen.dst, t->backend);
		assert_int_equal(out.seen.mss, mtu == 1500 ? 1440 : t->family == 4 ? 1360 : 1340);
	}
}

/* The same of a worker elsewhere, which knows what its mesh takes. */
static void test_mss_when_edges_uplink_is_smaller_then_fits(void **state)
{
	struct bf *b = *state;

	bf_need(b);
	for (size_t n = 0; n < FARS * 2; n++) {
		const struct far *f = &fars[n % FARS];
		struct bf_in syn = packet(f, IPPROTO_TCP, 100);
		struct dp_host host = bf_host();
		uint32_t mtu = n < FARS ? 1300 : 1500;
		struct bf_out out;

		setup(state);
		host.uplink_mtu = mtu;
		bf_set_host(b, &host);
		syn.pkt.payload = 0;
		syn.pkt.mss = 1440;
		syn.pkt.tcp_flags = 0x02;
		bf_run(b, BF_PUB_IN, &syn, &out);
		bf_expect_reason(b, DP_R_FORWARDED, f->vip);
		assert_int_equal(out.seen.mss, mtu == 1500 ? 1440 : f->family == 4 ? 1260 : 1240);
	}
}

/* The edge is a router to whom the worker sends: it says what fits its uplink. */
static void test_reply_when_uplink_is_too_small_then_worker_is_told(void **state)
{
	struct dp_host h = bf_host();
	struct bf *b = *state;

	bf_need(b);
	h.uplink_mtu = 1300;
	for (size_t n = 0; n < FARS * 2 * 3; n++) {
		const struct far *f = &fars[n % FARS];
		uint32_t bytes = n / FARS / 2 ? 1301 : 1300;
		struct bf_in in = packet(f, protos[n / FARS % 2], bytes);
		bool is_df = n / FARS / 2 != 2 || f->family == 6;
		struct pkt_spec reply;
		struct icmp_seen seen;
		struct bf_out out;
		const char *wrong;

		setup(state);
		bf_set_host(b, &h);
		in.pkt.dst = in.pkt.src;
		in.pkt.src = f->vip;
		in.pkt.dport = in.pkt.sport;
		in.pkt.sport = f->port;
		in.pkt.is_df = is_df;
		in.pkt.tcp_flags = 0x10;
		reply = in.pkt;
		in.pkt.outer_src = f->outer == 4 ? "10.99.0.2" : "fd99::3";
		in.pkt.outer_dst = f->outer == 4 ? "10.99.0.1" : "fd99::1";
		in.pkt.gre_key = DP_GRE_KEY(DP_GRE_F_REPLY, 0);
		bf_run(b, BF_MESH_IN, &in, &out);
		bf_expect_reason(b, bytes == 1300 ? DP_R_REPLY_OUT : DP_R_REPLY_TOO_BIG, f->vip);
		assert_int_equal(out.retval, is_df ? ACT_REDIRECT : ACT_SHOT);
		if (bytes == 1300 || !is_df)
			continue;
		assert_string_equal(out.seen.outer_dst, in.pkt.outer_src);
		assert_int_equal(out.seen.gre_key, 0);
		assert_string_equal(out.seen.src, reply.dst);
		assert_string_equal(out.seen.dst, f->vip);
		assert_int_equal(out.mark, BF_MARK);
		wrong = icmp_read(&out.seen, &seen);
		if (wrong)
			fail_msg("%s: %s", f->vip, wrong);
		assert_int_equal(seen.type, f->family == 4 ? 3 : 2);
		assert_int_equal(seen.code, f->family == 4 ? 4 : 0);
		assert_int_equal(seen.rest, 1300);
		wrong = icmp_quotes(&seen, &reply);
		if (wrong)
			fail_msg("%s: %s", f->vip, wrong);
	}
}

int main(void)
{
	const struct CMUnitTest ethernet[] = {
		T(test_reply_when_uplink_is_too_small_then_worker_is_told),
		T(test_reply_when_too_big_on_ethernet_then_dropped),
		T(test_reply_when_quic_is_too_big_then_backend_is_told),
		T(test_packet_when_too_big_on_ethernet_then_told_or_dropped),
		T(test_mss_when_through_a_tunnel_then_fits),
		T(test_mss_when_uplink_is_smaller_then_fits),
		T(test_mss_when_edges_uplink_is_smaller_then_fits),
	};
	const struct CMUnitTest bare[] = {
		T(test_packet_when_too_big_then_client_is_told),
		T(test_packet_when_too_big_with_options_then_quoted_with_them),
		T(test_packet_when_it_may_exceed_then_carried),
		T(test_datagram_when_too_big_then_only_quic_is_refused),
		T(test_datagram_when_too_big_and_no_quic_then_carried),
		T(test_packet_when_only_the_sequence_word_exceeds_then_carried),
		T(test_icmp_error_when_too_big_then_carried),
		T(test_ipv6_when_mesh_is_narrow_then_its_minimum_is_carried),
		T(test_packet_when_too_big_and_source_is_nobody_then_dropped),
		T(test_packet_when_many_are_too_big_then_limited),
	};
	int bad;

	bad = cmocka_run_group_tests(bare, bare_setup, bf_group_teardown);
	return bad + cmocka_run_group_tests(ethernet, bf_group_setup, bf_group_teardown);
}
