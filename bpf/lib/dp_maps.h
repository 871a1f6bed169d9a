/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_maps.h - map definitions, nothing else. Sizes are defaults: edgefwd resizes before it loads.
 *
 * Layout of keys and values: bpf/abi/dp_abi.h. A map without "full" in its comment is an array: it can't be full.
 */
#ifndef DP_MAPS_H
#define DP_MAPS_H

#include "bpf/abi/dp_abi.h"
#include "bpf/abi/dp_reasons.h"
#include "bpf/abi/dp_see_abi.h"
#include "bpf/abi/dp_stage_abi.h"
#include "bpf/lib/dp_map_types.h"

/* enum dp_stage -> its program. Writer edgefwd. Each load has its own, because the stages share dp_work with their hooks. */
DP_MAP(BPF_MAP_TYPE_PROG_ARRAY, 0, dp_stages, __u32, __u32, DP_STAGES);

/* 0 -> facts about this host. Writer edgefwd; readers all programs. */
DP_ARRAY(dp_host, struct dp_host, 1);

/* 0 -> what gossip says about this node. Writer edged; readers XDP and TC. */
DP_ARRAY(dp_self, struct dp_self, 1);

/* 0 -> heartbeats. Writers and readers: edgefwd and edged. TC reads it when the flow table is full. */
DP_MMAP_ARRAY(dp_beat, struct dp_beat, 1);

/* VIP index -> address, directories, policy. Writer edged; readers XDP and TC. */
DP_MMAP_ARRAY(dp_vip, struct dp_vip, 4096);

/* address -> VIP index. Writer edged; readers XDP and TC, only where dp_vipslot sends them. Full: edged's write fails and it
 * says so. */
DP_HASH_MAP(dp_vipmap, struct dp_addr_key, __u32, 4096);

/* dp_vip_slot(address) -> VIP index, none, or ask. Writer edged; readers XDP and TC. */
DP_MMAP_ARRAY(dp_vipslot, __u32, DP_VIP_SLOTS);

/* directory * 256 + (port >> 8) -> page. Writer edged; readers XDP and TC. */
DP_MMAP_ARRAY(dp_portdir, __u32, 8192 * DP_PORTS_PER_PAGE);

/* page * 256 + (port & 255) -> service. Writer edged; readers XDP and TC. */
DP_MMAP_ARRAY(dp_portpage, __u32, 8192 * DP_PORTS_PER_PAGE);

/* service -> its table and policy. Writer edged; readers XDP and TC. */
DP_MMAP_ARRAY(dp_svc, struct dp_svc, 4096);

/* row -> (owner, previous owner): the Maglev tables of all services. Writer edged; readers XDP and TC. */
DP_MMAP_ARRAY(dp_rows, struct dp_row, 1 << 20);

/* Readers XDP and TC. Full: the rows keep their earlier owners. */
DP_SPARSE_MAP(dp_distant, struct dp_distant_key, __u32, DP_DISTANT_MAX);

/* backend -> (state, node, token) in one word. Writer edged; readers XDP and TC. */
DP_MMAP_ARRAY(dp_backend, __u64, 16384);

/* node -> state and mesh address. Writer edged; readers XDP and TC. */
DP_MMAP_ARRAY(dp_node, struct dp_node, 4096);

/* mesh address -> node: who may send us GRE. Writer edged; reader dp_tc_mesh_in. Full: edged's write fails. */
DP_HASH_MAP(dp_known, struct dp_addr_key, __u32, 4096);

/* node number -> node index. Writer edged; readers TC, for second chances. Full: edged's write fails. */
DP_HASH_MAP(dp_num, __u32, __u32, 4096);

/* node -> its neighbour on a mesh over Ethernet. Writer edgefwd; reader XDP. */
DP_ARRAY(dp_l2, struct dp_l2, 4096);

/* server id of a connection id -> backend. Writer edged; readers XDP and TC. Full: edged's write fails. */
DP_HASH_MAP(dp_quic, struct dp_quic_key, __u32, 16384);

/* source prefix -> deny or allow. Writer edged; readers XDP and TC. Full: edged's write fails. */
DP_MAP(BPF_MAP_TYPE_LPM_TRIE, BPF_F_NO_PREALLOC, dp_filter, struct dp_filter_key, __u32, 65536);

/* hash of an address -> this machine's own address there. Writers edgefwd, and TC for the interface; reader TC. */
DP_ARRAY(dp_own, struct dp_own, DP_OWN_SLOTS);

/* Address of a client that this edge routes -> where its replies are expected. Writer and reader TC. Full: the oldest is evicted. */
DP_LRU_MAP(dp_routed, struct dp_addr_key, struct dp_own, 4096);

/* The client that the backend sees -> the real one. With is_later
 * cport_be and bport_be are the id of a reply in fragments. Writer and reader TC (bpf/worker/dp_alias.h). Full: the least recently used goes, and
 * its connection breaks. */
struct dp_alias_key {
	__u8 vip[16];
	__be16 cport_be;
	__be16 bport_be;
	__u8 l4_proto;
	__u8 is_later;
	__u8 is_hairpin;
	__u8 pad;
};
struct dp_alias {
	__u8 addr[16];
	__u32 ifindex; /* with is_hairpin: where the request came in, and its MAC addresses */
	__u8 macs[12];
	__be16 port_be;
	__u8 is_closed; /* the client has sent a FIN or a reset */
	__u8 pad;
};
DP_LRU_MAP(dp_alias, struct dp_alias_key, struct dp_alias, 16384);

/* A copy for established TCP connections, which datagrams and short connections therefore cannot evict. Full: like dp_alias. */
DP_LRU_MAP(dp_alias_open, struct dp_alias_key, struct dp_alias, 8192);

