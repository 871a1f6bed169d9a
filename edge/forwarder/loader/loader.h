/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/loader.h - the forwarder's programs and maps: load, pin, adopt, attach (edgefwd); the set of map fds (both).
 *
 * Pins     PIN_DIR/v<DP_ABI_VERSION>/maps/NAME, PIN_DIR/flows-v<DP_FLOW_VERSION>/NAME for the flow tables,
 *          PIN_DIR/links/xdp-IFINDEX (bpffs allows no dot in a name, interfaces do; and a link belongs to an ifindex).
 *          Directories are 0700. TC filters stay by themselves on clsact; PIN_DIR/links/clsact-IFINDEX is an empty
 *          directory that says that the clsact qdisc there is ours to remove.
 * Lock     PIN_DIR is locked (flock) from dp_open to dp_close: one keeper per PIN_DIR.
 * Upgrade  pins of another ABI: their programs go on, over their maps, while edged fills ours; then dp_switch()
 * Adopt    existing pins whose ABI matches are used as they are: forwarding never stops. XDP is replaced in
 *          place (through PIN_DIR/links/slots-IFINDEX), TC filters by REPLACE with one handle and priority.
 * Errors   -ENODEV no such interface (named) | -EPROTONOSUPPORT pins of another layout | -EBUSY locked, or
 *          another program holds the hook | libbpf's errno
 * Needs    CAP_BPF, CAP_NET_ADMIN, CAP_PERFMON
 * Threads  one, except for dp_grow_load(); libbpf's messages go to a buffer of the thread (dp_libbpf_text)
 */
#ifndef EDGE_FORWARDER_LOADER_LOADER_H
#define EDGE_FORWARDER_LOADER_LOADER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bpf/abi/dp_abi.h"
#include "bpf/abi/dp_see_abi.h"
#include "bpf/abi/dp_uplink_abi.h"
#include "edge/ipc/map_fds.h"
#include "gossip/base/err.h"

struct dp_sizes { /* the keys of [forwarder]; 0 = not set */
	uint32_t rows, svcs, backends, nodes, pages, flows, flows_new, clients, memory_mib;
};

enum dp_role {
	DP_ROLE_PUBLIC = 1, /* XDP + TC ingress: edge */
	DP_ROLE_UPLINK = 2, /* TC egress, L2: replies of host sockets */
	DP_ROLE_MESH = 4,   /* TC ingress and egress, L3; of a fabric: L2, and XDP */
	DP_ROLE_BRIDGE = 8, /* TC ingress: replies of containers and VMs; egress: who asks them */
	DP_ROLE_SITE = 16,  /* with UPLINK: XDP, for replies that arrive on a site's Ethernet */
	DP_ROLE_TUNNEL =
		32, /* TC ingress and egress, L3: a VPN or another tunnel beside the mesh */
	DP_ROLES_END = 64,
	DP_ROLE_LOOPBACK = 64, /* TC egress of lo, with has_share; it has no DP_KIND() */
};

/* The mode in force is never AUTO. */
enum dp_xdp { DP_XDP_AUTO, DP_XDP_NATIVE, DP_XDP_GENERIC, DP_XDP_OFF };
struct dp_xdp_plan {
	bool native, generic; /* the modes to try, in this order; one that is attached is kept */
	bool is_required;     /* a refusal is an error; otherwise TC does the work */
};

struct dp_loader;
struct dp_kernel;
struct snapshot;

struct dp_config {
	const char *pin_dir;
	struct dp_sizes sizes;
	bool is_fabric; /* the mesh device is an Ethernet, not WireGuard */
	bool has_site, has_share;
	uint16_t invite_port; /* bpf/prog/dp_invite.h */
	bool has_segment;     /* bpf/edge/dp_segment.h */
	uint64_t
		kinds; /* DP_KIND() of each set of roles that an interface may have: programs for others aren't loaded */
};
#define DP_ROLES_XDP (DP_ROLE_PUBLIC | DP_ROLE_MESH | DP_ROLE_SITE)
#define DP_KIND(roles) (1ull << (roles))

