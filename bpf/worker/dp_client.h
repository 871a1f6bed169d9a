/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_client.h - which clients have come by a VIP, and from which ports: for UDP answers whose flow has left its table.
 *
 * One entry for a client and a backend's port, however many flows there are, so it stays for hours where a busy resolver's
 * flows stay for seconds. It holds the client's ports as bits: one word for those below 1024 (16 ports share each bit),
 * seven words for all others. What the backend's host begins by itself from the same port, to a port that has not asked, is
 * no answer and stays the host's own.
 */
#ifndef DP_CLIENT_H
#define DP_CLIENT_H

#include "bpf/worker/dp_ways.h"
#include "bpf/abi/dp_client_abi.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_life.h"

#define DP_PORT_LO 1024u

/* The VIP that each client asked last. An LRU hash would make all CPUs share one list. Writer and reader TC. Full: like dp_young. */
DP_ARRAY(dp_client, struct dp_client_set, DP_CLIENT_SETS(65536));
const volatile __u32 dp_client_sets = DP_CLIENT_SETS(65536); /* set before loading */

static __always_inline __u64 dp_client_mix(__u64 hash, __u64 word, __u64 factor)
{
	hash = (hash ^ word) * factor;
	return hash ^ hash >> 32;
}

/* A keyed hash. The client chooses only its address. That enters in 32-bit words, because a difference in the top bit of a longer
 * word would pass through the multiplication whatever the secret is. */
/* Work: none. */
__noinline __u32 dp_client_tag(const struct dp_young_words *key)
{
	struct dp_host *host = dp_host_get();
	__u64 factor, hash;

	if (!key || !host)
		return 0;
	hash = factor = (2ull * host->gre_mark + 1) * 0x9e3779b97f4a7c15ull;
	for (int i = 0; i < 4; i++)
		hash = dp_client_mix(hash, ((const dp_word32 *)key)[i], factor);
	for (int i = 2; i < 5; i++)
		hash = dp_client_mix(hash, key->word[i], factor);
	return (__u32)hash | 1;
}

static __always_inline struct dp_client_set *dp_client_set_of(__u32 tag)
{
	return dp_array_at(&dp_client, dp_row_pick(tag, dp_client_sets));
}

/* Returns the key's way, or -1. */
/* Work: none. */
__noinline int dp_client_look(const struct dp_young_words *key, __u32 tag)
{
	struct dp_client_set *s = dp_client_set_of(tag);
	__u32 at = s ? dp_ways_find(s->tag, tag) : DP_YOUNG_WAYS;

	if (!key || at == DP_YOUNG_WAYS || !dp_young_key_is(key, s->way[at].key))
		return -1;
	if (!(s->used & 1u << at))
		s->used |= 1u << at;
	return (int)at;
}

/* Adds an empty entry, unless another CPU has just done so. The result is the same. */
/* Work: none. */
__noinline int dp_client_add(const struct dp_young_words *key, __u32 tag)
{
	struct dp_client_set *s = dp_client_set_of(tag);
	struct dp_client_way *way;
	__u32 at;

	if (!key || !s)
		return -1;
	bpf_spin_lock(&s->lock);
	at = dp_ways_find(s->tag, tag);
	if (at == DP_YOUNG_WAYS)
		at = dp_ways_take(s->tag, &s->used, &s->hand, ~0u);
	way = &s->way[at];
	if (!dp_young_key_is(key, way->key)) {
		s->tag[at] = 0;
		dp_young_barrier();
		__builtin_memset(&way->client, 0, sizeof(way->client));
		*(struct dp_young_words *)way->key = *key;
		dp_young_barrier();
	}
	s->tag[at] = tag;
	bpf_spin_unlock(&s->lock);
	return (int)at;
}

