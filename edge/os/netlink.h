/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/netlink.h - rtnetlink: events and dumps in, routes and neighbour entries out.
 *
 * Two sockets: events (non-blocking; a socket filter lets only default routes, those of ours that go, and neighbours without an answer through,
 * so that a full BGP table or a busy segment costs nothing) and requests (blocking, answered at once by the kernel).
 * Memory   what a callback gets is valid during the call
 * Errors   0 or negative errno; -ENOBUFS from nl_drain: events were lost, dump again
 * Threads  a struct nl belongs to one thread
 */
#ifndef EDGE_OS_NETLINK_H
#define EDGE_OS_NETLINK_H

#include <net/if.h>
#include <stdbool.h>

#include "edge/os/netlink_request.h"
#include "gossip/base/err.h"

/* Protocol numbers. BGP daemons export every route that has the first, so only announce routes may have it. */
#define NL_PROTO_ANNOUNCE 237
#define NL_PROTO_INTERNAL 238 /* all other routes of edgefwd */
#define NL_PROTO_RULE 237     /* the rules of version 0.1 for local clients */

struct nl_link {
	int ifindex;
	char name[IFNAMSIZ];
	uint8_t mac[6];
	uint16_t kind; /* ARPHRD_* */
	bool has_mac;  /* Ethernet: 6 bytes */
	bool is_arp;   /* neighbours are resolved on it */
	bool is_up;
	bool has_carrier; /* implies is_up */
	bool is_gone;	  /* RTM_DELLINK */
	bool is_guest;	  /* veth or tap: the near end of a container's or VM's interface */
	bool is_veth, is_bridge;
	bool is_macvlan;   /* also ipvlan, and their tap variants */
	int32_t peer_nsid; /* negative: it has no peer in another namespace */
	uint32_t peer_ifindex;
	int master; /* bridge or the like that it is a port of, 0 = none */
	uint32_t mtu;
};
struct nl_addr {
	int ifindex;
	struct ip_addr addr;
	struct ip_addr peer; /* the other end of a point-to-point device, or else addr */
	uint8_t bits;	     /* of the 128 */
	uint32_t metric;
	bool is_global, is_permanent;
};
/* A route with several next hops is reported once for each. */
struct nl_route {
	uint8_t family; /* AF_INET, AF_INET6 */
	uint8_t kind;	/* RTN_UNICAST, RTN_BLACKHOLE, ... */
	uint8_t protocol;
	uint32_t table;	  /* 0 = main, where a route is set or removed */
	uint8_t dst_bits; /* of the family's 32 or 128 */
	bool is_gone;	  /* RTM_DELROUTE */
	bool is_down;	  /* the next hop is dead, or its interface has no carrier */
	struct ip_addr dst;
	struct ip_addr gateway; /* zero = none */
	struct ip_addr src;	/* preferred source, zero = none */
	uint32_t metric, mtu;	/* mtu: 0 = none */
	bool is_multipath;
	bool is_special;  /* it has metrics, an encapsulation, a TOS or a source prefix */
	uint32_t prog_id; /* of edgefwd's BPF program on the route, 0 = none */
	int prog_fd;	  /* the same program, where the route is set */
	int oif;
};
/* What comes in by `iif` (lo: what this machine sends) towards `dst` is looked up in `table` first. */
struct nl_rule {
	struct ip_addr dst, src;
	char iif[IFNAMSIZ];
	uint32_t table; /* 0: the rule rejects the packet */
	uint32_t priority;
	uint32_t mark;	   /* only packets with this mark match, 0 = any */
	uint16_t sport[2]; /* the first and the last source port, 0 = any */
	uint16_t dport[2];
	uint8_t family;
	uint8_t dst_bits, src_bits; /* of the family's 32 or 128 */
	uint8_t min_bits;	    /* routes with a shorter prefix are ignored */
	uint8_t l4_proto;
	bool is_unmarked; /* only packets without a mark are known to match */
	bool is_portless; /* only lookups without a destination port match */
	bool is_detour;	  /* NL_PROTO_INTERNAL */
	bool is_own;	  /* NL_PROTO_RULE */
	bool is_special;  /* it selects by more than addresses, iif and is_unmarked, or it jumps */
	bool is_gone;	  /* RTM_DELRULE */
};
#define NL_RULE_PORT_MAX 65534u /* the kernel refuses 65535 */
/* These bytes identify a rule of edgefwd. They have no padding. */
#define NL_RULE_KEY_BYTES offsetof(struct nl_rule, is_special)
struct nl_neigh {
	int ifindex;
	struct ip_addr addr;
	uint16_t state; /* NUD_* */
	uint64_t confirmed_ago_ms;
	uint8_t mac[6];
	bool has_mac;
	bool is_gone;
};

