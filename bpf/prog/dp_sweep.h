/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_sweep.h - removes expired entries from the tables of assured flows, and copies the previous tables.
 *
 * A program cannot resume a walk through a hash, so edgefwd lists the keys and runs this program on a few at a time.
 * The program is attached nowhere, and has a dp_work of its own.
 */
#ifndef DP_SWEEP_H
#define DP_SWEEP_H

#include "bpf/worker/dp_conntrack_assure.h"
#include "bpf/worker/dp_socket.h"

/* A client acknowledges data within this time, and a backend delays no ACK for longer. */
#define DP_UNANSWERED_S 2
/* With default settings, a kernel retransmits for longer than this, even after close(). */
#define DP_GIVE_UP_MIN_S 45
#define DP_RETRANSMIT_MAX_S 130 /* Linux repeats a segment after 120 s at the latest */
#define DP_COUNT_DELETED (-(1 << 30))

/* Did the backend send to a silent client, and then stop? A kernel that gives up retransmitting sends no reset. */
static __always_inline int dp_flow_is_abandoned(struct dp_work *w, const struct dp_flow_rev *r)
{
	struct dp_flow_fwd *f;

	if (w->rev_key.l4_proto != IPPROTO_TCP || dp_ago_s(r->seen_s) <= DP_RETRANSMIT_MAX_S)
		return 0;
	w->rev = *r;
	f = dp_fwd_assured(dp_fwd_key_back(w));
	return f && dp_fwd_is_of(f, w) && (__s32)(r->seen_s - f->seen_s) > DP_UNANSWERED_S;
}

/* Lets the flow dp_work.rev_key lapse if it has ended without a packet that says so. */
/* Work: reads rev_key; changes fwd_key, rev. */
__noinline int dp_sweep_correct(struct __sk_buff *skb, __u32 has_ended)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_rev *r = w ? dp_rev_assured(&w->rev_key) : 0;
	__u32 found;

	/* The clients of a UDP backend share its socket. */
	if (!r || (r->state & (DP_FLOW_CLOSING | DP_FLOW_LAPSED)) ||
	    (!w->rev_key.pad[0] && w->rev_key.l4_proto != IPPROTO_TCP))
		return 0;
	if (r->state & DP_FLOW_READING)
		dp_socket_note_reading(skb, w, r);
	if ((has_ended || (r->state & DP_FLOW_HAD_SOCKET)) && dp_ago_s(r->seen_s) <= 1)
		return 0;
	found = has_ended ? DP_FLOW_LAPSED : dp_socket_state(skb, &w->rev_key, r, 0);
	if (!found && dp_flow_is_abandoned(w, r))
		found = DP_FLOW_LAPSED;
	if (found & ~r->state)
		dp_state_change(r, found, 0);
	return 0;
}

/* Could a lapsed connection be only idle? The backend's last segment may have been a window update, which gets no answer. */
static __always_inline int dp_lapse_is_uncertain(const struct dp_flow_fwd *f,
						 const struct dp_flow_rev *r)
{
	__s32 unanswered_s = (__s32)(r->seen_s - f->seen_s);

	return !(r->state & DP_FLOW_HAD_SOCKET) && unanswered_s > DP_UNANSWERED_S &&
	       unanswered_s <= DP_GIVE_UP_MIN_S;
}

/* Judges a flow by its reverse entry, which the packets of both directions refresh. */
static __always_inline void dp_sweep_rev(struct dp_work *w, struct dp_room *room)
{
	struct dp_flow_rev *r = bpf_map_lookup_elem(&dp_rev, &w->rev_key);
	__u32 proto = w->rev_key.l4_proto, is_tcp = proto == IPPROTO_TCP, is_live;
	struct dp_flow_fwd *f;

	if (!r)
		return;
	is_live = dp_rev_stand(r, proto, 1) != DP_STAND_NOT;
	if (is_live && (!(r->state & DP_FLOW_LAPSED) || dp_ago_s(r->seen_s) <= DP_IDLE_TCP_HALF_S))
		return;
	w->rev = *r;
	f = dp_fwd_assured(dp_fwd_key_back(w));
	if (f && !dp_fwd_is_of(f, w))
		f = 0;
	if (is_live && is_tcp && f && dp_lapse_is_uncertain(f, r))
		return;
	/* An expired flow serves late replies while there is room. TCP stays longer, because dp_client covers only UDP. */
	if (f && dp_slot_is(dp_local_get(r->slot), r->use_count) && !dp_rev_is_stale(r, proto) &&
	    room->held <= (__s32)(DP_ROOM_FLOWS(room->entries) / 4 * (is_tcp ? 3 : 2))) {
		room->expired_so_far++;
		return;
	}
	if (f)
		dp_fwd_remove(&w->fwd_key);
	if (is_tcp)
		dp_flow_orphan(r);
	dp_rev_remove(&w->rev_key);
}

