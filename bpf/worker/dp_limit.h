/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_limit.h - counts the open flows of backends that have a limit. docs/design/flows.md has the rules.
 *
 * Invariant  a count equals the number of its places. Only the CPU that adds or deletes a place changes the counts for it
 * Repair     an assured flow takes a missing place at its next tick, and dp_sweep.h returns the places of flows that are gone
 */
#ifndef DP_LIMIT_H
#define DP_LIMIT_H

#include "bpf/edge/dp_ptb.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_outcome.h"

/* Writers and readers TC. Full: further flows are not counted. */
DP_SPARSE_MAP(dp_places, struct dp_flow_rev_key, struct dp_place, 65536);

enum dp_limit_answer { DP_HAS_ROOM, DP_ALL_RESERVED, DP_BACKEND_FULL, DP_CLIENT_FULL };

static __always_inline int dp_has_limit(const struct dp_local *l)
{
	return DP_RARE(l && (l->max_conns | l->max_client_conns));
}

/* The two families of one application share the places of the lower slot. */
static __always_inline __u32 dp_limit_token(__u32 slot)
{
	struct dp_local *l = dp_local_get(slot), *twin;

	if (!l)
		return 0;
	twin = l->twin && l->twin <= slot ? dp_local_get(l->twin - 1) : 0;
	if (twin && twin->live && twin->twin == slot + 1)
		return DP_TOKEN(l->twin - 1, twin->use_count);
	return DP_TOKEN(slot, l->use_count);
}

/* Shows edged the count of the backends that have this token. */
static __always_inline void dp_limit_publish(__u32 token, __u32 count)
{
	struct dp_pulse *pulse = dp_pulse_get(DP_TOKEN_SLOT(token));
	struct dp_local *l = dp_local_get(DP_TOKEN_SLOT(token));

	if (pulse)
		pulse->limit.open = count;
	pulse = l && l->twin && dp_limit_token(l->twin - 1) == token ? dp_pulse_get(l->twin - 1)
								     : 0;
	if (pulse)
		pulse->limit.open = count;
}

/* Adds `change` to the count of a backend, or of the client of dp_work.rev_key on that backend.
 * Returns the new count. After an addition, a result below 1 means that nothing was counted. */
/* Work: reads rev_key; changes count_key. */
__noinline int dp_limit_count(__u32 token, __u32 is_client, int change)
{
	struct dp_work *w = dp_work_get();
	struct dp_place *c, fresh = {.token = token};
	int count;

	if (!w)
		return 0;
	__builtin_memset(&w->count_key, 0, sizeof(w->count_key));
	*(dp_word32 *)w->count_key.local = token;
	if (is_client) {
		w->count_key.cport_be = 1;
		dp_addr_copy(w->count_key.client, w->rev_key.client);
		if (!dp_addr_is_v4(w->rev_key.client))
			__builtin_memset(w->count_key.client + 8, 0, 8);
	}
	c = bpf_map_lookup_elem(&dp_places, &w->count_key);
	if (!c && change > 0) {
		bpf_map_update_elem(&dp_places, &w->count_key, &fresh, BPF_NOEXIST);
		c = bpf_map_lookup_elem(&dp_places, &w->count_key);
	}
	if (!c)
		return 0;
	count = __sync_fetch_and_add(&c->count, change) + change;
	if (!is_client && count >= 0)
		dp_limit_publish(token, count);
	return count;
}

/* Returns the place of the flow dp_work.rev_key, if it has one. */
static __always_inline void dp_limit_release(const struct dp_work *w)
{
	struct dp_place *found = bpf_map_lookup_elem(&dp_places, &w->rev_key), place;

	if (!found)
		return;
	place = *found;
	if (bpf_map_delete_elem(&dp_places, &w->rev_key))
		return;
	dp_limit_count(place.token, 0, -1);
	if (place.has_client)
		dp_limit_count(place.token, 1, -1);
}

/* A limit counts the open flows that the application has not closed. Outbound flows have a mark in their key. */
static __always_inline int dp_limit_covers(const struct dp_flow_rev_key *key, __u32 state)
{
	return !(state & (DP_FLOW_CLOSING | DP_FLOW_LAPSED | DP_FLOW_DIRECT | DP_FLOW_LET_GO)) &&
	       !key->pad[0] && (!(state & DP_FLOW_FIN_OUT) || (state & DP_FLOW_READING));
}

/* Gives the flow dp_work.rev_key a place. A flow that `is_open` already gets one even above the limits. */
/* Work: reads rev_key; changes count_key. */
__noinline enum dp_limit_answer dp_limit_take(__u32 slot, __u32 is_open)
{
	enum dp_limit_answer answer = DP_HAS_ROOM;
	struct dp_local *l = dp_local_get(slot);
	struct dp_work *w = dp_work_get();
	struct dp_place *old, place;
	int count = 0;

	if (!w || !l)
		return DP_HAS_ROOM;
	place.token = dp_limit_token(slot);
	old = bpf_map_lookup_elem(&dp_places, &w->rev_key);
	if (old && old->token == place.token && (old->has_client || !l->max_client_conns))
		return DP_HAS_ROOM;
	if (old)
		dp_limit_release(w);
	if (l->max_client_conns)
		count = dp_limit_count(place.token, 1, 1);
	place.has_client = count > 0;
	if (!is_open && count > (int)l->max_client_conns) {
		answer = DP_CLIENT_FULL;
	} else if ((count = dp_limit_count(place.token, 0, 1)) > 0) {
		if (!is_open && l->max_conns && (__u32)count > l->max_conns) {
			answer = DP_BACKEND_FULL;
		} else if (!bpf_map_update_elem(&dp_places, &w->rev_key, &place, BPF_NOEXIST)) {
			/* Another CPU may have just ended the flow, and found no place to return. */
			if (!dp_limit_covers(&w->rev_key,
					     dp_state_change(dp_rev_find(&w->rev_key, 0), 0, 0)))
				dp_limit_release(w);
			return DP_HAS_ROOM;
		}
		dp_limit_count(place.token, 0, -1);
	}
	if (place.has_client)
		dp_limit_count(place.token, 1, -1);
	return answer;
}