/* Any may be NULL. */
struct nl_cbs {
	void (*link_cb)(const struct nl_link *l, void *arg);
	void (*addr_cb)(const struct nl_addr *a, void *arg);
	void (*route_cb)(const struct nl_route *r, void *arg);
	void (*neigh_cb)(const struct nl_neigh *n, void *arg);
	void (*rule_cb)(const struct nl_rule *r, void *arg);
	void *arg;
};

/* Passes one message to the callbacks. This is an mnl_cb_t. */
int nl_parse(const struct nlmsghdr *nlh, void *cbs);
void nl_parse_rule(const struct nlmsghdr *nlh, const struct nl_cbs *cbs);

/* A caller that needs no events may set only `requests`. With a NULL struct nl, each request opens its own socket. */
struct nl {
	struct mnl_socket *events;
	struct mnl_socket *requests;
};
int nl_open(struct nl **ret_nl, struct err *e);
void nl_close(struct nl *nl);
int nl_event_fd(const struct nl *nl);
/* Read what is waiting, at most a few hundred messages. 1: more may be waiting. */
int nl_drain(struct nl *nl, const struct nl_cbs *cbs);

/* driver: NULL = any; the kernel ignores a driver that is not loaded. master: 0 = any. */
int nl_dump_links(struct nl *nl, const char *driver, uint32_t master, const struct nl_cbs *cbs);
int nl_link_get(struct nl *nl, int ifindex, struct nl_link *ret_link);
int nl_dump_addrs(struct nl *nl, int ifindex, const struct nl_cbs *cbs); /* 0: of all */
/* All routes of one protocol in one table; the kernel filters. Protocol 0: of any protocol, and -E2BIG if a family has
 * more than NL_ROUTES_MAX. */
#define NL_ROUTES_MAX 1024
#define NL_TABLE_ALL UINT32_MAX
int nl_dump_own(struct nl *nl, uint32_t table, uint8_t protocol, const struct nl_cbs *cbs);
/* Everybody's routing rules, both families. */
int nl_dump_rules(struct nl *nl, const struct nl_cbs *cbs);
/* Entries of one interface, both families. */
int nl_dump_neighs(struct nl *nl, int ifindex, const struct nl_cbs *cbs);

/* Does the route have one of edgefwd's protocol numbers? */
static inline bool nl_route_is_own(const struct nl_route *r)
{
	return r->protocol == NL_PROTO_ANNOUNCE || r->protocol == NL_PROTO_INTERNAL;
}
/* The caller sets r->protocol. Adding what is there, or deleting what is not, is no error. */
int nl_route_add(struct nl *nl, const struct nl_route *r);
int nl_route_put(struct nl *nl,
		 const struct nl_route *r); /* in the place of one to the same prefix */
int nl_route_del(struct nl *nl, const struct nl_route *r);

int nl_rule_add(struct nl *nl, const struct nl_rule *r);
int nl_rule_del(struct nl *nl, const struct nl_rule *r);

/* The route that this machine's packets to `addr` take, in any table that rules lead to. ifindex: only routes through that
 * interface, 0 = any. src may be NULL. */
int nl_route_match(struct nl *nl, int ifindex, const struct ip_addr *src,
		   const struct ip_addr *addr, const struct nl_cbs *cbs);
/* Its first working next hop on that interface; a gateway of zero: on the link. */
int nl_route_get(struct nl *nl, int ifindex, const struct ip_addr *addr,
		 struct nl_route *ret_route);
/* One lookup with RTM_F_* flags. With RTM_F_FIB_MATCH, a route with several next hops names no interface. */
int nl_route_lookup(const struct ip_addr *addr, uint32_t flags, struct nl_route *ret_route);

/* -ENOENT: no entry. */
int nl_neigh_get(struct nl *nl, int ifindex, const struct ip_addr *addr,
		 struct nl_neigh *ret_neigh);
/* Ask the kernel to resolve it, as if a packet wanted to go there. */
int nl_neigh_probe(struct nl *nl, int ifindex, const struct ip_addr *addr);
/* Make it stale with this MAC unless it is valid by now. */
int nl_neigh_set_stale(struct nl *nl, int ifindex, const struct ip_addr *addr,
		       const uint8_t mac[6]);
/* Makes the kernel probe a resolved neighbour now. The entry stays in use meanwhile. */
int nl_neigh_confirm(struct nl *nl, int ifindex, const struct ip_addr *addr);
int nl_neigh_del(struct nl *nl, int ifindex, const struct ip_addr *addr);

#endif
