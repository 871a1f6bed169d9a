/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/attach.c - programs onto hooks and off again, in place where an earlier run left its own. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <net/if.h>
#include <string.h>
#include <unistd.h>

#include "edge/os/snapshot.h"

/* A public interface gets its TC program before its XDP program: a verdict must not come before its reader. A row is for
 * interfaces that have of the roles `asked` just `has`. */
static const struct tc_hook {
	uint32_t asked, has;
	enum bpf_tc_attach_point point;
	const char *prog;
} tc_hooks[] = {
	{DP_ROLE_MESH | DP_ROLE_PUBLIC, DP_ROLE_MESH, BPF_TC_INGRESS, "dp_tc_mesh_in"},
	{DP_ROLE_MESH | DP_ROLE_PUBLIC, DP_ROLE_MESH, BPF_TC_EGRESS, "dp_tc_mesh_out"},
	{DP_ROLE_MESH | DP_ROLE_PUBLIC, DP_ROLE_MESH | DP_ROLE_PUBLIC, BPF_TC_INGRESS,
	 "dp_tc_one_in"},
	{DP_ROLE_MESH | DP_ROLE_PUBLIC, DP_ROLE_MESH | DP_ROLE_PUBLIC, BPF_TC_EGRESS,
	 "dp_tc_one_out"},
	{DP_ROLE_TUNNEL, DP_ROLE_TUNNEL, BPF_TC_INGRESS, "dp_tc_tun_in"},
	{DP_ROLE_TUNNEL, DP_ROLE_TUNNEL, BPF_TC_EGRESS, "dp_tc_mesh_out"},
	{DP_ROLE_LOOPBACK, DP_ROLE_LOOPBACK, BPF_TC_EGRESS, "dp_tc_lo_out"},
	{DP_ROLE_BRIDGE, DP_ROLE_BRIDGE, BPF_TC_INGRESS, "dp_tc_br_in"},
	{DP_ROLE_BRIDGE, DP_ROLE_BRIDGE, BPF_TC_EGRESS, "dp_tc_br_out"},
	{DP_ROLE_UPLINK | DP_ROLE_MESH, DP_ROLE_UPLINK, BPF_TC_EGRESS, "dp_tc_up_out"},
	{DP_ROLE_UPLINK | DP_ROLE_MESH | DP_ROLE_PUBLIC, DP_ROLE_UPLINK, BPF_TC_INGRESS,
	 "dp_tc_up_in"},
	{DP_ROLE_MESH | DP_ROLE_PUBLIC, DP_ROLE_PUBLIC, BPF_TC_INGRESS, "dp_tc_pub_in"},
};
#define TC_HOOKS (sizeof(tc_hooks) / sizeof(tc_hooks[0]))

static bool is_for(const struct tc_hook *hook, uint32_t roles)
{
	return (roles & hook->asked) == hook->has;
}

const char *dp_hook_prog(uint32_t roles, enum bpf_tc_attach_point point)
{
	for (size_t i = 0; i < TC_HOOKS; i++)
		if (tc_hooks[i].point == point && is_for(&tc_hooks[i], roles))
			return tc_hooks[i].prog;
	return NULL;
}

/* What one call has changed, to be undone if a later step fails. */
struct undo {
	const struct tc_hook *hook[TC_HOOKS];
	int old_prog_fd[TC_HOOKS]; /* -1 unknown */
	bool was_empty[TC_HOOKS];
	size_t count;
};

/* ---- one hook: a link where the kernel has tcx, else a filter */

/* Id of the program in our place, 0 if none. */
static uint32_t hook_prog_id(const struct dp_loader *d, int ifindex, enum bpf_tc_attach_point point)
{
	return d->kernel.has_tcx ? dp_tcx_prog_id(d->pin_dir, ifindex, point)
				 : dp_clsact_prog_id(ifindex, point, DP_TC_PRIORITY);
}

static int hook_put(const struct dp_loader *d, int ifindex, enum bpf_tc_attach_point point, int fd)
{
	return d->kernel.has_tcx ? dp_tcx_put(d->pin_dir, ifindex, point, fd)
				 : dp_clsact_put(ifindex, point, DP_TC_PRIORITY, fd);
}

static void hook_clear(const struct dp_loader *d, int ifindex, enum bpf_tc_attach_point point)
{
	if (d->kernel.has_tcx)
		dp_tcx_unlink(d->pin_dir, ifindex, point);
	else
		dp_clsact_take_off(ifindex, point, DP_TC_PRIORITY);
}

