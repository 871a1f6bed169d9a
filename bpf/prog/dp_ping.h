/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_ping.h - sends and answers the pings of edged. docs/design/wire-format.md has their forms.
 *
 * A peer returns a tunnelled ping with only the tunnel's header changed. The sender's own program turns it into a reply.
 */
#ifndef DP_PING_H
#define DP_PING_H

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_error.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_work.h"
#include "bpf/lib/dp_xlat.h"
#include "bpf/prog/dp_bypass.h"

#define DP_MERGED_MAX 64u /* datagrams that the kernel's GRO merges into one packet */
#define DP_PING_NONE (~0u)
#define DP_SITE_UNICASTS                                                                           \
	3u /* after so many unanswered pings, the peer may have another MAC address */

/* The form of the request in the payload at `off`. 0: it has no form. DP_PING_NONE: it is no request. */
/* Work: none. */
__noinline __u32 dp_ping_form_at(struct __sk_buff *skb, __u32 off, __u32 bytes)
{
	struct dp_ping ping = {};

	if (bytes < DP_PING_BYTES ||
	    bpf_skb_load_bytes(skb, off, &ping,
			       bytes < sizeof(ping) ? DP_PING_BYTES : sizeof(ping)) ||
	    ping.magic_be != bpf_htonl(DP_PING_MAGIC_BE) || ping.kind_be)
		return DP_PING_NONE;
	return bpf_ntohl(ping.form_be);
}

/* The bytes of the first datagram's payload. */
static __always_inline __u32 dp_ping_bytes(struct __sk_buff *skb, const struct dp_pkt *p)
{
	return p->l3_off + dp_segment_bytes(skb, p) - p->l4_off - sizeof(struct udphdr);
}

static __always_inline __u32 dp_ping_form(struct __sk_buff *skb, const struct dp_pkt *p)
{
	if (p->l4_proto != IPPROTO_UDP || p->frag || p->dport_be != bpf_htons(DP_PING_PORT))
		return DP_PING_NONE;
	return dp_ping_form_at(skb, p->l4_off + sizeof(struct udphdr), dp_ping_bytes(skb, p));
}

/* Replaces a word of the payload. The kernel computes the checksums of a merged packet when it splits the packet. */
/* Work: none. */
__noinline int dp_ping_put(struct __sk_buff *skb, __u32 l4_off, __u32 off, __u32 from, __u32 to)
{
	__be32 to_be = bpf_htonl(to);

	return bpf_skb_store_bytes(skb, off, &to_be, sizeof(to_be), 0) ||
	       bpf_l4_csum_replace(skb, l4_off + offsetof(struct udphdr, check), bpf_htonl(from),
				   to_be, BPF_F_MARK_MANGLED_0 | sizeof(to_be));
}

/* Turns dp_work.pkt into a reply, and with it all pings that GRO has merged into the packet. 0, or it has failed. */
/* Work: reads pkt; changes bytes. */
__noinline int dp_ping_turn(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 off, bytes;

	if (!w || dp_swap_addrs(skb, w, DP_BY_TC, w->pkt.l3_off, w->pkt.family) ||
	    dp_swap_bytes(skb, w, DP_BY_TC, w->pkt.l4_off, 2))
		return -1;
	off = w->pkt.l4_off + sizeof(struct udphdr);
	bytes = dp_ping_bytes(skb, &w->pkt);
	for (__u32 i = 0; i < DP_MERGED_MAX && off < skb->len; i++, off += bytes) {
		__u32 form =
			dp_ping_form_at(skb, off, bytes < skb->len - off ? bytes : skb->len - off);

		if (form == DP_PING_NONE || (i && form == DP_PING_SITE))
			continue;
		if (dp_ping_put(skb, w->pkt.l4_off, off + offsetof(struct dp_ping, kind_be), 0,
				1) ||
		    (form == DP_PING_BARE &&
		     dp_ping_put(skb, w->pkt.l4_off, off + offsetof(struct dp_ping, form_be), form,
				 DP_PING_OFFER)))
			return -1;
	}
	return 0;
}

