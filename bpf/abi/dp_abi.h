/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_abi.h - what the BPF programs and user space share: keys, values, flags, limits.
 *
 * Included by bpf/ programs (clang -target bpf) and by edge/ (gcc). Fixed width only, no hidden padding,
 * every struct has a size assert. Change anything here: bump DP_ABI_VERSION, edit docs/design/bpf-maps.md.
 *
 * Addresses  16 bytes, network order; IPv4 is v4-mapped (::ffff:a.b.c.d)
 * Ports      __be16 where the name ends in _be, else host order
 * Writers    each map has one writer, named at its struct; readers never write, counters and flows excepted
 * Indexes    0 means "none" for service, backend, node, port page and port directory indexes
 */
#ifndef DP_ABI_H
#define DP_ABI_H

#include <linux/bpf.h>
#include <linux/types.h>

#include "bpf/abi/dp_flow_timeouts.h"
#include "bpf/abi/dp_outcome_abi.h"

#if !defined(DP_ABI_VERSION) /* a test builds the programs of the next one */
#define DP_ABI_VERSION 7
#endif

#define DP_ASSERT_SIZE(type, bytes)                                                                \
	_Static_assert(sizeof(type) == (bytes), #type " has changed size")

/* Limits: the largest sizes of the maps; edgefwd may create them smaller (struct dp_sizes). */
#define DP_SVC_MAX 16384u      /* service slots: one per (service, family) */
#define DP_BACKEND_MAX 262144u /* backends an edge can know */
#define DP_NODE_MAX 8192u      /* nodes an edge can know */
#define DP_LOCAL_MAX 16384u    /* a worker's own backends: 14-bit token slot */
#define DP_ROWS_MAX (1u << 26) /* rows of all tables: 27-bit offset in the table word */
#define DP_SUBST_TRIES                                                                             \
	64u /* rows tried after an owner that can't be used: with nine of ten so, one flow in 900 finds nobody */
#define DP_FILTER_MAX 65536u /* prefixes in all deny and allow lists together */
/* The tables that edged writes, which grow on demand. */
enum dp_table { DP_BACKENDS, DP_NODES, DP_PAGES, DP_ROWS, DP_SERVICES, DP_VIPS, DP_TABLES };
/* The tables that the programs write, which grow with the traffic or, for DP_PULSES, with the token slots in use. */
enum { DP_FLOWS_NEW = DP_TABLES, DP_CLIENTS, DP_SOURCES, DP_PULSES, DP_GROWING };

/* ---- VIPs. Writer edged: entry, then dp_vipmap, then slot; in reverse when a VIP goes.
 * dp_vip (ARRAY, mmapable)     VIP index -> its address and port directories
 * dp_vipmap (HASH)             address -> VIP index
 * dp_vipslot (ARRAY, __u32, mmapable)  dp_vip_slot(address) -> 0: no VIP has this slot; DP_VIP_SLOT_ASK: several have,
 *                              ask dp_vipmap; else the index of the only one. Readers compare the address. */
struct dp_vip {
	__u8 addr[16];
	__u32 dir_tcp; /* directory: dp_portdir[dir * 256 + (port >> 8)] = page index; 0 = no service on TCP */
	__u32 dir_udp;
	__u32 flags; /* DP_VIP_* */
	__u32 pad;
};
DP_ASSERT_SIZE(struct dp_vip, 32);
#define DP_VIP_REJECT 1u /* what no service takes is answered with an ICMP error, within a limit */
/* In no edge's vip_prefix, so it may be another host's address: of this machine's own packets, only those for a service are taken. */
#define DP_VIP_UNLISTED 2u
/* A machine's own address: only the ports that have a service belong to the VIP (bpf/edge/dp_share.h). */
#define DP_VIP_SHARED 0x100u
/* With SHARED: the address is another machine's. Packets from a public interface are not taken. */
#define DP_VIP_REMOTE 0x200u
/* With REMOTE: the address may mean another host here. This machine's own packets are not taken either. */
#define DP_VIP_AMBIGUOUS 0x400u
/* The network leads to no other edge for this address: it is a placeholder, or the public side of this edge's NAT. */
#define DP_VIP_ONLY_HERE 0x800u
/* The bytes of 192.0.0.8 and of 100:0:0:1::1 (edge/model/share.h). */
#define DP_PLACEHOLDER4 [10] = 0xff, [11] = 0xff, [12] = 192, [15] = 8
#define DP_PLACEHOLDER6 [0] = 1, [7] = 1, [15] = 1
/* SO_PRIORITY of health checks, which must reach a backend on the shared address and not its service. This value needs no
 * privilege, and the kernel derives it from no TOS. */
#define DP_CHECK_PRIORITY 5
#define DP_PROXY_PRIORITY 3 /* another such value, which marks the ports of edgeproxy */
#define DP_VIP_SLOTS 16384u
#define DP_VIP_SLOT_ASK 0xffffffffu

/* dp_portdir (ARRAY, __u32, mmapable): page index, 0 = no service on these 256 ports. Writer edged.
 * dp_portpage (ARRAY, __u32, mmapable): dp_portpage[page * 256 + (port & 255)] = service index. Writer edged. */
#define DP_PORTS_PER_PAGE 256u
/* In a word of dp_portpage: the port is in a backend's outbound block, and the other bits are its dp_backend index. */
#define DP_PORT_BLOCK (1u << 31)

/* ---- dp_svc (ARRAY, mmapable): one service in one family, or one part of a split port range. Writer edged.
 * `table` is stored and read as one aligned 64-bit word: that store is the flip to a rebuilt table. */
struct dp_svc {
	__u64 table; /* DP_TABLE(offset, size class), 0 = no table: drop no_backend */
	__u32 flags; /* DP_SVC_* */
	__u32 rows; /* rows of the table in force, for readers of dumps; the program derives it from `table` */
	__u16 port_lo; /* lowest port of the service or part */
	__u8 hash;     /* enum dp_hash_policy */
	__u8 family;   /* 4 or 6 */
	__u32 svc_id;  /* 32-bit hash of the service's name, the same for both families */
	__u32 local_slot; /* 1 + dp_local slot of a live backend of it here, 0 = none: for tokens that miss */
	__u32 pps; /* DP_SVC_GATE: packets a second of the whole service at this edge, 0 = no limit */
	__u32 source_pps; /* the same for each source prefix */
	__u32 syn_pps;	  /* more SYNs a second than this: clients are challenged; 0 = never */
	__u32 hop_pps;	  /* second-chance hops a second at this worker, 0 = the default */
	__u8 prefix4;	  /* bits of a source prefix for source_pps, IPv4 */
	__u8 prefix6;
	__u8 pad[2];
	__u32 udp_idle_s; /* a silent client belongs to its backend for so long, 0 = the default */
	__u32 tcp_idle_s;
	__u8 pad2[8];
};
DP_ASSERT_SIZE(struct dp_svc, 64);
#define DP_SVC_GATE 1u	    /* has a limit or a list: ask the gate */
#define DP_SVC_FILTER 2u    /* has prefixes of its own in dp_filter */
#define DP_SVC_CLOSED 4u    /* only sources that a prefix of its own allows */
#define DP_SVC_QUIC 8u	    /* connection ids name the backend, see dp_quic */
#define DP_SVC_DIRECT 16u   /* return=direct: the worker answers from the VIP itself */
#define DP_SVC_CARRY 32u    /* mtu=carry: no too-big to clients, the mesh fragments */
#define DP_SVC_UDP_STAY 64u /* udp_suspect=stay: UDP flows are looked for on suspect nodes, too */
#define DP_SVC_FAIL_RESET 256u /* on_failure=reset: a failing backend's connections are reset */
#define DP_SVC_REJECT 512u     /* reject=on and no backend is usable: new flows are refused */
#define DP_SVC_DISTANT 1024u   /* dp_distant has flows of it */
#define DP_SVC_LISTED 2048U    /* other regions get no new flows of it, and have listed theirs */
#define DP_SVC_LEFT 4096U      /* this region has lost rows to another, and has listed its flows */
#define DP_SVC_LOAD 32768u     /* workers count dp_pulse.requests */

enum dp_hash_policy {
	DP_HASH_5TUPLE = 0,
	DP_HASH_SOURCE = 1,
	DP_HASH_PACKET = 2,
};

/* Table word: offset (rows) in bits 0..31, size class in bits 32..39, bit 63 set when there is a table. */
#define DP_TABLE_VALID (1ull << 63)
#define DP_TABLE(offset, size_class)                                                               \
	(DP_TABLE_VALID | ((__u64)(size_class) << 32) | (__u32)(offset))
#define DP_TABLE_OFFSET(word) ((__u32)(word))
#define DP_TABLE_CLASS(word) ((__u32)((word) >> 32) & 0xffu)
#define DP_SIZE_CLASSES 6u
/* Primes, so that Maglev's skip visits every row (Maglev, NSDI 2016, section 3.4); class 5 is for one backend alone. */
#define DP_SIZE_CLASS_LIST                                                                         \
	{                                                                                          \
		251u, 1021u, 4099u, 16381u, 65537u, 1u                                             \
	}

/* ---- dp_rows (ARRAY, mmapable): Maglev rows of all services, a flat pool. Writer edged. */
struct dp_row {
	__u32 owner;   /* backend index */
	__u32 prev;    /* previous owner's backend index, 0 = none */
	__u32 formers; /* nodes of its other former owners: dp_former_bits() of each, 0 = none */
	__u32 ever; /* likewise the nodes that the owner may relay to: earlier owners, and siblings of a full one */
};
DP_ASSERT_SIZE(struct dp_row, 16);

/* ---- dp_distant (HASH): a flow that an earlier owner has listed -> dp_former_bits() of that node. Writer edged. */
#define DP_DISTANT_MAX 65536u
struct dp_distant_key {
	__u32 svc_idx;
	__u32 hash; /* dp_flow_hash() */
};
DP_ASSERT_SIZE(struct dp_distant_key, 8);

/* ---- dp_workers (HASH): service index -> the other nodes that have a backend of it on record,
 * whatever its health. A search asks them in the order of their bits. A suspect node is asked only
 * while it has a bit. Writer edged. */
#define DP_WORKER_BITS (2 * DP_NODE_MAX)
struct dp_workers {
	__u32 node_end; /* 1 + the highest node index that has a bit, 0 = none has */
	__u32 flags;	/* DP_WORKERS_* */
	/* A node of this node's region has the bit of its index; any other DP_NODE_MAX more. */
	__u64 bit[DP_WORKER_BITS / 64];
	struct dp_siblings siblings;
};
DP_ASSERT_SIZE(struct dp_workers, 784 + DP_WORKER_BITS / 8);
#define DP_WORKERS_DRAINED 1u /* a backend without rows is healthy, so it may have UDP flows */
/* All owners in the table are suspect, and a reachable node may have flows on a drained or failing backend. */
#define DP_WORKERS_SEARCH_FIRST 2u
#define DP_WORKERS_TRUST_EDGE                                                                      \
	4u /* this node has been cut off, so an edge knows better which nodes are up */

/* ---- dp_backend (ARRAY of __u64, mmapable): one word per backend as an edge sees it. Writer edged.
 * bits 0..23 token, 24..47 node index, 48..55 enum dp_be_state. */
#define DP_BE_WORD(state, node_idx, token)                                                         \
	(((__u64)(state) << 48) | ((__u64)((node_idx)&0xffffffu) << 24) | ((token)&0xffffffu))
#define DP_BE_TOKEN(word) ((__u32)(word)&0xffffffu)
#define DP_BE_NODE(word) ((__u32)((word) >> 24) & 0xffffffu)
#define DP_BE_STATE(word) ((__u32)((word) >> 48) & 0xffu)
enum dp_be_state {
	DP_BE_DEAD = 0, /* also: no such backend */
	DP_BE_UP = 1,
};

/* ---- dp_node (ARRAY, mmapable): one node of the mesh. Writer edged. `state` is written alone, as one word. */
struct dp_node {
	__u32 state;	/* enum dp_node_state */
	__u32 node_num; /* first 4 bytes of the node id */
	__u8 addr[16];	/* mesh address */
	__u16 flags;	/* DP_NODE_* */
	__u16 mtu; /* the measured path MTU. 0: unknown, and the node may not join parts (dp_parts.h) */
	/* The programs set these marks for each tunnel packet other than a ping, and edged clears them. In this node's own entry,
	 * has_heard means that a client's packet arrived for a flow that is not here. */
	__u8 has_sent;
	__u8 has_heard;
	__u16 site_lease_s; /* the site path is used for so long after a sign of life on it */
};
DP_ASSERT_SIZE(struct dp_node, 32);
/* What edge/plan decides. The prober decides the rest. */
#define DP_NODE_PLAN_BYTES __builtin_offsetof(struct dp_node, mtu)
#define DP_MTU_MIN 1088U /* the smallest path MTU that carries parts, and so any packet */
#define DP_MTU_STEP 16U	 /* WireGuard pads a packet to a multiple of this */
enum dp_node_state {
	DP_NODE_DOWN = 0, /* its flows are lost for certain */
	DP_NODE_UP = 1,
	/* Not reached, so it gets new flows only if no other node can serve. A higher value, which maps of an older ABI may
	 * hold, means the same. */
	DP_NODE_SUSPECT = 2,
};
#define DP_NODE_SELF 1u	  /* this machine: deliver here, don't encapsulate */
#define DP_NODE_FAR 2u	  /* known by its region's summary: it knows of us only if we are an edge */
#define DP_NODE_ABROAD 4u /* in another region */
#define DP_NODE_NO_ENDPOINT 8u /* it reaches other such nodes through a relay (dp_mesh_relay.h) */
#define DP_NODE_LOSSY 16u      /* its tunnel is lossy or narrow, so new flows prefer other nodes */
#define DP_NODE_KNOWS_AGES 32u /* it understands DP_TOKEN_AGE() */

/* ---- dp_known (HASH): mesh address -> node index; GRE from any other source is dropped. Writer edged. */
struct dp_addr_key {
	__u8 addr[16];
};
DP_ASSERT_SIZE(struct dp_addr_key, 16);

/* ---- dp_num (HASH): node number -> node index, for the GRE sequence word. Writer edged. */

/* ---- dp_l2 (ARRAY): node index -> its Ethernet next hop. Writer: on a fabric edgefwd, from the neighbour table; in a site
 * the programs, from returned pings. */
struct dp_l2 {
	__u8 addr
		[16]; /* the mesh address it belongs to: node indexes are used again, readers compare */
	__u8 dst[6];
	__u8 src[6];
	__u32 ifindex; /* 0 = not known: the kernel finds the neighbour, in TC */
	/* Only a site uses the remaining fields. */
	__u64 heard_ticks;   /* jiffies at the last sign of life on this path */
	__u32 unanswered;    /* pings sent since one returned */
	__be16 ping_port_be; /* their source port */
	__u16 pad;
};
DP_ASSERT_SIZE(struct dp_l2, 48);

/* ---- dp_site (ARRAY[1]): this node's site interface. Writer edgefwd. */
struct dp_site {
	__u32 ifindex; /* 0 = none */
	__u8 mac[6];
	__u8 pad[2];
};
DP_ASSERT_SIZE(struct dp_site, 12);

/* ---- dp_quic (HASH): server id in a connection id -> backend index. Writer edged. docs/design/datapath.md has the encoding. */
struct dp_quic_key {
	__u32 svc_id;
	__u32 server_id; /* host order */
	__u8 family; /* of the packet: one server may be a backend of each family, under one id */
	__u8 pad[3];
};
DP_ASSERT_SIZE(struct dp_quic_key, 12);
#define DP_QUIC_ID_AT 1u /* where the server id stands in a connection id, behind the first octet */
#define DP_QUIC_ID_BYTES                                                                           \
	4u /* server id, big-endian; at least 4 octets of nonce follow (draft-ietf-quic-load-balancers) */
#define DP_QUIC_CONFIG 0u /* the first octet's upper 3 bits; no other configuration is read */

/* ---- dp_filter (LPM_TRIE): deny and allow lists. Writer edged. */
struct dp_filter_key {
	__u32 prefix_bits; /* 32 + those of the address (v4-mapped: 96 + the prefix length) */
	__u32 svc_id;	   /* 0 = of every service */
	__u8 addr[16];
};
DP_ASSERT_SIZE(struct dp_filter_key, 24);
enum dp_filter_verb { DP_FILTER_DENY = 1, DP_FILTER_ALLOW = 2 }; /* the value, __u32 */

/* The destinations that outbound senders reach directly. */
#define DP_LANS_MAX 80u
struct dp_lans {
	__u64 count;
	struct dp_lan {
		__u64 addr[2], mask[2];
	} lan[DP_LANS_MAX];
};

/* ---- dp_ctl (ARRAY[1], mmapable): what is switched at run time. Writer edged; zero = all off. */
struct dp_ctl {
	__u32 flags;	       /* DP_CTL_* */
	__u32 capture_every;   /* one packet in so many goes to dp_capture, 0 = none */
	__u64 capture_reasons; /* bit per enum dp_reason; 0 = all */
	__u32 hist_every;      /* time one packet in so many, 0 = none */
	__u32 quic_gen; /* counts changes of dp_quic: what programs remember of it holds for one number */
	__u64 capture_reasons_hi; /* reasons 64 and up */
	__u64 probe_cookie;	  /* SO_COOKIE of the socket that sends path probes, 0 = none */
	struct dp_lans lans;
};
DP_ASSERT_SIZE(struct dp_ctl, 48 + 32 * DP_LANS_MAX);
#define DP_CTL_FILTER 1u   /* there are prefixes of every service in dp_filter */
#define DP_CTL_OUTBOUND 2u /* dp_sender has entries */
#define DP_CTL_BYPASS 4u   /* traffic to some peer goes through a third node */

struct dp_port_rule {
	__u16 lo, hi; /* ports of the service */
	__u16 shift;
	__u16 l4_proto; /* 0 = unused */
};

/* ---- dp_local (ARRAY, mmapable): this worker's backends by token slot. Writer edged. */
struct dp_local {
	__u8 addr[16]; /* where the application listens; v4-mapped for IPv4 */
	__u32 svc_idx; /* dp_svc index this backend serves */
	__u32 ifindex; /* bridge (or lone veth/tap) it is reached through, 0 = a socket of this host */
	__u16 port_shift; /* backend port - service port, modulo 65536, unless a rule has the port */
	__u16 use_count;  /* 10 bits: the token's second half */
	__u32 backend_idx; /* this backend's own index in dp_backend, for counters */
	__u8 live;	   /* 1 or DP_LIVE_PROXIED = serves; 0 = slot is free or resting */
	__u8 range_count;
	__u8 tcp_ranges;
	__u8 has_rules;
	__u32 health_id; /* changes whenever the backend fails or recovers; see dp_pulse */
	__u32 max_conns, max_client_conns; /* 0 = no limit */
	/* The backend's first port of each range of the service: those of TCP, then those of UDP. */
	__u16 range_lo[DP_RANGES_MAX];
	__u16 range_hi[DP_RANGES_MAX]; /* their last ports */
	struct dp_port_rule rule[DP_RANGES_MAX];
	__u32 releases_clients; /* hash=source sends it no new flow for the sake of an older one */
	__u16 netns;		/* 1 + the id of a guest's network namespace, 0 = unknown */
	__u16 twin; /* 1 + the slot of the same application's other family, if both have max_conns */
	__u32 veth; /* the host's end of its container's veth pair, 0 = it is tied to no container */
	__u32 is_node_port; /* for edgefwd: the host routes its replies before it undoes NAT */
};
DP_ASSERT_SIZE(struct dp_local, 256);
#define DP_LIVE_PROXIED 2u /* its packets get dp_self.proxy_tag */
#define DP_TOKEN_SLOT_BITS 14u
#define DP_TOKEN_USE_BITS 10u
#define DP_TOKEN(slot, use_count) ((((use_count)&0x3ffu) << DP_TOKEN_SLOT_BITS) | ((slot)&0x3fffu))
#define DP_TOKEN_NONE 0xffffffu /* the packet is to begin no flow */
/* In a search: the sender serves the packet's client at present. An older worker reads it as an unknown backend. */
#define DP_TOKEN_CLIENT_ACTIVE DP_TOKEN(DP_LOCAL_MAX - 1, 0x3feu)
/* Like DP_TOKEN_NONE, from a worker that has an assured flow with these ports. That flow has been silent for so many seconds. */
#define DP_TOKEN_AGE(silent_s) DP_TOKEN(DP_LOCAL_MAX - 1, silent_s)
#define DP_TOKEN_AGE_MAX_S 1000u
#define DP_TOKEN_SLOT(token) ((token)&0x3fffu)
#define DP_TOKEN_USE(token) (((token) >> DP_TOKEN_SLOT_BITS) & 0x3ffu)

/* ---- GRE key on the wire (RFC 2890; host order here): 2 bits version, 6 bits flags, 24 bits token. */
#define DP_GRE_VERSION 0u
#define DP_GRE_KEY(flags, token)                                                                   \
	((DP_GRE_VERSION << 30) | ((__u32)(flags) << 24) | ((token)&0xffffffu))
#define DP_GRE_KEY_VERSION(key) ((key) >> 30)
#define DP_GRE_KEY_FLAGS(key) (((key) >> 24) & 0x3fu)
#define DP_GRE_KEY_TOKEN(key) ((key)&0xffffffu)
#define DP_GRE_F_REPLY                                                                             \
	1u /* worker -> edge: decapsulate and send to the client; token is the backend's slot, or 0 */
#define DP_GRE_F_SECOND                                                                            \
	2u /* second chance: passed on by a worker; sequence word = edge's node number */
/* With SECOND: the packet came back from a worker that does not have the flow. */
#define DP_GRE_F_FINAL 4u
/* With SECOND, sent by nodes of ABI 4 only: the receiver is to find the flow. */
#define DP_GRE_F_ASK 8u
/* Alone: the packet came back, and the sequence word is a set of nodes to ask (dp_former_bits()). */
#define DP_GRE_F_TELL 16u
/* With SECOND: the sender has no entry for the flow, and it understands TELL.
 * Alone, from an edge: its row has former owners that the receiver's table lacks. */
#define DP_GRE_F_SEARCH 32u
/* The sequence word of a reply that the edge's kernel must not merge. GRO leaves GRE packets with a sequence word alone. */
#define DP_GRE_SEQ_UNMERGED 1u
/* The keys of a tunnelled ping on its way out and back. It always has a sequence word. */
#define DP_GRE_KEY_PING DP_GRE_KEY(DP_GRE_F_REPLY, 0xfffffeu)
#define DP_GRE_KEY_PING_BACK DP_GRE_KEY(DP_GRE_F_REPLY, 0xfffffdu)
/* The sequence word of a site ping names both nodes, which keeps two meshes with equal addresses apart. It is never 0. */
#define DP_GRE_SEQ_SITE(num_a, num_b) (((num_a) ^ (num_b)) << 2 | 1u)
#define DP_GRE_SEQ_BROADCAST 2u /* added if the ping left as a broadcast */
#define DP_GRE_BYTES 8u		/* flags+protocol, key */
#define DP_GRE_SEQ_BYTES                                                                           \
	4u /* with the sequence word: previous owner's node number, or with SECOND and FINAL the edge's */

/* ---- Metadata from XDP to TC, in front of a packet for a backend. It names rows of one set of maps, so a program of another
 * ABI does not read it, and decides by itself. Nothing in it may differ between the packets of one flow: GRO merges only
 * what has equal metadata. */
#define DP_VERDICT_VERSION DP_ABI_VERSION
struct dp_verdict {
	__u16 magic;  /* DP_VERDICT_MAGIC */
	__u8 version; /* DP_VERDICT_VERSION */
	__u8 verdict; /* enum dp_verdict_kind */
	__u32 row; /* FORWARD: absolute index into dp_rows, after substitution. BACKEND: backend index */
	__u32 svc_idx;
	__u32 key;	/* TUNNEL: the GRE key, host order */
	__u32 from_idx; /* TUNNEL: dp_node index of the sender */
	__u32 seq; /* TUNNEL: sequence word, 0 = none. FORWARD: previous owner, a backend index, 0 = none */
};
DP_ASSERT_SIZE(struct dp_verdict, 24);
#define DP_VERDICT_MAGIC 0xed6eu
enum dp_verdict_kind {
	DP_VERDICT_FORWARD = 1, /* the owner of `row` gets it */
	DP_VERDICT_BACKEND = 2, /* that backend gets it, whatever the rows say (connection ids) */
	DP_VERDICT_TUNNEL = 3,	/* was in a tunnel, which XDP took off */
};

/* ---- dp_host (ARRAY[1]): facts about this host. Writer edgefwd. */
struct dp_host {
	__u32 abi; /* DP_ABI_VERSION; edged refuses another one */
	__u32 mesh_ifindex;
	__u32 uplink_ifindex; /* replies to clients and local deliveries go through this one */
	__u32 gre_mark; /* skb mark of packets that our programs encapsulated; random per boot. Here in every ABI */
	__u8 uplink_mac[6];
	__u16 mesh_mtu;	     /* bytes of the largest outer packet */
	__u8 mesh_addr4[16]; /* own mesh addresses, zero = none */
	__u8 mesh_addr6[16];
	__u32 deliver_ifindex4; /* host sockets get their packets through it: the uplink, or 0 = the mesh device */
	__u32 deliver_ifindex6; /*   itself, where reverse path filtering would refuse the uplink */
	__u32 flags;		/* DP_HOST_* */
	__u32 uplink_mtu;	/* the smallest of the working uplinks, 0 = not known */
	__u32 limit[DP_GROWING]; /* the size to which each table may grow */
};
DP_ASSERT_SIZE(struct dp_host, 112);
#define DP_HOST_FABRIC 1u	/* the mesh is a trusted Ethernet: XDP takes tunnels off there */
#define DP_HOST_UPLINKS 2u	/* several uplinks: the programs look up the route to a client */
#define DP_HOST_FABRIC_OUT 4u	/* and XDP on the public interfaces puts them on (dp_l2) */
#define DP_HOST_FABRIC_REPLY 8u /* and XDP on the mesh interface can send out of every uplink */
#define DP_HOST_EDGE 32u	/* has a public interface */
#define DP_HOST_NO_META 16u	/* the kernel or a driver lets XDP leave no metadata */
#define DP_HOST_YOUNG 64u      /* no older edgefwd's program runs: new flows go to dp_young alone */
#define DP_HOST_NOT_OLDER 128u /* and nobody asks for what those had */
/* dp_bport has the port of every flow. Flows that were adopted from another ABI have no marks. */
#define DP_HOST_ALL_PORTS 0x100u
#define DP_HOST_SITE 0x200u	  /* the site interface is usable */
#define DP_HOST_TAGS 0x400u	  /* the programs tag packets for edgeproxy */
#define DP_HOST_BOND 0x1000u	  /* the site or fabric interface is a bond */
#define DP_HOST_EXTRA_IFS 0x4000u /* dp_tc_up_out also runs on interfaces that are no uplinks */
#define DP_HOST_UNMERGED 0x8000u  /* a merged datagram from the mesh may not fit its uplink */
/* The upper half of the flags: kernel ticks per second of the flow table's clock (seen_s). */
#define DP_HOST_HZ_SHIFT 16u

/* ---- dp_own (ARRAY): this machine's own addresses, by hash; a collision takes one of the next slots. Writer edgefwd: an address,
 * and zero behind it; TC: by which interface its last packet to a VIP left. */
#define DP_OWN_SLOTS 1024u /* a power of two */
#define DP_OWN_TRIES 4u
struct dp_own {
	__u8 addr[16];	 /* zero = none */
	__u32 ifindex;	 /* 0 = there was none yet: the uplink */
	__u8 mac[6];	 /* of that interface */
	__u8 has_routed; /* dp_routed may have an address with this hash */
	__u8 pad[5];
};
DP_ASSERT_SIZE(struct dp_own, 32);

/* ---- dp_self (ARRAY[1]): what gossip says about this node. Writer edged. */
struct dp_self {
	__u64 seed[2]; /* SipHash key of the flow hash: the same on all nodes of a cluster */
	__u32 node_num;
	__u32 node_idx; /* this node's own index in dp_node */
	__u32 ready; /* 1 = seed and tables are in; before that every VIP packet is dropped (not_ready) */
	__u32 proxy_tag; /* see bpf/worker/dp_tag.h; 0 = none */
};
DP_ASSERT_SIZE(struct dp_self, 32);

/* ---- dp_beat (ARRAY[1], mmapable): heartbeats, CLOCK_MONOTONIC seconds. Writers: each its own word. */
struct dp_beat {
	__u64 edgefwd_s;
	__u64 edged_s;
	__u64 limit_changes; /* edged counts the changes of connection limits in dp_local */
};
DP_ASSERT_SIZE(struct dp_beat, 24);

/* ---- Flow tables of a worker. Assured flows: dp_fwd and dp_rev (HASH); all others: dp_young. Writer: the TC programs. They have
 * a version of their own and survive ABI bumps. */
#define DP_FLOW_VERSION 3
struct dp_flow_fwd_key {
	__u8 client[16];
	__u8 vip[16];
	__be16 cport_be;
	__be16 vport_be;
	__u8 l4_proto;
	__u8 pad[3];
};
DP_ASSERT_SIZE(struct dp_flow_fwd_key, 40);

struct dp_flow_fwd {
	__u32 slot; /* dp_local slot */
	__u16 use_count; /* of that slot when the flow began: another one means another backend lives there */
	__be16 cport_be; /* client's port as the application sees it: shifted when two flows would share a reply key */
	__u32 edge_idx; /* dp_node index of the edge that sent the last packet; own index = this machine */
	__u32 seen_s; /* seconds since boot, for idle times */
	/* dp_node index of the node that has this flow, 0 = it is here. Without cport_be the entry is
	 * a struct dp_flow_note. With cport_be it is this worker's own entry, in doubt. */
	__u32 away_idx;
	__u32 state; /* a copy of the reverse entry's, which counts only after that entry is evicted */
};
DP_ASSERT_SIZE(struct dp_flow_fwd, 24);

/* In the place of a forward entry: the flow is on another node, or is being looked for there
 * (bpf/worker/dp_search.h). */
struct __attribute__((__may_alias__)) dp_flow_note {
	__u32 formers; /* the nodes to ask first: dp_former_bits() of each */
	__u16 cursor;  /* where the search goes on if away_idx sends a packet back */
	__be16 zero;
	__u32 edge_idx;
	__u32 seen_s;
	__u32 away_idx;
	__u32 state; /* DP_NOTE_ flags, and a count in multiples of DP_NOTE_LATE */
};
DP_ASSERT_SIZE(struct dp_flow_note, 24);
#define DP_NOTE_SKIPPED 0x100u /* the search has passed over a suspect node */
#define DP_NOTE_EDGE 0x200u    /* the next node to ask is the edge */
#define DP_NOTE_LATE 0x10000u  /* a packet came back from a node that was asked earlier */

/* In the place of a forward entry, under a key with protocol 0: where a client of a service with
 * hash=source has its flows (bpf/worker/dp_affinity.h). */
struct __attribute__((__may_alias__)) dp_affinity {
	__u32 slot;
	__u16 use_count;
	__u16 pad;
	__u32 connections; /* established TCP connections */
	__u32 seen_s;	   /* last packet of any flow */
	__u32 away_idx;	   /* not 0: the flows are on that node, and only until_s counts */
	__u32 until_s;	   /* when the last UDP flow, or the relayed flow, expires; 0 = none */
};
DP_ASSERT_SIZE(struct dp_affinity, 24);

/* Bits; the first three of TCP alone. */
enum dp_flow_state {
	DP_FLOW_OPEN = 0,
	DP_FLOW_FIN_IN = 1,   /* the client's FIN was seen */
	DP_FLOW_FIN_OUT = 2,  /* the backend's */
	DP_FLOW_CLOSING = 4,  /* both were, or a reset of either side */
	DP_FLOW_ENDING = 7,   /* any of these */
	DP_FLOW_ANSWERED = 8, /* UDP: the backend has said something */
	DP_FLOW_DIRECT =
		16, /* to the machine's own address, which stands in the place of a VIP (dp_direct.h) */
	/* With return=direct, the ways that the connection's SYN-ACKs have taken (dp_return.h). */
	DP_FLOW_SENT_DIRECT = 32,
	DP_FLOW_SENT_BY_EDGE = 64,
	DP_FLOW_SENT_BOTH = 96,
	/* With DP_FLOW_CLOSING: the worker has given the connection up, and keeps only its reverse entry. */
	DP_FLOW_ORPHAN = 128,
	/* The flow has probably ended, so it is not open. Its packets are still translated, and the client's next one reopens it. */
	DP_FLOW_LAPSED = 256,
	DP_FLOW_HAD_SOCKET =
		512, /* a lookup has found its socket, so a later miss means that it is gone */
	/* An outbound backend has begun this UDP flow from the service's port. No other worker is asked for it. */
	DP_FLOW_CLAIMED = 1024,
	DP_FLOW_READING = 2048, /* the application has kept its socket after its FIN */
	DP_FLOW_LET_GO =
		4096, /* it has finished with its socket, but its FIN may wait behind data */
};

/* dp_bport (ARRAY): TCP's 65,536 ports behind UDP's -> 1 + slot of a backend that listens there, 0 = none. Writer TC. */
#define DP_BPORTS (2u << 16)
#define DP_BPORT_SHIFTED                                                                           \
	(1u << 31) /* some of who asked the machine itself have another port there (dp_direct.h) */
#define DP_BPORT_GUEST (1u << 30) /* containers or VMs have backends on this port (dp_guest.h) */
#define DP_BPORT_SLOT (DP_BPORT_GUEST - 1)

struct dp_flow_rev_key {
	__u8 client[16];
	__u8 local[16]; /* zero for host sockets: a wildcard application answers from any address */
	__be16 cport_be; /* as the application sees it */
	__be16 bport_be; /* the application's port */
	__u8 l4_proto;
	__u8 pad[3];
};
DP_ASSERT_SIZE(struct dp_flow_rev_key, 40);

struct dp_flow_rev {
	__u8 vip[16];
	__be16 vport_be;
	__be16 cport_be; /* the client's real port */
	__u32 edge_idx;
	__u32 seen_s;
	__u32 slot;
	__u16 use_count; /* of that slot when the flow began */
	/* TCP, unassured: what the client has to repeat of the SYN-ACK, 0 = none was seen. Assured: enum dp_request_stage. */
	__u16 proof;
	__u32 state; /* enum dp_flow_state; only bpf/worker/dp_state.h changes it */
};
DP_ASSERT_SIZE(struct dp_flow_rev, 40);

/* dp_young (ARRAY): entries of flows that are not assured, which come and go by the million (bpf/worker/dp_young.h). A key lies in one of the
 * ways of the set that its hash names. */
#define DP_YOUNG_WAYS 8u
#define DP_YOUNG_SETS(flows)                                                                       \
	(((flows) / 4 + 1) * 2) /* two entries each, in twice the room that they need */
#define DP_YOUNG_FLOWS(sets) (((sets) / 2 - 1) * 4)
enum dp_young_kind { DP_YOUNG_FWD = 0, DP_YOUNG_REV = 1 }; /* in even sets, in odd ones */
struct dp_young_way {
	__u64 key[5]; /* struct dp_flow_fwd_key or dp_flow_rev_key */
	__u64 value[5];
};
DP_ASSERT_SIZE(struct dp_young_way, 80);
struct dp_young {
	struct bpf_spin_lock lock; /* of who adds or removes */
	__u32 tag[DP_YOUNG_WAYS];  /* of the key's hash, 0 = free */
	__u8 used;		   /* bit per way: written or looked up since the hand came by */
	__u8 hand;		   /* the way that is looked at next when all are taken */
	__u16 left_s;		   /* when an entry was last removed */
	struct dp_young_way way[DP_YOUNG_WAYS];
};
DP_ASSERT_SIZE(struct dp_young, 680);

/* ---- dp_meet (ARRAY, __u32): node indexes of edges, 0 = none. A reply whose own edge is down
 * leaves through one of them. Writer edged. */
#define DP_MEET_ROWS 1024u

/* ---- dp_frag and, for WORKER_OUT, dp_frag_out (LRU_HASH): what was decided for the first fragment of a datagram, for those that follow it.
 * Writer: XDP and TC programs; touched by fragments only. */
struct dp_frag_key {
	__u8 src[16];
	__u8 dst[16];
	__u32 id;      /* IPv6 fragment id, or the IPv4 id */
	__u8 l4_proto; /* IPv4; 0 for IPv6 */
	__u8 where;    /* enum dp_frag_where */
	__u8 pad[2];
};
DP_ASSERT_SIZE(struct dp_frag_key, 40);
enum dp_frag_where {
	DP_FRAG_EDGE_IN = 0,	/* client -> edge */
	DP_FRAG_WORKER_IN = 1,	/* edge -> worker */
	DP_FRAG_WORKER_OUT = 2, /* backend -> */
	DP_FRAG_EDGE_OUT = 3,	/* worker -> edge */
};
struct dp_frag {
	__u32 row; /* EDGE_IN: the backend; WORKER_IN: dp_hop.origin */
	__u32 unused;
	__u32 svc_idx;
	__u32 slot;	/* WORKER_IN: dp_local slot */
	__u32 node_idx; /* WORKER_IN: away_idx of the flow; WORKER_OUT: the edge it goes back to */
	__u32 seen_s;
	__u32 count;	   /* fragments that followed */
	__u16 drop;	   /* not 0: the first one was not served, nor are these */
	__u16 first_bytes; /* of the datagram, in the first one: no other may begin before them */
	__u8 vip[16];	   /* WORKER_OUT */
};
DP_ASSERT_SIZE(struct dp_frag, 48);

/* ---- Counters. dp_reason (PERCPU_ARRAY of __u64 by enum dp_reason); writer: programs, one bump per exit.
 * dp_be_stat (PERCPU_ARRAY of struct dp_stat by backend index). */
struct dp_stat {
	__u64 packets;
	__u64 bytes;
	__u64 replies; /* of a backend: TCP and UDP packets that it sent here, or that came from it */
};
DP_ASSERT_SIZE(struct dp_stat, 24);

/* dp_svc_stat (PERCPU_ARRAY by service index). It begins like struct dp_stat. */
struct dp_service_stat {
	__u64 packets;
	__u64 bytes;
	__u64 drops; /* a sum of DP_DROPS(); only the difference of two readings can be split */
	__u64 mesh_packets, mesh_bytes; /* the part that another node has counted first */
};
DP_ASSERT_SIZE(struct dp_service_stat, 40);
/* limited: packets that a limit or filter dropped. requests: SYNs and datagrams among those, or without a backend. */
#define DP_DROPS(limited, requests) ((__u64)(requests) << 32 | (limited))
#define DP_DROPS_LIMITED(drops) ((__u32)(drops))
#define DP_DROPS_REQUESTS(drops) ((__u32)((drops) >> 32))

/* ---- Data-path ping (docs/design/wire-format.md). UDP to the mesh address, answered in TC. */
#define DP_PING_PORT                                                                               \
	7947u /* destination port of requests; replies go to the request's source port */
#define DP_PING_BYTES 16u	     /* the shortest payload: release 0.1 sends no form */
#define DP_PING_MAGIC_BE 0x65645031u /* "edP1", as it stands on the wire */
struct dp_ping {
	__be32 magic_be;
	__be32 kind_be; /* 0 request, 1 reply */
	__u8 cookie[8];
	__be32 form_be; /* enum dp_ping_form */
};
DP_ASSERT_SIZE(struct dp_ping, 20);
enum dp_ping_form {
	DP_PING_BARE = 1,   /* plain UDP */
	DP_PING_OFFER = 2,  /* the reply to BARE of a node that answers the next forms */
	DP_PING_TUNNEL = 3, /* in GRE, through the mesh device */
	DP_PING_SITE = 4,   /* in GRE and padded to the mesh MTU, over the site interface */
	DP_PING_SIZE = 5,   /* like TUNNEL, but padded to measure the path MTU */
	DP_PING_XLAT = 6,   /* becomes an offer of dp_xlat_abi.h, which has no reply */
	DP_PING_XLAT_AGREED = 7,
	DP_PING_BYPASS = 8, /* like TUNNEL, through the node whose index (__u32) follows the ping */
	DP_PING_BYPASS_OUT = 9, /* like BYPASS, but it returns as the peer's traffic does */
};
#define DP_PING_IS_BYPASS(form) ((form) == DP_PING_BYPASS || (form) == DP_PING_BYPASS_OUT)

/* ---- Path probes (bpf/worker/dp_path_probe.h). edged sends a datagram to DP_PING_PORT of a VIP. It holds the
 * backend's token (__u32, host order) and an IP packet to that backend, from one of these ports.
 * They lie above Linux's ephemeral ports, so few real clients use them.
 * With DP_GRE_F_ASK beside the token, the packet only names a connection (bpf/worker/dp_look.h). */
#define DP_PATH_PROBE_PORT_LO 0xef00u
#define DP_PATH_PROBE_PORTS 256u
#define DP_IS_PATH_PROBE_PORT(port) ((__u32)(port)-DP_PATH_PROBE_PORT_LO < DP_PATH_PROBE_PORTS)

/* ---- dp_copies (RINGBUF): a datagram of a search. Its payload follows this record. */
struct dp_copy {
	struct dp_flow_fwd_key flow;
	__u32 from_idx, to_idx; /* the distant nodes that return it and get it; 0 = none */
	__u32 token, edge_num;
	__u16 segment_bytes; /* of each payload, if GRO has merged datagrams */
	__u8 is_unmarked;    /* only a note has sent it on */
	__u8 frag_head4; /* as in dp_pkt. If it is not 0, the payload is a fragment with its IP headers */
};
DP_ASSERT_SIZE(struct dp_copy, 60);

/* ---- dp_pulse and dp_signal: see dp_outcome_abi.h. */
DP_ASSERT_SIZE(struct dp_sample, 24);
DP_ASSERT_SIZE(struct dp_outcomes, 96);
DP_ASSERT_SIZE(struct dp_pulse, 1536);
DP_ASSERT_SIZE(struct dp_cpu_pulse, 128 + sizeof(struct dp_pulse));
DP_ASSERT_SIZE(struct dp_signal, 40);

#endif
