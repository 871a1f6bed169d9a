/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/membership/mismatch.h - nodes that are heard but have another protocol version or regions mode. */
#ifndef GOSSIP_CORE_MISMATCH_H
#define GOSSIP_CORE_MISMATCH_H

#include "gossip/core/membership/member.h"

void mismatch_add(struct gossip_core *c, const struct gossip_mismatch *x);
/* A card of this node was accepted. */
void mismatch_let_in(struct gossip_core *c, const struct node_id *id);
/* For each message, in either regions mode: which mode does its sender have? `from` may be NULL. */
void mismatch_note_mode(struct gossip_core *c, struct member *from,
			const struct gossip_sender *sender, const struct gossip_addr *addr,
			const struct wire_msg *msg);

#endif