/* 0, or the reason to leave a ping unanswered. A worker can serve without the flow seed, so dp_self.ready is not required. */
static __always_inline enum dp_reason dp_ping_admit(void)
{
	struct dp_self *self = dp_self_get();

	if (!self || !self->node_idx)
		return DP_R_NOT_READY;
	return dp_rate_take(DP_RATE_PING, DP_RATE_PING_MAX) ? 0 : DP_R_PING_LIMITED;
}

/* Answers a bare ping in place. */
/* Work: reads pkt; changes bytes. */
__noinline enum dp_end dp_ping_answer(struct __sk_buff *skb, struct dp_work *w, __u32 form)
{
	struct dp_host *host = dp_host_get();
	enum dp_reason rc = form == DP_PING_SITE ? DP_R_PING_STRAY : dp_ping_admit();

	if (rc)
		return DP_OUT(rc, TC_ACT_SHOT);
	if (!host || dp_ping_turn(skb, w))
		return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
	return DP_OUT(DP_R_PING_ANSWERED, dp_send_mesh(host));
}

/* Addresses a tunnelled ping back to where it came from, with a new key and sequence word. 0, or the reason to drop it. */
static __always_inline enum dp_reason dp_ping_reflect(struct __sk_buff *skb, struct dp_work *w,
						      __u32 l3_off, __u32 key, __u32 seq)
{
	__be32 words_be[] = {bpf_htonl(key), bpf_htonl(seq)};
	enum dp_reason rc = dp_ping_admit();

	if (!rc &&
	    (dp_swap_addrs(skb, w, DP_BY_TC, l3_off, dp_skb_family(skb)) ||
	     dp_store(skb, w->tunnel.inner_off - sizeof(words_be), words_be, sizeof(words_be))))
		return DP_R_REDIRECT_FAILED;
	return rc;
}

/* Is dp_work.pkt a ping in a tunnel, on its way out or back? The key alone could be that of a health check. */
static __always_inline int dp_is_tunnel_ping(struct __sk_buff *skb, const struct dp_work *w)
{
	return w->tunnel.seq &&
	       (w->tunnel.key == DP_GRE_KEY_PING || w->tunnel.key == DP_GRE_KEY_PING_BACK) &&
	       dp_ping_form(skb, &w->pkt) != DP_PING_NONE;
}

/* Sends such a ping back, or hands this node's own ping to edged as a reply. */
/* Work: reads path, tunnel; changes bytes, embed, pkt. */
__noinline enum dp_end dp_ping_in(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_host *host = dp_host_get();
	struct dp_node *peer = w ? dp_node_get(w->tunnel.from_idx) : 0;
	struct dp_transit_peer *marks = w ? dp_transit_peer(w->tunnel.from_idx) : 0;
	__u32 form = w ? dp_ping_form(skb, &w->pkt) : DP_PING_NONE, relay_idx;
	enum dp_reason rc;

	if (!host || !peer || !marks)
		return DP_OUT(DP_R_PING_STRAY, TC_ACT_SHOT);
	if (w->tunnel.key == DP_GRE_KEY_PING_BACK) {
		if (!dp_is_mesh_addr(host, w->pkt.src) || !dp_addr_same(w->pkt.dst, peer->addr))
			return DP_OUT(DP_R_PING_STRAY, TC_ACT_SHOT);
		if (form == DP_PING_TUNNEL)
			marks->tunnel.passed |= ~w->tunnel.seq | DP_LANE_REPORT;
		if (dp_tunnel_strip(skb, w) || dp_ping_turn(skb, w))
			return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
		return DP_OUT(DP_R_PING_RETURNED, TC_ACT_OK);
	}
	/* The peer's path MTU includes this node's mesh MTU. */
	if (form == DP_PING_SITE || skb->len - w->path.l2 > host->mesh_mtu)
		return DP_OUT(DP_R_PING_STRAY, TC_ACT_SHOT);
	rc = dp_ping_reflect(skb, w, w->path.l2, DP_GRE_KEY_PING_BACK, ~marks->heard);
	relay_idx = form == DP_PING_BYPASS_OUT ? DP_BYPASS_RELAY(marks->bypass) : w->path.relay_idx;
	if (!rc && relay_idx && dp_bypass_out(skb, w->tunnel.from_idx, relay_idx, 1))
		rc = DP_R_ENCAP_FAILED;
	if (rc)
		return DP_OUT(rc, TC_ACT_SHOT);
	if (form != DP_PING_SIZE && !DP_PING_IS_BYPASS(form))
		marks->heard = 0;
	return DP_OUT(DP_R_PING_ANSWERED, dp_send_marked(skb, host));
}

