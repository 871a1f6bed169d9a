/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_affinity.h - hash=source: which backend of this worker has flows of a client.
 *
 * The client's new flows go to that backend while it has one, whatever the table says. The entry
 * (struct dp_affinity) lies among the forward entries of flows, under a key with protocol 0. It
 * therefore outlives an upgrade, and it is safe from floods once one of its flows is assured.
 * A worker that relays a flow of the client keeps an entry too, which names the other node.
 */
#ifndef DP_AFFINITY_H
#define DP_AFFINITY_H

#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_young.h"

#define DP_AFFINITY_HERE (~0u)
#define DP_AFFINITY_SILENT_S 5

enum dp_affinity_event {
	DP_AFFINITY_NEW,    /* a packet of a UDP flow that is not assured */
	DP_AFFINITY_USED,   /* a packet of an assured flow */
	DP_AFFINITY_OPENED, /* a flow has become assured */
	DP_AFFINITY_CLOSED, /* an assured connection has ended */
};

static __always_inline struct dp_svc *dp_affinity_svc(__u32 svc_idx)
{
	struct dp_svc *svc = dp_svc_get(svc_idx);

	return svc && svc->hash == DP_HASH_SOURCE ? svc : 0;
}

/* Fills dp_work.affinity_key and returns its entry, or NULL. */
static __always_inline struct dp_affinity *dp_affinity_find(struct dp_work *w, const void *client,
							    const struct dp_svc *svc,
							    __u32 *ret_is_assured)
{
	struct dp_flow_fwd_key *key = &w->affinity_key;

	__builtin_memset(key, 0, sizeof(*key));
	dp_addr_copy(key->client, client);
	*(dp_word32 *)key->vip = svc->svc_id;
	key->vport_be =
		bpf_htons(svc->port_lo); /* each part of a port range has its own backends */
	return (struct dp_affinity *)dp_fwd_find(key, ret_is_assured);
}

static __always_inline int dp_affinity_is_due(const struct dp_affinity *a)
{
	return a->until_s && dp_ago_s(a->until_s) <= 0;
}

static __always_inline int dp_slot_binds_clients(const struct dp_local *l)
{
	return !l->releases_clients && !dp_slot_is_dead(l);
}

/* Does the client have a flow on the entry's backend, and is that backend healthy? A failure
 * voids the entry, because the client may have begun flows elsewhere. */
static __always_inline int dp_affinity_holds(const struct dp_affinity *a, const struct dp_svc *svc)
{
	struct dp_local *l = dp_local_get(a->slot);

	if (a->away_idx || !dp_slot_serves(l, a->use_count) || !dp_slot_binds_clients(l) ||
	    dp_slot_has_changed(a->slot, a->seen_s))
		return 0;
	return dp_affinity_is_due(a) ||
	       (a->connections &&
		dp_ago_s(a->seen_s) <= (__s32)dp_idle_max_s(svc, IPPROTO_TCP, DP_FLOW_OPEN, 1));
}

/* Stores dp_work.affinity. If that fails, the next second of the flow tries again. */
static __always_inline void dp_affinity_put(struct dp_work *w, __u32 is_assured)
{
	if (!is_assured || dp_fwd_store(&w->affinity_key, &w->affinity))
		(void)dp_young_put(&w->affinity_key, DP_YOUNG_FWD, &w->affinity, 1);
	else
		dp_young_del(&w->affinity_key, DP_YOUNG_FWD);
}

static __always_inline void dp_affinity_count(struct dp_affinity *a, const struct dp_svc *svc,
					      __u32 l4_proto, __u32 event)
{
	__u32 now_s = dp_now_s(), until_s;

	a->seen_s = now_s;
	if (l4_proto != IPPROTO_TCP) {
		until_s = now_s + dp_idle_max_s(svc, l4_proto, 0, event != DP_AFFINITY_NEW);
		if (!a->until_s || (__s32)(until_s - a->until_s) > 0)
			a->until_s = until_s;
		return;
	}
	/* A connection that is older than the entry is counted at its next packet. */
	if (event == DP_AFFINITY_OPENED || (event == DP_AFFINITY_USED && !a->connections))
		__sync_fetch_and_add(&a->connections, 1);
	else if (event == DP_AFFINITY_CLOSED && a->connections)
		__sync_fetch_and_add(&a->connections, -1);
}

