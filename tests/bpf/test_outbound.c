/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Outbound flows of a guest, and their block of ports on the worker and on an edge. Each case runs for both families and protocols. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <string.h>

#include "bpf/abi/dp_room_abi.h"
#include "edge/maps/senders.h"
#include "tests/bpf/guest_sockets.h"
#include "tests/lib/bpf_fixture.h"
#include "tests/lib/bpf_flows.h"
#include "tests/lib/bpf_icmp.h"

#define BLOCK_LO 10240
#define BLOCK_PORTS 8 /* the rest of the block is a gap */
#define REMOTE_PORT 25
#define OWN_PORT 40000

static const struct cell {
	uint32_t slot;
	const char *remote, *vip, *guest, *other;
	uint8_t proto;
} cells[] = {
	{BF_SVC_BRIDGE4, BF_CLIENT4, "192.0.2.13", "172.17.0.2", "198.51.100.8", IPPROTO_UDP},
	{BF_SVC_BRIDGE4, BF_CLIENT4, "192.0.2.13", "172.17.0.2", "198.51.100.8", IPPROTO_TCP},
	{BF_SVC_BRIDGE6, BF_CLIENT6, "2001:db8::13", "fd17::2", "2001:db8:c::8", IPPROTO_UDP},
	{BF_SVC_BRIDGE6, BF_CLIENT6, "2001:db8::13", "fd17::2", "2001:db8:c::8", IPPROTO_TCP},
};
#define CELLS (sizeof(cells) / sizeof(*cells))

static void put(struct bf *b, const char *map, uint32_t at, const void *value)
{
	assert_int_equal(bpf_map_update_elem(bf_map(b, map), &at, value, BPF_ANY), 0);
}

/* The block uses the last page of dp_portpage. */
static void declare(struct bf *b, const struct cell *c, uint32_t edge_idx, bool is_alone)
{
	struct dp_sender s = {.edge_idx = edge_idx,
			      .slot = (uint16_t)c->slot,
			      .block_lo = BLOCK_LO,
			      .is_alone = is_alone};
	struct dp_sender_key key = {.is_guest = 1, .is_v6 = c->slot == BF_SVC_BRIDGE6};
	struct bpf_map_info info = {0};
	uint32_t idx, page, len = sizeof(info);
	struct dp_vip vip;

	bf_need(b);
	bf_addr(c->vip, s.vip);
	bf_addr(c->guest, key.addr);
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_sender"), &key, &s, BPF_ANY), 0);
	put(b, "dp_ctl", 0, &(struct dp_ctl){.flags = DP_CTL_OUTBOUND});
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_vipmap"), s.vip, &idx), 0);
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_vip"), &idx, &vip), 0);
	assert_int_equal(bpf_obj_get_info_by_fd(bf_map(b, "dp_portpage"), &info, &len), 0);
	page = info.max_entries / 256 - 1;
	put(b, "dp_portdir", vip.dir_tcp * 256 + BLOCK_LO / 256, &page);
	put(b, "dp_portdir", vip.dir_udp * 256 + BLOCK_LO / 256, &page);
	for (uint32_t i = 0; i < BLOCK_PORTS; i++)
		put(b, "dp_portpage", page * 256 + i, &(uint32_t){DP_PORT_BLOCK | c->slot});
}

static struct pkt_spec sent(const struct cell *c, const char *from, uint16_t port)
{
	return (struct pkt_spec){.src = from,
				 .dst = c->remote,
				 .sport = port,
				 .dport = REMOTE_PORT,
				 .l4_proto = c->proto,
				 .tcp_flags = TH_SYN};
}

static struct pkt_spec reply(const struct cell *c, const char *to, uint16_t port)
{
	return (struct pkt_spec){.src = c->remote,
				 .dst = to,
				 .sport = REMOTE_PORT,
				 .dport = port,
				 .l4_proto = c->proto,
				 .tcp_flags = TH_SYN | TH_ACK};
}

static struct pkt_spec icmp_error(const struct cell *c, const struct pkt_spec *quote)
{
	static uint8_t message[PKT_MAX];
	bool is_v6 = c->slot == BF_SVC_BRIDGE6;
	struct icmp_spec error = {.type = is_v6 ? 1 : 3, .code = is_v6 ? 4 : 3, .quote = quote};
	struct pkt_spec p = {.src = quote->dst, .dst = quote->src};

