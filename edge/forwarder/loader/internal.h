/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/internal.h - what the files that load, pin and attach programs share. */
#ifndef EDGE_FORWARDER_LOADER_INTERNAL_H
#define EDGE_FORWARDER_LOADER_INTERNAL_H

#include <bpf/libbpf.h>

#include "bpf/abi/dp_room_abi.h"
#include "edge/forwarder/loader/loader.h"
#include "edge/forwarder/loader/kernel.h"
#include "edge/forwarder/loader/stages.h"
#include "edge/forwarder/loader/tcx.h"

#define DP_PATH_MAX 256	 /* PIN_DIR (sun_path size) + directories + map name */
#define DP_PINNED_MAX 96 /* maps of one object */

/* One place on clsact, so that a new edgefwd replaces the old one's filter. Priority: before what `tc` picks by itself
 * (49152), after an operator who wants to be first. */
#define DP_TC_HANDLE 0xedu
#define DP_TC_PRIORITY 237u
#define DP_TC_COUNTER_PRIORITY (DP_TC_PRIORITY - 1) /* front.c's, right before it */

struct dp_sweep {
	bool is_running;
	uint32_t step, bucket; /* enum dp_sweep_step, and the place in that step's table */
	uint32_t uncopied;
	bool is_whole;		/* otherwise only the limits are corrected */
	uint64_t limit_changes; /* dp_beat.limit_changes when the last whole sweep began */
	int32_t held, rested_s; /* the entries that the last sweep left, and the time since */
};

struct dp_loader {
	char pin_dir[DP_PATH_MAX];
	int lock_fd;
	struct dp_kernel kernel;
	struct bpf_object *obj;
	struct bpf_object *grown; /* carry_over.c: replaces obj when the maps have been copied */
	uint32_t limit[DP_GROWING];
	struct bpf_object *tracer; /* test_run.c; NULL until somebody asks */
	struct dp_fds fds;
	struct dp_beat *beat;
	struct dp_config cfg;
	unsigned int old_abi;	       /* its pins are there too; 0 = none */
	bool is_waiting;	       /* and its programs stay where they are for now */
	bool is_carried_over;	       /* carry_over.c has tried to copy its tables */
	const struct dp_node *nodes;   /* mapped read-only */
	const struct dp_local *locals; /* likewise */
	uint32_t node_count;
	struct dp_front *fronts;    /* front.c */
	uint32_t client_sets;	    /* entries of dp_client */
	uint32_t young_sets;	    /* entries of dp_young */
	uint32_t young_prev_sets;   /* entries of the array that it has replaced; 0 = none */
	bool has_older;		    /* maps of an edgefwd without dp_young are in use, too */
	bool has_prev;		    /* the programs were loaded with previous flow tables */
	bool has_old_stages;	    /* those of earlier loads may still be pinned */
	struct dp_room *room;	    /* mapped */
	struct bpf_object *sweeper; /* NULL until the first sweep */
	struct dp_sweep sweep;
	int32_t unprobed_s;	 /* the time since a sweep last looked for hidden sockets */
	struct cgroups *cgroups; /* cgroups.c; NULL until a program is needed */
};

/* flow_tables.c. Call the first before the maps are adopted, and the second after the load. */
int dp_flows_prepare(struct dp_loader *d, struct err *e);
int dp_flows_open(struct dp_loader *d, struct err *e);
/* Pins the larger dp_young of d->grown, which is at `next`, and keeps the current one as the previous array. */
int dp_flows_replace_young(struct dp_loader *d, const char *next);
void dp_flows_unpin(const struct dp_loader *d, const char *map);

/* stages.c: connects and pins the stages of a loaded object, before any of its hooks is attached. */
int dp_stages_install(struct dp_loader *d, const struct bpf_object *obj);

/* programs.c: with the programs that interfaces of these kinds have, and `also` (NULL: none more). */
int dp_open_programs(const struct dp_loader *d, uint64_t kinds, const char *also,
		     struct bpf_object **ret_obj, struct err *e);
/* sizes.c: sets d->limit and the unset sizes of the flow tables, and returns the sizes to start with. */
void dp_sizes_choose(struct dp_loader *d, uint32_t ret_size[DP_GROWING]);
/* Returns 0 for a map that keeps its size. With flows = 0, the tables of established flows keep theirs. */
uint32_t dp_map_entries(const struct bpf_map *map, const uint32_t size[DP_GROWING], uint32_t flows);
enum dp_map_trait {
	DP_MAP_FLOWS =
		1, /* pinned in the folder of the flow tables, and not copied when it grows */
	DP_MAP_OLDER =
		2, /* a flow table of an earlier edgefwd: adopted as it is, and never pinned */
	DP_MAP_RENAMED = 4, /* the kernel may know it by another map's name */
	DP_MAP_SCRATCH = 8, /* of no use to other programs, so never pinned or adopted */
};
bool dp_map_is(const struct bpf_map *map, uint32_t traits); /* any of them */
const char *dp_table_map(size_t i); /* the maps that grow; NULL after the last */
/* loader.c: makes obj use the current maps, except those that are too small for `size`, which may be NULL. */
int dp_share_maps(const struct dp_loader *d, struct bpf_object *obj, const uint32_t *size);
void dp_drop_object(struct dp_loader *d); /* and everything else that uses its tables */
int dp_collect_fds(struct dp_loader *d, struct err *e);
/* loader.c: one more program, over the same maps. */
int dp_load_alone(const struct dp_loader *d, const char *prog, struct bpf_object **ret_obj);