static int hook_attach(struct dp_loader *d, int ifindex, const char *ifname,
		       const struct tc_hook *hook, struct undo *undo, struct err *e)
{
	const char *way = hook->point == BPF_TC_INGRESS ? "ingress" : "egress";
	uint32_t old = hook_prog_id(d, ifindex, hook->point);
	int fd = dp_prog_fd(d, hook->prog);

	if (fd < 0)
		return err_set(e, fd, "the BPF object has no program %s", hook->prog);
	if (old && old == dp_prog_id(fd))
		return 0;
	if (old && !d->kernel.has_tcx && !dp_filter_is_ours(ifindex, hook->point, DP_TC_PRIORITY))
		return err_set(e, -EBUSY,
			       "%s: TC %s already has another program's filter at priority %u "
			       "handle %#x; give that filter a different priority",
			       ifname, way, DP_TC_PRIORITY, DP_TC_HANDLE);
	int old_fd = old ? bpf_prog_get_fd_by_id(old) : -1;
	int rc = hook_put(d, ifindex, hook->point, fd);

	if (rc < 0) {
		if (old_fd >= 0)
			close(old_fd);
		return err_set(
			e, rc, "%s: cannot attach %s at TC %s: %s%s", ifname, hook->prog, way,
			strerror(-rc),
			rc == -EINVAL && !d->kernel.has_tcx
				? " (if the interface has an ingress qdisc, replace it with clsact)"
				: "");
	}
	undo->hook[undo->count] = hook;
	undo->was_empty[undo->count] = !old;
	undo->old_prog_fd[undo->count++] = old_fd;
	return 0;
}

static void undo_hooks(const struct dp_loader *d, int ifindex, struct undo *undo)
{
	while (undo->count) {
		size_t i = --undo->count;

		if (undo->old_prog_fd[i] >= 0)
			(void)hook_put(d, ifindex, undo->hook[i]->point, undo->old_prog_fd[i]);
		else if (undo->was_empty[i])
			hook_clear(d, ifindex, undo->hook[i]->point);
		/* else: without CAP_SYS_ADMIN the old program can't be had; the new one works on the same maps. */
	}
}

static void undo_done(struct undo *undo)
{
	for (size_t i = 0; i < TC_HOOKS; i++)
		if (undo->old_prog_fd[i] >= 0)
			close(undo->old_prog_fd[i]);
}

/* Filters that an edgefwd without tcx left. They go when the links are there, never before: what a link's program takes ends
 * with it, and what it lets pass the filter lets pass too, so in between no packet is without a program, and none is
 * judged or counted against a limit by both. The empty qdisc stays until the interface is detached, because the kernel
 * drops outgoing packets while it deletes a qdisc. */
static void drop_filters(int ifindex)
{
	dp_filters_sweep(ifindex, DP_TC_PRIORITY);
	dp_filters_sweep(ifindex, DP_TC_COUNTER_PRIORITY);
}

/* ---- the face */

int dp_attach(struct dp_loader *d, const char *ifname, uint32_t roles, struct dp_xdp_plan plan,
	      int *ret_refusal, struct err *e)
{
	int ifindex = (int)if_nametoindex(ifname);
	struct undo undo = {};
	int rc = 0;

	if (!ifindex)
		return err_set(e, -ENODEV, "interface %s does not exist", ifname);
	if (((roles & DP_ROLE_MESH) && roles != DP_ROLE_MESH &&
	     (!d->cfg.is_fabric || roles != (DP_ROLE_MESH | DP_ROLE_PUBLIC | DP_ROLE_UPLINK))) ||
	    ((roles & DP_ROLE_PUBLIC) && (roles & DP_ROLE_BRIDGE)))
		return err_set(e, -EINVAL,
			       "%s: conflicting roles in edge.conf; the mesh device can also be "
			       "public only with transport = fabric, and a public interface cannot "
			       "have the bridge role",
			       ifname);
	if (d->is_waiting)
		return 0;
	for (size_t i = 0; i < TC_HOOKS; i++)
		undo.old_prog_fd[i] = -1;
	if (!d->kernel.has_tcx)
		rc = dp_clsact_make(d->pin_dir, ifindex, ifname, e);
	for (size_t i = 0; rc == 0 && i < TC_HOOKS; i++)
		if (is_for(&tc_hooks[i], roles))
			rc = hook_attach(d, ifindex, ifname, &tc_hooks[i], &undo, e);
	if (rc == 0 && (roles & DP_ROLES_XDP))
		rc = dp_xdp_attach(d, ifindex, ifname, roles, plan, ret_refusal, e);
	if (rc < 0) {
		undo_hooks(d, ifindex, &undo);
		if (!d->kernel.has_tcx)
			dp_clsact_drop(d->pin_dir, ifindex);
	} else if (d->kernel.has_tcx) {
		drop_filters(ifindex);
	}
	undo_done(&undo);
	return rc;
}

