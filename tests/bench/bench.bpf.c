/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/bench/bench.bpf.c - the forwarder's programs inside programs that make every repeat of a test run alike.
 *
 * A test run repeats on one buffer: what the program did to it is undone here, and the next flow's addresses are
 * written. `*_null` does only that: its cost is taken off. TC programs are timed inside, for their undoing costs more than
 * they do.
 */
#include <stddef.h>

#include "bpf/prog/dp_xdp.h"

#include "bpf/prog/dp_stages.h"
#include "bpf/prog/dp_tc_host.h"
#include "bpf/prog/dp_tc_mesh.h"
#include "bpf/prog/dp_tc_public.h"

#include "tests/bench/bench.h"

char LICENSE[] SEC("license") = "Dual BSD/GPL";

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, BENCH_CPU_JOB(BENCH_CPUS_MAX));
	__type(key, __u32);
	__type(value, struct bench_job);
} bench_job SEC(".maps");

const volatile __u32 bench_has_cpu_jobs = 0; /* set before loading */

static __always_inline struct bench_job *job(void)
{
	__u32 key = bench_has_cpu_jobs ? BENCH_CPU_JOB(bpf_get_smp_processor_id()) : 0;

	return bpf_map_lookup_elem(&bench_job, &key);
}

/* The next flow: spreads over addresses and ports so that neighbours in time are strangers. */
static __always_inline __u32 next_flow(struct bench_job *j)
{
	__u32 n = j->at++;

	return (n * 0x9e3779b1u) & j->flow_mask;
}

static __always_inline int prepare(struct xdp_md *ctx, struct bench_job *j)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	struct ethhdr *eth = data;
	__u32 flow, svc;

	flow = next_flow(j);
	svc = j->vip_mask ? (j->at >> 2) & j->vip_mask : 0;
	if (j->family == 4) {
		struct iphdr *ip = data + sizeof(*eth);
		struct udphdr *l4 = (void *)(ip + 1);

		if ((void *)(l4 + 1) > end)
			return -1;
		ip->saddr = bpf_htonl(0xc6330000u | (flow >> 6));
		if (j->vip_mask)
			ip->daddr = bpf_htonl(j->vip4 + svc);
		l4->source = bpf_htons((__u16)(1024 + (flow & 63)));
	} else {
		struct ipv6hdr *ip = data + sizeof(*eth);
		struct udphdr *l4 = (void *)(ip + 1);

		if ((void *)(l4 + 1) > end)
			return -1;
		ip->saddr.in6_u.u6_addr32[3] = bpf_htonl(flow >> 6);
		if (j->vip_mask)
			ip->daddr.in6_u.u6_addr32[3] = bpf_htonl(j->vip4 + svc);
		l4->source = bpf_htons((__u16)(1024 + (flow & 63)));
	}
	return 0;
}

SEC("xdp")
int bench_empty(struct xdp_md *ctx)
{
	return XDP_PASS;
}

/* Takes back what the program did: a tunnel of `overhead` bytes, or a verdict of `meta` bytes. */
static __always_inline void undo(struct xdp_md *ctx, struct bench_job *j, __u32 overhead,
				 __u32 meta)
{
	struct ethhdr *eth;

	if (!j->overhead) {
		if (dp_has_meta && !j->is_dropped)
			bpf_xdp_adjust_meta(ctx, (int)meta);
		return;
	}
	if (bpf_xdp_adjust_head(ctx, (int)overhead))
		return;
	eth = (void *)(long)ctx->data;
	if ((void *)(eth + 1) > (void *)(long)ctx->data_end)
		return;
	__builtin_memset(eth->h_dest, 2, sizeof(eth->h_dest));
	__builtin_memset(eth->h_source, 4, sizeof(eth->h_source));
	eth->h_proto = j->family == 4 ? bpf_htons(ETH_P_IP) : bpf_htons(ETH_P_IPV6);
}

SEC("xdp")
int bench_null(struct xdp_md *ctx)
{
	struct bench_job *j = job();

	if (!j || prepare(ctx, j))
		return XDP_ABORTED;
	undo(ctx, j, 0, 0);
	return XDP_PASS;
}