/* 0 -> switches. Writer edged; readers all programs. */
DP_MMAP_ARRAY(dp_ctl, struct dp_ctl, 1);

/* token slot -> a backend of this worker. Writer edged; readers TC and edgefwd. */
DP_MMAP_ARRAY(dp_local, struct dp_local, DP_LOCAL_MAX);

/* enum dp_reason -> packets, followed by the histograms. Writer every program, one per exit; readers edged, edgectl. */
DP_PERCPU_ARRAY(dp_reason, __u64, DP_HIST_LOST + 1);

/* service -> packets and bytes: chosen here as an edge, or delivered here as a worker. Writers XDP, TC; reader edged. */
DP_PERCPU_ARRAY(dp_svc_stat, struct dp_service_stat, 4096);

/* backend -> the same. */
DP_PERCPU_ARRAY(dp_be_stat, struct dp_stat, 16384);

#define DP_FLOW_TABLE(name, way, count)                                                            \
	DP_SPARSE_MAP(name, struct dp_flow_##way##_key, struct dp_flow_##way, count)

/* Assured flows of this worker, by what the client sent and by what the application answers. Writers and readers TC, through
 * bpf/worker/dp_room.h. Full: new flows are refused. */
DP_FLOW_TABLE(dp_fwd, fwd, 262144);
DP_FLOW_TABLE(dp_rev, rev, 262144);

/* Placeholders for the previous tables (enum dp_move), which may be of another type. */
DP_FLOW_TABLE(dp_fwd_prev, fwd, 1);
DP_FLOW_TABLE(dp_rev_prev, rev, 1);

/* All other flows, both ways. Writers and readers TC. Full: within a set, an entry that was not looked up lately goes. */
DP_ARRAY(dp_young, struct dp_young, DP_YOUNG_SETS(65536));

/* Where an older edgefwd kept them (dp_young.h): its own stand in the place of these. */
DP_FLOW_TABLE(dp_fwd_new, fwd, 1);
DP_FLOW_TABLE(dp_rev_new, rev, 1);

/* port of this host -> the backend there. Writer and reader TC. */
DP_ARRAY(dp_bport, __u32, DP_BPORTS);

/* hash of a client -> an edge for replies whose own edge is down. Writer edged; readers TC. */
DP_ARRAY(dp_meet, __u32, DP_MEET_ROWS);

/* service -> the nodes that may have its flows. Writer edged; readers XDP and TC. It has room for
 * every service index. */
DP_SPARSE_MAP(dp_workers, __u32, struct dp_workers, 4096);

/* fragmented datagram -> what was decided for its first fragment. Writers and readers XDP and TC, on fragments only.
 * Full: the least recently used goes. */
DP_LRU_MAP(dp_frag, struct dp_frag_key, struct dp_frag, 16384);

/* The same for replies on their way out of a worker: no flood from outside must make it forget one, for what follows would
 * leave under the worker's own address. Writer and reader TC. Full: the least recently used goes. */
DP_LRU_MAP(dp_frag_out, struct dp_frag_key, struct dp_frag, 4096);

/* Hops to other nodes in the window under way, by a hash of service and node; those that share an entry share its
 * budget. Writers and readers TC, when they hop. */
#define DP_HOPS_BITS 12
struct dp_rate {
	__u64 window;
	__u64 used;
};
DP_ARRAY(dp_hops, struct dp_rate, 1 << DP_HOPS_BITS);

/* enum dp_rate_kind -> answers given in the window under way, per CPU. Writers and readers: who answers. */
enum dp_rate_kind {
	DP_RATE_PING = 0,    /* data-path pings */
	DP_RATE_ECHO = 1,    /* ICMP echo */
	DP_RATE_ERROR = 2,   /* ICMP errors and resets of our own */
	DP_RATE_REJECT = 3,  /* what XDP lets through to TC to be refused there */
	DP_RATE_SAMPLES = 4, /* this entry is a struct dp_see_left */
	DP_RATE_FULL,	     /* ICMP errors for flows over a connection limit */
	DP_RATE_KINDS
};
DP_PERCPU_ARRAY(dp_rate, struct dp_rate, DP_RATE_KINDS);

/* service -> its rates, as dp_meter.h keeps them. Writers and readers XDP and TC, for services with DP_SVC_GATE. */
struct dp_gate {
	__u64 due;	  /* packets */
	__u64 syn_due;	  /* SYNs of sources not proved, in XDP */
	__u64 syn_until;  /* challenged until then */
	__u64 syn_tc_due; /* SYNs that XDP did not see */
	__u64 pad[4];	  /* a cache line each: a flood on one service slows no other */
};
DP_ARRAY(dp_gate, struct dp_gate, 4096);

/* service -> packets that this CPU has taken from its rate and not used yet. */
struct dp_lot {
	__u64 taken; /* when */
	__u32 left;
	__u32 pad;
};
DP_PERCPU_ARRAY(dp_lot, struct dp_lot, 4096);

/* source prefix at a service -> its rate. Writers and readers XDP and TC, for services with source_pps. Full: the least
 * recently used goes, and may begin anew. */
struct dp_source_key {
	__u8 addr[16];
	__u32 svc_idx;
	__u32 pad;
};
DP_LRU_MAP(dp_source, struct dp_source_key, __u64, 65536);

/* source that proved its address in a SYN flood -> until when that is good, jiffies. Writer XDP; readers XDP and TC. Full: the
 * least recently used goes, and must prove itself again. */
DP_LRU_MAP(dp_proved, struct dp_addr_key, __u64, 65536);

#endif
