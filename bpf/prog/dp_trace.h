/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_trace.h - asks the live maps what would become of a packet, with the functions that decide for real packets.
 *
 * dp_edge() makes the decision, as it does for XDP. The functions here only describe what that decision was based on.
 * The program is never attached: edgefwd loads it with a dp_work of its own and runs it by BPF_PROG_TEST_RUN. It changes no counter,
 * flow or limit, but a lookup in an LRU table marks the entry as used. Its findings go to dp_trace_out.
 */
#ifndef DP_TRACE_H
#define DP_TRACE_H

#include "bpf/abi/dp_see_abi.h"
#include "bpf/edge/dp_edge.h"
#include "bpf/edge/dp_gate.h"
#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_site.h"
#include "bpf/worker/dp_conntrack_create.h"

/* 0 -> findings. Writer dp_trace; reader edgefwd, right after the run. */
DP_ARRAY(dp_trace_out, struct dp_trace, 1);

static __always_inline struct dp_trace *dp_trace_get(void)
{
	return dp_array_at(&dp_trace_out, 0);
}

/* Who gets it, now that this is known. */
static __always_inline void dp_trace_chosen(struct dp_trace *t, const struct dp_choice *c)
{
	struct dp_node *node = dp_node_get(DP_BE_NODE(c->backend_word));

	t->steps |= DP_TRACE_OWNER;
	t->backend_word = c->backend_word;
	t->backend_idx = c->backend_idx;
	t->prev_idx = c->prev_idx;
	t->node_idx = DP_BE_NODE(c->backend_word);
	if (!node)
		return;
	dp_addr_copy(t->node_addr, node->addr);
	t->node_flags = node->flags;
}

/* Describes one row. Returns 1 if it can serve. */
/* Work: none. */
__noinline int dp_trace_row(__u32 i, __u32 row)
{
	struct dp_choice c = {};
	struct dp_trace_try *at;
	struct dp_node *node;
	struct dp_trace *t = dp_trace_get();
	int is_usable;

	if (!t)
		return 0;
	if (i >= DP_TRACE_TRIES)
		i = DP_TRACE_TRIES - 1;
	is_usable = !!dp_row_node(row, &c);
	at = &t->try[i];
	at->row = row;
	at->owner = c.backend_idx;
	at->be_state = (__u8)DP_BE_STATE(c.backend_word);
	at->node_idx = DP_BE_NODE(c.backend_word);
	node = dp_node_get(at->node_idx);
	at->node_state = node ? (__u8)node->state : DP_NODE_DOWN;
	t->try_count = i + 1;
	return is_usable;
}

/* How it leaves this machine as an edge. */
static __always_inline __u32 dp_trace_way(struct dp_trace *t)
{
	struct dp_host *host = dp_host_get();

	if (t->node_flags & DP_NODE_SELF)
		return DP_R_LOCAL_DELIVERED;
	if (!host || !dp_overhead(host, t->node_addr, 0))
		return DP_R_NODE_NO_ADDR;
	t->mesh_mtu = host->mesh_mtu;
	if ((host->flags & DP_HOST_FABRIC_OUT) && dp_l2_to(t->node_idx))
		return DP_R_FABRIC_OUT;
	return DP_R_FORWARDED;
}

/* Describes the packet's row and its substitutes, up to the first that can serve. */
/* Work: none. */
__noinline int dp_trace_table(const struct dp_pkt *p, __u32 svc_idx, __u32 last_row)
{
	struct dp_svc *svc = dp_svc_get(svc_idx);
	struct dp_self *self = dp_self_get();
	struct dp_trace *t = dp_trace_get();
	__u32 rows, first;
	__u64 table;

	if (!p || !svc || !self || !t)
		return 0;
	table = *(volatile __u64 *)&svc->table;
	rows = dp_class_rows(DP_TABLE_CLASS(table));
	t->hash = dp_packet_hash(p, svc, self);
	if (!(table & DP_TABLE_VALID) || !rows)
		return 0;
	t->steps |= DP_TRACE_TABLE;
	t->rows = rows;
	/* With hash=packet the first row was random, so only the last one is known. */
	first = svc->hash == DP_HASH_PACKET ? last_row - DP_TABLE_OFFSET(table)
					    : dp_row_pick(t->hash, rows);
	for (__u32 try = 0; try <= DP_SUBST_TRIES; try++)
		if (dp_trace_row(try, DP_TABLE_OFFSET(table) +
					      (try ? dp_row_subst(first, try, rows) : first)))
			break;
	return 0;
}

/* Describes the service and its filters. `reason`: why the packet is dropped, or 0. Returns 1 if the gate admitted it. */
/* Work: none. */
__noinline int dp_trace_service(const struct dp_pkt *p, __u32 svc_idx, enum dp_reason reason)
{
	struct dp_svc *svc = svc_idx ? dp_svc_get(svc_idx) : 0;
	struct dp_trace *t = dp_trace_get();
	struct dp_ctl *ctl = dp_ctl_get();

	if (!p || !svc || !t)
		return 0;
	t->steps |= DP_TRACE_SVC;
	t->svc_flags = svc->flags;
	t->svc_id = svc->svc_id;
	t->svc_hash = svc->hash;
	t->svc_pps = svc->pps;
	t->svc_source_pps = svc->source_pps;
	t->svc_syn_pps = svc->syn_pps;
	if (!ctl || (!(svc->flags & DP_SVC_GATE) && !(ctl->flags & DP_CTL_FILTER)))
		return 1;
	t->steps |= DP_TRACE_GATE;
	if (ctl->flags & DP_CTL_FILTER)
		t->filter_all = dp_filter_ask(p, 0);
	if (svc->flags & DP_SVC_FILTER)
		t->filter_own = dp_filter_ask(p, svc->svc_id);
	t->gate_reason = reason && reason != DP_R_NO_BACKEND ? reason : DP_TRACE_PASSES;
	return t->gate_reason == DP_TRACE_PASSES;
}

