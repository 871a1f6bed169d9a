/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/containers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uthash.h>

#include "edge/base/array.h"
#include "edge/health/local_route.h"
#include "edge/health/netns.h"
#include "edge/health/process_watch.h"
#include "edge/os/snapshot.h"
#include "gossip/os/file.h"

#define PAUSE_MIN_MS 64u
#define PAUSE_WANTED_MS 1024u /* while a caller waits for a namespace to get a process */
#define FULL_ID_DIGITS 64

struct process {
	pid_t pid; /* 0 = none */
	uint64_t container_id, start_ticks;
};

struct addresses {
	struct ip_addr *addr;
	size_t count, room;
	bool has_failed; /* for lack of memory */
};

struct veth {
	uint32_t ifindex, master_ifindex;
	uint32_t peer_ifindex; /* in the namespace */
	int32_t nsid;
	bool is_up, has_exited;
	bool is_listed; /* by the dump that is under way */
	struct process process;
	struct watch *watch; /* of a container's process */
	struct addresses addresses;
	uint32_t pause_ms;
	uint64_t due_ms;
	struct process candidate; /* during a search */
	struct containers *all;
	UT_hash_handle hh;	/* by ifindex */
	UT_hash_handle by_nsid; /* during a search */
};

struct containers {
	uv_loop_t *uv;
	containers_exit_cb cb;
	void *arg;
	struct veth *veths;
	struct veth *searched; /* by nsid: those whose container is being looked for */
	uint64_t own_id;       /* of a container that edged itself runs in */
	bool is_list_due, has_changed;
};

/* ---- processes */

uint64_t container_id_in(const char *cgroups)
{
	char digits[CONTAINER_ID_DIGITS + 1] = "";

	/* The last id is that of the innermost container. */
	for (const char *p = cgroups; *p;) {
		size_t count = strspn(p, "0123456789abcdef");

		if (count == FULL_ID_DIGITS)
			memcpy(digits, p, CONTAINER_ID_DIGITS);
		p += count ? count : 1;
	}
	return strtoull(digits, NULL, 16);
}

static uint64_t container_id_of(pid_t pid)
{
	char path[32], text[8192];

	snprintf(path, sizeof(path), "/proc/%d/cgroup", pid);
	return file_read(path, 0, text, sizeof(text)) < 0 ? 0 : container_id_in(text);
}

static void read_soon(struct veth *v)
{
	v->pause_ms = PAUSE_MIN_MS;
	v->due_ms = 0;
}

static void on_process(enum watch_state state, const char *why, void *arg)
{
	struct veth *v = arg;

	(void)why;
	if (state != WATCH_GONE)
		return;
	v->has_exited = true;
	read_soon(v); /* another container may use the namespace */
	v->all->cb(v->ifindex, v->all->arg);
}

static void set_process(struct veth *v, const struct process *p)
{
	char spec[WATCH_SPEC_MAX];

	/* A container that has exited keeps its link until another container takes the namespace. */
	if (!p->pid || (v->process.container_id && !p->container_id) ||
	    (p->pid == v->process.pid && p->container_id == v->process.container_id))
		return;
	watch_close(v->watch);
	v->watch = NULL;
	v->process = *p;
	v->has_exited = false;
	if (!p->container_id)
		return;
	v->all->has_changed = true;
	snprintf(spec, sizeof(spec), "pid:%d:%llu", p->pid, (unsigned long long)p->start_ticks);
	if (watch_open(v->all->uv, spec, on_process, v, &v->watch))
		v->watch = NULL; /* the deletion of the link tells as well, but later */
}

/* A namespace's process is the oldest one of a container, or else any. */
static void on_candidate(pid_t pid, int32_t nsid, void *arg)
{
	struct containers *c = arg;
	struct process p = {.pid = pid}, *best;
	struct veth *v;

	HASH_FIND(by_nsid, c->searched, &nsid, sizeof(nsid), v);
	if (!v)
		return;
	best = &v->candidate;
	p.container_id = container_id_of(pid);
	if (p.container_id && p.container_id != c->own_id)
		p.start_ticks = watch_process_start(pid);
	if (!p.start_ticks)
		p.container_id = 0;
	if (!best->pid ||
	    (p.container_id && (!best->container_id || p.start_ticks < best->start_ticks)))
		*best = p;
}

static bool is_due(const struct veth *v)
{
	return v->due_ms <= uv_now(v->all->uv);
}

static void search_processes(struct containers *c, struct mnl_socket *nl)
{
	struct veth *v, *same;

	for (v = c->veths; v; v = v->hh.next) {
		if (!is_due(v) || (v->process.container_id && !v->has_exited))
			continue;
		v->candidate = (struct process){0};
		HASH_FIND(by_nsid, c->searched, &v->nsid, sizeof(v->nsid), same);
		if (!same)
			HASH_ADD(by_nsid, c->searched, nsid, sizeof(v->nsid), v);
	}
	if (c->searched && netns_each_process(nl, on_candidate, c)) {
		for (v = c->veths; v; v = v->hh.next) {
			HASH_FIND(by_nsid, c->searched, &v->nsid, sizeof(v->nsid), same);
			if (same)
				set_process(v, &same->candidate);
		}
	}
	HASH_CLEAR(by_nsid, c->searched);
}

