/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Floating addresses. The provider's routing is a state to be reached: the winner of the election runs the hook until it succeeds,
 * and again whenever another edge may have run it too. Nothing is run to give an address away. */
#include <errno.h>
#include <string.h>

#include "edge/agent/segment/segment.h"

#define GAP_MS 1000 /* between two runs for one address; it doubles with each failure */
#define BACKOFF_MAX_MS 30000
#define TRIES 3 /* to take an address, before another edge gets its turn for BACKOFF_MAX_MS */
#define REPEAT_MS 300000 /* corrects a change that was made at the provider */
#define RETAKE_MS 4000	 /* by then, an edge that is cut off has run its hook too */

static uint64_t gap_ms(const struct agent *a, const struct hook_state *h, bool is_holder)
{
	uint64_t backoff_ms = h->failures ? (uint64_t)GAP_MS << (h->failures - 1) : 0;
	const struct segment_state *s = a->segment;

	/* The edge that reaches most of the mesh must be the last one to run the hook. */
	if (h->members != s->members)
		return is_holder && s->is_minority ? REPEAT_MS : GAP_MS;
	if (backoff_ms)
		return backoff_ms < BACKOFF_MAX_MS ? backoff_ms : BACKOFF_MAX_MS;
	if (!is_holder)
		return GAP_MS;
	if (h->may_be_undone && a->view->contact == ROUTE_IN_TOUCH)
		return RETAKE_MS;
	return REPEAT_MS;
}

void agent_floating_step(struct agent *a, struct held_vip *v, const struct election *result,
			 bool is_holder, bool is_wanted)
{
	struct fwd_msg msg = {.kind = FWD_HOLD, .verb = FWD_HOLD_RUN_HOOK};
	struct hook_state *h = &v->hook;
	char ip[IP_TEXT_MAX];

	/* The claim follows the provider, even if the election has named another edge during the run. An edge that is offline
	 * therefore publishes none, and takes nothing away when it returns. */
	if (h->has_succeeded && !is_holder) {
		agent_claim_put(a, &v->addr, (struct model_claim){result->next_term, true});
		agent_say(a, "vip", &a->self, ip_text(&v->addr, ip), "moved to this node");
	}
	h->has_succeeded = false;
	/* A later loss of the other edge may be this edge's own outage. A hook that waits for the end of
	 * that outage would take the address back. */
	h->may_be_undone &= a->segment->facts.misses_rival;
	/* The other edges may have the same rank, and would leave the address here. */
	if (is_holder && result->holder->segment.rank == MODEL_RANK_CUT &&
	    !agent_fwd_announces(a, &v->addr))
		agent_claim_put(a, &v->addr,
				(struct model_claim){.term = result->holder->claim.term});
	if (!is_wanted && (agent_now_ms(a) >= a->segment->give_way_ms ||
			   (result->holder && result->holder == result->winner)))
		h->failures = 0;
	if (!is_wanted || h->is_running ||
	    (h->ended_ms && agent_now_ms(a) < h->ended_ms + gap_ms(a, h, is_holder)))
		return;
	memcpy(msg.addr, v->addr.b, sizeof(msg.addr));
	h->is_taking = !is_holder;
	h->may_be_undone = !is_holder || h->members != a->segment->members;
	h->is_running = !agent_fwd_ask(a, &msg);
	h->members = h->is_running ? a->segment->members : 0;
}

void agent_floating_done(struct agent *a, struct held_vip *v, const struct fwd_msg *reply)
{
	struct hook_state *h = &v->hook;

	h->is_running = false;
	h->ended_ms = agent_now_ms(a);
	if (reply->status == -EBUSY) {
		h->members = 0; /* it has not run, so it is due again */
		return;
	}
	h->has_succeeded = !reply->status;
	h->failures = reply->status ? (uint8_t)(h->failures + (h->failures < 16)) : 0;
	if (h->failures >= TRIES && h->is_taking)
		a->segment->give_way_ms = h->ended_ms + BACKOFF_MAX_MS;
	snprintf(h->text, sizeof(h->text), "%.*s", (int)sizeof(h->text) - 1, reply->text);
}
