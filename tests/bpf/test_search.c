/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The search for a flow, as one node sees it. test_second_views.c runs whole searches over three
 * nodes whose tables disagree. */
#include "tests/bpf/search_cells.h"

static void test_search_when_connection_is_unknown_then_near_and_far_are_asked(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, ACK);
		struct bf_in near = from_worker(c, &in, c->prev, FINAL);
		struct bf_in far = from_worker(c, &in, c->edge, FINAL);

		expect_asked(b, c, &in, c->prev);
		expect_asked(b, c, &in, c->prev);
		expect_asked(b, c, &near, c->edge);
		/* The second packet comes back late. It and the next one follow the note. */
		expect_asked(b, c, &near, c->edge);
		expect_asked(b, c, &in, c->edge);
		expect_here(b, &far, DP_R_ADOPTED, name_of(c));
		expect_here(b, &in, DP_R_DELIVERED_HOST, "adopted");
	}
}

static void test_search_when_row_has_former_owner_then_it_is_asked_first(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, ACK);
		struct bf_in far = from_worker(c, &in, c->edge, FINAL);

		set_formers(b, c, svc_of(c), BITS(c->edge));
		expect_asked(b, c, &in, c->edge);
		expect_asked(b, c, &far, c->prev);
	}
}

static void test_search_when_worker_is_suspect_then_it_is_asked_last(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, ACK);
		struct bf_in far = from_worker(c, &in, c->edge, FINAL);

		bf_set_node_state(b, c->prev, DP_NODE_SUSPECT);
		expect_asked(b, c, &in, c->edge);
		/* That it recovers in the meantime must not make the search miss it. */
		bf_set_node_state(b, c->prev, DP_NODE_UP);
		expect_asked(b, c, &far, c->prev);
		bf_set_node_state(b, c->prev, DP_NODE_DOWN);
		expect_asked(b, c, &in, c->edge);
		expect_here(b, &far, DP_R_ADOPTED, "its node is dead");
	}
}

static void test_search_when_the_asked_worker_is_lost_then_the_others_are_asked(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, ACK);
		struct bf_in back = from_worker(c, &in, c->edge, FINAL);

		expect_asked(b, c, &in, c->prev);
		bf_set_node_state(b, c->prev, DP_NODE_SUSPECT);
		pass_time(b, 1);
		expect_asked(b, c, &in, c->edge);
		/* The lost worker may have the connection, so it is not reset here. */
		expect_asked(b, c, &back, c->prev);
		pass_time(b, 1);
		expect_asked(b, c, &in, c->prev);
	}
}

/* An edge may notice a repaired tunnel before this worker does. */
static void test_search_when_a_given_up_edge_names_itself_then_it_is_asked(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->edge));

		bf_set_node_state(b, c->edge, DP_NODE_SUSPECT);
		set_workers(b, c, c->prev, 0, 0);
		expect_asked(b, c, &in, c->edge);
		expect_asked(b, c, &in, c->edge);
	}
}

static void test_search_when_note_is_old_then_it_starts_over(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, ACK);
		struct bf_in near = from_worker(c, &in, c->prev, FINAL);
		struct bf_in far = from_worker(c, &in, c->edge, FINAL);

		expect_asked(b, c, &in, c->prev);
		expect_asked(b, c, &near, c->edge);
		pass_time(b, 3600);
		expect_asked(b, c, &in, c->edge);
		expect_asked(b, c, &far, c->prev);
	}
}

static void test_search_when_budget_is_spent_then_no_connection_is_adopted(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		unsigned int dropped = 0;

		set_svc(b, svc_of(c), 0, 10); /* one hop in a tenth of a second */
		for (uint16_t sport = 10000; sport < 10100; sport++) {
			struct bf_in in = from_edge(c, sport, ACK);
			struct bf_out out;

			bf_run(b, BF_MESH_IN, &in, &out);
			dropped += out.retval == ACT_SHOT;
		}
		assert_int_not_equal(dropped, 0);
		assert_int_equal(bf_reason(b, DP_R_SEARCH_LIMITED), dropped);
		assert_int_equal(bf_reason(b, DP_R_PASSED_ON), 100 - dropped);
	}
}

