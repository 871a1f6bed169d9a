/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/writer.h - edged's writer of the tables: applies plan operations in order, and a worker's own backend slots.
 *
 * Through fds that edgefwd handed over (edge/forwarder/loader/loader.h), as an unprivileged process. Arrays marked mmapable are written by
 * aligned stores; a service's table word, a backend word and a node's state are single stores.
 * Order is the caller's (edge/plan/plan.h); mapw stops at the first error and says which operation.
 * Errors    -EPROTONOSUPPORT a map of another layout (named) | -ERANGE an index the map does not have | the kernel's
 *           errno. After a failed mapw_apply() the mirror is ahead of the maps: adopt them anew (mapw_image()).
 * Threads   the loop's thread
 */
#ifndef EDGE_MAPS_WRITER_H
#define EDGE_MAPS_WRITER_H

#include <stdbool.h>
#include <stdint.h>

#include "bpf/abi/dp_probe_abi.h"
#include "bpf/abi/dp_transit_abi.h"
#include "edge/ipc/map_fds.h"
#include "edge/plan/key_set.h"
#include "edge/plan/plan.h"
#include "gossip/base/err.h"

struct mapw;

/* Where operations go: the kernel's maps, or a test's memory. */
struct mapw_ops {
	void *arg;
	int (*apply)(void *arg, const struct plan_op *op);
	int (*set_local)(void *arg, uint32_t slot, const struct dp_local *local);
	int (*set_self)(void *arg, const struct dp_self *self);
};

/* Takes no ownership of fds; maps what is mmapable. */
int mapw_open(const struct dp_fds *fds, struct mapw **ret_mapw, struct err *e);
void mapw_close(struct mapw *m);
int mapw_reopen(struct mapw *m, struct err *e); /* its fds refer to larger maps now */
struct mapw_ops mapw_real_ops(struct mapw *m);

int mapw_apply(const struct mapw_ops *ops, const struct plan_list *l, struct err *e);
void mapw_beat(struct mapw *m, uint64_t now_s);
uint64_t mapw_edgefwd_beat(const struct mapw *m);
int mapw_get_host(const struct mapw *m, struct dp_host *ret_host);
/* Has an edged filled them, this one or one before it? */
bool mapw_is_filled(const struct mapw *m);
uint32_t mapw_proxy_tag(const struct mapw *m); /* 0: they have none */
int mapw_get_local(const struct mapw *m, uint32_t slot,
		   struct dp_local *ret_local); /* adopt use counts */
void mapw_sizes(const struct mapw *m, struct plan_sizes *ret_sizes);
/* What the maps hold now, for plan_adopt(); pointers into the maps, valid until the next call or mapw_close(). */
int mapw_image(struct mapw *m, struct plan_image *ret_image, struct err *e);
void mapw_image_free(struct mapw *m); /* the last image is no longer needed */

const struct dp_fds *mapw_fds(const struct mapw *m);
/* dp_quic has changed: programs must look again. */
void mapw_quic_changed(struct mapw *m);
/* One of dp_ctl's flags, for all programs at once. */
void mapw_set_flag(struct mapw *m, uint32_t flag, bool is_on);
/* The programs take path probes from the socket with this cookie. */
void mapw_set_probe_cookie(struct mapw *m, uint64_t cookie);

/* Reads and clears a node's traffic marks (struct dp_node). Index 0 has none. */
struct mapw_traffic {
	bool has_sent, has_heard;
};
struct mapw_traffic mapw_take_traffic(struct mapw *m, uint32_t node_idx);
const struct dp_node *mapw_node(const struct mapw *m, uint32_t node_idx); /* NULL: no such index */
struct dp_transit *mapw_transit(const struct mapw *m);			  /* the map itself */
/* 0 ends the use of the site path. The lease lasts until it is changed or the node leaves the maps. */
void mapw_set_site_lease(struct mapw *m, uint32_t node_idx, uint16_t lease_s);
void mapw_set_path_mtu(struct mapw *m, uint32_t node_idx, uint16_t mtu);

/* edge/maps/writer_sets.c: one row of dp_meet. 0 or the kernel's errno. */
int mapw_set_meet(struct mapw *m, uint32_t row, uint32_t node_idx);
/* One entry of dp_probe. 0 or the kernel's errno. */
int mapw_set_probe(struct mapw *m, uint32_t slot, const struct dp_probe *probe);
/* Replaces the entry of dp_workers for one service. 0 or -errno. */
int mapw_set_workers(struct mapw *m, uint32_t svc_idx, const struct dp_workers *workers);
/* Maps that are sets of keys. What one holds now, sorted, and how many it has room for. */
enum mapw_set { MAPW_QUIC, MAPW_FILTER, MAPW_MULTIHOMED, MAPW_DISTANT };
int mapw_set_read(struct mapw *m, enum mapw_set which, struct mapset *ret_have, uint32_t *ret_room,
		  struct err *e);
struct mapset_ops mapw_set_ops(struct mapw *m, enum mapw_set which);

#endif