SEC("xdp")
int bench_xdp(struct xdp_md *ctx)
{
	struct bench_job *j = job();
	__u64 began_ns;
	int action;

	if (!j || prepare(ctx, j))
		return XDP_ABORTED;
	began_ns = dp_see_begin();
	action = dp_leave_xdp(ctx, DP_HOOK_XDP, began_ns, dp_xdp_run(ctx));
	undo(ctx, j, j->overhead, ctx->data_meta < ctx->data ? sizeof(struct dp_verdict) : 0);
	return action;
}

/* ---- Where the time goes: the same steps, as far as bench_stage says. Set before loading. */
const volatile __u32 bench_stage = 0;

static __always_inline __u64 staged(struct xdp_md *ctx)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	struct ethhdr *eth = data;
	struct dp_choice c = {};
	struct dp_self *self;
	struct dp_vip *vip;
	struct dp_svc *svc;
	struct dp_pkt p;
	__u32 hash;

	if (bench_stage < 1 || (void *)(eth + 1) > end ||
	    dp_parse(data, end, sizeof(*eth), eth->h_proto, &p))
		return 0;
	if (bench_stage < 2)
		return p.sport_be + p.l3_bytes;
	vip = dp_vip_find(p.dst);
	if (bench_stage < 3 || !vip)
		return !!vip;
	c.svc_idx = dp_svc_on_port(vip, p.l4_proto, p.dport_be);
	svc = dp_svc_get(c.svc_idx);
	self = dp_self_get();
	if (bench_stage < 4 || !svc || !self)
		return c.svc_idx;
	hash = (__u32)dp_flow_hash(self->seed, svc->hash, p.family, p.src, p.dst, p.sport_be,
				   p.dport_be, p.l4_proto);
	if (bench_stage < 5)
		return hash;
	if (dp_pick_row(svc, hash, &c))
		return 0;
	if (bench_stage < 6)
		return c.row;
	dp_stat_add(c.svc_idx, c.backend_idx, 1, p.l3_bytes);
	return c.row;
}

SEC("xdp")
int bench_stages(struct xdp_md *ctx)
{
	struct bench_job *j = job();

	if (!j || prepare(ctx, j))
		return XDP_ABORTED;
	j->sink += staged(ctx);
	return XDP_PASS;
}

/* ---- TC: timed inside, on a copy of the test run's packet that leaves by a device of the benchmark's own: nothing that the
 * program before did to a packet is left on it. */

static __always_inline void put_template(struct __sk_buff *skb, struct bench_job *j)
{
	__u32 n = j->template_bytes;

	if (n == BENCH_TEMPLATE_GRE)
		bpf_skb_store_bytes(skb, 0, j->template, BENCH_TEMPLATE_GRE, 0);
	else
		bpf_skb_store_bytes(skb, 0, j->template, BENCH_TEMPLATE_BARE, 0);
}

static __always_inline void flow_into_template(struct bench_job *j, __u32 addr_off, __u32 port_off)
{
	__u32 flow = next_flow(j);

	if (addr_off > BENCH_TEMPLATE_GRE - 4 || port_off > BENCH_TEMPLATE_GRE - 2)
		return;
	*(__be32 *)(j->template + addr_off) = bpf_htonl(0xc6330000u | (flow >> 6));
	*(__be16 *)(j->template + port_off) = bpf_htons((__u16)(1024 + (flow & 63)));
}

/* The offsets are those of IPv4, behind Ethernet and perhaps an outer IPv4 and GRE. */
SEC("tc")
int bench_feed(struct __sk_buff *skb)
{
	struct bench_job *j = job();

	if (!j)
		return TC_ACT_SHOT;
	if (j->template_bytes == BENCH_TEMPLATE_GRE)
		flow_into_template(j, j->is_reply ? 14 + 28 + 16 : 14 + 28 + 12,
				   j->is_reply ? 14 + 28 + 22 : 14 + 28 + 20);
	else if (j->is_reply)
		flow_into_template(j, 14 + 16, 14 + 22);
	else
		flow_into_template(j, 14 + 12, 14 + 20);
	put_template(skb, j);
	bpf_clone_redirect(skb, j->ifindex, 0);
	return TC_ACT_OK;
}