static void test_search_when_packet_may_begin_a_flow_then_only_formers_are_asked(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, SYN), back;

		set_formers(b, c, svc_of(c), BITS(c->edge));
		expect_here(b, &in, DP_R_DELIVERED_HOST, "the edge has not marked the row");
		in.pkt.sport++;
		in.pkt.gre_seq = NUM(BF_SELF);
		if (c->proto == IPPROTO_TCP) {
			expect_here(b, &in, DP_R_DELIVERED_HOST, "a SYN");
			continue;
		}
		expect_asked(b, c, &in, c->edge);
		back = from_worker(c, &in, c->edge, FINAL);
		expect_here(b, &back, DP_R_ADOPTED, name_of(c));
	}
}

static void test_search_when_former_owner_is_lossy_then_only_connections_go_there(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, ACK);
		uint32_t node_idx = c->prev;
		struct dp_node node;

		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_node"), &node_idx, &node), 0);
		node.flags |= DP_NODE_LOSSY;
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_node"), &node_idx, &node, 0), 0);
		set_formers(b, c, svc_of(c), BITS(c->prev));
		in.pkt.gre_seq = NUM(BF_SELF);
		if (c->proto == IPPROTO_TCP)
			expect_asked(b, c, &in, c->prev);
		else
			expect_here(b, &in, DP_R_DELIVERED_HOST, name_of(c));
	}
}

static void test_search_when_the_tunnel_is_narrow_then_only_small_datagrams_go_there(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, 0);
		uint32_t node_idx = c->prev;
		struct dp_node node;
		struct bf_out out;

		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_node"), &node_idx, &node), 0);
		node.flags |= DP_NODE_LOSSY;
		node.mtu = 512;
		assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_node"), &node_idx, &node, 0), 0);
		set_svc_flags(b, svc_of(c), DP_SVC_UDP_STAY);
		in.pkt.gre_seq = NUM(c->prev);
		expect_asked(b, c, &in, c->prev);
		/* The flow that was found there stays. */
		in.pkt.payload = 500;
		bf_run(b, BF_MESH_IN, &in, &out);
		bf_expect_reason(b, DP_R_PASSED_ON, "a known flow");
		in.pkt.sport++;
		expect_here(b, &in, DP_R_DELIVERED_HOST, "a new flow");
		pass_time(b, 5);
		expect_here(b, &in, DP_R_DELIVERED_HOST, "after a silence");
	}
}

static void test_edge_when_row_has_formers_then_only_datagrams_are_marked(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, ACK);
		struct bf_out out;

		in.pkt.outer_src = NULL;
		set_formers(b, c, BF_SVC_EXACT4, BITS(BF_NODE_V6));
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_FORWARDED, name_of(c));
		assert_int_equal(out.seen.gre_seq, c->proto == IPPROTO_UDP ? NUM(BF_NODE_V4) : 0);
	}
}

static void test_search_when_a_distant_flow_is_listed_then_only_that_one_is_sought(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(BF_SELF));
		struct bf_out out;

		list_distant(b, c, &in, BITS(c->prev));
		expect_asked(b, c, &in, c->prev);
		in.pkt.sport++;
		expect_here(b, &in, DP_R_DELIVERED_HOST, "another flow");
		/* As an edge. */
		set_formers(b, c, BF_SVC_EXACT4, 0);
		in.pkt.outer_src = NULL;
		for (in.pkt.sport = 40000; in.pkt.sport < 40002; in.pkt.sport++) {
			bf_run(b, BF_PUB_IN, &in, &out);
			bf_expect_reason(b, DP_R_FORWARDED, name_of(c));
			assert_int_equal(DP_GRE_KEY_FLAGS(out.seen.gre_key),
					 in.pkt.sport == 40000 ? DP_GRE_F_SEARCH : 0);
		}
	}
}

static void test_search_when_row_has_former_owners_then_the_edge_is_asked_for_them(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, 0);
		struct bf_in marked = packet(c, c->edge, DP_GRE_F_SEARCH, NUM(c->prev));
		struct bf_in back = from_worker(c, &in, c->edge, FINAL);
		struct bf_out out;

		expect_asked(b, c, &marked, c->edge);
		expect_asked(b, c, &back, c->prev);
		/* As that edge. */
		in.pkt.outer_src = NULL;
		for (uint32_t has_formers = 0; has_formers < 2; has_formers++) {
			set_formers(b, c, BF_SVC_EXACT4, has_formers ? BITS(BF_NODE_V6) : 0);
			bf_run(b, BF_PUB_IN, &in, &out);
			bf_expect_reason(b, DP_R_FORWARDED, name_of(c));
			assert_int_equal(DP_GRE_KEY_FLAGS(out.seen.gre_key),
					 has_formers ? DP_GRE_F_SEARCH : 0);
		}
	}
}