/* Gives the flow dp_work.rev_key the place that it should have. It may be older than its limit. Returns 0 if it should have none. */
/* Work: reads rev_key; changes count_key. */
__noinline int dp_sweep_count(void)
{
	struct dp_work *w = dp_work_get();
	__u32 is_assured = 0;
	struct dp_flow_rev *r = w ? dp_rev_find(&w->rev_key, &is_assured) : 0;

	if (!r || !dp_has_limit(dp_local_get(r->slot)) || !dp_limit_covers(&w->rev_key, r->state))
		return 0;
	/* A connection stays unassured if the tables are full. No sweep then looks for its socket. */
	if (!dp_rev_is_open(r, w->rev_key.l4_proto,
			    is_assured || w->rev_key.l4_proto != IPPROTO_TCP))
		return 0;
	dp_limit_take(r->slot, 1);
	return 1;
}

/* Judges the entry of dp_places under dp_work.rev_key. */
static __always_inline void dp_sweep_place(struct dp_work *w)
{
	struct dp_place *p = bpf_map_lookup_elem(&dp_places, &w->rev_key);

	if (!p)
		return;
	if (w->rev_key.l4_proto) {
		if (!dp_sweep_count())
			dp_limit_release(w);
	} else if (!w->rev_key.cport_be && dp_has_limit(dp_local_get(DP_TOKEN_SLOT(p->token))) &&
		   dp_slot_serves(dp_local_get(DP_TOKEN_SLOT(p->token)), DP_TOKEN_USE(p->token)) &&
		   dp_limit_token(DP_TOKEN_SLOT(p->token)) == p->token) {
		dp_limit_count(p->token, 0, 0); /* refreshes the copy in dp_pulse */
	} else if (!__sync_val_compare_and_swap(&p->count, 0, DP_COUNT_DELETED)) {
		bpf_map_delete_elem(&dp_places, &w->rev_key);
	}
}

/* Judges the forward entries that no reverse entry takes with it. */
static __always_inline int dp_fwd_is_over(const struct dp_flow_fwd_key *key,
					  const struct dp_flow_fwd *f)
{
	const struct dp_affinity *a = (const struct dp_affinity *)f;
	struct dp_local *l = dp_local_get(f->slot);

	if (!key->l4_proto && a->away_idx)
		return !dp_affinity_is_due(a);
	if (dp_flow_is_away(f))
		return dp_flow_is_idle(f->seen_s, dp_svc_at(key->vip, key->l4_proto, key->vport_be),
				       key->l4_proto, DP_FLOW_OPEN, 1);
	if (!dp_slot_is(l, f->use_count))
		return 1;
	if (!key->l4_proto)
		return !dp_affinity_holds(a, dp_svc_get(l->svc_idx));
	/* Replies do not refresh this entry, so only a very long silence shows that it has no reverse one. */
	return dp_ago_s(f->seen_s) > DP_IDLE_TCP_S &&
	       dp_flow_is_idle(f->seen_s, l->svc_idx, key->l4_proto, f->state, 1);
}

static __always_inline void dp_sweep_fwd(const struct dp_flow_fwd_key *key)
{
	struct dp_flow_fwd *f = bpf_map_lookup_elem(&dp_fwd, key);
	struct dp_account *account = dp_account_of(key);

	if (f && dp_fwd_is_over(key, f))
		dp_fwd_remove(key);
	else if (f && account)
		account->recounted++;
}

