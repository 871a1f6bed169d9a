/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/model/model_affinity.c - hash=source: a client's new flows join the backend that has its
 * other flows. Time stands still here, so a UDP flow never expires. */
#include <netinet/in.h>
#include <string.h>

#include "tests/model/model.h"

static struct model_affinity *entry_of(struct model_world *w, const uint8_t *client,
				       uint32_t svc_idx)
{
	for (uint32_t i = 0; i < w->affinity_count; i++) {
		struct model_affinity *a = &w->affinity[i];

		if (a->svc_idx == svc_idx && !memcmp(a->client, client, sizeof(a->client)))
			return a;
	}
	return NULL;
}

struct model_affinity *model_affinity_of(struct model_world *w, const uint8_t *client,
					 uint32_t svc_idx)
{
	struct model_affinity *a = entry_of(w, client, svc_idx);

	return a && w->local[a->slot].live && w->local[a->slot].use_count == a->use_count ? a
											  : NULL;
}

bool model_affinity_is_open(struct model_world *w, const struct model_flow *f)
{
	uint32_t svc_idx = w->local[f->slot].svc_idx;

	return w->svc[svc_idx].hash == DP_HASH_SOURCE &&
	       (f->l4_proto != IPPROTO_TCP || f->is_assured) &&
	       !model_affinity_of(w, f->client, svc_idx);
}

void model_affinity_note(struct model_world *w, struct model_flow *f, bool was_assured)
{
	uint32_t svc_idx = w->local[f->slot].svc_idx;
	struct model_affinity *a = model_affinity_of(w, f->client, svc_idx);
	bool is_tcp = f->l4_proto == IPPROTO_TCP,
	     is_closed = is_tcp && (f->state & DP_FLOW_CLOSING);

	if (is_tcp && !f->is_assured)
		return;
	if (is_closed)
		f->is_assured = false;
	if (w->svc[svc_idx].hash != DP_HASH_SOURCE || (a ? a->slot != f->slot : is_closed))
		return;
	if (!a) {
		a = entry_of(w, f->client, svc_idx);
		if (!a)
			a = &w->affinity[w->affinity_count++];
		*a = (struct model_affinity){
			.svc_idx = svc_idx, .slot = f->slot, .use_count = f->use_count};
		memcpy(a->client, f->client, sizeof(a->client));
	}
	if (!is_tcp)
		a->has_udp = true;
	else if (is_closed)
		a->connections -= a->connections > 0;
	else if (!was_assured || !a->connections)
		a->connections++;
	if (!a->has_udp && !a->connections)
		*a = w->affinity[--w->affinity_count];
}