/* ---- addresses */

static void on_address(const struct ip_addr *addr, void *arg)
{
	struct addresses *list = arg;

	if (!ip_is_unicast(addr) || deliver_is_link_local(addr) ||
	    ip_is_among(addr, list->addr, list->count))
		return;
	if (!ARRAY_GROW(&list->addr, list->count, &list->room)) {
		list->has_failed = true;
		return;
	}
	list->addr[list->count++] = *addr;
}

static void read_addresses(struct veth *v, struct mnl_socket *nl)
{
	struct addresses now = {0};
	pid_t pid = v->process.pid;
	bool is_valid;

	if (!pid || v->has_exited)
		return;
	/* A list can be too long, and a kernel without IPv6 has none. What was read is valid if the process is still there. */
	is_valid = netns_each_address(pid, true, on_address, &now) || now.count;
	(void)netns_each_address(pid, false, on_address, &now);
	if (!is_valid || now.has_failed || netns_id_of(nl, pid) != v->nsid) {
		free(now.addr);
		return;
	}
	v->all->has_changed |= now.count != v->addresses.count;
	for (size_t i = 0; i < now.count; i++)
		v->all->has_changed |=
			!ip_is_among(&now.addr[i], v->addresses.addr, v->addresses.count);
	free(v->addresses.addr);
	v->addresses = now;
}

/* ---- links */

static void forget(struct containers *c, struct veth *v)
{
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the table has lost what was freed */
	HASH_DEL(c->veths, v);
	watch_close(v->watch);
	free(v->addresses.addr);
	free(v);
	c->has_changed = true;
}

static void namespace_changed(struct containers *c, int32_t nsid)
{
	for (struct veth *v = c->veths; v; v = v->hh.next)
		if (v->nsid == nsid)
			read_soon(v);
	c->has_changed = true;
}

void containers_link_deleted(struct containers *c, uint32_t ifindex)
{
	struct veth *v;

	HASH_FIND(hh, c->veths, &ifindex, sizeof(ifindex), v);
	if (!v)
		return;
	namespace_changed(c, v->nsid);
	forget(c, v);
}

static void note_link(struct containers *c, const struct nl_link *l)
{
	uint32_t ifindex = (uint32_t)l->ifindex;
	int32_t nsid = l->peer_nsid;
	struct veth *v;
	bool is_new;

	if (nsid < 0 || !l->is_veth)
		return;
	HASH_FIND(hh, c->veths, &ifindex, sizeof(ifindex), v);
	is_new = !v || v->nsid != nsid;
	if (is_new) {
		containers_link_deleted(c, ifindex);
		v = calloc(1, sizeof(*v));
		c->is_list_due |= !v;
		if (!v)
			return;
		*v = (struct veth){.ifindex = ifindex, .nsid = nsid, .all = c};
		HASH_ADD(hh, c->veths, ifindex, sizeof(ifindex), v);
	}
	if (is_new || v->is_up != l->has_carrier || v->master_ifindex != (uint32_t)l->master)
		namespace_changed(c, nsid);
	v->master_ifindex = (uint32_t)l->master;
	v->peer_ifindex = l->peer_ifindex;
	v->is_up = l->has_carrier;
	v->is_listed = true;
}

static void list_links(struct containers *c, struct mnl_socket *nl)
{
	struct snapshot s = {};
	struct veth *v, *next;

	for (v = c->veths; v; v = v->hh.next)
		v->is_listed = false;
	c->is_list_due = SNAPSHOT_READ(&(struct nl){.requests = nl}, &s, .links = true,
				       .driver = "veth") != 0;
	for (size_t i = 0; i < s.link_count; i++)
		note_link(c, &s.link[i]);
	snapshot_done(&s);
	for (v = c->veths; v && !c->is_list_due; v = next) {
		next = v->hh.next;
		if (!v->is_listed)
			containers_link_deleted(c, v->ifindex);
	}
}

/* ---- the whole */

struct containers *containers_new(uv_loop_t *uv, containers_exit_cb cb, void *arg)
{
	struct containers *c = malloc(sizeof(*c));

	if (c)
		*c = (struct containers){.uv = uv,
					 .cb = cb,
					 .arg = arg,
					 .own_id = container_id_of(getpid()),
					 .is_list_due = true};
	return c;
}

void containers_free(struct containers *c)
{
	while (c && c->veths)
		forget(c, c->veths);
	free(c);
}

