/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/flow_census.h - counts the open flows of a worker's backends by a walk through its flow table.
 *
 * Counted   reverse entries of dp_young and dp_rev, which are always this worker's own; docs/how-to/drain-and-remove.md has the rules
 * Cost      grows with the size of the table, so the walk must not run in the event loop
 * Threads   flow_census_take() may run in any thread: it touches only the census and the maps
 */
#ifndef EDGE_MAPS_FLOW_CENSUS_H
#define EDGE_MAPS_FLOW_CENSUS_H

#include "bpf/abi/dp_flow_open.h"
#include "edge/base/ip.h"
#include "edge/ipc/map_fds.h"
#include "gossip/base/hash_table.h"

struct census_backend {
	/* Set by the caller. */
	struct ip_addr addr;
	uint32_t token; /* 0: no backend has this slot */
	uint32_t udp_idle_s, tcp_idle_s;
	bool is_by_source; /* its service has hash=source */
	bool is_on_host;   /* not behind a bridge: its sockets can be looked up */
	bool is_drained;   /* its sockets are looked up however many there are */
	/* The result. */
	uint32_t tcp, udp;
};

/* A UDP flow or an open connection. */
struct census_flow {
	uint16_t slot;
	bool is_assured;
	bool is_plain_tcp; /* without hash=source, so its packets never look like a new flow's */
	uint32_t hash;
	uint32_t region; /* that of the edge by which it last entered; 0 = unknown */
};
#define CENSUS_FLOWS_MAX (1u << 20)

struct census_list {
	/* Set by the caller. */
	bool is_wanted, has_plain_tcp;
	__u64 seed[2];
	uint32_t region[DP_NODE_MAX]; /* by node index */
	/* The result, sorted by slot and hash. The caller frees `flow`. */
	struct census_flow *flow;
	size_t count, room;
	bool is_partial; /* memory or CENSUS_FLOWS_MAX did not suffice */
};

/* The flows to one port of a VIP and one backend. Any of the three may have been removed. */
struct census_use {
	struct census_target {
		struct ip_addr vip;
		uint16_t l4_proto, port;
		uint32_t token;
	} target;
	uint32_t connections; /* established, or just reset by this worker */
	uint32_t ongoing;     /* connections, and recent UDP flows that may continue */
	uint32_t finished;    /* recently: closed connections, and single answered datagrams */
	UT_hash_handle hh;
};
#define CENSUS_USES_MAX (1u << 17)

struct census_uses {
	bool is_wanted;	 /* set by the caller, which also frees the table */
	bool is_partial; /* memory or CENSUS_USES_MAX did not suffice */
	struct census_use *by_target;
};

struct flow_census {
	int rev_fd, young_fd; /* the caller's */
	struct dp_host host;
	struct census_list list;
	struct census_uses uses;
	struct census_backend backend[DP_LOCAL_MAX]; /* by token slot */
};

/* The clock of seen_s, for programs that count `hz` kernel ticks as a second. */
uint32_t flow_census_now_s(uint32_t hz);
/* Fills in the results, which must be zero. 0 or a negative errno. */
int flow_census_take(struct flow_census *c);

struct map_fill {
	uint32_t used, size;
};
/* Estimates the entries of a hash map from a sample. Returns zeros if the map cannot be read. */
struct map_fill map_fill_sample(int fd);
struct map_fill map_fill_clients(int fd); /* the same for dp_client */

struct flow_fill {
	uint32_t flows,
		flows_max; /* assured and not expired; the reserve lets it exceed the maximum */
	struct map_fill flows_new; /* recent flows that wait for a reply, from a sample */
	uint64_t refused;	   /* packets whose flow found no room */
	bool is_young_moving;	   /* the last growth of flows_new is not complete */
	bool is_refusing;	   /* a flow found no room in the last 30 s */
	bool is_moving; /* flows are being copied from previous tables, so a census would miss some */
};
/* Takes a few system calls, whatever the size of the tables. 0 or a negative errno. */
int flow_fill_read(const struct dp_fds *fds, struct flow_fill *ret_fill);

#endif