/* Sends the ping that dp_work.wrap describes on the site interface, whatever the lease says. */
static __always_inline enum dp_step dp_ping_out_site(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_l2 *l2 = dp_array_at(&dp_l2, w->wrap.node_idx);
	struct dp_node *peer = dp_node_get(w->wrap.node_idx);
	struct dp_site *site = dp_site_get();
	struct dp_self *self = dp_self_get();
	__u8 macs[2 * ETH_ALEN];
	enum dp_reason rc;

	if (!site || !site->ifindex || !l2 || !peer || !self)
		return DP_STOP(DP_R_PING_STRAY, TC_ACT_SHOT);
	w->wrap.seq = DP_GRE_SEQ_SITE(self->node_num, peer->node_num);
	__builtin_memcpy(macs, l2->dst, ETH_ALEN);
	__builtin_memcpy(macs + ETH_ALEN, site->mac, ETH_ALEN);
	if (l2->unanswered++ >= DP_SITE_UNICASTS || !dp_addr_same(l2->addr, peer->addr)) {
		w->wrap.seq |= DP_GRE_SEQ_BROADCAST;
		__builtin_memset(macs, 0xff, ETH_ALEN);
	}
	l2->ping_port_be = w->pkt.sport_be;
	rc = dp_encap(skb, w, DP_BARE);
	return rc ? DP_STOP(rc, TC_ACT_SHOT)
		  : DP_STOP(DP_R_PING_SENT, dp_send_frame(skb, dp_mesh_l2, macs, site->ifindex));
}

/* dp_work.pkt leaves by the mesh device. DP_GO: it is no ping that needs a tunnel. Otherwise how the program ends. */
/* Work: reads path, pkt, tunnel; changes bytes, wrap. */
__noinline enum dp_step dp_ping_out(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();
	__u32 form = w ? dp_ping_form(skb, &w->pkt) : DP_PING_NONE, *node_idx, relay_idx;
	enum dp_reason rc;

	if (!host || !w || form < DP_PING_TUNNEL || form > DP_PING_BYPASS_OUT ||
	    !dp_is_mesh_addr(host, w->pkt.src))
		return DP_GO;
	node_idx = dp_known_get(w->pkt.dst);
	if (!node_idx)
		return form != DP_PING_TUNNEL ? DP_STOP(DP_R_PING_STRAY, TC_ACT_SHOT) : DP_GO;
	if (form == DP_PING_XLAT || form == DP_PING_XLAT_AGREED)
		return dp_xlat_offer(skb, w, *node_idx, form == DP_PING_XLAT_AGREED);
	dp_wrap_set(w, *node_idx, DP_GRE_KEY_PING, DP_GRE_SEQ_UNMERGED, dp_mesh_l2,
		    w->pkt.l3_bytes);
	if (form == DP_PING_SITE)
		return dp_ping_out_site(skb, w);
	relay_idx = form == DP_PING_SIZE ? dp_bypass_relay(*node_idx) : 0;
	if (DP_PING_IS_BYPASS(form) &&
	    bpf_skb_load_bytes(skb, w->pkt.l4_off + sizeof(struct udphdr) + sizeof(struct dp_ping),
			       &relay_idx, sizeof(relay_idx)))
		return DP_STOP(DP_R_PING_STRAY, TC_ACT_SHOT);
	rc = dp_encap(skb, w, DP_BARE);
	if (!rc && relay_idx && dp_bypass_out(skb, *node_idx, relay_idx, 1))
		rc = DP_R_PING_STRAY;
	return rc ? DP_STOP(rc, TC_ACT_SHOT) : DP_STOP(DP_R_PING_SENT, dp_send_mesh(host));
}

#endif
