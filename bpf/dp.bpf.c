/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/dp.bpf.c - the forwarder: all programs in one object, so that they share their maps. See docs/design/datapath.md. */
#include <stddef.h>

#include "bpf/prog/dp_one.h"
#include "bpf/prog/dp_stages.h"
#include "bpf/prog/dp_tc_host.h"
#include "bpf/prog/dp_tc_mesh.h"
#include "bpf/prog/dp_tc_public.h"
#include "bpf/prog/dp_xdp.h"
#include "bpf/prog/dp_trace.h"
#include "bpf/prog/dp_sweep.h"

char LICENSE[] SEC("license") = "Dual BSD/GPL";

SEC("tc")
int dp_on_request(struct __sk_buff *skb)
{
	return dp_stage_run(skb, DP_STAGE_REQUEST);
}

SEC("tc")
int dp_on_reply(struct __sk_buff *skb)
{
	return dp_stage_run(skb, DP_STAGE_REPLY);
}

SEC("tc")
int dp_on_caller(struct __sk_buff *skb)
{
	return dp_stage_run(skb, DP_STAGE_CALLER);
}

SEC("tc")
int dp_on_probe(struct __sk_buff *skb)
{
	return dp_stage_run(skb, DP_STAGE_PROBE);
}

SEC("tc")
int dp_on_direct(struct __sk_buff *skb)
{
	return dp_direct_stage(skb);
}
