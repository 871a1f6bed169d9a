/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_young.h - flows that are not assured (dp_conntrack_in.h): questions, handshakes, and floods of either.
 *
 * Table     an array of sets (struct dp_young), so a new entry costs two cache lines. An LRU hash has to find its oldest entry, unlink it
 *           and link the new one: two thirds of what a new flow cost
 * Full      the hand goes round the ways of the set and takes the first that nobody has written or looked up since it came by last.
 *           It passes over the ways that dp_young_victims() leaves out
 * Races     who adds or removes holds the set's lock. Who looks up does not: an entry can become another's while it is in use, as in
 *           an LRU hash
 * Older     an edgefwd without this table kept them in dp_fwd_new and dp_rev_new. While its programs run beside ours, new entries go
 *           there, where both find them; for five days they are read
 * Growth    the previous array takes the place of dp_fwd_new. Its sets are numbered after those of dp_young
 */
#ifndef DP_YOUNG_H
#define DP_YOUNG_H

#include "bpf/worker/dp_ways.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_evicted.h"
#include "bpf/worker/dp_room.h"

#define DP_YOUNG_PREV 2u /* added to enum dp_young_kind, it selects the previous array */

/* Set before loading: entries of the map; are there tables of an older edgefwd? */
const volatile __u32 dp_young_sets = DP_YOUNG_SETS(65536);
const volatile __u32 dp_has_older = 0;
const volatile __u32 dp_young_prev_sets = 0; /* 0 = there is no previous array */

static __always_inline enum dp_move dp_young_move(void)
{
	volatile struct dp_room *room = dp_young_prev_sets ? dp_room_get() : 0;

	return room && room->young_prev_sets == dp_young_prev_sets ? room->young_move
								   : DP_MOVE_NONE;
}

static __always_inline struct dp_young *dp_young_at(__u32 at)
{
	if (!dp_young_prev_sets || at < dp_young_sets)
		return bpf_map_lookup_elem(&dp_young, &at);
	at -= dp_young_sets;
	return bpf_map_lookup_elem(&dp_fwd_new, &at);
}

/* Are they still to be used? `over`: DP_HOST_YOUNG or DP_HOST_NOT_OLDER. */
static __always_inline int dp_older_counts(__u32 over)
{
	struct dp_host *host;

	if (!dp_has_older)
		return 0;
	host = dp_host_get();
	return host && !(*(volatile __u32 *)&host->flags & over);
}

/* Returns a key's place: its set in the upper half, and its tag in the lower. A prompt reply on the same CPU finds
 * the hashes of its request. A collision in that cache costs only time, so its index needs no secret. */
/* Work: none. */
__noinline __u64 dp_young_hash(const struct dp_young_words *key, __u32 kind)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *work = dp_work_get();
	struct dp_hashed *last;
	__u32 at, tag;

	if (!key || !host || !work)
		return 0;
	at = (key->word[1] ^ key->word[4]) * 0x9e3779b97f4a7c15ull >> (64 - DP_HASHED_BITS);
	last = &work->hashed[kind & DP_YOUNG_REV][at];
	if (last->secret != host->gre_mark || !dp_young_key_is(key, last->key)) {
		*(struct dp_young_words *)last->key = *key;
		last->secret = host->gre_mark;
		last->hash = dp_young_digest(host->gre_mark, key);
	}
	at = dp_young_place(last->hash, kind & DP_YOUNG_REV,
			    kind & DP_YOUNG_PREV ? dp_young_prev_sets : dp_young_sets, &tag);
	return (__u64)(kind & DP_YOUNG_PREV ? at + dp_young_sets : at) << 32 | tag;
}

/* The way with this key, or DP_YOUNG_WAYS. */
static __always_inline __u32 dp_young_way(const struct dp_young *s,
					  const struct dp_young_words *key, __u32 tag)
{
	__u32 at = dp_ways_find(s->tag, tag);

	return at < DP_YOUNG_WAYS && dp_young_key_is(key, s->way[at].key) ? at : DP_YOUNG_WAYS;
}

/* DP_YOUNG_JUST_LEFT: an entry has just left the key's set, so the flow may have become assured during the lookup. */
enum { DP_YOUNG_ABSENT = -1, DP_YOUNG_JUST_LEFT = -2 };

/* Returns the set and way of a key, or one of the above. */
/* Work: none. */
__noinline int dp_young_look(const struct dp_young_words *key, __u64 place)
{
	__u32 at = place >> 32, way;
	struct dp_young *s = dp_young_at(at);

	if (!key || !s)
		return DP_YOUNG_ABSENT;
	way = dp_young_way(s, key, (__u32)place);
	if (way >= DP_YOUNG_WAYS) {
		dp_young_barrier();
		return (__u16)(dp_now_s() - s->left_s) <= 1 ? DP_YOUNG_JUST_LEFT : DP_YOUNG_ABSENT;
	}
	if (!(s->used & 1u << way))
		s->used |= 1u << way;
	return (int)(at * DP_YOUNG_WAYS + way);
}

