/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The flow seed: all edges hash flows with the same one, and one node makes it. */
#include <sodium.h>

#include "edge/agent/shell.h"
#include "edge/base/log.h"

/* The lowest live node makes it, once nobody is behind; these bound how long that is waited for. */
#define SEED_ALONE_MS 2000
#define SEED_JOINED_MS 2000
#define SEED_BEHIND_MS 6000

static void make_seed(struct agent *a)
{
	struct model_seed seed;
	uint8_t buf[64];
	int len, err;

	randombytes_buf(seed.key, sizeof(seed.key));
	len = model_seed_encode(&seed, buf, sizeof(buf));
	err = agent_put(a, MODEL_KIND_SEED, "flow", buf, len, true);
	agent_log(err ? "error" : "info", "seed_made", "status=%d", err);
	agent_pump(a);
}

/* Of other regions only the lowest nodes are known, which is enough. */
static bool is_elsewhere(const struct agent *a, size_t *live, bool *is_alone)
{
	size_t count = gossip_core_region_count(a->core);
	struct gossip_region r;

	*is_alone = count > 0;
	for (size_t i = 0; i < count; i++) {
		gossip_core_region_at(a->core, i, &r);
		if (r.is_own || r.is_dead || !r.sender_count)
			continue;
		*is_alone = false;
		*live += r.sender_count;
		for (size_t k = 0; k < r.sender_count; k++)
			if (node_id_cmp(&r.senders[k].id, &a->self) < 0)
				return true;
	}
	return false;
}

/* The live node with the lowest id makes it, when it has heard all that the others know. */
void agent_seed_tick(struct agent *a)
{
	uint64_t now = agent_now_ms(a), waited;
	bool is_behind = false, is_alone;
	size_t live = 0;

	if (agent_seed(a) || is_elsewhere(a, &live, &is_alone))
		return;
	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		struct gossip_member m;

		gossip_core_member_at(a->core, i, &m);
		if (m.is_self || m.state != GOSSIP_ALIVE || !m.heard_ms)
			continue;
		live++;
		is_behind |= m.is_behind;
		if (node_id_cmp(&m.id, &a->self) < 0)
			return;
	}
	if (live && !a->shell->joined_ms)
		a->shell->joined_ms = now;
	waited = now - (live ? a->shell->joined_ms : a->opened_ms);
	if (!live ? waited >= (a->cfg.has_seeds ? AGENT_SEED_UNREACHED_MS : SEED_ALONE_MS)
		  : waited >= (is_behind || is_alone ? SEED_BEHIND_MS : SEED_JOINED_MS))
		make_seed(a);
}
