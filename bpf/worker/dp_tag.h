/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_tag.h - tags the packets that these programs deliver to edgeproxy, whose sockets admit no others (cmd/proxy/guard.c).
 *
 * The tag is a secret number in skb->hash. The mark cannot carry it, because firewalls overwrite marks and routing rules act on them.
 */
#ifndef DP_TAG_H
#define DP_TAG_H

#include "bpf/lib/dp_work.h"

/* Helpers that change a packet's size or family clear the hash, so call this after them. */
static __always_inline void dp_tag_for(struct __sk_buff *skb, const struct dp_local *l)
{
	struct dp_self *self = DP_RARE(l->live == DP_LIVE_PROXIED) ? dp_self_get() : 0;

	if (!self || !self->proxy_tag)
		return;
	bpf_set_hash(skb, self->proxy_tag);
	skb->tc_index = DP_NOTE_SEEN;
}

/* For ingress hooks. Returns whether dp_tag_for() has tagged the packet. A stranger's packet can have the same hash by chance, and
 * then gets another. */
static __always_inline int dp_tag_verify(struct __sk_buff *skb)
{
	struct dp_self *self = dp_self_get();

	if (!self || !self->proxy_tag || skb->hash != self->proxy_tag)
		return 0;
	if (DP_NOTE_OF(skb) == DP_NOTE_SEEN)
		return 1;
	bpf_set_hash(skb, ~self->proxy_tag);
	return 0;
}

#endif
