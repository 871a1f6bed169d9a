/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/cgroups.c - attaches bpf/cgroups.bpf.c once the node has an outbound backend. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>

#include "bpf/abi/dp_outbound_abi.h"

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wconversion"
#include "bpf/cgroups.skel.h"
#pragma GCC diagnostic pop

int dp_cgroups_follow(const struct dp_loader *d)
{
	struct dp_sender_key first;
	char path[DP_PATH_MAX];
	struct cgroups *skel;
	/* The link lies beside the maps' folder, so it goes with its ABI. */
	int rc = dp_pin_path(d->pin_dir, dp_pin_maps_dir(), "../cgroups", path);

	if (rc || bpf_map_get_next_key(d->fds.sender, NULL, &first) || !access(path, F_OK))
		return rc;
	skel = cgroups__open();
	if (!skel)
		return -errno;
	rc = bpf_map__reuse_fd(skel->maps.dp_sender, d->fds.sender);
	if (!rc)
		rc = bpf_map__reuse_fd(skel->maps.dp_cgroup, d->fds.cgroup);
	if (!rc)
		rc = cgroups__load(skel);
	if (!rc)
		rc = cgroups__attach(skel);
	if (!rc)
		rc = bpf_link__pin(skel->links.dp_cgroup_made, path);
	cgroups__destroy(skel);
	return rc;
}
