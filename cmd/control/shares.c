/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/control/shares.h"

#include "edge/model/share.h"
#include "edge/route/shares.h"

void ctl_put_shared_addresses(const struct route_view *v, const struct model_service *s,
			      struct ctl_out *o)
{
	char text[IP_TEXT_MAX];

	ctl_key_array(o, "shared_addresses");
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		for (size_t i = 0; i < s->vip_count; i++) {
			const struct ip_addr *addr = model_share_addr(&n->node, s, &s->vip[i]);

			if (!addr)
				continue;
			ctl_map(o);
			ctl_key_text(o, "node", n->node.name);
			ctl_key_text(o, "address", ip_text(addr, text));
			if (route_share_is_translated(&n->node, addr))
				ctl_key_text(o, "behind", ip_text(&n->node.wg_addr, text));
			ctl_end(o);
		}
	}
	ctl_end(o);
}

void ctl_put_edges(const struct model_service *s, struct ctl_out *o)
{
	ctl_key_array(o, "edges");
	for (size_t i = 0; i < s->edge_count; i++)
		ctl_text(o, s->edge[i]);
	ctl_end(o);
}