	icmp_fill(&p, &error, message);
	return p;
}

/* On the mesh device, the packet comes from node 2. */
static const struct pkt_seen *run(struct bf *b, enum bf_prog hook, struct pkt_spec p,
				  uint32_t reason)
{
	static struct bf_out out;

	p.outer_src = hook == BF_MESH_IN ? "10.99.0.2" : NULL;
	p.outer_dst = "10.99.0.1";
	bf_run(b, hook, &(struct bf_in){.pkt = p}, &out);
	bf_expect_reason(b, reason, p.src);
	return &out.seen;
}

static uint16_t begin(struct bf *b, const struct cell *c, uint16_t port)
{
	const struct pkt_seen *seen = run(b, BF_BR_IN, sent(c, c->guest, port), DP_R_REPLY_ENCAP);

	assert_string_equal(seen->src, c->vip);
	return seen->sport;
}

static void test_block_when_packet_is_no_reply_then_dropped(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c++) {
		const struct pkt_seen *seen;
		struct pkt_spec p;

		declare(b, c, BF_NODE_V4, false);
		p = reply(c, c->vip, begin(b, c, OWN_PORT));
		seen = run(b, BF_MESH_IN, p, DP_R_DELIVERED_BRIDGE);
		assert_string_equal(seen->dst, c->guest);
		assert_int_equal(seen->dport, OWN_PORT);
		run(b, BF_PUB_IN, p, DP_R_LOCAL_DELIVERED);
		run(b, BF_MESH_IN, reply(c, c->vip, p.dport ^ 1), DP_R_OUTBOUND_NO_FLOW);
		p.sport++;
		run(b, BF_MESH_IN, p, DP_R_OUTBOUND_NO_FLOW);
		p.sport--;
		p.src = c->other;
		run(b, BF_MESH_IN, p, DP_R_OUTBOUND_NO_FLOW);
	}
}

static void test_edge_when_block_is_another_nodes_then_not_sent(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c++) {
		struct pkt_spec p = sent(c, c->vip, BLOCK_LO), in = reply(c, c->vip, BLOCK_LO);
		struct pkt_spec error = icmp_error(c, &in);

		declare(b, c, 0, false);
		p.gre_key = error.gre_key = DP_GRE_KEY(DP_GRE_F_REPLY, 0);
		bf_set_backend(b, c->slot, DP_BE_DEAD, BF_NODE_V4);
		run(b, BF_MESH_IN, p, DP_R_REPLY_OUT);
		run(b, BF_MESH_IN, error, DP_R_ICMP_OUT);
		assert_string_equal(run(b, BF_PUB_IN, in, DP_R_FORWARDED)->outer_dst, "10.99.0.2");
		bf_set_backend(b, c->slot, DP_BE_UP, BF_NODE_V6);
		run(b, BF_MESH_IN, p, DP_R_REPLY_NOT_SERVICE);
		run(b, BF_MESH_IN, error, DP_R_REPLY_NOT_SERVICE);
		in.tcp_flags = TH_SYN;
		if (c->proto == IPPROTO_TCP)
			run(b, BF_XDP, in, DP_R_OUTBOUND_NO_FLOW);
	}
}

static void test_ports_when_all_are_used_then_only_a_finished_flow_yields(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c++) {
		struct pkt_spec last = reply(c, c->vip, 0);
		unsigned int used = 0;

		declare(b, c, BF_NODE_V4, false);
		for (uint16_t i = 1; i <= BLOCK_PORTS; i++) {
			last.dport = begin(b, c, OWN_PORT + i);
			assert_in_range(last.dport, BLOCK_LO, BLOCK_LO + BLOCK_PORTS - 1);
			assert_int_equal(begin(b, c, OWN_PORT + i), last.dport);
			used |= 1u << (last.dport - BLOCK_LO);
		}
		assert_int_equal(used, (1u << BLOCK_PORTS) - 1);
		run(b, BF_BR_IN, sent(c, c->guest, OWN_PORT), DP_R_OUTBOUND_NO_PORT);
		last.tcp_flags = TH_RST;
		run(b, BF_MESH_IN, last, DP_R_DELIVERED_BRIDGE);
		assert_int_equal(begin(b, c, OWN_PORT), last.dport);
		assert_int_equal(run(b, BF_MESH_IN, last, DP_R_DELIVERED_BRIDGE)->dport, OWN_PORT);
	}
}