/* After a repair, the edge's packets can arrive before the news that the edge is alive. */
static void test_search_when_worker_was_cut_off_then_a_suspect_edge_is_asked(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, 0);
		struct bf_in marked = packet(c, c->edge, DP_GRE_F_SEARCH, NUM(c->prev));

		bf_set_node_state(b, c->edge, DP_NODE_SUSPECT);
		set_workers(b, c, c->prev, 0, 0);
		expect_asked(b, c, &marked, c->prev);
		bf_flows_clear(b);
		set_workers(b, c, c->prev, 0, DP_WORKERS_TRUST_EDGE);
		expect_asked(b, c, &marked, c->edge);
		expect_asked(b, c, &marked, c->edge);
		bf_flows_clear(b);
		set_formers(b, c, 0, 0);
		expect_here(b, &in, DP_R_DELIVERED_HOST, "the row has no former owners");
		bf_set_node_state(b, c->edge, DP_NODE_UP);
	}
}

static void test_search_when_candidate_names_others_then_they_are_asked(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->prev));
		struct bf_in told = packet(c, c->prev, DP_GRE_F_TELL, BITS(c->edge));

		expect_shot(b, &told, DP_R_REPLY_NO_EDGE, "no search is under way");
		expect_asked(b, c, &in, c->prev);
		expect_asked(b, c, &told, c->edge);
		/* A flow that goes on keeps its note where no flood can evict it. */
		pass_time(b, 1);
		in.pkt.gre_seq = 0;
		expect_asked(b, c, &in, c->edge);
		assert_int_equal(bf_flow_count(b, true, false), 1);
		expect_asked(b, c, &in, c->edge);
	}
}

/* Leaves a note that names c->prev, from a time when the row had no other former owner. */
static struct bf_in relay_and_pause(struct bf *b, const struct cell *c)
{
	struct bf_in in = packet(c, c->edge, 0, NUM(c->prev));

	expect_asked(b, c, &in, c->prev);
	pass_time(b, 10);
	return in;
}

/* While the row was elsewhere, the flow's backend failed and the flow began again on c->edge. */
static void test_search_when_noted_flow_has_moved_then_newer_owners_are_asked(void **state)
{
	enum { NAMED_BY_EDGE, IN_OWN_TABLE, KNOWN_TO_FAR_EDGE, WAYS };

	FOR_UDP(c)
	{
		for (int way = 0; way < WAYS; way++) {
			struct bf *b = begin(state, c);
			struct bf_in in = relay_and_pause(b, c);
			struct bf_in near = from_worker(c, &in, c->prev, FINAL);
			struct bf_in far = from_worker(c, &in, c->edge, FINAL);

			if (way == NAMED_BY_EDGE) {
				in.pkt.gre_seq = NUM(c->edge);
			} else if (way == IN_OWN_TABLE) {
				set_formers(b, c, svc_of(c), BITS(c->edge));
			} else {
				set_workers(b, c, c->prev, 0, 0);
				in = packet(c, c->edge, DP_GRE_F_SEARCH, NUM(c->prev));
			}
			expect_asked(b, c, &in, c->prev);
			expect_asked(b, c, &near, c->edge);
			expect_here(b, &far, DP_R_ADOPTED, name_of(c));
		}
	}
}

static void test_search_when_noted_node_is_dead_then_newer_owners_are_asked(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = relay_and_pause(b, c);

		bf_set_node_state(b, c->prev, DP_NODE_DOWN);
		in.pkt.gre_seq = NUM(c->edge);
		expect_asked(b, c, &in, c->edge);
	}
}

static void test_answer_when_flow_is_not_here_then_formers_and_relay_are_named(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, 0, NUM(c->edge));
		struct bf_in asked = from_worker(c, &in, c->prev, SEARCH);
		struct bf_out out;

		expect_back(b, c, &in);
		expect_asked(b, c, &in, c->edge);
		set_formers(b, c, svc_of(c), BITS(BF_NODE_NO_ADDR));
		bf_run(b, BF_MESH_IN, &asked, &out);
		bf_expect_reason(b, DP_R_POINTED, name_of(c));
		assert_string_equal(out.seen.outer_dst, addr_of(c->prev));
		assert_int_equal(out.seen.gre_key, DP_GRE_KEY(DP_GRE_F_TELL, token_of(c)));
		assert_int_equal(out.seen.gre_seq, BITS(c->edge) | BITS(BF_NODE_NO_ADDR));
	}
}

