/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_sender_maps.h - the maps that the forwarder shares with bpf/cgroups.bpf.c. */
#ifndef DP_SENDER_MAPS_H
#define DP_SENDER_MAPS_H

#include "bpf/abi/dp_outbound_abi.h"

#include <bpf/bpf_helpers.h>

/* Writer edged. Full: edged's write fails and it says so. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, DP_SENDERS_MAX);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct dp_sender_key);
	__type(value, struct dp_sender);
} dp_sender SEC(".maps");

/* Cgroup id -> its sender. Writers edged and dp_cgroup_made. Full: the least recently used goes, which clears away removed cgroups. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, DP_SENDERS_MAX);
	__type(key, __u64);
	__type(value, struct dp_sender_key);
} dp_cgroup SEC(".maps");

#endif
