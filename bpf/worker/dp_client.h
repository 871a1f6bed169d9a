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

#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_life.h"

#define DP_CLIENT_WORDS 8u /* a power of two */

struct dp_client {
	__u8 vip[16];
	__be16 vport_be;
	__u16 use_count;
	__u32 slot;
	__u32 edge_idx;
	__u32 seen_s;
	__u64 ports[DP_CLIENT_WORDS];
};

/* reply key with client port 0 -> the VIP that this client asked last. Writer and reader TC. Full: the least recently used goes. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 65536);
	__type(key, struct dp_flow_rev_key);
	__type(value, struct dp_client);
} dp_client SEC(".maps");

static __always_inline __u32 dp_client_word(__be16 port_be, __u64 *ret_bit)
{
	__u32 port = bpf_ntohs(port_be), mixed = port * 0x9e3779b1u;

	if (port < 1024) {
		*ret_bit = 1ull << (port & 63);
		return 0;
	}
	*ret_bit = 1ull << (mixed >> 26);
	return 1 + (mixed >> 8 & 0xffff) % (DP_CLIENT_WORDS - 1);
}

/* For the verifier, which doesn't follow the figure that far. */
static __always_inline __u64 *dp_client_at(struct dp_client *c, __u32 word)
{
	asm volatile("" : "+r"(word));
	return &c->ports[word & (DP_CLIENT_WORDS - 1)];
}

/* The entry for the reply key in dp_work, whose port is put back at the end. */
static __always_inline struct dp_client *dp_client_find(struct dp_work *w)
{
	__be16 port_be = w->rev_key.cport_be;
	struct dp_client *c;

	w->rev_key.cport_be = 0;
	c = bpf_map_lookup_elem(&dp_client, &w->rev_key);
	w->rev_key.cport_be = port_be;
	return c;
}

/* Records that the client of the flow (rev_key, rev) has sent from its port. Only a client that `is_answered` gets a new entry. */
/* Work: reads rev; changes bytes, rev_key. */
__noinline int dp_client_note(__u32 is_answered)
{
	struct dp_work *w = dp_work_get();
	struct dp_client *known = w ? dp_client_find(w) : 0, *c;
	__be16 port_be;
	__u32 word;
	__u64 bit;

	if (!w || (!known && !is_answered))
		return 0;
	_Static_assert(sizeof(*c) <= sizeof(w->bytes), "a new entry is built there");
	c = known ?: __builtin_memset(w->bytes, 0, sizeof(*c));
	port_be = w->rev_key.cport_be;
	word = dp_client_word(port_be, &bit);
	dp_addr_copy(c->vip, w->rev.vip);
	c->vport_be = w->rev.vport_be;
	c->use_count = w->rev.use_count;
	c->slot = w->rev.slot;
	c->edge_idx = w->rev.edge_idx;
	c->seen_s = dp_now_s();
	*dp_client_at(c, word) |= bit;
	if (known)
		return 0;
	/* After a failure, the client's next answer tries again. */
	w->rev_key.cport_be = 0;
	(void)bpf_map_update_elem(&dp_client, &w->rev_key, c, BPF_NOEXIST);
	w->rev_key.cport_be = port_be;
	return 0;
}

/* This port of the client asks the machine itself now. */
static __always_inline void dp_client_unnote(struct dp_work *w)
{
	struct dp_client *c = dp_client_find(w);
	__u64 bit;
	__u32 word = dp_client_word(w->rev_key.cport_be, &bit);

	if (c && !word) /* the others are shared with more ports */
		*dp_client_at(c, word) &= ~bit;
}

/* An outgoing datagram without a flow: is it an answer to a client of a VIP? Then dp_work.back is filled in. */
static __noinline int dp_client_back(struct dp_work *w)
{
	struct dp_client *c = dp_client_find(w);
	__u64 bit;
	__u32 word = dp_client_word(w->rev_key.cport_be, &bit);

	if (!c || !(*dp_client_at(c, word) & bit) || dp_ago_s(c->seen_s) > DP_BACK_UDP_S ||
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
