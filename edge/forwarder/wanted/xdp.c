/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/wanted/xdp.h"

bool keeper_has_xdp_role(const struct keeper_config *cfg, uint32_t roles)
{
	return roles & (cfg->is_fabric ? DP_ROLES_XDP : DP_ROLE_PUBLIC | DP_ROLE_SITE);
}

/* A machine that shares its address or holds one of its LAN has other work. XDP gains little there, because TC feeds WireGuard. */
static enum keeper_xdp_cause weigh(const struct keeper_config *cfg,
				   const struct keeper_xdp_facts *f)
{
	bool is_anycast = !cfg->segment && (cfg->vip_prefix_count || !cfg->share_count);

	if (is_anycast || cfg->is_fabric || cfg->site_device)
		return KEEPER_XDP_DEFAULT;
	if (f->traits & CARD_RESETS)
		return f->is_native ? KEEPER_XDP_KEPT : KEEPER_XDP_RESETS;
	if (f->traits & CARD_UNKNOWN)
		return f->is_native ? KEEPER_XDP_KEPT : KEEPER_XDP_UNKNOWN;
	if (f->traits & CARD_LOSES_OFFLOADS) /* generic XDP would turn GRO off as well */
		return f->has_syn_limit ? KEEPER_XDP_SYN_LIMIT : KEEPER_XDP_OFFLOADS;
	return KEEPER_XDP_CHEAP;
}

struct keeper_xdp_choice keeper_want_xdp(const struct keeper_config *cfg,
					 const struct keeper_xdp_facts *f)
{
	bool is_public = f->roles & DP_ROLE_PUBLIC, is_auto = cfg->xdp == DP_XDP_AUTO;
	/* LRO loses the segment size, so its packets cannot be forwarded. */
	struct keeper_xdp_choice c = {.stops_lro = is_public};

	if (!keeper_has_xdp_role(cfg, f->roles))
		return c;
	c.cause = is_auto ? weigh(cfg, f) : KEEPER_XDP_CONFIGURED;
	if (cfg->xdp == DP_XDP_NATIVE || (is_auto && c.cause < KEEPER_XDP_RESETS)) {
		if (f->traits & CARD_OVERSIZED)
			c.cause = KEEPER_XDP_MTU;
		else if (f->traits & CARD_EMPTY)
			c.cause = KEEPER_XDP_EMPTY_BOND;
		else if (is_public && f->has_public_vlan && (f->traits & CARD_HIDES_TAGS))
			c.cause = KEEPER_XDP_VLAN;
		else
			c.plan.native = true;
	}
	/* Generic XDP sees merged packets, from which it cannot remove a tunnel. */
	c.plan.generic = is_public && (cfg->xdp == DP_XDP_GENERIC ||
				       (f->has_syn_limit && c.cause != KEEPER_XDP_CONFIGURED));
	/* A site interface may be a VLAN, which has no native XDP. */
	c.plan.is_required =
		c.cause == KEEPER_XDP_CONFIGURED && (f->roles & (DP_ROLE_PUBLIC | DP_ROLE_MESH));
	c.interrupts_link = (f->traits & CARD_RESETS) && c.plan.native != f->is_native;
	c.stops_rxvlan = c.cause == KEEPER_XDP_VLAN && !(f->traits & CARD_UNKNOWN);
	return c;
}
