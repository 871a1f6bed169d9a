/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_map_types.h - the macros that define maps, and the lookup in an array. */
#ifndef DP_MAP_TYPES_H
#define DP_MAP_TYPES_H

#include <linux/bpf.h>

#include <bpf/bpf_helpers.h>

#define DP_MAP(map_type, flags, name, key_type, value_type, count)                                 \
	struct {                                                                                   \
		__uint(type, map_type);                                                            \
		__uint(max_entries, count);                                                        \
		__uint(map_flags, flags);                                                          \
		__type(key, key_type);                                                             \
		__type(value, value_type);                                                         \
	} name SEC(".maps")

/* Arrays have a 32-bit index as their key. User space maps a DP_MMAP_ARRAY into its memory. */
#define DP_ARRAY(name, ...) DP_MAP(BPF_MAP_TYPE_ARRAY, 0, name, __u32, __VA_ARGS__)
#define DP_MMAP_ARRAY(name, ...)                                                                   \
	DP_MAP(BPF_MAP_TYPE_ARRAY, BPF_F_MMAPABLE, name, __u32, __VA_ARGS__)
#define DP_PERCPU_ARRAY(name, ...) DP_MAP(BPF_MAP_TYPE_PERCPU_ARRAY, 0, name, __u32, __VA_ARGS__)

/* Hash tables. Only a DP_SPARSE_MAP allocates its entries when they are added. */
#define DP_HASH_MAP(...) DP_MAP(BPF_MAP_TYPE_HASH, 0, __VA_ARGS__)
#define DP_SPARSE_MAP(...) DP_MAP(BPF_MAP_TYPE_HASH, BPF_F_NO_PREALLOC, __VA_ARGS__)
#define DP_LRU_MAP(...) DP_MAP(BPF_MAP_TYPE_LRU_HASH, 0, __VA_ARGS__)

#define DP_RING(name, bytes)                                                                       \
	struct {                                                                                   \
		__uint(type, BPF_MAP_TYPE_RINGBUF);                                                \
		__uint(max_entries, bytes);                                                        \
	} name SEC(".maps")

static __always_inline void *dp_array_at(void *map, __u32 idx)
{
	return bpf_map_lookup_elem(map, &idx);
}

#endif