/* 1: copied; 0: there was no need; -1: there is no room. The original stays, so that no concurrent lookup misses both. */
static __always_inline int dp_sweep_copy(void *to, void *from, const void *key)
{
	void *value = bpf_map_lookup_elem(from, key);

	if (!value || bpf_map_lookup_elem(to, key))
		return 0;
	return bpf_map_update_elem(to, key, value, BPF_NOEXIST) ? -1 : 1;
}

/* Handles the key at `offset` of the request. Returns 1 if its entry could not be copied. */
/* Work: changes affinity, affinity_key, count_key, fwd, fwd_key, rev, rev_key. */
__noinline int dp_sweep_key(struct __sk_buff *skb, __u32 step, __u32 offset)
{
	struct dp_room *room = dp_room_get();
	struct dp_work *w = dp_work_get();
	int copied = 0;

	if (!w || !room || bpf_skb_load_bytes(skb, offset, &w->fwd_key, sizeof(w->fwd_key)) ||
	    bpf_skb_load_bytes(skb, offset, &w->rev_key, sizeof(w->rev_key)))
		return 1;
	if (step == DP_SWEEP_REV || step == DP_SWEEP_ENDED || step == DP_SWEEP_PLACES)
		dp_sweep_correct(skb, step == DP_SWEEP_ENDED);
	if (step == DP_SWEEP_REV)
		dp_sweep_count();
	if (step == DP_SWEEP_PLACES)
		dp_sweep_place(w);
	else if (step == DP_SWEEP_REV)
		dp_sweep_rev(w, room);
	else if (step == DP_SWEEP_FWD)
		dp_sweep_fwd(&w->fwd_key);
	else if (step == DP_COPY_REV)
		copied = dp_sweep_copy(&dp_rev, &dp_rev_prev, &w->rev_key);
	else if (step == DP_COPY_FWD)
		copied = dp_sweep_copy(&dp_fwd, &dp_fwd_prev, &w->fwd_key);
	if (copied > 0 && step == DP_COPY_FWD)
		(void)dp_room_count(&w->fwd_key, 1);
	else if (copied > 0)
		dp_state_catch_up(&w->rev_key, bpf_map_lookup_elem(&dp_rev_prev, &w->rev_key));
	return copied < 0;
}

static long dp_sweep_copy_young(__u32 i, const __u32 *first)
{
	__u32 at = (*first + i) / DP_YOUNG_WAYS, way = (*first + i) % DP_YOUNG_WAYS;
	struct dp_young *s = dp_young_at(dp_young_sets + at);

	if (s && s->tag[way] && dp_young_seek(s->way[way].key, at & 1) < 0)
		(void)dp_young_put(s->way[way].key, at & 1, s->way[way].value, 1);
	return 0;
}

static long dp_sweep_settle(__u32 at, void *unused)
{
	struct dp_account *account = bpf_map_lookup_elem(&dp_account, &at);

	(void)unused;
	if (account)
		*account = (struct dp_account){.held = account->recounted};
	return 0;
}

SEC("tc")
int dp_sweep(struct __sk_buff *skb)
{
	struct dp_room *room = dp_room_get();
	__u32 step, count;
	int failures = 0;

	if (!room || bpf_skb_load_bytes(skb, offsetof(struct dp_sweep_request, step), &step, 4) ||
	    bpf_skb_load_bytes(skb, offsetof(struct dp_sweep_request, count), &count, 4))
		return 1;
	if (step == DP_COPY_NEW)
		return dp_young_move() == DP_MOVE_COPYING &&
		       bpf_loop(DP_SWEEP_KEYS, dp_sweep_copy_young, &count, 0) < 0;
	for (__u32 i = 0; i < count && i < DP_SWEEP_KEYS; i++)
		failures += dp_sweep_key(skb, step, offsetof(struct dp_sweep_request, key[i]));
	if (step == DP_SWEEP_END) {
		bpf_loop(DP_ACCOUNTS, dp_sweep_settle, 0, 0);
		room->expired = room->expired_so_far;
		room->expired_so_far = 0;
	}
	return failures;
}

#endif
