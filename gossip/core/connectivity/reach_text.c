/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/connectivity/reach_text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int reach_look_begin(const struct gossip_core *core, struct reach_look *ret_look)
{
	size_t count = reach_node_count(core);
	struct reach_look l = {.node = malloc((count + 1) * sizeof(*l.node))};

	if (!l.node)
		return -ENOMEM;
	l.node_count = reach_collect(core, l.node, count);
	l.found_count = reach_find(l.node, l.node_count, l.found, REACH_FOUND_MAX);
	*ret_look = l;
	return 0;
}

void reach_look_end(struct reach_look *l)
{
	free(l->node);
	l->node = NULL;
}

const struct reach_node *reach_look_number(const struct reach_look *l, const uint8_t number[4])
{
	for (size_t i = 0; i < l->node_count; i++)
		if (memcmp(l->node[i].id.b, number, 4) == 0)
			return &l->node[i];
	return NULL;
}

const char *reach_cause_text(uint8_t cause)
{
	switch ((enum reach_cause)cause) {
	case REACH_UNHEARD:
		return "not heard";
	case REACH_DEAF:
		return "does not hear it";
	case REACH_DATA:
		return "forwarder silent";
	case REACH_GRAY:
		return "half dead";
	case REACH_TWIN:
		return "claimed twice";
	case REACH_REGION:
		return "region not reached";
	}
	return "a cause that this version does not know";
}

const char *reach_loss_text(uint8_t loss_band)
{
	static const char *const text[REACH_LOSS_BANDS] = {"under 1 %", "1 to 5 %", "5 to 15 %",
							   "15 to 35 %", "over 35 %"};

	return text[loss_band < REACH_LOSS_BANDS ? loss_band : REACH_LOSS_BANDS - 1];
}

const char *reach_finding_text(const struct reach_look *l, const struct reach_finding *f,
			       char buf[REACH_TEXT_MAX])
{
	const struct reach_node *a = &l->node[f->a];
	const char *b = f->b == REACH_NOBODY ? "" : l->node[f->b].name;
	bool others = false;

	for (size_t i = 0; i < l->node_count; i++)
		others |= i != f->a && i != f->b && l->node[i].is_up;
	switch (f->kind) {
	case REACH_FOUND_CUT:
		snprintf(buf, REACH_TEXT_MAX, REACH_CUT_FORMAT, a->region, l->node[f->b].region);
		break;
	case REACH_FOUND_TWIN:
		if (f->b != REACH_NOBODY)
			snprintf(buf, REACH_TEXT_MAX, "two nodes are called %s", a->name);
		else
			snprintf(buf, REACH_TEXT_MAX,
				 "two machines claim the id, name or number of node %s (%s)",
				 a->name, a->region);
		break;
	case REACH_FOUND_GRAY:
		if (a->has_row && a->row.stall_pct)
			snprintf(buf, REACH_TEXT_MAX,
				 "node %s (%s) is degraded: it stalls part of the time", a->name,
				 a->region);
		else
			snprintf(buf, REACH_TEXT_MAX,
				 "node %s (%s) is degraded: it responds intermittently, or much "
				 "more slowly than its neighbours",
				 a->name, a->region);
		break;
	case REACH_FOUND_DATA:
		snprintf(buf, REACH_TEXT_MAX,
			 "node %s (%s) responds to gossip, but its forwarder does not respond",
			 a->name, a->region);
		break;
	case REACH_FOUND_PATHS:
		snprintf(buf, REACH_TEXT_MAX,
			 "node %s (%s) is unreachable from a large part of the mesh", a->name,
			 a->region);
		break;
	case REACH_FOUND_ONE_WAY:
		snprintf(buf, REACH_TEXT_MAX,
			 "one-way link: packets from %s do not reach %s, but packets from %s reach "
			 "%s",
			 a->name, b, b, a->name);
		break;
	case REACH_FOUND_TUNNEL:
		snprintf(buf, REACH_TEXT_MAX, "the tunnel between %s and %s loses packets%s",
			 a->name, b, others ? ", although other nodes reach both" : "");
		break;
	case REACH_FOUND_UNHEARD:
		snprintf(buf, REACH_TEXT_MAX, "node %s receives no gossip from %s%s", a->name, b,
			 others ? ", although other nodes do" : "");
		break;
	}
	return buf;
}
