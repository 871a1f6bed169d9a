/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Looking up what a view says about a VIP. */
#include <stdlib.h>
#include <string.h>

#include "edge/route/route.h"

int route_vip_cmp(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct ip_addr));
}

struct route_vip route_vip_of(const struct route_view *view, const struct ip_addr *addr)
{
	const struct route_vip *v =
		view->vip ? bsearch(addr, view->vip, view->vip_count, sizeof(*v), route_vip_cmp)
			  : NULL;

	return v ? *v : (struct route_vip){.addr = *addr, .is_listed = true};
}

bool route_vip_is_local(const struct route_vip *v)
{
	return v->use >= ROUTE_VIP_LOCAL_PRIMARY;
}
