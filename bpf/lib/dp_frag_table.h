/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_frag_table.h - fragments: the first one, which has the ports, is judged like any packet and records what was decided;
 * the others go the same way. The fragment is in dp_work.pkt.
 *
 * Places    enum dp_frag_where: an edge and a worker, inwards and outwards; one entry each, for a machine may be both
 * Key       IPv4: addresses, protocol, id; IPv6: addresses and id (RFC 8200: only the first one's next header counts)
 * Bounds    DP_FRAG_FOLLOWERS_MAX followers of one datagram; an entry that DP_FRAG_IDLE_S passed by is none; the tables are
 *           LRUs that only fragments touch. What comes before its first fragment is dropped, nothing is held back
 * Refused   later fragments that reach into the first one (it would be rewritten behind our back), or beyond 64 KB
 * Checksum  the transport's lies in the first fragment alone and covers all: the change of address and ports is
 *           carried into it there, and is right for the whole datagram
 */
#ifndef DP_FRAG_TABLE_H
#define DP_FRAG_TABLE_H

#include "bpf/lib/dp_work.h"

/* The largest datagram over the smallest path of IPv6 (1,280 bytes) has 53. */
#define DP_FRAG_FOLLOWERS_MAX 64u
/* Since the last fragment. A sender's ids of 16 bits may come round in seconds; fragments follow within milliseconds. */
#define DP_FRAG_IDLE_S 5u
#define DP_DATAGRAM_MAX 65535u

static __always_inline void dp_frag_key_set(struct dp_work *w, __u32 where)
{
	__builtin_memset(&w->frag_key, 0, sizeof(w->frag_key));
	dp_addr_copy(w->frag_key.src, w->pkt.src);
	dp_addr_copy(w->frag_key.dst, w->pkt.dst);
	w->frag_key.id = w->pkt.frag_id;
	w->frag_key.l4_proto = w->pkt.family == 4 ? w->pkt.l4_proto : 0;
	w->frag_key.where = (__u8)where;
}

static __always_inline void *dp_frag_map(const __u32 where)
{
	return where == DP_FRAG_WORKER_OUT ? (void *)&dp_frag_out : &dp_frag;
}

static __always_inline struct dp_frag *dp_frag_find(struct dp_work *w, __u32 where)
{
	struct dp_frag *f;

	dp_frag_key_set(w, where);
	f = bpf_map_lookup_elem(dp_frag_map(where), &w->frag_key);
	return f && (__s32)(dp_now_s() - f->seen_s) <= (__s32)DP_FRAG_IDLE_S ? f : 0;
}

/* The first fragment is not ours. Nor are those that follow it, although an earlier datagram may have had their id. */
static __always_inline void dp_frag_forget(struct dp_work *w, __u32 where)
{
	dp_frag_key_set(w, where);
	bpf_map_delete_elem(dp_frag_map(where), &w->frag_key);
}

/* Bytes of the datagram that are in this fragment; 0: its headers fill it, or more than that. */
static __always_inline __u32 dp_frag_bytes(const struct dp_pkt *p)
{
	__u32 head = p->frag_head4 * 4u;

	return p->l3_bytes > head ? p->l3_bytes - head : 0;
}

/* Records dp_work.frag for the first fragment. 0, or negative: it could not be stored. */
static __always_inline int dp_frag_put(struct dp_work *w, __u32 where)
{
	dp_frag_key_set(w, where);
	w->frag.seen_s = dp_now_s();
	w->frag.first_bytes = (__u16)dp_frag_bytes(&w->pkt);
	return bpf_map_update_elem(dp_frag_map(where), &w->frag_key, &w->frag, BPF_ANY) ? -1 : 0;
}

/* What was recorded for the datagram of a later fragment: 0 with *ret_frag, or the reason to drop it. */
static __always_inline enum dp_reason dp_frag_follow(struct dp_work *w, __u32 where,
						     struct dp_frag **ret_frag)
{
	const struct dp_pkt *p = &w->pkt;
	struct dp_frag *f = dp_frag_find(w, where);

	if (!f)
		return DP_R_FRAG_NO_FIRST;
	if (!dp_frag_bytes(p) || p->frag_at < f->first_bytes ||
	    p->frag_at + dp_frag_bytes(p) > DP_DATAGRAM_MAX)
		return DP_R_BAD_PACKET;
	if (__sync_fetch_and_add(&f->count, 1) >= DP_FRAG_FOLLOWERS_MAX)
		return DP_R_FRAG_TOO_MANY;
	f->seen_s = dp_now_s();
	*ret_frag = f;
	/* What protocol a later fragment of IPv6 names says nothing: no step from here on may go by it. */
	if (p->family == 6)
		w->pkt.l4_proto = 0;
	return 0;
}

/* The reason that a packet is counted under where it is sent on: a later fragment has its own. */
static __always_inline __u32 dp_frag_reason(const struct dp_pkt *p, __u32 reason)
{
	return p->frag == DP_FRAG_LATER ? DP_R_FRAG_FOLLOWED : reason;
}

#endif
