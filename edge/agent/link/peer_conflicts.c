/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The claims that the last decision refused, as sentences for `edgectl status` and the log. */
#include <sodium.h>
#include <string.h>

#include "edge/agent/link/peers.h"
#include "edge/base/log.h"
#include "gossip/base/hash.h"

/* Guests and the predecessors of live nodes lose their claims in normal operation. */
static bool is_conflict(const struct peer_claim *c, const struct peer_refusal *r)
{
	const struct peer_claim *holder = r->holder;

	if (!r->reason)
		return false;
	if (c->kind == PEER_GUEST)
		return r->reason == PEER_IN_UNDERLAY;
	if (c->is_down && r->reason == PEER_REMOVED)
		return false;
	return !(c->is_down && r->reason == PEER_HELD &&
		 (ip_equal(&c->wanted.addr[0], &holder->wanted.addr[0]) ||
		  !strcmp(c->name, holder->name)));
}

static void describe_value(const struct peer_claim *c, enum peer_part part, char *buf, size_t cap)
{
	char text[IP_TEXT_MAX];

	if (part == PEER_KEY) {
		sodium_bin2base64(text, sizeof(text), c->wanted.key, PEER_KEY_BYTES,
				  sodium_base64_VARIANT_ORIGINAL);
		snprintf(buf, cap, "WireGuard key %.8s...", text);
	} else if (part == PEER_ENDPOINT) {
		snprintf(buf, cap, "endpoint %.46s", ip_text(&c->wanted.endpoint, text));
	} else {
		snprintf(buf, cap, "mesh address %.46s",
			 ip_text(&c->wanted.addr[part == PEER_ADDR2], text));
	}
}

static void describe_reason(const struct peer_refusal *r, enum peer_part part, char *buf,
			    size_t cap)
{
	const char *node = r->holder && r->holder->kind != PEER_GUEST ? "node " : "";

	switch (r->reason) {
	case PEER_NOT_REFUSED:
		buf[0] = 0;
		break;
	case PEER_HELD:
	case PEER_IS_ENDPOINT:
		snprintf(buf, cap, "%s %s%s; correct the edge.conf that is wrong",
			 r->reason == PEER_IS_ENDPOINT ? "is the endpoint of"
			 : part == PEER_ENDPOINT       ? "is a mesh address of"
						       : "belongs to",
			 node, r->holder ? r->holder->name : "");
		break;
	case PEER_IN_UNDERLAY:
		snprintf(buf, cap, "is %s; choose another address", underlay_use_text(r->uses));
		break;
	case PEER_NOT_UNICAST:
		snprintf(buf, cap, "is not a unicast address");
		break;
	case PEER_REMOVED:
		snprintf(buf, cap,
			 "belongs to a removed node; give the machine a new key, or run edgectl "
			 "node restore");
		break;
	}
}

size_t agent_peer_conflicts(const struct agent *a,
			    char text[AGENT_PEER_CONFLICTS_MAX][AGENT_TEXT_MAX])
{
	const struct agent_peers *f = a->link->peers;
	char value[64], reason[112];
	size_t count = 0;

	for (const struct peer_claim *c = f->claim; c < f->claim + f->claim_count; c++) {
		for (enum peer_part part = 0; part < PEER_PARTS; part++) {
			if (!is_conflict(c, &c->refusal[part]) ||
			    count++ >= AGENT_PEER_CONFLICTS_MAX)
				continue;
			describe_value(c, part, value, sizeof(value));
			describe_reason(&c->refusal[part], part, reason, sizeof(reason));
			snprintf(text[count - 1], AGENT_TEXT_MAX,
				 "%s of %s%s is ignored, because it %s", value,
				 c->kind == PEER_GUEST ? "" : "node ", c->name, reason);
		}
	}
	return count;
}

void agent_peer_conflicts_log(struct agent *a)
{
	char text[AGENT_PEER_CONFLICTS_MAX][AGENT_TEXT_MAX];
	size_t count = agent_peer_conflicts(a, text);
	uint64_t sum = 0;

	if (count > AGENT_PEER_CONFLICTS_MAX)
		count = AGENT_PEER_CONFLICTS_MAX;
	for (size_t i = 0; i < count; i++)
		sum += hash_add(HASH_INIT, text[i], strlen(text[i]));
	for (size_t i = 0; i < count && sum != a->link->peers->logged_sum; i++)
		agent_log("warn", "peer_conflict", "text=\"%s\"", text[i]);
	a->link->peers->logged_sum = sum;
}