static void test_port_when_answered_then_kept_until_its_socket_closes(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c += 2) {
		uint16_t port[BLOCK_PORTS];
		int fd[BLOCK_PORTS];

		declare(b, c, BF_NODE_V4, false);
		guest_enter(b, c->slot);
		for (uint16_t i = 0; i < BLOCK_PORTS; i++) {
			fd[i] = guest_socket(SOCK_DGRAM, c->guest, OWN_PORT + i);
			port[i] = begin(b, c, OWN_PORT + i);
			run(b, BF_MESH_IN, reply(c, c->vip, port[i]), DP_R_DELIVERED_BRIDGE);
		}
		run(b, BF_BR_IN, sent(c, c->guest, OWN_PORT - 1), DP_R_OUTBOUND_NO_PORT);
		for (uint16_t i = 0; i < BLOCK_PORTS; i++) {
			close(fd[i]);
			assert_int_equal(begin(b, c, OWN_PORT + BLOCK_PORTS + i), port[i]);
		}
	}
}

/* Assures a flow, and returns a reply in mid-stream. */
static struct pkt_spec establish(struct bf *b, const struct cell *c, uint16_t port)
{
	struct pkt_spec out = sent(c, c->guest, port), in = reply(c, c->vip, begin(b, c, port));

	run(b, BF_MESH_IN, in, DP_R_DELIVERED_BRIDGE);
	out.tcp_flags = in.tcp_flags = TH_ACK;
	run(b, BF_BR_IN, out, DP_R_REPLY_ENCAP);
	return in;
}

/* Options keep a packet off the fast paths. */
static void test_flow_when_assured_then_both_paths_translate_alike(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c++) {
		struct pkt_spec in, out = sent(c, c->guest, OWN_PORT);
		const struct pkt_seen *seen;

		declare(b, c, BF_NODE_V4, false);
		in = establish(b, c, OWN_PORT);
		out.tcp_flags = TH_ACK;
		for (uint8_t options = 0; options < 2; options++) {
			in.ip_options = in.dest_options = options;
			out.ip_options = out.dest_options = options;
			seen = run(b, BF_MESH_IN, in, DP_R_DELIVERED_BRIDGE);
			assert_string_equal(seen->dst, c->guest);
			assert_int_equal(seen->dport, OWN_PORT);
			seen = run(b, BF_BR_IN, out, DP_R_REPLY_ENCAP);
			assert_string_equal(seen->src, c->vip);
			assert_int_equal(seen->sport, in.dport);
		}
		assert_int_equal(bf_stat_packets(b, "dp_be_stat", c->slot), 0);
	}
}

static void test_port_when_reused_then_its_last_syn_was_earlier(void **state)
{
	struct bf *b = *state;
	const struct cell *c = &cells[1];
	struct pkt_spec syn = sent(c, c->guest, 0), reset = reply(c, c->vip, 0);

	declare(b, c, BF_NODE_V4, false);
	reset.tcp_flags = TH_RST;
	/* The search of port 0 begins at the block's first port, and the other flows fill the block in order. */
	for (uint16_t i = 0; i < BLOCK_PORTS; i++) {
		syn.sport = OWN_PORT + i;
		syn.seq = i == 5 ? 1u << 24 : 3u << 24;
		assert_int_equal(run(b, BF_BR_IN, syn, DP_R_REPLY_ENCAP)->sport, BLOCK_LO + i);
	}
	for (reset.dport = BLOCK_LO; reset.dport < BLOCK_LO + BLOCK_PORTS; reset.dport++)
		run(b, BF_MESH_IN, reset, DP_R_DELIVERED_BRIDGE);
	syn.sport = 0;
	syn.seq = 2u << 24;
	assert_int_equal(run(b, BF_BR_IN, syn, DP_R_REPLY_ENCAP)->sport, BLOCK_LO + 5);
}

static struct dp_room room_of(struct bf *b)
{
	struct dp_room room;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_room"), &(uint32_t){0}, &room), 0);
	return room;
}