/* Returns the word that has this port's bit. */
static __always_inline __u64 *dp_client_word(struct dp_client *c, __be16 port_be, __u64 *ret_bit)
{
	__u32 port = bpf_ntohs(port_be), mixed = port * 0x9e3779b1u;
	__u32 word = port < DP_PORT_LO ? 0 : 1 + (mixed >> 8 & 0xffff) % (DP_CLIENT_WORDS - 1);

	*ret_bit = 1ull << (word ? mixed >> 26 : port & 63);
	barrier_var(word); /* the compiler knows its range, but the verifier does not */
	return &c->ports[word & (DP_CLIENT_WORDS - 1)];
}

/* The entry for a reply key, whose port is put back at the end. A new entry is empty. */
static __always_inline struct dp_client *dp_client_find(struct dp_flow_rev_key *key, __u32 may_add)
{
	__be16 port_be = key->cport_be;
	struct dp_client_set *s;
	__u32 tag;
	int at;

	key->cport_be = 0;
	tag = dp_client_tag((const void *)key);
	at = dp_client_look((const void *)key, tag);
	if (at < 0 && may_add)
		at = dp_client_add((const void *)key, tag);
	key->cport_be = port_be;
	s = at < 0 ? 0 : dp_client_set_of(tag);
	if (!s)
		return 0;
	barrier_var(s);	 /* the verifier wants the check before the addition */
	barrier_var(at); /* the compiler knows its range, but the verifier does not */
	return &s->way[(__u32)at % DP_YOUNG_WAYS].client;
}

/* Records that the client of the flow (rev_key, rev) has sent from its port. Only a client that `is_answered` gets a new entry. */
/* Work: reads rev; changes rev_key. */
__noinline int dp_client_note(struct dp_work *w, __u32 is_answered)
{
	struct dp_client *c = w ? dp_client_find(&w->rev_key, is_answered) : 0;
	__u32 now_s = dp_now_s();
	__u64 *ports, bit;

	if (!c)
		return 0;
	/* All CPUs read a busy resolver's entry, so it is written only when it changes. */
	if (c->seen_s != now_s || c->slot != w->rev.slot || c->use_count != w->rev.use_count ||
	    c->edge_idx != w->rev.edge_idx || c->vport_be != w->rev.vport_be ||
	    !dp_addr_same(c->vip, w->rev.vip)) {
		dp_addr_copy(c->vip, w->rev.vip);
		c->vport_be = w->rev.vport_be;
		c->use_count = w->rev.use_count;
		c->slot = w->rev.slot;
		c->edge_idx = w->rev.edge_idx;
		c->seen_s = now_s;
		dp_young_barrier(); /* a new entry counts once it has a port */
	}
	ports = dp_client_word(c, w->rev_key.cport_be, &bit);
	if (!(*ports & bit))
		*ports |= bit;
	return 0;
}

/* This port of the client asks the machine itself now. */
static __always_inline void dp_client_unnote(struct dp_work *w)
{
	struct dp_client *c = dp_client_find(&w->rev_key, 0);
	__u64 bit;

	if (c && dp_client_word(c, w->rev_key.cport_be, &bit) ==
			 c->ports) /* more ports share the others */
		c->ports[0] &= ~bit;
}

/* An outgoing datagram without a flow: is it an answer to a client of a VIP? Then dp_work.back is filled in. */
static __noinline int dp_client_back(struct dp_work *w)
{
	struct dp_client *c = dp_client_find(&w->rev_key, 0);
	__u64 bit, *ports = c ? dp_client_word(c, w->rev_key.cport_be, &bit) : 0;

	if (!c || !(*ports & bit) || dp_ago_s(c->seen_s) > DP_BACK_UDP_S ||
	    !dp_slot_is(dp_local_get(c->slot), c->use_count))
		return 0;
	dp_addr_copy(w->back.vip, c->vip);
	w->back.way = 0;
	w->back.vport_be = c->vport_be;
	w->back.cport_be = w->rev_key.cport_be;
	w->back.edge_idx = c->edge_idx;
	w->back.slot = c->slot;
	return 1;
}

#endif