/* The job keeps the time, because the program may end in a stage. */
static __always_inline void begin(void)
{
	struct bench_job *j = job();

	if (j)
		j->sink = bpf_ktime_get_ns();
}

static __always_inline int note(int out)
{
	__u64 now = bpf_ktime_get_ns();
	struct bench_job *j = job();

	if (j) {
		j->ns += now - j->sink;
		j->runs++;
		j->action = (__u32)out;
	}
	return TC_ACT_SHOT;
}

#define STAGE(name, body)                                                                          \
	SEC("tc") int name(struct __sk_buff *skb)                                                  \
	{                                                                                          \
		return note(body);                                                                 \
	}
STAGE(dp_on_request, dp_stage_run(skb, DP_STAGE_REQUEST))
STAGE(dp_on_reply, dp_stage_run(skb, DP_STAGE_REPLY))
/* No row reaches these stages. */
STAGE(dp_on_caller, TC_ACT_SHOT)
STAGE(dp_on_probe, TC_ACT_SHOT)
STAGE(dp_on_direct, TC_ACT_SHOT)

SEC("tc")
int bench_tc_null(struct __sk_buff *skb)
{
	begin();
	return note(TC_ACT_OK);
}

SEC("tc")
int bench_tc_mesh_in(struct __sk_buff *skb)
{
	begin();
	return note(dp_leave_tc(skb, DP_HOOK_MESH_IN, dp_see_begin(), dp_mesh_in_run(skb)));
}

SEC("tc")
int bench_tc_pub_in(struct __sk_buff *skb)
{
	begin();
	return note(dp_leave_tc(skb, DP_HOOK_PUB_IN, dp_see_begin(), dp_pub_in_run(skb)));
}

/* The same where XDP has chosen: its verdict comes from the job, for a test run's packet can't have one. */
SEC("tc")
int bench_tc_pub_told(struct __sk_buff *skb)
{
	struct dp_choice c = {};
	struct bench_job *j = job();

	begin();
	if (!j || !dp_skb_is_ip(skb))
		return TC_ACT_SHOT;
	return note(dp_leave_tc(skb, DP_HOOK_PUB_IN, dp_see_begin(),
				dp_pub_in_told(skb, dp_verdict_take(&j->verdict, &c), &c)));
}

SEC("tc")
int bench_tc_up_out(struct __sk_buff *skb)
{
	begin();
	return note(dp_leave_tc(skb, DP_HOOK_UP_OUT, dp_see_begin(),
				dp_eth_out_run(skb, DP_REPLY_UPLINK)));
}

/* ---- the peer (bench_peer.h): from the device by which a packet comes to the one by which it leaves */

SEC("tc")
int bench_peer_feed(struct __sk_buff *skb)
{
	struct bench_job *j = job();
	struct iphdr *ip;

	if (!j)
		return TC_ACT_SHOT;
	flow_into_template(j, 14 + 12, 14 + 20);
	ip = (struct iphdr *)(j->template + 14);
	ip->check = 0;
	ip->check =
		(__u16)~dp_csum_fold((__u32)bpf_csum_diff(NULL, 0, (__be32 *)ip, sizeof(*ip), 0));
	put_template(skb, j);
	bpf_clone_redirect(skb, j->ifindex, BPF_F_INGRESS);
	return TC_ACT_OK;
}

SEC("tc")
int bench_peer_begin(struct __sk_buff *skb)
{
	struct bench_job *j = job();

	(void)skb;
	if (j)
		j->sink = bpf_ktime_get_ns();
	return TC_ACT_OK;
}

SEC("tc")
int bench_peer_end(struct __sk_buff *skb)
{
	__u64 now = bpf_ktime_get_ns();
	struct bench_job *j = job();

	(void)skb;
	if (j) {
		j->ns += now - j->sink;
		j->runs++;
	}
	return TC_ACT_SHOT;
}
