/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* `bgp` and `announcements` in the result of status; see docs/reference/json.md. */
#include <stdlib.h>
#include <sys/param.h>

#include "cmd/control/internal.h"

#define PAIRS_MAX 4096 /* of a VIP and another edge; the counts include all */

static const char *const result_name[] = {"unknown", "withdrawn", "missing", "announced"};

static void put_daemon(const struct route_announcer *e, struct ctl_out *o)
{
	static const char *const daemon[] = {"unknown", "stopped", "silent", "bird", "frr"};
	static const char *const state[] = {"down", "up", "idle"};
	const struct bgp_daemon *d = &e->bgp.daemon;

	ctl_map(o);
	ctl_key_text(o, "node", e->node->node.name);
	ctl_key_text(o, "daemon", daemon[d->state]);
	for (size_t s = 0; s < BGP_SESSION_STATES; s++)
		ctl_key_uint(o, state[s], d->count[s]);
	ctl_key_array(o, "sessions");
	for (size_t s = 0, named = 0; s < BGP_SESSION_STATES; s++)
		for (size_t i = 0; i < d->count[s] && named < BGP_NAMED_MAX; i++) {
			ctl_map(o);
			ctl_key_text(o, "name", d->name[named++]);
			ctl_key_text(o, "state", state[s]);
			ctl_end(o);
		}
	ctl_end(o);
	ctl_end(o);
}

static void put_vip(const struct ctl_look *l, const struct route_announcers *all,
		    const struct ip_addr *vip, size_t room, struct ctl_out *o)
{
	char text[IP_TEXT_MAX];
	size_t listed = 0;

	ctl_map(o);
	ctl_key_text(o, "vip", ip_text(vip, text));
	for (size_t r = 0; r <= EXPORT_ANNOUNCED; r++)
		ctl_key_uint(o, result_name[r], all->tally[r]);
	ctl_key_uint(o, "unheard", all->unheard);
	ctl_key_array(o, "edges");
	for (const struct route_announcer *e = all->edge; e < all->edge + all->count; e++) {
		if (e->result == ANNOUNCER_OUTSIDE ||
		    (listed++ >= room && !ctl_is_self(l, &e->node->id)))
			continue;
		struct ip_prefix route = ip_prefix_of(vip, e->result);

		ctl_map(o);
		ctl_key_text(o, "node", e->node->node.name);
		ctl_key_text(o, "state", result_name[MIN(e->result, EXPORT_ANNOUNCED)]);
		ctl_key_text(o, "route",
			     e->result >= EXPORT_ANNOUNCED ? ip_prefix_text(&route, text) : NULL);
		ctl_end(o);
	}
	ctl_end(o);
	ctl_end(o);
}

void ctl_put_bgp(const struct ctl_look *l, size_t limit, struct ctl_out *o)
{
	struct route_announcers all = agent_announcers(l->cfg->agent);
	const struct route_view *v = l->v.view;
	size_t count = MIN(limit ?: SIZE_MAX, v->vip_count);

	ctl_key_array(o, "bgp");
	for (size_t i = 0; i < all.count; i++)
		if (all.edge[i].has_record)
			put_daemon(&all.edge[i], o);
	ctl_end(o);
	ctl_key_array(o, "announcements");
	for (size_t i = 0; i < count; i++)
		if (route_announcers_seek(&all, &v->vip[i]))
			put_vip(l, &all, &v->vip[i].addr, PAIRS_MAX / count, o);
	ctl_end(o);
	free(all.edge);
}