static void test_room_when_a_sender_has_its_share_then_another_gets_room(void **state)
{
	struct bf *b = *state;
	int32_t held[2];

	bf_need(b);
	for (uint32_t at = 0;
	     !bpf_map_update_elem(bf_map(b, "dp_account"), &at, &(uint64_t){0}, BPF_ANY);)
		at++;
	put(b, "dp_room", 0, &(struct dp_room){.entries = DP_ROOM_SHARE + 1});
	for (size_t sender = 0; sender < 2; sender++) {
		declare(b, &cells[2 * sender], BF_NODE_V4, false);
		for (uint16_t i = 0; i < BLOCK_PORTS; i++)
			establish(b, &cells[2 * sender], OWN_PORT + i);
		held[sender] = room_of(b).held;
	}
	assert_int_equal(held[0], DP_ROOM_SHARE);
	assert_int_equal(held[1], DP_ROOM_SHARE + 1);
}

static void test_sender_when_no_edge_then_nothing_leaves(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c++) {
		struct pkt_spec p = sent(c, c->guest, OWN_PORT);

		declare(b, c, 0, false);
		run(b, BF_BR_IN, sent(c, c->other, OWN_PORT), DP_R_PASS_NOT_OURS);
		run(b, BF_BR_IN, p, DP_R_OUTBOUND_NO_EDGE);
		p.tcp_flags = TH_ACK;
		run(b, BF_BR_IN, p, DP_R_OUTBOUND_NO_EDGE);
		p.payload = 1400;
		p.frag_mtu = 1280;
		run(b, BF_BR_IN, p, DP_R_OUTBOUND_NO_EDGE);
		p.frag_no = 1;
		run(b, BF_BR_IN, p, DP_R_REPLY_FRAGMENT);
		p = sent(c, c->guest, 0);
		p.l4_proto = IPPROTO_SCTP;
		p.payload = 20;
		run(b, BF_BR_IN, p, DP_R_PROTO_UNSUPPORTED);
	}
}

static void test_destination_when_private_then_left_alone(void **state)
{
	static const char *const inside_and_outside[][2] = {
		{"10.255.0.1", "11.0.0.1"},	{"172.31.0.1", "172.32.0.1"},
		{"192.168.0.1", "192.169.0.1"}, {"100.127.0.1", "100.128.0.1"},
		{"169.254.0.1", "169.255.0.1"}, {"224.0.0.1", "223.0.0.1"},
		{"fc00::1", "2001:db8::a00:1"}};

	for (size_t i = 0; i < sizeof(inside_and_outside) / (sizeof(char *)); i++) {
		const char *remote = inside_and_outside[i / 2][i % 2];
		struct cell c = cells[strchr(remote, ':') ? 2 : 0];

		c.remote = remote;
		declare(*state, &c, 0, false);
		run(*state, BF_BR_IN, sent(&c, c.guest, OWN_PORT),
		    i % 2 ? DP_R_OUTBOUND_NO_EDGE : DP_R_PASS_NOT_OURS);
	}
}

static void test_service_port_when_backend_is_alone_then_kept_for_udp(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c++) {
		struct cell other = *c;

		other.remote = c->other;
		declare(b, c, BF_NODE_V4, false);
		assert_int_not_equal(begin(b, &other, 8080), 80);
		declare(b, c, BF_NODE_V4, true);
		assert_int_equal(begin(b, c, 8080) == 80, c->proto == IPPROTO_UDP);
		assert_int_not_equal(begin(b, c, 80), 80);
	}
}

static bool age_cb(void *arg, const void *key, void *value)
{
	(void)arg;
	(void)key;
	((struct dp_flow_fwd *)value)->seen_s -= 5;
	return true;
}

/* A datagram for the service's port after a pause. The edge names node 3, the standby, as the row's previous owner. */
static void expect_late_reply(struct bf *b, const struct cell *c, uint32_t reason)
{
	struct pkt_spec p = reply(c, c->vip, 80);

	p.gre_key = DP_GRE_KEY(0, DP_TOKEN(c->slot, BF_USE));
	p.gre_seq = 1000 * BF_NODE_V6;
	bf_flow_each(b, true, false, age_cb, NULL);
	run(b, BF_MESH_IN, p, reason);
}

static void set_health(struct bf *b, const struct cell *c, enum dp_be_state health)
{
	struct dp_local l = bf_local(c->slot);

	l.health_id = 1 + health;
	bf_set_local(b, c->slot, &l);
	bf_set_backend(b, c->slot, health, BF_SELF);
}