/* Makes the place of the flow dp_work.rev_key agree with the flow's state. */
/* Work: reads rev_key; changes count_key. */
__noinline int dp_limit_follow(__u32 slot, __u32 state, __u32 is_assured)
{
	struct dp_work *w = dp_has_limit(dp_local_get(slot)) ? dp_work_get() : 0;

	if (w && !dp_limit_covers(&w->rev_key, state))
		dp_limit_release(w);
	else if (w && is_assured)
		dp_limit_take(slot, 1);
	return 0;
}

/* Adds `change` to the backend's handshakes, and returns their number. A handshake counts in its own second and in the next.
 * The number only steers new flows, so a race does no harm. */
/* Work: none. */
__noinline int dp_limit_reserve(__u32 slot, int change)
{
	struct dp_pulse *p = dp_pulse_get(DP_TOKEN_SLOT(dp_limit_token(slot)));
	__u32 now_s = dp_now_s(), was_s;

	if (!p)
		return 0;
	was_s = __sync_lock_test_and_set(&p->reserved_s, now_s);
	if (was_s != now_s) {
		p->reserved_before = was_s + 1 == now_s ? p->reserved : 0;
		p->reserved = 0;
	}
	if (change > 0 || p->reserved > 0)
		return __sync_fetch_and_add(&p->reserved, change) + change + p->reserved_before;
	if (p->reserved_before > 0)
		__sync_fetch_and_add(&p->reserved_before, change);
	return p->reserved_before;
}

/* May dp_work.pkt begin a flow on this backend? If so, a SYN has reserved a place, unless it `is_insistent`. */
/* Work: reads choice, pkt; changes count_key, rev_key. */
__noinline enum dp_limit_answer dp_limit_ask(struct dp_work *w, __u32 slot, __u32 is_insistent)
{
	struct dp_local *l = dp_local_get(slot);
	__u32 token;
	int reserved;

	if (!w || !dp_local_is_of(l, w->choice.svc_idx))
		return DP_BACKEND_FULL;
	token = dp_limit_token(slot);
	dp_addr_copy(w->rev_key.client, w->pkt.src);
	if (l->max_client_conns && dp_limit_count(token, 1, 0) >= (int)l->max_client_conns)
		return DP_CLIENT_FULL;
	if (l->max_conns && dp_limit_count(token, 0, 0) >= (int)l->max_conns)
		return DP_BACKEND_FULL;
	if (!l->max_conns || is_insistent || w->pkt.l4_proto != IPPROTO_TCP)
		return DP_HAS_ROOM;
	/* In this order, a handshake that another CPU completes is never missed. */
	reserved = dp_limit_reserve(slot, 1);
	if (reserved + dp_limit_count(token, 0, 0) <= (int)l->max_conns)
		return DP_HAS_ROOM;
	dp_limit_reserve(slot, -1);
	return DP_ALL_RESERVED;
}

static __always_inline enum dp_step dp_limit_refuse(__u32 slot, enum dp_limit_answer answer)
{
	struct dp_pulse *pulse = dp_pulse_get(slot);

	if (pulse && answer == DP_CLIENT_FULL)
		__sync_fetch_and_add(&pulse->limit.client_refused, 1);
	else if (pulse)
		__sync_fetch_and_add(&pulse->limit.refused, 1);
	return DP_IS_FULL;
}

#define DP_QUIC_SHORT_MIN_BYTES 21u /* RFC 9000, 10.3 */

/* Does dp_work.pkt continue a QUIC connection? A packet with a short header cannot begin one. Its client may have a new address
 * or port, and only the backend in hop.slot can serve it, so no limit refuses it. */
/* Work: reads hop, pkt. */
__noinline int dp_limit_spares(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_local *l = w ? dp_local_get(w->hop.slot) : 0;
	struct dp_svc *svc = l ? dp_svc_get(l->svc_idx) : 0;
	__u8 head[DP_QUIC_SHORT_MIN_BYTES];

	if (!svc || w->pkt.l4_proto != IPPROTO_UDP ||
	    bpf_skb_load_bytes(skb, w->pkt.l4_off + sizeof(struct udphdr), head, sizeof(head)) ||
	    (head[0] & DP_QUIC_LONG_HEADER))
		return 0;
	return (svc->flags & DP_SVC_QUIC) ||
	       (w->pkt.dport_be == bpf_htons(443) && (head[0] & DP_QUIC_FIXED_BIT));
}

/* dp_work.pkt confirms the flow dp_work.rev_key. DP_GO: the flow has a place; DP_IS_FULL: the connection is refused;
 * DP_IS_STALE: the UDP flow begins again, so that a sibling can take it. */
static __always_inline enum dp_step dp_limit_confirm(struct __sk_buff *skb, struct dp_work *w)
{
	enum dp_limit_answer answer = dp_limit_take(w->hop.slot, dp_limit_spares(skb, w));

	if (w->pkt.l4_proto != IPPROTO_TCP)
		return answer ? DP_IS_STALE : DP_GO;
	dp_limit_reserve(w->hop.slot, -1);
	return answer ? dp_limit_refuse(w->hop.slot, answer) : DP_GO;
}

#endif