/* A node of ABI 4 sends such packets to an edge for a service with moves=on. */
static void test_search_when_older_node_asks_then_this_one_searches(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = packet(c, c->edge, SECOND | DP_GRE_F_ASK, NUM(c->edge));

		expect_asked(b, c, &in, c->prev);
		expect_asked(b, c, &in, c->prev);
	}
}

static void test_search_when_own_connection_has_ended_then_it_claims_no_other(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in first = establish(b, c, 40000), second = establish(b, c, 40001);

		reply(b, c, 40000, RST);
		reply(b, c, 40001, RST);
		pass_time(b, 5);
		expect_asked(b, c, &first, c->prev);
		expect_back(b, c, &second);
	}
}

/* The SYN-ACK was lost or late, and another worker has answered the client's next SYN. */
static void test_search_when_client_acknowledges_another_syn_ack_then_it_is_sought(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in[3];

		for (uint16_t i = 0; i < 3; i++) {
			in[i] = from_edge(c, 40000 + i, SYN);
			expect_here(b, &in[i], DP_R_DELIVERED_HOST, "the first SYN");
			reply(b, c, in[i].pkt.sport, SYN | ACK);
			in[i].pkt.tcp_flags = ACK;
			in[i].pkt.ack = i ? 777 : 1;
		}
		expect_here(b, &in[0], DP_R_DELIVERED_HOST, "the ACK of this worker's SYN-ACK");
		expect_asked(b, c, &in[1], c->prev);
		expect_back(b, c, &in[2]);
	}
}

/* A firewall dropped the SYN, and another worker has answered the client's next one. */
static void test_search_when_own_backend_never_answered_syn_then_it_is_sought(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in[3];

		for (uint16_t i = 0; i < 3; i++) {
			in[i] = from_edge(c, 40000 + i, SYN);
			expect_here(b, &in[i], DP_R_DELIVERED_HOST, "the first SYN");
			in[i].pkt.tcp_flags = ACK;
			in[i].pkt.ack = 1;
		}
		reply(b, c, 40000, SYN | ACK);
		pass_time(b, 10);
		expect_here(b, &in[0], DP_R_DELIVERED_HOST, "a late ACK of this worker's SYN-ACK");
		expect_asked(b, c, &in[1], c->prev);
		expect_back(b, c, &in[2]);
	}
}

/* The client has half-closed. Much later the backend sends its last data and its FIN. */
static void test_search_when_last_data_is_under_way_then_connection_stays_here(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = establish(b, c, 40000), fin = from_edge(c, 40000, FIN_ACK);

		expect_here(b, &fin, DP_R_DELIVERED_HOST, "the client's FIN");
		pass_time(b, 30);
		reply(b, c, 40000, FIN_ACK);
		expect_here(b, &in, DP_R_DELIVERED_HOST, name_of(c));
	}
}

static void test_search_when_notes_form_a_cycle_then_the_packet_ends(void **state)
{
	const struct cell *c = &cells[1];
	struct bf *b = begin(state, c);
	struct bf_in in = from_edge(c, 40000, ACK), late = from_worker(c, &in, c->edge, FINAL);
	struct dp_flow_fwd f;

	expect_asked(b, c, &in, c->prev);
	expect_asked(b, c, &late, c->prev);
	assert_int_equal(entry(b, &in, &f), 0);
	assert_int_equal(f.state, DP_NOTE_LATE);
	f.state = 4095 * DP_NOTE_LATE;
	put_entry(b, &in, &f);
	expect_shot(b, &late, DP_R_SEARCH_LIMITED, "too many came back late");
}

/* ---- An edge without a usable backend ---- */

static void expect_end(struct bf *b, enum bf_prog prog, const struct bf_in *in, uint32_t reason)
{
	struct bf_out out;

	bf_run(b, prog, in, &out);
	bf_expect_reason(b, reason, "no worker has the flow");
	assert_int_equal(out.retval, reason == DP_R_REJECTED ? ACT_REDIRECT : ACT_SHOT);
	if (reason != DP_R_REJECTED)
		return;
	assert_string_equal(out.seen.outer_dst, "");
	assert_string_equal(out.seen.src, in->pkt.dst);
	assert_string_equal(out.seen.dst, in->pkt.src);
	if (in->pkt.l4_proto == IPPROTO_TCP)
		assert_int_equal(out.frame[out.len - 20 + 13], RST);
}

