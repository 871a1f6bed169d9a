/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_room.h - all access to the tables of assured flows, and the decision whether a flow gets room in them.
 *
 * The kernel allocates each entry when it is added, and never evicts one. bpf/prog/dp_sweep.h removes expired entries.
 * Only dp_fwd is accounted for, because every flow has an entry there.
 */
#ifndef DP_ROOM_H
#define DP_ROOM_H

#include "bpf/abi/dp_room_abi.h"
#include "bpf/lib/dp_lookup.h"

#define DP_ACCOUNTS 16384u
#define DP_SWEEPER_GONE_S 5 /* edgefwd beats every second */

/* The entries of one service and protocol. A port can change its service, so each sweep counts them again. */
struct dp_account {
	__s32 held;
	__s32 recounted;
};
DP_ARRAY(dp_account, struct dp_account, DP_ACCOUNTS);
DP_MMAP_ARRAY(dp_room, struct dp_room, 1);

/* Set before loading: dp_fwd_prev and dp_rev_prev are real tables. */
const volatile __u32 dp_has_prev = 0;

static __always_inline struct dp_room *dp_room_get(void)
{
	return dp_array_at(&dp_room, 0);
}

static __always_inline enum dp_move dp_move_now(void)
{
	struct dp_room *room = dp_has_prev ? dp_room_get() : 0;

	return room ? *(volatile __u32 *)&room->move : DP_MOVE_NONE;
}

static __always_inline struct dp_flow_fwd *dp_fwd_assured(const struct dp_flow_fwd_key *key)
{
	struct dp_flow_fwd *f = bpf_map_lookup_elem(&dp_fwd, key);

	return f || !dp_move_now() ? f : bpf_map_lookup_elem(&dp_fwd_prev, key);
}

static __always_inline struct dp_flow_rev *dp_rev_assured(const struct dp_flow_rev_key *key)
{
	struct dp_flow_rev *r = bpf_map_lookup_elem(&dp_rev, key);

	return r || !dp_move_now() ? r : bpf_map_lookup_elem(&dp_rev_prev, key);
}

/* Each outbound block has its own accounts, counted from the last one. Other flows of no service share those of id 0.
 * The key of a struct dp_affinity holds the id itself. */
static __always_inline struct dp_account *dp_account_of(const struct dp_flow_fwd_key *key)
{
	__u32 at = *(const dp_word32 *)key->vip;

	if (key->l4_proto) {
		__u32 word = dp_port_word(key->vip, key->l4_proto, key->vport_be);
		struct dp_svc *svc = dp_svc_get(word);

		at = svc ? svc->svc_id : 0;
		if (word & DP_PORT_BLOCK)
			at = ~word;
	}
	at = (2 * at + (key->l4_proto == IPPROTO_TCP)) % DP_ACCOUNTS;
	return bpf_map_lookup_elem(&dp_account, &at);
}

/* Work: none. */
__noinline int dp_room_count(const struct dp_flow_fwd_key *key, int change)
{
	struct dp_account *account = key ? dp_account_of(key) : 0;
	struct dp_room *room = dp_room_get();

	if (account && room) {
		__sync_fetch_and_add(&account->held, change);
		__sync_fetch_and_add(&room->held, change);
	}
	return 0;
}

/* Does the key's account hold `share` times the free entries, or more? */
/* Work: none. */
__noinline int dp_room_is_spent(const struct dp_flow_fwd_key *key, __u32 share)
{
	struct dp_room *room = dp_room_get();
	struct dp_account *account;
	__s64 allowed;

	/* A copy of the previous tables includes their expired entries. */
	if (!key || !room || room->move)
		return 0;
	allowed = ((__s64)room->entries - room->held) * share;
	if (room->held < allowed)
		return 0;
	account = dp_account_of(key);
	return allowed <= 0 || (account && account->held >= allowed);
}

/* Counts a refusal, and returns -1. */
/* Work: none. */
__noinline int dp_room_refuse(void)
{
	struct dp_room *room = dp_room_get();

	if (room) {
		room->refused_s = dp_now_s();
		__sync_fetch_and_add(&room->refused, 1);
	}
	return -1;
}

/* Must a SYN be dropped? While edgefwd is stopped, expired entries may fill the table. A connection then stays in dp_young. */
static __always_inline int dp_room_bars_syn(const struct dp_flow_fwd_key *key)
{
	struct dp_beat *beat;

	if (!dp_room_is_spent(key, DP_ROOM_SHARE))
		return 0;
	beat = dp_array_at(&dp_beat, 0);
	return beat && bpf_ktime_get_ns() / 1000000000 <= beat->edgefwd_s + DP_SWEEPER_GONE_S;
}

/* Adds or replaces an entry. 0, or -1: there is no room. A connection gets a larger share here, because its SYN was admitted. */
static __always_inline int dp_fwd_store(const struct dp_flow_fwd_key *key, const void *value)
{
	struct dp_flow_fwd *f = dp_fwd_assured(key);

	if (f) {
		__builtin_memcpy(f, (const struct dp_flow_fwd *)value, sizeof(*f));
		return 0;
	}
	if (dp_move_now() == DP_MOVE_SHARED)
		return bpf_map_update_elem(&dp_fwd_prev, key, value, BPF_ANY) ? -1 : 0;
	if (dp_room_is_spent(key, DP_ROOM_SHARE << (key->l4_proto == IPPROTO_TCP)))
		return dp_room_refuse();
	if (!bpf_map_update_elem(&dp_fwd, key, value, BPF_NOEXIST))
		return dp_room_count(key, 1);
	return bpf_map_lookup_elem(&dp_fwd, key) ? 0 : dp_room_refuse(); /* another CPU was first */
}

/* An entry that another CPU has added stays, because its state may be newer. */
static __always_inline int dp_rev_store(const struct dp_flow_rev_key *key,
					const struct dp_flow_rev *value)
{
	long rc = dp_move_now() == DP_MOVE_SHARED
			  ? bpf_map_update_elem(&dp_rev_prev, key, value, BPF_NOEXIST)
			  : bpf_map_update_elem(&dp_rev, key, value, BPF_NOEXIST);

	return !rc || dp_rev_assured(key) ? 0 : dp_room_refuse();
}

static __always_inline void dp_fwd_remove(const struct dp_flow_fwd_key *key)
{
	if (dp_move_now())
		bpf_map_delete_elem(&dp_fwd_prev, key);
	if (!bpf_map_delete_elem(&dp_fwd, key))
		(void)dp_room_count(key, -1);
}

/* Returns 1 if there was an entry. */
static __always_inline int dp_rev_remove(const struct dp_flow_rev_key *key)
{
	int was_previous = dp_move_now() && !bpf_map_delete_elem(&dp_rev_prev, key);

	return !bpf_map_delete_elem(&dp_rev, key) || was_previous;
}

#endif