static void test_service_port_when_a_standby_has_used_it_then_the_sender_gets_replies(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c += 2) {
		struct pkt_spec search = reply(c, c->vip, 80);

		declare(b, c, BF_NODE_V4, true);
		expect_late_reply(b, c, DP_R_PASSED_ON);
		assert_int_equal(begin(b, c, 8080), 80);
		expect_late_reply(b, c, DP_R_DELIVERED_BRIDGE);
		/* The backend fails while the edge has no other. */
		set_health(b, c, DP_BE_DEAD);
		expect_late_reply(b, c, DP_R_DELIVERED_BRIDGE);
		set_health(b, c, DP_BE_UP);
		expect_late_reply(b, c, DP_R_DELIVERED_BRIDGE);
		/* It fails again, and another worker takes the flow until the backend sends. */
		set_health(b, c, DP_BE_DEAD);
		search.gre_key = DP_GRE_KEY(DP_GRE_F_SECOND, DP_TOKEN(c->slot, BF_USE));
		search.gre_seq = 1000 * BF_NODE_V6;
		run(b, BF_MESH_IN, search, DP_R_PASSED_BACK);
		set_health(b, c, DP_BE_UP);
		expect_late_reply(b, c, DP_R_PASSED_ON);
		assert_int_equal(begin(b, c, 8080), 80);
		expect_late_reply(b, c, DP_R_DELIVERED_BRIDGE);
		put(b, "dp_pulse", c->slot, &(struct dp_pulse){0});
	}
}

static void test_service_port_when_the_client_began_then_a_standby_keeps_the_flow(void **state)
{
	struct bf *b = *state;
	const struct cell *c = cells;

	declare(b, c, BF_NODE_V4, true);
	for (int i = 0; i < 2; i++) {
		run(b, BF_PUB_IN, reply(c, c->vip, 80), DP_R_LOCAL_DELIVERED);
		run(b, BF_BR_IN, sent(c, c->guest, 8080), DP_R_REPLY_LOCAL);
	}
	expect_late_reply(b, c, DP_R_PASSED_ON);
	run(b, BF_BR_IN, sent(c, c->guest, 8080), DP_R_REPLY_LOCAL);
	expect_late_reply(b, c, DP_R_PASSED_ON);
}

/* The way of a SYN-ACK stays in the scratch memory of its CPU. */
static void test_syn_when_a_syn_ack_went_by_the_edge_then_still_direct(void **state)
{
	struct bf *b = *state;
	const struct cell *c = &cells[1];
	struct pkt_spec syn = reply(c, c->vip, 80), syn_ack = sent(c, c->guest, 8080);
	cpu_set_t all, one = {0};
	struct dp_svc svc;

	declare(b, c, BF_NODE_V4, false);
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_svc"), &c->slot, &svc), 0);
	svc.flags |= DP_SVC_DIRECT;
	put(b, "dp_svc", c->slot, &svc);
	CPU_SET((size_t)sched_getcpu(), &one);
	assert_int_equal(sched_getaffinity(0, sizeof(all), &all), 0);
	assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
	syn.gre_key = DP_GRE_KEY(0, DP_TOKEN(c->slot, BF_USE));
	syn.tcp_flags = TH_SYN;
	syn_ack.tcp_flags = TH_SYN | TH_ACK;
	/* The first outbound SYN begins a flow, and the second finds it. */
	for (int i = 0; i < 2; i++) {
		syn_ack.dport = ++syn.sport;
		run(b, BF_MESH_IN, syn, DP_R_DELIVERED_BRIDGE);
		run(b, BF_BR_IN, syn_ack, DP_R_REPLY_DIRECT);
		run(b, BF_BR_IN, syn_ack, DP_R_REPLY_ENCAP);
		run(b, BF_BR_IN, sent(c, c->guest, OWN_PORT), DP_R_REPLY_DIRECT);
	}
	assert_int_equal(sched_setaffinity(0, sizeof(all), &all), 0);
}