static void read_namespaces(struct containers *c, struct mnl_socket *nl)
{
	search_processes(c, nl);
	for (struct veth *v = c->veths; v; v = v->hh.next) {
		if (!is_due(v))
			continue;
		read_addresses(v, nl);
		/* At a multiple of the pause, so that namespaces share their searches. */
		v->due_ms = (uv_now(c->uv) / v->pause_ms + 1) * v->pause_ms;
		if (v->pause_ms < CONTAINERS_PAUSE_MAX_MS)
			v->pause_ms *= 2;
	}
}

bool containers_read(struct containers *c, enum containers_depth depth)
{
	struct mnl_socket *nl = NULL;
	bool has_work, has_changed;

	c->is_list_due |= depth != CONTAINERS_DUE;
	has_work = c->is_list_due;
	for (struct veth *v = c->veths; v; v = v->hh.next) {
		if (depth == CONTAINERS_ALL)
			v->due_ms = 0;
		has_work |= is_due(v);
	}
	if (has_work)
		nl = netlink_open(NETLINK_ROUTE);
	if (nl) {
		if (c->is_list_due)
			list_links(c, nl);
		read_namespaces(c, nl);
		mnl_socket_close(nl);
	}
	has_changed = c->has_changed;
	c->has_changed = false;
	return has_changed;
}

struct container containers_find(const struct containers *c, const struct ip_addr *addr,
				 uint32_t ifindex, uint64_t preferred_id)
{
	struct container best = {0};

	for (const struct veth *v = c->veths; v; v = v->hh.next) {
		struct container found = {v->process.container_id,
					  v->process.start_ticks,
					  v->ifindex,
					  v->is_up,
					  v->has_exited,
					  v->nsid};

		if ((ifindex && v->master_ifindex != ifindex && v->ifindex != ifindex) ||
		    !ip_is_among(addr, v->addresses.addr, v->addresses.count))
			continue;
		if (preferred_id && found.id == preferred_id && !found.has_exited)
			return found;
		if (found.veth_ifindex > best.veth_ifindex)
			best = found;
	}
	return best;
}

pid_t containers_pid(const struct containers *c, uint32_t veth_ifindex)
{
	struct veth *v = NULL;

	if (c)
		HASH_FIND(hh, c->veths, &veth_ifindex, sizeof(veth_ifindex), v);
	if (!v || v->has_exited)
		return 0;
	/* Nothing reports the exit of a process that has no watch. */
	if (v->process.pid && (v->watch || netns_id_of(NULL, v->process.pid) == v->nsid))
		return v->process.pid;
	if (v->due_ms > uv_now(c->uv) + PAUSE_WANTED_MS)
		v->due_ms = 0;
	if (v->pause_ms > PAUSE_WANTED_MS)
		v->pause_ms = PAUSE_WANTED_MS;
	return 0;
}

enum containers_place containers_place_of(const struct containers *c, pid_t pid,
					  uint32_t veth_ifindex)
{
	uint64_t id = container_id_of(pid);
	const struct veth *v;

	if (!id || id == c->own_id)
		return CONTAINERS_OUTSIDE;
	HASH_FIND(hh, c->veths, &veth_ifindex, sizeof(veth_ifindex), v);
	return v && netns_id_of(NULL, pid) == v->nsid ? CONTAINERS_HERE : CONTAINERS_ELSEWHERE;
}

bool containers_reach_host(const struct containers *c, uint32_t veth_ifindex, bool is_v4,
			   char ret_device[IF_NAMESIZE])
{
	struct ip_prefix all = ip_prefix_of(&ip_anywhere[!is_v4], is_v4 ? 96 : 0);
	struct netns_routes routes;
	const struct veth *own;

	HASH_FIND(hh, c->veths, &veth_ifindex, sizeof(veth_ifindex), own);
	if (!own || !own->process.pid || !netns_read_routes(own->process.pid, all, &routes))
		return true;
	memcpy(ret_device, routes.device, IF_NAMESIZE);
	if (!routes.device[0])
		return routes.has_gateway;
	for (const struct veth *v = c->veths; v; v = v->hh.next)
		if (v->nsid == own->nsid && v->peer_ifindex == routes.ifindex)
			return true;
	return !routes.ifindex;
}

int containers_each_address(const struct containers *c,
			    int (*cb)(const struct ip_addr *addr, uint32_t number, bool has_several,
				      void *arg),
			    void *arg)
{
	int rc = 0;

	for (const struct veth *v = c->veths; v && !rc; v = v->hh.next) {
		const struct addresses *list = &v->addresses;
		size_t count[2] = {0};

		for (size_t i = 0; i < list->count; i++)
			count[ip_is_v4(&list->addr[i])]++;
		for (size_t i = 0; i < list->count && !rc; i++)
			rc = cb(&list->addr[i], (uint32_t)v->nsid,
				count[ip_is_v4(&list->addr[i])] > 1, arg);
	}
	return rc;
}