static __always_inline int dp_young_seek(const void *key, __u32 kind)
{
	return dp_young_look(key, dp_young_hash(key, kind));
}

static __always_inline void *dp_older_map(__u32 kind)
{
	return kind == DP_YOUNG_FWD ? (void *)&dp_fwd_new : &dp_rev_new;
}

static __always_inline void *dp_older_find(const void *key, __u32 kind)
{
	return dp_older_counts(DP_HOST_NOT_OLDER) ? bpf_map_lookup_elem(dp_older_map(kind), key)
						  : 0;
}

/* Returns the entry of this key, or NULL. *ret_may_have_left says whether the assured flows are worth another lookup. */
static __always_inline void *dp_young_lookup(const void *key, __u32 kind, int *ret_may_have_left)
{
	int place = dp_young_seek(key, kind);
	struct dp_young *s;

	*ret_may_have_left = place == DP_YOUNG_JUST_LEFT;
	if (place < 0 && dp_young_move()) {
		*ret_may_have_left = 1;
		place = dp_young_seek(key, kind | DP_YOUNG_PREV);
	}
	if (place < 0)
		return dp_older_find(key, kind);
	s = dp_young_at((__u32)place / DP_YOUNG_WAYS);
	if (!s)
		return 0;
	asm volatile("" : "+r"(s)); /* the verifier wants the check before the addition */
	return s->way[(__u32)place % DP_YOUNG_WAYS].value;
}

static __always_inline void *dp_young_find(const void *key, __u32 kind)
{
	int ignored;

	return dp_young_lookup(key, kind, &ignored);
}

/* The ways, as bits, of the services that hold at least half of a set with flows that are not `finished`. */
static __always_inline __u32 dp_young_crowding(const struct dp_young *s, __u32 finished)
{
	const __u64 each_byte = 0x0101010101010101, low_bits = 0x7f * each_byte;
	__u64 services = 0; /* the low byte of each way's service */
	__u64 waiting = 0;  /* 1 in the byte of each way that is not finished */
	__u32 ways = 0;

#pragma nounroll
	for (__u32 i = 0; i < DP_YOUNG_WAYS; i++) {
		const struct dp_flow_rev *r = (const void *)s->way[i].value;
		const struct dp_local *l = dp_local_get(r->slot);

		if (!l)
			return 0;
		services |= (__u64)(__u8)l->svc_idx << 8 * i;
		waiting |= (__u64)(~finished >> i & 1) << 8 * i;
	}
#pragma nounroll
	for (__u32 i = 0; i < DP_YOUNG_WAYS; i++) {
		__u64 difference = services ^ (services >> 8 * i & 0xff) * each_byte;
		/* The addition carries into the top bit of each byte that is not zero. */
		__u64 same = ~(((difference & low_bits) + low_bits) | difference) >> 7 & waiting;
		__u32 count = same * each_byte >> 56;

		ways |= (count + DP_YOUNG_WAYS / 2) / DP_YOUNG_WAYS << i;
	}
	return ways & ~finished;
}

/* The ways of a set of reverse entries that may be evicted, as bits. Expired flows go first. Finished flows, or the waiting flows of
 * one service, go next if they hold half of the set. A flood therefore evicts its own flows, and leaves room for all others. */
/* Work: none. */
__noinline __u32 dp_young_victims(__u32 at)
{
	const struct dp_young *s = dp_young_at(at);
	__u32 expired = 0, finished = 0, finished_count = 0, now_s = dp_now_s();

	if (!s || !s->tag[DP_YOUNG_WAYS - 1])
		return ~0u; /* a way is free */
		/* Sign bits replace comparisons, because the verifier would follow every combination of branches. */
#pragma unroll
	for (__u32 i = 0; i < DP_YOUNG_WAYS; i++) {
		const volatile struct dp_flow_rev *r = (const void *)s->way[i].value;
		__u32 left_s = r->seen_s + DP_IDLE_TCP_NEW_S - now_s;
		__u32 over = -(r->state & (DP_FLOW_ANSWERED | DP_FLOW_CLOSING));

		asm volatile("" : "+r"(left_s), "+r"(over));
		expired |= left_s >> 31 << i;
		finished |= over >> 31 << i;
		finished_count += over >> 31;
		asm volatile("" : "+r"(expired), "+r"(finished), "+r"(finished_count));
	}
	if (expired)
		return expired;
	if (finished_count >= DP_YOUNG_WAYS / 2)
		return finished;
	return dp_young_crowding(s, finished) ?: finished ?: ~0u;
}

