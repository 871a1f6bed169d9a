/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/lib/plan_vip.h - a VIP's index in the maps, or 0 if it is not in them. */
#ifndef TESTS_LIB_PLAN_VIP_H
#define TESTS_LIB_PLAN_VIP_H

#include "edge/plan/internal.h"

static inline uint32_t plan_vip_idx(const struct plan_state *s, const struct ip_addr *vip)
{
	const struct plan_vip_ent *v = plan_find_vip(s, vip->b);

	return v ? v->idx : 0;
}

#endif
