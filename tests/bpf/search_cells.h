/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/bpf/search_cells.h - what test_search.c and test_keep.c add to second_cells.h: a service's
 * workers, established connections, and the passing of time. */
#ifndef SEARCH_CELLS_H
#define SEARCH_CELLS_H

#include "bpf/abi/dp_hash.h"
#include "tests/bpf/second_cells.h"

#define SYN 0x02u
#define RST 0x04u
#define ACK 0x10u
#define FIN_ACK 0x11u
#define BITS(node_idx) dp_former_bits(NUM(node_idx))
#define FOR_TCP(c) for (const struct cell *(c) = cells + 1; (c) < cells + CELLS; (c) += 2)
#define FOR_UDP(c) for (const struct cell *(c) = cells; (c) < cells + CELLS; (c) += 2)

static inline uint32_t token_of(const struct cell *c)
{
	return DP_TOKEN(svc_of(c), BF_USE);
}

/* The service's other workers: one of this region and one of another. 0 = none. */
static inline void set_workers(struct bf *b, const struct cell *c, uint32_t near, uint32_t far,
			       uint32_t flags)
{
	struct dp_workers w = {.node_end = BF_NODE_NO_ADDR, .flags = flags};
	uint32_t idx = svc_of(c);

	w.bit[0] = near ? 1U << near : 0;
	w.bit[DP_NODE_MAX / 64] = far ? 1U << far : 0;
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_workers"), &idx, &w, BPF_ANY), 0);
}

static inline void set_formers(struct bf *b, const struct cell *c, uint32_t owner, uint32_t formers)
{
	struct dp_row rows[251];
	uint32_t at[251];

	for (uint32_t i = 0; i < 251; i++) {
		at[i] = bf_row_of(svc_of(c)) + i;
		rows[i] = (struct dp_row){.owner = owner, .formers = formers};
	}
	bf_put_many(b, "dp_rows", at, rows, 251);
}

/* A fresh world in which c->prev is a worker of this region and c->edge one of another. */
static inline struct bf *begin(void **state, const struct cell *c)
{
	struct bf *b = *state;

	bf_need(b);
	setup(state);
	set_workers(b, c, c->prev, c->edge, 0);
	return b;
}

static inline struct bf_in from_edge(const struct cell *c, uint16_t sport, uint8_t tcp_flags)
{
	struct bf_in in = packet(c, c->edge, 0, 0);

	in.pkt.sport = sport;
	in.pkt.tcp_flags = tcp_flags;
	return in;
}

/* The same packet as another worker sends it. */
static inline struct bf_in from_worker(const struct cell *c, const struct bf_in *in, uint32_t from,
				       uint32_t marks)
{
	struct bf_in sent = packet(c, from, marks, NUM(c->edge));

	sent.pkt.sport = in->pkt.sport;
	sent.pkt.tcp_flags = in->pkt.tcp_flags;
	return sent;
}

static inline void expect_asked(struct bf *b, const struct cell *c, const struct bf_in *in,
				uint32_t node_idx)
{
	expect_hop(b, BF_MESH_IN, in, DP_R_PASSED_ON, node_idx, SEARCH, c->edge, token_of(c));
}

static inline void expect_back(struct bf *b, const struct cell *c, const struct bf_in *in)
{
	struct bf_in asked = from_worker(c, in, c->prev, SEARCH);

	expect_hop(b, BF_MESH_IN, &asked, DP_R_PASSED_BACK, c->prev, FINAL, c->edge, token_of(c));
}

static inline struct bf_in from_backend(const struct cell *c, uint16_t dport, uint8_t tcp_flags)
{
	return (struct bf_in){.pkt = {.src = c->family == 4 ? "10.0.0.5" : "2001:db8:1::5",
				      .dst = c->family == 4 ? BF_CLIENT4 : BF_CLIENT6,
				      .sport = 8080,
				      .dport = dport,
				      .l4_proto = c->proto,
				      .tcp_flags = tcp_flags}};
}