bool dp_is_attached(struct dp_loader *d, int ifindex, uint32_t roles, enum dp_xdp xdp)
{
	for (size_t i = 0; i < TC_HOOKS && !d->is_waiting; i++) {
		if (!is_for(&tc_hooks[i], roles))
			continue;
		uint32_t id = hook_prog_id(d, ifindex, tc_hooks[i].point);

		if (!id || id != dp_prog_id(dp_prog_fd(d, tc_hooks[i].prog)))
			return false;
	}
	if (d->is_waiting || !(roles & DP_ROLES_XDP) || xdp == DP_XDP_OFF)
		return true;
	return dp_xdp_mode(ifindex) == xdp;
}

void dp_detach(struct dp_loader *d, int ifindex, uint32_t roles)
{
	if (roles & DP_ROLES_XDP)
		dp_xdp_remove(d->pin_dir, ifindex);
	for (size_t i = TC_HOOKS; i-- > 0;) {
		uint32_t id =
			tc_hooks[i].has & roles ? hook_prog_id(d, ifindex, tc_hooks[i].point) : 0;

		if (id && (d->kernel.has_tcx ||
			   dp_filter_is_ours(ifindex, tc_hooks[i].point, DP_TC_PRIORITY)))
			hook_clear(d, ifindex, tc_hooks[i].point);
	}
	dp_clsact_drop(d->pin_dir, ifindex);
}

void dp_forget(struct dp_loader *d, int ifindex)
{
	dp_xdp_remove(d->pin_dir, ifindex);
	dp_tcx_unlink(d->pin_dir, ifindex, BPF_TC_INGRESS);
	dp_tcx_unlink(d->pin_dir, ifindex, BPF_TC_EGRESS);
	dp_clsact_forget(d->pin_dir, ifindex);
}

/* Does this program of ours use a map of the pin directory? When that can't be found out, name and place must do. */
static bool belongs_to(uint32_t prog_id, const uint32_t *map_id, size_t map_count)
{
	uint32_t used[DP_PINNED_MAX] = {};
	struct bpf_prog_info info = {};
	uint32_t len = sizeof(info);

	int fd = map_count ? bpf_prog_get_fd_by_id(prog_id) : -EPERM;

	if (fd < 0)
		return fd == -EPERM;
	info.nr_map_ids = DP_PINNED_MAX;
	info.map_ids = (uintptr_t)used;
	int rc = bpf_obj_get_info_by_fd(fd, &info, &len);

	close(fd);
	for (uint32_t i = 0; rc == 0 && i < info.nr_map_ids && i < DP_PINNED_MAX; i++)
		for (size_t j = 0; j < map_count; j++)
			if (used[i] == map_id[j])
				return true;
	return false;
}

int dp_removal_begin(struct dp_removal *r, const char *pin_dir, struct err *e)
{
	bool is_there = access(pin_dir, F_OK) == 0;

	libbpf_set_print(NULL);
	*r = (struct dp_removal){pin_dir, is_there ? dp_pin_lock(pin_dir, e) : -1};
	return is_there && r->lock_fd < 0 ? r->lock_fd : 0;
}

static void remove_hook(const char *pin_dir, int ifindex, enum bpf_tc_attach_point point)
{
	uint32_t map_id[DP_PINNED_MAX], id = dp_clsact_prog_id(ifindex, point, DP_TC_PRIORITY);

	dp_tcx_unlink(pin_dir, ifindex, point);
	if (id && dp_filter_is_ours(ifindex, point, DP_TC_PRIORITY) &&
	    belongs_to(id, map_id, dp_pin_map_ids(pin_dir, map_id, DP_PINNED_MAX)))
		dp_clsact_take_off(ifindex, point, DP_TC_PRIORITY);
}

void dp_removal_ingress(const struct dp_removal *r, int ifindex)
{
	dp_xdp_remove(r->pin_dir, ifindex);
	remove_hook(r->pin_dir, ifindex, BPF_TC_INGRESS);
}

void dp_removal_finish(const struct dp_removal *r, const struct snapshot *host)
{
	for (size_t i = 0; i < host->link_count; i++) {
		int ifindex = host->link[i].ifindex;

		dp_removal_ingress(r, ifindex);
		remove_hook(r->pin_dir, ifindex, BPF_TC_EGRESS);
		dp_filters_sweep(ifindex, DP_TC_COUNTER_PRIORITY);
		dp_clsact_drop(r->pin_dir, ifindex);
	}
	dp_pin_remove(r->pin_dir);
	if (r->lock_fd >= 0)
		close(r->lock_fd);
}
