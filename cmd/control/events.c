/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* events.
 *
 * events  {last: number of the newest event, 0 = none,
 *          events: [{seq, unix_ms, kind, who, what, text, reach}]}   behind `after`, oldest first, at most `count` of the newest
 * reach   nil, or of a change of health {edges, p50_us, p99_us, most_us, slowest: node}: when it was in their maps, at most
 */
#include "cmd/control/internal.h"
#include "edge/agent/base/event_log.h"

static const char *const tone_name[] = {"neutral", "routine", "good", "warn", "bad"};

static void put_reach(const struct ctl_look *l, const struct report_sum *s, struct ctl_out *o)
{
	const struct route_view *v = l->v.view;

	if (!s->edges) {
		ctl_key_nil(o, "reach");
		return;
	}
	ctl_key_map(o, "reach");
	ctl_key_uint(o, "edges", s->edges);
	ctl_key_uint(o, "p50_us", s->p50_us);
	ctl_key_uint(o, "p99_us", s->p99_us);
	ctl_key_uint(o, "most_us", s->most_us);
	for (size_t i = 0; i < v->node_count; i++) {
		if (plan_node_num(&v->node[i].id) != s->slowest)
			continue;
		ctl_key_text(o, "slowest", v->node[i].node.name);
		break;
	}
	ctl_end(o);
}

int ctl_events(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	const struct reports *r = agent_events(l->cfg->agent);
	uint64_t cursor = a->has & CTL_BIT(after) ? a->after : 0, skip = 0;
	const struct report_event *ev;

	(void)e;
	if (cursor > r->next_seq)
		cursor = 0; /* of a daemon before this one */
	if (a->has & CTL_BIT(count) && r->next_seq - cursor > a->count)
		skip = r->next_seq - a->count;
	cursor = skip > cursor ? skip : cursor;
	ctl_key_uint(o, "last", r->next_seq);
	ctl_key_array(o, "events");
	while ((ev = report_event_next(r, &cursor))) {
		ctl_map(o);
		ctl_key_uint(o, "seq", ev->seq);
		ctl_key_uint(o, "unix_ms", ev->unix_ms);
		ctl_key_text(o, "kind", ev->kind);
		ctl_key_text(o, "who", ev->who);
		ctl_key_text(o, "what", ev->what);
		ctl_key_text(o, "text", ev->text);
		ctl_key_text(o, "tone", tone_name[ev->tone]);
		put_reach(l, &ev->sum, o);
		ctl_end(o);
	}
	ctl_end(o);
	return 0;
}
