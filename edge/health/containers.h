/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/containers.h - which container is behind each veth device of this machine. Needs no privilege and no engine.
 *
 * A veth device names the network namespace at its other end, and /proc shows that namespace's processes and addresses. Docker, Podman
 * and containerd put a container's id into the name of its control group. The id is the only thing that survives a restart and that
 * differs between containers: Docker derives the MAC address from the IP address.
 *
 * Reading   a namespace is read when one of its links changes, and again after pauses that double up to CONTAINERS_PAUSE_MAX_MS,
 *           because an engine configures addresses and starts the process after it has made the link
 * Errors    what cannot be read stays as it is known, and is read again later
 * Blocks    on the kernel's RTNL lock, and for one netlink request per process of the machine while a namespace has no known container
 * Threads   the loop's thread
 */
#ifndef EDGE_HEALTH_CONTAINERS_H
#define EDGE_HEALTH_CONTAINERS_H

#include <inttypes.h>
#include <net/if.h>
#include <uv.h>

#include "edge/base/ip.h"

#define CONTAINERS_PAUSE_MAX_MS 8192u
#define CONTAINER_ID_DIGITS 12 /* hexadecimal; the short form that the engines print */
#define CONTAINER_ID_FORMAT "%012" PRIx64

/* All zero: no namespace is known to have the address. */
struct container {
	uint64_t id;	       /* 0: the namespace has no container's process */
	uint64_t start_ticks;  /* of its oldest process, since boot */
	uint32_t veth_ifindex; /* this machine's end */
	bool is_up;	       /* the link has carrier */
	bool has_exited;       /* its oldest process has, and the link is still there */
	int32_t nsid;	       /* this machine's id for the namespace */
};

struct containers;
/* The container behind this device has exited. */
typedef void (*containers_exit_cb)(uint32_t veth_ifindex, void *arg);

struct containers *containers_new(uv_loop_t *uv, containers_exit_cb cb,
				  void *arg); /* NULL: no memory */
void containers_free(struct containers *c);   /* accepts NULL */

enum containers_depth {
	CONTAINERS_DUE,	  /* reads the namespaces whose pause is over */
	CONTAINERS_LINKS, /* lists the links first */
	CONTAINERS_ALL,	  /* lists the links and reads every namespace */
	CONTAINERS_DEPTHS
};
/* True if anything has changed. */
bool containers_read(struct containers *c, enum containers_depth depth);
void containers_link_deleted(struct containers *c, uint32_t ifindex);

/* The namespace that has the address behind this bridge or veth device, or behind any if ifindex is 0. Of several, it is the running
 * container with preferred_id, or else the one with the newest link. */
struct container containers_find(const struct containers *c, const struct ip_addr *addr,
				 uint32_t ifindex, uint64_t preferred_id);

/* A process in the namespace behind this veth device, which need not be a container's. c may be NULL.
 * 0: none is known, and containers_read() searches again within a second. */
pid_t containers_pid(const struct containers *c, uint32_t veth_ifindex);

enum containers_place {
	CONTAINERS_OUTSIDE,   /* the process belongs to no container */
	CONTAINERS_HERE,      /* it uses the namespace behind the veth device */
	CONTAINERS_ELSEWHERE, /* it uses another one */
};
/* veth_ifindex may be 0. */
enum containers_place containers_place_of(const struct containers *c, pid_t pid,
					  uint32_t veth_ifindex);

/* Do the replies of the container behind this veth device reach this machine? True if that cannot be told. If they do not, ret_device
 * is the container's name for the device of its default route, or "" if it has no gateway at all. */
bool containers_reach_host(const struct containers *c, uint32_t veth_ifindex, bool is_v4,
			   char ret_device[IF_NAMESIZE]);

/* Calls cb for each address of a namespace. `number` is the same for all of them, and `has_several` concerns the address's family.
 * Stops at the first result that is not 0, and returns it. */
int containers_each_address(const struct containers *c,
			    int (*cb)(const struct ip_addr *addr, uint32_t number, bool has_several,
				      void *arg),
			    void *arg);

/* The id in the text of /proc/PID/cgroup, or 0. */
uint64_t container_id_in(const char *cgroups);

#endif