static void test_error_when_about_a_flow_then_translated(void **state)
{
	struct bf *b = *state;

	for (const struct cell *c = cells; c < cells + CELLS; c++) {
		struct pkt_spec inside = sent(c, c->guest, OWN_PORT), outside;
		struct icmp_seen error;

		declare(b, c, BF_NODE_V4, false);
		outside = sent(c, c->vip, begin(b, c, OWN_PORT));
		assert_null(icmp_read(
			run(b, BF_MESH_IN, icmp_error(c, &outside), DP_R_ICMP_DELIVERED), &error));
		assert_null(icmp_quotes(&error, &inside));
		outside.dport++;
		run(b, BF_MESH_IN, icmp_error(c, &outside), DP_R_OUTBOUND_NO_FLOW);
		inside = reply(c, c->guest, OWN_PORT);
		outside = reply(c, c->vip, outside.sport);
		assert_null(icmp_read(run(b, BF_BR_IN, icmp_error(c, &inside), DP_R_ICMP_BACK),
				      &error));
		assert_null(icmp_quotes(&error, &outside));
	}
}

static void test_datagram_when_flow_was_direct_then_from_vip(void **state)
{
	struct bf *b = *state;
	const struct cell *c = cells;
	struct pkt_spec client = reply(c, c->vip, 80);
	struct bf_out out;

	declare(b, c, BF_NODE_V4, true);
	client.src = c->other;
	run(b, BF_PUB_IN, client, DP_R_LOCAL_DELIVERED);
	bf_run(b, BF_BR_OUT, &(struct bf_in){.pkt = reply(c, c->guest, 8080)}, &out);
	assert_int_equal(begin(b, c, 8080), 80);
}

static void test_write_when_backend_is_gone_then_only_a_kept_sender_is_dropped(void **state)
{
	struct bf *b = *state;
	const struct cell *c = cells;

	declare(b, c, 0, false);
	for (uint8_t is_kept = 0; is_kept < 2; is_kept++) {
		struct dp_fds fds = {.sender = bf_map(b, "dp_sender")};
		struct sender s = {.key.is_guest = 1,
				   .value = {.edge_idx = BF_NODE_V4,
					     .slot = (uint16_t)c->slot,
					     .is_kept = is_kept}};

		bf_addr(c->guest, s.key.addr);
		assert_int_equal(senders_write(&fds, &s, 1), 1);
		assert_int_equal(senders_write(&fds, NULL, 0), is_kept);
		run(b, BF_BR_IN, sent(c, c->guest, OWN_PORT),
		    is_kept ? DP_R_OUTBOUND_NO_EDGE : DP_R_PASS_NOT_OURS);
	}
}

/* Other test programs may use the same loaded maps. */
static int setup(void **state)
{
	static const uint64_t unspent[2];
	int rc = bf_group_setup(state);
	struct bf *b = *state;

	if (rc || b->load_rc)
		return rc;
	for (uint32_t at = 0; !bpf_map_update_elem(bf_map(b, "dp_hops"), &at, unspent, BPF_ANY);)
		at++;
	memset(bf_transit(b)->return_ways, 0, sizeof(bf_transit(b)->return_ways));
	return 0;
}

static int teardown(void **state)
{
	struct bf *b = *state;

	if (!b->load_rc)
		put(b, "dp_ctl", 0, &(struct dp_ctl){0});
	return bf_group_teardown(state);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup(f, bf_setup)
	const struct CMUnitTest tests[] = {
		T(test_room_when_a_sender_has_its_share_then_another_gets_room),
		T(test_flow_when_assured_then_both_paths_translate_alike),
		T(test_port_when_reused_then_its_last_syn_was_earlier),
		T(test_block_when_packet_is_no_reply_then_dropped),
		T(test_edge_when_block_is_another_nodes_then_not_sent),
		T(test_ports_when_all_are_used_then_only_a_finished_flow_yields),
		T(test_sender_when_no_edge_then_nothing_leaves),
		T(test_destination_when_private_then_left_alone),
		T(test_service_port_when_backend_is_alone_then_kept_for_udp),
		T(test_service_port_when_a_standby_has_used_it_then_the_sender_gets_replies),
		T(test_service_port_when_the_client_began_then_a_standby_keeps_the_flow),
		T(test_syn_when_a_syn_ack_went_by_the_edge_then_still_direct),
		T(test_error_when_about_a_flow_then_translated),
		T(test_datagram_when_flow_was_direct_then_from_vip),
		T(test_write_when_backend_is_gone_then_only_a_kept_sender_is_dropped),
		T(test_port_when_answered_then_kept_until_its_socket_closes),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