static void test_orphan_when_connection_is_nowhere_then_its_client_is_reset(void **state)
{
	FOR_TCP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = orphan(b, c, SYN), back = packet(c, c->prev, 0, NUM(BF_SELF));

		set_workers(b, c, c->prev, 0, 0);
		expect_end(b, BF_PUB_IN, &in, DP_R_NO_BACKEND);
		in.pkt.tcp_flags = ACK;
		expect_hop(b, BF_PUB_IN, &in, DP_R_PASSED_ON, c->prev, SEARCH, BF_SELF,
			   DP_TOKEN_NONE);
		back.pkt.gre_key = DP_GRE_KEY(FINAL, DP_TOKEN_NONE);
		expect_end(b, BF_MESH_IN, &back, DP_R_REJECTED);
		set_workers(b, c, 0, 0, 0);
		expect_end(b, BF_PUB_IN, &in, DP_R_REJECTED);
	}
}

static void test_orphan_when_backend_is_drained_then_datagrams_begin_no_flow(void **state)
{
	FOR_UDP(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = orphan(b, c, 0), back = packet(c, c->prev, 0, NUM(BF_SELF));

		expect_end(b, BF_PUB_IN, &in, DP_R_NO_BACKEND);
		set_workers(b, c, c->prev, 0, DP_WORKERS_DRAINED);
		set_svc(b, svc_of(c), 1 + svc_of(c), 0);
		back.pkt.gre_key = DP_GRE_KEY(FINAL, DP_TOKEN_NONE);
		for (uint32_t flags = 0; flags <= DP_SVC_REJECT; flags += DP_SVC_REJECT) {
			set_svc_flags(b, svc_of(c), flags);
			expect_hop(b, BF_PUB_IN, &in, DP_R_PASSED_ON, c->prev, SEARCH, BF_SELF,
				   DP_TOKEN_NONE);
			expect_end(b, BF_MESH_IN, &back, flags ? DP_R_REJECTED : DP_R_NO_BACKEND);
		}
	}
}

static void test_orphan_when_owners_are_suspect_then_reachable_nodes_come_first(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = suspect_table(b, c, DP_WORKERS_DRAINED);
		struct bf_in back = packet(c, c->prev, 0, NUM(BF_SELF));
		const uint32_t token = DP_TOKEN(BF_SVC_EXACT4, BF_USE);

		expect_forwarded(b, c, &in);
		suspect_table(b, c, DP_WORKERS_DRAINED | DP_WORKERS_SEARCH_FIRST);
		expect_hop(b, BF_PUB_IN, &in, DP_R_PASSED_ON, c->prev, SEARCH, BF_SELF,
			   DP_TOKEN_NONE);
		back.pkt.gre_key = DP_GRE_KEY(FINAL, DP_TOKEN_NONE);
		if (c->proto == IPPROTO_UDP) {
			expect_hop(b, BF_MESH_IN, &back, DP_R_PASSED_ON, c->edge, FINAL, BF_SELF,
				   token);
			/* A datagram needs no budget to reach the owner. */
			set_budget(b, 1000000);
			in.pkt.sport++;
			expect_hop(b, BF_PUB_IN, &in, DP_R_PASSED_ON, c->edge, FINAL, BF_SELF,
				   token);
			expect_hop(b, BF_PUB_IN, &in, DP_R_PASSED_ON, c->edge, FINAL, BF_SELF,
				   token);
			continue;
		}
		expect_hop(b, BF_MESH_IN, &back, DP_R_PASSED_ON, c->edge, SEARCH, BF_SELF,
			   DP_TOKEN_NONE);
		in.pkt.tcp_flags = SYN;
		expect_forwarded(b, c, &in);
	}
}

static void test_orphan_when_owners_are_suspect_then_own_flows_stay_here(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in;
		struct bf_out out;

		establish(b, c, 40000);
		in = suspect_table(b, c, DP_WORKERS_DRAINED | DP_WORKERS_SEARCH_FIRST);
		bf_run(b, BF_PUB_IN, &in, &out);
		bf_expect_reason(b, DP_R_LOCAL_DELIVERED, name_of(c));
	}
}

