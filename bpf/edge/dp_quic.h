/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_quic.h - connection ids that name the backend. The packet is in dp_work.pkt, its service in
 * dp_work.choice.svc_idx. DP_IS_BACKEND with dp_work.choice filled in, or DP_GO: by the hash, as usual.
 *
 * Only where the server has chosen the id: short headers, and long ones of versions 1 and 2 that are neither Initial
 * nor 0-RTT. What names no backend that is up, and whatever is no QUIC at all, goes by the hash. Fragments too: QUIC
 * forbids them, and their followers have no connection id.
 * Source    RFC 8999, 9000 section 17, 9369 section 3.2; encoding: docs/design/datapath.md
 */
#ifndef DP_QUIC_H
#define DP_QUIC_H

#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_work.h"

#define DP_QUIC_LONG 0x80u
#define DP_QUIC_V1 1u
#define DP_QUIC_V2 0x6b3343cfu
#define DP_QUIC_CID_SHORT_AT 1u	  /* where the connection id begins: behind the first byte */
#define DP_QUIC_CID_LONG_AT 6u	  /* behind the first byte, the version and the id's length */
#define DP_QUIC_CID_LONG_BYTES 9u /* the least that holds first octet, server id and nonce */
#define DP_QUIC_SHORT_BYTES (DP_QUIC_CID_SHORT_AT + DP_QUIC_ID_AT + DP_QUIC_ID_BYTES)
#define DP_QUIC_LONG_BYTES (DP_QUIC_CID_LONG_AT + DP_QUIC_ID_AT + DP_QUIC_ID_BYTES)

static __always_inline __u32 dp_quic_word(const __u8 *b)
{
	return (__u32)b[0] << 24 | (__u32)b[1] << 16 | (__u32)b[2] << 8 | b[3];
}

/* Does the server choose the connection ids of packets of this kind? Initial and 0-RTT, whatever the version calls
 * them, may still carry what the client made up. */
static __always_inline int dp_quic_is_servers(__u8 first, __u32 version)
{
	__u32 kind = (first >> 4) & 3;

	if (version == DP_QUIC_V1)
		return kind == 2; /* 0 Initial, 1 0-RTT, 2 Handshake, 3 Retry: a server's packet */
	if (version == DP_QUIC_V2)
		return kind == 3; /* 1 Initial, 2 0-RTT, 3 Handshake, 0 Retry */
	return 0;
}

/* What dp_quic said lately, so that a connection's packets cost no hash lookup. By a hash of the key; per CPU. */
struct dp_quic_seen {
	__u32 gen;
	struct dp_quic_key key;
	__u32 backend_idx; /* 0: nothing is remembered here */
	__u32 pad;
};
#define DP_QUIC_SEEN_MAX 4096u
const volatile __u32 dp_quic_seen_entries = DP_QUIC_SEEN_MAX; /* set before loading */
DP_PERCPU_ARRAY(dp_quic_seen, struct dp_quic_seen, DP_QUIC_SEEN_MAX);

/* Backend index, 0 = none has this id. */
static __always_inline __u32 dp_quic_backend(const struct dp_quic_key *key)
{
	__u32 at = (key->server_id ^ key->svc_id * 0x85ebca6bu) * 0x9e3779b1u, gen, *idx;
	struct dp_ctl *ctl = dp_ctl_get();
	struct dp_quic_seen *seen;

	at = dp_row_pick(at, dp_quic_seen_entries);
	seen = bpf_map_lookup_elem(&dp_quic_seen, &at);
	if (!ctl || !seen)
		return 0;
	/* Read first: what is looked up now holds for this number, or for one that is no longer asked for. */
	gen = *(volatile __u32 *)&ctl->quic_gen;
	if (seen->backend_idx && seen->gen == gen && seen->key.server_id == key->server_id &&
	    seen->key.svc_id == key->svc_id && seen->key.family == key->family)
		return seen->backend_idx;
	idx = bpf_map_lookup_elem(&dp_quic, key);
	if (!idx)
		return 0;
	seen->gen = gen;
	seen->key = *key;
	seen->backend_idx = *idx;
	return *idx;
}

