/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Direct messages: sealed datagrams from one node's application to another's (docs/design/wire-format.md). */
#include <assert.h>
#include <string.h>

#include "gossip/transport/internal.h"

/* The MessagePack map {0: version 1, 1: type 10, 21: bin 16}, up to the two bytes of the payload's length. A core that gets such a
 * message finds a well-formed one of an unknown type, and ignores it without counting an error. */
static const uint8_t head[] = {0x83, 0, 1, 1, 10, 21, 0xc5};
#define HEAD_BYTES (sizeof(head) + 2)
_Static_assert(HEAD_BYTES + GOSSIP_DIRECT_MAX <= GOSSIP_DGRAM_SENT, "it must fit a datagram");

void gossip_loop_send_direct(struct gossip_loop *l, const struct gossip_addr *to,
			     const uint8_t *payload, size_t len)
{
	uint8_t msg[HEAD_BYTES + GOSSIP_DIRECT_MAX];
	struct gossip_packet p = {
		.via = GOSSIP_DGRAM, .to = to, .to_count = 1, .buf = msg, .len = HEAD_BYTES + len};

	assert(len <= GOSSIP_DIRECT_MAX);
	if (l->is_held || l->is_closing)
		return;
	memcpy(msg, head, sizeof(head));
	msg[sizeof(head)] = (uint8_t)(len >> 8);
	msg[sizeof(head) + 1] = (uint8_t)len;
	memcpy(msg + HEAD_BYTES, payload, len);
	loop_dgram_send(l, &p);
}

bool loop_direct_recv(struct gossip_loop *l, const struct node_id *sender,
		      const struct gossip_addr *from, const uint8_t *msg, size_t len)
{
	if (len < HEAD_BYTES || memcmp(msg, head, sizeof(head)) != 0 ||
	    ((size_t)msg[sizeof(head)] << 8 | msg[sizeof(head) + 1]) != len - HEAD_BYTES)
		return false;
	if (l->cfg.direct_cb)
		l->cfg.direct_cb(sender, from, msg + HEAD_BYTES, len - HEAD_BYTES, l->cfg.arg);
	return true;
}