/* ret_was_adopted: maps of an earlier run are in use, with what they hold. */
int dp_open(const struct dp_config *cfg, struct dp_loader **ret_dp, bool *ret_was_adopted,
	    struct err *e);
/* What the kernel allows; valid until dp_close(). */
const struct dp_kernel *dp_kernel_of(const struct dp_loader *d);
/* Kernel ticks per second as the programs count them; 0 if the kernel does not tell. */
uint32_t dp_clock_hz(void);
/* Attach all programs that `roles` ask for; again is harmless. On failure what was there before is there again.
 * MESH goes with no other role, or, on a fabric, with PUBLIC and UPLINK; PUBLIC and BRIDGE want the same hook: else -EINVAL.
 * If the driver is asked for native XDP, *ret_refusal gets its negative errno, or 0. */
int dp_attach(struct dp_loader *d, const char *ifname, uint32_t roles, struct dp_xdp_plan plan,
	      int *ret_refusal, struct err *e);
/* Are all programs of `roles` still there? False after somebody removed a qdisc or a filter. */
bool dp_is_attached(struct dp_loader *d, int ifindex, uint32_t roles, enum dp_xdp xdp);
/* Who stands before our TC programs on an interface, and do packets get past him? If not, ours are put first, where the
 * kernel has tcx. For every second or so; while somebody stands there, two counters stand beside him (edge/forwarder/loader/front.c). */
#define DP_WHO_MAX 120
enum dp_front_takes {
	DP_FRONT_TAKES_NONE = 0, /* or some */
	DP_FRONT_TAKES_ALL,	 /* no IP packet gets past him */
	DP_FRONT_TAKES_VIPS,	 /* none to a VIP */
};
struct dp_front_look {
	char who[DP_WHO_MAX]; /* "" = nobody */
	bool is_ingress;      /* there, else at egress */
	enum dp_front_takes takes;
	bool is_moved; /* ours are first again */
	int unwatched; /* negative errno: no counter could be put beside him, so nobody knows */
};
/* is_only_public: no other interface takes clients in. */
void dp_front_look(struct dp_loader *d, int ifindex, uint32_t roles, bool is_only_public,
		   struct dp_front_look *ret_look);
/* Another ABI's number whose programs carry the traffic, 0 = none: nothing is attached where something of ours is, until
 * dp_switch(). Then dp_attach() replaces, and dp_drop_old() removes what is left of the old. */
unsigned int dp_old_abi(const struct dp_loader *d);
bool dp_is_waiting(const struct dp_loader *d);
/* An edged that is alive has written all that it knows into our maps. */
bool dp_is_filled(const struct dp_loader *d, uint64_t now_s);
/* Copies the older ABI's lookup tables, once, unless an edged has written ours. Call it before an edged gets the maps. On failure nothing is copied. */
int dp_carry_over(struct dp_loader *d, struct err *e);
void dp_switch(struct dp_loader *d);
void dp_stages_drop_old(struct dp_loader *d); /* only when all hooks have the current programs */
void dp_drop_old(struct dp_loader *d);
const uint32_t *dp_limits(const struct dp_loader *d); /* by enum dp_table */
/* Growth has three steps. The first opens the programs over larger maps, within the limits. The second loads them, and may run in
 * another thread. The third copies the old maps, which edged must not write meanwhile; dp_attach() must follow it.
 * A step that fails changes nothing that is in use. */
int dp_grow_open(struct dp_loader *d, const uint32_t size[DP_GROWING]);
int dp_grow_load(struct dp_loader *d);
int dp_grow_switch(struct dp_loader *d);
/* Flows that an edgefwd without the map dp_young has begun are in maps of its own, which our programs use as well (bpf/worker/dp_young.h). To be
 * forgotten when none of its entries counts any more. */
