/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Offers the prober nodes that may relay traffic around a broken tunnel, and puts its choice into the maps and the log. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/log.h"
#include "gossip/base/hash.h"

/* With summaries, a worker has never pinged most nodes of other regions, so an untried tunnel counts. */
static bool can_relay(const struct agent *a, const struct probed *relay, const struct probed *to)
{
	const struct path *tunnel = &relay->record.tunnel;

	return relay != to && relay->node_idx && !tunnel->is_silent &&
	       !path_is_late(tunnel, agent_now_ms(a)) &&
	       ip_is_v4(&relay->addr) == ip_is_v4(&to->addr);
}

static bool can_take_over_queries(const struct probed *relay, const struct probed *to)
{
	return relay->facts.may_bypass && node_id_cmp(&relay->id, &to->relay_id) != 0 &&
	       node_id_cmp(&relay->id, &to->query_relay_id) != 0;
}

struct drawn_region {
	uint32_t rank; /* a random order of the regions; 0 = the slot is free */
	uint32_t node_count;
	const struct probed *node;
};

/* The slot of the region with this rank. It replaces the lowest one, or gets NULL if all others are higher. */
static struct drawn_region *slot_of(struct drawn_region drawn[AGENT_RELAYS_MAX], uint32_t rank)
{
	struct drawn_region *lowest = drawn;

	for (struct drawn_region *r = drawn; r < drawn + AGENT_RELAYS_MAX; r++) {
		if (r->rank == rank)
			return r;
		if (r->rank < lowest->rank)
			lowest = r;
	}
	if (rank < lowest->rank)
		return NULL;
	*lowest = (struct drawn_region){.rank = rank};
	return lowest;
}

size_t agent_bypass_candidates(const struct agent *a, const struct probed *to, enum relay_use use,
			       const struct probed *ret_relay[AGENT_RELAYS_MAX])
{
	struct drawn_region drawn[AGENT_RELAYS_MAX] = {0}, *r;
	unsigned int seed = randombytes_random();
	uint32_t shuffle = seed | 1;
	size_t count = 0;

	for (const struct probed *p = a->view->probed; p; p = p->hh.next) {
		if (!can_relay(a, p, to) ||
		    (use == RELAY_FOR_QUERIES && !can_take_over_queries(p, to)))
			continue;
		r = slot_of(drawn, (hash32(p->region, strlen(p->region)) | 1) * shuffle);
		if (r && (uint32_t)rand_r(&seed) % ++r->node_count == 0)
			r->node = p;
	}
	for (; count < AGENT_RELAYS_MAX && drawn[count].rank; count++)
		ret_relay[count] = drawn[count].node;
	return count;
}

static uint16_t *entry_of(const struct agent *a, const struct probed *p)
{
	return &mapw_transit(a->maps->mapw)->peer[p->node_idx].bypass;
}

void agent_bypass_adopt(const struct agent *a, struct probed *p)
{
	bypass_adopt(&p->record.bypass, *entry_of(a, p));
}

static void name_relay(struct agent *a, struct probed *p, uint32_t relay_idx)
{
	char name[MODEL_NAME_MAX];

	p->relay_name[0] = 0;
	for (const struct probed *relay = a->view->probed; relay_idx && relay;
	     relay = relay->hh.next) {
		if (relay->node_idx != relay_idx)
			continue;
		p->relay_id = p->query_relay_id = relay->id;
		snprintf(p->relay_name, sizeof(p->relay_name), "%s",
			 agent_node_name(a, &relay->id, name));
	}
	if (relay_idx && !p->relay_name[0])
		return;
	p->named_relay_idx = relay_idx;
	if (!relay_idx && p->record.is_cut)
		return;
	agent_log(relay_idx ? "warn" : "info", "bypass", "node=%s relay=%s",
		  agent_node_name(a, &p->id, name), relay_idx ? p->relay_name : "none");
	agent_say(a, "tunnel", &a->self, name, "is reached %s%s",
		  relay_idx ? "through " : "directly again", p->relay_name)
		->tone = relay_idx ? REPORT_BAD : REPORT_GOOD;
}

void agent_bypass_write(struct agent *a, struct probed *p)
{
	uint16_t entry = bypass_entry(&p->record.bypass);
	uint32_t relay_idx = DP_BYPASS_RELAY(entry);

	if (*entry_of(a, p) != entry)
		*entry_of(a, p) = entry;
	if (relay_idx != p->named_relay_idx)
		name_relay(a, p, relay_idx);
}

const char *agent_bypass_relay(const struct agent *a, const struct ip_addr *mesh_addr)
{
	const struct probed *p = agent_probed(a, mesh_addr->b);

	return p ? p->relay_name : "";
}
