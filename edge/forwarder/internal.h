/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/internal.h - what the files of the top level share. */
#ifndef EDGE_FORWARDER_INTERNAL_H
#define EDGE_FORWARDER_INTERNAL_H

#include "edge/forwarder/paths/paths.h"
#include "edge/forwarder/segment/segment.h"
#include "edge/forwarder/wireguard/mesh.h"
#include "edge/os/bgp_query.h"
#include "edge/os/conntrack.h"

struct keeper_growth {
	enum { GROW_IDLE, GROW_LOADING, GROW_LOADED } state;
	uv_work_t work; /* counts as a handle, which release_cb gives back */
	void (*release_cb)(void *keeper);
	uint64_t peer;
	uint32_t seq;
	int status;
};

struct keeper_bgp {
	uv_work_t work; /* likewise */
	void (*release_cb)(void *keeper);
	uint64_t peer; /* 0 = no query is running */
	uint32_t seq;
	struct bgp_query query;
};

/* The attempts of an ephemeral node to return to the mesh. */
struct keeper_return {
	pid_t pid;		/* 0 = none is running */
	int output_fd;		/* of the running attempt */
	uint64_t asked_ms;	/* when edged last asked for an attempt */
	bool is_refused;	/* the mesh has responded to the last one */
	char why[FWD_DATA_MAX]; /* the last one has failed; "" = it has not */
};

/* The event loop, and the memory of the folders' structs. */
struct keeper_loop {
	struct keeper keeper;
	struct keeper_host host;
	struct keeper_mesh mesh;
	struct keeper_vips vip;
	struct keeper_paths paths;
	struct keeper_growth grow;
	struct keeper_bgp bgp;
	struct keeper_return returning;
	struct conntrack conntrack;
	pid_t doctor_pid;      /* of commands.c; 0 = not running */
	uint32_t filled_ticks; /* beside another ABI: our maps are ready since so many */
	bool is_switch_stuck;  /* said so */
	uint32_t gone_ticks;
	bool is_vip_route_gone;
	uint64_t repaired_ms; /* when announce routes were last restored without waiting */
	uv_poll_t nl_poll;
	uv_timer_t tick;
	uv_timer_t sweep;  /* between the slices of a sweep of the flow tables */
	uv_timer_t settle; /* soon after an event: host facts, once for a burst */
	uint64_t tick_count;
	int handles; /* open */
	void (*close_cb)(void *arg);
	void *close_arg;
};

/* changes.c: reads the facts, computes the wanted state and applies the difference. */
enum keeper_occasion { KEEPER_START, KEEPER_EVENT, KEEPER_TICK };
void keeper_update(struct keeper *k, enum keeper_occasion occasion);

/* grow.c: returns 1 if the answer comes later. */
int keeper_grow_request(struct keeper *k, const struct fwd_msg *msg, uint64_t peer);

/* commands.c */
int keeper_return_request(struct keeper *k, struct err *e);
int keeper_doctor_request(int fd, struct err *e, void *keeper);
void keeper_commands_tick(struct keeper *k);

/* bgp.c: likewise. */
int keeper_bgp_request(struct keeper *k, const struct fwd_msg *msg, uint64_t peer, struct err *e);

/* trouble.c: answers FWD_TROUBLE. */
void keeper_problem(const struct keeper *k, size_t index, struct fwd_msg *reply);

#endif