/* attach_xdp.c. The program of an interface with these roles, NULL = none. */
const char *dp_xdp_prog(uint32_t roles, bool is_fabric);
int dp_xdp_attach(struct dp_loader *d, int ifindex, const char *ifname, uint32_t roles,
		  struct dp_xdp_plan plan, int *ret_refusal, struct err *e);
void dp_xdp_remove(const char *pin_dir, int ifindex);
enum dp_xdp dp_xdp_mode(int ifindex); /* anyone's */

/* cgroups.c. The pinned programs stay attached. */
void dp_cgroups_close(struct dp_loader *d);

/* clsact.c */
int dp_clsact_make(const char *pin_dir, int ifindex, const char *ifname, struct err *e);
/* If we have made it, and nobody's filter is on it. */
void dp_clsact_drop(const char *pin_dir, int ifindex);
void dp_clsact_forget(const char *pin_dir, int ifindex); /* the interface went, and it with it */
/* At our handle and this priority; 0 = none. */
uint32_t dp_clsact_prog_id(int ifindex, enum bpf_tc_attach_point point, uint32_t priority);
int dp_clsact_put(int ifindex, enum bpf_tc_attach_point point, uint32_t priority, int prog_fd);
void dp_clsact_take_off(int ifindex, enum bpf_tc_attach_point point, uint32_t priority);
/* Removes the clsact filters of this priority that an earlier edgefwd left. */
void dp_filters_sweep(int ifindex, uint32_t priority);

/* tc_filters.c */
#define DP_FILTER_NAME_MAX 64
bool dp_filter_has_any(int ifindex); /* anyone's; true also when that can't be found out */
/* At our handle and this priority, named like a program of ours. By netlink: asking for a program by its id takes
 * CAP_SYS_ADMIN. */
bool dp_filter_is_ours(int ifindex, enum bpf_tc_attach_point point, uint32_t priority);
/* How many filters of others a packet meets before ours, and the first one's name. */
size_t dp_filter_before_us(int ifindex, enum bpf_tc_attach_point point,
			   char ret_name[DP_FILTER_NAME_MAX]);
/* What has come to the clsact qdisc, and what its filters dropped, both ways together; counts go on at 2^32 from 0. */
struct dp_qdisc_count {
	uint32_t packets, drops;
};
int dp_filter_count(int ifindex, struct dp_qdisc_count *ret_count);

/* front.c: removes the counters of all interfaces. */
void dp_front_drop_all(struct dp_loader *d);

/* object.c. Unlike bpf_map__reuse_fd(), it keeps the map's name if the kernel has another one, as for previous flow tables. */
int dp_map_reuse(struct bpf_map *map, int fd);
struct bpf_map_info dp_map_inspect(int fd); /* pins.c. Closes fd; returns zeros if fd is negative */
/* attach.c: the program of ours on that hook of an interface with these roles, NULL = none. */
const char *dp_hook_prog(uint32_t roles, enum bpf_tc_attach_point point);

/* pins.c. Paths are built by these alone. 0 or -ENAMETOOLONG. */
int dp_pin_path(const char *pin_dir, const char *sub, const char *name, char ret_path[DP_PATH_MAX]);
int dp_link_path(const char *pin_dir, const char *kind, int ifindex, char ret_path[DP_PATH_MAX]);
/* Opens a pinned link that is alive on this interface. Otherwise removes the pin and returns -1. ret_prog_id may be NULL. */
int dp_link_open(const char *path, uint32_t link_type, int ifindex, uint32_t *ret_prog_id);
void dp_link_remove(const char *pin_dir, const char *kind, int ifindex);
/* Make the directory on a bpffs (mounting /sys/fs/bpf if that is where it lies) and lock it: fd or negative errno. */
int dp_pin_lock(const char *pin_dir, struct err *e);
int dp_pin_mkdir(const char *path, struct err *e);
/* Whose pins, if not this ABI's, are in pin_dir: 0 = nobody's. */
unsigned int dp_pin_other_abi(const char *pin_dir);
int dp_pin_open_old(const struct dp_loader *d, const char *map); /* fd or negative errno */
void dp_pin_remove_others(const char *pin_dir);
/* Remove pin_dir and what is in it; stays on bpffs, bounded depth. */
void dp_pin_remove(const char *pin_dir);
/* Ids of the maps pinned in pin_dir. */
size_t dp_pin_map_ids(const char *pin_dir, uint32_t *ret_id, size_t max);
const char *dp_pin_maps_dir(void);  /* "v1/maps" */
const char *dp_pin_flows_dir(void); /* "flows-v1" */

#endif