static __always_inline void dp_young_write(struct dp_young *s, __u32 at,
					   const struct dp_young_words *key, __u32 kind, __u32 tag,
					   const struct dp_young_words *value)
{
	struct dp_young_way *way;

	at &= DP_YOUNG_WAYS - 1;
	way = &s->way[at];
	/* An entry that keeps its key stays visible. */
	if (s->tag[at] != tag)
		*(volatile __u32 *)&s->tag[at] = 0;
	dp_young_barrier();
	for (__u32 i = 0; i < sizeof(way->key) / 8; i++)
		way->key[i] = key->word[i];
	way->value[0] = value->word[0];
	way->value[1] = value->word[1];
	way->value[2] = value->word[2];
	if (kind == DP_YOUNG_REV) {
		way->value[3] = value->word[3];
		way->value[4] = value->word[4];
	}
	dp_young_barrier();
	*(volatile __u32 *)&s->tag[at] = tag;
}

/* If this reverse entry is the waiting handshake of a VIP's client, returns 1 + its slot in the upper half, and its backend's port. */
static __always_inline int dp_young_listener(const struct dp_young_way *way)
{
	const struct dp_flow_rev_key *key = (const void *)way->key;
	const struct dp_flow_rev *r = (const void *)way->value;

	if (key->l4_proto != IPPROTO_TCP || (r->state & DP_FLOW_DIRECT) ||
	    (r->state & (DP_FLOW_CLOSING | DP_FLOW_ORPHAN)) == DP_FLOW_CLOSING)
		return 0;
	return (int)((r->slot + 1) << 16 | key->bport_be);
}

/* Adds an entry, or replaces it if it may. Returns 0, -1 if it is there, or dp_young_listener() of the entry that it has evicted. */
/* Work: none. */
__noinline int dp_young_enter(struct dp_young_words *key, __u64 place, struct dp_young_words *value,
			      __u32 may_replace, __u32 victims)
{
	__u32 at = place >> 32, tag = (__u32)place, way, seen_s = 0;
	struct dp_young *s = dp_young_at(at);
	int listener = 0;

	if (!key || !value || !tag || !s)
		return -1;
	bpf_spin_lock(&s->lock);
	way = dp_young_way(s, key, tag);
	if (way < DP_YOUNG_WAYS && !may_replace) {
		bpf_spin_unlock(&s->lock);
		return -1;
	}
	if (way >= DP_YOUNG_WAYS) {
		way = dp_ways_take(s->tag, &s->used, &s->hand, victims);
		if ((at & DP_YOUNG_REV) && s->tag[way]) {
			listener = dp_young_listener(&s->way[way]);
			seen_s = ((const struct dp_flow_rev *)s->way[way].value)->seen_s;
		}
	}
	dp_young_write(s, way, key, at & 1, tag, value);
	bpf_spin_unlock(&s->lock);
	return listener && dp_ago_s(seen_s) <= DP_IDLE_TCP_NEW_S ? listener : 0;
}

static __always_inline int dp_young_put(const void *key, __u32 kind, const void *value,
					__u32 may_replace)
{
	__u64 flags = may_replace ? BPF_ANY : BPF_NOEXIST, place;
	int rc;

	if (dp_older_counts(DP_HOST_YOUNG)) {
		if (!may_replace && dp_young_seek(key, kind) >= 0)
			return -1;
		return bpf_map_update_elem(dp_older_map(kind), key, value, flags) ? -1 : 0;
	}
	if (!may_replace && (dp_older_find(key, kind) ||
			     (dp_young_move() && dp_young_seek(key, kind | DP_YOUNG_PREV) >= 0)))
		return -1;
	place = dp_young_hash(key, dp_young_move() == DP_MOVE_SHARED ? kind | DP_YOUNG_PREV : kind);
	rc = dp_young_enter((void *)key, place, (void *)value, may_replace,
			    kind == DP_YOUNG_REV ? dp_young_victims(place >> 32) : ~0u);
	return kind == DP_YOUNG_REV && DP_RARE(rc > 0) ? dp_evicted_note((rc >> 16) - 1, (__u16)rc)
						       : rc;
}

/* Work: none. */
__noinline int dp_young_leave(const struct dp_young_words *key, __u64 place)
{
	struct dp_young *s = dp_young_at(place >> 32);
	__u32 now_s = dp_now_s(), way;

	if (!key || !s)
		return -1;
	bpf_spin_lock(&s->lock);
	way = dp_young_way(s, key, (__u32)place);
	if (way < DP_YOUNG_WAYS) {
		s->left_s = now_s;
		dp_young_barrier();
		s->tag[way & (DP_YOUNG_WAYS - 1)] = 0;
	}
	bpf_spin_unlock(&s->lock);
	return 0;
}

static __always_inline void dp_young_del(const void *key, __u32 kind)
{
	if (dp_older_counts(DP_HOST_NOT_OLDER))
		bpf_map_delete_elem(dp_older_map(kind), key);
	if (dp_young_move())
		(void)dp_young_leave(key, dp_young_hash(key, kind | DP_YOUNG_PREV));
	(void)dp_young_leave(key, dp_young_hash(key, kind));
}

#endif
