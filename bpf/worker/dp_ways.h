/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_ways.h - finds and replaces the entries of one set, in dp_young and dp_client. dp_young.h has the rules. */
#ifndef BPF_WORKER_DP_WAYS_H
#define BPF_WORKER_DP_WAYS_H

#include "bpf/lib/dp_work.h"

/* Functions that are verified by themselves take memory of a size that they know: either kind of key, either kind of entry. */
struct dp_young_words {
	__u64 word[5];
};

static __always_inline int dp_young_key_is(const struct dp_young_words *key, const __u64 *other)
{
	return !((other[0] ^ key->word[0]) | (other[1] ^ key->word[1]) | (other[2] ^ key->word[2]) |
		 (other[3] ^ key->word[3]) | (other[4] ^ key->word[4]));
}

/* Orders the memory accesses before it against those after it, as other CPUs see them. x86 keeps loads in order and stores in order.
 * BPF has no barrier instruction, but an atomic exchange is fully ordered on every architecture. */
static __always_inline void dp_young_barrier(void)
{
#ifdef __TARGET_ARCH_x86
	asm volatile("" : : : "memory");
#else
	volatile __u32 word = 0;

	(void)__sync_lock_test_and_set(&word, 0);
#endif
}

/* The way with this tag, or DP_YOUNG_WAYS. */
static __always_inline __u32 dp_ways_find(const volatile __u32 *tags, __u32 tag)
{
	__u32 at = DP_YOUNG_WAYS;

#pragma unroll
	for (__u32 i = 0; i < DP_YOUNG_WAYS; i++)
		at = tags[i] == tag ? i : at;
	if (at == DP_YOUNG_WAYS)
		return at;
	dp_young_barrier(); /* the key and the value are at least as new as the tag */
	barrier_var(at);
	return at & (DP_YOUNG_WAYS - 1);
}

/* The first free way, or whose turn it is. It counts as used, and the hand comes to it last. The set is locked. */
static __always_inline __u32 dp_ways_take(const __u32 *tags, __u8 *used_bits, __u8 *next,
					  __u32 victims)
{
	__u32 at = DP_YOUNG_WAYS, used = *used_bits, hand = *next;

#pragma unroll
	for (__u32 i = DP_YOUNG_WAYS; i > 0; i--)
		at = tags[i - 1] ? at : i - 1;
	if (at == DP_YOUNG_WAYS) {
		for (__u32 i = 0; i < 2 * DP_YOUNG_WAYS &&
				  ((used | ~victims) & 1u << (hand & (DP_YOUNG_WAYS - 1)));
		     i++)
			used &= ~(1u << (hand++ & (DP_YOUNG_WAYS - 1)));
		at = hand & (DP_YOUNG_WAYS - 1);
	}
	*used_bits = (__u8)(used | 1u << at);
	*next = (__u8)(at + 1);
	barrier_var(at);
	return at & (DP_YOUNG_WAYS - 1);
}

#endif