bool dp_has_older(const struct dp_loader *d);
void dp_forget_older(const struct dp_loader *d);
/* Call it every second. True: a sweep of the flow tables begins, so call dp_sweep_slice() while that returns 1. Its last result
 * is 0 or a negative errno. `are_hooks_ours`: no program of an earlier edgefwd is attached. */
bool dp_sweep_tick(struct dp_loader *d, bool are_hooks_ours);
int dp_sweep_slice(struct dp_loader *d);
/* The mark that programs of the old ABI know; 0 = there are none, or it can't be read. */
uint32_t dp_old_gre_mark(const struct dp_loader *d);
/* Removes the counters of dp_front_look(). Call it before dp_detach() and dp_forget(). */
void dp_front_drop(struct dp_loader *d, int ifindex);
/* Take our programs off one interface that stays. */
void dp_detach(struct dp_loader *d, int ifindex, uint32_t roles);
/* The interface went away, and the kernel took the filters with it: forget its pins. */
void dp_forget(struct dp_loader *d, int ifindex);
enum dp_xdp dp_xdp_own_mode(const struct dp_loader *d, int ifindex);
/* Is another's XDP program on it? */
bool dp_is_xdp_taken(struct dp_loader *d, int ifindex);
int dp_prog_fd(const struct dp_loader *d, const char *name);
uint32_t dp_prog_id(int prog_fd);
int dp_map_fd(const struct dp_loader *d, const char *name);
/* The value must have the map's value type. */
int dp_array_set(struct dp_loader *d, const char *map, uint32_t index, const void *value);
int dp_array_get(struct dp_loader *d, const char *map, uint32_t index, void *ret_value);
/* Nodes as edged has written them, entry 0 unused; they change while one looks. */
const struct dp_node *dp_nodes(struct dp_loader *d, uint32_t *ret_count);
bool dp_has_syn_limit(struct dp_loader *d); /* does a service have syn_pps? */
struct dp_uplink_entry {
	uint32_t ifindex;
	struct dp_uplink value;
};
/* Deletes all other entries. */
int dp_set_uplinks(struct dp_loader *d, const struct dp_uplink_entry *want, size_t count);
/* Visits the live slots of dp_local. edged may be writing them. */
void dp_each_local(struct dp_loader *d, void (*cb)(const struct dp_local *l, void *arg), void *arg);
void dp_beat(struct dp_loader *d, uint64_t now_s);
/* edged's last one; 0 = none since these maps were made. */
uint64_t dp_edged_beat(const struct dp_loader *d);
/* What the live maps would make of this Ethernet frame: runs dp_trace, which changes nothing; the first call loads it. -EMSGSIZE: longer than
 * DP_TRACE_FRAME_MAX | -EINVAL: no Ethernet frame */
#define DP_TRACE_FRAME_MAX 2048
int dp_trace(struct dp_loader *d, const uint8_t *frame, size_t bytes, struct dp_trace *ret_trace);
const struct dp_fds *dp_fds(const struct dp_loader *d);
void dp_close(struct dp_loader *d); /* leaves everything attached and pinned */

/* The steps of edgefwd --detach. Nothing there is no error. */
struct dp_removal {
	const char *pin_dir;
	int lock_fd;
};
/* Locks pin_dir. -EBUSY while an edgefwd runs on it. */
int dp_removal_begin(struct dp_removal *r, const char *pin_dir, struct err *e);
void dp_removal_ingress(const struct dp_removal *r, int ifindex);
/* Removes our programs from the interfaces in `host`, and all pins. Releases the lock. */
void dp_removal_finish(const struct dp_removal *r, const struct snapshot *host);

/* The last warnings of libbpf and the kernel's verifier, "" if none; forgotten when read. */
const char *dp_libbpf_text(void);

bool dp_has_senders(const struct dp_loader *d);
/* Attaches the programs of bpf/prog/dp_cgroup.h that are needed, and replaces those of an earlier edgefwd.
 * 0 or a negative errno. */
int dp_cgroups_follow(struct dp_loader *d);

#endif
