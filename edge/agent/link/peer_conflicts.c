/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The claims that the last decision refused, as sentences for `edgectl status` and the log. */
#include <sodium.h>
#include <string.h>

#include "edge/agent/link/peers.h"
#include "edge/base/log.h"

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

void agent_peer_conflicts(const struct agent *a, bool is_local, struct problem_list *l)
{
	const struct agent_peers *f = a->link->peers;
	char value[64], reason[112];

	for (const struct peer_claim *c = f->claim; c < f->claim + f->claim_count; c++) {
		for (enum peer_part part = 0; part < PEER_PARTS; part++) {
			const struct peer_refusal *r = &c->refusal[part];
			struct problem_subject s = {.node = c->name, .item = value};

			if (!is_conflict(c, r) || is_local != (r->reason == PEER_IN_UNDERLAY))
				continue;
			if (r->holder && r->holder->kind != PEER_GUEST && r->holder->is_down)
				s.peer = r->holder->name;
			describe_value(c, part, value, sizeof(value));
			describe_reason(r, part, reason, sizeof(reason));
			problem_add(l, PROBLEM_PEER_CONFLICT, &s,
				    "%s of %s%s is ignored, because it %s", value,
				    c->kind == PEER_GUEST ? "" : "node ", c->name, reason);
		}
	}
}

void agent_peer_conflicts_log(struct agent *a)
{
	struct problem_list l = {0};
	uint64_t sum = 0;

	agent_peer_conflicts(a, true, &l);
	agent_peer_conflicts(a, false, &l);
	for (size_t i = 0; i < l.count; i++)
		sum += problem_key(&l.entry[i]);
	for (size_t i = 0; i < l.count && sum != a->link->peers->logged_sum; i++)
		agent_log("warn", "peer_conflict", "text=\"%s\"", l.entry[i].text);
	a->link->peers->logged_sum = sum;
	problem_list_clear(&l);
}