/* Global, as are the functions above: together they have more paths than the verifier of Linux 6.1 walks. */
/* Work: changes bytes, choice, embed, frag, frag_key, pkt. */
__noinline enum dp_step dp_trace_decide(struct xdp_md *ctx)
{
	struct dp_work *w = dp_work_get();

	return w ? dp_edge(ctx, w, 0, DP_BY_TRACE, 1, 1) : DP_STOP(DP_R_BAD_PACKET, XDP_DROP);
}

/* Returns the reason under which an edge would count the packet. */
static __always_inline __u32 dp_trace_edge(struct xdp_md *ctx, struct dp_trace *t,
					   struct dp_work *w)
{
	enum dp_step out = dp_trace_decide(ctx);
	const struct dp_choice c = w->choice;
	const struct dp_pkt *p = &w->pkt;
	enum dp_reason reason = dp_is_end(out) ? DP_OUT_REASON(out) : 0;

	if (out == DP_IS_PASS)
		return DP_R_PASS_NOT_OURS;
	t->svc_idx = c.svc_idx;
	if (!dp_trace_service(p, c.svc_idx, reason))
		return reason;
	/* The connection id may name a backend that was not chosen. */
	w->choice.backend_idx = 0;
	if (t->svc_flags & DP_SVC_QUIC)
		dp_quic_xdp(ctx, w);
	t->quic_idx = w->choice.backend_idx;
	if (out == DP_IS_BACKEND)
		t->steps |= DP_TRACE_BY_ID;
	else
		dp_trace_table(p, c.svc_idx, c.row);
	if (reason)
		return DP_OUT_REASON(dp_edge_unserved(ctx, w, out, DP_BY_TRACE));
	dp_trace_chosen(t, &c);
	return dp_trace_way(t);
}

/* What this node's flow tables know of it, and which backend here it would reach. */
static __always_inline void dp_trace_flows(struct dp_trace *t, const struct dp_pkt *p)
{
	struct dp_flow_fwd_key key __attribute__((aligned(8)));
	struct dp_local *l = 0;
	struct dp_flow_fwd *f;
	__u32 is_assured, use_count = 0;

	dp_fwd_key(p, &key);
	t->steps |= DP_TRACE_FLOWS;
	f = dp_fwd_find(&key, &is_assured);
	t->flow = !f ? DP_TRACE_FLOW_NONE : is_assured ? DP_TRACE_FLOW_ASSURED : DP_TRACE_FLOW_NEW;
	if (f) {
		t->flow_state = f->state;
		t->flow_slot = f->slot;
		t->flow_use = f->use_count;
		t->flow_edge_idx = f->edge_idx;
		t->flow_away_idx = f->away_idx;
		t->flow_idle_s = dp_now_s() - f->seen_s;
		t->flow_cport = bpf_ntohs(f->cport_be);
		if (!dp_flow_is_away(f))
			l = dp_local_get(f->slot);
		use_count = f->use_count;
	} else if (t->backend_idx && (t->node_flags & DP_NODE_SELF)) {
		l = dp_local_get(DP_TOKEN_SLOT(DP_BE_TOKEN(t->backend_word)));
		use_count = DP_TOKEN_USE(DP_BE_TOKEN(t->backend_word));
	}
	if (!l || !dp_slot_is(l, use_count))
		return;
	t->steps |= DP_TRACE_LOCAL;
	dp_addr_copy(t->local_addr, l->addr);
	t->local_port = bpf_ntohs(dp_backend_port(p, l));
	t->local_idx = l->backend_idx;
	t->local_ifindex = l->ifindex;
	t->local_live = l->live;
}

SEC("xdp")
int dp_trace(struct xdp_md *ctx)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	struct dp_self *self = dp_self_get();
	struct ethhdr *eth = data;
	struct dp_trace *t = dp_trace_get();
	struct dp_vip *vip;
	struct dp_work *w = dp_work_get();
	enum dp_reason rc;

	if (!t || !w || !self || (void *)(eth + 1) > end)
		return XDP_ABORTED;
	__builtin_memset(t, 0, sizeof(*t));
	t->reason = DP_R_PASS_NOT_OURS;
	t->self_idx = self->node_idx;
	rc = dp_parse(data, end, sizeof(*eth), eth->h_proto, &w->pkt);
	if (rc) {
		t->reason = rc;
		return XDP_DROP;
	}
	t->steps = DP_TRACE_PARSED;
	if (self->ready)
		t->steps |= DP_TRACE_READY;
	vip = dp_vip_find(w->pkt.dst);
	if (vip) {
		t->steps |= DP_TRACE_VIP;
		t->vip_flags = vip->flags;
		t->reason = dp_trace_edge(ctx, t, w);
	}
	if (dp_is_from_vip(&w->pkt))
		t->steps |= DP_TRACE_FROM_VIP;
	dp_trace_flows(t, &w->pkt);
	return XDP_PASS;
}

#endif