/* b: the first DP_QUIC_LONG_BYTES of the payload, of which `bytes` are there. */
static __always_inline enum dp_step dp_quic_choose(struct dp_work *w, const __u8 *b, __u32 bytes)
{
	struct dp_svc *svc = dp_svc_get(w->choice.svc_idx);
	struct dp_quic_key key = {};
	__u8 first_octet;
	__u32 idx;

	if (!svc)
		return DP_GO;
	if (!(b[0] & DP_QUIC_LONG)) {
		first_octet = b[DP_QUIC_CID_SHORT_AT];
		key.server_id = dp_quic_word(b + DP_QUIC_CID_SHORT_AT + DP_QUIC_ID_AT);
	} else {
		if (bytes < DP_QUIC_LONG_BYTES || b[5] < DP_QUIC_CID_LONG_BYTES ||
		    !dp_quic_is_servers(b[0], dp_quic_word(b + 1)))
			return DP_GO;
		first_octet = b[DP_QUIC_CID_LONG_AT];
		key.server_id = dp_quic_word(b + DP_QUIC_CID_LONG_AT + DP_QUIC_ID_AT);
	}
	if (first_octet >> 5 != DP_QUIC_CONFIG)
		return DP_GO;
	key.svc_id = svc->svc_id;
	key.family = w->pkt.family;
	idx = dp_quic_backend(&key);
	if (!idx || !dp_backend_node(idx, &w->choice))
		return DP_GO;
	return DP_IS_BACKEND;
}

/* Bytes of payload to look at, 0: none of it. Super-packets over 64 KB don't say how long they are. */
static __always_inline __u32 dp_quic_bytes(const struct dp_pkt *p)
{
	__u32 head = p->l4_off - p->l3_off + sizeof(struct udphdr);

	if (p->l4_proto != IPPROTO_UDP || p->frag)
		return 0;
	if (!p->l3_bytes || p->l3_bytes >= head + DP_QUIC_LONG_BYTES)
		return DP_QUIC_LONG_BYTES;
	return p->l3_bytes >= head + DP_QUIC_SHORT_BYTES ? DP_QUIC_SHORT_BYTES : 0;
}

/* The id is read in place: bpf_xdp_load_bytes() costs 37 ns. */
/* Work: reads pkt; changes choice. */
__noinline enum dp_step dp_quic_xdp(struct xdp_md *ctx, struct dp_work *w)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	__u32 bytes, off;
	__u8 *at;

	if (!w)
		return DP_GO;
	bytes = dp_quic_bytes(&w->pkt);
	off = w->pkt.l4_off + sizeof(struct udphdr);
	if (!bytes || off > DP_OFF_MAX)
		return DP_GO;
	at = data + off;
	if ((void *)(at + DP_QUIC_SHORT_BYTES) > end)
		return DP_GO;
	if (!(*at & DP_QUIC_LONG))
		return dp_quic_choose(w, at, DP_QUIC_SHORT_BYTES);
	if (bytes < DP_QUIC_LONG_BYTES || (void *)(at + DP_QUIC_LONG_BYTES) > end)
		return DP_GO;
	return dp_quic_choose(w, at, DP_QUIC_LONG_BYTES);
}

/* Work: reads pkt; changes bytes, choice. */
__noinline enum dp_step dp_quic_tc(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 bytes, off;

	if (!w)
		return DP_GO;
	bytes = dp_quic_bytes(&w->pkt);
	off = w->pkt.l4_off + sizeof(struct udphdr);
	if (!bytes || bpf_skb_load_bytes(skb, off, w->bytes, dp_within(bytes, DP_QUIC_LONG_BYTES)))
		return DP_GO;
	return dp_quic_choose(w, w->bytes, bytes);
}

#endif
