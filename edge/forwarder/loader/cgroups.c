/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/cgroups.c - attaches bpf/cgroups.bpf.c once the node has an outbound backend or the outbound slice. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>

#include "bpf/abi/dp_outbound_abi.h"
#include "edge/os/cgroup.h"

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wconversion"
#include "bpf/cgroups.skel.h"
#pragma GCC diagnostic pop

/* The links are pinned beside the maps' folder, so they go with its ABI. */
static const struct hook {
	const char *program, *pin;
	bool is_tracepoint;
} exits_hook = {"dp_guard_exits", "../exits", false};

/* These programs drop nothing. Outbound units wait for the last pin. */
static const struct hook tracking_hooks[] = {
	{"dp_socket_made", "../sockets", false}, {"dp_connect4", "../connect4", false},
	{"dp_connect6", "../connect6", false},	 {"dp_sendmsg4", "../sendmsg4", false},
	{"dp_sendmsg6", "../sendmsg6", false},	 {"dp_cgroup_made", "../cgroups", true},
};

/* Docker's cgroupfs driver puts the parent outbound.slice beside the cgroup of its own service. */
static const char *const slices[] = {"outbound.slice", "system.slice/outbound.slice"};

static uint64_t id_of(int dir_fd, const char *path)
{
	struct stat st;

	return fstatat(dir_fd, path, &st, 0) ? 0 : st.st_ino;
}

static int load(struct dp_loader *d, int root)
{
	struct cgroups *skel = cgroups__open();
	struct bpf_map *map = NULL;
	int rc = 0;

	if (!skel)
		return -errno;
	skel->rodata->mount_id = id_of(AT_FDCWD, cgroup_root());
	skel->rodata->root_id = id_of(root, ".");
	while (!rc && (map = bpf_object__next_map(skel->obj, map)))
		if (!bpf_map__is_internal(map))
			rc = bpf_map__reuse_fd(map, dp_map_fd(d, bpf_map__name(map)));
	rc = rc ?: cgroups__load(skel);
	if (rc)
		cgroups__destroy(skel);
	else
		d->cgroups = skel;
	return rc;
}

void dp_cgroups_close(struct dp_loader *d)
{
	cgroups__destroy(d->cgroups);
}

/* Returns the id of the program that a pinned link runs, or 0 if the link is missing or detached. */
static uint32_t attached_id(const char *path)
{
	struct bpf_link_info info = {};
	int fd = bpf_obj_get(path);

	if (fd < 0)
		return 0;
	(void)bpf_obj_get_info_by_fd(fd, &info, &(uint32_t){sizeof(info)}); /* or zeros */
	close(fd);
	return info.type == BPF_LINK_TYPE_CGROUP && !info.cgroup.cgroup_id ? 0 : info.prog_id;
}

/* Makes the pin hold this edgefwd's program. The old link ends only when the new one takes its pin, so there is no gap.
 * Returns 1 if no program was attached before, 0 if one was, or a negative errno. */
static int attach(struct dp_loader *d, int root, const struct hook *h, int cgroup, bool is_needed)
{
	char path[DP_PATH_MAX], next[DP_PATH_MAX];
	struct bpf_prog_info info = {};
	struct bpf_program *program;
	struct bpf_link *link;
	uint32_t old_id;
	int rc = dp_pin_path(d->pin_dir, dp_pin_maps_dir(), h->pin, path)
			 ?: dp_pin_path(d->pin_dir, dp_pin_maps_dir(), "../next", next);

	old_id = rc ? 0 : attached_id(path);
	if (rc || (!old_id && !is_needed) || (!d->cgroups && (rc = load(d, root))))
		return rc;
	program = bpf_object__find_program_by_name(d->cgroups->obj, h->program);
	rc = bpf_obj_get_info_by_fd(bpf_program__fd(program), &info, &(uint32_t){sizeof(info)});
	if (rc || info.id == old_id)
		return rc;
	link = h->is_tracepoint ? bpf_program__attach(program)
				: bpf_program__attach_cgroup(program, cgroup);
	if (!link)
		return -errno;
	(void)unlink(next); /* an interrupted replacement may have left it */
	rc = bpf_link__pin(link, next);
	if (!rc && rename(next, path))
		rc = -errno;
	bpf_link__destroy(link);
	return rc ?: !old_id;
}

/* Guards a slice if it exists, and records that for edged. packaging/edge-generator waits for the pin "slice-ID". */
static int guard(struct dp_loader *d, int root, const char *name)
{
	int slice = openat(root, name, O_RDONLY | O_CLOEXEC), rc;
	struct dp_guard value = {0};
	char pin[DP_PATH_MAX];
	struct timespec now;
	uint64_t id;

	if (slice < 0)
		return 0;
	id = id_of(slice, ".");
	snprintf(pin, sizeof(pin), "../slice-%ju", (uintmax_t)id);
	rc = d->cgroups ? 0 : load(d, root);
	clock_gettime(CLOCK_BOOTTIME, &now); /* before the pin lets a container start */
	rc = rc ?: attach(d, root, &(struct hook){"dp_guard_slice", pin, false}, slice, true);
	close(slice);
	id |= DP_KEY_GUARD;
	if (rc < 0 || (!rc && !bpf_map_lookup_elem(d->fds.cgroup, &id, &value)))
		return rc;
	if (rc && !d->old_abi) /* otherwise the program of the old ABI was there before */
		value.since_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
	return bpf_map_update_elem(d->fds.cgroup, &id, &value, BPF_ANY);
}

bool dp_has_senders(const struct dp_loader *d)
{
	return !bpf_map_get_next_key(d->fds.sender, NULL, &(struct dp_sender_key){0});
}

int dp_cgroups_follow(struct dp_loader *d)
{
	int root = open(cgroup_of_node(), O_RDONLY | O_CLOEXEC), rc = 0;
	bool has_senders = dp_has_senders(d);

	if (root < 0)
		return has_senders ? -ENOENT : 0;
	/* While an upgrade waits for edged, the new maps are incomplete, and a guard would drop the senders' packets. */
	if (!d->is_waiting)
		rc = attach(d, root, &exits_hook, root, has_senders);
	for (size_t i = 0; i < sizeof(tracking_hooks) / sizeof(*tracking_hooks) && rc >= 0; i++)
		rc = attach(d, root, &tracking_hooks[i], root, has_senders);
	for (size_t i = 0; i < sizeof(slices) / sizeof(*slices) && rc >= 0 && !d->is_waiting; i++)
		rc = guard(d, root, slices[i]);
	close(root);
	return rc < 0 ? rc : 0;
}