static inline void expect_reply(struct bf *b, const struct cell *c, uint16_t dport,
				uint8_t tcp_flags, uint32_t reason)
{
	struct bf_in in = from_backend(c, dport, tcp_flags);
	struct bf_out out;

	bf_run(b, BF_UP_OUT, &in, &out);
	bf_expect_reason(b, reason, "the backend's reply");
}

static inline void reply(struct bf *b, const struct cell *c, uint16_t dport, uint8_t tcp_flags)
{
	expect_reply(b, c, dport, tcp_flags, DP_R_REPLY_ENCAP);
}

/* Makes an assured flow on this node's backend, and returns a later packet of its client. */
static inline struct bf_in establish(struct bf *b, const struct cell *c, uint16_t sport)
{
	struct bf_in in = from_edge(c, sport, SYN);

	expect_here(b, &in, DP_R_DELIVERED_HOST, "the first packet");
	reply(b, c, sport, ACK);
	in.pkt.tcp_flags = ACK;
	expect_here(b, &in, DP_R_DELIVERED_HOST, "the second packet");
	return in;
}

static inline bool age_fwd(void *arg, const void *key, void *value)
{
	const struct dp_flow_fwd_key *k = key;
	struct dp_affinity *a = value;

	((struct dp_flow_fwd *)value)->seen_s -= *(uint32_t *)arg;
	if (!k->l4_proto && a->until_s)
		a->until_s -= *(uint32_t *)arg;
	return true;
}

static inline bool age_rev(void *arg, const void *key, void *value)
{
	(void)key;
	((struct dp_flow_rev *)value)->seen_s -= *(uint32_t *)arg;
	return true;
}

static inline void pass_time(struct bf *b, uint32_t seconds)
{
	for (int is_assured = 0; is_assured < 2; is_assured++) {
		bf_flow_each(b, is_assured, false, age_fwd, &seconds);
		bf_flow_each(b, is_assured, true, age_rev, &seconds);
	}
}

static inline void list_distant(struct bf *b, const struct cell *c, const struct bf_in *in,
				uint32_t nodes)
{
	struct dp_flow_fwd_key k = fwd_key(&in->pkt);
	struct dp_distant_key key = {.svc_idx = svc_of(c)};
	struct dp_self self;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_self"), &(uint32_t){0}, &self), 0);
	key.hash = (uint32_t)dp_flow_hash(self.seed, DP_HASH_5TUPLE, (uint8_t)c->family, k.client,
					  k.vip, k.cport_be, k.vport_be, k.l4_proto);
	bf_table_clear(bf_map(b, "dp_distant"));
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_distant"), &key, &nodes, BPF_ANY), 0);
	set_svc_flags(b, svc_of(c), DP_SVC_DISTANT);
}

static inline struct bf_in orphan(struct bf *b, const struct cell *c, uint8_t tcp_flags)
{
	struct bf_in in = from_edge(c, 40000, tcp_flags);

	set_rows(b, svc_of(c), 0, 0);
	in.pkt.outer_src = NULL;
	return in;
}

/* The only owner in the table is on c->edge, which is suspect. c->prev has a drained backend. */
static inline struct bf_in suspect_table(struct bf *b, const struct cell *c, uint32_t flags)
{
	struct bf_in in = orphan(b, c, ACK);

	set_rows(b, svc_of(c), BF_SVC_EXACT4, 0);
	bf_set_backend(b, BF_SVC_EXACT4, DP_BE_UP, c->edge);
	bf_set_node_state(b, c->edge, DP_NODE_SUSPECT);
	set_workers(b, c, c->edge, c->prev, flags);
	return in;
}

static inline void expect_forwarded(struct bf *b, const struct cell *c, const struct bf_in *in)
{
	struct bf_out out;

	bf_run(b, BF_PUB_IN, in, &out);
	bf_expect_reason(b, DP_R_FORWARDED, name_of(c));
	assert_string_equal(out.seen.outer_dst, addr_of(c->edge));
}

#endif