/* Records an event of the flow dp_work.rev_key, which lives on the backend in `slot`. */
/* Work: reads rev_key; changes affinity, affinity_key. */
__noinline int dp_affinity_note(__u32 slot, __u32 event)
{
	struct dp_local *l = dp_local_get(slot);
	struct dp_svc *svc = l ? dp_affinity_svc(l->svc_idx) : 0;
	struct dp_work *w = svc ? dp_work_get() : 0;
	struct dp_affinity *a;
	__u32 is_assured;

	if (!w || !dp_slot_binds_clients(l))
		return 0;
	a = dp_affinity_find(w, w->rev_key.client, svc, &is_assured);
	if (a && dp_affinity_holds(a, svc)) {
		if (a->slot != slot)
			return 0;
		dp_affinity_count(a, svc, w->rev_key.l4_proto, event);
		if (is_assured || event == DP_AFFINITY_NEW)
			return 0;
		w->affinity = *a;
	} else {
		if (event == DP_AFFINITY_CLOSED)
			return 0;
		(void)dp_slot_has_changed(slot, 0);
		__builtin_memset(&w->affinity, 0, sizeof(w->affinity));
		w->affinity.slot = slot;
		w->affinity.use_count = l->use_count;
		dp_affinity_count(&w->affinity, svc, w->rev_key.l4_proto, event);
	}
	dp_affinity_put(w, is_assured || event != DP_AFFINITY_NEW);
	return 0;
}

/* Records that the flow of dp_work.pkt, of choice.svc_idx, is relayed to that node. */
/* Work: reads choice, pkt; changes affinity, affinity_key. */
__noinline int dp_affinity_relay(__u32 node_idx)
{
	struct dp_work *w = dp_work_get();
	struct dp_svc *svc = w ? dp_affinity_svc(w->choice.svc_idx) : 0;
	struct dp_affinity *a;

	if (!svc)
		return 0;
	a = dp_affinity_find(w, w->pkt.src, svc, 0);
	if (a && a->connections && dp_affinity_holds(a, svc))
		return 0;
	__builtin_memset(&w->affinity, 0, sizeof(w->affinity));
	w->affinity.away_idx = node_idx;
	w->affinity.until_s = dp_now_s() + dp_idle_max_s(svc, w->pkt.l4_proto, DP_FLOW_OPEN, 1);
	dp_affinity_put(w, 1);
	return 0;
}

/* Where the client of dp_work.pkt has flows of choice.svc_idx. DP_AFFINITY_HERE: on the backend in
 * hop.slot, which is set. Else the node to which they are relayed, 0 = none is known. */
/* Work: reads choice, pkt; changes affinity_key, hop. */
__noinline __u32 dp_affinity_where(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_svc *svc = w ? dp_affinity_svc(w->choice.svc_idx) : 0;
	struct dp_affinity *a;
	struct dp_local *l;

	a = svc ? dp_affinity_find(w, w->pkt.src, svc, 0) : 0;
	if (!a)
		return 0;
	if (a->away_idx)
		return dp_affinity_is_due(a) ? a->away_idx % DP_NODE_MAX : 0;
	l = dp_local_get(a->slot);
	if (!l || l->svc_idx != w->choice.svc_idx || !dp_affinity_holds(a, svc))
		return 0;
	w->hop.slot = a->slot;
	return DP_AFFINITY_HERE;
}

/* After DP_AFFINITY_HERE: may the client's connections have been reset while this worker was cut off? */
/* Work: reads affinity_key. */
__noinline int dp_affinity_is_silent(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_affinity *a = w ? (struct dp_affinity *)dp_fwd_find(&w->affinity_key, 0) : 0;

	return a && dp_ago_s(a->seen_s) > DP_AFFINITY_SILENT_S;
}

#endif
