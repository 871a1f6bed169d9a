/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_cgroup.h - enters the new cgroup of a restarted unit or container into dp_cgroup, before any process runs in it. */
#ifndef DP_CGROUP_H
#define DP_CGROUP_H

#include "bpf/lib/dp_sender_maps.h"

#include <bpf/bpf_core_read.h>

struct kernfs_node {
	const char *name;
	__u64 id;
} __attribute__((preserve_access_index));

struct cgroup_root {
	int hierarchy_id;
} __attribute__((preserve_access_index));

struct cgroup {
	struct cgroup_root *root;
	struct kernfs_node *kn;
} __attribute__((preserve_access_index));

static __always_inline void enter(__u64 id, const char *name, const __u8 is_guest)
{
	struct dp_sender_key key = {.is_guest = is_guest};

	if (bpf_probe_read_kernel_str(
		    key.name, is_guest ? DP_CONTAINER_DIGITS + 1 : sizeof(key.name), name) > 0 &&
	    bpf_map_lookup_elem(&dp_sender, &key))
		bpf_map_update_elem(&dp_cgroup, &id, &key, BPF_ANY);
}

SEC("raw_tp/cgroup_mkdir")
int dp_cgroup_made(struct bpf_raw_tracepoint_args *ctx)
{
	struct cgroup *group = (void *)ctx->args[0];
	const char *name = BPF_CORE_READ(group, kn, name);
	__u64 id = BPF_CORE_READ(group, kn, id);
	char head[sizeof("docker-")] = {};

	/* Each hierarchy of cgroup v1 has ids of its own. */
	if (BPF_CORE_READ(group, root, hierarchy_id))
		return 0;
	enter(id, (const char *)ctx->args[1], 0);
	/* A user can give any name to a cgroup in a delegated tree. */
	if ((__u32)bpf_get_current_uid_gid())
		return 0;
	bpf_probe_read_kernel_str(head, sizeof(head), name);
	enter(id, head[0] == '_' ? name + 1 : name, 0); /* systemd escapes some names */
	/* The engines use ID, docker-ID.scope and libpod-ID.scope. */
	enter(id, head[sizeof(head) - 2] == '-' ? name + sizeof(head) - 1 : name, 1);
	return 0;
}

#endif
