/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/forwarder.h - what edgefwd does all day: keeps the programs attached and the host's facts right, serves edged.
 *
 * Interfaces  what matches a pattern gets its programs when it appears, again when it comes back, again when somebody
 *             took them off (looked at every 5 s)
 * Routes      protocol 237: `blackhole VIP` or `blackhole PREFIX`, metric 100, or 2000 when stale, as edged says, inside vip_prefix only.
 *             Protocol 238: all others, such as the detours for replies (docs/adr/0028)
 * Own         each VIP with a blackhole has a copy of the default route in the local table, for what this machine sends and its
 *             containers; dp_own has this machine's addresses
 * Uplinks     with several, dp_uplink gets those that work, and forwarding is enabled on lo for the programs' route lookups
 * Fabric      dp_l2 gets the mesh interface's neighbours that are nodes; XDP carries the mesh where all XDP is native
 * Neighbours  a default gateway that doesn't answer gets the uplink's own MAC as a placeholder: TC egress runs only on
 *             what has a next hop (docs/adr/0005)
 * Leaves      everything in place when it ends or dies; keeper_detach takes it away
 * Logs        one line per event to stderr
 * Threads     the loop's thread; keeper_open blocks on netlink and the BPF loader (start-up only)
 */
#ifndef EDGE_FORWARDER_FORWARDER_H
#define EDGE_FORWARDER_FORWARDER_H

#include <sys/types.h>
#include <uv.h>

#include "edge/forwarder/loader/loader.h"
#include "edge/base/underlay.h"

#define KEEPER_PATTERN_MAX 32
/* After the path of the socket: a file that explains the XDP mode of each interface in one line. */
#define KEEPER_XDP_REPORT ".xdp"
#define KEEPER_METRIC_VIP 100u
#define KEEPER_METRIC_STALE 2000u
#define KEEPER_METRIC_MESH 4000000000u
#define KEEPER_WIDE_BITS 7 /* VPNs replace the default route with prefixes up to this length */
/* WireGuard's default, which fits 1,500 bytes. Jumbo frames rarely reach another site, so the automatic MTU is never larger. */
#define MESH_MTU_USUAL 1420u

struct keeper_patterns {
	const char (*text)[KEEPER_PATTERN_MAX]; /* fnmatch(3); without * ? [ it is an exact name */
	size_t count;
};
/* Strings stay the caller's and must outlive the keeper. */
struct keeper_config {
	const char *pin_dir;
	struct dp_sizes sizes;
	enum dp_xdp xdp;
	const char *socket_path;
	uid_t peer_uid; /* may connect, besides root */
	gid_t peer_gid; /* group of the socket */
	const char *mesh_device;
	bool is_fabric;		 /* the mesh device is a trusted Ethernet, not WireGuard */
	const char *site_device; /* a trusted Ethernet beside WireGuard; NULL = none */
	struct ip_addr
		mesh_addr[2]; /* at most one of each family; none: the device's first global ones */
	size_t mesh_addr_count;
	struct ip_prefix mesh_range; /* has only mesh addresses; 0 bits = none is known */
	struct keeper_patterns public_if, uplink,
		bridge; /* each public interface is an uplink too */
	const struct ip_prefix *vip_prefix;
	size_t vip_prefix_count;
	bool announces_prefix;
	size_t share_count;
	bool owns_mesh_device;	  /* edgefwd has created it, and may change its settings */
	bool removes_mesh_device; /* in keeper_detach() */
	bool is_wireguard_managed;
	underlay_read_fn read_underlay; /* required if WireGuard is managed */
	uint16_t invite_port;		/* the only port that join tokens may reach; 0 = no check */
	const char *segment;		/* NULL = none */
	struct {
		const char *path; /* NULL = none; the segment is then in layer 2 mode */
		const char *node;
		uid_t uid;
		gid_t gid;
		uint32_t timeout_s;
	} hook;
	bool is_ephemeral;		      /* edged may ask for FWD_RETURN */
	const char *conf_path, *control_path; /* for FWD_DOCTOR; may be NULL */
	const char *bgp_socket;		      /* NULL = none, "" = the usual ones */
	const char *build;
	/* The mesh device has been gone for seconds; NULL: whoever makes it brings it back. */
	void (*lost_cb)(void *arg);
	void *lost_arg;
};

struct keeper;
/* -ENODEV: an interface configured by its exact name doesn't exist. */
int keeper_check(const struct keeper_config *cfg, struct err *e);
/* Does the kernel accept this configuration's programs? Returns their number, or a negative errno. Nothing is pinned or attached.
 * The end of the verifier's log goes to standard error. */
int keeper_check_load(const struct keeper_config *cfg, const struct dp_kernel *kernel,
		      struct err *e);
int keeper_open(uv_loop_t *uv, const struct keeper_config *cfg, struct keeper **ret_keeper,
		struct err *e);
void keeper_close(struct keeper *k, void (*cb)(void *arg), void *arg);
/* Removes the programs and pins, and undoes all changes to the host. -EBUSY while an edgefwd runs on the same pin_dir. */
int keeper_detach(const struct keeper_config *cfg, struct err *e);

#endif