static void test_marks_when_traffic_passes_then_its_nodes_are_marked(void **state)
{
	FOR_CELLS(c)
	{
		struct bf *b = begin(state, c);
		struct bf_in in = from_edge(c, 40000, SYN), answer = in;
		struct bf_out out;

		for (int i = 0; i < 2; i++) {
			expect_here(b, &in, DP_R_DELIVERED_HOST, name_of(c));
			assert_int_equal(bf_take_marks(b, c->edge), BF_HEARD);
			reply(b, c, 40000, ACK);
			assert_int_equal(bf_take_marks(b, c->edge), BF_SENT);
			in.pkt.tcp_flags = ACK;
		}
		expect_here(b, &in, DP_R_DELIVERED_HOST, "the fast path");
		assert_int_equal(bf_take_marks(b, c->edge), BF_HEARD);
		answer.pkt.src = in.pkt.dst;
		answer.pkt.dst = in.pkt.src;
		answer.pkt.sport = in.pkt.dport;
		answer.pkt.gre_key = DP_GRE_KEY(DP_GRE_F_REPLY, 0);
		bf_run(b, BF_MESH_IN, &answer, &out);
		bf_expect_reason(b, DP_R_REPLY_OUT, name_of(c));
		assert_int_equal(bf_take_marks(b, c->edge), BF_HEARD);
		assert_int_equal(bf_take_marks(b, c->prev) | bf_take_marks(b, BF_SELF), 0);
		/* A flow that is not here. */
		in.pkt.sport++;
		in.pkt.outer_src = NULL;
		set_formers(b, c, svc_of(c), BITS(c->prev));
		for (int i = 0; i < 2; i++) {
			bf_run(b, BF_PUB_IN, &in, &out);
			bf_expect_reason(b, DP_R_PASSED_ON, name_of(c));
			assert_int_equal(bf_take_marks(b, c->prev), BF_SENT);
			assert_int_equal(bf_take_marks(b, BF_SELF), BF_HEARD);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_search_when_connection_is_unknown_then_near_and_far_are_asked),
		cmocka_unit_test(test_search_when_row_has_former_owner_then_it_is_asked_first),
		cmocka_unit_test(
			test_search_when_the_asked_worker_is_lost_then_the_others_are_asked),
		cmocka_unit_test(test_search_when_worker_is_suspect_then_it_is_asked_last),
		cmocka_unit_test(test_search_when_worker_was_cut_off_then_a_suspect_edge_is_asked),
		cmocka_unit_test(test_search_when_a_given_up_edge_names_itself_then_it_is_asked),
		cmocka_unit_test(test_search_when_note_is_old_then_it_starts_over),
		cmocka_unit_test(test_search_when_budget_is_spent_then_no_connection_is_adopted),
		cmocka_unit_test(
			test_search_when_packet_may_begin_a_flow_then_only_formers_are_asked),
		cmocka_unit_test(
			test_search_when_former_owner_is_lossy_then_only_connections_go_there),
		cmocka_unit_test(
			test_search_when_the_tunnel_is_narrow_then_only_small_datagrams_go_there),
		cmocka_unit_test(test_edge_when_row_has_formers_then_only_datagrams_are_marked),
		cmocka_unit_test(
			test_search_when_a_distant_flow_is_listed_then_only_that_one_is_sought),
		cmocka_unit_test(test_search_when_candidate_names_others_then_they_are_asked),
		cmocka_unit_test(test_search_when_noted_flow_has_moved_then_newer_owners_are_asked),
		cmocka_unit_test(test_search_when_noted_node_is_dead_then_newer_owners_are_asked),
		cmocka_unit_test(
			test_answer_when_flow_is_not_here_then_formers_and_relay_are_named),
		cmocka_unit_test(test_search_when_older_node_asks_then_this_one_searches),
		cmocka_unit_test(test_search_when_own_connection_has_ended_then_it_claims_no_other),
		cmocka_unit_test(
			test_search_when_last_data_is_under_way_then_connection_stays_here),
		cmocka_unit_test(
			test_search_when_row_has_former_owners_then_the_edge_is_asked_for_them),
		cmocka_unit_test(
			test_search_when_client_acknowledges_another_syn_ack_then_it_is_sought),
		cmocka_unit_test(test_search_when_own_backend_never_answered_syn_then_it_is_sought),
		cmocka_unit_test(test_search_when_notes_form_a_cycle_then_the_packet_ends),
		cmocka_unit_test(test_orphan_when_connection_is_nowhere_then_its_client_is_reset),
		cmocka_unit_test(test_orphan_when_backend_is_drained_then_datagrams_begin_no_flow),
		cmocka_unit_test(
			test_orphan_when_owners_are_suspect_then_reachable_nodes_come_first),
		cmocka_unit_test(test_orphan_when_owners_are_suspect_then_own_flows_stay_here),
		cmocka_unit_test(test_marks_when_traffic_passes_then_its_nodes_are_marked),
	};

	return cmocka_run_group_tests(tests, bf_group_setup, bf_group_teardown);
}
